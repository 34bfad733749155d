// The screen of `geminga region status`, from the answer of the admin API. Pure.
#ifndef GEMINGA_CLI_REGION_STATUS_VIEW_H
#define GEMINGA_CLI_REGION_STATUS_VIEW_H

#include "runtime/json/json.h"

void region_status_sort(json_t *status);  // its namespaces, by name
void region_status_print(const json_t *status, bool has_standby, struct rt_buf *out);

#endif
