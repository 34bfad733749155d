// Whether an offload policy has credentials, which deleting its objects then needs. Pure.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CREDENTIALS_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CREDENTIALS_H

#include "runtime/json/json.h"

// `policy` may be NULL.
static inline bool offload_policy_has_credentials(const json_t *policy) {
    static const char *const members[] = {"s3ManagedLedgerOffloadCredentialSecret",
                                          "s3ManagedLedgerOffloadRole", "managedLedgerOffloadRole",
                                          "gcsManagedLedgerOffloadServiceAccountKeyFile"};
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
        if (json_string_length(json_object_get(policy, members[i]))) return true;
    }
    return false;
}

#endif
