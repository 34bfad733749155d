// Ends transactions on a topic: appends a marker that says whether the transaction was committed.
#include <inttypes.h>
#include <stdio.h>

#include "broker/names/state_topics.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/ends.h"
#include "broker/features/transactions/marker.h"
#include "broker/features/transactions/restored_commits.h"
#include "broker/storage/log/managed_proof.h"
#include "broker/storage/log/thinning.h"
#include "runtime/log.h"

struct broker_txn_marker {
    struct managed_add add;
    struct managed_op op;  // on a terminated or shadow topic
    char key[80];
    struct broker_txn_buffer *buffer;
    struct broker_txn *txn;
    int64_t end_offset;  // -1: the topic has no offsets
    bool commits;
    struct rt_list ends;  // struct broker_txn_end
};

static struct broker_txn_end *end_request_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_txn_end, link);
}

// MARKERS

static void forgotten_txn_abort(struct broker_txn_buffer *self);

static void marker_complete(struct broker_txn_marker *marker, uint64_t ordinal, rt_err err) {
    struct broker_txn_buffer *self = marker->buffer;
    struct broker_topic *topic = self->feature.topic;
    bool commits = marker->commits;
    marker->txn->marker = NULL;
    if (!err) {
        if (marker->txn->first) managed_ledger_link_chunks(topic->log, marker->txn->first, ordinal);
        broker_txn_record_end(self, marker->txn, marker->commits, ordinal);
        broker_txn_buffer_update(self);
        broker_topic_wake(topic);
    }
    broker_txn_ends_answer(topic, &marker->ends, err);
    if (!err) broker_txn_maybe_forget(self, marker->txn);
    rt_free(marker);
    if (!err) {
        self->changes++;
        self->committed += commits;
        self->aborted += !commits;
        forgotten_txn_abort(self);
        self->advance(self);
    }
    broker_topic_drop(topic);
}

static void on_marker_appended(struct managed_add *add, rt_err err) {
    struct broker_txn_marker *marker = rt_container_of(add, struct broker_txn_marker, add);
    if (!err)
        broker_offsets_marker_stored(marker->buffer->feature.topic, marker->end_offset,
                                     add->ordinal);
    marker_complete(marker, add->ordinal, err);
}

// A TERMINATED TOPIC accepts no marker, so the outcome is stored in its record.

static void on_record_stored(struct managed_op *op, rt_err err) {
    struct broker_txn_marker *marker = rt_container_of(op, struct broker_txn_marker, op);
    const struct broker_topic *topic = marker->buffer->feature.topic;
    marker_complete(marker, broker_ledger_list_last(managed_ledger_spans(topic->log)), err);
}

static void outcome_store(struct broker_txn_marker *marker) {
    struct managed_ledger *log = marker->buffer->feature.topic->log;
    snprintf(marker->key, sizeof(marker->key), "%s%" PRIu64 ":%" PRIu64, BROKER_TXN_OUTCOME_KEY,
             marker->txn->id.most, marker->txn->id.least);
    managed_ledger_set_property(
        log, &marker->op, rt_bytes_of(marker->key),
        marker->commits ? RT_BYTES_LITERAL("commit") : RT_BYTES_LITERAL("abort"), on_record_stored);
}

// Checks that this broker still owns a terminated or shadow topic: rewrites its record unchanged,
// which fails for a former owner. The transaction has no messages, so there is no outcome to store.
static void ownership_check(struct broker_txn_marker *marker) {
    managed_ledger_rewrite(marker->buffer->feature.topic->log, &marker->op, on_record_stored);
}

static rt_err marker_store(struct broker_txn_marker *marker) {
    struct broker_topic *topic = marker->buffer->feature.topic;
    const struct broker_txn *txn = marker->txn;
    struct rt_buf bytes = {0};
    if (!txn->first && !txn->sends && !broker_txn_outcome_unknown_from(marker->buffer, &txn->id) &&
        (managed_ledger_is_shadow(topic->log) || managed_ledger_is_terminated(topic->log))) {
        ownership_check(marker);
        return RT_OK;
    }
    broker_txn_marker_encode(&txn->id, marker->commits, broker_stats_now_ms(topic->topics), &bytes);
    marker->end_offset = broker_offsets_stamp_marker(topic, &bytes);
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(topic->loop), NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    rt_err err = managed_ledger_append(topic->log, &marker->add, entry, on_marker_appended);
    rt_slice_drop(&entry);
    if (err != RT_ECLOSED || !managed_ledger_is_terminated(topic->log)) return err;
    outcome_store(marker);
    return RT_OK;
}

