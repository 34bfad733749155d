// `geminga bookie readonly`, `gc`, `compact` and `accept-loss`: commands sent to a running bookie
// over HTTP.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/bookie/bookie_commands.h"
#include "cli/shared/http_fetch.h"
#include "runtime/address.h"

// CALLS

static const char *url_find(struct bookie_tool *tool) {
    if (tool->flags.url[0]) return tool->flags.url;
    return rt_arena_print(&tool->arena, "http://127.0.0.1:%d", (int)tool->config.values.http_port);
}

// Prints the body of the response. On an error, prints the reason that the bookie gave.
static int http_request_and_print(struct bookie_tool *tool, const char *method, const char *target,
                                  const char *body) {
    const struct rt_http_client_request request = {
        .method = method, .url = url_find(tool), .target = target, .body = rt_bytes_of(body)};
    struct http_answer answer;
    if (!http_is_plain_url(request.url))
        return bookie_tool_misused(tool, "--url is http://host:port");
    rt_err err = http_ask(tool->machine, &request, &answer);
    if (err)
        return bookie_tool_fail(tool, "%s: %s; check that the bookie has httpServerEnabled=true",
                                answer.server, http_err_text(err));
    const char *text = rt_http_response_text(&answer.response);
    int status = CLI_OK;
    if (answer.response.status != 200)
        status = bookie_tool_fail(tool, "%s answered %d: %s", answer.server, answer.response.status,
                                  text);
    else if (text[0])
        printf("%s\n", text);
    rt_http_response_fini(&answer.response);
    return status;
}

// THE COMMANDS

static int run_read_only(struct bookie_tool *tool) {
    static const char target[] = "/api/v1/bookie/state/readonly";
    if (!tool->argument_count) return http_request_and_print(tool, "GET", target, "");
    const char *wanted = tool->arguments[0];
    if (strcmp(wanted, "on") == 0)
        return http_request_and_print(tool, "PUT", target, "{\"readOnly\":true}");
    if (strcmp(wanted, "off") == 0)
        return http_request_and_print(tool, "PUT", target, "{\"readOnly\":false}");
    return bookie_tool_misused(tool, "expected on or off");
}

static int run_gc(struct bookie_tool *tool) {
    if (tool->flags.status)
        return http_request_and_print(tool, "GET", "/api/v1/bookie/gc_details", "");
    return http_request_and_print(tool, "PUT", "/api/v1/bookie/gc",
                                  "{\"forceMajor\":false,\"forceMinor\":false}");
}

// Without --major or --minor, both compactions are meant.
static int run_compact(struct bookie_tool *tool) {
    const struct bookie_flags *flags = &tool->flags;
    bool both = flags->major == flags->minor;
    const char *verb = flags->suspend ? "suspend" : flags->resume ? "resume" : "force";
    const char *target = flags->suspend  ? "/api/v1/bookie/gc/suspend_compaction"
                         : flags->resume ? "/api/v1/bookie/gc/resume_compaction"
                                         : "/api/v1/bookie/gc";
    if (flags->suspend && flags->resume)
        return bookie_tool_misused(tool, "--suspend and --resume cannot be used together");
    return http_request_and_print(tool, "PUT", target,
                                  rt_arena_print(&tool->arena, "{\"%sMajor\":%s,\"%sMinor\":%s}",
                                                 verb, both || flags->major ? "true" : "false",
                                                 verb, both || flags->minor ? "true" : "false"));
}

static int run_accept_loss(struct bookie_tool *tool) {
    return http_request_and_print(tool, "PUT", "/api/v1/bookie/state/accept_loss", "");
}

#define BOOKIE_FLAGS_HTTP                                                                       \
    BOOKIE_FLAG_CONFIG, TEXT_OPTION("url", BOOKIE_AT(url), "",                                  \
                                    "HTTP address of the bookie, http://HOST:PORT. Without it " \
                                    "this is httpServerPort on this computer.")

static const struct rt_option read_only_options[] = {BOOKIE_FLAGS_HTTP};
static const struct rt_option_table read_only_table = OPTION_TABLE("flags", read_only_options);
static const struct rt_option gc_options[] = {
    BOOKIE_FLAGS_HTTP,
    BOOL_OPTION("status", BOOKIE_AT(status), "false",
                "Show the current and past garbage collections instead of starting one."),
};
static const struct rt_option_table gc_table = OPTION_TABLE("flags", gc_options);
static const struct rt_option compact_options[] = {
    BOOKIE_FLAGS_HTTP,
    BOOL_OPTION("major", BOOKIE_AT(major), "false", "Only the major compaction."),
    BOOL_OPTION("minor", BOOKIE_AT(minor), "false", "Only the minor compaction."),
    BOOL_OPTION("suspend", BOOKIE_AT(suspend), "false",
                "Start no further compactions until --resume or a restart of the bookie."),
    BOOL_OPTION("resume", BOOKIE_AT(resume), "false", "Allow compactions again after --suspend."),
};
static const struct rt_option_table compact_table = OPTION_TABLE("flags", compact_options);

const struct bookie_command bookie_command_read_only = {
    .cli = {.name = "readonly",
            .summary = "Make a running bookie read-only, or writable again.",
            .usage = "[on|off] [FLAGS]",
            .about =
                "Without on or off, the command prints the current state. The bookie needs\n"
                "httpServerEnabled=true. The bookie of a standalone uses the HTTP port of the\n"
                "standalone.",
            .options = &read_only_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_MACHINE,
    .arguments_max = 1,
    .run = run_read_only,
};

const struct bookie_command bookie_command_accept_loss = {
    .cli = {.name = "accept-loss",
            .summary = "Let a running bookie report possibly lost entries as missing.",
            .usage = "[FLAGS]",
            .about =
                "After data loss, a bookie does not answer that an entry does not exist if it\n"
                "may have lost it. If too many bookies of a ledger lost data at once, the ledger\n"
                "cannot be opened. This command ends that state on one bookie. Entries that only\n"
                "the lost disks contained are then lost for good. The bookie needs\n"
                "httpServerEnabled=true.",
            .options = &read_only_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_MACHINE,
    .run = run_accept_loss,
};

const struct bookie_command bookie_command_gc = {
    .cli = {.name = "gc",
            .summary = "Start a garbage collection on a running bookie.",
            .usage = "[FLAGS]",
            .about = "Removes deleted ledgers, and ledger files without live entries. The command\n"
                     "does not wait for the end; --status shows the progress. The bookie needs\n"
                     "httpServerEnabled=true.",
            .options = &gc_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_MACHINE,
    .run = run_gc,
};

const struct bookie_command bookie_command_compact = {
    .cli = {.name = "compact",
            .summary = "Start, suspend or resume compactions on a running bookie.",
            .usage = "[FLAGS]",
            .about =
                "Starts a garbage collection, then the major and the minor compaction, or only\n"
                "one of them. The command does not wait for the end; 'geminga bookie gc\n"
                "--status' shows the progress. The bookie needs httpServerEnabled=true.",
            .options = &compact_table,
            .run = bookie_tool_main},
    .uses = BOOKIE_USES_MACHINE,
    .run = run_compact,
};
