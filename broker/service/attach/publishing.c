// Publishing: refuses entries that the topic must not see, and reports the result of the others.
// See docs/protocols/pulsar-wire-behaviour.md, 7.
#include <assert.h>

#include "broker/auth/origin_notes.h"
#include "broker/forms/amqp_envelope.h"
#include "broker/forms/produced.h"
#include "broker/names/internal_clients.h"
#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/service/attach/producer_state.h"
#include "broker/topic/entry_properties.h"
#include "broker/topic/pulsar_form.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/planted.h"
#include "runtime/text/base64.h"

enum { REPLICATION_MARKER_FIRST = 10, REPLICATION_MARKER_LAST = 13 };  // marker types

static_assert((int)SERVICE_ENTRY_HEADROOM >= (int)BROKER_ENTRY_HEADROOM,
              "broker entry metadata fits in front of an entry");

// One allocation holds the publish and the caller's note.
struct pending_publish {
    struct broker_publish core;
    struct proto_ml_position source;
    enum service_origin origin;
    bool has_early_receipt;  // BROKER_BUG_EARLY_RECEIPT
    alignas(max_align_t) uint8_t note[];
};

static struct service_producer *producer_of(const struct pending_publish *publish) {
    return rt_container_of(publish->core.producer, struct service_producer, core);
}

static struct pending_publish *publish_new(struct service_producer *producer) {
    attachment_ref(&producer->attachment);
    return rt_alloc_zero(1, service_producer_publish_bytes(producer));
}

size_t service_producer_publish_bytes(const struct service_producer *producer) {
    return sizeof(struct pending_publish) + producer->note_size;
}

// RESULTS

static int64_t last_index_of(const struct pending_publish *publish) {
    const struct broker_publish *core = &publish->core;
    if (!producer_of(publish)->has_offset_receipts) return core->index;
    return core->offset < 0 ? -1 : core->offset + (int64_t)core->stored.messages - 1;
}

// After a failure the producer leaves its topic before the caller is told, so that no later entry
// can be stored before the one that the client has to resend.
static void on_published(struct broker_publish *core, rt_err err) {
    struct pending_publish *publish = rt_container_of(core, struct pending_publish, core);
    struct service_producer *producer = producer_of(publish);
    struct attachment *attachment = &producer->attachment;
    bool closes = err && err != RT_EREFUSED && attachment->state == ATTACHMENT_READY;
    const struct service_receipt receipt = {.err = err,
                                            .refusal = core->refusal,
                                            .position = core->position,
                                            .index = err ? -1 : last_index_of(publish),
                                            .offset = err ? -1 : core->offset,
                                            .began_ns = core->began_ns,
                                            .origin = publish->origin,
                                            .source = publish->source,
                                            .note = publish->note};
    if (closes) attachment_end(attachment);
    if (!publish->has_early_receipt) producer->events->published(attachment->context, &receipt);
    if (closes && !attachment->is_detached)
        producer->events->closed(attachment->context,
                                 &(struct service_closure){.cause = SERVICE_CLOSED_STORAGE});
    rt_free(publish);
    attachment_unref(attachment);
}

static void early_receipt_deliver(struct rt_task *task) {
    on_published(rt_container_of(task, struct broker_publish, task), RT_OK);
}

// For the planted bug BROKER_BUG_EARLY_RECEIPT: returns a second publish that succeeds in the next
// turn, in place of this one.
static struct pending_publish *schedule_early_receipt(struct pending_publish *publish) {
    struct service_producer *producer = producer_of(publish);
    struct pending_publish *early = publish_new(producer);
    *early = *publish;
    early->core.position = (struct proto_ml_position){-1, -1};
    publish->has_early_receipt = true;
    rt_task_init(&early->core.task, early_receipt_deliver, "broker.early_receipt");
    rt_defer(producer->attachment.service->loop, &early->core.task);
    return early;
}

// CHECKING AN ENTRY

