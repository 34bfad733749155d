// Lists namespaces, and sets their properties. The rules for creating and deleting them are in the
// admin API, so this broker calls its own admin API for that.
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "runtime/json/members.h"

// LISTING. `scratch` has the tenants.

static void next_tenant_list(struct manage_job *job);

static void on_namespaces_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_t *names = err ? NULL : broker_steps_names(steps);
    for (size_t i = 0; i < json_array_size(names); i++)
        json_array_append_new(
            job->result->value,
            json_sprintf("%s/%s", job->tenant, json_string_value(json_array_get(names, i))));
    json_decref(names);
    next_tenant_list(job);
}

static void next_tenant_list(struct manage_job *job) {
    if (job->at == json_array_size(job->scratch)) return manage_finish(job);
    job->tenant = json_string_value(json_array_get(job->scratch, job->at++));
    if (manage_tenant_path(job)) broker_steps_list(&job->steps, on_namespaces_listed);
}

static void on_tenants_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->scratch = err ? NULL : broker_steps_names(steps);
    job->result->value = json_array();
    next_tenant_list(job);
}

static void list_run(struct manage_job *job) {
    if (!job->is_superuser && !job->request->is_permitted) return manage_refuse_non_superuser(job);
    if (broker_steps_path(&job->steps, "/admin/policies"))
        broker_steps_list(&job->steps, on_tenants_listed);
}

const struct manage_operation manage_list_namespaces = {.run = list_run};

// CREATING AND DELETING

static void on_admin_api_reply(struct manage_job *job) {
    if (broker_peer_is_ok(&job->peer)) return manage_finish(job);
    manage_owner_refuse(job);
}

static void namespace_request(struct manage_job *job, const char *method, manage_fn *answered) {
    const struct manage_peer_call call = {
        .method = method, .partition = -1, .rest = "", .is_for_caller = true};
    manage_owner_request(job, &call, answered);
}

// Status 409 means that another request has created the tenant meanwhile.
static void on_tenant_created(struct manage_job *job) {
    const char *why;
    if (!broker_peer_is_ok(&job->peer) && broker_peer_refusal(&job->peer, &why) != 409)
        return manage_owner_refuse(job);
    namespace_request(job, "PUT", on_admin_api_reply);
}

// Status 404 means that the tenant is missing. It is created without an administrator, and may use
// only this cluster.
static void on_first_create_reply(struct manage_job *job) {
    const char *why;
    if (broker_peer_is_ok(&job->peer) || !job->is_superuser ||
        broker_peer_refusal(&job->peer, &why) != 404)
        return on_admin_api_reply(job);
    json_t *tenant = json_pack("{s:[], s:[s]}", "adminRoles", "allowedClusters",
                               broker_service_cluster(job->service));
    const struct manage_peer_call call = {
        .method = "PUT",
        .partition = -1,
        .path = rt_arena_print(job->arena, "/admin/v2/tenants/%s", manage_encode(job, job->tenant)),
        .rest = "",
        .body = tenant,
        .is_for_caller = true};
    manage_owner_request(job, &call, on_tenant_created);
    json_decref(tenant);
}

static void namespace_create_or_delete_run(struct manage_job *job) {
    const bool creates = job->request->action == BROKER_MANAGE_CREATE_NAMESPACE;
    job->owner_urls = job->management->own_urls;
    if (!job->owner_urls.web)
        return manage_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The broker is starting");
    if (manage_namespace_path(job))
        namespace_request(job, creates ? "PUT" : "DELETE",
                          creates ? on_first_create_reply : on_admin_api_reply);
}

const struct manage_operation manage_change_namespace = {.run = namespace_create_or_delete_run};

// PROPERTIES

static bool properties_change(struct broker_steps *steps, json_t *record) {
    json_t *properties = rt_json_object_ensure(record, "properties"), *value;
    const char *key;
    json_object_foreach(manage_job_of(steps)->request->value, key, value) {
        if (json_is_string(value))
            json_object_set(properties, key, value);
        else
            json_object_del(properties, key);
    }
    return true;
}

static void properties_run(struct manage_job *job) {
    if (manage_namespace_path(job))
        broker_steps_update(&job->steps, properties_change, false, manage_finish_step);
}

const struct manage_operation manage_set_namespace_properties = {.run = properties_run};
