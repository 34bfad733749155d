// A shard: the state of some sessions, and the log from which the next owner rebuilds it. The state
// is divided into parts, each with its own records.
//
// RECORDS. A record is applied when it is added, by the function that a replay uses. All records
// that are added between two calls of `seal`, and so all of one callback, are stored together or
// not at all, whatever their size. Anything that leaves the shard first waits for its mark to be
// stored. If storing fails, the shard closes and is replayed; adding never fails.
//
// CHECKPOINTS. A pass asks one part after the other for images of its state, a step in each turn,
// while other records are added between the steps. Images are not applied when they are added.
// A replay gives each part, in the order in which they were added:
//
//   - the images of the last complete pass, and no other images;
//   - every record from the part's first step in that pass on, and no earlier record.
//
// So a part that writes everything in one step gets its images and then exactly the later records.
// A part that takes several steps keeps these rules:
//
//   1. Each object that exists from the first step to the last gets an image, within one step.
//   2. An image replaces the object, if the replay has it already.
//   3. A replay ignores a record about an unknown object. Its image follows, unless it ends first.
//   4. An object that is created during the pass needs no image if its record makes it whole.
//   5. What a record does to one object does not depend on another object.
//
// Parts begin at different places of the log, so `apply` never reads or changes another part.
//
// Loop: that of the shard's partition.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LOG_SHARD_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LOG_SHARD_H

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/service/listener.h"
#include "broker/service/rpc/remote.h"

// These values are stored, so they must not change. Parts open and start in this order, and close
// in the opposite one.
enum mqtt_part {
    MQTT_PART_LOG = 0,  // the log's own records
    MQTT_PART_PUBLISHING = 1,
    MQTT_PART_FEED = 2,
    MQTT_PART_RETAINED = 3,
    MQTT_PART_GROUPS = 4,
    MQTT_PART_SESSIONS = 5,
    MQTT_PART_COUNT
};

struct mqtt_shard;

// Every function but `open` and `close` may be NULL. `state` is the result of `open`.
struct mqtt_part_kind {
    void *(*open)(struct mqtt_shard *shard);  // returns an empty state
    // Applies a record or an image to the state, and adds no record. The part defines `type`, and
    // `body` is borrowed. If it fails because the bytes are not understood, the shard never serves.
    rt_err (*apply)(void *state, uint8_t type, struct rt_bytes body);
    // Called when all parts have been replayed. From now on the part may add records and start
    // timers.
    void (*start)(void *state);
    // One step of a pass: adds images until mqtt_shard_checkpoint_step_is_full(), and no other
    // records. Returns true after the last image. A pass that has begun ends, unless the shard
    // closes.
    bool (*write_images)(void *state, bool is_first_step);
    // Called before a batch of records is stored. The part may add records that belong in that
    // batch.
    void (*seal)(void *state);
    // Called when mqtt_shard_stored_batch() has grown, so the backlog may have shrunk. Runs after
    // the waiters.
    void (*stored)(void *state);
    // Serves a call from mqtt_shard_call(). The part replies at once or later.
    void (*serve)(void *state, struct broker_remote_request *request);
    // Frees the state at once, in a callback of its own, even if `start` never ran. The part drops
    // its payloads and abandons its operations, but adds no record and answers no call. Waiters and
    // loads are already cancelled.
    void (*close)(void *state);
};

// THE SHARDS OF A LOOP

// The listener embeds one for each service, and sets the members before `machines`.
struct mqtt_shards {
    struct mqtt_server *server;  // for the parts
    struct broker_service *service;
    const struct broker_listener *listener;     // for settings and statistics
    const struct mqtt_part_kind *const *kinds;  // MQTT_PART_COUNT of them; NULL: no such part
    void *shared[MQTT_PART_COUNT];              // what a part keeps once for the loop
    uint32_t shard_count;                       // [16] of a cluster that has no shards yet
    size_t cache_bytes_max;                     // [32 MiB] of payloads, for this loop
    size_t pass_bytes_min;                      // [1 MiB] a log that grew less gets no pass

    // Used with broker_machine_call_start() and `names_partition`: `partition` may be a shard's
    // index or a placement. Also used by handlers of remote.h: their key is the same number as 4
    // big-endian bytes. A machine's state is its struct mqtt_shard.
    struct broker_machines *machines;
    struct rt_list serving;  // struct mqtt_shard, from before `start` until before `close`

    struct mqtt_payload_cache *cache;  // private from here
    unsigned open_count;
    struct rt_task *closed;
};
void mqtt_shards_open(struct mqtt_shards *shards);  // in the listener's `open_loop`
// In the listener's `close_loop`. Defers `closed` when every shard has closed.
void mqtt_shards_close(struct mqtt_shards *shards, struct rt_task *closed);
uint32_t mqtt_shards_count(const struct mqtt_shards *shards);  // in the cluster; 0: not known yet

// ONE SHARD

