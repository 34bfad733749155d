#include <criterion/criterion.h>
#include <string.h>

#include "broker/catalog/policies/standby.h"
#include "broker/parts/standby/unsent_record.h"

static const char record_text[] =
    "{\"active\":\"east\",\"epoch\":3,\"forcedEpoch\":2,\"deposedEpoch\":1,\"isDraining\":true,"
    "\"isPeerAway\":false,\"isRestored\":true,\"beat\":52,\"resumedBeat\":40,\"copyBeat\":7}";
static const char tails_text[] =
    "{\"cluster\":\"west\",\"copied\":[7,12],\"tails\":[[7,10,7,19],[9,0,11,4]]}";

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
    cr_assert_eq(
        unsent_record_decode(
            RT_BYTES_LITERAL("{\"cluster\":\"w\",\"copied\":[0,0],\"tails\":[[2,0,1,0]]}"), &tails),
        RT_ECORRUPT);
}

Test(standby_records, a_higher_beat_shows_which_cluster_has_lost_its_state) {
    const struct broker_standby own = {"east", .epoch = 2, .deposed_epoch = 1, .beat = 5},
                                next = {"east", .epoch = 2, .beat = 6},
                                far = {"east", .epoch = 2, .beat = 9},
                                handed = {"west", .epoch = 3},
                                used = {"west", .epoch = 3, .beat = 1};
    cr_assert(broker_standby_is_ahead(&next, &own) && !broker_standby_is_ahead(&own, &own));
    cr_assert(broker_standby_is_ahead(&handed, &far) && !broker_standby_is_ahead(&far, &handed));
    cr_assert(broker_standby_follow(&own, &next, "east").is_restored);
    struct broker_standby west = broker_standby_follow(&own, &next, "west");
    cr_assert(west.beat == 6 && west.deposed_epoch == 1 && !west.resumed_beat && !west.is_restored);
    cr_assert_eq(broker_standby_follow(&own, &far, "west").resumed_beat, 9);
    west = broker_standby_follow(&own, &handed, "west");
    cr_assert(west.beat == 1 && !west.is_restored);
    cr_assert(broker_standby_follow(&own, &used, "west").is_restored);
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

Test(standby_records, unsent_messages_can_be_written_also_to_partitions) {
    static const char *const names[] = {"persistent://t/n/a-unsent-partition-2",
                                        "persistent://t/n/a-unsent", "persistent://t/n/a"};
    for (size_t i = 0; i < 3; i++) {
        struct broker_name name;
        cr_assert_eq(broker_name_parse(rt_bytes_of(names[i]), &name), RT_OK);
        cr_assert_eq(broker_standby_exempts(&name), i < 2, "%s", names[i]);
    }
}

Test(standby_records, tails_have_their_golden_text_and_their_bounds) {
    struct unsent_record record;
    struct rt_buf text = {0};
    cr_assert_eq(unsent_record_decode(rt_bytes_of(tails_text), &record), RT_OK);
    cr_assert(unsent_record_has(&record, (struct proto_ml_position){7, 10}));
    cr_assert(unsent_record_has(&record, (struct proto_ml_position){10, 99}));
    cr_assert(unsent_record_has(&record, (struct proto_ml_position){11, 4}));
    cr_assert_not(unsent_record_has(&record, (struct proto_ml_position){7, 9}));
    cr_assert_not(unsent_record_has(&record, (struct proto_ml_position){8, 0}));
    cr_assert_not(unsent_record_has(&record, (struct proto_ml_position){11, 5}));
    unsent_record_encode(&record, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(tails_text)));
    unsent_record_fini(&record);
    rt_buf_fini(&text);
}
