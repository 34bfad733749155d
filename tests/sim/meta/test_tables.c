// The tables of users and rules in two processes of three loops each, on the metadata service.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/auth/tables/bucket.h"
#include "broker/auth/tables/edit.h"
#include "broker/auth/user.h"
#include "broker/storage/shared_store.h"
#include "meta/client/session.h"
#include "runtime/json/json.h"
#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

#define SPACE "shop/orders"
#define SPACE_PATH "/admin/policies/" SPACE
#define FOLDER_PATH TABLES_PATH "/shop%2Forders"
#define VERIFIER                                                      \
    "{\"SCRAM-SHA-256\":{\"salt\":\"c2FsdA==\",\"iterations\":4096,"  \
    "\"storedKey\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\"," \
    "\"serverKey\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\"}}"

enum { PARTIES = 2, LOOPS = 3, KEYS = 12, KINDS = 2, STEPS = 50, TEXT_SIZE = 1024 };
enum { ALL_KEYS = (1 << KEYS) - 1, TIMEOUT_STEPS = 12000 };

// What one loop has of the keys "k0", "k1", ... of the users and of the rules of SPACE.
struct view {
    struct party *party;
    struct rt_loop *loop;
    struct broker_tables_watch watch;
    struct rt_task task;
    unsigned told;
    bool checks_order;  // A user's "m3" is written after that of its entry in BROKER_TABLE_ENDS.
    char watched[KINDS][KEYS][TEXT_SIZE];  // read only when the watch says so
    char texts[KINDS][KEYS][TEXT_SIZE];    // read by views_read; "": none; "?": unknown
};

struct party {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct meta_session_chain session;
    struct meta_records *records;
    struct meta_mirror *mirror;
    struct broker_tables *tables;
    struct view views[LOOPS];
    struct rt_task task;
    struct rt_arena arena;
    char secret[TEXT_SIZE];

    struct broker_table_edit edit;
    struct broker_table_item items[KEYS];
    unsigned keys, mark;  // The edit adds the member "m<mark>" to these keys; mark 0 removes them.
    size_t padding;
    struct meta_record_arguments arguments;
    struct meta_record_op op;
    bool is_busy;
    rt_err err;
};

static struct stage {
    struct world world;
    uint64_t seed;
    const char *servers;
    bool shares_policies;  // They are read through the mirror of a configuration store.
    struct party parties[PARTIES];
    uint64_t acknowledged[KINDS][KEYS];  // a bit for each mark
} stage;
static struct party *const first = &stage.parties[0], *const second = &stage.parties[1];
static const char *const names[KEYS] = {"k0", "k1", "k2", "k3", "k4",  "k5",
                                        "k6", "k7", "k8", "k9", "k10", "k\"é"};

#define REQUIRE(condition) \
    cr_assert(condition, "seed %llu: " #condition, (unsigned long long)stage.seed)

static void time_pass(uint64_t ms) {
    rt_sim_run_for(stage.world.sim, ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(stage.world.sim), "seed %llu: %s", (unsigned long long)stage.seed,
              rt_sim_failure(stage.world.sim));
}

static struct rt_bytes space_of(unsigned kind) {
    return rt_bytes_of(kind == BROKER_TABLE_RULES ? SPACE : "");
}

// VIEWS

static void text_read(const struct view *view, unsigned kind, unsigned key, char *text) {
    const struct broker_entry *entry;
    rt_err err = broker_tables_find(view->party->tables, kind, space_of(kind),
                                    rt_bytes_of(names[key]), &entry);
    if (err)
        snprintf(text, TEXT_SIZE, "%s", err == RT_ENOTFOUND ? "" : "?");
    else
        snprintf(text, TEXT_SIZE, "%.*s", (int)entry->text.size, (const char *)entry->text.data);
}

static void on_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                       struct rt_bytes space, struct rt_bytes key) {
    struct view *view = rt_container_of(watch, struct view, watch);
    (void)space;
    view->told++;
    if (view->checks_order) {
        char user[TEXT_SIZE], end[TEXT_SIZE];
        text_read(view, BROKER_TABLE_USERS, 0, user);
        text_read(view, BROKER_TABLE_ENDS, 0, end);
        REQUIRE(!strstr(user, "m3") || strstr(end, "m3"));
    }
    for (unsigned i = 0; (unsigned)kind < KINDS && i < KEYS; i++) {
        if (!key.size || rt_bytes_equal(key, rt_bytes_of(names[i])))
            text_read(view, kind, i, view->watched[kind][i]);
    }
}

