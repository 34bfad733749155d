// Behaviour of a managed ledger when ledgers, bookies or the metadata service fail.
#include <criterion/criterion.h>

#include "broker/storage/log/record_room.h"
#include "tests/sim/managed/user.h"

static struct user user;

static void begin(void) {
    user_init(&user);
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
}

static void end(void) {
    const char *wrong;
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    wrong = user_check(&user);
    cr_expect_null(wrong, "%s", wrong);
    user_fini(&user);
}

static size_t ledger_count(void) {
    return managed_ledger_info(user.ledger)->ledger_count;
}

static int64_t last_ledger(void) {
    return managed_ledger_info(user.ledger)->ledgers[ledger_count() - 1].ledger;
}

// OUTAGES OF THE METADATA SERVICE

Test(managed_rules, a_full_ledger_accepts_entries_until_the_next_one_is_in_the_record) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    int64_t first = last_ledger();
    user.storage.is_away = true;
    for (unsigned i = 0; i < 20; i++) cr_assert_eq(user_append(&user, 5), 0);
    cr_expect_eq(user.entries[105].position.ledger, first);
    user_resume(&user, (struct storage_fault){0});
    user_pass_ms(&user, 1000);
    cr_assert_eq(user_append(&user, 5), 0);
    cr_expect_gt(user.entries[110].position.ledger, first);
    end();
}

// Appends ten times, and checks that no entry waits for the metadata service.
static void append_in_time(unsigned number) {
    enum { LATE_MS = 200 };
    for (unsigned i = 0; i < 10; i++) {
        uint64_t now_ns = user.hand.now_ns;
        cr_assert_eq(user_append(&user, 3), 0, "case %u", number);
        cr_assert_leq(user.hand.now_ns - now_ns, LATE_MS * RT_NS_PER_MS, "case %u", number);
    }
}

// Stops the metadata service at each call of a ledger rollover in turn. The waiting calls are then
// carried out, fail, or only lose their answers. The next owner has to find all entries, and so has
// one of Pulsar's brokers, which user.c checks after each append.
Test(managed_rules, an_outage_during_a_ledger_rollover_delays_and_loses_no_entry) {
    enum { CALLS_MAX = 10 };
    static const struct storage_fault ends[] = {{RT_OK, true}, {RT_EIO, false}, {RT_EIO, true}};
    for (unsigned i = 0; i < 3 * CALLS_MAX; i++) {
        begin();
        cr_assert_eq(user_append(&user, 9), 0);
        user.storage.away_at = user.storage.calls + 1 + i / 3;
        append_in_time(i);
        user_leave(&user);
        user_resume(&user, ends[i % 3]);
        user_reopen(&user);
        end();
    }
}

// Brokers of Pulsar would find the entry in the next ledger, under another id.
Test(managed_rules, beside_other_releases_an_entry_waits_while_the_record_is_uncertain) {
    static const struct storage_fault ends[] = {{RT_OK, true}, {RT_EIO, false}, {RT_EIO, true}};
    for (unsigned i = 0; i < 3; i++) {
        begin();
        user.context.avoids_mirrors = true;
        cr_assert_eq(user_append(&user, 9), 0);
        user.storage.away_at = user.storage.calls + 3;  // the write of the record
        cr_assert_eq(user_append(&user, 1), 0);
        cr_expect_eq(user_append(&user, 1), 1);
        user_resume(&user, ends[i]);
        user_pass_ms(&user, 5000);
        cr_expect_eq(user.entries[user.numbers].is_stored, !user.is_lost);
        end();
    }
}

// Entries are copied to the next ledger, but the current one fails before it has them. The service
// stops again while they are appended to further ledgers.
Test(managed_rules, entries_are_copied_again_in_a_second_outage) {
    for (unsigned i = 0; i < 60; i++) {
        begin();
        cr_assert_eq(user_append(&user, 9), 0);
        struct storage_ledger *first = &user.storage.ledgers[last_ledger()];
        user.storage.away_at = user.storage.calls + 3;  // the write of the record
        cr_assert_eq(user_append(&user, 1), 0);
        cr_assert(user.storage.is_away);
        first->is_slow = true;
        cr_expect_eq(user_append(&user, 25), 25);
        user_resume(&user, (struct storage_fault){0});
        first->is_slow = false;
        storage_fence(&user.storage, first - user.storage.ledgers);
        user.storage.away_at = user.storage.calls + 1 + i;
        user_resume(&user, (struct storage_fault){0});
        (void)user_append(&user, 30);
        user_resume(&user, (struct storage_fault){0});
        user_pass_ms(&user, 5000);
        end();
    }
}

