#include "tests/unit/bookie_core/fixture.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/digest/crc32c.h"
#include "tests/lib/entry_lists.h"

enum { SETTLE_MS = 5, BODY_HEAD = 24 };

// THE LOG OF RESPONSES

static void hear(struct fixture *fixture, const char *format, ...) RT_PRINTF(2, 3);
static void hear(struct fixture *fixture, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    size_t room = FIXTURE_LOG - fixture->log_size;
    int size = vsnprintf(fixture->log + fixture->log_size, room, format, arguments);
    va_end(arguments);
    cr_assert(size >= 0 && (size_t)size < room);
    fixture->log_size += (size_t)size;
}

static void hear_bodies(struct fixture *fixture, const struct bookie_call *call) {
    cr_assert_eq(call->response.has_body, call->body_count > 0);
    for (unsigned i = 0; i < call->body_count; i++) {
        struct rt_bytes payload = rt_bytes_skip(rt_slice_bytes(call->bodies[i]), BODY_HEAD);
        hear(fixture, "%s%.*s", i ? "," : "=", (int)payload.size, (const char *)payload.data);
    }
}

static void hear_list(struct fixture *fixture, const struct proto_bk_response *response) {
    struct rt_buf ids = {0};
    if (!response->entries.size) return;
    cr_assert_eq(test_entry_list_decode(response->entries, &ids), RT_OK);
    hear(fixture, "n=%zu", ids.size / sizeof(int64_t));
    rt_buf_fini(&ids);
}

static void hear_answer(struct fixture_call *own) {
    struct fixture *fixture = own->fixture;
    const struct bookie_call *call = &own->call;
    const struct proto_bk_response *response = &call->response;
    cr_assert_eq(response->kind, call->request.kind);
    cr_assert_eq(response->form, call->request.form);
    cr_assert_eq(response->ledger, call->request.ledger);
    cr_assert_eq(response->request_id, call->request.request_id);
    hear(fixture, "%u:%s", own->number, proto_bk_code_name(response->code));
    hear_bodies(fixture, call);
    if (response->entry != call->request.entry) hear(fixture, "@%lld", (long long)response->entry);
    if (response->has_max_lac) hear(fixture, "lac=%lld", (long long)response->max_lac);
    if (response->has_lac_body) {
        struct rt_reader r = rt_reader_over(rt_bytes_skip(response->lac_body, 8));
        hear(fixture, "explicit=%lld", (long long)rt_read_be64(&r));
    }
    if (response->has_last_entry) {
        struct rt_bytes last = rt_bytes_skip(response->last_entry, BODY_HEAD);
        hear(fixture, "last=%.*s", (int)last.size, (const char *)last.data);
    }
    hear_list(fixture, response);
    hear(fixture, " ");
}

static void answer(struct fixture_call *own) {
    struct fixture *fixture = own->fixture;
    hear_answer(own);
    fixture->answers++;
    own->is_used = false;
    bookie_call_fini(&own->call);
    if (fixture->answered) fixture->answered(fixture, own);
}

static void call_done(struct bookie_call *call) {
    answer(rt_container_of(call, struct fixture_call, call));
}

static void congested(struct bookie_core_events *events) {
    hear(rt_container_of(events, struct fixture, events), "congested ");
}

static void relieved(struct bookie_core_events *events) {
    hear(rt_container_of(events, struct fixture, events), "relieved ");
}

void fixture_expect(struct fixture *fixture, const char *expected) {
    cr_expect_str_eq(fixture->log, expected, "heard: %s\n expected: %s", fixture->log, expected);
    fixture->log_size = 0;
    fixture->log[0] = '\0';
}

