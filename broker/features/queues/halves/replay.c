// Loads a staging topic: opens its cursor, and applies the records that the cursor has not
// acknowledged.
#include "broker/names/staging_topics.h"
#include "broker/features/queues/halves/staging.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/readers/scan.h"

struct replay {
    struct broker_halves *staging;
    struct managed_cursor_open open;
    struct managed_scan scan;
    struct meta_record_op target;
    struct rt_arena arena;
    struct managed_op flush;
};

static void replay_end(struct replay *replay, rt_err err, const char *why) {
    struct broker_halves *self = replay->staging;
    rt_arena_fini(&replay->arena);
    rt_free(replay);
    self->is_serving = !err;
    self->loaded_ms = staging_now_ms(self);
    self->replayed = broker_ledger_list_last(managed_ledger_spans(self->feature.topic->log));
    if (err) broker_topic_fail(self->feature.topic, err, why);
    broker_topic_drop(self->feature.topic);
}

// Judges an entry that a broker without this feature has stored. Returns false if the entry is to
// be ignored.
static bool unstamped_entry_classify(const struct broker_halves *self,
                                     const struct broker_entry_facts *facts,
                                     struct half_record *record) {
    struct half_message message = {.check_after_ms = self->settings.check_after_ms};
    half_message_read(facts, &message);
    enum half_judgement judgement =
        staging_classify_request(self, &message, staging_now_ms(self), record);
    return judgement == HALF_STORE || judgement == HALF_FULL;
}

static void entry_apply(struct broker_halves *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct half_record record = {.kind = HALF_RECORD_REPEAT};
    struct half_settled settled = {{entry->ordinal}, 1};
    if (broker_acks_has(managed_cursor_acks(self->cursor), entry->ordinal)) return;
    bool is_message =
        !broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && !facts.is_marker;
    if (is_message &&
        (half_record_read(&facts, &record) || unstamped_entry_classify(self, &facts, &record))) {
        settled = half_table_apply(&self->table, &record, entry->ordinal);
        if (record.kind == HALF_RECORD_LETTER && facts.is_replicated)
            settled = (struct half_settled){{entry->ordinal}, 1};
        else if (record.kind == HALF_RECORD_LETTER)
            (void)broker_ordinal_set_add(&self->waiting_letters, entry->ordinal);
    }
    staging_ack_settled(self, settled);
}

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_halves *self = rt_container_of(scan, struct replay, scan)->staging;
    entry_apply(self, entry);
    scan->next = broker_acks_next_open(managed_cursor_acks(self->cursor), scan->next);
}

// Returns whether to skip unreadable entries. They may be verdicts or committed messages, so only
// the operator can permit that (autoSkipNonRecoverableData).
static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_halves *self = rt_container_of(scan, struct replay, scan)->staging;
    const struct broker_topic *topic = self->feature.topic;
    if (gap.cause != RT_ENOTFOUND && (gap.cause != RT_ECORRUPT || !topic->topics->skips_lost))
        return false;
    rt_log_error("broker", "half messages or verdicts are lost for good topic=%s entries=%llu",
                 topic->full, (unsigned long long)(gap.last - gap.first + 1));
    for (uint64_t at = gap.first; at <= gap.last; at++) (void)managed_cursor_ack(self->cursor, at);
    scan->next = broker_acks_next_open(managed_cursor_acks(self->cursor), scan->next);
    return true;
}

static bool is_canceled(struct managed_scan *scan) {
    const struct broker_topic *topic =
        rt_container_of(scan, struct replay, scan)->staging->feature.topic;
    return topic->err || topic->is_evicted || topic->topics->is_closing;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct replay *replay = rt_container_of(scan, struct replay, scan);
    if (is_canceled(scan))
        return replay_end(replay, RT_ELOCKED, "The topic was unloaded while it was being loaded");
    replay_end(replay, err, "its half messages could not be read");
}

static void scan_start(struct replay *replay) {
    static const struct managed_scan_calls scan_calls = {
        .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_scanned};
    const struct broker_acks *acks = managed_cursor_acks(replay->staging->cursor);
    managed_scan_start(&replay->scan, replay->staging->feature.topic->log,
                       broker_acks_next_open(acks, acks->done + 1), MANAGED_SCAN_END, &scan_calls);
}

// A NEW STAGING TOPIC stores the partition count of its target. So even before its first move it
// knows that the target existed, and must not be recreated after a deletion.

static void on_routing_stored(struct managed_op *op, rt_err err) {
    struct replay *replay = rt_container_of(op, struct replay, flush);
    if (err) return replay_end(replay, err, "the cursor of its half messages could not be stored");
    scan_start(replay);
}

static void on_target_read(struct meta_record_op *op, rt_err err) {
    struct replay *replay = rt_container_of(op, struct replay, target);
    struct broker_halves *self = replay->staging;
    if (err && err != RT_ENOTFOUND)
        return replay_end(replay, err, "the partitions of its target could not be read");
    uint32_t count = err ? 0 : broker_partitions_read(op->data).count;
    if (!count) return scan_start(replay);
    staging_routing_set(self, (struct queue_routing){count, self->settings.hashing});
    managed_cursor_flush(self->cursor, &replay->flush, on_routing_stored);
}

static void target_read(struct replay *replay) {
    const struct broker_topic *topic = replay->staging->feature.topic;
    struct broker_name target = topic->name;
    struct rt_buf path = {0};
    (void)broker_half_role_of(&topic->name, &target.local);
    broker_partitions_path(&target, &path);
    meta_record_read(topic->topics->storage->context.records, &replay->target, rt_buf_bytes(&path),
                     &replay->arena, NULL, on_target_read);
    rt_buf_fini(&path);
}

// OPENING

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct replay *replay = rt_container_of(open, struct replay, open);
    struct broker_halves *self = replay->staging;
    if (err) return replay_end(replay, err, "the cursor of its half messages could not be opened");
    uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(self->feature.topic->log));
    self->cursor = open->cursor;
    if (trimmed) (void)managed_cursor_ack_upto(self->cursor, trimmed);
    if (!managed_ledger_spans(self->feature.topic->log)->count) return target_read(replay);
    scan_start(replay);
}

void staging_load(struct broker_halves *self) {
    struct broker_topic *topic = self->feature.topic;
    struct replay *replay = RT_NEW(struct replay);
    struct managed_cursor_options options;
    managed_cursor_options_init(&options);
    options.creates = true;
    options.start = broker_ledger_list_first(managed_ledger_spans(topic->log));
    options.events = &topic->events;
    replay->staging = self;
    broker_topic_hold(topic);
    managed_cursor_open(topic->log, &replay->open, HALF_CURSOR, &options, on_cursor_opened);
}
