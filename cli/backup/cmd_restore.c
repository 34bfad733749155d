// `geminga restore`: arguments and output. broker/storage/backup/restore.h does the work.
#include <inttypes.h>
#include <stdio.h>

#include "cli/backup/restore_dir.h"
#include "cli/backup/restore_online.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "meta/server/move/marks.h"
#include "meta/server/node/zoo_config.h"
#include "proto/decimal.h"
#include "runtime/config/option_rows.h"
#include "runtime/file.h"
#include "runtime/text/time_text.h"

struct restore_flags {
    char *from, *key_file, *at, *instance, *data_dir, *meta_config;
    bool accepts_missing, only_if_empty;
};

#define AT(member) offsetof(struct restore_flags, member)
static const struct rt_option options[] = {
    TEXT_OPTION("from", AT(from), "",
                "Where the backups are: s3://BUCKET/PREFIX, gs://, azure://, oss://, or the "
                "absolute path of a folder. The brokers read from there, too."),
    TEXT_OPTION("keyFile", AT(key_file), "", "File with the key of the backups."),
    TEXT_OPTION(
        "at", AT(at), "",
        "Take the newest backup that is no later than this time, such as 2026-12-18T17:00:00Z."),
    TEXT_OPTION("instance", AT(instance), "",
                "The instance id of the cluster, if the place has backups of several."),
    TEXT_OPTION("dataDir", AT(data_dir), "", "The empty data directory of a standalone."),
    TEXT_OPTION("metaConfig", AT(meta_config), "",
                "For a cluster: the zoo.cfg of one new metadata server, whose dataDir is empty."),
    BOOL_OPTION("allowMissing", AT(accepts_missing), "false",
                "Restore although entries are missing in the backup. Their readers wait."),
    BOOL_OPTION("ifEmpty", AT(only_if_empty), "false",
                "If the directory has data, do nothing and exit with status 0."),
};
static const struct rt_option_table table = OPTION_TABLE("restore", options);

struct run {
    struct restore_flags flags;
    struct rt_machine *machine;
    struct rt_arena arena;
    struct rt_why why;
    struct meta_zoo_config zoo;
    struct meta_import_options target;
    struct rt_dir_lock *lock;  // of a standalone
    bool is_repeated;          // an earlier restore into the directory has not ended
    struct backup_restore restore;
    struct rt_task task;
    struct rt_latch *fetched;
    rt_err err;
};

// THE TARGET

static rt_err standalone_target_prepare(struct run *run) {
    const char *path = run->flags.data_dir;
    struct rt_dir_listing listing;
    run->target.data_dir = rt_arena_print(&run->arena, "%s/meta", path);
    run->target.node_id = 1;
    rt_err err = rt_dir_create_now(run->machine, path, &run->why);
    if (!err) err = rt_dir_lock_now(run->machine, path, &run->lock, &run->why);
    if (!err) err = rt_dir_list_now(run->machine, path, &listing, &run->why);
    if (err) return err;
    for (size_t i = 0; i < listing.count; i++) {
        if (listing.entries[i].is_dir && strncmp(listing.entries[i].name, "bookie", 6) == 0)
            err = RT_EEXIST;
    }
    rt_dir_listing_fini(&listing);
    return err;
}

static rt_err meta_server_config_load(struct run *run, const struct cli_call *call) {
    const struct rt_config_source source = {.file = run->flags.meta_config,
                                            .environment = call->environment};
    struct rt_config_report report = {0};
    rt_err err = meta_zoo_config_load(run->machine, &source, &run->zoo, &report);
    if (err) cli_print_report("restore", &report);
    rt_config_report_fini(&report);
    run->restore.request_size_max = (size_t)run->zoo.values.frame_size_max;
    run->target = (struct meta_import_options){.data_dir = run->zoo.values.data_dir,
                                               .node_id = run->zoo.node_id,
                                               .members = run->zoo.members,
                                               .member_count = run->zoo.member_count};
    return err ? rt_why_set(&run->why, err, "correct %s", run->flags.meta_config) : RT_OK;
}

