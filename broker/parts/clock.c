#include "broker/parts/clock.h"

#include "broker/forms/version.h"
#include "broker/parts/parts.h"
#include "broker/topic/entry.h"
#include "runtime/machine.h"

enum {
    // Producers wait this long for the last entry. Without it the wall clock serves.
    PATIENCE_MS = 500,
    MARKERS_MAX = 16,  // without a time, which the search passes
};

enum state { STATE_UNSET, STATE_READING, STATE_RUNNING };

struct clock {
    struct broker_part part;
    enum state state;
    uint64_t time_us, at_ns;  // it had this time at this time of the loop
    uint64_t label_us;        // of the last entry
    uint64_t last_copy;
    bool trims_when_set;
    struct rt_timer patience;
};

struct search {
    struct managed_read read;
    struct clock *clock;
    unsigned markers;
};

static struct clock *clock_of(const struct broker_part *part) {
    return rt_container_of(part, struct clock, part);
}

static uint64_t wall_us(const struct clock *self) {
    return rt_machine_wall_ns(rt_loop_machine(self->part.topic->loop)) / RT_NS_PER_US;
}

// Returns its time.
static uint64_t clock_raise(struct clock *self, uint64_t least_us) {
    uint64_t passed_us = (rt_loop_now(self->part.topic->loop) - self->at_ns) / RT_NS_PER_US;
    self->at_ns += passed_us * RT_NS_PER_US;
    self->time_us += passed_us;
    if (self->time_us < least_us) self->time_us = least_us;
    return self->time_us;
}

// THE LAST ENTRY

static void clock_run(struct rt_timer *patience) {
    struct clock *self = rt_container_of(patience, struct clock, patience);
    rt_timer_cancel(patience);
    if (self->state != STATE_READING) return;
    self->state = STATE_RUNNING;
    broker_topic_resume(self->part.topic);
    if (self->trims_when_set) broker_topic_trim(self->part.topic);
}

static void on_read(struct managed_read *read, rt_err err);

static bool entry_read(struct search *search, uint64_t ordinal) {
    struct broker_topic *topic = search->clock->part.topic;
    if (ordinal <= broker_ledger_list_first(managed_ledger_spans(topic->log))) return false;
    search->read = (struct managed_read){.first = ordinal, .count_max = 1};
    managed_ledger_read(topic->log, &search->read, on_read);
    return true;
}

static void on_read(struct managed_read *read, rt_err err) {
    struct search *search = rt_container_of(read, struct search, read);
    struct clock *self = search->clock;
    struct broker_entry_facts facts;
    bool is_read = !err && !broker_entry_facts(rt_slice_bytes(read->entries[0].payload), &facts);
    uint64_t time_us = is_read ? broker_clock_label_read(&facts.parts) : 0,
             before = read->first - 1;
    bool goes_on = is_read && !time_us && facts.is_marker && ++search->markers < MARKERS_MAX;
    managed_read_fini(read);
    if (goes_on && self->state == STATE_READING && entry_read(search, before)) return;
    rt_free(search);
    (void)clock_raise(self, time_us + 1);
    if (time_us > self->label_us) self->label_us = time_us;
    clock_run(&self->patience);
    broker_topic_drop(self->part.topic);
}

static void clock_set(struct clock *self) {
    struct broker_topic *topic = self->part.topic;
    struct search *search = RT_NEW(struct search);
    search->clock = self;
    self->state = STATE_RUNNING;
    if (!entry_read(search, broker_ledger_list_last(managed_ledger_spans(topic->log))))
        return rt_free(search);
    self->state = STATE_READING;
    broker_topic_hold(topic);
    rt_timer_after(&self->patience, PATIENCE_MS * RT_NS_PER_MS);
}

// PUBLISHING

static enum broker_turn clock_publish(struct broker_part *part, struct broker_publish *publish,
                                      struct rt_bytes entry) {
    struct clock *self = clock_of(part);
    (void)entry;
    if (self->state == STATE_UNSET) clock_set(self);
    bool waits = self->state == STATE_READING && publish->producer->state == BROKER_PRODUCER_IN;
    return waits ? BROKER_TURN_WAITS : BROKER_TURN_GOES_ON;
}

static void clock_labels(struct broker_part *part, struct broker_publish *publish,
                         struct rt_writer *fields) {
    struct clock *self = clock_of(part);
    const struct broker_entry_facts *facts = publish->facts;
    if (self->state != STATE_RUNNING) return;
    if (facts->is_replicated)
        (void)clock_raise(self, broker_original_read(facts->parts.metadata).time_us + 1);
    self->label_us = clock_raise(self, wall_us(self));
    broker_clock_label_write(self->label_us, fields);
}

static void clock_stored(struct broker_part *part, struct broker_publish *publish, rt_err err) {
    if (!err && publish->producer->is_replicator) clock_of(part)->last_copy = publish->add.ordinal;
}

uint64_t broker_clock_last_copy(const struct broker_topic *topic) {
    const struct broker_part *part = broker_part_of(topic, &broker_part_clock);
    return part ? clock_of(part)->last_copy
                : broker_ledger_list_last(managed_ledger_spans(topic->log));
}

// THE TOPIC'S LIFE

static void clock_add(struct broker_topic *topic) {
    if (!topic->log || managed_ledger_is_shadow(topic->log) ||
        broker_part_of(topic, &broker_part_clock))
        return;
    struct clock *self = RT_NEW(struct clock);
    self->last_copy = broker_clock_last_copy(topic);
    self->at_ns = rt_loop_now(topic->loop);
    rt_timer_init(&self->patience, topic->loop, clock_run, "broker.clock");
    broker_part_add(topic, &self->part, &broker_part_clock);
}

static void clock_configure(struct broker_topic *topic) {
    if (topic->settings.replicates) clock_add(topic);
}

// A topic may get copies without sending any.
static void clock_arrives(struct broker_topic *topic, const struct broker_producer *producer) {
    if (producer->is_replicator) clock_add(topic);
}

// The last entry stays until the wall clock has passed its time.
static bool clock_trims(struct broker_part *part, uint64_t *consumed) {
    struct clock *self = clock_of(part);
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(part->topic->log));
    if (!last || *consumed < last) return true;
    if (self->state == STATE_UNSET) clock_set(self);
    self->trims_when_set = self->state == STATE_READING;
    if (self->trims_when_set || self->label_us > wall_us(self)) *consumed = last - 1;
    return true;
}

static void clock_close(struct broker_part *part, bool deletes) {
    (void)deletes;
    rt_timer_cancel(&clock_of(part)->patience);
    clock_of(part)->state = STATE_RUNNING;
}

static void clock_end(struct broker_part *part) {
    rt_free(clock_of(part));
}

const struct broker_part_kind broker_part_clock = {
    .name = "clock",
    .configure = clock_configure,
    .arrives = clock_arrives,
    .close = clock_close,
    .end = clock_end,
    .trims = clock_trims,
    .publish = clock_publish,
    .labels = clock_labels,
    .stored = clock_stored,
};
