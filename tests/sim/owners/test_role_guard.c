// The role guard of a shard. The shard's writes are due before its session begins, so they race the
// guard's read of the role. The stage's broker, which has no guard, sets the role and observes.
#include "broker/node/role_guard.h"
#include "broker/service/documents/folder.h"
#include "broker/standby/role.h"
#include "broker/storage/storage.h"
#include "broker/topic/topic.h"
#include "tests/sim/owners/stage.h"

#define RECORD_PATH "/written"
#define DOCUMENT_PATH BROKER_FOLDERS_PATH "/t/n/written"

enum { POLL_NS = 10000, SETTLING_MS = 3000 };

static struct {
    struct broker_storage storage;
    struct broker_role_guard guard;
    struct broker_topics topics;
    struct broker_service service;
    struct broker_folder *folder;
    struct meta_record_op record;
    struct broker_folder_write document;
    struct rt_timer poll;
    rt_err record_err, document_err;
} shard;

static void role_store(enum standby_state state, int64_t epoch) {
    struct rt_buf text = {0};
    json_t *value = standby_role_json(&(struct standby_role){.state = state, .epoch = epoch});
    rt_json_print(value, &text);
    json_decref(value);
    rt_buf_print(&text, "%c", 0);
    (record_get(STANDBY_ROLE_PATH) ? record_put : record_write)(STANDBY_ROLE_PATH,
                                                                (const char *)text.data);
    rt_buf_fini(&text);
}

// THE SHARD'S WRITES

static void on_record(struct meta_record_op *op, rt_err err) {
    (void)op;
    shard.record_err = err;
}

static void on_document(struct broker_folder_write *write, rt_err err) {
    (void)write;
    shard.document_err = err;
}

// A folder queues no write, so this one is offered until the folder takes it.
static void document_offer(struct rt_timer *timer) {
    static struct broker_folder_edit edit;
    edit = (struct broker_folder_edit){.verb = BROKER_FOLDER_CREATE, .key = rt_bytes_of("written")};
    shard.document = (struct broker_folder_write){.edits = &edit, .count = 1, .done = on_document};
    if (!broker_folder_write_start(shard.folder, &shard.document)) rt_timer_after(timer, POLL_NS);
}

static void writes_begin(void) {
    shard.record_err = shard.document_err = RT_ETIMEDOUT;
    meta_record_create(shard.storage.access.records, &shard.record, rt_bytes_of(RECORD_PATH),
                       rt_bytes_of("text"), on_record);
    document_offer(&shard.poll);
}

static void writes_expect(rt_err err) {
    run(SETTLING_MS);
    cr_expect_eq(shard.record_err, err, "%s", rt_err_name(shard.record_err));
    cr_expect_eq(shard.document_err, err, "%s", rt_err_name(shard.document_err));
    cr_expect_eq(record_get(RECORD_PATH), err ? RT_ENOTFOUND : RT_OK);
    cr_expect_eq(record_get(DOCUMENT_PATH), err ? RT_ENOTFOUND : RT_OK);
}

// THE SHARD

static void on_session(struct ledger_access *access) {
    broker_role_guard_check(&shard.guard);
    if (!access->meta) writes_begin();
}

static void on_changed(void *context, const struct broker_folder_record *record) {
    (void)context;
    (void)record;
}

static void on_synced(void *context, uint64_t ticket) {
    (void)context;
    (void)ticket;
}

static void open_act(struct process *broker) {
    static const struct broker_folder_events events = {.changed = on_changed, .synced = on_synced};
    const struct ledger_access_options options = {
        .servers = broker->meta_server, .root = "/ledgers", .session_timeout_ms = stage_session_ms};
    struct rt_why why = {{0}};
    cr_assert(!broker_storage_open(&shard.storage, broker->loop, &options, &why), "%s", why.text);
    broker_role_guard_open(&shard.guard, &shard.storage.access);
    shard.storage.access.session = on_session;
    shard.topics.storage = &shard.storage;
    shard.service.loop = broker->loop;
    shard.service.topics = &shard.topics;
    shard.folder = broker_folder_open(&shard.service, SPACE, "", &events, NULL);
    rt_timer_init(&shard.poll, broker->loop, document_offer, "test.poll");
    act.is_done = true;
}

static void write_act(struct process *broker) {
    (void)broker;
    writes_begin();
    act.is_done = true;
}

static void open_and_write_act(struct process *broker) {
    open_act(broker);
    writes_begin();
}

static void replace_act(struct process *broker) {
    (void)broker;
    ledger_access_replace_session(&shard.storage.access);
    act.is_done = true;
}

// The shard opens in the primary of epoch 1, and its second session finds the given role.
static void session_meets(enum standby_state state, int64_t epoch) {
    stage_open(1, 1);
    role_store(STANDBY_PRIMARY, 1);
    act_do(0, open_act);
    run(SETTLING_MS);
    role_store(state, epoch);
    act_do(0, replace_act);
}

Test(sim_role_guard, a_new_session_writes_to_the_primary) {
    session_meets(STANDBY_PRIMARY, 1);
    writes_expect(RT_OK);
}

Test(sim_role_guard, a_new_session_writes_nothing_after_a_switch) {
    session_meets(STANDBY_FOLLOWING, 2);
    writes_expect(RT_EACCESS);
}

Test(sim_role_guard, a_new_session_writes_nothing_after_a_missed_promotion) {
    session_meets(STANDBY_PRIMARY, 3);
    writes_expect(RT_EACCESS);
}

Test(sim_role_guard, a_session_writes_again_after_an_aborted_switch) {
    session_meets(STANDBY_STOPPING, 1);
    writes_expect(RT_EACCESS);
    role_store(STANDBY_PRIMARY, 1);
    run(SETTLING_MS);
    act_do(0, write_act);
    run(SETTLING_MS);
    cr_assert_eq(shard.record_err, RT_OK);
    cr_assert_eq(record_get(RECORD_PATH), RT_OK);
}

Test(sim_role_guard, the_first_session_writes_to_an_unpaired_cluster) {
    stage_open(1, 1);
    act_do(0, open_and_write_act);
    writes_expect(RT_OK);
}

Test(sim_role_guard, the_first_session_writes_to_a_promoted_cluster) {
    stage_open(1, 1);
    role_store(STANDBY_PRIMARY, 3);
    act_do(0, open_and_write_act);
    writes_expect(RT_OK);
}

Test(sim_role_guard, the_first_session_writes_nothing_to_a_standby) {
    stage_open(1, 1);
    role_store(STANDBY_FOLLOWING, 2);
    act_do(0, open_and_write_act);
    writes_expect(RT_EACCESS);
}
