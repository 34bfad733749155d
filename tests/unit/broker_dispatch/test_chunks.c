// Chunked messages on all types of subscriptions.
#include <stdio.h>
#include <string.h>

#include "broker/topic/chunks.h"
#include "tests/unit/broker_dispatch/stage.h"

enum { HOUR_MS = 3600 * 1000, REVIEW_MS = 11000 };

static struct stage stage;
static const char *script;
static bool is_replicated;

static void entry_put(struct stage *self, const char *uuid, int index, int count) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    const struct proto_pulsar_metadata metadata = {.producer_name = rt_bytes_of(uuid),
                                                   .replicated_from = RT_BYTES_LITERAL("east"),
                                                   .has_replicated_from = is_replicated,
                                                   .uuid = rt_bytes_of(uuid),
                                                   .has_uuid = count > 0,
                                                   .chunk_id = index,
                                                   .has_chunk_id = count > 0,
                                                   .num_chunks_from_msg = count,
                                                   .has_num_chunks_from_msg = count > 0};
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("x"), &w);
    rt_buf_append(&bytes, RT_BYTES_LITERAL("x"));
    struct rt_slice payload =
        rt_slice_copy(rt_loop_slabs(self->context.loop), NULL, rt_buf_bytes(&bytes));
    struct broker_entry_facts facts;
    cr_assert(!broker_entry_facts(rt_slice_bytes(payload), &facts));
    if (self->topic.name.is_persistent)
        stage_store(self, payload);
    else
        broker_topic_deliver_non_persistent(&self->topic, &facts, payload);
    rt_slice_drop(&payload);
    rt_buf_fini(&bytes);
}

static void script_put(struct stage *self) {
    for (const char *at = script; *at; at += at[2] ? 3 : 2)
        entry_put(self, (char[]){at[0], '\0'}, at[1] - '0', at[0] == 'x' ? 0 : 3);
    broker_topic_wake(&self->topic);
}

// "a0 b0 x0": the first of three chunks of the messages a and b, and a message without chunks.
static void publish(const char *entries) {
    script = entries;
    stage_turn(&stage, script_put);
}

// Compares the ordinals that a consumer has got since the last call.
static void expect_got(unsigned consumer, const char *expected) {
    struct stage_consumer *self = &stage.consumers[consumer];
    char text[256] = "";
    for (unsigned i = 0, size = 0; i < self->count && size < 200; i++)
        size += (unsigned)snprintf(text + size, sizeof(text) - size, i ? " %u" : "%u",
                                   (unsigned)self->received[i]);
    self->count = 0;
    cr_assert_str_eq(text, expected, "consumer %u has got '%s', not '%s'", consumer, text,
                     expected);
}

static void open_with(enum broker_subscription_type type, unsigned consumers, uint32_t permits) {
    stage_open(&stage);
    stage.topic.name.is_persistent = true;
    for (unsigned i = 0; i < consumers; i++) stage_join(&stage, i, type, permits);
}

static void ack(unsigned consumer, uint64_t first, uint64_t last) {
    for (; first <= last; first++) stage_ack(&stage, consumer, first);
}

static uint64_t backlog(void) {
    return broker_subscription_backlog(stage.subscription);
}

// ONE CONSUMER FOR EACH MESSAGE

Test(broker_chunks, interleaved_messages_arrive_whole_and_one_after_the_other) {
    open_with(BROKER_SUB_SHARED, 2, 100);
    publish("a0 b0 x0 a1 b1");
    expect_got(0, "3");
    expect_got(1, "");
    cr_assert(stage_is_blocked_by(&stage, BROKER_BLOCK_CHUNKS));
    publish("b2 a2");
    expect_got(1, "2 5 6");
    expect_got(0, "1 4 7");
    stage_close(&stage);
}

Test(broker_chunks, one_permit_is_enough_for_a_message) {
    open_with(BROKER_SUB_SHARED, 1, 1);
    publish("a0 b0 a1 b1 a2 b2");
    expect_got(0, "1 3 5");
    stage_flow(&stage, 0, 2);  // the client returns the permits of all chunks but the last
    expect_got(0, "");
    stage_flow(&stage, 0, 1);
    expect_got(0, "2 4 6");
    stage_close(&stage);
}

