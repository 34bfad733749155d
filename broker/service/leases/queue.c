#include "broker/service/leases/queue.h"

#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/shared/parking.h"
#include "broker/topic/chunks.h"
#include "broker/topic/limits.h"
#include "runtime/backoff.h"

enum {
    IDLE_MS = 10000,
    RELEASE_STEP_MS = 20,  // leases that end within this time share a pass over the table
    SEARCH_STEP = 256,     // messages
    BYTES_MAX = 64 << 20
};

static struct lease_queue *queue_of(const struct broker_consumer *consumer) {
    return rt_container_of(consumer, struct lease_queue, consumer);
}

static uint64_t now_ns(const struct lease_queue *self) {
    return rt_loop_now(self->timer.loop);
}

static void waiters_wake(struct lease_queue *self, bool is_closed) {
    for (struct rt_list *node; (node = rt_list_pop_front(&self->waiters));) {
        struct lease_waiter *waiter = rt_container_of(node, struct lease_waiter, link);
        waiter->wake(waiter, is_closed);
    }
}

// PARKING

struct parked {
    struct queue_park park;
    struct lease_queue *queue;
    int64_t offset;
};

static void on_parked(struct queue_park *park, rt_err err) {
    struct parked *parked = rt_container_of(park, struct parked, park);
    if (!err) {
        lease_table_finish_parked(&parked->queue->table, parked->offset);
        rt_timer_after(&parked->queue->timer, 0);
    }
    rt_slice_drop(&park->entry);
    rt_free(parked);
}

static bool message_park(void *context, const struct lease_entry *entry, uint32_t index) {
    struct lease_queue *self = context;
    const uint64_t *chunks = (const void *)entry->earlier_chunks.data;
    if (!queue_parking_is_wanted(self->intake.subscription)) return false;
    struct parked *parked = RT_NEW(struct parked);
    self->has_parked = true;
    parked->queue = self;
    parked->offset = entry->offset + index;
    parked->park =
        (struct queue_park){.first = entry->earlier_chunks.size ? chunks[0] : entry->ordinal,
                            .last = entry->ordinal,
                            .entry = rt_slice_hold(entry->original),
                            .index = index,
                            .cause = {"delivery_limit", entry->messages[index].failures},
                            .done = on_parked};
    queue_parking_add(self->intake.subscription, &parked->park);
    return true;
}

// THE CONSUMER

static void queue_free(struct broker_consumer *consumer) {
    struct lease_queue *self = queue_of(consumer);
    waiters_wake(self, true);
    if (self->has_parked) queue_parking_stop(self->intake.subscription);
    lease_memory_fini(&self->memory);
    rt_timer_cancel(&self->timer);
    rt_list_remove(&self->link);
    lease_compacted_close(self->compacted);
    lease_selector_fini(&self->selector);
    lease_intake_fini(&self->intake);
    lease_table_fini(&self->table);
    broker_party_fini(&consumer->party);
    rt_free(self);
}

void lease_queue_close(struct lease_queue *queue) {
    broker_subscription_leave(&queue->consumer);
    queue_free(&queue->consumer);
}

static bool has_read_ahead_enough(const struct lease_queue *self) {
    const struct lease_table *table = &self->table;
    return table->counts[LEASE_FREE] >= self->wanted || table->free_bytes >= LEASE_READ_BYTES ||
           table->bytes >= BYTES_MAX;
}

// A filtered subscription always counts as full: a filter cuts batches, whose messages would then
// lose their offsets.
static bool is_full(const struct broker_consumer *consumer) {
    struct lease_queue *self = queue_of(consumer);
    if (self->intake.search || self->compacted || consumer->subscription->is_filtered) return true;
    if (self->intake.chunk_ordinals.size || broker_consumer_awaits_chunks(consumer)) return false;
    if (has_read_ahead_enough(self) || lease_memory_waits(&self->memory)) return true;
    if (!lease_memory_is_short(&self->memory)) return false;
    rt_timer_after(&self->timer, 0);  // to ask for a turn
    return true;
}

