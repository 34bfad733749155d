// The producers and consumers of the local broker: each has a relay, whose events become commands
// for the client.
#include "broker/service/handles/local_session.h"
#include "broker/types/pulsar_codes.h"

struct broker_local_member *broker_local_member_find(const struct broker_local *local,
                                                     uint64_t id) {
    struct broker_local_member *member = NULL;
    HASH_FIND(hh, local->members, &id, sizeof(id), member);
    return member;
}

void broker_local_member_detach(struct broker_local_member *member) {
    HASH_DEL(member->local->members, member);
    broker_relay_detach(member->relay);
    member->relay = NULL;
}

// CLOSING

// `destination` is the broker that has the topic now. If it is empty, the client looks the topic
// up.
static void close_command_send(struct broker_local_member *member,
                               struct service_destination destination) {
    const struct proto_pulsar_command
        producer = {.type = PROTO_PULSAR_CLOSE_PRODUCER,
                    .close_producer = {.producer_id = member->id,
                                       .assigned_broker_service_url = destination.url,
                                       .assigned_broker_service_url_tls = destination.url_tls}},
        consumer = {.type = PROTO_PULSAR_CLOSE_CONSUMER,
                    .close_consumer = {.consumer_id = member->id,
                                       .assigned_broker_service_url = destination.url,
                                       .assigned_broker_service_url_tls = destination.url_tls}};
    broker_local_member_detach(member);
    broker_local_send(member->local, member->is_producer ? &producer : &consumer);
}

static void end_of_topic_send(const struct broker_local_member *member) {
    const struct proto_pulsar_command command = {.type = PROTO_PULSAR_REACHED_END_OF_TOPIC,
                                                 .end_of_topic.consumer_id = member->id};
    broker_local_send(member->local, &command);
}

static void on_attach_refused(struct broker_local_member *member,
                              const struct broker_refusal *refusal) {
    broker_local_member_detach(member);
    broker_local_send_error(member->local, member->request, refusal);
}

// A user who cannot reach the other cluster is told that the topic is terminated.
static void on_migrated(struct broker_local_member *member, struct service_destination cluster) {
    static const struct broker_refusal terminated = {BROKER_REASON_TERMINATED,
                                                     "The topic has moved to another cluster"};
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_TOPIC_MIGRATED,
        .topic_migrated = {.resource_id = member->id,
                           .broker_service_url = cluster.url,
                           .broker_service_url_tls = cluster.url_tls}};
    if (member->local->reaches_others)
        broker_local_send(member->local, &command);
    else if (!member->is_producer)
        return end_of_topic_send(member);
    else if (member->request)
        return on_attach_refused(member, &terminated);
    close_command_send(member, (struct service_destination){0});
}

// A consumer that has unsubscribed must not subscribe again, which would make a new subscription.
static void on_closed_by_broker(struct broker_local_member *member,
                                const struct service_closure *closure) {
    if (closure->cause == SERVICE_CLOSED_UNSUBSCRIBED)
        member->is_unsubscribed = true;
    else if (closure->cause == SERVICE_CLOSED_MIGRATED)
        on_migrated(member, closure->destination);
    else
        close_command_send(member, member->local->reaches_others ? closure->destination
                                                                 : (struct service_destination){0});
}

static void on_relay_released(struct broker_local_member *member) {
    struct broker_local *local = member->local;
    if (member->close_request) broker_local_send_success(local, member->close_request);
    rt_free(member);
    broker_local_unref(local);
}

// PRODUCERS

static void producer_success_send(struct broker_local_member *member,
                                  const struct service_producer_info *info) {
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_PRODUCER_SUCCESS,
        .producer_success = {.request_id = member->request, .has_producer_ready = true}};
    struct proto_pulsar_producer_success *success = &answer.producer_success;
    if (info) {
        member->request = 0;
        success->producer_ready = success->has_last_sequence_id = true;
        success->producer_name = info->name;
        success->schema_version = info->schema_version;
        success->last_sequence_id = info->last_sequence;
        success->topic_epoch = info->topic_epoch;
        success->has_topic_epoch = info->has_topic_epoch;
    }
    broker_local_send(member->local, &answer);
}

