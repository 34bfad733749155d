// What operators see of a staging topic. The table has only hashes, so a list reads the ids from
// the log.
#include "broker/parts/queues/halves/staging.h"

// READS_MAX bounds the work for one page, since remembered outcomes lie between the messages.
enum { READ_COUNT = 200, READ_BYTES = 4 << 20, READS_MAX = 500 };

const char *broker_half_state_name(enum half_state state) {
    static const char *const names[HALF_STATES] = {[HALF_UNKNOWN] = "unknown",
                                                   [HALF_OPEN] = "open",
                                                   [HALF_PARKED] = "parked",
                                                   [HALF_MOVING] = "committed",
                                                   [HALF_EARLY_COMMIT] = "committedEarly",
                                                   [HALF_COMMITTED] = "delivered",
                                                   [HALF_ROLLED_BACK] = "rolledBack"};
    return names[state];
}

static struct broker_half_view view_of(const struct broker_topic *topic,
                                       const struct half_item *item) {
    struct broker_half_view view = {.position = {-1, -1}};
    if (!item) return view;
    view.state = (enum half_state)item->state;
    view.prepared_ms = item->prepared_s * UINT64_C(1000);
    view.checks = item->checks;
    if (item->line == HALF_LINE_CHECKS) view.next_check_ms = item->rank;
    if (item->message)
        view.position = broker_position_of(managed_ledger_spans(topic->log), item->message);
    return view;
}

struct broker_half_view broker_halves_view(const struct broker_halves *self, struct rt_bytes id) {
    return view_of(self->part.topic, half_items_find(&self->table.items, half_key_of(id)));
}

static const char *trouble_of(const struct half_route *route) {
    return route->mover && route->count ? queue_mover_trouble(route->mover) : "";
}

struct broker_halves_summary broker_halves_summary(const struct broker_halves *self) {
    const char *trouble = trouble_of(&self->commits);
    return (struct broker_halves_summary){
        .open = self->table.counts[HALF_OPEN],
        .parked = self->table.counts[HALF_PARKED],
        .moving = self->table.counts[HALF_MOVING],
        .outcomes = half_items_line_length(&self->table.items, HALF_LINE_OUTCOMES),
        .letters = self->waiting_letters.count + self->letters.count,
        .checkers = staging_checkers(self),
        .trouble = trouble[0] ? trouble : trouble_of(&self->letters)};
}

// LISTING

static void entry_list(struct broker_halves_listing *listing, const struct managed_entry *entry) {
    const struct broker_halves *self = listing->halves;
    struct broker_entry_facts facts;
    struct half_message message = {0};
    listing->after = entry->position;
    listing->next = entry->ordinal + 1;
    if (broker_acks_has(managed_cursor_acks(self->cursor), entry->ordinal)) return;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return;
    half_message_read(&facts, &message);
    if (message.fault || message.request != HALF_PREPARE) return;
    const struct half_item *item = half_items_find(&self->table.items, half_key_of(message.id));
    if (!item || item->message != entry->ordinal) return;
    const struct broker_half_view view = view_of(self->part.topic, item);
    listing->count++;
    listing->found(listing, message.id, &view);
}

static void on_read(struct managed_read *read, rt_err err);

static void list_run(struct rt_task *task) {
    struct broker_halves_listing *listing =
        rt_container_of(task, struct broker_halves_listing, task);
    const struct broker_halves *self = listing->halves;
    if (!self->is_serving) return listing->done(listing, RT_EAGAIN);
    struct managed_ledger *log = self->part.topic->log;
    listing->next = broker_acks_next_open(managed_cursor_acks(self->cursor), listing->next);
    listing->is_complete = !half_table_unfinished(&self->table) ||
                           listing->next > broker_ledger_list_last(managed_ledger_spans(log));
    if (listing->is_complete || listing->count == listing->count_max ||
        listing->reads++ == READS_MAX)
        return listing->done(listing, RT_OK);
    listing->read = (struct managed_read){
        .first = listing->next, .count_max = READ_COUNT, .size_max = READ_BYTES};
    managed_ledger_read(log, &listing->read, on_read);
}

static void on_read(struct managed_read *read, rt_err err) {
    struct broker_halves_listing *listing =
        rt_container_of(read, struct broker_halves_listing, read);
    uint64_t gone = err == RT_ENOTFOUND ? read->gone : 0;
    if (!listing->halves->is_serving) err = RT_EAGAIN;
    for (unsigned i = 0; i < read->count && !err && listing->count < listing->count_max; i++)
        entry_list(listing, &read->entries[i]);
    managed_read_fini(read);
    if (err && gone < listing->next) return listing->done(listing, err);
    if (gone) listing->next = gone + 1;
    list_run(&listing->task);
}

void broker_halves_list(struct broker_halves *self, struct broker_halves_listing *listing) {
    const struct broker_topic *topic = self->part.topic;
    listing->halves = self;
    listing->count = listing->reads = 0;
    listing->next = broker_ordinal_upto(managed_ledger_spans(topic->log), listing->after) + 1;
    rt_task_init(&listing->task, list_run, "broker.halves_list");
    rt_defer(topic->loop, &listing->task);
}
