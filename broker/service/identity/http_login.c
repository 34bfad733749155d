// The credentials of an HTTP request: its header Authorization and the certificate of its
// connection.
#include <string.h>

#include "broker/service/identity/logins.h"
#include "runtime/http/http.h"
#include "runtime/text/base64.h"

static bool scheme_skip(const char **header, const char *scheme) {
    size_t size = strlen(scheme);
    for (size_t i = 0; i < size; i++) {
        if (((*header)[i] | 0x20) != scheme[i]) return false;
    }
    *header += size + strspn(*header + size, " ");
    return true;
}

// Returns nothing if the text is not Base64.
static struct rt_bytes base64_decode(const char *text, struct rt_arena *arena) {
    struct rt_buf buffer = {0};
    if (rt_base64_decode(rt_bytes_of(text), &buffer)) rt_buf_clear(&buffer);
    struct rt_bytes bytes = rt_arena_copy(arena, rt_buf_bytes(&buffer));
    rt_buf_fini(&buffer);
    return bytes;
}

struct broker_login broker_login_of_http(struct rt_http_request *request, bool is_websocket) {
    const char *header = rt_http_header(request, "authorization");
    const char *token = is_websocket && !header ? rt_http_query(request, "token") : NULL;
    struct broker_login login = {.certificate = rt_http_certified_name(request),
                                 .peer = rt_http_peer(request),
                                 .protocol = is_websocket ? "websocket" : "http"};
    if (token || (header && scheme_skip(&header, "bearer "))) {
        login.method = RT_BYTES_LITERAL("token");
        login.data = rt_bytes_of(token ? token : header);
    } else if (header && scheme_skip(&header, "basic ")) {
        login.method = RT_BYTES_LITERAL("basic");
        login.data = base64_decode(header, rt_http_arena(request));
    } else if (header) {
        login.method = RT_BYTES_LITERAL("of this header");
    }
    return login;
}
