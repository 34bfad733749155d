// The filter of a queue's latest TAKE, which is parsed only when it changes.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_SELECTOR_H
#define GEMINGA_BROKER_SERVICE_LEASES_SELECTOR_H

#include "broker/features/queues/filters/expression.h"
#include "broker/service/leases/leases.h"
#include "broker/service/leases/table.h"

// A zeroed one passes every message.
struct lease_selector {
    struct rt_buf text;
    bool is_sql;
    struct filter_expression *expression;
    struct broker_entry_messages messages;
    int64_t work;  // that is left for this taking
};

// Called for each TAKE.
rt_err lease_selector_prepare(struct lease_selector *selector,
                              const struct broker_lease_filter *filter, struct rt_why *why);
enum lease_passage lease_selector_passes(void *selector, struct rt_bytes single);
void lease_selector_fini(struct lease_selector *selector);

#endif
