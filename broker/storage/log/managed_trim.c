// Deletes ledgers that consumers and retention need no more.
#include "broker/storage/log/managed_trim.h"

#include "broker/storage/log/managed_tail.h"
#include "broker/storage/log/pages/internal.h"
#include "broker/storage/log/thinning.h"

bool managed_retention_keeps(int64_t ms, int64_t bytes, int64_t age_ms, int64_t left) {
    return (ms < 0 || age_ms < ms) && (bytes < 0 || left < bytes);
}

static bool is_retained(const struct managed_options *options, int64_t closed_ms, int64_t now_ms,
                        int64_t left) {
    return managed_retention_keeps(options->retention_ms, options->retention_bytes,
                                   now_ms - closed_ms, left);
}

// Excludes paged ledgers.
static int64_t size_of(const struct managed_draft *draft) {
    const struct managed_ledger *ledger = draft->owner;
    // The record has 0 for the current ledger.
    int64_t size = ledger->current ? ledger_length(ledger->current->writer) : 0;
    for (size_t i = 0; i < draft->next.ledger_count; i++) size += draft->next.ledgers[i].size;
    return size;
}

// Whether a ledger can be deleted: no cursor needs it, and either its retention time is over or the
// ledgers after it, which have `left` bytes, have at least retention_bytes.
static bool is_trimmable(const struct managed_op *op, const struct managed_ledger *ledger,
                         int64_t id, int64_t closed_ms, int64_t left) {
    const struct broker_ledger_span *span = broker_ledger_list_find(&ledger->ledger_list, id);
    if (!span || span->before + span->entries > op->consumed) return false;
    return op->ignores_retention ||
           (op->discarded && span->before + span->entries <= op->discarded) ||
           !is_retained(&ledger->options, closed_ms, (int64_t)managed_now_ms(ledger), left);
}

// Returns how many of the first rows can be deleted. `left` includes their bytes.
static size_t trim_count(const struct managed_op *op, const struct managed_ledger *ledger,
                         const struct proto_ml_ledger *rows, size_t count_max, int64_t left) {
    size_t count = 0;
    for (; count < count_max; count++) {
        left -= rows[count].size;
        if (!is_trimmable(op, ledger, rows[count].ledger, rows[count].closed_ms, left)) break;
    }
    return count;
}

// Trims the ledgers in pages, reading only the page in which the trim ends. Returns whether the
// draft has changed.
static bool pages_trim(const struct managed_op *op, struct managed_draft *draft) {
    const struct managed_ledger *ledger = draft->owner;
    struct broker_directory *directory = &ledger->work->directory;
    const size_t former_count = directory->count;
    int64_t left = size_of(draft);
    for (size_t i = 0; i < directory->count; i++) left += (int64_t)directory->pages[i].bytes;
    for (; directory->count; directory->pages++, directory->count--) {
        const struct broker_page *page = directory->pages;
        const int64_t with_page = left;
        left -= (int64_t)page->bytes;
        if (is_trimmable(op, ledger, page->last_ledger, page->closed_ms, left)) continue;
        if (!is_trimmable(op, ledger, page->first_ledger, page->first_closed_ms, with_page)) break;
        const struct proto_ml_ledger *rows = managed_draft_page_rows(draft, page);
        size_t count = rows ? trim_count(op, ledger, rows, page->count, with_page) : 0;
        if (count == page->count) continue;
        if (!count) break;
        managed_draft_page_trim(draft, rows, count);
        return true;
    }
    return directory->count < former_count;
}

static bool trim_edit(struct managed_op *op, struct managed_draft *draft) {
    const struct managed_ledger *ledger = draft->owner;
    bool has_changed = pages_trim(op, draft);
    if (ledger->work->directory.count) return has_changed;
    // The last ledger can be deleted only if it is closed.
    size_t closed = draft->next.ledger_count - (ledger->current && draft->next.ledger_count);
    size_t count = trim_count(op, ledger, draft->ledgers, closed, size_of(draft));
    for (size_t i = 0; i < count; i++) managed_draft_delete(draft, &draft->ledgers[i], false);
    draft->ledgers += count;
    draft->next.ledgers = draft->ledgers;
    draft->next.ledger_count -= count;
    return has_changed || count > 0;
}

