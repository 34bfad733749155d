#include "broker/features/replication/shadow_replicator.h"

#include <string.h>

#include "broker/records/partitions.h"
#include "broker/storage/log/shadow_record.h"
#include "broker/topic/delivery.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    READ_COUNT = 100,
    QUEUE_COUNT = 1000,  // replicationProducerQueueSize
    QUEUE_BYTES = 8 << 20,
    REPORTED_AFTER = 3
};

struct shadow_send {
    struct client_send send;
    struct shadow_replicator *replicator;
    uint64_t ordinal;
};

static void source_check_start(struct shadow_replicator *self);

// THE END

static void maybe_free(struct shadow_replicator *self) {
    if (!self->is_closing || self->state != SHADOW_WAITING || self->is_reading || self->is_checking)
        return;
    struct broker_topic *topic = self->topic;
    rt_timer_cancel(&self->timer);
    rt_flush_forget(topic->loop, &self->flush);
    replication_remote_leave(&self->user);
    rt_free(self->shadow);
    rt_free(self);
    broker_topic_drop(topic);
}

static void entries_drop(struct shadow_replicator *self) {
    if (self->has_entries) managed_read_fini(&self->scan.read);
    self->has_entries = false;
}

static void on_replicator_stopped(struct rt_task *task) {
    struct shadow_replicator *self = rt_container_of(task, struct shadow_replicator, stopped);
    self->producer = NULL;
    replication_peer_drop(self->peer);
    self->peer = NULL;
    self->state = SHADOW_WAITING;
    if (self->is_closing) return maybe_free(self);
    if (!self->failures) return source_check_start(self);
    rt_timer_backoff(&self->timer, RT_RETRY_SHORT, self->failures);
}

static void stop(struct shadow_replicator *self) {
    if (self->state == SHADOW_WAITING || self->state == SHADOW_STOPPING) return;
    self->state = SHADOW_STOPPING;
    rt_timer_cancel(&self->timer);
    rt_account_wait_cancel(&self->memory_wait);
    entries_drop(self);
    self->is_stale = self->is_reading;
    rt_task_init(&self->stopped, on_replicator_stopped, "broker.shadow_stopped");
    client_producer_close(self->producer, &self->stopped);
}

static void failure_count(struct shadow_replicator *self, const char *why) {
    if (++self->failures >= REPORTED_AFTER && !self->was_reported) {
        self->was_reported = true;
        rt_log_warn("broker", "a shadow topic gets no new messages topic=%s shadow=%s why=%s",
                    self->topic->full, self->shadow, why);
    }
}

static void fail(struct shadow_replicator *self, const char *why) {
    failure_count(self, why);
    stop(self);
}

// SENDING

static void on_entry_sent(struct client_send *send, client_result result,
                          const struct client_id *id) {
    struct shadow_send *sent = rt_container_of(send, struct shadow_send, send);
    struct shadow_replicator *self = sent->replicator;
    uint64_t ordinal = sent->ordinal;
    (void)id;
    rt_free(sent);
    if (result && self->state == SHADOW_STARTED) return fail(self, client_result_name(result));
    if (result) return;
    self->done = ordinal;
    self->failures = 0;
    self->was_reported = false;
}

// Returns false if the producer's queue is full. An entry that cannot be sent is left out.
static bool entry_send(struct shadow_replicator *self, const struct managed_entry *entry) {
    const struct client_entry copy = {.bytes = entry->payload,
                                      .ledger = entry->position.ledger,
                                      .entry = entry->position.entry,
                                      .replicated_from =
                                          rt_bytes_of(self->topic->topics->spaces.cluster),
                                      .is_shadow = true};
    struct shadow_send *sent = RT_NEW(struct shadow_send);
    *sent = (struct shadow_send){.replicator = self, .ordinal = entry->ordinal};
    client_result result =
        client_producer_send_entry(self->producer, &copy, &sent->send, on_entry_sent);
    if (result) rt_free(sent);
    return result != CLIENT_QUEUE_FULL;
}

static void replication_continue(struct shadow_replicator *self);

