// The members of a group, their topics, and the stored records that they are built from. Pure.
//
// A value is a version byte, 0, and a struct in Kafka's flexible encoding.
//
//   KEY             VALUE
//   "e"             kafka_roster_epoch
//   "m" member id   kafka_member_state
//   "t" topic       no struct: the share group may have subscriptions on this topic
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_ROSTER_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_ROSTER_H

#include "broker/listeners/kafka/core/sets.h"
#include "broker/listeners/kafka/groups/classic/members.h"
#include "broker/service/machines/machines.h"
#include "runtime/hash.h"

enum { KAFKA_EPOCH_JOINS = 0, KAFKA_EPOCH_LEAVES = -1, KAFKA_EPOCH_AWAY = -2 };
enum { KAFKA_MEMBER_TOPICS_MAX = 10000 };

// clang-format off
PROTO_KAFKA_RECORD(kafka_roster_epoch,
    (int32, number),
    (int64, digest));  // of the plan that has this epoch
PROTO_KAFKA_RECORD(kafka_member_state,
    (int32, epoch),
    (int32, previous_epoch),
    (int32, commit_epoch_min),  // the member has given up no partition since it got this epoch
    (int32, rebalance_timeout_ms),
    (string, instance_id, .nullable = true),
    (string, rack_id, .nullable = true),
    (string, client_id),
    (string, client_host),
    (string, assignor),
    (string, pattern),
    (one_of(kafka_name_set), named),
    (one_of(kafka_name_set), matched),  // by the pattern, and permitted to the member
    (one_of(kafka_partition_set), assigned),
    (one_of(kafka_partition_set), revoking),  // it has not confirmed yet that it gave them up
    // Only of a member with the classic protocol (conversion.h).
    (int32, session_timeout_ms, .tagged = true, .tag = 0),
    (array_of(kafka_member_protocol), protocols, .tagged = true, .tag = 1));
// clang-format on

static inline bool kafka_member_is_classic(const struct kafka_member_state *state) {
    return state->protocols_count > 0;
}

// Whether a successor may take over the member's instance id. A classic member does not leave when
// it restarts.
static inline bool kafka_member_is_replaceable(const struct kafka_member_state *state) {
    return state->epoch == KAFKA_EPOCH_AWAY || kafka_member_is_classic(state);
}

static inline bool kafka_member_may_name(struct rt_bytes topic) {
    return topic.size && !memchr(topic.data, '/', topic.size);
}

struct kafka_roster_topic {
    UT_hash_handle hh;
    struct rt_bytes name;
    uint32_t subscriber_count;
    bool is_used;   // it has a record
    bool is_known;  // the next two are set
    struct proto_kafka_uuid id;
    uint32_t partitions;   // 0: it does not exist
    size_t plan_index;     // while a plan is made
    uint64_t withheld_ns;  // since then plans leave it out; 0: they do not
};

struct kafka_roster_member {
    UT_hash_handle hh, by_instance;
    struct rt_bytes id;
    struct rt_arena arena;  // of the next three
    struct rt_bytes value;
    struct kafka_member_state state;
    struct kafka_roster_topic **topics;  // named or matched
    size_t topic_count;
    struct kafka_partition_set target;  // `items` NULL: no plan has included the member
    bool is_settled, has_instance;
    bool knows_assignment;  // it has reported `state.assigned` to this coordinator
    // Timestamps that the coordinator keeps; initially 0.
    uint64_t heard_ns, revoking_since_ns, matched_ns;
    uint64_t rejoin_since_ns;  // a classic member has been told to join again
};

// A zeroed struct is an empty consumer group.
struct kafka_roster {
    bool is_shared;  // a share group: partitions have many members, and are not revoked
    struct kafka_roster_epoch epoch;
    struct kafka_roster_member *members, *instances;
    struct kafka_roster_topic *topics;
    struct kafka_roster_owned *owned;
    size_t unknown_topics, settled_members, classic_members, member_bytes;
    bool needs_plan;  // members, subscriptions or topics have changed
    // The plan (plan.h).
    struct rt_arena targets;
    int64_t digest;
    bool uses_range;
};

void kafka_roster_fini(struct kafka_roster *roster);
// Fails with RT_ECORRUPT, and changes nothing, if the record is not understood.
rt_err kafka_roster_apply(struct kafka_roster *roster, const struct broker_record *record);
// Records what the topic directory knows of a topic, if the group still uses it.
void kafka_roster_set_topic_metadata(struct kafka_roster *roster, struct rt_bytes name,
                                     struct proto_kafka_uuid id, uint32_t partitions);
void kafka_roster_recount_settled_members(
    struct kafka_roster *roster);  // after the targets have changed

// These three return NULL if there is none.
struct kafka_roster_member *kafka_roster_member(const struct kafka_roster *roster,
                                                struct rt_bytes id);
struct kafka_roster_member *kafka_roster_member_by_instance_id(const struct kafka_roster *roster,
                                                               struct rt_bytes instance_id);
struct kafka_roster_topic *kafka_roster_topic(const struct kafka_roster *roster,
                                              struct rt_bytes name);
// Whether a member of a consumer group has the partition, or is still giving it up.
bool kafka_roster_is_owned(const struct kafka_roster *roster, const struct kafka_partition_id *id);
struct kafka_name_set kafka_roster_used_topics(const struct kafka_roster *roster,
                                               struct rt_arena *arena);
size_t kafka_roster_memory(const struct kafka_roster *roster);
bool kafka_member_has_same_subscription(const struct kafka_member_state *a,
                                        const struct kafka_member_state *b);

// RECORDS

enum { KAFKA_ROSTER_KEY_EPOCH = 'e', KAFKA_ROSTER_KEY_MEMBER = 'm', KAFKA_ROSTER_KEY_TOPIC = 't' };

struct broker_record kafka_roster_epoch_record(struct kafka_roster_epoch epoch,
                                               struct rt_arena *arena);
// If `state` is NULL, the record removes the member.
struct broker_record kafka_roster_member_record(struct rt_bytes id,
                                                const struct kafka_member_state *state,
                                                struct rt_arena *arena);
struct broker_record kafka_roster_topic_record(struct rt_bytes name, bool is_used,
                                               struct rt_arena *arena);

#endif
