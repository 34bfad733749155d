// The sessions as a part of their shard: replay, start, checkpoints and close.
#include "broker/listeners/mqtt/groups/groups.h"
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/machine.h"

enum { LOG_LINES_PER_S = 2 };

static const struct mqtt_sessions_host host = {.begin_record = mqtt_record_begin,
                                               .begin_image = mqtt_image_begin,
                                               .end_record = mqtt_record_end,
                                               .find_payload = mqtt_payload_find,
                                               .drop_payload = mqtt_payload_drop,
                                               .hold_group = mqtt_group_hold,
                                               .drop_group = mqtt_group_drop};

static void gauge_update_by_difference(const struct mqtt_engine *engine,
                                       enum mqtt_statistic statistic, uint64_t from, uint64_t to) {
    if (from != to) mqtt_count(engine->server, statistic, (int64_t)(to - from));
}

static void gauges_set(struct mqtt_engine *engine, struct mqtt_session_counts counts) {
    struct mqtt_session_counts last = engine->reported;
    gauge_update_by_difference(engine, MQTT_STATISTIC_SESSIONS, last.sessions, counts.sessions);
    gauge_update_by_difference(engine, MQTT_STATISTIC_SUBSCRIPTIONS, last.subscriptions,
                               counts.subscriptions);
    gauge_update_by_difference(engine, MQTT_STATISTIC_INBOX_MESSAGES, last.items, counts.items);
    engine->reported = counts;
}

static void gauges_update(struct mqtt_engine *engine) {
    const struct mqtt_sessions *sessions = &engine->sessions;
    struct mqtt_session_counts counts = {.sessions = sessions->count,
                                         .items = sessions->item_count};
    for (const struct mqtt_space *space = sessions->spaces; space; space = space->hh.next) {
        counts.subscriptions += space->counts.subscriptions;
        if (!space->served) continue;
        mqtt_space_charge(space->served);
        mqtt_space_hold_storage(space->served);
        mqtt_routing_update(space->served);
    }
    gauges_set(engine, counts);
}

static void *part_open(struct mqtt_shard *shard) {
    struct mqtt_engine *engine = RT_NEW(struct mqtt_engine);
    engine->shard = shard;
    engine->server = shard->shards->server;
    engine->settings = engine->server->settings;
    engine->loaded.entry = mqtt_shard_last_entry(shard);
    engine->log_limit.burst = LOG_LINES_PER_S;
    engine->sessions =
        (struct mqtt_sessions){.host = &host, .shard = shard, .slots_max = MQTT_SESSION_SLOTS_MAX};
    rt_machine_entropy(rt_loop_machine(shard->loop), &engine->sessions.seed,
                       sizeof(engine->sessions.seed));
    rt_list_init(&engine->storing);
    rt_list_init(&engine->standby_states);
    return engine;
}

static rt_err part_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct mqtt_engine *engine = state;
    if (type == MQTT_STANDBY_STATE_RECORD) return mqtt_migration_apply(engine, body);
    return mqtt_sessions_apply(&engine->sessions, type, body);
}

// The size of the next message is not known, so the bytes need only be near their limit.
static bool inbox_is_full(const struct mqtt_settings *settings, const struct mqtt_inbox *inbox) {
    return inbox->count >= settings->inbox_messages_max ||
           inbox->bytes > (uint64_t)settings->inbox_bytes_max / 100 * 99;
}

static void part_start(void *state) {
    struct mqtt_engine *engine = state;
    struct mqtt_sessions *sessions = &engine->sessions;
    engine->loaded.life_ms = mqtt_engine_wall_ms(engine);
    mqtt_migration_start(engine);
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        struct mqtt_session *session = sessions->slots[slot];
        if (!session) continue;
        mqtt_space_start_serving(engine, session->space);
        if (engine->shard->is_rolled_back) mqtt_session_recover_ids(engine, session);
        mqtt_session_init_timer(engine, session);
        mqtt_session_schedule(engine, session);
        mqtt_session_review_owner(session);
        if (inbox_is_full(engine->settings, &session->inbox)) mqtt_session_record_full(session);
        if (!engine->settings->drops_when_full) mqtt_delivering_watch_quota(engine, session);
    }
    if (sessions->broadcast.space) mqtt_space_start_serving(engine, sessions->broadcast.space);
    mqtt_gaps_start(engine);
    mqtt_attachments_start(engine);
    mqtt_routing_start(engine);
    gauges_update(engine);
}

static bool part_write_images(void *state, bool is_first_step) {
    struct mqtt_engine *engine = state;
    struct mqtt_sessions *sessions = &engine->sessions;
    if (is_first_step) {
        engine->image_slot = 0;
        engine->image_end = sessions->slot_count;
        mqtt_image_write_broadcast(sessions);
        mqtt_migration_write_images(engine);
    }
    while (engine->image_slot < engine->image_end &&
           !mqtt_shard_checkpoint_step_is_full(engine->shard)) {
        const struct mqtt_session *session = sessions->slots[engine->image_slot++];
        if (session) mqtt_image_write_session(sessions, session);
    }
    return engine->image_slot == engine->image_end;
}

static void on_batch_stored(void *state) {
    struct mqtt_engine *engine = state;
    rt_list_each_safe (node, &engine->storing) {
        mqtt_attachment_wake(rt_container_of(node, struct mqtt_attachment, queue_link));
    }
    gauges_update(engine);
}

static void engine_stop(struct mqtt_engine *engine) {
    const struct mqtt_sessions *sessions = &engine->sessions;
    mqtt_gaps_close(engine);
    mqtt_routing_close(engine);
    mqtt_attachments_close(engine);
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        if (sessions->slots[slot]) rt_timer_cancel(&sessions->slots[slot]->timer);
    }
    for (struct mqtt_space *space = sessions->spaces; space; space = space->hh.next) {
        if (space->served) mqtt_space_stop_serving(space->served);
    }
}

static void part_close(void *state) {
    struct mqtt_engine *engine = state;
    mqtt_migration_close(engine);
    if (engine->links) engine_stop(engine);
    gauges_set(engine, (struct mqtt_session_counts){0});
    mqtt_sessions_fini(&engine->sessions);
    rt_buf_fini(&engine->text);
    rt_free(engine);
}

const struct mqtt_part_kind mqtt_sessions_part = {.open = part_open,
                                                  .apply = part_apply,
                                                  .start = part_start,
                                                  .write_images = part_write_images,
                                                  .stored = on_batch_stored,
                                                  .close = part_close};
