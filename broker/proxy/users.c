#include "broker/proxy/users.h"

#include "broker/auth/own_login.h"

enum { REQUEST_MS = 5000 };

static void on_reply(struct rt_http_client *http, rt_err err) {
    struct proxy_users *self = rt_container_of(http, struct proxy_users, http);
    struct rt_http_response response = http->response;
    struct rt_why why = {{0}};
    const int status = response.status;
    if (err)
        rt_why_write(&why, "%s: %s", rt_http_client_server(http), rt_err_text(err));
    else if (status == 401 || status == 403 || status == 404)
        err = rt_why_set(&why, RT_EACCESS,
                         "status %d; the brokers need release 0.4, and the proxy's role in "
                         "proxyRoles or superUserRoles",
                         status);
    else if (status != 200)
        err = rt_why_set(&why, RT_EUNREACHABLE, "status %d", status);
    if (status == 401) client_credentials_reject(self->shard->credentials, &self->credentials);
    self->host += err != RT_OK;
    broker_user_mirror_answer(&self->mirror, err, why.text, rt_buf_bytes(&response.body));
    rt_http_response_fini(&response);
}

static void on_credentials_fetched(struct client_credentials_request *credentials, rt_err err) {
    struct proxy_users *self = rt_container_of(credentials, struct proxy_users, credentials);
    const struct proxy_config *config = self->shard->site->config;
    struct rt_buf headers = {0};
    if (err)
        return broker_user_mirror_answer(&self->mirror, RT_EUNREACHABLE, credentials->why,
                                         RT_BYTES(NULL, 0));
    client_credentials_print_header(credentials, &headers);
    rt_buf_print(&headers, "X-Original-Principal: %s\r\n%c", BROKER_NO_ORIGINAL_PRINCIPAL, 0);
    const struct rt_http_client_request request = {.method = "GET",
                                                   .url = config->brokers_web,
                                                   .target = (const char *)self->target.data,
                                                   .headers = (const char *)headers.data,
                                                   .tls = &config->client_tls,
                                                   .first_host = self->host,
                                                   .timeout_ms = REQUEST_MS};
    rt_http_client_start(&self->http, self->shard->loop, &request);
    rt_buf_fini(&headers);
}

static void query_send(struct broker_user_mirror *mirror, const char *query) {
    struct proxy_users *self = rt_container_of(mirror, struct proxy_users, mirror);
    rt_buf_clear(&self->target);
    rt_buf_print(&self->target, BROKER_USER_MIRROR_PATH "?buckets=%s%c", query, 0);
    client_credentials_get(self->shard->credentials, &self->credentials, on_credentials_fetched);
}

static void query_cancel(struct broker_user_mirror *mirror) {
    struct proxy_users *self = rt_container_of(mirror, struct proxy_users, mirror);
    if (!client_credentials_cancel(&self->credentials)) return rt_http_client_cancel(&self->http);
    broker_user_mirror_answer(mirror, RT_ECANCELED, "", RT_BYTES(NULL, 0));
}

void proxy_users_start(struct proxy_users *self, struct proxy_shard *first) {
    const struct broker_auth *auth = first->site->auth;
    if (!broker_auth_takes_passwords(auth)) return;
    *self = (struct proxy_users){.mirror = {.ask = query_send, .cancel = query_cancel},
                                 .shard = first,
                                 .http.done = on_reply,
                                 .host = rt_random_u64(rt_loop_random(first->loop))};
    proxy_shard_hold(first);
    broker_user_mirror_start(&self->mirror, broker_auth_tables(auth));
}

static void on_user_mirror_stopped(struct rt_task *task) {
    struct proxy_users *self = rt_container_of(task, struct proxy_users, stopped);
    rt_buf_fini(&self->target);
    proxy_shard_drop(self->shard);
}

void proxy_users_stop(struct proxy_users *self) {
    if (!self->shard) return;
    rt_task_init(&self->stopped, on_user_mirror_stopped, "proxy.users");
    broker_user_mirror_stop(&self->mirror, &self->stopped);
}
