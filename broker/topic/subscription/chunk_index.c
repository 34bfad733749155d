#include "broker/topic/chunk_index.h"

#include <string.h>

#include "broker/storage/log/thinning.h"
#include "broker/topic/chunk_mark.h"
#include "broker/topic/chunks.h"
#include "broker/topic/topic.h"
#include "runtime/sort.h"

struct indexed_chunk {
    struct proto_ml_position position;
    struct broker_chunk_key key;
    uint32_t index;
};

// Chunks in the order of their positions: `count` of them from items[first] on.
struct chunk_queue {
    struct indexed_chunk *items;
    size_t first, count, capacity;
};

// A message that begins before the last cumulative acknowledgement and does not end there.
struct unfinished_message {
    struct broker_chunk_key key;
    UT_hash_handle hh;
    struct chunk_queue chunks;  // with their copies, since clients differ in which copy they use
    uint32_t next;              // index of the chunk that a client expects
    bool has_restarted;         // its first chunk was stored again
};

struct chunk_index {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct proto_ml_position end;           // the real end may be further on
    struct chunk_queue ahead;               // behind the last cumulative acknowledgement
    struct unfinished_message *unfinished;  // uthash by key
    size_t unfinished_chunks;
    bool is_behind_dispatch;  // `ahead` was full, so dispatch has passed chunks without a note
};

static const struct broker_feature_kind note_kind = {.name = "chunk_index"};

static bool precedes(struct proto_ml_position a, struct proto_ml_position b) {
    return broker_position_compare(a, b) < 0;
}

static const struct broker_ledger_list *ledger_list_of(const struct chunk_index *self) {
    return managed_ledger_spans(self->subscription->topic->log);
}

static void queue_push(struct chunk_queue *queue, struct indexed_chunk chunk) {
    if (queue->first + queue->count == queue->capacity) {
        if (queue->count)
            memmove(queue->items, queue->items + queue->first, queue->count * sizeof(chunk));
        queue->first = 0;
        queue->capacity = 2 * queue->count + 2;
        queue->items = rt_realloc(queue->items, queue->capacity * sizeof(chunk));
    }
    queue->items[queue->first + queue->count++] = chunk;
}

static struct indexed_chunk queue_pop(struct chunk_queue *queue) {
    queue->count--;
    return queue->items[queue->first++];
}

// LIFE

// `__compaction` moves only when its compactor says so.
static bool may_spare(const struct broker_subscription *subscription) {
    return subscription->cursor && !subscription->is_system;
}

bool broker_chunk_index_is_needed(const struct broker_subscription *subscription) {
    return may_spare(subscription) && broker_topic_has_chunks(subscription->topic);
}

static struct chunk_index *index_get(struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &note_kind);
    if (note) return rt_container_of(note, struct chunk_index, note);
    struct chunk_index *self = RT_NEW(struct chunk_index);
    self->subscription = subscription;
    broker_note_add(&subscription->notes, &self->note, &note_kind);
    (void)broker_topic_mark_chunks(subscription->topic);
    return self;
}

static void message_free(struct chunk_index *self, struct unfinished_message *message) {
    self->unfinished_chunks -= message->chunks.count;
    HASH_DEL(self->unfinished, message);
    rt_free(message->chunks.items);
    rt_free(message);
}

void broker_chunk_index_free(struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &note_kind);
    struct unfinished_message *message, *next;
    if (!note) return;
    struct chunk_index *self = rt_container_of(note, struct chunk_index, note);
    HASH_ITER (hh, self->unfinished, message, next) message_free(self, message);
    broker_note_remove(&subscription->notes, note);
    rt_free(self->ahead.items);
    rt_free(self);
}

// POSITIONS

// Whether a compacted ledger may have entries from this position on that the log lacks.
static bool log_lacks_entries_from(const struct chunk_index *self, struct proto_ml_position from) {
    const struct broker_ledger_list *spans = ledger_list_of(self);
    return !spans->count || from.ledger < broker_ledger_list_at(spans, 0)->ledger ||
           managed_ledger_has_gap_from(self->subscription->topic->log,
                                       broker_ordinal_upto(spans, from));
}

// Returns the first position at or after `from` that may be unacknowledged.
static struct proto_ml_position next_open(const struct chunk_index *self,
                                          struct proto_ml_position from) {
    const struct broker_ledger_list *spans = ledger_list_of(self);
    const struct broker_place *place = self->subscription->place;
    if (place && place->start.ledger != INT64_MAX && precedes(from, place->start))
        from = place->start;
    if (place && log_lacks_entries_from(self, from)) return from;
    const uint64_t ordinal =
        broker_acks_next_open(broker_subscription_acks(self->subscription),
                              broker_ordinal_upto(spans, broker_position_previous(from)) + 1);
    const struct proto_ml_position open = ordinal > broker_ledger_list_last(spans)
                                              ? broker_position_next(broker_ledger_list_end(spans))
                                              : broker_position_of(spans, ordinal);
    return precedes(from, open) ? open : from;
}

static bool is_acked(const struct chunk_index *self, struct proto_ml_position position) {
    const struct broker_subscription *subscription = self->subscription;
    const uint64_t ordinal = broker_ordinal_of(ledger_list_of(self), position);
    if (ordinal) return broker_acks_has(broker_subscription_acks(subscription), ordinal);
    return !subscription->place || broker_place_has_acked(subscription, position);
}

// Returns the position before which dispatch has come to every unacknowledged entry.
static struct proto_ml_position dispatch_position(const struct chunk_index *self) {
    const struct broker_subscription *subscription = self->subscription;
    const struct broker_place *place = subscription->place;
    if (broker_subscription_is_shared(subscription)) return (struct proto_ml_position){0};
    if (subscription->has_entries && subscription->reads == BROKER_READS_NEW)
        return subscription->reading->read.entries[subscription->read_at].position;
    if (place) return place->next.ledger == INT64_MAX ? (struct proto_ml_position){0} : place->next;
    return broker_position_next(broker_position_of(ledger_list_of(self), subscription->next - 1));
}

