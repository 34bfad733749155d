#include "broker/features/replication/replicator.h"

#include <stdio.h>

#include "broker/features/replication/copy_doubt.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/delivery.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/taken_range.h"
#include "runtime/backoff.h"

enum {
    QUEUE_BYTES = 64 << 20,
    QUEUE_COUNT_MAX = 1000000,
    TIMEOUT_S = 10  // without an answer of the other cluster, then it counts as a standstill
};

// THE END

void replicator_maybe_free(struct broker_replicator *self) {
    if (!self->is_closing || self->state != REPLICATOR_WAITING || self->is_reading ||
        self->taken.is_storing)
        return;
    rt_timer_cancel(&self->timer);
    rt_flush_forget(self->loop, &self->flush);
    replication_remote_leave(&self->user);
    rt_free(self->cluster);
    rt_free(self);
}

static void topic_reference_drop(struct broker_replicator *self) {
    if (!self->holds_topic) return;
    self->holds_topic = false;
    broker_topic_drop(self->topic);
}

// Releases the replicator's memory reservation unless it still holds entries.
void replicator_memory_release(struct broker_replicator *self) {
    if (!self->in_flight && !self->is_reading && !self->has_entries)
        replication_memory_set(&self->user, 0);
}

void replicator_entries_drop(struct broker_replicator *self) {
    if (self->has_entries) managed_read_fini(&self->read);
    self->has_entries = false;
    replicator_memory_release(self);
}

// STOPPING

static void retry_schedule(struct broker_replicator *self) {
    if (self->queue == REPLICATED_QUEUE_UNSUPPORTED)
        return rt_timer_retry(&self->timer, RT_RETRY_RARE);
    rt_timer_backoff(&self->timer,
                     rt_backoff_for_many(RT_RETRY_SHORT, HASH_COUNT(self->topic->topics->items)),
                     self->standstill.failures);
}

static void on_replicator_stopped(struct rt_task *task) {
    struct broker_replicator *self = rt_container_of(task, struct broker_replicator, stopped);
    self->producer = NULL;
    replication_peer_drop(self->peer);
    self->peer = NULL;
    self->state = REPLICATOR_WAITING;
    if (self->is_closing) return replicator_maybe_free(self);
    if (self->standstill.failures) retry_schedule(self);
    topic_reference_drop(self);
    if (!self->standstill.failures) replicator_start(self);
}

static void stop(struct broker_replicator *self) {
    if (self->state == REPLICATOR_WAITING || self->state == REPLICATOR_STOPPING) return;
    replicator_unanswered_record(self);
    bool was_preparing = self->state == REPLICATOR_PREPARING;
    self->state = REPLICATOR_STOPPING;
    self->connected_ms = 0;
    rt_timer_cancel(&self->timer);
    replicator_entries_drop(self);
    self->is_stale = self->is_reading;
    rt_task_init(&self->stopped, on_replicator_stopped, "broker.replicator_stopped");
    if (was_preparing) return replication_remote_topic_cancel(&self->preparing);
    replication_schemas_forget(&self->schemas);
    client_producer_close(self->producer, &self->stopped);
}

// STANDSTILLS

// Ends a stall. Called when the other cluster stores entries again.
void replicator_end_stall(struct broker_replicator *self) {
    if (replication_standstill_end(&self->standstill) && self->on_recovery) self->on_recovery(self);
}

void replicator_fail(struct broker_replicator *self, const char *why) {
    replication_standstill_fail(&self->standstill, why);
    stop(self);
}

// Keeps the producer, and looks at the next entry again later.
void replicator_stall(struct broker_replicator *self, enum replication_side side, const char *why) {
    replication_standstill_begin(&self->standstill, side, why);
    rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
}

void replicator_timeout_begin(struct broker_replicator *self) {
    self->progress_ns = rt_loop_now(self->loop);
    if (!rt_timer_is_armed(&self->timeout)) rt_timer_after(&self->timeout, TIMEOUT_S * RT_NS_PER_S);
}

