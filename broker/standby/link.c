// HTTP between the two clusters: tokens and greetings, calls to the partner, and the relay from a
// broker to its leader.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/standby/pair_internal.h"
#include "broker/storage/backup/piece.h"
#include "runtime/digest/password_hash.h"

#define GREETING_HEADER "X-Geminga-Standby"
#define RELAYED_HEADER "X-Geminga-Standby-Relayed"
#define TLS_ADVICE "; in each cluster, brokerClientTrustCertsFilePath needs the CAs of both"

// An answer has a batch of entries, the last of which may be of the largest size.
enum { SILENCE_MS = 15000, ANSWER_SIZE_MAX = 2 * BACKUP_PIECE_BYTES_MAX };

int standby_release_compare(const char *one, const char *other) {
    for (int i = 0; i < 2; i++) {
        char *one_end, *other_end;
        const long a = strtol(one, &one_end, 10), b = strtol(other, &other_end, 10);
        if (a != b) return a < b ? -1 : 1;
        one = one_end + (*one_end == '.');
        other = other_end + (*other_end == '.');
    }
    return 0;
}

// GREETINGS are JSON in a header.

// Appends a NUL.
static void greeting_print(const struct standby_pair *pair, struct rt_buf *out) {
    const struct broker_config *config = pair->options.config;
    json_t *value =
        json_pack("{s:o, s:o, s:o, s:s, s:I, s:o, s:o}", "role", standby_role_json(&pair->stored),
                  "cluster", rt_json_text(rt_bytes_of(config->cluster)), "region",
                  rt_json_text(rt_bytes_of(config->standby.region)), "release",
                  pair->options.release, "bytesBehind", (json_int_t)pair->bytes_behind, "problem",
                  rt_json_text(rt_bytes_of(standby_own_problem(pair))), "bookieProblem",
                  rt_json_text(rt_bytes_of(pair->bookies.problem.text)));
    const size_t flags = JSON_COMPACT | JSON_ENSURE_ASCII, size = json_dumpb(value, NULL, 0, flags);
    rt_buf_reserve(out, size + 1);
    char *text = (char *)out->data + out->size;
    json_dumpb(value, text, size, flags);
    text[size] = '\0';
    for (char *at = text; (at = strchr(at, 0x7f));) *at = '?';  // JSON allows it, a header does not
    out->size += size + 1;
    json_decref(value);
}

static bool greeting_parse(struct rt_bytes text, struct standby_greeting *greeting) {
    json_t *value = NULL;
    const bool is_valid = !rt_json_parse(text, &value, NULL) &&
                          !standby_role_read(json_object_get(value, "role"), &greeting->role);
    snprintf(greeting->cluster, STANDBY_NAME_SIZE, "%s", rt_json_text_of(value, "cluster"));
    snprintf(greeting->region, STANDBY_NAME_SIZE, "%s", rt_json_text_of(value, "region"));
    snprintf(greeting->release, STANDBY_NAME_SIZE, "%s", rt_json_text_of(value, "release"));
    rt_why_write(&greeting->problem, "%s", rt_json_text_of(value, "problem"));
    rt_why_write(&greeting->bookie_problem, "%s", rt_json_text_of(value, "bookieProblem"));
    greeting->bytes_behind = json_integer_value(json_object_get(value, "bytesBehind"));
    json_decref(value);
    return is_valid;
}

bool standby_greeting_of(struct rt_http_request *request, struct standby_greeting *greeting) {
    const char *text = rt_http_header(request, GREETING_HEADER);
    return text && greeting_parse(rt_bytes_of(text), greeting);
}

// ANSWERS

// Only the leader adds a greeting, since another broker may have an outdated role.
void standby_request_reply(struct standby_pair *pair, struct rt_http_request *request, int status,
                           const char *type, struct rt_bytes body) {
    struct rt_buf greeting = {0};
    greeting_print(pair, &greeting);
    rt_http_reply_header(request, STANDBY_TOKEN_HEADER, pair->tokens.answer);
    if (pair->leads) rt_http_reply_header(request, GREETING_HEADER, (const char *)greeting.data);
    rt_http_reply(request, status, type, body);
    rt_buf_fini(&greeting);
}

void standby_request_refuse(struct standby_pair *pair, struct rt_http_request *request, int status,
                            const char *format, ...) {
    char reason[2 * RT_WHY_SIZE];
    struct rt_buf body = {0};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    json_t *value = json_pack("{s:o}", "reason", rt_json_text(rt_bytes_of(reason)));
    rt_json_print(value, &body);
    standby_request_reply(pair, request, status, "application/json", rt_buf_bytes(&body));
    json_decref(value);
    rt_buf_fini(&body);
}

