// The state of a consumer group or share group at its coordinator. It stores what heartbeats
// decide, follows the topics, makes plans and removes members that are late.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_GROUP_STATE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_GROUP_STATE_H

#include "broker/listeners/kafka/assigned/reconcile.h"
#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/topics/directory.h"

// One heartbeat, in the arena of its request.
struct kafka_beat_call {
    struct kafka_beat beat;
    bool has_tried_pattern;
    // Both may be NULL. `prepare` fills in `beat` before each decision, and returns an error or 0.
    // `answer` takes the results before the call ends.
    int16_t (*prepare)(struct kafka_beat_call *beat, struct kafka_group_call *call);
    void (*answer)(struct kafka_beat_call *beat, struct kafka_group_call *call);

    // Results. If `due_pattern` is not empty, the caller matches it and repeats the call.
    struct rt_bytes due_pattern;
    int32_t epoch, interval_ms;
    struct kafka_partition_set assignment;  // `items` NULL: the member knows it

    struct kafka_group_call *call;  // private from here
    struct rt_list link;
    bool awaits_plan, has_waited, tells_assignment;
};

struct kafka_group_state {
    struct coord_group *group;
    struct kafka_roster roster;
    struct kafka_share_change *change;  // no member joins while it is under way

    struct rt_list beats, beats_for_plan;  // private from here
    struct kafka_beat_call *writer;        // NULL: the append is not for a heartbeat
    struct kafka_group_call *remover;      // NULL: the append is not for a LeaveGroup
    struct broker_machine_write write;
    struct kafka_lookup lookup;
    struct rt_arena lookup_arena;
    struct rt_timer timer;
    uint64_t review_due_ns, lookup_due_ns, plan_due_ns, downgrade_due_ns;
    uint64_t withheld_ns;  // the latest of the topics; 0: none is withheld
    bool is_writing, is_converting, is_looking, has_lookup_failed;
};

// Handles a heartbeat, and ends `call` now or later. The group's state is a struct
// kafka_group_state.
void kafka_group_state_queue_heartbeat(struct kafka_group_call *call, struct kafka_beat_call *beat);
void kafka_group_state_withdraw(struct kafka_group_call *call);  // forgets the call's heartbeat
// Stores records that remove members, then ends the call. Only within the call's `run`.
void kafka_group_state_remove_members(struct kafka_group_call *call,
                                      const struct broker_record *records, size_t count);

// For struct coord_group_kind.
struct kafka_group_state *kafka_group_state_new(struct coord_group *group, bool is_shared);
rt_err kafka_group_state_apply(struct coord_group *group, const struct broker_record *record);
void kafka_group_state_start(struct coord_group *group);
void kafka_group_state_close(struct coord_group *group);
struct coord_group_summary kafka_group_state_summarize(const struct coord_group *group);

#endif
