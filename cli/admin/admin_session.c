#include "cli/admin/admin_session.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/types/admin_reply.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/arena.h"
#include "runtime/terminal.h"
#include "runtime/json/write.h"

// ADDRESSES

// Copies the URL, keeping the scheme only before the first host, and counts the hosts. Returns
// false if it is not an HTTP URL, or mixes http and https.
static bool url_normalize(struct admin_session *session) {
    char address[RT_HTTP_ADDRESS_SIZE];
    const char *at = session->access->url,
               *scheme = strncmp(at, "https:", 6) ? "http://" : "https://";
    if (strncmp(at, scheme, strlen(scheme)) != 0) return false;
    rt_buf_print(&session->url, "%s", scheme);
    for (bool has_more = true; has_more; session->host_count++) {
        at += strspn(at, " ");
        if (strncmp(at, scheme, strlen(scheme)) == 0) at += strlen(scheme);
        size_t size = strcspn(at, ",");
        if (memmem(at, size, "://", 3)) return false;
        has_more = at[size] == ',';
        rt_buf_print(&session->url, "%.*s%c", (int)strcspn(at, ",/"), at, has_more ? ',' : '\0');
        at += size + has_more;
    }
    for (unsigned i = 0; i < session->host_count; i++) {
        if (!rt_http_url_address((const char *)session->url.data, i, address)) return false;
    }
    return true;
}

// Returns host:port, which lies in `address`.
static const char *host_at(const struct admin_session *session, unsigned index,
                           char address[RT_HTTP_ADDRESS_SIZE]) {
    bool is_valid = rt_http_url_address((const char *)session->url.data, index, address);
    assert(is_valid);
    return strstr(address, "://") + 3;
}

// Remembers the host that has answered. Later requests try it first, so that a dead host delays
// only the first request.
static void answering_host_remember(struct admin_session *session) {
    char address[RT_HTTP_ADDRESS_SIZE];
    for (unsigned i = 0; i < session->host_count; i++) {
        if (strcmp(host_at(session, i, address), session->answer.server) == 0)
            session->first_host = i;
    }
}

json_t *admin_silent_hosts(struct admin_session *session) {
    json_t *silent = json_array();
    bool is_secure = strncmp(session->access->url, "https:", 6) == 0, has_answer = false;
    for (unsigned i = 0; session->host_count > 1 && i < session->host_count; i++) {
        char address[RT_HTTP_ADDRESS_SIZE], url[RT_HTTP_ADDRESS_SIZE + 8];
        struct http_answer answer;
        const char *host = host_at(session, i, address);
        snprintf(url, sizeof(url), "%s://%s", is_secure ? "https" : "http", host);
        const struct rt_http_client_request request = {.method = "GET",
                                                       .url = url,
                                                       .target = "/admin/v2/brokers/version",
                                                       .tls = &session->tls,
                                                       .silence_ms =
                                                           session->access->timeout_s * 1000};
        rt_err err = http_ask(session->machine, &request, &answer);
        rt_http_response_fini(&answer.response);
        bool is_refused = err == RT_ETLS && answer.tls.is_certificate;
        if (err)
            json_array_append_new(silent, json_pack("{s:s, s:s*}", "host", host, "certificate",
                                                    is_refused ? answer.tls.reason : NULL));
        if (!err && !has_answer) session->first_host = i;
        has_answer |= !err;
    }
    return silent;
}

// CREDENTIALS

// A command may run for longer than its token lives, so the headers are made for each request.
static bool headers_build(struct admin_session *session) {
    struct rt_why why = {{0}};
    rt_buf_clear(&session->headers);
    rt_err err = http_credentials_print(session->credentials, &session->headers, &why);
    if (session->own_headers) rt_buf_print(&session->headers, "%s", session->own_headers);
    rt_buf_print(&session->headers, "Content-Type: application/json\r\n%c", 0);
    if (err) pulsar_complain(session->command, "%s", why.text);
    return !err;
}

// OPENING AND CLOSING

