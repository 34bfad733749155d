// The shard's end of the links. A peer is one connection on one link. The shard's events are sent
// in order at the end of the turn, without waiting for the log. So the shard emits one only after
// its cause is stored. README.md has the rules for repeated events.
//
// Loop: the shard's. Callbacks never run inside an mqtt_peer function, and may call those
// functions.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_SHARD_END_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_SHARD_END_H

#include "broker/listeners/mqtt/link/events.h"
#include "broker/service/rpc/remote.h"

struct mqtt_shard_end;  // one for each shard that serves
struct mqtt_peer;

// Names, filters and properties in the arguments are valid. A connection has at most one peer at a
// time: `lost` comes before its next `connect` or `claim`.
struct mqtt_peer_events {
    // The shard sets an owner and calls mqtt_peer_send_connected(), at once or later. No request
    // comes before that.
    void (*connect)(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                    const struct mqtt_connect *connect);
    // Called when an accepted connection continues over a new link. The shard sets an owner and
    // sends its unfinished deliveries again, or calls mqtt_peer_close(). Requests follow at once.
    void (*claim)(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                  const struct mqtt_device_facts *device, struct mqtt_stamp stamp);
    void (*request)(void *owner, const struct mqtt_request *request);
    void (*has_room)(void *owner);  // after mqtt_peer_can_receive() has returned false
    // The link has broken, and the peer is gone. The device may still be connected and be claimed.
    void (*lost)(void *owner);
    bool checks_permissions;  // of each connection and request, so fronts need not refuse them
};

// The name of a handler with the shards' machines, whose `run` calls mqtt_shard_end_serve().
#define MQTT_LINK_HANDLER "mqtt.link"

struct mqtt_shard_end *mqtt_shard_end_open(struct rt_loop *loop, uint32_t shard_count,
                                           const struct mqtt_peer_events *events, void *context);
void mqtt_shard_end_serve(struct mqtt_shard_end *end, struct broker_remote_request *request);
// Called in the machine's `close`. Frees all peers without a callback.
void mqtt_shard_end_close(struct mqtt_shard_end *end);

void mqtt_peer_set_owner(struct mqtt_peer *peer, void *owner);
// Call this before a reply that tells the device of a change to its session.
void mqtt_peer_send_stamp(struct mqtt_peer *peer, struct mqtt_stamp stamp);
// After a refusal the peer is gone.
void mqtt_peer_send_connected(struct mqtt_peer *peer, const struct mqtt_connected *connected);
// Confirms that the requests up to this number are stored, and that each PUBLISH and PUBREL among
// them has succeeded. Every request needs this, even QoS 0 and acknowledgements, since it renews
// the device's credit. A gateway stops reading a device with 1 MiB or 1,024 requests unconfirmed.
// If the link has 8 MiB unconfirmed, one request is enough.
void mqtt_peer_confirm(struct mqtt_peer *peer, uint64_t number);
// Like mqtt_peer_confirm, with the codes of the request `number`. SUBSCRIBE and UNSUBSCRIBE always
// need them.
void mqtt_peer_answer(struct mqtt_peer *peer, uint64_t number, struct rt_bytes codes);

// Whether the device and its link have credit for one more delivery, of any size.
bool mqtt_peer_can_receive(struct mqtt_peer *peer);
// Within a turn, deliveries with the same `message_key` have the same message, which crosses each
// link once. 0: the message has no key.
void mqtt_peer_deliver(struct mqtt_peer *peer, uint64_t message_key,
                       const struct mqtt_delivery *delivery);
// PUBREL. `tag` is that of the delivery, or 0 with the code 0x92.
void mqtt_peer_send_pubrel(struct mqtt_peer *peer, uint16_t packet_id, uint64_t tag, uint8_t code);
// Ends the connection, or confirms its DISCONNECT. The peer is gone, and the gateway drops the
// requests that were not confirmed.
void mqtt_peer_close(struct mqtt_peer *peer, uint8_t code);

#endif