// Reports a stall without an error: the other cluster does not respond, or there is no client for
// it.
static void timeout_fire(struct rt_timer *timer) {
    struct broker_replicator *self = rt_container_of(timer, struct broker_replicator, timeout);
    uint64_t end_ns = self->progress_ns + TIMEOUT_S * RT_NS_PER_S;
    bool waits = self->in_flight || replication_schemas_are_busy(&self->schemas);
    const bool is_answered = self->state == REPLICATOR_STARTED && !waits;
    if (self->is_idle || (is_answered && !self->taken.is_storing)) return;
    if (rt_loop_now(self->loop) < end_ns) return rt_timer_at(timer, end_ns);
    if (is_answered) return replicator_stall(self, REPLICATION_LOCAL, REPLICATOR_UNSTORED);
    replicator_unanswered_record(self);
    const char *why = broker_replicator_stall_reason(self);
    bool has_no_client = self->state == REPLICATOR_WAITING && !self->standstill.failures;
    replication_standstill_begin(&self->standstill,
                                 has_no_client ? REPLICATION_LOCAL : REPLICATION_REMOTE,
                                 *why ? why : "the other cluster does not answer");
}

// WAKING

static void on_schema_copied(struct replication_schemas *schemas, const char *why) {
    struct broker_replicator *self = rt_container_of(schemas, struct broker_replicator, schemas);
    char text[256];
    if (!why) return replicator_continue(self);
    snprintf(text, sizeof(text), "the schema of the next message is not registered there: %s", why);
    replicator_fail(self, text);
}

static void on_flush(struct rt_flush *flush) {
    replicator_continue(rt_container_of(flush, struct broker_replicator, flush));
}

void broker_replicator_wake(struct broker_replicator *self) {
    if (self->is_idle) return replicator_start(self);
    if (self->state == REPLICATOR_STARTED && self->peer->data.web_url &&
        replication_remote_topic_is_outdated(&self->preparing))
        return stop(self);
    if (self->state == REPLICATOR_STARTED && !self->has_entries && !self->is_reading)
        rt_flush_later(self->topic->loop, &self->flush);
}

void broker_replicator_rewind(struct broker_replicator *self) {
    if (self->next > self->passed + 1) self->passed = self->next - 1;
    replication_compacted_open(&self->compacted, self->cursor, true);
    if (self->is_idle) return replicator_start(self);
    if (self->state == REPLICATOR_STARTED) stop(self);
}

void broker_replicator_stop_if_idle(struct broker_replicator *self, uint64_t idle_ns) {
    // A queue's replicator is never idle, since its connection tells the queue's copies whether
    // they can reach each other.
    bool is_busy = self->in_flight || self->has_entries || self->is_reading || self->queue_id;
    if (self->state != REPLICATOR_STARTED || is_busy || replicator_has_backlog(self) ||
        rt_loop_now(self->loop) - self->busy_ns < idle_ns)
        return;
    self->is_idle = true;
    stop(self);
}

void broker_replicator_restart(struct broker_replicator *self) {
    self->is_idle = false;
    if (self->state != REPLICATOR_WAITING) return stop(self);
    rt_timer_cancel(&self->timer);
    replicator_start(self);
}

// QUEUES

void broker_replicator_follow_topic(struct broker_replicator *self) {
    const uint64_t queue_id = broker_topic_queue_id(self->topic);
    if (self->queue_id == queue_id) return;
    self->queue = REPLICATED_QUEUE_UNREFUSED;
    self->queue_id = queue_id;
    broker_replicator_restart(self);
}

