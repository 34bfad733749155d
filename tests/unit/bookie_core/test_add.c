// Adds: durability, master keys, order, and refusals.
#include <criterion/criterion.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/digest/crc32c.h"
#include "tests/unit/bookie_core/fixture.h"

enum { RECOVERY = PROTO_BK_RECOVERY, URGENT = PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY };

Test(bookie_core_add, an_add_is_answered_when_its_record_is_durable_and_readable_before) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].holds = true;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_expect(fixture, "");
    fixture_read(fixture, 2, 1, 0);
    fixture_expect(fixture, "2:EOK=e0 ");
    fixture_journals_release(fixture);
    fixture_expect(fixture, "1:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_add, the_first_add_journals_the_key_once_before_its_entry) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_add(fixture, 3, 2, 0, 0);
    fixture_expect(fixture, "1:EOK 2:EOK 3:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    fixture_expect_journal(fixture, 0, "key 2, entry 2/0");
    fixture_close(fixture);
}

Test(bookie_core_add, a_large_payload_of_a_client_in_this_process_is_not_read_for_a_checksum) {
    static const uint8_t bytes[4 * RT_CRC32C_JOIN_MIN] = {7, 8, 9};
    struct fixture *fixture = fixture_open();
    struct proto_ledger_keys keys;
    proto_ledger_keys_make(&keys, PROTO_DIGEST_CRC32C, RT_BYTES_LITERAL(""));
    for (int64_t entry = 0; entry < 2; entry++) {
        uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX];
        const struct proto_entry fields = {
            .ledger = 1, .entry = entry, .lac = -1, .payload = RT_BYTES(bytes, sizeof(bytes))};
        struct rt_buf body = {0};
        rt_buf_append(&body, RT_BYTES(head, proto_entry_head_encode(&keys, &fields, &fields.payload,
                                                                    1, head)));
        rt_buf_append(&body, fields.payload);
        fixture_ask(fixture, (unsigned)entry,
                    &(struct proto_bk_request){.form = PROTO_BK_V2,
                                               .kind = PROTO_BK_ADD,
                                               .flags = PROTO_BK_HAS_KEY,
                                               .ledger = 1,
                                               .entry = entry,
                                               .key = fixture_key('k'),
                                               .body = rt_buf_bytes(&body)});
        rt_buf_fini(&body);
    }
    fixture_expect(fixture, "0:EOK 1:EOK ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1");
    cr_expect(!fixture->journals[1].records[1].has_crc32c, "entry 0 came over the network");
    cr_expect(fixture->journals[1].records[2].has_crc32c);
    fixture_close(fixture);
}

Test(bookie_core_add, an_add_with_another_key_is_unauthorized_and_changes_nothing) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_add_key(fixture, 2, 1, 1, fixture_key('x'));
    fixture_add_key(fixture, 3, 1, 1, RT_BYTES(NULL, 0));
    fixture_expect(fixture, "1:EOK 2:EUA 3:EUA ");
    fixture_read(fixture, 4, 1, 1);
    fixture_expect(fixture, "4:ENOENTRY ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0");
    fixture_close(fixture);
}

Test(bookie_core_add, a_key_over_the_maximum_size_is_unauthorized) {
    struct fixture *fixture = fixture_open();
    static const uint8_t key[BOOKIE_KEY_MAX + 1] = {1};
    fixture_add_key(fixture, 1, 1, 0, RT_BYTES(key, sizeof(key)));
    fixture_expect(fixture, "1:EUA ");
    fixture_add_key(fixture, 2, 1, 0, RT_BYTES(key, BOOKIE_KEY_MAX));
    fixture_expect(fixture, "2:EOK ");
    fixture_close(fixture);
}

