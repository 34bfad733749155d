// Reads records and images, and changes the state by them, live and in a replay. A field that is
// out of range or does not fit the state fails the reader.
#include "broker/listeners/mqtt/sessions/internal.h"
#include "broker/names/topic.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/fields.h"
#include "proto/mqtt/names.h"

struct record {
    struct rt_reader r;
    struct mqtt_sessions *sessions;
    struct mqtt_session *session;
};

// Returns whether the record is still valid.
static bool record_require(struct record *record, bool condition) {
    if (!condition) rt_reader_fail(&record->r);
    return condition && !rt_reader_failed(&record->r);
}

static bool record_is_valid(const struct record *record) {
    return !rt_reader_failed(&record->r);
}

static uint32_t read_number(struct record *record, uint32_t max) {
    uint64_t number = rt_read_varint(&record->r);
    return record_require(record, number <= max) ? (uint32_t)number : 0;
}

// Sets `session`, to NULL if the slot is free.
static uint32_t read_slot(struct record *record) {
    const struct mqtt_sessions *sessions = record->sessions;
    uint32_t slot = read_number(record, sessions->slots_max - 1);
    record->session = slot < sessions->slot_count ? sessions->slots[slot] : NULL;
    return slot;
}

static struct mqtt_space *read_namespace(struct record *record) {
    struct rt_bytes name = broker_sized_read(&record->r);
    if (!record_require(record, name.size && broker_label_is_valid(name))) return NULL;
    return mqtt_sessions_ensure_space(record->sessions, name);
}

static struct mqtt_payload *payload_of(const struct record *record, uint64_t number) {
    return record->sessions->host->find_payload(record->sessions->shard, number);
}

// THE LIFE OF A SESSION

static void apply_create(struct record *record) {
    uint32_t slot = read_slot(record);
    struct mqtt_space *space = read_namespace(record);
    struct rt_bytes client = broker_sized_read(&record->r);
    if (!record_require(record, client.size && client.size <= PROTO_MQTT_STRING_MAX)) return;
    // Only the image of a session may replace it.
    if (!record_require(record,
                        mqtt_sessions_find(record->sessions, space, client) == record->session))
        return;
    if (record->session) mqtt_sessions_remove(record->sessions, record->session);
    record->session = mqtt_sessions_add(record->sessions, slot, space, client);
}

static bool will_is_valid(struct rt_bytes will) {
    struct mqtt_message message;
    return mqtt_message_decode(will, &message) && proto_mqtt_name_is_valid(message.topic);
}

// Removes and returns the number after the list's last newline, or returns 0. Also empties a list
// that only repeats the role.
static uint64_t role_list_strip_owner_since(struct rt_bytes role, struct rt_bytes *list) {
    size_t start = list->size;
    uint64_t number = 0;
    while (start && list->data[start - 1] >= '0' && list->data[start - 1] <= '9') start--;
    if (!start || start == list->size || list->data[start - 1] != '\n') return 0;
    for (size_t i = start; i < list->size; i++)
        number = number * 10 + (uint64_t)(list->data[i] - '0');
    list->size = rt_bytes_equal(role, RT_BYTES(list->data, start - 1)) ? 0 : start;
    return number;
}

static void apply_connect(struct record *record) {
    struct mqtt_session *session = record->session;
    session->connection.front = rt_read_be64(&record->r);
    session->connection.number = rt_read_varint(&record->r);
    session->connected_ms = rt_read_varint(&record->r);
    session->expiry_s = read_number(record, UINT32_MAX);
    session->was_present = read_number(record, 1);
    struct rt_bytes role = broker_sized_read(&record->r);
    struct rt_bytes role_list = broker_sized_read(&record->r);
    struct rt_bytes will = broker_sized_read(&record->r);
    uint32_t will_delay_s = will.size ? read_number(record, UINT32_MAX) : 0;
    if (!record_require(record, !will.size || will_is_valid(will))) return;
    session->owner_since_ms = role_list_strip_owner_since(role, &role_list);
    mqtt_session_set_roles(session, role, role_list);
    mqtt_session_set_will(session, will, will_delay_s);
    mqtt_session_set_connected(session, true);
}

