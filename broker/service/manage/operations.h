// The operations behind the actions of manage.h, for the table in manage.c. Private to
// broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_OPERATIONS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_OPERATIONS_H

#include "broker/service/manage/job.h"

extern const struct manage_operation manage_list, manage_describe;  // listing.c
extern const struct manage_operation manage_create, manage_create_partitioned,
    manage_create_as_elsewhere, manage_create_missing;                      // creation.c
extern const struct manage_operation manage_grow;                           // growth.c
extern const struct manage_operation manage_delete, manage_delete_records;  // deletion.c
extern const struct manage_operation manage_get_properties,
    manage_change_properties;  // properties.c
extern const struct manage_operation manage_get_policy, manage_change_policy,
    manage_read_policies;  // topic_policies.c
extern const struct manage_operation manage_check_namespace_policy,
    manage_check_namespace;  // policy_check.c

extern const struct manage_operation manage_list_grants, manage_change_grants;  // grants.c
extern const struct manage_operation manage_edit_users, manage_edit_rules,
    manage_edit_quotas;  // table_edits.c

extern const struct manage_operation manage_list_namespaces, manage_change_namespace,
    manage_set_namespace_properties;                             // namespaces.c
extern const struct manage_operation manage_check_queue_topics;  // queue_topics.c

// queue_topics.c. Refuses if the job's topic has a queue, and `clusters` is not the list that
// follows from `space`, the record of its namespace. `clusters` may be NULL.
void manage_check_queue_clusters(struct manage_job *job, const json_t *space,
                                 const json_t *clusters, manage_fn *next);

#endif
