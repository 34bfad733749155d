#include "broker/auth/issuer_load.h"

#include <assert.h>
#include <string.h>

#include "broker/auth/key_set.h"
#include "runtime/small_file.h"

static const char discovery_path[] = "/.well-known/openid-configuration";

static const char *url_join(struct issuer_load *load, const char *base, const char *path) {
    size_t size = strlen(base);
    return rt_arena_print(&load->arena, "%.*s%s", (int)(size - (base[size - 1] == '/')), base,
                          path);
}

static void text_replace(char **text, const char *value) {
    rt_free(*text);
    *text = value ? rt_strdup(value) : NULL;
}

// REQUESTS

static void fail(struct issuer_load *load, rt_err err, const char *problem) {
    load->done(load, rt_why_set(&load->why, err, "%s: %s", load->fetch.url, problem));
}

static void on_keys_fetched(struct issuer_load *load, struct rt_bytes answer) {
    load->keys = answer;
    load->done(load, RT_OK);
}

static void on_http_response(struct rt_fetch *fetch, rt_err err) {
    struct issuer_load *load = rt_container_of(fetch, struct issuer_load, fetch);
    struct rt_bytes answer = rt_arena_copy(&load->arena, rt_buf_bytes(&fetch->answer));
    rt_fetch_fini(fetch);
    load->is_fetching = false;
    if (load->is_canceled) return load->done(load, RT_ECANCELED);
    if (!err && fetch->status == 200) return load->next(load, answer);
    if (load->next == on_keys_fetched) text_replace(&load->keys_url, NULL);  // they may have moved
    if (err) return fail(load, err, fetch->why.text);
    fail(load, RT_EUNREACHABLE, rt_arena_print(&load->arena, "status %d", fetch->status));
}

static void request_start(struct issuer_load *load, const char *url, bool is_for_kubernetes,
                          void (*next)(struct issuer_load *load, struct rt_bytes answer)) {
    const struct broker_openid_config *config = load->config;
    const char *trust = config->trust_file[0] ? config->trust_file : NULL;
    if (is_for_kubernetes)
        trust = rt_arena_print(&load->arena, "%s/ca.crt", config->kubernetes_account_dir);
    load->headers[0] = "Accept: application/json, application/jwk-set+json";
    load->fetch = (struct rt_fetch){
        .method = "GET",
        .url = rt_arena_optional_text(&load->arena, url),
        .headers = load->headers,
        .header_count = is_for_kubernetes ? 2 : 1,
        .connect_timeout_ms = (uint64_t)config->connect_timeout_ms,
        .timeout_ms = (uint64_t)(config->connect_timeout_ms + config->read_timeout_ms),
        .stall_ms = (uint64_t)(config->connect_timeout_ms + config->read_timeout_ms),
        .tls = {.authorities = trust, .has_all_authorities = trust != NULL},
        .is_local = is_for_kubernetes,
        .answer_size_max = KEY_SET_DOCUMENT_SIZE_MAX,
        .done = on_http_response};
    load->next = next;
    load->is_fetching = true;
    rt_fetch_start(&load->fetch, load->loop);
}

// AN ISSUER

static void on_discovery_fetched(struct issuer_load *load, struct rt_bytes answer) {
    bool requires_https = load->config->requires_https;
    struct issuer_discovery found = key_set_discovery_parse(answer, requires_https, &load->arena);
    if (!found.issuer) return fail(load, RT_EPROTO, "the answer is no JSON with an issuer");
    if (strcmp(found.issuer, load->issuer) != 0)
        return fail(load, RT_EPROTO,
                    rt_arena_print(&load->arena, "it names another issuer, %s", found.issuer));
    if (!found.keys_url)
        return fail(load, RT_EPROTO,
                    requires_https ? "it has no jwks_uri that begins with https://"
                                   : "it has no valid jwks_uri");
    text_replace(&load->keys_url, found.keys_url);
    request_start(load, load->keys_url, false, on_keys_fetched);
}

static void issuer_discover(struct issuer_load *load) {
    request_start(load, url_join(load, load->issuer, discovery_path), false, on_discovery_fetched);
}

// KUBERNETES. Its default role allows the discovery and key paths only without a trailing slash.

static void kubernetes_keys_fetch(struct issuer_load *load) {
    request_start(load, url_join(load, load->kubernetes_url, "/openid/v1/jwks"), true,
                  on_keys_fetched);
}

static void on_kubernetes_discovery(struct issuer_load *load, struct rt_bytes answer) {
    const struct broker_openid_config *config = load->config;
    const char *issuer = key_set_discovery_parse(answer, false, &load->arena).issuer;
    if (!issuer) return fail(load, RT_EPROTO, "the answer is no JSON with an issuer");
    text_replace(&load->issuer, issuer);
    text_replace(&load->keys_url, NULL);
    if (config->fallback == BROKER_OPENID_KUBERNETES_KEYS) return kubernetes_keys_fetch(load);
    if (key_set_url_is_valid(rt_bytes_of(issuer), config->requires_https))
        return issuer_discover(load);
    fail(load, RT_EPROTO,
         rt_arena_print(&load->arena, "its issuer %s does not begin with https://", issuer));
}

static void token_read(struct rt_work *work) {
    struct issuer_load *load = rt_container_of(work, struct issuer_load, work);
    const char *path =
        rt_arena_print(&load->arena, "%s/token", load->config->kubernetes_account_dir);
    load->token_err =
        rt_small_file_read_now(rt_loop_machine(load->loop), path, &load->token, &load->why);
}

static void on_kubernetes_token_read(struct rt_work *work) {
    struct issuer_load *load = rt_container_of(work, struct issuer_load, work);
    struct rt_bytes token = rt_buf_bytes(&load->token);
    if (load->is_canceled) return load->done(load, RT_ECANCELED);
    if (load->token_err) return load->done(load, load->token_err);
    while (token.size && token.data[token.size - 1] <= ' ') token.size--;
    load->headers[1] = rt_arena_print(&load->arena, "Authorization: Bearer %s",
                                      rt_arena_text(&load->arena, token));
    if (load->config->fallback == BROKER_OPENID_KUBERNETES_KEYS && load->issuer &&
        !load->rediscovers)
        return kubernetes_keys_fetch(load);
    request_start(load, url_join(load, load->kubernetes_url, discovery_path), true,
                  on_kubernetes_discovery);
}

// THE LOAD

void issuer_load_start(struct issuer_load *load, bool rediscovers) {
    assert(!load->is_fetching && !load->is_canceled);
    rt_arena_fini(&load->arena);
    load->rediscovers = rediscovers;
    load->why.text[0] = '\0';
    if (load->keys_url && !rediscovers)
        request_start(load, load->keys_url, false, on_keys_fetched);
    else if (load->kubernetes_url)
        rt_work_submit(&load->work, load->loop, token_read, on_kubernetes_token_read,
                       "auth.kubernetes_token");
    else
        issuer_discover(load);
}

void issuer_load_cancel(struct issuer_load *load) {
    load->is_canceled = true;
    if (load->is_fetching) rt_fetch_cancel(&load->fetch);
}

void issuer_load_fini(struct issuer_load *load) {
    rt_free(load->issuer);
    rt_free(load->keys_url);
    rt_arena_fini(&load->arena);
    rt_buf_fini(&load->token);
}
