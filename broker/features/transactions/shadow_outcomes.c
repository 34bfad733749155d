#include "broker/features/transactions/shadow_outcomes.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/restored_commits.h"
#include "broker/records/properties.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/ordinal_set.h"
#include "proto/decimal.h"

// A property of the source topic: its last non-empty ledger when it was last loaded without
// coordinators.
#define SUSPENDED_KEY "geminga.transactionsSuspendedUpTo"

enum { RESCAN_MS = 30000 };  // an entry that could not be read may come back
enum { LOOK_BACK = 1000 };   // entries, for readers that go backwards

struct open_txn {
    struct broker_txn_id id;
    UT_hash_handle hh;
    struct rt_buf ordinals;  // uint64_t, of its messages
};

struct outcomes {
    struct broker_feature feature;
    struct broker_ordinal_set committed, aborted;  // messages
    // The current scan has read from `first` up to but not including `scan.next`, and found no
    // marker for the transactions in `open`.
    uint64_t first;
    struct open_txn *open;  // uthash by id
    uint64_t unread;        // the last entry that the scan has passed unread; 0: none
    uint64_t unread_ns;     // when it did so
    uint64_t wanted;        // the scan pauses when this message has an outcome
    struct managed_scan scan;
    bool is_reading;
};

static struct outcomes *outcomes_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct outcomes, feature);
}

static void txn_forget(struct outcomes *self, struct open_txn *txn) {
    HASH_DEL(self->open, txn);
    rt_buf_fini(&txn->ordinals);
    rt_free(txn);
}

static void txn_end(struct outcomes *self, struct open_txn *txn, bool commits) {
    const uint64_t *ordinals = (const uint64_t *)txn->ordinals.data;
    for (size_t i = 0; i < txn->ordinals.size / sizeof(ordinals[0]); i++)
        (void)broker_ordinal_set_add(commits ? &self->committed : &self->aborted, ordinals[i]);
    txn_forget(self, txn);
}

// Returns the ledger that a property of the source names; -1: none.
static int64_t ledger_in_source_property(const struct outcomes *self, const char *key) {
    const struct proto_ml_info *source = managed_ledger_stored(self->feature.topic->log);
    int64_t ledger;
    return proto_decimal_read(broker_record_property(source, key), &ledger) ? ledger : -1;
}

static void entry_apply(struct outcomes *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct open_txn *txn = NULL;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || !facts.has_txn) return;
    if (entry->position.ledger <= ledger_in_source_property(self, BROKER_TXN_RESTORED_KEY))
        facts.txn.most |= BROKER_TXN_FOREIGN;
    HASH_FIND(hh, self->open, &facts.txn, sizeof(facts.txn), txn);
    const bool commits = facts.marker == BROKER_TXN_COMMIT_MARKER;
    if (txn && (commits || facts.marker == BROKER_TXN_ABORT_MARKER)) txn_end(self, txn, commits);
    if (facts.is_marker) return;
    if (!txn) {
        txn = RT_NEW(struct open_txn);
        txn->id = facts.txn;
        HASH_ADD(hh, self->open, id, sizeof(txn->id), txn);
    }
    rt_buf_append(&txn->ordinals, RT_BYTES(&entry->ordinal, sizeof(entry->ordinal)));
}

// A terminated source accepts no marker, so the outcome is in its record.
static void stored_outcomes_apply(struct outcomes *self) {
    const struct proto_ml_info *source = managed_ledger_stored(self->feature.topic->log);
    for (size_t i = 0; source->has_terminated && i < source->property_count; i++) {
        struct broker_txn_id id;
        struct open_txn *txn = NULL;
        bool commits;
        if (!broker_txn_outcome_read(&source->properties[i], &id, &commits)) continue;
        HASH_FIND(hh, self->open, &id, sizeof(id), txn);
        if (txn) txn_end(self, txn, commits);
    }
}

