// Writes records and images. apply.c reads their fields in the same order.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/listeners/mqtt/sessions/internal.h"
#include "broker/service/rpc/remote_wire.h"

static struct rt_writer *record_begin(struct mqtt_sessions *sessions, enum mqtt_session_record type,
                                      uint64_t subject) {
    struct rt_writer *w =
        sessions->host->begin_record(sessions->shard, MQTT_PART_SESSIONS, (uint8_t)type);
    rt_write_varint(w, subject);
    return w;
}

static void record_end(struct mqtt_sessions *sessions) {
    sessions->host->end_record(sessions->shard);
}

static void number_record_add(struct mqtt_sessions *sessions, enum mqtt_session_record type,
                              const struct mqtt_session *session, uint64_t number) {
    rt_write_varint(record_begin(sessions, type, session->slot), number);
    record_end(sessions);
}

// GROUPS OF FIELDS that records and images share

static struct mqtt_session_connect connect_of(const struct mqtt_session *session) {
    struct mqtt_actor actor = mqtt_session_actor(session);
    struct mqtt_session_connect connect = {.id = session->connection,
                                           .time_ms = session->connected_ms,
                                           .owner_since_ms = session->owner_since_ms,
                                           .expiry_s = session->expiry_s,
                                           .was_present = session->was_present,
                                           .role = actor.role,
                                           .role_list = actor.role_list};
    if (session->will) {
        connect.will = RT_BYTES(session->will->message, session->will->size);
        connect.will_delay_s = session->will->delay_s;
    }
    return connect;
}

// Appends `owner_since_ms` after the list's last newline, where Geminga 0.4 ignores it. That
// release then takes roles only from the list, so a single role is repeated there, unless it
// contains a newline.
static void write_role_list(struct rt_writer *w, const struct mqtt_session_connect *connect) {
    const struct rt_bytes role = connect->role, list = connect->role_list;
    if (!connect->owner_since_ms || !role.size || memchr(role.data, '\n', role.size))
        return broker_sized_write(w, list);
    char tail[sizeof("\n18446744073709551615")];
    snprintf(tail, sizeof(tail), "%s%" PRIu64, list.size ? "" : "\n", connect->owner_since_ms);
    const struct rt_bytes names = list.size ? list : role;
    rt_write_varint(w, names.size + strlen(tail));
    rt_write_bytes(w, names);
    rt_write_bytes(w, rt_bytes_of(tail));
}

static void write_connect(struct rt_writer *w, const struct mqtt_session_connect *connect) {
    rt_write_be64(w, connect->id.front);
    rt_write_varint(w, connect->id.number);
    rt_write_varint(w, connect->time_ms);
    rt_write_varint(w, connect->expiry_s);
    rt_write_varint(w, connect->was_present);
    broker_sized_write(w, connect->role);
    write_role_list(w, connect);
    broker_sized_write(w, connect->will);
    if (connect->will.size) rt_write_varint(w, connect->will_delay_s);
}

static void write_subscription(struct rt_writer *w, struct rt_bytes filter, uint8_t options,
                               uint32_t identifier) {
    broker_sized_write(w, filter);
    rt_write_varint(w, options);
    rt_write_varint(w, identifier);
}

static void write_item(struct rt_writer *w, const struct mqtt_recipient *item, bool is_released) {
    rt_write_u8(w, (uint8_t)((item->qos == 2 ? MQTT_INBOX_EXACTLY_ONCE : 0) |
                             (item->retain ? MQTT_INBOX_RETAIN : 0) |
                             (is_released ? MQTT_INBOX_RELEASED : 0) |
                             (item->identifiers.count ? MQTT_INBOX_IDENTIFIERS : 0)));
    if (item->identifiers.count) rt_write_varint(w, item->identifiers.count);
    for (size_t i = 0; i < item->identifiers.count; i++)
        rt_write_varint(w, item->identifiers.values[i]);
}

static void write_broadcast(struct rt_writer *w, struct mqtt_broadcast broadcast) {
    rt_write_varint(w, broadcast.payload ? broadcast.payload->number : 0);
    if (!broadcast.payload) return;
    broker_sized_write(w, broadcast.space->name);
    rt_write_varint(w, broadcast.next_slot);
}

