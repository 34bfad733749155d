// The checks of a deletion with `only_if_empty`. Private to broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_EMPTINESS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_EMPTINESS_H

#include "broker/service/manage/job.h"

// Refuses the job, and returns false, if job->topic stores an entry or is about to. The result
// holds only during this turn of the topic's loop.
bool emptiness_verify(struct manage_job *job);
// Checks that each of job->partitions is empty. Changes nothing.
void emptiness_check_partitions(struct manage_job *job, manage_fn *next);
// Refuses a topic that has a staging topic (broker/names/staging_topics.h).
void emptiness_check_staging_topics(struct manage_job *job, manage_fn *next);
// For a topic without partitions. Between these two calls, no new staging topic for delayed
// messages can be bound to it. `next` gets RT_EEXIST if another deletion is announced.
void emptiness_announce_deletion(struct manage_job *job, broker_step_fn *next);
void emptiness_withdraw_announcement(struct manage_job *job, manage_fn *next);

#endif
