#include "broker/listeners/mqtt/link/peers.h"

#include <assert.h>

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/core/placement.h"
#include "broker/listeners/mqtt/link/wire.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/codes.h"
#include "runtime/hash.h"

enum { OUTPUT_BYTES_MAX = 4 << 20 };

struct mqtt_peer {
    UT_hash_handle hh;
    uint64_t number;
    struct mqtt_peers *peers;
    void *owner;
    struct rt_list waiting;
    uint64_t last_request;
    size_t used_credit;
    bool takes_requests, awaits_credit;
};

static void peer_free(struct mqtt_peers *peers, struct mqtt_peer *peer) {
    HASH_DEL(peers->items, peer);
    rt_list_remove(&peer->waiting);
    rt_free(peer);
}

void mqtt_peer_set_owner(struct mqtt_peer *peer, void *owner) {
    peer->owner = owner;
}

// TO THE FRONT

static struct rt_writer event_begin(struct mqtt_peers *peers, enum mqtt_shard_event type,
                                    uint64_t connection) {
    struct rt_writer w = broker_frames_writer(&peers->out);
    mqtt_link_event_write(&w, type, connection);
    broker_stream_server_wake(&peers->stream);
    return w;
}

void mqtt_peer_send_stamp(struct mqtt_peer *peer, struct mqtt_stamp stamp) {
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_STAMP, peer->number);
    mqtt_link_stamp_write(&w, stamp);
}

void mqtt_peer_send_connected(struct mqtt_peer *peer, const struct mqtt_connected *connected) {
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_CONNECTED, peer->number);
    mqtt_link_connected_write(&w, connected);
    if (proto_mqtt_code_is_failure(connected->code)) return peer_free(peer->peers, peer);
    peer->takes_requests = true;
}

void mqtt_peer_answer(struct mqtt_peer *peer, uint64_t number, struct rt_bytes codes) {
    assert(number <= peer->last_request);
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_CONFIRM, peer->number);
    rt_write_varint(&w, number);
    broker_sized_write(&w, codes);
}

void mqtt_peer_confirm(struct mqtt_peer *peer, uint64_t number) {
    mqtt_peer_answer(peer, number, RT_BYTES(NULL, 0));
}

// Returns the offset of the message in the open batch.
static size_t message_write_once_per_batch(struct mqtt_peers *peers, uint64_t key,
                                           const struct mqtt_message *message) {
    const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    struct mqtt_shared_message *shared =
        &peers->messages[key * golden_ratio >> (64 - MQTT_SHARED_MESSAGE_BITS)];
    if (key && shared->key == key && shared->batch == peers->batch) return shared->offset;
    struct mqtt_message anonymous = *message;
    anonymous.client = anonymous.role = anonymous.origin = RT_BYTES(NULL, 0);
    struct rt_writer w = event_begin(peers, MQTT_EVENT_MESSAGE, 0);
    *shared = (struct mqtt_shared_message){key, peers->batch, broker_frames_open_size(&peers->out)};
    mqtt_message_write(&w, &anonymous);
    peers->message_size = message->payload.size;
    return shared->offset;
}

void mqtt_peer_deliver(struct mqtt_peer *peer, uint64_t message_key,
                       const struct mqtt_delivery *delivery) {
    assert(!delivery->qos || (delivery->packet_id && delivery->tag));
    size_t offset = message_write_once_per_batch(peer->peers, message_key, delivery->message);
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_DELIVERY, peer->number);
    rt_write_varint(&w, offset);
    mqtt_link_delivery_write(&w, delivery);
    peer->used_credit += mqtt_link_delivery_cost(delivery);
}

void mqtt_peer_send_pubrel(struct mqtt_peer *peer, uint16_t packet_id, uint64_t tag, uint8_t code) {
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_RELEASE, peer->number);
    rt_write_be16(&w, packet_id);
    rt_write_varint(&w, tag);
    rt_write_u8(&w, code);
}

void mqtt_peer_close(struct mqtt_peer *peer, uint8_t code) {
    struct rt_writer w = event_begin(peer->peers, MQTT_EVENT_CLOSE, peer->number);
    rt_write_u8(&w, code);
    peer_free(peer->peers, peer);
}

void mqtt_peers_seal_batch(struct mqtt_peers *peers) {
    broker_frames_seal(&peers->out);
    peers->batch++;
}

// CREDIT

// The latest message does not count, so that further peers can share a large one.
static bool output_has_capacity(const struct mqtt_peers *peers) {
    size_t queued = broker_frames_queued(&peers->out);
    return queued < OUTPUT_BYTES_MAX / MQTT_BUFFER_SHRINK_MAX ||
           queued <
               mqtt_buffer_size(peers->stream.timer.loop, OUTPUT_BYTES_MAX) + peers->message_size;
}

bool mqtt_peer_can_receive(struct mqtt_peer *peer) {
    if (peer->used_credit >= MQTT_LINK_CREDIT) {
        peer->awaits_credit = true;
        return false;
    }
    if (output_has_capacity(peer->peers)) return true;
    if (!rt_list_is_linked(&peer->waiting))
        rt_list_push_back(&peer->peers->waiting, &peer->waiting);
    return false;
}

void mqtt_peers_wake(struct mqtt_peers *peers) {
    struct rt_list *node;
    while (output_has_capacity(peers) && (node = rt_list_pop_front(&peers->waiting)))
        peers->events->has_room(rt_container_of(node, struct mqtt_peer, waiting)->owner);
}

