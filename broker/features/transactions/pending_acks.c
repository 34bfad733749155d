#include "broker/features/transactions/pending_acks.h"

#include <string.h>

#include "broker/features/features.h"
#include "broker/features/transactions/ack_leftovers.h"
#include "broker/features/transactions/ack_trimming.h"
#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/ended_txns.h"
#include "broker/features/transactions/ends.h"
#include "broker/features/transactions/held_acks.h"
#include "broker/features/transactions/stats.h"
#include "broker/names/internal_clients.h"
#include "broker/topic/chunk_mark.h"
#include "broker/topic/events.h"
#include "broker/topic/trimming.h"
#include "runtime/log.h"
#include "runtime/sort.h"

// The acknowledgements of one subscription.
struct pending_acks {
    struct broker_subscription *subscription;  // NULL: it was closed
    UT_hash_handle hh;                         // by subscription
    struct broker_cursor_change *deletion;     // of the subscription; it waits for the log
    struct broker_ack_log log;
    struct broker_held_acks held;
    struct broker_ended_txns ended;
    struct rt_list acks, ends;  // requests that wait for the log
    // Whether the log's records are to be applied. True if the log was found when the topic loaded,
    // and the subscription was not reset since.
    bool is_replaying;
    bool is_discarding;      // after a reset, until it is stored that the records do not count
    struct rt_list flushes;  // struct managed_op that wait for this
    struct rt_timer inquiry;
    struct broker_ack_trimming trimming;
    // Entries were not delivered because of a cumulative acknowledgement.
    bool has_passed;
    bool has_acked_upto;                     // the log has had a cumulative acknowledgement
    uint64_t committed, aborted, commit_ns;  // since the subscription was opened
};

struct pending {
    struct broker_feature feature;
    struct pending_acks *items;  // uthash by subscription
};

// The end of a transaction that is being stored.
struct broker_ack_ending {
    struct managed_record stored;
    struct pending_acks *acks;
    struct broker_acking_txn *txn;
    bool commits;
    uint64_t began_ns;
    struct rt_list ends;  // struct broker_txn_end
};

static struct pending *feature_state_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_pending_acks);
    return feature ? rt_container_of(feature, struct pending, feature) : NULL;
}

static struct pending_acks *subscription_acks_find(const struct pending *self,
                                                   const struct broker_subscription *subscription) {
    struct pending_acks *item = NULL;
    if (self) HASH_FIND(hh, self->items, &subscription, sizeof(subscription), item);
    return item;
}

static const struct broker_ledger_list *ledger_list_of(const struct pending_acks *self) {
    return managed_ledger_spans(self->subscription->topic->log);
}

// REQUESTS TO ACKNOWLEDGE

static void ack_complete(struct rt_task *task) {
    struct broker_txn_ack *ack = rt_container_of(task, struct broker_txn_ack, task);
    rt_arena_fini(&ack->arena);
    ack->done(ack, ack->err);
}

static void ack_reply(struct broker_txn_ack *ack, rt_err err) {
    ack->err = err;
    rt_task_init(&ack->task, ack_complete, "broker.transaction_ack");
    rt_defer(ack->topic->loop, &ack->task);
}

static void ack_refuse(struct broker_txn_ack *ack, enum broker_reason reason, const char *why) {
    ack->refusal = (struct broker_refusal){reason, why};
    ack_reply(ack, RT_EREFUSED);
}

static void on_ack_stored(struct managed_record *stored, rt_err err) {
    struct broker_txn_ack *ack = rt_container_of(stored, struct broker_txn_ack, stored);
    struct broker_topic *topic = ack->topic;
    ack_reply(ack, err);
    broker_topic_drop(topic);
}

// A position whose ledger is not in the topic acknowledges nothing: the ledger was trimmed, or
// belongs to another topic.
static struct broker_ack_request ack_request_from_entry(const struct pending_acks *self,
                                                        const struct broker_acked_entry *entry,
                                                        bool is_cumulative) {
    uint64_t ordinal = is_cumulative ? broker_ordinal_upto(ledger_list_of(self), entry->position)
                                     : broker_ordinal_of(ledger_list_of(self), entry->position);
    if (!broker_ledger_list_find(ledger_list_of(self), entry->position.ledger))
        ordinal = is_cumulative ? broker_ledger_list_first(ledger_list_of(self)) : 0;
    if (is_cumulative && ordinal <= broker_ledger_list_first(ledger_list_of(self)))
        return (struct broker_ack_request){.ordinal = ordinal};
    return (struct broker_ack_request){ordinal, entry->words, entry->word_count, entry->batch_size};
}