// Returns why an entry is refused before the topic sees it, or NULL.
static const struct broker_refusal *refusal_of(const struct service_producer *attached,
                                               const struct broker_entry_facts *facts, bool is_txn,
                                               bool is_shadowed) {
    static const struct broker_refusal no_shadow = {
        BROKER_REASON_NOT_ALLOWED, "Only shadow topic supports sending messages with messageId"};
    static const struct broker_refusal shadow = {BROKER_REASON_NOT_ALLOWED,
                                                 "Cannot send messages to a shadow topic"};
    static const struct broker_refusal broken = {BROKER_REASON_CHECKSUM,
                                                 "Checksum failed on the broker"};
    static const struct broker_refusal no_txn = {BROKER_REASON_NOT_ALLOWED,
                                                 "Transactions are not enabled on this topic"};
    // From a client, an entry marked as replicated would not be replicated, or would move the
    // positions that other clusters have stored here.
    static const struct broker_refusal foreign = {
        BROKER_REASON_NOT_ALLOWED,
        "Only replicators may publish markers and messages of other clusters"};
    // If an entry named one of the broker's own producers, deduplication would credit its sequence
    // id to that producer after a crash.
    static const struct broker_refusal forged = {BROKER_REASON_NOT_ALLOWED,
                                                 "The entry names a producer of the broker itself"};
    const struct broker_producer *producer = &attached->core;
    const struct broker_topic *topic = producer->topic;
    bool has_transactions = topic->settings.transacts && topic->name.is_persistent;
    if (is_shadowed != managed_ledger_is_shadow(topic->log))
        return is_shadowed ? &no_shadow : &shadow;
    if (is_txn && !is_shadowed && !has_transactions) return &no_txn;
    if (!facts->is_intact && !proto_pulsar_entry_is_intact(&facts->parts)) return &broken;
    if (broker_label_is_own(facts->producer) && !producer->is_replicator &&
        !broker_label_is_own(producer->name))
        return &forged;
    bool is_foreign = is_shadowed || facts->is_replicated || facts->is_marker;
    return is_foreign && !producer->is_replicator ? &foreign : NULL;
}

// Only Kafka's listener and replicators may publish an entry that Kafka's readers would treat as a
// Kafka producer's batch.
static const struct broker_refusal *kafka_form_refusal(const struct broker_entry_facts *facts,
                                                       struct broker_refusal *refusal) {
    const char *why =
        facts->needs_conversion || facts->has_form_mark ? broker_form_refusal(&facts->parts) : NULL;
    if (!why) return NULL;
    *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, why};
    return refusal;
}

static bool is_amqp_dead_letter(struct broker_properties properties) {
    struct rt_bytes text;
    struct rt_buf decoded = {0};
    bool has_died = false;
    if (broker_property_find(properties, RT_BYTES_LITERAL(BROKER_ENVELOPE_PROPERTY), &text) &&
        !rt_base64_decode(text, &decoded)) {
        struct rt_reader r = rt_reader_over(rt_buf_bytes(&decoded));
        has_died = broker_envelope_read(&r).deaths.size != 0;
    }
    rt_buf_fini(&decoded);
    return has_died;
}

// Refuses a dead letter from another cluster until its source topics are recorded for this topic,
// since a Deny on a source also applies to the dead letter. The replicator resends a refused entry.
static const struct broker_refusal *dead_letter_refusal(const struct service_producer *producer,
                                                        const struct broker_entry_facts *facts) {
    static const struct broker_refusal early = {
        BROKER_REASON_STORAGE, "The origin of a dead letter is not stored in the metadata yet"};
    const struct broker_name *topic = &producer->core.topic->name;
    const struct broker_auth *auth = producer->attachment.service->auth;
    const struct broker_properties properties = broker_entry_properties(&facts->parts);
    struct rt_bytes value;
    bool is_noted = true;
    // Skips a stopped producer: its entries are not stored, and their origins would escape the
    // limit.
    if (!auth || !topic->is_persistent || producer->core.is_stopped) return NULL;
    if (broker_property_find(properties, RT_BYTES_LITERAL(QUEUE_LETTER_TOPIC), &value)) {
        is_noted = broker_claimed_origin_record(auth, value, topic);
        if (broker_property_find(properties, RT_BYTES_LITERAL(QUEUE_LETTER_INDIRECT), &value))
            is_noted &= broker_unknown_origin_record(auth, topic, false);
    }
    if (is_amqp_dead_letter(properties))
        is_noted &= broker_unknown_origin_record(auth, topic, true);
    return is_noted ? NULL : &early;
}

// Sequence ids of different producers may be equal, so a replicator's entry is known by its
// position in the source topic. Returns why the entry is refused, or NULL.
static const struct broker_refusal *read_origin(const struct broker_entry_facts *facts,
                                                enum service_origin *origin,
                                                struct proto_ml_position *source) {
    static const struct broker_refusal no_source = {
        BROKER_REASON_STORAGE, "A replicated entry must name its position in the source topic"};
    bool is_marker = facts->is_marker && facts->marker >= REPLICATION_MARKER_FIRST &&
                     facts->marker <= REPLICATION_MARKER_LAST;
    *origin = is_marker ? SERVICE_REPLICATED_MARKER : SERVICE_FROM_REPLICATOR;
    return is_marker || broker_entry_source(facts->parts.metadata, source) ? NULL : &no_source;
}

// TRANSACTIONS. The id has to be in the stored metadata, because the outcome of a transaction is
// found there after a restart. Pulsar's Go clients have the id only in the command.

