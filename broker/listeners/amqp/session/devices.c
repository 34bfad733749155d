// A message is routed once, by this loop's copy of the vhost. A bind is answered only when the
// copies have it, so a message without a route needs no sync. A queue that has not stored the
// message is sent it again, and recognises a repeat by its identity. Only a message that an
// exchange may have given to a deleted queue instead of another is routed again.
//
//   unrouted -> sent -> ended
//       ^       ^  |
//       +----- failed
#include "broker/listeners/amqp/session/devices.h"

#include <stdlib.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/session/device_messages.h"
#include "broker/listeners/amqp/session/guard.h"
#include "broker/listeners/amqp/topology/route.h"
#include "proto/amqp/tables.h"
#include "runtime/backoff.h"
#include "runtime/hash.h"
#include "runtime/machine.h"
#include "runtime/sort.h"

enum {
    // The number of failed messages retried in each round. Each success among them allows two more.
    RETRY_PROBES = 32,
    TURN_MESSAGES = 512,
    STALLED_BYTES_MAX = 1 << 20  // for one queue; beyond it further messages for it are refused
};

struct amqp_devices {
    struct broker_topic_exchange exchange;
    struct amqp_server *server;
    struct inlet *inlets;  // uthash by namespace
    struct rt_log_limit log_limit;
};

// A queue that has failed to store messages, which wait for it.
struct stall {
    UT_hash_handle hh;
    uint64_t id;
    size_t bytes;
};

// The device messages of one namespace. The struct lives until the listener is destroyed.
struct inlet {
    UT_hash_handle hh;
    struct amqp_devices *devices;
    struct amqp_vhost_hold hold;
    bool is_open;
    bool is_missing;  // the namespace, when the vhost was last opened
    struct rt_list unrouted, failed;
    struct stall *stalls;  // uthash by id
    struct rt_flush route;
    struct rt_timer pause, retry;  // of `unrouted`, and of `failed`
    uint8_t space[];
};

struct target {
    struct amqp_name name;
    uint64_t id;
    bool is_settled;
    bool is_stalled;  // the message counts in the queue's stall
};

struct transfer {
    struct rt_list link;  // not linked while it is sent
    struct inlet *inlet;
    struct broker_exchange_call *call;   // NULL: it was abandoned
    const struct amqp_message *message;  // NULL: no queue can have it
    struct amqp_letter letter;
    struct target *targets;
    size_t target_count, answers_missing;
    struct rt_buf served;  // the sorted ids of the queues that earlier routes have settled
    bool is_patient, is_retry, has_failed, was_refused, was_denied;
    bool has_choice;             // of its route; never with QoS 0
    struct rt_bytes data_topic;  // lies behind the role's NUL
    char role[];
};

static struct rt_bytes namespace_of(const struct inlet *inlet) {
    return RT_BYTES(inlet->space, inlet->hh.keylen);
}

// `event` is a literal, since the metrics of the log take their label from the format.
#define MQTT_MESSAGE_WARN(inlet, event, why)                                                  \
    do {                                                                                      \
        if (rt_log_allows(&(inlet)->devices->log_limit, AMQP_LISTENER))                       \
            rt_log_warn(AMQP_LISTENER, "a message of MQTT " event " namespace=%.*s why=%.*s", \
                        AMQP_TEXT(namespace_of(inlet)), AMQP_TEXT(why));                      \
    } while (0)

// Counts a message that a queue will never get, once however many queues miss it.
static void undelivered_message_count(struct transfer *transfer, bool is_denied) {
    bool *has_counted = is_denied ? &transfer->was_denied : &transfer->was_refused;
    if (!*has_counted)
        amqp_count(transfer->inlet->devices->server,
                   is_denied ? AMQP_STATISTIC_DENIED : AMQP_STATISTIC_REFUSED, 1);
    *has_counted = true;
}

