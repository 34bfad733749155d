#include "broker/features/replication/positions/origins.h"

#include <string.h>

#include "broker/features/features.h"
#include "broker/features/replication/markers.h"
#include "broker/features/transactions/transactions.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/pieces.h"
#include "proto/pulsar/metadata_fields.h"

enum { RUNS_MAX = 4096, READ_COUNT = 500 };

static struct origin_run *runs_of(const struct origins *self) {
    return (struct origin_run *)(void *)self->runs.data;
}

static size_t run_count(const struct origins *self) {
    return self->runs.size / sizeof(struct origin_run);
}

// ONE ENTRY

// Returns an interned copy of the name, or empty bytes if there are too many names.
static struct rt_bytes cluster_name_intern(struct origins *self, struct rt_bytes name) {
    for (size_t i = 0; i < self->cluster_count; i++) {
        if (rt_bytes_equal(self->clusters[i], name)) return self->clusters[i];
    }
    if (self->cluster_count == REPLICATION_POSITIONS_MAX) return RT_BYTES(NULL, 0);
    self->clusters = rt_realloc(self->clusters, (self->cluster_count + 1) * sizeof(name));
    return self->clusters[self->cluster_count++] = rt_arena_copy(&self->names, name);
}

struct origin_run origins_of_entry(struct origins *self, const struct broker_entry_facts *facts) {
    struct origin_run run = {.kind = ORIGIN_NAMED};
    struct entry_origin *origin = &run.origin;
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    bool is_piece = false;
    if (facts->is_marker) return (struct origin_run){.kind = ORIGIN_VOID};
    if (!facts->is_replicated) return run;
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_REPLICATED_FROM)
            origin->cluster = cluster_name_intern(self, item.bytes);
        if (item.number == BROKER_PIECE_FIELD)
            is_piece = broker_piece_mark_decode(item.bytes).tie == BROKER_PIECE_TIED_TO_SOURCE;
    }
    bool is_named =
        origin->cluster.size && !is_piece &&
        broker_entry_dated_source(facts->parts.metadata, &origin->position, &origin->ledger_ms);
    return is_named ? run : (struct origin_run){.kind = ORIGIN_UNKNOWN};
}

// THE RUNS

