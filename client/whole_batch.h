// Batches that the caller of a producer puts together itself.
#ifndef GEMINGA_CLIENT_WHOLE_BATCH_H
#define GEMINGA_CLIENT_WHOLE_BATCH_H

#include "client/producer.h"

// Like client_producer_send(), but the messages become one entry, in the first message's partition.
// The result describes the first message. No message may have a transaction, delivery time,
// clusters or sequence id.
client_result client_producer_send_batch(struct client_producer *producer,
                                         const struct client_payload *payloads, size_t count,
                                         struct client_send *send, client_sent_fn *done);

#endif
