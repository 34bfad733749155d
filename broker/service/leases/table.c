#include "broker/service/leases/table.h"

#include <assert.h>

#include "broker/service/leases/singles.h"
#include "runtime/loop.h"
#include "runtime/mem.h"

enum { SPENT_DURATION_MS = 30000 };

static struct lease_entry *entry_of(const struct rt_list *node) {
    return rt_container_of(node, struct lease_entry, link);
}

// ENTRIES

struct lease_entry *lease_entry_new(uint32_t count, struct rt_slice batch) {
    struct lease_entry *entry = rt_alloc_zero(1, sizeof(*entry) + count * sizeof(*entry->messages));
    entry->count = count;
    entry->batch = batch;
    rt_list_init(&entry->changed_link);
    return entry;
}

void lease_entry_free(struct lease_entry *entry) {
    rt_slice_drop(&entry->batch);
    rt_slice_drop(&entry->original);
    rt_buf_fini(&entry->earlier_chunks);
    rt_free(entry);
}

static size_t entry_bytes(const struct lease_entry *entry) {
    return sizeof(*entry) + entry->count * sizeof(*entry->messages) + entry->batch.size +
           entry->original.size;
}

static void entry_mark_changed(struct lease_table *table, struct lease_entry *entry) {
    if (!rt_list_is_linked(&entry->changed_link))
        rt_list_push_back(&table->changed, &entry->changed_link);
}

static void entry_mark_kept(struct lease_table *table, struct lease_entry *entry) {
    if (!entry->is_kept) table->fresh_bytes -= entry_bytes(entry);
    entry->is_kept = true;
}

void lease_table_init(struct lease_table *table) {
    *table = (struct lease_table){.first_end_ns = UINT64_MAX};
    rt_list_init(&table->entries);
    rt_list_init(&table->changed);
}

void lease_table_fini(struct lease_table *table) {
    rt_list_each_safe (node, &table->entries) lease_table_remove(table, entry_of(node));
    assert(!table->bytes && !table->free_bytes && !table->fresh_bytes);
}

static bool needs_parking(const struct lease_table *table, const struct lease_message *message) {
    return !table->terms.is_durable && message->failures &&
           message->failures >= table->terms.deliveries_max;
}

void lease_table_add(struct lease_table *table, struct lease_entry *entry) {
    struct rt_list *before = table->entries.prev;
    while (before != &table->entries && entry_of(before)->offset > entry->offset)
        before = before->prev;
    if (before != &table->entries && entry_of(before)->offset == entry->offset)
        return lease_entry_free(entry);
    rt_list_insert_before(before->next, &entry->link);
    entry->is_kept = !entry->ordinal || entry->earlier_chunks.size;
    for (uint32_t i = 0; i < entry->count; i++) {
        struct lease_message *message = &entry->messages[i];
        if (message->state == LEASE_FREE && needs_parking(table, message))
            message->state = LEASE_SPENT;
        entry->counts[message->state]++;
        entry->is_kept |= message->failures || message->state == LEASE_LEASED;
        if (message->state == LEASE_LEASED && message->end_ns < table->first_end_ns)
            table->first_end_ns = message->end_ns;
    }
    for (unsigned state = 0; state < LEASE_STATES; state++)
        table->counts[state] += entry->counts[state];
    table->entry_count++;
    table->bytes += entry_bytes(entry);
    if (!entry->is_kept) table->fresh_bytes += entry_bytes(entry);
    if (entry->counts[LEASE_FREE])
        table->free_bytes += entry_bytes(entry);
    else if (entry->counts[LEASE_FINISHED] == entry->count)
        entry_mark_changed(table, entry);
}

void lease_table_remove(struct lease_table *table, struct lease_entry *entry) {
    for (unsigned state = 0; state < LEASE_STATES; state++)
        table->counts[state] -= entry->counts[state];
    table->entry_count--;
    table->bytes -= entry_bytes(entry);
    if (!entry->is_kept) table->fresh_bytes -= entry_bytes(entry);
    if (entry->batch.slab && rt_slab_is_shared(entry->batch.slab))
        rt_slab_recharge(entry->batch.slab, NULL, table->budget);
    if (entry->counts[LEASE_FREE]) table->free_bytes -= entry_bytes(entry);
    rt_list_remove(&entry->link);
    rt_list_remove(&entry->changed_link);
    lease_entry_free(entry);
}

