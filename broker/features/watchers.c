#include "broker/features/watchers.h"

#include <assert.h>

#include "broker/topic/topic.h"

struct watchers {
    struct broker_feature feature;
    struct rt_list items;
};

struct observers {
    struct broker_common common;
    struct rt_list items;
};

// ONE TOPIC

static struct watchers *watchers_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct watchers, feature);
}

void broker_watcher_add(struct broker_topic *topic, struct broker_watcher *watcher) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_watchers);
    assert(topic->state == BROKER_TOPIC_READY);
    if (!feature) {
        struct watchers *self = RT_NEW(struct watchers);
        feature = &self->feature;
        broker_feature_add(topic, feature, &broker_feature_watchers);
        rt_list_init(&self->items);
    }
    rt_list_push_back(&watchers_of(feature)->items, &watcher->link);
}

void broker_watcher_remove(struct broker_watcher *watcher) {
    rt_list_remove(&watcher->link);
}

bool broker_watcher_is_alone(const struct broker_watcher *watcher) {
    return watcher->link.next == watcher->link.prev;
}

struct broker_watcher *broker_watcher_next(const struct broker_topic *topic,
                                           const struct broker_watcher *previous) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_watchers);
    if (!feature) return NULL;
    const struct rt_list *items = &watchers_of(feature)->items;
    struct rt_list *next = previous ? previous->link.next : items->next;
    return next == items ? NULL : rt_container_of(next, struct broker_watcher, link);
}

static void watchers_notify(struct broker_feature *feature) {
    rt_list_each (node, &watchers_of(feature)->items) {
        struct broker_watcher *watcher = rt_container_of(node, struct broker_watcher, link);
        watcher->changed(watcher);
    }
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;
    watchers_notify(feature);
}

static bool has_watchers(const struct broker_feature *feature) {
    return !rt_list_is_empty(&watchers_of(feature)->items);
}

static void destroy(struct broker_feature *feature) {
    assert(!has_watchers(feature));  // each watcher holds the topic
    rt_free(watchers_of(feature));
}

// ALL TOPICS of a loop

struct rt_list *broker_load_observers(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_watchers);
    return common ? &rt_container_of(common, struct observers, common)->items : NULL;
}

static void on_loop_start(struct broker_topics *topics) {
    struct observers *self = RT_NEW(struct observers);
    broker_common_add(topics, &self->common, &broker_feature_watchers);
    rt_list_init(&self->items);
}

static void on_loop_stop(struct broker_common *common) {
    struct observers *self = rt_container_of(common, struct observers, common);
    while (rt_list_pop_front(&self->items)) continue;
    rt_free(self);
}

static void load_observers_notify(struct broker_topic *topic) {
    struct rt_list *observers = broker_load_observers(topic->topics);
    if (!observers) return;
    rt_list_each (node, observers) {
        struct broker_load_observer *observer =
            rt_container_of(node, struct broker_load_observer, link);
        observer->configured(observer, topic);
    }
}

const struct broker_feature_kind broker_feature_watchers = {
    .name = "watchers",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_settings_change = load_observers_notify,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_dispatch_wake = watchers_notify,
    .is_in_use = has_watchers,
};
