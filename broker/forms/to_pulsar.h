// A Kafka entry as the batch that Pulsar's clients and brokers can read. Pure.
#ifndef GEMINGA_BROKER_FORMS_TO_PULSAR_H
#define GEMINGA_BROKER_FORMS_TO_PULSAR_H

#include "broker/forms/form.h"

struct broker_pulsar_wishes {
    size_t size_max;        // a larger entry is compressed; 0: PROTO_PULSAR_MESSAGE_SIZE_MAX
    bool keeps_compressed;  // it is also compressed if the Kafka batch is
    bool hides_tombstones;  // records with a null value are marked as compacted out
};

// Appends the converted entry, with the same broker entry metadata. The record with offset delta i
// is message i of the batch. RT_ECORRUPT: the records cannot be read, and nothing is appended.
RT_CHECK
rt_err broker_form_to_pulsar(struct broker_form_scratch *scratch,
                             const struct proto_pulsar_entry *entry,
                             const struct broker_pulsar_wishes *wishes, struct rt_buf *out);

#endif
