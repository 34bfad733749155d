// Passes the creation, growth and deletion of a partitioned topic on to the other clusters that it
// is replicated to: docs/protocols/pulsar-geo-replication.md, 8. Private to broker/service/manage.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_REMOTE_PARTITIONS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_REMOTE_PARTITIONS_H

#include "broker/service/manage/job.h"

// Last steps of a job that has given the topic job->partitions here. They finish it when the other
// clusters have answered, or after a few seconds. A cluster that fails is only logged, because the
// replicators of the topic ask it again.
void remote_partitions_create(struct manage_job *job);
void remote_partitions_grow(struct manage_job *job);
// A step of a growth whose record, made at `made_ms`, is in a shared configuration store. Continues
// with `next` when the clusters that share it have prepared job->partitions. Refuses the job if one
// fails, unless the request is forced.
void remote_partitions_prepare(struct manage_job *job, const char *made_ms, manage_fn *next);
// A step of a deletion whose record, made at `made_ms`, is marked in a shared configuration store.
// Continues with `next` when the clusters that share it have deleted their partitions. Refuses the
// job if one does not answer, since nothing could find its partitions after the record is gone.
void remote_partitions_delete(struct manage_job *job, const char *made_ms, manage_fn *next);

#endif
