#include "bookie/server/store/compression.h"

enum { SKIPPED_MAX = 128, FAILURES_MAX = 16, SAMPLE_INTERVAL = 16 };

static unsigned slot_of(int64_t ledger) {
    uint64_t mixed = (uint64_t)ledger * UINT64_C(0x9e3779b97f4a7c15);
    return (unsigned)(mixed >> 32) % BOOKIE_COMPRESSION_PLACES;
}

static bool is_only_sampled(const struct bookie_compression *compression,
                            const struct bookie_incompressible *skip) {
    return !skip->has_shrunk && compression->failures == FAILURES_MAX;
}

bool bookie_compression_should_try(struct bookie_compression *compression, int64_t ledger) {
    struct bookie_incompressible *skip = &compression->places[slot_of(ledger)];
    if (skip->left == 0)
        return !is_only_sampled(compression, skip) ||
               ++compression->candidates % SAMPLE_INTERVAL == 0;
    skip->left--;
    return false;
}

void bookie_compression_record_result(struct bookie_compression *compression, int64_t ledger,
                                      bool has_shrunk) {
    struct bookie_incompressible *skip = &compression->places[slot_of(ledger)];
    if (has_shrunk && !skip->has_shrunk) compression->failures = 0;
    if (!has_shrunk && compression->failures < FAILURES_MAX) compression->failures++;
    if (has_shrunk)
        skip->extents = 0;
    else if (skip->extents < SKIPPED_MAX)
        skip->extents = skip->extents ? (uint8_t)(skip->extents * 2) : 1;
    skip->left = skip->extents;
    skip->has_shrunk = has_shrunk;
}

bool bookie_compression_is_likely_to_shrink(const struct bookie_compression *compression,
                                            int64_t ledger) {
    const struct bookie_incompressible *skip = &compression->places[slot_of(ledger)];
    return skip->extents == 0 && !is_only_sampled(compression, skip);
}
