// Which places the policies of a tenant may choose, and where the broker's credentials may go.
// Pure.
//
// A place has a name, as the operator lists it:
//
//   https://host:9000/bucket                    a bucket at an endpoint
//   s3://bucket, gs://bucket, azure://container  a bucket at the cloud's own service
//   file:///mnt/offload                         a folder
//   role:arn:aws:iam::1:role/name               a role of AWS that the broker assumes
//   keyfile:/etc/google.json                    the key file of a service account of Google
//
// A list has commas between its entries. An entry "TENANT=NAME" counts for one tenant only. A "*"
// at the end of a name stands for any rest, but never for a part of an endpoint.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_PLACES_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_PLACES_H

#include "broker/storage/offload/settings.h"

struct offload_places {
    bool are_guarded;       // false: there is no authorization, so everyone is an operator
    const char *operators;  // list of places that get the broker's credentials
    const char *tenants;    // list of places that get only the keys of a policy
};

// In all functions, `broker` holds the settings of broker.conf, whose own place need not be listed.

// Checks whether new ledgers may go where the settings say. If not, fails with RT_EACCESS, and
// `why` names the missing entry.
rt_err offload_places_check(const struct offload_places *places, const json_t *broker,
                            const struct offload_settings *settings, struct rt_why *why);
// Like offload_places_check, for a policy that is about to be stored.
rt_err offload_places_check_policy(const struct offload_places *places, const json_t *broker,
                                   const json_t *policy, const char *tenant, struct rt_why *why);
// Removes from the settings what must not be used at the location in a ledger's record. That
// location stays readable even if it is not listed. Returns whether credentials were removed.
// `was_operators`: the endpoint was that of broker.conf when the ledger was offloaded.
bool offload_places_restrict(const struct offload_places *places, const json_t *broker,
                             bool was_operators, struct offload_settings *settings,
                             struct rt_arena *arena);
// Reads broker.conf's settings as if it named this driver.
void offload_settings_of_broker(const json_t *broker, const char *driver, struct rt_arena *arena,
                                struct offload_settings *settings);

#endif
