// Adds partitions to a topic. The first partition's subscriptions are created on all others, with
// their properties and at the first message. So consumers miss no message that is published before
// they learn of the new partitions. job->scratch lists these subscriptions as {"name",
// "properties", "replicated"}.
//
// New partitions get their logs and subscriptions before the new count is stored. So after a
// failure no client knows them, and the replicators of other clusters repeat the request. A second
// walk copies what has changed meanwhile, and also visits the old partitions.
//
// Clusters that share a configuration store share the count, so all of them prepare first. The
// request to them has the record's creation time as its `key`, and ends after the preparation.
#include "broker/topic/properties.h"
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/service/manage/new_topics.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/remote_partitions.h"
#include "broker/service/manage/topic_walk.h"

struct growth {
    struct new_topics_job topics;
    uint32_t first_new;  // partition; 0: the request repeats an earlier one, which may have failed
    size_t subscribed;   // how many of the subscriptions exist on the current partition
    bool is_adding;      // it has found fewer partitions; other jobs read this on the first loop
    bool is_preparing;
    bool has_changed;          // the subscriptions of the first partition differ from `prepared`
    bool asks_sharers;         // other clusters with this configuration store have yet to prepare
    unsigned rounds;           // of the preparation
    const char *made_ms;       // when the record was created
    struct rt_bytes prepared;  // job->scratch as a text, as the new partitions have got it
    struct broker_wait wait;
    struct managed_op storing;
};

static struct growth *growth_of(struct manage_job *job) {
    return rt_container_of(new_topics_of(job), struct growth, topics);
}

// If the first partition has no subscriptions, the others are skipped.
static void on_first_subscriptions_listed(struct manage_job *job) {
    struct growth *growth = growth_of(job);
    struct rt_buf text = {0};
    rt_json_print(job->scratch, &text);
    growth->has_changed = !rt_bytes_equal(growth->prepared, rt_buf_bytes(&text));
    if (growth->is_preparing && job->partitions > 1) {
        growth->prepared = rt_arena_copy(job->arena, rt_buf_bytes(&text));
        job->at = growth->first_new - 1;
    } else if (!growth->is_preparing && !growth->has_changed) {
        job->partitions = growth->first_new;
    }
    rt_buf_fini(&text);
    if (!json_array_size(job->scratch)) job->at = job->partitions;
    topic_walk_next(job);
}

// Returns whether new partitions get a copy of the subscription. A hold (broker/service/holds) is
// copied, since its holders may be switched off. Its dependents are not: the holders create them.
static bool is_subscription_copied(const char *name) {
    return !broker_label_is_own(rt_bytes_of(name)) || broker_label_is_hold(rt_bytes_of(name));
}

// Returns the next subscription for the current partition, or NULL. Holds are not added to old
// partitions, or the holders would read those partitions' history.
static const json_t *subscription_next(struct manage_job *job) {
    struct growth *growth = growth_of(job);
    while (growth->subscribed < json_array_size(job->scratch)) {
        const json_t *item = json_array_get(job->scratch, growth->subscribed++);
        const char *name = json_string_value(json_object_get(item, "name"));
        if (job->at >= growth->first_new || !broker_label_is_hold(rt_bytes_of(name))) return item;
    }
    return NULL;
}

static bool is_on_new_partition(struct manage_job *job) {
    return growth_of(job)->first_new && job->at >= growth_of(job)->first_new;
}

// Returns whether an existing subscription needs its properties set. On a new partition, a consumer
// may have created it without its filter and other properties, or a failed growth may have left
// outdated ones.
static bool needs_properties(struct manage_job *job, const json_t *item) {
    const char *name = json_string_value(json_object_get(item, "name"));
    return is_on_new_partition(job) && !broker_label_is_own(rt_bytes_of(name));
}

// A PARTITION OF THIS BROKER

static void local_subscribe_next(struct manage_job *job);

