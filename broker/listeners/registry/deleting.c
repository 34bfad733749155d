// Soft and permanent deletions, and the references that prevent them.
#include "broker/listeners/registry/operations.h"

static bool refers_to(const json_t *schema, const char *subject, json_int_t number) {
    json_t *reference;
    size_t i;
    json_array_foreach(json_object_get(schema, "references"), i, reference) {
        if (registry_has_text(reference, "subject", subject) &&
            (!number || registry_int(reference, "version") == number))
            return true;
    }
    return false;
}

// Returns the ids of the schemas that reference a version of the call's subject. If `number` is 0,
// references from other subjects to any version count.
static json_t *referrers_of(const struct registry_call *call, json_int_t number,
                            bool counts_deleted) {
    json_t *ids = json_array(), *record, *version;
    const char *key, *version_key;
    json_object_foreach(call->model->records, key, record) {
        if (!refers_to(record, call->subject, number)) continue;
        json_t *uses = registry_uses_of(call->model, registry_int(record, "id"));
        json_object_foreach(uses, version_key, version) {
            if ((registry_is_deleted(version) && !counts_deleted) ||
                (!number && registry_has_text(version, "subject", call->subject)))
                continue;
            json_array_append(ids, json_object_get(record, "id"));
            break;
        }
    }
    return ids;
}

void registry_get_referrers(struct registry_call *call) {
    const json_t *version = registry_version_get(call, true);
    if (version) registry_answer(call, referrers_of(call, registry_int(version, "version"), false));
}

// A permanent deletion also counts references from soft-deleted schemas: messages may still carry
// such a schema's id, and their readers need its references.
static bool may_delete(struct registry_call *call, json_int_t number, bool is_permanent) {
    json_t *ids = referrers_of(call, number, is_permanent);
    const json_int_t id = json_integer_value(json_array_get(ids, 0));
    json_decref(ids);
    if (!id) return registry_is_writable(call);
    registry_refuse(call, REGISTRY_IS_REFERENCED,
                    "One or more references exist to the schema, such as from the id %d", (int)id);
    return false;
}

// Adds the deletion of one version, or with `number` 0 of all. Returns their numbers.
static json_t *versions_delete(const struct registry_call *call, json_int_t number,
                               bool is_permanent, json_t *changes) {
    json_t *numbers = json_array(), *version;
    size_t i;
    json_array_foreach(json_object_get(call->model->subjects, call->subject), i, version) {
        if ((number && registry_int(version, "version") != number) ||
            registry_is_deleted(version) != is_permanent)
            continue;
        json_t *marked = is_permanent ? json_null() : json_copy(version);
        if (!is_permanent) json_object_set_new(marked, "deleted", json_true());
        json_object_set_new(changes, registry_key_of(version).text, marked);
        json_array_append(numbers, json_object_get(version, "version"));
    }
    return numbers;
}

void registry_delete_subject(struct registry_call *call) {
    static const char *const settings[] = {"config", "mode"};
    const bool is_permanent = registry_has_flag(call, "permanent");
    const bool is_live = registry_version_find(call->model, call->subject, -1, false);
    if (!registry_subject_exists(call, true)) return;
    if (is_permanent && is_live)
        return registry_refuse(
            call, REGISTRY_SUBJECT_IS_NOT_DELETED,
            "Subject '%s' was not deleted first before being permanently deleted", call->subject);
    if (!is_permanent && !is_live)
        return registry_refuse(
            call, REGISTRY_SUBJECT_IS_DELETED,
            "Subject '%s' was soft deleted. Set permanent=true to delete permanently",
            call->subject);
    if (!may_delete(call, 0, is_permanent)) return;
    json_t *changes = json_object();
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        const json_t *setting = registry_setting_find(call->model, settings[i], call->subject);
        if (setting) json_object_set_new(changes, registry_key_of(setting).text, json_null());
    }
    registry_commit(call, changes, versions_delete(call, 0, is_permanent, changes));
}

void registry_delete_version(struct registry_call *call) {
    const bool is_permanent = registry_has_flag(call, "permanent");
    const bool is_latest = strcmp(call->item, "latest") == 0 || strcmp(call->item, "-1") == 0;
    const json_t *version = registry_version_get(call, is_permanent || !is_latest);
    if (!version) return;
    const json_int_t number = registry_int(version, "version");
    const bool is_live = registry_version_find(call->model, call->subject, number, false);
    if (is_permanent && is_live)
        return registry_refuse(
            call, REGISTRY_VERSION_IS_NOT_DELETED,
            "Subject '%s' Version %d was not deleted first before being permanently deleted",
            call->subject, (int)number);
    if (!is_permanent && !is_live)
        return registry_refuse(
            call, REGISTRY_VERSION_IS_DELETED,
            "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently",
            call->subject, (int)number);
    if (!may_delete(call, number, is_permanent)) return;
    json_t *changes = json_object();
    json_decref(versions_delete(call, number, is_permanent, changes));
    registry_commit(call, changes, json_integer(number));
}
