#include "broker/service/offsets/reader.h"

#include "broker/features/offsets/offsets.h"
#include "broker/features/transactions/transactions.h"
#include "broker/service/offsets/chunk_search.h"
#include "broker/service/offsets/topic_access.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/log.h"

enum { READ_BYTES_MAX = 4 << 20 };
// The chunks of a message are released if its client stops polling for this long, and read again.
enum { CHUNKS_HOLD_MS = 5000 };

static struct broker_offset_reader *reader_of(struct broker_offset_walk *walk) {
    return rt_container_of(walk, struct broker_offset_reader, walk);
}

static struct broker_offset_reader *offset_reader_of(struct broker_reader *base) {
    return rt_container_of(base, struct broker_offset_reader, base);
}

int64_t broker_offset_reader_limit(const struct broker_offset_reader *reader) {
    return reader->base.reads_uncommitted ? reader->bounds.end : reader->bounds.stable;
}

// THE TOPIC

static void chunk_search_drop(struct broker_offset_reader *self) {
    broker_chunk_search_free(self->chunks);
    self->chunks = NULL;
}

static void on_topic_closing(struct broker_reader *base) {
    struct broker_offset_reader *self = offset_reader_of(base);
    self->outcome = BROKER_OFFSETS_NOT_HERE;
    if (!base->is_working) chunk_search_drop(self);
}

static void work_end(struct broker_offset_reader *self, enum broker_offset_outcome outcome) {
    self->outcome = outcome;
    broker_reader_work_end(&self->base);
}

struct loading {
    struct broker_wait wait;
    struct broker_offset_reader *reader;
};

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct loading *loading = rt_container_of(wait, struct loading, wait);
    struct broker_offset_reader *self = loading->reader;
    if (!err) {
        self->walk.topic = wait->topic;
        broker_reader_attach(&self->base, wait->topic);
        (void)broker_offsets_require(self->base.topic);  // it has no bounds until they are known
    }
    rt_free(loading);
    work_end(self, service_offsets_load_outcome(err));
}

static enum broker_reader_state topic_load(struct broker_offset_reader *self) {
    struct loading *loading = RT_NEW(struct loading);
    loading->reader = self;
    loading->wait.done = on_topic_loaded;
    self->base.is_working =
        service_offsets_topic_get(self->service, self->full_name, &loading->wait);
    if (self->base.is_working) return BROKER_READER_BUSY;
    rt_free(loading);
    self->outcome = BROKER_OFFSETS_NOT_HERE;
    return BROKER_READER_IDLE;
}

// AN OFFSET BEYOND THE END. A client resets an offset that is reported as out of range. So the
// broker first makes sure that no other broker has taken the topic over and stored more.

struct confirmation {
    struct broker_offset_query query;
    struct broker_offset_reader *reader;
};

static void on_log_end_confirmed(struct broker_offset_query *query, rt_err err) {
    struct confirmation *confirmation = rt_container_of(query, struct confirmation, query);
    struct broker_offset_reader *self = confirmation->reader;
    bool is_behind = !err && !self->must_seek && self->polled.end > query->answer.offset;
    rt_free(confirmation);
    work_end(self, is_behind ? BROKER_OFFSETS_OUT_OF_RANGE : service_offsets_query_outcome(err));
}

static enum broker_reader_state log_end_confirm(struct broker_offset_reader *self) {
    if (managed_ledger_is_shadow(self->base.topic->log)) return BROKER_READER_IDLE;  // it may lag
    struct confirmation *confirmation = RT_NEW(struct confirmation);
    confirmation->reader = self;
    confirmation->query.query = (struct broker_offset_request){
        .subject = BROKER_OFFSET_CONFIRMED_END, .reads_uncommitted = true};
    confirmation->query.done = on_log_end_confirmed;
    self->base.is_working = true;
    broker_offsets_query(self->base.topic, &confirmation->query);
    return BROKER_READER_BUSY;
}

// READING

static uint64_t next_ordinal(const struct broker_offset_reader *self) {
    const struct broker_walk_place *place = &self->walk.place;
    return place->compacted_ledger < 0 ? place->point.ordinal + 1 : 1;
}

static void on_chunks_abandoned(struct rt_timer *timer) {
    struct broker_offset_reader *self =
        rt_container_of(timer, struct broker_chunk_search, timeout)->context;
    const struct broker_topic *topic = self->base.topic;
    if (self->base.is_working ||
        !rt_budget_is_scarce(rt_flight_budget(topic->loop, topic->account)))
        return rt_timer_after(timer, CHUNKS_HOLD_MS * RT_NS_PER_MS);
    chunk_search_drop(self);
}