static json_t *subscription_json(const struct broker_subscription *item) {
    size_t count = 0;
    const struct proto_ml_property *pairs = managed_cursor_properties(item->cursor, &count);
    json_t *properties = json_object();
    for (size_t i = 0; i < count; i++) {
        const struct rt_bytes key = pairs[i].key, value = pairs[i].value;
        if (rt_bytes_starts_with(key, RT_BYTES_LITERAL("#pulsar.internal."))) continue;
        json_object_setn_new(properties, (const char *)key.data, key.size,
                             json_stringn((const char *)value.data, value.size));
    }
    return json_pack("{s:s, s:o, s:b}", "name", item->name, "properties", properties, "replicated",
                     broker_subscription_is_replicated(item));
}

static void properties_copy(struct manage_job *job, json_t *properties,
                            struct managed_cursor *cursor) {
    struct proto_ml_property *pairs =
        rt_arena_zero(job->arena, json_object_size(properties) + 1, sizeof(*pairs));
    const char *key;
    json_t *value;
    size_t count = 0, former = 0;
    managed_cursor_properties(cursor, &former);
    json_object_foreach(properties, key, value) {
        pairs[count++] = (struct proto_ml_property){
            rt_bytes_of(key), RT_BYTES(json_string_value(value), json_string_length(value))};
    }
    if (count || former) managed_cursor_set_properties(cursor, pairs, count);
}

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    struct manage_job *job = &rt_container_of(op, struct growth, storing)->topics.job;
    if (!err) return local_subscribe_next(job);
    manage_refuse(job, BROKER_MANAGE_UNAVAILABLE, "Failed to store the subscription: %s",
                  rt_err_text(err));
}

static void settings_copy(struct manage_job *job, struct broker_subscription *subscription) {
    struct growth *growth = growth_of(job);
    const json_t *item = json_array_get(job->scratch, growth->subscribed - 1);
    if (!subscription->cursor) return local_subscribe_next(job);  // a reader has the name
    properties_copy(job, json_object_get(item, "properties"), subscription->cursor);
    broker_topic_properties_changed(job->topic);
    if (json_is_true(json_object_get(item, "replicated")))
        broker_subscription_replicate(subscription);
    managed_cursor_flush(subscription->cursor, &growth->storing, on_cursor_stored);
}

static void on_local_subscribed(struct broker_wait *wait, rt_err err) {
    struct growth *growth = rt_container_of(wait, struct growth, wait);
    struct manage_job *job = &growth->topics.job;
    if (err)
        return manage_refuse(job, BROKER_MANAGE_FAILED,
                             "A subscription could not be made on %s: %s", job->topic->full,
                             wait->why);
    settings_copy(job, wait->subscription);
}

static void local_subscribe_next(struct manage_job *job) {
    struct growth *growth = growth_of(job);
    for (const json_t *item; (item = subscription_next(job));) {
        struct rt_bytes name = rt_bytes_of(json_string_value(json_object_get(item, "name")));
        struct broker_subscription *found = broker_topic_subscription(job->topic, name);
        if (found && needs_properties(job, item)) return settings_copy(job, found);
        if (found) continue;
        growth->wait = (struct broker_wait){.done = on_local_subscribed};
        uint64_t start = broker_ledger_list_first(managed_ledger_spans(job->topic->log));
        if (broker_label_is_hold(name))
            return broker_topic_cursor_open(job->topic, name, start, &growth->wait);
        return broker_topic_subscribe(job->topic, name, start, &growth->wait);
    }
    topic_walk_next(job);
}

static void local_partition_visit(struct manage_job *job) {
    growth_of(job)->subscribed = 0;
    if (job->at > 0) return local_subscribe_next(job);
    for (const struct broker_subscription *at = job->topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && !at->is_mirror && is_subscription_copied(at->name))
            json_array_append_new(job->scratch, subscription_json(at));
    }
    on_first_subscriptions_listed(job);
}