static void on_published(struct broker_local_member *member,
                         const struct broker_relay_event *event) {
    const struct broker_relay_receipt *receipt = &event->receipt;
    member->has_failed |= receipt->err && receipt->err != RT_EREFUSED;
    if (member->has_failed) return;  // RELAY_CLOSED follows
    if (receipt->err) {
        const struct proto_pulsar_command error = {
            .type = PROTO_PULSAR_SEND_ERROR,
            .send_error = {.producer_id = member->id,
                           .sequence_id = receipt->highest,
                           .error = broker_pulsar_error(event->refusal.reason),
                           .message = rt_bytes_of(event->refusal.why)}};
        return broker_local_send(member->local, &error);
    }
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_SEND_RECEIPT,
        .send_receipt = {.producer_id = member->id,
                         .sequence_id = receipt->sequence,
                         .message_id = {.ledger_id = (uint64_t)receipt->position.ledger,
                                        .entry_id = (uint64_t)receipt->position.entry,
                                        .ack_set = &receipt->index,
                                        .ack_set_count = receipt->index >= 0},
                         .has_message_id = true}};
    broker_local_send(member->local, &answer);
}

// CONSUMERS

static void on_delivered(const struct broker_local_member *member,
                         const struct broker_relay_delivery *delivery) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_MESSAGE,
        .message = {.consumer_id = member->id,
                    .message_id = {.ledger_id = (uint64_t)delivery->position.ledger,
                                   .entry_id = (uint64_t)delivery->position.entry,
                                   .partition = delivery->partition,
                                   .has_partition = true},
                    .redelivery_count = delivery->redeliveries,
                    .ack_set = (const int64_t *)delivery->unacked,
                    .ack_set_count = delivery->unacked_words,
                    .consumer_epoch = delivery->epoch,
                    .has_consumer_epoch = true}};
    client_local_receive(member->local->client, &command, delivery->entry);
}

static void on_active_consumer_changed(const struct broker_local_member *member, bool is_active) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE,
        .active_change = {.consumer_id = member->id, .is_active = is_active}};
    broker_local_send(member->local, &command);
}

// The client also accepts an ACK_RESPONSE as the reply to a request to unsubscribe.
static void on_reply(struct broker_local_member *member, const struct broker_relay_event *event) {
    const struct proto_pulsar_command stored = {
        .type = PROTO_PULSAR_ACK_RESPONSE,
        .ack_response = {.request_id = event->request, .message = RT_BYTES_LITERAL("stored")}};
    if (!event->refusal.why) return broker_local_send(member->local, &stored);
    broker_local_send_error(member->local, event->request, &event->refusal);
    // The deletion of the subscription has failed after it had closed the consumer.
    if (member->relay && member->is_unsubscribed && event->request == member->unsubscribe_request)
        close_command_send(member, (struct service_destination){0});
}

static void on_last_message_id_found(struct broker_local_member *member,
                                     const struct broker_relay_last *last) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE,
        .last_id_response = {
            .request_id = last->request,
            .last_message_id = {.ledger_id = (uint64_t)last->position.ledger,
                                .entry_id = (uint64_t)last->position.entry,
                                .batch_index = last->batch_index,
                                .has_batch_index = true},
            .has_consumer_mark_delete_position = true,
            .consumer_mark_delete_position = {.ledger_id = (uint64_t)last->acked.ledger,
                                              .entry_id = (uint64_t)last->acked.entry}}};
    broker_local_send(member->local, &command);
}

// CREATING

