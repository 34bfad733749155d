// A checkpoint lets the next backup go on where a failed or killed one has stopped. It has the
// format of a manifest, and lists the pieces that the place has so far. No restore reads it.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_CHECKPOINT_H
#define GEMINGA_BROKER_BACKUP_CHECKPOINT_H

#include "broker/storage/backup/place.h"
#include "runtime/work.h"

struct backup_checkpoint {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    struct backup_manifest manifest;
    struct rt_arena arena;  // for what the manifest needs; is freed before `done`
    unsigned waits;         // the number of packs that it names and that are not stored yet
    // Reports no error, because a failure only costs the next backup some work.
    void (*done)(struct backup_checkpoint *checkpoint);
    // ----
    size_t size;  // of the object

    struct rt_buf bytes;  // private from here
    struct rt_work work;
    struct backup_save save;
    bool is_given_up, is_too_large;
};

void backup_checkpoint_start(struct backup_checkpoint *self);
// Called when one of the packs is stored or has failed. `done` may be called at once.
void backup_checkpoint_pack_ended(struct backup_checkpoint *self, rt_err err);

#endif
