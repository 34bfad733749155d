// What Kafka adds to a group of broker/service/groups: its kinds, and its errors.
//
// Loop: that of the coordinator.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_GROUP_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_GROUP_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/service/groups/group.h"

struct kafka_group_call;
struct kafka_offsets_log;

static inline bool kafka_group_name_is_valid(struct rt_bytes name) {
    return name.size <= COORD_GROUP_NAME_MAX;
}

// KINDS

// These values are stored, so they must not change.
enum kafka_group_type { KAFKA_GROUP_CLASSIC, KAFKA_GROUP_CONSUMER, KAFKA_GROUP_SHARE };

enum kafka_offset_use { KAFKA_OFFSETS_COMMIT, KAFKA_OFFSETS_TXN_COMMIT, KAFKA_OFFSETS_FETCH };

// The member that a request about offsets names. A non-member sends epoch -1 and no id.
struct kafka_member_claim {
    enum kafka_offset_use use;
    int16_t api_version;
    struct rt_bytes member_id, instance_id;
    int32_t epoch;  // the generation, or the member's epoch
};

// Handlers with which a non-empty group of another kind serves classic requests. They run as in
// struct kafka_group_api. A join has passed the checks that need no group, and its response has the
// member's id.
struct kafka_classic_calls {
    void (*join)(struct kafka_group_call *call);
    void (*sync)(struct kafka_group_call *call);  // it does not wait
    void (*heartbeat)(struct kafka_group_call *call);
    void (*leave)(struct kafka_group_call *call);
    void (*withdraw_join)(struct kafka_group_call *call);
};
enum { KAFKA_LEAVE_MEMBERS_SINCE = 3 };  // the version of LeaveGroup that has a list

// The `calls` of a kind.
struct kafka_kind_calls {
    // Returns Kafka's error for the request, or 0. NULL for a kind without offsets.
    int16_t (*check_member)(struct coord_group *group, const struct kafka_member_claim *claim);
    // DeleteGroups, for a group without members: removes what the group has elsewhere, then calls
    // kafka_group_call_delete() or kafka_group_call_fail(). May be NULL.
    void (*prepare_deletion)(struct coord_group *group, struct kafka_group_call *call);
    // Writes the __consumer_offsets records that show this kind's record with this key. If `exists`
    // is false they are tombstones, and the group may be of another kind by now. May be NULL.
    void (*show)(const struct coord_group *group, struct rt_bytes key, bool exists,
                 struct kafka_offsets_log *log);
    const struct kafka_classic_calls *classic_calls;  // may be NULL
};

static inline const struct kafka_kind_calls *kafka_kind_calls(const struct coord_group_kind *kind) {
    return kind->calls;
}

// Called in the `open` of the kind's module, on every loop.
void kafka_group_kind_register(struct kafka_server *server, const struct coord_group_kind *kind);

// GROUPS

// Kafka's state in a coordinator's `own` member.
struct kafka_coordinator {
    struct kafka_pending_check *pending_checks;  // uthash
    struct kafka_view_of_space *views;           // of __consumer_offsets; uthash by namespace
    int64_t views_end;  // no view that has ended had this offset or a higher one
};

static inline struct kafka_server *kafka_server_of(const struct coord_group *group) {
    return group->groups->context;
}

// For handlers of broker/service/rpc/remote.h, whose `state` is then the coordinator.
struct broker_machines *kafka_group_machines(const struct kafka_server *server);
// Changes the group to this kind if necessary, deleting the former kind's records. Called only
// within the `run` of a call. Returns 0 or Kafka's error: GROUP_ID_NOT_FOUND if the group cannot
// change its kind, POLICY_VIOLATION if the namespace has no free memory, or a coordinator's error.
int16_t kafka_group_claim_for_kind(struct coord_group *group, const struct coord_group_kind *kind);
// Kafka's error for an error of an append; 0 for none.
int16_t kafka_append_error(rt_err err);

#endif
