// `geminga bookie verify` and `dump-extent`: check and show all data of a stopped bookie.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/integrity/watermark.h"
#include "bookie/server/journal/view.h"
#include "bookie/server/node/shard_config.h"
#include "bookie/server/store/view.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/zk/zk_print.h"
#include "proto/decimal.h"
#include "runtime/mem.h"

struct verification {
    struct bookie_tool *tool;
    struct bookie_view view;
    struct bookie_watermarks watermarks;
    uint64_t files, extents, bytes, damages;
};

static void damage_show(struct verification *v, const char *path, uint64_t offset,
                        const char *what) {
    v->damages++;
    if (v->tool->flags.json) {
        json_t *json = json_object();
        rt_json_set_text(json, "damaged", rt_bytes_of(path));
        rt_json_set_number(json, "offset", (int64_t)offset);
        rt_json_set_text(json, "what", rt_bytes_of(what));
        zk_json_print(json);
    } else {
        printf("damaged: %s at byte %" PRIu64 ": %s\n", path, offset, what);
    }
}

static const struct bookie_store_watermark *watermark_of(const struct verification *v) {
    return v->watermarks.has_store ? &v->watermarks.store : NULL;
}

// LEDGER FILES. Scanning a file misses extents after a damaged header, and also meets extents that
// were since repaired. So the scan only finds suspect files, and the index says what is damaged in
// them.

struct suspicion {
    rt_err err;  // of the first place that the walk could not read; RT_OK: the file is whole
    uint64_t offset;
    struct rt_buf locations;  // struct bookie_location: what the index has in the file
};

static void file_extents_scan(struct verification *v, const struct bookie_view_file *file,
                              struct suspicion *suspicion) {
    struct bookie_extent_scan walk = {0};
    struct rt_why why = {{0}};
    uint64_t live = 0;
    if (bookie_view_walk_now(&v->view, file, &walk, &why)) {
        damage_show(v, file->path ? file->path : "ledger file", 0, why.text);
        bookie_extent_scan_close_now(&walk);
        return;
    }
    rt_err err;
    while ((err = bookie_extent_scan_next_now(&walk)) != RT_ENOTFOUND) {
        if (err && !suspicion->err)
            *suspicion = (struct suspicion){.err = err, .offset = walk.offset};
        if (err == RT_EIO) break;
        if (err) continue;
        v->extents++;
        if (walk.is_live) live++;
    }
    v->bytes += walk.seen_bytes;
    bookie_extent_scan_close_now(&walk);
    if (live < file->extents && !suspicion->err) suspicion->err = RT_ECORRUPT;
    if (bookie_view_tail_check_now(&v->view, file, watermark_of(v), &why))
        damage_show(v, file->path, file->record.size, why.text);
}

// Collects, for each suspect file, the extents that the index has in it. Returns false if a part of
// the index cannot be read.
static bool locations_collect(const struct bookie_view *view, struct suspicion *suspicions) {
    struct rt_kv_iter *iter = rt_kv_iter_new(view->kv, NULL, BOOKIE_COLUMN_EXTENTS);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct bookie_location location;
        err = bookie_location_read(rt_kv_iter_key(iter), rt_kv_iter_value(iter), &location);
        const struct bookie_view_file *file = err ? NULL : bookie_view_file(view, location.file);
        struct suspicion *suspicion = file ? &suspicions[file - view->files] : NULL;
        if (suspicion && suspicion->err)
            rt_buf_append(&suspicion->locations, RT_BYTES(&location, sizeof(location)));
    }
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    return !err;
}

static void suspect_file_verify(struct verification *v, const struct bookie_view_file *file,
                                const struct suspicion *suspicion, bool has_all) {
    const struct bookie_location *locations = (const void *)suspicion->locations.data;
    const uint64_t damages_before = v->damages;
    struct bookie_extent_scan scan = {0};
    struct rt_why why = {{0}};
    const bool is_open = !bookie_view_walk_now(&v->view, file, &scan, &why);
    if (!is_open) damage_show(v, file->path, 0, why.text);
    for (size_t i = 0; is_open && i < suspicion->locations.size / sizeof(*locations); i++) {
        const struct bookie_location *at = &locations[i];
        const rt_err err = bookie_extent_scan_read_now(&scan, at);
        if (!err) continue;
        char what[160];
        snprintf(what, sizeof(what), "entries %" PRId64 " to %" PRId64 " of ledger %" PRId64 ": %s",
                 at->first, at->last, at->ledger, rt_err_text(err));
        damage_show(v, file->path, at->offset, what);
    }
    bookie_extent_scan_close_now(&scan);
    if (v->damages > damages_before) return;
    damage_show(
        v, file->path, suspicion->offset,
        has_all && suspicion->err == RT_ECORRUPT
            ? "unused bytes: the index has no entry there, as after a repair, salvage or rebuild"
            : rt_err_text(suspicion->err));
}

