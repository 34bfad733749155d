#include "broker/http/topics/topic_call.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/topic_branches.h"
#include "broker/names/internal_clients.h"
#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/managed_proof.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/queue_topic.h"
#include "broker/types/admin_reply.h"
#include "broker/types/topic_loop.h"

// NAMES AND PATHS

bool topic_name_parse(struct topic_call *self) {
    return admin_domain_is_known(&self->call) && admin_topic_require(&self->call, &self->name);
}

bool topic_may_be_emptied(struct topic_call *self) {
    if (!broker_name_is_system(&self->name) || admin_is_superuser(&self->call)) return true;
    admin_deny(&self->call, ADMIN_SUPERUSER);
    return false;
}

bool topic_partitions_path_set(struct topic_call *self) {
    struct admin_call *call = &self->call;
    struct rt_buf local = {0};
    broker_name_encode(self->name.local, &local);
    bool is_valid =
        admin_path_set(call, "/admin/partitioned-topics/%s/%s/%s/%.*s", admin_param(call, "tenant"),
                       admin_param(call, "namespace"), admin_param(call, "domain"), (int)local.size,
                       (const char *)local.data);
    rt_buf_fini(&local);
    return is_valid;
}

struct broker_subscription *topic_subscription(struct topic_call *self) {
    struct rt_bytes name = admin_subscription(&self->call);
    struct broker_subscription *found = broker_topic_subscription(self->topic, name);
    if (!found && self->topic->state != BROKER_TOPIC_READY)
        topic_refuse(self, 503, "The topic was closed during the request: try again");
    else if (!found)
        topic_refuse(self, 404, "Subscription %.*s not found for topic %s", (int)name.size,
                     (const char *)name.data, self->topic->full);
    return found;
}

struct broker_subscription *topic_cursor(struct topic_call *self) {
    struct rt_bytes name = admin_subscription(&self->call);
    struct broker_subscription *found = NULL;
    HASH_FIND(hh, self->topic->cursors, name.data, name.size, found);
    return found ? found : topic_subscription(self);
}

bool topic_may_move(struct topic_call *self, const struct broker_subscription *subscription) {
    const struct rt_bytes name = rt_bytes_of(subscription->name);
    const char *why = broker_compaction_refusal_reason(subscription);
    if (broker_label_is_hold(name))
        why = "The broker moves this subscription itself; only a superuser may delete it";
    else if (broker_label_is_own(name) && !admin_is_superuser(&self->call))
        why = "Only a superuser may change a subscription of the broker itself";
    if (why) topic_refuse(self, 412, "%s", why);
    return !why;
}

// RUNNING ON A TOPIC

static void topic_release(struct topic_call *self) {
    struct broker_topic *topic = self->topic;
    if (!topic) return;
    self->topic = NULL;
    broker_topic_drop(topic);
}

void topic_refuse(struct topic_call *self, int status, const char *format, ...) {
    char reason[BROKER_REFUSAL_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof(reason), format, args);
    va_end(args);
    topic_release(self);
    admin_refuse(&self->call, status, "%s", reason);
}

void topic_reply(struct topic_call *self, int status, const char *type, struct rt_bytes body) {
    topic_release(self);
    admin_reply(&self->call, status, type, body);
}

void topic_reply_result(struct topic_call *self) {
    admin_reply_json(&self->call, json_incref(self->call.result));
}

static void partition_load(struct topic_call *self);

// Continues in a later turn, since very many topics may be missing.
static void on_topic_skipped(struct rt_task *task) {
    partition_load(topic_call_of(rt_container_of(task, struct admin_call, travel)));
}

static void topic_skip(struct topic_call *self) {
    if (self->branch) return topic_next(self);
    self->at++;
    rt_task_init(&self->call.travel, on_topic_skipped, "admin.topic_skip");
    rt_defer(self->call.site->topics->loop, &self->call.travel);
}

static void on_topic_closed_for_reload(struct broker_ending *ending, rt_err err) {
    (void)err;  // the topic is loaded again
    partition_load(rt_container_of(ending, struct topic_call, ending));
}

