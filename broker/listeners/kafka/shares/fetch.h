// ShareFetch and ShareAcknowledge.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_FETCH_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_FETCH_H

#include "broker/listeners/kafka/core/request.h"

void kafka_share_fetch_handle(struct kafka_request *request);
void kafka_share_acknowledge_handle(struct kafka_request *request);

#endif
