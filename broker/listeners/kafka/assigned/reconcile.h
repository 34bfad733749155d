// What a heartbeat changes: it admits, updates or removes its member, and moves the member one step
// towards its target. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_RECONCILE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_RECONCILE_H

#include "broker/listeners/kafka/assigned/roster.h"

// A null field, or a timeout of -1, means "unchanged".
struct kafka_beat {
    struct rt_bytes member_id, instance_id, rack_id, client_id, client_host, assignor, pattern;
    int32_t epoch, rebalance_timeout_ms;
    struct kafka_name_set named, matched;
    struct kafka_partition_set owned;
    // Only in the JoinGroup of a classic member.
    int32_t session_timeout_ms;
    struct kafka_member_protocol *protocols;
    size_t protocol_count;
};

struct kafka_beat_outcome {
    int16_t error;
    struct broker_record records[2];  // to be applied before the answer
    size_t record_count;
    // The heartbeat has to be decided again after the next plan, as for a new member.
    bool awaits_plan;
    bool tells_assignment;
    bool knows_assignment;  // the caller sets this in the member
};

struct kafka_beat_outcome kafka_beat_decide(const struct kafka_roster *roster,
                                            const struct kafka_beat *beat, struct rt_arena *arena);
// Whether a classic member has to rejoin: for a new epoch, to give partitions up, or because all
// partitions that it waits for are free.
bool kafka_member_can_reconcile(const struct kafka_roster *roster,
                                const struct kafka_roster_member *member, struct rt_arena *arena);

#endif
