// Adds: admission, put into the write cache, and waiting for room.
//
// An add that finds no room in the write cache or the journal is parked before it has changed
// anything. All later adds are parked behind it, so that adds keep their order. A parked add is
// checked again from the beginning when it is retried, because the ledger may have been fenced
// meanwhile. Adds above BOOKIE_LARGE_BYTES are parked in a list of their own, which delays no
// others. A few adds above BOOKIE_BULK_BYTES wait there too, and delay only the adds of their
// ledger. That list is the first to get new room: from the moment that there may be some until the
// list is retried, which is at most one turn of the loop, new adds are parked.
//
// An entry is put into the write cache and then appended to the journal. Under load it is the other
// way round, so that the write cache can reference the journal's copy (add_shared). Large entries
// are written by the store instead of the journal (add_direct).
#include <assert.h>
#include <string.h>

#include "bookie/server/core/core_internal.h"
#include "proto/bookkeeper/ledger_entry.h"

struct bookie_add_entry bookie_add_entry_of(const struct bookie_call *call) {
    return (struct bookie_add_entry){{call->request.body, rt_slice_bytes(call->payload)},
                                     call->request.body.size + call->payload.size};
}

bool bookie_add_is_large(const struct bookie_call *call) {
    return bookie_add_entry_of(call).size > BOOKIE_LARGE_BYTES;
}

// The ids at the start of the body are stored and replayed, so they must equal those of the
// request.
enum proto_bk_code bookie_add_check(struct bookie_call *call) {
    const struct proto_bk_request *request = &call->request;
    struct proto_entry_ids ids;
    if (bookie_add_entry_of(call).size > BOOKIE_BODY_MAX) return PROTO_BK_BAD_REQUEST;
    if (proto_entry_ids_read(request->body, &ids)) return PROTO_BK_BAD_REQUEST;
    if (ids.ledger != request->ledger || ids.entry != request->entry) return PROTO_BK_BAD_REQUEST;
    return PROTO_BK_OK;
}

static bool was_fenced_and_deleted(struct bookie_core *core, const struct bookie_ledger *ledger) {
    return core->deleted_fenced.count &&
           bookie_recently_deleted_has(&core->deleted_fenced, ledger->id, rt_loop_now(core->loop));
}

static bool is_suspect(const struct bookie_core *core, int64_t ledger) {
    for (unsigned i = 0; i < core->suspect_count; i++) {
        if (core->suspects[i] == ledger) return true;
    }
    return false;
}

// The checks are in the order of docs/protocols/bookkeeper.md, 1.7.
static enum proto_bk_code add_verdict(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    const struct bookie_ledger *ledger = call->ledger;
    unsigned flags = call->request.flags;
    bool may_write =
        !core->read_only || (core->room_for_recovery && (flags & (unsigned)PROTO_BK_HIGH_PRIORITY));
    if (core->has_failed) return PROTO_BK_IO;
    if (!may_write) return PROTO_BK_READ_ONLY;
    if (!bookie_key_is_accepted(ledger, call->request.key)) return PROTO_BK_UNAUTHORIZED;
    if (flags & (unsigned)PROTO_BK_RECOVERY)
        return is_suspect(core, ledger->id) ? PROTO_BK_IO : PROTO_BK_OK;
    if (ledger->fenced || was_fenced_and_deleted(core, ledger)) return PROTO_BK_FENCED;
    return ledger->limbo ? PROTO_BK_UNAUTHORIZED : PROTO_BK_OK;
}

// Marks the key and fence records that the journal needs before the entry.
static void prefixes_mark(struct bookie_call *call, bool is_new) {
    struct bookie_core *core = call->core;
    struct bookie_ledger *ledger = call->ledger;
    // A key record without its entries would make the ledger known after a crash that took them.
    bool has_new_key = bookie_key_adopt(core, ledger, call->request.key, is_new);
    if (has_new_key && core->options.journal_writes) call->prefixes |= PREFIX_KEY;
    if (!ledger->fenced && was_fenced_and_deleted(core, ledger)) {
        // The deleted ledger was replicated back to this bookie. Its old writer stays fenced, also
        // after the week.
        bookie_fence_begin(core, ledger);
        call->prefixes |= PREFIX_FENCE;
    }
}

static bool needs_prefixes(const struct bookie_call *call) {
    const struct bookie_ledger *ledger = call->ledger;
    return !ledger->exists || bookie_key_is_new(ledger, call->request.key) ||
           (!ledger->fenced && was_fenced_and_deleted(call->core, ledger));
}

static bool has_room(const struct bookie_core *core, int64_t ledger) {
    unsigned max = core->options.adds_in_progress_max;
    if (max && core->stats.adds_in_progress >= max) return false;
    return !bookie_append_is_held_up(core, ledger);
}

static void entry_was_put(struct bookie_call *call, size_t size) {
    struct bookie_core *core = call->core;
    core->stats.add_bytes += size;
    core->stats.adds_in_progress++;
    call->is_counted = true;
    if (call->ledger->user) bookie_polls_wake(core, call->ledger, false);
}

