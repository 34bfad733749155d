// Compactions that a client has made, such as Pulsar's `pulsar compact-topic`. The client reads the
// topic with the subscription `__compaction`, writes the compacted ledger itself, and then
// acknowledges with the ledger's id.
#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/thinning.h"

static void on_ledger_ownership_checked(struct broker_ownership_check *check, rt_err err) {
    struct broker_compaction *self = rt_container_of(check, struct broker_compaction, check);
    if (!err) return broker_compaction_adopt_output(self);
    self->is_opening = false;
    broker_compaction_run_end(self, err,
                              err == RT_EREFUSED ? "The ledger is no compacted ledger of this topic"
                                                 : "The new ledger could not be opened");
}

rt_err broker_compaction_adopt(struct broker_subscription *subscription, int64_t ledger,
                               struct proto_ml_position upto, struct broker_ending *ending) {
    struct broker_topic *topic = subscription->topic;
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_compaction);
    if (!feature || ledger < 0) return RT_EINVAL;
    struct broker_compaction *self = rt_container_of(feature, struct broker_compaction, feature);
    if (self->cursor != subscription || topic->state != BROKER_TOPIC_READY) return RT_EINVAL;
    if (self->replaces_log) return RT_EINVAL;  // the client's ledger would lack the offsets
    // Refuses if the log has a gap: the client may have read outdated values before it
    // (compaction.c).
    if (!self->compacted && managed_ledger_last_before_gap(topic->log)) return RT_EINVAL;
    if (self->stats.status == BROKER_COMPACTION_RUNNING || self->is_opening) return RT_EBUSY;
    struct broker_compaction_run *run = self->run = RT_NEW(struct broker_compaction_run);
    run->stream.topic = topic;
    run->stream.end = broker_ordinal_upto(managed_ledger_spans(topic->log), upto);
    run->output.id = ledger;
    run->began_ns = rt_loop_now(topic->loop);
    self->is_external = true;
    self->stats.status = BROKER_COMPACTION_RUNNING;
    broker_topic_hold(topic);
    self->adoption = ending;
    self->is_opening = true;
    self->check = (struct broker_ownership_check){
        .topic = topic, .ledger = ledger, .done = on_ledger_ownership_checked};
    broker_ownership_check(&self->check);
    return RT_OK;
}
