// Serves the requests of request.h.
#include "broker/config/log_origin.h"
#include "broker/forms/records.h"
#include "broker/features/offsets/paged.h"
#include "broker/features/offsets/record.h"
#include "broker/features/offsets/tiers.h"
#include "broker/features/offsets/walk.h"
#include "broker/features/transactions/transactions.h"
#include "broker/storage/log/managed_proof.h"
#include "broker/topic/properties.h"
#include "broker/topic/search.h"
#include "broker/types/expansion_limit.h"

// A search is given up once its client has timed out; otherwise retries would pile up.
enum { WAIT_MAX_MS = 5000, SEARCH_MAX_MS = 25000, SCAN_BYTES = 256 << 10 };
enum { VISITS_MAX = 100 };  // so many entries without a record count as one
enum { RECHECK_BYTES_MAX = 4 << 20, RECORD_STEP_BYTES = 16 << 10 };

struct inquiry {
    struct broker_offset_query *query;
    struct broker_offsets *offsets;
    struct broker_offsets_waiter waiter;
    struct rt_timer timer;
    uint64_t deadline_ns;
    uint64_t stable_goal;  // the last stable entry when the request came
    bool has_stable_goal;
    struct broker_offset_walk walk;
    size_t step_bytes, rechecked_bytes;
    struct broker_search search;
    struct broker_offsets_save save;
    struct managed_op proof;
    struct broker_form_scratch scratch;
    rt_err err;
    unsigned visits;  // of a search for a position or a record
    bool is_found;
    bool looks_further;  // for a later timestamp than the one that was found
};

static void query_end(struct inquiry *self, rt_err err) {
    struct broker_topic *topic = self->offsets->feature.topic;
    struct broker_offset_query *query = self->query;
    broker_form_scratch_fini(&self->scratch);
    broker_offset_walk_fini(&self->walk);
    rt_free(self);
    query->done(query, topic->state == BROKER_TOPIC_READY ? err : RT_EAGAIN);
    broker_topic_drop(topic);
}

static struct inquiry *query_state_of(struct broker_offset_walk *walk) {
    return rt_container_of(walk, struct inquiry, walk);
}

