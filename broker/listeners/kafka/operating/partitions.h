// The partitions that a job is about, which are its `rows`, and their offsets.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_PARTITIONS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_PARTITIONS_H

#include "broker/listeners/kafka/operating/job.h"

enum { KAFKA_ALL_PARTITIONS = -1, KAFKA_ROWS_MAX = 20000 };
enum { KAFKA_AT_END = -1, KAFKA_AT_START = -2 };  // timestamps of ListOffsets

json_t *kafka_row_new(struct rt_bytes topic, int64_t partition);
struct rt_bytes kafka_row_topic(const json_t *row);
int64_t kafka_row_number(const json_t *row, const char *member);  // -1: it has none
void kafka_row_set(json_t *row, const char *member, int64_t number);

// Looks up the topic of each row, and expands a row with KAFKA_ALL_PARTITIONS to one row per
// partition. A missing topic keeps its row, since only a Kafka request may tell the user that it is
// missing.
void kafka_rows_find_owners(struct kafka_job *job, kafka_job_step *then);
// Sets the JSON `member` of each located row to the offset for `timestamp`, if there is one.
void kafka_rows_query_offsets(struct kafka_job *job, const char *member, int64_t timestamp,
                              kafka_job_step *then);
// Sets `lag` of each located row to the number of records from its `offset` on, if the partition's
// owner answers. The job tolerates errors.
void kafka_rows_query_lags(struct kafka_job *job, kafka_job_step *then);
// Call this after a round that tolerates errors. Removes the rows that are forbidden or do not
// exist, and sets `error` of those that have failed otherwise. The rows are then no longer located.
void kafka_rows_drop_denied_and_unknown(struct kafka_job *job);

#endif
