#include "broker/topic/chunk_mark.h"

#include "broker/topic/topic.h"
#include "runtime/backoff.h"

#define MARK_KEY RT_BYTES_LITERAL("geminga.chunks")

// Exists on a topic that had no mark when it met a chunk.
struct marking {
    struct broker_feature feature;
    struct managed_op op;
    struct rt_timer retry;
    unsigned failures;
    bool is_stored;
};

static struct marking *marking_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct marking, feature);
}

static void on_mark_stored(struct managed_op *op, rt_err err) {
    struct marking *self = rt_container_of(op, struct marking, op);
    struct broker_topic *topic = self->feature.topic;
    self->is_stored = !err;
    if (!err)
        broker_topic_resume(topic);
    else if (topic->state != BROKER_TOPIC_CLOSING)
        rt_timer_backoff(&self->retry, RT_RETRY_SHORT, ++self->failures);
    broker_topic_drop(topic);
}

static void mark_store(struct rt_timer *retry) {
    struct marking *self = rt_container_of(retry, struct marking, retry);
    struct broker_topic *topic = self->feature.topic;
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &self->op, MARK_KEY, RT_BYTES_LITERAL("1"),
                                on_mark_stored);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;
    rt_timer_cancel(&marking_of(feature)->retry);
}

static void destroy(struct broker_feature *feature) {
    rt_free(marking_of(feature));
}

static const struct broker_feature_kind marking_kind = {
    .name = "chunk_mark", .on_topic_close = on_topic_close, .destroy = destroy};

// A shadow topic has the mark of its source.
static bool record_has_mark(const struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_stored(topic->log);
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, MARK_KEY)) return true;
    }
    return false;
}

bool broker_topic_has_chunks(const struct broker_topic *topic) {
    return broker_feature_of(topic, &marking_kind) || record_has_mark(topic);
}

// The kind has no row in the table of features, so its state goes behind all others.
static struct marking *marking_add(struct broker_topic *topic) {
    struct marking *self = RT_NEW(struct marking);
    struct broker_feature **end = &topic->features;
    while (*end) end = &(*end)->next;
    self->feature = (struct broker_feature){.kind = &marking_kind, .topic = topic};
    *end = &self->feature;
    rt_timer_init(&self->retry, topic->loop, mark_store, "broker.chunk_mark");
    return self;
}

bool broker_topic_mark_chunks(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &marking_kind);
    if (feature) return marking_of(feature)->is_stored;
    if (record_has_mark(topic)) return true;
    if (topic->state == BROKER_TOPIC_CLOSING) return false;
    struct marking *self = marking_add(topic);
    self->is_stored = managed_ledger_is_shadow(topic->log);  // it cannot write its source's record
    if (!self->is_stored) mark_store(&self->retry);
    return self->is_stored;
}
