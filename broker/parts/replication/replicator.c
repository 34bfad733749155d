#include "broker/parts/replication/replicator.h"

#include <stdio.h>
#include <string.h>

#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/entry_sight.h"
#include "broker/parts/replication/policy.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/delivery.h"
#include "broker/topic/pulsar_form.h"
#include "runtime/log.h"

enum {
    READ_COUNT = 100,      // dispatcherMaxReadBatchSize
    READ_BYTES = 5 << 20,  // dispatcherMaxReadSizeBytes
    // More entries than queue_size are sent while they need less memory than this together.
    // Otherwise a link of 100 ms would carry no more than 10,000 entries a second.
    SMALL_BYTES = 16 << 20,
    ENTRY_COST = 1536,  // memory of an entry on its way besides its bytes
    LARGE_BYTES = 5 << 20,
    SCARCE_BYTES = 64 << 10,  // of a read while memory is scarce
    QUEUE_BYTES = 64 << 20,
    QUEUE_COUNT_MAX = 1000000,
    WAIT_MS = 1000,       // before a look at an entry that has to wait
    PATIENCE_S = 10,      // without an answer of the other cluster, then it counts as a standstill
    PAUSE_MIN_MS = 5000,  // the longest pause between attempts, while there are few topics
    PAUSE_PER_TOPIC_MS = 10
};

struct replicated_send {
    struct client_send send;
    struct rt_list link;
    struct broker_replicator *replicator;
    uint64_t ordinal;  // 0: of the compacted ledger, or of a non-persistent topic
    uint64_t published_ms;
    struct proto_ml_position position;  // ledger -1: of a non-persistent topic
    struct broker_stored stored;
    bool is_marker;
    bool is_new;  // it was never sent before
};

static void go_on(struct broker_replicator *self);
static void start(struct broker_replicator *self);

// THE END

static void maybe_free(struct broker_replicator *self) {
    if (!self->is_closing || self->state != REPLICATOR_WAITING || self->is_reading) return;
    rt_timer_cancel(&self->timer);
    rt_flush_forget(self->loop, &self->flush);
    replication_remote_leave(&self->user);
    rt_free(self->cluster);
    rt_free(self);
}

static void topic_drop(struct broker_replicator *self) {
    if (!self->holds_topic) return;
    self->holds_topic = false;
    broker_topic_drop(self->topic);
}

// Without entries the replicator needs no part of the memory that is shared while it is scarce.
static void memory_release(struct broker_replicator *self) {
    if (!self->in_flight && !self->is_reading && !self->has_entries)
        replication_memory_set(&self->user, 0);
}

static void entries_drop(struct broker_replicator *self) {
    if (self->has_entries) managed_read_fini(&self->read);
    self->has_entries = false;
    memory_release(self);
}

// STOPPING

static void retry_later(struct broker_replicator *self) {
    uint64_t pause_ms = replication_pause_ms(self->standstill.failures);
    uint64_t most_ms =
        PAUSE_MIN_MS + (uint64_t)PAUSE_PER_TOPIC_MS * HASH_COUNT(self->topic->topics->items);
    uint64_t pause_ns = (pause_ms < most_ms ? pause_ms : most_ms) * RT_NS_PER_MS;
    // Less up to 10 %: topics do not all try again at the same moment.
    pause_ns -= rt_random_below(rt_loop_random(self->topic->loop), pause_ns / 10 + 1);
    rt_timer_after(&self->timer, pause_ns);
}

static void on_stopped(struct rt_task *task) {
    struct broker_replicator *self = rt_container_of(task, struct broker_replicator, stopped);
    self->producer = NULL;
    replication_peer_drop(self->peer);
    self->peer = NULL;
    self->state = REPLICATOR_WAITING;
    if (self->is_closing) return maybe_free(self);
    if (self->standstill.failures) retry_later(self);
    topic_drop(self);
    if (!self->standstill.failures) start(self);
}

static void stop(struct broker_replicator *self) {
    if (self->state == REPLICATOR_WAITING || self->state == REPLICATOR_STOPPING) return;
    bool was_preparing = self->state == REPLICATOR_PREPARING;
    self->state = REPLICATOR_STOPPING;
    self->connected_ms = 0;
    rt_timer_cancel(&self->timer);
    entries_drop(self);
    self->is_stale = self->is_reading;
    rt_task_init(&self->stopped, on_stopped, "broker.replicator_stopped");
    if (was_preparing) return replication_remote_topic_cancel(&self->preparing);
    replication_schemas_forget(&self->schemas);
    client_producer_close(self->producer, &self->stopped);
}

