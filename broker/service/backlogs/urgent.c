// Urgent messages overtake others in two of three turns. The subscription still delivers in the
// order of the log, so an urgent entry is read separately, ahead of it, and is skipped when the
// subscription delivers it.
#include "broker/service/backlogs/state.h"
#include "broker/topic/entry_properties.h"

enum { TURNS = 3, READS_MAX = 64, READ_BYTES_MAX = 2 << 20 };

struct urgent_entry {
    struct rt_list link;
    struct broker_backlog *backlog;
    uint64_t ordinal;
    struct proto_pulsar_entry parts;
    struct broker_backlog_message message;
};

static bool has_property(const struct proto_pulsar_entry *parts, const char *key) {
    struct rt_bytes value;
    return broker_property_find(broker_entry_properties(parts), rt_bytes_of(key), &value);
}

// THE SET

void backlog_urgent_add(struct broker_backlog *self, uint64_t ordinal) {
    (void)broker_ordinal_set_add(&self->urgent.ordinals, ordinal);
}

void backlog_urgent_add_if_marked(struct broker_backlog *self, uint64_t ordinal,
                                  const struct broker_entry_facts *facts) {
    if (backlog_entry_is_plain(facts) &&
        has_property(&facts->parts, BROKER_BACKLOG_URGENT_PROPERTY))
        backlog_urgent_add(self, ordinal);
}

// Returns the next urgent entry that is ready, or 0.
static uint64_t next_ready_urgent_ordinal(struct broker_backlog *self, uint64_t from) {
    struct broker_ordinal_set *set = &self->urgent.ordinals;
    while ((from = broker_ordinal_set_next(set, from)) &&
           !backlog_is_ready(self, (struct backlog_key){.ordinal = from}))
        (void)broker_ordinal_set_remove(set, from);
    return from;
}

// READING

static void entry_free(struct urgent_entry *entry) {
    rt_list_remove(&entry->link);
    rt_slice_drop(&entry->message.entry);
    rt_free(entry);
}

void backlog_urgent_release(struct broker_backlog *self) {
    rt_list_each_safe (node, &self->urgent.entries)
        entry_free(rt_container_of(node, struct urgent_entry, link));
}

// An entry that cannot be read now loses its urgency, and comes in the order of the log.
static void on_urgent_entry_read(void *context, const struct managed_read *read, rt_err err) {
    struct urgent_entry *entry = context;
    struct broker_backlog *self = entry->backlog;
    struct broker_entry_facts facts;
    if (--self->urgent.reads == 0) backlog_mark_changed(self);
    if (err || !read->count || read->entries->ordinal != entry->ordinal ||
        broker_entry_facts(rt_slice_bytes(read->entries->payload), &facts)) {
        (void)broker_ordinal_set_remove(&self->urgent.ordinals, entry->ordinal);
        return rt_free(entry);
    }
    entry->parts = facts.parts;
    entry->message = (struct broker_backlog_message){
        .id.position = read->entries->position,
        .entry = rt_slice_hold(read->entries->payload),
        .parts = &entry->parts,
        .failures = backlog_failures_of(self, (struct backlog_key){.ordinal = entry->ordinal}),
        .was_delivered = entry->ordinal <= self->checkpoint.delivered ||
                         has_property(&facts.parts, BACKLOG_COPY_PROPERTY)};
    if (entry->message.entry.size > self->urgent.largest)
        self->urgent.largest = entry->message.entry.size;
    rt_list_push_back(&self->urgent.entries, &entry->link);
}

// Starts as many reads as fit in READ_BYTES_MAX, estimated from the largest entry of the previous
// round.
static void entries_read(struct broker_backlog *self, uint64_t ordinal) {
    struct backlog_urgent *urgent = &self->urgent;
    size_t count = urgent->largest ? READ_BYTES_MAX / urgent->largest + 1 : 1;
    urgent->largest = 0;
    backlog_urgent_release(self);
    for (; ordinal && urgent->reads < count && urgent->reads < READS_MAX;
         ordinal = next_ready_urgent_ordinal(self, ordinal + 1)) {
        struct urgent_entry *entry = RT_NEW(struct urgent_entry);
        entry->backlog = self;
        entry->ordinal = ordinal;
        urgent->reads++;
        backlog_read(self, ordinal, ordinal, on_urgent_entry_read, entry);
    }
}

// TAKING

// Nothing overtakes while the subscription has another consumer, which could get the same entry.
bool backlog_urgent_overtakes(struct broker_backlog *self, uint64_t oldest) {
    struct backlog_urgent *urgent = &self->urgent;
    uint64_t ordinal = next_ready_urgent_ordinal(self, 1);
    if (ordinal <= oldest || urgent->turn % TURNS == TURNS - 1 ||
        self->subscription->consumer_count > 1)
        return false;
    rt_list_each (node, &urgent->entries) {
        struct urgent_entry *entry = rt_container_of(node, struct urgent_entry, link);
        if (entry->ordinal != ordinal) continue;
        urgent->head = &entry->message;
        return true;
    }
    if (!urgent->reads) entries_read(self, ordinal);
    return true;
}

void backlog_urgent_take(struct broker_backlog *self) {
    struct urgent_entry *entry = rt_container_of(self->urgent.head, struct urgent_entry, message);
    (void)backlog_taken_add(&self->taken, (struct backlog_key){.ordinal = entry->ordinal});
    backlog_counter_take(&self->counter, entry->ordinal, entry->parts.payload.size);
    broker_stats_fetched(self->topic, &(struct broker_stored){entry->parts.payload.size, 1, false});
    self->urgent.head = NULL;
    entry_free(entry);
}