// A PARTITION OF ANOTHER BROKER

static void remote_subscribe_next(struct manage_job *job);

static void on_remote_stats_reply(struct manage_job *job) {
    json_t *stats, *item;
    const char *name;
    if (!manage_owner_stats(job, &stats)) return;
    json_object_foreach(json_object_get(stats, "subscriptions"), name, item) {
        json_t *properties = json_object_get(item, "subscriptionProperties");
        bool is_replicated = json_is_true(json_object_get(item, "isReplicated")) ||
                             json_is_true(json_object_get(item, "replicated"));
        if (json_is_true(json_object_get(item, "isDurable")) &&
            !json_object_get(item, "kafkaOffset") && !json_object_get(item, "rocketmqOffset") &&
            is_subscription_copied(name))
            json_array_append_new(job->scratch,
                                  json_pack("{s:s, s:O*, s:b}", "name", name, "properties",
                                            properties, "replicated", is_replicated));
    }
    json_decref(stats);
    on_first_subscriptions_listed(job);
}

static void on_remote_properties_set(struct manage_job *job) {
    if (!broker_peer_is_ok(&job->peer)) return manage_owner_refuse(job);
    remote_subscribe_next(job);
}

static void remote_properties_copy(struct manage_job *job, const json_t *item) {
    const char *name = json_string_value(json_object_get(item, "name"));
    const struct manage_peer_call call = {
        .method = "PUT",
        .partition = job->at,
        .rest = rt_arena_print(job->arena, "/subscription/%s/properties",
                               manage_encode_subscription(job, name)),
        .body = json_object_get(item, "properties")};
    manage_owner_request(job, &call, on_remote_properties_set);
}

static bool reply_contains(const struct broker_peer_request *peer, const char *text) {
    return peer->body.size && memmem(peer->body.data, peer->body.size, text, strlen(text));
}

static void on_remote_subscribed(struct manage_job *job) {
    const struct broker_peer_request *peer = &job->peer;
    // Apache's brokers load no partition beyond the stored count, so the second walk has to visit
    // all partitions.
    if (growth_of(job)->is_preparing && reply_contains(peer, "Illegal topic partition name")) {
        growth_of(job)->prepared.size = 0;
        return topic_walk_next(job);
    }
    bool existed = peer->status == 409 && reply_contains(peer, "already exists");
    if (!broker_peer_is_ok(peer) && !existed) return manage_owner_refuse(job);
    const json_t *item = json_array_get(job->scratch, growth_of(job)->subscribed - 1);
    // Apache's brokers and earlier releases ignore newPartition.
    if (existed && needs_properties(job, item) &&
        json_object_size(json_object_get(item, "properties")))
        return remote_properties_copy(job, item);
    remote_subscribe_next(job);
}

static void remote_subscribe_next(struct manage_job *job) {
    const json_t *item = subscription_next(job);
    if (!item) return topic_walk_next(job);
    const char *name = json_string_value(json_object_get(item, "name"));
    const char *query = json_is_true(json_object_get(item, "replicated")) ? "?replicated=true" : "";
    if (is_on_new_partition(job))
        query = rt_arena_print(job->arena, "%s%cnewPartition=true", query, *query ? '&' : '?');
    json_t *body = json_pack("{s:i, s:i, s:O*}", "ledgerId", -1, "entryId", -1, "properties",
                             json_object_get(item, "properties"));
    const struct manage_peer_call call = {
        .method = "PUT",
        .partition = job->at,
        .rest = rt_arena_print(job->arena, "/subscription/%s%s",
                               manage_encode_subscription(job, name), query),
        .body = body};
    manage_owner_request(job, &call, on_remote_subscribed);
    json_decref(body);
}

static void remote_partition_visit(struct manage_job *job) {
    static const struct manage_peer_call stats = {
        .method = "GET", .partition = 0, .rest = "/stats"};
    growth_of(job)->subscribed = 0;
    if (job->at > 0) return remote_subscribe_next(job);
    manage_owner_request(job, &stats, on_remote_stats_reply);
}

