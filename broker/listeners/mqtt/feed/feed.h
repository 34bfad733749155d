// The feed offers each shard the messages of the data topics, in order within each partition. The
// feed's position is stored atomically with the records that an offer adds. So after a replay, a
// message is offered again if and only if its records were lost.
//
// Loop: the shard's. No callback runs before the call that caused it has returned, nor after the
// shard has begun to close.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_FEED_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_FEED_H

#include "broker/forms/version.h"
#include "broker/listeners/mqtt/core/message.h"
#include "runtime/list.h"

extern const struct mqtt_part_kind mqtt_part_feed;

struct mqtt_server;
struct mqtt_shard;
struct mqtt_feed;  // the feed of one namespace for one shard; it lives as long as the shard

// Called on every loop of the listener.
void mqtt_feeds_open_loop(struct mqtt_server *server);
// Returns the feed of `space`, a valid "tenant/namespace", which the shard follows from now on. May
// also be called during a replay.
struct mqtt_feed *mqtt_feed_ensure(struct mqtt_shard *shard, struct rt_bytes space);

// OFFERS

// The position of a message in its partition. Positions keep rising even if the topic is deleted
// and recreated.
struct mqtt_position {
    int64_t ledger, entry;
    uint32_t index;  // within a batch; UINT32_MAX: behind all messages of the entry
};

static inline int mqtt_position_compare(struct mqtt_position a, struct mqtt_position b) {
    if (a.ledger != b.ledger) return a.ledger < b.ledger ? -1 : 1;
    if (a.entry != b.entry) return a.entry < b.entry ? -1 : 1;
    return (a.index > b.index) - (a.index < b.index);
}

// Valid during the callback.
struct mqtt_offer {
    const struct mqtt_message *message;
    struct rt_bytes space;
    uint64_t source;  // a hash of the partition's name, which may be stored
    struct mqtt_position position;
    struct broker_version version;  // of a message with RETAIN
    // An earlier owner of the shard may have been offered the message, so it is not sent at QoS 0.
    bool is_catching_up;
    // The receiver's own pointer for this namespace, which saves it a lookup. NULL at first.
    void **cache;
    size_t *work;  // the receiver adds its effort, in units of about one level of a filter
};

// Receivers are called in this order. The first gets only messages with RETAIN.
enum mqtt_feed_receiver { MQTT_FEED_RETAINED, MQTT_FEED_SESSIONS, MQTT_FEED_RECEIVERS };
typedef void mqtt_offer_fn(struct mqtt_shard *shard, const struct mqtt_offer *offer);
// Called from the `start` callback of a shard's part.
void mqtt_feed_set_receiver(struct mqtt_shard *shard, enum mqtt_feed_receiver receiver,
                            mqtt_offer_fn *offer);
// Makes pausable feeds offer no further message until mqtt_feed_resume. May be called within an
// offer. Other shards go on. The feed pauses by itself while the shard's log is full.
void mqtt_feed_pause(struct mqtt_shard *shard);
void mqtt_feed_resume(struct mqtt_shard *shard);
void mqtt_feed_set_pausable(struct mqtt_feed *feed, bool is_pausable);  // false at first
// Like mqtt_feed_pause, for one namespace. Its messages wait in their data topics.
void mqtt_feed_set_blocked(struct mqtt_feed *feed, bool is_blocked);

// WAITING. A wait has no time limit and does not fail: a partition that does not answer is asked
// again.

struct mqtt_feed_wait;
typedef void mqtt_feed_wait_fn(struct mqtt_feed_wait *wait);
struct mqtt_feed_wait {  // private; zeroed at first
    struct mqtt_barrier *barrier;
};

// Completes when the shard has been offered every message that matches the filters and was
// acknowledged before the call. No filters means all messages. The filters must be valid, must lack
// "$share/NAME/", and are borrowed for the call.
//
// On completion the namespace is ready: its data topics keep each later message for all shards.
// Records added by `done` come before the next offer, also in a replay.
void mqtt_feed_barrier(struct mqtt_feed *feed, const struct rt_bytes *filters, size_t count,
                       struct mqtt_feed_wait *wait, mqtt_feed_wait_fn *done);
// `done` is not called, and the wait may be freed. Harmless if it is not under way.
void mqtt_feed_wait_abandon(struct mqtt_feed_wait *wait);

// POSITIONS OF A SHARD, as bytes that may be stored and sent to other shards: 28 for each partition

// Appends the positions in all partitions that may have messages for `filter`.
void mqtt_feed_positions_encode(const struct mqtt_feed *feed, struct rt_bytes filter,
                                struct rt_buf *out);
// Completes when this shard has been offered everything up to another shard's `positions`. The
// bytes may be invalid.
void mqtt_feed_await_positions(struct mqtt_feed *feed, struct rt_bytes positions,
                               struct mqtt_feed_wait *wait, mqtt_feed_wait_fn *done);
bool mqtt_feed_has_reached(const struct mqtt_feed *feed,
                           struct rt_bytes positions);  // the same, now
// Whether the message comes after `positions`, so that the shard which encoded them is still to be
// offered it. False if they lack its partition.
bool mqtt_positions_precede(struct rt_bytes positions, uint64_t source,
                            struct mqtt_position position);
// If `positions` lacks the message's partition, appends the position just before the message.
void mqtt_positions_extend(struct rt_buf *positions, uint64_t source,
                           struct mqtt_position position);

// FOR OPERATORS

struct mqtt_feed_state {  // valid during the call
    // A partition, or a data topic whose partitions are not known.
    struct rt_bytes topic;
    struct mqtt_position position;
    uint64_t behind_ms;   // since the shard was last at the end of the partition
    const char *failure;  // of the last attempt; NULL: none
    bool is_retired;      // no rule names it any more, and it is read to its end
};
// With an empty `space` it visits all namespaces.
void mqtt_feed_inspect(struct mqtt_shard *shard, struct rt_bytes space,
                       void (*visit)(void *context, const struct mqtt_feed_state *state),
                       void *context);

#endif
