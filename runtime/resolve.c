#include "runtime/resolve.h"

#include "runtime/backend.h"

static void literal_address_report(struct rt_task *task) {
    struct rt_resolution *resolution = rt_container_of(task, struct rt_resolution, task);
    resolution->done(resolution, resolution->count ? RT_OK : RT_ENOTFOUND);
}

void rt_resolve(struct rt_resolution *resolution, struct rt_loop *loop, const char *host,
                rt_resolved_fn *done) {
    const struct rt_backend *backend = rt_loop_machine(loop)->backend;
    resolution->done = done;
    resolution->count = rt_ip_parse(rt_bytes_of(host), &resolution->ips[0]);
    if (!resolution->count && backend->resolve) return backend->resolve(resolution, loop, host);
    rt_task_init(&resolution->task, literal_address_report, "resolve");
    rt_defer(loop, &resolution->task);
}
