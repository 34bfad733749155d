// A page with offloaded ledgers counts as being in tiered storage only. That is exact unless the
// page was made early because the record was crowded (pages/README.md).
#include "broker/storage/log/managed_tiers.h"

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"

static const struct broker_ledger_span *span_at(const struct managed_ledger *ledger, size_t index) {
    return broker_ledger_list_find(&ledger->ledger_list,
                                   managed_ledger_stored(ledger)->ledgers[index].ledger);
}

struct managed_tiers managed_ledger_tiers(const struct managed_ledger *ledger) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    size_t pages = directory->count;
    while (pages && !directory->pages[pages - 1].offloaded_bytes) pages--;
    uint64_t paged = pages ? managed_page_end(ledger, &directory->pages[pages - 1])
                           : broker_ledger_list_first(&ledger->ledger_list);
    struct managed_tiers tiers = {paged, paged};
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_offload *offload = &info->ledgers[i].offload;
        const struct broker_ledger_span *span = offload->complete ? span_at(ledger, i) : NULL;
        if (span) tiers.offloaded = span->before + span->entries;
        if (span && offload->bookkeeper_deleted) tiers.released = tiers.offloaded;
    }
    return tiers;
}

// Returns the end of the consecutive offloaded pages from `page` on. Looks at the spans of only the
// last one, since spans are unpacked on demand.
static uint64_t offloaded_pages_end(const struct managed_ledger *ledger,
                                    const struct broker_page *page) {
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    while (page + 1 < directory->pages + directory->count && page[1].offloaded_bytes) page++;
    return managed_page_end(ledger, page);
}

// Returns the end of the entry's ledger or pages if a read of it goes to tiered storage, or else 0.
static uint64_t tiered_range_end(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct broker_ledger_list *list = &ledger->ledger_list;
    if (ordinal <= broker_ledger_list_first(list) || ordinal > broker_ledger_list_last(list) ||
        managed_tail_find(&ledger->tail, ordinal))
        return 0;
    int64_t id = broker_position_of(list, ordinal).ledger;
    const struct broker_page *page = managed_ledger_page(ledger, id);
    if (page) return page->offloaded_bytes ? offloaded_pages_end(ledger, page) : 0;
    const struct proto_ml_ledger *row = managed_ledger_row(ledger, id);
    if (!row || managed_source_next(ledger->context, row, NULL, ledger->options.prefers_bookies) ==
                    &managed_bookies)
        return 0;
    const struct broker_ledger_span *span = broker_ledger_list_find(list, id);
    return span->before + span->entries;
}

bool managed_ledger_reads_tiered(const struct managed_ledger *ledger, uint64_t ordinal) {
    return tiered_range_end(ledger, ordinal) != 0;
}

uint64_t managed_ledger_next_local(const struct managed_ledger *ledger, uint64_t ordinal) {
    for (uint64_t end; (end = tiered_range_end(ledger, ordinal)) && end >= ordinal;)
        ordinal = end + 1;
    return ordinal;
}

// Interpolates the time of the entry at index `passed` among `entries` entries.
static uint64_t time_between(uint64_t begin_ms, uint64_t end_ms, uint64_t passed,
                             uint64_t entries) {
    if (!begin_ms || begin_ms > end_ms || passed >= entries) return end_ms;
    return begin_ms + (uint64_t)((double)passed / (double)entries * (double)(end_ms - begin_ms));
}

uint64_t managed_ledger_time_estimate(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_position at = broker_position_of(&ledger->ledger_list, ordinal);
    const struct proto_ml_ledger *row = managed_ledger_row(ledger, at.ledger);
    const struct broker_page *page = managed_ledger_page(ledger, at.ledger);
    uint64_t begin_ms = 0, end_ms = 0;
    if (row && managed_ledger_times(row, &begin_ms, &end_ms))
        return time_between(begin_ms, end_ms, (uint64_t)at.entry, (uint64_t)row->entries);
    if (row || !page) return row && row->closed_ms > 0 ? (uint64_t)row->closed_ms : 0;
    begin_ms = page->times.are_known ? page->times.earliest_ms : (uint64_t)page->first_closed_ms;
    end_ms = page->times.are_known ? page->times.latest_ms : (uint64_t)page->closed_ms;
    return time_between(begin_ms, end_ms, ordinal - managed_page_before(ledger, page) - 1,
                        page->entries);
}

uint64_t managed_ledger_last_beyond_age_or_size(const struct managed_ledger *ledger, int64_t ms,
                                                int64_t bytes) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    int64_t now_ms = (int64_t)managed_now_ms(ledger);
    uint64_t later_bytes = 0;
    for (size_t i = info->ledger_count; i-- > 0;) {
        const struct broker_ledger_span *span = span_at(ledger, i);
        int64_t closed_ms = info->ledgers[i].closed_ms;
        bool is_old = ms >= 0 && now_ms - closed_ms >= ms;
        bool is_much = bytes >= 0 && later_bytes >= (uint64_t)bytes;
        if (span && closed_ms > 0 && (is_old || is_much)) return span->before + span->entries;
        later_bytes += managed_ledger_size(ledger, i).bytes;
    }
    return 0;
}
