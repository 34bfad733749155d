// The subscription is looked up again after each wait, because it may have been deleted meanwhile.
#include "broker/service/leases/acts.h"

#include <stdio.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/service/leases/lag.h"
#include "broker/service/offsets/small_log.h"
#include "broker/service/offsets/topic_access.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/limits.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/mirror.h"

// An operation on durable leases checks every READ_POLL_MS, at most STEPS_MAX times, whether the
// backlog has been read.
enum { STEPS_MAX = 400 };
// Polled because a queue wakes its waiters for free messages, not when its reading has reached an
// offset or the end.
enum { READ_POLL_MS = 5 };

static struct broker_subscription *subscription_find(const struct lease_act *self) {
    return broker_topic_subscription(self->wait.topic, self->order.subscription);
}

static const struct broker_ledger_list *ledger_list_of(const struct lease_act *self) {
    return managed_ledger_spans(self->wait.topic->log);
}

static struct lease_act *act_of_query(struct broker_offset_query *query) {
    return rt_container_of(query, struct lease_act, query);
}

static void offsets_query(struct lease_act *self, struct broker_offset_request query,
                          void (*done)(struct broker_offset_query *query, rt_err err)) {
    query.reads_uncommitted = true;
    self->query = (struct broker_offset_query){.query = query, .done = done};
    broker_offsets_query(self->wait.topic, &self->query);
}

static struct broker_offset_request offset_request_after_ordinal(const struct lease_act *self,
                                                                 uint64_t ordinal) {
    return (struct broker_offset_request){.subject = BROKER_OFFSET_BEHIND_POSITION,
                                          .position =
                                              broker_position_of(ledger_list_of(self), ordinal)};
}

// THE END

static void act_refuse(struct lease_act *self, enum broker_reason reason, const char *why) {
    snprintf(self->why.text, sizeof(self->why.text), "%s", why);
    self->refusal = (struct broker_refusal){reason, self->why.text};
    self->done(self);
}

static void act_end(struct lease_act *self, rt_err err) {
    if (!err) return self->done(self);
    act_refuse(self, BROKER_REASON_NOT_READY, rt_err_text(err));
}

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    act_end(rt_container_of(op, struct lease_act, flush), err);
}

// OTHER CLUSTERS

static void replicated_share_group_mark(struct broker_subscription *subscription) {
    static const int64_t yes = 1;
    int64_t start = 0;
    if (!subscription->topic->settings.replicates) return;
    managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, &yes);
    replication_group_flag(
        subscription, REPLICATION_GROUP_READS_COMPACTED,
        managed_cursor_number(subscription->cursor, LEASE_COMPACTED_OFFSET, &start));
}

// LEASES

static void lag_update(struct lease_act *self, const struct lease_queue *queue) {
    if (!self->order.terms.is_durable) return;
    self->lag = lease_table_may_lease(&queue->table) ? (int64_t)queue->table.counts[LEASE_FREE] : 0;
}

static void on_waiter_woken(struct lease_waiter *waiter, bool is_closed) {
    struct lease_act *self = rt_container_of(waiter, struct lease_act, waiter);
    rt_timer_cancel(&self->timer);
    if (!is_closed) lag_update(self, self->queue);
    act_end(self, is_closed ? RT_ECLOSED : RT_OK);
}

static void on_wait_ended(struct rt_timer *timer) {
    struct lease_act *self = rt_container_of(timer, struct lease_act, timer);
    if (!lease_queue_is_drained(self->queue) && !self->queue->table.counts[LEASE_FREE] &&
        self->steps++ < STEPS_MAX)
        return rt_timer_after(timer, READ_POLL_MS * RT_NS_PER_MS);
    rt_list_remove(&self->waiter.link);
    on_waiter_woken(&self->waiter, false);
}

