// The range and the summary of a fetch as brokers send them to each other. See
// docs/protocols/pulsar-wire-behaviour.md, 9.3. Pure.
#ifndef GEMINGA_BROKER_SERVICE_FETCH_WIRE_H
#define GEMINGA_BROKER_SERVICE_FETCH_WIRE_H

#include "broker/service/fetch/range.h"
#include "broker/types/refusal.h"

enum { BROKER_FETCH_WHY_MAX = 255 };

// The result of a fetch without its entries.
struct broker_fetch_summary {
    uint32_t count;  // of the entries that were sent before it
    struct proto_ml_position last;
    uint64_t throttled_ns;
    bool is_at_end, is_out_of_range, is_refused;
    enum broker_reason reason;
    char why[BROKER_FETCH_WHY_MAX + 1];
};

void broker_fetch_range_encode(const struct broker_fetch_range *range, struct rt_buf *text);
void broker_fetch_summary_encode(const struct broker_fetch_summary *summary, struct rt_buf *bytes);
// Both fail with RT_EPROTO if the input is damaged, or has a version, start or flag that this
// release does not know.
rt_err broker_fetch_range_decode(struct rt_bytes text, struct broker_fetch_range *range);
rt_err broker_fetch_summary_decode(struct rt_bytes bytes, struct broker_fetch_summary *summary);

#endif
