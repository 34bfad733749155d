#include "broker/topic/chunks.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/thinning.h"
#include "broker/topic/topic.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/digest/crc32c.h"

enum {
    REVIEW_S = 2,
    HEADLESS_S = 10,  // a feature may be moving the chunks of the message to another topic
    ABANDONED_S = 3600,
    ROUTES = 64,
    TOTAL_CHUNK_SIZE = 28,  // field of MessageMetadata
    RESERVED_MAX = 256 << 20,
    CHUNK_OVERHEAD_MAX = 64  // of encryption
};

// The loose chunks (chunks.h) with one key. A producer that reconnects may store some of them
// twice.
struct broker_loose_group {
    struct broker_chunk_key key;
    UT_hash_handle hh;
    uint64_t grown_ns;
    uint64_t horizon;  // the last ordinal of the topic after ABANDONED_S; 0: it is younger
    bool is_replicated;
    uint32_t count, capacity;
    struct loose_chunk {
        uint64_t ordinal;
        uint64_t until;  // where a later message with this key ends; 0: none is known
        uint32_t index;
    } * items;  // their ordinals ascend
};

struct broker_chunk_route {
    struct broker_chunk_key key;
    struct broker_consumer *consumer;
};

static const struct broker_feature_kind note_kind = {.name = "chunks"};

bool broker_chunk_read(const struct broker_entry_facts *facts, struct broker_chunk *chunk) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    struct rt_bytes uuid = RT_BYTES_LITERAL("");
    uint64_t count = 0, index = 0, bytes = 0;
    if (!facts->is_chunk || facts->is_batch) return false;
    while (proto_pb_next(&r, &item)) {
        bool is_number = item.wire == PROTO_PB_VARINT;
        if (item.number == PROTO_METADATA_UUID && item.wire == PROTO_PB_LENGTH) uuid = item.bytes;
        if (item.number == PROTO_METADATA_NUM_CHUNKS && is_number) count = item.value;
        if (item.number == PROTO_METADATA_CHUNK_ID && is_number) index = item.value;
        if (item.number == TOTAL_CHUNK_SIZE && is_number) bytes = item.value;
    }
    if (count < 2 || count > BROKER_LOOSE_CHUNKS_MAX / 2 || index >= count) return false;
    *chunk = (struct broker_chunk){
        .key = {{rt_crc32c(0, uuid), broker_key_hash(uuid)}, (uint32_t)count, 0},
        .index = (uint32_t)index,
        .message_bytes = bytes,
        .is_replicated = facts->is_replicated};
    return true;
}

// LOOSE CHUNKS

static bool is_acked(const struct broker_chunking *self, uint64_t ordinal) {
    return broker_acks_has(broker_subscription_acks(self->subscription), ordinal);
}

static struct broker_loose_group *group_find(const struct broker_chunking *self,
                                             const struct broker_chunk_key *key) {
    struct broker_loose_group *group = NULL;
    HASH_FIND(hh, self->groups, key, sizeof(*key), group);
    return group;
}

static void group_free(struct broker_chunking *self, struct broker_loose_group *group) {
    for (uint32_t i = 0; i < group->count; i++)
        (void)broker_ordinal_set_remove(&self->loose, group->items[i].ordinal);
    HASH_DEL(self->groups, group);
    rt_free(group->items);
    rt_free(group);
}

// Removes chunks that are acknowledged or no longer loose. Returns false if that frees the group.
static bool group_prune(struct broker_chunking *self, struct broker_loose_group *group) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < group->count; i++) {
        uint64_t ordinal = group->items[i].ordinal;
        if (is_acked(self, ordinal)) (void)broker_ordinal_set_remove(&self->loose, ordinal);
        if (broker_ordinal_set_has(&self->loose, ordinal)) group->items[kept++] = group->items[i];
    }
    group->count = kept;
    if (!kept) group_free(self, group);
    return kept > 0;
}

