// Reads the snapshot and the log of a stopped member. Its store is not used: after a crash it lacks
// entries, and opening it would change it.
#include "meta/server/log/exchange.h"
#include "meta/server/move/export_internal.h"
#include "meta/server/move/marks.h"
#include "meta/server/replica/entries.h"

enum { CACHE_BYTES = 16 << 20 };

static const char *path_in(struct export_member *member, const char *name) {
    return rt_arena_print(&member->arena, "%s/%s", member->data_dir, name);
}

// Opens the log as that of a single-member cluster, so that damage is an error and starts no
// repair.
static rt_err log_open(struct export_member *member, struct meta_log_found *found,
                       struct rt_why *why) {
    const struct meta_log_options options = {.directory = path_in(member, "log"),
                                             .cluster = member->identity.cluster,
                                             .node = member->identity.node,
                                             .sync = true,
                                             .is_alone = true};
    struct rt_machine *machine = member->machine;
    rt_err err =
        meta_log_open_now(machine, rt_machine_loop(machine, 0), &options, &member->log, found, why);
    if (err != RT_ELOCKED) return err;
    return rt_why_set(why, err, "a server still runs on %s: stop all members", member->data_dir);
}

static rt_err snapshot_find(struct export_member *member, struct rt_why *why) {
    struct rt_dir_listing listing;
    struct meta_manifest manifest;
    const char *directory = path_in(member, "snapshots");
    rt_err err = rt_dir_list_now(member->machine, directory, &listing, why);
    if (err) return err == RT_ENOTFOUND ? RT_OK : err;
    for (size_t i = listing.count; !member->snapshot_path && i-- > 0;) {
        const char *name = listing.entries[i].name;
        if (meta_snapshot_name_parse(name, &member->snapshot))
            member->snapshot_path = rt_arena_print(&member->arena, "%s/%s", directory, name);
    }
    rt_dir_listing_fini(&listing);
    if (!member->snapshot_path) {
        member->snapshot = (struct raft_position){0};
        return RT_OK;
    }
    err = meta_manifest_read_now(member->machine, member->snapshot_path, NULL, &manifest);
    if (!err) err = meta_manifest_check_now(member->machine, member->snapshot_path, &manifest);
    member->config = manifest.config;
    meta_manifest_fini(&manifest);
    if (err == RT_ENOTFOUND) err = RT_ECORRUPT;
    return err ? rt_why_set(why, err, "%s: %s", member->snapshot_path, rt_err_text(err)) : RT_OK;
}

struct reading {
    struct meta_log_replay replay;
    struct export_member *member;
    struct meta_store *store;
};

// Ignores a log that does not contain the snapshot's position. A crash while installing a snapshot
// leaves such a log, and the server drops it, too.
static rt_err entries_inspect(struct meta_log_replay *replay, const struct raft_entry *entries,
                              size_t count, struct rt_why *why) {
    struct export_member *member = rt_container_of(replay, struct reading, replay)->member;
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *entry = &entries[i];
        member->is_log_current |= raft_position_equal(entry->at, member->snapshot);
        if (!member->is_log_current || entry->at.index <= member->snapshot.index) continue;
        member->last = entry->at;
        if (entry->kind == RAFT_CONFIG && raft_config_decode(entry->data, &member->config))
            return rt_why_set(why, RT_ECORRUPT, "%s has an invalid configuration",
                              member->data_dir);
    }
    return RT_OK;
}

rt_err export_member_open_now(struct export_member *member, struct rt_why *why) {
    struct reading reading = {.replay = {entries_inspect}, .member = member};
    struct meta_log_found log = {0};
    bool found = false;
    rt_err err =
        meta_identity_read_now(member->machine, member->data_dir, &member->identity, &found, why);
    if (!err && !found)
        err = rt_why_set(why, RT_ENOTFOUND, "%s is not the dataDir of a member: it has no IDENTITY",
                         member->data_dir);
    if (!err) err = log_open(member, &log, why);
    if (!err) err = snapshot_find(member, why);
    if (err) return err;
    if (log.base.index > member->snapshot.index)
        return rt_why_set(why, RT_ECORRUPT, "%s lacks the snapshot that its log continues",
                          member->data_dir);
    member->last = member->snapshot;
    member->is_log_current = raft_position_equal(log.base, member->snapshot);
    err = meta_log_replay_now(member->log, &reading.replay, why);
    if (err || (member->last.index && raft_position_covers(member->last, log.claimed_last)))
        return err;
    return rt_why_set(why, RT_ECORRUPT, "%s has not caught up with its cluster", member->data_dir);
}

void export_member_close_now(struct export_member *member) {
    if (member->log) meta_log_close_now(member->log);
    rt_arena_fini(&member->arena);
}

static rt_err entries_apply(struct meta_log_replay *replay, const struct raft_entry *entries,
                            size_t count, struct rt_why *why) {
    struct reading *reading = rt_container_of(replay, struct reading, replay);
    struct rt_arena arena = {0};
    struct meta_outcome outcome;
    for (size_t i = 0; i < count && !meta_store_failure(reading->store); i++) {
        rt_arena_clear(&arena);
        if (entries[i].at.index > reading->member->snapshot.index)
            meta_entry_apply(reading->store, &entries[i], &arena, &outcome);
    }
    rt_arena_fini(&arena);
    rt_err err = meta_store_flush_now(reading->store);
    return err ? rt_why_set(why, err, "applying its entries: %s", rt_err_text(err)) : RT_OK;
}

rt_err export_member_replay_now(struct export_member *member, const char *path,
                                struct meta_store **store, struct rt_why *why) {
    const struct meta_store_options options = {.path = path, .cache_bytes = CACHE_BYTES};
    struct reading reading = {.replay = {entries_apply}, .member = member};
    rt_err err = RT_OK;
    if (member->snapshot_path) {
        err = meta_exchange_prepare_now(member->machine, member->snapshot_path, path, why);
        if (!err) err = meta_exchange_swap_now(member->machine, path, why);
    }
    if (!err) err = meta_store_open_now(member->machine, &options, store, why);
    if (err) return err;
    reading.store = *store;
    if (!member->snapshot_path) meta_apply_genesis(*store);
    return member->is_log_current ? meta_log_replay_now(member->log, &reading.replay, why) : RT_OK;
}
