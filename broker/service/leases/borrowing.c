// Waits on all partitions at once, and takes in turn from those that have messages. A wait at
// another broker cannot be cancelled, so each wait is limited to a few times the borrowing's age.
#include "broker/service/leases/borrowing.h"

#include "broker/service/leases/wire.h"
#include "broker/service/rpc/retry.h"
#include "runtime/machine.h"

enum {
    GATHER_MS = 20,       // how long messages wait for the first answers of other partitions
    FIRST_WAIT_MS = 100,  // at a partition
    WAIT_FACTOR = 4,
    SURVEY_MS = 3000,  // the first answers are awaited this long, even by a shorter poll
    READ_AHEAD_MIN = 64,
    SCRATCH_CHUNK_SIZE = 256
};

struct part {
    struct broker_retried_call call;
    struct lease_round *round;
    struct rt_list link;  // in `ready`
    bool is_surveyed;     // it was found empty, was refused, or has lent
};

struct lease_round {
    struct broker_service *service;
    struct broker_borrowing *borrowing;
    struct rt_timer timer;
    struct rt_list ready;
    struct broker_refusal refusal;
    uint64_t start_ns, gathered_ns;
    size_t unsurveyed;
    bool is_taking, is_awaiting;
    struct part parts[];
};

static void round_continue(struct lease_round *self);

static uint64_t now_ns(const struct lease_round *self) {
    return rt_loop_now(self->service->loop);
}

// PARTITIONS

static void partition_call(struct part *part, const struct broker_lease_order *order) {
    struct lease_round *round = part->round;
    struct rt_arena scratch = {.chunk_size = SCRATCH_CHUNK_SIZE};
    broker_lease_call_prepare(round->borrowing->topics[part - round->parts], order, &scratch,
                              &part->call.remote);
    broker_retried_call_start(round->service, &part->call);
    rt_arena_fini(&scratch);
}

static void partition_mark_queried(struct part *part) {
    part->round->unsurveyed -= !part->is_surveyed;
    part->is_surveyed = true;
}

// A temporary refusal only takes this partition out of the round.
static void partition_refuse(struct part *part, const struct broker_refusal *refusal) {
    struct lease_round *round = part->round;
    partition_mark_queried(part);
    if (!round->refusal.why && !broker_reason_is_temporary(refusal->reason))
        round->refusal = (struct broker_refusal){
            refusal->reason, rt_arena_text(round->borrowing->arena, rt_bytes_of(refusal->why))};
}

static void partition_await_messages(struct part *part);

static void on_partition_await_reply(struct broker_retried_call *call,
                                     const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct part *part = rt_container_of(call, struct part, call);
    struct lease_round *round = part->round;
    struct broker_lease_result result;
    refusal = broker_lease_answer_read(refusal, answer, round->borrowing->arena, &result);
    if (refusal) {
        partition_refuse(part, refusal);
    } else if (result.lag > 0) {
        rt_list_push_back(&round->ready, &part->link);
    } else {
        partition_mark_queried(part);
        partition_await_messages(part);
    }
    round_continue(round);
}

static void partition_await_messages(struct part *part) {
    const struct lease_round *round = part->round;
    const struct broker_borrowing *borrowing = round->borrowing;
    const uint64_t lasted_ms = (now_ns(round) - round->start_ns) / RT_NS_PER_MS;
    const uint64_t left_ms = borrowing->wait_ms > lasted_ms ? borrowing->wait_ms - lasted_ms : 0;
    if (part->is_surveyed && (!left_ms || borrowing->loan_count)) return;
    uint64_t wait_ms = FIRST_WAIT_MS + lasted_ms * WAIT_FACTOR;
    if (wait_ms > LEASE_WIRE_WAIT_MAX_MS) wait_ms = LEASE_WIRE_WAIT_MAX_MS;
    struct broker_lease_order order = borrowing->order;
    order.act = BROKER_LEASE_AWAIT;
    order.wait_ms = part->is_surveyed ? (uint32_t)wait_ms : 0;
    order.filter.text.size = 0;
    if (order.appetite.messages < READ_AHEAD_MIN) order.appetite.messages = READ_AHEAD_MIN;
    part->call.done = on_partition_await_reply;
    part->call.retry_ms = left_ms + SURVEY_MS;
    partition_call(part, &order);
}

static void loans_add(struct part *part, const struct broker_lease_result *result) {
    struct broker_borrowing *borrowing = part->round->borrowing;
    struct broker_lease_appetite *appetite = &borrowing->order.appetite;
    if (!borrowing->loan_count)
        part->round->gathered_ns = now_ns(part->round) + GATHER_MS * RT_NS_PER_MS;
    for (size_t i = 0; i < result->run_count && appetite->messages > 0; i++) {
        const struct rt_bytes entry =
            rt_arena_copy(borrowing->arena, rt_slice_bytes(result->batches[i]));
        borrowing->loans[borrowing->loan_count++] =
            (struct broker_loan){(size_t)(part - part->round->parts), result->runs[i].first,
                                 result->runs[i].deliveries, rt_slice_static(entry)};
        appetite->messages--;
        appetite->bytes -= (int64_t)entry.size;
    }
    appetite->has_taken = true;
    if (result->runs->deliveries > borrowing->order.terms.deliveries_max) appetite->messages = 0;
    if (result->lag > 0) borrowing->rest += result->lag;
}

