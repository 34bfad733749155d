// The consumer groups of one protocol on one loop, and what differs between protocols. Each
// coordinator is a machine (broker/service/machines) whose state is a struct coord_machine.
//
// Loop: `loop`.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_GROUPS_H
#define GEMINGA_BROKER_SERVICE_GROUPS_GROUPS_H

#include "broker/names/mirrors.h"
#include "broker/service/groups/topics.h"
#include "broker/service/machines/machines.h"
#include "runtime/machine.h"

struct coord_group;
struct coord_group_kind;
struct coord_machine;

enum { COORD_GROUP_TYPES = 3 };  // of kinds, in one protocol

struct coord_protocol {
    enum broker_mirror_family family;  // names the mirrors, and the handler of their commits
    const char *topic;                 // of the machines, like `partitions` (machines.h)
    uint32_t partitions;
    size_t space_bytes_max;       // the budget of a namespace at each coordinator
    const char *space_bytes_key;  // names that limit in the log
    int64_t retention_ms;         // of the offsets of a group without members; 0: for ever
    // If 0, the group's kind tracks its members. Otherwise the coordinator has no list of them, and
    // a group counts as having members for this time after coord_group_mark_member_seen().
    uint64_t presence_ms;
    bool has_mirrors;         // otherwise existing mirrors are removed
    const bool *is_stopping;  // of this loop's listener: no further calls to other brokers begin

    // Fills `topics` and calls coord_lookup_end(), within seconds, unless it is abandoned.
    void (*lookup_start)(struct coord_groups *groups, struct coord_lookup *lookup);
    void (*lookup_abandon)(struct coord_lookup *lookup);

    // The remaining callbacks may be NULL. This one returns whether a cache has the topic under a
    // different id. It is used for kinds with `list_assigned`.
    bool (*is_replaced)(struct coord_groups *groups, const char *space,
                        const struct coord_topic_key *key);
    void (*open)(struct coord_machine *coordinator);  // may set `own`
    void (*applied)(struct coord_machine *coordinator, const struct broker_record *record);
    void (*close)(struct coord_machine *coordinator);  // before its groups are freed
    void (*review)(struct coord_group *group);         // every few seconds
    void (*fail_calls)(struct coord_group *group);     // ends all of its `calls`
};

struct coord_groups {
    struct coord_protocol protocol;
    void *context;  // the listener's
    struct broker_service *service;
    struct rt_loop *loop;
    // For calls, and for handlers of broker/service/rpc/remote.h, whose `state` is the coordinator.
    struct broker_machines *machines;
    // The kinds of groups, indexed by type. The listener sets them on every loop before that loop
    // serves.
    const struct coord_group_kind *kinds[COORD_GROUP_TYPES];
};

// Called on every loop of the broker. `protocol` is copied. The caller frees the result with
// rt_free() after the service has closed.
struct coord_groups *coord_groups_open(struct broker_service *service,
                                       const struct coord_protocol *protocol, void *context);

static inline uint64_t coord_now_ms(const struct coord_groups *groups) {  // monotonic
    return rt_loop_now(groups->loop) / RT_NS_PER_MS;
}

static inline uint64_t coord_wall_ms(const struct coord_groups *groups) {  // since 1970
    return rt_machine_wall_ns(rt_loop_machine(groups->loop)) / RT_NS_PER_MS;
}

#endif
