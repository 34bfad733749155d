// The steps of a repair: read the metadata. If the ledger is in limbo and open, recover it and read
// the metadata again. List the entries that the bookie has, unless all are to be replaced. Then, in
// each segment that names the bookie, copy the missing entries, one consecutive run at a time. If
// only the latest writes may be lost (`catches_up`), copy only the open segment, up to the first
// entry that no replica has.
#include "bookie/repair/repairer.h"

#include <assert.h>
#include <stdio.h>

#include "proto/bookkeeper/entry_groups.h"
#include "runtime/log.h"

enum {
    SOON_MS = 200,
    CATCH_UP_MAX = 16384,  // entries behind its last one that a bookie copies with one request
    CHECK_MAX = 200000     // entries that are checked in one turn
};

static void metadata_read(struct ledger_repairer *repairer);
static void repair_continue(struct ledger_repairer *repairer);

// END

static void close_finish_if_idle(struct ledger_repairer *repairer) {
    if (!repairer->closed || repairer->is_busy) return;
    rt_timer_cancel(&repairer->pause);
    if (repairer->is_open)
        ledger_access_close(&repairer->access, repairer->closed);
    else
        rt_defer(repairer->loop, repairer->closed);
}

static void repair_finish(struct ledger_repairer *repairer, rt_err err) {
    struct bookie_repair_request *repair_request = repairer->repair_request;
    repairer->repair_request = NULL;
    repairer->is_busy = false;
    rt_buf_fini(&repairer->present);
    rt_arena_fini(&repairer->arena);
    if (repair_request) repair_request->done(repair_request, err);
    close_finish_if_idle(repairer);
}

// True if the bookie has cancelled the request.
static bool end_if_canceled(struct ledger_repairer *repairer) {
    if (repairer->repair_request) return false;
    repair_finish(repairer, RT_ECANCELED);
    return true;
}

// COPYING

static struct rt_bytes own_id(const struct ledger_repairer *repairer) {
    return rt_bytes_of(repairer->bookie_id);
}

// The bookie's slot in the segment; -1: the segment does not name it.
static int own_slot_in_segment(const struct ledger_repairer *repairer, size_t segment) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    for (unsigned i = 0; i < metadata->ensemble_size; i++) {
        if (rt_bytes_equal(metadata->segments[segment].bookies[i], own_id(repairer))) return (int)i;
    }
    return -1;
}

static int64_t segment_last_entry(const struct ledger_repairer *repairer, size_t segment) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    bool is_last = segment + 1 == metadata->segment_count;
    int64_t end = is_last ? repairer->last : metadata->segments[segment + 1].first_entry - 1;
    return end < repairer->last ? end : repairer->last;
}

// Skips an entry that no replica has. In an open segment it is not lost: a replica may still
// receive it.
static void on_copy_done(struct segment_copy *copy, rt_err err) {
    struct ledger_repairer *repairer = rt_container_of(copy, struct ledger_repairer, copy);
    if (end_if_canceled(repairer)) return;
    repairer->repair_request->entries += copy->entries;
    if (err && err != RT_ENOTFOUND) return repair_finish(repairer, err);
    if (err && repairer->repair_request->catches_up) return repair_finish(repairer, RT_OK);
    bool is_only = repairer->metadata->write_quorum == 1;
    int64_t last = err && !is_only ? copy->failed : copy->last;
    if (err && !is_only && copy->failed > repairer->complete) {
        repairer->is_cut = true;
    } else if (err) {
        if (!repairer->has_lost) repairer->repair_request->lost_first = copy->failed;
        repairer->repair_request->lost_last = last;
        repairer->repair_request->is_only_replica = is_only;
        repairer->has_lost = true;
    }
    repairer->next = last + 1;
    repair_continue(repairer);
}