// Skips the messages that were consumed before the other cluster had the queue. So a cluster that
// never accepts the queue does not prevent trimming. In a stream, messages beyond its limits count
// as consumed.
static void consumed_messages_skip(const struct broker_replicator *self) {
    const struct broker_subscription *queue =
        broker_topic_subscription(self->topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
    if (self->confirmed.ledger >= 0) return;
    if (broker_topic_is_stream(self->topic)) {
        const struct broker_retention limits = broker_topic_retention(self->topic);
        (void)managed_cursor_ack_upto(
            self->cursor->cursor,
            managed_ledger_last_beyond_age_or_size(self->topic->log, limits.ms, limits.bytes));
    } else if (queue && queue->cursor) {
        (void)managed_cursor_ack_upto(self->cursor->cursor, broker_subscription_acks(queue)->done);
    }
}

static enum replicated_queue queue_state_from_open(const struct broker_replicator *self,
                                                   client_result result) {
    if (!self->queue_id) return REPLICATED_QUEUE_UNREFUSED;
    if (!result && !client_producer_replication_level(self->producer))
        return REPLICATED_QUEUE_UNSUPPORTED;
    if (result == client_result_of(PROTO_PULSAR_ERR_TOPIC_NOT_FOUND))
        return REPLICATED_QUEUE_MISSING;
    return result == client_result_of(PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR)
               ? REPLICATED_QUEUE_REFUSED
               : REPLICATED_QUEUE_UNREFUSED;
}

// STARTING

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct broker_replicator *self = rt_container_of(owner, struct broker_replicator, events);
    self->queue = queue_state_from_open(self, result);
    if (self->queue == REPLICATED_QUEUE_UNSUPPORTED)
        return replicator_fail(self, "only Geminga 0.4 and later takes the messages of a queue");
    if (result)
        self->needs_schema = result == client_result_of(PROTO_PULSAR_ERR_INCOMPATIBLE_SCHEMA);
    if (result) return replicator_fail(self, why && *why ? why : client_result_text(result));
    // The partition counts were not compared, or have changed since.
    if (client_producer_partitions(self->producer))
        return replicator_fail(self,
                               "the topic has partitions there and none here; make them equal");
    self->state = REPLICATOR_STARTED;
    self->busy_ns = rt_loop_now(self->loop);
    self->connected_ms = broker_stats_now_ms(self->topic->topics);
    self->next = self->last_expired = 0;
    self->compacted.read = self->compacted.confirmed;
    self->has_resumed = false;
    self->is_from_start = self->cursor && self->cursor->cursor &&
                          broker_subscription_acks(self->cursor)->done <=
                              broker_ledger_list_first(managed_ledger_spans(self->topic->log));
    replicator_continue(self);
}

static void on_producer_interrupted(struct client_producer_owner *owner, const char *why) {
    struct broker_replicator *self = rt_container_of(owner, struct broker_replicator, events);
    replicator_fail(self, why);
}

static void on_producer_ended(struct client_producer_owner *owner, client_result result,
                              const char *why) {
    on_producer_interrupted(owner, why && *why ? why : client_result_text(result));
}

// Called only after the remote topic has migrated. The producer has reconnected and resent its
// entries.
static void on_producer_reopened(struct client_producer_owner *owner) {
    struct broker_replicator *self = rt_container_of(owner, struct broker_replicator, events);
    rt_list_each (node, &self->sends)
        rt_container_of(node, struct replicated_send, link)->is_new = false;
    replication_schemas_forget(&self->schemas);
    rt_flush_later(self->loop, &self->flush);
}

static void on_producer_has_capacity(struct client_producer_owner *owner) {
    replicator_continue(rt_container_of(owner, struct broker_replicator, events));
}

// Sets `pair` to the topic's property `key`. Returns 1 if the topic has it, and otherwise 0.
static size_t topic_property_copy(const struct broker_replicator *self, const char *key,
                                  struct proto_pulsar_property *pair) {
    *pair = (struct proto_pulsar_property){rt_bytes_of(key),
                                           managed_ledger_property(self->topic->log, key)};
    return pair->value.size != 0;
}

static struct proto_pulsar_property property_with_value_true(const char *key) {
    return (struct proto_pulsar_property){rt_bytes_of(key), RT_BYTES_LITERAL("true")};
}

static void log_describe(const struct broker_replicator *self, struct rt_buf *text) {
    const struct proto_ml_position next = broker_position_of(
        managed_ledger_spans(self->topic->log), broker_subscription_acks(self->cursor)->done + 1);
    const int64_t backlog =
        next.ledger > self->confirmed.ledger ? next.ledger : self->confirmed.ledger;
    replication_log_describe(self->topic, replication_last_offered_position(self->cursor->cursor),
                             backlog, text);
}

