// Metrics can be scraped on any thread, but the values belong to loops. So a visit adds up those
// of all shards every second. The names are those of docs/protocols/bookkeeper.md, 5.11. Metrics
// that BookKeeper does not have begin with geminga_bookie_.
#include "bookie/server/node/metrics.h"

#include "bookie/server/node/latency_metrics.h"
#include "bookie/server/node/node_internal.h"
#include "runtime/metrics/metrics.h"
#include "runtime/tick.h"

enum { EVERY_MS = 1000 };

// Those of a shard, of the connections of a loop, or of the bookie; all others are 0. A metric is
// the sum over all of them.
struct stats {
    struct bookie_store_stats store;
    struct bookie_core_stats core;
    struct bookie_server_stats server;
    struct bookie_journal_stats journal;  // sum over all journals
    struct bookie_upkeep_status upkeep;
    struct rt_disk_space space;
    unsigned dirs, writable_dirs, journals, shards;
    int64_t status;  // 1 writable, 0 read-only, -1 not registered
};

struct row {
    const char *name, *help;
    enum rt_metric_kind kind;
    int64_t (*of)(const struct stats *stats);
};

struct series {
    struct rt_gauge gauge;
    struct rt_counter counter;
    uint64_t last;  // value at the last update
};

#define STAT(name, expression)                   \
    static int64_t name(const struct stats *f) { \
        return (int64_t)(expression);            \
    }

STAT(status_of, f->status)
STAT(ledgers_of, f->store.ledgers_in_memory)
STAT(dirs_of, f->dirs)
STAT(writable_of, f->writable_dirs)
STAT(journals_of, f->journals)
STAT(shards_of, f->shards)
STAT(write_bytes_of, f->core.add_bytes)
STAT(read_bytes_of, f->core.read_bytes)
STAT(adds_of, f->core.kinds[PROTO_BK_ADD].calls)
STAT(adds_failed_of, f->core.kinds[PROTO_BK_ADD].failures)
STAT(adds_done_of, adds_of(f) - adds_failed_of(f))
STAT(reads_of, f->core.kinds[PROTO_BK_READ].calls)
STAT(reads_failed_of, f->core.kinds[PROTO_BK_READ].failures)
STAT(reads_done_of, reads_of(f) - reads_failed_of(f))
STAT(batch_reads_of, f->core.kinds[PROTO_BK_BATCH_READ].calls)
STAT(forces_of, f->core.kinds[PROTO_BK_FORCE_LEDGER].calls)
STAT(adds_now_of, f->core.adds_in_progress)
STAT(reads_now_of, f->core.reads_in_progress)
STAT(adds_parked_of, f->core.parked)
STAT(rejected_of, f->core.rejected)
STAT(polls_of, f->core.long_polls)
STAT(fences_of, f->core.fences)
STAT(journal_adds_of, f->journal.appends)
STAT(journal_bytes_of, f->journal.bytes)
STAT(journal_batches_of, f->journal.batches)
STAT(journal_queue_of, f->journal.queued_bytes)
STAT(journal_queued_of, f->journal.queued)
STAT(journal_segments_of, f->journal.segments)
STAT(cache_count_of, f->store.write_cache_entries)
STAT(cache_size_of, f->store.write_cache_bytes)
STAT(cache_hits_of, f->store.write_cache_hits)
STAT(read_cache_size_of, f->store.read_cache_bytes)
STAT(read_cache_hits_of, f->store.read_cache_hits)
STAT(disk_reads_of, f->store.disk_reads)
STAT(flushes_of, f->store.flushes)
STAT(flush_bytes_of, f->store.flushed_bytes)
STAT(direct_bytes_of, f->store.direct_bytes)
STAT(extents_of, f->store.flushed_extents)
STAT(index_records_of, f->store.index_records)
STAT(index_bytes_of, f->store.index_bytes)
STAT(corrupt_of, f->store.corrupt_extents)
STAT(files_of, f->store.files)
STAT(file_bytes_of, f->store.file_bytes)
STAT(live_bytes_of, f->store.live_bytes)
STAT(freed_live_of, f->upkeep.freed_bytes - f->upkeep.freed_dead_bytes)
STAT(freed_dead_of, f->upkeep.freed_dead_bytes)
STAT(live_ledgers_of, f->upkeep.ledgers)
STAT(deleted_ledgers_of, f->upkeep.deleted_ledgers)
STAT(majors_of, f->upkeep.majors)
STAT(minors_of, f->upkeep.minors)
STAT(collections_of, f->upkeep.collections + f->upkeep.failed_collections)
STAT(collections_failed_of, f->upkeep.failed_collections)
STAT(collect_ms_of, f->upkeep.collect_ns / RT_NS_PER_MS)
STAT(compact_ms_of, f->upkeep.compact_ns / RT_NS_PER_MS)
STAT(scrubbed_of, f->upkeep.scrubbed_bytes)
STAT(damaged_of, f->upkeep.damaged_ranges)
STAT(doubt_of, f->upkeep.is_in_doubt)
STAT(mended_of, f->upkeep.mended_ranges)
STAT(lost_of, f->upkeep.lost_ranges)
STAT(fetched_of, f->upkeep.fetched_entries)
STAT(connections_of, f->server.connections)
STAT(protocol_errors_of, f->server.protocol_errors)
STAT(total_of, f->space.total_bytes)
STAT(free_of, f->space.free_bytes)

