#include "bookie/server/store/salvage.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/store/rebuild.h"
#include "runtime/log.h"

enum { PATH_SIZE = 1024, CACHE_BYTES = 8 << 20 };

static const char *path_in(const struct bookie_store_options *options, const char *name,
                           char path[static PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.990s/%.30s", options->index_dir, name);
    return path;
}

static void dropped_extent_log(struct bookie_rebuild *rebuild,
                               const struct bookie_location *location) {
    enum { LINES_MAX = 100 };
    if (rebuild->dropped > LINES_MAX) return;
    rt_log_warn("store",
                "entries are damaged or missing file=%016" PRIx64 " ledger=%" PRId64
                " first=%" PRId64 " last=%" PRId64,
                location->file, location->ledger, location->first, location->last);
}

static rt_err rebuild_open(struct rt_machine *machine, const struct bookie_store_options *options,
                           struct bookie_salvage *salvage, struct bookie_rebuild *rebuild,
                           struct rt_why *why) {
    char path[PATH_SIZE];
    struct bookie_state state;
    struct rt_kv *old = NULL;
    uint64_t commit = 0;
    rt_err err =
        bookie_index_open_now(machine, path_in(options, "index", path), CACHE_BYTES, &old, why);
    if (err) old = NULL;
    if (!err)
        err = bookie_index_check_now(old, options->watermark, UINT64_MAX, &state, &commit, why);
    salvage->is_rebuilt = err == RT_ENOTFOUND || err == RT_ECORRUPT || err == RT_EIO;
    path_in(options, "index.new", path);
    if (!err)
        err = bookie_rebuild_resume_now(machine, options->ledger_dirs, options->ledger_dir_count,
                                        old, path, rebuild, why);
    if (old) rt_kv_close_now(old);
    if (!salvage->is_rebuilt) return err;
    rt_log_warn("store", "rebuilding the index, which reads all ledger files directory=%s",
                options->index_dir);
    err = bookie_rebuild_open_now(machine, options->ledger_dirs, options->ledger_dir_count, path,
                                  rebuild, why);
    // If no file header was readable, takes the owner id from the watermark. The headers may become
    // readable later, and their owner id must then match.
    if (!rebuild->has_owner && rebuild->file_count > 0 && options->watermark)
        rebuild->state.owner = options->watermark->owner;
    memcpy(rebuild->state.marks, salvage->journal_begins, sizeof(rebuild->state.marks));
    if (salvage->was_at_risk) rebuild->flags = BOOKIE_STORE_AT_RISK;
    return err;
}

static rt_err index_rebuild(struct rt_machine *machine, const struct bookie_store_options *options,
                            struct bookie_salvage *salvage, struct rt_why *why) {
    struct bookie_rebuild rebuild = {0};
    rt_err err = rebuild_open(machine, options, salvage, &rebuild, why);
    bookie_rebuild_ends_compare(&rebuild, options->watermark);
    rebuild.in_limbo = false;  // the loss check knows which ledgers need that
    rebuild.verifies = salvage->verifies && !salvage->is_rebuilt;
    rebuild.omits_unproven = !salvage->verifies;
    rebuild.on_dropped = dropped_extent_log;
    if (!err) err = bookie_rebuild_ledgers_now(&rebuild, why);
    salvage->extents = rebuild.extents;
    salvage->dropped = rebuild.dropped;
    salvage->damages = rebuild.damages;
    if (!err && salvage->refuses_loss && (rebuild.dropped || rebuild.damages)) err = RT_EREFUSED;
    bookie_rebuild_check_demand(&rebuild);
    if (!err)
        err = bookie_rebuild_finish_now(&rebuild, rebuild.state.marks, options->journal_count, why);
    bookie_rebuild_close_now(&rebuild);
    return err;
}

rt_err bookie_store_salvage_now(struct rt_machine *machine,
                                const struct bookie_store_options *options,
                                struct bookie_salvage *salvage, struct rt_why *why) {
    char path[PATH_SIZE];
    bool has_old = false;
    rt_err err = index_rebuild(machine, options, salvage, why);
    // An error in removing the unused index is harmless: the next attempt removes it.
    if (err) RT_IGNORE(rt_path_remove_tree_now(machine, path_in(options, "index.new", path)));
    if (err) return err;
    err = rt_path_remove_tree_now(machine, path_in(options, "index.damaged", path));
    if (err) return rt_why_set(why, err, "removing %s: %s", path, rt_err_text(err));
    return bookie_rebuild_swap_now(machine, options->index_dir, "index.damaged", &has_old, why);
}
