#include "broker/auth/user.h"

#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/names/user_input.h"
#include "runtime/json/json.h"
#include "runtime/utf8.h"

enum { TAG_BYTES_MAX = 255 };

static bool tags_are_valid(const json_t *tags) {
    for (size_t i = 0; i < json_array_size(tags); i++) {
        size_t size = json_string_length(json_array_get(tags, i));
        if (!size || size > TAG_BYTES_MAX) return false;
    }
    return !tags || (json_is_array(tags) && json_array_size(tags) <= BROKER_USER_TAGS_MAX);
}

static rt_err user_parse(struct rt_bytes name, const json_t *json, struct rt_arena *arena,
                         void **value, struct rt_why *why) {
    const json_t *password = json_object_get(json, "password"),
                 *superuser = json_object_get(json, "superuser"),
                 *tags = json_object_get(json, "tags");
    (void)name;
    if (password && !broker_password_hash(password).size)
        return rt_why_set(why, RT_EINVAL, "The password has no hash");
    if (superuser && !json_is_boolean(superuser))
        return rt_why_set(why, RT_EINVAL, "\"superuser\" is true or false");
    if (!tags_are_valid(tags))
        return rt_why_set(why, RT_EINVAL, "\"tags\" is a list of up to %d texts of 1 to %d bytes",
                          BROKER_USER_TAGS_MAX, TAG_BYTES_MAX);
    struct broker_user *user = *value = rt_arena_zero(arena, 1, sizeof(*user));
    size_t count = json_array_size(tags);
    const char **texts = count ? rt_arena_zero(arena, count, sizeof(*texts)) : NULL;
    for (size_t i = 0; i < count; i++)
        texts[i] = rt_arena_optional_text(arena, json_string_value(json_array_get(tags, i)));
    *user =
        (struct broker_user){broker_password_id(password), json_is_true(superuser), texts, count};
    return RT_OK;
}

const struct broker_table_form broker_user_form = {.parse = user_parse};

rt_err broker_user_find(const struct broker_tables *tables, struct rt_bytes name,
                        const struct broker_user **user, json_t **password) {
    const struct broker_entry *entry;
    struct rt_why why = {{0}};
    json_t *value = NULL;
    rt_err err = broker_tables_find(tables, BROKER_TABLE_USERS, RT_BYTES("", 0), name, &entry);
    *user = err ? NULL : entry->value;
    if (!password) return err;
    if (!err && rt_json_parse(entry->text, &value, &why)) err = RT_ECORRUPT;
    *password = json_incref(json_object_get(value, "password"));
    json_decref(value);
    return err;
}

bool broker_user_has_tag(const struct broker_user *user, const char *tag) {
    for (size_t i = 0; i < user->tag_count; i++) {
        if (strcmp(user->tags[i], tag) == 0) return true;
    }
    return false;
}

const char *broker_user_name_fault(struct rt_bytes name) {
    if (!name.size || name.size > BROKER_USER_NAME_BYTES_MAX ||
        rt_utf8_valid_size(name) != name.size)
        return "A user's name has 1 to 255 bytes of UTF-8";
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < ' ' || name.data[i] == 0x7f || name.data[i] == ':')
            return "A user's name has no colon and no control character";
    }
    if (broker_typed_name_check("", name, NULL))
        return "A user's name has no blank at its beginning or end, and no invisible character";
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("*")) ||
        rt_bytes_equal(name, RT_BYTES_LITERAL("ANONYMOUS")))
        return "In rules this name stands for other clients, so no user can have it";
    return NULL;
}
