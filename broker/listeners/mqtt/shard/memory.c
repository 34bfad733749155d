// The memory of a namespace in a shard, and what happens when its tenant has none left. A replay
// does not call these functions, so it always loads everything.
#include "broker/listeners/mqtt/shard/internal.h"

enum {
    ITEM_BYTES = MQTT_PAYLOAD_BYTES + sizeof(struct mqtt_inbox_item),
    INBOX_RESERVES = 4,     // full inboxes stop all publishers, so they have a larger reserve
    BLOCKING_RESERVES = 2,  // so many of these stop the feed
    // Polled because the room for inboxes moves with the memory that other tenants and loops use.
    BLOCK_POLL_MS = 100,
    SPARED_PUBLISHES_MAX = 100,
    WINDOW_MIN = 4,
    SENT_STEP_BYTES = 64 << 10,
    SENT_HOLD_MS = 20,  // until a front in this process has charged the output itself
    // Polled because free memory in one share depends on all other shares, so no release can signal
    // it.
    ROOM_POLL_MS = 5,
    // While in-flight memory is tight or used up, one step of deliveries still goes out at these
    // respective intervals.
    TIGHT_GAP_MS = 50,
    FULL_GAP_MS = 2000,
    PAGE_DECAY = 16,  // so that fetches which wait for another shard do not hold up new ones
    DELIVERY_BYTES = 64
};

// STATE

static size_t inboxes_reserved_bytes(const struct mqtt_served_space *served) {
    return INBOX_RESERVES *
           mqtt_assured_budget_fraction(&served->inboxes, served->engine->shard->count);
}

static bool inboxes_overflow(const struct mqtt_served_space *served) {
    return served->inboxes_are_full &&
           served->space->inbox_bytes > BLOCKING_RESERVES * inboxes_reserved_bytes(served);
}

// Blocks the feed, since refusing publishes stops only this shard's own devices. Other publishers'
// messages then wait in the data topics.
static void feed_block_for_memory(struct mqtt_served_space *served) {
    struct mqtt_engine *engine = served->engine;
    const struct rt_bytes name = served->space->name;
    mqtt_feed_set_blocked(served->feed, true);
    rt_timer_after(&served->block_timer, BLOCK_POLL_MS * RT_NS_PER_MS);
    if (rt_log_allows(&engine->log_limit, MQTT_LISTENER))
        rt_log_warn(MQTT_LISTENER,
                    "routing waits: the tenant's memory is used up, and sessions have too many "
                    "waiting messages namespace=%.*s shard=%u",
                    (int)name.size, (const char *)name.data, engine->shard->index);
}

static void feed_unblock_if_memory_freed(struct rt_timer *timer) {
    struct mqtt_served_space *served =
        rt_container_of(timer, struct mqtt_served_space, block_timer);
    rt_timer_after(timer, BLOCK_POLL_MS * RT_NS_PER_MS);
    mqtt_space_charge(served);
    if (inboxes_overflow(served)) return;
    rt_timer_cancel(timer);
    mqtt_feed_set_blocked(served->feed, false);
}

void mqtt_space_charge(struct mqtt_served_space *served) {
    const struct mqtt_space *space = served->space;
    mqtt_usage_set(&served->sessions, mqtt_space_memory_bytes(space) + served->attachment_bytes);
    mqtt_usage_set(&served->inboxes, space->inbox_bytes);
    served->inboxes_are_full = space->inbox_bytes > inboxes_reserved_bytes(served) &&
                               !rt_budget_admits(served->inboxes.budget, MQTT_USAGE_STEP);
    if (inboxes_overflow(served) && !rt_timer_is_armed(&served->block_timer))
        feed_block_for_memory(served);
}

bool mqtt_space_admits(struct mqtt_served_space *served, size_t more) {
    const struct mqtt_engine *engine = served->engine;
    mqtt_space_charge(served);
    return mqtt_space_memory_bytes(served->space) < (size_t)engine->settings->shard_bytes_max &&
           mqtt_usage_admits(&served->sessions, more, engine->shard->count);
}

// What each inbox of the shard may take when its tenant has no memory left.
static size_t reserved_bytes_per_inbox(const struct mqtt_served_space *served) {
    return inboxes_reserved_bytes(served) /
           mqtt_greater(1, served->engine->sessions.filled_inboxes);
}

// Before MQTT 5 a refusal ends the connection. A device that repeats its publishes after each
// CONNECT would then never empty its inbox.
bool mqtt_attachment_exempt_publish(const struct mqtt_attachment *conn, bool *is_spared) {
    *is_spared = conn->version < PROTO_MQTT_V5 && conn->session->inbox.count &&
                 conn->spared_publishes < SPARED_PUBLISHES_MAX;
    return *is_spared;
}

bool mqtt_attachment_admits_publish(struct mqtt_attachment *conn, bool *is_spared) {
    struct mqtt_served_space *served = conn->served;
    if (served->inboxes_are_full) mqtt_space_charge(served);  // the tenant may have room again
    if (!served->inboxes_are_full || mqtt_attachment_exempt_publish(conn, is_spared)) return true;
    rt_budget_count_refusal(served->inboxes.budget);
    mqtt_session_warn(conn->session,
                      "publish refused: the tenant's memory is used up, and sessions have too many "
                      "waiting messages");
    return false;
}

uint32_t mqtt_attachment_window(const struct mqtt_attachment *conn) {
    if (!conn->served->inboxes_are_full) return conn->window;
    uint64_t items = mqtt_greater(WINDOW_MIN, reserved_bytes_per_inbox(conn->served) / ITEM_BYTES);
    return (uint32_t)mqtt_lesser(conn->window, items);
}

