// Keeps the settlements that remove a message until a FLUSH has confirmed them. A requeue is not
// repeated, since the queue requeues every unclaimed message anyway, and a repeated claim could
// take the message from its next consumer. For a quorum queue, the message's failure count is
// repeated.
#include "broker/listeners/amqp/link/link.h"

enum {
    FLUSH_COUNT = 1 << 15,  // so many settlements do not wait for the next tick
    // Beyond this many, the oldest settlements are forgotten, and a crash of the owner brings their
    // messages back.
    KEPT_MAX = 1 << 19,
};

struct flush {
    struct amqp_link *link;
    struct amqp_completion completion;
};

void amqp_held_send(const struct amqp_link *link, const struct amqp_held *held,
                    enum amqp_request_kind kind) {
    const struct amqp_queue_request request = {
        .kind = kind,
        .consumer = held->consumer,
        .settle = {.id = held->id, .outcome = held->outcome}};
    amqp_link_send(link, &request);
}

static bool held_is_removed(const struct amqp_held *held) {
    return held->outcome == AMQP_OUTCOME_ACK || held->outcome == AMQP_OUTCOME_REJECT;
}

static void settlement_keep_until_flush(struct amqp_link *link, struct amqp_held *held) {
    bool counts = link->destination->counts_failures && held->outcome != AMQP_OUTCOME_RELEASE;
    if ((!held_is_removed(held) && !counts) || link->state == AMQP_LINK_ENDED) return rt_free(held);
    rt_list_push_back(&link->settled, &held->node);
    if (++link->settled_count % FLUSH_COUNT == 0 && !link->flushes)
        amqp_settlements_flush(link, (struct amqp_completion){0});
    if (link->state == AMQP_LINK_ATTACHED && link->settled_count > KEPT_MAX)
        amqp_settlements_forget(link, link->settled_count - KEPT_MAX);
    amqp_link_touch(link);
}

void amqp_settlements_add(struct amqp_link *link, struct amqp_held *held) {
    amqp_held_send(link, held, AMQP_REQUEST_SETTLE);
    settlement_keep_until_flush(link, held);
}

void amqp_settlements_add_abandoned(struct amqp_link *link, struct amqp_held *held) {
    held->outcome = AMQP_OUTCOME_FAIL;
    settlement_keep_until_flush(link, held);
}

void amqp_settlements_forget(struct amqp_link *link, uint64_t count) {
    for (; link->confirmed_count < count; link->confirmed_count++)
        rt_free(rt_container_of(rt_list_pop_front(&link->settled), struct amqp_held, node));
}

static void on_flush_answered(void *context, uint64_t count,
                              const struct amqp_queue_event *answer) {
    struct flush *flush = context;
    flush->link->flushes--;
    if (answer->result == AMQP_QUEUE_OK) amqp_settlements_forget(flush->link, count);
    amqp_complete(flush->completion, answer);
    rt_free(flush);
}

void amqp_settlements_flush(struct amqp_link *link, struct amqp_completion completion) {
    struct flush *flush = RT_NEW(struct flush);
    *flush = (struct flush){link, completion};
    link->flushes++;
    amqp_requests_ask(link, &(struct amqp_queue_request){.kind = AMQP_REQUEST_FLUSH},
                      (struct amqp_completion){on_flush_answered, flush, link->settled_count});
}

static void failure_count_send(const struct amqp_link *link, const struct amqp_held *held) {
    const uint32_t failures = held->failures < INT32_MAX ? held->failures + 1 : INT32_MAX;
    amqp_link_send(
        link, &(struct amqp_queue_request){.kind = AMQP_REQUEST_SETTLE,
                                           .settle = {held->id, AMQP_OUTCOME_RELEASE, failures}});
}

static void kept_settlements_send(const struct amqp_link *link, enum amqp_request_kind kind) {
    rt_list_each (node, &link->settled) {
        const struct amqp_held *held = rt_container_of(node, struct amqp_held, node);
        if (held_is_removed(held))
            amqp_held_send(link, held, kind);
        else if (kind == AMQP_REQUEST_SETTLE)
            failure_count_send(link, held);
    }
}

void amqp_settlements_repeat(const struct amqp_link *link) {
    kept_settlements_send(link, AMQP_REQUEST_CLAIM);
    kept_settlements_send(link, AMQP_REQUEST_SETTLE);
}