static void unrouted_message_report(struct transfer *transfer, const char *why) {
    undelivered_message_count(transfer, false);
    MQTT_MESSAGE_WARN(transfer->inlet, "was not routed", rt_bytes_of(why));
}

static struct transfer *transfer_first(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct transfer, link);
}

static struct stall *stalled_queue_find(const struct inlet *inlet, uint64_t id) {
    struct stall *stall = NULL;
    HASH_FIND(hh, inlet->stalls, &id, sizeof(id), stall);
    return stall;
}

static void target_set_stalled(const struct transfer *transfer, struct target *target,
                               bool is_stalled) {
    if (target->is_stalled == is_stalled) return;
    struct inlet *inlet = transfer->inlet;
    struct stall *stall = stalled_queue_find(inlet, target->id);
    const size_t size = sizeof(*transfer) + amqp_message_footprint(transfer->message);
    if (!stall) {
        stall = RT_NEW(struct stall);
        stall->id = target->id;
        HASH_ADD(hh, inlet->stalls, id, sizeof(stall->id), stall);
    }
    target->is_stalled = is_stalled;
    stall->bytes = is_stalled ? stall->bytes + size : stall->bytes - size;
    if (stall->bytes) return;
    HASH_DEL(inlet->stalls, stall);
    rt_free(stall);
}

static void targets_free(struct transfer *transfer) {
    for (size_t i = 0; i < transfer->target_count; i++)
        target_set_stalled(transfer, &transfer->targets[i], false);
    rt_free(transfer->targets);
}

static void transfer_free(struct transfer *transfer) {
    if (transfer->call) transfer->call->state = NULL;
    rt_list_remove(&transfer->link);
    targets_free(transfer);
    amqp_message_drop(transfer->message);
    rt_buf_fini(&transfer->served);
    rt_free(transfer);
}

static void transfer_end(struct transfer *transfer) {
    struct broker_exchange_call *call = transfer->call;
    transfer_free(transfer);
    call->done(call);
}

// SENDING

static void failed_transfers_retry(struct inlet *inlet, unsigned count);
static void inlet_wake(struct inlet *inlet);

static void attempt_end(struct transfer *transfer) {
    struct inlet *inlet = transfer->inlet;
    const bool was_retry = transfer->is_retry;
    if (!transfer->call) return transfer_free(transfer);
    if (inlet->devices->server->is_stopping)
        return rt_list_push_back(&inlet->failed, &transfer->link);
    if (!transfer->has_failed) {
        transfer_end(transfer);
        if (was_retry) failed_transfers_retry(inlet, 2);
        return;
    }
    rt_list_push_back(&inlet->failed, &transfer->link);
    if (!rt_timer_is_armed(&inlet->retry)) rt_timer_retry(&inlet->retry, RT_RETRY_NORMAL);
    transfer->call->stalled(transfer->call);
}

// Handles a queue's reply. If the queue has not answered, it is unknown whether it is full, so only
// QoS 0 gives up.
static void on_queue_answered(void *context, uint64_t index,
                              const struct amqp_queue_event *answer) {
    struct transfer *transfer = context;
    struct target *target = &transfer->targets[index];
    const bool is_missed = answer->result != AMQP_QUEUE_OK && answer->result != AMQP_QUEUE_DELETED;
    const bool is_in_doubt = answer->result == AMQP_QUEUE_FAILED && transfer->letter.identity;
    target->is_settled = !is_missed || !(transfer->is_patient || is_in_doubt);
    if (answer->result == AMQP_QUEUE_DELETED && transfer->has_choice) target->is_settled = false;
    transfer->has_failed |= !target->is_settled;
    target_set_stalled(transfer, target, !target->is_settled);
    transfer->letter.is_copy |= is_in_doubt;
    if (is_missed && !transfer->inlet->devices->server->is_stopping) {
        const struct rt_bytes name = RT_BYTES(target->name.data, target->name.size);
        if (target->is_settled) {
            undelivered_message_count(transfer, false);
            MQTT_MESSAGE_WARN(transfer->inlet, "has missed a full or unreachable queue", name);
        } else {
            MQTT_MESSAGE_WARN(transfer->inlet, "waits for a full or unreachable queue", name);
        }
    }
    if (--transfer->answers_missing == 0) attempt_end(transfer);
}

