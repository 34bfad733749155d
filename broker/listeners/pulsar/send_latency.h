// Latencies of publishes within the broker, as histograms in /metrics. Together with
// pulsar_storage_write_latency and the journal's times of the bookies, they show which step of a
// publish is slow.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_SEND_LATENCY_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_SEND_LATENCY_H

#include "runtime/loop.h"
#include "runtime/metrics/metrics.h"

struct send_latency {
    struct rt_loop *loop;
    struct rt_histogram receive;  // from reading a SEND from its connection to the topic
    struct rt_histogram receipt;  // from reading a SEND to its receipt
    unsigned publishes;
};

void send_latency_init(struct send_latency *latency, struct rt_loop *loop);
void send_latency_fini(struct send_latency *latency);

// Each histogram measures one in SEND_LATENCY_SHARE publishes, since reading the clock would be a
// notable part of the work for a small message.
enum { SEND_LATENCY_SHARE = 8 };
// Called when a SEND was handed to its topic. Returns whether to measure its receipt as well.
bool send_latency_sample_receive(struct send_latency *latency);
void send_latency_record_answer(struct send_latency *latency, uint64_t began_ns);

#endif
