#include "broker/features/offsets/walk.h"

#include <assert.h>

#include "broker/forms/offset_stamp.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/paged.h"
#include "broker/features/offsets/recount.h"
#include "broker/features/offsets/state.h"

enum { FIRST_READ_COUNT = 16, READ_COUNT_MAX = 500, SKIP_BYTES = 1 << 20, IN_LOG = -1 };

enum { PROBES_KEPT = 128 };

// The least size of a read behind a marker without an offset, since thousands may follow it.
enum { MARKER_RUN_BYTES = 16 << 10 };

// What the stamp of an entry tells a search.
struct probe {
    uint64_t ordinal;
    int64_t offset, end, timestamp_bound;
};

// The latest probes of searches by time, as a sparse time index. A probe reads a whole entry, often
// a batch of 1 MiB, and a stamp never changes.
struct broker_probes {
    unsigned count, oldest;
    struct probe items[];  // grows up to PROBES_KEPT, since most topics are searched once
};

// Exists during a step only, because most walks wait at the end of their topic.
struct broker_walk_read {
    struct broker_offset_walk *walk;
    struct managed_read read;
    uint64_t horizon;
    struct broker_segment segment;  // in the log: that of the entries
};

bool broker_offsets_are_compacted(const struct broker_topic *topic) {
    return broker_compaction_replaces_log(topic);
}

// Returns NULL if the topic has no compacted ledger, or it is not open.
static const struct broker_compaction *compaction_of(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_compaction);
    if (!feature) return NULL;
    const struct broker_compaction *self =
        rt_container_of(feature, struct broker_compaction, feature);
    return self->compacted && self->cursor ? self : NULL;
}

bool broker_walk_place_follows_compacted(const struct broker_topic *topic,
                                         const struct broker_walk_place *place, uint64_t *horizon,
                                         struct broker_walk_place *end) {
    const struct broker_compaction *compaction = compaction_of(topic);
    if (place->compacted_ledger != IN_LOG || !compaction || !compaction->compacted->count ||
        !broker_offsets_are_compacted(topic))
        return false;
    *horizon = broker_subscription_acks(compaction->cursor)->done;
    *end = (struct broker_walk_place){{(uint64_t)compaction->compacted->count, place->point.offset},
                                      compaction->compacted->id,
                                      true};
    return true;
}

bool broker_walk_place_read(struct broker_topic *topic, const struct broker_walk_place *place,
                            struct managed_read *read, managed_read_done_fn *done) {
    if (place->compacted_ledger == IN_LOG) {
        managed_ledger_read(topic->log, read, done);
        return true;
    }
    const struct broker_compaction *compaction = compaction_of(topic);
    if (!compaction || compaction->compacted->id != place->compacted_ledger) return false;
    broker_compacted_read_at(compaction->compacted, read, (int64_t)read->first - 1, done);
    return true;
}

static void walk_position_set(struct broker_offset_walk *walk, struct broker_offset_point point,
                              int64_t compacted_ledger) {
    walk->place = (struct broker_walk_place){point, compacted_ledger, true};
    walk->high = point;
    walk->probes = 0;
}

void broker_offset_walk_seek(struct broker_offset_walk *walk, int64_t offset,
                             struct broker_walk_place place) {
    assert(!walk->read);
    assert(!place.is_set || place.point.offset <= offset);
    walk->from.offset = offset;
    walk->place = place;
    walk->high = place.point;
    walk->passed_ledger = 0;
    broker_offset_walk_fini(walk);  // the held entry may lie in another segment
}

void broker_offset_walk_record_end(struct broker_offset_walk *walk) {
    const struct broker_offset_point end = broker_offsets_of(walk->topic)->segments.end;
    assert(!walk->read);
    if (!walk->place.is_set && walk->from.offset == end.offset)
        walk_position_set(walk, end, IN_LOG);
}

void broker_offset_walk_save_bookmark(const struct broker_offset_walk *walk) {
    struct broker_offsets *offsets = broker_offsets_of(walk->topic);
    if (!walk->place.is_set || walk->place.compacted_ledger != IN_LOG) return;
    offsets->marks[offsets->oldest_mark] = walk->place.point;
    offsets->oldest_mark = (offsets->oldest_mark + 1) % BROKER_OFFSET_MARKS;
}

