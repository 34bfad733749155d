// The operations whose body has a schema, the candidate: registering it, looking it up, and testing
// its compatibility. The candidate is the last of the call's sources.
#include "broker/listeners/registry/matching.h"
#include "broker/listeners/registry/operations.h"

// THE CANDIDATE

static bool is_empty(const json_t *value) {
    const char *name;
    json_t *member;
    json_object_foreach((json_t *)value, name, member) {
        if (!is_empty(member)) return false;
    }
    return !value || json_is_null(value) || json_is_object(value) ||
           (json_is_array(value) && !json_array_size(value));
}

static rt_err reference_add(struct registry_call *call, json_t *candidate, const json_t *given,
                            struct rt_why *why) {
    struct rt_bytes qualified = rt_bytes_of(rt_json_text_of(given, "subject"));
    rt_bytes_strip(&qualified, ":.:");
    const char *name = rt_json_text_of(given, "name"), *subject = (const char *)qualified.data;
    const json_int_t number = registry_int(given, "version");
    json_t *version = registry_version_find(call->model, subject, number, number != -1);
    if (!*name || strlen(name) > REGISTRY_SUBJECT_BYTES_MAX)
        return rt_why_set(why, RT_EINVAL, "A reference needs a name of up to %d bytes",
                          REGISTRY_SUBJECT_BYTES_MAX);
    if (!version)
        return rt_why_set(why, RT_EINVAL,
                          "No schema reference found for subject \"%.300s\" and version %d",
                          subject, (int)number);
    if (!registry_has_text(registry_schema_of(call->model, version), "type",
                           rt_json_text_of(candidate, "type")))
        return rt_why_set(why, RT_EINVAL, "The reference \"%.300s\" has another schemaType", name);
    json_array_append_new(json_object_get(candidate, "references"),
                          json_pack("{s:s, s:s, s:I, s:I, s:s}", "name", name, "subject", subject,
                                    "version", registry_int(version, "version"), "id",
                                    registry_int(version, "id"), "guid",
                                    rt_json_text_of(version, "guid")));
    return RT_OK;
}

static rt_err candidate_read(struct registry_call *call, struct rt_why *why) {
    static const char *const unsupported[] = {"metadata", "ruleSet", "schemaTagsToAdd",
                                              "schemaTagsToRemove"};
    const json_t *references = json_object_get(call->body, "references");
    const char *type = rt_json_text_of(call->body, "schemaType");
    const struct registry_format *format = *type ? registry_format_named(type) : &registry_avro;
    if (!format) return rt_why_set(why, RT_EINVAL, "schemaType must be AVRO, JSON or PROTOBUF");
    for (size_t i = 0; i < sizeof(unsupported) / sizeof(unsupported[0]); i++) {
        if (!is_empty(json_object_get(call->body, unsupported[i])))
            return rt_why_set(why, RT_EINVAL, "\"%s\" is not supported", unsupported[i]);
    }
    if (!json_is_string(json_object_get(call->body, "schema")))
        return rt_why_set(why, RT_EINVAL, "\"schema\" must be a string");
    if (json_array_size(references) >= REGISTRY_SOURCES_MAX ||
        (!json_is_array(references) && !is_empty(references)))
        return rt_why_set(why, RT_EINVAL, "\"references\" must be a list of up to %d",
                          REGISTRY_SOURCES_MAX - 1);
    json_t *candidate = json_pack("{s:s, s:s, s:[], s:O}", "kind", "schema", "type", format->name,
                                  "references", "schema", json_object_get(call->body, "schema"));
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < json_array_size(references); i++)
        err = reference_add(call, candidate, json_array_get(references, i), why);
    if (!err) call->sources = registry_sources_of(call->model, candidate, why);
    json_decref(candidate);
    return call->sources ? RT_OK : RT_EINVAL;
}