Test(managed_rules, trims_and_properties_delay_no_append) {
    begin();
    cr_assert_eq(user_append(&user, 25), 0);
    cr_assert_eq(user_ack(&user, 1, 25), RT_OK);
    user.storage.is_away = true;
    cr_expect_eq(user_trim(&user), RT_ETIMEDOUT);
    cr_expect_eq(user_set_property(&user, "k", "v"), RT_ETIMEDOUT);
    cr_expect_eq(user_append(&user, 3), 0);
    user_resume(&user, (struct storage_fault){0});
    user_pass_ms(&user, 1000);
    cr_expect_eq(managed_ledger_info(user.ledger)->property_count, 1);
    end();
}

// CLOSING BEHIND OTHER TOPICS

static struct managed_close_ticket others[MANAGED_CLOSE_KINDS];
static enum managed_close_kind leaving;
static struct managed_close_ticket *joining;  // begins to wait when another ticket has left

static void on_joining_admitted(struct managed_close_ticket *ticket) {
    (void)ticket;
}

static void other_leave_run(struct rt_task *task) {
    (void)task;
    managed_close_queue_leave(&user.close_queue, &others[leaving]);
    if (joining)
        cr_assert_not(
            managed_close_queue_enter(&user.close_queue, joining, leaving, on_joining_admitted));
}

static void other_leave(enum managed_close_kind kind) {
    struct rt_task task;
    leaving = kind;
    hand_in_turn(&user.hand, other_leave_run, &task);
    user_pass_ms(&user, 1000);
}

static void others_enter(void) {
    for (unsigned kind = 0; kind < MANAGED_CLOSE_KINDS; kind++)
        cr_assert(managed_close_queue_enter(&user.close_queue, &others[kind], kind, NULL));
}

Test(managed_rules, a_closing_topic_writes_its_final_state_only_when_it_is_admitted) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 1, 3), RT_OK);
    const struct storage_ledger *last = &user.storage.ledgers[last_ledger()];
    uint64_t calls = user.storage.calls;
    others_enter();
    user_close(&user);
    cr_assert_eq(user.storage.calls, calls);
    other_leave(MANAGED_CLOSE_CURSOR);
    cr_assert_gt(user.storage.calls, calls);
    cr_assert_not(last->is_closed);
    other_leave(MANAGED_CLOSE_LEDGER);
    cr_assert(last->is_closed);
    end();
}

// Returns the calls to storage that closing the managed ledger takes.
static uint64_t calls_of_close(bool other_waits) {
    struct managed_close_ticket behind = {0};
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    const struct storage_ledger *last = &user.storage.ledgers[last_ledger()];
    others_enter();
    user_close(&user);
    other_leave(MANAGED_CLOSE_CURSOR);
    uint64_t calls = user.storage.calls;
    joining = other_waits ? &behind : NULL;
    other_leave(MANAGED_CLOSE_LEDGER);
    calls = user.storage.calls - calls;
    cr_assert(last->is_closed);
    managed_close_queue_leave(&user.close_queue, &behind);
    user_reopen(&user);
    cr_assert_eq(managed_ledger_info(user.ledger)->ledgers[0].entries, 5);
    end();
    return calls;
}

Test(managed_rules, a_closing_topic_leaves_its_record_to_the_next_owner_while_others_wait) {
    uint64_t alone = calls_of_close(false);
    cr_assert_eq(calls_of_close(true), alone - 1);
}

Test(managed_rules, a_topic_that_has_moved_while_it_waited_to_close_harms_nothing) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 1, 2), RT_OK);
    others_enter();
    user_close(&user);
    user_reopen(&user);
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 3, 7), RT_OK);
    other_leave(MANAGED_CLOSE_CURSOR);
    other_leave(MANAGED_CLOSE_LEDGER);
    cr_expect_eq(user_append(&user, 5), 0);
    cr_expect_not(user.is_lost);
    end();
}