#define COUNTER RT_METRIC_COUNTER
#define GAUGE RT_METRIC_GAUGE

static const struct row rows[] = {
    {"bookie_SERVER_STATUS", "1 writable, 0 read-only, -1 not registered.", GAUGE, status_of},
    {"bookie_ledgers_count", "Ledgers whose records are in memory.", GAUGE, ledgers_of},
    {"bookie_ledger_num_dirs", "Ledger directories.", GAUGE, dirs_of},
    {"bookie_ledger_writable_dirs", "Those that are written to.", GAUGE, writable_of},
    {"bookie_JOURNAL_DIRS", "Journals.", GAUGE, journals_of},
    {"geminga_bookie_shards", "Stores, each with its own ledgers and loop.", GAUGE, shards_of},
    {"bookie_WRITE_BYTES", "Bytes of entries added.", COUNTER, write_bytes_of},
    {"bookie_READ_BYTES", "Bytes of entries read.", COUNTER, read_bytes_of},
    {"bookkeeper_server_ADD_ENTRY_count", "Adds.", COUNTER, adds_done_of},
    {"bookkeeper_server_ADD_ENTRY_count", "Adds.", COUNTER, adds_failed_of},
    {"bookkeeper_server_READ_ENTRY_count", "Reads.", COUNTER, reads_done_of},
    {"bookkeeper_server_READ_ENTRY_count", "Reads.", COUNTER, reads_failed_of},
    {"bookkeeper_server_ADD_ENTRY_REQUEST_count", "Adds.", COUNTER, adds_of},
    {"bookkeeper_server_READ_ENTRY_REQUEST_count", "Reads.", COUNTER, reads_of},
    {"bookkeeper_server_BATCH_READ_ENTRY_REQUEST_count", "Batch reads.", COUNTER, batch_reads_of},
    {"bookkeeper_server_FORCE_LEDGER_REQUEST_count", "Forces.", COUNTER, forces_of},
    {"bookkeeper_server_ADD_ENTRY_IN_PROGRESS", "Adds under way.", GAUGE, adds_now_of},
    {"bookkeeper_server_READ_ENTRY_IN_PROGRESS", "Reads under way.", GAUGE, reads_now_of},
    {"bookkeeper_server_ADD_ENTRY_BLOCKED", "Adds that wait for room.", GAUGE, adds_parked_of},
    {"bookkeeper_server_ADD_ENTRY_REJECTED", "Adds refused, too many waited.", COUNTER,
     rejected_of},
    {"bookkeeper_server_READ_ENTRY_LONG_POLL", "Reads that wait for a LAC.", GAUGE, polls_of},
    {"bookkeeper_server_READ_ENTRY_FENCE_REQUEST_count", "Fences.", COUNTER, fences_of},
    {"bookie_journal_JOURNAL_ADD_ENTRY_count", "Journal records.", COUNTER, journal_adds_of},
    {"bookie_journal_JOURNAL_WRITE_BYTES", "Bytes of journal records.", COUNTER, journal_bytes_of},
    {"bookie_journal_JOURNAL_SYNC_count", "Journal writes with a sync.", COUNTER,
     journal_batches_of},
    {"bookie_journal_JOURNAL_QUEUE_SIZE", "Journal records that wait.", GAUGE, journal_queued_of},
    {"bookie_journal_JOURNAL_MEMORY_USED", "Bytes that wait for it.", GAUGE, journal_queue_of},
    {"geminga_bookie_journal_segments", "Journal segments in use.", GAUGE, journal_segments_of},
    {"bookie_write_cache_count", "Entries in the write cache.", GAUGE, cache_count_of},
    {"bookie_write_cache_size", "Bytes in the write cache.", GAUGE, cache_size_of},
    {"bookie_write_cache_hits_count", "Reads from the write cache.", COUNTER, cache_hits_of},
    {"bookie_read_cache_size", "Bytes in the read cache.", GAUGE, read_cache_size_of},
    {"bookie_read_cache_hits_count", "Reads from the read cache.", COUNTER, read_cache_hits_of},
    {"bookie_read_cache_misses_count", "Reads from a disk.", COUNTER, disk_reads_of},
    {"bookie_flush_count", "Flushes of the write cache.", COUNTER, flushes_of},
    {"bookie_flush_size_sum", "Bytes flushed.", COUNTER, flush_bytes_of},
    {"geminga_bookie_direct_write_bytes",
     "Bytes written to ledger files without passing the journal.", COUNTER, direct_bytes_of},
    {"geminga_bookie_extents_written", "Extents flushed.", COUNTER, extents_of},
    {"geminga_bookie_index_records", "Index records written.", COUNTER, index_records_of},
    {"geminga_bookie_index_bytes", "Index bytes written.", COUNTER, index_bytes_of},
    {"geminga_bookie_corrupt_extents", "Extents found damaged.", COUNTER, corrupt_of},
    {"bookie_ACTIVE_ENTRY_LOG_TOTAL", "Ledger files.", GAUGE, files_of},
    {"bookie_ENTRY_LOG_SPACE_BYTES", "Bytes of ledger files.", GAUGE, file_bytes_of},
    {"bookie_ACTIVE_ENTRY_LOG_SPACE_BYTES", "Those that live.", GAUGE, live_bytes_of},
    {"bookie_RECLAIMED_COMPACTION_SPACE_BYTES", "Bytes that compactions gave back.", COUNTER,
     freed_live_of},
    {"bookie_RECLAIMED_DELETION_SPACE_BYTES", "Bytes of ledger files in which nothing lived.",
     COUNTER, freed_dead_of},
    {"bookie_ACTIVE_LEDGER_TOTAL", "Ledgers here, as of the last garbage collection.", GAUGE,
     live_ledgers_of},
    {"bookie_DELETED_LEDGER_TOTAL", "Ledgers that garbage collections deleted.", COUNTER,
     deleted_ledgers_of},
    {"bookie_MAJOR_COMPACTION_TOTAL", "Major compactions.", COUNTER, majors_of},
    {"bookie_MINOR_COMPACTION_TOTAL", "Minor compactions.", COUNTER, minors_of},
    {"bookie_GC_LEDGER_RUNTIME_count", "Garbage collections.", COUNTER, collections_of},
    {"bookie_GC_LEDGER_RUNTIME_sum", "Milliseconds spent on them.", COUNTER, collect_ms_of},
    {"bookie_COMPACT_RUNTIME_sum", "Milliseconds spent on compactions.", COUNTER, compact_ms_of},
    {"geminga_bookie_failed_collections", "Garbage collections that ended early.", COUNTER,
     collections_failed_of},
    {"geminga_bookie_scrubbed_bytes", "Bytes read again by the scrubber.", COUNTER, scrubbed_of},
    {"geminga_bookie_damaged_ranges", "Ranges of entries that the scrubber found damaged.", GAUGE,
     damaged_of},
    {"geminga_bookie_in_doubt", "1 while ledgers may lack entries that a crash took.", GAUGE,
     doubt_of},
    {"geminga_bookie_mended_ranges", "Damaged ranges whose entries were fetched again.", COUNTER,
     mended_of},
    {"geminga_bookie_lost_ranges", "Ranges with entries that no bookie has any more.", COUNTER,
     lost_of},
    {"geminga_bookie_fetched_entries", "Entries fetched from other bookies to mend.", COUNTER,
     fetched_of},
    {"geminga_bookie_connections", "Client connections.", GAUGE, connections_of},
    {"geminga_bookie_protocol_errors", "Connections closed for nonsense.", COUNTER,
     protocol_errors_of},
    {"geminga_bookie_disk_bytes", "Size of the ledger disks.", GAUGE, total_of},
    {"geminga_bookie_disk_free_bytes", "Room on them.", GAUGE, free_of},
};
enum { ROW_COUNT = sizeof(rows) / sizeof(rows[0]) };

