// To avoid deadlock, nothing waits for memory that only waiting connections hold. A request waits
// only behind other requests, and a reservation for an incomplete packet only behind other
// reservations.
#include "broker/listeners/mqtt/front/room.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/conn.h"
#include "runtime/resident_size.h"

enum {
    TLS_BYTES = 20 << 10,
    EXTRA_BYTES = 256,  // of WebSocket's parser, the expiry and the ids without PUBREL
    LARGE_CONNECT_BYTES = 4 << 10,
    // Requests and reservations may each take 1/ROOM_DIVISOR of the tenant's budget. The rest is
    // for the shards, the writers and the feed, which they need to finish.
    ROOM_DIVISOR = 4,
    // Polled because free memory in one share depends on all other shares, so no release can signal
    // it.
    ROOM_POLL_MS = 2,
    SWEEP_GAP_MS = 1000,
    SILENCE_MS = 5000,  // of a device with a reservation, while others wait for one
    TIMEOUT_MS = 30000  // of a waiting device, while the tenant's memory is tight
};

static struct mqtt_room *room_of(const struct mqtt_conn *conn) {
    return conn->front->rooms[conn->net.endpoint];
}

// ROOM

static bool fits_memory_limit(const struct mqtt_room *room, size_t bytes) {
    const struct rt_budget *budget = room->input.budget;
    if (bytes <= room->assured_bytes) return true;
    return !rt_budget_is_scarce(budget) &&
           bytes < rt_budget_room(budget) / ROOM_DIVISOR / room->front->server->count;
}

static bool has_memory(const struct mqtt_room *room, enum mqtt_wait reason) {
    if (reason == MQTT_WAITS_TO_REQUEST)
        return fits_memory_limit(room, room->channels.requests.bytes);
    return reason == MQTT_WAITS_FOR_TURN || fits_memory_limit(room, room->reserved_bytes);
}

void mqtt_room_end_reservation(struct mqtt_conn *conn) {
    if (!conn->reserved_bytes) return;
    room_of(conn)->reserved_bytes -= conn->reserved_bytes;
    conn->front->reserved_bytes -= conn->reserved_bytes;
    conn->reserved_bytes = 0;
    rt_list_remove(&conn->reserving);
}

static void input_memory_charge_update(struct mqtt_conn *conn) {
    struct mqtt_usage *input = &room_of(conn)->input;
    size_t bytes =
        conn->reserved_bytes > conn->input.capacity ? conn->reserved_bytes : conn->input.capacity;
    if (!conn->state_bytes || bytes == conn->input_bytes) return;
    mqtt_usage_set(input, input->bytes - conn->input_bytes + bytes);
    conn->input_bytes = (uint32_t)bytes;
}

static void input_drop(struct mqtt_conn *conn) {
    rt_list_remove(&conn->waiting);
    mqtt_room_end_reservation(conn);
    rt_buf_fini(&conn->input);
    input_memory_charge_update(conn);
}

static void conn_evict(struct mqtt_conn *conn, const char *reason) {
    input_drop(conn);
    mqtt_conn_end_with_code(conn, PROTO_MQTT_SERVER_BUSY, reason);
}

// While reservations exceed geminga.mqttBufferBytes, evicts devices: from the namespace that has
// reserved the most, the one with the oldest incomplete packet.
void mqtt_room_charge_input(struct mqtt_conn *conn) {
    struct mqtt_front *front = conn->front;
    const size_t limit = (size_t)front->settings->buffer_bytes / front->server->count;
    input_memory_charge_update(conn);
    while (conn->reserved_bytes && front->reserved_bytes - conn->reserved_bytes > limit) {
        const struct mqtt_room *largest = room_of(conn);
        for (size_t i = 0; i < front->server->endpoints->count; i++) {
            if (front->rooms[i]->reserved_bytes > largest->reserved_bytes)
                largest = front->rooms[i];
        }
        conn_evict(rt_container_of(largest->reserving.next, struct mqtt_conn, reserving),
                   "incomplete packets exceed geminga.mqttBufferBytes");
    }
}

// WAITING

static bool has_waited_longer_than(const struct mqtt_conn *conn, uint64_t age_ms) {
    return rt_loop_now(conn->front->loop) - conn->since_ns > age_ms * RT_NS_PER_MS;
}

