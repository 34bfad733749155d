#include "client/token_load.h"

#include <assert.h>

#include "client/auth_params.h"
#include "runtime/address.h"
#include "runtime/small_file.h"
#include "runtime/text_file.h"
#include "runtime/tls/tls_failure.h"

enum { ANSWER_SIZE_MAX = 256 << 10 };

// REQUESTS TO THE ISSUER

static void request_start(struct token_load *load, const char *url, struct rt_bytes form,
                          void (*done)(struct rt_http_client *http, rt_err err)) {
    const struct oauth2_settings *settings = load->oauth2;
    const struct rt_http_client_request request = {
        .method = form.size ? "POST" : "GET",
        .url = url,
        .headers = form.size ? "Accept: application/json\r\n"
                               "Content-Type: application/x-www-form-urlencoded\r\n"
                             : "Accept: application/json\r\n",
        .body = form,
        .tls = &settings->tls,
        .open_timeout_ms = settings->connect_timeout_ms,
        .timeout_ms = settings->connect_timeout_ms + settings->read_timeout_ms,
        .body_size_max = ANSWER_SIZE_MAX,
        .follows_redirects = !form.size};  // the secret goes only to the token endpoint
    load->is_requesting = true;
    load->http.done = done;
    rt_http_client_start(&load->http, load->loop, &request);
}

// The issuer may have moved its endpoint, so the next load begins with the discovery.
static void issuer_fail(struct token_load *load, const char *url, rt_err err) {
    rt_why_prepend(&load->why, err, "no token from %s", url);
    rt_free(load->endpoint);
    load->endpoint = NULL;
    load->done(load, err == RT_EACCESS ? RT_EACCESS : RT_EUNREACHABLE);
}

static rt_err request_end(struct token_load *load, rt_err err) {
    load->is_requesting = false;
    if (load->is_canceled) return RT_ECANCELED;
    if (err == RT_ETLS && rt_tls_last_failure().is_other_host)
        return rt_why_set(&load->why, RT_EUNREACHABLE, "%s", rt_tls_last_reason());
    if (err == RT_ETLS && rt_tls_last_failure().is_certificate)
        return rt_why_set(&load->why, RT_EUNREACHABLE,
                          "its certificate is refused; the parameter trustCertsFilePath gives the "
                          "certificate of its CA");
    return err ? rt_why_set(&load->why, RT_EUNREACHABLE, "%s", rt_dial_err_text(err)) : RT_OK;
}

static void on_token_response(struct rt_http_client *http, rt_err err) {
    struct token_load *load = rt_container_of(http, struct token_load, http);
    err = request_end(load, err);
    if (!err)
        err = oauth2_answer_parse(http->response.status, rt_buf_bytes(&http->response.body),
                                  &load->arena, &load->token, &load->why);
    rt_http_response_fini(&http->response);
    if (err) return issuer_fail(load, load->endpoint, err);
    load->done(load, RT_OK);
}

static void token_request(struct token_load *load) {
    const struct oauth2_settings *settings = load->oauth2;
    struct rt_bytes key = settings->key_path ? rt_buf_bytes(&load->file) : settings->key;
    struct rt_buf form = {0};
    rt_err err = oauth2_form_print(settings, key, &form, &load->why);
    assert(!err || settings->key_path);  // other keys were checked with the settings
    if (!err) request_start(load, load->endpoint, rt_buf_bytes(&form), on_token_response);
    rt_buf_fini(&form);
    if (err) load->done(load, err);
}

static void on_discovery_response(struct rt_http_client *http, rt_err err) {
    struct token_load *load = rt_container_of(http, struct token_load, http);
    const char *endpoint = NULL;
    err = request_end(load, err);
    if (!err && http->response.status != 200)
        err = rt_why_set(&load->why, RT_EUNREACHABLE, "status %d", http->response.status);
    if (!err)
        err = oauth2_endpoint_parse(load->oauth2, rt_buf_bytes(&http->response.body), &load->arena,
                                    &endpoint, &load->why);
    rt_http_response_fini(&http->response);
    if (err) return issuer_fail(load, load->oauth2->discovery_url, err);
    load->endpoint = rt_strdup(endpoint);
    token_request(load);
}

static void issuer_request(struct token_load *load) {
    if (load->endpoint) return token_request(load);
    request_start(load, load->oauth2->discovery_url, (struct rt_bytes){0}, on_discovery_response);
}

// FILES

static void file_read(struct rt_work *work) {
    struct token_load *load = rt_container_of(work, struct token_load, work);
    const char *path = load->path ? load->path : load->oauth2->key_path;
    load->file_err = rt_text_file_read_now(rt_loop_machine(load->loop), path,
                                           RT_SMALL_FILE_SIZE_MAX, &load->file, &load->why);
}

static void on_file_read(struct rt_work *work) {
    struct token_load *load = rt_container_of(work, struct token_load, work);
    if (load->is_canceled) return load->done(load, RT_ECANCELED);
    if (load->file_err) return load->done(load, RT_EACCESS);
    if (!load->path) return issuer_request(load);
    load->token.text = client_auth_token_trim(rt_buf_bytes(&load->file));
    if (load->token.text.size) return load->done(load, RT_OK);
    load->done(load, rt_why_set(&load->why, RT_EACCESS, "%s has no token", load->path));
}

void token_load_start(struct token_load *load) {
    assert(!load->is_requesting && !load->is_canceled);
    rt_arena_clear(&load->arena);
    load->why.text[0] = '\0';
    if (!load->path && !load->oauth2->key_path) return issuer_request(load);
    rt_work_submit(&load->work, load->loop, file_read, on_file_read, "client.token_file");
}

void token_load_cancel(struct token_load *load) {
    load->is_canceled = true;
    if (load->is_requesting) rt_http_client_cancel(&load->http);
}

void token_load_fini(struct token_load *load) {
    rt_free(load->endpoint);
    rt_arena_fini(&load->arena);
    rt_buf_fini(&load->file);
}
