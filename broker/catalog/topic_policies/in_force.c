#include "broker/catalog/topic_policies/in_force.h"

#include "broker/catalog/policies/policies.h"
#include "broker/catalog/topic_policies/internal.h"
#include "broker/catalog/topic_policies/record.h"

static void on_policies_known(struct topic_policies_ask *inner, rt_err err) {
    struct policy_lookup *self = rt_container_of(inner, struct policy_lookup, inner);
    struct topic_policies_ask *ask = self->ask;
    ask->record = inner->record;
    rt_buf_fini(&self->path);
    rt_arena_fini(&self->arena);
    rt_free(self);
    ask->done(ask, err);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct policy_lookup *self = rt_container_of(op, struct policy_lookup, op);
    struct topic_policies *all = self->inner.policies;
    rt_list_remove(&self->link);
    self->inner.is_exact = !err && topic_policies_were_moved(op->data, op->version);
    if (!err && !self->inner.is_exact) self->inner.unmoved = op->data;
    if (err && err != RT_ENOTFOUND)
        policy_request_end(&self->inner, err);
    else
        policy_request_run(&self->inner);
    policy_child_closed(all);
}

static void on_lookup_arrived(struct rt_task *task) {
    struct policy_lookup *self = rt_container_of(task, struct policy_lookup, inner.task);
    struct topic_policies *all = self->inner.policies;
    if (all->is_closing) return policy_request_end(&self->inner, RT_ECANCELED);
    all->open++;
    rt_list_push_back(&all->lookups, &self->link);
    meta_record_read(all->options.registry.context->records, &self->op, rt_buf_bytes(&self->path),
                     &self->arena, nullptr, on_record_read);
}

void topic_policies_get_in_force(struct topic_policies *policies, struct rt_loop *loop,
                                 const struct broker_name *topic, struct topic_policies_ask *ask) {
    struct policy_lookup *self = RT_NEW(struct policy_lookup);
    self->ask = ask;
    self->inner =
        (struct topic_policies_ask){.done = on_policies_known, .scope = TOPIC_POLICIES_BOTH};
    broker_topic_policies_path(topic, &self->path);
    policy_request_init(policies, loop, topic, &self->inner);
    rt_task_init(&self->inner.task, on_lookup_arrived, "broker.topic_policies_lookup");
    rt_post(policies->loop, &self->inner.task);
}
