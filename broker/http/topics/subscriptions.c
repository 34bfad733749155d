// Lists, creates and deletes subscriptions, and changes their properties.
#include <string.h>

#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/topic_call.h"
#include "broker/names/internal_clients.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/features/replication/restore_hold.h"
#include "broker/service/manage/notes.h"
#include "broker/topic/limits.h"
#include "broker/topic/properties.h"

struct subscription_call {
    struct topic_call topic;
    struct proto_ml_position start;
    bool has_made, has_removed, has_missed;  // in some partition
};

static struct subscription_call *subscription_call_of(struct topic_call *self) {
    return rt_container_of(self, struct subscription_call, topic);
}

// Records the change and replies, so that the settings of a replicated subscription are copied to
// other clusters.
static void change_note_and_reply(struct topic_call *self, bool is_explicit) {
    struct admin_call *call = &self->call;
    const struct rt_bytes subscription = admin_subscription(call);
    struct broker_name topic;
    if (admin_topic_parse(call, &topic))
        broker_topic_note(call->site->service, &topic, &subscription, is_explicit);
    admin_reply_empty(call);
}

static void change_reply(struct topic_call *self) {
    change_note_and_reply(self, false);
}

// LISTING the subscriptions of all partitions

static void each_topic_list_subscriptions(struct topic_call *self) {
    const struct broker_subscription *item = self->topic->subscriptions;
    json_t *names = json_array();
    for (; item; item = item->hh.next) {
        // As in Pulsar, the compaction subscription is hidden only in the list of a partitioned
        // topic.
        if (!self->partitions || !item->is_system)
            json_array_append_new(names, json_string(item->name));
    }
    topic_next_with(self, names);
}

static void names_merge(struct topic_call *self, json_t *answer) {
    if (!self->call.result) self->call.result = json_object();
    for (size_t i = 0; i < json_array_size(answer); i++) {
        const char *name = json_string_value(json_array_get(answer, i));
        if (name) json_object_set_new(self->call.result, name, json_null());
    }
}

static void names_reply(struct topic_call *self) {
    json_t *names = json_array(), *value;
    const char *name;
    admin_subscriptions_filter(&self->call, &self->name, self->call.result);
    json_object_foreach(self->call.result, name, value)
        json_array_append_new(names, json_string(name));
    admin_reply_json(&self->call, names);
}

static void get_subscriptions(struct admin_call *call) {
    topic_call_of(call)->merge = names_merge;
    topic_run(call, TOPIC_EVERY | TOPIC_NON_PERSISTENT, each_topic_list_subscriptions, names_reply);
}

// CREATING

// Parses the body, with a size limit, because properties are written with each record of the
// cursor, in each partition.
static bool properties_body_parse(struct admin_call *call) {
    enum { BODY_MAX = 64 << 10 };
    if (rt_http_body(call->http).size <= BODY_MAX) return admin_body_parse(call);
    admin_refuse(call, 413, "The properties of a subscription may have at most 64 KiB");
    return false;
}

static bool settings_are_valid(struct admin_call *call, json_t *properties) {
    struct rt_why why = {{0}};
    struct broker_name topic;
    if (!admin_topic_require(call, &topic) || !admin_properties_parse(call, properties))
        return false;
    if (!broker_queue_properties_check(&topic, properties, BROKER_QUEUE_OF_SUBSCRIPTIONS, &why))
        return true;
    admin_refuse(call, 412, "%s", why.text);
    return false;
}

// Returns whether this is a property in which Pulsar's brokers keep their own state, with ids of
// ledgers that they read and delete.
static bool is_internal(struct rt_bytes key) {
    return rt_bytes_starts_with(key, RT_BYTES_LITERAL("#pulsar.internal."));
}

