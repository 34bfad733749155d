// The batch within a Kafka entry. For this folder only. Pure.
#ifndef GEMINGA_BROKER_FORMS_KAFKA_ENTRY_H
#define GEMINGA_BROKER_FORMS_KAFKA_ENTRY_H

#include "broker/forms/metadata.h"

// Finds the batch in a Kafka entry; returns false for any other entry. A batch from another cluster
// is returned without its producer, whose id means nothing here.
bool form_batch_of(const struct proto_pulsar_entry *entry, const struct form_metadata *metadata,
                   struct proto_kafka_batch *batch);
// Like form_batch_of, for an entry converted by entryFormat=pulsar: reads the header of the
// original Kafka batch.
bool form_mark_of(const struct form_metadata *metadata, struct proto_kafka_batch *head);
void form_write_mark(struct rt_writer *w, const struct proto_kafka_batch *batch);

// Starts `records` at the first record, in the batch or in scratch->plain. The errors are those of
// rt_framing_expand().
rt_err form_batch_expand(struct broker_form_scratch *scratch, const struct proto_kafka_batch *batch,
                         size_t plain_max, struct rt_reader *records);
// Sets the batch's records to `plain`. They are compressed into scratch->packed if its attributes
// say so.
void form_batch_pack(struct broker_form_scratch *scratch, struct proto_kafka_batch *batch,
                     struct rt_bytes plain);

// These two append the part of a Kafka entry before its records. The caller appends the metadata
// between the calls, and passes the first one's result as `start`.
size_t form_kafka_head_begin(struct rt_buf *out);
void form_kafka_head_end(struct rt_buf *out, size_t start, const struct proto_kafka_batch *batch);

#endif
