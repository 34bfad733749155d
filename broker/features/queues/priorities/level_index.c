#include "broker/features/queues/priorities/level_index.h"

#include "broker/features/queues/priorities/level_record.h"
#include "broker/features/queues/shared/side_log.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// Labels are saved often enough that the topic's next owner rereads at most this many entries or
// bytes.
enum { SAVE_ENTRIES = 50000, SAVE_BYTES = 32 << 20 };
// If replaying the side log takes longer, labels are read from the entries instead.
enum { REPLAY_WAIT_MS = 5000 };

static const struct broker_side_log_name log_name = {.kind = "priorities"};

static const struct broker_ledger_list *spans_of(const struct priority_index *index) {
    return managed_ledger_spans(index->topic->log);
}

// Returns the ordinal up to which no subscription needs labels.
static uint64_t ack_floor_of(const struct priority_index *index) {
    const struct broker_subscription *subscription = index->topic->subscriptions;
    uint64_t floor = broker_ledger_list_last(spans_of(index));
    for (; subscription; subscription = subscription->hh.next) {
        uint64_t done = broker_subscription_acks(subscription)->done;
        if (priority_applies_to(subscription) && done < floor) floor = done;
    }
    return floor;
}

// THE SIDE LOG. If a record is lost, the next owner of the topic just reads the entries that it
// described.

static void saved_record_add(struct priority_index *index, struct priority_saved saved) {
    index->saved = rt_realloc(index->saved, (index->saved_count + 1) * sizeof(saved));
    index->saved[index->saved_count++] = saved;
}

static void on_record_replayed(void *context, struct proto_ml_position position,
                               struct rt_bytes record) {
    struct priority_index *index = context;
    uint64_t last =
        priority_record_apply(&index->levels, spans_of(index), ack_floor_of(index), record);
    saved_record_add(index, (struct priority_saved){position, last});
}

static void on_replay_done(void *context, bool has_gaps) {
    struct priority_index *index = context;
    (void)has_gaps;
    rt_timer_after(&index->scan, 0);
    broker_topic_wake(index->topic);
}

static void on_record_saved(void *context, struct proto_ml_position position, rt_err err) {
    struct priority_index *index = context;
    if (!err)
        saved_record_add(
            index, (struct priority_saved){position, broker_ledger_list_last(spans_of(index))});
}

void priority_index_trim(struct priority_index *index) {
    uint64_t floor = ack_floor_of(index);
    size_t gone = 0;
    priority_levels_forget(&index->levels, floor);
    while (gone < index->saved_count && index->saved[gone].last <= floor) gone++;
    if (!gone) return;
    broker_side_log_trim(index->log, broker_position_next(index->saved[gone - 1].position));
    index->saved_count -= gone;
    memmove(index->saved, index->saved + gone, index->saved_count * sizeof(*index->saved));
}

static void save_when_due(struct priority_index *index, size_t bytes) {
    struct rt_buf record = {0};
    rt_err err = RT_OK;
    index->unsaved_bytes += bytes;
    if (++index->unsaved_entries < SAVE_ENTRIES && index->unsaved_bytes < SAVE_BYTES) return;
    index->unsaved_entries = index->unsaved_bytes = 0;
    priority_index_trim(index);
    while (!err && priority_record_encode(&index->levels, spans_of(index), &record))
        err = broker_side_log_append(index->log, rt_buf_bytes(&record), on_record_saved, index);
    rt_buf_fini(&record);
}

// NEW ENTRIES

// Labels the entries up to `last` as transaction markers, the only entries that are stored without
// a publish. Not on a shadow topic, where no entry comes from a publish.
static void txn_markers_label(struct priority_index *index, uint64_t last) {
    if (!managed_ledger_is_shadow(index->topic->log))
        priority_levels_set(&index->levels, index->newest + 1, last, PRIORITY_MARKER);
    if (last > index->newest) index->newest = last;
}

void priority_index_add(struct priority_index *index, uint64_t ordinal, unsigned label,
                        size_t bytes) {
    txn_markers_label(index, ordinal - 1);
    index->newest = ordinal;
    if (label == PRIORITY_UNKNOWN) return priority_index_schedule_scan(index);
    priority_levels_set(&index->levels, ordinal, ordinal, label);
    save_when_due(index, bytes);
}

void priority_index_catch_up(struct priority_index *index) {
    txn_markers_label(index, broker_ledger_list_last(spans_of(index)));
}

// READING UNKNOWN ENTRIES