// Explains why a missing topic was not created: its namespace is missing, or does not allow it.
static void on_namespace_read(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "Namespace not found");
    admin_refuse(call, 412, "Topic does not exist and cannot be auto-created");
}

static void failed_creation_explain(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static void load_failure_refuse(struct topic_call *self, rt_err err) {
    if (err == RT_ENOTFOUND && self->creates)
        return admin_visit(&self->call, 0, failed_creation_explain);
    int status = broker_manage_status(broker_manage_error_of_load(err));
    if (err == RT_ENOTFOUND)
        topic_refuse(self, status, "Topic %.*s not found", (int)self->name.full.size,
                     (const char *)self->name.full.data);
    else
        topic_refuse(self, status, "Failed to load the topic: %s", self->wait.why);
}

static void on_ownership_confirmed(struct managed_op *op, rt_err err) {
    struct topic_call *self = rt_container_of(op, struct topic_call, storing);
    if (err || self->topic->state != BROKER_TOPIC_READY)
        return topic_refuse(self, 503, "The topic may have moved to another broker: try again");
    self->each(self);
}

// Confirms that this broker still owns the topic. A different record version proves nothing, since
// both this broker and a new owner change it. In that case the record is rewritten unchanged: a
// former owner fails at that and closes the topic.
static void ownership_confirm(struct topic_call *self) {
    struct managed_stats stats;
    managed_ledger_stats(self->topic->log, &stats);
    if (stats.version == self->log_version) return self->each(self);
    self->storing = (struct managed_op){0};
    managed_ledger_rewrite(self->topic->log, &self->storing, on_ownership_confirmed);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct topic_call *self = rt_container_of(wait, struct topic_call, wait);
    if (err == RT_EAGAIN) return partition_load(self);  // it was being closed
    if (err == RT_ENOTFOUND && self->partitions) return topic_next(self);
    if (err) return load_failure_refuse(self, err);
    self->topic = wait->topic;
    broker_topic_hold(self->topic);
    if (self->scope & TOPIC_CURRENT) return ownership_confirm(self);
    self->each(self);
}

bool topic_partition_name(struct topic_call *self, struct broker_name *name) {
    *name = self->names ? self->names[self->at] : self->name;
    if (self->names || !self->partitions) return true;
    const char *full =
        rt_arena_print(self->call.arena, "%.*s-partition-%u", (int)self->name.full.size,
                       (const char *)self->name.full.data, self->at);
    return !broker_name_parse(rt_bytes_of(full), name);
}

static void on_all_partitions_done(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (self->last) return self->last(self);
    admin_reply_empty(call);
}

static void on_metadata_read(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    partition_load(topic_call_of(call));
}

// Reads a record only to find out whether the metadata service answers.
static void metadata_read(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    self->is_first = false;
    if (topic_partitions_path_set(self)) admin_read(call, on_metadata_read);
}

static void topic_load(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    struct broker_topics *topics = call->site->topics;
    struct broker_topic *topic = broker_topic_find(topics, self->next.full);
    bool is_ready = topic && topic->state == BROKER_TOPIC_READY;
    if (!is_ready && self->is_first) return admin_visit(call, 0, metadata_read);
    if (topic && topic->state == BROKER_TOPIC_CLOSING) {
        self->ending.done = on_topic_closed_for_reload;
        return broker_topic_end(topic, &self->ending, false);
    }
    // Non-persistent topics exist only while they are used.
    if (!topic && !self->next.is_persistent && !self->creates) {
        if (self->partitions) return topic_skip(self);
        return load_failure_refuse(self, RT_ENOTFOUND);
    }
    self->wait = (struct broker_wait){.done = on_topic_loaded, .deletes = self->deletes};
    broker_topic_get(topics, &self->next, &self->wait, self->creates);
}

static void shard_enter(struct admin_call *call) {
    unsigned shard = broker_topic_shard(&topic_call_of(call)->next, call->site->shard_count);
    admin_visit(call, shard, topic_load);
}

static void on_log_version_read(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    self->log_version = err ? -1 : call->steps.record.version;
    if (!err || err == RT_ENOTFOUND) return shard_enter(call);
    admin_refuse_err(call, err, NULL);
}

static void log_version_read(struct admin_call *call) {
    struct rt_buf name = {0};
    broker_name_to_managed_ledger(&topic_call_of(call)->next, &name);
    if (admin_path_set(call, "/managed-ledgers/%.*s", (int)name.size, (const char *)name.data))
        admin_read(call, on_log_version_read);
    rt_buf_fini(&name);
}

static void own_topic_enter(struct admin_call *call) {
    if (topic_call_of(call)->scope & TOPIC_CURRENT) return admin_visit(call, 0, log_version_read);
    shard_enter(call);
}

// TOPICS OF OTHER BROKERS. A request about one topic is redirected to its owner. For several
// partitions, a request is forwarded to the owner of each.

// Converts the path suffix of a request for all partitions into the suffix for a single partition.
static const char *partition_path_suffix(const char *rest) {
    static const char *const pairs[][2] = {{"/partitioned-stats", "/stats"},
                                           {"/partitioned-internalStats", "/internalStats"},
                                           {"/terminate/partitions", "/terminate"}};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        if (strcmp(rest, pairs[i][0]) == 0) return pairs[i][1];
    }
    return rest;
}

