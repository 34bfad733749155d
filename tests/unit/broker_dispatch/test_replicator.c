// A replicator and another cluster that answers when the test says so. The linker redirects the
// calls to the client of the other cluster here.
#include "broker/features/features.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/replicator.h"
#include "broker/features/transactions/transactions.h"
#include "broker/topic/sampled.h"
#include "tests/unit/broker_dispatch/stage.h"

enum { QUEUE = 200, SENT_MAX = 4096 };

static struct {
    struct stage *stage;
    struct broker_replicator *replicator;
    struct broker_subscription *cursor;
    struct replication_peer peer;
    struct client_producer_owner *owner;  // of the producer that is open, or NULL
    struct rt_list pending;               // struct client_send
    unsigned pending_count, sent_count, partitions;
    bool was_refused, is_away, sees_copies;
    int64_t too_big;         // id of an entry; 0: none
    struct rt_task *closed;  // is_away: runs once the other cluster has answered
    int64_t sent[SENT_MAX];  // entry ids, in the order of sending
} remote;

// THE CLIENT

void __wrap_replication_remote_join(struct replication_remotes *remotes, const char *cluster,
                                    struct replication_remote_user *user);
void __wrap_replication_remote_leave(struct replication_remote_user *user);
struct replication_peer *__wrap_replication_peer_hold(struct replication_remote_user *user);
void __wrap_replication_peer_drop(struct replication_peer *peer);
bool __wrap_replication_memory_reserve(struct replication_remote_user *user, size_t bytes);
void __wrap_replication_memory_set(struct replication_remote_user *user, size_t bytes);
struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner);
client_result __wrap_client_producer_send_entry(struct client_producer *producer,
                                                const struct client_entry *entry,
                                                struct client_send *send, client_sent_fn *done);
void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed);
uint32_t __wrap_client_producer_partitions(const struct client_producer *producer);
uint32_t __wrap_client_producer_replication_level(const struct client_producer *producer);

void __wrap_replication_remote_join(struct replication_remotes *remotes, const char *cluster,
                                    struct replication_remote_user *user) {
    (void)remotes;
    (void)cluster;
    (void)user;
}

void __wrap_replication_remote_leave(struct replication_remote_user *user) {
    (void)user;
}

struct replication_peer *__wrap_replication_peer_hold(struct replication_remote_user *user) {
    (void)user;
    return remote.stage ? &remote.peer : NULL;
}

void __wrap_replication_peer_drop(struct replication_peer *peer) {
    (void)peer;
}

bool __wrap_replication_memory_reserve(struct replication_remote_user *user, size_t bytes) {
    (void)user;
    (void)bytes;
    return true;
}

void __wrap_replication_memory_set(struct replication_remote_user *user, size_t bytes) {
    (void)user;
    (void)bytes;
}

struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner) {
    (void)client;
    (void)options;
    remote.owner = owner;
    return (struct client_producer *)&remote;
}

client_result __wrap_client_producer_send_entry(struct client_producer *producer,
                                                const struct client_entry *entry,
                                                struct client_send *send, client_sent_fn *done) {
    (void)producer;
    if (remote.too_big && entry->entry == remote.too_big) return CLIENT_TOO_BIG;
    remote.was_refused = remote.pending_count == QUEUE;
    if (remote.was_refused) return CLIENT_QUEUE_FULL;
    send->done = done;
    rt_list_init(&send->link);
    rt_list_push_back(&remote.pending, &send->link);
    remote.pending_count++;
    cr_assert_lt(remote.sent_count, SENT_MAX);
    remote.sent[remote.sent_count++] = entry->entry;
    return CLIENT_OK;
}

static void answer(client_result result) {
    const struct client_id id = {.ledger = remote.sees_copies ? -1 : 0};
    while (!rt_list_is_empty(&remote.pending)) {
        struct client_send *send =
            rt_container_of(rt_list_pop_front(&remote.pending), struct client_send, link);
        remote.pending_count--;
        send->done(send, result, &id);
    }
}

void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed) {
    (void)producer;
    remote.owner = NULL;
    answer(CLIENT_CLOSED);
    remote.closed = closed;
    if (!remote.is_away) rt_defer(remote.stage->topic.loop, closed);
}

uint32_t __wrap_client_producer_replication_level(const struct client_producer *producer) {
    (void)producer;
    return 0;
}