static void memory_usage_update(struct lease_queue *self) {
    const struct lease_table *table = &self->table;
    lease_memory_count(&self->memory, table->fresh_bytes,
                       table->bytes - table->fresh_bytes + self->intake.chunks.capacity);
}

static void on_delivery(struct broker_consumer *consumer, const struct broker_delivery *delivery) {
    lease_intake_add(&queue_of(consumer)->intake, delivery);
    memory_usage_update(queue_of(consumer));
    rt_timer_after(&queue_of(consumer)->timer, 0);
}

static const struct broker_consumer_events events = {
    .deliver = on_delivery, .is_full = is_full, .closed = queue_free};

// ADVANCING

static void ordinal_ack(struct lease_queue *self, uint64_t ordinal, const uint64_t *unacked,
                        size_t words) {
    const struct broker_subscription *subscription = self->consumer.subscription;
    if (broker_acks_has(broker_subscription_acks(subscription), ordinal)) return;
    const struct broker_entry_id id = {
        .position = broker_position_of(managed_ledger_spans(subscription->topic->log), ordinal),
        .unacked = unacked,
        .unacked_words = words};
    broker_consumer_ack(&self->consumer, &id);
}

static void entry_ack_part(struct lease_queue *self, const struct lease_entry *entry) {
    size_t words = (entry->count + 63) / 64;
    uint64_t *unacked = rt_alloc_zero(words, sizeof(*unacked));
    for (uint32_t i = 0; i < entry->count; i++)
        unacked[i / 64] |= (uint64_t)(entry->messages[i].state != LEASE_FINISHED) << i % 64;
    ordinal_ack(self, entry->ordinal, unacked, words);
    rt_free(unacked);
}

static void entry_ack(struct lease_queue *self, struct lease_entry *entry) {
    if (!entry->ordinal) return;
    if (entry->counts[LEASE_FINISHED] < entry->count) return entry_ack_part(self, entry);
    const uint64_t *chunks = (const void *)entry->earlier_chunks.data;
    for (size_t i = 0; i < entry->earlier_chunks.size / sizeof(*chunks); i++)
        ordinal_ack(self, chunks[i], NULL, 0);
    ordinal_ack(self, entry->ordinal, NULL, 0);
    lease_table_remove(&self->table, entry);
}

static bool is_pending_at_own_consumer(const struct lease_queue *self,
                                       const struct lease_entry *entry) {
    const struct broker_pending *pending =
        broker_pending_of(self->consumer.subscription, entry->ordinal);
    return pending && pending->consumer == &self->consumer;
}

// Gives the read-ahead entries back to the subscription; the queue reads again when a holder waits.
// For durable leases, which may be ordered, does nothing while a read is under way or held: that
// read's entries would overtake the returned ones.
static void read_ahead_entries_return(struct lease_queue *self) {
    struct broker_subscription *subscription = self->consumer.subscription;
    if (self->table.terms.is_durable && subscription->reading) return;
    self->wanted = 0;
    rt_list_each_safe (node, &self->table.entries) {
        struct lease_entry *entry = rt_container_of(node, struct lease_entry, link);
        if (entry->is_kept) continue;
        if (is_pending_at_own_consumer(self, entry)) {
            broker_subscription_drop_pending(subscription, entry->ordinal);
            broker_subscription_mark_due(subscription, entry->ordinal);
        }
        lease_table_remove(&self->table, entry);
    }
}

static bool has_backlog(const struct lease_queue *self) {
    const struct broker_subscription *subscription = self->consumer.subscription;
    return self->compacted || subscription->reading || subscription->again.count ||
           subscription->next <= broker_topic_last_readable(subscription->topic);
}

bool lease_queue_is_drained(const struct lease_queue *queue) {
    return !queue->intake.search && !has_backlog(queue);
}

static void memory_request(struct lease_queue *self) {
    memory_usage_update(self);
    lease_memory_request(&self->memory, !has_read_ahead_enough(self), has_backlog(self));
}