static bool acks_hold_for_txn(struct pending_acks *self, const struct broker_txn_id *id,
                              bool is_cumulative, const struct broker_acked_entry *entries,
                              size_t count) {
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    struct broker_ack_request *requests = rt_alloc_zero(count + 1, sizeof(*requests));
    for (size_t i = 0; i < count; i++)
        requests[i] = ack_request_from_entry(self, &entries[i], is_cumulative);
    bool is_held = is_cumulative ? broker_held_acks_add_upto(&self->held, acks, id, requests)
                                 : broker_held_acks_add(&self->held, acks, id, requests, count);
    for (size_t i = 0; i < count && is_held; i++) {
        if (requests[i].ordinal > self->trimming.highest)
            self->trimming.highest = requests[i].ordinal;
    }
    self->has_acked_upto |= is_cumulative;
    self->subscription->txn_changes += is_held;
    rt_free(requests);
    broker_txn_inquiry_arm(self->subscription->topic, &self->inquiry);
    return is_held;
}

// Takes the held entries away from their consumers, which get them again only if the transaction is
// aborted.
static void entries_release_from_consumers(struct pending_acks *self,
                                           const struct broker_txn_ack *ack) {
    struct broker_subscription *subscription = self->subscription;
    for (size_t i = 0; i < ack->count && !ack->is_cumulative; i++) {
        uint64_t ordinal = broker_ordinal_of(ledger_list_of(self), ack->entries[i].position);
        const struct broker_batch_acks *left =
            broker_acks_batch(broker_subscription_acks(subscription), ordinal);
        if (broker_held_acks_cover_entry(&self->held, ordinal, &left))
            broker_subscription_drop_pending(subscription, ordinal);
    }
    broker_subscription_wake(subscription);
}

static void ack_handle(struct pending_acks *self, struct broker_txn_ack *ack) {
    const struct broker_acking_txn *txn = broker_held_acks_find(&self->held, &ack->id);
    const struct broker_ack_record record = {BROKER_ACK_OP_ACK, ack->is_cumulative, ack->id,
                                             ack->entries, ack->count};
    if (broker_ended_txns_has(&self->ended, &ack->id))
        return ack_refuse(ack, BROKER_REASON_NOT_ALLOWED, "The transaction has ended");
    if ((txn && txn->ending) ||
        !acks_hold_for_txn(self, &ack->id, ack->is_cumulative, ack->entries, ack->count))
        return ack_refuse(ack, BROKER_REASON_TXN_CONFLICT,
                          "A message is acknowledged already, or by another transaction");
    entries_release_from_consumers(self, ack);
    rt_err err = broker_ack_log_append(&self->log, &record, &ack->stored, on_ack_stored);
    if (err) return ack_reply(ack, err);
    broker_topic_hold(ack->topic);
}

static void entries_copy(struct broker_txn_ack *ack) {
    ack->entries = rt_arena_zero(&ack->arena, ack->count + 1, sizeof(*ack->entries));
    for (size_t i = 0; i < ack->count; i++) {
        const struct broker_entry_id *id = &ack->ids[i];
        uint64_t *copy = rt_arena_zero(&ack->arena, id->unacked_words + 1, sizeof(*copy));
        if (id->unacked_words) memcpy(copy, id->unacked, id->unacked_words * sizeof(*copy));
        ack->entries[i] = (struct broker_acked_entry){id->position, copy, id->unacked_words,
                                                      id->unacked_words ? id->batch_size : 0};
    }
    ack->ids = NULL;
}

// ENDING TRANSACTIONS

static void txn_drop(struct pending_acks *self, struct broker_acking_txn *txn) {
    if (txn->upto) broker_subscription_wake(self->subscription);  // see is_dispatch_paused
    broker_held_acks_drop(&self->held, txn);
    self->subscription->txn_changes++;
}

