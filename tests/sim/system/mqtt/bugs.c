// The linker leads the listener's calls through these functions (--wrap).
#include "tests/sim/system/mqtt/bugs.h"

#include "broker/listeners/mqtt/sessions/records.h"
#include "tests/sim/system/system.h"

WRAPPED(mqtt_image_write_session);
WRAPPED(mqtt_record_add_id);
WRAPPED(mqtt_record_remove_id);
WRAPPED(mqtt_record_deliver);
WRAPPED(mqtt_record_clear_will);
WRAPPED(mqtt_record_connect);
WRAPPED(mqtt_record_scan);

static bool is_planted(unsigned bug) {
    return run.planted_bugs & bug;
}

void wrap_mqtt_image_write_session(struct mqtt_sessions *sessions,
                                   const struct mqtt_session *session) {
    if (!is_planted(MQTT_BUG_NO_IMAGES) || session->attachment)
        real_mqtt_image_write_session(sessions, session);
}

void wrap_mqtt_record_add_id(struct mqtt_sessions *sessions, struct mqtt_session *session,
                             uint16_t id) {
    if (!is_planted(MQTT_BUG_FORGOTTEN_IDS)) real_mqtt_record_add_id(sessions, session, id);
}

void wrap_mqtt_record_remove_id(struct mqtt_sessions *sessions, struct mqtt_session *session,
                                uint16_t packet_id) {
    if (!is_planted(MQTT_BUG_UNRELEASED_IDS))
        real_mqtt_record_remove_id(sessions, session, packet_id);
}

void wrap_mqtt_record_deliver(struct mqtt_sessions *sessions, const struct mqtt_payload *payload,
                              const struct mqtt_recipient *recipients, size_t count) {
    if (is_planted(MQTT_BUG_NO_QUEUE) && count == 1 && !recipients->session->attachment) return;
    real_mqtt_record_deliver(sessions, payload, recipients, count);
}

void wrap_mqtt_record_clear_will(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    if (is_planted(MQTT_BUG_LASTING_WILLS) && session->is_connected) return;
    real_mqtt_record_clear_will(sessions, session);
}

void wrap_mqtt_record_connect(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              const struct mqtt_session_connect *connect) {
    struct mqtt_session_connect changed = *connect;
    if (is_planted(MQTT_BUG_NO_WILLS)) changed.will.size = 0;
    real_mqtt_record_connect(sessions, session, &changed);
}

void wrap_mqtt_record_scan(struct mqtt_sessions *sessions, struct mqtt_session *session,
                           struct rt_bytes filter, struct rt_bytes cursor) {
    if (!is_planted(MQTT_BUG_NO_SCANS)) real_mqtt_record_scan(sessions, session, filter, cursor);
}