static bool is_harmless_conflict(const struct topic_call *self,
                                 const struct broker_peer_request *peer) {
    return self->needless && peer->status == 409 && peer->body.size &&
           memmem(peer->body.data, peer->body.size, self->needless, strlen(self->needless));
}

static void on_forwarded(struct admin_forward *forward) {
    struct topic_call *self = rt_container_of(forward, struct topic_call, forward);
    json_t *answer = NULL;
    bool is_skipped =
        broker_peer_lacks_subject(&forward->peer) || is_harmless_conflict(self, &forward->peer);
    if (!admin_forward_is_ok(forward) && !is_skipped) return admin_forward_refuse(forward);
    if (is_skipped) return topic_next(self);
    RT_IGNORE(
        rt_json_parse(forward->peer.body, &answer, NULL));  // an invalid answer counts as none
    topic_next_with(self, answer);
}

static const char *partition_target(struct topic_call *self, uint32_t partition, const char *rest) {
    struct rt_bytes topic = admin_raw_param(&self->call, "topic");
    const char *path = rt_http_path(self->call.http), *end = (const char *)topic.data + topic.size;
    return rt_arena_print(self->call.arena, "%.*s-partition-%u%s", (int)(end - path), path,
                          partition, rest);
}

static void partition_forward(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    struct rt_bytes topic = admin_raw_param(call, "topic");
    const char *query = self->peer_query ? self->peer_query : rt_http_query_text(call->http);
    const char *rest = rt_arena_print(call->arena, "%s%s%s",
                                      partition_path_suffix((const char *)topic.data + topic.size),
                                      query[0] ? "?" : "", query);
    const char *target = partition_target(self, self->at, rest);
    self->forward.done = on_forwarded;
    self->forward.is_for_client = true;
    admin_forward(call, &self->forward, self->web_url, rt_http_method(call->http), target);
}

static void on_owner_elsewhere(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    // Requests about a namespace are forwarded for whole bundles instead.
    if (self->names) return topic_next(self);
    if (!self->partitions) return admin_search_redirect(call, &self->search);
    self->web_url =
        rt_arena_text(call->arena, rt_bytes_of(admin_forward_url(call, &self->search.ask.urls)));
    admin_visit(call, 0, partition_forward);
}

static void partition_load(struct topic_call *self) {
    while (self->is_done && self->at < self->partitions && self->is_done[self->at]) self->at++;
    if (self->at >= (self->partitions || self->names ? self->partitions : 1))
        return admin_visit(&self->call, 0, on_all_partitions_done);
    if (!topic_partition_name(self, &self->next))
        return topic_refuse(self, 412, "Topic name is not valid");
    if (!broker_topic_needs_bundle_owner(&self->next)) return own_topic_enter(&self->call);
    self->search = (struct admin_search){.here = own_topic_enter, .elsewhere = on_owner_elsewhere};
    broker_ask_set_topic(&self->search.ask, &self->next);
    // This broker takes ownership of free bundles.
    self->search.ask.is_authoritative = self->names != NULL;
    bool is_known = broker_owners_own_topic(self->call.site->owners, self->call.site->topics->loop,
                                            &self->search.ask);
    if (!is_known && self->is_first) return admin_visit(&self->call, 0, metadata_read);
    admin_search(&self->call, &self->search);
}

