// A consumer of a topic on this loop.
//
//   service_consumer_attach -> [loaded] -> ready -> [ended] -> [closed]
//                                       \-> refused
//
// The caller ends each consumer with service_consumer_detach, in any state, also after `refused`
// and `closed`. From then on only `released` follows. `deliver`, `is_full`, `activated` and `ended`
// run during a dispatch and must call no function of a consumer; the other events may.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_CONSUMER_H
#define GEMINGA_BROKER_SERVICE_ATTACH_CONSUMER_H

#include "broker/service/attach/attach.h"
#include "runtime/slab.h"

struct service_consumer;
struct broker_entry_facts;

// One entry for the consumer. Valid during the event; take a reference of `entry` to keep it.
struct service_delivery {
    struct proto_ml_position position;
    struct rt_slice entry;                   // as it is stored, in Pulsar's format
    const struct proto_pulsar_entry *parts;  // of `entry`
    const struct broker_entry_facts *facts;  // broker/topic/entry.h, for broker/service itself
    uint32_t messages;                       // counts acknowledged messages of the entry, too
    uint32_t redeliveries;
    // One bit for each message of the batch that is to be delivered. The others were acknowledged
    // or removed by a compaction, and cost no credit. Without words all messages are delivered.
    const uint64_t *unacked;
    size_t unacked_words;
};

// The events marked "optional" may be NULL.
struct service_consumer_events {
    void (*ready)(void *context);  // it has joined its subscription, and has no credits yet
    void (*refused)(void *context, const struct broker_refusal *refusal);
    void (*closed)(void *context, const struct service_closure *closure);
    void (*deliver)(void *context, const struct service_delivery *delivery);
    // The last event, in a later turn than the detach. The consumer's memory is gone.
    void (*released)(void *context);
    // Optional. Returns true if the client can take nothing until service_consumer_resume.
    // `has_entries` means that entries were read for the subscription and wait.
    bool (*is_full)(void *context, bool has_entries);
    // Optional. Failover: whether it is the active consumer. Never before `ready`.
    void (*activated)(void *context, bool is_active);
    // Optional. The topic is terminated, and the subscription has acknowledged all entries.
    void (*ended)(void *context);
    void (*loaded)(void *context);  // optional, as for producers
    // Optional. A new consumer conflicts with this one. The caller finds out whether the client is
    // alive, then calls service_consumer_confirm_alive or detaches. NULL: it counts as alive.
    void (*probed)(void *context);
};

// The read limit that one connection's consumers on a loop share (broker/topic/read_window.h).
// Consumers with the same window do not probe each other. It is freed after all are detached.
struct service_window;
struct service_window *service_window_new(struct broker_service *service);
void service_window_free(struct service_window *window);  // NULL is permitted

struct service_consumer_options {
    struct service_attachment attachment;
    const struct service_consumer_events *events;
    struct service_window *window;  // NULL: its reads are not limited
    struct rt_bytes subscription;
    enum broker_subscription_type type;
    bool is_durable;  // otherwise the subscription ends with its last consumer

    // Stored with a new subscription; they may name its filter.
    const struct proto_pulsar_property *subscription_properties;
    size_t subscription_property_count;

    // A new subscription starts after the last entry, unless one of these is set.
    bool starts_at_oldest;
    // A subscription that is not durable starts with the entry at this position. NULL: none.
    const struct proto_ml_position *start;
    uint32_t start_index;  // of a message in the batch there, if the topic has split it
    // The subscription starts with the messages of the last `rollback_s` seconds, as does an
    // existing one without consumers.
    uint64_t rollback_s;

    int32_t priority;
    uint32_t entry_size_max;  // the client cannot read a larger entry; 0: any
    bool reads_compacted;
    bool is_replicated;  // geo-replication keeps the position up to date in other clusters
    // The consumer gets only the keys whose hashes lie in `ranges`.
    bool is_sticky;
    const struct broker_slot_range *ranges;
    size_t range_count;
    bool allows_out_of_order;  // Key_Shared: a key may move while it has unacknowledged entries
};

// Never fails: a refusal comes as an event.
struct service_consumer *service_consumer_attach(struct broker_service *service,
                                                 const struct service_consumer_options *options);
