// The target of mqtt_copy_apply on a log of session_log.h, for unit tests and a fuzz target.
#ifndef GEMINGA_TESTS_UNIT_MQTT_SESSION_COPIES_H
#define GEMINGA_TESTS_UNIT_MQTT_SESSION_COPIES_H

#include "broker/listeners/mqtt/sessions/copying.h"
#include "tests/unit/mqtt/session_log.h"

// The size of a message's payload chooses one of the log's.
static inline struct mqtt_payload *copies_add_payload(struct mqtt_shard *shard,
                                                      const struct mqtt_message *message) {
    return mqtt_payload_hold(
        log_find_payload(shard, 1 + message->payload.size % (LOG_PAYLOADS - 1)));
}

static inline void copies_ignore(struct mqtt_session *session) {
    (void)session;
}

static inline rt_err copies_apply(struct session_log *log, struct rt_bytes operations) {
    const struct mqtt_copy_target target = {
        .sessions = &log->sessions,
        .space = mqtt_sessions_space(&log->sessions, RT_BYTES_LITERAL("t/n")),
        .shards = 1,
        .source = 1,
        .add_payload = copies_add_payload,
        .created = copies_ignore,
        .ending = copies_ignore};
    return mqtt_copy_apply(&target, operations);
}

#endif
