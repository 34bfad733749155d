// The part of a consumer that receives the messages of one topic or partition. Private to client/.
#ifndef GEMINGA_CLIENT_RECEIVER_H
#define GEMINGA_CLIENT_RECEIVER_H

#include "client/acks.h"
#include "client/chunk_assembly.h"
#include "client/internal.h"

struct client_receiver;
struct client_txn;

struct client_receiver_events {
    void (*opened)(struct client_receiver *receiver, client_result result, const char *why);
    void (*arrived)(struct client_receiver *receiver);
    void (*activated)(struct client_receiver *receiver, bool is_active);
    void (*closed)(struct client_receiver *receiver);
    // It was open, and the broker has now refused it for good.
    void (*ended)(struct client_receiver *receiver, client_result result, const char *why);
};

struct client_receiver {
    struct client_link link;
    const struct client_consumer_options *options;  // of the consumer, with defaults
    const struct client_receiver_events *events;
    uint32_t source, queue_size;
    struct rt_list ready;     // in the consumer's list while it may have messages
    struct rt_list arrivals;  // received entries, oldest first
    // An array of struct client_id: acknowledgements that were stored while a copy of their message
    // was prefetched.
    struct rt_buf stored_ids;
    uint32_t queued;  // permits used by these entries
    uint32_t freed;   // permits to return to the broker
    // With a client_holding: permits in use, the largest message lately, and the memory of
    // `current` and `assembly`.
    uint32_t window;
    size_t largest_bytes, open_bytes;
    struct client_unpacking current;
    struct client_message message;
    int64_t *ack_set;  // messages of `current` to deliver (bit 1); NULL: all
    size_t ack_set_count;
    int32_t spent_size;      // of `current`, as in struct arrival
    bool is_non_persistent;  // all entries of the topic have the same id
    bool is_paused;
    bool is_stale;  // the broker redelivers the rest of `current`
    bool is_reader, was_opened, is_active;
    bool is_partition;   // of a requested topic; set before it is opened
    bool is_gone;        // refused for good
    bool is_at_end;      // the topic is terminated and everything was delivered
    uint64_t epoch;      // incremented when all messages are requested again
    bool was_encrypted;  // encrypted messages were logged
    uint64_t unreadable_count;     // encrypted and damaged entries that a reader has passed
    struct client_id start, last;  // last: the message taken last
    struct client_id passed;       // `last`, or a chunk that was added after it
    bool has_start, start_inclusive, has_last, was_sought;
    struct client_more pinning;  // asks where a reader from CLIENT_LATEST has begun
    struct client_acks acks;
    struct client_chunk_assembly assembly;
    struct rt_list negative_acks;  // negative acknowledgements, oldest first
    struct rt_timer ack_timer, negative_ack_timer;
    struct rt_arena arena;
    struct rt_list requests;  // pending requests of subscription_requests.c
    struct rt_list txn_acks;  // acknowledgements of transactions without an answer
};

void client_receiver_open(struct client_receiver *receiver, struct client *client,
                          const char *topic, bool is_reader,
                          const struct client_consumer_options *options,
                          const struct client_receiver_events *events);
void client_receiver_close(struct client_receiver *receiver);
void client_receiver_fini(struct client_receiver *receiver);
const struct client_message *client_receiver_take(struct client_receiver *receiver);
size_t client_receiver_release(struct client_receiver *receiver);  // see client_consumer_release

// consumer_commands.c: acknowledgements and negative acknowledgements
void client_receiver_ack(struct client_receiver *receiver, const struct client_id *id);
void client_receiver_ack_up_to(struct client_receiver *receiver, const struct client_id *id);
// transaction_acks.c
void client_receiver_ack_in(struct client_receiver *receiver, const struct client_id *id,
                            struct client_txn *txn);
void client_transaction_acks_end(struct client_receiver *receiver);
void client_receiver_negative_ack(struct client_receiver *receiver, const struct client_id *id);
void client_receiver_set_paused(struct client_receiver *receiver, bool is_paused);
void client_receiver_redeliver(struct client_receiver *receiver);
void client_receiver_redeliver_one(struct client_receiver *receiver, const struct client_id *id,
                                   bool is_lost);
// Sends collected acknowledgements now.
void client_acks_send(struct client_receiver *receiver);
void client_acks_send_later(struct client_receiver *receiver);
void client_receiver_discard(struct client_receiver *receiver, const struct client_id *id,
                             enum proto_pulsar_validation_error fault);
// Exclusive and Failover subscriptions keep the order, so all unacknowledged messages are
// redelivered together.
bool client_receiver_keeps_order(const struct client_receiver *receiver);
void client_consumer_commands_open(struct client_receiver *receiver);
void client_consumer_commands_clear(struct client_receiver *receiver);

// subscription_requests.c
enum client_subscription_request_kind {
    ASK_SEEK,
    ASK_SEEK_TIME,
    ASK_UNSUBSCRIBE,
    ASK_LAST,
    ASK_STORE
};
struct client_combined_call {  // collects the responses for all topics of a consumer
    struct client_call *call;
    struct client_more *more;
    unsigned left;
    client_result result;
    bool has_more;
    char why[256];
    struct rt_timer later;
};
void client_receiver_ask(struct client_receiver *receiver,
                         enum client_subscription_request_kind kind, const struct client_id *id,
                         uint64_t time_ms, struct client_combined_call *combined);
// Completes it.
void client_combined_call_end_later(struct client_combined_call *combined, struct rt_loop *loop);
// Fails the requests of the kind ASK_STORE, which a broker does not answer once it has closed the
// consumer.
void client_store_acks_requests_fail(struct client_receiver *receiver);
void client_subscription_requests_end(struct client_receiver *receiver);

#endif
