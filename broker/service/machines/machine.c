// The life of one machine. It loads its topic, makes sure that the cursor of compactions keeps the
// log from being trimmed, becomes the only producer, and replays. Then it runs calls until it loses
// the topic.
#include <assert.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/recovery/recovery.h"
#include "broker/service/machines/internal.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/messages.h"
#include "broker/topic/sampled.h"
#include "runtime/log.h"

// A property of the topic: its log has had records.
#define USED_PROPERTY "geminga.machineRecords"

enum { COMPACTION_BYTES_MIN = 1 << 20, REPLAY_WAIT_MS = 1000 };

struct broker_service *broker_machine_service(const struct broker_machine *machine) {
    return machine->machines->service;
}

uint64_t broker_machine_epoch(const struct broker_machine *machine) {
    return machine->producer.topic_epoch;
}

uint32_t broker_machine_partition(const struct broker_machine *machine) {
    return machine->partition;
}

uint32_t broker_machine_partitions(const struct broker_machine *machine) {
    return machine->partitions;
}

struct rt_loop *broker_machine_loop(const struct broker_machine *machine) {
    return machine->machines->service->loop;
}

// CALLS

static struct broker_machine_route *route_pop(struct rt_list *list) {
    struct rt_list *node = rt_list_pop_front(list);
    return node ? rt_container_of(node, struct broker_machine_route, link) : NULL;
}

void broker_machine_route_return(struct broker_machine_route *route,
                                 const struct broker_refusal *refusal) {
    rt_list_remove(&route->link);
    if (refusal) {
        RT_IGNORE(rt_why_set(&route->why, RT_EREFUSED, "%s", refusal->why));  // only for the text
        route->refusal = (struct broker_refusal){refusal->reason, route->why.text};
    }
    rt_task_init(&route->task, route->returned, "broker.machine_answer");
    rt_post(route->origin->service->loop, &route->task);
}

void broker_machine_answer(struct broker_machine_call *call, const struct broker_refusal *refusal) {
    broker_machine_route_return(call->route, refusal);
}

void broker_machine_wake(struct broker_machine *machine) {
    if (!rt_timer_is_armed(&machine->step)) rt_timer_after(&machine->step, 0);
}

void broker_machine_enqueue(struct broker_machine *machine, struct broker_machine_route *route) {
    rt_list_push_back(&machine->waiting, &route->link);
    broker_machine_wake(machine);
}

void broker_machine_count_work(struct broker_machine *machine, double work) {
    struct broker_topic *topic = machine->topic;
    if (machine->phase != BROKER_MACHINE_SERVING) return;
    broker_traffic_sampled(broker_traffic_of(&topic->in, topic))->topic.work += work;
}

static void route_dispatch(struct broker_machine *self, struct broker_machine_route *route) {
    struct broker_machine_call *call = route->call;
    struct broker_busy_key *busy = NULL;
    if (!call->run) return broker_machine_route_return(route, NULL);
    if (call->key.size) HASH_FIND(hh, self->busy_keys, call->key.data, call->key.size, busy);
    if (!call->key.size) HASH_FIND(hh, self->busy_keys, "", 0, busy);
    rt_list_push_back(busy ? &busy->routes : &self->running, &route->link);
    if (!busy && !self->machines->kind.own_log) broker_machine_count_work(self, 1);
    if (!busy) call->run(call, self, self->state);
}

// STOPPING

void broker_machine_stop(struct broker_machine *machine, enum broker_reason reason,
                         const char *why) {
    if (machine->phase == BROKER_MACHINE_STOPPING) return;
    machine->phase = BROKER_MACHINE_STOPPING;
    RT_IGNORE(rt_why_set(&machine->stop_why, RT_EREFUSED, "%s", why));  // only for the text
    machine->stop = (struct broker_refusal){reason, machine->stop_why.text};
    HASH_DEL(machine->machines->items, machine);
    broker_deadline_stop(&machine->deadline);
    broker_machine_wake(machine);
}

void broker_machine_fail(struct broker_machine *machine, const char *why) {
    if (machine->phase == BROKER_MACHINE_STOPPING) return;
    if (rt_log_allows(&machine->machines->service->log_limit, "broker"))
        rt_log_error("broker", "a state machine cannot run topic=%s reason=%s",
                     machine->topic->full, why);
    broker_machine_stop(machine, BROKER_REASON_STORAGE, why);
}