static void messages_await(struct lease_act *self, struct broker_subscription *subscription) {
    struct broker_refusal refusal;
    struct lease_queue *queue = lease_queue_open(self->service, subscription, &refusal);
    if (!queue) return act_refuse(self, refusal.reason, refusal.why);
    lease_queue_prepare(queue, &self->order.terms, (uint64_t)self->order.appetite.messages);
    self->queue = queue;
    if (self->order.terms.is_durable && !self->is_canceled)
        rt_timer_after(&self->timer, self->order.wait_ms * RT_NS_PER_MS);
    if (self->is_canceled)
        self->done(self);
    else
        rt_list_push_back(&queue->waiters, &self->waiter.link);
    lease_queue_advance(queue);
}

static void on_admission_stored(struct managed_op *op, rt_err err) {
    struct lease_act *self = rt_container_of(op, struct lease_act, flush);
    const struct broker_subscription *subscription = err ? NULL : subscription_find(self);
    struct lease_queue *queue = subscription ? lease_queue_of(subscription) : NULL;
    if (queue && lease_stored_since(subscription->cursor) == self->flushed_since)
        queue->is_admission_stored = true;
    broker_topic_drop(self->wait.topic);
    act_end(self, err);
}

static void messages_lease(struct lease_act *self, struct lease_queue *queue) {
    if (!queue || self->is_canceled) return self->done(self);
    const struct lease_taking taking = {self->order.holder, rt_loop_now(self->service->loop),
                                        &self->order.appetite, &self->runs, &self->batches};
    if (lease_selector_prepare(&queue->selector, &self->order.filter, &self->why))
        return act_refuse(self, BROKER_REASON_NOT_ALLOWED, "The filter is invalid");
    const bool is_durable = self->order.terms.is_durable;
    uint64_t wanted = is_durable ? (uint64_t)self->order.appetite.messages : 0;
    lease_queue_prepare(queue, &self->order.terms, wanted > queue->wanted ? wanted : queue->wanted);
    if (is_durable)
        lease_table_take_singles(&queue->table, &taking, lease_selector_passes, &queue->selector);
    else
        lease_table_take(&queue->table, &taking);
    struct broker_subscription *subscription = queue->consumer.subscription;
    const bool lends = is_durable && self->runs.size;
    if (lends && lease_stored_admit(subscription->cursor, self->order.holder))
        queue->is_admission_stored = false;
    const bool stores = lends && !queue->is_admission_stored;
    lease_queue_advance(queue);
    lag_update(self, queue);
    if (!stores) return self->done(self);
    self->flushed_since = lease_stored_since(subscription->cursor);
    broker_topic_hold(self->wait.topic);
    broker_txn_cursor_flush(subscription, &self->flush, on_admission_stored);
}

static void settlement_store(struct lease_act *self, struct lease_queue *queue) {
    lease_queue_advance(queue);
    replicated_share_group_mark(queue->consumer.subscription);
    replication_on_group_moved(queue->consumer.subscription, false);
    broker_txn_cursor_flush(queue->consumer.subscription, &self->flush, on_cursor_stored);
}

static void act_refuse_as_not_leased(struct lease_act *self) {
    act_refuse(self, BROKER_REASON_NO_CONSUMER,
               "A message is not locked for this consumer, or not any more");
}

static void messages_settle(struct lease_act *self, struct lease_queue *queue) {
    const struct broker_lease_order *order = &self->order;
    uint64_t now_ns = rt_loop_now(self->service->loop);
    if (queue) queue->table.terms = order->terms;
    if (!queue || !lease_table_settle(&queue->table, order->holder, order->settlements,
                                      order->settlement_count, now_ns))
        return act_refuse_as_not_leased(self);
    settlement_store(self, queue);
}

