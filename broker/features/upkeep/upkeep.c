#include "broker/features/upkeep/upkeep.h"

#include "broker/storage/log/managed_tail.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/topic.h"

enum { TRIM_S = 120, BACKLOG_S = 60, IDLE_S = 60 };

static struct broker_upkeep *upkeep_of(const struct broker_topics *topics) {
    return rt_container_of(broker_common_of(topics, &broker_feature_upkeep), struct broker_upkeep,
                           common);
}

static void topic_periodic_check(struct broker_topic *topic) {
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_periodic_check) feature->kind->on_periodic_check(feature);
    }
    broker_topic_trim(topic);
    // Expires the caches, since no trim runs if the last ledger is deleted or a feature keeps all
    // entries.
    if (topic->state == BROKER_TOPIC_READY && topic->name.is_persistent && !topic->trimming)
        managed_caches_expire(topic->log);
}

// ROUNDS

// While UNDER_WAY_MAX trims and deletions are in progress, a round slows to one topic per step.
// That leaves room for clients in the queue of the metadata service. The round does not stop, since
// some operations may hang.
enum { TOPICS_AT_ONCE = 100, STEP_MS = 5, UNDER_WAY_MAX = 1000 };

static void round_schedule(struct broker_round *round, uint64_t seconds) {
    rt_timer_after(&round->timer, (seconds ? seconds : 1) * RT_NS_PER_S);
}

// Visits the next topics of a round, or the first of a new one.
static void round_continue(struct broker_topics *topics, struct broker_round *round,
                           void (*look_at)(struct broker_topic *topic), uint64_t pace_s) {
    struct broker_walk *walk = &round->walk;
    if (!round->is_under_way) walk->next = topics->items;
    unsigned count = topics->upkeep_count < UNDER_WAY_MAX ? TOPICS_AT_ONCE : 1;
    for (unsigned i = 0; i < count && walk->next; i++) {
        struct broker_topic *topic = walk->next;
        walk->next = topic->hh.next;
        if (topic->state == BROKER_TOPIC_READY) look_at(topic);
    }
    round->is_under_way = walk->next != NULL;
    if (round->is_under_way)
        rt_timer_after(&round->timer, STEP_MS * RT_NS_PER_MS);
    else
        round_schedule(round, pace_s);
}

static void trim_fire(struct rt_timer *timer) {
    struct broker_upkeep *self = rt_container_of(timer, struct broker_upkeep, trim.timer);
    round_continue(self->common.topics, &self->trim, topic_periodic_check, self->paces.trim_s);
}

static void backlog_fire(struct rt_timer *timer) {
    struct broker_upkeep *self = rt_container_of(timer, struct broker_upkeep, backlog.timer);
    round_continue(self->common.topics, &self->backlog, broker_backlog_check,
                   self->paces.backlog_s);
}

static void idle_fire(struct rt_timer *timer) {
    struct broker_upkeep *self = rt_container_of(timer, struct broker_upkeep, idle.timer);
    round_continue(self->common.topics, &self->idle, broker_idle_check, self->paces.idle_s);
}

void broker_upkeep_check_backlogs(struct broker_topics *topics) {
    struct broker_topic *topic, *next;
    HASH_ITER (hh, topics->items, topic, next) {
        if (topic->state == BROKER_TOPIC_READY) broker_backlog_check(topic);
    }
}

// START AND END

static void timers_cancel(struct broker_upkeep *self) {
    rt_timer_cancel(&self->trim.timer);
    rt_timer_cancel(&self->backlog.timer);
    rt_timer_cancel(&self->idle.timer);
}

void broker_upkeep_set_intervals(struct broker_topics *topics, const struct broker_paces *paces) {
    struct broker_upkeep *self = upkeep_of(topics);
    self->paces = *paces;
    timers_cancel(self);
    round_schedule(&self->trim, paces->trim_s);
    round_schedule(&self->backlog, paces->backlog_s);
    round_schedule(&self->idle, paces->idle_s);
}

static void round_init(struct broker_upkeep *self, struct broker_round *round,
                       void (*fire)(struct rt_timer *timer), const char *name) {
    rt_timer_init(&round->timer, self->common.topics->loop, fire, name);
    broker_walk_add(self->common.topics, &round->walk);
}

static void on_loop_start(struct broker_topics *topics) {
    static const struct broker_paces paces = {TRIM_S, BACKLOG_S, IDLE_S};
    struct broker_upkeep *self = RT_NEW(struct broker_upkeep);
    broker_common_add(topics, &self->common, &broker_feature_upkeep);
    round_init(self, &self->trim, trim_fire, "broker.trim");
    round_init(self, &self->backlog, backlog_fire, "broker.backlogs");
    round_init(self, &self->idle, idle_fire, "broker.idle");
    broker_upkeep_set_intervals(topics, &paces);
}

static void on_loop_stop(struct broker_common *common) {
    struct broker_upkeep *self = rt_container_of(common, struct broker_upkeep, common);
    timers_cancel(self);
    broker_walk_end(common->topics, &self->trim.walk);
    broker_walk_end(common->topics, &self->backlog.walk);
    broker_walk_end(common->topics, &self->idle.walk);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_upkeep = {
    .name = "upkeep",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_settings_change = broker_topic_log_rules_apply,
    .on_ledger_rollover = broker_topic_log_rules_apply,
};
