#include "broker/listeners/pulsar/send_latency.h"

#include <stdio.h>

#include "runtime/machine.h"

static const double bounds[] = {0.00001, 0.0001, 0.0005, 0.001, 0.002, 0.005, 0.01,
                                0.02,    0.05,   0.1,    0.2,   0.5,   1};
enum { BOUNDS = sizeof(bounds) / sizeof(bounds[0]) };

void send_latency_init(struct send_latency *latency, struct rt_loop *loop) {
    struct rt_metrics *metrics = rt_loop_machine(loop)->metrics;
    char labels[32];
    snprintf(labels, sizeof(labels), "loop=\"%u\"", rt_loop_index(loop));
    latency->loop = loop;
    rt_histogram_register(&latency->receive, metrics, "geminga_publish_receive_seconds",
                          "From reading a message from its connection to its topic.", labels,
                          bounds, BOUNDS, (double)RT_NS_PER_S);
    rt_histogram_register(&latency->receipt, metrics, "geminga_publish_receipt_seconds",
                          "From reading a message from its connection to its receipt.", labels,
                          bounds, BOUNDS, (double)RT_NS_PER_S);
}

void send_latency_fini(struct send_latency *latency) {
    rt_metric_unregister(&latency->receive.metric);
    rt_metric_unregister(&latency->receipt.metric);
}

// Measures from the start of the loop's turn, which is when the connection was read.
bool send_latency_sample_receive(struct send_latency *latency) {
    if (latency->publishes++ % SEND_LATENCY_SHARE) return false;
    rt_histogram_record(&latency->receive,
                        rt_loop_clock(latency->loop) - rt_loop_now(latency->loop));
    return true;
}

void send_latency_record_answer(struct send_latency *latency, uint64_t began_ns) {
    rt_histogram_record(&latency->receipt, rt_loop_clock(latency->loop) - began_ns);
}
