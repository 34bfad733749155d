#include "broker/cluster/placement/settings.h"

#define MINUTE_NS (UINT64_C(60) * 1000000000)

const struct broker_load_settings broker_load_defaults = {
    .is_enabled = true,
    .sheds = true,
    .splits = true,
    .spreads_namespaces = true,
    .shedding_ns = MINUTE_NS,
    .hold_ns = 30 * MINUTE_NS,
    .holds_yield = true,
    .unload_ms = 60000,
    .weights =
        {[BROKER_LOAD_CPU] = 1, [BROKER_LOAD_BANDWIDTH_IN] = 1, [BROKER_LOAD_BANDWIDTH_OUT] = 1},
    .overloaded = 0.85,
    .threshold = 0.1,
    .history = 0.9,
    .bytes_min = 10 << 20,
    .topics_max = 50000,
    .excluded = "",
    .store_ns = 15 * MINUTE_NS,
    .stored_bundles = 10,
    .report_ns_max = 15 * MINUTE_NS,
    .report_change = 0.1,
    .bundle_topics_max = 1000,
    .bundle_sessions_max = 1000,
    .namespace_bundles_max = 128,
    .bundle_rate_max = 30000,
    .bundle_bytes_max = 100 << 20,
};
