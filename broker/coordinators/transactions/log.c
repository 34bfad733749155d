#include "broker/coordinators/transactions/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "runtime/log.h"

// RECORD_BYTES_MAX: bookies refuse larger entries, and then the log would be lost.
enum { READ_COUNT = 100, RECORD_BYTES_MAX = 4 << 20 };

static const char highest_property[] = "max_local_txn_id";

// LOSING

static void loss_notify(struct rt_task *task) {
    struct txn_log *log = rt_container_of(task, struct txn_log, losing);
    if (!log->closed) log->events->lost(log, log->loss);
}

static void log_mark_lost(struct txn_log *log, rt_err err) {
    if (log->is_lost) return;
    log->is_lost = true;
    log->loss = err;
    if (!log->is_open) return;  // opened() reports it
    rt_task_init(&log->losing, loss_notify, "broker.txn_log_lost");
    rt_defer(log->context.loop, &log->losing);
}

static void on_ledger_lost(struct managed_events *events, rt_err err) {
    log_mark_lost(rt_container_of(events, struct txn_log, ledger_events), err);
}

// REPLAY

static void log_close_next(struct txn_log *log);

static void open_complete(struct txn_log *log, rt_err err, const char *why) {
    log->is_busy = false;
    if (log->closed) return log_close_next(log);
    if (!err && log->is_lost) {
        err = log->loss;
        why = rt_err_text(err);
    }
    log->is_open = !err;
    log->events->opened(log, err, why);
}

static void open_fail_damaged(struct txn_log *log, uint64_t ordinal, rt_err err) {
    const struct proto_ml_position position =
        broker_position_of(managed_ledger_spans(log->ledger), ordinal);
    char why[160];
    snprintf(why, sizeof(why), "entry %lld:%lld cannot be read: %s", (long long)position.ledger,
             (long long)position.entry, rt_err_text(err));
    open_complete(log, err, why);
}

static bool is_record_unacked(const struct txn_log *log, struct txn_place place) {
    const struct broker_acks *acks = managed_cursor_acks(log->cursor);
    if (broker_acks_has(acks, place.ordinal)) return false;
    const struct broker_batch_acks *batch = broker_acks_batch(acks, place.ordinal);
    size_t word = place.index / 64;
    return !place.size || !batch || word >= batch->word_count ||
           (batch->words[word] >> (place.index % 64) & 1);
}

static rt_err entry_replay(struct txn_log *log, const struct managed_entry *entry) {
    struct txn_record *records;
    size_t count;
    struct rt_bytes bytes = rt_slice_bytes(entry->payload);
    rt_arena_clear(&log->arena);
    rt_err err = txn_entry_decode(bytes, &log->arena, &records, &count);
    bool is_batch = !err && bytes.size && bytes.data[0] == 0x0e;
    for (size_t i = 0; i < count && !err; i++) {
        const struct txn_place place = {entry->ordinal, (uint32_t)i,
                                        is_batch ? (uint32_t)count : 0};
        uint64_t last =
            records[i].has_last_sequence ? records[i].last_sequence : records[i].sequence;
        if (last + 1 > log->next_sequence) log->next_sequence = last + 1;
        if (is_record_unacked(log, place)) log->events->stored(log, &records[i], place);
    }
    return err;
}

static struct txn_log *log_of(struct managed_scan *scan) {
    return rt_container_of(scan, struct txn_log, scan);
}

// Returns whether to skip entries that are lost or damaged. Also skips the sequence numbers that
// they may have given out, so that none is used twice.
static bool entries_skip(struct txn_log *log, uint64_t count) {
    enum { NUMBERS_PER_ENTRY = 1 << 20 };
    if (!log->options.skips_lost) return false;
    rt_log_error("broker", "lost entries of a transaction log are passed by log=%s count=%" PRIu64,
                 managed_ledger_name(log->ledger), count);
    log->next_sequence += count * NUMBERS_PER_ENTRY;
    return true;
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    const rt_err err = entry_replay(log_of(scan), entry);
    const bool is_damaged = err == RT_EPROTO || err == RT_ECORRUPT;
    if (err && !(is_damaged && entries_skip(log_of(scan), 1))) managed_scan_fail(scan, err);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    return gap.cause != RT_EUNSUPPORTED && entries_skip(log_of(scan), gap.last + 1 - gap.first);
}

