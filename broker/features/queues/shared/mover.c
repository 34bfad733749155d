// A move is queued in `waiting`. Once its entry is read, it goes to `window` as a flight. It leaves
// from the front of the window when it is complete.
#include "broker/features/queues/shared/mover.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/auth/copies.h"
#include "broker/auth/origin_notes.h"
#include "broker/auth/origins_wait.h"
#include "broker/auth/tables/tables.h"
#include "broker/features/queues/shared/mover_link.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/readers/scattered_read.h"
#include "broker/storage/log/shadow_record.h"
#include "broker/topic/delivery.h"
#include "broker/topic/pulsar_form.h"
#include "client/routing.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/backoff.h"

enum {
    WINDOW_COUNT = 1000,
    WINDOW_BYTES = 4 << 20,  // of entries that were read; their copies take as much again
    READ_COUNT = 100,
    READ_BYTES = 1 << 20,
    IDLE_S = 60,
    TIMEOUT_S = 10  // without an answer of the target, then it counts as trouble
};

enum flight_state { FLIGHT_UNSENT, FLIGHT_SENT, FLIGHT_OVER };

struct flight {
    struct rt_list link;
    struct queue_mover *mover;
    struct queue_move *move;
    struct managed_entry entry;
    struct client_send send;
    enum flight_state state;
    rt_err err;
    struct client_id id;
    bool has_recounted;  // the producer was closed after the flight was added
};

struct queue_mover {
    struct queue_mover_owner *owner;  // NULL: the mover is closed
    struct mover_link link;
    struct queue_routing routing;
    enum client_hashing hashing;  // for moves that were never sent
    bool is_visiting;
    bool is_rerouting;  // the owner is storing the next routing
    struct rt_loop *loop;
    struct rt_arena texts, scratch;
    struct rt_list waiting;  // struct queue_move
    struct rt_list window;   // struct flight
    struct rt_list *sent;    // flights up to this one are sent or over; may be the list's head
    size_t window_count, window_bytes;
    unsigned in_flight;
    // Starts at 1 for each new producer and grows with each receipt. This keeps the entries before
    // a refused one from being stored again on every retry.
    unsigned in_flight_max;
    uint64_t progress_ns;         // when the mover got work, or the last receipt
    uint64_t cleared_generation;  // of the rules under which the target has kept the denials
    struct managed_read read;
    bool is_reading;
    rt_err read_err;
    struct rt_timer read_again, idle;
    struct rt_account_wait memory_wait;
    struct broker_origins_wait origins_wait;
    struct rt_flush flush;
};

static struct flight *inflight_move_of(struct rt_list *node) {
    return rt_container_of(node, struct flight, link);
}

static struct queue_move *move_of(struct rt_list *node) {
    return rt_container_of(node, struct queue_move, link);
}

static void flush_schedule(struct queue_mover *self) {
    rt_flush_later(self->loop, &self->flush);
}

static void on_memory_available(struct rt_account_wait *wait) {
    flush_schedule(rt_container_of(wait, struct queue_mover, memory_wait));
}

static void on_origins_changed(struct broker_origins_wait *wait) {
    flush_schedule(rt_container_of(wait, struct queue_mover, origins_wait));
}

static bool has_moves(const struct queue_mover *self) {
    return !rt_list_is_empty(&self->waiting) || !rt_list_is_empty(&self->window);
}

// THE WINDOW

// Takes the first waiting move into the window. `entry` is NULL if the source entry is gone.
static void inflight_move_add(struct queue_mover *self, const struct managed_entry *entry) {
    struct flight *flight = RT_NEW(struct flight);
    flight->mover = self;
    flight->move = move_of(rt_list_pop_front(&self->waiting));
    flight->state = entry ? FLIGHT_UNSENT : FLIGHT_OVER;
    flight->err = entry ? RT_OK : RT_ENOTFOUND;
    if (entry) flight->entry = *entry;
    if (entry) flight->entry.payload = rt_slice_hold(entry->payload);
    self->window_count++;
    self->window_bytes += flight->entry.payload.size;
    rt_list_push_back(&self->window, &flight->link);
}