// Returns the members that are texts, and the cursor's internal properties, in the call's memory.
static const struct proto_ml_property *pairs_of(struct admin_call *call, const json_t *object,
                                                const struct managed_cursor *cursor,
                                                size_t *count) {
    size_t old_count = 0;
    const struct proto_ml_property *old = managed_cursor_properties(cursor, &old_count);
    struct proto_ml_property *pairs =
        rt_arena_zero(call->arena, json_object_size(object) + old_count + 1, sizeof(*pairs));
    const char *key;
    json_t *value;
    *count = 0;
    for (size_t i = 0; i < old_count; i++) {
        if (!is_internal(old[i].key)) continue;
        pairs[(*count)++] = (struct proto_ml_property){rt_arena_copy(call->arena, old[i].key),
                                                       rt_arena_copy(call->arena, old[i].value)};
    }
    json_object_foreach((json_t *)(uintptr_t)object, key, value) {
        if (!json_is_string(value) || is_internal(rt_bytes_of(key))) continue;
        pairs[(*count)++] = (struct proto_ml_property){
            rt_bytes_of(key), RT_BYTES(json_string_value(value), json_string_length(value))};
    }
    return pairs;
}

static void properties_set(struct topic_call *self, struct broker_subscription *subscription) {
    struct managed_cursor *cursor = subscription->cursor;
    struct admin_call *call = &self->call;
    size_t count, former = 0;
    managed_cursor_properties(cursor, &former);
    const struct proto_ml_property *pairs =
        pairs_of(call, json_object_get(call->body, "properties"), cursor, &count);
    if (count || former) managed_cursor_set_properties(cursor, pairs, count);
    if (count || former) broker_topic_properties_changed(subscription->topic);
    if (admin_query_is_true(call, "replicated", false)) broker_subscription_replicate(subscription);
}

static void creation_report_and_continue(struct topic_call *self) {
    topic_next_with(self, NULL);
}

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct topic_call *self = rt_container_of(wait, struct topic_call, wait);
    if (err) return topic_refuse(self, 500, "Failed to create the subscription: %s", wait->why);
    if (!wait->subscription || !wait->subscription->cursor)
        return creation_report_and_continue(self);
    properties_set(self, wait->subscription);
    topic_cursor_store(self, wait->subscription, creation_report_and_continue);
}

static void each_topic_subscribe(struct topic_call *self) {
    const struct subscription_call *own = subscription_call_of(self);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    struct rt_bytes name = admin_subscription(&self->call);
    struct broker_refusal refusal;
    struct broker_subscription *found = broker_topic_subscription(self->topic, name);
    if (found && found->cursor && admin_query_is_true(&self->call, "newPartition", false)) {
        // Unlike the route that sets properties, this is not recorded as a user's change.
        const bool changes = admin_is_superuser(&self->call) && !broker_label_is_own(name);
        if (changes) properties_set(self, found);
        return topic_cursor_store(self, found, changes ? creation_report_and_continue : topic_next);
    }
    if (found) return topic_next(self);
    // A broker that adds partitions copies the first partition's holds (internal cursors).
    bool is_hold = broker_label_is_hold(name) && admin_is_superuser(&self->call);
    if (!is_hold && !broker_limits_subscriptions(self->topic, &refusal))
        return topic_refuse(self, 409, "%s", refusal.why);
    uint64_t ordinal = broker_ordinal_of(spans, own->start);
    uint64_t done = ordinal ? ordinal - 1 : broker_ordinal_upto(spans, own->start);
    self->wait = (struct broker_wait){.done = on_subscription_created};
    if (is_hold) return broker_topic_cursor_open(self->topic, name, done, &self->wait);
    broker_topic_subscribe(self->topic, name, done, &self->wait);
}

static void creation_result_merge(struct topic_call *self, json_t *answer) {
    (void)answer;
    subscription_call_of(self)->has_made = true;
}

// The request succeeds if at least one partition did not have the subscription yet.
static void creation_reply(struct topic_call *self) {
    if (subscription_call_of(self)->has_made)
        change_reply(self);
    else
        admin_refuse(&self->call, 409, "%s for topic", self->needless);
}

static void put_subscription(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    struct subscription_call *own = subscription_call_of(self);
    own->start = (struct proto_ml_position){INT64_MAX, INT64_MAX};
    if (!properties_body_parse(call)) return;
    if (!settings_are_valid(call, json_object_get(call->body, "properties"))) return;
    bool says_where =
        call->body && (!json_is_object(call->body) || json_object_get(call->body, "ledgerId"));
    if (says_where && !topic_id_read(call->body, &own->start))
        return admin_refuse(call, 400,
                            "The body must be a message id: {\"ledgerId\": 1, \"entryId\": 2}");
    if (!broker_subscription_is_valid(admin_subscription(&self->call)))
        return admin_refuse(call, 412, "Subscription name is not valid");
    self->creates = true;  // only if the namespace allows it
    self->merge = creation_result_merge;
    self->needless = "Subscription already exists";
    topic_run(call, TOPIC_EVERY, each_topic_subscribe, creation_reply);
}

