// `geminga region export`: saves what a fenced cluster stores beyond the fork, the cut at which its
// standby was promoted. README.md has the layout of the folder.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/region/export.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/suffix.h"

enum { FLUSH_BYTES = 1 << 20, STEM_MAX = 150, STEM_HASH_BYTES = 10 };

#define GAPS_FILE "not-exported.txt"

static const char *const folders[EXPORT_KINDS] = {"messages", "uncommitted", "aborted", "delayed",
                                                  "older"};

// FILES

static const char *path_of(struct export *self, const char *folder, const char *name) {
    return rt_arena_print(&self->run->arena, "%s/%s/%s", self->run->flags.to, folder, name);
}

// Returns whether the export goes on.
static bool write_result_check(struct export *self, rt_err err, const char *path) {
    if (err && !self->has_failed)
        pulsar_complain("region export", "writing %s: %s", path, rt_err_text(err));
    self->has_failed |= err != RT_OK;
    return !self->has_failed;
}

static void file_remove(struct export *self, const char *path) {
    const rt_err err = rt_path_remove_now(self->run->session.machine, path);
    write_result_check(self, err == RT_ENOTFOUND ? RT_OK : err, path);
}

static const char *partial_file_path(struct export *self, enum export_kind kind) {
    return path_of(self, ".", rt_arena_print(&self->run->arena, ".%s.partial", folders[kind]));
}

static void draft_open(struct export *self, struct export_file *draft, const char *path) {
    const unsigned flags = RT_FILE_READ | RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_SECRET;
    struct rt_why why;
    file_remove(self, path);
    write_result_check(
        self, rt_file_open_now(self->run->session.machine, path, flags, &draft->file, &why), path);
}

static void draft_flush(struct export *self, struct export_file *draft) {
    if (!self->has_failed && draft->pending.size)
        write_result_check(
            self, rt_file_write_now(draft->file, draft->size, rt_buf_bytes(&draft->pending)),
            rt_file_path(draft->file));
    draft->size += draft->pending.size;
    rt_buf_clear(&draft->pending);
}

static void draft_close(struct export_file *draft) {
    if (draft->file) rt_file_close_now(draft->file);
    rt_buf_fini(&draft->pending);
    *draft = (struct export_file){0};
}

static void partial_file_flush(struct export *self, enum export_kind kind) {
    struct export_file *draft = &self->files[kind];
    if (!draft->file && !self->has_failed) draft_open(self, draft, partial_file_path(self, kind));
    draft_flush(self, draft);
}

uint64_t export_spill_append(struct export *self, struct rt_bytes bytes) {
    struct export_file *spill = &self->spill;
    const uint64_t offset = spill->size + spill->pending.size;
    if (!spill->file && !self->has_failed) {
        const char *path = path_of(self, ".", ".spill");
        draft_open(self, spill, path);
        file_remove(self, path);
    }
    rt_buf_append(&spill->pending, bytes);
    if (spill->pending.size >= FLUSH_BYTES) draft_flush(self, spill);
    return offset;
}

bool export_spill_read(struct export *self, uint64_t offset, size_t size, struct rt_buf *out) {
    struct export_file *spill = &self->spill;
    draft_flush(self, spill);
    if (self->has_failed) return false;
    rt_buf_clear(out);
    rt_buf_reserve(out, size);
    const rt_err err = rt_file_read_now(spill->file, offset, out->data, size, &out->size);
    return write_result_check(self, !err && out->size < size ? RT_ECORRUPT : err,
                              rt_file_path(spill->file));
}

void export_line_append(struct export *self, enum export_kind kind, struct rt_bytes line) {
    struct export_file *draft = &self->files[kind];
    rt_buf_append(&draft->pending, line);
    rt_buf_append(&draft->pending, RT_BYTES_LITERAL("\n"));
    draft->lines++;
    if (draft->pending.size >= FLUSH_BYTES) partial_file_flush(self, kind);
}

static void partial_file_commit(struct export *self, enum export_kind kind, const char *folder,
                                const char *name) {
    struct rt_machine *machine = self->run->session.machine;
    struct export_file *draft = &self->files[kind];
    const char *parent = path_of(self, folder, ""), *path = path_of(self, folder, name);
    struct rt_why why;
    partial_file_flush(self, kind);
    if (!self->has_failed && write_result_check(self, rt_file_sync_now(draft->file), path) &&
        write_result_check(self, rt_dir_create_now(machine, parent, &why), parent) &&
        write_result_check(self, rt_path_rename_now(machine, partial_file_path(self, kind), path),
                           path))
        write_result_check(self, rt_dir_sync_now(machine, parent), parent);
    draft_close(draft);
}

