// Fetch. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_FETCH_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_FETCH_H

#include "broker/listeners/kafka/core/request.h"

void kafka_fetch_handle(struct kafka_request *request);

#endif