static void write_doubtful_ids(struct rt_writer *w, struct mqtt_doubtful_ids ids) {
    rt_write_varint(w, ids.first);
    rt_write_varint(w, ids.count);
}

// RECORDS

struct mqtt_session *mqtt_record_create(struct mqtt_sessions *sessions, struct mqtt_space *space,
                                        struct rt_bytes client) {
    uint32_t slot = mqtt_sessions_unused_slot(sessions);
    struct rt_writer *w = record_begin(sessions, MQTT_SESSION_CREATE, slot);
    broker_sized_write(w, space->name);
    broker_sized_write(w, client);
    record_end(sessions);
    return sessions->slots[slot];
}

void mqtt_record_connect(struct mqtt_sessions *sessions, struct mqtt_session *session,
                         const struct mqtt_session_connect *connect) {
    write_connect(record_begin(sessions, MQTT_SESSION_CONNECT, session->slot), connect);
    record_end(sessions);
}

void mqtt_record_presence(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    struct mqtt_session_connect connect = connect_of(session);
    connect.was_present = true;
    mqtt_record_connect(sessions, session, &connect);
}

void mqtt_record_disconnect(struct mqtt_sessions *sessions, struct mqtt_session *session,
                            uint64_t time_ms, uint32_t expiry_s) {
    struct rt_writer *w = record_begin(sessions, MQTT_SESSION_DISCONNECT, session->slot);
    rt_write_varint(w, time_ms);
    rt_write_varint(w, expiry_s);
    record_end(sessions);
}

void mqtt_record_clear_will(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    record_begin(sessions, MQTT_SESSION_CLEAR_WILL, session->slot);
    record_end(sessions);
}

void mqtt_record_discard(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    record_begin(sessions, MQTT_SESSION_END, session->slot);
    record_end(sessions);
}

void mqtt_record_subscribe(struct mqtt_sessions *sessions, struct mqtt_session *session,
                           struct rt_bytes filter, uint8_t options, uint32_t identifier) {
    struct rt_writer *w = record_begin(sessions, MQTT_SESSION_SUBSCRIBE, session->slot);
    write_subscription(w, filter, options, identifier);
    record_end(sessions);
}

void mqtt_record_unsubscribe(struct mqtt_sessions *sessions, struct mqtt_session *session,
                             struct rt_bytes filter) {
    broker_sized_write(record_begin(sessions, MQTT_SESSION_UNSUBSCRIBE, session->slot), filter);
    record_end(sessions);
}

void mqtt_record_scan(struct mqtt_sessions *sessions, struct mqtt_session *session,
                      struct rt_bytes filter, struct rt_bytes cursor) {
    struct rt_writer *w = record_begin(sessions, MQTT_SESSION_SCAN, session->slot);
    broker_sized_write(w, filter);
    broker_sized_write(w, cursor);
    record_end(sessions);
}

void mqtt_record_deliver(struct mqtt_sessions *sessions, const struct mqtt_payload *payload,
                         const struct mqtt_recipient *recipients, size_t count) {
    struct rt_writer *w = record_begin(sessions, MQTT_SESSION_DELIVER, payload->number);
    for (size_t i = 0; i < count; i++) {
        if (!recipients[i].qos) continue;
        rt_write_varint(w, recipients[i].session->slot);
        write_item(w, &recipients[i], false);
    }
    record_end(sessions);
}

void mqtt_record_count_with_packet_ids(struct mqtt_sessions *sessions, struct mqtt_session *session,
                                       uint32_t begun) {
    number_record_add(sessions, MQTT_SESSION_BEGIN, session, begun);
}

void mqtt_record_release(struct mqtt_sessions *sessions, struct mqtt_session *session,
                         uint32_t index) {
    number_record_add(sessions, MQTT_SESSION_RELEASE, session, index);
}

void mqtt_record_remove(struct mqtt_sessions *sessions, struct mqtt_session *session,
                        uint32_t index) {
    number_record_add(sessions, MQTT_SESSION_REMOVE, session, index);
}

void mqtt_record_doubtful_ids(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              struct mqtt_doubtful_ids ids) {
    write_doubtful_ids(record_begin(sessions, MQTT_SESSION_DOUBTFUL_IDS, session->slot), ids);
    record_end(sessions);
}

