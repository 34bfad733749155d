#include "broker/topic/feature.h"

#include <assert.h>

#include "broker/topic/topic.h"

// The features' states lie one after the other, in the order of the table of features.
static uint16_t aligned(uint16_t size) {
    return (uint16_t)((size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t));
}

void broker_feature_add(struct broker_topic *topic, struct broker_feature *feature,
                        const struct broker_feature_kind *kind) {
    const struct broker_feature_kind *const *kinds = topic->topics->features;
    struct broker_feature **at = &topic->features;
    *feature = (struct broker_feature){.kind = kind, .topic = topic};
    for (; *kinds != kind; kinds++) {
        assert(*kinds);  // the feature has a row in the table
        if (*at && (*at)->kind == *kinds) at = &(*at)->next;
        feature->publish_note =
            (uint16_t)(feature->publish_note + aligned((*kinds)->publish_bytes));
        feature->producer_note =
            (uint16_t)(feature->producer_note + aligned((*kinds)->producer_bytes));
    }
    assert(feature->publish_note + kind->publish_bytes <= BROKER_PUBLISH_NOTES);
    assert(feature->producer_note + kind->producer_bytes <= BROKER_PRODUCER_NOTES);
    feature->next = *at;
    *at = feature;
    if (kind->on_entry_event) topic->has_listener = true;
}

struct broker_feature *broker_feature_of(const struct broker_topic *topic,
                                         const struct broker_feature_kind *kind) {
    struct broker_feature *feature = topic->features;
    while (feature && feature->kind != kind) feature = feature->next;
    return feature;
}

void broker_features_destroy(struct broker_topic *topic) {
    while (topic->features) {
        struct broker_feature *feature = topic->features;
        topic->features = feature->next;
        feature->kind->destroy(feature);
    }
}

enum broker_dispatch_decision broker_features_select_consumer(
    struct broker_subscription *subscription, const struct broker_delivery *delivery,
    struct broker_consumer **consumer) {
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    for (struct broker_feature *feature = subscription->topic->features; feature && !decision;
         feature = feature->next) {
        if (feature->kind->select_consumer)
            decision = feature->kind->select_consumer(feature, subscription, delivery, consumer);
    }
    return decision;
}

void broker_features_before_send(struct broker_consumer *consumer,
                                 struct broker_delivery *delivery) {
    for (struct broker_feature *feature = consumer->subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->before_send) feature->kind->before_send(feature, consumer, delivery);
    }
}

void broker_append_replace_entry(struct broker_append *append, struct rt_slice entry) {
    rt_slice_drop(&append->replacement);
    append->entry = append->replacement = entry;
}

void broker_note_add(struct broker_note **notes, struct broker_note *note,
                     const struct broker_feature_kind *kind) {
    *note = (struct broker_note){.kind = kind, .next = *notes};
    *notes = note;
}

void broker_note_remove(struct broker_note **notes, struct broker_note *note) {
    while (*notes != note) notes = &(*notes)->next;
    *notes = note->next;
}

void *broker_publish_note(const struct broker_feature *feature, struct broker_publish *publish) {
    return (uint8_t *)publish->notes + feature->publish_note;
}

void *broker_producer_note(const struct broker_feature *feature, struct broker_producer *producer) {
    return (uint8_t *)producer->notes + feature->producer_note;
}

void broker_common_add(struct broker_topics *topics, struct broker_common *common,
                       const struct broker_feature_kind *kind) {
    *common = (struct broker_common){.kind = kind, .topics = topics, .next = topics->commons};
    topics->commons = common;
}

struct broker_common *broker_common_of(const struct broker_topics *topics,
                                       const struct broker_feature_kind *kind) {
    struct broker_common *common = topics->commons;
    while (common && common->kind != kind) common = common->next;
    return common;
}

void broker_commons_stop(struct broker_topics *topics) {
    while (topics->commons) {
        struct broker_common *common = topics->commons;
        topics->commons = common->next;
        common->kind->on_loop_stop(common);
    }
}