void fixture_expect_journal(struct fixture *fixture, unsigned journal, const char *expected) {
    struct rt_buf text = {0};
    fake_journal_print(&fixture->journals[journal], &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_expect_str_eq((char *)text.data, expected, "the journal has: %s\n expected: %s",
                     (char *)text.data, expected);
    rt_buf_fini(&text);
}

// RUNNING CODE ON THE NODE

struct act {
    struct rt_task task;
    struct fixture *fixture;
    void (*run)(struct fixture *fixture);
    struct fixture_call *call;
    const struct proto_bk_request *request;
    bool is_done;
};

static void act_do(struct fixture *fixture, struct act *act, void (*run)(struct rt_task *task)) {
    act->fixture = fixture;
    rt_task_init(&act->task, run, "test act");
    rt_post(fixture->loop, &act->task);
    while (!act->is_done) cr_assert(rt_sim_step(fixture->sim));
    fixture_run(fixture, SETTLE_MS);
}

static void act_run(struct rt_task *task) {
    struct act *act = rt_container_of(task, struct act, task);
    act->run(act->fixture);
    act->is_done = true;
}

void fixture_run(struct fixture *fixture, uint64_t ms) {
    rt_sim_run_for(fixture->sim, ms * RT_NS_PER_MS);
}

void fixture_act(struct fixture *fixture, void (*run)(struct fixture *fixture)) {
    struct act act = {.run = run};
    act_do(fixture, &act, act_run);
}

static void journals_release_act(struct fixture *fixture) {
    for (unsigned i = 0; i < FIXTURE_JOURNALS; i++) fake_journal_release(&fixture->journals[i]);
}

void fixture_journals_release(struct fixture *fixture) {
    fixture_act(fixture, journals_release_act);
}

static void store_release_act(struct fixture *fixture) {
    fake_store_release(&fixture->store);
}

void fixture_store_release(struct fixture *fixture) {
    fixture_act(fixture, store_release_act);
}

static void drained_act(struct fixture *fixture) {
    bookie_core_on_drained(fixture->core);
}

void fixture_drained(struct fixture *fixture) {
    fixture_act(fixture, drained_act);
}

// LIFE

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct fixture *fixture = rt_container_of(program, struct fixture, program);
    fixture->machine = machine;
    fixture->loop = rt_machine_loop(machine, 0);
    fake_store_open(&fixture->store, fixture->loop);
    for (unsigned i = 0; i < FIXTURE_JOURNALS; i++) {
        fake_journal_open(&fixture->journals[i], fixture->loop);
        fixture->journal_table[i] = &fixture->journals[i];
    }
}

static void closed_run(struct rt_task *task) {
    rt_container_of(task, struct fixture, closed)->is_closed = true;
}

struct fixture *fixture_new(void) {
    struct fixture *fixture = calloc(1, sizeof(*fixture));
    cr_assert_not_null(fixture);
    fixture->program.boot = boot;
    fixture->events = (struct bookie_core_events){congested, relieved};
    fixture->options = (struct bookie_core_options){.store = &fixture->store,
                                                    .journals = fixture->journal_table,
                                                    .journal_count = FIXTURE_JOURNALS,
                                                    .journal_writes = true,
                                                    .events = &fixture->events};
    fixture->sim = rt_sim_new(&(struct rt_sim_options){.seed = 5});
    fixture->node = rt_sim_node_add(fixture->sim, "a", 1, &fixture->program);
    rt_sim_start(fixture->node);
    rt_task_init(&fixture->closed, closed_run, "test closed");
    fixture_run(fixture, SETTLE_MS);
    return fixture;
}

static void start_act(struct fixture *fixture) {
    fixture->core = bookie_core_new(fixture->machine, fixture->loop, &fixture->options);
}

void fixture_start(struct fixture *fixture) {
    fixture_act(fixture, start_act);
}

struct fixture *fixture_open(void) {
    struct fixture *fixture = fixture_new();
    fixture_start(fixture);
    return fixture;
}

static void stop_act(struct fixture *fixture) {
    fixture->is_closed = false;
    bookie_core_close(fixture->core, &fixture->closed);
}

void fixture_stop(struct fixture *fixture) {
    fixture_act(fixture, stop_act);
    cr_assert(fixture->is_closed, "calls under way were answered");
}