// Reads what the cursor has not acknowledged, and in any case the last entry, because it has the
// highest sequence number.
static unsigned scan_skip_acked(struct managed_scan *scan) {
    const struct txn_log *log = log_of(scan);
    const uint64_t next = broker_acks_next_open(managed_cursor_acks(log->cursor), scan->next);
    if (scan->next < log->end) scan->next = next < log->end ? next : log->end;
    return READ_COUNT;
}

// Stops the replay: a closed coordinator has forgotten its transactions, and would acknowledge
// their records.
static bool is_closed(struct managed_scan *scan) {
    return log_of(scan)->closed != NULL;
}

static void on_replayed(struct managed_scan *scan, rt_err err) {
    if (err) return open_fail_damaged(log_of(scan), scan->next, err == RT_ENOTFOUND ? RT_EIO : err);
    open_complete(log_of(scan), RT_OK, "");
}

static const struct managed_scan_calls scan_calls = {.on_entry = on_entry,
                                                     .on_gap = on_gap,
                                                     .is_canceled = is_closed,
                                                     .on_done = on_replayed,
                                                     .before_read = scan_skip_acked};

static uint64_t stored_sequence(const struct txn_log *log) {
    struct rt_bytes text = managed_ledger_property(log->ledger, highest_property);
    uint64_t value = 0;
    if (!text.size || text.data[0] == '-') return 0;
    for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++)
        value = 10 * value + (uint64_t)(text.data[i] - '0');
    return value + 1;
}

// THE HIGHEST SEQUENCE NUMBER is stored as a property whenever the log's entries may not show it:
// before ledgers are deleted, and after a rollover, since Pulsar's brokers read only the last entry
// of the last ledger.

static void op_end(struct txn_log *log);

static void highest_sequence_store(struct txn_log *log, uint64_t next, managed_op_done_fn *done) {
    log->is_busy = true;
    log->has_rolled = false;
    snprintf(log->highest, sizeof(log->highest), "%" PRId64, (int64_t)(next - 1));
    managed_ledger_set_property(log->ledger, &log->op, rt_bytes_of(highest_property),
                                rt_bytes_of(log->highest), done);
}

static void on_rollover_sequence_stored(struct managed_op *op, rt_err err) {
    (void)err;  // the next trim stores it
    op_end(rt_container_of(op, struct txn_log, op));
}

static void on_ledger_rolled_over(struct managed_events *events) {
    struct txn_log *log = rt_container_of(events, struct txn_log, ledger_events);
    log->has_rolled = true;
    if (!log->is_busy && !log->is_lost && !log->closed && log->next_sequence)
        highest_sequence_store(log, log->next_sequence, on_rollover_sequence_stored);
}

static void op_end(struct txn_log *log) {
    log->is_busy = false;
    if (log->closed) return log_close_next(log);
    if (log->has_rolled) on_ledger_rolled_over(&log->ledger_events);  // meanwhile
}

// OPENING

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct txn_log *log = rt_container_of(open, struct txn_log, open_cursor);
    const struct broker_ledger_list *ledgers = managed_ledger_spans(log->ledger);
    if (err) return open_complete(log, err, open->why.text);
    log->cursor = open->cursor;
    log->next_sequence = stored_sequence(log);
    log->end = broker_ledger_list_last(ledgers);
    log->trimmed = broker_ledger_list_first(ledgers);
    managed_scan_start(&log->scan, log->ledger, log->trimmed + 1, log->end, &scan_calls);
}

static void on_managed_ledger_opened(struct managed_open *open, rt_err err) {
    struct txn_log *log = rt_container_of(open, struct txn_log, open);
    struct managed_cursor_options options;
    if (err) return open_complete(log, err, open->why.text);
    log->ledger = log->writer.ledger = open->ledger;
    managed_cursor_options_init(&options);
    options.creates = true;
    options.events = &log->ledger_events;
    managed_cursor_open(log->ledger, &log->open_cursor, "transaction.subscription", &options,
                        on_cursor_opened);
}

void txn_log_open(struct txn_log *log, const struct txn_log_options *options,
                  const struct txn_log_events *events) {
    char name[80];
    *log =
        (struct txn_log){.events = events,
                         .options = *options,
                         .context = *options->context,
                         .ledger_options = *options->ledger,
                         .ledger_events = {.lost = on_ledger_lost, .rolled = on_ledger_rolled_over},
                         .is_busy = true};
    managed_record_writer_init(&log->writer, options->context->loop, &options->batching);
    log->ledger_options.creates = options->creates;
    log->ledger_options.events = &log->ledger_events;
    log->ledger_options.retention_ms = log->ledger_options.retention_bytes = 0;
    snprintf(name, sizeof(name), "pulsar/system/persistent/__transaction_log_%" PRIu64,
             options->coordinator);
    managed_ledger_open(&log->context, &log->open, name, &log->ledger_options,
                        on_managed_ledger_opened);
}

