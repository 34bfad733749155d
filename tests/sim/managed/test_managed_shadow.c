// Shadow topics read the ledgers of another topic, and must leave them alone whatever the records
// say.
#include <stdio.h>

#include <criterion/criterion.h>
#include <string.h>

#include "broker/names/topic.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/thinning.h"
#include "tests/sim/managed/user.h"

static struct user user;  // of the source topic, persistent://t/n/x

// THE SHADOW TOPIC

static struct {
    struct rt_task task;
    struct managed_options options;
    struct managed_open open;
    struct managed_op op;
    struct managed_add add;
    struct proto_ml_position position;
    unsigned done;
    rt_err err;
} shadow;

static void begin(void) {
    user_init(&user);
    memset(&shadow, 0, sizeof(shadow));
    managed_options_init(&shadow.options);
    shadow.options.creates = true;
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    cr_assert_eq(user_append(&user, 15), 0);
    user.storage.recorded = NULL;  // it looks at the records of one topic
}

static void end(void) {
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
    const char *wrong = user_check(&user);
    cr_expect_null(wrong, "%s", wrong);
    user_close(&user);
    user_fini(&user);
}

static rt_err run(void (*body)(struct rt_task *task)) {
    unsigned before = shadow.done;
    hand_in_turn(&user.hand, body, &shadow.task);
    for (unsigned i = 0; i < 100 && shadow.done == before; i++) user_pass_ms(&user, 100);
    cr_assert_gt(shadow.done, before);
    return shadow.err;
}

static void done(rt_err err) {
    shadow.err = err;
    shadow.done++;
}

static void on_opened(struct managed_open *open, rt_err err) {
    (void)open;
    done(err);
}

static void open_shadow(struct rt_task *task) {
    (void)task;
    managed_ledger_open(&user.context, &shadow.open, "t/n/persistent/y", &shadow.options,
                        on_opened);
}

static void on_changed(struct managed_op *op, rt_err err) {
    (void)op;
    done(err);
}

static void delete_shadow(struct rt_task *task) {
    (void)task;
    managed_ledger_delete(shadow.open.ledger, &shadow.op, on_changed);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    done(RT_OK);
}

static void close_shadow(struct rt_task *task) {
    rt_task_init(task, on_closed, "closed");
    managed_ledger_close(shadow.open.ledger, task);
}

static void on_copied(struct managed_add *add, rt_err err) {
    (void)add;
    done(err);
}

static void copy(struct rt_task *task) {
    (void)task;
    rt_err err =
        managed_ledger_append_copy(shadow.open.ledger, &shadow.add, shadow.position, on_copied);
    if (err) done(err);
}

static void write_shadow(struct rt_bytes data) {
    struct storage_record *record = user.storage.records;
    while (record->path[0]) record++;
    (void)snprintf(record->path, sizeof(record->path), "%s", "/managed-ledgers/t/n/persistent/y");
    rt_buf_append(&record->data, data);
    record->is_there = true;
}

static void write_property(const char *source) {
    const struct proto_ml_property property = {rt_bytes_of(BROKER_SHADOW_SOURCE),
                                               rt_bytes_of(source)};
    const struct proto_ml_info info = {.properties = &property, .property_count = 1};
    struct rt_buf record = {0};
    struct rt_writer w = rt_writer_into(&record);
    proto_pb_encode(&proto_ml_info_message, &info, &w);
    write_shadow(rt_buf_bytes(&record));
    rt_buf_fini(&record);
}

static uint64_t entries(void) {
    return broker_ledger_list_last(managed_ledger_spans(shadow.open.ledger));
}

static void expect_deleted(void) {
    cr_expect_eq(run(delete_shadow), RT_OK);
    cr_expect_eq(run(close_shadow), RT_OK);
    for (int64_t i = 0; i < user.storage.next_id; i++)
        cr_expect(user.storage.ledgers[i].is_there, "ledger %lld", (long long)i);
    cr_expect_null(user.storage.broken);
}

