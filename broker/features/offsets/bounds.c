// The log start, the last stable offset and the high watermark of a topic.
#include "broker/features/offsets/paged.h"
#include "broker/features/offsets/state.h"
#include "broker/features/offsets/walk.h"

// THE LAST STABLE OFFSET. The transaction buffer knows the ordinal of the oldest open transaction,
// and a walk finds its offset.

struct broker_stable_search {
    struct broker_offset_walk walk;
    struct broker_offsets *offsets;
    int64_t found;  // -1: nothing yet
};

static bool last_stable_search_visit(struct broker_offset_walk *walk,
                                     const struct broker_walked_entry *entry) {
    rt_container_of(walk, struct broker_stable_search, walk)->found = entry->offset;
    return false;
}

static void last_stable_offset_set(struct broker_offsets *self, struct broker_offset_point point) {
    self->stable = point;
    self->has_stable = true;
}

static void on_last_stable_search_step(struct broker_offset_walk *walk, rt_err err) {
    struct broker_stable_search *search = rt_container_of(walk, struct broker_stable_search, walk);
    struct broker_offsets *self = search->offsets;
    struct broker_topic *topic = walk->topic;
    if (topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (!err && search->found < 0 && broker_offset_walk_step(walk, UINT64_MAX, 1)) return;
    if (search->found < 0) search->found = self->segments.end.offset;
    if (!err && (!self->has_stable || walk->from.ordinal >= self->stable.ordinal))
        last_stable_offset_set(self,
                               (struct broker_offset_point){walk->from.ordinal, search->found});
    self->stable_search = NULL;
    rt_free(search);
    if (!err) broker_topic_wake(topic);
    if (err && topic->state == BROKER_TOPIC_READY) broker_topic_retry(topic);
    broker_topic_drop(topic);
}

static void last_stable_offset_update(struct broker_offsets *self) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_offset_point begin = broker_segments_begin(&self->segments);
    uint64_t last = broker_offsets_last_stable(self);
    if (last == self->segments.end.ordinal) return last_stable_offset_set(self, self->segments.end);
    if (last < self->stable.ordinal) self->has_stable = false;
    if ((self->has_stable && self->stable.ordinal == last) || self->stable_search) return;
    if (last < begin.ordinal && broker_offsets_lack_start(self)) return;
    if (last <= begin.ordinal)
        return last_stable_offset_set(self, (struct broker_offset_point){last, begin.offset});
    struct broker_stable_search *search = RT_NEW(struct broker_stable_search);
    *search = (struct broker_stable_search){.walk = {.topic = topic,
                                                     .from = {last, -1},
                                                     .visit = last_stable_search_visit,
                                                     .done = on_last_stable_search_step},
                                            .offsets = self,
                                            .found = -1};
    if (!broker_offset_walk_step(&search->walk, UINT64_MAX, 1)) return rt_free(search);
    self->stable_search = search;
    broker_topic_hold(topic);
}

// BOUNDS

// Returns whether open transactions are still being recovered, or the compacted ledger is being
// opened. Finds out by asking whether these features would pause a subscription at the topic's end.
static bool is_recovering(struct broker_topic *topic) {
    for (const struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind != &broker_feature_transactions &&
            feature->kind != &broker_feature_compaction)
            continue;
        struct broker_place place = {0};
        const struct broker_subscription reader = {
            .topic = topic,
            .next = UINT64_MAX,
            .place = broker_offsets_are_compacted(topic) ? &place : NULL};
        if (feature->kind->is_dispatch_paused(feature, &reader)) return true;
    }
    return false;
}

// If entries without stamps begin at a restore's offset floor, the log starts at the gap before
// them.
static int64_t first_offset_of(const struct broker_offsets *self) {
    const int64_t first = broker_segments_begin(&self->segments).offset;
    size_t count = 0;
    if (!broker_offsets_floor(self->feature.topic)) return first;
    const struct broker_offset_jump *jumps = broker_offsets_jumps(self->feature.topic, &count);
    for (size_t i = 0; i < count; i++) {
        if (jumps[i].to == first) return jumps[i].from;
    }
    return first;
}

static int64_t log_start_offset_of(const struct broker_offsets *self) {
    int64_t start = first_offset_of(self);
    if (self->deleted_below >= start) return self->deleted_below;
    if (broker_offsets_lack_start(self)) return -1;
    return broker_offsets_are_compacted(self->feature.topic) ? self->deleted_below : start;
}

bool broker_offsets_bounds(struct broker_topic *topic, struct broker_offset_bounds *bounds) {
    struct broker_offsets *self = broker_offsets_of(topic);
    if (!self || !self->is_known || topic->state != BROKER_TOPIC_READY || is_recovering(topic))
        return false;
    broker_offsets_forget_trimmed(self);
    last_stable_offset_update(self);
    if (!self->has_stable) return false;
    bounds->start = log_start_offset_of(self);
    bounds->stable = self->stable.offset > bounds->start ? self->stable.offset : bounds->start;
    bounds->end = self->segments.end.offset;
    return true;
}

int64_t broker_offsets_floor(const struct broker_topic *topic) {
    const struct broker_offsets *self = broker_offsets_of(topic);
    return self ? self->floor : 0;
}

bool broker_offset_is_uncounted(const struct broker_topic *topic, int64_t offset) {
    const struct broker_offsets *self = broker_offsets_of(topic);
    return log_start_offset_of(self) < 0 && offset < broker_segments_begin(&self->segments).offset;
}