static void txn_acks_commit(struct pending_acks *self, const struct broker_acking_txn *txn) {
    struct broker_subscription *subscription = self->subscription;
    const struct broker_held_ack *ack = txn->acks;
    for (; ack; ack = ack->next) {
        if (broker_subscription_ack(subscription, ack->ordinal, ack->words, ack->word_count))
            BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, ack->ordinal, ack->ordinal,
                            .subscription = subscription, .text = "in a transaction");
    }
    if (!txn->upto) return;
    uint64_t first = broker_subscription_acks(subscription)->done + 1;
    broker_subscription_ack_upto(subscription, txn->upto->ordinal, txn->upto->words,
                                 txn->upto->word_count);
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, first,
                    broker_subscription_acks(subscription)->done, .subscription = subscription,
                    .text = "in a transaction");
}

// Redelivers the entries that no other transaction holds. After a cumulative acknowledgement the
// client requests redelivery itself. The broker rewinds only for a later consumer that never got
// the entries.
static void txn_drop_and_redeliver(struct pending_acks *self, struct broker_acking_txn *txn) {
    struct broker_subscription *subscription = self->subscription;
    size_t count = 0;
    for (const struct broker_held_ack *ack = txn->acks; ack; ack = ack->next) count++;
    uint64_t *ordinals = rt_alloc_zero(count + 1, sizeof(*ordinals));
    bool rewinds = txn->upto && self->has_passed && subscription->active;
    count = 0;
    for (const struct broker_held_ack *ack = txn->acks; ack; ack = ack->next)
        ordinals[count++] = ack->ordinal;
    txn_drop(self, txn);
    // Each batch is returned once, since redeliveries are counted.
    count = rt_sort_unique(ordinals, count, sizeof(*ordinals), rt_order_u64);
    for (size_t i = 0; i < count; i++)
        broker_subscription_return_withheld(subscription, ordinals[i]);
    rt_free(ordinals);
    if (rewinds) broker_consumer_redeliver(subscription->active, NULL, 0);
    if (rewinds) self->has_passed = false;
}

static void forgotten_txn_abort(struct pending_acks *self);

static void on_txn_end_stored(struct managed_record *stored, rt_err err) {
    struct broker_ack_ending *ending = rt_container_of(stored, struct broker_ack_ending, stored);
    struct pending_acks *self = ending->acks;
    struct broker_topic *topic = self->log.topic;
    if (!err) self->trimming.logged = stored->ordinal;
    ending->txn->ending = NULL;
    if (!err && self->subscription) {
        if (ending->commits) txn_acks_commit(self, ending->txn);
        if (ending->commits)
            txn_drop(self, ending->txn);
        else
            txn_drop_and_redeliver(self, ending->txn);
        self->committed += ending->commits;
        self->aborted += !ending->commits;
        if (ending->commits) self->commit_ns += rt_loop_now(topic->loop) - ending->began_ns;
        broker_ack_trimming_update(&self->trimming, self->subscription->cursor);
        forgotten_txn_abort(self);
    }
    broker_txn_ends_answer(topic, &ending->ends, err);
    rt_free(ending);
    broker_topic_drop(topic);
}

// `end` may be NULL.
static void txn_end(struct pending_acks *self, struct broker_acking_txn *txn, bool commits,
                    struct broker_txn_end *end) {
    struct broker_topic *topic = self->subscription->topic;
    const struct broker_ack_record record = {.op = commits ? BROKER_ACK_OP_COMMIT
                                                           : BROKER_ACK_OP_ABORT,
                                             .is_cumulative = txn->upto != NULL,
                                             .id = txn->id};
    struct broker_ack_ending *ending = RT_NEW(struct broker_ack_ending);
    ending->acks = self;
    ending->txn = txn;
    ending->commits = commits;
    ending->began_ns = rt_loop_now(topic->loop);
    rt_list_init(&ending->ends);
    rt_err err = broker_ack_log_append(&self->log, &record, &ending->stored, on_txn_end_stored);
    if (err) {
        rt_free(ending);
        if (end) broker_txn_end_answer(topic, end, err);
        return;
    }
    txn->ending = ending;
    if (end) rt_list_push_back(&ending->ends, &end->link);
    broker_topic_hold(topic);
}

