// The ledgers that thinning has to keep, and the ledgers that it has dropped.
#include "broker/storage/log/thinning.h"

#include "broker/storage/log/pages/internal.h"
#include "runtime/mem.h"

// TIES (thinning.h). Only ties that cross ledgers are kept, and overlapping ones are merged, so
// there is about one per ledger at most.

struct managed_ties {
    size_t count;
    struct managed_tie {
        uint64_t first, last;
    } items[];
};

void managed_ledger_link_chunks(struct managed_ledger *ledger, uint64_t first, uint64_t last) {
    const struct broker_ledger_list *spans = managed_ledger_spans(ledger);
    struct managed_ties *ties = ledger->ties;
    size_t count = 0;
    if (broker_position_of(spans, first).ledger >= broker_position_of(spans, last).ledger) return;
    for (size_t i = 0; ties && i < ties->count; i++) {
        const struct managed_tie tie = ties->items[i];
        if (tie.first <= last && first <= tie.last) {
            if (tie.first < first) first = tie.first;
            if (tie.last > last) last = tie.last;
        } else if (tie.last > broker_ledger_list_first(spans)) {
            ties->items[count++] = tie;
        }
    }
    ties = ledger->ties = rt_realloc(ties, sizeof(*ties) + (count + 1) * sizeof(ties->items[0]));
    ties->items[count] = (struct managed_tie){first, last};
    ties->count = count + 1;
}

bool managed_ledger_has_linked_chunks(const struct managed_ledger *ledger, uint64_t kept,
                                      const struct broker_ledger_span *span) {
    for (size_t i = 0; ledger->ties && i < ledger->ties->count; i++) {
        const struct managed_tie *tie = &ledger->ties->items[i];
        if (tie->first <= kept && tie->last > span->before) return true;
    }
    return false;
}

// DROPPED LEDGERS: the current owner still has their ordinals, but the record lists only the
// ledgers before and after them.

static bool is_ledger_dropped(const struct managed_ledger *ledger, int64_t id) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct broker_page *page = managed_ledger_page(ledger, id);
    if (page) return page->before_gap >= 0 && !managed_page_line(ledger, page, id);
    return info->ledger_count && id < info->ledgers[info->ledger_count - 1].ledger &&
           !managed_ledger_row(ledger, id);
}

uint64_t managed_ledger_thinned_upto(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct broker_ledger_list *spans = managed_ledger_spans(ledger);
    if (spans->count <= MANAGED_UNTHINNED_LEDGERS || ordinal <= broker_ledger_list_first(spans) ||
        ordinal > broker_ledger_list_last(spans))
        return 0;
    int64_t id = broker_position_of(spans, ordinal).ledger;
    if (!is_ledger_dropped(ledger, id)) return 0;
    return broker_ordinal_upto(spans, (struct proto_ml_position){id, INT64_MAX});
}

bool managed_ledger_has_dropped(const struct managed_ledger *ledger, uint64_t ordinal) {
    return ordinal <= broker_ledger_list_first(managed_ledger_spans(ledger)) ||
           managed_ledger_thinned_upto(ledger, ordinal);
}

uint64_t managed_ledger_kept_ordinal(const struct managed_ledger *ledger,
                                     struct proto_ml_position position) {
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(ledger), position);
    return managed_ledger_has_dropped(ledger, ordinal) ? 0 : ordinal;
}

uint64_t managed_ledger_last_before_gap(const struct managed_ledger *ledger) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    for (size_t i = info->ledger_count; i--;) {
        const struct proto_ml_position end = {info->ledgers[i].ledger, INT64_MAX};
        if (managed_info_is_before_gap(&info->ledgers[i]))
            return broker_ordinal_upto(managed_ledger_spans(ledger), end);
    }
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    for (size_t i = directory->count; i--;) {
        const struct proto_ml_position end = {directory->pages[i].before_gap, INT64_MAX};
        if (end.ledger >= 0) return broker_ordinal_upto(managed_ledger_spans(ledger), end);
    }
    return 0;
}

void managed_ledger_list_kept(const struct managed_ledger *ledger, uint64_t first, uint64_t last,
                              struct broker_ledger_list *kept) {
    const struct broker_ledger_list *spans = managed_ledger_spans(ledger);
    struct rt_buf items = {0};
    size_t at = 0;
    if (spans->count)
        at = (size_t)(broker_ledger_list_find(spans, broker_position_of(spans, first).ledger) -
                      broker_ledger_list_at(spans, 0));
    for (bool is_over = false; at < spans->count && !is_over; at++) {
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, at);
        if (is_ledger_dropped(ledger, span->ledger)) continue;
        rt_buf_append(&items, RT_BYTES(span, sizeof(*span)));
        is_over = span->before + span->entries >= last;
    }
    size_t count = items.size / sizeof(*kept->items);
    *kept = (struct broker_ledger_list){
        .items = (void *)items.data, .count = count, .capacity = count, .trimmed = spans->trimmed};
}
