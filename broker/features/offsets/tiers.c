#include "broker/features/offsets/tiers.h"

#include "broker/storage/log/managed_tiers.h"

// Returns the offset after the ledger that ends at this ordinal, but at least the log start.
static int64_t offset_after_ordinal(const struct broker_offsets *self, uint64_t ordinal,
                                    int64_t start) {
    const struct broker_segments *segments = &self->segments;
    if (ordinal <= broker_ledger_list_first(broker_offsets_spans(self))) return start;
    size_t i = broker_segments_find(segments, (struct broker_offset_point){ordinal, -1});
    int64_t offset = i < segments->count ? segments->items[i].begin.offset : segments->end.offset;
    return offset > start ? offset : start;
}

int64_t broker_offsets_local_start(const struct broker_offsets *self,
                                   const struct broker_offset_bounds *bounds) {
    return offset_after_ordinal(self, managed_ledger_tiers(self->feature.topic->log).released,
                                bounds->start);
}

int64_t broker_offsets_last_tiered(const struct broker_offsets *self,
                                   const struct broker_offset_bounds *bounds) {
    int64_t end = offset_after_ordinal(
        self, managed_ledger_tiers(self->feature.topic->log).offloaded, bounds->start);
    return end > bounds->start ? end - 1 : -1;
}

bool broker_offsets_estimate_position(const struct broker_offsets *self,
                                      const struct broker_segment *segment, int64_t offset,
                                      struct broker_offset_answer *answer) {
    struct broker_offset_point point = segment->begin;
    if (!managed_ledger_reads_tiered(self->feature.topic->log, point.ordinal + 1)) return false;
    for (const struct broker_offset_point *mark = self->marks;
         mark < self->marks + BROKER_OFFSET_MARKS; mark++) {
        if (mark->ordinal > point.ordinal && mark->ordinal < segment->end.ordinal &&
            mark->offset <= offset)
            point = *mark;
    }
    answer->ordinal = point.ordinal;
    answer->offset = point.offset;
    answer->position = broker_position_of(broker_offsets_spans(self), point.ordinal);
    return true;
}
