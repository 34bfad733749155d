// The producer name in a dead letter that was sent back: "FIRST geminga.sentBack:TOPIC". FIRST is
// the producer of the original message, and TOPIC the full name of the topic or partition. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SENT_BACK_NAME_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SENT_BACK_NAME_H

#include "runtime/bytes.h"

// `producer` may already be such a name, if the message was sent back before.
void queue_sent_back_name_print(struct rt_bytes producer, const char *topic, struct rt_buf *out);
bool queue_sent_back_name_is_of(struct rt_bytes producer, struct rt_bytes topic);
// Returns the part FIRST of a sent-back name, or any other name as it is.
struct rt_bytes queue_original_producer_name(struct rt_bytes producer);

#endif
