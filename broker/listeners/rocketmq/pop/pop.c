// The request that takes messages.
#include <inttypes.h>

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/popped.h"
#include "broker/listeners/rocketmq/pop/popper.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/names/mirrors.h"
#include "broker/service/offsets/scan.h"

enum {
    MESSAGES_MAX = 32,  // RocketMQ's limit
    BYTES_MAX = 1 << 20,
    WAIT_MAX_MS = 60000,
    FROM_START = 0  // an `initMode`
};

struct pop {
    struct rocketmq_popper popper;
    struct broker_borrowing borrowing;
    int64_t count_max, hides_ms;
    uint64_t end_ns;
    size_t permitted;  // of the loans, those whose origin needs no further check
    bool is_ordered;
};

static struct pop *pop_of(struct rocketmq_popper *popper) {
    return rt_container_of(popper, struct pop, popper);
}

// ANSWERING

// Both texts list the queues, separated by semicolons.
struct places {
    struct rt_buf starts, offsets;
};

static void offset_info_add(struct places *places, const struct proto_rocketmq_message *message,
                            bool is_first_of_queue) {
    if (!is_first_of_queue) return rt_buf_print(&places->offsets, ",%" PRId64, message->offset);
    const char *separator = places->starts.size ? ";" : "";
    rt_buf_print(&places->starts, "%s0 %d %" PRId64, separator, message->queue, message->offset);
    rt_buf_print(&places->offsets, "%s0 %d %" PRId64, separator, message->queue, message->offset);
}

// Clients need the numbers also without messages. The count of retries is in each message, so
// `orderCountInfo` is left out.
static void pop_answer(struct pop *self, const struct places *places, struct rt_bytes body) {
    struct rocketmq_request *request = self->popper.request;
    rocketmq_answer_number(request, "popTime", (int64_t)self->borrowing.order.holder);
    rocketmq_answer_number(request, "invisibleTime", self->hides_ms);
    rocketmq_answer_number(request, "reviveQid", rocketmq_popper_identity_checksum(&self->popper));
    rocketmq_answer_number(request, "restNum", self->borrowing.rest);
    rocketmq_answer_field(request, "startOffsetInfo", rt_buf_bytes(&places->starts));
    rocketmq_answer_field(request, "msgOffsetInfo", rt_buf_bytes(&places->offsets));
    rocketmq_answer(request, body.size ? PROTO_ROCKETMQ_OK : PROTO_ROCKETMQ_POP_TIMED_OUT, body);
}

static void pop_cut_wait_short(struct rocketmq_request *request) {
    struct pop *self = pop_of(request->state);
    broker_borrowing_abandon(&self->borrowing);
    pop_answer(self, &(struct places){0}, RT_BYTES(NULL, 0));
}

// Runs again after each permission check. A leased message (loan) that cannot be delivered is
// offered again later.
static void loans_deliver(struct rocketmq_request *request) {
    struct pop *self = pop_of(request->state);
    struct broker_entry_decoder *decoder =
        broker_entry_decoder_new(rt_loop_slabs(request->server->loop), 0);
    struct rt_buf body = {0}, scratch = {0};
    struct places places = {0};
    struct broker_access access = {0};
    const struct broker_loan *oversized = NULL;
    bool needs_check = false;
    int32_t queue = -1;
    for (size_t i = 0; i < self->borrowing.loan_count && !needs_check; i++) {
        struct proto_rocketmq_message message;
        const struct broker_loan *loan = &self->borrowing.loans[i];
        const struct broker_message *stored =
            rocketmq_loan_render(&self->popper, loan, decoder, &scratch, &message);
        if (!stored) continue;
        if (rocketmq_loan_lacks_body(stored)) {
            oversized = loan;
            continue;
        }
        needs_check =
            i >= self->permitted && rocketmq_origin_needs_check(request, &message, &access);
        if (needs_check) self->permitted = i + 1;
        offset_info_add(&places, &message, message.queue != queue);
        proto_rocketmq_message_encode(&message, &body);
        queue = message.queue;
    }
    if (needs_check)
        rocketmq_request_permit_hiding_name(request, access, loans_deliver);
    else if (oversized && !body.size)
        rocketmq_refuse(
            request, PROTO_ROCKETMQ_UNAVAILABLE,
            "The message at offset %" PRId64 " of queue %" PRIu32
            " is too large for POP, and stays in its queue until you reset the group past it",
            oversized->offset, rocketmq_loan_queue(&self->popper, oversized));
    else
        pop_answer(self, &places, rt_buf_bytes(&body));
    broker_entry_decoder_free(decoder);
    rt_buf_fini(&places.starts);
    rt_buf_fini(&places.offsets);
    rt_buf_fini(&scratch);
    rt_buf_fini(&body);
}

// BORROWING

static void on_messages_leased(struct broker_borrowing *borrowing,
                               const struct broker_refusal *refusal) {
    struct pop *self = rt_container_of(borrowing, struct pop, borrowing);
    struct rocketmq_request *request = self->popper.request;
    request->hurry = NULL;
    rocketmq_request_charge(request, 0);
    if (refusal) return rocketmq_fail(request, refusal);
    if (borrowing->loan_count &&
        borrowing->loans->deliveries > borrowing->order.terms.deliveries_max)
        return rocketmq_dead_letters_start(&self->popper, borrowing);
    loans_deliver(request);
}

