// Converts a non-empty classic group when the first member with the consumer protocol joins.
// Classic assignments have topic names, not ids. So that member's heartbeat goes to the coordinator
// twice, and the ids are looked up in between.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_UPGRADE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_UPGRADE_H

#include "broker/listeners/kafka/assigned/group_state.h"

// In the arena of the heartbeat's request.
struct kafka_upgrade {
    const struct coord_group_kind *kind;
    struct kafka_beat_call *beat;

    // Results.
    bool needs_lookup;
    const char *refusal;  // why the group cannot be converted

    struct kafka_name_set names;  // private from here
    struct kafka_lookup lookup;
    struct kafka_request *request;
    kafka_step_fn *next;
    struct kafka_group_call *call;
    struct broker_machine_write write;
};

// On the coordinator's loop. Ends the call, or gives the heartbeat to the converted group.
void kafka_upgrade_run(struct kafka_upgrade *upgrade, struct kafka_group_call *call);
// On the connection's loop, after a call that has set `needs_lookup`. `next` repeats the call.
void kafka_upgrade_look_up_topics(struct kafka_upgrade *upgrade, struct kafka_request *request,
                                  kafka_step_fn *next);

#endif
