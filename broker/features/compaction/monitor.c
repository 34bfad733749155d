// Finds topics whose backlog exceeds the threshold, and runs one compaction of the loop at a time,
// because each needs much memory.
#include "broker/features/compaction/cleanup_policy.h"
#include "broker/topic/log_rules.h"
#include "runtime/log.h"

enum {
    INTERVAL_S = 60,
    POLICY_INTERVAL_MAX_S = 10,
    TOPICS_AT_ONCE = 1000,
    STEP_MS = 5,
    KEY_MB = 128
};

struct monitor {
    struct broker_common common;
    struct rt_timer timer;
    struct broker_walk walk;
    bool is_under_way;  // a round over all topics
    uint64_t interval_s;
    size_t key_bytes_max;
    struct broker_compaction *current;  // NULL: no compaction is under way
    struct rt_list waiting;             // struct broker_compaction
    struct rt_task task;
    bool is_starting;  // `task` is scheduled
    bool is_stopped;
};

// Returns NULL if the loop is being closed.
static struct monitor *monitor_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_compaction);
    return common ? rt_container_of(common, struct monitor, common) : NULL;
}

// THE QUEUE

static void next_compaction_run(struct rt_task *task) {
    struct monitor *self = rt_container_of(task, struct monitor, task);
    struct broker_topics *topics = self->common.topics;
    self->is_starting = false;
    if (self->is_stopped) {
        rt_free(self);
    } else if (!self->current && !rt_list_is_empty(&self->waiting)) {
        self->current = rt_container_of(self->waiting.next, struct broker_compaction, queued);
        rt_list_remove(&self->current->queued);
        broker_compaction_begin_turn(self->current);
    }
    broker_topics_drop(topics);
}

static void next_compaction_schedule(struct monitor *self) {
    if (self->is_starting || self->current || rt_list_is_empty(&self->waiting)) return;
    self->is_starting = true;
    broker_topics_hold(self->common.topics);
    rt_task_init(&self->task, next_compaction_run, "broker.compactions");
    rt_defer(self->common.topics->loop, &self->task);
}

void broker_compaction_queue(struct broker_compaction *compaction) {
    struct monitor *self = monitor_of(compaction->feature.topic->topics);
    rt_list_push_back(&self->waiting, &compaction->queued);
    next_compaction_schedule(self);
}

void broker_compaction_unqueue(struct broker_compaction *compaction) {
    struct monitor *self = monitor_of(compaction->feature.topic->topics);
    rt_list_remove(&compaction->queued);
    if (!self) return;
    if (self->current == compaction) self->current = NULL;
    next_compaction_schedule(self);
}

// CLEANUP.POLICY

// Whether the cursor is left over from an earlier policy. It would keep the log for ever.
static bool has_stale_cursor(const struct broker_compaction *compaction) {
    const struct broker_topic *topic = compaction->feature.topic;
    if (!compaction->cursor || !broker_topic_is_read_by_offset(topic)) return false;
    return compaction->replaces_log || (compaction->named < 0 && !topic->settings.compaction_bytes);
}

void broker_compaction_follow_policy(struct broker_compaction *compaction) {
    const struct monitor *self = monitor_of(compaction->feature.topic->topics);
    if (!self || rt_timer_is_armed(&compaction->cleanup_check)) return;
    if (!broker_cleanup_is_on(compaction->feature.topic) && !has_stale_cursor(compaction)) return;
    uint64_t interval_s =
        self->interval_s < POLICY_INTERVAL_MAX_S ? self->interval_s : POLICY_INTERVAL_MAX_S;
    rt_timer_after(&compaction->cleanup_check, interval_s * RT_NS_PER_S);
}

static void stale_cursor_delete(struct broker_compaction *compaction) {
    if (!has_stale_cursor(compaction) || compaction->cursor->consumer_count ||
        compaction->cursor->is_fenced)
        return;
    if (compaction->replaces_log && !broker_cleanup_has_expired(compaction)) return;
    if (compaction->replaces_log)
        rt_log_info("broker", "compacted messages deleted by retention topic=%s",
                    compaction->feature.topic->full);
    broker_topic_unsubscribe(compaction->cursor, NULL);
}

void broker_compaction_check_policy(struct rt_timer *cleanup_check) {
    struct broker_compaction *compaction =
        rt_container_of(cleanup_check, struct broker_compaction, cleanup_check);
    struct broker_topic *topic = compaction->feature.topic;
    if (topic->state != BROKER_TOPIC_READY || !monitor_of(topic->topics)) return;
    broker_compaction_follow_policy(compaction);
    if (compaction->stats.status == BROKER_COMPACTION_RUNNING) return;
    if (!broker_cleanup_is_on(topic)) return stale_cursor_delete(compaction);
    broker_topic_log_rules_apply(topic);  // closes a ledger that has become too old
    compaction->is_scheduled = broker_cleanup_is_due(compaction) && !broker_compaction_start(topic);
}

// THRESHOLDS

static void round_continue(struct rt_timer *timer) {
    struct monitor *self = rt_container_of(timer, struct monitor, timer);
    if (!self->is_under_way) self->walk.next = self->common.topics->items;
    for (unsigned i = 0; i < TOPICS_AT_ONCE && self->walk.next; i++) {
        struct broker_topic *topic = self->walk.next;
        self->walk.next = topic->hh.next;
        if (broker_compaction_is_due(topic))
            RT_IGNORE(broker_compaction_start(topic));  // fails if the topic is being closed
    }
    self->is_under_way = self->walk.next != NULL;
    rt_timer_after(&self->timer,
                   self->is_under_way ? STEP_MS * RT_NS_PER_MS : self->interval_s * RT_NS_PER_S);
}

void broker_compaction_configure(struct broker_topics *topics, uint64_t interval_s,
                                 size_t key_bytes_max) {
    struct monitor *self = monitor_of(topics);
    self->interval_s = interval_s ? interval_s : 1;
    self->key_bytes_max = key_bytes_max;
    rt_timer_after(&self->timer, self->interval_s * RT_NS_PER_S);
}

size_t broker_compaction_key_bytes(const struct broker_topics *topics) {
    return monitor_of(topics)->key_bytes_max;
}

void broker_compaction_monitor_start(struct broker_topics *topics) {
    struct monitor *self = RT_NEW(struct monitor);
    broker_common_add(topics, &self->common, &broker_feature_compaction);
    rt_list_init(&self->waiting);
    rt_timer_init(&self->timer, topics->loop, round_continue, "broker.compactions");
    broker_walk_add(topics, &self->walk);
    broker_compaction_configure(topics, INTERVAL_S, (size_t)KEY_MB << 20);
}

void broker_compaction_monitor_stop(struct broker_common *common) {
    struct monitor *self = rt_container_of(common, struct monitor, common);
    rt_timer_cancel(&self->timer);
    broker_walk_end(common->topics, &self->walk);
    while (rt_list_pop_front(&self->waiting)) continue;
    self->is_stopped = true;
    if (!self->is_starting) rt_free(self);  // else its task does
}
