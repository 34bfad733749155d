// Congestion: adds wait in order, none is dropped, and limits are respected.
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/bookie_core/fixture.h"

Test(bookie_core_room, adds_that_wait_for_the_write_cache_keep_their_order) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 1;
    for (unsigned i = 0; i < 4; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_expect(fixture, "0:EOK congested ");
    fixture_read(fixture, 9, 1, 1);
    fixture_expect(fixture, "9:ENOENTRY ");
    fixture->store.room = 2;
    fixture_drained(fixture);
    fixture_expect(fixture, "1:EOK 2:EOK ");
    fixture->store.room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 3:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1, entry 1/2, entry 1/3");
    cr_assert_eq(bookie_core_stats(fixture->core).parked_bytes, 0);
    fixture_close(fixture);
}

Test(bookie_core_room, an_add_that_waits_for_the_journal_is_readable_and_keeps_its_place) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].room = 1;  // for the key, not for the entry
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_read(fixture, 3, 1, 0);
    fixture_read(fixture, 4, 1, 1);
    fixture_expect(fixture, "congested 3:EOK=e0 4:ENOENTRY ");
    fixture->journals[1].room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK 2:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    fixture_close(fixture);
}

Test(bookie_core_room, adds_do_not_overtake_parked_ones_when_room_appears) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 0;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->store.room = 10;
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_expect(fixture, "congested ");
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK 2:EOK ");
    fixture->journals[1].room = 0;
    fixture_fence(fixture, 3, 3, -1);
    fixture->journals[1].room = 10;
    fixture_fence(fixture, 4, 5, -1);
    fixture_expect(fixture, "congested ");
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 3:ENOENTRY 4:ENOENTRY ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1, fence 3, fence 5");
    fixture_close(fixture);
}

static void megabytes_add(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                          size_t mib) {
    struct rt_buf body = {0};
    (void)fixture_body(ledger, entry, entry - 1, &body);
    while (body.size < mib << 20) rt_buf_append(&body, RT_BYTES_LITERAL("0123456789abcdef"));
    fixture_ask(fixture, number,
                &(struct proto_bk_request){.form = PROTO_BK_V2,
                                           .kind = PROTO_BK_ADD,
                                           .flags = PROTO_BK_HAS_KEY,
                                           .ledger = ledger,
                                           .entry = entry,
                                           .key = fixture_key('k'),
                                           .body = rt_buf_bytes(&body)});
    rt_buf_fini(&body);
}

Test(bookie_core_room, a_large_parked_add_delays_only_its_ledger) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 0;
    megabytes_add(fixture, 1, 1, 0, 2);
    fixture->store.room = 10;
    fixture_add(fixture, 2, 2, 0, 0);
    fixture_expect(fixture, "2:EOK ");
    fixture_add(fixture, 3, 1, 1, 0);
    fixture_expect(fixture, "congested ");
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK 3:EOK ");
    fixture_close(fixture);
}

// A flush ends with room for one add, and a small add arrives in the same turn of the loop.
Test(bookie_core_room, a_large_parked_add_gets_new_room_before_small_ones) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 0;
    megabytes_add(fixture, 1, 1, 0, 2);
    fixture->store.room = 1;
    fixture->drains_before_call = true;
    fixture_add(fixture, 2, 2, 0, 0);
    fixture_expect(fixture, "congested 1:EOK ");
    fixture->store.room = 1;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 2:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_room, an_add_of_megabytes_passes_a_parked_one_above_the_size_of_the_journal) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 0;
    megabytes_add(fixture, 1, 1, 0, 7);
    fixture->store.room = 10;
    megabytes_add(fixture, 2, 2, 0, 2);
    fixture_expect(fixture, "2:EOK ");
    fixture->store.put_err = RT_EIO;
    fixture_drained(fixture);
    fixture_expect(fixture, "1:EIO ");
    fixture_close(fixture);
}

Test(bookie_core_room, large_parked_adds_stop_the_input_before_they_are_refused) {
    struct fixture *fixture = fixture_new();
    fixture->options.parked_bytes_max = 10 << 20;
    fixture_start(fixture);
    fixture->store.room = 0;
    for (unsigned i = 0; i < 4; i++) megabytes_add(fixture, i, 1, 2 * (int64_t)i, 2);
    fixture_expect(fixture, "congested ");
    fixture->store.room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 0:EOK 1:EOK 2:EOK 3:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_room, a_parked_add_is_refused_if_a_fence_came_first) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->store.room = 0;
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_fence(fixture, 3, 1, -1);
    fixture_expect(fixture, "1:EOK congested 3:EOK=e0 ");
    fixture->store.room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "2:EFENCED relieved ");
    fixture_close(fixture);
}

