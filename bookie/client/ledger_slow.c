// Replaces slow and silent bookies (slow.h) in the ensembles of ledgers that wait for them. Unlike
// the replacement of a failed bookie this is optional, so it is left out if it could do harm.
#include "bookie/client/ledger_internal.h"
#include "bookie/client/slow.h"

enum { CHANGES_PER_TICK = 200 };  // each is a write to the metadata

// The adds to a silent bookie would time out, and it would be replaced then, also by a recovery.
static bool holds_up(const struct ledger *ledger, struct rt_bytes bookie) {
    const struct bookies *bookies = ledger->client->options.bookies;
    const struct ledger_writer *writer = ledger->writer;
    if (!ledger->recovers && !ledger->closing && bookies_is_slow(bookies, bookie)) return true;
    return !writer->options.delays_changes && !rt_list_is_empty(&writer->pending) &&
           bookies_is_silent(bookies, bookie);
}

// The slot of such a bookie that has unanswered adds of this ledger, as a set. 0: none.
static uint64_t slow_slot(const struct ledger *ledger) {
    const struct ledger_writer *writer = ledger->writer;
    if (!writer || writer->err || writer->is_changing || writer->options.defers_sync) return 0;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++) {
        if (writer->slots[i].bytes && holds_up(ledger, rt_bytes_of(ledger->ensemble[i])))
            return ledger_slot_bit(i);
    }
    return 0;
}

// A bookie that was killed stays registered for a while, so a successor may fail at once. The slow
// bookie then gets its slot back, and the pause keeps that from being repeated with every tick.
static bool may_change(struct ledger *ledger, uint64_t slot) {
    enum { PAUSE_S = 30 };
    struct ledger_client *client = ledger->client;
    struct rt_bytes members[LEDGER_ENSEMBLE_MAX], chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why;
    uint64_t now = rt_loop_now(client->loop);
    if (ledger->changes && now - ledger->changes->started_ns < PAUSE_S * RT_NS_PER_S) return false;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++)
        members[i] = rt_bytes_of(ledger->ensemble[i]);
    return ledger_place(client, ledger->metadata, &ledger->shape, members, slot, chosen, &why) &&
           !bookies_is_last_resort(client->options.bookies, chosen[ledger_slot_lowest(slot)]);
}

void ledger_slow_bookies_replace(struct ledger_client *client) {
    unsigned changes = 0;
    bool has_silent = bookies_probe_silent(client->options.bookies);
    if (!has_silent && !bookies_any_is_slow(client->options.bookies)) return;
    // No add completes until the new ensemble is stored.
    if (!ledger_store_is_reachable(client->options.store)) return;
    rt_list_each (link, &client->ledgers) {
        struct ledger *ledger = rt_container_of(link, struct ledger, link);
        uint64_t slot = slow_slot(ledger);
        if (!slot || !may_change(ledger, slot)) continue;
        ledger_writer_replace(ledger->writer, slot);
        ledger_pump_later(ledger);
        if (++changes == CHANGES_PER_TICK) return;
    }
}
