// What the files of this folder share.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_INTERNAL_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_INTERNAL_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/log/payloads.h"
#include "broker/listeners/mqtt/retained/index.h"
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/rules/watch.h"
#include "runtime/hash.h"
#include "runtime/machine.h"

enum { US_PER_MS = 1000 };
enum { MQTT_RETAINED_VISITS_MAX = 4096 };  // topics that one callback looks at

// For this long a deletion wins against older messages that come from another partition.
enum { MQTT_DELETION_KEPT_MS = 5 * 60 * 1000 };

// A namespace. It lives as long as the shard.
struct mqtt_retained_space {
    UT_hash_handle hh;
    struct mqtt_retained *retained;
    struct rt_bytes name;
    struct mqtt_retained_index index;
    uint64_t count;                          // without deletions
    uint64_t message_bytes, deletion_bytes;  // of memory
    uint64_t stored_bytes, held_bytes;       // the payloads in the log; in the tenant's quota
    uint64_t *allowances;  // by shard, in bytes; NULL: no device has published a retained message
    struct mqtt_usage topics;   // state
    struct mqtt_usage pages;    // in flight: pages that are being answered or fetched
    size_t answer_count;        // that have selected their messages, and are not sent yet
    struct mqtt_rules_watch watch;
    uint64_t deletions_kept_ms;  // how long those with a version stay; 0: there is room for all

    // The fetches of this shard's sessions.
    struct mqtt_retained_channel *channels;  // uthash by shard, while they have fetches
    struct rt_list fetchings;                // by stamp
    struct mqtt_retained_arrival *arrivals;  // uthash, in the order of their stamps
    uint64_t stamp;                          // counts arrivals
    uint8_t name_bytes[];
};

// A walk over all topics in several callbacks.
struct mqtt_retained_walk {
    struct mqtt_retained_space *space;  // NULL: it has ended
    struct rt_buf after;
};

struct mqtt_retained {
    struct mqtt_shard *shard;
    struct mqtt_retained_space *spaces;  // uthash by name
    struct mqtt_retained_walk images, sweep;
    struct rt_timer sweep_timer;
    uint64_t sweep_due_ms;      // the earliest deadline that the running sweep does not get to
    struct rt_list answerings;  // calls of other shards
    struct rt_list room_answers;
    struct rt_log_limit log_limit;
    uint64_t secret;  // of hashes
    struct rt_buf scratch;
    uint8_t pass;  // counts checkpoints
    bool has_started;
    struct {  // of mqtt_retained_read
        struct mqtt_payload_load load;
        struct mqtt_payload *payload;
        struct broker_remote_request *request;
        mqtt_retained_read_fn *done;
    } read;
};

static inline uint64_t mqtt_retained_now_ms(const struct mqtt_retained *retained) {
    return rt_machine_wall_ns(rt_loop_machine(retained->shard->loop)) / RT_NS_PER_MS;
}

static inline bool mqtt_retained_is_live(const struct mqtt_retained_topic *topic, uint64_t now_ms) {
    return topic->value.payload && now_ms < topic->value.deadline_ms;
}

// The memory for a topic's index node and its payload handle.
static inline uint64_t mqtt_retained_cost(struct rt_bytes topic) {
    enum { FIXED_BYTES = 170 };
    return FIXED_BYTES + topic.size;
}

// state.c
void mqtt_retained_state_init(struct mqtt_retained *retained);
void mqtt_retained_state_start(struct mqtt_retained *retained);
void mqtt_retained_state_fini(struct mqtt_retained *retained);
struct mqtt_retained_space *mqtt_retained_space_find(const struct mqtt_retained *retained,
                                                     struct rt_bytes name);
// Adds the namespace if it is new. Returns NULL if its name is invalid.
struct mqtt_retained_space *mqtt_retained_space_ensure(struct mqtt_retained *retained,
                                                       struct rt_bytes name);
// Adds a record.
void mqtt_retained_set(struct mqtt_retained_space *space, struct rt_bytes name,
                       const struct mqtt_retained_value *value);
rt_err mqtt_retained_apply(void *state, uint8_t type, struct rt_bytes body);
bool mqtt_retained_write_images(void *state, bool is_first_step);

// room.c
// Whether a message from the feed may be retained. If not, that is counted and logged.
bool mqtt_retained_admit(struct mqtt_retained_space *space, struct rt_bytes topic);
bool mqtt_retained_may_keep_deletion(const struct mqtt_retained_space *space);
bool mqtt_retained_has_many_deletions(const struct mqtt_retained_space *space);
void mqtt_retained_capacity_serve(struct mqtt_retained *retained,
                                  struct broker_remote_request *request);
void mqtt_retained_capacity_answers_fini(struct mqtt_retained *retained);

// answering.c
void mqtt_retained_serve(void *state, struct broker_remote_request *request);
void mqtt_retained_answerings_fini(struct mqtt_retained *retained);

// fetching.c. Called when the shard's subscribers get a value of this topic, so that running
// fetches ask for it again.
void mqtt_retained_record_arrival(struct mqtt_retained_space *space,
                                  const struct mqtt_offer *offer);
void mqtt_retained_fetchings_fini(struct mqtt_retained_space *space);

#endif
