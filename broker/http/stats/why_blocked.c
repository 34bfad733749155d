#include "broker/http/stats/why_blocked.h"

#include <inttypes.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/stats/lag.h"
#include "broker/http/stats/replication_stats.h"
#include "broker/names/kafka.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/topic.h"
#include "runtime/json/members.h"

enum { REASONS_MAX = 1000 };  // of all partitions

struct why_listener {
    const char *name, *operation, *argument;
    // Improves the reasons with the listener's answer.
    void (*explain)(struct why_blocked_call *self, const json_t *answer);
};

static struct why_blocked_call *self_of(struct topic_call *topic) {
    return rt_container_of(topic, struct why_blocked_call, topic);
}

// Appends a reason with `text`, and empties that buffer.
static json_t *reason_add(json_t *reasons, enum broker_block block, struct rt_buf *text,
                          uint64_t count) {
    json_t *reason = json_object();
    field_text(reason, "reason", rt_bytes_of(broker_block_name(block)));
    field_text(reason, "text", rt_buf_bytes(text));
    if (count) field_int(reason, "count", count);
    json_array_append_new(reasons, reason);
    rt_buf_fini(text);
    *text = (struct rt_buf){0};
    return reason;
}

static bool reason_is(const json_t *reason, enum broker_block block) {
    const char *name = json_string_value(json_object_get(reason, "reason"));
    return name && strcmp(name, broker_block_name(block)) == 0;
}

static const char *plural_suffix(uint64_t count) {
    return count == 1 ? "" : "s";
}

// ONE PARTITION

static void plain_reason_add(json_t *reasons, const struct broker_blocked_reason *why) {
    struct rt_buf text = {0};
    broker_blocked_reason_print(why, &text);
    json_t *reason = reason_add(reasons, why->block, &text, why->count);
    if (why->consumer) field_text(reason, "consumerName", why->consumer->name);
    if (why->until_ms) field_int(reason, "until", why->until_ms);
}

// Returns whether the reason is about consumers. For a group or queue, such a reason would describe
// the broker's internal consumer.
static bool is_about_consumers(const struct broker_blocked_reason *why) {
    return why->consumer || why->block == BROKER_BLOCK_NO_CONSUMERS ||
           why->block == BROKER_BLOCK_NOT_ACKED || why->block == BROKER_BLOCK_MIRROR ||
           why->block == BROKER_BLOCK_OTHER_MIRROR;
}

static enum broker_block group_block_reason(const struct broker_subscription *subscription,
                                            const struct admin_lag *lag) {
    bool is_unread =
        lag->audience == BROKER_AUDIENCE_AMQP_QUEUE && !broker_audience_unacked(subscription);
    if (lag->is_empty || is_unread) return BROKER_BLOCK_NO_CONSUMERS;
    return subscription->is_mirror ? broker_mirror_block(subscription) : BROKER_BLOCK_NOT_ACKED;
}

static void lag_reason_add(json_t *reasons, struct rt_bytes name, const struct admin_lag *lag,
                           enum broker_block block) {
    const bool commits = broker_audience_commits(lag->audience);
    const char *unit =
        lag->has_offset && broker_audience_is_of_kafka(lag->audience) ? "record" : "message";
    const char *doubt = lag->audience == BROKER_AUDIENCE_AMQP_QUEUE ? "at least " : "about ";
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s '", admin_audience_title(lag->audience));
    rt_buf_append(&text, name);
    if (block == BROKER_BLOCK_NO_CONSUMERS)
        rt_buf_print(&text, "' has no %s for ",
                     lag->audience == BROKER_AUDIENCE_AMQP_QUEUE ? "consumer" : "member");
    else
        rt_buf_print(&text, "' has not %s ", commits ? "committed" : "acknowledged");
    rt_buf_print(&text, "%s%" PRIu64 " %s%s", lag->has_offset ? "" : doubt, lag->messages, unit,
                 plural_suffix(lag->messages));
    if (lag->has_offset) rt_buf_print(&text, " from offset %" PRId64 " on", lag->offset);
    if (lag->age_s) rt_buf_print(&text, "; the oldest has waited for %" PRIu64 " s", lag->age_s);
    if (lag->stalled_s)
        rt_buf_print(&text, "; it has not advanced for %" PRIu64 " s", lag->stalled_s);
    json_t *reason = reason_add(reasons, block, &text, lag->messages);
    if (lag->has_offset) field_int(reason, "offset", (uint64_t)lag->offset);
    if (commits) field_text(reason, "group", name);
}

