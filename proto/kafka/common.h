// Structs that several families of messages share.
#ifndef GEMINGA_PROTO_KAFKA_COMMON_H
#define GEMINGA_PROTO_KAFKA_COMMON_H

#include "proto/kafka/errors.h"
#include "proto/kafka/table.h"

// clang-format off
PROTO_KAFKA_STRUCT(leader,
    (int32, leader_id, .initial = -1),
    (int32, leader_epoch, .initial = -1));
PROTO_KAFKA_STRUCT(node_endpoint,
    (int32, node_id),
    (string, host),
    (int32, port),
    (string, rack, .nullable = true));
PROTO_KAFKA_STRUCT(topic_partitions,
    (string, topic),
    (int32s, partitions));
PROTO_KAFKA_STRUCT(topic_indexes,
    (string, name),
    (int32s, partition_indexes));
PROTO_KAFKA_STRUCT(topic_id_partitions,
    (uuid, topic_id),
    (int32s, partitions));
// clang-format on

#endif
