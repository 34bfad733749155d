#include "broker/features/queues/shared/queue_settings.h"

#include "broker/names/internal_clients.h"
#include "broker/names/parked_topics.h"
#include "broker/names/staging_topics.h"
#include "broker/features/queues/expiry/deadline.h"
#include "broker/features/queues/filters/expression.h"
#include "broker/features/queues/priorities/priority_values.h"
#include "broker/features/queues/retries/retry_schedule.h"
#include "broker/features/queues/shared/mover_targets.h"
#include "broker/features/queues/trace/message_keys.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static rt_err hash_check(struct rt_bytes text, struct rt_why *why) {
    if (rt_bytes_equal(text, RT_BYTES_LITERAL("java")) ||
        rt_bytes_equal(text, RT_BYTES_LITERAL("murmur3")))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "expected java or murmur3");
}

const struct broker_queue_setting broker_queue_settings[BROKER_QUEUE_KEY_COUNT] = {
#define SETTING_ROW(name, property, level, check, help) \
    {property, BROKER_QUEUE_OF_##level, check, help},
    BROKER_QUEUE_KEYS(SETTING_ROW)};

// LOOKING UP

static bool is_trace_or_index_setting(const struct broker_queue_setting *setting) {
    struct rt_bytes property = rt_bytes_of(setting->property);
    return rt_bytes_starts_with(property, RT_BYTES_LITERAL("queue.index")) ||
           rt_bytes_starts_with(property, RT_BYTES_LITERAL("queue.trace"));
}

// The topics of an AMQP queue and of its parked messages inherit no setting that would expire, move
// or reorder ready messages.
static struct rt_bytes stored_value(const struct broker_topic *topic,
                                    const struct broker_subscription *subscription,
                                    const struct broker_queue_setting *setting) {
    struct rt_bytes value = {0};
    if (subscription && (setting->level & BROKER_QUEUE_OF_SUBSCRIPTIONS))
        value = broker_subscription_property(subscription, setting->property);
    if (value.size || !(setting->level & BROKER_QUEUE_OF_TOPICS)) return value;
    if ((broker_topic_is_queue(topic) || broker_name_holds_parked(&topic->name)) &&
        !is_trace_or_index_setting(setting) &&
        setting != &broker_queue_settings[BROKER_QUEUE_UNDELIVERABLE])
        return broker_topic_own_property(topic, setting->property);
    return broker_topic_property(topic, NULL, setting->property);
}

// Filters, retries and priorities of the namespace must not touch the checks of half messages.
static bool applies_to_staging_topics(const struct broker_queue_setting *setting) {
    struct rt_bytes property = rt_bytes_of(setting->property);
    return rt_bytes_starts_with(property, RT_BYTES_LITERAL("queue.half.")) ||
           is_trace_or_index_setting(setting);
}

struct rt_bytes broker_queue_text(const struct broker_topic *topic,
                                  const struct broker_subscription *subscription,
                                  enum broker_queue_key key) {
    const struct broker_queue_setting *setting = &broker_queue_settings[key];
    if (broker_name_holds_delays(&topic->name)) return RT_BYTES(NULL, 0);
    if (broker_name_is_staging(&topic->name) && !applies_to_staging_topics(setting))
        return key == BROKER_QUEUE_MODE ? RT_BYTES_LITERAL("true") : RT_BYTES(NULL, 0);
    struct rt_bytes value = stored_value(topic, subscription, setting);
    if (!value.size && key == BROKER_QUEUE_MODE && broker_topic_is_queue(topic))
        return RT_BYTES_LITERAL("true");
    if (!value.size) return value;
    struct rt_why why = {{0}};
    if (broker_topic_is_internal(&topic->name) ||
        (subscription && (subscription->is_system || subscription->is_mirror ||
                          broker_subscription_is_queue(subscription) ||
                          broker_subscription_feeds_queue(subscription) ||
                          broker_label_is_own(rt_bytes_of(subscription->name)))))
        return RT_BYTES(NULL, 0);
    if (!setting->check(value, &why)) return value;
    rt_log_warn("broker", "a wrong setting is ignored topic=%s property=%s why=%s", topic->full,
                setting->property, why.text);
    return RT_BYTES(NULL, 0);
}

bool broker_queue_flag(const struct broker_topic *topic,
                       const struct broker_subscription *subscription, enum broker_queue_key key) {
    bool flag = false;
    (void)broker_queue_flag_parse(broker_queue_text(topic, subscription, key), &flag);
    return flag;
}

uint64_t broker_queue_number(const struct broker_topic *topic,
                             const struct broker_subscription *subscription,
                             enum broker_queue_key key, uint64_t fallback) {
    (void)broker_queue_number_parse(broker_queue_text(topic, subscription, key), &fallback);
    return fallback;
}

uint64_t broker_queue_time_ms(const struct broker_topic *topic,
                              const struct broker_subscription *subscription,
                              enum broker_queue_key key, uint64_t fallback_ms) {
    (void)broker_queue_time_parse(broker_queue_text(topic, subscription, key), &fallback_ms);
    return fallback_ms;
}

// CHECKING

rt_err broker_queue_property_check(struct rt_bytes property, struct rt_bytes value,
                                   enum broker_queue_level level, struct rt_why *why) {
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT && value.size; i++) {
        const struct broker_queue_setting *setting = &broker_queue_settings[i];
        struct rt_why fault = {{0}};
        if (!rt_bytes_equal(property, rt_bytes_of(setting->property))) continue;
        if (!(setting->level & level))
            return rt_why_set(why, RT_EINVAL, "%s is a setting of %s", setting->property,
                              level == BROKER_QUEUE_OF_TOPICS ? "subscriptions"
                                                              : "topics and namespaces");
        if (!setting->check(value, &fault)) return RT_OK;
        return rt_why_set(why, RT_EINVAL, "%s: %s", setting->property, fault.text);
    }
    return RT_OK;
}

rt_err broker_queue_properties_check(const struct broker_name *owner, json_t *properties,
                                     enum broker_queue_level level, struct rt_why *why) {
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(properties, key, value) {
        struct rt_bytes text = RT_BYTES(json_string_value(value), json_string_length(value));
        rt_err err = broker_queue_property_check(rt_bytes_of(key), text, level, why);
        if (!err && rt_bytes_equal(rt_bytes_of(key), RT_BYTES_LITERAL(QUEUE_DEAD_LETTER_TOPIC)))
            err = queue_target_check_permitted(owner, text, level == BROKER_QUEUE_OF_SUBSCRIPTIONS,
                                               why);
        if (err) return err;
    }
    return RT_OK;
}
