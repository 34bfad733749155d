// Follows a message through the exchanges, breadth first. Each exchange and queue is reached once.
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/checks.h"
#include "broker/listeners/amqp/topology/state.h"
#include "broker/service/rpc/brokers.h"
#include "proto/amqp/tables.h"
#include "runtime/digest/siphash.h"

#define DELAY_MS_MAX UINT32_MAX

// Routing one message may take about 5 ms, and more in a large vhost, where all bindings may match.
enum { STEPS_MAX = 250000, STEPS_PER_RECORD = 4, HEADER_BYTES_PER_STEP = 16 };
enum { SLOW_STEPS = 2500 };
enum { LETTER_NS_PER_STEP = 100, LETTER_CREDIT_NS = 2000000 };

struct hop {
    struct amqp_exchange_item *exchange;
    uint64_t delay_ms;
};

// Returns 0 for a text that is no number.
static uint64_t delay_parse(struct rt_bytes text) {
    uint64_t delay_ms = 0;
    for (size_t i = 0; i < text.size && delay_ms <= DELAY_MS_MAX; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return 0;
        delay_ms = delay_ms * 10 + (uint64_t)(text.data[i] - '0');
    }
    return delay_ms;
}

// As in RabbitMQ's plug-in, a message whose delay is invalid or too long is not delayed.
static uint64_t delay_of(const struct amqp_message *message) {
    struct proto_amqp_value value;
    uint64_t delay_ms = 0;
    if (!proto_amqp_table_find(message->headers, RT_BYTES_LITERAL("x-delay"), &value)) return 0;
    if (value.kind == PROTO_AMQP_INTEGER) delay_ms = (uint64_t)value.integer;
    if (value.kind == PROTO_AMQP_STRING) delay_ms = delay_parse(value.bytes);
    if (value.kind == PROTO_AMQP_REAL && value.real > 0 && value.real <= DELAY_MS_MAX)
        delay_ms = (uint64_t)value.real;
    return delay_ms <= DELAY_MS_MAX ? delay_ms : 0;
}

static void destination_add(struct amqp_model *model, struct amqp_end *end, uint64_t delay_ms) {
    if (end->reached_by == model->route_count) return;
    end->reached_by = model->route_count;
    if (end->queue) {
        const struct amqp_route_target target = {&end->queue->queue, delay_ms};
        rt_buf_append(&model->targets, RT_BYTES(&target, sizeof(target)));
    } else {
        const struct hop hop = {end->exchange, delay_ms};
        rt_buf_append(&model->hops, RT_BYTES(&hop, sizeof(hop)));
    }
}

static void named_queues_add(struct amqp_model *model, const struct amqp_message *message,
                             struct amqp_route *route) {
    struct rt_bytes key;
    for (struct amqp_key_walk keys = amqp_message_keys(message);
         amqp_message_next_key(&keys, &key);) {
        const struct amqp_queue_item *queue = amqp_model_queue(model, key);
        if (queue) destination_add(model, queue->end, 0);
        route->needs_sync |= !queue;
    }
}

// A stored queue belongs to no broker, and so counts as local on each.
static bool is_local_queue(const struct amqp_model *model, const struct amqp_end *end) {
    return end->queue && (!end->queue->queue.broker.size ||
                          rt_bytes_equal(end->queue->queue.broker, rt_buf_bytes(&model->broker)));
}

static uint64_t random_draw(const struct amqp_model *model, struct rt_bytes exchange) {
    return model->identity ? rt_siphash(0, model->identity, exchange)
                           : rt_siphash(model->secret, model->route_count, exchange);
}

// Returns NULL if the exchange has no destination for the message.
static struct amqp_end *destination_choose(struct amqp_model *model,
                                           const struct amqp_exchange_item *item,
                                           const struct amqp_message *message) {
    const struct amqp_exchange *exchange = &item->exchange;
    const bool is_random = item->router.kind == AMQP_ROUTER_RANDOM;
    struct amqp_choice choice = {.hash = is_random
                                             ? random_draw(model, exchange->name)
                                             : amqp_hash_message(exchange->arguments, message)};
    model->matches.steps_left -= (int64_t)item->active_count;
    if (!is_random && exchange->arguments.size)
        model->matches.steps_left -=
            (int64_t)((exchange->arguments.size + message->headers.size) / HEADER_BYTES_PER_STEP);
    rt_list_each (node, &item->end->outgoing) {
        const struct amqp_binding_item *binding =
            rt_container_of(node, struct amqp_binding_item, outgoing);
        if (binding->rule && (!is_random || is_local_queue(model, binding->destination)))
            amqp_choice_offer(&choice, binding->candidate, binding->destination);
    }
    return choice.target;
}

