// Sessions on a log in memory, for their unit tests and their fuzz target. A log is a sequence of
// records, each a type and a body with its size.
#ifndef GEMINGA_TESTS_UNIT_MQTT_SESSION_LOG_H
#define GEMINGA_TESTS_UNIT_MQTT_SESSION_LOG_H

#include <assert.h>

#include "broker/listeners/mqtt/sessions/records.h"
#include "broker/service/rpc/remote_wire.h"

enum { LOG_PAYLOADS = 32, LOG_SLOTS = 256 };

struct session_log {
    struct mqtt_shard shard;
    struct mqtt_sessions sessions;
    struct mqtt_payload payloads[LOG_PAYLOADS];  // by number; 0 does not exist
    unsigned group_holds;
    struct rt_buf bytes, body;
    struct rt_writer writer;
    uint8_t type;
    bool is_image;
};

static inline struct session_log *log_of(const struct mqtt_shard *shard) {
    return shard->parts[MQTT_PART_LOG];
}

static inline struct rt_writer *log_begin_record(struct mqtt_shard *shard, enum mqtt_part part,
                                                 uint8_t type) {
    struct session_log *log = log_of(shard);
    assert(part == MQTT_PART_SESSIONS);
    rt_buf_clear(&log->body);
    log->writer = rt_writer_into(&log->body);
    log->type = type;
    return &log->writer;
}

static inline struct rt_writer *log_begin_image(struct mqtt_shard *shard, enum mqtt_part part,
                                                uint8_t type) {
    log_of(shard)->is_image = true;
    return log_begin_record(shard, part, type);
}

static inline void log_end_record(struct mqtt_shard *shard) {
    struct session_log *log = log_of(shard);
    struct rt_writer w = rt_writer_into(&log->bytes);
    struct rt_bytes body = rt_buf_bytes(&log->body);
    rt_write_u8(&w, log->type);
    broker_sized_write(&w, body);
    rt_err err = log->is_image ? RT_OK : mqtt_sessions_apply(&log->sessions, log->type, body);
    assert(!err);
    log->is_image = false;
}

static inline struct mqtt_payload *log_find_payload(const struct mqtt_shard *shard,
                                                    uint64_t number) {
    return number && number < LOG_PAYLOADS ? &log_of(shard)->payloads[number] : NULL;
}

static inline void log_drop_payload(struct mqtt_shard *shard, struct mqtt_payload *payload) {
    assert(payload == log_find_payload(shard, payload->number) && payload->holds);
    payload->holds--;
}

static inline struct mqtt_group *log_hold_group(struct mqtt_shard *shard, struct rt_bytes space,
                                                struct rt_bytes filter) {
    assert(space.size && mqtt_filter_is_shared(filter));
    log_of(shard)->group_holds++;
    return (struct mqtt_group *)shard;
}

static inline void log_drop_group(struct mqtt_group *group) {
    log_of((struct mqtt_shard *)group)->group_holds--;
}

static inline void log_open(struct session_log *log) {
    static const struct mqtt_sessions_host host = {.begin_record = log_begin_record,
                                                   .begin_image = log_begin_image,
                                                   .end_record = log_end_record,
                                                   .find_payload = log_find_payload,
                                                   .drop_payload = log_drop_payload,
                                                   .hold_group = log_hold_group,
                                                   .drop_group = log_drop_group};
    *log = (struct session_log){
        .shard.parts[MQTT_PART_LOG] = log,
        .sessions = {.host = &host, .shard = &log->shard, .slots_max = LOG_SLOTS}};
    for (uint32_t i = 0; i < LOG_PAYLOADS; i++)
        log->payloads[i] = (struct mqtt_payload){.number = i, .size = 10 * i};
}

// Asserts that the sessions give back everything that they hold.
static inline void log_close(struct session_log *log) {
    mqtt_sessions_fini(&log->sessions);
    for (size_t i = 0; i < LOG_PAYLOADS; i++) assert(!log->payloads[i].holds);
    assert(!log->group_holds && !log->sessions.item_count && !log->sessions.filled_inboxes);
    rt_buf_fini(&log->bytes);
    rt_buf_fini(&log->body);
}

static inline bool log_replay(struct session_log *log, struct rt_bytes bytes) {
    struct rt_reader r = rt_reader_over(bytes);
    while (rt_reader_left(&r)) {
        uint8_t type = rt_read_u8(&r);
        if (mqtt_sessions_apply(&log->sessions, type, broker_sized_read(&r))) return false;
    }
    return true;
}

// Replaces the log by the images of the present state.
static inline struct rt_bytes log_images(struct session_log *log) {
    rt_buf_clear(&log->bytes);
    mqtt_image_write_broadcast(&log->sessions);
    for (uint32_t slot = 0; slot < log->sessions.slot_count; slot++) {
        const struct mqtt_session *session = log->sessions.slots[slot];
        if (session) mqtt_image_write_session(&log->sessions, session);
    }
    return rt_buf_bytes(&log->bytes);
}

static inline bool log_replays_to_its_state(struct session_log *log) {
    struct session_log next;
    log_open(&next);
    bool is_same = log_replay(&next, rt_buf_bytes(&log->bytes)) &&
                   rt_bytes_equal(log_images(&next), log_images(log));
    log_close(&next);
    return is_same;
}

#endif
