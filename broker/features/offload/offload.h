// Tiered storage of one topic: which of its ledgers are offloaded, when, and with what result. The
// work itself is in broker/storage/offload. See docs/protocols/pulsar-offload.md, 1 and 2.
//
// Ledgers are offloaded when the topic gets a new ledger, and when retention is checked
// (retentionCheckIntervalInSeconds), so that thresholds of age hold for quiet topics, too. After a
// failure the next attempt waits, up to an hour. Kafka's configs and bookies that fill up change
// that (rules.h, pressure.h).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFLOAD_OFFLOAD_H
#define GEMINGA_BROKER_FEATURES_OFFLOAD_OFFLOAD_H

#include "broker/features/features.h"
#include "broker/storage/offload/run.h"
#include "broker/topic/topic.h"

enum broker_offload_state {
    BROKER_OFFLOAD_NOT_RUN,
    BROKER_OFFLOAD_RUNNING,
    BROKER_OFFLOAD_SUCCESS,
    BROKER_OFFLOAD_ERROR
};

struct broker_offload {
    struct broker_feature feature;
    const struct offload_settings *settings;  // NULL: not known yet

    // The last run that an operator has started, since the topic was loaded.
    enum broker_offload_state asked;
    char *error;                         // reason of its failure; NULL: none
    struct proto_ml_position first_not;  // the first message that it has not offloaded

    // For statistics.
    int64_t last_ledger, success_ms, failure_ms;

    struct topic_run *run;  // private from here; NULL: none
    struct topic_release *release;
    struct proto_ml_position wanted;  // by an operator
    unsigned failures, cleaning_failures;  // in a row
    uint64_t next_ns;                      // after a failure
    char *failure;                         // its reason
    // Like `next_ns`, after a failure to delete the leftovers of earlier attempts.
    uint64_t cleaning_ns;
    int64_t spare_attempt;  // of the last run
    bool starts_asked;      // once the present run has ended
    bool is_clean;          // no attempt has left anything that can be deleted
    bool is_reading, reads_again, checks_again;
    struct broker_namespace_wait space;
    struct source_reading *source_reading;      // of a shadow topic; NULL: none is under way
    json_t *source_policies;                    // of its source topic; NULL: none, or not known
    const struct offload_settings *identified;  // whose folder was looked at for its identity
};

// Returns NULL if the topic has never had a closed ledger.
struct broker_offload *broker_offload_of(const struct broker_topic *topic);
// Returns why the last attempt has failed, while ledgers wait for the next one. Otherwise NULL.
const char *broker_offload_failure(const struct broker_topic *topic);
// Starts to offload all closed ledgers before that of the position, at an operator's request. Fails
// with RT_EBUSY if such a run is under way, RT_EAGAIN if the namespace's policies are not known,
// RT_EUNSUPPORTED if the topic has no offload driver, and RT_EACCESS if its Kafka configs forbid
// it.
rt_err broker_offload_start(struct broker_topic *topic, struct proto_ml_position until);

#endif
