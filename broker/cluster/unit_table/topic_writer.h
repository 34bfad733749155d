// Writes messages with keys to a topic, for as long as the broker runs. Messages wait until the
// topic can be written to. A newer message replaces one with the same key that still waits.
//
// Loop: that of the client.
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_TOPIC_WRITER_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_TOPIC_WRITER_H

#include "client/client.h"
#include "runtime/bytes.h"

struct topic_writer;

// Borrows `topic`.
struct topic_writer *topic_writer_open(struct rt_loop *loop, struct client *client,
                                       const char *topic);
// Sends a message; an empty `value` removes the key. Borrows both for the call. A message that
// could not be stored for half a minute is dropped and logged.
void topic_writer_send(struct topic_writer *writer, const char *key, struct rt_bytes value);
void topic_writer_close(struct topic_writer *writer, struct rt_task *closed);

#endif
