// Reads delayed entries shortly before they are due.
//
// Entries that are due at the same time are scattered over the log, and a bookie has to unpack a
// whole extent for each of them. So the entries of the next seconds are read together, in the order
// of the log: then one extent serves many. This only fills a cache. The dispatch reads an entry
// that is missing there, and it alone handles errors.
#include "broker/features/delayed/delaying.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/prefetched.h"
#include "broker/storage/log/readers/scattered_read.h"
#include "broker/topic/topic.h"

enum {
    AHEAD_MS = 10000,
    ROUND_COUNT_MIN = 1000,  // fewer entries seldom share an extent
    ROUND_COUNT_MAX = 50000,
    ENTRY_OVERHEAD = 64,  // memory of a cached entry besides its payload
    READ_BYTES_MAX = 512 << 10,
    IDLE_MS = 1000  // between two attempts that find nothing to read
};

// Whether a consumer will get the entry when it is due.
static bool is_entry_wanted(const struct broker_topic *topic, uint64_t ordinal) {
    for (const struct broker_subscription *subscription = topic->subscriptions; subscription;
         subscription = subscription->hh.next) {
        if (subscription->consumer_count && broker_subscription_is_shared(subscription) &&
            !broker_acks_has(broker_subscription_acks(subscription), ordinal))
            return true;
    }
    return false;
}

// READING A ROUND

static void read_next(struct broker_delaying *self);

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct broker_delaying *self = rt_container_of(read, struct broker_delaying, prefetch.read);
    struct broker_ordinal_set *ordinals = &self->prefetch.ordinals;
    struct broker_topic *topic = self->feature.topic;
    unsigned count = 0;
    // A scattered read also returns entries that lie between the wanted ones.
    for (unsigned i = 0; !err && i < read->count; i++) {
        if (broker_ordinal_set_remove(ordinals, read->entries[i].ordinal))
            read->entries[count++] = read->entries[i];
        else
            rt_slice_drop(&read->entries[i].payload);
    }
    read->count = count;
    if (err || self->is_closing || !managed_prefetched_add(topic->log, read->entries, count))
        broker_ordinal_set_clear(ordinals);
    managed_read_fini(read);
    read_next(self);
    broker_topic_drop(topic);
}

static void read_next(struct broker_delaying *self) {
    struct broker_delay_prefetch *prefetch = &self->prefetch;
    struct broker_topic *topic = self->feature.topic;
    uint64_t ordinals[MANAGED_GATHER_MAX], ordinal = 0;
    unsigned count = 0;
    while (count < MANAGED_GATHER_MAX &&
           (ordinal = broker_ordinal_set_next(&prefetch->ordinals, ordinal + 1))) {
        if (broker_ordinal_set_has(&self->index.later, ordinal) &&
            is_entry_wanted(topic, ordinal) && !managed_ledger_is_in_tail(topic->log, ordinal) &&
            (count || !managed_ledger_reads_tiered(topic->log, ordinal)))
            ordinals[count++] = ordinal;
        else
            (void)broker_ordinal_set_remove(&prefetch->ordinals, ordinal);
    }
    if (count && !prefetch->is_reading) managed_prefetched_begin(topic->log);
    prefetch->is_reading = count > 0;
    if (!count) return broker_ordinal_set_clear(&prefetch->ordinals);
    broker_topic_hold(topic);
    prefetch->read.size_max = READ_BYTES_MAX;
    managed_ledger_read_scattered(topic->log, &prefetch->read, ordinals, count, on_entries_read);
}

// PLANNING A ROUND

// The number of entries that fit into the cache, by the mean size of the log's entries.
static size_t round_count_max(const struct managed_ledger *log) {
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    uint64_t first = broker_ledger_list_first(spans), last = broker_ledger_list_last(spans);
    if (last <= first) return 0;
    uint64_t size = managed_ledger_bytes_behind(log, first) / (last - first) + ENTRY_OVERHEAD;
    size_t room = managed_prefetched_room(log), count = (room - room / 8) / size;
    return count < ROUND_COUNT_MAX ? count : ROUND_COUNT_MAX;
}

void broker_delay_prefetch(struct broker_delaying *self, uint64_t now_ms) {
    struct broker_delay_prefetch *prefetch = &self->prefetch;
    struct broker_ordinal_set *ordinals = &prefetch->ordinals;
    struct managed_ledger *log = self->feature.topic->log;
    if (prefetch->is_reading || now_ms < prefetch->next_ms) return;
    // Plans the next round only once the last round's entries begin to be due, so that the cache
    // can drop the round before it. Planning may take several calls.
    const size_t left_max = prefetch->round_count - prefetch->round_count / 8;
    if (!ordinals->count && (self->index.later.count < ROUND_COUNT_MIN ||
                             broker_delays_prefetch_count(&self->index) > left_max))
        return;
    size_t max = round_count_max(log);
    if (max >= ROUND_COUNT_MIN && max > ordinals->count &&
        !broker_delays_pick_for_prefetch(&self->index, now_ms + AHEAD_MS, max - ordinals->count,
                                         ordinals))
        return;
    prefetch->round_count = ordinals->count;
    if (ordinals->count < ROUND_COUNT_MIN) prefetch->next_ms = now_ms + IDLE_MS;
    // Entries that are mostly due in the order of the log are read cheaply when they are due.
    if (ordinals->count < ROUND_COUNT_MIN ||
        broker_delays_prefetch_jump_count(&self->index) < ordinals->count / 8)
        return broker_ordinal_set_clear(ordinals);
    read_next(self);
}
