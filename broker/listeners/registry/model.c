#include "broker/listeners/registry/model.h"

#include <stdio.h>

#include "broker/listeners/registry/formats/schema.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

// KEYS

static struct registry_key schema_key(json_int_t id) {
    struct registry_key key;
    snprintf(key.text, sizeof(key.text), REGISTRY_PREFIX "s.%d", (int)id);
    return key;
}

static struct registry_key subject_key(const char *kind, const char *subject) {
    enum { HASH_BYTES = 18 };
    uint8_t digest[RT_SHA256_SIZE];
    struct rt_buf hash = {0};
    struct registry_key key;
    rt_sha256_of(rt_bytes_of(subject), digest);
    rt_base64_encode_url(RT_BYTES(digest, HASH_BYTES), &hash);
    snprintf(key.text, sizeof(key.text), REGISTRY_PREFIX "%c.%.*s", *kind, (int)hash.size,
             (const char *)hash.data);
    rt_buf_fini(&hash);
    return key;
}

static bool is_among(const char *word, const char *const *words) {
    while (*words && strcmp(*words, word) != 0) words++;
    return *words != NULL;
}

bool registry_level_is_valid(const char *level) {
    static const char *const levels[] = {"NONE",
                                         "BACKWARD",
                                         "BACKWARD_TRANSITIVE",
                                         "FORWARD",
                                         "FORWARD_TRANSITIVE",
                                         "FULL",
                                         "FULL_TRANSITIVE",
                                         NULL};
    return is_among(level, levels);
}

bool registry_mode_is_valid(const char *mode) {
    static const char *const modes[] = {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT",
                                        NULL};
    return is_among(mode, modes);
}

static bool has_number(const json_t *record, const char *member) {
    return registry_int(record, member) > 0 && registry_int(record, member) <= INT32_MAX;
}

static bool has_schema_id_and_guid(const json_t *record) {
    return has_number(record, "id") &&
           strlen(rt_json_text_of(record, "guid")) == REGISTRY_GUID_SIZE;
}

static bool is_valid_schema(const json_t *record) {
    const json_t *references = json_object_get(record, "references");
    bool is_valid = has_schema_id_and_guid(record) && json_is_array(references) &&
                    registry_format_named(rt_json_text_of(record, "type")) &&
                    *rt_json_text_of(record, "schema");
    for (size_t i = 0; is_valid && i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        is_valid = has_schema_id_and_guid(reference) && has_number(reference, "version");
    }
    return is_valid;
}

struct registry_key registry_key_of(const json_t *record) {
    const char *kind = rt_json_text_of(record, "kind");
    const char *subject = json_string_value(json_object_get(record, "subject"));
    const char *level = rt_json_text_of(record, "compatibilityLevel");
    struct registry_key key = {""};
    if (registry_int(record, "format") != REGISTRY_RECORD_FORMAT) return key;
    if (strcmp(kind, "schema") == 0 && is_valid_schema(record))
        return schema_key(registry_int(record, "id"));
    if (!subject || strlen(subject) > REGISTRY_SUBJECT_BYTES_MAX) return key;
    if ((strcmp(kind, "config") == 0 && (!*level || registry_level_is_valid(level))) ||
        (strcmp(kind, "mode") == 0 && registry_mode_is_valid(rt_json_text_of(record, "mode"))))
        return subject_key(kind, subject);
    if (strcmp(kind, "version") != 0 || !has_schema_id_and_guid(record) ||
        !has_number(record, "version"))
        return key;
    key = subject_key(kind, subject);
    const size_t size = strlen(key.text);
    snprintf(key.text + size, sizeof(key.text) - size, ".%d.%d",
             (int)registry_int(record, "version"), (int)registry_int(record, "id"));
    return key;
}

// INDEXES

void registry_model_init(struct registry_model *model) {
    *model = (struct registry_model){.records = json_object(),
                                     .subjects = json_object(),
                                     .damaged = json_object(),
                                     .sizes = json_object(),
                                     .uses = json_object(),
                                     .guids = json_object(),
                                     .digests = json_object(),
                                     .meanings = json_object()};
}

