#include "broker/service/leases/memory.h"

#include <string.h>

enum {
    ACTIVE_MS = 500,     // a queue that was used within this time gets its turn
    UNUSED_MS = 1000,    // after this time it gives its entries back to active ones
    RESERVED_MS = 1000,  // a read that is held up keeps no room from others for longer
    REVIEW_MS = 100      // room that another group or tenant has freed is noticed after this time
};

struct lease_usage {
    size_t ahead_bytes;  // of fresh entries and reservations
    size_t kept_bytes;
};

// The queues of one tenant on one loop.
struct lease_pool {
    struct rt_loop *loop;
    struct rt_account *account;
    struct rt_list groups;
    struct lease_usage usage;
    uint64_t claimed_ns;  // the latest use of a queue that had to wait
};

struct lease_group {
    struct lease_pool *pool;
    struct rt_list link, waiting;
    struct lease_usage usage;
    size_t queue_count;
    char name[];
};

static struct rt_budget *flight_budget_of(const struct lease_pool *pool) {
    return rt_flight_budget(pool->loop, pool->account);
}

static bool is_within_ms_since(const struct lease_pool *pool, uint64_t since_ns, uint64_t ms) {
    return rt_loop_now(pool->loop) < since_ns + ms * RT_NS_PER_MS;
}

// COUNTING

// The differences may be negative.
static void usage_add(struct lease_group *group, size_t ahead_bytes, size_t kept_bytes) {
    group->usage.ahead_bytes += ahead_bytes;
    group->usage.kept_bytes += kept_bytes;
    group->pool->usage.ahead_bytes += ahead_bytes;
    group->pool->usage.kept_bytes += kept_bytes;
}

static void reserved_bytes_set(struct lease_memory *self, size_t bytes) {
    usage_add(self->group, bytes - self->reserved_bytes, 0);
    self->reserved_bytes = bytes;
}

void lease_memory_count(struct lease_memory *memory, size_t fresh_bytes, size_t kept_bytes) {
    const struct lease_pool *pool = memory->group->pool;
    memory->has_grown |= fresh_bytes + kept_bytes > memory->fresh.bytes + memory->kept.bytes;
    usage_add(memory->group, fresh_bytes - memory->fresh.bytes, kept_bytes - memory->kept.bytes);
    rt_charge_set(&memory->fresh, flight_budget_of(pool), fresh_bytes);
    rt_charge_set(&memory->kept, rt_state_budget(pool->loop, pool->account), kept_bytes);
}

// ROOM

// Leases may use half of the tenant's state budget. Beyond that, only a group that keeps little
// gets more.
static bool may_keep_more_leased_bytes(const struct lease_group *group) {
    const struct lease_pool *pool = group->pool;
    const struct rt_budget *state = rt_state_budget(pool->loop, pool->account);
    return !rt_budget_is_scarce(state) || !pool->usage.kept_bytes ||
           (group->usage.kept_bytes < rt_budget_room(state) / 64 && rt_budget_admits(state, 0));
}

// A group that holds nothing may exceed the limit, since large entries of other groups may have
// used it up.
static bool may_read_ahead_more(const struct lease_group *group) {
    const struct lease_pool *pool = group->pool;
    const struct rt_budget *flight = flight_budget_of(pool);
    size_t limit = rt_budget_room(flight) / 8 / rt_loop_machine(pool->loop)->loop_count;
    size_t all = pool->usage.ahead_bytes, own = group->usage.ahead_bytes;
    if (!may_keep_more_leased_bytes(group)) return false;
    return own ? rt_share_admits(limit, all, own, 0) : all <= limit || !rt_budget_is_scarce(flight);
}

bool lease_memory_is_short(const struct lease_memory *memory) {
    if (lease_memory_waits(memory)) return true;
    if (memory->reserved_bytes && rt_budget_admits(flight_budget_of(memory->group->pool), 0))
        return false;
    return !may_read_ahead_more(memory->group);
}

bool lease_memory_is_wanted_back(const struct lease_memory *memory) {
    const struct lease_pool *pool = memory->group->pool;
    return memory->fresh.bytes && !is_within_ms_since(pool, memory->used_ns, UNUSED_MS) &&
           (is_within_ms_since(pool, pool->claimed_ns, ACTIVE_MS) ||
            rt_budget_is_scarce(flight_budget_of(pool)));
}

