// Topics whose oldest ledgers are listed in pages.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/log/intent.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/thinning.h"
#include "tests/sim/managed/bucket.h"

enum { PAGE = 3, ENTRIES = 10, RETRY_MS = 61000 };  // ledgers of a page; entries of a ledger

static struct user user;
static struct bucket bucket;

static void begin(void) {
    user_init(&user);
    bucket_init(&bucket, &user);
    user.options.page_ledgers = PAGE;
    user.options.tail_bytes = 0;
    user.context.awaits_absent = false;  // so that a read could report a loss
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
}

static void check(void) {
    const char *wrong = user_check(&user);
    cr_assert_null(wrong, "%s", wrong);
}

static void reload(void) {
    user_close(&user);
    cr_assert_eq(user_open(&user), RT_OK, "%s", user.why.text);
}

static void end(void) {
    check();
    reload();
    check();
    user_fini(&user);
    bucket_fini(&bucket);
}

// Adds ledgers that are offloaded. All but the last are deleted from the bookies.
static void ledgers_add(unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(user_append(&user, ENTRIES), 0);
        cr_assert_eq(bucket_offload(&bucket, &user), RT_OK);
        user_pass_ms(&user, 20);
        cr_assert_eq(user_release(&user, 0), RT_OK);
    }
}

static size_t page_count(void) {
    return managed_ledger_directory(user.ledger)->count;
}

static unsigned records_count(const char *part) {
    unsigned count = 0;
    for (unsigned i = 0; i < STORAGE_RECORDS; i++)
        count += user.storage.records[i].is_there && strstr(user.storage.records[i].path, part);
    return count;
}

static struct storage_record *record_find(const char *part) {
    struct storage_record *record = user.storage.records;
    cr_assert(records_count(part));
    while (!record->is_there || !strstr(record->path, part)) record++;
    return record;
}

static unsigned objects_count(void) {
    unsigned count = 0;
    for (unsigned i = 0; i < bucket.count; i++) count += bucket.objects[i].exists;
    return count;
}

static bool is_in_pulsars_format(void) {
    struct rt_arena arena = {0};
    struct rt_bytes plain;
    struct proto_ml_info info;
    enum proto_ml_compression compression;
    bool is_decoded =
        !broker_record_decompress(rt_buf_bytes(&record_find("/managed-ledgers")->data), &arena,
                                  &plain, &compression) &&
        !proto_pb_decode(&proto_ml_info_message, plain, &arena, &info);
    rt_arena_fini(&arena);
    return is_decoded;
}

static bool nothing(struct managed_op *op, struct managed_draft *draft) {
    (void)op;
    (void)draft;
    return false;
}

Test(managed_pages, the_record_stays_small_and_every_entry_is_found) {
    begin();
    ledgers_add(2 * PAGE - 1);
    cr_expect(is_in_pulsars_format());
    ledgers_add(30);
    cr_expect_not(is_in_pulsars_format());
    cr_expect_eq(page_count(), 11);
    cr_expect_leq(managed_ledger_info(user.ledger)->ledger_count, PAGE + 2);
    cr_expect_eq(records_count(",x/p"), 11);
    cr_expect_eq(records_count(",x/t"), 4);
    cr_expect_eq(records_count(MANAGED_INTENTS_PATH), 0);
    const uint64_t bytes = managed_ledger_bytes_behind(user.ledger, 0);
    cr_expect_eq(bytes, 35 * managed_ledger_bytes_behind(user.ledger, 34 * ENTRIES));
    cr_expect_eq(managed_ledger_bytes_behind(user.ledger, 7 * ENTRIES), bytes / 35 * 28);
    end();
}

Test(managed_pages, a_load_reads_tables_and_no_page) {
    begin();
    managed_ledger_date_new_ledgers(user.ledger);
    ledgers_add(PAGE + 2);
    int64_t id = user.entries[ENTRIES + 1].position.ledger;
    uint64_t date_ms = managed_ledger_date_of(user.ledger, id);
    ledgers_add(3 * PAGE);
    user_close(&user);
    user.storage.recorded = NULL;
    struct storage_record *page = record_find(",x/p");
    page->is_there = false;
    cr_assert_eq(user_open(&user), RT_OK);
    cr_expect_eq(broker_ordinal_of(managed_ledger_spans(user.ledger), user.entries[15].position),
                 15);
    cr_expect(date_ms && managed_ledger_date_of(user.ledger, id) == date_ms);
    page->is_there = true;
    user.storage.broken = NULL;
    end();
}

static struct managed_outline outlined;