// MESSAGES

static void message_set_state(struct lease_table *table, struct lease_entry *entry,
                              struct lease_message *message, enum lease_state state) {
    assert(message->state != LEASE_FINISHED && message->state != state);
    table->counts[message->state]--;
    table->counts[state]++;
    if (!--entry->counts[message->state] && message->state == LEASE_FREE)
        table->free_bytes -= entry_bytes(entry);
    if (!entry->counts[state]++ && state == LEASE_FREE) table->free_bytes += entry_bytes(entry);
    message->state = state;
    bool has_failures = message->failures && !table->terms.is_durable;
    if (state != LEASE_LEASED && (has_failures || !entry->ordinal))
        table->have_failures_changed = true;
    if (state == LEASE_FINISHED) entry_mark_changed(table, entry);
}

static void message_renew(struct lease_table *table, struct lease_message *message,
                          uint64_t now_ns) {
    message->end_ns = now_ns + table->terms.duration_ms * RT_NS_PER_MS;
    if (message->end_ns < table->first_end_ns) table->first_end_ns = message->end_ns;
}

static void message_release(struct lease_table *table, struct lease_entry *entry,
                            struct lease_message *message) {
    message->failures++;
    message_set_state(table, entry, message,
                      needs_parking(table, message) ? LEASE_SPENT : LEASE_FREE);
}

static void leased_runs_add_message(struct rt_buf *runs, const struct lease_entry *entry,
                                    uint32_t index, uint32_t deliveries) {
    const struct broker_lease_run run = {entry->offset + index, entry->offset + index, deliveries};
    struct broker_lease_run *last =
        runs->size ? (void *)(runs->data + runs->size - sizeof(run)) : NULL;
    if (index && last && last->last + 1 == run.first && last->deliveries == deliveries)
        last->last++;
    else
        rt_buf_append(runs, RT_BYTES(&run, sizeof(run)));
}

// TAKING

bool lease_table_may_lease(const struct lease_table *table) {
    uint32_t most = table->terms.is_ordered ? 1 : table->terms.leases_max;
    return table->counts[LEASE_FREE] && table->counts[LEASE_LEASED] < most;
}

// The last delivery of a message is made alone, so that a message that crashes its holders does not
// take its neighbors with it. Returns false if nothing more is to be taken.
static bool entry_lease(struct lease_table *table, struct lease_entry *entry,
                        const struct lease_taking *taking) {
    struct broker_lease_appetite *appetite = taking->appetite;
    for (uint32_t i = 0; i < entry->count; i++) {
        struct lease_message *message = &entry->messages[i];
        if (message->state != LEASE_FREE) continue;
        bool is_last = message->failures + 1 >= table->terms.deliveries_max;
        if (is_last && appetite->has_taken) return false;
        message_set_state(table, entry, message, LEASE_LEASED);
        message_renew(table, message, taking->now_ns);
        message->holder = taking->holder;
        leased_runs_add_message(taking->runs, entry, i, message->failures + 1);
        appetite->has_taken = true;
        appetite->messages = is_last ? 0 : appetite->messages - 1;
        if (is_last || !lease_table_may_lease(table) || (appetite->is_exact && !appetite->messages))
            return false;
    }
    return appetite->messages > 0;
}

void lease_table_take(struct lease_table *table, const struct lease_taking *taking) {
    struct broker_lease_appetite *appetite = taking->appetite;
    bool goes_on = lease_table_may_lease(table) && appetite->messages > 0;
    for (struct rt_list *node = table->entries.next; goes_on && node != &table->entries;
         node = node->next) {
        struct lease_entry *entry = entry_of(node);
        uint32_t free_count = entry->counts[LEASE_FREE];
        if (!free_count) continue;
        if (appetite->has_taken && (int64_t)entry->batch.size > appetite->bytes) return;
        goes_on = entry_lease(table, entry, taking);
        if (entry->counts[LEASE_FREE] == free_count) return;
        entry_mark_kept(table, entry);
        const struct rt_slice batch = rt_slice_hold(entry->batch);
        rt_buf_append(taking->batches, RT_BYTES(&batch, sizeof(batch)));
        appetite->bytes -= (int64_t)batch.size;
    }
}

// SETTLING