static void view_watch(struct rt_task *task) {
    struct view *view = rt_container_of(task, struct view, task);
    broker_tables_watch(view->party->tables, &view->watch);
}

static size_t walk_count(const struct view *view, unsigned kind) {
    const struct broker_table *table;
    const struct broker_entry *entry;
    size_t count = 0;
    if (broker_tables_get(view->party->tables, kind, space_of(kind), &table)) return 0;
    for (struct rt_bytes key = {0}; !broker_table_next(table, key, &entry); key = entry->key)
        count++;
    return count;
}

static void view_read(struct rt_task *task) {
    struct view *view = rt_container_of(task, struct view, task);
    struct rt_bytes secret = broker_tables_secret(view->party->tables);
    for (unsigned kind = 0; kind < KINDS; kind++) {
        size_t count = 0, unknown = 0;
        for (unsigned key = 0; key < KEYS; key++) {
            char *text = view->texts[kind][key];
            text_read(view, kind, key, text);
            count += text[0] == '{';
            unknown += text[0] == '?';
            if (*broker_tables_generation(view->party->tables))
                REQUIRE(strcmp(text, view->watched[kind][key]) == 0);
        }
        REQUIRE(unknown || walk_count(view, kind) == count);
    }
    snprintf(view->party->secret, TEXT_SIZE, "%.*s", (int)secret.size, (const char *)secret.data);
}

static void views_read(struct party *party) {
    for (unsigned i = 0; i < LOOPS; i++) {
        rt_task_init(&party->views[i].task, view_read, "test.read");
        rt_post(party->views[i].loop, &party->views[i].task);
    }
    time_pass(1);
}

// Returns what all loops have.
static const char *text_of(struct party *party, unsigned kind, unsigned key) {
    views_read(party);
    for (unsigned i = 1; i < LOOPS; i++)
        REQUIRE(strcmp(party->views[i].texts[kind][key], party->views[0].texts[kind][key]) == 0);
    return party->views[0].texts[kind][key];
}

// THE PROCESSES

static void on_replaced(struct meta_session_chain *session, struct meta_client *old) {
    (void)old;
    meta_records_set_client(rt_container_of(session, struct party, session)->records,
                            session->client);
}

static void party_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct broker_table_form *const forms[BROKER_TABLE_KINDS] = {&broker_user_form};
    const struct meta_client_options options = {.servers = stage.servers,
                                                .session_timeout_ms = 6000};
    struct party *self = rt_container_of(program, struct party, program);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    struct rt_why why = {{0}};
    *self = (struct party){*program, self->node, .session.replaced = on_replaced};
    cr_assert(!meta_session_chain_open(&self->session, loop, "party", &options, &why));
    self->records = meta_records_open(loop, self->session.client);
    if (stage.shares_policies)
        self->mirror = broker_shared_store_open(loop, &options, self->records);
    self->tables = broker_tables_new(machine, forms);
    broker_tables_start(self->tables, self->records, true);
    for (unsigned i = 0; i < LOOPS; i++) {
        struct view *view = &self->views[i];
        view->party = self;
        view->loop = rt_machine_loop(machine, i);
        view->watch.changed = on_changed;
        rt_task_init(&view->task, view_watch, "test.watch");
        rt_post(view->loop, &view->task);
    }
}

static void party_post(struct party *self, void (*run)(struct rt_task *task)) {
    self->is_busy = true;
    rt_task_init(&self->task, run, "test.step");
    rt_post(self->views[0].loop, &self->task);
}

