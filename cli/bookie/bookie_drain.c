// `geminga bookie drain`: moves the ledgers of a running bookie to other bookies.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/autorecovery/drain.h"
#include "cli/bookie/bookie_commands.h"
#include "cli/zk/zk_print.h"
#include "runtime/latch.h"

enum { EXIT_REFUSED = 3, WRITABLE_COUNTS = 5 };

struct call {
    struct bookie_tool *tool;
    struct ledger_access access;
    struct drain drain;
    struct rt_task start, closed;
    struct rt_timer limit;  // ends the command if the metadata service does not answer
    struct rt_latch *ended;
    struct rt_why why;
    rt_err err;
    uint64_t printed;   // number of ledgers in the last line of progress
    unsigned writable;  // number of counts at which the bookie was still writable
};

// OUTPUT

static void json_print(const struct drain *drain) {
    json_t *json = json_object();
    rt_json_set_text(json, "bookie", rt_bytes_of(drain->bookie));
    rt_json_set_text(json, "state", rt_bytes_of(drain_state_name(drain->state)));
    rt_json_set_bool(json, "readOnly", drain->is_read_only);
    rt_json_set_number(json, "ledgers", (int64_t)drain->ledgers);
    rt_json_set_number(json, "bytes", (int64_t)drain->bytes);
    if (drain->state == DRAIN_REFUSED)
        rt_json_set_text(json, "reason", rt_bytes_of(drain->why.text));
    zk_json_print(json);
}

static void state_print(const struct call *call) {
    const struct drain *drain = &call->drain;
    if (call->tool->flags.json) {
        json_print(drain);
    } else if (drain->state == DRAIN_DRAINING) {
        printf("%s is being drained: %" PRIu64 " ledgers (about %.1f MiB) are left\n",
               drain->bookie, drain->ledgers, (double)drain->bytes / (1 << 20));
    } else if (drain->state == DRAIN_DRAINED) {
        printf(
            "%s is drained: no ledger needs it. Stop it, then run 'geminga bookie "
            "decommission %s'\n",
            drain->bookie, drain->bookie);
    } else if (drain->state == DRAIN_NONE) {
        printf("%s is not being drained: %" PRIu64 " ledgers use it\n", drain->bookie,
               drain->ledgers);
    }
    fflush(stdout);
}

static void on_progress(struct drain *drain) {
    struct call *call = rt_container_of(drain, struct call, drain);
    if (call->printed != drain->ledgers) state_print(call);
    call->printed = drain->ledgers;
    if (!drain->is_read_only && ++call->writable == WRITABLE_COUNTS)
        fprintf(stderr,
                "geminga bookie drain: the bookie is still writable. If it is one of Apache's, run "
                "'geminga bookie readonly on --url http://HOST:PORT'\n");
}

// THE CALL, on the loop

static void on_ledger_access_closed(struct rt_task *task) {
    rt_latch_open(rt_container_of(task, struct call, closed)->ended);
}

static void drain_command_end(struct call *call) {
    rt_timer_cancel(&call->limit);
    rt_task_init(&call->closed, on_ledger_access_closed, "drain.closed");
    ledger_access_close(&call->access, &call->closed);
}

static void on_drain_done(struct drain *drain, rt_err err) {
    struct call *call = rt_container_of(drain, struct call, drain);
    call->err = err;
    call->why = drain->why;
    drain_command_end(call);
}

// Ends the command with an error if the metadata service has been unreachable for the timeout. The
// drain itself goes on without the command.
static void on_metadata_timeout_timer(struct rt_timer *timer) {
    struct call *call = rt_container_of(timer, struct call, limit);
    uint64_t timeout_ns = call->tool->flags.timeout_ms * RT_NS_PER_MS, since_ns = 0;
    bool is_reachable = meta_records_are_reachable(call->access.records, &since_ns);
    if (is_reachable || rt_loop_now(call->access.loop) - since_ns < timeout_ns)
        return rt_timer_after(timer, timeout_ns / 4);
    call->err = rt_why_set(&call->why, RT_ETIMEDOUT, "no metadata service answers at %s%s",
                           call->tool->config.servers, ZK_STANDALONE_ADVICE);
    rt_latch_open(call->ended);
}

