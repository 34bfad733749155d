#include "broker/proxy/target.h"

#include <ctype.h>
#include <string.h>

#include "runtime/ip.h"

// ADDRESSES

static struct rt_bytes without_scheme(struct rt_bytes text) {
    static const char *const schemes[] = {"pulsar://", "pulsar+ssl://"};
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (!rt_bytes_starts_with(text, rt_bytes_of(schemes[i]))) continue;
        text = rt_bytes_skip(text, strlen(schemes[i]));
        if (text.size && text.data[text.size - 1] == '/') text.size--;
        break;
    }
    return text;
}

static bool name_parse(struct rt_bytes text, char host[RT_HOST_SIZE]) {
    if (!text.size || text.size >= RT_HOST_SIZE) return false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c >= 0x80 || !(isalnum(c) || c == '.' || c == '-' || c == '_')) return false;
        host[i] = (char)tolower(c);
    }
    host[text.size] = '\0';
    return true;
}

bool proxy_target_parse(struct rt_bytes text, struct proxy_target *target) {
    struct rt_ip ip;
    text = without_scheme(text);
    const uint8_t *colon = text.size ? memrchr(text.data, ':', text.size) : NULL;
    if (!colon) return false;
    struct rt_bytes host = RT_BYTES(text.data, (size_t)(colon - text.data));
    if (!rt_port_parse(rt_bytes_skip(text, host.size + 1), &target->port) || !target->port)
        return false;
    if (!rt_ip_parse(host, &ip)) return name_parse(host, target->host);
    rt_ip_print(&ip, target->host);
    return true;
}

void proxy_target_print(const struct proxy_target *target, char text[PROXY_TARGET_SIZE]) {
    rt_address_print(text, PROXY_TARGET_SIZE, NULL, target->host, target->port);
}

// LISTS

bool proxy_list_next(struct rt_bytes *rest, struct rt_bytes *item) {
    while (rest->size && (rest->data[0] == ',' || rest->data[0] == ' '))
        *rest = rt_bytes_skip(*rest, 1);
    if (!rest->size) return false;
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    *item = RT_BYTES(rest->data, comma ? (size_t)(comma - rest->data) : rest->size);
    *rest = rt_bytes_skip(*rest, item->size);
    while (item->data[item->size - 1] == ' ') item->size--;
    return true;
}

static bool is_star(struct rt_bytes item) {
    return rt_bytes_equal(item, RT_BYTES_LITERAL("*"));
}

bool proxy_list_is_default(const char *list) {
    struct rt_bytes rest = rt_bytes_of(list), item;
    while (proxy_list_next(&rest, &item)) {
        if (!is_star(item)) return false;
    }
    return true;
}

// After a mismatch only the last `*` is extended by one character, so the time is at most
// quadratic.
static bool pattern_matches(struct rt_bytes pattern, const char *host) {
    size_t at = 0, behind_star = 0;
    const char *retry = NULL;
    while (*host) {
        if (at < pattern.size && pattern.data[at] == '*') {
            behind_star = ++at;
            retry = host;
        } else if (at < pattern.size && tolower(pattern.data[at]) == tolower((uint8_t)*host)) {
            at++;
            host++;
        } else if (retry) {
            at = behind_star;
            host = ++retry;
        } else {
            return false;
        }
    }
    while (at < pattern.size && pattern.data[at] == '*') at++;
    return at == pattern.size;
}

bool proxy_names_allow(const char *patterns, const char *host) {
    struct rt_bytes rest = rt_bytes_of(patterns), item;
    while (proxy_list_next(&rest, &item)) {
        if (pattern_matches(item, host)) return true;
    }
    return false;
}

bool proxy_ports_are_valid(const char *ports) {
    struct rt_bytes rest = rt_bytes_of(ports), item;
    uint16_t port;
    size_t count = 0;
    for (; proxy_list_next(&rest, &item); count++) {
        if (!is_star(item) && !rt_port_parse(item, &port)) return false;
    }
    return count > 0;
}

bool proxy_ports_allow(const char *ports, uint16_t port) {
    struct rt_bytes rest = rt_bytes_of(ports), item;
    uint16_t listed;
    while (proxy_list_next(&rest, &item)) {
        if (is_star(item) || (rt_port_parse(item, &listed) && listed == port)) return true;
    }
    return false;
}
