#include "broker/http/namespaces/namespace_call.h"

#include "broker/http/topics/positions.h"
#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"

#include <string.h>

// LISTING THE TOPICS

static void name_add(struct namespace_call *self, struct rt_bytes full, struct broker_name *names,
                     uint32_t *count) {
    struct rt_bytes kept = rt_arena_copy(self->topic.call.arena, full);
    struct broker_name *name = &names[*count];
    if (!broker_range_has(&self->range, full) || broker_name_parse(kept, name)) return;
    bool is_kept = self->keeps_user_topics && name->is_persistent && !broker_name_is_system(name);
    if (!is_kept) ++*count;
}

static void topics_visit(struct topic_call *topic) {
    struct namespace_call *self = namespace_call_of(&topic->call);
    topic_run_names(topic, self->names, self->name_count, self->each, self->last);
}

static void on_user_topics_deleted(struct topic_call *topic) {
    const struct namespace_call *self = namespace_call_of(&topic->call);
    bool *is_done = rt_arena_zero(topic->call.arena, self->name_count + 1, sizeof(*is_done));
    memcpy(is_done, topic->is_done, topic->bulk.count * sizeof(*is_done));
    topic->is_done = is_done;
    topics_visit(topic);
}

// Deletes the topics, system topics last. System topics hold the other topics' policies, with the
// credentials for deleting offloaded ledgers.
static void topics_delete_system_last(struct admin_call *call) {
    struct namespace_call *self = namespace_call_of(call);
    struct broker_name *names = rt_arena_zero(call->arena, self->name_count + 1, sizeof(*names));
    uint32_t users = 0, end = self->name_count;
    for (uint32_t i = 0; i < self->name_count; i++)
        names[broker_name_is_system(&self->names[i]) ? --end : users++] = self->names[i];
    self->names = names;
    topic_delete_many(&self->topic, names, users, on_user_topics_deleted);
}

// Runs on the loop of the namespace's non-persistent topics, since no metadata record lists them.
static void names_gather(struct admin_call *call) {
    struct namespace_call *self = namespace_call_of(call);
    const struct broker_topic *topic = call->site->topics->items;
    size_t logs = self->logs;
    struct broker_name *names =
        rt_arena_zero(call->arena, logs + HASH_COUNT(topic) + 1, sizeof(*names));
    struct rt_buf full = {0};
    uint32_t count = 0;
    for (size_t i = 0; i < logs; i++) {
        rt_buf_clear(&full);
        rt_buf_print(&full, "persistent://%s/%s/", self->tenant, self->space);
        if (broker_name_decode(call->steps.record.names[i], &full)) continue;
        name_add(self, rt_buf_bytes(&full), names, &count);
    }
    rt_buf_clear(&full);
    rt_buf_print(&full, "non-persistent://%s/%s/", self->tenant, self->space);
    for (; topic; topic = topic->hh.next) {
        if (rt_bytes_starts_with(topic->name.full, rt_buf_bytes(&full)))
            name_add(self, topic->name.full, names, &count);
    }
    rt_buf_fini(&full);
    self->names = names;
    self->name_count = count;
    if (self->deletes) return admin_visit(call, 0, topics_delete_system_last);
    topics_visit(&self->topic);
}

static void on_topics_listed(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    self->logs = err ? 0 : call->steps.record.name_count;
    admin_visit(call, admin_shard_of_namespace(call, self->tenant, self->space), names_gather);
}

void space_run(struct namespace_call *self, topic_step *each, topic_step *last) {
    self->each = each;
    self->last = last;
    if (admin_path_set(&self->topic.call, "/managed-ledgers/%s/%s/persistent", self->tenant,
                       self->space))
        admin_list(&self->topic.call, on_topics_listed);
}

// SUBSCRIPTIONS of all topics. System topics are skipped, and so are delayed messages, which are in
// no consumer's backlog yet.

static bool is_internal_topic(const struct topic_call *self) {
    return broker_name_is_system(&self->topic->name) ||
           broker_name_holds_delays(&self->topic->name);
}