// Returns false if the walk has ended, and `err` of the inquiry says how.
static bool walk_try_continue(struct inquiry *self, rt_err err) {
    if (!self->is_found &&
        rt_loop_now(self->walk.topic->loop) > self->deadline_ns + SEARCH_MAX_MS * RT_NS_PER_MS)
        err = RT_EBUSY;
    if (self->walk.topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (err) self->err = err;
    return !self->err && !self->is_found &&
           broker_offset_walk_step(&self->walk, UINT64_MAX, self->step_bytes);
}

// POSITIONS

static bool has_no_record(struct broker_topic *topic, const struct broker_walked_entry *entry) {
    return entry->facts.is_marker ||
           broker_txn_decision(topic, entry->stored, &entry->facts) == BROKER_DISPATCH_SKIP;
}

static bool position_search_visit(struct broker_offset_walk *walk,
                                  const struct broker_walked_entry *entry) {
    struct inquiry *self = query_state_of(walk);
    struct broker_offset_query *query = self->query;
    if (!self->visits++) {
        query->answer.ordinal = entry->stored->ordinal - 1;
        query->answer.offset = entry->offset;
        query->messages = entry->facts.messages;
    }
    if (query->query.dates_next_record) {
        if (self->visits < VISITS_MAX && has_no_record(walk->topic, entry)) return true;
        query->answer.timestamp = (int64_t)(entry->facts.publish_ms & INT64_MAX);
    }
    self->is_found = true;
    return false;
}

static void on_position_search_step(struct broker_offset_walk *walk, rt_err err) {
    struct inquiry *self = query_state_of(walk);
    struct broker_offset_answer *answer = &self->query->answer;
    if (walk_try_continue(self, err)) return;
    if (!self->visits) {
        answer->ordinal = self->offsets->segments.end.ordinal;
        answer->offset = self->offsets->segments.end.offset;
    }
    answer->position = broker_position_of(broker_offsets_spans(self->offsets), answer->ordinal);
    if (self->is_found && walk->place.point.offset == answer->offset)
        broker_offset_walk_save_bookmark(walk);
    query_end(self, self->err);
}

static void position_find(struct inquiry *self, struct broker_offset_point from) {
    self->walk.from = from;
    self->walk.visit = position_search_visit;
    self->walk.done = on_position_search_step;
    self->step_bytes = 1;
    on_position_search_step(&self->walk, RT_OK);
}

// The earliest offset lies in front of markers that share it. A position behind them would tell
// other clusters that the trimmed entries are consumed.
static void offset_position_find(struct inquiry *self, int64_t offset) {
    const bool is_first = offset <= self->query->answer.bounds.start &&
                          offset <= broker_segments_begin(&self->offsets->segments).offset;
    position_find(self, (struct broker_offset_point){0, is_first ? -1 : offset});
}

// A page of ledgers is read first, so that the position is in the right ledger.
static void rough_position_find(void *inquiry, rt_err err) {
    struct inquiry *self = inquiry;
    struct broker_offset_answer *answer = &self->query->answer;
    const int64_t wanted = self->query->query.value, start = answer->bounds.start;
    const struct broker_offset_point point = {0, wanted > start ? wanted : start};
    if (err || self->walk.topic->state != BROKER_TOPIC_READY) return query_end(self, err);
    broker_offsets_forget_trimmed(self->offsets);
    const struct broker_segments *segments = &self->offsets->segments;
    size_t i = broker_segments_find(segments, point);
    const struct broker_segment *segment = i < segments->count ? &segments->items[i] : NULL;
    if (segment && segment->is_summary)
        return broker_offsets_refine_summary(self->offsets, segment, rough_position_find, self);
    if (segment && broker_offsets_estimate_position(self->offsets, segment, point.offset, answer))
        return query_end(self, RT_OK);
    offset_position_find(self, point.offset);
}

// THE NEXT RECORD

// Returns the offset of the entry's first record from `least` on, or -1 if it has none. Only a
// chunk or a compacted batch has offsets without records, so other entries are not expanded.
static int64_t first_record_of(struct inquiry *self, const struct broker_walked_entry *entry,
                               int64_t least) {
    struct broker_records records;
    struct proto_kafka_record record;
    self->scratch.pulsar_plain_max = broker_expansion_max(self->walk.topic->loop);
    if ((!self->walk.reads_compacted && !entry->facts.is_chunk) ||
        broker_records_open(&records, &self->scratch, &entry->facts.parts))
        return least;
    while (proto_kafka_record_next(&records.reader, &record)) {
        if (entry->offset + record.offset_delta >= least)
            return entry->offset + record.offset_delta;
    }
    return rt_reader_failed(&records.reader) ? least : -1;
}

// The search pauses at an entry whose transaction has no known outcome.
static bool record_search_visit(struct broker_offset_walk *walk,
                                const struct broker_walked_entry *entry) {
    struct inquiry *self = query_state_of(walk);
    struct broker_offset_answer *answer = &self->query->answer;
    enum broker_dispatch_decision decision =
        entry->facts.is_marker ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
    if (!entry->facts.is_marker && entry->facts.has_txn && entry->stored->ordinal)
        decision = broker_txn_decision(walk->topic, entry->stored, &entry->facts);
    if (entry->offset > answer->offset) answer->offset = entry->offset;
    self->is_found = self->visits++ >= VISITS_MAX || decision == BROKER_DISPATCH_WAIT;
    if (self->is_found || decision == BROKER_DISPATCH_SKIP) return !self->is_found;
    const int64_t offset = first_record_of(self, entry, answer->offset);
    if (offset < 0) return true;
    answer->offset = offset;
    self->query->messages = entry->facts.messages;
    self->is_found = true;
    return false;
}

// Ends the search at an offset that cannot be read, and may have had a record.
static void query_end_with_presumed_record(struct inquiry *self, int64_t offset) {
    self->query->answer.offset = offset;
    self->query->messages = 1;
    query_end(self, RT_OK);
}

static bool is_trimmed(struct inquiry *self, int64_t offset) {
    broker_offsets_forget_trimmed(self->offsets);
    return offset < (self->walk.reads_compacted
                         ? self->query->answer.bounds.start
                         : broker_segments_begin(&self->offsets->segments).offset);
}

// Checks for a trim, as the walk silently skips entries that are trimmed during the search.
static void on_record_search_step(struct broker_offset_walk *walk, rt_err err) {
    struct inquiry *self = query_state_of(walk);
    const int64_t from = self->query->query.value;
    if (walk->topic->state == BROKER_TOPIC_READY && is_trimmed(self, from))
        return query_end_with_presumed_record(self, from);
    if (walk_try_continue(self, err)) return;
    if (self->err == RT_ECORRUPT) return query_end_with_presumed_record(self, walk->from.offset);
    if (!self->is_found) self->query->answer.offset = self->offsets->segments.end.offset;
    query_end(self, self->err);
}

static void record_find(struct inquiry *self) {
    struct broker_offset_query *query = self->query;
    struct broker_offset_walk *walk = &self->walk;
    walk->reads_compacted = broker_offsets_are_compacted(walk->topic);
    query->answer.offset = query->query.value;
    walk->visit = record_search_visit;
    walk->done = on_record_search_step;
    self->step_bytes = RECORD_STEP_BYTES;
    broker_offset_walk_seek(walk, query->query.value, (struct broker_walk_place){0});
    on_record_search_step(walk, RT_OK);
}

// TIMESTAMPS

// Notes the first record whose timestamp is late enough or, with `looks_further`, the latest
// record.
static rt_err records_search(struct inquiry *self, const struct broker_walked_entry *entry) {
    struct broker_offset_answer *answer = &self->query->answer;
    struct broker_records records;
    struct proto_kafka_record record;
    self->scratch.pulsar_plain_max = broker_expansion_max(self->offsets->feature.topic->loop);
    rt_err err = broker_records_open(&records, &self->scratch, &entry->facts.parts);
    while (!err && !self->is_found && proto_kafka_record_next(&records.reader, &record)) {
        int64_t offset = entry->offset + record.offset_delta;
        int64_t timestamp = proto_kafka_batch_timestamp(&records.batch, &record);
        if (offset < answer->bounds.start || timestamp < self->walk.timestamp_min) continue;
        answer->offset = offset;
        answer->timestamp = timestamp;
        self->is_found = !self->looks_further || timestamp == INT64_MAX;
        if (!self->is_found) self->walk.timestamp_min = timestamp + 1;
    }
    return err;
}

static void publish_time_check(struct inquiry *self, const struct broker_walked_entry *entry) {
    struct broker_offset_answer *answer = &self->query->answer;
    const int64_t publish_ms = (int64_t)(entry->facts.publish_ms & INT64_MAX);
    if (entry->facts.is_marker || publish_ms < self->query->query.value) return;
    answer->offset = entry->offset > answer->bounds.start ? entry->offset : answer->bounds.start;
    answer->timestamp = publish_ms;
    self->is_found = true;
}

// Rechecks the entries before a binary search's result. That result is too late if the search met
// an old publish time, as from a late replicated entry or a slow clock. The recheck starts where
// the timestamp bounds reach the wanted time. These bounds are arbitrary event times, so the
// recheck has a byte budget. Entries from the future are ignored, or every search would end at
// them.
static void publish_time_recheck(struct inquiry *self, const struct broker_walked_entry *entry) {
    const int64_t found = self->query->answer.offset;
    if ((found >= 0 && entry->offset >= found) || self->rechecked_bytes > RECHECK_BYTES_MAX)
        self->is_found = true;
    else if (entry->facts.publish_ms <= broker_stats_now_ms(self->walk.topic->topics))
        publish_time_check(self, entry);
    self->rechecked_bytes += entry->stored->payload.size;
}

static bool time_search_visit(struct broker_offset_walk *walk,
                              const struct broker_walked_entry *entry) {
    struct inquiry *self = query_state_of(walk);
    struct broker_form_summary summary = broker_form_summarize(&entry->facts.parts);
    if (entry->offset >= self->query->answer.bounds.end)
        self->is_found = true;
    else if (self->query->query.by_publish_time && walk->timestamp_min)
        publish_time_recheck(self, entry);
    else if (self->query->query.by_publish_time)
        publish_time_check(self, entry);
    else if (!summary.has_max_timestamp || summary.max_timestamp >= walk->timestamp_min)
        self->err = records_search(self, entry);
    return !self->err && !self->is_found;
}

static void time_find(struct inquiry *self, int64_t timestamp_min);

static void on_time_search_step(struct broker_offset_walk *walk, rt_err err) {
    struct inquiry *self = query_state_of(walk);
    const struct broker_offset_request *query = &self->query->query;
    struct broker_offset_answer *answer = &self->query->answer;
    if (walk_try_continue(self, err)) return;
    if (!self->err && answer->offset < 0 && query->subject == BROKER_OFFSET_AT_LARGEST_TIME &&
        !self->looks_further) {
        self->looks_further = true;  // the record that gave the segments their bound is deleted
        return time_find(self, 0);
    }
    if (!self->err && query->by_publish_time && !query->only_bisects && query->value > 0 &&
        !walk->timestamp_min) {
        walk->from.ordinal = 0;
        return time_find(self, query->value);
    }
    if (!query->reads_uncommitted && answer->offset >= answer->bounds.stable)
        answer->offset = answer->timestamp = -1;
    query_end(self, self->err);
}

static void time_find(struct inquiry *self, int64_t timestamp_min) {
    struct broker_offset_walk *walk = &self->walk;
    self->is_found = false;
    self->step_bytes = SCAN_BYTES;
    walk->timestamp_min = timestamp_min;
    walk->reads_compacted = broker_offsets_are_compacted(walk->topic);
    walk->visit = time_search_visit;
    walk->done = on_time_search_step;
    broker_offset_walk_seek(walk, self->query->answer.bounds.start, (struct broker_walk_place){0});
    on_time_search_step(walk, RT_OK);
}

// If the log has no older entry, the compacted ledger may have the wanted one.
static void on_time_searched(struct broker_search *search) {
    struct inquiry *self = rt_container_of(search, struct inquiry, search);
    if (search->err || self->walk.topic->state != BROKER_TOPIC_READY)
        return query_end(self, search->err);
    if (search->ordinal - 1 > broker_ledger_list_first(broker_offsets_spans(self->offsets)))
        self->walk.from.ordinal = search->ordinal - 1;
    time_find(self, 0);
}

static void on_older_entries_searched(struct broker_search *search) {
    search->ordinal++;
    on_time_searched(search);
}

static struct rt_bytes property_of(const void *topic, const char *key) {
    return broker_topic_own_property(topic, key);
}

static bool has_broker_times(const struct broker_topic *topic) {
    return topic->settings.adds_broker_times || broker_log_is_of_rocketmq(property_of, topic);
}

// If a message has an event time, the timestamp bounds in stamps and segments do not cover its
// publish time. Producers' times need not ascend, so entries are read in order, from the ledger
// that was open at the wanted time.
static void timestamp_search_start(struct inquiry *self) {
    const struct broker_offset_request *query = &self->query->query;
    if (query->value <= 0) return time_find(self, 0);
    if (!query->by_publish_time) return time_find(self, query->value);
    if (query->only_bisects || has_broker_times(self->walk.topic))
        return broker_search_time(self->walk.topic, &self->search, (uint64_t)query->value,
                                  on_time_searched);
    broker_search_older(self->walk.topic, &self->search,
                        broker_ledger_list_first(broker_offsets_spans(self->offsets)),
                        (uint64_t)query->value, 0, on_older_entries_searched);
}

static void largest_time_find(struct inquiry *self) {
    const struct broker_segments *segments = &self->offsets->segments;
    int64_t bound = 0;
    self->looks_further = broker_offsets_are_compacted(self->walk.topic);
    for (size_t i = 0; i < segments->count && !self->looks_further; i++) {
        const struct broker_segment *segment = &segments->items[i];
        if (segment->end.offset > self->query->answer.bounds.start &&
            segment->timestamp_bound > bound)
            bound = segment->timestamp_bound;
    }
    time_find(self, bound);
}

// WRITING THE RECORD

static void on_offsets_saved(struct broker_offsets_save *save, rt_err err) {
    struct inquiry *self = rt_container_of(save, struct inquiry, save);
    struct broker_offset_answer *answer = &self->query->answer;
    struct broker_topic *topic = self->walk.topic;
    if (err || topic->state != BROKER_TOPIC_READY) return query_end(self, err);
    if (!broker_offsets_bounds(topic, &answer->bounds)) return query_end(self, RT_EBUSY);
    bool deletes = self->query->query.subject == BROKER_OFFSET_DELETE_BELOW;
    answer->offset = deletes ? answer->bounds.start : answer->bounds.end;
    if (deletes) {
        broker_topic_trim(topic);
        broker_topic_wake(topic);
    }
    query_end(self, self->err);
}

static void on_proof_written(struct managed_op *op, rt_err err) {
    on_offsets_saved(&rt_container_of(op, struct inquiry, proof)->save, err);
}

static void record_write(struct inquiry *self) {
    if (managed_ledger_is_shadow(self->walk.topic->log)) return query_end(self, RT_EUNSUPPORTED);
    self->save.done = on_offsets_saved;
    broker_offsets_save_start(self->offsets, &self->save);
}

// Refuses an offset beyond the end only after a write has proved that this broker's end is current.
static void log_start_raise(struct inquiry *self, int64_t offset) {
    struct broker_offset_answer *answer = &self->query->answer;
    if (offset == -1) offset = answer->bounds.end;
    answer->offset = answer->bounds.start;
    if (offset <= answer->bounds.start) return query_end(self, offset < 0 ? RT_EINVAL : RT_OK);
    if (offset > answer->bounds.end)
        self->err = RT_EINVAL;
    else
        self->save.deleted_below = offset;
    self->save.releases_all = offset == answer->bounds.end;
    record_write(self);
}

// STARTING

static uint64_t asked_ordinal(const struct inquiry *self) {
    return broker_ordinal_upto(broker_offsets_spans(self->offsets), self->query->query.position);
}

static bool can_answer(struct inquiry *self) {
    const struct broker_offset_request *query = &self->query->query;
    struct broker_offset_bounds *bounds = &self->query->answer.bounds;
    struct broker_offsets *offsets = self->offsets;
    if (!broker_offsets_bounds(self->walk.topic, bounds)) return false;
    // Later transactions need not be waited for.
    if (!self->has_stable_goal) self->stable_goal = broker_offsets_last_stable(offsets);
    self->has_stable_goal = true;
    if (!query->reads_uncommitted && offsets->stable.ordinal < self->stable_goal) return false;
    switch (query->subject) {
    case BROKER_OFFSET_END:
    case BROKER_OFFSET_LAG:
    case BROKER_OFFSET_CONFIRMED_END: return true;
    case BROKER_OFFSET_TO_POSITION:
    case BROKER_OFFSET_NEXT_RECORD:
        return !broker_offset_is_uncounted(self->walk.topic, query->value);
    case BROKER_OFFSET_BEHIND_POSITION:
        return asked_ordinal(self) >= broker_segments_begin(&offsets->segments).ordinal;
    case BROKER_OFFSET_START:
    case BROKER_OFFSET_LOCAL_START:
    case BROKER_OFFSET_LAST_TIERED:
    case BROKER_OFFSET_AT_TIME:
    case BROKER_OFFSET_AT_LARGEST_TIME:
    case BROKER_OFFSET_DELETE_BELOW: break;
    }
    return bounds->start >= 0;
}

static void answer_find(struct inquiry *self) {
    const struct broker_offset_request *query = &self->query->query;
    struct broker_offset_answer *answer = &self->query->answer;
    const struct broker_offset_bounds *bounds = &answer->bounds;
    const int64_t least = query->finds_deleted ? 0 : bounds->start;
    const int64_t in_log = query->value > least ? query->value : least;
    switch (query->subject) {
    case BROKER_OFFSET_START:
        answer->offset = bounds->start;
        answer->ordinal = self->offsets->segments.end.ordinal;
        break;
    case BROKER_OFFSET_LOCAL_START:
        answer->offset = broker_offsets_local_start(self->offsets, bounds);
        break;
    case BROKER_OFFSET_LAST_TIERED:
        answer->offset = broker_offsets_last_tiered(self->offsets, bounds);
        break;
    case BROKER_OFFSET_END:
        answer->offset = query->reads_uncommitted ? bounds->end : bounds->stable;
        break;
    case BROKER_OFFSET_LAG:
        answer->offset = broker_offsets_count_between(self->walk.topic, query->value, bounds->end);
        break;
    case BROKER_OFFSET_CONFIRMED_END:
        if (!managed_ledger_is_shadow(self->walk.topic->log))
            return managed_ledger_prove_ownership(self->walk.topic->log, &self->proof,
                                                  on_proof_written);
        answer->offset = bounds->end;
        break;
    case BROKER_OFFSET_TO_POSITION:
        if (query->avoids_store) return rough_position_find(self, RT_OK);
        return offset_position_find(self, in_log);
    case BROKER_OFFSET_BEHIND_POSITION:
        return position_find(self, (struct broker_offset_point){asked_ordinal(self), -1});
    case BROKER_OFFSET_NEXT_RECORD: return record_find(self);
    case BROKER_OFFSET_AT_TIME: return timestamp_search_start(self);
    case BROKER_OFFSET_AT_LARGEST_TIME: return largest_time_find(self);
    case BROKER_OFFSET_DELETE_BELOW: return log_start_raise(self, query->value);
    }
    query_end(self, RT_OK);
}

static void answer_if_ready(struct rt_flush *flush) {
    struct inquiry *self = rt_container_of(flush, struct inquiry, waiter.step);
    struct broker_topic *topic = self->walk.topic;
    bool is_ready = can_answer(self);
    rt_list_remove(&self->waiter.link);
    if (!is_ready && topic->state == BROKER_TOPIC_READY &&
        rt_loop_now(topic->loop) < self->deadline_ns) {
        rt_list_push_back(&self->offsets->queries, &self->waiter.link);
        return rt_timer_at(&self->timer, self->deadline_ns);
    }
    rt_timer_cancel(&self->timer);
    rt_flush_forget(topic->loop, flush);
    if (is_ready) return answer_find(self);
    query_end(self, RT_EBUSY);
}

static void on_timer(struct rt_timer *timer) {
    answer_if_ready(&rt_container_of(timer, struct inquiry, timer)->waiter.step);
}

void broker_offsets_query(struct broker_topic *topic, struct broker_offset_query *query) {
    struct inquiry *self = RT_NEW(struct inquiry);
    (void)broker_offsets_require(topic);  // can_answer() waits for them
    query->answer = (struct broker_offset_answer){.offset = -1, .timestamp = -1};
    query->messages = 0;
    self->query = query;
    self->offsets = broker_offsets_of(topic);
    self->walk.topic = topic;
    self->deadline_ns = rt_loop_now(topic->loop) + WAIT_MAX_MS * RT_NS_PER_MS;
    broker_topic_hold(topic);
    rt_list_init(&self->waiter.link);
    rt_flush_init(&self->waiter.step, answer_if_ready, "broker.offset_query");
    rt_timer_init(&self->timer, topic->loop, on_timer, "broker.offset_query");
    rt_timer_after(&self->timer, 0);
}
