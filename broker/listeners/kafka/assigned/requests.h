// Calls to coordinators and owners of topics (broker/service/rpc/remote.h) whose bytes are
// structs in Kafka's flexible encoding. They are repeated after temporary refusals, because Kafka's
// admin clients report such an error to the user.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_REQUESTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_REQUESTS_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/service/rpc/retry.h"

enum { KAFKA_REQUEST_TIMEOUT_MS = 15000 };

// A request to a coordinator, owned by the caller. What it points to is borrowed until `done`.
struct kafka_query {
    struct kafka_server *server;
    struct broker_retried_call call;  // the caller sets `retry_ms`, the handler and its key
    const struct proto_kafka_table *answer_table;
    struct rt_arena *arena;  // of the answer
    // Runs once, in a later turn, with either a refusal or an answer.
    void (*done)(struct kafka_query *query, const struct broker_refusal *refusal,
                 const void *answer);
};
// If `table` is NULL, the call has no payload.
void kafka_query_send(struct kafka_query *query, const struct proto_kafka_table *table,
                      const void *value);

struct rt_bytes kafka_query_encode(const struct proto_kafka_table *table, const void *value,
                                   struct rt_arena *arena);
// Returns NULL if the bytes are malformed, and then sets `refusal`.
const void *kafka_query_decode(const struct proto_kafka_table *table, struct rt_bytes bytes,
                               struct rt_arena *arena, const struct broker_refusal **refusal);

// For handlers. kafka_query_read returns NULL after refusing a malformed request.
const void *kafka_query_read(struct broker_remote_request *request,
                             const struct proto_kafka_table *table, struct rt_arena *arena);
void kafka_query_answer(struct broker_remote_request *request,
                        const struct proto_kafka_table *table, const void *answer);
void kafka_query_refuse(struct broker_remote_request *request, enum broker_reason reason,
                        const char *why);

#endif
