// Fits the options that are amounts of memory to the memory limit of the process.
#ifndef GEMINGA_RUNTIME_CONFIG_CONFIG_MEMORY_H
#define GEMINGA_RUNTIME_CONFIG_CONFIG_MEMORY_H

#include "runtime/config/config.h"

struct rt_memory_key {
    const char *name;         // of a SIZE option, or an INT with unit_bytes; NULL ends a list
    uint64_t standard_bytes;  // 0: the default of the option
    // How many times the process may hold this amount. 0: the amount is seldom used in full, or is
    // part of another, so it does not count towards the sum.
    unsigned times;
    // The size of the pool that this amount is part of; a higher value has no effect. 0: no pool.
    uint64_t pool_bytes;
};

// What the options of a process take together. Several tables may add to it.
struct rt_memory_plan {
    uint64_t limit_bytes;  // 0: none
    uint64_t bytes;
    struct rt_buf given;        // "key=value, key=value": the values of a source that count
    struct rt_buf beyond_pool;  // the same for values that are larger than their pool
};

// Scales each key that `source` does not set to the memory limit (rt_memory_share), and adds all
// keys to the plan. `config` was loaded from `source`, which is NULL if it has only defaults.
void rt_config_fit_memory(const struct rt_option_table *table, void *config,
                          const struct rt_config_source *source, const struct rt_memory_key *keys,
                          struct rt_memory_plan *plan);
// Warns if the limit is too low for any configuration, or for the given values, and about
// values that cannot take effect. Frees the plan.
void rt_memory_plan_finish(struct rt_memory_plan *plan, struct rt_config_report *report);

#endif
