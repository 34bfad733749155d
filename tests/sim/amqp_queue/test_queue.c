// What depends on time and faults. tests/interop/amqp/test_amqp_queues.py has the rest.
#include <criterion/criterion.h>

#include "tests/lib/seeds.h"
#include "tests/sim/amqp_queue/rig.h"

#define REQUEST(name, ...) ((struct amqp_queue_request){.kind = AMQP_REQUEST_##name, __VA_ARGS__})
#define TERMS(...) ((struct amqp_consume){.credit = {INT32_MAX, INT32_MAX}, __VA_ARGS__})

static struct amqp_queue_terms *const terms = &rig.record.terms;

static void join(unsigned end) {
    rig_attach(end);
    rig_send(end, REQUEST(CLAIMED, .consumer = 0));
}

// Unless a test says otherwise, a consumer has the number of its end.
static void consume(unsigned end, struct amqp_consume options) {
    rig_send(end, REQUEST(CONSUME, .consumer = end, .consume = options));
}

static void settle(unsigned end, int64_t number, enum amqp_outcome outcome) {
    rig_send(end, REQUEST(SETTLE, .consumer = end, .settle = {{0, number}, outcome, 0}));
}

static void come_back(unsigned end, uint64_t consumer, struct amqp_consume options,
                      int64_t number) {
    options.is_claim = true;
    rig_attach(end);
    rig_send(end, REQUEST(CONSUME, .consumer = consumer, .consume = options));
    rig_send(end, REQUEST(CLAIM, .consumer = consumer, .settle.id.low = number));
    rig_send(end, REQUEST(CLAIMED, .consumer = 0));
}

static void open_after_move(unsigned backlog, uint32_t holders) {
    rig_open(1);
    rig.backlog = backlog;
    rig.notes = (struct amqp_backlog_notes){.holders = holders, .has_had_consumer = true};
}

// MOVES AND BROKEN LINKS

Test(amqp_queue, a_new_owner_waits_only_until_all_consumers_are_back) {
    open_after_move(3, 2);
    come_back(0, 0, TERMS(.prefetch = 9), 1);
    rig_wait_ms(100);
    cr_assert_eq(rig.ends[0].deliveries, 0);
    come_back(1, 1, TERMS(.prefetch = 1), 2);
    cr_assert(rig.ends[0].deliveries == 1 && rig.ends[0].delivery.delivery.id.low == 3);
    rig_detach(1, false);
    cr_assert(rig.ends[0].deliveries == 2 && rig.ends[0].delivery.delivery.is_redelivered);
    cr_assert_eq(rig.notes.holders, 1);
    rig_close();
}

Test(amqp_queue, exclusive_and_active_consumers_keep_their_place) {
    for (int is_single = 0; is_single < 2; is_single++) {
        open_after_move(2, 1);
        rig.has_crashed = true;
        terms->has_single_active_consumer = is_single;
        join(0);
        consume(0, TERMS(.priority = 1));
        come_back(1, 1, TERMS(.is_exclusive = !is_single, .was_active = is_single), 1);
        rig_wait_ms(RIG_GRACE_MS);
        cr_assert_eq(rig.ends[0].answer.result,
                     is_single ? AMQP_QUEUE_OK : AMQP_QUEUE_EXCLUSIVE_USE);
        cr_assert(rig.ends[0].deliveries == 0 && rig.ends[1].deliveries == 1);
        rig_close();
    }
}

Test(amqp_queue, an_auto_delete_queue_ends_if_no_consumer_comes_back) {
    open_after_move(1, 1);
    rig.record.is_auto_delete = true;
    join(0);
    rig_wait_ms(RIG_GRACE_MS - 10);
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_OK);
    rig_wait_ms(20);
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_DELETED);
    rig_close();
}

