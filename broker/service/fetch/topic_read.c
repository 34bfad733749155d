#include "broker/service/fetch/topic_read.h"

#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/cut_chunks.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/topic/allowance.h"

enum { READ_COUNT_MAX = 100, READ_BYTES_MAX = 1 << 20 };
// Entries per read from the in-memory tail. A read takes a turn, in which producers can add
// thousands.
enum { TAIL_COUNT_MAX = 4096 };
enum { MEMORY_TIMEOUT_MS = 1000 };
// Polled because a budget does not report that it has become scarce. It runs while a fetch holds
// entries or waits for memory.
enum { MEMORY_POLL_MS = 100 };

static struct broker_topic_read *read_of(struct broker_reader *reader) {
    return rt_container_of(reader, struct broker_topic_read, reader);
}

static const struct broker_ledger_list *ledger_list_of(const struct broker_topic_read *self) {
    return managed_ledger_spans(self->topic->log);
}

static uint64_t last_readable(const struct broker_topic_read *self) {
    return self->range.reads_uncommitted ? broker_ledger_list_last(ledger_list_of(self))
                                         : broker_topic_last_readable(self->topic);
}

static void work_schedule(struct broker_topic_read *self) {
    rt_flush_later(self->topic->loop, &self->step);
}

// Charges the entries of the result, and `coming` bytes that are being read.
static void memory_allowance_charge(struct broker_topic_read *self, size_t coming) {
    if (!self->allowance) return;
    self->allowance->used_bytes -= self->charged_bytes;
    self->charged_bytes = broker_fetched_memory(&self->fetched) + coming;
    self->allowance->used_bytes += self->charged_bytes;
}

// ENDING

static void read_finish(struct broker_topic_read *self) {
    struct broker_topic *topic = self->topic;
    rt_timer_cancel(&self->timer);
    rt_flush_forget(topic->loop, &self->step);
    broker_reader_fini(&self->reader);
    broker_idle_reset(topic);
    self->done(self);
    broker_topic_drop(topic);
}

// Entries that were read before a failure are returned. The next fetch meets the failure again.
static void read_fail(struct broker_topic_read *self, enum broker_reason reason, const char *why) {
    if (!self->fetched.count) self->refusal = (struct broker_refusal){reason, why};
    self->is_over = true;
}

static void storage_fail(struct broker_topic_read *self, rt_err err) {
    read_fail(self, BROKER_REASON_STORAGE,
              err == RT_ECORRUPT ? "An entry is damaged in all of its copies"
                                 : "The entries cannot be read now");
}

static void on_topic_closing(struct broker_reader *reader) {
    read_fail(read_of(reader), BROKER_REASON_NOT_READY, "The topic is being closed");
}

// THE START

static void start_set(struct broker_topic_read *self, struct proto_ml_position after) {
    self->has_start = true;
    self->fetched.last = after;
    self->place.next = broker_position_next(after);
    self->reader.next = broker_ordinal_upto(ledger_list_of(self), after) + 1;
}

struct broker_compacted *broker_topic_compacted(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_compaction);
    return feature ? rt_container_of(feature, const struct broker_compaction, feature)->compacted
                   : NULL;
}

// The log may have no ledgers left while the compacted ledger has entries.
static struct proto_ml_position latest_of(const struct broker_topic_read *self) {
    const struct broker_compacted *compacted = broker_topic_compacted(self->topic);
    struct proto_ml_position last = broker_position_of(ledger_list_of(self), last_readable(self));
    return compacted && broker_position_compare(compacted->last, last) > 0 ? compacted->last : last;
}

// Returns whether the position lies past the end of the log. A reader that waited there would miss
// the entries up to it.
static bool is_past_end(const struct broker_topic_read *self, struct proto_ml_position after) {
    const struct broker_ledger_list *spans = ledger_list_of(self);
    if (after.entry == INT64_MAX) return true;
    if (after.entry < 0 || !spans->count) return false;
    const struct broker_ledger_span *last = broker_ledger_list_at(spans, spans->count - 1);
    const struct proto_ml_position end = {last->ledger, (int64_t)last->entries - 1};
    return broker_position_compare(after, end) > 0;
}

static void start_find(struct broker_topic_read *self) {
    const struct broker_fetch_range *range = &self->range;
    if (!self->topic->name.is_persistent)
        return read_fail(self, BROKER_REASON_NOT_ALLOWED, "A non-persistent topic stores nothing");
    switch (range->start) {
    case BROKER_FETCH_EARLIEST: start_set(self, (struct proto_ml_position){-1, -1}); break;
    case BROKER_FETCH_LATEST: start_set(self, latest_of(self)); break;
    case BROKER_FETCH_AFTER:
        self->is_out_of_range = is_past_end(self, range->after);
        if (self->is_out_of_range)
            return read_fail(self, BROKER_REASON_NOT_ALLOWED,
                             "The position lies behind the end of the topic");
        start_set(self, range->after);
        break;
    }
}