// THE CACHE OF READ ENTRIES

// Otherwise the small entries of many topics would take many times the limit of the cache.
Test(managed_rules, a_small_cached_entry_counts_as_its_whole_slab) {
    static struct managed_tails tails = {.bytes_max = 1 << 20};
    uint64_t gone;
    user_init(&user);
    user.context.tails = &tails;
    user_reopen(&user);
    cr_assert_eq(user_append(&user, 1), 0);
    user_close(&user);
    user_reopen(&user);
    cr_assert_eq(tails.bytes, 0);
    cr_assert_eq(user_read(&user, 1, &gone), RT_OK);
    cr_expect_geq(tails.bytes, rt_slab_pool_stats(rt_loop_slabs(user.context.loop)).in_use_bytes);
    end();
}

// FENCED LEDGERS

Test(managed_rules, a_fenced_ledger_is_replaced_and_the_topic_stays) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    storage_fence(&user.storage, last_ledger());
    cr_expect_eq(user_append(&user, 5), 0);
    cr_expect_not(user.is_lost);
    end();
}

// The bookies answer only after the broker has learned that another one owns the topic.
Test(managed_rules, late_appends_of_a_lost_topic_fail) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    struct storage_ledger *ledger = &user.storage.ledgers[last_ledger()];
    ledger->is_slow = true;
    cr_expect_eq(user_append(&user, 3), 3);
    user_leave(&user);
    user_reopen(&user);
    struct managed_ledger *next = user.ledger;
    user.ledger = user.former[0].ledger;
    cr_expect_eq(user_set_property(&user, "k", "v"), RT_ELOCKED);
    ledger->is_slow = false;
    user_resume(&user, (struct storage_fault){0});
    cr_expect_eq(user.unfinished, 0);
    user.ledger = next;
    end();
}

Test(managed_rules, a_fenced_cursor_ledger_is_replaced_and_the_topic_stays) {
    struct managed_cursor_stats stats;
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 1, 2), RT_OK);
    managed_cursor_stats(user.cursor, &stats);
    storage_fence(&user.storage, stats.ledger);
    cr_expect_eq(user_ack(&user, 3, 4), RT_OK);
    cr_expect_not(user.is_lost);
    end();
}

// Appends are refused because the bookies' queues are full, or because the cursor's state is too
// large for an entry.
Test(managed_rules, a_cursor_whose_appends_are_refused_creates_no_ledgers) {
    static const rt_err refusals[] = {RT_EBUSY, RT_ETOOBIG};
    for (unsigned i = 0; i < 4; i++) {
        begin();
        cr_assert_eq(user_append(&user, 5), 0);
        if (i / 2) cr_assert_eq(user_ack(&user, 1, 1), RT_OK);  // the cursor has a ledger
        int64_t next = user.storage.next_id + !(i / 2);
        user.storage.refusal = refusals[i % 2];
        cr_expect_eq(user_ack(&user, 2, 2), RT_ETIMEDOUT);
        cr_expect_eq(user.storage.next_id, next);
        user.storage.refusal = RT_OK;
        cr_expect_eq(user_ack(&user, 3, 4), RT_OK);
        cr_expect_eq(user.storage.next_id, next);
        end();
    }
}

Test(managed_rules, a_cursor_ledger_that_fails_at_once_is_deleted) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    int64_t failed = user.storage.next_id;
    user.storage.fault_at = user.storage.calls + 2;  // the first call creates the ledger
    user.storage.fault = (struct storage_fault){.err = RT_EUNREACHABLE};
    cr_expect_eq(user_ack(&user, 1, 2), RT_OK);
    cr_expect_gt(user.storage.next_id, failed + 1);
    cr_expect_not(user.storage.ledgers[failed].is_there);
    end();
}

// One of three bookies is down, for example, and new ledgers need three.
Test(managed_rules, a_flushed_cursor_uses_its_record_while_no_ledger_can_be_created) {
    for (unsigned i = 0; i < 2; i++) {
        begin();
        cr_assert_eq(user_append(&user, 8), 0);
        if (i) cr_assert_eq(user_ack(&user, 1, 1), RT_OK);  // the cursor has a ledger
        if (i) storage_fence(&user.storage, user.storage.next_id - 1);
        user.storage.has_few_bookies = true;
        cr_expect_eq(user_ack(&user, 2, 3), RT_OK);
        cr_expect_eq(user_ack(&user, 5, 5), RT_OK);
        user.storage.has_few_bookies = false;
        user_leave(&user);
        cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
        cr_expect_eq(user_ack(&user, 7, 7), RT_OK);
        end();
    }
}

