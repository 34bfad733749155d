// Sends the end of a transaction to the brokers of its topics and subscriptions, as a client of
// this broker: END_TXN_ON_PARTITION and END_TXN_ON_SUBSCRIPTION. The credentials are those of the
// brokerClient... keys. With authorization their role must be a superuser.
//
// It also wakes coordinators. A coordinator with a log must run even without clients, to time out
// its transactions. So each broker connects to it periodically, which makes some broker take its
// bundle if it has no owner.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_REMOTE_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_REMOTE_H

#include "broker/config/config.h"
#include "broker/coordinators/transactions/participants.h"
#include "client/topic_request.h"

struct txn_remote;

// Sends commands to the broker that owns a topic, as client/topic_request.h does.
struct txn_carrier {
    void *(*send)(void *context, const char *topic,
                  const struct client_topic_request_events *events, void *owner);
    void (*cancel)(void *request);
    void *context;
};

struct txn_remote *txn_remote_new(struct rt_loop *loop, const struct broker_config *config,
                                  const char *url, const char *url_tls);
// Sends requests through `carrier` instead of the client. Call it before the first request.
void txn_remote_set_carrier(struct txn_remote *self, const struct txn_carrier *carrier);
struct txn_transport *txn_remote_transport(struct txn_remote *self);
// Connects to a coordinator, unless the last attempt is still under way.
void txn_remote_wake(struct txn_remote *self, uint64_t coordinator);

// A transaction that stays open on a topic or subscription. The texts are borrowed during the call.
struct txn_inquiry {
    uint64_t most, sequence;
    const char *topic, *subscription;  // subscription NULL: the topic
    bool is_unassigned;                // the cluster has no coordinator with this number
    // Called if the coordinator has the transaction, and it is open.
    void (*is_open)(void *owner, const struct txn_notice *asked);
    void *owner;
};
// Probes the coordinator by adding an empty list of topics to the transaction, and aborts it on the
// topic if the coordinator does not know it. Makes one attempt; any other reply, or none, changes
// nothing.
void txn_remote_inquire_status(struct txn_remote *self, const struct txn_inquiry *asked);

// All requests must have been answered or cancelled.
void txn_remote_close(struct txn_remote *self, struct rt_task *closed);

#endif
