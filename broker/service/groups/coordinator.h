// The state of one coordinator: its groups and their stored records.
//
// Loop: the machine's.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_COORDINATOR_H
#define GEMINGA_BROKER_SERVICE_GROUPS_COORDINATOR_H

#include "broker/service/groups/formats.h"
#include "broker/service/identity/ownership.h"
#include "runtime/account.h"

enum {
    COORD_REVIEW_MS = 5000,
    COORD_REFRESH_MS = 20000,  // between two loads of the partitions of a group without members
    COORD_CALL_MS = 20,
    COORD_OFFSET_BYTES = 160  // about what a stored offset takes without its texts
};

struct coord_machine {
    struct coord_groups *groups;
    void *own;  // the protocol's
    struct broker_machine *machine;
    struct coord_group_space *spaces;  // uthash by name
    struct rt_list reviews;            // all groups, by `review_ms`
    struct rt_list unsettled;          // groups that may have become empty or unused
    struct rt_list unmirrored;         // records whose mirrors have to be moved or removed
    struct coord_mirroring *mirroring;
    struct rt_list arrivals;  // commits of mirrors whose topics are being looked up
    struct rt_timer review, settle;
    struct broker_owner_sweep owners;
    uint64_t sweep_ms;                         // when its next step is due
    void (*frees)(struct coord_group *group);  // ends what its reviews have begun
    // The rate limits for refreshing mirrors and for probes are used up until these times.
    uint64_t refreshed_ms, probed_ms;
    struct rt_buf scratch;  // for one function
    bool is_started;
};

// The groups of one namespace at a coordinator.
struct coord_group_space {
    struct coord_group *groups;  // uthash by key
    struct rt_account *account;  // of its tenant; held
    struct rt_budget *budget;
    struct rt_charge charge;
    UT_hash_handle hh;
    char name[];
};

// The last record of a key.
struct coord_stored {
    struct coord_group *group;
    struct rt_bytes name;
    struct rt_bytes value;  // of a kind's record only the size is kept
    uint64_t stored_ms;     // since 1970
    struct rt_list mirror_link;
    UT_hash_handle hh;
    uint8_t bytes[];
};

// Reserves time for `count` calls, and returns when the group may send again: after `pause_ms` at
// the earliest, and within the 50 calls a second that all groups share. `*used_ms` is the
// coordinator's `refreshed_ms` or `probed_ms`.
static inline uint64_t coord_turn_reserve(uint64_t *used_ms, uint64_t now_ms, size_t count,
                                          uint64_t pause_ms) {
    *used_ms = (*used_ms > now_ms ? *used_ms : now_ms) + count * COORD_CALL_MS;
    return *used_ms > now_ms + pause_ms ? *used_ms : now_ms + pause_ms;
}

static inline enum broker_owned_kind coord_owned_kind(const struct coord_groups *groups) {
    return groups->protocol.family == BROKER_MIRRORS_OF_KAFKA ? BROKER_OWNED_KAFKA_GROUP
                                                              : BROKER_OWNED_ROCKETMQ_GROUP;
}

rt_err coord_machine_apply(struct coord_machine *coordinator, const struct broker_record *record);
// Both return NULL if there is none.
struct coord_group_space *coord_machine_namespace(const struct coord_machine *coordinator,
                                                  struct rt_bytes name);
struct coord_stored *coord_group_record(const struct coord_group *group, enum coord_section section,
                                        struct rt_bytes name);
struct coord_offset coord_stored_offset(const struct coord_stored *stored,
                                        enum coord_section section);
// Finds the committed offset with the topic and partition of `wanted`.
bool coord_group_offset(struct coord_group *group, const struct coord_offset *wanted,
                        struct coord_offset *found);

void coord_stored_queue_for_mirroring(struct coord_stored *stored);
// Like coord_stored_queue_for_mirroring, for the group's removals and for its offsets that were
// committed at `since_ms` or later.
void coord_group_queue_for_mirroring(struct coord_group *group, uint64_t since_ms);

bool coord_group_has_kind_records(const struct coord_group *group);
void coord_group_check_later(struct coord_group *group);
// Closes the group's kind if unused, then frees the group if that is unused too.
void coord_group_free_if_unused(struct coord_group *group);
void coord_group_free(struct coord_group *group);

// Returns the `order` of a new commit. A group's orders count up from the time of its first offset,
// shifted left, so they also tell its age. The error is a millisecond per million commits.
uint64_t coord_group_next_commit_order(struct coord_group *group, uint64_t now_ms);

#endif
