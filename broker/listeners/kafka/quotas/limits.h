// Holds clients to their byte rates. As in Kafka, a rate holds for each broker.
//
// Each loop has a copy of a quota's token bucket. It takes the bytes of its own connections at
// once, and those of the other loops when their report arrives, which is within 50 ms.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_LIMITS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_LIMITS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/quotas/entities.h"

// These three read the client id, so the request must still have its frame.

// Counts the bytes, and returns for how long the client has to pause, or 0.
uint64_t kafka_quota_charge(struct kafka_request *request, enum kafka_quota_rate rate,
                            size_t bytes);
// The bytes that a fetch should ask for at most, so that its pause is short.
size_t kafka_quota_fetch_bytes_max(struct kafka_request *request);
// Charges the records of a fetch, pauses the connection, and raises `*throttle_ms` to that pause.
void kafka_quota_charge_fetch(struct kafka_request *request, size_t bytes, int32_t *throttle_ms);

// Called by module.c.
void kafka_quota_limits_open(struct kafka_server *server);
void kafka_quota_limits_forget(struct kafka_conn *conn);
void kafka_quota_limits_close(struct kafka_server *server);
void kafka_quota_limits_destroy(struct kafka_server *server);

#endif
