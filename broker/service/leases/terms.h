// The values that callers and tables of leases share. Pure.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_TERMS_H
#define GEMINGA_BROKER_SERVICE_LEASES_TERMS_H

#include <stdbool.h>
#include <stdint.h>

enum { BROKER_LEASE_DURATION_MAX_MS = 3 * 24 * 3600 * 1000 };  // of a durable lease

struct broker_lease_terms {
    uint32_t duration_ms;
    uint32_t deliveries_max;  // a message that comes back this often is parked
    uint32_t leases_max;      // of the subscription
    bool reads_uncommitted;   // only while the subscription has no ordinary consumer
    // Durable leases are stored with the cursor, and each covers one message (singles.h). Their
    // holder id is a time in milliseconds since 1970, so it means the same to every broker. A
    // message that has come back `deliveries_max` times is "spent". It is not parked, but leased
    // separately from other messages, and its holder has to store it elsewhere.
    bool is_durable;
    bool is_ordered;  // durable: nothing is lent while a lease lasts
};

// Messages of one entry, by their offsets.
struct broker_lease_run {
    int64_t first, last;
    uint32_t deliveries;
};

enum broker_lease_verdict { BROKER_LEASE_FINISH, BROKER_LEASE_RELEASE, BROKER_LEASE_RENEW };

struct broker_lease_settlement {
    int64_t first, last;
    enum broker_lease_verdict verdict;
};

// How much a holder takes. What it gets is subtracted.
struct broker_lease_appetite {
    int64_t messages, bytes;
    bool is_exact;   // otherwise the last entry is taken whole
    bool has_taken;  // until then an entry may exceed `bytes`
};

#endif