// The request ends once it has made many dead letters, since its arena keeps them all.
static void borrowing_start(struct rocketmq_popper *popper) {
    struct pop *self = pop_of(popper);
    struct rocketmq_request *request = popper->request;
    struct broker_borrowing *borrowing = &self->borrowing;
    const uint64_t now_ns = rt_loop_now(request->server->loop);
    if (request->conn->is_closed || request->server->is_stopping ||
        (borrowing->loan_count && request->arena.used_bytes > BYTES_MAX))
        return pop_cut_wait_short(request);
    borrowing->order.appetite =
        (struct broker_lease_appetite){.messages = self->count_max, .bytes = BYTES_MAX};
    borrowing->wait_ms = self->end_ns > now_ns ? (self->end_ns - now_ns) / RT_NS_PER_MS : 0;
    request->hurry = pop_cut_wait_short;
    rocketmq_request_charge(request, borrowing->topic_count * BROKER_BORROWING_PART_BYTES);
    broker_borrowing_start(request->server->service, borrowing);
}

// A group that has used pulls continues from its committed offsets.
static void on_group_settings_found(struct rocketmq_popper *popper) {
    struct pop *self = pop_of(popper);
    struct rocketmq_request *request = popper->request;
    struct rt_arena *arena = &request->arena;
    struct broker_borrowing *borrowing = &self->borrowing;
    const int32_t retries_max = popper->settings.retries_max;
    if (!popper->settings.may_consume)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED,
                               "An operator has switched the group off");
    borrowing->topic_count = popper->queue < 0 ? popper->topic->read_queues : 1;
    if (!borrowing->topic_count) return pop_cut_wait_short(request);
    struct rt_bytes *topics = rt_arena_zero(arena, borrowing->topic_count, sizeof(*topics));
    for (size_t i = 0; i < borrowing->topic_count; i++) {
        const uint32_t queue = rocketmq_loan_queue(popper, &(struct broker_loan){.topic = i});
        topics[i] = rocketmq_queue_name(popper->topic, queue, arena).full;
    }
    borrowing->topics = topics;
    borrowing->order.subscription = popper->subscription;
    borrowing->order.terms = (struct broker_lease_terms){
        .duration_ms = (uint32_t)self->hides_ms,
        .deliveries_max = retries_max > 0 ? (uint32_t)retries_max + 1 : 1,
        .is_ordered = self->is_ordered};
    borrowing->order.start = (struct broker_lease_start){
        .value = rocketmq_number(request, "initMode", FROM_START) == FROM_START ? 0 : INT64_MAX,
        .small_max = ROCKETMQ_SMALL_QUEUE_MESSAGES,
        .heir_of = rocketmq_prefixed_name(broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix,
                                          popper->group, arena)};
    popper->next = borrowing_start;
    borrowing_start(popper);
}

// STARTING

// Returns false after refusing the request.
static bool filter_read(struct rocketmq_request *request, struct broker_lease_filter *filter) {
    filter->text = rocketmq_field(request, "exp");
    if (!rocketmq_need_filter_type(request, rocketmq_field(request, "expType"), &filter->is_sql))
        return false;
    if (!filter->is_sql && rt_bytes_equal(filter->text, RT_BYTES_LITERAL("*")))
        filter->text.size = 0;
    if (!filter->text.size) return true;
    struct filter_expression *parsed = rocketmq_need_filter(request, filter->is_sql, filter->text);
    const bool is_valid = parsed;
    broker_scan_filter_free(parsed);
    return is_valid;
}

static void on_popper_opened(struct rocketmq_popper *popper) {
    if (!(popper->topic->permissions & ROCKETMQ_MAY_READ))
        return rocketmq_refuse(popper->request, PROTO_ROCKETMQ_NOT_PERMITTED,
                               "The topic's perm does not permit reading");
    if (!filter_read(popper->request, &pop_of(popper)->borrowing.order.filter)) return;
    popper->next = on_group_settings_found;
    rocketmq_popper_find_settings(popper);
}

void rocketmq_on_pop(struct rocketmq_request *request) {
    struct pop *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    int64_t wait_ms = rocketmq_number(request, "pollTime", 0);
    wait_ms = wait_ms < 0 ? 0 : wait_ms > WAIT_MAX_MS ? WAIT_MAX_MS : wait_ms;
    self->popper = (struct rocketmq_popper){.request = request, .next = on_popper_opened};
    self->borrowing =
        (struct broker_borrowing){.arena = &request->arena, .done = on_messages_leased};
    self->end_ns = rt_loop_now(request->server->loop) + (uint64_t)wait_ms * RT_NS_PER_MS;
    self->is_ordered = rt_bytes_equal(rocketmq_field(request, "order"), RT_BYTES_LITERAL("true"));
    if (rocketmq_need_number(request, "queueId", -1, INT32_MAX, &self->popper.queue) &&
        rocketmq_need_number(request, "maxMsgNums", 1, MESSAGES_MAX, &self->count_max) &&
        rocketmq_need_number(request, "invisibleTime", 0, BROKER_LEASE_DURATION_MAX_MS,
                             &self->hides_ms))
        rocketmq_popper_open(&self->popper);
}
