// The role of a cluster in a pair, as it is stored in the metadata and told to the partner. Pure.
//
//   unpaired -> primary <-> stopping -> following -> promoting -> primary
//               primary, stopping, promoting -> fenced -> following
//
// A switch and a promotion raise the epoch, and a cluster that hears a higher one serves no more.
//
// All records of the pair are below STANDBY_RECORDS, and so in no cut and in no backup:
//
//   role        this struct as JSON. Only the leader writes it; an unpaired cluster has none
//   leader      ephemeral: "ID URL" of the broker that ships or follows
//   serving/ID  ephemeral: the broker serves clients, or is about to
//   journal/N   parts of the last cuts (changes.h)
//   fork/N      after a forced promotion: what an export needs of its cut (export.h)
#ifndef GEMINGA_BROKER_STANDBY_ROLE_H
#define GEMINGA_BROKER_STANDBY_ROLE_H

#include "broker/backup/records.h"
#include "runtime/json/json.h"

#define STANDBY_RECORDS BACKUP_RECORDS "/standby"
#define STANDBY_ROLE_PATH STANDBY_RECORDS "/role"
#define STANDBY_LEADER_PATH STANDBY_RECORDS "/leader"
#define STANDBY_SERVING_PATH STANDBY_RECORDS "/serving"
#define STANDBY_JOURNAL_PATH STANDBY_RECORDS "/journal"
#define STANDBY_FORK_PATH STANDBY_RECORDS "/fork"

enum standby_state {
    STANDBY_UNPAIRED,
    STANDBY_PRIMARY,
    STANDBY_STOPPING,  // for a switch: the brokers close, then the last cut is shipped
    STANDBY_FOLLOWING,
    STANDBY_PROMOTING,
    STANDBY_FENCED
};
const char *standby_state_name(enum standby_state state);

enum { STANDBY_URL_SIZE = 512, STANDBY_NAME_SIZE = 128 };

struct standby_cut {
    int64_t number;       // 0: none
    int64_t wall_ms;      // by the primary's clock: the cut has all that was confirmed before
    int64_t local_ms;     // the same moment by this cluster's clock
    int64_t zxid;         // a ledger whose node the primary created later has no entry in the cut
    int64_t next_ledger;  // above the id of each ledger in the cut
    bool holds_custody;   // the primary may change its objects (broker/storage/offload/custody.h)
    char instance[STANDBY_NAME_SIZE];  // of the primary's ledgers
};

struct standby_role {
    enum standby_state state;
    int64_t pair;  // random, and the same in both clusters
    int64_t epoch;
    char partner_url[STANDBY_URL_SIZE];  // "": a standby that has no primary yet
    // On a primary, the number of the last cut offered. On a standby, the last cut of which it
    // stored anything. A primary with a lower number than its standby has lost history.
    int64_t last_cut;
    struct standby_cut complete;  // the last cut that the standby has whole
    // ---- Of a primary.
    bool is_partner_away;  // so brokers may start without asking it
    int64_t deadline_ms;   // of a switch
    // ---- Of a standby. The journal has the parts from `journal_first` up to but excluding
    // `journal_next`. Parts from `journal_last` on may not have been applied.
    int64_t journal_first, journal_last, journal_next;
    int64_t handover_cut;  // the number of the cut at which this cluster last handed over
    bool is_forced;        // the promotion does not follow a handover
    bool is_prepared;      // the changes that the promotion makes are in the journal
    // ---- Of the last forced promotion: its cut, and the first ledger id after it.
    int64_t fork_ms, fork_zxid, fork_ledger;
};

json_t *standby_role_json(const struct standby_role *role);
// Fails with RT_ECORRUPT, and leaves `role` unchanged, if the value is malformed.
rt_err standby_role_read(const json_t *value, struct standby_role *role);
rt_err standby_role_decode(struct rt_bytes bytes, struct standby_role *role);

// Whether a cluster of the pair was promoted after `epoch`. A pairing begins with epoch 1.
static inline bool standby_role_is_promoted_since(const struct standby_role *role, int64_t epoch) {
    return role->epoch > 1 && role->epoch != epoch;
}

#endif
