// Journal appends. A record is appended at once if the journal has room, else its call waits in the
// queue of that journal. While a call waits there, no further add is put into the store for that
// journal, so the queue contains at most one add, and small records: fences, LACs, forces.
#include <assert.h>

#include "bookie/server/core/core_internal.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/digest/crc32c.h"
#include "runtime/planted.h"
#include "runtime/prefetch.h"

// A key or fence record that is appended before a call's own record. The call does not wait for its
// completion, but fencing reads wait for a fence record.
struct side_append {
    struct bookie_core *core;
    struct bookie_ledger *fenced;  // of a fence record: its ledger, held; else NULL
    struct bookie_journal_op op;
};

static struct bookie_journal *journal_of(const struct bookie_core *core, int64_t ledger) {
    struct bookie_journal *journal = core->options.journals[bookie_journal_index(core, ledger)];
    assert(journal);
    return journal;
}

static struct rt_bytes key_of(const struct bookie_ledger *ledger) {
    return RT_BYTES(ledger->key, ledger->key_size);
}

static rt_err meta_append(struct bookie_core *core, struct bookie_journal_op *op,
                          enum bookie_record_kind kind, int64_t ledger, struct rt_bytes body) {
    uint8_t head[BOOKIE_RECORD_HEAD];
    bookie_record_head(kind, ledger, body.size, head);
    const struct rt_bytes parts[] = {RT_BYTES(head, sizeof(head)), body};
    struct bookie_journal *journal = journal_of(core, ledger);
    if (rt_planted(core->options.planted_early_fence) && kind == BOOKIE_RECORD_FENCE)
        return bookie_journal_append_deferred(journal, op, parts, 2);
    return bookie_journal_append(journal, op, parts, 2);
}

// KEY AND FENCE RECORDS BEFORE A CALL'S OWN RECORD

static void side_appended(struct bookie_journal_op *op, rt_err err) {
    struct side_append *side = rt_container_of(op, struct side_append, op);
    struct bookie_core *core = side->core;
    struct bookie_ledger *fenced = side->fenced;
    rt_free(side);
    if (err) bookie_core_on_failed(core);
    if (fenced) {
        bookie_fence_end(fenced, NULL, !core->has_failed);
        bookie_ledger_release(core->options.store, fenced);
    }
    core->under_way--;
    bookie_core_maybe_closed(core);
}

static rt_err side_append(struct bookie_call *call, enum bookie_record_kind kind) {
    struct side_append *side = RT_NEW(struct side_append);
    side->core = call->core;
    side->op.done = side_appended;
    rt_err err =
        meta_append(call->core, &side->op, kind, call->request.ledger, key_of(call->ledger));
    if (err) {
        rt_free(side);
        return err;
    }
    call->core->under_way++;
    if (kind == BOOKIE_RECORD_FENCE)
        side->fenced = bookie_ledger_try_acquire(call->core->options.store, call->ledger->id);
    return RT_OK;
}

// Appends each record once. Records for which there is no room are retried together with the call's
// own record.
static rt_err prefixes_append(struct bookie_call *call) {
    rt_err err = RT_OK;
    if (call->prefixes & (unsigned)PREFIX_KEY) {
        err = side_append(call, BOOKIE_RECORD_KEY);
        if (!err) call->prefixes &= ~(unsigned)PREFIX_KEY;
    }
    if (!err && (call->prefixes & (unsigned)PREFIX_FENCE)) {
        err = side_append(call, BOOKIE_RECORD_FENCE);
        if (!err) call->prefixes &= ~(unsigned)PREFIX_FENCE;
    }
    return err;
}

// THE ORDER OF ANSWERS. The journal and direct writes complete independently, so the calls of a
// ledger are chained. An entry is then acknowledged only after the key record of its ledger, and a
// fence only after the entries that were accepted before it.

static bool is_fence(const struct bookie_call *call) {
    return call->request.kind == PROTO_BK_READ || call->request.kind == PROTO_BK_BATCH_READ;
}

static void append_answer(struct bookie_call *call) {
    bool has_failed = call->core->has_failed;
    if (is_fence(call))
        bookie_fence_end(call->ledger, call, !has_failed);
    else if (has_failed)
        bookie_call_finish(call, PROTO_BK_IO);
    else if (call->append_err)
        bookie_call_finish(call,
                           call->append_err == RT_ENOSPACE ? PROTO_BK_READ_ONLY : PROTO_BK_IO);
    else
        bookie_call_finish(call, PROTO_BK_OK);
}

static size_t chain_bytes(const struct bookie_ledger *ledger) {
    return ledger->last_append ? ledger->last_append->chain_bytes : 0;
}

// Called when the journal or the store has accepted the call's record.
static void chain_join(struct bookie_call *call) {
    struct bookie_ledger *ledger = call->ledger;
    call->appended_ns = rt_loop_now(call->core->loop);
    call->next_append = NULL;
    call->is_append_ended = false;
    call->append_err = RT_OK;
    call->open_writes = 1;
    call->has_earlier_append = ledger && ledger->last_append;
    if (!ledger) return;
    call->append_bytes = call->request.kind == PROTO_BK_ADD ? bookie_add_entry_of(call).size : 0;
    call->chain_bytes = chain_bytes(ledger) + call->append_bytes;
    if (ledger->last_append) ledger->last_append->next_append = call;
    ledger->last_append = call;
}