int admin_session_open(struct admin_session *session, const char *command,
                       const struct admin_access *access) {
    const struct pulsar_auth_flags login = {access->auth_plugin, access->auth_params, access->user,
                                            access->password_file};
    const struct pulsar_tls_flags tls = {access->ca_file, access->cert_file, access->key_file,
                                         access->allow_insecure, access->verify_host};
    struct rt_why why = {{0}};
    *session = (struct admin_session){.command = command, .access = access, .root = "/admin/v2"};
    if (!url_normalize(session)) {
        pulsar_complain(command,
                        "--admin-url is http://host:port or https://host:port, with further "
                        "host:port behind commas, not '%s'",
                        access->url);
    } else if (pulsar_auth_read(&session->auth, login, &why) ||
               cli_machine_open(&session->machine, &why)) {
        pulsar_complain(command, "%s", why.text);
    } else {
        session->tls = pulsar_auth_tls(&session->auth, tls);
        session->credentials =
            http_credentials_open(session->machine, session->auth.plugin, session->auth.params);
        return CLI_OK;
    }
    admin_session_close(session);
    return CLI_USAGE;
}

void admin_session_close(struct admin_session *session) {
    if (session->credentials) http_credentials_close(session->credentials);
    if (session->machine) rt_real_close(session->machine);
    rt_buf_fini(&session->url);
    rt_buf_fini(&session->headers);
    rt_http_response_fini(&session->answer.response);
    pulsar_auth_fini(&session->auth);
}

// REQUESTS

bool admin_text_fill(struct admin_session *session, const char *form, struct admin_words *words,
                     struct rt_buf *text) {
    struct rt_why why;
    uint64_t now_ms = rt_machine_wall_ns(session->machine) / RT_NS_PER_MS;
    rt_err err = admin_words_fill(form, words, now_ms, text, &why);
    rt_buf_append(text, RT_BYTES("", 1));
    session->root = words->has_cluster ? "/admin" : "/admin/v2";
    if (err) pulsar_complain(session->command, "%s", why.text);
    return !err;
}

void admin_answer_header(const struct admin_session *session, const char *name, char *value,
                         size_t size) {
    struct rt_bytes field = rt_http_response_field(&session->answer.response, name);
    snprintf(value, size, "%.*s", (int)field.size, field.data ? (const char *)field.data : "");
}

static void failure_explain(const struct admin_session *session, rt_err err) {
    const struct http_answer *answer = &session->answer;
    const char *advice = "";
    if (err == RT_ETLS && answer->tls.is_other_host)
        return pulsar_complain(session->command, "%s: its certificate is refused: %s",
                               answer->server, answer->tls.reason);
    if (err == RT_ETLS && answer->tls.is_certificate)
        return pulsar_complain(
            session->command,
            "%s: its certificate is refused: %s; %s gives the certificate of its CA",
            answer->server, answer->tls.reason,
            session->has_own_flags ? "a flag (see --help)" : "--tls-trust-certs-file-path");
    if (err == RT_EPROTO || err == RT_ECLOSED || err == RT_ERESET)
        advice = "; --admin-url needs the HTTP port, such as 8080, and https:// for one with TLS";
    if (err == RT_EREFUSED) advice = "; start the broker, or give its address with --admin-url";
    if (session->has_own_flags) advice = "";
    if (err == RT_ETLS && answer->tls.is_plain)
        advice = "; the port does not speak TLS, so use http:// or the port for HTTPS";
    pulsar_complain(session->command, "%s: %s%s", answer->server, http_err_text(err), advice);
}

// A broker answers a request about a topic of another broker with a redirect to that one.
static struct rt_http_client_request request_of(const struct admin_session *session,
                                                const char *method, const char *path,
                                                struct rt_arena *arena) {
    const bool is_whole = path[0] == '/';  // a path outside of the admin API
    return (struct rt_http_client_request){
        .method = method,
        .url = (const char *)session->url.data,
        .first_host = session->first_host,
        .target = is_whole ? path : rt_arena_print(arena, "%s/%s", session->root, path),
        .headers = (const char *)session->headers.data,
        .tls = &session->tls,
        .silence_ms = session->access->timeout_s * 1000,
        .follows_redirects = true};
}

