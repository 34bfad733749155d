#include <criterion/criterion.h>

#include "broker/features/idempotence/table.h"

enum { NOW_MS = 1000 };

static struct broker_idempotents table;
static int64_t end_offset;

static void table_init(void) {
    broker_idempotents_init(&table);
}

static void table_clear(void) {
    broker_idempotents_clear(&table);
}

#define TableTest(claim) Test(broker_idempotents, claim, .init = table_init, .fini = table_clear)

// Each batch has two records.
static struct broker_sequenced batch_of(int64_t id, int16_t epoch, int32_t first) {
    return (struct broker_sequenced){
        .producer_id = id, .epoch = epoch, .range = {first, 2, -1, 77}};
}

static struct broker_sequenced judged(struct broker_sequenced batch) {
    broker_idempotents_admit(&table, &batch);
    return batch;
}

static void confirm(struct broker_sequenced batch) {
    cr_assert_eq(batch.verdict, BROKER_SEQUENCE_NEXT);
    batch.range.offset = end_offset;
    end_offset += batch.range.count;
    broker_idempotents_confirm(&table, &batch, NOW_MS);
}

static void store(int64_t id, int16_t epoch, int32_t first) {
    confirm(judged(batch_of(id, epoch, first)));
}

static enum broker_sequence_verdict verdict(int64_t id, int16_t epoch, int32_t first) {
    const struct broker_sequenced batch = judged(batch_of(id, epoch, first));
    if (batch.verdict == BROKER_SEQUENCE_NEXT) broker_idempotents_undo_admit(&table, &batch);
    return batch.verdict;
}

TableTest(the_last_five_batches_get_their_offsets_again) {
    for (int32_t first = 100; first < 112; first += 2) store(1, 0, first);
    for (int32_t first = 102; first < 112; first += 2) {
        const struct broker_sequenced again = judged(batch_of(1, 0, first));
        cr_expect(again.verdict == BROKER_SEQUENCE_DUPLICATE && again.range.offset == first - 100);
    }
    cr_expect_eq(verdict(1, 0, 100), BROKER_SEQUENCE_OUT_OF_ORDER);
    cr_expect_eq(verdict(1, 0, 111), BROKER_SEQUENCE_OUT_OF_ORDER);
    cr_expect_eq(verdict(1, 0, 113), BROKER_SEQUENCE_OUT_OF_ORDER);
}

TableTest(a_new_epoch_begins_at_zero_and_fences_the_old_one) {
    store(1, 0, 0);
    store(1, 0, 2);
    cr_expect_eq(verdict(1, 1, 4), BROKER_SEQUENCE_OUT_OF_ORDER);
    store(1, 1, 0);
    cr_expect_eq(verdict(1, 1, 2), BROKER_SEQUENCE_NEXT);
    cr_expect_eq(verdict(1, 0, 0), BROKER_SEQUENCE_OLD_EPOCH);
}

TableTest(sequence_numbers_wrap) {
    store(1, 0, INT32_MAX);
    cr_expect_eq(verdict(1, 0, 0), BROKER_SEQUENCE_OUT_OF_ORDER);
    cr_expect_eq(verdict(1, 0, 1), BROKER_SEQUENCE_NEXT);
}

TableTest(a_copy_of_a_pending_batch_waits_for_its_outcome) {
    const struct broker_sequenced first = judged(batch_of(1, 0, 0));
    const struct broker_sequenced second = judged(batch_of(1, 0, 2));
    cr_expect_eq(verdict(1, 0, 0), BROKER_SEQUENCE_UNDECIDED);
    for (int recalls = 0; recalls < 2; recalls++)
        cr_expect_eq(verdict(1, 0, 4), BROKER_SEQUENCE_NEXT);
    confirm(first);
    cr_expect_eq(verdict(1, 0, 0), BROKER_SEQUENCE_DUPLICATE);
    cr_expect_eq(verdict(1, 0, 2), BROKER_SEQUENCE_UNDECIDED);
    broker_idempotents_undo_admit(&table, &second);
    cr_expect_eq(verdict(1, 0, 2), BROKER_SEQUENCE_NEXT);
}

