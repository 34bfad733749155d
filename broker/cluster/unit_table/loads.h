// Load reports between brokers with Pulsar's extensible load manager. They are in two topics: one
// has the load of each broker, the other one the busiest bundles of each. The key is the broker's
// id. Here both are converted from and to the report of the modular load manager (LocalBrokerData),
// which broker/cluster/placement understands.
//
// Loop: that of the client.
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_LOADS_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_LOADS_H

#include "broker/cluster/placement/cluster.h"
#include "client/client.h"
#include "runtime/json/json.h"
#include "runtime/loop.h"

// CONVERSIONS. Pure; new references.

// `smoothed`: the usage of the broker, 0 to 1, with its history.
json_t *broker_unit_load_of(const json_t *report, double smoothed, json_int_t now_ms);
json_t *broker_unit_top_bundles_of(const json_t *report);
// `load` and `top` are NULL if they are not known.
json_t *broker_unit_report_of(const json_t *load, const json_t *top);

struct broker_unit_loads_owner {
    // Called when a broker has reported its load. The callback borrows both arguments, and may
    // change the report.
    void (*taken)(struct broker_unit_loads_owner *owner, const char *id, json_t *report);
};

struct broker_unit_loads;
struct broker_unit_loads *broker_unit_loads_open(struct rt_loop *loop, struct client *client,
                                                 struct broker_unit_loads_owner *owner);
// Writes the report of this broker.
void broker_unit_loads_write(struct broker_unit_loads *loads, const char *id,
                             struct rt_bytes report, const struct broker_load_settings *settings);
void broker_unit_loads_close(struct broker_unit_loads *loads, struct rt_task *closed);

#endif
