// Collects orphans: ledgers, offloaded objects and side logs that no record refers to. A broker
// leaves them if it dies or loses its topic between a change of a record and the creation or
// deletion of the data.
//
// A LEDGER is deleted only if all of this holds:
//   1. Its origin (broker/storage/log/origin.h) is a record in this cluster's metadata store.
//   2. That record, read after the ledger and after a sync, does not exist or does not name it.
//   3. The write that would name it can succeed no more, however slow its broker is: the record
//      does not have the version that this write replaces.
//   4. The sweep before has found the same, so an operator has an interval to undo a mistake.
//   5. After that, the store still has its identity.
// A ledger with several origins must meet rules 2 and 3 for each, and none may be a kept log.
// An error or a record that cannot be decoded keeps the ledger. Three kinds have their own rule 3:
// - A compacted ledger is in a property of its topic from before its creation until the cursor has
//   been stored. So the cursor, read after the topic, must not name it either.
// - An index of delayed messages has none: if it is named after all, it is made again from the log.
// - The first version of a schema can be named for as long as its namespace exists. A locator that
//   a slow broker has created after the end of the namespace is deleted with the ledger.
//
// OBJECTS are deleted only if a broker has stored the intent to do so
// (broker/storage/log/intent.h), and the topic's record, read after a sync, does not name them.
//
// While the log of a deleted topic is kept, no ledger, object or page of that name is deleted
// (broker/storage/log/kept/guard.h).
//
// A record names what its pages name. A page that cannot be read keeps the ledger or the objects.
//
// A PAGE is deleted if two sweeps in a row find that the topic's record does not name it and never
// can. It is the intent to delete its objects, so the objects that the topic lacks go first.
//
// A SIDE LOG is deleted if two sweeps in a row find that no property of its topic has its id. That
// property is stored before the log is created, and no id is used twice. Its ledgers follow as
// orphans.
//
// THE RECORDS OF A NAMESPACE that brokers create on first use are deleted if two sweeps in a row
// find that the namespace does not exist, and if it has no topic.
//
// The identity of a store is the creation of its /managed-ledgers, and whether the ledgers'
// metadata are on other servers. So if a cluster moves to a copy of its store and leaves the
// ledgers' metadata behind, a broker that still uses the former store takes the new ledgers for
// another cluster's.
//
// Loop: the context's. Each loop has a collector, which finds the identity for its recipes. One of
// the cluster's leader also sweeps, with one request at a time.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_ORPHANS_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_ORPHANS_H

#include "broker/features/upkeep/suspects.h"
#include "broker/records/tree_walk.h"
#include "broker/storage/log/kept/guard.h"
#include "broker/storage/log/managed.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/topic/ordinal_set.h"

enum { BROKER_ORPHANS_PAGE = 256, BROKER_STORE_ID_SIZE = 48 };

struct broker_orphan_names {
    const struct rt_bytes *items;
    size_t count;
};

struct broker_orphans {
    // Set by the caller, who zeroes all others.
    const struct managed_context *context;
    uint64_t interval_ms;  // between sweeps; 0: there are none
    // `are_remote`: the ledgers' metadata are on other servers. Restoring or copying the topics'
    // records does not change that metadata, so newer ledgers look like orphans. Such orphans are
    // only logged, unless `deletes_remote`.
    bool are_remote, deletes_remote;
    bool (*leads)(struct broker_orphans *self);

    // The store's identity, for the custom metadata of new ledgers. Its value is empty until it is
    // known.
    struct proto_ledger_custom store;

    char store_id[BROKER_STORE_ID_SIZE];  // private from here
    struct rt_timer pause;
    struct meta_record_op record;
    struct ledger_store_op op;
    struct rt_arena arena;  // for one ledger or intent
    struct broker_ledger_walk walk;
    struct broker_kept_guard guard;
    enum {
        BROKER_ORPHANS_IDLE,
        BROKER_ORPHANS_AT_RECORD,
        BROKER_ORPHANS_AT_LEDGER,
        BROKER_ORPHANS_AT_WALK
    } awaits;
    void (*swept)(struct broker_orphans *self);
    struct rt_task *closed;

