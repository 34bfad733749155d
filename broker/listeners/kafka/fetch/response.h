// The response to a Fetch. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H

#include "broker/listeners/kafka/fetch/session.h"

// Fills the response from the session's round, which has ended, and releases its entries.
// `is_full`: it names all partitions of the request, not only those with news. With a
// `converted_max` of 0 it has none of the entries.
void kafka_fetch_response_fill(struct kafka_request *request, struct kafka_session *session,
                               bool is_full, size_t converted_max);
// About how much of the round's entries a response would copy instead of referring to it.
size_t kafka_fetch_bytes_to_copy(const struct kafka_session *session);
// A response ends after so many converted bytes. They are few if other accounts need the loop, or
// if memory is short.
size_t kafka_fetch_converted_max(struct kafka_conn *conn);

#endif