int64_t broker_offsets_count_entry(const struct broker_topic *topic, uint64_t ordinal,
                                   const struct broker_entry_facts *facts, int64_t *next) {
    const struct broker_segments *segments = &broker_offsets_of(topic)->segments;
    size_t i = broker_segments_find(segments, (struct broker_offset_point){ordinal - 1, -1});
    struct broker_offset_stamp stamp;
    if (i < segments->count && segments->items[i].begin.ordinal == ordinal - 1)
        *next = segments->items[i].begin.offset;
    bool has_stamp = broker_offset_stamp_read(&facts->parts, &stamp);
    int64_t offset = has_stamp ? stamp.offset : *next;
    *next = offset + broker_offsets_taken(facts, has_stamp ? &stamp : NULL);
    return offset;
}

// COMPLETING A STEP

static void step_end(struct broker_walk_read *step, rt_err err) {
    struct broker_offset_walk *walk = step->walk;
    managed_read_fini(&step->read);
    rt_free(step);
    walk->read = NULL;
    walk->done(walk, err);
}

static bool seeks_time(const struct broker_offset_walk *walk) {
    return walk->timestamp_min && walk->place.compacted_ledger == IN_LOG;
}

static bool is_before_min_time(const struct broker_offset_walk *walk, int64_t timestamp_bound) {
    return seeks_time(walk) && timestamp_bound < walk->timestamp_min;
}

// Narrows the search if all entries that `outline` summarizes lie on one side of the wanted entry.
static bool probe_answer_from_outline(struct managed_read *read,
                                      const struct managed_outline *outline) {
    struct broker_walk_read *step = rt_container_of(read, struct broker_walk_read, read);
    struct broker_offset_walk *walk = step->walk;
    if (outline->offset < 0) return false;
    const struct broker_offset_point begin = {read->first - outline->before - 1, outline->offset};
    const struct broker_offset_point end = {read->first + outline->behind,
                                            outline->offset + outline->offsets};
    if (is_before_min_time(walk, outline->timestamp_bound) || end.offset <= walk->from.offset) {
        if (end.ordinal > step->segment.end.ordinal) return false;
        walk->place.point = end;
        return true;
    }
    if (is_before_min_time(walk, outline->first_timestamp_bound) ||
        begin.offset < walk->from.offset || begin.ordinal < walk->place.point.ordinal)
        return false;
    walk->high = begin;
    if (begin.offset == walk->from.offset) walk->place.point = begin;
    return true;
}

// Skips a run of unstamped entries if none is wanted.
static bool entries_skip_by_outline(struct managed_read *read,
                                    const struct managed_outline *outline) {
    struct broker_walk_read *step = rt_container_of(read, struct broker_walk_read, read);
    struct broker_offset_walk *walk = step->walk;
    if (outline->before || outline->offset >= 0 || outline->offsets < 0) return false;
    const struct broker_offset_point end = {read->first + outline->behind,
                                            walk->place.point.offset + outline->offsets};
    if (end.ordinal > step->segment.end.ordinal ||
        (end.offset > walk->from.offset && end.ordinal > walk->from.ordinal))
        return false;
    walk->place.point = end;
    return true;
}

// Returns RT_ECANCELED if the visitor stops before the entry.
static rt_err entry_visit(struct broker_walk_read *step, const struct managed_entry *stored) {
    struct broker_offset_walk *walk = step->walk;
    struct broker_walked_entry entry = {.stored = stored, .behind = walk->place};
    struct broker_offset_point *end = &entry.behind.point;
    struct broker_offset_stamp stamp;
    bool is_in_log = walk->place.compacted_ledger == IN_LOG;
    end->ordinal++;
    if (!broker_entry_facts(rt_slice_bytes(stored->payload), &entry.facts)) {
        bool has_stamp = broker_offset_stamp_read(&entry.facts.parts, &stamp);
        if (!has_stamp && !step->segment.is_counted) return RT_EUNSUPPORTED;
        entry.offset = has_stamp ? stamp.offset : end->offset;
        end->offset = entry.offset + broker_offsets_taken(&entry.facts, has_stamp ? &stamp : NULL);
        bool is_wanted = end->offset > walk->from.offset;
        if (is_in_log) {
            // An entry that was lost during the count has no offsets, even if it is readable again.
            is_wanted &= end->offset <= step->segment.end.offset;
            is_wanted &= end->ordinal > walk->from.ordinal && end->ordinal > step->horizon;
        }
        walk->passes_markers = !is_wanted && end->offset == entry.offset;
        if (is_wanted && !walk->visit(walk, &entry)) return RT_ECANCELED;
        if (is_wanted) walk->from.offset = end->offset;
    }
    walk->place = entry.behind;
    return RT_OK;
}

static void on_lost_entries_recounted(void *context, rt_err err, struct broker_offset_point next) {
    struct broker_walk_read *step = context;
    if (!err) step->walk->place.point = next;
    step_end(step, err);
}

