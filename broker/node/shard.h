// A shard is everything that belongs to one loop: its topics, its session with the metadata
// service, clients of bookies, policies, and the service for listeners. Shards do not use each
// other.
//
// Loop: the one given; `closed` is deferred there.
#ifndef GEMINGA_BROKER_NODE_SHARD_H
#define GEMINGA_BROKER_NODE_SHARD_H

#include "broker/catalog/policies/dynamic.h"
#include "broker/node/role_guard.h"
#include "broker/features/upkeep/orphans.h"
#include "broker/service/service.h"
#include "broker/storage/backup/refill.h"
#include "broker/topic/topic.h"

struct broker_shard {
    struct rt_loop *loop;
    struct broker_config config;                       // a copy, since dynamic options change it
    void (*reconfigured)(struct broker_shard *shard);  // dynamic options have changed; may be NULL
    struct broker_storage storage;
    struct broker_topics topics;
    struct broker_service service;  // its `loop` is NULL until the broker begins to serve
    struct broker_dynamic dynamic;
    struct broker_orphans orphans;
    struct backup_refill refill;  // of the first shard
    unsigned count;               // number of shards of the broker
    bool is_open;

    struct rt_task *closed, step;  // private from here
    struct backup_login login;     // of `config`, once dynamic options have changed it
    struct broker_role_guard role_guard;
    struct meta_security *securities[BROKER_STORES];
    struct broker_shard_count {
        struct rt_loop *asker;
        struct rt_task there, back;
        unsigned found, known;
        bool is_away;
    } topic_count;
};

// `index`: number of this shard. shard_count: number of shards of the broker, which share its
// memory. `config` is copied, and borrowed until the shard is closed.
rt_err broker_shard_open(struct broker_shard *shard, struct rt_loop *loop,
                         const struct broker_config *config, unsigned index, unsigned shard_count,
                         struct rt_why *why);
// Turns transactions on, whatever the configuration says. No topic has been loaded yet.
void broker_shard_start_txns(struct broker_shard *shard, unsigned index);
// Opens the shard's collector of orphans, once the topics have their owners. Only the first shard
// sweeps, and copies the ledgers of a restored cluster from its backup.
void broker_shard_start_upkeep(struct broker_shard *shard, unsigned index);
// Closing has two steps, also for a shard that was never opened: broker_shard_leave closes the
// topics and tells their clients to look them up again; broker_shard_close closes everything else.
void broker_shard_leave(struct broker_shard *shard, struct rt_task *left);
void broker_shard_close(struct broker_shard *shard, struct rt_task *closed);
// Returns the number of open topics. Called on the loop `asker`. If that is not the shard's loop,
// it returns the result of an earlier call and requests a new count, which must arrive before the
// shard is freed.
unsigned broker_shard_topics_left(struct broker_shard *shard, struct rt_loop *asker);

#endif
