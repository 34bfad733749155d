#include "broker/topic/departures.h"

#include "broker/topic/topic.h"

enum { TIMEOUT_MS = 2000 };

struct departure {
    struct rt_list link;
    struct broker_topics *topics;
    struct rt_buf space;  // "tenant/namespace"
    struct broker_range range;
    struct rt_arena arena;
    struct broker_urls urls;  // for consumers; in the arena
    bool has_urls;
    struct rt_list notices;
    struct rt_timer timeout;
};

static void departure_finish(struct departure *departure, const struct broker_urls *urls) {
    rt_list_remove(&departure->link);
    rt_timer_cancel(&departure->timeout);
    while (!rt_list_is_empty(&departure->notices)) {
        struct broker_departure_notice *notice = rt_container_of(
            rt_list_pop_front(&departure->notices), struct broker_departure_notice, link);
        notice->tell(notice, urls);
    }
    rt_buf_fini(&departure->space);
    rt_arena_fini(&departure->arena);
    rt_free(departure);
}

static void on_timeout(struct rt_timer *timer) {
    departure_finish(rt_container_of(timer, struct departure, timeout), NULL);
}

void broker_departures_init(struct broker_topics *topics) {
    rt_list_init(&topics->departures);
}

void broker_departures_close(struct broker_topics *topics) {
    while (!rt_list_is_empty(&topics->departures))
        departure_finish(rt_container_of(topics->departures.next, struct departure, link), NULL);
}

void broker_departure_begin(struct broker_topics *topics, struct rt_bytes space,
                            const struct broker_range *range, const struct broker_urls *urls) {
    if (topics->is_closing) return;
    struct departure *departure = RT_NEW(struct departure);
    departure->topics = topics;
    departure->range = *range;
    departure->has_urls = urls != NULL;
    if (urls) departure->urls = broker_urls_copy(urls, &departure->arena);
    rt_buf_append(&departure->space, space);
    rt_list_init(&departure->notices);
    rt_list_push_back(&topics->departures, &departure->link);
    rt_timer_init(&departure->timeout, topics->loop, on_timeout, "broker.departure");
    rt_timer_after(&departure->timeout, TIMEOUT_MS * RT_NS_PER_MS);
}

static struct departure *departure_of(const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct rt_bytes space = broker_name_namespace(name);
    // The leader's topics never wait: they do not move, and the end of the move must be written to
    // one of them.
    if (broker_name_is_leader_topic(name)) return NULL;
    rt_list_each (node, &topic->topics->departures) {
        struct departure *departure = rt_container_of(node, struct departure, link);
        if (rt_bytes_equal(rt_buf_bytes(&departure->space), space) &&
            broker_range_has(&departure->range, name->full))
            return departure;
    }
    return NULL;
}

bool broker_departure_wait(const struct broker_topic *topic,
                           struct broker_departure_notice *notice) {
    struct departure *departure = departure_of(topic);
    if (departure) rt_list_push_back(&departure->notices, &notice->link);
    return departure != NULL;
}

const struct broker_urls *broker_departure_urls(const struct broker_topic *topic) {
    const struct departure *departure = departure_of(topic);
    return departure && departure->has_urls ? &departure->urls : NULL;
}

// THE END, on the loop of the topics

struct end {
    struct rt_task task;
    struct broker_topics *topics;
    struct broker_range range;
    struct rt_arena arena;
    struct rt_bytes space;
    struct broker_urls urls;
    bool has_urls;
};

static void on_departure_end_posted(struct rt_task *task) {
    struct end *end = rt_container_of(task, struct end, task);
    rt_list_each_safe (node, &end->topics->departures) {
        struct departure *departure = rt_container_of(node, struct departure, link);
        if (rt_bytes_equal(rt_buf_bytes(&departure->space), end->space) &&
            departure->range.low == end->range.low && departure->range.high == end->range.high)
            departure_finish(departure, end->has_urls ? &end->urls : NULL);
    }
    rt_arena_fini(&end->arena);
    rt_free(end);
}

void broker_departure_end(struct broker_topics *topics, struct rt_bytes space,
                          const struct broker_range *range, const struct broker_urls *urls) {
    struct end *end = RT_NEW(struct end);
    end->topics = topics;
    end->range = *range;
    end->space = rt_arena_copy(&end->arena, space);
    end->has_urls = urls != NULL;
    if (urls) end->urls = broker_urls_copy(urls, &end->arena);
    rt_task_init(&end->task, on_departure_end_posted, "broker.departed");
    rt_post(topics->loop, &end->task);
}
