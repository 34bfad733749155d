// Receives a package: a form with the parts "file" and "metadata", in any order. The body is not
// read while a job runs, so an upload holds one batch of the archive.
#include "broker/http/functions/package_call.h"

#include "broker/http/functions/package_metadata.h"

enum { BATCH_SIZE = 512 << 10 };
#define TOO_LARGE "The upload is larger than geminga.packageUploadMaxBytes"
#define SPACE_DELETED "The namespace was deleted during the upload"

static struct package_upload *upload_of(struct package_call *package) {
    return rt_container_of(package, struct package_upload, package);
}

static void refusal_record(struct package_upload *self, int status, const char *reason) {
    if (self->status) return;
    self->status = status;
    self->reason = reason;
}

static bool is_too_large(const struct package_upload *self, uint64_t size) {
    return size > (uint64_t)self->package.call.site->config->functions.upload_bytes_max;
}

// JOBS

static void on_package_released(struct package_call *package, rt_err err) {
    struct package_upload *self = upload_of(package);
    (void)err;
    multipart_fini(&self->parser);
    rt_buf_fini(&self->json);
    if (!self->status) return package_call_finish(package, self->store_err);
    package_access_fini(&package->access);
    admin_refuse(&package->call, self->status, "%s", self->reason);
}

// THE COMMIT. Deleting a namespace marks its record first and then deletes its packages. The upload
// creates its anchor folder, checks that there is no mark, and then commits. So a deletion removes
// either the version or the anchor, without which the commit fails. Nothing has to be undone, so a
// crash leaves no version behind.

static struct package_upload *upload_of_steps(struct broker_steps *steps) {
    return rt_container_of(steps, struct package_upload, package.call.steps);
}

static bool is_marked_deleted(struct rt_bytes record) {
    json_t *value = NULL;
    if (rt_json_parse(record, &value, NULL)) return false;
    const bool is_deleted = json_is_true(json_object_get(value, "deleted"));
    json_decref(value);
    return is_deleted;
}

static void on_upload_committed(struct package_call *package, rt_err err) {
    if (err == RT_ENOTFOUND) refusal_record(upload_of(package), 404, SPACE_DELETED);
    upload_of(package)->store_err = err;
    package_call_run(package, package_release_now, on_package_released);
}

static void on_namespace_reread(struct broker_steps *steps, rt_err err) {
    struct package_upload *self = upload_of_steps(steps);
    if (err && err != RT_ENOTFOUND)
        refusal_record(self, 503, "The namespace could not be read; repeat the upload");
    else if (err || steps->record.made_zxid != self->space_zxid ||
             is_marked_deleted(steps->record.data))
        refusal_record(self, 404, SPACE_DELETED);
    if (self->status)
        return package_call_run(&self->package, package_release_now, on_package_released);
    package_call_run(&self->package, package_upload_commit_now, on_upload_committed);
}

static void on_upload_prepared(struct package_call *package, rt_err err) {
    if (err) return on_upload_committed(package, err);
    broker_steps_read_current(&package->call.steps, on_namespace_reread);
}

// THE NEXT JOB

static void form_check(struct package_upload *self) {
    if (!self->has_last_boundary)
        refusal_record(self, 400, "The form ends before its last boundary");
    else if (!self->has_file || !self->has_metadata)
        refusal_record(self, 400, "The form needs the parts \"file\" and \"metadata\"");
    else if (!package_call_parse_metadata(&self->package, rt_buf_bytes(&self->json), "createTime"))
        refusal_record(self, 400, PACKAGE_BAD_METADATA);
}

static void on_chunk_written(struct package_call *package, rt_err err);

// Starts the next job, or asks for more of the body.
static void upload_advance(struct package_upload *self) {
    struct package_call *package = &self->package;
    struct rt_http_request *request = package->call.http;
    if (package->is_busy) return;
    if (self->has_body_ended)
        form_check(self);
    else if (rt_http_peer_is_gone(request))
        refusal_record(self, 400, "The client has disconnected");
    bool has_failed = self->status || self->store_err;
    if (!has_failed && !self->has_body_ended && package->access.data.size < BATCH_SIZE)
        return rt_http_body_resume(request);
    rt_http_body_pause(request);
    if (!has_failed && !self->has_body_ended)
        return package_call_run(package, package_upload_write_now, on_chunk_written);
    package->call.cancel = NULL;
    if (has_failed)
        package_call_run(package, package_release_now, on_package_released);
    else
        package_call_run(package, package_upload_prepare_now, on_upload_prepared);
}