// Makes the exchange's response the session's last one. NULL: the request was not sent.
static bool last_response_set(struct admin_session *session, const struct http_exchange *exchange) {
    struct http_answer *answer = &session->answer;
    session->status = 0;
    session->body = "";
    session->body_size = 0;
    if (!exchange) return false;
    rt_http_response_fini(&answer->response);
    *answer = exchange->answer;
    session->status = answer->response.status;
    session->body = exchange->err ? "" : rt_http_response_text(&answer->response);
    session->body_size = answer->response.body.size;
    if (exchange->err)
        failure_explain(session, exchange->err);
    else
        answering_host_remember(session);
    if (answer->redirect_problem) {
        struct rt_bytes url = rt_http_response_field(&answer->response, "Location");
        pulsar_complain(session->command, "the redirect to %.*s is not followed: %s", (int)url.size,
                        (const char *)url.data, answer->redirect_problem);
    }
    return !exchange->err && !answer->redirect_problem;
}

bool admin_ask(struct admin_session *session, const char *method, const char *path,
               struct rt_bytes body) {
    if (!headers_build(session)) return last_response_set(session, NULL);
    struct rt_arena arena = {0};
    struct http_exchange exchange = {.request = request_of(session, method, path, &arena)};
    exchange.request.body = body;
    http_ask_all(session->machine, &exchange, 1);
    rt_arena_fini(&arena);
    return last_response_set(session, &exchange);
}

void admin_ask_each(struct admin_session *session, const char *method, const char *const *paths,
                    size_t count, admin_take_fn *take, void *owner) {
    enum { WINDOW = 32 };
    for (size_t first = 0; first < count; first += WINDOW) {
        const size_t size = count - first < WINDOW ? count - first : WINDOW;
        struct rt_arena arena = {0};
        struct http_exchange *exchanges = rt_arena_zero(&arena, size, sizeof(*exchanges));
        const bool is_sent = headers_build(session);
        for (size_t i = 0; i < size; i++)
            exchanges[i].request = request_of(session, method, paths[first + i], &arena);
        if (is_sent) http_ask_all(session->machine, exchanges, size);
        for (size_t i = 0; i < size; i++)
            take(owner, first + i, last_response_set(session, is_sent ? &exchanges[i] : NULL));
        rt_arena_fini(&arena);
    }
}

json_t *admin_fetch(struct admin_session *session, const char *method, const char *path,
                    struct rt_bytes body, unsigned accepted) {
    struct rt_why why = {{0}};
    json_t *answer = NULL;
    if (!admin_ask(session, method, path, body)) return NULL;
    if (session->status >= 300) {
        admin_answer_show(session, method);
        return NULL;
    }
    const struct rt_bytes text = RT_BYTES(session->body, session->body_size);
    rt_err err = accepted & ADMIN_ANSWER_WITH_NUL ? rt_json_parse_content(text, &answer, &why)
                                                  : rt_json_parse(text, &answer, &why);
    if (answer) return answer;
    if (!err && (accepted & ADMIN_ANSWER_EMPTY)) return json_null();
    pulsar_complain(session->command, "the broker's answer is no JSON: %s",
                    err ? why.text : "it is empty");
    return NULL;
}