void registry_model_fini(struct registry_model *model) {
    json_decref(model->records);
    json_decref(model->subjects);
    json_decref(model->damaged);
    json_decref(model->sizes);
    json_decref(model->uses);
    json_decref(model->guids);
    json_decref(model->digests);
    json_decref(model->meanings);
}

static json_t *member_ensure(json_t *object, const char *name, json_t *(*make)(void)) {
    if (!json_object_get(object, name)) json_object_set_new(object, name, make());
    return json_object_get(object, name);
}

static json_int_t version_sort_key(const json_t *version) {
    return (registry_int(version, "version") << 31) + INT32_MAX - registry_int(version, "id");
}

// Returns the index that the version has, or would have.
static size_t version_index_find(const json_t *versions, const json_t *version) {
    size_t low = 0, high = json_array_size(versions);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (version_sort_key(json_array_get(versions, middle)) < version_sort_key(version))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

// Of several schemas with one key, the lowest id counts.
static void schema_index_update(json_t *index, const char *key, json_t *record, bool adds) {
    const json_t *known = json_object_get(index, key);
    if (adds && *key && (!known || registry_int(record, "id") < registry_int(known, "id")))
        json_object_set(index, key, record);
    if (!adds && known == record) json_object_del(index, key);
}

static void record_indexes_update(struct registry_model *model, const char *key, json_t *record,
                                  bool adds) {
    const char *subject = rt_json_text_of(record, "subject");
    const char *guid = rt_json_text_of(record, "guid");
    const json_int_t id = registry_int(record, "id");
    if (registry_has_text(record, "kind", "schema")) {
        if (adds && id > model->last_id) model->last_id = id;
        if (!adds) json_object_del(model->meanings, guid);
        schema_index_update(model->guids, guid, record, adds);
        schema_index_update(model->digests, rt_json_text_of(record, "digest"), record, adds);
    }
    if (!registry_has_text(record, "kind", "version")) return;
    const struct registry_key of_schema = schema_key(id);
    json_t *versions = member_ensure(model->subjects, subject, json_array);
    json_t *uses = member_ensure(model->uses, of_schema.text, json_object);
    if (adds) {
        json_array_insert(versions, version_index_find(versions, record), record);
        json_object_set(uses, key, record);
        return;
    }
    json_array_remove(versions, version_index_find(versions, record));
    json_object_del(uses, key);
    if (!json_array_size(versions)) json_object_del(model->subjects, subject);
    if (!json_object_size(uses)) json_object_del(model->uses, of_schema.text);
}

void registry_model_update(struct registry_model *model, const char *key, struct rt_bytes text,
                           bool exists) {
    json_t *record = json_object_get(model->records, key);
    if (record) record_indexes_update(model, key, record, false);
    model->bytes -= (size_t)registry_int(model->sizes, key);
    json_object_del(model->records, key);
    json_object_del(model->sizes, key);
    json_object_del(model->damaged, key);
    if (!exists) return;
    if (rt_json_parse(text, &record, NULL) || strcmp(registry_key_of(record).text, key) != 0) {
        json_decref(record);
        json_object_set_new_nocheck(model->damaged, key, json_true());
        return;
    }
    const size_t size = text.size + REGISTRY_RECORD_OVERHEAD;
    model->bytes += size;
    json_object_set_new(model->sizes, key, json_integer((json_int_t)size));
    json_object_set_new(model->records, key, record);
    record_indexes_update(model, key, record, true);
}

// REQUESTS

json_t *registry_schema_by_id(const struct registry_model *model, json_int_t id) {
    return id > 0 && id <= INT32_MAX ? json_object_get(model->records, schema_key(id).text) : NULL;
}

json_t *registry_schema_by_guid(const struct registry_model *model, const char *guid) {
    return json_object_get(model->guids, guid);
}

json_t *registry_schema_by_digest(const struct registry_model *model, const char *digest) {
    return json_object_get(model->digests, digest);
}

json_t *registry_schema_of(const struct registry_model *model, const json_t *user) {
    json_t *schema = registry_schema_by_id(model, registry_int(user, "id"));
    return registry_has_text(schema, "guid", rt_json_text_of(user, "guid")) ? schema : NULL;
}

json_t *registry_uses_of(const struct registry_model *model, json_int_t id) {
    return id > 0 && id <= INT32_MAX ? json_object_get(model->uses, schema_key(id).text) : NULL;
}

json_t *registry_version_find(const struct registry_model *model, const char *subject,
                              json_int_t number, bool counts_deleted) {
    const json_t *versions = json_object_get(model->subjects, subject);
    for (size_t i = json_array_size(versions); i > 0; i--) {
        json_t *version = json_array_get(versions, i - 1);
        if ((number == -1 || registry_int(version, "version") == number) &&
            (counts_deleted || !registry_is_deleted(version)))
            return version;
    }
    return NULL;
}

json_t *registry_setting_find(const struct registry_model *model, const char *kind,
                              const char *subject) {
    return json_object_get(model->records, subject_key(kind, subject).text);
}

const char *registry_level_in_force(const struct registry_model *model, const char *subject) {
    const char *level =
        rt_json_text_of(registry_setting_find(model, "config", subject), "compatibilityLevel");
    return *level ? level : *subject ? registry_level_in_force(model, "") : "BACKWARD";
}

const char *registry_mode_in_force(const struct registry_model *model, const char *subject) {
    const char *all = rt_json_text_of(registry_setting_find(model, "mode", ""), "mode");
    const char *own = rt_json_text_of(registry_setting_find(model, "mode", subject), "mode");
    if (*own && strcmp(all, "READONLY_OVERRIDE") != 0) return own;
    return *all ? all : "READWRITE";
}

// REFERENCES

struct gathering {
    const struct registry_model *model;
    json_t *sources, *seen;
    struct rt_why *why;
};

static rt_err sources_gather(struct gathering *self, const char *name, json_t *schema) {
    // Avro's types have their own names, so one schema must not be parsed under two reference
    // names.
    const bool is_avro = registry_has_text(schema, "type", registry_avro.name);
    json_t *key = json_sprintf("%s%s", rt_json_text_of(schema, "guid"), is_avro ? "" : name);
    const bool is_new = !json_object_get(self->seen, json_string_value(key));
    json_object_set_new(self->seen, json_string_value(key), key);
    if (!is_new) return RT_OK;
    if (json_object_size(self->seen) > REGISTRY_SOURCES_MAX)
        return rt_why_set(self->why, RT_ETOOBIG, "The schema needs more than %d other schemas",
                          REGISTRY_SOURCES_MAX - 1);
    const json_t *references = json_object_get(schema, "references");
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        json_t *target = registry_schema_of(self->model, reference);
        if (!target)
            return rt_why_set(self->why, RT_ENOTFOUND, "The referenced schema %d is missing",
                              (int)registry_int(reference, "id"));
        const rt_err err = sources_gather(self, rt_json_text_of(reference, "name"), target);
        if (err) return err;
    }
    json_array_append_new(self->sources, json_pack("[s O]", name, schema));
    return RT_OK;
}

