// Finds the managed ledger that holds a subscription's transactional acknowledgements.
//
// Pulsar's name for it, TOPIC-SUBSCRIPTION__transaction_pending_ack, is ambiguous: topic "a" with
// subscription "b-c" gives the same name as "a-b" with "c". So a log with such a name has a
// property with the topic that has claimed it. The other subscription gets a separate log, whose
// name has no '-'. Apache's brokers do not know separate logs.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_SEARCH_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_SEARCH_H

#include "broker/topic/topic.h"

#define BROKER_ACK_LOG_CLAIM_KEY "geminga.topic"

struct broker_ack_log_search {
    const struct broker_topic *topic;
    const char *subscription;  // borrowed
    // Set for a new subscription: a log that no topic has claimed may belong to another
    // subscription.
    bool avoids_unclaimed;
    // Called once, in a later turn. After an error nothing is known.
    void (*done)(struct broker_ack_log_search *search, rt_err err);
    bool exists, is_separate;  // results: the log to use
    bool has_unclaimed;        // result: a log with Pulsar's name was avoided
    struct meta_record_op op;  // private from here
    struct rt_arena arena;
};
// Only reads metadata records, so it disturbs no broker that has a log open.
void broker_ack_log_search(struct broker_ack_log_search *search);

// Whether a subscription of another topic can have a log with the same name in Pulsar.
bool broker_ack_log_is_ambiguous(const struct broker_topic *topic, const char *subscription);
// Appends the encoded name of the log, as in the path of its record.
void broker_ack_log_name(const struct broker_topic *topic, const char *subscription,
                         bool is_separate, struct rt_buf *out);

#endif