// CALLS

static void request_send(struct standby_pair *pair, struct rt_http_client *http,
                         struct rt_http_client_request request, const char *more_headers) {
    struct rt_buf headers = {0};
    rt_buf_print(&headers, STANDBY_TOKEN_HEADER ": %s\r\n%s%c", pair->tokens.request, more_headers,
                 0);
    request.headers = (const char *)headers.data;
    request.tls = &pair->tls;
    request.first_host = rt_random_below(rt_loop_random(pair->loop), 1 << 16);
    if (!request.silence_ms) request.silence_ms = SILENCE_MS;
    request.body_size_max = ANSWER_SIZE_MAX;
    pair->holds++;
    rt_http_client_start(http, pair->loop, &request);
    if (pair->closed) rt_http_client_cancel(http);
    rt_buf_fini(&headers);
}

static rt_err refusal_explain(struct standby_call *call) {
    const struct rt_http_response *response = &call->http.response;
    json_t *value = NULL;
    if (rt_json_parse(rt_buf_bytes(&response->body), &value, NULL)) value = NULL;
    rt_why_write(&call->why, "%.150s answers %d: %.330s", call->url, response->status,
                 rt_json_text_of(value, "reason"));
    json_decref(value);
    return RT_EREFUSED;
}

static rt_err reply_parse(struct standby_call *call) {
    const struct rt_http_response *response = &call->http.response;
    const bool is_proven = rt_secret_equal(rt_http_response_field(response, STANDBY_TOKEN_HEADER),
                                           rt_bytes_of(call->pair->tokens.answer));
    call->has_greeting =
        is_proven &&
        greeting_parse(rt_http_response_field(response, GREETING_HEADER), &call->greeting);
    call->status = response->status;
    call->has_answer = is_proven || response->status < 500;
    if (call->has_greeting) standby_greeting_apply(call->pair, &call->greeting);
    if (response->status != 200 && response->status != 202) return refusal_explain(call);
    if (!call->has_greeting)
        return rt_why_set(&call->why, RT_EACCESS,
                          "%.300s does not prove the key of geminga.standbyKeyFile", call->url);
    call->body = rt_buf_bytes(&response->body);
    return response->status == 200 ? RT_OK : RT_EAGAIN;
}

static void on_partner_reply(struct rt_http_client *http, rt_err err) {
    struct standby_call *call = rt_container_of(http, struct standby_call, http);
    struct standby_pair *pair = call->pair;
    rt_list_remove(&call->link);
    if (err)
        err = rt_why_set(&call->why, err == RT_EAGAIN ? RT_EUNREACHABLE : err, "%.200s: %s%s",
                         call->url, rt_err_text(err), err == RT_ETLS ? TLS_ADVICE : "");
    else
        err = reply_parse(call);
    struct rt_http_response response = http->response;  // `done` may use the call again
    http->response = (struct rt_http_response){.state = RT_HTTP_RESPONSE_STATUS};
    call->done(call, err);
    rt_http_response_fini(&response);
    standby_drop(pair);
}

void standby_call_start(struct standby_pair *pair, struct standby_call *call, const char *url,
                        const char *route, struct rt_bytes body) {
    struct rt_arena arena = {0};
    struct rt_buf greeting = {0};
    greeting_print(pair, &greeting);
    snprintf(call->url, sizeof(call->url), "%s", url ? url : pair->stored.partner_url);
    call->pair = pair;
    call->has_answer = call->has_greeting = false;
    call->status = 0;
    call->body = (struct rt_bytes){0};
    call->http.done = on_partner_reply;
    rt_list_push_back(&pair->calls, &call->link);
    const struct rt_http_client_request request = {
        .method = "POST",
        .url = call->url,
        .target = rt_arena_print(&arena, STANDBY_ROUTES "%s", route),
        .body = body,
        .silence_ms = call->is_nested ? SILENCE_MS / 2 : SILENCE_MS};
    request_send(pair, &call->http, request,
                 rt_arena_print(&arena, GREETING_HEADER ": %s\r\n", (const char *)greeting.data));
    rt_buf_fini(&greeting);
    rt_arena_fini(&arena);
}

void standby_call_cancel(struct standby_call *call) {
    if (call->pair && rt_list_is_linked(&call->link)) rt_http_client_cancel(&call->http);
}

// THE RELAY

struct relay {
    struct rt_http_client http;
    struct standby_pair *pair;
    struct rt_http_request *request;
    struct rt_list link;
};

static const char *field_of(struct relay *relay, const char *name) {
    return rt_arena_text(rt_http_arena(relay->request),
                         rt_http_response_field(&relay->http.response, name));
}

