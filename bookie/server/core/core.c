// Kinds of requests, start of calls, loading of ledger records, the deferred task, and the life of
// the core.
#include "bookie/server/core/core_internal.h"

#include <assert.h>

enum { BATCH_READ_BYTES_MAX = 5 << 20, PARKED_BYTES_MAX = 64 << 20, LOG_BURST = 10 };

// KINDS OF REQUESTS

struct call_kind {
    // What can be checked without the ledger record.
    enum proto_bk_code (*check)(struct bookie_call *call);
    void (*run)(struct bookie_call *call);  // after the ledger record was loaded
    bool has_no_ledger;
};

static void read_run(struct bookie_call *call) {
    if (call->request.flags & (unsigned)PROTO_BK_FENCE)
        bookie_fence_run(call);
    else if (bookie_poll_is(call))
        bookie_poll_run(call);
    else
        bookie_read_go(call);
}

static const struct call_kind kinds[PROTO_BK_KINDS] = {
    [PROTO_BK_ADD] = {.check = bookie_add_check, .run = bookie_add_run},
    [PROTO_BK_READ] = {.check = bookie_read_check, .run = read_run},
    [PROTO_BK_BATCH_READ] = {.check = bookie_read_check, .run = read_run},
    [PROTO_BK_WRITE_LAC] = {.check = bookie_lac_write_check, .run = bookie_lac_write_run},
    [PROTO_BK_READ_LAC] = {.run = bookie_lac_read_run},
    [PROTO_BK_FORCE_LEDGER] = {.run = bookie_append_start, .has_no_ledger = true},
    [PROTO_BK_LIST_ENTRIES] = {.run = bookie_list_run},
};

// LOADING LEDGER RECORDS

static void loaded(struct bookie_ledger_op *op, rt_err err, struct bookie_ledger *ledger) {
    struct core_load *load = rt_container_of(op, struct core_load, op);
    struct bookie_core *core = load->core;
    if (err && rt_log_allows(&core->log_limit, "bookie"))
        rt_log_error("bookie", "ledger record not read ledger=%lld err=%s", (long long)load->id,
                     rt_err_name(err));
    // Calls that arrive during the loop are appended to the list, so the calls of a ledger keep
    // their order.
    while (!rt_list_is_empty(&load->waiting)) {
        struct bookie_call *call =
            rt_container_of(rt_list_pop_front(&load->waiting), struct bookie_call, link);
        call->state = CALL_RUNNING;
        if (err) {
            bookie_call_finish(call, PROTO_BK_IO);
            continue;
        }
        call->ledger = bookie_ledger_try_acquire(core->options.store, load->id);
        assert(call->ledger == ledger);
        kinds[call->request.kind].run(call);
    }
    HASH_DEL(core->loads, load);
    if (ledger) bookie_ledger_release(core->options.store, ledger);
    rt_free(load);
    core->under_way--;
    bookie_core_maybe_closed(core);
}

static void load_wait(struct bookie_call *call, struct core_load *load) {
    if (!bookie_call_try_hold_frame(call)) {
        bookie_call_finish(call, PROTO_BK_TOO_MANY_REQUESTS);
        return;
    }
    call->state = CALL_LOADING;
    rt_list_push_back(&load->waiting, &call->link);
}

static struct core_load *load_start(struct bookie_core *core, int64_t id) {
    struct core_load *load = RT_NEW(struct core_load);
    load->id = id;
    load->core = core;
    load->op.done = loaded;
    rt_list_init(&load->waiting);
    HASH_ADD(hh, core->loads, id, sizeof(load->id), load);
    core->under_way++;
    bookie_ledger_acquire(core->options.store, &load->op, id);
    return load;
}

static void ledger_find(struct bookie_call *call) {
    struct bookie_core *core = call->core;
    int64_t id = call->request.ledger;
    struct core_load *load = NULL;
    if (core->loads) HASH_FIND(hh, core->loads, &id, sizeof(id), load);
    if (!load) {
        call->ledger = bookie_ledger_try_acquire(core->options.store, id);
        if (call->ledger) {
            kinds[call->request.kind].run(call);
            return;
        }
        load = load_start(core, id);
    }
    load_wait(call, load);
}

// CALLS

static void call_init(struct bookie_core *core, struct bookie_call *call) {
    const struct proto_bk_request *request = &call->request;
    assert(call->state == CALL_IDLE && !call->bodies && !call->ledger && !call->holds_frame);
    call->core = core;
    call->state = CALL_RUNNING;
    call->prefixes = 0;
    call->is_abandoned = false;
    call->body_bytes = 0;
    rt_list_init(&call->link);
    rt_list_init(&call->poll_link);
    rt_buf_clear(&call->scratch);
    call->response = (struct proto_bk_response){.form = request->form,
                                                .kind = request->kind,
                                                .operation = request->operation,
                                                .request_id = request->request_id,
                                                .ledger = request->ledger,
                                                .entry = request->entry};
    core->under_way++;
}

