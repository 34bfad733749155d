// Finds topics by RocketMQ's names. A hit of the cache may be a moment behind. Absence is never
// cached: it is confirmed by the leader of the metadata service. While that is away, a topic that
// any loop of any broker has cached is found.
//
// Loop: that of the server, which may be any.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_DIRECTORY_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_DIRECTORY_H

#include "broker/listeners/rocketmq/core/fanout.h"

enum rocketmq_presence {
    ROCKETMQ_TOPIC_UNDECIDED,  // not known now: the client gets an error that lets it try again
    ROCKETMQ_TOPIC_EXISTS,
    ROCKETMQ_TOPIC_ABSENT,  // certainly, or it is being deleted
    ROCKETMQ_TOPIC_ILLEGAL  // no topic can have this name
};
enum { ROCKETMQ_MAY_WRITE = 2, ROCKETMQ_MAY_READ = 4, ROCKETMQ_TOPIC_ID_BYTES = 16 };

struct rocketmq_topic {
    enum rocketmq_presence presence;
    const char *why;          // unless it exists
    struct rt_bytes given;    // the name for clients
    struct broker_name name;  // without a partition's suffix
    uint32_t partitions;      // at least 1. This and the following only if the topic exists.
    bool is_partitioned;
    uint32_t read_queues, write_queues;   // at most `partitions`
    unsigned permissions;                 // ROCKETMQ_MAY_...
    uint8_t id[ROCKETMQ_TOPIC_ID_BYTES];  // a topic that is deleted and created again gets another
    const char *message_type;             // static; the attribute message.type, or NULL
    const char *why_kept;                 // static; why it must not be deleted, or NULL
};

// Returns the name of the topic that holds a queue. It borrows only from `arena`.
struct broker_name rocketmq_queue_name(const struct rocketmq_topic *topic, uint32_t queue,
                                       struct rt_arena *arena);

struct broker_defaults_query;
// The queues of a topic that is created on first use, for a producer that wants this many.
uint32_t rocketmq_initial_queue_count(const struct broker_defaults_query *defaults,
                                      uint32_t wanted);

// LOOKUPS, which check no permission

// Returns an existing topic from the cache, valid until the caller returns to the loop. The cache
// cannot prove absence: neither of a topic, by NULL, nor of a queue beyond `partitions`.
const struct rocketmq_topic *rocketmq_directory_peek(struct rocketmq_server *server,
                                                     const char *space, struct rt_bytes given);

// Owned by the caller, who sets the inputs and zeroes the rest. The inputs are borrowed until
// `done`.
struct rocketmq_lookup {
    const char *space;
    struct rt_bytes given;
    uint32_t partitions_min;  // the cache is not believed if it has fewer
    bool is_fresh;            // nor is it otherwise
    bool only_looks;          // the topic will not be used by offset, so its record is not changed
    // If not 0, a missing topic is created with this many queues, if its namespace permits that.
    // The topics of a group's retries and dead letters are created in any namespace, with one
    // queue. A namespace's default for partitions takes precedence over this number.
    uint32_t creates;
    struct rocketmq_request *request;  // for the audit log of a creation; may be NULL
    struct rt_arena *arena;            // of the result
    // Called once in a later turn, after at most 10 seconds. It may free the lookup. Lookups of one
    // topic end in their order.
    void (*done)(struct rocketmq_lookup *lookup);
    struct rocketmq_topic topic;  // result

    struct rocketmq_search *search;  // private
};
// Returns a lookup in the namespace and the arena of a request.
struct rocketmq_lookup rocketmq_lookup_of(struct rocketmq_request *request, struct rt_bytes given,
                                          void (*done)(struct rocketmq_lookup *lookup));
void rocketmq_lookup_start(struct rocketmq_server *server, struct rocketmq_lookup *lookup);
// `done` is not called. Harmless if the lookup is not under way.
void rocketmq_lookup_abandon(struct rocketmq_lookup *lookup);
// Answers ROCKETMQ_ASK_TOPIC from the cache.
void rocketmq_directory_visit(struct rocketmq_visit *visit);

// FOR REQUESTS

// `topic` exists, and lives as long as the request.
typedef void rocketmq_found_fn(struct rocketmq_request *request,
                               const struct rocketmq_topic *topic);

// Each of these checks the permission and finds the topic, or ends the request with the reason.
// `found` runs before the call returns if nothing has to be read. Requests for one topic keep their
// order. The request's `state` stays the caller's. `queue` has to be one of the partitions, unless
// it is negative. `permissions` and the numbers of queues for reading and writing are not checked.
void rocketmq_request_find_queue(struct rocketmq_request *request, struct rt_bytes given,
                                 int64_t queue, enum broker_operation operation, uint32_t creates,
                                 rocketmq_found_fn *found);
static inline void rocketmq_request_find_topic(struct rocketmq_request *request,
                                               struct rt_bytes given,
                                               enum broker_operation operation,
                                               rocketmq_found_fn *found) {
    rocketmq_request_find_queue(request, given, -1, operation, 0, found);
}
// A consumer commits for its group and follows its resets, so it also needs the permission for the
// group. The group's retry topic is created if missing, since clients get its route before it
// exists.
void rocketmq_request_find_queue_for_group(struct rocketmq_request *request, struct rt_bytes given,
                                           int64_t queue, struct rt_bytes group,
                                           rocketmq_found_fn *found);

#endif
