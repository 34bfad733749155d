// What all files of the folder need: waking attachments, the namespaces, and counting drops.
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/machine.h"

uint64_t mqtt_engine_wall_ms(struct mqtt_engine *engine) {
    const struct rt_loop *loop = engine->shard->loop;
    if (engine->wall_turn_ns != rt_loop_now(loop)) {
        engine->wall_turn_ns = rt_loop_now(loop);
        engine->wall_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
    }
    return engine->wall_ms;
}

void mqtt_attachment_send_stamp(const struct mqtt_attachment *conn) {
    const struct mqtt_engine *engine = conn->engine;
    mqtt_peer_send_stamp(conn->peer,
                         (struct mqtt_stamp){.life_ms = engine->loaded.life_ms,
                                             .entry = mqtt_shard_last_entry(engine->shard)});
}

// WAKING. An event only notes its result and wakes the attachment. So no callback frees an
// attachment, or re-enters the code that caused the event.

void mqtt_attachment_wake(struct mqtt_attachment *conn) {
    struct mqtt_served_space *served = conn->served;
    if (conn->is_woken) return;
    conn->is_woken = true;
    rt_list_remove(&conn->queue_link);
    rt_list_push_back(&served->ready, &conn->queue_link);
    if (!rt_account_is_waiting(&served->turn))
        rt_flush_later(conn->engine->shard->loop, &served->run);
}

static bool await_log_if(struct mqtt_attachment *conn, bool must_wait) {
    if (must_wait && !rt_list_is_linked(&conn->queue_link))
        rt_list_push_back(&conn->engine->storing, &conn->queue_link);
    return must_wait;
}

bool mqtt_attachment_awaits_batch(struct mqtt_attachment *conn, uint64_t mark) {
    return await_log_if(conn, mark > mqtt_shard_stored_batch(conn->engine->shard));
}

bool mqtt_attachment_awaits_log_capacity(struct mqtt_attachment *conn) {
    return await_log_if(conn, mqtt_shard_is_backlogged(conn->engine->shard));
}

void mqtt_attachment_await_namespace(struct mqtt_attachment *conn) {
    if (!rt_list_is_linked(&conn->space_link))
        rt_list_push_back(&conn->served->waiting, &conn->space_link);
}

void mqtt_space_wake(struct mqtt_served_space *served) {
    for (struct rt_list *node; (node = rt_list_pop_front(&served->waiting));)
        mqtt_attachment_wake(rt_container_of(node, struct mqtt_attachment, space_link));
}

// NAMESPACES

// Marks the session as an orphan. Its timer then ends it, without publishing its will.
static void session_mark_as_orphan(struct mqtt_session *session) {
    session->is_orphan = true;
    rt_timer_after(&session->timer, 0);
}

// The removal times of a user name only grow, so they serve as serial numbers. A session stored by
// Geminga 0.4 has no such time, so its connection time is compared instead.
void mqtt_session_review_owner(struct mqtt_session *session) {
    const struct mqtt_server *server = session->space->served->engine->server;
    struct broker_removal removal;
    if (!server->config->authenticates || session->is_orphan ||
        broker_removal_find(broker_service_tables(server->service),
                            mqtt_session_actor(session).role, &removal))
        return;
    const uint64_t since_ms =
        session->owner_since_ms ? session->owner_since_ms : session->connected_ms;
    if (!removal.ms || since_ms > (uint64_t)removal.ms) return;
    mqtt_session_warn(session, "session was ended: its user was removed");
    session_mark_as_orphan(session);
}

// Runs only once per change, although every namespace's watch reports the change.
static void session_owners_recheck(struct mqtt_engine *engine) {
    const uint64_t generation = broker_rules_generation(engine->server->service);
    if (engine->reviewed_generation == generation) return;
    engine->reviewed_generation = generation;
    for (uint32_t slot = 0; slot < engine->sessions.slot_count; slot++) {
        if (engine->sessions.slots[slot]) mqtt_session_review_owner(engine->sessions.slots[slot]);
    }
}

// A namespace that is created again must not inherit sessions.
static void namespace_sessions_orphan(const struct mqtt_served_space *served) {
    const struct mqtt_sessions *sessions = &served->engine->sessions;
    if (!served->space->counts.sessions) return;
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        struct mqtt_session *session = sessions->slots[slot];
        if (session && session->space == served->space) session_mark_as_orphan(session);
    }
}

