// The first steps of the operations. routes.c has their paths.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_OPERATIONS_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_OPERATIONS_H

#include "broker/listeners/registry/call.h"

// reading.c
void registry_get_empty_object(struct registry_call *call);
void registry_get_types(struct registry_call *call);
void registry_get_contexts(struct registry_call *call);
void registry_get_by_id(struct registry_call *call);
void registry_get_by_guid(struct registry_call *call);
void registry_get_id_subjects(struct registry_call *call);
void registry_get_id_versions(struct registry_call *call);
void registry_get_schemas(struct registry_call *call);
void registry_get_subjects(struct registry_call *call);
void registry_get_versions(struct registry_call *call);
void registry_get_version(struct registry_call *call);
// Ends a step: answers with a version and its schema, in the format that the query asks for.
void registry_version_answer(struct registry_call *call, const json_t *version);

// registering.c
void registry_register(struct registry_call *call);
void registry_look_up(struct registry_call *call);
void registry_test_candidate(struct registry_call *call);

// deleting.c
void registry_get_referrers(struct registry_call *call);
void registry_delete_subject(struct registry_call *call);
void registry_delete_version(struct registry_call *call);

// settings.c
void registry_get_config(struct registry_call *call);
void registry_put_config(struct registry_call *call);
void registry_delete_config(struct registry_call *call);
void registry_get_mode(struct registry_call *call);
void registry_put_mode(struct registry_call *call);
void registry_delete_mode(struct registry_call *call);

#endif
