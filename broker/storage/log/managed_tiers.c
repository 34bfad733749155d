// Ledgers in front of the first one in the topic's record are in tiered storage only.
#include "broker/storage/log/managed_tiers.h"

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/managed_stats.h"

static const struct broker_ledger_span *span_at(const struct managed_ledger *ledger, size_t index) {
    return broker_ledger_list_find(&ledger->ledger_list,
                                   managed_ledger_stored(ledger)->ledgers[index].ledger);
}

// Returns the ordinal in front of the ledgers in the record.
static uint64_t record_begin(const struct managed_ledger *ledger) {
    const struct broker_ledger_span *span =
        managed_ledger_stored(ledger)->ledger_count ? span_at(ledger, 0) : NULL;
    return span ? span->before : broker_ledger_list_first(&ledger->ledger_list);
}

// Returns the index of the first ledger of the record that is not older than the entry's.
static size_t index_of(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    int64_t id = broker_position_of(&ledger->ledger_list, ordinal).ledger;
    size_t low = 0, high = info->ledger_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (info->ledgers[middle].ledger < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct managed_tiers managed_ledger_tiers(const struct managed_ledger *ledger) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    struct managed_tiers tiers = {record_begin(ledger), record_begin(ledger)};
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_offload *offload = &info->ledgers[i].offload;
        const struct broker_ledger_span *span = offload->complete ? span_at(ledger, i) : NULL;
        if (span) tiers.offloaded = span->before + span->entries;
        if (span && offload->bookkeeper_deleted) tiers.released = tiers.offloaded;
    }
    return tiers;
}

uint64_t managed_ledger_next_local(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    if (ordinal <= broker_ledger_list_first(&ledger->ledger_list) ||
        ordinal > broker_ledger_list_last(&ledger->ledger_list) ||
        managed_tail_find(&ledger->tail, ordinal))
        return ordinal;
    if (ordinal <= record_begin(ledger)) ordinal = record_begin(ledger) + 1;
    for (size_t i = index_of(ledger, ordinal); i < info->ledger_count; i++) {
        const struct broker_ledger_span *span = span_at(ledger, i);
        if (managed_source_next(ledger->context, &info->ledgers[i], NULL,
                                ledger->options.prefers_bookies) == &managed_bookies)
            break;
        if (span && span->before + span->entries >= ordinal)
            ordinal = span->before + span->entries + 1;
    }
    return ordinal;
}

uint64_t managed_ledger_time_estimate(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    size_t index = index_of(ledger, ordinal);
    const struct broker_ledger_span *span =
        index < info->ledger_count ? span_at(ledger, index) : NULL;
    if (!span || info->ledgers[index].closed_ms <= 0) return 0;
    uint64_t begin_ms = 0, end_ms = 0;
    if (!managed_ledger_times(&info->ledgers[index], &begin_ms, &end_ms)) {
        end_ms = (uint64_t)info->ledgers[index].closed_ms;
        begin_ms = index ? (uint64_t)info->ledgers[index - 1].closed_ms : end_ms;
    }
    if (!begin_ms || begin_ms > end_ms) return end_ms;
    if (ordinal <= span->before || !span->entries) return begin_ms;
    double share = (double)(ordinal - span->before - 1) / (double)span->entries;
    return begin_ms + (uint64_t)(share * (double)(end_ms - begin_ms));
}

uint64_t managed_ledger_end_beyond(const struct managed_ledger *ledger, int64_t ms, int64_t bytes) {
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
