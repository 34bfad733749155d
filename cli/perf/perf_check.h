// Checks that a subscription gets each message of a topic once, and in the order that its type
// promises. The messages must come from one producer that began with an empty topic, so that their
// sequence ids count from 0.
#ifndef GEMINGA_CLI_PERF_PERF_CHECK_H
#define GEMINGA_CLI_PERF_PERF_CHECK_H

#include "client/consumer.h"

// Starts zeroed.
struct perf_check {
    uint64_t next;         // Exclusive and Failover: the sequence id that must come next
    struct rt_buf seen;    // otherwise: a bit for each sequence id that has come
    struct rt_buf latest;  // Key_Shared: uint64_t for each key, the sequence id that may come next
};

// Returns false if the message came before, or too early or too late. A lost message of a Shared or
// Key_Shared subscription is noticed only by the number of messages. The order of a key is checked
// if the key is a number below PERF_CHECK_KEYS.
enum { PERF_CHECK_KEYS = 1 << 24 };
bool perf_check(struct perf_check *check, enum proto_pulsar_subscription_type type,
                const struct client_message *message);
void perf_check_fini(struct perf_check *check);

#endif
