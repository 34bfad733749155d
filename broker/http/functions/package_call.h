// A call about packages: its name, its limits, and its jobs on the folder.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_CALL_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_CALL_H

#include "broker/http/call/call.h"
#include "broker/http/functions/multipart.h"
#include "broker/http/functions/package_store.h"
#include "runtime/http/http_body.h"
#include "runtime/work.h"

struct package_call;
typedef void package_step(struct package_call *self, rt_err err);

struct package_call {
    struct admin_call call;
    const char *name;              // function://tenant/namespace/name@version
    struct package_access access;  // belongs to the job while `is_busy` is set
    bool is_busy;
    // Private
    struct rt_work work;
    package_job *job;
    package_step *next;
    rt_err err;
};

struct package_upload {
    struct package_call package;
    struct rt_http_body_reader reader;
    struct multipart parser;
    struct rt_buf json;   // the part "metadata"
    struct rt_buf *part;  // receives the present part; NULL: the part is skipped
    uint64_t body_size;
    bool has_file, has_metadata, has_last_boundary, has_body_ended;
    int status;  // of the first reason to refuse the upload; 0: none
    const char *reason;
    rt_err store_err;
    int64_t space_zxid;  // the creation of the namespace
};

struct package_download {
    struct package_call package;
    struct rt_http_drain drain;
    rt_err open_err;
};

// Whether the text is the name of exactly one folder below its parent.
bool package_is_folder_name(const char *text);
struct package_access package_access_of(struct admin_call *call);  // still without a path
// Checks the names in the path. Returns NULL after refusing the call.
struct package_call *package_call_begin(struct admin_call *call);
void package_call_run(struct package_call *self, package_job *job, package_step *next);
// Sets the member `time` of the client's JSON to now, and puts the encoded metadata into the call's
// package_access. Returns false if the JSON is not the metadata of a package.
bool package_call_parse_metadata(struct package_call *self, struct rt_bytes json, const char *time);
#define PACKAGE_BAD_METADATA                                                              \
    "The metadata must be a JSON object of at most 32 KiB with description, contact and " \
    "properties"
void package_call_log_failure(const struct package_call *self, rt_err err);
// Frees the call's package_access, and answers with 204 or the error of a job.
void package_call_finish(struct package_call *self, rt_err err);

void package_upload_start(struct admin_call *call);
void package_download_start(struct admin_call *call);

#endif