// STANDSTILLS

// The other cluster stores what it gets.
static void recovered(struct broker_replicator *self) {
    if (replication_standstill_end(&self->standstill) && self->on_recovery) self->on_recovery(self);
}

static void fail(struct broker_replicator *self, const char *why) {
    replication_standstill_fail(&self->standstill, why);
    stop(self);
}

// Keeps the producer, and looks at the next entry again later.
static void stand(struct broker_replicator *self, enum replication_side side, const char *why) {
    replication_standstill_begin(&self->standstill, side, why);
    rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
}

static void patience_begin(struct broker_replicator *self) {
    self->progress_ns = rt_loop_now(self->loop);
    if (!rt_timer_is_armed(&self->patience))
        rt_timer_after(&self->patience, PATIENCE_S * RT_NS_PER_S);
}

// Reports what no error does: the other cluster is silent, or there is no client for it.
static void patience_fire(struct rt_timer *timer) {
    struct broker_replicator *self = rt_container_of(timer, struct broker_replicator, patience);
    uint64_t end_ns = self->progress_ns + PATIENCE_S * RT_NS_PER_S;
    bool waits = self->in_flight || replication_schemas_are_busy(&self->schemas);
    if (self->is_idle || (self->state == REPLICATOR_STARTED && !waits)) return;
    if (rt_loop_now(self->loop) < end_ns) return rt_timer_at(timer, end_ns);
    const char *why = broker_replicator_trouble(self);
    bool has_no_client = self->state == REPLICATOR_WAITING && !self->standstill.failures;
    replication_standstill_begin(&self->standstill,
                                 has_no_client ? REPLICATION_LOCAL : REPLICATION_REMOTE,
                                 *why ? why : "the other cluster does not answer");
}

static void doubt_set(struct broker_replicator *self, bool doubts) {
    if (self->doubts_copies == doubts || !self->cursor) return;
    self->doubts_copies = doubts;
    replication_doubt_store(self->cursor->cursor, doubts, self->confirmed);
}

static void confirmed_raise(struct broker_replicator *self, struct proto_ml_position position) {
    const struct proto_ml_position last = self->confirmed;
    bool is_later = position.ledger != last.ledger ? position.ledger > last.ledger
                                                   : position.entry > last.entry;
    if (!is_later || !self->cursor) return;
    self->confirmed = position;
    replication_doubt_store(self->cursor->cursor, self->doubts_copies, position);
}

// SENDING

static void entry_ack(struct broker_replicator *self, uint64_t ordinal) {
    // False if an operator has skipped the entry meanwhile.
    if (self->cursor && ordinal) (void)managed_cursor_ack(self->cursor->cursor, ordinal);
}

static void confirmed(struct broker_replicator *self, const struct replicated_send *sent) {
    self->progress_ns = rt_loop_now(self->loop);
    if (self->cursor) broker_stats_replicated(self->cursor, &sent->stored);
    recovered(self);
    if (sent->position.ledger < 0) return;
    entry_ack(self, sent->ordinal);
    if (!sent->ordinal && self->cursor && self->state == REPLICATOR_STARTED)
        replication_compacted_confirm(&self->compacted, self->cursor, sent->position);
    if (!sent->is_marker) doubt_set(self, false);
    if (!sent->is_marker) confirmed_raise(self, sent->position);
    // Reading stops while the queue is full, and some entries wait until it is empty.
    if (self->state == REPLICATOR_STARTED && (!self->has_entries || !self->in_flight))
        rt_flush_later(self->loop, &self->flush);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct replicated_send *own = rt_container_of(send, struct replicated_send, send);
    struct broker_replicator *self = own->replicator;
    char why[128];
    self->in_flight--;
    self->in_flight_bytes -= own->stored.bytes + ENTRY_COST;
    rt_list_remove(&own->link);
    const struct replicated_send sent = *own;
    rt_free(own);
    memory_release(self);
    bool is_stored = sent.position.ledger >= 0;
    bool is_copy = !result && is_stored && !sent.is_marker && id->ledger < 0;
    if (is_copy && (sent.is_new || self->doubts_copies)) {
        doubt_set(self, true);
        return fail(self,
                    "the other cluster takes new messages for copies, as after a restore or a new "
                    "installation here; upgrade Geminga there, or for Apache Pulsar run "
                    "'namespaces set-deduplication --disable' there");
    }
    if (!result) return confirmed(self, &sent);
    if (!is_stored || self->state != REPLICATOR_STARTED) return;
    snprintf(why, sizeof(why), "the other cluster has refused a message: %s",
             client_result_name(result));
    fail(self, why);
}