static struct broker_loose_group *loose_chunk_add(struct broker_chunking *self,
                                                  const struct broker_chunk *chunk,
                                                  uint64_t ordinal) {
    while (self->groups && (self->loose.count >= BROKER_LOOSE_CHUNKS_MAX ||
                            HASH_COUNT(self->groups) > BROKER_INCOMPLETE_MAX))
        group_free(self, self->groups);
    struct broker_loose_group *group = group_find(self, &chunk->key);
    if (!group) {
        group = RT_NEW(struct broker_loose_group);
        group->key = chunk->key;
        HASH_ADD(hh, self->groups, key, sizeof(group->key), group);
    }
    if (group->count == group->capacity) {
        group->capacity = 2 * group->capacity + 2;
        group->items = rt_realloc(group->items, group->capacity * sizeof(*group->items));
    }
    uint32_t at = group->count++;
    for (; at && group->items[at - 1].ordinal > ordinal; at--)
        group->items[at] = group->items[at - 1];
    group->items[at] = (struct loose_chunk){.ordinal = ordinal, .index = chunk->index};
    group->grown_ns = rt_loop_now(self->subscription->topic->loop);
    group->horizon = 0;
    group->is_replicated = chunk->is_replicated;
    (void)broker_ordinal_set_add(&self->loose, ordinal);
    if (!rt_timer_is_armed(&self->review)) rt_timer_after(&self->review, REVIEW_S * RT_NS_PER_S);
    return group;
}

// Returns whether the group has all chunks of a message, and writes their ordinals to `message`
// unless that is NULL. A first chunk begins the message anew, as in Pulsar's client for Java.
static bool complete_message_find(const struct broker_loose_group *group,
                                  struct broker_chunked_message *message) {
    uint32_t next = 0;
    uint64_t until = 0;
    for (uint32_t i = 0; i < group->count && next < group->key.count; i++) {
        const struct loose_chunk *item = &group->items[i];
        if (!item->index) until = item->until;
        if (!item->index || (until && item->ordinal > until)) next = 0;
        if (item->index != next) continue;
        if (message) message->chunks[next].ordinal = item->ordinal;
        next++;
    }
    return next == group->key.count;
}

// LOOSE CHUNKS THAT NO MESSAGE NEEDS

// Once the message is acknowledged, acknowledges the duplicate chunks with its key that precede its
// end.
static void duplicate_chunks_discard(struct broker_chunking *self,
                                     const struct broker_chunked_message *message) {
    struct broker_loose_group *group = group_find(self, &message->key);
    uint64_t last = broker_chunked_last(message);
    if (!group || !is_acked(self, last) || !group_prune(self, group)) return;
    for (uint32_t i = 0; i < group->count && group->items[i].ordinal < last; i++)
        self->discard(self->subscription, group->items[i].ordinal);
    (void)group_prune(self, group);
}

// Whether an unacknowledged first chunk may be only in a compacted ledger.
static bool may_owe_entries_without_ordinals(const struct broker_subscription *subscription) {
    const struct managed_ledger *log = subscription->topic->log;
    const struct broker_place *place = subscription->place;
    return broker_place_is_before_log(subscription) ||
           (place && managed_ledger_has_gap_from(
                         log, broker_ordinal_upto(managed_ledger_spans(log), place->start)));
}

// Returns the first ordinal that is neither acknowledged nor loose. No entry before it can add a
// chunk to a group any more.
static uint64_t first_unsettled_ordinal(const struct broker_chunking *self) {
    if (may_owe_entries_without_ordinals(self->subscription)) return 0;
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    uint64_t ordinal = broker_acks_next_open(acks, acks->done + 1);
    while (broker_ordinal_set_has(&self->loose, ordinal))
        ordinal = broker_acks_next_open(acks, ordinal + 1);
    return ordinal;
}

