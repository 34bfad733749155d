// Checks the acknowledgements of a partition, and turns them into settlements. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACKNOWLEDGEMENTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_ACKNOWLEDGEMENTS_H

#include "broker/service/leases/terms.h"
#include "proto/kafka/shares.h"

// Appends items of struct broker_lease_settlement. Returns a Kafka error code or 0. A nonzero
// `renew_error` is returned if an acknowledgement is a renewal.
int16_t kafka_share_acks_read(const struct proto_kafka_share_partition *partition,
                              int16_t renew_error, struct rt_buf *settlements);

#endif
