// The servers: one metadata server, and the bookie.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/node_internal.h"
#include "bookie/server/store/store_internal.h"
#include "tests/sim/bookie/world.h"

enum {
    SESSION_MS = 2000,
    RESTART_MS = 20,
    CARE_MS = 20,
    FILE_BYTES = 128 << 10,
    EXTENT_BYTES = 16 << 10,
    FLUSH_STEPS = 100,  // for one ambush, as are the next two
    DIRECT_WRITES = 150,
    DIRECT_FILES = 30,
    DIRECT_WRITE_US = 1000
};

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

// THE METADATA SERVICE

static void meta_failed(struct meta_node *node, rt_err err, const char *what) {
    struct world *world = rt_container_of(meta_node_owner(node), struct world, meta_owner);
    rt_sim_fail(world->sim, "the metadata failed: %s: %s", what, rt_err_name(err));
}

static void meta_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world *world = rt_container_of(program, struct world, meta_program);
    struct meta_zoo_config *config = &world->meta_config;
    struct rt_why why = {{0}};
    *config = (struct meta_zoo_config){.node_id = 1};
    rt_config_defaults(&meta_zoo_options, &config->values);
    text_set(&config->values.data_dir, "data");
    config->values.tick_ms = 500;
    config->values.client_port = 2181;
    config->values.admin_enabled = false;
    config->effective = rt_strdup("");
    const struct meta_node_options options = {.config = config,
                                              .version = "simulated",
                                              .no_admin = true,
                                              .failed = meta_failed,
                                              .owner = &world->meta_owner};
    rt_err err = meta_node_open_now(machine, &options, &world->meta, &why);
    if (err) rt_sim_fail(world->sim, "the metadata does not start: %s", why.text);
}

// THE BOOKIE

// Notes after which start the chosen call has failed.
static void see_failing_call(struct world *world) {
    if (!world->failing_start && rt_sim_disk_failed_call(world->bookie_node))
        world->failing_start = world->starts;
}

// As a supervisor would: the process is ended and started again.
static void restart(struct rt_sim_event *event, struct rt_sim *sim) {
    struct world *world = rt_container_of(event, struct world, restart);
    (void)sim;  // the world's
    if (!world->has_failed) return;
    world->has_failed = false;
    if (!rt_sim_is_running(world->bookie_node)) return;
    rt_sim_crash(world->bookie_node, RT_SIM_KILL);
    rt_sim_start(world->bookie_node);
}

// A single error ends a process at most once: the next start has to open everything.
static bool may_end(const struct world *world, rt_err err) {
    bool is_of_the_disk = err == RT_EIO || err == RT_ENOSPACE || err == RT_EFAILED;
    if (world->options.disk_errors) return is_of_the_disk;
    return is_of_the_disk && world->failing_start == world->starts;
}

static void ended(struct world *world, rt_err err, const char *what) {
    see_failing_call(world);
    if (!may_end(world, err))
        rt_sim_fail(world->sim, "the bookie ended: %s: %s", what, rt_err_name(err));
    snprintf(world->reason, sizeof(world->reason), "%s: %s", what, rt_err_name(err));
    if (world->has_failed) return;
    world->has_failed = true;
    rt_sim_schedule(world->sim, &world->restart, RESTART_MS * RT_NS_PER_MS);
}

static void bookie_failed(struct bookie_node *node, rt_err err, const char *what) {
    ended(rt_container_of(bookie_node_owner(node), struct world, owner), err, what);
}

static void bookie_serving(struct bookie_node *node) {
    rt_container_of(bookie_node_owner(node), struct world, owner)->is_serving = true;
}

// Nearly all entries are written directly, or a part of them, or the largest ones, or none.
static uint64_t direct_bytes_of(uint64_t seed) {
    static const uint64_t bytes[] = {0, 2000, 1, 8000, 1, 2000, 16000};
    return bytes[seed % (sizeof(bytes) / sizeof(bytes[0]))];
}

static rt_err config_fill(struct world *world, struct rt_why *why) {
    struct bookie_values *values = &world->config.values;
    world->config = (struct bookie_config){0};
    rt_config_defaults(&bookie_options, values);
    text_set(&values->zk_servers, "m:2181");
    text_set(&values->journal_dirs, world->options.seed % 2 ? "journal" : "journal0,journal1");
    text_set(&values->ledger_dirs, "ledgers0,ledgers1");
    text_set(&values->index_dirs, "index");
    values->zk_timeout_ms = SESSION_MS;
    values->journal_segment_mb = values->journal_memory_mb = 1;
    values->journal_backups = 2;
    values->journal_group_wait_ms = world->options.seed % 3 * 5;
    values->write_cache_mb = values->read_cache_mb = values->index_cache_mb = 1;
    values->file_bytes_max = FILE_BYTES;
    values->extent_bytes = EXTENT_BYTES;
    values->direct_bytes = direct_bytes_of(world->options.seed);
    values->flush_ms = world->options.seed % 3 ? 50 : 1000;
    values->disk_check_ms = 200;
    values->reserve_bytes = 64 << 10;
    text_set(&values->major_threshold, "0.95");
    values->force_allow_compaction = true;
    if (world->options.shards)
        values->shards = (int64_t)(world->options.shards + world->starts - 1);
    if (values->shards > WORLD_SHARDS_MAX) values->shards = WORLD_SHARDS_MAX;
    return bookie_config_finish(&world->config, why);
}

