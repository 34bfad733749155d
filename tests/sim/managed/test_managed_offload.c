// Ledgers in tiered storage: reads, deletions, and drivers that a broker does not know.
#include <criterion/criterion.h>

#include "tests/sim/managed/bucket.h"

enum { LAG_MS = 60000, HOUR_MS = 3600 * 1000 };

static struct user user;
static struct bucket bucket;

// A topic with three ledgers, of which the first `offloaded` are in the bucket and on the bookies.
static void begin(unsigned offloaded) {
    user_init(&user);
    bucket_init(&bucket, &user);
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_assert_eq(user_append(&user, 25), 0);
    for (unsigned i = 0; i < offloaded; i++) cr_assert_eq(bucket_offload(&bucket, &user), RT_OK);
}

static void end(void) {
    const char *wrong = user_check(&user);
    cr_expect_null(wrong, "%s", wrong);
    user_fini(&user);
    bucket_fini(&bucket);
}

static const struct storage_ledger *bookies_copy(unsigned number) {
    return &user.storage.ledgers[user.entries[number].position.ledger];
}

static rt_err read_back(unsigned number, uint64_t *gone) {
    return user_read(&user, number, gone);
}

Test(managed_offload, an_offloaded_ledger_is_read_from_tiered_storage) {
    uint64_t gone;
    begin(1);
    cr_expect_eq(read_back(12, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 0);
    user_close(&user);  // forgets the newest entries
    cr_assert_eq(user_open(&user), RT_OK);
    cr_expect_eq(read_back(3, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 1);
    end();
}

static void first_ledger_release(void) {
    user_pass_ms(&user, LAG_MS + 1000);
    cr_expect_eq(user_release(&user, LAG_MS), RT_OK);
    cr_expect_not(bookies_copy(1)->is_there);
}

Test(managed_offload, bookies_delete_an_offloaded_ledger_after_the_lag) {
    begin(1);
    cr_expect_eq(user_release(&user, LAG_MS), RT_OK);
    cr_expect(bookies_copy(1)->is_there);
    first_ledger_release();
    cr_expect(bookies_copy(11)->is_there);
    cr_expect(managed_ledger_info(user.ledger)->ledgers[0].offload.bookkeeper_deleted);
    for (unsigned i = 0; i < 3; i++) {  // the record keeps the ledger
        user_close(&user);
        cr_assert_eq(user_open(&user), RT_OK);
    }
    end();
}

Test(managed_offload, a_ledger_stays_on_the_bookies_while_its_object_cannot_be_read) {
    begin(2);
    user_pass_ms(&user, LAG_MS + 1000);
    bucket.refusal = RT_EUNREACHABLE;
    cr_expect_eq(user_release(&user, LAG_MS), RT_EUNREACHABLE);
    bucket.refusal = RT_OK;
    bucket.objects[0].exists = false;
    cr_expect_eq(user_release(&user, LAG_MS), RT_ENOTFOUND);
    cr_expect(bookies_copy(1)->is_there);
    cr_expect_not(bookies_copy(11)->is_there);
    end();
}

// Pulsar's brokers drop the last ledger of the record if the bookies do not have it.
Test(managed_offload, the_ledger_with_the_last_entry_stays_on_the_bookies) {
    begin(2);
    cr_assert_eq(user_append(&user, 5), 0);  // the third ledger is full, and the fourth is empty
    cr_assert_eq(bucket_offload(&bucket, &user), RT_OK);
    user_pass_ms(&user, LAG_MS + 1000);
    cr_expect_eq(user_release(&user, LAG_MS), RT_OK);
    cr_expect_not(bookies_copy(1)->is_there || bookies_copy(11)->is_there);
    cr_expect(bookies_copy(21)->is_there);
    cr_assert_eq(user_append(&user, 1), 0);
    cr_expect_eq(user_release(&user, LAG_MS), RT_OK);
    cr_expect_not(bookies_copy(21)->is_there);
    end();
}

struct stopping {
    struct rt_task task;
    struct managed_release release;
    bool is_over;
};

static void on_stopped(struct managed_release *release, rt_err err) {
    rt_container_of(release, struct stopping, release)->is_over = true;
    cr_expect_eq(err, RT_OK);
}

static void release_and_stop(struct rt_task *task) {
    struct stopping *stopping = rt_container_of(task, struct stopping, task);
    managed_ledger_release(user.ledger, &stopping->release, on_stopped);
    managed_ledger_release_stop(&stopping->release);
}

Test(managed_offload, a_topic_that_closes_waits_for_the_check_of_one_ledger) {
    struct stopping stopping = {.release.lag_ms = LAG_MS};
    begin(2);
    user_pass_ms(&user, LAG_MS + 1000);
    hand_in_turn(&user.hand, release_and_stop, &stopping.task);
    user_pass_ms(&user, 1000);
    cr_assert(stopping.is_over);
    cr_expect_eq(bucket.opened, 1);
    cr_expect_not(bookies_copy(1)->is_there);
    cr_expect(bookies_copy(11)->is_there);
    end();
}

Test(managed_offload, reads_use_the_bookies_first_if_the_topic_prefers_them) {
    uint64_t gone;
    begin(1);
    user.options.prefers_bookies = true;
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_expect_eq(read_back(3, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 0);
    first_ledger_release();
    cr_expect_eq(read_back(3, &gone), RT_OK);
    end();
}

// Producers wait for such reads while a topic is loaded.
Test(managed_offload, a_read_leaves_a_hanging_store_when_the_bookies_are_back) {
    uint64_t gone;
    begin(1);
    user.options.prefers_bookies = true;
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    bucket.hangs = true;
    user.storage.ledgers[user.entries[1].position.ledger].is_away = true;
    user.storage.back_ns = user.hand.now_ns + 5 * RT_NS_PER_S;
    cr_assert_eq(read_back(3, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 1);
    cr_expect_leq(user.hand.now_ns, user.storage.back_ns + 2 * RT_NS_PER_S);
    end();
}

Test(managed_offload, the_bookies_serve_a_topic_that_prefers_a_store_that_hangs) {
    uint64_t gone;
    begin(2);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    bucket.hangs = true;
    const uint64_t began_ns = user.hand.now_ns;
    cr_assert_eq(read_back(3, &gone), RT_OK);
    cr_assert_eq(read_back(13, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 1);
    cr_expect_leq(user.hand.now_ns, began_ns + 2 * RT_NS_PER_S);
    end();
}

struct racing {
    struct rt_task task;
    struct managed_read read;
    bool is_over;
    rt_err err;
};

static void on_raced(struct managed_read *read, rt_err err) {
    struct racing *racing = rt_container_of(read, struct racing, read);
    racing->is_over = true;
    racing->err = err;
}

// The bookies delete the ledger while it is being opened there, and the topic prefers them no more.
static void race(struct rt_task *task) {
    struct racing *racing = rt_container_of(task, struct racing, task);
    racing->read = (struct managed_read){.first = 3, .count_max = 1};
    managed_ledger_read(user.ledger, &racing->read, on_raced);
    managed_ledger_set_offload(user.ledger, NULL, false);
    user.storage.ledgers[user.entries[1].position.ledger].is_there = false;
}

Test(managed_offload, a_read_goes_on_in_tiered_storage_if_the_bookies_delete_the_ledger_meanwhile) {
    struct racing racing = {0};
    begin(1);
    user.options.prefers_bookies = true;
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    hand_in_turn(&user.hand, race, &racing.task);
    for (unsigned i = 0; i < 100 && !racing.is_over; i++) user_pass_ms(&user, 10);
    cr_assert(racing.is_over);
    cr_expect_eq(racing.err, RT_OK);
    cr_expect_eq(racing.read.gone, 0);
    cr_expect_eq(bucket.opened, 1);
    managed_read_fini(&racing.read);
    end();
}

static void shared_read(struct rt_task *task) {
    struct racing *racing = rt_container_of(task, struct racing, task);
    racing->read.count_max = 1;
    racing->read.is_shared = true;
    managed_ledger_read(user.ledger, &racing->read, on_raced);
}

static void tiered_leave(struct rt_task *) {
    managed_ledger_leave_tiered(user.ledger);
}

Test(managed_offload, a_shared_read_that_hangs_holds_up_no_reader_of_a_later_ledger) {
    struct racing reads[] = {{.read.first = 3}, {.read.first = 10}, {.read.first = 11}};
    struct rt_task leaving;
    begin(1);
    first_ledger_release();
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    bucket.hangs = true;
    for (unsigned i = 0; i < 3; i++) hand_in_turn(&user.hand, shared_read, &reads[i].task);
    user_pass_ms(&user, 1000);
    cr_expect_not(reads[0].is_over || reads[1].is_over);
    cr_expect(reads[2].is_over);
    bucket.hangs = false;
    hand_in_turn(&user.hand, tiered_leave, &leaving);
    user_pass_ms(&user, 1000);
    cr_expect_eq(reads[2].err, RT_OK);
    for (unsigned i = 0; i < 3; i++) managed_read_fini(&reads[i].read);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    end();
}

Test(managed_offload, reads_use_the_bookies_while_tiered_storage_fails) {
    uint64_t gone;
    begin(1);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_expect_eq(read_back(3, &gone), RT_OK);  // the object is open
    bucket.refusal = RT_EUNREACHABLE;
    cr_expect_eq(read_back(3, &gone), RT_OK);
    bucket.refusal = RT_OK;
    first_ledger_release();
    bucket.refusal = RT_EUNREACHABLE;
    cr_expect_eq(read_back(3, &gone), RT_EUNREACHABLE);
    cr_expect_eq(gone, 0);
    bucket.refusal = RT_OK;
    end();
}

Test(managed_offload, reads_do_not_wait_each_time_while_tiered_storage_is_down) {
    uint64_t gone;
    begin(1);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    bucket.refusal = RT_EUNREACHABLE;
    for (unsigned i = 1; i <= 5; i++) cr_expect_eq(read_back(i, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 1);
    bucket.refusal = RT_OK;
    user_pass_ms(&user, 31000);
    cr_expect_eq(read_back(1, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 2);
    end();
}

Test(managed_offload, a_ledger_that_no_source_has_is_lost) {
    uint64_t gone;
    begin(1);
    first_ledger_release();
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    bucket.objects[0].exists = false;
    cr_expect_eq(read_back(3, &gone), RT_ENOTFOUND);
    cr_expect_eq(gone, 10);
    user_fini(&user);
    bucket_fini(&bucket);
}

Test(managed_offload, trimming_deletes_objects_and_tries_again_after_failures) {
    begin(2);
    cr_assert_eq(user_ack(&user, 1, 20), RT_OK);
    bucket.erase_failures = 5;
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_eq(bucket.erased, 2);
    cr_expect(bucket.objects[0].exists && bucket.objects[1].exists);
    user_pass_ms(&user, HOUR_MS);
    cr_expect_eq(bucket.erased, 5 + 2);
    cr_expect_not(bucket.objects[0].exists || bucket.objects[1].exists);
    cr_expect_not(bookies_copy(1)->is_there || bookies_copy(11)->is_there);
    end();
}

Test(managed_offload, closing_waits_for_one_more_attempt_to_delete_an_object) {
    begin(1);
    cr_assert_eq(user_ack(&user, 1, 10), RT_OK);
    bucket.erase_failures = 1;
    cr_expect_eq(user_trim(&user), RT_OK);
    user_close(&user);
    cr_expect_eq(bucket.erased, 2);
    cr_expect_not(bucket.objects[0].exists);
    cr_assert_eq(user_open(&user), RT_OK);
    end();
}

// Its copy in tiered storage cannot be read here, so the one on the bookies is never deleted.
Test(managed_offload, a_ledger_with_an_unknown_driver_stays_on_the_bookies) {
    uint64_t gone;
    begin(1);
    user_close(&user);
    user.context.sources = NULL;
    cr_assert_eq(user_open(&user), RT_OK);
    user_pass_ms(&user, LAG_MS + 1000);
    cr_expect_eq(user_release(&user, LAG_MS), RT_OK);
    cr_expect(bookies_copy(1)->is_there);
    cr_expect_eq(read_back(3, &gone), RT_OK);
    cr_expect_eq(bucket.opened, 0);
    end();
}