// Aborts the oldest transaction if its coordinator has forgotten it.
static void forgotten_txn_abort(struct pending_acks *self) {
    struct broker_acking_txn *oldest = self->held.txns;
    if (!oldest || oldest->ending || !broker_txn_is_over(self->ended.watermarks, &oldest->id))
        return;
    rt_log_warn("broker",
                "aborts the acknowledgements of a transaction that its coordinator has forgotten "
                "topic=%s subscription=%s txn=(%llu,%llu)",
                self->subscription->topic->full, self->subscription->name,
                (unsigned long long)oldest->id.most, (unsigned long long)oldest->id.least);
    txn_end(self, oldest, false, NULL);
}

// Ends a transaction that the subscription does not know. A new owner of the topic may know it, and
// only a fenced write would reveal that owner. So a commit writes a marker to the topic.
static void unknown_txn_end(struct broker_topic *topic, struct broker_txn_end *end) {
    if (end->commits) return broker_txn_end_on_topic(topic, end);
    broker_txn_end_answer(topic, end, RT_OK);
}

static void end_request_handle(struct pending_acks *self, struct broker_txn_end *end) {
    struct broker_acking_txn *txn = broker_held_acks_find(&self->held, &end->id);
    broker_ended_txns_add(&self->ended, &end->id, end->low_watermark);
    if (txn && txn->ending)
        rt_list_push_back(&txn->ending->ends, &end->link);
    else if (txn)
        txn_end(self, txn, end->commits, end);
    else
        unknown_txn_end(self->subscription->topic, end);
    forgotten_txn_abort(self);
}

static void inquiry_fire(struct rt_timer *timer) {
    struct pending_acks *self = rt_container_of(timer, struct pending_acks, inquiry);
    const struct broker_subscription *subscription = self->subscription;
    struct broker_acking_txn *txn = self->held.txns;
    for (unsigned i = 0; txn && i < BROKER_TXN_INQUIRIES_MAX; i++, txn = txn->hh.next) {
        if (!txn->ending && !self->is_replaying)
            broker_txn_inquire_if_due(subscription->topic, subscription->name, &txn->id, &txn->age);
    }
    if (self->held.txns) broker_txn_inquiry_arm(subscription->topic, timer);
}

// RESETS

static void flush_fail(struct rt_task *task) {
    struct managed_op *op = rt_container_of(task, struct managed_op, finish);
    op->done(op, op->err);
}

static void on_ack_records_discarded(struct broker_ack_trimming *trimming, rt_err err) {
    struct pending_acks *self = rt_container_of(trimming, struct pending_acks, trimming);
    struct rt_list *node;
    self->is_discarding = false;
    while ((node = rt_list_pop_front(&self->flushes))) {
        struct managed_op *op = rt_container_of(node, struct managed_op, link);
        if (!err) {
            managed_cursor_flush(self->subscription->cursor, op, op->done);
            continue;
        }
        op->err = err;
        rt_task_init(&op->finish, flush_fail, "broker.ack_log_flush");
        rt_defer(self->log.topic->loop, &op->finish);
    }
}

void broker_txn_cursor_flush(const struct broker_subscription *subscription, struct managed_op *op,
                             managed_op_done_fn *done) {
    struct pending_acks *self =
        subscription_acks_find(feature_state_of(subscription->topic), subscription);
    if (!self || !self->is_discarding) return managed_cursor_flush(subscription->cursor, op, done);
    *op = (struct managed_op){.done = done};
    rt_list_push_back(&self->flushes, &op->link);
}

// LIFE

// Applies a record during the replay of the log, without appending a new one.
static void on_ack_record_replayed(struct broker_ack_log *log,
                                   const struct broker_ack_record *record) {
    struct pending_acks *self = rt_container_of(log, struct pending_acks, log);
    struct broker_acking_txn *txn = broker_held_acks_find(&self->held, &record->id);
    if (!self->subscription || !self->is_replaying) return;
    // Ignores conflicts: Apache's brokers also log refused acknowledgements, and the replay refuses
    // them again.
    for (size_t i = 0; i < record->count && record->op == BROKER_ACK_OP_ACK; i++)
        (void)acks_hold_for_txn(self, &record->id, record->is_cumulative, &record->entries[i], 1);
    if (record->op != BROKER_ACK_OP_ACK) broker_ended_txns_add(&self->ended, &record->id, -1);
    if (record->op == BROKER_ACK_OP_ACK || !txn) return;
    if (record->op == BROKER_ACK_OP_COMMIT) txn_acks_commit(self, txn);
    txn_drop(self, txn);
}