// Returns the value of the label `success`, or NULL if the metric has no such label.
static const char *success_of(const struct row *row) {
    if (row->of == adds_failed_of || row->of == reads_failed_of) return "false";
    bool is_done = row->of == adds_done_of || row->of == reads_done_of;
    return is_done || row->of == journal_batches_of ? "true" : NULL;
}

struct bookie_metrics {
    struct bookie_node *node;
    struct rt_timer timer;
    struct series series[ROW_COUNT];
    struct bookie_latency_metrics *latencies;
    struct bookie_visit visit;
    int64_t sums[ROW_COUNT];  // of the visit that is under way
    bool is_stopped;
};

static void journals_sum(const struct bookie_shard *shard, struct bookie_journal_stats *sum) {
    for (unsigned i = 0; i < shard->journal_count; i++) {
        struct bookie_journal_stats one = bookie_journal_stats(shard->journals[i]);
        sum->appends += one.appends;
        sum->batches += one.batches;
        sum->bytes += one.bytes;
        sum->queued_bytes += one.queued_bytes;
        sum->queued += one.queued;
        sum->segments += one.segments;
    }
}

static void disks_count(const struct bookie_node *node, struct stats *stats) {
    const struct bookie_disk *disks = bookie_disks_all(node->disks, &stats->dirs);
    for (unsigned i = 0; i < stats->dirs; i++) stats->writable_dirs += !disks[i].is_full;
}