Test(bookie_core_add, a_key_of_zeroes_counts_as_unset_until_a_real_key_comes) {
    static const uint8_t zeroes[FIXTURE_KEY];
    struct fixture *fixture = fixture_open();
    fixture_add_key(fixture, 1, 1, 0, RT_BYTES(zeroes, sizeof(zeroes)));
    fixture_add_key(fixture, 2, 1, 1, RT_BYTES(NULL, 0));
    fixture_add_key(fixture, 3, 1, 2, fixture_key('k'));
    fixture_add_key(fixture, 4, 1, 3, fixture_key('x'));
    fixture_add_key(fixture, 5, 1, 3, RT_BYTES(zeroes, sizeof(zeroes)));
    fixture_expect(fixture, "1:EOK 2:EOK 3:EOK 4:EUA 5:EUA ");
    fixture_expect_journal(fixture, 1, "key 1, entry 1/0, entry 1/1, key 1, entry 1/2");
    fixture_close(fixture);
}

Test(bookie_core_add, adding_the_same_entry_again_succeeds) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 5, 0);
    fixture_add(fixture, 2, 1, 5, 0);
    fixture_add(fixture, 3, 1, 2, 0);
    fixture_read(fixture, 4, 1, -1);
    fixture_expect(fixture, "1:EOK 2:EOK 3:EOK 4:EOK=e5 ");
    fixture_close(fixture);
}

Test(bookie_core_add, answers_of_a_ledger_keep_their_order_while_its_record_loads) {
    struct fixture *fixture = fixture_new();
    fixture->store.is_cold = fixture->store.holds = true;
    fixture_start(fixture);
    for (unsigned i = 0; i < 5; i++) fixture_add(fixture, i, 1, i, 0);
    fixture_expect(fixture, "");
    fixture_store_release(fixture);
    fixture_expect(fixture, "0:EOK 1:EOK 2:EOK 3:EOK 4:EOK ");
    fixture_expect_journal(fixture, 1,
                           "key 1, entry 1/0, entry 1/1, entry 1/2, entry 1/3, entry 1/4");
    cr_assert_eq(fixture->store.loads_done, 1, "one load for all");
    fixture_close(fixture);
}

Test(bookie_core_add, a_ledger_record_that_cannot_be_loaded_is_an_io_error) {
    struct fixture *fixture = fixture_new();
    fixture->store.is_cold = true;
    fixture->store.load_err = RT_ECORRUPT;
    fixture_start(fixture);
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_read(fixture, 2, 1, 0);
    fixture_fence(fixture, 3, 1, 0);
    fixture_expect(fixture, "1:EIO 2:EIO 3:EIO ");
    fixture_close(fixture);
}

Test(bookie_core_add, a_body_with_other_ids_than_its_request_is_a_bad_request) {
    struct fixture *fixture = fixture_open();
    struct rt_buf body = {0};
    struct proto_bk_request request = {.form = PROTO_BK_V3,
                                       .kind = PROTO_BK_ADD,
                                       .ledger = 1,
                                       .entry = 0,
                                       .key = fixture_key('k'),
                                       .flags = PROTO_BK_HAS_KEY};
    request.body = fixture_body(2, 0, -1, &body);
    fixture_ask(fixture, 1, &request);
    request.body = fixture_body(1, 1, -1, &body);
    fixture_ask(fixture, 2, &request);
    request.body = RT_BYTES(body.data, 23);
    fixture_ask(fixture, 3, &request);
    request.body = fixture_body(-1, 0, -1, &body);
    request.ledger = -1;
    fixture_ask(fixture, 4, &request);
    fixture_expect(fixture, "1:EBADREQ 2:EBADREQ 3:EBADREQ 4:EBADREQ ");
    rt_buf_fini(&body);
    fixture_close(fixture);
}

static void read_only_act(struct fixture *fixture) {
    bookie_core_set_read_only(fixture->core, true, false);
}

static void room_for_recovery_act(struct fixture *fixture) {
    bookie_core_set_read_only(fixture->core, true, true);
}

