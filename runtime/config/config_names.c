// Finds options by name, suggests names, and reports messages about configuration.
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_internal.h"
#include "runtime/config/suggest.h"
#include "runtime/mem.h"

enum { LINES_MAX = 100, TEXT_SIZE = 1024 };

// REPORT

bool rt_config_has_capacity(const struct rt_config_report *report) {
    return report->errors + report->warnings < LINES_MAX;
}

static const char *severity_name(enum rt_config_severity severity) {
    switch (severity) {
    case CONFIG_NOTE: return "note";
    case CONFIG_WARNING: return "warning";
    case CONFIG_ERROR: return "error";
    }
    return "?";
}

// Text quoted from a source is printed to a terminal, so control characters are replaced.
static void blank_out_controls(char *text) {
    for (; *text; text++) {
        unsigned char c = (unsigned char)*text;
        if (c < 0x20 || c == 0x7f) *text = '?';
    }
}

void rt_config_report_add(struct rt_config_report *report, enum rt_config_severity severity,
                          const char *where, const char *format, ...) {
    bool has_room = rt_config_has_capacity(report);
    report->errors += severity == CONFIG_ERROR;
    report->warnings += severity == CONFIG_WARNING;
    if (!has_room) return;
    char text[TEXT_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    blank_out_controls(text);
    rt_buf_print(&report->text, "%s: %s: %s\n", where, severity_name(severity), text);
    if (!rt_config_has_capacity(report)) {
        rt_buf_print(&report->text, "%s: note: further messages are not shown\n", where);
    }
}

void rt_config_report_fini(struct rt_config_report *report) {
    rt_buf_fini(&report->text);
    *report = (struct rt_config_report){0};
}

// NAMES

static bool name_is(const char *name, const char *known) {
    return known && strcmp(name, known) == 0;
}

int rt_config_find(const struct rt_option_table *table, const char *name) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        if (name_is(name, option->name) || name_is(name, option->also) ||
            name_is(name, option->old_name)) {
            return (int)i;
        }
    }
    return CONFIG_NONE;
}

size_t rt_config_foreign_count(const struct rt_option_table *table) {
    size_t count = 0;
    for (; table; table = table->more) count += table->foreign_count;
    return count;
}

const struct rt_foreign_key *rt_config_foreign(const struct rt_option_table *table, size_t i) {
    for (; i >= table->foreign_count; table = table->more) i -= table->foreign_count;
    return &table->foreign[i];
}

static bool is_foreign_name(const char *known, const char *name) {
    size_t size = strcspn(known, "*");
    return known[size] ? strncmp(name, known, size) == 0 : strcmp(name, known) == 0;
}

int rt_config_find_foreign(const struct rt_option_table *table, const char *name) {
    int before = 0;
    for (; table; table = table->more) {
        for (size_t i = 0; i < table->foreign_count; i++) {
            if (is_foreign_name(table->foreign[i].name, name)) return before + (int)i;
        }
        before += (int)table->foreign_count;
    }
    return CONFIG_NONE;
}

bool rt_config_knows(const struct rt_option_table *table, const char *name) {
    return rt_config_find(table, name) != CONFIG_NONE ||
           rt_config_find_foreign(table, name) != CONFIG_NONE;
}

static const char *similar_security_key_find(const struct rt_option_table *table,
                                             const char *name) {
    for (const char *const *key = table->protecting; key && *key; key++) {
        if (rt_names_nearly_equal(name, *key)) return *key;
    }
    for (size_t i = 0, count = rt_config_foreign_count(table); i < count; i++) {
        const struct rt_foreign_key *key = rt_config_foreign(table, i);
        if (key->fate == RT_FOREIGN_REFUSED && !strchr(key->name, '*') &&
            rt_names_nearly_equal(name, key->name))
            return key->name;
    }
    return NULL;
}

bool rt_config_is_near_miss(const struct rt_option_table *table, const char *name,
                            struct rt_why *why) {
    const char *key = similar_security_key_find(table, name);
    if (key)
        RT_IGNORE(rt_why_set(why, RT_EINVAL,
                             "unknown key, and nearly %s, which protects the server: correct or "
                             "remove it",
                             key));
    return key != NULL;
}

static bool is_lower(char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

static bool is_upper(char c) {
    return c >= 'A' && c <= 'Z';
}

// A word begins at a capital letter after a small letter or digit, and at the last capital letter
// of a run: TLSPort becomes tls-port.
void rt_config_kebab(const char *name, char out[CONFIG_NAME_SIZE]) {
    size_t size = 0;
    for (size_t i = 0; name[i] && size + 2 < CONFIG_NAME_SIZE; i++) {
        bool begins = i > 0 && is_upper(name[i]) &&
                      (is_lower(name[i - 1]) || (is_upper(name[i - 1]) && is_lower(name[i + 1])));
        if (begins) out[size++] = '-';
        out[size++] = is_upper(name[i]) ? (char)(name[i] - 'A' + 'a') : name[i];
    }
    out[size] = '\0';
}

// Returns the i-th name that may be suggested, or NULL: both names of each option, then the foreign
// keys.
static const char *known_name(const struct rt_option_table *table, size_t i) {
    if (i >= table->count * 2) return rt_config_foreign(table, i - table->count * 2)->name;
    const struct rt_option *option = &table->options[i / 2];
    return i % 2 ? option->also : option->name;
}

void rt_config_suggest(const struct rt_option_table *table, const char *name, bool kebab,
                       struct rt_why *suggestion) {
    size_t most = table->count * 2 + rt_config_foreign_count(table);
    const char **names = rt_alloc_zero(most + 1, sizeof(*names));
    char(*kebabs)[CONFIG_NAME_SIZE] = rt_alloc_zero(most + 1, sizeof(*kebabs));
    size_t count = 0, option_names = 0;
    for (size_t i = 0; i < most; i++) {
        const char *known = known_name(table, i);
        if (!known) continue;
        rt_config_kebab(known, kebabs[count]);
        names[count] = kebab ? kebabs[count] : known;
        count++;
        if (i < table->count * 2) option_names = count;
    }
    const char *nearest = rt_nearest_name(name, names, count);
    // For a flag, also suggests an option whose name contains it. Foreign keys are left out, since
    // they have no effect.
    if (!nearest && kebab) nearest = rt_suggested_name(name, names, option_names);
    suggestion->text[0] = '\0';
    if (nearest) {
        RT_IGNORE(rt_why_set(suggestion, RT_OK, "; did you mean %s%s?", kebab ? "--" : "",
                             nearest));  // returns the RT_OK that it was given
    }
    rt_free(names);
    rt_free(kebabs);
}
