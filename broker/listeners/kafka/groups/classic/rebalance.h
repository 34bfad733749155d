// The rules of a classic group: joining, syncing, heartbeats, leaving and timeouts. Pure.
//
// Errors are Kafka's. `now_ms` never falls. While `is_storing` is set, only
// kafka_classic_on_stored() and kafka_classic_withdraw_request() may be called.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_REBALANCE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_REBALANCE_H

#include "broker/listeners/kafka/groups/classic/members.h"

// These callbacks must not call a function of this header. On an error `member` is NULL.
struct kafka_classic_events {
    void (*joined)(struct kafka_classic *group, void *request, int16_t error,
                   const struct kafka_classic_member *member);
    void (*synced)(struct kafka_classic *group, void *request, int16_t error,
                   const struct kafka_classic_member *member);
    // Begins to store the group as it is now. Unless it returns an error, kafka_classic_on_stored()
    // follows.
    int16_t (*store)(struct kafka_classic *group);
};

struct kafka_classic_join {
    struct kafka_classic_profile profile;
    struct rt_bytes protocol_type;
    struct rt_bytes new_id;  // unique; for a profile without an id
    bool takes_invitation;   // the client understands MEMBER_ID_REQUIRED, which gives it `new_id`
    bool may_grow;           // the group has room for the profile
};

struct kafka_classic_sender {
    struct rt_bytes id, instance_id;
    int32_t generation;
};

struct kafka_classic_share {
    struct rt_bytes member_id, assignment;
};

struct kafka_classic_sync {
    struct kafka_classic_sender sender;
    struct rt_bytes protocol_type, protocol;  // empty: the client does not say
    const struct kafka_classic_share *shares;
    size_t share_count;
};

// Unless these two return an error, the request's callback runs, during the call or later.
int16_t kafka_classic_join(struct kafka_classic *group, const struct kafka_classic_join *join,
                           void *request, uint64_t now_ms);
int16_t kafka_classic_sync(struct kafka_classic *group, const struct kafka_classic_sync *sync,
                           void *request, uint64_t now_ms);
// Forgets the member's held request, which then gets no event.
void kafka_classic_withdraw_request(struct kafka_classic *group, struct rt_bytes id);
int16_t kafka_classic_heartbeat(struct kafka_classic *group,
                                const struct kafka_classic_sender *sender, uint64_t now_ms);
int16_t kafka_classic_check_commit(struct kafka_classic *group,
                                   const struct kafka_classic_sender *sender, bool is_transactional,
                                   uint64_t now_ms);
// A static member may be named without its id. Call kafka_classic_advance() after the last leave.
int16_t kafka_classic_leave(struct kafka_classic *group, const struct kafka_classic_sender *sender,
                            uint64_t now_ms);

// Expires the sessions and waits that are due. Call it at `check_ms`, or soon after.
void kafka_classic_advance(struct kafka_classic *group, uint64_t now_ms);
void kafka_classic_on_stored(struct kafka_classic *group, int16_t error, uint64_t now_ms);
// Gives each member of a group that was just decoded a whole session to find its new coordinator.
// A group that was converted begins a rebalance.
void kafka_classic_resume(struct kafka_classic *group, uint64_t now_ms);

#endif
