// Ensemble changes: replaces failed, slow and silent bookies while adds go on.
#include <string.h>

#include "bookie/client/ledger_internal.h"
#include "bookie/client/slow.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// Bookies that were killed stay registered for a while. If no others are left, each successor fails
// at once, too, and without pauses every ledger would write its metadata hundreds of times a
// second.
enum { CHANGES_WITHOUT_PAUSE = 10 };

static void new_ensemble_get(const struct ledger *ledger, struct rt_bytes *ids) {
    char *const *successors = ledger->changes->successors;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++)
        ids[i] = rt_bytes_of(successors[i] ? successors[i] : ledger->ensemble[i]);
}

// A recovery works on the ensemble that it found when it set the state to IN_RECOVERY, so the
// writer may not change it afterwards.
static rt_err change_apply(struct ledger_update *update) {
    struct ledger *ledger = update->ledger;
    struct rt_bytes ids[LEDGER_ENSEMBLE_MAX];
    if (update->next.state != PROTO_LEDGER_OPEN ||
        ledger_copy_token(&update->next) != ledger->copy_token)
        return RT_ELOCKED;
    new_ensemble_get(ledger, ids);
    ledger_metadata_put(&update->next, &update->arena, ledger->changes->change.first_entry, ids);
    return RT_OK;
}

void ledger_change_finish(struct ledger *ledger, rt_err err) {
    if (err) {
        rt_log_warn("ledger", "ensemble not changed ledger=%lld err=%s", (long long)ledger->id,
                    rt_err_name(err));
        ledger_writer_stop(ledger->writer, err);
    }
    uint64_t replaced = 0;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++) {
        if (!ledger->changes->successors[i]) continue;
        if (!err) {
            rt_log_info("ledger", "bookie replaced ledger=%lld entry=%lld old=%s new=%s",
                        (long long)ledger->id, (long long)ledger->changes->change.first_entry,
                        ledger->ensemble[i], ledger->changes->successors[i]);
        }
        rt_free(ledger->ensemble[i]);
        ledger->ensemble[i] = ledger->changes->successors[i];
        ledger->changes->successors[i] = NULL;
        replaced |= ledger_slot_bit(i);
    }
    ledger_writer_changed(ledger->writer, replaced);
}

static char *text_of(struct rt_bytes bytes) {
    char *text = rt_alloc(bytes.size + 1);
    memcpy(text, bytes.data, bytes.size);
    text[bytes.size] = 0;
    return text;
}

static size_t pending_frame_size(const struct ledger *ledger) {
    enum { ADD_OVERHEAD = 256 };  // more than the headers and the digest of an add
    size_t largest = 0;
    rt_list_each (link, &ledger->writer->pending) {
        size_t size = rt_container_of(link, struct ledger_write, link)->size;
        if (size > largest) largest = size;
    }
    return largest + ADD_OVERHEAD;
}

// A successor gets all pending entries, so it has to take the largest. Other bookies are a last
// resort: their limit may be higher than they announce, and Geminga's take any entry of a recovery.
// They get only a few attempts, or they would replace each other for ever while the adds wait.
static uint64_t successors_choose(struct ledger *ledger, struct rt_bytes *chosen,
                                  struct rt_why *why) {
    struct rt_bytes members[LEDGER_ENSEMBLE_MAX];
    const uint64_t failed = ledger->changes->change.slots;
    new_ensemble_get(ledger, members);
    uint64_t replaced =
        ledger_place_for_frame(ledger->client, ledger->metadata, &ledger->shape, members, failed,
                               pending_frame_size(ledger), chosen, why);
    if (replaced == failed || ledger->changes->in_a_row > CHANGES_WITHOUT_PAUSE) return replaced;
    return ledger_place(ledger->client, ledger->metadata, &ledger->shape, members, failed, chosen,
                        why);
}

static void change_run(struct ledger *ledger) {
    struct rt_bytes members[LEDGER_ENSEMBLE_MAX], chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why = {{0}};
    uint64_t replaced = successors_choose(ledger, chosen, &why);
    if (!replaced) {
        rt_log_warn(
            "ledger", "no replacement for a failed bookie ledger=%lld entry=%lld why=\"%s\"",
            (long long)ledger->id, (long long)ledger->changes->change.first_entry, why.text);
        ledger_writer_changed(ledger->writer, 0);
        return;
    }
    for (uint64_t rest = replaced; rest; rest &= rest - 1) {
        unsigned slot = ledger_slot_lowest(rest);
        ledger->changes->successors[slot] = text_of(chosen[slot]);
    }
    if (ledger->recovers) {
        new_ensemble_get(ledger, members);
        ledger_metadata_put(&ledger->changes->tail, &ledger->changes->tail_arena,
                            ledger->changes->change.first_entry, members);
        ledger_change_finish(ledger, RT_OK);
        return;
    }
    ledger_update_start(&ledger->changes->update, ledger);
}

