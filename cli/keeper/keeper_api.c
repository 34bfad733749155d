#include "cli/keeper/keeper_api.h"

#include <stdio.h>
#include <string.h>

#include "cli/shared/command.h"
#include "k8s/keeper/objects.h"
#include "runtime/file.h"
#include "runtime/json/json.h"

enum { TOKEN_SIZE = 16384, SILENCE_MS = 15000 };

rt_err keeper_api_init(struct keeper_api *api, struct rt_machine *machine, const char *server,
                       const char *folder, const char *const *environment, struct rt_why *why) {
    const char *host = cli_variable(environment, "KUBERNETES_SERVICE_HOST");
    const char *port = cli_variable(environment, "KUBERNETES_SERVICE_PORT");
    bool is_v6 = strchr(host, ':') != NULL;
    if (!server[0] && (!host[0] || !port[0]))
        return rt_why_set(why, RT_EINVAL,
                          "this process does not run in a pod of Kubernetes: set apiServer");
    *api = (struct keeper_api){.machine = machine};
    if (server[0])
        snprintf(api->url, sizeof(api->url), "https://%s", server);
    else
        snprintf(api->url, sizeof(api->url), "https://%s%s%s:%s", is_v6 ? "[" : "", host,
                 is_v6 ? "]" : "", port);
    snprintf(api->token_file, sizeof(api->token_file), "%s/token", folder);
    snprintf(api->ca_file, sizeof(api->ca_file), "%s/ca.crt", folder);
    // Every API server has a certificate for this name.
    api->tls = (struct rt_tls){
        .ca_file = api->ca_file, .verify_peer = true, .server_name = "kubernetes.default.svc"};
    return RT_OK;
}

// Tokens are replaced while the process runs, so the file is read for each call.
static rt_err token_append(struct keeper_api *api, const char *path, struct rt_buf *headers,
                           struct rt_why *why) {
    char token[TOKEN_SIZE];
    struct rt_file *file;
    size_t size = 0;
    rt_err err = rt_file_open_now(api->machine, path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_read_now(file, 0, token, sizeof(token), &size);
    rt_file_close_now(file);
    while (size && (uint8_t)token[size - 1] <= ' ') size--;
    if (err || !size) return rt_why_set(why, err ? err : RT_EINVAL, "%s has no token", path);
    rt_buf_print(headers, "Authorization: Bearer %.*s\r\n", (int)size, token);
    return RT_OK;
}

// ANSWERS

static rt_err json_request_send(struct keeper_api *api,
                                const struct rt_http_client_request *request, int *status,
                                json_t **value, struct rt_why *why) {
    struct http_answer answer;
    *value = NULL;
    rt_err err = http_ask(api->machine, request, &answer);
    if (err)
        return rt_why_set(why, err, "%s does not answer: %s", request->url, http_err_text(err));
    *status = answer.response.status;
    err = rt_json_parse(rt_buf_bytes(&answer.response.body), value, why);
    rt_http_response_fini(&answer.response);
    return *status < 300 ? err : RT_OK;  // Refusals may be plain text.
}

// THE API OF KUBERNETES

static rt_err status_to_error(int status, const char *method, const char *path,
                              const json_t *answer, struct rt_why *why) {
    const char *message = json_string_value(json_object_get(answer, "message"));
    rt_err err = status == 404                    ? RT_ENOTFOUND
                 : status == 409                  ? RT_EAGAIN
                 : status == 401 || status == 403 ? RT_EACCESS
                                                  : RT_EREFUSED;
    return rt_why_set(why, err, "%s %.100s: status %d: %.300s", method, path, status,
                      message ? message : "no reason");
}

rt_err keeper_api_call(struct keeper_api *api, const char *method, const char *path, json_t *body,
                       json_t **answer, struct rt_why *why) {
    struct rt_buf headers = {0}, text = {0};
    int status = 0;
    if (body) rt_json_print(body, &text);
    json_decref(body);
    bool applies = strcmp(method, KEEPER_APPLY) == 0;
    if (applies) method = "PATCH";
    rt_buf_print(&headers, "Accept: application/json\r\n");
    if (text.size)
        rt_buf_print(&headers, "Content-Type: application/%s\r\n",
                     applies ? "apply-patch+yaml" : "merge-patch+json");
    rt_err err = token_append(api, api->token_file, &headers, why);
    rt_buf_append(&headers, RT_BYTES("", 1));
    const struct rt_http_client_request request = {.method = method,
                                                   .url = api->url,
                                                   .target = path,
                                                   .headers = (const char *)headers.data,
                                                   .body = rt_buf_bytes(&text),
                                                   .silence_ms = SILENCE_MS,
                                                   .tls = &api->tls};
    if (!err) err = json_request_send(api, &request, &status, answer, why);
    rt_buf_fini(&headers);
    rt_buf_fini(&text);
    if (err || status < 300) return err;
    err = status_to_error(status, method, path, *answer, why);
    json_decref(*answer);
    *answer = NULL;
    return err;
}

// The patch names the resourceVersion that was read, so it cannot overwrite data written since.
rt_err keeper_secret_fill(struct keeper_api *api, const char *space, const char *name, json_t *data,
                          json_t **kept, struct rt_why *why) {
    char path[2 * KEEPER_NAME_SIZE];
    json_t *secret = NULL;
    snprintf(path, sizeof(path), "/api/v1/namespaces/%s/secrets/%s", space, name);
    rt_err err = keeper_api_call(api, "GET", path, NULL, &secret, why);
    if (!err && !json_object_size(json_object_get(secret, "data"))) {
        const char *version = keeper_text(secret, "metadata", "resourceVersion", NULL);
        json_t *body =
            json_pack("{s:{s:s},s:O}", "metadata", "resourceVersion", version, "data", data);
        json_decref(secret);
        secret = NULL;
        err = keeper_api_call(api, "PATCH", path, body, &secret, why);
    }
    *kept = err ? NULL : json_incref(json_object_get(secret, "data"));
    json_decref(secret);
    json_decref(data);
    return err;
}

// METADATA SERVERS

rt_err keeper_metadata_call(struct keeper_api *api, const char *server, const char *token_file,
                            const char *method, const char *path, int *status, json_t **answer,
                            struct rt_why *why) {
    char url[RT_HTTP_ADDRESS_SIZE];
    struct rt_buf headers = {0};
    rt_err err = token_file[0] ? token_append(api, token_file, &headers, why) : RT_OK;
    rt_buf_append(&headers, RT_BYTES("", 1));
    snprintf(url, sizeof(url), "http://%s", server);
    const struct rt_http_client_request request = {.method = method,
                                                   .url = url,
                                                   .target = path,
                                                   .headers = (const char *)headers.data,
                                                   .silence_ms = SILENCE_MS};
    if (!err) err = json_request_send(api, &request, status, answer, why);
    rt_buf_fini(&headers);
    return err;
}