    struct broker_orphan_ledgers {
        int64_t page[BROKER_ORPHANS_PAGE], id;
        size_t count, next;
        const struct proto_ledger_metadata *metadata;
        struct managed_origin origin;
        size_t origins_checked;
        const char *space;        // of a schema whose namespace may be deleted, or NULL
        int32_t locator_version;  // of that schema; -1: it has no locator
        bool is_named, is_paged;
        struct broker_ordinal_set named;  // by the topics' records that this sweep has read
        struct broker_suspects suspects;
    } ledgers;

    struct broker_orphan_objects {
        struct rt_arena listing;
        struct broker_orphan_names folders, intents;  // that are left
        struct rt_bytes folder, path;                 // of the intent
        const char *topic_path;
        struct proto_ml_info intent;
        struct rt_bytes policy;  // MANAGED_INTENT_POLICY
        bool *is_named;  // for each ledger of the intent: the topic has its objects
        void (*go_on)(struct broker_orphans *self);  // after this intent
        const struct offload_settings *settings;
        struct broker_orphan_erasure *erasure;  // NULL: none is under way
        size_t next;
        bool is_pending, has_failed, is_hopeless, lacks_namespace;
    } objects;

    struct broker_orphan_pages {
        struct rt_arena listing, folder_arena;
        struct broker_orphan_names folders, children;  // that are left
        struct rt_bytes folder;
        const char *topic_path;
        bool has_topic;
        int32_t topic_version;
        int64_t topic_made_zxid;
        struct broker_directory directory;
        enum broker_page_kind kind;  // of the child, whose path and rows are in `objects`
        uint64_t id;
        int64_t made_zxid;
        struct broker_suspects suspects;  // hashes of paths
    } pages;

    struct broker_orphan_side_logs {
        struct broker_tree_walk tree;
        struct broker_suspects suspects;  // hashes of paths
    } side_logs;

    struct broker_orphan_spaces {
        struct broker_tree_walk tree;
        size_t root, record;              // indexes of the tables in orphan_spaces.c
        const char *space;                // "/TENANT/NAMESPACE"
        struct broker_suspects suspects;  // hashes of `space`
    } spaces;
};

void broker_orphans_open(struct broker_orphans *self);
// May also be called for a collector that was never opened, which is why it takes `loop`.
void broker_orphans_close(struct broker_orphans *self, struct rt_loop *loop,
                          struct rt_task *closed);

// INTERNAL. A sweep calls `swept` when it ends. If `closed` is set, it ends after its pending
// request.
void broker_orphan_ledgers_sweep(struct broker_orphans *self);
void broker_orphan_objects_sweep(struct broker_orphans *self);
void broker_orphan_pages_sweep(struct broker_orphans *self);
void broker_orphan_side_logs_sweep(struct broker_orphans *self);
void broker_orphan_spaces_sweep(struct broker_orphans *self);
// Deletes the objects in `objects.intent` that the topic does not use, then the record
// `objects.path`.
void broker_orphan_objects_erase(struct broker_orphans *self);
void broker_orphan_objects_abandon(struct broker_orphans *self);  // waits for no object store

// Writes the identity of the store, once `record` has found BROKER_TOPICS_ROOT.
void broker_store_id_print(const struct broker_orphans *self, char id[BROKER_STORE_ID_SIZE]);
// Removes the last of the names, and returns its path.
const char *broker_orphan_path_pop(struct rt_arena *arena, struct rt_bytes parent,
                                   struct broker_orphan_names *names);
// Decodes the record of a cursor, or an intent.
rt_err broker_orphans_decode(struct broker_orphans *self, const struct proto_pb_message *message,
                             void *decoded);

#endif