static void on_stopped(struct rt_task *task) {
    struct world *world = rt_container_of(task, struct world, stopped);
    world->is_stopped = true;
    world->is_stopping = false;
    world->bookie = NULL;
}

static bool is_stopped(const struct world *world) {
    return world->is_stopped;
}

void world_bookie_stop(struct world *world) {
    world->is_stopped = false;
    world->is_stopping = true;
    world_await(world, is_stopped, "the bookie does not stop");
    rt_sim_crash(world->bookie_node, RT_SIM_KILL);
}

static void shard_care(struct bookie_visit *visit, struct bookie_shard *shard) {
    struct world *world = rt_container_of(visit, struct world, care_visit);
    struct bookie_upkeep_status *seen = &world->upkeep[shard->options.index];
    struct bookie_upkeep_status status = bookie_upkeep_status(shard->upkeep);
    world->collected += status.deleted_ledgers - seen->deleted_ledgers;
    world->freed_bytes += status.freed_bytes - seen->freed_bytes;
    *seen = status;
    bookie_upkeep_force(shard->upkeep, true, true);
}

static void care_done(struct bookie_visit *visit) {
    visit->at_shard = NULL;
}

// Collections and compactions all the time, instead of every few minutes.
static void on_care(struct rt_timer *timer) {
    struct world *world = rt_container_of(timer, struct world, care);
    rt_timer_after(timer, CARE_MS * RT_NS_PER_MS);
    // If an error ends the process before it has stopped, the next one is stopped instead.
    if (world->is_stopping && world->bookie && !world->bookie->closed) {
        rt_task_init(&world->stopped, on_stopped, "test.stopped");
        bookie_node_close(world->bookie, &world->stopped);
        world->bookie = NULL;  // it is freed before `stopped` runs
        return;
    }
    if (world->bookie && world->bookie->phase == BOOKIE_RUNNING && !world->care_visit.at_shard) {
        world->care_visit = (struct bookie_visit){.at_shard = shard_care, .done = care_done};
        bookie_node_visit(world->bookie, &world->care_visit);
    }
}

static void bookie_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world *world = rt_container_of(program, struct world, bookie_program);
    struct rt_why why = {{0}};
    world->has_failed = world->is_serving = false;
    world->starts++;
    memset(world->upkeep, 0, sizeof(world->upkeep));
    memset(world->stores, 0, sizeof(world->stores));
    world->care_visit.at_shard = NULL;
    rt_timer_init(&world->care, rt_machine_loop(machine, 0), on_care, "test.care");
    if (world->options.deletes) rt_timer_after(&world->care, CARE_MS * RT_NS_PER_MS);
    const struct bookie_node_options options = {.config = &world->config,
                                                .version = "simulated",
                                                .host = "b",
                                                .planted_bugs = world->options.planted_bugs,
                                                .failed = bookie_failed,
                                                .serving = bookie_serving,
                                                .owner = &world->owner};
    rt_err err = config_fill(world, &why);
    if (!err) err = bookie_node_open_now(machine, &options, &world->bookie, &why);
    if (!err) return;
    world->bookie = NULL;
    ended(world, err, why.text);
}

static void bookie_crashed(struct rt_sim_program *program) {
    struct world *world = rt_container_of(program, struct world, bookie_program);
    world->bookie = NULL;
    world->is_serving = false;
}

// CRASHES AT CRITICAL MOMENTS

static void revive(struct rt_sim_event *event, struct rt_sim *sim) {
    struct world *world = rt_container_of(event, struct world, revival);
    (void)sim;  // the world's
    world->is_ambushed = false;
    rt_sim_start(world->bookie_node);
}

