// Checks on transactions that stay open on a topic or subscription. A transaction that its
// coordinator does not know would never end; a late message or a made-up id can open one. So the
// coordinator is asked, at growing intervals, and unknown transactions are aborted
// (broker/coordinators/transactions/remote.h).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_INQUIRY_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_INQUIRY_H

#include <stdbool.h>
#include <stdint.h>

struct broker_topic;
struct broker_topics;
struct broker_txn_id;
struct rt_timer;

// Coordinators are asked about at most this many of the oldest transactions of a topic or
// subscription.
enum { BROKER_TXN_INQUIRIES_MAX = 256 };

// Times on the loop's clock.
struct broker_txn_age {
    uint64_t since_ns;  // it was first seen here since the topic was loaded; 0: not yet
    uint64_t asked_ns;  // 0: never
};

// Asks the coordinator once about the transaction. If it is unknown, a request to abort it follows;
// if it is open, broker_txn_confirm_open is called. There may also be no result. `subscription` is
// NULL for a transaction on the topic itself.
typedef void broker_txn_inquirer_fn(struct broker_topics *topics, const char *topic,
                                    const char *subscription, const struct broker_txn_id *id);
void broker_txn_inquirer_start(struct broker_topics *topics, broker_txn_inquirer_fn *ask);

// Arms the timer of the next check of open transactions, unless it is armed or no coordinator can
// be asked.
void broker_txn_inquiry_arm(const struct broker_topic *topic, struct rt_timer *timer);
// Called when the coordinator has confirmed that a transaction is open on the topic with this name.
void broker_txn_confirm_open(struct broker_topics *topics, const char *name,
                             const struct broker_txn_id *id);
// Asks about the transaction at once. Returns false if no coordinator can be asked.
bool broker_txn_inquiry_send(const struct broker_topic *topic, const char *subscription,
                             const struct broker_txn_id *id);
// Asks about the transaction if that is due.
void broker_txn_inquire_if_due(const struct broker_topic *topic, const char *subscription,
                               const struct broker_txn_id *id, struct broker_txn_age *age);

#endif
