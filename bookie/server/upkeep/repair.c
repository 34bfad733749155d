#include "bookie/server/upkeep/repair.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "bookie/server/upkeep/scrub.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { PIECE = 16384, FIRST_MS = 500 };

static void go_on(struct bookie_repair *repair);

// Ends the current operation and starts the next one.
static void next_start(struct bookie_repair *repair) {
    repair->is_busy = false;
    go_on(repair);
}

// REQUESTS TO THE REPAIRER

static void repair_request_run(struct bookie_repair *repair,
                               const struct bookie_repair_request *repair_request) {
    repair->repair_request = *repair_request;
    repair->repair_request.bookie = repair->options->bookie_id;
    repair->has_repair_request = true;
    repair->options->repairer->run(repair->options->repairer, &repair->repair_request);
}

static struct bookie_repair *repair_request_end(struct bookie_repair_request *repair_request) {
    struct bookie_repair *repair =
        rt_container_of(repair_request, struct bookie_repair, repair_request);
    assert(repair->has_repair_request && !repair->is_stopped);
    repair->has_repair_request = false;
    repair->entries += repair_request->entries;
    return repair;
}

static void flush_then(struct bookie_repair *repair,
                       void (*done)(struct bookie_flush_op *op, rt_err err)) {
    repair->flush.done = done;
    bookie_store_flush(repair->options->store, &repair->flush);
}

// DAMAGED EXTENTS

static size_t damage_count(const struct bookie_repair *repair) {
    return repair->damages.size / sizeof(struct bookie_damage);
}

static struct bookie_damage *damage_now(const struct bookie_repair *repair) {
    return (struct bookie_damage *)(void *)repair->damages.data + repair->tried;
}

static void damage_drop(struct bookie_repair *repair) {
    size_t behind = damage_count(repair) - repair->tried - 1;
    struct bookie_damage *damage = damage_now(repair);
    memmove(damage, damage + 1, behind * sizeof(*damage));
    repair->damages.size -= sizeof(*damage);
}

static struct rt_damage_entries entries_of(const struct bookie_damage *damage) {
    return (struct rt_damage_entries){damage->ledger, damage->first, damage->last};
}

static void forgotten(struct bookie_drop_op *op, rt_err err) {
    struct bookie_repair *repair = rt_container_of(op, struct bookie_repair, forget);
    const struct bookie_damage *damage = &op->damage;
    if (repair->is_stopped) return;
    if (err) {
        repair->tried++;
        return next_start(repair);
    }
    rt_log_info("upkeep",
                "damaged entries restored from other bookies ledger=%" PRId64 " first=%" PRId64
                " last=%" PRId64,
                damage->ledger, damage->first, damage->last);
    rt_damage_report_entries(repair->options->damage, RT_DAMAGE_REPAIRED, entries_of(damage),
                             "damaged entries were restored from another replica");
    repair->mended_ranges++;
    damage_drop(repair);
    repair->mended(repair, damage);
    next_start(repair);
}

static void damage_flushed(struct bookie_flush_op *op, rt_err err) {
    struct bookie_repair *repair = rt_container_of(op, struct bookie_repair, flush);
    if (repair->is_stopped || err) return;  // after an error of the store the bookie stops
    repair->forget = (struct bookie_drop_op){.damage = *damage_now(repair), .done = forgotten};
    bookie_store_drop_extent(repair->options->store, &repair->forget);
}

static void damage_fetched(struct bookie_repair_request *repair_request, rt_err err) {
    struct bookie_repair *repair = repair_request_end(repair_request);
    if (!err) return flush_then(repair, damage_flushed);
    if (err == RT_ENOTFOUND) {
        rt_log_error("upkeep",
                     "damaged entries are lost: no other bookie has them ledger=%" PRId64
                     " first=%" PRId64 " last=%" PRId64,
                     repair_request->ledger, repair_request->first, repair_request->last);
        rt_damage_report_entries(repair->options->damage, RT_DAMAGE_LOST,
                                 entries_of(damage_now(repair)),
                                 "entries are damaged, and no other replica has them");
        repair->lost_ranges++;
        damage_drop(repair);
    } else {
        rt_damage_report_entries(
            repair->options->damage, RT_DAMAGE_FOUND, entries_of(damage_now(repair)),
            "entries are damaged, and cannot be copied from another replica yet");
        repair->tried++;
    }
    next_start(repair);
}

