// Lists a cluster's objects at the backup place (a bucket or folder), and reads the base of the
// next backup: the checkpoint of an unfinished backup, or else the last manifest.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_BASE_H
#define GEMINGA_BROKER_BACKUP_BASE_H

#include "broker/backup/fetch.h"

struct backup_base {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    const char *instance;
    const struct backup_key *key;  // the operator's
    struct rt_arena *arena;        // for the listings
    void (*done)(struct backup_base *base, rt_err err);
    // ----
    struct backup_listing manifests, packs;
    uint64_t next_id;                        // is above the id of each listed backup
    const struct backup_manifest *manifest;  // NULL: there is none, or it cannot be read
    bool is_checkpoint;
    bool is_reusable;  // its pieces are sealed with this key
    struct rt_why why;

    struct backup_listing checkpoints;  // private from here
    struct backup_fetch fetch;
};
void backup_base_find(struct backup_base *self);
// Returns an upper bound for the id of the newest complete backup.
uint64_t backup_base_last_complete_id(const struct backup_base *self);
void backup_base_fini(struct backup_base *self);

#endif
