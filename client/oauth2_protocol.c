#include "client/oauth2_protocol.h"

#include <stdlib.h>
#include <string.h>

#include "client/auth_params.h"
#include "runtime/escape.h"
#include "runtime/http/http_client.h"
#include "runtime/text/base64.h"
#include "runtime/text/form.h"
#include "runtime/json/find.h"

enum {
    CONNECT_TIMEOUT_MS = 10000,
    READ_TIMEOUT_MS = 30000,
    TIMEOUT_MAX_S = 3600,
    LIFETIME_UNKNOWN_S = 60,
    LIFETIME_MAX_S = 365 * 24 * 3600
};

// URLS

static bool is_https(const char *url) {
    return rt_bytes_starts_with(rt_bytes_of(url), RT_BYTES_LITERAL("https://"));
}

static bool is_http_url(const char *url) {
    char address[RT_HTTP_ADDRESS_SIZE];
    for (const char *at = url; *at; at++) {
        if (*at <= ' ' || *at > '~' || *at == '"') return false;
    }
    return rt_http_url_address(url, 0, address) && !strchr(address, '@');
}

// PARAMETERS

// Returns a parameter under either name, or NULL if it is missing or empty. Java's clients write
// issuerUrl, and those in C++ and Python issuer_url.
static const char *param_find(struct rt_arena *arena, const char *params, const char *name,
                              const char *other_name) {
    const char *found = client_auth_param_in(arena, params, name);
    if (!found && other_name) found = client_auth_param_in(arena, params, other_name);
    return found && *found ? found : NULL;
}

static rt_err key_locate(const char *given, struct rt_arena *arena,
                         struct oauth2_settings *settings, struct rt_why *why) {
    if (strncmp(given, "data:", strlen("data:")) != 0) {
        const char *path = client_auth_file_path(given);
        settings->key_path = path ? path : given;
        if (*given != '{') return RT_OK;
        return rt_why_set(why, RT_EINVAL, "privateKey is a URL: file:///path or data:...");
    }
    const char *comma = strchr(given, ',');
    struct rt_buf text = {0};
    if (comma && !memmem(given, (size_t)(comma - given), ";base64", strlen(";base64")))
        settings->key = rt_bytes_of(comma + 1);
    else if (comma && !rt_base64_decode(rt_bytes_of(comma + 1), &text))
        settings->key = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return RT_OK;
}

static rt_err key_parse(const char *params, struct rt_arena *arena,
                        struct oauth2_settings *settings, struct rt_why *why) {
    const char *given = param_find(arena, params, "privateKey", "private_key");
    struct rt_buf form = {0};
    rt_err err = RT_OK;
    if (given)
        err = key_locate(given, arena, settings, why);
    else if (param_find(arena, params, "client_id", NULL))
        settings->key = rt_arena_copy(arena, rt_bytes_of(params));
    else
        err = rt_why_set(why, RT_EINVAL, "OAuth2 needs the parameter privateKey");
    if (!err && !settings->key_path) err = oauth2_form_print(settings, settings->key, &form, why);
    rt_buf_fini(&form);
    return err ? RT_EINVAL : RT_OK;
}

// Takes the durations of ISO 8601 that are whole seconds or minutes: PT10S, PT1M.
static rt_err timeout_parse(const char *text, uint64_t *timeout_ms, struct rt_why *why) {
    char *unit = NULL;
    if (!text) return RT_OK;
    uint64_t count = strncmp(text, "PT", 2) == 0 ? strtoull(text + 2, &unit, 10) : 0;
    if (!count || count > TIMEOUT_MAX_S || (strcmp(unit, "S") != 0 && strcmp(unit, "M") != 0))
        return rt_why_set(why, RT_EINVAL,
                          "connectTimeout and readTimeout have the form PT10S or PT1M");
    *timeout_ms = count * (*unit == 'M' ? 60000 : 1000);
    return RT_OK;
}

static rt_err only_supported_value_check(const char *given, const char *name, const char *only,
                                         struct rt_why *why) {
    if (!given || strcmp(given, only) == 0) return RT_OK;
    return rt_why_set(why, RT_EUNSUPPORTED, "the only %s of OAuth2 is %s", name, only);
}

static rt_err issuer_parse(const char *params, struct rt_arena *arena,
                           struct oauth2_settings *settings, struct rt_why *why) {
    const char *issuer = param_find(arena, params, "issuerUrl", "issuer_url");
    const char *path = param_find(arena, params, "wellKnownMetadataPath", NULL);
    if (!issuer)
        return rt_why_set(why, RT_EINVAL,
                          "OAuth2 needs JSON with the parameters issuerUrl and privateKey");
    if (!path) path = "/.well-known/openid-configuration";
    size_t size = strlen(issuer) - (issuer[strlen(issuer) - 1] == '/');
    settings->discovery_url =
        rt_arena_print(arena, "%.*s/%s", (int)size, issuer, path + (*path == '/'));
    if (is_http_url(issuer) && is_http_url(settings->discovery_url)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "issuerUrl is no URL of the form https://host/path");
}

