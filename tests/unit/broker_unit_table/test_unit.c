// Which rows of the ownership table are accepted, compared with a table of all pairs of states, and
// the JSON of the rows.
#include <criterion/criterion.h>

#include "broker/cluster/unit_table/unit.h"

#define UNIT(name, its_to, its_from) \
    { .state = BROKER_UNIT_##name, .to = (its_to), .from = (its_from) }

static struct broker_unit unit_of(const char *text, json_t **record) {
    struct broker_unit unit;
    *record = json_loads(text, 0, NULL);
    cr_assert(!broker_unit_read(*record, &unit), "%s", text);
    return unit;
}

Test(broker_unit, rows_are_written_as_pulsar_writes_them) {
    static const char *const rows[] = {
        "{\"state\":\"Assigning\",\"dstBroker\":\"b1:8080\",\"force\":false,"
        "\"timestamp\":1700000000000,\"versionId\":1}",
        "{\"state\":\"Releasing\",\"dstBroker\":\"b2:8080\",\"sourceBroker\":\"b1:8080\","
        "\"force\":true,\"timestamp\":1700000000000,\"versionId\":3}",
        "{\"state\":\"Splitting\",\"sourceBroker\":\"b1:8080\",\"splitServiceUnitToDestBroker\":"
        "{\"0x00000000_0x10000000\":null,\"0x10000000_0x20000000\":\"b2:8080\"},\"force\":false,"
        "\"timestamp\":1700000000000,\"versionId\":3}",
        "{\"state\":\"Free\",\"force\":false,\"timestamp\":1,\"versionId\":9}",
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        json_t *record;
        struct rt_buf text = {0};
        const struct broker_unit unit = unit_of(rows[i], &record);
        broker_unit_print(&unit, &text);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(rows[i])), "%.*s", (int)text.size,
                  (const char *)text.data);
        rt_buf_fini(&text);
        json_decref(record);
    }
}

Test(broker_unit, damaged_rows_are_refused) {
    static const char *const rows[] = {"{}", "[]", "{\"state\":\"Owned\",\"versionId\":1}",
                                       "{\"state\":\"Lost\",\"dstBroker\":\"b1:8080\"}",
                                       "{\"state\":\"Owned\",\"dstBroker\":\" \"}"};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct broker_unit unit;
        json_t *record = json_loads(rows[i], 0, NULL);
        cr_expect_eq(broker_unit_read(record, &unit), RT_EINVAL, "%s", rows[i]);
        json_decref(record);
    }
}

// Rows that are consistent with any row before, as far as that is possible.
static struct broker_unit next_of(const struct broker_unit *from, enum broker_unit_state state) {
    struct broker_unit next = {
        .state = state, .version = from->version + 1, .to = from->to, .from = from->from};
    if (from->state == BROKER_UNIT_OWNED) {
        next.from = from->to;
        next.to = state == BROKER_UNIT_RELEASING ? "c:1" : NULL;
    }
    if (from->state == BROKER_UNIT_FREE) {
        next.to = "c:1";
        next.from = NULL;
    }
    return next;
}

Test(broker_unit, only_legal_transitions_are_accepted) {
    static const char *const legal[BROKER_UNIT_STATES] = {
        //   Init Free Owned Assigning Releasing Splitting Deleted
        "-xxxxxx", "x--x---", "----xx-", "--x----", "-x-x---", "------x", "x------"};
    for (unsigned from = 1; from < BROKER_UNIT_STATES; from++) {
        const struct broker_unit former = {
            .state = (enum broker_unit_state)from, .version = 5, .to = "a:1", .from = "b:1"};
        for (unsigned to = 0; to < BROKER_UNIT_STATES; to++) {
            struct broker_unit next = next_of(&former, (enum broker_unit_state)to);
            cr_expect_eq(broker_unit_may_follow(&former, &next), legal[from][to] == 'x', "%u to %u",
                         from, to);
            next.is_forced = true;
            cr_expect(broker_unit_may_follow(&former, &next));
        }
        cr_expect(broker_unit_may_follow(&former, NULL));
    }
    for (unsigned to = 1; to < BROKER_UNIT_STATES; to++) {
        const struct broker_unit next = {
            .state = (enum broker_unit_state)to, .version = 7, .to = "a:1"};
        cr_expect(broker_unit_may_follow(NULL, &next));
    }
}

