// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_OFFSETS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_OFFSETS_H

#include "broker/listeners/kafka/core/request.h"

void kafka_share_offsets_describe_handle(struct kafka_request *request);
void kafka_share_offsets_alter_handle(struct kafka_request *request);
void kafka_share_offsets_delete_handle(struct kafka_request *request);

#endif
