#include "broker/listeners/kafka/shares/acquisition.h"

#include "broker/listeners/kafka/core/memory.h"

enum {
    WAIT_MIN_MS = 10,  // for the calls to reach their topics
    WAIT_MAX_MS = 60000,
    ERROR_WAIT_MS = 100  // clients repeat a failed fetch at once
};

int16_t kafka_share_error(const struct broker_refusal *refusal) {
    if (refusal->reason == BROKER_REASON_NO_CONSUMER) return PROTO_KAFKA_INVALID_RECORD_STATE;
    if (refusal->reason == BROKER_REASON_NO_TOPIC) return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (refusal->reason == BROKER_REASON_STORAGE) return PROTO_KAFKA_KAFKA_STORAGE_ERROR;
    return broker_reason_is_temporary(refusal->reason) ? PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER
                                                       : PROTO_KAFKA_POLICY_VIOLATION;
}

static void fetch_wait_shorten(struct kafka_share_exchange *self, int64_t wait_ms) {
    uint64_t end_ns = rt_loop_now(self->timer.loop) + (uint64_t)wait_ms * RT_NS_PER_MS;
    if (self->end_ns && self->end_ns <= end_ns) return;
    self->end_ns = end_ns;
    rt_timer_at(&self->timer, end_ns);
}

static void partition_refuse(struct kafka_share_part *part, const struct broker_refusal *refusal) {
    part->out.error_code = kafka_share_error(refusal);
    part->out.error_message =
        rt_arena_copy(&part->exchange->request->arena, rt_bytes_of(refusal->why));
    fetch_wait_shorten(part->exchange, ERROR_WAIT_MS);
}

static void partition_fill(struct kafka_share_part *part,
                           const struct broker_lease_result *result) {
    struct kafka_request *request = part->exchange->request;
    struct proto_kafka_share_fetch_response_acquired *runs =
        rt_arena_zero(&request->arena, result->run_count, sizeof(*runs));
    for (size_t i = 0; i < result->run_count; i++)
        runs[i] = (struct proto_kafka_share_fetch_response_acquired){
            result->runs[i].first, result->runs[i].last, (int16_t)result->runs[i].deliveries};
    part->out.acquired_records = runs;
    part->out.acquired_records_count = result->run_count;
    for (size_t i = 0; i < result->batch_count; i++)
        kafka_records_append_slice(request, &part->out.records, result->batches[i]);
    part->exchange->order.appetite = result->appetite;
}

static void lease_call_start(struct kafka_share_part *part, enum broker_lease_act act);

static void acquisition_continue(struct kafka_share_exchange *self) {
    const struct broker_lease_appetite *appetite = &self->order.appetite;
    struct kafka_request *request = self->request;
    if (self->is_taking) return;
    bool wants_more = appetite->messages > 0 && appetite->bytes > 0 && !request->conn->is_closed;
    // The group's cached terms (terms.h) have expired, so reply now. The client's next fetch
    // follows at once and rereads them.
    if (!rt_list_is_empty(&self->ready) && rt_loop_now(self->timer.loop) >= self->terms_end_ns) {
        self->is_due = true;
    } else if (wants_more && !rt_list_is_empty(&self->ready)) {
        self->is_taking = true;
        return lease_call_start(
            rt_container_of(rt_list_pop_front(&self->ready), struct kafka_share_part, link),
            BROKER_LEASE_TAKE);
    }
    if (!self->is_due && !appetite->has_taken) return;
    for (size_t i = 0; i < self->part_count; i++) broker_lease_call_abandon(&self->parts[i].call);
    rt_timer_cancel(&self->timer);
    request->hurry = NULL;
    self->acquired(self);
}

static void on_records_acquired(struct broker_lease_call *call,
                                const struct broker_refusal *refusal,
                                const struct broker_lease_result *result) {
    struct kafka_share_part *part = rt_container_of(call, struct kafka_share_part, call);
    struct kafka_share_exchange *self = part->exchange;
    self->is_taking = false;
    if (refusal)
        partition_refuse(part, refusal);
    else if (result->run_count)
        partition_fill(part, result);
    else if (!self->is_due && !self->order.appetite.has_taken)  // another member was faster
        lease_call_start(part, BROKER_LEASE_AWAIT);
    acquisition_continue(self);
}

static void on_partition_ready(struct broker_lease_call *call, const struct broker_refusal *refusal,
                               const struct broker_lease_result *result) {
    struct kafka_share_part *part = rt_container_of(call, struct kafka_share_part, call);
    if (!result) return partition_refuse(part, refusal);
    rt_list_push_back(&part->exchange->ready, &part->link);
    acquisition_continue(part->exchange);
}

static void lease_call_start(struct kafka_share_part *part, enum broker_lease_act act) {
    struct broker_lease_order order = part->exchange->order;
    order.act = act;
    part->call.done = act == BROKER_LEASE_TAKE ? on_records_acquired : on_partition_ready;
    broker_lease_call_start(part->exchange->request->server->service, &part->name, &order,
                            &part->call);
}

static void wait_end(struct kafka_request *request) {
    struct kafka_share_exchange *self = request->state;
    self->is_due = true;
    acquisition_continue(self);
}

static void on_fetch_wait_expired(struct rt_timer *timer) {
    wait_end(rt_container_of(timer, struct kafka_share_exchange, timer)->request);
}

// Asks a random partition first, whichever loop it is on. Otherwise the partitions that answer
// soonest could starve the others.
void kafka_share_acquire(struct kafka_share_exchange *exchange,
                         void (*done)(struct kafka_share_exchange *exchange)) {
    struct kafka_request *request = exchange->request;
    struct rt_loop *loop = request->server->loop;
    size_t count = exchange->part_count;
    if (!count || request->conn->is_closed || request->server->is_stopping) return done(exchange);
    exchange->acquired = done;
    request->hurry = wait_end;
    kafka_request_charge_memory(request);
    rt_list_init(&exchange->ready);
    rt_timer_init(&exchange->timer, loop, on_fetch_wait_expired, "kafka.share_fetch");
    fetch_wait_shorten(exchange, WAIT_MAX_MS);
    fetch_wait_shorten(exchange, exchange->body.max_wait_ms > WAIT_MIN_MS
                                     ? exchange->body.max_wait_ms
                                     : WAIT_MIN_MS);
    size_t first = rt_random_below(rt_loop_random(loop), count);
    for (size_t i = 0; i < count; i++) {
        struct kafka_share_part *part = &exchange->parts[(first + i) % count];
        if (!part->is_fetched) continue;
        if (part->out.error_code)
            fetch_wait_shorten(exchange, ERROR_WAIT_MS);
        else if (!i && exchange->step.epoch != KAFKA_SHARE_EPOCH_OPENS)
            rt_list_push_back(&exchange->ready, &part->link);
        else
            lease_call_start(part, BROKER_LEASE_AWAIT);
    }
    acquisition_continue(exchange);
}