static void on_start(struct rt_task *task) {
    struct call *call = rt_container_of(task, struct call, start);
    const struct bookie_flags *flags = &call->tool->flags;
    struct rt_loop *loop = call->tool->machine->loops[0];
    const struct ledger_access_options options = {.servers = call->tool->config.servers,
                                                  .root = call->tool->config.root,
                                                  .security = call->tool->config.security,
                                                  .bookie_tls =
                                                      bookie_config_client_tls(&call->tool->config),
                                                  .session_timeout_ms = flags->timeout_ms};
    call->err = ledger_access_open(&call->access, loop, &options, &call->why);
    if (call->err) return rt_latch_open(call->ended);
    call->drain = (struct drain){.access = &call->access,
                                 .bookie = call->tool->arguments[0],
                                 .action = flags->cancel   ? DRAIN_CANCEL
                                           : flags->status ? DRAIN_STATUS
                                                           : DRAIN_START,
                                 .waits = flags->wait,
                                 .racks_min = (unsigned)flags->racks_min,
                                 .progress = on_progress,
                                 .done = on_drain_done};
    rt_timer_init(&call->limit, loop, on_metadata_timeout_timer, "drain.limit");
    rt_timer_after(&call->limit, flags->timeout_ms * RT_NS_PER_MS / 4);
    drain_start(&call->drain);
}

// THE COMMAND

static int check_drain(struct bookie_tool *tool) {
    const struct bookie_flags *flags = &tool->flags;
    if (!proto_bookie_id_is_valid(rt_bytes_of(tool->arguments[0])))
        return bookie_tool_misused(tool, "the bookie id is not valid");
    if (flags->wait + flags->cancel + flags->status > 1)
        return bookie_tool_misused(tool, "--wait, --status and --cancel exclude each other");
    return CLI_OK;
}

static int run_drain(struct bookie_tool *tool) {
    struct call *call = RT_NEW(struct call);
    call->tool = tool;
    call->printed = UINT64_MAX;
    call->ended = rt_latch_new();
    rt_task_init(&call->start, on_start, "drain.start");
    rt_post(tool->machine->loops[0], &call->start);
    rt_latch_wait(call->ended);
    if (call->err) {
        // Exits without cleaning up, since requests may still wait for the metadata service.
        bookie_tool_fail(tool, "%s", call->why.text);
        quick_exit(CLI_FAILED);
    }
    state_print(call);
    enum drain_state state = call->drain.state;
    int status = CLI_OK;
    if (state == DRAIN_REFUSED) {
        bookie_tool_fail(tool, "refused: %s", call->drain.why.text);
        status = EXIT_REFUSED;
    } else if (tool->flags.wait && state != DRAIN_DRAINED) {
        status = bookie_tool_fail(tool, "the drain was cancelled");
    }
    rt_latch_free(call->ended);
    rt_free(call);
    return status;
}

static const struct rt_option options[] = {
    BOOKIE_FLAGS_METADATA,
    BOOKIE_FLAG_JSON,
    BOOL_OPTION("wait", BOOKIE_AT(wait), "false",
                "Wait until no ledger needs the bookie, and print the progress."),
    BOOL_OPTION("status", BOOKIE_AT(status), "false",
                "Only print how many ledgers the bookie has."),
    BOOL_OPTION("cancel", BOOKIE_AT(cancel), "false",
                "End the drain. The bookie becomes writable; moved ledgers stay where they are."),
    INT_OPTION(
        "minNumRacksPerWriteQuorum", BOOKIE_AT(racks_min), "2", 1, 1000,
        "Refuse if the copies of an entry could then be in fewer racks. 1 allows every drain."),
};
static const struct rt_option_table table = OPTION_TABLE("flags", options);

const struct bookie_command bookie_command_drain = {
    .cli =
        {.name = "drain",
         .summary = "Move the ledgers of a running bookie to other bookies.",
         .usage = "BOOKIE [--wait | --status | --cancel] [FLAGS]",
         .about =
             "Makes the bookie read-only, also after a restart, while 'geminga autorecovery'\n"
             "copies its ledgers to other bookies. No entry has fewer copies meanwhile. The\n"
             "drain goes on when this command ends; the same command shows its progress.\n"
             "Then stop the bookie and run 'geminga bookie decommission'.\n"
             "\n"
             "Exit status: 0 started or drained, 1 error, 2 wrong usage, 3 refused, because too\n"
             "few bookies or racks would remain.",
         .options = &table,
         .run = bookie_tool_main},
    .uses = BOOKIE_USES_MACHINE,
    .arguments_min = 1,
    .arguments_max = 1,
    .check = check_drain,
    .run = run_drain,
};