static void on_entries_read(struct managed_scan *scan, rt_err err) {
    struct shadow_replicator *self = rt_container_of(scan, struct shadow_replicator, scan);
    self->is_reading = false;
    self->has_entries = scan->read.count > 0;
    self->read_at = 0;
    if (!self->is_stale) self->next = scan->next;
    if (err && !self->is_stale) rt_timer_retry(&self->timer, RT_RETRY_SHORT);
    if (self->is_stale) entries_drop(self);
    self->is_stale = false;
    if (self->is_closing) return maybe_free(self);
    if (!rt_timer_is_armed(&self->timer)) replication_continue(self);
}

static const struct managed_scan_calls scan_calls = {
    .on_done = on_entries_read, .keeps_entries = true, .is_shared = true};

static void on_memory_available(struct rt_account_wait *wait) {
    replication_continue(rt_container_of(wait, struct shadow_replicator, memory_wait));
}

static void replication_continue(struct shadow_replicator *self) {
    uint64_t last = broker_topic_last_readable(self->topic);  // before an open transaction
    if (self->state != SHADOW_STARTED || self->is_reading || self->is_closing) return;
    while (self->has_entries && self->read_at < self->scan.read.count) {
        if (!entry_send(self, &self->scan.read.entries[self->read_at]))
            return;  // on_producer_has_capacity follows
        self->read_at++;
    }
    entries_drop(self);
    if (self->next > last) return;
    if (broker_topic_lacks_memory(self->topic, self->next))
        return rt_account_await_memory(self->topic->account, self->topic->loop, &self->memory_wait,
                                       on_memory_available);
    uint64_t left = last - self->next + 1;
    self->is_reading = true;
    managed_scan_once(&self->scan, self->topic->log, self->next,
                      left < READ_COUNT ? left : READ_COUNT, &scan_calls);
}

static void on_flush(struct rt_flush *flush) {
    replication_continue(rt_container_of(flush, struct shadow_replicator, flush));
}

void shadow_replicator_wake(struct shadow_replicator *self) {
    if (self->state == SHADOW_STARTED && !self->has_entries && !self->is_reading)
        rt_flush_later(self->topic->loop, &self->flush);
}

// STARTING. The last entry is resent, because a broker that has just opened the shadow topic may
// not see it: bookies confirm an entry to readers only with the next one.

static void last_entry_resend(struct shadow_replicator *self) {
    uint64_t first = broker_ledger_list_first(managed_ledger_spans(self->topic->log)) + 1;
    if (self->is_reading || self->has_entries) return;  // more entries follow
    self->next = self->done < first ? first : self->done;
    replication_continue(self);
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct shadow_replicator *self = rt_container_of(owner, struct shadow_replicator, events);
    if (result) return fail(self, why && *why ? why : client_result_text(result));
    self->state = SHADOW_STARTED;
    last_entry_resend(self);
}

static void on_producer_reopened(struct client_producer_owner *owner) {
    last_entry_resend(rt_container_of(owner, struct shadow_replicator, events));
}

static void on_producer_has_capacity(struct client_producer_owner *owner) {
    replication_continue(rt_container_of(owner, struct shadow_replicator, events));
}

static void on_producer_ended(struct client_producer_owner *owner, client_result result,
                              const char *why) {
    (void)result;
    fail(rt_container_of(owner, struct shadow_replicator, events), why);
}