static void on_rules_changed(struct mqtt_rules_watch *watch) {
    struct mqtt_served_space *served = rt_container_of(watch, struct mqtt_served_space, watch);
    served->allows_all = mqtt_rules_allow_all(watch->rules);
    if (!mqtt_rules_space_exists(watch->rules)) namespace_sessions_orphan(served);
    mqtt_space_wake(served);
    if (served->allows_all) return;
    rt_list_each (node, &served->attachments) {
        struct mqtt_attachment *conn = rt_container_of(node, struct mqtt_attachment, link);
        conn->may_connect = false;
        mqtt_attachment_wake(conn);
    }
}

// Only waiting devices are woken. The others meet the change with their next message.
static void on_tables_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                              struct rt_bytes space, struct rt_bytes key) {
    struct mqtt_served_space *served = rt_container_of(watch, struct mqtt_served_space, tables);
    (void)space, (void)key;
    if (kind == BROKER_TABLE_ENDS) session_owners_recheck(served->engine);
    mqtt_space_wake(served);
}

static void on_publisher_capacity(void *served) {
    mqtt_space_wake(served);
}

// Removes the received packet id. Otherwise a repeated PUBLISH would be acknowledged as already
// stored.
static void on_intent_refused(void *context, struct rt_bytes client, uint16_t packet_id) {
    const struct mqtt_served_space *served = context;
    struct mqtt_sessions *sessions = &served->engine->sessions;
    struct mqtt_session *session = mqtt_sessions_find(sessions, served->space, client);
    if (session && mqtt_session_has_received(session, packet_id))
        mqtt_record_remove_id(sessions, session, packet_id);
}

static bool uses_tables(const struct mqtt_server *server) {
    return server->config->authenticates || server->config->authorizes;
}

void mqtt_space_start_feed_and_watches(struct mqtt_served_space *served) {
    const struct mqtt_engine *engine = served->engine;
    const struct mqtt_space *space = served->space;
    served->feed = mqtt_feed_ensure(engine->shard, space->name);
    served->publisher = mqtt_publisher_ensure(engine->shard, space->name);
    mqtt_publisher_set_capacity_callback(served->publisher, on_publisher_capacity, served);
    mqtt_publisher_set_refusal_callback(served->publisher, on_intent_refused, served);
    mqtt_rules_watch_start(&served->watch, engine->server->service, space->name, on_rules_changed);
    served->tables.changed = on_tables_changed;
    if (uses_tables(engine->server))
        broker_tables_watch(broker_service_tables(engine->server->service), &served->tables);
}

bool mqtt_space_has_rules(const struct mqtt_served_space *served) {
    const struct mqtt_server *server = served->engine->server;
    return served->watch.rules &&
           (!uses_tables(server) || broker_rules_generation(server->service));
}

// REPORTING

void mqtt_session_record_full(const struct mqtt_session *session) {
    struct mqtt_engine *engine = session->space->served->engine;
    size_t at = 0;
    while (at < MQTT_OVERFLOWS_MAX &&
           !(engine->overflows[at].count && engine->overflows[at].slot == session->slot))
        at++;
    if (at == MQTT_OVERFLOWS_MAX) at = engine->next_overflow++ % MQTT_OVERFLOWS_MAX;
    engine->overflows[at] =
        (struct mqtt_overflow){session->slot, session->hash, session->inbox.count};
}

void mqtt_session_count_drop(struct mqtt_session *session, enum mqtt_drop reason) {
    static const enum mqtt_statistic statistics[MQTT_DROP_REASONS] = {
        [MQTT_DROP_FULL] = MQTT_STATISTIC_DROPPED_FULL,
        [MQTT_DROP_SLOW] = MQTT_STATISTIC_DROPPED_SLOW,
        [MQTT_DROP_EXPIRED] = MQTT_STATISTIC_DROPPED_EXPIRED,
        [MQTT_DROP_TOO_LARGE] = MQTT_STATISTIC_DROPPED_TOO_LARGE,
        [MQTT_DROP_DENIED] = MQTT_STATISTIC_DROPPED_DENIED,
    };
    if (!session->dropped) session->dropped = rt_alloc_zero(MQTT_DROP_REASONS, sizeof(uint32_t));
    if (reason == MQTT_DROP_FULL && !session->dropped[reason])
        mqtt_session_warn(session, "full inbox began to drop its oldest messages");
    if (reason == MQTT_DROP_FULL) mqtt_session_record_full(session);
    if (session->dropped[reason] < UINT32_MAX) session->dropped[reason]++;
    session->space->served->traffic.dropped += reason == MQTT_DROP_FULL || reason == MQTT_DROP_SLOW;
    mqtt_count(session->space->served->engine->server, statistics[reason], 1);
}