Test(broker_chunks, limits_of_unacknowledged_messages_do_not_divide_a_message) {
    for (unsigned i = 0; i < 4; i++) {
        open_with(i % 2 ? BROKER_SUB_KEY_SHARED : BROKER_SUB_SHARED, 1, 100);
        struct broker_settings settings = stage.topic.settings;
        *(i / 2 ? &settings.consumer_unacked_max : &settings.subscription_unacked_max) = 2;
        stage_configure(&stage, &settings);
        publish("a0 a1 a2 b0 b1 b2");
        expect_got(0, "1 2 3");
        ack(0, 1, 3);
        expect_got(0, "4 5 6");
        stage_close(&stage);
    }
}

Test(broker_chunks, keys_that_move_in_the_middle_of_a_message_take_all_of_it_along) {
    open_with(BROKER_SUB_KEY_SHARED, 1, 100);
    publish("a0 b0 c0 d0 e0 f0 g0 h0");
    stage_join(&stage, 1, BROKER_SUB_KEY_SHARED, 100);
    publish("a1 b1 c1 d1 e1 f1 g1 h1 a2 b2 c2 d2 e2 f2 g2 h2");
    cr_assert_eq(stage.consumers[0].count + stage.consumers[1].count, 24);
    for (const struct stage_consumer *self = stage.consumers; self < stage.consumers + 2; self++) {
        cr_assert_gt(self->count, 0);
        for (unsigned i = 0; i < self->count; i++)
            cr_assert_eq(self->received[i], self->received[i - i % 3] + UINT64_C(8) * (i % 3));
    }
    stage_close(&stage);
}

Test(broker_chunks, a_non_persistent_topic_sends_later_chunks_after_the_first) {
    open_with(BROKER_SUB_SHARED, 2, 1);
    stage.topic.name.is_persistent = false;
    publish("a0 a1 b0 c0 a2 c1 b1");
    cr_assert_eq(stage.consumers[0].count, 3);
    cr_assert_eq(stage.consumers[1].count, 2);
    stage_leave(&stage, 1);
    publish("b2");
    cr_assert_eq(stage.consumers[0].count, 3);
    stage_close(&stage);
}

// MESSAGES THAT COME BACK

Test(broker_chunks, one_returned_chunk_brings_all_back) {
    for (uint64_t ordinal = 1; ordinal <= 3; ordinal++) {
        open_with(BROKER_SUB_SHARED, 2, 100);
        publish("a0 a1 a2");
        expect_got(0, "1 2 3");
        stage_nack(&stage, 0, ordinal);
        expect_got(1, "1 2 3");
        cr_assert_eq(HASH_COUNT(stage.subscription->redeliveries), 3);
        stage_close(&stage);
    }
}

Test(broker_chunks, a_returned_message_stays_before_later_ones_of_its_key) {
    open_with(BROKER_SUB_KEY_SHARED, 1, 1);
    publish("a0 a1 a2 a0 a1 a2");
    expect_got(0, "1 2 3");
    stage_nack(&stage, 0, 3);
    stage_flow(&stage, 0, 100);
    expect_got(0, "1 2 3 4 5 6");
    stage_close(&stage);
}

Test(broker_chunks, a_consumer_that_leaves_before_its_chunks_are_read_returns_them) {
    for (unsigned consumers = 1; consumers <= 2; consumers++) {
        open_with(BROKER_SUB_SHARED, consumers, 100);
        stage_hold_read(2);
        publish("a0 a1 a2");
        expect_got(0, "");
        stage_leave(&stage, 0);
        if (consumers == 1) stage_join(&stage, 1, BROKER_SUB_SHARED, 100);
        stage_turn(&stage, stage_release_read);
        expect_got(1, "1 2 3");
        stage_close(&stage);
    }
}

static void first_drain(struct stage *self) {
    self->consumers[0].is_full = false;
    broker_consumer_ready(&self->consumers[0].base);
}

Test(broker_chunks, a_full_connection_holds_up_only_its_own_message) {
    open_with(BROKER_SUB_SHARED, 2, 100);
    stage_hold_read(2);
    publish("a0 a1 a2");
    stage.consumers[0].is_full = true;
    stage_turn(&stage, stage_release_read);
    publish("b0 b1 b2 x0");
    expect_got(1, "4 5 6 7");
    expect_got(0, "");
    stage_turn(&stage, first_drain);
    expect_got(0, "1 2 3");
    stage_close(&stage);
}

Test(broker_chunks, a_read_that_fails_is_repeated) {
    open_with(BROKER_SUB_SHARED, 1, 100);
    publish("a0 a1");
    stage_fail_reads(1, 1, RT_EIO);
    publish("a2 x0");
    expect_got(0, "");
    stage_fail_reads(0, 0, RT_OK);
    stage_pass_ms(&stage, 60000);
    expect_got(0, "1 2 3 4");
    stage_close(&stage);
}

