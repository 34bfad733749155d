#include "meta/server/move/import.h"

#include <inttypes.h>

#include "meta/server/log/manifest.h"
#include "meta/server/move/import_internal.h"
#include "meta/server/move/marks.h"
#include "runtime/log.h"
#include "runtime/mem.h"

#define STOP_NAME "STOP"  // this file in the copy's directory ends a process that follows

// OPENING AND CLOSING

// The target is checked again under the lock: another import may have ended in the meantime.
static rt_err directory_open(struct meta_import *import, struct rt_why *why) {
    const char *directory = import->copy.directory;
    rt_err err = import_target_check_now(import, why);
    if (!err) err = rt_dir_create_now(import->machine, directory, why);
    if (!err) err = rt_dir_lock_now(import->machine, directory, &import->lock, why);
    if (!err) err = import_target_check_now(import, why);
    if (err) return err;
    const char *stop = rt_arena_print(&import->arena, "%s/" STOP_NAME, directory);
    err = rt_path_remove_tree_now(import->machine, stop);
    return err ? rt_why_set(why, err, "cannot remove %s: %s", stop, rt_err_text(err)) : RT_OK;
}

rt_err meta_import_check_now(struct rt_machine *machine, const struct meta_import_options *options,
                             struct rt_why *why) {
    struct meta_import import = {.machine = machine, .options = *options};
    return import_target_check_now(&import, why);
}

rt_err meta_import_open_now(struct rt_machine *machine, const struct meta_import_options *options,
                            struct meta_import **opened, struct rt_why *why) {
    struct meta_import *import = RT_NEW(struct meta_import);
    import->machine = import->copy.machine = machine;
    import->options = *options;
    import->copy.directory =
        options->rehearsal_dir
            ? options->rehearsal_dir
            : rt_arena_print(&import->arena, "%s/" META_MARK_IMPORTING, options->data_dir);
    rt_err err = directory_open(import, why);
    if (err) {
        meta_import_close_now(import);
        return err;
    }
    meta_copy_resume_now(&import->copy);
    *opened = import;
    return RT_OK;
}

void meta_import_close_now(struct meta_import *import) {
    struct rt_why why = {{0}};
    const char *rehearsal = import->options.rehearsal_dir;
    bool keeps = import->copy.store && !import->is_sealed && !rehearsal;
    if (keeps && meta_copy_save_now(&import->copy, &why))
        rt_log_warn("import", "the next import has to begin again reason=\"%s\"", why.text);
    meta_copy_close_now(&import->copy);
    if (import->source_lock) rt_dir_unlock(import->source_lock);
    if (import->lock) rt_dir_unlock(import->lock);
    if (import->lock && rehearsal && rt_path_remove_tree_now(import->machine, rehearsal))
        rt_log_warn("import", "the copy could not be removed path=%s", rehearsal);
    rt_buf_fini(&import->ends);
    rt_arena_fini(&import->arena);
    rt_free(import);
}

// FOLLOWING

rt_err meta_import_follow_now(struct meta_import *import, int64_t *zxid, struct rt_why *why) {
    struct meta_zk_files files;
    struct rt_arena arena = {0};
    bool must_stop = false;
    rt_err err =
        meta_mark_exists_now(import->machine, import->copy.directory, STOP_NAME, &must_stop, why);
    if (!err && must_stop) return RT_ECANCELED;
    if (!err)
        err = meta_zk_files_list_now(import->machine, import->options.sources, &arena, &files, why);
    if (!err) err = meta_copy_catch_up_now(&import->copy, &files, false, why);
    rt_arena_fini(&arena);
    *zxid = import->copy.state.zxid;
    return err;
}