// Returns false if the replicator has to wait.
static bool is_throttled(struct broker_replicator *self, bool converts) {
    uint64_t wait_ns = broker_rate_wait(&self->sent, &self->limit, rt_loop_now(self->topic->loop));
    if (!wait_ns && converts) wait_ns = broker_pulsar_form_pause_ns(self->topic);
    if (wait_ns) rt_timer_after(&self->timer, wait_ns);
    return wait_ns != 0;
}

static client_result entry_send(struct broker_replicator *self, const struct managed_entry *entry,
                                const struct broker_entry_facts *facts, struct rt_bytes schema) {
    struct client_entry copy = {.bytes = entry->payload,
                                .ledger = entry->position.ledger,
                                .entry = entry->position.entry,
                                .ledger_ms = replication_entry_date(self, entry),
                                .replicated_from = rt_bytes_of(self->topic->topics->spaces.cluster),
                                .schema_version = schema};
    if (entry->ordinal && self->confirmed.ledger >= 0 && (facts->is_marker || !self->has_resumed))
        replication_entry_history_add(self, &copy);
    struct replicated_send *sent = RT_NEW(struct replicated_send);
    sent->position = entry->position;
    sent->replicator = self;
    sent->ordinal = entry->ordinal;
    sent->published_ms = facts->publish_ms;
    sent->is_marker = facts->is_marker;
    sent->is_new = entry->ordinal > self->offered;
    sent->stored = (struct broker_stored){entry->payload.size, facts->messages, facts->is_chunk};
    client_result result = client_producer_send_entry(self->producer, &copy, &sent->send, on_sent);
    if (result) {
        rt_free(sent);
        return result;
    }
    rt_list_push_back(&self->sends, &sent->link);
    self->has_resumed |= !facts->is_marker;
    if (sent->is_new) self->offered = entry->ordinal;
    if (!self->in_flight) patience_begin(self);
    self->in_flight++;
    self->in_flight_bytes += sent->stored.bytes + ENTRY_COST;
    self->busy_ns = rt_loop_now(self->loop);
    broker_dispatch_rate_take(self->topic, &self->sent, &self->limit, 1, entry->payload.size);
    return CLIENT_OK;
}

// It waits for the receipts of the entries before, so that this one is the first of the backlog
// when an operator skips it.
static void unsendable_report(struct broker_replicator *self, const struct managed_entry *entry,
                              client_result result) {
    char why[256];
    if (self->in_flight) return;
    snprintf(why, sizeof(why),
             "entry %lld:%lld cannot be sent: %s; 'topics skip -s pulsar.repl.%s -n 1' passes it",
             (long long)entry->position.ledger, (long long)entry->position.entry,
             client_result_text(result), self->cluster);
    if (result == CLIENT_TOO_BIG || result == CLIENT_INVALID)
        stand(self, result == CLIENT_TOO_BIG ? REPLICATION_REMOTE : REPLICATION_LOCAL, why);
    else
        fail(self, client_result_text(result));
}

// Later entries wait, too, because the other cluster must get them in order.
static void undecided_report(struct broker_replicator *self, const struct managed_entry *entry) {
    char why[256];
    if (self->in_flight) return;
    snprintf(why, sizeof(why),
             "entry %lld:%lld is of an open transaction; set transactionCoordinatorEnabled=true, "
             "or 'topics skip -s pulsar.repl.%s -n 1' passes it",
             (long long)entry->position.ledger, (long long)entry->position.entry, self->cluster);
    stand(self, REPLICATION_LOCAL, why);
}

