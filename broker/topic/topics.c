// The table of all topics of a loop, and the tasks for all of them.
#include "broker/topic/departures.h"
#include "broker/topic/topic.h"

static void reconfigure(struct broker_topic *topic, const struct broker_namespace *space) {
    struct broker_settings settings = space->settings;
    broker_topic_override_settings(topic, &settings);
    broker_topic_configure(topic, &settings);
}

// Applies changed policies of a namespace to its loaded topics.
static void on_space_changed(struct broker_namespaces *spaces,
                             const struct broker_namespace *space) {
    struct broker_topics *topics = rt_container_of(spaces, struct broker_topics, spaces);
    struct broker_topic *topic, *next;
    HASH_ITER (hh, topics->items, topic, next) {
        struct rt_bytes name = broker_name_namespace(&topic->name);
        if (!rt_bytes_equal(name, rt_bytes_of(space->name))) continue;
        if (topic->state == BROKER_TOPIC_LOADING && topic->loading)
            topic->loading->is_outdated = true;
        if (topic->state != BROKER_TOPIC_READY) continue;
        if (broker_namespace_is_of_other_clusters(spaces, &topic->name))
            broker_topic_close(topic);
        else
            reconfigure(topic, space);
    }
}

static void stats_fire(struct rt_timer *timer) {
    enum { TOPICS_AT_ONCE = 2000, STEP_MS = 1 };
    struct broker_topics *topics = rt_container_of(timer, struct broker_topics, stats);
    struct broker_walk *walk = &topics->stats_walk;
    topics->wall_offset_ns =
        rt_machine_wall_ns(rt_loop_machine(topics->loop)) - rt_loop_clock(topics->loop);
    if (!topics->is_ticking) walk->next = topics->items;
    for (unsigned i = 0; i < TOPICS_AT_ONCE && walk->next; i++, walk->next = walk->next->hh.next)
        broker_stats_tick(walk->next);
    topics->is_ticking = walk->next != NULL;
    uint64_t pause_ms = topics->is_ticking ? STEP_MS : BROKER_STATS_INTERVAL_MS;
    rt_timer_after(timer, pause_ms * RT_NS_PER_MS);
}

void broker_topics_init(struct broker_topics *topics, struct broker_storage *storage,
                        const struct broker_feature_kind *const *features) {
    *topics = (struct broker_topics){.loop = storage->context.loop,
                                     .storage = storage,
                                     .features = features,
                                     .released = broker_topic_on_last_hold_dropped,
                                     .size_log_limit.burst = 1};
    managed_options_init(&topics->options);
    broker_namespaces_init(&topics->spaces, topics->loop, &storage->access);
    broker_settings_init(&topics->spaces.settings);
    topics->spaces.changed = on_space_changed;
    topics->options.pending_bytes_max = SIZE_MAX / 2;  // connections have limits instead
    rt_list_init(&topics->gap_sources);
    for (; *features; features++) {
        if ((*features)->on_loop_start) (*features)->on_loop_start(topics);
    }
    broker_bundle_loads_init(topics);
    broker_departures_init(topics);
    rt_timer_init(&topics->stats, topics->loop, stats_fire, "broker.stats");
    broker_walk_add(topics, &topics->stats_walk);
    stats_fire(&topics->stats);
}

void broker_topics_close(struct broker_topics *topics, struct rt_task *closed) {
    struct broker_topic *topic, *next;
    broker_commons_stop(topics);
    rt_timer_cancel(&topics->stats);
    broker_walk_end(topics, &topics->stats_walk);
    topics->closed = closed;
    topics->is_closing = true;
    broker_bundle_loads_close(topics);
    broker_departures_close(topics);
    HASH_ITER (hh, topics->items, topic, next) broker_topic_close(topic);
    broker_topics_close_if_idle(topics);
}