Test(amqp_queue, a_new_attachment_takes_a_consumer_over) {
    open_after_move(2, 0);
    join(0);
    consume(0, TERMS(.prefetch = 2));
    come_back(1, 0, TERMS(.prefetch = 2), 1);
    cr_assert(rig.ends[1].deliveries == 1 && rig.ends[1].delivery.delivery.id.low == 2);
    settle(0, 2, AMQP_OUTCOME_ACK);
    rig_detach(0, false);
    rig_detach(1, true);
    rig_wait_ms(RIG_GRACE_MS - 10);
    cr_assert_eq(rig_stats().unacked, 2);
    rig_wait_ms(20);
    cr_assert(rig_stats().ready == 2 && rig_stats().consumers == 0);
    rig_close();
}

Test(amqp_queue, a_message_that_a_consumer_has_twice_counts_twice_for_its_prefetch) {
    open_after_move(3, 1);
    rig_attach(0);
    consume(0, TERMS(.prefetch = 2, .is_claim = true));
    for (int i = 0; i < 2; i++) rig_send(0, REQUEST(CLAIM, .consumer = 0, .settle.id.low = 1));
    rig_send(0, REQUEST(CLAIMED, .consumer = 0));
    cr_assert_eq(rig.ends[0].deliveries, 0);
    for (unsigned settled = 1; settled <= 2; settled++) {
        settle(0, 1, AMQP_OUTCOME_ACK);
        cr_assert_eq(rig.ends[0].deliveries, settled);
    }
    rig_close();
}

Test(amqp_queue, the_former_owner_acknowledges_the_dead_letters_that_it_has_stored) {
    for (int is_refused = 0; is_refused < 2; is_refused++) {
        open_after_move(50, 0);
        join(0);
        rig.target_results[1] = is_refused ? AMQP_QUEUE_REFUSED : AMQP_QUEUE_OK;
        rig.step_ns = 30 * RT_NS_PER_US;
        terms->length_max = 0;
        rig_change_terms();
        rig_unload();
        rig_wait_ms(1);
        cr_assert(rig.ends[0].end == AMQP_QUEUE_MOVED && rig.notes.holders == 1);
        for (unsigned number = 1; number <= 50; number++)
            cr_assert_eq(rig.is_acked[number], !is_refused);
        rig_close();
    }
}

// TIME

Test(amqp_queue, a_policy_acts_on_waiting_messages_and_its_ttl_may_be_years) {
    open_after_move(5, 0);
    join(0);
    cr_assert_eq(rt_loop_stats(rig.server.loop).timers_armed, 0);
    terms->length_max = 3;
    terms->message_ttl_ms = UINT64_C(1000) << 27;
    rig_change_terms();
    rt_sim_clock_jump(rig.node, (int64_t)((terms->message_ttl_ms - 100000) * RT_NS_PER_MS));
    rig_wait_ms(99990);
    cr_assert(rig_stats().overflowed == 2 && rig_stats().expired == 0);
    rig_wait_ms(10);
    cr_assert(rig_stats().expired == 3 && rig.copies[0][5] == 1);
    rig_close();
}

Test(amqp_queue, retries_wait_longer_each_time) {
    open_after_move(1, 0);
    terms->is_quorum = true;
    terms->retries = AMQP_RETRY_FAILED;
    terms->retry_min_ms = 100;
    terms->retry_max_ms = 250;
    join(0);
    consume(0, TERMS(.prefetch = 1));
    const uint64_t delays_ms[] = {100, 200, 250};
    for (unsigned i = 0; i < 3; i++) {
        settle(0, 1, AMQP_OUTCOME_FAIL);
        rig_wait_ms(delays_ms[i] - 2);
        cr_assert_eq(rig_stats().delayed, 1);
        rig_wait_ms(4);
        cr_assert_eq(rig.ends[0].delivery.delivery.delivery_count, i + 1);
    }
    settle(0, 1, AMQP_OUTCOME_REQUEUE);
    cr_assert_eq(rig.ends[0].deliveries, 5);
    rig_close();
}

