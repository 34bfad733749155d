#include <assert.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/topic/chunk_mark.h"
#include "broker/topic/events.h"
#include "broker/topic/pieces.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/digest/crc32c.h"

enum { ENCRYPTION_KEYS = 13 };  // field of MessageMetadata
// Broker entry metadata begins with a magic number and the size of its fields.
enum { LABEL_MAGIC = 0x0e02, LABEL_HEAD_SIZE = 2 + 4 };

static struct broker_publish *publish_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_publish, link);
}

// Completes finished publishes in the order they were sent, so receipts never overtake each other.
// The last completion may free the producer.
static void tell(struct broker_producer *producer) {
    bool has_more = !rt_list_is_empty(&producer->publishes);
    while (has_more) {
        struct broker_publish *publish = publish_of(producer->publishes.next);
        if (!publish->is_over) return;
        rt_list_remove(&publish->link);
        has_more = !rt_list_is_empty(&producer->publishes);
        publish->done(publish, publish->err);
    }
}

static void over(struct broker_publish *publish, rt_err err) {
    publish->err = err;
    publish->is_over = true;
    tell(publish->producer);
}

static void task_run(struct rt_task *task) {
    struct broker_publish *publish = rt_container_of(task, struct broker_publish, task);
    over(publish, publish->err);
}

static void over_later(struct broker_publish *publish, rt_err err) {
    publish->err = err;
    if (err && publish->pieces) publish->pieces->has_failed = true;
    rt_task_init(&publish->task, task_run, "broker.published");
    rt_defer(publish->topic->loop, &publish->task);
}

static void refuse(struct broker_publish *publish, enum broker_reason reason, const char *why) {
    publish->refusal = (struct broker_refusal){reason, why};
    publish->producer->is_stopped =
        publish->producer->is_replicator || broker_label_is_own(publish->producer->name);
    over_later(publish, RT_EREFUSED);
}

static void features_stored(struct broker_publish *publish, rt_err err) {
    for (struct broker_feature *feature = publish->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->on_append_done) feature->kind->on_append_done(feature, publish, err);
    }
}

static void stored_tell(const struct broker_publish *publish) {
    struct broker_topic *topic = publish->topic;
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(topic->log), publish->position);
    BROKER_HAPPENED(topic, BROKER_EVENT_STORED, ordinal, ordinal, .producer = publish->producer);
}

static void on_added(struct managed_add *add, rt_err err) {
    struct broker_publish *publish = rt_container_of(add, struct broker_publish, add);
    publish->position = add->position;
    features_stored(publish, err);
    if (!err) {
        broker_stats_published(publish->topic, publish->producer, &publish->stored);
        broker_stats_written(publish->topic, publish->stored.bytes, publish->began_ns);
        if (publish->topic->has_listener) stored_tell(publish);
        broker_topic_wake_for_append(publish->topic);
    }
    over(publish, err);
}

static bool is_encrypted(struct rt_bytes entry) {
    struct proto_pulsar_entry parts;
    struct proto_pb_item item;
    if (proto_pulsar_entry_decode(entry, &parts)) return false;
    struct rt_reader r = rt_reader_over(parts.metadata);
    while (proto_pb_next(&r, &item)) {
        if (item.number == ENCRYPTION_KEYS) return true;
    }
    return false;
}

// Tells the features in front of `end` that the entry, which they let go on, is not stored.
static void features_undo(struct broker_publish *publish, const struct broker_feature *end) {
    for (struct broker_feature *feature = publish->topic->features; feature != end;
         feature = feature->next) {
        if (feature->kind->check_publish && feature->kind->on_append_done)
            feature->kind->on_append_done(feature, publish, RT_EREFUSED);
    }
}

// Asks the features of the topic whether the entry is to be stored.
static enum broker_publish_decision features_decide(struct broker_publish *publish,
                                                    struct rt_bytes entry) {
    for (struct broker_feature *feature = publish->topic->features; feature;
         feature = feature->next) {
        if (!feature->kind->check_publish) continue;
        enum broker_publish_decision decision =
            feature->kind->check_publish(feature, publish, entry);
        if (decision == BROKER_PUBLISH_CONTINUE) continue;
        features_undo(publish, feature);
        return decision;
    }
    return BROKER_PUBLISH_CONTINUE;
}

