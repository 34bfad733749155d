// Half messages, for operators and for other modules. README.md explains the feature.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_HALVES_HALVES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_HALVES_HALVES_H

#include "broker/features/queues/halves/record.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

struct broker_halves;

// Returns the half messages of a staging topic, valid while the topic is held. NULL: it is no
// staging topic, or it is being loaded or closed.
struct broker_halves *broker_halves_of(const struct broker_topic *topic);

const char *broker_half_state_name(enum half_state state);  // "open", "rolledBack" ...

struct broker_half_view {
    enum half_state state;
    struct proto_ml_position position;  // of the newest copy of the message; -1:-1: none
    uint64_t prepared_ms;               // the wall clock, in whole seconds; 0: not known
    uint64_t next_check_ms;             // 0: no check is planned, or it waits for a checker
    unsigned checks;
};
struct broker_half_view broker_halves_view(const struct broker_halves *self, struct rt_bytes id);

struct broker_halves_summary {
    uint64_t open, parked, moving, outcomes, letters, checkers;
    const char *trouble;  // why committed messages or dead letters wait; valid in this turn
};
struct broker_halves_summary broker_halves_summary(const struct broker_halves *self);

// Operations are caller-owned, and complete once, in a later turn. The caller holds the topic.

// Finds the half messages that are neither in their target nor rolled back, in the order of the
// log.
struct broker_halves_listing {
    struct proto_ml_position after;  // -1:-1: from the start. Result: where the next page begins
    unsigned count_max;
    void (*found)(struct broker_halves_listing *listing, struct rt_bytes id,
                  const struct broker_half_view *view);
    void (*done)(struct broker_halves_listing *listing, rt_err err);
    bool is_complete;              // result: no later entry is left
    struct broker_halves *halves;  // private from here
    struct managed_scan scan;
    unsigned count, reads;
};
void broker_halves_list(struct broker_halves *self, struct broker_halves_listing *listing);

// An operator's verdict. Fails with RT_EEXIST if the first verdict was the opposite one,
// RT_ENOTFOUND if the id is not known, and RT_EREADONLY if this cluster is not the active one.
// After another error the verdict may or may not be stored.
struct broker_half_verdict {
    struct rt_bytes id;  // borrowed
    bool commits;
    void (*done)(struct broker_half_verdict *verdict, rt_err err);
    struct rt_list link;  // private from here
    struct rt_task task;
    rt_err err;
};
void broker_halves_decide(struct broker_halves *self, struct broker_half_verdict *verdict);

#endif