static void inflight_move_free(struct queue_mover *self, struct flight *flight) {
    assert(flight->state != FLIGHT_SENT);
    if (self->sent == &flight->link) self->sent = flight->link.prev;
    rt_list_remove(&flight->link);
    self->window_count--;
    self->window_bytes -= flight->entry.payload.size;
    rt_slice_drop(&flight->entry.payload);
    rt_free(flight);
}

static void moves_complete_in_order(struct queue_mover *self) {
    while (self->owner && !rt_list_is_empty(&self->window)) {
        struct flight *first = inflight_move_of(self->window.next);
        if (first->state != FLIGHT_OVER) return;
        const struct flight over = *first;
        inflight_move_free(self, first);
        self->owner->moved(self->owner, over.move, over.err, over.err ? NULL : &over.id);
    }
}

// READING

static const struct managed_entry *entry_find(const struct managed_read *read, uint64_t ordinal) {
    unsigned low = 0, high = read->count;
    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        if (read->entries[middle].ordinal < ordinal)
            low = middle + 1;
        else
            high = middle;
    }
    return low < read->count && read->entries[low].ordinal == ordinal ? &read->entries[low] : NULL;
}

static void entries_accept(struct queue_mover *self, const struct managed_read *read, rt_err err) {
    uint64_t gone = err == RT_ENOTFOUND ? read->gone : 0;
    self->read_err = gone ? RT_OK : err;
    if (self->read_err) return rt_timer_retry(&self->read_again, RT_RETRY_NORMAL);
    while (!rt_list_is_empty(&self->waiting) && self->window_count < WINDOW_COUNT) {
        uint64_t ordinal = move_of(self->waiting.next)->ordinal;
        if (move_of(self->waiting.next)->entry.size) return;
        const struct managed_entry *entry = err ? NULL : entry_find(read, ordinal);
        if (!entry && (ordinal < read->first || ordinal > gone)) return;
        inflight_move_add(self, entry);
    }
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct queue_mover *self = rt_container_of(read, struct queue_mover, read);
    self->is_reading = false;
    if (self->owner) entries_accept(self, read, err);
    managed_read_fini(read);
    flush_schedule(self);
    broker_topic_drop(self->link.topic);
}

// Collects the ordinals of the next read: the first waiting move, so that the mover advances, and
// further moves that come after it in the log.
static unsigned ordinals_collect(const struct queue_mover *self, uint64_t ordinals[READ_COUNT]) {
    unsigned count = 0, looked = 0;
    for (struct rt_list *node = self->waiting.next; node != &self->waiting && looked < READ_COUNT;
         node = node->next, looked++) {
        uint64_t ordinal = move_of(node)->ordinal;
        unsigned at = count;
        while (at && ordinals[at - 1] > ordinal) at--;
        if ((count && !at) || move_of(node)->entry.size) break;
        if (at && ordinals[at - 1] == ordinal) continue;
        memmove(ordinals + at + 1, ordinals + at, (count++ - at) * sizeof(*ordinals));
        ordinals[at] = ordinal;
    }
    return count;
}

static void inline_moves_enqueue(struct queue_mover *self) {
    while (!rt_list_is_empty(&self->waiting) && self->window_count < WINDOW_COUNT &&
           self->window_bytes < WINDOW_BYTES && move_of(self->waiting.next)->entry.size) {
        const struct queue_move *move = move_of(self->waiting.next);
        inflight_move_add(self, &(struct managed_entry){move->ordinal, move->order, move->entry});
    }
    flush_schedule(self);
}