// FROM THE GATEWAY. Each handler returns false if the event is invalid.

static struct mqtt_peer *peer_new(struct mqtt_peers *peers, uint64_t number) {
    struct mqtt_peer *peer = RT_NEW(struct mqtt_peer);
    peer->number = number;
    peer->peers = peers;
    rt_list_init(&peer->waiting);
    HASH_ADD(hh, peers->items, number, sizeof(peer->number), peer);
    return peer;
}

static struct mqtt_connection_id id_of(const struct mqtt_peer *peer) {
    return (struct mqtt_connection_id){peer->peers->front, peer->number};
}

static bool belongs_to_shard(const struct mqtt_peers *peers,
                             const struct mqtt_device_facts *device) {
    return mqtt_placement(device->space, device->client) % peers->shard_count == peers->shard;
}

static bool on_connect_event(struct mqtt_peer *peer, struct rt_reader *r) {
    struct mqtt_connect connect;
    uint32_t age_ms = rt_read_be32(r);
    mqtt_link_connect_read(r, &connect);
    connect.age_ms = age_ms;
    connect.is_repeated = rt_read_u8(r);
    mqtt_link_login_read(r, &connect.device);
    if (rt_reader_failed(r) || !belongs_to_shard(peer->peers, &connect.device)) return false;
    peer->peers->events->connect(peer->peers->context, peer, id_of(peer), &connect);
    return true;
}

static bool on_session_claim_event(struct mqtt_peer *peer, struct rt_reader *r) {
    struct mqtt_device_facts device;
    mqtt_link_device_read(r, &device);
    peer->used_credit = rt_read_be32(r);
    const struct mqtt_stamp stamp = mqtt_link_stamp_read(r);
    mqtt_link_login_read(r, &device);
    if (rt_reader_failed(r) || !belongs_to_shard(peer->peers, &device)) return false;
    peer->takes_requests = true;
    peer->peers->events->claim(peer->peers->context, peer, id_of(peer), &device, stamp);
    return true;
}

static bool on_request_event(struct mqtt_peer *peer, struct rt_reader *r, struct rt_buf *scratch,
                             bool is_repeated) {
    struct mqtt_request request;
    mqtt_link_request_read(r, scratch, &request);
    if (rt_reader_failed(r)) return false;
    if (!peer->takes_requests || request.number <= peer->last_request) return false;
    request.is_repeated = is_repeated;
    peer->last_request = request.number;
    peer->takes_requests = request.type != MQTT_REQUEST_DISCONNECT;
    peer->peers->events->request(peer->owner, &request);
    return true;
}

static bool on_credit_event(struct mqtt_peer *peer, struct rt_reader *r) {
    uint64_t credit = rt_read_be64(r);
    if (rt_reader_failed(r) || credit > peer->used_credit) return false;
    peer->used_credit -= credit;
    if (!peer->awaits_credit) return true;
    peer->awaits_credit = false;
    if (mqtt_peer_can_receive(peer)) peer->peers->events->has_room(peer->owner);
    return true;
}

static bool event_body_dispatch(struct mqtt_peer *peer, uint8_t type, struct rt_reader *r,
                                struct rt_buf *scratch) {
    switch (type) {
    case MQTT_EVENT_CONNECT: return on_connect_event(peer, r);
    case MQTT_EVENT_CLAIM: return on_session_claim_event(peer, r);
    case MQTT_EVENT_REQUEST: return on_request_event(peer, r, scratch, false);
    case MQTT_EVENT_REPEATED_REQUEST: return on_request_event(peer, r, scratch, true);
    case MQTT_EVENT_CREDIT: return on_credit_event(peer, r);
    default: return false;
    }
}

// An invalid body ends only its own connection. If it broke the link, the gateway would repeat it
// on the next one, and no device of that link would be served again.
static bool event_handle(struct mqtt_peers *peers, struct rt_reader *r, struct rt_buf *scratch) {
    struct mqtt_peer *peer = NULL;
    uint8_t type = rt_read_u8(r);
    uint64_t number = rt_read_varint(r);
    struct rt_reader body = rt_reader_over(broker_sized_read(r));
    bool is_first = type == MQTT_EVENT_CONNECT || type == MQTT_EVENT_CLAIM;
    HASH_FIND(hh, peers->items, &number, sizeof(number), peer);
    if (rt_reader_failed(r) || !number || (peer && is_first)) return false;
    if (is_first) peer = peer_new(peers, number);
    // If there is no peer, the shard closed the connection while this event was in transit.
    if (!peer || event_body_dispatch(peer, type, &body, scratch)) return true;
    void *owner = peer->owner;
    mqtt_peer_close(peer, PROTO_MQTT_IMPLEMENTATION_ERROR);
    if (!is_first) peers->events->lost(owner);
    return true;
}

bool mqtt_peers_receive(void *context, struct rt_bytes batch) {
    struct rt_reader r = rt_reader_over(batch);
    struct rt_buf scratch = {0};
    bool is_valid = true;
    while (is_valid && rt_reader_left(&r)) is_valid = event_handle(context, &r, &scratch);
    rt_buf_fini(&scratch);
    return is_valid;
}

void mqtt_peers_close(struct mqtt_peers *peers, bool reports_loss) {
    while (peers->items) {
        void *owner = peers->items->owner;
        assert(!peers->items->hh.prev);
        peer_free(peers, peers->items);
        if (reports_loss) peers->events->lost(owner);
    }
    broker_frames_clear(&peers->out);
}
