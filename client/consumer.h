// Consumers and readers for one topic, its partitions, several topics, or all topics that match a
// pattern.
//
// Messages are prefetched into a queue for each topic, and the application takes them one by one.
// Messages of a topic are in the order of the subscription. There is no order between topics.
#ifndef GEMINGA_CLIENT_CONSUMER_H
#define GEMINGA_CLIENT_CONSUMER_H

#include "client/client.h"

struct client_consumer;

// Embedded in the caller's state.
struct client_consumer_owner {
    // Called once, when all topics are subscribed or one has failed. After a failure the consumer
    // must still be closed.
    void (*opened)(struct client_consumer_owner *owner, client_result result, const char *why);
    // There are messages to take. Called again only after client_consumer_take() has returned NULL.
    void (*arrived)(struct client_consumer_owner *owner);
    // Failover: whether this consumer is the active one of a topic. May be NULL.
    void (*activated)(struct client_consumer_owner *owner, const char *topic, bool is_active);
    // All topics are lost for good after the consumer was open, for example because they were
    // deleted: no more messages will arrive. May be NULL.
    void (*ended)(struct client_consumer_owner *owner, client_result result, const char *why);
};

// Zero fields select the default in brackets. Strings are copied.
// Limits for a consumer that a server runs for a user.
struct client_holding {
    // Prefetched entries count as its data in flight; expanded and incomplete messages, which stay
    // until further entries come, as its state. NULL: the process.
    struct rt_account *account;
    // A message that is larger once it is expanded or assembled is not unpacked: is_too_large.
    size_t message_bytes_max;
    // Fewer messages are prefetched than queue_size if they would take more than this. The owner
    // may change it at any time.
    size_t queue_bytes;
    size_t held_bytes;  // result: of prefetched, expanded and incomplete messages
    size_t *all_bytes;  // the same is added here, for several consumers
};

struct client_consumer_options {
    const char *const *topics;
    size_t topic_count;
    // Instead of topics: tenant/namespace/regex, checked every minute. It matches persistent
    // topics, or with non-persistent:// before it the others.
    const char *pattern;
    const char *subscription;  // NULL: a reader, whose position is not stored
    enum proto_pulsar_subscription_type type;
    enum proto_pulsar_initial_position initial;  // where a new subscription starts
    const char *name;                            // name of the consumer in statistics
    struct client_id start;                      // readers start behind this message,
    bool start_inclusive;                        // or at it
    // A reader from CLIENT_LATEST asks where that is before it is open. Otherwise, as with Pulsar's
    // clients, it begins at the end again if it loses the topic before its first message.
    bool pins_start;
    // A topic without partitions is checked every minute too: it may be created again with some.
    bool awaits_partitions;
    // The consumer ends when a topic or partition is deleted, instead of creating it again. Missing
    // partitions of an existing topic are created, even with `expects_topic`.
    bool ends_with_topic;
    bool expects_topic;  // a missing topic is not created
    bool non_durable;    // delete the subscription with its last consumer
    bool read_compacted;
    bool replicates_subscription;
    int32_t priority;
    uint32_t queue_size;         // [1000] messages prefetched from each topic,
    uint32_t queue_size_all;     // [50000] and from all topics together
    uint64_t ack_delay_ms;       // [100] maximum delay of acknowledgements
    uint32_t ack_count_max;      // [1000] maximum number of delayed ones
    uint64_t negative_delay_ms;  // [60000] delay of the redelivery after a negative ack
    // Shared and Key_Shared: number of redeliveries after which a message goes to the dead letter
    // topic [0: never].
    uint32_t redeliver_max;
    const char *dead_letter_topic;  // [TOPIC-SUBSCRIPTION-DLQ] required for several topics
    bool acks_within_batches;       // acknowledge single messages of a batch at the broker
    const struct proto_pulsar_schema *schema;        // schema of the consumer; NULL: bytes
    const struct proto_pulsar_property *properties;  // shown in the broker's statistics
    size_t properties_count;
    struct client_holding *holding;  // borrowed until it is closed; NULL: no such limits
};

