#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/catalog/policies/standby.h"
#include "broker/parts/standby/unsent_record.h"

static const char record_text[] =
    "{\"active\":\"east\",\"epoch\":3,\"forcedEpoch\":2,\"deposedEpoch\":1,\"isDraining\":true,"
    "\"isPeerAway\":false,\"isRestored\":true,\"beat\":52,\"resumedBeat\":40,\"refilledBeat\":30,"
    "\"copyBeat\":7,\"formerEpoch\":2,\"formerBeat\":9,"
    "\"leapEpoch\":2,\"originMs\":1767225600000,\"pastBeats\":20,\"staleEpoch\":2,\"aborts\":4}";
static const char tails_text[] =
    "{\"cluster\":\"west\",\"found\":3,\"tails\":"
    "[[9,0,11,4,500,true],[7,10,12,0,600,false,8,2,3,5,400],[6,0,13,0,700,false,[1,8]]]}";

Test(standby_records, record_of_a_namespace_has_its_golden_text) {
    struct broker_standby record;
    struct rt_buf text = {0};
    cr_assert_eq(broker_standby_decode(rt_bytes_of(record_text), &record), RT_OK);
    cr_assert_str_eq(record.active, "east");
    cr_assert(record.epoch == 3 && record.forced_epoch == 2 && record.is_draining);
    json_t *value = broker_standby_to_json(&record);
    broker_json_print(value, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(record_text)));
    json_decref(value);
    rt_buf_fini(&text);
}

Test(standby_records, cut_and_impossible_records_are_damaged) {
    static const char *const impossible[] = {
        "{}", "null", "{\"active\":\"a\",\"epoch\":0,\"forcedEpoch\":0,\"deposedEpoch\":0}",
        "{\"active\":\"a\",\"epoch\":-1,\"forcedEpoch\":0,\"deposedEpoch\":0}",
        "{\"active\":\"a\",\"epoch\":1,\"forcedEpoch\":2,\"deposedEpoch\":0}"};
    struct broker_standby record;
    struct unsent_record tails;
    for (size_t i = 0; i < sizeof(impossible) / sizeof(impossible[0]); i++)
        cr_assert_eq(broker_standby_decode(rt_bytes_of(impossible[i]), &record), RT_ECORRUPT);
    for (size_t size = 1; size < strlen(record_text); size++)
        cr_assert_eq(broker_standby_decode(RT_BYTES(record_text, size), &record), RT_ECORRUPT);
    for (size_t size = 0; size < strlen(tails_text); size++)
        cr_assert_eq(unsent_record_decode(RT_BYTES(tails_text, size), &tails), RT_ECORRUPT);
    static const char *const impossible_tails[] = {"[2,0,1,0,0,true]", "[1,0,2,0,0,1]",
                                                   "[1,0,2,0,0,true,1,0]", "[1,0,2,0]",
                                                   "[1,0,2,0,0,true,[1]]"};
    for (size_t i = 0; i < sizeof(impossible_tails) / sizeof(impossible_tails[0]); i++) {
        char text[100];
        snprintf(text, sizeof(text), "{\"cluster\":\"w\",\"found\":1,\"tails\":[%s]}",
                 impossible_tails[i]);
        cr_assert_eq(unsent_record_decode(rt_bytes_of(text), &tails), RT_ECORRUPT, "%s", text);
    }
}

Test(standby_records, any_two_records_have_one_winner) {
    static const struct broker_standby ascending[] = {
        {.epoch = 0},         {"west", .epoch = 1}, {"", .epoch = 2},
        {"west", .epoch = 2}, {"east", .epoch = 2}, {"east", .epoch = 2, .forced_epoch = 2},
        {"", .epoch = 3}};
    enum { COUNT = sizeof(ascending) / sizeof(ascending[0]) };
    for (size_t i = 0; i < (size_t)COUNT * COUNT; i++)
        cr_assert_eq(broker_standby_is_later(&ascending[i / COUNT], &ascending[i % COUNT]),
                     i / COUNT > i % COUNT, "%zu and %zu", i / COUNT, i % COUNT);
}

Test(standby_records, only_a_cluster_that_has_lost_its_state_awaits_a_refill) {
    struct broker_standby east = {"east", .epoch = 2, .beat = 9};
    struct broker_standby west = {"west", .epoch = 8, .forced_epoch = 8, .beat = 1};
    broker_standby_note_former(&west, &east, "west");
    const struct broker_standby deposed = broker_standby_follow(&east, &west, "east");
    cr_assert_not(broker_standby_awaits_refill(&deposed));
    east.beat--;
    east = broker_standby_follow(&east, &west, "east");
    cr_assert(broker_standby_awaits_refill(&east));
    west.epoch = west.forced_epoch = 10;
    east = broker_standby_follow(&east, &west, "east");
    cr_assert(broker_standby_awaits_refill(&east));
    west.resumed_beat = west.beat++;
    east = broker_standby_follow(&east, &west, "east");
    cr_assert_not(broker_standby_awaits_refill(&east));
}

enum { MINUTE_MS = 60000, MINUTE_TICKS = MINUTE_MS / BROKER_STANDBY_TICK_MS };
#define ORIGIN_MS INT64_C(1767225600000)