static rt_err party_wait(struct party *self) {
    for (unsigned i = 0; self->is_busy && i < TIMEOUT_STEPS; i++) time_pass(10);
    REQUIRE(!self->is_busy);
    return self->err;
}

static void on_stopped(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    broker_tables_free(self->tables);
    REQUIRE(rt_budget_used(rt_state_budget(self->views[0].loop, NULL)) == 0);
    self->is_busy = false;
}

static void stop_run(struct rt_task *task) {
    rt_task_init(task, on_stopped, "test.stopped");
    broker_tables_stop(rt_container_of(task, struct party, task)->tables, task);
}

// RECORDS

static void on_record(struct meta_record_op *op, rt_err err) {
    struct party *self = rt_container_of(op, struct party, op);
    self->is_busy = false;
    self->err = err;
}

static void record_start(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    const struct meta_record_arguments *with = &self->arguments;
    if (with->verb == META_RECORD_READ)
        meta_record_follow(self->records, &self->op, with->path, &self->arena, NULL, on_record);
    else
        meta_record_change(self->records, &self->op, with, on_record);
}

// Both processes have the change afterwards.
static rt_err record_run(enum meta_record_verb verb, const char *path, const char *data) {
    first->arguments =
        (struct meta_record_arguments){verb, rt_bytes_of(path), rt_bytes_of(data), .version = -1};
    party_post(first, record_start);
    rt_err err = party_wait(first);
    time_pass(2000);
    return err;
}

// EDITS

static rt_err mark_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                         struct rt_why *why) {
    const struct party *self = rt_container_of(edit, struct party, edit);
    char member[16];
    (void)item, (void)why;
    if (!self->mark) {
        json_decref(*value);
        *value = NULL;
        return RT_OK;
    }
    if (!*value) *value = json_object();
    snprintf(member, sizeof(member), "m%u", self->mark);
    json_object_set_new(*value, member,
                        self->padding ? json_sprintf("%*s", (int)self->padding, "") : json_true());
    return RT_OK;
}

static void on_edited(struct broker_table_edit *edit, rt_err err) {
    struct party *self = rt_container_of(edit, struct party, edit);
    self->is_busy = false;
    self->err = err;
    for (unsigned key = 0; !err && !edit->is_dry_run && key < KEYS; key++) {
        if ((unsigned)edit->kind < KINDS && self->keys >> key & 1)
            stage.acknowledged[edit->kind][key] |= 1ull << self->mark;
    }
}

static void edit_run(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    broker_table_edit_start(&self->edit, self->tables);
}

static void edit_prepare(struct party *self, unsigned kind, unsigned keys, unsigned mark) {
    self->keys = keys;
    self->mark = mark;
    for (unsigned key = 0; key < KEYS; key++)
        self->items[key] =
            (struct broker_table_item){.key = rt_bytes_of(keys >> key & 1 ? names[key] : "")};
    self->edit = (struct broker_table_edit){
        kind, space_of(kind), self->items, KEYS, .arena = &self->arena, mark_merge, on_edited};
}

static rt_err edit(struct party *self, unsigned kind, unsigned keys, unsigned mark) {
    edit_prepare(self, kind, keys, mark);
    party_post(self, edit_run);
    return party_wait(self);
}

// THE STAGE

static void stage_open(uint64_t seed, unsigned servers, bool shares_policies) {
    json_set_alloc_funcs(rt_alloc, rt_free);  // so that JSON belongs to the heap of its node
    memset(&stage, 0, sizeof(stage));
    stage.seed = seed;
    stage.servers = servers == 1 ? "m1" : "m1,m2,m3";
    stage.shares_policies = shares_policies;
    world_open(&stage.world,
               &(struct world_options){.seed = seed, .nodes = servers, .snapshot_entries = 10000});
    for (unsigned i = 0; i < PARTIES; i++) {
        struct party *party = &stage.parties[i];
        party->program.boot = party_boot;
        party->node = rt_sim_node_add(stage.world.sim, i ? "b2" : "b1", LOOPS, &party->program);
        rt_sim_start(party->node);
    }
    time_pass(10000);
    REQUIRE(!record_run(META_RECORD_CREATE, SPACE_PATH, "{}"));
}

