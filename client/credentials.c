#include "client/credentials.h"

#include <assert.h>
#include <string.h>

#include "client/auth_params.h"
#include "client/token_load.h"
#include "runtime/log.h"
#include "runtime/text/base64.h"
#include "runtime/backoff.h"

enum { INTERVAL_MIN_S = 1 };  // between a successful load and the next

// What plugin and parameters say. The texts are in the arena.
struct settings {
    enum client_auth_kind kind;
    const char *method;
    struct rt_bytes data;  // These credentials never change.
    const char *token_path;
    struct oauth2_settings oauth2;
};

struct client_credentials {
    struct rt_loop *loop;
    struct rt_arena arena;
    struct settings settings;
    struct rt_list waiting;  // New requests wait here for the timer.
    struct rt_list loading;  // These requests wait for the load that is under way.
    struct rt_timer serve;
    struct token_load load;
    bool is_loading;
    struct rt_buf data;  // The credentials that were loaded last; it may be empty.
    uint64_t serial;     // It counts the changes of `data`.
    // These times count only for OAuth2. No load begins before next_load_ns.
    uint64_t began_ns, renews_ns, expires_ns, next_load_ns;
    unsigned failures;  // of loads, in a row
    rt_err err;  // It is the result of the last load, and `why` explains it.
    struct rt_why why;
    struct rt_task *closed;
};

// SETTINGS

// Accepts token:TEXT, file:///path, {"token": TEXT}, or the token itself.
static rt_err token_parse(const char *params, struct rt_arena *arena, struct settings *settings,
                          struct rt_why *why) {
    const char *token = client_auth_param_in(arena, params, "token");
    settings->token_path = client_auth_file_path(params);
    if (settings->token_path) return RT_OK;
    if (!token) token = params;
    settings->data = client_auth_token_trim(rt_bytes_of(token));
    if (settings->data.size || !*token) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "the token has a line break or another control character");
}

static void password_parse(const char *params, struct rt_arena *arena, struct settings *settings) {
    const char *user = client_auth_param_in(arena, params, "userId");
    const char *password = client_auth_param_in(arena, params, "password");
    settings->method = "basic";
    settings->data =
        rt_bytes_of(rt_arena_print(arena, "%s:%s", user ? user : "", password ? password : ""));
}

static rt_err settings_parse(const char *plugin, const char *given, struct rt_arena *arena,
                             struct settings *settings, struct rt_why *why) {
    const char *params = given ? rt_arena_optional_text(arena, given) : "";
    *settings = (struct settings){.kind = client_auth_kind_of(plugin), .method = "token"};
    switch (settings->kind) {
    case CLIENT_AUTH_NONE:
    case CLIENT_AUTH_TLS: settings->method = "none"; return RT_OK;
    case CLIENT_AUTH_TOKEN: return token_parse(params, arena, settings, why);
    case CLIENT_AUTH_BASIC: password_parse(params, arena, settings); return RT_OK;
    case CLIENT_AUTH_OAUTH2: return oauth2_settings_parse(params, arena, &settings->oauth2, why);
    case CLIENT_AUTH_UNKNOWN: break;
    }
    return rt_why_set(why, RT_EUNSUPPORTED,
                      "%.200s is not supported; AuthenticationToken, AuthenticationOAuth2, "
                      "AuthenticationTls and AuthenticationBasic are",
                      plugin);
}

rt_err client_credentials_check(const char *plugin, const char *params, struct rt_why *why) {
    struct rt_arena arena = {0};
    struct settings settings;
    rt_err err = settings_parse(plugin, params, &arena, &settings, why);
    rt_arena_fini(&arena);
    return err;
}

// COMPLETING REQUESTS

static bool is_oauth2(const struct client_credentials *self) {
    return self->settings.kind == CLIENT_AUTH_OAUTH2;
}

static bool has_usable_data(const struct client_credentials *self) {
    return self->data.size && (!is_oauth2(self) || rt_loop_now(self->loop) < self->expires_ns);
}

// A callback may add requests, cancel others, or close the credentials.
static void requests_complete(struct client_credentials *self, struct rt_list *requests) {
    struct rt_list due, *node;
    rt_err err = has_usable_data(self) ? RT_OK : self->err;
    rt_list_init(&due);
    rt_list_splice(&due, requests);
    while ((node = rt_list_pop_front(&due))) {
        struct client_credentials_request *request =
            rt_container_of(node, struct client_credentials_request, link);
        client_credentials_fn *done = request->done;
        *request = (struct client_credentials_request){
            .method = err ? "none" : self->settings.method,
            .data = err || !self->data.size ? RT_BYTES("", 0) : rt_buf_bytes(&self->data),
            .why = err ? self->why.text : "",
            .serial = self->serial};
        done(request, err);
    }
}

// LOADING

static void loaded_token_adopt(struct client_credentials *self) {
    uint64_t lifetime_ns = self->load.token.lifetime_ms * RT_NS_PER_MS;
    if (self->err) rt_log_info("client", "a token is available again");
    if (!rt_bytes_equal(rt_buf_bytes(&self->data), self->load.token.text)) self->serial++;
    rt_buf_clear(&self->data);
    rt_buf_append(&self->data, self->load.token.text);
    self->failures = 0;
    self->renews_ns = self->began_ns + lifetime_ns / 10 * 9;
    self->expires_ns = self->began_ns + lifetime_ns;
}

