#include "broker/topic/part.h"

#include <assert.h>

#include "broker/topic/topic.h"

// The features' states lie one after the other, in the order of the table of features.
static uint16_t aligned(uint16_t size) {
    return (uint16_t)((size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t));
}

void broker_part_add(struct broker_topic *topic, struct broker_part *part,
                     const struct broker_part_kind *kind) {
    const struct broker_part_kind *const *kinds = topic->topics->parts;
    struct broker_part **at = &topic->parts;
    *part = (struct broker_part){.kind = kind, .topic = topic};
    for (; *kinds != kind; kinds++) {
        assert(*kinds);  // the feature has a row in the table
        if (*at && (*at)->kind == *kinds) at = &(*at)->next;
        part->publish_note = (uint16_t)(part->publish_note + aligned((*kinds)->publish_bytes));
        part->producer_note = (uint16_t)(part->producer_note + aligned((*kinds)->producer_bytes));
    }
    assert(part->publish_note + kind->publish_bytes <= BROKER_PUBLISH_NOTES);
    assert(part->producer_note + kind->producer_bytes <= BROKER_PRODUCER_NOTES);
    part->next = *at;
    *at = part;
    if (kind->on_entry_event) topic->has_listener = true;
}

struct broker_part *broker_part_of(const struct broker_topic *topic,
                                   const struct broker_part_kind *kind) {
    struct broker_part *part = topic->parts;
    while (part && part->kind != kind) part = part->next;
    return part;
}

void broker_parts_end(struct broker_topic *topic) {
    while (topic->parts) {
        struct broker_part *part = topic->parts;
        topic->parts = part->next;
        part->kind->destroy(part);
    }
}

enum broker_dispatch_decision broker_parts_select_consumer(struct broker_subscription *subscription,
                                                           const struct broker_delivery *delivery,
                                                           struct broker_consumer **consumer) {
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    for (struct broker_part *part = subscription->topic->parts; part && !decision;
         part = part->next) {
        if (part->kind->select_consumer)
            decision = part->kind->select_consumer(part, subscription, delivery, consumer);
    }
    return decision;
}

void broker_parts_before_send(struct broker_consumer *consumer, struct broker_delivery *delivery) {
    for (struct broker_part *part = consumer->subscription->topic->parts; part; part = part->next) {
        if (part->kind->before_send) part->kind->before_send(part, consumer, delivery);
    }
}

void broker_append_replace(struct broker_append *append, struct rt_slice entry) {
    rt_slice_drop(&append->replacement);
    append->entry = append->replacement = entry;
}

void broker_note_add(struct broker_note **notes, struct broker_note *note,
                     const struct broker_part_kind *kind) {
    *note = (struct broker_note){.kind = kind, .next = *notes};
    *notes = note;
}

void broker_note_remove(struct broker_note **notes, struct broker_note *note) {
    while (*notes != note) notes = &(*notes)->next;
    *notes = note->next;
}

void *broker_publish_note(const struct broker_part *part, struct broker_publish *publish) {
    return (uint8_t *)publish->notes + part->publish_note;
}

void *broker_producer_note(const struct broker_part *part, struct broker_producer *producer) {
    return (uint8_t *)producer->notes + part->producer_note;
}

void broker_common_add(struct broker_topics *topics, struct broker_common *common,
                       const struct broker_part_kind *kind) {
    *common = (struct broker_common){.kind = kind, .topics = topics, .next = topics->commons};
    topics->commons = common;
}

struct broker_common *broker_common_of(const struct broker_topics *topics,
                                       const struct broker_part_kind *kind) {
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
