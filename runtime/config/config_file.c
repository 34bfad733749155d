// Reads options from the configuration file.
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_internal.h"
#include "runtime/log.h"
#include "runtime/mem.h"
#include "runtime/text_file.h"

enum { FILE_SIZE_MAX = 4 << 20, WHERE_SIZE = 512 };

rt_err rt_config_read_file(const char *path, struct rt_buf *text, struct rt_why *why) {
    return rt_text_file_read(path, FILE_SIZE_MAX, text, why);
}

bool rt_config_refuse_near_miss(struct rt_config_loading *loading, const char *key,
                                const char *value, const char *where) {
    struct rt_why why = {{0}};
    if (!value[0] || (!rt_config_has_capacity(loading->report) && loading->report->errors))
        return false;
    if (!rt_config_is_near_miss(loading->table, key, &why)) return false;
    rt_config_report_add(loading->report, CONFIG_ERROR, where, "%.80s: %s", key, why.text);
    return true;
}

// An unknown key with an empty value has no effect and gets no warning.
static void unknown_key_report(struct rt_config_loading *loading, const char *key,
                               const char *value, const char *where) {
    const struct rt_option_table *table = loading->table;
    if (!value[0]) {
        rt_log_debug("config", "key without effect here at=%s key=%s", where, key);
        return;
    }
    if (rt_config_refuse_near_miss(loading, key, value, where)) return;
    struct rt_why suggestion = {{0}};
    if (rt_config_has_capacity(loading->report)) {
        rt_config_suggest(table, key, false, &suggestion);
    }
    rt_config_report_add(loading->report, CONFIG_WARNING, where, "unknown key %.80s%s", key,
                         suggestion.text);
}

static bool extra_key_offer(struct rt_config_loading *loading, const char *key, const char *value,
                            const char *where) {
    struct rt_config_extra *extra = loading->source->extra;
    struct rt_why why = {{0}};
    if (!extra || !extra->take(extra, key, value, &why)) return false;
    if (why.text[0])
        rt_config_report_add(loading->report, CONFIG_ERROR, where, "%s: %s", key, why.text);
    return true;
}

void rt_config_apply_key(struct rt_config_loading *loading, const char *key, const char *value,
                         const char *where) {
    if (rt_config_give(loading, key, value, where, CONFIG_RANK_FILE)) return;
    if (!extra_key_offer(loading, key, value, where))
        unknown_key_report(loading, key, value, where);
}

// When several tables are loaded from one file, only the table that has the key warns about its
// value.
static bool is_key_of_this_table(const struct rt_config_loading *loading, const char *key) {
    return !loading->source->extra || rt_config_knows(loading->table, key);
}

char *rt_config_unquote(struct rt_config_loading *loading, const char *key, const char *value,
                        const char *where) {
    size_t size = strlen(value);
    bool has_quotes = size >= 2 && !rt_config_is_secret(key) &&
                      (value[0] == '"' || value[0] == '\'') &&
                      strchr(value + 1, value[0]) == value + size - 1;
    char *text = rt_strdup(has_quotes ? value + 1 : value);
    if (!has_quotes) return text;
    text[size - 2] = '\0';
    if (!is_key_of_this_table(loading, key)) return text;
    rt_config_report_add(loading->report, CONFIG_WARNING, where,
                         "%s: the quotes around the value are dropped; write it without", key);
    return text;
}

// Cuts text after " #", which users mean as a comment, although Java treats it as part of the
// value. Passwords and tokens keep it.
static void cut_comment(struct rt_config_loading *loading, struct rt_properties *entry,
                        const char *where) {
    char *value = (char *)entry->value.data;
    if (entry->comment_at == entry->value.size) return;
    if (rt_config_is_secret((const char *)entry->key.data)) return;
    size_t size = entry->comment_at;
    while (size > 0 && strchr(" \t", value[size - 1])) size--;
    value[size] = '\0';
    if (!is_key_of_this_table(loading, (const char *)entry->key.data)) return;
    rt_config_report_add(
        loading->report, CONFIG_WARNING, where,
        "%s: the text from # on is dropped as a comment; write \\# if it is a part of the "
        "value",
        (const char *)entry->key.data);
}

static void load_text(struct rt_config_loading *loading, const char *path, struct rt_bytes text) {
    struct rt_properties p;
    if (rt_config_refuse_other_server(loading->report, path, text)) return;
    rt_properties_init(&p, text);
    rt_err err = RT_OK;
    while ((err = rt_properties_next(&p)) != RT_ENOTFOUND) {
        char where[WHERE_SIZE];
        snprintf(where, sizeof(where), "%s:%u", path, p.entry_line);
        if (err) {
            rt_config_report_add(loading->report, CONFIG_ERROR, where, "%s", p.error);
            continue;
        }
        const char *key = (const char *)p.key.data;
        cut_comment(loading, &p, where);
        const char *given = (const char *)p.value.data;
        char *value =
            p.has_quote ? rt_config_unquote(loading, key, given, where) : rt_strdup(given);
        rt_config_apply_key(loading, key, value, where);
        rt_free(value);
    }
    rt_properties_fini(&p);
}

void rt_config_load_file(struct rt_config_loading *loading) {
    const char *path = loading->source->file;
    struct rt_buf text = {0};
    struct rt_why why = {{0}};
    if (rt_config_read_file(path, &text, &why)) {
        // Skips the path at the start of `why`, since the report puts it in front, too.
        struct rt_bytes reason = rt_bytes_skip(rt_bytes_of(why.text), strlen(path) + 2);
        rt_config_report_add(loading->report, CONFIG_ERROR, path, "%s",
                             reason.size ? (const char *)reason.data : "cannot be read");
    } else {
        load_text(loading, path, rt_buf_bytes(&text));
    }
    rt_buf_fini(&text);
}
