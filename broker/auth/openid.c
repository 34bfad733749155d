#include "broker/auth/openid.h"

#include <string.h>

#include "runtime/text/comma_list.h"
#include "runtime/tls.h"

// OPTIONS

static rt_err issuers_check(const struct broker_openid_config *config, struct rt_why *why) {
    const char *list = config->issuers;
    struct rt_bytes issuer = rt_comma_list_next(&list);
    if (!issuer.size && config->fallback == BROKER_OPENID_NO_FALLBACK)
        return rt_why_set(why, RT_EINVAL,
                          "authenticationProviders has AuthenticationProviderOpenID: set "
                          "openIDAllowedTokenIssuers or openIDFallbackDiscoveryMode");
    for (; issuer.size; issuer = rt_comma_list_next(&list)) {
        if (key_set_url_is_valid(issuer, config->requires_https)) continue;
        return rt_why_set(
            why, RT_EINVAL, "openIDAllowedTokenIssuers: %.*s %s", (int)issuer.size,
            (const char *)issuer.data,
            key_set_url_is_valid(issuer, false)
                ? "has no TLS; use https://, or set openIDRequireIssuersUseHttps=false"
                : "is no URL of the form https://host/path");
    }
    return RT_OK;
}

static rt_err trust_certs_file_check(const char *path, struct rt_why *why) {
    struct rt_tls_context *context = NULL;
    const struct rt_tls tls = {.ca_file = path, .verify_peer = true};
    if (!path[0]) return RT_OK;
    rt_err err = rt_tls_context_open(&tls, false, &context, why);
    if (err) return rt_why_prefix(why, RT_EINVAL, "openIDTokenIssuerTrustCertsFilePath");
    rt_tls_context_free(context);
    return RT_OK;
}

static rt_err kubernetes_locate(struct rt_machine *machine,
                                const struct broker_openid_config *config, struct rt_buf *url,
                                struct rt_why *why) {
    const char *host = rt_machine_environment(machine, "KUBERNETES_SERVICE_HOST");
    const char *port = rt_machine_environment(machine, "KUBERNETES_SERVICE_PORT");
    if (config->kubernetes_url[0])
        rt_buf_print(url, "%s", config->kubernetes_url);
    else if (host && *host)
        rt_buf_print(url, strchr(host, ':') ? "https://[%s]:%s" : "https://%s:%s", host,
                     port && *port ? port : "443");
    bool is_valid = key_set_url_is_valid(rt_buf_bytes(url), config->requires_https);
    rt_buf_append(url, RT_BYTES("", 1));
    if (is_valid) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "openIDFallbackDiscoveryMode needs the API server: run in a pod, or set "
                      "geminga.openIDKubernetesUrl to https://host:port");
}

rt_err broker_openid_open(struct broker_openid *openid, struct rt_machine *machine,
                          const struct broker_openid_config *config, struct rt_why *why) {
    const char *audiences = config->audiences;
    struct rt_buf kubernetes_url = {0};
    rt_err err = issuers_check(config, why);
    if (!err && !rt_comma_list_next(&audiences).size)
        err = rt_why_set(why, RT_EINVAL,
                         "authenticationProviders has AuthenticationProviderOpenID: set "
                         "openIDAllowedAudiences");
    if (!err) err = trust_certs_file_check(config->trust_file, why);
    if (!err && config->fallback != BROKER_OPENID_NO_FALLBACK)
        err = kubernetes_locate(machine, config, &kubernetes_url, why);
    openid->config = config;
    if (!err) openid->issuers = issuers_new(machine, config, (const char *)kubernetes_url.data);
    rt_buf_fini(&kubernetes_url);
    return err;
}

// TOKENS. What can be refused without a key is refused first, so that it causes no fetch.

static const char *issuer_of(const json_t *claims) {
    return json_string_value(json_object_get(claims, "iss"));
}

static const char *key_id_of(const struct jwt *jwt) {
    return json_string_value(json_object_get(jwt->header, "kid"));
}

static bool is_allowed_audience(const char *allowed, const json_t *audience) {
    return json_is_string(audience) &&
           rt_comma_list_has(allowed, rt_bytes_of(json_string_value(audience)));
}