static void read_error_handle(struct broker_walk_read *step, rt_err err) {
    struct broker_offset_walk *walk = step->walk;
    const struct broker_offset_point loss = {
        broker_offsets_last_lost(walk->topic, &step->read, err), walk->place.point.offset};
    if (walk->place.compacted_ledger != IN_LOG || !loss.ordinal) return step_end(step, err);
    walk->suspects_damage = step->read.count_max > 1;  // the next step reads the first entry alone
    if (walk->suspects_damage) return step_end(step, RT_OK);
    if (broker_offsets_recount(walk->topic, loss, on_lost_entries_recounted, step)) return;
    walk->place.point = loss.ordinal < step->segment.end.ordinal ? loss : step->segment.end;
    step_end(step, RT_OK);
}

static size_t mean_size(const struct managed_read *read) {
    size_t size = 0;
    for (unsigned i = 0; i < read->count; i++) size += read->entries[i].payload.size;
    return size / read->count;
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct broker_walk_read *step = rt_container_of(read, struct broker_walk_read, read);
    if (step->walk->topic->state != BROKER_TOPIC_READY) return step_end(step, RT_EAGAIN);
    if (err) return read_error_handle(step, err);
    step->walk->suspects_damage = false;
    if (!err && read->count) step->walk->entry_bytes = mean_size(read);
    for (unsigned i = 0; !err && i < read->count && i < read->count_max; i++)
        err = entry_visit(step, &read->entries[i]);
    step_end(step, err == RT_ECANCELED ? RT_OK : err);
}

// PROBES

static bool probe_is_too_early(const struct broker_offset_walk *walk, const struct probe *probe) {
    return is_before_min_time(walk, probe->timestamp_bound) || probe->end <= walk->from.offset;
}

// Narrows the search. Returns whether the entry may be wanted.
static bool probe_apply(struct broker_offset_walk *walk, const struct probe *probe) {
    if (probe_is_too_early(walk, probe)) {
        walk->place.point = (struct broker_offset_point){probe->ordinal, probe->end};
        return false;
    }
    walk->high = (struct broker_offset_point){probe->ordinal - 1, probe->offset};
    if (probe->offset <= walk->from.offset) walk->place.point = walk->high;
    return true;
}

static void probe_keep(struct broker_offsets *offsets, struct probe probe) {
    struct broker_probes *kept = offsets->probes ? offsets->probes : RT_NEW(struct broker_probes);
    if (kept->count < PROBES_KEPT) {
        kept = rt_realloc(kept, sizeof(*kept) + (kept->count + 1) * sizeof(probe));
        kept->items[kept->count++] = probe;
    } else {
        kept->items[kept->oldest] = probe;
        kept->oldest = (kept->oldest + 1) % PROBES_KEPT;
    }
    offsets->probes = kept;
}

// Leaves the place in front of the entry `last`, since the step must read within its segment.
static void kept_probes_apply(struct broker_offset_walk *walk, uint64_t last) {
    const struct broker_probes *kept = broker_offsets_of(walk->topic)->probes;
    for (unsigned i = 0; kept && i < kept->count; i++) {
        const struct probe *probe = &kept->items[i];
        if (probe->ordinal <= walk->place.point.ordinal || probe->ordinal > walk->high.ordinal)
            continue;
        if (probe->ordinal < last || !probe_is_too_early(walk, probe))
            (void)probe_apply(walk, probe);
    }
}

void broker_offset_walk_fini(struct broker_offset_walk *walk) {
    rt_slice_drop(&walk->probed.payload);
    walk->probed = (struct managed_entry){0};
}

// A search by time holds the earliest entry that may be wanted, so that it need not read that
// entry again when it has ended in front of it.
static rt_err time_probe_end(struct broker_walk_read *step, struct probe probe, bool is_wanted) {
    struct broker_offset_walk *walk = step->walk;
    if (walk->topic->state != BROKER_TOPIC_READY) return RT_EAGAIN;
    probe_keep(broker_offsets_of(walk->topic), probe);
    if (is_wanted) {
        broker_offset_walk_fini(walk);
        walk->probed = step->read.entries[0];
        walk->probed.payload = rt_slice_hold(walk->probed.payload);
    }
    if (walk->probed.ordinal != walk->place.point.ordinal + 1) return RT_OK;
    const rt_err err = entry_visit(step, &walk->probed);
    broker_offset_walk_fini(walk);
    return err == RT_ECANCELED ? RT_OK : err;
}