// Counts the entry against a rate limit. Returns the nanoseconds that its producer has to wait, or
// 0.
static uint64_t charge(struct broker_rate *rate, const struct broker_rate_limit *limit,
                       const struct broker_stored *stored, uint64_t now_ns) {
    if (limit->messages <= 0 && limit->bytes <= 0) return 0;
    broker_rate_take(rate, limit, now_ns, stored->messages, stored->bytes);
    return broker_rate_wait(rate, limit, now_ns);
}

// Applies the publish rate limits of the topic and of the whole broker.
static void throttle(struct broker_publish *publish) {
    struct broker_topic *topic = publish->topic;
    struct broker_topics *topics = topic->topics;
    uint64_t now_ns = rt_loop_now(topic->loop);
    uint64_t wait_ns = charge(&topic->received, &topic->settings.publish, &publish->stored, now_ns);
    struct broker_shared_rate *all = &topics->publishing;
    uint64_t all_ns = charge(&all->rate, &all->share, &publish->stored, now_ns);
    all->used.messages += publish->stored.messages;
    all->used.bytes += publish->stored.bytes;
    if (all_ns) all_ns = broker_rate_share_wait(&all->rate, &all->share, &all->whole, now_ns);
    if (all_ns > wait_ns) wait_ns = all_ns;
    if (!wait_ns) return;
    topic->throttled++;
    publish->producer->events->throttled(publish->producer, wait_ns);
}

// Whether the entry is to be delivered later after its publish time than the topic permits.
static bool is_too_late(const struct broker_entry_facts *facts, uint64_t delay_max_ms) {
    return delay_max_ms && facts->deliver_at_ms > 0 &&
           (uint64_t)facts->deliver_at_ms > facts->publish_ms &&
           (uint64_t)facts->deliver_at_ms - facts->publish_ms > delay_max_ms;
}

// The checksum that the client sent, once verified, saves reading the entry again for its digest.
static void checksum_reuse(struct broker_publish *publish, struct rt_bytes label) {
    const struct proto_pulsar_entry *parts = &publish->facts->parts;
    if (!publish->facts->is_intact || !parts->has_checksum) return;
    if (parts->summed.size < RT_CRC32C_JOIN_MIN) return;
    uint32_t crc = proto_pulsar_entry_crc32c(parts);
    if (label.size) crc = rt_crc32c_join(rt_crc32c(0, label), crc, parts->message.size);
    publish->add.crc32c = crc;
    publish->add.has_crc32c = true;
}

// Returns the broker entry metadata: a head, and the `size` bytes of fields that `memory` has
// behind it. Empty if there are no fields.
static struct rt_bytes label_finish(uint8_t memory[BROKER_ENTRY_HEADROOM], size_t size) {
    if (!size) return (struct rt_bytes){0};
    struct rt_writer head = rt_writer_over(memory, LABEL_HEAD_SIZE);
    rt_write_be16(&head, LABEL_MAGIC);
    rt_write_be32(&head, (uint32_t)size);
    return RT_BYTES(memory, LABEL_HEAD_SIZE + size);
}

// Returns a new reference to the label with the entry behind it.
static struct rt_slice label_prepend(struct rt_loop *loop, struct rt_bytes label,
                                     struct rt_slice entry, bool has_headroom) {
    size_t size = label.size + entry.size;
    if (has_headroom) {
        size_t room = (size_t)(entry.data - entry.slab->data);
        assert(room >= label.size);
        memcpy(entry.slab->data + room - label.size, label.data, label.size);
        return rt_slice_of_slab(entry.slab, room - label.size, size);
    }
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(loop), size, NULL);
    memcpy(slab->data, label.data, label.size);
    memcpy(slab->data + label.size, entry.data, entry.size);
    return (struct rt_slice){slab, slab->data, size};
}

