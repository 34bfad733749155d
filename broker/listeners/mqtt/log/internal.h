// What the files of this folder share. Each section belongs to one file, which calls only the files
// of the sections above it.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LOG_INTERNAL_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LOG_INTERNAL_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/core/statistics.h"
#include "broker/listeners/mqtt/log/entries.h"
#include "broker/listeners/mqtt/log/payloads.h"
#include "broker/service/machines/own_log.h"

struct mqtt_log;

// BATCHES (batches.c)

// While this many batches are being stored, the next one gathers records.
enum { MQTT_BATCHES_MAX = 3 };
// An entry takes as long to replay as this many bytes do.
enum { MQTT_ENTRY_COST_BYTES = 256 };

struct mqtt_batches {
    struct rt_buf messages, records;  // of the open batch
    bool is_open;                     // something was added since the last batch was sealed
    uint64_t next_entry;              // the first of the open batch
    uint64_t checkpoint;              // as in struct mqtt_entry, for the sealed batches
    uint64_t next_checkpoint;         // the same with the open batch
    uint64_t sealed, stored;          // marks, which count batches
    struct {
        uint64_t last_entry, bytes;
    } pending[MQTT_BATCHES_MAX];  // by mark
    uint64_t pending_bytes, pending_bytes_max;
    uint64_t grown_bytes;  // what a replay would read beside the images that it applies
    uint64_t image_bytes;  // of the running pass
    uint64_t step_end;     // the `image_bytes` that fill the running step

    struct mqtt_record record;  // that is being written
    struct rt_buf body;
    struct rt_writer writer;  // without a buffer between records

    struct rt_list waiters;
    struct rt_flush flush;
};
void mqtt_batches_init(struct mqtt_log *log);
void mqtt_batches_fini(struct mqtt_log *log);
void mqtt_batches_on_entry_stored(struct mqtt_log *log, uint64_t entry);
struct mqtt_extent mqtt_batch_add_message(struct mqtt_log *log, struct rt_bytes message);
// Adds a record of MQTT_PART_LOG, whose body is a list of varints. It is not applied.
void mqtt_batch_add_log_layer_record(struct mqtt_log *log, uint8_t type, bool is_image,
                                     const uint64_t *values, size_t count);
void mqtt_batch_add_epoch_record(struct mqtt_log *log);

// THE CACHE OF A LOOP (cache.c)

struct mqtt_cached {
    struct rt_list link;  // in `unpinned`, unless it is pinned
    struct mqtt_payload *payload;
    uint8_t bytes[];
};

// Messages are evicted in a callback of their own, so the cache may exceed its limit until then.
struct mqtt_payload_cache {
    struct rt_loop *loop;
    struct rt_list unpinned;  // the least recently used one is first
    size_t bytes, bytes_max;
    struct rt_flush eviction;
};
struct mqtt_payload_cache *mqtt_cache_new(struct rt_loop *loop, size_t bytes_max);
void mqtt_cache_free(struct mqtt_payload_cache *cache);
// Returns the memory for the message, which the caller fills.
uint8_t *mqtt_cache_add(struct mqtt_payload_cache *cache, struct mqtt_payload *payload);
// These three are harmless for a payload that is not cached.
void mqtt_cache_remove(struct mqtt_payload_cache *cache, struct mqtt_payload *payload);
void mqtt_cache_pin(struct mqtt_payload *payload);
void mqtt_cache_unpin(struct mqtt_payload_cache *cache, struct mqtt_payload *payload);

// PAYLOADS (payloads.c)

struct mqtt_payloads {
    struct mqtt_payload **buckets;
    size_t bucket_count;
    uint64_t count, bytes;
    uint64_t last_number;
    struct rt_list by_place;  // in the order of the log
    struct rt_list replayed;  // from records of a replay; they lie behind all that have an image
    struct rt_list *walk;     // the next in `by_place` that gets an image; NULL: none
};
void mqtt_payloads_init(struct mqtt_log *log);
void mqtt_payloads_fini(struct mqtt_log *log);
rt_err mqtt_payloads_apply(struct mqtt_log *log, const struct mqtt_record *record);
// Frees the payloads that no part holds. Returns false if a payload lies outside of these entries.
bool mqtt_payloads_finish_replay(struct mqtt_log *log, uint64_t first, uint64_t last);
// The first entry that a payload needs, or that of the open batch.
uint64_t mqtt_payloads_first_entry(const struct mqtt_log *log);
void mqtt_payload_write_record(struct mqtt_log *log, const struct mqtt_payload *payload,
                               bool is_image);