static void copy_start(struct ledger_repairer *repairer, unsigned slot, int64_t first,
                       int64_t last) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    const struct rt_bytes *ensemble = metadata->segments[repairer->segment].bookies;
    struct segment_copy *copy = &repairer->copy;
    const struct bookie_repair_request *repair_request = repairer->repair_request;
    // When catching up, starts with a single entry, because usually no other replica has any
    // further entries.
    if (repair_request->catches_up && (uint64_t)(last - first) > repair_request->entries)
        last = first + (int64_t)repair_request->entries;
    uint64_t sources = 0;
    for (unsigned i = 0; i < metadata->ensemble_size; i++) {
        bool is_there = bookie_registry_find(repairer->access.registry, ensemble[i]) != NULL;
        if (is_there && i != slot) sources |= ledger_slot_bit(i);
    }
    *copy = (struct segment_copy){.bookies = repairer->access.bookies,
                                  .ledger = repairer->repair_request->ledger,
                                  .first = first,
                                  .last = last,
                                  .shape = ledger_shape_of(metadata),
                                  .ensemble = ensemble,
                                  .sources = sources,
                                  .slot = slot,
                                  .target = own_id(repairer),
                                  .accepts_loss = repairer->repair_request->accepts_loss,
                                  .accepts_doubt = repair_request->catches_up,
                                  .pace = &repairer->pace,
                                  .done = on_copy_done};
    proto_ledger_keys_of(&copy->keys, metadata);
    segment_copy_start(copy, repairer->loop);
}

// FINDING MISSING ENTRIES

static bool is_entry_missing(struct ledger_repairer *repairer, unsigned slot, int64_t entry) {
    const struct ledger_shape shape = ledger_shape_of(repairer->metadata);
    if (!(ledger_write_set(&shape, entry) & ledger_slot_bit(slot))) return false;
    return repairer->repair_request->replaces ||
           proto_bk_entry_groups_next(&repairer->present, entry) != entry;
}

// Finds the next run of missing entries from repairer->next on. Entries that other bookies store do
// not interrupt a run. Returns false if there is none up to `end`, or if CHECK_MAX entries were
// checked in this turn.
static bool missing_range_find(struct ledger_repairer *repairer, unsigned slot, int64_t end,
                               int64_t *last) {
    const struct ledger_shape shape = ledger_shape_of(repairer->metadata);
    int64_t stop = end - repairer->next >= CHECK_MAX ? repairer->next + CHECK_MAX - 1 : end;
    while (repairer->next <= stop && !is_entry_missing(repairer, slot, repairer->next))
        repairer->next++;
    if (repairer->next > stop) return false;
    *last = repairer->next;
    for (int64_t entry = repairer->next + 1; entry <= stop; entry++) {
        if (!(ledger_write_set(&shape, entry) & ledger_slot_bit(slot))) continue;
        if (!is_entry_missing(repairer, slot, entry)) break;
        *last = entry;
    }
    return true;
}

static void next_entry_skip_to_segment(struct ledger_repairer *repairer) {
    int64_t first = repairer->metadata->segments[repairer->segment].first_entry;
    if (repairer->next < first) repairer->next = first;
}

static void repair_continue(struct ledger_repairer *repairer) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    while (repairer->segment < metadata->segment_count && repairer->next <= repairer->last) {
        int64_t end = segment_last_entry(repairer, repairer->segment), last;
        int slot = own_slot_in_segment(repairer, repairer->segment);
        next_entry_skip_to_segment(repairer);
        if (slot >= 0 && repairer->next <= end) {
            if (missing_range_find(repairer, (unsigned)slot, end, &last))
                return copy_start(repairer, (unsigned)slot, repairer->next, last);
            if (repairer->next <= end) return rt_timer_after(&repairer->pause, 0);
        }
        repairer->segment++;
    }
    repair_finish(repairer, repairer->has_lost ? RT_ENOTFOUND
                            : repairer->is_cut ? RT_EAGAIN
                                               : RT_OK);
}

