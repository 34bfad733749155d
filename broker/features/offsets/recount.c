#include "broker/features/offsets/recount.h"

#include "broker/features/offsets/state.h"
#include "broker/storage/log/readers/scan.h"

struct recount {
    struct broker_topic *topic;
    struct broker_offset_point next;  // its offset falls with each entry that is counted
    int64_t offset_min;
    struct managed_scan scan;
    broker_recount_done_fn *done;
    void *context;
};

uint64_t broker_offsets_last_lost(const struct broker_topic *topic, const struct managed_read *read,
                                  rt_err err) {
    if (err == RT_ENOTFOUND && read->gone >= read->first) return read->gone;
    return err == RT_ECORRUPT && topic->topics->skips_lost ? read->first : 0;
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct recount *self = rt_container_of(scan, struct recount, scan);
    struct broker_entry_facts facts;
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        self->next.offset -= broker_offsets_taken(&facts, NULL);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct recount *self = rt_container_of(scan, struct recount, scan);
    if (gap.cause != RT_ENOTFOUND && (gap.cause != RT_ECORRUPT || !self->topic->topics->skips_lost))
        return false;
    if (gap.first == self->next.ordinal + 1)
        self->next.ordinal = gap.last;  // nothing is counted yet
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    return rt_container_of(scan, struct recount, scan)->topic->state != BROKER_TOPIC_READY;
}

// Applies a minimum, since an entry that was lost when the segment was made may be back, but has no
// offsets in it.
static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct recount *self = rt_container_of(scan, struct recount, scan);
    if (self->next.offset < self->offset_min) self->next.offset = self->offset_min;
    self->done(self->context, is_canceled(scan) ? RT_EAGAIN : err, self->next);
    rt_free(self);
}

static const struct managed_scan_calls scan_calls = {
    .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_scanned};

bool broker_offsets_recount(struct broker_topic *topic, struct broker_offset_point loss,
                            broker_recount_done_fn *done, void *context) {
    const struct broker_segments *segments = &broker_offsets_of(topic)->segments;
    size_t i = broker_segments_find(segments, (struct broker_offset_point){loss.ordinal, -1});
    const struct broker_segment *segment = i < segments->count ? &segments->items[i] : NULL;
    if (!segment || !segment->is_counted || segment->begin.ordinal >= loss.ordinal) return false;
    struct recount *self = RT_NEW(struct recount);
    *self = (struct recount){.topic = topic,
                             .next = {loss.ordinal, segment->end.offset},
                             .offset_min = loss.offset,
                             .done = done,
                             .context = context};
    managed_scan_start(&self->scan, topic->log, loss.ordinal + 1, segment->end.ordinal,
                       &scan_calls);
    return true;
}
