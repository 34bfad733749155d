#include "broker/listeners/mqtt/standby/introductions.h"

#include "broker/service/regions.h"

enum { REPEAT_MS = 10000, RETRY_MS = 200 };

struct introduction_call {
    struct broker_remote_call call;
    struct introduction *introduction;
};

// The next one of its namespace begins when it has ended.
struct introduction {
    struct rt_list link;
    struct rt_buf space;
    struct rt_timer end;
    uint32_t count;
    struct introduction_call calls[];
};

struct introductions {
    struct mqtt_shards *shards;
    struct broker_sessions_search search;
    struct rt_list recent;
};

static void introduction_end(struct rt_timer *timer) {
    struct introduction *self = rt_container_of(timer, struct introduction, end);
    for (uint32_t i = 0; i < self->count; i++) broker_remote_call_abandon(&self->calls[i].call);
    rt_timer_cancel(timer);
    rt_list_remove(&self->link);
    rt_buf_fini(&self->space);
    rt_free(self);
}

static void on_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                        struct rt_bytes answer) {
    struct introduction *self = rt_container_of(call, struct introduction_call, call)->introduction;
    (void)answer;
    if (refusal) rt_timer_after(&self->end, RETRY_MS * RT_NS_PER_MS);
}

// The first call of a loop finds out how many shards there are.
static void on_found(struct broker_sessions_search *search, struct rt_bytes space) {
    struct introductions *all = rt_container_of(search, struct introductions, search);
    const uint32_t known = mqtt_shards_count(all->shards), count = known ? known : 1;
    rt_list_each (node, &all->recent) {
        if (rt_bytes_equal(rt_buf_bytes(&rt_container_of(node, struct introduction, link)->space),
                           space))
            return;
    }
    struct introduction *self = rt_alloc_zero(1, sizeof(*self) + count * sizeof(*self->calls));
    self->count = count;
    rt_buf_append(&self->space, space);
    rt_list_push_back(&all->recent, &self->link);
    rt_timer_init(&self->end, all->shards->service->loop, introduction_end, "mqtt.introduction");
    rt_timer_after(&self->end, (known ? REPEAT_MS : RETRY_MS) * RT_NS_PER_MS);
    for (uint32_t i = 0; i < count; i++) {
        self->calls[i] = (struct introduction_call){{.bytes = space, .done = on_answered}, self};
        mqtt_shard_call(all->shards, i, MQTT_PART_SESSIONS, &self->calls[i].call);
    }
}

void mqtt_introductions_open(struct mqtt_shards *shards) {
    struct introductions *all = shards->shared[MQTT_PART_SESSIONS] = RT_NEW(struct introductions);
    all->shards = shards;
    all->search.found = on_found;
    rt_list_init(&all->recent);
    broker_sessions_search_start(&all->search, shards->service);
}

void mqtt_introductions_close(struct mqtt_shards *shards) {
    struct introductions *all = shards->shared[MQTT_PART_SESSIONS];
    broker_sessions_search_end(&all->search);
    rt_list_each_safe (node, &all->recent)
        introduction_end(&rt_container_of(node, struct introduction, link)->end);
    rt_free(all);
    shards->shared[MQTT_PART_SESSIONS] = NULL;
}
