// Metrics of the process under the names that Prometheus client libraries use
// (process_resident_memory_bytes and so on), the build version, and the log's last warnings. For
// cli/, once per process; real machine only.
#ifndef GEMINGA_RUNTIME_METRICS_PROCESS_METRICS_H
#define GEMINGA_RUNTIME_METRICS_PROCESS_METRICS_H

#include "runtime/metrics/metrics.h"

struct rt_machine;
struct rt_process_metrics;

struct rt_process_metrics *rt_process_metrics_new(struct rt_machine *machine, const char *version);
void rt_process_metrics_free(struct rt_process_metrics *metrics);

#endif
