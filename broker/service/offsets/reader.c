#include "broker/service/offsets/reader.h"

#include <assert.h>

#include "broker/parts/offsets/offsets.h"
#include "broker/parts/transactions/transactions.h"
#include "broker/service/offsets/chunk_search.h"
#include "broker/service/offsets/topic_access.h"
#include "broker/topic/blocked_reason.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/machine.h"

enum { READ_BYTES_MAX = 4 << 20, SCARCE_WAIT_MS = 20 };

static struct broker_offset_reader *reader_of(struct broker_offset_walk *walk) {
    return rt_container_of(walk, struct broker_offset_reader, walk);
}

int64_t broker_offset_reader_limit(const struct broker_offset_reader *reader) {
    return reader->reads_uncommitted ? reader->bounds.end : reader->bounds.stable;
}

// THE TOPIC

static void chunks_forget(struct broker_offset_reader *self) {
    broker_chunk_search_free(self->chunks);
    self->chunks = NULL;
}

static void topic_leave(struct broker_offset_reader *self) {
    struct broker_topic *topic = self->topic;
    rt_timer_cancel(&self->timer);
    chunks_forget(self);
    if (!topic) return;
    self->topic = NULL;
    broker_watcher_remove(&self->watcher);
    broker_topic_drop(topic);
}

static bool topic_closes(const struct broker_offset_reader *self) {
    return self->topic && self->topic->state != BROKER_TOPIC_READY;
}

static void on_timer(struct rt_timer *timer) {
    struct broker_offset_reader *self = rt_container_of(timer, struct broker_offset_reader, timer);
    if (topic_closes(self) && !self->is_working) {
        self->outcome = BROKER_OFFSETS_NOT_HERE;
        topic_leave(self);
    }
    self->changed(self);
}

// A closing topic waits for its readers, so they leave it whether or not a client polls.
static void change_report(struct broker_offset_reader *self) {
    if (topic_closes(self))
        rt_timer_after(&self->timer, 0);
    else
        self->changed(self);
}

static void on_topic_changed(struct broker_watcher *watcher) {
    struct broker_offset_reader *self =
        rt_container_of(watcher, struct broker_offset_reader, watcher);
    self->is_blocked = false;
    change_report(self);
}

static void work_end(struct broker_offset_reader *self, enum broker_offset_outcome outcome) {
    self->is_working = false;
    self->outcome = topic_closes(self) ? BROKER_OFFSETS_NOT_HERE : outcome;
    change_report(self);
}

struct loading {
    struct broker_wait wait;
    struct broker_offset_reader *reader;
};

static void on_loaded(struct broker_wait *wait, rt_err err) {
    struct loading *loading = rt_container_of(wait, struct loading, wait);
    struct broker_offset_reader *self = loading->reader;
    if (!err) {
        self->topic = self->walk.topic = wait->topic;
        broker_topic_hold(self->topic);
        broker_watcher_add(self->topic, &self->watcher);
        (void)broker_offsets_require(self->topic);  // it has no bounds until they are known
    }
    rt_free(loading);
    work_end(self, service_offsets_load_outcome(err));
}

static enum broker_reader_state topic_load(struct broker_offset_reader *self) {
    struct loading *loading = RT_NEW(struct loading);
    loading->reader = self;
    loading->wait.done = on_loaded;
    self->is_working = service_offsets_topic_get(self->service, self->full_name, &loading->wait);
    if (self->is_working) return BROKER_READER_BUSY;
    rt_free(loading);
    self->outcome = BROKER_OFFSETS_NOT_HERE;
    return BROKER_READER_IDLE;
}

// AN OFFSET BEHIND THE END. A client that is told so jumps elsewhere. So the broker first makes
// sure that no other broker has taken the topic over and stored more.

struct confirmation {
    struct broker_offset_query query;
    struct broker_offset_reader *reader;
};

static void on_confirmed(struct broker_offset_query *query, rt_err err) {
    struct confirmation *confirmation = rt_container_of(query, struct confirmation, query);
    struct broker_offset_reader *self = confirmation->reader;
    bool is_behind = !err && !self->must_seek && self->polled.end > query->answer.offset;
    rt_free(confirmation);
    work_end(self, is_behind ? BROKER_OFFSETS_OUT_OF_RANGE : service_offsets_query_outcome(err));
}

static enum broker_reader_state end_confirm(struct broker_offset_reader *self) {
    if (managed_ledger_is_shadow(self->topic->log)) return BROKER_READER_IDLE;  // it may lag
    struct confirmation *confirmation = RT_NEW(struct confirmation);
    confirmation->reader = self;
    confirmation->query.question = (struct broker_offset_question){
        .subject = BROKER_OFFSET_CONFIRMED_END, .reads_uncommitted = true};
    confirmation->query.done = on_confirmed;
    self->is_working = true;
    broker_offsets_ask(self->topic, &confirmation->query);
    return BROKER_READER_BUSY;
}

