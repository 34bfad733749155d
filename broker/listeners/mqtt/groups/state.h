// The state of shared groups. Each shard sends the list of the groups that it holds to the registry
// of their namespace, which is in one shard. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_STATE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_STATE_H

#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/feed/topics.h"
#include "broker/listeners/mqtt/groups/budget.h"
#include "broker/listeners/mqtt/groups/groups.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "runtime/digest/siphash.h"
#include "runtime/hash.h"

#define MQTT_SHARE_PREFIX "$share/"

// These record types are stored, so they must not change. README.md describes the bodies.
enum { MQTT_GROUPS_ENROLLED = 1, MQTT_GROUPS_LIST = 2, MQTT_GROUPS_NUMBERS = 3 };

enum {
    MQTT_GROUP_FILTER_MAX = 1024,    // bytes; it is part of a subscription's name
    MQTT_GROUPS_BYTES_MAX = 3 << 19  // of all filters of a list, which has to fit into a call
};

struct mqtt_groups {
    struct mqtt_shard *shard;
    struct mqtt_roster *rosters;       // by namespace
    struct mqtt_registry *registries;  // by namespace
    uint64_t secret;
    uint64_t started_ms;  // wall clock
};

// The groups that a shard holds in one namespace.
struct mqtt_roster {
    UT_hash_handle hh;
    struct mqtt_groups *groups;
    struct mqtt_feed *feed;
    struct rt_buf space;
    struct mqtt_budget *budget;
    struct mqtt_group *by_filter;
    struct rt_list members;
    struct rt_list granted, refused;  // waits that complete in `completion`
    struct rt_flush completion, change;
    bool is_enrolled;  // the registry may have a list of this shard

    struct rt_timer timer;  // for sending the list
    struct mqtt_waiter waiter;
    struct rt_buf list;
    struct broker_remote_call call;
    uint64_t serial;
    unsigned failures;
    bool is_sending, is_outdated;
};

struct mqtt_group {
    UT_hash_handle hh;
    struct mqtt_roster *roster;
    size_t holds;
    uint64_t number;  // from the registry; 0: not known yet
    size_t place;     // in the list that is being sent, from 1 on; 0: none
    // No session of the shard is a member yet, so an earlier membership has ended.
    bool is_new;
    struct rt_list waits;
    size_t size;
    uint8_t filter[];
};

static inline unsigned mqtt_group_hash(const struct mqtt_groups *groups, struct rt_bytes filter) {
    return (unsigned)rt_siphash(groups->secret, 0, filter);
}

static inline uint32_t mqtt_registry_placement(struct rt_bytes space) {
    return mqtt_placement(space, RT_BYTES_LITERAL(MQTT_SHARE_PREFIX));
}

static inline struct broker_dependent mqtt_group_dependent(uint64_t number,
                                                           struct rt_bytes filter) {
    return (struct broker_dependent){.number = number,
                                     .tail = rt_bytes_skip(filter, strlen(MQTT_SHARE_PREFIX))};
}

// roster.c
struct mqtt_roster *mqtt_roster_ensure(struct mqtt_groups *groups, struct rt_bytes space);
void mqtt_roster_send_later(struct mqtt_roster *roster);
void mqtt_roster_free(struct mqtt_roster *roster);

// members.c. Called when the partitions, or the numbers of groups, may have changed.
void mqtt_members_update(struct mqtt_roster *roster);

// registry.c
rt_err mqtt_registry_apply(struct mqtt_groups *groups, struct rt_bytes space, uint8_t type,
                           struct rt_reader *r);
void mqtt_registries_start(struct mqtt_groups *groups);
void mqtt_registries_write_images(const struct mqtt_groups *groups);
void mqtt_registries_serve(struct mqtt_groups *groups, struct broker_remote_request *request);
void mqtt_registries_free(struct mqtt_groups *groups);

#endif
