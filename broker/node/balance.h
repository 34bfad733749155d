// The load manager of a broker process: its settings from broker.conf, the measuring of load, and
// the manager that moves bundles while this broker is the leader.
//
// Loop: that of the first shard.
#ifndef GEMINGA_BROKER_NODE_BALANCE_H
#define GEMINGA_BROKER_NODE_BALANCE_H

#include "broker/balancer/manager.h"
#include "broker/service/manage/peer_request.h"
#include "broker/topic/topic.h"

struct broker_balance;

// `settings` borrows the texts of `config`.
void broker_load_configure(const struct broker_config *config,
                           struct broker_load_settings *settings);

struct broker_balance_options {
    struct rt_loop *loop;
    struct broker_owners *owners;
    const struct broker_load_settings *settings;  // borrowed; they may change
    const struct broker_config *config;
    const struct broker_peer_client
        *peers;                     // sends requests to other brokers; NULL: nothing is moved
    struct broker_topics **shards;  // taken over (rt_free); one for each loop
    struct broker_service *const *services;  // borrowed; those of the shards
    unsigned shard_count;
};
struct broker_balance *broker_balance_open(const struct broker_balance_options *options);
struct broker_load_manager *broker_balance_manager(const struct broker_balance *balance);
// Call it before the shards are closed. `balance` may be NULL.
void broker_balance_close(struct broker_balance *balance, struct rt_loop *loop,
                          struct rt_task *closed);

#endif