// TURNS. An unused queue keeps its place, but is passed over.

static struct lease_memory *next_active_waiter(const struct lease_group *group) {
    rt_list_each (node, &group->waiting) {
        struct lease_memory *memory = rt_container_of(node, struct lease_memory, link);
        if (is_within_ms_since(group->pool, memory->used_ns, ACTIVE_MS)) return memory;
    }
    return NULL;
}

static void memory_turn_request(struct lease_memory *self, bool has_backlog) {
    struct lease_group *group = self->group;
    struct lease_pool *pool = group->pool;
    if (!lease_memory_waits(self)) rt_list_push_back(&group->waiting, &self->link);
    if (!may_read_ahead_more(group) || next_active_waiter(group) != self) {
        if (self->used_ns > pool->claimed_ns) pool->claimed_ns = self->used_ns;
        return;
    }
    rt_list_remove(&self->link);
    if (!has_backlog || self->reserved_ns || !rt_budget_admits(flight_budget_of(pool), 0)) return;
    self->reserved_ns = rt_loop_now(pool->loop);
    reserved_bytes_set(self, LEASE_READ_BYTES);
}

static void next_memory_waiter_wake(const struct lease_group *group) {
    if (rt_list_is_empty(&group->waiting) || !may_read_ahead_more(group)) return;
    const struct lease_memory *next = next_active_waiter(group);
    if (next) rt_timer_after(next->timer, 0);
}

void lease_memory_request(struct lease_memory *memory, bool wants_more, bool has_backlog) {
    if (memory->has_grown || !wants_more || !has_backlog) memory->reserved_ns = 0;
    memory->has_grown = false;
    if (!memory->reserved_ns ||
        !is_within_ms_since(memory->group->pool, memory->reserved_ns, RESERVED_MS))
        reserved_bytes_set(memory, 0);
    if (!wants_more)
        rt_list_remove(&memory->link);
    else if (!memory->reserved_bytes || lease_memory_is_short(memory))
        memory_turn_request(memory, has_backlog);
    next_memory_waiter_wake(memory->group);
}

uint64_t lease_memory_review_ns(const struct lease_memory *memory) {
    const struct lease_pool *pool = memory->group->pool;
    uint64_t now_ns = rt_loop_now(pool->loop);
    if (lease_memory_waits(memory) && is_within_ms_since(pool, memory->used_ns, ACTIVE_MS))
        return now_ns + REVIEW_MS * RT_NS_PER_MS;
    if (!memory->fresh.bytes && !memory->reserved_bytes) return UINT64_MAX;
    return now_ns + ACTIVE_MS * RT_NS_PER_MS;
}

// OPENING AND CLOSING

static struct lease_pool *pool_new(const struct broker_topic *topic) {
    struct lease_pool *pool = RT_NEW(struct lease_pool);
    pool->loop = topic->loop;
    pool->account = rt_account_hold(topic->account);
    rt_list_init(&pool->groups);
    return pool;
}

static struct lease_group *group_get_or_add(struct lease_pool *pool, const char *name) {
    rt_list_each (node, &pool->groups) {
        struct lease_group *group = rt_container_of(node, struct lease_group, link);
        if (strcmp(group->name, name) == 0) return group;
    }
    struct lease_group *group = rt_alloc_zero(1, sizeof(*group) + strlen(name) + 1);
    memcpy(group->name, name, strlen(name) + 1);
    group->pool = pool;
    rt_list_init(&group->waiting);
    rt_list_push_back(&pool->groups, &group->link);
    return group;
}

void lease_memory_init(struct lease_memory *memory, const struct broker_subscription *subscription,
                       const struct lease_memory *sibling) {
    struct lease_pool *pool = sibling ? sibling->group->pool : pool_new(subscription->topic);
    memory->group = group_get_or_add(pool, subscription->name);
    memory->group->queue_count++;
    rt_list_init(&memory->link);
}

void lease_memory_fini(struct lease_memory *memory) {
    struct lease_group *group = memory->group;
    struct lease_pool *pool = group->pool;
    lease_memory_count(memory, 0, 0);
    lease_memory_request(memory, false, false);
    if (--group->queue_count) return;
    rt_list_remove(&group->link);
    rt_free(group);
    if (!rt_list_is_empty(&pool->groups)) return;
    rt_account_drop(pool->account);
    rt_free(pool);
}
