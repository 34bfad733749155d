// `geminga bookie dump-journal`: prints the records in the journals of a stopped bookie.
#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/core/records.h"
#include "bookie/server/journal/view.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/zk/zk_print.h"

struct dump {
    struct bookie_journal_view view;
    const struct bookie_tool *tool;
    int64_t ledger;  // show only this ledger; -1: all
    uint64_t records;
};

static rt_err segment_show(struct bookie_journal_view *view,
                           const struct bookie_journal_segment_facts *facts, struct rt_why *why) {
    const struct dump *dump = rt_container_of(view, struct dump, view);
    (void)why;
    if (dump->tool->flags.json) return RT_OK;
    if (facts->is_valid)
        printf("%s: segment %" PRIx64 ", follows %" PRIx64 " at byte %" PRIu64 "\n", facts->path,
               facts->number, facts->follows.segment, facts->follows.offset);
    else
        printf("%s: no valid header: the segment was released or is damaged\n", facts->path);
    return RT_OK;
}

static const char *kind_name(enum bookie_record_kind kind) {
    switch (kind) {
    case BOOKIE_RECORD_ENTRY: return "entry";
    case BOOKIE_RECORD_KEY: return "key";
    case BOOKIE_RECORD_FENCE: return "fence";
    case BOOKIE_RECORD_EXPLICIT_LAC: return "explicit-lac";
    case BOOKIE_RECORD_OTHER: return "other";
    }
    return "other";
}

static void record_json(const struct bookie_record *record, size_t size, struct bookie_mark at) {
    json_t *json = json_object();
    rt_json_set_number(json, "segment", (int64_t)at.segment);
    rt_json_set_number(json, "offset", (int64_t)at.offset);
    rt_json_set_text(json, "kind", rt_bytes_of(kind_name(record->kind)));
    rt_json_set_number(json, "ledgerId", record->ledger);
    if (record->kind == BOOKIE_RECORD_ENTRY) {
        rt_json_set_number(json, "entryId", record->entry);
        rt_json_set_number(json, "lastAddConfirmed", record->lac);
    }
    rt_json_set_number(json, "bytes", (int64_t)size);
    zk_json_print(json);
}

static rt_err record_show(struct bookie_journal_view *view, struct rt_bytes bytes,
                          struct bookie_mark at, struct rt_why *why) {
    struct dump *dump = rt_container_of(view, struct dump, view);
    struct bookie_record record;
    (void)why;
    if (bookie_record_read(bytes, &record)) {
        printf("  offset=%" PRIu64 " an unknown record of %zu bytes\n", at.offset, bytes.size);
        return RT_OK;
    }
    if (dump->ledger >= 0 && record.ledger != dump->ledger) return RT_OK;
    dump->records++;
    if (dump->tool->flags.json) {
        record_json(&record, bytes.size, at);
        return RT_OK;
    }
    printf("  offset=%-10" PRIu64 " %-12s ledger=%" PRId64, at.offset, kind_name(record.kind),
           record.ledger);
    if (record.kind == BOOKIE_RECORD_ENTRY)
        printf(" entry=%" PRId64 " lac=%" PRId64, record.entry, record.lac);
    printf(" bytes=%zu\n", bytes.size);
    return RT_OK;
}

static rt_err shard_dump(const struct bookie_tool *tool, struct dump *dump, struct rt_why *why) {
    rt_err err = RT_OK;
    for (unsigned i = 0; i < tool->shard.journal_count && !err; i++) {
        char path[1024];
        snprintf(path, sizeof(path), "%.1000s/current", tool->shard.journal_dirs[i]);
        err = bookie_journal_view_now(tool->machine, path, &dump->view, why);
    }
    return err;
}

static int run_dump_journal(struct bookie_tool *tool) {
    struct dump dump = {
        .view = {.segment = segment_show, .record = record_show}, .tool = tool, .ledger = -1};
    struct rt_why why = {{0}};
    if (tool->argument_count && !bookie_tool_parse_id(tool, tool->arguments[0], &dump.ledger))
        return CLI_USAGE;
    for (unsigned i = 0; bookie_tool_select_shard(tool, i); i++) {
        if (shard_dump(tool, &dump, &why)) return bookie_tool_fail(tool, "%s", why.text);
    }
    if (!tool->flags.json) printf("%" PRIu64 " records\n", dump.records);
    return CLI_OK;
}

static const struct rt_option options[] = {BOOKIE_FLAGS_LOCAL, BOOKIE_FLAG_JSON};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_dump_journal = {
    .cli = {.name = "dump-journal",
            .summary = "Print the journal records of a stopped bookie.",
            .usage = "[LEDGER] [FLAGS]",
            .about =
                "Prints entries, master keys, fences and explicit LACs of all ledgers, or of\n"
                "one, in the order in which they were written. This includes entries that are\n"
                "already in ledger files.",
            .options = &table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_DISKS,
    .arguments_max = 1,
    .run = run_dump_journal,
};
