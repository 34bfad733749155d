// What readers and operators see of the compaction of a topic.
#include "broker/features/compaction/compaction.h"

struct broker_compaction *broker_compaction_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_compaction);
    return feature ? rt_container_of(feature, struct broker_compaction, feature) : NULL;
}

bool broker_compaction_is_dispatch_paused(const struct broker_feature *feature,
                                          const struct broker_subscription *subscription) {
    const struct broker_compaction *self =
        rt_container_of(feature, const struct broker_compaction, feature);
    if (!subscription->place) return false;
    return (self->named >= 0 && !self->compacted) || (self->is_external && self->is_opening);
}

bool broker_compaction_try_read(struct broker_feature *feature,
                                const struct broker_subscription *subscription,
                                struct managed_read *read, managed_read_done_fn *done) {
    const struct broker_compaction *self =
        rt_container_of(feature, struct broker_compaction, feature);
    struct broker_compacted *compacted = self->compacted;
    if (!subscription->place || !compacted || !self->cursor) return false;
    struct proto_ml_position next = subscription->place->next;
    uint64_t horizon = broker_subscription_acks(self->cursor)->done;
    bool is_latest = next.ledger == INT64_MAX;  // clients send various entry ids with it
    // The subscription began at the end of the topic, and newer messages were compacted since.
    if (is_latest && read->first <= horizon)
        next = broker_position_of(managed_ledger_spans(feature->topic->log), read->first);
    if (compacted->count && broker_position_compare(next, compacted->last) <= 0) {
        broker_compacted_read_from(compacted, read, next, done);
        return true;
    }
    if (read->first > horizon || is_latest) return false;
    read->first = horizon + 1;
    broker_place_passed(subscription,
                        broker_position_of(managed_ledger_spans(feature->topic->log), horizon));
    return false;
}

bool broker_compaction_find_last_message(const struct broker_topic *topic, uint64_t last,
                                         struct proto_ml_position *position, int32_t *index) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    if (!self || !self->compacted || !self->cursor) return false;
    *position = self->compacted->last;
    *index = self->compacted->last_index;
    return last <= broker_subscription_acks(self->cursor)->done;
}

bool broker_compaction_replaces_log(const struct broker_topic *topic) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    return self && self->cursor && self->replaces_log;
}

void broker_compaction_ack_replaced_log(struct broker_subscription *subscription) {
    const struct broker_compaction *self = broker_compaction_of(subscription->topic);
    if (!broker_compaction_replaces_log(subscription->topic) || !self->summary.made_ms) return;
    if (self->kept > broker_subscription_acks(subscription)->done)
        (void)broker_subscription_pass(subscription, self->kept);
}

bool broker_compaction_lacks_ledger(const struct broker_topic *topic) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    return self && self->cursor && self->named >= 0 && !self->compacted;
}

bool broker_compaction_is_unreadable(const struct broker_topic *topic) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    if (!broker_compaction_lacks_ledger(topic)) return false;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    return last <= broker_subscription_acks(self->cursor)->done;
}

struct broker_compaction_stats broker_compaction_stats(const struct broker_topic *topic) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    struct broker_compaction_stats stats = {0};
    if (self) stats = self->stats;
    stats.ledger = -1;
    if (!self || !self->compacted) return stats;
    stats.ledger = self->compacted->id;
    stats.ledger_entries = (uint64_t)self->compacted->count;
    stats.ledger_bytes = (uint64_t)ledger_length(self->compacted->ledger);
    return stats;
}
