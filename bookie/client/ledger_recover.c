// Recovers a ledger: fences its bookies, writes entries again that may have too few copies, and
// closes it. recovery.h makes the decisions, this file does the I/O.
#include <assert.h>

#include "bookie/client/ledger_internal.h"
#include "runtime/log.h"
#include "runtime/planted.h"

enum { REWRITE_BYTES_MAX = 16 << 20 };
enum { REPEATS_MAX = 2 };  // a read may go over the connection for v2, and over that for v3

struct recovery {
    struct rt_list link;
    struct ledger *ledger;
    struct ledger_open *open;  // NULL: has ended and waits only for late answers
    ledger_open_done_fn *done;
    struct ledger_recovery core;
    struct rt_arena arena;
    struct rt_bytes members[LEDGER_ENSEMBLE_MAX];  // the bookies that it reads from
    uint64_t forgetful;  // slots of members that are known to have lost entries
    struct recovered {
        struct rt_slice payload;
        int64_t length;
    } found[LEDGER_RECOVERY_WINDOW];  // from core.next to core.begun
    int64_t newest_id;        // the highest entry that came with an answer to a fencing request
    struct recovered newest;  // this entry; its payload is empty once it was taken
    struct ledger_update update;
    struct ledger_read last;   // reads the last entry for its length
    struct ledger_end fenced;  // from the entry with the highest LAC: this LAC, and its length
    unsigned holds;
    bool is_pumping, is_closing;
};

struct recovery_request {
    struct bookies_op op;
    struct recovery *recovery;
    struct ledger_recovery_ask ask;
    unsigned repeats;
};

static void recovery_pump(struct recovery *recovery);
static void request_send(struct recovery_request *request);

static void recovery_drop(struct recovery *recovery) {
    if (--recovery->holds) return;
    struct ledger *ledger = recovery->ledger;
    for (int64_t entry = recovery->core.next; entry < recovery->core.begun; entry++)
        rt_slice_drop(&recovery->found[entry % LEDGER_RECOVERY_WINDOW].payload);
    rt_slice_drop(&recovery->newest.payload);
    rt_arena_fini(&recovery->arena);
    rt_free(recovery);
    ledger_drop(ledger);
}

static void recovery_end(struct recovery *recovery, rt_err err) {
    struct ledger_open *open = recovery->open;
    struct ledger *ledger = recovery->ledger;
    if (!open) return;
    recovery->open = NULL;
    ledger->recovery = NULL;
    ledger->pumped = NULL;
    rt_list_remove(&recovery->link);
    if (err) {
        if (ledger->writer) ledger_writer_stop(ledger->writer, err);
        RT_IGNORE(rt_why_set(&open->why, err, "recovering ledger %lld: %s", (long long)ledger->id,
                             rt_err_text(err)));  // handed over as err
    }
    recovery->done(open, err);
    recovery_drop(recovery);
}

// REQUESTS

static struct recovered recovered_of(const struct bookies_answer *answer,
                                     const struct proto_entry *entry) {
    size_t offset = (size_t)(entry->payload.data - answer->body.data);
    return (struct recovered){rt_slice_sub(answer->body, offset, entry->payload.size),
                              entry->length};
}

// Ignores "no such entry" from a bookie that is known to have lost entries.
static rt_err err_of(const struct recovery *recovery, const struct recovery_request *request,
                     enum bookies_result result) {
    rt_err err = ledger_err_of(result);
    bool is_forgetful = recovery->forgetful & ledger_slot_bit(request->ask.slot);
    return err == RT_ENOTFOUND && is_forgetful ? RT_EUNREACHABLE : err;
}

static void fence_answered(struct recovery *recovery, const struct recovery_request *request,
                           enum bookies_result result, const struct bookies_answer *answer) {
    struct proto_entry entry = {.entry = -1, .lac = -1};
    rt_err err = err_of(recovery, request, result);
    if (!err)
        err = ledger_entry_verify(recovery->ledger, recovery->members[request->ask.slot],
                                  answer->body, -1, &entry);
    if (!err && entry.lac >= recovery->fenced.last_entry)
        recovery->fenced = (struct ledger_end){entry.lac, entry.length};
    if (!err && entry.entry > recovery->newest_id) {
        rt_slice_drop(&recovery->newest.payload);
        recovery->newest = recovered_of(answer, &entry);
        recovery->newest_id = entry.entry;
    }
    ledger_recovery_fenced(&recovery->core, err, request->ask.slot, entry.lac, entry.entry);
}

// Uses an entry that came with an answer to a fencing request instead of reading it.
static bool newest_take(struct recovery *recovery, int64_t entry) {
    struct recovered *newest = &recovery->newest;
    if (entry < 0 || entry != recovery->newest_id) return false;
    size_t size = newest->payload.size;
    recovery->newest_id = -1;
    recovery->found[entry % LEDGER_RECOVERY_WINDOW] = *newest;
    *newest = (struct recovered){0};
    ledger_recovery_read(&recovery->core, entry, RT_OK, size);
    return true;
}

