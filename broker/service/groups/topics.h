// What a coordinator asks about the topics of offsets. The protocol answers from its directory,
// since names and ids of topics are its own.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_TOPICS_H
#define GEMINGA_BROKER_SERVICE_GROUPS_TOPICS_H

#include "broker/names/mirrors.h"
#include "broker/names/topic.h"
#include "runtime/arena.h"

struct coord_groups;

// The id of a topic, which changes if the topic is deleted and created again. It is stored.
struct coord_topic_id {
    uint8_t bytes[16];
};

struct coord_topic_key {
    struct rt_bytes name;  // as in struct coord_offset
    // A cached topic is not trusted if it has fewer partitions than `partitions_min`, or if `id` is
    // not zero and differs from the cached id.
    struct coord_topic_id id;
    uint32_t partitions_min;
};

enum coord_presence { COORD_TOPIC_UNDECIDED, COORD_TOPIC_EXISTS, COORD_TOPIC_ABSENT };

struct coord_topic {
    enum coord_presence presence;
    struct rt_bytes full;  // without a partition's suffix. This and the following if it exists.
    uint32_t partitions;   // at least 1
    bool is_partitioned;
    struct coord_topic_id id;
};

// Owned by the caller, and zeroed but for its inputs, which are borrowed until `done`.
struct coord_lookup {
    const char *space;
    const struct coord_topic_key *keys;
    size_t count;
    struct rt_arena *arena;  // of the results, and of what the protocol needs until `done`
    void (*done)(struct coord_lookup *lookup);  // may free the lookup and its arena

    struct coord_topic *topics;   // `count` items, at first undecided; the protocol fills them
    void *search;                 // the protocol's
    struct coord_groups *groups;  // NULL: it is not under way
};
void coord_lookup_start(struct coord_groups *groups, struct coord_lookup *lookup);
// Called by the protocol, once, in a later turn than the start.
void coord_lookup_end(struct coord_lookup *lookup);
// `done` is not called. Harmless if the lookup is not under way.
void coord_lookup_abandon(struct coord_lookup *lookup);

bool coord_topic_has_id(const struct coord_topic *topic, const struct coord_topic_id *id);
// The full name of the topic that holds a partition. It borrows only from `arena`.
struct rt_bytes coord_topic_partition_name(const struct coord_topic *topic, uint32_t partition,
                                           struct rt_arena *arena);
// Returns the name under which the offsets of a topic are stored, which is a part of `given`. Pure.
struct rt_bytes coord_offset_topic_name(const char *space, struct rt_bytes given);

// Returns the name of a group's mirror on `topic`, a name as stored in offsets. For a topic in
// another namespace, the result includes the group's namespace.
struct rt_bytes coord_mirror_name(enum broker_mirror_family family, const char *space,
                                  struct rt_bytes group, struct rt_bytes topic,
                                  struct rt_arena *arena);

#endif
