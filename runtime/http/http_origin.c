#include "runtime/http/http_origin.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#include "runtime/address.h"

// The parts of an origin or of a Host header. A missing scheme or port is empty.
struct site {
    struct rt_bytes scheme, name, port;
};

static bool equals_ignoring_case(struct rt_bytes a, struct rt_bytes b) {
    return a.size == b.size &&
           (!a.size || strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0);
}

// Splits [scheme://]name[:port][/]. The ports 80 and 443 count as missing, since browsers leave
// them out.
static struct site site_parse(struct rt_bytes text) {
    struct site site = {0};
    const uint8_t *mark = text.size ? memmem(text.data, text.size, "://", 3) : NULL;
    if (mark) {
        site.scheme = RT_BYTES(text.data, (size_t)(mark - text.data));
        text = rt_bytes_skip(text, site.scheme.size + 3);
    }
    if (text.size && text.data[text.size - 1] == '/') text.size--;
    size_t end = text.size;
    while (end && text.data[end - 1] >= '0' && text.data[end - 1] <= '9') end--;
    site.name = text;
    if (!end || text.data[end - 1] != ':') return site;
    site.name.size = end - 1;
    struct rt_bytes port = rt_bytes_skip(text, end);
    bool is_default = rt_bytes_equal(port, RT_BYTES_LITERAL("80")) ||
                      rt_bytes_equal(port, RT_BYTES_LITERAL("443"));
    if (!is_default) site.port = port;
    return site;
}

static bool have_same_authority(const struct site *a, const struct site *b) {
    return equals_ignoring_case(a->name, b->name) && rt_bytes_equal(a->port, b->port);
}

// A Host has no scheme and matches an entry by its name alone.
static bool is_listed(const char *list, const struct site *site, bool is_host) {
    while (list && *(list += strspn(list, ", "))) {
        struct rt_bytes text = RT_BYTES(list, strcspn(list, ", "));
        const struct site entry = site_parse(text);
        list += text.size;
        if (rt_bytes_equal(text, RT_BYTES_LITERAL("*"))) return true;
        if (!equals_ignoring_case(entry.name, site->name)) continue;
        if (is_host || (!entry.scheme.size && !entry.port.size)) return true;
        if (rt_bytes_equal(entry.port, site->port) &&
            (!entry.scheme.size || equals_ignoring_case(entry.scheme, site->scheme)))
            return true;
    }
    return false;
}

static bool is_ip_address(struct rt_bytes name) {
    char text[INET6_ADDRSTRLEN];
    struct in6_addr parsed;
    bool is_ipv6 = name.size > 2 && name.data[0] == '[' && name.data[name.size - 1] == ']';
    if (is_ipv6) name = RT_BYTES(name.data + 1, name.size - 2);
    if (!name.size || name.size >= sizeof(text)) return false;
    memcpy(text, name.data, name.size);
    text[name.size] = '\0';
    return inet_pton(is_ipv6 ? AF_INET6 : AF_INET, text, &parsed) == 1;
}

// Browsers resolve localhost and the names below it without DNS (RFC 6761).
static bool is_localhost(struct rt_bytes name) {
    const struct rt_bytes word = RT_BYTES_LITERAL("localhost");
    if (name.size < word.size) return false;
    size_t start = name.size - word.size;
    return equals_ignoring_case(rt_bytes_skip(name, start), word) &&
           (!start || name.data[start - 1] == '.');
}

static bool is_own_host(const struct site *host, const struct rt_http_sites *sites) {
    return !host->name.size || is_ip_address(host->name) || is_localhost(host->name) ||
           (sites->own_name && equals_ignoring_case(host->name, rt_bytes_of(sites->own_name))) ||
           is_listed(sites->allowed, host, true);
}

static bool header_is(const char *header, const char *value) {
    return header && strcmp(header, value) == 0;
}

static bool is_same_host_or_local_origin(const struct site *origin, const struct site *host) {
    return equals_ignoring_case(origin->name, host->name) || is_localhost(origin->name) ||
           rt_bytes_equal(origin->name, RT_BYTES_LITERAL("127.0.0.1")) ||
           rt_bytes_equal(origin->name, RT_BYTES_LITERAL("[::1]")) ||
           rt_bytes_equal(origin->scheme, RT_BYTES_LITERAL("file"));
}

// Whether the request comes from the server's own page or the user. Behind a proxy that rewrites
// Host, only Sec-Fetch-Site shows that; pages cannot set it. Images and scripts are fetched without
// Origin. A link that the user follows has the destination "document" and is allowed.
static bool is_request_from_allowed_page(const struct rt_http_page *page, const struct site *host,
                                         const struct rt_http_sites *sites) {
    const struct site origin = site_parse(rt_bytes_of(page->origin ? page->origin : ""));
    if (header_is(page->fetch_site, "same-origin") || is_listed(sites->allowed, &origin, false))
        return true;
    if (page->origin && sites->serves_no_pages) return is_same_host_or_local_origin(&origin, host);
    if (page->origin) return origin.scheme.size && have_same_authority(&origin, host);
    return !page->fetch_site || header_is(page->fetch_site, "none") ||
           header_is(page->fetch_destination, "document");
}

const char *rt_http_page_refusal(const struct rt_http_page *page,
                                 const struct rt_http_sites *sites) {
    const struct site host = site_parse(rt_bytes_of(page->host ? page->host : ""));
    if (sites->is_loopback && !is_own_host(&host, sites))
        return "The header Host names another machine";
    return is_request_from_allowed_page(page, &host, sites)
               ? NULL
               : "The request comes from a page of another site";
}

const char *rt_http_site_refusal(const struct rt_http_request *request,
                                 const struct rt_http_sites *sites) {
    const struct rt_http_page page = {.host = rt_http_header(request, "Host"),
                                      .origin = rt_http_header(request, "Origin"),
                                      .fetch_site = rt_http_header(request, "Sec-Fetch-Site"),
                                      .fetch_destination =
                                          rt_http_header(request, "Sec-Fetch-Dest")};
    return rt_http_page_refusal(&page, sites);
}

bool rt_http_listens_on_loopback(const char *address) {
    struct rt_address parsed;
    struct rt_why why = {{0}};
    if (rt_address_parse(address, &parsed, &why)) return false;
    return strncmp(parsed.host, "127.", 4) == 0 || strcmp(parsed.host, "::1") == 0 ||
           is_localhost(rt_bytes_of(parsed.host));
}