static void group_reason_add(json_t *reasons, const struct broker_subscription *subscription) {
    const struct admin_lag lag = admin_lag_of(subscription);
    struct rt_buf name = {0};
    if (lag.has_offset && !lag.messages)  // its backlog has only markers of replication
        return plain_reason_add(reasons,
                                &(struct broker_blocked_reason){.block = BROKER_BLOCK_CAUGHT_UP});
    broker_audience_name(subscription, &name);
    lag_reason_add(reasons, rt_buf_bytes(&name), &lag, group_block_reason(subscription, &lag));
    rt_buf_fini(&name);
}

// Returns the reasons for a Kafka group of this name that has the partition but has never committed
// for it. Otherwise NULL.
static json_t *uncommitted_reasons_of(struct topic_call *self) {
    const struct broker_topic *topic = self->topic;
    const struct rt_bytes name = admin_subscription(&self->call);
    const struct broker_uncommitted *group = broker_uncommitted_next(topic, NULL);
    while (group && !rt_bytes_equal(admin_uncommitted_name(group), name) &&
           !rt_bytes_equal(rt_bytes_of(group->subscription), name))
        group = broker_uncommitted_next(topic, group);
    if (!group ||
        !admin_sees_subscription(&self->call, &topic->name, rt_bytes_of(group->subscription)))
        return NULL;
    const struct admin_lag lag = admin_lag_of_uncommitted(group);
    json_t *reasons = json_array();
    if (lag.messages)
        lag_reason_add(reasons, admin_uncommitted_name(group), &lag,
                       lag.is_empty ? BROKER_BLOCK_NO_CONSUMERS : BROKER_BLOCK_MIRROR);
    else
        plain_reason_add(reasons, &(struct broker_blocked_reason){.block = BROKER_BLOCK_CAUGHT_UP});
    return reasons;
}

static json_t *reasons_of(const struct broker_subscription *subscription) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    struct rt_buf text = {0};
    json_t *reasons = replication_blocked_json(subscription);
    if (reasons) return reasons;
    const enum broker_audience audience = broker_audience_of(subscription);
    size_t count = broker_subscription_blocked_reason(subscription, whys);
    bool has_group = false;
    reasons = json_array();
    for (size_t i = 0; i < count; i++) {
        if (audience == BROKER_AUDIENCE_BROKER && whys[i].block == BROKER_BLOCK_NO_CONSUMERS) {
            rt_buf_print(&text, "The broker moves this subscription itself; it needs no consumer");
            (void)reason_add(reasons, BROKER_GOES_ON, &text, 0);
        } else if (audience <= BROKER_AUDIENCE_BROKER || !is_about_consumers(&whys[i])) {
            plain_reason_add(reasons, &whys[i]);
        } else if (!has_group) {
            has_group = true;
            group_reason_add(reasons, subscription);
        }
    }
    return reasons;
}

// THE CONSUMERS OF AN AMQP QUEUE. The answer is a queue of RabbitMQ's management API.

static void worker_reason_add(json_t *reasons, const json_t *consumer) {
    const json_t *channel = json_object_get(consumer, "channel_details");
    uint64_t unacked = rt_json_count_of(consumer, "messages_unacknowledged");
    uint64_t prefetch = rt_json_count_of(consumer, "prefetch_count");
    bool is_full = prefetch && unacked >= prefetch;
    struct rt_buf text = {0};
    rt_buf_print(&text,
                 "Consumer '%s' at %s:%" PRIu64 " has not acknowledged %" PRIu64
                 " message%s%s; it has settled none for %" PRIu64 " s",
                 rt_json_text_of(consumer, "consumer_tag"), rt_json_text_of(channel, "peer_host"),
                 rt_json_count_of(channel, "peer_port"), unacked, plural_suffix(unacked),
                 is_full ? ", which is its prefetch" : "",
                 rt_json_count_of(consumer, "unacknowledged_seconds"));
    json_t *reason = reason_add(
        reasons, is_full ? BROKER_BLOCK_CONSUMER_UNACKED : BROKER_BLOCK_NOT_ACKED, &text, unacked);
    json_object_set(reason, "consumerName", json_object_get(consumer, "consumer_tag"));
}

