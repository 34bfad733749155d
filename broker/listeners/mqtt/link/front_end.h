// The front's end of the links. A channel joins one connection to its session. It finds the shard,
// keeps requests until they are confirmed, and hides moves of the shard and broken links.
//
// Loop: the caller's. Callbacks may call every function of a channel.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_FRONT_END_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_FRONT_END_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/link/caller.h"
#include "broker/listeners/mqtt/link/events.h"

struct mqtt_front_end;  // one for each loop
struct mqtt_channel;

// `owner` is the one given to mqtt_channel_open(). No callback runs inside a function of this
// header, except `answered` for a PUBLISH that the gateway itself has refused.
struct mqtt_channel_events {
    // The first event. After a refusal the channel is gone, and must not be used in the callback
    // either. The code is 0x88 if the shard has not answered within about 10 s.
    void (*connected)(void *owner, const struct mqtt_connected *connected);
    void (*answered)(void *owner, const struct mqtt_answer *answer);  // in the order of requests
    // Returns false if the message is not sent, as when it is too large for the device.
    bool (*deliver)(void *owner, const struct mqtt_delivery *delivery);
    void (*release)(void *owner, uint16_t packet_id, uint8_t code);  // PUBREL
    void (*has_room)(void *owner);  // mqtt_channel_is_full() has become false
    // The shard has ended the connection. The channel is gone, as after a refusal.
    void (*closed)(void *owner, uint8_t code);
};

// Copies `caller` and borrows `events`.
struct mqtt_front_end *mqtt_front_end_open(const struct mqtt_caller *caller,
                                           const struct mqtt_channel_events *events);
// Defers `drained` when the shards have confirmed the end of all channels, or after 2 s.
void mqtt_front_end_drain(struct mqtt_front_end *end, struct rt_task *drained);
// Frees the end at once. All channels must be closed. Not to be called from a callback of a
// channel.
void mqtt_front_end_close(struct mqtt_front_end *end);

// Where the channels of one namespace count their memory.
struct mqtt_channel_memory {
    struct mqtt_usage requests;  // in flight, until the shard has confirmed them
    struct mqtt_usage state;
};

// `connect` is copied. `memory` is borrowed until `end` is closed. Returns NULL if the connection
// needs permission checks and its shard makes none.
struct mqtt_channel *mqtt_channel_open(struct mqtt_front_end *end,
                                       const struct mqtt_connect *connect,
                                       struct mqtt_channel_memory *memory, void *owner);
// The result is valid as long as the channel, so the gateway needs no copy.
const struct mqtt_device_facts *mqtt_channel_device(const struct mqtt_channel *channel);
// Sends any request but DISCARD and DISCONNECT. Allowed before `connected` and while the channel is
// full.
void mqtt_channel_request(struct mqtt_channel *channel, const struct mqtt_request *request);
// Delegates to the shard a permission check that the gateway would refuse. Returns false if the
// shard checks no permissions. The channel ends if a later owner of the shard checks none.
bool mqtt_channel_leave_checks_to_shard(struct mqtt_channel *channel);
// Whether so much waits for storage that the device must not be read. Call this after a request.
bool mqtt_channel_is_full(const struct mqtt_channel *channel);
// Says whether the socket is full. At most 256 KiB and one message are delivered while it is.
void mqtt_channel_set_blocked(struct mqtt_channel *channel, bool is_blocked);
// Called when the connection has ended. No callback follows, but its requests still reach the
// shard.
void mqtt_channel_close(struct mqtt_channel *channel, const struct mqtt_disconnect *disconnect);

#endif
