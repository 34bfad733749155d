// ConsumerGroupDescribe and ShareGroupDescribe.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_DESCRIBE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_DESCRIBE_H

#include "broker/listeners/kafka/core/request.h"

void kafka_consumer_group_describe_handle(struct kafka_request *request);
void kafka_share_group_describe_handle(struct kafka_request *request);

#endif
