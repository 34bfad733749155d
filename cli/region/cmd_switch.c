// `geminga region switch`: the primary hands over to its standby, and nothing confirmed is lost.
#include <inttypes.h>
#include <string.h>

#include "cli/region/pair_call.h"
#include "cli/region/pair_view.h"
#include "cli/shared/pulsar_run.h"

// Extra wait after the old primary's deadline, for it to give up or for the new primary to start.
enum { GRACE_MS = 10000 };

struct switching {
    struct region_run *run;
    struct pair_call own, partner;      // the statuses at --url and at its partner
    struct pair_call *source, *target;  // one of the two each
    struct pair_call order;
    json_int_t epoch, fork_ms;  // before the switch: of the source, and of the target
};

#define FAIL(self, ...) (pulsar_complain((self)->run->session.command, __VA_ARGS__), CLI_FAILED)

static bool has_role(const struct pair_call *side, const char *role) {
    return standby_status_has_role(side->value, role);
}

static bool is_serving_primary(const struct pair_call *side) {
    return has_role(side, "primary") && pair_is(side->value, "serves");
}

static bool is_of_region(const json_t *status, const char *region) {
    return strcmp(rt_json_text_of(status, "region"), region) == 0;
}

// Reads the status of both clusters. The partner need not answer.
static int both_statuses_read(struct switching *self) {
    struct region_run *run = self->run;
    if (!pair_call_send_retrying(run, &self->own)) return pair_call_complain(run, &self->own);
    const char *url = rt_json_text_of(self->own.value, "partnerUrl");
    if (!*url) return FAIL(self, "this cluster has no partner; see `geminga region standby`");
    self->partner = pair_status_call(rt_arena_text(&run->arena, rt_bytes_of(url)));
    pair_call_send_retrying(run, &self->partner);
    return CLI_OK;
}

// THE SWITCH

static int target_find(struct switching *self) {
    const char *to = self->run->flags.to;
    const json_t *own = self->own.value, *partner = self->partner.value;
    if (!partner && !is_of_region(own, to)) return pair_call_complain(self->run, &self->partner);
    if (is_of_region(own, to) && is_of_region(partner, to))
        return FAIL(self, "both clusters have the geminga.regionName '%s'", to);
    if (!is_of_region(own, to) && !is_of_region(partner, to))
        return FAIL(self,
                    "--to must be the geminga.regionName of the standby; the clusters have "
                    "'%s' and '%s'",
                    rt_json_text_of(own, "region"), rt_json_text_of(partner, "region"));
    self->target = is_of_region(own, to) ? &self->own : &self->partner;
    self->source = is_of_region(own, to) ? &self->partner : &self->own;
    self->epoch = rt_json_integer_of(self->source->value, "epoch");
    self->fork_ms = rt_json_integer_of(self->target->value, "forkMs");
    return CLI_OK;
}

// Sends the switch request, with retries. An attempt without a response may have begun the switch,
// and a later one is then refused.
static int switch_request_send(struct switching *self) {
    struct region_run *run = self->run;
    const uint64_t timeout_ms = run->flags.timeout_s * 1000,
                   until_ms = pair_now_ms(run) + timeout_ms;
    const char *body = rt_arena_print(&run->arena, "{\"timeoutMs\":%" PRIu64 "}", timeout_ms);
    struct pair_call *order = &self->order;
    bool is_in_doubt = false;
    *order = (struct pair_call){
        .url = self->source->url, .route = "switch", .is_post = true, .body = rt_bytes_of(body)};
    for (unsigned attempt = 0; !pair_call_send(run, order); attempt++) {
        is_in_doubt |= order->status == 0;
        if (!pair_call_may_recover(order) || pair_now_ms(run) >= until_ms) break;
        if (!attempt) pair_progress_print(run, "Waiting: %s", order->why);
        pair_pause(run);
    }
    if (order->status == 200) return CLI_OK;
    is_in_doubt |= !pair_call_send_retrying(run, self->source);
    if (has_role(self->source, "stopping") || has_role(self->source, "standby")) return CLI_OK;
    return FAIL(self, "%s: %s",
                is_in_doubt ? "the outcome is unknown; see `geminga region status`"
                            : "the switch has not begun",
                order->why);
}

static int success_print(struct switching *self) {
    const char *to = self->run->flags.to;
    const json_int_t fork_ms = rt_json_integer_of(self->target->value, "forkMs");
    if (fork_ms != self->fork_ms)
        return FAIL(self, "%s serves, but by a promotion: it has only what was confirmed before %s",
                    to, pair_time_text(fork_ms, &self->run->arena));
    pair_progress_print(self->run,
                        "Now %s is the primary, with everything that was confirmed. Move the "
                        "clients to it.",
                        to);
    return pair_success_report(self->run, self->target->value);
}

static int switch_outcome_await(struct switching *self) {
    struct region_run *run = self->run;
    const uint64_t until_ms = pair_now_ms(run) + 2 * run->flags.timeout_s * 1000 + GRACE_MS;
    bool is_handed_over = false;
    for (; pair_now_ms(run) < until_ms; pair_pause(run)) {
        if (pair_call_send(run, self->target) && is_serving_primary(self->target))
            return success_print(self);
        is_handed_over |= has_role(self->target, "promoting") || has_role(self->target, "primary");
        if (is_handed_over || !pair_call_send(run, self->source)) continue;
        is_handed_over = has_role(self->source, "standby");
        if (has_role(self->source, "primary") &&
            rt_json_integer_of(self->source->value, "epoch") == self->epoch)
            return FAIL(self,
                        "the switch was aborted or took too long, and was given up; %s stays "
                        "the primary",
                        pair_name(self->source->value));
    }
    if (!is_handed_over)
        return FAIL(self, "the outcome is unknown; see `geminga region status` on both clusters");
    return FAIL(self,
                "the primary has handed over, but %s is not seen to serve yet; see `geminga "
                "region status` there",
                run->flags.to);
}

