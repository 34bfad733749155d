#include "broker/listeners/amqp/session/sessions.h"

#include "broker/listeners/amqp/session/serving.h"

static void on_counts_flush(struct rt_flush *tally) {
    struct amqp_sessions *sessions = rt_container_of(tally, struct amqp_sessions, tally);
    amqp_count(sessions->server, AMQP_STATISTIC_RECEIVED, sessions->received);
    amqp_count(sessions->server, AMQP_STATISTIC_SENT, sessions->sent);
    sessions->received = sessions->sent = 0;
}

static void sessions_free(struct amqp_sessions *sessions) {
    rt_defer(sessions->server->loop, sessions->closed);
    rt_flush_forget(sessions->server->loop, &sessions->tally);
    rt_buf_fini(&sessions->scratch);
    sessions->server->sessions = NULL;
    rt_free(sessions);
}

static void woken_connections_serve(struct rt_task *turn) {
    struct amqp_sessions *sessions = rt_container_of(turn, struct amqp_sessions, turn);
    struct rt_list woken;
    sessions->has_turn = false;
    rt_list_init(&woken);
    rt_list_splice(&woken, &sessions->woken);
    for (struct rt_list *node; (node = rt_list_pop_front(&woken));)
        amqp_serving_continue(rt_container_of(node, struct amqp_conn, wake_link));
    if (sessions->closed && !sessions->conns && !sessions->has_turn) sessions_free(sessions);
}

void amqp_sessions_open(struct amqp_server *server) {
    struct amqp_sessions *sessions = server->sessions = RT_NEW(struct amqp_sessions);
    sessions->server = server;
    sessions->held_bytes_max = (size_t)server->settings->buffer_bytes / server->service->count;
    rt_machine_entropy(rt_loop_machine(server->loop), &sessions->hash_secret,
                       sizeof(sessions->hash_secret));
    rt_list_init(&sessions->woken);
    rt_task_init(&sessions->turn, woken_connections_serve, "amqp.sessions");
    rt_flush_init(&sessions->tally, on_counts_flush, "amqp.tally");
}

void amqp_sessions_close(struct amqp_server *server, struct rt_task *closed) {
    server->sessions->closed = closed;
    amqp_sessions_wake(server->sessions);
}