// Returns false if the entry cannot be sent now.
static bool entry_handle(struct broker_replicator *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct rt_bytes schema = {0}, remote = {0};
    const struct broker_acks *acks = managed_cursor_acks(self->cursor->cursor);
    if (entry->ordinal ? broker_acks_has(acks, entry->ordinal) : acks->done != self->compacted.done)
        return true;
    if (self->doubts_copies && self->in_flight) return false;
    enum broker_sight sight = replication_entry_sight(self, entry, &facts, &schema);
    if (sight == BROKER_SIGHT_WAITS) rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
    if (sight == BROKER_SIGHT_WAITS) return false;
    if (sight == BROKER_SIGHT_SKIPPED) {
        entry_ack(self, entry->ordinal);
        return true;
    }
    if (sight == BROKER_SIGHT_LATER) {
        undecided_report(self, entry);
        return false;
    }
    if (!replication_schemas_find(&self->schemas, schema, &remote)) {
        // It may be refused, and then this entry has to be the first of the backlog.
        if (self->in_flight || replication_schemas_are_busy(&self->schemas)) return false;
        patience_begin(self);
        replication_schemas_copy(&self->schemas, self->producer, schema);
        return false;
    }
    if (is_throttled(self, facts.needs_conversion)) return false;
    struct managed_entry copy = *entry;
    copy.payload = replication_entry_copy(self, entry, &facts);
    if (!copy.payload.size) entry_ack(self, entry->ordinal);
    client_result result = copy.payload.size ? entry_send(self, &copy, &facts, remote) : CLIENT_OK;
    rt_slice_drop(&copy.payload);
    if (!result) return true;
    if (result == CLIENT_QUEUE_FULL) return false;  // has_room follows
    unsendable_report(self, entry, result);
    return false;
}

static bool has_room(const struct broker_replicator *self) {
    return self->in_flight < self->queue_size || self->in_flight_bytes < SMALL_BYTES;
}

// Entries that wait for another cluster keep their memory. While it is away, those of all topics
// must leave enough for clients. on_sent goes on.
static bool is_memory_scarce(const struct broker_replicator *self) {
    return rt_budget_is_scarce(rt_flight_budget(self->loop, self->topic->account));
}

// As in Pulsar, messages are lost while the producer is not open or its queue is full, and while a
// new schema is registered.
void broker_replicator_pass(struct broker_replicator *self, const struct broker_entry_facts *facts,
                            struct rt_slice entry) {
    const struct managed_entry passing = {.payload = entry, .position = {-1, -1}};
    struct rt_bytes schema = {0}, remote = {0};
    if (!replication_entry_is_for(facts->parts.metadata, self->cluster, &schema)) return;
    if (self->is_idle) {
        self->is_idle = false;
        start(self);
    }
    bool is_scarce = is_memory_scarce(self);
    bool is_full = !has_room(self) || (self->in_flight && is_scarce);
    if (self->state != REPLICATOR_STARTED || is_full) {
        self->dropped++;
    } else if (!replication_schemas_find(&self->schemas, schema, &remote)) {
        self->dropped++;
        replication_schemas_copy(&self->schemas, self->producer, schema);
    } else if (is_scarce && !replication_memory_take(&self->user, entry.size)) {
        self->dropped++;
    } else {
        client_result result = entry_send(self, &passing, facts, remote);
        self->dropped += result != CLIENT_OK;
        memory_release(self);
        if (result && result != CLIENT_QUEUE_FULL) fail(self, client_result_text(result));
    }
}

// READING

// Whether the topic has entries that the other cluster has not confirmed.
static bool has_backlog(const struct broker_replicator *self) {
    if (self->compacted.is_open) return true;
    return self->cursor->cursor &&
           managed_cursor_acks(self->cursor->cursor)->done <
               broker_ledger_list_last(managed_ledger_spans(self->topic->log));
}

// Entries that are lost for good cannot be replicated.
static void lost_pass(struct broker_replicator *self, uint64_t last) {
    uint64_t first = self->read.first;
    if (!managed_ledger_has_dropped(self->topic->log, last))
        rt_log_error("broker", "lost entries are not replicated topic=%s cluster=%s count=%llu",
                     self->topic->full, self->cluster, (unsigned long long)(last - first + 1));
    for (uint64_t ordinal = first; ordinal <= last; ordinal++) entry_ack(self, ordinal);
}

