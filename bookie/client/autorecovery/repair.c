#include "bookie/client/autorecovery/repair.h"

#include <string.h>

#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"
#include "runtime/log.h"

// A segment is not split if the ledger's metadata might then exceed METADATA_BYTES_MAX: half of the
// record size that every metadata service must accept.
enum { METADATA_BYTES_MAX = 256 << 10, SEGMENT_BYTES = 16, BOOKIE_BYTES = 4 };

struct skipped {
    int64_t first, last;
    unsigned slot;
};

static void metadata_read(struct ledger_repair *repair);

static void repair_end(struct ledger_repair *repair, enum repair_result result) {
    rt_buf_fini(&repair->skipped);
    rt_arena_fini(&repair->arena);
    repair->done(repair, repair->is_stopped ? REPAIR_STOPPED : result);
}

static void repair_fail(struct ledger_repair *repair, rt_err err, const char *why) {
    if (!repair->is_stopped)
        rt_log_warn("autorecovery", "the repair of a ledger failed ledger=%lld err=%s why=\"%s\"",
                    (long long)repair->ledger, rt_err_name(err), why);
    repair_end(repair, REPAIR_FAILED);
}

// SKIPPED REPLICAS. The repair continues with the ledger's other segments and slots.

static void skipped_range_add(struct ledger_repair *repair, int64_t first, int64_t last) {
    const struct skipped skipped = {first, last, repair->copy.slot};
    rt_buf_append(&repair->skipped, RT_BYTES(&skipped, sizeof(skipped)));
}

// Returns those of `slots` that have not been skipped in the segment.
static uint64_t slots_without_skipped(const struct ledger_repair *repair, size_t segment,
                                      uint64_t slots) {
    const struct skipped *all = (const void *)repair->skipped.data;
    int64_t first = repair->metadata->segments[segment].first_entry;
    for (size_t i = 0; i < repair->skipped.size / sizeof(*all); i++)
        if (all[i].first <= first && first <= all[i].last) slots &= ~ledger_slot_bit(all[i].slot);
    return slots;
}

// AN OPEN LEDGER

static void on_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct ledger_repair *repair = rt_container_of(open, struct ledger_repair, open);
    if (err) return repair_fail(repair, err, open->why.text);
    ledger_free(open->ledger);
    // Checks the entries next: the recovery waited only for an ack quorum, so a bookie that stopped
    // at that moment lacks the last ones.
    repair->checks = true;
    metadata_read(repair);
}

// Returns whether the repair may recover the ledger. It never recovers a copy (ledger_copy.h),
// whose writer gets unlimited time to replace the bookie.
static bool may_recover(const struct ledger_repair *repair) {
    return repair->recovers && !ledger_copy_token(repair->metadata);
}

// Recovers an open ledger whose last segment lacks copies, once the writer's grace period is over.
// `lacking`: slots whose bookies lack entries.
static void unclosed_ledger_recover(struct ledger_repair *repair, uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[metadata->segment_count - 1].bookies;
    struct rt_bytes forgetful[LEDGER_ENSEMBLE_MAX];
    unsigned count = 0;
    if (!may_recover(repair)) return repair_end(repair, REPAIR_OPEN);
    for (; lacking; lacking &= lacking - 1)
        forgetful[count++] = ensemble[ledger_slot_lowest(lacking)];
    rt_log_info("autorecovery",
                "recovering an open ledger whose bookie is lost or drained ledger=%lld",
                (long long)repair->ledger);
    ledger_recover_without(repair->access->ledgers, &repair->open, repair->ledger,
                           metadata->password, forgetful, count, on_ledger_recovered);
}

// COPYING A SEGMENT

static void on_metadata_written(struct ledger_store_op *op, rt_err err) {
    struct ledger_repair *repair = rt_container_of(op, struct ledger_repair, store);
    if (err && err != RT_EAGAIN) return repair_fail(repair, err, "its metadata cannot be written");
    if (!err) repair->stats->segments++;
    metadata_read(repair);
}

