#include "runtime/http/http_url.h"

#include <stdio.h>
#include <string.h>

static bool is_https(const char *url) {
    return strncmp(url, "https://", strlen("https://")) == 0;
}

// Returns the text after the scheme, or NULL if it is not an HTTP URL.
static const char *url_hosts(const char *url) {
    if (is_https(url)) return url + strlen("https://");
    return strncmp(url, "http://", strlen("http://")) == 0 ? url + strlen("http://") : NULL;
}

unsigned rt_http_url_host_count(const char *url) {
    unsigned count = 1;
    for (const char *at = url_hosts(url); at && *at && *at != '/'; at++) count += *at == ',';
    return count;
}

const char *rt_http_url_target(const char *url) {
    const char *hosts = url_hosts(url), *path = hosts ? strchr(hosts, '/') : NULL;
    return path ? path : "/";
}

bool rt_http_url_address(const char *url, uint64_t index, char address[RT_HTTP_ADDRESS_SIZE]) {
    const char *host = url_hosts(url);
    if (!host) return false;
    for (index %= rt_http_url_host_count(url); index; index--) host += strcspn(host, ",") + 1;
    size_t size = strcspn(host, ",/");
    if (!size || size > RT_HTTP_ADDRESS_SIZE - sizeof("tls+tcp://:443")) return false;
    // An IPv6 address has colons, too, but stands in brackets.
    const char *bracket = memrchr(host, ']', size), *colon = memrchr(host, ':', size);
    const char *port = is_https(url) ? ":443" : ":80";
    if (colon && (!bracket || colon > bracket)) port = "";
    snprintf(address, RT_HTTP_ADDRESS_SIZE, "%stcp://%.*s%s", is_https(url) ? "tls+" : "",
             (int)size, host, port);
    return true;
}

// REDIRECTS

bool rt_http_is_redirect(const struct rt_http_response *response, const char *method) {
    int status = response->status;
    bool is_get = strcmp(method, "GET") == 0;
    return (status == 307 || status == 308 || (is_get && status >= 301 && status <= 303)) &&
           rt_http_response_field(response, "Location").size;
}

const char *rt_http_redirect_resolve(const struct rt_http_response *response, const char *address,
                                     unsigned followed, struct rt_buf *url) {
    struct rt_bytes location = rt_http_response_field(response, "Location");
    bool was_secure = strncmp(address, "tls+", strlen("tls+")) == 0;
    char next[RT_HTTP_ADDRESS_SIZE];
    if (location.data[0] == '/' && !rt_bytes_starts_with(location, RT_BYTES_LITERAL("//")))
        rt_buf_print(url, "%s:%s", was_secure ? "https" : "http", strstr(address, "//"));
    rt_buf_append(url, location);
    rt_buf_append(url, RT_BYTES("", 1));
    const char *text = (const char *)url->data;
    if (!rt_http_url_address(text, 0, next)) return "its address is not supported";
    if (was_secure && !is_https(text))
        return "it leads from https to http, which would show the credentials to the network";
    return followed == RT_HTTP_REDIRECTS_MAX ? "there were too many" : NULL;
}