static void compacted_reader_advance(struct lease_queue *self) {
    memory_request(self);
    if (lease_compacted_advance(self->compacted, !has_read_ahead_enough(self) &&
                                                     !lease_memory_is_short(&self->memory)))
        return;
    lease_compacted_close(self->compacted);
    self->compacted = NULL;
}

void lease_queue_advance(struct lease_queue *queue) {
    struct lease_table *table = &queue->table;
    struct broker_consumer *consumer = &queue->consumer;
    if (!rt_list_is_empty(&queue->waiters)) queue->memory.used_ns = now_ns(queue);
    lease_table_park_exhausted(table, message_park, queue);
    if (queue->compacted) compacted_reader_advance(queue);
    consumer->oversized_size = lease_compacted_is_stopped(queue->compacted) ? UINT32_MAX : 0;
    for (struct rt_list *node; (node = rt_list_pop_front(&table->changed));)
        entry_ack(queue, rt_container_of(node, struct lease_entry, changed_link));
    if (table->have_failures_changed)
        lease_failures_store(&queue->intake.failures, table, consumer->subscription->cursor);
    if (table->have_leases_changed)
        lease_stored_save(&queue->intake.stored, table, consumer->subscription->cursor);
    table->have_failures_changed = table->have_leases_changed = false;
    if (lease_memory_is_wanted_back(&queue->memory)) read_ahead_entries_return(queue);
    memory_request(queue);
    if (lease_table_may_lease(table)) waiters_wake(queue, false);
    int64_t missing = (int64_t)queue->wanted - consumer->permits;
    if (!is_full(consumer)) broker_consumer_flow(consumer, missing > 0 ? (uint32_t)missing : 0);
    uint64_t review_ns =
        now_ns(queue) + (queue->compacted ? RT_RETRY_NORMAL.first_ms : IDLE_MS) * RT_NS_PER_MS;
    uint64_t memory_ns = lease_memory_review_ns(&queue->memory);
    if (memory_ns < review_ns) review_ns = memory_ns;
    rt_timer_at(&queue->timer, table->first_end_ns < review_ns
                                   ? table->first_end_ns + RELEASE_STEP_MS * RT_NS_PER_MS
                                   : review_ns);
}

static void ended_leases_release(struct lease_queue *self) {
    if (self->table.first_end_ns <= now_ns(self))
        lease_table_release(&self->table, 0, now_ns(self));
}

static void on_lease_expiry_timer(struct rt_timer *timer) {
    struct lease_queue *self = rt_container_of(timer, struct lease_queue, timer);
    ended_leases_release(self);
    lease_queue_advance(self);
    if (!self->table.counts[LEASE_LEASED] && !self->table.counts[LEASE_PARKING] &&
        now_ns(self) - self->memory.used_ns >= IDLE_MS * RT_NS_PER_MS)
        lease_queue_close(self);
}

static void on_entry_offset_found(struct lease_intake *intake, rt_err err) {
    struct lease_queue *self = rt_container_of(intake, struct lease_queue, intake);
    if (err) return lease_queue_close(self);
    lease_queue_advance(self);
}

static void on_compacted_reader_changed(struct lease_intake *intake) {
    lease_queue_advance(rt_container_of(intake, struct lease_queue, intake));
}

// Drops entries that the subscription has taken back, as when they expire or an operator skips
// them.
static void stale_entries_drop(struct lease_queue *self) {
    const struct broker_subscription *subscription = self->consumer.subscription;
    struct broker_offset_bounds bounds;
    int64_t start = broker_offsets_bounds(subscription->topic, &bounds) ? bounds.start : 0;
    rt_list_each_safe (node, &self->table.entries) {
        struct lease_entry *entry = rt_container_of(node, struct lease_entry, link);
        if (!entry->counts[LEASE_FREE]) continue;
        if (!entry->ordinal || is_pending_at_own_consumer(self, entry))
            lease_table_finish_free_below(&self->table, entry, start);
        else
            lease_table_remove(&self->table, entry);
    }
}

