#include "broker/service/reader/reader.h"

#include <assert.h>

#include "broker/names/internal_clients.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/delivery.h"

// Polled because an allowance is a count that several readers share, and it keeps no waiters.
enum { ALLOWANCE_POLL_MS = 20 };

// THE TOPIC

static bool is_topic_closing(const struct broker_reader *self) {
    return self->topic && self->topic->state != BROKER_TOPIC_READY;
}

static void on_timer(struct rt_timer *timer) {
    struct broker_reader *self = rt_container_of(timer, struct broker_reader, timer);
    if (is_topic_closing(self) && !self->is_working) {
        self->kind->fail_closed(self);
        broker_reader_fini(self);
    }
    self->changed(self);
}

// A closing topic waits for its readers, but a watcher must not be removed in its own callback, so
// a timer is used.
static void change_report(struct broker_reader *self) {
    if (is_topic_closing(self))
        rt_timer_after(&self->timer, 0);
    else
        self->changed(self);
}

static void on_topic_changed(struct broker_watcher *watcher) {
    struct broker_reader *self = rt_container_of(watcher, struct broker_reader, watcher);
    self->is_blocked = false;
    change_report(self);
}

void broker_reader_init(struct broker_reader *reader, const struct broker_reader_kind *kind,
                        struct rt_loop *loop) {
    reader->kind = kind;
    reader->watcher.changed = on_topic_changed;
    rt_timer_init(&reader->timer, loop, on_timer, "service.reader");
}

void broker_reader_attach(struct broker_reader *reader, struct broker_topic *topic) {
    reader->topic = topic;
    reader->seeing_features = broker_features_seeing(topic->topics);
    broker_topic_hold(topic);
    broker_watcher_add(topic, &reader->watcher);
}

void broker_reader_fini(struct broker_reader *reader) {
    struct broker_topic *topic = reader->topic;
    assert(!reader->is_working);
    rt_timer_cancel(&reader->timer);
    rt_account_wait_cancel(&reader->memory_wait);
    if (!topic) return;
    reader->topic = NULL;
    broker_watcher_remove(&reader->watcher);
    broker_topic_drop(topic);
}

struct broker_reader *broker_reader_next(const struct broker_topic *topic,
                                         const struct broker_reader *previous) {
    struct broker_watcher *next = broker_watcher_next(topic, previous ? &previous->watcher : NULL);
    while (next && next->changed != on_topic_changed) next = broker_watcher_next(topic, next);
    return next ? rt_container_of(next, struct broker_reader, watcher) : NULL;
}

// THE FEATURES OF THE TOPIC

void broker_reader_view_init(const struct broker_reader *reader, struct broker_subscription *view) {
    static const struct broker_rate_limit no_limit;
    *view = (struct broker_subscription){.topic = reader->topic,
                                         .name = (char *)"",
                                         .next = reader->next,
                                         .place = reader->place,
                                         .rate = (struct broker_rate_limit *)&no_limit};
    rt_list_init(&view->consumers);
}

static bool applies_to_reader(const struct broker_reader *self,
                              const struct broker_feature_kind *kind) {
    if (kind == &broker_feature_transactions) return !self->reads_uncommitted;
    if (kind == &broker_feature_offsets) return !self->kind->sees_deleted;
    return kind != &broker_feature_groups || !self->is_replay;
}

bool broker_reader_features_wait(const struct broker_reader *reader) {
    struct broker_subscription view;
    broker_reader_view_init(reader, &view);
    for (const struct broker_feature *feature = reader->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->is_dispatch_paused && applies_to_reader(reader, feature->kind) &&
            feature->kind->is_dispatch_paused(feature, &view))
            return true;
    }
    return false;
}

// Returns whether a hold still has this entry in its backlog. Holders read by fetches, and like a
// subscription, a hold keeps its backlog below a new log start.
static bool is_in_backlog_of_hold(const struct broker_topic *topic, uint64_t ordinal) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (broker_label_is_hold(rt_bytes_of(at->name)) &&
            broker_subscription_acks(at)->done < ordinal)
            return true;
    }
    return false;
}

