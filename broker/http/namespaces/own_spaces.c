// Lists the namespaces whose topics the client may list. Any role may ask, so the search is
// bounded: {"namespaces": ["TENANT/NAMESPACE"], "complete": false if it has hit the bound}.
#include "broker/http/namespaces/own_spaces.h"

enum { VISITS_MAX = 2000 };  // of tenants and namespaces

struct own_spaces {
    struct admin_call call;
    const char **tenants;
    size_t tenant_count, tenant_at, space_at, visits;
};

static struct own_spaces *self_of(struct admin_call *call) {
    return rt_container_of(call, struct own_spaces, call);
}

static void next_namespace_check(struct own_spaces *self);

static void namespace_add(struct own_spaces *self) {
    json_array_append_new(self->call.result,
                          json_sprintf("%s/%s", self->tenants[self->tenant_at - 1],
                                       self->call.spaces[self->space_at]));
}

static void on_permission_decided(struct admin_call *call, rt_err err) {
    struct own_spaces *self = self_of(call);
    if (err && err != RT_EACCESS && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) namespace_add(self);
    self->space_at++;
    next_namespace_check(self);
}

// The tenant may have been deleted meanwhile. Without authorization, each client is a superuser.
static void on_namespaces_listed(struct admin_call *call, rt_err err) {
    struct own_spaces *self = self_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    const size_t permitted = admin_is_superuser(call) ? call->space_count : 0;
    for (self->space_at = 0; self->space_at < permitted; self->space_at++) namespace_add(self);
    next_namespace_check(self);
}

static void next_namespace_check(struct own_spaces *self) {
    struct admin_call *call = &self->call;
    const bool has_space = self->space_at < call->space_count;
    const bool is_complete = !has_space && self->tenant_at == self->tenant_count;
    if (is_complete || self->visits++ == VISITS_MAX)
        return admin_reply_json(
            call, json_pack("{sO sb}", "namespaces", call->result, "complete", is_complete));
    if (!has_space)
        return admin_list_spaces(call, self->tenants[self->tenant_at++], on_namespaces_listed);
    admin_permit(call, rt_bytes_of(self->tenants[self->tenant_at - 1]),
                 rt_bytes_of(call->spaces[self->space_at]),
                 &(struct broker_access_request){.action = BROKER_LOOKUP}, on_permission_decided);
}

static void on_tenants_listed(struct admin_call *call, rt_err err) {
    struct own_spaces *self = self_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *names = err ? NULL : admin_names(call);
    self->tenant_count = json_array_size(names);
    self->tenants =
        (const char **)rt_arena_zero(call->arena, self->tenant_count + 1, sizeof(*self->tenants));
    for (size_t i = 0; i < self->tenant_count; i++)
        self->tenants[i] =
            rt_arena_text(call->arena, rt_bytes_of(json_string_value(json_array_get(names, i))));
    json_decref(names);
    call->result = json_array();
    next_namespace_check(self);
}

static void list_own_namespaces(struct admin_call *call) {
    if (admin_path_set(call, "/admin/policies")) admin_list(call, on_tenants_listed);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/own-namespaces", ADMIN_KNOWN, list_own_namespaces, sizeof(struct own_spaces),
     "List the namespaces whose topics the client may list"},
};
const struct admin_table admin_own_spaces = ADMIN_TABLE(routes);
