#include <criterion/criterion.h>

#include "broker/features/compaction/chunks.h"

Test(broker_chunks, chunks_share_the_fate_of_the_last_one) {
    struct broker_chunks chunks = {0};
    struct broker_ordinal_set kept = {0};
    for (unsigned i = 0; i < 3; i++) {
        cr_assert(broker_chunks_add(&chunks, RT_BYTES_LITERAL("old"), 1 + i, i == 0, i == 2));
        cr_assert(broker_chunks_add(&chunks, RT_BYTES_LITERAL("new"), 11 + i, i == 0, i == 2));
        cr_assert(
            broker_chunks_add(&chunks, RT_BYTES_LITERAL("unfinished"), 21 + i, i == 0, false));
    }
    (void)broker_ordinal_set_add(&kept, 13);
    broker_chunks_finish(&chunks, &kept);
    cr_expect_eq(kept.count, 6);
    cr_expect(broker_ordinal_set_has(&kept, 11) && broker_ordinal_set_has(&kept, 12));
    cr_expect(broker_ordinal_set_has(&kept, 21), "its last chunk may still come");
    broker_ordinal_set_clear(&kept);
}

Test(broker_chunks, very_many_large_messages_take_limited_memory) {
    struct broker_chunks chunks = {0};
    struct broker_ordinal_set kept = {0};
    uint64_t number = 1;
    while (broker_chunks_add(&chunks, RT_BYTES(&number, sizeof(number)), number, true, false))
        number++;
    cr_expect_gt(number, 100000);
    cr_expect_leq(chunks.bytes, BROKER_CHUNKS_BYTES_MAX);
    uint64_t first = 1;
    cr_expect(broker_chunks_add(&chunks, RT_BYTES(&first, sizeof(first)), number, false, true),
              "the end of a known message is always noted");
    broker_chunks_finish(&chunks, &kept);
    cr_expect(!broker_ordinal_set_has(&kept, 1));
    cr_expect(broker_ordinal_set_has(&kept, 2));
    broker_ordinal_set_clear(&kept);
}

static bool add(struct broker_chunks *chunks, uint64_t id, uint64_t number, bool is_last) {
    return broker_chunks_add(chunks, RT_BYTES(&id, sizeof(id)), number, !is_last, is_last);
}

Test(broker_chunks, a_missing_first_chunk_is_noticed_when_the_memory_is_used_up) {
    struct broker_chunks chunks = {0};
    struct broker_ordinal_set kept = {0};
    uint64_t number = 1;
    while (add(&chunks, number, number, false)) number++;
    const uint64_t slow = number;
    for (unsigned i = 0; i < 2 * BROKER_CHUNKS_BEGUN_MAX; i++, number += 2) {
        cr_assert(!add(&chunks, number + 1, number + 1, false));
        cr_assert(!add(&chunks, number + 1, number + 2, true));
    }
    cr_assert(!add(&chunks, slow, ++number, true));
    cr_expect_eq(chunks.headless.count, 0);
    cr_assert(!add(&chunks, 0, ++number, true));
    cr_expect(broker_chunks_lacks_first_chunk(&chunks, number));
    broker_chunks_finish(&chunks, &kept);
    broker_ordinal_set_clear(&kept);
}