static void machine_stop_continue(struct broker_machine *self) {
    struct broker_machines *machines = self->machines;
    struct broker_machine_route *route;
    while ((route = route_pop(&self->waiting))) broker_machine_route_return(route, &self->stop);
    broker_topic_produced(&self->producer);
    // Closes the topic, so that the next machine loads it from storage, with all appends of this
    // machine.
    if (self->sequence) broker_topic_close(self->topic);
    if (self->operations && !machines->kind.own_log) return;
    assert(!self->busy_keys);
    if (self->state) machines->kind.close(self->state);
    self->state = NULL;
    while ((route = route_pop(&self->running))) broker_machine_route_return(route, &self->stop);
    if (self->operations) return;
    broker_own_log_close(self);
    rt_timer_cancel(&self->step);
    broker_producer_fini(&self->producer);
    if (self->topic) broker_topic_drop(self->topic);
    rt_free(self);
    broker_machines_unref(machines);
}

static void wake_fire(struct rt_timer *timer) {
    struct broker_machine *self = rt_container_of(timer, struct broker_machine, step);
    struct broker_machine_route *route;
    while (self->phase == BROKER_MACHINE_SERVING && (route = route_pop(&self->waiting)))
        route_dispatch(self, route);
    if (self->phase == BROKER_MACHINE_STOPPING) machine_stop_continue(self);
}

// Called when an operation other than an append has ended. Returns whether the loading goes on.
static bool operation_end(struct broker_machine *self) {
    self->operations--;
    if (self->topic && self->topic->state != BROKER_TOPIC_READY)
        broker_machine_stop(self, BROKER_REASON_NOT_READY, "The topic is being closed");
    if (self->phase == BROKER_MACHINE_STOPPING) broker_machine_wake(self);
    return self->phase == BROKER_MACHINE_LOADING;
}

// THE LOG

bool broker_machine_apply(struct broker_machine *machine, struct rt_bytes entry) {
    struct broker_entry_messages messages = {0};
    bool is_applied = !broker_entry_messages_read(&messages, entry);
    machine->record_ms = messages.publish_ms;
    for (uint32_t i = 0; is_applied && i < messages.count; i++) {
        const struct broker_entry_message *message = &messages.items[i];
        struct broker_record record = {.key = message->key};
        if (!message->is_removed &&
            rt_bytes_equal(record.key, RT_BYTES_LITERAL(BROKER_MACHINE_ORIGIN)))
            machine->has_origin = true;
        if (message->is_removed ||
            rt_bytes_starts_with(record.key, RT_BYTES_LITERAL(BROKER_MACHINE_RESERVED)))
            continue;
        is_applied = message->has_key && broker_entry_value(&messages, message, &record.value) &&
                     !machine->machines->kind.apply(machine->state, &record);
    }
    broker_entry_messages_fini(&messages);
    machine->has_entries = true;
    if (!is_applied) broker_machine_fail(machine, "A record of the log is not understood");
    return is_applied;
}

uint64_t broker_machine_record_ms(const struct broker_machine *machine) {
    return machine->record_ms;
}

bool broker_machine_record_predates_recovery(const struct broker_machine *machine) {
    return machine->predates_recovery;
}

bool broker_machine_is_marked_used(const struct broker_machine *machine) {
    return managed_ledger_property(machine->topic->log, USED_PROPERTY).size > 0;
}

static void on_marked_as_used(struct managed_op *op, rt_err err) {
    struct broker_machine *self = rt_container_of(op, struct broker_machine, marking);
    (void)err;  // the next append or replay tries again
    self->is_marking = false;
    (void)operation_end(self);
}

void broker_machine_mark_used(struct broker_machine *machine) {
    if (!machine->has_origin || machine->is_marking || broker_machine_is_marked_used(machine))
        return;
    machine->is_marking = true;
    machine->operations++;
    managed_ledger_set_property(machine->topic->log, &machine->marking,
                                RT_BYTES_LITERAL(USED_PROPERTY), RT_BYTES_LITERAL("true"),
                                on_marked_as_used);
}