void lease_queue_prepare(struct lease_queue *queue, const struct broker_lease_terms *terms,
                         uint64_t wanted) {
    queue->table.terms = *terms;
    queue->consumer.reads_uncommitted = terms->reads_uncommitted;
    queue->wanted = wanted < terms->leases_max ? wanted : terms->leases_max;
    queue->memory.used_ns = now_ns(queue);
    if (queue->table.counts[LEASE_FREE]) stale_entries_drop(queue);
}

// The search is short, since few free messages precede one that was leased.
bool lease_queue_reaches(struct lease_queue *queue, int64_t offset) {
    const struct lease_table *table = &queue->table;
    if (lease_queue_is_drained(queue) ||
        (offset < queue->intake.next_offset && !queue->consumer.subscription->again.count))
        return true;
    uint64_t wanted = table->counts[LEASE_FREE] + SEARCH_STEP;
    if (wanted > table->terms.leases_max) wanted = table->terms.leases_max;
    if (wanted > queue->wanted) queue->wanted = wanted;
    queue->memory.used_ns = now_ns(queue);
    lease_queue_advance(queue);
    return false;
}

// OPENING

struct lease_queue *lease_queue_of(const struct broker_subscription *subscription) {
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (consumer->events == &events) return queue_of(consumer);
    }
    return NULL;
}

static const struct lease_memory *same_account_memory_find(const struct broker_service *service,
                                                           const struct broker_topic *topic) {
    for (const struct rt_list *node = service->lease_queues.prev; node != &service->lease_queues;
         node = node->prev) {
        const struct lease_queue *queue = rt_container_of(node, struct lease_queue, link);
        if (queue->intake.subscription->topic->account == topic->account) return &queue->memory;
    }
    return NULL;
}

static struct lease_queue *queue_new(struct broker_service *service,
                                     struct broker_subscription *subscription) {
    struct lease_queue *self = RT_NEW(struct lease_queue);
    self->consumer = (struct broker_consumer){.events = &events,
                                              .name = RT_BYTES_LITERAL("leases"),
                                              .party = {.address = "", .client = "geminga"},
                                              .takes_any_schema = true,
                                              .reads_any_form = true};
    self->intake = (struct lease_intake){
        .subscription = subscription, .table = &self->table, .searched = on_entry_offset_found};
    lease_table_init(&self->table);
    self->table.budget = rt_flight_budget(service->loop, subscription->topic->account);
    self->memory.timer = &self->timer;
    lease_memory_init(&self->memory, subscription,
                      same_account_memory_find(service, subscription->topic));
    lease_failures_load(&self->intake.failures, subscription->cursor);
    lease_stored_load(&self->intake.stored, service->loop, subscription->cursor);
    rt_list_init(&self->waiters);
    rt_list_push_back(&service->lease_queues, &self->link);
    rt_timer_init(&self->timer, service->loop, on_lease_expiry_timer, "service.leases");
    return self;
}

struct lease_queue *lease_queue_open(struct broker_service *service,
                                     struct broker_subscription *subscription,
                                     struct broker_refusal *refusal) {
    static const struct broker_refusal filtered = {BROKER_REASON_NOT_ALLOWED,
                                                   "The subscription has a filter"},
                                       fenced = {BROKER_REASON_NOT_READY, "Subscription is fenced"},
                                       other_type = {BROKER_REASON_CONSUMER_BUSY,
                                                     "Subscription is of different type"};
    if (subscription->is_filtered) {
        *refusal = filtered;
        return NULL;
    }
    struct lease_queue *self = lease_queue_of(subscription);
    if (self) return self;
    if (!broker_limits_type(subscription->topic, BROKER_SUB_SHARED, refusal) ||
        !broker_limits_consumer(subscription, refusal))
        return NULL;
    (void)broker_offsets_require(subscription->topic);  // entries without a stamp are searched
    self = queue_new(service, subscription);
    rt_err err = broker_subscription_join(subscription, &self->consumer, BROKER_SUB_SHARED);
    if (!err) {
        self->compacted = lease_compacted_open(service, &self->intake, on_compacted_reader_changed);
        return self;
    }
    *refusal = err == RT_EBUSY ? other_type : fenced;
    queue_free(&self->consumer);
    return NULL;
}