static void stage_close(void) {
    for (unsigned i = 0; i < PARTIES; i++) {
        RT_IGNORE(party_wait(&stage.parties[i]));  // the result of the test's last step
        party_post(&stage.parties[i], stop_run);
        RT_IGNORE(party_wait(&stage.parties[i]));  // the same, since stopping has none
    }
    world_close(&stage.world);
}

// TESTS

Test(sim_tables, change_reaches_all_loops_and_names_its_key) {
    stage_open(1, 1, false);
    cr_assert(!edit(first, BROKER_TABLE_USERS, ALL_KEYS, 1));
    cr_expect_eq(first->items[0].change, BROKER_ENTRY_CREATED);
    cr_expect_str_eq(text_of(first, BROKER_TABLE_USERS, KEYS - 1), "{\"m1\":true}");
    time_pass(100);
    unsigned told = second->views[2].told;
    cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 2));
    cr_expect_eq(first->items[0].change, BROKER_ENTRY_CHANGED);
    cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 2));
    cr_expect_eq(first->items[0].change, BROKER_ENTRY_UNCHANGED);
    cr_assert(!edit(first, BROKER_TABLE_USERS, 2, 0));
    cr_expect_eq(first->items[1].change, BROKER_ENTRY_REMOVED);
    time_pass(100);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "{\"m1\":true,\"m2\":true}");
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 1), "");
    cr_expect_eq(second->views[2].told, told + 2);
    cr_expect_eq(strlen(first->secret), 64);
    cr_expect_str_eq(first->secret, second->secret);
    stage_close();
}

// The second process's read of the user's bucket is held up until both tables have changed.
Test(sim_tables, user_is_not_known_before_an_earlier_removal) {
    for (unsigned has_bucket = 0; has_bucket < 2; has_bucket++) {
        stage_open(11, 1, false);
        cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 1));
        if (has_bucket) cr_assert(!edit(first, BROKER_TABLE_ENDS, 1, 1));
        time_pass(100);
        for (unsigned i = 0; i < LOOPS; i++) second->views[i].checks_order = true;
        rt_sim_cut(stage.world.sim, second->node, stage.world.sim_nodes[0]);
        cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 2));
        cr_assert(!edit(first, BROKER_TABLE_ENDS, 1, 3));
        cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 3));
        rt_sim_heal_all(stage.world.sim);
        time_pass(10000);
        cr_expect(strstr(text_of(second, BROKER_TABLE_USERS, 0), "m3"));
        stage_close();
    }
}

Test(sim_tables, dry_run_and_oversized_entry_change_nothing) {
    stage_open(2, 1, false);
    edit_prepare(first, BROKER_TABLE_RULES, 1, 1);
    first->edit.is_dry_run = true;
    party_post(first, edit_run);
    cr_assert(!party_wait(first));
    cr_expect_eq(first->items[0].change, BROKER_ENTRY_CREATED);
    cr_expect_eq(record_run(META_RECORD_READ, FOLDER_PATH, ""), RT_ENOTFOUND);
    first->padding = BROKER_TABLE_VALUE_BYTES_MAX;
    cr_assert(!edit(first, BROKER_TABLE_RULES, 1, 1));
    cr_expect_eq(first->items[0].err, RT_ETOOBIG);
    cr_expect_str_eq(text_of(first, BROKER_TABLE_RULES, 0), "");
    stage_close();
}

Test(sim_tables, frozen_policies_refuse_changes_of_rules) {
    stage_open(10, 1, false);
    cr_assert(!record_run(META_RECORD_CREATE, "/admin/flags/policies-readonly", ""));
    cr_expect_eq(edit(first, BROKER_TABLE_RULES, 1, 1), RT_EREADONLY);
    cr_expect(!edit(first, BROKER_TABLE_RULES, 0, 1));
    cr_expect(!edit(first, BROKER_TABLE_USERS, 1, 1));
    stage_close();
}

