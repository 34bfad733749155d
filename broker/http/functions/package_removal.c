#include "broker/http/functions/package_removal.h"

#include "broker/http/functions/package_call.h"
#include "runtime/log.h"

struct removal {
    struct rt_work work;
    struct package_access access;
    struct admin_call *call;
    admin_step *next;
    rt_err err;
};

static void packages_delete_now(struct rt_work *work) {
    struct removal *self = rt_container_of(work, struct removal, work);
    self->err = package_job_run_now(&self->access, package_owner_delete_now);
}

static void on_packages_removed(struct rt_work *work) {
    struct removal *self = rt_container_of(work, struct removal, work);
    package_access_fini(&self->access);
    if (!self->err) return self->next(self->call, RT_OK);
    rt_log_error("admin", "packages could not be deleted owner=%s err=%s why=\"%s\"",
                 self->access.path, rt_err_name(self->err), self->access.why.text);
    admin_refuse(self->call, 503,
                 "The packages of %s could not be deleted: %s. Check STORAGE_PATH, and repeat the "
                 "deletion",
                 self->access.path, rt_err_text(self->err));
}

// Skips a v1 namespace, whose name includes a cluster: it has no packages, and its path would look
// like a package's.
void admin_packages_remove(struct admin_call *call, const char *tenant, const char *space,
                           admin_step *next) {
    if (!call->site->config->functions.stores_packages || !package_is_folder_name(tenant) ||
        !package_is_folder_name(space))
        return next(call, RT_OK);
    struct removal *self = rt_arena_zero(call->arena, 1, sizeof(*self));
    self->call = call;
    self->next = next;
    self->access = package_access_of(call);
    self->access.path = rt_arena_print(call->arena, "%s/%s", tenant, space);
    rt_work_submit_detached(&self->work, rt_loop_current(), packages_delete_now,
                            on_packages_removed, "packages");
}
