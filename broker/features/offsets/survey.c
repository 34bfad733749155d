#include "broker/features/offsets/survey.h"

#include <assert.h>

#include "broker/forms/offset_stamp.h"
#include "broker/forms/records.h"
#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/jumps.h"
#include "broker/features/offsets/leap.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/thinning.h"
#include "runtime/log.h"

enum {
    // A reader that begins within counted entries reads from the start of their segment. Each
    // segment takes space in the topic's record, so their size and number have limits.
    SEGMENT_BYTES_MIN = 4 << 20,
    LEDGER_SEGMENTS_MAX = 8,
    TOPIC_EXTRA_SEGMENTS_MAX = 512
};

struct broker_offset_survey {
    struct broker_offsets *offsets;
    broker_survey_done_fn *done;  // NULL: the survey is abandoned
    // The target for new segments: the topic's list, or `older`. The offsets in `older` count from
    // 0, and are shifted into place at the first stamp or at the end.
    struct broker_segments *into, older;
    bool is_floating;
    int64_t ledger;
    uint64_t last;
    int64_t floor;         // of the entries of this ledger, after a restore
    int64_t first_offset;  // from the stamp of the first entry
    uint64_t segment_entries_min, segment_entries, segment_bytes;
    bool follows_loss;
    struct managed_lookup probe;
    struct managed_scan scan;
};

int64_t broker_entry_latest_timestamp(const struct broker_entry_facts *facts) {
    // Limits decompression, since this runs on the event loop for each batch. For a larger batch
    // the publish time is used.
    struct broker_form_scratch scratch = {.pulsar_plain_max = 16 << 20};
    int64_t timestamp = broker_form_max_timestamp(&scratch, &facts->parts);
    broker_form_scratch_fini(&scratch);
    return timestamp < 0 ? -1 : timestamp;
}

static struct broker_offset_survey *survey_of(struct managed_scan *scan) {
    return rt_container_of(scan, struct broker_offset_survey, scan);
}

// Whether the survey is abandoned, the topic closes, or the ledger was trimmed.
static bool is_survey_obsolete(const struct broker_offset_survey *self) {
    return !self->done || self->offsets->feature.topic->state == BROKER_TOPIC_CLOSING ||
           !broker_ledger_list_find(broker_offsets_spans(self->offsets), self->ledger);
}

static rt_err older_segments_prepend(struct broker_offset_survey *self) {
    struct broker_segments *segments = &self->offsets->segments, *older = &self->older;
    int64_t ceiling = broker_segments_begin(segments).offset;
    if (self->is_floating) broker_segments_shift(older, ceiling - older->end.offset);
    if (broker_segments_begin(older).offset < 0) return RT_ETOOBIG;
    broker_segments_end_at(older, ceiling);
    broker_segments_prepend(segments, older);
    return RT_OK;
}

static void counting_end(struct broker_offset_survey *self, rt_err err) {
    struct broker_offsets *offsets = self->offsets;
    broker_survey_done_fn *done = self->done;
    if (!err && self->into == &self->older && !is_survey_obsolete(self))
        err = older_segments_prepend(self);
    broker_segments_fini(&self->older);
    rt_free(self);
    if (done) {
        offsets->survey = NULL;
        done(offsets, err);
    }
    broker_topic_drop(offsets->feature.topic);
}

// Called when the next entry has a stamp with this offset, which overrides what was assumed so far.
static void segments_align_to_stamp(struct broker_offset_survey *self, int64_t offset) {
    if (self->is_floating) broker_segments_shift(self->into, offset - self->into->end.offset);
    self->is_floating = false;
    if (self->into != &self->older) (void)broker_jumps_record(self->offsets, offset);
    if (offset < self->into->end.offset) broker_segments_end_at(self->into, offset);
}

// COUNTING

// An entry from after a restore begins at the floor, also if it has no stamp. Returns true if that
// leaves a gap.
static bool restore_floor_apply(struct broker_offset_survey *self) {
    struct broker_offsets *offsets = self->offsets;
    const int64_t floor = self->floor;
    if (floor <= self->into->end.offset) return false;
    (void)broker_jumps_record(offsets, floor);
    broker_segments_end_at(self->into, floor);
    offsets->is_unrecorded = true;
    return true;
}

static void entry_count(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_offset_survey *self = survey_of(scan);
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    bool is_decoded = !broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    bool has_stamp = is_decoded && broker_offset_stamp_read(&facts.parts, &stamp);
    if (has_stamp) segments_align_to_stamp(self, stamp.offset);
    if (is_decoded)
        broker_chunk_ranges_record(self->offsets, broker_tied_chunk_of(&facts), entry->ordinal);
    const bool has_leaped = is_decoded && !has_stamp && restore_floor_apply(self);
    int64_t end = has_stamp ? stamp.offset : self->into->end.offset;
    if (is_decoded) end += broker_offsets_taken(&facts, has_stamp ? &stamp : NULL);
    bool is_full = !has_stamp && self->segment_bytes >= SEGMENT_BYTES_MIN &&
                   self->segment_entries >= self->segment_entries_min;
    int64_t bound = is_decoded ? broker_entry_latest_timestamp(&facts) : -1;
    if (has_stamp && stamp.timestamp_bound > bound) bound = stamp.timestamp_bound;
    const struct broker_segment more = {.ledger = self->ledger,
                                        .end = {entry->ordinal, end},
                                        .timestamp_bound = bound,
                                        .is_counted = !has_stamp};
    // Starts a new segment after a possible gap, as from an earlier scan: a gap may only end a
    // segment.
    broker_segments_extend(self->into, more,
                           is_full || has_leaped || self->follows_loss || !self->segment_entries);
    if (is_full) self->segment_bytes = self->segment_entries = 0;
    self->segment_bytes += entry->payload.size;
    self->segment_entries++;
    self->follows_loss = false;
}

