// The messages of an entry of either form, as the records that a Kafka reader sees. Pure.
//
// A marker has no records, nor has a chunk other than the last. An entry whose messages cannot be
// read has one record, at its last offset: the value is the entry, and the header
// BROKER_OPAQUE_HEADER has the reason, "encrypted", "chunk" or "unreadable".
#ifndef GEMINGA_BROKER_FORMS_RECORDS_H
#define GEMINGA_BROKER_FORMS_RECORDS_H

#include "broker/forms/form.h"

#define BROKER_OPAQUE_HEADER "pulsar.entry"

// Borrows the entry and the scratch, which must not be used for anything else meanwhile.
struct broker_records {
    struct proto_kafka_batch batch;  // for proto_kafka_batch_timestamp()
    struct rt_reader reader;         // for proto_kafka_record_next()
};
// Fails with RT_ECORRUPT if the records of a Kafka entry cannot be decompressed.
rt_err broker_records_open(struct broker_records *records, struct broker_form_scratch *scratch,
                           const struct proto_pulsar_entry *entry);

// Returns the entry's largest timestamp, or PROTO_KAFKA_ABSENT if it has no records. Reads the
// messages only if broker_form_summarize() does not know it.
int64_t broker_form_max_timestamp(struct broker_form_scratch *scratch,
                                  const struct proto_pulsar_entry *entry);

// Appends a copy of a Kafka entry with only the records for which `keeps[offset delta]` is set. It
// has the same offsets, codec and broker entry metadata. `keeps` has broker_form_summary.count
// items. Appends nothing and fails with RT_ENOTFOUND if no record is left, or with RT_ECORRUPT as
// above.
rt_err broker_form_keep_records(struct broker_form_scratch *scratch,
                                const struct proto_pulsar_entry *entry, const bool *keeps,
                                struct rt_buf *out);

// For another cluster: appends a copy of a Kafka entry without the records below the offset delta
// `skipped`. The others get consecutive offsets. Appends nothing if that changes nothing. The
// errors are as above.
rt_err broker_form_pack_records(struct broker_form_scratch *scratch,
                                const struct proto_pulsar_entry *entry, uint32_t skipped,
                                struct rt_buf *out);

#endif
