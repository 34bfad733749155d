#include "broker/service/attach/queue_search.h"

#include "broker/features/replication/queue_copies.h"
#include "broker/service/attach/producer_state.h"
#include "broker/service/documents/folder.h"
#include "broker/topic/limits.h"
#include "broker/topic/queue_topic.h"

// THE LISTENER

struct searcher {
    struct broker_common common;
    service_queue_search_fn *start;
    void *context;
};

static void searcher_free(struct broker_common *common) {
    rt_free(rt_container_of(common, struct searcher, common));
}

static const struct broker_feature_kind searcher_kind = {.name = "queue search",
                                                         .on_loop_stop = searcher_free};

// Returns NULL if the broker has no listener with queues, or is stopping.
static const struct searcher *searcher_of(const struct broker_service *service) {
    if (broker_service_is_stopping(service)) return NULL;
    struct broker_common *common = broker_common_of(service->topics, &searcher_kind);
    return common ? rt_container_of(common, struct searcher, common) : NULL;
}

void service_queue_searches_serve(struct broker_service *service, service_queue_search_fn *start,
                                  void *context) {
    if (broker_service_is_stopping(service)) return;
    struct searcher *self = RT_NEW(struct searcher);
    *self = (struct searcher){.start = start, .context = context};
    broker_common_add(service->topics, &self->common, &searcher_kind);
}

// STEPS, in reverse order

// A preparation does not hold the topic, which may be closed or deleted during the search.
struct preparation {
    struct attachment *attachment;
    attachment_fn *next;
    struct meta_record_op folder;
    struct broker_deadline deadline;  // of `folder`
    struct service_queue_search search;
    size_t feeds_done;  // bytes of `search.feeds`
    struct broker_wait wait;
};

static void preparation_end(struct preparation *self, rt_err err) {
    struct attachment *attachment = self->attachment;
    if (attachment->state == ATTACHMENT_ATTACHING) {
        attachment->topic = err ? NULL : self->wait.topic;
        if (!err)
            self->next(attachment);
        else if (err == RT_EEXIST)
            attachment_refuse(
                attachment, BROKER_REASON_NOT_ALLOWED,
                "This partitioned topic hides the topic of an AMQP queue. Delete one of them");
        else
            attachment_refuse(attachment, BROKER_REASON_NOT_READY,
                              "The topic could not be prepared for AMQP's queues");
    }
    rt_buf_fini(&self->search.feeds);
    rt_free(self);
    attachment_unref(attachment);
}

static bool topic_has_its_queue_or_stream(struct broker_topic *topic) {
    if (broker_topic_is_stream(topic)) return true;
    return broker_topic_is_queue(topic) &&
           broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
}

// A queue gets no subscription here that the topic's policies would refuse to its consumer.
static void next_feed_subscribe(struct broker_wait *wait, rt_err err) {
    struct preparation *self = rt_container_of(wait, struct preparation, wait);
    struct broker_topic *topic = wait->topic;
    struct broker_refusal refusal;
    if (err || topic->state != BROKER_TOPIC_READY ||
        (self->search.is_of_queue && !topic_has_its_queue_or_stream(topic)))
        return preparation_end(self, RT_EAGAIN);
    while (self->feeds_done < self->search.feeds.size) {
        struct rt_bytes name =
            rt_bytes_of((const char *)self->search.feeds.data + self->feeds_done);
        self->feeds_done += name.size + 1;
        if (!broker_topic_subscription(topic, name) && broker_limits_subscription(topic, &refusal))
            return broker_topic_subscribe(
                topic, name, broker_ledger_list_first(managed_ledger_spans(topic->log)), wait);
    }
    preparation_end(self, RT_OK);
}

static void on_queue_search_done(struct service_queue_search *search, rt_err err) {
    struct preparation *self = rt_container_of(search, struct preparation, search);
    const struct broker_service *service = self->attachment->service;
    if (broker_service_is_stopping(service)) err = RT_ECANCELED;
    if (err) return preparation_end(self, err);
    self->wait.topic = broker_topic_find(service->topics, search->topic->full);
    next_feed_subscribe(&self->wait, self->wait.topic ? RT_OK : RT_EAGAIN);
}

