// The ownership table: which rows reach the broker, and load reports in both formats.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/cluster/unit_table/loads.h"
#include "broker/cluster/unit_table/units.h"

static char told[256];  // "name state version;" of each change, and "known;"

static void on_changed(struct broker_units_owner *owner, const char *name,
                       const struct broker_unit *unit) {
    size_t size = strlen(told);
    (void)owner;
    snprintf(told + size, sizeof(told) - size, "%s %d %d;", name, unit ? (int)unit->state : 0,
             unit ? (int)unit->version : 0);
}

static void on_known(struct broker_units_owner *owner) {
    size_t size = strlen(told);
    (void)owner;
    snprintf(told + size, sizeof(told) - size, "known;");
}

static struct broker_units_owner listener = {on_changed, on_known};

static void take(struct broker_units *units, const char *name, const char *state, int version) {
    char text[128] = "";
    if (state)
        snprintf(text, sizeof(text), "{\"state\":\"%s\",\"dstBroker\":\"a\",\"versionId\":%d}",
                 state, version);
    broker_units_apply(units, name, rt_bytes_of(text));
}

static void expect_told(const char *wanted) {
    cr_expect_str_eq(told, wanted);
    told[0] = '\0';
}

Test(broker_units, changes_are_told_when_all_was_read) {
    struct broker_units units;
    broker_units_init(&units, NULL);
    units.owner = &listener;
    broker_units_reload_begin(&units);
    take(&units, "x", "Assigning", 1);
    take(&units, "x", "Owned", 2);
    take(&units, "y", "Owned", 7);
    take(&units, "y", NULL, 0);
    expect_told("");
    cr_expect(!units.is_known);
    broker_units_reload_end(&units);
    expect_told("x 2 2;known;");
    take(&units, "x", "Free", 3);   // not legal
    take(&units, "x", "Owned", 2);  // old
    expect_told("");
    take(&units, "x", NULL, 0);
    take(&units, "x", NULL, 0);
    expect_told("x 0 0;");
    broker_units_fini(&units);
}

// The topic was lost and is read again. The rows in between are not taken for new ones.
Test(broker_units, a_second_reading_tells_only_what_differs) {
    struct broker_units units;
    broker_units_init(&units, NULL);
    units.owner = &listener;
    broker_units_reload_begin(&units);
    take(&units, "x", "Owned", 2);
    take(&units, "y", "Owned", 2);
    broker_units_reload_end(&units);
    told[0] = '\0';
    broker_units_reload_begin(&units);
    take(&units, "x", "Assigning", 1);
    take(&units, "x", "Owned", 2);
    take(&units, "z", "Owned", 4);
    cr_expect_not_null(broker_units_find(&units, "y"));
    broker_units_reload_end(&units);
    expect_told("z 2 4;y 0 0;known;");
    broker_units_fini(&units);
}

Test(broker_unit_loads, reports_pass_through_both_topics) {
    json_t *report = json_loads(
        "{\"cpu\":{\"usage\":50.0,\"limit\":200.0},\"msgRateIn\":1.5,\"msgThroughputIn\":100.0,"
        "\"msgThroughputOut\":20.0,\"numTopics\":2,\"numBundles\":1,"
        "\"lastStats\":{\"t/n/r\":{\"msgRateIn\":1.5,\"topics\":2}}}",
        0, NULL);
    json_t *load = broker_unit_load_of(report, 0.25, 7), *top = broker_unit_top_bundles_of(report);
    cr_expect_eq(json_integer_value(json_object_get(load, "bundleCount")), 1);
    cr_expect_eq(json_real_value(json_object_get(load, "weightedMaxEMA")), 0.25);
    cr_expect_eq(json_real_value(json_object_get(load, "msgThroughputEMA")), 120);
    json_t *back = broker_unit_report_of(load, top);
    static const char *const same[] = {"cpu", "msgRateIn", "msgThroughputIn", "numTopics",
                                       "lastStats"};
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
        cr_expect(json_equal(json_object_get(back, same[i]), json_object_get(report, same[i])),
                  "%s", same[i]);
    cr_expect_eq(json_integer_value(json_object_get(back, "lastUpdate")), 7);
    json_t *bare = broker_unit_report_of(load, NULL);
    cr_expect_eq(json_object_size(json_object_get(bare, "lastStats")), 0);
    json_decref(bare);
    json_decref(back);
    json_decref(top);
    json_decref(load);
    json_decref(report);
}