static void candidate_parse(struct registry_call *call) {
    json_t *candidate = registry_candidate_of(call);
    struct rt_buf text = {0};
    call->err = registry_sources_load(call->sources, &call->schema, &call->why);
    if (call->err) return;
    registry_text_compact(call->schema.format, rt_bytes_of(rt_json_text_of(candidate, "schema")),
                          &text);
    json_object_set_new(candidate, "schema", rt_json_text(rt_buf_bytes(&text)));
    registry_candidate_set_guid_and_digest(call);
    rt_buf_fini(&text);
}

// Returns false after refusing the call.
static bool candidate_is_valid(struct registry_call *call) {
    if (!call->err) return true;
    registry_refuse(call, REGISTRY_INVALID_SCHEMA, "Invalid schema: %s", call->why.text);
    return false;
}

static void candidate_load(struct registry_call *call, registry_step *then) {
    call->err = candidate_read(call, &call->why);
    if (candidate_is_valid(call)) registry_work_submit(call, candidate_parse, then);
}

static void on_parsed_for_lookup(struct registry_call *call) {
    const struct registry_search search = {.counts_deleted = registry_has_flag(call, "deleted"),
                                           .is_lookup = true};
    const json_t *version = NULL;
    if (!candidate_is_valid(call) ||
        !registry_version_match(call, search, on_parsed_for_lookup, &version))
        return;
    if (!version) return registry_refuse(call, REGISTRY_NO_SCHEMA, "Schema not found");
    registry_version_answer(call, version);
}

