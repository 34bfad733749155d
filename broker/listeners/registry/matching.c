#include "broker/listeners/registry/matching.h"

#include <assert.h>

#include "runtime/digest/sha256.h"
#include "runtime/json/sorted.h"

// DIGESTS

// Returns a digest in the form of a UUID, or "" for an empty text.
static json_t *digest_of(const struct rt_buf *text) {
    enum { GUID_BYTES = 16 };
    uint8_t digest[RT_SHA256_SIZE];
    struct rt_buf letters = {0};
    if (!text->size) return json_string("");
    rt_sha256_of(rt_buf_bytes(text), digest);
    for (size_t i = 0; i < GUID_BYTES; i++)
        rt_buf_print(&letters, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", digest[i]);
    json_t *result = rt_json_text(rt_buf_bytes(&letters));
    rt_buf_fini(&letters);
    return result;
}

static json_t *reference_describe(const json_t *reference) {
    return json_pack("[s s I s]", rt_json_text_of(reference, "name"),
                     rt_json_text_of(reference, "subject"), registry_int(reference, "version"),
                     rt_json_text_of(reference, "guid"));
}

// Equal schemas have the same guid in all clusters, whatever their ids are.
static json_t *guid_compute(const json_t *record, const struct registry_schema *schema) {
    struct rt_buf text = {0};
    json_t *head = json_pack("[s]", schema->format->name), *reference;
    size_t i;
    assert(!json_object_get(record, "id"));  // a stored schema may have no identity
    json_array_foreach(json_object_get(record, "references"), i, reference)
        json_array_append_new(head, reference_describe(reference));
    rt_json_print(head, &text);
    json_decref(head);
    rt_buf_append(&text, rt_buf_bytes(&schema->identity));
    json_t *guid = digest_of(&text);
    rt_buf_fini(&text);
    return guid;
}

// The indexes in a meaning's list of digests. The details come last.
enum { PART_CORE, PART_REFERENCES, PART_DETAILS };

static json_t *meaning_digests_build(const json_t *record, const struct registry_schema *schema) {
    struct registry_meaning meaning = {0};
    struct rt_buf text = {0};
    json_t *references = json_object(), *reference;
    size_t i;
    json_array_foreach(json_object_get(record, "references"), i, reference) {
        const char *name = rt_json_text_of(reference, "name");
        json_t *description = reference_describe(reference);
        json_array_extend(description, json_object_get(references, name));  // a name may repeat
        json_object_set_new(references, name, description);
    }
    if (json_object_size(references)) rt_json_print_sorted(references, &text);
    schema->format->describe(schema, &meaning);
    rt_buf_print(&meaning.core, " %s", schema->format->name);
    json_t *parts = json_pack("[o o]", digest_of(&meaning.core), digest_of(&text));
    for (i = 0; i < REGISTRY_DETAILS; i++)
        json_array_append_new(parts, digest_of(&meaning.details[i]));
    registry_meaning_fini(&meaning);
    json_decref(references);
    rt_buf_fini(&text);
    return parts;
}

void registry_candidate_set_guid_and_digest(struct registry_call *call) {
    json_t *candidate = registry_candidate_of(call);
    struct rt_buf text = {0};
    call->meaning = meaning_digests_build(candidate, &call->schema);
    rt_json_print(call->meaning, &text);
    json_object_set_new(candidate, "guid", guid_compute(candidate, &call->schema));
    json_object_set_new(candidate, "digest", digest_of(&text));
    rt_buf_fini(&text);
}

// COMPUTING MEANINGS. Each job parses one stored schema, whose sources are in `answer`. It sets
// `pending` to the schema's meaning, followed by the meaning as Java's client reads it, if that
// differs.

static const json_t *stored_schema_being_described(const struct registry_call *call) {
    return json_array_get(json_array_get(call->answer, json_array_size(call->answer) - 1), 1);
}

// Returns a copy of the sources in `answer` whose last one has this text.
static json_t *sources_with_text(const struct registry_call *call, const struct rt_buf *text) {
    json_t *sources = json_copy(call->answer),
           *record = json_copy((json_t *)stored_schema_being_described(call));
    const size_t last = json_array_size(sources) - 1;
    json_t *source = json_copy(json_array_get(sources, last));
    json_object_set_new(record, "schema", rt_json_text(rt_buf_bytes(text)));
    json_array_set_new(source, 1, record);
    json_array_set_new(sources, last, source);
    return sources;
}

static void misread_escapes_meaning_add(struct registry_call *call,
                                        const struct registry_schema *stored) {
    struct rt_bytes served =
        rt_bytes_of(rt_json_text_of(stored_schema_being_described(call), "schema"));
    struct rt_buf rendered = {0}, text = {0};
    if (registry_protobuf_is_serialized(served)) {
        registry_protobuf_render(stored, false, &rendered);
        served = rt_buf_bytes(&rendered);
    }
    registry_protobuf_escapes_misread(served, &text);
    if (!rt_bytes_equal(served, rt_buf_bytes(&text))) {
        struct registry_schema misread;
        json_t *sources = sources_with_text(call, &text);
        if (!registry_sources_load(sources, &misread, &call->why))
            json_array_append_new(
                call->pending,
                meaning_digests_build(stored_schema_being_described(call), &misread));
        registry_schema_fini(&misread);
        json_decref(sources);
    }
    rt_buf_fini(&rendered);
    rt_buf_fini(&text);
}

// A stored schema that this release cannot parse matches nothing: it cannot be a spelling of a
// valid candidate.
static void stored_schema_meanings_build(struct registry_call *call) {
    struct registry_schema stored;
    const rt_err err = registry_sources_load(call->answer, &stored, &call->why);
    call->pending = json_array();
    if (!err)
        json_array_append_new(call->pending,
                              meaning_digests_build(stored_schema_being_described(call), &stored));
    if (!err && stored.format == &registry_protobuf) misread_escapes_meaning_add(call, &stored);
    registry_schema_fini(&stored);
}

static void schema_meanings_cache(struct registry_call *call) {
    const json_t *record = stored_schema_being_described(call);
    json_object_set_new(call->model->meanings, rt_json_text_of(record, "guid"), call->pending);
    json_decref(call->answer);
    call->answer = call->pending = NULL;
}

static const json_t *cached_meanings_of(const struct registry_call *call, const json_t *version) {
    return json_object_get(call->model->meanings, rt_json_text_of(version, "guid"));
}

// Returns true if the meanings of all relevant versions are known. Otherwise it has ended the step.
static bool version_meanings_ensure(struct registry_call *call, bool counts_deleted,
                                    registry_step *again) {
    json_t *version;
    size_t i;
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        if ((registry_is_deleted(version) && !counts_deleted) || cached_meanings_of(call, version))
            continue;
        json_t *sources = registry_sources_get(call, version);
        if (!sources) return false;
        call->answer = sources;
        registry_work_submit(call, stored_schema_meanings_build, again);
        return false;
    }
    return true;
}