// Sets the range of entries for catching up. CATCH_UP_MAX keeps the copy from following a running
// writer to the end of its ledger.
static void catch_up_range_set(struct ledger_repairer *repairer) {
    int64_t last = proto_bk_entry_groups_last(&repairer->present);
    if (last < repairer->complete) last = repairer->complete;
    repairer->next = repairer->complete + 1;
    repairer->last = last < INT64_MAX - CATCH_UP_MAX ? last + CATCH_UP_MAX : INT64_MAX - 1;
    repairer->is_cut = true;
}

static void on_entries_listed(struct bookies_op *op, enum bookies_result result,
                              const struct bookies_answer *answer) {
    struct ledger_repairer *repairer = rt_container_of(op, struct ledger_repairer, op);
    if (end_if_canceled(repairer)) return;
    bool has_none = result == BOOKIES_NO_LEDGER || result == BOOKIES_NO_ENTRY;
    if (result != BOOKIES_OK && !has_none) return repair_finish(repairer, RT_EUNREACHABLE);
    rt_err err =
        has_none ? RT_OK : proto_bk_entry_groups_decode(answer->entries, &repairer->present);
    if (err) return repair_finish(repairer, err);
    if (repairer->repair_request->catches_up) catch_up_range_set(repairer);
    repair_continue(repairer);
}

// Determines the last entry to check. In an open ledger this is the end of the last complete
// segment, because the writer takes care of the rest. But damaged entries are replaced in the open
// segment too.
static void repair_range_set(struct ledger_repairer *repairer) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    const struct bookie_repair_request *repair_request = repairer->repair_request;
    size_t tail = metadata->segment_count - 1;
    bool is_closed = metadata->state == PROTO_LEDGER_CLOSED;
    int64_t end = is_closed ? metadata->last_entry : metadata->segments[tail].first_entry - 1;
    repairer->next = repair_request->first;
    repairer->complete = end;
    if (!is_closed && repair_request->replaces) end = repair_request->last;
    repairer->last = repair_request->last < end ? repair_request->last : end;
    repairer->is_cut = false;
    repairer->segment = 0;
    repairer->has_lost = false;
}

static void missing_entries_find(struct ledger_repairer *repairer) {
    repair_range_set(repairer);
    bool is_empty = repairer->last < repairer->next && !repairer->repair_request->catches_up;
    if (repairer->repair_request->replaces || is_empty) return repair_continue(repairer);
    bookies_send(repairer->access.bookies, &repairer->op, own_id(repairer),
                 &(struct bookies_request){.kind = PROTO_BK_LIST_ENTRIES,
                                           .ledger = repairer->repair_request->ledger,
                                           .timeout_ms = entry_list_timeout_ms(repairer->metadata)},
                 on_entries_listed);
}

// LIMBO: the bookie may have lost entries, so it may not answer "no such entry" yet.

static void on_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct ledger_repairer *repairer = rt_container_of(open, struct ledger_repairer, open);
    if (!err) ledger_free(open->ledger);
    if (end_if_canceled(repairer)) return;
    if (!err) return metadata_read(repairer);
    rt_log_warn("repairer",
                "the end of a ledger in limbo cannot be determined yet ledger=%lld why=\"%s\"",
                (long long)repairer->repair_request->ledger, open->why.text);
    repair_finish(repairer, err == RT_ENOTFOUND ? RT_EUNREACHABLE : err);
}

// True if a recovery of the ledger would ask this bookie: the ledger is open and its last segment
// names the bookie.
static bool is_in_open_ensemble(const struct ledger_repairer *repairer) {
    const struct proto_ledger_metadata *metadata = repairer->metadata;
    return metadata->state != PROTO_LEDGER_CLOSED &&
           own_slot_in_segment(repairer, metadata->segment_count - 1) >= 0;
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_repairer *repairer = rt_container_of(op, struct ledger_repairer, store);
    if (end_if_canceled(repairer)) return;
    if (err) return repair_finish(repairer, err == RT_ENOTFOUND ? RT_OK : err);
    struct bookie_repair_request *repair_request = repairer->repair_request;
    repairer->metadata = op->metadata;
    if (op->metadata->ensemble_size > LEDGER_ENSEMBLE_MAX)
        return repair_finish(repairer, RT_EUNSUPPORTED);
    if (repair_request->catches_up && !is_in_open_ensemble(repairer))
        return repair_finish(repairer, RT_OK);
    if (repair_request->in_limbo && !repairer->is_settled) {
        if (is_in_open_ensemble(repairer))
            return ledger_open(repairer->access.ledgers, &repairer->open, repair_request->ledger,
                               op->metadata->password, LEDGER_RECOVER, on_ledger_recovered);
        repairer->is_settled = true;
        repair_request->settled(repair_request);
    }
    missing_entries_find(repairer);
}

