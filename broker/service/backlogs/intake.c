// Reading ahead. The window grows with each message that is taken, and shrinks with time. Entries
// that are not asked for go back to the subscription, so an idle backlog holds no payload.
#include <assert.h>

#include "broker/features/queues/priorities/priorities.h"
#include "broker/service/backlogs/state.h"
#include "broker/topic/chunks.h"
#include "broker/topic/delivery.h"
#include "broker/topic/entry_properties.h"

enum { WINDOW_MIN = 32, WINDOW_MAX = 4096, BYTES_MAX = 6 << 20 };
// Messages up to this size pass even while the tenant has no free memory. The charge changes in
// steps of this size.
enum { SMALL_BYTES = 16 << 10 };
// SHORT_REVIEW_MS applies while other consumers could use the entries, or a message is overdue.
enum { REVIEW_MS = 1000, SHORT_REVIEW_MS = 20 };

struct read_entry {
    struct rt_list link;
    uint64_t ordinal;
    struct broker_backlog_id id;  // of its first message
    struct rt_slice payload;
    struct proto_pulsar_entry parts;
    struct rt_buf chunks;  // the earlier ones of its message
    size_t size, uncharged_bytes;
    unsigned priority;
    bool is_plain, may_expand, was_delayed, was_delivered;
};

static struct read_entry *entry_of(struct rt_list *node) {
    return rt_container_of(node, struct read_entry, link);
}

static struct read_entry *first_entry(const struct broker_backlog *self) {
    return self->intake.count ? entry_of(self->intake.entries.next) : NULL;
}

static void memory_charge_update(struct broker_backlog *self) {
    struct backlog_intake *intake = &self->intake;
    const size_t bytes = intake->uncharged_bytes + intake->unpacked_bytes;
    const size_t rounded = bytes - bytes % SMALL_BYTES;
    if (rounded != intake->charge.bytes)
        rt_charge_set(&intake->charge, backlog_budget(self), rounded);
}

static size_t uncharged_size(struct rt_slice slice) {
    return slice.slab && !slice.slab->budget ? slice.size : 0;
}

static void unpacking_close(struct backlog_intake *intake) {
    if (intake->unpacking.decoder) backlog_unpacking_close(&intake->unpacking);
    intake->unpacked_bytes = 0;
}

static void first_entry_drop(struct broker_backlog *self) {
    struct backlog_intake *intake = &self->intake;
    struct read_entry *entry = entry_of(rt_list_pop_front(&intake->entries));
    unpacking_close(intake);
    intake->uncharged_bytes -= entry->uncharged_bytes;
    memory_charge_update(self);
    intake->count--;
    intake->bytes -= entry->size;
    backlog_chunks_drop(&entry->chunks);
    rt_slice_drop(&entry->payload);
    rt_free(entry);
}

// GIVING ENTRIES BACK

void backlog_intake_release(struct broker_backlog *self) {
    for (const struct read_entry *entry; (entry = first_entry(self)); first_entry_drop(self)) {
        struct broker_pending *pending = broker_pending_of(self->subscription, entry->ordinal);
        if (pending && pending->consumer == &self->consumer) broker_pending_time_out(pending);
    }
    self->intake.window = WINDOW_MIN;
    backlog_urgent_release(self);
    self->consumer.permits = 0;
    broker_consumer_prefer(&self->consumer);
}

void broker_backlog_release(struct broker_backlog *backlog) {
    if (backlog->topic) backlog_intake_release(backlog);
}

static bool has_other_consumers(const struct broker_backlog *self) {
    return self->subscription->consumer_count > 1;
}

static void read_ahead_shrink_arm(struct broker_backlog *self) {
    bool is_urgent = has_other_consumers(self) || self->intake.is_awaited;
    if (!rt_timer_is_armed(&self->intake.review))
        rt_timer_after(&self->intake.review,
                       (is_urgent ? SHORT_REVIEW_MS : REVIEW_MS) * RT_NS_PER_MS);
}

