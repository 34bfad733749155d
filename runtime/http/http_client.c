#include "runtime/http/http_client.h"

#include <assert.h>
#include <string.h>

enum { OPEN_TIMEOUT_MS = 5000 };

static void text_set(struct rt_buf *text, struct rt_bytes bytes) {
    rt_buf_clear(text);
    rt_buf_append(text, bytes);
    rt_buf_append(text, RT_BYTES("", 1));
}

static const char *text_of(const struct rt_buf *text) {
    return (const char *)text->data;
}

// REDIRECTS

// Follows a redirect by making its location the request's URL. Returns false if the response is
// final.
static bool redirect_accept(struct rt_http_client *client) {
    if (!client->request.follows_redirects ||
        !rt_http_is_redirect(&client->response, text_of(&client->method)))
        return false;
    struct rt_buf url = {0};
    client->redirect_problem =
        rt_http_redirect_resolve(&client->response, client->address, client->redirects, &url);
    if (!client->redirect_problem) {
        text_set(&client->url, rt_bytes_of(text_of(&url)));
        text_set(&client->target, rt_bytes_of(rt_http_url_target(text_of(&url))));
        client->redirects++;
        client->hosts_tried = 0;
    }
    rt_buf_fini(&url);
    return !client->redirect_problem;
}

// THE CONNECTION

static void dial(struct rt_http_client *client);

static struct rt_http_client *client_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct rt_http_client, conn);
}

static void client_fail(struct rt_http_client *client, rt_err err) {
    if (!client->failure) client->failure = err;
    rt_conn_close(&client->conn, err);
}

static void on_deadline(struct rt_timer *timer) {
    client_fail(rt_container_of(timer, struct rt_http_client, deadline), RT_ETIMEDOUT);
}

static void on_silence_timeout(struct rt_timer *timer) {
    client_fail(rt_container_of(timer, struct rt_http_client, silence), RT_ETIMEDOUT);
}

static void silence_restart(struct rt_http_client *client) {
    uint64_t limit_ms = client->request.silence_ms;
    if (limit_ms) rt_timer_after(&client->silence, limit_ms * RT_NS_PER_MS);
}

static void on_open(struct rt_conn *conn) {
    struct rt_http_client *client = client_of(conn);
    struct rt_buf start = {0};
    rt_buf_print(&start, "%s %s HTTP/1.1\r\nHost: %s\r\n", text_of(&client->method),
                 text_of(&client->target), rt_http_client_server(client));
    client->is_sent = true;
    silence_restart(client);
    rt_conn_send(conn, rt_buf_bytes(&start));
    rt_conn_send(conn, rt_buf_bytes(&client->tail));
    rt_buf_fini(&start);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct rt_http_client *client = client_of(conn);
    silence_restart(client);
    rt_err err = rt_http_response_feed(&client->response, rt_frame_bytes(frame, 0, frame->size));
    if (err)
        client_fail(client, err);
    else if (client->response.state == RT_HTTP_RESPONSE_COMPLETE)
        rt_conn_finish(conn);
}

static void finish(struct rt_http_client *client, rt_err err) {
    rt_timer_cancel(&client->deadline);
    rt_buf_fini(&client->url);
    rt_buf_fini(&client->target);
    rt_buf_fini(&client->method);
    rt_buf_fini(&client->tail);
    if (err) rt_http_response_fini(&client->response);
    client->done(client, err);
}

// Accepts a complete response even if the connection ends in an error: some servers omit TLS's
// close_notify.
static void on_closed(struct rt_conn *conn, rt_err why) {
    struct rt_http_client *client = client_of(conn);
    rt_timer_cancel(&client->silence);
    if (client->failure) return finish(client, client->failure);
    if (!client->is_sent && client->hosts_tried < rt_http_url_host_count(text_of(&client->url)))
        return dial(client);
    if (why && client->response.state != RT_HTTP_RESPONSE_COMPLETE) return finish(client, why);
    rt_err err = rt_http_response_end(&client->response);
    if (!err && redirect_accept(client)) return dial(client);
    finish(client, err);
}

// An invalid URL is dialed as an empty address, so that the failure comes in a later turn.
static void dial(struct rt_http_client *client) {
    static const struct rt_conn_events events = {
        .name = "http.client", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    const struct rt_http_client_request *request = &client->request;
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_RAW,
        .open_timeout_ms = request->open_timeout_ms ? request->open_timeout_ms : OPEN_TIMEOUT_MS,
        .tls = request->tls};
    const char *url = text_of(&client->url);
    uint64_t index = request->first_host % rt_http_url_host_count(url) + client->hosts_tried++;
    bool is_valid = !strpbrk(url, "\r\n") && !strpbrk(text_of(&client->target), "\r\n") &&
                    rt_http_url_address(url, index, client->address);
    if (!is_valid) client->address[0] = '\0';
    client->is_sent = false;
    rt_http_response_fini(&client->response);
    rt_conn_dial(&client->conn, client->loop, client->address, &events, &options);
}

// THE CLIENT

void rt_http_client_start(struct rt_http_client *client, struct rt_loop *loop,
                          const struct rt_http_client_request *request) {
    assert(client->done && request->method && request->url);
    *client = (struct rt_http_client){.done = client->done,
                                      .response.body_size_max = request->body_size_max,
                                      .request = *request,
                                      .loop = loop};
    text_set(&client->url, rt_bytes_of(request->url));
    text_set(&client->method, rt_bytes_of(request->method));
    text_set(&client->target,
             rt_bytes_of(request->target ? request->target : rt_http_url_target(request->url)));
    rt_buf_print(&client->tail, "Connection: close\r\nContent-Length: %zu\r\n%s\r\n",
                 request->body.size, request->headers ? request->headers : "");
    rt_buf_append(&client->tail, request->body);
    rt_timer_init(&client->silence, loop, on_silence_timeout, "http.silence");
    rt_timer_init(&client->deadline, loop, on_deadline, "http.deadline");
    if (request->timeout_ms) rt_timer_after(&client->deadline, request->timeout_ms * RT_NS_PER_MS);
    dial(client);
}

void rt_http_client_cancel(struct rt_http_client *client) {
    client_fail(client, RT_ECANCELED);
}

const char *rt_http_client_server(const struct rt_http_client *client) {
    const char *slashes = strstr(client->address, "//");
    return slashes ? slashes + 2 : client->address;
}
