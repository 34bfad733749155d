// Reads everything that the manifest of a backup names, and checks it as a restore would. It goes
// on after damage, so that all damaged objects are named.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_VERIFY_H
#define GEMINGA_BROKER_BACKUP_VERIFY_H

#include "broker/storage/backup/place.h"
#include "broker/storage/backup/snapshot.h"

struct backup_verify {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    const struct backup_manifest *manifest;
    const struct backup_key *key;
    // Called at most once for each object that is missing or damaged.
    void (*damaged)(struct backup_verify *verify, const char *key, const char *reason);
    // RT_ECORRUPT: there was damage, or the backup is incomplete. RT_EACCESS: the key is wrong.
    // After this and other errors the check is incomplete.
    void (*done)(struct backup_verify *verify, rt_err err);
    // ----
    uint64_t total_bytes, checked_bytes, entries, nodes;
    size_t damaged_objects;
    struct rt_why why;

    struct backup_load snapshot;  // private from here
    struct rt_buf pieces;
    size_t next, window_end;
    struct object_get get;
    struct rt_arena arena;
};
void backup_verify_start(struct backup_verify *self);

#endif
