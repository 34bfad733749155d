#include "broker/topic/stats.h"

#include "broker/storage/log/managed_stats.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/sampled.h"
#include "broker/topic/topic.h"

// TRAFFIC

void broker_traffic_begin(struct broker_traffic *traffic, uint64_t now_ns) {
    *traffic = (struct broker_traffic){.since_ns = now_ns};
}

static double per_second(uint64_t count, uint64_t elapsed_ns) {
    uint64_t least = RT_NS_PER_S;  // a very short time would give too high a rate
    return (double)count * (double)RT_NS_PER_S / (double)(elapsed_ns > least ? elapsed_ns : least);
}

static void counter_tick(struct broker_counter *counter, uint64_t elapsed_ns) {
    counter->rate = per_second(counter->count - counter->before, elapsed_ns);
    counter->before = counter->count;
}

void broker_traffic_tick(struct broker_traffic *traffic, uint64_t now_ns) {
    uint64_t elapsed_ns = now_ns - traffic->since_ns;
    counter_tick(&traffic->messages, elapsed_ns);
    counter_tick(&traffic->bytes, elapsed_ns);
    counter_tick(&traffic->chunks, elapsed_ns);
    counter_tick(&traffic->redelivered, elapsed_ns);
    counter_tick(&traffic->acked, elapsed_ns);
    counter_tick(&traffic->expired, elapsed_ns);
    traffic->since_ns = now_ns;
    traffic->has_rates = true;
}

double broker_traffic_rate(const struct broker_traffic *traffic,
                           const struct broker_counter *counter, uint64_t now_ns) {
    return traffic->has_rates ? counter->rate
                              : per_second(counter->count, now_ns - traffic->since_ns);
}

const struct broker_traffic *broker_passed(const struct broker_traffic *traffic) {
    static const struct broker_traffic silence;
    return traffic ? traffic : &silence;
}

// The owner frees it by the address of its first member.
struct sampled_traffic {
    struct broker_traffic traffic;
    union broker_sampled sampled;
};

union broker_sampled *broker_traffic_sampled(struct broker_traffic *traffic) {
    return &rt_container_of(traffic, struct sampled_traffic, traffic)->sampled;
}

struct broker_traffic *broker_traffic_of(struct broker_traffic **owned,
                                         const struct broker_topic *topic) {
    if (*owned) return *owned;
    struct sampled_traffic *made = RT_NEW(struct sampled_traffic);
    *owned = &made->traffic;
    broker_traffic_begin(*owned, rt_loop_now(topic->loop));
    return *owned;
}

static void traffic_add(struct broker_traffic **owned, const struct broker_topic *topic,
                        const struct broker_stored *stored) {
    struct broker_traffic *traffic = broker_traffic_of(owned, topic);
    traffic->entries++;
    traffic->messages.count += stored->messages;
    traffic->bytes.count += stored->bytes;
    traffic->chunks.count += stored->is_chunk;
}

// PRODUCERS AND CONSUMERS

void broker_party_fini(struct broker_party *party) {
    rt_buf_fini(&party->metadata);
}

void broker_party_add(struct broker_party *party, const struct proto_pulsar_property *pairs,
                      size_t count) {
    struct rt_writer w = rt_writer_into(&party->metadata);
    for (size_t i = 0; i < count; i++) {
        const struct proto_pulsar_property *pair = &pairs[i];
        rt_write_be32(&w, (uint32_t)pair->key.size);
        rt_write_bytes(&w, pair->key);
        rt_write_be32(&w, (uint32_t)pair->value.size);
        rt_write_bytes(&w, pair->value);
    }
}

bool broker_party_next(struct rt_reader *r, struct proto_pulsar_property *pair) {
    if (!rt_reader_left(r)) return false;
    pair->key = rt_read_bytes(r, rt_read_be32(r));
    pair->value = rt_read_bytes(r, rt_read_be32(r));
    return !rt_reader_failed(r);
}

// EVENTS

uint64_t broker_stats_now_ms(const struct broker_topics *topics) {
    return (rt_loop_now(topics->loop) + topics->wall_offset_ns) / RT_NS_PER_MS;
}

void broker_stats_published(struct broker_topic *topic, struct broker_producer *producer,
                            const struct broker_stored *stored) {
    traffic_add(&topic->in, topic, stored);
    traffic_add(&producer->in, topic, stored);
    topic->published_ms = broker_stats_now_ms(topic->topics);
}

const uint64_t broker_write_times_us[] = {500,   1000,   5000,   10000,  20000,
                                          50000, 100000, 200000, 1000000};
const uint64_t broker_write_sizes[] = {128, 512, 1024, 2048, 4096, 16384, 102400, 1048576};

static size_t place_of(const uint64_t *bounds, size_t count, uint64_t value) {
    size_t place = 0;
    while (place < count && value > bounds[place]) place++;
    return place;
}