// Ends the transactions that another installation has left open, since no marker will follow. Does
// not abort one whose commit may be an unreadable entry.
static void foreign_txns_end(struct outcomes *self) {
    const struct broker_topic *topic = self->feature.topic;
    struct open_txn *txn, *next;
    HASH_ITER (hh, self->open, txn, next) {
        if (!(txn->id.most & BROKER_TXN_FOREIGN)) continue;
        const uint64_t first = *(const uint64_t *)txn->ordinals.data;
        const bool commits = broker_txn_is_restored_commit(
            managed_ledger_stored(topic->log), txn->id,
            broker_position_of(managed_ledger_spans(topic->log), first).ledger);
        if (commits || first > self->unread || topic->topics->skips_lost)
            txn_end(self, txn, commits);
    }
}

static enum broker_dispatch_decision decision_from_known_outcomes(const struct outcomes *self,
                                                                  uint64_t ordinal) {
    if (broker_ordinal_set_has(&self->aborted, ordinal)) return BROKER_DISPATCH_SKIP;
    return broker_ordinal_set_has(&self->committed, ordinal) ? BROKER_DISPATCH_SEND
                                                             : BROKER_DISPATCH_WAIT;
}

static bool has_scanned_whole_log(const struct outcomes *self) {
    return self->scan.next >
           broker_ledger_list_last(managed_ledger_spans(self->feature.topic->log));
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct outcomes *self = rt_container_of(scan, struct outcomes, scan);
    entry_apply(self, entry);
    if (decision_from_known_outcomes(self, self->wanted) != BROKER_DISPATCH_WAIT)
        managed_scan_pause(scan);
}

// If a damaged entry is a marker, its transaction stays without an outcome, and readers wait.
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct outcomes *self = rt_container_of(scan, struct outcomes, scan);
    if (gap.cause == RT_ECORRUPT) {
        self->unread = gap.last;
        self->unread_ns = rt_loop_now(self->feature.topic->loop);
    }
    return gap.cause != RT_EUNSUPPORTED;
}

static bool is_canceled(struct managed_scan *scan) {
    return rt_container_of(scan, struct outcomes, scan)->feature.topic->state != BROKER_TOPIC_READY;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct outcomes *self = rt_container_of(scan, struct outcomes, scan);
    struct broker_topic *topic = self->feature.topic;
    self->is_reading = false;
    if (!is_canceled(scan)) (err ? broker_topic_retry : broker_topic_wake)(topic);
    broker_topic_drop(topic);
}

static const struct managed_scan_calls scan_calls = {
    .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_scanned};

static void scan_reset(struct outcomes *self, uint64_t first) {
    while (self->open) txn_forget(self, self->open);
    self->first = self->scan.next = first;
    self->unread = 0;
}

static bool is_rescan_due(const struct outcomes *self, uint64_t ordinal) {
    const uint64_t age_ns = rt_loop_now(self->feature.topic->loop) - self->unread_ns;
    return ordinal <= self->unread && has_scanned_whole_log(self) &&
           age_ns >= RESCAN_MS * RT_NS_PER_MS;
}

// Returns whether the entry's transaction cannot end because the source was loaded without
// coordinators. This broker's setting is not enough: the source's broker may have coordinators.
static bool source_lacks_coordinators(const struct outcomes *self, uint64_t ordinal) {
    const struct broker_topic *topic = self->feature.topic;
    return !topic->settings.transacts &&
           broker_position_of(managed_ledger_spans(topic->log), ordinal).ledger <=
               ledger_in_source_property(self, SUSPENDED_KEY);
}

