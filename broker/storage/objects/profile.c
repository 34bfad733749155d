#include "broker/storage/objects/profile.h"

#include <string.h>

#include "broker/storage/objects/text.h"

#define BLANKS " \t\r"

static char *trim(char *text) {
    text += strspn(text, BLANKS);
    size_t size = strlen(text);
    while (size > 0 && strchr(BLANKS, text[size - 1])) text[--size] = '\0';
    return text;
}

// Strips a comment from a line. After other text, a comment must be preceded by a blank.
static char *comment_strip(char *line) {
    for (char *at = line; *at; at++) {
        if ((*at != '#' && *at != ';') || (at > line && !strchr(BLANKS, at[-1]))) continue;
        *at = '\0';
        break;
    }
    return trim(line);
}

static bool section_is(char *section, bool is_config, const char *name) {
    section[strcspn(section, "]")] = '\0';
    section = trim(section);
    if (!is_config || strcmp(section, "default") == 0) return strcmp(section, name) == 0;
    size_t word = strcspn(section, BLANKS);
    if (!rt_bytes_equal(RT_BYTES(section, word), RT_BYTES_LITERAL("profile"))) return false;
    section = trim(section + word);
    if (section[0] != '"') return strcmp(section, name) == 0;
    return rt_bytes_equal(RT_BYTES(section + 1, strcspn(section + 1, "\"")), rt_bytes_of(name));
}

static void setting_read(struct profile *profile, const char *name, const char *value) {
    static const char *const unsupported[] = {"credential_process", "sso_session", "sso_start_url",
                                              "login_session", "mfa_serial"};
    const struct {
        const char *name, **field;
    } fields[] = {{"aws_access_key_id", &profile->key_id},
                  {"aws_secret_access_key", &profile->secret},
                  {"aws_session_token", &profile->token},
                  {"role_arn", &profile->role},
                  {"role_session_name", &profile->role_session},
                  {"external_id", &profile->external_id},
                  {"source_profile", &profile->source_profile},
                  {"credential_source", &profile->credential_source},
                  {"web_identity_token_file", &profile->web_identity_file}};
    if (!value[0]) return;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (text_equal(name, fields[i].name)) *fields[i].field = value;
    }
    for (size_t i = 0; i < sizeof(unsupported) / sizeof(unsupported[0]); i++) {
        if (text_equal(name, unsupported[i])) profile->unsupported = unsupported[i];
    }
}

void profile_read(struct rt_bytes file, bool is_config, const char *name, struct rt_arena *arena,
                  struct profile *profile) {
    if (rt_bytes_starts_with(file, RT_BYTES_LITERAL("\xef\xbb\xbf"))) file = rt_bytes_skip(file, 3);
    char *text = rt_arena_text(arena, file), *rest = NULL;
    bool is_inside = false;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        line = comment_strip(line);
        char *mark = line + strcspn(line, "=:");
        if (line[0] == '[') {
            is_inside = section_is(line + 1, is_config, name);
            profile->exists |= is_inside;
        } else if (is_inside && *mark) {
            *mark = '\0';
            setting_read(profile, trim(line), trim(mark + 1));
        }
    }
}