uint32_t __wrap_client_producer_partitions(const struct client_producer *producer) {
    (void)producer;
    return remote.partitions;
}

// STEPS

static void begin(struct stage *stage) {
    memset(&remote, 0, sizeof(remote));
    rt_list_init(&remote.pending);
    remote.stage = stage;
    stage->topics.spaces.cluster = "east";
    remote.cursor = stage_cursor(stage, "pulsar.repl.west");
    remote.cursor->cursor->ledger = &stage->log;
    remote.replicator = broker_replicator_new(&stage->topic, NULL, "west");
    remote.replicator->queue_size = QUEUE;
    broker_replicator_begin(remote.replicator, remote.cursor);
}

static void open_producer(struct stage *stage) {
    (void)stage;
    cr_assert(remote.owner);
    remote.owner->opened(remote.owner, CLIENT_OK, "");
}

static void confirm(struct stage *stage) {
    (void)stage;
    answer(CLIENT_OK);
    if (!remote.was_refused) return;
    remote.was_refused = false;
    remote.owner->has_room(remote.owner);
}

static void refuse(struct stage *stage) {
    (void)stage;
    answer(CLIENT_TIMED_OUT);
}

static void end(struct stage *stage) {
    (void)stage;
    broker_replicator_close(remote.replicator);
}

static void answer_late(struct stage *stage) {
    rt_defer(stage->topic.loop, remote.closed);
}

static uint64_t done(void) {
    return managed_cursor_acks(remote.cursor->cursor)->done;
}

// TESTS

Test(broker_replicator, a_backlog_larger_than_the_queue_is_sent_without_new_messages) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 3 * QUEUE, (struct stage_message){0});
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    for (unsigned i = 0; i < 10; i++) stage_turn(&stage, confirm);
    cr_expect_eq(done(), 3 * QUEUE, "%llu", (unsigned long long)done());
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, a_relative_rate_keeps_up_with_producers) {
    struct stage stage;
    struct replication_policy policy = {0};
    stage_open(&stage);
    stage_append(&stage, 100, (struct stage_message){0});
    *broker_traffic_of(&stage.topic.in, &stage.topic) =
        (struct broker_traffic){.messages.rate = 40, .has_rates = true};
    stage_turn(&stage, begin);
    replication_policy_read(RT_BYTES(NULL, 0),
                            RT_BYTES_LITERAL("{\"replicatorDispatchRate\":{"
                                             "\"dispatchThrottlingRateInMsg\":10,"
                                             "\"relativeToPublishRate\":true}}"),
                            "east", &policy);
    remote.replicator->limit = policy.rate;
    stage_turn(&stage, open_producer);
    cr_expect(remote.sent_count >= 50 && remote.sent_count <= 51, "%u", remote.sent_count);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static uint64_t delay_s;

static void delay_read(struct stage *stage) {
    (void)stage;
    delay_s = broker_replicator_delay_s(remote.replicator);
}

static void backlog_clear(struct stage *stage) {
    (void)stage;
    cr_assert(managed_cursor_ack_upto(remote.cursor->cursor, 10));
}

Test(broker_replicator, an_entry_that_waits_for_the_rate_limit_is_late) {
    struct stage stage;
    struct replication_policy policy = {0};
    stage_open(&stage);
    stage_append(&stage, 10, (struct stage_message){.publish_ms = stage.now_ms});
    stage_turn(&stage, begin);
    replication_policy_read(RT_BYTES(NULL, 0),
                            RT_BYTES_LITERAL("{\"replicatorDispatchRate\":{"
                                             "\"dispatchThrottlingRateInMsg\":1,"
                                             "\"ratePeriodInSecond\":3600}}"),
                            "east", &policy);
    remote.replicator->limit = policy.rate;
    stage_turn(&stage, open_producer);
    stage_turn(&stage, confirm);
    stage_pass_ms(&stage, 400000);
    stage_turn(&stage, confirm);
    cr_assert_lt(remote.sent_count, 10);
    stage_turn(&stage, delay_read);
    cr_expect_eq(delay_s, 400, "%llu", (unsigned long long)delay_s);
    stage_turn(&stage, backlog_clear);
    stage_turn(&stage, delay_read);
    cr_expect_eq(delay_s, 0);
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, a_read_for_the_former_producer_does_not_skip_entries) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 150, (struct stage_message){0});
    stage_turn(&stage, begin);
    stage_hold_read(2);
    stage_turn(&stage, open_producer);
    cr_assert_eq(remote.sent_count, 100);  // the second read is under way
    stage_turn(&stage, refuse);
    stage_pass_ms(&stage, 1000);
    remote.sent_count = 0;
    stage_turn(&stage, open_producer);
    stage_turn(&stage, stage_release_read);
    cr_assert_eq(remote.sent_count, 150);
    for (unsigned i = 0; i < 150; i++) cr_assert_eq(remote.sent[i], i);
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, a_topic_is_closed_although_the_other_cluster_does_not_answer) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 10, (struct stage_message){0});
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    remote.is_away = true;
    stage_turn(&stage, end);
    cr_expect_eq(stage.topic.holds, 0);
    stage_turn(&stage, answer_late);
    stage_close(&stage);
}

