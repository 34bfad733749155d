#include "broker/features/trends/trends.h"

#include "broker/features/features.h"
#include "broker/features/trends/audience.h"
#include "broker/features/trends/stalls.h"
#include "broker/features/trends/waiting.h"
#include "broker/records/partitions.h"
#include "broker/topic/sampled.h"

enum {
    NAMESPACES_MAX = 128,
    TOPICS_MAX = 512,
    SLICE = 1000,             // topics and subscriptions in one turn
    TOPICS_PER_STEP = 10000,  // each such number lengthens the pause between rounds by a step
    PAUSE_STEPS_MAX = 6
};
#define STEP_NS (TREND_STEP_S * RT_NS_PER_S)

struct trends {
    struct broker_common common;
    struct trend_table tables[TREND_SCOPES];
    struct rt_timer timer;
    struct broker_walk walk;  // `next` is NULL between rounds
    bool is_walking;
    uint64_t started_ns, round_ns;
    double round_s;  // between the beginnings of the last two rounds
};

// Returns NULL once the topics are closing.
static struct trends *trends_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_trends);
    return common ? rt_container_of(common, struct trends, common) : NULL;
}

// Step numbers start at TREND_STEPS, so that looking back an hour never goes below 0.
static uint32_t step_at(const struct trends *self, uint64_t now_ns) {
    return TREND_STEPS + (uint32_t)((now_ns - self->started_ns) / STEP_NS);
}

struct rt_bytes broker_trend_name(const struct broker_name *topic) {
    size_t suffix = topic->local.size - broker_name_base_local(topic).size;
    return RT_BYTES(topic->full.data, topic->full.size - suffix);
}

// SAMPLING

static void traffic_sample(struct broker_traffic *traffic, double seconds, double *messages,
                           double *bytes) {
    if (!traffic) return;
    union broker_sampled *seen = broker_traffic_sampled(traffic);
    *messages = (double)(traffic->messages.count - seen->topic.messages) / seconds;
    *bytes = (double)(traffic->bytes.count - seen->topic.bytes) / seconds;
    seen->topic.messages = traffic->messages.count;
    seen->topic.bytes = traffic->bytes.count;
}

static void topic_sample(struct trends *self, struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct trend_sample sample = {0};
    double *values = sample.values;
    if (topic->state != BROKER_TOPIC_READY) return;
    traffic_sample(topic->in, self->round_s, &values[TREND_MESSAGES_IN], &values[TREND_BYTES_IN]);
    traffic_sample(topic->out, self->round_s, &values[TREND_MESSAGES_OUT],
                   &values[TREND_BYTES_OUT]);
    for (struct broker_subscription *item = topic->subscriptions; item; item = item->hh.next) {
        if (item->cursor) broker_waiting_sample(item);
        if (item->cursor || item->unacked) broker_stall_sample(item);
        if (item->cursor && broker_audience_of(item) != BROKER_AUDIENCE_BROKER)
            values[TREND_BACKLOG] += (double)broker_waiting_count(item);
    }
    if (trend_sample_is_zero(&sample)) return;
    trend_table_add(&self->tables[TREND_OF_TOPIC], broker_trend_name(name), &sample);
    if (broker_topic_is_internal(name)) return;
    trend_table_add(&self->tables[TREND_OF_NAMESPACE], broker_name_namespace(name), &sample);
    trend_table_add(&self->tables[TREND_OF_LOOP], RT_BYTES_LITERAL(""), &sample);
}

static void round_end(struct trends *self, uint64_t now_ns) {
    uint64_t steps = 1 + HASH_COUNT(self->common.topics->items) / TOPICS_PER_STEP;
    if (steps > PAUSE_STEPS_MAX) steps = PAUSE_STEPS_MAX;
    for (int i = 0; i < TREND_SCOPES; i++)
        trend_table_end_round(&self->tables[i], step_at(self, self->round_ns));
    rt_timer_after(&self->timer, steps * STEP_NS - (now_ns - self->started_ns) % STEP_NS);
}

static void topics_sample_next_slice(struct rt_timer *timer) {
    struct trends *self = rt_container_of(timer, struct trends, timer);
    uint64_t now_ns = rt_loop_now(self->common.topics->loop);
    if (!self->is_walking) {
        self->round_s = (double)(now_ns - self->round_ns) / (double)RT_NS_PER_S;
        self->round_ns = now_ns;
        self->walk.next = self->common.topics->items;
    }
    for (size_t work = 0; work < SLICE && self->walk.next;) {
        struct broker_topic *topic = self->walk.next;
        self->walk.next = topic->hh.next;
        work += 1 + HASH_COUNT(topic->subscriptions);
        topic_sample(self, topic);
    }
    self->is_walking = self->walk.next != NULL;
    if (self->is_walking) return rt_timer_after(timer, RT_NS_PER_MS);
    round_end(self, now_ns);
}

// READING

size_t broker_trends_length(const struct broker_topics *topics) {
    const struct trends *self = trends_of(topics);
    size_t length = self ? step_at(self, rt_loop_now(topics->loop)) - TREND_STEPS : 0;
    return length < TREND_STEPS ? length : TREND_STEPS;
}

bool broker_trends_read(struct broker_topics *topics, enum trend_scope scope, struct rt_bytes name,
                        struct trend_sample *sums, size_t count) {
    const struct trends *self = trends_of(topics);
    return self && trend_table_read(&self->tables[scope], name,
                                    step_at(self, rt_loop_now(topics->loop)), sums, count);
}

// THE PART

static void on_loop_start(struct broker_topics *topics) {
    struct trends *self = RT_NEW(struct trends);
    self->tables[TREND_OF_LOOP].capacity = 1;
    self->tables[TREND_OF_NAMESPACE].capacity = NAMESPACES_MAX;
    self->tables[TREND_OF_TOPIC].capacity = TOPICS_MAX;
    self->started_ns = self->round_ns = rt_loop_now(topics->loop);
    broker_common_add(topics, &self->common, &broker_feature_trends);
    broker_walk_add(topics, &self->walk);
    rt_timer_init(&self->timer, topics->loop, topics_sample_next_slice, "broker.trends");
    round_end(self, self->started_ns);
}

static void on_loop_stop(struct broker_common *common) {
    struct trends *self = rt_container_of(common, struct trends, common);
    rt_timer_cancel(&self->timer);
    broker_walk_end(common->topics, &self->walk);
    for (int i = 0; i < TREND_SCOPES; i++) trend_table_fini(&self->tables[i]);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_trends = {
    .name = "trends", .on_loop_start = on_loop_start, .on_loop_stop = on_loop_stop};