// While the target is away or memory is scarce, the mover keeps as few entries as it can.
static void read_more(struct queue_mover *self) {
    const struct rt_budget *budget = rt_flight_budget(self->loop, self->link.topic->account);
    uint64_t ordinals[READ_COUNT];
    bool is_frugal = self->link.state != MOVER_OPEN || rt_budget_is_scarce(budget);
    if (self->is_reading || rt_timer_is_armed(&self->read_again)) return;
    if (self->window_count + READ_COUNT > WINDOW_COUNT || self->window_bytes >= WINDOW_BYTES)
        return;
    if (rt_list_is_empty(&self->waiting) || (is_frugal && self->window_count)) return;
    if (move_of(self->waiting.next)->entry.size) return inline_moves_enqueue(self);
    unsigned count = ordinals_collect(self, ordinals);
    if (broker_topic_lacks_memory(self->link.topic, ordinals[0]))
        return rt_account_await_memory(self->link.topic->account, self->loop, &self->memory_wait,
                                       on_memory_available);
    self->is_reading = true;
    self->read = (struct managed_read){.size_max = READ_BYTES};
    broker_topic_hold(self->link.topic);
    managed_ledger_read_scattered(self->link.topic->log, &self->read, ordinals,
                                  is_frugal ? 1 : count, on_entries_read);
}

// SENDING

static void on_copy_sent(struct client_send *send, client_result result,
                         const struct client_id *id) {
    struct flight *flight = rt_container_of(send, struct flight, send);
    struct queue_mover *self = flight->mover;
    self->in_flight--;
    flight->state = result ? FLIGHT_UNSENT : FLIGHT_OVER;
    flush_schedule(self);
    if (result) {
        self->sent = &self->window;
        return mover_link_fail(&self->link, client_result_text(result));
    }
    flight->id = *id;
    self->progress_ns = rt_loop_now(self->loop);
    if (self->in_flight_max < WINDOW_COUNT) self->in_flight_max++;
    mover_link_clear_failures(&self->link);
}

static struct mover_series dedup_series_of(const struct queue_mover *self,
                                           const struct queue_move *move) {
    if (!self->link.deduplicates) return (struct mover_series){0};
    return (struct mover_series){move->order.ledger,
                                 managed_ledger_date_of(self->link.topic->log, move->order.ledger),
                                 self->routing};
}

// Returns false if the flight has to wait for a new routing. A target with fewer partitions than
// before was recreated, so it has no earlier copy.
static bool routing_check(struct queue_mover *self, const struct flight *flight) {
    const struct queue_routing wanted = {client_producer_partitions(self->link.producer),
                                         self->hashing};
    if (!self->link.deduplicates) self->routing = wanted;
    uint32_t count = self->routing.partitions;
    bool is_possible = count ? count <= wanted.partitions : !wanted.partitions;
    if (mover_routing_equal(self->routing, wanted) || (flight->move->may_be_stored && is_possible))
        return true;
    if (self->window.next != &flight->link) {
        if (!self->in_flight) flush_schedule(self);  // the flights before it complete in this turn
        return false;
    }
    self->is_rerouting = true;
    if (self->owner->reroute)
        self->owner->reroute(self->owner, wanted);
    else
        queue_mover_route(self, wanted);
    return false;
}

void queue_mover_route(struct queue_mover *mover, struct queue_routing routing) {
    assert(mover->is_rerouting || !has_moves(mover));
    mover->is_rerouting = false;
    mover->routing = routing;
    flush_schedule(mover);
}

static uint32_t partition_of(const struct queue_mover *self, const struct queue_move *move,
                             const struct broker_entry_facts *facts) {
    uint32_t count = self->routing.partitions;
    if (count <= 1) return 0;
    if (facts->has_partition_key && !move->ignores_key)
        return client_route(self->routing.hashing, facts->partition_key, count);
    if (facts->is_chunk)
        return client_route(self->routing.hashing, queue_entry_field(facts, PROTO_METADATA_UUID),
                            count);
    return (uint32_t)(move->number % count);
}

// Fails the link because of an entry that cannot be sent. Waits for the receipts of earlier entries
// first, since the failure would send them again.
static void unsendable_report(struct queue_mover *self, const struct flight *flight,
                              const char *why) {
    char text[sizeof(self->link.trouble)];
    if (self->in_flight) return;
    snprintf(text, sizeof(text), "entry %lld:%lld cannot be sent: %s",
             (long long)flight->entry.position.ledger, (long long)flight->entry.position.entry,
             why);
    mover_link_fail(&self->link, text);
}

