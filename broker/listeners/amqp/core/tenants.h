// The memory that a tenant's connections and queues hold on one loop. The sums go to the tenant's
// account (runtime/account.h) at the end of a turn, or at once after a large change.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_TENANTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_TENANTS_H

#include "broker/listeners/amqp/core/server.h"
#include "runtime/account.h"
#include "runtime/hash.h"

// Messages above this size are admitted one by one.
enum { AMQP_LARGE_BYTES = 64 << 10 };
// Bodies of at least this size are deduplicated, so that they are kept and charged only once.
enum { AMQP_SHARED_BYTES = 8 << 10 };
enum { AMQP_TARGET_BYTES = 320 };  // for a publish on its way to one queue

enum amqp_pool { AMQP_POOL_FLIGHT, AMQP_POOL_STATE, AMQP_POOLS };

struct amqp_tenant {
    struct amqp_server *server;
    struct rt_account *account;
    struct rt_budget *budgets[AMQP_POOLS];

    size_t publishing_bytes;  // its part of geminga.amqpBufferBytes (session/pressure.c)
    struct {                  // its queues in memory (backlog/paging.c)
        size_t bytes;         // their part of geminga.amqpMemoryQueuesBytes
        size_t count, unwritten_bytes, holder_count;
        struct rt_list holders;  // of messages that are not written
        struct shared_body *bodies;
        struct rt_timer review;
    } queues;

    uint64_t oversized_deliveries;                // beyond its memory (session/subscribers.c)
    struct amqp_relayed *relayed, *last_relayed;  // uthash (queue/relayed.c)

    UT_hash_handle hh;  // private from here
    size_t refs;
    size_t bytes[AMQP_POOLS];
    struct rt_charge charges[AMQP_POOLS];
    struct rt_flush settle;
    struct amqp_copy_worker {
        size_t bytes;
        struct rt_list waits;
    } workers[2];  // for small and for large copies
    struct rt_timer recheck;
};

// Returns the tenant of `space`, which is "tenant/namespace". Each call needs an amqp_tenant_drop.
struct amqp_tenant *amqp_tenant_get(struct amqp_server *server, struct rt_bytes space);
void amqp_tenant_drop(struct amqp_tenant *tenant);  // NULL is permitted

void amqp_tenant_charge(struct amqp_tenant *tenant, enum amqp_pool pool, size_t size);
void amqp_tenant_release(struct amqp_tenant *tenant, enum amqp_pool pool, size_t size);
// Changes the charge of an object from `*charged` to `size`.
void amqp_tenant_recharge(struct amqp_tenant *tenant, enum amqp_pool pool, size_t *charged,
                          size_t size);
static inline bool amqp_tenant_is_tight(const struct amqp_tenant *tenant, enum amqp_pool pool) {
    return rt_budget_is_tight(tenant->budgets[pool]);
}

// COPIES on their way to storage. A message for many queues is copied for each only when that
// queue's turn comes. Its memory is freed only after all copies, so some copies are always
// permitted.

struct amqp_copy_wait {     // zeroed at first
    struct rt_flush *wake;  // runs when the caller should ask again
    struct rt_list link;    // private from here
    size_t size;
};
// Returns true if the copy may be made, and charges it until amqp_copy_end. Otherwise begins to
// wait.
bool amqp_copy_begin(struct amqp_tenant *tenant, struct amqp_copy_wait *wait, size_t size);
void amqp_copy_end(struct amqp_tenant *tenant, size_t size);
void amqp_copy_wait_cancel(struct amqp_copy_wait *wait);

#endif