// READING

static void position_advance(struct broker_topic_read *self, const struct managed_entry *entry) {
    self->fetched.last = entry->position;
    self->place.next = broker_position_next(entry->position);
    if (entry->ordinal) self->reader.next = entry->ordinal + 1;
    self->reader.is_full = ++self->looked_at >= BROKER_FETCH_ENTRIES_MAX;
}

// Returns false if the read cannot go past the entry now.
static bool entry_filter_and_add(struct broker_topic_read *self, struct broker_subscription *view,
                                 const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    rt_err err = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    if (err && self->is_replay) {
        storage_fail(self, RT_ECORRUPT);
        return false;
    }
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SKIP;
    view->next = self->reader.next;
    if (!err)
        decision =
            broker_reader_filter_entry(&self->reader, view, entry, &facts, self->is_from_feature);
    if (decision == BROKER_DISPATCH_WAIT) return false;
    if (decision == BROKER_DISPATCH_SEND) {
        const struct broker_stored sent = {entry->payload.size, facts.messages, facts.is_chunk};
        if (!broker_reader_admit_entry(&self->reader, view, &sent, sent.bytes)) return false;
        broker_fetched_add(&self->fetched, entry->position, entry->payload, &facts);
    }
    position_advance(self, entry);
    return !self->reader.is_full;
}

// The entries up to this ordinal were trimmed, or are lost and the operator permits to skip them.
static void missing_entries_skip(struct broker_topic_read *self, uint64_t gone) {
    if (self->is_replay && gone > broker_ledger_list_first(ledger_list_of(self)))
        return read_fail(self, BROKER_REASON_STORAGE, "Entries of the topic are lost");
    self->reader.next = gone + 1;
}

static void on_entries_read(struct managed_read *storage, rt_err err) {
    struct broker_topic_read *self = rt_container_of(storage, struct broker_topic_read, storage);
    bool is_wanted = self->topic->state == BROKER_TOPIC_READY && !self->is_over;
    struct broker_subscription view;
    broker_reader_view_init(&self->reader, &view);
    if (err == RT_ENOTFOUND && storage->gone >= storage->first)
        missing_entries_skip(self, storage->gone);
    else if (err)
        storage_fail(self, err);
    for (unsigned i = 0; !err && is_wanted && i < storage->count; i++) {
        if (!entry_filter_and_add(self, &view, &storage->entries[i])) break;
    }
    managed_read_fini(storage);
    memory_allowance_charge(self, 0);
    broker_reader_work_end(&self->reader);
}

static bool entries_read(struct broker_reader *reader) {
    struct broker_topic_read *self = read_of(reader);
    struct managed_read *storage = &self->storage;
    struct broker_subscription view;
    uint64_t last = last_readable(self);
    *storage = (struct managed_read){.first = reader->next,
                                     .count_max = READ_COUNT_MAX,
                                     .size_max = reader->room < READ_BYTES_MAX ? reader->room
                                                                               : READ_BYTES_MAX,
                                     .is_shared = !self->is_replay};
    broker_reader_view_init(reader, &view);
    self->is_from_feature = false;
    for (struct broker_feature *feature = self->topic->features; feature; feature = feature->next) {
        if (!feature->kind->override_read) continue;
        self->is_from_feature =
            feature->kind->override_read(feature, &view, storage, on_entries_read);
        if (self->is_from_feature) return true;
    }
    self->fetched.is_at_end = storage->first > last;
    if (self->fetched.is_at_end) return false;
    if (managed_ledger_is_in_tail(self->topic->log, storage->first))
        storage->count_max = TAIL_COUNT_MAX;
    if (last - storage->first < storage->count_max)
        storage->count_max = (unsigned)(last - storage->first + 1);
    managed_ledger_read(self->topic->log, storage, on_entries_read);
    return true;
}

// Returns whether a fetch that has timed out without entries may use the last of its tenant's
// memory, which is otherwise left free. MQTT's requests free their memory only after MQTT's feed
// has read more.
static bool may_exceed_budget(const struct broker_topic_read *self) {
    const struct rt_budget *budget = rt_flight_budget(self->topic->loop, self->topic->account);
    uint64_t now_ns = rt_loop_now(self->topic->loop);
    return !self->fetched.count && (now_ns >= self->timeout_ns || now_ns >= self->deadline_ns) &&
           rt_budget_used(budget) < rt_budget_room(budget);
}

