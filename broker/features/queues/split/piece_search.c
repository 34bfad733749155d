#include "broker/features/queues/split/piece_search.h"

// SCAN_MAX can be small: other producers' entries lie between the pieces only if a feature has
// delayed the pieces.
enum { SCAN_MAX = 2 * BROKER_PIECES_MAX };

static void search_finish(struct broker_piece_search *search, enum broker_piece_result result,
                          rt_err err) {
    struct broker_topic *topic = search->topic;
    search->result = result;
    search->done(search, err);
    broker_topic_drop(topic);
}

static struct broker_piece_mark mark_of(const struct managed_entry *entry) {
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry->payload), &parts))
        return (struct broker_piece_mark){0};
    return broker_piece_mark_find(parts.metadata);
}

// Stops at the wanted piece, or at a later piece of the batch.
static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_piece_search *search = rt_container_of(scan, struct broker_piece_search, scan);
    if (search->topic->state != BROKER_TOPIC_READY) return managed_scan_fail(scan, RT_ECLOSED);
    const struct broker_piece_mark mark = mark_of(entry);
    if (entry->ordinal == search->ordinal) search->named = mark;
    if (!mark.count || mark.batch != search->named.batch || mark.index < search->index) return;
    if (mark.index == search->index) search->found = entry->ordinal;
    managed_scan_stop(scan);
}

static void on_scanned(struct managed_scan *scan, rt_err err);

static void range_scan(struct broker_piece_search *search, uint64_t first, uint64_t last) {
    static const struct managed_scan_calls calls = {
        .on_entry = on_entry, .on_gap = managed_gap_refuse, .on_done = on_scanned};
    managed_scan_start(&search->scan, search->topic->log, first, last, &calls);
}

// After the given entry, the first guess is that the pieces are consecutive.
static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct broker_piece_search *search = rt_container_of(scan, struct broker_piece_search, scan);
    if (err || !search->named.count) return search_finish(search, BROKER_PIECE_UNSPLIT, err);
    if (search->found) {
        search->ordinal = search->found;
        return search_finish(search, BROKER_PIECE_FOUND, RT_OK);
    }
    if (search->is_scanning || search->index >= search->named.count ||
        search->index < search->named.index)
        return search_finish(search, BROKER_PIECE_ABSENT, RT_OK);
    const uint64_t last = broker_ledger_list_last(managed_ledger_spans(search->topic->log));
    const uint64_t guess = search->ordinal + search->index - search->named.index;
    const uint64_t farthest = search->ordinal + SCAN_MAX;
    search->is_scanning = search->has_guessed || guess > last;
    search->has_guessed = true;
    if (!search->is_scanning) return range_scan(search, guess, guess);
    range_scan(search, search->ordinal + 1, farthest < last ? farthest : last);
}

void broker_piece_search(struct broker_topic *topic, struct broker_piece_search *search,
                         uint64_t ordinal, uint32_t index, broker_piece_search_fn *done) {
    *search = (struct broker_piece_search){
        .ordinal = ordinal, .topic = topic, .index = index, .done = done};
    broker_topic_hold(topic);
    range_scan(search, ordinal, ordinal);
}