static void segment_copy_log(const struct ledger_repair *repair) {
    const struct segment_copy *copy = &repair->copy;
    const struct rt_bytes from = copy->ensemble[copy->slot];
    uint64_t took_ns = rt_loop_now(copy->loop) - copy->started_ns;
    rt_log_info("autorecovery",
                "segment copied ledger=%lld first=%lld entries=%llu bytes=%llu ms=%llu old=%.*s "
                "new=%.*s",
                (long long)repair->ledger, (long long)copy->first,
                (unsigned long long)copy->entries, (unsigned long long)copy->bytes,
                (unsigned long long)(took_ns / RT_NS_PER_MS), (int)from.size,
                (const char *)from.data, (int)copy->target.size, (const char *)copy->target.data);
}

// Writes metadata that name the target bookie for the copied segment, except for the gaps (entries
// that could not be read). Each gap gets its own segment, even if the target is the old bookie, so
// that later attempts copy only the gaps.
static void metadata_write(struct ledger_repair *repair) {
    const struct segment_copy *copy = &repair->copy;
    const struct proto_ledger_metadata *old = repair->metadata;
    const struct copy_gaps *gaps = &repair->gaps;
    struct proto_ledger_metadata next = *old;
    struct proto_ledger_segment *segments = rt_arena_zero(
        &repair->arena, old->segment_count + 2 * (size_t)gaps->count, sizeof(segments[0]));
    struct rt_bytes *bookies =
        rt_arena_zero(&repair->arena, old->ensemble_size, sizeof(bookies[0]));
    memcpy(bookies, copy->ensemble, old->ensemble_size * sizeof(bookies[0]));
    bookies[copy->slot] = copy->target;
    size_t count = repair->segment;
    memcpy(segments, old->segments, count * sizeof(segments[0]));
    int64_t first = copy->first;
    for (const struct copy_gap *gap = gaps->items; gap < gaps->items + gaps->count; gap++) {
        if (first < gap->first) segments[count++] = (struct proto_ledger_segment){first, bookies};
        segments[count++] = (struct proto_ledger_segment){gap->first, copy->ensemble};
        first = gap->last + 1;
    }
    if (first <= copy->last || !gaps->count)
        segments[count++] = (struct proto_ledger_segment){first, bookies};
    for (size_t i = repair->segment + 1; i < old->segment_count; i++)
        segments[count++] = old->segments[i];
    next.segments = segments;
    next.segment_count = count;
    ledger_store_write(repair->access->store, &repair->store, repair->ledger, &next,
                       repair->version, on_metadata_written);
}

static void segment_skip(struct ledger_repair *repair) {
    skipped_range_add(repair, repair->copy.first, repair->copy.last);
    metadata_read(repair);
}

// Reports the gaps as damage. An entry counts as lost only if the bookie that is being replaced was
// asked for it, too.
static void entry_gaps_report(const struct ledger_repair *repair) {
    const struct copy_gaps *gaps = &repair->gaps;
    for (const struct copy_gap *gap = gaps->items; gap < gaps->items + gaps->count; gap++) {
        const struct rt_damage_entries entries = {repair->ledger, gap->first, gap->last};
        if (repair->copy.is_moved && gap->first <= gaps->absent && gaps->absent <= gap->last)
            rt_damage_report_entries(
                repair->access->damage, RT_DAMAGE_LOST,
                (struct rt_damage_entries){repair->ledger, gaps->absent, gaps->absent},
                "no replica has this entry; later ones may be lost, too");
        else
            rt_damage_report_entries(repair->access->damage, RT_DAMAGE_FOUND, entries,
                                     "no available replica can supply these entries");
    }
}