// Returns the index of the first run that ends at or behind the ordinal.
static size_t run_index_of(const struct origins *self, uint64_t ordinal) {
    size_t low = 0, high = run_count(self);
    if (high && runs_of(self)[high - 1].last < ordinal) return high;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (runs_of(self)[middle].last < ordinal)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

// Keeps only the runs that were used within `age_max` steps of the clock.
static void old_runs_drop(struct origins *self, uint32_t age_max) {
    struct origin_run *runs = runs_of(self);
    size_t kept = 0;
    for (size_t i = 0; i < run_count(self); i++) {
        if (self->clock - runs[i].used < age_max) runs[kept++] = runs[i];
    }
    self->runs.size = kept * sizeof(*runs);
    if (!kept) rt_buf_fini(&self->runs);
}

static bool run_is_continued_by(const struct origin_run *run, const struct origin_run *next) {
    if (run->last + 1 != next->first || run->kind != next->kind) return false;
    return run->kind != ORIGIN_NAMED ||
           (!entry_origin_compare_ledgers(&run->origin, &next->origin) &&
            next->origin.position.entry - run->origin.position.entry ==
                (int64_t)(next->first - run->first));
}

static void run_add(struct origins *self, struct origin_run run) {
    for (uint32_t age = 4 * RUNS_MAX; run_count(self) >= RUNS_MAX; age /= 2)
        old_runs_drop(self, age);
    size_t at = run_index_of(self, run.first), count = run_count(self);
    struct origin_run *runs = runs_of(self);
    if (at < count && runs[at].first <= run.first) return;
    if (at < count && runs[at].first <= run.last) run.last = runs[at].first - 1;
    if (at && run_is_continued_by(&runs[at - 1], &run)) {
        runs[at - 1].last = run.last;
        runs[at - 1].used = self->clock;
        return;
    }
    run.used = ++self->clock;
    rt_buf_append(&self->runs, RT_BYTES(&run, sizeof(run)));
    runs = runs_of(self);
    memmove(&runs[at + 1], &runs[at], (count - at) * sizeof(run));
    runs[at] = run;
}

void origins_add(struct origins *self, struct origin_run run, uint64_t ordinal,
                 struct proto_ml_position position) {
    if (run.kind == ORIGIN_NAMED && !run.origin.cluster.size)
        run.origin =
            (struct entry_origin){rt_bytes_of(self->topic->topics->spaces.cluster), position,
                                  managed_ledger_date_of(self->topic->log, position.ledger)};
    run.first = run.last = ordinal;
    run_add(self, run);
}

bool origins_find(struct origins *self, uint64_t ordinal, struct origin_run *run) {
    size_t at = run_index_of(self, ordinal);
    if (at == run_count(self) || runs_of(self)[at].first > ordinal) return false;
    runs_of(self)[at].used = self->clock;
    *run = runs_of(self)[at];
    if (run->kind == ORIGIN_NAMED) run->origin.position.entry += (int64_t)(ordinal - run->first);
    run->first = ordinal;
    return true;
}

void origins_sweep(struct origins *self) {
    old_runs_drop(self, self->clock - self->swept);
    self->swept = self->clock++;
}

void origins_fini(struct origins *self) {
    rt_buf_fini(&self->runs);
    rt_free(self->clusters);
    rt_arena_fini(&self->names);
}

// READING

static void entry_origin_record(struct origins *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct origin_run run = {.kind = ORIGIN_UNKNOWN};
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) {
        run = origins_of_entry(self, &facts);
        if (entry->ordinal == self->counted) self->messages = facts.messages;
        if (facts.has_txn &&
            broker_txn_decision(self->topic, entry, &facts) == BROKER_DISPATCH_SKIP)
            run = (struct origin_run){.kind = ORIGIN_VOID};
    }
    origins_add(self, run, entry->ordinal, entry->position);
}

static void on_entries(struct managed_scan *scan, const struct managed_read *read) {
    struct origins *self = rt_container_of(scan, struct origins, scan);
    self->counted = read->first;
    self->messages = 0;
    for (unsigned i = 0; self->topic->state == BROKER_TOPIC_READY && i < read->count; i++)
        entry_origin_record(self, &read->entries[i]);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct origins *self = rt_container_of(scan, struct origins, scan);
    if (gap.cause == RT_EUNSUPPORTED) return false;
    self->counted = gap.first;
    self->messages = 0;
    run_add(self, (struct origin_run){gap.first, gap.last, .kind = ORIGIN_UNKNOWN});
    return true;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct origins *self = rt_container_of(scan, struct origins, scan);
    struct broker_topic *topic = self->topic;
    self->is_reading = false;
    if (err) self->counted = self->messages = 0;
    if (topic->state == BROKER_TOPIC_READY) self->ended(self, err);
    broker_topic_drop(topic);
}

static const struct managed_scan_calls scan_calls = {
    .on_gap = on_gap, .on_done = on_scanned, .on_entries = on_entries};

void origins_read(struct origins *self, uint64_t ordinal) {
    if (self->is_reading) return;
    size_t at = run_index_of(self, ordinal);
    uint64_t end = at < run_count(self)
                       ? runs_of(self)[at].first
                       : broker_ledger_list_last(managed_ledger_spans(self->topic->log)) + 1;
    uint64_t count = end > ordinal ? end - ordinal : 1;
    self->is_reading = true;
    broker_topic_hold(self->topic);
    managed_scan_once(&self->scan, self->topic->log, ordinal,
                      count < READ_COUNT ? count : READ_COUNT, &scan_calls);
}
