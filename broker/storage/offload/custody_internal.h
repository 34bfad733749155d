// The custody of one loop. Private to custody*.c, and to storage.c, which frees it.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_INTERNAL_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_INTERNAL_H

#include "broker/storage/offload/custody_record.h"
#include "broker/storage/offload/identities.h"

struct offload_custody {
    struct offload_storage *storage;
    struct rt_arena lasting;  // has `home` and the items of `followed`
    const char *home;
    char run[OFFLOAD_RUN_SIZE];
    int64_t period_ms, opened_ms;    // the latter by the wall clock
    uint64_t opened_ns, watched_ns;  // of the first claim that was no rival's; 0: none was read
    int64_t proof_before;            // offload_custody_proof at the start; -1: none is needed
    bool knows_proof_before;
    char lineage[OFFLOAD_ID_SIZE];     // "": not known yet
    int64_t rival_ms, rival_epoch;     // of the latest claim of a rival that was seen; 0: none
    struct rt_list rounds;             // of custody_ask.c, one for each store that is being asked
    enum offload_custody_state state;  // the others are private to custody.c
    json_t *record;                    // as last read; NULL: there is none
    int32_t version;                   // of `record`
    bool logs, is_reading, reads_again, has_noted_home;
    bool is_read, is_greeted;  // the record, and the store of broker.conf, were looked at
    bool lacks_store;          // that of broker.conf is not followed yet, or could not be opened
    bool is_shared;            // offload_custody_share
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct offload_identities identities;
    struct rt_timer retry, timeout, period;
    struct rt_list watches, followed;
    struct offload_leftover leftover;
};

static inline int64_t offload_custody_now_ms(const struct offload_custody *custody) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(custody->storage->loop)) / RT_NS_PER_MS);
}

// Returns how long a store is watched. A running rival renews its claim twice in this time.
static inline uint64_t offload_custody_watch_ns(const struct offload_custody *custody) {
    return (uint64_t)custody->period_ms * 5 / 2 * RT_NS_PER_MS;
}

// Is called with each record that was read.
static inline void offload_custody_record_seen(struct offload_custody *custody,
                                               const json_t *record) {
    if (custody->knows_proof_before) return;
    custody->knows_proof_before = true;
    custody->proof_before =
        offload_custody_needs_proof(record, custody->home) ? offload_custody_proof(record) : -1;
}

// A copy cannot renew the proof, which needs a loop's memory. So one loop's proof counts for all.
static inline bool offload_custody_is_proven(const struct offload_custody *custody,
                                             const json_t *record) {
    return custody->knows_proof_before && offload_custody_proof(record) > custody->proof_before;
}

static inline void offload_custody_free(struct offload_custody *custody) {
    json_decref(custody->record);
    rt_arena_fini(&custody->arena);
    rt_arena_fini(&custody->lasting);
    rt_free(custody);
}

// Decodes the record and returns a reference. A damaged record counts as that of a copy, until an
// adoption replaces it.
static inline json_t *offload_custody_record_of(struct rt_bytes bytes) {
    json_t *record = offload_custody_decode(bytes);
    return record ? record : json_pack("{s:{}}", "copy");
}

#endif
