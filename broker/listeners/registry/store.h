// The registry of one namespace: its records in the namespace's folder, and a copy in memory.
//
// Any broker writes. Each write also replaces the record "head" at the version that its decision
// saw, so the writes of all brokers have one order, and none is made on an outdated model.
//
// Loop: the broker's first. No callback runs within a function of this header.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_STORE_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_STORE_H

#include "broker/listeners/registry/model.h"
#include "broker/service/documents/folder.h"
#include "runtime/arena.h"
#include "runtime/hash.h"

struct registry_stores {
    struct broker_service *service;
    struct registry_store *items;  // uthash by namespace
};

struct registry_store {
    struct registry_model model;
    bool is_loaded;  // the model has been complete once
    // Valid while a writer has the turn. A registry that has imported another one does not count as
    // alone.
    struct broker_cluster_place place;
    // Called for each changed record once the store is loaded. May be NULL.
    void (*changed)(void *observer, const char *key);
    void *observer;

    struct registry_stores *all;  // private from here
    UT_hash_handle hh;
    unsigned refs;
    struct broker_folder *folder;
    struct rt_list syncs, turns;
    struct registry_wait *turn;  // NULL: no call has the turn
    struct broker_place_query query;
    int32_t head_version, base_version;  // -1: there is no head
    uint64_t turn_ticket;                // 0: the turn awaits no sync
    json_int_t head_token, token;        // `token` 0: no write of this turn is in doubt
    bool has_imported;                   // as the head says
    int32_t tried_version;               // of the head, by the last write
    unsigned futile_writes;              // of this turn, which no other write has prevented
    struct broker_folder_write write;
    bool is_writing;
    struct rt_arena arena;  // of the write
    char space[];
};

bool registry_space_is_valid(const char *space);
// `space` is a valid "tenant/namespace". A store with records stays open until all stores are
// closed.
struct registry_store *registry_store_hold(struct registry_stores *all, const char *space);
void registry_store_release(struct registry_store *store);
void registry_stores_close(struct registry_stores *all);  // each was released

struct registry_wait {  // zeroed at first, but for the functions
    // After registry_store_await_write_turn, RT_ENOTFOUND means that the namespace does not exist.
    void (*ready)(struct registry_wait *wait, rt_err err);
    void (*written)(struct registry_wait *wait, rt_err err);  // after an error nothing was written
    struct registry_store *store;  // private from here; NULL: it does not wait
    struct rt_list link;
    uint64_t ticket;
};
// Calls `ready` when the model has every change that was made before. It waits while the metadata
// service is away.
void registry_store_sync(struct registry_store *store, struct registry_wait *wait);
// Like registry_store_sync for a writer, which then has the turn until it leaves.
void registry_store_await_write_turn(struct registry_store *store, struct registry_wait *wait);
// Takes over `changes`, which maps each key to a new record or null. All are made or none. If
// another broker wrote first, `ready` is called again instead of `written`.
void registry_store_write(struct registry_wait *wait, json_t *changes);
// Nothing is called any more; a write may still be made. Harmless if it does not wait.
void registry_store_leave(struct registry_wait *wait);

#endif
