#include "runtime/metrics/scarcity.h"

#include <criterion/criterion.h>

#include "runtime/loop.h"

Test(scarcity, memory_counts_once_it_has_been_full_for_20_s) {
    struct rt_metrics *metrics = rt_metrics_new();
    struct rt_scarcity scarcity = {0};
    struct rt_gauge used, limit;
    rt_gauge_register(&used, metrics, "geminga_memory_budget_used_bytes", "Used.", "");
    rt_gauge_register(&limit, metrics, "geminga_memory_budget_limit_bytes", "Limit.", "");
    rt_gauge_set(&limit, 100);
    // A peak until second 14, then a shortage from second 20 to 49.
    for (uint64_t second = 0; second < 60; second++) {
        rt_gauge_set(&used, second < 15 || (second >= 20 && second < 50) ? 90 : 89);
        const bool has_changed = rt_scarcity_update(&scarcity, metrics, second * RT_NS_PER_S);
        cr_expect_eq(has_changed, second == 40 || second == 50, "second %d", (int)second);
        cr_expect_str_eq(scarcity.text ? scarcity.text : "",
                         second >= 40 && second < 50 ? "memory" : "");
    }
    rt_metric_unregister(&used.metric);
    rt_metric_unregister(&limit.metric);
    rt_metrics_free(metrics);
}
