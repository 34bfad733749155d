// The first steps of the jobs (job.h). README.md has their arguments and answers.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_OPERATIONS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_OPERATIONS_H

#include "broker/listeners/kafka/operating/job.h"

// groups.c
void kafka_job_list_groups(struct kafka_job *job);
void kafka_job_describe_group(struct kafka_job *job);
void kafka_job_delete_group(struct kafka_job *job);
// Checks that the user may describe the group. Sets the rows to its committed partitions, with
// `offset`. A group that does not exist has none.
void kafka_job_find_group(struct kafka_job *job, kafka_job_step *then);
// Adds rows for the remaining partitions of the group's topics, except for a share group. Then
// locates all rows (partitions.h).
void kafka_job_locate_group_partitions(struct kafka_job *job, kafka_job_step *then);
// These getters describe the group found by kafka_job_find_group().
json_t *kafka_job_group(const struct kafka_job *job);  // as in group_json.h; NULL: it is absent
bool kafka_job_is_share_group(const struct kafka_job *job);
struct rt_bytes kafka_job_coordinator(const struct kafka_job *job);  // the full name of a partition
json_t *kafka_job_committed_row(struct kafka_job *job, const json_t *like);  // or NULL

// reset.c
void kafka_job_reset_offsets(struct kafka_job *job);

// topics.c
void kafka_job_show_offsets(struct kafka_job *job);
void kafka_job_show_configs(struct kafka_job *job);

#endif
