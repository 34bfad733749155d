// Protocol-independent reasons why the broker refuses a client's request. Each listener has one
// table from these reasons to its own codes. Pure.
#ifndef GEMINGA_BROKER_TYPES_REFUSAL_H
#define GEMINGA_BROKER_TYPES_REFUSAL_H

#include <stdbool.h>

#include "runtime/err.h"

enum broker_reason {
    BROKER_REASON_OTHER,

    // The same request may succeed later.
    BROKER_REASON_NOT_READY,    // the topic is being closed or has another owner: look it up again
    BROKER_REASON_NO_METADATA,  // the metadata service did not answer
    BROKER_REASON_STORAGE,      // entries or positions could not be read or stored
    BROKER_REASON_TOO_MANY_REQUESTS,
    BROKER_REASON_BACKLOG_HOLD,  // the backlog quota is exceeded, and its policy lets clients wait
    BROKER_REASON_NO_COORDINATOR,  // the transaction coordinator is not ready on this broker

    // Any request.
    BROKER_REASON_NOT_AUTHENTICATED,
    BROKER_REASON_NOT_AUTHORIZED,
    BROKER_REASON_NOT_ALLOWED,  // a setting, a policy or a fixed limit forbids the request
    BROKER_REASON_TOPIC_NAME,   // the name of the topic is invalid
    BROKER_REASON_NO_TOPIC,     // the topic, its namespace or its schema does not exist
    BROKER_REASON_SCHEMA,       // the schema is invalid, incompatible or missing

    // Producers and their messages.
    BROKER_REASON_TERMINATED,
    BROKER_REASON_PRODUCER_BUSY,    // another producer has the name or the topic, or there are too
                                    // many
    BROKER_REASON_PRODUCER_FENCED,  // the producer cannot have exclusive access
    BROKER_REASON_BACKLOG_FULL,  // the backlog quota is exceeded, and its policy lets clients fail
    BROKER_REASON_NOT_ENCRYPTED,
    BROKER_REASON_TOO_LARGE,
    BROKER_REASON_CHECKSUM,
    BROKER_REASON_BROKER_METADATA,  // the entry has metadata that only brokers write

    // Consumers.
    BROKER_REASON_SUBSCRIPTION_NAME,    // the name is empty or reserved
    BROKER_REASON_NO_SUBSCRIPTION,      // it does not exist and may not be created
    BROKER_REASON_SUBSCRIPTION_IN_USE,  // it cannot be deleted, because it has other consumers
    BROKER_REASON_NO_CONSUMER,          // the consumer was closed
    BROKER_REASON_CONSUMER_BUSY,        // another consumer conflicts with it, or there are too many
    BROKER_REASON_CONSUMER_PROPERTIES,  // they are larger than maxConsumerMetadataSize
    BROKER_REASON_KEY_RANGES,           // its ranges of key hashes are invalid or taken

    // Transactions.
    BROKER_REASON_NO_TXN,
    BROKER_REASON_TXN_NOT_OPEN,
    BROKER_REASON_TXN_CONFLICT,  // another transaction has acknowledged the message

    BROKER_REASONS
};

// `why` is a text for people. NULL: the request is not refused.
struct broker_refusal {
    enum broker_reason reason;
    const char *why;
};

// Returns the reason for an error of loading a topic, or of storage.
enum broker_reason broker_reason_of(rt_err err);
// Whether a client should repeat the request after a pause.
bool broker_reason_is_temporary(enum broker_reason reason);
// Returns a word for logs and text protocols, such as "not_authorized".
const char *broker_reason_name(enum broker_reason reason);

#endif
