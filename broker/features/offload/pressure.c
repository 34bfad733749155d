#include "broker/features/offload/pressure.h"

#include "bookie/client/space.h"
#include "broker/features/features.h"
#include "runtime/log.h"

enum {
    CHECK_MS = 5000,
    RELIEF_PERCENT = 5,  // the pressure ends this far below its limit
    NEVER = 100,
    TOPICS_AT_ONCE = 100,
    STEP_MS = 5
};

struct broker_pressure *broker_pressure_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_offload);
    return common ? rt_container_of(common, struct broker_pressure, common) : NULL;
}

bool broker_pressure_is_high(const struct broker_topics *topics) {
    const struct broker_pressure *self = broker_pressure_of(topics);
    return self && self->is_high;
}

static void topics_visit_fire(struct rt_timer *timer) {
    struct broker_pressure *self = rt_container_of(timer, struct broker_pressure, step);
    for (unsigned i = 0; i < TOPICS_AT_ONCE && self->walk.next; i++) {
        struct broker_topic *topic = self->walk.next;
        self->walk.next = topic->hh.next;
        if (topic->state == BROKER_TOPIC_READY && topic->name.is_persistent) self->visit(topic);
    }
    if (self->walk.next) rt_timer_after(timer, STEP_MS * RT_NS_PER_MS);
}

static void pressure_change_log(const struct broker_pressure *self,
                                const struct ledger_disk *disk) {
    if (!self->is_high) return rt_log_info("offload", "ledgers are no longer offloaded early");
    rt_log_warn("offload",
                "a bookie's disks are filling up, so ledgers are offloaded early bookie=%.*s "
                "used=%u%%",
                (int)disk->bookie.size, (const char *)disk->bookie.data, disk->used_percent);
}

// Evaluates the replies to the previous check's requests.
static void check_fire(struct rt_timer *timer) {
    struct broker_pressure *self = rt_container_of(timer, struct broker_pressure, check);
    struct broker_topics *topics = self->common.topics;
    const struct ledger_disk disk = ledger_client_fullest(topics->storage->context.ledgers);
    const bool was_high = self->is_high;
    self->is_high = self->percent < NEVER &&
                    disk.used_percent + (was_high ? RELIEF_PERCENT : 0) >= self->percent;
    self->disk_bytes = disk.total_bytes;
    if (self->is_high != was_high) pressure_change_log(self, &disk);
    if (self->is_high != was_high || (self->is_high && !rt_timer_is_armed(&self->step))) {
        self->walk.next = topics->items;
        rt_timer_after(&self->step, 0);
    }
    if (self->percent < NEVER) ledger_client_ask_space(topics->storage->context.ledgers);
    rt_timer_after(timer, CHECK_MS * RT_NS_PER_MS);
}

void broker_pressure_watch(struct broker_topics *topics) {
    struct broker_pressure *self = broker_pressure_of(topics);
    if (!self || self->is_watching) return;
    self->is_watching = true;
    rt_timer_after(&self->check, 0);
}

void broker_pressure_set_limit(struct broker_topics *topics, unsigned percent) {
    struct broker_pressure *self = broker_pressure_of(topics);
    if (self) self->percent = percent;
}

void broker_pressure_start(struct broker_topics *topics,
                           void (*visit)(struct broker_topic *topic)) {
    struct broker_pressure *self = RT_NEW(struct broker_pressure);
    self->visit = visit;
    self->percent = NEVER;
    broker_common_add(topics, &self->common, &broker_feature_offload);
    broker_walk_add(topics, &self->walk);
    rt_timer_init(&self->check, topics->loop, check_fire, "offload.pressure");
    rt_timer_init(&self->step, topics->loop, topics_visit_fire, "offload.relief");
}

void broker_pressure_stop(struct broker_common *common) {
    struct broker_pressure *self = rt_container_of(common, struct broker_pressure, common);
    rt_timer_cancel(&self->check);
    rt_timer_cancel(&self->step);
    broker_walk_end(common->topics, &self->walk);
    rt_free(self);
}