// Queues the first chunk to be sent without the rest. The other chunks are discarded when the
// client has acknowledged it.
static void first_chunk_abandon(struct broker_chunking *self, struct broker_loose_group *group) {
    struct broker_subscription *subscription = self->subscription;
    uint64_t ordinal = group->items[0].ordinal;
    (void)broker_ordinal_set_remove(&self->loose, ordinal);
    (void)broker_ordinal_set_add(&self->abandoned, ordinal);
    (void)broker_ordinal_set_add(&subscription->again, ordinal);
    rt_flush_later(subscription->topic->loop, &subscription->dispatch);
}

static bool is_obsolete_chunk_copy(const struct broker_chunking *self,
                                   const struct loose_chunk *item) {
    return item->until && is_acked(self, item->until) && !is_acked(self, item->ordinal);
}

static int ordinal_compare(const void *key, const void *item) {
    const uint64_t wanted = *(const uint64_t *)key;
    const uint64_t ordinal = ((const struct loose_chunk *)item)->ordinal;
    return (wanted > ordinal) - (wanted < ordinal);
}

bool broker_chunk_is_spent(const struct broker_subscription *subscription,
                           const struct broker_chunk *chunk, uint64_t ordinal) {
    const struct broker_chunking *self = broker_chunking_of(subscription);
    const struct broker_loose_group *group = self ? group_find(self, &chunk->key) : NULL;
    const struct loose_chunk *item =
        group ? bsearch(&ordinal, group->items, group->count, sizeof(*item), ordinal_compare)
              : NULL;
    return item && is_obsolete_chunk_copy(self, item);
}

// Like duplicate_chunks_discard, for messages that were removed in another way, for example as dead
// letters.
static void obsolete_copies_discard(struct broker_chunking *self,
                                    const struct broker_loose_group *group) {
    for (uint32_t i = 0; i < group->count; i++) {
        if (is_obsolete_chunk_copy(self, &group->items[i]))
            self->discard(self->subscription, group->items[i].ordinal);
    }
}

static bool is_kept_by_feature(struct broker_subscription *subscription,
                               struct broker_chunk_key key, uint64_t ordinal) {
    key.slot = 0;
    for (const struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->is_chunk_needed &&
            feature->kind->is_chunk_needed(subscription, &key, ordinal))
            return true;
    }
    return false;
}

// Abandons or discards the chunks of a group that has stopped growing. Replicated messages are
// never abandoned, since another cluster sends the rest after an outage of any length. Nor are
// those of an ordered subscription, whose consumer has the first chunk already.
static void stalled_group_clean_up(struct broker_chunking *self, struct broker_loose_group *group,
                                   uint64_t unsettled) {
    const struct broker_topic *topic = self->subscription->topic;
    uint64_t age_s = (rt_loop_now(topic->loop) - group->grown_ns) / RT_NS_PER_S;
    if (age_s < HEADLESS_S) return;
    if (age_s >= ABANDONED_S && !group->horizon && !group->is_replicated &&
        broker_subscription_is_shared(self->subscription))
        group->horizon = broker_ledger_list_last(managed_ledger_spans(topic->log));
    if (!group->items[0].index && group->horizon && group->horizon < unsettled)
        first_chunk_abandon(self, group);
    for (uint32_t i = 0; i < group->count; i++) {
        if (!group->items[i].index || group->items[i].ordinal >= unsettled) break;
        if (is_kept_by_feature(self->subscription, group->key, group->items[i].ordinal)) break;
        self->discard(self->subscription, group->items[i].ordinal);
    }
    (void)group_prune(self, group);
}

static void review_fire(struct rt_timer *timer) {
    struct broker_chunking *self = rt_container_of(timer, struct broker_chunking, review);
    struct broker_loose_group *group, *next;
    uint64_t unsettled = first_unsettled_ordinal(self);
    HASH_ITER (hh, self->groups, group, next) {
        obsolete_copies_discard(self, group);
        if (group_prune(self, group)) stalled_group_clean_up(self, group, unsettled);
    }
    if (self->groups) rt_timer_after(timer, REVIEW_S * RT_NS_PER_S);
}