// Settles a durable lease. After the topic has moved, the message must first be read again. If the
// read does not deliver it, it was already finished.
static void durable_lease_settle(struct lease_act *self, struct broker_subscription *subscription,
                                 struct lease_queue *queue) {
    const struct broker_lease_order *order = &self->order;
    struct lease_claim claim = {order->settlements->first, order->holder, 0};
    struct broker_refusal refusal;
    if (!subscription || !lease_stored_admits(subscription->cursor, order->holder))
        return act_refuse_as_not_leased(self);
    if (!queue) {
        queue = lease_queue_open(self->service, subscription, &refusal);
        if (!queue) return act_refuse(self, refusal.reason, refusal.why);
        lease_queue_prepare(queue, &order->terms, 0);
    }
    if (order->settlements->verdict == BROKER_LEASE_RENEW)
        claim.end_ns = rt_loop_now(self->service->loop) + order->terms.duration_ms * RT_NS_PER_MS;
    rt_err err = lease_table_settle_single(&queue->table, &claim);
    if (err == RT_EACCESS) return act_refuse_as_not_leased(self);
    if (!err || lease_queue_reaches(queue, claim.offset)) return settlement_store(self, queue);
    if (self->is_canceled || self->steps++ == STEPS_MAX)
        return act_refuse(self, BROKER_REASON_STORAGE, "The message has not been read again yet");
    rt_timer_after(&self->timer, READ_POLL_MS * RT_NS_PER_MS);
}

// THE START POSITION. The steps appear in reverse order.

// A compaction may also end while the cursor is being created.
static bool starts_in_compacted(const struct lease_act *self) {
    const struct broker_topic *topic = self->wait.topic;
    return self->order.start.value < INT64_MAX &&
           (broker_compaction_replaces_log(topic) || broker_topic_log_configs(topic).compacts);
}

static void subscription_move(struct lease_act *self, struct broker_subscription *subscription) {
    managed_cursor_set_number(subscription->cursor, LEASE_COMPACTED_OFFSET,
                              starts_in_compacted(self) ? &self->order.start.value : NULL);
    uint64_t first = broker_ledger_list_first(ledger_list_of(self));
    if (self->start_ordinal < first) return broker_subscription_reset(subscription, first);
    broker_subscription_reset_at(subscription, self->start_ordinal + 1, self->skipped,
                                 self->messages);
}

static void start_position_apply(struct lease_act *self, struct broker_subscription *subscription) {
    if (!subscription->cursor || subscription->is_fenced) return act_end(self, RT_EAGAIN);
    const bool awaits = self->order.act == BROKER_LEASE_AWAIT;
    const bool is_taken = replication_group_claim(subscription, self->order.born_ms);
    replicated_share_group_mark(subscription);
    if (awaits && !is_taken) return messages_await(self, subscription);
    broker_subscription_disconnect(subscription);
    subscription_move(self, subscription);
    lease_failures_erase(subscription->cursor);
    lease_stored_erase(subscription->cursor);
    replicated_share_group_mark(subscription);
    replication_on_group_moved(subscription, true);
    if (awaits) return messages_await(self, subscription);
    broker_txn_cursor_flush(subscription, &self->flush, on_cursor_stored);
}

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct lease_act *self = rt_container_of(wait, struct lease_act, wait);
    if (err || wait->topic->state != BROKER_TOPIC_READY)
        return act_end(self, err ? err : RT_EAGAIN);
    bool is_exact = !self->skipped && !(wait->mark && self->order.start.value > 0);
    if (!is_exact && !wait->subscription->consumer_count)
        subscription_move(self, wait->subscription);
    replication_group_record_creation(wait->subscription, self->order.born_ms);
    start_position_apply(self, wait->subscription);
}

static void subscription_open(struct lease_act *self) {
    struct broker_subscription *subscription = subscription_find(self);
    struct broker_topic *topic = self->wait.topic;
    struct broker_refusal refusal;
    if (subscription) return start_position_apply(self, subscription);
    if (!broker_limits_type(topic, BROKER_SUB_SHARED, &refusal) ||
        !broker_limits_subscription(topic, &refusal))
        return act_refuse(self, refusal.reason, refusal.why);
    uint64_t first = broker_ledger_list_first(ledger_list_of(self));
    self->wait =
        (struct broker_wait){.done = on_subscription_created,
                             .mark = starts_in_compacted(self) ? LEASE_COMPACTED_OFFSET : NULL};
    broker_topic_subscribe(topic, self->order.subscription,
                           self->start_ordinal > first ? self->start_ordinal : first, &self->wait);
}