Test(standby_records, promotions_of_the_two_clusters_never_have_the_same_epoch) {
    const struct broker_standby east = {"west", .epoch = 4, .origin_ms = ORIGIN_MS};
    const struct broker_standby west = {"east", .epoch = 5, .origin_ms = ORIGIN_MS};
    for (int64_t now_ms = ORIGIN_MS - 1000; now_ms < ORIGIN_MS + 1000; now_ms += 10) {
        const uint64_t even = broker_standby_promotion_epoch(&east, "east", "west", now_ms, false);
        const uint64_t odd = broker_standby_promotion_epoch(&west, "west", "east", now_ms, false);
        cr_assert(even > east.epoch && even % 2 == 0 && odd > west.epoch && odd % 2 == 1);
    }
}

Test(standby_records, wrong_clocks_neither_repeat_nor_use_up_the_epochs) {
    struct broker_standby own = {"west", .epoch = 2, .origin_ms = ORIGIN_MS};
    struct broker_standby next = {"west", .epoch = MINUTE_TICKS};
    cr_assert_gt(broker_standby_promotion_epoch(&own, "east", "west", 0, false), 4096);
    cr_assert_lt(
        broker_standby_promotion_epoch(&own, "east", "west", BROKER_STANDBY_TIME_MAX, false),
        BROKER_STANDBY_EPOCH_MAX / 2 + 3);
    // The other cluster's clock has run a minute ahead.
    next.origin_ms = broker_standby_origin_of(&own, &next, ORIGIN_MS);
    cr_assert_geq(
        broker_standby_promotion_epoch(&next, "east", "west", ORIGIN_MS + MINUTE_MS, false),
        2 * MINUTE_TICKS);
    cr_assert_eq(broker_standby_origin_of(&next, &next, 0), next.origin_ms);
}

Test(standby_records, unsent_messages_can_be_written_also_to_partitions) {
    static const char *const names[] = {"persistent://t/n/a-unsent-partition-2",
                                        "persistent://t/n/a-unsent", "persistent://t/n/a"};
    for (size_t i = 0; i < 3; i++) {
        struct broker_name name;
        cr_assert_eq(broker_name_parse(rt_bytes_of(names[i]), &name), RT_OK);
        cr_assert_eq(broker_standby_exempts(&name), i < 2, "%s", names[i]);
    }
}

// Returns the index of the tail that has a message which was published here; -1: none.
static ptrdiff_t tail_of(const struct unsent_record *record, int64_t ledger, int64_t entry) {
    const struct unsent_tail *tail =
        unsent_record_find(record, &(struct managed_entry){.position = {ledger, entry}},
                           &(struct broker_entry_facts){0});
    return tail ? tail - record->tails : -1;
}

Test(standby_records, tails_have_their_golden_text_and_their_bounds) {
    struct unsent_record record;
    struct rt_buf text = {0};
    cr_assert_eq(unsent_record_decode(rt_bytes_of(tails_text), &record), RT_OK);
    cr_assert_eq(tail_of(&record, 7, 9), -1);
    cr_assert_eq(tail_of(&record, 7, 10), 1);
    cr_assert_eq(tail_of(&record, 9, 0), 0);
    cr_assert_eq(tail_of(&record, 10, 99), 0);
    cr_assert_eq(tail_of(&record, 11, 4), 0);
    cr_assert_eq(tail_of(&record, 11, 5), 1);
    cr_assert_eq(tail_of(&record, 12, 1), -1);
    const struct managed_entry entry = {.position = {12, 1}};
    struct broker_entry_facts facts = {.has_txn = true, .txn = {1, 8}};
    cr_assert_eq(unsent_record_find(&record, &entry, &facts), &record.tails[2]);
    facts.txn.least++;
    cr_assert_null(unsent_record_find(&record, &entry, &facts));
    unsent_record_encode(&record, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(tails_text)));
    unsent_record_fini(&record);
    rt_buf_fini(&text);
}

// The other cluster has its own messages up to the ledger `kept`, and had sent those up to `last`.
// Each of its ledgers is dated by its id.
static void loss_add(struct replication_adoptions *adoptions, int64_t kept, int64_t last) {
    const struct replication_holdings holdings = {.theirs = {kept, 0}, .theirs_ms = (uint64_t)kept};
    replication_adoptions_renew(adoptions, &holdings,
                                (struct broker_dedup_last){{last, 0}, (uint64_t)last},
                                (struct proto_ml_position){1000 + last, 0});
}

Test(standby_records, adoptions_last_while_the_other_cluster_goes_on_from_them) {
    struct replication_adoptions all = {0};
    loss_add(&all, 10, 15);
    loss_add(&all, 20, 25);
    cr_assert(all.count == 2 && all.items[0].kept.ledger == 10 && all.items[1].kept.ledger == 20);
    loss_add(&all, 25, 25);  // a later backup has everything
    cr_assert(all.count == 1 && all.items[0].end.ledger == 1015);
    loss_add(&all, 12, 25);  // a backup from before the first loss
    cr_assert(all.count == 1 && all.items[0].kept.ledger == 12 && all.items[0].end.ledger == 1025);
    for (int64_t kept = 30; kept <= 60; kept += 10) loss_add(&all, kept, kept + 5);
    cr_assert_eq(all.count, REPLICATION_ADOPTIONS_MAX);
    cr_assert(all.items[0].kept.ledger == 12 && all.items[0].end.ledger == 1035);
    loss_add(&all, 5, 65);
    cr_assert(all.count == 1 && all.items[0].kept.ledger == 5);
}
