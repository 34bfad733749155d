// Statistics of topics, and how they are stored.
#include "broker/http/call/fields.h"
#include "broker/http/stats/stats_merge.h"
#include "broker/http/stats/topic_ledgers.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/http/stats/why_blocked.h"
#include "broker/http/topics/topic_call.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/search.h"
#include "runtime/json/size.h"
#include "runtime/random.h"

static struct topic_stats_options options_of(struct admin_call *call) {
    return (struct topic_stats_options){
        .broker = admin_broker_id(call->admin),
        .without_publishers = admin_query_is_true(call, "excludePublishers", false),
        .without_consumers = admin_query_is_true(call, "excludeConsumers", false),
        .without_sizes = !admin_query_is_true(call, "subscriptionBacklogSize", true)};
}

// Returns `answer`, after removing from its `member` the subscriptions that the client may not see.
static json_t *hidden_subscriptions_remove(const struct topic_call *self, json_t *answer,
                                           const char *member) {
    admin_subscriptions_filter(&self->call, &self->topic->name, json_object_get(answer, member));
    return answer;
}

static json_t *internals_of(const struct topic_call *self) {
    return hidden_subscriptions_remove(self, topic_internals_json(self->topic, self->call.arena),
                                       "cursors");
}

// SIZE. The answer's size is estimated first, because statistics are built in one turn, and clients
// decide how many consumers a topic has.

enum { PARTY_VALUES = 20, SUBSCRIPTION_VALUES = 40, BYTES_PER_VALUE = 32 };

static size_t client_stats_value_count(const struct broker_party *party, struct rt_bytes name) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&party->metadata));
    struct proto_pulsar_property pair;
    size_t values = PARTY_VALUES + (name.size + party->metadata.size) / BYTES_PER_VALUE;
    while (broker_party_next(&r, &pair)) values++;
    return values;
}

static size_t subscription_value_count(const struct broker_subscription *subscription,
                                       const struct topic_stats_options *options) {
    size_t count = 0, values = SUBSCRIPTION_VALUES;
    const struct proto_ml_property *pairs =
        subscription->cursor ? managed_cursor_properties(subscription->cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) values += 1 + pairs[i].value.size / BYTES_PER_VALUE;
    if (options->without_consumers) return values;
    size_t ranges = subscription->keys.shares.count;
    values += ranges < BROKER_SLOTS ? ranges : BROKER_SLOTS;
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (values <= RT_JSON_VALUES_MAX)
            values += client_stats_value_count(&consumer->party, consumer->name);
    }
    return values;
}

static bool stats_are_too_large(const struct broker_topic *topic,
                                const struct topic_stats_options *options) {
    size_t values = 0;
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (!options->without_publishers && values <= RT_JSON_VALUES_MAX)
            values += client_stats_value_count(&producer->party, producer->name);
    }
    for (const struct broker_subscription *item = topic->subscriptions;
         item && values <= RT_JSON_VALUES_MAX; item = item->hh.next)
        values += subscription_value_count(item, options);
    return values > RT_JSON_VALUES_MAX;
}

// AGE OF THE BACKLOGS. This reads each subscription's first unacknowledged entry, so it runs only
// on request. An entry in tiered storage is read only if the client also asks for precision.

struct stats_call {
    struct topic_call topic;
    struct topic_stats_options options;
    bool wants_ages, wants_parts;
    struct broker_search search;
    struct stats_value *stats;         // statistics of the current topic
    struct stats_value *subscription;  // the next one among them whose age is missing
    const char *oldest;                // the subscription with `earliest_ms`
    uint64_t earliest_ms;
    topic_step *done;
    struct stats_sum *sum;      // of the partitions so far
    struct stats_value *parts;  // their printed statistics, with `wants_parts`
};

static struct stats_call *stats_of(struct topic_call *self) {
    return rt_container_of(self, struct stats_call, topic);
}

static void next_backlog_age_find(struct stats_call *own);

static void backlog_ages_finish(struct stats_call *own) {
    uint64_t now_ms = broker_stats_now_ms(own->topic.topic->topics), earliest = own->earliest_ms;
    if (earliest) {
        stats_text(own->stats, "oldestBacklogMessageSubscriptionName", rt_bytes_of(own->oldest));
        stats_count_set(own->stats, "earliestMsgPublishTimeInBacklogs", earliest);
        stats_count_set(own->stats, "oldestBacklogMessageAgeSeconds",
                        now_ms > earliest ? (now_ms - earliest) / 1000 : 0);
    }
    own->done(&own->topic);
}