Test(sim_tables, last_state_holds_while_the_metadata_is_away) {
    stage_open(3, 1, false);
    cr_assert(!edit(second, BROKER_TABLE_RULES, 3, 1));
    rt_sim_partition(stage.world.sim, &second->node, 1);
    cr_assert(!edit(first, BROKER_TABLE_RULES, 1, 0));
    time_pass(600000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "{\"m1\":true}");
    cr_expect_eq(edit(second, BROKER_TABLE_RULES, 2, 2), RT_ETIMEDOUT);
    rt_sim_heal_all(stage.world.sim);
    while (!meta_records_are_reachable(second->records, NULL)) time_pass(100);
    time_pass(2000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "");
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 1), "{\"m1\":true}");
    stage_close();
}

Test(sim_tables, nothing_is_known_before_the_first_copy) {
    stage_open(4, 1, false);
    rt_sim_partition(stage.world.sim, &second->node, 1);
    rt_sim_crash(second->node, RT_SIM_KILL);
    rt_sim_start(second->node);
    time_pass(10000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "?");
    stage_close();
}

static void server_restart(bool *flag) {
    rt_sim_crash(stage.world.sim_nodes[0], RT_SIM_KILL);
    *flag = true;
    rt_sim_start(stage.world.sim_nodes[0]);
    time_pass(60000);
}

// A server refuses a session that has seen later changes than it has.
static void session_replace(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    meta_session_chain_replace(&self->session);
    self->is_busy = false;
}

Test(sim_tables, restore_of_the_metadata_takes_changes_back) {
    stage_open(5, 1, false);
    cr_assert(!edit(first, BROKER_TABLE_USERS, 1, 1));
    server_restart(&stage.world.nodes[0].saves);
    cr_assert(!edit(first, BROKER_TABLE_USERS, 3, 2));
    cr_assert(!edit(first, BROKER_TABLE_RULES, 1, 2));
    rt_list_remove(&stage.world.check.link);  // the histories differ on purpose
    server_restart(&stage.world.nodes[0].restores);
    party_post(second, session_replace);
    time_pass(10000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "{\"m1\":true}");
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 1), "");
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "");
    cr_expect(!edit(second, BROKER_TABLE_USERS, 3, 3));
    stage_close();
}

// As the deletion of a namespace does.
static void end_note(void) {
    char path[TEXT_SIZE], record[TEXT_SIZE];
    cr_assert(!record_run(META_RECORD_READ, SPACE_PATH, ""));
    snprintf(path, sizeof(path), TABLES_PATH "/ends.%03x",
             bucket_number(BROKER_TABLE_ENDS, RT_BYTES_LITERAL(SPACE)));
    snprintf(record, sizeof(record), "{\"" SPACE "\":{\"ms\":%lld}}",
             (long long)first->op.made_ms + 1);
    if (record_run(META_RECORD_CREATE, path, record))
        cr_assert(!record_run(META_RECORD_WRITE, path, record));
}

static void namespace_ends_check(bool shares_policies) {
    stage_open(6, 1, shares_policies);
    cr_assert(!edit(first, BROKER_TABLE_RULES, 3, 1));
    end_note();
    cr_assert(!record_run(META_RECORD_DELETE, SPACE_PATH, ""));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "");
    cr_expect_eq(edit(first, BROKER_TABLE_RULES, 1, 2), RT_ENOTFOUND);
    cr_assert(!record_run(META_RECORD_CREATE, SPACE_PATH, "{}"));
    cr_assert(!edit(second, BROKER_TABLE_RULES, 2, 3));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "");
    time_pass(1300000);
    cr_expect_str_eq(text_of(first, BROKER_TABLE_RULES, 1), "{\"m3\":true}");
    cr_assert(!record_run(META_RECORD_READ, FOLDER_PATH, ""));
    cr_expect_eq(first->op.child_count, 1);
    cr_assert(!record_run(META_RECORD_WRITE, SPACE_PATH, "{\"deleted\":true}"));
    cr_expect_eq(edit(first, BROKER_TABLE_RULES, 1, 4), RT_ENOTFOUND);
    end_note();
    cr_assert(!record_run(META_RECORD_DELETE, SPACE_PATH, ""));
    time_pass(1300000);
    cr_expect_eq(record_run(META_RECORD_READ, FOLDER_PATH, ""), RT_ENOTFOUND);
    stage_close();
}

