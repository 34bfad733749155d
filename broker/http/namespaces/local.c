// Policies of a namespace that apply to this cluster only: the record /admin/local-policies.
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/http/call/call.h"
#include "runtime/json/members.h"

static const char affinity[] = "bookieAffinityGroup",
                  anti_affinity[] = "namespaceAntiAffinityGroup";

// The local record is read or changed only after the namespace's record was found.
static bool local_policies_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/local-policies/%s", admin_namespace(call));
}

// PREFERRED BOOKIES

static void bookie_affinity_reply(struct admin_call *call, rt_err err) {
    const json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    json_t *value = json_object_get(record, affinity);
    if (!value || json_is_null(value)) return admin_reply_empty(call);
    admin_reply_json(call, json_incref(value));
}

static void bookie_affinity_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (local_policies_path_set(call)) admin_read(call, bookie_affinity_reply);
}

static void get_affinity(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, bookie_affinity_read);
}

static bool affinity_change(struct admin_call *call, json_t *record) {
    json_object_set_new(record, affinity, call->body ? json_incref(call->body) : json_null());
    return true;
}

static void affinity_write(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (local_policies_path_set(call)) admin_update_or_create(call, affinity_change, admin_finish);
}

static void set_affinity(struct admin_call *call) {
    if (!admin_body_parse(call) ||
        (call->body && !admin_body_shape_check(call, &broker_value_bookie_affinity)))
        return;
    if (admin_namespace_path_set(call)) admin_read(call, affinity_write);
}

static void delete_affinity(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, affinity_write);
}

// MIGRATION of a namespace (broker/features/replication/migration.h). Pulsar's brokers read the
// flag from the local record, Geminga's from the namespace's record.

static bool local_migration_change(struct admin_call *call, json_t *record) {
    json_object_set_new(record, "migrated", json_boolean(json_is_true(call->body)));
    return true;
}

static void migration_flag_store_locally(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (local_policies_path_set(call))
        admin_update_or_create(call, local_migration_change, admin_finish);
}

// Stores the flag by cluster name, since clusters may share this record.
static bool migration_change(struct admin_call *call, json_t *record) {
    json_t *clusters = rt_json_object_ensure(record, "migratedFrom");
    json_object_set_new(clusters, call->site->cluster, json_boolean(json_is_true(call->body)));
    return true;
}

static void set_migration(struct admin_call *call) {
    if (admin_body_parse(call) && admin_namespace_path_set(call))
        admin_update(call, migration_change, migration_flag_store_locally);
}

// ANTI-AFFINITY GROUPS. The name of the group is sent as plain text, not as JSON.

static void anti_affinity_group_reply(struct admin_call *call, rt_err err) {
    const json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    const char *group = rt_json_string_of(record, anti_affinity);
    if (!group) return admin_reply_empty(call);
    admin_reply_text(call, 200, rt_arena_text(call->arena, rt_bytes_of(group)));
}

static void anti_affinity_group_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (local_policies_path_set(call)) admin_read(call, anti_affinity_group_reply);
}

static void get_anti_affinity_group(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, anti_affinity_group_read);
}

static bool anti_affinity_group_change(struct admin_call *call, json_t *record) {
    json_object_set_new(record, anti_affinity, call->body ? json_incref(call->body) : json_null());
    return true;
}

static void anti_affinity_group_write(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    if (local_policies_path_set(call))
        admin_update_or_create(call, anti_affinity_group_change, admin_finish);
}

// Some clients send the name in quotes.
static void set_anti_affinity_group(struct admin_call *call) {
    struct rt_bytes text = rt_http_body(call->http);
    bool is_quoted = text.size >= 2 && text.data[0] == '"' && text.data[text.size - 1] == '"';
    if (is_quoted) text = RT_BYTES(text.data + 1, text.size - 2);
    if (text.size) call->body = json_stringn((const char *)text.data, text.size);
    if (!call->body) return admin_refuse(call, 412, "anti-affinity group can't be empty");
    if (admin_namespace_path_set(call)) admin_read(call, anti_affinity_group_write);
}