// Shrinks the window, and returns unused entries. Also rechecks an awaited message, which may have
// gone to another consumer or been skipped without notice. Delayed entries stay, because they would
// come back in the order of the log.
static void read_ahead_shrink_fire(struct rt_timer *timer) {
    struct broker_backlog *self = rt_container_of(timer, struct broker_backlog, intake.review);
    struct backlog_intake *intake = &self->intake;
    bool was_used = intake->was_used;
    intake->was_used = false;
    intake->window = (intake->window + WINDOW_MIN) / 2;
    if (intake->is_awaited) backlog_mark_changed(self);
    intake->is_awaited = false;
    if (!intake->count) return backlog_urgent_release(self);
    if (was_used) return read_ahead_shrink_arm(self);
    if (has_other_consumers(self) || !first_entry(self)->was_delayed ||
        rt_budget_is_tight(backlog_budget(self)))
        return backlog_intake_release(self);
    if (intake->bytes > SMALL_BYTES) read_ahead_shrink_arm(self);
}

void backlog_intake_init(struct broker_backlog *self) {
    self->intake.window = WINDOW_MIN;
    rt_list_init(&self->intake.entries);
    rt_list_init(&self->urgent.entries);
    rt_timer_init(&self->intake.review, self->loop, read_ahead_shrink_fire, "backlog.intake");
}

void backlog_intake_end(struct broker_backlog *self) {
    while (self->intake.count) first_entry_drop(self);
    backlog_chunks_drop(&self->intake.chunks);
    rt_timer_cancel(&self->intake.review);
    backlog_urgent_release(self);
    broker_ordinal_set_clear(&self->urgent.ordinals);
}

// DELIVERIES

// Returns the bytes of the entries that the subscription has read and not dispatched.
static size_t buffered_bytes(const struct broker_subscription *subscription) {
    if (!subscription->has_entries) return 0;
    const struct managed_read *read = &subscription->reading->read;
    size_t bytes = 0;
    for (unsigned i = subscription->read_at; i < read->count; i++)
        bytes += read->entries[i].payload.size;
    return bytes;
}

// If the intake is empty, ignores the entries buffered by the subscription. Otherwise a very large
// entry would never fit.
static bool lacks_memory(const struct broker_backlog *self) {
    if (self->intake.bytes + self->counter.mean_size <= SMALL_BYTES || !self->topic) return false;
    const struct rt_budget *budget = backlog_budget(self);
    if (!rt_budget_is_tight(budget)) return false;
    return self->intake.count ||
           rt_budget_is_tight_without(budget, buffered_bytes(self->subscription));
}

bool backlog_intake_is_full(const struct broker_backlog *self) {
    return (self->intake.bytes >= BYTES_MAX || lacks_memory(self)) &&
           !broker_consumer_awaits_chunks(&self->consumer);
}

// Returns true if the entry completes a message, whose chunks come in a row. A message that has
// stayed incomplete is acknowledged, as Pulsar's clients do.
static bool chunk_collect(struct broker_backlog *self, const struct broker_delivery *delivery) {
    uint64_t ordinal = delivery->entry->ordinal;
    struct broker_chunk chunk;
    if (!broker_chunk_read(delivery->facts, &chunk)) return true;
    if (!chunk.index) backlog_chunks_drop(&self->intake.chunks);
    if (!broker_chunked_of(self->subscription, ordinal)) {
        broker_subscription_discard(self->subscription, ordinal);
        broker_subscription_forget_entry(self->subscription, ordinal);
        return false;
    }
    if (chunk.index + 1 == chunk.key.count) return true;
    backlog_chunks_add(&self->intake.chunks, delivery->entry->payload);
    return false;
}

static void chunks_attach(struct broker_backlog *self, struct read_entry *entry) {
    const uint64_t distance_max = (1U << BROKER_BACKLOG_INDEX_BITS) - 1;
    const struct broker_chunked_message *message =
        broker_chunked_of(self->subscription, entry->ordinal);
    if (!message) return;
    uint64_t distance = entry->ordinal - message->chunks[0].ordinal;
    entry->id.index = (uint32_t)(distance < distance_max ? distance : distance_max);
    entry->chunks = self->intake.chunks;
    entry->size = BYTES_MAX;
    self->intake.chunks = (struct rt_buf){0};
}

static void entry_insert(struct broker_backlog *self, struct read_entry *entry) {
    struct backlog_intake *intake = &self->intake;
    struct rt_list *before = intake->entries.prev;
    if (self->subscription->is_ranked)
        (void)broker_priority_of(self->topic, entry->ordinal, &entry->priority);
    while (before != &intake->entries && entry_of(before)->priority < entry->priority)
        before = before->prev;
    if (before == &intake->entries) unpacking_close(intake);
    rt_list_insert_before(before->next, &entry->link);
    intake->count++;
    intake->bytes += entry->size;
    intake->uncharged_bytes += entry->uncharged_bytes;
    memory_charge_update(self);
}

