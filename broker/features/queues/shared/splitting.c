#include "broker/features/queues/shared/splitting.h"

#include "broker/features/queues/shared/queue_settings.h"
#include "broker/topic/topic.h"

// Settings with these prefixes would treat a batch as one message.
static const char *const needing[] = {"queue.retry.", "queue.deadLetterTopic", "queue.ackTimeout",
                                      "queue.ttl",    "queue.expired",         "queue.priority."};

static bool needs_batch_split(const struct broker_queue_setting *setting) {
    for (size_t i = 0; i < sizeof(needing) / sizeof(needing[0]); i++) {
        if (rt_bytes_starts_with(rt_bytes_of(setting->property), rt_bytes_of(needing[i])))
            return true;
    }
    return false;
}

bool broker_queue_splits_batches_for(const struct broker_topic *topic,
                                     const struct broker_subscription *subscription) {
    bool splits = false;
    if (!topic->name.is_persistent) return false;
    if (broker_queue_flag_parse(broker_queue_text(topic, NULL, BROKER_QUEUE_MODE), &splits))
        return splits;
    for (int key = 0; key < BROKER_QUEUE_KEY_COUNT; key++) {
        if (broker_queue_text(topic, subscription, (enum broker_queue_key)key).size &&
            needs_batch_split(&broker_queue_settings[key]))
            return true;
    }
    return false;
}

bool broker_queue_splits_batches(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    bool splits = broker_queue_splits_batches_for(topic, NULL);
    for (; subscription && !splits; subscription = subscription->hh.next)
        splits = subscription->cursor && broker_queue_splits_batches_for(topic, subscription);
    return splits;
}
