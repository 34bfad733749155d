// What the backlogs on topics share on one loop.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_BACKLOGS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_BACKLOGS_H

#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/entries.h"
#include "broker/listeners/amqp/core/server.h"
#include "broker/service/backlogs/backlog.h"

struct amqp_backlogs {
    struct amqp_converter converter;
    struct broker_backlog_cache cache;
    // Consecutive appends to one queue within one turn.
    struct amqp_burst {
        uint64_t queue_id, turn_ns, wall_ms, count;
    } burst;
    struct rt_log_limit log_limit;
};

void amqp_backlogs_open(struct amqp_server *server);
void amqp_backlogs_close(struct amqp_server *server, struct rt_task *closed);
void amqp_queue_searches_open(struct amqp_server *server);  // queue_search.c

// Converts a stored message, and gives the caller a reference. `queue` becomes the routing key of
// another protocol's message.
const struct amqp_message *amqp_backlogs_convert(const struct amqp_server *server,
                                                 struct rt_bytes queue,
                                                 const struct broker_backlog_message *source);

// Where the messages of a stored queue are.
struct amqp_store {
    struct amqp_server *server;
    struct amqp_queue_address address;
    struct rt_bytes topic, pulsar_topic;  // full names; the second may be empty, and a 0 follows it
    uint8_t priority_max;
    bool is_quorum, is_stream;
    struct broker_backlog *backlog;  // NULL: it is not open
};

// Maps an AMQP priority to `queue.priority`, which has 32 levels. With more priorities, the lowest
// 16 keep their own levels and the others are spread evenly; only Geminga 0.3 then orders by this
// value.
uint8_t amqp_priority_level(uint8_t priority, uint8_t priority_max);

struct amqp_append {
    struct broker_backlog_origin origin;
    uint64_t sequence;
    void *tag;
};
void amqp_store_append(const struct amqp_store *store, const struct amqp_message *message,
                       const struct amqp_append *append);

enum { AMQP_FEED_NAME_SIZE = 96 };
// The name of the queue's subscription of `pulsar_topic`.
void amqp_store_feed_name(const struct amqp_store *store, char name[AMQP_FEED_NAME_SIZE]);
// Deletes the queue's topic and its subscription of `pulsar_topic`. `store` is borrowed during the
// call.
void amqp_store_remove(const struct amqp_store *store, void (*done)(void *context, rt_err err),
                       void *context);

#endif
