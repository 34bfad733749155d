// `geminga bookie cookie`: the cookies in the metadata, which say which bookie owns which
// directories.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/cookies.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/bookie/bookie_metadata.h"
#include "cli/shared/unknown_word.h"
#include "runtime/file.h"

enum { COOKIE_MAX = 64 << 10 };

static const char *cookie_path_of(const char *bookie, char path[700]) {
    snprintf(path, 700, "/cookies/%.512s", bookie);
    return path;
}

static int cookie_op_send(struct bookie_tool *tool, struct proto_zk_op *op, const char *path) {
    char whole[1024];
    snprintf(whole, sizeof(whole), "%s%s", tool->config.root, path);
    const struct proto_zk_acl anyone = {PROTO_ZK_PERM_ALL,
                                        {rt_bytes_of("world"), rt_bytes_of("anyone")}};
    if (op->opcode == PROTO_ZK_OP_DELETE) {
        op->versioned.path = rt_bytes_of(whole);
    } else {
        op->create.path = rt_bytes_of(whole);
        op->create.acl = (struct proto_zk_acls){.items = &anyone, .count = 1};
    }
    const struct proto_zk_request request = {.op = *op};
    zk_session_call(&tool->session, &request, NULL, &tool->answer);
    return tool->answer.err ? CLI_FAILED : CLI_OK;
}

// GET, DELETE

static int cookie_get(struct bookie_tool *tool, const char *bookie) {
    char path[700];
    if (!bookie_metadata_get(tool, cookie_path_of(bookie, path)))
        return bookie_metadata_is_missing(tool)
                   ? bookie_tool_fail(tool, "'%s' has no cookie in the metadata service", bookie)
                   : bookie_tool_metadata_error(tool, path);
    fwrite(tool->answer.body.data.data, 1, tool->answer.body.data.size, stdout);
    return CLI_OK;
}

static int cookie_delete(struct bookie_tool *tool, const char *bookie) {
    char path[700];
    struct proto_zk_op op = {.opcode = PROTO_ZK_OP_DELETE, .versioned = {.version = -1}};
    if (!cookie_op_send(tool, &op, cookie_path_of(bookie, path))) return CLI_OK;
    return bookie_metadata_is_missing(tool)
               ? bookie_tool_fail(tool, "'%s' has no cookie in the metadata service", bookie)
               : bookie_tool_metadata_error(tool, path);
}

// GENERATE, CREATE

static int cookie_print(struct bookie_tool *tool, const char *bookie, struct rt_buf *text) {
    struct proto_cookie cookie;
    bookie_cookie_make(&tool->config, bookie, &tool->arena, &cookie);
    bool has_instance = bookie_metadata_get(tool, "/INSTANCEID");
    if (!has_instance && !bookie_metadata_is_missing(tool))
        return bookie_tool_metadata_error(tool, "/INSTANCEID");
    cookie.has_instance = has_instance;
    if (has_instance) cookie.instance = rt_arena_copy(&tool->arena, tool->answer.body.data);
    proto_cookie_encode(&cookie, text);
    return CLI_OK;
}

static int cookie_generate(struct bookie_tool *tool, const char *bookie) {
    struct rt_buf text = {0};
    int status = cookie_print(tool, bookie, &text);
    if (!status) fwrite(text.data, 1, text.size, stdout);
    rt_buf_fini(&text);
    return status;
}

// Strips the shard rule from the cookie. Only a bookie's own files have it, not the cookie in the
// metadata.
static bool shard_rule_strip(struct rt_buf *text) {
    struct bookie_shard_rule rule;
    struct rt_bytes cookie = rt_buf_bytes(text);
    if (bookie_shard_rule_decode(&cookie, &rule)) return false;
    if (cookie.size) memmove(text->data, cookie.data, cookie.size);
    text->size = cookie.size;
    return true;
}