// Sets the age of `subscription`, and goes on to the next one. 0: not known.
static void backlog_age_record(struct stats_call *own, uint64_t time_ms) {
    if (time_ms) stats_count_set(own->subscription, "earliestMsgPublishTimeInBacklog", time_ms);
    if (time_ms && (!own->earliest_ms || time_ms <= own->earliest_ms)) {
        own->earliest_ms = time_ms;
        own->oldest = own->subscription->key;
    }
    own->subscription = own->subscription->next;
}

static void on_oldest_message_read(struct broker_search *search) {
    struct stats_call *own = rt_container_of(search, struct stats_call, search);
    backlog_age_record(own, search->time_ms);
    next_backlog_age_find(own);
}

static void next_backlog_age_find(struct stats_call *own) {
    struct broker_topic *topic = own->topic.topic;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    const bool is_precise = admin_query_is_true(&own->topic.call, "getPreciseBacklog", false);
    while (own->subscription) {
        const struct broker_subscription *subscription =
            broker_topic_subscription(topic, rt_bytes_of(own->subscription->key));
        const struct broker_acks *acks =
            subscription && subscription->cursor ? broker_subscription_acks(subscription) : NULL;
        uint64_t ordinal = acks ? broker_acks_next_open(acks, acks->done + 1) : last + 1;
        if (ordinal <= last && (is_precise || !managed_ledger_reads_tiered(topic->log, ordinal)))
            return broker_search_entry(topic, &own->search, ordinal, on_oldest_message_read);
        backlog_age_record(own,
                           ordinal <= last ? managed_ledger_time_estimate(topic->log, ordinal) : 0);
    }
    backlog_ages_finish(own);
}

static void stats_query_read(struct admin_call *call) {
    struct stats_call *own = stats_of(topic_call_of(call));
    own->options = options_of(call);
    own->wants_ages = admin_query_is_true(call, "getEarliestTimeInBacklog", false);
    own->wants_parts = admin_query_is_true(call, "perPartition", true);
}

static bool is_visible(void *context, const char *subscription) {
    const struct topic_call *self = context;
    return admin_sees_subscription(&self->call, &self->topic->name, rt_bytes_of(subscription));
}

// Sets `stats`, then continues with `done`.
static void stats_gather(struct topic_call *self, topic_step *done) {
    struct stats_call *own = stats_of(self);
    own->options.arena = self->call.arena;
    if (!admin_is_superuser(&self->call) && stats_are_too_large(self->topic, &own->options))
        return topic_refuse(self, 412,
                            "The statistics have more than %d values: ask with "
                            "excludeConsumers=true and excludePublishers=true, or as a superuser",
                            RT_JSON_VALUES_MAX);
    own->stats = topic_stats_build(self->topic, &own->options);
    struct stats_value *subscriptions = stats_find(own->stats, "subscriptions");
    stats_filter(subscriptions, is_visible, self);
    if (!self->topic->name.is_persistent || !own->wants_ages) return done(self);
    own->done = done;
    own->subscription = subscriptions->first;
    next_backlog_age_find(own);
}

