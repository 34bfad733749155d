// Schemas, subjects and versions.
#include <stdlib.h>

#include "broker/listeners/registry/operations.h"
#include "proto/decimal.h"

enum { SCHEMAS_LISTED = 1000, LIST_BYTES_MAX = 16 << 20, ARRIVAL_MS = 5000 };

void registry_get_empty_object(struct registry_call *call) {
    registry_answer(call, json_object());
}

void registry_get_types(struct registry_call *call) {
    registry_answer(
        call, json_pack("[s s s]", registry_json.name, registry_protobuf.name, registry_avro.name));
}

void registry_get_contexts(struct registry_call *call) {
    registry_answer(call, json_pack("[s]", "."));
}

// ONE SCHEMA

// `version` may be NULL.
static json_t *schema_json(const json_t *schema, const json_t *version) {
    json_t *answer = json_object(), *references = json_array(), *reference;
    size_t i;
    if (version) {
        json_object_set(answer, "subject", json_object_get(version, "subject"));
        json_object_set(answer, "version", json_object_get(version, "version"));
        json_object_set(answer, "id", json_object_get(version, "id"));
    }
    json_object_set(answer, "guid", json_object_get(schema, "guid"));
    if (!registry_has_text(schema, "type", registry_avro.name))
        json_object_set(answer, "schemaType", json_object_get(schema, "type"));
    json_array_foreach(json_object_get(schema, "references"), i, reference) {
        json_t *copy = json_copy(reference);
        json_object_del(copy, "id");
        json_object_del(copy, "guid");
        json_array_append_new(references, copy);
    }
    if (json_array_size(references)) json_object_set(answer, "references", references);
    json_decref(references);
    json_object_set(answer, "schema", json_object_get(schema, "schema"));
    if (registry_is_deleted(version)) json_object_set_new(answer, "deleted", json_true());
    return answer;
}

static bool has_descriptor(const json_t *schema) {
    return registry_protobuf_is_serialized(rt_bytes_of(rt_json_text_of(schema, "schema")));
}

// Sets `pending` to the other form of a Protobuf schema: the descriptor if it was registered as
// text, and vice versa.
static void format_convert(struct registry_call *call) {
    struct rt_buf text = {0};
    call->err = registry_sources_load(call->sources, &call->schema, &call->why);
    if (call->err) return;
    registry_protobuf_render(&call->schema, !has_descriptor(call->answer), &text);
    call->pending = rt_json_text(rt_buf_bytes(&text));
    registry_schema_fini(&call->schema);
    rt_buf_fini(&text);
}

static void on_schema_format_converted(struct registry_call *call) {
    if (call->err)
        return registry_refuse(call, REGISTRY_STORE_FAILED, "The schema cannot be read: %s",
                               call->why.text);
    if (call->pending) json_object_set(call->answer, "schema", call->pending);
    registry_answer(
        call, json_incref(call->is_raw ? json_object_get(call->answer, "schema") : call->answer));
}

// `user` is a record that names the schema by id and guid.
static void schema_answer(struct registry_call *call, const json_t *user, const json_t *version) {
    const char *format = registry_query(call, "format");
    const bool wants_descriptor = format && strcmp(format, "serialized") == 0;
    if (format && strcmp(format, "resolved") == 0)
        return registry_refuse(call, REGISTRY_UNPROCESSABLE, "format=resolved is not supported");
    json_t *sources = registry_sources_get(call, user);
    if (!sources) return;
    const json_t *schema = registry_schema_of(call->model, user);
    registry_schema_fini(&call->schema);
    json_decref(call->sources);
    json_decref(call->answer);
    call->sources = sources;
    call->answer = schema_json(schema, version);
    if (registry_has_text(schema, "type", registry_protobuf.name) &&
        has_descriptor(schema) != wants_descriptor)
        return registry_work_submit(call, format_convert, on_schema_format_converted);
    on_schema_format_converted(call);
}

