// Ensemble changes: replaces failed bookies while adds go on.
#include <string.h>

#include "bookie/client/ledger_internal.h"
#include "runtime/log.h"

// Bookies that were killed stay registered for a while. If no others are left, each successor fails
// at once, too, and without pauses every ledger would write its metadata hundreds of times a
// second.
enum { CHANGES_WITHOUT_PAUSE = 10, PAUSE_MS = 200 };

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
    if (update->next.state != PROTO_LEDGER_OPEN) return RT_ELOCKED;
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
    rt_timer_after(&changes->pause, PAUSE_MS * RT_NS_PER_MS);
}
