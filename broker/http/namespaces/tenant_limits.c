// The limits of a tenant, and its use (broker/service/tenants).
#include "broker/http/call/call.h"
#include "broker/service/tenants/meter.h"

struct limits_call {
    struct admin_call call;
    struct broker_tenant_query query;
};

static const char no_tenant[] = "Tenant does not exist";

static bool tenant_path_set(struct admin_call *call) {
    const char *tenant = admin_param(call, "tenant");
    if (!strchr(tenant, '/')) return admin_path_set(call, "/admin/policies/%s", tenant);
    admin_refuse(call, 404, "%s", no_tenant);
    return false;
}

static void tenant_usage_query(struct admin_call *call,
                               void (*done)(struct broker_tenant_query *, rt_err)) {
    struct broker_tenant_query *query = &rt_container_of(call, struct limits_call, call)->query;
    *query = (struct broker_tenant_query){.tenant = admin_param(call, "tenant"), .done = done};
    broker_tenant_meter_ask(call->site->tenant_meter, query);
}

// READING

static void on_usage_measured(struct broker_tenant_query *query, rt_err err) {
    struct admin_call *call = &rt_container_of(query, struct limits_call, query)->call;
    if (err == RT_EUNREACHABLE || err == RT_ETIMEDOUT || err == RT_ECANCELED)
        return admin_refuse(call, 503, "The use of the tenant cannot be measured now");
    if (err) return admin_refuse_err(call, err, no_tenant);
    admin_reply_json(call,
                     json_pack("{s:o, s:o}", "limits", broker_tenant_amounts_json(&query->limits),
                               "used", broker_tenant_amounts_json(&query->used)));
}

static void get_limits(struct admin_call *call) {
    if (tenant_path_set(call)) tenant_usage_query(call, on_usage_measured);
}

// CHANGING. The answer waits until the limits hold on this broker.

static void on_limits_applied(struct broker_tenant_query *query, rt_err err) {
    (void)err;  // The limits are stored, and a later round applies them.
    admin_reply_empty(&rt_container_of(query, struct limits_call, query)->call);
}

static void on_limits_stored(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, no_tenant);
    tenant_usage_query(call, on_limits_applied);
}

static bool limits_change(struct admin_call *call, json_t *record) {
    struct rt_why why = {{0}};
    rt_err err = broker_tenant_limits_change(record, call->body, &why);
    if (err) admin_refuse(call, 400, "%s", why.text);
    return !err;
}

static void post_limits(struct admin_call *call) {
    if (strcmp(admin_param(call, "tenant"), "pulsar") == 0)
        return admin_refuse(call, 412, "The tenant of the brokers' own topics can have no limits");
    if (admin_body_parse(call) && tenant_path_set(call))
        admin_update(call, limits_change, on_limits_stored);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/tenants/:tenant/limits", ADMIN_OF_TENANT, get_limits,
     .call_size = sizeof(struct limits_call), .help = "Get the limits of a tenant, and its use"},
    {"POST", "/admin/v2/tenants/:tenant/limits", ADMIN_SUPERUSER, post_limits,
     .call_size = sizeof(struct limits_call), .help = "Change limits of a tenant"},
};
const struct admin_table admin_tenant_limits = ADMIN_TABLE(routes);
