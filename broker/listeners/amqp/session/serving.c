#include "broker/listeners/amqp/session/serving.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/listeners/amqp/session/commands.h"
#include "broker/listeners/amqp/session/exclusives.h"
#include "broker/listeners/amqp/session/input.h"
#include "broker/listeners/amqp/session/permits.h"
#include "broker/listeners/amqp/session/pressure.h"

enum {
    HANDSHAKE_FRAME_MAX = 64 << 10,  // with room for a large token
    DRAIN_FINISH_MS = 3000,
    LOST_FINISH_MS = 5000,  // for the commands that a lost client has left
    PROBE_S = 10,           // the heartbeat of a blocked connection that has none
    SILENT_HALVES = 5       // A client may be silent for so many halves of its heartbeat.
};

// TIME

// Returns whether the deadline has passed. Otherwise the timer is armed for it.
static bool deadline_is_due_or_arm(struct amqp_conn *conn, uint64_t deadline_ns) {
    if (amqp_conn_now(conn) >= deadline_ns) return true;
    amqp_conn_check_by(conn, deadline_ns);
    return false;
}

static void state_time_out(struct amqp_conn *conn) {
    conn->state_deadline_ns = AMQP_NEVER;
    if (conn->state == AMQP_CONN_FINISHING) return amqp_conn_conclude(conn);
    if (conn->state < AMQP_CONN_OPEN) amqp_conn_log_close(conn, "the handshake took too long");
    if (!conn->net.is_closed) rt_conn_close(&conn->net.stream, RT_OK);
}

// Sends a heartbeat if one is due. A blocked connection always gets heartbeats: its socket is not
// read, so only a write shows that its client has gone.
static void heartbeat_send(struct amqp_conn *conn) {
    if (!conn->heartbeat_s && !conn->is_blocked) return;
    uint64_t half_ns = (conn->heartbeat_s ? conn->heartbeat_s : PROBE_S) * RT_NS_PER_S / 2;
    if (!deadline_is_due_or_arm(conn, conn->spoke_ns + half_ns)) return;
    amqp_output_heartbeat(conn);
    amqp_conn_check_by(conn, amqp_conn_now(conn) + half_ns);
}

static void silence_check(struct amqp_conn *conn) {
    bool is_unread = conn->net.is_paused || conn->net.stream.parked ||
                     rt_account_is_waiting(&conn->net.stream.wait);
    if (is_unread || conn->heard_bytes != conn->net.stream.stats.in_bytes)
        conn->heard_ns = amqp_conn_now(conn);
    conn->heard_bytes = conn->net.stream.stats.in_bytes;
    if (!conn->heartbeat_s ||
        !deadline_is_due_or_arm(
            conn, conn->heard_ns + conn->heartbeat_s * RT_NS_PER_S / 2 * SILENT_HALVES))
        return;
    amqp_count(conn->server, AMQP_STATISTIC_HEARTBEAT_TIMEOUTS, 1);
    amqp_conn_log_close(conn, "missed heartbeats from client");
    rt_conn_close(&conn->net.stream, RT_OK);
}

// Closes the channel if an acknowledgement is overdue, checking at most once a second. A blocked
// client is spared, since it cannot acknowledge.
static void consumer_timeout_check(struct amqp_channel *channel) {
    struct amqp_conn *conn = channel->conn;
    if (!deadline_is_due_or_arm(conn, channel->timeout_ns)) return;
    const struct amqp_unacked *urgent = amqp_tags_most_urgent(&channel->tags);
    const uint64_t now_ns = amqp_conn_now(conn),
                   deadline_ns = urgent ? urgent->deadline_ns : AMQP_NEVER;
    channel->timeout_ns = deadline_ns > now_ns + RT_NS_PER_S ? deadline_ns : now_ns + RT_NS_PER_S;
    amqp_conn_check_by(conn, channel->timeout_ns);
    if (!urgent || deadline_ns > now_ns || conn->is_blocked) return;
    amqp_channel_fail(
        channel, PROTO_AMQP_PRECONDITION_FAILED,
        "delivery acknowledgement on channel %u timed out. Timeout value used: %" PRIu64 " ms",
        channel->number, urgent->subscriber->timeout_ms);
}