void topic_next(struct topic_call *self) {
    topic_release(self);
    if (self->branch) return admin_reply_empty(&self->call);
    self->at++;
    partition_load(self);
}

void topic_next_with(struct topic_call *self, json_t *answer) {
    if (self->branch)
        self->call.result = answer ? json_incref(answer) : json_null();
    else if (self->merge)
        self->merge(self, answer);
    json_decref(answer);
    topic_next(self);
}

static void on_topic_closed_or_deleted(struct broker_ending *ending, rt_err err) {
    struct topic_call *self = rt_container_of(ending, struct topic_call, ending);
    if (err == RT_EAGAIN) return partition_load(self);  // another operation has closed it
    if (err)
        return topic_refuse(self, broker_manage_status(bulk_end_error(err)),
                            "Failed to close the topic: %s", rt_err_text(err));
    topic_next(self);
}

static void on_unsubscribed(struct broker_ending *ending, rt_err err) {
    struct topic_call *self = rt_container_of(ending, struct topic_call, ending);
    if (err)
        return topic_refuse(self, 500, "Failed to delete the subscription: %s", rt_err_text(err));
    topic_next(self);
}

void topic_unsubscribe(struct topic_call *self, struct broker_subscription *subscription) {
    if (broker_subscription_is_queue(subscription))
        return topic_refuse(self, 412, BROKER_QUEUE_REFUSAL);
    const bool is_forced = admin_query_is_true(&self->call, "force", false);
    // With `force`, an operator may abandon a lost compacted ledger.
    bool gives_up = broker_compaction_lacks_ledger(self->topic) && is_forced;
    // A superuser may delete a listener's own subscription, because a listener that was switched
    // off leaves these behind.
    if (broker_label_is_own(rt_bytes_of(subscription->name)))
        gives_up = admin_is_superuser(&self->call);
    if (!gives_up && !topic_may_move(self, subscription)) return;
    self->ending.done = on_unsubscribed;
    broker_topic_unsubscribe(subscription, &self->ending);
}

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    struct topic_call *self = rt_container_of(op, struct topic_call, storing);
    if (err)
        return topic_refuse(self, 503, "Failed to store the subscription: %s", rt_err_text(err));
    self->stored(self);
}

void topic_cursor_store(struct topic_call *self, const struct broker_subscription *subscription,
                        topic_step *next) {
    self->stored = next;
    managed_cursor_flush(subscription->cursor, &self->storing, on_cursor_stored);
}

void topic_end(struct topic_call *self, bool deletes) {
    self->ending.done = on_topic_closed_or_deleted;
    broker_topic_end(self->topic, &self->ending, deletes);
    topic_release(self);
}

// STARTING

static void branches_run(struct admin_call *call) {
    topic_branches_run(topic_call_of(call), partition_load, on_all_partitions_done);
}

void topic_run_partitions(struct topic_call *self, topic_step *each, topic_step *last) {
    self->each = each;
    self->last = last;
    self->at = 0;
    if (!self->name.is_persistent && !(self->scope & TOPIC_NON_PERSISTENT))
        return topic_refuse(self, 405, "This is not allowed on a non-persistent topic");
    if (!self->partitions || (self->scope & TOPIC_IN_TURN)) return partition_load(self);
    admin_visit(&self->call, 0, branches_run);
}

void topic_run_names(struct topic_call *self, const struct broker_name *names, uint32_t count,
                     topic_step *each, topic_step *last) {
    self->names = names;
    self->partitions = count;
    // After topic_delete_many, the order of the remaining topics matters.
    self->scope = TOPIC_NON_PERSISTENT | (self->deletes ? TOPIC_IN_TURN : 0);
    topic_run_partitions(self, each, last);
}

// MANY TOPICS IN PARALLEL