static int already_primary_report(struct switching *self) {
    const char *to = self->run->flags.to;
    if (self->epoch > rt_json_integer_of(self->target->value, "epoch"))
        return FAIL(self, "%s was the primary, but its standby was promoted", to);
    if (pair_is(self->target->value, "isWaiting"))
        return FAIL(self,
                    "%s was the primary, and waits for an answer of its standby; see "
                    "`geminga region status`",
                    to);
    pair_progress_print(
        self->run, "Nothing to do: %s is the primary already.%s", to,
        self->source->value ? "" : " Its partner does not answer, and may have been promoted.");
    return pair_success_report(self->run, self->target->value);
}

static int switch_perform(struct switching *self) {
    const char *to = self->run->flags.to;
    int status = target_find(self);
    if (status) return status;
    if (has_role(self->target, "primary")) return already_primary_report(self);
    if (has_role(self->target, "stopping"))
        return FAIL(self, "%s is handing over to its standby; --abort ends that", to);
    if (!self->source->value) return pair_call_complain(self->run, self->source);
    // The old primary may have handed over already, in response to an earlier command.
    const bool is_under_way = has_role(self->source, "standby") &&
                              (has_role(self->target, "promoting") ||
                               self->epoch > rt_json_integer_of(self->target->value, "epoch"));
    if (is_under_way) return switch_outcome_await(self);
    if (!has_role(self->target, "standby"))
        return FAIL(self, "the role of %s is %s, and not standby", to,
                    rt_json_text_of(self->target->value, "role"));
    if (!has_role(self->source, "primary") && !has_role(self->source, "stopping"))
        return FAIL(self, "the partner of %s is not a primary; its role is %s", to,
                    rt_json_text_of(self->source->value, "role"));
    status = switch_request_send(self);
    if (status) return status;
    pair_progress_print(self->run, "The primary stops serving and ships its last cut to %s.", to);
    return switch_outcome_await(self);
}

// ABORTING

static int abort_perform(struct switching *self) {
    struct region_run *run = self->run;
    const char *to = run->flags.to;
    const bool is_own = has_role(&self->own, "primary") || has_role(&self->own, "stopping");
    struct pair_call *primary = is_own ? &self->own : &self->partner;
    if (!primary->value) return pair_call_complain(run, primary);
    const int status = *to ? target_find(self) : CLI_OK;
    if (status) return status;
    if (!has_role(primary, "primary") && !has_role(primary, "stopping"))
        return FAIL(self, "it is too late: the primary has handed over");
    if (*to && self->target == primary)
        return FAIL(self, "no switch to %s can be aborted, since it is the primary", to);
    if (has_role(primary, "primary")) {
        pair_progress_print(run, "No switch is under way, and %s is the primary.",
                            pair_name(primary->value));
        return pair_success_report(run, primary->value);
    }
    self->order = (struct pair_call){.url = primary->url, .route = "abort", .is_post = true};
    if (!pair_call_send_retrying(run, &self->order))
        return FAIL(self, "%s: %s",
                    pair_call_may_recover(&self->order) ? "the outcome is unknown"
                                                        : "it is too late",
                    self->order.why);
    pair_progress_print(
        run, "The switch is given up, and %s stays the primary. Its brokers start again.",
        pair_name(self->order.value));
    return pair_success_report(run, self->order.value);
}

static int switch_run(struct region_run *run) {
    struct switching self = {.run = run, .own = pair_status_call(NULL)};
    if (!run->flags.to[0] && !run->flags.aborts) {
        pulsar_complain(run->session.command, "--to is needed: the standby's geminga.regionName");
        return CLI_USAGE;
    }
    int status = pair_key_load(run);
    if (!status) status = both_statuses_read(&self);
    if (!status) status = run->flags.aborts ? abort_perform(&self) : switch_perform(&self);
    pair_call_fini(&self.order);
    pair_call_fini(&self.partner);
    pair_call_fini(&self.own);
    return status;
}

static int run_switch(const struct cli_call *call) {
    return region_run_on_cluster(call, switch_run);
}

static const struct rt_option options[] = {
    TEXT_OPTION("to", REGION_AT(to), "", "The geminga.regionName of the standby."),
    BOOL_OPTION("abort", REGION_AT(aborts), "false",
                "End a switch whose primary has not handed over yet."),
    REGION_TIMEOUT("60", 1, 3600,
                   "Longest wait for the standby to catch up, in seconds. A primary that has "
                   "stopped serves again if it has not handed over within as long."),
    REGION_JSON,
    REGION_KEY_FILE,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("region", options);

const struct cli_command region_command_switch = {
    .name = "switch",
    .summary = "Let the primary and its standby change roles, without loss.",
    .usage = "--to REGION [FLAGS]",
    .about =
        "--url is either cluster; the command must reach both. Clients see a restart of all "
        "brokers,\nand you move them to the new primary. The switch goes on if the command is "
        "interrupted.",
    .options = &table,
    .run = run_switch,
};
