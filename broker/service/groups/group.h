// A group at its coordinator. The coordinator keeps offsets, configs and the index of stored
// records; the members belong to a kind of group, which the protocol gives.
//
// Loop: that of the coordinator, which is `groups->loop` of the group.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_GROUP_H
#define GEMINGA_BROKER_SERVICE_GROUPS_GROUP_H

#include "broker/service/groups/groups.h"
#include "runtime/hash.h"

enum { COORD_GROUP_NAME_MAX = 1024 };

// KINDS

struct coord_group_summary {
    const char *state;              // static: "Stable"
    struct rt_bytes protocol_type;  // "consumer"
    bool has_members;
};

// A partition that a member has.
struct coord_assigned {
    struct rt_bytes client_id, client_host, topic;
    int32_t partition;
};
typedef void coord_assigned_fn(void *context, const struct coord_assigned *assigned);

struct coord_group_kind {
    unsigned type;     // below COORD_GROUP_TYPES; it is stored
    const char *name;  // in lists of groups: "classic"
    // If false, the kind never replaces another kind and is never replaced, and its groups do not
    // expire.
    bool has_offsets;

    void *(*open)(struct coord_group *group);  // returns an empty `state`
    // As in broker_machine_kind, with the keys that coord_group_append() was given. The records of
    // a group that is deleted or expires arrive here with empty values, in any order.
    rt_err (*apply)(struct coord_group *group, const struct broker_record *record);
    // Called when the replay has ended, or the group has been given this kind. Timers may start
    // now. May be NULL.
    void (*start)(struct coord_group *group);
    // Frees `state`. Called when the machine stops, another kind takes over, or the kind has no
    // records, members or holds left. Its appends have completed. Must not answer calls.
    void (*close)(struct coord_group *group);

    // Must run in constant time. This and `subscribes_to` are not called if the protocol has a
    // `presence_ms`.
    struct coord_group_summary (*summarize)(const struct coord_group *group);
    // Called only if the group has members. Returns true if the answer is not known.
    bool (*subscribes_to)(struct coord_group *group, struct rt_bytes topic);
    // Calls `each` for the partitions of all members, which are then probed. May be NULL.
    void (*list_assigned)(const struct coord_group *group, coord_assigned_fn *each, void *context);
    // Appends a struct rt_bytes for each topic that loses a backlog if the group is deleted. May be
    // NULL.
    void (*list_topics)(const struct coord_group *group, struct rt_buf *names,
                        struct rt_arena *arena);
    const void *calls;  // what only the protocol asks of its kinds
};

// GROUPS

// What the records of a group are about (formats.h).
enum coord_section {
    COORD_SECTION_OFFSETS,
    COORD_SECTION_PENDING,     // offsets of transactions that have not ended
    COORD_SECTION_UNMIRRORED,  // deleted offsets whose mirrors may still exist
    COORD_SECTION_CONFIGS,
    COORD_SECTION_EMPTINESS,
    COORD_SECTION_KINDS,  // one for each type
    COORD_SECTIONS = COORD_SECTION_KINDS + COORD_GROUP_TYPES
};

// A group is freed in a later turn once it has no records, members, appends, calls or holds.
struct coord_group {
    struct coord_groups *groups;
    const char *space;
    struct rt_bytes name, key;            // `key` selects the machine
    const struct coord_group_kind *kind;  // NULL: it has at most offsets and configs
    void *state;                          // the kind's

    struct coord_machine *coordinator;  // for the folder of the protocol's groups from here
    struct coord_group_space *tenancy;
    UT_hash_handle hh;
    struct coord_stored *records[COORD_SECTIONS];  // uthash by name
    struct rt_list calls;                          // that have run and have not ended
    struct rt_list review_link, unsettled_link;
    uint64_t review_ms, expiry_ms, refresh_ms, probe_ms;  // when they are due
    struct coord_probing *probing;                        // NULL: it has no partition to probe
    uint64_t called_ms;    // the last request of a member or committer; 0: none since it was loaded
    uint64_t present_ms;   // with a `presence_ms`: it has members until this time
    uint64_t commits;      // the highest `order` of an offset
    uint64_t outlived_ms;  // this deletion of its namespace has left no record
    size_t kind_bytes;
    unsigned appends, holds;
    unsigned removals;    // of offsets, among the appends
    unsigned arrivals;    // offsets of other clusters, among the appends
    bool was_refused;     // an append since the last review
    bool has_probe_turn;  // `probe_ms` was reserved for the number of its partitions
};

// Returns the key of the group's machine.
struct rt_bytes coord_group_key(const char *space, struct rt_bytes name, struct rt_arena *arena);
// Returns a group name whose coordinator is that of `partition`, so that a call with it reaches
// that coordinator.
struct rt_bytes coord_group_name_at(const char *space, uint32_t partition, uint32_t partitions,
                                    struct rt_arena *arena);
// Returns the group, which need not exist. NULL: the key is invalid.
struct coord_group *coord_group_open(struct coord_machine *coordinator, struct rt_bytes key);
// Whether clients know of it: it has a kind or offsets.
bool coord_group_exists(const struct coord_group *group);
// Returns when the group got its first offset, or about 0 if Geminga 0.3 stored that offset. For a
// kind without offsets, returns the time of its oldest record. INT64_MAX if there is none.
int64_t coord_group_born_ms(const struct coord_group *group);
// Whether the group has records from a deleted namespace (service/space_end.h). Clients must not
// see the group until they are removed. Also true while the clock is still before the time of the
// deletion.
bool coord_group_is_of_deleted_namespace(struct coord_group *group);
// Begins to remove a group of a deleted namespace (coord_group_is_of_deleted_namespace), unless it
// has appends or holds.
void coord_group_purge_former_records(struct coord_group *group);
// Gives the group this kind unless it has it. The group must have no records of another kind.
void coord_group_set_kind(struct coord_group *group, const struct coord_group_kind *kind);
// Called when a member or committer has made a request.
void coord_group_mark_member_seen(struct coord_group *group);
bool coord_group_has_members(const struct coord_group *group);
// A hold keeps the group and its kind, unless the machine stops.
void coord_group_hold(struct coord_group *group);
void coord_group_drop(struct coord_group *group);

// As broker_machine_append(), so no call of the group starts meanwhile. The keys are the kind's
// own: any bytes, also none. `write` may be NULL.
rt_err coord_group_append(struct coord_group *group, const struct broker_record *records,
                          size_t count, struct broker_machine_write *write);
// Like coord_group_append, but the records are of another kind, and replace all those of the
// group's kind. The old kind is closed when they are applied, and must neither append until then
// nor own `write`.
rt_err coord_group_convert(struct coord_group *group, unsigned type,
                           const struct broker_record *records, size_t count,
                           struct broker_machine_write *write);

// LIMITS. A namespace has a budget of bytes at each coordinator, within its tenant's share of the
// broker's memory. Stored records are charged automatically. Appends never check the budget, so a
// kind must check it before it accepts a member or more metadata.

bool coord_group_has_memory(struct coord_group *group, size_t more_bytes);
// Sets the bytes that the kind has in memory beyond its records.
void coord_group_set_memory(struct coord_group *group, size_t bytes);

// CONFIGS. They may be set before the group exists, and outlast it.

// Returns a config, valid during this turn, or empty bytes if it is not set.
struct rt_bytes coord_group_config(const struct coord_group *group, const char *name);
// As coord_group_append(), with names as keys. An empty value removes the config.
rt_err coord_group_configs_append(struct coord_group *group, const struct broker_record *configs,
                                  size_t count, struct broker_machine_write *write);

#endif