// Removes the first call of a chain, and returns the next one.
static struct bookie_call *chain_leave(struct bookie_call *call) {
    struct bookie_ledger *ledger = call->ledger;
    if (!ledger) return NULL;
    ledger->last_append->chain_bytes -= call->append_bytes;
    if (call->next_append)
        call->next_append->has_earlier_append = false;
    else
        ledger->last_append = NULL;
    return call->next_append;
}

static void chain_answer(struct bookie_call *call) {
    call->is_append_ended = true;
    while (call && call->is_append_ended && !call->has_earlier_append) {
        struct bookie_call *next = chain_leave(call);
        append_answer(call);
        call = next;
    }
}

static void delay_ended(struct rt_timer *timer) {
    chain_answer(rt_container_of(timer, struct bookie_call, timer));
}

// Re-replication sends a limited number of entries at a time, so later answers slow it down. The
// recovery of a ledger, for which a topic waits, has a high priority.
static uint64_t add_delay_ns(const struct bookie_call *call) {
    unsigned flags = call->request.flags;
    uint64_t now_ns = rt_loop_now(call->core->loop);
    if (call->request.kind != PROTO_BK_ADD || call->append_err || now_ns < call->appended_ns)
        return 0;
    if (flags & (unsigned)PROTO_BK_DEFERRED_SYNC) return 0;
    bool is_copy =
        (flags & (unsigned)PROTO_BK_RECOVERY) && !(flags & (unsigned)PROTO_BK_HIGH_PRIORITY);
    return bookie_store_record_add_latency(call->core->options.store, now_ns - call->appended_ns,
                                           is_copy);
}

static void append_ended(struct bookie_journal_op *op, rt_err err) {
    struct bookie_call *call = rt_container_of(op, struct bookie_call, journal);
    if (!call->append_err) call->append_err = err;
    if (--call->open_writes) return;
    if (call->next_append) rt_prefetch(call->next_append, offsetof(struct bookie_call, read));
    uint64_t delay_ns = add_delay_ns(call);
    if (!delay_ns) return chain_answer(call);
    rt_timer_init(&call->timer, call->core->loop, delay_ended, "bookie.copy");
    rt_timer_after(&call->timer, delay_ns);
}

// THE CALL'S OWN RECORD

static void record_appended(struct bookie_journal_op *op, rt_err err) {
    if (err) bookie_core_on_failed(rt_container_of(op, struct bookie_call, journal)->core);
    append_ended(op, err);
}

// The payload of an add from a client in this process was read for the digest of the entry. With a
// CRC32C digest, which is recognised by its size, that need not be repeated for the journal.
static bool has_trusted_crc32c(const struct bookie_call *call) {
    return call->payload.size >= RT_CRC32C_JOIN_MIN &&
           call->request.body.size == PROTO_ENTRY_CRC32C_HEAD;
}

static rt_err entry_append(struct bookie_call *call) {
    const struct proto_bk_request *request = &call->request;
    struct bookie_journal *journal = journal_of(call->core, request->ledger);
    const struct bookie_add_entry entry = bookie_add_entry_of(call);
    bool is_deferred = request->flags & (unsigned)PROTO_BK_DEFERRED_SYNC;
    if (bookie_add_is_large(call)) {
        call->journal.done = append_ended;
        return bookie_store_await_flush(call->core->options.store, &call->journal);
    }
    if (has_trusted_crc32c(call))
        return bookie_journal_append_summed(journal, &call->journal, entry.parts, 2,
                                            proto_entry_crc32c(request->body, call->payload.size),
                                            is_deferred);
    if (is_deferred) return bookie_journal_append_deferred(journal, &call->journal, entry.parts, 2);
    return bookie_journal_append(journal, &call->journal, entry.parts, 2);
}

static rt_err record_append(struct bookie_call *call) {
    const struct proto_bk_request *request = &call->request;
    struct bookie_core *core = call->core;
    call->journal.done = record_appended;
    switch (request->kind) {
    case PROTO_BK_ADD: return entry_append(call);
    case PROTO_BK_WRITE_LAC:
        return meta_append(core, &call->journal, BOOKIE_RECORD_EXPLICIT_LAC, request->ledger,
                           request->body);
    case PROTO_BK_FORCE_LEDGER:
        return bookie_journal_force(journal_of(core, request->ledger), &call->journal);
    case PROTO_BK_READ:
    case PROTO_BK_BATCH_READ:

        return meta_append(core, &call->journal, BOOKIE_RECORD_FENCE, request->ledger,
                           key_of(call->ledger));
    case PROTO_BK_UNKNOWN:
    case PROTO_BK_AUTH:
    case PROTO_BK_READ_LAC:
    case PROTO_BK_BOOKIE_INFO:
    case PROTO_BK_LIST_ENTRIES:
    case PROTO_BK_START_TLS:
    case PROTO_BK_KINDS: break;
    }
    rt_panic("a %s has no record", proto_bk_kind_name(request->kind));
}

