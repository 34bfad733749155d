// The offsets that an entry has here, and is to have in a standby (broker/parts/offsets).
#include "broker/forms/offset_stamp.h"
#include "broker/parts/offsets/end_marker.h"
#include "broker/parts/replication/replicator_private.h"

static void on_counted(struct broker_offset_query *query, rt_err err) {
    struct broker_replicator *self =
        rt_container_of(query, struct broker_replicator, counted.query);
    self->counted.is_asking = false;
    self->counted.first = query->answer.offset;
    self->counted.end = -1;
    if (err) self->counted.ordinal = 0;
    self->counted.done(self, err);
}

// An entry without a stamp begins where the one before it ends.
static bool entry_count(struct broker_replicator *self, const struct managed_entry *entry,
                        const struct broker_entry_facts *facts) {
    if (self->counted.is_asking) return false;
    if (self->counted.ordinal && self->counted.ordinal + 1 == entry->ordinal &&
        self->counted.end >= 0) {
        self->counted.ordinal++;
        self->counted.first = self->counted.end;
        self->counted.end = -1;
    }
    if (self->counted.ordinal == entry->ordinal) {
        self->counted.end = self->counted.first;
        self->counted.first =
            broker_offsets_count_entry(self->topic, entry->ordinal, facts, &self->counted.end);
        return true;
    }
    self->counted.ordinal = entry->ordinal;
    self->counted.is_asking = true;
    self->counted.query = (struct broker_offset_query){
        .question = {.subject = BROKER_OFFSET_BEHIND_POSITION,
                     .position = broker_position_of(managed_ledger_spans(self->topic->log),
                                                    entry->ordinal - 1),
                     .reads_uncommitted = true},
        .done = on_counted};
    broker_offsets_ask(self->topic, &self->counted.query);
    return false;
}

bool replicator_offsets_find(struct broker_replicator *self, const struct managed_entry *entry,
                             const struct broker_entry_facts *facts,
                             struct replicated_offsets *offsets) {
    const struct broker_topic *topic = self->topic;
    struct broker_offset_stamp stamp;
    *offsets = (struct replicated_offsets){-1, -1};
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS ||
        !broker_part_of(topic, &broker_part_offsets))
        return true;
    // The standby has the offsets of its messages, unless it has lost them.
    if (facts->is_replicated && !broker_entry_is_end_marker(facts) &&
        !replication_refill_adopts(&self->refill, self->cluster, entry, facts))
        return true;
    if (broker_offset_stamp_read(&facts->parts, &stamp)) {
        *offsets = (struct replicated_offsets){
            stamp.offset, stamp.offset + (stamp.takes_none ? 0 : facts->messages)};
    } else if (entry->ordinal) {
        if (!entry_count(self, entry, facts)) return false;
        *offsets = (struct replicated_offsets){self->counted.first, self->counted.end};
    }
    return true;
}
