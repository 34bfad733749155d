// Publishes one message, and gets messages from a queue.
#include <assert.h>

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/link/receiver.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "broker/listeners/amqp/management/values.h"
#include "broker/listeners/amqp/topology/route.h"
#include "runtime/machine.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

// A get ends early at these limits; `message_count` shows that messages remain.
enum { GET_MESSAGES_MAX = 10000, GET_BYTES_MAX = 32 << 20 };

// PUBLISHING

static void on_publish_answered(void *context, uint64_t has_choice,
                                const struct amqp_queue_event *answer) {
    if (answer->result == AMQP_QUEUE_REFUSED || answer->result == AMQP_QUEUE_NOT_STORED)
        amqp_call_refuse(context, 400, "a queue has refused the message; check its limits");
    else if (answer->result == AMQP_QUEUE_DELETED && has_choice)
        amqp_call_refuse(context, 503, "a queue for the message was deleted; publish it again");
    else if (answer->result && answer->result != AMQP_QUEUE_DELETED)
        amqp_call_refuse_result(context, answer->result);
    amqp_call_arrive(context);
}

static void message_route(struct amqp_call *call, const struct amqp_message *message) {
    struct amqp_vhost *vhost = call->scopes->vhost;
    const struct amqp_route route = amqp_route_message(vhost, message);
    struct amqp_guard guard = amqp_scope_guard(call->scopes);
    bool may = amqp_guard_publish(&guard, message->exchange) &&
               !amqp_route_check(vhost, &route, message, &guard.error) &&
               amqp_guard_keys(&guard, message);
    for (size_t i = 0; may && i < route.count; i++)
        may = amqp_guard_storage(&guard, BROKER_OP_WRITE, route.targets[i].queue);
    if (!may) return amqp_call_refuse_error(call, &guard.error);
    amqp_route_count(&route);
    call->answer = json_pack("{s:b}", "routed", route.count > 0);
    for (size_t i = 0; i < route.count; i++) {
        const struct amqp_route_target *target = &route.targets[i];
        struct amqp_message draft = *message;
        draft.deliver_at_ms = message->published_ms + target->delay_ms;
        const struct amqp_message *delayed =
            target->delay_ms ? amqp_message_new(rt_loop_slabs(call->server->loop), &draft) : NULL;
        amqp_call_await(call);
        const struct amqp_destination destination = amqp_destination_of(target->queue);
        amqp_link_publish(call->server, &destination, delayed ? delayed : message,
                          (struct amqp_completion){on_publish_answered, call, route.has_choice});
        amqp_message_drop(delayed);
    }
}

static struct rt_bytes payload_read(struct amqp_call *call, struct amqp_members *members) {
    struct rt_bytes payload = amqp_members_text(members, "payload", NULL);
    if (amqp_member_is(call->body, "payload_encoding", "base64")) {
        struct rt_buf decoded = {0};
        if (rt_base64_decode(payload, &decoded))
            amqp_members_fail(members, "payload", "is not Base64");
        payload = rt_arena_copy(&call->arena, rt_buf_bytes(&decoded));
        rt_buf_fini(&decoded);
    } else if (!amqp_member_is(call->body, "payload_encoding", "string")) {
        amqp_members_fail(members, "payload_encoding", "must be string or base64");
    }
    if (payload.size > amqp_body_size_max(call->server))
        amqp_members_fail(members, "payload",
                          "is larger than geminga.amqpMaxMessageBytes or maxMessageSize");
    return payload;
}

static void message_publish(struct amqp_call *call) {
    struct rt_loop *loop = call->server->loop;
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    struct proto_amqp_error error;
    const struct proto_amqp_properties properties = amqp_members_properties(&members, "properties");
    struct rt_bytes payload = payload_read(call, &members);
    const struct amqp_publication publication = {
        .exchange = amqp_call_exchange(call, "name"),
        .routing_key = amqp_members_short(&members, "routing_key", NULL),
        .properties = &properties,
        .body = {.data = payload.data, .size = payload.size},
        .now_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS};
    if ((properties.flags & PROTO_AMQP_HAS_USER_ID) &&
        !rt_bytes_equal(properties.user_id, rt_bytes_of(call->user)) &&
        !amqp_principal_has_tag(&call->principal, "impersonator"))
        amqp_members_fail(&members, "user_id", "is not the authenticated user");
    if (!amqp_exchange_find(call->scopes->vhost, publication.exchange))
        return amqp_call_refuse_missing(call, "exchange");
    if (members.fault) return amqp_call_refuse(call, 400, "%s", members.fault);
    const struct amqp_message *message =
        amqp_message_from_publish(rt_loop_slabs(loop), &publication, &error);
    if (!message) return amqp_call_refuse_error(call, &error);
    message_route(call, message);
    amqp_message_drop(message);
}

const struct amqp_operation amqp_publish_message = {
    AMQP_RIGHT_WRITE, {amqp_step_open_vhosts, amqp_step_parse_body, message_publish}};

// GETTING. All messages are held until the last one has come, so that none comes twice.

struct getting {
    struct amqp_call *call;
    struct amqp_receiver *receiver;
    struct amqp_held **held;
    size_t count, wanted, bytes, payload_max;
    enum amqp_outcome outcome;
    bool wants_base64;
};

static void payload_add(json_t *row, struct rt_bytes payload, bool wants_base64) {
    struct rt_buf encoded = {0};
    bool is_text = !wants_base64 && rt_utf8_valid_size(payload) == payload.size;
    if (!is_text) rt_base64_encode(payload, false, &encoded);
    json_object_set_new(row, "payload", rt_json_text(is_text ? payload : rt_buf_bytes(&encoded)));
    json_object_set_new(row, "payload_encoding", json_string(is_text ? "string" : "base64"));
    rt_buf_fini(&encoded);
}

