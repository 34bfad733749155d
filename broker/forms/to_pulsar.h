// Converts a Kafka entry to a batch that Pulsar's clients and brokers can read. Pure.
#ifndef GEMINGA_BROKER_FORMS_TO_PULSAR_H
#define GEMINGA_BROKER_FORMS_TO_PULSAR_H

#include "broker/forms/form.h"

// Log message prefixes for a result above `size_max`, and for RT_ECORRUPT.
#define BROKER_FORM_TOO_LARGE_TEXT \
    "a converted Kafka batch is too large for Pulsar's clients; raise maxMessageSize"
#define BROKER_FORM_DAMAGED_TEXT "a Kafka batch is damaged and was not converted"

struct broker_pulsar_options {
    size_t size_max;  // a larger entry is compressed; 0: PROTO_PULSAR_MESSAGE_SIZE_MAX
    // Becomes the ordering key of the entry, which its messages do not inherit. A batch mixes keys,
    // so Key_Shared keeps their order only if one consumer gets all batches of a partition.
    struct rt_bytes partition;
    bool is_exact;          // Kafka's readers can get the same records from it
    bool keeps_compressed;  // it is compressed if the batch is
    bool adds_mark;         // as with entryFormat=pulsar
};

// Appends the converted entry, with the same broker entry metadata. The record with offset delta i
// is message i of the batch. Fails with RT_ECORRUPT, and appends nothing, if the records cannot be
// read.
rt_err broker_form_to_pulsar(struct broker_form_scratch *scratch,
                             const struct proto_pulsar_entry *entry,
                             const struct broker_pulsar_options *options, struct rt_buf *out);

#endif
