#include "tests/sim/ledger/tester.h"

#include <criterion/criterion.h>
#include <string.h>

enum { TIMEOUT_S = 600 };

struct tester tester;

static void tester_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct tester *self = rt_container_of(program, struct tester, program);
    const struct ledger_access_options options = {
        .servers = "m:2181", .root = "/ledgers", .session_timeout_ms = TESTER_SESSION_MS};
    struct rt_why why = {{0}};
    if (ledger_access_open(&self->access, rt_machine_loop(machine, 0), &options, &why))
        rt_sim_fail(tester.world->sim, "%s", why.text);
    mark_op_init(&self->mark, self->access.records, "/ledgers");
}

static void act_run(struct rt_task *task) {
    struct tester *self = rt_container_of(task, struct tester, act);
    self->run(self);
}

static bool act_is_done(struct rt_sim_condition *condition) {
    (void)condition;
    return tester.is_done;
}

rt_err tester_act(void (*run)(struct tester *tester)) {
    struct rt_sim_condition done = {act_is_done};
    tester.run = run;
    tester.is_done = false;
    rt_task_init(&tester.act, act_run, "test act");
    rt_post(tester.access.loop, &tester.act);
    cr_assert(rt_sim_run_until(tester.world->sim, &done, TIMEOUT_S * RT_NS_PER_S), "no answer: %s",
              rt_sim_failure(tester.world->sim));
    return tester.err;
}

void tester_end(rt_err err) {
    tester.err = err;
    tester.is_done = true;
}

// LEDGERS

void tester_opened(struct ledger_open *open, rt_err err) {
    tester.ledger = open->ledger;
    tester_end(err);
}

void tester_create_act(struct tester *self) {
    struct ledger_recipe recipe = {
        .shape = self->shape, .custom = &self->custom, .custom_count = self->custom.key.size > 0};
    if (!recipe.shape.ensemble_size) recipe.shape = (struct ledger_shape){2, 2, 2};
    ledger_create(self->access.ledgers, &self->open, &recipe, tester_opened);
}

static void on_added(struct ledger_add *add, rt_err err) {
    (void)add;
    tester_end(err);
}

void tester_add_act(struct tester *self) {
    struct rt_slice slice =
        rt_slice_copy(rt_loop_slabs(self->access.loop), NULL, RT_BYTES_LITERAL("payload"));
    rt_err err = ledger_append(self->ledger, &self->add, slice, on_added);
    rt_slice_drop(&slice);
    if (err) tester_end(err);
}

static void on_closed(struct ledger_op *op, rt_err err) {
    (void)op;
    ledger_free(tester.ledger);
    tester_end(err);
}

static void close_act(struct tester *self) {
    ledger_close(self->ledger, &self->op, on_closed);
}

int64_t tester_ledger_make(unsigned entries, bool closes) {
    cr_assert_eq(tester_act(tester_create_act), RT_OK, "%s", tester.open.why.text);
    int64_t id = ledger_id(tester.ledger);
    for (unsigned i = 0; i < entries; i++) cr_assert_eq(tester_act(tester_add_act), RT_OK);
    if (closes) cr_assert_eq(tester_act(close_act), RT_OK);
    return id;
}

static void on_store(struct ledger_store_op *op, rt_err err) {
    (void)op;
    tester_end(err);
}

static void read_act(struct tester *self) {
    rt_arena_clear(&self->arena);
    ledger_store_read(self->access.store, &self->store, self->id, &self->arena, NULL, on_store);
}

const struct proto_ledger_metadata *tester_metadata(int64_t ledger) {
    tester.id = ledger;
    cr_assert_eq(tester_act(read_act), RT_OK);
    return tester.store.metadata;
}

static void move_act(struct tester *self) {
    struct proto_ledger_metadata next = *self->store.metadata;
    struct rt_bytes bookies[LEDGER_ENSEMBLE_MAX];
    struct proto_ledger_segment *segments =
        rt_arena_zero(&self->arena, next.segment_count, sizeof(*segments));
    memcpy(segments, next.segments, next.segment_count * sizeof(*segments));
    segments[0].bookies = bookies;
    for (unsigned i = 0; i < next.ensemble_size; i++) {
        bookies[i] = next.segments[0].bookies[i];
        if (rt_bytes_equal(bookies[i], self->from)) bookies[i] = self->to;
    }
    next.segments = segments;
    ledger_store_write(self->access.store, &self->store, self->id, &next, self->store.version,
                       on_store);
}

static void on_marked(struct mark_op *op, rt_err err) {
    (void)op;
    tester_end(err);
}

void tester_mark_act(struct tester *self) {
    mark_add(&self->mark, self->id, self->to, on_marked);
}

static void marked_act(struct tester *self) {
    mark_read(&self->mark, self->id, on_marked);
}

bool tester_is_marked(int64_t ledger) {
    tester.id = ledger;
    rt_err err = tester_act(marked_act);
    cr_assert(!err || err == RT_ENOTFOUND, "%s", rt_err_name(err));
    return !err;
}

unsigned tester_copies_lose(int64_t ledger, unsigned slot) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ledger);
    const struct rt_bytes *ensemble = metadata->segments[0].bookies;
    tester.from = ensemble[slot];
    for (size_t i = 0; i < bookie_registry_count(tester.access.registry); i++) {
        struct rt_bytes id = bookie_registry_at(tester.access.registry, i)->id;
        bool is_member = false;
        for (unsigned j = 0; j < metadata->ensemble_size; j++)
            is_member |= rt_bytes_equal(id, ensemble[j]);
        if (!is_member) tester.to = id;
    }
    cr_assert_eq(tester_act(move_act), RT_OK);
    cr_assert_eq(tester_act(tester_mark_act), RT_OK);
    return slot;
}

// ENTRIES ON BOOKIES

static void on_read(struct bookies_op *op, enum bookies_result result,
                    const struct bookies_answer *answer) {
    (void)op;
    (void)answer;
    tester_end(result ? RT_ENOTFOUND : RT_OK);
}

static void entry_act(struct tester *self) {
    bookies_send(
        self->access.bookies, &self->read, self->bookie,
        &(struct bookies_request){.kind = PROTO_BK_READ, .ledger = self->id, .entry = self->entry},
        on_read);
}

unsigned tester_copies_missing(int64_t ledger) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ledger);
    unsigned missing = 0;
    for (size_t i = 0; i < metadata->segment_count; i++) {
        for (int64_t entry = metadata->segments[i].first_entry; entry <= segment_last(metadata, i);
             entry++) {
            for (unsigned slot = 0; slot < metadata->ensemble_size; slot++) {
                tester.bookie = metadata->segments[i].bookies[slot];
                tester.entry = entry;
                missing += tester_act(entry_act) != RT_OK;
            }
        }
    }
    return missing;
}

void tester_init(struct world *world) {
    memset(&tester, 0, sizeof(tester));
    tester.world = world;
    tester.program.boot = tester_boot;
    tester.node = rt_sim_node_add(world->sim, "t", 1, &tester.program);
}
