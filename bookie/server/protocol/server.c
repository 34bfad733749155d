// The server: accepting connections, links to the cores, the pool of calls.
#include "bookie/server/protocol/server.h"

#include <assert.h>

#include "bookie/server/protocol/conn.h"
#include "runtime/prefetch.h"

enum {
    CALLS_PER_CONN = 10000,
    IDLE_CALLS_MAX = (512 << 10) / sizeof(struct conn_call),
    ENTRY_SIZE = 16 << 10,
    LOG_BURST = 10,
    LENGTH_SIZE = 4,
    OUT_HIGH_BYTES = 1 << 20,
};

// Limit for queued output. High, because responses to reads that are in progress when the output
// becomes full are still added to it.
static const size_t out_bytes_max = (size_t)1 << 30;

// CALLS

struct conn_call *bookie_server_call_take(struct bookie_server *server, struct bookie_conn *conn) {
    struct rt_list *node = rt_list_pop_front(&server->idle);
    struct conn_call *call;
    if (node) {
        call = rt_container_of(node, struct conn_call, link);
        if (--server->idle_count) rt_prefetch(server->idle.next, sizeof(*call));
    } else {
        call = RT_NEW(struct conn_call);
    }
    call->conn = conn;
    rt_list_push_back(&conn->calls, &call->link);
    return call;
}

// The call used last is used next, because it is still in the CPU cache.
void bookie_server_call_give(struct bookie_server *server, struct conn_call *call) {
    rt_list_remove(&call->link);
    if (server->idle_count == IDLE_CALLS_MAX) {
        rt_free(call);
        return;
    }
    server->idle_count++;
    rt_list_push_front(&server->idle, &call->link);
}

// ACCEPTING CONNECTIONS

static void conn_accept(struct bookie_server *server, struct rt_incoming *incoming,
                        bool is_authorized) {
    struct bookie_conn *conn = RT_NEW(struct bookie_conn);
    conn->server = server;
    conn->is_authorized = is_authorized;
    conn->entry_size = ENTRY_SIZE;
    rt_list_init(&conn->congested_link);
    rt_list_init(&conn->calls);
    rt_list_push_back(&server->conns, &conn->link);
    server->conn_count++;
    server->stats.connections++;
    rt_conn_accept(&conn->stream, server->loop, incoming, &bookie_conn_events, &server->streams);
}

static void conn_arrived(struct bookie_server *server, struct rt_incoming *incoming,
                         bool is_authorized) {
    unsigned max = server->options.connections_max;
    if (!server->is_closing && (!max || server->stats.connections < max)) {
        conn_accept(server, incoming, is_authorized);
        return;
    }
    server->stats.connections_refused++;
    if (!server->is_closing && rt_log_allows(&server->log_limit, "bookie"))
        rt_log_warn("bookie", "connection refused, because there are too many peer=%s max=%u",
                    rt_incoming_peer(incoming), max);
    rt_incoming_refuse(incoming);
}

static void incoming_arrived(struct rt_listener *listener, struct rt_loop *loop,
                             struct rt_incoming *incoming) {
    struct bookie_server *server = rt_container_of(listener, struct bookie_server, listener);
    conn_arrived(server->by_loop[rt_loop_index(loop)], incoming,
                 bookie_server_is_open_to_all(server));
}

static void local_arrived(struct rt_listener *listener, struct rt_loop *loop,
                          struct rt_incoming *incoming) {
    struct bookie_server *server = rt_container_of(listener, struct bookie_server, local);
    conn_arrived(server->by_loop[rt_loop_index(loop)], incoming, true);
}

static void listener_closed(struct rt_listener *listener) {
    struct bookie_server *server = rt_container_of(listener, struct bookie_server, listener);
    server->is_listening = false;
    bookie_server_maybe_closed(server);
}

static void local_closed(struct rt_listener *listener) {
    struct bookie_server *server = rt_container_of(listener, struct bookie_server, local);
    server->is_listening_locally = false;
    bookie_server_maybe_closed(server);
}

static const struct rt_listener_events listener_events = {
    .name = "bookkeeper", .on_incoming = incoming_arrived, .on_closed = listener_closed};
static const struct rt_listener_events local_events = {
    .name = "bookkeeper", .on_incoming = local_arrived, .on_closed = local_closed};

rt_err bookie_server_listen(struct bookie_server *server, struct rt_why *why) {
    assert(!server->is_listening && !server->closed);
    rt_err err = rt_listener_open(&server->listener, server->loop, server->options.listen,
                                  &listener_events, server->others_open > 0, NULL, why);
    if (err) return rt_why_prefix(why, err, "listening for clients");
    server->is_listening = true;
    return RT_OK;
}

rt_err bookie_server_listen_locally(struct bookie_server *server, const char *address,
                                    struct rt_why *why) {
    assert(!server->is_listening_locally && !server->closed);
    rt_err err = rt_listener_open(&server->local, server->loop, address, &local_events,
                                  server->others_open > 0, NULL, why);
    if (err) return rt_why_prefix(why, err, "listening for clients in this process");
    server->is_listening_locally = true;
    return RT_OK;
}

uint16_t bookie_server_port(const struct bookie_server *server) {
    return server->is_listening ? rt_listener_port(&server->listener) : 0;
}

// LINKS

static void receipt_returned(struct bookie_link *of_link) {
    struct server_link *link = rt_container_of(of_link, struct server_link, link);
    while (!bookie_link_is_blocked(of_link) && !rt_list_is_empty(&link->congested)) {
        struct bookie_conn *conn =
            rt_container_of(link->congested.next, struct bookie_conn, congested_link);
        rt_list_remove(&conn->congested_link);
        bookie_conn_unpause(conn, PAUSE_CONGESTED);
    }
    bookie_server_maybe_closed(link->server);
}

