// Which entries of another cluster are copies, when either cluster was restored or installed anew.
#include <criterion/criterion.h>

#include "broker/features/dedup/dedup_table.h"

#define NAME RT_BYTES_LITERAL("pulsar.repl.east-->west")

static struct broker_dedup_table table;
static struct broker_dedup_producer *sender;

static void begin(void) {
    sender = broker_dedup_producer_hold(&table, NAME);
}

static void end(void) {
    broker_dedup_producer_drop(&table, sender, 1);
    broker_dedup_table_fini(&table);
}

TestSuite(broker_source_positions, .init = begin, .fini = end);

static struct broker_sequence_ids at(int64_t ledger, int64_t entry, uint64_t ledger_ms,
                                     uint64_t publish_ms) {
    return (struct broker_sequence_ids){.producer = NAME,
                                        .ledger = ledger,
                                        .last = entry,
                                        .dates = {ledger_ms, publish_ms},
                                        .is_counted = true,
                                        .is_replicated = true};
}

static bool stores(struct broker_sequence_ids ids) {
    if (!broker_dedup_producer_admit(sender, &ids)) return false;
    broker_dedup_producer_complete(sender, &ids, true);
    return true;
}

// The next owner loads a snapshot, of which only the first numbers are left.
static void reload(size_t count_max) {
    struct rt_arena arena = {0};
    size_t count;
    const struct proto_ml_number *numbers = broker_dedup_table_save(&table, &arena, &count);
    end();
    broker_dedup_table_load(&table, numbers, count < count_max ? count : count_max, 1);
    broker_dedup_table_fill_dates(&table, 5000);
    begin();
    rt_arena_fini(&arena);
}

Test(broker_source_positions, entries_that_come_again_are_copies_also_in_an_older_ledger) {
    cr_assert(stores(at(4, 0, 100, 900)) && stores(at(4, 1, 100, 150)) &&
              stores(at(7, 0, 200, 250)));
    reload(SIZE_MAX);
    cr_expect(!stores(at(4, 0, 100, 900)) && !stores(at(4, 1, 100, 150)));
    cr_expect(!stores(at(7, 0, 200, 250)) && stores(at(7, 1, 200, 1)));
}

Test(broker_source_positions, a_ledger_id_that_is_used_again_is_known_by_its_date) {
    cr_assert(stores(at(4, 0, 100, 999)) && stores(at(7, 0, 200, 999)) &&
              stores(at(7, 1, 200, 999)));
    reload(SIZE_MAX);
    cr_expect(!stores(at(4, 0, 100, 999)), "the backup had this one");
    cr_expect(stores(at(7, 0, 300, 1)) && stores(at(7, 1, 300, 1)));
    reload(SIZE_MAX);
    cr_expect(!stores(at(7, 0, 300, 1)) && !stores(at(7, 1, 300, 1)) && stores(at(7, 2, 300, 1)));
}

Test(broker_source_positions, without_dates_of_ledgers_the_publish_time_shows_a_new_log) {
    cr_assert(stores(at(2, 0, 0, 100)) && stores(at(9, 5, 0, 200)));
    for (int64_t entry = 0; entry < 3; entry++) cr_expect(stores(at(2, entry, 0, 300)));
    cr_expect(!stores(at(2, 1, 0, 300)));
}

Test(broker_source_positions, the_publish_time_of_a_stand_in_shows_no_new_log) {
    struct broker_sequence_ids stand_in = at(4, 9, 100, 900);
    stand_in.is_stand_in = true;
    stand_in.history = (struct broker_source_history){true, {-1, -1}, {4, 8}};
    cr_assert(stores(stand_in) && !stores(at(4, 8, 100, 150)) && stores(at(7, 0, 200, 250)));
    stand_in.dates.publish_ms = 950;
    cr_expect(!stores(stand_in) && !stores(at(7, 0, 200, 250)));
}

Test(broker_source_positions, a_replay_follows_the_source_to_its_new_log) {
    const struct broker_sequence_ids log[] = {at(9, 5, 100, 1), at(2, 0, 200, 1)};
    for (size_t i = 0; i < 2; i++) broker_dedup_table_restore(&table, &log[i], 1);
    cr_expect(!stores(at(2, 0, 200, 1)) && stores(at(2, 1, 200, 1)));
}

Test(broker_source_positions, the_first_entry_of_a_new_log_may_fail_and_come_again) {
    const struct broker_sequence_ids first = at(2, 0, 200, 1);
    cr_assert(stores(at(2, 0, 100, 1)) && stores(at(9, 5, 100, 1)));
    cr_assert(broker_dedup_producer_admit(sender, &first));
    broker_dedup_producer_complete(sender, &first, false);
    cr_assert(broker_dedup_producer_admit(sender, &first));
    broker_dedup_producer_undo_admit(sender);
    cr_expect(stores(first));
}

Test(broker_source_positions, a_snapshot_without_dates_counts_as_made_when_it_is_loaded) {
    cr_assert(stores(at(9, 5, 4000, 4500)));
    reload(2);
    cr_expect(!stores(at(9, 5, 4000, 4500)));
    cr_expect(stores(at(2, 0, 5001, 1)));
}

