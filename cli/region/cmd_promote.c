// `geminga region promote`: the standby becomes the primary at its last complete cut.
#include "cli/region/pair_call.h"
#include "cli/region/pair_view.h"
#include "cli/shared/pulsar_run.h"

// Whether the cluster is a primary in normal service. It would accept the request, but a command
// meant for its standby must not look successful.
static bool is_ordinary_primary(const json_t *status) {
    return standby_status_has_role(status, "primary") && !pair_is(status, "isWaiting") &&
           (!rt_json_integer_of(status, "forkMs") ||
            standby_status_has_role(json_object_get(status, "partner"), "standby"));
}

static int serving_primary_await(struct region_run *run, struct pair_call *state) {
    const uint64_t until_ms = pair_now_ms(run) + run->flags.timeout_s * 1000;
    for (;; pair_pause(run)) {
        if (!pair_call_send(run, state) && !pair_call_may_recover(state))
            return pair_call_complain(run, state);
        const json_t *status = state->value;
        if (standby_status_has_role(status, "primary") && pair_is(status, "serves")) return CLI_OK;
        if (standby_status_has_role(status, "fenced")) {
            pulsar_complain(run->session.command,
                            "this cluster is fenced, since its partner was promoted");
            return CLI_FAILED;
        }
        if (pair_now_ms(run) < until_ms) continue;
        const char *problem = status ? rt_json_text_of(status, "problem") : state->why;
        pulsar_complain(run->session.command,
                        "the promotion goes on, but the cluster does not serve yet%s%s; see "
                        "`geminga region status`",
                        *problem ? ": " : "", problem);
        return CLI_FAILED;
    }
}

static void next_steps_print(struct region_run *run, const json_t *status) {
    const char *former = rt_json_text_of(status, "partnerUrl");
    pair_progress_print(
        run,
        "Move the clients to it. Stop the former primary if it runs: while it is cut "
        "off, it goes on confirming messages.");
    pair_progress_print(
        run, "When the former primary is back, save what only it has, and make it the standby:");
    pair_progress_print(run, "  geminga region export --to DIR --url %s", former);
    pair_progress_print(run, "  geminga region standby --active %s --url %s --discard",
                        (const char *)run->session.url.data, former);
}

// `accepted` is the status that the request returned. If the former primary handed over first, no
// fork is recorded.
static int promotion_follow(struct region_run *run, struct pair_call *state, const json_t *accepted,
                            bool was_primary) {
    const json_int_t cut_ms = rt_json_integer_of(json_object_get(accepted, "cut"), "timeMs");
    const bool is_at_cut =
        !was_primary || (cut_ms && cut_ms == rt_json_integer_of(accepted, "forkMs"));
    if (is_at_cut)
        pair_progress_print(
            run, "%s at the last complete cut: everything confirmed before %s is there.",
            was_primary ? "Promoted already" : "Promoting", pair_time_text(cut_ms, &run->arena));
    const int status = serving_primary_await(run, state);
    if (status) return status;
    pair_progress_print(run, "Now %s is the primary, and serves clients.", pair_name(state->value));
    if (!is_at_cut)
        pair_progress_print(
            run,
            "Its data are unchanged. If its standby was promoted, this cluster is fenced "
            "as soon as the two reach each other.");
    else if (rt_json_integer_of(state->value, "forkMs") >= cut_ms)
        next_steps_print(run, state->value);
    else
        pair_progress_print(
            run, "The former primary had handed over, so nothing is lost. Move the clients.");
    return pair_success_report(run, state->value);
}

static int promotion_request(struct region_run *run, struct pair_call *state,
                             struct pair_call *order) {
    if (!pair_call_send_retrying(run, state)) return pair_call_complain(run, state);
    if (is_ordinary_primary(state->value)) {
        pulsar_complain(run->session.command,
                        "%s is the primary already. To promote its standby, give --url %s",
                        pair_name(state->value), rt_json_text_of(state->value, "partnerUrl"));
        return CLI_FAILED;
    }
    if (pair_call_send_retrying(run, order))
        return promotion_follow(run, state, order->value,
                                standby_status_has_role(state->value, "primary"));
    pulsar_complain(run->session.command, "%s%s", order->why,
                    pair_call_may_recover(order)
                        ? ". The outcome is unknown; the command may be repeated"
                        : "");
    return CLI_FAILED;
}

static int promote_run(struct region_run *run) {
    int status = pair_key_load(run);
    if (status) return status;
    struct pair_call state = pair_status_call(NULL);
    struct pair_call order = {.route = "promote",
                              .is_post = true,
                              .body =
                                  rt_bytes_of(run->flags.is_forced ? "{\"force\":true}" : "{}")};
    status = promotion_request(run, &state, &order);
    pair_call_fini(&order);
    pair_call_fini(&state);
    return status;
}

static int run_promote(const struct cli_call *call) {
    return region_run_on_cluster(call, promote_run);
}

static const struct rt_option options[] = {
    BOOL_OPTION("force", REGION_AT(is_forced), "false", "Promote although the primary answers."),
    REGION_TIMEOUT("600", 1, 24 * 3600,
                   "Longest wait until the cluster serves, in seconds. The promotion goes on."),
    REGION_JSON, REGION_KEY_FILE, ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("region", options);

const struct cli_command region_command_promote = {
    .name = "promote",
    .summary = "Make the standby the primary, after the loss of the primary.",
    .usage = "--url STANDBY_URL [FLAGS]",
    .about =
        "What was confirmed after the last complete cut is lost; the command prints the time "
        "of that cut.\nStop the primary first, if you can. While both clusters run, `geminga "
        "region switch` loses nothing.\nSent to a primary that waits for its standby after a "
        "start, it lets that primary serve.",
    .options = &table,
    .run = run_promote,
};
