// Tells `geminga restore topics` which offloaded ledgers a store has, and what is in them. Nothing
// is changed.
#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "broker/http/call/fields.h"
#include "broker/http/region/region.h"
#include "broker/storage/backup/place.h"
#include "broker/storage/offload/format.h"
#include "broker/storage/offload/routes.h"
#include "broker/storage/offload/scan.h"
#include "broker/storage/offload/tiered.h"
#include "broker/topic/entry.h"

// THE STORE

static void text_set_if_given(json_t *policy, const char *member, const char *text) {
    if (text) field_text(policy, member, rt_bytes_of(text));
}

// Returns the store's URL as an offload policy, or NULL after refusing the call.
static json_t *policy_of(struct admin_call *call, const char *url) {
    struct backup_place place;
    struct rt_why why;
    rt_err err = backup_place_parse(url, call->arena, &place, &why);
    if (!err && *place.prefix)
        err = rt_why_set(&why, RT_EINVAL, "offloaded objects are at the top of their bucket");
    if (err) {
        admin_refuse(call, 400, "Invalid place: %s", why.text);
        return NULL;
    }
    json_t *policy = json_object();
    text_set_if_given(policy, "managedLedgerOffloadDriver", place.settings.driver);
    text_set_if_given(policy, "managedLedgerOffloadBucket", place.settings.bucket);
    text_set_if_given(policy, "managedLedgerOffloadRegion", place.settings.region);
    text_set_if_given(policy, "managedLedgerOffloadServiceEndpoint", place.settings.endpoint);
    text_set_if_given(policy, "fileSystemURI", place.settings.folder);
    return policy;
}

const struct offload_settings *admin_salvage_settings(struct admin_call *call) {
    struct offload_storage *storage = call->site->topics->storage->offload;
    const char *url = admin_query(call, "from");
    json_t *policy = url && *url ? policy_of(call, url) : json_object();
    struct rt_why why;
    if (!policy) return NULL;
    const struct offload_settings *settings =
        offload_settings_of(storage, &(struct offload_layers){.topic = policy});
    json_decref(policy);
    if (!*settings->driver)
        admin_refuse(call, 412, "Name the store: the broker has no managedLedgerOffloadDriver");
    else if (offload_storage_permits(storage, settings, &why))
        admin_refuse(call, 412, "%s", why.text);
    else
        return settings;
    return NULL;
}

bool admin_salvage_ledger(struct admin_call *call, const struct offload_settings *settings,
                          const char *key, const char *instance, struct proto_ml_ledger *ledger) {
    struct proto_ml_offload *offload = &ledger->offload;
    *ledger = (struct proto_ml_ledger){.has_offload = true};
    if (!offload_key_parse(key, &offload->uid_msb, &offload->uid_lsb, &ledger->ledger))
        return false;
    offload->driver =
        offload_place_build(call->site->topics->storage->offload, settings, "", call->arena);
    offload_place_borrow(&offload->driver, instance, ledger->ledger, call->arena);
    offload->has_uid_msb = offload->has_uid_lsb = offload->has_driver = true;
    offload->complete = offload->has_complete = true;
    offload->bookkeeper_deleted = offload->has_bookkeeper_deleted = true;
    return true;
}

// ITS OBJECTS

struct objects_call {
    struct admin_call call;
    struct offload_scan scan;
};

static json_t *object_json(const struct offload_scan_object *object) {
    json_t *out = json_object();
    field_text(out, "key", rt_bytes_of(object->key));
    field_int(out, "ledger", (uint64_t)object->ledger);
    field_int(out, "modifiedMs", object->modified_ms);
    field_text(out, "managedLedgerName", rt_bytes_of(object->topic));
    field_text(out, "cluster", rt_bytes_of(object->cluster));
    field_text(out, "instance", rt_bytes_of(object->instance));
    if (!*object->topic) field_text(out, "reason", rt_bytes_of(object->reason));
    return out;
}

static void on_objects_scanned(struct offload_scan *scan, rt_err err) {
    struct admin_call *call = &rt_container_of(scan, struct objects_call, scan)->call;
    json_t *objects = json_array(), *out = json_pack("{s:o}", "objects", objects);
    for (size_t i = 0; i < scan->count; i++) {
        const struct offload_scan_object *object = &scan->objects[i];
        if (object->ledger >= 0 && object->status != OFFLOAD_SCAN_GONE)
            json_array_append_new(objects, object_json(object));
    }
    if (scan->next) field_text(out, "next", rt_bytes_of(scan->next));
    offload_scan_fini(scan);
    if (!err) return admin_reply_json(call, out);
    json_decref(out);
    admin_refuse(call, err == RT_EINVAL ? 412 : 503, "%s", scan->why.text);
}

static void get_objects(struct admin_call *call) {
    struct offload_scan *scan = &rt_container_of(call, struct objects_call, call)->scan;
    const struct offload_settings *settings = admin_salvage_settings(call);
    if (!settings) return;
    scan->settings = settings;
    scan->context = &call->site->topics->storage->context;
    scan->after = admin_query(call, "after");
    scan->done = on_objects_scanned;
    offload_scan_start(scan);
}

// ONE LEDGER: its index, its first entry and its last one

