// Copies of another cluster's ledgers, while their writer and their bookies are killed and
// auto-recovery runs.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "bookie/client/ledger_copy.h"
#include "bookie/server/node/node_internal.h"
#include "tests/sim/ledger/recoverer.h"

enum { ID = 123456, ENTRY_SIZE = sizeof(int64_t), SEEDS = 6, ROUNDS = 6 };

static const struct proto_ledger_custom custom = {{(const uint8_t *)"topic", 5},
                                                  {(const uint8_t *)"t", 1}};
static struct proto_ledger_metadata original;
static struct ledger_copy copy;

static void begin(uint64_t seed) {
    original = (struct proto_ledger_metadata){.state = PROTO_LEDGER_OPEN,
                                              .has_password = true,
                                              .digest = PROTO_DIGEST_CRC32,
                                              .password = RT_BYTES_LITERAL("secret"),
                                              .has_ctime = true,
                                              .ctime_ms = 42,
                                              .custom = &custom,
                                              .custom_count = 1};
    recoverer_world_start_seeded(seed);
    rt_sim_start(recoverer.node);
}

static void pass_s(unsigned seconds) {
    rt_sim_run_for(world.sim, seconds * RT_NS_PER_S);
}

static struct ledger_cut_end end_of(int64_t entries) {
    return (struct ledger_cut_end){ID, entries - 1, entries * ENTRY_SIZE};
}

static void open_act(struct tester *self) {
    ledger_copy_open(self->access.ledgers, &self->open, &copy, tester_opened);
}

static rt_err copy_open(int64_t entries, bool closes) {
    copy = (struct ledger_copy){
        .original = &original, .end = end_of(entries), .shape = {3, 2, 2}, .closes = closes};
    return tester_act(open_act);
}

static void on_added(struct ledger_add *add, rt_err err) {
    (void)add;
    tester_end(err);
}

static void append_act(struct tester *self) {
    struct rt_slice payload =
        rt_slice_copy(rt_loop_slabs(self->access.loop), NULL, RT_BYTES(&self->entry, ENTRY_SIZE));
    const rt_err err = ledger_copy_append(self->ledger, &self->add, self->entry, payload, on_added);
    rt_slice_drop(&payload);
    if (err) tester_end(err);
}

static rt_err append(int64_t entry) {
    tester.entry = entry;
    return tester_act(append_act);
}

static void appends_expect(int64_t first, int64_t end) {
    for (int64_t entry = first; entry < end; entry++) cr_assert_eq(append(entry), RT_OK);
}

static void on_closed(struct ledger_op *op, rt_err err) {
    (void)op;
    tester_end(err);
}

static void close_act(struct tester *self) {
    ledger_close(self->ledger, &self->op, on_closed);
}

static void on_read(struct ledger_read *read, rt_err err) {
    for (unsigned i = 0; !err && i < read->count; i++, tester.entry++) {
        cr_assert_eq(read->entries[i].length, (tester.entry + 1) * ENTRY_SIZE);
        cr_assert(rt_bytes_equal(rt_slice_bytes(read->entries[i].payload),
                                 RT_BYTES(&tester.entry, ENTRY_SIZE)));
    }
    ledger_read_fini(read);
    ledger_free(read->ledger);
    tester_end(err);
}

static void read_act(struct tester *self) {
    const struct ledger_cut_end end = end_of(self->count);
    struct ledger *reader;
    cr_assert(!ledger_open_with_known_end(self->access.ledgers, &end, self->store.metadata,
                                          self->store.version, &reader, NULL));
    self->range = (struct ledger_read){.first = self->entry,
                                       .count_max = self->count - (unsigned)self->entry};
    ledger_read(reader, &self->range, on_read);
}

static void entries_expect(int64_t entries) {
    tester_metadata(ID);
    tester.count = (unsigned)entries;
    for (tester.entry = 0; tester.entry < entries;) cr_assert_eq(tester_act(read_act), RT_OK);
}

static void closed_expect(int64_t entries) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ID);
    cr_assert(metadata->state == PROTO_LEDGER_CLOSED && metadata->last_entry == entries - 1 &&
              metadata->length == entries * ENTRY_SIZE);
    cr_assert(metadata->ctime_ms == 42 && metadata->digest == PROTO_DIGEST_CRC32 &&
              rt_bytes_equal(metadata->password, original.password));
    cr_assert(metadata->custom_count == 1 && rt_bytes_equal(metadata->custom->key, custom.key));
    entries_expect(entries);
}

// Each entry is on two of three bookies.
static void replicas_expect(int64_t entries) {
    cr_assert_leq(tester_copies_missing(ID), entries);
}

// Kills a bookie of the last segment.
static struct rt_sim_node *bookie_kill(unsigned slot) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ID);
    const struct rt_bytes id = metadata->segments[metadata->segment_count - 1].bookies[slot];
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        char name[16];
        snprintf(name, sizeof(name), "b%u:3181", i + 1);
        if (!rt_bytes_equal(id, rt_bytes_of(name))) continue;
        rt_sim_crash(world.sim_nodes[i], RT_SIM_POWER_LOSS);
        return world.sim_nodes[i];
    }
    cr_assert_fail("no bookie has the id");
    return NULL;
}

static void writer_kill(void) {
    rt_sim_crash(tester.node, RT_SIM_KILL);
    tester.arena = (struct rt_arena){0};
    memset(&tester.access, 0, sizeof(tester.access));
    rt_sim_start(tester.node);
    pass_s(1);
}

static int64_t below(uint64_t bound) {
    return (int64_t)rt_random_below(rt_sim_random(world.sim), bound);
}