// CHUNKS THAT NO MESSAGE NEEDS

Test(broker_chunks, chunks_that_a_producer_has_sent_twice_leave_the_backlog) {
    open_with(BROKER_SUB_SHARED, 1, 100);
    publish("a0 a1 a0 a1 a1 a2 a2");
    expect_got(0, "3 4 6");
    stage_pass_ms(&stage, REVIEW_MS);
    cr_assert_eq(backlog(), 7);
    ack(0, 3, 4);
    ack(0, 6, 6);
    cr_assert_eq(backlog(), 1);
    stage_pass_ms(&stage, REVIEW_MS);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

static void return_and_remove(struct stage *self) {
    broker_consumer_redeliver(&self->consumers[0].base, NULL, 0);
    for (uint64_t ordinal = 3; ordinal <= 5; ordinal++)
        (void)broker_subscription_ack(self->subscription, ordinal, NULL, 0);
}

// As when it has become a dead letter.
Test(broker_chunks, copies_also_leave_if_no_consumer_has_acknowledged_their_message) {
    open_with(BROKER_SUB_SHARED, 1, 100);
    publish("a0 a1 a0 a1 a2");
    expect_got(0, "3 4 5");
    stage_turn(&stage, return_and_remove);
    stage_pass_ms(&stage, REVIEW_MS);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

Test(broker_chunks, the_client_decides_about_a_message_that_is_incomplete_for_an_hour) {
    open_with(BROKER_SUB_SHARED, 1, 100);
    publish("a0 a1");
    is_replicated = true;
    publish("b0");
    stage_pass_ms(&stage, HOUR_MS - REVIEW_MS);
    expect_got(0, "");
    stage_pass_ms(&stage, REVIEW_MS);
    expect_got(0, "1");
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 3);
    ack(0, 1, 1);
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 1);
    publish("b1 b2");
    expect_got(0, "3 4 5");
    stage_close(&stage);
}

Test(broker_chunks, a_message_whose_rest_lies_behind_a_slow_consumer_is_not_given_up) {
    open_with(BROKER_SUB_SHARED, 1, 1);
    publish("a0 x0 a1 a2");
    expect_got(0, "2");
    ack(0, 2, 2);
    for (unsigned i = 0; i < 3; i++) stage_pass_ms(&stage, HOUR_MS);
    stage_flow(&stage, 0, 1);
    expect_got(0, "1 3 4");
    stage_close(&stage);
}

static void ordered_open(void) {
    stage_open(&stage);
    stage.topic.name.is_persistent = true;
    stage_turn(&stage, stage_make_durable);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 100);
}

Test(broker_chunks, an_ordered_subscription_drops_chunks_without_a_first_one_and_copies) {
    ordered_open();
    publish("a1 a2 b0 b1 b0 b1 b2 b2");
    expect_got(0, "1 2 3 4 5 6 7 8");
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 6);
    ack(0, 5, 7);
    stage_pass_ms(&stage, REVIEW_MS);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

Test(broker_chunks, an_ordered_subscription_keeps_a_message_whose_rest_may_come) {
    ordered_open();
    publish("a0 a1 x0");
    ack(0, 3, 3);
    for (unsigned i = 0; i < 3; i++) stage_pass_ms(&stage, HOUR_MS);
    publish("a2");
    expect_got(0, "1 2 3 4");
    stage_nack(&stage, 0, 1);
    stage_pass_ms(&stage, HOUR_MS);
    expect_got(0, "1 2 4");
    cr_assert_eq(backlog(), 3);
    stage_close(&stage);
}

static void first_entry_hold(struct stage *self) {
    self->subscription->next = 2;
}

static void first_entry_return(struct stage *self) {
    broker_subscription_return_withheld(self->subscription, 1);
}

// As a transaction that has acknowledged it, and aborts.
Test(broker_chunks, an_ordered_subscription_keeps_the_chunks_behind_a_first_one_that_is_held) {
    ordered_open();
    stage_turn(&stage, first_entry_hold);
    publish("a0 a1 a2");
    expect_got(0, "2 3");
    stage_pass_ms(&stage, HOUR_MS);
    stage_turn(&stage, first_entry_return);
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 3);
    stage_close(&stage);
}

// CUMULATIVE ACKNOWLEDGEMENTS

static uint64_t cumulative;

static void cumulative_send(struct stage *self) {
    const struct broker_entry_id id = {
        .position = broker_position_of(managed_ledger_spans(self->topic.log), cumulative)};
    broker_consumer_ack_upto(&self->consumers[0].base, &id);
}

