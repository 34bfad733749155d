#include "broker/service/backlogs/removal.h"

#include "broker/service/backlogs/placing.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/remote.h"

#define HANDLER "backlogs.unsubscribe"  // a request is the name of the subscription

// AT THE OWNER OF A SOURCE'S PARTITION

struct visit {
    struct broker_remote_request *request;
    struct broker_wait wait;
    struct broker_ending ending;
};

static void unsubscribe_reply_send(struct visit *visit, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    broker_remote_answer(visit->request, err ? &refusal : NULL, RT_BYTES(NULL, 0));
    rt_free(visit);
}

static void on_unsubscribed(struct broker_ending *ending, rt_err err) {
    unsubscribe_reply_send(rt_container_of(ending, struct visit, ending), err);
}

static void on_partition_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    if (err) return unsubscribe_reply_send(visit, err == RT_ENOTFOUND ? RT_OK : err);
    struct broker_subscription *found =
        broker_topic_subscription(wait->topic, visit->request->bytes);
    // A new producer may just be creating the subscription (attach/queue_search.h).
    if (!found && broker_topic_subscribing_count(wait->topic))
        return unsubscribe_reply_send(visit, RT_EBUSY);
    if (!found || !found->cursor || !broker_subscription_feeds_queue(found))
        return unsubscribe_reply_send(visit, RT_OK);
    // Waits for consumers to leave: one that was disconnected by force would recreate the
    // subscription.
    if (found->is_fenced || found->consumer_count) return unsubscribe_reply_send(visit, RT_EBUSY);
    visit->ending.done = on_unsubscribed;
    broker_topic_unsubscribe(found, &visit->ending);
}

static void unsubscribe_serve(struct broker_remote_request *request) {
    struct visit *visit = RT_NEW(struct visit);
    visit->request = request;
    visit->wait.done = on_partition_loaded;
    broker_topic_get(request->service->topics, request->topic, &visit->wait, false);
}

// BEFORE A STREAM IS DECLARED. A backlog_placing without queue ids only loads the topic.

static bool has_non_queue_messages(const struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    return broker_ledger_list_last(spans) > broker_ledger_list_first(spans) &&
           !backlog_topic_is_made_for_queue(topic);
}

static void on_topic_inspected(struct backlog_placing *placing, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    const bool is_foreign = !err && placing->placed && has_non_queue_messages(placing->placed);
    broker_remote_answer(placing->context, err ? &refusal : NULL,
                         rt_bytes_of(is_foreign ? "foreign" : ""));
    backlog_placing_free(placing);
}

static void topic_inspection_serve(struct broker_remote_request *request) {
    struct backlog_placing *placing = backlog_placing_new(request->service, request->topic->full);
    placing->done = on_topic_inspected;
    placing->context = request;
    backlog_placing_start(placing);
}

void broker_backlog_removals_serve(struct broker_service *service) {
    broker_remote_handler_add(
        service, &(struct broker_remote_handler){.name = BROKER_BACKLOG_FOREIGN_HANDLER,
                                                 .run = topic_inspection_serve});
    broker_remote_handler_add(
        service, &(struct broker_remote_handler){.name = HANDLER, .run = unsubscribe_serve});
}

// AT THE OWNER OF THE QUEUE'S TOPIC

struct removal {
    struct broker_service *service;
    struct broker_backlog_removal request;
    struct rt_arena arena;
    struct broker_name source;
    struct broker_partitions_query query;
    struct broker_remote_call call;
    int64_t partition;  // it counts down; -1: the source has none
};

static void removal_end(struct removal *self, rt_err err) {
    self->request.done(self->request.context, err);
    broker_service_unref(self->service);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void partition_unsubscribe(struct removal *self);

static void on_unsubscribe_reply(struct broker_remote_call *call,
                                 const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct removal *self = rt_container_of(call, struct removal, call);
    (void)answer;
    if (refusal) return removal_end(self, RT_EAGAIN);
    if (--self->partition < 0) return removal_end(self, RT_OK);
    partition_unsubscribe(self);
}

static void partition_unsubscribe(struct removal *self) {
    struct rt_buf full = {0};
    broker_partition_name(&self->source, self->partition, &full);
    self->call = (struct broker_remote_call){.handler = HANDLER,
                                             .topic = rt_buf_bytes(&full),
                                             .bytes = self->request.source_subscription,
                                             .done = on_unsubscribe_reply};
    broker_remote_call_start(self->service, &self->call);
    rt_buf_fini(&full);
}

static void on_source_partitions_counted(struct broker_partitions_query *query, rt_err err) {
    struct removal *self = rt_container_of(query, struct removal, query);
    if (err) return removal_end(self, err == RT_ENOTFOUND ? RT_OK : err);
    self->partition = (int64_t)query->partitions - 1;
    partition_unsubscribe(self);
}

static void on_queue_removed(struct backlog_placing *placing, rt_err err) {
    struct removal *self = placing->context;
    const struct rt_bytes source = self->request.source_topic;
    backlog_placing_free(placing);
    if (err || !source.size || broker_name_parse(source, &self->source))
        return removal_end(self, err);
    self->query.done = on_source_partitions_counted;
    broker_resolve_partitions(self->service, &self->source, &self->query);
}

void broker_backlog_remove(struct broker_service *service,
                           const struct broker_backlog_removal *removal) {
    struct removal *self = RT_NEW(struct removal);
    struct backlog_placing *placing = backlog_placing_new(service, removal->topic);
    self->service = service;
    self->request = *removal;
    self->request.source_topic = rt_arena_copy(&self->arena, removal->source_topic);
    self->request.source_subscription = rt_arena_copy(&self->arena, removal->source_subscription);
    broker_service_ref(service);
    placing->dead_id = removal->queue_id;
    placing->done = on_queue_removed;
    placing->context = self;
    backlog_placing_start(placing);
}
