// A subscriber is a consumer of client/ on the link of its user.
#include "broker/service/handles/subscriber.h"

#include <assert.h>
#include <string.h>

#include "broker/names/tenant.h"
#include "broker/service/handles/conversions.h"
#include "broker/service/handles/lifetime.h"
#include "broker/service/service.h"
#include "client/batching.h"
#include "runtime/account.h"

enum { QUEUE_BYTES = 1 << 20 };

struct broker_subscriber {
    struct broker_handle_lifetime lifetime;
    struct broker_subscriber_owner *owner;
    struct client_consumer *consumer;  // NULL: it was refused at once
    struct client_consumer_owner consumer_owner;
    struct client_holding holding;
    size_t own_bytes;  // is holding.all_bytes if the owner has no such counter, or has closed it
    struct broker_message message;
    bool is_open, has_ended;
};

// EVENTS OF THE CONSUMER

static struct broker_subscriber *subscriber_of(struct client_consumer_owner *owner) {
    return rt_container_of(owner, struct broker_subscriber, consumer_owner);
}

static void on_opened(struct client_consumer_owner *owner, client_result result, const char *why) {
    struct broker_subscriber *self = subscriber_of(owner);
    const struct broker_handle_result converted = broker_handle_result_of(result, why);
    self->is_open = result == CLIENT_OK;
    self->owner->opened(self->owner, &converted);
}

static void on_messages_arrived(struct client_consumer_owner *owner) {
    struct broker_subscriber *self = subscriber_of(owner);
    if (self->is_open) self->owner->arrived(self->owner);
}

static void on_active_consumer_changed(struct client_consumer_owner *owner, const char *topic,
                                       bool is_active) {
    struct broker_subscriber *self = subscriber_of(owner);
    if (self->owner->activated) self->owner->activated(self->owner, topic, is_active);
}

static void on_consumer_ended(struct client_consumer_owner *owner, client_result result,
                              const char *why) {
    struct broker_subscriber *self = subscriber_of(owner);
    const struct broker_handle_result converted = broker_handle_result_of(result, why);
    if (!self->is_open || self->has_ended) return;
    self->has_ended = true;
    if (self->owner->ended) self->owner->ended(self->owner, &converted);
}

// OPENING AND CLOSING

static void on_open_refused(struct broker_handle_lifetime *lifetime,
                            const struct broker_handle_result *result) {
    struct broker_subscriber *self = rt_container_of(lifetime, struct broker_subscriber, lifetime);
    self->owner->opened(self->owner, result);
}

static void subscriber_free(struct broker_handle_lifetime *lifetime) {
    struct broker_subscriber *self = rt_container_of(lifetime, struct broker_subscriber, lifetime);
    rt_account_drop(self->holding.account);
    rt_free(self);
}

// Returns the tenant of the pattern or the first topic, whose name may be short or invalid.
static struct rt_bytes tenant_of(const struct broker_subscriber_options *options) {
    const char *name = options->pattern       ? options->pattern
                       : options->topic_count ? options->topics[0]
                                              : "";
    const char *scheme_end = strstr(name, "://");
    if (scheme_end) name = scheme_end + strlen("://");
    return strchr(name, '/') ? broker_tenant_of(rt_bytes_of(name)) : RT_BYTES_LITERAL("public");
}

static struct client_id start_of(const struct broker_subscriber_options *options) {
    if (options->start == BROKER_START_LATEST) return CLIENT_LATEST;
    if (options->start == BROKER_START_EARLIEST) return CLIENT_EARLIEST;
    assert(!options->subscription);
    return broker_message_id_to_client(&options->start_id);
}

static struct client_consumer_options options_convert(
    const struct broker_subscriber_options *options) {
    static const enum proto_pulsar_subscription_type types[BROKER_SUB_TYPES] = {
        [BROKER_SUB_EXCLUSIVE] = PROTO_PULSAR_SUB_EXCLUSIVE,
        [BROKER_SUB_SHARED] = PROTO_PULSAR_SUB_SHARED,
        [BROKER_SUB_FAILOVER] = PROTO_PULSAR_SUB_FAILOVER,
        [BROKER_SUB_KEY_SHARED] = PROTO_PULSAR_SUB_KEY_SHARED};
    return (struct client_consumer_options){.topics = options->topics,
                                            .topic_count = options->topic_count,
                                            .pattern = options->pattern,
                                            .subscription = options->subscription,
                                            .type = types[options->type],
                                            .initial = options->start == BROKER_START_EARLIEST
                                                           ? PROTO_PULSAR_INITIAL_EARLIEST
                                                           : PROTO_PULSAR_INITIAL_LATEST,
                                            .name = options->name,
                                            .start = start_of(options),
                                            .start_inclusive = options->start == BROKER_START_AT_ID,
                                            .pins_start = true,
                                            .awaits_partitions = options->awaits_partitions,
                                            .expects_topic = options->expects_topic,
                                            .ends_with_topic = options->ends_with_topic,
                                            .non_durable = options->is_non_durable,
                                            .read_compacted = options->reads_compacted,
                                            .priority = options->priority,
                                            .queue_size = options->credits,
                                            .queue_size_all = options->credits_all,
                                            .ack_delay_ms = options->ack_delay_ms,
                                            .negative_delay_ms = options->give_back_delay_ms,
                                            .redeliver_max = options->redeliveries_max,
                                            .dead_letter_topic = options->dead_letter_topic,
                                            .acks_within_batches = options->acks_within_batches,
                                            .schema = options->schema,
                                            .properties = options->properties,
                                            .properties_count = options->properties_count};
}

