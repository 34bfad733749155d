#include "bookie/client/autorecovery/repair.h"

#include <string.h>

#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"
#include "runtime/log.h"

static void metadata_read(struct ledger_repair *repair);

static void repair_end(struct ledger_repair *repair, enum repair_result result) {
    rt_arena_fini(&repair->arena);
    repair->done(repair, repair->is_stopped ? REPAIR_STOPPED : result);
}

static void repair_fail(struct ledger_repair *repair, rt_err err, const char *why) {
    if (!repair->is_stopped)
        rt_log_warn("autorecovery", "the repair of a ledger failed ledger=%lld err=%s why=\"%s\"",
                    (long long)repair->ledger, rt_err_name(err), why);
    repair_end(repair, REPAIR_FAILED);
}

// AN OPEN LEDGER

static void recovered(struct ledger_open *open, rt_err err) {
    struct ledger_repair *repair = rt_container_of(open, struct ledger_repair, open);
    if (err) return repair_fail(repair, err, open->why.text);
    ledger_free(open->ledger);
    // It ended at the ack quorum: a bookie that stopped at that moment lacks the last entries.
    repair->checks = true;
    metadata_read(repair);
}

// The last segment lacks copies: recovers the ledger if the writer's grace period is over.
// `lacking`: slots whose bookies lack entries.
static void open_ledger_recover(struct ledger_repair *repair, uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[metadata->segment_count - 1].bookies;
    struct rt_bytes forgetful[LEDGER_ENSEMBLE_MAX];
    unsigned count = 0;
    if (!repair->recovers) return repair_end(repair, REPAIR_OPEN);
    for (; lacking; lacking &= lacking - 1)
        forgetful[count++] = ensemble[ledger_slot_lowest(lacking)];
    rt_log_info("autorecovery",
                "recovering an open ledger whose bookie is lost or drained ledger=%lld",
                (long long)repair->ledger);
    ledger_recover_without(repair->access->ledgers, &repair->open, repair->ledger,
                           metadata->password, forgetful, count, recovered);
}

// COPYING A SEGMENT

static void metadata_written(struct ledger_store_op *op, rt_err err) {
    struct ledger_repair *repair = rt_container_of(op, struct ledger_repair, store);
    if (err && err != RT_EAGAIN) return repair_fail(repair, err, "its metadata cannot be written");
    if (!err) repair->stats->segments++;
    metadata_read(repair);
}

static void copy_log(const struct ledger_repair *repair) {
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

static void loss_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_repair *repair = rt_container_of(op, struct ledger_repair, store);
    const struct rt_damage_entries lost = {repair->ledger, repair->copy.failed,
                                           repair->copy.failed};
    if (!err && op->version == repair->version && !repair->is_stopped)
        rt_damage_report_entries(repair->access->damage, RT_DAMAGE_LOST, lost,
                                 "no replica has this entry; later ones were not checked");
    repair_fail(repair, RT_ENOTFOUND, "its entries cannot be copied");
}

// Every replica has denied an entry. They also deny those of a ledger that has been deleted or
// moved meanwhile.
static void loss_confirm(struct ledger_repair *repair) {
    ledger_store_read(repair->access->store, &repair->store, repair->ledger, &repair->arena, NULL,
                      loss_metadata_read);
}

static void copied(struct segment_copy *copy, rt_err err) {
    struct ledger_repair *repair = rt_container_of(copy, struct ledger_repair, copy);
    const struct proto_ledger_metadata *old = repair->metadata;
    repair->stats->entries += copy->entries;
    repair->stats->bytes += copy->bytes;
    if (err == RT_ENOTFOUND && copy->is_moved) return loss_confirm(repair);
    if (err) return repair_fail(repair, err, "its entries cannot be copied");
    copy_log(repair);
    struct proto_ledger_metadata next = *old;
    struct proto_ledger_segment *segments =
        rt_arena_zero(&repair->arena, old->segment_count, sizeof(segments[0]));
    struct rt_bytes *bookies =
        rt_arena_zero(&repair->arena, old->ensemble_size, sizeof(bookies[0]));
    memcpy(segments, old->segments, old->segment_count * sizeof(segments[0]));
    memcpy(bookies, copy->ensemble, old->ensemble_size * sizeof(bookies[0]));
    bookies[copy->slot] = copy->target;
    segments[repair->segment].bookies = bookies;
    next.segments = segments;
    ledger_store_write(repair->access->store, &repair->store, repair->ledger, &next,
                       repair->version, metadata_written);
}

