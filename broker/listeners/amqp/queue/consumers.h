// The consumers of a queue, the messages that they hold, and the choice of the next one to serve.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_CONSUMERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_CONSUMERS_H

#include "broker/listeners/amqp/queue/taken.h"

enum amqp_role {
    AMQP_ROLE_HOLDER,     // It was cancelled or stands for gets, and ends with its last message.
    AMQP_ROLE_APPLICANT,  // Its CONSUME waits for the grace time, a deletion, or its first offset.
    AMQP_ROLE_SUBSCRIBER
};

struct amqp_queue_consumer {
    uint64_t id;
    UT_hash_handle hh;
    struct amqp_attachment *attachment;
    struct rt_list link;  // in the attachment
    enum amqp_role role;
    struct amqp_consume terms;  // with the credit that is left
    struct rt_list application;
    uint64_t serial;  // of an applicant's request

    struct rt_list held;       // in the order of delivery
    struct rt_list unclaimed;  // held since an earlier attachment
    uint64_t held_count;       // of both lists
    // The number of messages that this consumer claimed too late or got from a stream. They count
    // against its prefetch until the client settles them.
    uint64_t lost_count;
    uint64_t busy_ns;  // its last settlement, or the first delivery after it had settled all
    uint32_t open_gets;

    struct broker_replay *replay;  // of a stream, unless it is a holder
    struct rt_list due;

    struct rt_pqueue_node node;
    uint64_t turn;
    bool is_in_line, has_room;
    bool is_owed_turn;  // It has released a message that its client has not seen.
    bool is_back;  // The grace time does not wait for it any longer.
};

void amqp_queue_consumers_init(struct amqp_queue *queue);
void amqp_queue_consumers_fini(struct amqp_queue *queue);  // requeues nothing
// Accepts or refuses new consumers and elects the single active one. Does nothing in the grace time
// or during a deletion.
void amqp_queue_consumers_admit(struct amqp_queue *queue);
// Returns the consumer whose turn it is, and ends that turn. At least one consumer must have
// capacity.
struct amqp_queue_consumer *amqp_queue_consumers_next(struct amqp_queue *queue);

struct amqp_queue_consumer *amqp_queue_consumer_find(const struct amqp_queue *queue, uint64_t id);
struct amqp_queue_consumer *amqp_queue_consumer_add(struct amqp_attachment *attachment,
                                                    uint64_t id);
// Call this after changing a consumer or using the functions below. It frees a consumer that
// remained only to hold messages and has none left.
void amqp_queue_consumer_review(struct amqp_queue_consumer *consumer);

void amqp_queue_consumer_subscribe(struct amqp_queue_consumer *consumer,
                                   const struct amqp_queue_request *consume);
void amqp_queue_consumer_decide(struct amqp_queue_consumer *consumer);    // answers an applicant
void amqp_queue_consumer_make_due(struct amqp_queue_consumer *consumer);  // it has a replay
void amqp_queue_consumer_cancel(struct amqp_queue_consumer *consumer);
void amqp_queue_consumer_close(struct amqp_queue_consumer *consumer);  // cancels and requeues
void amqp_queue_consumer_hold(struct amqp_queue_consumer *consumer, struct amqp_taken *taken);
// Ignores a message that the consumer does not hold.
void amqp_queue_consumer_settle(struct amqp_queue_consumer *consumer, struct amqp_message_id id,
                                enum amqp_outcome outcome);
void amqp_queue_consumer_release_unclaimed(struct amqp_queue_consumer *consumer);

#endif