// APPENDING

static void append_free(struct txn_append *append) {
    rt_slice_drop(&append->payload);
    rt_free(append);
}

static void on_record_appended(struct managed_record *stored, rt_err err) {
    struct txn_append *append = rt_container_of(stored, struct txn_append, record);
    const struct txn_place place = {stored->ordinal, stored->index, stored->size};
    struct txn_log *log = append->log;
    struct txn_record *record;
    size_t count;
    if (err) log_mark_lost(log, err);
    if (!log->is_lost && !log->closed) {
        rt_arena_clear(&log->arena);
        err = txn_entry_decode(rt_slice_bytes(append->payload), &log->arena, &record, &count);
        assert(!err && count == 1);
        log->appended++;
        log->events->stored(log, record, place);
        append->done(append);
    }
    append_free(append);
}

bool txn_log_append(struct txn_log *log, struct txn_append *append, const struct txn_record *record,
                    void (*done)(struct txn_append *append)) {
    struct rt_buf bytes = {0};
    rt_err err = log->is_open && !log->is_lost && !log->closed ? RT_OK : RT_ECLOSED;
    append->log = log;
    append->done = done;
    if (record->has_last_sequence && record->last_sequence + 1 > log->next_sequence)
        log->next_sequence = record->last_sequence + 1;
    txn_record_encode(record, &bytes);
    if (bytes.size > RECORD_BYTES_MAX) err = RT_ETOOBIG;
    append->payload = rt_slice_copy(rt_loop_slabs(log->context.loop), NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    if (!err)
        err = managed_record_append(&log->writer, &append->record, append->payload,
                                    on_record_appended);
    if (!err) return true;
    append_free(append);
    return false;
}

// ACKNOWLEDGING AND TRIMMING

void txn_log_ack(struct txn_log *log, struct txn_place place) {
    size_t count = (place.size + 63) / 64;
    if (!place.size) {
        managed_cursor_ack(log->cursor, place.ordinal);
        return;
    }
    uint64_t *words = rt_alloc(count * sizeof(*words));
    for (size_t i = 0; i < count; i++) words[i] = UINT64_MAX;
    if (place.size % 64) words[count - 1] = (UINT64_C(1) << (place.size % 64)) - 1;
    words[place.index / 64] &= ~(UINT64_C(1) << (place.index % 64));
    managed_cursor_ack_batch(log->cursor, place.ordinal, words, count);
    rt_free(words);
}

static void on_trimmed(struct managed_op *op, rt_err err) {
    (void)err;  // the next trim deletes them
    op_end(rt_container_of(op, struct txn_log, op));
}

static void on_highest_sequence_stored(struct managed_op *op, rt_err err) {
    struct txn_log *log = rt_container_of(op, struct txn_log, op);
    if (err || log->closed || log->is_lost) return op_end(log);
    managed_ledger_trim(log->ledger, &log->op, log->trimmed, on_trimmed);
}

void txn_log_trim(struct txn_log *log, uint64_t next) {
    uint64_t consumed = managed_cursor_acks(log->cursor)->done;
    if (log->is_busy || log->is_lost || log->closed || consumed == log->trimmed || !next) return;
    log->trimmed = consumed;
    highest_sequence_store(log, next, on_highest_sequence_stored);
}

// CLOSING

static void on_close_step(struct rt_task *task) {
    log_close_next(rt_container_of(task, struct txn_log, step));
}

static void log_close_next(struct txn_log *log) {
    struct managed_cursor *cursor = log->cursor;
    struct managed_ledger *ledger = log->ledger;
    if (log->is_busy) return;
    log->cursor = NULL;
    rt_task_init(&log->step, on_close_step, "broker.txn_log_closing");
    if (cursor) return managed_cursor_close(cursor, &log->step);
    log->ledger = NULL;
    if (ledger) return managed_ledger_close(ledger, &log->step);
    rt_arena_fini(&log->arena);
    rt_defer(log->context.loop, log->closed);
}

void txn_log_close(struct txn_log *log, struct rt_task *closed) {
    log->closed = closed;
    managed_record_writer_close(&log->writer);
    log_close_next(log);
}