// THE PREPARATION, then the record, the second walk and the other clusters

static void count_write(struct manage_job *job);
static void on_first_partition_read(struct manage_job *job);

// See on_remote_subscribed.
static void prepared_state_merge(struct manage_job *job, struct manage_job *copy) {
    if (!growth_of(copy)->prepared.size) growth_of(job)->prepared.size = 0;
}

static void partitions_walk(struct manage_job *job, manage_fn *last) {
    const struct topic_walk_plan plan = {.each = local_partition_visit,
                                         .elsewhere = remote_partition_visit,
                                         .last = last,
                                         .is_side_by_side = true,
                                         .collect = prepared_state_merge};
    json_decref(job->scratch);
    job->scratch = json_array();
    topic_walk_start(job, &plan);
}

static void first_partition_read(struct manage_job *job) {
    job->partitions = 1;
    partitions_walk(job, on_first_partition_read);
}

static void new_partitions_prepare(struct manage_job *job) {
    partitions_walk(job, first_partition_read);
}

// Creates logs only after the first partition has loaded, so a failed load leaves none behind. The
// rounds are limited, so that a topic can grow even if its subscriptions keep changing.
static void on_first_partition_read(struct manage_job *job) {
    enum { ROUNDS_MAX = 3 };
    struct growth *growth = growth_of(job);
    job->partitions = (uint32_t)job->request->partitions;
    if (json_array_size(job->scratch) && growth->has_changed && growth->rounds++ < ROUNDS_MAX)
        return new_topics_create_logs(job, new_partitions_prepare);
    if (job->request->key) return manage_finish(job);
    if (!growth->asks_sharers) return count_write(job);
    growth->asks_sharers = false;
    remote_partitions_prepare(job, growth->made_ms, first_partition_read);
}

static void on_subscriptions_copied(struct manage_job *job) {
    job->partitions = (uint32_t)job->request->partitions;
    (new_topics_of(job)->shadow_source ? manage_finish : remote_partitions_grow)(job);
}

static void subscriptions_copy(struct manage_job *job) {
    partitions_walk(job, on_subscriptions_copied);
}

// Notes the growth in the topic's record. Added partitions then create missing subscriptions
// themselves (broker/features/added_partition.c), and a deletion finds the partitions of a failed
// growth.
static void growth_note_in_record(json_t *record, struct broker_partitions whole,
                                  json_int_t wanted) {
    if (!whole.added_from)
        json_object_set_new(record, BROKER_PARTITIONS_ADDED_FROM, json_integer(whole.count));
    if (wanted > whole.prepared)
        json_object_set_new(record, BROKER_PARTITIONS_PREPARED, json_integer(wanted));
}

// Before the preparation, writes the record with its old number of partitions. A successful write
// proves that the number is current and that the record may be changed.
static bool count_change(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    json_int_t wanted = job->request->partitions;
    json_int_t stored = json_integer_value(json_object_get(record, "partitions"));
    const struct broker_partitions whole = broker_partitions_read(steps->record.data);
    if (!new_topics_may_add_to(job, whole)) return false;
    new_topics_record_source(job, json_object_get(record, "properties"));
    if (!growth_of(job)->is_preparing) {
        growth_of(job)->first_new =
            wanted > stored && job->name.is_persistent ? (uint32_t)stored : 0;
        if (growth_of(job)->first_new) {
            growth_note_in_record(record, whole, wanted);
            return true;
        }
    }
    if (wanted >= stored) {
        json_object_set_new(record, "partitions", json_integer(wanted));
        if (wanted >= whole.prepared) json_object_del(record, BROKER_PARTITIONS_PREPARED);
        return true;
    }
    manage_refuse(job, BROKER_MANAGE_BAD_GROWTH,
                  "Desired partitions %lld can't be less than the current partitions %lld.",
                  (long long)wanted, (long long)stored);
    return false;
}

