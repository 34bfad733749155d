#include "client/auth_params.h"

#include <string.h>

#include "runtime/mem.h"
#include "runtime/json/find.h"
#include "runtime/text/suffix.h"

enum client_auth_kind client_auth_kind_of(const char *plugin) {
    static const struct {
        const char *class_name, *short_name;
    } plugins[] = {[CLIENT_AUTH_NONE] = {"AuthenticationDisabled", ""},
                   [CLIENT_AUTH_TOKEN] = {"AuthenticationToken", "token"},
                   [CLIENT_AUTH_BASIC] = {"AuthenticationBasic", "basic"},
                   [CLIENT_AUTH_TLS] = {"AuthenticationTls", "tls"},
                   [CLIENT_AUTH_OAUTH2] = {"AuthenticationOAuth2", "oauth2"}};
    if (!plugin) return CLIENT_AUTH_NONE;
    if (rt_bytes_ends_with(rt_bytes_of(plugin), "AuthenticationKeyStoreTls"))
        return CLIENT_AUTH_TLS;
    for (unsigned i = 0; i < CLIENT_AUTH_UNKNOWN; i++) {
        if (rt_bytes_ends_with(rt_bytes_of(plugin), plugins[i].class_name) ||
            strcmp(plugin, plugins[i].short_name) == 0)
            return (enum client_auth_kind)i;
    }
    return CLIENT_AUTH_UNKNOWN;
}

const char *client_auth_param_in(struct rt_arena *arena, const char *params, const char *name) {
    size_t size = strlen(name);
    const char *found = rt_json_find_member(rt_bytes_of(params), name, arena);
    while (!found && *params) {
        size_t part = strcspn(params, ",");
        if (part > size && strncmp(params, name, size) == 0 && params[size] == ':')
            found = rt_arena_text(arena, RT_BYTES(params + size + 1, part - size - 1));
        params += part + (params[part] == ',');
    }
    return found;
}

char *client_auth_param(const char *params, const char *name) {
    struct rt_arena arena = {0};
    const char *found = client_auth_param_in(&arena, params, name);
    char *copy = found ? rt_strdup(found) : NULL;
    rt_arena_fini(&arena);
    return copy;
}

const char *client_auth_file_path(const char *url) {
    if (strncmp(url, "file:", strlen("file:")) != 0) return NULL;
    url += strlen("file:");
    return strncmp(url, "//", 2) == 0 ? url + 2 : url;
}

struct rt_bytes client_auth_token_trim(struct rt_bytes token) {
    while (token.size && token.data[token.size - 1] <= ' ') token.size--;
    for (size_t i = 0; i < token.size; i++) {
        if (token.data[i] < ' ') return RT_BYTES("", 0);
    }
    return token;
}

void client_auth_set_certificate(struct rt_arena *arena, const char *plugin, const char *params,
                                 struct rt_tls *tls) {
    if (!params || client_auth_kind_of(plugin) != CLIENT_AUTH_TLS) return;
    const char *cert = client_auth_param_in(arena, params, "tlsCertFile");
    const char *key = client_auth_param_in(arena, params, "tlsKeyFile");
    const char *store = client_auth_param_in(arena, params, "keyStorePath");
    if (cert && *cert) tls->cert_file = cert;
    if (key && *key) tls->key_file = key;
    if (!store || !*store) return;
    tls->cert_file = store;
    tls->key_file = NULL;
    tls->key_password = client_auth_param_in(arena, params, "keyStorePassword");
}
