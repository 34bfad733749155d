// Passes deliveries on to a connection, and gives their credit back to the shard.
#include <assert.h>

#include "broker/listeners/mqtt/link/channel.h"

enum { CREDIT_STEP = MQTT_LINK_CREDIT / 4 };

// A delivery that is held back. Its credit is not returned while it waits, which limits the memory.
struct held_delivery {
    struct rt_list link;
    struct mqtt_delivery delivery;
    struct mqtt_message message;
    struct rt_buf memory;  // the identifiers, and then the message
};

static void credit_return(struct mqtt_channel *channel) {
    if (channel->used_credit < CREDIT_STEP || channel->is_blocked) return;
    if (!channel->is_attached || !channel->owner || !rt_list_is_empty(&channel->held)) return;
    const uint64_t credit = RT_BIG_ENDIAN(64, (uint64_t)channel->used_credit);
    mqtt_uplink_send(&channel->trunk->uplink, MQTT_EVENT_CREDIT, channel->number,
                     RT_BYTES(&credit, sizeof(credit)));
    channel->used_credit = 0;
}

void mqtt_channel_set_blocked(struct mqtt_channel *channel, bool is_blocked) {
    channel->is_blocked = is_blocked;
    credit_return(channel);
}

static void delivery_forward(struct mqtt_channel *channel, const struct mqtt_delivery *delivery) {
    if (delivery->qos) mqtt_flights_add(channel, delivery);
    if (channel->end->events->deliver(channel->owner, delivery)) return;
    if (!delivery->qos || !channel->owner) return;
    mqtt_requests_add(channel, &(struct mqtt_request){.type = MQTT_REQUEST_DISCARD,
                                                      .packet_id = delivery->packet_id});
}

static void delivery_copy_and_enqueue(struct mqtt_channel *channel,
                                      const struct mqtt_delivery *delivery) {
    struct held_delivery *held = RT_NEW(struct held_delivery);
    const size_t identifiers_size = delivery->identifier_count * sizeof(uint32_t);
    struct rt_writer w = rt_writer_into(&held->memory);
    rt_write_bytes(&w, RT_BYTES(delivery->identifiers, identifiers_size));
    mqtt_message_write(&w, delivery->message);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&held->memory));
    held->delivery = *delivery;
    held->delivery.identifiers = (const void *)rt_read_bytes(&r, identifiers_size).data;
    held->delivery.message = &held->message;
    mqtt_message_read(&r, &held->message);
    assert(rt_reader_done(&r));
    rt_list_push_back(&channel->held, &held->link);
}

static void held_delivery_free(struct held_delivery *held) {
    rt_list_remove(&held->link);
    rt_buf_fini(&held->memory);
    rt_free(held);
}

void mqtt_deliveries_offer(struct mqtt_channel *channel, const struct mqtt_delivery *delivery) {
    if (!channel->owner) return;
    channel->used_credit += mqtt_link_delivery_cost(delivery);
    enum mqtt_flight_verdict verdict = mqtt_flights_classify(channel, delivery);
    if (verdict == MQTT_FLIGHT_IS_NEW && rt_list_is_empty(&channel->held))
        delivery_forward(channel, delivery);
    else if (verdict != MQTT_FLIGHT_IS_REPEATED)
        delivery_copy_and_enqueue(channel, delivery);
    credit_return(channel);
}

void mqtt_deliveries_resume(struct mqtt_channel *channel) {
    rt_list_each_safe (node, &channel->held) {
        struct held_delivery *held = rt_container_of(node, struct held_delivery, link);
        enum mqtt_flight_verdict verdict = mqtt_flights_classify(channel, &held->delivery);
        if (!channel->owner || verdict == MQTT_FLIGHT_MUST_WAIT) return;
        if (verdict == MQTT_FLIGHT_IS_NEW) delivery_forward(channel, &held->delivery);
        held_delivery_free(held);
    }
    credit_return(channel);
}

void mqtt_deliveries_clear(struct mqtt_channel *channel) {
    rt_list_each_safe (node, &channel->held)
        held_delivery_free(rt_container_of(node, struct held_delivery, link));
}
