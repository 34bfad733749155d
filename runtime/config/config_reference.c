// Prints an option table as a page of documentation.
#include "runtime/config/config_reference.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "runtime/config/config_internal.h"
#include "runtime/loop.h"

// In a Markdown table | ends a cell, and _ and * may start emphasis. So | is escaped, and values
// are printed as code.
static void cell_print(struct rt_buf *out, const char *text) {
    for (; *text; text++) rt_buf_print(out, *text == '|' ? "\\|" : "%c", *text);
}

static void value_print(struct rt_buf *out, const char *value, size_t size) {
    if (size) rt_buf_print(out, "`%.*s`", (int)size, value);
}

static const char *unit_of(const struct rt_option *option) {
    if (option->type == RT_OPTION_BOOL) return "true, false";
    if (option->type == RT_OPTION_SIZE) return "size";
    if (option->type == RT_OPTION_TEXT) return "text";
    if (option->unit_bytes) return rt_size_unit_name(option->unit_bytes);
    if (option->unit_ns) return rt_time_unit_name(option->unit_ns);
    return "number";
}

// A maximum that only keeps the number within its type is left out.
static void print_range(const struct rt_option *option, struct rt_buf *out) {
    if (option->min == 0 && option->max == 0) return;
    bool is_size = option->type == RT_OPTION_SIZE;
    rt_buf_print(out, ": ");
    rt_option_format(option, (union rt_option_value){.integer = option->min}, out);
    if (option->max >= (is_size ? INT64_MAX : INT32_MAX)) return rt_buf_print(out, " or more");
    rt_buf_print(out, " to ");
    rt_option_format(option, (union rt_option_value){.integer = option->max}, out);
}

static void print_values(const struct rt_option *option, struct rt_buf *out) {
    if (option->type != RT_OPTION_CHOICE) {
        rt_buf_print(out, "%s", unit_of(option));
        if (option->type != RT_OPTION_BOOL && option->type != RT_OPTION_TEXT)
            print_range(option, out);
        return;
    }
    for (size_t i = 0; option->choices[i]; i++) {
        rt_buf_print(out, "%s", i ? ", " : "");
        value_print(out, option->choices[i], strlen(option->choices[i]));
    }
}

static void print_option(const struct rt_option *option, struct rt_buf *out) {
    rt_buf_print(out, "| `%s` | ", option->name);
    value_print(out, option->fallback, strlen(option->fallback));
    rt_buf_print(out, " | ");
    print_values(option, out);
    rt_buf_print(out, " | ");
    cell_print(out, option->help);
    if (option->also) rt_buf_print(out, " Also called `%s`.", option->also);
    if (option->old_name) rt_buf_print(out, " Formerly `%s`.", option->old_name);
    rt_buf_print(out, "%s |\n", option->reloadable ? " Dynamic." : "");
}

// OPTIONS BY SUBJECT

static bool has_word(const char *name, const char *words) {
    while (*words) {
        size_t size = strcspn(words, "|");
        for (const char *at = name; *at; at++) {
            if (strncasecmp(at, words, size) == 0) return true;
        }
        words += size + (words[size] == '|');
    }
    return false;
}

static const struct rt_config_subject *subject_of(const struct rt_config_subject *subjects,
                                                  const char *name) {
    for (; subjects && subjects->title; subjects++) {
        if (has_word(name, subjects->words)) return subjects;
    }
    return NULL;
}

// `subject` is one of `subjects`, or NULL for the options that belong to none.
static void print_subject(const struct rt_option_table *table,
                          const struct rt_config_subject *subjects,
                          const struct rt_config_subject *subject, struct rt_buf *out) {
    bool has_head = false;
    for (size_t i = 0; i < table->count; i++) {
        if (subject_of(subjects, table->options[i].name) != subject) continue;
        if (!has_head && subject) rt_buf_print(out, "\n### %s\n\n", subject->title);
        if (!has_head)
            rt_buf_print(out, "| key | default | values | meaning |\n| --- | --- | --- | --- |\n");
        has_head = true;
        print_option(&table->options[i], out);
    }
}

// KEYS WITHOUT AN EFFECT

// Every key begins a row, so that programs find all keys of the page by one pattern.
static void print_foreign_key(const struct rt_foreign_key *key, struct rt_buf *out) {
    rt_buf_print(out, "| `%s` |", key->name);
    if (key->fate != RT_FOREIGN_HARMLESS) {
        const char *accepted = key->silent ? key->silent : "";
        rt_buf_print(out, " ");
        value_print(out, accepted, strcspn(accepted, "|"));
        rt_buf_print(out, " | ");
        cell_print(out, key->missing ? key->missing : key->help);
        rt_buf_print(out, " |");
    }
    rt_buf_print(out, "\n");
}

static void print_foreign_keys_by_handling(const struct rt_option_table *table,
                                           enum rt_foreign_fate fate, struct rt_buf *out) {
    static const char *const heads[] = {
        [RT_FOREIGN_HARMLESS] = "Ignored keys\n\n| key |\n| --- |",
        [RT_FOREIGN_WARNED] =
            "Keys that cause a warning\n\n"
            "| key | accepted value | with another value |\n| --- | --- | --- |",
        [RT_FOREIGN_REFUSED] =
            "Keys that stop the start\n\n"
            "| key | accepted value | reason |\n| --- | --- | --- |"};
    bool has_head = false;
    for (const struct rt_option_table *part = table; part; part = part->more) {
        for (size_t i = 0; i < part->foreign_count; i++) {
            const struct rt_foreign_key *key = &part->foreign[i];
            if (key->fate != fate || rt_config_find(table, key->name) != CONFIG_NONE) continue;
            if (!has_head) rt_buf_print(out, "\n### %s\n", heads[fate]);
            has_head = true;
            print_foreign_key(key, out);
        }
    }
}

void rt_config_print_subjects(const struct rt_option_table *table,
                              const struct rt_config_subject *subjects, struct rt_buf *out) {
    print_subject(table, subjects, NULL, out);
    for (const struct rt_config_subject *subject = subjects; subject && subject->title; subject++)
        print_subject(table, subjects, subject, out);
    print_foreign_keys_by_handling(table, RT_FOREIGN_REFUSED, out);
    print_foreign_keys_by_handling(table, RT_FOREIGN_WARNED, out);
    print_foreign_keys_by_handling(table, RT_FOREIGN_HARMLESS, out);
}
