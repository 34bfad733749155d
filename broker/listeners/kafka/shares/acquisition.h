// The second half of a ShareFetch: waits on all partitions at once, and takes records from one
// after the other, so that the limits of the request hold for all together.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACQUISITION_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACQUISITION_H

#include "broker/listeners/kafka/shares/exchange.h"

// Returns a partition's error for a refusal of its call.
int16_t kafka_share_error(const struct broker_refusal *refusal);
// `done` runs now or later.
void kafka_share_acquire(struct kafka_share_exchange *exchange,
                         void (*done)(struct kafka_share_exchange *exchange));

#endif
