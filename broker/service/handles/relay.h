// A relay is a producer or consumer of one topic of this broker that is used from any loop. Its
// near end is on the user's loop, and its far end is attached on the topic's (service/attach). The
// ends post to each other; the runtime hands all posts of a turn over at once, and entries go by
// reference. A relay does not attach again when the topic closes it.
//
// After the detach the near end posts nothing, and RELEASED is the last post of the far end. So the
// near end frees the relay when RELEASED arrives. Private to broker/service/handles.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_RELAY_H
#define GEMINGA_BROKER_SERVICE_HANDLES_RELAY_H

#include "broker/service/attach/consumer.h"
#include "broker/service/attach/producer.h"
#include "broker/service/handles/handle.h"
#include "broker/service/identity.h"

struct broker_relay;

enum broker_relay_event_kind {
    RELAY_READY,
    RELAY_QUEUED,
    RELAY_REFUSED,
    RELAY_CLOSED,  // a producer gets it after the results of all entries that the topic got
    RELAY_PUBLISHED,
    RELAY_THROTTLED,
    RELAY_DELIVERED,
    RELAY_ACTIVATED,
    RELAY_ENDED,
    RELAY_ANSWERED,
    RELAY_FOUND_LAST,
    RELAY_RELEASED  // the relay is freed after this event
};

// The result of a publish. The results come in the order of the publishes.
struct broker_relay_receipt {
    uint64_t sequence, highest;  // as the user has given them
    // As in service_receipt. RT_ECLOSED with `is_unsent` means that the topic has not got the
    // entry.
    rt_err err;
    bool is_unsent;
    struct proto_ml_position position;
    int64_t index;
};

struct broker_relay_delivery {
    struct proto_ml_position position;
    struct rt_slice entry;
    int32_t partition;
    uint32_t redeliveries;
    uint64_t epoch;  // of the last request to deliver everything again that the topic has seen
    const uint64_t *unacked;
    size_t unacked_words;
};

// As in service_last_message.
struct broker_relay_last {
    uint64_t request;
    struct proto_ml_position position, acked;
    int32_t batch_index;
};

// An event is valid during the callback.
struct broker_relay_event {
    enum broker_relay_event_kind kind;
    // Set for REFUSED, and for a PUBLISHED or ANSWERED that was refused. Otherwise `why` is NULL.
    struct broker_refusal refusal;
    union {
        struct service_producer_info producer;  // READY of a producer
        struct service_closure closure;         // CLOSED
        struct broker_relay_receipt receipt;    // PUBLISHED
        uint64_t wait_ns;                       // THROTTLED
        struct broker_relay_delivery delivery;  // DELIVERED
        bool is_active;                         // ACTIVATED
        uint64_t request;                       // ANSWERED
        struct broker_relay_last last;          // FOUND_LAST
    };

    struct rt_task task;  // private from here
    struct broker_relay *relay;
    struct rt_arena arena;
};

// Embedded in the user's state. After the detach it gets only ANSWERED and RELEASED.
struct broker_relay_owner {
    void (*notify)(struct broker_relay_owner *owner, const struct broker_relay_event *event);
};

// THE NEAR END. The options are copied; the relay sets their events, context and principal.

// With `reports_throttling` the relay does not hold entries back for a publish rate.
struct broker_relay *broker_relay_produce(struct broker_service *service,
                                          const struct broker_handle_user *user,
                                          const struct service_producer_options *options,
                                          bool reports_throttling,
                                          struct broker_relay_owner *owner);
// The caller limits its publishes under way. `sequence` and `highest` come back in the receipt.
void broker_relay_publish(struct broker_relay *relay, struct rt_slice entry, uint64_t sequence,
                          uint64_t highest);

struct broker_relay *broker_relay_consume(struct broker_service *service,
                                          const struct broker_handle_user *user,
                                          const struct service_consumer_options *options,
                                          uint64_t epoch, struct broker_relay_owner *owner);

enum broker_relay_order_kind {
    RELAY_ADD_CREDITS,
    RELAY_ACK,
    RELAY_ACK_UP_TO,
    RELAY_ACK_AND_STORE,  // ANSWERED follows
    RELAY_REDELIVER,      // without ids: everything, and deliveries get the new epoch
    RELAY_RETURN_LOST,    // see service_consumer_return_lost
    RELAY_ABANDON,        // the detach that follows counts as a lost connection
    RELAY_UNSUBSCRIBE,    // ANSWERED follows
    RELAY_FIND_LAST       // FOUND_LAST follows, or ANSWERED with a refusal
};
struct broker_relay_order {
    enum broker_relay_order_kind kind;
    uint64_t number;  // the credits, the epoch, or the request that ANSWERED names
    const struct broker_entry_id *ids;
    size_t id_count;
};
void broker_relay_send_order(struct broker_relay *relay, const struct broker_relay_order *order);

// Ends a relay in any state. Entries that were held back are dropped.
void broker_relay_detach(struct broker_relay *relay);

// WHAT BOTH KINDS SHARE, for relay_producer.c and relay_consumer.c

struct broker_relay_kind {
    // These two run on the far loop. After `detach` the kind calls broker_relay_release once.
    void (*attach)(struct broker_relay *relay);
    void (*detach)(struct broker_relay *relay);
};

// The first member of each kind's struct. The relay frees the memory of the whole struct.
struct broker_relay {
    // These do not change after the start, so both loops read them.
    const struct broker_relay_kind *kind;
    struct broker_service *near, *far;
    struct rt_arena arena;
    struct service_attachment *attachment;  // in the kind's options
    const char *role, *proxy;
    struct broker_role_lists lists;
    struct rt_task attach_task, detach_task;

    struct broker_relay_owner *owner;  // these belong to the near loop
    bool is_detached;

    struct broker_principal principal;  // these belong to the far loop
    bool is_attached;
};

// Copies what `attachment` points to, and posts the kind's `attach`.
void broker_relay_start(struct broker_relay *relay, struct broker_service *service,
                        const struct broker_handle_user *user,
                        struct service_attachment *attachment, struct broker_relay_owner *owner);

// These are called on the far loop.
struct broker_relay_event *broker_relay_event_new(struct broker_relay *relay,
                                                  enum broker_relay_event_kind kind);
void broker_relay_event_set_refusal(struct broker_relay_event *event,
                                    const struct broker_refusal *refusal);
struct broker_relay_event *broker_relay_event_closed(struct broker_relay *relay,
                                                     const struct service_closure *closure);
void broker_relay_event_post(struct broker_relay_event *event);  // the near end frees it
void broker_relay_post_refusal(void *relay, const struct broker_refusal *refusal);
void broker_relay_release(struct broker_relay *relay);

#endif
