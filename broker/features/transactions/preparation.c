// What a transaction buffer stores for recovery, and what it has to know before the first message
// of a transaction.
//
// WHERE A REPLAY BEGINS. A property of the topic's record has a position at which no transaction
// with an earlier message was open. It is stored before the first message of a transaction. So a
// topic without it never had transactions on Geminga, and costs nothing. Each new ledger advances
// it. After the position, the value lists the highest committed transaction of each coordinator:
// "ledger:entry,coordinator:number,...".
//
// SNAPSHOTS (snapshots.h) are for Apache's brokers, which need one from before the first message of
// a transaction. Each has all aborted transactions of the topic. After a restart, the aborts before
// the replayed part of the log come from the previous snapshot. A large snapshot takes several
// writes in sequence (own_segments.h), which stop at the first failure.
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/transactions/buffer.h"
#include "broker/storage/log/loading_reads.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// After SEARCHES_MAX attempts to read the former snapshot, the log is read instead.
enum { SEARCHES_MAX = 3, METADATA_ROOM = 256 };

static const char start_key[] = BROKER_TXN_START_KEY;

static struct broker_snapshots *snapshots_of(const struct broker_txn_buffer *self) {
    struct broker_common *common =
        broker_common_of(self->feature.topic->topics, self->feature.kind);
    return common ? rt_container_of(common, struct broker_snapshots, common) : NULL;
}

static const struct broker_ledger_list *ledger_list_of(const struct broker_txn_buffer *self) {
    return managed_ledger_spans(self->feature.topic->log);
}

// A read or write of a snapshot. It may outlive the buffer, since the snapshot topic may be
// unusable until the buffer's topic is closed.
struct broker_txn_call {
    struct broker_snapshot_get get;
    struct broker_snapshot_put put;
    struct broker_txn_buffer *buffer;  // NULL: the topic was closed
};

static struct broker_txn_call *snapshot_call_new(struct broker_txn_buffer *self) {
    self->call = RT_NEW(struct broker_txn_call);
    self->call->buffer = self;
    return self->call;
}

// Frees the call, and returns its buffer, or NULL if the topic was closed.
static struct broker_txn_buffer *snapshot_call_end(struct broker_txn_call *call) {
    struct broker_txn_buffer *self = call->buffer;
    if (self) self->call = NULL;
    broker_own_segments_fini(&call->get.segments);
    rt_free(call);
    return self;
}

void broker_txn_preparation_end(struct broker_txn_buffer *self) {
    if (!self->call) return;
    self->call->buffer = NULL;
    self->call = NULL;
    self->is_busy = false;
    broker_topic_drop(self->feature.topic);
}

// Called when an operation has ended.
static void prepare_resume(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    self->is_busy = false;
    broker_txn_buffer_advance(self);
    broker_topic_drop(topic);
}

// THE PROPERTY

static void on_replay_start_saved(struct managed_op *op, rt_err err) {
    struct broker_txn_buffer *self = rt_container_of(op, struct broker_txn_buffer, op);
    if (err)
        rt_log_warn("broker", "the start of transactions was not stored topic=%s err=%s",
                    self->feature.topic->full, rt_err_name(err));
    else
        self->has_start = true;
    if (!err) managed_ledger_replay_from(self->feature.topic->log, self->saved + 1);
    self->moves_start = false;
    if (err && !self->has_start && !self->is_closing)
        rt_timer_retry(&self->preparation, RT_RETRY_NORMAL);
    prepare_resume(self);
}

static void replay_start_save(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    self->saved = broker_topic_last_readable(topic);
    const struct proto_ml_position position = broker_position_of(ledger_list_of(self), self->saved);
    if (!self->known_from) self->known_from = self->saved + 1;
    rt_buf_clear(&self->start);
    rt_buf_print(&self->start, "%" PRId64 ":%" PRId64, position.ledger, position.entry);
    for (const struct broker_txn_watermark *mark = self->highest_committed; mark;
         mark = mark->hh.next)
        rt_buf_print(&self->start, ",%" PRIu64 ":%" PRId64, mark->coordinator, mark->low);
    managed_ledger_set_property(topic->log, &self->op, rt_bytes_of(start_key),
                                rt_buf_bytes(&self->start), on_replay_start_saved);
}

