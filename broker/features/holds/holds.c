#include "broker/features/holds/holds.h"

#include "broker/topic/topic.h"

struct holds {
    struct broker_feature feature;
    uint64_t ticket;  // 0: none
};

static struct holds *holds_ensure(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_holds);
    if (feature) return rt_container_of(feature, struct holds, feature);
    struct holds *holds = RT_NEW(struct holds);
    broker_feature_add(topic, &holds->feature, &broker_feature_holds);
    return holds;
}

uint64_t broker_holds_ticket(struct broker_topic *topic) {
    struct holds *holds = holds_ensure(topic);
    while (!holds->ticket) holds->ticket = rt_random_u64(rt_loop_random(topic->loop));
    return holds->ticket;
}

void broker_holds_end_ticket(struct broker_topic *topic) {
    holds_ensure(topic)->ticket = 0;
}

static void hold_free(struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_holds);
    if (!note) return;
    broker_note_remove(&subscription->notes, note);
    rt_free(rt_container_of(note, struct broker_hold, note));
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct holds, feature));
}

struct broker_hold *broker_hold_ensure(struct broker_subscription *subscription, uint32_t holders) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_holds);
    struct broker_hold *hold = note ? rt_container_of(note, struct broker_hold, note) : NULL;
    if (hold && hold->count == holders) return hold;
    hold_free(subscription);
    hold = rt_alloc_zero(1, sizeof(*hold) + holders * sizeof(hold->holders[0]));
    hold->count = holders;
    broker_note_add(&subscription->notes, &hold->note, &broker_feature_holds);
    return hold;
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    hold_free(subscription);
}

const struct broker_feature_kind broker_feature_holds = {
    .name = "holds",
    .before_subscription_close = before_subscription_close,
    .destroy = destroy,
};
