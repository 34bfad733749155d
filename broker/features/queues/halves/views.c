// What operators see of a staging topic. The table has only hashes, so a list reads the ids from
// the log.
#include "broker/features/queues/halves/staging.h"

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
    return view_of(self->feature.topic, half_items_find(&self->table.items, half_key_of(id)));
}

static const char *route_error_text(const struct half_route *route) {
    return route->mover && route->count ? queue_mover_stall_reason(route->mover) : "";
}

struct broker_halves_summary broker_halves_summary(const struct broker_halves *self) {
    const char *trouble = route_error_text(&self->commits);
    return (struct broker_halves_summary){
        .open = self->table.counts[HALF_OPEN],
        .parked = self->table.counts[HALF_PARKED],
        .moving = self->table.counts[HALF_MOVING],
        .outcomes = half_items_line_length(&self->table.items, HALF_LINE_OUTCOMES),
        .letters = self->waiting_letters.count + self->letters.count,
        .checkers = staging_checker_count(self),
        .trouble = trouble[0] ? trouble : route_error_text(&self->letters)};
}

// LISTING

static struct broker_halves_listing *listing_of(struct managed_scan *scan) {
    return rt_container_of(scan, struct broker_halves_listing, scan);
}

static void entry_list(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_halves_listing *listing = listing_of(scan);
    const struct broker_halves *self = listing->halves;
    struct broker_entry_facts facts;
    struct half_message message = {0};
    if (listing->count == listing->count_max) return managed_scan_stop(scan);
    listing->after = entry->position;
    if (broker_acks_has(managed_cursor_acks(self->cursor), entry->ordinal)) return;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return;
    half_message_read(&facts, &message);
    if (message.fault || message.request != HALF_PREPARE) return;
    const struct half_item *item = half_items_find(&self->table.items, half_key_of(message.id));
    if (!item || item->message != entry->ordinal) return;
    const struct broker_half_view view = view_of(self->feature.topic, item);
    listing->count++;
    listing->found(listing, message.id, &view);
}

static unsigned next_read_prepare(struct managed_scan *scan) {
    struct broker_halves_listing *listing = listing_of(scan);
    const struct broker_halves *self = listing->halves;
    scan->next = broker_acks_next_open(managed_cursor_acks(self->cursor), scan->next);
    const bool goes_on = half_table_unfinished_count(&self->table) &&
                         listing->count < listing->count_max && listing->reads++ < READS_MAX;
    return goes_on ? READ_COUNT : 0;
}

static bool is_canceled(struct managed_scan *scan) {
    return !listing_of(scan)->halves->is_serving;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct broker_halves_listing *listing = listing_of(scan);
    const struct broker_halves *self = listing->halves;
    if (err) return listing->done(listing, self->is_serving ? err : RT_EAGAIN);
    listing->is_complete =
        !half_table_unfinished_count(&self->table) ||
        broker_acks_next_open(managed_cursor_acks(self->cursor), scan->next) >
            broker_ledger_list_last(managed_ledger_spans(self->feature.topic->log));
    listing->done(listing, RT_OK);
}

void broker_halves_list(struct broker_halves *self, struct broker_halves_listing *listing) {
    static const struct managed_scan_calls calls = {.on_entry = entry_list,
                                                    .is_canceled = is_canceled,
                                                    .on_done = on_scanned,
                                                    .before_read = next_read_prepare,
                                                    .size_max = READ_BYTES};
    struct managed_ledger *log = self->feature.topic->log;
    const uint64_t passed = broker_ordinal_upto(managed_ledger_spans(log), listing->after);
    listing->halves = self;
    listing->count = listing->reads = 0;
    managed_scan_start(&listing->scan, log, passed + 1, MANAGED_SCAN_END, &calls);
}
