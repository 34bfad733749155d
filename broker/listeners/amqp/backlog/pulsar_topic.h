// A queue with x-pulsar-topic also has its own topic, like any other queue, because the named topic
// may have partitions on many brokers. The *feed* moves the named topic's messages into the queue.
// The *outlet* copies each message that was routed to the queue to the named topic; the feed skips
// these copies.
//
// Loop: the queue's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_PULSAR_TOPIC_H
#define GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_PULSAR_TOPIC_H

#include "broker/listeners/amqp/backlog/backlogs.h"

// The tag of an append of the feed or the outlet.
struct amqp_append_tag {
    void (*appended)(struct amqp_append_tag *tag, rt_err err);
};

struct amqp_feed;
struct amqp_feed_events {
    // Called once, when the first messages are in the queue, or there seem to be none.
    void (*started)(void *context);
    // Reports whether the queue may hold messages that the subscription will redeliver.
    void (*doubted)(void *context, bool has_doubts);
};
// `store` is borrowed until the close. `has_doubts` is the value last reported by `doubted`, or
// true after a crash.
struct amqp_feed *amqp_feed_open(const struct amqp_store *store, bool has_doubts,
                                 const struct amqp_feed_events *events, void *context);
void amqp_feed_stop(struct amqp_feed *feed);  // no append and no event follows
// Call it after amqp_feed_stop, when all appends have their results.
void amqp_feed_close(struct amqp_feed *feed, struct rt_task *closed);

struct amqp_outlet;
// `appended` is as in backlog.h, and succeeds if both topics have the message.
struct amqp_outlet *amqp_outlet_open(const struct amqp_store *store,
                                     void (*appended)(void *context, rt_err err), void *context);
struct amqp_append_tag *amqp_outlet_add(struct amqp_outlet *outlet,
                                        const struct amqp_message *message);
// Call it when all appends have their results.
void amqp_outlet_close(struct amqp_outlet *outlet, struct rt_task *closed);

#endif
