// Lists the namespaces of a tenant. The children of its record are namespaces, or clusters that
// contain v1 namespaces. Only children with the name of a cluster are searched for namespaces.
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/call.h"

static bool namespaces_path_set(struct admin_call *call, const char *cluster) {
    return admin_path_set(call, "/admin/policies/%s%s%s", call->spaces_of, cluster ? "/" : "",
                          cluster ? cluster : "");
}

// Makes room in call->spaces for `more` namespaces.
static void namespaces_reserve(struct admin_call *call, size_t more) {
    size_t count = call->space_count;
    char **spaces = rt_arena_zero(call->arena, count + more + 1, sizeof(*spaces));
    if (count) memcpy(spaces, call->spaces, count * sizeof(*spaces));
    call->spaces = spaces;
}

static int name_compare(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void next_cluster_search(struct admin_call *call);

static void on_childless_record_read(struct admin_call *call, rt_err err) {
    char *name = call->clusters[call->space_at++];
    if (err && err != RT_ENOTFOUND) return call->updated(call, err);
    // A child with content is a namespace; a cluster's record has none.
    if (!err && call->steps.record.data.size) {
        namespaces_reserve(call, 1);
        call->spaces[call->space_count++] = name;
    }
    next_cluster_search(call);
}

static void on_cluster_children_listed(struct admin_call *call, rt_err err) {
    const char *cluster = call->clusters[call->space_at];
    size_t count = err ? 0 : call->steps.record.name_count;
    if (err && err != RT_ENOTFOUND) return call->updated(call, err);
    if (!count) {
        if (namespaces_path_set(call, cluster)) admin_read(call, on_childless_record_read);
        return;
    }
    namespaces_reserve(call, count);
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes name = call->steps.record.names[i];
        call->spaces[call->space_count++] = rt_arena_print(call->arena, "%s/%.*s", cluster,
                                                           (int)name.size, (const char *)name.data);
    }
    call->space_at++;
    next_cluster_search(call);
}

static void next_cluster_search(struct admin_call *call) {
    if (call->space_at < call->cluster_count) {
        if (namespaces_path_set(call, call->clusters[call->space_at]))
            admin_list(call, on_cluster_children_listed);
        return;
    }
    if (call->space_count)
        qsort((void *)call->spaces, call->space_count, sizeof(char *), name_compare);
    call->updated(call, RT_OK);
}

static void on_clusters_listed(struct admin_call *call, rt_err err) {
    size_t count = call->cluster_count;
    if (err && err != RT_ENOTFOUND) return call->updated(call, err);
    if (err) call->steps.record.name_count = 0;
    call->cluster_count = 0;
    namespaces_reserve(call, count);
    for (size_t i = 0; i < count; i++) {
        char *name = call->clusters[i];
        if (admin_has_name(call, name) || strcmp(name, "global") == 0)
            call->clusters[call->cluster_count++] = name;
        else
            call->spaces[call->space_count++] = name;
    }
    next_cluster_search(call);
}

static void on_tenant_children_listed(struct admin_call *call, rt_err err) {
    if (err) return call->updated(call, err);
    call->cluster_count = call->steps.record.name_count;
    call->clusters = admin_stored_names(call);
    if (admin_path_set(call, "/admin/clusters")) admin_list(call, on_clusters_listed);
}

void admin_list_spaces(struct admin_call *call, const char *tenant, admin_step *next) {
    call->spaces_of = tenant;
    call->updated = next;
    call->space_count = call->space_at = 0;
    if (namespaces_path_set(call, NULL)) admin_list(call, on_tenant_children_listed);
}

// ALL TENANTS. One that is deleted meanwhile is skipped.

static void on_tenant_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    for (size_t i = 0; !err && i < call->space_count; i++)
        json_array_append_new(call->result,
                              json_sprintf("%s/%s", call->spaces_of, call->spaces[i]));
    if (!*call->tenants) return call->listed_all(call);
    admin_list_spaces(call, *call->tenants++, on_tenant_listed);
}

static void on_tenants(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err || !call->steps.record.name_count) return call->listed_all(call);
    call->tenants = admin_stored_names(call);
    admin_list_spaces(call, *call->tenants++, on_tenant_listed);
}

void admin_list_all_spaces(struct admin_call *call, admin_handler *next) {
    call->listed_all = next;
    call->result = json_array();
    if (admin_path_set(call, "/admin/policies")) admin_list(call, on_tenants);
}