// Appends the entry, with what the features of the topic add to it.
static rt_err append(struct broker_publish *publish, struct rt_slice entry) {
    struct broker_topic *topic = publish->topic;
    uint8_t memory[BROKER_ENTRY_HEADROOM];
    struct broker_append self = {
        .entry = entry,
        .metadata = rt_writer_over(memory + LABEL_HEAD_SIZE, sizeof(memory) - LABEL_HEAD_SIZE)};
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->before_append) feature->kind->before_append(feature, publish, &self);
    }
    assert(!rt_writer_failed(&self.metadata));
    bool is_as_sent = self.entry.data == entry.data;
    struct rt_bytes label = label_finish(memory, self.metadata.written);
    if (label.size) {
        bool has_headroom = is_as_sent && publish->producer->has_headroom && !publish->pieces;
        broker_append_replace_entry(&self,
                                    label_prepend(topic->loop, label, self.entry, has_headroom));
    }
    rt_err err = managed_ledger_append(topic->log, &publish->add, self.entry, on_added);
    publish->is_appended = !err;
    if (!err && is_as_sent) checksum_reuse(publish, label);
    rt_slice_drop(&self.replacement);
    return err;
}

// ENTRIES THAT WAIT FOR A FEATURE, in the order in which they came

struct held_back {
    struct rt_list link;  // in topic->held_back
    struct broker_publish *publish;
    struct rt_slice entry;
};

static struct held_back *held_of(struct rt_list *node) {
    return rt_container_of(node, struct held_back, link);
}

static void hold_back(struct broker_publish *publish, struct rt_slice entry) {
    struct broker_topic *topic = publish->topic;
    struct held_back *held = RT_NEW(struct held_back);
    held->publish = publish;
    held->entry = rt_slice_hold(entry);
    publish->producer->is_held_back = true;
    if (!topic->held_back) {
        topic->held_back = RT_NEW(struct rt_list);
        rt_list_init(topic->held_back);
    }
    rt_list_push_back(topic->held_back, &held->link);
}

static void pieces_submit(struct broker_publish *whole, struct broker_pieces *pieces);

// Stores the entry if all features agree.
static void submit(struct broker_publish *publish, const struct broker_entry_facts *facts,
                   struct rt_slice entry) {
    if (facts->is_chunk && !broker_topic_mark_chunks(publish->topic))
        return hold_back(publish, entry);
    publish->facts = facts;
    enum broker_publish_decision decision = features_decide(publish, rt_slice_bytes(entry));
    if (decision == BROKER_PUBLISH_WAIT) return hold_back(publish, entry);
    if (decision == BROKER_PUBLISH_SPLIT) return pieces_submit(publish, publish->split);
    if (decision == BROKER_PUBLISH_REJECT)
        return refuse(publish, publish->refusal.reason, publish->refusal.why);
    if (decision == BROKER_PUBLISH_DUPLICATE) {
        publish->position = (struct proto_ml_position){-1, -1};
        return over_later(publish, RT_OK);
    }
    rt_err err = append(publish, entry);
    if (!err) return;
    features_stored(publish, err);
    // A later entry might be taken, and deduplication would then drop this one when it comes again.
    if (!publish->producer->is_unnumbered || publish->producer->stops_at_failure)
        publish->producer->is_stopped = true;
    over_later(publish, err);
}

// SPLIT BATCHES. Each piece is a publish of its own, in front of that of the whole batch.

// The receipt names the first piece that was stored. The first error counts for the whole batch.
static void on_piece(struct broker_publish *piece, rt_err err) {
    struct broker_pieces *pieces = piece->pieces;
    struct broker_publish *whole = pieces->whole;
    if (err) pieces->has_failed = true;
    if (err && err != RT_EREFUSED) piece->producer->is_stopped = true;
    if (err && !whole->err) {
        whole->err = err;
        whole->refusal = piece->refusal;
    }
    if (!err && whole->position.ledger < 0) whole->position = piece->position;
    if (!err && piece->index >= 0) whole->index = piece->index;
    // Deduplication may have dropped the first pieces. Then the offset of the batch is not known.
    if (!err && piece == pieces->publishes) whole->offset = piece->offset;
    if (piece != &pieces->publishes[pieces->mark.count - 1]) return;
    whole->is_over = true;
    rt_free(pieces->publishes);
    pieces->release(pieces);
}