bool bookie_core_call(struct bookie_core *core, struct bookie_call *call) {
    const struct call_kind *kind = &kinds[call->request.kind];
    assert(kind->run && call->done && !core->closed);
    call_init(core, call);
    call->is_starting = true;
    enum proto_bk_code code = call->request.ledger < 0 ? PROTO_BK_BAD_REQUEST : PROTO_BK_OK;
    if (!code && kind->check) code = kind->check(call);
    if (code)
        bookie_call_finish(call, code);
    else if (kind->has_no_ledger)
        kind->run(call);
    else
        ledger_find(call);
    call->is_starting = false;
    if (!call->holds_frame) call->frame = call->payload = (struct rt_slice){0};
    return call->state == CALL_IDLE;
}

void bookie_core_abandon(struct bookie_core *core, struct bookie_call *call) {
    assert(call->core == core && call->state != CALL_IDLE);
    call->is_abandoned = true;
    if (call->state == CALL_READING) {
        bookie_store_read_cancel(core->options.store, &call->read);
        core->stats.reads_in_progress--;
    }
    if (call->state == CALL_READING || call->state == CALL_QUEUED || call->state == CALL_POLLING)
        bookie_call_wake(call);
}

// THE DEFERRED TASK: work that must not run inside the function that caused it.

static void task_run(struct rt_task *task) {
    struct bookie_core *core = rt_container_of(task, struct bookie_core, task);
    struct rt_list woken;
    core->task_queued = false;
    core->under_way++;  // keeps the core from being freed in this function
    rt_list_init(&woken);
    rt_list_splice(&woken, &core->woken);
    while (!rt_list_is_empty(&woken)) {
        struct bookie_call *call =
            rt_container_of(rt_list_pop_front(&woken), struct bookie_call, link);
        call->state = CALL_RUNNING;
        if (call->is_abandoned)
            bookie_call_finish(call, PROTO_BK_IO);
        else
            bookie_poll_answer(call);
    }
    bookie_append_pump(core);
    bookie_add_pump(core);
    bookie_read_pump(core);
    bookie_core_update_congestion(core);
    core->under_way--;
    bookie_core_maybe_closed(core);
}

void bookie_core_on_drained(struct bookie_core *core) {
    bookie_core_run_later(core);
}

// STATE

void bookie_core_set_read_only(struct bookie_core *core, bool read_only, bool room_for_recovery) {
    core->read_only = read_only;
    core->room_for_recovery = room_for_recovery;
    bookie_core_run_later(core);  // answers the parked adds and checks for congestion again
}

void bookie_core_on_deletion(struct bookie_core *core, int64_t ledger, bool was_fenced) {
    struct bookie_recently_deleted *set = was_fenced ? &core->deleted_fenced : &core->deleted;
    bookie_recently_deleted_add(set, ledger, rt_loop_now(core->loop));
}

void bookie_core_set_suspects(struct bookie_core *core, const int64_t *ledgers, unsigned count) {
    for (unsigned i = 0; i < count; i++) core->suspects[i] = ledgers[i];
    core->suspect_count = count;
}

void bookie_core_wake_polls(struct bookie_core *core, int64_t id) {
    struct bookie_ledger *ledger = bookie_ledger_try_acquire(core->options.store, id);
    if (!ledger) return;  // then it has no long polls either
    bookie_polls_wake(core, ledger, true);
    bookie_ledger_release(core->options.store, ledger);
}

struct bookie_core_stats bookie_core_stats(const struct bookie_core *core) {
    return core->stats;
}

void bookie_core_measure(struct bookie_core *core, enum proto_bk_kind kind,
                         struct rt_histogram *latencies) {
    core->latencies[kind] = latencies;
}

// LIFE

struct bookie_core *bookie_core_new(struct rt_machine *machine, struct rt_loop *loop,
                                    const struct bookie_core_options *options) {
    struct bookie_core *core = RT_NEW(struct bookie_core);
    assert(options->journal_count > 0 && options->journal_count <= BOOKIE_JOURNALS_MAX);
    core->machine = machine;
    core->loop = loop;
    core->options = *options;
    core->log_limit.burst = LOG_BURST;
    if (!core->options.batch_read_bytes_max)
        core->options.batch_read_bytes_max = BATCH_READ_BYTES_MAX;
    if (!core->options.frame_size_max) core->options.frame_size_max = PROTO_BK_FRAME_MAX;
    if (!core->options.parked_bytes_max) core->options.parked_bytes_max = PARKED_BYTES_MAX;
    core->journals = rt_alloc_zero(options->journal_count, sizeof(*core->journals));
    for (unsigned i = 0; i < options->journal_count; i++) rt_list_init(&core->journals[i].appends);
    rt_list_init(&core->parked);
    rt_list_init(&core->parked_large);
    rt_list_init(&core->reads);
    rt_list_init(&core->polls);
    rt_list_init(&core->woken);
    rt_task_init(&core->task, task_run, "bookie.core");
    return core;
}

void bookie_core_close(struct bookie_core *core, struct rt_task *closed) {
    assert(!core->closed);
    core->closed = closed;
    while (!rt_list_is_empty(&core->polls))
        bookie_call_wake(rt_container_of(core->polls.next, struct bookie_call, poll_link));
    bookie_core_maybe_closed(core);
}
