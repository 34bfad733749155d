// The routes for the last hour of a broker, a namespace or a topic (broker/features/trends).
#ifndef GEMINGA_BROKER_HTTP_STATS_RATE_HISTORY_H
#define GEMINGA_BROKER_HTTP_STATS_RATE_HISTORY_H

#include "broker/http/call/call.h"
#include "broker/features/trends/trends.h"

// Returns an array with the value of `statistic` in each sample.
json_t *rate_history_json(const struct trend_sample *samples, size_t count,
                          enum trend_stat statistic);

extern const struct admin_table admin_rate_history;

#endif
