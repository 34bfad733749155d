// A connection from its accept to its close. All connections of a loop have the same time limits,
// so two queues and one timer serve them.
#include <assert.h>

#include "broker/service/net/state.h"
#include "runtime/escape.h"
#include "runtime/login/login_budget.h"

enum { LOG_LINES_A_SECOND = 5, LOGGED_CLIENT_MAX = 128 };

static const struct broker_net_protocol *protocol_of(const struct broker_net_conn *conn) {
    return conn->home->net->options.protocol;
}

const struct broker_endpoint *broker_net_conn_endpoint(const struct broker_net_conn *conn) {
    return &conn->home->net->endpoints[conn->endpoint];
}

void broker_net_conn_log(struct broker_net_conn *conn, const char *event, const char *reason,
                         struct rt_bytes client) {
    const char *name = conn->home->net->events.name;
    struct rt_buf line = {0};
    if (!rt_log_allows(&conn->home->log_limit, name)) return;
    rt_buf_print(&line, "%s peer=%s reason=\"", event, rt_conn_peer(&conn->stream));
    rt_escape_text(&line, rt_bytes_of(reason), false);
    rt_buf_print(&line, "\"%s", client.size ? " client=" : "");
    if (client.size > LOGGED_CLIENT_MAX) client.size = LOGGED_CLIENT_MAX;
    if (client.size) rt_escape_shell_word(&line, client);
    rt_log_info(name, "%.*s", (int)line.size, (const char *)line.data);
    rt_buf_fini(&line);
}

void broker_net_each_conn(struct broker_net_loop *home,
                          void (*visit)(struct broker_net_conn *conn, void *context),
                          void *context) {
    struct rt_list *lists[] = {&home->anonymous, &home->logged_in, &home->ending};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        rt_list_each_safe (node, lists[i]) visit(broker_net_conn_of(node), context);
    }
}

// TIME

// Returns the deadline of the queue's first connection, or UINT64_MAX if there is none.
static uint64_t first_deadline(const struct rt_list *queue, uint64_t limit_ms) {
    if (!limit_ms || rt_list_is_empty(queue)) return UINT64_MAX;
    return broker_net_conn_of(queue->next)->since_ns + limit_ms * RT_NS_PER_MS;
}

static void deadline_arm(struct broker_net_loop *home) {
    const struct broker_net_options *options = &home->net->options;
    uint64_t login_ns = first_deadline(&home->anonymous, options->login_ms);
    uint64_t idle_ns = first_deadline(&home->logged_in, options->idle_ms);
    if (login_ns == UINT64_MAX && idle_ns == UINT64_MAX) return rt_timer_cancel(&home->deadline);
    rt_timer_at(&home->deadline, login_ns < idle_ns ? login_ns : idle_ns);
}

// The timer may fire early, since it is not reset when the first connection of a queue leaves.
static void timeout_restart(struct broker_net_conn *conn) {
    struct broker_net_loop *home = conn->home;
    struct rt_list *queue = conn->is_logged_in ? &home->logged_in : &home->anonymous;
    bool was_empty = rt_list_is_empty(queue);
    conn->since_ns = rt_loop_now(home->loop);
    rt_list_remove(&conn->link);
    rt_list_push_back(queue, &conn->link);
    if (was_empty) deadline_arm(home);
}

void broker_net_conn_touch(struct broker_net_conn *conn) {
    if (conn->is_logged_in && !conn->is_ending) timeout_restart(conn);
}

void broker_net_conn_logged_in(struct broker_net_conn *conn) {
    if (conn->is_logged_in || conn->is_closed) return;
    conn->is_logged_in = true;
    rt_conn_logged_in(&conn->stream);
    broker_net_conn_touch(conn);
}

void broker_net_conn_mark_ending(struct broker_net_conn *conn) {
    conn->is_ending = true;
    rt_list_remove(&conn->link);
    rt_list_push_back(&conn->home->ending, &conn->link);
}

static void conn_time_out(struct broker_net_conn *conn) {
    if (protocol_of(conn)->is_busy && protocol_of(conn)->is_busy(conn))
        return timeout_restart(conn);
    broker_net_conn_mark_ending(conn);
    if (conn->is_logged_in) return rt_conn_finish(&conn->stream);
    broker_net_conn_log(conn, "closed a connection", "the client has not logged in",
                        (struct rt_bytes){0});
    rt_conn_close(&conn->stream, RT_ECANCELED);
}