static void on_entry_end_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    if (err) return act_end(self, err);
    int64_t messages = self->skipped + query->answer.offset - self->order.start.value;
    self->messages = messages < UINT32_MAX ? (uint32_t)messages : UINT32_MAX;
    subscription_open(self);
}

static void on_entry_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    const struct broker_offset_answer *answer = &query->answer;
    int64_t wanted = self->order.start.value;
    if (err) return act_end(self, err);
    self->start_ordinal = answer->ordinal;
    if (wanted <= answer->offset || wanted >= answer->bounds.end ||
        answer->ordinal >= broker_ledger_list_last(ledger_list_of(self)))
        return subscription_open(self);
    self->skipped = (uint32_t)(wanted - answer->offset);
    offsets_query(self, offset_request_after_ordinal(self, answer->ordinal + 1),
                  on_entry_end_found);
}

static void start_entry_find(struct lease_act *self) {
    int64_t wanted = self->order.start.value;
    if (wanted > 0 && wanted < INT64_MAX)
        return offsets_query(
            self, (struct broker_offset_request){BROKER_OFFSET_TO_POSITION, .value = wanted},
            on_entry_found);
    if (wanted > 0) self->start_ordinal = broker_ledger_list_last(ledger_list_of(self));
    subscription_open(self);
}

static void on_time_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    if (err) return act_end(self, err);
    self->order.start.value =
        query->answer.offset < 0 ? query->answer.bounds.end : query->answer.offset;
    start_entry_find(self);
}

static void on_bounds_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    if (err) return act_end(self, err);
    bool is_small = broker_log_is_small(&query->answer, self->order.start.small_max);
    self->order.start.value = is_small ? 0 : query->answer.bounds.end - 1;
    start_entry_find(self);
}

static void on_inherited_start_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    if (err) return act_end(self, err);
    self->order.start.value = query->answer.offset;
    start_entry_find(self);
}

static void start_position_find(struct lease_act *self) {
    const struct broker_lease_start *start = &self->order.start;
    const struct broker_subscription *former =
        start->heir_of.size ? broker_topic_subscription(self->wait.topic, start->heir_of) : NULL;
    if (former && former->is_mirror && broker_mirror_state(former).offset >= 0) {
        self->order.start.value = broker_mirror_state(former).offset;
        return start_entry_find(self);
    }
    if (former)
        return offsets_query(
            self, offset_request_after_ordinal(self, broker_subscription_acks(former)->done),
            on_inherited_start_found);
    if (start->small_max && start->value == INT64_MAX)
        return offsets_query(self, (struct broker_offset_request){.subject = BROKER_OFFSET_START},
                             on_bounds_found);
    if (!self->order.start.is_time) return start_entry_find(self);
    offsets_query(
        self,
        (struct broker_offset_request){BROKER_OFFSET_AT_TIME, .value = self->order.start.value},
        on_time_found);
}

// DESCRIBING AND DELETING

static void on_acked_offset_found(struct broker_offset_query *query, rt_err err) {
    struct lease_act *self = act_of_query(query);
    const struct broker_offset_answer *answer = &query->answer;
    const struct broker_subscription *subscription = err ? NULL : subscription_find(self);
    if (!subscription) return act_end(self, err);
    self->offset = answer->offset;
    self->lag = lease_lag_count(subscription, &answer->bounds, answer->ordinal, &self->offset);
    self->done(self);
}

static void on_subscription_deleted(struct broker_ending *ending, rt_err err) {
    act_end(rt_container_of(ending, struct lease_act, ending), err);
}