// Pulsar's brokers copy the list of ledgers into the record of each partition, without the property
// that names the source.
Test(managed_shadow, a_partition_of_pulsar_leaves_the_ledgers_of_its_source_alone) {
    begin();
    const struct storage_record *source = user.storage.records;
    while (strcmp(source->path, "/managed-ledgers/t/n/persistent/x") != 0) source++;
    write_shadow(rt_buf_bytes(&source->data));
    shadow.options.shadow_source = "persistent://t/n/x";
    cr_assert_eq(run(open_shadow), RT_OK, "%s", shadow.open.why.text);
    cr_expect(managed_ledger_is_shadow(shadow.open.ledger));
    cr_expect_eq(user_append(&user, 1), 0);
    cr_expect_not(user.storage.ledgers[user.entries[16].position.ledger].is_fenced);
    expect_deleted();
    end();
}

Test(managed_shadow, a_partition_that_is_created_now_follows_its_source) {
    begin();
    shadow.options.shadow_source = "persistent://t/n/x";
    cr_assert_eq(run(open_shadow), RT_OK, "%s", shadow.open.why.text);
    cr_expect_geq(entries(), 14);
    expect_deleted();
    end();
}

Test(managed_shadow, the_source_may_have_a_short_name_or_be_gone) {
    static const char *const names[] = {"persistent://t/n/absent", "absent",
                                        "non-persistent://a/b/c", "persistent://"};
    for (unsigned i = 0; i < 4; i++) {
        begin();
        write_property(names[i]);
        cr_assert_eq(run(open_shadow), RT_OK, "%s", names[i]);
        cr_expect(managed_ledger_is_shadow(shadow.open.ledger), "%s", names[i]);
        cr_expect_eq(entries(), 0);
        expect_deleted();
        end();
    }
}

// The broker of another topic may send here, too. Its entries must not hold up the others.
Test(managed_shadow, an_entry_that_the_source_does_not_have_is_refused) {
    begin();
    write_property("persistent://t/n/x");
    cr_assert_eq(run(open_shadow), RT_OK, "%s", shadow.open.why.text);
    shadow.position = (struct proto_ml_position){1000, 5};
    cr_expect_eq(run(copy), RT_EACCESS);
    shadow.position = user.entries[15].position;
    cr_expect_eq(run(copy), RT_OK);
    cr_expect_eq(entries(), 15);
    cr_expect_eq(run(close_shadow), RT_OK);
    end();
}

static void expect_same_ordinals(void) {
    const struct broker_ledger_list *spans = managed_ledger_spans(shadow.open.ledger);
    shadow.position = user.entries[user.numbers].position;
    cr_assert_eq(run(copy), RT_OK);
    for (unsigned number = 1; number <= user.numbers; number++) {
        cr_assert_eq(broker_ordinal_of(spans, user.entries[number].position), number);
        cr_assert_not(managed_ledger_has_dropped(shadow.open.ledger, number));
    }
}

Test(managed_shadow, follows_ledgers_that_were_paged_before_it_saw_them) {
    begin();
    user_close(&user);
    user.options.page_ledgers = 3;
    user.storage.record_size_max = 3 << 10;  // so that ledgers on the bookies are paged
    cr_assert_eq(user_open(&user), RT_OK);
    cr_assert_eq(user_append(&user, 5), 0);
    write_property("persistent://t/n/x");
    cr_assert_eq(run(open_shadow), RT_OK, "%s", shadow.open.why.text);
    for (unsigned load = 0; load < 2; load++) {
        cr_assert_eq(user_append(&user, load ? 100 : 1100), 0);
        expect_same_ordinals();
        cr_assert_gt(managed_ledger_directory(shadow.open.ledger)->count, 1);
        cr_assert_eq(run(close_shadow), RT_OK);
        cr_assert_eq(run(open_shadow), RT_OK, "%s", shadow.open.why.text);
        expect_same_ordinals();
    }
    expect_deleted();
    end();
}