static bool has_audience(const char *allowed, const json_t *claim) {
    for (size_t i = 0; i < json_array_size(claim); i++) {
        if (is_allowed_audience(allowed, json_array_get(claim, i))) return true;
    }
    return is_allowed_audience(allowed, claim);
}

// Returns why the claims are refused, or NULL. Unlike Pulsar it does not require nbf, which the
// tokens of Keycloak and others lack.
static const char *claims_fault(const struct broker_openid_config *config, const json_t *claims,
                                uint64_t now_s) {
    const json_t *begins = json_object_get(claims, "nbf");
    if (!jwt_seconds(claims, "exp") || !json_is_number(json_object_get(claims, "iat")) ||
        !json_is_string(json_object_get(claims, "sub")))
        return "the token lacks one of the claims exp, iat and sub";
    const char *fault = jwt_time_fault(claims, now_s, config->leeway_s);
    if (fault) return fault;
    if (jwt_seconds(claims, "iat") > now_s + config->leeway_s ||
        (begins && !json_is_number(begins)))
        return "the token is not valid yet";
    if (!has_audience(config->audiences, json_object_get(claims, "aud")))
        return "the token is for another audience";
    return NULL;
}

static const char *header_fault(const struct jwt *jwt) {
    if (!key_set_allows(jwt->algorithm))
        return "the token's algorithm is none of RS256, RS384, RS512, ES256, ES384 and ES512";
    return json_object_get(jwt->header, "crit") ? "the token needs an unknown extension" : NULL;
}

static rt_err signature_check(const struct broker_openid *openid, const struct jwt *jwt,
                              const char *issuer, bool has_waited, struct rt_why *why) {
    const struct key_set *keys = NULL;
    rt_err err = issuers_find_keys(openid->issuers, issuer, key_id_of(jwt), has_waited, &keys);
    if (err == RT_ENOTFOUND)
        return rt_why_set(why, RT_EACCESS, "the token's issuer does not have the token's key");
    if (err) return rt_why_set(why, err, "the keys of the token's issuer are not available now");
    if (key_set_verify(keys, key_id_of(jwt), jwt)) return RT_OK;
    return rt_why_set(why, RT_EACCESS, "the token's signature is not valid");
}

static rt_err token_verify(const struct broker_openid *openid,
                           const struct broker_openid_request *request, const struct jwt *jwt,
                           const json_t *claims, struct rt_why *why) {
    const char *issuer = issuer_of(claims);
    if (!issuer || !issuers_may_allow(openid->issuers, issuer))
        return rt_why_set(why, RT_ENOTFOUND, "the token's issuer is not allowed");
    const char *fault = header_fault(jwt);
    if (!fault) fault = claims_fault(openid->config, claims, request->now_s);
    if (fault) return rt_why_set(why, RT_EACCESS, "%s", fault);
    return signature_check(openid, jwt, issuer, request->has_waited, why);
}

rt_err broker_openid_check(const struct broker_openid *openid,
                           const struct broker_openid_request *request, struct rt_arena *arena,
                           struct broker_identity *identity, struct rt_why *why) {
    const char *role_claim = openid->config->role_claim[0] ? openid->config->role_claim : "sub";
    struct jwt jwt;
    rt_err err = jwt_parse(&jwt, request->token, why);
    json_t *claims = err ? NULL : jwt_claims_parse(&jwt);
    err = err ? RT_ENOTFOUND : token_verify(openid, request, &jwt, claims, why);
    const char *fault =
        err ? NULL : jwt_identity_read(claims, role_claim, openid->roles_claim, arena, identity);
    json_decref(claims);
    jwt_fini(&jwt);
    return fault ? rt_why_set(why, RT_EACCESS, "%s", fault) : err;
}

void broker_openid_await_keys(const struct broker_openid *openid, struct rt_bytes token,
                              struct broker_key_wait *wait, broker_key_wait_fn *done) {
    struct jwt jwt;
    json_t *claims = jwt_parse(&jwt, token, NULL) ? NULL : jwt_claims_parse(&jwt);
    issuers_await(openid->issuers, issuer_of(claims), key_id_of(&jwt), wait, done);
    json_decref(claims);
    jwt_fini(&jwt);
}
