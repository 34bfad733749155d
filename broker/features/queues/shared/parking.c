// A message being parked has one move at a time. A chunked message needs one move to read the key
// of its last chunk, and then one for each entry from its first chunk on.
#include "broker/features/queues/shared/parking.h"

#include <inttypes.h>

#include "broker/features/features.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/replication/replication.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/queue_topic.h"
#include "proto/pulsar/metadata_fields.h"

enum { REVIEW_MS = 1000, ADDED_BYTES = 2048 };

// The key for this file's state in a subscription. The subscription's other dead letters already
// use the key of `holders`.
static const struct broker_feature_kind note_key = {.name = "parking"};

struct parking {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct queue_mover *mover;  // NULL: none
    struct queue_mover_owner events;
    struct rt_list parks;
    struct rt_timer review;  // of the settings, while parks wait
    uint64_t count, stored;
    uint64_t failures;  // of former movers
};

static struct parking *parking_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &note_key);
    return note ? rt_container_of(note, struct parking, note) : NULL;
}

// Returns the subscription whose settings apply, or NULL for a queue's subscription, where only the
// topic has settings.
static const struct broker_subscription *subscription_for_settings(
    const struct broker_subscription *own) {
    return broker_subscription_is_queue(own) ? NULL : own;
}

bool queue_parking_is_wanted(const struct broker_subscription *subscription) {
    const struct rt_bytes fate = broker_queue_text(
        subscription->topic, subscription_for_settings(subscription), BROKER_QUEUE_UNDELIVERABLE);
    return !rt_bytes_equal(fate, RT_BYTES_LITERAL("drop"));
}

// MOVES

static void parked_message_move_begin(struct parking *self, struct queue_park *park) {
    park->seeks_key = park->first < park->last;
    park->piece = park->pieces = 0;
    park->move =
        (struct queue_move){.ordinal = park->last, .entry = park->entry, .order = {-1, -1}};
    queue_mover_add(self->mover, &park->move);
}

static void parked_message_end(struct parking *self, struct queue_park *park, rt_err err) {
    rt_list_remove(&park->link);
    self->count--;
    park->done(park, err);
}

static bool is_chunk_of(struct queue_park *park, const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    if (!broker_chunk_read(facts, &chunk)) return false;
    if (park->seeks_key) park->key = chunk.key;
    return memcmp(&park->key, &chunk.key, sizeof(chunk.key)) == 0;
}

// Cuts a message that would be too large into chunks. Each chunk repeats all the metadata, for
// which half of the maximum size is reserved.
static void chunk_split_choose(const struct broker_topic *topic, struct queue_park *park,
                               const struct managed_entry *entry,
                               const struct broker_entry_facts *facts, struct rt_arena *arena,
                               struct queue_move_edit *edit) {
    const size_t size_max = topic->topics->spaces.settings.message_size_max;
    if (entry->payload.size + ADDED_BYTES <= size_max || facts->is_batch || facts->is_chunk ||
        facts->needs_conversion || queue_entry_field(facts, PROTO_METADATA_ENCRYPTION_KEYS).size)
        return;
    park->pieces = (uint32_t)(facts->parts.payload.size / (size_max / 2)) + 1;
    edit->chunk.index = park->piece;
    edit->chunk.count = park->pieces;
    edit->chunk.uuid = rt_arena_print(arena, "%" PRIu64 "-%" PRIu64 "-%" PRIu64 "%s", park->last,
                                      facts->publish_ms, facts->sequence, edit->uuid_suffix);
}

static bool on_move_prepare(struct queue_mover_owner *events, struct queue_move *move,
                            const struct managed_entry *entry, struct rt_arena *arena,
                            struct queue_move_edit *edit) {
    const struct parking *self = rt_container_of(events, struct parking, events);
    struct queue_park *park = rt_container_of(move, struct queue_park, move);
    struct broker_entry_facts facts;
    if (park->last && broker_acks_has(broker_subscription_acks(self->subscription), park->last))
        return false;
    const bool is_readable = !broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    const bool belongs = is_readable && park->first < park->last && is_chunk_of(park, &facts);
    if (park->seeks_key || (move->ordinal < park->last && !belongs)) return false;
    queue_dead_letter_edit(self->subscription, entry, park->cause, arena, edit);
    edit->keeps_one = edit->keeps_headers = true;
    edit->kept_index = park->index;
    if (is_readable)
        chunk_split_choose(self->subscription->topic, park, entry, &facts, arena, edit);
    return true;
}