Test(amqp_queue, declares_gets_and_consumers_keep_a_queue_from_expiring) {
    const enum amqp_request_kind kinds[] = {AMQP_REQUEST_DECLARE, AMQP_REQUEST_GET,
                                            AMQP_REQUEST_CONSUME, AMQP_REQUEST_PUBLISH,
                                            AMQP_REQUEST_CANCEL,  AMQP_REQUEST_STATS};
    rig_open(1);
    terms->expires_ms = 1000;
    join(0);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        rig_wait_ms(990);
        rig_send(0, (struct amqp_queue_request){.kind = kinds[i]});
        cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_OK);
    }
    rig_wait_ms(20);
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_DELETED);
    rig_close();
}

Test(amqp_queue, a_queue_does_not_expire_while_a_declare_waits_for_its_counts) {
    open_after_move(1, 1);
    terms->expires_ms = 100;
    terms->has_dead_letter_exchange = false;
    rig.fetch_ms = 500;
    come_back(0, 0, TERMS(.prefetch = 1), 1);
    rig_send(0, REQUEST(CLOSE, .consumer = 0));
    rig_send(0, REQUEST(DECLARE, .consumer = 0));
    rig_wait_ms(550);
    cr_assert(rig.ends[0].end == AMQP_QUEUE_OK && rig.ends[0].answer.messages == 1);
    rig_wait_ms(100);
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_DELETED);
    rig_close();
}

// FAULTS AND LIMITS

Test(amqp_queue, a_request_is_served_even_if_the_count_never_ends) {
    const struct amqp_queue_request requests[] = {
        REQUEST(DECLARE, .consumer = 0), REQUEST(GET, .consumer = 0), REQUEST(PURGE, .consumer = 0),
        REQUEST(DELETE, .consumer = 0)};
    for (unsigned i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        const struct rig_end *end = &rig.ends[0];
        open_after_move(3, 0);
        rig.is_recounting = true;
        join(0);
        rig_send(0, requests[i]);
        rig_wait_ms(14000);
        cr_assert_eq(end->answers + end->deliveries, 0);
        rig_wait_ms(2000);
        if (requests[i].kind == AMQP_REQUEST_GET)
            cr_assert(end->deliveries == 1 && end->delivery.messages == 2);
        else
            cr_assert(end->answers == 1 && !end->answer.result && end->answer.messages == 3);
        rig_close();
    }
}

Test(amqp_queue, a_declare_that_needs_no_count_does_not_wait_for_it) {
    open_after_move(3, 0);
    rig.is_recounting = true;
    join(0);
    rig_send(0, REQUEST(DECLARE, .declare.needs_no_count = true));
    cr_assert(rig.ends[0].answers == 1 && rig.ends[0].answer.result == AMQP_QUEUE_OK);
    rig_close();
}

Test(amqp_queue, a_limit_holds_deliveries_back_only_until_there_is_an_estimate) {
    open_after_move(3, 0);
    terms->length_max = 10;
    rig.is_recounting = true;
    join(0);
    rig_wait_ms(100);
    consume(0, TERMS(.prefetch = 9));
    rig_wait_ms(2000);
    cr_assert_eq(rig.ends[0].deliveries, 0);
    rig.is_estimate = true;
    join(1);
    cr_assert_eq(rig.ends[0].deliveries, 3);
    rig_close();
}

Test(amqp_queue, a_get_that_waits_for_the_count_holds_up_no_consumer) {
    open_after_move(3, 0);
    rig.is_recounting = true;
    join(0);
    join(1);
    rig_send(0, REQUEST(GET, .consumer = 0));
    rig_wait_ms(2000);
    consume(1, TERMS(.prefetch = 9));
    rig_wait_ms(10);
    cr_assert(rig.ends[1].deliveries == 3 && !rig.ends[0].deliveries);
    cr_assert(rig.ends[0].answers == 1 && rig.ends[0].answer.result == AMQP_QUEUE_EMPTY);
    rig_close();
}