void broker_stats_written(struct broker_topic *topic, size_t bytes, uint64_t since_ns) {
    uint64_t took_us = (rt_loop_now(topic->loop) - since_ns) / RT_NS_PER_US;
    if (!topic->writes) topic->writes = RT_NEW(struct broker_writes);
    struct broker_writes *writes = topic->writes;
    writes->latency[place_of(broker_write_times_us, BROKER_WRITE_TIMES - 1, took_us)]++;
    writes->size[place_of(broker_write_sizes, BROKER_WRITE_SIZES - 1, bytes)]++;
    writes->latency_us += took_us;
    writes->bytes += bytes;
}

void broker_stats_delivered(struct broker_consumer *consumer, const struct broker_stored *sent,
                            bool is_again) {
    struct broker_subscription *subscription = consumer->subscription;
    struct broker_topic *topic = subscription->topic;
    uint64_t now_ms = broker_stats_now_ms(topic->topics);
    traffic_add(&consumer->out, topic, sent);
    traffic_add(&subscription->out, topic, sent);
    // A queue reads ahead also without clients. It counts a message when it takes it.
    if (!consumer->reads_any_form || !broker_subscription_is_queue(subscription))
        traffic_add(&topic->out, topic, sent);
    if (is_again) {
        consumer->out->redelivered.count += sent->messages;
        subscription->out->redelivered.count += sent->messages;
    }
    if (!consumer->times.first_sent) consumer->times.first_sent = now_ms;
    consumer->times.sent = subscription->times.sent = now_ms;
}

void broker_stats_fetched(struct broker_topic *topic, const struct broker_stored *sent) {
    traffic_add(&topic->out, topic, sent);
}

void broker_stats_replicated(struct broker_subscription *cursor, const struct broker_stored *sent) {
    traffic_add(&cursor->out, cursor->topic, sent);
    cursor->times.sent = broker_stats_now_ms(cursor->topic->topics);
}

void broker_stats_flowed(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    uint64_t now_ms = broker_stats_now_ms(subscription->topic->topics);
    if (!consumer->times.first_flow) consumer->times.first_flow = now_ms;
    consumer->times.flow = subscription->times.flow = now_ms;
}

void broker_stats_acked(struct broker_consumer *consumer, uint64_t messages) {
    struct broker_subscription *subscription = consumer->subscription;
    uint64_t now_ms = broker_stats_now_ms(subscription->topic->topics);
    uint64_t done = broker_subscription_acks(subscription)->done;
    broker_traffic_of(&consumer->out, subscription->topic)->acked.count += messages;
    broker_traffic_of(&subscription->out, subscription->topic)->acked.count += messages;
    consumer->times.acked = subscription->times.acked = now_ms;
    if (done != subscription->marked) subscription->times.marked = now_ms;
    subscription->marked = done;
}

void broker_stats_expired(struct broker_subscription *subscription, uint64_t entries) {
    broker_traffic_of(&subscription->out, subscription->topic)->expired.count += entries;
    subscription->times.expired = broker_stats_now_ms(subscription->topic->topics);
}

// ONCE A MINUTE

static void tick(struct broker_traffic *traffic, uint64_t now_ns) {
    if (traffic) broker_traffic_tick(traffic, now_ns);
}

static void subscription_tick(struct broker_subscription *subscription, uint64_t now_ns) {
    tick(subscription->out, now_ns);
    rt_list_each (node, &subscription->consumers)
        tick(rt_container_of(node, struct broker_consumer, link)->out, now_ns);
}

void broker_stats_tick(struct broker_topic *topic) {
    uint64_t now_ns = rt_loop_now(topic->loop);
    struct broker_subscription *subscription, *next;
    tick(topic->in, now_ns);
    tick(topic->out, now_ns);
    rt_list_each (node, &topic->producers)
        tick(rt_container_of(node, struct broker_producer, link)->in, now_ns);
    HASH_ITER (hh, topic->subscriptions, subscription, next)
        subscription_tick(subscription, now_ns);
    HASH_ITER (hh, topic->cursors, subscription, next) subscription_tick(subscription, now_ns);
}

// BACKLOG

bool broker_consumer_is_blocked(const struct broker_consumer *consumer) {
    uint64_t max = consumer->subscription->topic->settings.consumer_unacked_max;
    return max && consumer->unacked >= max;
}

bool broker_subscription_is_blocked(const struct broker_subscription *subscription) {
    uint64_t max = subscription->topic->settings.subscription_unacked_max;
    return max && subscription->unacked >= max;
}

uint64_t broker_stats_backlog_bytes(const struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    return managed_ledger_bytes_behind(subscription->topic->log, done);
}

uint64_t broker_stats_topic_backlog_bytes(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    uint64_t most = 0;
    for (; subscription; subscription = subscription->hh.next) {
        if (broker_subscription_is_display_only(subscription)) continue;
        uint64_t bytes = subscription->cursor ? broker_stats_backlog_bytes(subscription) : 0;
        if (bytes > most) most = bytes;
    }
    return most;
}
