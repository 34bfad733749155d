// The batch that a Kafka producer has sent for a partition: its checks, and the entry that stores
// it. Pure.
#ifndef GEMINGA_BROKER_FORMS_PRODUCED_H
#define GEMINGA_BROKER_FORMS_PRODUCED_H

#include "broker/forms/form.h"
#include "broker/types/messaging.h"
#include "runtime/slab.h"

// A zeroed struct has only the limits of form.h.
struct broker_batch_rules {
    size_t size_max;   // of the batch as it was sent; 0: any
    size_t plain_max;  // of its expanded records; 0: BROKER_FORM_PLAIN_MAX
    bool requires_keys;
    bool refuses_zstd;      // Produce before version 7
    bool sets_append_time;  // LogAppendTime: all records get `now_ms`
    bool limits_timestamps;
    int64_t now_ms, before_max_ms, after_max_ms;  // the limits may be INT64_MAX
};

// The values are Kafka's error codes.
enum broker_batch_error {
    BROKER_BATCH_VALID = 0,
    BROKER_BATCH_CORRUPT = 2,
    BROKER_BATCH_TOO_LARGE = 10,
    BROKER_BATCH_BAD_TIMESTAMP = 32,
    BROKER_BATCH_BAD_COMPRESSION = 76,
    BROKER_BATCH_BAD_RECORD = 87,
};

struct broker_bad_record {
    int32_t index;
    const char *message;  // static
};

struct broker_batch_verdict {
    enum broker_batch_error error;
    const char *message;  // static; NULL if the batch is valid
    // All records that break a rule; none if the fault is one of the whole batch. They are valid
    // until the scratch is used again.
    const struct broker_bad_record *records;
    size_t record_count;
};

// Checks the `records` field of a partition in a Produce request. If it is valid, `batch` borrows
// from it and has the head to store, with the true largest timestamp.
struct broker_batch_verdict broker_batch_check(struct broker_form_scratch *scratch,
                                               struct rt_bytes sent,
                                               const struct broker_batch_rules *rules,
                                               struct proto_kafka_batch *batch);

// Recompresses a checked batch with another codec, into the scratch. Returns false, and leaves the
// batch as it is, if the new records have more than `size_max` bytes.
bool broker_batch_recompress(struct broker_form_scratch *scratch, struct proto_kafka_batch *batch,
                             enum proto_kafka_compression codec, size_t size_max);

struct broker_batch_envelope {
    struct rt_bytes producer_name;
    struct rt_bytes partition;  // its full name; only for broker_batch_pulsar_entry()
    uint64_t publish_ms;
    const struct broker_txn_id *txn;  // NULL: none
    // The entry begins at this offset of its slab, which leaves room for broker entry metadata.
    size_t headroom;
};

// The functions below take a batch that has passed broker_batch_check. Their entries have a valid
// checksum, and are marked as having no sequence id for Pulsar's deduplication.

// Appends all bytes of the Kafka entry that come before `batch->records`, without reading those.
void broker_batch_entry_head(const struct proto_kafka_batch *batch,
                             const struct broker_batch_envelope *envelope, struct rt_buf *out);
// Returns the whole Kafka entry, at the cost of one copy.
struct rt_slice broker_batch_entry(const struct proto_kafka_batch *batch,
                                   const struct broker_batch_envelope *envelope,
                                   struct rt_slab_pool *pool);
// For entryFormat=pulsar: returns an entry in Pulsar's form. Kafka's readers get the same records
// from it, and broker_form_summarize() gives the same producer. It may be larger than the batch.
struct rt_slice broker_batch_pulsar_entry(struct broker_form_scratch *scratch,
                                          const struct proto_kafka_batch *batch,
                                          const struct broker_batch_envelope *envelope,
                                          struct rt_slab_pool *pool);

// For an entry that does not come from the Kafka listener: returns why it must not be stored, or
// NULL. Only a replicator may send a Kafka entry, and no client may claim a Kafka producer id.
const char *broker_form_refusal(const struct proto_pulsar_entry *entry);

#endif