static uint64_t slots_registered(const struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    uint64_t registered = 0;
    for (unsigned i = 0; i < metadata->ensemble_size; i++) {
        struct rt_bytes id = metadata->segments[segment].bookies[i];
        if (bookie_registry_find(repair->access->registry, id)) registered |= ledger_slot_bit(i);
    }
    return registered;
}

// Copies the entries of `slot` to another bookie. `lacking`: slots whose bookies lack entries. They
// are the last ones to be read from, because they may have others. That holds for the bookie in
// `slot`, too: two replicas may each lack entries that the other has.
static void copy_begin(struct ledger_repair *repair, size_t segment, unsigned slot,
                       struct rt_bytes target, uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    struct segment_copy *copy = &repair->copy;
    if (repair->copies++ > 2 * metadata->segment_count * metadata->ensemble_size)
        return repair_fail(repair, RT_EFAILED,
                           "entries that were copied to bookies are missing again");
    repair->segment = segment;
    *copy =
        (struct segment_copy){.bookies = repair->access->bookies,
                              .ledger = repair->ledger,
                              .first = metadata->segments[segment].first_entry,
                              .last = segment_last(metadata, segment),
                              .shape = ledger_shape_of(metadata),
                              .ensemble = metadata->segments[segment].bookies,
                              .sources = slots_registered(repair, segment),
                              .doubtful = lacking,
                              .slot = slot,
                              .is_moved = slots_registered(repair, segment) & ledger_slot_bit(slot),
                              .target = target,
                              .pace = repair->pace,
                              .done = copied};
    proto_ledger_keys_of(&copy->keys, metadata);
    segment_copy_start(copy, repair->access->loop);
}

// Chooses new bookies for these slots. 0: for those that are in too few racks. Returns the slots
// that have new bookies.
static uint64_t successors_choose(struct ledger_repair *repair, size_t segment, uint64_t slots,
                                  struct rt_bytes *chosen, struct rt_why *why) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[segment].bookies;
    const struct ledger_shape shape = ledger_shape_of(metadata);
    struct ledger_client *client = repair->access->ledgers;
    return slots ? ledger_place(client, metadata, &shape, ensemble, slots, chosen, why)
                 : ledger_place_spread(client, metadata, &shape, ensemble, chosen);
}

// Restores the copies of the first slot in `lacking` on a new bookie, or else on the bookie that
// has lost them.
static void copy_start(struct ledger_repair *repair, size_t segment, uint64_t lacking) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    const struct rt_bytes *ensemble = metadata->segments[segment].bookies;
    struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why = {{0}};
    unsigned slot = ledger_slot_lowest(lacking);
    struct rt_bytes target = ensemble[slot];
    if (successors_choose(repair, segment, ledger_slot_bit(slot), chosen, &why))
        target = rt_arena_copy(&repair->arena, chosen[slot]);
    else if (!bookie_registry_find(repair->access->registry, target))
        return repair_fail(repair, RT_EUNREACHABLE, why.text);
    copy_begin(repair, segment, slot, target, lacking);
}

// MOVING replicas of a closed ledger to other racks

static void replicas_spread(struct ledger_repair *repair) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    bool is_closed = metadata->state == PROTO_LEDGER_CLOSED;
    for (size_t i = 0; i < metadata->segment_count && is_closed && repair->spreads; i++) {
        struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
        uint64_t slots = successors_choose(repair, i, 0, chosen, NULL);
        if (!slots) continue;
        unsigned slot = ledger_slot_lowest(slots);
        repair->has_moved = true;
        return copy_begin(repair, i, slot, rt_arena_copy(&repair->arena, chosen[slot]), 0);
    }
    repair->stats->spread += repair->has_moved;
    repair_end(repair, REPAIR_WHOLE);
}

