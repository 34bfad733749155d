// The status of a pair of clusters (broker/standby/README.md) as text, and the accessors that the
// commands use on it.
#ifndef GEMINGA_CLI_REGION_PAIR_VIEW_H
#define GEMINGA_CLI_REGION_PAIR_VIEW_H

#include "broker/standby/verdict.h"
#include "cli/region/region.h"
#include "runtime/json/members.h"

static inline bool pair_is(const json_t *status, const char *key) {
    return json_is_true(json_object_get(status, key));
}
// Returns the cluster's geminga.regionName, or "this cluster". The text is not escaped.
const char *pair_name(const json_t *status);
// Returns "2026-12-18T17:11:10.123Z (UTC)".
const char *pair_time_text(json_int_t time_ms, struct rt_arena *arena);

// These two need a status to which the verdict was added (verdict.h).
void pair_roles_print(const json_t *status, struct rt_buf *out);
void pair_status_print(const json_t *status, struct rt_buf *out);

// Prints one line, with escapes: to stdout, or with --json to stderr.
void pair_progress_print(const struct region_run *run, const char *format, ...) RT_PRINTF(2, 3);
// Ends a command that has succeeded: with --json it adds the verdict and prints the status.
int pair_success_report(const struct region_run *run, json_t *status);

#endif
