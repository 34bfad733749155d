// Checks the acknowledgements of a partition, and turns them into settlements. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACKNOWLEDGEMENTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACKNOWLEDGEMENTS_H

#include "broker/service/leases/terms.h"
#include "proto/kafka/shares.h"

// Appends struct broker_lease_settlement. Returns Kafka's error or 0. `renew_error` is the result
// for a renewal, if it is not 0.
int16_t kafka_share_acks_read(const struct proto_kafka_share_partition *partition,
                              int16_t renew_error, struct rt_buf *settlements);

#endif
