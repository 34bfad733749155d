// The text and JSON that `geminga status` makes of a health report (broker/health). Pure.
#ifndef GEMINGA_CLI_STATUS_STATUS_H
#define GEMINGA_CLI_STATUS_STATUS_H

#include "broker/health/health.h"

// Append their part of the screen.
void status_servers_print(const struct health_facts *facts, struct rt_buf *out);
void status_memory_print(const struct health_facts *facts, struct rt_buf *out);
void status_topics_print(const struct health_facts *facts, struct rt_buf *out);
void status_groups_print(const struct health_facts *facts, struct rt_buf *out);
void status_findings_print(const struct health_findings *findings, struct rt_buf *out);
// Returns the output of --json.
json_t *status_json(const struct health_facts *facts, const struct health_findings *findings);

// Appends a size as "57.5 GiB" or a number as "1.2k".
void status_size_print(double bytes, struct rt_buf *out);
void status_number_print(double number, struct rt_buf *out);
// Extracts "0.1.0" from "0.1.0 (3c9410f7d3)" and from "3.9.3-geminga-0.1.0 (...), built on ...".
struct rt_bytes status_version_of(const char *text);

#endif
