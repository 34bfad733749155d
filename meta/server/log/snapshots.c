// Opening the snapshots of a data directory, taking new ones, and the effects of the Raft core.
#include "meta/server/log/snapshots_internal.h"

#include "runtime/log.h"

// OPENING

// Frees the name of the snapshot for a new one, and keeps its files for an operator.
static rt_err damaged_put_aside(struct meta_snapshots *snapshots, const char *path,
                                struct rt_why *why) {
    char *aside = meta_path(snapshots->directory, "damaged");
    rt_err err = rt_path_remove_tree_now(snapshots->machine, aside);
    if (!err) err = rt_path_rename_now(snapshots->machine, path, aside);
    rt_free(aside);
    return err ? rt_why_set(why, err, "cannot set aside %s: %s", path, rt_err_text(err)) : RT_OK;
}

// A damaged snapshot counts as missing. One that cannot be read may be whole, so the start fails.
static rt_err one_found(struct meta_snapshots *snapshots, struct raft_position at,
                        struct meta_snapshots_found *found, struct rt_why *why) {
    struct meta_manifest manifest;
    char *path = meta_snapshot_path(snapshots, at);
    rt_err err = meta_manifest_read_now(snapshots->machine, path, NULL, &manifest);
    bool is_damaged = false, is_foreign = !err && manifest.cluster != snapshots->cluster;
    if (is_foreign) {
        err = rt_why_set(why, RT_ECORRUPT, "%s belongs to cluster %llx", path,
                         (unsigned long long)manifest.cluster);
    } else {
        if (!err && !raft_position_equal(manifest.at, at)) err = RT_ECORRUPT;
        if (!err) err = meta_manifest_verify_now(snapshots->machine, path, &manifest);
        is_damaged = err == RT_ECORRUPT || err == RT_ENOTFOUND;
        if (is_damaged)
            rt_log_error("snapshots", "snapshot is not whole path=%s err=%s", path,
                         rt_err_name(err));
        else if (err)
            rt_why_write(why, "cannot read the snapshot %s: %s", path, rt_err_text(err));
    }
    if (!err) {
        found->at = at;
        found->config = manifest.config;
        snapshots->stats.last_bytes = meta_manifest_bytes(&manifest);
    }
    if (is_damaged) {
        found->has_damaged = true;
        err = damaged_put_aside(snapshots, path, why);
    }
    meta_manifest_fini(&manifest);
    rt_free(path);
    return err;
}

// Keeps the newest complete snapshot and deletes the older ones.
static rt_err all_found(struct meta_snapshots *snapshots, struct meta_snapshots_found *found,
                        struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(snapshots->machine, snapshots->directory, &listing, why);
    if (err) return err;
    for (size_t i = listing.count; !err && i-- > 0;) {
        struct raft_position at;
        if (!meta_snapshot_name_parse(listing.entries[i].name, &at)) continue;
        if (found->at.index == 0) {
            err = one_found(snapshots, at, found, why);
        } else {
            char *path = meta_snapshot_path(snapshots, at);
            err = rt_path_remove_tree_now(snapshots->machine, path);
            if (err) rt_why_write(why, "cannot remove %s", path);
            rt_free(path);
        }
    }
    rt_dir_listing_fini(&listing);
    return err;
}

static struct meta_snapshots *snapshots_new(struct rt_machine *machine, struct rt_loop *loop,
                                            const struct meta_snapshots_options *options) {
    struct meta_snapshots *snapshots = RT_NEW(struct meta_snapshots);
    snapshots->machine = machine;
    snapshots->loop = loop;
    snapshots->directory = rt_strdup(options->directory);
    snapshots->store_path = rt_strdup(options->store_path);
    snapshots->building = meta_path(options->directory, "building");
    snapshots->incoming = meta_path(options->directory, "incoming");
    snapshots->cluster = options->cluster;
    snapshots->detaches = options->detaches;
    snapshots->events = options->events;
    rt_list_init(&snapshots->items);
    rt_list_init(&snapshots->senders);
    rt_list_init(&snapshots->receiving.chunks);
    rt_list_init(&snapshots->away.removed);
    rt_list_init(&snapshots->away.waiting);
    return snapshots;
}

