#include "cli/region/pair_call.h"

#include <stdio.h>

#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/shared/standby_key.h"
#include "runtime/digest/password_hash.h"
#include "runtime/backoff.h"

enum { STATUS_SILENCE_MS = 10000, ELECTION_MS = 5000 };
enum { ANSWER_SIZE_MAX = 256 << 20 };  // an export reads entries of the largest size

int pair_key_load(struct region_run *run) {
    return cli_standby_key_load(run->session.machine, run->session.command, run->flags.key_file,
                                &run->tokens);
}

static void reply_parse(const struct region_run *run, struct pair_call *call, const char *url) {
    const struct rt_http_response *response = &call->answer.response;
    const bool is_proven = rt_secret_equal(rt_http_response_field(response, STANDBY_TOKEN_HEADER),
                                           rt_bytes_of(run->tokens.answer));
    json_t *value = NULL;
    if (response->status < 300 && !is_proven) {
        snprintf(call->why, sizeof(call->why),
                 "%.300s does not prove the key of --standby-key-file", url);
        return;
    }
    if (rt_json_parse(rt_buf_bytes(&response->body), &value, NULL)) value = NULL;
    call->status = response->status;
    if (call->status == 200) {
        call->value = value;
        return;
    }
    snprintf(call->why, sizeof(call->why), "%.300s answers %d: %.600s", url, call->status,
             rt_json_text_of(value, "reason"));
    json_decref(value);
}

static void failure_describe(struct pair_call *call, const char *url, rt_err err) {
    const struct rt_tls_failure *tls = &call->answer.tls;
    if (err == RT_ETLS && (tls->is_certificate || tls->is_other_host))
        snprintf(call->why, sizeof(call->why), "%.300s: its certificate is refused: %.400s%s", url,
                 tls->reason,
                 tls->is_other_host ? "" : "; --tls-trust-certs-file-path gives that of its CA");
    else
        snprintf(call->why, sizeof(call->why), "%.300s: %.400s", url, http_err_text(err));
}

bool pair_call_send(struct region_run *run, struct pair_call *call) {
    const uint64_t limit_ms = run->flags.access.timeout_s * 1000;
    const char *url = call->url ? call->url : (const char *)run->session.url.data;
    struct rt_arena arena = {0};
    // Starts at another host after each failed call. The HTTP client moves on only if it cannot
    // connect, so a host that accepts but stays silent must not come first again.
    const struct rt_http_client_request request = {
        .method = call->is_post ? "POST" : "GET",
        .url = url,
        .first_host = run->failed_calls,
        .target = rt_arena_print(&arena, STANDBY_ROUTES "%s", call->route),
        .headers = rt_arena_print(&arena,
                                  STANDBY_TOKEN_HEADER ": %s\r\nContent-Type: application/json\r\n",
                                  run->tokens.request),
        .body = call->body,
        .tls = &run->session.tls,
        .body_size_max = ANSWER_SIZE_MAX,
        .silence_ms =
            call->silence_ms && call->silence_ms < limit_ms ? call->silence_ms : limit_ms};
    pair_call_fini(call);
    const rt_err err = http_ask(run->session.machine, &request, &call->answer);
    if (err)
        failure_describe(call, url, err);
    else
        reply_parse(run, call, url);
    run->failed_calls += pair_call_may_recover(call);
    rt_arena_fini(&arena);
    return call->status == 200;
}

void pair_call_fini(struct pair_call *call) {
    json_decref(call->value);
    rt_http_response_fini(&call->answer.response);
    call->answer.response = (struct rt_http_response){.state = RT_HTTP_RESPONSE_STATUS};
    call->value = NULL;
    call->status = 0;
    call->why[0] = '\0';
}

int pair_call_complain(const struct region_run *run, const struct pair_call *call) {
    pulsar_complain(run->session.command, "%s", call->why);
    return CLI_FAILED;
}

struct pair_call pair_status_call(const char *url) {
    return (struct pair_call){.url = url, .route = "status", .silence_ms = STATUS_SILENCE_MS};
}

bool pair_call_send_retrying(struct region_run *run, struct pair_call *call) {
    const uint64_t until_ms = pair_now_ms(run) + ELECTION_MS;
    while (!pair_call_send(run, call) && call->status == 503 && pair_now_ms(run) < until_ms)
        pair_pause(run);
    return call->status == 200;
}

uint64_t pair_now_ms(const struct region_run *run) {
    return rt_machine_wall_ns(run->session.machine) / RT_NS_PER_MS;
}

void pair_pause(const struct region_run *run) {
    cli_pause_now(run->session.machine, RT_RETRY_SHORT.first_ms);
}
