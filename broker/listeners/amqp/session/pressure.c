#include "broker/listeners/amqp/session/pressure.h"

#include <assert.h>

enum {
    SCARCE_SHARE_BYTES = 64 << 10,  // for a connection, while half of the loop's memory is used
    SPARE_COMMAND_BYTES = 1 << 20,
    UNREAD_BYTES_MAX = 8 << 20,
    BLOCKED_AFTER_MS = 1000,
    CHECK_MS = 250
};

void amqp_pressure_charge(struct amqp_conn *conn, enum amqp_memory kind, size_t size) {
    conn->held_bytes[kind] += size;
    conn->sessions->held_bytes += size;
    broker_principal_charge(&conn->principal, size);
}

void amqp_pressure_release(struct amqp_conn *conn, enum amqp_memory kind, size_t size) {
    assert(conn->held_bytes[kind] >= size);
    conn->held_bytes[kind] -= size;
    conn->sessions->held_bytes -= size;
    broker_principal_release(&conn->principal, size);
}

bool amqp_pressure_is_exhausted(struct amqp_conn *conn) {
    return conn->sessions->held_bytes > conn->sessions->held_bytes_max ||
           !broker_principal_admits(&conn->principal, 0, rt_conn_peer(&conn->net.stream));
}

static bool conn_has_room(struct amqp_conn *conn) {
    const size_t *held = conn->held_bytes;
    size_t moving = held[AMQP_MEMORY_WAITING] + held[AMQP_MEMORY_UNSTORED];
    bool is_scarce = conn->sessions->held_bytes > conn->sessions->held_bytes_max / 2;
    if (moving >= (size_t)conn->server->settings->publish_bytes_max) return false;
    if (is_scarce && moving >= SCARCE_SHARE_BYTES) return false;
    // Only further input can free this memory, so waiting for it would never end.
    bool needs_input =
        held[AMQP_MEMORY_UNCOMMITTED] || held[AMQP_MEMORY_INCOMPLETE] > SCARCE_SHARE_BYTES;
    return (needs_input && !moving) || !amqp_pressure_is_exhausted(conn);
}

void amqp_pressure_note_publish(struct amqp_conn *conn) {
    if (conn->awaits_room || conn_has_room(conn)) return;
    conn->awaits_room = true;
    conn->room_wait_ns = amqp_conn_now(conn);
    amqp_conn_check_by(conn, conn->room_wait_ns + CHECK_MS * RT_NS_PER_MS);
}

static void blocked_set(struct amqp_conn *conn, bool is_blocked) {
    if (conn->is_blocked == is_blocked) return;
    conn->is_blocked = is_blocked;
    amqp_count(conn->server, AMQP_STATISTIC_BLOCKED, is_blocked ? 1 : -1);
    if (!conn->takes_blocked || conn->state != AMQP_CONN_OPEN) return;
    const char *reason = conn->appends ? "waiting for storage" : "low on memory";
    uint32_t id = is_blocked ? PROTO_AMQP_CONNECTION_BLOCKED : PROTO_AMQP_CONNECTION_UNBLOCKED;
    amqp_output_method(conn, 0, AMQP_METHOD(id, .text = rt_bytes_of(reason)));
}

static bool conn_must_pause(const struct amqp_conn *conn) {
    size_t waiting_max = (size_t)conn->server->settings->publish_bytes_max + SPARE_COMMAND_BYTES;
    if (conn->state > AMQP_CONN_OPEN) return false;
    if (broker_principal_is_logging_in(&conn->principal) || conn->state == AMQP_CONN_OPENS_VHOST)
        return true;
    if (conn->state < AMQP_CONN_OPEN) return false;
    return (conn->awaits_room && !conn->sheds) || conn->unread_bytes > UNREAD_BYTES_MAX ||
           conn->held_bytes[AMQP_MEMORY_WAITING] > waiting_max;
}

void amqp_pressure_steer(struct amqp_conn *conn) {
    if (conn->awaits_room && (conn->state != AMQP_CONN_OPEN || conn_has_room(conn))) {
        conn->awaits_room = conn->sheds = false;
        blocked_set(conn, false);
    }
    if (conn->net.is_paused == conn_must_pause(conn)) return;
    conn->heard_ns = amqp_conn_now(conn);
    broker_net_conn_set_reading(&conn->net, conn->net.is_paused);
}

// A full queue in memory may be waiting for acknowledgements that lie behind the unread publish.
static bool conn_may_block_itself(const struct amqp_conn *conn) {
    if (conn->appends) return false;
    for (const struct amqp_channel *at = conn->channels; at; at = at->hh.next) {
        rt_list_each (node, &at->subscribers) {
            const struct amqp_subscriber *subscriber =
                rt_container_of(node, struct amqp_subscriber, link);
            if (subscriber->unsettled && !subscriber->queue->topic.size) return true;
        }
    }
    return false;
}

void amqp_pressure_check(struct amqp_conn *conn) {
    amqp_pressure_steer(conn);
    if (!conn->awaits_room) return;
    uint64_t waited_ms = (amqp_conn_now(conn) - conn->room_wait_ns) / RT_NS_PER_MS;
    if (waited_ms >= BLOCKED_AFTER_MS) blocked_set(conn, true);
    if (conn->is_blocked && waited_ms >= (uint64_t)conn->server->settings->deadlock_ms) {
        conn->sheds = conn_may_block_itself(conn);
        amqp_pressure_steer(conn);
    }
    amqp_conn_check_by(conn, amqp_conn_now(conn) + CHECK_MS * RT_NS_PER_MS);
}
