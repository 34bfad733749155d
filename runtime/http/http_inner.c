#include "runtime/http/http_inner.h"

#include "runtime/http/http_conn.h"
#include "runtime/mem.h"

// A dummy connection that is never open, since the functions of a request reach the server through
// a connection.
struct http_inner_conn {
    struct http_conn conn;
    struct http_shard shard;
    struct rt_http_request request;
    struct rt_http_inner *inner;  // NULL: abandoned
    struct rt_task answered;
    int status;
    struct rt_bytes body;
};

static void reply_deliver_and_free(struct rt_task *task) {
    struct http_inner_conn *self = rt_container_of(task, struct http_inner_conn, answered);
    if (self->inner) {
        self->inner->conn = NULL;
        self->inner->done(self->inner, self->status, self->body);
    }
    rt_http_parser_fini(&self->request.parser);
    rt_arena_fini(&self->request.arena);
    rt_buf_fini(&self->request.reply_fields);
    rt_free(self);
}

static void on_handler_replied(struct rt_http_request *request, int status, struct rt_bytes body) {
    struct http_inner_conn *self = rt_container_of(request, struct http_inner_conn, request);
    self->status = status;
    self->body = rt_arena_copy(&request->arena, body);
    rt_task_init(&self->answered, reply_deliver_and_free, "http inner");
    rt_defer(self->shard.loop, &self->answered);
}

void rt_http_inner_get(struct rt_http_inner *inner, struct rt_http_server *server,
                       const char *target) {
    struct http_inner_conn *self = RT_NEW(struct http_inner_conn);
    struct rt_http_request *request = &self->request;
    struct rt_http_parser *parser = &request->parser;
    inner->conn = self;
    self->inner = inner;
    self->shard.server = server;
    self->shard.loop = server->loop;
    self->conn.shard = &self->shard;
    self->conn.request = request;
    self->conn.gone = true;
    request->conn = &self->conn;
    request->inner_replied = on_handler_replied;
    rt_http_parser_init(parser, 0);
    const char *head = rt_arena_print(&request->arena, "GET %s HTTP/1.0\r\n\r\n", target);
    (void)rt_http_parser_feed(parser, rt_bytes_of(head));
    if (parser->state != RT_HTTP_COMPLETE) return rt_http_reply_reason(request, 400, "bad target");
    request->route =
        rt_http_router_find(server->router, "GET", rt_http_path(request), &request->arena).route;
    if (!request->route) return rt_http_reply_reason(request, 404, "there is no such path");
    request->route->run(request);
}

void rt_http_inner_abandon(struct rt_http_inner *inner) {
    if (inner->conn) inner->conn->inner = NULL;
    inner->conn = NULL;
}

bool rt_http_is_inner(const struct rt_http_request *request) {
    return request->inner_replied != NULL;
}
