#include "broker/forms/produced.h"

#include <assert.h>
#include <stdckdint.h>

#include "broker/forms/kafka_entry.h"
#include "broker/forms/pulsar_batch.h"

enum { USUAL_HEAD_SIZE = 256 };

#define VALID verdict_new(BROKER_BATCH_VALID, NULL)

static struct broker_batch_verdict verdict_new(enum broker_batch_error error, const char *message) {
    return (struct broker_batch_verdict){.error = error, .message = message};
}

static struct broker_batch_verdict bad_record_verdict(const char *message) {
    return verdict_new(BROKER_BATCH_BAD_RECORD, message);
}

// CHECKING

static struct broker_batch_verdict head_check(const struct proto_kafka_batch *batch,
                                              const struct broker_batch_rules *rules) {
    unsigned codec = batch->attributes & PROTO_KAFKA_BATCH_COMPRESSION;
    bool has_producer = batch->producer_id >= 0;
    if (rules->size_max && PROTO_KAFKA_BATCH_HEAD_SIZE + batch->records.size > rules->size_max)
        return verdict_new(BROKER_BATCH_TOO_LARGE, "The batch is larger than the topic allows");
    if (!proto_kafka_batch_is_intact(batch))
        return verdict_new(BROKER_BATCH_CORRUPT, "The checksum of the batch is wrong");
    if (codec > PROTO_KAFKA_ZSTD || (codec == PROTO_KAFKA_ZSTD && rules->refuses_zstd))
        return verdict_new(BROKER_BATCH_BAD_COMPRESSION,
                           "This version of Produce has no such codec");
    if (batch->base_offset)
        return bad_record_verdict("The base offset of a produced batch must be 0");
    if (batch->count <= 0 || batch->count - 1 != batch->last_offset_delta)
        return bad_record_verdict("The number of records must be the last offset delta plus 1");
    if (batch->count > BROKER_FORM_RECORDS_MAX)
        return verdict_new(BROKER_BATCH_TOO_LARGE, "The batch has too many records");
    if (batch->attributes & PROTO_KAFKA_BATCH_CONTROL)
        return bad_record_verdict("A client may not write a control batch");
    if (has_producer && batch->base_sequence < 0)
        return bad_record_verdict("A batch with a producer id needs a sequence number");
    if (!has_producer && batch->attributes & PROTO_KAFKA_BATCH_TRANSACTIONAL)
        return bad_record_verdict("A transactional batch needs a producer id");
    return VALID;
}

static bool is_timestamp_within_limits(int64_t timestamp, const struct broker_batch_rules *rules) {
    if (!rules->limits_timestamps || rules->sets_append_time || timestamp == PROTO_KAFKA_ABSENT)
        return true;
    int64_t age_ms;
    if (ckd_sub(&age_ms, rules->now_ms, timestamp)) age_ms = INT64_MAX;
    return age_ms <= rules->before_max_ms && age_ms >= -rules->after_max_ms;
}

static struct broker_batch_verdict record_check(const struct proto_kafka_record *record,
                                                int64_t timestamp,
                                                const struct broker_batch_rules *rules) {
    if (rules->requires_keys && !record->key.data)
        return bad_record_verdict("A record for a compacted topic needs a key");
    if (record->header_count > BROKER_FORM_HEADERS_MAX)
        return bad_record_verdict("The record has too many headers");
    if (!is_timestamp_within_limits(timestamp, rules))
        return verdict_new(BROKER_BATCH_BAD_TIMESTAMP,
                           "The timestamp is too far from the broker's time");
    return VALID;
}

// Adds a bad record to the verdict. As in Kafka, a bad timestamp takes precedence as the error of
// the batch.
static void bad_record_add(struct broker_batch_verdict *all, struct broker_batch_verdict one,
                           int32_t index, struct rt_buf *list) {
    const struct broker_bad_record bad = {index, one.message};
    rt_buf_append(list, RT_BYTES(&bad, sizeof(bad)));
    if (!all->error || one.error == BROKER_BATCH_BAD_TIMESTAMP) *all = one;
    all->records = (const void *)list->data;
    all->record_count = list->size / sizeof(bad);
}

