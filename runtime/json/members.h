// Members of JSON objects. `object` may be NULL or another kind of value, which has no members.
#ifndef GEMINGA_RUNTIME_JSON_MEMBERS_H
#define GEMINGA_RUNTIME_JSON_MEMBERS_H

#include "runtime/json/json.h"

// Returns 0 if the member is no integer.
static inline json_int_t rt_json_integer_of(const json_t *object, const char *key) {
    return json_integer_value(json_object_get(object, key));
}

// Like rt_json_integer_of, for a count or a time, which is not negative.
static inline uint64_t rt_json_count_of(const json_t *object, const char *key) {
    return (uint64_t)rt_json_integer_of(object, key);
}

// Like rt_json_text_of, but returns NULL if the member is no string.
static inline const char *rt_json_string_of(const json_t *object, const char *key) {
    return json_string_value(json_object_get(object, key));
}

// Returns a member that is an object. If it is missing or none, an empty object takes its place.
// Returns NULL if the key is not UTF-8.
static inline json_t *rt_json_object_ensure(json_t *object, const char *key) {
    if (!json_is_object(json_object_get(object, key)))
        json_object_set_new(object, key, json_object());
    return json_object_get(object, key);
}

#endif
