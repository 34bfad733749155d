// `geminga region standby`: pairs two clusters, shows their roles, or ends the pairing.
#include <stdio.h>
#include <string.h>

#include "cli/region/pair_call.h"
#include "cli/region/pair_view.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "runtime/http/http_origin.h"

enum { PROGRESS_MS = 2000 };

static int usage_refuse(const struct region_run *run, const char *text) {
    pulsar_complain(run->session.command, "%s", text);
    return CLI_USAGE;
}

static int roles_show(struct region_run *run, struct pair_call *call) {
    struct rt_buf out = {0};
    if (!pair_call_send_retrying(run, call)) return pair_call_complain(run, call);
    if (run->flags.is_json) return pair_success_report(run, call->value);
    pair_roles_print(call->value, &out);
    fwrite(out.data, 1, out.size, stdout);
    rt_buf_fini(&out);
    return CLI_OK;
}

static int pairing_end(struct region_run *run, struct pair_call *call) {
    *call = (struct pair_call){.route = "off", .is_post = true};
    if (!pair_call_send_retrying(run, call)) return pair_call_complain(run, call);
    pair_progress_print(
        run, "The cluster has no standby. A former one keeps its last cut until you empty it.");
    return pair_success_report(run, call->value);
}

// PAIRING

// Appends a NUL.
static void seed_progress_describe(const struct pair_call *call, struct rt_buf *text) {
    const char *problem = call->value ? rt_json_text_of(call->value, "problem") : call->why;
    const json_int_t behind = rt_json_integer_of(call->value, "bytesBehind");
    rt_buf_clear(text);
    if (behind) status_size_print((double)behind, text);
    if (behind) rt_buf_print(text, " remain%s", *problem ? "; " : "");
    rt_buf_print(text, "%s%c", *problem || behind ? problem : "copying the metadata", 0);
}

static int first_cut_await(struct region_run *run, struct pair_call *call,
                           struct rt_buf *progress) {
    const uint64_t began_ms = pair_now_ms(run), limit_ms = run->flags.timeout_s * 1000;
    const char *shown = "";
    uint64_t shown_ms = began_ms;
    pair_progress_print(
        run, "Paired. Waiting for the first cut; the seed goes on if you interrupt this.");
    for (;; pair_pause(run)) {
        if (!pair_call_send(run, call) && !pair_call_may_recover(call))
            return pair_call_complain(run, call);
        if (json_is_object(json_object_get(call->value, "cut"))) return CLI_OK;
        seed_progress_describe(call, progress);
        const char *text = (const char *)progress->data;
        if (limit_ms && pair_now_ms(run) >= began_ms + limit_ms) {
            pulsar_complain(run->session.command, "the seed is not finished, and goes on: %s",
                            text);
            return CLI_FAILED;
        }
        if (pair_now_ms(run) < shown_ms + PROGRESS_MS || strcmp(text, shown) == 0) continue;
        pair_progress_print(run, "Seeding: %s", text);
        shown = rt_arena_text(&run->arena, rt_bytes_of(text));
        shown_ms = pair_now_ms(run);
    }
}

static int initial_sync_follow(struct region_run *run, struct pair_call *call) {
    struct rt_buf progress = {0};
    if (!json_is_object(json_object_get(call->value, "cut"))) {
        if (run->flags.skips_wait) {
            pair_progress_print(run,
                                "Paired. `geminga region status` shows when the seed is finished.");
            return pair_success_report(run, call->value);
        }
        pair_call_fini(call);
        *call = pair_status_call(NULL);
        const int status = first_cut_await(run, call, &progress);
        rt_buf_fini(&progress);
        if (status) return status;
    }
    const json_int_t time_ms = rt_json_integer_of(json_object_get(call->value, "cut"), "timeMs");
    pair_progress_print(
        run, "The standby has everything that was confirmed before %s, and follows %s.",
        pair_time_text(time_ms, &run->arena), rt_json_text_of(call->value, "partnerUrl"));
    return pair_success_report(run, call->value);
}