static void append_refused(struct bookie_call *call, rt_err err) {
    struct bookie_core *core = call->core;

    if (!core->has_failed)
        rt_log_error("bookie", "journal append refused ledger=%lld err=%s",
                     (long long)call->request.ledger, rt_err_name(err));
    bookie_core_on_failed(core);
    if (call->prefixes & (unsigned)PREFIX_FENCE) bookie_fence_end(call->ledger, NULL, false);
    if (is_fence(call))
        bookie_fence_end(call->ledger, call, false);
    else
        bookie_call_finish(call, PROTO_BK_IO);
}

static bool has_own_record(const struct bookie_call *call) {
    return call->request.kind != PROTO_BK_ADD || call->core->options.journal_writes;
}

static void append_accepted(struct bookie_call *call) {
    call->state = CALL_APPENDING;
    chain_join(call);
    bookie_call_release_frame(call);  // journal and write cache have copies
}

// Returns false if the journal has no room; the call has to wait.
static bool append_try(struct bookie_call *call) {
    rt_err err = call->core->has_failed ? RT_EFAILED : prefixes_append(call);
    if (!err && !has_own_record(call)) {
        bookie_call_finish(call, PROTO_BK_OK);
        return true;
    }
    if (!err) err = record_append(call);
    if (err == RT_EBUSY) return false;
    if (err)
        append_refused(call, err);
    else
        append_accepted(call);
    return true;
}

void bookie_append_start(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct rt_list *waiting =
        &core->journals[bookie_journal_index(core, call->request.ledger)].appends;
    call->state = CALL_APPENDING;
    if (rt_list_is_empty(waiting) && append_try(call)) return;
    bookie_call_hold_frame(call);
    rt_list_push_back(waiting, &call->link);
    bookie_core_update_congestion(core);
}

struct rt_slice bookie_append_shared(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    struct bookie_journal *journal = journal_of(core, call->request.ledger);
    size_t size = bookie_add_entry_of(call).size;
    if (!core->options.journal_writes || !bookie_journal_may_share(journal, size) ||
        !bookie_store_make_room(core->options.store, call->ledger, size) || record_append(call))
        return (struct rt_slice){0};
    append_accepted(call);
    return bookie_journal_last_record(journal);
}

// What a ledger has in progress is about what it gets during two syncs, so it tells how long its
// runs in a batch are. An entry also follows its predecessor if that is still waiting.
rt_err bookie_append_direct(struct bookie_call *call, int64_t entry, int64_t lac) {
    const struct bookie_core_options *options = &call->core->options;
    struct bookie_ledger *ledger = call->ledger;
    const struct bookie_add_entry add = bookie_add_entry_of(call);
    if (!options->direct_bytes || !options->journal_writes) return RT_EAGAIN;
    if (call->request.flags & (unsigned)PROTO_BK_DEFERRED_SYNC) return RT_EAGAIN;
    if (!ledger->run && chain_bytes(ledger) + add.size < options->direct_bytes) return RT_EAGAIN;
    call->journal.done = append_ended;
    rt_err err =
        bookie_store_put_direct(options->store, ledger, entry, lac, add.parts, &call->journal);
    if (!err) append_accepted(call);
    return err;
}

struct key_write {
    struct bookie_call *call;
    struct bookie_journal_op op;
};

static void key_appended(struct bookie_journal_op *op, rt_err err) {
    struct key_write *write = rt_container_of(op, struct key_write, op);
    struct bookie_call *call = write->call;
    rt_free(write);
    record_appended(&call->journal, err);
}

bool bookie_append_has_room_for_key(const struct bookie_core *core, int64_t ledger) {
    return bookie_journal_has_room(journal_of(core, ledger), BOOKIE_RECORD_HEAD + BOOKIE_KEY_MAX);
}

void bookie_append_key(struct bookie_call *call) {
    assert(call->open_writes == 1);
    struct key_write *write = RT_NEW(struct key_write);
    *write = (struct key_write){call, {.done = key_appended}};
    call->open_writes++;
    rt_err err = meta_append(call->core, &write->op, BOOKIE_RECORD_KEY, call->request.ledger,
                             key_of(call->ledger));
    assert(err != RT_EBUSY);
    if (err) key_appended(&write->op, err);
}

bool bookie_append_is_held_up(const struct bookie_core *core, int64_t ledger) {
    return !rt_list_is_empty(&core->journals[bookie_journal_index(core, ledger)].appends);
}

static void journal_pump(struct rt_list *waiting) {
    while (!rt_list_is_empty(waiting)) {
        struct bookie_call *call =
            rt_container_of(rt_list_pop_front(waiting), struct bookie_call, link);
        if (append_try(call)) continue;
        rt_list_push_front(waiting, &call->link);
        return;
    }
}

void bookie_append_pump(struct bookie_core *core) {
    for (unsigned i = 0; i < core->options.journal_count; i++)
        journal_pump(&core->journals[i].appends);
}