static void target_send(struct transfer *transfer, size_t index,
                        const struct amqp_queue_definition *queue) {
    const struct amqp_destination destination = amqp_destination_of(queue);
    transfer->answers_missing++;
    amqp_link_publish_letter(transfer->inlet->devices->server, &destination, transfer->message,
                             transfer->letter,
                             (struct amqp_completion){on_queue_answered, transfer, index});
}

// Returns NULL if the queue is gone.
static const struct amqp_queue_definition *queue_of(const struct inlet *inlet,
                                                    const struct target *target) {
    if (!inlet->is_open) return NULL;
    const struct amqp_queue_definition *queue =
        amqp_queue_find(inlet->hold.vhost, RT_BYTES(target->name.data, target->name.size));
    return queue && amqp_queue_has_id(queue, target->id) ? queue : NULL;
}

static bool chosen_queue_is_gone(const struct transfer *transfer) {
    for (size_t i = 0; transfer->has_choice && i < transfer->target_count; i++) {
        const struct target *target = &transfer->targets[i];
        if (!target->is_settled && !queue_of(transfer->inlet, target)) return true;
    }
    return false;
}

static bool transfer_has_served_queue(const struct transfer *transfer, uint64_t id) {
    const size_t count = transfer->served.size / sizeof(id);
    return count && bsearch(&id, transfer->served.data, count, sizeof(id), rt_order_u64);
}

static void transfer_unroute(struct transfer *transfer) {
    struct rt_buf *served = &transfer->served;
    for (size_t i = 0; i < transfer->target_count; i++) {
        const struct target *target = &transfer->targets[i];
        if (target->is_settled) rt_buf_append(served, RT_BYTES(&target->id, sizeof(target->id)));
    }
    if (served->size)
        qsort(served->data, served->size / sizeof(uint64_t), sizeof(uint64_t), rt_order_u64);
    rt_list_push_back(&transfer->inlet->unrouted, &transfer->link);
    inlet_wake(transfer->inlet);
}

static void transfer_resend(struct transfer *transfer) {
    for (size_t i = 0; i < transfer->target_count; i++) {
        const struct amqp_queue_definition *queue =
            queue_of(transfer->inlet, &transfer->targets[i]);
        if (queue && !transfer->targets[i].is_settled) target_send(transfer, i, queue);
    }
}

// Retries `count` failed messages. A message whose queues are all gone ends here, and is not
// counted.
static void failed_transfers_retry(struct inlet *inlet, unsigned count) {
    for (struct transfer *next; count && (next = transfer_first(&inlet->failed)) != NULL;) {
        rt_list_remove(&next->link);
        next->is_retry = true;
        next->has_failed = false;
        if (chosen_queue_is_gone(next)) {
            transfer_unroute(next);
            continue;
        }
        transfer_resend(next);
        if (next->answers_missing)
            count--;
        else
            transfer_end(next);
    }
}

static void on_retry_due(struct rt_timer *timer) {
    struct inlet *inlet = rt_container_of(timer, struct inlet, retry);
    failed_transfers_retry(inlet, RETRY_PROBES);
    if (!rt_list_is_empty(&inlet->failed)) rt_timer_retry(timer, RT_RETRY_NORMAL);
}

// ROUTING

