#include "broker/parts/offsets/chunk_lookback.h"

#include "broker/parts/offsets/chunk_ties.h"
#include "broker/parts/offsets/state.h"

enum { OPEN_MAX = 1024, READ_COUNT_MAX = 1000, READ_BYTES_MAX = 1 << 20 };

struct look {
    struct managed_read read;
    struct broker_offsets *offsets;
    uint64_t upto, passed;  // ordinals: the last entry that was read, and the last one to read
    size_t count;
    struct {
        uint64_t first;
        uint32_t key;
    } open[OPEN_MAX];  // messages whose last chunk has not been read
};

// Returns false if there are too many incomplete messages.
static bool chunk_note(struct look *self, struct broker_tied_chunk chunk, uint64_t ordinal) {
    size_t at = 0;
    while (at < self->count && self->open[at].key != chunk.key) at++;
    if (at < self->count && chunk.is_last) self->open[at] = self->open[--self->count];
    if (at < self->count || chunk.is_last || !chunk.is_first) return true;
    if (at == OPEN_MAX) return false;
    self->open[at].first = ordinal;
    self->open[self->count++].key = chunk.key;
    return true;
}

// Returns false if the search cannot go on.
static bool entries_take(struct look *self, rt_err err) {
    const struct managed_read *read = &self->read;
    if (err == RT_ENOTFOUND && read->gone >= read->first)
        self->upto = read->gone < self->passed ? read->gone : self->passed;
    for (unsigned i = 0; !err && i < read->count; i++) {
        const struct managed_entry *entry = &read->entries[i];
        struct broker_entry_facts facts;
        if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && facts.is_chunk &&
            !chunk_note(self, broker_tied_chunk_of(&facts), entry->ordinal))
            return false;
        self->upto = entry->ordinal;
    }
    return self->upto >= read->first && self->upto < self->passed;
}

static void look_end(struct look *self) {
    struct broker_lookback *result = &self->offsets->lookback;
    struct broker_topic *topic = self->offsets->part.topic;
    uint64_t clear = self->upto;
    for (size_t i = 0; i < self->count; i++) {
        if (self->open[i].first <= clear) clear = self->open[i].first - 1;
    }
    const bool frees = clear > broker_lookback_limit(self->offsets, self->passed);
    *result = (struct broker_lookback){.passed = self->passed, .clear = clear};
    rt_free(self);
    if (frees && topic->state == BROKER_TOPIC_READY) broker_topic_trim(topic);
    broker_topic_drop(topic);
}

static void read_next(struct look *self);

static void on_read(struct managed_read *read, rt_err err) {
    struct look *self = rt_container_of(read, struct look, read);
    const bool goes_on =
        self->offsets->part.topic->state == BROKER_TOPIC_READY && entries_take(self, err);
    managed_read_fini(read);
    (goes_on ? read_next : look_end)(self);
}

static void read_next(struct look *self) {
    const uint64_t left = self->passed - self->upto;
    self->read =
        (struct managed_read){.first = self->upto + 1,
                              .count_max = left < READ_COUNT_MAX ? (unsigned)left : READ_COUNT_MAX,
                              .size_max = READ_BYTES_MAX};
    managed_ledger_read(self->offsets->part.topic->log, &self->read, on_read);
}

void broker_lookback_start(struct broker_offsets *offsets, uint64_t reach, uint64_t passed) {
    const uint64_t clear = broker_lookback_limit(offsets, passed);
    const uint64_t from = clear > reach ? clear : reach;
    if (offsets->lookback.is_reading || from >= passed) return;
    struct look *self = RT_NEW(struct look);
    self->offsets = offsets;
    self->upto = from;
    self->passed = passed;
    offsets->lookback.is_reading = true;
    broker_topic_hold(offsets->part.topic);
    read_next(self);
}

uint64_t broker_lookback_limit(const struct broker_offsets *offsets, uint64_t passed) {
    return passed >= offsets->lookback.passed ? offsets->lookback.clear : 0;
}