// DELETING

// Skips a partition without the subscription. An earlier attempt may have deleted it there before
// another partition refused.
static void each_topic_unsubscribe(struct topic_call *self) {
    if (self->partitions && self->topic->state == BROKER_TOPIC_READY &&
        !broker_topic_subscription(self->topic, admin_subscription(&self->call))) {
        subscription_call_of(self)->has_missed = true;
        return topic_next(self);
    }
    struct broker_subscription *subscription = topic_subscription(self);
    if (!subscription) return;
    if (subscription->consumer_count && !admin_query_is_true(&self->call, "force", false))
        return topic_refuse(self, 412, "Subscription has active connected consumers");
    broker_subscription_disconnect(subscription);
    subscription_call_of(self)->has_removed = true;
    topic_unsubscribe(self, subscription);
}

static void removal_result_merge(struct topic_call *self, json_t *answer) {
    (void)answer;
    subscription_call_of(self)->has_removed = true;
}

static void removal_result_collect(struct topic_call *self, struct topic_call *branch) {
    subscription_call_of(self)->has_removed |= subscription_call_of(branch)->has_removed;
    subscription_call_of(self)->has_missed |= subscription_call_of(branch)->has_missed;
}

static void removal_reply(struct topic_call *self) {
    const struct rt_bytes name = admin_subscription(&self->call), topic = self->name.full;
    if (subscription_call_of(self)->has_removed || !subscription_call_of(self)->has_missed)
        return change_reply(self);
    admin_refuse(&self->call, 404, "Subscription %.*s not found for topic %.*s", (int)name.size,
                 (const char *)name.data, (int)topic.size, (const char *)topic.data);
}

static void delete_subscription(struct admin_call *call) {
    topic_call_of(call)->merge = removal_result_merge;
    topic_call_of(call)->collect = removal_result_collect;
    topic_run(call, TOPIC_EVERY | TOPIC_NON_PERSISTENT, each_topic_unsubscribe, removal_reply);
}

// PROPERTIES

static void each_topic_set_properties(struct topic_call *self) {
    struct broker_subscription *subscription = topic_subscription(self);
    size_t count;
    if (!subscription) return;
    if (!subscription->cursor)
        return topic_refuse(self, 405, "A non-durable subscription has no properties");
    const struct proto_ml_property *pairs =
        pairs_of(&self->call, self->call.body, subscription->cursor, &count);
    managed_cursor_set_properties(subscription->cursor, pairs, count);
    broker_topic_properties_changed(subscription->topic);
    topic_cursor_store(self, subscription, topic_next);
}

static void on_properties_changed(struct topic_call *self) {
    change_note_and_reply(self, true);
}

static void put_properties(struct admin_call *call) {
    if (properties_body_parse(call) && settings_are_valid(call, call->body))
        topic_run(call, TOPIC_EVERY, each_topic_set_properties, on_properties_changed);
}

static void each_topic_get_properties(struct topic_call *self) {
    const struct broker_subscription *subscription = topic_subscription(self);
    size_t count = 0;
    if (!subscription) return;
    const struct proto_ml_property *pairs =
        subscription->cursor ? managed_cursor_properties(subscription->cursor, &count) : NULL;
    json_t *properties = json_object();
    for (size_t i = 0; i < count; i++)
        json_object_set_new(properties, rt_arena_text(self->call.arena, pairs[i].key),
                            json_stringn((const char *)pairs[i].value.data, pairs[i].value.size));
    topic_next_with(self, properties);
}

static void properties_merge(struct topic_call *self, json_t *answer) {
    if (!self->call.result) self->call.result = json_object();
    json_object_update(self->call.result, answer);
}

static void properties_reply(struct topic_call *self) {
    if (!self->call.result) self->call.result = json_object();
    topic_reply_result(self);
}

static void get_properties(struct admin_call *call) {
    topic_call_of(call)->merge = properties_merge;
    topic_run(call, TOPIC_EVERY, each_topic_get_properties, properties_reply);
}

