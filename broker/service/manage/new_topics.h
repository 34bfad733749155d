// What creating a topic and adding partitions have in common. Private to broker/service/manage.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_NEW_TOPICS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_NEW_TOPICS_H

#include "broker/service/manage/job.h"

// The job of an operation that uses these functions.
struct new_topics_job {
    struct manage_job job;
    const char *shadow_source;   // NULL: it is no shadow topic
    const char *shadow_role;     // NULL: it has no BROKER_SHADOW_ROLE
    uint32_t added, topics_max;  // private from here
    struct log_window *window;
};
static inline struct new_topics_job *new_topics_of(struct manage_job *job) {
    return rt_container_of(job, struct new_topics_job, job);
}

// Refuses the job, and returns false, if a partitioned topic would have the name of a partition.
bool new_topics_name_fits(struct manage_job *job);
// Refuses the job, and returns false, if the partitioned topic is marked as deleted: its deletion
// would leave new partitions behind, and clients could publish to them.
bool new_topics_may_add_to(struct manage_job *job, struct broker_partitions whole);
uint32_t new_topics_partitions_max(const struct manage_job *job);
// Continues with `next` if the namespace exists, and it and its tenant may have `added` more
// topics, else refuses the job. Each partition counts.
void new_topics_check_limit(struct manage_job *job, uint32_t added, manage_fn *next);
// Notes the source of a shadow topic from the properties of its partitioned topic.
void new_topics_record_source(struct manage_job *job, const json_t *properties);
// Creates an empty log for each of job->partitions that has none.
void new_topics_create_logs(struct manage_job *job, manage_fn *next);
// Creates the record at the path of the steps: a log without ledgers that has these properties.
void new_topics_create_log(struct manage_job *job, struct proto_ml_property *properties,
                           size_t count, broker_step_fn *next);

#endif
