#include "broker/parts/dedup/losses.h"

#include "broker/parts/dedup/dedup.h"
#include "broker/parts/replication/positions/lacks.h"

// A topic without new entries learns of its loss only from the replicator's connection.
bool broker_dedup_has_lost(const struct broker_topic *topic) {
    const struct broker_part *part = broker_part_of(topic, &broker_part_dedup);
    if (!part) return false;
    const struct broker_dedup *dedup = rt_container_of(part, struct broker_dedup, part);
    for (const struct broker_dedup_producer *at = dedup->sequences.senders; at; at = at->hh.next) {
        if (broker_dedup_producer_is_owed(at)) return true;
    }
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (!producer->is_replicator || producer->state != BROKER_PRODUCER_IN) continue;
        const struct broker_dedup_producer *sender =
            broker_dedup_producer_find(&dedup->sequences, producer->name);
        if (sender &&
            replication_lacks_confirmed(
                producer, (struct proto_ml_position){sender->stored_ledger, sender->stored}))
            return true;
    }
    return false;
}