Test(broker_source_positions, entries_that_a_restore_has_lost_are_stored_once_behind_later_ones) {
    cr_assert(stores(at(4, 0, 100, 1)) && stores(at(4, 1, 100, 1)));
    reload(SIZE_MAX);
    cr_assert(stores(at(4, 6, 100, 1)));
    reload(SIZE_MAX);
    cr_expect(stores(at(4, 4, 100, 1)) && stores(at(4, 5, 100, 1)), "a reset into the gap");
    reload(SIZE_MAX);
    for (int64_t entry = 0; entry < 8; entry++)
        cr_expect_eq(stores(at(4, entry, 100, 1)), entry == 2 || entry == 3 || entry == 7);
    for (int64_t entry = 0; entry < 8; entry++) cr_expect(!stores(at(4, entry, 100, 1)));
}

Test(broker_source_positions, the_oldest_gap_is_forgotten_first) {
    struct broker_source_gaps gaps = {0};
    cr_expect(!broker_source_gaps_add(
        &gaps, (struct broker_source_gap){{1, 4}, {1, 5}, BROKER_GAP_UNKNOWN}));
    for (int64_t i = 0; i <= BROKER_SOURCE_GAPS_MAX; i++)
        cr_assert(broker_source_gaps_add(
            &gaps, (struct broker_source_gap){{i, 0}, {i, 9}, BROKER_GAP_UNKNOWN}));
    cr_expect(!broker_source_gaps_have(&gaps, (struct proto_ml_position){0, 5}));
    cr_expect(broker_source_gaps_have(&gaps, (struct proto_ml_position){1, 5}));
    cr_expect(gaps.has_overflowed);
}

Test(broker_source_positions, lost_gaps_are_joined_and_never_forgotten) {
    struct broker_source_gaps gaps = {0};
    for (int64_t i = 0; i < 20; i++)
        cr_assert(broker_source_gaps_add(
            &gaps, (struct broker_source_gap){{i, 0}, {i, 9}, BROKER_GAP_LOST}));
    for (int64_t i = 0; i < 20; i++)
        cr_expect(broker_source_gaps_have(&gaps, (struct proto_ml_position){i, 5}));
}

// The first message of a connection, in a source that has all its ledgers from 4 on.
static struct broker_sequence_ids resuming(int64_t ledger, int64_t entry,
                                           struct proto_ml_position confirmed) {
    struct broker_sequence_ids ids = at(ledger, entry, 100, 1);
    ids.history = (struct broker_source_history){true, confirmed, {4, -1}};
    return ids;
}

Test(broker_source_positions, new_connections_are_no_loss_and_displace_none) {
    cr_assert(stores(at(4, 0, 100, 1)) && stores(resuming(5, 3, (struct proto_ml_position){4, 0})));
    cr_expect(!broker_dedup_producer_lacks_messages(sender));
    cr_assert(stores(resuming(6, 3, (struct proto_ml_position){5, 5})));
    for (int64_t ledger = 7; ledger < 30; ledger++) {
        reload(SIZE_MAX);
        cr_assert(stores(resuming(ledger, 3, (struct proto_ml_position){ledger - 1, 3})));
        cr_expect(!sender->source->gaps.has_overflowed);
    }
    cr_assert(!stores(resuming(5, 3, (struct proto_ml_position){29, 3})) &&
              stores(at(5, 4, 100, 1)));
    cr_expect(broker_dedup_producer_lacks_messages(sender));
    cr_assert(stores(at(5, 5, 100, 1)));
    cr_expect(!broker_dedup_producer_lacks_messages(sender));
}

Test(broker_source_positions, a_marker_shows_a_loss_until_the_source_has_trimmed_it) {
    struct broker_sequence_ids marker = resuming(6, 0, (struct proto_ml_position){4, 9});
    marker.is_counted = false;
    cr_assert(stores(at(4, 0, 100, 1)) && stores(marker));
    cr_expect(broker_dedup_producer_lacks_messages(sender));
    cr_assert(stores(resuming(6, 1, (struct proto_ml_position){4, 9})));
    cr_expect(broker_dedup_producer_lacks_messages(sender));
    marker.history = (struct broker_source_history){true, {6, 1}, {6, -1}};
    cr_assert(stores(marker));
    cr_expect(!broker_dedup_producer_lacks_messages(sender));
}

Test(broker_source_positions, a_gap_without_messages_ends_when_a_reset_goes_through_it) {
    cr_assert(stores(at(4, 0, 100, 1)) &&
              stores(resuming(4, 5, (struct proto_ml_position){4, 6})) && stores(at(4, 6, 100, 1)));
    cr_expect(broker_dedup_producer_lacks_messages(sender));
    cr_assert(!stores(resuming(4, 0, (struct proto_ml_position){4, 6})) &&
              !stores(at(4, 5, 100, 1)));
    cr_expect(!broker_dedup_producer_lacks_messages(sender));
}

// A replicator connects to the next owner, and describes its log.
static void connects(const char *log) {
    reload(SIZE_MAX);
    broker_dedup_producer_connect(sender, rt_bytes_of(log));
}

