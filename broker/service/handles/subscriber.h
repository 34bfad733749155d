// A subscriber receives the messages of a topic, its partitions, several topics, or all topics that
// match a pattern (handle.h).
//
// Topics send as many messages as the subscriber has credits. The listener pops them one by one
// when its client can take them, which returns the credit. Messages of a topic are in the order of
// the subscription. When a topic is unloaded or moves, what is not acknowledged is delivered again.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_SUBSCRIBER_H
#define GEMINGA_BROKER_SERVICE_HANDLES_SUBSCRIBER_H

#include "broker/service/handles/handle.h"

struct broker_subscriber;

// Embedded in the caller's state. No callback runs after broker_subscriber_close(), and each of
// them may call it.
struct broker_subscriber_owner {
    // Called once. After a failure the subscriber must still be closed.
    void (*opened)(struct broker_subscriber_owner *owner,
                   const struct broker_handle_result *result);
    // Called when there are messages to pop. Called again only after broker_subscriber_pop()
    // returned NULL.
    void (*arrived)(struct broker_subscriber_owner *owner);
    // Called at most once, when the subscriber was open and no more messages will arrive. It must
    // still be closed. May be NULL.
    void (*ended)(struct broker_subscriber_owner *owner, const struct broker_handle_result *result);
    // Failover: whether it is the active consumer of a topic. May be NULL.
    void (*activated)(struct broker_subscriber_owner *owner, const char *topic, bool is_active);
};

enum broker_subscriber_start {
    BROKER_START_LATEST,  // the end of each topic when it is opened, also after an unload
    BROKER_START_EARLIEST,
    // Without a subscription only: the start is `start_id`.
    BROKER_START_AFTER_ID,
    BROKER_START_AT_ID
};

// Zero fields select the default in brackets. Everything is copied.
struct broker_subscriber_options {
    const char *const *topics;  // "t" stands for persistent://public/default/t
    size_t topic_count;
    // Replaces `topics`: tenant/namespace/regex, checked every minute. It matches persistent
    // topics, or non-persistent ones if it begins with non-persistent://.
    const char *pattern;
    // NULL makes a reader, which acknowledges nothing, and continues after its last message when
    // the topic moves.
    const char *subscription;
    bool is_non_durable;  // the subscription is deleted with its last consumer
    enum broker_subscription_type type;
    enum broker_subscriber_start start;  // of a reader or a new subscription
    struct broker_message_id start_id;
    const char *name;  // of the consumer in statistics
    int32_t priority;
    bool reads_compacted;
    bool expects_topic;           // a missing topic is not created
    bool ends_with_topic;         // a deleted topic or partition ends it, and is not created again
    bool awaits_partitions;       // also follows a topic that is created again with partitions
    uint32_t credits;             // [1000] messages that each topic sends ahead,
    uint32_t credits_all;         // [50000] and all topics together
    size_t queue_bytes;           // [1 MiB] fewer credits are given if the messages would take more
    size_t message_bytes_max;     // [256 MiB] a larger message is delivered as is_too_large
    size_t *all_held_bytes;       // broker_subscriber_held_bytes() is added here; may be NULL
    uint64_t ack_delay_ms;        // [100] acknowledgements without a call are gathered that long
    uint64_t give_back_delay_ms;  // [60000] of broker_subscriber_give_back_later()
    // Shared and Key_Shared: a message that was redelivered this often and is then given back for
    // later delivery goes to the dead letter topic [0: never].
    uint32_t redeliveries_max;
    const char *dead_letter_topic;  // [TOPIC-SUBSCRIPTION-DLQ] required for several topics
    // Acknowledges single messages of a batch at the topic [only the whole batch].
    bool acks_within_batches;
    const struct proto_pulsar_schema *schema;        // NULL: bytes
    const struct proto_pulsar_property *properties;  // shown in statistics
    size_t properties_count;
};

struct broker_subscriber *broker_subscriber_open(struct broker_service *service,
                                                 const struct broker_handle_user *user,
                                                 const struct broker_subscriber_options *options,
                                                 struct broker_subscriber_owner *owner);
// Sends gathered acknowledgements and leaves. Calls without a result complete with
// BROKER_HANDLE_CLOSED, during this call. `closed`, or NULL, is posted when it is freed.
void broker_subscriber_close(struct broker_subscriber *subscriber, struct rt_task *closed);
// Like broker_subscriber_close, for a client that vanished without closing, as after a crash.
// Subscriptions with retries then look for a poison message.
void broker_subscriber_close_lost(struct broker_subscriber *subscriber, struct rt_task *closed);

// Returns the next message, valid until the next call for this subscriber, or NULL.
const struct broker_message *broker_subscriber_pop(struct broker_subscriber *subscriber);
// Frees the message that was just popped, for an owner that may not pop again soon. If the entry
// has further messages, keeps the entry and returns its size.
size_t broker_subscriber_release(struct broker_subscriber *subscriber);

// `stored` may be NULL. Otherwise it succeeds once the acknowledgement is on a quorum of disks, so
// that the message is not delivered again after a crash. After a failure it may be. For a message
// of a batch this needs acks_within_batches.
void broker_subscriber_ack(struct broker_subscriber *subscriber, const struct broker_message_id *id,
                           struct broker_handle_call *stored);
// Has a message delivered again, now or after give_back_delay_ms. With Exclusive and Failover all
// unacknowledged messages of its topic are delivered again, in order.
void broker_subscriber_give_back(struct broker_subscriber *subscriber,
                                 const struct broker_message_id *id);
void broker_subscriber_give_back_later(struct broker_subscriber *subscriber,
                                       const struct broker_message_id *id);
// Gives a message back for a subscriber that serves several clients, one of which has died holding
// this message and others.
void broker_subscriber_give_back_lost(struct broker_subscriber *subscriber,
                                      const struct broker_message_id *id);
// Shared only, once it is open. While it is paused, the topics get no credits, and entries that
// were sent ahead go back to the subscription. A batch or chunked message that is begun stays.
void broker_subscriber_set_paused(struct broker_subscriber *subscriber, bool is_paused);
// Deletes the subscription. The subscriber must still be closed.
void broker_subscriber_unsubscribe(struct broker_subscriber *subscriber,
                                   struct broker_handle_call *call);

// Whether all topics are terminated and nothing is left to deliver.
bool broker_subscriber_is_at_end(const struct broker_subscriber *subscriber);
// Returns the bytes of prefetched, decompressed or joined messages. They are charged to the
// machine.
size_t broker_subscriber_held_bytes(const struct broker_subscriber *subscriber);
// Changes queue_bytes. With 0 each topic sends one message ahead.
void broker_subscriber_set_queue_bytes(struct broker_subscriber *subscriber, size_t queue_bytes);

#endif
