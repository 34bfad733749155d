// `geminga bookie list` and `info`: the bookies of a cluster.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/bookie_metadata.h"
#include "cli/bookie/bookie_wire.h"
#include "cli/zk/zk_print.h"

struct member {
    const char *id, *state;
    struct bookie_address address;
};

struct cluster {
    struct rt_arena arena;
    struct member *members;
    size_t count;
};

static bool is_known(const struct cluster *cluster, const char *id) {
    for (size_t i = 0; i < cluster->count; i++) {
        if (strcmp(cluster->members[i].id, id) == 0) return true;
    }
    return false;
}

// A registration that has disappeared since its name was read is not an error: that bookie has
// stopped.
static bool bookie_registration_read(struct bookie_tool *tool, struct cluster *cluster,
                                     const char *parent, const char *id, const char *state) {
    struct member *member = &cluster->members[cluster->count];
    char path[700];
    *member = (struct member){.id = id, .state = state};
    if (parent) {
        snprintf(path, sizeof(path), "%s/%.512s", parent, id);
        if (!bookie_metadata_get(tool, path)) return bookie_metadata_is_missing(tool);
        bookie_address_read(rt_bytes_of(id), tool->answer.body.data, &member->address);
    }
    cluster->count++;
    return true;
}

// `names` is the path that lists the ids. `parent` is the path of the registrations, or NULL if
// there are none.
static int listed_bookies_add(struct bookie_tool *tool, struct cluster *cluster, const char *names,
                              const char *parent, const char *state) {
    if (!bookie_metadata_children(tool, names))
        return bookie_metadata_is_missing(tool) && strcmp(names, "/available") != 0
                   ? CLI_OK
                   : bookie_tool_metadata_error(tool, names);
    struct bookie_names ids = bookie_names_copy(tool, &cluster->arena);
    struct member *all =
        rt_arena_zero(&cluster->arena, cluster->count + ids.count + 1, sizeof(*all));
    if (cluster->count) memcpy(all, cluster->members, cluster->count * sizeof(*all));
    cluster->members = all;
    for (size_t i = 0; i < ids.count; i++) {
        if (strcmp(ids.items[i], "readonly") == 0 || is_known(cluster, ids.items[i])) continue;
        if (!bookie_registration_read(tool, cluster, parent, ids.items[i], state))
            return bookie_tool_metadata_error(tool, ids.items[i]);
    }
    return CLI_OK;
}

static int cluster_read(struct bookie_tool *tool, struct cluster *cluster, bool absent_too) {
    int status = listed_bookies_add(tool, cluster, "/available", "/available", "writable");
    if (!status)
        status = listed_bookies_add(tool, cluster, "/available/readonly", "/available/readonly",
                                    "read-only");
    if (!status && absent_too)
        status = listed_bookies_add(tool, cluster, "/cookies", NULL, "absent");
    return status;
}

// LIST

static void bookie_print(const struct bookie_tool *tool, const struct member *member) {
    const struct bookie_address *address = &member->address;
    if (!tool->flags.json) {
        printf("%-24s  %-9s  %-21s  %s\n", member->id, member->state,
               address->rpc[0] ? address->rpc : "-", address->http[0] ? address->http : "-");
        return;
    }
    json_t *json = json_object();
    rt_json_set_text(json, "bookie", rt_bytes_of(member->id));
    rt_json_set_text(json, "state", rt_bytes_of(member->state));
    rt_json_set_text(json, "address", rt_bytes_of(address->rpc));
    rt_json_set_text(json, "http", rt_bytes_of(address->http));
    zk_json_print(json);
}

static int run_list(struct bookie_tool *tool) {
    struct cluster cluster = {0};
    int status = cluster_read(tool, &cluster, true);
    if (!status && !tool->flags.json && cluster.count)
        printf("%-24s  %-9s  %-21s  %s\n", "BOOKIE", "STATE", "ADDRESS", "HTTP");
    for (size_t i = 0; !status && i < cluster.count; i++) bookie_print(tool, &cluster.members[i]);
    rt_arena_fini(&cluster.arena);
    return status;
}