static void apply_disconnect(struct record *record) {
    record->session->disconnected_ms = rt_read_varint(&record->r);
    record->session->expiry_s = read_number(record, UINT32_MAX);
    mqtt_session_set_connected(record->session, false);
}

static void apply_clear_will(struct record *record) {
    mqtt_session_set_will(record->session, RT_BYTES(NULL, 0), 0);
}

static void apply_end(struct record *record) {
    mqtt_sessions_remove(record->sessions, record->session);
}

// SUBSCRIPTIONS

// Returns the session's subscription with the filter, or NULL.
static struct mqtt_subscription *read_filter(struct record *record, struct rt_bytes *filter) {
    struct rt_bytes group, inner;
    *filter = broker_sized_read(&record->r);
    if (!record_require(record, proto_mqtt_filter_split(*filter, &group, &inner))) return NULL;
    return mqtt_session_find_subscription(record->session, *filter);
}

static void apply_subscribe(struct record *record) {
    struct rt_bytes filter;
    struct mqtt_subscription *subscription = read_filter(record, &filter);
    uint8_t options = (uint8_t)read_number(record, MQTT_SUBSCRIPTION_OPTIONS_MAX);
    uint32_t identifier = read_number(record, PROTO_MQTT_VARINT_MAX);
    if (!record_require(record, (options & PROTO_MQTT_OPTION_QOS) <= 2)) return;
    if (!subscription)
        subscription = mqtt_subscription_add(record->sessions, record->session, filter);
    subscription->options = options;
    subscription->identifier = identifier;
}

static void apply_unsubscribe(struct record *record) {
    struct rt_bytes filter;
    struct mqtt_subscription *subscription = read_filter(record, &filter);
    if (record_require(record, subscription))
        mqtt_subscription_remove(record->sessions, subscription);
}

static void apply_retained_scan_cursor(struct record *record) {
    struct rt_bytes filter;
    struct mqtt_subscription *subscription = read_filter(record, &filter);
    struct rt_bytes cursor = broker_sized_read(&record->r);
    if (record_require(record, subscription && !subscription->group))
        mqtt_subscription_set_scan(subscription, cursor);
}

// MESSAGES

static struct mqtt_identifiers read_identifiers(struct record *record) {
    struct rt_buf *values = &record->sessions->scratch;
    uint32_t count = read_number(record, UINT16_MAX);
    rt_buf_clear(values);
    for (uint32_t i = 0; i < count && record_is_valid(record); i++) {
        uint32_t value = read_number(record, PROTO_MQTT_VARINT_MAX);
        if (record_require(record, value)) rt_buf_append(values, RT_BYTES(&value, sizeof(value)));
    }
    return (struct mqtt_identifiers){(const void *)values->data, values->size / sizeof(uint32_t)};
}

// Returns NULL if the record is not valid or the session is not known.
static struct mqtt_inbox_item *apply_inbox_item(struct record *record, struct mqtt_payload *payload,
                                                bool is_begun) {
    uint32_t flags = read_number(record, MQTT_INBOX_FLAGS);
    struct mqtt_identifiers identifiers = {0};
    if (flags & MQTT_INBOX_IDENTIFIERS) identifiers = read_identifiers(record);
    if (flags & MQTT_INBOX_RELEASED)
        record_require(record, is_begun && flags & MQTT_INBOX_EXACTLY_ONCE);
    if (!record->session || !record_require(record, payload)) return NULL;
    struct mqtt_inbox_item *item =
        mqtt_session_push_item(record->sessions, record->session, payload, identifiers);
    item->qos = flags & MQTT_INBOX_EXACTLY_ONCE ? 2 : 1;
    item->retain = flags & MQTT_INBOX_RETAIN;
    item->is_released = flags & MQTT_INBOX_RELEASED;
    return item;
}