// Repairs a Protobuf text from Java's client if it does not parse. Registrations skip this, because
// the client may have altered the defaults too.
static void candidate_parse_with_repair(struct registry_call *call) {
    json_t *candidate = registry_candidate_of(call);
    struct rt_buf text = {0};
    candidate_parse(call);
    if (!call->err || !registry_has_text(candidate, "type", registry_protobuf.name)) return;
    registry_schema_fini(&call->schema);
    registry_protobuf_quote_bytes_defaults(rt_bytes_of(rt_json_text_of(candidate, "schema")),
                                           &text);
    json_object_set_new(candidate, "schema", rt_json_text(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
    call->is_repaired = true;
    candidate_parse(call);
}

void registry_look_up(struct registry_call *call) {
    if (!registry_subject_exists(call, registry_has_flag(call, "deleted"))) return;
    call->err = candidate_read(call, &call->why);
    if (!candidate_is_valid(call)) return;
    registry_work_submit(call, call->is_of_java ? candidate_parse_with_repair : candidate_parse,
                         on_parsed_for_lookup);
}

// COMPATIBILITY. `pending` has the versions to compare with, taken from the end. Each job compares
// with one version, whose sources are in `answer`. So a deadline can end a long series, and other
// calls can run in between.

static json_t *version_being_compared(const struct registry_call *call) {
    return json_array_get(call->pending, json_array_size(call->pending) - 1);
}

static void earlier_version_compare(struct registry_call *call) {
    if (!call->schema.format)
        call->err = registry_sources_load(call->sources, &call->schema, &call->why);
    if (call->err) return;
    const struct registry_format *format = call->schema.format;
    const int number = (int)registry_int(version_being_compared(call), "version");
    struct registry_schema earlier;
    rt_err err = registry_sources_load(call->answer, &earlier, &call->why);
    if (err) {
        rt_why_prepend(&call->why, err, "Version %d cannot be read", number);
    } else if (earlier.format != format) {
        err = rt_why_set(&call->why, RT_EUNSUPPORTED, "Version %d has the schemaType %s", number,
                         earlier.format->name);
    } else {
        if (!strstr(call->level, "FORWARD"))
            err = format->can_read(&call->schema, &earlier, &call->why);
        if (err)
            rt_why_prepend(&call->why, err, "The new schema cannot read data of version %d",
                           number);
        else if (!strstr(call->level, "BACKWARD") &&
                 (err = format->can_read(&earlier, &call->schema, &call->why)))
            rt_why_prepend(&call->why, err, "Version %d cannot read data of the new schema",
                           number);
    }
    registry_schema_fini(&earlier);
    call->err = err;
}

// If `only` is NULL, compares with the versions that the compatibility level asks for.
static void comparisons_plan(struct registry_call *call, json_t *only) {
    const char *level = registry_level_in_force(call->model, call->subject);
    const json_t *latest = registry_version_find(call->model, call->subject, -1, false);
    json_t *version;
    size_t i;
    call->level = rt_arena_text(&call->arena, rt_bytes_of(level));
    call->pending = json_array();
    if (strcmp(level, "NONE") == 0) return;
    if (only) json_array_append(call->pending, only);
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        const bool is_latest = registry_int(version, "version") == registry_int(latest, "version");
        if (!only && !registry_is_deleted(version) && (is_latest || strstr(level, "TRANSITIVE")))
            json_array_append(call->pending, version);
    }
}

// Returns true if the comparisons have ended, and `err` has their result. Otherwise the step has
// ended, and `again` is the next one.
static bool comparisons_continue(struct registry_call *call, registry_step *again) {
    if (call->answer) json_array_remove(call->pending, json_array_size(call->pending) - 1);
    json_decref(call->answer);
    call->answer = NULL;
    if (call->err || !json_array_size(call->pending)) return true;
    json_t *sources = registry_sources_get(call, version_being_compared(call));
    if (!sources) return false;
    call->answer = sources;
    registry_work_submit(call, earlier_version_compare, again);
    return false;
}

static void compatibility_test_continue(struct registry_call *call) {
    if (!comparisons_continue(call, compatibility_test_continue)) return;
    json_t *answer = json_pack("{s:b}", "is_compatible", !call->err);
    if (registry_has_flag(call, "verbose"))
        json_object_set_new(answer, "messages",
                            call->err ? json_pack("[o]", rt_json_text(rt_bytes_of(call->why.text)))
                                      : json_array());
    registry_answer(call, answer);
}

static void on_parsed_for_test(struct registry_call *call) {
    json_int_t number = -1;
    if (!candidate_is_valid(call) || (*call->item && !registry_number_read(call, &number))) return;
    json_t *only =
        *call->item ? registry_version_find(call->model, call->subject, number, false) : NULL;
    if (!only && number != -1)
        return registry_refuse(call, REGISTRY_NO_VERSION, "Version %s not found.", call->item);
    comparisons_plan(call, only);
    compatibility_test_continue(call);
}

void registry_test_candidate(struct registry_call *call) {
    candidate_load(call, on_parsed_for_test);
}

// REGISTERING

static json_t *registration_json(const json_t *version) {
    return json_pack("{s:I, s:O}", "id", registry_int(version, "id"), "guid",
                     json_object_get(version, "guid"));
}

static json_int_t next_number(const struct registry_call *call) {
    return registry_int(registry_version_find(call->model, call->subject, -1, true), "version") + 1;
}

static void version_store(struct registry_call *call, json_int_t id, json_int_t number) {
    json_t *candidate = registry_candidate_of(call);
    if (number > INT32_MAX || json_array_size(json_object_get(
                                  call->model->subjects, call->subject)) >= REGISTRY_VERSIONS_MAX)
        return registry_refuse(call, REGISTRY_NOT_PERMITTED,
                               "A subject has at most %d versions: delete some permanently",
                               REGISTRY_VERSIONS_MAX);
    const json_t *known = registry_schema_by_id(call->model, id);
    json_t *changes = json_object();
    json_t *version = json_pack("{s:s, s:s, s:I, s:I, s:O}", "kind", "version", "subject",
                                call->subject, "version", number, "id", id, "guid",
                                json_object_get(known ? known : candidate, "guid"));
    // Adds the schema before the version, since other brokers see the changes in this order.
    json_object_set_new(candidate, "id", json_integer(id));
    if (!known) registry_change_add(changes, json_incref(candidate));
    registry_change_add(changes, version);
    registry_commit(call, changes, registration_json(version));
}

static void import_mode_register(struct registry_call *call, json_int_t id, json_int_t number) {
    const json_t *owner = registry_schema_by_id(call->model, id);
    const json_t *taken = registry_version_find(call->model, call->subject, number, true);
    if (owner && !json_equal(json_object_get(owner, "guid"),
                             json_object_get(registry_candidate_of(call), "guid")))
        return registry_refuse(call, REGISTRY_NOT_PERMITTED,
                               "Overwrite new schema with id %d is not permitted.", (int)id);
    if (taken && registry_int(taken, "id") != id)
        return registry_refuse(call, REGISTRY_NOT_PERMITTED, "Version %d has the id %d already",
                               (int)number, (int)registry_int(taken, "id"));
    if (!taken) return version_store(call, id, number ? number : next_number(call));
    if (!registry_is_deleted(taken)) return registry_answer(call, registration_json(taken));
    json_t *changes = json_object(), *revived = json_copy((json_t *)taken);
    json_object_del(revived, "deleted");
    registry_change_add(changes, revived);
    registry_commit(call, changes, registration_json(revived));
}

static void registration_continue(struct registry_call *call) {
    if (!comparisons_continue(call, registration_continue)) return;
    if (call->err)
        return registry_refuse(call, REGISTRY_INCOMPATIBLE,
                               "Schema being registered is incompatible with an earlier schema for "
                               "subject \"%s\", details: [%s; the compatibility level is %s]",
                               call->subject, call->why.text, call->level);
    const char *guid = rt_json_text_of(registry_candidate_of(call), "guid");
    const json_t *known = registry_schema_by_guid(call->model, guid);
    if (!known)
        known = registry_schema_by_digest(call->model,
                                          rt_json_text_of(registry_candidate_of(call), "digest"));
    version_store(call,
                  known ? registry_int(known, "id")
                        : registry_id_choose(call->model, guid, call->store->place),
                  next_number(call));
}

static const char *deleted_reference_find(const struct registry_call *call) {
    json_t *reference;
    size_t i;
    json_array_foreach(json_object_get(registry_candidate_of(call), "references"), i, reference) {
        if (!registry_version_find(call->model, rt_json_text_of(reference, "subject"),
                                   registry_int(reference, "version"), false))
            return rt_json_text_of(reference, "name");
    }
    return NULL;
}

static json_int_t given_number(const struct registry_call *call, const char *member) {
    const json_int_t number = registry_int(call->body, member);
    return number > 0 ? number : 0;  // clients send -1 or 0 for none
}

static void on_parsed_for_registration(struct registry_call *call) {
    const json_int_t id = given_number(call, "id"), number = given_number(call, "version");
    const bool imports = strcmp(registry_mode_in_force(call->model, call->subject), "IMPORT") == 0;
    const json_t *equal = NULL;
    if (!candidate_is_valid(call) || !registry_version_match(call, (struct registry_search){0},
                                                             on_parsed_for_registration, &equal))
        return;
    const char *deleted = deleted_reference_find(call);
    if (equal && (!id || id == registry_int(equal, "id")) &&
        (!number || number == registry_int(equal, "version")))
        return registry_answer(call, registration_json(equal));
    if (!registry_is_writable(call)) return;
    if (json_string_length(json_object_get(call->body, "schema")) > REGISTRY_SCHEMA_BYTES_MAX)
        return registry_refuse(call, REGISTRY_INVALID_SCHEMA,
                               "Invalid schema: The schema is larger than %d bytes",
                               REGISTRY_SCHEMA_BYTES_MAX);
    if (id > INT32_MAX || number > INT32_MAX)
        return registry_refuse(call, REGISTRY_INVALID_SCHEMA, "Ids and versions end at 2147483647");
    if (imports != (id != 0))
        return registry_refuse(call, REGISTRY_NOT_PERMITTED, "Subject %s is not in %s mode",
                               call->subject, imports ? "read-write" : "import");
    if (imports) return import_mode_register(call, id, number);
    if (number && number != next_number(call))
        return registry_refuse(call, REGISTRY_INVALID_SCHEMA,
                               "Version is not one more than previous version");
    if (deleted)
        return registry_refuse(call, REGISTRY_INVALID_SCHEMA,
                               "Invalid schema: the reference \"%s\" is deleted", deleted);
    comparisons_plan(call, NULL);
    registration_continue(call);
}

void registry_register(struct registry_call *call) {
    candidate_load(call, on_parsed_for_registration);
}