static void on_connection_timer(struct rt_timer *timer) {
    struct amqp_conn *conn = rt_container_of(timer, struct amqp_conn, timer);
    conn->timer_ns = AMQP_NEVER;
    if (deadline_is_due_or_arm(conn, conn->state_deadline_ns)) state_time_out(conn);
    if (conn->state == AMQP_CONN_CLOSING) return;
    for (struct amqp_channel *channel = conn->channels; channel; channel = channel->hh.next) {
        consumer_timeout_check(channel);
        if (channel->publish_count) amqp_channel_wake(channel);
    }
    if (conn->net.is_closed) return;
    amqp_pressure_check(conn);
    heartbeat_send(conn);
    if (conn->state <= AMQP_CONN_OPEN) silence_check(conn);
}

static void on_credentials_expired(struct broker_principal *principal, enum broker_access_loss loss,
                                   struct broker_grant *grant) {
    assert(loss == BROKER_ACCESS_EXPIRED && !grant);
    amqp_conn_fail(rt_container_of(principal, struct amqp_conn, principal), 0,
                   PROTO_AMQP_CONNECTION_FORCED, "%s",
                   principal->expiry.is_revoked ? broker_expiry_reason(&principal->expiry)
                                                : "the token has expired");
}

// THE END

static void conn_free(struct amqp_conn *conn) {
    for (size_t i = 0; i < AMQP_MEMORY_KINDS; i++) assert(!conn->held_bytes[i]);
    assert(!conn->consumers && !conn->open_channels);
    amqp_permits_end(conn);
    amqp_vhost_close(&conn->hold);
    rt_account_wait_cancel(&conn->memory_wait);
    rt_account_wait_cancel(&conn->turn_wait);
    amqp_tenant_drop(conn->tenant);
    broker_principal_fini(&conn->principal);
    rt_buf_fini(&conn->client_properties);
    rt_buf_fini(&conn->login_name);
    rt_buf_fini(&conn->vhost_name);
    rt_buf_fini(&conn->space);
    rt_timer_cancel(&conn->timer);
    rt_list_remove(&conn->wake_link);
    HASH_DEL(conn->sessions->conns, conn);
    broker_tenant_uses_end(&conn->tenant_uses);
    rt_free(conn);
}

static void channels_continue(struct amqp_conn *conn) {
    struct rt_list woken;
    rt_list_init(&woken);
    rt_list_splice(&woken, &conn->woken_channels);
    for (struct rt_list *node; (node = rt_list_pop_front(&woken));) {
        amqp_commands_continue(rt_container_of(node, struct amqp_channel, wake_link));
        if (conn->routes_slowly && amqp_conn_should_yield(conn)) break;
    }
    if (rt_list_is_empty(&woken)) return;
    // The channels that got no time come first in the next turn.
    rt_list_splice(&woken, &conn->woken_channels);
    rt_list_splice(&conn->woken_channels, &woken);
    amqp_conn_wake(conn);
}

static void on_tenant_turn(struct rt_account_wait *wait) {
    struct amqp_conn *conn = rt_container_of(wait, struct amqp_conn, turn_wait);
    channels_continue(conn);
    amqp_conn_wake(conn);
}

static void channels_serve(struct amqp_conn *conn) {
    struct rt_account *account = conn->tenant->account;
    if (!rt_account_work_begin(account, conn->server->loop))
        return rt_account_await_turn(account, conn->server->loop, &conn->turn_wait, on_tenant_turn);
    channels_continue(conn);
    rt_account_work_end(account, conn->server->loop);
}

void amqp_serving_continue(struct amqp_conn *conn) {
    if (!rt_list_is_empty(&conn->woken_channels)) channels_serve(conn);
    amqp_pressure_update(conn);
    if (conn->state == AMQP_CONN_CLOSING || (conn->state == AMQP_CONN_FINISHING && !conn->channels))
        amqp_exclusives_delete(conn);
    if (conn->channels || conn->deletions || conn->orphans) return;
    if (conn->state == AMQP_CONN_FINISHING) amqp_conn_conclude(conn);
    if (conn->net.is_closed && !conn->held_bytes[AMQP_MEMORY_UNSTORED]) conn_free(conn);
}

// THE SOCKET

static struct amqp_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct amqp_conn, net.stream);
}

