// Settings of the load manager, which are those of Pulsar's ModularLoadManagerImpl. Fractions are
// written as percentages in broker.conf.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_SETTINGS_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum broker_load_resource {
    BROKER_LOAD_CPU,
    BROKER_LOAD_MEMORY,
    BROKER_LOAD_DIRECT_MEMORY,
    BROKER_LOAD_BANDWIDTH_IN,
    BROKER_LOAD_BANDWIDTH_OUT,
    BROKER_LOAD_RESOURCES
};

struct broker_load_settings {
    bool is_enabled;          // loadBalancerEnabled
    bool sheds;               // loadBalancerSheddingEnabled
    bool splits;              // loadBalancerAutoBundleSplitEnabled
    bool spreads_namespaces;  // loadBalancerDistributeBundlesEvenlyEnabled
    uint64_t shedding_ns;     // loadBalancerSheddingIntervalMinutes
    uint64_t hold_ns;         // loadBalancerSheddingGracePeriodMinutes
    bool holds_yield;         // to brokers that are new or empty
    uint64_t unload_ms;       // namespaceBundleUnloadingTimeoutMs
    double weights[BROKER_LOAD_RESOURCES];
    double overloaded;     // loadBalancerBrokerOverloadedThresholdPercentage
    double threshold;      // loadBalancerBrokerThresholdShedderPercentage
    double history;        // loadBalancerHistoryResourcePercentage
    double bytes_min;      // loadBalancerBundleUnloadMinThroughputThreshold, in bytes a second
    uint64_t topics_max;   // loadBalancerBrokerMaxTopics
    const char *excluded;  // loadBalancerSheddingExcludedNamespaces: names with commas

    uint64_t store_ns;      // loadBalancerResourceQuotaUpdateIntervalMinutes
    size_t stored_bundles;  // loadBalancerMaxNumberOfBundlesInBundleLoadReport; 0: all

    uint64_t report_ns_max;  // loadBalancerReportUpdateMaxIntervalMinutes
    double report_change;    // loadBalancerReportUpdateThresholdPercentage

    // Limits above which a bundle is split (loadBalancerNamespaceBundleMax...).
    uint64_t bundle_topics_max, bundle_sessions_max, namespace_bundles_max;
    double bundle_rate_max, bundle_bytes_max;
};

extern const struct broker_load_settings broker_load_defaults;  // those of Pulsar

#endif
