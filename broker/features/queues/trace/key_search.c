#include "broker/features/queues/trace/key_search.h"

#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/trace/key_index.h"
#include "broker/features/queues/trace/message_keys.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/topic.h"

enum {
    LOOKUPS_MAX = 64,  // runs that are read at once
    CANDIDATES_MAX = 128,
    TURN_BYTES = 4 << 20  // of expanded batches
};

// The entries of one run that have the key's hash.
struct trace_lookup {
    struct broker_side_read read;
    struct trace_key_search *search;
    struct trace_range range;
    uint32_t opaque_count;
    uint32_t candidates[CANDIDATES_MAX];  // entries of the range, counted from its first
    unsigned count, verified;
    bool is_cut;  // the run has more candidates, and `range` ends at the last one here
    bool has_failed;
};

static void search_advance(struct trace_key_search *self);

static const struct broker_ledger_list *spans_of(const struct trace_key_search *self) {
    return managed_ledger_spans(self->topic->log);
}

// Returns the ordinal of the last entry before a position.
static uint64_t ordinal_before(const struct trace_key_search *self,
                               struct proto_ml_position position) {
    position.entry--;
    return broker_ordinal_upto(spans_of(self), position);
}

// Moves the search past `position`, and adds the entries up to there to `counter`.
static void search_advance_past(struct trace_key_search *self, struct proto_ml_position position,
                                uint64_t *counter) {
    if (broker_position_compare(position, self->from) < 0) return;
    *counter += broker_ordinal_upto(spans_of(self), position) - ordinal_before(self, self->from);
    self->from = broker_position_next(position);
    self->has_advanced = true;
}

// READING ENTRIES

// Searches an entry for the key. Returns the number of bytes that had to be decompressed.
static size_t entry_examine(struct trace_key_search *self, const struct managed_entry *entry,
                            struct broker_entry_messages *messages) {
    struct trace_hit hit = {.position = entry->position, .entry = entry, .messages = messages};
    if (broker_entry_messages_read(messages, rt_slice_bytes(entry->payload)) ||
        messages->form == BROKER_ENTRY_OPAQUE) {
        self->opaque++;
        return messages->plain_size;
    }
    for (; hit.index < messages->count; hit.index++) {
        if (trace_message_has_key(&messages->items[hit.index], rt_buf_bytes(&self->names),
                                  self->key))
            self->has_enough |= !self->found(self, &hit);
    }
    return messages->form == BROKER_ENTRY_SINGLE ? 0 : messages->plain_size;
}

// Entries that were dropped during the read do not count as lost.
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct trace_key_search *self = rt_container_of(scan, struct trace_key_search, scan);
    if (self->topic->state == BROKER_TOPIC_READY &&
        !managed_ledger_has_dropped(self->topic->log, gap.first))
        search_advance_past(self, broker_position_of(spans_of(self), gap.last), &self->lost);
    return true;
}

static void on_entries(struct managed_scan *scan, const struct managed_read *read) {
    struct trace_key_search *self = rt_container_of(scan, struct trace_key_search, scan);
    uint64_t *counter = self->lookup_at < self->lookup_count ? &self->indexed : &self->scanned;
    struct broker_entry_messages messages = {0};
    size_t bytes = 0;
    for (unsigned i = 0; self->topic->state == BROKER_TOPIC_READY && i < read->count; i++) {
        bytes += entry_examine(self, &read->entries[i], &messages);
        search_advance_past(self, read->entries[i].position, counter);
        if (self->has_enough || bytes >= TURN_BYTES) break;
    }
    broker_entry_messages_fini(&messages);
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct trace_key_search *self = rt_container_of(scan, struct trace_key_search, scan);
    if (self->topic->state != BROKER_TOPIC_READY)
        self->err = RT_ECLOSED;
    else if (err && !managed_ledger_has_dropped(self->topic->log, scan->next))
        self->err = err;
    search_advance(self);
}

static void entries_read(struct trace_key_search *self, uint64_t first, uint64_t count) {
    static const struct managed_scan_calls calls = {
        .on_gap = on_gap, .on_done = on_scanned, .on_entries = on_entries};
    managed_scan_once(&self->scan, self->topic->log, first, count, &calls);
}

// LOOKING UP

static struct proto_ml_position candidate_position(const struct trace_lookup *lookup,
                                                   uint32_t number) {
    return (struct proto_ml_position){lookup->range.first.ledger,
                                      lookup->range.first.entry + number};
}

static void candidates_collect(struct trace_lookup *lookup, struct rt_bytes items) {
    const struct trace_key_search *search = lookup->search;
    for (int64_t number;
         !lookup->is_cut && (number = trace_items_next(&items, search->hash)) >= 0;) {
        struct proto_ml_position position = candidate_position(lookup, (uint32_t)number);
        if (broker_position_compare(position, search->from) < 0 ||
            !trace_range_has(lookup->range, position) ||
            (lookup->count && number <= lookup->candidates[lookup->count - 1]))
            continue;
        lookup->candidates[lookup->count++] = (uint32_t)number;
        lookup->is_cut = lookup->count == CANDIDATES_MAX;
        if (lookup->is_cut) lookup->range.last = position;
    }
}