Test(amqp_queue, a_dead_letter_reaches_the_successor_of_a_deleted_target) {
    rig_open(1);
    terms->message_ttl_ms = 0;
    rig.target_results[0] = rig.target_results[1] = AMQP_QUEUE_DELETED;
    join(0);
    rig_publish(1);
    rig_wait_ms(10);
    rig.target_results[0] = AMQP_QUEUE_OK;
    rig_wait_ms(1000);
    cr_assert(rig.copies[0][1] == 1 && rig.is_acked[1]);
    rig_close();
}

Test(amqp_queue, a_queue_goes_on_if_its_record_cannot_be_removed) {
    open_after_move(1, 0);
    join(0);
    rig.lacks_metadata = true;
    rig_send(0, REQUEST(DELETE, .consumer = 0));
    cr_assert_eq(rig.ends[0].answer.result, AMQP_QUEUE_FAILED);
    consume(0, TERMS(.prefetch = 1));
    cr_assert_eq(rig.ends[0].deliveries, 1);
    rig_close();
}

Test(amqp_queue, a_queue_that_is_deleted_as_empty_confirms_no_publish_meanwhile) {
    for (int fails = 0; fails < 2; fails++) {
        rig_open(1);
        rig.change_ms = 100;
        join(0);
        rig.lacks_metadata = fails;
        rig_send(0, REQUEST(DELETE, .deletion.if_empty = true));
        rig_publish(1);
        rig_wait_ms(50);
        cr_assert_eq(rig.ends[0].answers, 0);
        rig_wait_ms(100);
        cr_assert_eq(rig.ends[0].answers, fails ? 2 : 1);
        cr_assert_eq(rig.ends[0].end, fails ? AMQP_QUEUE_OK : AMQP_QUEUE_DELETED);
        rig_close();
    }
}

Test(amqp_queue, a_dead_letter_without_a_target_is_dropped_only_after_a_sync) {
    rig_open(1);
    terms->length_max = 0;
    rig.target_count = 0;
    join(0);
    rig.lacks_metadata = true;
    rig_publish(1);
    rig_wait_ms(60000);
    cr_assert(!rig.is_acked[1]);
    rig.lacks_metadata = false;
    rig_wait_ms(2000);
    cr_assert(rig.is_acked[1]);
    rig_close();
}

static void abandon_with_a_dead_letter(void) {
    open_after_move(1, 0);
    rig.notes.has_had_consumer = false;
    rig.record.is_auto_delete = true;
    rig.target_results[1] = AMQP_QUEUE_REFUSED;
    join(0);
    consume(0, TERMS(.prefetch = 1));
    settle(0, 1, AMQP_OUTCOME_REJECT);
    unsigned answers = rig.ends[0].answers;
    rig_send(0, REQUEST(CANCEL, .consumer = 0));
    cr_assert(rig.ends[0].answers == answers + 1 && rig.ends[0].answer.result == AMQP_QUEUE_OK);
    rig_wait_ms(60500);
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_OK);
}

Test(amqp_queue, an_auto_delete_waits_for_dead_letters_and_a_declare_cancels_it) {
    for (int is_declared = 0; is_declared < 2; is_declared++) {
        abandon_with_a_dead_letter();
        if (is_declared) rig_send(0, REQUEST(DECLARE, .consumer = 0));
        rig.target_results[1] = AMQP_QUEUE_OK;
        rig_wait_ms(3000);
        cr_assert(rig.copies[0][1] == 1 && rig.copies[1][1] == 1);
        cr_assert_eq(rig.ends[0].end, is_declared ? AMQP_QUEUE_OK : AMQP_QUEUE_DELETED);
        rig_close();
    }
}

Test(amqp_queue, a_client_can_delete_a_queue_whose_auto_delete_waits) {
    abandon_with_a_dead_letter();
    rig_send(0, REQUEST(DELETE, .consumer = 0));
    cr_assert_eq(rig.ends[0].end, AMQP_QUEUE_DELETED);
    rig_close();
}