// An entry without a usable stamp counts as wanted: a walk that begins too early is only slower.
static void on_probe_read(struct managed_read *read, rt_err err) {
    struct broker_walk_read *step = rt_container_of(read, struct broker_walk_read, read);
    struct broker_offset_walk *walk = step->walk;
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    if (!err && !read->count) return step_end(step, RT_OK);
    if (err && err != RT_ECORRUPT && err != RT_ENOTFOUND) return step_end(step, err);
    if (err || broker_entry_facts(rt_slice_bytes(read->entries[0].payload), &facts) ||
        !broker_offset_stamp_read(&facts.parts, &stamp)) {
        walk->high.ordinal = read->first - 1;
        return step_end(step, RT_OK);
    }
    const struct probe probe = {read->first, stamp.offset,
                                stamp.offset + broker_offsets_taken(&facts, &stamp),
                                stamp.timestamp_bound};
    const bool is_wanted = probe_apply(walk, &probe);
    step_end(step, seeks_time(walk) ? time_probe_end(step, probe, is_wanted) : RT_OK);
}

// FINDING THE PLACE

static void walk_jump_to_nearest_bookmark(struct broker_offset_walk *walk,
                                          const struct broker_offsets *offsets,
                                          const struct broker_segment *segment) {
    for (unsigned i = 0; i < BROKER_OFFSET_MARKS; i++) {
        struct broker_offset_point mark = offsets->marks[i];
        if (mark.ordinal > walk->place.point.ordinal && mark.ordinal < segment->end.ordinal &&
            (mark.offset <= walk->from.offset || mark.ordinal <= walk->from.ordinal))
            walk->place.point = mark;
    }
}

// Moves the place into the next segment that may have a wanted entry after the ordinal `passed`,
// and returns that segment, or NULL if there is none.
static const struct broker_segment *segment_enter(struct broker_offset_walk *walk,
                                                  uint64_t passed) {
    struct broker_offsets *offsets = broker_offsets_of(walk->topic);
    struct broker_segments *segments = &offsets->segments;
    struct broker_offset_point *point = &walk->place.point;
    bool is_placed = walk->place.is_set && walk->place.compacted_ledger == IN_LOG;
    if (walk->from.ordinal > passed) passed = walk->from.ordinal;
    if (is_placed && point->ordinal > passed) passed = point->ordinal;
    broker_offsets_forget_trimmed(offsets);
    size_t i =
        broker_segments_find(segments, (struct broker_offset_point){passed, walk->from.offset});
    while (i < segments->count && walk->timestamp_min &&
           segments->items[i].timestamp_bound < walk->timestamp_min)
        i++;
    if (i == segments->count) {
        walk_position_set(walk, segments->end, IN_LOG);
        return NULL;
    }
    const struct broker_segment *segment = &segments->items[i];
    if (!is_placed || point->ordinal < segment->begin.ordinal) {
        walk_position_set(walk, segment->begin, IN_LOG);
        walk_jump_to_nearest_bookmark(walk, offsets, segment);
        if (!segment->is_counted) walk->high = segment->end;
    }
    if (point->ordinal == segment->begin.ordinal) *point = segment->begin;
    if (!segment->is_counted && point->ordinal < passed) point->ordinal = passed;
    return segment;
}

// Returns whether the walk goes on in the compacted ledger, which stands for the log up to the
// ordinal `horizon`.
static bool compacted_ledger_enter(struct broker_offset_walk *walk,
                                   const struct broker_compacted *compacted, uint64_t horizon) {
    const struct broker_walk_place *place = &walk->place;
    if (walk->passed_ledger == compacted->id + 1) return false;
    if (!place->is_set || place->compacted_ledger != compacted->id) {
        if (!place->is_set) (void)segment_enter(walk, 0);
        if (place->compacted_ledger == IN_LOG && place->point.ordinal >= horizon &&
            place->point.offset <= walk->from.offset)
            return false;
        walk_position_set(walk, (struct broker_offset_point){0, 0}, compacted->id);
        walk->high.ordinal = (uint64_t)compacted->count;
    }
    if (place->point.ordinal < (uint64_t)compacted->count) return true;
    walk->passed_ledger = compacted->id + 1;
    return false;
}

// Returns the entry that the search looks at next, or 0 if it has ended. Every second probe halves
// the range, in case the batches differ much in size.
static uint64_t probe_ordinal_choose(struct broker_offset_walk *walk) {
    struct broker_offset_point low = walk->place.point, high = walk->high;
    if (high.ordinal <= low.ordinal || (!seeks_time(walk) && low.offset >= walk->from.offset)) {
        walk->high = low;
        return 0;
    }
    uint64_t entries = high.ordinal - low.ordinal, skipped = entries / 2;
    if (!seeks_time(walk) && walk->probes++ % 2 == 0 && high.offset > walk->from.offset) {
        double share =
            (double)(walk->from.offset - low.offset) / (double)(high.offset - low.offset);
        skipped = (uint64_t)(share * (double)entries);
    }
    return low.ordinal + (skipped < entries ? skipped + 1 : entries);
}

