// Reads a member of an answer of the admin API.
#ifndef GEMINGA_CLI_SHARED_JSON_MEMBER_H
#define GEMINGA_CLI_SHARED_JSON_MEMBER_H

#include <jansson.h>

// Returns "" unless the member is a string.
static inline const char *cli_text_of(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

#endif