static void unreadable_report(struct broker_replicator *self, rt_err err) {
    const struct managed_absence *absence = managed_ledger_absence(self->topic->log);
    char why[256];
    snprintf(why, sizeof(why),
             "the next entries cannot be read here: %s; if they are lost for good, "
             "'topics skip -s pulsar.repl.%s' passes them",
             absence ? managed_absence_text(absence->err) : rt_err_text(err), self->cluster);
    stand(self, REPLICATION_LOCAL, why);
}

static void read_take(struct broker_replicator *self, rt_err err) {
    const struct managed_read *read = &self->read;
    if (!err && self->compacted.is_open) {
        replication_compacted_take(&self->compacted, self->cursor, &self->read);
    } else if (err == RT_ENOTFOUND && read->gone >= read->first) {
        lost_pass(self, read->gone);
    } else if (err) {
        return unreadable_report(self, err);
    } else {
        self->next = read->entries[read->count - 1].ordinal + 1;
    }
    go_on(self);
}

// A single entry may be larger than a read should be.
static void memory_taken(struct broker_replicator *self) {
    size_t size = 0;
    if (!self->user.held_bytes) return;
    for (size_t i = 0; self->has_entries && i < self->read.count; i++)
        size += self->read.entries[i].payload.size + ENTRY_COST;
    replication_memory_set(&self->user, size);
}

static void on_read(struct managed_read *read, rt_err err) {
    struct broker_replicator *self = rt_container_of(read, struct broker_replicator, read);
    struct broker_topic *topic = self->topic;
    self->is_reading = false;
    self->has_entries = !err;
    self->read_at = 0;
    if (err) managed_read_fini(read);
    memory_taken(self);
    if (self->is_stale || self->state != REPLICATOR_STARTED) {
        self->is_stale = false;
        entries_drop(self);
        go_on(self);
        maybe_free(self);
    } else {
        read_take(self, err);
    }
    broker_topic_drop(topic);
}

// Prepares a read of up to `count` entries. Returns false if it has to wait.
static bool read_prepare(struct broker_replicator *self, uint64_t count) {
    bool is_scarce = is_memory_scarce(self);
    if (!has_room(self) || (self->in_flight && is_scarce)) return false;
    // The entry may be of any size, so few replicators read at a time while the tenant has no room.
    size_t bytes = broker_topic_lacks_memory(self->topic, self->next) ? LARGE_BYTES : SCARCE_BYTES;
    if (is_scarce && !replication_memory_take(&self->user, bytes)) {
        rt_timer_after(&self->timer, WAIT_MS * RT_NS_PER_MS);
        return false;
    }
    self->read =
        (struct managed_read){.first = self->next,
                              .count_max = count < READ_COUNT ? (unsigned)count : READ_COUNT,
                              .size_max = is_scarce ? SCARCE_BYTES : READ_BYTES,
                              .is_shared = true};
    return true;
}

// Returns false once the other cluster has confirmed all compacted messages.
static bool compacted_read_next(struct broker_replicator *self) {
    if (!read_prepare(self, READ_COUNT)) return true;
    rt_err err = replication_compacted_read(&self->compacted, self->cursor, &self->read, on_read);
    self->is_reading = !err;
    if (!err) broker_topic_hold(self->topic);
    memory_release(self);
    if (err == RT_EAGAIN) stand(self, REPLICATION_LOCAL, "the compacted ledger cannot be opened");
    if (err != RT_ENOTFOUND || self->in_flight) return true;
    replication_compacted_close(&self->compacted, self->cursor);
    return false;
}

static void read_next(struct broker_replicator *self) {
    if (self->compacted.is_open && compacted_read_next(self)) return;
    const struct broker_acks *acks = managed_cursor_acks(self->cursor->cursor);
    uint64_t from = self->next > acks->done ? self->next : acks->done + 1;
    self->next = broker_acks_next_open(acks, from);
    uint64_t readable = broker_topic_last_readable(self->topic);  // before an open transaction
    if (self->next > readable && !self->in_flight) recovered(self);
    if (self->next > readable || !read_prepare(self, readable - self->next + 1)) return;
    self->is_reading = true;
    broker_topic_hold(self->topic);
    managed_ledger_read(self->topic->log, &self->read, on_read);
}

