// Leases: a durable Shared subscription whose messages are lent one by one, by offset and for a
// time. A call loads its topic, which must be one of this broker. The caller has checked the
// permission.
//
// Loop: that of any service, whichever loop the topic has.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_LEASES_H
#define GEMINGA_BROKER_SERVICE_LEASES_LEASES_H

#include "broker/service/leases/terms.h"
#include "broker/service/service.h"
#include "broker/types/refusal.h"
#include "runtime/slab.h"

enum broker_lease_act {
    // Ends when messages are free. Creates the subscription at `start`. With durable leases it also
    // ends after `wait_ms`, once the backlog is read.
    BROKER_LEASE_AWAIT,
    BROKER_LEASE_TAKE,  // does not wait, and may get nothing
    // Ends when the result is stored. If the holder lacks one of the leases, nothing changes, and
    // the refusal is BROKER_REASON_NO_CONSUMER. With durable leases, a call finishes or renews
    // exactly one message. It succeeds unless a later holder has got the message or the
    // subscription was reset.
    BROKER_LEASE_SETTLE,
    BROKER_LEASE_DESCRIBE,
    BROKER_LEASE_RESET,  // creates or moves the subscription, and ends all leases
    BROKER_LEASE_DELETE  // also succeeds if there is no subscription
};

struct broker_lease_start {
    bool is_time;
    int64_t value;  // milliseconds since 1970, or an offset. 0 is the start, INT64_MAX the end.
    // Applies if not 0 and `value` is INT64_MAX. A log that was never trimmed and has at most this
    // many messages is read from its start. Any other log is read from its last message.
    int64_t small_max;
    // If a subscription with this name exists, its position is used as the start. May be empty.
    struct rt_bytes heir_of;
    bool only_moves;  // RESET: a missing subscription is not created
};

// Selects the messages of durable leases. A TAKE finishes the messages that do not match.
struct broker_lease_filter {
    struct rt_bytes text;  // RocketMQ's tags (broker/features/queues/filters); empty: all messages
    bool is_sql;
};

struct broker_lease_order {
    enum broker_lease_act act;
    struct rt_bytes subscription;
    uint64_t holder;  // not 0, and unique within this broker unless leases are durable
    int64_t born_ms;  // AWAIT, RESET: when the group of the subscription began; 0: not known
    struct broker_lease_terms terms;
    struct broker_lease_start start;
    struct broker_lease_appetite appetite;
    const struct broker_lease_settlement *settlements;  // ascending, without overlaps
    size_t settlement_count;
    struct broker_lease_filter filter;
    uint32_t wait_ms;
};

struct broker_lease_result {
    // TAKE. The batches are in Kafka's form, and may have further messages. With durable leases
    // each run is one message, and its batch is an entry with only that message.
    const struct broker_lease_run *runs;
    const struct rt_slice *batches;
    size_t run_count, batch_count;
    struct broker_lease_appetite appetite;  // what is left of it
    // DESCRIBE: the first unfinished offset, and at most how many messages are unfinished. Both are
    // -1 if there is no subscription. AWAIT and TAKE of durable leases: `lag` is the number of
    // messages that can be taken at once.
    int64_t offset, lag;
};

struct broker_lease_call {
    // Runs once, in a later turn, with either a refusal or a result. Both are valid during the
    // call. After a temporary refusal the act may have happened.
    void (*done)(struct broker_lease_call *call, const struct broker_refusal *refusal,
                 const struct broker_lease_result *result);
    struct lease_visit *visit;  // private
};
// `topic` is a persistent partition, or a topic that is not partitioned. It is copied, like
// `order`.
void broker_lease_call_start(struct broker_service *service, const struct broker_name *topic,
                             const struct broker_lease_order *order,
                             struct broker_lease_call *call);
// `done` is not called, and the struct may be freed at once. Harmless if it is not under way.
void broker_lease_call_abandon(struct broker_lease_call *call);

// Releases the holder's leases on all subscriptions of this name, before any later call of this
// loop.
void broker_leases_release(struct broker_service *service, struct rt_bytes subscription,
                           uint64_t holder);

#endif
