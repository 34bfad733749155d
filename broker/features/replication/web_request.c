#include "broker/features/replication/web_request.h"

#include <assert.h>

enum { TIMEOUT_MS = 15000, ANSWER_SIZE_MAX = 1 << 20 };

static void on_request_ended(struct rt_task *task) {
    struct replication_web_request *self =
        rt_container_of(task, struct replication_web_request, ending);
    self->done(self);
}

static void request_end(struct replication_web_request *self) {
    rt_free(self->url);
    rt_free(self->body);
    rt_task_init(&self->ending, on_request_ended, "broker.replication_web");
    if (self->own_credentials)
        client_credentials_close(self->own_credentials, &self->ending);
    else
        rt_defer(self->loop, &self->ending);
}

static void on_response(struct rt_http_client *client, rt_err err) {
    struct replication_web_request *self =
        rt_container_of(client, struct replication_web_request, client);
    self->is_sent = false;
    if (!err) {
        self->status = client->response.status;
        rt_buf_append(&self->answer, rt_buf_bytes(&client->response.body));
    }
    rt_http_response_fini(&client->response);
    request_end(self);
}

static void on_credentials(struct client_credentials_request *credentials, rt_err err) {
    struct replication_web_request *self =
        rt_container_of(credentials, struct replication_web_request, credentials);
    struct rt_buf headers = {0};
    self->lacks_token = err != RT_OK;
    if (err) return request_end(self);
    client_credentials_print_header(credentials, &headers);
    rt_buf_print(&headers, "Content-Type: application/json\r\n%c", 0);
    const struct rt_http_client_request sent = {.method = self->method,
                                                .url = self->url,
                                                .headers = (const char *)headers.data,
                                                .body = rt_bytes_of(self->body),
                                                .tls = &self->cluster->tls,
                                                .first_host =
                                                    rt_random_u64(rt_loop_random(self->loop)),
                                                .open_timeout_ms = self->wait_timeout_ms,
                                                .timeout_ms = self->wait_timeout_ms,
                                                .body_size_max = self->answer_size_max,
                                                .follows_redirects = true};
    self->is_sent = true;
    self->client.done = on_response;
    rt_http_client_start(&self->client, self->loop, &sent);
    rt_buf_fini(&headers);
}

void replication_web_request_cancel(struct replication_web_request *request) {
    if (client_credentials_cancel(&request->credentials)) return request_end(request);
    if (request->is_sent) rt_http_client_cancel(&request->client);
}

void replication_web_request(struct replication_web_request *request, struct rt_loop *loop,
                             const struct replication_cluster_data *cluster, const char *method,
                             const char *path, const char *body) {
    struct rt_buf url = {0};
    struct rt_bytes web = rt_bytes_of(cluster->web_url);
    struct client_credentials *credentials = cluster->credentials;
    while (web.size && web.data[web.size - 1] == '/') web.size--;
    rt_buf_append(&url, web);
    rt_buf_print(&url, "%s%c", path, 0);
    *request = (struct replication_web_request){
        .done = request->done,
        .wait_timeout_ms = request->wait_timeout_ms ? request->wait_timeout_ms : TIMEOUT_MS,
        .answer_size_max = request->answer_size_max ? request->answer_size_max : ANSWER_SIZE_MAX,
        .answer = request->answer,
        .loop = loop,
        .cluster = cluster,
        .method = method,
        .url = rt_strdup((const char *)url.data),
        .body = rt_strdup(body)};
    rt_buf_fini(&url);
    if (!credentials) {
        rt_err err = client_credentials_open(loop, cluster->auth_plugin, cluster->auth_params,
                                             &credentials, NULL);
        assert(!err);  // they were checked when the record was read
        request->own_credentials = credentials;
    }
    client_credentials_get(credentials, &request->credentials, on_credentials);
}
