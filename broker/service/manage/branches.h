// Runs one request on many topics side by side, so that they share syncs and round trips. Each
// topic gets a branch, with a copy of the request's state. Branches begin in the order of the
// topics and are taken back in the same order, so the result does not depend on which is fastest.
//
// The first branch runs alone, so a request that fails for every topic is tried on only one. After
// a failure no further branch begins.
//
// Loop: the first. Between `begin` and broker_branch_end a branch may visit other loops.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_BRANCHES_H
#define GEMINGA_BROKER_SERVICE_MANAGE_BRANCHES_H

#include "broker/service/service.h"
#include "runtime/arena.h"

struct broker_branch {
    void *origin;           // as in the plan
    void *state;            // a copy of `origin` as it was before the first branch
    uint32_t at;            // number of the topic
    struct rt_arena arena;  // cleared after `take`

    struct broker_branches *all;  // private from here
    bool has_ended;
};

struct broker_branches_plan {
    void *origin;  // the state of the request
    size_t size;
    uint32_t first, end;  // numbers of the topics
    const bool *is_done;  // topics that are skipped; NULL: none
    // Leads to broker_branch_end, in a later turn.
    void (*begin)(struct broker_branch *branch);
    void (*take)(struct broker_branch *branch);  // for each branch that has begun
    void (*done)(void *origin);                  // at once if there is no topic
};

// `arena` is that of the request; `done` may release it.
void broker_branches_run(struct broker_service *service, const struct broker_branches_plan *plan,
                         struct rt_arena *arena);
void broker_branch_end(struct broker_branch *branch, bool has_failed);

#endif