static bool origin_record(const struct broker_auth *auth, struct rt_bytes source,
                          struct rt_bytes target) {
    return broker_origin_record(auth, source, target, false);
}

// Returns whether `holds` is true for the topic, and for its source if it is a shadow or a queue.
static bool is_true_for_topic_and_sources(const struct broker_topic *topic, struct rt_bytes target,
                                          bool (*holds)(const struct broker_auth *auth,
                                                        struct rt_bytes source,
                                                        struct rt_bytes target)) {
    static const char *const keys[] = {BROKER_SHADOW_SOURCE, BROKER_QUEUE_SOURCE_PROPERTY};
    const struct broker_auth *auth = broker_topics_auth(topic->topics);
    if (!auth) return true;
    bool result = holds(auth, topic->name.full, target);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const struct rt_bytes source = managed_ledger_property(topic->log, keys[i]);
        struct rt_buf full = {0};
        if (source.size) broker_name_complete(source, &full);
        result &= holds(auth, rt_buf_bytes(&full), target);
        rt_buf_fini(&full);
    }
    return result;
}

bool queue_origins_record(const struct broker_topic *topic, struct rt_bytes target) {
    return is_true_for_topic_and_sources(topic, target, origin_record);
}

static bool target_needs_denials(const struct queue_mover *self) {
    return strcmp(self->link.purpose, QUEUE_MOVER_OF_LETTERS) == 0;
}

// Returns whether each Deny of Read on the topic, also a later one, holds for the target.
static bool target_denials_check(struct queue_mover *self, const struct flight *flight) {
    const struct broker_topic *topic = self->link.topic;
    const struct broker_auth *auth = broker_topics_auth(topic->topics);
    const struct rt_bytes target = rt_bytes_of(self->link.target);
    if (!auth || !target_needs_denials(self)) return true;
    const uint64_t generation = *broker_tables_generation(broker_auth_tables(auth));
    if (generation && generation == self->cleared_generation) return true;
    if (!is_true_for_topic_and_sources(topic, target, broker_copy_keeps_denials)) {
        unsendable_report(self, flight, "the target lacks a Deny of Read that this topic has");
    } else if (queue_origins_record(topic, target)) {
        self->cleared_generation = generation;
        return true;
    } else if (rt_loop_now(self->loop) - self->progress_ns > TIMEOUT_S * RT_NS_PER_S) {
        unsendable_report(self, flight, "its origin is not stored in the metadata yet");
    } else {
        broker_origins_await(auth, &self->origins_wait, on_origins_changed);
    }
    return false;
}

// Returns why the copy was not sent, or NULL.
static const char *copy_send(struct queue_mover *self, struct flight *flight,
                             const struct broker_entry_facts *facts,
                             const struct queue_move_edit *edit, struct rt_bytes schema) {
    struct mover_link *link = &self->link;
    struct queue_move_stamp stamp = {.publish_ms = broker_stats_now_ms(link->topic->topics),
                                     .schema_version = schema,
                                     .sequence = (uint64_t)flight->move->order.entry,
                                     .is_mark = link->uses_mark};
    struct rt_buf made = {0};
    if (link->deduplicates) stamp.producer = rt_bytes_of(client_producer_name(link->producer));
    if (queue_move_copy(facts, edit, &stamp, &made)) return "it is damaged";
    struct client_entry copy = {.bytes = rt_slice_copy(rt_loop_slabs(self->loop),
                                                       &rt_loop_machine(self->loop)->budget,
                                                       rt_buf_bytes(&made)),
                                .is_final = true,
                                .partition = partition_of(self, flight->move, facts)};
    client_result result =
        client_producer_send_entry(link->producer, &copy, &flight->send, on_copy_sent);
    rt_slice_drop(&copy.bytes);
    rt_buf_fini(&made);
    return result ? client_result_text(result) : NULL;
}

