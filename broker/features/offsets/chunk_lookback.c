#include "broker/features/offsets/chunk_lookback.h"

#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/state.h"
#include "broker/storage/log/readers/scan.h"

enum { OPEN_MAX = 1024 };

struct look {
    struct managed_scan scan;
    struct broker_offsets *offsets;
    uint64_t passed;  // the last ordinal to read
    size_t count;
    struct {
        uint64_t first;
        uint32_t key;
    } open[OPEN_MAX];  // messages whose last chunk has not been read
};

// Returns false if there are too many incomplete messages.
static bool chunk_record(struct look *self, struct broker_tied_chunk chunk, uint64_t ordinal) {
    size_t at = 0;
    while (at < self->count && self->open[at].key != chunk.key) at++;
    if (at < self->count && chunk.is_last) self->open[at] = self->open[--self->count];
    if (at < self->count || chunk.is_last || !chunk.is_first) return true;
    if (at == OPEN_MAX) return false;
    self->open[at].first = ordinal;
    self->open[self->count++].key = chunk.key;
    return true;
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct look *self = rt_container_of(scan, struct look, scan);
    struct broker_entry_facts facts;
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && facts.is_chunk &&
        !chunk_record(self, broker_tied_chunk_of(&facts), entry->ordinal))
        managed_scan_stop(scan);
}

static bool is_canceled(struct managed_scan *scan) {
    struct look *self = rt_container_of(scan, struct look, scan);
    return self->offsets->feature.topic->state != BROKER_TOPIC_READY;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct look *self = rt_container_of(scan, struct look, scan);
    struct broker_lookback *result = &self->offsets->lookback;
    struct broker_topic *topic = self->offsets->feature.topic;
    uint64_t clear = scan->next - 1;
    (void)err;  // the result covers the entries in front of the failure
    for (size_t i = 0; i < self->count; i++) {
        if (self->open[i].first <= clear) clear = self->open[i].first - 1;
    }
    const bool frees = clear > broker_lookback_trim_limit(self->offsets, self->passed);
    *result = (struct broker_lookback){.passed = self->passed, .clear = clear};
    rt_free(self);
    if (frees && topic->state == BROKER_TOPIC_READY) broker_topic_trim(topic);
    broker_topic_drop(topic);
}

static const struct managed_scan_calls scan_calls = {
    .on_entry = on_entry, .is_canceled = is_canceled, .on_done = on_scanned};

void broker_lookback_start(struct broker_offsets *offsets, uint64_t reach, uint64_t passed) {
    const uint64_t clear = broker_lookback_trim_limit(offsets, passed);
    const uint64_t from = clear > reach ? clear : reach;
    if (offsets->lookback.is_reading || from >= passed) return;
    struct look *self = RT_NEW(struct look);
    self->offsets = offsets;
    self->passed = passed;
    offsets->lookback.is_reading = true;
    broker_topic_hold(offsets->feature.topic);
    managed_scan_start(&self->scan, offsets->feature.topic->log, from + 1, passed, &scan_calls);
}

uint64_t broker_lookback_trim_limit(const struct broker_offsets *offsets, uint64_t passed) {
    return passed >= offsets->lookback.passed ? offsets->lookback.clear : 0;
}