static bool is_restored_commit(const struct managed_ledger *log, const struct broker_txn *txn) {
    return (txn->id.most & BROKER_TXN_FOREIGN) && txn->first &&
           broker_txn_is_restored_commit(
               managed_ledger_info(log), txn->id,
               broker_position_of(managed_ledger_spans(log), txn->first).ledger);
}

// `end` may be NULL. For a restored commit `commits` is false, since no coordinator knows it; it is
// committed anyway.
static void marker_append(struct broker_txn_buffer *self, struct broker_txn *txn, bool commits,
                          struct broker_txn_end *end) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_txn_marker *marker = txn->marker = RT_NEW(struct broker_txn_marker);
    marker->buffer = self;
    marker->txn = txn;
    marker->commits = commits || is_restored_commit(topic->log, txn);
    rt_list_init(&marker->ends);
    rt_err err = marker_store(marker);
    if (!err && end) rt_list_push_back(&marker->ends, &end->link);
    if (!err) return broker_topic_hold(topic);
    txn->marker = NULL;
    rt_free(marker);
    broker_txn_maybe_forget(self, txn);
    if (end) broker_txn_end_answer(topic, end, err);
}

// Aborts the oldest open transaction if its coordinator has forgotten it. The request to end it was
// lost, and it would block all later messages.
static void forgotten_txn_abort(struct broker_txn_buffer *self) {
    if (rt_list_is_empty(&self->open) || self->is_closing) return;
    struct broker_txn *oldest = rt_container_of(self->open.next, struct broker_txn, link);
    if (oldest->marker || !broker_txn_is_over(self->watermarks, &oldest->id)) return;
    if (oldest->first < self->damaged) return;  // that entry may have been its commit
    rt_log_warn("broker",
                "aborts a transaction that its coordinator has forgotten topic=%s txn=(%llu,%llu)",
                self->feature.topic->full, (unsigned long long)oldest->id.most,
                (unsigned long long)oldest->id.least);
    marker_append(self, oldest, false, NULL);
}

// REQUESTS

// A commit gets a marker even if this broker has seen no messages of it. A new owner of the topic
// may have some, and only a fenced write would reveal that owner.
static bool needs_marker(const struct broker_txn_buffer *self, const struct broker_txn *txn,
                         bool commits) {
    if (broker_txn_outcome_unknown_from(self, &txn->id)) return true;
    if (txn->state != BROKER_TXN_OPEN) return false;
    if (txn->first || txn->sends) return true;
    return commits && !broker_name_is_own_log(&self->feature.topic->name);
}

static void end_request_handle(struct broker_txn_buffer *self, struct broker_txn_end *end) {
    struct broker_txn *txn = broker_txn_get_or_add(self, &end->id);
    if (end->low_watermark >= 0)
        broker_txn_watermark_raise(&self->watermarks, end->id.most, end->low_watermark);
    if (txn->marker) return rt_list_push_back(&txn->marker->ends, &end->link);
    if (needs_marker(self, txn, end->commits)) {
        marker_append(self, txn, end->commits, end);
    } else {
        // Refuses messages that arrive after the end.
        if (txn->state == BROKER_TXN_OPEN) txn->state = BROKER_TXN_COMMITTED;
        broker_txn_maybe_forget(self, txn);
        broker_txn_end_answer(self->feature.topic, end, RT_OK);
    }
    forgotten_txn_abort(self);
}

void broker_txn_buffer_end(struct broker_txn_buffer *self, struct broker_txn_end *end) {
    bool is_first = self->next && !self->known_from;  // replay
    if (is_first || !self->is_known) return rt_list_push_back(&self->waiting, &end->link);
    end_request_handle(self, end);
}

void broker_txn_ends_resume(struct broker_txn_buffer *self) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &self->waiting);
    while (!rt_list_is_empty(&waiting))
        end_request_handle(self, end_request_of(rt_list_pop_front(&waiting)));
}

void broker_txn_ends_fail(struct broker_txn_buffer *self) {
    broker_txn_ends_answer(self->feature.topic, &self->waiting, RT_EAGAIN);
}
