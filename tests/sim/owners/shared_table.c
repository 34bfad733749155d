#include "tests/sim/owners/shared_table.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ROWS = 8192, POLL_MS = 5 };

static struct {
    char name[64];
    char *text;  // not of the simulated machine, whose memory goes with the broker
    const struct broker_unit_log *log;
} rows[ROWS];
static unsigned written, removals_to_lose;

static struct reader {
    struct broker_units units;
    struct broker_unit_log log;
    struct rt_timer poll;
    unsigned read;
} readers[STAGE_BROKERS];

static void append(struct broker_unit_log *log, const char *name, struct rt_bytes value) {
    cr_assert_lt(written, ROWS);
    if (!value.size && removals_to_lose) {
        removals_to_lose--;
        return;
    }
    rows[written].log = log;
    snprintf(rows[written].name, sizeof(rows[written].name), "%s", name);
    free(rows[written].text);
    rows[written].text = calloc(1, value.size + 1);
    memcpy(rows[written++].text, value.data, value.size);
}

static void poll_fire(struct rt_timer *timer) {
    struct reader *reader = rt_container_of(timer, struct reader, poll);
    if (!reader->units.is_known) broker_units_reload_begin(&reader->units);
    for (unsigned end = written; reader->read < end; reader->read++)
        broker_units_apply(&reader->units, rows[reader->read].name,
                           rt_bytes_of(rows[reader->read].text));
    if (!reader->units.is_known) broker_units_reload_end(&reader->units);
    rt_timer_after(timer, POLL_MS * RT_NS_PER_MS);
}

static void departed(struct broker_owners *owners, const struct broker_eviction *eviction,
                     const struct broker_urls *urls) {
    (void)owners;
    (void)eviction;
    (void)urls;
}

static void reported(struct broker_owners *owners, struct rt_bytes report) {
    (void)owners;
    (void)report;
}

static void made(struct process *broker) {
    struct reader *reader = &readers[broker - brokers];
    const struct broker_owners_table table = {&reader->units, departed, reported};
    *reader = (struct reader){.log.append = append};
    broker_units_init(&reader->units, broker->loop);
    reader->units.log = &reader->log;
    broker_owners_use_table(broker->owners, &table);
    rt_timer_init(&reader->poll, broker->loop, poll_fire, "test.table");
    rt_timer_after(&reader->poll, POLL_MS * RT_NS_PER_MS);
}

void shared_table_use(void) {
    written = removals_to_lose = 0;
    broker_made = made;
}

const struct broker_units *shared_table_of(unsigned broker) {
    return &readers[broker].units;
}

void shared_table_lose(unsigned broker) {
    unsigned end = written;
    written = 0;
    for (unsigned i = 0; i < STAGE_BROKERS; i++)
        written = written > readers[i].read ? written : readers[i].read;
    for (unsigned i = written; i < end; i++) {
        char *text = rows[i].text;
        if (rows[i].log == &readers[broker].log) continue;
        rows[i].text = rows[written].text;
        rows[written] = rows[i];
        rows[written++].text = text;
    }
}

void shared_table_lose_removals(unsigned count) {
    removals_to_lose = count;
}

// SPLITTING

static void split_run(struct rt_task *task) {
    struct shared_table_split *asked = rt_container_of(task, struct shared_table_split, task);
    asked->split.boundaries = &asked->middle;
    asked->split.count = 1;
    asked->is_refused =
        !broker_owners_split(asked->broker->owners, SPACE, &asked->range, &asked->split);
}

void shared_table_split(unsigned broker, struct shared_table_split *asked) {
    asked->broker = &brokers[broker];
    asked->middle = asked->range.low + (asked->range.high - asked->range.low) / 2;
    rt_task_init(&asked->task, split_run, "test.split");
    rt_post(brokers[broker].loop, &asked->task);
}

// WHAT MUST HOLD

json_t *shared_table_bundles(void) {
    json_t *record = NULL;
    cr_assert_eq(record_get("/admin/local-policies/t/n"), RT_OK);
    cr_assert_eq(rt_json_parse(act.op.data, &record, NULL), RT_OK);
    json_t *bundles = broker_bundles_normalize(json_object_get(record, "bundles"), 0);
    json_decref(record);
    cr_assert_not_null(bundles);
    return bundles;
}

static void bundle_expect(const char *name, const json_t *bundles, uint64_t run) {
    struct broker_range range = {0, 0}, found = {0, 0};
    cr_assert(broker_range_parse(strrchr(name, '/') + 1, &range));
    cr_assert(broker_bundle_of(bundles, range.low, &found));
    cr_expect(found.low == range.low && found.high == range.high,
              "seed %" PRIu64 ": %s has an owner and is no bundle", run, name);
}

static json_t *expected;  // bundles
static unsigned held;
static uint64_t expected_run;

static void held_act(struct process *broker) {
    struct rt_arena arena = {0};
    size_t count = 0;
    const char **names = broker_owners_list_held_bundles(broker->owners, &arena, &count);
    for (size_t i = 0; i < count; i++) bundle_expect(names[i], expected, expected_run);
    held += (unsigned)count;
    rt_arena_fini(&arena);
    act.is_done = true;
}

void shared_table_expect(unsigned count, uint64_t run) {
    const struct broker_unit_row *row = shared_table_of(0)->rows;
    expected = shared_table_bundles();
    expected_run = run;
    held = 0;
    for (; row; row = row->hh.next) {
        if (row->unit.state == BROKER_UNIT_FREE) continue;
        cr_expect_eq(row->unit.state, BROKER_UNIT_OWNED, "seed %" PRIu64 ": %s", run, row->name);
        bundle_expect(row->name, expected, run);
    }
    for (size_t i = 0; i < broker_bundles_count(expected); i++) {
        struct broker_range range = {0, 0};
        cr_assert(broker_bundle_at(expected, i, &range));
        unsigned owner = owner_of(range.low, 0);
        for (unsigned k = 1; k < count; k++)
            cr_expect_eq(owner_of(range.low, k), owner, "seed %" PRIu64, run);
    }
    for (unsigned i = 0; i < count; i++) act_do(i, held_act);
    cr_expect_eq(held, broker_bundles_count(expected), "seed %" PRIu64 ": %u are held", run, held);
    json_decref(expected);
}
