#include "broker/listeners/amqp/session/pressure.h"

#include <assert.h>

#include "broker/service/identity/role_share.h"

enum {
    SCARCE_SHARE_BYTES = 64 << 10,  // for a connection, while half of the tenant's memory is used
    TENANT_BYTES_MIN = 256 << 10,   // on each loop, whatever others hold
    SPARE_COMMAND_BYTES = 1 << 20,
    UNREAD_BYTES_MAX = 8 << 20,
    KEPT_BUFFER_MAX = 2048,
    BLOCKED_AFTER_MS = 1000,
    // Polled because room in a share of memory depends on all other shares, so no release can
    // announce it.
    ROOM_POLL_MS = 50
};

void amqp_pressure_charge(struct amqp_conn *conn, enum amqp_memory kind, size_t size) {
    conn->held_bytes[kind] += size;
    conn->sessions->held_bytes += size;
    conn->tenant->publishing_bytes += size;
    amqp_tenant_charge(conn->tenant, AMQP_POOL_FLIGHT, size);
    broker_principal_add_flight_bytes(&conn->principal, (ptrdiff_t)size);
}

void amqp_pressure_release(struct amqp_conn *conn, enum amqp_memory kind, size_t size) {
    assert(conn->held_bytes[kind] >= size);
    conn->held_bytes[kind] -= size;
    conn->sessions->held_bytes -= size;
    conn->tenant->publishing_bytes -= size;
    amqp_tenant_release(conn->tenant, AMQP_POOL_FLIGHT, size);
    broker_principal_add_flight_bytes(&conn->principal, -(ptrdiff_t)size);
}

bool amqp_pressure_admits_state(struct amqp_conn *conn, size_t size) {
    struct rt_budget *state = conn->tenant->budgets[AMQP_POOL_STATE];
    if (!broker_principal_admits(&conn->principal, size, rt_conn_peer(&conn->net.stream)))
        return false;
    if (rt_budget_admits(state, size)) return true;
    rt_budget_count_refusal(state);
    return false;
}

// MEMORY FOR PUBLISHES. They take at most half of the tenant's in-flight memory, since their copies
// and the deliveries need the rest.

enum level { LEVEL_PLENTY, LEVEL_SCARCE, LEVEL_EXHAUSTED };

static enum level memory_pressure_level(const struct amqp_conn *conn) {
    const struct rt_budget *flight = conn->tenant->budgets[AMQP_POOL_FLIGHT];
    const size_t own = conn->tenant->publishing_bytes, used = conn->sessions->held_bytes;
    const size_t limit = conn->sessions->held_bytes_max;
    if (own < TENANT_BYTES_MIN) return LEVEL_PLENTY;
    const size_t on_all_loops = own * conn->server->service->count, room = rt_budget_room(flight);
    if (on_all_loops > room / 2 || rt_budget_is_tight(flight)) return LEVEL_EXHAUSTED;
    if (on_all_loops <= room / 4 && rt_share_admits(limit / 2, used, own, 0)) return LEVEL_PLENTY;
    return rt_share_admits(limit, used, own, 0) ? LEVEL_SCARCE : LEVEL_EXHAUSTED;
}

// Whether there is memory for the announced body and its first copy. A body never waits while the
// tenant publishes nothing else, since paused connections would keep their buffers.
static bool body_has_memory(const struct amqp_conn *conn) {
    const struct rt_budget *flight = conn->tenant->budgets[AMQP_POOL_FLIGHT];
    return rt_budget_admits(flight, 2 * conn->announcer->incoming.body_size) ||
           conn->tenant->publishing_bytes < TENANT_BYTES_MIN;
}

static bool conn_has_memory(struct amqp_conn *conn) {
    const size_t *held = conn->held_bytes;
    const size_t moving = held[AMQP_MEMORY_WAITING] + held[AMQP_MEMORY_UNSTORED];
    const enum level level = memory_pressure_level(conn);
    if (moving >= (size_t)conn->server->settings->publish_bytes_max) return false;
    if (level != LEVEL_PLENTY && moving >= SCARCE_SHARE_BYTES) return false;
    if (conn->announcer && !body_has_memory(conn)) return false;
    // Goes on reading, since only further input can free the memory of incomplete messages.
    if (!moving && held[AMQP_MEMORY_INCOMPLETE] > SCARCE_SHARE_BYTES) return true;
    return level != LEVEL_EXHAUSTED && ((conn->uncommitted_bytes && !moving) ||
                                        !broker_principal_role_is_full(&conn->principal));
}

