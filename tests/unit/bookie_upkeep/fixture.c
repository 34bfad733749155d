#include "tests/unit/bookie_upkeep/fixture.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/journal/journal.h"

enum { STEPS_MAX = 100000, STEP_MS = 20 };

static struct fixture *fixture_of(struct stage *stage) {
    return rt_container_of(stage, struct fixture, stage);
}

void fixture_wait(struct fixture *fixture) {
    for (unsigned i = 0; i < STEPS_MAX && !fixture->is_done; i++)
        stage_run(&fixture->stage, STEP_MS);
    cr_assert(fixture->is_done, "it never ends");
}

static void act(struct fixture *fixture, void (*run)(struct stage *stage)) {
    fixture->is_done = false;
    stage_act(&fixture->stage, run);
}

// EVENTS

static struct bookie_mark journal_end(struct bookie_store_events *events, unsigned journal) {
    (void)journal;
    return bookie_journal_end(rt_container_of(events, struct fixture, store_events)->journal);
}

static void flushed(struct bookie_store_events *events, const struct bookie_mark *marks,
                    unsigned count) {
    struct fixture *fixture = rt_container_of(events, struct fixture, store_events);
    if (count > 0 && fixture->journal) bookie_journal_release(fixture->journal, marks[0]);
}

static void store_drained(struct bookie_store_events *events) {
    struct fixture *fixture = rt_container_of(events, struct fixture, store_events);
    if (fixture->core) bookie_core_on_drained(fixture->core);
}

static void store_failed(struct bookie_store_events *events, rt_err err, const char *what) {
    (void)events;
    cr_assert_fail("%s: %s", what, rt_err_name(err));
}

static void journal_drained(struct bookie_journal_events *events) {
    struct fixture *fixture = rt_container_of(events, struct fixture, journal_events);
    if (fixture->core) bookie_core_on_drained(fixture->core);
}

static void journal_failed(struct bookie_journal_events *events, rt_err err, const char *what) {
    (void)events;
    cr_assert_fail("%s: %s", what, rt_err_name(err));
}

static struct meta_client *metadata(struct bookie_upkeep_events *events) {
    return rt_container_of(events, struct fixture, events)->stage.client;
}

static void damaged(struct bookie_store_events *events, const struct bookie_damage *damage) {
    struct fixture *fixture = rt_container_of(events, struct fixture, store_events);
    if (fixture->upkeep) bookie_upkeep_on_damage(fixture->upkeep, damage);
}

static void repair_request_run(struct bookie_repairer *repairer,
                               struct bookie_repair_request *repair_request) {
    struct fixture *fixture = rt_container_of(repairer, struct fixture, repairer);
    cr_assert_null(fixture->repair_request);
    fixture->repair_request = repair_request;
    fixture->repair_requests++;
}

static void repair_request_forget(struct bookie_repairer *repairer,
                                  struct bookie_repair_request *repair_request) {
    struct fixture *fixture = rt_container_of(repairer, struct fixture, repairer);
    cr_assert_eq(fixture->repair_request, repair_request);
    fixture->repair_request = NULL;
}

// OPENING

static void store_open(struct fixture *fixture, struct rt_machine *machine, struct rt_why *why) {
    static const char *const dirs[] = {"ledgers"};
    const struct bookie_store_options options = {.ledger_dirs = dirs,
                                                 .ledger_dir_count = 1,
                                                 .index_dir = "index",
                                                 .journal_count = 1,
                                                 .write_cache_bytes = 1 << 20,
                                                 .read_cache_bytes = 64 << 10,
                                                 .index_cache_bytes = 1 << 20,
                                                 .file_bytes_max = fixture->file_bytes_max,
                                                 .extent_bytes = 4 << 10,
                                                 .events = &fixture->store_events};
    fixture->store_events = (struct bookie_store_events){.journal_end = journal_end,
                                                         .flushed = flushed,
                                                         .drained = store_drained,
                                                         .failed = store_failed,
                                                         .damaged = damaged};
    rt_err err =
        bookie_store_open_now(machine, fixture->stage.loop, &options, &fixture->store, why);
    cr_assert(!err, "%s", why->text);
}