// Accepts the gaps only if the metadata are unchanged, because bookies also answer "no such entry"
// for a ledger that has been deleted or moved meanwhile.
static void on_metadata_reread_for_gaps(struct ledger_store_op *op, rt_err err) {
    struct ledger_repair *repair = rt_container_of(op, struct ledger_repair, store);
    const struct segment_copy *copy = &repair->copy;
    const struct copy_gaps *gaps = &repair->gaps;
    if (err || op->version != repair->version || repair->is_stopped) return metadata_read(repair);
    entry_gaps_report(repair);
    bool is_all = gaps->items[0].first == copy->first && gaps->items[0].last == copy->last;
    if (is_all) return segment_skip(repair);
    for (unsigned i = 0; i < gaps->count; i++)
        skipped_range_add(repair, gaps->items[i].first, gaps->items[i].last);
    segment_copy_log(repair);
    metadata_write(repair);
}

static void on_copy_done(struct segment_copy *copy, rt_err err) {
    struct ledger_repair *repair = rt_container_of(copy, struct ledger_repair, copy);
    repair->stats->entries += copy->entries;
    repair->stats->bytes += copy->bytes;
    if (!copy->gaps) repair->gaps.count = 0;
    if (err == RT_ENOTFOUND && copy->is_moved)  // the whole segment is one gap
        repair->gaps = (struct copy_gaps){
            .items = {{copy->first, copy->last}}, .count = 1, .absent = copy->failed};
    else if (err == RT_EUNREACHABLE || err == RT_ENOTFOUND)
        return segment_skip(repair);
    else if (err)
        return repair_fail(repair, err, "its entries cannot be copied");
    if (repair->gaps.count)
        return ledger_store_read(repair->access->store, &repair->store, repair->ledger,
                                 &repair->arena, NULL, on_metadata_reread_for_gaps);
    segment_copy_log(repair);
    metadata_write(repair);
}

static uint64_t slots_of_registered_bookies(const struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    uint64_t registered = 0;
    for (unsigned i = 0; i < metadata->ensemble_size; i++) {
        struct rt_bytes id = metadata->segments[segment].bookies[i];
        if (bookie_registry_find(repair->access->registry, id)) registered |= ledger_slot_bit(i);
    }
    return registered;
}

static bool has_metadata_room_for_gaps(const struct proto_ledger_metadata *metadata,
                                       struct rt_bytes target) {
    size_t longest = target.size;
    for (size_t i = 0; i < metadata->segment_count * metadata->ensemble_size; i++) {
        const size_t size = metadata->segments[i / metadata->ensemble_size]
                                .bookies[i % metadata->ensemble_size]
                                .size;
        if (size > longest) longest = size;
    }
    const size_t segment_bytes = SEGMENT_BYTES + metadata->ensemble_size * (BOOKIE_BYTES + longest);
    return (metadata->segment_count + 2 * (size_t)COPY_GAPS_MAX) * segment_bytes <=
           METADATA_BYTES_MAX;
}

// Copies the entries of `slot` to another bookie. `lacking` has the slots whose bookies lack
// entries. These bookies, including the one in `slot`, are still read from, but last: two replicas
// may each lack entries that the other has.
static void slot_copy_start(struct ledger_repair *repair, size_t segment, unsigned slot,
                            struct rt_bytes target, uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    struct segment_copy *copy = &repair->copy;
    if (repair->copies++ > 2 * metadata->segment_count * metadata->ensemble_size)
        return repair_fail(repair, RT_EFAILED,
                           "entries that were copied to bookies are missing again");
    // Continues past unreadable entries (gaps) only if the metadata have room for a segment per
    // gap. Otherwise each attempt would copy the later entries in vain.
    bool may_divide = has_metadata_room_for_gaps(metadata, target);
    repair->segment = segment;
    *copy = (struct segment_copy){.bookies = repair->access->bookies,
                                  .ledger = repair->ledger,
                                  .first = metadata->segments[segment].first_entry,
                                  .last = segment_last(metadata, segment),
                                  .shape = ledger_shape_of(metadata),
                                  .ensemble = metadata->segments[segment].bookies,
                                  .sources = slots_of_registered_bookies(repair, segment),
                                  .doubtful = lacking,
                                  .slot = slot,
                                  .is_moved = slots_of_registered_bookies(repair, segment) &
                                              ledger_slot_bit(slot),
                                  .target = target,
                                  .pace = repair->pace,
                                  .gaps = may_divide ? &repair->gaps : NULL,
                                  .done = on_copy_done};
    proto_ledger_keys_of(&copy->keys, metadata);
    segment_copy_start(copy, repair->access->loop);
}