static bool may_have_been_delivered(const struct broker_backlog *self,
                                    const struct broker_delivery *delivery) {
    uint64_t ordinal = delivery->entry->ordinal;
    struct rt_bytes value;
    if (ordinal <= self->checkpoint.delivered || delivery->redeliveries ||
        delivery->facts->is_replicated)
        return true;
    return (ordinal <= self->appends.former_last || self->appends.has_marked_copy) &&
           broker_property_find(broker_entry_properties(&delivery->facts->parts),
                                RT_BYTES_LITERAL(BACKLOG_COPY_PROPERTY), &value);
}

void backlog_intake_add(struct broker_backlog *self, const struct broker_delivery *delivery) {
    const struct broker_entry_facts *facts = delivery->facts;
    const struct managed_entry *stored = delivery->entry;
    backlog_mark_changed(self);
    if (facts->is_chunk && !chunk_collect(self, delivery)) return;
    struct read_entry *entry = rt_alloc(sizeof(*entry));
    *entry = (struct read_entry){.ordinal = stored->ordinal,
                                 .id = {stored->position, 0, backlog_entry_batch_size(facts)},
                                 .payload = rt_slice_hold(stored->payload),
                                 .parts = facts->parts,
                                 .size = stored->payload.size,
                                 .uncharged_bytes = uncharged_size(stored->payload),
                                 .is_plain = backlog_entry_is_plain(facts),
                                 .may_expand = facts->is_batch || facts->needs_conversion,
                                 .was_delayed = facts->deliver_at_ms > 0,
                                 .was_delivered = may_have_been_delivered(self, delivery)};
    if (facts->is_chunk) chunks_attach(self, entry);
    // The count is stale, since it took this delayed batch for one message.
    if (entry->was_delayed && entry->id.batch_size && self->counter.may_be_low)
        self->counter.is_stale = true;
    entry_insert(self, entry);
    self->intake.was_used = true;
    self->intake.is_awaited = false;
    read_ahead_shrink_arm(self);
}

// PEEKING

static struct backlog_key key_at(const struct broker_backlog *self,
                                 const struct read_entry *entry) {
    uint32_t batch_size = entry->id.batch_size;
    return (struct backlog_key){entry->ordinal, batch_size ? self->intake.unpacking.index : 0,
                                batch_size};
}

// The payloads of an expanded batch are parts of one slab.
static void entry_unpack(struct broker_backlog *self, const struct read_entry *entry) {
    struct backlog_intake *intake = &self->intake;
    backlog_unpacking_open(&intake->unpacking, rt_loop_slabs(self->loop), &entry->chunks,
                           entry->payload);
    const struct rt_slab *slab = intake->unpacking.message->payload.slab;
    if (slab && slab != entry->payload.slab && !slab->budget)
        intake->unpacked_bytes = slab->capacity;
    memory_charge_update(self);
}

// Returns whether there is memory to unpack the entry. If not, the entries go back to the
// subscription. Their own bytes do not count, or they would never fit.
static bool may_unpack(struct broker_backlog *self, const struct read_entry *entry) {
    if (!entry->may_expand || self->intake.unpacking.decoder) return true;
    const struct rt_budget *budget = backlog_budget(self);
    if (rt_budget_used(budget) <= rt_budget_room(budget) / 4 * 3 + 2 * self->intake.bytes ||
        backlog_may_read(self))
        return true;
    backlog_intake_release(self);
    return false;
}

// Goes to the next ready message of the first entry. Returns false if it has none.
static bool ready_message_find(struct broker_backlog *self, const struct read_entry *entry) {
    struct backlog_unpacking *unpacking = &self->intake.unpacking;
    uint32_t batch_size = entry->id.batch_size;
    if (!batch_size && !backlog_is_ready(self, key_at(self, entry))) return false;
    if (!entry->is_plain && !unpacking->decoder) entry_unpack(self, entry);
    if (!batch_size) return true;
    for (; unpacking->message && unpacking->index < batch_size; backlog_unpacking_next(unpacking)) {
        if (backlog_is_ready(self, key_at(self, entry))) return true;
    }
    if (unpacking->index < batch_size)  // the unreadable rest was one message
        backlog_ack_in_batch(self, key_at(self, entry), batch_size - unpacking->index);
    return false;
}