bool broker_txn_was_used(const struct broker_topic *topic) {
    return managed_ledger_property(topic->log, start_key).size > 0;
}

bool broker_txn_start_read(const struct broker_topic *topic, uint64_t *start) {
    struct rt_bytes value = managed_ledger_property(topic->log, start_key);
    char text[48], *end;
    if (!value.size) return false;
    snprintf(text, sizeof(text), "%.*s", (int)value.size, (const char *)value.data);
    struct proto_ml_position position = {.ledger = strtoll(text, &end, 10)};
    position.entry = *end == ':' ? strtoll(end + 1, NULL, 10) : -1;
    *start = broker_ordinal_upto(managed_ledger_spans(topic->log), position);
    return true;
}

void broker_txn_highest_committed_read(struct broker_txn_buffer *self) {
    struct rt_arena arena = {0};
    const char *at =
        rt_arena_text(&arena, managed_ledger_property(self->feature.topic->log, start_key));
    while ((at = strchr(at, ','))) {
        char *end;
        uint64_t coordinator = strtoull(++at, &end, 10);
        if (*end != ':') break;
        int64_t highest = strtoll(end + 1, NULL, 10);
        broker_txn_watermark_raise(&self->highest_committed, coordinator, highest);
        broker_txn_watermark_raise(&self->highest_forgotten, coordinator, highest);
    }
    rt_arena_fini(&arena);
}

// READING THE FORMER SNAPSHOT

// Applies a snapshot, and returns the ordinal from which the log has to be replayed.
static uint64_t snapshot_apply(struct broker_txn_buffer *self, struct rt_bytes record) {
    const struct broker_ledger_list *spans = ledger_list_of(self);
    struct broker_txn_snapshot snapshot;
    struct rt_arena arena = {0};
    uint64_t first = broker_ledger_list_first(spans) + 1;
    rt_err err = broker_txn_snapshot_decode(record, &arena, &snapshot);
    if (err)
        rt_log_error("broker",
                     "a snapshot of transactions makes no sense, the whole log is read topic=%s",
                     self->feature.topic->full);
    else
        first = broker_ordinal_upto(spans, snapshot.last_readable) + 1;
    for (size_t i = 0; i < snapshot.count && !err; i++) {
        uint64_t marker = broker_ordinal_of(spans, snapshot.aborted[i].marker);
        struct broker_txn *txn = marker ? broker_txn_get_or_add(self, &snapshot.aborted[i].id)
                                        : NULL;  // 0: it was trimmed
        if (txn && txn->first) txn->former_abort = marker;
        if (txn && !txn->first && !txn->end) broker_txn_record_end(self, txn, false, marker);
    }
    rt_arena_fini(&arena);
    return first;
}

// The buffer has no segments yet, since no snapshot is written before the search for the previous
// one.
static void segments_adopt(struct broker_txn_buffer *self, struct broker_snapshot_get *get) {
    assert(!self->segments.items);
    self->segments = get->segments;
    self->knows_segments = true;
    get->segments = (struct broker_own_segments){0};
}