bool broker_chunking_take_abandoned(struct broker_chunking *chunks, uint64_t ordinal) {
    return broker_ordinal_set_remove(&chunks->abandoned, ordinal);
}

bool broker_chunk_is_given_up(const struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_chunking *self = broker_chunking_of(subscription);
    return broker_acks_has(broker_subscription_acks(subscription), ordinal) ||
           (self && broker_ordinal_set_has(&self->abandoned, ordinal)) ||
           (broker_pending_of(subscription, ordinal) && !broker_chunked_of(subscription, ordinal));
}

void broker_chunking_restart_timeout(struct broker_subscription *subscription, uint64_t first) {
    const struct broker_chunking *self = broker_chunking_of(subscription);
    for (struct broker_loose_group *at = self ? self->groups : NULL; at; at = at->hh.next) {
        if (!bsearch(&first, at->items, at->count, sizeof(*at->items), ordinal_compare)) continue;
        at->grown_ns = rt_loop_now(subscription->topic->loop);
        at->horizon = 0;
    }
}

// COMPLETE MESSAGES

// Adds a loose chunk. If that completes a message, returns it; its chunks are loose no longer.
static struct broker_chunked_message *message_complete(struct broker_chunking *chunks,
                                                       const struct broker_chunk *chunk,
                                                       uint64_t ordinal) {
    uint32_t count = chunk->key.count;
    struct broker_loose_group *group = broker_ordinal_set_has(&chunks->loose, ordinal)
                                           ? group_find(chunks, &chunk->key)
                                           : loose_chunk_add(chunks, chunk, ordinal);
    if (!group || group->count < count || !group_prune(chunks, group) ||
        !complete_message_find(group, NULL))
        return NULL;
    struct broker_chunked_message *message =
        rt_alloc_zero(1, sizeof(*message) + count * sizeof(message->chunks[0]));
    message->key = chunk->key;
    (void)complete_message_find(group, message);
    for (uint32_t i = 0; i < count; i++)
        (void)broker_ordinal_set_remove(&chunks->loose, message->chunks[i].ordinal);
    uint64_t last = broker_chunked_last(message);
    for (uint32_t i = 0; i < group->count && group->items[i].ordinal < last; i++) {
        if (!group->items[i].until) group->items[i].until = last;
    }
    (void)group_prune(chunks, group);
    return message;
}

struct broker_chunked_message *broker_chunking_add(struct broker_chunking *chunks,
                                                   const struct broker_chunk *chunk,
                                                   uint64_t ordinal,
                                                   struct broker_consumer *consumer) {
    if (broker_chunked_of(chunks->subscription, ordinal)) return NULL;
    struct broker_chunked_message *message = message_complete(chunks, chunk, ordinal);
    if (!message) return NULL;
    message->consumer = consumer;
    message->holds = message->key.count;
    if (consumer->reads_any_form && chunk->message_bytes <= RESERVED_MAX)
        message->unreserved = chunk->message_bytes + (size_t)chunk->key.count * CHUNK_OVERHEAD_MAX;
    for (uint32_t i = 0; i < message->key.count; i++) {
        struct broker_chunked_entry *entry = &message->chunks[i];
        entry->message = message;
        HASH_ADD(hh, chunks->entries, ordinal, sizeof(entry->ordinal), entry);
    }
    rt_list_push_back(&chunks->sending, &message->link);
    broker_note_add(&consumer->notes, &message->note, &note_kind);
    return message;
}

struct broker_chunked_message *broker_chunked_of(const struct broker_subscription *subscription,
                                                 uint64_t ordinal) {
    const struct broker_chunking *self = broker_chunking_of(subscription);
    const struct broker_chunked_entry *entry = NULL;
    if (self) HASH_FIND(hh, self->entries, &ordinal, sizeof(ordinal), entry);
    return entry ? entry->message : NULL;
}

