#include "broker/service/fetch/topic_read.h"

#include <assert.h>

#include "broker/own_names.h"
#include "broker/parts/compaction/compacted_ledger.h"
#include "broker/parts/upkeep/upkeep.h"
#include "broker/topic/allowance.h"
#include "broker/topic/blocked_reason.h"
#include "runtime/machine.h"

enum { READ_COUNT_MAX = 100, READ_BYTES_MAX = 1 << 20, SCARCE_WAIT_MS = 20 };
// A read takes a turn of the loop, in which producers can add thousands of small entries.
enum { TAIL_COUNT_MAX = 4096 };

static const struct broker_ledger_list *spans_of(const struct broker_topic_read *self) {
    return managed_ledger_spans(self->topic->log);
}

static uint64_t last_readable(const struct broker_topic_read *self) {
    return self->range.reads_uncommitted ? broker_ledger_list_last(spans_of(self))
                                         : broker_topic_last_readable(self->topic);
}

static void step_later(struct broker_topic_read *self) {
    rt_flush_later(self->topic->loop, &self->step);
}

// Charges the entries of the result, and `coming` bytes that are being read.
static void allowance_charge(struct broker_topic_read *self, size_t coming) {
    if (!self->allowance) return;
    self->allowance->used_bytes -= self->charged_bytes;
    self->charged_bytes = broker_fetched_memory(&self->fetched) + coming;
    self->allowance->used_bytes += self->charged_bytes;
}

// ENDING

static void read_finish(struct broker_topic_read *self) {
    struct broker_topic *topic = self->topic;
    assert(!self->is_busy);
    rt_timer_cancel(&self->timer);
    rt_flush_forget(topic->loop, &self->step);
    broker_watcher_remove(&self->watcher);
    broker_idle_reset(topic);
    self->done(self);
    broker_topic_drop(topic);
}

// Entries that were read before a failure are returned. The next fetch meets the failure again.
static void read_fail(struct broker_topic_read *self, enum broker_reason reason, const char *why) {
    if (!self->fetched.count) self->refusal = (struct broker_refusal){reason, why};
    step_later(self);
    self->is_full = true;
}

static void storage_fail(struct broker_topic_read *self, rt_err err) {
    if (self->topic->state != BROKER_TOPIC_READY) return step_later(self);
    read_fail(self, BROKER_REASON_STORAGE,
              err == RT_ECORRUPT ? "An entry is damaged in all of its copies"
                                 : "The entries cannot be read now");
}

// Waits until the topic changes, for at most `wait_ns`, unless the fetch is over.
static void wait_or_finish(struct broker_topic_read *self, uint64_t wait_ns) {
    uint64_t now_ns = rt_loop_now(self->topic->loop);
    if (now_ns >= self->deadline_ns || broker_fetched_is_enough(&self->fetched, &self->range)) {
        if (!self->has_start)
            self->refusal = (struct broker_refusal){BROKER_REASON_NOT_READY,
                                                    "The topic is not ready to be read"};
        return read_finish(self);
    }
    uint64_t left_ns = self->deadline_ns - now_ns;
    rt_timer_after(&self->timer, wait_ns < left_ns ? wait_ns : left_ns);
}

// THE FEATURES OF THE TOPIC

static bool is_asked(const struct broker_topic_read *self, const struct broker_part_kind *kind) {
    if (kind == &broker_part_transactions) return !self->range.reads_uncommitted;
    return kind != &broker_part_groups || !self->is_replay;
}

static bool parts_wait(const struct broker_topic_read *self) {
    for (const struct broker_part *part = self->topic->parts; part; part = part->next) {
        if (part->kind->waits && is_asked(self, part->kind) &&
            part->kind->waits(part, &self->subscription))
            return true;
    }
    return false;
}

// Holders read by fetches. Like a subscription, a hold keeps its backlog below a new log start.
static bool is_held(const struct broker_topic *topic, uint64_t ordinal) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (broker_label_is_hold(rt_bytes_of(at->name)) &&
            broker_subscription_acks(at)->done < ordinal)
            return true;
    }
    return false;
}

static enum broker_sight parts_see(struct broker_topic_read *self,
                                   const struct managed_entry *entry,
                                   const struct broker_entry_facts *facts) {
    enum broker_sight sight = BROKER_SIGHT_SENT;
    if (facts->is_marker) return BROKER_SIGHT_SKIPPED;
    for (const struct broker_part_kind *const *kind = self->topic->topics->parts; *kind && !sight;
         kind++) {
        if (self->is_from_part && !(*kind)->sees_compacted) continue;
        if ((*kind)->sees && is_asked(self, *kind))
            sight = (*kind)->sees(&self->subscription, entry, facts);
        if (sight && *kind == &broker_part_offsets && is_held(self->topic, entry->ordinal))
            sight = BROKER_SIGHT_SENT;
    }
    return sight;
}