Test(bookie_core_room, a_fence_record_follows_the_add_that_was_put_before_it) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->journals[1].room = 0;
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_fence(fixture, 3, 1, -1);
    fixture_write_lac(fixture, 4, 1, 0);
    fixture_simple(fixture, 5, PROTO_BK_FORCE_LEDGER, 1);
    fixture_expect(fixture, "1:EOK congested ");
    fixture->journals[1].room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 2:EOK 3:EOK=e1 4:EOK 5:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1, fence 1, key 1, lac 1, force");
    fixture_close(fixture);
}

Test(bookie_core_room, one_full_journal_does_not_stop_fences_of_another) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].room = 0;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_fence(fixture, 2, 2, -1);
    fixture_expect(fixture, "congested 2:ENOENTRY ");
    fixture->journals[1].room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_room, adds_over_the_limit_of_parked_bytes_are_refused) {
    struct fixture *fixture = fixture_new();
    fixture->options.parked_bytes_max =
        1200;  // room for two calls, which count at least 512 bytes each
    fixture_start(fixture);
    fixture->store.room = 0;
    for (unsigned i = 0; i < 4; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_expect(fixture, "congested 2:ETOOMANYREQUESTS 3:ETOOMANYREQUESTS ");
    cr_assert_eq(bookie_core_stats(fixture->core).rejected, 2);
    fixture->store.room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 0:EOK 1:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_room, adds_in_progress_are_limited) {
    struct fixture *fixture = fixture_new();
    fixture->options.adds_in_progress_max = 2;
    fixture_start(fixture);
    fixture->journals[1].holds = true;
    for (unsigned i = 0; i < 5; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_expect(fixture, "congested ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    fixture_journals_release(fixture);
    fixture_run(fixture, 10);
    fixture_expect(fixture, "0:EOK 1:EOK 2:EOK 3:EOK relieved 4:EOK ");
    cr_assert_eq(bookie_core_stats(fixture->core).adds_in_progress, 0);
    fixture_close(fixture);
}

Test(bookie_core_room, parked_adds_fail_with_the_journal) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->store.room = 1;
    fixture->journals[1].room = 0;
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_add(fixture, 3, 1, 2, 0);
    fixture_fence(fixture, 4, 1, -1);
    fixture->journals[0].fails = true;
    fixture_add(fixture, 5, 2, 0, 0);
    fixture->journals[1].room = 10;
    fixture_expect(fixture, "1:EOK congested ");
    fixture_simple(fixture, 6, PROTO_BK_FORCE_LEDGER, 2);
    fixture_expect(fixture, "6:EIO 2:EIO 4:EIO 3:EIO 5:EIO relieved ");
    fixture_close(fixture);
}

Test(bookie_core_room, the_core_closes_after_parked_calls_were_answered) {
    struct fixture *fixture = fixture_open();
    fixture->store.room = 0;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture->is_closed = false;
    fixture->store.room = 1;
    fixture_drained(fixture);
    fixture_expect(fixture, "congested relieved 1:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_room, entries_are_shared_with_the_journal_once_their_key_is_there) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].shares = true;
    for (unsigned i = 0; i < 3; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_read(fixture, 9, 1, 2);
    fixture_expect(fixture, "0:EOK 1:EOK 2:EOK 9:EOK=e2 ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1, entry 1/2");
    cr_assert_eq(fixture->store.shared_puts, 2);
    fixture_close(fixture);
}

Test(bookie_core_room, a_shared_entry_is_not_appended_before_the_write_cache_has_room) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].shares = true;
    fixture->store.room = 1;
    for (unsigned i = 0; i < 2; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_expect(fixture, "0:EOK congested ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0");
    fixture->store.room = 1;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    cr_assert_eq(fixture->store.shared_puts, 1);
    cr_assert_eq(bookie_core_stats(fixture->core).parked_bytes, 0);
    fixture_close(fixture);
}

Test(bookie_core_room, an_entry_is_copied_if_the_journal_that_would_share_it_is_full) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].shares = true;
    fixture->journals[1].room = 2;
    for (unsigned i = 0; i < 2; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_read(fixture, 9, 1, 1);
    fixture_expect(fixture, "0:EOK congested 9:EOK=e1 ");
    fixture->journals[1].room = 10;
    fixture_drained(fixture);
    fixture_expect(fixture, "relieved 1:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    cr_assert_eq(fixture->store.shared_puts, 0);
    fixture_close(fixture);
}
