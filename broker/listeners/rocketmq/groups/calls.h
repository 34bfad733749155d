// Calls to the coordinator of a group. A call begins with its verb; its other bytes are below. A
// part is as in core/fanout.h.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_CALLS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_CALLS_H

#include "broker/listeners/rocketmq/core/fanout.h"
#include "broker/service/groups/groups.h"

#define ROCKETMQ_GROUP_HANDLER "rocketmq.group"

enum rocketmq_verb {
    ROCKETMQ_SYNC,          // u8 ROCKETMQ_SYNC_..., marks -> u8 switches, a mark for each
    ROCKETMQ_RESET,         // marks ->
    ROCKETMQ_LIST_OFFSETS,  // -> marks; a topic that the group pops has one with the offset -1
    ROCKETMQ_LOCK,          // part: the client's id, marks -> the marks that it holds
    ROCKETMQ_UNLOCK,        // likewise ->
    // u8 whether the group pops the topic, the topic -> u8 switches, be32 retries, JSON
    ROCKETMQ_DESCRIBE,
    ROCKETMQ_CONFIGURE,  // parts: name, value, name, ... ->
    ROCKETMQ_DELETE,     // u8 whether also the offsets ->
    // Asks about the groups of its namespace at the coordinator of any group.
    // A topic -> parts: its groups. Nothing -> parts: group, JSON, group, ...
    ROCKETMQ_LIST_GROUPS,
    ROCKETMQ_VERBS
};
enum { ROCKETMQ_SYNC_READS = 1, ROCKETMQ_SYNC_OF_MEMBER = 2 };
enum rocketmq_switch {
    ROCKETMQ_IS_OFF = 1,
    ROCKETMQ_BROADCAST_IS_OFF = 2,
    ROCKETMQ_HAS_LOCKS = 4,
    ROCKETMQ_POPS = 8
};

// The stored configs of a group. A _PREFIX name is followed by a topic's name as clients know it.
#define ROCKETMQ_CONFIG_JSON "settings"  // as mqadmin shows them
#define ROCKETMQ_CONFIG_OFF "off"        // set or not, like the next
#define ROCKETMQ_CONFIG_NO_BROADCAST "no_broadcast"
#define ROCKETMQ_CONFIG_RETRIES "retries"
#define ROCKETMQ_CONFIG_MODE_PREFIX "pop_mode."  // an operator has chosen POP
#define ROCKETMQ_CONFIG_POPPED_PREFIX "popped."  // a client has popped

enum { ROCKETMQ_RETRIES_DEFAULT = 16, ROCKETMQ_MARKS_MAX = 4096 };

// What a call says about one queue.
struct rocketmq_mark {
    struct rt_bytes topic;  // its local name; for locks that for clients
    uint32_t queue;
    struct coord_topic_id topic_id;
    int64_t offset;     // -1: none
    // When the client's request came; it orders calls that overtake each other. In the answer to
    // ROCKETMQ_SYNC the coordinator's time.
    uint64_t stamp_ns;
    // In a reply from the coordinator: the number of an offset reset that no client has applied
    // yet. In a request: the last reset that a client has applied. 0 means none. For locks see
    // locks.c.
    uint64_t reset;
};
void rocketmq_mark_append(struct rt_buf *out, const struct rocketmq_mark *mark);
// Returns false if there is no further mark, or the reader has failed. The mark borrows from the
// bytes.
bool rocketmq_mark_read(struct rt_reader *reader, struct rocketmq_mark *mark);

enum { ROCKETMQ_QUEUE_KEY_SIZE = sizeof(uint32_t) + PROTO_ROCKETMQ_TOPIC_BYTES_MAX };
// Returns the key under which a queue's lock is stored: the queue as be32, then the topic.
struct rt_bytes rocketmq_queue_key(struct rt_bytes topic, uint32_t queue,
                                   uint8_t key[ROCKETMQ_QUEUE_KEY_SIZE]);

struct rocketmq_groups {
    struct coord_groups *coordinators;
    struct rocketmq_offset_cache *offset_caches;  // uthash by the group's key
    uint64_t stamp_ns;
};

static inline struct rocketmq_groups *rocketmq_groups_of(const struct rocketmq_server *server) {
    return server->states[ROCKETMQ_GROUPS];
}

// coordinator.c
void rocketmq_groups_open(struct rocketmq_server *server);
void rocketmq_groups_destroy(struct rocketmq_server *server);

// Returns the time since 1970, but higher than each earlier result on this loop.
uint64_t rocketmq_timestamp_next(struct rocketmq_server *server);

typedef void rocketmq_asked_fn(struct rocketmq_request *request,
                               const struct broker_refusal *refusal, struct rt_bytes answer);
// Repeats the call for 2 seconds while the coordinator moves. `bytes` follow the verb, and are
// copied. `done` runs in a later turn. The request's `state` stays the caller's.
void rocketmq_coordinator_ask(struct rocketmq_request *request, struct rt_bytes group,
                              enum rocketmq_verb verb, struct rt_bytes bytes,
                              rocketmq_asked_fn *done);

#endif
