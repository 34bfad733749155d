// Transactions whose outcome is unknown. Outside the part of the log that a load has read, a
// transaction counts as committed unless it has an abort marker. That holds only if no entry after
// its first message is damaged or lost. Otherwise its marker has to be found, or readers wait.
//
// Ledgers that were restored from another installation may have gaps, and no coordinator ends their
// transactions. Such a transaction counts as aborted unless its commit marker is found.
//
// GAPS. With autoSkipNonRecoverableData a replay skips ledgers that are missing or archived. They
// may come back with whole transactions that no replay has seen. So a snapshot covers only the log
// before the first gap, and a reader that gets an entry of a gap waits for another replay.
#include <inttypes.h>

#include "broker/features/transactions/buffer.h"
#include "broker/storage/log/thinning.h"
#include "runtime/log.h"

struct broker_txn_unended {
    struct broker_txn_id id;
    UT_hash_handle hh;
    uint64_t first;  // ordinal of its first message that was read
};

struct gap {
    uint64_t first, last;  // ordinals; first > last: it is empty
};

static struct broker_txn_unended *unended_txn_find(const struct broker_txn_unended *table,
                                                   const struct broker_txn_id *id) {
    struct broker_txn_unended *item = NULL;
    HASH_FIND(hh, table, id, sizeof(*id), item);
    return item;
}

static void unended_txn_record(struct broker_txn_unended **table, const struct broker_txn_id *id,
                               uint64_t ordinal) {
    struct broker_txn_unended *item = unended_txn_find(*table, id);
    if (!item) {
        item = RT_NEW(struct broker_txn_unended);
        *item = (struct broker_txn_unended){.id = *id, .first = ordinal};
        HASH_ADD(hh, *table, id, sizeof(item->id), item);
    }
    if (ordinal < item->first) item->first = ordinal;
}

static void unended_txn_remove(struct broker_txn_unended **table, struct broker_txn_unended *item) {
    if (!item) return;
    HASH_DEL(*table, item);
    rt_free(item);
}

void broker_txn_outcome_seek(struct broker_txn_buffer *self, const struct broker_txn_id *id,
                             uint64_t ordinal) {
    unended_txn_record(&self->sought, id, ordinal);
}

void broker_txn_outcome_found(struct broker_txn_buffer *self, const struct broker_txn_id *id) {
    unended_txn_remove(&self->sought, unended_txn_find(self->sought, id));
    unended_txn_remove(&self->unknown, unended_txn_find(self->unknown, id));
}

static bool is_of_other_installation(const struct broker_txn_unended *item) {
    return item->id.most & BROKER_TXN_FOREIGN;
}

void broker_txn_outcomes_narrow(struct broker_txn_buffer *self) {
    struct broker_txn_unended *item, *next;
    HASH_ITER (hh, self->sought, item, next) {
        if (item->first > self->unread && !is_of_other_installation(item))
            unended_txn_remove(&self->sought, item);
    }
}

// Aborts another installation's transactions whose marker was not found. The last entry stands in
// for the marker, so the outcome is kept as long as the messages.
static void foreign_txns_abort(struct broker_txn_buffer *self) {
    struct managed_ledger *log = self->feature.topic->log;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(log));
    struct broker_txn_unended *item, *next;
    HASH_ITER (hh, self->sought, item, next) {
        if (!is_of_other_installation(item) || item->first <= self->unread) continue;
        managed_ledger_link_chunks(log, item->first, last);
        broker_txn_record_end(self, broker_txn_get_or_add(self, &item->id), false, last);
    }
}

void broker_txn_outcomes_give_up(struct broker_txn_buffer *self) {
    const struct broker_topic *topic = self->feature.topic;
    foreign_txns_abort(self);
    if (self->sought)
        rt_log_error("broker",
                     "the markers of transactions cannot be read topic=%s count=%u "
                     "first_txn=(%" PRIu64 ",%" PRIu64 ") consequence=%s",
                     topic->full, HASH_COUNT(self->sought), self->sought->id.most,
                     self->sought->id.least,
                     topic->topics->skips_lost
                         ? "their messages are skipped (autoSkipNonRecoverableData)"
                         : "readers stop at their messages; abort-transaction-on-topic or "
                           "autoSkipNonRecoverableData=true gives them up");
    while (self->sought) {
        unended_txn_record(&self->unknown, &self->sought->id, self->sought->first);
        unended_txn_remove(&self->sought, self->sought);
    }
}

void broker_txn_outcomes_clear(struct broker_txn_buffer *self) {
    while (self->sought) unended_txn_remove(&self->sought, self->sought);
    while (self->unknown) unended_txn_remove(&self->unknown, self->unknown);
    rt_buf_fini(&self->gaps);
}

// Returns NULL if `index` is past the last gap.
static struct gap *gap_at(const struct broker_txn_buffer *self, size_t index) {
    struct gap *gaps = (void *)self->gaps.data;
    return index < self->gaps.size / sizeof(*gaps) ? &gaps[index] : NULL;
}

void broker_txn_gap_add(struct broker_txn_buffer *self, uint64_t first, uint64_t last) {
    const struct gap added = {first, last};
    struct gap *gap;
    for (size_t i = 0; (gap = gap_at(self, i)); i++) {
        if (gap->last + 1 != first || gap->first > first) continue;
        gap->last = last;
        return;
    }
    rt_buf_append(&self->gaps, RT_BYTES(&added, sizeof(added)));
}

bool broker_txn_gap_has(const struct broker_txn_buffer *self, uint64_t ordinal) {
    const struct gap *gap;
    for (size_t i = 0; (gap = gap_at(self, i)); i++) {
        if (gap->first <= ordinal && ordinal <= gap->last) return true;
    }
    return false;
}

void broker_txn_gap_reopen(struct broker_txn_buffer *self, uint64_t ordinal) {
    struct gap *gap;
    for (size_t i = 0; (gap = gap_at(self, i)); i++) {
        if (ordinal < gap->first || gap->last < ordinal) continue;
        if (self->known_from <= gap->last) self->known_from = gap->last + 1;
        gap->last = ordinal - 1;
    }
}

uint64_t broker_txn_outcome_unknown_from(const struct broker_txn_buffer *self,
                                         const struct broker_txn_id *id) {
    const struct broker_txn_unended *item = unended_txn_find(self->unknown, id);
    return item ? item->first : 0;
}

uint64_t broker_txn_outcomes_known_upto(const struct broker_txn_buffer *self) {
    const struct broker_topic *topic = self->feature.topic;
    uint64_t last = broker_topic_last_readable(topic);
    uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(topic->log));
    for (const struct broker_txn_unended *item = self->unknown; item; item = item->hh.next) {
        if (item->first <= last) last = item->first > trimmed ? item->first - 1 : trimmed;
    }
    const struct gap *gap;
    for (size_t i = 0; (gap = gap_at(self, i)); i++) {
        if (gap->first <= gap->last && gap->last > trimmed && gap->first <= last)
            last = gap->first > trimmed ? gap->first - 1 : trimmed;
    }
    return last;
}