// THE FEATURES OF THE TOPIC are shown a subscription that the topic does not list.

static void subscription_fill(const struct broker_offset_reader *self,
                              struct broker_subscription *subscription) {
    static const struct broker_rate_limit no_limit;
    const struct broker_walk_place *place = &self->walk.place;
    *subscription = (struct broker_subscription){
        .topic = self->topic,
        .name = (char *)"",
        .next = place->compacted_ledger < 0 ? place->point.ordinal + 1 : 1,
        .rate = (struct broker_rate_limit *)&no_limit};
    rt_list_init(&subscription->consumers);
}

static enum broker_sight entry_sight(const struct broker_offset_reader *self,
                                     struct broker_subscription *subscription,
                                     const struct broker_walked_entry *entry) {
    const struct broker_part_kind *const *kind = self->topic->topics->parts;
    const struct broker_entry_facts *facts = &entry->facts;
    enum broker_sight sight = BROKER_SIGHT_SENT;
    if (facts->is_marker || (facts->is_chunk && !broker_entry_is_last_chunk(facts)))
        return BROKER_SIGHT_SKIPPED;
    for (; *kind && !sight; kind++) {
        if (!(*kind)->sees || (*kind == &broker_part_transactions && self->reads_uncommitted))
            continue;
        // Records that were deleted during the read are not passed over: the client has to learn
        // of them by an offset that is out of range.
        if (*kind == &broker_part_offsets) continue;
        if (entry->behind.compacted_ledger < 0 || (*kind)->sees_compacted)
            sight = (*kind)->sees(subscription, entry->stored, facts);
    }
    return sight;
}

// As the dispatch does, a reader reads nothing from storage while memory is short.
static bool waits_for_memory(const struct broker_offset_reader *self, uint64_t ordinal) {
    const struct rt_budget *budget = &rt_loop_machine(self->topic->loop)->budget;
    return rt_budget_used(budget) > budget->limit_bytes - budget->limit_bytes / 4 &&
           !managed_ledger_is_at_hand(self->topic->log, ordinal);
}

// Returns for how long a rate or the memory keeps the reader from reading.
static uint64_t pause_ns(struct broker_offset_reader *self) {
    struct broker_subscription subscription;
    subscription_fill(self, &subscription);
    uint64_t wait_ns = broker_subscription_throttled(&subscription);
    if (wait_ns) self->throttled_until_ns = rt_loop_now(self->topic->loop) + wait_ns;
    if (wait_ns) return wait_ns;
    return waits_for_memory(self, subscription.next) ? SCARCE_WAIT_MS * RT_NS_PER_MS : 0;
}

// READING

static bool chunks_are_found(struct broker_offset_reader *self,
                             const struct broker_walked_entry *entry) {
    if (self->chunks && self->chunks->offset != entry->offset) chunks_forget(self);
    if (!self->chunks) self->chunks = broker_chunk_search_new(self->topic, entry);
    return self->chunks->is_over;
}

// An entry in Pulsar's form is expanded for its reader. If only its stored size counted, most of a
// result would not fit into the response, and be read again.
static size_t size_when_sent(const struct broker_entry_facts *facts, size_t stored_size) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    if (facts->is_kafka) return facts->parts.payload.size;
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_UNCOMPRESSED_SIZE && (uint32_t)item.value > stored_size)
            return (uint32_t)item.value;
    }
    return stored_size;
}

static bool entry_take(struct broker_offset_reader *self, struct broker_subscription *subscription,
                       const struct broker_walked_entry *entry) {
    const struct broker_entry_facts *facts = &entry->facts;
    if (facts->is_chunk && !chunks_are_found(self, entry)) return false;
    struct rt_buf chunks = facts->is_chunk ? self->chunks->payload : (struct rt_buf){0};
    size_t stored_size = chunks.size ? chunks.size : entry->stored->payload.size;
    size_t size = size_when_sent(facts, stored_size);
    self->is_full = size > self->room && !self->takes_oversized;
    if (self->is_full || broker_subscription_throttled(subscription)) return false;
    if (facts->is_chunk) self->chunks->payload = (struct rt_buf){0};
    chunks_forget(self);
    broker_polled_add(&self->polled,
                      (struct broker_polled_entry){rt_slice_hold(entry->stored->payload),
                                                   entry->offset, entry->behind, chunks});
    self->polled.bytes += size;
    self->room -= size < self->room ? size : self->room;
    self->is_full = self->room < size;  // a read for the rest would most likely be in vain
    self->takes_oversized = false;
    const struct broker_stored sent = {stored_size, facts->messages, facts->is_chunk};
    broker_subscription_charge(subscription, &sent);
    broker_stats_fetched(self->topic, &sent);
    return true;
}