static void stalled_conns_evict(struct mqtt_room *room) {
    bool is_tight = rt_budget_is_tight(room->input.budget);
    room->sweep_ns = rt_loop_now(room->front->loop) + SWEEP_GAP_MS * RT_NS_PER_MS;
    rt_list_each_safe (node, &room->reserving) {
        struct mqtt_conn *conn = rt_container_of(node, struct mqtt_conn, reserving);
        if (mqtt_conn_is_parked(conn)) conn->since_ns = rt_loop_now(room->front->loop);
        if (!rt_list_is_linked(&conn->waiting) && has_waited_longer_than(conn, SILENCE_MS))
            conn_evict(conn, "the client has stopped within a packet, and others wait for memory");
    }
    for (unsigned reason = MQTT_WAITS_TO_REQUEST; is_tight && reason < MQTT_WAIT_REASONS;
         reason++) {
        rt_list_each_safe (node, &room->waiting[reason]) {
            struct mqtt_conn *conn = rt_container_of(node, struct mqtt_conn, waiting);
            if (has_waited_longer_than(conn, TIMEOUT_MS))
                conn_evict(conn, "the tenant's memory is used up");
        }
    }
}

// Returns NULL if no waiting connection may go on.
static struct mqtt_conn *waiter_next(struct mqtt_room *room) {
    for (unsigned i = 0; i < MQTT_WAIT_REASONS; i++) {
        enum mqtt_wait reason = room->last_reason = (room->last_reason + 1) % MQTT_WAIT_REASONS;
        if (!rt_list_is_empty(&room->waiting[reason]) && has_memory(room, reason))
            return rt_container_of(room->waiting[reason].next, struct mqtt_conn, waiting);
    }
    return NULL;
}

static bool has_waiters_for_memory(const struct mqtt_room *room) {
    return !rt_list_is_empty(&room->waiting[MQTT_WAITS_TO_REQUEST]) ||
           !rt_list_is_empty(&room->waiting[MQTT_WAITS_TO_RESERVE]);
}

static void waiters_resume(struct rt_account_wait *turn) {
    struct mqtt_room *room = rt_container_of(turn, struct mqtt_room, turn);
    struct rt_loop *loop = room->front->loop;
    while (!rt_account_is_waiting(turn) && (room->resumed = waiter_next(room))) {
        rt_list_remove(&room->resumed->waiting);
        room->front->resume(room->resumed);
        room->resumed = NULL;
        if (rt_account_should_yield(room->input.account, loop))
            rt_account_await_turn(room->input.account, loop, turn, waiters_resume);
    }
}

static void on_memory_poll_timer(struct rt_timer *timer) {
    struct mqtt_room *room = rt_container_of(timer, struct mqtt_room, check);
    if (!has_waiters_for_memory(room)) return;
    if (rt_loop_now(timer->loop) >= room->sweep_ns) stalled_conns_evict(room);
    rt_account_await_turn(room->input.account, timer->loop, &room->turn, waiters_resume);
    rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
}

// Connections that are already waiting go first. The last packets of a closed connection never
// wait.
static bool conn_admit_or_enqueue(struct mqtt_conn *conn, enum mqtt_wait reason) {
    struct mqtt_room *room = room_of(conn);
    bool is_next = conn == room->resumed || rt_list_is_empty(&room->waiting[reason]);
    if ((is_next && has_memory(room, reason)) || conn->net.is_closed) return true;
    rt_list_push_back(&room->waiting[reason], &conn->waiting);
    if (!rt_timer_is_armed(&room->check)) rt_timer_after(&room->check, ROOM_POLL_MS * RT_NS_PER_MS);
    return false;
}

bool mqtt_room_admits_request(struct mqtt_conn *conn) {
    return conn_admit_or_enqueue(conn, MQTT_WAITS_TO_REQUEST);
}

bool mqtt_room_reserve(struct mqtt_conn *conn, size_t size) {
    if (conn->reserved_bytes) return true;
    if (!conn_admit_or_enqueue(conn, MQTT_WAITS_TO_RESERVE)) return false;
    conn->reserved_bytes = (uint32_t)size;
    conn->since_ns = rt_loop_now(conn->front->loop);
    conn->front->reserved_bytes += size;
    room_of(conn)->reserved_bytes += size;
    rt_list_push_back(&room_of(conn)->reserving, &conn->reserving);
    return true;
}

