// The history of one message as JSON: {"events": [...], "gaps": [...], "notes": [...],
// "complete": true}.
#ifndef GEMINGA_BROKER_HTTP_TRACE_TRACE_EVENTS_H
#define GEMINGA_BROKER_HTTP_TRACE_TRACE_EVENTS_H

#include "broker/features/queues/trace/history_record.h"
#include "runtime/json/json.h"

json_t *trace_history_json(void);  // without events
// Adds an event to the history. Unless `only` is NULL, events of other subscriptions than `only`
// are left out.
void trace_history_add(json_t *history, const struct trace_event *event, const char *only);
// Notes in the history what may be missing from it. `err` is the result of the search. Tracing
// records one key in `sample`.
void trace_history_conclude(json_t *history, rt_err err, uint64_t sample);
// Whether the history includes the event that stored the entry. Accepts NULL.
bool trace_history_has_start(const json_t *history);

#endif
