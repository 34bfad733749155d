#include "tests/sim/ledger/drainer.h"

#include <criterion/criterion.h>
#include <string.h>

struct drainer drainers[DRAINERS];

// THE COMMAND

static void on_done(struct drain *drain, rt_err err) {
    struct drainer *self = rt_container_of(drain, struct drainer, drain);
    self->err = err;
    self->has_ended = true;
}

static void drainer_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct drainer *self = rt_container_of(program, struct drainer, program);
    const struct ledger_access_options options = {
        .servers = "m:2181", .root = "/ledgers", .session_timeout_ms = TESTER_SESSION_MS};
    struct rt_why why = {{0}};
    self->access = (struct ledger_access){0};
    self->has_ended = false;
    if (ledger_access_open(&self->access, rt_machine_loop(machine, 0), &options, &why))
        rt_sim_fail(world.sim, "%s", why.text);
    self->drain = (struct drain){.access = &self->access,
                                 .bookie = self->bookie,
                                 .action = self->action,
                                 .waits = self->waits,
                                 .racks_min = 2,
                                 .done = on_done};
    drain_start(&self->drain);
}

void drainers_init(void) {
    memset(drainers, 0, sizeof(drainers));
    for (unsigned i = 0; i < DRAINERS; i++) {
        drainers[i].program.boot = drainer_boot;
        drainers[i].node = rt_sim_node_add(world.sim, i ? "o2" : "o1", 1, &drainers[i].program);
    }
}

void drainer_start(unsigned index, const char *bookie, enum drain_action action, bool waits) {
    struct drainer *self = &drainers[index];
    self->bookie = bookie;
    self->action = action;
    self->waits = waits;
    self->has_ended = false;
    if (rt_sim_is_running(self->node)) rt_sim_crash(self->node, RT_SIM_KILL);
    rt_sim_start(self->node);
}

struct ended {
    struct rt_sim_condition condition;
    const struct drainer *drainer;
};

static bool is_ended(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct ended, condition)->drainer->has_ended;
}

bool drainer_has_ended(unsigned index, unsigned timeout_s) {
    struct ended ended = {{is_ended}, &drainers[index]};
    return rt_sim_run_until(world.sim, &ended.condition, timeout_s * RT_NS_PER_S);
}

enum drain_state drainer_run(const char *bookie, enum drain_action action, bool waits) {
    drainer_start(0, bookie, action, waits);
    cr_assert(drainer_has_ended(0, 300), "the drain does not end: %llu ledgers are left",
              (unsigned long long)drainers[0].drain.ledgers);
    cr_assert_eq(drainers[0].err, RT_OK, "%s", drainers[0].drain.why.text);
    return drainers[0].drain.state;
}

// THE WITNESS

static enum bookies_result answer;

static void on_read(struct bookies_op *op, enum bookies_result result,
                    const struct bookies_answer *unused) {
    (void)op;
    (void)unused;
    answer = result;
    tester_end(RT_OK);
}

static void entry_act(struct tester *self) {
    bookies_send(
        self->access.bookies, &self->read, self->bookie,
        &(struct bookies_request){.kind = PROTO_BK_READ, .ledger = self->id, .entry = self->entry},
        on_read);
}

void copies_expect(int64_t ledger, int64_t entries, uint64_t seed) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ledger);
    const struct ledger_shape shape = {metadata->ensemble_size, metadata->write_quorum,
                                       metadata->ack_quorum};
    for (int64_t entry = 0; entry < entries; entry++) {
        const struct proto_ledger_segment *segment = proto_ledger_segment_of(metadata, entry);
        for (uint64_t set = ledger_write_set(&shape, entry); set; set &= set - 1) {
            tester.bookie = segment->bookies[ledger_slot_lowest(set)];
            tester.entry = entry;
            cr_assert_eq(tester_act(entry_act), RT_OK);
            cr_assert(answer != BOOKIES_NO_ENTRY && answer != BOOKIES_NO_LEDGER,
                      "seed %llu: %.*s has no copy of entry %lld of ledger %lld",
                      (unsigned long long)seed, (int)tester.bookie.size,
                      (const char *)tester.bookie.data, (long long)entry, (long long)ledger);
        }
    }
}

bool ledger_names(int64_t ledger, const char *bookie) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ledger);
    for (size_t i = 0; i < metadata->segment_count; i++) {
        for (unsigned slot = 0; slot < metadata->ensemble_size; slot++)
            if (rt_bytes_equal(metadata->segments[i].bookies[slot], rt_bytes_of(bookie)))
                return true;
    }
    return false;
}
