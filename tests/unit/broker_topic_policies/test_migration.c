// Moving the record of a topic into __change_events while it changes. The test answers instead of
// the metadata and of the system topic.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/catalog/topic_policies/internal.h"
#include "broker/catalog/topic_policies/migration.h"
#include "tests/lib/hand_machine.h"

static struct hand_machine hand;
static struct managed_context context;
static struct topic_policies policies;
static struct topic_policies_migration *migration;
static struct topic_policies_change *changing;
static struct rt_task turn, closed;

// The record, and the event with the policies of the topic. NULL: there is none.
static const char *record, *next_record;
static int32_t version;
static bool is_changed;  // to `next_record`, once the event was written
static bool has_broken;  // there is another namespace, whose events cannot be written
static bool crashes;     // once the event was written, and before the record is marked
static json_t *event;
static char marked[200];

// THE METADATA

void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_record_list(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_record_write(struct meta_records *records, struct meta_record_op *op,
                              struct rt_bytes path, struct rt_bytes data, int32_t expected,
                              meta_record_done_fn *done);
void __wrap_meta_record_delete(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, int32_t expected, meta_record_done_fn *done);
void __wrap_meta_record_create_ephemeral(struct meta_records *records, struct meta_record_op *op,
                                         struct rt_bytes path, struct rt_bytes data,
                                         meta_record_done_fn *done);

static void op_answer(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, op->err);
}

static void op_end(struct meta_record_op *op, rt_err err, meta_record_done_fn *done) {
    op->err = err;
    op->done = done;
    rt_task_init(&op->task, op_answer, "test.record");
    rt_defer(hand_loop(&hand, 0), &op->task);
}

void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)records;
    (void)path;
    (void)arena;
    (void)watch;
    *op = (struct meta_record_op){.version = version};
    if (record) op->data = rt_bytes_of(record);
    op_end(op, record ? RT_OK : RT_ENOTFOUND, done);
}

// The record is /admin/topic-policies/local/t/ns/persistent/x
void __wrap_meta_record_list(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done) {
    static const struct rt_bytes names[] = {RT_BYTES_LITERAL("t"), RT_BYTES_LITERAL("ns"),
                                            RT_BYTES_LITERAL("persistent"), RT_BYTES_LITERAL("x")};
    static const struct rt_bytes spaces[] = {RT_BYTES_LITERAL("ns"), RT_BYTES_LITERAL("broken")};
    static const size_t root_parts = 3;
    size_t parts = 0;
    (void)records;
    (void)arena;
    (void)watch;
    for (size_t i = 0; i < path.size; i++) parts += path.data[i] == '/';
    bool is_local = rt_bytes_starts_with(path, RT_BYTES_LITERAL("/admin/topic-policies/local"));
    *op = (struct meta_record_op){.names = &names[parts - root_parts], .name_count = 1};
    if (has_broken && parts == root_parts + 1) {
        op->names = spaces;
        op->name_count = 2;
    }
    op_end(op, is_local ? RT_OK : RT_ENOTFOUND, done);
}

void __wrap_meta_record_write(struct meta_records *records, struct meta_record_op *op,
                              struct rt_bytes path, struct rt_bytes data, int32_t expected,
                              meta_record_done_fn *done) {
    (void)records;
    (void)path;
    *op = (struct meta_record_op){0};
    if (!record) return op_end(op, RT_ENOTFOUND, done);
    if (expected != version) return op_end(op, RT_EAGAIN, done);
    cr_assert_lt(data.size, sizeof(marked));
    memcpy(marked, data.data, data.size);
    marked[data.size] = '\0';
    record = marked;
    version++;
    op_end(op, RT_OK, done);
}

void __wrap_meta_record_delete(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, int32_t expected, meta_record_done_fn *done) {
    (void)records;
    (void)path;
    (void)expected;
    op_end(op, RT_OK, done);
}

void __wrap_meta_record_create_ephemeral(struct meta_records *records, struct meta_record_op *op,
                                         struct rt_bytes path, struct rt_bytes data,
                                         meta_record_done_fn *done) {
    (void)records;
    (void)path;
    (void)data;
    op_end(op, RT_OK, done);
}

// THE SYSTEM TOPIC

void __wrap_topic_policies_set(struct topic_policies *all, const struct broker_name *topic,
                               struct topic_policies_change *change);

static void event_written(struct rt_task *task) {
    (void)task;
    changing->done(changing, RT_OK);
}

static void event_refused(struct rt_task *task) {
    (void)task;
    changing->done(changing, RT_ETIMEDOUT);
}

void __wrap_topic_policies_set(struct topic_policies *all, const struct broker_name *topic,
                               struct topic_policies_change *change) {
    static struct rt_task written;
    (void)all;
    changing = change;
    if (rt_bytes_equal(topic->space, RT_BYTES_LITERAL("broken"))) {
        rt_task_init(&written, event_refused, "test.event");
        return rt_defer(hand_loop(&hand, 0), &written);
    }
    cr_assert(rt_bytes_equal(topic->full, RT_BYTES_LITERAL("persistent://t/ns/x")));
    if (!event) event = json_object();
    if (change->edit)
        change->edit(change, event);
    else
        json_object_clear(event);
    if (is_changed) {
        record = next_record;
        version++;
        is_changed = false;
    }
    if (crashes) return;
    rt_task_init(&written, event_written, "test.event");
    rt_defer(hand_loop(&hand, 0), &written);
}

