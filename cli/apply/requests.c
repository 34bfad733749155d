#include <stdio.h>
#include <string.h>

#include "cli/apply/apply.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/mem.h"

enum { WINDOW = 32, ROUNDS_MAX = 3, FAILURES_SHOWN = 20 };

struct apply_request *apply_request_add(struct apply *run, struct apply_requests *requests,
                                        const struct apply_item *item, const char *method,
                                        const char *path, json_t *body) {
    struct apply_request *request = rt_arena_alloc(&run->arena, sizeof(*request));
    *request = (struct apply_request){method, path, apply_json_keep(run, body), item,
                                      .failure = "it was not sent"};
    if (!requests->numbers) requests->numbers = json_object();
    if (!(requests->count & (requests->count - 1)))
        requests->all = (struct apply_request **)rt_realloc(
            (void *)requests->all, (2 * requests->count + 1) * sizeof(request));
    json_object_set_new(requests->numbers, rt_arena_print(&run->arena, "%s %s", method, path),
                        json_integer((json_int_t)requests->count));
    requests->all[requests->count++] = request;
    return request;
}

struct apply_request *apply_request_find(struct apply *run, const struct apply_requests *requests,
                                         const char *method, const char *path) {
    const json_t *number =
        json_object_get(requests->numbers, rt_arena_print(&run->arena, "%s %s", method, path));
    return number ? requests->all[json_integer_value(number)] : NULL;
}

void apply_requests_fini(struct apply_requests *requests) {
    rt_free((void *)requests->all);
    json_decref(requests->numbers);
    *requests = (struct apply_requests){0};
}

// ANSWERS

// Returns the failure hidden in a response with status 200. Edits of users and rules get a result
// for each edit, and an AMQP import gets a note on each object that it has left unchanged.
static const char *failure_in_ok_response(struct apply *run, const struct apply_request *request) {
    for (size_t i = 0; i < json_array_size(request->body); i++) {
        const char *reason = rt_json_text_of(json_array_get(request->answer, i), "reason");
        const char *user = rt_json_text_of(json_array_get(request->body, i), "name");
        if (reason[0] && user[0]) return rt_arena_print(&run->arena, "user %s: %s", user, reason);
        if (reason[0]) return reason;
    }
    return request->body
               ? json_string_value(json_array_get(json_object_get(request->answer, "notes"), 0))
               : NULL;
}

static void reply_record(struct apply *run, struct apply_request *request,
                         struct http_exchange *exchange) {
    struct rt_http_response *response = &exchange->answer.response;
    struct rt_why why = {{0}};
    json_t *answer = NULL;
    request->status = exchange->err ? 0 : response->status;
    if (!exchange->err && rt_json_parse(rt_buf_bytes(&response->body), &answer, &why))
        answer = NULL;
    request->answer = apply_json_keep(run, answer);
    const char *reason = rt_json_text_of(answer, "reason");
    if (exchange->err)
        request->failure = rt_arena_print(&run->arena, "%s: %s", exchange->answer.server,
                                          http_err_text(exchange->err));
    else if (request->status >= 300)
        request->failure = rt_arena_print(&run->arena, "%s (HTTP %d)",
                                          reason[0] ? reason : "refused", request->status);
    else if (strcmp(request->method, "GET") == 0 && !json_is_object(answer) &&
             !json_is_array(answer))
        request->failure = "the answer is not the expected JSON";
    else
        request->failure = failure_in_ok_response(run, request);
    rt_http_response_fini(response);
}

bool apply_request_finds_nothing(const struct apply_request *request) {
    const char *reason = rt_json_text_of(request->answer, "reason");
    return request->status == 404 && (strstr(reason, "not exist") || strstr(reason, "not found"));
}

void apply_failure_print(struct apply *run, const struct apply_request *request) {
    const char *what = request->item ? apply_item_title(run, request->item) : request->path;
    if (strcmp(request->method, "GET") == 0)
        pulsar_complain("apply", "cannot read %s: %s", request->path, request->failure);
    else if (request->item && request->item->line)
        pulsar_complain("apply", "%s:%zu: %s: %s", run->path, request->item->line, what,
                        request->failure);
    else
        pulsar_complain("apply", "%s: %s", what, request->failure);
}

// SENDING

static struct rt_bytes body_print(const json_t *body, struct rt_arena *arena) {
    struct rt_buf text = {0};
    if (body) rt_json_print(body, &text);
    const struct rt_bytes copy = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

// Returns false if a request has got no answer.
static bool request_batch_send(struct apply *run, struct apply_request **window, size_t count) {
    struct admin_session *session = &run->session;
    struct rt_arena arena = {0};
    struct rt_buf headers = {0};
    struct rt_why why = {{0}};
    struct http_exchange *exchanges = rt_arena_zero(&arena, count, sizeof(*exchanges));
    const rt_err err = http_credentials_print(session->credentials, &headers, &why);
    bool is_answered = !err;
    rt_buf_print(&headers, "Content-Type: application/json\r\nX-Geminga-Relay: true\r\n%c", 0);
    for (size_t i = 0; i < count; i++) {
        const char *path = window[i]->path;
        if (err) window[i]->failure = rt_arena_optional_text(&run->arena, why.text);
        exchanges[i].request = (struct rt_http_client_request){
            .method = window[i]->method,
            .url = (const char *)session->url.data,
            .first_host = session->first_host,
            .target = path[0] == '/' ? path : rt_arena_print(&arena, "%s/%s", session->root, path),
            .headers = (const char *)headers.data,
            .body = body_print(window[i]->body, &arena),
            .tls = &session->tls,
            .silence_ms = session->access->timeout_s * 1000,
            .follows_redirects = true};
    }
    if (!err) http_ask_all(session->machine, exchanges, count);
    for (size_t i = 0; !err && i < count; i++) {
        reply_record(run, window[i], &exchanges[i]);
        is_answered &= window[i]->status != 0;
    }
    rt_buf_fini(&headers);
    rt_arena_fini(&arena);
    return is_answered;
}

size_t apply_requests_send(struct apply *run, struct apply_requests *requests) {
    struct apply_request *window[WINDOW];
    size_t count = 0, failures = 0;
    for (size_t i = 0; i < requests->count; i++) {
        if (requests->all[i]->failure) window[count++] = requests->all[i];
        if (!count || (count < WINDOW && i + 1 < requests->count)) continue;
        if (!request_batch_send(run, window, count)) break;
        count = 0;
    }
    for (size_t i = 0; i < requests->count; i++) failures += requests->all[i]->failure != NULL;
    return failures;
}

static bool are_all_answered(const struct apply_requests *requests) {
    for (size_t i = 0; i < requests->count; i++) {
        if (!requests->all[i]->status) return false;
    }
    return true;
}

// Repeats refused requests as long as others succeed, since one value may depend on another. For
// example, a quota is refused until retention has grown.
bool apply_stage_send(struct apply *run, struct apply_requests *stage) {
    size_t failures = stage->count, shown = 0;
    for (size_t round = 0, before = SIZE_MAX; failures && failures < before && round < ROUNDS_MAX;
         round++) {
        before = failures;
        failures = apply_requests_send(run, stage);
        if (!are_all_answered(stage)) break;
    }
    for (size_t i = 0; i < stage->count; i++) {
        const struct apply_request *request = stage->all[i];
        if (request->failure && shown++ < FAILURES_SHOWN) apply_failure_print(run, request);
    }
    if (shown > FAILURES_SHOWN)
        pulsar_complain("apply", "%zu more requests have failed", shown - FAILURES_SHOWN);
    return !failures;
}