// Keeps the queues that the device may write to. MQTT's permission replaces the grant to produce; a
// RabbitMQ permission and a Deny apply as for a client. Returns false if the permissions cannot be
// read.
static bool targets_admit(struct transfer *transfer, const struct amqp_route *route) {
    struct inlet *inlet = transfer->inlet;
    struct amqp_server *server = inlet->devices->server;
    struct broker_principal principal;
    struct amqp_guard guard = {.principal = &principal,
                               .vhost = inlet->hold.vhost,
                               .user = rt_bytes_of(transfer->role),
                               .rights = AMQP_RIGHT_WRITE,
                               .audits = true};
    if (!broker_service_authorizes(server->service)) return true;
    amqp_principal_init(&principal, server,
                        &(struct broker_identity){.role = guard.user.size ? transfer->role : NULL},
                        NULL);
    const bool may = amqp_guard_publish(&guard, transfer->message->exchange) &&
                     amqp_guard_keys(&guard, transfer->message);
    for (size_t i = 0; i < route->count && guard.error.code != PROTO_AMQP_INTERNAL_ERROR; i++)
        transfer->targets[i].is_settled =
            !may || !amqp_guard_storage(&guard, BROKER_OP_WRITE, route->targets[i].queue);
    broker_principal_fini(&principal);
    if (guard.error.code == PROTO_AMQP_INTERNAL_ERROR) return false;
    if (!guard.error.code) return true;
    // Counts as denied, not as refused, which would raise an alert: an operator set this rule.
    undelivered_message_count(transfer, true);
    MQTT_MESSAGE_WARN(transfer->inlet, "was kept from a queue", rt_bytes_of(guard.error.text));
    return true;
}

// Whether amq.topic has a binding or an alternate exchange. The vhost must be open.
static bool inlet_has_routes(const struct inlet *inlet) {
    const struct amqp_exchange *source =
        amqp_exchange_find(inlet->hold.vhost, RT_BYTES_LITERAL(BROKER_TOPIC_EXCHANGE));
    // A policy may name an alternate exchange.
    struct rt_bytes alternate;
    const struct amqp_policy *policy = source ? amqp_exchange_policy(source) : NULL;
    return (source && amqp_binding_next_from(source, NULL)) ||
           (policy && proto_amqp_find_string(policy->definition, "alternate-exchange", &alternate));
}

// Returns the time of the next attempt, or 0 if the message has been sent to its queues, if any.
static uint64_t transfer_route(struct transfer *transfer) {
    struct inlet *inlet = transfer->inlet;
    const struct amqp_route route =
        amqp_route_dead_letter(inlet->hold.vhost, transfer->message, transfer->letter.identity);
    if (route.due_ns) return route.due_ns;
    if (route.is_too_costly) unrouted_message_report(transfer, "its bindings take too many steps");
    if (!route.count) return 0;
    targets_free(transfer);
    transfer->targets = rt_alloc_zero(route.count, sizeof(*transfer->targets));
    transfer->target_count = route.count;
    if (!targets_admit(transfer, &route))
        return rt_loop_now(inlet->pause.loop) + rt_retry_ns(inlet->pause.loop, RT_RETRY_NORMAL, 1);
    if (!transfer->is_retry) amqp_route_count(&route);
    transfer->has_choice = route.has_choice && transfer->letter.identity;
    for (size_t i = 0; i < route.count; i++) {
        const struct amqp_queue_definition *queue = route.targets[i].queue;
        struct target *target = &transfer->targets[i];
        target->id = queue->address.id;
        target->name.size = (uint8_t)queue->address.name.size;
        memcpy(target->name.data, queue->address.name.data, target->name.size);
        target->is_settled |= transfer_has_served_queue(transfer, target->id);
        // Skips a queue whose x-pulsar-topic is MQTT's data topic. The queue reads the message from
        // there, and would write it back.
        target->is_settled |= rt_bytes_equal(queue->terms.pulsar_topic, transfer->data_topic);
        if (!target->is_settled) target_send(transfer, i, queue);
    }
    return 0;
}

