// Collects the parts of the archive. Commands run as child processes. Servers are queried
// concurrently, each with a time limit, so the waits for hung servers do not add up.
#include "cli/status/bundle.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_session.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/arena.h"
#include "runtime/child.h"
#include "runtime/file.h"
#include "runtime/mem.h"

#define FOLDER "geminga-bundle/"

static const char command_name[] = "doctor";

enum {
    COMMAND_REQUESTS = 6,  // the time limit of a command, in those of a request
    HOST_SHOWN_MAX = 48,   // in the name of a folder
    COMMAND_ARGUMENTS = 10,
};

struct bundle {
    const struct bundle_request *request;
    struct admin_access access;  // with the credentials as they were read
    struct admin_session session;
    const char *login;         // header lines
    json_t *brokers, *others;  // their URLs are the keys
    struct rt_arena arena;
    struct rt_buf tar, missing;
    uint64_t time_s;
    bool is_standalone;
};

// PARTS

static void file_add(struct bundle *self, const char *name, struct rt_bytes content) {
    bundle_tar_add(&self->tar, rt_arena_print(&self->arena, FOLDER "%s", name), content,
                   self->time_s);
}

static void missing_part_note(struct bundle *self, const char *name, const char *reason) {
    rt_buf_print(&self->missing, "%s: %s\n", name, reason);
}

// Adds a JSON file to the archive, and takes over `value`. If that is NULL, records the part as
// missing because of `reason`.
static void json_add(struct bundle *self, const char *name, json_t *value, const char *reason) {
    if (!value) return missing_part_note(self, name, reason);
    json_t *masked = bundle_mask_json(value);
    const size_t flags = JSON_INDENT(2) | JSON_REAL_PRECISION(15);
    const size_t size = json_dumpb(masked, NULL, 0, flags);
    char *dump = rt_alloc(size + 1);
    dump[json_dumpb(masked, dump, size, flags)] = '\n';
    file_add(self, name, RT_BYTES(dump, size + 1));
    rt_free(dump);
    json_decref(masked);
    json_decref(value);
}

// Returns NULL unless the text is a JSON object.
static json_t *object_parse(struct rt_bytes text) {
    json_t *value = NULL;
    if (rt_json_parse(text, &value, NULL)) return NULL;
    if (json_is_object(value)) return value;
    json_decref(value);
    return NULL;
}

// COMMANDS. Their errors go to stderr and not into the archive, because they may quote anything.

static int command_run(const void *argument) {
    const struct cli_call *call = argument;
    return call->command->run(call);
}

// Passes the arguments in memory and not on a command line, so other processes cannot see the
// credentials.
static void command_start(struct bundle *self, const struct cli_command *command,
                          struct rt_child *child) {
    static const char *const environment[] = {NULL};
    const struct admin_access *access = &self->access;
    struct rt_arena *arena = &self->arena;
    const char *const arguments[COMMAND_ARGUMENTS] = {
        "--json",
        rt_arena_print(arena, "--adminUrl=%s", access->url),
        rt_arena_print(arena, "--authPlugin=%s", access->auth_plugin),
        rt_arena_print(arena, "--authParams=%s", access->auth_params),
        rt_arena_print(arena, "--tlsTrustCertsFilePath=%s", access->ca_file),
        rt_arena_print(arena, "--tlsCertificateFilePath=%s", access->cert_file),
        rt_arena_print(arena, "--tlsKeyFilePath=%s", access->key_file),
        rt_arena_print(arena, "--tlsAllowInsecureConnection=%d", access->allow_insecure),
        rt_arena_print(arena, "--tlsEnableHostnameVerification=%d", access->verify_host),
        rt_arena_print(arena, "--requestTimeout=%" PRIu64, access->timeout_s)};
    const struct cli_call call = {.argc = COMMAND_ARGUMENTS,
                                  .argv = arguments,
                                  .environment = environment,
                                  .command = command};
    rt_child_start(child, (unsigned)access->timeout_s * COMMAND_REQUESTS, command_run, &call);
}

static const struct cli_command *region_status_command(void) {
    const struct cli_command *const *part = cli_command_region.parts;
    while (strcmp((*part)->name, "status") != 0) part++;
    return *part;
}

static void command_add(struct bundle *self, const char *name, struct rt_child *child) {
    struct rt_buf output = {0};
    rt_err err = rt_child_finish(child, &output);
    const char *reason = err ? rt_err_text(err) : "the command failed, and has printed why";
    if (strstr(name, ".json"))
        json_add(self, name, object_parse(rt_buf_bytes(&output)), reason);
    else if (err || !output.size)
        missing_part_note(self, name, reason);
    else
        file_add(self, name, rt_buf_bytes(&output));
    rt_buf_fini(&output);
}