void mqtt_record_broadcast(struct mqtt_sessions *sessions, struct mqtt_broadcast broadcast) {
    struct rt_writer *w =
        sessions->host->begin_record(sessions->shard, MQTT_PART_SESSIONS, MQTT_SESSION_BROADCAST);
    write_broadcast(w, broadcast);
    record_end(sessions);
}

void mqtt_record_add_id(struct mqtt_sessions *sessions, struct mqtt_session *session, uint16_t id) {
    number_record_add(sessions, MQTT_SESSION_ADD_ID, session, id);
}

void mqtt_record_remove_id(struct mqtt_sessions *sessions, struct mqtt_session *session,
                           uint16_t packet_id) {
    number_record_add(sessions, MQTT_SESSION_REMOVE_ID, session, packet_id);
}

void mqtt_record_remove_all_ids(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    while (session->received && session->received->count)
        mqtt_record_remove_id(sessions, session,
                              session->received->ids[session->received->count - 1]);
}

// IMAGES

static void write_connection_image(struct rt_writer *w, const struct mqtt_session *session) {
    const struct mqtt_session_connect connect = connect_of(session);
    write_connect(w, &connect);
    rt_write_varint(w, session->is_connected);
    rt_write_varint(w, session->disconnected_ms);
}

static void write_subscriptions_image(struct rt_writer *w, const struct mqtt_session *session,
                                      struct rt_buf *text) {
    uint32_t scans = 0;
    rt_write_varint(w, session->subscription_count);
    for (const struct mqtt_subscription *at = session->subscriptions; at; at = at->next) {
        write_subscription(w, mqtt_subscription_filter(at, text), at->options, at->identifier);
        scans += at->scan != NULL;
    }
    rt_write_varint(w, scans);
    for (const struct mqtt_scan *scan = session->scans; scan; scan = scan->next) {
        broker_sized_write(w, mqtt_subscription_filter(scan->subscription, text));
        broker_sized_write(w, RT_BYTES(scan->cursor, scan->cursor_size));
    }
}

static void write_inbox_image(struct rt_writer *w, const struct mqtt_inbox *inbox) {
    uint64_t number = 0;
    rt_write_varint(w, inbox->last_id);
    rt_write_varint(w, inbox->count);
    rt_write_varint(w, inbox->begun);
    for (uint32_t i = 0; i < inbox->count; i++) {
        const struct mqtt_inbox_item *item = mqtt_inbox_at(inbox, i);
        struct mqtt_recipient fields = {
            .identifiers = mqtt_inbox_identifiers(item), .qos = item->qos, .retain = item->retain};
        rt_write_signed_varint(w, (int64_t)(item->payload->number - number));
        number = item->payload->number;
        write_item(w, &fields, item->is_released);
        if (i < inbox->begun) rt_write_varint(w, item->packet_id);
    }
}

void mqtt_image_write_session(struct mqtt_sessions *sessions, const struct mqtt_session *session) {
    struct rt_writer *w =
        sessions->host->begin_image(sessions->shard, MQTT_PART_SESSIONS, MQTT_SESSION_IMAGE);
    rt_write_varint(w, session->slot);
    broker_sized_write(w, session->space->name);
    broker_sized_write(w, mqtt_session_client(session));
    write_connection_image(w, session);
    write_subscriptions_image(w, session, &sessions->scratch);
    uint32_t id_count = session->received ? session->received->count : 0;
    rt_write_varint(w, id_count);
    for (uint32_t i = 0; i < id_count; i++) rt_write_varint(w, session->received->ids[i]);
    write_inbox_image(w, &session->inbox);
    record_end(sessions);
    if (!session->doubtful.count) return;
    w = sessions->host->begin_image(sessions->shard, MQTT_PART_SESSIONS, MQTT_SESSION_DOUBTFUL_IDS);
    rt_write_varint(w, session->slot);
    write_doubtful_ids(w, session->doubtful);
    record_end(sessions);
}

void mqtt_image_write_broadcast(struct mqtt_sessions *sessions) {
    struct rt_writer *w =
        sessions->host->begin_image(sessions->shard, MQTT_PART_SESSIONS, MQTT_SESSION_BROADCAST);
    write_broadcast(w, sessions->broadcast);
    record_end(sessions);
}
