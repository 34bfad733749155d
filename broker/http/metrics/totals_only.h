// Removes the series that may reveal names of a tenant or its resources from a page of metrics.
// Pure.
#ifndef GEMINGA_BROKER_HTTP_METRICS_TOTALS_ONLY_H
#define GEMINGA_BROKER_HTTP_METRICS_TOTALS_ONLY_H

#include "runtime/bytes.h"

// `page` has whole lines of Prometheus's text format.
void admin_totals_keep(struct rt_buf *page);

#endif