// WHETHER A SUBSCRIPTION IS REPLICATED to the other clusters of its topic. Pulsar's brokers read
// the same cursor property.

static const struct rt_bytes replicated_number = RT_BYTES_LITERAL(REPLICATION_SUBSCRIPTION_MARK);

// Returns whether the subscription is replicated. A Kafka group is replicated automatically if its
// topic is.
static bool is_replicated(const struct broker_subscription *subscription) {
    return replication_position_is_replicated(subscription) &&
           !(subscription->cursor &&
             replication_group_load(subscription).flags & REPLICATION_GROUP_IS_SEPARATE) &&
           (subscription->topic->settings.replicates || !replication_is_group(subscription));
}

static void each_topic_get_replicated(struct topic_call *self) {
    const struct broker_subscription *subscription = topic_subscription(self);
    if (!subscription) return;
    topic_next_with(self, json_pack("{s:b}", self->topic->full, is_replicated(subscription)));
}

static void get_replicated(struct admin_call *call) {
    topic_call_of(call)->merge = properties_merge;
    topic_run(call, TOPIC_EVERY, each_topic_get_replicated, properties_reply);
}

// Keeps the cursor's other numeric properties.
static void each_topic_set_replicated(struct topic_call *self) {
    struct broker_subscription *subscription = topic_subscription(self);
    size_t count = 0, kept = 0;
    if (!subscription) return;
    if (!subscription->cursor)
        return topic_refuse(self, 405, "A non-durable subscription cannot be replicated");
    if (json_is_true(self->call.body)) replication_hold_release(subscription, UINT64_MAX);
    if (replication_is_group(subscription)) {
        replication_group_replicate(subscription, json_is_true(self->call.body));
        return topic_cursor_store(self, subscription, topic_next);
    }
    if (json_is_true(self->call.body)) {
        broker_subscription_replicate(subscription);
        return topic_cursor_store(self, subscription, topic_next);
    }
    const struct proto_ml_number *old =
        managed_cursor_position_properties(subscription->cursor, &count);
    struct proto_ml_number *numbers = rt_arena_zero(self->call.arena, count + 1, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        if (!rt_bytes_equal(old[i].name, replicated_number)) numbers[kept++] = old[i];
    }
    managed_cursor_set_position_properties(subscription->cursor, numbers, kept);
    topic_cursor_store(self, subscription, topic_next);
}

static void set_replicated(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (!json_is_boolean(call->body))
        return admin_refuse(call, 400, "The body must be true or false");
    topic_run(call, TOPIC_EVERY, each_topic_set_replicated, change_reply);
}

#define SUBSCRIPTION_PATH TOPIC_PATH "/subscription/:subscription"
#define SUBSCRIPTION_CALL sizeof(struct subscription_call)
static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/subscriptions", ADMIN_GET_SUBSCRIPTIONS, get_subscriptions,
     SUBSCRIPTION_CALL, "List the subscriptions of a topic"},
    {"PUT", SUBSCRIPTION_PATH, ADMIN_SUBSCRIBE, put_subscription, SUBSCRIPTION_CALL,
     "Create a subscription, at a message id if one is given"},
    {"DELETE", SUBSCRIPTION_PATH, ADMIN_UNSUBSCRIBE, delete_subscription, SUBSCRIPTION_CALL,
     "Delete a subscription"},
    {"PUT", SUBSCRIPTION_PATH "/properties", ADMIN_SUBSCRIBE, put_properties, SUBSCRIPTION_CALL,
     "Set the properties of a subscription"},
    {"GET", SUBSCRIPTION_PATH "/properties", ADMIN_CONSUME, get_properties, SUBSCRIPTION_CALL,
     "Get the properties of a subscription"},
    {"GET", SUBSCRIPTION_PATH "/replicatedSubscriptionStatus", ADMIN_GET_REPLICATED_SUBSCRIPTION,
     get_replicated, SUBSCRIPTION_CALL,
     "Get whether a subscription is replicated to other clusters"},
    {"POST", SUBSCRIPTION_PATH "/replicatedSubscriptionStatus", ADMIN_SET_REPLICATED_SUBSCRIPTION,
     set_replicated, SUBSCRIPTION_CALL,
     "Set whether a subscription is replicated to other clusters"},
};
const struct admin_table admin_subscriptions = ADMIN_TABLE(routes);
