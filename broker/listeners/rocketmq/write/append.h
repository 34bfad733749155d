// Stores messages in a topic of any broker. The caller has checked the permission.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_APPEND_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_APPEND_H

#include "broker/listeners/rocketmq/core/server.h"
#include "broker/service/handles/writer.h"
#include "broker/types/refusal.h"
#include "proto/rocketmq/message.h"

// Expands a compressed body into `arena`, and clears the flag. Returns a static reason for an
// illegal body, or NULL.
const char *rocketmq_body_expand(struct rocketmq_server *server,
                                 struct proto_rocketmq_message *message, struct rt_arena *arena);
// Makes the stored form (../core/names.h) of a client's message, from its body, properties, flag,
// system flags, retries, born time and born host. It borrows from `message` and `arena`, and has
// space for `more_properties`. Returns a static reason for an illegal message, or NULL.
const char *rocketmq_message_convert(struct rocketmq_server *server,
                                     const struct proto_rocketmq_message *message,
                                     size_t more_properties, struct rt_arena *arena,
                                     struct broker_message *stored);

// Adds one of the `more_properties` that were reserved. Name and value are borrowed.
void rocketmq_message_add_property(struct broker_message *stored, const char *name,
                                   struct rt_bytes value);

// Owned by the caller, and borrowed with its messages until `done`.
struct rocketmq_append {
    // Runs once, after the call, and at the latest when the topic has stored nothing for 20
    // seconds. If `refusal` is NULL, a quorum has stored the messages, and `offset` is that of the
    // first, or -1 if unknown. After a refusal they may be stored nevertheless.
    void (*done)(struct rocketmq_append *append, const struct broker_refusal *refusal,
                 int64_t offset);
    // A verdict has its own writer, since a full staging topic holds back the writer of messages.
    bool is_verdict;

    struct rt_list link;  // private from here
    struct rocketmq_line *line;
    const struct broker_message *messages;
    size_t count;
    uint64_t began_ns;
    struct broker_write write;  // of the first append of an entry, like the next
    size_t sharers;             // the appends of the entry
};
// `topic` is the valid full name of a partition, or of a topic that is not partitioned; it is
// copied. The messages become one entry. Appends of one loop to a topic keep their order, but see
// README.md. Only a staging topic is created, if its namespace permits that, and it has no offsets.
void rocketmq_append_start(struct rocketmq_server *server, struct rt_bytes topic,
                           const struct broker_message *messages, size_t count,
                           struct rocketmq_append *append);

#endif
