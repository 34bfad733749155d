// Settings of tiered storage for one topic. Each value comes from the first of these that has it:
// the topic's own policy, the namespace's policy, the namespace's older members, broker.conf.
// docs/protocols/pulsar-offload.md, 1.2 and 6. Pure.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_SETTINGS_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_SETTINGS_H

#include "runtime/arena.h"
#include "runtime/json/json.h"

struct offload_settings {
    // Texts are never NULL; "": not set. Without a known driver nothing is offloaded.
    const char *driver, *bucket, *region, *endpoint;
    const char *key_id, *key_secret, *role, *role_session;
    const char *key_file;    // of a service account of Google
    const char *folder;      // of "filesystem"
    const char *tenant;      // whose policies have chosen the place
    uint64_t block_max;      // maximum size of a block of the data object
    uint64_t read_bytes;     // size of one read from the store
    int64_t threshold_size;  // keeps this many bytes of the newest ledgers on bookies; -1: no limit
    int64_t threshold_s;     // offloads ledgers that were closed this long ago; -1: never
    int64_t lag_ms;          // from the offload to the deletion from the bookies; -1: never deletes
    bool is_anonymous;       // no credentials may be sent (places.h)
    bool bucket_in_host;     // as in struct object_store_settings; from broker.conf alone
    bool prefers_bookies;    // reads from the bookies while they have the ledger
};

// A member of the broker's layer, set if its endpoint is not from broker.conf.
#define OFFLOAD_DYNAMIC_ENDPOINT "isEndpointDynamic"

// JSON objects with the members of Pulsar's offload policy; NULL: none.
struct offload_layers {
    const json_t *topic;   // `offloadPolicies` of the topic
    const json_t *space;   // the whole record of the namespace
    const json_t *broker;  // broker.conf, under the names of the policy
    struct rt_bytes tenant;
};
// Members of a namespace's record from the time before `offload_policies`.
struct offload_old_member {
    const char *name, *member;  // of the record, and of the policy
};
extern const struct offload_old_member offload_old_members[];  // ends with a NULL name

// Returns the members that are in effect, as a new reference.
json_t *offload_layers_merge(const struct offload_layers *layers);
// Texts of `settings` are copied to the arena.
void offload_settings_read(const json_t *merged, struct rt_arena *arena,
                           struct offload_settings *settings);

// Returns the path that a fileSystemURI names, without doubled or final slashes. NULL: it is not
// an absolute path of this machine.
const char *offload_folder_path(const char *uri, struct rt_arena *arena);
// Fails with RT_EINVAL if the driver can never work with these settings.
rt_err offload_settings_check(const struct offload_settings *settings, struct rt_why *why);

// The value of managedLedgerOffloadDriver in a ledger's record, such as "AWS_S3" for "aws-s3".
// NULL: there is no such driver.
const char *offload_driver_constant(struct rt_bytes driver);

#endif