static void gone_act(struct fixture *fixture) {
    fake_store_close(&fixture->store);
    for (unsigned i = 0; i < FIXTURE_JOURNALS; i++) fake_journal_close(&fixture->journals[i]);
}

void fixture_close(struct fixture *fixture) {
    fixture_stop(fixture);
    for (unsigned i = 0; i < FIXTURE_CALLS; i++)
        cr_assert(!fixture->calls[i].is_used, "call %u was never answered", i);
    fixture_act(fixture, gone_act);
    cr_assert(!rt_sim_failed(fixture->sim), "%s", rt_sim_failure(fixture->sim));
    rt_sim_free(fixture->sim);
    free(fixture);
}

// CALLS

// Every second entry arrives as from a client in this process: its last bytes are a payload of
// their own. A large one begins behind the digest, as those of Geminga's client.
static struct rt_slab *payload_split(struct fixture *fixture, struct bookie_call *call) {
    struct proto_bk_request *request = &call->request;
    if (request->kind != PROTO_BK_ADD || request->entry % 2 == 0 || request->body.size <= BODY_HEAD)
        return NULL;
    bool is_large = request->body.size >= PROTO_ENTRY_CRC32C_HEAD + RT_CRC32C_JOIN_MIN;
    size_t head = is_large ? PROTO_ENTRY_CRC32C_HEAD : BODY_HEAD;
    size_t size = request->body.size - head;
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(fixture->loop), size, NULL);
    memcpy(slab->data, request->body.data + head, size);
    request->body.size = head;
    call->payload = (struct rt_slice){slab, slab->data, size};
    return slab;
}

// Overwrites the packet unless the core has a reference to it.
static void packet_forget(struct rt_slab *slab) {
    if (!slab) return;
    if (!rt_slab_is_shared(slab)) memset(slab->data, 0xee, slab->capacity);
    rt_slab_drop(slab);
}

// The packet is overwritten after the call, so a core that uses it without a reference reads
// garbage.
static void ask_run(struct rt_task *task) {
    struct act *act = rt_container_of(task, struct act, task);
    struct fixture_call *own = act->call;
    struct bookie_call *call = &own->call;
    call->request = *act->request;
    struct rt_slab *payload = payload_split(act->fixture, call);
    size_t size = call->request.key.size + call->request.body.size;
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(act->fixture->loop), size + 1, NULL);
    struct rt_writer w = rt_writer_over(slab->data, size);
    rt_write_bytes(&w, call->request.key);
    rt_write_bytes(&w, call->request.body);
    call->request.key.data = slab->data;
    call->request.body.data = slab->data + call->request.key.size;
    call->frame = (struct rt_slice){slab, slab->data, size};
    call->done = call_done;
    call->since_ns = rt_loop_now(act->fixture->loop);
    own->is_used = true;
    if (act->fixture->drains_before_call) bookie_core_on_drained(act->fixture->core);
    bool is_answered = bookie_core_call(act->fixture->core, call);
    packet_forget(slab);
    packet_forget(payload);
    if (is_answered) answer(own);
    act->is_done = true;
}

void fixture_ask(struct fixture *fixture, unsigned number, const struct proto_bk_request *request) {
    struct fixture_call *own = &fixture->calls[number];
    struct act act = {.call = own, .request = request};
    cr_assert(!own->is_used);
    own->fixture = fixture;
    own->number = number;
    act_do(fixture, &act, ask_run);
}

static void abandon_run(struct rt_task *task) {
    struct act *act = rt_container_of(task, struct act, task);
    bookie_core_abandon(act->fixture->core, &act->call->call);
    act->is_done = true;
}

void fixture_abandon(struct fixture *fixture, unsigned number) {
    struct act act = {.call = &fixture->calls[number]};
    act_do(fixture, &act, abandon_run);
}