// Each round writes beyond what counts as complete, and changes the ensemble on the way.
Test(ledger_copy, a_copy_resumes_and_ends_where_the_caller_says) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        int64_t complete = 0;
        begin(seed);
        for (unsigned round = 0; round < ROUNDS; round++) {
            const int64_t middle = complete + below(10), end = middle + 4;
            cr_assert_eq(copy_open(complete, false), RT_OK, "%s", tester.open.why.text);
            appends_expect(complete, middle);
            struct rt_sim_node *bookie = bookie_kill((unsigned)below(3));
            appends_expect(middle, end);
            writer_kill();
            rt_sim_start(bookie);
            pass_s(10);
            complete += below((uint64_t)(end - complete));
            entries_expect(complete);
        }
        cr_assert_eq(copy_open(complete, true), RT_OK);
        closed_expect(complete);
        replicas_expect(complete);
        cr_assert_eq(copy_open(complete, true), RT_OK);
        cr_assert_eq(copy_open(complete + 1, false), RT_ELOCKED);
        recoverer_world_end();
    }
}

static void recover_act(struct tester *self) {
    ledger_open(self->access.ledgers, &self->open, ID, original.password, LEDGER_RECOVER,
                tester_opened);
}

Test(ledger_copy, auto_recovery_never_closes_a_copy_and_repairs_it_once_it_has_an_idle_writer) {
    begin(1);
    cr_assert_eq(copy_open(0, false), RT_OK);
    appends_expect(0, 12);
    writer_kill();
    bookie_kill(0);
    pass_s(60);
    cr_assert(tester_is_marked(ID));
    cr_assert_eq(tester_act(recover_act), RT_EBUSY);
    cr_assert_eq(tester_metadata(ID)->state, PROTO_LEDGER_OPEN);
    cr_assert_eq(copy_open(9, false), RT_OK);
    pass_s(30);
    replicas_expect(9);
    appends_expect(9, 12);
    pass_s(10);
    cr_assert(!tester_is_marked(ID));
    cr_assert_eq(copy_open(9, true), RT_OK);
    closed_expect(9);
    replicas_expect(9);
    recoverer_world_end();
}

Test(ledger_copy, an_earlier_writer_neither_changes_the_ensemble_nor_closes) {
    begin(1);
    cr_assert_eq(copy_open(0, false), RT_OK);
    appends_expect(0, 2);
    struct ledger *earlier = tester.ledger;
    cr_assert_eq(copy_open(2, false), RT_OK);
    appends_expect(2, 6);
    struct ledger *later = tester.ledger;
    bookie_kill(2);
    tester.ledger = earlier;
    cr_assert_eq(append(2), RT_ELOCKED);
    cr_assert_eq(tester_act(close_act), RT_ELOCKED);
    tester.ledger = later;
    appends_expect(6, 9);
    cr_assert_eq(tester_act(close_act), RT_OK);
    closed_expect(9);
    recoverer_world_end();
}

Test(ledger_copy, a_missing_copy_another_ledger_and_a_gap_are_refused) {
    begin(1);
    cr_assert_eq(copy_open(3, false), RT_ENOTFOUND);
    cr_assert_eq(copy_open(0, false), RT_OK);
    cr_assert_eq(append(1), RT_EINVAL);
    original.ctime_ms++;
    cr_assert_eq(copy_open(0, true), RT_EEXIST);
    const int64_t ordinary = tester_ledger_make(1, false);
    original = *tester_metadata(ordinary);
    copy.end.id = ordinary;
    cr_assert_eq(tester_act(open_act), RT_EEXIST);
    copy.end.id = ID + 1;
    cr_assert_eq(tester_act(open_act), RT_OK);
    cr_assert_eq(tester_metadata(ID + 1)->state, PROTO_LEDGER_CLOSED);
    recoverer_world_end();
}

static void delete_act(struct tester *self) {
    ledger_free(self->ledger);
    self->ledger = NULL;
    ledger_delete(self->access.ledgers, &self->op, ID, on_closed);
}

static void collect_run(struct rt_task *task) {
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        struct bookie_node *node = world.bookies[i].node;
        if (node->loop == rt_loop_current())
            bookie_upkeep_force(node->shards[0]->upkeep, false, false);
    }
    (void)task;
}

// The bookies' link to the metadata service is slow, so their collections take a while.
Test(ledger_copy, a_copy_that_is_created_again_during_a_collection_keeps_each_completed_add) {
    const struct rt_sim_link slow = {.latency_min_ns = 100 * RT_NS_PER_MS,
                                     .latency_max_ns = 100 * RT_NS_PER_MS};
    struct rt_task tasks[WORLD_BOOKIES];
    for (unsigned delay_ms = 0; delay_ms < 2000; delay_ms += 250) {
        begin(1);
        cr_assert_eq(copy_open(0, false), RT_OK);
        appends_expect(0, 3);
        cr_assert_eq(tester_act(delete_act), RT_OK);
        for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
            rt_sim_link_set(world.sim, world.service.sim_node, world.sim_nodes[i], &slow);
            rt_task_init(&tasks[i], collect_run, "test.collect");
            rt_post(world.bookies[i].node->loop, &tasks[i]);
        }
        rt_sim_run_for(world.sim, delay_ms * RT_NS_PER_MS);
        cr_assert_eq(copy_open(0, false), RT_OK);
        int64_t completed = 0;
        while (completed < 3 && !append(completed)) completed++;
        pass_s(5);
        entries_expect(completed);
        recoverer_world_end();
    }
}
