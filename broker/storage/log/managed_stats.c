#include "broker/storage/log/managed_stats.h"

#include "broker/storage/log/cursor_internal.h"

static const char *state_of(const struct managed_ledger *ledger) {
    if (ledger->info->info.has_terminated) return "Terminated";
    if (ledger->lost == RT_ELOCKED) return "Fenced";
    if (ledger->lost || ledger->is_closing) return "Closed";
    if (ledger->job == MANAGED_JOB_ROLLOVER) return "CreatingLedger";
    return ledger->current ? "LedgerOpened" : "ClosedLedger";
}

static size_t list_count(const struct rt_list *list) {
    size_t count = 0;
    rt_list_each (node, list) count++;
    return count;
}

void managed_ledger_stats(const struct managed_ledger *ledger, struct managed_stats *stats) {
    *stats = (struct managed_stats){
        .state = state_of(ledger), .version = ledger->version, .open_ledger = -1};
    stats->pending_adds = list_count(&ledger->queue) + list_count(&ledger->sent);
    stats->failed_ms = ledger->rollover_failed_ms;
    if (!ledger->current) return;
    stats->open_ledger = ledger->current->id;
    stats->open_entries =
        broker_ledger_list_at(&ledger->ledger_list, ledger->ledger_list.count - 1)->entries;
    stats->open_bytes = (uint64_t)ledger_length(ledger->current->writer);
    stats->open_since_ms = ledger->current_since_ms;
}

uint64_t managed_ledger_stalled_ns(const struct managed_ledger *ledger) {
    return ledger->pending_bytes ? rt_loop_now(ledger->context->loop) - ledger->progress_ns : 0;
}

// The record contains the size of closed ledgers only.
struct managed_size managed_ledger_size(const struct managed_ledger *ledger, size_t index) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct proto_ml_ledger *item = &info->ledgers[index];
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&ledger->ledger_list, item->ledger);
    bool is_last = index + 1 == info->ledger_count;
    int64_t bytes = item->size;
    if (ledger->current && ledger->current->id == item->ledger)
        bytes = ledger_length(ledger->current->writer);
    else if (is_last && ledger->has_closed)
        bytes = ledger->closed_bytes;
    return (struct managed_size){span ? span->entries : 0, bytes > 0 ? (uint64_t)bytes : 0};
}

// Within a page the estimate is from the average entry size of the page.
static uint64_t paged_bytes_behind(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    if (!directory->count) return 0;
    int64_t id = broker_position_of(&ledger->ledger_list, ordinal + 1).ledger;
    uint64_t sum = 0;
    for (size_t i = directory->count; i-- && directory->pages[i].last_ledger >= id;) {
        const struct broker_page *page = &directory->pages[i];
        uint64_t before = page->first_ledger <= id ? managed_page_before(ledger, page) : ordinal;
        uint64_t passed = ordinal > before ? ordinal - before : 0;
        if (passed < page->entries) sum += page->bytes - page->bytes / page->entries * passed;
    }
    return sum;
}

uint64_t managed_ledger_bytes_behind(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    uint64_t sum = 0;
    for (size_t i = info->ledger_count; i > 0; i--) {
        const struct broker_ledger_span *span =
            broker_ledger_list_find(&ledger->ledger_list, info->ledgers[i - 1].ledger);
        struct managed_size size = managed_ledger_size(ledger, i - 1);
        if (!span || !span->entries) continue;
        if (span->before + span->entries <= ordinal) return sum;
        uint64_t before = ordinal > span->before ? ordinal - span->before : 0;
        sum += size.bytes - size.bytes / span->entries * before;
    }
    return sum + paged_bytes_behind(ledger, ordinal);
}

void managed_cursor_stats(const struct managed_cursor *cursor, struct managed_cursor_stats *stats) {
    *stats = (struct managed_cursor_stats){.ledger = cursor->own_ledger ? cursor->stored : -1,
                                           .entries =
                                               cursor->own_ledger ? cursor->own_ledger_entries : 0,
                                           .is_writing = cursor->is_writing,
                                           .switched_ms = cursor->switched_ms};
}
