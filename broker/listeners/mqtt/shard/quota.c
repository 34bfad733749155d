// A full session keeps all its messages, whose payloads are in the shard's log. It is ended when it
// reaches its quota, or when its tenant's memory is used up, which would stop the publishers of all
// other devices. Its device learns of that by DISCONNECT or by Session Present (MQTT 5.0, 4.1.1).
#include "broker/listeners/mqtt/shard/internal.h"

// Returns the session to end, or NULL if none has to. It picks the longest inbox, which frees the
// most memory.
static struct mqtt_session *evictable_find(const struct mqtt_served_space *served) {
    const struct mqtt_engine *engine = served->engine;
    struct mqtt_session *found = NULL;
    for (uint32_t slot = 0; slot < engine->sessions.slot_count; slot++) {
        struct mqtt_session *session = engine->sessions.slots[slot];
        if (session && session->space == served->space &&
            (!found || session->inbox.count > found->inbox.count) &&
            mqtt_delivering_is_full(engine, session) && mqtt_delivering_lacks_capacity(session) &&
            !mqtt_will_awaits_rules(session))
            found = session;
    }
    return found;
}

static void session_evict(struct mqtt_served_space *served, struct mqtt_session *session) {
    if (served->inboxes_are_full)
        mqtt_session_warn_unthrottled(session,
                                      "full session was ended: the tenant's memory is used up");
    else
        mqtt_session_warn_unthrottled(session,
                                      "full session was ended at geminga.mqttInboxQuotaBytes");
    served->traffic.dropped += session->inbox.count;
    mqtt_count(served->engine->server, MQTT_STATISTIC_DROPPED_FULL, session->inbox.count);
    mqtt_session_end(served->engine, session, PROTO_MQTT_QUOTA_EXCEEDED);
    mqtt_space_charge(served);
}

static void quota_check(struct rt_timer *timer) {
    struct mqtt_served_space *served =
        rt_container_of(timer, struct mqtt_served_space, quota_timer);
    rt_timer_after(timer, MQTT_QUOTA_POLL_MS * RT_NS_PER_MS);
    if (!mqtt_space_has_rules(served)) return;
    mqtt_space_charge(served);
    if (!served->inboxes_are_full && !served->has_exceeded_quota) return;
    struct mqtt_session *session = evictable_find(served);
    served->has_exceeded_quota = session != NULL;
    if (!session) return;
    rt_timer_after(timer, 0);
    session_evict(served, session);
}

void mqtt_space_quota_open(struct mqtt_served_space *served) {
    rt_timer_init(&served->quota_timer, served->engine->shard->loop, quota_check, "mqtt.quota");
}