static void on_partition_lease_reply(struct broker_retried_call *call,
                                     const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct part *part = rt_container_of(call, struct part, call);
    struct lease_round *round = part->round;
    struct broker_lease_result result;
    round->is_taking = false;
    refusal = broker_lease_answer_read(refusal, answer, round->borrowing->arena, &result);
    if (refusal && !broker_reason_is_temporary(refusal->reason)) {
        partition_refuse(part, refusal);
    } else if (!refusal && result.run_count) {
        partition_mark_queried(part);
        loans_add(part, &result);
    } else if (round->borrowing->loan_count) {
        partition_mark_queried(part);
    } else {
        partition_await_messages(part);
    }
    round_continue(round);
}

static void partition_lease(struct part *part) {
    struct lease_round *round = part->round;
    struct broker_lease_order *order = &round->borrowing->order;
    order->act = BROKER_LEASE_TAKE;
    if (!order->appetite.has_taken)
        order->holder = rt_machine_wall_ns(rt_loop_machine(round->service->loop)) / RT_NS_PER_MS;
    round->is_taking = true;
    part->call.done = on_partition_lease_reply;
    part->call.retry_ms = 0;
    partition_call(part, order);
}

// THE ROUND

void broker_borrowing_abandon(struct broker_borrowing *borrowing) {
    struct lease_round *self = borrowing->round;
    if (!self) return;
    for (size_t i = 0; i < borrowing->topic_count; i++)
        broker_retried_call_abandon(&self->parts[i].call);
    rt_timer_cancel(&self->timer);
    rt_free(self);
    borrowing->round = NULL;
}

static void round_end(struct lease_round *self) {
    struct broker_borrowing *borrowing = self->borrowing;
    const struct broker_refusal refusal = self->refusal;
    broker_borrowing_abandon(borrowing);
    borrowing->done(borrowing, refusal.why && !borrowing->loan_count ? &refusal : NULL);
}

static uint64_t round_deadline_ns(const struct lease_round *self) {
    const struct broker_borrowing *borrowing = self->borrowing;
    uint64_t wait_ms = self->refusal.why ? 0 : borrowing->wait_ms;
    if (borrowing->loan_count) return self->unsurveyed ? self->gathered_ns : 0;
    if (self->unsurveyed && wait_ms < SURVEY_MS) wait_ms = SURVEY_MS;
    return self->start_ns + wait_ms * RT_NS_PER_MS;
}

static void unqueried_partitions_await(struct lease_round *self) {
    const size_t count = self->borrowing->topic_count;
    const size_t first = rt_random_below(rt_loop_random(self->service->loop), count);
    self->is_awaiting = true;
    for (size_t i = 0; i < count; i++) {
        struct part *part = &self->parts[(first + i) % count];
        if (!part->is_surveyed && !part->call.service && !rt_list_is_linked(&part->link))
            partition_await_messages(part);
    }
}

// A TAKE in progress is always awaited, because its messages would otherwise stay hidden.
static void round_continue(struct lease_round *self) {
    const struct broker_lease_appetite *appetite = &self->borrowing->order.appetite;
    if (self->is_taking) return;
    if (appetite->messages <= 0 || appetite->bytes <= 0 || now_ns(self) >= round_deadline_ns(self))
        return round_end(self);
    if (!self->is_awaiting) unqueried_partitions_await(self);
    struct rt_list *node = rt_list_pop_front(&self->ready);
    if (node) return partition_lease(rt_container_of(node, struct part, link));
    rt_timer_at(&self->timer, round_deadline_ns(self));
}

static void on_timer(struct rt_timer *timer) {
    round_continue(rt_container_of(timer, struct lease_round, timer));
}

void broker_borrowing_start(struct broker_service *service, struct broker_borrowing *borrowing) {
    const size_t count = borrowing->topic_count;
    struct lease_round *self = rt_alloc_zero(1, sizeof(*self) + count * sizeof(*self->parts));
    self->service = service;
    self->borrowing = borrowing;
    self->start_ns = now_ns(self);
    self->unsurveyed = count;
    rt_list_init(&self->ready);
    rt_timer_init(&self->timer, service->loop, on_timer, "service.borrowing");
    for (size_t i = 0; i < count; i++) {
        self->parts[i].round = self;
        rt_list_init(&self->parts[i].link);
    }
    borrowing->round = self;
    borrowing->loans = rt_arena_zero(borrowing->arena, (size_t)borrowing->order.appetite.messages,
                                     sizeof(*borrowing->loans));
    borrowing->loan_count = 0;
    borrowing->rest = 0;
    partition_lease(&self->parts[rt_random_below(rt_loop_random(service->loop), count)]);
}