static void damage_start(struct bookie_repair *repair) {
    const struct bookie_damage *damage = damage_now(repair);
    repair_request_run(repair, &(struct bookie_repair_request){.ledger = damage->ledger,
                                                               .first = damage->first,
                                                               .last = damage->last,
                                                               .replaces = true,
                                                               .done = damage_fetched});
}

// Ignores damage that cannot be identified: the scrubber also reports the affected extents of the
// index.
void bookie_repair_add(struct bookie_repair *repair, const struct bookie_damage *damage) {
    const struct bookie_damage *known = (const void *)repair->damages.data;
    if (repair->is_stopped || damage->ledger < 0) return;
    for (size_t i = 0; i < damage_count(repair); i++) {
        if (known[i].ledger == damage->ledger && known[i].first == damage->first &&
            known[i].generation == damage->generation)
            return;
    }
    if (damage_count(repair) == BOOKIE_DAMAGES_MAX) return;  // the scrubber will report it again
    rt_buf_append(&repair->damages, RT_BYTES(damage, sizeof(*damage)));
    go_on(repair);
}

// LEDGERS IN DOUBT

static const int64_t *ids_of(const struct bookie_repair *repair, size_t *count) {
    *count = repair->list.ids.size / sizeof(int64_t);
    return (const void *)repair->list.ids.data;
}

// Ledgers that cannot be decoded or are not supported fail in the same way at every attempt.
static bool is_lost(const struct bookie_repair *repair, rt_err err) {
    if (err == RT_ENOTFOUND) return true;
    return repair->accepts_loss && (err == RT_ECORRUPT || err == RT_EUNSUPPORTED);
}

// A ledger that is not lost is checked again in the next pass.
static void ledger_fail(struct bookie_repair *repair, int64_t id, rt_err err) {
    if (!is_lost(repair, err)) {
        rt_buf_append(&repair->failed, RT_BYTES(&id, sizeof(id)));
        return;
    }
    rt_log_error(
        "upkeep",
        "ledger stays incomplete: other bookies do not have all of its entries ledger=%" PRId64,
        id);
    repair->lost_ranges++;
}

static void limbo_end(struct bookie_repair *repair) {
    struct bookie_ledger *ledger = repair->ledger;
    ledger->limbo = false;
    bookie_ledger_changed(repair->options->store, ledger);
    bookie_core_wake_polls(repair->options->core, ledger->id);
}

static void settled(struct bookie_repair_request *repair_request) {
    limbo_end(rt_container_of(repair_request, struct bookie_repair, repair_request));
}

static void ledger_let_go(struct bookie_repair *repair) {
    if (repair->ledger) bookie_ledger_release(repair->options->store, repair->ledger);
    repair->ledger = NULL;
}

static void ledger_completed(struct bookie_repair_request *repair_request, rt_err err) {
    struct bookie_repair *repair = repair_request_end(repair_request);
    ledger_let_go(repair);
    repair->checked_ledgers++;
    if (err) ledger_fail(repair, repair_request->ledger, err);
    if (err == RT_ENOTFOUND && !repair_request->is_only_replica) {
        const struct rt_damage_entries lost = {repair_request->ledger, repair_request->lost_first,
                                               repair_request->lost_last};
        rt_damage_report_entries(repair->options->damage, RT_DAMAGE_LOST, lost,
                                 "entries in this range are on no replica");
    }
    next_start(repair);
}

// The metadata of an open ledger has no last entry, so no later check can find this loss.
static void open_end_report(const struct bookie_repair *repair) {
    const struct bookie_ledger *ledger = repair->ledger;
    const struct rt_damage_entries end = {ledger->id, ledger->last_entry + 1, RT_DAMAGE_UNKNOWN};
    rt_log_error("upkeep", "the end of a ledger may be lost ledger=%" PRId64 " first=%" PRId64,
                 end.ledger, end.first);
    rt_damage_report_entries(repair->options->damage, RT_DAMAGE_LOST, end,
                             "later entries, if there were any, may be lost: an operator accepted "
                             "that before other replicas had confirmed the ledger's end");
}