// Read-only for the shard's parts.
struct mqtt_shard {
    struct mqtt_shards *shards;
    struct rt_loop *loop;
    uint32_t index, count;  // among the shards of the cluster
    // At least 1, and higher each time the shard is loaded. It is stored in the log.
    uint64_t epoch;
    uint64_t created_ms;           // of the log; if an operator deletes it, epochs begin again
    uint64_t opened_ns;            // loop time; the former owner was fenced before
    bool is_serving;               // false during the replay and in `close`
    bool was_recovered;            // the cluster has a recovery record (broker/records/recovery.h)
    // Set if no part has stored a record since that recovery, so devices may know more than the
    // restored state. The parts react in `start`, whose records are stored atomically.
    bool is_rolled_back;
    void *parts[MQTT_PART_COUNT];  // their states
    struct rt_list link;           // in `serving`
};

static inline bool mqtt_shard_has(const struct mqtt_shard *shard, struct rt_bytes space,
                                  struct rt_bytes name) {
    return mqtt_placement(space, name) % shard->count == shard->index;
}

// Counts a message from or to a device as load of the shard's bundle.
void mqtt_shard_count_message(struct mqtt_shard *shard, size_t bytes);

// ADDING, while the shard serves. Write the body to the result of a `begin`, then call
// mqtt_record_end(), which applies a record. In between only payloads may be added.

struct rt_writer *mqtt_record_begin(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type);
struct rt_writer *mqtt_image_begin(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type);
void mqtt_record_end(struct mqtt_shard *shard);
bool mqtt_shard_checkpoint_step_is_full(const struct mqtt_shard *shard);
// Makes the log write something, even without a record. Once that is stored, it proves that this
// broker owned the shard at the time of this call.
void mqtt_shard_open_batch(struct mqtt_shard *shard);
// Asks for a checkpoint pass within seconds. After it, no replay reads the records added so far.
void mqtt_shard_request_checkpoint(struct mqtt_shard *shard);
// Whether several MiB wait for storage. Parts then take no new work until their `stored` callback
// finds this false.
bool mqtt_shard_is_backlogged(const struct mqtt_shard *shard);

// WAITING. A mark is a batch number. Marks restart at 0 each time the shard is loaded.

// Returns the current mark. Once mqtt_shard_stored_batch() reaches it, everything added so far is
// stored. Within `apply` this includes the record that is being applied.
uint64_t mqtt_shard_current_batch(const struct mqtt_shard *shard);
uint64_t mqtt_shard_stored_batch(const struct mqtt_shard *shard);
// The number of the newest stored entry. Unlike a mark, it does not restart when the shard is
// loaded.
uint64_t mqtt_shard_last_entry(const struct mqtt_shard *shard);

// THE LEASE. A broker learns that it has lost the shard only when a write fails. So it may act
// without writing only for MQTT_LEASE_MS after its last stored write. The next owner waits that
// long before anything that must follow the former owner's actions.

enum { MQTT_LEASE_MS = 2000 };
// Returns 0 while the lease is valid, or else the mark to wait for to renew it. Also renews it
// ahead of time.
uint64_t mqtt_shard_lease_mark(struct mqtt_shard *shard);
bool mqtt_shard_awaits_former_owner(const struct mqtt_shard *shard);  // its lease may still hold

// Embedded by the caller, and zeroed at first.
struct mqtt_waiter {
    void (*done)(struct mqtt_waiter *waiter);  // private, as are all
    struct rt_list link;
    uint64_t mark;
};
// `done` runs when the present mark is stored: in a later callback, in the order of these calls,
// and never if the shard closes first. The waiter must not be waiting.
void mqtt_shard_wait_stored(struct mqtt_shard *shard, struct mqtt_waiter *waiter,
                            void (*done)(struct mqtt_waiter *waiter));
void mqtt_waiter_cancel(struct mqtt_waiter *waiter);  // harmless if it does not wait

// CALLS TO A PART of a shard on any loop or broker, by the rules of remote.h

// The caller has set `bytes` and `done`, and may use broker_remote_call_abandon(). `placement` may
// also be the index of a shard.
void mqtt_shard_call(struct mqtt_shards *shards, uint32_t placement, enum mqtt_part part,
                     struct broker_remote_call *call);
// As broker_remote_answer(), but the answer leaves when the present mark is stored.
void mqtt_shard_answer(struct mqtt_shard *shard, struct broker_remote_request *request,
                       struct rt_bytes answer);

// FOR OPERATORS

struct mqtt_log_stats {
    uint64_t log_bytes;      // that storage keeps
    uint64_t image_bytes;    // of the last complete pass
    uint64_t pending_bytes;  // added and not stored
    uint64_t payloads, payload_bytes;
    uint64_t passes, copied_bytes, replayed_bytes;  // in this life of the shard
};
struct mqtt_log_stats mqtt_shard_stats(const struct mqtt_shard *shard);

#endif
