// Which managed ledger has the acknowledgements within transactions of a subscription.
//
// Pulsar's name for it, TOPIC-SUBSCRIPTION__transaction_pending_ack, is ambiguous: "b-c" of "a" and
// "c" of "a-b" have the same one. So a log with such a name says in a property which topic has
// claimed it. The other subscription gets a separate log, whose name has no '-'. Apache's brokers
// do not know that one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_SEARCH_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_SEARCH_H

#include "broker/topic/topic.h"

#define BROKER_ACK_LOG_CLAIM_KEY "geminga.topic"

struct broker_ack_log_search {
    const struct broker_topic *topic;
    const char *subscription;  // borrowed
    // The subscription is new, so a log that no topic has claimed may be that of another one.
    bool avoids_unclaimed;
    // Called once, in a later turn. After an error nothing is known.
    void (*done)(struct broker_ack_log_search *search, rt_err err);
    bool exists, is_separate;  // results: the log to use
    bool has_unclaimed;        // result: a log with Pulsar's name was avoided
    struct meta_record_op op;  // private from here
    struct rt_arena arena;
};
// Reads only records, so it disturbs no broker that has a log open.
void broker_ack_log_search(struct broker_ack_log_search *search);

// Whether a subscription of another topic can have a log with the same name in Pulsar.
bool broker_ack_log_is_ambiguous(const struct broker_topic *topic, const char *subscription);
// Appends the encoded name of the log, as in the path of its record.
void broker_ack_log_name(const struct broker_topic *topic, const char *subscription,
                         bool is_separate, struct rt_buf *out);

#endif