// DRAINING: moving replicas off bookies that an operator drains

static uint64_t slots_drained(const struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    uint64_t drained = 0;
    for (unsigned i = 0; i < metadata->ensemble_size && repair->drains; i++)
        if (drain_check_has(repair->drains, metadata->segments[segment].bookies[i]))
            drained |= ledger_slot_bit(i);
    return drained;
}

static void replica_drain(struct ledger_repair *repair, size_t segment, unsigned slot) {
    struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why = {{0}};
    if (!successors_choose(repair, segment, ledger_slot_bit(slot), chosen, &why))
        return repair_fail(repair, RT_EUNREACHABLE, why.text);
    copy_begin(repair, segment, slot, rt_arena_copy(&repair->arena, chosen[slot]), 0);
}

// The last segment of an open ledger comes last: its writer replaces a read-only bookie with its
// next entry. If the writer is idle or gone, the ledger is recovered after the grace period.
static void replicas_drain(struct ledger_repair *repair) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    for (size_t i = 0; i < metadata->segment_count; i++) {
        uint64_t drained = slots_drained(repair, i);
        if (!drained) continue;
        bool is_open = metadata->state != PROTO_LEDGER_CLOSED && i + 1 == metadata->segment_count;
        if (is_open) return open_ledger_recover(repair, 0);
        return replica_drain(repair, i, ledger_slot_lowest(drained));
    }
    replicas_spread(repair);
}

// CHECKING the entries, if all bookies are registered

static void segment_checked(struct segment_check *check);

static void segment_check_next(struct ledger_repair *repair, size_t segment) {
    const struct proto_ledger_metadata *metadata = repair->metadata;
    if (segment == metadata->segment_count) return replicas_drain(repair);
    repair->segment = segment;
    segment_check_start(&repair->check, repair->access, repair->ledger, metadata, segment,
                        segment_checked);
}

static void segment_checked(struct segment_check *check) {
    struct ledger_repair *repair = rt_container_of(check, struct ledger_repair, check);
    if (repair->is_stopped) return repair_end(repair, REPAIR_STOPPED);
    if (check->err == RT_ENOTFOUND) return metadata_read(repair);  // deleted meanwhile
    if (repair->lost && !check->is_inconclusive)
        return open_ledger_recover(repair, check->lacking | repair->lost);
    if (check->err)
        return repair_fail(repair, check->err,
                           "its last entry is unknown, because too few of its bookies answer");
    if (!check->lacking) return segment_check_next(repair, repair->segment + 1);
    if (check->is_open) return open_ledger_recover(repair, check->lacking);
    copy_start(repair, repair->segment, check->lacking);
}

// START, also repeated after each change of the metadata

static void metadata_was_read(struct ledger_store_op *op, rt_err err) {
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
        uint64_t lost = ledger_slots_all(&shape) & ~slots_registered(repair, i);
        if (!lost) continue;
        bool is_open = metadata->state != PROTO_LEDGER_CLOSED && i + 1 == metadata->segment_count;
        if (!is_open) return copy_start(repair, i, lost);
        if (!repair->recovers) return repair_end(repair, REPAIR_OPEN);
        // The other bookies are checked, because a recovery must not believe "no such entry" from a
        // bookie that has lost its entries.
        repair->lost = lost;
        return segment_check_next(repair, i);
    }
    segment_check_next(repair, repair->checks ? 0 : metadata->segment_count);
}

static void metadata_read(struct ledger_repair *repair) {
    rt_arena_clear(&repair->arena);
    ledger_store_read(repair->access->store, &repair->store, repair->ledger, &repair->arena, NULL,
                      metadata_was_read);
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