rt_err oauth2_settings_parse(const char *params, struct rt_arena *arena,
                             struct oauth2_settings *settings, struct rt_why *why) {
    const char *trust = param_find(arena, params, "trustCertsFilePath", NULL);
    *settings = (struct oauth2_settings){
        .audience = param_find(arena, params, "audience", NULL),
        .scope = param_find(arena, params, "scope", NULL),
        .tls = {.ca_file = trust ? trust : "/etc/ssl/certs/ca-certificates.crt",
                .cert_file = param_find(arena, params, "tlsCertFile", NULL),
                .key_file = param_find(arena, params, "tlsKeyFile", NULL),
                .verify_peer = true},
        .connect_timeout_ms = CONNECT_TIMEOUT_MS,
        .read_timeout_ms = READ_TIMEOUT_MS};
    const char *method = param_find(arena, params, "tokenEndpointAuthMethod", NULL);
    const char *connect = param_find(arena, params, "connectTimeout", NULL);
    const char *read = param_find(arena, params, "readTimeout", NULL);
    rt_err err = issuer_parse(params, arena, settings, why);
    if (!err)
        err = only_supported_value_check(param_find(arena, params, "type", NULL), "type",
                                         "client_credentials", why);
    if (!err)
        err = only_supported_value_check(method, "tokenEndpointAuthMethod", "client_secret_post",
                                         why);
    if (!err) err = timeout_parse(connect, &settings->connect_timeout_ms, why);
    if (!err) err = timeout_parse(read, &settings->read_timeout_ms, why);
    return err ? err : key_parse(params, arena, settings, why);
}

// THE REQUEST

rt_err oauth2_endpoint_parse(const struct oauth2_settings *settings, struct rt_bytes document,
                             struct rt_arena *arena, const char **endpoint, struct rt_why *why) {
    const char *url = rt_json_find_member(document, "token_endpoint", arena);
    if (!url || !is_http_url(url))
        return rt_why_set(why, RT_EPROTO, "the document has no valid token_endpoint");
    if (is_https(settings->discovery_url) && !is_https(url))
        return rt_why_set(
            why, RT_EPROTO,
            "its token_endpoint has no TLS, which would show the secret to the network");
    *endpoint = url;
    return RT_OK;
}

static void field_print(const char *name, const char *value, struct rt_buf *form) {
    if (!value) return;
    rt_buf_print(form, "&%s=", name);
    rt_form_encode(rt_bytes_of(value), form);
}

rt_err oauth2_form_print(const struct oauth2_settings *settings, struct rt_bytes key,
                         struct rt_buf *form, struct rt_why *why) {
    struct rt_arena arena = {0};
    const char *id = rt_json_find_member(key, "client_id", &arena);
    const char *secret = rt_json_find_member(key, "client_secret", &arena);
    rt_buf_print(form, "grant_type=client_credentials");
    field_print("client_id", id, form);
    field_print("client_secret", secret, form);
    field_print("audience", settings->audience, form);
    field_print("scope", settings->scope, form);
    rt_arena_fini(&arena);
    if (id && secret) return RT_OK;
    return rt_why_set(why, RT_EACCESS, "privateKey is no JSON with client_id and client_secret");
}

// THE ANSWER

static rt_err refusal_explain(int status, struct rt_bytes body, struct rt_arena *arena,
                              struct rt_why *why) {
    const char *code = rt_json_find_member(body, "error", arena);
    const char *description = rt_json_find_member(body, "error_description", arena);
    bool is_refusal = status == 400 || status == 401 || status == 403;
    struct rt_buf text = {0};
    rt_escape_text(&text,
                   rt_bytes_of(rt_arena_print(
                       arena, "status %d%s%.40s%s%.120s", status, code ? ", " : "",
                       code ? code : "", description ? ": " : "", description ? description : "")),
                   false);
    rt_err err = rt_why_set(why, is_refusal ? RT_EACCESS : RT_EUNREACHABLE, "%.*s", (int)text.size,
                            (const char *)text.data);
    rt_buf_fini(&text);
    return err;
}

// The times in a token are whole seconds, so it may end a second earlier than expires_in says.
static uint64_t lifetime_ms_of(const char *expires_in) {
    long long seconds = expires_in ? strtoll(expires_in, NULL, 10) : LIFETIME_UNKNOWN_S;
    if (seconds <= 1) return 500;
    return (uint64_t)((seconds < LIFETIME_MAX_S ? seconds : LIFETIME_MAX_S) - 1) * 1000;
}

rt_err oauth2_answer_parse(int status, struct rt_bytes body, struct rt_arena *arena,
                           struct oauth2_token *token, struct rt_why *why) {
    if (status != 200) return refusal_explain(status, body, arena, why);
    const char *text = rt_json_find_member(body, "access_token", arena);
    token->text = client_auth_token_trim(rt_bytes_of(text ? text : ""));
    token->lifetime_ms = lifetime_ms_of(rt_json_find_member(body, "expires_in", arena));
    if (token->text.size) return RT_OK;
    return rt_why_set(why, RT_EUNREACHABLE, "the answer has no valid access_token");
}