bool admin_submit(struct admin_session *session, const char *method, const char *path,
                  const json_t *body) {
    struct rt_buf text = {0};
    if (body) rt_json_print(body, &text);
    const bool is_answered = admin_ask(session, method, path, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    if (is_answered && session->status >= 300) admin_answer_show(session, method);
    return is_answered && session->status < 300;
}

int admin_fetch_form(struct admin_session *session, const char *method, const char *form,
                     struct admin_words *words, struct rt_bytes body, json_t **answer) {
    struct rt_buf path = {0};
    const bool is_valid = admin_text_fill(session, form, words, &path);
    const char *target = (const char *)path.data;
    *answer = is_valid ? admin_fetch(session, method, target, body, ADMIN_ANSWER_WITH_NUL) : NULL;
    rt_buf_fini(&path);
    return *answer ? CLI_OK : is_valid ? CLI_FAILED : CLI_USAGE;
}

json_t *admin_get(struct admin_session *session, const char *path, bool complains) {
    struct rt_why why;
    json_t *value = NULL;
    if (!admin_ask(session, "GET", path, RT_BYTES("", 0))) return NULL;
    bool is_good = session->status < 300 &&
                   !rt_json_parse(RT_BYTES(session->body, session->body_size), &value, &why);
    if (!is_good && complains) admin_answer_show(session, "GET");
    return is_good && !value ? json_null() : value;
}

static void request_result_store(struct admin_request *query, struct http_exchange *exchange) {
    struct rt_http_response *response = &exchange->answer.response;
    struct rt_why why;
    query->status = exchange->err ? 0 : response->status;
    if (query->status != 200 || rt_json_parse(rt_buf_bytes(&response->body), &query->answer, &why))
        query->answer = NULL;
    rt_http_response_fini(response);
}

void admin_get_all(struct admin_session *session, struct admin_request *requests, size_t count,
                   uint64_t timeout_ms) {
    if (count == 0 || !headers_build(session)) return;
    struct rt_arena arena = {0};
    struct http_exchange *exchanges = rt_arena_zero(&arena, count, sizeof(*exchanges));
    const char *headers =
        rt_arena_print(&arena, "%sX-Geminga-Relay: true\r\n", (const char *)session->headers.data);
    for (size_t i = 0; i < count; i++) {
        const char *url = requests[i].url;
        exchanges[i].request = (struct rt_http_client_request){
            .method = "GET",
            .url = url ? url : (const char *)session->url.data,
            .first_host = url ? 0 : session->first_host,
            .target = requests[i].path[0] == '/'
                          ? requests[i].path
                          : rt_arena_print(&arena, "%s/%s", session->root, requests[i].path),
            .headers = headers,
            .tls = &session->tls,
            .timeout_ms = timeout_ms};
    }
    http_ask_all(session->machine, exchanges, count);
    for (size_t i = 0; i < count; i++) request_result_store(&requests[i], &exchanges[i]);
    rt_arena_fini(&arena);
}

void admin_session_set_url(struct admin_session *session, const char *url) {
    rt_buf_clear(&session->url);
    rt_buf_print(&session->url, "%s%c", url, 0);
    session->host_count = 1;
    session->first_host = 0;
}

// OUTPUT

void admin_value_print(const json_t *value) {
    struct rt_buf text = {0};
    if (json_is_string(value)) {
        rt_terminal_print_inline(stdout, rt_bytes_of(json_string_value(value)));
    } else if (value) {
        rt_json_print_indented(value, &text);
        fwrite(text.data, 1, text.size, stdout);
    }
    rt_buf_fini(&text);
    printf("\n");
}

static void error_show(const struct admin_session *session, const json_t *value) {
    const char *reason = json_string_value(json_object_get(value, "reason"));
    bool has_no_route = reason && strcmp(reason, BROKER_NO_ROUTE) == 0;
    bool is_anonymous = !session->auth.plugin && !session->tls.cert_file;
    pulsar_complain(session->command, "%d: %s%s", session->status,
                    has_no_route ? "this broker does not support the command"
                    : reason     ? reason
                                 : session->body,
                    session->status == 401 ? pulsar_auth_advice(reason ? reason : "", is_anonymous)
                                           : "");
}

int admin_answer_show(const struct admin_session *session, const char *method) {
    struct rt_why why = {{0}};
    json_t *value = NULL, *item;
    size_t i = 0;
    bool is_json = !rt_json_parse(rt_bytes_of(session->body), &value, &why);
    if (session->status >= 300) {
        error_show(session, value);
    } else if (!is_json) {
        puts(session->body);
    } else if (json_is_array(value)) {
        json_array_foreach(value, i, item) admin_value_print(item);
    } else if (value) {
        admin_value_print(value);
    } else if (strcmp(method, "GET") == 0) {
        puts("null");
    }
    json_decref(value);
    return session->status >= 300 ? CLI_FAILED : CLI_OK;
}
