// Writes the records of a Kafka batch as a batch of Pulsar. For this folder only. Pure.
#ifndef GEMINGA_BROKER_FORMS_PULSAR_BATCH_H
#define GEMINGA_BROKER_FORMS_PULSAR_BATCH_H

#include "broker/forms/to_pulsar.h"

// Builds the payload in the scratch, and appends the fields that describe it to scratch->metadata.
// Fails with RT_ECORRUPT if the records cannot be read.
rt_err form_pulsar_batch_make(struct broker_form_scratch *scratch,
                              const struct proto_kafka_batch *batch,
                              const struct broker_pulsar_options *options,
                              struct rt_bytes *payload);

#endif