static void text_save(struct export *self, const char *name, struct rt_bytes text) {
    rt_buf_append(&self->files[EXPORT_MESSAGES].pending, text);
    partial_file_commit(self, EXPORT_MESSAGES, ".", name);
}

// Returns TENANT.NAMESPACE.TOPIC. A name that is long, or has other characters than lower-case
// letters, digits, - and _, is simplified and gets a hash, so no two topics share a file on any
// file system.
static const char *topic_file_stem(struct rt_bytes name, struct rt_arena *arena) {
    char stem[STEM_MAX + 2 * STEM_HASH_BYTES + 2] = "";
    uint8_t digest[RT_SHA256_SIZE];
    const size_t size = name.size < STEM_MAX ? name.size : STEM_MAX;
    bool is_plain = size == name.size;
    for (size_t i = 0; i < size; i++) {
        const char c = (char)name.data[i];
        const bool is_kept = c && strchr("abcdefghijklmnopqrstuvwxyz0123456789-_", c);
        stem[i] = is_kept || (c >= 'A' && c <= 'Z') ? c : c == '/' ? '.' : '_';
        is_plain &= is_kept || c == '/';
    }
    rt_sha256_of(name, digest);
    if (!is_plain) stem[size] = '+';
    for (size_t i = 0; !is_plain && i < STEM_HASH_BYTES; i++)
        snprintf(stem + size + 1 + 2 * i, 3, "%02x", digest[i]);
    return rt_arena_text(arena, rt_bytes_of(stem));
}

// Refuses a folder unless it is empty or holds an export of this fork. An earlier fork's export may
// be the only copy of its messages.
static bool export_folder_claim(struct export *self, const json_t *plan) {
    struct rt_machine *machine = self->run->session.machine;
    const char *to = self->run->flags.to;
    const char *mark = rt_arena_print(&self->run->arena, "fork-%" PRId64 "-%" PRId64 ".txt",
                                      (int64_t)json_integer_value(json_object_get(plan, "epoch")),
                                      (int64_t)json_integer_value(json_object_get(plan, "forkMs")));
    struct rt_dir_listing listing;
    struct rt_why why;
    if (!write_result_check(self, rt_dir_create_now(machine, to, &why), to) ||
        !write_result_check(self, rt_dir_list_now(machine, to, &listing, &why), to))
        return false;
    bool is_own = false, has_others = false;
    for (size_t i = 0; i < listing.count; i++) {
        const char *name = listing.entries[i].name;
        is_own |= strcmp(name, mark) == 0;
        has_others |= name[0] != '.' && strcmp(name, "lost+found") != 0;
    }
    rt_dir_listing_fini(&listing);
    if (has_others && !is_own) {
        pulsar_complain("region export",
                        "%s has files that are no export of this fork; name an empty folder", to);
        return false;
    }
    text_save(self, mark, RT_BYTES_LITERAL("This folder has the export of this fork.\n"));
    if (!is_own) text_save(self, GAPS_FILE, RT_BYTES_LITERAL("The export has not ended.\n"));
    return !self->has_failed;
}

// TOPICS

struct log {
    struct export_log log;
    struct export_copies *copies;  // in place of ledgers; sorted before the partitions
    const char *stem;              // the partitions of a topic have one stem
    int32_t partition;
    bool lacks_ledgers;
};