static bool outline_keep(struct managed_read *read, const struct managed_outline *outline) {
    (void)read;
    outlined = *outline;
    return true;
}

static void on_probed(struct managed_read *read, rt_err err) {
    cr_assert(!err && !read->count);
}

static struct managed_read probe_read;

static void probe_run(struct rt_task *task) {
    (void)task;
    managed_ledger_read(user.ledger, &probe_read, on_probed);
}

static void probe(uint64_t ordinal) {
    struct rt_task task;
    outlined = (struct managed_outline){0};
    probe_read = (struct managed_read){.first = ordinal, .count_max = 1, .suffices = outline_keep};
    hand_in_turn(&user.hand, probe_run, &task);
    user_pass_ms(&user, 1);
}

static bool times_note(struct managed_op *op, struct managed_draft *draft) {
    (void)op;
    for (size_t i = 0; i < draft->next.ledger_count; i++)
        managed_ledger_times_record(draft->arena, &draft->ledgers[i], 100 + i, 100 + i);
    return true;
}

static size_t unpacked_count(void) {
    const struct broker_ledger_list *spans = managed_ledger_spans(user.ledger);
    size_t count = 0;
    for (size_t i = 0; i < spans->count; i++) count += spans->items[spans->first + i].entries > 0;
    return count;
}

Test(managed_pages, a_probe_that_a_summary_answers_unpacks_no_spans) {
    enum { PAGES = 11, PAGE_ENTRIES = PAGE * ENTRIES };
    begin();
    user.context.has_apache_brokers = true;
    ledgers_add(PAGES * PAGE + 2);
    user.context.has_apache_brokers = false;
    cr_assert_eq(user_change(&user, times_note), RT_OK);
    user_pass_ms(&user, 100);
    reload();
    cr_assert_eq(page_count(), PAGES);
    const size_t unpacked = unpacked_count();
    cr_assert_lt(unpacked, PAGES * PAGE);
    for (unsigned at = 0; at < PAGES * PAGE_ENTRIES; at++) {
        probe(at + 1);
        cr_assert_eq(outlined.before, at % PAGE_ENTRIES);
        cr_assert_eq(outlined.behind, PAGE_ENTRIES - 1 - at % PAGE_ENTRIES);
        cr_assert_eq(outlined.earliest_ms, 100 + at / PAGE_ENTRIES * PAGE);
    }
    cr_expect_eq(unpacked_count(), unpacked);
    cr_assert_eq(user_ack(&user, 1, PAGE_ENTRIES + ENTRIES + 1), RT_OK);
    for (unsigned i = 0; i < 3; i++) cr_assert_eq(user_trim(&user), RT_OK);  // empties the cache
    probe(PAGE_ENTRIES + ENTRIES + 1);
    cr_expect(outlined.before == 0 && outlined.behind == PAGE_ENTRIES - ENTRIES - 1);
    end();
}

Test(managed_pages, no_page_is_made_while_a_broker_of_apache_runs) {
    begin();
    user.context.has_apache_brokers = true;
    ledgers_add(4 * PAGE);
    cr_expect(is_in_pulsars_format());
    user.context.has_apache_brokers = false;
    cr_assert_eq(user_change(&user, nothing), RT_OK);
    cr_expect_eq(page_count(), 3);
    end();
}

Test(managed_pages, trimming_deletes_objects_and_pages_and_returns_to_pulsars_format) {
    begin();
    ledgers_add(4 * PAGE);
    for (unsigned trimmed = 1; trimmed <= 10; trimmed += trimmed == 2 ? 5 : 1) {
        cr_assert_eq(user_ack(&user, 1, trimmed * ENTRIES + 1), RT_OK);
        cr_assert_eq(user_trim(&user), RT_OK);
        cr_expect_eq(objects_count(), 4 * PAGE - trimmed);
        cr_expect_eq(records_count(",x/p"), 3 - trimmed / PAGE);
        cr_expect_eq(records_count(MANAGED_INTENTS_PATH), 0);
        check();
        if (trimmed % 2) reload();
    }
    cr_expect(is_in_pulsars_format());
    cr_expect_eq(records_count(BROKER_PAGES_ROOT), 0);
    end();
}

