#include "runtime/metrics/scarcity.h"

#include "runtime/loop.h"

enum { SAMPLE_S = 5, LASTING_S = 20 };

static bool usage_reaches_percent(struct rt_metrics *metrics, const char *used, const char *limit,
                                  int percent) {
    const double most = (double)rt_metrics_sum(metrics, limit);
    return most > 0 && 100 * (double)rt_metrics_sum(metrics, used) >= percent * most;
}

bool rt_scarcity_update(struct rt_scarcity *self, struct rt_metrics *metrics, uint64_t now_ns) {
    static const char *const texts[2][2] = {{NULL, "files"}, {"memory", "memory files"}};
    const char *former = self->text;
    if (now_ns < self->next_ns) return false;
    self->next_ns = now_ns + SAMPLE_S * RT_NS_PER_S;
    const bool is_memory_full =
        usage_reaches_percent(metrics, "geminga_memory_budget_used_bytes",
                              "geminga_memory_budget_limit_bytes", RT_MEMORY_FULL_PERCENT);
    const bool lacks_files = usage_reaches_percent(metrics, "process_open_fds", "process_max_fds",
                                                   RT_FILES_FULL_PERCENT);
    self->full_samples = is_memory_full ? self->full_samples + 1 : 0;
    self->text = texts[self->full_samples > LASTING_S / SAMPLE_S][lacks_files];
    return self->text != former;
}