// Fails with RT_EEXIST if the data directory holds a finished import. A restore replaces only an
// unfinished one, whereas an import may replace any that no server has used.
static rt_err earlier_import_check(struct run *run) {
    const char *path = run->target.data_dir;
    bool is_imported = false;
    rt_err err =
        meta_mark_exists_now(run->machine, path, META_MARK_IMPORTING, &run->is_repeated, &run->why);
    if (!err)
        err = meta_mark_exists_now(run->machine, path, META_MARK_IMPORTED, &is_imported, &run->why);
    return !err && is_imported && !run->is_repeated ? RT_EEXIST : err;
}

static rt_err target_check(struct run *run, const struct cli_call *call) {
    bool is_standalone = run->flags.data_dir[0];
    rt_err err =
        is_standalone ? standalone_target_prepare(run) : meta_server_config_load(run, call);
    if (!err) err = meta_import_check_now(run->machine, &run->target, &run->why);
    if (!err) err = earlier_import_check(run);
    if (err != RT_EEXIST) return err;
    return rt_why_set(&run->why, err, "%s has data, which a restore never replaces: %s",
                      is_standalone ? run->flags.data_dir : run->target.data_dir,
                      "move it away, or choose an empty directory");
}

// THE BACKUP

static void on_backup_fetched(struct backup_restore *restore, rt_err err) {
    struct run *run = rt_container_of(restore, struct run, restore);
    run->err = err;
    rt_latch_open(run->fetched);
}

static void backup_fetch_begin(struct rt_task *task) {
    backup_restore_fetch(&rt_container_of(task, struct run, task)->restore, rt_loop_current());
}

static rt_err backup_fetch_now(struct run *run) {
    struct backup_restore *restore = &run->restore;
    restore->from = run->flags.from;
    restore->instance = run->flags.instance[0] ? run->flags.instance : NULL;
    restore->accepts_missing = run->flags.accepts_missing;
    restore->done = on_backup_fetched;
    cli_run_and_wait(rt_machine_loop(run->machine, 0), &run->task, backup_fetch_begin,
                     &run->fetched);
    run->why = restore->why;
    return run->err;
}

// Marks the data directory as importing, then fetches. If the command is killed, the mark keeps a
// server from starting with no data.
static rt_err dir_mark_and_fetch_now(struct run *run) {
    const char *mark = rt_arena_print(&run->arena, "%s/" META_MARK_IMPORTING, run->target.data_dir);
    rt_err err = rt_dir_create_now(run->machine, mark, &run->why);
    if (!err) err = backup_fetch_now(run);
    if (err && !run->is_repeated) RT_IGNORE(rt_path_remove_now(run->machine, mark));  // may stay
    return err;
}

static void backup_print(const struct backup_restore *restore) {
    char time[RT_TIME_TEXT_SIZE];
    if (restore->unheld.text[0])
        pulsar_complain(
            "restore", "warning: nothing keeps the backup from being pruned while it is needed: %s",
            restore->unheld.text);
    if (restore->incomplete_ledgers)
        pulsar_complain("restore", "warning: %zu ledgers lack entries",
                        restore->incomplete_ledgers);
    printf("writing the metadata of cluster %s as of %s\n", restore->manifest.cluster,
           rt_time_print(restore->manifest.cut_ms, time));
    fflush(stdout);
}

static void result_print(const struct run *run) {
    const struct backup_restored *restored = &run->restore.restored;
    struct rt_buf size = {0};
    for (struct rt_bytes rest = rt_buf_bytes(&run->restore.losses); rest.size;) {
        const struct rt_bytes line = proto_text_take(&rest, '\n');
        pulsar_complain("restore", "warning: %.*s", (int)line.size, (const char *)line.data);
    }
    status_size_print((double)restored->bytes, &size);
    printf("restored %" PRIu64 " ledgers with %.*s; the new instance id is %s\n", restored->ledgers,
           (int)size.size, (const char *)size.data, restored->new_instance);
    rt_buf_fini(&size);
    if (run->target.member_count > 1)
        printf("Start this metadata server, and the others with db.autocreate=false.\n");
    printf(
        "Start %s. Messages are read from the backup until they\n"
        "have been copied: `geminga restore status` shows how far that is.\n"
        "The cluster is a copy until `geminga restore adopt`.\n",
        run->lock ? "the standalone with this --data-dir" : "empty bookies, and the brokers");
}

