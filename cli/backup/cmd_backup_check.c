// `geminga backup list` and `geminga backup verify`. Both read the backup location, and with --from
// need no cluster.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/backup/fetch.h"
#include "broker/backup/verify.h"
#include "cli/admin/admin_session.h"
#include "cli/backup/backup_parts.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "runtime/config/option_rows.h"
#include "runtime/text/time_text.h"

// The listing has a short timeout, so that a wrong backup location shows quickly.
enum { PROGRESS_S = 2, LISTING_TIMEOUT_MS = 2000 };

struct check_flags {
    struct admin_access access;
    char *from, *instance, *key_file, *at;
    bool takes_all;
};

#define AT(member) offsetof(struct check_flags, member)
static const struct rt_option options[] = {
    ADMIN_ACCESS_OPTIONS,
    TEXT_OPTION("from", AT(from), "",
                "Where the backups are: s3://BUCKET/PREFIX, gs://, azure://, oss://, or the "
                "absolute path of a folder. Without it: the cluster's geminga.backupUrl. "
                "Credentials come from the environment."),
    TEXT_OPTION("instance", AT(instance), "", "Only the cluster with this instance id."),
    TEXT_OPTION("keyFile", AT(key_file), "", "File with the key of the backups."),
    TEXT_OPTION(
        "at", AT(at), "",
        "Take the newest backup that is no later than this time, such as 2026-12-18T17:00:00Z."),
    BOOL_OPTION("all", AT(takes_all), "false", "Check all backups, not only the newest."),
};
enum { OPTIONS = sizeof(options) / sizeof(options[0]), ONLY_OF_VERIFY = 3 };
static const struct rt_option_table list_table = {
    .name = "backup", .options = options, .count = OPTIONS - ONLY_OF_VERIFY};
static const struct rt_option_table verify_table = {
    .name = "backup", .options = options, .count = OPTIONS};

struct check {
    const char *command;
    struct check_flags flags;
    bool verifies;
    uint64_t at_ms;
    struct backup_key key;
    struct rt_arena arena;
    struct rt_buf size;
    struct backup_place place, quick;  // `quick` is for the listing
    struct backup_listing listing;
    size_t left;          // manifests that were not looked at; the newest comes first
    const char *checked;  // the instance of the backup that was checked last
    struct backup_fetch fetch;
    struct backup_verify verify;
    struct rt_timer progress;
    struct rt_task task;
    struct rt_latch *ended;
    int status;
};

static const char *size_text(struct check *self, uint64_t bytes) {
    rt_buf_clear(&self->size);
    status_size_print((double)bytes, &self->size);
    return rt_arena_text(&self->arena, rt_buf_bytes(&self->size));
}

static void error_report(struct check *self, const char *text) {
    pulsar_complain(self->command, "%s", text);
    self->status = CLI_FAILED;
}

static void on_store_closed(struct rt_task *task) {
    rt_latch_open(rt_container_of(task, struct check, task)->ended);
}

static void on_listing_store_closed(struct rt_task *task) {
    rt_task_init(task, on_store_closed, "backup.store_closed");
    object_store_close(rt_container_of(task, struct check, task)->place.store, task);
}

static void stores_close(struct check *self) {
    rt_task_init(&self->task, on_listing_store_closed, "backup.store_closed");
    object_store_close(self->quick.store, &self->task);
}

// VERIFYING

static void next_manifest_load(struct check *self);

static void on_damage(struct backup_verify *verify, const char *key, const char *reason) {
    (void)verify;
    printf("%s: %s\n", key, reason);
}

static void progress_fire(struct rt_timer *timer) {
    struct check *self = rt_container_of(timer, struct check, progress);
    fprintf(stderr, "checking: %s of %s\n", size_text(self, self->verify.checked_bytes),
            size_text(self, self->verify.total_bytes));
    rt_timer_after(timer, PROGRESS_S * RT_NS_PER_S);
}