Test(sim_tables, rules_end_with_their_namespace) {
    namespace_ends_check(false);
    namespace_ends_check(true);
}

Test(sim_tables, rules_outlast_a_rewritten_or_copied_namespace_record) {
    char record[TEXT_SIZE];
    stage_open(7, 1, false);
    cr_assert(!edit(first, BROKER_TABLE_RULES, 1, 1));
    cr_assert(!record_run(META_RECORD_READ, SPACE_PATH, ""));
    snprintf(record, sizeof(record), "%.*s", (int)first->op.data.size,
             (const char *)first->op.data.data);
    cr_assert(!record_run(META_RECORD_WRITE, SPACE_PATH, "{\"properties\":{}}"));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "{\"m1\":true}");
    cr_assert(!record_run(META_RECORD_DELETE, SPACE_PATH, ""));
    cr_assert(!record_run(META_RECORD_CREATE, SPACE_PATH, record));
    time_pass(1300000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "{\"m1\":true}");
    cr_assert(!record_run(META_RECORD_WRITE, SPACE_PATH, "{\"prop"));
    time_pass(1300000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 1), "?");
    cr_assert(!record_run(META_RECORD_WRITE, SPACE_PATH, record));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "{\"m1\":true}");
    stage_close();
}

Test(sim_tables, rules_outlast_a_namespace_record_that_is_missing_until_a_restore) {
    char record[TEXT_SIZE];
    stage_open(11, 1, true);
    end_note();  // of an earlier namespace
    cr_assert(!record_run(META_RECORD_DELETE, SPACE_PATH, ""));
    cr_assert(!record_run(META_RECORD_CREATE, SPACE_PATH, "{}"));
    cr_assert(!edit(first, BROKER_TABLE_RULES, 1, 1));
    cr_assert(!record_run(META_RECORD_READ, SPACE_PATH, ""));
    snprintf(record, sizeof(record), "%.*s", (int)first->op.data.size,
             (const char *)first->op.data.data);
    cr_assert(!record_run(META_RECORD_DELETE, SPACE_PATH, ""));
    time_pass(1300000);
    cr_assert(!record_run(META_RECORD_CREATE, SPACE_PATH, "{}"));
    time_pass(1300000);
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "");
    cr_assert(!record_run(META_RECORD_WRITE, SPACE_PATH, record));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_RULES, 0), "{\"m1\":true}");
    stage_close();
}

Test(sim_tables, damaged_bucket_is_unknown_and_not_overwritten) {
    static const char *const records[] = {"", "{\"k0\":{", "[]", "{\"k1\":{}}"};
    char path[TEXT_SIZE];
    snprintf(path, sizeof(path), TABLES_PATH "/users.%03x",
             bucket_number(BROKER_TABLE_USERS, rt_bytes_of(names[0])));
    stage_open(8, 1, false);
    cr_assert(!edit(first, BROKER_TABLE_USERS, 3, 1));
    for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++) {
        cr_assert(!record_run(META_RECORD_WRITE, path, records[i]));
        cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "?");
        cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 1), "{\"m1\":true}");
        cr_expect_eq(edit(second, BROKER_TABLE_USERS, 1, 2), RT_ECORRUPT);
    }
    cr_assert(!record_run(META_RECORD_WRITE, path, "{\"k0\":{\"superuser\":1}}"));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "?");
    cr_assert(!edit(second, BROKER_TABLE_USERS, 1, 0));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "");
    stage_close();
}

