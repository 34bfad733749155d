#include "broker/features/replication/reloading.h"

#include <string.h>

#include "runtime/backoff.h"

struct reload {
    struct rt_list link;
    struct broker_topics *topics;
    struct rt_timer timer;
    struct broker_wait wait;
    bool is_loading, is_cancelled;
    char full[];
};

static void reload_free(struct reload *reload) {
    rt_list_remove(&reload->link);
    rt_free(reload);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct reload *reload = rt_container_of(wait, struct reload, wait);
    struct broker_topics *topics = reload->topics;
    reload->is_loading = false;
    if (reload->is_cancelled || !err || err == RT_ENOTFOUND || err == RT_ELOCKED)
        reload_free(reload);
    else
        rt_timer_retry(&reload->timer, RT_RETRY_LONG);
    broker_topics_drop(topics);
}

static void on_reload_due(struct rt_timer *timer) {
    struct reload *reload = rt_container_of(timer, struct reload, timer);
    struct broker_name name;
    if (reload->topics->is_closing || broker_name_parse(rt_bytes_of(reload->full), &name))
        return reload_free(reload);
    reload->is_loading = true;
    reload->wait = (struct broker_wait){.done = on_topic_loaded};
    broker_topics_hold(reload->topics);
    broker_topic_get(reload->topics, &name, &reload->wait, false);
}

void replication_reload_later(struct rt_list *reloads, const struct broker_topic *topic) {
    size_t size = strlen(topic->full);
    struct reload *reload = rt_alloc_zero(1, sizeof(*reload) + size + 1);
    memcpy(reload->full, topic->full, size);
    reload->topics = topic->topics;
    rt_list_init(&reload->link);
    rt_list_push_back(reloads, &reload->link);
    rt_timer_init(&reload->timer, topic->loop, on_reload_due, "broker.replication_reload");
    rt_timer_retry(&reload->timer, RT_RETRY_LONG);
}

void replication_reloads_cancel(struct rt_list *reloads) {
    rt_list_each_safe (node, reloads) {
        struct reload *reload = rt_container_of(node, struct reload, link);
        rt_timer_cancel(&reload->timer);
        rt_list_remove(&reload->link);
        reload->is_cancelled = true;
        if (!reload->is_loading) rt_free(reload);
    }
}