static void apply_deliver(struct record *record) {
    struct mqtt_payload *payload = payload_of(record, rt_read_varint(&record->r));
    while (rt_reader_left(&record->r)) {
        read_slot(record);
        apply_inbox_item(record, payload, false);
    }
}

static void apply_count_with_packet_ids(struct record *record) {
    struct mqtt_inbox *inbox = &record->session->inbox;
    uint32_t begun = read_number(record, MQTT_INBOX_BEGUN_MAX);
    for (uint32_t i = begun; i < inbox->begun; i++)
        record_require(record, !mqtt_inbox_at(inbox, i)->is_released);
    if (record_require(record, begun <= inbox->count))
        mqtt_inbox_set_count_with_packet_ids(inbox, begun);
}

// Only Geminga 0.4 wrote this record.
static void apply_legacy_packet_ids(struct record *record) {
    struct rt_reader checked = record->r;
    if (record_require(record, mqtt_inbox_ids_check(&record->session->inbox, &checked)))
        mqtt_inbox_ids_replace(&record->session->inbox, &record->r);
}

static void apply_doubtful_packet_ids(struct record *record) {
    struct mqtt_doubtful_ids *ids = &record->session->doubtful;
    ids->first = (uint16_t)read_number(record, MQTT_INBOX_ID_MAX);
    ids->count = (uint16_t)read_number(record, MQTT_INBOX_ID_MAX);
    if (!ids->count) ids->first = 0;
}

static void apply_release(struct record *record) {
    struct mqtt_inbox *inbox = &record->session->inbox;
    uint32_t index = read_number(record, UINT32_MAX);
    if (record_require(record, index < inbox->begun && mqtt_inbox_at(inbox, index)->qos == 2))
        mqtt_inbox_at(inbox, index)->is_released = true;
}

static void apply_remove(struct record *record) {
    uint32_t index = read_number(record, UINT32_MAX);
    if (record_require(record, index < record->session->inbox.count))
        mqtt_session_remove_item(record->sessions, record->session, index);
}

static void apply_broadcast(struct record *record) {
    struct mqtt_sessions *sessions = record->sessions;
    struct mqtt_broadcast next = {0};
    uint64_t number = rt_read_varint(&record->r);
    if (number) {
        next.payload = payload_of(record, number);
        next.space = read_namespace(record);
        next.next_slot = read_number(record, sessions->slots_max);
        if (!record_require(record, next.payload)) return;
        mqtt_payload_hold(next.payload);
    }
    if (sessions->broadcast.payload)
        sessions->host->drop_payload(sessions->shard, sessions->broadcast.payload);
    sessions->broadcast = next;
}

// Geminga 0.4 may have stored a 32-bit digest above the packet id.
static void apply_add_received_id(struct record *record) {
    const uint64_t stored = rt_read_varint(&record->r);
    const uint16_t id = (uint16_t)stored;
    if (record_require(record, stored >> 16 <= UINT32_MAX &&
                                   !mqtt_session_has_received(record->session, id)))
        mqtt_session_add_id(record->session, id);
}

static void apply_remove_received_id(struct record *record) {
    uint16_t id = (uint16_t)read_number(record, UINT16_MAX);
    if (record_require(record, mqtt_session_has_received(record->session, id)))
        mqtt_session_remove_id(record->session, id);
}

// IMAGES

static void apply_each_in_list(struct record *record, void (*apply)(struct record *record)) {
    for (uint32_t left = read_number(record, UINT32_MAX); left && record_is_valid(record); left--)
        apply(record);
}

// An image lists the newest subscription first, and each one was added at the front.
static void reverse_subscriptions(struct mqtt_session *session) {
    struct mqtt_subscription *rest = session->subscriptions;
    session->subscriptions = NULL;
    while (rest) {
        struct mqtt_subscription *moved = rest;
        rest = rest->next;
        mqtt_subscription_put_first(moved);
    }
}