// LEARNING OF CHUNKS

static void chunk_add(struct chunk_index *self, struct proto_ml_position position,
                      const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    if (broker_chunk_read(facts, &chunk))
        queue_push(&self->ahead, (struct indexed_chunk){position, chunk.key, chunk.index});
}

void broker_chunk_index_note(struct broker_subscription *subscription,
                             const struct managed_entry *entry,
                             const struct broker_entry_facts *facts) {
    if (!may_spare(subscription) || broker_subscription_is_shared(subscription)) return;
    struct chunk_index *self = index_get(subscription);
    if (self->is_behind_dispatch || precedes(entry->position, self->end)) return;
    const struct proto_ml_position open = next_open(self, (struct proto_ml_position){0});
    while (self->ahead.count && precedes(self->ahead.items[self->ahead.first].position, open))
        (void)queue_pop(&self->ahead);
    self->end = entry->position;
    self->is_behind_dispatch = self->ahead.count >= BROKER_LOOSE_CHUNKS_MAX;
    if (self->is_behind_dispatch) return;
    chunk_add(self, entry->position, facts);
    self->end.entry++;
}

struct proto_ml_position broker_chunk_index_end(struct broker_subscription *subscription) {
    struct chunk_index *self = index_get(subscription);
    const struct proto_ml_position dispatched = dispatch_position(self);
    if (!precedes(self->end, dispatched))
        self->is_behind_dispatch = false;
    else if (!self->is_behind_dispatch)
        self->end = dispatched;
    return next_open(self, self->end);
}

void broker_chunk_index_extend(struct broker_subscription *subscription,
                               const struct managed_entry *entries, unsigned count,
                               struct proto_ml_position last) {
    struct chunk_index *self = index_get(subscription);
    for (const struct managed_entry *entry = entries; count; count--, entry++) {
        struct broker_entry_facts facts;
        if (!precedes(entry->position, self->end) && !precedes(last, entry->position) &&
            !broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
            chunk_add(self, entry->position, &facts);
    }
    if (!precedes(last, self->end)) self->end = broker_position_next(last);
}

// COVERING

// Forgets the message if the chunk ends it. A first chunk begins the message anew, as in Pulsar's
// client for Java. A chunk without a first one belongs to no message.
static void chunk_pass(struct chunk_index *self, struct indexed_chunk chunk) {
    struct unfinished_message *message = NULL;
    HASH_FIND(hh, self->unfinished, &chunk.key, sizeof(chunk.key), message);
    if (!message && chunk.index) return;
    if (!message) {
        message = RT_NEW(struct unfinished_message);
        message->key = chunk.key;
        HASH_ADD(hh, self->unfinished, key, sizeof(message->key), message);
    } else if (!chunk.index) {
        message->has_restarted = true;
        message->next = 0;
    }
    const bool is_next = chunk.index == message->next;
    if (chunk.index + 1 == chunk.key.count && (is_next || !message->has_restarted))
        return message_free(self, message);
    message->next += is_next;
    queue_push(&message->chunks, chunk);
    self->unfinished_chunks++;
}

// A client acknowledges the chunks of a message that it gives up.
static void given_up_messages_free(struct chunk_index *self) {
    struct unfinished_message *message, *next;
    HASH_ITER (hh, self->unfinished, message, next) {
        struct chunk_queue *chunks = &message->chunks;
        while (chunks->count && (chunks->items[chunks->first].index ||
                                 is_acked(self, chunks->items[chunks->first].position))) {
            (void)queue_pop(chunks);
            self->unfinished_chunks--;
        }
        if (!chunks->count) message_free(self, message);
    }
}

static int position_order(const void *a, const void *b) {
    return broker_position_compare(*(const struct proto_ml_position *)a,
                                   *(const struct proto_ml_position *)b);
}

static void unfinished_chunks_spare(const struct chunk_index *self,
                                    struct broker_coverage *coverage) {
    if (!self->unfinished) return;
    struct proto_ml_position *spared = rt_alloc(self->unfinished_chunks * sizeof(*spared));
    size_t count = 0;
    for (const struct unfinished_message *at = self->unfinished; at; at = at->hh.next) {
        const struct indexed_chunk *chunks = at->chunks.items + at->chunks.first;
        for (size_t i = 0; i < at->chunks.count; i++) {
            if (!precedes(coverage->last, chunks[i].position)) spared[count++] = chunks[i].position;
        }
    }
    coverage->spared = spared;
    coverage->spared_count = rt_sort_unique(spared, count, sizeof(*spared), position_order);
    if (count) coverage->mark = broker_position_previous(spared[0]);
}

struct broker_coverage broker_chunk_index_cover(struct broker_subscription *subscription,
                                                struct proto_ml_position upto) {
    struct chunk_index *self = index_get(subscription);
    struct broker_coverage coverage = {.mark = upto};
    while (self->ahead.count && !coverage.is_cut) {
        const struct proto_ml_position position = self->ahead.items[self->ahead.first].position;
        if (precedes(upto, position)) break;
        coverage.is_cut = self->unfinished_chunks >= BROKER_LOOSE_CHUNKS_MAX;
        if (coverage.is_cut)
            coverage.mark = broker_position_previous(position);
        else
            chunk_pass(self, queue_pop(&self->ahead));
    }
    given_up_messages_free(self);
    coverage.last = coverage.mark;
    unfinished_chunks_spare(self, &coverage);
    return coverage;
}