// Returns a copy of the entry with this id, and makes `facts` those of the copy.
static struct rt_slice copy_with_txn(struct rt_loop *loop, struct broker_entry_facts *facts,
                                     const struct broker_txn_id *id) {
    struct rt_buf metadata = {0}, entry = {0};
    struct rt_writer m = rt_writer_into(&metadata), w = rt_writer_into(&entry);
    rt_write_bytes(&m, facts->parts.metadata);
    broker_field_write_number(&m, PROTO_METADATA_TXN_LEAST, id->least);
    broker_field_write_number(&m, PROTO_METADATA_TXN_MOST, id->most);
    proto_pulsar_entry_head_encode(rt_buf_bytes(&metadata), facts->parts.payload, &w);
    rt_write_bytes(&w, facts->parts.payload);
    struct rt_slice copy = rt_slice_copy(rt_loop_slabs(loop), NULL, rt_buf_bytes(&entry));
    rt_buf_fini(&metadata);
    rt_buf_fini(&entry);
    rt_err err = broker_entry_facts(rt_slice_bytes(copy), facts);
    assert(!err);  // it was decoded before
    return copy;
}

// PUBLISHING

// After a mover's entry is refused, its later entries are not stored, as for a replicator. It
// resends the refused entry, which would otherwise be out of order, or count as a duplicate.
static bool is_mover(const struct broker_producer *producer) {
    return rt_bytes_starts_with(producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX));
}

// Whether to convert a replicated entry from Kafka's form. A cluster must store no entries in that
// form if Apache's brokers are to take over its topics.
static bool must_convert(const struct service_producer *producer,
                         const struct broker_entry_facts *facts) {
    return facts->needs_conversion && facts->is_replicated &&
           !producer->attachment.service->stores_kafka_form;
}

static void publish_submit(struct service_producer *attached, struct broker_publish *core,
                           const struct service_publish *publish, struct broker_entry_facts *facts,
                           bool adds_txn) {
    struct broker_producer *producer = &attached->core;
    if (publish->shadowed) {
        const struct broker_stored stored = {publish->entry.size, facts->messages, facts->is_chunk};
        return broker_producer_publish_copy(producer, core, &stored, *publish->shadowed,
                                            on_published);
    }
    if (!adds_txn && !must_convert(attached, facts))
        return broker_producer_publish(producer, core, facts, publish->entry, on_published);
    const struct managed_entry sent = {.payload = publish->entry, .position = {-1, -1}};
    struct rt_slice copy =
        adds_txn ? copy_with_txn(producer->topic->loop, facts, publish->txn)
                 : broker_pulsar_form_hold(producer->topic, &sent, BROKER_FOR_OWN_LOG, facts);
    broker_producer_publish(producer, core, facts, copy, on_published);
    rt_slice_drop(&copy);
}

rt_err service_producer_publish(struct service_producer *producer,
                                const struct service_publish *publish, void **note,
                                struct broker_refusal *refusal) {
    struct broker_producer *core = &producer->core;
    struct broker_entry_facts facts;
    enum service_origin origin = SERVICE_FROM_CLIENT;
    struct proto_ml_position source = {0};
    if (producer->attachment.state != ATTACHMENT_READY) return RT_ECLOSED;
    if (broker_entry_facts(rt_slice_bytes(publish->entry), &facts)) return RT_EPROTO;
    facts.is_intact = producer->is_kafka;  // its entries are made from batches that were checked
    // The transaction of a replicated entry belongs to the other cluster.
    bool adds_txn = publish->txn && !facts.has_txn && !facts.is_replicated;
    const struct broker_refusal *refused =
        refusal_of(producer, &facts, facts.has_txn || adds_txn, publish->shadowed != NULL);
    if (!refused && producer->names_sources) refused = read_origin(&facts, &origin, &source);
    if (!refused && !producer->is_kafka && !publish->shadowed)
        refused = kafka_form_refusal(&facts, refusal);
    if (!refused && facts.is_replicated && !publish->shadowed)
        refused = dead_letter_refusal(producer, &facts);
    if (refused) {
        core->is_stopped = core->is_replicator || is_mover(core);
        *refusal = *refused;
        return RT_EREFUSED;
    }
    facts.is_intact = true;
    facts.sequenced = publish->sequenced;
    bool answers_early =
        rt_planted(core->topic->topics->planted_bugs & (unsigned)BROKER_BUG_EARLY_RECEIPT);
    struct pending_publish *pending = publish_new(producer);
    pending->origin = origin;
    pending->source = source;
    publish_submit(producer, &pending->core, publish, &facts, adds_txn);
    if (pending->core.err == RT_EREFUSED && is_mover(core)) core->is_stopped = true;
    *note = (answers_early ? schedule_early_receipt(pending) : pending)->note;
    return RT_OK;
}