static void on_delivered(void *context, struct amqp_held *held,
                         const struct amqp_queue_event *event) {
    struct getting *getting = context;
    const struct amqp_message *message = event->delivery.message;
    struct amqp_guard guard = amqp_scope_guard(getting->call->scopes);
    assert(getting->count < getting->wanted);
    getting->held[getting->count++] = held;
    if (!amqp_guard_origins(&guard, message))
        return amqp_call_refuse_error(getting->call, &guard.error);
    struct rt_buf scratch = {0};
    struct rt_bytes properties =
        amqp_message_delivery_properties(message, event->delivery.delivery_count, &scratch);
    size_t size =
        message->body.size < getting->payload_max ? message->body.size : getting->payload_max;
    json_t *row = json_pack("{s:b, s:o, s:o, s:o}", "redelivered", event->delivery.is_redelivered,
                            "exchange", rt_json_text(message->exchange), "routing_key",
                            rt_json_text(message->routing_key), "properties",
                            amqp_properties_json(properties));
    amqp_member_set_count(row, "payload_bytes", message->body.size);
    amqp_member_set_count(row, "message_count", event->messages);
    payload_add(row, RT_BYTES(message->body.data, size), getting->wants_base64);
    json_array_append_new(getting->call->answer, row);
    getting->bytes += size + properties.size;
    rt_buf_fini(&scratch);
}

// The response has the messages even if their settlement has failed, since it may have taken
// effect.
static void on_receiver_closed(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    (void)cookie;
    (void)answer;
    amqp_call_arrive(context);
}

static void on_get_result(void *context, uint64_t cookie, const struct amqp_queue_event *answer) {
    struct getting *getting = context;
    struct amqp_call *call = getting->call;
    (void)cookie;
    if (!answer->result && !call->reason && getting->count < getting->wanted &&
        getting->bytes < GET_BYTES_MAX)
        return amqp_receiver_get(
            getting->receiver, (struct amqp_completion){.done = on_get_result, .context = getting});
    if (answer->result && answer->result != AMQP_QUEUE_EMPTY)
        amqp_call_refuse_result(call, answer->result);
    enum amqp_outcome outcome =
        call->reason || !call->reply ? AMQP_OUTCOME_RELEASE : getting->outcome;
    for (size_t i = 0; i < getting->count; i++)
        amqp_receiver_settle(getting->receiver, getting->held[i], outcome);
    amqp_receiver_close(getting->receiver,
                        (struct amqp_completion){.done = on_receiver_closed, .context = call});
}

static enum amqp_outcome outcome_read(struct amqp_members *members) {
    static const char *const modes[] = {[AMQP_OUTCOME_ACK] = "ack_requeue_false",
                                        [AMQP_OUTCOME_REQUEUE] = "ack_requeue_true",
                                        [AMQP_OUTCOME_FAIL] = "reject_requeue_true",
                                        [AMQP_OUTCOME_REJECT] = "reject_requeue_false",
                                        [AMQP_OUTCOME_RELEASE] = "peek"};
    for (size_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
        if (amqp_member_is(members->object, "ackmode", modes[i])) return (enum amqp_outcome)i;
    }
    amqp_members_fail(members, "ackmode",
                      "must be ack_requeue_true, ack_requeue_false, reject_requeue_true, "
                      "reject_requeue_false or peek");
    return AMQP_OUTCOME_RELEASE;
}

static void messages_get(struct amqp_call *call) {
    static const struct amqp_receiver_events events = {.delivered = on_delivered};
    const struct amqp_queue_definition *queue = amqp_call_queue_access(call, BROKER_OP_READ);
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    struct getting *getting = rt_arena_alloc(&call->arena, sizeof(*getting));
    size_t wanted = (size_t)amqp_members_integer(&members, "count", 0, INT64_MAX);
    size_t truncate = (size_t)amqp_members_integer(&members, "truncate", 0, INT64_MAX);
    *getting = (struct getting){.call = call,
                                .wanted = wanted < GET_MESSAGES_MAX ? wanted : GET_MESSAGES_MAX,
                                .payload_max = truncate ? truncate : SIZE_MAX,
                                .outcome = outcome_read(&members),
                                .wants_base64 = amqp_member_is(call->body, "encoding", "base64")};
    if (!json_object_get(call->body, "count")) amqp_members_fail(&members, "count", "is missing");
    if (!getting->wants_base64 &&
        !rt_bytes_equal(amqp_members_text(&members, "encoding", "auto"), RT_BYTES_LITERAL("auto")))
        amqp_members_fail(&members, "encoding", "must be auto or base64");
    if (members.fault) return amqp_call_refuse(call, 400, "%s", members.fault);
    if (queue && queue->terms.is_stream)
        return amqp_call_refuse(call, 400, "basic.get not supported by stream queues");
    call->answer = json_array();
    if (!queue || !wanted) return;
    getting->held = rt_arena_zero(&call->arena, getting->wanted, sizeof(struct amqp_held *));
    const struct amqp_destination destination = amqp_destination_of(queue);
    getting->receiver = amqp_receiver_open(call->server, &destination, &events, getting);
    amqp_call_await(call);
    amqp_receiver_get(getting->receiver,
                      (struct amqp_completion){.done = on_get_result, .context = getting});
}

const struct amqp_operation amqp_get_messages = {
    AMQP_RIGHT_READ, {amqp_step_open_vhosts, amqp_step_parse_body, messages_get}};
