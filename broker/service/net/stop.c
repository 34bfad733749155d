// The drain and the close. Each loop stops its own connections, and reports to the first.
#include <assert.h>

#include "broker/service/net/state.h"

enum { PER_TICK_MIN = 10 };
// Polled because each protocol has its own test of an idle connection. The polls also spread the
// closing of connections over time.
enum { DRAIN_POLL_MS = 10 };

static void pending_stops_count_down(struct broker_net *net) {
    assert(net->awaited > 0);
    if (--net->awaited == 0) rt_defer(net->options.loop, net->done);
}

void broker_net_on_port_closed(struct rt_listener *socket) {
    pending_stops_count_down(rt_container_of(socket, struct broker_net_port, socket)->net);
}

static void on_loop_reported(struct rt_task *task) {
    pending_stops_count_down(rt_container_of(task, struct broker_net_loop, stop.task)->net);
}

static void loop_report_stopped(struct rt_task *task) {
    const struct broker_net_loop *home = rt_container_of(task, struct broker_net_loop, stop.task);
    rt_task_init(task, on_loop_reported, "net.stopped");
    rt_post(home->net->options.loop, task);
}

// Returns the next connection to stop, or NULL if all have been handled.
static struct broker_net_conn *conn_next(const struct broker_net_loop *home) {
    if (!rt_list_is_empty(&home->anonymous)) return broker_net_conn_of(home->anonymous.next);
    return rt_list_is_empty(&home->logged_in) ? NULL : broker_net_conn_of(home->logged_in.next);
}

static void conns_close(struct broker_net_loop *home) {
    const struct broker_net_protocol *protocol = home->net->options.protocol;
    for (struct broker_net_conn *conn; (conn = conn_next(home));) broker_net_conn_mark_ending(conn);
    rt_list_each (node, &home->ending) {
        struct broker_net_conn *conn = broker_net_conn_of(node);
        if (protocol->on_stop) protocol->on_stop(conn, false);
        rt_conn_close(&conn->stream, RT_ECANCELED);
    }
}

// Stops more connections. Returns true when done waiting.
static bool drain_continue(struct broker_net_loop *home) {
    const struct broker_net_options *options = &home->net->options;
    uint64_t now_ns = rt_loop_now(home->loop);
    struct broker_net_conn *conn;
    for (size_t i = 0; i < home->stop.per_tick && (conn = conn_next(home)); i++) {
        broker_net_conn_mark_ending(conn);
        if (options->protocol->on_stop) options->protocol->on_stop(conn, true);
        home->stop.end_ns = now_ns + options->drain_ms * RT_NS_PER_MS;
    }
    if (now_ns < home->stop.end_ns) return false;
    if (!options->drain_closes) return true;
    home->stop.end_ns = UINT64_MAX;
    conns_close(home);
    return false;
}

static bool has_work(struct broker_net_loop *home) {
    const struct broker_net_protocol *protocol = home->net->options.protocol;
    bool is_busy = protocol->stop_poll && protocol->stop_poll(home, home->net->is_graceful);
    return is_busy || home->conn_count;
}

static void on_stop_poll_timer(struct rt_timer *timer) {
    struct broker_net_loop *home = rt_container_of(timer, struct broker_net_loop, stop.tick);
    const struct broker_net *net = home->net;
    if (has_work(home) && !(net->is_graceful && drain_continue(home)))
        return rt_timer_after(timer, DRAIN_POLL_MS * RT_NS_PER_MS);
    if (!net->is_graceful || !net->options.protocol->drain_end)
        return loop_report_stopped(&home->stop.task);
    rt_task_init(&home->stop.task, loop_report_stopped, "net.drained");
    net->options.protocol->drain_end(home, &home->stop.task);
}

static void loop_stop(struct rt_task *task) {
    struct broker_net_loop *home = rt_container_of(task, struct broker_net_loop, stop.task);
    const struct broker_net_options *options = &home->net->options;
    home->is_stopping = true;
    if (!home->owner) return loop_report_stopped(task);
    if (!home->net->is_graceful && has_work(home)) conns_close(home);
    home->stop.per_tick =
        home->conn_count / (size_t)(options->drain_spread_ms / DRAIN_POLL_MS + 1) + PER_TICK_MIN;
    home->stop.end_ns = rt_loop_now(home->loop) + options->drain_ms * RT_NS_PER_MS;
    rt_timer_init(&home->stop.tick, home->loop, on_stop_poll_timer, "net.stop");
    on_stop_poll_timer(&home->stop.tick);
}

static void stop_begin(struct broker_net *net, bool is_graceful, struct rt_task *done) {
    assert(!net->awaited);
    net->is_graceful = is_graceful;
    net->done = done;
    net->awaited = net->options.loop_count + net->open_count;
    while (net->open_count) rt_listener_close(&net->ports[--net->open_count].socket);
    for (unsigned i = 0; i < net->options.loop_count; i++) {
        rt_task_init(&net->loops[i].stop.task, loop_stop, "net.stop");
        rt_post(net->loops[i].loop, &net->loops[i].stop.task);
    }
}

void broker_net_drain(struct broker_net *net, struct rt_task *done) {
    stop_begin(net, true, done);
}

void broker_net_close(struct broker_net *net, struct rt_task *done) {
    stop_begin(net, false, done);
}