// Reads a cookie from a file: the output of 'generate', or current/VERSION of a bookie's directory.
static int cookie_load(struct bookie_tool *tool, const char *bookie, struct rt_buf *text) {
    struct rt_why why = {{0}};
    struct rt_file *file = NULL;
    struct proto_cookie cookie;
    size_t size = 0;
    const char *path = tool->flags.file;
    rt_err err = rt_file_open_now(tool->machine, path, RT_FILE_READ, &file, &why);
    if (err) return bookie_tool_fail(tool, "%s", why.text);
    rt_buf_reserve(text, COOKIE_MAX);
    err = rt_file_read_now(file, 0, text->data, COOKIE_MAX, &size);
    rt_file_close_now(file);
    text->size = size;
    if (err) return bookie_tool_fail(tool, "%s: %s", path, rt_err_text(err));
    if (!shard_rule_strip(text))
        return bookie_tool_fail(tool, "%s: the line with the shards cannot be read", path);
    if (proto_cookie_decode(rt_buf_bytes(text), &tool->arena, &cookie, &why))
        return bookie_tool_fail(tool, "%s: %s", path, why.text);
    if (!rt_bytes_equal(cookie.bookie, rt_bytes_of(bookie)))
        return bookie_tool_fail(tool, "%s is the cookie of '%.*s', not of '%s'", path,
                                (int)cookie.bookie.size, (const char *)cookie.bookie.data, bookie);
    return CLI_OK;
}

static int cookie_create(struct bookie_tool *tool, const char *bookie) {
    char path[700];
    struct rt_buf text = {0};
    int status =
        tool->flags.file[0] ? cookie_load(tool, bookie, &text) : cookie_print(tool, bookie, &text);
    // /cookies is missing only in a cluster that never had a bookie.
    struct proto_zk_op parent = {.opcode = PROTO_ZK_OP_CREATE2};
    if (!status && cookie_op_send(tool, &parent, "/cookies") &&
        tool->answer.zk_err != PROTO_ZK_ERR_NODEEXISTS)
        status = bookie_tool_metadata_error(tool, "/cookies");
    struct proto_zk_op op = {.opcode = PROTO_ZK_OP_CREATE2,
                             .create = {.data = rt_buf_bytes(&text)}};
    if (!status && cookie_op_send(tool, &op, cookie_path_of(bookie, path)))
        status = bookie_tool_metadata_error(tool, path);
    rt_buf_fini(&text);
    return status;
}

// THE COMMAND

static const struct {
    const char *name;
    int (*run)(struct bookie_tool *tool, const char *bookie);
} actions[] = {{"get", cookie_get},
               {"create", cookie_create},
               {"delete", cookie_delete},
               {"generate", cookie_generate}};

enum { ACTION_COUNT = sizeof(actions) / sizeof(actions[0]) };

static size_t action_find(const struct bookie_tool *tool) {
    size_t at = 0;
    while (at < ACTION_COUNT && strcmp(actions[at].name, tool->arguments[0]) != 0) at++;
    return at;
}

static int check_cookie(struct bookie_tool *tool) {
    if (!proto_bookie_id_is_valid(rt_bytes_of(tool->arguments[1])))
        return bookie_tool_misused(tool, "the bookie id is not valid");
    if (action_find(tool) < ACTION_COUNT) return CLI_OK;
    const char *names[ACTION_COUNT];
    for (size_t i = 0; i < ACTION_COUNT; i++) names[i] = actions[i].name;
    return cli_refuse_word("bookie cookie", "action", tool->arguments[0], names, ACTION_COUNT);
}

static int run_cookie(struct bookie_tool *tool) {
    return actions[action_find(tool)].run(tool, tool->arguments[1]);
}

static const struct rt_option options[] = {
    BOOKIE_FLAGS_METADATA,
    BOOKIE_FLAGS_DISKS,
    TEXT_OPTION("file", BOOKIE_AT(file), "",
                "File with the cookie that 'create' writes, in the format that 'generate' prints."),
};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_cookie = {
    .cli = {.name = "cookie",
            .summary = "Show, create or delete the cookie of a bookie.",
            .usage = "get|create|delete|generate BOOKIE [FLAGS]",
            .about =
                "The cookie of a bookie lists its directories. It is kept in the metadata\n"
                "service and in each directory; a bookie does not start if they differ. 'get'\n"
                "prints the cookie in the metadata service and 'delete' removes it. 'generate'\n"
                "prints a cookie for the directories of the configuration. 'create' writes such\n"
                "a cookie, or that of --file, to the metadata service.",
            .options = &table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_METADATA,
    .arguments_min = 2,
    .arguments_max = 2,
    .check = check_cookie,
    .run = run_cookie,
};