static void piece_submit(struct broker_publish *piece, struct rt_slice entry) {
    struct broker_entry_facts facts;
    if (piece->pieces->has_failed) return over_later(piece, RT_EAGAIN);
    if (piece->producer->is_held_back) return hold_back(piece, entry);
    rt_err err = broker_entry_facts(rt_slice_bytes(entry), &facts);
    assert(!err);
    facts.is_intact = true;
    submit(piece, &facts, entry);
}

static void pieces_submit(struct broker_publish *whole, struct broker_pieces *pieces) {
    uint32_t count = pieces->mark.count;
    assert(count);
    whole->position = (struct proto_ml_position){-1, -1};
    pieces->whole = whole;
    pieces->publishes = rt_alloc(count * sizeof(*pieces->publishes));
    for (uint32_t i = 0; i < count; i++) {
        struct broker_publish *piece = &pieces->publishes[i];
        *piece = (struct broker_publish){.done = on_piece,
                                         .producer = whole->producer,
                                         .topic = whole->topic,
                                         .pieces = pieces,
                                         .stored = {pieces->entries[i].size, 1, false},
                                         .began_ns = whole->began_ns,
                                         .index = -1,
                                         .offset = -1};
        rt_list_push_back(&whole->link, &piece->link);
        piece_submit(piece, pieces->entries[i]);
    }
}

// PUBLISHING

static void entry_submit(struct broker_publish *publish, const struct broker_entry_facts *facts,
                         struct rt_slice entry) {
    if (publish->producer->is_held_back) return hold_back(publish, entry);
    submit(publish, facts, entry);
}

static void enlist(struct broker_topic *topic) {
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        if ((*kind)->before_txn_publish) (*kind)->before_txn_publish(topic);
    }
}

// A queue joins the chunks of a message in its tenant's memory, and reads nothing while that is
// tight. Each chunk names the size of the whole message, and the limit does not vary, so all chunks
// are refused or none.
static bool exceeds_queue(const struct broker_topic *topic,
                          const struct broker_entry_facts *facts) {
    enum { TOTAL_CHUNK_SIZE = 28, JOINED_MAX = 256 << 20 };
    if (facts->is_replicated || !broker_topic_is_queue(topic) || broker_topic_is_stream(topic))
        return false;
    const struct rt_budget *budget = rt_flight_budget(topic->loop, topic->account);
    const size_t half = (budget->whole ? budget->whole : budget)->limit_bytes / 2;
    const size_t max = half < JOINED_MAX ? half : JOINED_MAX;
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        const bool is_size =
            item.number == TOTAL_CHUNK_SIZE || item.number == PROTO_METADATA_UNCOMPRESSED_SIZE;
        if (!is_size || item.wire != PROTO_PB_VARINT || item.value <= max) continue;
        if (rt_log_allows(&topic->topics->size_log_limit, "broker"))
            rt_log_warn("broker",
                        "a chunked message is refused, since its queue could not deliver it "
                        "topic=%s size=%zu max=%zu",
                        topic->full, (size_t)item.value, max);
        return true;
    }
    return false;
}

// Returns NULL if the entry fits.
static const char *size_refusal(const struct broker_producer *producer,
                                const struct broker_entry_facts *facts, size_t entry_size) {
    enum { ALWAYS_FITS = 2048, ADDED_MAX = 512 };  // frames have 4 KiB or more; added by features
    const struct broker_topic *topic = producer->topic;
    const struct broker_settings *settings = &topic->settings;
    size_t max =
        producer->has_own_size_limit ? settings->entry_size_max : settings->message_size_max;
    if (max && facts->parts.payload.size > max) return "Exceed maximum message size";
    if (facts->is_chunk && exceeds_queue(topic, facts))
        return "The chunked message is too large for the queue of this topic: send smaller "
               "messages, or give the broker more memory";
    if (entry_size <= ALWAYS_FITS || !topic->name.is_persistent ||
        entry_size + ADDED_MAX <= managed_ledger_payload_max(topic->log))
        return NULL;
    if (rt_log_allows(&topic->topics->size_log_limit, "broker"))
        rt_log_warn("broker",
                    "a message is above nettyMaxFrameSizeBytes of a bookie, or a server before 0.4 "
                    "is registered topic=%s size=%zu max=%zu",
                    topic->full, entry_size, managed_ledger_payload_max(topic->log) - ADDED_MAX);
    return "The message is larger than all bookies and brokers can take (nettyMaxFrameSizeBytes)";
}

