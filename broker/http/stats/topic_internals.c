// Statistics of topics, and how they are stored.
#include "broker/http/call/fields.h"
#include "broker/http/stats/topic_ledgers.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/http/stats/why_blocked.h"
#include "broker/http/topics/topic_call.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/search.h"
#include "runtime/json/size.h"

static struct topic_stats_options options_of(struct admin_call *call) {
    return (struct topic_stats_options){
        .arena = call->arena,
        .broker = admin_broker_id(call->admin),
        .without_publishers = admin_query_is_true(call, "excludePublishers", false),
        .without_consumers = admin_query_is_true(call, "excludeConsumers", false),
        .without_sizes = !admin_query_is_true(call, "subscriptionBacklogSize", true)};
}

// Returns `answer`, whose `member` has lost the subscriptions that the client may not see.
static json_t *visible_part(const struct topic_call *self, json_t *answer, const char *member) {
    admin_subscriptions_filter(&self->call, &self->topic->name, json_object_get(answer, member));
    return answer;
}

static json_t *internals_of(const struct topic_call *self) {
    return visible_part(self, topic_internals_json(self->topic, self->call.arena), "cursors");
}

// SIZE. Statistics are made in one turn, and clients decide how many consumers a topic has.

enum { PARTY_VALUES = 20, SUBSCRIPTION_VALUES = 40, BYTES_PER_VALUE = 32 };

static size_t party_values(const struct broker_party *party, struct rt_bytes name) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&party->metadata));
    struct proto_pulsar_property pair;
    size_t values = PARTY_VALUES + (name.size + party->metadata.size) / BYTES_PER_VALUE;
    while (broker_party_next(&r, &pair)) values++;
    return values;
}

static size_t subscription_values(const struct broker_subscription *subscription,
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
        if (values <= RT_JSON_VALUES_MAX) values += party_values(&consumer->party, consumer->name);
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
            values += party_values(&producer->party, producer->name);
    }
    for (const struct broker_subscription *item = topic->subscriptions;
         item && values <= RT_JSON_VALUES_MAX; item = item->hh.next)
        values += subscription_values(item, options);
    return values > RT_JSON_VALUES_MAX;
}

// AGE OF THE BACKLOGS. This reads the first unacknowledged entry of each subscription, so only if
// the client asks for it. For an entry in tiered storage it has to ask for precision, too.

struct stats_call {
    struct topic_call topic;
    struct broker_search search;
    json_t *stats;  // statistics of the current topic
    json_t *names;  // names of its subscriptions that are left to do
    uint64_t earliest_ms;
    void (*done)(struct topic_call *self, json_t *stats);
};

static struct stats_call *stats_of(struct topic_call *self) {
    return rt_container_of(self, struct stats_call, topic);
}

static void ages_next(struct stats_call *own);

static void ages_end(struct stats_call *own) {
    uint64_t now_ms = broker_stats_now_ms(own->topic.topic->topics), earliest = own->earliest_ms;
    json_decref(own->names);
    if (earliest) {
        field_int(own->stats, "earliestMsgPublishTimeInBacklogs", earliest);
        field_int(own->stats, "oldestBacklogMessageAgeSeconds",
                  now_ms > earliest ? (now_ms - earliest) / 1000 : 0);
    }
    own->done(&own->topic, own->stats);
}

// Of the last subscription in `names`, which is removed. 0: not known.
static void age_note(struct stats_call *own, uint64_t time_ms) {
    size_t last = json_array_size(own->names) - 1;
    const char *name = json_string_value(json_array_get(own->names, last));
    json_t *subscriptions = json_object_get(own->stats, "subscriptions");
    if (time_ms) {
        field_int(json_object_get(subscriptions, name), "earliestMsgPublishTimeInBacklog", time_ms);
        if (!own->earliest_ms || time_ms < own->earliest_ms) {
            own->earliest_ms = time_ms;
            field_text(own->stats, "oldestBacklogMessageSubscriptionName", rt_bytes_of(name));
        }
    }
    json_array_remove(own->names, last);
}

static void on_age(struct broker_search *search) {
    struct stats_call *own = rt_container_of(search, struct stats_call, search);
    age_note(own, search->time_ms);
    ages_next(own);
}

static void ages_next(struct stats_call *own) {
    struct broker_topic *topic = own->topic.topic;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    const bool is_precise = admin_query_is_true(&own->topic.call, "getPreciseBacklog", false);
    for (size_t left = json_array_size(own->names); left; left--) {
        const char *name = json_string_value(json_array_get(own->names, left - 1));
        const struct broker_subscription *subscription =
            broker_topic_subscription(topic, rt_bytes_of(name));
        const struct broker_acks *acks =
            subscription ? broker_subscription_acks(subscription) : NULL;
        uint64_t ordinal = acks ? broker_acks_next_open(acks, acks->done + 1) : last + 1;
        if (ordinal <= last && (is_precise || !managed_ledger_reads_tiered(topic->log, ordinal)))
            return broker_search_entry(topic, &own->search, ordinal, on_age);
        age_note(own, ordinal <= last ? managed_ledger_time_estimate(topic->log, ordinal) : 0);
    }
    ages_end(own);
}

