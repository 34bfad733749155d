// Transactions on a topic: its transaction buffer. See docs/protocols/pulsar-transactions.md, 5.
//
// Messages of a transaction are stored like all others, with the id of the transaction in their
// metadata. When the transaction ends, the broker appends a marker that says whether it was
// committed. Readers get nothing from the first message of the oldest open transaction on, and skip
// messages of aborted transactions.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_TRANSACTIONS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_TRANSACTIONS_H

#include "broker/topic/entry.h"
#include "broker/topic/topic.h"

struct broker_config;

// A request to end a transaction on a topic. `done` is called once, in a later turn.
struct broker_txn_end {
    struct broker_txn_id id;
    bool commits;
    // Transactions of this coordinator up to this number have ended. -1: none.
    int64_t low_watermark;
    // Any error is temporary: the caller tries again.
    void (*done)(struct broker_txn_end *end, rt_err err);
    struct rt_list link;  // private from here
    struct rt_task task;
    rt_err err;
};
// A request may be repeated: a transaction that is not open on this topic has already ended, or
// never had a message in it.
void broker_txn_end_on_topic(struct broker_topic *topic, struct broker_txn_end *end);

enum broker_txn_presence {
    BROKER_TXN_ABSENT,     // it has no message here, or has ended and is forgotten
    BROKER_TXN_UNDER_WAY,  // it has a message that is stored or being stored, and takes more
    BROKER_TXN_ENDED       // its messages are refused
};
enum broker_txn_presence broker_txn_presence(const struct broker_topic *topic,
                                             const struct broker_txn_id *id);

// Whether the topic has ever had a message of a transaction on Geminga.
bool broker_txn_was_used(const struct broker_topic *topic);

// Stores and reads snapshots of transaction buffers from now on, as a client of this broker, which
// has these addresses. url_tls may be NULL.
void broker_txn_snapshots_start(struct broker_topics *topics, const struct broker_config *config,
                                const char *url, const char *url_tls);

// Whether readers get an entry: BROKER_DISPATCH_SKIP if its transaction was aborted,
// BROKER_DISPATCH_WAIT if this is not known yet or a transaction is open.
enum broker_dispatch_decision broker_txn_decision(struct broker_topic *topic,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts);

#endif