// Chooses new bookies for `slots` or, if that is 0, for the slots that are in too few racks.
// Returns the slots that have new bookies.
static uint64_t replacement_bookies_choose(struct ledger_repair *repair, size_t segment,
                                           uint64_t slots, struct rt_bytes *chosen,
                                           struct rt_why *why) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[segment].bookies;
    const struct ledger_shape shape = ledger_shape_of(metadata);
    struct ledger_client *client = repair->access->ledgers;
    return slots ? ledger_place(client, metadata, &shape, ensemble, slots, chosen, why)
                 : ledger_place_spread(client, metadata, &shape, ensemble, chosen);
}

// Restores the copies of the first slot in `lacking` that is not skipped: on a new bookie, or else
// on the bookie that has lost them.
static void lacking_replica_restore(struct ledger_repair *repair, size_t segment,
                                    uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[segment].bookies;
    struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why = {{0}};
    unsigned slot = ledger_slot_lowest(slots_without_skipped(repair, segment, lacking));
    struct rt_bytes target = ensemble[slot];
    if (replacement_bookies_choose(repair, segment, ledger_slot_bit(slot), chosen, &why))
        target = rt_arena_copy(&repair->arena, chosen[slot]);
    else if (!bookie_registry_find(repair->access->registry, target))
        return repair_fail(repair, RT_EUNREACHABLE, why.text);
    slot_copy_start(repair, segment, slot, target, lacking);
}

// MOVING replicas of a closed ledger to other racks

static void replicas_spread_over_racks(struct ledger_repair *repair) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    bool is_closed = metadata->state == PROTO_LEDGER_CLOSED;
    for (size_t i = 0; i < metadata->segment_count && is_closed && repair->spreads; i++) {
        struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
        uint64_t slots = slots_without_skipped(
            repair, i, replacement_bookies_choose(repair, i, 0, chosen, NULL));
        if (!slots) continue;
        unsigned slot = ledger_slot_lowest(slots);
        repair->has_moved = true;
        return slot_copy_start(repair, i, slot, rt_arena_copy(&repair->arena, chosen[slot]), 0);
    }
    if (repair->skipped.size)
        return repair_fail(repair, RT_EUNREACHABLE, "some of its entries cannot be copied");
    repair->stats->spread += repair->has_moved;
    repair_end(repair, REPAIR_WHOLE);
}

// DRAINING: moving replicas off bookies that an operator drains

static uint64_t slots_of_drained_bookies(const struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    uint64_t drained = 0;
    for (unsigned i = 0; i < metadata->ensemble_size && repair->drains; i++)
        if (drain_check_is_leaving(repair->drains, metadata->segments[segment].bookies[i]))
            drained |= ledger_slot_bit(i);
    return drained;
}

static void drained_replica_move(struct ledger_repair *repair, size_t segment, unsigned slot) {
    struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why = {{0}};
    if (!replacement_bookies_choose(repair, segment, ledger_slot_bit(slot), chosen, &why))
        return repair_fail(repair, RT_EUNREACHABLE, why.text);
    slot_copy_start(repair, segment, slot, rt_arena_copy(&repair->arena, chosen[slot]), 0);
}