static void ledger_complete(struct bookie_repair *repair) {
    const struct bookie_ledger *ledger = repair->ledger;
    if (ledger->limbo && repair->accepts_loss) {
        open_end_report(repair);
        limbo_end(repair);
    }
    repair_request_run(repair, &(struct bookie_repair_request){.ledger = ledger->id,
                                                               .last = INT64_MAX,
                                                               .accepts_loss = repair->accepts_loss,
                                                               .in_limbo = ledger->limbo,
                                                               .settled = settled,
                                                               .done = ledger_completed});
}

static void ledger_acquired(struct bookie_ledger_op *op, rt_err err, struct bookie_ledger *ledger) {
    struct bookie_repair *repair = rt_container_of(op, struct bookie_repair, acquire);
    if (ledger && (repair->is_stopped || !ledger->exists)) {
        bookie_ledger_release(repair->options->store, ledger);
        ledger = NULL;
    }
    if (repair->is_stopped) return;
    if (err) ledger_fail(repair, op->id, err);
    if (!ledger) return next_start(repair);
    repair->ledger = ledger;
    ledger_complete(repair);
}

static void doubt_flushed(struct bookie_flush_op *op, rt_err err) {
    struct bookie_repair *repair = rt_container_of(op, struct bookie_repair, flush);
    struct bookie_store *store = repair->options->store;
    if (repair->is_stopped || err) return;
    repair->in_doubt = repair->accepts_loss = false;
    unsigned flags = bookie_store_flags(store);
    bookie_store_set_flags(store, flags & ~(unsigned)(BOOKIE_STORE_IN_DOUBT | BOOKIE_STORE_UNSURE));
    rt_log_info("upkeep",
                "all ledgers were checked for lost entries ledgers=%" PRIu64
                " entries_fetched=%" PRIu64,
                repair->checked_ledgers, repair->entries);
    // After an ordinary crash, other replicas have entries that this bookie never acknowledged.
    if (repair->entries && !repair->lost_ranges && !(flags & (unsigned)BOOKIE_STORE_UNSURE))
        rt_damage_report(repair->options->damage, RT_DAMAGE_REPAIRED,
                         "%" PRIu64 " missing entries were restored from other replicas",
                         repair->entries);
    next_start(repair);
}

// The next pass only checks the ledgers that failed in this one.
static void look_end(struct bookie_repair *repair) {
    rt_buf_fini(&repair->list.ids);
    repair->next = 0;
    if (repair->failed.size == 0 && repair->unsure_count == 0)
        return flush_then(repair, doubt_flushed);
    rt_log_warn("upkeep", "ledgers are still in doubt count=%zu; %s",
                repair->failed.size / sizeof(int64_t) + repair->unsure_count,
                repair->accepts_loss ? "bookies or the metadata service did not answer; they are "
                                       "asked again"
                                     : "if the other bookies do not come back, 'geminga bookie "
                                       "accept-loss' ends it");
    repair->list.ids = repair->failed;
    repair->failed = (struct rt_buf){0};
    repair->is_resting = true;
    next_start(repair);
}

static void listed(struct bookie_ledger_list_op *op, rt_err err) {
    struct bookie_repair *repair = rt_container_of(op, struct bookie_repair, list);
    size_t count;
    const int64_t *ids = ids_of(repair, &count);
    if (repair->is_stopped) return;
    repair->is_resting = err != RT_OK;
    repair->next = 0;
    repair->has_all = !err && (count < PIECE || ids[count - 1] == INT64_MAX);
    if (!err && count > 0 && !repair->has_all) op->from = ids[count - 1] + 1;
    next_start(repair);
}

static void ledger_next(struct bookie_repair *repair) {
    size_t count;
    const int64_t *ids = ids_of(repair, &count);
    if (repair->next < count) {
        repair->acquire.done = ledger_acquired;
        bookie_ledger_acquire(repair->options->store, &repair->acquire, ids[repair->next++]);
    } else if (repair->has_all) {
        look_end(repair);
    } else {
        rt_buf_fini(&repair->list.ids);
        repair->list.count_max = PIECE;
        repair->list.done = listed;
        bookie_ledger_list(repair->options->store, &repair->list);
    }
}

// UNSURE LEDGERS