static bool entry_visit(struct broker_offset_walk *walk, const struct broker_walked_entry *entry) {
    struct broker_offset_reader *self = reader_of(walk);
    struct broker_subscription subscription;
    int64_t limit = broker_offset_reader_limit(self);
    if (self->must_seek) return false;
    if (entry->offset >= limit) {
        if (limit > self->polled.end) self->polled.end = walk->from.offset = limit;
        return false;
    }
    subscription_fill(self, &subscription);
    enum broker_sight sight = entry_sight(self, &subscription, entry);
    self->is_blocked = sight == BROKER_SIGHT_WAITS;
    if (self->is_blocked) return false;
    if (sight == BROKER_SIGHT_SENT && !entry_take(self, &subscription, entry)) return false;
    self->polled.end = entry->behind.point.offset;
    return true;
}

static void on_stepped(void *context, rt_err err) {
    struct broker_offset_reader *self = context;
    if (self->polled.count) broker_offset_walk_mark(&self->walk);
    work_end(self, err && !self->must_seek ? BROKER_OFFSETS_UNREADABLE : BROKER_OFFSETS_OK);
}

static void on_walked(struct broker_offset_walk *walk, rt_err err) {
    on_stepped(reader_of(walk), err);
}

static bool step_start(struct broker_offset_reader *self) {
    if (self->chunks && !self->chunks->is_over) {
        if (broker_chunk_search_step(self->chunks, on_stepped, self)) return true;
        chunks_forget(self);
    }
    uint64_t last = self->reads_uncommitted ? UINT64_MAX : broker_topic_last_readable(self->topic);
    // The only reader would fill the log's cache with entries that nobody asks for again.
    self->walk.is_shared = !broker_watcher_is_alone(&self->watcher);
    self->walk.reads_compacted = broker_offsets_are_compacted(self->topic);
    return broker_offset_walk_step(&self->walk, last,
                                   self->room < READ_BYTES_MAX ? self->room : READ_BYTES_MAX);
}

// Returns BROKER_READER_READABLE if the topic has readable offsets from the reader's on.
static enum broker_reader_state range_check(struct broker_offset_reader *self) {
    int64_t offset = self->polled.end;
    if (broker_offset_is_uncounted(self->topic, offset)) return BROKER_READER_IDLE;
    if (offset > self->bounds.end) return end_confirm(self);
    if (offset < self->bounds.start) self->outcome = BROKER_OFFSETS_OUT_OF_RANGE;
    if (self->outcome || self->is_blocked || offset >= broker_offset_reader_limit(self))
        return BROKER_READER_IDLE;
    return BROKER_READER_READABLE;
}

enum broker_reader_state broker_offset_reader_advance(struct broker_offset_reader *reader,
                                                      size_t room, bool takes_oversized) {
    if (topic_closes(reader)) reader->outcome = BROKER_OFFSETS_NOT_HERE;
    if (reader->outcome) return BROKER_READER_IDLE;
    if (!reader->topic) return reader->is_working ? BROKER_READER_BUSY : topic_load(reader);
    reader->has_bounds = broker_offsets_bounds(reader->topic, &reader->bounds);
    if (!reader->has_transactions) reader->has_transactions = broker_txn_was_used(reader->topic);
    if (reader->is_working || !reader->has_bounds) return BROKER_READER_BUSY;
    if (reader->must_seek) {
        broker_offset_walk_seek(&reader->walk, reader->polled.end, reader->sought);
        chunks_forget(reader);
        reader->must_seek = reader->is_blocked = false;
    }
    enum broker_reader_state state = range_check(reader);
    if (state != BROKER_READER_READABLE) return state;
    uint64_t wait_ns = pause_ns(reader);
    if (wait_ns) rt_timer_after(&reader->timer, wait_ns);
    if (wait_ns || !room) return wait_ns ? BROKER_READER_IDLE : BROKER_READER_READABLE;
    reader->room = room;
    reader->takes_oversized = takes_oversized;
    reader->is_working = step_start(reader);
    if (reader->is_working) return BROKER_READER_BUSY;
    reader->polled.end = reader->walk.from.offset = broker_offset_reader_limit(reader);
    return BROKER_READER_IDLE;
}

void broker_offset_reader_init(struct broker_offset_reader *reader) {
    reader->watcher.changed = on_topic_changed;
    reader->walk = (struct broker_offset_walk){.visit = entry_visit, .done = on_walked};
    rt_timer_init(&reader->timer, reader->service->loop, on_timer, "service.offset_reader");
}

void broker_offset_reader_seek(struct broker_offset_reader *reader, int64_t offset,
                               struct broker_walk_place place) {
    if (offset == reader->polled.begin) return;
    broker_polled_reset(&reader->polled, offset);
    reader->sought = place;
    reader->must_seek = true;
    if (reader->topic) reader->outcome = BROKER_OFFSETS_OK;  // it was that of the former offset
}

void broker_offset_reader_fini(struct broker_offset_reader *reader) {
    assert(!reader->is_working);
    broker_polled_reset(&reader->polled, 0);
    topic_leave(reader);
}
