#include "broker/features/offsets/cut_chunks.h"

#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/state.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/chunks.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    SCANS_MAX = 16,         // of a topic; further readers wait
    INCOMPLETE_MAX = 1000,  // of a scan; another one takes the chunks behind them
    READ_COUNT_MAX = 256,
    READ_BYTES_MAX = 1 << 20,
    KEPT_MS = 10000
};

enum scan_state { SCAN_IDLE, SCAN_READS, SCAN_BACKS_OFF };

struct incomplete {
    struct broker_chunk_key key;
    struct proto_ml_position first;
    bool has_end;               // its last chunk lies behind the scan's `noted`
    struct broker_log_cut end;  // offset and ordinal of that chunk; -1: it has no stamp
};

struct scan {
    struct broker_offsets_waiter waiter;
    struct broker_topic *topic;
    struct broker_log_cut cut;
    struct proto_ml_position first, passed;  // the range that it has read
    struct proto_ml_position noted;          // it answers for the chunks up to here
    bool seeks_ends;                         // `noted` is final
    uint64_t gone;                           // the log is read behind this ordinal
    struct rt_buf incomplete;                // struct incomplete
    enum scan_state state;
    rt_err err;           // of the last read
    bool uses_compacted;  // as its readers do
    bool has_answered;    // the last request
    union {
        struct managed_scan log;
        struct managed_read compacted;
    };
    struct rt_timer timer;  // is armed unless it reads
};

static void scan_free(struct scan *self) {
    struct broker_topic *topic = self->topic;
    rt_timer_cancel(&self->timer);
    rt_list_remove(&self->waiter.link);
    rt_flush_forget(topic->loop, &self->waiter.step);
    rt_buf_fini(&self->incomplete);
    rt_free(self);
    broker_topic_drop(topic);
}

static void scan_pause(struct scan *self, enum scan_state state) {
    const uint64_t ms = state == SCAN_BACKS_OFF ? RT_RETRY_NORMAL.first_ms : KEPT_MS;
    self->state = state;
    rt_timer_after(&self->timer, ms * RT_NS_PER_MS);
}

static void on_timer(struct rt_timer *timer) {
    struct scan *self = rt_container_of(timer, struct scan, timer);
    struct broker_topic *topic = self->topic;
    if (topic->state != BROKER_TOPIC_READY) return scan_free(self);
    broker_topic_hold(topic);
    if (self->state == SCAN_BACKS_OFF)
        scan_pause(self, SCAN_IDLE);
    else
        scan_free(self);
    broker_topic_wake(topic);
    broker_topic_drop(topic);
}

static void on_topic_changed(struct rt_flush *step) {
    struct scan *self = rt_container_of(step, struct scan, waiter.step);
    if (self->topic->state != BROKER_TOPIC_READY && self->state != SCAN_READS) scan_free(self);
}

// READING

static struct proto_ml_position position_before(struct proto_ml_position position) {
    return (struct proto_ml_position){position.ledger, position.entry - 1};
}

static struct incomplete *incomplete_find(const struct scan *self,
                                          const struct broker_chunk_key *key) {
    struct incomplete *items = (struct incomplete *)(void *)self->incomplete.data;
    for (size_t i = self->incomplete.size / sizeof(*items); i--;) {
        if (memcmp(&items[i].key, key, sizeof(*key)) == 0) return &items[i];
    }
    return NULL;
}

static bool is_at_or_after_cut(struct broker_log_cut entry, struct broker_log_cut cut) {
    return entry.offset >= 0 ? entry.offset >= cut.offset
                             : !entry.ordinal || entry.ordinal > cut.ordinal;
}

static void entry_record(struct scan *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    struct broker_chunk chunk;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || facts.is_marker) return;
    const struct broker_log_cut at = {
        broker_offset_stamp_read(&facts.parts, &stamp) ? stamp.offset : -1, entry->ordinal};
    self->seeks_ends |= is_at_or_after_cut(at, self->cut) ||
                        self->incomplete.size == INCOMPLETE_MAX * sizeof(struct incomplete);
    if (!broker_chunk_read(&facts, &chunk)) return;
    struct incomplete *known = incomplete_find(self, &chunk.key);
    const bool is_last = chunk.index + 1 == chunk.key.count;
    if (!known && !is_last && !self->seeks_ends) {
        const struct incomplete begun = {.key = chunk.key, .first = entry->position};
        rt_buf_append(&self->incomplete, RT_BYTES(&begun, sizeof(begun)));
    }
    if (!known || !is_last || known->has_end) return;
    known->has_end = true;
    known->end = at;
    if (self->seeks_ends) return;
    self->incomplete.size -= sizeof(*known);
    memmove(known, self->incomplete.data + self->incomplete.size, sizeof(*known));
}

