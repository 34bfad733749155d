// The memory of lease queues. Entries that were only read ahead count as the tenant's data in
// flight. All of a tenant's queues together use at most an eighth of that budget. Their groups
// share this amount, and the queues of a group take turns. Leased entries have to stay, so they
// count as the tenant's state.
//
// A group is the queues of one tenant on one loop whose subscriptions have the same name.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_MEMORY_H
#define GEMINGA_BROKER_SERVICE_LEASES_MEMORY_H

#include "broker/topic/topic.h"

enum { LEASE_READ_BYTES = 1 << 20 };  // what one queue reads ahead

struct lease_memory {
    struct rt_timer *timer;  // is fired when the queue's turn has come
    uint64_t used_ns;        // when a holder last waited or took

    struct lease_group *group;  // private from here
    struct rt_list link;        // in the group, while it waits for its turn
    struct rt_charge fresh, kept;
    size_t reserved_bytes;  // for a read that has begun
    uint64_t reserved_ns;   // 0: there was no reservation since entries last came
    bool has_grown;
};

// `sibling` is the memory of another queue of this tenant and loop, or NULL if there is none. The
// caller has set `timer`, and zeroed the rest.
void lease_memory_init(struct lease_memory *memory, const struct broker_subscription *subscription,
                       const struct lease_memory *sibling);
void lease_memory_fini(struct lease_memory *memory);

void lease_memory_count(struct lease_memory *memory, size_t fresh_bytes, size_t kept_bytes);
// Asks for a turn to read ahead, or ends it. `has_backlog`: entries would come at once.
void lease_memory_request(struct lease_memory *memory, bool wants_more, bool has_backlog);
// Whether the queue must not take entries now. If so, call lease_memory_request() unless the queue
// already waits.
bool lease_memory_is_short(const struct lease_memory *memory);
static inline bool lease_memory_waits(const struct lease_memory *memory) {
    return rt_list_is_linked(&memory->link);
}
// Whether the queue has to give back what it has read ahead, because it is unused and others need
// the memory.
bool lease_memory_is_wanted_back(const struct lease_memory *memory);
// Returns when lease_memory_is_short, lease_memory_is_wanted_back and lease_memory_request should
// be called again, or UINT64_MAX for never.
uint64_t lease_memory_review_ns(const struct lease_memory *memory);

#endif