TableTest(a_sequel_does_not_overtake_a_failed_batch) {
    struct broker_sequenced sequel = batch_of(1, 0, 4);
    sequel.is_sequel = true;
    for (int32_t first = 0; first < 4; first += 2) {
        cr_expect_eq(judged(sequel).verdict, BROKER_SEQUENCE_TOO_EARLY);
        store(1, 0, first);
    }
    confirm(judged(sequel));
}

TableTest(the_least_recent_writer_goes_first_and_all_go_after_a_day) {
    for (int64_t id = 0; id < BROKER_IDEMPOTENT_PRODUCERS_MAX; id++) store(id, 0, 0);
    store(0, 0, 2);
    store(INT64_MAX, 0, 0);
    cr_expect_eq(verdict(0, 0, 0), BROKER_SEQUENCE_DUPLICATE);
    cr_expect_eq(verdict(1, 0, 0), BROKER_SEQUENCE_NEXT);
    broker_idempotents_expire(&table, NOW_MS + BROKER_IDEMPOTENT_EXPIRY_MS - 1);
    cr_expect_eq(HASH_COUNT(table.by_id), BROKER_IDEMPOTENT_PRODUCERS_MAX);
    broker_idempotents_expire(&table, NOW_MS + BROKER_IDEMPOTENT_EXPIRY_MS);
    cr_expect_null(table.by_id);
}

TableTest(a_snapshot_has_the_stored_batches_in_a_fixed_format) {
    struct broker_sequenced batch = batch_of(7, 3, 10);
    struct rt_arena arena = {0};
    size_t count;
    batch.has_txn = true;
    batch.txn = (struct broker_txn_id){.most = 4, .least = 5};
    end_offset = 20;
    confirm(judged(batch));
    const struct broker_sequenced pending = judged(batch_of(8, 0, 0));
    const struct proto_ml_number *number = broker_idempotents_save(&table, &arena, &count);
    cr_assert(count == 1 && number->value == NOW_MS);
    // 01 07 03 15 04 05, 0a 02 14 4e
    cr_expect(rt_bytes_equal(number->name, RT_BYTES_LITERAL("AQcDFQQFCgIUTg==")));
    broker_idempotents_undo_admit(&table, &pending);
    table_clear();
    struct proto_ml_number cut = *number;
    for (cut.name.size = 0; cut.name.size < number->name.size - 2; cut.name.size++)
        cr_expect(!broker_idempotents_load(&table, &cut));
    cr_assert(broker_idempotents_load(&table, number));
    cr_expect(!broker_idempotents_load(&table, number));
    cr_expect(judged(batch).range.offset == 20 && table.by_id->txn_offset == 20);
    rt_arena_fini(&arena);
}

TableTest(a_producer_of_a_snapshot_of_version_2_may_leave_one_gap) {
    const struct proto_ml_number number = {RT_BYTES_LITERAL("AgEAAAAACgIDTg=="), NOW_MS};
    cr_assert(broker_idempotents_load(&table, &number));
    cr_expect_eq(verdict(1, 0, 10), BROKER_SEQUENCE_DUPLICATE);
    cr_expect_eq(verdict(1, 0, 4), BROKER_SEQUENCE_OUT_OF_ORDER);
    store(1, 0, 20);
    cr_expect_eq(verdict(1, 0, 30), BROKER_SEQUENCE_OUT_OF_ORDER);
}

TableTest(a_producer_from_before_a_recovery_may_leave_a_gap_once) {
    store(1, 0, 10);
    store(2, 0, 10);
    table.offset_floor = end_offset = 1000;
    struct broker_sequenced sequel = batch_of(1, 0, 22);
    sequel.is_sequel = true;
    cr_expect_eq(judged(sequel).verdict, BROKER_SEQUENCE_TOO_EARLY);
    cr_expect_eq(verdict(1, 0, 10), BROKER_SEQUENCE_DUPLICATE);
    cr_expect_eq(verdict(1, 0, 4), BROKER_SEQUENCE_OUT_OF_ORDER);
    store(1, 0, 20);
    cr_expect_eq(verdict(1, 0, 30), BROKER_SEQUENCE_OUT_OF_ORDER);
    store(2, 3, 8);
    cr_expect_eq(verdict(2, 4, 8), BROKER_SEQUENCE_OUT_OF_ORDER);
}
