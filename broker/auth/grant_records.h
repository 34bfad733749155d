// Caches the parsed records of tenants and namespaces for permission checks. A namespace's record
// holds the grants of all its topics, so parsing it for each check would make checks slower with
// every grant.
//
// The caller always asks the metadata service for the current version, so the cache never delays a
// revocation. Loop: each has its own cache.
#ifndef GEMINGA_BROKER_AUTH_GRANT_RECORDS_H
#define GEMINGA_BROKER_AUTH_GRANT_RECORDS_H

#include "meta/client/records.h"
#include "runtime/json/json.h"

struct grant_record;

// Zeroed: empty.
struct broker_grant_records {
    struct grant_record *items;  // by path; the least recently used comes first
    size_t bytes;                // of the records' texts
};

bool broker_grant_records_have(const struct broker_grant_records *records, const char *path);
// Returns a new reference to the record if the cache has the version that `op` found, else NULL.
json_t *broker_grant_records_find(struct broker_grant_records *records, const char *path,
                                  const struct meta_record_op *op);
// Keeps a reference to `record`, which was parsed from what `op` has read.
void broker_grant_records_keep(struct broker_grant_records *records, const char *path,
                               const struct meta_record_op *op, json_t *record);
void broker_grant_records_fini(struct broker_grant_records *records);

struct broker_auth;
struct broker_grant_records *broker_auth_grant_records(
    const struct broker_auth *auth);  // the loop's

#endif
