#include "broker/http/call/bundle_list.h"

#include <string.h>

static void bundles_extract(struct admin_call *call, rt_err err) {
    if (err) return call->updated(call, err);
    json_t *record = admin_record(call);
    if (!record) return;
    const json_t *found = json_object_get(record, "bundles");
    json_decref(call->body);
    call->body = broker_bundles_normalize(found, call->site->config->bundles_default);
    json_decref(record);
    if (!call->body)
        return admin_refuse(call, 500, "The record of the namespace has invalid bundle boundaries");
    call->updated(call, RT_OK);
}

static void on_policies_read(struct admin_call *call, rt_err err) {
    bool has_local = call->has_local;
    if (err || !has_local) return bundles_extract(call, err);
    if (admin_path_set(call, "/admin/local-policies/%s", call->bundles_of))
        admin_read(call, bundles_extract);
}

static void on_local_policies_read(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return call->updated(call, err);
    json_t *record = err ? NULL : admin_record(call);
    if (!err && !record) return;
    call->has_local = json_is_object(json_object_get(record, "bundles"));
    json_decref(record);
    if (admin_path_set(call, "/admin/policies/%s", call->bundles_of))
        admin_read(call, on_policies_read);
}

void admin_bundles_read_of(struct admin_call *call, struct rt_bytes space, admin_step *next) {
    call->bundles_of = rt_arena_text(call->arena, space);
    call->updated = next;
    if (admin_path_set(call, "/admin/local-policies/%s", call->bundles_of))
        admin_read(call, on_local_policies_read);
}

void admin_bundles_read(struct admin_call *call, admin_step *next) {
    admin_bundles_read_of(call, rt_bytes_of(admin_namespace(call)), next);
}

// Whether the namespace has a bundle with exactly this range.
bool admin_has_bundle(const json_t *bundles, const struct broker_range *range) {
    struct broker_range found = {0, 0};
    return broker_bundle_of(bundles, range->low, &found) && found.low == range->low &&
           found.high == range->high;
}

bool admin_bundle_parse(struct admin_call *call, struct broker_range *range) {
    if (broker_range_parse(admin_param(call, "bundle"), range) &&
        admin_has_bundle(call->body, range))
        return true;
    admin_refuse(call, 412, "Invalid bundle range");
    return false;
}