void registry_version_answer(struct registry_call *call, const json_t *version) {
    schema_answer(call, version, version);
}

// Finds a schema that some version uses. An unused one is kept only so that its id is not used
// again.
static json_t *used_schema_find_by_id(struct registry_call *call) {
    int64_t id = 0;
    if (!proto_decimal_read(rt_bytes_of(call->item), &id) || !registry_uses_of(call->model, id))
        return NULL;
    return registry_schema_by_id(call->model, id);
}

static json_t *used_schema_find_or_refuse(struct registry_call *call) {
    json_t *schema = used_schema_find_by_id(call);
    if (!schema) registry_refuse(call, REGISTRY_NO_SCHEMA, "Schema %.100s not found", call->item);
    return schema;
}

// Waits a while for an unknown hash-derived id: a message from another region may arrive before its
// schema, and consumers give up at a 404.
static void by_id_answer(struct registry_call *call) {
    int64_t id = 0;
    if (!used_schema_find_by_id(call) && proto_decimal_read(rt_bytes_of(call->item), &id) &&
        id >= REGISTRY_DRAWN_IDS_FIRST && id < REGISTRY_DRAWN_IDS_END &&
        registry_retry(call, ARRIVAL_MS))
        return;
    const json_t *schema = used_schema_find_or_refuse(call);
    if (schema) schema_answer(call, schema, NULL);
}

// An id never changes its schema, so consumers get a known one also without the metadata service.
void registry_get_by_id(struct registry_call *call) {
    const bool is_known = call->store->is_loaded && used_schema_find_by_id(call);
    registry_call_start(call, is_known ? REGISTRY_AT_ONCE : REGISTRY_SYNCED, by_id_answer);
}

void registry_get_by_guid(struct registry_call *call) {
    const json_t *schema = registry_schema_by_guid(call->model, call->item);
    if (!registry_uses_of(call->model, registry_int(schema, "id")))
        return registry_refuse(call, REGISTRY_NO_SCHEMA, "Schema %.100s not found", call->item);
    schema_answer(call, schema, NULL);
}

void registry_get_version(struct registry_call *call) {
    const json_t *version = registry_version_get(call, registry_has_flag(call, "deleted"));
    if (version) registry_version_answer(call, version);
}

// LISTS

static size_t query_count_read(struct registry_call *call, const char *name, size_t standard) {
    const char *text = registry_query(call, name);
    int64_t count = -1;
    if (!text || !proto_decimal_read(rt_bytes_of(text), &count) || count < 0) return standard;
    return (size_t)count;
}

// Takes the list, and returns the part that `offset` and `limit` ask for.
static json_t *page_of(struct registry_call *call, json_t *list, size_t standard_limit) {
    json_t *page = json_array();
    size_t left = query_count_read(call, "limit", standard_limit);
    for (size_t i = query_count_read(call, "offset", 0); left && i < json_array_size(list);
         i++, left--)
        json_array_append(page, json_array_get(list, i));
    json_decref(list);
    return page;
}

static int name_compare(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

// Returns the keys of an object that begin with the prefix, ascending and with NULL at the end.
static const char **names_sort(struct registry_call *call, json_t *object, const char *prefix) {
    const char **names = (const char **)rt_arena_zero(&call->arena, json_object_size(object) + 1,
                                                      sizeof(const char *));
    struct rt_bytes start = rt_bytes_of(prefix ? prefix : "");
    size_t count = 0;
    if (!rt_bytes_strip(&start, ":*:")) rt_bytes_strip(&start, ":.:");  // all contexts, or the one
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        const char *name = json_object_iter_key(at);
        if (rt_bytes_starts_with(rt_bytes_of(name), start)) names[count++] = name;
    }
    qsort((void *)names, count, sizeof(*names), name_compare);
    return names;
}

static const char **subjects_sort(struct registry_call *call) {
    return names_sort(call, call->model->subjects, registry_query(call, "subjectPrefix"));
}