// Entries that a failed ledger did not store go to the next ledger, before all later entries.
Test(managed_rules, entries_keep_their_order_when_a_ledger_fails) {
    begin();
    cr_assert_eq(user_append(&user, 2), 0);
    user.storage.fault_at = user.storage.calls + 3;
    user.storage.fault = (struct storage_fault){.err = RT_EUNREACHABLE};
    cr_expect_eq(user_append(&user, 30), 0);
    end();
}

// LOST LEDGERS

// Leaves a cursor whose ledger has a newer state than its record, as after the death of a broker.
static int64_t cursor_left(void) {
    struct managed_cursor_stats stats;
    begin();
    cr_assert_eq(user_append(&user, 8), 0);
    cr_assert_eq(user_ack(&user, 1, 1), RT_OK);
    cr_assert_eq(user_ack(&user, 2, 5), RT_OK);
    managed_cursor_stats(user.cursor, &stats);
    user_leave(&user);
    return stats.ledger;
}

static uint64_t done(void) {
    return managed_cursor_acks(user.cursor)->done;
}

Test(managed_rules, a_cursor_whose_ledger_was_deleted_opens_at_its_record) {
    int64_t ledger = cursor_left();
    user.storage.ledgers[ledger].is_there = false;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(done(), 1);
    user_fini(&user);
}

Test(managed_rules, a_cursor_waits_for_bookies_that_restart) {
    int64_t ledger = cursor_left();
    user.storage.ledgers[ledger].is_away = true;
    cr_expect_eq(user_open(&user), RT_EUNREACHABLE);  // its bookie is registered
    user.storage.is_unregistered = true;
    user.storage.back_ns = user.hand.now_ns + 3 * RT_NS_PER_S;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(done(), 5);
    user_fini(&user);
}

Test(managed_rules, a_cursor_whose_bookies_are_gone_opens_at_its_record) {
    int64_t ledger = cursor_left();
    user.storage.ledgers[ledger].is_away = user.storage.is_unregistered = true;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(done(), 1);
    user_fini(&user);
}

Test(managed_rules, with_forced_recovery_a_cursor_opens_after_any_error) {
    int64_t ledger = cursor_left();
    user.storage.ledgers[ledger].is_away = user.options.forces_recovery = true;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(done(), 1);
    user_fini(&user);
}

// As when a forced deletion is refused or interrupted.
Test(managed_rules, a_forced_opening_without_the_last_ledger_keeps_the_acknowledgements) {
    (void)cursor_left();
    struct storage_ledger *last = &user.storage.ledgers[user.entries[1].position.ledger];
    last->is_away = user.opens_by_force = true;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(user_set_property(&user, "a", "b"), RT_EUNREACHABLE);
    user_close(&user);
    last->is_away = user.opens_by_force = false;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_expect_eq(done(), 5);
    end();
}

// The slow broker reads the topic's record before another broker takes the topic, and opens the
// cursor afterwards.
Test(managed_rules, a_slow_former_owner_removes_no_acknowledgements) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    user_close(&user);
    cr_assert_eq(user_open_ledger(&user), RT_OK);
    user_leave(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 7, 9), RT_OK);
    user_leave(&user);
    user.ledger = user.former[0].ledger;
    cr_expect_eq(user_open_cursor(&user), RT_ELOCKED);
    cr_expect(user.is_lost);
    user.former[0] = user.former[--user.former_count];
    end();
}

Test(managed_rules, a_new_cursor_of_a_former_owner_does_not_bring_a_deleted_topic_back) {
    begin();
    user_close(&user);
    cr_assert_eq(user_open_ledger(&user), RT_OK);
    for (unsigned i = 0; i < STORAGE_RECORDS; i++) user.storage.records[i].is_there = false;
    cr_expect_eq(user_open_cursor(&user), RT_ELOCKED);
    cr_expect(user.is_lost);
    user_fini(&user);
}