static void apply_inbox_image(struct record *record) {
    struct mqtt_inbox *inbox = &record->session->inbox;
    inbox->last_id = (uint16_t)read_number(record, MQTT_INBOX_ID_MAX);
    uint32_t count = read_number(record, UINT32_MAX);
    uint32_t begun = read_number(record, MQTT_INBOX_BEGUN_MAX);
    uint64_t number = 0;
    record_require(record, begun <= count);
    for (uint32_t i = 0; i < count && record_is_valid(record); i++) {
        number += (uint64_t)rt_read_signed_varint(&record->r);
        struct mqtt_inbox_item *item =
            apply_inbox_item(record, payload_of(record, number), i < begun);
        if (!item || i >= begun) continue;
        item->packet_id = (uint16_t)read_number(record, MQTT_INBOX_ID_MAX);
        record_require(record, item->packet_id);
        inbox->begun++;
    }
}

static void apply_image(struct record *record) {
    apply_create(record);
    if (!record_is_valid(record)) return;
    apply_connect(record);
    mqtt_session_set_connected(record->session, read_number(record, 1));
    record->session->disconnected_ms = rt_read_varint(&record->r);
    apply_each_in_list(record, apply_subscribe);
    reverse_subscriptions(record->session);
    apply_each_in_list(record, apply_retained_scan_cursor);
    apply_each_in_list(record, apply_add_received_id);
    apply_inbox_image(record);
}

static const struct {
    void (*apply)(struct record *record);
    bool needs_session;  // its slot is the first field
} types[MQTT_SESSION_RECORD_TYPES] = {
    [MQTT_SESSION_CREATE] = {apply_create, false},
    [MQTT_SESSION_CONNECT] = {apply_connect, true},
    [MQTT_SESSION_DISCONNECT] = {apply_disconnect, true},
    [MQTT_SESSION_CLEAR_WILL] = {apply_clear_will, true},
    [MQTT_SESSION_END] = {apply_end, true},
    [MQTT_SESSION_SUBSCRIBE] = {apply_subscribe, true},
    [MQTT_SESSION_UNSUBSCRIBE] = {apply_unsubscribe, true},
    [MQTT_SESSION_SCAN] = {apply_retained_scan_cursor, true},
    [MQTT_SESSION_DELIVER] = {apply_deliver, false},
    [MQTT_SESSION_BEGIN] = {apply_count_with_packet_ids, true},
    [MQTT_SESSION_RELEASE] = {apply_release, true},
    [MQTT_SESSION_REMOVE] = {apply_remove, true},
    [MQTT_SESSION_ADD_ID] = {apply_add_received_id, true},
    [MQTT_SESSION_REMOVE_ID] = {apply_remove_received_id, true},
    [MQTT_SESSION_BROADCAST] = {apply_broadcast, false},
    [MQTT_SESSION_IMAGE] = {apply_image, false},
    [MQTT_SESSION_IDS] = {apply_legacy_packet_ids, true},
    [MQTT_SESSION_DOUBTFUL_IDS] = {apply_doubtful_packet_ids, true},
};

rt_err mqtt_sessions_apply(struct mqtt_sessions *sessions, uint8_t type, struct rt_bytes body) {
    struct record record = {.r = rt_reader_over(body), .sessions = sessions};
    if (type >= MQTT_SESSION_RECORD_TYPES || !types[type].apply) return RT_ECORRUPT;
    if (types[type].needs_session) {
        read_slot(&record);
        if (!record_is_valid(&record)) return RT_ECORRUPT;
        if (!record.session) return RT_OK;  // the replay has not reached its image yet
    }
    types[type].apply(&record);
    return rt_reader_done(&record.r) ? RT_OK : RT_ECORRUPT;
}