// INFO

static void disk_space_print(const struct bookie_tool *tool, const char *id, int64_t total,
                             int64_t free) {
    if (tool->flags.json) {
        json_t *json = json_object();
        rt_json_set_text(json, "bookie", rt_bytes_of(id));
        rt_json_set_number(json, "totalSpace", total);
        rt_json_set_number(json, "freeSpace", free);
        zk_json_print(json);
        return;
    }
    double gib = 1 << 30;
    printf("%-24s  %10.1f GiB free of %10.1f GiB  %3d %% used\n", id, (double)free / gib,
           (double)total / gib, total > 0 ? (int)(100 - 100.0 * (double)free / (double)total) : 0);
}

static int bookie_disk_space_query(struct bookie_tool *tool, const struct member *member,
                                   int64_t *total, int64_t *free) {
    const struct proto_bk_request request = {.form = PROTO_BK_V3,
                                             .kind = PROTO_BK_BOOKIE_INFO,
                                             .version = 3,
                                             .request_id = 1,
                                             .info_mask = 3};
    struct bookie_wire_answer answer = {.response.form = PROTO_BK_V3};
    const struct proto_bk_response *response = &answer.response;
    struct rt_why why = {{0}};
    int status = CLI_OK;
    rt_err err = member->address.rpc[0]
                     ? bookie_wire_ask(tool, member->address.rpc, &request, &answer, &why)
                     : rt_why_set(&why, RT_EADDRESS, "%s", rt_err_text(RT_EADDRESS));
    if (err) {
        status = bookie_tool_fail(tool, "%s at %s: %s", member->id, member->address.rpc, why.text);
    } else if (response->code != PROTO_BK_OK) {
        status = bookie_tool_fail(tool, "%s: the bookie answered %s", member->id,
                                  proto_bk_code_name(response->code));
    } else {
        disk_space_print(tool, member->id, response->total_bytes, response->free_bytes);
        *total += response->total_bytes;
        *free += response->free_bytes;
    }
    rt_buf_fini(&answer.packet);
    return status;
}

// A bookie that does not answer is reported, and the others are still shown.
static int run_info(struct bookie_tool *tool) {
    struct cluster cluster = {0};
    int64_t total = 0, free = 0;
    const char *only = tool->argument_count ? tool->arguments[0] : NULL;
    int status = cluster_read(tool, &cluster, false);
    bool has_found = false;
    for (size_t i = 0; i < cluster.count; i++) {
        if (only && strcmp(cluster.members[i].id, only) != 0) continue;
        has_found = true;
        if (bookie_disk_space_query(tool, &cluster.members[i], &total, &free)) status = CLI_FAILED;
    }
    if (!status && only && !has_found)
        status = bookie_tool_fail(tool, "no bookie '%s' is registered", only);
    if (!only && cluster.count > 1) disk_space_print(tool, "cluster", total, free);
    rt_arena_fini(&cluster.arena);
    return status;
}

static const struct rt_option options[] = {BOOKIE_FLAGS_METADATA, BOOKIE_FLAG_JSON};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_list = {
    .cli = {.name = "list",
            .summary = "List the bookies of the cluster.",
            .usage = "[FLAGS]",
            .about =
                "Lists writable and read-only bookies, and bookies that have a cookie but do not\n"
                "run.",
            .options = &table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .run = run_list,
};

const struct bookie_command bookie_command_info = {
    .cli = {.name = "info",
            .summary = "Show the disk space of each bookie.",
            .usage = "[BOOKIE] [FLAGS]",
            .about =
                "The space is asked from the bookies. The exit status is 1 if a bookie does not\n"
                "answer.",
            .options = &table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .arguments_max = 1,
    .run = run_info,
};
