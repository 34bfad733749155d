// Each entry is a Pulsar message whose sequence id is the entry's number. Nothing else writes to
// the topic, so numbers and ordinals differ by a constant. The constant is taken from the last
// entry, and each read checks it.
#include "broker/service/machines/own_log.h"

#include <assert.h>

#include "broker/cluster/placement/work.h"
#include "broker/features/recovery/recovery.h"
#include "broker/service/machines/internal.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/managed_stats.h"
#include "client/batching.h"

#define PRODUCER RT_BYTES_LITERAL("geminga.machine")

struct append {
    struct managed_add add;
    struct broker_machine *machine;
    struct rt_list link;
    struct rt_slice entry;
    uint64_t number, began_ns;
};

struct reading {
    struct managed_scan scan;
    struct broker_machine *machine;
    broker_own_log_read_fn *done;
    void *context;
    uint64_t first;
    size_t count, found;
    struct rt_slice *slices;
    struct rt_bytes entries[];
};

static const struct broker_ledger_list *ledgers_of(const struct broker_machine *machine) {
    return managed_ledger_spans(machine->topic->log);
}

// An entry that was trimmed before the topic was loaded has the ordinal 0.
static uint64_t ordinal_of(const struct broker_machine *machine, uint64_t number) {
    return number > machine->own.base ? number - machine->own.base : 0;
}

uint64_t broker_own_log_owned_ns(const struct broker_machine *machine) {
    return machine->own.owned_ns;
}

uint64_t broker_own_log_first(const struct broker_machine *machine) {
    return machine->own.base + broker_ledger_list_first(ledgers_of(machine)) + 1;
}

uint64_t broker_own_log_last(const struct broker_machine *machine) {
    return machine->own.base + broker_ledger_list_last(ledgers_of(machine));
}

bool broker_own_log_find_recovery_point(const struct broker_machine *machine, uint64_t *last) {
    const struct broker_recovery recovery = broker_recovery_of(machine->topic->topics);
    const struct proto_ml_position cut = {recovery.first_ledger, -1};
    if (recovery.time_ms) *last = machine->own.base + broker_ordinal_upto(ledgers_of(machine), cut);
    return recovery.time_ms != 0;
}

static bool is_running(const struct broker_machine *machine) {
    return machine->phase != BROKER_MACHINE_STOPPING;
}

// Returns whether the machine goes on.
static bool operation_end(struct broker_machine *machine) {
    machine->operations--;
    if (!is_running(machine)) broker_machine_wake(machine);
    return is_running(machine);
}

// Returns the number of the entry, or 0 if no machine has written it.
static uint64_t entry_decode(struct rt_slice stored, struct rt_bytes *body) {
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(stored), &facts)) return 0;
    *body = facts.parts.payload;
    return rt_bytes_equal(facts.producer, PRODUCER) ? facts.sequence : 0;
}

// APPENDING

static void append_free(struct append *append) {
    rt_slice_drop(&append->entry);
    rt_free(append);
}

static void appends_send(struct broker_machine *machine);

static void on_entry_added(struct managed_add *add, rt_err err) {
    struct append *append = rt_container_of(add, struct append, add);
    struct broker_machine *machine = append->machine;
    const struct broker_stored stored = {.messages = 1, .bytes = append->entry.size};
    uint64_t number = append->number, began_ns = append->began_ns;
    if (err) broker_machine_stop(machine, BROKER_REASON_NOT_READY, "An entry could not be stored");
    if (!err && add->ordinal != ordinal_of(machine, number))
        broker_machine_fail(machine, "Another writer has added an entry to the log");
    append_free(append);
    if (!operation_end(machine)) return;
    machine->own.owned_ns = began_ns;
    broker_stats_published(machine->topic, &machine->producer, &stored);
    broker_stats_written(machine->topic, stored.bytes, began_ns);
    if (!machine->has_origin) {
        machine->has_origin = true;
        broker_machine_mark_used(machine);
    }
    appends_send(machine);
    if (is_running(machine)) machine->machines->kind.own_log->stored(machine->state, number);
}

static void appends_send(struct broker_machine *machine) {
    while (!rt_list_is_empty(&machine->own.unsent)) {
        struct append *append = rt_container_of(machine->own.unsent.next, struct append, link);
        rt_err err =
            managed_ledger_append(machine->topic->log, &append->add, append->entry, on_entry_added);
        if (err == RT_EBUSY) return;  // a pending append goes on when it completes
        if (err)
            return broker_machine_stop(machine, BROKER_REASON_NOT_READY,
                                       "The topic takes no more entries");
        rt_list_remove(&append->link);
        machine->operations++;
    }
}

void broker_own_log_append(struct broker_machine *machine, struct rt_bytes entry) {
    if (!is_running(machine)) return;
    struct broker_topic *topic = machine->topic;
    struct append *append = RT_NEW(struct append);
    if (!machine->sequence) machine->sequence = broker_own_log_last(machine);
    const struct proto_pulsar_metadata metadata = {.producer_name = PRODUCER,
                                                   .sequence_id = ++machine->sequence,
                                                   .publish_time =
                                                       broker_stats_now_ms(topic->topics)};
    append->machine = machine;
    append->number = machine->sequence;
    append->began_ns = rt_loop_now(topic->loop);
    append->entry = client_entry_make(rt_loop_slabs(topic->loop), &metadata, entry);
    rt_list_push_back(&machine->own.unsent, &append->link);
    appends_send(machine);
}

// READING

static void on_entry_scanned(struct managed_scan *scan, const struct managed_entry *entry) {
    struct reading *self = rt_container_of(scan, struct reading, scan);
    assert(self->found < self->count);
    if (entry_decode(entry->payload, &self->entries[self->found]) != self->first + self->found)
        return managed_scan_fail(scan, RT_ECORRUPT);
    self->slices[self->found++] = rt_slice_hold(entry->payload);
}

