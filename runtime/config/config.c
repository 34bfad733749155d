#include "runtime/config/config.h"

#include "runtime/config/config_internal.h"
#include "runtime/mem.h"

static void text_store(const struct rt_option *option, void *config, const char *text) {
    union rt_option_value value = {0};
    struct rt_why why = {{0}};
    rt_err err = rt_option_parse(option, text, &value, &why);
    if (err) rt_panic("option %s: the default %s %s", option->name, text, why.text);
    rt_option_store(option, config, value);
}

static char **text_field(const struct rt_option *option, void *config) {
    return (char **)(void *)((char *)config + option->offset);
}

void rt_config_defaults(const struct rt_option_table *table, void *config) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        if (option->type == RT_OPTION_TEXT) *text_field(option, config) = NULL;
        text_store(option, config, rt_option_defaults_to_other(option, "") ? "" : option->fallback);
    }
}

void rt_config_fini(const struct rt_option_table *table, void *config) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        if (option->type != RT_OPTION_TEXT) continue;
        rt_free(*text_field(option, config));
        *text_field(option, config) = NULL;
    }
}

void rt_config_copy(const struct rt_option_table *table, void *to, const void *from) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        rt_option_store(option, to, rt_option_load(option, from));
    }
}

static void default_copy_from_other_option(const struct rt_config_loading *loading, size_t index,
                                           void *config) {
    const struct rt_option *option = &loading->table->options[index];
    const char *text = "";
    for (size_t i = 0; i < loading->given_count; i++) {
        if (loading->given[i].option == (int)index) text = loading->given[i].text;
    }
    if (!rt_option_defaults_to_other(option, text)) return;
    const struct rt_option *leader = rt_config_option(loading->table, option->fallback);
    if (!leader) rt_panic("option %s: its default names no option", option->name);
    rt_option_store(option, config, rt_option_load(leader, config));
}

rt_err rt_config_load(const struct rt_option_table *table, void *config,
                      const struct rt_config_source *source, struct rt_config_report *report,
                      const char **rest, size_t *rest_count) {
    unsigned errors_before = report->errors;
    struct rt_config_loading loading = {.table = table, .source = source, .report = report};
    rt_config_defaults(table, config);
    if (source->file) rt_config_load_file(&loading);
    if (source->environment) rt_config_load_environment(&loading);
    rt_config_load_flags(&loading, rest, rest_count);
    rt_config_check_given(&loading);
    bool good = report->errors == errors_before;
    for (size_t i = 0; good && i < loading.given_count; i++) {
        const struct rt_config_given *given = &loading.given[i];
        if (given->option == CONFIG_NONE) continue;
        text_store(&table->options[given->option], config, given->text);
    }
    for (size_t i = 0; good && i < table->count; i++)
        default_copy_from_other_option(&loading, i, config);
    rt_config_loading_fini(&loading);
    return good ? RT_OK : RT_EINVAL;
}

void rt_config_reload(const struct rt_option_table *table, void *config, const void *fresh,
                      struct rt_config_report *report) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        union rt_option_value old = rt_option_load(option, config);
        union rt_option_value value = rt_option_load(option, fresh);
        if (rt_option_equal(option, old, value)) continue;
        struct rt_buf text = {0};
        rt_option_format(option, value, &text);
        bool is_secret = rt_config_is_secret(option->name);
        int size = is_secret ? 3 : (int)text.size;
        const char *shown = is_secret ? "***" : text.size ? (const char *)text.data : "";
        if (option->reloadable) {
            rt_option_store(option, config, value);
            rt_config_report_add(report, CONFIG_NOTE, table->name, "%s=%.*s took effect",
                                 option->name, size, shown);
        } else {
            rt_config_report_add(report, CONFIG_WARNING, table->name, "%s=%.*s needs a restart",
                                 option->name, size, shown);
        }
        rt_buf_fini(&text);
    }
}
