// Checks the offload policy of a namespace or topic: docs/protocols/pulsar-admin.md, 12.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_OFFLOAD_POLICY_H
#define GEMINGA_BROKER_SERVICE_MANAGE_OFFLOAD_POLICY_H

#include "broker/service/manage/operations.h"

// Brings the members into the form that is stored. Returns false after refusing the job.
bool offload_policy_normalize(struct manage_job *job, json_t *policy);

#endif
