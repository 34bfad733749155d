// Sends the inbox of a session to its device, and applies the device's acknowledgements.
//
//   0 ........ sent ........... begun ........... count
//     in flight     has an id         waits
#include <assert.h>

#include "broker/listeners/mqtt/shard/internal.h"

enum {
    AHEAD_MIN = 64,
    FINISHED_MAX = 256,
    // An MQTT 3 device cannot state its window. It starts small, and grows while a device that
    // acknowledges has a backlog of GROWTH_BACKLOG.
    FIRST_WINDOW_V3 = 32,
    GROWTH_BACKLOG = 256,
    LOAD_COUNT_MAX = 256,
    LOAD_BYTES_MAX = 512 << 10,
    SWEEP_KEPT_MAX = 256,  // a removal moves all items before it
    SWEEP_GRACE_MS = 1000,
    MESSAGE_BYTES_MIN = 1024,  // so that the quota also limits the size of a session's image
    DROPS_MAX = 1024           // for one new message; a lowered limit takes effect gradually
};

void mqtt_delivering_open(struct mqtt_attachment *conn, const struct mqtt_device_facts *device) {
    const struct mqtt_settings *settings = conn->engine->settings;
    conn->packet_size_max = (uint32_t)mqtt_lesser(
        device->packet_size_max ? device->packet_size_max : UINT32_MAX, PROTO_MQTT_PACKET_SIZE_MAX);
    if (device->version == PROTO_MQTT_V5) {
        conn->window_max =
            (uint32_t)mqtt_lesser(device->receive_max, (uint64_t)settings->window_max);
        conn->window = conn->qos2_window = conn->window_max;
    } else {
        conn->window_max = (uint32_t)settings->window_v3;
        conn->window = (uint32_t)mqtt_lesser(conn->window_max, FIRST_WINDOW_V3);
        conn->qos2_window = (uint32_t)settings->qos2_window_v3;
    }
}

// QoS 2 has its own window, since a device has to store each such message until its PUBREL. An MQTT
// 3 device can neither state a limit nor refuse a message, so Mosquitto acknowledges excess
// messages and drops them.
bool mqtt_delivering_is_window_full(const struct mqtt_attachment *conn) {
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    return conn->sent + conn->loans >= conn->window ||
           (conn->sent_qos2 >= conn->qos2_window && conn->sent < inbox->count &&
            mqtt_inbox_at(inbox, conn->sent)->qos == 2);
}

static void item_remove(struct mqtt_engine *engine, struct mqtt_session *session, uint32_t index) {
    struct mqtt_attachment *conn = session->attachment;
    if (conn && index < conn->sent && mqtt_inbox_at(&session->inbox, index)->qos == 2)
        conn->sent_qos2--;
    mqtt_record_remove(&engine->sessions, session, index);
    if (!conn) return;
    if (index > conn->sent) mqtt_transients_keep_order(conn, index);
    if (index < conn->sent)
        conn->sent--;
    else
        conn->passed++;
}

static void item_finish(struct mqtt_attachment *conn, uint32_t index) {
    item_remove(conn->engine, conn->session, index);
    conn->awaited_s = mqtt_attachment_now_s(conn);
    if (conn->finished < FINISHED_MAX) conn->finished++;
    if (conn->window < conn->window_max &&
        conn->session->inbox.count > conn->window + GROWTH_BACKLOG)
        conn->window++;
}

static void item_release(struct mqtt_attachment *conn, uint32_t index) {
    mqtt_record_release(&conn->engine->sessions, conn->session, index);
    mqtt_inbox_at(&conn->session->inbox, index)->mark =
        (uint32_t)mqtt_shard_current_batch(conn->engine->shard);
}

// After a drop, makes the next item (now at `index`) wait until the drop is stored. Otherwise,
// after a crash, the shard's next owner could send the dropped item after it, since it sends every
// item that has an id.
static void next_item_hold_until_stored(struct mqtt_engine *engine, struct mqtt_inbox *inbox,
                                        uint32_t index) {
    if (index < inbox->begun)
        mqtt_inbox_at(inbox, index)->mark = (uint32_t)mqtt_shard_current_batch(engine->shard);
}

