// Asks the loops of all brokers about their clients and their cached topics.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_FANOUT_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_FANOUT_H

#include "broker/listeners/rocketmq/core/request.h"
#include "broker/service/rpc/broadcast.h"
#include "broker/service/rpc/remote_wire.h"

// The first byte of a call between brokers.
enum rocketmq_subject {
    ROCKETMQ_ASK_IDS,
    ROCKETMQ_ASK_CONNECTIONS,
    ROCKETMQ_ASK_READERS,
    ROCKETMQ_TELL_CHANGES,
    ROCKETMQ_TELL_CLIENT,
    ROCKETMQ_TELL_GROUP,
    ROCKETMQ_ASK_TOPIC,
    ROCKETMQ_SUBJECTS
};

// THE SIDE THAT ANSWERS. A visit goes through the loops of one broker in turn.

struct rocketmq_visit {
    struct rocketmq_server *server;  // of the present loop
    struct rt_bytes query;           // not to be trusted
    struct rt_buf answer;            // each loop appends to it
    struct rocketmq_call call;       // the visitor's, like the next
    struct rt_list link;

    struct rocketmq_server *home;  // private from here
    struct broker_remote_request *request;
    void (*visitor)(struct rocketmq_visit *visit);
    struct rt_task task;
};
// A visitor must call rocketmq_visit_end(), now or later.
typedef void rocketmq_visitor_fn(struct rocketmq_visit *visit);
void rocketmq_visit_end(struct rocketmq_visit *visit);
// `visitors` is static, and has one for each subject.
void rocketmq_fanout_handler_register(struct rocketmq_server *server,
                                      rocketmq_visitor_fn *const *visitors);

// THE SIDE THAT ASKS

// As broker_broadcast_start(). The caller sets only `done`.
void rocketmq_fanout_start(struct rocketmq_server *server, struct broker_broadcast *fanout,
                           enum rocketmq_subject subject, struct rt_bytes query);
// Runs `done` with the replies, or ends the request with the reason. The request's `state` stays
// the caller's. ROCKETMQ_ASK_READERS finds the groups that subscribe to a topic: its query is the
// namespace as a sized field, then the topic, and each reply is a sized field.
void rocketmq_request_fanout(struct rocketmq_request *request, enum rocketmq_subject subject,
                             struct rt_bytes query,
                             void (*done)(struct rocketmq_request *request,
                                          struct rt_bytes answers));

// Fills the empty `list` with the struct rt_bytes of the answers to ROCKETMQ_ASK_IDS, in order and
// each once, and returns their number.
size_t rocketmq_ids_sort(struct rt_bytes answers, struct rt_buf *list);

// Queries and replies consist of sized fields ("parts"), which broker_sized_read() reads.
static inline void rocketmq_part_append(struct rt_buf *out, struct rt_bytes part) {
    struct rt_writer writer = rt_writer_into(out);
    broker_sized_write(&writer, part);
}

#endif
