#include "bookie/client/quorum.h"

#include <assert.h>

#include "proto/bookkeeper/ledger_metadata.h"

struct ledger_shape ledger_shape_of(const struct proto_ledger_metadata *metadata) {
    return (struct ledger_shape){metadata->ensemble_size, metadata->write_quorum,
                                 metadata->ack_quorum};
}

rt_err ledger_shape_check(const struct ledger_shape *shape, struct rt_why *why) {
    if (shape->ack_quorum < 1 || shape->write_quorum < shape->ack_quorum ||
        shape->ensemble_size < shape->write_quorum)
        return rt_why_set(why, RT_EINVAL,
                          "ensemble %u, write quorum %u, ack quorum %u: each has to be at least "
                          "the next, and the last at least 1",
                          shape->ensemble_size, shape->write_quorum, shape->ack_quorum);
    if (shape->ensemble_size > LEDGER_ENSEMBLE_MAX)
        return rt_why_set(why, RT_EINVAL, "an ensemble of %u: at most %d bookies",
                          shape->ensemble_size, LEDGER_ENSEMBLE_MAX);
    return RT_OK;
}

uint64_t ledger_slot_bit(unsigned slot) {
    assert(slot < LEDGER_ENSEMBLE_MAX);
    return UINT64_C(1) << slot;
}

unsigned ledger_slot_count(uint64_t slots) {
    return (unsigned)__builtin_popcountll(slots);
}

unsigned ledger_slot_lowest(uint64_t slots) {
    assert(slots);
    return (unsigned)__builtin_ctzll(slots);
}

static uint64_t slots_below(unsigned count) {
    return count == LEDGER_ENSEMBLE_MAX ? UINT64_MAX : (UINT64_C(1) << count) - 1;
}

uint64_t ledger_slots_all(const struct ledger_shape *shape) {
    return slots_below(shape->ensemble_size);
}

// The write_quorum neighbouring slots that begin at `first`, wrapping around at the end of the
// ensemble.
static uint64_t window(const struct ledger_shape *shape, unsigned first) {
    uint64_t slots = slots_below(shape->write_quorum);
    if (first == 0) return slots;
    return (slots << first | slots >> (shape->ensemble_size - first)) & ledger_slots_all(shape);
}

uint64_t ledger_write_set(const struct ledger_shape *shape, int64_t entry) {
    assert(entry >= 0);
    return window(shape, (unsigned)((uint64_t)entry % shape->ensemble_size));
}

bool ledger_is_covered(const struct ledger_shape *shape, uint64_t known) {
    for (unsigned first = 0; first < shape->ensemble_size; first++) {
        if (ledger_slot_count(window(shape, first) & ~known) >= shape->ack_quorum) return false;
    }
    return true;
}