// With `expects_topic` the producer does not create a missing remote topic, which must have been
// deleted since the comparison. The next attempt creates it as a copy, so that deleting this topic
// removes it, too.
static void producer_open(struct broker_replicator *self, bool expects_topic) {
    struct rt_buf name = {0}, log = {0};
    self->state = REPLICATOR_STARTING;
    rt_buf_print(&name, REPLICATION_CURSOR_PREFIX "%s-->%s", self->topic->topics->spaces.cluster,
                 self->cluster);
    rt_buf_append(&name, RT_BYTES("", 1));
    if (self->cursor->cursor) log_describe(self, &log);
    struct proto_pulsar_property properties[3];
    size_t count = 0;
    if (expects_topic) properties[count++] = property_with_value_true(REPLICATION_EXPECTS_TOPIC);
    if (log.size)
        properties[count++] = (struct proto_pulsar_property){
            RT_BYTES_LITERAL(REPLICATION_LOG_PROPERTY), rt_buf_bytes(&log)};
    if (self->queue_id)
        count += topic_property_copy(self, BROKER_QUEUE_ID_PROPERTY, &properties[count]);
    const struct client_producer_options options = {.topic = self->topic->full,
                                                    .properties = properties,
                                                    .properties_count = count,
                                                    .name = (const char *)name.data,
                                                    .no_batching = true,
                                                    .expects_topic = expects_topic,
                                                    .adopts_schema = self->needs_schema,
                                                    .pending_max = QUEUE_COUNT_MAX,
                                                    .pending_bytes_max = QUEUE_BYTES,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    self->events = (struct client_producer_owner){.opened = on_producer_opened,
                                                  .reopened = on_producer_reopened,
                                                  .has_room = on_producer_has_capacity,
                                                  .ended = on_producer_ended,
                                                  .interrupted = on_producer_interrupted};
    self->producer = client_producer_open(self->peer->client, &options, &self->events);
    rt_buf_fini(&name);
    rt_buf_fini(&log);
}

static void on_remote_topic_checked(struct replication_remote_topic *preparing, const char *why) {
    struct broker_replicator *self =
        rt_container_of(preparing, struct broker_replicator, preparing);
    if (self->state == REPLICATOR_PREPARING && !why &&
        !replication_remote_topic_is_outdated(preparing))
        return producer_open(self, replication_remote_topic_is_identified(preparing));
    if (self->state == REPLICATOR_PREPARING && why)
        replication_standstill_fail(&self->standstill, why);
    self->state = REPLICATOR_STOPPING;
    rt_task_init(&self->stopped, on_replicator_stopped, "broker.replicator_stopped");
    rt_defer(self->loop, &self->stopped);
}

void replicator_start(struct broker_replicator *self) {
    if (self->state != REPLICATOR_WAITING || self->is_closing || !self->cursor) return;
    if (self->is_idle && !replicator_has_backlog(self)) return;
    self->is_idle = false;
    if (self->queue_id) consumed_messages_skip(self);
    replicator_timeout_begin(self);
    self->peer = replication_peer_hold(&self->user);
    if (!self->peer) return;  // on_remote_changed follows
    self->holds_topic = true;
    broker_topic_hold(self->topic);
    // The other cluster creates the topic as for any producer if it has no HTTP address or, as in
    // Pulsar, if the topic is non-persistent. A queue creates its topic itself.
    if (!self->peer->data.web_url || !self->topic->name.is_persistent || self->queue_id)
        return producer_open(self, false);
    self->state = REPLICATOR_PREPARING;
    self->preparing.done = on_remote_topic_checked;
    replication_remote_topic_check(&self->preparing, self->topic, &self->peer->data,
                                   replication_peer_creates_topics(self->peer));
}

static void on_start_or_resume_due(struct rt_timer *timer) {
    struct broker_replicator *self = rt_container_of(timer, struct broker_replicator, timer);
    if (self->state == REPLICATOR_WAITING)
        replicator_start(self);
    else
        replicator_continue(self);
}

static void on_remote_changed(struct replication_remote_user *user) {
    struct broker_replicator *self = rt_container_of(user, struct broker_replicator, user);
    self->standstill.failures = 0;
    self->standstill.why[0] = '\0';
    if (self->state != REPLICATOR_WAITING) return stop(self);
    rt_timer_cancel(&self->timer);
    replicator_start(self);
}

// CREATION

struct broker_replicator *broker_replicator_new(struct broker_topic *topic,
                                                struct replication_remotes *remotes,
                                                const char *cluster) {
    struct broker_replicator *self = RT_NEW(struct broker_replicator);
    self->topic = topic;
    self->loop = topic->loop;
    self->queue_size = 1000;
    self->cluster = rt_strdup(cluster);
    self->standstill = (struct replication_standstill){
        .topic = topic->full, .cluster = self->cluster, .loop = topic->loop};
    self->user.changed = on_remote_changed;
    self->user.tenant_name = topic->name.tenant;
    self->schemas = (struct replication_schemas){.topic = topic, .copied = on_schema_copied};
    rt_list_init(&self->link);
    rt_list_init(&self->sends);
    rt_flush_init(&self->flush, on_flush, "broker.replicator");
    rt_timer_init(&self->timer, topic->loop, on_start_or_resume_due, "broker.replicator");
    rt_timer_init(&self->timeout, topic->loop, timeout_fire, "broker.replicator_timeout");
    replication_remote_join(remotes, cluster, &self->user);
    return self;
}

void broker_replicator_begin(struct broker_replicator *self, struct broker_subscription *cursor) {
    self->cursor = cursor;
    self->offered = broker_ledger_list_last(managed_ledger_spans(self->topic->log));
    self->passed = broker_subscription_acks(cursor)->done;
    self->doubts_copies = cursor->cursor && replication_doubt_is_stored(cursor->cursor);
    self->confirmed = (struct proto_ml_position){-1, -1};
    if (cursor->cursor) replication_confirmed_load(cursor->cursor, &self->confirmed);
    if (cursor->cursor) replicator_unanswered_recover(self);
    if (cursor->cursor) replication_compacted_open(&self->compacted, cursor, false);
    // A new topic with a queue's name stays idle until it has its queue, so that the remote topic
    // is not created earlier.
    self->queue_id = broker_topic_queue_id(self->topic);
    self->is_idle =
        !self->queue_id && cursor->cursor && !self->offered &&
        rt_bytes_starts_with(self->topic->name.local, RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX));
    replicator_start(self);
}

