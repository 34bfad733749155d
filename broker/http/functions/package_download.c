// Sends the archive of a package, as fast as the client reads it. The open file stays whole if the
// version is deleted meanwhile.
#include "broker/http/functions/package_call.h"

static struct package_download *download_of(struct package_call *package) {
    return rt_container_of(package, struct package_download, package);
}

static struct rt_http_request *request_take(struct package_call *package) {
    package_access_fini(&package->access);
    return admin_take_request(&package->call);
}

static void reply_end(struct package_call *package, rt_err err) {
    (void)err;
    rt_http_reply_end(request_take(package));
}

static void reply_abort(struct package_call *package, rt_err err) {
    (void)err;
    rt_http_reply_abort(request_take(package));
}

static void on_chunk_read(struct package_call *package, rt_err err);

static void read_next(struct package_call *package) {
    const struct rt_http_request *request = package->call.http;
    bool is_head = strcmp(rt_http_method(request), "HEAD") == 0;
    if (rt_http_peer_is_gone(request))
        package_call_run(package, package_release_now, reply_abort);
    else if (is_head || package->access.offset == package->access.size)
        package_call_run(package, package_release_now, reply_end);
    else
        package_call_run(package, package_download_read_now, on_chunk_read);
}

static void on_drained(struct rt_http_drain *drain) {
    read_next(&rt_container_of(drain, struct package_download, drain)->package);
}

static void on_chunk_read(struct package_call *package, rt_err err) {
    if (err) {
        package_call_log_failure(package, err);
        return package_call_run(package, package_release_now, reply_abort);
    }
    if (rt_http_reply_chunk(package->call.http, rt_buf_bytes(&package->access.data)))
        read_next(package);
}

static void on_released_after_open_error(struct package_call *package, rt_err err) {
    (void)err;
    package_call_finish(package, download_of(package)->open_err);
}

static void on_archive_opened(struct package_call *package, rt_err err) {
    struct package_download *self = download_of(package);
    struct rt_http_request *request = package->call.http;
    self->open_err = err;
    if (err) return package_call_run(package, package_release_now, on_released_after_open_error);
    self->drain.drained = on_drained;
    rt_http_on_drained(request, &self->drain);
    rt_http_reply_header(request, "X-Content-Type-Options", "nosniff");
    rt_http_reply_begin_sized(request, 200, "application/octet-stream", package->access.size);
    read_next(package);
}

static void download_cancel(struct admin_call *call) {
    rt_http_disconnect(call->http);
}

void package_download_start(struct admin_call *call) {
    struct package_call *package = package_call_begin(call);
    if (!package) return;
    call->cancel = download_cancel;
    package_call_run(package, package_download_begin_now, on_archive_opened);
}