static void go_on(struct broker_replicator *self) {
    if (self->state != REPLICATOR_STARTED || self->is_reading || !self->cursor) return;
    if (!self->cursor->cursor) return recovered(self);  // see broker_replicator_pass
    while (self->has_entries && self->read_at < self->read.count) {
        if (!entry_handle(self, &self->read.entries[self->read_at])) return;
        self->read_at++;
    }
    entries_drop(self);
    read_next(self);
}

static void on_schema(struct replication_schemas *schemas, const char *why) {
    struct broker_replicator *self = rt_container_of(schemas, struct broker_replicator, schemas);
    char text[256];
    if (!why) return go_on(self);
    snprintf(text, sizeof(text), "the schema of the next message is not registered there: %s", why);
    fail(self, text);
}

static void flush_run(struct rt_flush *flush) {
    go_on(rt_container_of(flush, struct broker_replicator, flush));
}

void broker_replicator_wake(struct broker_replicator *self) {
    if (self->is_idle) return start(self);
    if (self->state == REPLICATOR_STARTED && self->peer->data.web_url &&
        replication_remote_topic_is_outdated(&self->preparing))
        return stop(self);
    if (self->state == REPLICATOR_STARTED && !self->has_entries && !self->is_reading)
        rt_flush_later(self->topic->loop, &self->flush);
}

void broker_replicator_rewind(struct broker_replicator *self) {
    if (self->next > self->passed + 1) self->passed = self->next - 1;
    replication_compacted_open(&self->compacted, self->cursor, true);
    if (self->is_idle) return start(self);
    if (self->state == REPLICATOR_STARTED) stop(self);
}

void broker_replicator_rest(struct broker_replicator *self, uint64_t idle_ns) {
    bool is_busy = self->in_flight || self->has_entries || self->is_reading;
    if (self->state != REPLICATOR_STARTED || is_busy || has_backlog(self) ||
        rt_loop_now(self->loop) - self->busy_ns < idle_ns)
        return;
    self->is_idle = true;
    stop(self);
}

// STARTING

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    struct broker_replicator *self = rt_container_of(owner, struct broker_replicator, events);
    if (result)
        self->needs_schema = result == client_result_of(PROTO_PULSAR_ERR_INCOMPATIBLE_SCHEMA);
    if (result) return fail(self, why && *why ? why : client_result_text(result));
    // The partitions were not compared, or have changed since.
    if (client_producer_partitions(self->producer))
        return fail(self, "the topic has partitions there and none here; make them equal");
    self->state = REPLICATOR_STARTED;
    self->busy_ns = rt_loop_now(self->loop);
    self->connected_ms = broker_stats_now_ms(self->topic->topics);
    self->next = 0;
    self->compacted.read = self->compacted.confirmed;
    self->has_resumed = false;
    self->is_from_start = self->cursor && self->cursor->cursor &&
                          broker_subscription_acks(self->cursor)->done <=
                              broker_ledger_list_first(managed_ledger_spans(self->topic->log));
    go_on(self);
}

static void on_interrupted(struct client_producer_owner *owner, const char *why) {
    fail(rt_container_of(owner, struct broker_replicator, events), why);
}

static void on_ended(struct client_producer_owner *owner, client_result result, const char *why) {
    on_interrupted(owner, why && *why ? why : client_result_text(result));
}

// Only after the topic has migrated there. The producer has sent its entries a second time.
static void on_reopened(struct client_producer_owner *owner) {
    struct broker_replicator *self = rt_container_of(owner, struct broker_replicator, events);
    rt_list_each (node, &self->sends)
        rt_container_of(node, struct replicated_send, link)->is_new = false;
    replication_schemas_forget(&self->schemas);
    rt_flush_later(self->loop, &self->flush);
}

static void on_room(struct client_producer_owner *owner) {
    go_on(rt_container_of(owner, struct broker_replicator, events));
}