static void open_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    struct rt_machine *machine = rt_loop_machine(stage->loop);
    struct rt_why why = {{0}};
    store_open(fixture, machine, &why);
    fixture->journal_events =
        (struct bookie_journal_events){.failed = journal_failed, .drained = journal_drained};
    const struct bookie_journal_options options = {.directory = "journal",
                                                   .owner = 1,
                                                   .segment_bytes = 1 << 20,
                                                   .queue_bytes_max = 256 << 10,
                                                   .spare_max = 1,
                                                   .sync = true,
                                                   .events = &fixture->journal_events};
    rt_err err =
        bookie_journal_open_now(machine, stage->loop, &options,
                                bookie_store_mark(fixture->store, 0), &fixture->journal, &why);
    cr_assert(!err, "%s", why.text);
    const struct bookie_core_options core = {.store = fixture->store,
                                             .journals = &fixture->journal,
                                             .journal_count = 1,
                                             .journal_writes = true};
    fixture->core = bookie_core_new(machine, stage->loop, &core);
    fixture->is_done = true;
}

struct fixture *fixture_new(void) {
    struct fixture *fixture = calloc(1, sizeof(*fixture));
    cr_assert_not_null(fixture);
    stage_init(&fixture->stage);
    tree_init(&fixture->tree, fixture);
    fixture->stage.fakes[0].serve = tree_serve;
    fixture->file_bytes_max = 64 << 10;
    fixture->body_size = 100;
    fixture->options =
        (struct bookie_upkeep_options){.root = "/ledgers",
                                       .instance = RT_BYTES_LITERAL(FIXTURE_INSTANCE),
                                       .bookie_id = "here:3181",
                                       .minor_live = 200,
                                       .major_live = 800,
                                       .minor_interval_s = 3600,
                                       .major_interval_s = 86400,
                                       .events = &fixture->events};
    fixture->events = (struct bookie_upkeep_events){metadata};
    fixture->repairer = (struct bookie_repairer){repair_request_run, repair_request_forget};
    stage_open(&fixture->stage);
    act(fixture, open_act);
    fixture_wait(fixture);
    return fixture;
}

static void upkeep_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    fixture->options.store = fixture->store;
    fixture->options.core = fixture->core;
    fixture->upkeep = bookie_upkeep_new(stage->loop, &fixture->options);
}

void fixture_upkeep_open(struct fixture *fixture) {
    stage_act(&fixture->stage, upkeep_act);
}

// CLOSING, in the order of a bookie: the session, core, store, journal

static void part_closed(struct rt_task *task) {
    struct fixture *fixture = rt_container_of(task, struct fixture, closed);
    unsigned closing = fixture->closings++;
    if (closing == 0) {
        bookie_store_close(fixture->store, &fixture->closed);
    } else if (closing == 1) {
        bookie_journal_close(fixture->journal, &fixture->closed);
    } else {
        bookie_upkeep_free(fixture->upkeep);
        fixture->is_done = true;
    }
}

static void stop_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    if (fixture->upkeep) bookie_upkeep_stop(fixture->upkeep);
}

static void close_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    rt_task_init(&fixture->closed, part_closed, "test.closed");
    bookie_core_close(fixture->core, &fixture->closed);
}

void fixture_free(struct fixture *fixture) {
    stage_act(&fixture->stage, stop_act);
    if (fixture->stage.client) stage_close(&fixture->stage);
    act(fixture, close_act);
    fixture_wait(fixture);
    cr_assert(!rt_sim_failed(fixture->stage.sim), "%s", rt_sim_failure(fixture->stage.sim));
    rt_sim_free(fixture->stage.sim);
    rt_buf_fini(&fixture->tree.metadata);
    free(fixture);
}

// CALLS

static void answered(struct bookie_call *call) {
    struct fixture *fixture = rt_container_of(call, struct fixture, call);
    fixture->code = call->response.code;
    bookie_call_fini(call);
    fixture->is_done = true;
}

static void call_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    struct proto_bk_request *request = &fixture->call.request;
    bool is_add = request->kind == PROTO_BK_ADD;
    memset(fixture->packet, 'k', FIXTURE_KEY);
    struct rt_writer w = rt_writer_over(fixture->packet + FIXTURE_KEY, fixture->body_size);
    rt_write_be64(&w, (uint64_t)fixture->ledger);
    rt_write_be64(&w, (uint64_t)fixture->entry);
    rt_write_be64(&w, (uint64_t)(fixture->entry - 1));
    request->form = PROTO_BK_V2;
    request->flags = fixture->flags | PROTO_BK_HAS_KEY;
    request->ledger = fixture->ledger;
    request->entry = fixture->entry;
    request->key = RT_BYTES(fixture->packet, FIXTURE_KEY);
    if (is_add) request->body = RT_BYTES(fixture->packet + FIXTURE_KEY, fixture->body_size);
    fixture->call.frame = rt_slice_static(RT_BYTES(fixture->packet, sizeof(fixture->packet)));
    fixture->call.done = answered;
    if (bookie_core_call(fixture->core, &fixture->call)) answered(&fixture->call);
}