static void on_event(struct broker_relay_owner *owner, const struct broker_relay_event *event) {
    struct broker_local_member *member = rt_container_of(owner, struct broker_local_member, owner);
    switch (event->kind) {
    case RELAY_READY:
        if (member->is_producer) return producer_success_send(member, &event->producer);
        return broker_local_send_success(member->local, member->request);
    case RELAY_QUEUED: return producer_success_send(member, NULL);
    case RELAY_REFUSED: return on_attach_refused(member, &event->refusal);
    case RELAY_CLOSED: return on_closed_by_broker(member, &event->closure);
    case RELAY_PUBLISHED: return on_published(member, event);
    case RELAY_DELIVERED: return on_delivered(member, &event->delivery);
    case RELAY_ACTIVATED: return on_active_consumer_changed(member, event->is_active);
    case RELAY_ENDED: return end_of_topic_send(member);
    case RELAY_ANSWERED: return on_reply(member, event);
    case RELAY_FOUND_LAST: return on_last_message_id_found(member, &event->last);
    case RELAY_RELEASED: return on_relay_released(member);
    case RELAY_THROTTLED: rt_panic("the relay holds entries back itself");
    }
}

// Returns NULL after refusing the request.
static struct broker_local_member *member_new(struct broker_local *local, uint64_t id,
                                              uint64_t request) {
    struct broker_local_member *member = broker_local_member_find(local, id);
    if (member) broker_local_member_detach(member);
    if (broker_local_has_expired(local)) {
        broker_local_answer_later(local, request, &broker_local_expiry);
        return NULL;
    }
    member = RT_NEW(struct broker_local_member);
    member->id = id;
    member->local = local;
    member->request = request;
    member->owner.notify = on_event;
    HASH_ADD(hh, local->members, id, sizeof(member->id), member);
    local->refs++;
    return member;
}

void broker_local_produce(struct broker_local *local, const struct proto_pulsar_producer *request) {
    const struct service_producer_options options = {
        .attachment = {.topic = request->topic,
                       .creates = true,
                       .name = request->producer_name,
                       .schema = request->has_schema ? &request->schema : NULL,
                       .id = request->producer_id,
                       .properties = request->metadata,
                       .property_count = request->metadata_count},
        .access = broker_pulsar_access_mode(request->producer_access_mode),
        .topic_epoch = request->topic_epoch,
        .has_topic_epoch = request->has_topic_epoch,
        .initial_subscription = request->initial_subscription_name,
        .awaits_new_owner = true};
    struct broker_local_member *member =
        member_new(local, request->producer_id, request->request_id);
    if (!member) return;
    member->is_producer = true;
    member->relay =
        broker_relay_produce(local->service, &local->user, &options, false, &member->owner);
}

void broker_local_subscribe(struct broker_local *local,
                            const struct proto_pulsar_subscribe *request) {
    const struct broker_entry_id start = broker_pulsar_entry_id(&request->start_message_id);
    const struct service_consumer_options options = {
        .attachment = {.topic = request->topic,
                       .creates = request->force_topic_creation,
                       .name = request->consumer_name,
                       .schema = request->has_schema ? &request->schema : NULL,
                       .id = request->consumer_id,
                       .properties = request->metadata,
                       .property_count = request->metadata_count},
        .subscription = request->subscription,
        .type = broker_pulsar_subscription_type(request->sub_type),
        .is_durable = request->durable,
        .starts_at_oldest = request->initial_position == PROTO_PULSAR_INITIAL_EARLIEST,
        .start = request->has_start_message_id ? &start.position : NULL,
        .start_index = start.batch_index,
        .priority = request->priority_level,
        .reads_compacted = request->read_compacted,
        .is_replicated = request->replicate_subscription_state};
    struct broker_local_member *member =
        member_new(local, request->consumer_id, request->request_id);
    if (!member) return;
    member->relay = broker_relay_consume(local->service, &local->user, &options,
                                         request->consumer_epoch, &member->owner);
}
