#include "bookie/client/autorecovery/drain.h"

#include "bookie/client/autorecovery/check.h"
#include "bookie/client/racks.h"
#include "proto/bookkeeper/underreplication.h"

enum { SOON_MS = 50, COUNT_MS = 1000, COUNT_FACTOR = 2 };

static void drains_record_read(struct drain *drain);

const char *drain_state_name(enum drain_state state) {
    static const char *const names[] = {"writable", "draining", "drained", "refused"};
    return names[state];
}

static void drain_end(struct drain *drain, rt_err err) {
    rt_arena_fini(&drain->arena);
    rt_buf_fini(&drain->text);
    rt_buf_fini(&drain->path);
    drain->done(drain, err);
}

// WHETHER THE BOOKIE CAN LEAVE

static void drain_refuse(struct drain *drain) {
    drain->state = DRAIN_REFUSED;
    drain_end(drain, RT_OK);
}

// Fills `candidates` with the bookies that stay and, if `is_here`, also the one to be drained.
static size_t placement_candidates_list(const struct drain *drain, bool is_here,
                                        struct placement_bookie *candidates) {
    const struct bookie_registry *registry = drain->access->registry;
    struct ledger_topology *topology = &drain->access->racks.topology;
    size_t count = 0;
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        const struct bookie_registration *bookie = bookie_registry_at(registry, i);
        bool leaves = proto_drains_have(drain->record, bookie->id) ||
                      (!is_here && rt_bytes_equal(bookie->id, rt_bytes_of(drain->bookie)));
        if (bookie->read_only || leaves) continue;
        candidates[count++] = (struct placement_bookie){
            .id = bookie->id, .location = topology->location(topology, bookie->id)};
    }
    return count;
}

static bool can_place(const struct drain *drain, const struct ledger_shape *shape,
                      const struct placement_bookie *bookies, size_t count) {
    int chosen[LEDGER_ENSEMBLE_MAX];
    const struct placement placement = {.policy = PLACEMENT_RACKAWARE,
                                        .shape = *shape,
                                        .racks_min = drain->racks_min,
                                        .enforces_racks = true,
                                        .bookies = bookies,
                                        .count = count};
    struct rt_why why = {{0}};
    for (unsigned i = 0; i < shape->ensemble_size; i++) chosen[i] = PLACEMENT_NONE;
    return !placement_choose(&placement, rt_loop_random(drain->access->loop), chosen, &why);
}

// Returns whether the remaining bookies suffice for `shape`. A rack rule that is already violated
// does not keep a bookie from leaving.
static bool remaining_bookies_suffice(struct drain *drain, const struct ledger_shape *shape,
                                      const struct placement_bookie *with, size_t with_count,
                                      const struct placement_bookie *without, size_t count) {
    if (count < shape->ensemble_size) {
        rt_why_write(&drain->why,
                     "too few writable bookies would remain: %zu, and ledgers in use need %u",
                     count, shape->ensemble_size);
        return false;
    }
    if (can_place(drain, shape, without, count) || !can_place(drain, shape, with, with_count))
        return true;
    rt_why_write(
        &drain->why,
        "the %u copies of an entry would be in fewer than %u racks: add a bookie in another "
        "rack, or set minNumRacksPerWriteQuorum to a smaller number",
        shape->write_quorum, drain->racks_min);
    return false;
}

// A group of ledgers in use that are restricted to certain isolation groups. Future ledgers of
// their namespace will need the same number of bookies.
struct drain_isolation {
    struct drain_isolation *next;
    uint32_t ensemble_size;
    struct rt_bytes text;  // as in the metadata
    const char *groups, *secondary;
};

static void isolation_groups_collect(struct drain *drain,
                                     const struct proto_ledger_metadata *metadata) {
    for (size_t i = 0; i < metadata->custom_count; i++) {
        const struct proto_ledger_custom *custom = &metadata->custom[i];
        struct drain_isolation *known = drain->isolations;
        if (!rt_bytes_equal(custom->key, RT_BYTES_LITERAL(BOOKIE_ISOLATION_KEY))) continue;
        while (known && (known->ensemble_size != metadata->ensemble_size ||
                         !rt_bytes_equal(known->text, custom->value)))
            known = known->next;
        if (known) continue;
        known = rt_arena_zero(&drain->arena, 1, sizeof(*known));
        *known = (struct drain_isolation){.next = drain->isolations,
                                          .ensemble_size = metadata->ensemble_size,
                                          .text = rt_arena_copy(&drain->arena, custom->value)};
        // A decoding error is ignored: without valid groups the ledgers may be on any bookie.
        RT_IGNORE(
            bookie_isolation_decode(known->text, &drain->arena, &known->groups, &known->secondary));
        drain->isolations = known;
    }
}

