// The snapshot is renamed into place last, after the members are marked as exported. So ZooKeeper
// never finds a partial snapshot, and the members cannot resume once ZooKeeper may have started.
#include "meta/server/move/export.h"

#include <inttypes.h>

#include "meta/server/log/manifest.h"
#include "meta/server/move/export_internal.h"
#include "meta/server/move/marks.h"
#include "runtime/log.h"

#define WORK_NAME "export.work"  // in each target; the first one also has the replayed store

struct exporting {
    struct rt_machine *machine;
    const struct meta_export_options *options;
    struct meta_export_result *result;
    struct rt_arena arena;
    struct export_member *members;  // of all sources; `last` of a damaged one is zero
    struct export_member *chosen;
};

// CHOOSING A MEMBER

static rt_err member_choose_if_ahead(struct exporting *job, struct export_member *member,
                                     struct rt_why *why) {
    const struct export_member *best = job->chosen;
    rt_log_info("export", "found a member from=%s id=%" PRIu64 " term=%" PRIu64 " zxid=0x%" PRIx64,
                member->data_dir, member->identity.node, member->last.term, member->last.index);
    if (best && best->identity.cluster != member->identity.cluster)
        return rt_why_set(why, RT_EINVAL, "%s and %s belong to different clusters", best->data_dir,
                          member->data_dir);
    if (!best || !raft_position_covers(best->last, member->last)) job->chosen = member;
    return RT_OK;
}

static rt_err members_open(struct exporting *job, struct rt_why *why) {
    const struct meta_export_options *options = job->options;
    for (size_t i = 0; i < options->source_count; i++) {
        struct export_member *member = &job->members[i];
        member->machine = job->machine;
        member->data_dir = options->sources[i];
        rt_err err = export_member_open_now(member, why);
        if (!err) err = member_choose_if_ahead(job, member, why);
        if (err && err != RT_ECORRUPT) return err;
        if (!err) continue;
        member->last = (struct raft_position){0};
        if (options->source_count > 1)
            rt_log_warn("export", "a member is left out reason=\"%s\"", why->text);
    }
    return job->chosen ? RT_OK : RT_ECORRUPT;
}

static bool is_member_among_sources(const struct exporting *job, uint64_t id) {
    for (size_t i = 0; i < job->options->source_count; i++) {
        const struct export_member *member = &job->members[i];
        if (member->last.index && member->identity.node == id) return true;
    }
    return false;
}

static rt_err majority_check(const struct exporting *job, unsigned role, struct rt_why *why) {
    const struct raft_config *config = &job->chosen->config;
    unsigned voters = 0, given = 0;
    for (unsigned i = 0; i < config->count; i++) {
        if (!(config->members[i].roles & role)) continue;
        voters++;
        given += is_member_among_sources(job, config->members[i].id);
    }
    if (voters && job->options->servers) voters = job->options->servers;
    if (!voters || given > voters / 2) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "the data of %u of %u members are given and usable, and may lack committed "
                      "changes: give --from for a majority. If the others are lost for good, "
                      "--servers 1 accepts the loss",
                      given, voters);
}

// THE TARGETS

static const char *target_path(struct exporting *job, size_t at, const char *name) {
    return rt_arena_print(&job->arena, "%s/%s", job->options->targets[at].data_dir, name);
}

// The snapshot of an export that was interrupted or is repeated may be replaced.
static rt_err target_check(struct exporting *job, const struct meta_zk_dirs *dirs,
                           struct rt_why *why) {
    struct meta_zk_files files = {0};
    rt_err err = rt_dir_create_now(job->machine, dirs->data_dir, why);
    if (!err) err = rt_dir_create_now(job->machine, dirs->log_dir, why);
    if (!err) err = meta_zk_files_list_now(job->machine, dirs, &job->arena, &files, why);
    if (err) return err;
    const char *found = files.logs.count ? files.logs.items[0].path : NULL;
    for (size_t i = 0; i < files.snapshots.count; i++) {
        const struct meta_zk_file *file = &files.snapshots.items[i];
        if (file->zxid != job->result->zxid || files.snapshots.count > 1) found = file->path;
    }
    if (!found) return RT_OK;
    return rt_why_set(
        why, RT_EEXIST,
        "the target has data of ZooKeeper, such as %s: move the folder " META_ZK_FOLDER
        " away, on all its servers",
        found);
}