void broker_machine_on_log_grown(struct broker_machine *machine, uint64_t bytes) {
    uint64_t least = machine->machines->kind.compaction_bytes_min;
    broker_machine_mark_used(machine);
    machine->uncompacted_bytes += bytes;
    if (machine->uncompacted_bytes < (least ? least : COMPACTION_BYTES_MIN) ||
        machine->uncompacted_bytes < broker_compaction_stats(machine->topic).ledger_bytes)
        return;
    if (!broker_compaction_start(machine->topic)) machine->uncompacted_bytes = 0;
}

static struct broker_subscription *compaction_cursor(struct broker_topic *topic) {
    return broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR));
}

// Other readers go on without a compacted ledger that was deleted. A machine cannot, since its
// state would lack that ledger's keys.
static bool is_compacted_ledger_lost(struct broker_topic *topic) {
    const struct broker_subscription *cursor = compaction_cursor(topic);
    int64_t ledger;
    if (!cursor) return true;
    return managed_cursor_number(cursor->cursor, BROKER_COMPACTION_NUMBER, &ledger) &&
           ledger >= 0 && !broker_topic_compacted(topic);
}

// THE REPLAY

static void on_replay_entries_read(struct broker_topic_read *read);

static void replay_read_next(struct broker_machine *self, struct proto_ml_position after) {
    self->operations++;
    self->replay = (struct broker_topic_read){.range = {.start = BROKER_FETCH_AFTER,
                                                        .after = after,
                                                        .wait_ms = REPLAY_WAIT_MS,
                                                        .reads_compacted = true},
                                              .is_replay = true,
                                              .done = on_replay_entries_read};
    broker_topic_read_start(self->topic, &self->replay);
}

static void replay_begin(struct broker_machine *self) {
    const struct broker_machines *machines = self->machines;
    if (self->state) machines->kind.close(self->state);
    self->state = machines->kind.open(self, machines->context);
    assert(self->state);
    self->has_entries = self->has_origin = false;
    self->replayed_ledger = broker_compaction_stats(self->topic).ledger;
    replay_read_next(self, (struct proto_ml_position){-1, -1});
}

void broker_machine_serve(struct broker_machine *machine) {
    machine->phase = BROKER_MACHINE_SERVING;
    broker_deadline_stop(&machine->deadline);
    broker_machine_wake(machine);
    if (machine->machines->kind.start) machine->machines->kind.start(machine->state);
}

static void replay_check_and_serve(struct broker_machine *self) {
    if (is_compacted_ledger_lost(self->topic))
        return broker_machine_fail(self, "The compacted ledger of the topic is missing");
    if (!self->has_origin && (self->has_entries || broker_machine_is_marked_used(self)))
        return broker_machine_fail(self, "The topic has lost its first record, and perhaps others");
    broker_machine_on_log_grown(self, broker_stats_backlog_bytes(compaction_cursor(self->topic)));
    broker_machine_serve(self);
}

// A compacted entry has the position that it had in the log.
static bool entry_replay(struct broker_machine *self, const struct broker_fetched_entry *entry) {
    self->predates_recovery =
        broker_recovery_follows(broker_recovery_of(self->topic->topics), entry->position.ledger);
    bool is_applied = broker_machine_apply(self, rt_slice_bytes(entry->bytes));
    self->predates_recovery = false;
    return is_applied;
}

static void on_replay_entries_read(struct broker_topic_read *read) {
    struct broker_machine *self = rt_container_of(read, struct broker_machine, replay);
    struct broker_fetched fetched = read->fetched;
    bool goes_on = operation_end(self) && !read->refusal.why;
    if (read->refusal.why && read->refusal.reason == BROKER_REASON_STORAGE)
        broker_machine_fail(self, read->refusal.why);
    if (read->refusal.why) broker_machine_stop(self, read->refusal.reason, read->refusal.why);
    for (size_t i = 0; goes_on && i < fetched.count; i++)
        goes_on = entry_replay(self, &fetched.entries[i]);
    const struct proto_ml_position last = fetched.last;
    bool is_at_end = fetched.is_at_end;
    broker_fetched_fini(&fetched);
    if (!goes_on) return;
    // Restarts the replay after a compaction, which may have removed the deletion of a key that was
    // applied already.
    if (broker_compaction_stats(self->topic).ledger != self->replayed_ledger)
        return replay_begin(self);
    if (is_at_end) return replay_check_and_serve(self);
    replay_read_next(self, last);
}

// THE PRODUCER

