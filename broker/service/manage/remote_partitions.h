// Passes the creation, growth and deletion of a partitioned topic on to the other clusters that it
// is replicated to: docs/protocols/pulsar-geo-replication.md, 8. Private to broker/service/manage.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_REMOTE_PARTITIONS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_REMOTE_PARTITIONS_H

#include "broker/service/manage/job.h"

// The last step of a job that has given the topic job->partitions in this cluster. The job finishes
// when the other clusters have answered, or after a few seconds. A cluster's failure is only
// logged, because the topic's replicators ask that cluster again.
void remote_partitions_create(struct manage_job *job);
void remote_partitions_grow(struct manage_job *job);
// Asks the other clusters of the namespace for a topic that is missing here. If one has it, sets
// job->partitions and continues with `next`. Otherwise refuses the job: with
// BROKER_MANAGE_NOT_FOUND only if all have answered.
void remote_partitions_find(struct manage_job *job, manage_fn *next);
// A step of a growth, for a topic whose record (created at `made_ms`) is in a shared configuration
// store. Continues with `next` when the clusters that share the store have prepared
// job->partitions. Refuses the job if one fails, unless the request is forced.
void remote_partitions_prepare(struct manage_job *job, const char *made_ms, manage_fn *next);
// A step of a deletion, after the topic's record (created at `made_ms`) was marked as deleted in a
// shared configuration store. Continues with `next` when the clusters that share the store have
// deleted their partitions. Refuses the job if one does not answer, since its partitions could not
// be found once the record is gone.
void remote_partitions_delete(struct manage_job *job, const char *made_ms, manage_fn *next);

#endif