// The consumers that have been silent for the longest time come first.
static void workers_add(json_t *reasons, json_t *consumers) {
    json_t *rest = json_copy(consumers);
    while (json_array_size(reasons) < BROKER_WHYS_MAX) {
        const json_t *worst = NULL, *consumer;
        size_t i = 0, worst_at = 0;
        json_array_foreach(rest, i, consumer) {
            if (!rt_json_count_of(consumer, "messages_unacknowledged") ||
                (worst && rt_json_count_of(consumer, "unacknowledged_seconds") <=
                              rt_json_count_of(worst, "unacknowledged_seconds")))
                continue;
            worst = consumer;
            worst_at = i;
        }
        if (!worst) break;
        worker_reason_add(reasons, worst);
        json_array_remove(rest, worst_at);
    }
    json_decref(rest);
}

static void queue_explain(struct why_blocked_call *self, const json_t *queue) {
    json_t *reasons = self->topic.call.result;
    uint64_t ready = rt_json_count_of(queue, "messages_ready");
    uint64_t unacked = rt_json_count_of(queue, "messages_unacknowledged");
    struct rt_buf text = {0};
    if (!ready && !unacked) return;
    for (size_t i = json_array_size(reasons); i--;) {
        const json_t *reason = json_array_get(reasons, i);
        if (reason_is(reason, BROKER_BLOCK_NO_CONSUMERS) || reason_is(reason, BROKER_GOES_ON) ||
            reason_is(reason, BROKER_BLOCK_NOT_ACKED))
            json_array_remove(reasons, i);
    }
    if (ready && !rt_json_count_of(queue, "consumers")) {
        rt_buf_print(&text, "AMQP queue '%s' has no consumer for %" PRIu64 " message%s", self->name,
                     ready, plural_suffix(ready));
        (void)reason_add(reasons, BROKER_BLOCK_NO_CONSUMERS, &text, ready);
    }
    size_t before = json_array_size(reasons);
    workers_add(reasons, json_object_get(queue, "consumer_details"));
    // Unacknowledged messages without a listed consumer were fetched by basic.get, or the caller
    // may not see their consumers.
    if (unacked && json_array_size(reasons) == before) {
        rt_buf_print(&text,
                     "Clients of AMQP queue '%s' have not acknowledged %" PRIu64 " message%s",
                     self->name, unacked, plural_suffix(unacked));
        (void)reason_add(reasons, BROKER_BLOCK_NOT_ACKED, &text, unacked);
    }
    if (!json_array_size(reasons))
        plain_reason_add(reasons, &(struct broker_blocked_reason){.block = BROKER_GOES_ON});
}

static const struct why_listener amqp = {"amqp", "GET/queue", "name", queue_explain};

// THE MEMBERS OF A KAFKA GROUP. The answer describes the group.