static void on_ack_log_opened(struct broker_ack_log *log) {
    struct pending_acks *self = rt_container_of(log, struct pending_acks, log);
    struct rt_list acks, ends;
    if (!self->is_replaying && log->state == BROKER_ACK_LOG_READY)
        broker_ack_trimming_discard_all(&self->trimming, self->subscription->cursor);
    if (log->state == BROKER_ACK_LOG_NONE) on_ack_records_discarded(&self->trimming, RT_OK);
    self->is_replaying = false;
    rt_list_init(&acks);
    rt_list_init(&ends);
    rt_list_splice(&acks, &self->acks);
    rt_list_splice(&ends, &self->ends);
    while (!rt_list_is_empty(&acks))
        ack_handle(self, rt_container_of(rt_list_pop_front(&acks), struct broker_txn_ack, link));
    while (!rt_list_is_empty(&ends))
        end_request_handle(self,
                           rt_container_of(rt_list_pop_front(&ends), struct broker_txn_end, link));
    broker_subscription_wake(self->subscription);
}

static void acks_free(struct broker_ack_trimming *trimming) {
    struct pending_acks *self = rt_container_of(trimming, struct pending_acks, trimming);
    struct broker_topic *topic = self->log.topic;
    broker_held_acks_fini(&self->held);
    broker_ended_txns_fini(&self->ended);
    rt_free(self);
    broker_topic_drop(topic);
}

static void on_ack_log_closed(struct broker_ack_log *log) {
    struct pending_acks *self = rt_container_of(log, struct pending_acks, log);
    if (self->deletion) broker_cursor_drop(self->deletion);
    broker_ack_trimming_end(&self->trimming, acks_free);
}

static struct pending_acks *acks_get_or_create(struct broker_subscription *subscription) {
    static const struct broker_ack_log_events events = {on_ack_record_replayed, on_ack_log_opened,
                                                        on_ack_log_closed, NULL};
    struct broker_topic *topic = subscription->topic;
    struct pending *feature = feature_state_of(topic);
    struct pending_acks *self = subscription_acks_find(feature, subscription);
    if (self) return self;
    if (!feature) {
        feature = RT_NEW(struct pending);
        broker_feature_add(topic, &feature->feature, &broker_feature_pending_acks);
    }
    self = RT_NEW(struct pending_acks);
    self->subscription = subscription;
    rt_list_init(&self->acks);
    rt_list_init(&self->ends);
    rt_list_init(&self->flushes);
    rt_timer_init(&self->inquiry, topic->loop, inquiry_fire, "broker.txn_inquiry");
    broker_ack_log_init(&self->log, topic, subscription->name, &events);
    self->trimming.discarded = on_ack_records_discarded;
    self->trimming.log = &self->log;
    // NOLINTNEXTLINE(bugprone-multi-level-implicit-pointer-conversion): the key is a pointer
    HASH_ADD(hh, feature->items, subscription, sizeof(subscription), self);
    return self;
}

void broker_txn_ack(struct broker_subscription *subscription, struct broker_txn_ack *ack) {
    ack->topic = subscription->topic;
    ack->arena = (struct rt_arena){0};
    if (!ack->topic->settings.transacts || !subscription->cursor)
        return ack_refuse(ack, BROKER_REASON_NOT_ALLOWED,
                          "Transactions are not possible on this subscription");
    if (ack->is_cumulative && ack->count != 1)
        return ack_refuse(ack, BROKER_REASON_NOT_ALLOWED,
                          "A cumulative acknowledgement names one message");
    // Ignored, as in Pulsar.
    if (ack->is_cumulative && broker_subscription_is_shared(subscription))
        return ack_reply(ack, RT_OK);
    struct pending_acks *self = acks_get_or_create(subscription);
    entries_copy(ack);
    if (self->log.state == BROKER_ACK_LOG_READY) return ack_handle(self, ack);
    rt_list_push_back(&self->acks, &ack->link);
    broker_ack_log_open(&self->log, true);
}

void broker_txn_end_on_subscription(struct broker_topic *topic, struct rt_bytes subscription,
                                    struct broker_txn_end *end) {
    struct broker_subscription *found = broker_topic_subscription(topic, subscription);
    if (topic->state != BROKER_TOPIC_READY) return broker_txn_end_answer(topic, end, RT_EAGAIN);
    if (!found || !found->cursor || !topic->settings.transacts) return unknown_txn_end(topic, end);
    struct pending_acks *self = acks_get_or_create(found);
    if (self->log.state != BROKER_ACK_LOG_READY && self->log.state != BROKER_ACK_LOG_NONE)
        return rt_list_push_back(&self->ends, &end->link);
    end_request_handle(self, end);
}

