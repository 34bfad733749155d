// GET /admin/v2/brokers/reachability: which servers this broker reaches at this moment, and whether
// its topics store messages. It answers within 3 s and needs no metadata service.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_REACHABILITY_H
#define GEMINGA_BROKER_HTTP_CLUSTER_REACHABILITY_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_reachability;

// Whether messages wait to be stored, and none has been stored for 5 s.
bool admin_topic_is_stalled(const struct broker_topic *topic);

#endif
