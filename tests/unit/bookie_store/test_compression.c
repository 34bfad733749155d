// The choice of the extents on which LZ4 is tried.
#include <criterion/criterion.h>

#include "bookie/server/store/compression.h"

// Stores one extent of each ledger from `first` on. Returns the number of attempts.
static unsigned extents_store(struct bookie_compression *compression, int64_t first, int64_t count,
                              bool shrinks) {
    unsigned attempts = 0;
    for (int64_t ledger = first; ledger < first + count; ledger++) {
        if (!bookie_compression_should_try(compression, ledger)) continue;
        bookie_compression_record_result(compression, ledger, shrinks);
        attempts++;
    }
    return attempts;
}

Test(bookie_store_compression, many_ledgers_of_random_bytes_are_only_sampled) {
    struct bookie_compression compression = {0};
    cr_assert_lt(extents_store(&compression, 0, 10000, false), 700);
}

Test(bookie_store_compression, a_ledger_that_shrinks_is_always_tried_among_random_ones) {
    struct bookie_compression compression = {0};
    for (unsigned round = 0; round < 50; round++) {
        cr_assert(bookie_compression_is_likely_to_shrink(&compression, 0));
        cr_assert_eq(extents_store(&compression, 0, 1, true), 1);
        cr_assert_lt(extents_store(&compression, 1, 500, false), 50);
    }
}

Test(bookie_store_compression, a_new_ledger_that_shrinks_is_found_among_any_number_of_random_ones) {
    for (int64_t others = 1; others <= 128; others++) {
        struct bookie_compression compression = {0};
        for (unsigned round = 0; round < 500; round++) {
            extents_store(&compression, 1, others, false);
            if (round >= 300) extents_store(&compression, 0, 1, true);
        }
        cr_assert(bookie_compression_is_likely_to_shrink(&compression, 0), "among %d", (int)others);
    }
}

Test(bookie_store_compression, one_sample_that_shrinks_ends_the_sampling) {
    struct bookie_compression compression = {0};
    extents_store(&compression, 0, 100, false);
    cr_assert_gt(extents_store(&compression, 100, 500, true), 500 - 16);
}