static bool is_stopped(struct managed_scan *scan) {
    return !is_running(rt_container_of(scan, struct reading, scan)->machine);
}

static void on_scan_done(struct managed_scan *scan, rt_err err) {
    struct reading *self = rt_container_of(scan, struct reading, scan);
    if (operation_end(self->machine))
        self->done(self->context, self->entries, err ? 0 : self->count, err);
    for (size_t i = 0; i < self->found; i++) rt_slice_drop(&self->slices[i]);
    rt_free(self->slices);
    rt_free(self);
}

static const struct managed_scan_calls scan_calls = {.on_entry = on_entry_scanned,
                                                     .on_gap = managed_gap_refuse,
                                                     .is_canceled = is_stopped,
                                                     .on_done = on_scan_done};

void broker_own_log_read(struct broker_machine *machine, uint64_t first, size_t count,
                         broker_own_log_read_fn *done, void *context) {
    assert(count);
    if (!is_running(machine)) return;
    struct reading *self = rt_alloc_zero(1, sizeof(*self) + count * sizeof(self->entries[0]));
    self->machine = machine;
    self->done = done;
    self->context = context;
    self->first = first;
    self->count = count;
    self->slices = rt_alloc_zero(count, sizeof(*self->slices));
    machine->operations++;
    const uint64_t ordinal = ordinal_of(machine, first);
    managed_scan_start(&self->scan, machine->topic->log, ordinal, ordinal + count - 1, &scan_calls);
}

// TRIMMING

struct broker_own_log_extent broker_own_log_extent(const struct broker_machine *machine,
                                                   uint64_t number) {
    const struct broker_ledger_list *ledgers = ledgers_of(machine);
    struct broker_own_log_extent extent = {0};
    uint64_t before = 0;
    while (extent.ledgers < ledgers->count) {
        before = broker_ledger_list_at(ledgers, ledgers->count - ++extent.ledgers)->before;
        if (before < ordinal_of(machine, number)) break;
    }
    extent.bytes = managed_ledger_bytes_behind(machine->topic->log, before);
    return extent;
}

void broker_own_log_roll(struct broker_machine *machine) {
    if (is_running(machine)) managed_ledger_roll(machine->topic->log);
}

// The cursor is left before the start of the log, since moving it would create a cursor ledger.
static void on_log_trimmed(struct managed_op *op, rt_err err) {
    struct broker_machine *machine = rt_container_of(op, struct broker_machine, own.trimming);
    machine->own.is_trimming = false;
    (void)err;  // the next call tries again
    (void)operation_end(machine);
}

void broker_own_log_trim(struct broker_machine *machine, uint64_t number) {
    assert(number <= broker_own_log_last(machine));
    if (!is_running(machine) || machine->own.is_trimming ||
        broker_own_log_extent(machine, number).ledgers == ledgers_of(machine)->count)
        return;
    machine->own.is_trimming = true;
    machine->operations++;
    managed_ledger_truncate(machine->topic->log, &machine->own.trimming,
                            ordinal_of(machine, number - 1), on_log_trimmed);
}

// OPENING AND CLOSING

void broker_own_log_serve(struct broker_machine *machine) {
    if (is_running(machine)) broker_machine_serve(machine);
}

void broker_own_log_fail(struct broker_machine *machine, const char *why) {
    broker_machine_fail(machine, why);
}

static void replay_begin(struct broker_machine *machine) {
    const struct broker_machines *machines = machine->machines;
    machine->state = machines->kind.open(machine, machines->context);
    assert(machine->state);
    machines->kind.own_log->replay(machine->state);
}

static void on_last_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct broker_machine *machine = rt_container_of(lookup, struct broker_machine, own.last_entry);
    struct rt_bytes body;
    uint64_t number = answer->entry ? entry_decode(answer->entry->payload, &body) : 0;
    if (!operation_end(machine)) return;
    if (!answer->entry)
        return broker_machine_fail(machine, "The last entry of the log cannot be read");
    if (number < answer->ordinal)
        return broker_machine_fail(machine, "Another writer has added an entry to the log");
    machine->own.base = number - answer->ordinal;
    replay_begin(machine);
}

static void on_topic_changed(struct broker_watcher *watcher) {
    struct broker_machine *machine = rt_container_of(watcher, struct broker_machine, own.watcher);
    if (machine->topic->state != BROKER_TOPIC_READY)
        broker_machine_stop(machine, BROKER_REASON_NOT_READY, "The topic was closed");
}

void broker_own_log_open(struct broker_machine *machine) {
    uint64_t last = broker_ledger_list_last(ledgers_of(machine));
    rt_list_init(&machine->own.unsent);
    machine->own.watcher.changed = on_topic_changed;
    broker_watcher_add(machine->topic, &machine->own.watcher);
    if (!last && broker_machine_is_marked_used(machine))
        return broker_machine_fail(machine, "The topic has lost all its entries");
    if (!last) return replay_begin(machine);
    machine->operations++;
    managed_lookup_start(&machine->own.last_entry, machine->topic->log, last, on_last_read);
}

void broker_own_log_close(struct broker_machine *machine) {
    if (!machine->own.watcher.changed) return;
    broker_watcher_remove(&machine->own.watcher);
    for (struct rt_list *node; (node = rt_list_pop_front(&machine->own.unsent));)
        append_free(rt_container_of(node, struct append, link));
}

void broker_own_log_count_message(struct broker_machine *machine, size_t bytes) {
    broker_machine_count_work(machine, broker_load_work(1, (double)bytes));
}
