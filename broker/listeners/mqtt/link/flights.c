// A flight lasts from a delivery until the shard has stored its last acknowledgement. For that long
// a next owner of the shard may send the delivery again.
#include <assert.h>

#include "broker/listeners/mqtt/link/channel.h"
#include "proto/mqtt/codes.h"

enum { PACKET_ID_BITS = 16 };

enum flight_step { AWAITS_PUBACK, AWAITS_PUBREC, AWAITS_PUBREL, AWAITS_PUBCOMP, FINISHED };

struct mqtt_channel_flight {
    UT_hash_handle hh;
    uint64_t key, tag;
    uint64_t finished_by;  // the number of the request
    enum flight_step step;
    struct rt_list link;
};

static uint64_t key_of(const struct mqtt_channel *channel, uint16_t packet_id) {
    return channel->number << PACKET_ID_BITS | packet_id;
}

static struct mqtt_channel_flight *flight_find(const struct mqtt_channel *channel,
                                               uint16_t packet_id) {
    struct mqtt_channel_flight *flight = NULL;
    if (rt_list_is_empty(&channel->flights)) return NULL;
    const uint64_t key = key_of(channel, packet_id);
    HASH_FIND(hh, channel->end->flights, &key, sizeof(key), flight);
    return flight;
}

static void flight_free(struct mqtt_channel *channel, struct mqtt_channel_flight *flight) {
    assert(channel->end->flights);
    if (flight->step != FINISHED) channel->unfinished--;
    HASH_DEL(channel->end->flights, flight);
    rt_list_remove(&flight->link);
    rt_free(flight);
}

// A shard that uses the id again will not repeat the earlier delivery.
static void flight_begin(struct mqtt_channel *channel, uint16_t packet_id, uint64_t tag,
                         enum flight_step step) {
    struct mqtt_channel_flight *earlier = flight_find(channel, packet_id);
    if (earlier) flight_free(channel, earlier);
    struct mqtt_channel_flight *flight = rt_alloc(sizeof(*flight));
    *flight =
        (struct mqtt_channel_flight){.key = key_of(channel, packet_id), .tag = tag, .step = step};
    HASH_ADD(hh, channel->end->flights, key, sizeof(flight->key), flight);
    rt_list_push_back(&channel->flights, &flight->link);
    channel->unfinished++;
}

enum mqtt_flight_verdict mqtt_flights_judge(const struct mqtt_channel *channel,
                                            const struct mqtt_delivery *delivery) {
    if (!delivery->qos) return MQTT_FLIGHT_IS_NEW;
    const struct mqtt_channel_flight *flight = flight_find(channel, delivery->packet_id);
    if (flight && flight->tag == delivery->tag) return MQTT_FLIGHT_IS_REPEATED;
    if (flight && flight->step != FINISHED) return MQTT_FLIGHT_MUST_WAIT;
    // Before the first claim the shard knows all flights, and keeps the window itself.
    bool is_window_full =
        channel->was_claimed && channel->unfinished >= channel->device.receive_max;
    return is_window_full ? MQTT_FLIGHT_MUST_WAIT : MQTT_FLIGHT_IS_NEW;
}

void mqtt_flights_add(struct mqtt_channel *channel, const struct mqtt_delivery *delivery) {
    flight_begin(channel, delivery->packet_id, delivery->tag,
                 delivery->qos == 1 ? AWAITS_PUBACK : AWAITS_PUBREC);
}

bool mqtt_flights_release(struct mqtt_channel *channel, uint16_t packet_id, uint64_t tag) {
    const struct mqtt_channel_flight *flight = flight_find(channel, packet_id);
    if (flight && flight->tag == tag && flight->step >= AWAITS_PUBCOMP) return false;
    if (tag) flight_begin(channel, packet_id, tag, AWAITS_PUBCOMP);
    return true;
}

// An acknowledgement of the wrong kind changes nothing here, and is left to the shard.
static enum flight_step step_after(enum flight_step step, const struct mqtt_request *request) {
    if (request->type == MQTT_REQUEST_DISCARD) return FINISHED;
    if (step == AWAITS_PUBACK) return request->type == MQTT_REQUEST_ACKNOWLEDGE ? FINISHED : step;
    if (request->type == MQTT_REQUEST_RECEIVED)
        return proto_mqtt_code_is_failure(request->code) ? FINISHED : AWAITS_PUBREL;
    return request->type == MQTT_REQUEST_COMPLETE && step != AWAITS_PUBREC ? FINISHED : step;
}

void mqtt_flights_acknowledge(struct mqtt_channel *channel, struct mqtt_request *request) {
    struct mqtt_channel_flight *flight = flight_find(channel, request->packet_id);
    request->tag = flight ? flight->tag : 0;
    if (!flight || flight->step == FINISHED) return;
    flight->step = step_after(flight->step, request);
    if (flight->step != FINISHED) return;
    flight->finished_by = request->number;
    channel->unfinished--;
}

void mqtt_flights_confirm(struct mqtt_channel *channel, uint16_t packet_id, uint64_t number) {
    struct mqtt_channel_flight *flight = flight_find(channel, packet_id);
    if (flight && flight->finished_by == number) flight_free(channel, flight);
}

void mqtt_flights_clear(struct mqtt_channel *channel) {
    rt_list_each_safe (node, &channel->flights)
        flight_free(channel, rt_container_of(node, struct mqtt_channel_flight, link));
}
