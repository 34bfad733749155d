// Takes a job to its topic, or to each of job->partitions, and loads it there. Partitions that do
// not exist are skipped. Private to broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_TOPIC_WALK_H
#define GEMINGA_BROKER_SERVICE_MANAGE_TOPIC_WALK_H

#include "broker/service/manage/job.h"

struct topic_walk_plan {
    // `each` and `elsewhere` handle partition job->at. They must end the job or call a function
    // below, at once or later. `each` runs on the topic's loop with job->topic set. `elsewhere`
    // runs if another broker owns the topic (owner.h).
    manage_fn *each, *elsewhere;
    manage_fn *last;      // runs on the first loop after the last topic
    const bool *is_done;  // partitions that are skipped; NULL: none
    bool creates;         // creates a missing topic, even if automatic creation is off
    bool deletes;         // `each` deletes the topics, so they load although they are being deleted
    // After the first partition, the others run side by side (branches.h). `each` and `elsewhere`
    // then get a copy of the job, and must not change what it shares with the job, such as
    // `scratch`.
    bool is_side_by_side;
    void (*collect)(struct manage_job *job, struct manage_job *copy);  // takes results; may be NULL
};
void topic_walk_start(struct manage_job *job, const struct topic_walk_plan *plan);
void topic_walk_next(struct manage_job *job);
// Deletes job->topic, then continues.
void topic_walk_delete(struct manage_job *job);

#endif
