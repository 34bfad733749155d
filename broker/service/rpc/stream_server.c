// The server side of a stream, which answers the calls.
#include <assert.h>

#include "broker/service/rpc/stream.h"

enum {
    POLL_HOLD_MS = 2000,  // then a POLL is answered without output
    SILENCE_MS = 5000,    // then a client that has not polled again counts as gone
};
static_assert(2 * POLL_HOLD_MS < BROKER_REMOTE_TIMEOUT_MS, "an idle POLL does not time out");

void broker_stream_refuse(struct broker_remote_request *request, const char *why) {
    broker_remote_answer(request, &(struct broker_refusal){BROKER_REASON_OTHER, why},
                         RT_BYTES(NULL, 0));
}

static void output_flush(struct rt_flush *flush) {
    struct broker_stream_server *server =
        rt_container_of(flush, struct broker_stream_server, flush);
    struct broker_remote_request *poll = server->poll;
    bool has_output = server->ops->flush(server);
    if (!poll || !(has_output || server->is_poll_due)) return;
    server->poll = NULL;
    server->is_poll_due = false;
    rt_timer_after(&server->timer, SILENCE_MS * RT_NS_PER_MS);
    server->ops->answer(server, poll);
}

static void on_poll_or_idle_timeout(struct rt_timer *timer) {
    struct broker_stream_server *server =
        rt_container_of(timer, struct broker_stream_server, timer);
    if (!server->poll) return server->ops->fail(server, true);
    server->is_poll_due = true;
    broker_stream_server_wake(server);
}

static void call_reject(struct broker_stream_server *server, struct broker_remote_request *request,
                        const char *why) {
    broker_stream_refuse(request, why);
    server->ops->fail(server, false);
}

// A repeated call ends the stream, since it means that the client missed the first answer.
void broker_stream_server_serve(struct broker_stream_server *server,
                                struct broker_remote_request *request,
                                const struct broker_stream_call *call) {
    bool polls = call->verb == BROKER_STREAM_POLL;
    if (call->sequence != server->sequences[call->verb]++ || (polls && server->poll))
        return call_reject(server, request, "A call of the stream has come twice or out of order");
    if (polls) {
        server->poll = request;
        rt_timer_after(&server->timer, POLL_HOLD_MS * RT_NS_PER_MS);
        return broker_stream_server_wake(server);
    }
    if (!server->ops->receive(server, call->fragment))
        return call_reject(server, request, "The stream is not understood");
    broker_remote_answer(request, NULL, RT_BYTES(NULL, 0));
}

struct broker_stream_server *broker_stream_server_find(struct broker_stream_server *table,
                                                       uint64_t id) {
    struct broker_stream_server *server = NULL;
    HASH_FIND(hh, table, &id, sizeof(id), server);
    return server;
}

bool broker_stream_servers_are_full(const struct broker_stream_server *table) {
    return HASH_COUNT(table) >= BROKER_STREAM_SERVERS_MAX;
}

void broker_stream_server_open(struct broker_stream_server **table,
                               struct broker_stream_server *server, uint64_t id,
                               struct rt_loop *loop, const struct broker_stream_server_ops *ops) {
    *server = (struct broker_stream_server){.id = id, .ops = ops};
    rt_flush_init(&server->flush, output_flush, "broker.stream_answer");
    rt_timer_init(&server->timer, loop, on_poll_or_idle_timeout, "broker.stream_silence");
    rt_timer_after(&server->timer, SILENCE_MS * RT_NS_PER_MS);
    HASH_ADD(hh, *table, id, sizeof(server->id), server);
}

void broker_stream_server_close(struct broker_stream_server **table,
                                struct broker_stream_server *server, const char *why) {
    if (server->poll && why) broker_stream_refuse(server->poll, why);
    HASH_DEL(*table, server);
    rt_timer_cancel(&server->timer);
    rt_flush_forget(server->timer.loop, &server->flush);
}