static void on_snapshot_read(struct broker_snapshot_get *get, rt_err err, struct rt_bytes record) {
    struct broker_txn_call *call = rt_container_of(get, struct broker_txn_call, get);
    bool is_unknown = err && err != RT_ENOTFOUND && err != RT_EUNSUPPORTED;
    if (call->buffer && !is_unknown) segments_adopt(call->buffer, get);
    struct broker_txn_buffer *self = snapshot_call_end(call);
    if (!self) return;
    if (is_unknown && !self->is_known && !self->is_taken_over && ++self->searches < SEARCHES_MAX) {
        rt_timer_retry(&self->preparation, RT_RETRY_NORMAL);
        return prepare_resume(self);
    }
    uint64_t first = broker_ledger_list_first(ledger_list_of(self)) + 1;
    self->was_searched = true;
    self->needs_aborts = self->is_taken_over = false;
    broker_topic_wake(self->feature.topic);
    if (is_unknown && self->is_known) return prepare_resume(self);
    self->is_complete = true;
    if (!err) first = snapshot_apply(self, record);
    // A topic with neither a start property nor a snapshot never had a transaction.
    bool replays = self->has_start || err != RT_ENOTFOUND;
    if (replays && (!self->known_from || first < self->known_from)) {
        self->is_busy = false;
        broker_txn_replay(self, first);
        return broker_topic_drop(self->feature.topic);
    }
    prepare_resume(self);
}

static void snapshot_get(struct broker_txn_buffer *self) {
    struct broker_snapshots *snapshots = snapshots_of(self);
    struct broker_txn_call *call = snapshot_call_new(self);
    call->get.done = on_snapshot_read;
    if (!snapshots) return on_snapshot_read(&call->get, RT_EUNSUPPORTED, RT_BYTES(NULL, 0));
    // An empty log has no transactions, so this skips the search, which would read all snapshots of
    // the namespace.
    if (!self->has_start && broker_ledger_list_first(ledger_list_of(self)) ==
                                broker_ledger_list_last(ledger_list_of(self)))
        return on_snapshot_read(&call->get, RT_ENOTFOUND, RT_BYTES(NULL, 0));
    broker_snapshot_get(snapshots, self->feature.topic, &call->get);
}

bool broker_txn_buffer_seek_snapshot(struct broker_txn_buffer *self) {
    if (self->was_searched || !snapshots_of(self) || !self->feature.topic->settings.transacts)
        return false;
    self->needs_aborts = true;
    broker_txn_buffer_advance(self);
    return true;
}

// TAKING A SNAPSHOT

// Orders by marker position, then by id. A fixed order keeps the segments the same.
static int marker_compare(const void *a, const void *b) {
    const struct broker_aborted_txn *one = a, *other = b;
    int order = broker_position_compare(one->marker, other->marker);
    return order ? order : memcmp(&one->id, &other->id, sizeof(one->id));
}

static void on_snapshot_part_written(struct broker_snapshot_put *put, bool is_stored);

// Starts the next write of the snapshot. Returns false if it needs no more.
static bool snapshot_write_next(struct broker_txn_buffer *self) {
    const struct broker_topic *topic = self->feature.topic;
    struct rt_buf key = {0};
    struct rt_bytes record;
    if (!broker_own_segments_next(&self->segments, topic->name.full, &key, &record)) return false;
    struct broker_txn_call *call = snapshot_call_new(self);
    call->put.done = on_snapshot_part_written;
    broker_snapshot_put(snapshots_of(self), topic, rt_buf_bytes(&key), record, &call->put);
    rt_buf_fini(&key);
    return true;
}

static void on_snapshot_part_written(struct broker_snapshot_put *put, bool is_stored) {
    struct broker_txn_buffer *self =
        snapshot_call_end(rt_container_of(put, struct broker_txn_call, put));
    if (!self) return;
    if (is_stored && broker_own_segments_on_written(&self->segments))
        self->snapshot_ms = broker_stats_now_ms(self->feature.topic->topics);
    if (is_stored && snapshot_write_next(self)) return;
    self->has_put = true;  // or has tried to: this broker does not need it
    prepare_resume(self);
}

// The limit includes the message's metadata, with the topic's name as the key.
static size_t record_size_max(const struct broker_topic *topic) {
    size_t size = topic->topics->spaces.settings.message_size_max;
    size_t metadata = METADATA_ROOM + topic->name.full.size;
    return size > metadata ? size - metadata : 0;
}