// Returns the compacted ledger if the scan reads it next, or NULL.
static struct broker_compacted *compacted_ledger_to_read(const struct scan *self) {
    const struct broker_feature *feature =
        self->uses_compacted ? broker_feature_of(self->topic, &broker_feature_compaction) : NULL;
    struct broker_compacted *compacted =
        feature ? rt_container_of(feature, struct broker_compaction, feature)->compacted : NULL;
    return compacted && broker_position_compare(self->passed, compacted->last) < 0 ? compacted
                                                                                   : NULL;
}

static uint64_t last_passed_ordinal(const struct scan *self) {
    const uint64_t passed =
        broker_ordinal_upto(managed_ledger_spans(self->topic->log), self->passed);
    return passed > self->gone ? passed : self->gone;
}

static void entries_record(struct scan *self, const struct managed_read *read) {
    for (unsigned i = 0; self->topic->state == BROKER_TOPIC_READY && i < read->count; i++) {
        self->passed = read->entries[i].position;
        entry_record(self, &read->entries[i]);
        if (!self->seeks_ends) self->noted = self->passed;
    }
}

static void read_end(struct scan *self, rt_err err) {
    if (self->topic->state != BROKER_TOPIC_READY) return scan_free(self);
    if (err && !self->err)
        rt_log_warn("broker", "reading chunks below the log start failed topic=%s err=%s",
                    self->topic->full, rt_err_name(err));
    self->err = err;
    scan_pause(self, err ? SCAN_BACKS_OFF : SCAN_IDLE);
    broker_topic_wake(self->topic);
}

static void on_compacted_entries_read(struct managed_read *read, rt_err err) {
    struct scan *self = rt_container_of(read, struct scan, compacted);
    if (!err) entries_record(self, read);
    managed_read_fini(read);
    read_end(self, err);
}

static void on_entries(struct managed_scan *scan, const struct managed_read *read) {
    entries_record(rt_container_of(scan, struct scan, log), read);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct scan *self = rt_container_of(scan, struct scan, log);
    const bool is_lost =
        gap.cause == RT_ENOTFOUND || (gap.cause == RT_ECORRUPT && self->topic->topics->skips_lost);
    if (is_lost) self->gone = gap.last;
    return is_lost;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    read_end(rt_container_of(scan, struct scan, log), err);
}

// After an error, reads a single entry, since a later entry may have caused the error.
static void scan_read(struct scan *self) {
    static const struct managed_scan_calls calls = {
        .on_gap = on_gap, .on_done = on_scanned, .on_entries = on_entries};
    struct broker_compacted *compacted = compacted_ledger_to_read(self);
    const unsigned count = self->err ? 1 : READ_COUNT_MAX;
    rt_timer_cancel(&self->timer);
    self->state = SCAN_READS;
    if (!compacted)
        return managed_scan_once(&self->log, self->topic->log, last_passed_ordinal(self) + 1, count,
                                 &calls);
    self->compacted = (struct managed_read){.count_max = count, .size_max = READ_BYTES_MAX};
    broker_compacted_read_from(compacted, &self->compacted, broker_position_next(self->passed),
                               on_compacted_entries_read);
}

// REQUESTS

static struct scan *scan_next(const struct broker_topic *topic, const struct scan *previous) {
    const struct broker_offsets *offsets = broker_offsets_of(topic);
    if (!offsets) return NULL;
    struct rt_list *at = previous ? previous->waiter.link.next : offsets->queries.next;
    for (; at != &offsets->queries; at = at->next) {
        struct broker_offsets_waiter *waiter =
            rt_container_of(at, struct broker_offsets_waiter, link);
        if (waiter->step.run == on_topic_changed)
            return rt_container_of(waiter, struct scan, waiter);
    }
    return NULL;
}