static void series_set(struct series *series, enum rt_metric_kind kind, int64_t value) {
    uint64_t now = (uint64_t)value;
    if (kind == RT_METRIC_GAUGE)
        rt_gauge_set(&series->gauge, value);
    else if (now > series->last)
        rt_counter_add(&series->counter, now - series->last);
    series->last = now;
}

static void stats_add(struct bookie_visit *visit, const struct stats *stats) {
    struct bookie_metrics *metrics = rt_container_of(visit, struct bookie_metrics, visit);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        int64_t value = rows[i].of(stats);
        metrics->sums[i] =
            rows[i].of == doubt_of ? metrics->sums[i] || value : metrics->sums[i] + value;
    }
}

static void shard_read(struct bookie_visit *visit, struct bookie_shard *shard) {
    struct stats stats = {.store = bookie_store_stats(shard->store),
                          .core = bookie_core_stats(shard->core),
                          .upkeep = bookie_upkeep_status(shard->upkeep),
                          .shards = 1};
    journals_sum(shard, &stats.journal);
    stats_add(visit, &stats);
    bookie_latency_metrics_measure(rt_container_of(visit, struct bookie_metrics, visit)->latencies,
                                   shard);
}

static void loop_read(struct bookie_visit *visit, struct rt_loop *loop) {
    stats_add(visit, &(struct stats){.server = bookie_server_stats(visit->node->server, loop)});
}

static void visited(struct bookie_visit *visit) {
    struct bookie_metrics *metrics = rt_container_of(visit, struct bookie_metrics, visit);
    const struct bookie_node *node = metrics->node;
    if (metrics->is_stopped) return;
    struct stats stats = {.space = bookie_disks_space(node->disks),
                          .journals = node->options.config->journal_count};
    disks_count(node, &stats);
    bool registered = node->registrar && bookie_registrar_is_registered(node->registrar);
    stats.status = registered ? !bookie_node_is_read_only(node) : -1;
    stats_add(visit, &stats);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        series_set(&metrics->series[i], rows[i].kind, metrics->sums[i]);
        metrics->sums[i] = 0;
    }
    rt_timer_at_tick(&metrics->timer, EVERY_MS * RT_NS_PER_MS);
}

static void tick(struct rt_timer *timer) {
    struct bookie_metrics *metrics = rt_container_of(timer, struct bookie_metrics, timer);
    bookie_node_registration_refresh(metrics->node);
    bookie_node_visit(metrics->node, &metrics->visit);
}

static void series_register(struct series *series, const struct row *row,
                            struct rt_metrics *registry, const char *labels) {
    struct rt_buf own = {0};
    rt_buf_print(&own, "%s", labels);
    if (success_of(row)) rt_metric_label(&own, "success", rt_bytes_of(success_of(row)));
    if (row->kind == RT_METRIC_GAUGE)
        rt_gauge_register(&series->gauge, registry, row->name, row->help, (const char *)own.data);
    else
        rt_counter_register(&series->counter, registry, row->name, row->help,
                            (const char *)own.data);
    rt_buf_fini(&own);
}

struct bookie_metrics *bookie_metrics_new(struct bookie_node *node, const char *labels) {
    struct bookie_metrics *metrics = RT_NEW(struct bookie_metrics);
    metrics->node = node;
    for (size_t i = 0; i < ROW_COUNT; i++)
        series_register(&metrics->series[i], &rows[i], node->machine->metrics, labels);
    metrics->latencies = bookie_latency_metrics_new(node->loop, node->shard_count, labels);
    metrics->visit =
        (struct bookie_visit){.at_shard = shard_read, .at_loop = loop_read, .done = visited};
    rt_timer_init(&metrics->timer, node->loop, tick, "bookie.metrics");
    tick(&metrics->timer);
    return metrics;
}

void bookie_metrics_stop(struct bookie_metrics *metrics) {
    metrics->is_stopped = true;
    rt_timer_cancel(&metrics->timer);
}

void bookie_metrics_free(struct bookie_metrics *metrics) {
    if (!metrics) return;
    bookie_latency_metrics_free(metrics->latencies);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        rt_metric_unregister(&metrics->series[i].gauge.metric);
        rt_metric_unregister(&metrics->series[i].counter.metric);
    }
    rt_free(metrics);
}