static void on_relayed_request_reply(struct rt_http_client *http, rt_err err) {
    struct relay *relay = rt_container_of(http, struct relay, http);
    struct standby_pair *pair = relay->pair;
    struct rt_http_request *request = relay->request;
    struct standby_greeting parsed;
    rt_list_remove(&relay->link);
    if (err) {
        standby_request_refuse(pair, request, 503, "the leading broker at %s does not answer: %s",
                               rt_http_client_server(http), rt_err_text(err));
    } else {
        const char *greeting = field_of(relay, GREETING_HEADER);
        const bool is_json = strcmp(field_of(relay, "Content-Type"), "application/json") == 0;
        rt_http_reply_header(request, STANDBY_TOKEN_HEADER, pair->tokens.answer);
        if (greeting_parse(rt_bytes_of(greeting), &parsed) && !strpbrk(greeting, "\t\r\x7f"))
            rt_http_reply_header(request, GREETING_HEADER, greeting);
        rt_http_reply(request, http->response.status,
                      is_json ? "application/json" : "application/octet-stream",
                      rt_buf_bytes(&http->response.body));
    }
    rt_http_response_fini(&http->response);
    rt_free(relay);
    standby_drop(pair);
}

static void relay_start(struct standby_pair *pair, struct rt_http_request *request) {
    struct rt_arena *arena = rt_http_arena(request);
    const char *greeting = rt_http_header(request, GREETING_HEADER);
    struct relay *relay = RT_NEW(struct relay);
    relay->pair = pair;
    relay->request = request;
    relay->http.done = on_relayed_request_reply;
    rt_list_push_back(&pair->relays, &relay->link);
    const struct rt_http_client_request relayed = {.method = rt_http_method(request),
                                                   .url = pair->leader_url,
                                                   .target = rt_http_path(request),
                                                   .body = rt_http_body(request)};
    request_send(pair, &relay->http, relayed,
                 rt_arena_print(arena, RELAYED_HEADER ": 1\r\n" GREETING_HEADER ": %s\r\n",
                                greeting ? greeting : "null"));
}

static void on_leader_status_reply(struct rt_http_client *http, rt_err err) {
    struct relay *relay = rt_container_of(http, struct relay, http);
    struct standby_pair *pair = relay->pair;
    json_t *status = NULL;
    rt_list_remove(&relay->link);
    const bool is_proven =
        !err && rt_secret_equal(rt_http_response_field(&http->response, STANDBY_TOKEN_HEADER),
                                rt_bytes_of(pair->tokens.answer));
    if (is_proven && http->response.status == 200 &&
        !rt_json_parse(rt_buf_bytes(&http->response.body), &status, NULL) && status)
        standby_report_reply(relay->request, status);
    else
        rt_http_reply_reason(relay->request, 503, "The leading broker gives no status; try again");
    rt_http_response_fini(&http->response);
    rt_free(relay);
    standby_drop(pair);
}

void standby_report_relay(struct standby_pair *pair, struct rt_http_request *request) {
    struct relay *relay = RT_NEW(struct relay);
    relay->pair = pair;
    relay->request = request;
    relay->http.done = on_leader_status_reply;
    rt_list_push_back(&pair->relays, &relay->link);
    const struct rt_http_client_request asked = {
        .method = "GET", .url = pair->leader_url, .target = STANDBY_ROUTES "status"};
    request_send(pair, &relay->http, asked, RELAYED_HEADER ": 1\r\n");
}

bool standby_request_admit(struct standby_pair *pair, struct rt_http_request *request) {
    const char *token = rt_http_header(request, STANDBY_TOKEN_HEADER);
    if (pair->options.config->authenticates && !rt_http_is_secure(request))
        rt_http_reply_reason(request, 403, "With authenticationEnabled this needs an https URL");
    else if (!token || !rt_secret_equal(rt_bytes_of(token), rt_bytes_of(pair->tokens.request)))
        rt_http_reply_reason(request, 401, "The key is not that of geminga.standbyKeyFile");
    else if (pair->leads)
        return true;
    else if (pair->closed || !pair->leader_url[0] || rt_http_header(request, RELAYED_HEADER))
        standby_request_refuse(pair, request, 503, "no broker leads at the moment; try again");
    else
        relay_start(pair, request);
    return false;
}

void standby_link_cancel(struct standby_pair *pair) {
    rt_list_each (link, &pair->calls)
        standby_call_cancel(rt_container_of(link, struct standby_call, link));
    rt_list_each (link, &pair->relays)
        rt_http_client_cancel(&rt_container_of(link, struct relay, link)->http);
}