Test(amqp_queue, a_purge_that_has_timed_out_removes_no_later_publish) {
    open_after_move(1, 1);
    rig.settings.grace_ms = 40000;  // stands for any long pause
    join(0);
    rig_send(0, REQUEST(PURGE, .consumer = 0));
    rig_wait_ms(31000);
    rig_publish(1);
    rig_wait_ms(10000);
    cr_assert_eq(rig_stats().ready, 2);
    rig_close();
}

Test(amqp_queue, a_full_memory_queue_delays_publishes_and_later_refuses_them) {
    for (int is_of_broker = 0; is_of_broker < 2; is_of_broker++) {
        rig_open(1);
        if (is_of_broker)
            rig.server.memory_queues.limit_bytes = 1;
        else
            rig.settings.memory_queue_bytes_max = 1;
        join(0);
        rig_publish(2);
        rig_wait_ms(29000);
        cr_assert_eq(rig.ends[0].answers, 1);
        rig_wait_ms(2000);
        rig_publish(1);
        cr_assert_eq(rig_stats().refused, 2);
        rig_send(0, REQUEST(PURGE, .consumer = 0));
        rig_publish(1);
        cr_assert_eq(rig_stats().ready, 1);
        rig_close();
    }
}

Test(amqp_queue, a_memory_queue_that_grows_keeps_little_in_memory) {
    rig_open(1);
    rig.has_storage = true;
    rig.server.memory_queues.limit_bytes = 128 << 10;
    join(0);
    rig_publish(RIG_MESSAGES);
    cr_assert_eq(rig_stats().ready, RIG_MESSAGES);
    cr_assert_lt(rt_budget_used(&rig.server.memory_queues), 64 << 10);
    rig_send(0, REQUEST(PURGE, .consumer = 0));
    rig_wait_ms(10);
    cr_assert_eq(rig.ends[0].answer.messages, RIG_MESSAGES);
    cr_assert_eq(rt_budget_used(&rig.server.memory_queues), 0);
    rig_close();
}

Test(amqp_queue, a_tenant_without_memory_gets_no_more_unacknowledged_messages) {
    rig_open(1);
    join(0);
    rig_publish(100);
    struct rt_budget *state = rt_state_budget(rig.server.loop, NULL);
    const size_t limit_bytes = state->limit_bytes;
    state->limit_bytes = 1;
    consume(0, TERMS(.prefetch = 0));
    rig_wait_ms(1000);
    cr_assert(rig.ends[0].deliveries > 0 && rig.ends[0].deliveries < 100);
    state->limit_bytes = limit_bytes;
    rig_wait_ms(1000);
    cr_assert_eq(rig.ends[0].deliveries, 100);
    rig_close();
}

// RANDOM ACTS

#define CHECK(claim) cr_assert(claim, "seed %llu: %s", model.seed, #claim)

enum { PREFETCH = 40, ACTS = 1500, NOBODY = 0 };

static struct model {
    unsigned long long seed;
    unsigned holder[RIG_MESSAGES + 1];  // an end, or NOBODY
    bool was_seen[RIG_MESSAGES + 1], is_done[RIG_MESSAGES + 1];
    unsigned held[RIG_ENDS];
    unsigned newest;  // that was delivered
    bool was_delivered[RIG_MESSAGES + 1];
} model;

static unsigned below(unsigned bound) {
    return (unsigned)rt_random_below(rt_sim_random(rig.sim), bound);
}

static void delivery_check(const struct amqp_queue_event *event) {
    int64_t number = event->delivery.id.low;
    CHECK(model.holder[number] == NOBODY && !model.is_done[number] && !rig.copies[0][number]);
    unsigned body;
    memcpy(&body, event->delivery.message->body.data, sizeof(body));
    CHECK(body == number && (model.was_delivered[number] || body > model.newest));
    if (!model.was_delivered[number]) model.newest = body;
    model.was_delivered[number] = true;
    CHECK(event->delivery.is_redelivered == model.was_seen[number]);
    CHECK(event->delivery.delivery_count <= terms->delivery_limit);
    model.holder[number] = (unsigned)event->consumer;
    model.held[event->consumer]++;
    CHECK(event->serial || model.held[event->consumer] <= PREFETCH);
}