// The cursor's position is in a ledger that the topic's record does not contain any more.
Test(managed_rules, a_cursor_at_the_end_of_a_trimmed_topic_opens) {
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 1, 5), RT_OK);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_assert_eq(user_trim(&user), RT_OK);
    cr_assert_eq(ledger_count(), 0);
    end();
}

Test(managed_rules, a_deleted_ledger_differs_from_one_whose_bookies_are_down) {
    uint64_t gone;
    begin();
    cr_assert_eq(user_append(&user, 25), 0);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    int64_t first = user.entries[1].position.ledger;
    user.storage.ledgers[first].is_away = true;
    cr_expect_eq(user_read(&user, 3, &gone), RT_EUNREACHABLE);
    cr_expect_eq(gone, 0);
    user.storage.ledgers[first].is_away = false;
    user.storage.ledgers[first].is_there = false;
    cr_expect_eq(user_read(&user, 3, &gone), RT_ENOTFOUND);
    const struct broker_ledger_span *span =
        broker_ledger_list_find(managed_ledger_spans(user.ledger), first);
    cr_expect_eq(gone, span->before + span->entries);
    cr_expect_eq(user_read(&user, 25, &gone), RT_OK);
    user_fini(&user);
}

// Changes the record as Pulsar's offloader does when it has deleted a ledger from the bookies.
static void offload_last(void) {
    struct storage_record *record = &user.storage.records[0];
    struct rt_arena arena = {0};
    struct proto_ml_info info;
    cr_assert_eq(
        proto_pb_decode(&proto_ml_info_message, rt_buf_bytes(&record->data), &arena, &info), RT_OK);
    struct proto_ml_ledger *ledgers = rt_arena_zero(&arena, info.ledger_count, sizeof(*ledgers));
    for (size_t i = 0; i < info.ledger_count; i++) ledgers[i] = info.ledgers[i];
    struct proto_ml_ledger *last = &ledgers[info.ledger_count - 1];
    last->has_offload = true;
    last->offload = (struct proto_ml_offload){.complete = true,
                                              .has_complete = true,
                                              .bookkeeper_deleted = true,
                                              .has_bookkeeper_deleted = true};
    user.storage.ledgers[last->ledger].is_there = false;
    info.ledgers = ledgers;
    struct rt_buf changed = {0};
    struct rt_writer w = rt_writer_into(&changed);
    proto_pb_encode(&proto_ml_info_message, &info, &w);
    rt_buf_fini(&record->data);
    record->data = changed;
    rt_arena_fini(&arena);
}

Test(managed_rules, an_offloaded_ledger_stays_in_the_record) {
    uint64_t gone;
    begin();
    cr_assert_eq(user_append(&user, 5), 0);
    user_close(&user);
    offload_last();
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
        cr_expect_eq(ledger_count(), 1);
        cr_expect_eq(user_read(&user, 1, &gone), RT_EUNSUPPORTED);
        cr_expect_eq(gone, 0);
        user_close(&user);
    }
    user_fini(&user);
}

Test(managed_rules, a_topic_with_a_full_record_is_loaded_read_and_trimmed) {
    enum { ROUNDS = 60 };
    for (size_t size_max = 200; size_max < 210; size_max++) {
        begin();
        user.storage.record_size_max = size_max;
        for (unsigned i = 0; i < ROUNDS; i++) cr_assert_eq(user_append(&user, 10), 0);
        cr_assert_lt(ledger_count(), ROUNDS);
        cr_expect_gt(ledger_count() * 10, size_max, "the record is compressed");
        cr_expect_geq(managed_ledger_record_percent(user.ledger), MANAGED_RECORD_FULL_PERCENT);
        user_leave(&user);
        cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
        cr_assert_null(user_check(&user));
        cr_assert_eq(user_set_property(&user, "a", "b"), RT_OK);
        cr_assert_eq(user_ack(&user, 1, 10 * ROUNDS), RT_OK);
        cr_assert_eq(user_trim(&user), RT_OK);
        cr_assert_eq(user_append(&user, 30), 0);
        cr_expect_lt(managed_ledger_record_percent(user.ledger), MANAGED_RECORD_LARGE_PERCENT);
        end();
    }
}

