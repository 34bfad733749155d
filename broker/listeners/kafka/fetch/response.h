// The response to a Fetch. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H

#include "broker/listeners/kafka/fetch/session.h"

// Fills the response from the session's round, which has ended, and releases its entries.
// `is_full`: it names all partitions of the request, not only those with news.
void kafka_fetch_response_fill(struct kafka_request *request, struct kafka_session *session,
                               bool is_full);

#endif
