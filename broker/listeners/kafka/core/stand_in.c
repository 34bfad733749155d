#include "broker/listeners/kafka/core/stand_in.h"

#include <assert.h>

#include "broker/listeners/kafka/core/request.h"

struct stand_in {
    struct kafka_conn conn;
    void (*done)(void *context, struct rt_bytes response);  // NULL: it has been called
    void *context;
};

static void response_deliver(struct stand_in *self) {
    struct kafka_conn *conn = &self->conn;
    struct rt_list *node = rt_list_pop_front(&conn->answered);
    struct kafka_request *request = node ? rt_container_of(node, struct kafka_request, link) : NULL;
    bool is_answered = request && request->encoded.size && !conn->is_closed;
    self->done(self->context,
               is_answered ? rt_bytes_skip(request->encoded, sizeof(uint32_t)) : RT_BYTES(NULL, 0));
    self->done = NULL;
    conn->is_closed = true;
    if (request) kafka_request_free(request);
    for (size_t i = KAFKA_MODULES; i-- > 0;) {
        const struct kafka_module *module = conn->server->modules[i];
        if (module->forget_conn) module->forget_conn(conn);
    }
}

static void conn_advance(struct rt_task *task) {
    struct stand_in *self = rt_container_of(task, struct stand_in, conn.advance);
    struct kafka_conn *conn = &self->conn;
    conn->is_advance_queued = false;
    if (!rt_list_is_empty(&conn->running)) return;
    if (self->done) response_deliver(self);
    if (conn->refs || conn->is_advance_queued) return;
    rt_timer_cancel(&conn->throttle);
    rt_list_remove(&conn->link);
    broker_principal_fini(&conn->principal);
    rt_arena_fini(&conn->arena);
    rt_free(self);
}

static void on_throttle_end(struct rt_timer *timer) {
    (void)timer;  // no further request waits
}

void kafka_stand_in_run_request(struct kafka_server *server,
                                const struct kafka_stand_in_call *call) {
    struct stand_in *self = RT_NEW(struct stand_in);
    struct kafka_conn *conn = &self->conn;
    char host[RT_IP_TEXT_SIZE] = "";
    assert(!server->is_stopping);
    self->done = call->done;
    self->context = call->context;
    conn->server = server;
    conn->space = rt_arena_text(&conn->arena, rt_bytes_of(call->space));
    conn->software = KAFKA_LISTENER;
    broker_principal_init(&conn->principal, server->service, NULL);
    broker_principal_assume(&conn->principal, call->role, call->proxy);
    broker_principal_set_role_lists(&conn->principal, call->lists);
    conn->principal.protocol = KAFKA_LISTENER;
    if (broker_host_is_known(&call->lists.host)) rt_ip_print(&call->lists.host, host);
    rt_conn_speaks_for(&conn->net.stream, rt_bytes_of(host));
    rt_list_init(&conn->running);
    rt_list_init(&conn->answered);
    rt_list_push_back(&server->conns, &conn->link);
    rt_task_init(&conn->advance, conn_advance, "kafka.stand_in");
    rt_timer_init(&conn->throttle, server->loop, on_throttle_end, "kafka.throttle");
    struct kafka_request *request =
        kafka_request_new(conn, rt_slice_static(rt_arena_copy(&conn->arena, call->frame)));
    if (request) kafka_request_start(request);
}