Test(sim_tables, users_of_the_former_release_count_until_they_are_changed) {
    stage_open(9, 1, false);
    cr_assert(!record_run(META_RECORD_CREATE, TABLES_FORMER_USERS_PATH "/k0", VERIFIER));
    cr_assert(!record_run(META_RECORD_CREATE, TABLES_FORMER_USERS_PATH "/k1", VERIFIER));
    cr_assert(!record_run(META_RECORD_CREATE, TABLES_FORMER_USERS_PATH "/k2", VERIFIER));
    cr_expect(strstr(text_of(second, BROKER_TABLE_USERS, 2), "SCRAM-SHA-256$4096:"));
    cr_assert(!record_run(META_RECORD_WRITE, TABLES_FORMER_USERS_PATH "/k2", "{}"));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 2), "");
    cr_assert(!edit(second, BROKER_TABLE_USERS, 1, 1));
    cr_expect_eq(second->items[0].change, BROKER_ENTRY_CHANGED);
    cr_expect(strstr(text_of(second, BROKER_TABLE_USERS, 0), "SCRAM-SHA-256$4096:"));
    cr_expect_eq(record_run(META_RECORD_READ, TABLES_FORMER_USERS_PATH "/k0", ""), RT_ENOTFOUND);
    cr_expect_eq(record_run(META_RECORD_READ, TABLES_FORMER_USERS_PATH "/k1", ""), RT_OK);
    cr_assert(!record_run(META_RECORD_CREATE, TABLES_FORMER_USERS_PATH "/k0", VERIFIER));
    cr_expect(strstr(text_of(second, BROKER_TABLE_USERS, 0), "\"m1\""));
    cr_assert(!edit(second, BROKER_TABLE_USERS, 3, 0));
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 0), "");
    cr_expect_str_eq(text_of(second, BROKER_TABLE_USERS, 1), "");
    stage_close();
}

static void marks_check(struct party *party) {
    views_read(party);
    for (unsigned i = 0; i < LOOPS * KINDS * KEYS; i++) {
        unsigned kind = i / KEYS % KINDS, key = i % KEYS;
        const char *text = party->views[i / KEYS / KINDS].texts[kind][key];
        REQUIRE(strcmp(text, first->views[0].texts[kind][key]) == 0 && text[0] != '?');
        for (unsigned mark = 1; mark <= STEPS; mark++) {
            char member[16];
            snprintf(member, sizeof(member), "\"m%u\"", mark);
            REQUIRE(!(stage.acknowledged[kind][key] >> mark & 1) || strstr(text, member));
        }
    }
}

static void step_take(struct rt_random *random, unsigned mark) {
    struct party *party = &stage.parties[rt_random_below(random, PARTIES)];
    struct rt_sim_node *server = stage.world.sim_nodes[rt_random_below(random, 3)];
    switch (rt_random_below(random, 14)) {
    case 0: return rt_sim_partition(stage.world.sim, &party->node, 1);
    case 1:
    case 2: return rt_sim_heal_all(stage.world.sim);
    case 3: rt_sim_crash(server, RT_SIM_KILL); return rt_sim_start(server);
    case 4: return rt_sim_reset_connections(stage.world.sim, party->node, server);
    case 5: return time_pass(rt_random_below(random, 12000));
    case 6: rt_sim_crash(party->node, RT_SIM_KILL); return rt_sim_start(party->node);
    case 7: return views_read(party);
    default:
        if (party->is_busy) return;
        edit_prepare(party, (unsigned)rt_random_below(random, KINDS),
                     (unsigned)rt_random_below(random, ALL_KEYS + 1), mark);
        party_post(party, edit_run);
    }
}

Test(sim_tables, no_acknowledged_edit_is_lost_in_faults, .description = TEST_SEEDED,
     .timeout = 900) {
    struct test_seeds seeds = test_seeds_begin(40, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct rt_random random;
        rt_random_split(&random, seed, "steps");
        stage_open(seed, 3, seed % 3 == 0);
        for (unsigned mark = 1; mark <= STEPS; mark++) {
            step_take(&random, mark);
            time_pass(1 + rt_random_below(&random, 8));
        }
        if (seed % 4 > 0) {  // the others close in the middle of things
            rt_sim_heal_all(stage.world.sim);
            time_pass(60000);
            for (unsigned i = 0; i < PARTIES; i++) marks_check(&stage.parties[i]);
        }
        stage_close();
    }
}