// A namespace without records of listeners has no queues, and is not opened as a vhost.
static void on_folder_checked(struct meta_record_op *op, rt_err err) {
    struct preparation *self = rt_container_of(op, struct preparation, folder);
    const struct searcher *searcher = searcher_of(self->attachment->service);
    broker_deadline_stop(&self->deadline);
    if (err == RT_ENOTFOUND) return on_queue_search_done(&self->search, RT_OK);
    if (err || !searcher) return preparation_end(self, RT_EAGAIN);
    searcher->start(searcher->context, &self->search);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;
    meta_record_cancel(&rt_container_of(deadline, struct preparation, deadline)->folder);
}

static bool may_lack_queues(struct broker_topic *topic) {
    return topic->name.is_persistent && !broker_name_is_system(&topic->name) &&
           !broker_ledger_list_last(managed_ledger_spans(topic->log)) &&
           !managed_ledger_is_shadow(topic->log) && !topic_has_its_queue_or_stream(topic);
}

void producer_prepare_queues(struct attachment *attachment, attachment_fn *next) {
    const struct broker_name *name = &attachment->setup->name;
    struct rt_buf path = {0};
    if (!searcher_of(attachment->service) || !may_lack_queues(attachment->topic))
        return next(attachment);
    struct preparation *self = RT_NEW(struct preparation);
    *self = (struct preparation){.attachment = attachment,
                                 .next = next,
                                 .search = {.topic = name, .done = on_queue_search_done},
                                 .wait.done = next_feed_subscribe};
    attachment_ref(attachment);
    broker_deadline_start(&self->deadline, attachment->service, 0, on_deadline);
    rt_buf_print(&path, BROKER_FOLDERS_PATH "/%.*s/%.*s", (int)name->tenant.size,
                 (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data);
    meta_record_stat(broker_service_records(attachment->service), &self->folder,
                     rt_buf_bytes(&path), on_folder_checked);
    rt_buf_fini(&path);
}

// THE REPLICATOR OF A QUEUE never creates the topic. Only the queue itself does, replacing a
// predecessor's topic.

static void on_replicated_queue_searched(struct service_queue_search *search, rt_err err) {
    struct preparation *self = rt_container_of(search, struct preparation, search);
    struct attachment *attachment = self->attachment;
    if (broker_service_is_stopping(attachment->service)) err = RT_ECANCELED;
    if (err && err != RT_EUNSUPPORTED) return preparation_end(self, err);
    if (attachment->state == ATTACHMENT_ATTACHING) {
        attachment->setup->creates = false;
        if (err)
            attachment_refuse(
                attachment, BROKER_REASON_NOT_ALLOWED,
                "The namespace keeps its queues local in this cluster, or lists no other cluster");
        else if (search->is_of_queue)
            attachment_get_topic(attachment);
        else
            attachment_refuse(attachment, broker_reason_of(RT_ENOTFOUND),
                              "This cluster does not have the queue yet, or has another one with "
                              "its name; 'geminga region status' tells which");
    }
    rt_free(self);
    attachment_unref(attachment);
}

void producer_find_queue(struct attachment *attachment) {
    const struct searcher *searcher = searcher_of(attachment->service);
    const struct service_producer *producer =
        rt_container_of(attachment, struct service_producer, attachment);
    if (broker_service_is_stopping(attachment->service))
        return attachment_refuse_later(
            attachment, (struct broker_refusal){BROKER_REASON_NOT_READY, "The broker is stopping"});
    if (!searcher)
        return attachment_refuse_later(
            attachment, (struct broker_refusal){BROKER_REASON_NOT_ALLOWED,
                                                "This broker has no listener for AMQP's queues"});
    struct preparation *self = RT_NEW(struct preparation);
    *self = (struct preparation){.attachment = attachment,
                                 .search = {.topic = &attachment->setup->name,
                                            .copied_id = queue_copies_id_of(&producer->core),
                                            .done = on_replicated_queue_searched}};
    attachment_ref(attachment);
    searcher->start(searcher->context, &self->search);
}