static int log_compare(const void *a, const void *b) {
    const struct log *x = a, *y = b;
    const int order = strcmp(x->stem, y->stem);
    if (!order && (x->copies || y->copies)) return !x->copies - !y->copies;
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static void log_add(struct export *self, struct log log, struct rt_bytes full,
                    struct rt_buf *list) {
    struct rt_arena *arena = &self->run->arena;
    struct broker_name name;
    log.log.topic = rt_arena_text(arena, full);
    if (broker_name_parse(full, &name))
        return export_gap_report(self, "%s: the name is not that of a topic", log.log.topic);
    struct rt_bytes whole = rt_bytes_skip(name.full, strlen("persistent://"));
    while (name.partition >= 0 && whole.size && !rt_bytes_ends_with(whole, "-partition-"))
        whole.size--;
    if (name.partition >= 0) whole.size -= strlen("-partition-");
    log.stem = topic_file_stem(whole, arena);
    log.partition = name.partition;
    rt_buf_append(list, RT_BYTES(&log, sizeof(log)));
}

// Managed ledgers that belong to no topic hold the brokers' own state.
static void managed_ledgers_list(struct export *self, struct rt_buf *list, struct rt_buf *changed) {
    json_t *logs = json_object_get(self->plan, "logs");
    const json_t *lacking = json_object_get(self->plan, "lacking");
    struct rt_buf full = {0};
    const char *managed;
    const json_t *ledgers;
    json_object_foreach(logs, managed, ledgers) {
        const struct log log = {.log = {.managed = managed, .ledgers = ledgers},
                                .lacks_ledgers = json_object_get(lacking, managed) != NULL};
        rt_buf_clear(&full);
        if (managed[0] == '/' || broker_name_from_managed_ledger(rt_bytes_of(managed), &full))
            rt_buf_print(changed, "%s\n", managed);
        else
            log_add(self, log, rt_buf_bytes(&full), list);
    }
    rt_buf_fini(&full);
}

// Adds the data topics of which MQTT's shards hold messages. Returns false if that has left a gap.
static bool copies_list(struct export *self, struct rt_buf *list) {
    const struct log *logs = (const void *)list->data;
    self->has_gap = false;
    for (size_t i = 0; i < list->size / sizeof(*logs); i++)
        export_sessions_read(self, &logs[i].log);
    for (struct export_copies *at = self->copies; at; at = export_copies_next(at))
        log_add(self, (struct log){.copies = at}, rt_bytes_of(export_copies_topic(at)), list);
    return !self->has_gap;
}

// A file with gaps gets a different name, so it never replaces a complete one of an earlier run.
static void topic_files_commit(struct export *self, const char *stem,
                               uint64_t totals[EXPORT_KINDS]) {
    const char *whole = rt_arena_print(&self->run->arena, "%s.json", stem);
    const char *partial = rt_arena_print(&self->run->arena, "%s.json.incomplete", stem);
    for (enum export_kind kind = 0; kind < EXPORT_KINDS; kind++) {
        const uint64_t lines = self->files[kind].lines;
        const char *name = self->has_gap ? partial : whole;
        if (lines) partial_file_commit(self, kind, folders[kind], name);
        if (self->has_failed) continue;
        if (!self->has_gap) file_remove(self, path_of(self, folders[kind], partial));
        if (lines) printf("%10" PRIu64 "  %s/%s\n", lines, folders[kind], name);
        totals[kind] += lines;
    }
}

// Writes the lines of one topic. Copies come first, since a topic deletes its oldest messages.
static void partitions_export(struct export *self, const struct log *first, const struct log *end,
                              struct rt_buf *changed) {
    const struct log *partitions = first;
    while (partitions < end && partitions->copies) partitions++;
    for (; first < partitions; first++) {
        for (const struct log *at = partitions; at < end; at++)
            export_topic_match(self, &at->log, first->copies);
        export_copies_write(self, first->copies);
    }
    for (const struct log *at = partitions; at < end; at++) {
        self->has_gap |= at->lacks_ledgers;
        if (export_topic(self, &at->log)) rt_buf_print(changed, "%s\n", at->log.topic);
    }
}

static void totals_print(const struct export *self, const uint64_t totals[EXPORT_KINDS]) {
    printf("Saved in %s: %" PRIu64 " messages; apart from them %" PRIu64 " uncommitted, %" PRIu64
           " aborted and %" PRIu64 " delayed ones.\n",
           self->run->flags.to, totals[EXPORT_MESSAGES], totals[EXPORT_UNCOMMITTED],
           totals[EXPORT_ABORTED], totals[EXPORT_DELAYED]);
    if (totals[EXPORT_OLDER])
        printf("%s/ has %" PRIu64
               " more messages, dated before the cut. Publish any that the promoted cluster "
               "lacks.\n",
               folders[EXPORT_OLDER], totals[EXPORT_OLDER]);
    printf("Messages that this cluster had consumed and deleted are neither saved nor counted.\n");
}

static void topics_export(struct export *self, struct rt_buf *changed) {
    uint64_t totals[EXPORT_KINDS] = {0};
    struct rt_buf logs = {0};
    managed_ledgers_list(self, &logs, changed);
    const bool has_all_copies = copies_list(self, &logs);
    struct log *list = (void *)logs.data;
    const size_t count = logs.size / sizeof(*list);
    if (count) qsort(list, count, sizeof(*list), log_compare);
    for (size_t i = 0, end; i < count && !self->has_failed; i = end) {
        for (end = i; end < count && strcmp(list[end].stem, list[i].stem) == 0;) end++;
        self->has_gap = !has_all_copies;  // an unreadable shard may hold messages of any topic
        partitions_export(self, list + i, list + end, changed);
        topic_files_commit(self, list[i].stem, totals);
    }
    rt_buf_fini(&logs);
    export_copies_free(self);
    draft_close(&self->spill);
    if (!self->has_failed) totals_print(self, totals);
}

// THE COMMAND

static int text_compare(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void paths_print(const json_t *paths, struct rt_arena *arena, struct rt_buf *out) {
    const char **sorted =
        (const char **)rt_arena_zero(arena, json_array_size(paths) + 1, sizeof(*sorted));
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(paths); i++)
        count += (sorted[count] = json_string_value(json_array_get(paths, i))) != NULL;
    qsort((void *)sorted, count, sizeof(*sorted), text_compare);
    for (size_t i = 0; i < count; i++) rt_buf_print(out, "%s\n", sorted[i]);
}

static void gaps_file_save(struct export *self) {
    struct rt_buf text = {0};
    const char *gap;
    const json_t *value;
    json_object_foreach(self->gaps, gap, value) rt_buf_print(&text, "%s\n", gap);
    if (text.size) text_save(self, GAPS_FILE, rt_buf_bytes(&text));
    if (!self->has_failed && !text.size) file_remove(self, path_of(self, ".", GAPS_FILE));
    if (!self->has_failed && text.size)
        pulsar_complain("region export",
                        "the export is incomplete; %s/" GAPS_FILE " lists what it lacks",
                        self->run->flags.to);
    rt_buf_fini(&text);
}

static void plan_export(struct export *self, json_t *plan) {
    const json_t *lost = json_object_get(plan, "lost");
    struct rt_buf changed = {0};
    for (size_t i = 0; i < json_array_size(lost); i++) {
        const char *text = json_string_value(json_array_get(lost, i));
        export_gap_report(self, "%s", text ? text : "a ledger");
    }
    paths_print(json_object_get(plan, "changed"), &self->run->arena, &changed);
    self->plan = plan;
    topics_export(self, &changed);
    text_save(self, "changed.txt", rt_buf_bytes(&changed));
    rt_buf_fini(&changed);
    gaps_file_save(self);
}

static int export_run(struct region_run *run) {
    struct export self = {.run = run, .call.is_post = true};
    if (!run->flags.to[0]) {
        pulsar_complain("region export", "--to must name the folder for the files");
        return CLI_USAGE;
    }
    const int status = pair_key_load(run);
    if (status) return status;
    const char *problem = export_request_send(&self, "export", (struct rt_bytes){0});
    json_t *plan = json_incref(self.call.value);
    if (!problem && !json_is_object(json_object_get(plan, "logs")))
        problem = "the answer is damaged";
    if (problem && !self.has_failed) pulsar_complain("region export", "%s", problem);
    self.gaps = json_object();
    const bool has_begun = !problem && export_folder_claim(&self, plan);
    if (has_begun) plan_export(&self, plan);
    const bool is_whole = has_begun && !self.has_failed && !json_object_size(self.gaps);
    json_decref(self.gaps);
    json_decref(plan);
    pair_call_fini(&self.call);
    return is_whole ? CLI_OK : CLI_FAILED;
}

static int run_export(const struct cli_call *call) {
    return region_run(call, 0, 0, export_run);
}

static const struct rt_option options[] = {
    TEXT_OPTION("to", REGION_AT(to), "",
                "Folder for the files: a new one, or that of an earlier run."),
    REGION_KEY_FILE, ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("region", options);

const struct cli_command region_command_export = {
    .name = "export",
    .summary = "After a failover, save the messages that only the former primary has.",
    .usage = "--to DIR --url FENCED_URL [FLAGS]",
    .about =
        "Both clusters must run. DIR/messages gets a file for each topic, in the format of "
        "'geminga read --json'. Messages of open and of aborted transactions go to "
        "DIR/uncommitted and DIR/aborted, and messages that may predate the cut to DIR/older. "
        "DIR/changed.txt lists the metadata that have "
        "changed. The exit status is 1 if something could not be read.\n\n"
        "Example:\n"
        "  geminga region export --to lost --url https://east:8443\n"
        "  geminga produce orders --json -f lost/messages/public.default.orders.json",
    .options = &table,
    .run = run_export,
};