void broker_producer_publish(struct broker_producer *producer, struct broker_publish *publish,
                             const struct broker_entry_facts *facts, struct rt_slice entry,
                             broker_publish_done_fn *done) {
    struct broker_topic *topic = producer->topic;
    assert(producer->state == BROKER_PRODUCER_IN);
    *publish = (struct broker_publish){
        .done = done, .producer = producer, .topic = topic, .index = -1, .offset = -1};
    publish->began_ns = rt_loop_now(topic->loop);
    publish->sequenced = facts->sequenced;
    publish->stored = (struct broker_stored){entry.size, facts->messages, facts->is_chunk};
    rt_list_push_back(&producer->publishes, &publish->link);
    if (producer->is_stopped) return over_later(publish, RT_EAGAIN);
    // Markers are written by brokers, which have no keys.
    bool is_message = !facts->is_marker;
    if (is_message && topic->settings.requires_encryption && !is_encrypted(rt_slice_bytes(entry)))
        return refuse(publish, BROKER_REASON_NOT_ENCRYPTED, "Messages must be encrypted");
    if (facts->parts.broker_metadata.data)
        return refuse(publish, BROKER_REASON_BROKER_METADATA,
                      "Only brokers write broker entry metadata");
    const char *too_large = is_message ? size_refusal(producer, facts, entry.size) : NULL;
    if (too_large) return refuse(publish, BROKER_REASON_TOO_LARGE, too_large);
    if (is_too_late(facts, topic->settings.delay_max_ms))
        return refuse(publish, BROKER_REASON_NOT_ALLOWED, "Exceeds max allowed delivery delay");
    throttle(publish);
    if (!topic->name.is_persistent) {
        broker_stats_published(topic, producer, &publish->stored);
        broker_topic_deliver_non_persistent(topic, facts, entry);
        return over_later(publish, RT_OK);
    }
    if (facts->has_txn) enlist(topic);
    entry_submit(publish, facts, entry);
}

// SHADOW TOPICS. Features of the topic are not asked: the source topic has stored the entry.

static void on_copied(struct managed_add *add, rt_err err) {
    struct broker_publish *publish = rt_container_of(add, struct broker_publish, add);
    publish->position = add->position;
    if (!err) {
        broker_stats_published(publish->topic, publish->producer, &publish->stored);
        broker_topic_wake(publish->topic);
    }
    over(publish, err);
}

void broker_producer_publish_copy(struct broker_producer *producer, struct broker_publish *publish,
                                  const struct broker_stored *stored,
                                  struct proto_ml_position source, broker_publish_done_fn *done) {
    struct broker_topic *topic = producer->topic;
    *publish = (struct broker_publish){.done = done,
                                       .producer = producer,
                                       .topic = topic,
                                       .stored = *stored,
                                       .index = -1,
                                       .offset = -1};
    publish->began_ns = rt_loop_now(topic->loop);
    rt_list_push_back(&producer->publishes, &publish->link);
    rt_err err = producer->is_stopped ? RT_EAGAIN : RT_OK;
    if (!err) err = managed_ledger_append_copy(topic->log, &publish->add, source, on_copied);
    if (err) over_later(publish, err);
}

void broker_topic_resume(struct broker_topic *topic) {
    struct rt_list *held_back = topic->held_back;
    topic->held_back = NULL;
    if (!held_back) return;
    rt_list_each (node, held_back) held_of(node)->publish->producer->is_held_back = false;
    while (!rt_list_is_empty(held_back)) {
        struct held_back *held = held_of(rt_list_pop_front(held_back));
        struct broker_publish *publish = held->publish;
        struct broker_entry_facts facts;
        bool is_in = publish->producer->state == BROKER_PRODUCER_IN;
        if (!is_in || publish->producer->is_stopped ||
            broker_entry_facts(rt_slice_bytes(held->entry), &facts))
            over_later(publish, RT_EAGAIN);
        else if (publish->pieces)
            piece_submit(publish, held->entry);
        else
            entry_submit(publish, &facts, held->entry);
        rt_slice_drop(&held->entry);
        rt_free(held);
    }
    rt_free(held_back);
}