// STATISTICS

static struct pending_acks *acks_of(const struct broker_subscription *subscription) {
    return subscription_acks_find(feature_state_of(subscription->topic), subscription);
}

void broker_txn_ack_stats(const struct broker_subscription *subscription,
                          struct broker_ack_stats *stats) {
    const struct pending_acks *self = acks_of(subscription);
    *stats = (struct broker_ack_stats){.state = "None"};
    if (!self || self->log.state == BROKER_ACK_LOG_NONE) return;
    stats->state = self->log.state == BROKER_ACK_LOG_READY ? "Ready" : "Initializing";
    stats->open = HASH_COUNT(self->held.txns);
    stats->committed = self->committed;
    stats->aborted = self->aborted;
    stats->commit_ms = self->commit_ns / RT_NS_PER_MS;
    stats->replay_began_ms = self->log.recovered_from_ms;
    stats->replayed_ms = self->log.recovered_ms;
    stats->watermarks = self->ended.watermarks;
}

const struct managed_ledger *broker_txn_ack_ledger(const struct broker_subscription *subscription) {
    const struct pending_acks *self = acks_of(subscription);
    return self && self->log.state == BROKER_ACK_LOG_READY ? self->log.log : NULL;
}

bool broker_txn_is_on_subscription(const struct broker_subscription *subscription,
                                   const struct broker_txn_id *id, struct proto_ml_position *upto) {
    const struct pending_acks *self = acks_of(subscription);
    const struct broker_acking_txn *txn = self ? broker_held_acks_find(&self->held, id) : NULL;
    *upto = (struct proto_ml_position){-1, -1};
    if (txn && txn->upto) *upto = broker_position_of(ledger_list_of(self), txn->upto->ordinal);
    return txn != NULL;
}

bool broker_txn_holds_entry(const struct broker_subscription *subscription, uint64_t ordinal,
                            int64_t index) {
    struct pending_acks *self = acks_of(subscription);
    const struct broker_batch_acks *stored =
        broker_acks_batch(broker_subscription_acks(subscription), ordinal);
    const struct broker_batch_acks *left = stored;
    if (!self) return false;
    if (broker_held_acks_cover_entry(&self->held, ordinal, &left)) return true;
    if (left == stored || index < 0 || (uint64_t)index / 64 >= left->word_count)
        return left != stored;
    return !(left->words[index / 64] >> index % 64 & 1);
}

void broker_txn_held_collect(const struct broker_subscription *subscription,
                             struct broker_ordinal_set *set) {
    const struct pending_acks *self = acks_of(subscription);
    if (!self) return;
    for (const struct broker_held_entry *at = self->held.entries; at; at = at->hh.next)
        (void)broker_ordinal_set_add(set, at->ordinal);
    const uint64_t upto = self->held.cumulative ? self->held.cumulative->upto->ordinal : 0;
    for (uint64_t at = broker_subscription_acks(subscription)->done + 1; at <= upto; at++)
        (void)broker_ordinal_set_add(set, at);
}

// THE FEATURE

static bool may_have_log(const struct broker_topic *topic, struct rt_bytes subscription) {
    return topic->settings.transacts && !broker_topic_is_system(topic) &&
           !rt_bytes_equal(subscription, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR)) &&
           !broker_subscription_is_reserved(topic->topics, subscription);
}

static void before_cursor_create(struct broker_topic *topic, struct rt_bytes subscription,
                                 struct broker_cursor_change *change) {
    if (may_have_log(topic, subscription)) broker_ack_leftover_remove(topic, subscription, change);
}

// Loading waits until it is known whether the subscription has a log.
struct search {
    struct broker_ack_log_search base;
    struct broker_topic *topic;
    struct rt_buf name;  // of the subscription, which may be closed during the search
};