static void failure_record(struct client_credentials *self) {
    if (!self->err || strcmp(self->why.text, self->load.why.text) != 0)
        rt_log_warn("client", "cannot get a token why=\"%s\"", self->load.why.text);
    self->why = self->load.why;
    self->failures++;
}

static void on_token_loaded(struct token_load *load, rt_err err) {
    struct client_credentials *self = rt_container_of(load, struct client_credentials, load);
    self->is_loading = false;
    rt_timer_after(&self->serve, 0);
    if (self->closed) return;
    if (err)
        failure_record(self);
    else
        loaded_token_adopt(self);
    self->err = err;
    self->next_load_ns =
        rt_loop_now(self->loop) +
        (err ? rt_backoff_max_ns(RT_RETRY_REMOTE, self->failures) : INTERVAL_MIN_S * RT_NS_PER_S);
    requests_complete(self, &self->loading);
}

static void load_start(struct client_credentials *self) {
    self->is_loading = true;
    self->began_ns = rt_loop_now(self->loop);
    token_load_start(&self->load);
}

// Starts a new read of the file for the waiting requests. They cannot share a read under way, which
// may have missed a replacement of the file.
static void requests_serve_from_file(struct client_credentials *self) {
    if (self->is_loading) return;
    rt_list_splice(&self->loading, &self->waiting);
    load_start(self);
}

// While the issuer is failing, requests get the old token at once, if it is still valid.
static void requests_serve_from_oauth2(struct client_credentials *self) {
    uint64_t now_ns = rt_loop_now(self->loop);
    bool is_usable = has_usable_data(self);
    bool may_load = now_ns >= self->next_load_ns || (!self->err && !is_usable);
    if (!self->is_loading && now_ns >= self->renews_ns && may_load) load_start(self);
    if (self->is_loading && !(self->err && is_usable))
        rt_list_splice(&self->loading, &self->waiting);
    else
        requests_complete(self, &self->waiting);
}

static void credentials_free(struct client_credentials *self) {
    rt_defer(self->loop, self->closed);
    token_load_fini(&self->load);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->data);
    rt_free(self);
}

static void on_serve_timer(struct rt_timer *timer) {
    struct client_credentials *self = rt_container_of(timer, struct client_credentials, serve);
    if (self->closed && !self->is_loading) return credentials_free(self);
    if (rt_list_is_empty(&self->waiting)) return;
    if (is_oauth2(self)) return requests_serve_from_oauth2(self);
    if (self->settings.token_path) return requests_serve_from_file(self);
    requests_complete(self, &self->waiting);
}

// REQUESTS

void client_credentials_get(struct client_credentials *credentials,
                            struct client_credentials_request *request,
                            client_credentials_fn *done) {
    assert(rt_loop_is_current(credentials->loop));
    assert(!credentials->closed && !request->done);
    request->done = done;
    rt_list_push_back(&credentials->waiting, &request->link);
    if (!rt_timer_is_armed(&credentials->serve)) rt_timer_after(&credentials->serve, 0);
}

bool client_credentials_cancel(struct client_credentials_request *request) {
    if (!request->done) return false;
    request->done = NULL;
    rt_list_remove(&request->link);
    return true;
}

void client_credentials_reject(struct client_credentials *credentials,
                               const struct client_credentials_request *request) {
    if (request->serial == credentials->serial) credentials->renews_ns = 0;
}

bool client_credentials_come_from_file(const struct client_credentials *credentials) {
    return credentials->settings.token_path != NULL;
}

void client_credentials_print_header(const struct client_credentials_request *request,
                                     struct rt_buf *headers) {
    if (strcmp(request->method, "none") == 0) return;
    if (strcmp(request->method, "token") == 0) {
        rt_buf_print(headers, "Authorization: Bearer ");
        rt_buf_append(headers, request->data);
    } else {
        rt_buf_print(headers, "Authorization: Basic ");
        rt_base64_encode(request->data, false, headers);
    }
    rt_buf_print(headers, "\r\n");
}

// OPENING AND CLOSING

rt_err client_credentials_open(struct rt_loop *loop, const char *plugin, const char *params,
                               struct client_credentials **credentials, struct rt_why *why) {
    struct client_credentials *self = RT_NEW(struct client_credentials);
    rt_err err = settings_parse(plugin, params, &self->arena, &self->settings, why);
    if (err) {
        rt_arena_fini(&self->arena);
        rt_free(self);
        return err;
    }
    self->loop = loop;
    self->load = (struct token_load){.loop = loop,
                                     .path = self->settings.token_path,
                                     .oauth2 = &self->settings.oauth2,
                                     .done = on_token_loaded};
    rt_buf_append(&self->data, self->settings.data);
    rt_list_init(&self->waiting);
    rt_list_init(&self->loading);
    rt_timer_init(&self->serve, loop, on_serve_timer, "client.credentials");
    *credentials = self;
    return RT_OK;
}

void client_credentials_close(struct client_credentials *credentials, struct rt_task *closed) {
    assert(closed && !credentials->closed);
    assert(rt_list_is_empty(&credentials->waiting) && rt_list_is_empty(&credentials->loading));
    credentials->closed = closed;
    if (credentials->is_loading) token_load_cancel(&credentials->load);
    rt_timer_after(&credentials->serve, 0);
}
