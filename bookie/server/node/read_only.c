// Decides when the bookie is read-only and when it stops by itself: on full disks, failed disks and
// unrecoverable errors.
#include "bookie/server/node/node_internal.h"
#include "bookie/server/node/shard_config.h"
#include "runtime/log.h"

enum { FILLING_MARGIN = 100 };  // thousandths below diskUsageWarnThreshold

static bool has_shard_without_disk_space(const struct bookie_node *node) {
    return node->shards_starved > 0;
}

// A disk is above its threshold, or has no space left.
bool bookie_node_is_full(const struct bookie_node *node) {
    return has_shard_without_disk_space(node) ||
           (node->disks && bookie_disks_read_only(node->disks));
}

bool bookie_node_is_read_only(const struct bookie_node *node) {
    return node->forced_read_only || node->is_drained || bookie_node_is_full(node) ||
           (node->reserve && bookie_disk_reserve_is_released(node->reserve));
}

// TELLING THE SHARDS

struct mode {
    struct bookie_visit visit;
    struct rt_disk_space space;
    bool is_read_only, has_room_for_recovery;
    bool is_of_disk_check;  // a directory that is reported as not full is tried again at once
    bool is_any_filling, is_any_warned, is_any_full;
    bool is_full[BOOKIE_DIRS_MAX];
};

static void shard_mode_apply(struct bookie_visit *visit, struct bookie_shard *shard) {
    const struct mode *mode = rt_container_of(visit, struct mode, visit);
    const struct bookie_config *config = &shard->config;
    for (unsigned i = 0; mode->is_of_disk_check && shard->store && i < config->ledger_dir_count;
         i++)
        bookie_store_dir_set_full(
            shard->store, i,
            mode->is_full[bookie_shard_ledger_dir(config, shard->options.index, i)]);
    if (shard->upkeep) bookie_upkeep_on_filling(shard->upkeep, mode->is_any_filling);
    if (shard->upkeep)
        bookie_upkeep_on_disks(shard->upkeep, mode->is_any_warned, mode->is_any_full);
    // Allows recovery adds even while a flush waits for space: they are few, and fit into the
    // journal and the other half of the write cache. A topic cannot be read or deleted until it is
    // recovered.
    if (shard->core)
        bookie_core_set_read_only(shard->core, mode->is_read_only,
                                  mode->has_room_for_recovery && !shard->journals_starved);
}

static void disk_space_copy(struct bookie_visit *visit, struct rt_loop *loop) {
    visit->node->spaces[rt_loop_index(loop)] = rt_container_of(visit, struct mode, visit)->space;
}

static void on_mode_applied(struct bookie_visit *visit) {
    rt_free(rt_container_of(visit, struct mode, visit));
}

static void mode_send_to_shards(struct bookie_node *node, bool is_of_disk_check) {
    struct mode *mode = RT_NEW(struct mode);
    unsigned count;
    const struct bookie_disk *disks = bookie_disks_all(node->disks, &count);
    mode->visit = (struct bookie_visit){
        .at_shard = shard_mode_apply, .at_loop = disk_space_copy, .done = on_mode_applied};
    mode->space = bookie_disks_space(node->disks);
    mode->is_read_only = bookie_node_is_read_only(node);
    mode->has_room_for_recovery =
        mode->space.free_bytes >= node->options.config->values.usable_for_recovery;
    // A bookie that may have lost data reports no disk space to clients until it has registered.
    // Until then, clients may see an earlier process's registration, which does not show the
    // possible loss.
    if (node->is_in_doubt && !node->served) mode->space = (struct rt_disk_space){0};
    mode->is_of_disk_check = is_of_disk_check;
    mode->is_any_full = bookie_node_is_full(node) || bookie_disk_reserve_is_released(node->reserve);
    for (unsigned i = 0; i < count; i++) {
        mode->is_full[i] = disks[i].is_full;
        mode->is_any_full |= disks[i].is_full;
        mode->is_any_warned |= disks[i].is_warned;
        mode->is_any_filling |= disks[i].used + FILLING_MARGIN > node->options.config->disk_warn;
    }
    bookie_node_visit(node, &mode->visit);
}

// CHANGES OF THE MODE

void bookie_node_apply_read_only(struct bookie_node *node) {
    bool read_only = bookie_node_is_read_only(node);
    mode_send_to_shards(node, false);
    if (bookie_node_is_full(node))
        bookie_disk_reserve_shrink(node->reserve);
    else if (node->served)
        bookie_disk_reserve_fill(node->reserve);
    if (node->registrar) bookie_registrar_set_read_only(node->registrar, read_only);
}

void bookie_node_force_read_only(struct bookie_node *node, bool read_only) {
    node->forced_read_only = read_only || node->options.config->values.force_read_only;
    bookie_node_apply_read_only(node);
}

void bookie_node_fail(struct bookie_node *node, rt_err err, const char *what) {
    if (node->has_failed || node->closed) return;
    node->has_failed = true;
    if (err == RT_EINVAL)  // `what` names the value and what to do
        rt_log_error("bookie", "stops reason=\"%s\"", what);
    else
        rt_log_error("bookie", "stops reason=\"%s: %s\"", what, rt_err_text(err));
    node->options.failed(node, err, what);
}

static void disk_state_apply(struct bookie_node *node) {
    if (bookie_node_is_full(node) && !node->options.config->values.read_only_enabled)
        return bookie_node_fail(node, RT_ENOSPACE, "the disks are full");
    bookie_node_apply_read_only(node);
}

void bookie_node_on_starved(struct bookie_node *node) {
    if (node->disks) disk_state_apply(node);
}

// EVENTS OF DISKS AND RESERVE

static void on_disks_checked(struct bookie_disks_events *events, bool read_only) {
    struct bookie_node *node = rt_container_of(events, struct bookie_node, disks_events);
    (void)read_only;  // disk_state_apply() queries it
    mode_send_to_shards(node, true);
    disk_state_apply(node);
}

static void on_reserve_filled(struct bookie_disk_reserve_events *events) {
    struct bookie_node *node = rt_container_of(events, struct bookie_node, reserve_events);
    if (!node->disks || node->closed) return;
    bookie_disks_check(node->disks);
    bookie_node_apply_read_only(node);
}

static void on_disks_failed(struct bookie_disks_events *events, rt_err err, const char *what) {
    bookie_node_fail(rt_container_of(events, struct bookie_node, disks_events), err, what);
}

void bookie_node_disks_init(struct bookie_node *node) {
    node->disks_events =
        (struct bookie_disks_events){.checked = on_disks_checked, .failed = on_disks_failed};
    node->reserve_events.whole = on_reserve_filled;
}