struct rt_bytes fixture_key(char letter) {
    static uint8_t keys[256][FIXTURE_KEY];
    memset(keys[(uint8_t)letter], letter, FIXTURE_KEY);
    return RT_BYTES(keys[(uint8_t)letter], FIXTURE_KEY);
}

struct rt_bytes fixture_body(int64_t ledger, int64_t entry, int64_t lac, struct rt_buf *buf) {
    struct rt_writer w = rt_writer_into(buf);
    rt_buf_clear(buf);
    rt_write_be64(&w, (uint64_t)ledger);
    rt_write_be64(&w, (uint64_t)entry);
    rt_write_be64(&w, (uint64_t)lac);
    rt_buf_print(buf, "e%lld", (long long)entry);
    return rt_buf_bytes(buf);
}

static void add(struct fixture *fixture, unsigned number, struct proto_bk_request *request,
                int64_t lac) {
    struct rt_buf body = {0};
    request->form = PROTO_BK_V2;
    request->kind = PROTO_BK_ADD;
    request->flags |= PROTO_BK_HAS_KEY;
    request->body = fixture_body(request->ledger, request->entry, lac, &body);
    fixture_ask(fixture, number, request);
    rt_buf_fini(&body);
}

void fixture_add(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                 unsigned flags) {
    add(fixture, number,
        &(struct proto_bk_request){
            .ledger = ledger, .entry = entry, .flags = flags, .key = fixture_key('k')},
        entry - 1);
}

void fixture_add_lac(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                     int64_t lac) {
    add(fixture, number,
        &(struct proto_bk_request){.ledger = ledger, .entry = entry, .key = fixture_key('k')}, lac);
}

void fixture_add_key(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                     struct rt_bytes key) {
    add(fixture, number, &(struct proto_bk_request){.ledger = ledger, .entry = entry, .key = key},
        entry - 1);
}

void fixture_read(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry) {
    fixture_ask(fixture, number,
                &(struct proto_bk_request){
                    .form = PROTO_BK_V2, .kind = PROTO_BK_READ, .ledger = ledger, .entry = entry});
}

void fixture_fence(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry) {
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V2,
                                           .kind = PROTO_BK_READ,
                                           .flags = PROTO_BK_FENCE | PROTO_BK_HAS_KEY,
                                           .ledger = ledger,
                                           .entry = entry,
                                           .key = fixture_key('k')});
}

void fixture_batch(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                   int32_t count, int64_t size) {
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V2,
                                           .kind = PROTO_BK_BATCH_READ,
                                           .request_id = 77,
                                           .ledger = ledger,
                                           .entry = entry,
                                           .count_max = count,
                                           .size_max = size});
}

void fixture_simple(struct fixture *fixture, unsigned number, enum proto_bk_kind kind,
                    int64_t ledger) {
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V3, .kind = kind, .ledger = ledger});
}

void fixture_write_lac(struct fixture *fixture, unsigned number, int64_t ledger, int64_t lac) {
    uint8_t body[20] = {0};
    struct rt_writer w = rt_writer_over(body, sizeof(body));
    rt_write_be64(&w, (uint64_t)ledger);
    rt_write_be64(&w, (uint64_t)lac);
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V3,
                                           .kind = PROTO_BK_WRITE_LAC,
                                           .flags = PROTO_BK_HAS_KEY,
                                           .ledger = ledger,
                                           .lac = lac,
                                           .key = fixture_key('k'),
                                           .body = RT_BYTES(body, sizeof(body))});
}

void fixture_poll(struct fixture *fixture, unsigned number, int64_t ledger, int64_t previous_lac,
                  int64_t timeout_ms, unsigned flags) {
    flags |= PROTO_BK_HAS_PREVIOUS_LAC | (timeout_ms >= 0 ? PROTO_BK_HAS_TIMEOUT : 0);
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V3,
                                           .kind = PROTO_BK_READ,
                                           .flags = flags,
                                           .ledger = ledger,
                                           .entry = -1,
                                           .previous_lac = previous_lac,
                                           .timeout_ms = timeout_ms});
}