Test(broker_replicator, entries_on_their_way_do_not_fill_the_memory) {
    struct stage stage;
    stage_open(&stage);
    struct rt_budget *budget = &rt_loop_machine(stage.topic.loop)->budget;
    size_t used = budget->limit_bytes / 4 * 3;
    stage_append(&stage, 3 * QUEUE, (struct stage_message){0});
    stage_turn(&stage, begin);
    rt_budget_charge(budget, used);
    stage_turn(&stage, open_producer);
    cr_expect_eq(remote.sent_count, 100, "%u", remote.sent_count);  // one read
    for (unsigned i = 0; i < 10; i++) stage_turn(&stage, confirm);
    cr_expect_eq(done(), 3 * QUEUE);
    rt_budget_release(budget, used);
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, nothing_is_sent_to_a_topic_with_other_partitions) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 1, (struct stage_message){0});
    stage_turn(&stage, begin);
    remote.partitions = 3;
    stage_turn(&stage, open_producer);
    cr_expect_eq(remote.sent_count, 0);
    cr_expect(strstr(broker_replicator_stall_reason(remote.replicator), "partitions"));
    stage_turn(&stage, end);
    stage_close(&stage);
}

static bool is_held_up_by(const char *words) {
    return strstr(broker_replicator_stall_reason(remote.replicator), words) != NULL;
}

static void wake(struct stage *stage) {
    (void)stage;
    broker_replicator_wake(remote.replicator);
}

static void interrupt(struct stage *stage) {
    (void)stage;
    remote.owner->interrupted(remote.owner, "the link is down");
}

Test(broker_replicator, after_a_lost_connection_it_says_why_and_believes_in_copies) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_append(&stage, 3, (struct stage_message){0});
    stage_turn(&stage, open_producer);
    stage_turn(&stage, interrupt);
    cr_expect(remote.replicator->state != REPLICATOR_STARTED && is_held_up_by("link is down"));
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, open_producer);
    remote.sees_copies = true;
    stage_turn(&stage, confirm);
    cr_expect_eq(done(), 3);
    cr_expect_str_empty(broker_replicator_stall_reason(remote.replicator));
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void replicator_replace(struct stage *stage) {
    broker_replicator_close(remote.replicator);
    remote.replicator = broker_replicator_new(&stage->topic, NULL, "west");
    broker_replicator_begin(remote.replicator, remote.cursor);
}

Test(broker_replicator, new_entries_that_are_taken_for_copies_stay_in_the_backlog) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    stage_append(&stage, 3, (struct stage_message){0});
    stage_turn(&stage, wake);
    remote.sees_copies = true;
    for (unsigned owner = 0; owner < 2; owner++) {
        stage_turn(&stage, confirm);
        cr_expect(done() == 0 && is_held_up_by("for copies"));
        stage_turn(&stage, replicator_replace);
        stage_turn(&stage, open_producer);
    }
    remote.sees_copies = false;
    for (unsigned i = 0; i < 2; i++) stage_turn(&stage, confirm);
    cr_expect_eq(done(), 3);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void skip_one(struct stage *stage) {
    (void)stage;
    cr_assert_eq(broker_subscription_skip(remote.cursor, done() + 1), 1);
}

