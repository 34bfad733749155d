#include "broker/features/queues/retries/retry_store.h"

#include <assert.h>

#include "broker/features/queues/retries/retry_record.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// A record has up to STATES_MAX changed items, plus up to STATES_MAX items of a snapshot.
enum { STATES_MAX = 8192 };
// Replaying a record costs as much as RECORD_WEIGHT states. A snapshot begins when the states in
// the log exceed twice the number of items by WEIGHT_SLACK.
enum { RECORD_WEIGHT = 10, WEIGHT_SLACK = 1000 };

static_assert(2 * STATES_MAX * RETRY_STATE_BYTES_MAX < BROKER_SIDE_RECORD_MAX, "a record fits");

static struct broker_side_log_name name_of(const struct broker_subscription *subscription) {
    return (struct broker_side_log_name){"retries", subscription->name};
}

static const struct broker_ledger_list *spans_of(const struct retry_store *self) {
    return managed_ledger_spans(self->subscription->topic->log);
}

static bool is_unacked_entry(const struct retry_store *self, uint64_t ordinal) {
    return ordinal > broker_ledger_list_first(spans_of(self)) &&
           !broker_acks_has(broker_subscription_acks(self->subscription), ordinal);
}

static void flush_schedule(struct retry_store *self) {
    rt_flush_later(self->subscription->topic->loop, &self->run);
}

// REPLAY. A failure count never falls, even if a former owner of the topic has written last.

static void state_replay(struct retry_store *self, const struct retry_state *state) {
    uint64_t ordinal = broker_ordinal_of(spans_of(self), state->position);
    self->weight++;
    if (!is_unacked_entry(self, ordinal)) return;
    struct retry_item *item = retry_table_get_or_add(self->table, ordinal);
    if (state->item.failures < item->failures || item->is_unstored) return;
    *item = state->item;
    item->ordinal = ordinal & RETRY_ORDINAL_MAX;
}

static void on_record_replayed(void *context, struct proto_ml_position position,
                               struct rt_bytes record) {
    struct retry_store *self = context;
    struct retry_record_reader reader;
    struct retry_state state;
    rt_err err = retry_record_open(&reader, record);
    while (!err && !(err = retry_record_next(&reader, &state))) state_replay(self, &state);
    self->weight += RECORD_WEIGHT;
    if (err == RT_ENOTFOUND) return;
    rt_log_error("broker",
                 "a record of retries cannot be read, so some counts begin anew topic=%s "
                 "subscription=%s record=%lld:%lld err=%s",
                 self->subscription->topic->full, self->subscription->name,
                 (long long)position.ledger, (long long)position.entry, rt_err_name(err));
}

static void on_side_log_ready(void *context, bool has_gaps) {
    struct retry_store *self = context;
    (void)has_gaps;  // the entries of lost records are delivered as if they had never failed
    self->settling = 1;
    flush_schedule(self);
}

static void replayed_items_notify(struct retry_store *self) {
    for (unsigned i = 0; i < STATES_MAX && self->settling; i++) {
        uint64_t ordinal = broker_ordinal_set_next(&self->table->known, self->settling);
        struct retry_item *item = ordinal ? retry_table_find(self->table, ordinal) : NULL;
        self->settling = ordinal ? ordinal + 1 : 0;
        if (item && !item->is_unstored) self->events->settled(self, item);
    }
    self->is_ready = !self->settling;
    if (self->is_ready) broker_subscription_wake(self->subscription);
    flush_schedule(self);
}

// TRIMMING. A snapshot leaves out acknowledged entries. Their records are trimmed only when the
// cursor has stored the acknowledgements, or a crash would bring the entries back without counts.

struct retry_trimming {
    struct managed_op op;
    struct retry_store *store;  // NULL: it was closed
    struct broker_topic *topic;
};

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    struct retry_trimming *trimming = rt_container_of(op, struct retry_trimming, op);
    struct retry_store *self = trimming->store;
    struct broker_topic *topic = trimming->topic;
    rt_free(trimming);
    if (self) self->trimming = NULL;
    if (self && !err) broker_side_log_trim(self->log, self->snapshot_start);
    broker_topic_drop(topic);
}

static void trimming_start(struct retry_store *self) {
    self->trimming = RT_NEW(struct retry_trimming);
    self->trimming->store = self;
    self->trimming->topic = self->subscription->topic;
    broker_topic_hold(self->subscription->topic);
    managed_cursor_flush(self->subscription->cursor, &self->trimming->op, on_cursor_stored);
}

static void snapshot_start_if_due(struct retry_store *self) {
    const struct broker_ledger_list *ledgers = broker_side_log_spans(self->log);
    if (self->snapshot_next || self->trimming || !ledgers || ledgers->count < 2) return;
    if (self->weight <= 2 * self->table->known.count + WEIGHT_SLACK) return;
    self->weight = 0;
    self->snapshot_next = 1;
    self->snapshot_start = (struct proto_ml_position){-1, -1};
}

// WRITING

static void state_write(struct retry_store *self, struct retry_record_writer *writer,
                        uint64_t ordinal) {
    const struct retry_item *item = retry_table_find(self->table, ordinal);
    if (!item || ordinal <= broker_ledger_list_first(spans_of(self))) return;
    retry_record_add(writer,
                     &(struct retry_state){broker_position_of(spans_of(self), ordinal), *item});
    self->weight++;
}

