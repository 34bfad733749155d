// Decodes the messages that a search has found, if they are in Confluent's wire format: a byte 0,
// the id of the schema in 4 bytes, and the value.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_DECODING_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_DECODING_H

#include "broker/service/operator_call.h"

// The server's handler for operator calls. The body is the list of messages. The reply is a copy
// with the members that README.md names, or NULL if no message is in the registry's format.
void registry_decoding_start(struct broker_operator_door *door,
                             struct broker_operator_call *passed);

#endif
