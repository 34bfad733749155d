// The requests that a broker serves for the jobs (job.h) of any broker. Loop: any.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_REQUESTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_REQUESTS_H

#include "broker/listeners/kafka/core/conn.h"

// These handlers run one of Kafka's requests with a user's rights. The payload is a line from
// kafka_requester_encode(), then the frame with its length prefix. The reply is a frame without
// that prefix.
#define KAFKA_ASK_OWNER "kafka.ask-owner"
#define KAFKA_ASK_BROKER "kafka.ask-broker"
// This handler takes a group's key and checks no permission. It replies with a JSON object:
// `coordinator` is the partition that stores the group, `group` is as in group_json.h or absent,
// and `complete` says that nothing was left out of `group`.
#define KAFKA_ASK_GROUP "kafka.ask-group"

// Returns false if a role is not UTF-8.
bool kafka_requester_encode(const char *space, const struct broker_principal *principal,
                            struct rt_buf *out);
void kafka_query_handlers_register(struct kafka_server *server);

#endif
