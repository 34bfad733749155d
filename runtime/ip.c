#include "runtime/ip.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>

enum { IPV4_AT = RT_IP_SIZE - RT_IPV4_SIZE, BYTE_BITS = 8 };

static const struct rt_ip ipv4_zero = {{[IPV4_AT - 2] = 0xff, [IPV4_AT - 1] = 0xff}};

// Removes the text up to the first `mark`, and the mark, from `rest`. Returns false if `rest` has
// no mark; `head` is then all of it.
static bool cut_at(struct rt_bytes *rest, char mark, struct rt_bytes *head) {
    const uint8_t *found = rest->size ? memchr(rest->data, mark, rest->size) : NULL;
    *head = found ? RT_BYTES(rest->data, (size_t)(found - rest->data)) : *rest;
    *rest = rt_bytes_skip(*rest, head->size + 1);
    return found != NULL;
}

// ADDRESSES

struct rt_ip rt_ip_of_bytes(struct rt_bytes bytes) {
    assert(bytes.size == RT_IPV4_SIZE || bytes.size == RT_IP_SIZE);
    struct rt_ip ip = ipv4_zero;
    memcpy(ip.bytes + RT_IP_SIZE - bytes.size, bytes.data, bytes.size);
    return ip;
}

static bool is_bracketed(struct rt_bytes text) {
    return text.size > 2 && text.data[0] == '[' && text.data[text.size - 1] == ']';
}

static bool has_colon(struct rt_bytes text) {
    return text.size && memchr(text.data, ':', text.size);
}

bool rt_ip_parse(struct rt_bytes text, struct rt_ip *ip) {
    char copy[RT_IP_TEXT_SIZE];
    if (is_bracketed(text) && has_colon(text)) text = RT_BYTES(text.data + 1, text.size - 2);
    if (!text.size || text.size >= sizeof(copy) || memchr(text.data, 0, text.size)) return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    *ip = ipv4_zero;
    return has_colon(text) ? inet_pton(AF_INET6, copy, ip->bytes) == 1
                           : inet_pton(AF_INET, copy, ip->bytes + IPV4_AT) == 1;
}

bool rt_ip_is_v4(const struct rt_ip *ip) {
    return memcmp(ip->bytes, ipv4_zero.bytes, IPV4_AT) == 0;
}

void rt_ip_print(const struct rt_ip *ip, char text[RT_IP_TEXT_SIZE]) {
    if (rt_ip_is_v4(ip))
        inet_ntop(AF_INET, ip->bytes + IPV4_AT, text, RT_IP_TEXT_SIZE);
    else
        inet_ntop(AF_INET6, ip->bytes, text, RT_IP_TEXT_SIZE);
}

bool rt_ip_is_loopback(const struct rt_ip *ip) {
    return rt_networks_contain("127.0.0.0/8,::1", ip);
}

bool rt_ip_is_unspecified(const struct rt_ip *ip) {
    return rt_networks_contain("0.0.0.0,::", ip);
}

// ENDPOINTS

bool rt_port_parse(struct rt_bytes text, uint16_t *port) {
    uint32_t value = 0;
    if (text.size == 0 || text.size > 5) return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        value = value * 10 + (uint32_t)(text.data[i] - '0');
    }
    if (value > UINT16_MAX) return false;
    *port = (uint16_t)value;
    return true;
}

bool rt_endpoint_parse(struct rt_bytes text, struct rt_endpoint *endpoint) {
    const uint8_t *colon = text.size ? memrchr(text.data, ':', text.size) : NULL;
    if (!colon) return false;
    const struct rt_bytes host = RT_BYTES(text.data, (size_t)(colon - text.data));
    return has_colon(host) == is_bracketed(host) && rt_ip_parse(host, &endpoint->ip) &&
           rt_port_parse(rt_bytes_skip(text, host.size + 1), &endpoint->port);
}

void rt_endpoint_print(const struct rt_endpoint *endpoint, char text[RT_ENDPOINT_TEXT_SIZE]) {
    char host[RT_IP_TEXT_SIZE];
    rt_ip_print(&endpoint->ip, host);
    snprintf(text, RT_ENDPOINT_TEXT_SIZE, rt_ip_is_v4(&endpoint->ip) ? "%s:%u" : "[%s]:%u", host,
             (unsigned)endpoint->port);
}