// Returns whether a binding has taken the message.
static bool bindings_follow(struct amqp_model *model, struct hop hop,
                            const struct amqp_message *message, struct amqp_route *route) {
    struct amqp_matches *matches = &model->matches;
    if (amqp_router_kind_chooses(hop.exchange->router.kind)) {
        struct amqp_end *chosen = destination_choose(model, hop.exchange, message);
        if (chosen) destination_add(model, chosen, hop.delay_ms);
        route->has_choice |= chosen != NULL;
        return chosen != NULL;
    }
    amqp_router_match(&hop.exchange->router, message, matches);
    for (size_t i = 0; i < matches->count; i++)
        destination_add(model, matches->targets[i], hop.delay_ms);
    return matches->count > 0;
}

static void hop_follow(struct amqp_model *model, struct hop hop, const struct amqp_message *message,
                       struct amqp_route *route) {
    struct amqp_matches *matches = &model->matches;
    if (hop.exchange->delays) {
        hop.delay_ms = delay_of(message);
        matches->steps_left -= (int64_t)(message->headers.size / HEADER_BYTES_PER_STEP);
    }
    if (bindings_follow(model, hop, message, route) || !hop.exchange->alternate.size) return;
    const struct amqp_exchange_item *alternate =
        amqp_model_exchange(model, hop.exchange->alternate);
    if (alternate) destination_add(model, alternate->end, hop.delay_ms);
    route->needs_sync = true;
}

static int64_t steps_max(const struct amqp_model *model) {
    return STEPS_MAX + STEPS_PER_RECORD * (int64_t)HASH_COUNT(model->items);
}

struct amqp_route amqp_model_route(struct amqp_model *model, const struct amqp_message *message) {
    model->matches.steps_left = steps_max(model);
    const struct amqp_exchange_item *first = amqp_model_exchange(model, message->exchange);
    if (!first) return (struct amqp_route){.needs_sync = true};
    struct amqp_route route = {.exchange = &first->exchange};
    model->route_count++;
    rt_buf_clear(&model->hops);
    rt_buf_clear(&model->targets);
    if (message->exchange.size)
        destination_add(model, first->end, 0);
    else
        named_queues_add(model, message, &route);
    for (size_t at = 0; at < model->hops.size; at += sizeof(struct hop)) {
        struct hop hop;
        memcpy(&hop, model->hops.data + at, sizeof(hop));
        hop_follow(model, hop, message, &route);
        if (model->matches.steps_left < 0)
            return (struct amqp_route){.exchange = route.exchange, .is_too_costly = true};
    }
    route.targets = (const void *)model->targets.data;
    route.count = model->targets.size / sizeof(*route.targets);
    route.needs_sync |= !route.count;
    return route;
}

static uint64_t steps_taken(const struct amqp_model *model) {
    return (uint64_t)(steps_max(model) - model->matches.steps_left);
}

static struct amqp_route vhost_route(struct amqp_vhost *vhost, const struct amqp_message *message,
                                     uint64_t identity) {
    struct amqp_model *model = &vhost->model;
    model->identity = identity;
    if (!model->broker.size) broker_remote_own_name(vhost->server->service, &model->broker);
    return amqp_model_route(model, message);
}

struct amqp_route amqp_route_message(struct amqp_vhost *vhost, const struct amqp_message *message) {
    struct amqp_route route = vhost_route(vhost, message, 0);
    route.was_slow = steps_taken(&vhost->model) + route.count > SLOW_STEPS;
    return route;
}

struct amqp_route amqp_route_dead_letter(struct amqp_vhost *vhost,
                                         const struct amqp_message *message, uint64_t identity) {
    uint64_t now_ns = rt_loop_now(vhost->server->loop);
    if (vhost->letters_paid_ns > now_ns + LETTER_CREDIT_NS)
        return (struct amqp_route){.due_ns = vhost->letters_paid_ns};
    const struct amqp_route route = vhost_route(vhost, message, identity);
    if (vhost->letters_paid_ns < now_ns) vhost->letters_paid_ns = now_ns;
    vhost->letters_paid_ns += steps_taken(&vhost->model) * LETTER_NS_PER_STEP;
    return route;
}

enum proto_amqp_code amqp_route_check(const struct amqp_vhost *vhost,
                                      const struct amqp_route *route,
                                      const struct amqp_message *message,
                                      struct proto_amqp_error *error) {
    const struct amqp_resource exchange = {"exchange", message->exchange, vhost->model.name, error};
    if (!route->exchange) return amqp_refuse_missing(&exchange);
    if (route->is_too_costly)
        return proto_amqp_error_set(
            error, PROTO_AMQP_PRECONDITION_FAILED,
            "too many routing keys or headers for the bindings of " AMQP_RESOURCE,
            AMQP_RESOURCE_OF(&exchange));
    if (!route->exchange->is_internal) return PROTO_AMQP_OK;
    return proto_amqp_error_set(error, PROTO_AMQP_ACCESS_REFUSED,
                                "cannot publish to internal " AMQP_RESOURCE,
                                AMQP_RESOURCE_OF(&exchange));
}

void amqp_route_count(const struct amqp_route *route) {
    if (!route->exchange) return;
    struct amqp_exchange *exchange =
        &rt_container_of(route->exchange, struct amqp_exchange_item, exchange)->exchange;
    exchange->published++;
    exchange->unroutable += !route->count;
}
