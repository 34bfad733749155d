#include "broker/features/replication/entry_decision.h"

#include <assert.h>

#include "broker/forms/records.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/replication/markers.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/queue_copies.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/pulsar_form.h"
#include "broker/topic/taken_range.h"

static bool is_expired(const struct broker_replicator *self,
                       const struct broker_entry_facts *facts) {
    uint64_t ttl_ms = self->topic->settings.ttl_s * UINT64_C(1000);
    return ttl_ms && rt_loop_now(self->loop) >= self->taken.grace_ns &&
           facts->publish_ms + ttl_ms < broker_stats_now_ms(self->topic->topics);
}

// Records that the replicator skips an expired message, which it may reach before the topic's
// expiry check does.
static void expiry_record(struct broker_replicator *self, const struct managed_entry *entry) {
    if (!entry->ordinal || broker_position_compare(entry->position, self->confirmed) <= 0) return;
    self->last_expired = entry->ordinal;
    broker_taken_widen(self->cursor, (struct broker_taken){entry->ordinal - 1, entry->ordinal});
}

enum { REPLICATION_MARKER_FIRST = 10, REPLICATION_MARKER_LAST = 13 };

static bool is_foreign_marker(const struct broker_entry_facts *facts) {
    return facts->is_marker &&
           (facts->marker < REPLICATION_MARKER_FIRST || facts->marker > REPLICATION_MARKER_LAST);
}

// Records the position of a message that is left out here but meant for another cluster. `geminga
// region status` looks for such messages in the backlogs of slower replicators.
static void left_out_position_record(const struct broker_replicator *self,
                                     const struct managed_entry *entry,
                                     const struct broker_entry_facts *facts) {
    const struct broker_subscription *at = self->topic->cursors;
    struct rt_bytes schema;
    if (facts->is_marker || facts->is_replicated || !entry->ordinal) return;
    for (; at; at = at->hh.next) {
        const char *cluster = broker_replication_cluster(at);
        if (cluster && replication_entry_is_for(facts->parts.metadata, cluster, &schema))
            return replication_cursor_position_set(self->cursor->cursor, REPLICATION_LEFT_OUT,
                                                   entry->position);
    }
}

static bool is_for_target_cluster(const struct broker_replicator *self,
                                  const struct managed_entry *entry,
                                  const struct broker_entry_facts *facts, struct rt_bytes *schema) {
    if (facts->is_replicated) return false;
    if (replication_entry_is_for(facts->parts.metadata, self->cluster, schema)) return true;
    left_out_position_record(self, entry, facts);
    return false;
}

enum broker_dispatch_decision replication_entry_decision(struct broker_replicator *self,
                                                         const struct managed_entry *entry,
                                                         const struct broker_entry_facts *facts,
                                                         struct rt_bytes *schema) {
    const struct broker_feature_kind *const *kind = self->topic->topics->features;
    enum broker_dispatch_decision decision = BROKER_DISPATCH_SEND;
    if (facts->is_marker && entry->ordinal <= self->passed) return BROKER_DISPATCH_SKIP;
    if (facts->is_marker && !is_foreign_marker(facts) && self->on_marker &&
        replication_entry_is_from(facts->parts.metadata, self->cluster))
        self->on_marker(self, entry, facts);
    bool is_addition = facts->marker == REPLICATION_REPORT || facts->marker == QUEUE_MARKER;
    bool is_understood = is_addition && broker_replicator_has_additions(self);
    if ((is_foreign_marker(facts) && !is_understood) ||
        !is_for_target_cluster(self, entry, facts, schema))
        return BROKER_DISPATCH_SKIP;
    if (is_expired(self, facts)) {
        if (!facts->is_marker) expiry_record(self, entry);
        return BROKER_DISPATCH_SKIP;
    }
    for (; *kind && !decision; kind++) {
        if ((*kind)->filter_entry && (entry->ordinal || (*kind)->filters_compacted))
            decision = (*kind)->filter_entry(self->cursor, entry, facts);
    }
    return decision;
}

// Replaces `copy` by the bytes of `packed`, which it takes over. Returns `copy` if `packed` is
// empty.
static struct rt_slice copy_replace_with_packed(const struct broker_replicator *self,
                                                struct rt_slice copy, struct rt_buf *packed,
                                                struct broker_entry_facts *facts) {
    if (!packed->size) return copy;
    rt_slice_drop(&copy);
    copy = rt_slice_copy(rt_loop_slabs(self->loop), &rt_loop_machine(self->loop)->budget,
                         rt_buf_bytes(packed));
    rt_buf_fini(packed);
    rt_err err = broker_entry_facts(rt_slice_bytes(copy), facts);
    assert(!err);
    return copy;
}

struct rt_slice replication_entry_copy(const struct broker_replicator *self,
                                       const struct managed_entry *entry, bool keeps_form,
                                       struct broker_entry_facts *facts) {
    uint32_t deleted = broker_offsets_count_deleted(self->topic, self->cursor, entry, facts);
    struct rt_buf packed = {0};
    if (facts->needs_conversion && keeps_form) {
        struct broker_form_scratch scratch = {0};
        rt_err err = broker_form_pack_records(&scratch, &facts->parts, deleted, &packed);
        broker_form_scratch_fini(&scratch);
        if (err == RT_ENOTFOUND) return (struct rt_slice){0};
        if (!err)
            return copy_replace_with_packed(self, rt_slice_hold(entry->payload), &packed, facts);
    }
    struct rt_slice copy = broker_pulsar_form_hold(self->topic, entry, BROKER_FOR_STORAGE, facts);
    if (!facts->is_batch || (entry->ordinal && !deleted)) return copy;
    if (broker_entry_pack(rt_slice_bytes(copy), deleted, &packed))
        return copy_replace_with_packed(self, copy, &packed, facts);
    rt_slice_drop(&copy);
    return (struct rt_slice){0};
}

uint64_t replication_entry_date_ms(const struct broker_replicator *self,
                                   const struct managed_entry *entry) {
    if (entry->position.ledger < 0) return 0;
    if (self->doubts_copies) return broker_stats_now_ms(self->topic->topics);
    return managed_ledger_date_of(self->topic->log, entry->position.ledger);
}

void replication_entry_history_add(const struct broker_replicator *self,
                                   struct client_entry *copy) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    struct proto_ml_position gone = broker_position_of(spans, broker_ledger_list_first(spans));
    if (self->is_from_start && !self->has_resumed)
        gone = (struct proto_ml_position){copy->ledger, copy->entry - 1};
    copy->has_history = true;
    copy->confirmed_ledger = self->confirmed.ledger;
    copy->confirmed_entry = self->confirmed.entry;
    copy->gone_ledger = gone.ledger;
    copy->gone_entry = gone.entry;
}