static void links_init(struct bookie_server *server, struct bookie_backend *const *backends) {
    unsigned count = bookie_shard_count(server->rule);
    server->links = rt_alloc_zero(count, sizeof(*server->links));
    for (unsigned i = 0; i < count; i++) {
        server->links[i].link = (struct bookie_link){
            .loop = server->loop, .backend = backends[i], .receipt_returned = receipt_returned};
        server->links[i].server = server;
        rt_list_init(&server->links[i].congested);
    }
}

static bool links_are_idle(const struct bookie_server *server) {
    for (unsigned i = 0; i < bookie_shard_count(server->rule); i++) {
        if (server->links[i].link.receipts) return false;
    }
    return true;
}

// CREATION

static struct bookie_server *one_new(struct rt_loop *loop,
                                     const struct bookie_server_options *options,
                                     const struct bookie_shard_rule *rule,
                                     struct bookie_backend *const *backends) {
    struct bookie_server *server = RT_NEW(struct bookie_server);
    server->loop = loop;
    server->rule = rule;
    server->options = *options;
    if (!server->options.frame_size_max) server->options.frame_size_max = PROTO_BK_FRAME_MAX;
    if (!server->options.calls_per_conn_max) server->options.calls_per_conn_max = CALLS_PER_CONN;
    assert(server->options.frame_size_max > LENGTH_SIZE);
    server->streams =
        (struct rt_stream_options){.framing = RT_FRAMES_BE32,
                                   .frame_size_max = server->options.frame_size_max - LENGTH_SIZE,
                                   .measure_oversized = bookie_conn_oversized_measure,
                                   .out_high_bytes = OUT_HIGH_BYTES,
                                   .out_bytes_max = out_bytes_max};
    server->log_limit.burst = LOG_BURST;
    rt_list_init(&server->conns);
    rt_list_init(&server->idle);
    links_init(server, backends);
    return server;
}

struct bookie_server *bookie_server_new(struct rt_loop *loop,
                                        const struct bookie_server_options *options,
                                        const struct bookie_shard_rule *rule,
                                        struct bookie_backend *const *backends) {
    const struct rt_machine *machine = rt_loop_machine(loop);
    struct bookie_server *first = one_new(loop, options, rule, backends);
    first->first = first;
    first->by_loop = rt_alloc_zero(machine->loop_count, sizeof(struct bookie_server *));
    first->by_loop[rt_loop_index(loop)] = first;
    for (unsigned i = 0; i < machine->loop_count && bookie_shard_count(rule) > 1; i++) {
        if (first->by_loop[i]) continue;
        first->by_loop[i] = one_new(rt_machine_loop(machine, i), options, rule, backends);
        first->by_loop[i]->first = first;
        first->others_open++;
    }
    return first;
}

// CLOSING. The first server frees all, when the others and its listeners have closed.

static void wind_down(struct bookie_server *server) {
    server->is_closing = true;
    server->conn_count++;  // keeps the server from being freed inside the loop
    rt_list_each_safe (node, &server->conns)
        bookie_conn_wind_down(rt_container_of(node, struct bookie_conn, link));
    server->conn_count--;
    bookie_server_maybe_closed(server);
}

static void other_close(struct rt_task *task) {
    wind_down(rt_container_of(task, struct bookie_server, close));
}

static void other_closed(struct rt_task *task) {
    struct bookie_server *first = rt_container_of(task, struct bookie_server, close)->first;
    first->others_open--;
    bookie_server_maybe_closed(first);
}

void bookie_server_close(struct bookie_server *server, struct rt_task *closed) {
    assert(!server->closed);
    server->closed = closed;
    if (server->is_listening) rt_listener_close(&server->listener);
    if (server->is_listening_locally) rt_listener_close(&server->local);
    for (unsigned i = 0; i < rt_loop_machine(server->loop)->loop_count; i++) {
        struct bookie_server *other = server->by_loop[i];
        if (!other || other == server) continue;
        rt_task_init(&other->close, other_close, "bookie.server_close");
        rt_post(other->loop, &other->close);
    }
    wind_down(server);
}

static void one_free(struct bookie_server *server) {
    while (!rt_list_is_empty(&server->idle))
        rt_free(rt_container_of(rt_list_pop_front(&server->idle), struct conn_call, link));
    rt_buf_fini(&server->scratch);
    rt_free(server->links);
    rt_free(server->by_loop);
    rt_free(server);
}

void bookie_server_maybe_closed(struct bookie_server *server) {
    if (!server->is_closing || server->is_closed || server->conn_count) return;
    if (server->is_listening || server->is_listening_locally) return;
    if (server->others_open || !links_are_idle(server)) return;
    server->is_closed = true;
    if (server != server->first) {
        rt_task_init(&server->close, other_closed, "bookie.server_closed");
        return rt_post(server->first->loop, &server->close);
    }
    for (unsigned i = 0; i < rt_loop_machine(server->loop)->loop_count; i++) {
        if (server->by_loop[i] && server->by_loop[i] != server) one_free(server->by_loop[i]);
    }
    if (server->options.tls) rt_tls_context_free(server->options.tls);
    rt_defer(server->loop, server->closed);
    one_free(server);
}

struct bookie_server_stats bookie_server_stats(const struct bookie_server *server,
                                               const struct rt_loop *loop) {
    const struct bookie_server *own = server->by_loop[rt_loop_index(loop)];
    return own ? own->stats : (struct bookie_server_stats){0};
}
