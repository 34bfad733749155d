// Forwards a stored message to the AMQP queues bound to amq.topic. The publish completes only when
// they have it. So after a crash the device or the shard's next owner (from the intent) repeats the
// message, and the queues recognise the repeat by its identity.
#include "broker/listeners/mqtt/publishing/state.h"
#include "runtime/digest/siphash.h"

// The identity includes the time, since a restored cluster may reuse a sequence id.
static uint64_t message_dedup_id(const struct mqtt_outgoing *outgoing, uint64_t published_ms) {
    const struct rt_bytes producer = rt_buf_bytes(&outgoing->publisher->producer_name);
    return rt_siphash(outgoing->sequence, published_ms, producer) | 1;
}

static void on_forwarding_stalled(struct broker_exchange_call *call) {
    struct mqtt_outgoing *outgoing = rt_container_of(call, struct mqtt_outgoing, forwarding);
    struct mqtt_publisher *publisher = outgoing->publisher;
    if (outgoing->is_stalled) return;
    outgoing->is_stalled = true;
    publisher->stalled_bytes += sizeof(*outgoing) + outgoing->size;
    if (publisher->was_full) rt_flush_later(publisher->shard->loop, &publisher->step);
}

// Skips the check if no message of the publisher waits for a full queue.
bool mqtt_forwarding_is_congested(struct mqtt_publisher *publisher,
                                  const struct mqtt_message *message) {
    struct broker_topic_exchange *exchange = publisher->publishing->exchange;
    const struct mqtt_rules *rules = mqtt_feed_rules(publisher->feed);
    const bool by_default = publisher->shard->shards->server->settings->forwards_by_default;
    if (!publisher->stalled_bytes || !message->qos || !rules ||
        !mqtt_name_is_forwarded(rules, by_default, message->topic))
        return false;
    const struct broker_exchange_message asked = {.name = message->topic,
                                                  .payload = RT_BYTES_LITERAL(""),
                                                  .properties = message->properties,
                                                  .qos = message->qos};
    return exchange->is_congested(exchange, rt_buf_bytes(&publisher->space), &asked);
}

void mqtt_forwarding_start(struct mqtt_outgoing *outgoing, bool is_copy,
                           void (*done)(struct broker_exchange_call *call)) {
    struct mqtt_publisher *publisher = outgoing->publisher;
    struct broker_topic_exchange *exchange = publisher->publishing->exchange;
    const struct mqtt_rules *rules = mqtt_feed_rules(publisher->feed);
    const struct rt_bytes space = rt_buf_bytes(&publisher->space);
    if (!exchange) return;
    const bool by_default = publisher->shard->shards->server->settings->forwards_by_default;
    if (!mqtt_rules_forward_any(rules, by_default) || !exchange->may_route(exchange, space)) return;
    const struct mqtt_message message = mqtt_outgoing_message(outgoing);
    if (!mqtt_name_is_forwarded(rules, by_default, message.topic)) return;
    // A will does not wait for a full queue, since its client's next connection would wait behind
    // it.
    const bool is_will = outgoing->intent && !outgoing->intent->packet_id;
    const struct broker_exchange_message forwarded = {
        .name = message.topic,
        .data_topic = outgoing->line->outlet->partitions.name.full,
        .payload = message.payload,
        .properties = message.properties,
        .role = message.role,
        .identity = message_dedup_id(outgoing, message.published_ms),
        .expiry_s = message.expiry_s,
        .qos = message.qos,
        .expires = message.expires,
        .is_copy = is_copy,
        .is_patient = message.qos && !is_will};
    outgoing->forwarding.done = done;
    outgoing->forwarding.stalled = on_forwarding_stalled;
    exchange->publish(exchange, space, &forwarded, &outgoing->forwarding);
}

void mqtt_forwarding_abandon(struct mqtt_outgoing *outgoing) {
    if (outgoing->is_stalled)
        outgoing->publisher->stalled_bytes -= sizeof(*outgoing) + outgoing->size;
    if (outgoing->forwarding.state)
        outgoing->publisher->publishing->exchange->abandon(&outgoing->forwarding);
}
