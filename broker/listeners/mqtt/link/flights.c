// A flight lasts from a delivery until the shard has stored that delivery's final acknowledgement.
// Until then, a new owner of the shard may repeat the delivery.
#include "broker/listeners/mqtt/link/channel.h"
#include "proto/mqtt/codes.h"

enum { BUCKETS_MIN = 4, FLIGHT_BYTES = 48 };  // with its buckets

enum flight_step { AWAITS_PUBACK, AWAITS_PUBREC, AWAITS_PUBREL, AWAITS_PUBCOMP, FINISHED };

struct mqtt_channel_flight {
    struct mqtt_channel_flight *next;  // in its bucket
    uint64_t tag;
    uint64_t finished_by;  // the number of the request
    enum flight_step step;
    uint16_t packet_id;
};

// THE TABLE. A shard gives out ids in sequence, so their low bits are a good hash.

// Returns the pointer to the flight with this id, or the end of its bucket.
static struct mqtt_channel_flight **flight_slot_find(const struct mqtt_channel *channel,
                                                     uint16_t packet_id) {
    struct mqtt_channel_flight **at = &channel->flights[packet_id & (channel->bucket_count - 1)];
    while (*at && (*at)->packet_id != packet_id) at = &(*at)->next;
    return at;
}

static struct mqtt_channel_flight *flight_find(const struct mqtt_channel *channel,
                                               uint16_t packet_id) {
    return channel->flight_count ? *flight_slot_find(channel, packet_id) : NULL;
}

static void table_grow(struct mqtt_channel *channel) {
    struct mqtt_channel_flight **former = channel->flights;
    const uint32_t count = channel->bucket_count;
    channel->bucket_count = count ? 2 * count : BUCKETS_MIN;
    channel->flights = rt_alloc_zero(channel->bucket_count, sizeof(struct mqtt_channel_flight *));
    for (uint32_t i = 0; i < count; i++) {
        for (struct mqtt_channel_flight *flight; (flight = former[i]);) {
            former[i] = flight->next;
            flight->next = NULL;
            *flight_slot_find(channel, flight->packet_id) = flight;
        }
    }
    rt_free(former);
}

void mqtt_flights_clear(struct mqtt_channel *channel) {
    for (uint32_t i = 0; i < channel->bucket_count; i++) {
        for (struct mqtt_channel_flight *flight; (flight = channel->flights[i]);) {
            channel->flights[i] = flight->next;
            rt_free(flight);
        }
    }
    mqtt_usage_remove(&channel->memory->state, (size_t)channel->flight_count * FLIGHT_BYTES);
    rt_free(channel->flights);
    channel->flights = NULL;
    channel->bucket_count = channel->flight_count = channel->unfinished = 0;
}

static void flight_free(struct mqtt_channel *channel, struct mqtt_channel_flight *flight) {
    if (flight->step != FINISHED) channel->unfinished--;
    *flight_slot_find(channel, flight->packet_id) = flight->next;
    rt_free(flight);
    mqtt_usage_remove(&channel->memory->state, FLIGHT_BYTES);
    if (!--channel->flight_count && channel->bucket_count > BUCKETS_MIN)
        mqtt_flights_clear(channel);
}

// STEPS

// Replaces an earlier flight with this id: a shard that reuses the id will not repeat that
// delivery.
static void flight_begin(struct mqtt_channel *channel, uint16_t packet_id, uint64_t tag,
                         enum flight_step step) {
    struct mqtt_channel_flight *earlier = flight_find(channel, packet_id);
    if (earlier) flight_free(channel, earlier);
    if (channel->flight_count == channel->bucket_count) table_grow(channel);
    struct mqtt_channel_flight *flight = rt_alloc(sizeof(*flight));
    *flight = (struct mqtt_channel_flight){.tag = tag, .step = step, .packet_id = packet_id};
    *flight_slot_find(channel, packet_id) = flight;
    mqtt_usage_add(&channel->memory->state, FLIGHT_BYTES);
    channel->flight_count++;
    channel->unfinished++;
}

enum mqtt_flight_verdict mqtt_flights_classify(const struct mqtt_channel *channel,
                                               const struct mqtt_delivery *delivery) {
    if (!delivery->qos) return MQTT_FLIGHT_IS_NEW;
    const struct mqtt_channel_flight *flight = flight_find(channel, delivery->packet_id);
    if (flight && flight->tag == delivery->tag) return MQTT_FLIGHT_IS_REPEATED;
    if (flight && flight->step != FINISHED) return MQTT_FLIGHT_MUST_WAIT;
    // The gateway enforces the window only after a claim. Until then the shard knows all flights,
    // and enforces it.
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
static enum flight_step next_ack_state(enum flight_step step, const struct mqtt_request *request) {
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
    flight->step = next_ack_state(flight->step, request);
    if (flight->step != FINISHED) return;
    flight->finished_by = request->number;
    channel->unfinished--;
}

void mqtt_flights_confirm(struct mqtt_channel *channel, uint16_t packet_id, uint64_t number) {
    struct mqtt_channel_flight *flight = flight_find(channel, packet_id);
    if (flight && flight->finished_by == number) flight_free(channel, flight);
}