static void producer_open(struct broker_replicator *self) {
    struct rt_buf name = {0};
    self->state = REPLICATOR_STARTING;
    rt_buf_print(&name, "pulsar.repl.%s-->%s", self->topic->topics->spaces.cluster, self->cluster);
    rt_buf_append(&name, RT_BYTES("", 1));
    const struct client_producer_options options = {.topic = self->topic->full,
                                                    .name = (const char *)name.data,
                                                    .no_batching = true,
                                                    .adopts_schema = self->needs_schema,
                                                    .pending_max = QUEUE_COUNT_MAX,
                                                    .pending_bytes_max = QUEUE_BYTES,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    self->events = (struct client_producer_owner){.opened = on_opened,
                                                  .reopened = on_reopened,
                                                  .has_room = on_room,
                                                  .ended = on_ended,
                                                  .interrupted = on_interrupted};
    self->producer = client_producer_open(self->peer->client, &options, &self->events);
    rt_buf_fini(&name);
}

static void on_prepared(struct replication_remote_topic *preparing, const char *why) {
    struct broker_replicator *self =
        rt_container_of(preparing, struct broker_replicator, preparing);
    if (self->state == REPLICATOR_PREPARING && !why &&
        !replication_remote_topic_is_outdated(preparing))
        return producer_open(self);
    if (self->state == REPLICATOR_PREPARING && why)
        replication_standstill_fail(&self->standstill, why);
    self->state = REPLICATOR_STOPPING;
    rt_task_init(&self->stopped, on_stopped, "broker.replicator_stopped");
    rt_defer(self->loop, &self->stopped);
}

static void start(struct broker_replicator *self) {
    if (self->state != REPLICATOR_WAITING || self->is_closing || !self->cursor) return;
    if (self->is_idle && !has_backlog(self)) return;
    self->is_idle = false;
    patience_begin(self);
    self->peer = replication_peer_hold(&self->user);
    if (!self->peer) return;  // remote_changed follows
    self->holds_topic = true;
    broker_topic_hold(self->topic);
    // Without an address for HTTP the other cluster creates the topic as for any producer. As in
    // Pulsar, so it does with a non-persistent topic.
    if (!self->peer->data.web_url || !self->topic->name.is_persistent) return producer_open(self);
    self->state = REPLICATOR_PREPARING;
    self->preparing.done = on_prepared;
    replication_remote_topic_check(&self->preparing, self->topic, &self->peer->data,
                                   replication_peer_creates_topics(self->peer));
}

static void timer_fire(struct rt_timer *timer) {
    struct broker_replicator *self = rt_container_of(timer, struct broker_replicator, timer);
    if (self->state == REPLICATOR_WAITING)
        start(self);
    else
        go_on(self);
}

static void remote_changed(struct replication_remote_user *user) {
    struct broker_replicator *self = rt_container_of(user, struct broker_replicator, user);
    self->standstill.failures = 0;
    self->standstill.why[0] = '\0';
    if (self->state != REPLICATOR_WAITING) return stop(self);
    rt_timer_cancel(&self->timer);
    start(self);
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
    self->standstill =
        (struct replication_standstill){.topic = topic->full, .cluster = self->cluster};
    self->user.changed = remote_changed;
    self->user.tenant_name = topic->name.tenant;
    self->schemas = (struct replication_schemas){.topic = topic, .copied = on_schema};
    rt_list_init(&self->link);
    rt_list_init(&self->sends);
    rt_flush_init(&self->flush, flush_run, "broker.replicator");
    rt_timer_init(&self->timer, topic->loop, timer_fire, "broker.replicator");
    rt_timer_init(&self->patience, topic->loop, patience_fire, "broker.replicator_patience");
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
    if (cursor->cursor) replication_compacted_open(&self->compacted, cursor, false);
    start(self);
}

void broker_replicator_close(struct broker_replicator *self) {
    self->is_closing = true;
    self->cursor = NULL;
    rt_list_remove(&self->link);
    rt_timer_cancel(&self->patience);
    stop(self);
    topic_drop(self);
    maybe_free(self);
}

// WHAT OPERATORS SEE

uint64_t broker_replicator_delay_s(const struct broker_replicator *self) {
    if (rt_list_is_empty(&self->sends)) return 0;
    const struct replicated_send *first =
        rt_container_of(self->sends.next, struct replicated_send, link);
    uint64_t now_ms = broker_stats_now_ms(self->topic->topics);
    return now_ms > first->published_ms ? (now_ms - first->published_ms) / 1000 : 0;
}

const char *broker_replicator_trouble(const struct broker_replicator *self) {
    if (self->standstill.why[0]) return self->standstill.why;
    if (self->state == REPLICATOR_STARTED || self->is_idle) return "";
    return replication_remote_trouble(&self->user);
}
