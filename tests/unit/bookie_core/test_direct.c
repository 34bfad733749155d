// Which adds are written directly, and the order of answers when the journal and direct writes
// complete independently.
#include <criterion/criterion.h>

#include "bookie/server/store/extent.h"
#include "tests/unit/bookie_core/fixture.h"

enum { BODY = 26 };  // of the fixture's entries 0 to 9

static struct fixture *open_direct(size_t direct_bytes) {
    struct fixture *fixture = fixture_new();
    fixture->options.direct_bytes = direct_bytes;
    fixture_start(fixture);
    fixture->store.has_direct_file = true;
    return fixture;
}

static rt_err direct_result;

static void direct_end_run(struct fixture *fixture) {
    while (fixture->store.direct_count > 0) {
        struct bookie_journal_op *op = fixture->store.direct_ops[--fixture->store.direct_count];
        op->done(op, direct_result);
    }
}

// Completes all direct writes, the last one first.
static void direct_end(struct fixture *fixture, rt_err err) {
    direct_result = err;
    fixture_act(fixture, direct_end_run);
}

Test(bookie_core_direct, a_direct_entry_is_answered_after_the_key_record_of_its_ledger) {
    struct fixture *fixture = open_direct(1);
    fixture->journals[1].holds = true;
    for (unsigned i = 0; i < 3; i++) fixture_add(fixture, i + 1, 1, i, 0);
    direct_end(fixture, RT_OK);
    fixture_expect(fixture, "");
    fixture_journals_release(fixture);
    fixture_expect(fixture, "1:EOK 2:EOK 3:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0");
    fixture_close(fixture);
}

static void bulk_add(struct fixture *fixture, unsigned number, int64_t ledger) {
    struct rt_buf body = {0};
    (void)fixture_body(ledger, 0, -1, &body);
    while (body.size <= BOOKIE_BULK_BYTES) rt_buf_append(&body, fixture_key('x'));
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V2,
                                           .kind = PROTO_BK_ADD,
                                           .ledger = ledger,
                                           .key = fixture_key('k'),
                                           .body = rt_buf_bytes(&body)});
    rt_buf_fini(&body);
}

Test(bookie_core_direct, a_bulky_first_entry_is_direct_and_is_answered_after_it_and_its_key) {
    struct fixture *fixture = open_direct(1);
    bulk_add(fixture, 1, 1);
    fixture_expect(fixture, "");
    direct_end(fixture, RT_OK);
    fixture_expect(fixture, "1:EOK ");
    fixture->journals[1].holds = true;
    bulk_add(fixture, 2, 3);
    fixture_add(fixture, 3, 3, 1, 0);
    fixture_add_key(fixture, 4, 3, 2, fixture_key('z'));
    direct_end(fixture, RT_OK);
    fixture_expect(fixture, "4:EUA ");
    fixture_journals_release(fixture);
    fixture_expect(fixture, "2:EOK 3:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, key 3");
    fixture_close(fixture);
}

Test(bookie_core_direct, no_entry_passes_a_key_that_has_no_room_in_the_journal) {
    struct fixture *fixture = open_direct(1);
    fixture->journals[1].room = 0;
    bulk_add(fixture, 1, 1);
    fixture_add(fixture, 2, 1, 1, PROTO_BK_DEFERRED_SYNC);
    fixture->journals[1].room = 3;
    fixture_drained(fixture);
    fixture_expect(fixture, "congested relieved 1:EOK 2:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    fixture_close(fixture);
}

Test(bookie_core_direct, a_key_that_the_journal_loses_fails_its_direct_add) {
    struct fixture *fixture = open_direct(1);
    fixture->journals[1].fails = true;
    bulk_add(fixture, 1, 1);
    direct_end(fixture, RT_OK);
    fixture_expect(fixture, "1:EIO ");
    fixture_close(fixture);
}

Test(bookie_core_direct, a_fence_waits_for_the_direct_writes_of_its_ledger_only) {
    struct fixture *fixture = open_direct(1);
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_fence(fixture, 3, 1, -1);
    fixture_fence(fixture, 4, 1, 1);
    fixture_add(fixture, 5, 1, 2, 0);
    fixture_add(fixture, 6, 3, 0, 0);
    fixture_expect(fixture, "1:EOK 5:EFENCED 6:EOK ");
    direct_end(fixture, RT_OK);
    fixture_expect(fixture, "2:EOK 3:EOK=e1 4:EOK=e1 ");
    fixture_close(fixture);
}

Test(bookie_core_direct, entries_are_written_directly_while_enough_bytes_are_unanswered) {
    struct fixture *fixture = open_direct(3 * BODY);
    fixture->journals[1].holds = true;
    for (unsigned i = 0; i < 4; i++) fixture_add(fixture, i + 1, 1, i, 0);
    fixture_add(fixture, 5, 1, 4, PROTO_BK_DEFERRED_SYNC);
    cr_assert_eq(fixture->store.direct_count, 2);
    fixture_journals_release(fixture);
    direct_end(fixture, RT_OK);
    fixture_add(fixture, 6, 1, 5, 0);
    cr_assert_eq(fixture->store.direct_count, 0);
    fixture_expect(fixture, "1:EOK 2:EOK 3:EOK 4:EOK 5:EOK 6:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_direct, a_failed_direct_write_fails_only_its_add) {
    struct fixture *fixture = open_direct(1);
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_add(fixture, 2, 1, 1, 0);
    direct_end(fixture, RT_ENOSPACE);
    fixture_add(fixture, 3, 1, 2, 0);
    direct_end(fixture, RT_EIO);
    fixture_add(fixture, 4, 1, 2, 0);
    fixture_expect(fixture, "1:EOK 2:EREADONLY 3:EIO 4:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_direct, only_copies_of_rereplication_are_delayed) {
    struct fixture *fixture = open_direct(0);
    fixture->store.copy_delay_ns = 60 * RT_NS_PER_S;
    fixture_add(fixture, 1, 1, 0, PROTO_BK_RECOVERY);
    fixture_add(fixture, 2, 3, 0, PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY);
    fixture_add(fixture, 3, 5, 0, 0);
    fixture_expect(fixture, "2:EOK 3:EOK ");
    fixture_run(fixture, 60000);
    fixture_expect(fixture, "1:EOK ");
    fixture_close(fixture);
}
