// Closing and deleting of topics: disconnects producers and consumers, stores and closes the
// cursors, then closes the managed ledger and frees the topic.
#include "broker/storage/log/cursor_purge.h"
#include "broker/topic/deleted/keeping.h"
#include "broker/topic/deleted_partitions.h"
#include "broker/topic/limits.h"
#include "broker/topic/properties.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static void on_log_closed(struct rt_task *task) {
    struct broker_topic *topic = rt_container_of(task, struct broker_topic, task);
    topic->log = NULL;
    topic->is_log_closing = false;
    if (!rt_list_is_empty(&topic->waiting)) broker_topic_tell(topic);
    broker_topic_free_if_idle(topic);
}

static void on_log_deleted(struct managed_op *op, rt_err err) {
    struct broker_trimming *trimming = rt_container_of(op, struct broker_trimming, op);
    struct broker_topic *topic = trimming->topic;
    rt_free(trimming);
    if (err)
        rt_log_warn("broker", "a topic could not be deleted topic=%s err=%s", topic->full,
                    rt_err_name(err));
    // Two errors become RT_EAGAIN, so that the caller finds the owner or loads the topic again.
    // RT_ELOCKED means that another broker has loaded the topic since, which any broker may do in a
    // namespace that is being deleted. RT_EBUSY means that the former owner has created a cursor
    // since.
    topic->err = err == RT_ELOCKED || err == RT_EBUSY ? RT_EAGAIN : err;
    broker_topic_drop(topic);
}

static void on_cursors_purged(struct managed_op *op, rt_err err) {
    if (err) return on_log_deleted(op, err);
    managed_ledger_delete(rt_container_of(op, struct broker_trimming, op)->topic->log, op,
                          on_log_deleted);
}

static void on_keeping_finished(struct managed_op *op, rt_err err) {
    if (err != RT_EUNSUPPORTED) return on_log_deleted(op, err);
    managed_cursors_purge(rt_container_of(op, struct broker_trimming, op)->topic->log, op,
                          on_cursors_purged);
}

// A topic that has failed to load has cursors that were not opened, and so not deleted.
static void log_delete(struct broker_topic *topic) {
    topic->is_deleting = false;
    broker_topic_hold(topic);
    struct broker_trimming *trimming = RT_NEW(struct broker_trimming);
    trimming->topic = topic;
    if (topic->keeping) return broker_keeping_finish(topic, &trimming->op, on_keeping_finished);
    if (topic->err) return managed_cursors_purge(topic->log, &trimming->op, on_cursors_purged);
    managed_ledger_delete(topic->log, &trimming->op, on_log_deleted);
}

static void on_ending_due(struct rt_task *task) {
    struct broker_ending *ending = rt_container_of(task, struct broker_ending, task);
    ending->done(ending, ending->err);
}

static void endings_notify(struct broker_topic *topic) {
    while (!rt_list_is_empty(&topic->endings)) {
        struct broker_ending *ending =
            rt_container_of(rt_list_pop_front(&topic->endings), struct broker_ending, link);
        if (!ending->err) ending->err = topic->err;
        rt_task_init(&ending->task, on_ending_due, "broker.topic_ended");
        rt_defer(topic->loop, &ending->task);
    }
}

void broker_topics_hold(struct broker_topics *topics) {
    topics->holds++;
}

void broker_topics_drop(struct broker_topics *topics) {
    topics->holds--;
    broker_topics_close_if_idle(topics);
}

void broker_topics_close_if_idle(struct broker_topics *topics) {
    if (!topics->closed || topics->items || topics->holds) return;
    broker_namespaces_close(&topics->spaces, topics->closed);
    topics->closed = NULL;
}

void broker_topic_free_if_idle(struct broker_topic *topic) {
    struct broker_topics *topics = topic->topics;
    if (topic->state != BROKER_TOPIC_CLOSING || topic->holds || topic->trimming) return;
    if (topic->log) {
        if (topic->is_log_closing) return;
        if (topic->is_deleting) return log_delete(topic);
        topic->is_log_closing = true;
        rt_task_init(&topic->task, on_log_closed, "broker.topic_closed");
        managed_ledger_close(topic->log, &topic->task);
        return;
    }
    endings_notify(topic);
    broker_topic_retry_end(topic);
    broker_admission_fini(topic);
    broker_limits_fini(topic);
    broker_features_destroy(topic);
    broker_whole_leave(topic);
    broker_walks_forget(topic);
    HASH_DEL(topics->items, topic);
    broker_topic_policies_drop(topic);
    rt_budget_release(rt_state_budget(topic->loop, topic->account),
                      broker_topic_resident_size(topic));
    rt_account_drop(topic->account);
    rt_free(topic->in);
    rt_free(topic->out);
    rt_free(topic->writes);
    rt_free(topic->full);
    rt_free(topic);
    broker_topics_close_if_idle(topics);
}

void broker_topic_close(struct broker_topic *topic) {
    struct broker_subscription *subscription, *next;
    if (topic->state != BROKER_TOPIC_READY) return;
    topic->state = BROKER_TOPIC_CLOSING;
    broker_topic_hold(topic);
    broker_admission_close(topic);
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_topic_close)
            feature->kind->on_topic_close(feature, topic->is_deleting);
    }
    broker_topic_resume(topic);
    HASH_ITER (hh, topic->subscriptions, subscription, next) {
        broker_subscription_disconnect(subscription);
        broker_subscription_end(subscription, topic->is_deleting, NULL);
    }
    HASH_ITER (hh, topic->cursors, subscription, next)
        broker_subscription_end(subscription, topic->is_deleting, NULL);
    broker_topic_drop(topic);
}

static void topic_end(struct broker_topic *topic, struct broker_ending *ending, bool deletes) {
    bool is_late = topic->state != BROKER_TOPIC_READY;
    ending->err = deletes && is_late ? RT_EAGAIN : RT_OK;
    rt_list_push_back(&topic->endings, &ending->link);
    if (is_late) return;
    topic->is_deleting = deletes;
    if (deletes) broker_deleted_partition_record(topic);
    broker_topic_close(topic);
}

void broker_topic_end(struct broker_topic *topic, struct broker_ending *ending, bool deletes) {
    if (deletes && topic->state == BROKER_TOPIC_READY) broker_keeping_begin(topic);
    topic_end(topic, ending, deletes);
}

void broker_topic_discard(struct broker_topic *topic, struct broker_ending *ending) {
    topic_end(topic, ending, true);
}
