#include "runtime/config/config_memory.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/cgroup.h"
#include "runtime/config/config_internal.h"
#include "runtime/config/config_stated.h"

// An empty value asks for the default.
static bool is_given(const struct rt_config_loading *loading, int option) {
    for (size_t i = 0; i < loading->given_count; i++) {
        if (loading->given[i].option == option && loading->given[i].text[0]) return true;
    }
    return false;
}

// Reads the sources again. The caller drops the report, since the first loading has reported every
// problem.
static void sources_reload(struct rt_config_loading *loading) {
    if (loading->source->file) rt_config_load_file(loading);
    if (loading->source->environment) rt_config_load_environment(loading);
    rt_config_load_flags(loading, NULL, NULL);
}

bool rt_config_is_stated(const struct rt_option_table *table, const struct rt_config_source *source,
                         const char *name) {
    struct rt_config_source again = *source;
    struct rt_config_report repeated = {0};
    struct rt_config_loading loading = {.table = table, .source = &again, .report = &repeated};
    int option = rt_config_find(table, name);
    assert(option != CONFIG_NONE);
    again.extra = NULL;
    sources_reload(&loading);
    bool is_stated = is_given(&loading, option);
    rt_config_loading_fini(&loading);
    rt_config_report_fini(&repeated);
    return is_stated;
}

static uint64_t unit_of(const struct rt_option *option) {
    assert(option->type == RT_OPTION_INT && option->unit_bytes);
    return option->unit_bytes;
}

static uint64_t bytes_load(const struct rt_option *option, const void *config) {
    union rt_option_value value = rt_option_load(option, config);
    if (option->type == RT_OPTION_SIZE) return value.amount;
    return (uint64_t)value.integer * unit_of(option);
}

static void bytes_store(const struct rt_option *option, void *config, uint64_t bytes) {
    bool is_size = option->type == RT_OPTION_SIZE;
    int64_t units = (int64_t)(is_size ? bytes : bytes / unit_of(option));
    if (units < option->min) units = option->min;
    union rt_option_value value = {.integer = units};
    if (is_size) value.amount = (uint64_t)units;
    rt_option_store(option, config, value);
}

static void key_list_append(struct rt_buf *list, const struct rt_option *option,
                            const void *config) {
    rt_buf_print(list, "%s%s=", list->size ? ", " : "", option->name);
    rt_config_get(option, config, list);
}

static void size_option_fit_to_memory(const struct rt_config_loading *loading, void *config,
                                      const struct rt_memory_key *key,
                                      struct rt_memory_plan *plan) {
    int index = rt_config_find(loading->table, key->name);
    assert(index != CONFIG_NONE);
    const struct rt_option *option = &loading->table->options[index];
    if (!is_given(loading, index)) {
        uint64_t standard = key->standard_bytes ? key->standard_bytes : bytes_load(option, config);
        bytes_store(option, config, rt_memory_share(plan->limit_bytes, standard));
    } else if (key->times) {
        key_list_append(&plan->given, option, config);
    } else if (key->pool_bytes && bytes_load(option, config) > key->pool_bytes) {
        key_list_append(&plan->beyond_pool, option, config);
    }
    plan->bytes += key->times * bytes_load(option, config);
}

void rt_config_fit_memory(const struct rt_option_table *table, void *config,
                          const struct rt_config_source *source, const struct rt_memory_key *keys,
                          struct rt_memory_plan *plan) {
    struct rt_config_source again = source ? *source : (struct rt_config_source){0};
    struct rt_config_report repeated = {0};
    struct rt_config_loading loading = {.table = table, .source = &again, .report = &repeated};
    again.extra = NULL;
    sources_reload(&loading);
    for (; keys->name; keys++) size_option_fit_to_memory(&loading, config, keys, plan);
    rt_config_loading_fini(&loading);
    rt_config_report_fini(&repeated);
}

void rt_memory_plan_finish(struct rt_memory_plan *plan, struct rt_config_report *report) {
    uint64_t limit = plan->limit_bytes, need = plan->bytes + RT_MEMORY_BASE_BYTES;
    if (limit && limit < RT_MEMORY_LEAST_BYTES)
        rt_config_report_add(report, CONFIG_WARNING, "memory",
                             "the limit of %" PRIu64
                             " MiB is too low: give the server at least %d MiB",
                             limit >> 20, RT_MEMORY_LEAST_BYTES >> 20);
    else if (limit && need > limit && plan->given.size)
        rt_config_report_add(
            report, CONFIG_WARNING, "memory",
            "with %.*s the server may need %" PRIu64 " MiB and be killed at its limit of %" PRIu64
            " MiB: raise the limit, or remove these settings",
            (int)plan->given.size, (const char *)plan->given.data, need >> 20, limit >> 20);
    if (plan->beyond_pool.size)
        rt_config_report_add(
            report, CONFIG_WARNING, "memory",
            "clients cannot use %.*s in full, since that does not fit into the server's "
            "memory: raise its limit, or lower these settings",
            (int)plan->beyond_pool.size, (const char *)plan->beyond_pool.data);
    rt_buf_fini(&plan->beyond_pool);
    rt_buf_fini(&plan->given);
}
