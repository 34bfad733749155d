// Counts the messages of single entries. After the first outside change to the subscription, the
// message counter keeps each entry's weight (weights.h), and so follows further changes without
// rereading the log.
#include "broker/features/transactions/stats.h"
#include "broker/service/backlogs/state.h"
#include "broker/topic/chunks.h"
#include "broker/topic/delivery.h"

// ONE ENTRY

// Whether an open transaction has acknowledged the message, or any message of the entry if the key
// has no batch size.
static bool is_acked_by_open_txn(const struct broker_backlog *self, struct backlog_key key) {
    return self->subscription->txn_changes &&
           broker_txn_holds_entry(self->subscription, key.ordinal,
                                  key.batch_size ? (int64_t)key.index : -1);
}

// Returns NULL unless another consumer holds the entry.
static const struct broker_pending *other_consumer_pending(const struct broker_backlog *self,
                                                           uint64_t ordinal) {
    const struct broker_pending *pending = broker_pending_of(self->subscription, ordinal);
    return pending && pending->consumer != &self->consumer ? pending : NULL;
}

bool backlog_entry_is_available(const struct broker_backlog *self, uint64_t ordinal) {
    const struct backlog_key key = {.ordinal = ordinal};
    return backlog_is_ready(self, key) && !other_consumer_pending(self, ordinal) &&
           !is_acked_by_open_txn(self, key);
}

static struct backlog_key first_message_key(const struct backlog_weight *weight) {
    return (struct backlog_key){weight->ordinal, 0, weight->batch_size};
}

static int64_t ready_bytes(const struct broker_backlog *self, const struct backlog_weight *weight) {
    int64_t bytes = 0;
    if (other_consumer_pending(self, weight->ordinal)) return 0;
    for (struct backlog_key key = first_message_key(weight); key.index < weight->size_count;
         key.index++) {
        if (backlog_is_ready(self, key) && !is_acked_by_open_txn(self, key))
            bytes += weight->sizes[key.index];
    }
    return bytes;
}

// Returns `count`, and marks it as provisional: it holds only until others change something, or the
// backlog is closed.
static uint32_t count_mark_provisional(struct backlog_counter *counter,
                                       struct backlog_weight *weight, uint32_t count) {
    counter->may_be_low = counter->is_irregular = weight->is_provisional = true;
    return count;
}

static uint32_t available_in_batch_count(const struct broker_backlog *self,
                                         struct backlog_key key) {
    uint32_t count = 0;
    for (; key.index < key.batch_size; key.index++)
        count += !backlog_is_acked(self, key) && !is_acked_by_open_txn(self, key);
    return count;
}

// A chunked message is counted at the chunk that completes it. Dispatch may have completed it with
// a later duplicate of that chunk, which is then the one that is taken.
static uint32_t chunk_count(struct broker_backlog *self, struct backlog_weight *weight) {
    struct backlog_counter *counter = &self->counter;
    if (broker_chunk_is_spent(self->subscription, &weight->chunk, weight->ordinal))
        return count_mark_provisional(counter, weight, 0);
    const enum backlog_chunk_role role =
        backlog_chains_add(&counter->chains, backlog_acks(self), weight->ordinal, &weight->chunk);
    if (role != BACKLOG_CHUNK_STRAY) return role == BACKLOG_CHUNK_COMPLETES;
    if (weight->size_count && backlog_taken_has(&self->taken, first_message_key(weight)))
        weight->bytes -= weight->sizes[0];
    return count_mark_provisional(counter, weight, 0);
}

// Returns the number of messages that the entry adds to the count. For a delayed batch, or an entry
// that another consumer holds, this matches the number that is subtracted for it elsewhere.
static uint32_t message_count(struct broker_backlog *self, struct backlog_weight *weight) {
    struct backlog_counter *counter = &self->counter;
    const uint64_t ordinal = weight->ordinal;
    const struct broker_pending *foreign = other_consumer_pending(self, ordinal);
    const bool is_in_txn = is_acked_by_open_txn(self, (struct backlog_key){.ordinal = ordinal});
    if (weight->is_damaged) return 0;  // dispatch reports it
    // Duplicate chunks before and after a message that others hold must not form a second message.
    if (weight->is_chunk && (foreign || is_in_txn))
        backlog_chains_forget(&counter->chains, &weight->chunk.key);
    if (foreign && (weight->is_chunk || weight->batch_size))
        return count_mark_provisional(counter, weight, foreign->messages);
    if (is_in_txn)
        return count_mark_provisional(counter, weight,
                                      available_in_batch_count(self, first_message_key(weight)));
    if (weight->is_chunk) return chunk_count(self, weight);
    if (!weight->batch_size) return 1;
    if (backlog_is_delayed(self, ordinal)) return count_mark_provisional(counter, weight, 1);
    return broker_batch_acks_left(broker_acks_batch(backlog_acks(self), ordinal),
                                  weight->batch_size);
}

