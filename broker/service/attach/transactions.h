// Transactions: requests to a coordinator, acknowledgements within a transaction, and the end of a
// transaction on a topic. See docs/protocols/pulsar-transactions.md, 3, 4.3 and 6. Messages join a
// transaction through `txn` of struct service_publish.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_TRANSACTIONS_H
#define GEMINGA_BROKER_SERVICE_ATTACH_TRANSACTIONS_H

#include "broker/service/attach/consumer.h"

// Whether transactionCoordinatorEnabled is set.
bool service_has_transactions(const struct broker_service *service);

// COORDINATORS. Loop: that of the coordinator's partition.

enum service_txn_action {
    SERVICE_TXN_CONNECT,  // is answered when the coordinator is ready on this broker
    SERVICE_TXN_BEGIN,
    SERVICE_TXN_JOIN,  // adds topics and subscriptions, whose permissions the caller has checked
    SERVICE_TXN_END
};

struct service_txn_request {
    struct service_request request;
    enum service_txn_action action;
    // `most` selects the coordinator. `least` is the result of SERVICE_TXN_BEGIN.
    struct broker_txn_id txn;
    uint64_t connection;  // a number for the client's connection, from 1 on
    // Whether the client still waits. If not, no transaction is begun for it, and the request is
    // released without an answer.
    bool (*is_wanted)(const struct service_txn_request *request);
    uint64_t timeout_ms;  // SERVICE_TXN_BEGIN
    bool commits;         // SERVICE_TXN_END
    // SERVICE_TXN_JOIN. Both lists are borrowed during the call.
    const struct rt_bytes *topics;
    const struct proto_pulsar_txn_subscription *subscriptions;
    size_t topic_count, subscription_count;
};
// A transaction belongs to the role that began it. `principal` is borrowed until `released`.
void service_txn_submit(struct broker_service *service, const struct broker_principal *principal,
                        struct service_txn_request *request);

// PARTICIPANTS. Loop: the topic's.

// The consumer is ready, and `ids` are borrowed during the call. The answer follows when the
// acknowledgement is stored. It takes effect when the transaction is committed.
void service_consumer_ack_in_txn(struct service_consumer *consumer, struct broker_txn_id txn,
                                 bool is_cumulative, const struct broker_entry_id *ids,
                                 size_t count, struct service_request *request);

// What a coordinator tells a participant. The texts are copied.
struct service_txn_outcome {
    struct broker_txn_id txn;
    bool commits;
    int64_t low_watermark;  // transactions of this coordinator up to this number have ended, or -1
    struct rt_bytes topic;
    const struct rt_bytes *subscription;  // NULL: the participant is the topic itself
};
// Only superusers may end transactions. The request may be repeated, and a topic that does not
// exist has nothing to end. Fails with RT_EINVAL if the topic's name is invalid; then no callback
// follows.
rt_err service_txn_end(struct broker_service *service, const struct broker_principal *principal,
                       const struct service_txn_outcome *outcome, struct service_request *request);

#endif