// Detaches the consumer. Its unacknowledged entries are delivered again, to other consumers.
void service_consumer_detach(struct service_consumer *consumer);
// Like service_consumer_detach, for a consumer whose client is gone without having closed it, as
// after a crash.
void service_consumer_detach_lost(struct service_consumer *consumer);
void service_consumer_confirm_alive(struct service_consumer *consumer);
bool service_consumer_is_ready(const struct service_consumer *consumer);
int32_t service_consumer_partition(const struct service_consumer *consumer);  // -1: none

// CREDITS AND ACKNOWLEDGEMENTS. These do nothing unless the consumer is ready.

// A credit is for one message. An entry is delivered whole, so it may take more credits than there
// are.
void service_consumer_add_credits(struct service_consumer *consumer, uint32_t messages);
void service_consumer_resume(struct service_consumer *consumer);  // `is_full` is false again
// The cursor is stored a moment later, so after a crash the entry may be delivered again. Fails
// with RT_ETOOBIG if the subscription keeps too many large batches that are acknowledged in part,
// and with RT_EAGAIN if a filter may have cut the batch and that delivery is not known any more.
rt_err service_consumer_ack(struct service_consumer *consumer, const struct broker_entry_id *id);
const char *service_consumer_ack_failure(rt_err err);  // a text for these errors
// Acknowledges all entries up to this one. Shared and Key_Shared ignore it.
void service_consumer_ack_upto(struct service_consumer *consumer, const struct broker_entry_id *id);
// Returns these entries for redelivery. With `count` 0, and always with Exclusive and Failover:
// all that it has not acknowledged.
void service_consumer_redeliver(struct service_consumer *consumer,
                                const struct broker_entry_id *ids, size_t count);
// Like service_consumer_redeliver, for a consumer that serves several applications: returns the
// entries that one of them held when it died.
void service_consumer_return_lost(struct service_consumer *consumer,
                                  const struct broker_entry_id *ids, size_t count);
// Called when the client has dropped its credits and all entries that it got. The entries are
// delivered again.
void service_consumer_restart(struct service_consumer *consumer);

struct service_consumer_stats {
    struct rt_bytes name;
    enum broker_subscription_type type;
    uint64_t credits, unacked;  // messages
    uint64_t backlog;           // entries of the subscription
    // Each rate is per second.
    double messages_rate, bytes_rate, redelivered_rate, acked_rate;
};
// The consumer must be ready.
struct service_consumer_stats service_consumer_stats(const struct service_consumer *consumer);

// REQUESTS. The consumer is ready at the call, and may be detached before the answer.

// Moves the subscription to the entry `id`, or if that is NULL to the first message published at
// `time_ms` or later. All its consumers get `closed` within this call, and can attach again after
// the answer, which comes when the new position is stored.
void service_consumer_seek(struct service_consumer *consumer, const struct broker_entry_id *id,
                           uint64_t time_ms, struct service_request *request);

// Answers when all acknowledgements so far are stored, so that a crash cannot undo them.
void service_consumer_store_acks(struct service_consumer *consumer,
                                 struct service_request *request);

// Finds the last message that this consumer can get.
struct service_last_message {
    struct service_request request;
    struct proto_ml_position position;  // results from here; -1:-1: there is none
    int32_t batch_index;                // -1: the entry is no batch
    struct proto_ml_position acked;     // the subscription has acknowledged all up to here
};
void service_consumer_find_last(struct service_consumer *consumer,
                                struct service_last_message *last);

// Deletes the subscription, and answers when its records are gone. With `is_forced` its other
// consumers are closed; without it they make the request fail. When the deletion begins, perhaps
// within this call, this consumer gets `closed` with SERVICE_CLOSED_UNSUBSCRIBED.
void service_consumer_unsubscribe(struct service_consumer *consumer, bool is_forced,
                                  struct service_request *request);

// Whether this is a client's compactor, on the subscription `__compaction`.
bool service_consumer_is_compactor(const struct service_consumer *consumer);
// The compactor hands over the ledger that it has written with the messages up to `upto`.
void service_consumer_adopt_ledger(struct service_consumer *consumer, int64_t ledger,
                                   struct proto_ml_position upto, struct service_request *request);

#endif
