// The link of a front to one shard: an OPEN call, and then a stream (broker/service/rpc/stream.h)
// whose frames are batches of events. Any failure breaks the link.
//
// Loop: the caller's.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_UPLINK_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_UPLINK_H

#include "broker/listeners/mqtt/link/caller.h"
#include "broker/listeners/mqtt/link/wire.h"
#include "broker/service/rpc/frames.h"
#include "broker/service/rpc/stream.h"

struct mqtt_uplink;

// What the links of one gateway share.
struct mqtt_uplinks {
    struct mqtt_caller caller;
    uint64_t front;
    void (*opened)(struct mqtt_uplink *uplink, uint32_t shard_count);
    broker_frame_fn *received;  // its context is the link
    // The link has broken or could not be opened, and is stopped.
    void (*failed)(struct mqtt_uplink *uplink);
    struct rt_log_limit log_limit;

    uint64_t generation;  // private
};

enum mqtt_uplink_state {
    MQTT_UPLINK_STOPPED,
    MQTT_UPLINK_WAITING,  // for the next attempt
    MQTT_UPLINK_OPENING,
    MQTT_UPLINK_OPEN,
};

struct mqtt_uplink {
    struct mqtt_uplinks *all;
    enum mqtt_uplink_state state;
    unsigned failures;        // since the shard last answered a POLL
    bool checks_permissions;  // the shard of the open link does

    uint32_t shard, piece_max;  // private from here
    uint64_t generation;
    struct broker_remote_call open;
    struct broker_stream_client stream;
    struct broker_frames out;
    struct rt_buf partial;
    struct rt_timer timer;
};

void mqtt_uplink_init(struct mqtt_uplink *uplink, struct mqtt_uplinks *all);
// Makes one attempt, after a pause that grows with `failures`. Does nothing unless it is stopped.
void mqtt_uplink_start(struct mqtt_uplink *uplink, uint32_t shard);
// No callback follows, and the struct may be freed. Not to be called from `received`.
void mqtt_uplink_stop(struct mqtt_uplink *uplink);
// Adds an event to the open link.
void mqtt_uplink_send(struct mqtt_uplink *uplink, enum mqtt_front_event type, uint64_t connection,
                      struct rt_bytes body);

#endif