Test(managed_pages, retention_counts_the_bytes_and_times_in_pages) {
    begin();
    ledgers_add(4);
    user_pass_ms(&user, 10000);
    ledgers_add(8);
    const int64_t ledger_bytes = (int64_t)managed_ledger_bytes_behind(user.ledger, 0) / 12;
    cr_assert_eq(user_ack(&user, 1, 12 * ENTRIES), RT_OK);
    managed_ledger_set_retention(user.ledger, -1, 10 * ledger_bytes);
    cr_assert_eq(user_trim(&user), RT_OK);
    cr_expect_eq(objects_count(), 10);
    managed_ledger_set_retention(user.ledger, 9000, -1);
    cr_assert_eq(user_trim(&user), RT_OK);
    cr_expect_eq(objects_count(), 8);
    end();
}

Test(managed_pages, a_missing_or_damaged_page_is_never_taken_for_a_loss) {
    uint64_t gone;
    begin();
    ledgers_add(3 * PAGE);
    reload();
    struct storage_record *page = record_find(",x/p");
    page->is_there = false;
    cr_expect_eq(user_read(&user, 1, &gone), RT_EUNREACHABLE);
    cr_expect_eq(gone, 0);
    cr_expect_not(managed_ledger_has_dropped(user.ledger, 1));
    page->is_there = true;
    page->data.size--;
    cr_expect_eq(user_read(&user, 1, &gone), RT_EUNREACHABLE);
    cr_expect_eq(gone, 0);
    page->data.size++;
    end();
}

Test(managed_pages, a_topic_without_its_tables_is_loaded_from_its_pages) {
    begin();
    ledgers_add(5 * PAGE);
    cr_assert_eq(user_ack(&user, 1, ENTRIES + 1), RT_OK);
    cr_assert_eq(user_trim(&user), RT_OK);
    user_close(&user);
    record_find(",x/t")->is_there = false;
    record_find(",x/t")->data.data[3] ^= 1;
    struct storage_record *page = record_find(",x/p");
    page->is_there = false;
    cr_expect_eq(user_open_ledger(&user), RT_EUNREACHABLE);
    page->is_there = true;
    cr_assert_eq(user_open(&user), RT_OK);
    ledgers_add(PAGE);
    end();
}

static int64_t thinned_ledger;

static bool is_thinned(struct managed_thinning *thinning, const struct broker_ledger_span *span) {
    (void)thinning;
    return span->ledger == thinned_ledger;
}

static void on_thinned(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
}

static void thin(struct rt_task *task) {
    static struct managed_thinning thinning = {.last = UINT64_MAX, .is_consumed = is_thinned};
    (void)task;
    managed_ledger_thin(user.ledger, &thinning, on_thinned);
}

static void ledger_thin(unsigned index) {
    struct rt_task task;
    cr_assert_eq(user_ack(&user, index * ENTRIES + 1, (index + 1) * ENTRIES), RT_OK);
    thinned_ledger = user.entries[index * ENTRIES + 1].position.ledger;
    hand_in_turn(&user.hand, thin, &task);
    user_pass_ms(&user, 100);
}

Test(managed_pages, gaps_of_thinning_in_a_page_and_behind_it_are_kept) {
    uint64_t gone;
    begin();
    ledgers_add(4);
    ledger_thin(1);
    ledgers_add(3);
    cr_assert_eq(page_count(), 1);
    cr_expect_eq(user_read(&user, ENTRIES + 1, &gone), RT_ENOTFOUND);
    cr_expect_eq(gone, 2 * ENTRIES);
    cr_expect_eq(user_read(&user, 2 * ENTRIES + 1, &gone), RT_OK);
    cr_expect_eq(managed_ledger_last_before_gap(user.ledger), ENTRIES);
    ledger_thin(4);
    cr_expect_eq(managed_ledger_last_before_gap(user.ledger), 4 * ENTRIES);
    reload();
    cr_expect_eq(managed_ledger_last_before_gap(user.ledger), 3 * ENTRIES);
    end();
}

Test(managed_pages, a_crowded_record_gets_pages_without_a_store) {
    begin();
    user.storage.record_size_max = 3 << 10;
    cr_assert_eq(user_append(&user, 110 * ENTRIES), 0);
    cr_expect_gt(page_count(), 0);
    cr_expect_lt(managed_ledger_info(user.ledger)->ledger_count, 100);
    reload();
    check();
    cr_assert_eq(user_ack(&user, 1, 5 * ENTRIES + 1), RT_OK);
    cr_assert_eq(user_trim(&user), RT_OK);
    for (unsigned i = 0; i < 6; i++)
        cr_expect_eq(user.storage.ledgers[user.entries[i * ENTRIES + 1].position.ledger].is_there,
                     i == 5);
    end();
}

static void on_deleted(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
}

static void topic_delete(struct rt_task *task) {
    static struct managed_op op;
    (void)task;
    managed_ledger_delete(user.ledger, &op, on_deleted);
}

