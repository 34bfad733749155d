#include "broker/names/internal_clients.h"
#include "broker/topic/limits.h"

#include <inttypes.h>
#include <string.h>

// Above this number, consumers whose rate period is over are forgotten. For each new consumer some
// existing ones are checked in turn, so that its cost does not grow with their number.
enum { SUBSCRIBERS_MAX = 1000, CHECKED_AT_ONCE = 2 };

// Each join and leave of a Failover subscription looks at all of its consumers.
enum { FAILOVER_CONSUMERS_MAX = 1000 };

// A consumer that has subscribed recently.
struct broker_subscriber {
    UT_hash_handle hh;
    struct broker_rate rate;
    char who[];
};

static bool refuse(struct broker_refusal *refusal, enum broker_reason reason, const char *why) {
    *refusal = (struct broker_refusal){reason, why};
    return false;
}

bool broker_limits_consumer(const struct broker_subscription *subscription,
                            struct broker_refusal *refusal) {
    const struct broker_topic *topic = subscription->topic;
    const struct broker_settings *settings = &topic->settings;
    const struct broker_subscription *other, *next;
    uint64_t count = 0;
    if (settings->subscription_consumers_max &&
        subscription->consumer_count >= settings->subscription_consumers_max)
        return refuse(refusal, BROKER_REASON_CONSUMER_BUSY,
                      "Subscription reached max consumers limit");
    if (subscription->type == BROKER_SUB_FAILOVER &&
        subscription->consumer_count >= FAILOVER_CONSUMERS_MAX)
        return refuse(refusal, BROKER_REASON_CONSUMER_BUSY,
                      "Subscription reached max consumers limit: 1000 for Failover");
    if (!settings->consumers_max) return true;
    HASH_ITER (hh, topic->subscriptions, other, next) count += other->consumer_count;
    return count < settings->consumers_max ||
           refuse(refusal, BROKER_REASON_CONSUMER_BUSY, "Topic reached max consumers limit");
}

bool broker_limits_subscription(const struct broker_topic *topic, struct broker_refusal *refusal) {
    if (!topic->settings.creates_subscriptions)
        return refuse(refusal, BROKER_REASON_NO_SUBSCRIPTION, "Subscription does not exist");
    return broker_limits_subscriptions(topic, refusal);
}

bool broker_limits_subscriptions(const struct broker_topic *topic, struct broker_refusal *refusal) {
    const struct broker_subscription *subscription, *next;
    if (!topic->settings.subscriptions_max) return true;
    uint64_t count = broker_topic_subscribing_count(topic);
    HASH_ITER (hh, topic->subscriptions, subscription, next)
        count += subscription->cursor && !subscription->is_mirror &&
                 !broker_label_is_own(rt_bytes_of(subscription->name));
    return count < topic->settings.subscriptions_max ||
           refuse(refusal, BROKER_REASON_NOT_ALLOWED,
                  "Exceed the maximum number of subscriptions of the topic");
}

bool broker_limits_type(const struct broker_topic *topic, enum broker_subscription_type type,
                        struct broker_refusal *refusal) {
    return topic->settings.subscription_types >> type & 1 ||
           refuse(refusal, BROKER_REASON_NOT_ALLOWED,
                  "The topic does not support this type of subscription: subscriptionTypesEnabled");
}

// RATE OF SUBSCRIBE COMMANDS

static void subscriber_drop(struct broker_topic *topic, struct broker_subscriber *subscriber) {
    HASH_DEL(topic->subscribers, subscriber);
    rt_free(subscriber);
}

void broker_limits_fini(struct broker_topic *topic) {
    struct broker_subscriber *subscriber, *next;
    HASH_ITER (hh, topic->subscribers, subscriber, next) subscriber_drop(topic, subscriber);
}

static void idle_forget(struct broker_topic *topic, uint64_t now_ns) {
    uint64_t period_ns = topic->settings.subscribe.period_s * RT_NS_PER_S;
    for (unsigned i = 0; i < CHECKED_AT_ONCE; i++) {
        struct broker_subscriber *first = topic->subscribers;
        HASH_DEL(topic->subscribers, first);
        if (first->rate.messages_ns + period_ns <= now_ns)
            rt_free(first);
        else  // moves it to the end
            HASH_ADD_KEYPTR(hh, topic->subscribers, first->who, first->hh.keylen, first);
    }
}

static struct broker_subscriber *subscriber_get(struct broker_topic *topic, struct rt_bytes who,
                                                uint64_t now_ns) {
    struct broker_subscriber *subscriber = NULL;
    HASH_FIND(hh, topic->subscribers, who.data, who.size, subscriber);
    if (subscriber) return subscriber;
    if (HASH_COUNT(topic->subscribers) >= SUBSCRIBERS_MAX) idle_forget(topic, now_ns);
    subscriber = rt_alloc_zero(1, sizeof(*subscriber) + who.size);
    memcpy(subscriber->who, who.data, who.size);
    HASH_ADD_KEYPTR(hh, topic->subscribers, subscriber->who, who.size, subscriber);
    return subscriber;
}

bool broker_limits_subscribe(struct broker_topic *topic, const struct broker_consumer *consumer,
                             struct broker_refusal *refusal) {
    const struct broker_rate_limit *limit = &topic->settings.subscribe;
    const char *address = consumer->party.address ? consumer->party.address : "";
    const char *port = strrchr(address, ':');
    uint64_t now_ns = rt_loop_now(topic->loop);
    struct rt_buf who = {0};
    if (limit->messages <= 0) return true;
    rt_buf_append(&who, RT_BYTES(address, port ? (size_t)(port - address) : strlen(address)));
    rt_buf_print(&who, " %" PRIu64 " ", consumer->party.id);
    rt_buf_append(&who, consumer->name);
    struct broker_subscriber *subscriber = subscriber_get(topic, rt_buf_bytes(&who), now_ns);
    rt_buf_fini(&who);
    if (broker_rate_wait(&subscriber->rate, limit, now_ns))
        return refuse(refusal, BROKER_REASON_TOO_MANY_REQUESTS,
                      "Subscribe limited by subscribe rate limit per consumer");
    broker_rate_take(&subscriber->rate, limit, now_ns, 1, 0);
    return true;
}