static void strike(struct rt_sim_event *event, struct rt_sim *sim) {
    struct world *world = rt_container_of(event, struct world, strike);
    bool is_kill = rt_random_below(&world->random, 4) == 0;
    for (unsigned i = 0; i < WORLD_SHARDS_MAX; i++)
        world->direct.torn += !is_kill && world->bookie && world->stores[i].batch;
    rt_sim_crash(world->bookie_node, is_kill ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
    rt_sim_schedule(sim, &world->revival,
                    rt_random_below(&world->random, RESTART_MS * RT_NS_PER_MS));
}

void world_ambush(struct world *world, unsigned one_in, uint64_t within_us) {
    if (world->is_ambushed || world->is_checking) return;
    if (!world->bookie || !bookie_node_port(world->bookie)) return;
    if (rt_random_below(&world->random, one_in)) return;
    world->is_ambushed = true;
    rt_sim_schedule(world->sim, &world->strike,
                    rt_random_below(&world->random, within_us * RT_NS_PER_US + 1));
}

void world_rot(struct world *world) {
    const struct bookie_node *node = world->bookie;
    if (!node || node->shard_count == 0) return;
    const struct bookie_store *store =
        node->shards[rt_random_below(&world->random, node->shard_count)]->store;
    if (!store || store->files.count == 0) return;
    const struct bookie_file_record *file =
        &store->files.items[rt_random_below(&world->random, store->files.count)]->record;
    char name[BOOKIE_FILE_NAME_SIZE], path[128];
    bookie_file_name(file->id, name);
    snprintf(path, sizeof(path), "%s/%s", store->dirs[file->dir].path, name);
    if (!bookie_state_lists(&store->state, file->id))
        world->rotten_files += rt_sim_bit_rot(world->bookie_node, path);
}

// Counts direct writes, and crashes the bookie during some of them and during the creation of their
// files.
static void direct_watch(struct world *world, const struct bookie_shard *shard,
                         const struct bookie_store_stats *stats) {
    const struct bookie_direct *direct = &shard->store->direct;
    struct world_store *seen = &world->stores[shard->options.index];
    if (direct->writing && direct->writing != seen->batch)
        world_ambush(world, DIRECT_WRITES, DIRECT_WRITE_US);
    if (direct->creation && !seen->is_creating)
        world_ambush(world, DIRECT_FILES, 4 * (uint64_t)DIRECT_WRITE_US);
    seen->batch = direct->writing;
    seen->is_creating = direct->creation;
    world->direct.entries += stats->direct_entries - seen->stats.direct_entries;
    world->direct.replayed += stats->replayed_direct_entries - seen->stats.replayed_direct_entries;
    world->direct.has_stranded |= !rt_list_is_empty(&direct->stranded);
    seen->stats = *stats;
}

// MEMORY LIMITS: caches and journal queues may exceed their configured size by one entry. Reads in
// progress may need another half of the read cache.

static void shard_check(struct world *world, const struct bookie_shard *shard) {
    struct rt_sim *sim = world->sim;
    const size_t limit = (1 << 20) + WORLD_BODY_MAX;
    if (!shard->store) return;
    int step = (int)shard->store->flush.step;
    if (step != world->flush_steps[shard->options.index]) world_ambush(world, FLUSH_STEPS, 0);
    world->flush_steps[shard->options.index] = step;
    struct bookie_store_stats store = bookie_store_stats(shard->store);
    direct_watch(world, shard, &store);
    if (store.write_cache_bytes > limit || store.read_cache_bytes > limit + (limit / 2))
        rt_sim_fail(sim, "the caches hold %llu and %llu bytes",
                    (unsigned long long)store.write_cache_bytes,
                    (unsigned long long)store.read_cache_bytes);
    for (unsigned i = 0; i < shard->journal_count; i++) {
        if (!shard->journals[i]) continue;
        uint64_t queued = bookie_journal_stats(shard->journals[i]).queued_bytes;
        if (queued > limit)
            rt_sim_fail(sim, "journal %u holds %llu bytes", i, (unsigned long long)queued);
    }
}

static void bookie_check(struct rt_sim_check *check, struct rt_sim *sim) {
    struct world *world = rt_container_of(check, struct world, check);
    const struct bookie_node *node = world->bookie;
    (void)sim;  // the world's
    see_failing_call(world);
    for (unsigned i = 0; node && !node->closed && i < node->shard_count; i++)
        shard_check(world, node->shards[i]);
}

void world_nodes_init(struct world *world) {
    world->meta_program.boot = meta_boot;
    world_maker_init(world);
    world->bookie_program = (struct rt_sim_program){bookie_boot, bookie_crashed};
    world->meta_owner.name = world->owner.name = "test";
    world->restart = (struct rt_sim_event){.run = restart, .name = "restart"};
    world->strike = (struct rt_sim_event){.run = strike, .name = "strike"};
    world->revival = (struct rt_sim_event){.run = revive, .name = "revival"};
    world->meta_node = rt_sim_node_add(world->sim, "m", 1, &world->meta_program);
    world->bookie_node =
        rt_sim_node_add(world->sim, "b", world->options.shards ? 3 : 1, &world->bookie_program);
    world->check.check = bookie_check;
    rt_sim_add_check(world->sim, &world->check);
    rt_sim_start(world->meta_node);
}