static void stats_reply(struct topic_call *self) {
    struct rt_buf text = {0};
    stats_print(stats_of(self)->stats, &text);
    admin_reply(&self->call, 200, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void each_topic_get_stats(struct topic_call *self) {
    stats_gather(self, topic_next);
}

static void get_stats(struct admin_call *call) {
    stats_query_read(call);
    topic_run(call, TOPIC_ITSELF | TOPIC_NON_PERSISTENT, each_topic_get_stats, stats_reply);
}

static void internals_result_set(struct topic_call *self, json_t *internals) {
    self->call.result = internals;
    topic_next(self);
}

static void each_topic_get_internals(struct topic_call *self) {
    json_t *internals = internals_of(self);
    if (self->topic->name.is_persistent && admin_query_is_true(&self->call, "metadata", false))
        return topic_ledgers_read(self, internals, internals_result_set);
    internals_result_set(self, internals);
}

static void get_internals(struct admin_call *call) {
    topic_run(call, TOPIC_ITSELF | TOPIC_NON_PERSISTENT, each_topic_get_internals,
              topic_reply_result);
}

static void each_topic_get_info(struct topic_call *self) {
    self->call.result = hidden_subscriptions_remove(self, topic_info_json(self->topic), "cursors");
    topic_next(self);
}

static void get_info(struct admin_call *call) {
    topic_run(call, TOPIC_ITSELF, each_topic_get_info, topic_reply_result);
}

// PARTITIONED TOPICS: the record, the sum over all partitions, and each partition

static void partition_stats_add(struct topic_call *self, const struct stats_value *part) {
    const struct stats_call *own = stats_of(self);
    struct rt_arena *arena = self->call.arena;
    struct rt_buf text = {0};
    stats_sum_add(own->sum, part);
    if (!own->wants_parts) return;
    stats_print(part, &text);
    stats_add_named(own->parts, rt_arena_text(arena, self->next.full), STATS_PRINTED)->text =
        rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void partition_stats_collect(struct topic_call *self, struct topic_call *branch) {
    if (stats_of(branch)->stats) return partition_stats_add(self, stats_of(branch)->stats);
    if (!json_is_object(branch->call.result)) return;
    struct stats_value *forwarded = stats_new(branch->call.arena);
    stats_import_members(forwarded, branch->call.result);
    partition_stats_add(self, forwarded);
}

static void partitions_reply(struct topic_call *self) {
    struct stats_call *own = stats_of(self);
    const struct stats_value *sums = stats_sum_finish(own->sum);
    own->stats = stats_new(self->call.arena);
    stats_import(own->stats, "metadata",
                 json_incref(json_object_get(self->call.result, "metadata")));
    stats_join(stats_add(own->stats, "partitions", STATS_OBJECT), own->parts);
    stats_join(own->stats, sums);
    stats_reply(self);
}

static void each_partition_get_internals(struct topic_call *self) {
    topic_next_with(self, internals_of(self));
}

static void internals_merge(struct topic_call *self, json_t *answer) {
    const char *name = rt_arena_text(self->call.arena, self->next.full);
    json_object_set(json_object_get(self->call.result, "partitions"), name, answer);
}

static void partitions_begin(struct admin_call *call, rt_err err, topic_step *each,
                             topic_step *last) {
    struct topic_call *self = topic_call_of(call);
    json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    self->partitions =
        broker_partitions_read(err ? RT_BYTES("", 0) : call->steps.record.data).count;
    if (!self->partitions)
        return admin_refuse(call, 404, "Partitioned Topic not found: %.*s has zero partitions",
                            (int)self->name.full.size, (const char *)self->name.full.data);
    if (!json_object_get(record, "deleted")) field_bool(record, "deleted", false);
    json_object_del(record, BROKER_PARTITIONS_ADDED_FROM);
    json_object_del(record, BROKER_PARTITIONS_PREPARED);
    self->call.result = json_pack("{s:O, s:{}}", "metadata", record, "partitions");
    self->scope = TOPIC_NON_PERSISTENT;
    topic_run_partitions(self, each, last);
}

static void stats_begin(struct admin_call *call, rt_err err) {
    struct stats_call *own = stats_of(topic_call_of(call));
    stats_query_read(call);
    own->sum = stats_sum_new(call->arena, rt_random_u64(rt_loop_random(call->site->topics->loop)));
    own->parts = stats_new(call->arena);
    own->topic.collect = partition_stats_collect;
    partitions_begin(call, err, each_topic_get_stats, partitions_reply);
}

static void internals_begin(struct admin_call *call, rt_err err) {
    topic_call_of(call)->merge = internals_merge;
    partitions_begin(call, err, each_partition_get_internals, topic_reply_result);
}

static void get_partitioned_stats(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (topic_name_parse(self) && topic_partitions_path_set(self)) admin_read(call, stats_begin);
}

static void get_partitioned_internals(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (topic_name_parse(self) && topic_partitions_path_set(self))
        admin_read(call, internals_begin);
}

#define STATS_CALL sizeof(struct stats_call)
static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/stats", ADMIN_GET_STATS, get_stats, STATS_CALL,
     "Get the statistics of a topic"},
    {"GET", TOPIC_PATH "/partitioned-stats", ADMIN_GET_STATS, get_partitioned_stats, STATS_CALL,
     "Get the statistics of a partitioned topic"},
    {"GET", TOPIC_PATH "/internal-info", ADMIN_GET_STATS, get_info, TOPIC_CALL,
     .help = "Get the managed ledger record of a topic"},
    {"GET", TOPIC_PATH "/internalStats", ADMIN_GET_STATS, get_internals, TOPIC_CALL,
     "Get the ledgers and cursors of a topic"},
    {"GET", TOPIC_PATH "/subscription/:subscription/why-blocked", ADMIN_CONSUME, admin_why_blocked,
     sizeof(struct why_blocked_call),
     "Get the reasons why a subscription does not deliver messages"},
    {"GET", TOPIC_PATH "/partitioned-internalStats", ADMIN_GET_STATS, get_partitioned_internals,
     TOPIC_CALL, "Get the ledgers and cursors of all partitions of a topic"},
};
const struct admin_table admin_inspecting = ADMIN_TABLE(routes);