static void files_verify(struct verification *v) {
    struct suspicion *suspicions = rt_alloc_zero(v->view.file_count + 1, sizeof(*suspicions));
    bool has_suspect = false;
    for (size_t i = 0; i < v->view.file_count; i++) {
        file_extents_scan(v, &v->view.files[i], &suspicions[i]);
        has_suspect = has_suspect || suspicions[i].err;
    }
    const bool has_all = has_suspect && locations_collect(&v->view, suspicions);
    for (size_t i = 0; i < v->view.file_count; i++) {
        if (suspicions[i].err) suspect_file_verify(v, &v->view.files[i], &suspicions[i], has_all);
        rt_buf_fini(&suspicions[i].locations);
    }
    rt_free(suspicions);
}

// WITHOUT AN INDEX. A damaged index may omit files or their last extents, and name deleted files.
// So the files in the directories are checked by their own checksums.

static bool is_blank_from(struct bookie_extent_scan *walk, uint64_t at) {
    static const uint8_t zeroes[RT_FILE_ALIGN];
    uint8_t bytes[RT_FILE_ALIGN];
    for (size_t got = 1; got && at < walk->end; at += got) {
        if (rt_file_read_now(walk->file, at, bytes, sizeof(bytes), &got)) return false;
        if (memcmp(bytes, zeroes, got) != 0) return false;
    }
    return true;
}

static void extents_verify_without_index(struct verification *v, const char *path,
                                         struct bookie_extent_scan *walk) {
    uint64_t end = walk->at;  // of the last intact extent
    bool has_skipped = false;
    rt_err err;
    for (; (err = bookie_extent_scan_search_now(walk, &has_skipped)) == RT_OK; end = walk->at) {
        v->extents++;
        if (has_skipped) damage_show(v, path, end, "no intact extent begins here");
    }
    v->bytes += walk->seen_bytes;
    if (err != RT_ENOTFOUND)
        damage_show(v, path, end, rt_err_text(err));
    else if (!is_blank_from(walk, end))
        damage_show(v, path, end, "the end of the file is damaged, or is an unfinished write");
}

static void file_verify_without_index(struct verification *v, const char *path, uint64_t id,
                                      uint64_t size) {
    struct rt_machine *machine = v->tool->machine;
    struct bookie_extent_scan walk;
    uint64_t owner = 0, own_id = id;
    v->files++;
    if (size <= BOOKIE_FILE_HEADER) return;
    if (bookie_file_header_read_now(machine, path, &owner, &own_id) || own_id != id)
        damage_show(v, path, 0, "its header is damaged");
    const rt_err err = bookie_extent_scan_open_now(&walk, machine, NULL, path, owner, id, size);
    if (err) damage_show(v, path, 0, rt_err_text(err));
    if (!err) extents_verify_without_index(v, path, &walk);
    bookie_extent_scan_close_now(&walk);
}

static void directory_verify_without_index(struct verification *v, const char *directory) {
    struct rt_dir_listing listing;
    struct rt_why why = {{0}};
    char current[1024];
    snprintf(current, sizeof(current), "%.1000s/current", directory);
    if (rt_dir_list_now(v->tool->machine, current, &listing, &why))
        return damage_show(v, current, 0, why.text);
    for (size_t i = 0; i < listing.count; i++) {
        uint64_t id;
        if (!bookie_file_name_parse(listing.entries[i].name, &id)) continue;
        char *path = bookie_file_path(current, id);
        file_verify_without_index(v, path, id, listing.entries[i].size);
        rt_free(path);
    }
    rt_dir_listing_fini(&listing);
}

// JOURNALS

// Checks one journal. Without a sound index it starts at the journal's beginning, since a damaged
// index's checkpoint may name a deleted segment.
static void journal_verify(struct verification *v, unsigned index, bool has_index) {
    const struct bookie_state *state = &v->view.state;
    const char *directory = v->tool->shard.journal_dirs[index];
    struct bookie_mark from = {0};
    struct rt_why why = {{0}};
    char path[1024];
    if (index < state->mark_count) from = state->marks[index];
    snprintf(path, sizeof(path), "%.1000s/current", directory);
    if ((!has_index && bookie_journal_begin_now(v->tool->machine, path, &from, &why)) ||
        bookie_journal_check_now(v->tool->machine, path, from, v->watermarks.journals[index], &why))
        damage_show(v, path, from.offset, why.text);
}

