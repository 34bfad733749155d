#include "broker/service/manage/branches.h"

#include <string.h>

#include "broker/service/manage/management.h"

enum {
    SIDE_BY_SIDE = 64,
    // While this broker runs this many branches, each request gets only one. A branch may send a
    // request to another broker, where it counts towards the role's limit of 256 requests.
    OF_BROKER_MAX = 128,
    ARENA_CHUNK_SIZE = 16 << 10
};

struct broker_branches {
    struct broker_branches_plan plan;
    struct broker_management *management;
    struct rt_arena *arena;
    const void *initial;    // a copy of the origin, which `take` changes
    uint32_t next;          // number of the next topic
    uint32_t begun, taken;  // numbers of branches
    bool has_failed;
    struct broker_branch ring[SIDE_BY_SIDE];
};

static void branch_begin(struct broker_branches *self, uint32_t at) {
    struct broker_branch *branch = &self->ring[self->begun++ % SIDE_BY_SIDE];
    if (!branch->state) branch->state = rt_arena_alloc(self->arena, self->plan.size);
    memcpy(branch->state, self->initial, self->plan.size);
    branch->origin = self->plan.origin;
    branch->at = at;
    branch->arena.chunk_size = ARENA_CHUNK_SIZE;
    branch->all = self;
    branch->has_ended = false;
    self->management->branch_count++;
    self->plan.begin(branch);
}

static bool can_begin_branch(const struct broker_branches *self) {
    const uint32_t count = self->begun - self->taken;
    return !count ||
           (self->taken && count < SIDE_BY_SIDE && self->management->branch_count < OF_BROKER_MAX);
}

static void next_branches_begin(struct broker_branches *self) {
    for (; self->next < self->plan.end && !self->has_failed && can_begin_branch(self);
         self->next++) {
        if (!self->plan.is_done || !self->plan.is_done[self->next]) branch_begin(self, self->next);
    }
}

static void branches_collect_and_continue(struct broker_branches *self) {
    while (self->taken < self->begun && self->ring[self->taken % SIDE_BY_SIDE].has_ended) {
        struct broker_branch *branch = &self->ring[self->taken++ % SIDE_BY_SIDE];
        self->management->branch_count--;
        self->plan.take(branch);
        rt_arena_clear(&branch->arena);
    }
    next_branches_begin(self);
    if (self->taken < self->begun) return;
    for (size_t i = 0; i < SIDE_BY_SIDE; i++) rt_arena_fini(&self->ring[i].arena);
    self->plan.done(self->plan.origin);
}

void broker_branch_end(struct broker_branch *branch, bool has_failed) {
    branch->has_ended = true;
    branch->all->has_failed |= has_failed;
    branches_collect_and_continue(branch->all);
}

void broker_branches_run(struct broker_service *service, const struct broker_branches_plan *plan,
                         struct rt_arena *arena) {
    struct broker_branches *self = rt_arena_zero(arena, 1, sizeof(*self));
    self->plan = *plan;
    self->management = service->management;
    self->arena = arena;
    self->initial = memcpy(rt_arena_alloc(arena, plan->size), plan->origin, plan->size);
    self->next = plan->first;
    branches_collect_and_continue(self);
}
