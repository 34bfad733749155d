// The routes of Pulsar's package management, and the calls that transfer no archive.
#include "broker/http/call/http_server.h"

#include "broker/http/functions/package_call.h"
#include "broker/http/functions/package_metadata.h"

static void json_reply(struct package_call *self, json_t *value) {
    package_access_fini(&self->access);
    admin_reply_json(&self->call, value);
}

static void job_start(struct admin_call *call, package_job *job, package_step *next) {
    struct package_call *self = package_call_begin(call);
    if (self) package_call_run(self, job, next);
}

// METADATA AND DELETION

static void on_metadata_read(struct package_call *self, rt_err err) {
    if (err) return package_call_finish(self, err);
    json_t *metadata = package_metadata_decode(rt_buf_bytes(&self->access.metadata));
    if (!metadata) return package_call_finish(self, RT_ECORRUPT);
    json_reply(self, metadata);
}

static void get_metadata(struct admin_call *call) {
    job_start(call, package_metadata_read_now, on_metadata_read);
}

static void put_metadata(struct admin_call *call) {
    struct package_call *self = package_call_begin(call);
    if (!self) return;
    if (!package_call_parse_metadata(self, rt_http_body(call->http), "modificationTime"))
        return admin_refuse(call, 400, PACKAGE_BAD_METADATA);
    package_call_run(self, package_metadata_replace_now, package_call_finish);
}

static void delete_version(struct admin_call *call) {
    job_start(call, package_delete_now, package_call_finish);
}

// LISTS

static void on_names_listed(struct package_call *self, rt_err err) {
    if (err && err != RT_ENOTFOUND) return package_call_finish(self, err);
    json_t *names = json_array();
    for (struct rt_bytes rest = rt_buf_bytes(&self->access.data); rest.size;) {
        struct rt_bytes name = rt_bytes_of((const char *)rest.data);
        json_array_append_new(names, rt_json_text(name));
        rest = rt_bytes_skip(rest, name.size + 1);
    }
    json_reply(self, names);
}

static void get_versions(struct admin_call *call) {
    job_start(call, package_versions_list_now, on_names_listed);
}

static void get_package_names(struct admin_call *call) {
    job_start(call, package_names_list_now, on_names_listed);
}

// THE START

rt_err admin_packages_open_now(struct broker_admin *admin, const struct broker_config *config,
                               struct rt_why *why) {
    if (!config->functions.stores_packages) return RT_OK;
    struct package_access access = {.machine = rt_loop_machine(admin->loop),
                                    .root = config->functions.packages_path,
                                    .broker = admin->id};
    rt_err err = package_store_open_now(&access);
    package_access_fini(&access);
    return err ? rt_why_set(why, err, "STORAGE_PATH: %.400s", access.why.text) : RT_OK;
}

#define NAMESPACE "/admin/v3/packages/:type/:tenant/:namespace"
#define VERSION NAMESPACE "/:name/:version"
#define CALL sizeof(struct package_call)

static const struct admin_route routes[] = {
    {"GET", NAMESPACE, ADMIN_PACKAGES, get_package_names, CALL, "List the packages of a type"},
    {"GET", NAMESPACE "/:name", ADMIN_PACKAGES, get_versions, CALL,
     "List the versions of a package"},
    {"GET", VERSION, ADMIN_PACKAGES, package_download_start, sizeof(struct package_download),
     "Download a version of a package"},
    {"DELETE", VERSION, ADMIN_PACKAGES, delete_version, CALL, "Delete a version of a package"},
    {"GET", VERSION "/metadata", ADMIN_PACKAGES, get_metadata, CALL,
     "Return the metadata of a version"},
    {"PUT", VERSION "/metadata", ADMIN_PACKAGES, put_metadata, CALL,
     "Replace the metadata of a version"},
};
const struct admin_table admin_packages = ADMIN_TABLE(routes);

static const struct admin_route uploads[] = {
    {"POST", VERSION, ADMIN_PACKAGES, package_upload_start, sizeof(struct package_upload),
     "Upload a version of a package"},
};
const struct admin_table admin_package_uploads = ADMIN_TABLE(uploads);
