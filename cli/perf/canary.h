// The state of `geminga perf canary`, which its files share.
//
// A PROBE is a topic with a producer and a consumer of numbered messages. Each probe lies in a
// bundle of its own, so it can be moved alone. There are as many probes as the cluster ever had
// brokers during the run. A probe stays open when its broker fails, and so shows what a failover
// loses.
//
// Loop: that of the run.
#ifndef GEMINGA_CLI_PERF_CANARY_H
#define GEMINGA_CLI_PERF_CANARY_H

#include "cli/perf/canary_count.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/metrics/metrics.h"

struct canary_config {
    struct pulsar_access access;
    char *admin_url, *space, *metrics_host;
    int64_t metrics_port, rate;
    uint64_t check_ms, duration_s;
};

struct canary_broker {
    struct rt_list link;
    char *id;             // host:port of its HTTP port
    bool is_listed;       // in the latest list of active brokers
    uint64_t covered_ns;  // when it had a probe last, or was listed first
    struct rt_histogram latency;
    struct rt_gauge silence, probes;
};

enum canary_counter {
    CANARY_STORED,
    CANARY_RECEIVED,
    CANARY_GAPS,
    CANARY_COPIES,
    CANARY_REDELIVERIES,
    CANARY_SEND_ERRORS,
    CANARY_COUNTERS
};

struct canary_probe {
    struct rt_list link;
    struct canary *canary;
    unsigned number;  // in the name of its topic
    char *topic, *bundle;
    struct canary_broker *broker;  // its owner at the last lookup, or the unknown one
    uint64_t received_ns;          // when the last new message came, or the probe was made
    uint64_t totals[CANARY_COUNTERS];

    struct rt_counter counters[CANARY_COUNTERS];  // private from here
    struct canary_count count;
    uint64_t numbered;  // messages that the producer has taken
    struct client_producer *producer;
    struct client_consumer *consumer;
    struct client_producer_owner sending;
    struct client_consumer_owner receiving;
    struct rt_task producer_closed, consumer_closed;
    bool is_subscribed;  // the subscription has existed, so messages are kept for it
    bool can_send, is_producer_closing, is_consumer_closing;
};

struct canary {
    struct pulsar_run run;
    const struct canary_config *config;
    uint64_t id;             // of this run, in each message
    struct rt_list brokers;  // the first one stands for owners that are not known
    struct rt_list probes;
    uint64_t checked_ns;  // when a check succeeded last, or the run began
    unsigned holds;       // what has to end before the run ends
    int status;
    void (*released)(struct canary *canary);  // `holds` has fallen
};

// BROKERS (canary_brokers.c)

void canary_brokers_init(struct canary *canary);
void canary_brokers_fini(struct canary *canary);
struct canary_broker *canary_broker_unknown(const struct canary *canary);
struct canary_broker *canary_broker_find(const struct canary *canary, struct rt_bytes id);
// Marks the broker as listed, and adds it if it is new.
void canary_broker_mark_listed(struct canary *canary, const char *id);
// Removes the brokers that were not marked since the last call. Returns the number of the others.
unsigned canary_brokers_sweep(struct canary *canary);
unsigned canary_broker_probes(const struct canary *canary, const struct canary_broker *broker);
void canary_brokers_measure(struct canary *canary);  // brings their gauges up to date

// PROBES (canary_probe.c)

void canary_probe_add(struct canary *canary, unsigned number, const char *bundle);
void canary_probe_connect(struct canary_probe *probe);  // opens what is not open
void canary_probe_send(struct canary_probe *probe);
void canary_probe_close(struct canary_probe *probe);
void canary_probe_free(struct canary_probe *probe);  // after the canary has no holds

static inline struct canary_probe *canary_probe_of(struct rt_list *node) {
    return rt_container_of(node, struct canary_probe, link);
}
static inline struct canary_broker *canary_broker_of(struct rt_list *node) {
    return rt_container_of(node, struct canary_broker, link);
}

#endif