// Skips offsets for newer entries that are lost, because clients may already know them.
static bool lost_entries_count(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_offset_survey *self = survey_of(scan);
    struct broker_offset_point end = self->into->end;
    const uint64_t gone = gap.last;
    if (gap.cause == RT_EUNSUPPORTED) return false;
    // A ledger that was dropped before the topic got offsets never had any.
    bool is_thinned = managed_ledger_thinned_upto(self->offsets->feature.topic->log, gone) != 0;
    if (self->into != &self->older && !is_thinned) {
        end.offset += (int64_t)(gone - end.ordinal) * BROKER_ENTRY_OFFSETS_MAX;
        self->offsets->is_unrecorded = true;
    }
    if (!self->follows_loss && !is_thinned)
        rt_log_error("broker", "lost or damaged entries leave a gap in the offsets topic=%s",
                     self->offsets->feature.topic->full);
    end.ordinal = gone;
    const struct broker_segment more = {
        .ledger = self->ledger, .end = end, .timestamp_bound = -1, .is_counted = true};
    broker_segments_extend(self->into, more, false);
    self->follows_loss = true;
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    return is_survey_obsolete(survey_of(scan));
}

static void on_entries_counted(struct managed_scan *scan, rt_err err) {
    counting_end(survey_of(scan), is_canceled(scan) ? RT_OK : err);
}

static const struct managed_scan_calls scan_calls = {.on_entry = entry_count,
                                                     .on_gap = lost_entries_count,
                                                     .is_canceled = is_canceled,
                                                     .on_done = on_entries_counted};

// THE FIRST AND THE LAST ENTRY

static void on_stamp_probed(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct broker_offset_survey *self = rt_container_of(lookup, struct broker_offset_survey, probe);
    const struct broker_topic *topic = self->offsets->feature.topic;
    uint64_t first = self->into->end.ordinal + 1;
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    if (is_survey_obsolete(self)) return counting_end(self, RT_OK);
    if (answer->outcome == MANAGED_FAILED || answer->err == RT_EUNSUPPORTED)
        return counting_end(self, answer->err);
    if (!answer->entry || broker_entry_facts(rt_slice_bytes(answer->entry->payload), &facts) ||
        !broker_offset_stamp_read(&facts.parts, &stamp)) {
        if (topic->state == BROKER_TOPIC_LOADING) return counting_end(self, RT_EAGAIN);
        return managed_scan_start(&self->scan, topic->log, first, self->last, &scan_calls);
    }
    if (answer->ordinal == first) self->first_offset = stamp.offset;
    if (answer->ordinal < self->last)
        return managed_lookup_start(lookup, topic->log, self->last, on_stamp_probed);
    if (stamp.follows_chunk && !managed_ledger_is_shadow(topic->log))
        broker_chunk_ranges_assume_open(self->offsets, first - 1, stamp.follows_copied_chunk);
    const struct broker_segment all = {
        .ledger = self->ledger,
        .end = {self->last, stamp.offset + broker_offsets_taken(&facts, &stamp)},
        .timestamp_bound = stamp.timestamp_bound};
    segments_align_to_stamp(self, self->first_offset);
    // Markers without an offset stay below the floor, so the jump may lie between the two entries.
    const int64_t floor = broker_leap_floor(topic);
    if (self->into != &self->older && stamp.offset >= floor)
        (void)broker_jumps_record(self->offsets, floor);
    broker_segments_extend(self->into, all, false);
    counting_end(self, RT_OK);
}

static struct broker_offset_survey *survey_new(struct broker_offsets *offsets, uint64_t ordinal,
                                               broker_survey_done_fn *done) {
    const struct broker_ledger_list *spans = broker_offsets_spans(offsets);
    const struct broker_ledger_span *span =
        broker_ledger_list_find(spans, broker_position_of(spans, ordinal).ledger);
    assert(span && !offsets->survey);
    size_t segments = 1 + TOPIC_EXTRA_SEGMENTS_MAX / spans->count;
    if (segments > LEDGER_SEGMENTS_MAX) segments = LEDGER_SEGMENTS_MAX;
    offsets->survey = RT_NEW(struct broker_offset_survey);
    *offsets->survey =
        (struct broker_offset_survey){.offsets = offsets,
                                      .done = done,
                                      .older = {.end = {.ordinal = span->before}},
                                      .ledger = span->ledger,
                                      .last = span->before + span->entries,
                                      .segment_entries_min = span->entries / segments};
    broker_topic_hold(offsets->feature.topic);
    return offsets->survey;
}

void broker_offsets_count_newer(struct broker_offsets *self, broker_survey_done_fn *done) {
    uint64_t first = self->segments.end.ordinal + 1;
    struct broker_offset_survey *survey = survey_new(self, first, done);
    survey->into = &self->segments;
    survey->floor = broker_leap_floor_of_ledger(self->feature.topic, survey->ledger);
    managed_lookup_start(&survey->probe, self->feature.topic->log, first, on_stamp_probed);
}

void broker_offsets_count_older(struct broker_offsets *self, broker_survey_done_fn *done) {
    uint64_t last = broker_segments_begin(&self->segments).ordinal;
    struct broker_offset_survey *survey = survey_new(self, last, done);
    survey->into = &survey->older;
    survey->is_floating = true;
    survey->last = last;
    managed_lookup_start(&survey->probe, self->feature.topic->log, survey->older.end.ordinal + 1,
                         on_stamp_probed);
}

void broker_offsets_count_abandon(struct broker_offsets *self) {
    if (self->survey) self->survey->done = NULL;
    self->survey = NULL;
}
