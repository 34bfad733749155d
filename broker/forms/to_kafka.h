// Converts a stored entry of either form to the batch that a Fetch returns. records.h says which
// records an entry has. Pure.
#ifndef GEMINGA_BROKER_FORMS_TO_KAFKA_H
#define GEMINGA_BROKER_FORMS_TO_KAFKA_H

#include "broker/forms/form.h"

// Appends the first part of the batch to `out`, and returns the rest, which points into the entry.
// For a Kafka entry the first part is the header and the rest is the records; for any other entry
// the rest is empty. An entry without records appends nothing: its offsets are a gap. `base_offset`
// is that of the entry's first message.
struct rt_bytes broker_form_to_kafka(struct broker_form_scratch *scratch,
                                     const struct proto_pulsar_entry *entry, int64_t base_offset,
                                     struct rt_buf *out);

// Appends a batch with one record at `offset`: the message that was sent in chunks. `payload` has
// the payloads of all its chunks in a row, and `last` is its last chunk.
void broker_form_chunks_to_kafka(struct broker_form_scratch *scratch,
                                 const struct proto_pulsar_entry *last, struct rt_bytes payload,
                                 int64_t offset, struct rt_buf *out);

#endif
