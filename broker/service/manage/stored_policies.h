// Reads and changes the policies of a single topic where they are: in __change_events, or in a
// record of the metadata that was not moved there (broker/catalog/topic_policies/migration.h).
// Private to broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_STORED_POLICIES_H
#define GEMINGA_BROKER_SERVICE_MANAGE_STORED_POLICIES_H

#include "broker/service/manage/job.h"

// Policies for all clusters have the flag `is_global`. One operation of a job at a time.

// Continues with the policies in the data of the steps' record. Fails with RT_ENOTFOUND if the
// topic has none.
void stored_policies_read(struct manage_job *job, bool is_global, broker_step_fn *next);
// `edit` changes the policies as for broker_steps_update, never refuses, and may be called again.
// If it is NULL, all policies are removed.
void stored_policies_update(struct manage_job *job, bool is_global, broker_change_fn *edit,
                            broker_step_fn *next);
// Returns the reason why stored_policies_update failed, or "" if the error code says it all.
const char *stored_policies_error_text(const struct manage_job *job);

#endif
