// `geminga bookie rebuild-index`: for a bookie that lost its index but still has its files.
#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/integrity/watermark.h"
#include "bookie/server/journal/view.h"
#include "bookie/server/node/cookies.h"
#include "bookie/server/store/rebuild.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/bookie_metadata.h"
#include "runtime/file.h"

enum { PATH_SIZE = 1024 };

struct rebuilding {
    struct bookie_ledger_scan scan;
    struct bookie_tool *tool;
    struct bookie_rebuild rebuild;
    struct rt_bytes bookie;
    struct bookie_mark marks[BOOKIE_JOURNALS_MAX];
    uint64_t named;                      // ledgers whose metadata name this bookie
    uint64_t extents, ledgers, damages;  // of all shards
    size_t files;
    bool in_limbo;
    struct rt_why why;
};

// IDENTIFYING THE BOOKIE

// Checks the cluster's instance id. Another cluster's metadata would not list the ledgers to fence.
static int cluster_instance_id_check(struct bookie_tool *tool, const struct proto_cookie *cookie) {
    if (!bookie_metadata_get(tool, "/INSTANCEID"))
        return bookie_metadata_is_missing(tool) && !cookie->has_instance
                   ? CLI_OK
                   : bookie_tool_metadata_error(tool, "/INSTANCEID");
    struct rt_bytes there = tool->answer.body.data;
    if (!cookie->has_instance || rt_bytes_equal(there, cookie->instance)) return CLI_OK;
    return bookie_tool_fail(tool, "the bookie belongs to cluster %.*s, and the metadata is of %.*s",
                            (int)cookie->instance.size, (const char *)cookie->instance.data,
                            (int)there.size, (const char *)there.data);
}

static int bookie_id_read_from_cookie(struct rebuilding *r) {
    struct bookie_tool *tool = r->tool;
    struct bookie_cookies cookies;
    int status = CLI_FAILED;
    if (bookie_cookies_open_now(tool->machine, &tool->config, "", &cookies, &r->why))
        bookie_tool_fail(tool, "%s", r->why.text);
    else if (!cookies.dirs[0].has_cookie)
        bookie_tool_fail(tool, "%s has no cookie (current/VERSION), so its bookie is unknown",
                         cookies.dirs[0].path);
    else
        status = cluster_instance_id_check(tool, &cookies.dirs[0].cookie);
    if (!status) r->bookie = rt_arena_copy(&tool->arena, cookies.dirs[0].cookie.bookie);
    bookie_cookies_fini(&cookies);
    return status;
}

// JOURNALS are replayed from their beginning, since it is not known which records were flushed.
// The bookie checks them when it starts.

static int journal_starts_read(struct rebuilding *r) {
    const struct bookie_config *config = &r->tool->shard;
    if (!config->values.journal_write) r->rebuild.flags |= BOOKIE_STORE_AT_RISK;
    for (unsigned i = 0; i < config->journal_count; i++) {
        char path[PATH_SIZE];
        snprintf(path, sizeof(path), "%.1000s/current", config->journal_dirs[i]);
        rt_err err = bookie_journal_begin_now(r->tool->machine, path, &r->marks[i], &r->why);
        if (err) return bookie_tool_fail(r->tool, "%s", r->why.text);
        if (r->marks[i].segment) continue;
        r->rebuild.in_limbo = true;
        r->rebuild.flags |= BOOKIE_STORE_AT_RISK;
        printf("%s has no journal: entries that were not flushed are lost\n", path);
    }
    return CLI_OK;
}

// LEDGERS

static int on_ledger_listed(struct bookie_ledger_scan *scan, int64_t ledger) {
    struct rebuilding *r = rt_container_of(scan, struct rebuilding, scan);
    struct proto_ledger_metadata metadata;
    struct rt_arena arena = {0};
    int status;
    if (bookie_shard_of(&r->tool->rule, ledger) != r->tool->shard_index) return CLI_OK;
    bool is_ours = bookie_ledger_get(r->tool, ledger, &arena, &metadata, &status) &&
                   bookie_ledger_needs(&metadata, r->bookie);
    rt_arena_fini(&arena);
    if (!is_ours) return status;
    r->named++;
    if (bookie_rebuild_ledger_now(&r->rebuild, ledger, &r->why))
        return bookie_tool_fail(r->tool, "%s", r->why.text);
    return CLI_OK;
}