// Copies a cached message to the end of the log. A replay learns the new place only from a later
// image.
void mqtt_payload_move(struct mqtt_log *log, struct mqtt_payload *payload);

static inline struct mqtt_payload *mqtt_payload_at(const struct rt_list *node) {
    return rt_container_of(node, struct mqtt_payload, link);
}

static inline struct mqtt_extent mqtt_payload_extent(const struct mqtt_payload *payload) {
    return (struct mqtt_extent){payload->entry, payload->offset, payload->size};
}

// LOADS (loads.c)

struct mqtt_loads {
    struct rt_list waiting, failed;  // struct mqtt_loading
    struct mqtt_round *round;        // NULL: nothing is being read
    struct rt_flush begin;
    struct rt_timer retry;
};
void mqtt_loads_init(struct mqtt_log *log);
void mqtt_loads_fini(struct mqtt_log *log);

// PASSES (passes.c)

enum mqtt_pass_phase { MQTT_PASS_NONE, MQTT_PASS_COPYING, MQTT_PASS_IMAGES, MQTT_PASS_STORING };

struct mqtt_passes {
    enum mqtt_pass_phase phase;
    struct rt_timer timer;
    struct mqtt_waiter waiter;
    uint64_t count, ended_ns;
    uint64_t image_bytes, payload_count;  // of the last complete pass
    uint64_t kept_entry;                  // the first that a replay of that pass may need
    uint64_t copied_bytes;
    bool has_more_to_copy;
    bool is_wanted;  // by a part

    // The running pass.
    struct mqtt_payload_load load;
    uint64_t copy_end;    // payloads before this entry are copied
    uint64_t copy_limit;  // the `copied_bytes` at which copying ends
    uint64_t first_entry, first_needed_entry;
    uint64_t last_number;   // of the payloads that need an image
    uint64_t grown_before;  // `grown_bytes` at `first_entry`
    unsigned part;
    bool has_part_begun;
};
void mqtt_passes_init(struct mqtt_log *log);
void mqtt_passes_cancel(struct mqtt_log *log);
void mqtt_passes_start(struct mqtt_log *log);
void mqtt_passes_on_entry_stored(struct mqtt_log *log);

// THE REPLAY (replay.c)

struct mqtt_replay {
    uint64_t next_entry, bytes;
    uint64_t cut_entry;     // the last entry from before a recovery
    bool is_behind_cut;     // the entry that is being replayed
    struct rt_buf records;  // of a batch whose last entry has not come
    bool is_in_batch;
    bool is_in_pass;       // the one with which the replay has begun
    unsigned begun_parts;  // a bit for each part whose first step in that pass has come
    struct mqtt_waiter life;
};
void mqtt_replay_start(struct mqtt_log *log);

// A SHARD WITH ITS LOG (shard.c)

struct mqtt_log {
    struct mqtt_shard shard;
    struct broker_machine *machine;
    struct mqtt_batches batches;
    struct mqtt_payloads payloads;
    struct mqtt_loads loads;
    struct mqtt_passes passes;
    struct mqtt_replay replay;
    struct rt_list answers;   // that wait for their mark
    uint64_t reported_bytes;  // its share of MQTT_STATISTIC_LOG_BYTES
};

static inline struct mqtt_log *mqtt_log_of(const struct mqtt_shard *shard) {
    return rt_container_of(shard, struct mqtt_log, shard);
}

// For a part that does not exist, returns a kind without functions.
static inline const struct mqtt_part_kind *mqtt_log_kind(const struct mqtt_log *log,
                                                         unsigned part) {
    static const struct mqtt_part_kind none = {0};
    const struct mqtt_part_kind *const *kinds = log->shard.shards->kinds;
    return part < MQTT_PART_COUNT && kinds[part] ? kinds[part] : &none;
}

static inline void mqtt_log_count(const struct mqtt_log *log, enum mqtt_statistic statistic,
                                  int64_t more) {
    const struct broker_listener *listener = log->shard.shards->listener;
    if (listener) broker_listener_count(listener, statistic, more);
}

#endif
