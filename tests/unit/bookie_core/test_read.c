// Reads: "no entry" is answered only if it is certain; limits of batch reads; reads from disk.
#include <criterion/criterion.h>

#include "tests/unit/bookie_core/fixture.h"

static struct fixture *with_entries(unsigned count) {
    struct fixture *fixture = fixture_open();
    for (unsigned i = 0; i < count; i++) fixture_add(fixture, i, 1, i, 0);
    fixture->log_size = 0;
    fixture->log[0] = '\0';
    return fixture;
}

Test(bookie_core_read, no_ledger_no_entry_and_io_errors_are_different_answers) {
    struct fixture *fixture = with_entries(3);
    fixture_read(fixture, 1, 1, 1);
    fixture_read(fixture, 2, 1, 3);
    fixture_read(fixture, 3, 2, 0);
    fixture_read(fixture, 4, 2, -1);
    fixture_read(fixture, 5, 1, -1);
    fixture_read(fixture, 6, 1, -2);
    fixture_expect(fixture, "1:EOK=e1 2:ENOENTRY 3:ENOLEDGER 4:ENOLEDGER 5:EOK=e2 6:EBADREQ ");
    fixture->store.is_slow = true;
    fixture->store.read_err = RT_EIO;
    fixture_read(fixture, 1, 1, 1);
    fixture->store.read_err = RT_ECORRUPT;
    fixture_read(fixture, 2, 1, 1);
    fixture_read(fixture, 3, 1, -1);
    fixture->store.read_err = RT_EBUSY;
    fixture_read(fixture, 4, 1, 1);
    fixture->store.read_err = RT_OK;
    fixture_read(fixture, 5, 1, 1);
    fixture_expect(fixture, "1:EIO 2:EIO 3:EIO 4:ETOOMANYREQUESTS 5:EOK=e1 ");
    fixture_close(fixture);
}

Test(bookie_core_read, a_ledger_that_was_only_fenced_has_no_entry) {
    struct fixture *fixture = fixture_open();
    fixture_fence(fixture, 1, 1, -1);
    fixture_read(fixture, 2, 1, -1);
    fixture_read(fixture, 3, 1, 0);
    fixture_batch(fixture, 4, 1, 0, 1, 1000);
    fixture_batch(fixture, 5, 2, 0, 1, 1000);
    fixture_expect(fixture, "1:ENOENTRY 2:ENOENTRY 3:ENOENTRY 4:ENOENTRY 5:ENOLEDGER ");
    fixture_close(fixture);
}

Test(bookie_core_read, v3_reads_return_the_lac_unless_they_fence) {
    struct fixture *fixture = with_entries(3);
    struct proto_bk_request request = {
        .form = PROTO_BK_V3, .kind = PROTO_BK_READ, .ledger = 1, .entry = 0};
    fixture_ask(fixture, 1, &request);
    request.flags = PROTO_BK_FENCE | PROTO_BK_HAS_KEY;
    request.key = fixture_key('k');
    fixture_ask(fixture, 2, &request);
    fixture_expect(fixture, "1:EOK=e0lac=1 2:EOK=e0 ");
    fixture_close(fixture);
}

static void forget_lac_act(struct fixture *fixture) {
    fake_store_ledger(&fixture->store, 1)->lac = -1;
}

Test(bookie_core_read, v3_reads_return_the_lac_of_the_entry_after_a_restart) {
    struct fixture *fixture = with_entries(3);
    fixture_act(fixture, forget_lac_act);
    fixture_simple(fixture, 1, PROTO_BK_READ, 1);
    fixture_expect(fixture, "1:EOK=e0lac=-1 ");
    fixture_ask(fixture, 2,
                &(struct proto_bk_request){
                    .form = PROTO_BK_V3, .kind = PROTO_BK_READ, .ledger = 1, .entry = 2});
    fixture_expect(fixture, "2:EOK=e2lac=1 ");
    fixture_close(fixture);
}

// BATCHES: a response has 36 bytes and, for each entry, 4 bytes and the body of 26 bytes.

Test(bookie_core_read, a_batch_read_ends_at_its_count_its_size_or_a_missing_entry) {
    struct fixture *fixture = with_entries(6);
    fixture_add(fixture, 9, 1, 7, 0);
    fixture_expect(fixture, "9:EOK ");
    fixture_batch(fixture, 1, 1, 0, 2, 1000);
    fixture_batch(fixture, 2, 1, 4, 0, 1000);
    fixture_batch(fixture, 3, 1, 0, 10, 36 + 3 * 30);
    fixture_batch(fixture, 4, 1, 0, 10, 36 + 3 * 30 - 1);
    fixture_batch(fixture, 5, 1, 0, 10, 1);
    fixture_batch(fixture, 6, 1, 2, -1, 0);
    fixture_batch(fixture, 7, 1, 6, 10, 1000);
    fixture_batch(fixture, 8, 1, 7, 10, 1000);
    fixture_batch(fixture, 10, 1, -1, 10, 1000);
    fixture_batch(fixture, 11, 1, INT64_MAX, 10, 1000);
    fixture_expect(fixture,
                   "1:EOK=e0,e1 2:EOK=e4,e5 3:EOK=e0,e1,e2 4:EOK=e0,e1 5:EOK=e0 6:EOK=e2 "
                   "7:ENOENTRY 8:EOK=e7 10:EBADREQ 11:ENOENTRY ");
    fixture_close(fixture);
}

