#include "cli/bookie/bookie_metadata.h"

#include <stdio.h>
#include <string.h>

#include "bookie/server/integrity/ledger_tree.h"
#include "runtime/address.h"

// CALLS

static bool metadata_request_send(struct bookie_tool *tool, int32_t opcode, const char *path) {
    char whole[1024];
    snprintf(whole, sizeof(whole), "%s%s", tool->config.root, path);
    const struct proto_zk_request request = {.op = {.opcode = opcode, .path = rt_bytes_of(whole)}};
    zk_session_call(&tool->session, &request, NULL, &tool->answer);
    return tool->answer.err == RT_OK;
}

bool bookie_metadata_children(struct bookie_tool *tool, const char *path) {
    return metadata_request_send(tool, PROTO_ZK_OP_GET_CHILDREN2, path);
}

bool bookie_metadata_get(struct bookie_tool *tool, const char *path) {
    return metadata_request_send(tool, PROTO_ZK_OP_GET_DATA, path);
}

bool bookie_metadata_is_missing(const struct bookie_tool *tool) {
    return tool->answer.err == RT_EREFUSED && tool->answer.zk_err == PROTO_ZK_ERR_NONODE;
}

struct bookie_names bookie_names_copy(const struct bookie_tool *tool, struct rt_arena *arena) {
    const struct proto_zk_strings *found = &tool->answer.body.names;
    struct bookie_names names = {rt_arena_zero(arena, found->count + 1, sizeof(const char *)),
                                 found->count};
    for (size_t i = 0; i < found->count; i++)
        names.items[i] = rt_arena_text(arena, found->items[i]);
    bookie_ledger_names_sort(names.items, names.count);
    return names;
}

// LEDGERS

enum { PATH_SIZE = 256 };

// A branch that has been removed meanwhile had no ledgers left.
static int ledger_subtree_scan(struct bookie_tool *tool, struct bookie_ledger_scan *scan,
                               const char *path, unsigned depth) {
    if (!bookie_metadata_children(tool, path)) {
        bool was_removed = depth > 0 && bookie_metadata_is_missing(tool);
        return was_removed ? CLI_OK : bookie_tool_metadata_error(tool, tool->config.root);
    }
    struct rt_arena arena = {0};
    struct bookie_names names = bookie_names_copy(tool, &arena);
    int status = CLI_OK;
    for (size_t i = 0; i < names.count && status == CLI_OK; i++) {
        char below[PATH_SIZE];
        int64_t ledger;
        snprintf(below, sizeof(below), "%s/%s", path, names.items[i]);
        if (names.items[i][0] == 'L' && proto_ledger_path_parse(rt_bytes_of(below), &ledger))
            status = scan->each(scan, ledger);
        else if (bookie_ledger_name_is_branch(names.items[i], depth) &&
                 depth < BOOKIE_LEDGER_DEPTH_MAX)
            status = ledger_subtree_scan(tool, scan, below, depth + 1);
    }
    rt_arena_fini(&arena);
    return status;
}

int bookie_ledgers_scan(struct bookie_tool *tool, struct bookie_ledger_scan *scan) {
    return ledger_subtree_scan(tool, scan, "", 0);
}

bool bookie_ledger_get(struct bookie_tool *tool, int64_t ledger, struct rt_arena *arena,
                       struct proto_ledger_metadata *metadata, int *status) {
    char path[PROTO_LEDGER_PATH_SIZE];
    struct rt_why why = {{0}};
    proto_ledger_path(ledger, path);
    *status = CLI_OK;
    bool has_it = bookie_metadata_get(tool, path);
    if (!has_it && bookie_metadata_is_missing(tool)) {
        // Some of BookKeeper's ledger managers use only the long path.
        proto_ledger_path_in(ledger, true, path);
        has_it = bookie_metadata_get(tool, path);
    }
    if (!has_it) {
        if (!bookie_metadata_is_missing(tool)) *status = bookie_tool_metadata_error(tool, path);
        return false;
    }
    struct rt_bytes data = rt_arena_copy(arena, tool->answer.body.data);
    if (!proto_ledger_metadata_decode(data, arena, metadata, &why)) return true;
    *status = bookie_tool_fail(tool, "metadata of ledger %lld: %s", (long long)ledger, why.text);
    return false;
}

bool bookie_ledger_needs(const struct proto_ledger_metadata *metadata, struct rt_bytes bookie) {
    for (size_t i = 0; i < metadata->segment_count; i++) {
        for (uint32_t k = 0; k < metadata->ensemble_size; k++) {
            if (rt_bytes_equal(metadata->segments[i].bookies[k], bookie)) return true;
        }
    }
    return false;
}

// ADDRESSES

static void endpoint_print(char out[300], const struct proto_bookie_endpoint *endpoint) {
    char place[300];
    snprintf(place, sizeof(place), "%.*s:%d",
             (int)(endpoint->host.size < 280 ? endpoint->host.size : 280),
             (const char *)endpoint->host.data, (int)endpoint->port);
    rt_address_print_id(out, sizeof(place), rt_bytes_of(place));
}

void bookie_address_read(struct rt_bytes id, struct rt_bytes data, struct bookie_address *address) {
    struct rt_arena arena = {0};
    struct proto_bookie_info info = {0};
    *address = (struct bookie_address){0};
    if (data.size == 0)
        rt_address_print_id(address->rpc, sizeof(address->rpc), id);
    else if (proto_bookie_info_decode(data, &arena, &info))
        info.endpoint_count = 0;
    for (size_t i = 0; i < info.endpoint_count; i++) {
        const struct proto_bookie_endpoint *endpoint = &info.endpoints[i];
        if (rt_bytes_equal(endpoint->protocol, rt_bytes_of("bookie-rpc")))
            endpoint_print(address->rpc, endpoint);
        if (rt_bytes_equal(endpoint->protocol, rt_bytes_of("http")))
            endpoint_print(address->http, endpoint);
    }
    rt_arena_fini(&arena);
}
