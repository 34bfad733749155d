#include "broker/http/functions/package_call.h"

#include <assert.h>

#include "broker/http/call/http_server.h"
#include "broker/http/functions/package_metadata.h"
#include "runtime/log.h"
#include "runtime/utf8.h"

// Calls are limited because each holds up to 2 MiB and a thread.
enum { CALLS_MAX = 128, ROLE_CALLS_MAX = 32, FILE_NAME_SIZE_MAX = 255 };

// NAMES

// Returns NULL for an unknown type. Pulsar ignores the case.
static const char *package_type_find(const char *given) {
    for (size_t i = 0; i < PACKAGE_TYPES; i++) {
        if (strcasecmp(given, package_types[i]) == 0) return package_types[i];
    }
    return NULL;
}

bool package_is_folder_name(const char *text) {
    size_t size = strlen(text);
    if (!size || size > FILE_NAME_SIZE_MAX || rt_utf8_valid_size(rt_bytes_of(text)) != size)
        return false;
    for (const char *at = text; *at; at++) {
        if ((uint8_t)*at < ' ' || strchr("/\\@\x7f", *at)) return false;
    }
    return strcmp(text, ".") != 0 && strcmp(text, "..") != 0;
}

static bool names_parse(struct package_call *self) {
    static const char *const parameters[] = {"tenant", "namespace", "name", "version"};
    static const char *const separators[] = {"://", "/", "/", "@"};
    struct admin_call *call = &self->call;
    const char *path = self->name = package_type_find(admin_param(call, "type"));
    for (size_t i = 0; path && i < sizeof(parameters) / sizeof(parameters[0]); i++) {
        const char *part = rt_http_param(call->http, parameters[i]);
        if (!part) break;
        if (!package_is_folder_name(part)) return false;
        path = rt_arena_print(call->arena, "%s/%s", path, part);
        self->name = rt_arena_print(call->arena, "%s%s%s", self->name, separators[i], part);
    }
    self->access.path = path;
    return path != NULL;
}

// BEGINNING

static bool has_too_many_calls(const struct admin_call *call) {
    size_t all = 0, own = 0;
    rt_list_each (node, &call->admin->calls) {
        const struct admin_call *other = rt_container_of(node, struct admin_call, link);
        if (other->route->need != ADMIN_PACKAGES) continue;
        all++;
        own += call->role && other->role && strcmp(call->role, other->role) == 0;
    }
    return all > CALLS_MAX || (own > ROLE_CALLS_MAX && !admin_is_superuser(call));
}

struct package_access package_access_of(struct admin_call *call) {
    const char *root = call->site->config->functions.packages_path;
    return (struct package_access){.machine = rt_loop_machine(call->admin->loop),
                                   .root = rt_arena_text(call->arena, rt_bytes_of(root)),
                                   .broker = admin_broker_id(call->admin)};
}

struct package_call *package_call_begin(struct admin_call *call) {
    struct package_call *self = rt_container_of(call, struct package_call, call);
    const struct broker_config_functions *config = &call->site->config->functions;
    self->access = package_access_of(call);
    if (!config->stores_packages)
        admin_refuse(call, 503, "Package Management Service is not enabled in the broker.");
    else if (admin_is_closing(call->admin))
        admin_refuse(call, 503, "The broker is stopping");
    else if (!names_parse(self))
        admin_refuse(call, 412,
                     "Invalid package name: the type is function, sink or source, and the other "
                     "parts are names of folders without @");
    else if (has_too_many_calls(call))
        admin_refuse(call, 429, "Too many requests about packages are under way; retry later");
    else
        return self;
    return NULL;
}

bool package_call_parse_metadata(struct package_call *self, struct rt_bytes json,
                                 const char *time) {
    json_t *metadata = package_metadata_parse(json);
    if (!metadata) return false;
    uint64_t now_ms = rt_machine_wall_ns(self->access.machine) / RT_NS_PER_MS;
    json_object_set_new(metadata, time, json_integer((json_int_t)now_ms));
    package_metadata_encode(metadata, &self->access.metadata);
    json_decref(metadata);
    return true;
}

// JOBS

static void job_run(struct rt_work *work) {
    struct package_call *self = rt_container_of(work, struct package_call, work);
    self->err = package_job_run_now(&self->access, self->job);
}

static void on_job_done(struct rt_work *work) {
    struct package_call *self = rt_container_of(work, struct package_call, work);
    self->is_busy = false;
    self->next(self, self->err);
}

void package_call_run(struct package_call *self, package_job *job, package_step *next) {
    assert(!self->is_busy);
    self->is_busy = true;
    self->job = job;
    self->next = next;
    rt_work_submit_detached(&self->work, self->call.admin->loop, job_run, on_job_done, "packages");
}

// ENDING

void package_call_log_failure(const struct package_call *self, rt_err err) {
    rt_log_error("admin", "the folder of packages has failed package=\"%s\" err=%s why=\"%s\"",
                 self->name, rt_err_name(err), self->access.why.text);
}

void package_call_finish(struct package_call *self, rt_err err) {
    struct admin_call *call = &self->call;
    package_access_fini(&self->access);
    if (!err) return admin_reply_empty(call);
    if (err == RT_ENOTFOUND)
        return admin_refuse(call, 404, "Package '%.400s' does not exist", self->name);
    if (err == RT_EEXIST)
        return admin_refuse(call, 409, "Package '%.400s' already exists", self->name);
    package_call_log_failure(self, err);
    admin_refuse(call, 500, "The storage of packages has failed: %s", rt_err_text(err));
}
