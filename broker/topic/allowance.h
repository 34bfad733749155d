// The memory that the producers, consumers and requests of one role hold on a loop.
#ifndef GEMINGA_BROKER_TOPIC_ALLOWANCE_H
#define GEMINGA_BROKER_TOPIC_ALLOWANCE_H

#include <stddef.h>
#include <stdint.h>

// Unacknowledged messages that each consumer may have even when the allowance is used up, so that
// its own acknowledgements always let it continue.
enum { BROKER_ALLOWANCE_UNACKED_MIN = 10 };

// Unacknowledged entries of a subscription are charged to its tenant's state this many at a time.
enum { BROKER_PENDING_CHARGE_STEP = 64 };

struct broker_allowance {
    size_t used_bytes, max_bytes;
    uint64_t blocks;  // how often a consumer got no entry because it was used up
};

#endif
