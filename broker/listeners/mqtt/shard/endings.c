// How connections and sessions end, and when wills are published.
//
// A session has one timer. While its connection counts as open, the timer limits the wait for a
// claim or for the last requests. Afterwards it waits for the will, and then for the session's end.
#include <assert.h>

#include "broker/listeners/mqtt/shard/internal.h"

enum {
    // When a gateway dies, the timers of all its devices are due at once. A shard serves this many
    // in a turn, and spreads the others.
    TURN_TIMERS_MAX = 128,
    POSTPONE_MS = 50,
    POSTPONE_GAP_US = 100,
    MS_PER_S = 1000
};

void mqtt_attachment_detach(struct mqtt_attachment *conn) {
    if (!conn->session) return;
    mqtt_pipeline_close(conn);
    mqtt_scanning_cancel(conn);
    mqtt_sharing_close(conn);
    mqtt_transients_clear(conn);
    mqtt_payload_load_cancel(&conn->load);
    conn->session->attachment = NULL;
    conn->session = NULL;
}

void mqtt_attachment_close(struct mqtt_attachment *conn, uint8_t code) {
    assert(!conn->session);
    conn->phase = MQTT_PHASE_CLOSING;
    conn->close_code = code;
    conn->mark = mqtt_shard_current_batch(conn->engine->shard);
    mqtt_attachment_wake(conn);
}

static void connection_end(struct mqtt_engine *engine, struct mqtt_session *session, uint8_t code) {
    struct mqtt_attachment *conn = session->attachment;
    struct mqtt_disconnect disconnect = {0};
    if (conn) {
        disconnect = conn->disconnect;
        mqtt_pipeline_flush(conn);
        mqtt_attachment_detach(conn);
    }
    uint64_t expiry_s = session->expiry_s;
    if (disconnect.has_session_expiry && expiry_s)
        expiry_s = mqtt_lesser(disconnect.session_expiry_s,
                               (uint64_t)engine->settings->session_expiry_max_s);
    if (disconnect.cancels_will && session->will)
        mqtt_record_clear_will(&engine->sessions, session);
    mqtt_delivering_free_unsent_ids(engine, session);
    mqtt_record_disconnect(&engine->sessions, session, mqtt_engine_wall_ms(engine),
                           (uint32_t)expiry_s);
    if (conn) mqtt_attachment_close(conn, code);
}

// The intent and the removal of the will are stored together, so it is published exactly once.
static void will_publish(struct mqtt_engine *engine, struct mqtt_session *session) {
    const struct mqtt_served_space *served = session->space->served;
    struct mqtt_actor actor = mqtt_session_actor(session);
    struct mqtt_message will = mqtt_will_message(session->will);
    will.client = actor.client;
    will.role = actor.role;
    will.published_ms = mqtt_engine_wall_ms(engine);
    if (will.retain) will.will_since_ms = session->connected_ms;
    assert(served->watch.rules);
    if (mqtt_session_check(session, BROKER_OP_WRITE, will.topic))
        mqtt_session_warn(session, "will was not permitted");
    else if (mqtt_publish_once(served->publisher, &will, 0, NULL, NULL))
        mqtt_session_warn(session, "will was refused by its data topic");
    else
        mqtt_count(engine->server, MQTT_STATISTIC_WILLS, 1);
    mqtt_record_clear_will(&engine->sessions, session);
}

void mqtt_session_end(struct mqtt_engine *engine, struct mqtt_session *session, uint8_t code) {
    if (session->is_connected) connection_end(engine, session, code);
    if (mqtt_will_awaits_rules(session)) {
        mqtt_record_disconnect(&engine->sessions, session, session->disconnected_ms, 0);
        return mqtt_session_schedule(engine, session);
    }
    if (session->will && !session->is_orphan) will_publish(engine, session);
    rt_timer_cancel(&session->timer);
    mqtt_record_discard(&engine->sessions, session);
}

// TIMES follow the wall clock, so that they also pass while no broker runs. UINT64_MAX means never.

