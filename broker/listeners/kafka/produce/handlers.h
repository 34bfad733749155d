// The handlers of this module's requests.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_HANDLERS_H

#include "broker/listeners/kafka/core/request.h"

void kafka_produce_handle(struct kafka_request *request);
void kafka_describe_producers_handle(struct kafka_request *request);

#endif