static bool chunks_are_found(struct broker_offset_reader *self,
                             const struct broker_walked_entry *entry) {
    if (self->chunks && self->chunks->offset != entry->offset) chunk_search_drop(self);
    if (!self->chunks)
        self->chunks = broker_chunk_search_new(self->base.topic, entry, self->chunked_bytes_max,
                                               on_chunks_abandoned, self);
    return self->chunks->is_over;
}

// An entry in Pulsar's form is expanded for its reader. If only its stored size counted, most of a
// result would not fit into the response, and be read again.
static size_t size_when_sent(const struct broker_entry_facts *facts, size_t stored_size) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    if (facts->needs_conversion) return facts->parts.payload.size;
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_UNCOMPRESSED_SIZE && (uint32_t)item.value > stored_size)
            return (uint32_t)item.value;
    }
    return stored_size;
}

// Logs that a message without its first chunks is left out. Pulsar's clients drop such a message,
// too.
static void incomplete_chunks_skip(struct broker_offset_reader *self) {
    if (rt_log_allows(&self->service->log_limit, "offsets"))
        rt_log_warn("offsets",
                    "a reader leaves out a chunked message whose first chunks are gone topic=%.*s "
                    "offset=%lld",
                    (int)self->full_name.size, (const char *)self->full_name.data,
                    (long long)self->chunks->offset);
    chunk_search_drop(self);
}

static bool entry_append(struct broker_offset_reader *self, struct broker_subscription *view,
                         const struct broker_walked_entry *entry) {
    const struct broker_entry_facts *facts = &entry->facts;
    if (facts->is_chunk && !chunks_are_found(self, entry)) return false;
    if (facts->is_chunk && self->chunks->is_incomplete) {
        incomplete_chunks_skip(self);
        return true;
    }
    struct rt_buf chunks = facts->is_chunk ? self->chunks->payload : (struct rt_buf){0};
    size_t stored_size = chunks.size ? chunks.size : entry->stored->payload.size;
    size_t size = size_when_sent(facts, stored_size);
    const struct broker_stored sent = {stored_size, facts->messages, facts->is_chunk};
    if (!broker_reader_admit_entry(&self->base, view, &sent, size)) return false;
    struct rt_charge charge = {0};
    if (facts->is_chunk) {
        charge = self->chunks->charge;
        self->chunks->charge = (struct rt_charge){0};
        self->chunks->payload = (struct rt_buf){0};
    }
    chunk_search_drop(self);
    broker_polled_add(&self->polled,
                      (struct broker_polled_entry){rt_slice_hold(entry->stored->payload),
                                                   entry->offset, entry->behind, chunks, charge,
                                                   facts->is_chunk && !chunks.size});
    self->polled.bytes += size;
    // Counts as full if another entry of this size would not fit, since a further read would
    // probably be wasted.
    self->base.is_full = self->base.room < size;
    return true;
}

static bool entry_visit(struct broker_offset_walk *walk, const struct broker_walked_entry *entry) {
    struct broker_offset_reader *self = reader_of(walk);
    struct broker_subscription view;
    int64_t limit = broker_offset_reader_limit(self);
    if (self->must_seek) return false;
    if (entry->offset >= limit) {
        if (limit > self->polled.end) self->polled.end = walk->from.offset = limit;
        return false;
    }
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SKIP;
    self->base.next = next_ordinal(self);
    broker_reader_view_init(&self->base, &view);
    if (!entry->facts.is_chunk || broker_entry_is_last_chunk(&entry->facts))
        decision = broker_reader_filter_entry(&self->base, &view, entry->stored, &entry->facts,
                                              entry->behind.compacted_ledger >= 0);
    if (decision == BROKER_DISPATCH_WAIT) return false;
    if (decision == BROKER_DISPATCH_SEND && !entry_append(self, &view, entry)) return false;
    self->polled.end = entry->behind.point.offset;
    return true;
}

static void on_read_done(void *context, rt_err err) {
    struct broker_offset_reader *self = context;
    if (self->chunks) rt_timer_after(&self->chunks->timeout, CHUNKS_HOLD_MS * RT_NS_PER_MS);
    if (self->polled.count) broker_offset_walk_save_bookmark(&self->walk);
    work_end(self, err && !self->must_seek ? BROKER_OFFSETS_UNREADABLE : BROKER_OFFSETS_OK);
}

