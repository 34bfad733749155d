// Prints an option table as help text, and a configuration as a file.
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_internal.h"
#include "runtime/config/config_shown.h"

enum { HELP_COLUMN = 30, HELP_WIDTH = 96 };

static const char *value_placeholder(const struct rt_option *option) {
    switch (option->type) {
    case RT_OPTION_BOOL: return "";
    case RT_OPTION_INT: return " N";
    case RT_OPTION_SIZE: return " SIZE";
    case RT_OPTION_DURATION: return " TIME";
    case RT_OPTION_TEXT: return " TEXT";
    case RT_OPTION_CHOICE: return " NAME";
    }
    return "";
}

// Prints `text`, starting at `column`, with line breaks at HELP_WIDTH and all lines indented to
// HELP_COLUMN.
static void print_wrapped(struct rt_buf *out, size_t column, const char *text) {
    while (*text) {
        size_t word = strcspn(text, " ");
        if (column + 1 + word > HELP_WIDTH && column > HELP_COLUMN) {
            rt_buf_print(out, "\n");
            column = 0;
        }
        if (column < HELP_COLUMN) {
            rt_buf_print(out, "%*s", (int)(HELP_COLUMN - column), "");
            column = HELP_COLUMN;
        } else {
            rt_buf_print(out, " ");
            column++;
        }
        rt_buf_print(out, "%.*s", (int)word, text);
        column += word;
        text += word + strspn(text + word, " ");
    }
    rt_buf_print(out, "\n");
}

static void print_option(const struct rt_option *option, struct rt_buf *out) {
    char name[CONFIG_NAME_SIZE];
    char also[CONFIG_NAME_SIZE];
    size_t start = out->size;
    rt_config_kebab(option->name, name);
    if (option->also) {
        rt_config_kebab(option->also, also);
        rt_buf_print(out, "  --%s, --%s%s", also, name, value_placeholder(option));
    } else {
        rt_buf_print(out, "  --%s%s", name, value_placeholder(option));
    }
    size_t column = out->size - start;
    if (column >= HELP_COLUMN) {
        rt_buf_print(out, "\n");
        column = 0;
    }
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s [", option->help);
    if (option->fallback[0] != '\0') rt_buf_print(&text, "default %s; ", option->fallback);
    size_t before = text.size;
    bool any = option->min == 0 && option->max == 0 && option->type != RT_OPTION_CHOICE;
    if (!any) rt_option_format_bounds(option, &text);
    if (text.size > before) rt_buf_print(&text, "; ");
    rt_buf_print(&text, "key %s]", option->name);
    rt_buf_append(&text, RT_BYTES_LITERAL("\0"));
    print_wrapped(out, column, (const char *)text.data);
    rt_buf_fini(&text);
}

void rt_config_print_help(const struct rt_option_table *table, struct rt_buf *out) {
    for (size_t i = 0; i < table->count; i++) print_option(&table->options[i], out);
}

void rt_config_print_values(const struct rt_option_table *table, const void *config,
                            struct rt_buf *out) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        rt_buf_print(out, "%s=", option->name);
        rt_option_format(option, rt_option_load(option, config), out);
        rt_buf_print(out, "\n");
    }
}

// The value of basicAuthConf may be the password file itself.
void rt_config_get_shown(const struct rt_option *option, const void *config, struct rt_buf *out) {
    const bool is_secret = rt_config_is_secret(option->name) ||
                           strcmp(option->name, "basicAuthConf") == 0 ||
                           strstr(option->name, "superDigest");
    const size_t start = out->size;
    rt_config_get(option, config, out);
    if (!is_secret || option->type != RT_OPTION_TEXT || out->size == start) return;
    out->size = start;
    rt_buf_print(out, "***");
}

void rt_config_print_changes(const struct rt_option_table *table, const void *config,
                             const void *standard, struct rt_buf *out) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        union rt_option_value value = rt_option_load(option, config);
        if (rt_option_equal(option, value, rt_option_load(option, standard))) continue;
        rt_buf_print(out, "%s=", option->name);
        rt_config_get_shown(option, config, out);
        rt_buf_print(out, "\n");
    }
}
