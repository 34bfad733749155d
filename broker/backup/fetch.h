// Reads the manifest of a backup. It may be large, so a worker decodes it.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_FETCH_H
#define GEMINGA_BROKER_BACKUP_FETCH_H

#include "broker/storage/backup/place.h"
#include "runtime/work.h"

struct backup_fetch {
    const struct backup_object *object;  // borrowed until done
    const struct backup_key *key;        // the operator's: unlocks the manifest if it can; or NULL
    // Errors are those of the store, and those of backup_manifest_decode_checked.
    void (*done)(struct backup_fetch *fetch, rt_err err);
    // ----
    struct backup_manifest manifest;
    struct rt_arena arena;  // has the manifest until the next fetch; the caller frees it
    struct rt_why why;
    struct backup_load load;  // private from here
    struct rt_work work;
    rt_err err;
};
void backup_fetch(const struct backup_place *place, struct backup_fetch *fetch);

#endif