void registry_get_subjects(struct registry_call *call) {
    const bool with_deleted = registry_has_flag(call, "deleted");
    const bool only_deleted = registry_has_flag(call, "deletedOnly");
    json_t *list = json_array();
    for (const char **name = subjects_sort(call); *name; name++) {
        const bool is_live = registry_version_find(call->model, *name, -1, false);
        if (only_deleted ? !is_live : is_live || with_deleted)
            json_array_append_new(list, json_string(*name));
    }
    registry_answer(call, page_of(call, list, SIZE_MAX));
}

void registry_get_versions(struct registry_call *call) {
    const bool only_deleted = registry_has_flag(call, "deletedOnly");
    const bool with_deleted = only_deleted || registry_has_flag(call, "deleted");
    json_t *version;
    json_int_t last = 0;
    size_t i;
    if (!registry_subject_exists(call, with_deleted)) return;
    json_t *list = json_array();
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        if (registry_is_deleted(version) ? !with_deleted : only_deleted) continue;
        if (registry_int(version, "version") != last)
            json_array_append(list, json_object_get(version, "version"));
        last = registry_int(version, "version");
    }
    registry_answer(call, page_of(call, list, SIZE_MAX));
}

static void schema_subjects_answer(struct registry_call *call, bool has_versions) {
    const bool with_deleted = registry_has_flag(call, "deleted");
    const json_t *schema = used_schema_find_or_refuse(call);
    const char *key;
    json_t *version;
    if (!schema) return;
    json_t *uses = json_object(), *list = json_array();
    json_object_foreach(registry_uses_of(call->model, registry_int(schema, "id")), key, version) {
        const char *subject = rt_json_text_of(version, "subject");
        const json_int_t number = registry_int(version, "version");
        if ((with_deleted || !registry_is_deleted(version)) && number > registry_int(uses, subject))
            json_object_set_new(uses, subject, json_integer(number));
    }
    for (const char **name = names_sort(call, uses, NULL); *name; name++)
        json_array_append_new(list, has_versions ? json_pack("{s:s, s:I}", "subject", *name,
                                                             "version", registry_int(uses, *name))
                                                 : json_string(*name));
    json_decref(uses);
    registry_answer(call, page_of(call, list, SIZE_MAX));
}

void registry_get_id_subjects(struct registry_call *call) {
    schema_subjects_answer(call, false);
}

void registry_get_id_versions(struct registry_call *call) {
    schema_subjects_answer(call, true);
}

// Protobuf schemas are listed in the form in which they were registered.
void registry_get_schemas(struct registry_call *call) {
    const bool with_deleted = registry_has_flag(call, "deleted");
    const bool only_latest = registry_has_flag(call, "latestOnly");
    json_t *all = json_array(), *version;
    size_t i, bytes = 0;
    for (const char **name = subjects_sort(call); *name; name++) {
        const json_t *latest = registry_version_find(call->model, *name, -1, with_deleted);
        json_array_foreach(json_object_get(call->model->subjects, *name), i, version) {
            if (only_latest ? version == latest : with_deleted || !registry_is_deleted(version))
                json_array_append(all, version);
        }
    }
    call->answer = page_of(call, all, SCHEMAS_LISTED);
    json_array_foreach(call->answer, i, version) {
        const json_t *schema = registry_schema_of(call->model, version);
        if (!schema)
            return registry_refuse(call, REGISTRY_STORE_FAILED, "Schema %d is missing",
                                   (int)registry_int(version, "id"));
        bytes += json_string_length(json_object_get(schema, "schema")) +
                 REGISTRY_RECORD_OVERHEAD * json_array_size(json_object_get(schema, "references"));
        if (bytes > LIST_BYTES_MAX)
            return registry_refuse(call, REGISTRY_UNPROCESSABLE,
                                   "The list has more than 16 MiB: use offset and limit");
        json_array_set_new(call->answer, i, schema_json(schema, version));
    }
    registry_answer(call, json_incref(call->answer));
}