static void on_ack_log_search_done(struct broker_ack_log_search *base, rt_err err) {
    struct search *search = rt_container_of(base, struct search, base);
    struct broker_topic *topic = search->topic;
    struct broker_subscription *subscription =
        broker_topic_subscription(topic, rt_bytes_of(base->subscription));
    if ((err || base->exists) && subscription && subscription->cursor) {
        struct pending_acks *self = acks_get_or_create(subscription);
        self->is_replaying = true;
        broker_ack_log_open(&self->log, false);
    }
    rt_buf_fini(&search->name);
    rt_free(search);
    broker_topic_drop(topic);
}

static void on_subscription_open(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    if (topic->state != BROKER_TOPIC_LOADING ||
        !may_have_log(topic, rt_bytes_of(subscription->name)))
        return;
    struct search *search = RT_NEW(struct search);
    search->topic = topic;
    rt_buf_append(&search->name, RT_BYTES(subscription->name, strlen(subscription->name) + 1));
    search->base = (struct broker_ack_log_search){.topic = topic,
                                                  .subscription = (const char *)search->name.data,
                                                  .done = on_ack_log_search_done};
    broker_topic_hold(topic);
    broker_ack_log_search(&search->base);
}

// Discards the log, since earlier commits would acknowledge entries that are to be delivered again.
static void on_cursor_reset(struct broker_subscription *subscription) {
    struct pending_acks *self =
        subscription_acks_find(feature_state_of(subscription->topic), subscription);
    if (!self || self->log.state == BROKER_ACK_LOG_NONE) return;
    self->is_replaying = false;
    self->is_discarding = true;
    if (self->log.state == BROKER_ACK_LOG_READY)
        broker_ack_trimming_discard_all(&self->trimming, subscription->cursor);
}

static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct broker_topic *topic = subscription->topic;
    struct pending *feature = feature_state_of(topic);
    struct pending_acks *self = subscription_acks_find(feature, subscription);
    if (!self) return;
    HASH_DEL(feature->items, self);
    self->subscription = NULL;
    rt_timer_cancel(&self->inquiry);
    on_ack_records_discarded(&self->trimming, RT_ECLOSED);
    if (deletes) self->deletion = broker_cursor_hold(subscription);
    broker_topic_hold(topic);
    while (!rt_list_is_empty(&self->acks))
        ack_reply(rt_container_of(rt_list_pop_front(&self->acks), struct broker_txn_ack, link),
                  RT_EAGAIN);
    broker_txn_ends_answer(topic, &self->ends, RT_EAGAIN);
    broker_ack_log_close(&self->log, deletes);
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct pending, feature));
}

// Limits trimming, since the next owner can replay a cumulative acknowledgement only if its ledger
// still exists.
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    const struct pending_acks *self = rt_container_of(feature, struct pending, feature)->items;
    while (self && !self->is_replaying && !self->has_acked_upto) self = self->hh.next;
    uint64_t last = self ? broker_topic_trimmable(feature->topic) : *consumed;
    if (last < *consumed) *consumed = last;
    return true;
}

// On a topic with chunks, dispatch does not pass the entries of a cumulative acknowledgement before
// its transaction ends. The consumer would get the end of a message without its first chunks, and
// its next cumulative acknowledgement would cover the message.
static bool is_dispatch_paused(const struct broker_feature *feature,
                               const struct broker_subscription *subscription) {
    const struct pending_acks *self = subscription_acks_find(
        rt_container_of(feature, const struct pending, feature), subscription);
    if (!self || self->is_replaying) return self != NULL;
    return self->held.cumulative &&
           broker_subscription_first_new(subscription) <= self->held.cumulative->upto->ordinal &&
           broker_topic_has_chunks(feature->topic);
}

static bool is_entry_held_by_txn(struct broker_feature *feature,
                                 const struct broker_subscription *subscription, uint64_t ordinal,
                                 const struct broker_batch_acks **left) {
    struct pending_acks *self =
        subscription_acks_find(rt_container_of(feature, struct pending, feature), subscription);
    if (!self || !self->held.txns || !broker_held_acks_cover_entry(&self->held, ordinal, left))
        return false;
    self->has_passed |= self->held.cumulative != NULL;
    return true;
}

const struct broker_feature_kind broker_feature_pending_acks = {
    .name = "pending_acks",
    .before_cursor_create = before_cursor_create,
    .on_subscription_open = on_subscription_open,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = on_cursor_reset,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .is_dispatch_paused = is_dispatch_paused,
    .is_entry_withheld = is_entry_held_by_txn,
};