static bool is_loopback(const char *url) {
    char address[RT_HTTP_ADDRESS_SIZE];
    return rt_http_url_address(url, 0, address) && rt_http_listens_on_loopback(address);
}

static int pairing_begin(struct region_run *run, struct pair_call *call) {
    const char *url = (const char *)run->session.url.data, *active = run->flags.active;
    char address[RT_HTTP_ADDRESS_SIZE];
    if (!rt_http_url_address(active, 0, address))
        return usage_refuse(run,
                            "--active is the URL of the primary's admin API, such as "
                            "https://HOST:8443");
    // With such URLs the primary would reach itself when it checks whether its standby was
    // promoted.
    if (strcmp(url, active) == 0 || is_loopback(url) != is_loopback(active))
        return usage_refuse(run,
                            "--active and --url are the URLs at which the primary and the "
                            "standby reach each other; they cannot be equal, and localhost "
                            "works only for two clusters on one machine");
    json_t *body = json_pack("{s:o, s:o, s:b}", "activeUrl", rt_json_text(rt_bytes_of(active)),
                             "url", rt_json_text(rt_bytes_of(url)), "discard", run->flags.discards);
    struct rt_buf text = {0};
    rt_json_print(body, &text);
    json_decref(body);
    *call = (struct pair_call){
        .route = "pair", .is_post = true, .body = rt_arena_copy(&run->arena, rt_buf_bytes(&text))};
    rt_buf_fini(&text);
    return pair_call_send_retrying(run, call) ? initial_sync_follow(run, call)
                                              : pair_call_complain(run, call);
}

static int standby_run(struct region_run *run) {
    const struct region_flags *flags = &run->flags;
    if (flags->is_off && flags->active[0])
        return usage_refuse(run, "--off and --active exclude each other");
    if (!flags->active[0] && (flags->discards || flags->skips_wait || flags->timeout_s))
        return usage_refuse(run, "--discard, --no-wait and --timeout need --active");
    if (flags->skips_wait && flags->timeout_s)
        return usage_refuse(run, "--no-wait and --timeout exclude each other");
    int status = pair_key_load(run);
    if (status) return status;
    struct pair_call call = pair_status_call(NULL);
    if (flags->active[0])
        status = pairing_begin(run, &call);
    else
        status = flags->is_off ? pairing_end(run, &call) : roles_show(run, &call);
    pair_call_fini(&call);
    return status;
}

static int run_standby(const struct cli_call *call) {
    return region_run_on_cluster(call, standby_run);
}

static const struct rt_option options[] = {
    TEXT_OPTION("active", REGION_AT(active), "",
                "URL of the primary's admin API. The cluster at --url becomes its standby."),
    BOOL_OPTION("discard", REGION_AT(discards), "false",
                "Let a fenced cluster become the standby, and lose what only it has."),
    BOOL_OPTION("noWait", REGION_AT(skips_wait), "false", "Do not wait for the end of the seed."),
    REGION_TIMEOUT("0", 0, 365 * 24 * 3600,
                   "Longest wait for the end of the seed, in seconds; 0 is no limit."),
    BOOL_OPTION("off", REGION_AT(is_off), "false", "End the pairing. --url is the primary."),
    REGION_JSON,
    REGION_KEY_FILE,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("region", options);

const struct cli_command region_command_standby = {
    .name = "standby",
    .summary = "Make an empty cluster the standby of another one, or show their roles.",
    .usage = "[--active PRIMARY_URL --url STANDBY_URL | --off] [FLAGS]",
    .about =
        "The standby was started empty, with geminga.startAsStandby=true. Each cluster stores "
        "the other's URL,\nand must reach it. The command waits for the first complete cut; "
        "the seed goes on without it.\nRepeat it to change the URLs. Without --active and "
        "--off it shows the roles.",
    .options = &table,
    .run = run_standby,
};