// SHARDS

static bool shard_verify(struct verification *v) {
    const struct bookie_tool *tool = v->tool;
    struct rt_why why = {{0}};
    if (!bookie_tool_open_view(v->tool, &v->view)) return false;
    bookie_watermarks_read_now(tool->machine, tool->shard.index_dir, tool->shard.journal_dirs[0],
                               &v->watermarks);
    const bool has_index = !bookie_view_index_check_now(&v->view, watermark_of(v), &why) &&
                           !bookie_view_tally_now(&v->view, &why);
    if (!has_index) {
        char what[sizeof(why.text) + 80];
        snprintf(what, sizeof(what), "%s; without it, a missing or shortened file goes unnoticed",
                 why.text);
        damage_show(v, tool->shard_index ? tool->shard.index_dir : "index", 0, what);
        for (unsigned i = 0; i < tool->shard.ledger_dir_count; i++)
            directory_verify_without_index(v, tool->shard.ledger_dirs[i]);
    } else {
        files_verify(v);
        v->files += v->view.file_count;
    }
    for (unsigned i = 0; i < tool->shard.journal_count; i++) journal_verify(v, i, has_index);
    bookie_view_close_now(&v->view);
    return true;
}

static int run_verify(struct bookie_tool *tool) {
    struct verification v = {.tool = tool};
    if (tool->damaged_cookie)
        damage_show(&v, tool->damaged_cookie, 0, "its cookie differs from current/VERSION.copy");
    for (unsigned i = 0; bookie_tool_select_shard(tool, i); i++) {
        if (!shard_verify(&v)) return CLI_FAILED;
    }
    if (tool->flags.json) {
        json_t *json = json_object();
        rt_json_set_number(json, "files", (int64_t)v.files);
        rt_json_set_number(json, "extents", (int64_t)v.extents);
        rt_json_set_number(json, "bytes", (int64_t)v.bytes);
        rt_json_set_number(json, "damages", (int64_t)v.damages);
        zk_json_print(json);
    } else {
        printf("%" PRIu64 " ledger files, %" PRIu64 " extents, %" PRIu64 " bytes read, %" PRIu64
               " damages\n",
               v.files, v.extents, v.bytes, v.damages);
    }
    return v.damages ? CLI_FAILED : CLI_OK;
}

// DUMP-EXTENT

static void extent_entries_show(const struct bookie_extent_scan *walk) {
    struct bookie_extent extent;
    if (bookie_extent_open(rt_buf_bytes(&walk->stored), walk->plain, &extent)) return;
    for (uint32_t i = 0; i < extent.head.count; i++)
        printf("    entry=%" PRId64 " bytes=%zu\n", bookie_extent_entry(&extent, i),
               bookie_extent_body(&extent, i).size);
}

static void extent_show(const struct bookie_tool *tool, const struct bookie_extent_scan *walk,
                        rt_err err) {
    const struct bookie_extent_head *head = &walk->head;
    if (tool->flags.json) {
        json_t *json = json_object();
        rt_json_set_number(json, "offset", (int64_t)walk->offset);
        rt_json_set_number(json, "ledgerId", head->ledger);
        rt_json_set_number(json, "first", head->first);
        rt_json_set_number(json, "last", head->last);
        rt_json_set_number(json, "entries", head->count);
        rt_json_set_number(json, "generation", (int64_t)head->generation);
        rt_json_set_number(json, "plainBytes", head->plain_size);
        rt_json_set_number(json, "storedBytes", head->stored_size);
        rt_json_set_bool(json, "live", walk->is_live);
        rt_json_set_bool(json, "damaged", err != RT_OK);
        zk_json_print(json);
        return;
    }
    printf("offset=%-10" PRIu64 " ledger=%" PRId64 " entries=%" PRId64 "..%" PRId64
           " count=%" PRIu32 " generation=%" PRIu64 " bytes=%" PRIu32 "/%" PRIu32 "%s%s\n",
           walk->offset, head->ledger, head->first, head->last, head->count, head->generation,
           head->stored_size, head->plain_size, walk->is_live ? "" : " dead",
           err ? " damaged" : "");
    if (tool->flags.entries && !err) extent_entries_show(walk);
}

