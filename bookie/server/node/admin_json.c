#include "bookie/server/node/admin_json.h"

#include <string.h>

#include "runtime/json/json.h"

bool bookie_json_flags(struct rt_bytes body, struct bookie_json_flag *flags, size_t count) {
    json_t *object, *value;
    const char *name;
    bool is_valid = !rt_json_parse(body, &object, NULL) && (!object || json_is_object(object));
    json_object_foreach(object, name, value) {
        const char *text = rt_json_text_of(object, name);
        bool is_true = json_is_true(value) || strcmp(text, "true") == 0;
        if (!is_true && !json_is_false(value) && strcmp(text, "false") != 0) is_valid = false;
        for (size_t i = 0; i < count; i++) {
            if (strcmp(name, flags[i].name) != 0) continue;
            flags[i].is_given = true;
            flags[i].value = is_true;
        }
    }
    json_decref(object);
    return is_valid;
}

bool bookie_json_only_number(struct rt_bytes body, const char *name, int32_t *value) {
    json_t *object;
    json_int_t number = -1;
    bool is_valid = !rt_json_parse(body, &object, NULL) &&
                    json_unpack(object, "{s:I!}", name, &number) == 0 && number >= 0 &&
                    number <= INT32_MAX;
    json_decref(object);
    if (is_valid) *value = (int32_t)number;
    return is_valid;
}
