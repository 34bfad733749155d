// Acknowledgements and transactions in cut batches, case by case.
#include <stdio.h>

#include "broker/service/attach/consumer_state.h"
#include "tests/sim/queues/filters/workers.h"

static struct worker one, other;

static void stage_open(const char *condition) {
    workers_open(1, PROTO_PULSAR_COMPRESSION_LZ4);
    workers_set_filter(condition, true);
    one.type = other.type = PROTO_PULSAR_SUB_SHARED;
}

static void stage_close(void) {
    worker_close(&one);
    worker_close(&other);
    workers_close();
}

// Checks all that the worker holds after a second in which nothing else happens.
static void expect(struct worker *worker, const char *numbers) {
    char text[200] = "";
    worker_await(worker, *numbers != '\0');
    cluster_pass_ms(1000);
    worker_take(worker);
    for (unsigned i = 0; i < worker->count; i++)
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%u", i ? " " : "",
                 worker->held[i].number);
    cr_assert_str_eq(text, numbers);
}

static void reopen(struct worker *worker) {
    cluster_pass_ms(1000);
    worker_close(worker);
    worker_open(worker);
}

static void all_ack(struct worker *worker) {
    while (worker->count) worker_answer(worker, worker_pop(worker, 0), ACK);
}

Test(filters, transactions_acknowledge_single_messages_of_a_cut_batch) {
    stage_open("n % 3 = 1");
    workers_send(0, 12);
    worker_open(&one);
    expect(&one, "1 4 7 10");
    cr_assert(worker_transact(&one, &one.held[1], 1, true));
    cr_assert(worker_transact(&one, &one.held[3], 1, true));
    cr_assert(!worker_transact(&one, &one.held[3], 1, true));
    workers_admin("PUT", "/unload", NULL);
    reopen(&one);
    expect(&one, "1 7");
    cr_assert(worker_transact(&one, one.held, 2, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, transactions_divide_a_batch) {
    stage_open("");
    workers_send(0, 6);
    one.condition = "n < 3";
    other.condition = "n > 1";
    worker_open(&one);
    expect(&one, "0 1 2");
    worker_open(&other);
    cr_assert(worker_transact(&one, one.held, 3, true));
    expect(&other, "3 4 5");
    cr_assert(worker_transact(&other, other.held, 3, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, a_cumulative_acknowledgement_ends_within_a_cut_batch) {
    stage_open("n % 3 = 1");
    one.type = PROTO_PULSAR_SUB_EXCLUSIVE;
    one.acks_within_batches = true;
    workers_send(0, 6);
    workers_send(6, 9);
    worker_open(&one);
    expect(&one, "1 4 7 10 13");
    worker_answer(&one, one.held[3], ACK_UP_TO);
    reopen(&one);
    expect(&one, "13");
    stage_close();
}

Test(filters, a_transaction_acknowledges_the_only_message_of_a_cut_batch) {
    stage_open("n = 70");
    workers_send(0, 130);
    worker_open(&one);
    expect(&one, "70");
    cr_assert(worker_transact(&one, one.held, 1, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, an_acknowledgement_from_before_a_change_removes_no_other_message) {
    stage_open("n IN (0, 1)");
    one.acks_within_batches = true;
    workers_send(0, 4);
    worker_open(&one);
    expect(&one, "0 1");
    const struct held old = one.held[0];
    one.count = 0;
    workers_set_filter("n IN (2, 3)", false);
    expect(&one, "2 3");
    worker_answer(&one, old, ACK);
    reopen(&one);
    expect(&one, "2 3");
    worker_answer(&one, one.held[0], ACK);
    reopen(&one);
    expect(&one, "3");
    stage_close();
}

Test(filters, an_acknowledgement_from_before_the_first_filter_removes_no_other_message) {
    stage_open("");
    workers_send(0, 4);
    worker_open(&one);
    expect(&one, "0 1 2 3");
    const struct held old = one.held[0];
    one.count = 0;
    workers_set_filter("n > 1", false);
    expect(&one, "2 3");
    cr_assert(!worker_transact(&one, &old, 1, true));
    reopen(&one);
    expect(&one, "2 3");
    cr_assert(worker_transact(&one, one.held, 2, true));
    AWAIT(!workers_backlog());
    stage_close();
}

// Returns the id of message 1 at index 1, where the new filter has another message.
static struct held filter_replace(const char *condition, const char *numbers) {
    stage_open("n IN (0, 1)");
    workers_send(0, 4);
    worker_open(&one);
    expect(&one, "0 1");
    const struct held old = one.held[1];
    one.count = 0;
    workers_set_filter(condition, false);
    expect(&one, numbers);
    return old;
}

Test(filters, a_late_acknowledgement_is_refused_after_each_delivery) {
    const struct held old = filter_replace("n IN (1, 2)", "1 2");
    for (unsigned i = 0; i < 3; i++) {
        cr_assert(!worker_transact(&one, &old, 1, true));
        reopen(&one);
        expect(&one, "1 2");
    }
    cr_assert(worker_transact(&one, one.held, 2, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, the_next_owner_knows_that_the_filter_has_changed) {
    one.acks_within_batches = true;
    const struct held old = filter_replace("n IN (1, 2)", "1 2");
    one.count = 0;
    cluster_kill(cluster_owner("persistent://public/default/t"));
    expect(&one, "1 2");
    worker_answer(&one, old, ACK);
    reopen(&one);
    expect(&one, "1 2");
    all_ack(&one);
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, the_next_owner_knows_that_the_filter_was_removed) {
    one.acks_within_batches = true;
    const struct held old = filter_replace("", "0 1 2 3");
    one.count = 0;
    workers_admin("PUT", "/unload", NULL);
    expect(&one, "0 1 2 3");
    worker_answer(&one, old, ACK);
    reopen(&one);
    expect(&one, "0 1 2 3");
    all_ack(&one);
    AWAIT(!workers_backlog());
    stage_close();
}

// Go adds up the indexes of all deliveries of a batch.
Test(filters, an_unload_changes_no_index_if_only_the_subscription_has_a_filter) {
    one.acks_within_batches = true;
    stage_open("n % 2 = 0");
    workers_send(0, 8);
    worker_open(&one);
    expect(&one, "0 2 4 6");
    worker_answer(&one, one.held[0], ACK);
    cluster_pass_ms(1000);
    one.count = 0;
    workers_admin("PUT", "/unload", NULL);
    expect(&one, "2 4 6");
    cr_assert_eq(one.held[2].id.batch_index, 3);
    stage_close();
}

Test(filters, a_padded_batch_comes_again_after_an_acknowledgement_that_was_ignored) {
    one.acks_within_batches = true;
    const struct held old = filter_replace("n IN (1, 2, 3)", "1 2 3");
    worker_answer(&one, old, ACK);
    reopen(&one);
    expect(&one, "1 2 3");
    one.count = 0;
    worker_answer(&one, old, ACK);
    expect(&one, "1 2 3");
    all_ack(&one);
    AWAIT(!workers_backlog());
    stage_close();
}

struct summed_ack {
    struct broker_entry_id id;
    struct service_consumer *consumer;
};

static void summed_ack_apply(void *argument) {
    const struct summed_ack *ack = argument;
    (void)service_consumer_ack(ack->consumer, &ack->id);
}

// As Go does: without a batch size, and with the indexes of all deliveries in one `ack_set`. Its
// size is that of the delivery that was acknowledged first. NULL names the whole entry.
static void ack_as_go(struct held message, const uint64_t *unacked) {
    const struct broker_subscription *subscription = workers_subscription();
    struct summed_ack ack = {.id = {.position = {message.id.ledger, message.id.entry},
                                    .unacked = unacked,
                                    .unacked_words = unacked != NULL},
                             .consumer = rt_container_of(subscription->consumers.next,
                                                         struct service_consumer, core.link)};
    cluster_run(ack.consumer->attachment.service->loop, summed_ack_apply, &ack);
}

Test(filters, acknowledgements_of_two_cut_batches_do_not_add_up_to_the_whole) {
    const struct held old = filter_replace("n IN (2, 3)", "2 3");
    ack_as_go(old, &(uint64_t){0});  // messages 1 and 2
    reopen(&one);
    expect(&one, "2 3");
    ack_as_go(old, NULL);
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, an_old_index_that_is_added_to_a_padded_batch_removes_no_other_message) {
    stage_open("n IN (2, 3)");
    workers_send(0, 4);
    worker_open(&one);
    expect(&one, "2 3");
    const struct held old = one.held[0];
    one.count = 0;
    workers_set_filter("n IN (0, 1)", false);
    expect(&one, "0 1");
    cr_assert(!worker_transact(&one, one.held, 1, true));
    reopen(&one);
    expect(&one, "0 1");
    cr_assert_eq(one.held[0].id.batch_size, 5);
    one.count = 0;
    ack_as_go(old, &(uint64_t){0b11100});  // message 1, and message 2 at its old index 0
    expect(&one, "0 1");
    all_ack(&one);
    AWAIT(!workers_backlog());
    stage_close();
}

// Go names the whole entry only if no message of the batch was hidden.
Test(filters, a_batch_in_doubt_hides_nothing_from_a_consumer_that_may_add_up) {
    stage_open("n < 3");
    one.acks_within_batches = true;
    workers_send(0, 4);
    worker_open(&one);
    expect(&one, "0 1 2");
    ack_as_go(one.held[0], &(uint64_t){0b110});
    one.count = 0;
    workers_set_filter("n < 2", false);
    expect(&one, "0 1");
    cr_assert_eq(one.held[0].id.batch_size, 2);
    ack_as_go(one.held[0], NULL);
    AWAIT(!workers_backlog());
    stage_close();
}

// A transaction that acknowledged message 0 again would fail at each delivery.
Test(filters, a_batch_in_doubt_hides_what_a_transaction_has_acknowledged) {
    (void)filter_replace("", "0 1 2 3");
    cr_assert(worker_transact(&one, one.held, 1, true));
    for (unsigned i = 0; i < 2; i++) {
        reopen(&one);
        expect(&one, "1 2 3");
    }
    cr_assert(worker_transact(&one, one.held, 3, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, our_client_does_not_add_up_acknowledgements_of_two_layouts) {
    workers_as_own_client(true);
    const struct held old = filter_replace("n IN (1, 2)", "1 2");
    worker_answer(&one, old, ACK);
    worker_answer(&one, one.held[0], ACK);
    cluster_pass_ms(1000);
    cr_assert_eq(workers_backlog(), 1);
    worker_answer(&one, one.held[1], ACK);
    AWAIT(!workers_backlog());
    stage_close();
}

// The worker holds 0, 1 and 2. It acknowledges 2 when the batch has come again because of 1.
static void late_ack_check(void) {
    const struct held rejected = one.held[1], late = one.held[2];
    worker_answer(&one, one.held[0], ACK);
    worker_answer(&one, rejected, NACK);
    cluster_pass_ms(1000);
    worker_answer(&one, late, ACK);
    one.count = 0;
    expect(&one, "1");
    cr_assert_eq(workers_backlog(), 1);
    reopen(&one);
    expect(&one, "1");
    all_ack(&one);
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, our_client_omits_acknowledged_messages_after_a_change_of_the_filter) {
    workers_as_own_client(true);
    one.acks_within_batches = true;
    (void)filter_replace("n < 3", "0 1 2");
    late_ack_check();
}

Test(filters, our_client_omits_acknowledged_messages_after_an_unload) {
    workers_as_own_client(true);
    stage_open("n < 3");
    workers_send(0, 4);
    workers_admin("PUT", "/unload", NULL);
    one.condition = "n >= 0";
    one.acks_within_batches = true;
    worker_open(&one);
    expect(&one, "0 1 2");
    late_ack_check();
}

Test(filters, ids_of_a_consumer_with_another_filter_remove_nothing) {
    workers_as_own_client(true);
    stage_open("");
    workers_send(0, 4);
    one.condition = "n < 2";
    one.acks_within_batches = true;
    worker_open(&one);
    expect(&one, "0 1");
    const struct held old[] = {one.held[0], one.held[1]};
    one.condition = "n >= 2";
    reopen(&one);
    expect(&one, "2 3");
    worker_answer(&one, old[0], ACK);
    cluster_pass_ms(1000);
    worker_answer(&one, old[1], ACK);
    cluster_pass_ms(1000);
    one.condition = "n >= 0";
    reopen(&one);
    expect(&one, "0 1 2 3");
    stage_close();
}

Test(filters, one_refused_transaction_is_enough_for_all_batches_in_doubt) {
    stage_open("");
    for (unsigned i = 0; i < 3; i++) workers_send(4 * i, 4);
    workers_admin("PUT", "/unload", NULL);
    workers_set_filter("n % 2 = 1", false);
    worker_open(&one);
    expect(&one, "1 3 5 7 9 11");
    cr_assert(!worker_transact(&one, one.held, 1, true));
    reopen(&one);
    expect(&one, "1 3 5 7 9 11");
    for (unsigned i = 0; i < one.count; i++)
        cr_assert(worker_transact(&one, &one.held[i], 1, true));
    AWAIT(!workers_backlog());
    stage_close();
}

Test(filters, an_acknowledgement_from_before_an_unload_leaves_the_messages_of_others) {
    stage_open("");
    workers_send(0, 4);
    one.condition = "n < 2";
    other.condition = "n >= 2";
    worker_open(&one);
    expect(&one, "0 1");
    workers_admin("PUT", "/unload", NULL);
    worker_open(&other);
    cluster_pass_ms(5000);
    all_ack(&one);
    AWAIT((worker_take(&one), all_ack(&one), worker_take(&other), other.count));
    expect(&other, "2 3");
    stage_close();
}

Test(filters, a_consumer_without_a_filter_gets_batches_undivided) {
    stage_open("");
    one.condition = "n % 4 < 2";
    worker_open(&one);
    worker_open(&other);
    workers_send(0, 4);
    workers_send(4, 4);
    expect(&other, "0 1 2 3 4 5 6 7");
    worker_close(&other);
    expect(&one, "0 1 4 5");
    stage_close();
}

Test(filters, a_reader_has_no_more_after_its_last_matching_message) {
    stage_open("");
    one = (struct worker){.condition = "n IN (1, 2, 7)", .is_reader = true};
    for (unsigned i = 0; i < 5; i++) workers_send(5 * i, 5);
    worker_open(&one);
    cr_assert(worker_has_more(&one));
    expect(&one, "1 2 7");
    cr_assert(!worker_has_more(&one));
    stage_close();
}