Test(broker_replicator, an_entry_that_is_too_large_is_the_first_of_the_backlog) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 8, (struct stage_message){0});
    stage_turn(&stage, begin);
    remote.too_big = 5;
    stage_turn(&stage, open_producer);
    stage_turn(&stage, confirm);
    cr_expect(done() == 5 && is_held_up_by("topics skip"));
    stage_turn(&stage, skip_one);
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, confirm);
    cr_expect(done() == 8 && remote.sent_count == 7);
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, silence_of_the_other_cluster_is_a_reason) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 1, (struct stage_message){0});
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    stage_pass_ms(&stage, 11000);
    cr_expect(is_held_up_by("does not answer"));
    stage_turn(&stage, confirm);
    cr_expect_str_empty(broker_replicator_stall_reason(remote.replicator));
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_replicator, entries_that_cannot_be_read_are_a_reason) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 2, (struct stage_message){0});
    stage_turn(&stage, begin);
    stage_fail_reads(1, 2, RT_EUNREACHABLE);
    stage_turn(&stage, open_producer);
    cr_expect(done() == 0 && is_held_up_by("cannot be read"));
    stage_fail_reads(1, 2, RT_OK);
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, confirm);
    cr_expect_eq(done(), 2);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void pass_now(struct stage *stage) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    struct broker_entry_facts facts;
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p")};
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    cr_assert(!broker_entry_facts(rt_buf_bytes(&bytes), &facts));
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(stage->topic.loop), NULL, rt_buf_bytes(&bytes));
    broker_replicator_forward(remote.replicator, &facts, entry);
    rt_slice_drop(&entry);
    rt_buf_fini(&bytes);
}

Test(broker_replicator, non_persistent_entries_are_dropped_while_memory_is_scarce) {
    struct stage stage;
    stage_open(&stage);
    struct rt_budget *budget = &rt_loop_machine(stage.topic.loop)->budget;
    size_t used = budget->limit_bytes / 4 * 3;
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    stage_turn(&stage, pass_now);
    rt_budget_charge(budget, used);
    stage_turn(&stage, pass_now);
    rt_budget_release(budget, used);
    cr_expect_eq(remote.sent_count, 1);
    cr_expect_eq(remote.replicator->dropped, 1);
    stage_turn(&stage, end);
    stage_close(&stage);
}

// TRANSACTIONS

static void begin_with_transactions(struct stage *stage) {
    stage->topic.settings.transacts = stage->topic.name.is_persistent = true;
    begin(stage);
}

static void on_ended(struct broker_txn_end *ending, rt_err err) {
    (void)ending;
    cr_expect_eq(err, RT_OK);
}

static void commit(struct stage *stage) {
    static struct broker_txn_end ending;
    ending = (struct broker_txn_end){
        .id = {0, 8}, .commits = true, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_topic(&stage->topic, &ending);
}

// Entries 0 to 4: a message, one each of the transactions 7 and 8, a message, the abort of 7.
Test(broker_replicator, only_committed_messages_are_sent_and_no_markers) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 1, (struct stage_message){0});
    for (unsigned i = 7; i <= 8; i++) stage_append(&stage, 1, (struct stage_message){.txn = i});
    stage_append(&stage, 1, (struct stage_message){0});
    stage_append(&stage, 1, (struct stage_message){.txn = 7, .marker = 22});
    stage_turn(&stage, begin_with_transactions);
    stage_turn(&stage, open_producer);
    for (unsigned i = 0; i < 5; i++) stage_pass_ms(&stage, 1000);
    cr_assert_eq(remote.sent_count, 1, "transaction 8 is open");
    stage_turn(&stage, commit);
    stage_pass_ms(&stage, 1000);
    cr_assert_eq(remote.sent_count, 3, "%u", remote.sent_count);
    cr_expect(remote.sent[1] == 2 && remote.sent[2] == 3);
    stage_turn(&stage, confirm);
    cr_expect_eq(done(), 6, "markers and aborted messages are acknowledged");
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void hold_back(struct stage *stage) {
    stage->topic.held_from = 2;
}

static void let_go(struct stage *stage) {
    stage->topic.held_from = 0;
    broker_replicator_wake(remote.replicator);
}

Test(broker_replicator, messages_behind_an_open_transaction_are_sent_at_once_after_its_end) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 3, (struct stage_message){0});
    stage_turn(&stage, hold_back);
    stage_turn(&stage, begin);
    stage_turn(&stage, open_producer);
    cr_assert_eq(remote.sent_count, 1, "%u", remote.sent_count);
    stage_turn(&stage, let_go);
    cr_expect_eq(remote.sent_count, 3, "%u", remote.sent_count);
    stage_turn(&stage, confirm);
    stage_turn(&stage, end);
    stage_close(&stage);
}
