// Finds the version whose schema equals a call's candidate (the schema in its body), in any
// spelling.
//
// The guid is compared first, since that needs no parsing. Otherwise each schema of the subject is
// parsed once, and the model keeps the digests of its meaning (formats/schema.h). So schemas are
// found whichever release has stored them.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_MATCHING_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_MATCHING_H

#include "broker/listeners/registry/call.h"

// Returns the record of the schema in the body, which is the last of the call's sources.
static inline json_t *registry_candidate_of(const struct registry_call *call) {
    return json_array_get(json_array_get(call->sources, json_array_size(call->sources) - 1), 1);
}

// Called on a worker that has loaded the candidate. Sets its "guid" and "digest", and the call's
// meaning.
void registry_candidate_set_guid_and_digest(struct registry_call *call);

struct registry_search {
    bool counts_deleted;
    bool is_lookup;  // the candidate may lack details of the meaning
};
// Returns true after setting `version` to the latest of the best-matching versions, or to NULL.
// Otherwise it has ended the step, and the next step, `again`, must call this function again. Uses
// `answer` and `pending`.
bool registry_version_match(struct registry_call *call, struct registry_search search,
                            registry_step *again, const json_t **version);

#endif