// Checks the records, and corrects the batch's largest timestamp, which some clients leave out.
static struct broker_batch_verdict records_check(struct broker_form_scratch *scratch,
                                                 const struct broker_batch_rules *rules,
                                                 struct proto_kafka_batch *batch) {
    struct rt_reader r;
    struct proto_kafka_record record;
    int64_t largest = PROTO_KAFKA_ABSENT;
    int32_t index = 0, least = 0;
    bool has_gaps = batch->count <= batch->last_offset_delta;  // only a replica may
    struct broker_batch_verdict all = VALID;
    bool has_limit = rules->plain_max && rules->plain_max < BROKER_FORM_PLAIN_MAX;
    rt_err err =
        form_batch_expand(scratch, batch, has_limit ? rules->plain_max : BROKER_FORM_PLAIN_MAX, &r);
    if (err == RT_ETOOBIG)
        return verdict_new(BROKER_BATCH_TOO_LARGE,
                           "The records are too large once they are expanded");
    if (err)
        return bad_record_verdict("The records cannot be expanded with the codec of the batch");
    rt_buf_clear(&scratch->built);
    for (; index < batch->count && proto_kafka_record_next(&r, &record); index++) {
        int64_t timestamp = proto_kafka_batch_timestamp(batch, &record);
        if (has_gaps ? record.offset_delta < least || record.offset_delta > batch->last_offset_delta
                     : record.offset_delta != index)
            return bad_record_verdict("Offset deltas must count up from 0");
        least = record.offset_delta + 1;
        const struct broker_batch_verdict one = record_check(&record, timestamp, rules);
        if (one.error) bad_record_add(&all, one, index, &scratch->built);
        if (timestamp > largest) largest = timestamp;
    }
    if (index < batch->count || !rt_reader_done(&r))
        return bad_record_verdict("The records are malformed, or not as many as the batch says");
    batch->max_timestamp = largest;
    return all;
}

struct broker_batch_verdict broker_batch_check(struct broker_form_scratch *scratch,
                                               struct rt_bytes sent,
                                               const struct broker_batch_rules *rules,
                                               struct proto_kafka_batch *batch) {
    rt_err err = proto_kafka_batch_decode(&sent, batch);
    if (err == RT_EUNSUPPORTED)
        return bad_record_verdict("Only record batches with magic 2 are supported");
    if (err || sent.size)
        return bad_record_verdict("A partition takes exactly one whole batch in a request");
    struct broker_batch_verdict result = head_check(batch, rules);
    // Clears the attributes that only the broker may set.
    batch->attributes &= PROTO_KAFKA_BATCH_COMPRESSION | PROTO_KAFKA_BATCH_TRANSACTIONAL;
    if (!result.error) result = records_check(scratch, rules, batch);
    if (result.error) return result;
    batch->leader_epoch = PROTO_KAFKA_ABSENT;
    if (batch->producer_id < 0) batch->producer_id = PROTO_KAFKA_ABSENT;
    if (rules->sets_append_time) {
        batch->attributes |= PROTO_KAFKA_BATCH_APPEND_TIME;
        batch->max_timestamp = rules->now_ms;
    }
    return VALID;
}

// Returns why a replicated Kafka batch is refused, or NULL. Apache's brokers with KoP replicate
// Kafka entries unchanged, including control batches.
static const char *replicated_batch_refusal(struct proto_kafka_batch *batch) {
    struct broker_form_scratch scratch = {0};
    const struct broker_batch_rules rules = {0};
    if (!proto_kafka_batch_is_intact(batch) || batch->count != batch->last_offset_delta + 1)
        return "The Kafka batch in the entry is damaged";
    const char *message = records_check(&scratch, &rules, batch).message;
    broker_form_scratch_fini(&scratch);
    return message;
}

const char *broker_form_refusal(const struct proto_pulsar_entry *entry) {
    const struct form_metadata metadata = form_metadata_read(entry);
    struct proto_kafka_batch batch;
    bool is_kafka = form_batch_of(entry, &metadata, &batch);
    if (metadata.is_replicated && is_kafka) return replicated_batch_refusal(&batch);
    if (metadata.is_replicated) return NULL;
    if (!is_kafka && !metadata.mark.size) return NULL;
    return "A Kafka batch can only be published with Kafka's protocol";
}