// Moves `node` on to the entry with this offset. Returns NULL if there is none.
static struct lease_message *message_seek(const struct lease_table *table, struct rt_list **node,
                                          int64_t offset) {
    for (; *node != &table->entries && entry_of(*node)->offset <= offset; *node = (*node)->next) {
        struct lease_entry *entry = entry_of(*node);
        if (offset - entry->offset < entry->count) return &entry->messages[offset - entry->offset];
    }
    return NULL;
}

static bool holder_leases_all(const struct lease_table *table, uint64_t holder,
                              const struct broker_lease_settlement *settlements, size_t count) {
    struct rt_list *node = table->entries.next;
    for (size_t i = 0; i < count; i++) {
        assert(!i || settlements[i - 1].last < settlements[i].first);
        for (int64_t offset = settlements[i].first; offset <= settlements[i].last; offset++) {
            const struct lease_message *message = message_seek(table, &node, offset);
            if (!message || message->state != LEASE_LEASED || message->holder != holder)
                return false;
        }
    }
    return true;
}

bool lease_table_settle(struct lease_table *table, uint64_t holder,
                        const struct broker_lease_settlement *settlements, size_t count,
                        uint64_t now_ns) {
    if (!holder_leases_all(table, holder, settlements, count)) return false;
    struct rt_list *node = table->entries.next;
    for (size_t i = 0; i < count; i++) {
        for (int64_t offset = settlements[i].first; offset <= settlements[i].last; offset++) {
            struct lease_message *message = message_seek(table, &node, offset);
            assert(message);
            switch (settlements[i].verdict) {
            case BROKER_LEASE_FINISH:
                message_set_state(table, entry_of(node), message, LEASE_FINISHED);
                break;
            case BROKER_LEASE_RELEASE: message_release(table, entry_of(node), message); break;
            case BROKER_LEASE_RENEW: message_renew(table, message, now_ns); break;
            }
        }
    }
    return true;
}

// DURABLE LEASES

static void message_lease_to_holder(struct lease_table *table, struct lease_entry *entry,
                                    struct lease_message *message,
                                    const struct lease_claim *claim) {
    if (message->state == LEASE_FREE) message_set_state(table, entry, message, LEASE_LEASED);
    message->holder = claim->holder;
    message->end_ns = claim->end_ns;
    if (claim->end_ns < table->first_end_ns) table->first_end_ns = claim->end_ns;
    table->have_leases_changed = true;
    entry_mark_kept(table, entry);
}

struct single_taking {
    const struct lease_taking *taking;
    lease_passes_fn *passes;
    void *context;
    bool takes_spent;
};

// Returns false if nothing more is to be taken.
static bool single_message_try_take(struct lease_table *table, struct lease_entry *entry,
                                    uint32_t index, struct single_taking *self) {
    const struct lease_taking *taking = self->taking;
    struct broker_lease_appetite *appetite = taking->appetite;
    struct lease_message *message = &entry->messages[index];
    const struct rt_bytes single = lease_single_at(rt_slice_bytes(entry->batch), index);
    const bool is_spent = message->failures >= table->terms.deliveries_max;
    if (appetite->has_taken &&
        (is_spent != self->takes_spent || (int64_t)single.size > appetite->bytes))
        return false;
    enum lease_passage passage = is_spent ? LEASE_PASSES : self->passes(self->context, single);
    if (passage == LEASE_IS_UNWANTED) message_set_state(table, entry, message, LEASE_FINISHED);
    if (passage != LEASE_PASSES) return passage == LEASE_IS_UNWANTED;
    const uint64_t duration_ms = is_spent ? SPENT_DURATION_MS : table->terms.duration_ms;
    const struct lease_claim claim = {entry->offset + index, taking->holder,
                                      taking->now_ns + duration_ms * RT_NS_PER_MS};
    const struct broker_lease_run run = {claim.offset, claim.offset, message->failures + 1};
    const struct rt_slice slice =
        rt_slice_sub(entry->batch, (size_t)(single.data - entry->batch.data), single.size);
    message_lease_to_holder(table, entry, message, &claim);
    rt_buf_append(taking->runs, RT_BYTES(&run, sizeof(run)));
    rt_buf_append(taking->batches, RT_BYTES(&slice, sizeof(slice)));
    self->takes_spent = is_spent;
    appetite->has_taken = true;
    appetite->bytes -= (int64_t)single.size;
    // Ordered leases stop after a placeholder: no consumer gets it, so none could get the messages
    // leased after it.
    return --appetite->messages > 0 && table->counts[LEASE_LEASED] < table->terms.leases_max &&
           !(table->terms.is_ordered && lease_single_is_placeholder(single));
}