static void permits_raise(struct broker_backlog *self, size_t wanted) {
    int64_t missing = (int64_t)wanted - self->consumer.permits;
    broker_consumer_flow(&self->consumer, missing > 0 ? (uint32_t)missing : 0);
}

static void read_ahead_window_fill(struct broker_backlog *self) {
    const struct backlog_intake *intake = &self->intake;
    bool has_few = (int64_t)intake->count + self->consumer.permits <= (int64_t)intake->window / 2;
    bool is_stalled = !self->consumer.ready_place;  // it has been full
    if (intake->count >= intake->window || intake->bytes > BYTES_MAX / 2 ||
        !(has_few || is_stalled))
        return;
    if (!lacks_memory(self) || backlog_may_read(self))
        permits_raise(self, intake->window - intake->count);
}

// Returns true if an entry of a higher priority has to be read first, and frees capacity for it.
static bool yield_to_higher_priority(struct broker_backlog *self, const struct read_entry *entry) {
    if (!self->subscription->is_ranked ||
        !broker_priorities_have_higher(self->subscription, entry->priority))
        return false;
    if (self->intake.count >= 2 * self->intake.window || backlog_intake_is_full(self))
        backlog_intake_release(self);
    permits_raise(self, WINDOW_MIN);
    return true;
}

const struct broker_backlog_message *broker_backlog_peek(struct broker_backlog *backlog) {
    struct backlog_intake *intake = &backlog->intake;
    const struct read_entry *entry;
    if (!backlog->topic || backlog->purges) return NULL;
    for (; (entry = first_entry(backlog)); first_entry_drop(backlog)) {
        if (!may_unpack(backlog, entry)) return NULL;
        if (ready_message_find(backlog, entry)) break;
    }
    intake->was_used |= !has_other_consumers(backlog);
    read_ahead_window_fill(backlog);
    if (!entry || yield_to_higher_priority(backlog, entry)) {
        const struct broker_backlog_counts counts = broker_backlog_counts(backlog);
        intake->is_awaited = counts.ready || counts.may_have_more;
        if (intake->is_awaited) read_ahead_shrink_arm(backlog);
        return NULL;
    }
    backlog->urgent.head = NULL;
    if (backlog->urgent.ordinals.count && backlog_urgent_overtakes(backlog, entry->ordinal))
        return backlog->urgent.head;
    const struct backlog_key key = key_at(backlog, entry);
    intake->head = (struct broker_backlog_message){.id = entry->id,
                                                   .decoded = intake->unpacking.message,
                                                   .entry = entry->payload,
                                                   .parts = &entry->parts,
                                                   .failures = backlog_failures_of(backlog, key),
                                                   .was_delivered = entry->was_delivered};
    if (key.batch_size) intake->head.id.index = key.index;
    return &intake->head;
}

// The next entry is loaded into the processor's cache while the caller sends this one.
static void next_entry_prefetch(const struct broker_backlog *self) {
    enum { LINE = 64, BYTES = 2048 };
    const struct read_entry *next = first_entry(self);
    for (size_t at = 0; next && at < next->payload.size && at < BYTES; at += LINE)
        __builtin_prefetch(next->payload.data + at);
}

void broker_backlog_take(struct broker_backlog *backlog) {
    struct backlog_intake *intake = &backlog->intake;
    const struct read_entry *entry = first_entry(backlog);
    assert(entry);
    backlog->urgent.turn++;
    if (backlog->urgent.head) return backlog_urgent_take(backlog);
    size_t size = entry->is_plain ? entry->parts.payload.size : intake->head.decoded->payload.size;
    (void)backlog_taken_add(&backlog->taken, key_at(backlog, entry));
    broker_stats_fetched(backlog->topic, &(struct broker_stored){size, 1, false});
    if (!entry->was_delayed) backlog_counter_take(&backlog->counter, entry->ordinal, size);
    if (intake->window < WINDOW_MAX) intake->window++;
    intake->was_used = true;
    if (!entry->id.batch_size || !ready_message_find(backlog, entry)) first_entry_drop(backlog);
    next_entry_prefetch(backlog);
}
