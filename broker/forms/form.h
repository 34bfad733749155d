// The two forms of a stored entry, Pulsar's and Kafka's, and what can be known without reading its
// messages. README.md has the formats. Pure.
#ifndef GEMINGA_BROKER_FORMS_FORM_H
#define GEMINGA_BROKER_FORMS_FORM_H

#include "proto/kafka/records/batch.h"
#include "proto/pulsar/pulsar.h"

enum {
    BROKER_FORM_PLAIN_MAX = 64 << 20,   // bytes of the records of a batch, once they are expanded
    BROKER_FORM_RECORDS_MAX = 1 << 20,  // of a batch
    BROKER_FORM_HEADERS_MAX = 1 << 16,  // of a record
    // The limit for a decompressed Pulsar payload. It is higher, since records take more space in
    // Pulsar's form.
    BROKER_FORM_PULSAR_PLAIN_MAX = 4 * BROKER_FORM_PLAIN_MAX,
};

// Our fields in Pulsar's metadata.
enum { BROKER_FORM_MARK_FIELD = 1001, BROKER_FORM_HEADERS_FIELD, BROKER_FORM_TIMESTAMP_FIELD };

// Memory that the functions of this folder reuse. A zeroed struct is ready. Keep one for each loop
// or for a series of calls: creating a codec's state takes longer than decompressing a small batch.
struct broker_form_scratch {
    struct rt_buf plain, built, packed, metadata, text, headers;
    struct rt_expander *expander;
    // A Pulsar payload that decompresses to more counts as unreadable. 0:
    // BROKER_FORM_PULSAR_PLAIN_MAX.
    size_t pulsar_plain_max;
};
// Frees the buffers that a large entry has grown. Call it on a long-lived scratch.
void broker_form_scratch_trim(struct broker_form_scratch *scratch);
void broker_form_scratch_fini(struct broker_form_scratch *scratch);

// A quick test that is true for every Kafka entry, and false for every batch of Pulsar.
static inline bool broker_form_may_be_kafka(const struct proto_pulsar_entry *entry) {
    struct rt_reader r = rt_reader_over(entry->payload);
    return entry->payload.size >= PROTO_KAFKA_BATCH_HEAD_SIZE && rt_read_be32(&r) == 0;
}
// Whether the payload of the entry is a Kafka batch.
bool broker_form_is_kafka(const struct proto_pulsar_entry *entry);
// Whether a reader that knows only Pulsar's form needs broker_form_to_pulsar().
static inline bool broker_form_needs_conversion(const struct proto_pulsar_entry *entry) {
    return broker_form_may_be_kafka(entry) && broker_form_is_kafka(entry);
}

struct broker_form_summary {
    bool is_kafka;
    bool is_transactional;  // as its Kafka producer has said
    // PROTO_KAFKA_ABSENT unless an idempotent Kafka producer has sent the entry to this cluster.
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t base_sequence;
    uint32_t count;  // of its offsets, with those of messages that a compaction has removed
    // False for a batch of a Pulsar producer, which needs broker_form_max_timestamp().
    bool has_max_timestamp;
    bool is_append_time;
    int64_t max_timestamp;  // PROTO_KAFKA_ABSENT for a marker
};
// Takes an entry of either form.
struct broker_form_summary broker_form_summarize(const struct proto_pulsar_entry *entry);

#endif
