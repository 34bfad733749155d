#include "broker/parts/offsets/recount.h"

#include "broker/parts/offsets/state.h"

enum { READ_COUNT_MAX = 1000, READ_BYTES_MAX = 1 << 20 };

struct recount {
    struct broker_topic *topic;
    struct broker_offset_point next;  // its offset falls with each entry that is counted
    int64_t offset_min;
    uint64_t passed, last;
    struct managed_read read;
    broker_recount_done_fn *done;
    void *context;
};

uint64_t broker_offsets_last_lost(const struct broker_topic *topic, const struct managed_read *read,
                                  rt_err err) {
    if (err == RT_ENOTFOUND && read->gone >= read->first) return read->gone;
    return err == RT_ECORRUPT && topic->topics->skips_lost ? read->first : 0;
}

// An entry that was lost when the segment was made may be back, and has no room in it.
static void recount_end(struct recount *self, rt_err err) {
    if (self->next.offset < self->offset_min) self->next.offset = self->offset_min;
    managed_read_fini(&self->read);
    self->done(self->context, err, self->next);
    rt_free(self);
}

static void on_read(struct managed_read *read, rt_err err);

static void entries_read(struct recount *self, unsigned count) {
    uint64_t left = self->last - self->passed;
    if (!left) return recount_end(self, RT_OK);
    managed_read_fini(&self->read);
    self->read = (struct managed_read){.first = self->passed + 1,
                                       .count_max = left < count ? (unsigned)left : count,
                                       .size_max = READ_BYTES_MAX};
    managed_ledger_read(self->topic->log, &self->read, on_read);
}

static void loss_pass(struct recount *self, uint64_t lost) {
    bool has_counted = self->passed > self->next.ordinal;
    self->passed = lost < self->last ? lost : self->last;
    if (!has_counted) self->next.ordinal = self->passed;
}

static void on_read(struct managed_read *read, rt_err err) {
    struct recount *self = rt_container_of(read, struct recount, read);
    uint64_t lost = broker_offsets_last_lost(self->topic, read, err);
    if (self->topic->state != BROKER_TOPIC_READY) return recount_end(self, RT_EAGAIN);
    if (err && !lost) return recount_end(self, err);
    if (lost && read->count_max == 1) loss_pass(self, lost);
    for (unsigned i = 0; !err && i < read->count && i < read->count_max; i++, self->passed++) {
        struct broker_entry_facts facts;
        if (!broker_entry_facts(rt_slice_bytes(read->entries[i].payload), &facts))
            self->next.offset -= broker_offsets_taken(&facts, NULL);
    }
    entries_read(self, lost ? 1 : READ_COUNT_MAX);
}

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
                             .passed = loss.ordinal,
                             .last = segment->end.ordinal,
                             .done = done,
                             .context = context};
    entries_read(self, READ_COUNT_MAX);
    return true;
}