static rt_err open_now(struct meta_snapshots *snapshots, struct meta_snapshots_found *found,
                       struct rt_why *why) {
    struct rt_machine *machine = snapshots->machine;
    rt_err err = rt_dir_create_now(machine, snapshots->directory, why);
    if (err) return err;
    err = rt_path_remove_tree_now(machine, snapshots->building);
    if (!err) err = rt_path_remove_tree_now(machine, snapshots->incoming);
    if (err) return rt_why_set(why, err, "cannot remove an unfinished snapshot");
    err = meta_exchange_recover_now(machine, snapshots->store_path, why);
    return err ? err : all_found(snapshots, found, why);
}

rt_err meta_snapshots_open_now(struct rt_machine *machine, struct rt_loop *loop,
                               const struct meta_snapshots_options *options,
                               struct meta_snapshots **out, struct meta_snapshots_found *found,
                               struct rt_why *why) {
    struct meta_snapshots *snapshots = snapshots_new(machine, loop, options);
    *found = (struct meta_snapshots_found){0};
    rt_err err = open_now(snapshots, found, why);
    if (err) {
        meta_snapshots_free(snapshots);
        return rt_why_prefix(why, err, "opening the snapshots in %s", options->directory);
    }
    if (found->at.index) {
        meta_snapshot_add(snapshots, found->at);
        snapshots->current = snapshots->stats.last = found->at;
    }
    *out = snapshots;
    return RT_OK;
}

// TAKING

static struct meta_snapshots *taking_owner(struct meta_taking *taking) {
    return rt_container_of(taking, struct meta_snapshots, taking);
}

static void building_remove_now(struct meta_snapshots *snapshots) {
    // If this fails, the next snapshot fails as well and reports the error.
    RT_IGNORE(rt_path_remove_tree_now(snapshots->machine, snapshots->building));
}

static void checkpoint_run(struct rt_work *work) {
    struct meta_taking *taking = rt_container_of(work, struct meta_taking, work);
    struct meta_snapshots *snapshots = taking_owner(taking);
    building_remove_now(snapshots);
    taking->err = rt_kv_checkpoint_now(taking->kv, snapshots->building);
    if (taking->err) {
        rt_why_write(&taking->why, "checkpoint in %s: %s", snapshots->building,
                     rt_err_text(taking->err));
    } else {
        taking->err = snapshots->events->store_peek(snapshots->machine, snapshots->building,
                                                    &taking->at, &taking->why);
    }
    if (taking->err) building_remove_now(snapshots);
}

static rt_err detach_now(struct meta_snapshots *snapshots, const struct meta_manifest *manifest,
                         struct rt_why *why) {
    enum { LEFT_FREE_BYTES = 128 << 20 };
    struct rt_disk_space space;
    if (!snapshots->detaches ||
        rt_dir_space_now(snapshots->machine, snapshots->directory, &space) ||
        space.free_bytes < meta_manifest_bytes(manifest) + LEFT_FREE_BYTES)
        return RT_OK;
    return meta_checkpoint_detach_now(snapshots->machine, snapshots->building, manifest, why);
}

static void publish_run(struct rt_work *work) {
    struct meta_taking *taking = rt_container_of(work, struct meta_taking, work);
    struct meta_snapshots *snapshots = taking_owner(taking);
    struct meta_manifest manifest = {
        .cluster = snapshots->cluster, .at = taking->at, .config = taking->config};
    taking->err = meta_manifest_make_now(snapshots->machine, snapshots->building, &manifest);
    if (taking->err) {
        rt_why_write(&taking->why, "reading the checkpoint in %s: %s", snapshots->building,
                     rt_err_text(taking->err));
    } else {
        taking->err = detach_now(snapshots, &manifest, &taking->why);
    }
    if (!taking->err)
        taking->err =
            meta_snapshot_publish_now(snapshots, snapshots->building, &manifest, &taking->why);
    taking->bytes = meta_manifest_bytes(&manifest);
    if (taking->err) building_remove_now(snapshots);
    meta_manifest_fini(&manifest);
}

static void give_up_run(struct rt_work *work) {
    building_remove_now(taking_owner(rt_container_of(work, struct meta_taking, work)));
}

