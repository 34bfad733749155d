// The state of a classic group: its members, their protocols and their assignments. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_MEMBERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_MEMBERS_H

#include "broker/listeners/kafka/core/sets.h"
#include "runtime/hash.h"

enum { KAFKA_CLASSIC_PROTOCOLS_MAX = 32 };

// The leader's assignment in the record of a former consumer group: no partitions, and this text.
#define KAFKA_CLASSIC_CONVERTED RT_BYTES_LITERAL("\0\0\0\0\0\0\0\0\0\021geminga.converted")

// EMPTY -> PREPARING -> COMPLETING -> STABLE. The last two go back to PREPARING, and that to EMPTY.
enum kafka_classic_state {
    KAFKA_CLASSIC_EMPTY,
    KAFKA_CLASSIC_PREPARING,   // waits for the members to join
    KAFKA_CLASSIC_COMPLETING,  // waits for the leader's assignment
    KAFKA_CLASSIC_STABLE
};

// Consumer groups store it for their classic members.
// clang-format off
PROTO_KAFKA_RECORD(kafka_member_protocol,
    (string, name),
    (bytes, metadata));
// clang-format on

// What a member says when it joins.
struct kafka_classic_profile {
    struct rt_bytes id;
    struct rt_bytes instance_id;  // empty: the member is not static
    struct rt_bytes client_id, client_host;
    uint32_t session_ms, rebalance_ms;
    struct kafka_member_protocol *protocols;  // the preferred one first
    size_t protocol_count;
};

struct kafka_classic_member {
    struct kafka_classic_profile profile;
    struct rt_buf assignment;
    // The member's pending JoinGroup or SyncGroup. `is_held` stays set if the request was
    // withdrawn.
    void *request;
    bool is_held;
    bool owes_sync;       // it has not asked for its assignment of this generation
    uint64_t expires_ms;  // unless it is held
    UT_hash_handle hh, by_instance;
};

// A member id that was given to a client, which has not joined with it yet.
struct kafka_classic_invitation {
    uint64_t expires_ms;
    UT_hash_handle hh;
    uint8_t id[];
};

// All zero is an empty group.
struct kafka_classic {
    enum kafka_classic_state state;
    int32_t generation;
    struct rt_buf protocol_type, protocol;
    struct kafka_classic_member *leader;
    struct kafka_classic_member *members, *instances;  // uthash by id, and by instance id
    struct kafka_classic_invitation *invitations;      // uthash by id
    struct kafka_classic_support *supports;            // uthash by the name of a protocol
    size_t bytes;                                      // of memory, roughly
    uint64_t changes;                                  // grows with each change of `members`

    // For rebalance.c.
    const struct kafka_classic_events *events;
    uint32_t initial_delay_ms;
    size_t held_count;
    uint64_t deadline_ms;       // of joining or of syncing
    uint64_t gathers_until_ms;  // a new group waits for further members; 0: it does not
    uint64_t check_ms;          // nothing expires earlier; 0: nothing expires
    bool is_storing;
    struct kafka_classic_member *returned;  // the static member whose new id is being stored
    struct rt_buf former_leader;            // the leader's id before that
};

void kafka_classic_clear(struct kafka_classic *group);  // keeps `events` and `initial_delay_ms`
void kafka_classic_text_set(struct rt_buf *text, struct rt_bytes value);

size_t kafka_classic_profile_bytes(const struct kafka_classic_profile *profile);
// Both return NULL for an empty id.
struct kafka_classic_member *kafka_classic_member(const struct kafka_classic *group,
                                                  struct rt_bytes id);
struct kafka_classic_member *kafka_classic_member_by_instance_id(const struct kafka_classic *group,
                                                                 struct rt_bytes instance_id);
// Copies the profile. `former` may be NULL; otherwise it is freed, and the new member inherits its
// assignment and leadership. No other member may have the profile's ids.
struct kafka_classic_member *kafka_classic_member_put(struct kafka_classic *group,
                                                      const struct kafka_classic_profile *profile,
                                                      struct kafka_classic_member *former);
void kafka_classic_member_free(struct kafka_classic *group, struct kafka_classic_member *member);
void kafka_classic_assign(struct kafka_classic *group, struct kafka_classic_member *member,
                          struct rt_bytes assignment);
// Returns NULL if the member lacks the protocol.
const struct kafka_member_protocol *kafka_classic_protocol_find(
    const struct kafka_classic_profile *profile, struct rt_bytes name);
// The member's metadata for the group's protocol.
struct rt_bytes kafka_classic_member_metadata(const struct kafka_classic *group,
                                              const struct kafka_classic_member *member);

// Whether all members support one of the profile's protocols.
bool kafka_classic_accepts_protocols(const struct kafka_classic *group,
                                     const struct kafka_classic_profile *profile);
// Each member votes for the first of its protocols that all support. The group must have members.
struct rt_bytes kafka_classic_elect_protocol(struct kafka_classic *group);

void kafka_classic_pending_member_add(struct kafka_classic *group, struct rt_bytes id,
                                      uint64_t expires_ms);
bool kafka_classic_pending_member_remove(struct kafka_classic *group,
                                         struct rt_bytes id);  // false: it was not

#endif
