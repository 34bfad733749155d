// The connections of one link at the shard, and their events.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_PEERS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_PEERS_H

#include "broker/listeners/mqtt/link/shard_end.h"
#include "broker/service/rpc/frames.h"
#include "broker/service/rpc/stream.h"

enum { MQTT_SHARED_MESSAGE_BITS = 8 };

// The link sets the members above `out`, and initialises `waiting`.
struct mqtt_peers {
    struct broker_stream_server stream;  // woken for each event
    const struct mqtt_peer_events *events;
    void *context;
    uint64_t front;
    uint32_t shard, shard_count;

    struct broker_frames out;
    struct mqtt_peer *items;  // uthash by number
    struct rt_list waiting;   // peers that wait for room in `out`
    // The offsets of messages in the open batch, indexed by the hash of their key.
    struct mqtt_shared_message {
        uint64_t key, batch;
        size_t offset;
    } messages[1 << MQTT_SHARED_MESSAGE_BITS];
    uint64_t batch;       // counts the sealed ones
    size_t message_size;  // of the latest
};

bool mqtt_peers_receive(void *context, struct rt_bytes batch);  // a broker_frame_fn for the peers
void mqtt_peers_seal_batch(struct mqtt_peers *peers);
void mqtt_peers_wake(struct mqtt_peers *peers);  // after output was taken
void mqtt_peers_close(struct mqtt_peers *peers, bool reports_loss);

#endif
