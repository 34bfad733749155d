// The types that topics and listeners share: subscription types, access modes, and the ids of
// messages and transactions. Each listener converts the types of its protocol to these. Pure.
#ifndef GEMINGA_BROKER_TYPES_MESSAGING_H
#define GEMINGA_BROKER_TYPES_MESSAGING_H

#include "proto/pulsar/managed_ledger.h"

// broker/topic/subscription.h describes how each type distributes entries.
enum broker_subscription_type {
    BROKER_SUB_EXCLUSIVE,
    BROKER_SUB_SHARED,
    BROKER_SUB_FAILOVER,
    BROKER_SUB_KEY_SHARED,
    BROKER_SUB_TYPES
};
// Returns the name that policies and statistics use, such as "Key_Shared".
const char *broker_subscription_type_name(enum broker_subscription_type type);

// Whether a producer shares its topic with others (broker/topic/producer.h).
enum broker_access_mode {
    BROKER_ACCESS_SHARED,
    BROKER_ACCESS_EXCLUSIVE,
    BROKER_ACCESS_WAIT_FOR_EXCLUSIVE,
    BROKER_ACCESS_EXCLUSIVE_WITH_FENCING
};

// An entry, or some messages of a batch, as a client names them to acknowledge or to seek.
struct broker_entry_id {
    struct proto_ml_position position;
    // One bit for each message of the batch, which is set if the message stays unacknowledged. The
    // words are borrowed. Without words the id names the whole entry.
    const uint64_t *unacked;
    size_t unacked_words;
    uint32_t batch_size;   // 0: the client did not say it
    uint32_t batch_index;  // of one message, in a seek; 0: the first one, or none
};
// Listeners refuse ids with more bitmap words than this, since the words are stored with the
// subscription.
enum { BROKER_UNACKED_WORDS_MAX = 1024 };

struct broker_txn_id {
    uint64_t most, least;  // the number of the coordinator, and of its transaction
};

// A range of key hashes, from 0 to 65535.
struct broker_slot_range {
    int32_t first, last;  // inclusive
};

#endif