// The credentials for the store may go with the namespace, so the collector would come too late.
Test(managed_pages, a_deletion_begins_with_all_pages_although_the_store_refuses) {
    struct rt_task task;
    begin();
    ledgers_add(4 * PAGE);
    bucket.erase_failures = 4 * PAGE;
    hand_in_turn(&user.hand, topic_delete, &task);
    user_pass_ms(&user, 100);
    cr_expect_eq(bucket.erased, 4 * PAGE);
    cr_expect_eq(records_count(",x/p"), 3);
    user_pass_ms(&user, 5000);
    cr_expect_eq(objects_count() + records_count(BROKER_PAGES_ROOT), 0);
    user_fini(&user);
    bucket_fini(&bucket);
}

static struct rt_task closed_task;

static void on_closed(struct rt_task *task) {
    (void)task;
    user.ledger = NULL;
}

static void on_trimmed_close(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    rt_task_init(&closed_task, on_closed, "test.closed");
    managed_ledger_close(user.ledger, &closed_task);
}

static void trim_and_close(struct rt_task *task) {
    static struct managed_op op;
    (void)task;
    managed_ledger_trim(user.ledger, &op, UINT64_MAX, on_trimmed_close);
}

Test(managed_pages, a_topic_that_is_closed_right_after_a_trim_deletes_the_objects_of_its_pages) {
    struct rt_task task;
    begin();
    ledgers_add(10 * PAGE);
    user_close(&user);
    cr_assert_eq(user_open_ledger(&user), RT_OK);
    hand_in_turn(&user.hand, trim_and_close, &task);
    user_pass_ms(&user, 1000);
    cr_expect_null(user.ledger);
    cr_expect_eq(objects_count(), 0);
    cr_expect_eq(records_count(BROKER_PAGES_ROOT), 0);
    user_fini(&user);
    bucket_fini(&bucket);
}

// FAULTS at each call of paging and trimming

enum mishap { REFUSAL, LOST_REPLY, TAKEOVER, LATE_TAKEOVER, MISHAPS };

static void page_due_make(void) {
    begin();
    ledgers_add(3 * PAGE);
    user.context.has_apache_brokers = true;
    ledgers_add(PAGE);
    cr_assert_eq(user_ack(&user, 1, (PAGE + 1) * ENTRIES + 1), RT_OK);
    user.context.has_apache_brokers = false;
}

// Another broker takes the topic while the former owner's call is on its way. That call arrives
// before the other broker's, or after it has made its own page.
static void take_over(bool is_late) {
    struct rt_list held;
    rt_list_init(&held);
    if (is_late) rt_list_splice(&held, &user.storage.waiting);
    user_leave(&user);
    user.storage.away_at = 0;
    user_resume(&user, (struct storage_fault){.happens = true});
    user_reopen(&user);
    cr_assert_eq(user_change(&user, nothing), RT_OK);
    rt_list_splice(&user.storage.waiting, &held);
    user_resume(&user, (struct storage_fault){.happens = true});
}

// Returns false if there was no such call.
static bool mishap_survive(enum mishap mishap, unsigned call) {
    page_due_make();
    const uint64_t at = user.storage.calls + call;
    user.storage.fault = (struct storage_fault){RT_EIO, mishap == LOST_REPLY};
    *(mishap >= TAKEOVER ? &user.storage.away_at : &user.storage.fault_at) = at;
    (void)user_trim(&user);
    bool has_happened = user.storage.calls >= at;
    user.storage.fault_at = 0;
    if (mishap >= TAKEOVER) take_over(mishap == LATE_TAKEOVER);
    user_pass_ms(&user, RETRY_MS);
    (void)user_set_property(&user, "shows", "whether the topic is lost");
    user_reopen(&user);
    cr_assert_eq(user_trim(&user), RT_OK);
    cr_expect_eq(page_count(), 2, "mishap %d at call %u", mishap, call);
    // What is left has a page or an intent that names it.
    if (objects_count() > 3 * PAGE - 1)
        cr_expect(records_count(",x/p") > 2 || records_count(MANAGED_INTENTS_PATH),
                  "mishap %d at call %u", mishap, call);
    end();
    return has_happened;
}

Test(managed_pages, no_fault_during_trimming_and_paging_loses_an_entry) {
    for (unsigned mishap = 0; mishap < MISHAPS; mishap++) {
        unsigned call = 1;
        while (mishap_survive((enum mishap)mishap, call)) call++;
        cr_expect_gt(call, 10);
    }
}