// Moves changed items to `writing`.
static void changes_write(struct retry_store *self, struct retry_record_writer *writer) {
    uint64_t ordinal = broker_ordinal_set_next(&self->changed, 1);
    for (unsigned i = 0; ordinal && i < STATES_MAX; i++) {
        (void)broker_ordinal_set_remove(&self->changed, ordinal);
        (void)broker_ordinal_set_add(&self->writing, ordinal);
        state_write(self, writer, ordinal);
        ordinal = broker_ordinal_set_next(&self->changed, ordinal);
    }
}

static void snapshot_write(struct retry_store *self, struct retry_record_writer *writer) {
    uint64_t ordinal = broker_ordinal_set_next(&self->table->known, self->snapshot_next);
    for (unsigned i = 0; ordinal && i < STATES_MAX; i++) {
        if (is_unacked_entry(self, ordinal)) state_write(self, writer, ordinal);
        ordinal = broker_ordinal_set_next(&self->table->known, ordinal + 1);
    }
    self->snapshot_after = ordinal;
}

static void write_complete(struct retry_store *self, bool is_stored) {
    uint64_t ordinal = broker_ordinal_set_next(&self->writing, 1);
    for (; ordinal; ordinal = broker_ordinal_set_next(&self->writing, ordinal + 1)) {
        struct retry_item *item = retry_table_find(self->table, ordinal);
        if (item && !is_stored) (void)broker_ordinal_set_add(&self->changed, ordinal);
        if (!item || !item->is_unstored || broker_ordinal_set_has(&self->changed, ordinal))
            continue;
        item->is_unstored = false;
        self->events->settled(self, item);
    }
    broker_ordinal_set_clear(&self->writing);
}

static void on_record_stored(void *context, struct proto_ml_position position, rt_err err) {
    struct retry_store *self = context;
    if (err && !self->is_failing)
        rt_log_warn("broker", "retries wait until they are stored topic=%s subscription=%s err=%s",
                    self->subscription->topic->full, self->subscription->name, rt_err_name(err));
    self->is_writing = false;
    self->is_failing = err != RT_OK;
    write_complete(self, !err);
    if (err) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    if (self->snapshot_next) {
        if (self->snapshot_start.ledger < 0) self->snapshot_start = position;
        self->snapshot_next = self->snapshot_after;
        if (!self->snapshot_next) trimming_start(self);
    }
    flush_schedule(self);
}

static rt_err record_append(struct retry_store *self) {
    struct retry_record_writer writer;
    retry_record_begin(&writer);
    changes_write(self, &writer);
    if (self->snapshot_next) snapshot_write(self, &writer);
    self->weight += RECORD_WEIGHT;
    rt_err err =
        broker_side_log_append(self->log, rt_buf_bytes(&writer.bytes), on_record_stored, self);
    rt_buf_fini(&writer.bytes);
    return err;
}

static void on_flush(struct rt_flush *flush) {
    struct retry_store *self = rt_container_of(flush, struct retry_store, run);
    if (self->settling) return replayed_items_notify(self);
    if (!self->is_ready || self->is_writing || rt_timer_is_armed(&self->pause)) return;
    snapshot_start_if_due(self);
    if (!self->changed.count && !self->snapshot_next) return;
    self->is_writing = true;
    rt_err err = record_append(self);
    if (err) on_record_stored(self, (struct proto_ml_position){-1, -1}, err);
}

static void pause_fire(struct rt_timer *timer) {
    flush_schedule(rt_container_of(timer, struct retry_store, pause));
}

void retry_store_mark_changed(struct retry_store *store, uint64_t ordinal) {
    (void)broker_ordinal_set_add(&store->changed, ordinal);
    flush_schedule(store);
}

// OPENING AND CLOSING

// A numeric cursor property that names a side log invalidated by a seek. It is stored with the
// seek, so that the topic's next owner does not replay that log, which is deleted in the
// background.
#define VOID_LOG "geminga.voidRetries"

static bool is_log_discarded(const struct broker_subscription *subscription) {
    int64_t id = 0;
    return managed_cursor_number(subscription->cursor, VOID_LOG, &id) &&
           id == broker_side_log_id(subscription->topic, name_of(subscription));
}

void retry_store_open(struct retry_store *store, struct broker_subscription *subscription,
                      struct retry_table *table, const struct retry_store_events *events) {
    const struct broker_side_log_options options = {
        .context = store, .record = on_record_replayed, .ready = on_side_log_ready};
    *store = (struct retry_store){.events = events, .subscription = subscription, .table = table};
    rt_flush_init(&store->run, on_flush, "broker.retry_store");
    rt_timer_init(&store->pause, subscription->topic->loop, pause_fire, "broker.retry_store");
    if (is_log_discarded(subscription)) retry_store_delete(subscription);
    store->log = broker_side_log_open(subscription->topic, name_of(subscription), &options);
}

void retry_store_close(struct retry_store *store) {
    store->snapshot_next = 0;
    while (store->changed.count && !record_append(store)) continue;
    broker_side_log_close(store->log);
    if (store->trimming) store->trimming->store = NULL;
    rt_flush_forget(store->subscription->topic->loop, &store->run);
    rt_timer_cancel(&store->pause);
    broker_ordinal_set_clear(&store->changed);
    broker_ordinal_set_clear(&store->writing);
}

void retry_store_delete(const struct broker_subscription *subscription) {
    int64_t id = broker_side_log_id(subscription->topic, name_of(subscription));
    if (id) managed_cursor_set_number(subscription->cursor, VOID_LOG, &id);
    broker_side_log_delete(subscription->topic, name_of(subscription));
}
