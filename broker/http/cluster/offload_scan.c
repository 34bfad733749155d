// Finds the objects in tiered storage that no topic has any more, and deletes them on request.
//
// Apache's brokers answer the GET, too, with all objects at once and in JSON that no parser takes.
// Here an answer has one page of the store, and `next` for the parameter `after` of the next call.
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/call.h"
#include "broker/http/call/fields.h"
#include "broker/storage/offload/scan.h"

enum { AGE_MIN_S = 3600, AGE_DEFAULT_S = 24 * 3600 };

struct scan_call {
    struct admin_call call;
    struct offload_scan scan;
};

static json_t *object_json(struct admin_call *call, const struct offload_scan_object *object) {
    static const char *const names[] = {
        [OFFLOAD_SCAN_UNKNOWN] = "UNKNOWN",          [OFFLOAD_SCAN_NAMED] = "OK",
        [OFFLOAD_SCAN_UNFINISHED] = "NOT-OFFLOADED", [OFFLOAD_SCAN_NO_LEDGER] = "NOT-FOUND",
        [OFFLOAD_SCAN_OTHER_ATTEMPT] = "BAD-UUID",   [OFFLOAD_SCAN_GONE] = "DELETED"};
    json_t *out = json_object();
    field_text(out, "name", rt_bytes_of(object->key));
    field_text(out, "status", rt_bytes_of(names[object->status]));
    field_int(out, "size", object->size);
    if (object->modified_ms)
        field_text(out, "lastModified", rt_bytes_of(field_time(call->arena, object->modified_ms)));
    if (object->ledger >= 0) field_int(out, "ledger", (uint64_t)object->ledger);
    if (*object->topic) field_text(out, "managedLedgerName", rt_bytes_of(object->topic));
    if (*object->reason) field_text(out, "reason", rt_bytes_of(object->reason));
    field_bool(out, "isOrphan", offload_scan_is_orphan(object));
    if (object->is_deleted) field_bool(out, "isDeleted", true);
    return out;
}

static void on_objects_scanned(struct offload_scan *scan, rt_err err) {
    struct scan_call *self = rt_container_of(scan, struct scan_call, scan);
    json_t *objects = json_array();
    uint64_t unknown = 0, named = 0;
    for (size_t i = 0; i < scan->count; i++) {
        const struct offload_scan_object *object = &scan->objects[i];
        unknown += object->status == OFFLOAD_SCAN_UNKNOWN;
        named += object->status == OFFLOAD_SCAN_NAMED;
        json_array_append_new(objects, object_json(&self->call, object));
    }
    json_t *out = json_pack("{s:o}", "objects", objects);
    field_int(out, "total", scan->count);
    field_int(out, "errors", scan->count - unknown - named);
    field_int(out, "unknown", unknown);
    if (scan->next) field_text(out, "next", rt_bytes_of(scan->next));
    offload_scan_fini(scan);
    if (!err) return admin_reply_json(&self->call, out);
    json_decref(out);
    admin_refuse(&self->call, err == RT_EINVAL || err == RT_ELOCKED ? 412 : 503, "%s",
                 scan->why.text);
}

static void on_namespace_policies_read(struct admin_call *call, rt_err err) {
    struct scan_call *self = rt_container_of(call, struct scan_call, call);
    const struct managed_context *context = &call->site->topics->storage->context;
    err = admin_namespace_err(call, err);
    if (err) return admin_finish_namespace(call, err);
    json_t *record = call->steps.record.data.size ? admin_record(call) : json_object();
    if (!record) return;
    const struct offload_layers layers = {.space = record,
                                          .tenant = rt_bytes_of(admin_param(call, "tenant"))};
    self->scan.context = context;
    self->scan.settings = offload_settings_of(context->offload, &layers);
    json_decref(record);
    if (!*self->scan.settings->driver)
        return admin_refuse(call, 412,
                            "The namespace has no offload driver: see managedLedgerOffloadDriver");
    self->scan.after = admin_query(call, "after");
    self->scan.done = on_objects_scanned;
    offload_scan_start(&self->scan);
}

static void get_objects(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_policies_read);
}

static void delete_orphans(struct admin_call *call) {
    struct scan_call *self = rt_container_of(call, struct scan_call, call);
    const char *text = admin_query(call, "olderThanSeconds");
    char *end = NULL;
    uint64_t age_s = text ? strtoull(text, &end, 10) : AGE_DEFAULT_S;
    if (text && (*end || !strchr("0123456789", *text) || age_s > UINT32_MAX))
        return admin_refuse(call, 400, "olderThanSeconds must be a number of seconds");
    if (age_s < AGE_MIN_S)
        return admin_refuse(call, 412, "olderThanSeconds must be %u at least", AGE_MIN_S);
    self->scan.deletes = true;
    self->scan.deletes_older = admin_query_is_true(call, "olderThanMetadata", false);
    self->scan.age_min_ms = age_s * 1000;
    get_objects(call);
}

#define SCAN "/admin/v2/namespaces/:tenant/:namespace/scanOffloadedLedgers"
static const struct admin_route routes[] = {
    {"GET", SCAN, ADMIN_SUPERUSER, get_objects, sizeof(struct scan_call),
     "Compare the objects in the tiered storage of a namespace with the topics of the cluster"},
    {"DELETE", SCAN, ADMIN_SUPERUSER, delete_orphans, sizeof(struct scan_call),
     "Delete the objects in tiered storage that no topic has any more"},
};
const struct admin_table admin_offload_scan = ADMIN_TABLE(routes);
