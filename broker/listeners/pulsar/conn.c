// What all handlers of commands need: answers, limits, and the life of a connection. Calls no
// handler.
#include "broker/listeners/pulsar/conn.h"

#include <assert.h>
#include <stdio.h>

#include "broker/listeners/pulsar/forwarded_client.h"

// Limits on one connection's pending publishes. Above them the connection is not read. Once a
// tenant's connections together exceed the ALL_ limits, each gets only a small share, so that light
// senders do not wait behind heavy ones.
enum {
    PENDING_HIGH = 1000,  // maxPendingPublishRequestsPerConnection
    PENDING_BYTES_HIGH = 16 << 20,
    ALL_PENDING_HIGH = 10000,
    ALL_PENDING_BYTES_HIGH = 64 << 20,
    CROWD_BYTES_MIN = 1 << 20,
    PENDING_SHARE = 10,
    PENDING_BYTES_SHARE = 64 << 10
};

// Other operations under way for one connection, beside its producers and consumers. Above this
// number the connection is not read.
enum { REQUESTS_HIGH = 5000 };

// Topics being loaded for one connection. Above this number it is not read, so a client that asks
// for a million topics has to wait, but other clients do not.
enum { LOADS_HIGH = 400 };

// Output queued for a connection with consumers whose client does not read it. Above this size the
// connection is not read.
enum { UNREAD_BYTES_HIGH = 4 << 20 };

// The longest time without reading because of a rate limit, since clients expect answers to their
// PINGs.
enum { THROTTLE_MAX_MS = 10000 };

// Larger buffers are freed after the command that needed them.
enum { KEPT_BYTES_MAX = 64 << 10 };

// SENDING

void broker_conn_send(struct broker_conn *conn, const struct proto_pulsar_command *command) {
    struct rt_writer w = rt_writer_into(&conn->out);
    if (conn->state == CONN_OVER) return;
    rt_buf_clear(&conn->out);
    proto_pulsar_command_encode(command, 0, &w);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->out));
    if (conn->out.capacity > KEPT_BYTES_MAX) rt_buf_fini(&conn->out);
}

void broker_conn_arena_shrink(struct broker_conn *conn) {
    if (conn->arena.used_bytes > KEPT_BYTES_MAX) rt_arena_fini(&conn->arena);
}

void broker_conn_success(struct broker_conn *conn, uint64_t request) {
    broker_conn_send(conn, &(struct proto_pulsar_command){.type = PROTO_PULSAR_SUCCESS,
                                                          .success = {.request_id = request}});
}

void broker_conn_error(struct broker_conn *conn, uint64_t request,
                       enum proto_pulsar_server_error error, const char *message) {
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ERROR,
        .error = {.request_id = request, .error = error, .message = rt_bytes_of(message)}};
    broker_conn_send(conn, &command);
}

void broker_conn_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal) {
    broker_conn_error(conn, request, broker_pulsar_error(refusal->reason), refusal->why);
}

// The permission was checked before the handler of the command ran (command_permissions.c).
struct service_attachment broker_conn_attachment(struct broker_conn *conn, uint64_t id,
                                                 void *context) {
    return (struct service_attachment){.principal = &conn->principal,
                                       .is_permitted = true,
                                       .id = id,
                                       .address = rt_conn_peer(&conn->stream),
                                       .software = conn->client,
                                       .context = context};
}

// BACKPRESSURE: a client that exceeds a limit is not read until it is below the limit

// Whether the client does not read its output. Then its commands are not read either. The limit is
// higher with consumers: messages fill the output all the time, and acknowledgements must still be
// read.
static bool has_unread_backlog(const struct broker_conn *conn) {
    return rt_conn_is_full(&conn->stream) &&
           (!conn->consumers || rt_conn_queued_bytes(&conn->stream) > UNREAD_BYTES_HIGH);
}

// Whether the account's pending publishes exceed its limits, which leave most of a tenant's memory
// to its consumers.
static bool is_overloaded(const struct conn_load *load, const struct rt_loop *loop) {
    if (load->pending > ALL_PENDING_HIGH || load->pending_bytes > ALL_PENDING_BYTES_HIGH)
        return true;
    return load->pending_bytes > CROWD_BYTES_MIN &&
           load->pending_bytes > rt_budget_room(rt_flight_budget(loop, load->account)) / 3;
}

// Whether more than 1/`part` of the limits is used.
static bool has_too_much_pending(const struct broker_conn *conn, unsigned part) {
    if (conn->pending > PENDING_HIGH / part || conn->pending_bytes > PENDING_BYTES_HIGH / part)
        return true;
    return (conn->pending > PENDING_SHARE / part ||
            conn->pending_bytes > PENDING_BYTES_SHARE / part) &&
           is_overloaded(conn->load, conn->server->loop);
}

void broker_conn_pause_update(struct broker_conn *conn) {
    // A paused connection resumes only at half the limit: resuming as soon as one operation has
    // ended would cost a turn for each.
    size_t requests_max = conn->is_paused ? REQUESTS_HIGH / 2 : REQUESTS_HIGH;
    bool is_over = has_too_much_pending(conn, 1) || conn->holds > conn->attached + requests_max ||
                   rt_timer_is_armed(&conn->throttle) || conn->loads > LOADS_HIGH ||
                   has_unread_backlog(conn) ||
                   (conn->state == CONN_NEW && broker_principal_is_logging_in(&conn->principal));
    if (is_over == conn->is_paused || conn->state == CONN_OVER) return;
    conn->is_paused = is_over;
    if (is_over && !rt_timer_is_armed(&conn->paused_ping))
        rt_timer_after(&conn->paused_ping, CONN_PAUSED_PING_MS * RT_NS_PER_MS);
    if (is_over)
        rt_conn_pause(&conn->stream);
    else
        rt_conn_resume(&conn->stream);
}

