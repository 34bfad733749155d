// The records of one registry, and their indexes. README.md has the members of each kind. A record
// never changes in memory, so a worker may read one to which it holds a reference. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_MODEL_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_MODEL_H

#include "broker/service/cluster_place.h"
#include "runtime/json/json.h"

#define REGISTRY_PREFIX "sr."

enum {
    REGISTRY_RECORD_FORMAT = 1,
    REGISTRY_SUBJECT_BYTES_MAX = 512,
    REGISTRY_VERSIONS_MAX = 1000,           // of a subject, so that one write deletes them all
    REGISTRY_RECORD_BYTES_MAX = 300 << 10,  // so that it fits into a definition for other clusters
    REGISTRY_RECORD_OVERHEAD = 1024,        // what a record counts beside its text
    REGISTRY_GUID_SIZE = 36,
    REGISTRY_DRAWN_IDS_FIRST = 1 << 24,
    REGISTRY_DRAWN_IDS_END = 1 << 30
};

struct registry_model {
    json_t *records;   // by key
    json_t *subjects;  // by name: a list of its versions, ascending; it is never empty
    json_t *damaged;   // the keys of records that cannot be read
    json_t *meanings;  // by guid: a cache that matching.c fills
    json_int_t last_id;
    size_t bytes;

    json_t *sizes, *uses, *guids, *digests;  // private
};
void registry_model_init(struct registry_model *model);
void registry_model_fini(struct registry_model *model);
// Sets the stored text of a key, or with `exists` false removes it.
void registry_model_update(struct registry_model *model, const char *key, struct rt_bytes text,
                           bool exists);

struct registry_key {
    char text[64];  // "": the record is not valid
};
struct registry_key registry_key_of(const json_t *record);

static inline json_int_t registry_int(const json_t *record, const char *member) {
    return json_integer_value(json_object_get(record, member));
}
static inline bool registry_is_deleted(const json_t *version) {
    return json_is_true(json_object_get(version, "deleted"));
}
static inline bool registry_has_text(const json_t *record, const char *member, const char *text) {
    return strcmp(rt_json_text_of(record, member), text) == 0;
}

// These return borrowed values, or NULL.
json_t *registry_schema_by_id(const struct registry_model *model, json_int_t id);
json_t *registry_schema_by_guid(const struct registry_model *model, const char *guid);
json_t *registry_schema_by_digest(const struct registry_model *model, const char *digest);
// The schema that a version or a reference names by its id and guid.
json_t *registry_schema_of(const struct registry_model *model, const json_t *user);
json_t *registry_uses_of(const struct registry_model *model, json_int_t id);  // versions by key
// If `number` is -1, returns the latest. Of two versions with one number, from two regions, the
// lower id counts.
json_t *registry_version_find(const struct registry_model *model, const char *subject,
                              json_int_t number, bool counts_deleted);
// `kind` is "config" or "mode". The subject "" stands for the whole registry.
json_t *registry_setting_find(const struct registry_model *model, const char *kind,
                              const char *subject);
const char *registry_level_in_force(const struct registry_model *model, const char *subject);
const char *registry_mode_in_force(const struct registry_model *model, const char *subject);
bool registry_level_is_valid(const char *level);
bool registry_mode_is_valid(const char *mode);

// Returns a new list of the schema records that `schema` needs, each as [name, record] and after
// the records that it references, with `schema` last. Returns NULL if one is missing, or they are
// too many.
json_t *registry_sources_of(const struct registry_model *model, json_t *schema, struct rt_why *why);
// Returns an unused id. A cluster that is alone takes the next one. Otherwise the id is derived
// from the guid, within this cluster's share of the namespace's ids.
json_int_t registry_id_choose(const struct registry_model *model, const char *guid,
                              struct broker_cluster_place place);

#endif