static void on_bulk_close_done(struct bulk_end *bulk) {
    struct topic_call *self = rt_container_of(bulk, struct topic_call, bulk);
    if (bulk->err == RT_ECANCELED) return topic_refuse(self, 503, "The broker is stopping");
    if (bulk->err)
        return topic_refuse(self, broker_manage_status(bulk_end_error(bulk->err)),
                            "Failed to close some of the topics: %s", rt_err_text(bulk->err));
    self->is_done = bulk->is_done;
    self->then(self);
}

static void topics_close_or_delete(struct topic_call *self, const struct broker_name *names,
                                   uint32_t count, bool deletes, topic_step *next) {
    self->deletes = deletes;
    self->then = next;
    self->bulk = (struct bulk_end){.names = names,
                                   .count = count,
                                   .deletes = deletes,
                                   .takes_free = deletes,
                                   .done = on_bulk_close_done};
    bulk_end(self->call.site->service, self->call.arena, &self->bulk);
}

void topic_delete_many(struct topic_call *self, const struct broker_name *names, uint32_t count,
                       topic_step *next) {
    topics_close_or_delete(self, names, count, true, next);
}

void topic_unload_partitions(struct topic_call *self, topic_step *next) {
    struct broker_name *names =
        rt_arena_zero(self->call.arena, self->partitions + 1, sizeof(*names));
    for (self->at = 0; self->at < self->partitions; self->at++) {
        if (!topic_partition_name(self, &names[self->at]))
            return topic_refuse(self, 412, "Topic name is not valid");
    }
    topics_close_or_delete(self, names, self->partitions, false, next);
}

bool topic_partitions_parse(struct admin_call *call, rt_err err, uint32_t *partitions) {
    *partitions = 0;
    if (err == RT_ENOTFOUND) return true;
    if (err) admin_refuse_err(call, err, NULL);
    json_t *record = err ? NULL : admin_record(call);
    if (!record) return false;
    const json_t *value = json_object_get(record, "partitions");
    json_int_t count = !value || json_is_integer(value) ? json_integer_value(value) : -1;
    json_decref(record);
    if (count < 0 || count > TOPIC_PARTITIONS_MAX) {
        admin_refuse(call, 500, "The record of the topic has an invalid number of partitions");
        return false;
    }
    *partitions = (uint32_t)count;
    return true;
}

static void on_partition_count_read(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    if (!topic_partitions_parse(call, err, &self->partitions)) return;
    if (self->partitions && (self->scope & TOPIC_ONE))
        return admin_refuse(call, 405,
                            "This is not allowed on a partitioned topic: name a partition of it");
    topic_run_partitions(self, self->each, self->last);
}

void topic_run(struct admin_call *call, unsigned scope, topic_step *each, topic_step *last) {
    struct topic_call *self = topic_call_of(call);
    if (!topic_name_parse(self)) return;
    self->scope = scope;
    self->each = each;
    self->last = last;
    self->is_first = !(scope & (TOPIC_ONE | TOPIC_EVERY));
    if (self->is_first) return topic_run_partitions(self, each, last);
    if (topic_partitions_path_set(self)) admin_read(call, on_partition_count_read);
}

// MESSAGE IDS

json_t *topic_id_json(const struct topic_call *self, struct proto_ml_position position) {
    int32_t partition = self->partitions ? (int32_t)self->at : self->name.partition;
    return json_pack("{s:I, s:I, s:i, s:i, s:i}", "ledgerId", (json_int_t)position.ledger,
                     "entryId", (json_int_t)position.entry, "partitionIndex", partition,
                     "batchIndex", -1, "batchSize", 0);
}

bool topic_id_read(const json_t *value, struct proto_ml_position *position) {
    const char *word = json_string_value(value);
    if (word && strcmp(word, "earliest") == 0) {
        *position = (struct proto_ml_position){-1, -1};
        return true;
    }
    if (word && strcmp(word, "latest") == 0) {
        *position = (struct proto_ml_position){INT64_MAX, INT64_MAX};
        return true;
    }
    const json_t *ledger = json_object_get(value, "ledgerId");
    const json_t *entry = json_object_get(value, "entryId");
    if (!json_is_integer(ledger) || !json_is_integer(entry)) return false;
    *position = (struct proto_ml_position){json_integer_value(ledger), json_integer_value(entry)};
    return true;
}
