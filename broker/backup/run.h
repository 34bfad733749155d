// One backup, from its pin to the pruning after its manifest.
//
//   pin, custody, list the place, read the last manifest or checkpoint, [prune what failed runs
//   have left], scrub, cut, plan, [recover strays and cut again], upload, snapshot, manifest, prune
//
// A run that finds the place full prunes, too, so that the next one may fit.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_BACKUP_RUN_H
#define GEMINGA_BROKER_BACKUP_RUN_H

#include "broker/backup/cut.h"
#include "broker/backup/prune.h"
#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/storage/backup/snapshot.h"
#include "broker/storage/storage.h"

struct backup_run;

// The broker that runs backups. All is borrowed.
struct backup_host {
    struct broker_storage *storage;
    struct topic_policies *policies;  // may be NULL
    const struct rt_bytes *store_id;  // of broker/storage/log/origin.h
    const char *broker, *cluster, *release;
    // The start time of a standalone server, or 0. Older ephemeral records were left by a killed
    // process, which may have had another broker id.
    int64_t alone_since_ms;
    // See struct backup_cut. If set, the run recovers no ledger.
    rt_err (*derive)(struct backup_cut *cut);
    // Called when a cut has been taken, before any of its ledgers is read. May be NULL.
    void (*has_cut)(struct backup_host *host, const struct backup_cut *cut);
    // Called when the run has the pin, so that its progress is visible. May be NULL.
    void (*pinned)(struct backup_host *host);
    // Called when the run is over, while it still has its pin. `result` is as from
    // backup_run_describe, and borrowed. RT_ENOTFOUND with an id in the result means that the
    // backup is stored, but incomplete.
    void (*ended)(struct backup_host *host, rt_err err, json_t *result);
};

struct backup_run_options {
    const char *url;
    const char *key_id, *key_secret;  // of the place; NULL: those of the environment
    struct backup_key key;
    struct backup_keeping keeping;
    uint64_t bytes_per_s;
    // If set, a folder without a store's marker counts as a share that is not mounted.
    bool needs_mark;
};

// Starts a backup, and copies the options. Fails with RT_EINVAL if the URL is invalid.
rt_err backup_run_start(struct backup_host *host, const struct backup_run_options *options,
                        struct backup_run **run, struct rt_why *why);
// Returns a new reference to the run's state, in the format of broker/backup/README.md, "The admin
// API".
json_t *backup_run_describe(const struct backup_run *self);
// `ended` follows soon, unless it has been called.
void backup_run_cancel(struct backup_run *self, const char *reason);
// After `ended`: gives up the pin, frees the run and defers `closed`.
void backup_run_close(struct backup_run *self, struct rt_task *closed);

#endif