static void chunked_message_send_end(struct broker_chunked_message *message) {
    struct broker_subscription *subscription = message->consumer->subscription;
    rt_charge_end(&message->reserved);
    rt_list_remove(&message->link);
    broker_note_remove(&message->consumer->notes, &message->note);
    broker_ready_consumers_offer(message->consumer);
    rt_flush_later(subscription->topic->loop, &subscription->dispatch);
}

void broker_chunked_advance(struct broker_chunked_message *message) {
    assert(message->sent < message->key.count);
    if (++message->sent == message->key.count) chunked_message_send_end(message);
}

void broker_chunked_drop(struct broker_chunked_message *message) {
    if (--message->holds) return;
    struct broker_chunking *self = broker_chunking_of(message->consumer->subscription);
    if (message->sent < message->key.count) chunked_message_send_end(message);
    for (uint32_t i = 0; i < message->key.count; i++) {
        assert(self->entries);
        HASH_DEL(self->entries, &message->chunks[i]);
    }
    duplicate_chunks_discard(self, message);
    rt_free(message);
}

bool broker_consumer_awaits_chunks(const struct broker_consumer *consumer) {
    return broker_note_of(consumer->notes, &note_kind) != NULL;
}

// EXCLUSIVE AND FAILOVER

void broker_chunking_track_sent_chunk(struct broker_chunking *chunks,
                                      const struct broker_chunk *chunk, uint64_t ordinal) {
    rt_free(message_complete(chunks, chunk, ordinal));
}

// NON-PERSISTENT TOPICS

void broker_chunking_route_add(struct broker_consumer *consumer, const struct broker_chunk *first) {
    struct broker_chunking *self = broker_chunking_get(consumer->subscription, NULL);
    if (!self->routes) self->routes = rt_alloc_zero(ROUTES, sizeof(*self->routes));
    self->routes[self->next_route++ % ROUTES] = (struct broker_chunk_route){first->key, consumer};
}

struct broker_consumer *broker_chunking_route_find(const struct broker_subscription *subscription,
                                                   const struct broker_chunk *chunk) {
    const struct broker_chunking *self = broker_chunking_of(subscription);
    for (unsigned age = 1; self && self->routes && age <= ROUTES; age++) {
        const struct broker_chunk_route *route = &self->routes[(self->next_route - age) % ROUTES];
        if (memcmp(&route->key, &chunk->key, sizeof(route->key)) == 0) return route->consumer;
    }
    return NULL;
}

// LIFE

struct broker_chunking *broker_chunking_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &note_kind);
    return note ? rt_container_of(note, struct broker_chunking, note) : NULL;
}

struct broker_chunking *broker_chunking_get(struct broker_subscription *subscription,
                                            broker_chunk_discard_fn *discard) {
    struct broker_chunking *self = broker_chunking_of(subscription);
    if (self) return self;
    self = RT_NEW(struct broker_chunking);
    self->subscription = subscription;
    self->discard = discard;
    rt_list_init(&self->sending);
    rt_timer_init(&self->review, subscription->topic->loop, review_fire, "broker.chunks");
    broker_note_add(&subscription->notes, &self->note, &note_kind);
    return self;
}

static void chunks_free(struct broker_chunking *self) {
    struct broker_loose_group *group, *next;
    assert(!self->entries);
    if (self->reading) self->reading->chunks = NULL;
    HASH_ITER (hh, self->groups, group, next) group_free(self, group);
    broker_ordinal_set_clear(&self->loose);
    broker_ordinal_set_clear(&self->abandoned);
    rt_timer_cancel(&self->review);
    broker_note_remove(&self->subscription->notes, &self->note);
    rt_free(self->routes);
    rt_free(self);
}

void broker_chunking_remove_consumer(struct broker_consumer *consumer) {
    struct broker_chunking *self = broker_chunking_of(consumer->subscription);
    if (!self) return;
    if (!consumer->subscription->consumer_count) return chunks_free(self);
    for (unsigned i = 0; self->routes && i < ROUTES; i++) {
        if (self->routes[i].consumer == consumer) self->routes[i].consumer = NULL;
    }
}