static void metadata_read(struct ledger_repairer *repairer) {
    rt_arena_clear(&repairer->arena);
    repairer->metadata = NULL;
    ledger_store_read(repairer->access.store, &repairer->store, repairer->repair_request->ledger,
                      &repairer->arena, NULL, on_metadata_read);
}

// START

// Starts a request, or continues a search that took more than one turn.
static void resume_fire(struct rt_timer *timer) {
    struct ledger_repairer *repairer = rt_container_of(timer, struct ledger_repairer, pause);
    if (end_if_canceled(repairer)) return;
    if (repairer->metadata) return repair_continue(repairer);
    if (repairer->access.meta && bookie_registry_is_ready(repairer->access.registry))
        metadata_read(repairer);
    else
        rt_timer_after(timer, SOON_MS * RT_NS_PER_MS);
}

// Uses only version 3 of the bookie protocol, because version 2 reports "unknown ledger state" as
// an I/O error.
static rt_err ledger_access_ensure(struct ledger_repairer *repairer) {
    const struct ledger_access_options options = {.servers = repairer->options.servers,
                                                  .root = repairer->options.root,
                                                  .security = repairer->options.security,
                                                  .bookie_tls = repairer->options.bookie_tls,
                                                  .bookies = {.v3_only = true},
                                                  .session_timeout_ms =
                                                      repairer->options.session_timeout_ms};
    struct rt_why why = {{0}};
    if (repairer->is_open) return RT_OK;
    rt_err err = ledger_access_open(&repairer->access, repairer->loop, &options, &why);
    repairer->is_open = !err;
    return err;
}

static void repair_request_start(struct bookie_repairer *base,
                                 struct bookie_repair_request *repair_request) {
    struct ledger_repairer *repairer = rt_container_of(base, struct ledger_repairer, base);
    assert(!repairer->is_busy && !repairer->closed);
    rt_err err = ledger_access_ensure(repairer);
    assert(!err);  // the bookie has parsed the same list of servers before
    repair_request->entries = 0;
    snprintf(repairer->bookie_id, sizeof(repairer->bookie_id), "%s", repair_request->bookie);
    repairer->repair_request = repair_request;
    repairer->is_busy = true;
    repairer->is_settled = false;
    repairer->metadata = NULL;
    rt_timer_after(&repairer->pause, 0);
}

static void repair_request_cancel(struct bookie_repairer *base,
                                  struct bookie_repair_request *repair_request) {
    struct ledger_repairer *repairer = rt_container_of(base, struct ledger_repairer, base);
    assert(repairer->repair_request == repair_request);
    repairer->repair_request = NULL;
    segment_copy_stop(&repairer->copy);  // does nothing if no copy is running
}

void ledger_repairer_init(struct ledger_repairer *repairer, struct rt_loop *loop,
                          const struct ledger_repairer_options *options) {
    *repairer = (struct ledger_repairer){.base = {repair_request_start, repair_request_cancel},
                                         .loop = loop,
                                         .options = *options,
                                         .pace.bytes_per_s = options->bytes_per_s};
    rt_timer_init(&repairer->pause, loop, resume_fire, "repairer.pause");
}

void ledger_repairer_close(struct ledger_repairer *repairer, struct rt_task *closed) {
    assert(!repairer->closed && !repairer->repair_request);
    repairer->closed = closed;
    close_finish_if_idle(repairer);
}