Test(bookie_core_read, a_batch_read_respects_the_size_limits_of_the_bookie) {
    struct fixture *fixture = fixture_new();
    fixture->options.batch_read_bytes_max = 36 + 2 * 30;
    fixture_start(fixture);
    for (unsigned i = 0; i < 4; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_batch(fixture, 5, 1, 0, 10, INT64_MAX);
    fixture_expect(fixture, "0:EOK 1:EOK 2:EOK 3:EOK 5:EOK=e0,e1 ");
    fixture_stop(fixture);
    fixture->options.batch_read_bytes_max = 1000;
    fixture->options.frame_size_max = 36 + 30;
    fixture_start(fixture);
    fixture_batch(fixture, 5, 1, 0, 10, INT64_MAX);
    fixture_stop(fixture);
    fixture->options.frame_size_max = 36 + 29;
    fixture_start(fixture);
    fixture_batch(fixture, 6, 1, 0, 10, INT64_MAX);
    fixture_expect(fixture, "5:EOK=e0 6:EOK=e0 ");
    fixture_close(fixture);
}

Test(bookie_core_read, a_batch_read_continues_after_disk_reads_and_ends_at_the_first_error) {
    struct fixture *fixture = with_entries(4);
    fixture->store.is_slow = true;
    fixture_batch(fixture, 1, 1, 0, 10, 1000);
    fixture_batch(fixture, 2, 1, 1, 2, 1000);
    fixture_expect(fixture, "1:EOK=e0,e1,e2,e3 2:EOK=e1,e2 ");
    fixture->store.read_err = RT_EIO;
    fixture_batch(fixture, 3, 1, 0, 10, 1000);
    fixture_expect(fixture, "3:EIO ");
    fixture_close(fixture);
}

Test(bookie_core_read, reads_in_progress_are_limited) {
    struct fixture *fixture = fixture_new();
    fixture->options.reads_in_progress_max = 2;
    fixture_start(fixture);
    for (unsigned i = 0; i < 5; i++) fixture_add(fixture, i, 1, i, 0);
    fixture->store.is_slow = fixture->store.holds = true;
    for (unsigned i = 0; i < 5; i++) fixture_read(fixture, i, 1, i);
    cr_assert_eq(bookie_core_stats(fixture->core).reads_in_progress, 2);
    fixture_store_release(fixture);
    fixture_expect(fixture,
                   "0:EOK 1:EOK 2:EOK 3:EOK 4:EOK "
                   "0:EOK=e0 1:EOK=e1 2:EOK=e2 3:EOK=e3 4:EOK=e4 ");
    cr_assert_eq(bookie_core_stats(fixture->core).reads_in_progress, 0);
    fixture_close(fixture);
}

Test(bookie_core_read, reads_of_a_disconnected_client_are_cancelled) {
    struct fixture *fixture = fixture_new();
    fixture->options.reads_in_progress_max = 1;
    fixture_start(fixture);
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->store.is_slow = fixture->store.holds = true;
    fixture_read(fixture, 2, 1, 0);
    fixture_read(fixture, 3, 1, 0);
    fixture_read(fixture, 4, 1, 0);
    fixture_expect(fixture, "1:EOK ");
    fixture_abandon(fixture, 2);
    fixture_expect(fixture, "2:EIO ");
    fixture_abandon(fixture, 4);
    fixture_expect(fixture, "4:EIO ");
    fixture_store_release(fixture);
    fixture_expect(fixture, "3:EOK=e0 ");
    cr_assert_eq(fixture->store.reads_done, 1);
    fixture_close(fixture);
}

// LISTS

Test(bookie_core_read, the_list_of_entries_contains_all_stored_entries) {
    struct fixture *fixture = with_entries(3);
    fixture_simple(fixture, 1, PROTO_BK_LIST_ENTRIES, 1);
    fixture_simple(fixture, 2, PROTO_BK_LIST_ENTRIES, 2);
    fixture->store.read_err = RT_EIO;
    fixture_simple(fixture, 3, PROTO_BK_LIST_ENTRIES, 1);
    fixture_expect(fixture, "1:EOKn=3 2:ENOLEDGER 3:EIO ");
    fixture_close(fixture);
}
