// The reading side of a replicator: the compacted ledger, then the log from the cursor on.
#include <stdio.h>

#include "broker/features/replication/replicator_private.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/delivery.h"
#include "runtime/log.h"

enum {
    READ_COUNT = 100,      // dispatcherMaxReadBatchSize
    READ_BYTES = 5 << 20,  // dispatcherMaxReadSizeBytes
    LARGE_BYTES = 5 << 20,
    SCARCE_BYTES = 64 << 10  // of a read while memory is scarce
};

// Whether the topic has entries that the other cluster has not confirmed.
bool replicator_has_backlog(const struct broker_replicator *self) {
    if (self->compacted.is_open) return true;
    return self->cursor->cursor &&
           managed_cursor_acks(self->cursor->cursor)->done <
               broker_ledger_list_last(managed_ledger_spans(self->topic->log));
}

// Entries that are lost for good cannot be replicated.
static void lost_entries_skip(struct broker_replicator *self, uint64_t last) {
    uint64_t first = self->read.first;
    if (!managed_ledger_has_dropped(self->topic->log, last))
        rt_log_error("broker", "lost entries are not replicated topic=%s cluster=%s count=%llu",
                     self->topic->full, self->cluster, (unsigned long long)(last - first + 1));
    for (uint64_t ordinal = first; ordinal <= last; ordinal++) replicator_entry_ack(self, ordinal);
}

static void unreadable_entries_report(struct broker_replicator *self, rt_err err) {
    const struct managed_absence *absence = managed_ledger_absence(self->topic->log);
    char why[256];
    snprintf(why, sizeof(why),
             "the next entries cannot be read here: %s; if they are lost for good, "
             "'topics skip -s pulsar.repl.%s' passes them",
             absence ? managed_absence_text(absence->err) : rt_err_text(err), self->cluster);
    replicator_stall(self, REPLICATION_LOCAL, why);
}

static void read_result_apply(struct broker_replicator *self, rt_err err) {
    const struct managed_read *read = &self->read;
    if (!err && self->compacted.is_open) {
        replication_compacted_apply_read(&self->compacted, self->cursor, &self->read);
    } else if (err == RT_ENOTFOUND && read->gone >= read->first) {
        lost_entries_skip(self, read->gone);
    } else if (err) {
        return unreadable_entries_report(self, err);
    } else {
        self->next = read->entries[read->count - 1].ordinal + 1;
    }
    replicator_continue(self);
}

// Sets the memory reservation to what was read, since a single entry may exceed the size limit of a
// read.
static void held_memory_update(struct broker_replicator *self) {
    size_t size = 0;
    if (!self->user.held_bytes) return;
    for (size_t i = 0; self->has_entries && i < self->read.count; i++)
        size += self->read.entries[i].payload.size + ENTRY_COST;
    replication_memory_set(&self->user, size);
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct broker_replicator *self = rt_container_of(read, struct broker_replicator, read);
    struct broker_topic *topic = self->topic;
    self->is_reading = false;
    self->has_entries = !err;
    self->read_at = 0;
    if (err) managed_read_fini(read);
    held_memory_update(self);
    if (self->is_stale || self->state != REPLICATOR_STARTED) {
        self->is_stale = false;
        replicator_entries_drop(self);
        replicator_continue(self);
        replicator_maybe_free(self);
    } else {
        read_result_apply(self, err);
    }
    broker_topic_drop(topic);
}

// Prepares a read of up to `count` entries. Returns false if it has to wait.
static bool read_prepare(struct broker_replicator *self, uint64_t count) {
    bool is_scarce = replicator_is_memory_scarce(self);
    if (!replicator_has_capacity(self) || (self->in_flight && is_scarce)) return false;
    // The entry may be of any size, so few replicators read at a time while the tenant has no free
    // memory.
    size_t bytes = broker_topic_lacks_memory(self->topic, self->next) ? LARGE_BYTES : SCARCE_BYTES;
    if (is_scarce && !replication_memory_reserve(&self->user, bytes)) {
        rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
        return false;
    }
    self->read =
        (struct managed_read){.first = self->next,
                              .count_max = count < READ_COUNT ? (unsigned)count : READ_COUNT,
                              .size_max = is_scarce ? SCARCE_BYTES : READ_BYTES,
                              .is_shared = true};
    return true;
}

// Returns false once the other cluster has confirmed all compacted messages.
static bool compacted_read_next(struct broker_replicator *self) {
    if (!read_prepare(self, READ_COUNT)) return true;
    rt_err err =
        replication_compacted_read(&self->compacted, self->cursor, &self->read, on_entries_read);
    self->is_reading = !err;
    if (!err) broker_topic_hold(self->topic);
    replicator_memory_release(self);
    if (err == RT_EAGAIN)
        replicator_stall(self, REPLICATION_LOCAL, "the compacted ledger cannot be opened");
    if (err != RT_ENOTFOUND || self->in_flight) return true;
    replication_compacted_close(&self->compacted, self->cursor);
    return false;
}

static void read_next(struct broker_replicator *self) {
    if (self->compacted.is_open && compacted_read_next(self)) return;
    const struct broker_acks *acks = managed_cursor_acks(self->cursor->cursor);
    uint64_t from = self->next > acks->done ? self->next : acks->done + 1;
    self->next = broker_acks_next_open(acks, from);
    uint64_t readable = broker_topic_last_readable(self->topic);  // before an open transaction
    if (self->next > readable && !self->in_flight) replicator_end_stall(self);
    if (self->next > readable || !read_prepare(self, readable - self->next + 1)) return;
    self->is_reading = true;
    broker_topic_hold(self->topic);
    managed_ledger_read(self->topic->log, &self->read, on_entries_read);
}

void replicator_continue(struct broker_replicator *self) {
    if (self->state != REPLICATOR_STARTED || self->is_reading || !self->cursor) return;
    if (!self->cursor->cursor) return replicator_end_stall(self);  // see broker_replicator_forward
    bool waits = false;
    while (!waits && self->has_entries && self->read_at < self->read.count) {
        waits = !replicator_entry_handle(self, &self->read.entries[self->read_at]);
        self->read_at += !waits;
    }
    if (waits) return;
    replicator_entries_drop(self);
    read_next(self);
}
