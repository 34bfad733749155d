// Finds orphans: objects of offloaded ledgers that no topic's record names. They remain when a
// store could not delete them for days, or a broker died before such a deletion ended.
//
// An object is an orphan only if two things are certain. Its own metadata names a topic and this
// cluster (by name and identity, since names repeat). And that topic's record, read after a sync,
// lacks the attempt that wrote the object. A record names an attempt before its first byte is
// uploaded, and never again once it has dropped it, so an orphan stays an orphan. After any error
// the object is kept.
//
// If a cluster has lost its metadata, the new metadata names none of its objects. So orphans that
// are older than the metadata are kept, too, unless the caller overrides that. So are objects
// without an identity, which Pulsar and earlier releases wrote.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_SCAN_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_SCAN_H

#include "broker/storage/log/managed.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/identities.h"

enum offload_scan_status {
    OFFLOAD_SCAN_UNKNOWN,        // of another cluster or program, or an error: see `reason`
    OFFLOAD_SCAN_NAMED,          // part of a topic
    OFFLOAD_SCAN_UNFINISHED,     // the record names the attempt, which is not complete
    OFFLOAD_SCAN_NO_LEDGER,      // orphan: the topic does not exist, or has no such ledger
    OFFLOAD_SCAN_OTHER_ATTEMPT,  // orphan: another attempt has offloaded the ledger, or none
    OFFLOAD_SCAN_GONE            // was deleted during the scan
};

struct offload_scan_object {
    const char *key;
    uint64_t size, modified_ms;      // since 1970; 0: unknown
    int64_t ledger;                  // -1: the key is not that of an offloaded ledger
    const char *topic;               // name of the managed ledger; "": unknown
    const char *cluster, *instance;  // that wrote it; "": unknown
    enum offload_scan_status status;
    const char *reason;  // why it is unknown, or was not deleted; "": none
    bool is_deleted;
    bool awaits_standby;  // an orphan that is kept only since a standby may name it (pin.h)
};

struct offload_scan {
    // Set by the caller.
    const struct managed_context *context;
    const struct offload_settings *settings;  // with a driver
    const char *after;  // `next` of the page before, NULL: the first page; borrowed until done
    bool deletes;       // deletes orphans that are older than age_min_ms; RT_ELOCKED in a copy
    uint64_t age_min_ms;
    bool deletes_older;  // also orphans that are older than the cluster's metadata
    void (*done)(struct offload_scan *scan, rt_err err);
    // ---- One page of objects, until offload_scan_fini
    struct offload_scan_object *objects;
    size_t count;
    const char *next;  // NULL: this was the last page
    struct rt_why why;
    // Private.
    struct rt_arena arena;
    struct object_store *store;
    struct object_list list;
    struct meta_record_op root;
    uint64_t founded_ms;  // when the cluster's metadata was created
    struct offload_identities identities;
    struct offload_custody_ask custody;
    struct rt_timer deadline, again;
    size_t at;
    unsigned workers, passes;
    bool is_late, awaits_standby;
};
void offload_scan_start(struct offload_scan *scan);
void offload_scan_fini(struct offload_scan *scan);
bool offload_scan_is_orphan(const struct offload_scan_object *object);

#endif