static void waiting_messages_route(struct rt_flush *flush) {
    struct inlet *inlet = rt_container_of(flush, struct inlet, route);
    struct amqp_server *server = inlet->devices->server;
    const bool is_missing = inlet->is_missing;
    inlet->is_missing = false;
    if (server->is_stopping || rt_timer_is_armed(&inlet->pause)) return;
    if (!inlet->is_open && !is_missing) {
        if (!inlet->hold.vhost) amqp_vhost_open(&inlet->hold, server, namespace_of(inlet));
        return;
    }
    unsigned count = 0;
    for (struct transfer *next; (next = transfer_first(&inlet->unrouted)) != NULL;) {
        if (++count > TURN_MESSAGES) return rt_timer_after(&inlet->pause, 0);
        if (inlet->is_open && !next->message && inlet_has_routes(inlet))
            unrouted_message_report(next, "its topic or properties are too long for AMQP");
        const uint64_t due_ns = inlet->is_open && next->message ? transfer_route(next) : 0;
        if (due_ns) return rt_timer_at(&inlet->pause, due_ns);
        rt_list_remove(&next->link);
        if (!next->answers_missing) transfer_end(next);
    }
}

// NAMESPACES

static void inlet_wake(struct inlet *inlet) {
    if (!rt_list_is_empty(&inlet->unrouted)) rt_flush_later(inlet->pause.loop, &inlet->route);
}

static void on_pause_over(struct rt_timer *timer) {
    inlet_wake(rt_container_of(timer, struct inlet, pause));
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct inlet *inlet = rt_container_of(hold, struct inlet, hold);
    inlet->is_open = !err;
    inlet->is_missing = err == RT_ENOTFOUND && !rt_list_is_empty(&inlet->unrouted);
    if (!err || err == RT_ENOTFOUND) return inlet_wake(inlet);
    if (!inlet->devices->server->is_stopping)
        MQTT_MESSAGE_WARN(inlet, "waits for the bindings of its vhost",
                          rt_bytes_of(rt_err_text(err)));
    rt_timer_retry(&inlet->pause, RT_RETRY_NORMAL);
}

static void on_vhost_gone(struct amqp_vhost_hold *hold) {
    amqp_vhost_close(hold);
    rt_container_of(hold, struct inlet, hold)->is_open = false;
}

static struct inlet *inlet_ensure(struct broker_topic_exchange *exchange, struct rt_bytes space) {
    struct amqp_devices *devices = rt_container_of(exchange, struct amqp_devices, exchange);
    struct inlet *inlet = NULL;
    HASH_FIND(hh, devices->inlets, space.data, space.size, inlet);
    if (inlet) return inlet;
    inlet = rt_alloc_zero(1, sizeof(*inlet) + space.size);
    memcpy(inlet->space, space.data, space.size);
    inlet->devices = devices;
    inlet->hold = (struct amqp_vhost_hold){.opened = on_vhost_opened, .gone = on_vhost_gone};
    rt_list_init(&inlet->unrouted);
    rt_list_init(&inlet->failed);
    rt_flush_init(&inlet->route, waiting_messages_route, "amqp.devices");
    rt_timer_init(&inlet->pause, devices->server->loop, on_pause_over, "amqp.devices");
    rt_timer_init(&inlet->retry, devices->server->loop, on_retry_due, "amqp.devices_retry");
    HASH_ADD_KEYPTR(hh, devices->inlets, inlet->space, space.size, inlet);
    return inlet;
}

// THE EXCHANGE

static bool exchange_may_route(struct broker_topic_exchange *exchange, struct rt_bytes space) {
    const struct inlet *inlet = inlet_ensure(exchange, space);
    return !inlet->is_open || inlet_has_routes(inlet);
}