static void each_topic_clear_backlog(struct topic_call *self) {
    struct rt_bytes name = namespace_call_of(&self->call)->subscription;
    struct broker_subscription *item = self->topic->subscriptions;
    if (is_internal_topic(self) || !self->topic->name.is_persistent) return topic_next(self);
    for (; item; item = item->hh.next) {
        if (name.size ? !rt_bytes_equal(rt_bytes_of(item->name), name) : item->is_system) continue;
        if (!name.size && broker_label_is_own(rt_bytes_of(item->name))) continue;
        if (!topic_may_move(self, item)) return;
        broker_subscription_skip(item, UINT64_MAX);
    }
    topic_next_when_stored(self, NULL);
}

static void each_topic_unsubscribe(struct topic_call *self) {
    struct rt_bytes name = namespace_call_of(&self->call)->subscription;
    struct broker_subscription *found = broker_topic_subscription(self->topic, name);
    if (!found || is_internal_topic(self)) return topic_next(self);
    if (found->consumer_count)
        return topic_refuse(self, 412, "Subscription has active connected consumers on %s",
                            self->topic->full);
    topic_unsubscribe(self, found);
}

static void action_run_on_this_broker(struct admin_call *call) {
    struct namespace_call *self = namespace_call_of(call);
    space_run(self, self->each, NULL);
}

static void on_bundles_read(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    self->range = (struct broker_range){0, UINT32_MAX};
    if (err) return admin_finish_namespace(call, err);
    if (rt_http_param(call->http, "bundle") && !admin_bundle_parse(call, &self->range)) return;
    admin_bundle_calls(call, &self->shares, action_run_on_this_broker);
}

static void action_start(struct admin_call *call, topic_step *each) {
    struct namespace_call *self = namespace_call_of(call);
    self->each = each;
    self->tenant = admin_param(call, "tenant");
    self->space = admin_param(call, "namespace");
    if (rt_http_param(call->http, "subscription")) self->subscription = admin_subscription(call);
    admin_bundles_read(call, on_bundles_read);
}

static void post_clear_backlog(struct admin_call *call) {
    action_start(call, each_topic_clear_backlog);
}

static void post_unsubscribe(struct admin_call *call) {
    action_start(call, each_topic_unsubscribe);
}

#define N "/admin/v2/namespaces/:tenant/:namespace"
static const struct admin_route routes[] = {
    {"POST", N "/clearBacklog", ADMIN_CLEAR_BACKLOG, post_clear_backlog, SPACE_CALL,
     "Clear the backlog of all topics of a namespace"},
    {"POST", N "/clearBacklog/:subscription", ADMIN_CLEAR_BACKLOG, post_clear_backlog, SPACE_CALL,
     "Clear the backlog of a subscription on all topics of a namespace"},
    {"POST", N "/unsubscribe/:subscription", ADMIN_UNSUBSCRIBE_NAMESPACE, post_unsubscribe,
     SPACE_CALL, "Delete a subscription from all topics of a namespace"},
    {"POST", N "/:bundle/clearBacklog", ADMIN_CLEAR_BACKLOG, post_clear_backlog, SPACE_CALL,
     "Clear the backlog of all topics of a bundle"},
    {"POST", N "/:bundle/clearBacklog/:subscription", ADMIN_CLEAR_BACKLOG, post_clear_backlog,
     SPACE_CALL, "Clear the backlog of a subscription on all topics of a bundle"},
    {"POST", N "/:bundle/unsubscribe/:subscription", ADMIN_UNSUBSCRIBE_NAMESPACE, post_unsubscribe,
     SPACE_CALL, "Delete a subscription from all topics of a bundle"},
};
const struct admin_table admin_spaces = ADMIN_TABLE(routes);

struct broker_name admin_namespace_name(struct admin_call *call) {
    return (struct broker_name){.tenant = rt_bytes_of(admin_param(call, "tenant")),
                                .space = rt_bytes_of(admin_param(call, "namespace")),
                                .partition = -1};
}
