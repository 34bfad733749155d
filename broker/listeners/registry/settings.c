// The compatibility level and the mode, of a subject or of the whole registry.
#include "broker/listeners/registry/operations.h"

// Returns false after refusing the call.
static bool has_setting(struct registry_call *call, const char *kind, enum registry_error code,
                        bool may_inherit) {
    if (!*call->subject || may_inherit || registry_setting_find(call->model, kind, call->subject))
        return true;
    registry_refuse(call, code, "Subject '%s' does not have a subject-level %s", call->subject,
                    kind);
    return false;
}

static json_t *setting_new(const struct registry_call *call, const char *kind) {
    json_t *former = registry_setting_find(call->model, kind, call->subject);
    return former ? json_copy(former)
                  : json_pack("{s:s, s:s}", "kind", kind, "subject", call->subject);
}

static void setting_store(struct registry_call *call, json_t *record, json_t *answer) {
    json_t *changes = json_object();
    registry_change_add(changes, record);
    registry_commit(call, changes, answer);
}

static void setting_delete(struct registry_call *call, const char *kind, json_t *answer) {
    const json_t *record = registry_setting_find(call->model, kind, call->subject);
    if (!record) return registry_answer(call, answer);
    registry_commit(call, json_pack("{s:n}", registry_key_of(record).text), answer);
}

// Returns a member of the body in upper case.
static const char *word_read(struct registry_call *call, const char *member) {
    char *word = rt_arena_print(&call->arena, "%.40s", rt_json_text_of(call->body, member));
    for (char *at = word; *at; at++) {
        if (*at >= 'a' && *at <= 'z') *at = (char)(*at - 'a' + 'A');
    }
    return word;
}

// CONFIG

static json_t *config_json(const struct registry_call *call) {
    const json_t *record = registry_setting_find(call->model, "config", call->subject);
    return json_pack("{s:s, s:O*}", "compatibilityLevel",
                     registry_level_in_force(call->model, call->subject), "normalize",
                     json_object_get(record, "normalize"));
}

void registry_get_config(struct registry_call *call) {
    if (has_setting(call, "config", REGISTRY_NO_CONFIG, registry_has_flag(call, "defaultToGlobal")))
        registry_answer(call, config_json(call));
}

void registry_put_config(struct registry_call *call) {
    const char *level = word_read(call, "compatibility"), *name;
    json_t *normalize = json_object_get(call->body, "normalize"), *value;
    if (!*level) level = word_read(call, "compatibilityLevel");
    json_object_foreach(call->body, name, value) {
        const bool is_known = strcmp(name, "compatibility") == 0 ||
                              strcmp(name, "compatibilityLevel") == 0 ||
                              strcmp(name, "normalize") == 0;
        const bool is_empty = json_is_string(value) && !json_string_length(value);
        if (!is_known && !is_empty && !json_is_null(value) && !json_is_false(value))
            return registry_refuse(call, REGISTRY_UNPROCESSABLE, "\"%.100s\" is not supported",
                                   name);
    }
    if (*level ? !registry_level_is_valid(level) : !json_is_boolean(normalize))
        return registry_refuse(call, REGISTRY_INVALID_LEVEL,
                               "Invalid compatibility level. Valid values are NONE, BACKWARD, "
                               "FORWARD and FULL, and the last three with _TRANSITIVE");
    if (!registry_is_writable(call)) return;
    json_t *record = setting_new(call, "config");
    if (!json_is_boolean(normalize)) normalize = NULL;
    if (*level) json_object_set_new(record, "compatibilityLevel", json_string(level));
    if (normalize) json_object_set(record, "normalize", normalize);
    setting_store(
        call, record,
        json_pack("{s:s*, s:O*}", "compatibility", *level ? level : NULL, "normalize", normalize));
}

void registry_delete_config(struct registry_call *call) {
    if (has_setting(call, "config", REGISTRY_NO_SUBJECT, false) && registry_is_writable(call))
        setting_delete(call, "config", config_json(call));
}

// MODE

static json_t *mode_json(const struct registry_call *call) {
    return json_pack("{s:s}", "mode", registry_mode_in_force(call->model, call->subject));
}

void registry_get_mode(struct registry_call *call) {
    if (has_setting(call, "mode", REGISTRY_NO_MODE, registry_has_flag(call, "defaultToGlobal")))
        registry_answer(call, mode_json(call));
}

static bool has_live_versions(const struct registry_call *call) {
    json_t *subjects = call->model->subjects;
    if (*call->subject) return registry_version_find(call->model, call->subject, -1, false) != NULL;
    for (void *at = json_object_iter(subjects); at; at = json_object_iter_next(subjects, at)) {
        if (registry_version_find(call->model, json_object_iter_key(at), -1, false)) return true;
    }
    return false;
}

void registry_put_mode(struct registry_call *call) {
    const char *mode = word_read(call, "mode");
    if (!registry_mode_is_valid(mode))
        return registry_refuse(
            call, REGISTRY_INVALID_MODE,
            "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT");
    if (strcmp(mode, "IMPORT") == 0 && !registry_has_flag(call, "force") &&
        has_live_versions(call) &&
        strcmp(registry_mode_in_force(call->model, call->subject), mode) != 0)
        return registry_refuse(call, REGISTRY_NOT_PERMITTED,
                               "Cannot import since found existing subjects; set force=true");
    json_t *record = setting_new(call, "mode");
    json_object_set_new(record, "mode", json_string(mode));
    setting_store(call, record, json_pack("{s:s}", "mode", mode));
}

void registry_delete_mode(struct registry_call *call) {
    if (has_setting(call, "mode", REGISTRY_NO_SUBJECT, false))
        setting_delete(call, "mode", mode_json(call));
}