void lease_table_take_singles(struct lease_table *table, const struct lease_taking *taking,
                              lease_passes_fn *passes, void *context) {
    struct single_taking self = {taking, passes, context, false};
    if (!lease_table_may_lease(table) || taking->appetite->messages <= 0) return;
    rt_list_each (node, &table->entries) {
        struct lease_entry *entry = entry_of(node);
        for (uint32_t i = 0; i < entry->count && entry->counts[LEASE_FREE]; i++) {
            if (entry->messages[i].state == LEASE_FREE &&
                !single_message_try_take(table, entry, i, &self))
                return;
        }
    }
}

// Accepts a holder that is newer than the recorded one: its lease came from a broker that failed to
// store it.
rt_err lease_table_settle_single(struct lease_table *table, const struct lease_claim *claim) {
    struct rt_list *node = table->entries.next;
    struct lease_message *message = message_seek(table, &node, claim->offset);
    if (!message) return RT_ENOTFOUND;
    if (message->state == LEASE_FINISHED) return RT_OK;
    if (claim->holder < message->holder) return RT_EACCESS;
    if (!claim->end_ns) {
        message_set_state(table, entry_of(node), message, LEASE_FINISHED);
        table->have_leases_changed |= !table->counts[LEASE_LEASED];
        return RT_OK;
    }
    if (message->state == LEASE_FREE && message->holder == claim->holder && message->failures)
        message->failures--;  // its delivery goes on
    message_lease_to_holder(table, entry_of(node), message, claim);
    return RT_OK;
}

// ENDS

void lease_table_release(struct lease_table *table, uint64_t holder, uint64_t now_ns) {
    table->first_end_ns = UINT64_MAX;
    rt_list_each (node, &table->entries) {
        struct lease_entry *entry = entry_of(node);
        for (uint32_t i = 0; i < entry->count && entry->counts[LEASE_LEASED]; i++) {
            struct lease_message *message = &entry->messages[i];
            if (message->state != LEASE_LEASED) continue;
            if (message->holder == holder || message->end_ns <= now_ns)
                message_release(table, entry, message);
            else if (message->end_ns < table->first_end_ns)
                table->first_end_ns = message->end_ns;
        }
    }
}

void lease_table_park_exhausted(struct lease_table *table, lease_parks_fn *parks, void *context) {
    for (struct rt_list *node = table->entries.next; table->counts[LEASE_SPENT];
         node = node->next) {
        struct lease_entry *entry = entry_of(node);
        for (uint32_t i = 0; entry->counts[LEASE_SPENT]; i++) {
            if (entry->messages[i].state != LEASE_SPENT) continue;
            message_set_state(table, entry, &entry->messages[i],
                              parks(context, entry, i) ? LEASE_PARKING : LEASE_FINISHED);
        }
    }
}

void lease_table_finish_parked(struct lease_table *table, int64_t offset) {
    struct rt_list *node = table->entries.next;
    struct lease_message *message = message_seek(table, &node, offset);
    if (message && message->state == LEASE_PARKING)
        message_set_state(table, entry_of(node), message, LEASE_FINISHED);
}

void lease_table_finish_free_below(struct lease_table *table, struct lease_entry *entry,
                                   int64_t offset) {
    for (uint32_t i = 0; i < entry->count && entry->offset + i < offset; i++) {
        if (entry->messages[i].state == LEASE_FREE)
            message_set_state(table, entry, &entry->messages[i], LEASE_FINISHED);
    }
}

void lease_table_list_failures(const struct lease_table *table, struct rt_buf *runs) {
    rt_list_each (node, &table->entries) {
        const struct lease_entry *entry = entry_of(node);
        for (uint32_t i = 0; i < entry->count; i++) {
            const struct lease_message *message = &entry->messages[i];
            if (message->failures && message->state != LEASE_FINISHED && !table->terms.is_durable)
                leased_runs_add_message(runs, entry, i, message->failures);
            else if (!entry->ordinal && message->state == LEASE_FINISHED)
                leased_runs_add_message(runs, entry, i, LEASE_FINISHED_MARK);
        }
    }
}
