// Acknowledgements within transactions: their log records, and conflicts between them.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/transactions/ack_record.h"
#include "broker/features/transactions/ended_txns.h"
#include "broker/features/transactions/held_acks.h"
#include "runtime/loop.h"
#include "runtime/mem.h"

// RECORDS

static const uint64_t middle_acked[] = {5};

static const struct golden {
    struct broker_ack_record record;
    const char *hex;
} goldens[] = {
    {{BROKER_ACK_OP_ACK, false, {1, 5}, &(struct broker_acked_entry){.position = {3, 9}}, 1},
     "08011000180520012a06080310092000"},
    {{BROKER_ACK_OP_ACK,
      false,
      {1, 5},
      &(struct broker_acked_entry){{3, 10}, middle_acked, 1, 3},
      1},
     "08011000180520012a080803100a18052003"},
    {{BROKER_ACK_OP_ACK, true, {1, 5}, &(struct broker_acked_entry){.position = {3, 9}}, 1},
     "08011001180520012a0408031009"},
    {{BROKER_ACK_OP_COMMIT, false, {1, 5}, NULL, 0}, "0802100018052001"},
    {{BROKER_ACK_OP_ABORT, false, {1, 5}, NULL, 0}, "0803100018052001"},
};

static size_t from_hex(const char *hex, uint8_t *bytes) {
    size_t size = strlen(hex) / 2;
    for (size_t i = 0; i < size; i++) {
        char pair[] = {hex[2 * i], hex[2 * i + 1], '\0'};
        bytes[i] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return size;
}

Test(broker_pending_acks, records_have_the_bytes_of_pulsar) {
    for (size_t i = 0; i < sizeof(goldens) / sizeof(goldens[0]); i++) {
        struct rt_buf out = {0};
        struct rt_arena arena = {0};
        uint8_t bytes[64];
        struct broker_ack_record read;
        broker_ack_record_encode(&goldens[i].record, &out);
        size_t size = from_hex(goldens[i].hex, bytes);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&out), RT_BYTES(bytes, size)), "%zu", i);
        struct broker_ack_records records = broker_ack_records_of(RT_BYTES(bytes, size));
        cr_assert_eq(broker_ack_records_next(&records, &arena, &read), RT_OK);
        cr_expect_eq(read.op, goldens[i].record.op);
        cr_expect_eq(read.is_cumulative, goldens[i].record.is_cumulative);
        cr_expect(read.id.most == 1 && read.id.least == 5);
        cr_assert_eq(read.count, goldens[i].record.count);
        if (read.count) cr_expect_eq(read.entries[0].position.ledger, 3);
        cr_expect_eq(broker_ack_records_next(&records, &arena, &read), RT_ENOTFOUND);
        rt_arena_fini(&arena);
        rt_buf_fini(&out);
    }
}

Test(broker_pending_acks, several_records_in_one_entry_are_read) {
    static const char batch[] = "0e0100010a1008011000180520012a060803100920000a080802100018052001";
    struct rt_arena arena = {0};
    uint8_t bytes[64];
    struct broker_ack_record read;
    struct broker_ack_records records =
        broker_ack_records_of(RT_BYTES(bytes, from_hex(batch, bytes)));
    cr_assert_eq(broker_ack_records_next(&records, &arena, &read), RT_OK);
    cr_expect(read.op == BROKER_ACK_OP_ACK && read.count == 1);
    cr_assert_eq(broker_ack_records_next(&records, &arena, &read), RT_OK);
    cr_expect_eq(read.op, BROKER_ACK_OP_COMMIT);
    cr_expect_eq(broker_ack_records_next(&records, &arena, &read), RT_ENOTFOUND);
    records = broker_ack_records_of(RT_BYTES(bytes, 9));
    cr_expect_eq(broker_ack_records_next(&records, &arena, &read), RT_EPROTO);
    rt_arena_fini(&arena);
}

// CONFLICTS

static const struct broker_txn_id one = {0, 1}, two = {0, 2};
static struct broker_acks acks;
static struct broker_held_acks held;

