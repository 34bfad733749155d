// Closes the topics of a bundle, because another broker owns the bundle or is about to.
#include "broker/topic/topic.h"
#include "runtime/log.h"

struct leaving {
    struct broker_ending ending;
    struct broker_bundle_closing *evicting;
};

static void on_bundle_evicted(struct rt_task *task) {
    struct broker_bundle_closing *evicting =
        rt_container_of(task, struct broker_bundle_closing, task);
    evicting->done(evicting);
}

static void pending_count_down(struct broker_topics *topics,
                               struct broker_bundle_closing *evicting) {
    if (--evicting->left) return;
    rt_task_init(&evicting->task, on_bundle_evicted, "broker.evicted");
    rt_defer(topics->loop, &evicting->task);
}

static void on_topic_closed(struct broker_ending *ending, rt_err err) {
    struct leaving *leaving = rt_container_of(ending, struct leaving, ending);
    struct broker_bundle_closing *evicting = leaving->evicting;
    (void)err;  // the topic is closed, even if its last records were not written
    rt_free(leaving);
    if (--evicting->left == 0) evicting->done(evicting);
}

static bool is_in_bundle(const struct broker_bundle_closing *evicting,
                         const struct broker_name *name) {
    return rt_bytes_equal(broker_name_namespace(name), evicting->space) &&
           broker_range_has(&evicting->range, name->full);
}

// Whether the topic is waiting to learn its bundle's owner. That answer comes only after the bundle
// is given up, so waiting for this topic would deadlock. It has opened nothing yet.
static bool is_waiting_for_bundle_owner(const struct broker_topic *topic) {
    return topic->state == BROKER_TOPIC_LOADING && topic->loading && topic->loading->ask.done;
}

// Whether the topic is waiting for its policies. That could deadlock, too: they may be in a system
// topic of this bundle, which can be read only after another broker has opened it. Loading the
// topic then fails.
static bool is_waiting_for_policies(const struct broker_topic *topic) {
    return topic->state == BROKER_TOPIC_LOADING && topic->loading && topic->loading->reads_policies;
}

void broker_topics_evict(struct broker_topics *topics, struct broker_bundle_closing *evicting) {
    struct broker_topic *topic, *next;
    evicting->left = 1;  // until this function ends
    HASH_ITER (hh, topics->items, topic, next) {
        if (!is_in_bundle(evicting, &topic->name) || is_waiting_for_bundle_owner(topic)) continue;
        topic->is_evicted = true;
        if (is_waiting_for_policies(topic)) continue;
        struct leaving *leaving = RT_NEW(struct leaving);
        leaving->evicting = evicting;
        leaving->ending.done = on_topic_closed;
        evicting->left++;
        broker_topic_end(topic, &leaving->ending, false);
    }
    pending_count_down(topics, evicting);
}

// Ends the requests that wait for topics whose log is closing. The callbacks cannot free such a
// topic.
void broker_topics_refuse_waiting(struct broker_topics *topics,
                                  const struct broker_bundle_closing *evicting) {
    for (struct broker_topic *topic = topics->items; topic; topic = topic->hh.next) {
        if (topic->is_log_closing && is_in_bundle(evicting, &topic->name))
            broker_topic_waits_end(topic);
    }
}

void broker_topics_log_unclosed(const struct broker_topics *topics,
                                const struct broker_bundle_closing *evicting) {
    enum { NAMED_MAX = 100 };
    const struct broker_topic *topic, *next;
    size_t count = 0;
    HASH_ITER (hh, topics->items, topic, next) {
        if (!is_in_bundle(evicting, &topic->name) || is_waiting_for_bundle_owner(topic) ||
            is_waiting_for_policies(topic))
            continue;
        if (count++ < NAMED_MAX)
            rt_log_warn("broker", "a topic takes long to close topic=%s", topic->full);
    }
    if (count > NAMED_MAX)
        rt_log_warn("broker", "more topics take long to close count=%zu", count - NAMED_MAX);
}
