#include "broker/features/dedup/source_ledgers.h"

#include "broker/features/replication/positions/lacks.h"

// Returns `ledgers->count` if the id is unknown.
static unsigned index_of(const struct broker_source_ledgers *ledgers, int64_t id) {
    for (unsigned at = ledgers->count; at--;) {
        if (ledgers->items[at].last.ledger == id) return at;
    }
    return ledgers->count;
}

const struct broker_source_ledger *broker_source_ledgers_find(
    const struct broker_source_ledgers *ledgers, int64_t id) {
    const unsigned at = index_of(ledgers, id);
    return at < ledgers->count ? &ledgers->items[at] : NULL;
}

static bool is_older(const struct broker_source_ledger *a, const struct broker_source_ledger *b) {
    return a->date_ms != b->date_ms ? a->date_ms < b->date_ms : a->last.ledger < b->last.ledger;
}

static void oldest_forget(struct broker_source_ledgers *ledgers, int64_t kept_id) {
    struct broker_source_ledger *items = ledgers->items;
    unsigned oldest = items[0].last.ledger == kept_id ? 1 : 0;
    for (unsigned at = oldest + 1; at < ledgers->count; at++) {
        if (items[at].last.ledger != kept_id && is_older(&items[at], &items[oldest])) oldest = at;
    }
    items[oldest] = items[--ledgers->count];
}

void broker_source_ledgers_record(struct broker_source_ledgers *ledgers,
                                  struct broker_source_ledger stored, int64_t kept_id) {
    const unsigned at = index_of(ledgers, stored.last.ledger);
    if (at < ledgers->count) {
        struct broker_source_ledger *item = &ledgers->items[at];
        if (item->date_ms != stored.date_ms || item->last.entry < stored.last.entry) *item = stored;
        return;
    }
    if (ledgers->count == BROKER_SOURCE_LEDGERS_MAX) oldest_forget(ledgers, kept_id);
    ledgers->items[ledgers->count++] = stored;
}

// A replicator sends in order, so a stored entry stands for all that precede it in its own log.
bool broker_source_ledgers_match(const struct broker_source_ledgers *ledgers, struct rt_bytes log,
                                 struct proto_ml_position *end) {
    struct proto_ml_position offered;
    struct replication_log_ledger listed;
    bool has_ledger = false;
    if (!replication_log_open(&log, &offered)) return false;
    while (replication_log_next(&log, &listed)) {
        if (listed.id < 0) continue;
        if (!has_ledger) *end = (struct proto_ml_position){listed.id, -1};
        has_ledger = true;
        const struct broker_source_ledger *item = broker_source_ledgers_find(ledgers, listed.id);
        if (item && item->date_ms == listed.date_ms) *end = item->last;
    }
    return has_ledger;
}