// MATCHING

// As in Confluent's registry, a schema without references matches an equal one that has them.
enum match { SAME_GUID, SAME_MEANING, LACKS_REFERENCES, LACKS_OPTIONS, LACKS_INDEXES, MISREAD };

static enum match match_level_lacking_part(size_t part) {
    if (part == PART_REFERENCES) return LACKS_REFERENCES;
    return part == PART_DETAILS + REGISTRY_DETAIL_INDEXES ? LACKS_INDEXES : LACKS_OPTIONS;
}

// Java's client moves maps when it prints a text, and omits them from the indexes by which records
// name their message. Other clients use the indexes of the schema as they send it. So the same text
// can mean two schemas, and only the User-Agent tells which.
static enum match loosest_match(const struct registry_call *call, struct registry_search search) {
    const char *text = rt_json_text_of(registry_candidate_of(call), "schema");
    if (!search.is_lookup) return LACKS_REFERENCES;
    const bool moves_maps = call->is_of_java && !registry_protobuf_is_serialized(rt_bytes_of(text));
    return moves_maps ? MISREAD : LACKS_OPTIONS;
}

static bool version_matches(const struct registry_call *call, const json_t *version,
                            enum match match) {
    if (match == SAME_GUID)
        return registry_has_text(version, "guid",
                                 rt_json_text_of(registry_candidate_of(call), "guid"));
    const json_t *stored = json_array_get(cached_meanings_of(call, version), match == MISREAD);
    json_t *part;
    size_t i;
    json_array_foreach(call->meaning, i, part) {
        const bool may_lack = match >= match_level_lacking_part(i);
        if (!json_equal(part, json_array_get(stored, i)) && (json_string_length(part) || !may_lack))
            return false;
    }
    return true;
}

// Returns the latest version that matches, preferably a live one.
static const json_t *version_find(const struct registry_call *call, bool counts_deleted,
                                  enum match match) {
    json_t *version, *found = NULL;
    size_t i;
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        const bool may_replace = counts_deleted && (!found || registry_is_deleted(found));
        if ((!registry_is_deleted(version) || may_replace) && version_matches(call, version, match))
            found = version;
    }
    return found;
}

static const json_t *core_digest_of(const struct registry_call *call, const json_t *version) {
    return json_array_get(json_array_get(cached_meanings_of(call, version), 0), PART_CORE);
}

// Whether the candidate also equals the Java client's printed form of a version that differs from
// `found`.
static bool is_ambiguous(const struct registry_call *call, bool counts_deleted,
                         const json_t *found) {
    json_t *version;
    size_t i;
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        if ((!registry_is_deleted(version) || counts_deleted) &&
            version_matches(call, version, MISREAD) &&
            !json_equal(core_digest_of(call, version), core_digest_of(call, found)))
            return true;
    }
    return false;
}

bool registry_version_match(struct registry_call *call, struct registry_search search,
                            registry_step *again, const json_t **version) {
    if (call->answer) schema_meanings_cache(call);
    *version = version_find(call, search.counts_deleted, SAME_GUID);
    if (*version && !call->is_repaired) return true;
    if (!version_meanings_ensure(call, search.counts_deleted, again)) return false;
    const enum match last = loosest_match(call, search);
    enum match match = SAME_GUID;
    while (!*version && match < last) *version = version_find(call, search.counts_deleted, ++match);
    const bool is_guess = call->is_repaired || match == MISREAD;
    if (*version && is_guess && is_ambiguous(call, search.counts_deleted, *version))
        *version = NULL;
    return true;
}