void broker_conn_count_loads(struct broker_conn *conn, int more) {
    conn->loads += (unsigned)more;
    if (conn->is_paused || conn->loads > LOADS_HIGH) broker_conn_pause_update(conn);
}

void broker_conn_charge(struct broker_conn *conn, size_t bytes) {
    conn->pending_bytes += bytes;
    conn->pending++;
    conn->load->pending_bytes += bytes;
    conn->load->pending++;
    broker_conn_pause_update(conn);
}

void broker_conn_release(struct broker_conn *conn, size_t bytes) {
    conn->pending_bytes -= bytes;
    conn->pending--;
    conn->load->pending_bytes -= bytes;
    conn->load->pending--;
    if (!conn->is_paused || !has_too_much_pending(conn, 2)) broker_conn_pause_update(conn);
}

static void throttle_fire(struct rt_timer *timer) {
    broker_conn_pause_update(rt_container_of(timer, struct broker_conn, throttle));
}

void broker_conn_throttle(struct broker_conn *conn, uint64_t wait_ns) {
    uint64_t max_ns = THROTTLE_MAX_MS * RT_NS_PER_MS;
    rt_timer_after(&conn->throttle, wait_ns < max_ns ? wait_ns : max_ns);
    broker_conn_pause_update(conn);
}

// THE ACCOUNT

static void account_load_remove_conn(struct broker_conn *conn) {
    struct conn_load *load = conn->load;
    if (!load) return;
    load->pending -= conn->pending;
    load->pending_bytes -= conn->pending_bytes;
    if (--load->conns) return;
    HASH_DEL(conn->server->loads, load);
    rt_account_drop(load->account);
    rt_free(load);
}

static void account_load_add_conn(struct broker_conn *conn) {
    struct rt_account *account = broker_principal_account(&conn->principal);
    struct conn_load *load = NULL;
    account_load_remove_conn(conn);
    HASH_FIND_PTR(conn->server->loads, &account, load);
    if (!load) {
        load = RT_NEW(struct conn_load);
        load->account = rt_account_hold(account);
        HASH_ADD_PTR(conn->server->loads, account, load);
    }
    load->conns++;
    load->pending += conn->pending;
    load->pending_bytes += conn->pending_bytes;
    conn->load = load;
}

// Tells the gateway the client's account, since the gateway owns the socket and its receive
// buffers.
static void gateway_send_account_name(struct broker_conn *conn) {
    if (!conn->server->is_shard || conn->state == CONN_OVER) return;
    broker_forwarded_account_encode(rt_bytes_of(rt_account_name(conn->load->account)), &conn->out);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->out));
}

static void on_account_changed(struct broker_principal *principal) {
    struct broker_conn *conn = rt_container_of(principal, struct broker_conn, principal);
    account_load_add_conn(conn);
    gateway_send_account_name(conn);
}

void broker_conn_logged_in(struct broker_conn *conn, bool is_first) {
    conn->principal.account_changed = on_account_changed;
    broker_principal_charge_stream(&conn->principal, &conn->stream);
    account_load_add_conn(conn);
    if (is_first) gateway_send_account_name(conn);
}

// CREATION AND END

void broker_server_free_if_closed(struct broker_server *server) {
    if (!server->closed || server->conn_count || server->listening) return;
    rt_defer(server->loop, server->closed);
    send_latency_fini(&server->latency);
    rt_free(server);
}

struct broker_conn *broker_conn_new(struct broker_server *server) {
    struct broker_conn *conn = RT_NEW(struct broker_conn);
    conn->server = server;
    conn->serial = ++server->accepted;
    conn->holds = 1;
    server->conn_count++;
    rt_list_push_back(&server->conns, &conn->link);
    rt_list_init(&conn->requests);
    rt_timer_init(&conn->throttle, server->loop, throttle_fire, "broker.throttle");
    return conn;
}

void broker_conn_hold(struct broker_conn *conn) {
    conn->holds++;
    if (conn->holds > REQUESTS_HIGH) broker_conn_pause_update(conn);
}

void broker_conn_request_add(struct broker_conn *conn, struct conn_request *request,
                             void (*end)(struct conn_request *request)) {
    request->end = end;
    rt_list_push_back(&conn->requests, &request->link);
    broker_conn_hold(conn);
}

void broker_conn_drop(struct broker_conn *conn) {
    struct broker_server *server = conn->server;
    if (--conn->holds && conn->is_paused) broker_conn_pause_update(conn);
    if (conn->holds) return;
    assert(conn->state == CONN_OVER && !conn->producers && !conn->consumers);
    account_load_remove_conn(conn);
    broker_principal_fini(&conn->principal);
    rt_free(conn->certificate);
    rt_free(conn->network);
    rt_arena_fini(&conn->arena);
    rt_buf_fini(&conn->out);
    rt_free(conn);
    server->conn_count--;
    broker_server_free_if_closed(server);
}