static void on_verified(struct backup_verify *verify, rt_err err) {
    struct check *self = rt_container_of(verify, struct check, verify);
    char time[RT_TIME_TEXT_SIZE];
    const char *name =
        rt_arena_print(&self->arena, "the backup of %s of cluster %s",
                       rt_time_print(verify->manifest->cut_ms, time), verify->manifest->instance);
    rt_timer_cancel(&self->progress);
    if (!err)
        printf("%s is whole: %zu ledgers, %" PRIu64 " entries, %s, %" PRIu64 " metadata records\n",
               name, verify->manifest->ledger_count, verify->entries,
               size_text(self, verify->checked_bytes), verify->nodes);
    fflush(stdout);
    if (err)
        error_report(self, rt_arena_print(&self->arena, "%s: %s%s", name, verify->why.text,
                                          verify->damaged_objects
                                              ? "; delete them, and the next backup is whole"
                                              : ""));
    next_manifest_load(self);
}

static void verify_start(struct check *self) {
    self->checked = self->fetch.object->instance;
    self->verify = (struct backup_verify){.place = &self->place,
                                          .manifest = &self->fetch.manifest,
                                          .damaged = on_damage,
                                          .done = on_verified};
    rt_timer_after(&self->progress, PROGRESS_S * RT_NS_PER_S);
    backup_verify_start(&self->verify);
}

// LISTING

static void row_print(struct check *self) {
    const struct backup_manifest *manifest = &self->fetch.manifest;
    char time[RT_TIME_TEXT_SIZE];
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->ledger_count; i++)
        bytes += (uint64_t)manifest->ledgers[i].length;
    printf("%-24s  %8zu  %10s  %10s  %-36s  %s%s\n", rt_time_print(manifest->cut_ms, time),
           manifest->ledger_count, size_text(self, bytes),
           size_text(self, manifest->uploaded_bytes + manifest->snapshot_size), manifest->instance,
           manifest->cluster, manifest->last_whole == manifest->id ? "" : "  (incomplete)");
}

// A manifest that has vanished was pruned meanwhile.
static void on_manifest_fetched(struct backup_fetch *fetch, rt_err err) {
    struct check *self = rt_container_of(fetch, struct check, fetch);
    if (err && err != RT_ENOTFOUND) error_report(self, fetch->why.text);
    if (!err && !self->verifies) row_print(self);
    if (!err && self->verifies && fetch->manifest.cut_ms <= self->at_ms) return verify_start(self);
    next_manifest_load(self);
}

static void next_manifest_load(struct check *self) {
    while (self->left > 0) {
        const struct backup_object *object = &self->listing.objects[--self->left];
        if (self->checked && !self->flags.takes_all && strcmp(self->checked, object->instance) == 0)
            continue;
        self->fetch.object = object;
        self->fetch.key = self->verifies ? &self->key : NULL;
        self->fetch.done = on_manifest_fetched;
        return backup_fetch(&self->place, &self->fetch);
    }
    if (self->verifies && !self->checked && !self->status)
        error_report(self, "there is no such backup");
    stores_close(self);
}

static int number_compare(const void *one, const void *other) {
    const struct backup_object *a = one, *b = other;
    return (a->number > b->number) - (a->number < b->number);
}

// Sorts a copy of the listing by backup number, which is a time. `verify` needs the original, which
// is sorted by instance.
static void listing_sort(struct check *self) {
    const size_t count = self->listing.count;
    struct backup_object *objects = rt_arena_zero(&self->arena, count + 1, sizeof(*objects));
    for (size_t i = 0; i < count; i++) objects[i] = self->listing.objects[i];
    qsort(objects, count, sizeof(*objects), number_compare);
    self->listing.objects = objects;
}

static void on_backups_listed(struct backup_listing *listing, rt_err err) {
    struct check *self = rt_container_of(listing, struct check, listing);
    if (err) error_report(self, listing->list.why.text);
    if (!err && !self->verifies)
        printf("%-24s  %8s  %10s  %10s  %-36s  %s\n", "TIME", "LEDGERS", "SIZE", "UPLOADED",
               "INSTANCE", "CLUSTER");
    if (!self->verifies) listing_sort(self);
    self->left = listing->count;
    next_manifest_load(self);
}

static void check_begin(struct rt_task *task) {
    struct check *self = rt_container_of(task, struct check, task);
    struct rt_why why = {{0}};
    rt_timer_init(&self->progress, rt_loop_current(), progress_fire, "backup.progress");
    if (object_store_open(rt_loop_current(), &self->place.settings, &self->place.store, &why)) {
        error_report(self, why.text);
        return rt_latch_open(self->ended);
    }
    self->quick = self->place;
    self->quick.settings.wait_timeout_ms = LISTING_TIMEOUT_MS;
    if (object_store_open(rt_loop_current(), &self->quick.settings, &self->quick.store, &why))
        rt_panic("a store opens only once: %s", why.text);
    self->listing =
        (struct backup_listing){.kind = BACKUP_MANIFESTS,
                                .instance = self->flags.instance[0] ? self->flags.instance : NULL,
                                .arena = &self->arena,
                                .done = on_backups_listed};
    backup_list(&self->quick, &self->listing);
}

