#include "broker/service/handles/local_broker.h"

#include <assert.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/types/pulsar_codes.h"

// COMMANDS OF THE CLIENT. Those for a producer or consumer that the topic has closed are dropped,
// because the client was notified and starts again.

static void entry_publish(struct broker_local *local, const struct proto_pulsar_send *send,
                          struct rt_slice entry) {
    const struct broker_local_member *member = broker_local_member_find(local, send->producer_id);
    uint64_t highest =
        send->has_highest_sequence_id ? send->highest_sequence_id : send->sequence_id;
    if (member) broker_relay_publish(member->relay, entry, send->sequence_id, highest);
}

static void consumer_relay_order_send(struct broker_local *local, uint64_t consumer,
                                      struct broker_relay_order order,
                                      const struct proto_pulsar_id *ids) {
    struct broker_local_member *member = broker_local_member_find(local, consumer);
    if (!member) return;
    if (order.kind == RELAY_UNSUBSCRIBE && !member->is_unsubscribed)
        member->unsubscribe_request = order.number;
    struct broker_entry_id *converted = rt_alloc_zero(order.id_count + 1, sizeof(*converted));
    for (size_t i = 0; i < order.id_count; i++) converted[i] = broker_pulsar_entry_id(&ids[i]);
    order.ids = converted;
    broker_relay_send_order(member->relay, &order);
    rt_free(converted);
}

// Handles have no transactions, so a request id can only mean that the acknowledgement must be
// stored before the reply.
static void ack_send(struct broker_local *local, const struct proto_pulsar_ack *ack) {
    struct broker_relay_order order = {
        .kind = RELAY_ACK, .number = ack->request_id, .id_count = ack->message_id_count};
    assert(!ack->has_txnid_least_bits);
    if (ack->ack_type == PROTO_PULSAR_ACK_CUMULATIVE) order.kind = RELAY_ACK_UP_TO;
    if (ack->has_request_id) order.kind = RELAY_ACK_AND_STORE;
    consumer_relay_order_send(local, ack->consumer_id, order, ack->message_id);
}

static void member_close(struct broker_local *local, uint64_t id, uint64_t request) {
    struct broker_local_member *member = broker_local_member_find(local, id);
    if (!member) return broker_local_answer_later(local, request, NULL);
    member->close_request = request;
    broker_local_member_detach(member);
}

static void redeliver_send(struct broker_local *local,
                           const struct proto_pulsar_redeliver *redeliver) {
    const struct broker_relay_order order = {.kind = redeliver->is_lost ? RELAY_RETURN_LOST
                                                                        : RELAY_REDELIVER,
                                             .number = redeliver->consumer_epoch,
                                             .id_count = redeliver->message_ids_count};
    consumer_relay_order_send(local, redeliver->consumer_id, order, redeliver->message_ids);
}

static void consumer_close(struct broker_local *local,
                           const struct proto_pulsar_close_consumer *request) {
    if (request->is_lost)
        consumer_relay_order_send(local, request->consumer_id,
                                  (struct broker_relay_order){.kind = RELAY_ABANDON}, NULL);
    member_close(local, request->consumer_id, request->request_id);
}

static void command_execute(struct client_local *interface,
                            const struct proto_pulsar_command *command, struct rt_slice entry) {
    struct broker_local *local = rt_container_of(interface, struct broker_local, interface);
    switch ((int)command->type) {
    case PROTO_PULSAR_SEND: return entry_publish(local, &command->send, entry);
    case PROTO_PULSAR_ACK: return ack_send(local, &command->ack);
    case PROTO_PULSAR_FLOW:
        return consumer_relay_order_send(
            local, command->flow.consumer_id,
            (struct broker_relay_order){.kind = RELAY_ADD_CREDITS,
                                        .number = command->flow.message_permits},
            NULL);
    case PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES:
        return redeliver_send(local, &command->redeliver);
    case PROTO_PULSAR_UNSUBSCRIBE:
        return consumer_relay_order_send(
            local, command->unsubscribe.consumer_id,
            (struct broker_relay_order){.kind = RELAY_UNSUBSCRIBE,
                                        .number = command->unsubscribe.request_id},
            NULL);
    case PROTO_PULSAR_GET_LAST_MESSAGE_ID:
        return consumer_relay_order_send(
            local, command->last_id.consumer_id,
            (struct broker_relay_order){.kind = RELAY_FIND_LAST,
                                        .number = command->last_id.request_id},
            NULL);
    case PROTO_PULSAR_PARTITIONED_METADATA:
        return broker_local_find_partitions(local, &command->partitions);
    case PROTO_PULSAR_LOOKUP: return broker_local_find_owner(local, &command->lookup);
    case PROTO_PULSAR_PRODUCER: return broker_local_produce(local, &command->producer);
    case PROTO_PULSAR_SUBSCRIBE: return broker_local_subscribe(local, &command->subscribe);
    case PROTO_PULSAR_CLOSE_PRODUCER:
        return member_close(local, command->close_producer.producer_id,
                            command->close_producer.request_id);
    case PROTO_PULSAR_CLOSE_CONSUMER: return consumer_close(local, &command->close_consumer);
    default: rt_panic("a handle has sent a command that the local broker does not know");
    }
}

static void on_disconnected(struct client_local *interface) {
    struct broker_local *local = rt_container_of(interface, struct broker_local, interface);
    struct broker_local_member *member, *next;
    broker_local_queries_abandon(local);
    HASH_ITER (hh, local->members, member, next) broker_local_member_detach(member);
}

// OPENING AND CLOSING

// Returns whether the user can reach other brokers. They would treat a user without credentials as
// anonymous. For a proxy's client, they would check the client but not the proxy.
static bool may_reach_other_brokers(const struct broker_service *service,
                                    const struct broker_handle_user *user) {
    const char *anonymous = service->config->anonymous_role;
    if (user->is_broker || !broker_service_authenticates(service)) return true;
    if (user->proxy) return false;
    return user->auth_data || (user->role && anonymous && strcmp(user->role, anonymous) == 0);
}

struct broker_local *broker_local_new(struct broker_service *service,
                                      const struct broker_handle_user *user) {
    struct broker_local *local = RT_NEW(struct broker_local);
    local->interface =
        (struct client_local){.execute = command_execute,
                              .disconnected = on_disconnected,
                              .message_size_max = broker_service_message_size_max(service)};
    local->service = service;
    local->user =
        (struct broker_handle_user){.role = rt_arena_optional_text(&local->arena, user->role),
                                    .proxy = rt_arena_optional_text(&local->arena, user->proxy),
                                    .lists = broker_role_lists_copy(&local->arena, user->lists),
                                    .expires_s = user->expires_s,
                                    .is_permitted = user->is_permitted,
                                    .client = rt_arena_optional_text(&local->arena, user->client)};
    local->reaches_others = may_reach_other_brokers(service, user);
    local->refs = 1;
    rt_list_init(&local->queries);
    broker_principal_init(&local->principal, service, NULL);
    broker_principal_assume(&local->principal, user->role, user->proxy);
    broker_principal_set_role_lists(&local->principal, user->lists);
    return local;
}

struct client_local *broker_local_interface(struct broker_local *local) {
    return &local->interface;
}

void broker_local_connect(struct broker_local *local, struct client *client, const char *url) {
    local->client = client;
    local->url = rt_arena_optional_text(&local->arena, url);
}

void broker_local_disconnect(struct broker_local *local) {
    local->client = NULL;
}

void broker_local_close(struct broker_local *local, struct rt_task *closed) {
    local->closed = closed;
    broker_local_unref(local);
}
