#include "broker/features/transactions/inquiry.h"

#include "broker/topic/topic.h"

enum { LOOK_MS = 1000, FIRST_MS = 2000, INTERVAL_MAX_MS = 30000 };

struct inquirer {
    struct broker_common common;
    broker_txn_inquirer_fn *ask;
};

static void on_loop_stop(struct broker_common *common) {
    rt_free(rt_container_of(common, struct inquirer, common));
}

// No topic has this feature. It only serves as the key of the loop's state.
static const struct broker_feature_kind inquirer_kind = {.name = "txn_inquirer",
                                                         .on_loop_stop = on_loop_stop};

void broker_txn_inquirer_start(struct broker_topics *topics, broker_txn_inquirer_fn *ask) {
    struct inquirer *self = RT_NEW(struct inquirer);
    self->ask = ask;
    broker_common_add(topics, &self->common, &inquirer_kind);
}

void broker_txn_inquiry_arm(const struct broker_topic *topic, struct rt_timer *timer) {
    if (topic->topics->coordinators && topic->state != BROKER_TOPIC_CLOSING &&
        !rt_timer_is_armed(timer))
        rt_timer_after(timer, LOOK_MS * RT_NS_PER_MS);
}

static bool is_inquiry_due(const struct broker_txn_age *age, uint64_t now_ns) {
    if (!age->asked_ns) return now_ns - age->since_ns >= FIRST_MS * RT_NS_PER_MS;
    uint64_t waited_ns = now_ns - age->asked_ns;
    return waited_ns >= (age->asked_ns - age->since_ns) / 2 ||
           waited_ns >= INTERVAL_MAX_MS * RT_NS_PER_MS;
}

bool broker_txn_inquiry_send(const struct broker_topic *topic, const char *subscription,
                             const struct broker_txn_id *id) {
    struct broker_common *common = broker_common_of(topic->topics, &inquirer_kind);
    if (!common) return false;
    rt_container_of(common, struct inquirer, common)
        ->ask(topic->topics, topic->full, subscription, id);
    return true;
}

void broker_txn_inquire_if_due(const struct broker_topic *topic, const char *subscription,
                               const struct broker_txn_id *id, struct broker_txn_age *age) {
    uint64_t now_ns = rt_loop_now(topic->loop);
    if (!age->since_ns) age->since_ns = now_ns;
    if (is_inquiry_due(age, now_ns) && broker_txn_inquiry_send(topic, subscription, id))
        age->asked_ns = now_ns;
}