// ARGUMENTS

static rt_err flags_check(struct check *self, struct rt_why *why) {
    const struct check_flags *flags = &self->flags;
    if (self->verifies && !flags->key_file[0]) return rt_why_set(why, RT_EINVAL, "give --key-file");
    if (flags->instance[0] && !backup_instance_is_valid(flags->instance))
        return rt_why_set(why, RT_EINVAL, "--instance is an id as `geminga backup list` shows it");
    if (self->verifies && flags->at[0] && rt_time_parse(rt_bytes_of(flags->at), &self->at_ms))
        return rt_why_set(why, RT_EINVAL, "--at is a time such as 2026-12-18T17:00:00Z");
    if (!flags->from[0]) return RT_OK;
    rt_err err = backup_place_parse(flags->from, &self->arena, &self->place, why);
    return err ? rt_why_prefix(why, err, "--from") : RT_OK;
}

// Asks the cluster for the location of its backups. Returns an exit status, after printing any
// error.
static int backup_url_fetch(struct check *self) {
    struct admin_session session;
    struct rt_why why = {"the cluster names no geminga.backupUrl"};
    const int status = admin_session_open(&session, self->command, &self->flags.access);
    if (status) return status;
    json_t *answer = admin_get(&session, "backups", true);
    const char *url = rt_json_text_of(answer, "url");
    const bool is_known = *url && !backup_place_parse(url, &self->arena, &self->place, &why);
    if (is_known)
        fprintf(stderr, "the cluster's backups are in %s\n", url);
    else
        pulsar_complain(self->command, "%s; give --from",
                        answer ? why.text : "the cluster has not told its place");
    json_decref(answer);
    admin_session_close(&session);
    return is_known ? CLI_OK : CLI_FAILED;
}

static void list_or_verify_now(struct check *self) {
    const struct rt_real_options real = {.loop_count = 1, .worker_count = 1};
    struct rt_machine *machine;
    struct rt_why why = {{0}};
    if (rt_real_open(&real, &machine, &why)) return error_report(self, why.text);
    rt_real_start(machine);
    if (self->verifies && backup_key_read_now(machine, self->flags.key_file, &self->key, &why)) {
        error_report(self, why.text);
    } else {
        cli_run_and_wait(rt_machine_loop(machine, 0), &self->task, check_begin, &self->ended);
    }
    rt_real_close(machine);
}

static int run_check(const struct cli_call *call) {
    struct rt_why why = {{0}};
    struct check *self = RT_NEW(struct check);
    self->verifies = call->command->options == &verify_table;
    self->command = self->verifies ? "backup verify" : "backup list";
    self->at_ms = UINT64_MAX;
    self->status = pulsar_config_load(call, self->command, &self->flags, NULL, NULL);
    const bool is_loaded = self->status == CLI_OK;
    if (is_loaded && flags_check(self, &why)) {
        pulsar_complain(self->command, "%s", why.text);
        self->status = CLI_USAGE;
    }
    if (!self->status && !self->flags.from[0]) self->status = backup_url_fetch(self);
    if (!self->status) list_or_verify_now(self);
    int status = self->status;
    if (is_loaded) rt_config_fini(call->command->options, &self->flags);
    rt_arena_fini(&self->fetch.arena);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->size);
    rt_free(self);
    return status;
}

const struct cli_command backup_command_list = {
    .name = "list",
    .summary = "List the backups in a bucket or folder, newest first.",
    .usage = "[--from URL] [FLAGS]",
    .about = "`geminga restore --at` takes the times of this list.",
    .options = &list_table,
    .run = run_check,
};

const struct cli_command backup_command_verify = {
    .name = "verify",
    .summary = "Read all of a backup, and check its checksums and its key.",
    .usage = "[--from URL] --key-file FILE [FLAGS]",
    .about =
        "Checks the newest backup of each cluster in the place, and names the objects that are\n"
        "missing or damaged. The exit status is then 1.",
    .options = &verify_table,
    .run = run_check,
};
