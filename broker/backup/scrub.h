// Finds the packs that a new backup must not rely on: those listed as archived, and those that fail
// a partial check (verify.h) of the previous backup. The checked fraction grows with the time since
// that backup, so that all packs are read within a month.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_SCRUB_H
#define GEMINGA_BROKER_BACKUP_SCRUB_H

#include "broker/backup/verify.h"

struct backup_scrub {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    const struct backup_manifest *base;  // unlocked
    bool is_checkpoint;                  // then pruning may have deleted packs that it names
    const struct backup_listing *packs;  // its arena gets the result
    uint64_t now_ms;
    void (*done)(struct backup_scrub *scrub);
    // ----
    bool *is_unusable;       // for each of `packs`
    uint64_t verified_pack;  // for the next manifest
    struct rt_why warning;   // "": all packs can be used

    size_t found;  // private from here
    struct backup_verify verify;
};
void backup_scrub_start(struct backup_scrub *self);

#endif
