// Bookies, their racks and resource quotas. The API returns the records unchanged.
// See docs/protocols/pulsar-admin.md, 5.
#include <string.h>

#include "broker/http/call/call.h"
#include "runtime/json/members.h"

// BOOKIES. A bookie has a cookie in the metadata since its first start.

static void on_bookies_listed(struct admin_call *call, rt_err err) {
    size_t i = 0;
    const json_t *name;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *names = err ? json_array() : admin_names(call), *bookies = json_array();
    json_array_foreach(names, i, name)
        json_array_append_new(bookies, json_pack("{s:O}", "bookieId", name));
    json_decref(names);
    admin_reply_json(call, json_pack("{s:o}", "bookies", bookies));
}

static void get_bookies(struct admin_call *call) {
    if (admin_path_set(call, "%s/cookies", broker_config_ledgers(call->site->config)))
        admin_list(call, on_bookies_listed);
}

// RACKS: {"<group>":{"<bookie>":{"rack":"/r1","hostname":"..."}}}

static void on_racks_read(struct admin_call *call, rt_err err) {
    json_t *racks = admin_record_or_empty(call, err);
    if (racks) admin_reply_json(call, json_incref(racks));
}

static void get_racks(struct admin_call *call) {
    if (admin_path_set(call, "/bookies")) admin_read(call, on_racks_read);
}

static void missing_rack_refuse(struct admin_call *call) {
    admin_refuse(call, 404, "Bookie rack placement configuration not found: %s",
                 admin_param(call, "bookie"));
}

static void bookie_rack_reply(struct admin_call *call, rt_err err) {
    const char *group;
    json_t *bookies, *found = NULL;
    json_t *racks = admin_record_or_empty(call, err);
    if (!racks) return;
    json_object_foreach(racks, group, bookies) {
        json_t *rack = json_object_get(bookies, admin_param(call, "bookie"));
        if (rack && !found) found = rack;
    }
    if (!found) return missing_rack_refuse(call);
    admin_reply_json(call, json_incref(found));
}

static void get_rack(struct admin_call *call) {
    if (admin_path_set(call, "/bookies")) admin_read(call, bookie_rack_reply);
}

static bool rack_remove(struct admin_call *call, json_t *racks) {
    const char *group;
    json_t *bookies;
    unsigned found = 0;
    json_object_foreach(racks, group, bookies) found +=
        json_object_del(bookies, admin_param(call, "bookie")) == 0;
    if (found) return true;
    missing_rack_refuse(call);
    return false;
}

static void delete_rack(struct admin_call *call) {
    if (admin_path_set(call, "/bookies")) admin_update_or_create(call, rack_remove, admin_finish);
}

static bool rack_set(struct admin_call *call, json_t *racks) {
    const char *wanted = admin_query(call, "group"), *group;
    json_t *bookies;
    json_object_foreach(racks, group, bookies)
        json_object_del(bookies, admin_param(call, "bookie"));
    if (!wanted || !*wanted) wanted = "default";
    json_object_set(rt_json_object_ensure(racks, wanted), admin_param(call, "bookie"), call->body);
    return true;
}

// Returns the number of slashes between the parts of a rack.
static unsigned rack_separator_count(const char *rack) {
    size_t size = strlen(rack);
    unsigned count = 0;
    while (size && rack[size - 1] == '/') size--;
    for (size_t i = strspn(rack, "/"); i < size; i++) count += rack[i] == '/';
    return count;
}

static void post_rack(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    const char *rack = json_string_value(json_object_get(call->body, "rack"));
    if (!rack) return admin_refuse(call, 412, "Bookie 'rack' parameters are required");
    const struct broker_config *config = call->site->config;
    if (config->rack_aware && rack_separator_count(rack) > (config->region_aware ? 1U : 0U))
        return admin_refuse(call, 412,
                            "Bookie 'rack' parameter is invalid, a rack is /NAME, or /ZONE/NAME "
                            "with bookkeeperClientRegionawarePolicyEnabled=true");
    if (admin_path_set(call, "/bookies")) admin_update_or_create(call, rack_set, admin_finish);
}

// QUOTAS, whose records are read, written and deleted as a whole

static bool quota_path_set(struct admin_call *call) {
    if (!rt_http_param(call->http, "bundle"))
        return admin_path_set(call, "/loadbalance/resource-quota/default");
    return admin_path_set(call, "/loadbalance/resource-quota/%s/%s/%s", admin_param(call, "tenant"),
                          admin_param(call, "namespace"), admin_param(call, "bundle"));
}

static void on_quota_read(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND) {
        return admin_reply_json(call,
                                json_pack("{s:f, s:f, s:f, s:f, s:f, s:b}", "msgRateIn", 40.0,
                                          "msgRateOut", 120.0, "bandwidthIn", 100000.0,
                                          "bandwidthOut", 300000.0, "memory", 80.0, "dynamic", 1));
    }
    json_t *record = admin_found_record(call, err, NULL);
    if (record) admin_reply_json(call, json_incref(record));
}

static void get_resource_quota(struct admin_call *call) {
    if (quota_path_set(call)) admin_read(call, on_quota_read);
}

// Members that are null keep their value.
static bool quota_merge(struct admin_call *call, json_t *record) {
    const char *name;
    json_t *value;
    json_object_foreach(call->body, name, value) {
        if (!json_is_null(value)) json_object_set(record, name, value);
    }
    return true;
}

static void put_resource_quota(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (!json_is_object(call->body))
        return admin_refuse(call, 412, "The body must be a JSON object");
    if (quota_path_set(call)) admin_update_or_create(call, quota_merge, admin_finish);
}

static void on_quota_deleted(struct admin_call *call, rt_err err) {
    admin_finish(call, err == RT_ENOTFOUND ? RT_OK : err);  // the default applies again
}

static void delete_resource_quota(struct admin_call *call) {
    if (quota_path_set(call)) admin_delete(call, on_quota_deleted);
}

#define Q "/admin/v2/resource-quotas"
static const struct admin_route routes[] = {
    {"GET", "/admin/v2/bookies/all", ADMIN_SUPERUSER, get_bookies,
     .help = "List the registered bookies"},
    {"GET", "/admin/v2/bookies/racks-info", ADMIN_SUPERUSER, get_racks,
     .help = "Get the racks of all bookies"},
    {"GET", "/admin/v2/bookies/racks-info/:bookie", ADMIN_SUPERUSER, get_rack,
     .help = "Get the rack of a bookie"},
    {"POST", "/admin/v2/bookies/racks-info/:bookie", ADMIN_SUPERUSER, post_rack,
     .help = "Set the rack of a bookie"},
    {"DELETE", "/admin/v2/bookies/racks-info/:bookie", ADMIN_SUPERUSER, delete_rack,
     .help = "Remove the rack of a bookie"},
    {"GET", Q, ADMIN_SUPERUSER, get_resource_quota,
     .help = "Get the default resource quota of bundles"},
    {"POST", Q, ADMIN_SUPERUSER, put_resource_quota,
     .help = "Set the default resource quota of bundles"},
    {"GET", Q "/:tenant/:namespace/:bundle", ADMIN_SUPERUSER, get_resource_quota,
     .help = "Get the resource quota of a bundle"},
    {"POST", Q "/:tenant/:namespace/:bundle", ADMIN_SUPERUSER, put_resource_quota,
     .help = "Set the resource quota of a bundle"},
    {"DELETE", Q "/:tenant/:namespace/:bundle", ADMIN_SUPERUSER, delete_resource_quota,
     .help = "Reset the resource quota of a bundle to the default"},
};
const struct admin_table admin_bookies = ADMIN_TABLE(routes);