// Sets what the entry adds to the counts. Returns whether that may change without an
// acknowledgement of the entry.
static bool weight_compute(struct broker_backlog *self, struct backlog_weight *weight) {
    weight->bytes = 0;
    weight->is_provisional = false;
    const uint32_t count = message_count(self, weight);
    weight->surplus = (int64_t)count - 1;
    if (count) weight->bytes += ready_bytes(self, weight);
    self->counter.is_irregular |= count != 1;
    return weight->is_provisional || weight->is_chunk ||
           other_consumer_pending(self, weight->ordinal) ||
           broker_acks_batch(backlog_acks(self), weight->ordinal);
}

static void counted_bytes_adjust(struct backlog_counter *counter, int64_t change) {
    const bool is_below_zero = change < 0 && (uint64_t)-change > counter->bytes;
    counter->bytes = is_below_zero ? 0 : counter->bytes + (uint64_t)change;
}

void backlog_weighing_add(struct broker_backlog *self, struct backlog_weight *weight) {
    struct backlog_counter *counter = &self->counter;
    const bool is_unsettled = weight_compute(self, weight);
    counter->surplus += weight->surplus;
    counted_bytes_adjust(counter, weight->bytes);
    if (!counter->keeps_weights) return rt_free(weight);
    backlog_weights_add(&counter->weights, weight, is_unsettled);
}

void backlog_weighing_supply(struct broker_backlog *self, struct backlog_weight *weight) {
    const bool is_unsettled = weight_compute(self, weight);
    backlog_weights_add(&self->counter.weights, weight, is_unsettled);
}

// THE BACKLOG'S OWN CHANGES

void backlog_counter_take(struct backlog_counter *counter, uint64_t ordinal, size_t size) {
    struct backlog_weight *weight = backlog_weights_find(&counter->weights, ordinal);
    if (ordinal <= counter->counted) counted_bytes_adjust(counter, -(int64_t)size);
    if (weight) weight->bytes -= (int64_t)size;
}

// A duplicate last chunk may keep a nonzero weight, which backlog_weighing_revise() later removes.
void backlog_counter_record_ack(struct backlog_counter *counter, uint64_t ordinal, uint32_t count,
                                bool is_finished) {
    struct backlog_weight *weight = backlog_weights_find(&counter->weights, ordinal);
    const int64_t change = is_finished - (int64_t)count;
    counter->known.acked += is_finished;
    if (ordinal <= counter->counted) counter->surplus += change;
    if (weight) weight->surplus += change;
    if (is_finished && !(weight && (weight->surplus || weight->bytes)))
        backlog_weights_remove(&counter->weights, ordinal);
}

// CHANGES BY OTHERS

// Returns the first acknowledged member at or after `from`; 0: none.
static uint64_t next_acked_in_set(const struct broker_backlog *self,
                                  const struct broker_ordinal_set *set, uint64_t from) {
    while (from && (from = broker_ordinal_set_next(set, from))) {
        const uint64_t acked = broker_acks_next_acked(backlog_acks(self), from);
        if (acked == from) break;
        from = acked;
    }
    return from;
}

// Adds the entries that others hold, or that are acknowledged in part.
static void held_or_partly_acked_collect(const struct broker_backlog *self,
                                         struct broker_ordinal_set *set) {
    const struct broker_subscription *subscription = self->subscription;
    for (const struct broker_pending *at = subscription->pending; at; at = at->hh.next) {
        if (at->consumer != &self->consumer) (void)broker_ordinal_set_add(set, at->ordinal);
    }
    for (const struct broker_batch_acks *at = backlog_acks(self)->batches; at; at = at->hh.next)
        (void)broker_ordinal_set_add(set, at->ordinal);
    if (subscription->txn_changes) broker_txn_held_collect(subscription, set);
}

bool backlog_weighing_revise(struct broker_backlog *self) {
    struct backlog_counter *counter = &self->counter;
    struct backlog_weights *weights = &counter->weights;
    int64_t bytes = 0;
    if (next_acked_in_set(self, &weights->unweighed, 1)) return false;
    held_or_partly_acked_collect(self, &weights->unsettled);
    for (uint64_t at = 1; (at = next_acked_in_set(self, &weights->weighed, at)); at++)
        (void)broker_ordinal_set_add(&weights->unsettled, at);
    backlog_chains_clear(&counter->chains);
    counter->may_be_low = false;
    for (uint64_t at = 1; (at = broker_ordinal_set_next(&weights->unsettled, at)); at++) {
        struct backlog_weight *weight = backlog_weights_find(weights, at);
        if (broker_ordinal_set_has(&weights->unweighed, at)) return false;
        if (weight) {
            counter->surplus -= weight->surplus;
            bytes -= weight->bytes;
        }
        if (!weight || broker_acks_has(backlog_acks(self), at)) {
            (void)broker_ordinal_set_remove(&weights->unsettled, at);
            backlog_weights_remove(weights, at);
            continue;
        }
        if (!weight_compute(self, weight)) (void)broker_ordinal_set_remove(&weights->unsettled, at);
        counter->surplus += weight->surplus;
        bytes += weight->bytes;
    }
    counted_bytes_adjust(counter, bytes);
    return true;
}
