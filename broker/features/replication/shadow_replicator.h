// Tells a shadow topic of the same cluster which entries its source topic has stored, by sending
// each entry with its position (docs/pulsar.md). The shadow topic stores nothing. So a duplicate
// does no harm, and a missed entry becomes visible with the next one.
//
// The replicator connects with the broker's own role, to a topic name that a tenant has chosen. So
// it first checks that the shadow topic's record has this topic as its source.
//
// Loop: that of the source topic.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SHADOW_REPLICATOR_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SHADOW_REPLICATOR_H

#include "broker/features/replication/remote.h"
#include "broker/storage/log/readers/scan.h"
#include "runtime/account.h"

struct shadow_replicator {
    struct rt_list link;         // of the topic's replicators
    char *shadow;                // full name of the shadow topic
    struct broker_topic *topic;  // private from here
    enum { SHADOW_WAITING, SHADOW_STARTING, SHADOW_STARTED, SHADOW_STOPPING } state;
    bool is_closing, was_reported;
    unsigned failures;
    struct meta_record_op record;  // of the shadow topic, which is read before each start
    struct rt_arena arena;
    bool is_checking;
    struct replication_remote_user user;
    struct replication_peer *peer;
    struct client_producer *producer;
    struct client_producer_owner events;
    struct rt_task stopped;
    struct rt_timer timer;
    struct rt_account_wait memory_wait;
    struct rt_flush flush;
    uint64_t done, next;  // ordinals: the last one that was confirmed, the next to be read
    struct managed_scan scan;
    unsigned read_at;
    bool is_reading, is_stale, has_entries;
};

struct shadow_replicator *shadow_replicator_new(struct broker_topic *topic,
                                                struct replication_remotes *remotes,
                                                struct rt_bytes shadow);
void shadow_replicator_wake(struct shadow_replicator *self);   // there are new entries
void shadow_replicator_close(struct shadow_replicator *self);  // frees itself later

#endif