void managed_ledger_trim(struct managed_ledger *ledger, struct managed_op *op, uint64_t consumed,
                         managed_op_done_fn *done) {
    managed_ledger_discard(ledger, op, consumed, 0, done);
}

void managed_ledger_discard(struct managed_ledger *ledger, struct managed_op *op, uint64_t consumed,
                            uint64_t discarded, managed_op_done_fn *done) {
    *op = (struct managed_op){.consumed = consumed,
                              .discarded = discarded < consumed ? discarded : consumed};
    managed_caches_expire(ledger);
    managed_page_cache_clear(ledger, true);
    managed_ledger_change(ledger, op, trim_edit, done);
}

void managed_ledger_truncate(struct managed_ledger *ledger, struct managed_op *op,
                             uint64_t consumed, managed_op_done_fn *done) {
    *op =
        (struct managed_op){.consumed = consumed, .discarded = consumed, .ignores_retention = true};
    managed_read_cache_clear(ledger, false);
    managed_ledger_change(ledger, op, trim_edit, done);
}

static bool consumed_ledgers_thin_edit(struct managed_op *op, struct managed_draft *draft) {
    struct managed_thinning *thinning = rt_container_of(op, struct managed_thinning, op);
    const struct managed_ledger *ledger = draft->owner;
    int64_t now_ms = (int64_t)managed_now_ms(ledger), left = size_of(draft);
    size_t count = draft->next.ledger_count, kept = 0;
    const struct broker_directory *pages = &ledger->info->directory;  // which are never thinned
    uint64_t last_kept =                                              // ordinal
        pages->count ? managed_page_end(ledger, &pages->pages[pages->count - 1]) : 0;
    for (size_t i = 0; i < count; i++) {
        const struct proto_ml_ledger item = draft->ledgers[i];
        const struct broker_ledger_span *span =
            broker_ledger_list_find(&ledger->ledger_list, item.ledger);
        left -= item.size;
        if (i + MANAGED_UNTHINNED_LEDGERS < count && span &&
            span->before + span->entries <= thinning->last &&
            !is_retained(&ledger->options, item.closed_ms, now_ms, left) &&
            !managed_ledger_has_linked_chunks(ledger, last_kept, span) &&
            thinning->is_consumed(thinning, span)) {
            managed_draft_delete(draft, &item, false);
            if (kept)
                managed_draft_mark_gap(draft, kept - 1);
            else
                managed_draft_page_mark_gap(draft);
            continue;
        }
        draft->ledgers[kept++] = item;
        if (span) last_kept = span->before + span->entries;
    }
    draft->next.ledger_count = kept;
    return kept < count;
}

void managed_ledger_thin(struct managed_ledger *ledger, struct managed_thinning *thinning,
                         managed_op_done_fn *done) {
    thinning->op = (struct managed_op){0};
    managed_ledger_change(ledger, &thinning->op, consumed_ledgers_thin_edit, done);
}

void managed_ledger_set_retention(struct managed_ledger *ledger, int64_t ms, int64_t bytes) {
    ledger->options.retention_ms = ms;
    ledger->options.retention_bytes = bytes;
}

void managed_ledger_set_roll_limits(struct managed_ledger *ledger,
                                    const struct managed_options *limits) {
    ledger->options.bytes_max = limits->bytes_max;
    ledger->options.age_min_ms = limits->age_min_ms;
    ledger->options.age_max_ms = limits->age_max_ms;
    if (managed_is_writable(ledger) && managed_is_full(ledger)) managed_run_later(ledger);
}