// Returns false if the entry was neither appended nor put.
static bool add_shared(struct bookie_call *call, const struct proto_entry_ids *ids) {
    if (needs_prefixes(call) || bookie_add_entry_of(call).size > BOOKIE_BULK_BYTES) return false;
    const struct rt_slice body = bookie_append_shared(call);
    if (!body.data) return false;
    bookie_store_put_shared(call->core->options.store, call->ledger, ids->entry, ids->lac, body);
    entry_was_put(call, body.size);
    return true;
}

// RT_EAGAIN: the entry has to be journaled. A ledger's first entry goes there with its key,
// unless it would hold up the journal.
static rt_err add_direct(struct bookie_call *call, const struct proto_entry_ids *ids) {
    struct bookie_ledger *ledger = call->ledger;
    const size_t size = bookie_add_entry_of(call).size;
    const bool is_first = needs_prefixes(call);
    uint8_t key[BOOKIE_KEY_MAX];
    const size_t key_size = call->request.key.size;
    if (is_first && (size <= BOOKIE_BULK_BYTES || ledger->exists ||
                     was_fenced_and_deleted(call->core, ledger) ||
                     !bookie_append_has_room_for_key(call->core, ledger->id)))
        return RT_EAGAIN;
    // The request is released with the put.
    if (is_first && key_size) memcpy(key, call->request.key.data, key_size);
    rt_err err = bookie_append_direct(call, ids->entry, ids->lac);
    if (err) return err;
    if (is_first) {
        bookie_key_adopt(call->core, ledger, RT_BYTES(key, key_size), true);
        bookie_append_key(call);
    }
    entry_was_put(call, size);
    return RT_OK;
}

// Without journalWriteData only a fence record is journaled, which contains the key.
static void add_put(struct bookie_call *call, bool is_new) {
    struct bookie_core *core = call->core;
    prefixes_mark(call, is_new);
    entry_was_put(call, bookie_add_entry_of(call).size);
    if (core->options.journal_writes || call->prefixes)
        bookie_append_start(call);
    else
        bookie_call_finish(call, PROTO_BK_OK);
}

// Returns false if there is no room; nothing was changed then.
static bool add_try(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    const struct proto_bk_request *request = &call->request;
    struct proto_entry_ids ids;
    enum proto_bk_code code = add_verdict(call);
    if (code) {
        bookie_call_finish(call, code);
        return true;
    }
    if (!has_room(core, request->ledger)) return false;
    bool is_new = !call->ledger->exists;
    rt_err err = proto_entry_ids_read(request->body, &ids);
    assert(!err);  // bookie_add_check() has read them before
    err = add_direct(call, &ids);
    if (!err || (err == RT_EAGAIN && add_shared(call, &ids))) return true;
    const struct bookie_add_entry entry = bookie_add_entry_of(call);
    if (err == RT_EAGAIN)
        err =
            bookie_store_put(core->options.store, call->ledger, ids.entry, ids.lac, entry.parts, 2);
    if (err == RT_EBUSY) return false;
    if (err)
        bookie_call_finish(call, PROTO_BK_IO);
    else
        add_put(call, is_new);
    return true;
}

static bool has_parked_large(const struct bookie_core *core) {
    rt_list_each (link, &core->parked_large) {
        if (bookie_add_is_large(rt_container_of(link, struct bookie_call, link))) return true;
    }
    return false;
}

// The list of large adds does not make the bookie stop reading, so it gets only half of the memory.
static struct rt_list *parking_of(const struct bookie_call *call) {
    struct bookie_core *core = call->core;
    size_t size = bookie_add_entry_of(call).size;
    bool is_apart = size > BOOKIE_BULK_BYTES && rt_list_is_empty(&core->parked) &&
                    !has_parked_large(core) &&
                    core->stats.parked_bytes + size <= core->options.parked_bytes_max / 2;
    return is_apart || bookie_add_is_large(call) ? &core->parked_large : &core->parked;
}

static bool add_try_in_order(struct bookie_call *call, const struct rt_list *parked) {
    struct bookie_core *core = call->core;
    if (parked == &core->parked_large) return add_try(call);
    rt_list_each (link, &core->parked_large) {
        const struct bookie_call *earlier = rt_container_of(link, struct bookie_call, link);
        if (earlier->ledger == call->ledger && !bookie_add_is_large(earlier)) return false;
    }
    return add_try(call);
}

void bookie_add_run(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct rt_list *parked = parking_of(call);
    bool gives_way = core->is_retry_due && !rt_list_is_empty(&core->parked_large);
    if (rt_list_is_empty(parked) && !gives_way && add_try_in_order(call, parked)) return;
    if (!bookie_call_try_hold_frame(call)) {
        bookie_call_finish(call, PROTO_BK_TOO_MANY_REQUESTS);
        return;
    }
    call->state = CALL_PARKED;
    rt_list_push_back(parked, &call->link);
    bookie_core_update_congestion(core);
}

static void parked_retry(struct rt_list *parked) {
    while (!rt_list_is_empty(parked)) {
        struct bookie_call *call =
            rt_container_of(rt_list_pop_front(parked), struct bookie_call, link);
        call->state = CALL_RUNNING;
        if (add_try_in_order(call, parked)) continue;
        call->state = CALL_PARKED;
        rt_list_push_front(parked, &call->link);
        return;
    }
}

void bookie_add_pump(struct bookie_core *core) {
    parked_retry(&core->parked_large);
    core->is_retry_due = core->task_queued;
    parked_retry(&core->parked);
}
