#include "broker/parts/dedup/losses.h"

#include "broker/parts/dedup/dedup.h"

// Returns NULL if the topic has no deduplication.
static struct broker_dedup *dedup_of(const struct broker_topic *topic) {
    struct broker_part *part = broker_part_of(topic, &broker_part_dedup);
    return part ? rt_container_of(part, struct broker_dedup, part) : NULL;
}

static const struct broker_dedup_table *table_of(const struct broker_topic *topic) {
    const struct broker_dedup *dedup = dedup_of(topic);
    return dedup ? &dedup->sequences : NULL;
}

bool broker_dedup_has_lost(const struct broker_topic *topic) {
    const struct broker_dedup_table *table = table_of(topic);
    const struct broker_dedup_producer *at = table ? table->senders : NULL;
    while (at && !broker_dedup_producer_is_owed(at)) at = at->hh.next;
    return at != NULL;
}

struct broker_dedup_last broker_dedup_last_of(const struct broker_topic *topic,
                                              struct rt_bytes replicator) {
    const struct broker_dedup_table *table = table_of(topic);
    const struct broker_dedup_producer *sender =
        table ? broker_dedup_producer_find(table, replicator) : NULL;
    if (!sender || !sender->source || sender->stored < 0)
        return (struct broker_dedup_last){.position = {-1, -1}};
    return (struct broker_dedup_last){{sender->stored_ledger, sender->stored},
                                      sender->source->stored.ledger_ms};
}

bool broker_dedup_gap_find(const struct broker_topic *topic, struct rt_bytes replicator,
                           struct rt_bytes metadata, struct proto_ml_position *next) {
    const struct broker_dedup_table *table = table_of(topic);
    const struct broker_dedup_producer *sender =
        table ? broker_dedup_producer_find(table, replicator) : NULL;
    struct proto_ml_position position;
    uint64_t ledger_ms;
    if (!sender || !sender->source || !broker_entry_dated_source(metadata, &position, &ledger_ms) ||
        ledger_ms > sender->source->stored.ledger_ms)
        return false;
    for (unsigned i = 0; i < sender->source->gaps.count; i++) {
        const struct broker_source_gap *gap = &sender->source->gaps.items[i];
        if (!broker_source_is_before(position, gap->before)) continue;
        *next = gap->before;
        return gap->kind != BROKER_GAP_LOST && broker_source_is_before(gap->after, position);
    }
    return false;
}

void broker_dedup_torn_print(const struct broker_topic *topic, struct rt_buf *text) {
    const struct broker_dedup *dedup = dedup_of(topic);
    if (dedup) torn_txns_print(&dedup->torn, text);
}

void broker_dedup_torn_forget(struct broker_topic *topic) {
    struct broker_dedup *dedup = dedup_of(topic);
    if (!dedup || !dedup->torn.items.size) return;
    torn_txns_clear(&dedup->torn);
    // A replay would find them again.
    if (dedup->state == BROKER_DEDUP_ON) broker_dedup_snapshot_store(dedup);
}
