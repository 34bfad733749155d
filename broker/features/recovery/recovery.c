#include "broker/features/recovery/recovery.h"

#include "broker/features/features.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/features/recovery/chunk_check.h"
#include "broker/topic/topic.h"

// A message published this long after the recovery has no chunk among the lost data, even if its
// producer's clock is wrong.
enum { CLOCK_DOUBT_MS = 24 * 3600 * 1000 };

// THE RECORD. A cluster without one has neither this state nor this feature on its topics.

struct loop_recovery {
    struct broker_common common;
    struct broker_recovery record;
};

void broker_recovery_set(struct broker_topics *topics, struct broker_recovery recovery) {
    if (!recovery.time_ms) return;
    struct loop_recovery *self = RT_NEW(struct loop_recovery);
    self->record = recovery;
    broker_common_add(topics, &self->common, &broker_feature_recovery);
}

struct broker_recovery broker_recovery_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_recovery);
    if (!common) return (struct broker_recovery){0};
    return rt_container_of(common, struct loop_recovery, common)->record;
}

static void on_loop_stop(struct broker_common *common) {
    rt_free(rt_container_of(common, struct loop_recovery, common));
}

// CHUNKS, also in topics whose creation was lost in the recovery.

struct topic_recovery {
    struct broker_feature feature;
    struct chunk_check *chunks;  // NULL: no client has published a chunk
};

static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    (void)producer;
    if (!broker_recovery_of(topic->topics).time_ms || !topic->name.is_persistent ||
        broker_feature_of(topic, &broker_feature_recovery))
        return;
    struct topic_recovery *self = RT_NEW(struct topic_recovery);
    broker_feature_add(topic, &self->feature, &broker_feature_recovery);
}

// Only clients' chunks are checked: replicators and movers would resend a refused chunk for ever,
// and their sources keep the message.
static bool is_from_client(const struct broker_publish *publish) {
    return !publish->facts->is_replicated && !managed_ledger_is_shadow(publish->topic->log) &&
           !rt_bytes_starts_with(publish->producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX));
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct topic_recovery *self = rt_container_of(feature, struct topic_recovery, feature);
    (void)entry;
    if (!publish->facts->is_chunk || !is_from_client(publish)) return BROKER_PUBLISH_CONTINUE;
    const uint64_t recovered_ms = (uint64_t)broker_recovery_of(feature->topic->topics).time_ms;
    if (publish->facts->publish_ms > recovered_ms + CLOCK_DOUBT_MS) return BROKER_PUBLISH_CONTINUE;
    if (!self->chunks) self->chunks = chunk_check_new(feature->topic);
    return chunk_check_publish(self->chunks, publish);
}

static void destroy(struct broker_feature *feature) {
    struct topic_recovery *self = rt_container_of(feature, struct topic_recovery, feature);
    if (self->chunks) chunk_check_free(self->chunks);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_recovery = {
    .name = "recovery",
    .on_loop_stop = on_loop_stop,
    .before_producer_add = before_producer_add,
    .destroy = destroy,
    .check_publish = check_publish,
};