static void read_answered(struct recovery *recovery, const struct recovery_request *request,
                          enum bookies_result result, const struct bookies_answer *answer) {
    struct proto_entry entry = {0};
    int64_t id = request->ask.entry;
    rt_err err = err_of(recovery, request, result);
    if (!err)
        err = ledger_entry_verify(recovery->ledger, recovery->members[request->ask.slot],
                                  answer->body, id, &entry);
    if (!err && ledger_recovery_wants(&recovery->core, id))
        recovery->found[id % LEDGER_RECOVERY_WINDOW] = recovered_of(answer, &entry);
    ledger_recovery_read(&recovery->core, id, err, entry.payload.size);
}

// A bookie whose machine restarts leaves dead connections behind, so a new one may reach it.
static void answered(struct bookies_op *op, enum bookies_result result,
                     const struct bookies_answer *answer) {
    struct recovery_request *request = rt_container_of(op, struct recovery_request, op);
    struct recovery *recovery = request->recovery;
    if (recovery->open && bookies_op_was_cut_off(op) && request->repeats++ < REPEATS_MAX)
        return request_send(request);
    if (recovery->open && request->ask.entry < 0) {
        fence_answered(recovery, request, result, answer);
    } else if (recovery->open) {
        read_answered(recovery, request, result, answer);
    }
    rt_free(request);
    recovery_pump(recovery);
    recovery_drop(recovery);
}

static void request_send(struct recovery_request *request) {
    const struct ledger_recovery_ask *ask = &request->ask;
    const struct ledger *ledger = request->recovery->ledger;
    const struct bookies_request read = {.kind = PROTO_BK_READ,
                                         .flags = PROTO_BK_HIGH_PRIORITY |
                                                  (ask->fences ? PROTO_BK_FENCE : 0u),
                                         .ledger = ledger->id,
                                         .entry = ask->entry,
                                         .key = ask->fences ? ledger->keys.master : NULL};
    bookies_send(ledger->client->options.bookies, &request->op,
                 request->recovery->members[ask->slot], &read, answered);
}

static void requests_send(struct recovery *recovery) {
    struct ledger_recovery_ask ask;
    while (ledger_recovery_next_ask(&recovery->core, &ask)) {
        if (newest_take(recovery, ask.entry)) continue;
        struct recovery_request *request = RT_NEW(struct recovery_request);
        request->recovery = recovery;
        request->ask = ask;
        recovery->holds++;
        request_send(request);
    }
}

// WRITING AGAIN

static void start_writer(struct recovery *recovery) {
    const struct ledger_writer_options options = {.shape = recovery->ledger->shape,
                                                  .last_entry = recovery->core.lac,
                                                  .bytes_max = SIZE_MAX / 4,
                                                  .slot_bytes_max = SIZE_MAX / 2,
                                                  .recovers = true};
    ledger_writer_start(recovery->ledger, &options);
}

static rt_err found_write(struct recovery *recovery) {
    struct ledger *ledger = recovery->ledger;
    int64_t entry;
    rt_err err = RT_OK;
    while (!err && ledger->writer->pending_bytes < REWRITE_BYTES_MAX &&
           ledger_recovery_next_found(&recovery->core, &entry)) {
        struct recovered *found = &recovery->found[entry % LEDGER_RECOVERY_WINDOW];
        err = ledger_write_again(ledger, found->payload, found->length);
        rt_slice_drop(&found->payload);
    }
    return err;
}

// CLOSING

static rt_err close_apply(struct ledger_update *update) {
    const struct recovery *recovery = rt_container_of(update, struct recovery, update);
    const struct ledger_end *end = &recovery->ledger->writer->acked;
    struct proto_ledger_metadata *next = &update->next;
    bool is_blind = rt_planted(recovery->core.planted_bugs & LEDGER_BUG_CLOSE_BLINDLY);
    if (next->state == PROTO_LEDGER_CLOSED && !is_blind)
        return RT_EEXIST;  // another client has closed the ledger: its last entry is valid
    const struct ledger_changes *changes = recovery->ledger->changes;
    for (size_t i = 0; changes && i < changes->tail.segment_count; i++) {
        const struct proto_ledger_segment *segment = &changes->tail.segments[i];
        ledger_metadata_put(next, &update->arena, segment->first_entry, segment->bookies);
    }
    next->state = PROTO_LEDGER_CLOSED;
    next->last_entry = end->last_entry;
    next->length = end->length;
    return RT_OK;
}

static void close_done(struct ledger_update *update, rt_err err) {
    struct recovery *recovery = rt_container_of(update, struct recovery, update);
    const struct ledger *ledger = recovery->ledger;
    if (!err)
        rt_log_info("ledger", "ledger recovered ledger=%lld last_entry=%lld rewritten=%lld",
                    (long long)ledger->id, (long long)ledger->metadata->last_entry,
                    (long long)(ledger->writer->acked.last_entry - recovery->core.lac));
    recovery_end(recovery, err);
}

static void close_start(struct recovery *recovery) {
    recovery->update.apply = close_apply;
    recovery->update.done = close_done;
    ledger_update_start(&recovery->update, recovery->ledger);
}