Test(managed_rules, setting_properties_keeps_the_others) {
    const struct proto_ml_property pairs[] = {{RT_BYTES_LITERAL("b"), RT_BYTES_LITERAL("1")},
                                              {RT_BYTES_LITERAL("a"), RT_BYTES_LITERAL("")},
                                              {RT_BYTES_LITERAL("old"), RT_BYTES_LITERAL("new")}};
    begin();
    cr_assert_eq(user_set_property(&user, "old", "old"), RT_OK);
    cr_assert_eq(user_set_property(&user, "kept", "1"), RT_OK);
    cr_assert_eq(user_set_properties(&user, pairs, 3), RT_OK);
    const struct proto_ml_info *info = managed_ledger_info(user.ledger);
    cr_assert_eq(info->property_count, 4);
    for (size_t i = 0; i < info->property_count; i++) {
        const struct proto_ml_property *property = &info->properties[i];
        if (rt_bytes_equal(property->key, RT_BYTES_LITERAL("old")))
            cr_expect(rt_bytes_equal(property->value, RT_BYTES_LITERAL("new")));
    }
    end();
}

// TRIMMING

// Fills ledgers with 10 entries of 100 bytes each, and consumes them all.
static void fill(unsigned ledgers) {
    begin();
    cr_assert_eq(user_append(&user, ledgers * 10), 0);
    cr_assert_eq(user_ack(&user, 1, ledgers * 10), RT_OK);
}

static int64_t size_kept(void) {
    int64_t size = 0;
    for (size_t i = 0; i < ledger_count(); i++)
        size += (int64_t)managed_ledger_size(user.ledger, i).bytes;
    return size;
}

Test(managed_rules, retention_by_size_keeps_at_least_that_size) {
    fill(10);
    managed_ledger_set_retention(user.ledger, -1, 3500);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_geq(size_kept(), 3500);
    cr_expect_lt(size_kept(), 3500 + 1000);
    end();
}

Test(managed_rules, retention_by_time_keeps_younger_ledgers) {
    fill(3);
    managed_ledger_set_retention(user.ledger, 60000, -1);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_geq(size_kept(), 3000);
    user_pass_ms(&user, 61000);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_eq(size_kept(), 0);
    end();
}

Test(managed_rules, a_retention_limit_of_zero_keeps_nothing) {
    static const int64_t limits[][2] = {{60000, 0}, {-1, 0}, {0, 1 << 20}, {0, -1}, {0, 0}};
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        fill(3);
        managed_ledger_set_retention(user.ledger, limits[i][0], limits[i][1]);
        user_pass_ms(&user, 1);
        cr_expect_eq(user_trim(&user), RT_OK);
        cr_expect_eq(size_kept(), 0, "%zu", i);
        end();
    }
}

Test(managed_rules, the_ledger_of_an_idle_topic_is_replaced_and_trimmed) {
    user_init(&user);
    user.options.age_max_ms = 10000;
    cr_assert_eq(user_open(&user), RT_OK);
    cr_assert_eq(user_append(&user, 5), 0);
    cr_assert_eq(user_ack(&user, 1, 5), RT_OK);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_eq(size_kept(), 500);
    user_pass_ms(&user, 11000);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_eq(size_kept(), 0);
    cr_expect_eq(user_append(&user, 5), 0);
    end();
}

// After it was opened again the topic has only a closed ledger, until the next append.
Test(managed_rules, a_consumed_ledger_of_a_reopened_topic_is_trimmed) {
    fill(1);
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK);
    cr_expect_eq(user_trim(&user), RT_OK);
    cr_expect_eq(ledger_count(), 0);
    cr_expect_eq(user_append(&user, 5), 0);
    cr_expect_eq(user_ack(&user, 11, 12), RT_OK);
    end();
}

Test(managed_rules, truncation_keeps_only_unconsumed_entries) {
    fill(2);
    managed_ledger_set_retention(user.ledger, -1, -1);
    cr_expect_eq(user_append(&user, 3), 0);
    cr_expect_eq(user_truncate(&user), RT_OK);
    cr_expect_eq(size_kept(), 300);
    cr_expect_eq(user_ack(&user, 21, 23), RT_OK);
    cr_expect_eq(user_truncate(&user), RT_OK);
    cr_expect_eq(size_kept(), 0);
    end();
}
