#include "cli/shared/http_fetch.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cli/shared/machine.h"
#include "client/credentials.h"
#include "runtime/address.h"

struct fetch {
    struct rt_http_client client;
    struct rt_task start;
    struct rt_loop *loop;
    struct rt_latch *done;
    const struct rt_http_client_request *request;
    rt_err err;
    struct rt_tls_failure tls;
};

static void on_response(struct rt_http_client *client, rt_err err) {
    struct fetch *fetch = rt_container_of(client, struct fetch, client);
    fetch->err = err;
    fetch->tls = rt_tls_last_failure();
    rt_latch_open(fetch->done);
}

static void fetch_start(struct rt_task *task) {
    struct fetch *fetch = rt_container_of(task, struct fetch, start);
    rt_loop_may_block(fetch->loop);  // no other code uses this loop
    rt_http_client_start(&fetch->client, fetch->loop, fetch->request);
}

static void fetch_begin(struct fetch *fetch, struct rt_machine *machine,
                        const struct rt_http_client_request *request) {
    *fetch = (struct fetch){.client.done = on_response, .request = request};
    fetch->loop = rt_machine_loop(machine, 0);
    fetch->done = rt_latch_new();
    rt_task_init(&fetch->start, fetch_start, "fetch");
    rt_post(fetch->loop, &fetch->start);
}

static rt_err fetch_wait(struct fetch *fetch, struct http_answer *answer) {
    rt_latch_wait(fetch->done);
    rt_latch_free(fetch->done);
    answer->response = fetch->client.response;
    answer->tls = fetch->tls;
    answer->redirect_problem = fetch->client.redirect_problem;
    snprintf(answer->server, sizeof(answer->server), "%s", rt_http_client_server(&fetch->client));
    return fetch->err;
}

rt_err http_ask(struct rt_machine *machine, const struct rt_http_client_request *request,
                struct http_answer *answer) {
    struct fetch fetch;
    fetch_begin(&fetch, machine, request);
    return fetch_wait(&fetch, answer);
}

void http_ask_all(struct rt_machine *machine, struct http_exchange *exchanges, size_t count) {
    struct fetch *fetches = rt_alloc_zero(count + 1, sizeof(*fetches));
    for (size_t i = 0; i < count; i++) fetch_begin(&fetches[i], machine, &exchanges[i].request);
    for (size_t i = 0; i < count; i++)
        exchanges[i].err = fetch_wait(&fetches[i], &exchanges[i].answer);
    rt_free(fetches);
}

// CREDENTIALS

struct http_credentials {
    struct rt_loop *loop;
    const char *plugin, *params;
    struct client_credentials *source;
    struct client_credentials_request request;
    // These members belong to the call that is under way.
    struct rt_task task;
    struct rt_latch *done;
    struct rt_buf *headers;
    struct rt_why *why;
    rt_err err;
};

static void loop_call_now(struct http_credentials *self, void (*run)(struct rt_task *task)) {
    cli_run_and_wait(self->loop, &self->task, run, &self->done);
}

static void loop_call_end(struct rt_task *task) {
    rt_latch_open(rt_container_of(task, struct http_credentials, task)->done);
}

static void credentials_open_on_loop(struct rt_task *task) {
    struct http_credentials *self = rt_container_of(task, struct http_credentials, task);
    rt_err err =
        client_credentials_open(self->loop, self->plugin, self->params, &self->source, NULL);
    assert(!err);
    loop_call_end(task);
}

struct http_credentials *http_credentials_open(struct rt_machine *machine, const char *plugin,
                                               const char *params) {
    struct http_credentials *self = RT_NEW(struct http_credentials);
    *self = (struct http_credentials){
        .loop = rt_machine_loop(machine, 0), .plugin = plugin, .params = params};
    loop_call_now(self, credentials_open_on_loop);
    return self;
}

static void on_credentials(struct client_credentials_request *request, rt_err err) {
    struct http_credentials *self = rt_container_of(request, struct http_credentials, request);
    self->err = err ? rt_why_set(self->why, err, "%s", request->why) : RT_OK;
    client_credentials_print_header(request, self->headers);
    loop_call_end(&self->task);
}

static void credentials_get_on_loop(struct rt_task *task) {
    struct http_credentials *self = rt_container_of(task, struct http_credentials, task);
    client_credentials_get(self->source, &self->request, on_credentials);
}

rt_err http_credentials_print(struct http_credentials *credentials, struct rt_buf *headers,
                              struct rt_why *why) {
    credentials->headers = headers;
    credentials->why = why;
    loop_call_now(credentials, credentials_get_on_loop);
    return credentials->err;
}

static void credentials_close_on_loop(struct rt_task *task) {
    rt_task_init(task, loop_call_end, "credentials closed");
    client_credentials_close(rt_container_of(task, struct http_credentials, task)->source, task);
}

void http_credentials_close(struct http_credentials *credentials) {
    loop_call_now(credentials, credentials_close_on_loop);
    rt_free(credentials);
}

// URLS AND ERRORS

bool http_is_plain_url(const char *url) {
    char address[RT_HTTP_ADDRESS_SIZE];
    return rt_http_url_address(url, 0, address) && strncmp(url, "http:", strlen("http:")) == 0;
}

const char *http_err_text(rt_err err) {
    if (err == RT_ETIMEDOUT) return "no answer in time";
    if (err == RT_EPROTO) return "the reply is not HTTP";
    if (err == RT_ECLOSED) return "the server closed the connection before the end of its reply";
    return rt_dial_err_text(err);
}