static bool ack(const struct broker_txn_id *id, uint64_t ordinal) {
    return broker_held_acks_add(&held, &acks, id, &(struct broker_ack_request){.ordinal = ordinal},
                                1);
}

// `words` has a bit for each message that is not acknowledged.
static bool ack_some(const struct broker_txn_id *id, uint64_t ordinal, uint64_t words) {
    return broker_held_acks_add(&held, &acks, id,
                                &(struct broker_ack_request){ordinal, &words, 1, 4}, 1);
}

static bool ack_upto(const struct broker_txn_id *id, uint64_t ordinal) {
    return broker_held_acks_add_upto(&held, &acks, id,
                                     &(struct broker_ack_request){.ordinal = ordinal});
}

static bool is_held(uint64_t ordinal) {
    const struct broker_batch_acks *left = broker_acks_batch(&acks, ordinal);
    return broker_held_acks_cover_entry(&held, ordinal, &left);
}

static uint64_t left_of(uint64_t ordinal) {
    const struct broker_batch_acks *left = broker_acks_batch(&acks, ordinal);
    cr_assert_not(broker_held_acks_cover_entry(&held, ordinal, &left));
    return left ? left->words[0] : UINT64_MAX;
}

static void drop(const struct broker_txn_id *id) {
    broker_held_acks_drop(&held, broker_held_acks_find(&held, id));
}

static void end(void) {
    broker_held_acks_fini(&held);
    broker_acks_fini(&acks);
}

Test(broker_pending_acks, entry_is_acknowledged_by_one_transaction) {
    broker_acks_init(&acks, 2);
    cr_expect(!ack(&one, 2) && !ack(&one, 0), "acknowledged before, or trimmed");
    cr_expect(ack(&one, 3) && !ack(&two, 3) && !ack(&one, 3));
    cr_expect(is_held(3) && !is_held(4));
    drop(&one);
    cr_expect(!is_held(3) && ack(&two, 3));
    end();
}

Test(broker_pending_acks, transactions_share_a_batch) {
    static const uint64_t third_acked = 0xb;
    broker_acks_init(&acks, 0);
    (void)broker_acks_add_batch(&acks, 1, &third_acked, 1);
    cr_expect(ack_some(&one, 1, 0xe) && !ack_some(&two, 1, 0xe));
    cr_expect_not(ack_some(&two, 1, 0xb), "acknowledged without a transaction");
    cr_expect_not(ack(&two, 1));
    cr_expect_eq(left_of(1), 0xa);
    cr_expect(ack_some(&two, 1, 0x5));
    cr_expect(is_held(1), "nothing is left to deliver");
    drop(&one);
    cr_expect_eq(left_of(1), 0x1);
    end();
}

Test(broker_pending_acks, one_transaction_acknowledges_cumulatively) {
    broker_acks_init(&acks, 2);
    cr_expect(!ack_upto(&one, 2) && ack_upto(&one, 4));
    cr_expect(!ack_upto(&one, 4) && !ack_upto(&two, 6) && ack_upto(&one, 5));
    cr_expect(is_held(3) && is_held(5) && !is_held(6));
    drop(&one);
    cr_expect(ack_upto(&two, 6));
    end();
}

// ENDED TRANSACTIONS

Test(broker_pending_acks, ended_transactions_are_known_by_their_id_or_the_low_watermark) {
    struct broker_ended_txns ended = {0};
    broker_ended_txns_add(&ended, &two, -1);
    cr_expect(broker_ended_txns_has(&ended, &two) && !broker_ended_txns_has(&ended, &one));
    broker_ended_txns_add(&ended, &(struct broker_txn_id){1, 9}, 8);
    cr_expect(!broker_ended_txns_has(&ended, &one), "of another coordinator");
    cr_expect(broker_ended_txns_has(&ended, &(struct broker_txn_id){1, 8}));
    cr_expect(!broker_ended_txns_has(&ended, &(struct broker_txn_id){1, 10}));
    broker_ended_txns_add(&ended, &(struct broker_txn_id){0, 7}, 1);
    cr_expect(broker_ended_txns_has(&ended, &one) && broker_ended_txns_has(&ended, &two));
    broker_ended_txns_fini(&ended);
}