static void held_forget(unsigned number, enum amqp_outcome outcome) {
    model.held[model.holder[number]]--;
    model.holder[number] = NOBODY;
    model.was_seen[number] |= outcome != AMQP_OUTCOME_RELEASE;
    model.is_done[number] = outcome == AMQP_OUTCOME_ACK;
}

static void any_settle(void) {
    for (unsigned number = below(rig.published + 1); number; number--) {
        unsigned end = model.holder[number];
        if (end == NOBODY) continue;
        enum amqp_outcome outcome = below(AMQP_OUTCOME_COUNT);
        held_forget(number, outcome);
        return settle(end, number, outcome);
    }
}

// The deliveries end first, so that the model knows what is requeued.
static void end_replace(unsigned end) {
    rig_detach(end, true);
    rig_attach(end);
    rig_send(end, REQUEST(CLAIMED, .consumer = 0));
    for (unsigned number = 1; number <= rig.published; number++) {
        if (model.holder[number] == end) held_forget(number, AMQP_OUTCOME_REQUEUE);
    }
    rig_send(end, REQUEST(CLOSE, .consumer = end));
}

static void terms_shuffle(void) {
    terms->length_max = below(2) ? below(100) : AMQP_NO_LIMIT;
    terms->message_ttl_ms = below(3) ? AMQP_NO_LIMIT : below(20);
    terms->delivery_limit = terms->is_quorum ? 3 : AMQP_NO_LIMIT;
    terms->retries = below(4);
    terms->retry_min_ms = terms->retry_max_ms = 2;
    rig.target_results[below(RIG_TARGETS)] = below(3) ? AMQP_QUEUE_OK : AMQP_QUEUE_REFUSED;
    rig_change_terms();
}

static void any_act(void) {
    unsigned end = 1 + below(RIG_ENDS - 1), percent = below(100);
    if (percent < 45) return rig_publish(1);
    if (percent < 88) return any_settle();
    if (percent < 93) return rig_send(end, REQUEST(GET, .consumer = end));
    if (percent < 96) return consume(end, TERMS(.prefetch = PREFETCH, .priority = (int)below(2)));
    if (percent < 98) return rig_send(end, REQUEST(CANCEL, .consumer = end));
    if (percent < 99) return end_replace(end);
    terms_shuffle();
}

static void all_expire_and_check(void) {
    for (unsigned end = 1; end < RIG_ENDS; end++) end_replace(end);
    rig.target_results[0] = rig.target_results[1] = AMQP_QUEUE_OK;
    terms->message_ttl_ms = 0;
    rig.fault_percent = 0;
    rig_change_terms();
    rig_wait_ms(5000);
    for (unsigned number = 1; number <= rig.published; number++) {
        unsigned copies = !model.is_done[number];
        CHECK(rig.is_acked[number]);
        CHECK(rig.copies[0][number] == copies && rig.copies[1][number] == copies);
    }
    const struct amqp_queue_stats left = rig_stats();
    CHECK(!left.ready_bytes && !left.unacked_bytes && !left.dead_waiting && !rig.notes.holders);
}

Test(amqp_queue, each_message_is_consumed_or_copied_once_to_each_target,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(100, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        model = (struct model){.seed = seed};
        rig_open(seed);
        rig.has_storage = seed % 2;
        if (rig.has_storage) rig.server.memory_queues.limit_bytes = (size_t)4096 << below(6);
        rig.fault_percent = below(4) ? 0 : 3;
        terms->is_quorum = below(2);
        terms->has_single_active_consumer = !below(4);
        for (unsigned end = 0; end < RIG_ENDS; end++) join(end);
        rig.on_delivery = delivery_check;
        rig.step_ns = 30 * RT_NS_PER_US;
        for (unsigned i = 0; i < ACTS; i++) any_act();
        if (below(4)) all_expire_and_check();  // Otherwise the broker stops in the middle.
        rig_close();
    }
}