// Returns the shard of a file from its path, since shards use the same file names: "shard-2/NAME"
// and "DIRECTORY/shard-2/current/NAME" are of shard 2, and a path without such a folder at its end
// is of shard 0.
static unsigned shard_of_path(const char *path) {
    struct rt_bytes rest = rt_bytes_of(path), folder = {0};
    for (struct rt_bytes part = proto_text_take(&rest, '/'); rest.size;
         part = proto_text_take(&rest, '/')) {
        if (!rt_bytes_equal(part, RT_BYTES_LITERAL("current"))) folder = part;
    }
    return bookie_shard_of_folder(folder);
}

// Finds a ledger file by name, with or without its directory.
static const struct bookie_view_file *file_find(const struct bookie_view *view, const char *name) {
    const char *slash = strrchr(name, '/');
    uint64_t id;
    if (!bookie_file_name_parse(slash ? slash + 1 : name, &id)) return NULL;
    return bookie_view_file(view, id);
}

static int file_dump(struct bookie_tool *tool, const struct bookie_view *view,
                     const struct bookie_view_file *file, int64_t offset) {
    struct bookie_extent_scan walk;
    struct rt_why why = {{0}};
    bool has_damage = false, has_found = offset < 0;
    if (bookie_view_walk_now(view, file, &walk, &why)) {
        bookie_extent_scan_close_now(&walk);
        return bookie_tool_fail(tool, "%s", why.text);
    }
    rt_err err;
    while ((err = bookie_extent_scan_next_now(&walk)) == RT_OK || err == RT_ECORRUPT) {
        if (offset >= 0 && walk.offset != (uint64_t)offset) continue;
        has_found = true;
        has_damage = has_damage || err;
        extent_show(tool, &walk, err);
    }
    bookie_extent_scan_close_now(&walk);
    if (err != RT_ENOTFOUND) return bookie_tool_fail(tool, "%s: %s", file->path, rt_err_text(err));
    if (!has_found)
        return bookie_tool_fail(tool, "%s: no extent begins at byte %" PRId64, file->path, offset);
    return has_damage ? CLI_FAILED : CLI_OK;
}

static int run_dump_extent(struct bookie_tool *tool) {
    struct bookie_view view;
    int64_t offset = -1;
    if (tool->argument_count > 1 && !bookie_tool_parse_id(tool, tool->arguments[1], &offset))
        return CLI_USAGE;
    if (!bookie_tool_select_shard(tool, shard_of_path(tool->arguments[0])))
        return bookie_tool_fail(tool, "'%s' is in no shard of this bookie", tool->arguments[0]);
    if (!bookie_tool_open_view(tool, &view)) return CLI_FAILED;
    const struct bookie_view_file *file = file_find(&view, tool->arguments[0]);
    int status = file ? file_dump(tool, &view, file, offset)
                      : bookie_tool_fail(tool,
                                         "'%s' is no ledger file of this bookie: they are named as "
                                         "0000000000000001.gel",
                                         tool->arguments[0]);
    bookie_view_close_now(&view);
    return status;
}

static const struct rt_option verify_options[] = {BOOKIE_FLAGS_LOCAL, BOOKIE_FLAG_JSON};
static const struct rt_option_table verify_table = OPTION_TABLE("flags", verify_options);
static const struct rt_option dump_options[] = {
    BOOKIE_FLAGS_LOCAL,
    BOOL_OPTION("entries", BOOKIE_AT(entries), "false", "Also list the entries of each extent."),
    BOOKIE_FLAG_JSON,
};
static const struct rt_option_table dump_table = OPTION_TABLE("flags", dump_options);

const struct bookie_command bookie_command_verify = {
    .cli = {.name = "verify",
            .summary = "Check all data of a stopped bookie for damage.",
            .usage = "[FLAGS]",
            .about =
                "Compares the checksums of ledger files and journals, and checks that the ledger\n"
                "files contain everything that the index refers to, and that no file has lost its\n"
                "end. Prints one line for each damage that is found.\n"
                "The exit status is 1 if there is any.",
            .options = &verify_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_DISKS,
    .run = run_verify,
};

const struct bookie_command bookie_command_dump_extent = {
    .cli = {.name = "dump-extent",
            .summary = "List the extents in a ledger file of a stopped bookie.",
            .usage = "FILE [OFFSET] [FLAGS]",
            .about =
                "An extent is a group of entries of one ledger that are stored and verified as a\n"
                "unit. Prints the ledger, the entries, the sizes and whether the index still\n"
                "refers to the extent, for all extents or for the one at OFFSET. Give a\n"
                "file of another shard than the first with its folder: shard-1/NAME.",
            .options = &dump_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_DISKS,
    .arguments_min = 1,
    .arguments_max = 2,
    .run = run_dump_extent,
};