// Returns whether the isolation groups allow enough of `bookies` for an ensemble. Uses the same
// rule as ledger_place.c.
static bool isolation_has_capacity(const struct drain *drain,
                                   const struct drain_isolation *isolation,
                                   const struct placement_bookie *bookies, size_t count) {
    struct ledger_topology *topology = &drain->access->racks.topology;
    size_t usable = 0;
    for (size_t i = 0; i < count; i++) {
        enum ledger_isolation relation =
            topology->isolation(topology, bookies[i].id, rt_bytes_of(isolation->groups));
        bool is_second =
            isolation->secondary &&
            topology->isolation(topology, bookies[i].id, rt_bytes_of(isolation->secondary)) ==
                LEDGER_ISOLATION_INSIDE;
        usable += relation != LEDGER_ISOLATION_OUTSIDE || is_second;
    }
    return usable >= isolation->ensemble_size;
}

static bool isolation_groups_keep_capacity(struct drain *drain, const struct placement_bookie *with,
                                           size_t with_count,
                                           const struct placement_bookie *without, size_t count) {
    for (const struct drain_isolation *one = drain->isolations; one; one = one->next) {
        if (!one->groups || isolation_has_capacity(drain, one, without, count) ||
            !isolation_has_capacity(drain, one, with, with_count))
            continue;
        rt_why_write(&drain->why,
                     "too few writable bookies would remain for the isolation groups '%s', and "
                     "ledgers in use need %u",
                     one->groups, one->ensemble_size);
        return false;
    }
    return true;
}

static bool can_bookie_leave(struct drain *drain) {
    size_t most = bookie_registry_count(drain->access->registry) + 1;
    struct placement_bookie *with = rt_alloc_zero(2 * most, sizeof(*with)), *without = with + most;
    size_t with_count = placement_candidates_list(drain, true, with);
    size_t count = placement_candidates_list(drain, false, without);
    bool fits = isolation_groups_keep_capacity(drain, with, with_count, without, count);
    for (unsigned size = LEDGER_ENSEMBLE_MAX; size > 0 && fits; size--) {
        for (unsigned quorum = 1; quorum <= size && fits; quorum++) {
            const struct ledger_shape shape = {size, quorum, quorum};
            if (drain->is_used[size][quorum])
                fits = remaining_bookies_suffice(drain, &shape, with, with_count, without, count);
        }
    }
    rt_free(with);
    return fits;
}

// CHANGING THE RECORD. Writes check its version, so if two drains begin at the same time, the
// second is checked against the first.

static void on_drains_record_written(struct meta_record_op *op, rt_err err) {
    struct drain *drain = rt_container_of(op, struct drain, op);
    if (err == RT_EAGAIN || err == RT_EEXIST || err == RT_ENOTFOUND)
        return drains_record_read(drain);
    if (err) {
        rt_why_write(&drain->why, "the record of drains cannot be written: %s", rt_err_text(err));
        return drain_end(drain, err);
    }
    drain->has_started = true;
    drain->state = drain->action == DRAIN_CANCEL ? DRAIN_NONE : DRAIN_DRAINING;
    if (drain->action == DRAIN_CANCEL || !drain->waits) return drain_end(drain, RT_OK);
    drains_record_read(drain);
}

static void drains_record_write(struct drain *drain, bool is_drained) {
    rt_buf_clear(&drain->text);
    proto_drains_change(drain->record, rt_bytes_of(drain->bookie), is_drained, &drain->text);
    if (drain->has_record)
        meta_record_write(drain->access->records, &drain->op, rt_buf_bytes(&drain->path),
                          rt_buf_bytes(&drain->text), drain->version, on_drains_record_written);
    else
        meta_record_create(drain->access->records, &drain->op, rt_buf_bytes(&drain->path),
                           rt_buf_bytes(&drain->text), on_drains_record_written);
}

// COUNTING THE LEDGERS on the bookie

// Estimates the bytes that one bookie stores of a segment, assuming entries of equal size.
static uint64_t segment_bytes(const struct proto_ledger_metadata *metadata, size_t segment) {
    int64_t entries = segment_last(metadata, segment) + 1 - metadata->segments[segment].first_entry;
    if (metadata->state != PROTO_LEDGER_CLOSED || metadata->last_entry < 0 || entries <= 0)
        return 0;
    double share = (double)entries / (double)(metadata->last_entry + 1);
    return (uint64_t)((double)metadata->length * share * metadata->write_quorum /
                      metadata->ensemble_size);
}