// DELIVERIES. A few bytes on a link may become a whole packet for each device, so the shard charges
// these packets before a gateway writes them.

static void sent_bytes_release(struct rt_timer *timer) {
    struct mqtt_served_space *served = rt_container_of(timer, struct mqtt_served_space, sent_timer);
    served->sent_bytes = 0;
    mqtt_usage_set(&served->sent, 0);
}

static void deliveries_resume_if_memory(struct rt_timer *timer) {
    struct mqtt_served_space *served =
        rt_container_of(timer, struct mqtt_served_space, memory_timer);
    const struct rt_budget *budget = served->sent.budget;
    uint64_t gap_ms = rt_budget_admits(budget, SENT_STEP_BYTES) ? TIGHT_GAP_MS : FULL_GAP_MS;
    served->page_bytes -= served->page_bytes / PAGE_DECAY;
    if (rt_budget_is_tight(budget) &&
        rt_loop_now(timer->loop) < served->step_ns + gap_ms * RT_NS_PER_MS)
        return rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
    served->holds_deliveries = false;
    struct rt_list *first = rt_list_pop_front(&served->waiting);
    if (first) rt_list_push_back(&served->waiting, first);  // the devices take turns
    mqtt_space_wake(served);
}

static void sent_bytes_charge(struct mqtt_served_space *served) {
    mqtt_usage_set(&served->sent, served->sent_bytes);
    if (!rt_timer_is_armed(&served->sent_timer))
        rt_timer_after(&served->sent_timer, SENT_HOLD_MS * RT_NS_PER_MS);
    served->holds_deliveries = rt_budget_is_tight(served->sent.budget);
    served->step_ns = rt_loop_now(served->sent_timer.loop);
}

void mqtt_attachment_await_memory(struct mqtt_attachment *conn) {
    struct rt_timer *timer = &conn->served->memory_timer;
    mqtt_attachment_await_namespace(conn);
    if (!rt_timer_is_armed(timer)) rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
}

bool mqtt_attachment_can_receive(struct mqtt_attachment *conn) {
    if (!conn->served->holds_deliveries) return mqtt_peer_can_receive(conn->peer);
    mqtt_attachment_await_memory(conn);
    return false;
}

bool mqtt_attachment_is_too_large(const struct mqtt_attachment *conn,
                                  const struct mqtt_delivery *delivery) {
    struct proto_mqtt_delivery publish = mqtt_message_delivery(delivery->message, 0);
    publish.qos = delivery->qos;
    publish.identifiers = delivery->identifiers;
    publish.identifier_count = delivery->identifier_count;
    return proto_mqtt_delivery_size(&publish, conn->version) > conn->packet_size_max;
}

void mqtt_attachment_deliver(struct mqtt_attachment *conn, uint64_t key,
                             const struct mqtt_delivery *delivery) {
    const bool has_size_limit = conn->packet_size_max < PROTO_MQTT_PACKET_SIZE_MAX;
    if (has_size_limit && !delivery->qos && mqtt_attachment_is_too_large(conn, delivery))
        return mqtt_session_count_drop(conn->session, MQTT_DROP_TOO_LARGE);
    struct mqtt_served_space *served = conn->served;
    const struct mqtt_message *message = delivery->message;
    uint64_t now_ns = rt_loop_now(served->sent_timer.loop);
    // Links and gateways share a payload only within a turn.
    bool is_shared = message->payload.size > MQTT_COPIED_PAYLOAD_MAX && key &&
                     key == served->sent_key && now_ns == served->sent_turn_ns;
    mqtt_shard_count_message(conn->engine->shard, delivery->message->payload.size);
    mqtt_peer_deliver(conn->peer, key, delivery);
    served->traffic.sent++;
    served->traffic.sent_bytes += message->payload.size;
    served->sent_key = key;
    served->sent_turn_ns = now_ns;
    served->sent_bytes += DELIVERY_BYTES + message->topic.size + message->properties.size +
                          delivery->identifier_count * sizeof(uint32_t) +
                          (is_shared ? 0 : message->payload.size);
    if (served->sent_bytes >= served->sent.bytes + SENT_STEP_BYTES) sent_bytes_charge(served);
}

// OPENING AND CLOSING

void mqtt_space_memory_open(struct mqtt_served_space *served) {
    struct rt_loop *loop = served->engine->shard->loop;
    const struct rt_bytes name = served->space->name;
    mqtt_usage_open_state_budget(&served->sessions, loop, name);
    mqtt_usage_open_state_budget(&served->inboxes, loop, name);
    mqtt_usage_open_flight_budget(&served->requests, loop, name);
    mqtt_usage_open_flight_budget(&served->transients, loop, name);
    mqtt_usage_open_flight_budget(&served->sent, loop, name);
    rt_timer_init(&served->sent_timer, loop, sent_bytes_release, "mqtt.sent");
    rt_timer_init(&served->memory_timer, loop, deliveries_resume_if_memory, "mqtt.memory");
    rt_timer_init(&served->block_timer, loop, feed_unblock_if_memory_freed, "mqtt.block");
}

void mqtt_space_memory_close(struct mqtt_served_space *served) {
    rt_timer_cancel(&served->sent_timer);
    rt_timer_cancel(&served->memory_timer);
    rt_timer_cancel(&served->block_timer);
    mqtt_usage_close(&served->sessions);
    mqtt_usage_close(&served->inboxes);
    mqtt_usage_close(&served->requests);
    mqtt_usage_close(&served->transients);
    mqtt_usage_close(&served->sent);
}