// Returns NULL if the topic cannot have another scan.
static struct scan *scan_ensure(struct broker_topic *topic, struct broker_log_cut cut,
                                struct proto_ml_position position, bool uses_compacted) {
    struct scan *spare = NULL;
    unsigned count = 0;
    for (struct scan *at = NULL; (at = scan_next(topic, at)); count++) {
        if (at->uses_compacted == uses_compacted && at->cut.offset <= cut.offset &&
            at->cut.ordinal <= cut.ordinal && broker_position_compare(at->first, position) <= 0 &&
            (!at->seeks_ends || broker_position_compare(position, at->noted) <= 0))
            return at;
        if (!spare && at->state == SCAN_IDLE && at->has_answered) spare = at;
    }
    if (count == SCANS_MAX && !spare) return NULL;
    struct scan *self = RT_NEW(struct scan);
    *self = (struct scan){.topic = topic,
                          .cut = cut,
                          .first = position,
                          .passed = position_before(position),
                          .noted = position_before(position),
                          .uses_compacted = uses_compacted};
    rt_timer_init(&self->timer, topic->loop, on_timer, "broker.cut_chunks");
    broker_topic_hold(topic);
    rt_flush_init(&self->waiter.step, on_topic_changed, "broker.cut_chunks");
    rt_list_push_back(&broker_offsets_of(topic)->queries, &self->waiter.link);
    if (count == SCANS_MAX) scan_free(spare);
    return self;
}

// Returns BROKER_DISPATCH_WAIT if the scan has to read on.
static enum broker_dispatch_decision scan_decide(const struct scan *self, struct broker_log_cut cut,
                                                 const struct broker_entry_facts *facts,
                                                 const struct broker_chunk *chunk,
                                                 struct proto_ml_position position) {
    const struct broker_offsets *offsets = broker_offsets_of(self->topic);
    const struct broker_ledger_list *spans = broker_offsets_spans(offsets);
    const struct incomplete *known = incomplete_find(self, &chunk->key);
    if (broker_position_compare(position, self->noted) <= 0 &&
        (!known || broker_position_compare(position, known->first) < 0))
        return BROKER_DISPATCH_SKIP;
    if (broker_position_compare(position, self->noted) <= 0 && known->has_end)
        return is_at_or_after_cut(known->end, cut) ? BROKER_DISPATCH_SEND : BROKER_DISPATCH_SKIP;
    // A chunk in the compacted ledger may be gone from the log but still have a chunk range there.
    const uint64_t upto = broker_ordinal_upto(spans, position);
    const uint64_t first = broker_ledger_list_first(spans) + 1;
    const uint64_t ordinal = upto > first ? upto : first;
    if (compacted_ledger_to_read(self) ||
        last_passed_ordinal(self) < broker_chunk_ranges_end(offsets, ordinal))
        return BROKER_DISPATCH_WAIT;
    return broker_chunk_ranges_is_awaited(offsets, broker_tied_chunk_of(facts).key, ordinal)
               ? BROKER_DISPATCH_SEND
               : BROKER_DISPATCH_SKIP;
}

// A scan reads where its reader does: the log may have lost a chunk that the compacted ledger has.
static bool reads_compacted(const struct broker_subscription *subscription,
                            const struct managed_entry *entry) {
    const struct broker_compaction *compaction = broker_compaction_of(subscription->topic);
    return (subscription->place && compaction && compaction->cursor) ||
           managed_ledger_has_dropped(subscription->topic->log, entry->ordinal);
}

enum broker_dispatch_decision broker_cut_chunks_decision(
    const struct broker_subscription *subscription, struct broker_log_cut cut,
    const struct managed_entry *entry, const struct broker_entry_facts *facts) {
    struct broker_topic *topic = subscription->topic;
    struct broker_chunk chunk;
    if (!broker_chunk_read(facts, &chunk) || chunk.index + 1 == chunk.key.count)
        return BROKER_DISPATCH_SKIP;
    if (topic->state != BROKER_TOPIC_READY) return BROKER_DISPATCH_WAIT;
    struct scan *self =
        scan_ensure(topic, cut, entry->position, reads_compacted(subscription, entry));
    if (!self) return BROKER_DISPATCH_WAIT;
    const enum broker_dispatch_decision decision =
        scan_decide(self, cut, facts, &chunk, entry->position);
    self->has_answered = decision != BROKER_DISPATCH_WAIT;
    if (self->state == SCAN_IDLE && self->has_answered) scan_pause(self, SCAN_IDLE);
    if (self->state == SCAN_IDLE && !self->has_answered) scan_read(self);
    return decision;
}

bool broker_cut_chunks_is_searching(const struct broker_topic *topic, rt_err *err) {
    *err = RT_OK;
    for (const struct scan *at = NULL; (at = scan_next(topic, at));) {
        if (at->state == SCAN_READS && !at->err) return true;
        if (at->err && !at->has_answered) *err = at->err;
    }
    return false;
}
