// The object storage of one loop: its stores, which are opened when they are first needed, a
// limited number of uploads at a time, and a cache for reads. Topics, uploads and reads share it.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_STORAGE_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_STORAGE_H

#include "broker/storage/objects/control.h"
#include "broker/storage/offload/cache.h"
#include "broker/storage/offload/places.h"
#include "proto/pulsar/managed_ledger.h"
#include "runtime/log.h"

struct meta_records;
struct offload_custody;
struct offload_guard;
struct offload_settings_item;
struct offload_store;

// Waits for one of the loop's upload slots.
struct offload_turn {
    void (*begin)(struct offload_turn *turn);
    struct rt_list link;  // private
    struct rt_task task;
    bool has_place;
};

// Work that no topic waits for, such as a deletion that is tried again.
struct offload_leftover {
    void (*stop)(struct offload_leftover *leftover);  // the storage is being closed
    struct rt_list link;
};

struct offload_counts {
    uint64_t uploaded_bytes, uploads, upload_errors, write_errors;
    uint64_t read_bytes, read_errors;
    uint64_t deleted, delete_errors, deferred;
};

struct offload_storage {
    struct rt_loop *loop;
    char *cluster, *version;          // for the metadata of objects
    struct meta_records *records;     // has the identities (identities.h); NULL: there are none
    char *instance_path;              // of the cluster's
    struct offload_custody *custody;  // custody.h; NULL without `records`
    struct offload_guard *guard;      // pin.h; NULL: none
    struct offload_cache cache;
    struct offload_counts counts;
    struct rt_log_limit log;  // for errors of reads and deletions
    unsigned uploads_max;     // private from here
    unsigned uploading;
    struct rt_list waiting;        // struct offload_turn
    json_t *broker;                // broker.conf
    json_t *formers;               // array of its earlier values, newest first; may be NULL
    struct offload_places places;  // its lists are in `lists`
    struct rt_arena lists;
    struct offload_settings_item *items;  // settings in use, once each
    struct offload_store *stores;
    struct rt_list leftovers;  // struct offload_leftover
    unsigned leftover_count, holds;
    unsigned closing;  // stores that are being closed
    struct rt_task *closed;
    struct rt_timer grace;    // while closing: ends the wait for stores that do nothing
    uint64_t deleted_before;  // counts.deleted when it was armed
    bool is_given_up;
};

struct offload_storage *offload_storage_open(struct rt_loop *loop);
// Call it after all topics are closed. Closing waits until all references are dropped, but not for
// a store that does not respond.
void offload_storage_close(struct offload_storage *storage, struct rt_task *closed);
void offload_storage_hold(struct offload_storage *storage);
void offload_storage_drop(struct offload_storage *storage);

struct offload_limits {
    const char *cluster, *version;
    unsigned uploads_max;  // at a time
    size_t cache_bytes;
};
// Takes over the reference to `broker`: see struct offload_layers.
void offload_storage_configure(struct offload_storage *storage, const struct offload_limits *limits,
                               json_t *broker);
// Called when dynamic options have changed the broker's layer. Takes over both references. Settings
// and stores that are in use stay valid.
void offload_storage_move(struct offload_storage *storage, json_t *broker, json_t *formers);

// Tells the storage where the identities are stored. `ledgers` is the path of the ledgers'
// metadata.
void offload_storage_identify(struct offload_storage *storage, struct meta_records *records,
                              const char *ledgers);
// Sets the lists of permitted locations, which it copies. They apply to everything that begins from
// now on.
void offload_storage_set_places(struct offload_storage *storage,
                                const struct offload_places *places);
// offload_places_check with the lists of the storage.
rt_err offload_storage_permits(const struct offload_storage *storage,
                               const struct offload_settings *settings, struct rt_why *why);

// Returns the settings of a topic. `layers->broker` is ignored. Equal settings share one pointer,
// which is valid until the storage is closed.
const struct offload_settings *offload_settings_of(struct offload_storage *storage,
                                                   const struct offload_layers *layers);

// Borrows the texts.
struct object_store_settings offload_store_settings(const struct offload_settings *settings);
// Returns the store that new ledgers go to. Fails with RT_EACCESS if the operator does not permit
// it.
rt_err offload_store_for(struct offload_storage *storage, const struct offload_settings *settings,
                         struct object_mark mark, struct object_store **store, struct rt_why *why);
// Returns the store with these settings, for reads and deletions. The caller has checked them.
rt_err offload_store_at(struct offload_storage *storage, const struct offload_settings *settings,
                        struct object_mark mark, struct object_store **store, struct rt_why *why);

// Calls turn->begin, later, when the upload may start.
void offload_turn_wait(struct offload_storage *storage, struct offload_turn *turn);
void offload_turn_end(struct offload_storage *storage, struct offload_turn *turn);  // or gives up

#endif