static void subscription_delete(struct lease_act *self, struct broker_subscription *subscription) {
    if (!subscription) return act_end(self, self->wait.topic->changes ? RT_EAGAIN : RT_OK);
    if (subscription->is_fenced) return act_end(self, RT_EAGAIN);
    broker_subscription_disconnect(subscription);
    replication_on_group_deleted(subscription);
    self->ending.done = on_subscription_deleted;
    broker_topic_unsubscribe(subscription, &self->ending);
}

// STARTING

// Returns whether the queue must be replaced: its entries may be in the wrong form for this order,
// or be uncommitted ones that this holder must not get.
static bool needs_new_queue(const struct broker_lease_order *order,
                            const struct lease_queue *queue) {
    bool reads = order->act == BROKER_LEASE_AWAIT || order->act == BROKER_LEASE_TAKE;
    if ((reads || order->act == BROKER_LEASE_SETTLE) &&
        order->terms.is_durable != queue->table.terms.is_durable)
        return true;
    return reads && queue->consumer.reads_uncommitted && !order->terms.reads_uncommitted;
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct lease_act *self = rt_container_of(wait, struct lease_act, wait);
    if (err == RT_ENOTFOUND)
        return act_refuse(self, BROKER_REASON_NO_TOPIC, "Topic does not exist");
    if (err) return act_end(self, err);
    struct broker_subscription *subscription = subscription_find(self);
    if (subscription && !subscription->cursor)
        return act_refuse(self, BROKER_REASON_NOT_ALLOWED,
                          "NonDurable subscription with the same name already exists.");
    struct lease_queue *queue = subscription ? lease_queue_of(subscription) : NULL;
    if (queue && needs_new_queue(&self->order, queue)) {
        lease_queue_close(queue);
        queue = NULL;
    }
    switch (self->order.act) {
    case BROKER_LEASE_AWAIT:
        if (!subscription || replication_group_is_tentative(subscription))
            return start_position_find(self);
        return start_position_apply(self, subscription);
    case BROKER_LEASE_TAKE: return messages_lease(self, queue);
    case BROKER_LEASE_SETTLE:
        if (self->order.terms.is_durable) return durable_lease_settle(self, subscription, queue);
        return messages_settle(self, queue);
    case BROKER_LEASE_RESET:
        if (!subscription && self->order.start.only_moves) return self->done(self);
        return start_position_find(self);
    case BROKER_LEASE_DELETE: return subscription_delete(self, subscription);
    case BROKER_LEASE_DESCRIBE:
        if (!subscription) return self->done(self);
        return offsets_query(
            self, offset_request_after_ordinal(self, broker_subscription_acks(subscription)->done),
            on_acked_offset_found);
    }
}

static void topic_load(struct lease_act *self) {
    self->wait = (struct broker_wait){.done = on_topic_loaded};
    if (!service_offsets_topic_get(self->service, self->full_name, &self->wait))
        act_end(self, RT_ECANCELED);
}

static void retry_fire(struct rt_timer *timer) {
    topic_load(rt_container_of(timer, struct lease_act, timer));
}

void lease_act_start(struct lease_act *act) {
    act->offset = act->lag = -1;
    rt_timer_init(&act->timer, act->service->loop,
                  act->order.act == BROKER_LEASE_AWAIT ? on_wait_ended : retry_fire,
                  "service.lease");
    act->waiter.wake = on_waiter_woken;
    rt_list_init(&act->waiter.link);
    if (!broker_subscription_is_valid(act->order.subscription))
        return act_refuse(act, BROKER_REASON_SUBSCRIPTION_NAME,
                          "The name is too long, or no valid UTF-8");
    topic_load(act);
}

void lease_act_cancel(struct lease_act *act) {
    act->is_canceled = true;
    if (!rt_list_is_linked(&act->waiter.link)) return;
    rt_list_remove(&act->waiter.link);
    rt_timer_cancel(&act->timer);
    act->done(act);
}