// REQUESTS

// Asks each server for each of the targets. Returns the exchanges by server, then by target.
static struct http_exchange *servers_query(struct bundle *self, json_t *urls,
                                           const char *const *targets, size_t target_count) {
    const size_t count = json_object_size(urls) * target_count;
    struct http_exchange *all = rt_arena_zero(&self->arena, count + 1, sizeof(*all)), *next = all;
    const char *url;
    json_t *is_broker;
    json_object_foreach(urls, url, is_broker) {
        for (size_t i = 0; i < target_count; i++, next++) {
            next->request = (struct rt_http_client_request){
                .method = "GET",
                .url = url,
                .target = targets[i],
                .headers = json_is_true(is_broker) ? self->login : NULL,
                .tls = &self->session.tls,
                .timeout_ms = self->access.timeout_s * 1000};
        }
    }
    if (count) http_ask_all(self->session.machine, all, count);
    return all;
}

static void exchanges_fini(struct http_exchange *exchanges) {
    for (; exchanges->request.url; exchanges++) rt_http_response_fini(&exchanges->answer.response);
}

static bool has_succeeded(const struct http_exchange *exchange) {
    return !exchange->err && exchange->answer.response.status == 200;
}

static json_t *answer_of(const struct http_exchange *exchange) {
    const struct rt_buf *body = &exchange->answer.response.body;
    return has_succeeded(exchange) ? object_parse(rt_buf_bytes(body)) : NULL;
}

static const char *failure_of(struct bundle *self, const struct http_exchange *exchange) {
    if (exchange->err) return http_err_text(exchange->err);
    if (has_succeeded(exchange)) return "the answer is not a JSON object";
    return rt_arena_print(&self->arena, "HTTP status %d", exchange->answer.response.status);
}

// Adds http://HOST:PORT or https://HOST:PORT. Returns false if the text is neither.
static bool url_add(struct bundle *self, json_t *urls, const char *url, bool is_broker) {
    char address[RT_HTTP_ADDRESS_SIZE];
    const bool is_secure = strncmp(url, "https://", strlen("https://")) == 0;
    if (strpbrk(url, "@?,") || !rt_http_url_address(url, 0, address)) return false;
    const char *key =
        rt_arena_print(&self->arena, "http%s%s", is_secure ? "s" : "", strstr(address, "://"));
    return json_object_set_new(urls, key, json_boolean(is_broker)) == 0;
}

// An address without a scheme has that of the one before it.
static bool urls_add(struct bundle *self, json_t *urls, const char *list, bool is_broker) {
    const char *scheme = "";
    for (const char *at = list; *(at += strspn(at, ", ")); at += strcspn(at, ",")) {
        const char *url = rt_arena_text(&self->arena, RT_BYTES(at, strcspn(at, ",")));
        if (strstr(url, "://"))
            scheme = strncmp(url, "https:", strlen("https:")) ? "http://" : "https://";
        else
            url = rt_arena_print(&self->arena, "%s%s", scheme, url);
        if (!url_add(self, urls, url, is_broker)) return false;
    }
    return true;
}

// THE CLUSTER

// Adds the registered brokers that are not `known`. With an https --admin-url, credentials never go
// to a plain port.
static void registered_broker_urls_add(struct bundle *self, const json_t *load,
                                       const json_t *known) {
    const bool is_secure = strncmp(self->access.url, "https:", strlen("https:")) == 0;
    const char *id;
    json_t *report;
    json_object_foreach(json_object_get(load, "brokers"), id, report) {
        const char *plain = rt_json_text_of(report, "webServiceUrl"),
                   *url = rt_json_text_of(report, "webServiceUrlTls");
        if (strncmp(url, "https:", strlen("https:")) != 0) url = "";
        if (!is_secure && plain[0]) url = plain;
        if (!json_object_get(known, id) && !url_add(self, self->brokers, url, true))
            missing_part_note(self, rt_arena_print(&self->arena, "broker %s", id),
                              "it has no address that fits --admin-url");
    }
}