static enum proto_bk_code call(struct fixture *fixture, enum proto_bk_kind kind, int64_t ledger,
                               int64_t entry, unsigned flags) {
    fixture->call = (struct bookie_call){.request.kind = kind};
    fixture->ledger = ledger;
    fixture->entry = entry;
    fixture->flags = flags;
    act(fixture, call_act);
    fixture_wait(fixture);
    return fixture->code;
}

enum proto_bk_code fixture_add(struct fixture *fixture, int64_t ledger, int64_t entry,
                               unsigned flags) {
    return call(fixture, PROTO_BK_ADD, ledger, entry, flags);
}

enum proto_bk_code fixture_read(struct fixture *fixture, int64_t ledger, int64_t entry,
                                unsigned flags) {
    return call(fixture, PROTO_BK_READ, ledger, entry, flags);
}

void fixture_fill(struct fixture *fixture, int64_t first, int64_t last) {
    for (int64_t ledger = first;; ledger++) {
        tree_add(&fixture->tree, ledger);
        cr_assert_eq(fixture_add(fixture, ledger, 0, 0), PROTO_BK_OK);
        if (ledger == last) return;
    }
}

bool fixture_has(struct fixture *fixture, int64_t ledger) {
    enum proto_bk_code code = fixture_read(fixture, ledger, 0, 0);
    cr_assert(code == PROTO_BK_OK || code == PROTO_BK_NO_ENTRY || code == PROTO_BK_NO_LEDGER);
    return code == PROTO_BK_OK;
}

static void flush_done(struct bookie_flush_op *op, rt_err err) {
    cr_assert(!err);
    rt_container_of(op, struct fixture, flush)->is_done = true;
}

static void flush_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    fixture->flush.done = flush_done;
    bookie_store_flush(fixture->store, &fixture->flush);
}

void fixture_flush(struct fixture *fixture) {
    act(fixture, flush_act);
    fixture_wait(fixture);
}

// UPKEEP

static void force_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    bookie_upkeep_force(fixture->upkeep, fixture->wants_major, fixture->wants_minor);
}

struct bookie_upkeep_status fixture_status(struct fixture *fixture) {
    return bookie_upkeep_status(fixture->upkeep);
}

void fixture_wait_forced(struct fixture *fixture) {
    for (unsigned i = 0; i < STEPS_MAX && fixture_status(fixture).is_forced; i++)
        stage_run(&fixture->stage, STEP_MS);
    cr_assert(!fixture_status(fixture).is_forced, "it never ends");
}

void fixture_force(struct fixture *fixture, bool major, bool minor) {
    fixture->wants_major = major;
    fixture->wants_minor = minor;
    stage_act(&fixture->stage, force_act);
    fixture_wait_forced(fixture);
}

// REPAIR JOBS

const struct bookie_repair_request *fixture_repair_request(struct fixture *fixture) {
    for (unsigned i = 0; i < STEPS_MAX && !fixture->repair_request; i++)
        stage_run(&fixture->stage, STEP_MS);
    cr_assert_not_null(fixture->repair_request, "there is no repair_request");
    return fixture->repair_request;
}

void fixture_no_repair_request(struct fixture *fixture, uint64_t ms) {
    for (uint64_t i = 0; i < ms && !fixture->repair_request; i += STEP_MS)
        stage_run(&fixture->stage, STEP_MS);
    cr_assert_null(fixture->repair_request);
}

static void repair_request_end_act(struct stage *stage) {
    struct fixture *fixture = fixture_of(stage);
    struct bookie_repair_request *repair_request = fixture->repair_request;
    fixture->repair_request = NULL;
    if (repair_request->in_limbo && !fixture->repair_request_err)
        repair_request->settled(repair_request);
    repair_request->done(repair_request, fixture->repair_request_err);
}

void fixture_repair_request_end(struct fixture *fixture, rt_err err) {
    (void)fixture_repair_request(fixture);
    fixture->repair_request_err = err;
    stage_act(&fixture->stage, repair_request_end_act);
}