static void on_piece_read(struct broker_side_read *read, rt_err err) {
    struct trace_lookup *lookup = rt_container_of(read, struct trace_lookup, read);
    struct trace_record record = {0};
    lookup->has_failed = err || !read->count ||
                         broker_position_compare(read->records[0].position, read->from) ||
                         trace_record_decode(rt_slice_bytes(read->records[0].payload), &record) ||
                         record.kind != TRACE_RECORD_BODY;
    if (!lookup->has_failed) candidates_collect(lookup, record.content);
    if (!--lookup->search->lookups_pending) search_advance(lookup->search);
}

static struct trace_lookup *lookup_add(struct trace_key_search *self, struct trace_range range,
                                       uint32_t opaque_count) {
    if (!self->lookups) self->lookups = rt_alloc_zero(LOOKUPS_MAX, sizeof(*self->lookups));
    struct trace_lookup *lookup = &self->lookups[self->lookup_count++];
    *lookup = (struct trace_lookup){.search = self, .range = range, .opaque_count = opaque_count};
    return lookup;
}

// Reads a piece of each run from this chapter on, and stops where unindexed entries lie between two
// runs.
static void pieces_read(struct trace_key_search *self, const struct trace_log *log, size_t index) {
    for (; index < log->count && self->lookup_count < LOOKUPS_MAX; index++) {
        const struct trace_chapter *chapter = &log->chapters[index];
        const struct trace_range range = chapter->entries.items[0];
        if (self->lookup_count &&
            ordinal_before(self, range.first) >
                broker_ordinal_upto(spans_of(self), chapter[-1].entries.items[0].last))
            return;
        struct trace_lookup *lookup = lookup_add(self, range, chapter->opaque_count);
        lookup->read.from =
            trace_log_body_position(log, chapter, trace_piece_of(self->hash, chapter->body_count));
        lookup->read.count_max = 1;
        self->lookups_pending++;
        broker_side_log_read(log->side, &lookup->read, on_piece_read);
    }
}

// Gives up a run that cannot be read. Its entries are read instead, if they still exist.
static void lookup_give_up(struct trace_key_search *self, const struct trace_lookup *lookup) {
    const struct trace_range range = lookup->range;
    self->lookup_count = self->lookup_at;
    self->unindexed = range.last;
    if (!managed_ledger_kept_ordinal(self->topic->log, range.last))
        self->lost += (uint64_t)(range.last.entry - range.first.entry + 1);
}

// Works on the next candidate or ends the lookup. Returns false if it waits for an entry.
static bool lookup_continue(struct trace_key_search *self, struct trace_lookup *lookup) {
    if (lookup->has_failed) {
        lookup_give_up(self, lookup);
    } else if (lookup->verified == lookup->count) {
        search_advance_past(self, lookup->range.last, &self->indexed);
        self->lookup_at = lookup->is_cut ? self->lookup_count : self->lookup_at + 1;
    } else {
        const struct trace_hit hit = {
            .position = candidate_position(lookup, lookup->candidates[lookup->verified])};
        const struct trace_key_index *index = trace_key_index_of(self->topic);
        uint64_t ordinal = managed_ledger_kept_ordinal(self->topic->log, hit.position);
        if (broker_position_compare(hit.position, self->from) < 0) {
            lookup->verified++;
        } else if (ordinal) {
            entries_read(self, ordinal, 1);
            return false;
        } else {
            if (index && index->keep_ms) self->has_enough |= !self->found(self, &hit);
            search_advance_past(self, hit.position, &self->indexed);
        }
    }
    self->opaque += lookup->has_failed ? 0 : lookup->opaque_count;
    lookup->opaque_count = 0;
    return true;
}

// PLANNING

// Returns the first chapter that is still to be searched, or the number of chapters.
static size_t chapter_next(const struct trace_key_search *self,
                           const struct trace_key_index *index) {
    const struct trace_log *log = index->log;
    size_t i = 0;
    for (; i < log->count; i++) {
        struct proto_ml_position last = log->chapters[i].entries.items[0].last;
        if (broker_position_compare(last, self->from) < 0 ||
            broker_position_compare(last, self->unindexed) <= 0)
            continue;
        if (broker_ordinal_of(spans_of(self), last) ||
            (index->keep_ms && log->chapters[i].end_ms >= self->since_ms))
            break;
    }
    return i;
}

// Returns the topic's index, or NULL if it has none or it indexes other properties than this search
// does.
static const struct trace_key_index *index_of(const struct trace_key_search *self) {
    const struct trace_key_index *index = trace_key_index_of(self->topic);
    return index && rt_bytes_equal(rt_buf_bytes(&index->names), rt_buf_bytes(&self->names)) ? index
                                                                                            : NULL;
}

enum source { FROM_NOTHING, FROM_CHAPTER, FROM_NEWEST_RUN };