static uint64_t next_unindexed(const struct priority_index *index) {
    const struct broker_subscription *subscription = index->topic->subscriptions;
    uint64_t first = 0, last = broker_ledger_list_last(spans_of(index));
    for (; subscription; subscription = subscription->hh.next) {
        if (!priority_applies_to(subscription)) continue;
        uint64_t found =
            priority_levels_next(&index->levels, broker_subscription_acks(subscription),
                                 PRIORITY_UNKNOWN, index->scanned + 1, last);
        if (found) first = last = found;
    }
    return first;
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct priority_index *index = rt_container_of(scan, struct priority_index, reading);
    struct broker_entry_facts facts;
    uint64_t wrong = 0;  // it was counted when it was published
    unsigned label = broker_entry_facts(rt_slice_bytes(entry->payload), &facts)
                         ? PRIORITY_MARKER
                         : priority_label_of(&facts, index->scale, &wrong);
    priority_levels_set(&index->levels, entry->ordinal, entry->ordinal, label);
    index->scanned = entry->ordinal;
    index->read_entries++;
    save_when_due(index, entry->payload.size);
}

// Entries that are lost or damaged get the default priority. Dispatch skips or reports them when
// their turn comes.
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct priority_index *index = rt_container_of(scan, struct priority_index, reading);
    priority_levels_set(&index->levels, gap.first, gap.last, PRIORITY_UNNAMED);
    index->scanned = gap.last;
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    return !rt_container_of(scan, struct priority_index, reading)->log;
}

// Continues the scan with the next ledger, to serve the subscriptions that do not need the
// unreadable entry. That entry may come back, so its label stays unknown until a later pass.
static void absent_ledger_skip(struct priority_index *index, uint64_t ordinal) {
    const int64_t ledger = broker_position_of(spans_of(index), ordinal).ledger;
    index->scanned =
        broker_ordinal_upto(spans_of(index), (struct proto_ml_position){ledger + 1, -1});
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct priority_index *index = rt_container_of(scan, struct priority_index, reading);
    index->is_reading = false;
    if (is_canceled(scan)) return broker_topic_drop(index->topic);
    if (scan->withheld)
        absent_ledger_skip(index, scan->next);
    else if (err)
        rt_log_warn("broker", "the priorities of entries cannot be read now topic=%s err=%s",
                    index->topic->full, rt_err_name(err));
    rt_timer_backoff(&index->scan, RT_RETRY_NORMAL, err ? 1 : 0);
    if (!err) broker_topic_wake(index->topic);
    broker_topic_drop(index->topic);
}

static const struct managed_scan_calls scan_calls = {
    .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_scanned};

// Repeats passes until one finds nothing, since a subscription may have moved back during a pass.
static void scan_fire(struct rt_timer *timer) {
    struct priority_index *index = rt_container_of(timer, struct priority_index, scan);
    if (index->is_reading) return;
    priority_index_catch_up(index);
    uint64_t first = next_unindexed(index);
    if (!first && index->scanned) {
        index->scanned = 0;
        first = next_unindexed(index);
    }
    if (!first) return;
    index->is_reading = true;
    broker_topic_hold(index->topic);
    managed_scan_start(&index->reading, index->topic->log, first, MANAGED_SCAN_END, &scan_calls);
    managed_scan_pause(&index->reading);  // the next unknown entry may lie elsewhere
}

void priority_index_schedule_scan(struct priority_index *index) {
    if (!index->is_reading && !rt_timer_is_armed(&index->scan)) rt_timer_after(&index->scan, 0);
}

// LIFE

void priority_index_init(struct priority_index *index, struct broker_topic *topic) {
    index->topic = topic;
    rt_timer_init(&index->scan, topic->loop, scan_fire, "broker.priorities");
}

void priority_index_open(struct priority_index *index) {
    const struct broker_side_log_options options = {
        .context = index, .record = on_record_replayed, .ready = on_replay_done};
    index->levels.is_wide = priority_scale_is_wide(index->scale);
    index->newest = broker_ledger_list_last(spans_of(index));
    index->log = broker_side_log_open(index->topic, log_name, &options);
    rt_timer_after(&index->scan, REPLAY_WAIT_MS * RT_NS_PER_MS);
}

void priority_index_close(struct priority_index *index) {
    rt_timer_cancel(&index->scan);
    broker_side_log_close(index->log);
    priority_levels_clear(&index->levels);
    rt_free(index->saved);
    index->log = NULL;
    index->saved = NULL;
    index->saved_count = 0;
    index->scanned = 0;
}

void priority_index_delete(struct broker_topic *topic) {
    broker_side_log_delete(topic, log_name);
}