// A segment that was open in the pass over all ledgers may have ended before this catch-up. Neither
// has looked at its entries then.
static void caught_up(struct bookie_repair_request *repair_request, rt_err err) {
    struct bookie_repair *repair = repair_request_end(repair_request);
    if (!err) {
        if (repair_request->accepts_loss) open_end_report(repair);
        repair->ledger->is_unsure = false;
        repair->unsure_count--;
        return ledger_complete(repair);
    }
    ledger_let_go(repair);
    next_start(repair);
}

// Returns false at the end of a round.
static bool catch_up_start(struct bookie_repair *repair) {
    size_t count;
    const int64_t *ids = bookie_ledgers_unsure(repair->options->store, &count);
    while (repair->unsure_next < count) {
        repair->ledger =
            bookie_ledger_try_acquire(repair->options->store, ids[repair->unsure_next++]);
        if (!repair->ledger || !repair->ledger->is_unsure) {
            ledger_let_go(repair);
            continue;
        }
        repair->is_busy = true;
        repair_request_run(repair,
                           &(struct bookie_repair_request){.ledger = repair->ledger->id,
                                                           .last = INT64_MAX,
                                                           .accepts_loss = repair->accepts_loss,
                                                           .catches_up = true,
                                                           .done = caught_up});
        return true;
    }
    if (repair->unsure_count && !rt_timer_is_armed(&repair->unsure_due))
        rt_timer_backoff(&repair->unsure_due, RT_RETRY_SHORT, repair->unsure_rounds + 1);
    return false;
}

static void on_unsure_due(struct rt_timer *timer) {
    struct bookie_repair *repair = rt_container_of(timer, struct bookie_repair, unsure_due);
    repair->unsure_next = 0;
    repair->unsure_rounds++;
    go_on(repair);
}

// SCHEDULING

static void go_on(struct bookie_repair *repair) {
    if (repair->is_busy || repair->is_stopped || !repair->options->repairer) return;
    if (catch_up_start(repair)) return;
    bool has_damage = repair->tried < damage_count(repair);
    if (has_damage || (repair->in_doubt && !repair->is_resting)) {
        repair->is_busy = true;
        if (has_damage)
            damage_start(repair);
        else
            ledger_next(repair);
    } else if ((repair->in_doubt || damage_count(repair) > 0) && !rt_timer_is_armed(&repair->due)) {
        rt_timer_backoff(&repair->due, RT_RETRY_NORMAL, ++repair->failed_rounds + 1);
    } else if (!rt_timer_is_armed(&repair->due)) {
        repair->failed_rounds = 0;
    }
}

static void on_due(struct rt_timer *timer) {
    struct bookie_repair *repair = rt_container_of(timer, struct bookie_repair, due);
    repair->tried = 0;
    repair->is_resting = false;
    go_on(repair);
}

void bookie_repair_start(struct bookie_repair *repair) {
    unsigned flags = bookie_store_flags(repair->options->store);
    rt_timer_init(&repair->due, repair->loop, on_due, "upkeep.repair");
    repair->in_doubt = flags & (unsigned)BOOKIE_STORE_IN_DOUBT;
    repair->is_resting = true;  // until the first run of the timer
    if (repair->in_doubt) rt_timer_after(&repair->due, FIRST_MS * RT_NS_PER_MS);
    rt_timer_init(&repair->unsure_due, repair->loop, on_unsure_due, "upkeep.catch_up");
    (void)bookie_ledgers_unsure(repair->options->store, &repair->unsure_count);
    repair->unsure_next = repair->unsure_count;
    repair->unsure_rounds = 0;
    if (repair->unsure_count) rt_timer_retry(&repair->unsure_due, RT_RETRY_SHORT);
}

void bookie_repair_accept_loss(struct bookie_repair *repair) {
    repair->accepts_loss = true;
    if (rt_timer_is_armed(&repair->due)) rt_timer_after(&repair->due, 0);
}

void bookie_repair_stop(struct bookie_repair *repair) {
    repair->is_stopped = true;
    rt_timer_cancel(&repair->due);
    rt_timer_cancel(&repair->unsure_due);
    if (repair->has_repair_request)
        repair->options->repairer->forget(repair->options->repairer, &repair->repair_request);
    repair->has_repair_request = false;
    ledger_let_go(repair);
}

void bookie_repair_fini(struct bookie_repair *repair) {
    rt_buf_fini(&repair->damages);
    rt_buf_fini(&repair->list.ids);
    rt_buf_fini(&repair->failed);
}