// Estimates how many entries fit into `size`. A bookie reads ahead by the requested count, and with
// many partitions its cache drops the excess before the next read comes.
static unsigned read_count_estimate(const struct broker_offset_walk *walk, size_t size,
                                    uint64_t left) {
    uint64_t count = walk->entry_bytes ? size / walk->entry_bytes : FIRST_READ_COUNT;
    if (count > READ_COUNT_MAX) count = READ_COUNT_MAX;
    if (count > left) count = left;
    return count ? (unsigned)count : 1;
}

// Reads at most up to the entry `last` of the place's log or ledger.
static void read_start(struct broker_walk_read *step, uint64_t last, size_t size_max) {
    struct broker_offset_walk *walk = step->walk;
    if (seeks_time(walk)) kept_probes_apply(walk, last);
    struct broker_offset_point point = walk->place.point;
    uint64_t probe = probe_ordinal_choose(walk), left = last - point.ordinal;
    bool skips = step->segment.is_counted &&
                 (point.offset < walk->from.offset || point.ordinal < walk->from.ordinal);
    step->read = (struct managed_read){.first = probe ? probe : point.ordinal + 1, .count_max = 1};
    if (!probe && !walk->suspects_damage) {
        if (walk->passes_markers && size_max < MARKER_RUN_BYTES) size_max = MARKER_RUN_BYTES;
        step->read.size_max = skips ? SKIP_BYTES : size_max;
        step->read.count_max = read_count_estimate(walk, step->read.size_max, left);
    }
    step->read.is_shared = walk->is_shared && !walk->suspects_damage;
    if (walk->place.compacted_ledger == IN_LOG && (probe || skips))
        step->read.suffices = probe ? probe_answer_from_outline : entries_skip_by_outline;
    bool is_started = broker_walk_place_read(walk->topic, &walk->place, &step->read,
                                             probe ? on_probe_read : on_entries_read);
    assert(is_started);
}

// The search began in a page's summary, and continues in one of the page's segments.
static void on_summary_refined(void *context, rt_err err) {
    struct broker_walk_read *step = context;
    struct broker_offset_walk *walk = step->walk;
    const struct broker_segments *segments = &broker_offsets_of(walk->topic)->segments;
    size_t i =
        broker_segments_find(segments, (struct broker_offset_point){walk->place.point.ordinal, -1});
    if (!err && i < segments->count && walk->high.ordinal > segments->items[i].end.ordinal)
        walk->high = segments->items[i].end;
    step_end(step, walk->topic->state == BROKER_TOPIC_READY ? err : RT_EAGAIN);
}

bool broker_offset_walk_step(struct broker_offset_walk *walk, uint64_t last, size_t size_max) {
    const struct broker_compaction *compaction =
        walk->reads_compacted ? compaction_of(walk->topic) : NULL;
    uint64_t horizon = compaction ? broker_subscription_acks(compaction->cursor)->done : 0;
    const struct broker_segment *segment = NULL;
    assert(!walk->read && size_max);
    if (compaction && compacted_ledger_enter(walk, compaction->compacted, horizon)) {
        last = (uint64_t)compaction->compacted->count;
    } else {
        segment = segment_enter(walk, horizon);
        if (!segment || walk->place.point.ordinal >= last) return false;
        if (last > segment->end.ordinal) last = segment->end.ordinal;
    }
    walk->read = RT_NEW(struct broker_walk_read);
    walk->read->walk = walk;
    walk->read->horizon = horizon;
    if (segment) walk->read->segment = *segment;
    if (segment && segment->is_summary)
        broker_offsets_refine_summary(broker_offsets_of(walk->topic), segment, on_summary_refined,
                                      walk->read);
    else
        read_start(walk->read, last, size_max);
    return true;
}

bool broker_offset_walk_prefetch_hint(struct broker_offset_walk *walk, size_t size) {
    assert(!walk->read);
    const struct broker_segment *segment =
        broker_offsets_are_compacted(walk->topic) ? NULL : segment_enter(walk, 0);
    return segment && !segment->is_summary && walk->place.point.offset >= walk->from.offset &&
           managed_ledger_expect(walk->topic->log, walk->place.point.ordinal + 1, size);
}