static void member_add(json_t *reason, const json_t *group, const json_t *assigned) {
    const json_t *member, *id = json_object_get(assigned, "memberId");
    struct rt_buf text = {0};
    size_t i = 0;
    rt_buf_print(&text, "%s. ", rt_json_text_of(reason, "text"));
    if (!id) rt_buf_print(&text, "No member has the partition");
    json_array_foreach(json_object_get(group, "members"), i, member) {
        if (!json_equal(json_object_get(member, "memberId"), id)) continue;
        rt_buf_print(&text, "Member '%s' at %s has the partition",
                     rt_json_text_of(member, "clientId"), rt_json_text_of(member, "host"));
        json_object_set(reason, "consumerName", json_object_get(member, "clientId"));
    }
    field_text(reason, "text", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void group_explain(struct why_blocked_call *self, const json_t *group) {
    const struct broker_name *topic = &self->topic.name;
    const uint64_t named = topic->partition < 0 ? 0 : (uint64_t)topic->partition;
    const struct rt_bytes known_as =
        broker_kafka_name_of(broker_name_base_local(topic), self->topic.call.arena);
    json_t *row, *reason;
    size_t i = 0, j = 0;
    json_array_foreach(json_object_get(group, "partitions"), i, row) {
        if (!rt_bytes_equal(rt_bytes_of(rt_json_text_of(row, "topic")), known_as)) continue;
        json_array_foreach(self->topic.call.result, j, reason) {
            uint64_t partition =
                self->topic.partitions ? rt_json_count_of(reason, "partition") : named;
            if (partition != rt_json_count_of(row, "partition") ||
                !reason_is(reason, BROKER_BLOCK_MIRROR))
                continue;
            // Drops the reason if the group has no lag: its mirror may not show the last commit
            // yet.
            if (json_is_integer(json_object_get(row, "lag")) && !rt_json_count_of(row, "lag"))
                json_array_remove(self->topic.call.result, j--);
            else
                member_add(reason, group, row);
        }
    }
    if (!json_array_size(self->topic.call.result))
        plain_reason_add(self->topic.call.result,
                         &(struct broker_blocked_reason){.block = BROKER_BLOCK_CAUGHT_UP});
}

static const struct why_listener kafka = {"kafka", "GET/group", "group", group_explain};

// ASKING A LISTENER, with the rights of the caller. Without its answer the reasons stay as they
// are.

static void on_listener_answered(struct broker_operator_call *query, enum broker_manage_error error,
                                 const char *why, json_t *answer) {
    struct why_blocked_call *self = rt_container_of(query, struct why_blocked_call, query);
    (void)why;
    self->topic.call.cancel = NULL;
    if (!error && answer) self->listener->explain(self, answer);
    json_decref(answer);
    json_decref(self->arguments);
    broker_principal_fini(&self->principal);
    topic_reply_result(&self->topic);
}

static void on_canceled(struct rt_task *task) {
    struct why_blocked_call *self = rt_container_of(task, struct why_blocked_call, canceled);
    on_listener_answered(&self->query, BROKER_MANAGE_UNAVAILABLE, "", NULL);
}

static void query_cancel(struct admin_call *call) {
    struct why_blocked_call *self = self_of(topic_call_of(call));
    call->cancel = NULL;
    self->query.abandon(&self->query);
    rt_task_init(&self->canceled, on_canceled, "admin.why_blocked");
    rt_defer(call->site->service->loop, &self->canceled);
}

static void listener_query(struct why_blocked_call *self) {
    struct admin_call *call = &self->topic.call;
    self->arguments = json_object();
    field_text(self->arguments, self->listener->argument, rt_bytes_of(self->name));
    broker_principal_init(&self->principal, call->site->service, NULL);
    broker_principal_assume(&self->principal, call->role, call->proxy);
    broker_principal_set_role_lists(&self->principal, call->lists);
    self->query = (struct broker_operator_call){
        .operation = self->listener->operation,
        .space = rt_arena_text(call->arena, broker_name_namespace(&self->topic.name)),
        .arguments = self->arguments,
        .authorization = rt_http_header(call->http, "Authorization"),
        .principal = &self->principal,
        .done = on_listener_answered};
    call->cancel = query_cancel;
    if (!broker_operator_call_start(&self->query, call->site->service, self->listener->name))
        on_listener_answered(&self->query, BROKER_MANAGE_UNSUPPORTED, "", NULL);
}

// ALL PARTITIONS

// Merges a partition's reasons into the result. A partition that is caught up is named only if no
// other one has a reason.
static void reasons_merge(struct topic_call *topic, json_t *reasons) {
    struct why_blocked_call *self = self_of(topic);
    json_t *reason;
    size_t i = 0;
    if (!topic->call.result) topic->call.result = json_array();
    json_array_foreach(reasons, i, reason) {
        size_t count = json_array_size(topic->call.result);
        if (topic->partitions && count && reason_is(reason, BROKER_BLOCK_CAUGHT_UP)) continue;
        if (topic->partitions &&
            reason_is(json_array_get(topic->call.result, 0), BROKER_BLOCK_CAUGHT_UP))
            json_array_remove(topic->call.result, 0);
        if (topic->partitions && !reason_is(reason, BROKER_BLOCK_CAUGHT_UP))
            field_int(reason, "partition", topic->at);
        if (count < REASONS_MAX) json_array_append(topic->call.result, reason);
        if (self->listener || !reason_is(reason, BROKER_BLOCK_MIRROR)) continue;
        self->name =
            rt_arena_text(topic->call.arena, rt_bytes_of(rt_json_text_of(reason, "group")));
        self->listener = &kafka;
    }
}

// Finds the subscription in the path, which may also be given by the name of its group or queue.
static const struct broker_subscription *subscription_find(struct topic_call *topic) {
    const struct rt_bytes wanted = admin_subscription(&topic->call);
    const struct broker_subscription *found = NULL;
    struct rt_buf name = {0};
    HASH_FIND(hh, topic->topic->cursors, wanted.data, wanted.size, found);
    if (!found) found = broker_topic_subscription(topic->topic, wanted);
    for (const struct broker_subscription *at = topic->topic->subscriptions; at && !found;
         at = at->hh.next) {
        rt_buf_clear(&name);
        broker_audience_name(at, &name);
        if (rt_bytes_equal(rt_buf_bytes(&name), wanted) &&
            admin_sees_subscription(&topic->call, &topic->name, rt_bytes_of(at->name)))
            found = at;
    }
    rt_buf_fini(&name);
    return found;
}

static void each_topic_find_reasons(struct topic_call *topic) {
    struct why_blocked_call *self = self_of(topic);
    const struct broker_subscription *subscription = subscription_find(topic);
    // A Kafka group has a subscription only on the partitions for which it has committed.
    if (!subscription && topic->topic->state == BROKER_TOPIC_READY) {
        json_t *own = uncommitted_reasons_of(topic);
        if (own) return topic_next_with(topic, own);
        if (topic->partitions) return topic_next(topic);
    }
    if (!subscription) subscription = topic_subscription(topic);
    if (!subscription) return;
    if (broker_audience_of(subscription) == BROKER_AUDIENCE_AMQP_QUEUE) {
        struct rt_buf name = {0};
        broker_audience_name(subscription, &name);
        self->name = rt_arena_text(topic->call.arena, rt_buf_bytes(&name));
        self->listener = &amqp;
        rt_buf_fini(&name);
    }
    topic_next_with(topic, reasons_of(subscription));
}

static void listener_copy_from_branch(struct topic_call *topic, struct topic_call *branch) {
    if (!self_of(branch)->listener) return;
    self_of(topic)->listener = self_of(branch)->listener;
    self_of(topic)->name = rt_arena_optional_text(topic->call.arena, self_of(branch)->name);
}

static void reasons_reply(struct topic_call *topic) {
    const struct rt_bytes name = admin_subscription(&topic->call);
    if (!topic->call.result)
        return topic_refuse(topic, 404, "Subscription %.*s not found for topic %.*s",
                            (int)name.size, (const char *)name.data, (int)topic->name.full.size,
                            (const char *)topic->name.full.data);
    if (!self_of(topic)->listener || admin_is_closing(topic->call.admin) ||
        !admin_query_is_true(&topic->call, "consumers", true))
        return topic_reply_result(topic);
    listener_query(self_of(topic));
}

void admin_why_blocked(struct admin_call *call) {
    topic_call_of(call)->merge = reasons_merge;
    topic_call_of(call)->collect = listener_copy_from_branch;
    topic_call_of(call)->peer_query = "consumers=false";  // this broker asks once for all
    topic_run(call, TOPIC_EVERY, each_topic_find_reasons, reasons_reply);
}