static void on_count_changed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_WRONG_KIND,
                             "Topic %s is not the partitioned topic.", job->full);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    if (growth_of(job)->first_new && !growth_of(job)->is_preparing) {
        growth_of(job)->is_preparing = true;
        return first_partition_read(job);
    }
    growth_of(job)->is_preparing = false;
    job->partitions = (uint32_t)job->request->partitions;
    new_topics_create_logs(job,
                           job->name.is_persistent ? subscriptions_copy : remote_partitions_grow);
}

static void count_write(struct manage_job *job) {
    if (manage_partitions_path(job))
        broker_steps_update(&job->steps, count_change, false, on_count_changed);
}

// New partitions count towards the limits of topics. Those of a failed growth do so already.
static void on_new_partition_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const uint32_t wanted = (uint32_t)job->request->partitions;
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (err || !job->name.is_persistent || ++job->at == wanted)
        return new_topics_check_limit(job, wanted - job->at, count_write);
    if (manage_log_path(job, job->at)) broker_steps_read(steps, on_new_partition_record_read);
}

// Returns whether GROWTHS_MAX growths of the topic are already running. In another cluster, the
// replicator of each new partition requests the growth until it sees the new count. Running all
// these requests would take work quadratic in the partitions.
static bool has_too_many_growths(const struct manage_job *job) {
    enum { GROWTHS_MAX = 4 };
    unsigned count = 0;
    if (!job->request->is_local) return false;
    rt_list_each (node, &job->management->jobs) {
        struct manage_job *other = rt_container_of(node, struct manage_job, link);
        count += !other->branch && other->request->action == BROKER_MANAGE_GROW &&
                 growth_of(other)->is_adding && rt_bytes_equal(other->name.full, job->name.full);
    }
    return count >= GROWTHS_MAX;
}

// Returns whether this cluster shares the record that another cluster's request is about. If not,
// it ends the job.
static bool shared_record_check(struct manage_job *job) {
    const char *made_ms = growth_of(job)->made_ms;
    if (made_ms && strcmp(made_ms, job->request->key) == 0 && job->name.is_persistent) return true;
    if (broker_partitions_are_current(broker_service_records(job->service)))
        manage_finish(job);
    else
        broker_steps_refuse_err(&job->steps, RT_ETIMEDOUT, NULL);
    return false;
}

static void on_partitioned_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return on_count_changed(steps, err);
    if (!err)
        growth_of(job)->made_ms =
            rt_arena_print(job->arena, "%lld", (long long)steps->record.made_ms);
    if (job->request->key && !shared_record_check(job)) return;
    if (err) return on_count_changed(steps, err);
    uint32_t stored = broker_partitions_read(steps->record.data).count;
    if (job->request->partitions <= stored)
        return (job->request->key ? manage_finish : count_write)(job);
    if (has_too_many_growths(job))
        return manage_refuse(job, BROKER_MANAGE_UNAVAILABLE,
                             "Other calls are adding partitions to the topic. Try again later");
    growth_of(job)->is_adding = true;
    job->at = stored;
    if (manage_log_path(job, job->at)) broker_steps_read(steps, on_new_partition_record_read);
}

static void grow_run(struct manage_job *job) {
    growth_of(job)->asks_sharers = job->service->config->locations.shared != NULL;
    if (!new_topics_name_fits(job)) return;
    if (job->request->partitions > new_topics_partitions_max(job))
        return manage_refuse(job, BROKER_MANAGE_BAD_GROWTH,
                             "Desired partitions %lld can't be greater than the maximum partitions "
                             "per topic %u.",
                             (long long)job->request->partitions, new_topics_partitions_max(job));
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_partitioned_record_read);
}

const struct manage_operation manage_grow = {grow_run, sizeof(struct growth), NULL};