// Asks the brokers of --admin-url. The first answer counts.
static void cluster_info_collect(struct bundle *self) {
    enum { VIEW, LOAD, BACKUPS, TARGETS };
    static const char *const targets[TARGETS] = {
        "/admin/v2/brokers/reachability", "/admin/v2/brokers/load-report", "/admin/v2/backups"};
    struct http_exchange *all = servers_query(self, self->brokers, targets, TARGETS);
    json_t *known = json_object(), *load = NULL, *backups = NULL;
    for (const struct http_exchange *at = all; at->request.url; at += TARGETS) {
        json_t *view = answer_of(&at[VIEW]);
        json_object_set_new(known, rt_json_text_of(view, "brokerId"), json_true());
        self->is_standalone |= json_is_true(json_object_get(view, "isStandalone"));
        json_decref(view);
        if (!load) load = answer_of(&at[LOAD]);
        if (!backups) backups = answer_of(&at[BACKUPS]);
    }
    json_add(self, "backups.json", backups, failure_of(self, &all[BACKUPS]));
    if (!json_object_size(json_object_get(load, "brokers")))
        missing_part_note(self, "brokers that --admin-url does not name",
                          load ? "none is registered" : failure_of(self, &all[LOAD]));
    exchanges_fini(all);
    registered_broker_urls_add(self, load, known);
    json_decref(load);
    json_decref(known);
}

// SERVERS

// Appends the lines of a metric without its name. Returns whether there are any.
static bool metric_series_append(struct rt_bytes metrics, const char *start, struct rt_buf *out) {
    const size_t before = out->size, skipped = strlen(start) - 1;
    const char *at = (const char *)metrics.data, *end = at + metrics.size;
    while (at < end && (at = memmem(at, (size_t)(end - at), start, skipped + 1))) {
        at += skipped;
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        rt_buf_print(out, "%.*s\n", (int)((line_end ? line_end : end) - at), at);
    }
    return out->size > before;
}

static void metrics_add(struct bundle *self, const char *folder,
                        const struct http_exchange *exchange) {
    struct rt_arena *arena = &self->arena;
    struct rt_buf metrics = {0}, text = {0};
    if (!has_succeeded(exchange))
        return missing_part_note(self,
                                 rt_arena_print(arena, "%s/ version, metrics and warnings", folder),
                                 failure_of(self, exchange));
    rt_buf_print(&metrics, "\n");  // so that each line follows a line feed
    bundle_mask_metrics(rt_buf_bytes(&exchange->answer.response.body), &metrics);
    const struct rt_bytes all = rt_buf_bytes(&metrics);
    file_add(self, rt_arena_print(arena, "%s/metrics.txt", folder),
             RT_BYTES(all.data + 1, all.size - 1));
    const char *name = rt_arena_print(arena, "%s/version.txt", folder);
    if (metric_series_append(all, "\ngeminga_build_info{", &text))
        file_add(self, name, rt_buf_bytes(&text));
    else
        missing_part_note(self, name, "the metrics do not tell it");
    rt_buf_clear(&text);
    name = rt_arena_print(arena, "%s/warnings.txt", folder);
    rt_buf_print(&text, "# Events, and when each was last logged, in seconds since 1970.\n");
    metric_series_append(all, "\ngeminga_log_event_time_seconds{", &text);
    if (memmem(all.data, all.size, "\ngeminga_log_warnings_total ",
               strlen("\ngeminga_log_warnings_total ")))
        file_add(self, name, rt_buf_bytes(&text));
    else
        missing_part_note(self, name, "this release does not tell them");
    rt_buf_fini(&text);
    rt_buf_fini(&metrics);
}

static const char *folder_of(struct bundle *self, size_t number, const char *url) {
    char host[HOST_SHOWN_MAX + 1];
    snprintf(host, sizeof(host), "%s", strstr(url, "://") + 3);
    for (char *at = host; *at; at++) {
        if (!isalnum((unsigned char)*at) && *at != '.' && *at != '-') *at = '_';
    }
    return rt_arena_print(&self->arena, "servers/%zu-%s", number, host);
}

// The kind of a server is not known, so it is asked for the configuration of each kind.
static void configs_and_metrics_collect(struct bundle *self) {
    enum { METRICS, BROKER, BOOKIE, METADATA, TARGETS };
    static const char *const targets[TARGETS] = {
        "/metrics", "/admin/v2/brokers/configuration/runtime", "/api/v1/config/server_config",
        "/commands/configuration"};
    json_t *urls = json_copy(self->brokers);
    json_object_update_missing(urls, self->others);
    struct http_exchange *all = servers_query(self, urls, targets, TARGETS);
    for (const struct http_exchange *at = all; at->request.url; at += TARGETS) {
        const char *folder = folder_of(self, (size_t)(at - all) / TARGETS + 1, at->request.url);
        json_t *config = NULL;
        for (size_t i = BROKER; i < TARGETS && !config; i++) config = answer_of(&at[i]);
        json_add(self, rt_arena_print(&self->arena, "%s/configuration.json", folder), config,
                 failure_of(self, &at[BROKER]));
        metrics_add(self, folder, &at[METRICS]);
    }
    if (!json_object_size(self->others) && !self->is_standalone)
        missing_part_note(self,
                          "bookies and metadata servers, unless they are part of a standalone",
                          "--servers does not name them");
    exchanges_fini(all);
    json_decref(urls);
}

