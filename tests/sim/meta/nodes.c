// The server processes, and the invariants that are checked after every event: each term has one
// leader, and each applied index has one state, on all nodes and through all restarts.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/file.h"
#include "tests/lib/dir_copy.h"
#include "tests/sim/meta/world.h"

static void node_restart(struct rt_sim_event *event, struct rt_sim *sim) {
    struct world_node *self = rt_container_of(event, struct world_node, restart);
    (void)sim;  // the same as self->world->sim
    if (!self->failed) return;
    self->failed = false;
    if (rt_sim_is_running(self->sim_node)) {
        rt_sim_crash(self->sim_node, RT_SIM_KILL);
        rt_sim_start(self->sim_node);
    }
}

// Ends the process and starts it again after 50 ms, as a supervisor would.
static void restart_later(struct world_node *self) {
    self->failed = true;
    rt_sim_schedule(self->world->sim, &self->restart, 50 * RT_NS_PER_MS);
}

static void failure_note(struct world_node *self, rt_err err, const char *what) {
    self->failures++;
    self->err = err;
    snprintf(self->reason, sizeof(self->reason), "%s", what);
}

static void node_failed(struct meta_node *node, rt_err err, const char *what) {
    struct world_node *self = rt_container_of(meta_node_owner(node), struct world_node, owner);
    if (self->failed) return;
    failure_note(self, err, what);
    self->node = NULL;
    restart_later(self);
}

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

static void config_fill(struct world_node *self) {
    struct meta_zoo_config *config = &self->config;
    const struct world_options *options = &self->world->options;
    *config = (struct meta_zoo_config){.node_id = self->id};
    rt_config_defaults(&meta_zoo_options, &config->values);
    text_set(&config->values.data_dir, "data");
    text_set(&config->values.data_log_dir, "");
    text_set(&config->values.words, "*");
    if (options->super_digest) text_set(&config->values.super_digest, options->super_digest);
    config->values.client_port = 2181;
    config->values.tick_ms = options->tick_ms ? options->tick_ms : 500;
    config->values.admin_enabled = false;
    config->values.force_sync = !options->no_sync;
    config->values.snap_count = (int64_t)options->snapshot_entries;
    if (options->request_size) config->values.frame_size_max = options->request_size;
    unsigned first = 0, end = options->starts_alone ? 1 : options->nodes;
    if (options->founders) end = options->founders;
    config->values.join = self->id > end && !options->starts_alone;
    if (config->values.join) end = 1 + (first = self->id - 1);  // knows only itself
    for (unsigned i = first; i < end; i++) {
        struct meta_member *member = &config->members[config->member_count++];
        *member = (struct meta_member){.id = i + 1};
        snprintf(member->address, sizeof(member->address), "m%u:2888:3888:participant;m%u:2181",
                 i + 1, i + 1);
    }
    config->effective = rt_strdup("");
}

static void node_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world_node *self = rt_container_of(program, struct world_node, program);
    config_fill(self);
    self->loop = rt_machine_loop(machine, 0);
    self->failed = false;
    self->term = self->applied = 0;
    struct meta_node_options options = {.config = &self->config,
                                        .version = "simulated",
                                        .no_admin = true,
                                        .planted_bugs = self->world->options.planted_bugs,
                                        .log_segment_bytes = self->world->options.log_segment_bytes,
                                        .log_entries_kept = self->world->options.log_entries_kept,
                                        .failed = node_failed,
                                        .owner = &self->owner};
    struct rt_why why = {{0}};
    if (self->wipes) RT_IGNORE(rt_path_remove_tree_now(machine, "data"));
    if (self->wipes) self->durable_term = 0;
    if (self->saves && test_dir_copy(machine, "data", "backup")) abort();
    // A disk error during the copy leaves damaged data, which the server must notice as well.
    if (self->restores) RT_IGNORE(test_dir_copy(machine, "backup", "data"));
    if (self->restores) self->durable_term = 0;
    self->wipes = self->saves = self->restores = false;
    rt_err err = meta_node_open_now(machine, &options, &self->node, &why);
    if (!err) return;
    self->node = NULL;
    failure_note(self, err, why.text);
    // After these errors the random faults start the server again.
    bool disk = err == RT_EIO || err == RT_ENOSPACE;
    // Bit rot can damage data that the server cannot recreate. The server must then refuse to
    // start, and it stays out of the cluster.
    if (err == RT_ECORRUPT && self->world->options.bit_rot) self->retired = disk = true;
    if (!disk) rt_sim_fail(self->world->sim, "m%u did not start: %s", self->id, why.text);
    if (self->world->options.restarts_always) restart_later(self);
}

