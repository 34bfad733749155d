// The response to a Fetch. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_RESPONSE_H

#include "broker/listeners/kafka/fetch/session.h"

// Fills the response from the session's ended round, and releases the round's entries. With
// `is_full` it names all partitions of the request, not only the changed ones. If `converted_max`
// is 0 it includes no entries.
void kafka_fetch_response_fill(struct kafka_request *request, struct kafka_session *session,
                               bool is_full, size_t converted_max);
// Estimates how many bytes of the round's entries a response would copy instead of referencing.
size_t kafka_fetch_bytes_to_copy(const struct kafka_session *session);
// Returns the most converted bytes that a response may have. The limit is low if other accounts
// need the loop, or if memory is short.
size_t kafka_fetch_converted_max(struct kafka_conn *conn);

#endif