// Returns whether the producer must be reopened because a move names a partition that it does not
// know. It would otherwise learn of added partitions only after a minute. One reopening serves all
// flights in the window.
static bool needs_partition_count_refresh(struct queue_mover *self, const struct flight *flight) {
    const uint32_t count = client_producer_partitions(self->link.producer);
    if (!flight->move->ignores_key || !count || flight->move->number < count ||
        flight->has_recounted)
        return false;
    if (self->in_flight) return true;
    rt_list_each (node, &self->window) inflight_move_of(node)->has_recounted = true;
    return true;
}

// Returns false if the flight has to wait.
static bool inflight_move_send(struct queue_mover *self, struct flight *flight) {
    struct mover_link *link = &self->link;
    struct queue_move_edit edit = {0};
    struct broker_entry_facts facts;
    struct rt_bytes schema = {0};
    rt_arena_clear(&self->scratch);
    if (!self->owner->prepare(self->owner, flight->move, &flight->entry, &self->scratch, &edit)) {
        flight->state = FLIGHT_OVER;
        flight->err = RT_ECANCELED;
        return true;
    }
    struct mover_series series = dedup_series_of(self, flight->move);
    if (!mover_link_is_open_for_series(link, series) ||
        needs_partition_count_refresh(self, flight)) {
        if (self->in_flight) return false;
        self->in_flight_max = 1;
        mover_link_open(link, series);
        return false;
    }
    if (!routing_check(self, flight) || !target_denials_check(self, flight)) return false;
    const char *why = "it cannot be decoded";
    if (!broker_entry_facts(rt_slice_bytes(flight->entry.payload), &facts)) {
        struct rt_bytes own = queue_entry_field(&facts, PROTO_METADATA_SCHEMA_VERSION);
        if (!replication_schemas_find(&link->schemas, own, &schema)) {
            if (!self->in_flight) replication_schemas_copy(&link->schemas, link->producer, own);
            return false;
        }
        struct rt_slice readable =
            broker_pulsar_form_hold(link->topic, &flight->entry, BROKER_FOR_STORAGE, &facts);
        why = copy_send(self, flight, &facts, &edit, schema);
        rt_slice_drop(&readable);
    }
    if (why) unsendable_report(self, flight, why);
    if (why) return false;
    flight->state = FLIGHT_SENT;
    flight->move->may_be_stored = true;
    self->in_flight++;
    return true;
}

static void send_more(struct queue_mover *self) {
    while (self->sent->next != &self->window && self->in_flight < self->in_flight_max) {
        struct flight *flight = inflight_move_of(self->sent->next);
        if (flight->state == FLIGHT_UNSENT && !inflight_move_send(self, flight)) return;
        self->sent = &flight->link;
    }
}

// LIFE

static void maybe_free(struct queue_mover *self) {
    if (self->is_reading || self->link.state != MOVER_CLOSED) return;
    mover_link_fini(&self->link);
    rt_flush_forget(self->loop, &self->flush);
    rt_arena_fini(&self->texts);
    rt_arena_fini(&self->scratch);
    rt_free(self);
}

static void on_flush(struct rt_flush *flush) {
    struct queue_mover *self = rt_container_of(flush, struct queue_mover, flush);
    if (!self->owner) return maybe_free(self);
    if (self->link.topic->state == BROKER_TOPIC_CLOSING) return;
    if (!self->is_rerouting) send_more(self);
    moves_complete_in_order(self);
    if (!self->owner) return;
    self->is_visiting &= !has_moves(self);
    if (has_moves(self)) return read_more(self);
    if (self->is_visiting && self->link.state == MOVER_OPEN) mover_link_close(&self->link);
    mover_link_clear_failures(&self->link);
    if (self->link.state != MOVER_CLOSED) rt_timer_after(&self->idle, IDLE_S * RT_NS_PER_S);
}