Test(bookie_core_add,
     a_read_only_bookie_accepts_only_high_priority_recovery_adds_while_it_has_space) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_act(fixture, read_only_act);
    fixture_add(fixture, 2, 1, 1, 0);
    fixture_add(fixture, 3, 1, 1, URGENT);
    fixture_write_lac(fixture, 4, 1, 0);
    fixture_act(fixture, room_for_recovery_act);
    fixture_add(fixture, 5, 1, 1, 0);
    fixture_add(fixture, 6, 1, 1, RECOVERY);
    fixture_add(fixture, 7, 1, 1, URGENT);
    fixture_write_lac(fixture, 8, 1, 0);
    fixture_fence(fixture, 9, 1, -1);
    fixture_expect(fixture,
                   "1:EOK 2:EREADONLY 3:EREADONLY 4:EREADONLY 5:EREADONLY 6:EREADONLY 7:EOK "
                   "8:EREADONLY 9:EOK=e1 ");
    fixture_close(fixture);
}

Test(bookie_core_add, a_deferred_add_is_answered_before_the_sync_and_force_waits_for_it) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].holds_syncs = true;
    fixture_add(fixture, 1, 1, 0, PROTO_BK_DEFERRED_SYNC);
    fixture_expect(fixture, "");  // the key in front of it is not deferred
    fixture_journals_release(fixture);
    fixture_expect(fixture, "1:EOK ");
    fixture->journals[1].holds_syncs = true;
    fixture_add(fixture, 2, 1, 1, PROTO_BK_DEFERRED_SYNC);
    fixture_expect(fixture, "2:EOK ");
    fixture_simple(fixture, 3, PROTO_BK_FORCE_LEDGER, 1);
    fixture_simple(fixture, 4, PROTO_BK_FORCE_LEDGER, 2);
    fixture_expect(fixture, "4:EOK ");
    fixture_journals_release(fixture);
    fixture_expect(fixture, "3:EOK ");
    fixture_expect_journal(fixture, 0, "force");
    fixture_close(fixture);
}

Test(bookie_core_add, without_a_journal_an_add_is_answered_when_it_is_in_the_cache) {
    struct fixture *fixture = fixture_new();
    fixture->options.journal_writes = false;
    fixture_start(fixture);
    fixture->journals[1].holds = true;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_expect(fixture, "1:EOK ");
    fixture_expect_journal(fixture, 1, "");
    fixture_fence(fixture, 2, 1, -1);
    fixture_expect(fixture, "");
    fixture_journals_release(fixture);
    fixture_expect(fixture, "2:EOK=e0 ");
    fixture_expect_journal(fixture, 1, "fence 1");
    fixture_close(fixture);
}

Test(bookie_core_add, nothing_is_answered_ok_after_the_journal_failed) {
    struct fixture *fixture = fixture_open();
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_expect(fixture, "1:EOK ");
    fixture->journals[1].fails = true;
    fixture_add(fixture, 2, 1, 1, 0);
    fixture->journals[1].fails = false;
    fixture_add(fixture, 3, 1, 2, 0);
    fixture_add(fixture, 4, 2, 0, RECOVERY);
    fixture_fence(fixture, 5, 1, 0);
    fixture_fence(fixture, 6, 7, 0);
    fixture_write_lac(fixture, 7, 1, 0);
    fixture_simple(fixture, 8, PROTO_BK_FORCE_LEDGER, 1);
    fixture_expect(fixture, "2:EIO 3:EIO 4:EIO 5:EIO 6:EIO 7:EIO 8:EIO ");
    fixture_read(fixture, 9, 1, 0);
    fixture_expect(fixture, "9:EOK=e0 ");
    fixture_close(fixture);
}

static void failed_act(struct fixture *fixture) {
    bookie_core_on_failed(fixture->core);
}

Test(bookie_core_add, adds_in_progress_when_the_journal_fails_are_not_answered_ok) {
    struct fixture *fixture = fixture_open();
    fixture->journals[1].holds = true;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_fence(fixture, 2, 3, 0);
    fixture_act(fixture, failed_act);
    fixture_journals_release(fixture);
    fixture_expect(fixture, "1:EIO 2:EIO ");
    fixture_close(fixture);
}

Test(bookie_core_add, a_failed_put_is_an_io_error_and_is_not_journaled) {
    struct fixture *fixture = fixture_open();
    fixture->store.put_err = RT_EFAILED;
    fixture_add(fixture, 1, 1, 0, 0);
    fixture_expect(fixture, "1:EIO ");
    fixture_expect_journal(fixture, 1, "");
    fixture_close(fixture);
}
