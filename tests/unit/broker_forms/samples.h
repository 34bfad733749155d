// Batches and entries for the tests of this folder. All memory lasts until samples_free().
#ifndef GEMINGA_TESTS_UNIT_BROKER_FORMS_SAMPLES_H
#define GEMINGA_TESTS_UNIT_BROKER_FORMS_SAMPLES_H

#include <criterion/criterion.h>

#include "broker/forms/produced.h"

#define TEXT(text) RT_BYTES_LITERAL(text)

extern struct broker_form_scratch scratch;
extern struct rt_arena arena;

void samples_free(void);
struct rt_bytes bytes_keep(struct rt_buf *buf);  // and frees the buffer
struct proto_pulsar_entry entry_keep(struct rt_buf *buf);

// As kafka-python encodes it: transactional, of producer 7 with epoch 3, from sequence 40.
//   0  at 1000  "k"   "v"   h=x
//   1  at 3000  null  null
//   2  at 0     0xFF  ""    a=1 b=0xFE n=null a=2
struct rt_bytes sample_bytes(void);
struct proto_kafka_batch sample_batch(enum proto_kafka_compression codec);
struct rt_bytes batch_bytes(struct proto_kafka_batch batch);
struct proto_kafka_batch batch_of(struct rt_bytes bytes);
struct proto_pulsar_entry kafka_entry_of(struct proto_kafka_batch batch);
struct proto_pulsar_entry entry_of(struct proto_pulsar_metadata metadata, struct rt_bytes payload);
struct proto_pulsar_metadata metadata_of(struct proto_pulsar_entry entry);

#endif
