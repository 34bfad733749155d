// A Kafka consumer of the topic that the Pulsar producer of tests/sim/service/fetching.h fills.
#ifndef GEMINGA_TESTS_SIM_KAFKA_READING_H
#define GEMINGA_TESTS_SIM_KAFKA_READING_H

#include "proto/kafka/errors.h"
#include "tests/sim/kafka/client.h"
#include "tests/sim/service/fetching.h"

enum { READING_VERSION = 10 };  // the last one in which a gap is a batch without records

extern struct sim_kafka_client reading;
extern unsigned reading_log_reads;  // of all topics; counted by the wrapper in test_losses.c

void reading_find_leader(void);
struct proto_kafka_fetch_request *reading_request(int64_t offset);
const struct proto_kafka_fetch_response *reading_call(
    const struct proto_kafka_fetch_request *request);
const struct proto_kafka_fetch_response_partition *reading_partition(
    const struct proto_kafka_fetch_response *response);
// Returns "OFFSET:VALUE" for each record and "OFFSET:-" for a control batch, with spaces between
// them; or "error CODE". Valid until the next call.
const char *reading_text(const struct proto_kafka_fetch_response_partition *partition);

// These three ask the leader until the answer is no reason to try again.
const char *reading_from(int64_t offset);
int64_t reading_offset_at(int64_t timestamp);
int64_t reading_delete_below(int64_t offset);  // the log start, or the negative error code

void reading_close(void);  // and the cluster

#endif