static void on_chunk_written(struct package_call *package, rt_err err) {
    upload_of(package)->store_err = err;
    upload_advance(upload_of(package));
}

// THE BODY

static void part_begin(struct package_upload *self, struct rt_bytes name) {
    bool is_file = rt_bytes_equal(name, RT_BYTES_LITERAL("file"));
    bool *has_part = is_file ? &self->has_file : &self->has_metadata;
    self->part = NULL;
    if (!is_file && !rt_bytes_equal(name, RT_BYTES_LITERAL("metadata"))) return;
    if (*has_part) refusal_record(self, 400, "The form has a part twice");
    *has_part = true;
    self->part = is_file ? &self->package.access.data : &self->json;
}

static void form_events_process(struct package_upload *self) {
    while (!self->status && !self->has_last_boundary) {
        struct rt_bytes bytes = {0};
        switch (multipart_next(&self->parser, &bytes)) {
        case MULTIPART_NEEDS_INPUT: return;
        case MULTIPART_PART: part_begin(self, bytes); break;
        case MULTIPART_DATA:
            if (self->part) rt_buf_append(self->part, bytes);
            break;
        case MULTIPART_END: self->has_last_boundary = true; break;
        case MULTIPART_MALFORMED: refusal_record(self, 400, "The form is malformed"); break;
        }
        if (self->json.size > PACKAGE_METADATA_SIZE_MAX)
            refusal_record(self, 400, PACKAGE_BAD_METADATA);
    }
}

static void on_body_chunk(struct rt_http_body_reader *reader, struct rt_bytes bytes) {
    struct package_upload *self = rt_container_of(reader, struct package_upload, reader);
    self->body_size += bytes.size;
    if (is_too_large(self, self->body_size)) refusal_record(self, 413, TOO_LARGE);
    multipart_feed(&self->parser, bytes);
    form_events_process(self);
    upload_advance(self);
}

static void on_body_ended(struct rt_http_body_reader *reader, rt_err err) {
    struct package_upload *self = rt_container_of(reader, struct package_upload, reader);
    self->has_body_ended = true;
    if (err) refusal_record(self, err == RT_ETIMEDOUT ? 408 : 400, "The body is incomplete");
    upload_advance(self);
}

// THE START

static void upload_cancel(struct admin_call *call) {
    struct package_upload *self = upload_of(rt_container_of(call, struct package_call, call));
    refusal_record(self, 503, "The broker is stopping");
    upload_advance(self);
}

static void on_upload_begun(struct package_call *package, rt_err err) {
    struct package_upload *self = upload_of(package);
    self->reader = (struct rt_http_body_reader){.piece = on_body_chunk, .ended = on_body_ended};
    if (!err) rt_http_body_read(package->call.http, &self->reader);
    on_chunk_written(package, err);
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct package_upload *self = upload_of_steps(steps);
    struct package_call *package = &self->package;
    struct admin_call *call = &package->call;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err || is_marked_deleted(steps->record.data))
        return admin_refuse(call, 404, "Namespace does not exist; create it before the upload");
    self->space_zxid = steps->record.made_zxid;
    const char *type = rt_http_header(call->http, "content-type");
    uint64_t size = rt_http_body_size(call->http);
    if (size != RT_HTTP_SIZE_UNKNOWN && is_too_large(self, size))
        return admin_refuse(call, 413, TOO_LARGE);
    if (!type || !multipart_init(&self->parser, rt_bytes_of(type)))
        return admin_refuse(call, 415, "An upload has to be multipart/form-data with a boundary");
    call->cancel = upload_cancel;
    package_call_run(package, package_upload_begin_now, on_upload_begun);
}

// Reads the namespace's record first. call->steps keeps its path for the second read.
void package_upload_start(struct admin_call *call) {
    if (package_call_begin(call) &&
        admin_path_set(call, "/admin/policies/%s/%s", admin_param(call, "tenant"),
                       admin_param(call, "namespace")))
        broker_steps_read_current(&call->steps, on_namespace_read);
}
