// Stores the tombstone by which the other clusters of a namespace delete a topic, too
// (broker/service/definitions). Private to broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_SHARED_DELETION_H
#define GEMINGA_BROKER_SERVICE_MANAGE_SHARED_DELETION_H

#include "broker/service/manage/job.h"

// Runs before the deletion, so that no replicator creates the topic again in between. Continues
// with `next`, also if the deletion concerns only this cluster. Uses the job's `scratch`.
void shared_deletion_announce(struct manage_job *job, manage_fn *next);

#endif