static void producer_open(struct shadow_replicator *self) {
    struct rt_buf name = {0};
    self->peer = replication_peer_hold(&self->user);
    if (!self->peer) return;  // on_client_changed follows
    self->state = SHADOW_STARTING;
    rt_buf_print(&name, "pulsar.repl-%s-->%s%c", self->topic->full, self->shadow, 0);
    const struct client_producer_options options = {.topic = self->shadow,
                                                    .name = (const char *)name.data,
                                                    .no_batching = true,
                                                    .pending_max = QUEUE_COUNT,
                                                    .pending_bytes_max = QUEUE_BYTES,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    self->events = (struct client_producer_owner){.opened = on_producer_opened,
                                                  .reopened = on_producer_reopened,
                                                  .has_room = on_producer_has_capacity,
                                                  .ended = on_producer_ended};
    self->producer = client_producer_open(self->peer->client, &options, &self->events);
    rt_buf_fini(&name);
}

// Ends the check. `source` is the source topic that the shadow topic's record names.
static void source_check_end(struct shadow_replicator *self, rt_err err, struct rt_bytes source) {
    bool is_ours = !err && shadow_source_is(source, self->topic->name.full);
    rt_arena_fini(&self->arena);
    self->arena = (struct rt_arena){0};
    self->is_checking = false;
    if (self->is_closing) return maybe_free(self);
    if (is_ours) return producer_open(self);
    failure_count(self,
                  err && err != RT_ENOTFOUND
                      ? "its record cannot be read"
                      : "it does not exist as a shadow of this topic; run remove-shadow-topics");
    rt_timer_backoff(&self->timer, RT_RETRY_SHORT, self->failures);
}

static void on_partitions_read(struct meta_record_op *op, rt_err err) {
    struct shadow_replicator *self = rt_container_of(op, struct shadow_replicator, record);
    struct rt_buf source = {0};
    if (!err) broker_partitions_shadow_source(op->data, self->topic->name.partition, &source);
    source_check_end(self, err, rt_buf_bytes(&source));
    rt_buf_fini(&source);
}

static void shadow_record_read(struct shadow_replicator *self, bool is_whole,
                               void (*done)(struct meta_record_op *op, rt_err err)) {
    struct rt_buf path = {0};
    struct broker_name name;
    if (broker_name_parse(rt_bytes_of(self->shadow), &name) || !name.is_persistent)
        return source_check_end(self, RT_ENOTFOUND, RT_BYTES(NULL, 0));
    if (is_whole) {
        broker_partitions_path(&name, &path);
    } else {
        rt_buf_print(&path, "/managed-ledgers/");
        broker_name_to_managed_ledger(&name, &path);
    }
    meta_record_read(self->topic->topics->storage->context.records, &self->record,
                     rt_buf_bytes(&path), &self->arena, NULL, done);
    rt_buf_fini(&path);
}

// Pulsar's brokers name the source of a partition only in the record of the partitioned topic.
static void on_log_read(struct meta_record_op *op, rt_err err) {
    struct shadow_replicator *self = rt_container_of(op, struct shadow_replicator, record);
    struct rt_bytes source = {0};
    if (!err) err = shadow_source_of_log(op->data, &self->arena, &source);
    if (!err && !source.size && self->topic->name.partition >= 0 && !self->is_closing)
        return shadow_record_read(self, true, on_partitions_read);
    source_check_end(self, err, source);
}

static void source_check_start(struct shadow_replicator *self) {
    if (self->state != SHADOW_WAITING || self->is_closing || self->is_checking) return;
    self->is_checking = true;
    shadow_record_read(self, false, on_log_read);
}

static void on_start_or_resume_due(struct rt_timer *timer) {
    struct shadow_replicator *self = rt_container_of(timer, struct shadow_replicator, timer);
    if (self->state == SHADOW_WAITING)
        source_check_start(self);
    else
        replication_continue(self);
}

static void on_client_changed(struct replication_remote_user *user) {
    struct shadow_replicator *self = rt_container_of(user, struct shadow_replicator, user);
    self->failures = 0;
    if (self->state != SHADOW_WAITING) return stop(self);
    rt_timer_cancel(&self->timer);
    source_check_start(self);
}

struct shadow_replicator *shadow_replicator_new(struct broker_topic *topic,
                                                struct replication_remotes *remotes,
                                                struct rt_bytes shadow) {
    struct shadow_replicator *self = RT_NEW(struct shadow_replicator);
    self->topic = topic;
    self->shadow = rt_alloc_zero(1, shadow.size + 1);
    memcpy(self->shadow, shadow.data, shadow.size);
    self->done = broker_ledger_list_last(managed_ledger_spans(topic->log));
    self->user.changed = on_client_changed;
    rt_list_init(&self->link);
    rt_flush_init(&self->flush, on_flush, "broker.shadow");
    rt_timer_init(&self->timer, topic->loop, on_start_or_resume_due, "broker.shadow");
    broker_topic_hold(topic);
    replication_remote_join(remotes, topic->topics->spaces.cluster, &self->user);
    source_check_start(self);
    return self;
}

void shadow_replicator_close(struct shadow_replicator *self) {
    self->is_closing = true;
    rt_list_remove(&self->link);
    if (self->is_checking) meta_record_cancel(&self->record);
    stop(self);
    maybe_free(self);
}