static uint64_t rate_wait_ns(const struct broker_topic_read *self) {
    return self->is_replay ? 0 : broker_subscription_throttled(&self->subscription);
}

// THE START

static void start_set(struct broker_topic_read *self, struct proto_ml_position after) {
    self->has_start = true;
    self->fetched.last = after;
    self->place.next = broker_position_next(after);
    self->subscription.next = broker_ordinal_upto(spans_of(self), after) + 1;
}

static void range_refuse(struct broker_topic_read *self, const char *why) {
    self->is_out_of_range = true;
    read_fail(self, BROKER_REASON_NOT_ALLOWED, why);
}

// The log may have no ledgers left while the compacted ledger has entries.
static struct proto_ml_position latest_of(const struct broker_topic_read *self) {
    const struct broker_compacted *compacted = broker_topic_compacted(self->topic);
    struct proto_ml_position last = broker_position_of(spans_of(self), last_readable(self));
    return compacted && broker_position_compare(compacted->last, last) > 0 ? compacted->last : last;
}

// A reader that waited at such a position would miss the entries up to it.
static bool is_behind_end(const struct broker_topic_read *self, struct proto_ml_position after) {
    const struct broker_ledger_list *spans = spans_of(self);
    if (after.entry == INT64_MAX) return true;
    if (after.entry < 0 || !spans->count) return false;
    const struct broker_ledger_span *last = broker_ledger_list_at(spans, spans->count - 1);
    const struct proto_ml_position end = {last->ledger, (int64_t)last->entries - 1};
    return broker_position_compare(after, end) > 0;
}

static void start_find(struct broker_topic_read *self) {
    const struct broker_fetch_range *range = &self->range;
    if (!self->topic->name.is_persistent)
        return read_fail(self, BROKER_REASON_NOT_ALLOWED, "A non-persistent topic stores nothing");
    switch (range->start) {
    case BROKER_FETCH_EARLIEST: start_set(self, (struct proto_ml_position){-1, -1}); break;
    case BROKER_FETCH_LATEST: start_set(self, latest_of(self)); break;
    case BROKER_FETCH_AFTER:
        if (is_behind_end(self, range->after))
            return range_refuse(self, "The position lies behind the end of the topic");
        start_set(self, range->after);
        break;
    }
    step_later(self);
}

// READING

static void entry_pass(struct broker_topic_read *self, const struct managed_entry *entry) {
    self->fetched.last = entry->position;
    self->place.next = broker_position_next(entry->position);
    if (entry->ordinal) self->subscription.next = entry->ordinal + 1;
    self->is_full = ++self->looked_at >= BROKER_FETCH_ENTRIES_MAX;
}

// Returns false if the read cannot go on behind the entry now.
static bool entry_examine(struct broker_topic_read *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    rt_err err = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    if (err && self->is_replay) {
        storage_fail(self, RT_ECORRUPT);
        return false;
    }
    enum broker_sight sight = err ? BROKER_SIGHT_SKIPPED : parts_see(self, entry, &facts);
    self->is_blocked = sight == BROKER_SIGHT_WAITS;
    if (self->is_blocked) return false;
    if (sight == BROKER_SIGHT_SENT) {
        const struct broker_stored sent = {entry->payload.size, facts.messages, facts.is_chunk};
        self->is_full = !broker_fetched_has_room(&self->fetched, &self->range, sent.bytes);
        if (self->is_full || rate_wait_ns(self)) return false;
        broker_fetched_add(&self->fetched, entry->position, entry->payload, &facts);
        if (!self->is_replay) broker_subscription_charge(&self->subscription, &sent);
        if (!self->is_replay) broker_stats_fetched(self->topic, &sent);
    }
    entry_pass(self, entry);
    return !self->is_full;
}

// The entries up to this ordinal were trimmed, or are lost and the operator permits to skip them.
static void gone_skip(struct broker_topic_read *self, uint64_t gone) {
    if (self->is_replay && gone > broker_ledger_list_first(spans_of(self)))
        return read_fail(self, BROKER_REASON_STORAGE, "Entries of the topic are lost");
    self->subscription.next = gone + 1;
}

static void on_entries(struct managed_read *storage, rt_err err) {
    struct broker_topic_read *self = rt_container_of(storage, struct broker_topic_read, storage);
    bool is_wanted = self->topic->state == BROKER_TOPIC_READY && !self->is_cancelled;
    self->is_busy = false;
    if (err == RT_ENOTFOUND && storage->gone >= storage->first)
        gone_skip(self, storage->gone);
    else if (err)
        storage_fail(self, err);
    for (unsigned i = 0; !err && is_wanted && i < storage->count; i++) {
        if (!entry_examine(self, &storage->entries[i])) break;
    }
    managed_read_fini(storage);
    allowance_charge(self, 0);
    step_later(self);
}