// The number of items that some connection may have got. They are the first ones.
static uint32_t count_possibly_sent(const struct mqtt_inbox *inbox) {
    uint32_t low = 0, high = inbox->begun;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (mqtt_inbox_at(inbox, middle)->is_unsent)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

// LIMITS

// When the namespace has too many messages in the shard, an inbox that has more than an equal share
// is full.
static bool inbox_exceeds_equal_share(const struct mqtt_engine *engine,
                                      const struct mqtt_session *session, uint32_t waiting) {
    const struct mqtt_space *space = session->space;
    uint64_t budget = (uint64_t)engine->settings->shard_messages_max;
    return space->counts.items > budget && waiting > budget / space->filled_inboxes;
}

// Returns the index of the first item that may be dropped. Items with an id never are: sending
// would wait for each drop, and never catch up.
static uint32_t first_droppable_item_index(const struct mqtt_session *session) {
    const uint32_t window = session->attachment ? session->attachment->window : 0;
    return (uint32_t)mqtt_greater(window, session->inbox.begun);
}

static bool exceeds_limit(const struct mqtt_engine *engine, const struct mqtt_session *session,
                          bool with_share) {
    const struct mqtt_inbox *inbox = &session->inbox;
    const uint32_t first = first_droppable_item_index(session);
    if (inbox->count <= first + 1) return false;
    return inbox->count - first > engine->settings->inbox_messages_max ||
           inbox->bytes > (uint64_t)engine->settings->inbox_bytes_max ||
           (with_share && inbox_exceeds_equal_share(engine, session, inbox->count - first));
}

bool mqtt_delivering_is_full(const struct mqtt_engine *engine, const struct mqtt_session *session) {
    return exceeds_limit(engine, session, true);
}

bool mqtt_delivering_lacks_capacity(const struct mqtt_session *session) {
    const struct mqtt_served_space *served = session->space->served;
    const uint64_t bytes =
        mqtt_greater(session->inbox.bytes, (uint64_t)session->inbox.count * MESSAGE_BYTES_MIN);
    return served->inboxes_are_full ||
           bytes > (uint64_t)served->engine->settings->inbox_quota_bytes;
}

void mqtt_delivering_watch_quota(const struct mqtt_engine *engine,
                                 const struct mqtt_session *session) {
    struct mqtt_served_space *served = session->space->served;
    if (!mqtt_delivering_is_full(engine, session)) return;
    mqtt_session_record_full(session);
    if (!rt_timer_is_armed(&served->quota_timer))
        mqtt_session_warn(session,
                          "a session is full: it keeps its messages, but is ended at "
                          "geminga.mqttInboxQuotaBytes or when its tenant's memory is used up; "
                          "geminga.mqttDropWhenFull=true drops the oldest instead");
    if (!served->has_exceeded_quota && mqtt_delivering_lacks_capacity(session)) {
        served->has_exceeded_quota = true;
        rt_timer_after(&served->quota_timer, 0);
    } else if (!rt_timer_is_armed(&served->quota_timer)) {
        rt_timer_after(&served->quota_timer, MQTT_QUOTA_POLL_MS * RT_NS_PER_MS);
    }
}

void mqtt_delivering_trim(struct mqtt_engine *engine, struct mqtt_session *session) {
    for (unsigned drops = 0; drops < DROPS_MAX && exceeds_limit(engine, session, !drops); drops++) {
        const uint32_t oldest = first_droppable_item_index(session);
        item_remove(engine, session, oldest);
        if (session->attachment) mqtt_transients_hold(session->attachment, oldest);
        mqtt_session_count_drop(session, MQTT_DROP_FULL);
    }
}

// PACKET IDS

// A busy connection gets ids beyond its window, enough for two round trips to the log, so that
// sending need not wait for storage. A quiet connection gets none, since after a crash such items
// count as sent. They cannot be dropped from a full inbox either, so at the average size they may
// take at most half of its byte limit.
static uint64_t packet_id_count_wanted(const struct mqtt_attachment *conn) {
    uint32_t window = mqtt_attachment_window(conn);
    if (conn->finished < AHEAD_MIN || window < conn->window) return window;
    uint64_t ahead = mqtt_greater(conn->finished, 2 * (uint64_t)conn->acknowledgements);
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    const uint64_t half = (uint64_t)conn->engine->settings->inbox_bytes_max / 2;
    if (inbox->bytes > half) ahead = mqtt_lesser(ahead, half / (inbox->bytes / inbox->count + 1));
    return mqtt_lesser(window + ahead, MQTT_INBOX_BEGUN_MAX);
}

void mqtt_delivering_assign_ids(struct mqtt_attachment *conn) {
    struct mqtt_inbox *inbox = &conn->session->inbox;
    uint32_t first = inbox->begun,
             end = (uint32_t)mqtt_lesser(inbox->count, packet_id_count_wanted(conn));
    if (first >= end) return;
    mqtt_record_count_with_packet_ids(&conn->engine->sessions, conn->session, end);
    uint64_t mark = mqtt_shard_current_batch(conn->engine->shard);
    for (uint32_t i = first; i < end; i++) {
        mqtt_inbox_at(inbox, i)->mark = (uint32_t)mark;
        mqtt_inbox_at(inbox, i)->is_unsent = true;
    }
    mqtt_attachment_awaits_batch(conn, mark);
}

void mqtt_delivering_free_unsent_ids(struct mqtt_engine *engine, struct mqtt_session *session) {
    uint32_t count = count_possibly_sent(&session->inbox);
    if (count < session->inbox.begun)
        mqtt_record_count_with_packet_ids(&engine->sessions, session, count);
}

// SENDING

// Expands the item's 32-bit mark to the latest one with those low bits. Too high for a very old
// item, which is harmless.
static uint64_t item_awaited_batch(const struct mqtt_attachment *conn,
                                   const struct mqtt_inbox_item *item) {
    uint64_t present = mqtt_shard_current_batch(conn->engine->shard);
    return present - (uint32_t)((uint32_t)present - item->mark);
}

static void on_payloads_loaded(struct mqtt_payload_load *load) {
    struct mqtt_attachment *conn = rt_container_of(load, struct mqtt_attachment, load);
    mqtt_delivering_send(conn);  // the cache may drop the payloads after this callback
    mqtt_attachment_wake(conn);
}

static void payloads_load(struct mqtt_attachment *conn) {
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    struct mqtt_payload *payloads[LOAD_COUNT_MAX];
    size_t count = 0, bytes = 0;
    if (conn->load.loading) return;
    for (uint32_t i = conn->sent; i < inbox->count && count < LOAD_COUNT_MAX; i++) {
        struct mqtt_payload *payload = mqtt_inbox_at(inbox, i)->payload;
        bytes += payload->size;
        if (count && bytes > LOAD_BYTES_MAX) break;
        payloads[count++] = payload;
    }
    mqtt_payloads_load(conn->engine->shard, &conn->load, payloads, count, on_payloads_loaded);
}

static void item_publish(struct mqtt_attachment *conn, struct mqtt_inbox_item *item,
                         const struct mqtt_message *message) {
    struct mqtt_identifiers identifiers = mqtt_inbox_identifiers(item);
    struct mqtt_delivery delivery = {.message = message,
                                     .qos = item->qos,
                                     .retain = item->retain,
                                     .dup = !item->is_unsent,
                                     .packet_id = item->packet_id,
                                     .tag = item->payload->number,
                                     .identifiers = identifiers.values,
                                     .identifier_count = identifiers.count};
    mqtt_attachment_deliver(conn, item->payload->number, &delivery);
    item->is_unsent = false;
}

// If the gateway discarded such an item instead, later items could be sent before the discard is
// stored.
static bool item_is_too_large(const struct mqtt_attachment *conn,
                              const struct mqtt_inbox_item *item,
                              const struct mqtt_message *message) {
    const struct mqtt_identifiers identifiers = mqtt_inbox_identifiers(item);
    const struct mqtt_delivery delivery = {.message = message,
                                           .qos = item->qos,
                                           .identifiers = identifiers.values,
                                           .identifier_count = identifiers.count};
    return mqtt_attachment_is_too_large(conn, &delivery);
}

// Drops an item that is expired, denied or too large, and returns whether it did. An item that the
// device may already have does not expire. This connection has not sent the item yet.
static bool item_drop_if_unsendable(struct mqtt_attachment *conn, uint32_t index,
                                    const struct mqtt_message *message) {
    const struct mqtt_inbox_item *item = mqtt_inbox_at(&conn->session->inbox, index);
    uint64_t now_ms = mqtt_engine_wall_ms(conn->engine);
    if (conn->sweep_ms && now_ms - conn->sweep_ms <= SWEEP_GRACE_MS) now_ms = conn->sweep_ms;
    if (item->is_unsent && mqtt_message_has_expired(message, now_ms))
        mqtt_session_count_drop(conn->session, MQTT_DROP_EXPIRED);
    else if (!mqtt_session_may_receive(conn->session, message))
        mqtt_session_count_drop(conn->session, MQTT_DROP_DENIED);
    else if (!conn->awaits_rules && item_is_too_large(conn, item, message))
        mqtt_session_count_drop(conn->session, MQTT_DROP_TOO_LARGE);
    else
        return false;
    // Sends PUBREL, or the device might keep the id and ignore a later message that has it.
    if (item->qos == 2 && !item->is_unsent) {
        item_release(conn, index);
        return true;
    }
    item_finish(conn, index);
    next_item_hold_until_stored(conn->engine, &conn->session->inbox, index);
    return true;
}

// Drops further unsendable items, so that they share one write: nothing is sent until a drop is
// stored. The remaining items do not expire during a quick write, or a steadily expiring backlog
// would never be sent.
static void unsendable_items_drop(struct mqtt_attachment *conn) {
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    conn->sweep_ms = mqtt_engine_wall_ms(conn->engine);
    for (uint32_t i = conn->sent; i < inbox->begun && i < conn->sent + SWEEP_KEPT_MAX;) {
        const struct mqtt_inbox_item *item = mqtt_inbox_at(inbox, i);
        struct mqtt_message message;
        if (item->is_released || !mqtt_payload_peek(conn->engine->shard, item->payload, &message) ||
            !item_drop_if_unsendable(conn, i, &message))
            i++;
    }
    conn->sweep_mark = mqtt_shard_current_batch(conn->engine->shard);
}

// Returns false if the next item has to wait.
static bool item_send_next(struct mqtt_attachment *conn) {
    struct mqtt_inbox_item *item = mqtt_inbox_at(&conn->session->inbox, conn->sent);
    struct mqtt_message message;
    if (!item->is_released && mqtt_delivering_is_window_full(conn)) return false;
    if (mqtt_attachment_awaits_batch(conn, item_awaited_batch(conn, item))) return false;
    if (item->is_released) {
        mqtt_peer_send_pubrel(conn->peer, item->packet_id, item->payload->number,
                              PROTO_MQTT_SUCCESS);
    } else {
        if (!mqtt_attachment_can_receive(conn) || !mqtt_releasing_prepare_packet_id(conn, item))
            return false;
        if (!mqtt_payload_peek(conn->engine->shard, item->payload, &message)) {
            payloads_load(conn);
            return false;
        }
        if (item_drop_if_unsendable(conn, conn->sent, &message)) {
            unsendable_items_drop(conn);
            return true;
        }
        if (conn->awaits_rules) return false;
        item_publish(conn, item, &message);
    }
    mqtt_attachment_await(conn);
    conn->sent++;
    conn->sent_qos2 += item->qos == 2;
    conn->passed++;
    return true;
}

void mqtt_delivering_send(struct mqtt_attachment *conn) {
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    assert(conn->sent <= inbox->begun);
    bool goes_on = mqtt_attachment_may_send(conn);
    if (goes_on) mqtt_releasing_begin(conn);
    while (goes_on)
        goes_on = !mqtt_attachment_awaits_batch(conn, conn->sweep_mark) &&
                  mqtt_transients_send(conn) && conn->sent < inbox->begun && item_send_next(conn);
    if (!mqtt_attachment_awaits_batch(conn, conn->sweep_mark) && !conn->load.loading)
        conn->sweep_ms = 0;
    mqtt_delivering_assign_ids(conn);
}

// ACKNOWLEDGEMENTS

static bool ack_matches_item(const struct mqtt_request *request,
                             const struct mqtt_inbox_item *item) {
    if (item->is_unsent || (request->tag && request->tag != item->payload->number)) return false;
    if (request->type == MQTT_REQUEST_ACKNOWLEDGE) return item->qos == 1;
    if (request->type == MQTT_REQUEST_RECEIVED) return item->qos == 2;
    return request->type == MQTT_REQUEST_DISCARD || item->is_released;
}

uint64_t mqtt_delivering_acknowledge(struct mqtt_attachment *conn,
                                     const struct mqtt_request *request) {
    uint32_t index;
    if (request->type == MQTT_REQUEST_COMPLETE) mqtt_releasing_confirm(conn, request->packet_id);
    if (!mqtt_inbox_find(&conn->session->inbox, request->packet_id, &index)) return 0;
    const struct mqtt_inbox_item *item = mqtt_inbox_at(&conn->session->inbox, index);
    uint64_t tag = item->payload->number;
    if (!ack_matches_item(request, item)) return 0;
    if (request->type == MQTT_REQUEST_DISCARD)
        mqtt_session_count_drop(conn->session, MQTT_DROP_TOO_LARGE);
    if (request->type != MQTT_REQUEST_RECEIVED || proto_mqtt_code_is_failure(request->code))
        item_finish(conn, index);
    else if (!item->is_released)
        item_release(conn, index);
    return tag;
}
