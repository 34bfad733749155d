#include "broker/service/manage/peer_request.h"

#include "broker/types/admin_reply.h"
#include "runtime/log.h"

enum { TIMEOUT_MS = 60000, STOPPING_TIMEOUT_MS = 3000, REASON_SIZE = 400 };

void broker_peer_client_stop(struct broker_peer_client *client, struct rt_loop *loop) {
    if (!client->is_stopping) client->stopping_ns = rt_loop_now(loop);
    client->is_stopping = true;
}

// Never returns 0, which would stand for no limit.
static uint64_t wait_timeout_ms(const struct broker_peer_client *client, struct rt_loop *loop) {
    if (!client->is_stopping) return TIMEOUT_MS;
    uint64_t passed_ms = (rt_loop_now(loop) - client->stopping_ns) / RT_NS_PER_MS;
    return passed_ms < STOPPING_TIMEOUT_MS ? STOPPING_TIMEOUT_MS - passed_ms : 1;
}

const char *broker_peer_url(const struct broker_peer_client *client,
                            const struct broker_urls *urls) {
    bool is_secure = urls->web_tls[0] && (!urls->web[0] || client->credentials.prefers_tls);
    return is_secure ? urls->web_tls : urls->web;
}

void broker_peer_request_narrow(struct broker_peer_request *request, const struct broker_auth *auth,
                                const char *role, const char *proxy,
                                struct broker_role_lists lists) {
    bool is_proxy_weaker = broker_auth_is_superuser(auth, role, lists.client);
    const char *weaker = is_proxy_weaker ? proxy : role;
    request->client_role = weaker ? weaker : "";
    request->client_role_list = is_proxy_weaker ? lists.proxy : lists.client;
    request->client_host = lists.host;
}

// RECEIVING

static void on_http_response(struct rt_http_client *http, rt_err err) {
    struct broker_peer_request *request = rt_container_of(http, struct broker_peer_request, http);
    if (!err) {
        request->status = http->response.status;
        request->head = rt_arena_text(request->arena, rt_buf_bytes(&http->response.fields));
        request->body = rt_arena_copy(request->arena, rt_buf_bytes(&http->response.body));
    }
    if (http->redirect_problem)
        rt_log_warn("broker", "a redirect is not followed from=%s: %s", rt_http_client_server(http),
                    http->redirect_problem);
    if (err == RT_ETLS)
        rt_log_warn("broker",
                    "no secure connection to another broker url=https://%s: does its certificate "
                    "name that host, and is it signed by an authority in "
                    "brokerClientTrustCertsFilePath?",
                    rt_http_client_server(http));
    rt_http_response_fini(&http->response);
    request->done(request);
}

static void on_request_canceled(struct rt_task *task) {
    struct broker_peer_request *request =
        rt_container_of(task, struct broker_peer_request, canceled);
    request->done(request);
}

void broker_peer_request_cancel(struct broker_peer_request *request) {
    if (request->is_sent) return rt_http_client_cancel(&request->http);
    if (!client_credentials_cancel(&request->own_credentials)) return;
    rt_task_init(&request->canceled, on_request_canceled, "manage.peer_canceled");
    rt_defer(request->loop, &request->canceled);
}

bool broker_peer_lacks_subject(const struct broker_peer_request *request) {
    return broker_reply_says_missing(request->status, request->body);
}

int broker_peer_refusal(const struct broker_peer_request *request, const char **why) {
    json_t *answer = NULL;
    *why = "Another broker has a part of it, and did not answer";
    if (!request->status) return 503;
    *why = "Another broker has a part of it, and does not support the request";
    if (request->status == 404 && !broker_peer_lacks_subject(request)) return 501;
    // An answer that is not JSON has no reason.
    RT_IGNORE(rt_json_parse(request->body, &answer, NULL));
    const char *reason = json_string_value(json_object_get(answer, "reason"));
    *why = rt_arena_print(request->arena, "%.*s", REASON_SIZE,
                          reason ? reason : "Another broker has refused a part of it");
    json_decref(answer);
    return request->status < 400 ? 503 : request->status;
}

// SENDING

static void header_print(const char *name, const char *value, struct rt_buf *out) {
    if (value) rt_buf_print(out, "%s: %s\r\n", name, value);
}

static void encoded_header_print(const char *name, const char *value, struct rt_buf *out) {
    if (!value) return;
    rt_buf_print(out, "%s: ", name);
    broker_name_encode(rt_bytes_of(value), out);
    rt_buf_print(out, "\r\n");
}

static void credentials_print(const struct broker_peer_request *request, struct rt_buf *out) {
    const struct client_credentials_request *own = &request->own_credentials;
    if (own->data.size && !(request->prefers_client && request->client_authorization))
        return client_credentials_print_header(own, out);
    header_print("Authorization", request->client_authorization, out);
    header_print("X-Original-Principal", request->client_principal, out);
}

static void on_own_credentials_ready(struct client_credentials_request *own, rt_err err) {
    struct broker_peer_request *request =
        rt_container_of(own, struct broker_peer_request, own_credentials);
    struct rt_buf headers = {0};
    (void)err;  // it is logged, and the client's credentials may still do
    credentials_print(request, &headers);
    encoded_header_print(BROKER_CLIENT_ROLE_HEADER, request->client_role, &headers);
    encoded_header_print(BROKER_CLIENT_ROLE_LIST_HEADER, request->client_role_list, &headers);
    char host[RT_IP_TEXT_SIZE];
    rt_ip_print(&request->client_host, host);
    if (broker_host_is_known(&request->client_host))
        header_print(BROKER_CLIENT_HOST_HEADER, host, &headers);
    rt_buf_print(&headers, "Content-Type: application/json\r\n%c", 0);
    const struct rt_http_client_request http = {.method = request->method,
                                                .url = request->url,
                                                .target = request->path,
                                                .headers = (const char *)headers.data,
                                                .body = request->request_body,
                                                .tls = &request->client->credentials.tls,
                                                .timeout_ms =
                                                    wait_timeout_ms(request->client, request->loop),
                                                .follows_redirects = true};
    request->is_sent = true;
    request->http.done = on_http_response;
    rt_http_client_start(&request->http, request->loop, &http);
    rt_buf_fini(&headers);
}

void broker_peer_request_send(struct broker_peer_request *request,
                              const struct broker_peer_client *client, struct rt_loop *loop,
                              struct rt_arena *arena) {
    request->client = client;
    request->loop = loop;
    request->arena = arena;
    if (!client->source) return on_own_credentials_ready(&request->own_credentials, RT_OK);
    client_credentials_get(client->source, &request->own_credentials, on_own_credentials_ready);
}
