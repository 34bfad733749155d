// The memory budget for the consumers of one namespace's shared groups on one loop.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_BUDGET_H
#define GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_BUDGET_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/log/shard.h"
#include "runtime/hash.h"

struct mqtt_budget {
    size_t held_bytes;  // of messages; the consumers keep it up to date

    struct mqtt_shards *shards;  // private from here
    unsigned holds;
    struct rt_list users, waits;
    size_t user_count;
    struct rt_timer timer;
    uint64_t shed_at_ns;
    struct mqtt_usage consumers;  // state; they charge their messages themselves
    UT_hash_handle hh;
    uint8_t space[];
};
struct mqtt_budget *mqtt_budget_hold(struct mqtt_shards *shards, struct rt_bytes space);
void mqtt_budget_drop(struct mqtt_budget *budget);
// Returns the limit of `held_bytes`. It follows the size of the tenant's budget.
size_t mqtt_budget_limit(const struct mqtt_budget *budget);

// CONSUMERS

struct mqtt_budget_user {  // private
    struct rt_list link;
    struct mqtt_budget *budget;
    void (*shed)(struct mqtt_budget_user *user);
};
bool mqtt_budget_admits_consumer(const struct mqtt_budget *budget);  // logs a refusal
// `shed` frees the consumer's messages, and may leave the budget.
void mqtt_budget_add_consumer(struct mqtt_budget *budget, struct mqtt_budget_user *user,
                              void (*shed)(struct mqtt_budget_user *user));
void mqtt_budget_remove_consumer(struct mqtt_budget_user *user);
size_t mqtt_budget_share(const struct mqtt_budget *budget);  // bytes that a consumer may read ahead

// WAITING. If no memory is freed otherwise, consumers shed their messages in turn.

struct mqtt_budget_wait {
    struct rt_list link;  // the owner initialises it, and removes it to stop waiting
    void (*done)(struct mqtt_budget_wait *wait);
};
void mqtt_budget_await(struct mqtt_budget *budget, struct mqtt_budget_wait *wait);  // also twice

#endif
