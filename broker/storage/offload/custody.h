// Custody: whether this cluster may change the objects that its metadata names. A copy of a cluster
// names the same objects as the original, so only one of them may delete, offload and take backups.
//
// The holder of the custody writes a CLAIM object to its stores. It renews its claims at each start
// and every minute, so that they soon differ from what a snapshot of its disks knows
// (custody_record.h). A RIVAL is another cluster that has continued from the same metadata.
//
// A cluster is a COPY if `geminga restore` has made it, or if a store has a rival's claim. It is in
// DOUBT if its metadata has moved: it may be a copy whose original is stopped. `geminga restore
// adopt` ends both states. A cluster in doubt writes no claim, so the original keeps the custody
// whenever it starts again.
//
// A snapshot that starts before the next renewal looks like the restarted original. So after a
// start a cluster deletes nothing until it is PROVEN: it has watched a store for two and a half
// renewal intervals without seeing a rival. A proven cluster overwrites the claim of an unproven
// rival, which becomes a copy. If neither is proven, both become copies. A standalone stays proven
// while its directory stays on the same device of the same running kernel.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_H

#include "broker/storage/offload/storage.h"

// The record, in the cluster's own metadata store.
#define OFFLOAD_CUSTODY_PATH "/admin/custody"
// In a standalone's `home` text, this precedes the mount number from rt_file_mount_now.
#define OFFLOAD_HOME_MOUNT "/mount="
// The key of a claim is this prefix and the lineage of the cluster.
#define OFFLOAD_CLAIM_PREFIX "geminga-claim-"

enum offload_custody_state {
    OFFLOAD_CUSTODY_UNREAD,  // for a moment after the start
    OFFLOAD_CUSTODY_HELD,
    OFFLOAD_CUSTODY_DOUBT,  // changes no object, and sends other clusters only its topics' entries
    OFFLOAD_CUSTODY_COPY    // changes no object, and sends nothing to other clusters
};
// The state as last read. Use offload_custody_ask before changing objects.
enum offload_custody_state offload_custody_state(const struct offload_storage *storage);
// Whether the custody state is DOUBT or COPY. If so, the reason is a human-readable clause,
// otherwise "".
bool offload_custody_is_denied(const struct offload_storage *storage);
const char *offload_custody_reason(const struct offload_storage *storage);
// Whether the cluster has started a short time ago, and is not proven yet.
bool offload_custody_is_watching(const struct offload_storage *storage);
// When `geminga restore adopt` last ran, in ms since 1970. 0: never.
int64_t offload_custody_adopted_ms(const struct offload_storage *storage);
// When `geminga restore finish` ran after the last adoption; 0: it has not.
int64_t offload_custody_finished_ms(const struct offload_storage *storage);
// For `geminga restore finish`: changes the record, which the caller stores. Returns false if there
// was no adoption.
bool offload_custody_finish(const struct offload_storage *storage, json_t *record);
// Whether this cluster has taken the place of the one with this instance id.
bool offload_custody_inherits(const struct offload_storage *storage, struct rt_bytes instance);
// Notes in the record that ledgers are borrowed (routes.h) from the cluster `instance`. Call it
// before the first one. Pure.
void offload_custody_record_borrowing(json_t *record, const char *instance);

// A watch is notified when the state has changed. It ends with rt_list_remove(&watch->link).
struct offload_custody_watch {
    void (*changed)(struct offload_custody_watch *watch);
    struct rt_list link;
};
void offload_custody_watch(struct offload_storage *storage, struct offload_custody_watch *watch);

// Asks whether objects in `store` may be written and deleted now; RT_OK means yes. Fails with
// RT_ELOCKED if the cluster is a copy or in doubt, and with RT_EBUSY if it is not proven yet and
// the caller `deletes`. After any other error the answer is not known. Holds a reference to the
// storage.
struct offload_custody_ask {
    // Set by the caller. The store stays open until done.
    struct offload_storage *storage;
    struct object_store *store;
    const char *prefix;  // of the claim's key, borrowed until done; NULL: none
    bool deletes;
    void (*done)(struct offload_custody_ask *ask, rt_err err);
    // ----
    struct rt_why why;    // for people
    bool knows_claim;     // the store has shown its claim, or said that it has none
    struct rt_list link;  // private
};
void offload_custody_ask(struct offload_custody_ask *ask);
// Checks the custody of a store now and every minute. The store is one of the storage's own
// (storage.h).
void offload_custody_follow(struct offload_storage *storage, struct object_store *store);
// Like offload_custody_follow, for a location that the operator has named, such as that of backups.
// Copies all arguments.
void offload_custody_follow_place(struct offload_storage *storage,
                                  const struct object_store_settings *place, const char *prefix);
// Returns the store at a location that the operator has named, for a single custody request. The
// store belongs to the storage.
rt_err offload_custody_place_store(struct offload_storage *storage,
                                   const struct object_store_settings *place,
                                   struct object_store **store, struct rt_why *why);
// Declares that the cluster sends to another cluster, as its copies would, too. Creates the record
// if there is none, so that a copy with moved metadata is in doubt.
void offload_custody_share(struct offload_storage *storage);

// For `geminga restore adopt`: changes the record, which the caller stores. Unless `is_forced`,
// returns RT_EBUSY if the stores do not show that the original has been silent for some minutes.
rt_err offload_custody_adopt(const struct offload_storage *storage, json_t *record, bool is_forced,
                             struct rt_why *why);

// Begins to follow the record and the store of broker.conf, once the storage is identified and
// configured, until it is closed. Without this call the custody is always held. `home` says where
// the metadata is: the list of its servers, or a word for a standalone's data directory. Only a
// loop with `logs` logs changes of the state. Claims are renewed within `period_ms`.
void offload_custody_open(struct offload_storage *storage, const char *home, uint64_t period_ms,
                          bool logs);

// For `geminga restore`, which stores the result at OFFLOAD_CUSTODY_PATH before a broker can start.
// `record` is what the backup has at that path, or empty; `instance` is the instance id of the
// cluster that was backed up. Pure.
struct rt_bytes offload_custody_of_restored(struct rt_bytes record, struct rt_bytes instance,
                                            uint64_t now_ms, struct rt_arena *arena);

#endif