static void on_link_changed(struct mover_link *link) {
    flush_schedule(rt_container_of(link, struct queue_mover, link));
}

static void read_again_fire(struct rt_timer *timer) {
    flush_schedule(rt_container_of(timer, struct queue_mover, read_again));
}

// Records the origins again: the last letters may have recreated a deleted target just before its
// origins were removed.
static void idle_fire(struct rt_timer *timer) {
    struct queue_mover *self = rt_container_of(timer, struct queue_mover, idle);
    if (has_moves(self)) return;
    if (target_needs_denials(self) && self->link.state == MOVER_OPEN)
        (void)queue_origins_record(self->link.topic, rt_bytes_of(self->link.target));
    mover_link_close(&self->link);
}

struct queue_mover *queue_mover_new(struct broker_topic *topic,
                                    const struct queue_mover_options *options,
                                    struct queue_mover_owner *owner) {
    struct queue_mover *self = RT_NEW(struct queue_mover);
    self->owner = owner;
    self->loop = topic->loop;
    self->routing = options->routing;
    self->hashing = options->hashing;
    self->link = (struct mover_link){
        .topic = topic,
        .target = rt_arena_text(&self->texts, options->target),
        .target_id = options->target_id
                         ? rt_arena_text(&self->texts, rt_bytes_of(options->target_id))
                         : NULL,
        .purpose = rt_arena_text(&self->texts, rt_bytes_of(options->purpose)),
        .subscription =
            options->subscription.size ? rt_arena_text(&self->texts, options->subscription) : NULL,
        .deduplicates = options->deduplicates,
        .uses_mark = options->uses_mark,
        .changed = on_link_changed};
    mover_link_init(&self->link);
    rt_list_init(&self->waiting);
    rt_list_init(&self->window);
    self->sent = &self->window;
    self->in_flight_max = 1;
    rt_timer_init(&self->read_again, self->loop, read_again_fire, "broker.mover_read");
    rt_timer_init(&self->idle, self->loop, idle_fire, "broker.mover_idle");
    rt_flush_init(&self->flush, on_flush, "broker.mover");
    return self;
}

void queue_mover_add(struct queue_mover *mover, struct queue_move *move) {
    assert(mover->owner && (move->ordinal || move->entry.size));
    if (!has_moves(mover)) mover->progress_ns = rt_loop_now(mover->loop);
    rt_list_push_back(&mover->waiting, &move->link);
    flush_schedule(mover);
}

void queue_mover_probe_target(struct queue_mover *mover) {
    if (has_moves(mover) || mover->link.state != MOVER_CLOSED) return;
    mover->is_visiting = true;
    mover_link_open(&mover->link, mover->link.series);
}

void queue_mover_close(struct queue_mover *mover) {
    mover->owner = NULL;
    rt_timer_cancel(&mover->read_again);
    rt_account_wait_cancel(&mover->memory_wait);
    broker_origins_wait_cancel(&mover->origins_wait);
    rt_timer_cancel(&mover->idle);
    mover_link_end(&mover->link);
    while (!rt_list_is_empty(&mover->window))
        inflight_move_free(mover, inflight_move_of(mover->window.next));
    rt_list_init(&mover->waiting);
    flush_schedule(mover);
}

// QUERIES

const char *queue_mover_target(const struct queue_mover *mover) {
    return mover->link.target;
}

const char *queue_mover_stall_reason(const struct queue_mover *mover) {
    const struct mover_link *link = &mover->link;
    if (!has_moves(mover)) return "";
    if (link->failures >= MOVER_REPORTED_AFTER) return link->trouble;
    if (mover->read_err) return "the next entry cannot be read from storage";
    if (rt_loop_now(mover->loop) - mover->progress_ns < TIMEOUT_S * RT_NS_PER_S) return "";
    const char *of_client = link->user.remote ? replication_remote_stall_reason(&link->user) : "";
    return *of_client ? of_client : "the target does not answer";
}

uint64_t queue_mover_failures(const struct queue_mover *mover) {
    return mover->link.all_failures;
}