static bool exchange_is_congested(struct broker_topic_exchange *exchange, struct rt_bytes space,
                                  const struct broker_exchange_message *source) {
    struct inlet *inlet = inlet_ensure(exchange, space);
    if (!inlet->stalls || !inlet->is_open) return false;
    const struct amqp_message *message =
        amqp_message_of_device(rt_loop_slabs(inlet->devices->server->loop), source, 0);
    if (!message) return false;
    const struct amqp_route route = amqp_route_dead_letter(inlet->hold.vhost, message, 1);
    bool is_congested = false;
    for (size_t i = 0; i < route.count && !is_congested; i++) {
        const struct amqp_queue_address *address = &route.targets[i].queue->address;
        const struct stall *stall = stalled_queue_find(inlet, address->id);
        is_congested = stall && stall->bytes > STALLED_BYTES_MAX;
        if (is_congested)
            MQTT_MESSAGE_WARN(inlet,
                              "was refused, since too many wait for a full or unreachable queue",
                              address->name);
    }
    amqp_message_drop(message);
    return is_congested;
}

static void exchange_publish(struct broker_topic_exchange *exchange, struct rt_bytes space,
                             const struct broker_exchange_message *message,
                             struct broker_exchange_call *call) {
    struct inlet *inlet = inlet_ensure(exchange, space);
    const struct amqp_server *server = inlet->devices->server;
    struct transfer *transfer = call->state =
        rt_alloc_zero(1, sizeof(*transfer) + message->role.size + 1 + message->data_topic.size);
    char *data_topic = transfer->role + message->role.size + 1;
    memcpy(data_topic, message->data_topic.data, message->data_topic.size);
    transfer->data_topic = RT_BYTES(data_topic, message->data_topic.size);
    transfer->inlet = inlet;
    transfer->call = call;
    transfer->is_patient = message->is_patient;
    if (message->qos) transfer->letter = (struct amqp_letter){message->identity, message->is_copy};
    if (message->role.size) memcpy(transfer->role, message->role.data, message->role.size);
    // MQTT's packet size limit applies instead of AMQP's body size limit.
    transfer->message =
        amqp_message_of_device(rt_loop_slabs(server->loop), message,
                               rt_machine_wall_ns(rt_loop_machine(server->loop)) / RT_NS_PER_MS);
    rt_list_push_back(&inlet->unrouted, &transfer->link);
    if (!server->is_stopping) inlet_wake(inlet);
}

static void exchange_abandon(struct broker_exchange_call *call) {
    struct transfer *transfer = call->state;
    call->state = NULL;
    transfer->call = NULL;
    if (!transfer->answers_missing) transfer_free(transfer);
}

void amqp_devices_open(struct amqp_server *server) {
    struct amqp_devices *devices = server->devices = RT_NEW(struct amqp_devices);
    devices->server = server;
    devices->log_limit.burst = 1;
    devices->exchange = (struct broker_topic_exchange){.door.listener = BROKER_TOPIC_EXCHANGE,
                                                       .may_route = exchange_may_route,
                                                       .is_congested = exchange_is_congested,
                                                       .publish = exchange_publish,
                                                       .abandon = exchange_abandon};
    broker_operator_door_open(&devices->exchange.door, server->service);
}

void amqp_devices_stop(struct amqp_server *server, struct rt_task *stopped) {
    for (struct inlet *inlet = server->devices->inlets; inlet; inlet = inlet->hh.next) {
        amqp_vhost_close(&inlet->hold);
        inlet->is_open = false;
        rt_flush_forget(server->loop, &inlet->route);
        rt_timer_cancel(&inlet->pause);
        rt_timer_cancel(&inlet->retry);
    }
    broker_operator_door_close(&server->devices->exchange.door);
    rt_defer(server->loop, stopped);
}

// By now the callers have abandoned their messages, and the links have replied.
void amqp_devices_free(struct amqp_server *server) {
    if (!server->devices) return;
    struct inlet *inlet = server->devices->inlets;
    HASH_CLEAR(hh, server->devices->inlets);
    for (struct inlet *next; inlet; inlet = next) {
        next = inlet->hh.next;
        rt_free(inlet);
    }
    rt_free(server->devices);
}