void mqtt_room_await_turn(struct mqtt_conn *conn) {
    struct mqtt_room *room = room_of(conn);
    rt_list_push_back(&room->waiting[MQTT_WAITS_FOR_TURN], &conn->waiting);
    rt_account_await_turn(room->input.account, conn->front->loop, &room->turn, waiters_resume);
}

bool mqtt_room_continue_or_await_turn(struct mqtt_conn *conn) {
    if (conn->net.is_closed ||
        !rt_account_should_yield(room_of(conn)->input.account, conn->front->loop))
        return true;
    mqtt_room_await_turn(conn);
    return false;
}

// CONNECTIONS

uint8_t mqtt_room_enter(struct mqtt_conn *conn) {
    struct mqtt_room *room = room_of(conn);
    size_t bytes = rt_resident_size(sizeof(*conn)) + EXTRA_BYTES;
    if (broker_net_conn_endpoint(&conn->net)->has_tls) bytes += TLS_BYTES;
    if (!mqtt_usage_admits(&room->channels.state, bytes, conn->front->server->count))
        return PROTO_MQTT_QUOTA_EXCEEDED;
    if (conn->connect.size > LARGE_CONNECT_BYTES && !has_memory(room, MQTT_WAITS_TO_REQUEST))
        return PROTO_MQTT_SERVER_BUSY;
    conn->state_bytes = (uint32_t)bytes;
    mqtt_usage_add(&room->channels.state, bytes);
    rt_conn_set_account(&conn->net.stream, room->input.account);
    input_memory_charge_update(conn);
    return 0;
}

bool mqtt_room_set_alias_bytes(struct mqtt_conn *conn, size_t bytes) {
    struct mqtt_usage *state = &room_of(conn)->channels.state;
    bool fits = bytes <= conn->alias_bytes ||
                mqtt_usage_admits(state, bytes - conn->alias_bytes, conn->front->server->count);
    mqtt_usage_set(state, state->bytes - conn->alias_bytes + bytes);
    conn->alias_bytes = (uint32_t)bytes;
    return fits;
}

void mqtt_room_leave(struct mqtt_conn *conn) {
    input_drop(conn);
    mqtt_usage_remove(&room_of(conn)->channels.state,
                      (size_t)conn->state_bytes + conn->alias_bytes);
}

// OPENING AND CLOSING

static struct mqtt_room *room_new(struct mqtt_front *front, struct rt_bytes space) {
    struct mqtt_room *room = RT_NEW(struct mqtt_room);
    room->front = front;
    mqtt_usage_open_flight_budget(&room->input, front->loop, space);
    mqtt_usage_open_flight_budget(&room->channels.requests, front->loop, space);
    mqtt_usage_open_state_budget(&room->channels.state, front->loop, space);
    room->assured_bytes =
        mqtt_assured_budget_fraction(&room->input, front->server->count) / ROOM_DIVISOR;
    rt_list_init(&room->reserving);
    for (unsigned i = 0; i < MQTT_WAIT_REASONS; i++) rt_list_init(&room->waiting[i]);
    rt_timer_init(&room->check, front->loop, on_memory_poll_timer, "mqtt.room");
    return room;
}

void mqtt_rooms_open(struct mqtt_front *front, void (*resume)(struct mqtt_conn *conn)) {
    const struct mqtt_endpoints *endpoints = front->server->endpoints;
    front->resume = resume;
    for (size_t i = 0; i < endpoints->count; i++) {
        size_t first = mqtt_endpoints_first_of_namespace(endpoints, i);
        front->rooms[i] = first < i ? front->rooms[first]
                                    : room_new(front, rt_bytes_of(endpoints->items[i].space));
    }
}

void mqtt_rooms_close(struct mqtt_front *front) {
    const struct mqtt_endpoints *endpoints = front->server->endpoints;
    for (size_t i = 0; i < endpoints->count; i++) {
        struct mqtt_room *room = front->rooms[i];
        if (mqtt_endpoints_first_of_namespace(endpoints, i) < i) continue;
        assert(!room->input.bytes && !room->channels.requests.bytes && !room->channels.state.bytes);
        rt_timer_cancel(&room->check);
        rt_account_wait_cancel(&room->turn);
        mqtt_usage_close(&room->input);
        mqtt_usage_close(&room->channels.requests);
        mqtt_usage_close(&room->channels.state);
        rt_free(room);
    }
}