// Moves replicas off drained bookies. The last segment of an open ledger comes last: its writer
// replaces a read-only bookie with its next entry. If the writer is idle or gone, the ledger is
// recovered after the grace period.
static void drained_replicas_move_next(struct ledger_repair *repair) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    for (size_t i = 0; i < metadata->segment_count; i++) {
        uint64_t drained = slots_without_skipped(repair, i, slots_of_drained_bookies(repair, i));
        if (!drained) continue;
        bool is_open = metadata->state != PROTO_LEDGER_CLOSED && i + 1 == metadata->segment_count;
        if (is_open) return unclosed_ledger_recover(repair, 0);
        return drained_replica_move(repair, i, ledger_slot_lowest(drained));
    }
    replicas_spread_over_racks(repair);
}

// CHECKING the entries, if all bookies are registered

static void on_segment_checked(struct segment_check *check);

static void segment_check_next(struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    if (segment == metadata->segment_count) return drained_replicas_move_next(repair);
    repair->segment = segment;
    segment_check_start(&repair->check, repair->access, repair->ledger, metadata, segment,
                        on_segment_checked);
}

static void on_segment_checked(struct segment_check *check) {
    struct ledger_repair *repair = rt_container_of(check, struct ledger_repair, check);
    if (repair->is_stopped) return repair_end(repair, REPAIR_STOPPED);
    if (check->err == RT_ENOTFOUND) return metadata_read(repair);  // deleted meanwhile
    if (repair->lost && !check->is_inconclusive)
        return unclosed_ledger_recover(repair, check->lacking | repair->lost);
    if (check->err)
        return repair_fail(repair, check->err,
                           "its last entry is unknown, because too few of its bookies answer");
    if (!slots_without_skipped(repair, repair->segment, check->lacking))
        return segment_check_next(repair, repair->segment + 1);
    if (check->is_open) return unclosed_ledger_recover(repair, check->lacking);
    lacking_replica_restore(repair, repair->segment, check->lacking);
}

// START, also repeated after each change of the metadata

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_repair *repair = rt_container_of(op, struct ledger_repair, store);
    const struct proto_ledger_metadata *metadata = repair->metadata = op->metadata;
    repair->version = op->version;
    repair->lost = 0;
    if (repair->is_stopped) return repair_end(repair, REPAIR_STOPPED);
    if (err == RT_ENOTFOUND) return repair_end(repair, REPAIR_WHOLE);  // deleted
    if (err) return repair_fail(repair, err, "its metadata cannot be read");
    if (ledger_is_archived(metadata)) return repair_end(repair, REPAIR_WHOLE);  // a broker fills it
    if (metadata->ensemble_size > LEDGER_ENSEMBLE_MAX)
        return repair_fail(repair, RT_EUNSUPPORTED, "its ensemble is too large");
    const struct ledger_shape shape = ledger_shape_of(metadata);
    for (size_t i = 0; i < metadata->segment_count; i++) {
        uint64_t lost = ledger_slots_all(&shape) & ~slots_of_registered_bookies(repair, i);
        if (!slots_without_skipped(repair, i, lost)) continue;
        bool is_open = metadata->state != PROTO_LEDGER_CLOSED && i + 1 == metadata->segment_count;
        if (!is_open) return lacking_replica_restore(repair, i, lost);
        if (!may_recover(repair)) return repair_end(repair, REPAIR_OPEN);
        // Checks the other bookies first, because a recovery must not trust "no such entry" from a
        // bookie that has lost its entries.
        repair->lost = lost;
        return segment_check_next(repair, i);
    }
    segment_check_next(repair, repair->checks ? 0 : metadata->segment_count);
}

static void metadata_read(struct ledger_repair *repair) {
    rt_arena_clear(&repair->arena);
    ledger_store_read(repair->access->store, &repair->store, repair->ledger, &repair->arena, NULL,
                      on_metadata_read);
}

void ledger_repair_start(struct ledger_repair *repair) {
    repair->copies = 0;
    repair->has_moved = false;
    repair->is_stopped = false;
    metadata_read(repair);
}

void ledger_repair_stop(struct ledger_repair *repair) {
    repair->is_stopped = true;
    segment_copy_stop(&repair->copy);     // does nothing if no copy is running
    ledger_store_cancel(&repair->store);  // a request that waits for another session is not sent
}
