// Reads a topic from its beginning for as long as the broker runs, and tells when it has reached
// the end for the first time.
//
// Loop: that of the client.
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_TOPIC_READER_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_TOPIC_READER_H

#include "client/client.h"
#include "runtime/bytes.h"

struct topic_reader;

struct topic_reader_owner {
    // Called when the reader starts at the beginning of the topic. This happens again if the topic
    // was lost.
    void (*began)(struct topic_reader_owner *owner);
    void (*taken)(struct topic_reader_owner *owner, const char *key, struct rt_bytes value);
    void (*caught_up)(struct topic_reader_owner *owner);
};

// Borrows `topic`.
struct topic_reader *topic_reader_open(struct rt_loop *loop, struct client *client,
                                       const char *topic, struct topic_reader_owner *owner);
void topic_reader_close(struct topic_reader *reader, struct rt_task *closed);

#endif