static void stats_gather(struct topic_call *self,
                         void (*done)(struct topic_call *self, json_t *stats)) {
    const struct topic_stats_options options = options_of(&self->call);
    struct stats_call *own = stats_of(self);
    const struct broker_subscription *item = self->topic->subscriptions;
    if (!admin_is_superuser(&self->call) && stats_are_too_large(self->topic, &options))
        return topic_refuse(self, 412,
                            "The statistics have more than %d values: ask with "
                            "excludeConsumers=true and excludePublishers=true, or as a superuser",
                            RT_JSON_VALUES_MAX);
    json_t *stats = visible_part(self, topic_stats_json(self->topic, &options), "subscriptions");
    if (!self->topic->name.is_persistent ||
        !admin_query_is_true(&self->call, "getEarliestTimeInBacklog", false))
        return done(self, stats);
    own->stats = stats;
    own->done = done;
    own->names = json_array();
    own->earliest_ms = 0;
    for (; item; item = item->hh.next) {
        if (item->cursor && json_object_get(json_object_get(stats, "subscriptions"), item->name))
            json_array_append_new(own->names, json_string(item->name));
    }
    ages_next(own);
}

static void stats_take(struct topic_call *self, json_t *stats) {
    self->call.result = stats;
    topic_next(self);
}

static void each_stats(struct topic_call *self) {
    stats_gather(self, stats_take);
}

static void get_stats(struct admin_call *call) {
    topic_run(call, TOPIC_ITSELF | TOPIC_NON_PERSISTENT, each_stats, topic_reply_result);
}

static void internals_take(struct topic_call *self, json_t *internals) {
    self->call.result = internals;
    topic_next(self);
}

static void each_internals(struct topic_call *self) {
    json_t *internals = internals_of(self);
    if (self->topic->name.is_persistent && admin_query_is_true(&self->call, "metadata", false))
        return topic_ledgers_read(self, internals, internals_take);
    internals_take(self, internals);
}

static void get_internals(struct admin_call *call) {
    topic_run(call, TOPIC_ITSELF | TOPIC_NON_PERSISTENT, each_internals, topic_reply_result);
}

static void each_info(struct topic_call *self) {
    self->call.result = visible_part(self, topic_info_json(self->topic), "cursors");
    topic_next(self);
}

static void get_info(struct admin_call *call) {
    topic_run(call, TOPIC_ITSELF, each_info, topic_reply_result);
}

// PARTITIONED TOPICS: the record, the sum over all partitions, and each partition

static void each_part(struct topic_call *self, json_t *part) {
    json_t *parts = json_object_get(self->call.result, "partitions");
    json_object_set_new(parts, self->topic->full, part);
    topic_next(self);
}

static void part_merge(struct topic_call *self, json_t *answer) {
    const char *name = rt_arena_text(self->call.arena, self->next.full);
    json_object_set(json_object_get(self->call.result, "partitions"), name, answer);
}

static void each_part_stats(struct topic_call *self) {
    stats_gather(self, each_part);
}

static void each_part_internals(struct topic_call *self) {
    each_part(self, internals_of(self));
}

static void parts_reply(struct topic_call *self) {
    json_t *parts = json_object_get(self->call.result, "partitions"), *part;
    const char *name;
    json_t *all = json_object();
    json_object_foreach(parts, name, part) topic_stats_merge(all, part);
    json_object_update_missing(self->call.result, all);
    json_decref(all);
    if (!admin_query_is_true(&self->call, "perPartition", true)) json_object_clear(parts);
    topic_reply_result(self);
}

static void parts_begin(struct admin_call *call, rt_err err, topic_step *each, topic_step *last) {
    struct topic_call *self = topic_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *record = err ? json_object() : admin_record(call);
    if (!record) return;
    self->partitions =
        broker_partitions_read(err ? RT_BYTES("", 0) : call->steps.record.data).count;
    if (!self->partitions) {
        json_decref(record);
        return admin_refuse(call, 404, "Partitioned Topic not found: %.*s has zero partitions",
                            (int)self->name.full.size, (const char *)self->name.full.data);
    }
    if (!json_object_get(record, "deleted")) field_bool(record, "deleted", false);
    json_object_del(record, BROKER_PARTITIONS_ADDED_FROM);
    json_object_del(record, BROKER_PARTITIONS_PREPARED);
    self->call.result = json_pack("{s:o, s:{}}", "metadata", record, "partitions");
    self->scope = TOPIC_NON_PERSISTENT;
    self->merge = part_merge;
    topic_run_partitions(self, each, last);
}

static void stats_begin(struct admin_call *call, rt_err err) {
    parts_begin(call, err, each_part_stats, parts_reply);
}

static void internals_begin(struct admin_call *call, rt_err err) {
    parts_begin(call, err, each_part_internals, topic_reply_result);
}

static void get_parts_stats(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (topic_named(self) && topic_partitions_path(self)) admin_read(call, stats_begin);
}

static void get_parts_internals(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (topic_named(self) && topic_partitions_path(self)) admin_read(call, internals_begin);
}

#define STATS_CALL sizeof(struct stats_call)
static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/stats", ADMIN_GET_STATS, get_stats, STATS_CALL,
     "Get the statistics of a topic"},
    {"GET", TOPIC_PATH "/partitioned-stats", ADMIN_GET_STATS, get_parts_stats, STATS_CALL,
     "Get the statistics of a partitioned topic"},
    {"GET", TOPIC_PATH "/internal-info", ADMIN_GET_STATS, get_info, TOPIC_CALL,
     .help = "Get the managed ledger record of a topic"},
    {"GET", TOPIC_PATH "/internalStats", ADMIN_GET_STATS, get_internals, TOPIC_CALL,
     "Get the ledgers and cursors of a topic"},
    {"GET", TOPIC_PATH "/subscription/:subscription/why-blocked", ADMIN_CONSUME, admin_why_blocked,
     sizeof(struct why_blocked_call),
     "Get the reasons why a subscription does not deliver messages"},
    {"GET", TOPIC_PATH "/partitioned-internalStats", ADMIN_GET_STATS, get_parts_internals,
     TOPIC_CALL, "Get the ledgers and cursors of all partitions of a topic"},
};
const struct admin_table admin_inspecting = ADMIN_TABLE(routes);