static struct broker_machine *machine_of(struct broker_producer *producer) {
    return rt_container_of(producer, struct broker_machine, producer);
}

static void on_producer_ready(struct broker_producer *producer) {
    struct broker_machine *self = machine_of(producer);
    if (self->phase == BROKER_MACHINE_LOADING) replay_begin(self);
}

static void on_producer_queued(struct broker_producer *producer) {
    broker_machine_stop(machine_of(producer), BROKER_REASON_NOT_READY,
                        "Another producer has exclusive access to the topic");
}

static void on_producer_refused(struct broker_producer *producer,
                                const struct broker_refusal *refusal) {
    broker_machine_stop(machine_of(producer), refusal->reason, refusal->why);
}

static void on_producer_closed(struct broker_producer *producer) {
    broker_machine_stop(machine_of(producer), BROKER_REASON_NOT_READY, "The topic was closed");
}

static void on_producer_throttled(struct broker_producer *producer, uint64_t wait_ns) {
    (void)producer;  // the broker's own state is stored whatever rates its tenants have used up
    (void)wait_ns;
}

// LOADING

static void producer_attach(struct broker_machine *self) {
    static const struct broker_producer_events events = {.ready = on_producer_ready,
                                                         .queued = on_producer_queued,
                                                         .refused = on_producer_refused,
                                                         .closed = on_producer_closed,
                                                         .throttled = on_producer_throttled,
                                                         .asked = broker_producer_lives};
    self->producer = (struct broker_producer){.events = &events,
                                              .name = RT_BYTES_LITERAL("geminga.machine"),
                                              .party = {.address = "", .client = "state machine"},
                                              .access = BROKER_ACCESS_EXCLUSIVE_WITH_FENCING,
                                              .is_unnumbered = true};
    broker_topic_produce(self->topic, &self->producer);
}

static void log_open(struct broker_machine *self) {
    if (self->machines->kind.own_log) return broker_own_log_open(self);
    producer_attach(self);
}

static void on_cursor_opened(struct broker_wait *wait, rt_err err) {
    struct broker_machine *self = rt_container_of(wait, struct broker_machine, wait);
    if (!operation_end(self)) return;
    if (err) return broker_machine_stop(self, broker_reason_of(err), wait->why);
    log_open(self);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct broker_machine *self = rt_container_of(wait, struct broker_machine, wait);
    if (!operation_end(self)) return;
    if (err) return broker_machine_stop(self, broker_reason_of(err), wait->why);
    struct broker_topic *topic = self->topic = wait->topic;
    broker_topic_hold(topic);
    if (compaction_cursor(topic)) return log_open(self);
    // The cursor is created before the first epoch. So if there is an epoch, the cursor was
    // deleted, and records may have been trimmed.
    if (topic->admission.has_epoch)
        return broker_machine_fail(self, "The subscription __compaction of the topic was deleted");
    self->operations++;
    self->wait = (struct broker_wait){.done = on_cursor_opened};
    broker_topic_subscribe(topic, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR),
                           broker_ledger_list_first(managed_ledger_spans(topic->log)), &self->wait);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // it has no limit of time
    broker_machine_stop(rt_container_of(deadline, struct broker_machine, deadline),
                        BROKER_REASON_NO_METADATA, broker_no_metadata);
}

struct broker_machine *broker_machine_get(struct broker_machines *machines,
                                          const struct broker_name *partition,
                                          uint32_t partitions) {
    struct broker_service *service = machines->service;
    struct broker_machine *self = NULL;
    uint32_t number = (uint32_t)partition->partition;
    HASH_FIND(hh, machines->items, &number, sizeof(number), self);
    if (self) return self;
    self = RT_NEW(struct broker_machine);
    self->partition = number;
    self->partitions = partitions;
    self->machines = machines;
    machines->refs++;
    HASH_ADD(hh, machines->items, partition, sizeof(self->partition), self);
    rt_list_init(&self->waiting);
    rt_list_init(&self->running);
    rt_timer_init(&self->step, service->loop, wake_fire, "broker.machine");
    broker_deadline_start(&self->deadline, service, 0, on_deadline);
    self->operations = 1;
    self->wait = (struct broker_wait){.done = on_topic_loaded, .is_explicit = true};
    broker_topic_get(service->topics, partition, &self->wait, true);
    return self;
}
