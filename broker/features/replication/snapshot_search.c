#include "broker/features/replication/snapshot_search.h"

#include <assert.h>

enum { READ_COUNT = 100, RANGE_MAX = 100000 };

static void range_read(struct snapshot_search *self, uint64_t last);

static void snapshot_marker_match(struct managed_scan *scan, const struct managed_entry *entry) {
    struct snapshot_search *self = rt_container_of(scan, struct snapshot_search, scan);
    struct broker_entry_facts facts;
    struct replication_marker marker;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || !facts.is_marker ||
        facts.marker != REPLICATION_SNAPSHOT || facts.is_replicated ||
        replication_marker_decode(facts.marker, facts.parts.payload, &marker))
        return;
    self->has_found = true;
    self->found(self, &marker);
}

static void on_range_scanned(struct managed_scan *scan, rt_err err) {
    struct snapshot_search *self = rt_container_of(scan, struct snapshot_search, scan);
    bool goes_on = !err && self->topic->state == BROKER_TOPIC_READY;
    if (goes_on && !self->has_found && self->first > self->after + 1)
        return range_read(self, self->first - 1);
    self->is_running = false;
    self->ended(self);
    broker_topic_drop(self->topic);
}

static void range_read(struct snapshot_search *self, uint64_t last) {
    static const struct managed_scan_calls calls = {.on_entry = snapshot_marker_match,
                                                    .on_gap = managed_gap_refuse,
                                                    .on_done = on_range_scanned};
    self->first = last - self->after > READ_COUNT ? last - READ_COUNT + 1 : self->after + 1;
    managed_scan_start(&self->scan, self->topic->log, self->first, last, &calls);
}

void snapshot_search_begin(struct snapshot_search *self, struct broker_topic *topic, uint64_t after,
                           uint64_t last) {
    uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(topic->log));
    assert(!self->is_running);
    if (after < trimmed) after = trimmed;
    if (after >= last) return;
    self->topic = topic;
    self->after = last - after > RANGE_MAX ? last - RANGE_MAX : after;
    self->is_running = true;
    self->has_found = false;
    broker_topic_hold(topic);
    range_read(self, last);
}
