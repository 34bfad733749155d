// All metrics as one text, as a scrape gets them.
#ifndef GEMINGA_TESTS_LIB_METRICS_TEXT_H
#define GEMINGA_TESTS_LIB_METRICS_TEXT_H

#include "runtime/metrics/metrics.h"

static inline void test_metrics_render(struct rt_metrics *metrics, struct rt_buf *out) {
    struct rt_metrics_scrape *scrape = rt_metrics_scrape_new(metrics);
    bool more = true;
    while (more) more = rt_metrics_scrape_next(scrape, out, out->size + (64 << 10));
    rt_metrics_scrape_free(scrape);
}

#endif
