// `geminga bookie ledgers` and `ledger`: ledgers according to the metadata, or to a stopped bookie.
#include <inttypes.h>
#include <stdio.h>

#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/bookie_metadata.h"
#include "cli/bookie/ledger_print.h"

// LEDGERS

struct listing {
    struct bookie_ledger_scan scan;
    struct bookie_tool *tool;
    bool needs_metadata;
};

static void line_print(int64_t ledger, const struct proto_ledger_metadata *metadata) {
    printf("%-12" PRId64 "  %-11s  E=%u W=%u A=%u  last=%" PRId64 " length=%" PRId64 "\n", ledger,
           ledger_state_name(metadata->state), metadata->ensemble_size, metadata->write_quorum,
           metadata->ack_quorum, metadata->last_entry, metadata->length);
}

static void ledger_show(const struct bookie_tool *tool, int64_t ledger,
                        const struct proto_ledger_metadata *metadata) {
    if (!tool->flags.json) {
        if (tool->flags.metadata)
            line_print(ledger, metadata);
        else
            printf("%" PRId64 "\n", ledger);
        return;
    }
    json_t *json = json_object();
    if (tool->flags.metadata)
        ledger_print_json(ledger, metadata, json);
    else
        rt_json_set_number(json, "ledgerId", ledger);
    zk_json_print(json);
}

// A ledger that was deleted after its name was read is skipped.
static int on_ledger_listed(struct bookie_ledger_scan *scan, int64_t ledger) {
    struct listing *listing = rt_container_of(scan, struct listing, scan);
    struct bookie_tool *tool = listing->tool;
    struct proto_ledger_metadata metadata = {0};
    struct rt_arena arena = {0};
    int status = CLI_OK;
    const char *bookie = tool->flags.bookie;
    bool is_shown =
        !listing->needs_metadata || bookie_ledger_get(tool, ledger, &arena, &metadata, &status);
    if (is_shown && bookie[0]) is_shown = bookie_ledger_needs(&metadata, rt_bytes_of(bookie));
    if (is_shown) ledger_show(tool, ledger, &metadata);
    rt_arena_fini(&arena);
    return status;
}

static int run_ledgers(struct bookie_tool *tool) {
    if (tool->flags.local) return bookie_stored_ledgers(tool);
    struct listing listing = {.scan = {on_ledger_listed}, .tool = tool};
    listing.needs_metadata = tool->flags.metadata || tool->flags.bookie[0];
    return bookie_ledgers_scan(tool, &listing.scan);
}

// ONE LEDGER

static int check_ledger(struct bookie_tool *tool) {
    int64_t ledger;
    return bookie_tool_parse_id(tool, tool->arguments[0], &ledger) ? CLI_OK : CLI_USAGE;
}

static int run_ledger(struct bookie_tool *tool) {
    struct proto_ledger_metadata metadata;
    int64_t ledger;
    int status;
    if (!bookie_tool_parse_id(tool, tool->arguments[0], &ledger)) return CLI_USAGE;
    if (!bookie_ledger_get(tool, ledger, &tool->arena, &metadata, &status))
        return status ? status
                      : bookie_tool_fail(tool, "there is no ledger %" PRId64 " in %s of %s", ledger,
                                         tool->config.root, tool->config.servers);
    if (tool->flags.json) {
        json_t *json = json_object();
        ledger_print_json(ledger, &metadata, json);
        zk_json_print(json);
        return CLI_OK;
    }
    struct rt_buf text = {0};
    ledger_print_text(ledger, &metadata, &text);
    fwrite(text.data, 1, text.size, stdout);
    rt_buf_fini(&text);
    return CLI_OK;
}

static const struct rt_option ledgers_options[] = {
    BOOKIE_FLAGS_METADATA,
    BOOL_OPTION("metadata", BOOKIE_AT(metadata), "false",
                "Also show the state, quorums and length of each ledger."),
    TEXT_OPTION("bookie", BOOKIE_AT(bookie), "", "List only ledgers with entries on this bookie."),
    BOOL_OPTION("local", BOOKIE_AT(local), "false",
                "List the ledgers in the directories of a stopped bookie."),
    BOOKIE_FLAGS_DISKS,
    BOOKIE_FLAG_JSON,
};
static const struct rt_option_table ledgers_table = OPTION_TABLE("flags", ledgers_options);
static const struct rt_option ledger_options[] = {BOOKIE_FLAGS_METADATA, BOOKIE_FLAG_JSON};
static const struct rt_option_table ledger_table = OPTION_TABLE("flags", ledger_options);

const struct bookie_command bookie_command_ledgers = {
    .cli = {.name = "ledgers",
            .summary = "List the ledgers of the cluster.",
            .usage = "[FLAGS]",
            .about =
                "Prints ledger ids in ascending order, one per line. With --local it also prints\n"
                "the last entry, the number of entries, their size and whether the ledger is\n"
                "fenced.",
            .options = &ledgers_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .run = run_ledgers,
};

const struct bookie_command bookie_command_ledger = {
    .cli = {.name = "ledger",
            .summary = "Show the metadata of a ledger.",
            .usage = "LEDGER [FLAGS]",
            .about = "Prints the state, the quorums, the custom metadata and the bookies of each\n"
                     "ensemble.",
            .options = &ledger_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .arguments_min = 1,
    .arguments_max = 1,
    .check = check_ledger,
    .run = run_ledger,
};