// MAKING THE ENTRY

static void metadata_write(const struct proto_kafka_batch *batch,
                           const struct broker_batch_envelope *envelope, struct rt_writer *w) {
    form_write_bytes(w, PROTO_METADATA_PRODUCER_NAME, envelope->producer_name);
    form_write_number(w, PROTO_METADATA_SEQUENCE_ID,
                      batch->base_sequence > 0 ? (uint64_t)batch->base_sequence : 0);
    form_write_number(w, PROTO_METADATA_PUBLISH_TIME, envelope->publish_ms);
    form_write_number(w, PROTO_METADATA_NUM_MESSAGES, (uint64_t)batch->count);
    if (envelope->txn) {
        form_write_number(w, PROTO_METADATA_TXN_LEAST, envelope->txn->least);
        form_write_number(w, PROTO_METADATA_TXN_MOST, envelope->txn->most);
    }
    form_write_number(w, PROTO_METADATA_HIGHEST_SEQUENCE_ID, PROTO_METADATA_UNNUMBERED);
}

void broker_batch_entry_head(const struct proto_kafka_batch *batch,
                             const struct broker_batch_envelope *envelope, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_buf_reserve(out, USUAL_HEAD_SIZE);
    size_t start = form_kafka_head_begin(out);
    metadata_write(batch, envelope, &w);
    form_write_property(&w, PROTO_METADATA_PROPERTIES, FORM_PROPERTY);
    form_kafka_head_end(out, start, batch);
}

// Frees `head`.
static struct rt_slice entry_from_head_and_rest(struct rt_buf *head, struct rt_bytes rest,
                                                size_t headroom, struct rt_slab_pool *pool) {
    size_t size = head->size + rest.size;
    struct rt_slab *slab = rt_slab_get(pool, headroom + size, NULL);
    struct rt_writer w = rt_writer_over(slab->data + headroom, size);
    rt_write_bytes(&w, rt_buf_bytes(head));
    rt_write_bytes(&w, rest);
    rt_buf_fini(head);
    return (struct rt_slice){.slab = slab, .data = slab->data + headroom, .size = size};
}

bool broker_batch_recompress(struct broker_form_scratch *scratch, struct proto_kafka_batch *batch,
                             enum proto_kafka_compression codec, size_t size_max) {
    struct proto_kafka_batch changed = *batch;
    struct rt_reader plain;
    rt_err err = form_batch_expand(scratch, batch, BROKER_FORM_PLAIN_MAX, &plain);
    assert(!err);  // the batch was checked
    changed.attributes &= (uint16_t)~PROTO_KAFKA_BATCH_COMPRESSION;
    changed.attributes |= (uint16_t)codec;
    form_batch_pack(scratch, &changed, rt_read_rest(&plain));
    if (changed.records.size > size_max) return false;
    *batch = changed;
    return true;
}

struct rt_slice broker_batch_entry(const struct proto_kafka_batch *batch,
                                   const struct broker_batch_envelope *envelope,
                                   struct rt_slab_pool *pool) {
    struct rt_buf head = {0};
    broker_batch_entry_head(batch, envelope, &head);
    return entry_from_head_and_rest(&head, batch->records, envelope->headroom, pool);
}

struct rt_slice broker_batch_pulsar_entry(struct broker_form_scratch *scratch,
                                          const struct proto_kafka_batch *batch,
                                          const struct broker_batch_envelope *envelope,
                                          struct rt_slab_pool *pool) {
    const struct broker_pulsar_options options = {
        .partition = envelope->partition, .is_exact = true, .keeps_compressed = true};
    struct rt_buf head = {0};
    struct rt_writer fields = rt_writer_into(&scratch->metadata), w = rt_writer_into(&head);
    struct rt_bytes payload = {0};
    rt_buf_clear(&scratch->metadata);
    metadata_write(batch, envelope, &fields);
    form_write_mark(&fields, batch);
    rt_err err = form_pulsar_batch_make(scratch, batch, &options, &payload);
    assert(!err);  // the batch was checked
    proto_pulsar_entry_head_encode(rt_buf_bytes(&scratch->metadata), payload, &w);
    return entry_from_head_and_rest(&head, payload, envelope->headroom, pool);
}