void amqp_pressure_on_publish(struct amqp_conn *conn) {
    if (conn->awaits_room || conn_has_memory(conn)) return;
    conn->awaits_room = true;
    conn->room_wait_ns = amqp_conn_now(conn);
    amqp_conn_check_by(conn, conn->room_wait_ns + ROOM_POLL_MS * RT_NS_PER_MS);
}

// MESSAGES WHOSE FRAMES ARE ARRIVING

void amqp_pressure_charge_incoming(struct amqp_channel *channel, size_t size) {
    channel->incoming.charged_bytes += size;
    amqp_pressure_charge(channel->conn, AMQP_MEMORY_INCOMPLETE, size);
}

static void body_admit(struct amqp_conn *conn) {
    if (!conn->announcer) return;
    amqp_pressure_charge_incoming(conn->announcer, conn->announcer->incoming.body_size);
    conn->announcer = NULL;
}

bool amqp_pressure_on_body(struct amqp_channel *channel) {
    struct amqp_conn *conn = channel->conn;
    const struct rt_budget *flight = conn->tenant->budgets[AMQP_POOL_FLIGHT];
    const size_t of_others =
        conn->held_bytes[AMQP_MEMORY_INCOMPLETE] - channel->incoming.charged_bytes;
    const bool may_wait = of_others <= SCARCE_SHARE_BYTES && !conn->sheds;
    if (!may_wait && rt_budget_used(flight) + channel->incoming.body_size > rt_budget_room(flight))
        return false;
    conn->announcer = channel;
    if (may_wait) amqp_pressure_on_publish(conn);
    if (!may_wait || !conn->awaits_room) body_admit(conn);
    return true;
}

void amqp_pressure_clear_incoming(struct amqp_channel *channel) {
    struct rt_buf bytes = channel->incoming.bytes;
    if (channel->conn->announcer == channel) channel->conn->announcer = NULL;
    amqp_pressure_release(channel->conn, AMQP_MEMORY_INCOMPLETE, channel->incoming.charged_bytes);
    if (channel->incoming.large_body) rt_slab_drop(channel->incoming.large_body);
    (bytes.capacity > KEPT_BUFFER_MAX ? rt_buf_fini : rt_buf_clear)(&bytes);
    channel->incoming = (struct amqp_incoming){.bytes = bytes};
}

// READING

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

void amqp_pressure_update(struct amqp_conn *conn) {
    if (conn->awaits_room && (conn->state != AMQP_CONN_OPEN || conn_has_memory(conn))) {
        conn->awaits_room = conn->sheds = false;
        blocked_set(conn, false);
    }
    if (conn->announcer && (!conn->awaits_room || conn->sheds)) body_admit(conn);
    if (conn->net.is_paused == conn_must_pause(conn)) return;
    conn->heard_ns = amqp_conn_now(conn);
    broker_net_conn_set_reading(&conn->net, conn->net.is_paused);
}

// Whether pausing could deadlock: a full queue in memory may be waiting for acknowledgements that
// lie behind the unread publish.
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
    amqp_pressure_update(conn);
    if (!conn->awaits_room) return;
    uint64_t waited_ms = (amqp_conn_now(conn) - conn->room_wait_ns) / RT_NS_PER_MS;
    if (waited_ms >= BLOCKED_AFTER_MS) blocked_set(conn, true);
    if (conn->is_blocked && waited_ms >= (uint64_t)conn->server->settings->deadlock_ms) {
        conn->sheds = conn_may_block_itself(conn);
        amqp_pressure_update(conn);
    }
    amqp_conn_check_by(conn, amqp_conn_now(conn) + ROOM_POLL_MS * RT_NS_PER_MS);
}