static void on_offset_walk_done(struct broker_offset_walk *walk, rt_err err) {
    on_read_done(reader_of(walk), err);
}

static bool read_start(struct broker_reader *base) {
    struct broker_offset_reader *self = offset_reader_of(base);
    if (self->chunks && !self->chunks->is_over) {
        if (broker_chunk_search_step(self->chunks, on_read_done)) return true;
        chunk_search_drop(self);
    }
    uint64_t last =
        self->base.reads_uncommitted ? UINT64_MAX : broker_topic_last_readable(self->base.topic);
    // A topic's only reader does not use the log's cache, which it would fill with entries that
    // nobody asks for again.
    self->walk.is_shared = !broker_watcher_is_alone(&self->base.watcher);
    self->walk.reads_compacted = broker_offsets_are_compacted(self->base.topic);
    size_t size = base->room < READ_BYTES_MAX ? base->room : READ_BYTES_MAX;
    if (broker_offset_walk_step(&self->walk, last, size)) return true;
    self->polled.end = self->walk.from.offset = broker_offset_reader_limit(self);
    return false;
}

// Returns BROKER_READER_READABLE if the topic has readable offsets at or after the reader's offset.
static enum broker_reader_state range_check(struct broker_offset_reader *self) {
    int64_t offset = self->polled.end;
    if (broker_offset_is_uncounted(self->base.topic, offset)) return BROKER_READER_IDLE;
    // An offset up to the floor is from records lost in a recovery; its client goes on at the first
    // new one.
    if (offset > self->bounds.end && offset > broker_offsets_floor(self->base.topic))
        return log_end_confirm(self);
    if (offset < self->bounds.start) self->outcome = BROKER_OFFSETS_OUT_OF_RANGE;
    if (self->outcome || offset >= broker_offset_reader_limit(self)) return BROKER_READER_IDLE;
    return BROKER_READER_READABLE;
}

static enum broker_reader_state read_prepare(struct broker_reader *base) {
    struct broker_offset_reader *self = offset_reader_of(base);
    if (self->outcome) return BROKER_READER_IDLE;
    if (!base->topic) return base->is_working ? BROKER_READER_BUSY : topic_load(self);
    self->has_bounds = broker_offsets_bounds(base->topic, &self->bounds);
    if (!self->has_transactions) self->has_transactions = broker_txn_was_used(base->topic);
    if (base->is_working || !self->has_bounds) return BROKER_READER_BUSY;
    if (self->must_seek) {
        broker_offset_walk_seek(&self->walk, self->polled.end, self->sought);
        chunk_search_drop(self);
        self->must_seek = base->is_blocked = false;
    }
    broker_offset_walk_record_end(&self->walk);
    base->has_memory = self->chunks && self->chunks->charge.bytes;
    base->next = self->chunks && !base->has_memory ? 1 : next_ordinal(self);  // 1 is not at hand
    return range_check(self);
}

void broker_offset_reader_init(struct broker_offset_reader *reader) {
    static const struct broker_reader_kind from_offset = {.prepare = read_prepare,
                                                          .read = read_start,
                                                          .fail_closed = on_topic_closing,
                                                          .sees_deleted = true};
    if (!reader->chunked_bytes_max) reader->chunked_bytes_max = BROKER_POLL_CHUNKED_BYTES_MAX;
    reader->walk = (struct broker_offset_walk){.visit = entry_visit, .done = on_offset_walk_done};
    broker_reader_init(&reader->base, &from_offset, reader->service->loop);
}

void broker_offset_reader_seek(struct broker_offset_reader *reader, int64_t offset,
                               struct broker_walk_place place) {
    if (offset == reader->polled.begin) return;
    broker_polled_reset(&reader->polled, offset);
    reader->sought = place;
    reader->must_seek = true;
    if (reader->base.topic)
        reader->outcome = BROKER_OFFSETS_OK;  // it was that of the former offset
}

bool broker_offset_reader_announce_read(struct broker_offset_reader *reader, size_t size) {
    return !reader->chunks &&
           broker_reader_advance(&reader->base, 0, false) == BROKER_READER_READABLE &&
           broker_offset_walk_prefetch_hint(&reader->walk,
                                            size < READ_BYTES_MAX ? size : READ_BYTES_MAX);
}

void broker_offset_reader_fini(struct broker_offset_reader *reader) {
    broker_polled_reset(&reader->polled, 0);
    chunk_search_drop(reader);
    broker_reader_fini(&reader->base);
}