// Finds the next run. `first` becomes its first entry.
static enum source next_run_find(const struct trace_key_search *self,
                                 const struct trace_key_index *index, size_t *chapter,
                                 struct proto_ml_position *first) {
    if (!index || !index->log->is_loaded) return FROM_NOTHING;
    *chapter = chapter_next(self, index);
    if (*chapter < index->log->count) {
        *first = index->log->chapters[*chapter].entries.items[0].first;
        return FROM_CHAPTER;
    }
    if (!index->run.entry_count ||
        broker_position_compare(trace_key_run_range(&index->run).last, self->from) < 0)
        return FROM_NOTHING;
    *first = index->run.first;
    return FROM_NEWEST_RUN;
}

static bool is_past_deadline(const struct trace_key_search *self) {
    return rt_loop_now(self->topic->loop) >= self->deadline_ns;
}

// If thinning has dropped the entry `first`, skips the rest of its ledger, but no further than
// `last`.
static bool thinned_ledger_skip(struct trace_key_search *self, uint64_t first, uint64_t last) {
    uint64_t end = managed_ledger_thinned_upto(self->topic->log, first), uncounted = 0;
    if (end)
        search_advance_past(self, broker_position_of(spans_of(self), end < last ? end : last),
                            &uncounted);
    return end != 0;
}

// Starts the next read. Returns false if it has started one, and true if the caller goes on.
static bool lookups_plan(struct trace_key_search *self) {
    const struct trace_key_index *index = index_of(self);
    struct proto_ml_position first = TRACE_NO_POSITION;
    size_t chapter = 0;
    self->lookup_at = self->lookup_count = 0;
    if (index && !index->log->is_loaded && !index->log->is_failing && !is_past_deadline(self)) {
        trace_log_await_load(index->log, &self->load_wait, &self->timer, self->deadline_ns);
        return false;
    }
    enum source source = next_run_find(self, index, &chapter, &first);
    uint64_t done = ordinal_before(self, self->from);
    uint64_t unindexed = source == FROM_NOTHING ? self->last : ordinal_before(self, first);
    if (unindexed > self->last) unindexed = self->last;
    if (done < unindexed) {
        if (thinned_ledger_skip(self, done + 1, unindexed)) return true;
        uint64_t left = self->scan_max - self->scanned;
        self->has_enough = self->scanned >= self->scan_max;
        if (self->has_enough) return true;
        entries_read(self, done + 1, unindexed - done < left ? unindexed - done : left);
        return false;
    }
    if (source == FROM_NOTHING || (done >= self->last && self->has_seen_newest_run)) {
        self->has_reached_end = true;
    } else if (source == FROM_CHAPTER) {
        pieces_read(self, index->log, chapter);
        return false;
    } else {
        const struct trace_key_run *run = &index->run;
        struct trace_lookup *lookup = lookup_add(self, trace_key_run_range(run), run->opaque_count);
        candidates_collect(lookup, rt_buf_bytes(&run->items));
        self->has_seen_newest_run = !lookup->is_cut;
    }
    return true;
}

static void search_advance(struct trace_key_search *self) {
    if (self->topic->state != BROKER_TOPIC_READY) self->err = RT_ECLOSED;
    while (!self->err && !self->has_enough && !self->has_reached_end &&
           !(self->has_advanced && is_past_deadline(self))) {
        bool goes_on = self->lookup_at < self->lookup_count
                           ? lookup_continue(self, &self->lookups[self->lookup_at])
                           : lookups_plan(self);
        if (!goes_on) return;
    }
    rt_free(self->lookups);
    rt_buf_fini(&self->names);
    self->done(self);
}

// STARTING

static void timer_fire(struct rt_timer *timer) {
    struct trace_key_search *self = rt_container_of(timer, struct trace_key_search, timer);
    trace_log_wait_end(&self->load_wait);
    search_advance(self);
}

// After an error the time search gives a position that is too early, which only costs extra reads.
static void on_time_found(struct broker_search *search) {
    struct trace_key_search *self = rt_container_of(search, struct trace_key_search, time_search);
    if (search->ordinal - 1 > broker_ledger_list_first(spans_of(self)))
        self->from = broker_position_next(broker_position_of(spans_of(self), search->ordinal - 1));
    search_advance(self);
}

void trace_key_search_start(struct trace_key_search *search) {
    struct broker_topic *topic = search->topic;
    search->hash = trace_key_hash(search->key);
    search->last = broker_ledger_list_last(spans_of(search));
    search->unindexed = TRACE_NO_POSITION;
    rt_buf_append(&search->names, broker_queue_text(topic, NULL, BROKER_QUEUE_INDEX_PROPERTIES));
    if (search->property.size &&
        !trace_property_is_indexed(rt_buf_bytes(&search->names), search->property)) {
        rt_buf_append(&search->names, RT_BYTES_LITERAL(","));
        rt_buf_append(&search->names, search->property);
    }
    search->load_wait = (struct trace_log_wait){0};
    rt_timer_init(&search->timer, topic->loop, timer_fire, "broker.key_search");
    if (search->since_ms && !search->from.ledger && !search->from.entry)
        broker_search_time(topic, &search->time_search, search->since_ms, on_time_found);
    else
        rt_timer_after(&search->timer, 0);
}