static void delete_anti_affinity_group(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, anti_affinity_group_write);
}

// Lists the namespaces of a tenant that are in one group. Their records are read one after the
// other.
struct group_call {
    struct admin_call call;
    const char *tenant;
    size_t at;
};
static struct group_call *group_call_of(struct admin_call *call) {
    return rt_container_of(call, struct group_call, call);
}

static void on_namespace_group_read(struct admin_call *call, rt_err err);

static void next_namespace_group_read(struct group_call *own) {
    struct admin_call *call = &own->call;
    if (own->at == call->space_count) return admin_reply_json(call, json_incref(call->body));
    if (admin_path_set(call, "/admin/local-policies/%s/%s", own->tenant, call->spaces[own->at]))
        admin_read(call, on_namespace_group_read);
}

static void on_namespace_group_read(struct admin_call *call, rt_err err) {
    struct group_call *own = group_call_of(call);
    const json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    const char *name = rt_json_string_of(record, anti_affinity);
    if (name && strcasecmp(name, admin_param(call, "group")) == 0)
        json_array_append_new(call->body,
                              json_sprintf("%s/%s", own->tenant, call->spaces[own->at]));
    own->at++;
    next_namespace_group_read(own);
}

static void on_namespaces_listed(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Tenant not found");
    call->body = json_array();
    next_namespace_group_read(group_call_of(call));
}

static void on_cluster_read(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Cluster does not exist");
    admin_list_spaces(call, group_call_of(call)->tenant, on_namespaces_listed);
}

// Pulsar's client uses the old path, where the tenant is called `property`.
static void list_anti_affinity_namespaces(struct admin_call *call) {
    const char *tenant = admin_query(call, "tenant");
    group_call_of(call)->tenant = tenant ? tenant : admin_query(call, "property");
    if (!group_call_of(call)->tenant) return admin_refuse(call, 412, "Tenant should not be null");
    if (admin_cluster_path_set(call)) admin_read(call, on_cluster_read);
}

#define N "/admin/v2/namespaces/:tenant/:namespace"
static const struct admin_route routes[] = {
    {"GET", N "/persistence/bookieAffinity", ADMIN_SUPERUSER, get_affinity,
     .help = "Get the bookie affinity group of a namespace"},
    {"POST", N "/persistence/bookieAffinity", ADMIN_SUPERUSER, set_affinity,
     .help = "Set the bookie affinity group of a namespace"},
    {"DELETE", N "/persistence/bookieAffinity", ADMIN_SUPERUSER, delete_affinity,
     .help = "Remove the bookie affinity group of a namespace"},
    {"POST", N "/migration", ADMIN_SUPERUSER, set_migration,
     .help = "Send the clients of a namespace to the cluster that this one migrates to"},
    {"GET", N "/antiAffinity", ADMIN_NAMESPACE_POLICY, get_anti_affinity_group,
     .help = "Get the anti-affinity group of a namespace"},
    {"POST", N "/antiAffinity", ADMIN_NAMESPACE_POLICY, set_anti_affinity_group,
     .help = "Set the anti-affinity group of a namespace"},
    {"DELETE", N "/antiAffinity", ADMIN_NAMESPACE_POLICY, delete_anti_affinity_group,
     .help = "Remove a namespace from its anti-affinity group"},
    {"GET", "/admin/v2/namespaces/:cluster/antiAffinity/:group", ADMIN_SUPERUSER,
     list_anti_affinity_namespaces, sizeof(struct group_call),
     "List the namespaces of an anti-affinity group"},
    {"GET", "/admin/namespaces/:cluster/antiAffinity/:group", ADMIN_SUPERUSER,
     list_anti_affinity_namespaces, sizeof(struct group_call),
     "List the namespaces of an anti-affinity group, under the path of Pulsar 2"},
};
const struct admin_table admin_local = ADMIN_TABLE(routes);