static void on_move_done(struct queue_mover_owner *events, struct queue_move *move, rt_err err,
                         const struct client_id *id) {
    struct parking *self = rt_container_of(events, struct parking, events);
    struct queue_park *park = rt_container_of(move, struct queue_park, move);
    if (park->seeks_key || move->ordinal < park->last) {
        move->ordinal = park->seeks_key ? park->first : move->ordinal + 1;
        park->seeks_key = false;
        park->pieces = 0;
        return queue_mover_add(self->mover, move);
    }
    if (!err && ++park->piece < park->pieces) return queue_mover_add(self->mover, move);
    if (id) {
        self->stored++;
        broker_subscription_record_consumed(self->subscription);
    }
    parked_message_end(self, park, RT_OK);
}

// THE TARGET

static void mover_end(struct parking *self) {
    if (!self->mover) return;
    self->failures += queue_mover_failures(self->mover);
    queue_mover_close(self->mover);
    self->mover = NULL;
}

static void parked_messages_end(struct parking *self, rt_err err) {
    mover_end(self);
    rt_timer_cancel(&self->review);
    while (!rt_list_is_empty(&self->parks))
        parked_message_end(self, rt_container_of(self->parks.next, struct queue_park, link), err);
}

static void target_refresh(struct parking *self) {
    struct broker_topic *topic = self->subscription->topic;
    struct rt_buf target = {0};
    (void)queue_dead_letters_name(topic, subscription_for_settings(self->subscription),
                                  rt_bytes_of(self->subscription->name), &target);
    const struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                                .purpose = QUEUE_MOVER_OF_LETTERS,
                                                .subscription =
                                                    queue_dead_letters_subscription_name(topic)};
    if (!self->mover ||
        !rt_bytes_equal(options.target, rt_bytes_of(queue_mover_target(self->mover)))) {
        mover_end(self);
        self->mover = queue_mover_new(topic, &options, &self->events);
        rt_list_each (node, &self->parks)
            parked_message_move_begin(self, rt_container_of(node, struct queue_park, link));
    }
    rt_buf_fini(&target);
    rt_timer_after(&self->review, REVIEW_MS * RT_NS_PER_MS);
}

static void settings_recheck_fire(struct rt_timer *timer) {
    struct parking *self = rt_container_of(timer, struct parking, review);
    if (!self->count) return;
    if (!queue_parking_is_wanted(self->subscription)) return parked_messages_end(self, RT_OK);
    target_refresh(self);
}

// LIFE

static struct parking *parking_new(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    struct parking *self = RT_NEW(struct parking);
    if (!broker_feature_of(topic, &broker_feature_holders))
        broker_feature_add(topic, RT_NEW(struct broker_feature), &broker_feature_holders);
    self->subscription = subscription;
    self->events = (struct queue_mover_owner){.prepare = on_move_prepare, .moved = on_move_done};
    rt_list_init(&self->parks);
    rt_timer_init(&self->review, topic->loop, settings_recheck_fire, "broker.parking");
    broker_note_add(&subscription->notes, &self->note, &note_key);
    return self;
}

void queue_parking_add(struct broker_subscription *subscription, struct queue_park *park) {
    struct parking *self = parking_of(subscription);
    if (!self) self = parking_new(subscription);
    if (!self->count++) target_refresh(self);
    rt_list_push_back(&self->parks, &park->link);
    parked_message_move_begin(self, park);
}

void queue_parking_stop(struct broker_subscription *subscription) {
    struct parking *self = parking_of(subscription);
    if (self) parked_messages_end(self, RT_ECLOSED);
}

void queue_parking_close(struct broker_subscription *subscription) {
    struct parking *self = parking_of(subscription);
    if (!self) return;
    parked_messages_end(self, RT_ECLOSED);
    broker_note_remove(&subscription->notes, &self->note);
    rt_free(self);
}

// QUERIES

void queue_parking_stats(const struct broker_subscription *subscription,
                         struct broker_feature_stats *stats) {
    const struct parking *self = parking_of(subscription);
    if (!self) return;
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTERED, self->stored);
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTERS_WAITING, self->count);
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTER_FAILURES,
                    self->failures + (self->mover ? queue_mover_failures(self->mover) : 0));
}

bool queue_parking_get_blocked_reason(const struct broker_subscription *subscription,
                                      struct broker_blocked_reason *why) {
    const struct parking *self = parking_of(subscription);
    const char *trouble = self && self->mover ? queue_mover_stall_reason(self->mover) : "";
    if (!*trouble) return false;
    *why = (struct broker_blocked_reason){
        .block = BROKER_BLOCK_MOVE_STUCK, .count = self->count, .detail = trouble};
    return true;
}
