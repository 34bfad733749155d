// GET /admin/v2/health: the findings of broker/health, and their metric.
//
// A request runs a survey; if four are running, it shares the result of the latest. A scrape cannot
// wait for a survey, so it gets the last result and starts the next survey. Only the leader of the
// brokers exports the metric. Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_JUDGEMENT_H
#define GEMINGA_BROKER_HTTP_CLUSTER_JUDGEMENT_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_judgement;

void admin_health_metrics_print(struct admin_call *call, struct rt_buf *out);
// If a survey for the metric is running, admin_call_ended is called when it ends.
void admin_health_close(struct broker_admin *admin);

#endif
