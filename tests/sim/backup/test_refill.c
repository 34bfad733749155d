// A restored cluster copies its ledgers to the bookies within their room and the limit of the rate.
#include <criterion/criterion.h>
#include <stdio.h>

#include "bookie/client/archive.h"
#include "bookie/server/node/node_internal.h"
#include "broker/storage/backup/refill.h"
#include "tests/sim/backup/stage.h"

enum { LEDGERS = 40, ENTRIES = 16, ENTRY_BYTES = 1 << 16, RATE = 2 << 20, PERCENT = 85 };
enum { LEDGER_BYTES = ENTRIES * ENTRY_BYTES, ROOM_BYTES = 8 * LEDGER_BYTES };

static struct {
    struct rt_sim_program program;
    struct broker_storage storage;
    struct ledger_archive archive;
    struct backup_refill refill;
    struct backup_restored restored;  // as last read
    struct meta_record_op op;
    struct rt_arena *arena;
    struct rt_timer poll;
    int64_t made;
    uint64_t read_bytes;
} self;

struct reading {
    struct rt_task task;
    struct ledger_read *range;
};

static void answer_run(struct rt_task *task) {
    struct reading *reading = rt_container_of(task, struct reading, task);
    ledger_archive_answer(reading->range);
    rt_free(reading);
}

static void archive_read(struct ledger_archive *archive, struct ledger_read *range, int64_t ledger,
                         struct rt_bytes note) {
    static uint8_t payload[ENTRY_BYTES];  // random, since bookies compress entries
    struct reading *reading = RT_NEW(struct reading);
    (void)archive;
    (void)ledger;
    (void)note;
    for (size_t i = 0; i < ENTRY_BYTES && !self.read_bytes; i++)
        payload[i] = (uint8_t)rt_random_u64(rt_sim_random(stage.world.sim));
    range->entries[range->count++] =
        (struct ledger_entry){range->first, (range->first + 1) * ENTRY_BYTES,
                              rt_slice_static(RT_BYTES(payload, ENTRY_BYTES))};
    self.read_bytes += ENTRY_BYTES;
    reading->range = range;
    rt_task_init(&reading->task, answer_run, "test.answer");
    rt_defer(rt_loop_current(), &reading->task);
}

static bool leads(struct backup_refill *refill) {
    (void)refill;
    return true;
}

static void on_progress(struct meta_record_op *op, rt_err err) {
    if (err || backup_restored_decode(op->data, self.arena, &self.restored, NULL))
        rt_sim_fail(stage.world.sim, "no progress");
    rt_timer_after(&self.poll, RT_NS_PER_S);
}

static void poll_fire(struct rt_timer *timer) {
    (void)timer;
    meta_record_read(self.storage.context.records, &self.op, RT_BYTES_LITERAL(BACKUP_RESTORED_PATH),
                     self.arena, NULL, on_progress);
}

// Creates the ledgers, then the record of the restore.
static void node_make(struct meta_record_op *op, rt_err err) {
    struct proto_ledger_metadata metadata = {0};
    struct rt_buf data = {0};
    char below[PROTO_LEDGER_PATH_SIZE];
    const char *path = BACKUP_RESTORED_PATH;
    if (err) return rt_sim_fail(stage.world.sim, "a node was not made");
    if (self.made > LEDGERS) {
        backup_refill_open(&self.refill);
        return poll_fire(NULL);
    }
    if (self.made < LEDGERS) {
        ledger_archive_metadata_set(&metadata, ENTRIES, LEDGER_BYTES, RT_BYTES_LITERAL("-"),
                                    self.arena);
        proto_ledger_metadata_encode(&metadata, &data);
        proto_ledger_path(self.made, below);
        path = rt_arena_print(self.arena, "/ledgers%s", below);
    } else {
        backup_restored_encode(&self.restored, &data);
    }
    self.made++;
    meta_record_create(self.storage.context.records, op, rt_bytes_of(path), rt_buf_bytes(&data),
                       node_make);
    rt_buf_fini(&data);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct ledger_access_options options = {
        .servers = world_servers(&stage.world), .root = "/ledgers", .session_timeout_ms = 30000};
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    struct rt_why why;
    (void)program;
    if (broker_storage_open(&self.storage, loop, &options, &why))
        return rt_sim_fail(stage.world.sim, "%s", why.text);
    self.arena = RT_NEW(struct rt_arena);
    self.archive.read = archive_read;
    ledger_client_set_archive(self.storage.context.ledgers, &self.archive);
    self.refill = (struct backup_refill){.context = &self.storage.context,
                                         .shape = {3, 3, 2},
                                         .bytes_per_s = RATE,
                                         .disk_percent = PERCENT,
                                         .login = {stage.options.url, "id", "secret", NULL},
                                         .leads = leads};
    self.restored = (struct backup_restored){.from = stage.options.url,
                                             .instance = "a",
                                             .new_instance = "b",
                                             .problem = "",
                                             .ledgers_below = LEDGERS,
                                             .ledgers_left = LEDGERS};
    rt_timer_init(&self.poll, loop, poll_fire, "test.poll");
    node_make(&self.op, RT_OK);
}

static uint64_t used_of(unsigned bookie) {
    const struct rt_disk_space space = stage.world.bookies[bookie].node->spaces[0];
    return space.total_bytes - space.free_bytes;
}

static void capacities_set(uint64_t bytes) {
    for (unsigned i = 0; i < BOOKIES; i++) {
        struct rt_sim_disk disk = rt_sim_disk_get(stage.world.sim_nodes[i]);
        disk.capacity_bytes = bytes;
        rt_sim_disk_set(stage.world.sim_nodes[i], &disk);
    }
}

Test(refill, ledgers_stay_in_the_backup_until_the_bookies_have_room) {
    stage_begin(1);
    for (unsigned i = 0; i < HOSTS; i++) rt_sim_crash(stage.hosts[i].node, RT_SIM_KILL);
    stage_pass_ms(11000);
    uint64_t capacity = (used_of(0) + ROOM_BYTES) * 100 / PERCENT;
    capacities_set(capacity);
    stage_pass_ms(11000);
    self.program.boot = boot;
    rt_sim_start(rt_sim_node_add(stage.world.sim, "restored", 1, &self.program));
    for (unsigned s = 1; s <= 150; s++) {
        stage_pass_ms(1000);
        cr_assert_leq(self.read_bytes, (uint64_t)s * RATE + LEDGER_BYTES);
        cr_assert_leq(used_of(0), capacity * 95 / 100);  // where a bookie becomes read-only
    }
    cr_expect_lt(self.restored.ledgers_left, LEDGERS);
    cr_expect_leq(self.read_bytes, ROOM_BYTES);
    cr_expect(strstr(self.restored.problem, "would be over 85 % full"), "%s",
              self.restored.problem);
    capacities_set(10 * capacity + 4ULL * LEDGERS * LEDGER_BYTES);
    stage_pass_ms(90000);
    cr_expect_eq(self.restored.ledgers_left, 0, "%s", self.restored.problem);
    cr_expect_eq(self.read_bytes, LEDGERS * LEDGER_BYTES);
    stage_end();
}
