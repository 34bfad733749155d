// `geminga bookie ledgers --local` and `entry`: ledgers and entries in the directories of a stopped
// bookie.
#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/core/records.h"
#include "bookie/server/journal/view.h"
#include "bookie/server/store/view.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/entry_print.h"

// LEDGERS

struct extent_sum {
    uint64_t extents, entries, bytes;
};

static rt_err ledger_extents_sum(const struct bookie_view *view, int64_t ledger,
                                 struct extent_sum *sum) {
    struct bookie_finder finder;
    struct bookie_location location;
    bool has_begun = false;
    rt_err err;
    bookie_finder_init(&finder, view->kv, NULL, ledger, BOOKIE_EXTENT_SPAN_MAX);
    while ((err = bookie_finder_each(&finder, &has_begun, &location)) == RT_OK) {
        sum->extents++;
        sum->entries += location.count;
        sum->bytes += BOOKIE_EXTENT_HEADER + (uint64_t)location.stored_size;
    }
    bookie_finder_fini(&finder);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static void ledger_show(const struct bookie_tool *tool, const struct bookie_ledger *ledger,
                        const struct extent_sum *sum) {
    if (!tool->flags.json) {
        printf("%-12" PRId64 "  last=%-10" PRId64 "  entries=%-10" PRIu64 "  bytes=%-12" PRIu64
               "  extents=%" PRIu64 "%s%s%s\n",
               ledger->id, ledger->last_entry, sum->entries, sum->bytes, sum->extents,
               ledger->fenced ? "  fenced" : "", ledger->limbo ? "  limbo" : "",
               ledger->key_size ? "" : "  no-key");
        return;
    }
    json_t *json = json_object();
    rt_json_set_number(json, "ledgerId", ledger->id);
    rt_json_set_number(json, "lastEntryId", ledger->last_entry);
    rt_json_set_number(json, "entries", (int64_t)sum->entries);
    rt_json_set_number(json, "bytes", (int64_t)sum->bytes);
    rt_json_set_number(json, "extents", (int64_t)sum->extents);
    rt_json_set_bool(json, "fenced", ledger->fenced);
    rt_json_set_bool(json, "limbo", ledger->limbo);
    rt_json_set_bool(json, "hasMasterKey", ledger->key_size > 0);
    zk_json_print(json);
}

static rt_err record_show(const struct bookie_tool *tool, const struct bookie_view *view,
                          struct rt_bytes key, struct rt_bytes value) {
    struct bookie_ledger ledger = {0};
    struct extent_sum sum = {0};
    rt_err err = bookie_ledger_key_read(key, &ledger.id);
    if (!err) err = bookie_ledger_record_read(value, &ledger);
    if (!err) err = ledger_extents_sum(view, ledger.id, &sum);
    if (!err) ledger_show(tool, &ledger, &sum);
    rt_buf_fini(&ledger.explicit_lac);
    return err;
}

static int shard_ledgers_show(struct bookie_tool *tool) {
    struct bookie_view view;
    if (!bookie_tool_open_view(tool, &view)) return CLI_FAILED;
    struct rt_kv_iter *iter = rt_kv_iter_new(view.kv, NULL, BOOKIE_COLUMN_LEDGERS);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter))
        err = record_show(tool, &view, rt_kv_iter_key(iter), rt_kv_iter_value(iter));
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    bookie_view_close_now(&view);
    return err ? bookie_tool_fail(tool, "the index: %s", rt_err_text(err)) : CLI_OK;
}

int bookie_stored_ledgers(struct bookie_tool *tool) {
    int status = CLI_OK;
    for (unsigned i = 0; !status && bookie_tool_select_shard(tool, i); i++)
        status = shard_ledgers_show(tool);
    return status;
}

// ENTRY: entries that were not flushed yet exist only in a journal.

struct search {
    struct bookie_journal_view view;
    int64_t ledger, entry;
    struct rt_buf *body;
};

static rt_err on_journal_record(struct bookie_journal_view *view, struct rt_bytes bytes,
                                struct bookie_mark at, struct rt_why *why) {
    struct search *search = rt_container_of(view, struct search, view);
    struct bookie_record record;
    (void)at;
    (void)why;
    if (bookie_record_read(bytes, &record) || record.kind != BOOKIE_RECORD_ENTRY) return RT_OK;
    if (record.ledger != search->ledger || record.entry != search->entry) return RT_OK;
    rt_buf_clear(search->body);  // the last record counts
    rt_buf_append(search->body, bytes);
    return RT_OK;
}

static rt_err journals_search(struct bookie_tool *tool, int64_t ledger, int64_t entry,
                              struct rt_buf *body, struct rt_why *why) {
    struct search search = {
        .view = {.record = on_journal_record}, .ledger = ledger, .entry = entry, .body = body};
    rt_err err = RT_OK;
    for (unsigned i = 0; i < tool->shard.journal_count && !err; i++) {
        char path[1024];
        snprintf(path, sizeof(path), "%.1000s/current", tool->shard.journal_dirs[i]);
        err = bookie_journal_view_now(tool->machine, path, &search.view, why);
    }
    return err;
}

static void entry_show(const struct bookie_tool *tool, struct rt_bytes body) {
    if (tool->flags.raw) {
        fwrite(body.data, 1, body.size, stdout);
    } else if (tool->flags.json) {
        json_t *json = json_object();
        entry_print_json(body, json);
        zk_json_print(json);
    } else {
        struct rt_buf text = {0};
        entry_print_text(body, &text);
        fwrite(text.data, 1, text.size, stdout);
        rt_buf_fini(&text);
    }
}

static int run_entry(struct bookie_tool *tool) {
    struct bookie_view view;
    struct rt_why why = {{0}}, journal_why = {{0}};
    struct rt_buf body = {0};
    int64_t ledger, entry;
    if (!bookie_tool_parse_id(tool, tool->arguments[0], &ledger) ||
        !bookie_tool_parse_id(tool, tool->arguments[1], &entry))
        return CLI_USAGE;
    bookie_tool_select_shard(tool, bookie_shard_of(&tool->rule, ledger));
    if (!bookie_tool_open_view(tool, &view)) return CLI_FAILED;
    rt_err err = bookie_view_entry_now(&view, ledger, entry, &body, &why);
    bookie_view_close_now(&view);
    rt_err journal_err = journals_search(tool, ledger, entry, &body, &journal_why);
    int status = CLI_OK;
    if (body.size > 0)
        entry_show(tool, rt_buf_bytes(&body));
    else
        status = bookie_tool_fail(tool, "%s",
                                  err == RT_ENOTFOUND && journal_err ? journal_why.text : why.text);
    rt_buf_fini(&body);
    return status;
}

static const struct rt_option options[] = {
    BOOKIE_FLAGS_LOCAL,
    BOOL_OPTION("raw", BOOKIE_AT(raw), "false",
                "Write the bytes of the entry as the bookie received them."),
    BOOKIE_FLAG_JSON,
};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_entry = {
    .cli = {.name = "entry",
            .summary = "Show an entry that is stored on a stopped bookie.",
            .usage = "LEDGER ENTRY [FLAGS]",
            .about =
                "The entry is read from a ledger file, or from the journal if it was not flushed\n"
                "yet.",
            .options = &table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_DISKS,
    .arguments_min = 2,
    .arguments_max = 2,
    .run = run_entry,
};