static void on_ledger_scanned(struct ledger_scan *scan, int64_t ledger,
                              const struct proto_ledger_metadata *metadata) {
    struct drain *drain = rt_container_of(scan, struct drain, scan);
    struct rt_bytes id = rt_bytes_of(drain->bookie);
    bool is_named = false;
    (void)ledger;
    for (size_t i = 0; i < metadata->segment_count; i++) {
        for (unsigned slot = 0; slot < metadata->ensemble_size; slot++) {
            if (!rt_bytes_equal(metadata->segments[i].bookies[slot], id)) continue;
            is_named = true;
            drain->bytes += segment_bytes(metadata, i);
        }
    }
    drain->ledgers += is_named;
    if ((!is_named && metadata->state == PROTO_LEDGER_CLOSED) ||
        metadata->ensemble_size > LEDGER_ENSEMBLE_MAX)
        return;
    drain->is_used[metadata->ensemble_size][metadata->write_quorum] = true;
    isolation_groups_collect(drain, metadata);
}

static bool is_read_only(const struct drain *drain) {
    const struct bookie_registration *found =
        bookie_registry_find(drain->access->registry, rt_bytes_of(drain->bookie));
    return !found || found->read_only;
}

// Derives the drain's state from the count. The bookie counts as drained only if it was read-only
// before the count began; otherwise it may have received a ledger that was not counted.
static void drain_state_update(struct drain *drain) {
    drain->is_read_only = drain->was_read_only && is_read_only(drain);
    drain->state = !drain->is_drained                       ? DRAIN_NONE
                   : drain->ledgers || !drain->is_read_only ? DRAIN_DRAINING
                                                            : DRAIN_DRAINED;
    if (!drain->waits || drain->state != DRAIN_DRAINING) return drain_end(drain, RT_OK);
    if (drain->progress) drain->progress(drain);
    uint64_t pause_ns = (rt_loop_now(drain->access->loop) - drain->since_ns) * COUNT_FACTOR;
    if (pause_ns < COUNT_MS * RT_NS_PER_MS) pause_ns = COUNT_MS * RT_NS_PER_MS;
    rt_timer_after(&drain->again, pause_ns);
}

static void on_scan_done(struct ledger_scan *scan, rt_err err) {
    struct drain *drain = rt_container_of(scan, struct drain, scan);
    if (err || scan->unread) {
        rt_why_write(&drain->why, "the metadata of %s cannot be read",
                     err ? "the ledgers" : "some ledgers");
        return drain_end(drain, err ? err : RT_EIO);
    }
    if (drain->is_drained || drain->action == DRAIN_STATUS || drain->has_started)
        return drain_state_update(drain);
    if (!bookie_registry_find(drain->access->registry, rt_bytes_of(drain->bookie))) {
        rt_why_write(
            &drain->why,
            "the bookie does not run: auto-recovery replicates its ledgers without a drain");
        return drain_refuse(drain);
    }
    if (!can_bookie_leave(drain)) return drain_refuse(drain);
    drains_record_write(drain, true);
}

// READING THE RECORD

static void on_drains_record_read(struct meta_record_op *op, rt_err err) {
    struct drain *drain = rt_container_of(op, struct drain, op);
    if (err && err != RT_ENOTFOUND) {
        rt_why_write(&drain->why, "the record of drains cannot be read: %s", rt_err_text(err));
        return drain_end(drain, err);
    }
    drain->has_record = !err;
    drain->version = op->version;
    drain->record = err ? RT_BYTES(NULL, 0) : op->data;
    drain->is_drained = proto_drains_have(drain->record, rt_bytes_of(drain->bookie));
    if (drain->action == DRAIN_CANCEL) {
        drain->state = DRAIN_NONE;
        return drain->is_drained ? drains_record_write(drain, false) : drain_end(drain, RT_OK);
    }
    drain->ledgers = drain->bytes = 0;
    drain->isolations = NULL;
    drain->since_ns = rt_loop_now(drain->access->loop);
    drain->was_read_only = is_read_only(drain);
    ledger_scan_start(&drain->scan, drain->access->store);
}

static void drains_record_read(struct drain *drain) {
    rt_arena_clear(&drain->arena);
    meta_record_read(drain->access->records, &drain->op, rt_buf_bytes(&drain->path), &drain->arena,
                     NULL, on_drains_record_read);
}

static void retry_fire(struct rt_timer *timer) {
    struct drain *drain = rt_container_of(timer, struct drain, again);
    struct ledger_topology *topology = &drain->access->racks.topology;
    if (bookie_registry_is_ready(drain->access->registry) && topology->is_ready(topology))
        return drains_record_read(drain);
    rt_timer_after(timer, SOON_MS * RT_NS_PER_MS);
}

void drain_start(struct drain *drain) {
    drain->scan.found = on_ledger_scanned;
    drain->scan.done = on_scan_done;
    rt_buf_print(&drain->path, "%s" PROTO_DRAINS_PATH, drain->access->root);
    rt_timer_init(&drain->again, drain->access->loop, retry_fire, "drain");
    rt_timer_after(&drain->again, 0);
}