rt_err meta_import_interrupt_now(struct rt_machine *machine, const char *data_dir,
                                 struct rt_why *why) {
    char *path = meta_path(data_dir, META_MARK_IMPORTING "/" STOP_NAME);
    rt_err err = meta_file_write_now(machine, path, RT_BYTES_LITERAL("\n"));
    if (err == RT_EEXIST || err == RT_ENOTFOUND) err = RT_OK;  // asked before, or has ended
    if (err) rt_why_write(why, "%s: %s", path, rt_err_text(err));
    rt_free(path);
    return err;
}

// FINISHING

bool meta_import_is_standalone_now(struct rt_machine *machine, const char *directory) {
    bool exists = false;
    return !meta_mark_exists_now(machine, directory, "CURRENT", &exists, NULL) && exists;
}

// Takes RocksDB's lock to make sure that the standalone is stopped. A dry run does not, since that
// writes to the file LOCK.
static rt_err standalone_copy(struct meta_import *import, struct rt_why *why) {
    import->source = import->options.sources[0].data_dir;
    if (import->options.source_count > 1)
        return rt_why_set(why, RT_EINVAL, "%s is of a Pulsar standalone: give no other --from",
                          import->source);
    if (!import->options.rehearsal_dir) {
        rt_err err = rt_dir_lock_now(import->machine, import->source, &import->source_lock, why);
        if (err == RT_ELOCKED)
            return rt_why_set(why, RT_EBUSY, "Pulsar still runs on %s: stop it", import->source);
        if (err) return err;
    }
    return meta_copy_standalone_now(&import->copy, import->source, why);
}

static rt_err copy_finish_from_source(struct meta_import *import, struct rt_why *why) {
    if (import->options.tree) return import_given_tree_now(import, why);
    if (meta_import_is_standalone_now(import->machine, import->options.sources[0].data_dir))
        return standalone_copy(import, why);
    return import_choose_now(import, why);
}

static rt_err zxid_and_digest_check(const struct meta_import *import, struct rt_why *why) {
    const struct meta_copy_state *state = &import->copy.state;
    if (state->zxid < import->options.zxid_min)
        return rt_why_set(why, RT_EINVAL,
                          "%s ends at 0x%" PRIx64
                          ", before --min-zxid: a log file is missing, or "
                          "these are old files",
                          import->source, (uint64_t)state->zxid);
    if (state->verdict != META_DIGEST_DIFFERENT || import->options.ignores_digest) return RT_OK;
    return rt_why_set(why, RT_ECORRUPT,
                      "the copy of %s has not the digest that ZooKeeper has noted: transactions "
                      "are missing, or the files of several servers are mixed. If ZooKeeper itself "
                      "reports digest mismatches, --ignore-digest accepts the copy",
                      import->source);
}

static rt_err zookeeper_unchanged_check(const struct meta_import *import, struct rt_why *why) {
    struct rt_why reason = {{0}};
    rt_err err = meta_mark_ends_check_now(import->machine, rt_buf_bytes(&import->ends), &reason);
    if (!err) return RT_OK;
    return rt_why_set(why, err, "%s; stop all its servers and repeat the import", reason.text);
}

rt_err meta_import_finish_now(struct meta_import *import, struct meta_import_result *result,
                              struct rt_why *why) {
    struct meta_copy *copy = &import->copy;
    struct raft_config config;
    bool is_rehearsal = import->options.rehearsal_dir != NULL;
    *result = (struct meta_import_result){0};
    rt_err err = copy_finish_from_source(import, why);
    if (!err) err = zxid_and_digest_check(import, why);
    if (!err) err = meta_copy_check_now(copy, &result->highest_ledger, why);
    if (!err && !is_rehearsal) err = zookeeper_unchanged_check(import, why);
    if (!err) err = import_seal_now(import, &config, why);
    if (err) return err;
    result->source = import->source;
    result->zxid = copy->state.zxid;
    result->replayed = copy->replayed;
    result->is_verified = copy->state.verdict == META_DIGEST_EQUAL;
    result->sessions = meta_store_session_count(copy->store);
    result->totals = meta_store_totals(copy->store);
    return is_rehearsal ? RT_OK : import_target_write_now(import, &config, why);
}
