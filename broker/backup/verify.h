// Reads everything that a backup's manifest names, and checks it as a restore would. It continues
// after damage, so that all damaged objects are reported.
//
// A partial check reads only some packs. It moves from the manifest's `verified_pack` to older
// packs, and then wraps around to the newest. So new packs never keep it from reaching the old
// ones.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_VERIFY_H
#define GEMINGA_BROKER_BACKUP_VERIFY_H

#include "broker/storage/backup/place.h"
#include "broker/storage/backup/snapshot.h"
#include "runtime/work.h"

struct backup_verify {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    const struct backup_manifest *manifest;  // still locked if the key is wrong
    bool is_partial;
    double share;  // of a partial check, which also reads some packs if this is 0
    // Called at most once for each object that is missing, damaged or archived. May be NULL.
    void (*damaged)(struct backup_verify *verify, const char *key, const char *reason);
    // Fails with RT_ECORRUPT if there was damage or the backup is incomplete, and with RT_EACCESS
    // if the key is wrong. After RT_EACCESS and other errors the check is incomplete.
    void (*done)(struct backup_verify *verify, rt_err err);
    // ----
    uint64_t total_bytes, checked_bytes, entries, nodes;
    size_t damaged_objects;
    uint64_t pack;        // that was read last; 0: none
    bool is_interrupted;  // by an error of that read
    struct rt_why why;

    struct backup_load snapshot;  // private from here
    struct rt_work work;
    rt_err snapshot_err;
    struct rt_buf pieces, plain;
    size_t next, window_end;
    uint64_t located_bytes, budget, spent;
    struct object_get get;
    struct rt_arena arena;
};
void backup_verify_start(struct backup_verify *self);

#endif