// Each entry carries the ledger's length. If the last entry cannot be read, the ledger gets the
// length from the entry that carried the LAC, as in BookKeeper: a wrong length is better than a
// ledger that stays open.
static void last_entry_read(struct ledger_read *read, rt_err err) {
    struct recovery *recovery = rt_container_of(read, struct recovery, last);
    recovery->ledger->writer->acked.length =
        err ? recovery->fenced.length : read->entries[0].length;
    ledger_read_fini(read);
    close_start(recovery);
    recovery_drop(recovery);
}

// Stops the writer first, because a bookie that fails from now on is no reason to change the
// ensemble.
static void recovery_close(struct recovery *recovery) {
    struct ledger_writer *writer = recovery->ledger->writer;
    recovery->is_closing = true;
    ledger_writer_stop(writer, RT_ECLOSED);
    if (writer->acked.last_entry > recovery->core.lac || recovery->core.lac < 0) {
        close_start(recovery);
        return;
    }
    recovery->holds++;
    recovery->last = (struct ledger_read){
        .first = recovery->core.lac, .count_max = 1, .takes_unconfirmed = true};
    ledger_read(recovery->ledger, &recovery->last, last_entry_read);
}

// THE RECOVERY'S MAIN FUNCTION

static void pump(struct recovery *recovery) {
    struct ledger *ledger = recovery->ledger;
    struct ledger_recovery *core = &recovery->core;
    requests_send(recovery);
    if (core->state == LEDGER_RECOVERY_FENCING) return;
    if (core->state == LEDGER_RECOVERY_FAILED) {
        recovery_end(recovery, core->err);
        return;
    }
    if (!ledger->writer) start_writer(recovery);
    rt_err err = found_write(recovery);
    if (core->state == LEDGER_RECOVERY_FAILED) err = core->err;
    if (!err) err = ledger->writer->err;
    if (err) {
        recovery_end(recovery, err);
        return;
    }
    requests_send(recovery);
    if (core->state == LEDGER_RECOVERY_COMPLETE && rt_list_is_empty(&ledger->writer->pending) &&
        !ledger->writer->is_changing)
        recovery_close(recovery);
}

static void recovery_pump(struct recovery *recovery) {
    if (!recovery->open || recovery->is_pumping || recovery->is_closing) return;
    recovery->is_pumping = true;
    recovery->holds++;
    pump(recovery);
    recovery->is_pumping = false;
    recovery_drop(recovery);
}

static void writer_pumped(struct ledger *ledger) {
    recovery_pump(ledger->recovery);
}

void ledger_recoveries_tick(struct ledger_client *client) {
    rt_list_each_safe (link, &client->recoveries) {
        struct recovery *recovery = rt_container_of(link, struct recovery, link);
        ledger_recovery_hurry(&recovery->core);
        recovery_pump(recovery);
    }
}

// START

static rt_err in_recovery_apply(struct ledger_update *update) {
    if (update->next.state != PROTO_LEDGER_OPEN) return RT_EEXIST;
    update->next.state = PROTO_LEDGER_IN_RECOVERY;
    return RT_OK;
}

static void in_recovery_written(struct ledger_update *update, rt_err err) {
    struct recovery *recovery = rt_container_of(update, struct recovery, update);
    const struct proto_ledger_metadata *metadata = recovery->ledger->metadata;
    if (err || metadata->state == PROTO_LEDGER_CLOSED) {
        recovery_end(recovery, err);
        return;
    }
    const struct proto_ledger_segment *last = &metadata->segments[metadata->segment_count - 1];
    for (uint32_t i = 0; i < metadata->ensemble_size; i++) {
        recovery->members[i] = rt_arena_copy(&recovery->arena, last->bookies[i]);
        for (unsigned j = 0; j < recovery->open->forgetful_count; j++)
            if (rt_bytes_equal(recovery->open->forgetful[j], last->bookies[i]))
                recovery->forgetful |= ledger_slot_bit(i);
    }
    ledger_recovery_init(&recovery->core, &recovery->ledger->shape, last->first_entry);
    recovery->core.has_lossy_bookie = recovery->forgetful != 0;
    recovery->core.planted_bugs = recovery->ledger->client->options.planted_recovery_bugs;
    rt_list_push_back(&recovery->ledger->client->recoveries, &recovery->link);
    recovery_pump(recovery);
}

void ledger_recover(struct ledger *ledger, struct ledger_open *open, ledger_open_done_fn *done) {
    struct recovery *recovery = RT_NEW(struct recovery);
    recovery->ledger = ledger;
    recovery->open = open;
    recovery->done = done;
    recovery->holds = 1;
    recovery->newest_id = -1;
    rt_list_init(&recovery->link);
    ledger_hold(ledger);
    ledger->recovers = true;
    ledger->recovery = recovery;
    ledger->pumped = writer_pumped;
    recovery->update.apply = in_recovery_apply;
    recovery->update.done = in_recovery_written;
    ledger_update_start(&recovery->update, ledger);
}
