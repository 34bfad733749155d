#include "bookie/server/upkeep/scrub.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "runtime/log.h"

static void damage_add(struct rt_buf *damages, const struct bookie_damage *damage) {
    const struct bookie_damage *known = (const void *)damages->data;
    size_t count = damages->size / sizeof(*known);
    for (size_t i = 0; i < count; i++) {
        if (known[i].ledger == damage->ledger && known[i].first == damage->first &&
            known[i].offset == damage->offset)
            return;
    }
    if (count < BOOKIE_DAMAGES_MAX) rt_buf_append(damages, RT_BYTES(damage, sizeof(*damage)));
}

// Returns whether it was in the list.
static bool damage_remove(struct rt_buf *damages, const struct bookie_damage *damage) {
    struct bookie_damage *known = (void *)damages->data;
    size_t count = damages->size / sizeof(*known);
    for (size_t i = 0; i < count; i++) {
        if (known[i].ledger != damage->ledger || known[i].first != damage->first ||
            known[i].generation != damage->generation)
            continue;
        memmove(&known[i], &known[i + 1], (count - i - 1) * sizeof(*known));
        damages->size -= sizeof(*known);
        return true;
    }
    return false;
}

void bookie_scrubber_on_mended(struct bookie_scrubber *scrubber,
                               const struct bookie_damage *damage) {
    bool is_known = damage_remove(&scrubber->damages, damage);
    is_known |= damage_remove(&scrubber->fresh, damage);
    if (is_known && scrubber->damaged > 0) scrubber->damaged--;
}

const struct bookie_damage *bookie_scrubber_damages(const struct bookie_scrubber *scrubber,
                                                    size_t *count) {
    *count = scrubber->damages.size / sizeof(struct bookie_damage);
    return (const void *)scrubber->damages.data;
}

static void finish(struct bookie_scrubber *scrubber) {
    scrubber->is_running = false;
    if (!scrubber->stops) {
        rt_buf_fini(&scrubber->damages);
        scrubber->damages = scrubber->fresh;
        scrubber->fresh = (struct rt_buf){0};
    }
    scrubber->done(scrubber);
}

static void damages_tell(struct bookie_scrubber *scrubber, const struct bookie_verify_op *op) {
    const struct bookie_damage *damages = (const void *)op->damaged.data;
    size_t count = op->damaged.size / sizeof(*damages);
    size_t first = 0;
    // The verification names every damaged extent of the index. Other damage lies in bytes that are
    // no longer used, such as an extent that was repaired, and goes with the next compaction.
    while (first < count && damages[first].ledger < 0) first++;
    if (count > 0 && first == count)
        rt_log_warn("upkeep",
                    "unused bytes of a ledger file are damaged file=%016" PRIx64 " offset=%" PRIu64,
                    op->file, damages[0].offset);
    if (first == count) return;
    rt_log_error("upkeep",
                 "ledger file is damaged file=%016" PRIx64 " places=%zu offset=%" PRIu64
                 " ledger=%" PRId64 " first=%" PRId64 " last=%" PRId64,
                 op->file, count, damages[first].offset, damages[first].ledger,
                 damages[first].first, damages[first].last);
    for (size_t i = first; i < count; i++) {
        if (damages[i].ledger < 0) continue;
        if (++scrubber->damaged >= BOOKIE_DAMAGES_MAX / 2) scrubber->has_more = true;
        damage_add(&scrubber->damages, &damages[i]);
        damage_add(&scrubber->fresh, &damages[i]);
        scrubber->found(scrubber, &damages[i]);
    }
}

static void file_next(struct bookie_scrubber *scrubber);

static void verified(struct bookie_verify_op *op, rt_err err) {
    struct bookie_scrubber *scrubber = rt_container_of(op, struct bookie_scrubber, op);
    scrubber->bytes += op->bytes;
    if (err && err != RT_ECLOSED)
        rt_log_error("upkeep", "ledger file cannot be checked file=%016" PRIx64 " err=%s", op->file,
                     rt_err_name(err));
    if (!scrubber->stops) damages_tell(scrubber, op);
    rt_buf_fini(&op->damaged);
    if (err == RT_ECLOSED) scrubber->stops = true;
    file_next(scrubber);
}

static void file_next(struct bookie_scrubber *scrubber) {
    struct bookie_store *store = scrubber->options->store;
    if (scrubber->stops) return finish(scrubber);
    uint64_t file = bookie_store_file_after(store, scrubber->last);
    if (!scrubber->has_wrapped && (file == 0 || file > scrubber->newest)) {
        scrubber->has_wrapped = true;
        file = bookie_store_file_after(store, 0);
    }
    if (file == 0 || (scrubber->has_wrapped && file > scrubber->first)) return finish(scrubber);
    scrubber->last = file;
    scrubber->op = (struct bookie_verify_op){.bytes_per_s = scrubber->options->scrub_bytes_per_s,
                                             .done = verified};
    bookie_store_verify_file(store, &scrubber->op, file);
}

void bookie_scrubber_start(struct bookie_scrubber *scrubber, struct rt_random *random) {
    assert(!scrubber->is_running);
    uint64_t newest = bookie_store_file_newest(scrubber->options->store);
    scrubber->is_running = true;
    scrubber->has_wrapped = false;
    scrubber->newest = newest;
    scrubber->first = scrubber->last = newest ? rt_random_below(random, newest) : 0;
    scrubber->damaged = 0;
    rt_buf_clear(&scrubber->fresh);
    file_next(scrubber);
}

void bookie_scrubber_fini(struct bookie_scrubber *scrubber) {
    rt_buf_fini(&scrubber->damages);
    rt_buf_fini(&scrubber->fresh);
}
