// Shared by the files of a whole broker: node.c starts and ends it, ownership.c has the bundles.
#ifndef GEMINGA_BROKER_NODE_NODE_INTERNAL_H
#define GEMINGA_BROKER_NODE_NODE_INTERNAL_H

#include "broker/auth/tables/edit.h"
#include "broker/backup/member.h"
#include "broker/backup/service.h"
#include "broker/node/balance.h"
#include "broker/node/extensible.h"
#include "broker/node/first_users.h"
#include "broker/node/founding.h"
#include "broker/node/group_shares.h"
#include "broker/node/listeners.h"
#include "broker/node/manager_guard.h"
#include "broker/node/node.h"
#include "broker/node/policy_events.h"
#include "broker/node/rate_shares.h"
#include "broker/node/scalable_guard.h"
#include "broker/node/shard.h"
#include "broker/features/former_standby/namespaces.h"
#include "broker/records/recovery.h"
#include "broker/service/manage/management.h"
#include "meta/client/migration.h"

// A shard, and the tasks that run on its loop.
struct node_part {
    struct broker_shard shard;
    struct broker_node *node;
    struct rt_loop *loop;
    // `task` is posted to the shard's loop, `told` is the completion there, and `done` is posted
    // back to the node's loop.
    struct rt_task task, told, done;
    struct node_listeners_walk walk;
    struct backup_member *backup;  // NULL: not serving yet
    rt_err err;
    struct rt_why why;
};

struct broker_node {
    struct rt_loop *loop;
    struct broker_node_options options;
    char *listen, *listen_tls, *host, *version, *bind_address;
    struct rt_tls tls;
    struct broker_auth *auth;
    struct broker_config *config;
    struct node_listeners listeners;
    struct broker_service **services;  // one for each shard
    struct broker_management management;
    struct broker_admin_site *sites;  // one for each shard
    struct broker_owners *owners;     // uses the session of the first shard
    struct broker_owners_owner owner;
    struct meta_migration migration;             // uses the session of the first shard
    struct broker_rate_shares *rate_shares;      // NULL: there is only one shard
    struct broker_group_shares *group_shares;    // the same
    struct broker_policy_events *policy_events;  // uses the session of the first shard
    struct broker_extensible
        *extensible;  // NULL: bundles are owned as ModularLoadManagerImpl does it
    struct broker_load_settings load_settings;
    struct broker_balance *balance;  // NULL: not serving yet
    struct backup_service *backups;  // the same
    struct backup_key backup_key;
    struct broker_founding founding;
    struct broker_first_users first_users;
    struct former_standby former_standby;
    struct {
        struct broker_recovery record;  // is constant once the shards serve
        struct meta_record_op op;
        struct rt_arena arena;
        bool is_reading;
    } recovery;
    bool has_kafka_transactions;  // the cluster has had some; read with the members of `recovery`
    struct broker_manager_guard manager_guard;
    struct broker_scalable_guard scalable_guard;
    struct broker_tables_sync tables_sync;
    struct rt_task closing;
    bool has_left;       // all topics are closed, but sessions are still open
    bool ends_sessions;  // the last step of closing
    bool was_cut_off;    // when that step began
    struct rt_task *closed;
    void (*next)(struct broker_node *node);  // called when all shards have completed a step
    unsigned busy, part_count;
    struct node_part parts[];
};

// node.c
void node_serve(struct broker_node *node);

// start_records.c
void node_records_load(struct broker_node *node);  // then calls node_serve

// ownership.c
struct broker_topics **node_shards(struct broker_node *node);  // to be freed by the caller
void node_owners_open(struct broker_node *node);
void node_owners_start(struct broker_node *node);            // the broker's addresses are known
const char *node_broker_id(const struct broker_node *node);  // once the ports are open
void node_reach_start(struct broker_node *node);             // the broker serves
void node_balance_open(struct broker_node *node);
void node_backups_open(struct broker_node *node);

#endif