json_t *registry_sources_of(const struct registry_model *model, json_t *schema,
                            struct rt_why *why) {
    struct gathering self = {model, json_array(), json_object(), why};
    const rt_err err = sources_gather(&self, "", schema);
    json_decref(self.seen);
    if (!err) return self.sources;
    json_decref(self.sources);
    return NULL;
}

// IDS

// Derives the id from the guid's hash, unless the cluster is alone. A cluster that has lost its
// latest ids, or whose list of clusters differs from another's, cannot know which ids are taken. A
// hashed id collides with a chance of about one in 10^9.
json_int_t registry_id_choose(const struct registry_model *model, const char *guid,
                              struct broker_cluster_place place) {
    uint8_t digest[RT_SHA256_SIZE];
    if (place.is_alone && model->last_id + 1 < REGISTRY_DRAWN_IDS_FIRST) return model->last_id + 1;
    rt_sha256_of(rt_bytes_of(guid), digest);
    struct rt_reader r = rt_reader_over(RT_BYTES(digest, sizeof(digest)));
    const uint64_t rows = (REGISTRY_DRAWN_IDS_END - REGISTRY_DRAWN_IDS_FIRST) / place.count;
    for (uint64_t row = rt_read_be64(&r);; row++) {
        const json_int_t id =
            REGISTRY_DRAWN_IDS_FIRST + (json_int_t)(row % rows * place.count + place.rank);
        if (!registry_schema_by_id(model, id)) return id;
    }
}