static int index_build(struct rebuilding *r, const char *path) {
    const struct bookie_config *config = &r->tool->shard;
    rt_err err = bookie_rebuild_open_now(r->tool->machine, config->ledger_dirs,
                                         config->ledger_dir_count, path, &r->rebuild, &r->why);
    struct bookie_watermarks watermarks;
    bookie_watermarks_read_now(r->tool->machine, config->index_dir, config->journal_dirs[0],
                               &watermarks);
    if (watermarks.has_store) bookie_rebuild_ends_compare(&r->rebuild, &watermarks.store);
    r->rebuild.in_limbo |= r->rebuild.damages > 0;
    int status = err ? bookie_tool_fail(r->tool, "%s", r->why.text) : journal_starts_read(r);
    if (!status && bookie_rebuild_ledgers_now(&r->rebuild, &r->why))
        status = bookie_tool_fail(r->tool, "%s", r->why.text);
    if (!status) status = bookie_ledgers_scan(r->tool, &r->scan);
    bookie_rebuild_check_demand(&r->rebuild);
    if (!status && bookie_rebuild_finish_now(&r->rebuild, r->marks, config->journal_count, &r->why))
        status = bookie_tool_fail(r->tool, "%s", r->why.text);
    r->extents += r->rebuild.extents;
    r->ledgers += r->rebuild.ledgers;
    r->damages += r->rebuild.damages + r->rebuild.torn_ends;
    r->files += r->rebuild.file_count;
    r->in_limbo |= r->rebuild.in_limbo;
    bookie_rebuild_close_now(&r->rebuild);
    return status;
}

// Keeps the old index as index.old, for an analysis of the failure.
static int index_swap(struct rebuilding *r) {
    struct bookie_tool *tool = r->tool;
    const char *directory = tool->shard.index_dir;
    bool has_old = false;
    if (bookie_rebuild_swap_now(tool->machine, directory, "index.old", &has_old, &r->why) ||
        bookie_watermark_remove_store_now(tool->machine, tool->shard.journal_dirs[0], &r->why))
        return bookie_tool_fail(tool, "%s", r->why.text);
    printf("%s/index is new", directory);
    if (has_old) printf("; the old one is %s/index.old", directory);
    printf("\n");
    return CLI_OK;
}

static int old_index_absence_check(struct bookie_tool *tool) {
    char old[PATH_SIZE];
    bool is_there = false;
    snprintf(old, sizeof(old), "%.1000s/index.old", tool->shard.index_dir);
    rt_err err = rt_path_exists_now(tool->machine, old, &is_there);
    if (err) return bookie_tool_fail(tool, "%s: %s", old, rt_err_text(err));
    return is_there
               ? bookie_tool_fail(tool, "%s exists from an earlier rebuild: remove it first", old)
               : CLI_OK;
}

static const char *new_index_path(struct bookie_tool *tool) {
    return rt_arena_print(&tool->arena, "%s/index.new", tool->shard.index_dir);
}

// No index is replaced before all shards have a new one.
static int run_rebuild(struct bookie_tool *tool) {
    struct rebuilding r = {.scan = {on_ledger_listed}, .tool = tool};
    int status = CLI_OK;
    for (unsigned i = 0; bookie_tool_select_shard(tool, i); i++) {
        if (old_index_absence_check(tool)) status = CLI_FAILED;
    }
    if (!status) status = bookie_id_read_from_cookie(&r);
    for (unsigned i = 0; !status && bookie_tool_select_shard(tool, i); i++)
        status = index_build(&r, new_index_path(tool));
    for (unsigned i = 0; !status && bookie_tool_select_shard(tool, i); i++) status = index_swap(&r);
    if (status) return status;
    printf("%" PRIu64 " extents in %zu ledger files, %" PRIu64 " ledgers, %" PRIu64
           " of them in the metadata; all are fenced\n",
           r.extents, r.files, r.ledgers, r.named);
    if (r.in_limbo)
        printf("%" PRIu64
               " places are damaged: the bookie reports no entry as missing until other "
               "replicas were asked (limbo)\n",
               r.damages);
    printf("after the start, open ledgers with other replicas wait until these were asked\n");
    return CLI_OK;
}

static const struct rt_option options[] = {BOOKIE_FLAGS_METADATA, BOOKIE_FLAGS_DISKS};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_rebuild_index = {
    .cli =
        {.name = "rebuild-index",
         .summary = "Rebuild the index of a stopped bookie from its ledger files.",
         .usage = "[FLAGS]",
         .about =
             "A bookie rebuilds a lost or damaged index when it starts; this does so beforehand.\n"
             "Only the index contains which ledgers are fenced, so every ledger that\n"
             "the bookie has, or that the metadata assigns to it, becomes fenced. Writers\n"
             "replace the bookie in these ledgers. The old index of each shard is kept as\n"
             "index.old, and has to be removed before the next rebuild.\n"
             "Give the bookie's --config, and rebuild one bookie at a time: its open ledgers\n"
             "that have other replicas wait for them, or for accept-loss.",
         .options = &table,
         .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA | BOOKIE_USES_DISKS,
    .run = run_rebuild,
};
