#include "broker/http/topics/topic_branches.h"

#include "broker/service/manage/branches.h"

struct topic_branching {
    topic_step *begin;
    admin_handler *last;
    int status;  // of the first refusal; 0: there is none
    const char *reason;
};

static void on_branch_answered(struct admin_call *call) {
    broker_branch_end(topic_call_of(call)->branch, call->answer.refuses);
}

static void branch_begin(struct broker_branch *branch) {
    const struct topic_call *self = branch->origin;
    struct topic_call *copy = branch->state;
    admin_branch_begin(&copy->call, &self->call, &branch->arena, on_branch_answered);
    copy->branch = branch;
    copy->at = branch->at;
    self->branching->begin(copy);
}

static void branch_result_merge(struct topic_call *self, struct topic_call *copy) {
    json_t *answer = copy->call.result;
    self->at = copy->at;
    self->next = copy->next;
    if (answer && self->merge) self->merge(self, json_is_null(answer) ? NULL : answer);
    if (self->collect) self->collect(self, copy);
}

static void branch_collect_and_end(struct broker_branch *branch) {
    struct topic_call *self = branch->origin, *copy = branch->state;
    struct topic_branching *branching = self->branching;
    if (!branching->status && copy->call.answer.refuses) {
        branching->status = copy->call.answer.status;
        branching->reason = rt_arena_text(self->call.arena, copy->call.answer.body);
    }
    if (!branching->status) branch_result_merge(self, copy);
    admin_branch_end(&copy->call);
}

static void on_all_branches_done(void *origin) {
    struct topic_call *self = origin;
    const struct topic_branching *branching = self->branching;
    if (!branching->status) return branching->last(&self->call);
    admin_refuse(&self->call, branching->status, "%s", branching->reason);
}

void topic_branches_run(struct topic_call *self, topic_step *begin, admin_handler *last) {
    const struct broker_branches_plan plan = {.origin = self,
                                              .size = self->call.route->call_size,
                                              .end = self->partitions,
                                              .is_done = self->is_done,
                                              .begin = branch_begin,
                                              .take = branch_collect_and_end,
                                              .done = on_all_branches_done};
    self->branching = rt_arena_alloc(self->call.arena, sizeof(*self->branching));
    *self->branching = (struct topic_branching){.begin = begin, .last = last};
    broker_branches_run(self->call.site->service, &plan, self->call.arena);
}