// As the dispatch does, a fetch reads nothing from storage while memory is short.
static bool waits_for_memory(const struct broker_topic_read *self) {
    const struct rt_budget *budget = &rt_loop_machine(self->topic->loop)->budget;
    uint64_t next = self->subscription.next;
    if (next > last_readable(self) && !self->subscription.place) return false;
    if (self->allowance && self->allowance->used_bytes >= self->allowance->max_bytes) return true;
    return !managed_ledger_is_at_hand(self->topic->log, next) &&
           rt_budget_used(budget) > budget->limit_bytes - budget->limit_bytes / 4;
}

// Returns false if nothing is left to read.
static bool entries_read(struct broker_topic_read *self) {
    struct managed_read *storage = &self->storage;
    uint64_t last = last_readable(self);
    size_t left = self->range.bytes_max - self->fetched.bytes;
    *storage = (struct managed_read){.first = self->subscription.next,
                                     .count_max = READ_COUNT_MAX,
                                     .size_max = left < READ_BYTES_MAX ? left : READ_BYTES_MAX,
                                     .is_shared = !self->is_replay};
    self->is_from_part = false;
    for (struct broker_part *part = self->topic->parts; part; part = part->next) {
        if (!part->kind->reads) continue;
        self->is_from_part = part->kind->reads(part, &self->subscription, storage, on_entries);
        if (self->is_from_part) return true;
    }
    if (storage->first > last) return false;
    if (managed_ledger_is_at_hand(self->topic->log, storage->first))
        storage->count_max = TAIL_COUNT_MAX;
    if (last - storage->first < storage->count_max)
        storage->count_max = (unsigned)(last - storage->first + 1);
    managed_ledger_read(self->topic->log, storage, on_entries);
    return true;
}

static void step_run(struct rt_flush *flush) {
    struct broker_topic_read *self = rt_container_of(flush, struct broker_topic_read, step);
    struct broker_fetched *fetched = &self->fetched;
    if (self->is_busy) return;
    fetched->is_at_end = false;
    if (self->topic->state != BROKER_TOPIC_READY) {
        read_fail(self, BROKER_REASON_NOT_READY, "The topic is being closed");
        return read_finish(self);
    }
    if (self->is_cancelled) return read_finish(self);
    if (self->is_full || fetched->bytes >= self->range.bytes_max) return read_finish(self);
    uint64_t wait_ns = UINT64_MAX;
    bool is_blocked = self->is_blocked || parts_wait(self);
    if (!is_blocked && !self->has_start) return start_find(self);
    fetched->throttled_ns = is_blocked ? 0 : rate_wait_ns(self);
    if (fetched->throttled_ns) {
        wait_ns = fetched->throttled_ns;
    } else if (!is_blocked && waits_for_memory(self)) {
        wait_ns = SCARCE_WAIT_MS * RT_NS_PER_MS;
    } else if (!is_blocked) {
        self->is_busy = entries_read(self);
        if (self->is_busy) return allowance_charge(self, self->storage.size_max);
        fetched->is_at_end = true;
    }
    if (fetched->is_at_end && self->is_replay) return read_finish(self);
    wait_or_finish(self, wait_ns);
}

static void on_changed(struct broker_watcher *watcher) {
    struct broker_topic_read *self = rt_container_of(watcher, struct broker_topic_read, watcher);
    self->is_blocked = false;
    step_later(self);
}

static void on_timer(struct rt_timer *timer) {
    step_later(rt_container_of(timer, struct broker_topic_read, timer));
}

void broker_topic_read_start(struct broker_topic *topic, struct broker_topic_read *read) {
    broker_fetch_range_limit(&read->range);
    read->topic = topic;
    read->deadline_ns = rt_loop_now(topic->loop) + read->range.wait_ms * RT_NS_PER_MS;
    read->subscription =
        (struct broker_subscription){.topic = topic,
                                     .name = (char *)"",
                                     .next = broker_ledger_list_last(spans_of(read)) + 1,
                                     .place = read->range.reads_compacted ? &read->place : NULL,
                                     .rate = &read->no_limit};
    rt_list_init(&read->subscription.consumers);
    read->watcher.changed = on_changed;
    broker_topic_hold(topic);
    broker_watcher_add(topic, &read->watcher);
    rt_flush_init(&read->step, step_run, "broker.fetch");
    rt_timer_init(&read->timer, topic->loop, on_timer, "broker.fetch_wait");
    rt_timer_after(&read->timer, 0);
}

void broker_topic_read_hurry(struct broker_topic_read *read) {
    read->deadline_ns = 0;
    rt_timer_after(&read->timer, 0);
}

void broker_topic_read_cancel(struct broker_topic_read *read) {
    read->is_cancelled = true;
    broker_topic_read_hurry(read);
}

void broker_topic_read_release(struct broker_topic_read *read) {
    if (read->allowance) read->allowance->used_bytes -= read->charged_bytes;
    read->allowance = NULL;
}