static void pause_end(struct rt_timer *timer) {
    struct ledger *ledger = rt_container_of(timer, struct ledger_changes, pause)->update.ledger;
    if (ledger->writer->err)
        ledger_writer_changed(ledger->writer, 0);
    else
        change_run(ledger);
    ledger_writer_pump(ledger);
    ledger_drop(ledger);
}

static struct ledger_changes *changes_new(struct ledger *ledger) {
    unsigned size = ledger->shape.ensemble_size;
    struct ledger_changes *changes = rt_alloc_zero(1, sizeof(*changes) + size * sizeof(char *));
    changes->update = (struct ledger_update){.ledger = ledger, .apply = change_apply};
    changes->tail.ensemble_size = size;
    rt_timer_init(&changes->pause, ledger->client->loop, pause_end, "ledger.change_pause");
    return changes;
}

void ledger_change_start(struct ledger *ledger, const struct ledger_change *change,
                         void (*written)(struct ledger_update *update, rt_err err)) {
    if (!ledger->changes) ledger->changes = changes_new(ledger);
    struct ledger_changes *changes = ledger->changes;
    bool has_moved = changes->change.first_entry != change->first_entry;
    changes->in_a_row = has_moved ? 1 : changes->in_a_row + 1;
    changes->change = *change;
    changes->started_ns = rt_loop_now(ledger->client->loop);
    changes->update.done = written;
    if (changes->in_a_row <= CHANGES_WITHOUT_PAUSE) return change_run(ledger);
    ledger_hold(ledger);
    rt_timer_retry(&changes->pause, RT_RETRY_SHORT);
}

// SLOW AND SILENT BOOKIES (slow.h) are replaced in the ensembles of ledgers that wait for them.
// Unlike the replacement of a failed bookie this is optional, so it is left out if it could do
// harm.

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
    if (!writer || writer->err || writer->is_changing) return 0;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++) {
        if (writer->slots[i].bytes && holds_up(ledger, rt_bytes_of(ledger->ensemble[i])))
            return ledger_slot_bit(i);
    }
    return 0;
}

// A bookie that was killed stays registered for a while, so a successor may fail at once. The slow
// bookie then gets its slot back, and the pause keeps that from being repeated with every tick.
static bool may_change(struct ledger *ledger, uint64_t slot) {
    enum { INTERVAL_MIN_S = 30 };
    struct ledger_client *client = ledger->client;
    struct rt_bytes members[LEDGER_ENSEMBLE_MAX], chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why;
    uint64_t now = rt_loop_now(client->loop);
    if (ledger->changes && now - ledger->changes->started_ns < INTERVAL_MIN_S * RT_NS_PER_S)
        return false;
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

// LOST AND READ-ONLY BOOKIES OF IDLE COPIES. Auto-recovery may not close a copy, and repairs only
// the segments before its last one.

static uint64_t unwritable_slots(const struct ledger *ledger) {
    uint64_t slots = 0;
    for (unsigned i = 0; i < ledger->shape.ensemble_size; i++) {
        const struct bookie_registration *found = bookie_registry_find(
            ledger->client->options.registry, rt_bytes_of(ledger->ensemble[i]));
        if (!found || found->read_only) slots |= ledger_slot_bit(i);
    }
    return slots;
}

void ledger_copies_tick(struct ledger_client *client) {
    unsigned changes = 0;
    if (!client->has_copies || !bookie_registry_is_ready(client->options.registry) ||
        !ledger_store_is_reachable(client->options.store))
        return;
    rt_list_each (link, &client->ledgers) {
        struct ledger *ledger = rt_container_of(link, struct ledger, link);
        struct ledger_writer *writer = ledger->writer;
        if (!ledger->copy_token || !writer || writer->err || writer->is_changing) continue;
        const uint64_t slots = unwritable_slots(ledger) & ~writer->kept;
        if (!slots) continue;
        ledger_writer_replace(writer, slots);
        ledger_pump_later(ledger);
        if (++changes == CHANGES_PER_TICK) return;
    }
}