static void ack_upto(uint64_t ordinal) {
    cumulative = ordinal;
    stage_turn(&stage, cumulative_send);
}

static void rejoin(uint32_t permits) {
    stage_leave(&stage, 0);
    stage.consumers[0].count = 0;
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, permits);
}

Test(broker_chunks, a_cumulative_ack_spares_a_message_whose_rest_is_to_come) {
    ordered_open();
    publish("x0 a0 x0 a1 x0");
    ack_upto(5);
    cr_assert_eq(backlog(), 2);
    rejoin(100);
    publish("a2");
    expect_got(0, "2 4 6");
    ack_upto(6);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

Test(broker_chunks, a_cumulative_ack_spares_a_message_that_the_consumer_has_only_prefetched) {
    ordered_open();
    publish("a0 b0 a1 b1 a2 x0 b2");
    ack_upto(5);
    cr_assert_eq(backlog(), 4);
    ack_upto(6);
    rejoin(100);
    expect_got(0, "2 4 7");
    ack_upto(7);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

Test(broker_chunks, a_cumulative_ack_covers_copies_and_chunks_without_a_first_one) {
    ordered_open();
    publish("b1 a0 a1 a0 x0 a1 a2 a2 x0");
    ack_upto(5);
    cr_assert_eq(backlog(), 7);  // clients differ in which copy they use
    ack_upto(9);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

Test(broker_chunks, a_cumulative_ack_during_a_redelivery_spares_only_later_messages) {
    stage_open(&stage);
    stage.topic.name.is_persistent = true;
    stage_turn(&stage, stage_make_durable);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 6);
    publish("a0 a1 a2 b0 x0");
    stage_nack(&stage, 0, 1);
    expect_got(0, "1 2 3 4 5 1");
    ack_upto(5);
    cr_assert_eq(backlog(), 1);
    stage_close(&stage);
}

Test(broker_chunks, a_cumulative_ack_of_an_earlier_connection_leaves_no_first_chunk_behind) {
    ordered_open();
    publish("a0 a1 a2 x0");
    rejoin(1);
    expect_got(0, "1");
    ack_upto(4);
    cr_assert_eq(backlog(), 0);
    stage_close(&stage);
}

// As after a move of the topic: its record has the mark, and the subscription has read nothing.
static void unread_open(const char *entries) {
    static struct proto_ml_property mark;
    mark = (struct proto_ml_property){RT_BYTES_LITERAL("geminga.chunks"), RT_BYTES_LITERAL("1")};
    stage_open(&stage);
    stage.topic.name.is_persistent = true;
    stage.info.info.properties = &mark;
    stage.info.info.property_count = 1;
    stage_turn(&stage, stage_make_durable);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 0);
    publish(entries);
}

Test(broker_chunks, a_cumulative_ack_spares_chunks_that_were_not_sent_again_yet) {
    for (uint32_t permits = 0; permits < 6; permits++) {
        ordered_open();
        publish("b0 a0 b1 b2 a1 x0 a2");
        rejoin(permits);
        ack_upto(6);
        rejoin(100);
        expect_got(0, "2 5 7");
        ack_upto(7);
        cr_assert_eq(backlog(), 0);
        stage_close(&stage);
    }
}

Test(broker_chunks, a_cumulative_ack_spares_chunks_that_only_another_broker_has_sent) {
    unread_open("b0 a0 b1 b2 a1 x0 a2");
    ack_upto(6);
    cr_assert_eq(backlog(), 3);
    stage_flow(&stage, 0, 100);
    expect_got(0, "2 5 7");
    stage_close(&stage);
}

Test(broker_chunks, a_cumulative_ack_reads_nothing_without_chunks_or_behind_dispatch) {
    for (int has_chunks = 0; has_chunks < 2; has_chunks++) {
        ordered_open();
        rejoin(has_chunks ? 100 : 0);
        publish(has_chunks ? "x0 a0 a1 a2 x0" : "x0 x0 x0 x0 x0");
        (void)stage_entries_asked();
        ack_upto(5);
        cr_assert_eq(backlog(), 0);
        cr_assert_eq(stage_entries_asked(), 0);
        stage_close(&stage);
    }
}

Test(broker_chunks, a_deferred_ack_outlasts_its_consumer_and_nothing_of_it_is_sent_meanwhile) {
    unread_open("x0 a0 x0 a1 x0 a2");
    stage_hold_read(1);
    ack_upto(3);
    ack_upto(5);
    ack_upto(1);
    rejoin(100);
    expect_got(0, "");
    stage_leave(&stage, 0);
    stage_turn(&stage, stage_release_read);
    cr_assert_eq(backlog(), 3);
    stage_close(&stage);
}

Test(broker_chunks, a_deferred_ack_takes_no_failed_read_for_an_entry_without_chunks) {
    unread_open("x0 a0 x0 a1 a2");
    stage_fail_reads(2, 2, RT_EUNREACHABLE);
    ack_upto(3);
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 4);
    stage_fail_reads(0, 0, RT_OK);
    stage_pass_ms(&stage, HOUR_MS);
    cr_assert_eq(backlog(), 3);
    stage_close(&stage);
}