// Asks the topic's features twice: before finding the start, since they decide where the topic
// ends, and then for the entries after the start.
static enum broker_reader_state read_prepare(struct broker_reader *reader) {
    struct broker_topic_read *self = read_of(reader);
    self->is_over |= reader->is_full || self->fetched.bytes >= self->range.bytes_max;
    if (!self->is_over && !self->has_start && !broker_reader_features_wait(reader))
        start_find(self);
    if (self->is_over || !self->has_start || broker_reader_features_wait(reader))
        return BROKER_READER_IDLE;
    reader->has_memory = may_exceed_budget(self);
    self->fetched.is_at_end = !reader->place && reader->next > last_readable(self);
    return self->fetched.is_at_end ? BROKER_READER_IDLE : BROKER_READER_READABLE;
}

static bool has_fetched_enough(const struct broker_topic_read *self) {
    const struct broker_topic *topic = self->topic;
    return broker_fetched_is_enough(&self->fetched, &self->range) ||
           (self->fetched.count &&
            rt_budget_is_scarce(rt_flight_budget(topic->loop, topic->account)));
}

static void read_continue(struct rt_flush *flush) {
    struct broker_topic_read *self = rt_container_of(flush, struct broker_topic_read, step);
    struct broker_reader *reader = &self->reader;
    struct broker_fetched *fetched = &self->fetched;
    if (reader->is_working) return;
    fetched->is_at_end = false;
    reader->throttled_until_ns = 0;
    size_t room =
        self->range.bytes_max > fetched->bytes ? self->range.bytes_max - fetched->bytes : 0;
    if (broker_reader_advance(reader, room, !fetched->count) == BROKER_READER_BUSY)
        return memory_allowance_charge(self, self->storage.size_max);
    uint64_t now_ns = rt_loop_now(self->topic->loop);
    if (self->is_over || (fetched->is_at_end && self->is_replay)) return read_finish(self);
    // Waits for a running scan for chunks, as for a read, since the next fetch might have to
    // restart the scan.
    rt_err err = RT_OK;
    if (reader->is_blocked && !fetched->count && broker_cut_chunks_is_searching(self->topic, &err))
        return;
    bool checks = fetched->count || rt_account_is_waiting(&reader->memory_wait);
    uint64_t check_ns = checks ? now_ns + MEMORY_POLL_MS * RT_NS_PER_MS : UINT64_MAX;
    if (now_ns < self->deadline_ns && !has_fetched_enough(self))
        return rt_timer_at(&self->timer,
                           check_ns < self->deadline_ns ? check_ns : self->deadline_ns);
    if (reader->throttled_until_ns > now_ns)
        fetched->throttled_ns = reader->throttled_until_ns - now_ns;
    if (err) storage_fail(self, err);
    if (!self->has_start)
        read_fail(self, BROKER_REASON_NOT_READY, "The topic is not ready to be read");
    read_finish(self);
}

static void on_reader_changed(struct broker_reader *reader) {
    work_schedule(read_of(reader));
}

static void on_timer(struct rt_timer *timer) {
    work_schedule(rt_container_of(timer, struct broker_topic_read, timer));
}

void broker_topic_read_start(struct broker_topic *topic, struct broker_topic_read *read) {
    static const struct broker_reader_kind from_position = {
        .prepare = read_prepare, .read = entries_read, .fail_closed = on_topic_closing};
    broker_fetch_range_limit(&read->range);
    read->topic = topic;
    read->deadline_ns = rt_loop_now(topic->loop) + read->range.wait_ms * RT_NS_PER_MS;
    read->timeout_ns = rt_loop_now(topic->loop) + MEMORY_TIMEOUT_MS * RT_NS_PER_MS;
    read->reader =
        (struct broker_reader){.reads_uncommitted = read->range.reads_uncommitted,
                               .is_replay = read->is_replay,
                               .allowance = read->allowance,
                               .changed = on_reader_changed,
                               .next = broker_ledger_list_last(ledger_list_of(read)) + 1,
                               .place = read->range.reads_compacted ? &read->place : NULL};
    broker_topic_hold(topic);
    broker_reader_init(&read->reader, &from_position, topic->loop);
    broker_reader_attach(&read->reader, topic);
    rt_flush_init(&read->step, read_continue, "broker.fetch");
    rt_timer_init(&read->timer, topic->loop, on_timer, "broker.fetch_wait");
    rt_timer_after(&read->timer, 0);
}

void broker_topic_read_hurry(struct broker_topic_read *read) {
    read->deadline_ns = 0;
    rt_timer_after(&read->timer, 0);
}

void broker_topic_read_cancel(struct broker_topic_read *read) {
    read->is_over = true;
    broker_topic_read_hurry(read);
}

void broker_topic_read_release(struct broker_topic_read *read) {
    if (read->allowance) read->allowance->used_bytes -= read->charged_bytes;
    read->allowance = read->reader.allowance = NULL;
}