struct client_consumer *client_consumer_open(struct client *client,
                                             const struct client_consumer_options *options,
                                             struct client_consumer_owner *owner);
// Sends pending acknowledgements, then closes.
void client_consumer_close(struct client_consumer *consumer, struct rt_task *closed);
// To be called before it is closed, by a gateway whose own client has died. Our brokers then treat
// the close as a lost connection.
void client_consumer_abandon(struct client_consumer *consumer);

struct client_message {
    struct client_id id;
    const char *topic;
    struct rt_bytes data, key, ordering_key, producer_name, schema_version;
    struct rt_bytes replicated_from;  // the cluster in which it was published; empty: this one
    struct rt_bytes entry;            // that has the message, as the broker has sent it
    struct rt_slab *slab;             // has `data`; a reference to it keeps the payload
    const struct proto_pulsar_property *properties;
    size_t properties_count;
    uint64_t publish_time_ms, event_time_ms, sequence_id;
    uint64_t index, broker_time_ms;  // set if the broker exposes them (has_index)
    uint32_t redelivery_count;
    bool has_key, has_ordering_key, has_index, is_null;
    bool key_is_base64;  // the key is base64 of bytes
    // Only with a client_holding: the message has an id and no content. One that is too large stays
    // unacknowledged; a damaged one was discarded.
    bool is_too_large, is_damaged;
};

// Returns the next message, or NULL if there is none now. Valid until the next call for this
// consumer.
const struct client_message *client_consumer_take(struct client_consumer *consumer);
// Frees the message that was just taken, which otherwise stays until the next one is. If its entry
// has further messages, it is kept, and its size is returned.
size_t client_consumer_release(struct client_consumer *consumer);

void client_consumer_ack(struct client_consumer *consumer, const struct client_id *id);
// Acknowledges all messages of the topic up to this one. Exclusive and Failover only; otherwise
// ignored.
void client_consumer_ack_up_to(struct client_consumer *consumer, const struct client_id *id);
// As client_consumer_ack, and completes once the broker has stored the acknowledgement, which
// only Geminga's brokers can confirm. A message of a batch needs acks_within_batches.
void client_consumer_ack_stored(struct client_consumer *consumer, const struct client_id *id,
                                struct client_call *call);
void client_consumer_negative_ack(struct client_consumer *consumer, const struct client_id *id);
void client_consumer_redeliver(struct client_consumer *consumer);  // all unacknowledged messages
// Shared only. A paused consumer sends no permits, and returns the entries that it has not begun.
void client_consumer_set_paused(struct client_consumer *consumer, bool is_paused);
// Requests the redelivery of one message now. Exclusive and Failover: of all messages of its topic.
// After `redeliver_max` redeliveries it becomes a dead letter instead.
void client_consumer_redeliver_one(struct client_consumer *consumer, const struct client_id *id);
// The same for a message with which a gateway's client has died, while it had others, too.
void client_consumer_abandon_one(struct client_consumer *consumer, const struct client_id *id);
// Whether all topics are terminated and the broker has said that nothing is left to deliver.
bool client_consumer_is_at_end(const struct client_consumer *consumer);

// Seek every topic to the message with this id, or to the first one published at or after the time.
void client_consumer_seek(struct client_consumer *consumer, const struct client_id *id,
                          struct client_call *call);
void client_consumer_seek_time(struct client_consumer *consumer, uint64_t publish_time_ms,
                               struct client_call *call);
// Deletes the subscription. The consumer must still be closed.
void client_consumer_unsubscribe(struct client_consumer *consumer, struct client_call *call);

// Whether there are messages behind those taken so far. Asks the broker for each topic without
// prefetched messages.
struct client_more {
    void (*done)(struct client_more *more, client_result result, bool has_more);
    struct rt_list link;  // private, like the fields below
    unsigned left;
    client_result result;
    bool has_more;
};
void client_consumer_has_more(struct client_consumer *consumer, struct client_more *more);

// How many entries a reader has passed because it could not deliver them: encrypted or damaged
// ones, and chunked messages that it could not assemble.
uint64_t client_reader_omissions(const struct client_consumer *reader);

#endif