void broker_replicator_close(struct broker_replicator *self) {
    replicator_unanswered_record(self);
    self->is_closing = true;
    self->cursor = NULL;
    rt_list_remove(&self->link);
    rt_timer_cancel(&self->timeout);
    stop(self);
    topic_reference_drop(self);
    replicator_maybe_free(self);
}

// WHAT OPERATORS SEE

// Returns the publish time of the oldest entry that is in flight or waits in `read`, or UINT64_MAX.
// Under a rate limit nothing is in flight most of the time.
static uint64_t oldest_publish_ms(const struct broker_replicator *self) {
    if (!rt_list_is_empty(&self->sends))
        return rt_container_of(self->sends.next, struct replicated_send, link)->published_ms;
    for (unsigned i = self->read_at; self->has_entries && i < self->read.count; i++) {
        const struct managed_entry *entry = &self->read.entries[i];
        struct broker_entry_facts facts;
        if (replicator_entry_is_due(self, entry) &&
            !broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
            return facts.publish_ms;
    }
    return UINT64_MAX;
}

uint64_t broker_replicator_delay_s(const struct broker_replicator *self) {
    const uint64_t then_ms = oldest_publish_ms(self);
    const uint64_t now_ms = broker_stats_now_ms(self->topic->topics);
    return now_ms > then_ms ? (now_ms - then_ms) / 1000 : 0;
}

const char *broker_replicator_stall_reason(const struct broker_replicator *self) {
    if (self->standstill.why[0]) return self->standstill.why;
    if (self->state == REPLICATOR_STARTED || self->is_idle) return "";
    return replication_remote_stall_reason(&self->user);
}