struct broker_subscriber *broker_subscriber_open(struct broker_service *service,
                                                 const struct broker_handle_user *user,
                                                 const struct broker_subscriber_options *options,
                                                 struct broker_subscriber_owner *owner) {
    struct broker_subscriber *subscriber = RT_NEW(struct broker_subscriber);
    struct client_consumer_options converted = options_convert(options);
    subscriber->owner = owner;
    subscriber->lifetime.refused = on_open_refused;
    subscriber->lifetime.destroy = subscriber_free;
    subscriber->consumer_owner =
        (struct client_consumer_owner){.opened = on_opened,
                                       .arrived = on_messages_arrived,
                                       .activated = on_active_consumer_changed,
                                       .ended = on_consumer_ended};
    subscriber->holding = (struct client_holding){
        .account = rt_account_get(rt_loop_machine(service->loop), tenant_of(options)),
        .message_bytes_max =
            options->message_bytes_max ? options->message_bytes_max : CLIENT_BODY_MAX,
        .queue_bytes = options->queue_bytes ? options->queue_bytes : QUEUE_BYTES,
        .all_bytes = options->all_held_bytes ? options->all_held_bytes : &subscriber->own_bytes};
    converted.holding = &subscriber->holding;
    struct client *client = broker_handle_begin(&subscriber->lifetime, service, user);
    if (client)
        subscriber->consumer =
            client_consumer_open(client, &converted, &subscriber->consumer_owner);
    return subscriber;
}

void broker_subscriber_close(struct broker_subscriber *subscriber, struct rt_task *closed) {
    struct rt_task *released = broker_handle_end(&subscriber->lifetime, closed);
    // Stops using the owner's counter, which may be freed first.
    *subscriber->holding.all_bytes -= subscriber->holding.held_bytes;
    subscriber->own_bytes = subscriber->holding.held_bytes;
    subscriber->holding.all_bytes = &subscriber->own_bytes;
    if (subscriber->consumer)
        client_consumer_close(subscriber->consumer, released);
    else
        rt_defer(subscriber->lifetime.loop, released);
}

void broker_subscriber_close_lost(struct broker_subscriber *subscriber, struct rt_task *closed) {
    if (subscriber->consumer) client_consumer_abandon(subscriber->consumer);
    broker_subscriber_close(subscriber, closed);
}

// MESSAGES

const struct broker_message *broker_subscriber_pop(struct broker_subscriber *subscriber) {
    if (!subscriber->is_open || subscriber->lifetime.is_closing) return NULL;
    const struct client_message *message = client_consumer_take(subscriber->consumer);
    if (!message) return NULL;
    subscriber->message = broker_message_of_client(message);
    return &subscriber->message;
}

size_t broker_subscriber_release(struct broker_subscriber *subscriber) {
    return subscriber->lifetime.is_closing ? 0 : client_consumer_release(subscriber->consumer);
}

void broker_subscriber_ack(struct broker_subscriber *subscriber, const struct broker_message_id *id,
                           struct broker_handle_call *stored) {
    const struct client_id converted = broker_message_id_to_client(id);
    assert(subscriber->is_open);
    if (stored)
        client_consumer_ack_stored(subscriber->consumer, &converted,
                                   broker_handle_call_wrap(stored));
    else
        client_consumer_ack(subscriber->consumer, &converted);
}

void broker_subscriber_give_back(struct broker_subscriber *subscriber,
                                 const struct broker_message_id *id) {
    const struct client_id converted = broker_message_id_to_client(id);
    assert(subscriber->is_open);
    client_consumer_redeliver_one(subscriber->consumer, &converted);
}

void broker_subscriber_give_back_later(struct broker_subscriber *subscriber,
                                       const struct broker_message_id *id) {
    const struct client_id converted = broker_message_id_to_client(id);
    assert(subscriber->is_open);
    client_consumer_negative_ack(subscriber->consumer, &converted);
}

void broker_subscriber_give_back_lost(struct broker_subscriber *subscriber,
                                      const struct broker_message_id *id) {
    const struct client_id converted = broker_message_id_to_client(id);
    assert(subscriber->is_open);
    client_consumer_abandon_one(subscriber->consumer, &converted);
}

void broker_subscriber_set_paused(struct broker_subscriber *subscriber, bool is_paused) {
    assert(subscriber->is_open && !subscriber->lifetime.is_closing);
    client_consumer_set_paused(subscriber->consumer, is_paused);
}

void broker_subscriber_unsubscribe(struct broker_subscriber *subscriber,
                                   struct broker_handle_call *call) {
    assert(subscriber->is_open && !subscriber->lifetime.is_closing);
    client_consumer_unsubscribe(subscriber->consumer, broker_handle_call_wrap(call));
}

bool broker_subscriber_is_at_end(const struct broker_subscriber *subscriber) {
    return subscriber->is_open && client_consumer_is_at_end(subscriber->consumer);
}

size_t broker_subscriber_held_bytes(const struct broker_subscriber *subscriber) {
    return subscriber->holding.held_bytes;
}

void broker_subscriber_set_queue_bytes(struct broker_subscriber *subscriber, size_t queue_bytes) {
    subscriber->holding.queue_bytes = queue_bytes;
}