static void seek_to_start(struct stage *self) {
    broker_subscription_reset(self->subscription, 0);
}

Test(broker_chunks, a_seek_ends_a_deferred_ack) {
    unread_open("x0 a0 x0");
    stage_hold_read(1);
    ack_upto(3);
    stage_turn(&stage, seek_to_start);
    stage_turn(&stage, stage_release_read);
    stage_join(&stage, 1, BROKER_SUB_EXCLUSIVE, 100);
    expect_got(1, "1 2 3");
    stage_close(&stage);
}

static uint64_t reopened_done;

// Opens the cursor again, with the numbers that it has stored and the mark at `reopened_done`.
static void subscription_reopen(struct stage *self) {
    struct managed_cursor *cursor = self->subscription->cursor;
    HASH_DEL(self->topic.subscriptions, self->subscription);
    broker_subscription_free(self->subscription);
    managed_cursor_reset(cursor, reopened_done);
    struct broker_subscription *made =
        broker_subscription_new(&self->topic, RT_BYTES_LITERAL("durable"), cursor, 0);
    broker_dispatch_init(made);
    HASH_ADD_KEYPTR(hh, self->topic.subscriptions, made->name, strlen(made->name), made);
    self->subscription = made;
}

// An earlier release keeps the cursor's numbers during a seek.
Test(broker_chunks, the_next_owner_applies_a_deferred_ack_unless_the_cursor_was_moved) {
    for (reopened_done = 0; reopened_done < 2; reopened_done++) {
        unread_open("x0 x0 a0 x0 a1 a2");
        ack_upto(1);
        stage_hold_read(1);
        ack_upto(4);
        stage_leave(&stage, 0);
        stage_turn(&stage, subscription_reopen);
        stage_turn(&stage, stage_release_read);
        cr_assert_eq(backlog(), reopened_done ? 3 : 6);
        stage_close(&stage);
    }
}

static void delivery_ignore(struct broker_consumer *consumer,
                            const struct broker_delivery *delivery) {
    (void)consumer;
    (void)delivery;
}

static void many_complete(struct stage *self) {
    for (unsigned i = 0; i < BROKER_LOOSE_CHUNKS_MAX + 100; i++)
        entry_put(self, "many", (int)(i % 2), 2);
    broker_topic_wake(&self->topic);
}

Test(broker_chunks, a_cumulative_ack_spares_a_message_around_more_chunks_than_are_remembered) {
    static struct broker_consumer_events events;
    ordered_open();
    rejoin(INT32_MAX);
    events = *stage.consumers[0].base.events;
    events.deliver = delivery_ignore;
    stage.consumers[0].base.events = &events;
    publish("a0");
    stage_turn(&stage, many_complete);
    publish("b0 x0 a1 a2 b1 b2");
    ack_upto(BROKER_LOOSE_CHUNKS_MAX + 103);
    cr_assert_eq(backlog(), 6);
    stage_close(&stage);
}

// LIMITS

static void many_begin(struct stage *self) {
    char uuid[16];
    for (unsigned i = 0; i < BROKER_INCOMPLETE_MAX + 100; i++) {
        snprintf(uuid, sizeof(uuid), "many-%u", i);
        entry_put(self, uuid, 0, 2);
    }
}

Test(broker_chunks, too_many_incomplete_messages_are_forgotten_but_not_lost) {
    open_with(BROKER_SUB_SHARED, 1, 100);
    publish("a0");
    stage_turn(&stage, many_begin);
    publish("a1 a2 x0");
    cr_assert_eq(stage.consumers[0].count, 1);
    cr_assert_leq(broker_chunking_of(stage.subscription)->loose.count, BROKER_INCOMPLETE_MAX + 2);
    stage_pass_ms(&stage, REVIEW_MS);
    cr_assert_eq(backlog(), BROKER_INCOMPLETE_MAX + 104);
    stage_close(&stage);
}
