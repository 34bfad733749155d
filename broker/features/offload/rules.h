// What Kafka's configs of tiered storage, and bookies that fill up, change about a topic's offload
// settings. The settings alone say where ledgers go. Private to this folder.
//
// Loop: the topic's. Its log must be open.
#ifndef GEMINGA_BROKER_FEATURES_OFFLOAD_RULES_H
#define GEMINGA_BROKER_FEATURES_OFFLOAD_RULES_H

#include "broker/topic/topic.h"

// Whether its configs keep all its ledgers on the bookies.
bool broker_offload_is_forbidden(const struct broker_topic *topic);
// Returns the topic's `offloadPolicies`, which may be NULL, with the thresholds of its configs. The
// result is a new reference.
json_t *broker_offload_policy_complete(const struct broker_topic *topic, json_t *policy);
// Sets `lag_ms` and `due_upto`. Returns false if the topic's ledgers never leave the bookies.
bool broker_offload_release_plan(const struct broker_topic *topic,
                                 const struct offload_settings *settings,
                                 struct managed_release *release);
// Whether closing the current ledger early helps a bookie with disks of this size.
bool broker_offload_is_worth_a_rollover(const struct broker_topic *topic, uint64_t disk_bytes);

#endif
