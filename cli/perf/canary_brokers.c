// The brokers that the canary knows, and the metrics of each.
#include "cli/perf/canary.h"

static const double bounds_s[] = {0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25,
                                  0.5,   1,      2.5,   5,    10,    30,   60};

static struct canary_broker *broker_add(struct canary *canary, const char *id) {
    struct canary_broker *broker = RT_NEW(struct canary_broker);
    struct rt_metrics *metrics = canary->run.machine->metrics;
    struct rt_buf text = {0};
    rt_metric_label(&text, "broker", rt_bytes_of(id));
    const char *labels = (const char *)text.data;
    broker->id = rt_strdup(id);
    broker->covered_ns = rt_loop_now(canary->run.loop);
    rt_histogram_register(&broker->latency, metrics, "geminga_canary_latency_seconds",
                          "Time from sending a message until it is received", labels, bounds_s,
                          sizeof(bounds_s) / sizeof(bounds_s[0]), 1e9);
    rt_gauge_register(&broker->silence, metrics, "geminga_canary_silence_seconds",
                      "Time since a new message came, for the broker's slowest topic", labels);
    rt_gauge_register(&broker->probes, metrics, "geminga_canary_topics",
                      "Topics of the canary that the broker owns", labels);
    rt_list_push_back(&canary->brokers, &broker->link);
    rt_buf_fini(&text);
    return broker;
}

static void broker_remove(struct canary *canary, struct canary_broker *broker) {
    rt_list_each (node, &canary->probes) {
        struct canary_probe *probe = canary_probe_of(node);
        if (probe->broker == broker) probe->broker = canary_broker_unknown(canary);
    }
    rt_metric_unregister(&broker->latency.metric);
    rt_metric_unregister(&broker->silence.metric);
    rt_metric_unregister(&broker->probes.metric);
    rt_list_remove(&broker->link);
    rt_free(broker->id);
    rt_free(broker);
}

void canary_brokers_init(struct canary *canary) {
    rt_list_init(&canary->brokers);
    (void)broker_add(canary, "unknown");
}

void canary_brokers_fini(struct canary *canary) {
    while (!rt_list_is_empty(&canary->brokers))
        broker_remove(canary, canary_broker_of(canary->brokers.prev));
}

struct canary_broker *canary_broker_unknown(const struct canary *canary) {
    return canary_broker_of(canary->brokers.next);
}

struct canary_broker *canary_broker_find(const struct canary *canary, struct rt_bytes id) {
    rt_list_each (node, &canary->brokers) {
        if (rt_bytes_equal(rt_bytes_of(canary_broker_of(node)->id), id))
            return canary_broker_of(node);
    }
    return NULL;
}

void canary_broker_mark_listed(struct canary *canary, const char *id) {
    struct canary_broker *broker = canary_broker_find(canary, rt_bytes_of(id));
    (broker ? broker : broker_add(canary, id))->is_listed = true;
}

unsigned canary_brokers_sweep(struct canary *canary) {
    unsigned count = 0;
    rt_list_each_safe (node, &canary->brokers) {
        struct canary_broker *broker = canary_broker_of(node);
        if (broker == canary_broker_unknown(canary)) continue;
        count += broker->is_listed;
        if (broker->is_listed)
            broker->is_listed = false;
        else
            broker_remove(canary, broker);
    }
    return count;
}

unsigned canary_broker_probes(const struct canary *canary, const struct canary_broker *broker) {
    unsigned count = 0;
    rt_list_each (node, &canary->probes) count += canary_probe_of(node)->broker == broker;
    return count;
}

// Updates each broker's gauges. For a broker without a probe, silence counts from when it last had
// one.
void canary_brokers_measure(struct canary *canary) {
    uint64_t now_ns = rt_loop_now(canary->run.loop);
    rt_list_each (node, &canary->brokers) {
        struct canary_broker *broker = canary_broker_of(node);
        unsigned probes = canary_broker_probes(canary, broker);
        if (probes || broker == canary_broker_unknown(canary)) broker->covered_ns = now_ns;
        uint64_t since_ns = broker->covered_ns;
        rt_list_each (each, &canary->probes) {
            const struct canary_probe *probe = canary_probe_of(each);
            if (probe->broker == broker && probe->received_ns < since_ns)
                since_ns = probe->received_ns;
        }
        rt_gauge_set(&broker->silence, (int64_t)((now_ns - since_ns) / RT_NS_PER_S));
        rt_gauge_set(&broker->probes, probes);
    }
}
