// The rule of retention, for callers that have to foresee a trimming. Pure.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_TRIM_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_TRIM_H

#include <stdbool.h>
#include <stdint.h>

// Whether a retention of `ms` and `bytes` keeps a ledger that was closed `age_ms` ago and has
// `left` bytes after it. A negative value means no limit.
bool managed_retention_keeps(int64_t ms, int64_t bytes, int64_t age_ms, int64_t left);

#endif
