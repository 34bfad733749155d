// Deletes the backups that are no longer kept, and what failed backups have left.
//
// An object is deleted only if it was listed while the caller had the pin, so a run that has lost
// its pin deletes nothing that a later run has written. The packs of the last failed backup stay,
// since it may still write a checkpoint that names them.
//
// - A manifest that cannot be deleted, as in a locked bucket, counts as kept.
// - A manifest that the listing omits is asked for before a snapshot or pack of its backup goes.
// - Nothing is deleted while the roster of manifests lags, since a listing may omit later ones.
// - A kept manifest that cannot be read keeps all packs up to its id, since it names no later one.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_BACKUP_PRUNE_H
#define GEMINGA_BROKER_BACKUP_PRUNE_H

#include "broker/backup/fetch.h"

struct backup_keeping {
    unsigned newest;  // at least 1
    unsigned days;    // the first backup of each of the last days that have one
};
// Sets `is_kept` for each of the manifests of one instance. Pure.
void backup_keeping_mark_kept(struct backup_keeping keeping, const struct backup_listing *manifests,
                              bool *is_kept);
bool backup_keeping_has_surplus(struct backup_keeping keeping,
                                const struct backup_listing *manifests);

struct backup_prune {
    // Set by the caller, who zeroes all others.
    const struct backup_place *place;
    const char *instance;
    struct backup_keeping keeping;
    // The newest manifest or checkpoint, or NULL. It is kept, and so are its packs.
    const struct backup_manifest *newest;
    uint64_t spared_up_to, fallback, last_whole;  // ids of backups that stay in any case
    bool spares_whole;  // only manifests go that are read and found incomplete
    // The id of a backup that found the place full, or 0. It counts as the last failed backup even
    // if it wrote no pack. Otherwise an earlier failed backup's packs would be kept, and could fill
    // the place for ever.
    uint64_t failed;
    uint64_t now_ms;
    // Asks the caller whether the pruning may still delete. The caller replies with
    // backup_prune_continue.
    void (*confirm)(struct backup_prune *prune);
    // The first error is reported, even if the pruning went on after it.
    void (*done)(struct backup_prune *prune, rt_err err);
    // ----
    size_t deleted_backups;
    struct rt_why why;

    struct rt_arena arena;  // private from here
    struct backup_listing lists[6];
    unsigned list_count;
    rt_err err;
    bool *is_kept;      // for each manifest
    bool *is_named[2];  // for each unfinished upload, and for each pack
    size_t unnamed;
    struct rt_buf ids;  // uint64_t: backups of which any object is listed; the next one is the last
    struct backup_object manifest;
    struct backup_fetch fetch;
    struct rt_work work;
    struct rt_buf doomed;  // const struct backup_object *
    size_t next_doomed;
    struct object_delete delete;
    void (*deleted)(struct backup_prune *prune);
};

void backup_prune_start(struct backup_prune *self);
void backup_prune_continue(struct backup_prune *self, rt_err err);  // an error ends the pruning

#endif