static void snapshot_put(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    const struct broker_txn *txn = self->items;
    size_t count = 0;
    struct broker_aborted_txn *aborted =
        rt_alloc_zero(HASH_COUNT(self->items) + 1, sizeof(*aborted));
    for (; txn; txn = txn->hh.next) {
        uint64_t marker = txn->state == BROKER_TXN_ABORTED ? txn->end : txn->former_abort;
        if (marker <= broker_ledger_list_first(ledger_list_of(self))) continue;
        aborted[count++] =
            (struct broker_aborted_txn){txn->id, broker_position_of(ledger_list_of(self), marker)};
    }
    qsort(aborted, count, sizeof(*aborted), marker_compare);
    const struct broker_txn_snapshot snapshot = {
        .topic = topic->name.full,
        .last_readable =
            broker_position_of(ledger_list_of(self), broker_txn_outcomes_known_upto(self)),
        .aborted = aborted,
        .count = count};
    bool has_segments =
        broker_own_segments_plan(&self->segments, &snapshot, record_size_max(topic));
    self->segmented_from =
        has_segments && count ? broker_ordinal_upto(ledger_list_of(self), aborted[0].marker) : 0;
    self->changes = 0;
    self->put_ns = rt_loop_now(topic->loop);
    rt_free(aborted);
    (void)snapshot_write_next(self);
}

void broker_txn_snapshot_remove(const struct broker_txn_buffer *self) {
    struct broker_snapshots *snapshots = snapshots_of(self);
    if (!snapshots || !self->has_start) return;
    broker_snapshot_remove(snapshots, self->feature.topic,
                           !self->knows_segments || self->segments.items);
}

// THE STEPS

static bool is_snapshot_due(const struct broker_txn_buffer *self,
                            const struct broker_snapshots *snapshots) {
    uint64_t age_ns = rt_loop_now(self->feature.topic->loop) - self->put_ns;
    return self->changes &&
           (self->changes >= snapshots->changes_max || age_ns >= snapshots->age_max_ns);
}

static void prepare_complete(struct broker_txn_buffer *self) {
    self->is_prepared = true;
    broker_topic_resume(self->feature.topic);
}

// Returns true, and sets `run`, if an operation is needed.
static bool next_op_choose(struct broker_txn_buffer *self,
                           void (**run)(struct broker_txn_buffer *self)) {
    struct broker_snapshots *snapshots = snapshots_of(self);
    bool is_due = snapshots && self->has_start && is_snapshot_due(self, snapshots);
    bool needs_snapshot = snapshots && self->is_wanted && !self->has_put;
    bool is_searched =
        snapshots && (!self->is_known || self->needs_aborts || needs_snapshot || is_due);
    if (!self->was_searched && (is_searched || self->is_taken_over)) {
        *run = snapshot_get;
        return true;
    }
    self->is_known = true;
    if (self->is_complete && self->known_from) self->known_from = 1;
    *run = (self->is_wanted && !self->has_start) || self->moves_start ? replay_start_save
                                                                      : snapshot_put;
    return *run == replay_start_save || (self->is_complete && (needs_snapshot || is_due));
}

void broker_txn_buffer_advance(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->feature.topic;
    void (*run)(struct broker_txn_buffer * self);
    if (self->is_busy || self->next || self->is_closing || topic->state != BROKER_TOPIC_READY ||
        !topic->settings.transacts || rt_timer_is_armed(&self->preparation))
        return;
    // Messages may have come while the log was replayed.
    if (self->is_prepared) broker_topic_resume(topic);
    if (next_op_choose(self, &run)) {
        self->is_busy = true;
        broker_topic_hold(topic);
        run(self);
    } else if (self->is_wanted && !self->is_prepared) {
        prepare_complete(self);
    }
    if (self->is_known) broker_txn_ends_resume(self);
}

static void preparation_fire(struct rt_timer *timer) {
    broker_txn_buffer_advance(rt_container_of(timer, struct broker_txn_buffer, preparation));
}

void broker_txn_preparation_init(struct broker_txn_buffer *self) {
    rt_timer_init(&self->preparation, self->feature.topic->loop, preparation_fire,
                  "broker.transactions");
}
