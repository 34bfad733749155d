// The copy of a mirror (mirror.h): its records, and the session that keeps them current.
//
// One persistent watch announces changes, and each announced record is fetched. That watch misses
// the changes that are made while there is no connection, so each new connection begins with a scan
// of all records. Replies come in the order of the requests, so a record never goes back in time.
//
// Loop: the one given.
#ifndef GEMINGA_META_CLIENT_MIRROR_COPY_H
#define GEMINGA_META_CLIENT_MIRROR_COPY_H

#include "meta/client/mirror.h"
#include "meta/client/session.h"
#include "meta/client/watches.h"
#include "runtime/hash.h"

struct mirror_copy;

// One read of a record from the service.
struct mirror_fetch {
    struct rt_list waiting;  // for the owner of the copy; see `fetched`

    struct mirror_copy *copy;  // private from here
    struct mirror_node *node;
    struct meta_record_op op;
    struct rt_arena arena;
    bool is_of_scan;
};

// A path in the copy. If its record does not exist, the node is kept only while it is being fetched
// or has children.
struct mirror_node {
    UT_hash_handle hh;
    struct mirror_node *parent;
    struct rt_list children, sibling;
    struct rt_list unscanned;  // in the queue of the scan
    // The latest fetches that readers have to wait for: of this node, and of one of its children.
    struct mirror_fetch *fetch, *child_fetch;
    unsigned fetch_count;
    unsigned scan;  // number of the last scan that has found the node
    bool exists;
    bool is_announced;  // a change was reported, and is not fetched yet
    rt_err err;         // the record exists and cannot be read
    int32_t version;
    int64_t made_ms, made_zxid;
    struct rt_buf data;
    size_t path_size;
    uint8_t path[];
};

struct mirror_copy {
    // The owner sets these two before mirror_copy_open. `fetched` is called when the result of a
    // fetch is in the copy, or `err` says why not; it empties fetch->waiting.
    void (*fetched)(struct mirror_copy *copy, struct mirror_fetch *fetch, rt_err err);
    void (*scanned)(struct mirror_copy *copy);

    struct meta_records *records;        // of the service itself
    struct meta_client_watches watches;  // of the mirror's readers
    bool was_scanned;                    // a scan was complete at some time
    bool is_scanned;                     // the scan of this connection is complete

    struct rt_loop *loop;  // private from here
    struct meta_mirror_options options;
    struct meta_session_chain session;
    struct mirror_node *nodes;
    struct meta_client_watch changes;
    struct meta_client_op watching;
    struct rt_list unscanned;
    struct rt_timer retry;
    unsigned scan, scan_fetch_count, fetch_count;
    bool is_asking_watch, is_scanning;
    struct rt_task records_closed, session_closed, *closed;
    unsigned closing_count;
};

rt_err mirror_copy_open(struct mirror_copy *copy, struct rt_loop *loop,
                        const struct meta_mirror_options *options, struct rt_why *why);
// Fetches end with RT_ECANCELED before `closed` is deferred.
void mirror_copy_close(struct mirror_copy *copy, struct rt_task *closed);

const struct mirror_node *mirror_copy_find(const struct mirror_copy *copy, struct rt_bytes path);
// Fetches the record at a valid path. `has_changed`: the copy is known to be outdated, so later
// readers of the record and of its parent's list wait for this fetch.
struct mirror_fetch *mirror_copy_fetch(struct mirror_copy *copy, struct rt_bytes path,
                                       bool has_changed);

#endif
