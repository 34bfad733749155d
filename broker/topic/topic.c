#include "broker/topic/topic.h"

#include <assert.h>
#include <string.h>

#include "broker/records/partitions.h"
#include "runtime/backoff.h"

struct broker_topic *broker_topic_find(struct broker_topics *topics, struct rt_bytes full) {
    struct broker_topic *topic = NULL;
    HASH_FIND(hh, topics->items, full.data, full.size, topic);
    return topic;
}

static bool is_partition_of(const struct broker_name *name, struct rt_bytes whole) {
    if (name->partition < 0) return false;
    size_t size = name->full.size - name->local.size + broker_name_base_local(name).size;
    return rt_bytes_equal(RT_BYTES(name->full.data, size), whole);
}

// Looks the partitions up by name, unless there are fewer topics than possible names.
void broker_topics_visit_partitions(struct broker_topics *topics, struct rt_bytes whole,
                                    void (*visit)(struct broker_topic *topic, void *context),
                                    void *context) {
    struct broker_topic *topic = broker_topic_find(topics, whole), *next;
    struct rt_buf full = {0};
    if (topic) visit(topic, context);
    if (topics->partition_bound > HASH_COUNT(topics->items)) {
        HASH_ITER (hh, topics->items, topic, next) {
            if (is_partition_of(&topic->name, whole)) visit(topic, context);
        }
        return;
    }
    rt_buf_append(&full, whole);
    for (unsigned i = 0; i < topics->partition_bound; i++) {
        full.size = whole.size;
        rt_buf_print(&full, "-partition-%u", i);
        topic = broker_topic_find(topics, rt_buf_bytes(&full));
        if (topic) visit(topic, context);
    }
    rt_buf_fini(&full);
}

// OPERATIONS UNDER WAY keep a topic in memory. When the last one has ended, loading or closing goes
// on.

void broker_topic_hold(struct broker_topic *topic) {
    topic->holds++;
}

void broker_topic_drop(struct broker_topic *topic) {
    assert(topic->holds);
    topic->holds--;
    if (!topic->holds && topic->state != BROKER_TOPIC_READY) topic->topics->released(topic);
}

void broker_topic_fail(struct broker_topic *topic, rt_err err, const char *why) {
    if (topic->err) return;
    topic->loading->why = why;
    topic->err = err;
}

// WALKS over all topics

void broker_walk_add(struct broker_topics *topics, struct broker_walk *walk) {
    walk->other = topics->walks;
    topics->walks = walk;
}

void broker_walk_end(struct broker_topics *topics, struct broker_walk *walk) {
    struct broker_walk **at = &topics->walks;
    while (*at != walk) at = &(*at)->other;
    *at = walk->other;
}

void broker_walks_forget(struct broker_topic *topic) {
    for (struct broker_walk *walk = topic->topics->walks; walk; walk = walk->other) {
        if (walk->next == topic) walk->next = topic->hh.next;
    }
}

// REQUESTS THAT WAIT for the topic

void broker_topic_waits_end(struct broker_topic *topic) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &topic->waiting);
    broker_topic_hold(topic);
    while (!rt_list_is_empty(&waiting)) {
        struct broker_wait *wait =
            rt_container_of(rt_list_pop_front(&waiting), struct broker_wait, link);
        rt_err err = topic->err;
        bool is_lost = err == RT_ELOCKED || err == RT_EAGAIN;
        if (wait->is_forced && topic->loading && topic->log && !is_lost) err = RT_OK;
        if (!err && topic->state == BROKER_TOPIC_CLOSING) err = RT_EAGAIN;
        // The request that loaded the topic did not ask for its creation, but this one does: the
        // client tries again.
        bool asks_more = !topic->is_wanted || (wait->is_explicit && !topic->is_explicit);
        if (err == RT_ENOTFOUND && wait->creates && asks_more) err = RT_EAGAIN;
        wait->topic = err ? NULL : topic;
        const char *why = topic->loading ? topic->loading->why : NULL;
        wait->why = why ? why : "the topic is being closed";
        wait->done(wait, err);
    }
    broker_topic_drop(topic);
}

// Completes requests for a topic that is already loaded, in the turn after they came.
static void ready_run(struct rt_task *task) {
    struct broker_topic *topic = rt_container_of(task, struct broker_topic, task);
    topic->is_telling = false;
    broker_topic_waits_end(topic);
    broker_topic_drop(topic);
}

void broker_topic_tell(struct broker_topic *topic) {
    topic->is_telling = true;
    broker_topic_hold(topic);
    rt_task_init(&topic->task, ready_run, "broker.topic_ready");
    rt_defer(topic->loop, &topic->task);
}

// SUBSCRIPTIONS

static void wake(struct broker_topic *topic, bool is_for_append) {
    struct broker_subscription *subscription, *next;
    HASH_ITER (hh, topic->subscriptions, subscription, next) {
        if (is_for_append && subscription->sleeps_through_appends) continue;
        if (subscription->consumer_count) broker_subscription_wake(subscription);
    }
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_dispatch_wake) feature->kind->on_dispatch_wake(feature);
    }
}

void broker_topic_wake(struct broker_topic *topic) {
    wake(topic, false);
}

void broker_topic_wake_for_append(struct broker_topic *topic) {
    wake(topic, true);
}

void broker_topic_retry_end(struct broker_topic *topic) {
    if (topic->retry) rt_timer_cancel(&topic->retry->timer);
    rt_free(topic->retry);
    topic->retry = NULL;
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_topic *topic = rt_container_of(timer, struct broker_retry, timer)->topic;
    broker_topic_retry_end(topic);
    broker_topic_wake(topic);
}

void broker_topic_retry(struct broker_topic *topic) {
    if (topic->retry) return;
    topic->retry = RT_NEW(struct broker_retry);
    topic->retry->topic = topic;
    rt_timer_init(&topic->retry->timer, topic->loop, retry_fire, "broker.retry");
    rt_timer_retry(&topic->retry->timer, RT_RETRY_NORMAL);
}

struct broker_subscription *broker_topic_subscription(struct broker_topic *topic,
                                                      struct rt_bytes name) {
    struct broker_subscription *subscription = NULL;
    HASH_FIND(hh, topic->subscriptions, name.data, name.size, subscription);
    return subscription;
}

void broker_topic_trimmed(struct broker_topic *topic) {
    struct broker_subscription *subscription, *next;
    HASH_ITER (hh, topic->subscriptions, subscription, next)
        broker_subscription_skip_trimmed(subscription);
}

void broker_topic_features_configure(struct broker_topic *topic) {
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        if ((*kind)->on_settings_change) (*kind)->on_settings_change(topic);
    }
}

void broker_topic_configure(struct broker_topic *topic, const struct broker_settings *settings) {
    uint64_t now_ns = rt_loop_now(topic->loop);
    broker_rate_adapt(&topic->received, &topic->settings.publish, &settings->publish, now_ns);
    broker_rate_adapt(&topic->dispatched, &topic->settings.dispatch, &settings->dispatch, now_ns);
    topic->settings = *settings;
    broker_subscriptions_configure(topic);
    broker_topic_features_configure(topic);
    broker_topic_wake(topic);  // a limit may have been raised
}

bool broker_topic_is_used(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next) {
        if (subscription->consumer_count) return true;
    }
    for (const struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->is_in_use && feature->kind->is_in_use(feature)) return true;
    }
    return !rt_list_is_empty(&topic->producers);
}