// STEPS

static void on_closed(struct rt_task *task) {
    (void)task;
}

static void open_run(struct rt_task *task) {
    (void)task;
    policies.loop = hand_loop(&hand, 0);
    policies.options.registry.context = &context;
    migration = topic_policies_migrate(&policies);
}

static void close_run(struct rt_task *task) {
    (void)task;
    rt_task_init(&closed, on_closed, "test.closed");
    topic_policies_migration_close(migration, &closed);
    if (crashes) changing->done(changing, RT_ECANCELED);
}

// Moves the record, and returns the event's policies.
static const char *moved(const char *first) {
    static struct rt_buf text;
    record = first;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, open_run, &turn);
    hand.now_ns += RT_NS_PER_MS;
    hand_settle(&hand);
    hand_in_turn(&hand, close_run, &turn);
    hand_machine_fini(&hand);
    rt_buf_clear(&text);
    rt_json_print(event, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    return (const char *)text.data;
}

static void event_begin(const char *text) {
    cr_assert_eq(rt_json_parse(rt_bytes_of(text), &event, NULL), RT_OK);
}

Test(policy_migration, keeps_policies_that_only_the_event_has) {
    event_begin("{\"a\":1}");
    cr_assert_str_eq(moved("{\"b\":2}"), "{\"a\":1,\"b\":2}");
    cr_assert(topic_policies_were_moved(rt_bytes_of(record), version));
}

Test(policy_migration, keeps_the_quota_that_only_the_event_has) {
    event_begin("{\"backLogQuotaMap\":{\"a\":1,\"b\":1}}");
    cr_assert_str_eq(moved("{\"backLogQuotaMap\":{\"b\":2}}"),
                     "{\"backLogQuotaMap\":{\"a\":1,\"b\":2}}");
}

Test(policy_migration, a_quota_removed_meanwhile_stays_removed) {
    is_changed = true;
    next_record = "{\"backLogQuotaMap\":{}}";
    event_begin("{\"backLogQuotaMap\":{\"a\":1}}");
    cr_assert_str_eq(moved("{\"backLogQuotaMap\":{\"b\":2}}"), "{\"backLogQuotaMap\":{\"a\":1}}");
}

Test(policy_migration, a_policy_removed_meanwhile_stays_removed) {
    is_changed = true;
    next_record = "{\"b\":2}";
    event_begin("{\"a\":1}");
    cr_assert_str_eq(moved("{\"b\":2,\"c\":3}"), "{\"a\":1,\"b\":2}");
    cr_assert(topic_policies_were_moved(rt_bytes_of(record), version));
}

// Returns the record without its policy `c` or, without `keeps_others`, without all policies.
static const char *edited(bool keeps_others) {
    static struct rt_buf text;
    json_t *left = NULL;
    cr_assert_eq(rt_json_parse(rt_bytes_of(record), &left, NULL), RT_OK);
    json_object_del(left, "c");
    if (!keeps_others) topic_policies_clear(left);
    rt_buf_clear(&text);
    rt_json_print(left, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    json_decref(left);
    version++;
    return (const char *)text.data;
}

Test(policy_migration, a_policy_removed_after_a_crash_stays_removed) {
    crashes = true;
    event_begin("{\"a\":1}");
    cr_assert_str_eq(moved("{\"b\":2,\"c\":3}"), "{\"a\":1,\"b\":2,\"c\":3}");
    cr_assert_not(topic_policies_were_moved(rt_bytes_of(record), version));
    crashes = false;
    cr_assert_str_eq(moved(edited(true)), "{\"a\":1,\"b\":2}");
}

Test(policy_migration, all_policies_removed_after_a_crash_stay_removed) {
    crashes = true;
    (void)moved("{\"b\":2,\"c\":3}");
    crashes = false;
    cr_assert_str_eq(moved(edited(false)), "{}");
}

Test(policy_migration, the_last_policy_removed_meanwhile_stays_removed) {
    is_changed = true;
    next_record = "{}";
    cr_assert_str_eq(moved("{\"c\":3}"), "{}");
}

Test(policy_migration, a_topic_deleted_meanwhile_leaves_no_policies) {
    is_changed = true;
    cr_assert_str_eq(moved("{\"c\":3}"), "{}");
}

// The record was moved at version 1. Since then an earlier release has removed `c`.
Test(policy_migration, a_policy_removed_by_an_earlier_release_stays_removed) {
    version = 2;
    event_begin("{\"b\":2,\"c\":3}");
    cr_assert_str_eq(moved("{\"b\":2,\"movedAtVersion\":1}"), "{\"b\":2}");
}

Test(policy_migration, a_namespace_whose_events_cannot_be_written_does_not_stop_others) {
    has_broken = true;
    cr_assert_str_eq(moved("{\"b\":2}"), "{\"b\":2}");
}