static uint64_t end_time_ms(const struct mqtt_session *session) {
    if (session->expiry_s == MQTT_NEVER_EXPIRES) return UINT64_MAX;
    return session->disconnected_ms + (uint64_t)session->expiry_s * MS_PER_S;
}

static uint64_t will_time_ms(const struct mqtt_session *session) {
    if (!session->will) return UINT64_MAX;
    return session->disconnected_ms + (uint64_t)session->will->delay_s * MS_PER_S;
}

void mqtt_session_schedule(struct mqtt_engine *engine, struct mqtt_session *session) {
    assert(!session->attachment);
    if (session->is_connected) {
        session->unclaimed_ns = rt_loop_now(engine->shard->loop);
        rt_timer_after(&session->timer, (uint64_t)engine->settings->claim_ms * RT_NS_PER_MS);
        return;
    }
    uint64_t now_ms = mqtt_engine_wall_ms(engine);
    uint64_t due_ms = mqtt_lesser(end_time_ms(session), will_time_ms(session));
    if (due_ms == UINT64_MAX)
        rt_timer_cancel(&session->timer);
    else
        rt_timer_after(&session->timer, (mqtt_greater(due_ms, now_ms) - now_ms) * RT_NS_PER_MS);
}

bool mqtt_session_disconnect(struct mqtt_engine *engine, struct mqtt_session *session,
                             uint8_t code) {
    uint64_t now_ms = mqtt_engine_wall_ms(engine);
    if (session->is_connected) connection_end(engine, session, code);
    if (session->is_orphan || end_time_ms(session) <= now_ms) {
        if (session->expiry_s && !session->is_orphan)
            mqtt_count(engine->server, MQTT_STATISTIC_EXPIRED_SESSIONS, 1);
        mqtt_session_end(engine, session, code);
        return false;
    }
    if (will_time_ms(session) <= now_ms && !mqtt_will_awaits_rules(session))
        will_publish(engine, session);
    mqtt_session_schedule(engine, session);
    return true;
}

// THE TIMER

static bool session_timer_must_wait(struct mqtt_engine *engine, struct mqtt_session *session) {
    const struct mqtt_served_space *served = session->space->served;
    uint64_t now_ns = rt_loop_now(engine->shard->loop);
    if (engine->timer_turn_ns != now_ns) engine->timers_in_turn = 0;
    engine->timer_turn_ns = now_ns;
    if (++engine->timers_in_turn > TURN_TIMERS_MAX) return true;
    if (mqtt_shard_is_backlogged(engine->shard)) return true;
    if (!session->will || session->is_orphan) return false;
    return mqtt_will_awaits_rules(session) || mqtt_publisher_is_full(served->publisher);
}

static void on_session_timer(struct rt_timer *timer) {
    struct mqtt_session *session = rt_container_of(timer, struct mqtt_session, timer);
    struct mqtt_engine *engine = session->space->served->engine;
    if (session_timer_must_wait(engine, session)) {
        uint64_t earliest_ns = rt_loop_now(timer->loop) + POSTPONE_MS * RT_NS_PER_MS;
        engine->postponed_until_ns =
            mqtt_greater(engine->postponed_until_ns + POSTPONE_GAP_US * RT_NS_PER_US, earliest_ns);
        rt_timer_at(timer, engine->postponed_until_ns);
        return;
    }
    assert(session->is_orphan || !session->attachment || session->attachment->has_disconnect);
    if (session->is_connected && !session->attachment && !session->is_orphan)
        mqtt_count(engine->server, MQTT_STATISTIC_UNCLAIMED, 1);
    const struct mqtt_rules *rules = session->space->served->watch.rules;
    const bool lacks_user = session->is_orphan && rules && mqtt_rules_space_exists(rules);
    mqtt_session_disconnect(
        engine, session, lacks_user ? PROTO_MQTT_NOT_AUTHORIZED : PROTO_MQTT_ADMINISTRATIVE_ACTION);
}

void mqtt_session_init_timer(struct mqtt_engine *engine, struct mqtt_session *session) {
    rt_timer_init(&session->timer, engine->shard->loop, on_session_timer, "mqtt.session");
}
