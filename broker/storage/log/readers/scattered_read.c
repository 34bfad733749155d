#include "broker/storage/log/readers/scattered_read.h"

#include <assert.h>
#include <string.h>

#include "broker/storage/log/prefetched.h"

// Reading one more entry of a range costs about a third of a read of its own.
enum { GAP_MAX = 3 };

struct gather;

struct piece {
    struct managed_read read;
    struct gather *gather;
    rt_err err;
};

// The first piece is read alone. The size of its entries decides how many of the others are read.
struct gather {
    struct managed_ledger *ledger;
    struct managed_read *into;
    managed_read_done_fn *done;
    unsigned count, begun, ended;
    struct piece pieces[];
};

static void pieces_merge_and_finish(struct gather *gather) {
    struct managed_read *into = gather->into;
    unsigned whole = 0, count = 0;
    // Stops after a short read, as at the end of a ledger, since later entries must not overtake
    // the missing ones.
    for (bool is_short = false; !is_short && whole < gather->begun && !gather->pieces[whole].err;
         whole++) {
        const struct managed_read *read = &gather->pieces[whole].read;
        count += read->count;
        is_short = read->count < read->count_max;
    }
    rt_err err = whole ? RT_OK : gather->pieces[0].err;
    if (err) {
        into->gone = gather->pieces[0].read.gone;
        into->withheld = gather->pieces[0].read.withheld;
        into->withheld_gone = gather->pieces[0].read.withheld_gone;
    }
    into->entries = rt_alloc_zero(count, sizeof(*into->entries));
    for (unsigned i = 0; i < gather->begun; i++) {
        struct managed_read *read = &gather->pieces[i].read;
        if (gather->pieces[i].err) continue;
        if (i < whole) {
            memcpy(into->entries + into->count, read->entries,
                   read->count * sizeof(*read->entries));
            into->count += read->count;
            read->count = 0;  // `into` owns the payloads now
        }
        managed_read_fini(read);
    }
    managed_read_done_fn *done = gather->done;
    rt_free(gather);
    done(into, err);
}

static void on_piece_read(struct managed_read *read, rt_err err);

static void piece_reads_start(struct gather *gather, unsigned end) {
    for (; gather->begun < end; gather->begun++)
        managed_ledger_read(gather->ledger, &gather->pieces[gather->begun].read, on_piece_read);
}

// Returns how many pieces to read: up to the one that exceeds size_max, if their entries are as
// large as those of the first piece.
static unsigned piece_count_to_read(const struct gather *gather) {
    const struct piece *first = &gather->pieces[0];
    size_t size = 0, size_max = gather->into->size_max;
    if (first->err || first->read.count < first->read.count_max) return 1;
    if (!size_max) return gather->count;
    for (unsigned i = 0; i < first->read.count; i++) size += first->read.entries[i].payload.size;
    size_t entry_size = size / first->read.count;
    unsigned count = 1;
    while (count < gather->count && size <= size_max)
        size += entry_size * gather->pieces[count++].read.count_max;
    return count;
}

static void on_piece_read(struct managed_read *read, rt_err err) {
    struct piece *piece = rt_container_of(read, struct piece, read);
    struct gather *gather = piece->gather;
    piece->err = err;
    if (gather->ended++ == 0) piece_reads_start(gather, piece_count_to_read(gather));
    if (gather->ended == gather->begun) pieces_merge_and_finish(gather);
}

void managed_ledger_read_scattered(struct managed_ledger *ledger, struct managed_read *read,
                                   const uint64_t *ordinals, unsigned count,
                                   managed_read_done_fn *done) {
    assert(count && count <= MANAGED_GATHER_MAX);
    struct gather *gather = rt_alloc_zero(1, sizeof(*gather) + count * sizeof(gather->pieces[0]));
    *read = (struct managed_read){.first = ordinals[0], .size_max = read->size_max};
    gather->ledger = ledger;
    gather->into = read;
    gather->done = done;
    for (unsigned i = 0; i < count; i++) {
        struct piece *last = gather->count ? &gather->pieces[gather->count - 1] : NULL;
        assert(!i || ordinals[i] > ordinals[i - 1]);
        // A prefetched entry is read alone: only single-entry reads find it.
        if (last && ordinals[i] - ordinals[i - 1] <= GAP_MAX &&
            !managed_prefetched_find(ledger, ordinals[i])) {
            last->read.count_max = (unsigned)(ordinals[i] - last->read.first + 1);
            continue;
        }
        struct piece *piece = &gather->pieces[gather->count++];
        piece->gather = gather;
        piece->read =
            (struct managed_read){.first = ordinals[i], .count_max = 1, .size_max = read->size_max};
    }
    piece_reads_start(gather, 1);
}