// NETWORKS

enum match { MATCH_INVALID, MATCH_OUTSIDE, MATCH_INSIDE };

static enum match match_of(bool is_inside) {
    return is_inside ? MATCH_INSIDE : MATCH_OUTSIDE;
}

// A prefix matches only its own family: ::/0 matches no IPv4 address, despite their mapped form.
static enum match prefix_match(struct rt_bytes base_text, struct rt_bytes length_text,
                               const struct rt_ip *ip) {
    struct rt_ip base;
    uint16_t length;
    if (!rt_ip_parse(base_text, &base) || !rt_port_parse(length_text, &length))
        return MATCH_INVALID;
    unsigned bits = length + (has_colon(base_text) ? 0U : IPV4_AT * BYTE_BITS);
    if (bits > RT_IP_SIZE * BYTE_BITS) return MATCH_INVALID;
    unsigned whole = bits / BYTE_BITS, rest = bits % BYTE_BITS;
    if (rt_ip_is_v4(&base) != rt_ip_is_v4(ip) || memcmp(base.bytes, ip->bytes, whole) != 0)
        return MATCH_OUTSIDE;
    return match_of(!rest || (base.bytes[whole] ^ ip->bytes[whole]) >> (BYTE_BITS - rest) == 0);
}

static bool byte_range_parse(struct rt_bytes text, uint16_t *first, uint16_t *last) {
    struct rt_bytes head;
    if (rt_bytes_equal(text, RT_BYTES_LITERAL("*"))) text = RT_BYTES_LITERAL("0-255");
    if (!cut_at(&text, '-', &head)) text = head;
    return rt_port_parse(head, first) && rt_port_parse(text, last) && *first <= *last &&
           *last <= UINT8_MAX;
}

static enum match ipv4_pattern_match(struct rt_bytes item, const struct rt_ip *ip) {
    bool is_inside = rt_ip_is_v4(ip);
    for (size_t at = IPV4_AT; at < RT_IP_SIZE; at++) {
        struct rt_bytes part;
        uint16_t first, last;
        bool has_more = cut_at(&item, '.', &part);
        if (has_more != (at + 1 < RT_IP_SIZE) || !byte_range_parse(part, &first, &last))
            return MATCH_INVALID;
        is_inside = is_inside && ip->bytes[at] >= first && ip->bytes[at] <= last;
    }
    return match_of(is_inside);
}

static bool is_ordered(const struct rt_ip *low, const struct rt_ip *high) {
    return rt_ip_is_v4(low) == rt_ip_is_v4(high) && memcmp(low, high, RT_IP_SIZE) <= 0;
}

static enum match item_match(struct rt_bytes item, const struct rt_ip *ip) {
    struct rt_bytes head, tail = item;
    struct rt_ip first, last;
    if (rt_bytes_equal(item, RT_BYTES_LITERAL("*"))) return MATCH_INSIDE;
    if (cut_at(&tail, '/', &head)) return prefix_match(head, tail, ip);
    tail = item;
    if (!cut_at(&tail, '-', &head)) tail = head;
    if (!rt_ip_parse(head, &first) || !rt_ip_parse(tail, &last))
        return ipv4_pattern_match(item, ip);
    if (!is_ordered(&first, &last)) return MATCH_INVALID;
    return match_of(is_ordered(&first, ip) && is_ordered(ip, &last));
}

// Returns an empty item at the end of the list.
static struct rt_bytes item_next(const char **list) {
    *list += strspn(*list, ", ");
    const struct rt_bytes item = RT_BYTES(*list, strcspn(*list, ", "));
    *list += item.size;
    return item;
}

rt_err rt_networks_check(const char *list, struct rt_why *why) {
    for (struct rt_bytes item = item_next(&list); item.size; item = item_next(&list)) {
        if (item_match(item, &ipv4_zero) != MATCH_INVALID) continue;
        return rt_why_set(why, RT_EINVAL,
                          "'%.*s' is no IP address, no network such as 10.0.0.0/8, and no range",
                          (int)item.size, (const char *)item.data);
    }
    return RT_OK;
}

bool rt_networks_contain(const char *list, const struct rt_ip *ip) {
    for (struct rt_bytes item = item_next(&list); item.size; item = item_next(&list)) {
        if (item_match(item, ip) == MATCH_INSIDE) return true;
    }
    return false;
}
