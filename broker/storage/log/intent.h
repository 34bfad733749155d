// Intents to delete offloaded ledgers. Once a topic's record drops such a ledger, nothing else
// refers to its objects, and a crash or an unavailable store would leak them. So the ledgers are
// first written to an intent, the record MANAGED_INTENTS_PATH/FOLDER/NAME. It is deleted after
// their objects. broker/features/upkeep/orphans.h handles leftover intents.
//
// An intent has the format of a topic's record. It does not prove that the topic's record has
// dropped the ledgers, since that write may have failed.
#ifndef GEMINGA_BROKER_STORAGE_LOG_INTENT_H
#define GEMINGA_BROKER_STORAGE_LOG_INTENT_H

#include "proto/pulsar/managed_ledger.h"

#define MANAGED_INTENTS_PATH "/admin/offload-deletions"
// Properties: the path of the topic's record, and the version of it that was to be replaced.
#define MANAGED_INTENT_RECORD "record"
#define MANAGED_INTENT_VERSION "version"
// A topic's own offload policy is deleted with the topic. So if the policy has credentials, intents
// carry it as this property. For dropped pages it is stored in a record of this name in the pages'
// folder.
#define MANAGED_INTENT_POLICY "policy"

struct managed_ledger;
// Copies the policy, a JSON object. Empty: the topic has no credentials of its own.
void managed_intent_policy_set(struct managed_ledger *ledger, struct rt_bytes policy);

// Whether the record names the same offload attempt, finished or not, as `ledger`.
bool managed_info_has_attempt(const struct proto_ml_info *info,
                              const struct proto_ml_ledger *ledger);

#endif