rt_err amqp_serving_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    *size = amqp_input_measure(conn_of(stream), have);
    return RT_OK;
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    amqp_input_receive(conn_of(stream), rt_frame_bytes(frame, 0, frame->size));
    amqp_pressure_update(conn_of(stream));
}

static void on_drained(struct rt_conn *stream) {
    struct amqp_conn *conn = conn_of(stream);
    conn->unread_bytes = 0;
    amqp_conn_wake(conn);
    for (struct amqp_channel *channel = conn->channels; channel; channel = channel->hh.next) {
        channel->needs_credit = true;
        if (channel->consumers || channel->next) amqp_channel_wake(channel);
    }
}

static void on_socket_closed(struct broker_net_conn *net, rt_err why) {
    struct amqp_conn *conn = conn_of(&net->stream);
    bool has_commands = conn->state == AMQP_CONN_OPEN || conn->state == AMQP_CONN_FINISHING;
    if (why == RT_ETIMEDOUT && has_commands)
        amqp_conn_log_close(conn, "the client has stopped reading, or within a frame");
    amqp_conn_set_state(conn, has_commands ? AMQP_CONN_FINISHING : AMQP_CONN_CLOSING,
                        LOST_FINISH_MS);
}

static void on_broker_stepped_aside(struct broker_net_conn *net) {
    struct amqp_conn *conn = conn_of(&net->stream);
    if (conn->state < AMQP_CONN_OPEN) return amqp_conn_hang_up(conn, NULL);
    amqp_conn_fail(conn, 0, PROTO_AMQP_CONNECTION_FORCED, "%s", broker_stepped_aside);
}

static void on_incoming_connection(const struct broker_net_incoming *incoming) {
    struct amqp_sessions *sessions = incoming->home->owner;
    struct amqp_server *server = sessions->server;
    struct amqp_conn *conn = rt_alloc(sizeof(*conn));
    *conn = (struct amqp_conn){.server = server,
                               .sessions = sessions,
                               .port = incoming->port,
                               .state_deadline_ns = AMQP_NEVER,
                               .frame_max = HANDSHAKE_FRAME_MAX,
                               .timer_ns = AMQP_NEVER};
    rt_machine_entropy(rt_loop_machine(server->loop), &conn->id, sizeof(conn->id));
    conn->id = conn->id >> 1 | 1;  // positive as an int64_t
    conn->connected_ms = amqp_conn_wall_ms(conn);
    broker_principal_init(&conn->principal, server->service, on_credentials_expired);
    rt_list_init(&conn->wake_link);
    rt_list_init(&conn->woken_channels);
    conn->number = ++sessions->last_number;
    HASH_ADD(hh, sessions->conns, number, sizeof(conn->number), conn);
    rt_timer_init(&conn->timer, server->loop, on_connection_timer, "amqp.connection");
    broker_net_conn_accept(&conn->net, incoming);
}

// THE STOP

// A drain answers the commands that have arrived, and then closes with 320.
static void on_listener_stop(struct broker_net_conn *net, bool is_graceful) {
    struct amqp_conn *conn = conn_of(&net->stream);
    if (!is_graceful) return amqp_conn_set_state(conn, AMQP_CONN_CLOSING, AMQP_NEVER);
    if (conn->state != AMQP_CONN_OPEN && conn->state != AMQP_CONN_FINISHING)
        return amqp_conn_hang_up(conn, NULL);
    amqp_conn_set_state(conn, AMQP_CONN_FINISHING, DRAIN_FINISH_MS);
}

// A drain also waits for the commands of connections that have lost their sockets.
static bool stop_poll(struct broker_net_loop *home, bool is_graceful) {
    struct amqp_sessions *sessions = home->owner;
    sessions->is_draining |= is_graceful;
    if (is_graceful) return sessions->conns != NULL;
    for (struct amqp_conn *conn = sessions->conns; conn; conn = conn->hh.next) {
        if (conn->state != AMQP_CONN_CLOSING) on_listener_stop(&conn->net, false);
    }
    return false;
}

const struct broker_net_protocol amqp_protocol = {.key = "amqpListeners",
                                                  .on_incoming = on_incoming_connection,
                                                  .on_frame = on_frame,
                                                  .on_drained = on_drained,
                                                  .on_closed = on_socket_closed,
                                                  .on_dismissed = on_broker_stepped_aside,
                                                  .on_stop = on_listener_stop,
                                                  .stop_poll = stop_poll};