Test(broker_source_positions, the_backlog_of_a_newer_backup_is_stored_once_after_an_older_one_ran) {
    cr_assert(stores(at(4, 0, 100, 1)) && stores(at(7, 0, 300, 1)) && stores(at(7, 1, 300, 1)) &&
              stores(at(7, 2, 300, 1)));
    connects("4 0 4 100 2 7 200 2 ");
    cr_expect(!stores(at(4, 0, 100, 1)) && stores(at(4, 1, 100, 1)) && stores(at(7, 0, 200, 1)));
    connects("7 1 4 100 2 7 200 2 ");
    cr_expect(!stores(at(4, 1, 100, 1)) && !stores(at(7, 0, 200, 1)) && stores(at(7, 1, 200, 1)));
}

Test(broker_source_positions, a_failed_write_does_not_turn_an_unsent_backlog_into_copies) {
    const struct broker_sequence_ids first = at(7, 0, 200, 1);
    cr_assert(stores(at(7, 0, 300, 1)) && stores(at(7, 1, 300, 1)));
    connects("4 0 7 200 2 ");
    cr_assert(broker_dedup_producer_admit(sender, &first));
    broker_dedup_producer_complete(sender, &first, false);
    cr_expect(stores(at(7, 1, 200, 1)));
}

Test(broker_source_positions, a_backlog_consists_of_copies_as_long_as_its_last_ledger_is_known) {
    for (int64_t id = 1; id <= BROKER_SOURCE_LEDGERS_MAX + 2; id++)
        cr_assert(stores(at(id, 0, (uint64_t)id * 100, 1)));
    connects("-1 -1 1 100 1 2 200 1 3 300 1 ");
    cr_expect(!stores(at(1, 0, 100, 1)) && !stores(at(3, 0, 300, 1)));
    connects("");
    cr_expect(!stores(at(1, 0, 100, 1)), "the source describes nothing");
    connects("-1 -1 1 100 1 2 200 1 ");
    cr_expect(stores(at(1, 0, 100, 1)));
}

static void knows_only_ledger_7(void) {
    cr_assert(stores(at(7, 0, 300, 1)));
    sender->source->gaps.count = 0;  // the one before the first entry
}

Test(broker_source_positions, a_ledger_that_the_description_leaves_out_is_no_sign_of_a_restore) {
    knows_only_ledger_7();
    connects("-1 -1 4 100 1 -2 0 0 9 400 1 ");
    cr_expect(!stores(at(4, 0, 100, 1)));
    connects("-1 -1 4 100 1 -2 0 250 ");
    cr_expect(!stores(at(4, 0, 100, 1)), "it was adopted before that ledger");
}

Test(broker_source_positions, a_ledger_cannot_be_left_out_where_its_date_does_not_fit) {
    knows_only_ledger_7();
    connects("-1 -1 4 100 9 -2 0 0 9 200 1 ");
    cr_expect(stores(at(4, 0, 100, 1)));
    connects("-1 -1 4 100 9 -2 0 350 9 400 1 ");
    cr_expect(stores(at(4, 1, 100, 1)), "it was adopted after that ledger");
    connects("-1 -1 4 100 9 5 350 1 -2 0 0 9 400 1 ");
    cr_expect(stores(at(4, 2, 100, 1)));
    connects("-1 -1 4 100 9 -2 0 0 5 200 1 9 400 1 ");
    cr_expect(stores(at(4, 3, 100, 1)));
}

Test(broker_source_positions, a_description_of_release_0_4_may_leave_out_ledgers_and_dates) {
    knows_only_ledger_7();
    const char *logs[] = {"7 0 -1 300 0 9 400 1 ", "7 0 -1 300 0 ", "-1 -1 -1 0 0 4 100 1 9 400 1 ",
                          "-1 -1 -1 0 0 4 100 1 7 0 1 9 400 1 "};
    for (size_t i = 0; i < sizeof(logs) / sizeof(logs[0]); i++) {
        connects(logs[i]);
        cr_expect(!stores(at(4, 0, 100, 1)), "%s", logs[i]);
    }
    connects("-1 -1 -1 0 0 4 100 1 ");
    cr_expect(stores(at(4, 0, 100, 1)), "its log ends before that ledger");
}

Test(broker_source_positions, filling_a_gap_of_a_snapshot_without_ledgers_makes_no_copies) {
    cr_assert(stores(at(4, 0, 100, 1)));
    reload(SIZE_MAX);
    cr_assert(stores(at(4, 6, 100, 1)));
    sender->source->ledgers.count = 0;
    connects("4 6 4 100 7 ");
    cr_assert(stores(at(4, 1, 100, 1)));
    connects("4 6 4 100 7 ");
    cr_expect(stores(at(4, 5, 100, 1)) && !stores(at(4, 6, 100, 1)));
}

Test(broker_source_positions, a_snapshot_without_ledgers_makes_no_copies) {
    cr_assert(stores(at(4, 0, 100, 1)));
    reload(4);
    broker_dedup_producer_connect(sender, RT_BYTES_LITERAL("-1 -1 4 100 1 "));
    cr_expect(!stores(at(4, 0, 100, 1)));
}