Test(broker_unit, an_older_row_is_dropped_also_if_it_is_forced) {
    const struct broker_unit former = {.state = BROKER_UNIT_OWNED, .version = 5, .to = "a:1"};
    for (int64_t version = 4; version <= 5; version++) {
        const struct broker_unit next = {
            .state = BROKER_UNIT_OWNED, .version = version, .to = "b:1", .is_forced = true};
        cr_expect(!broker_unit_may_follow(&former, &next));
    }
}

// The rows between were removed by compaction.
Test(broker_unit, a_row_behind_a_gap_is_accepted) {
    const struct broker_unit former = {.state = BROKER_UNIT_OWNED, .version = 5, .to = "a:1"};
    const struct broker_unit next = {.state = BROKER_UNIT_OWNED, .version = 7, .to = "b:1"};
    cr_expect(broker_unit_may_follow(&former, &next));
}

Test(broker_unit, a_transition_with_other_brokers_is_dropped) {
    static const struct {
        struct broker_unit former, next;
        bool follows;
    } cases[] = {
        // Only the owner can be the source of a release, and not its destination.
        {UNIT(OWNED, "a", NULL), UNIT(RELEASING, NULL, "a"), true},
        {UNIT(OWNED, "a", NULL), UNIT(RELEASING, "b", "a"), true},
        {UNIT(OWNED, "a", NULL), UNIT(RELEASING, "a", "a"), false},
        {UNIT(OWNED, "a", NULL), UNIT(RELEASING, "a", "b"), false},
        {UNIT(OWNED, "a", NULL), UNIT(RELEASING, "b", NULL), false},
        {UNIT(OWNED, "a", NULL), UNIT(SPLITTING, NULL, "a"), true},
        {UNIT(OWNED, "a", NULL), UNIT(SPLITTING, "b", "a"), false},
        // The broker that it was assigned to takes it.
        {UNIT(ASSIGNING, "a", NULL), UNIT(OWNED, "a", NULL), true},
        {UNIT(ASSIGNING, "a", NULL), UNIT(OWNED, "b", NULL), false},
        {UNIT(ASSIGNING, "a", "b"), UNIT(OWNED, "a", NULL), false},
        {UNIT(RELEASING, "b", "a"), UNIT(ASSIGNING, "b", "a"), true},
        {UNIT(RELEASING, "b", "a"), UNIT(ASSIGNING, "c", "a"), false},
        {UNIT(RELEASING, NULL, "a"), UNIT(ASSIGNING, NULL, "a"), false},
        {UNIT(RELEASING, NULL, "a"), UNIT(FREE, NULL, "a"), true},
        {UNIT(RELEASING, NULL, "a"), UNIT(FREE, NULL, "b"), false},
        {UNIT(FREE, NULL, "a"), UNIT(ASSIGNING, "a", NULL), true},
        {UNIT(FREE, NULL, "a"), UNIT(ASSIGNING, "b", "a"), false},
        {UNIT(SPLITTING, NULL, "a"), UNIT(DELETED, NULL, "a"), true},
        {UNIT(SPLITTING, NULL, "a"), UNIT(DELETED, NULL, "b"), false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct broker_unit former = cases[i].former, next = cases[i].next;
        former.version = 1;
        next.version = 2;
        cr_expect_eq(broker_unit_may_follow(&former, &next), cases[i].follows, "case %zu", i);
    }
}

Test(broker_unit, the_owner_is_the_broker_that_clients_are_sent_to) {
    static const struct {
        struct broker_unit unit;
        const char *owner;
    } cases[] = {{UNIT(OWNED, "a", "b"), "a"},      {UNIT(ASSIGNING, "a", "b"), "a"},
                 {UNIT(RELEASING, "a", "b"), "a"},  {UNIT(RELEASING, NULL, "b"), NULL},
                 {UNIT(SPLITTING, NULL, "b"), "b"}, {UNIT(FREE, NULL, "b"), NULL},
                 {UNIT(DELETED, NULL, "b"), NULL}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *owner = broker_unit_owner(&cases[i].unit);
        if (cases[i].owner)
            cr_expect_str_eq(owner, cases[i].owner);
        else
            cr_expect_null(owner);
    }
    cr_expect_null(broker_unit_owner(NULL));
}