static int restore_run(struct run *run, const struct cli_call *call) {
    rt_err err = target_check(run, call);
    if (err == RT_EEXIST && run->flags.only_if_empty) {
        printf("the directory has data; nothing was restored\n");
        return CLI_OK;
    }
    if (!err)
        err = backup_key_read_now(run->machine, run->flags.key_file, &run->restore.key, &run->why);
    if (!err) err = dir_mark_and_fetch_now(run);
    if (!err) backup_print(&run->restore);
    if (!err) err = restore_dir_write_now(run->machine, &run->restore, run->target, &run->why);
    if (err)
        pulsar_complain("restore", "%s", run->why.text);
    else
        result_print(run);
    return err ? CLI_FAILED : CLI_OK;
}

// ARGUMENTS

static rt_err flags_check(struct run *run) {
    const struct restore_flags *flags = &run->flags;
    struct backup_place place;
    if (!flags->from[0] || !flags->key_file[0])
        return rt_why_set(&run->why, RT_EINVAL, "give --from and --key-file; --help says more");
    if (!flags->data_dir[0] == !flags->meta_config[0])
        return rt_why_set(&run->why, RT_EINVAL,
                          "give either --data-dir for a standalone, or --meta-config with the "
                          "zoo.cfg of a new metadata server");
    if (flags->at[0] &&
        (rt_time_parse(rt_bytes_of(flags->at), &run->restore.at_ms) || !run->restore.at_ms))
        return rt_why_set(&run->why, RT_EINVAL, "--at is a time such as 2026-12-18T17:00:00Z");
    rt_err err = backup_place_parse(flags->from, &run->arena, &place, &run->why);
    return err ? rt_why_prefix(&run->why, err, "--from") : RT_OK;
}

static int run_restore(const struct cli_call *call) {
    const struct rt_real_options machine = {.loop_count = 1, .worker_count = 1};
    const struct rt_config_source source = {
        .environment = call->environment, .argc = call->argc, .argv = call->argv};
    struct rt_config_report report = {0};
    struct run *run = RT_NEW(struct run);
    int status = CLI_USAGE;
    if (rt_config_load(&table, &run->flags, &source, &report, NULL, NULL)) {
        cli_print_report("restore", &report);
    } else if (flags_check(run)) {
        pulsar_complain("restore", "%s", run->why.text);
    } else if (rt_real_open(&machine, &run->machine, &run->why)) {
        pulsar_complain("restore", "%s", run->why.text);
        status = CLI_FAILED;
    } else {
        rt_real_start(run->machine);
        status = restore_run(run, call);
        if (run->lock) rt_dir_unlock(run->lock);
        if (run->flags.meta_config[0]) meta_zoo_config_fini(&run->zoo);
        rt_real_close(run->machine);
    }
    backup_restore_fini(&run->restore);
    rt_config_fini(&table, &run->flags);
    rt_config_report_fini(&report);
    rt_arena_fini(&run->arena);
    rt_free(run);
    return status;
}

static const struct cli_command *const parts[] = {&restore_command_status, &restore_command_adopt,
                                                  &restore_command_finish, &restore_command_topics};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_restore = {
    .name = "restore",
    .summary = "Make a new standalone or cluster from a backup.",
    .usage = "--from URL --key-file FILE (--data-dir DIR | --meta-config ZOO.CFG) [FLAGS]",
    .about =
        "Writes the metadata into an empty directory, before any server starts. The servers then\n"
        "serve at once, and copy the messages from the backup in the background. Credentials for\n"
        "a bucket come from the environment, here and in the brokers. Repeat a command that was\n"
        "interrupted.",
    .options = &table,
    .run = run_restore,
    .parts = parts,
    .part_count = &part_count,
};