static rt_err work_dirs_remove(struct exporting *job, struct rt_why *why) {
    for (size_t i = 0; i < job->options->target_count; i++) {
        const char *path = target_path(job, i, WORK_NAME);
        rt_err err = rt_path_remove_tree_now(job->machine, path);
        if (err) return rt_why_set(why, err, "cannot remove %s: %s", path, rt_err_text(err));
    }
    return RT_OK;
}

static rt_err draft_snapshots_write(struct exporting *job, struct rt_why *why) {
    size_t count = job->options->target_count, opened = 0;
    struct rt_file **files = rt_arena_zero(&job->arena, count, sizeof(*files));
    struct meta_store *store = NULL;
    rt_err err = work_dirs_remove(job, why);
    while (!err && opened < count) {
        err = rt_dir_create_now(job->machine, target_path(job, opened, WORK_NAME), why);
        if (!err)
            err = rt_file_open_now(job->machine, target_path(job, opened, WORK_NAME "/draft"),
                                   RT_FILE_WRITE | RT_FILE_CREATE, &files[opened], why);
        if (!err) opened++;
    }
    if (!err)
        err = export_member_replay_now(job->chosen, target_path(job, 0, WORK_NAME "/store"), &store,
                                       why);
    if (!err) err = export_write_now(store, files, count, job->result, why);
    if (store) meta_store_close_now(store);
    while (opened) rt_file_close_now(files[--opened]);
    return err;
}

static rt_err draft_snapshot_publish(struct exporting *job, size_t at, struct rt_why *why) {
    struct rt_machine *machine = job->machine;
    uint64_t zxid = (uint64_t)job->result->zxid;
    const char *folder = target_path(job, at, META_ZK_FOLDER);
    const char *path = rt_arena_print(&job->arena, "%s/snapshot.%" PRIx64, folder, zxid);
    struct rt_bytes epoch =
        rt_bytes_of(rt_arena_print(&job->arena, "%" PRIu32, PROTO_ZK_EPOCH(zxid)));
    rt_err err = rt_dir_create_now(machine, folder, why);
    // Only an ensemble gets epoch files. ZooKeeper's standalone mode has none, which is how an
    // import recognises it.
    if (!err && job->chosen->config.count > 1) {
        err = meta_file_replace_now(machine, folder, "acceptedEpoch", epoch, why);
        if (!err) err = meta_file_replace_now(machine, folder, "currentEpoch", epoch, why);
    }
    if (err) return err;
    err = rt_path_rename_now(machine, target_path(job, at, WORK_NAME "/draft"), path);
    if (!err) err = rt_dir_sync_now(machine, folder);
    return err ? rt_why_set(why, err, "cannot make %s: %s", path, rt_err_text(err)) : RT_OK;
}

static rt_err targets_write(struct exporting *job, struct rt_why *why) {
    const struct meta_export_options *options = job->options;
    const char *note =
        rt_arena_print(&job->arena, "exported to %s\n", options->targets[0].data_dir);
    rt_err err = draft_snapshots_write(job, why);
    for (size_t i = 0; i < options->source_count && !err; i++)
        err = meta_file_replace_now(job->machine, options->sources[i], META_MARK_EXPORTED,
                                    rt_bytes_of(note), why);
    for (size_t i = 0; i < options->target_count && !err; i++)
        err = draft_snapshot_publish(job, i, why);
    rt_err removal = work_dirs_remove(job, err ? NULL : why);
    return err ? err : removal;
}

rt_err meta_export_now(struct rt_machine *machine, const struct meta_export_options *options,
                       struct meta_export_result *result, struct rt_why *why) {
    struct exporting job = {.machine = machine, .options = options, .result = result};
    job.members = rt_arena_zero(&job.arena, options->source_count, sizeof(*job.members));
    *result = (struct meta_export_result){0};
    rt_err err = members_open(&job, why);
    if (!err) err = majority_check(&job, RAFT_VOTER, why);
    if (!err) err = majority_check(&job, RAFT_VOTER_OLD, why);
    if (!err) {
        result->source = job.chosen->data_dir;
        result->zxid = PROTO_ZK_EPOCH_START(PROTO_ZK_EPOCH(job.chosen->last.index) + 1);
    }
    for (size_t i = 0; i < options->target_count && !err; i++)
        err = target_check(&job, &options->targets[i], why);
    if (!err) err = targets_write(&job, why);
    for (size_t i = 0; i < options->source_count; i++) export_member_close_now(&job.members[i]);
    rt_arena_fini(&job.arena);
    return err;
}