enum broker_dispatch_decision broker_reader_filter_entry(struct broker_reader *reader,
                                                         struct broker_subscription *view,
                                                         const struct managed_entry *entry,
                                                         const struct broker_entry_facts *facts,
                                                         bool is_compacted) {
    enum broker_dispatch_decision decision =
        facts->is_marker ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
    for (uint64_t rows = reader->seeing_features; rows && !decision; rows &= rows - 1) {
        const struct broker_feature_kind *kind =
            reader->topic->topics->features[__builtin_ctzll(rows)];
        if ((is_compacted && !kind->filters_compacted) || !applies_to_reader(reader, kind))
            continue;
        decision = kind->filter_entry(view, entry, facts);
        if (decision && kind == &broker_feature_offsets &&
            is_in_backlog_of_hold(reader->topic, entry->ordinal))
            decision = BROKER_DISPATCH_SEND;
    }
    reader->is_blocked = decision == BROKER_DISPATCH_WAIT;
    return decision;
}

// RATES AND MEMORY

bool broker_reader_admit_entry(struct broker_reader *reader, struct broker_subscription *view,
                               const struct broker_stored *entry, size_t size) {
    reader->is_full = size > reader->room && !reader->takes_oversized;
    if (reader->is_full || (!reader->is_replay && broker_subscription_throttle_ns(view)))
        return false;
    reader->room -= size < reader->room ? size : reader->room;
    reader->takes_oversized = false;
    if (reader->is_replay) return true;
    broker_subscription_charge(view, entry);
    broker_stats_fetched(reader->topic, entry);
    return true;
}

static void on_memory_available(struct rt_account_wait *wait) {
    struct broker_reader *self = rt_container_of(wait, struct broker_reader, memory_wait);
    self->has_memory_turn = true;
    change_report(self);
}

// Returns for how long a rate or the allowance keeps the reader from reading.
static uint64_t pause_ns(struct broker_reader *self) {
    struct broker_subscription view;
    broker_reader_view_init(self, &view);
    uint64_t wait_ns = self->is_replay ? 0 : broker_subscription_throttle_ns(&view);
    if (wait_ns) self->throttled_until_ns = rt_loop_now(self->topic->loop) + wait_ns;
    if (wait_ns) return wait_ns;
    bool is_used_up = self->allowance && self->allowance->used_bytes >= self->allowance->max_bytes;
    return is_used_up ? ALLOWANCE_POLL_MS * RT_NS_PER_MS : 0;
}

// READING

enum broker_reader_state broker_reader_advance(struct broker_reader *reader, size_t room,
                                               bool takes_oversized) {
    if (is_topic_closing(reader)) reader->kind->fail_closed(reader);
    enum broker_reader_state state = reader->kind->prepare(reader);
    if (state != BROKER_READER_READABLE) return state;
    if (reader->is_blocked) return BROKER_READER_IDLE;
    uint64_t wait_ns = pause_ns(reader);
    if (wait_ns) rt_timer_after(&reader->timer, wait_ns);
    if (wait_ns || !room) return wait_ns ? BROKER_READER_IDLE : BROKER_READER_READABLE;
    if (!reader->has_memory &&
        broker_topic_awaits_memory(reader->topic, reader->next, reader->has_memory_turn,
                                   &reader->memory_wait, on_memory_available))
        return BROKER_READER_IDLE;
    reader->has_memory_turn = false;
    reader->room = room;
    reader->takes_oversized = takes_oversized;
    reader->is_working = reader->kind->read(reader);
    return reader->is_working ? BROKER_READER_BUSY : BROKER_READER_IDLE;
}

void broker_reader_work_end(struct broker_reader *reader) {
    reader->is_working = false;
    if (is_topic_closing(reader)) reader->kind->fail_closed(reader);
    change_report(reader);
}