static void node_crashed(struct rt_sim_program *program) {
    struct world_node *self = rt_container_of(program, struct world_node, program);
    self->node = NULL;
    self->config = (struct meta_zoo_config){0};
}

void world_node_init(struct world *world, unsigned id) {
    struct world_node *self = &world->nodes[id - 1];
    char name[8];
    *self = (struct world_node){.world = world, .id = id};
    self->program.boot = node_boot;
    self->program.crashed = node_crashed;
    self->owner.name = "test";
    self->restart = (struct rt_sim_event){.run = node_restart, .name = "restart"};
    snprintf(name, sizeof(name), "m%u", id);
    self->sim_node = rt_sim_node_add(world->sim, name, 1, &self->program);
    world->sim_nodes[id - 1] = self->sim_node;
}

// INVARIANTS

static void *table_grow(void *table, size_t *count, size_t wanted, size_t item_size) {
    if (wanted < *count) return table;
    size_t grown = wanted * 2 + 64;
    table = realloc(table, grown * item_size);
    if (!table) abort();
    memset((char *)table + *count * item_size, 0, (grown - *count) * item_size);
    *count = grown;
    return table;
}

static void check_leader(struct world *world, struct world_node *self,
                         const struct raft_status *status) {
    if (status->role != RAFT_LEADER) return;
    world->leaders = table_grow(world->leaders, &world->leader_count, (size_t)status->term,
                                sizeof(*world->leaders));
    uint64_t *leader = &world->leaders[status->term];
    if (*leader && *leader != self->id) {
        rt_sim_fail(world->sim, "m%u and m%u both lead term %llu", (unsigned)*leader, self->id,
                    (unsigned long long)status->term);
    }
    *leader = self->id;
}

static void check_digest(struct world *world, struct world_node *self,
                         const struct meta_store_totals *totals) {
    size_t index = (size_t)totals->applied.index;
    world->digests =
        table_grow(world->digests, &world->digest_count, index, sizeof(*world->digests));
    struct world_digest *known = &world->digests[index];
    if (!known->known) {
        *known = (struct world_digest){totals->digest, self->id, true};
    } else if (known->digest != totals->digest) {
        rt_sim_fail(world->sim, "m%u and m%u differ after entry %zu", known->node, self->id, index);
    }
}

static void check_node(struct world *world, struct world_node *self) {
    struct meta_replica *replica = meta_node_replica(self->node);
    const struct raft_status *raft = meta_replica_raft_status(replica);
    if (raft->term < self->term) rt_sim_fail(world->sim, "m%u: the term decreased", self->id);
    self->term = raft->term;
    check_leader(world, self, raft);
    struct meta_store_totals totals = meta_store_totals(meta_replica_store(replica));
    if (raft->term && raft->term < self->durable_term)
        rt_sim_fail(world->sim, "m%u forgot term %llu", self->id,
                    (unsigned long long)self->durable_term);
    if (raft->role == RAFT_LEADER) self->durable_term = raft->term;
    if (totals.applied.term > self->durable_term) self->durable_term = totals.applied.term;
    if (totals.applied.index == self->applied) return;
    if (totals.applied.index < self->applied)
        rt_sim_fail(world->sim, "m%u: the applied index decreased", self->id);
    if (totals.applied.index > raft->commit && raft->commit)
        rt_sim_fail(world->sim, "m%u: applied an entry that is not committed", self->id);
    self->applied = totals.applied.index;
    check_digest(world, self, &totals);
}

void world_check_nodes(struct rt_sim_check *check, struct rt_sim *sim) {
    struct world *world = rt_container_of(check, struct world, check);
    (void)sim;  // the same as world->sim
    for (unsigned i = 0; i < world->options.nodes; i++) {
        struct world_node *self = &world->nodes[i];
        if (self->node && rt_sim_is_running(self->sim_node)) check_node(world, self);
    }
}