enum broker_dispatch_decision broker_txn_shadow_decision(struct broker_topic *topic,
                                                         uint64_t ordinal) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_shadow_outcomes);
    struct outcomes *self = feature ? outcomes_of(feature) : RT_NEW(struct outcomes);
    if (!feature) broker_feature_add(topic, &self->feature, &broker_feature_shadow_outcomes);
    const enum broker_dispatch_decision decision = decision_from_known_outcomes(self, ordinal);
    if (decision != BROKER_DISPATCH_WAIT || self->is_reading || topic->state != BROKER_TOPIC_READY)
        return decision;
    if (ordinal > self->scan.next || is_rescan_due(self, ordinal)) scan_reset(self, ordinal);
    if (ordinal < self->first) {
        const int64_t entry = broker_position_of(managed_ledger_spans(topic->log), ordinal).entry;
        scan_reset(self, ordinal - (uint64_t)(entry < LOOK_BACK ? entry : LOOK_BACK));
    }
    self->wanted = ordinal;
    if (!has_scanned_whole_log(self)) {
        self->is_reading = true;
        broker_topic_hold(topic);
        managed_scan_start(&self->scan, topic->log, self->scan.next, MANAGED_SCAN_END, &scan_calls);
        return BROKER_DISPATCH_WAIT;
    }
    stored_outcomes_apply(self);
    foreign_txns_end(self);
    if (decision_from_known_outcomes(self, ordinal) == BROKER_DISPATCH_WAIT &&
        source_lacks_coordinators(self, ordinal))
        return BROKER_DISPATCH_DEFER;
    broker_topic_retry(topic);  // a new entry wakes the topic, but a change of the record does not
    return decision_from_known_outcomes(self, ordinal);
}

static bool blocked_reason_get(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct outcomes *self = outcomes_of(feature);
    if (!self->open || !has_scanned_whole_log(self) ||
        broker_subscription_reads_uncommitted(subscription))
        return false;
    const uint64_t oldest = *(const uint64_t *)self->open->ordinals.data;
    if (source_lacks_coordinators(self, oldest)) return false;
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_TRANSACTION,
                                          .count = self->scan.next - oldest};
    return true;
}

static void trimmed_ordinals_forget(struct broker_ordinal_set *set, uint64_t last) {
    for (uint64_t at = broker_ordinal_set_next(set, 1); at && at <= last;
         at = broker_ordinal_set_next(set, at))
        (void)broker_ordinal_set_remove(set, at);
}

static void on_periodic_check(struct broker_feature *feature) {
    struct outcomes *self = outcomes_of(feature);
    const uint64_t last = broker_ledger_list_first(managed_ledger_spans(feature->topic->log));
    trimmed_ordinals_forget(&self->committed, last);
    trimmed_ordinals_forget(&self->aborted, last);
}

static void destroy(struct broker_feature *feature) {
    struct outcomes *self = outcomes_of(feature);
    scan_reset(self, 0);
    broker_ordinal_set_clear(&self->committed);
    broker_ordinal_set_clear(&self->aborted);
    rt_free(self);
}

// THE SOURCE

struct release {
    struct managed_op op;
    struct broker_topic *source;
    char ledger[24];
};

// After a failure the shadow topics wait until the next load of the source.
static void on_shadow_release_stored(struct managed_op *op, rt_err err) {
    struct release *self = rt_container_of(op, struct release, op);
    (void)err;
    broker_topic_drop(self->source);
    rt_free(self);
}

void broker_txn_shadows_release(struct broker_topic *source) {
    const struct broker_ledger_list *spans = managed_ledger_spans(source->log);
    const uint64_t last = broker_ledger_list_last(spans);
    int64_t noted;
    if (last <= broker_ledger_list_first(spans)) return;
    const int64_t ledger = broker_position_of(spans, last).ledger;
    if (proto_decimal_read(managed_ledger_property(source->log, SUSPENDED_KEY), &noted) &&
        noted == ledger)
        return;
    struct release *self = RT_NEW(struct release);
    self->source = source;
    snprintf(self->ledger, sizeof(self->ledger), "%" PRId64, ledger);
    broker_topic_hold(source);
    managed_ledger_set_property(source->log, &self->op, RT_BYTES_LITERAL(SUSPENDED_KEY),
                                rt_bytes_of(self->ledger), on_shadow_release_stored);
}

const struct broker_feature_kind broker_feature_shadow_outcomes = {
    .name = "shadow_outcomes",
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .get_blocked_reason = blocked_reason_get,
};
