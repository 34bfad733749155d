// Takes the records that another cluster sends. Any broker does that: it stores the records that
// are newer than its own, and the keeper applies them.
#include <string.h>

#include "broker/service/definitions/state.h"
#include "broker/service/manage/management.h"

struct taking {
    struct broker_definitions_intake *intake;
    struct definitions_space *space;
    json_t *refused;  // the reason for each kind
    size_t added;
};

static bool is_sender_listed_in_namespace(const struct taking *self) {
    return rt_json_has_text(self->space->clusters, self->intake->cluster);
}

// Returns why a record of this kind is refused, or NULL. A kind that this broker lacks is stored,
// since the keeper or a third cluster may have it.
static const char *kind_refusal_reason(const struct taking *self, const char *name) {
    const struct broker_definitions *all = self->space->all;
    struct broker_definition_kind kind = {.name = name};
    for (size_t i = 0; i < all->kind_count; i++) {
        if (strcmp(all->kinds[i].kind->name, name) == 0) kind = *all->kinds[i].kind;
    }
    if (!definitions_kind_travels(self->space, &kind)) return "it is not switched on there";
    if (!kind.is_one_way && !is_sender_listed_in_namespace(self))
        return "the namespace there does not list this cluster";
    return NULL;
}

static void record_merge(struct taking *self, struct broker_definition *record,
                         struct definitions_write *write) {
    const struct definitions_table *table = &self->space->table;
    const struct broker_definition *stored = definitions_find(table, record->kind, record->key);
    const char *refusal = kind_refusal_reason(self, record->kind);
    if (stored ? !broker_definition_is_newer(record, stored)
               : definitions_has_expired(table, record))
        return;
    if (!refusal && !stored && table->count + self->added >= DEFINITIONS_MAX)
        refusal = "the namespace there has too many definitions";
    if (refusal) {
        json_object_set_new(self->refused, record->kind, json_string(refusal));
        return;
    }
    self->added += !stored;
    if (stored) record->here = stored->here;
    record->here.is_pending = true;
    definitions_write_record(write, record);
}

// Converts a record's age to a time on this cluster's clock. An age does not depend on the sender's
// clock.
static int64_t local_ms_of(const struct taking *self, const json_t *age) {
    const int64_t now_ms = definitions_now_ms(self->space->all->service);
    const int64_t age_ms = json_is_integer(age) ? json_integer_value(age) : -1;
    return age_ms >= 0 && age_ms < now_ms ? now_ms - age_ms : 0;
}

// A record that is not understood, as of a later release, does not block the others. `names` has
// the records that were taken, since one write cannot have a record twice.
static void json_record_merge(struct taking *self, const json_t *json, json_t *names,
                              struct definitions_write *write) {
    char name[BROKER_DEFINITION_NAME_SIZE];
    struct broker_definition record;
    bool is_valid = !broker_definition_read(json, false, &record);
    if (is_valid) broker_definition_name(record.kind, record.key, name);
    is_valid =
        is_valid && !json_object_get(names, name) &&
        (!record.value || json_dumpb(record.value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY) <=
                              BROKER_DEFINITION_BYTES_MAX);
    if (is_valid) {
        json_object_set_new(names, name, json_null());
        record.local_ms = local_ms_of(self, json_object_get(json, "age"));
        record_merge(self, &record, write);
    } else {
        json_object_set_new(self->refused, record.kind ? record.kind : "unknown",
                            json_string("a record is not understood there"));
    }
    broker_definition_fini(&record);
}

static json_t *reply_build(const struct taking *self) {
    const struct definitions_table *table = &self->space->table;
    json_t *buckets = json_array();
    for (size_t i = 0; i < DEFINITIONS_BUCKETS; i++)
        json_array_append_new(buckets, json_integer(table->buckets[i]));
    int64_t options = broker_definition_digest(definitions_json(table, BROKER_DEFINITION_OPTIONS));
    return json_pack("{so sO s[bIbb]}", "buckets", buckets, "refused", self->refused, "terms",
                     is_sender_listed_in_namespace(self), (json_int_t)options,
                     table->count >= DEFINITIONS_MAX, definitions_are_inherited(self->space));
}

static void on_records_stored(void *owner, rt_err err) {
    struct taking *self = owner;
    self->intake->done(self->intake, err ? RT_EAGAIN : RT_OK, err ? NULL : reply_build(self));
    json_decref(self->refused);
    rt_free(self);
}

void broker_definitions_receive(struct broker_service *service,
                                struct broker_definitions_intake *intake) {
    struct broker_definitions *all = service->management->definitions;
    struct definitions_space *space = definitions_space_find(all, rt_bytes_of(intake->space));
    const json_t *records = intake->records;
    if (records && (!json_is_array(records) || json_array_size(records) > DEFINITIONS_BATCH_MAX))
        return intake->done(intake, RT_EINVAL, NULL);
    if (!space && all->survey) definitions_survey_include_namespace(all, intake->space);
    if (!space || !space->table.is_loaded || !space->regions.region.is_known)
        return intake->done(intake, RT_EAGAIN, NULL);
    struct taking *self = RT_NEW(struct taking);
    struct definitions_write *write = definitions_write_new(&space->table);
    *self = (struct taking){.intake = intake, .space = space, .refused = json_object()};
    json_t *names = json_object();
    for (size_t i = 0; i < json_array_size(records); i++)
        json_record_merge(self, json_array_get(records, i), names, write);
    json_decref(names);
    definitions_write_start(write, on_records_stored, self);
}
