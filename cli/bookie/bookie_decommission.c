// `geminga bookie decommission`: removes a bookie from the cluster for good.
#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/node/epoch.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/bookie_metadata.h"
#include "proto/bookkeeper/underreplication.h"

enum { SHOWN_MAX = 10 };

struct needs {
    struct bookie_ledger_scan scan;
    struct bookie_tool *tool;
    struct rt_bytes bookie;
    uint64_t count;
    struct rt_buf shown;
};

static int ledger_count_if_on_bookie(struct bookie_ledger_scan *scan, int64_t ledger) {
    struct needs *needs = rt_container_of(scan, struct needs, scan);
    struct proto_ledger_metadata metadata;
    struct rt_arena arena = {0};
    int status;
    if (bookie_ledger_get(needs->tool, ledger, &arena, &metadata, &status) &&
        bookie_ledger_needs(&metadata, needs->bookie)) {
        if (needs->count++ < SHOWN_MAX) rt_buf_print(&needs->shown, " %" PRId64, ledger);
    }
    rt_arena_fini(&arena);
    return status;
}

// Returns CLI_OK if the bookie is not registered, else refuses with the reason.
static int bookie_stopped_check(struct bookie_tool *tool, const char *bookie) {
    static const char *const places[] = {"/available", "/available/readonly"};
    for (size_t i = 0; i < 2; i++) {
        char path[700];
        snprintf(path, sizeof(path), "%s/%.512s", places[i], bookie);
        if (bookie_metadata_get(tool, path))
            return bookie_tool_fail(tool, "%s is running (it is registered): stop it first",
                                    bookie);
        if (!bookie_metadata_is_missing(tool)) return bookie_tool_metadata_error(tool, path);
    }
    return CLI_OK;
}

// Removes the bookie from the record of drains. Another command may change the record at the same
// time, then it is read again.
static int drain_remove(struct bookie_tool *tool, const char *bookie) {
    char path[1024];
    snprintf(path, sizeof(path), "%s" PROTO_DRAINS_PATH, tool->config.root);
    for (;;) {
        if (!bookie_metadata_get(tool, PROTO_DRAINS_PATH))
            return bookie_metadata_is_missing(tool) ? CLI_OK
                                                    : bookie_tool_metadata_error(tool, path);
        const struct rt_bytes record = tool->answer.body.data;
        if (!proto_drains_have(record, rt_bytes_of(bookie))) return CLI_OK;
        struct rt_buf next = {0};
        proto_drains_change(record, rt_bytes_of(bookie), false, &next);
        const struct proto_zk_request request = {
            .op = {.opcode = PROTO_ZK_OP_SET_DATA,
                   .set_data = {.path = rt_bytes_of(path),
                                .data = rt_buf_bytes(&next),
                                .version = tool->answer.body.stat.version}}};
        zk_session_call(&tool->session, &request, NULL, &tool->answer);
        rt_buf_fini(&next);
        if (!tool->answer.err) return CLI_OK;
        if (tool->answer.err != RT_EREFUSED || tool->answer.zk_err != PROTO_ZK_ERR_BADVERSION)
            return bookie_tool_metadata_error(tool, path);
    }
}

// Deletes the node below the ledgers root whose path is `prefix` followed by the bookie's id.
static int bookie_record_remove(struct bookie_tool *tool, const char *prefix, const char *bookie) {
    char path[1024];
    snprintf(path, sizeof(path), "%s/%s%.512s", tool->config.root, prefix, bookie);
    const struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_DELETE,
               .versioned = {.path = rt_bytes_of(path), .version = -1}}};
    zk_session_call(&tool->session, &request, NULL, &tool->answer);
    if (!tool->answer.err || bookie_metadata_is_missing(tool)) return CLI_OK;
    return bookie_tool_metadata_error(tool, path);
}

static int check_decommission(struct bookie_tool *tool) {
    if (proto_bookie_id_is_valid(rt_bytes_of(tool->arguments[0]))) return CLI_OK;
    return bookie_tool_misused(tool, "the bookie id is not valid");
}

static int run_decommission(struct bookie_tool *tool) {
    const char *bookie = tool->arguments[0];
    char cookie[700];
    snprintf(cookie, sizeof(cookie), "/cookies/%.512s", bookie);
    if (!bookie_metadata_get(tool, cookie))
        return bookie_metadata_is_missing(tool)
                   ? bookie_tool_fail(tool, "there is no bookie '%s' in the cluster", bookie)
                   : bookie_tool_metadata_error(tool, cookie);
    int status = bookie_stopped_check(tool, bookie);
    if (status) return status;
    struct needs needs = {
        .scan = {ledger_count_if_on_bookie}, .tool = tool, .bookie = rt_bytes_of(bookie)};
    status = bookie_ledgers_scan(tool, &needs.scan);
    if (!status && needs.count)
        status = bookie_tool_fail(
            tool,
            "%" PRIu64
            " ledgers still need %s, as%.*s: wait until 'geminga autorecovery' has replicated "
            "them elsewhere",
            needs.count, bookie, (int)needs.shown.size, (const char *)needs.shown.data);
    rt_buf_fini(&needs.shown);
    // The cookie is deleted last: if something fails before, the command can be repeated.
    if (!status) status = drain_remove(tool, bookie);
    if (!status) status = bookie_record_remove(tool, BOOKIE_EPOCH_PREFIX, bookie);
    if (!status) status = bookie_record_remove(tool, "cookies/", bookie);
    if (!status)
        printf("%s is decommissioned: no ledger needs it, its cookie is deleted\n", bookie);
    return status;
}

static const struct rt_option options[] = {BOOKIE_FLAGS_METADATA};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_decommission = {
    .cli =
        {.name = "decommission",
         .summary = "Remove a stopped bookie from the cluster.",
         .usage = "BOOKIE [FLAGS]",
         .about =
             "Deletes the cookie of the bookie. The command fails and changes nothing while\n"
             "the bookie runs or while the metadata of a ledger names it. 'geminga bookie drain'\n"
             "moves its ledgers to other bookies before you stop it.",
         .options = &table,
         .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .arguments_min = 1,
    .arguments_max = 1,
    .check = check_decommission,
    .run = run_decommission,
};