static void taking_ended(struct rt_work *work) {
    struct meta_taking *taking = rt_container_of(work, struct meta_taking, work);
    struct meta_snapshots *snapshots = taking_owner(taking);
    taking->is_busy = false;
    if (taking->err) {
        rt_log_warn("snapshots", "snapshot was not taken why=%s", taking->why.text);
    } else {
        snapshots->stats.taken++;
        snapshots->stats.last_bytes = taking->bytes;
        meta_snapshot_add(snapshots, taking->at);
        rt_log_info("snapshots", "snapshot was taken index=%llu term=%llu bytes=%llu",
                    (unsigned long long)taking->at.index, (unsigned long long)taking->at.term,
                    (unsigned long long)taking->bytes);
    }
    struct raft_position at = taking->at;
    rt_err err = taking->err;
    if (!snapshots->is_closing) snapshots->events->taken(snapshots->events, err, at.index);
    if (!err) meta_snapshots_advance(snapshots, at);
    meta_install_start(snapshots);
    meta_snapshots_close_if_idle(snapshots);
}

static void checkpoint_done(struct rt_work *work) {
    struct meta_taking *taking = rt_container_of(work, struct meta_taking, work);
    struct meta_snapshots *snapshots = taking_owner(taking);
    struct raft_position at = {0};
    const struct raft_config *config = NULL;
    if (taking->err) {
        taking_ended(work);
        return;
    }
    bool is_known = !snapshots->is_closing && taking->at.index > 0 &&
                    snapshots->events->facts(snapshots->events, taking->at.index, &at, &config);
    if (!is_known) {
        taking->err = rt_why_set(&taking->why, RT_ECANCELED, "entry %llu is no longer known",
                                 (unsigned long long)taking->at.index);
        rt_work_submit(work, snapshots->loop, give_up_run, taking_ended, "snapshots.give_up");
        return;
    }
    taking->at = at;
    taking->config = *config;
    rt_work_submit(work, snapshots->loop, publish_run, taking_ended, "snapshots.publish");
}

bool meta_snapshots_take(struct meta_snapshots *snapshots, struct rt_kv *kv) {
    struct meta_taking *taking = &snapshots->taking;
    bool installs = snapshots->installing.is_wanted || snapshots->installing.is_busy;
    if (taking->is_busy || installs || snapshots->is_closing) return false;
    *taking = (struct meta_taking){.is_busy = true, .kv = kv};
    rt_work_submit(&taking->work, snapshots->loop, checkpoint_run, checkpoint_done,
                   "snapshots.checkpoint");
    return true;
}

rt_err meta_snapshots_take_now(struct meta_snapshots *snapshots, struct rt_kv *kv,
                               struct raft_position at, const struct raft_config *config,
                               struct rt_why *why) {
    struct meta_taking *taking = &snapshots->taking;
    *taking = (struct meta_taking){.kv = kv, .config = *config};
    checkpoint_run(&taking->work);
    assert(taking->err || raft_position_equal(taking->at, at));
    if (!taking->err) publish_run(&taking->work);
    if (taking->err) return rt_why_set(why, taking->err, "%s", taking->why.text);
    meta_snapshot_add(snapshots, at);
    snapshots->current = snapshots->stats.last = at;
    snapshots->stats.last_bytes = taking->bytes;
    return RT_OK;
}

// EFFECTS

void meta_snapshots_carry_out(struct meta_snapshots *snapshots,
                              const struct raft_snapshot_effect *effect) {
    if (snapshots->is_closing) return;
    switch (effect->kind) {
    case RAFT_SNAPSHOT_OPEN: meta_sender_open(snapshots, effect); break;
    case RAFT_SNAPSHOT_READ: meta_sender_read(snapshots, effect); break;
    case RAFT_SNAPSHOT_CLOSE: meta_sender_close(snapshots, effect->peer); break;
    case RAFT_SNAPSHOT_WRITE: meta_receive(snapshots, effect); break;
    case RAFT_SNAPSHOT_INSTALL: meta_install(snapshots, effect); break;
    }
}

struct meta_snapshots_stats meta_snapshots_stats(const struct meta_snapshots *snapshots) {
    return snapshots->stats;
}

// CLOSING

void meta_snapshots_close(struct meta_snapshots *snapshots, struct rt_task *closed) {
    assert(!snapshots->is_closing);
    snapshots->is_closing = true;
    snapshots->closed = closed;
    snapshots->installing.is_wanted = false;
    meta_senders_close(snapshots);
    meta_receiving_drop(snapshots);
    meta_snapshots_close_if_idle(snapshots);
}
