// Plans a backup from a cut and the previous backup: finds the ledgers and their ends, the entries
// that the backup place lacks, and the bytes of the snapshot. No I/O, so it runs on a worker.
#ifndef GEMINGA_BROKER_BACKUP_PLAN_H
#define GEMINGA_BROKER_BACKUP_PLAN_H

#include "bookie/client/cut.h"
#include "broker/backup/cut.h"
#include "broker/storage/backup/place.h"
#include "broker/storage/backup/snapshot.h"
#include "proto/pulsar/managed_ledger.h"

// A ledger of which something has to be uploaded.
struct backup_job {
    struct backup_ledger *ledger;  // has the pieces that the place has already
    struct ledger_cut_end end;
    // The ledger is open, and no broker of this cluster writes it or will recover it. The backup
    // takes what the bookies confirm.
    bool lacks_end;
    bool is_stray;             // then later entries may have been confirmed, too
    struct rt_bytes metadata;  // encoded; empty: the ledger is only offloaded
    int32_t version;
    const struct proto_ml_ledger *offloaded;  // NULL: there is no complete copy in object storage
    const char *topic;                        // the managed ledger that has `offloaded`
};

// An open ledger of this cluster that no broker writes. Its end is known only after a recovery,
// which also fences a broker that has lost its session.
struct backup_stray {
    int64_t id;
    struct rt_bytes password;
};

struct backup_plan {
    // Set by the caller, who zeroes all others.
    struct backup_cut *cut;
    struct rt_bytes store_id;            // of broker/storage/log/origin.h
    const struct backup_manifest *base;  // the backup before; NULL: none. Borrowed by `ledgers`.
    const struct backup_listing *packs;  // of the instance
    const bool *is_unusable;             // for each of `packs`, if there is a base
    const struct backup_key *key;        // of backups (key.h), which is also that of the base
    uint8_t salt[BACKUP_SALT_SIZE];
    const char *instance;
    uint64_t id;
    bool takes_strays;  // their recovery has failed, so they are taken as they are and cut short
    // ---- A list of struct backup_stray. If it is not empty, the other results are missing, and
    // another cut is needed.
    struct rt_buf strays;
    struct backup_ledger *ledgers;  // ascending
    size_t ledger_count;
    struct rt_buf jobs;  // struct backup_job
    // For each of `packs`: whether so little of it is still needed that this is copied to a new
    // pack.
    bool *is_sparse;
    uint64_t new_bytes;   // payload that the place lacks
    bool reads_objects;   // of offloaded ledgers
    uint64_t lost_lists;  // as in the manifest
    struct rt_why loss;   // names the first of them
    struct rt_why damage;  // names the first ledger that is cut short for its damaged metadata
    struct backup_snapshot_writer snapshot;
    struct rt_arena arena;
};

// Fails with RT_EUNSUPPORTED if the ledgers' layout is not supported.
rt_err backup_plan_make(struct backup_plan *plan, struct rt_why *why);
void backup_plan_fini(struct backup_plan *plan);

#endif