struct ledger_call {
    struct admin_call call;
    struct proto_ml_ledger ledger;
    const struct managed_source_kind *kind;
    struct managed_source_open open;
    struct ledger_read read;
    json_t *out;
    unsigned damaged_ends;
};

// Reports damage as the result. Failing to reach the store is an error instead.
static void ledger_end(struct ledger_call *self, rt_err err) {
    bool is_damage = err == RT_ENOTFOUND || err == RT_ECORRUPT || err == RT_EUNSUPPORTED;
    if (self->open.source) self->kind->release(self->open.source);
    if (is_damage) {
        json_object_clear(self->out);  // or the attempt would rank above one that can be read
        field_text(self->out, "damage",
                   rt_bytes_of(err == RT_ENOTFOUND ? "one of its two objects is missing"
                                                   : "its objects are damaged"));
    }
    if (!err || is_damage) return admin_reply_json(&self->call, self->out);
    json_decref(self->out);
    admin_refuse(&self->call, 503, "The ledger cannot be read: %s; the broker's log says more",
                 rt_err_text(err));
}

static void offsets_take_from_stamp(struct ledger_call *self, const struct ledger_entry *entry,
                                    int64_t last) {
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) ||
        !broker_offset_stamp_read(&facts.parts, &stamp) || stamp.offset < 0)
        return;
    if (entry->entry == 0) field_int(self->out, "firstOffset", (uint64_t)stamp.offset);
    if (entry->entry == last)
        field_int(self->out, "endOffset",
                  (uint64_t)stamp.offset + (stamp.takes_none ? 0 : facts.messages));
}

// Takes the offsets from the ledger's outline, a finer index, so that a damaged entry does not lose
// the whole ledger.
static bool offsets_take_from_index(struct ledger_call *self, int64_t entry, int64_t last) {
    struct managed_outline outline;
    if (!self->kind->outline || !self->kind->outline(self->open.source, entry, &outline) ||
        outline.offsets < 0)
        return false;
    field_int(self->out, "damagedEnds", ++self->damaged_ends);
    if (outline.offset < 0) return true;
    if (entry == 0) field_int(self->out, "firstOffset", (uint64_t)outline.offset);
    if (entry == last)
        field_int(self->out, "endOffset", (uint64_t)(outline.offset + outline.offsets));
    return true;
}

static void on_first_or_last_entry_read(struct ledger_read *read, rt_err err) {
    struct ledger_call *self = rt_container_of(read, struct ledger_call, read);
    int64_t last = offload_source_metadata(self->open.source)->last_entry;
    bool is_last = read->first == last;
    if (!err) offsets_take_from_stamp(self, &read->entries[0], last);
    if (err == RT_ECORRUPT && offsets_take_from_index(self, read->first, last)) err = RT_OK;
    ledger_read_fini(read);
    if (err || is_last) return ledger_end(self, err);
    *read = (struct ledger_read){.first = last, .count_max = 1};
    self->kind->read(self->open.source, read, on_first_or_last_entry_read);
}

static void on_offloaded_ledger_opened(struct managed_source_open *open, rt_err err) {
    struct ledger_call *self = rt_container_of(open, struct ledger_call, open);
    if (err) return ledger_end(self, err);
    const struct proto_ledger_metadata *metadata = offload_source_metadata(open->source);
    field_int(self->out, "entries", (uint64_t)metadata->last_entry + 1);
    field_int(self->out, "size", (uint64_t)metadata->length);
    self->read = (struct ledger_read){.first = 0, .count_max = 1};
    self->kind->read(open->source, &self->read, on_first_or_last_entry_read);
}

static void ledger_cancel(struct admin_call *call) {
    struct ledger_call *self = rt_container_of(call, struct ledger_call, call);
    if (self->open.source)
        self->kind->cancel_reads(self->open.source);
    else
        self->kind->cancel_open(&self->open);
}

static void get_ledger(struct admin_call *call) {
    struct ledger_call *self = rt_container_of(call, struct ledger_call, call);
    const struct managed_context *context = &call->site->topics->storage->context;
    const struct offload_settings *settings = admin_salvage_settings(call);
    if (!settings) return;
    if (!admin_salvage_ledger(call, settings, admin_param(call, "key"), "", &self->ledger))
        return admin_refuse(call, 400, "This is not the key of an offloaded ledger");
    self->kind = managed_source_tiered(context, &self->ledger);
    self->out = json_object();
    self->open = (struct managed_source_open){.context = context,
                                              .ledger = &self->ledger,
                                              .name = "salvage",
                                              .checks_size = true,
                                              .offload = settings,
                                              .done = on_offloaded_ledger_opened};
    call->cancel = ledger_cancel;
    self->kind->open(&self->open);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/restore/objects", ADMIN_SUPERUSER, get_objects, sizeof(struct objects_call),
     "List the objects of offloaded ledgers in a store, with their topics and clusters"},
    {"GET", "/admin/v2/restore/objects/:key", ADMIN_SUPERUSER, get_ledger,
     sizeof(struct ledger_call), "Get the size and the offsets of an offloaded ledger"},
};
const struct admin_table admin_salvage = ADMIN_TABLE(routes);
