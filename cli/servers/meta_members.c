// `geminga meta add` and `remove`: repeat one request until the cluster is as asked. Each request
// makes the leader take one step (meta/server/replica/member_step.h), so the command can be
// interrupted and repeated at any time.
//
// stdout gets the last answer, a line of JSON; stderr gets each new step as a sentence.
#include <stdio.h>
#include <string.h>

#include "cli/servers/meta_commands.h"
#include "cli/shared/http_fetch.h"
#include "cli/shared/machine.h"
#include "runtime/json/find.h"
#include "runtime/backoff.h"

enum { STEP_SIZE = 300, REFUSED = 3 };

struct change {
    const struct meta_request *query;
    struct rt_machine *machine;
    const char *admin;  // the server that is asked now, within question->admin
    char url[RT_HTTP_ADDRESS_SIZE];
    char step[STEP_SIZE];  // the sentence that was printed last
};

// SERVERS

static void admin_server_select(struct change *change, const char *admin) {
    change->admin = admin;
    snprintf(change->url, sizeof(change->url), "http://%.*s", (int)strcspn(admin, ","), admin);
}

static void next_admin_server_select(struct change *change) {
    const char *comma = strchr(change->admin, ',');
    admin_server_select(change, comma && comma[1] ? comma + 1 : change->query->admin);
}

// ANSWERS

static void progress_print(struct change *change, const char *step) {
    if (strcmp(change->step, step) == 0) return;
    snprintf(change->step, sizeof(change->step), "%s", step);
    fprintf(stderr, "geminga meta %s: %s\n", change->query->verb, change->step);
}

// Returns the sentence of an answer, the value of "step" or "reason".
static const char *step_or_reason_text(const char *body, struct rt_arena *arena) {
    const char *text = rt_json_find_member(rt_bytes_of(body), "step", arena);
    if (!text) text = rt_json_find_member(rt_bytes_of(body), "reason", arena);
    return text ? text : body;
}

// Returns the exit status, or -1 if the request is to be repeated.
static int response_to_exit_status(struct change *change, const struct rt_http_response *response) {
    const char *body = rt_http_response_text(response);
    int status = response->status;
    struct rt_arena arena = {0};
    const char *sentence = status == 404 || status == 405
                               ? "this server is of an older version: update it first"
                               : step_or_reason_text(body, &arena);
    const bool asks_again = status == 202 || status >= 500;
    if (status == 202) progress_print(change, sentence);
    if (!asks_again && status != 200)
        fprintf(stderr, "geminga meta %s: refused: %s\n", change->query->verb, sentence);
    rt_arena_fini(&arena);
    if (asks_again) return -1;
    printf("%s%s", body, *body && body[strlen(body) - 1] == '\n' ? "" : "\n");
    return status == 200 ? CLI_OK : REFUSED;
}

static int change_request_send_once(struct change *change) {
    const struct meta_request *query = change->query;
    const struct rt_http_client_request request = {.method = query->method,
                                                   .url = change->url,
                                                   .target = (const char *)query->target.data,
                                                   .headers = (const char *)query->header.data,
                                                   .silence_ms = META_SILENCE_MS};
    struct http_answer answer;
    char text[STEP_SIZE];
    rt_err err = http_ask(change->machine, &request, &answer);
    int status = err ? -1 : response_to_exit_status(change, &answer.response);
    if (err) {
        snprintf(text, sizeof(text), "%.200s does not answer: %s", answer.server,
                 http_err_text(err));
        progress_print(change, text);
        next_admin_server_select(change);
    }
    rt_http_response_fini(&answer.response);
    return status;
}

int meta_members_change(const struct meta_request *query) {
    struct change change = {.query = query};
    struct rt_why why = {{0}};
    if (cli_machine_open(&change.machine, &why)) {
        fprintf(stderr, "geminga meta: %s\n", why.text);
        return CLI_FAILED;
    }
    admin_server_select(&change, query->admin);
    struct rt_loop *loop = rt_machine_loop(change.machine, 0);
    uint64_t end_ns = rt_loop_clock(loop) + query->timeout_s * RT_NS_PER_S;
    int status = change_request_send_once(&change);
    while (status < 0 && rt_loop_clock(loop) < end_ns) {
        cli_pause_now(change.machine, RT_RETRY_SHORT.first_ms);
        status = change_request_send_once(&change);
    }
    rt_real_close(change.machine);
    if (status >= 0) return status;
    fprintf(stderr, "geminga meta %s: not complete yet: repeat the command to continue\n",
            query->verb);
    printf("{\"ok\" : false, \"state\" : \"working\"}\n");
    return CLI_FAILED;
}
