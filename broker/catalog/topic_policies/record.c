#include "broker/catalog/topic_policies/record.h"

#include <string.h>

#include "broker/catalog/topic_policies/event.h"
#include "runtime/json/members.h"

static const char mark[] = "movedAtVersion", noted[] = "movingPolicies";

json_t *topic_policies_parse(struct rt_bytes record) {
    json_t *policies = nullptr;
    if (rt_json_parse(record, &policies, nullptr)) return nullptr;
    if (!policies) return json_object();  // an empty record
    if (json_is_object(policies)) return policies;
    json_decref(policies);
    return nullptr;
}

bool topic_policies_were_moved(struct rt_bytes record, int32_t version) {
    json_t *policies = NULL;
    if (rt_json_parse(record, &policies, NULL)) return false;
    const json_t *moved = json_object_get(policies, mark);
    bool is_moved = json_is_integer(moved) && json_integer_value(moved) == version;
    json_decref(policies);
    return is_moved;
}

void topic_policies_clear(json_t *record) {
    json_t *names = json_incref(json_object_get(record, noted));
    json_object_clear(record);
    if (names) json_object_set_new(record, noted, names);
}

void topic_policies_mark_moved(json_t *record, int32_t version) {
    json_object_del(record, noted);
    json_object_set_new(record, mark, json_integer(version + 1));
}

// A RECORD AND AN EVENT of the same topic

static bool is_policy(const char *name) {
    return strcmp(name, mark) != 0 && strcmp(name, noted) != 0;
}

// Takes the reference to `name`.
static void name_add(json_t *names, json_t *name) {
    if (!rt_json_has_text(names, json_string_value(name))) json_array_append(names, name);
    json_decref(name);
}

bool topic_policies_note(json_t *record, const json_t *policies) {
    json_t *names = json_object_get(record, noted), *value, *item;
    const char *name, *key;
    const size_t before = json_array_size(names);
    names = json_is_array(names) ? json_incref(names) : json_array();
    json_object_foreach((json_t *)policies, name, value) {
        if (topic_policies_is_map(name)) {
            json_object_foreach(value, key, item) name_add(names, json_sprintf("%s/%s", name, key));
        } else if (is_policy(name)) {
            name_add(names, json_string(name));
        }
    }
    const bool has_new = json_array_size(names) > before;
    if (has_new) json_object_set(record, noted, names);
    json_decref(names);
    return has_new;
}

static void policy_remove(json_t *policies, const char *name) {
    const char *slash = strchr(name, '/');
    if (slash)
        json_object_del(json_object_getn(policies, name, (size_t)(slash - name)), slash + 1);
    else
        json_object_del(policies, name);
}

void topic_policies_overlay(json_t *policies, const json_t *record) {
    const char *name;
    json_t *value;
    size_t i;
    if (json_object_get(record, mark)) json_object_clear(policies);
    json_array_foreach(json_object_get(record, noted), i, value) {
        if (json_is_string(value)) policy_remove(policies, json_string_value(value));
    }
    json_object_foreach((json_t *)record, name, value) {
        if (topic_policies_is_map(name))
            json_object_update(rt_json_object_ensure(policies, name), value);
        else if (is_policy(name))
            json_object_set(policies, name, value);
    }
}

void topic_policies_absorb(json_t *record, const json_t *event) {
    json_t *all = json_deep_copy(event);
    topic_policies_overlay(all, record);
    json_object_update(record, all);
    json_decref(all);
    (void)topic_policies_note(record, event);
}