// THE ARCHIVE

static int file_write_error(const char *path, rt_err err) {
    pulsar_complain(command_name, "%s is not written: %s%s", path, rt_err_text(err),
                    err == RT_EEXIST ? "; remove it, or choose another name" : "");
    return CLI_FAILED;
}

// Fails if the path exists, also as a symbolic link. After an error no new file is left.
static rt_err file_write(struct rt_machine *machine, const char *path, struct rt_bytes content) {
    struct rt_file *file;
    struct rt_why why;
    rt_err err = rt_file_open_now(machine, path, RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_SECRET,
                                  &file, &why);
    if (err) return err;
    if (content.size) err = rt_file_write_now(file, 0, content);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    if (err) RT_IGNORE(rt_path_remove_now(machine, path));
    return err;
}

// Finds a wrong path or address before any server is asked.
static int request_check(struct bundle *self) {
    const char *path = self->request->path;
    if (!urls_add(self, self->brokers, self->access.url, true) ||
        !json_object_size(self->brokers) ||
        !urls_add(self, self->others, self->request->servers, false)) {
        pulsar_complain(command_name,
                        "--admin-url and --servers take http://host:port or "
                        "https://host:port, with further ones behind commas");
        return CLI_USAGE;
    }
    int status = admin_session_open(&self->session, command_name, &self->access);
    if (status) return status;
    rt_err err = file_write(self->session.machine, path, RT_BYTES("", 0));
    if (!err) err = rt_path_remove_now(self->session.machine, path);
    admin_session_close(&self->session);
    return err ? file_write_error(path, err) : CLI_OK;
}

static void auth_headers_build(struct bundle *self) {
    struct rt_buf headers = {0};
    struct rt_why why = {{0}};
    if (http_credentials_print(self->session.credentials, &headers, &why)) {
        pulsar_complain(command_name, "%s", why.text);
        missing_part_note(self, "the login", "no token could be had");
    }
    self->login = rt_arena_text(&self->arena, rt_buf_bytes(&headers));
    rt_buf_fini(&headers);
}

static int archive_write(struct bundle *self) {
    const char *path = self->request->path;
    struct rt_child doctor, status, region;
    rt_child_start(&doctor, (unsigned)self->access.timeout_s * COMMAND_REQUESTS,
                   self->request->examine, self->request->argument);
    command_start(self, &cli_command_status, &status);
    command_start(self, region_status_command(), &region);
    int result = admin_session_open(&self->session, command_name, &self->access);
    if (!result) {
        self->time_s = rt_machine_wall_ns(self->session.machine) / RT_NS_PER_S;
        auth_headers_build(self);
        cluster_info_collect(self);
        configs_and_metrics_collect(self);
    }
    command_add(self, "doctor.txt", &doctor);
    command_add(self, "status.json", &status);
    command_add(self, "region-status.json", &region);
    if (result) return result;
    file_add(self, "missing.txt", rt_buf_bytes(&self->missing));
    bundle_tar_end(&self->tar);
    rt_err err = file_write(self->session.machine, path, rt_buf_bytes(&self->tar));
    admin_session_close(&self->session);
    if (err) return file_write_error(path, err);
    printf("%s is written. It names servers, users, topics and clients.\n", path);
    if (self->missing.size)
        printf("Missing:\n%.*s", (int)self->missing.size, (const char *)self->missing.data);
    return CLI_OK;
}

// The credentials are read once, since they may come from the terminal or from stdin.
int bundle_write(const struct bundle_request *request) {
    const struct admin_access *given = request->access;
    struct pulsar_auth auth;
    struct rt_why why = {{0}};
    const struct pulsar_auth_flags flags = {given->auth_plugin, given->auth_params, given->user,
                                            given->password_file};
    if (pulsar_auth_read(&auth, flags, &why)) {
        pulsar_complain(command_name, "%s", why.text);
        return CLI_USAGE;
    }
    struct bundle self = {
        .request = request, .access = *given, .brokers = json_object(), .others = json_object()};
    self.access.auth_plugin = rt_arena_print(&self.arena, "%s", auth.plugin ? auth.plugin : "");
    self.access.auth_params = rt_arena_print(&self.arena, "%s", auth.params ? auth.params : "");
    self.access.user = self.access.password_file = rt_arena_print(&self.arena, "%s", "");
    int status = request_check(&self);
    if (!status) status = archive_write(&self);
    json_decref(self.brokers);
    json_decref(self.others);
    rt_buf_fini(&self.tar);
    rt_buf_fini(&self.missing);
    rt_arena_fini(&self.arena);
    pulsar_auth_fini(&auth);
    return status;
}