static void on_deadline(struct rt_timer *timer) {
    struct broker_net_loop *home = rt_container_of(timer, struct broker_net_loop, deadline);
    const struct broker_net_options *options = &home->net->options;
    uint64_t now_ns = rt_loop_now(home->loop);
    while (first_deadline(&home->anonymous, options->login_ms) <= now_ns)
        conn_time_out(broker_net_conn_of(home->anonymous.next));
    while (first_deadline(&home->logged_in, options->idle_ms) <= now_ns)
        conn_time_out(broker_net_conn_of(home->logged_in.next));
    deadline_arm(home);
}

// ADMISSION AND READING

static void reading_update(struct broker_net_conn *conn) {
    if (conn->is_paused || broker_connection_is_pending(&conn->admission))
        return rt_conn_pause(&conn->stream);
    rt_conn_resume(&conn->stream);
}

void broker_net_conn_set_reading(struct broker_net_conn *conn, bool is_wanted) {
    if (conn->is_paused != is_wanted || conn->is_closed) return;
    conn->is_paused = !is_wanted;
    reading_update(conn);
}

static void on_admission_changed(struct broker_connection *admission) {
    struct broker_net_conn *conn = rt_container_of(admission, struct broker_net_conn, admission);
    reading_update(conn);
    if (protocol_of(conn)->on_admission && !broker_connection_is_pending(admission))
        protocol_of(conn)->on_admission(conn);
}

static void on_connection_dismissed(struct broker_connection *admission) {
    struct broker_net_conn *conn = rt_container_of(admission, struct broker_net_conn, admission);
    protocol_of(conn)->on_dismissed(conn);
}

static void on_peer_address_known(struct rt_conn *stream) {
    struct broker_net_conn *conn = rt_container_of(stream, struct broker_net_conn, stream);
    conn->admission.decided = on_admission_changed;
    conn->admission.dismissed = on_connection_dismissed;
    (void)broker_connection_admit(&conn->admission, conn->home->net->options.listener,
                                  conn->home->loop, rt_conn_peer(stream));
    on_admission_changed(&conn->admission);
}

// OPENING AND CLOSING

static void on_closed(struct rt_conn *stream, rt_err why) {
    struct broker_net_conn *conn = rt_container_of(stream, struct broker_net_conn, stream);
    struct broker_net_loop *home = conn->home;
    assert(home->conn_count > 0);
    conn->is_closed = conn->is_ending = true;
    broker_connection_end(&conn->admission);
    rt_list_remove(&conn->link);
    if (--home->conn_count == 0) rt_timer_cancel(&home->deadline);
    protocol_of(conn)->on_closed(conn, why);
}

void broker_net_conn_accept(struct broker_net_conn *conn,
                            const struct broker_net_incoming *incoming) {
    struct broker_net_loop *home = conn->home = incoming->home;
    struct rt_stream_options options = home->net->options.stream;
    conn->endpoint = (uint8_t)incoming->endpoint;
    options.tls = broker_net_conn_endpoint(conn)->has_tls ? &home->net->tls : NULL;
    home->conn_count++;
    rt_list_init(&conn->link);
    timeout_restart(conn);
    rt_conn_accept(&conn->stream, home->loop, incoming->socket, &home->net->events, &options);
    rt_conn_await_login(&conn->stream);
    if (!rt_conn_awaits_peer(&conn->stream)) on_peer_address_known(&conn->stream);
}

void broker_net_conns_init(struct broker_net *net) {
    const struct broker_net_options *options = &net->options;
    struct rt_machine *machine = rt_loop_machine(options->loop);
    net->events = (struct rt_conn_events){.name = options->listener->kind->name,
                                          .on_frame = options->protocol->on_frame,
                                          .on_full = options->protocol->on_full,
                                          .on_drained = options->protocol->on_drained,
                                          .on_closed = on_closed,
                                          .on_peer = on_peer_address_known};
    for (unsigned i = 0; i < options->loop_count; i++) {
        struct broker_net_loop *home = &net->loops[i];
        home->loop = rt_machine_loop(machine, i);
        home->net = net;
        home->log_limit.burst = LOG_LINES_A_SECOND;
        rt_list_init(&home->anonymous);
        rt_list_init(&home->logged_in);
        rt_list_init(&home->ending);
        rt_timer_init(&home->deadline, home->loop, on_deadline, "net.deadline");
    }
}
