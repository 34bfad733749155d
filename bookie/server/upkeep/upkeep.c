#include "bookie/server/upkeep/upkeep.h"

#include <assert.h>
#include <inttypes.h>

#include "bookie/server/upkeep/collect.h"
#include "bookie/server/upkeep/compact.h"
#include "bookie/server/upkeep/repair.h"
#include "bookie/server/upkeep/replicas.h"
#include "bookie/server/upkeep/scrub.h"
#include "runtime/log.h"

enum {
    SCRUB_FIRST_S = 5,
    // On a full disk the pause between collections is this, or a multiple of their duration.
    FULL_WAIT_MS = 5000,
    FULL_WAIT_FACTOR = 10,
    FILLING_SLOWNESS = 4  // on a disk that is filling up, the pause is so many times longer
};

struct bookie_upkeep {
    struct rt_loop *loop;
    struct bookie_upkeep_options options;
    struct bookie_collector collector;
    struct bookie_replicas replicas;
    struct bookie_compactor compactor;
    struct bookie_scrubber scrubber;
    struct bookie_repair repair;
    struct rt_timer gc_timer, scrub_timer;
    struct rt_task begin;  // starts the requested operations in a later turn of the loop
    bool is_stopped, has_begin;
    bool wants_collection, wants_major, wants_minor, wants_empty, wants_scrub;
    bool is_forced;  // bookie_upkeep_force() was called, and its work has not ended yet
    bool is_filling, is_nearly_full, is_full;
    bool has_deleted;  // ledgers, since the last major compaction began
    uint64_t collect_since_ns, compact_since_ns;
    uint64_t major_ns, minor_ns, replicas_ns;  // time of the last run, or of the start
    struct bookie_upkeep_status status;        // counters, and what an operator has suspended
};

static uint64_t wall_ms(const struct bookie_upkeep *upkeep) {
    return rt_machine_wall_ns(rt_loop_machine(upkeep->loop)) / RT_NS_PER_MS;
}

static void begin_later(struct bookie_upkeep *upkeep) {
    if (upkeep->has_begin || upkeep->is_stopped) return;
    upkeep->has_begin = true;
    rt_defer(upkeep->loop, &upkeep->begin);
}

// COMPACTION

static bool is_enabled(unsigned live, uint64_t interval_s) {
    return live > 0 && interval_s > 0;
}

static bool is_due(const struct bookie_upkeep *upkeep, uint64_t since_ns, uint64_t interval_s) {
    return rt_loop_now(upkeep->loop) - since_ns >= interval_s * RT_NS_PER_S;
}

// Only compaction frees the files of a full disk that have live data, so it does not wait. Nor
// does it on a disk that is filling up, once ledgers were deleted.
static bool major_is_due(const struct bookie_upkeep *upkeep) {
    const struct bookie_upkeep_options *options = &upkeep->options;
    return is_enabled(options->major_live, options->major_interval_s) &&
           !upkeep->status.is_major_suspended &&
           (upkeep->is_full || (upkeep->is_filling && upkeep->has_deleted) ||
            (!upkeep->is_nearly_full &&
             is_due(upkeep, upkeep->major_ns, options->major_interval_s)));
}

static bool minor_is_due(const struct bookie_upkeep *upkeep) {
    const struct bookie_upkeep_options *options = &upkeep->options;
    return is_enabled(options->minor_live, options->minor_interval_s) &&
           !upkeep->status.is_minor_suspended &&
           (upkeep->is_full || is_due(upkeep, upkeep->minor_ns, options->minor_interval_s));
}

static void compact_begin(struct bookie_upkeep *upkeep) {
    if (upkeep->compactor.is_running) return;
    bool is_forced = upkeep->wants_major || upkeep->wants_minor;
    enum bookie_run_kind kind;
    if (upkeep->wants_major || (upkeep->wants_empty && !is_forced && major_is_due(upkeep)))
        kind = BOOKIE_RUN_MAJOR;
    else if (upkeep->wants_minor || (upkeep->wants_empty && minor_is_due(upkeep)))
        kind = BOOKIE_RUN_MINOR;
    else if (upkeep->wants_empty)
        kind = BOOKIE_RUN_EMPTY;
    else
        return;
    // A larger run includes the smaller ones.
    if (kind == BOOKIE_RUN_MAJOR) upkeep->wants_major = upkeep->has_deleted = false;
    if (kind >= BOOKIE_RUN_MINOR) upkeep->wants_minor = false;
    upkeep->wants_empty = false;
    upkeep->compact_since_ns = rt_loop_now(upkeep->loop);
    bookie_compactor_start(&upkeep->compactor, kind);
}

static void compacted(struct bookie_compactor *compactor) {
    struct bookie_upkeep *upkeep = rt_container_of(compactor, struct bookie_upkeep, compactor);
    uint64_t now = rt_loop_now(upkeep->loop);
    upkeep->status.compact_ns += now - upkeep->compact_since_ns;
    if (upkeep->is_stopped) return;
    if (compactor->kind == BOOKIE_RUN_MAJOR) {
        upkeep->major_ns = now;
        upkeep->status.majors++;
        upkeep->status.major_ms = wall_ms(upkeep);
    }
    if (compactor->kind == BOOKIE_RUN_MINOR) {
        upkeep->status.minors++;
        upkeep->status.minor_ms = wall_ms(upkeep);
    }
    if (compactor->kind != BOOKIE_RUN_EMPTY) upkeep->minor_ns = now;
    begin_later(upkeep);
}

// SURPLUS COPIES

static void replicas_begin(struct bookie_upkeep *upkeep) {
    uint64_t wait_ms = upkeep->options.replicas_wait_ms, now = rt_loop_now(upkeep->loop);
    if (wait_ms == 0 || now - upkeep->replicas_ns < wait_ms * RT_NS_PER_MS) return;
    if (upkeep->replicas.is_running) return;
    upkeep->replicas_ns = now;
    bookie_replicas_start(&upkeep->replicas);
}

static void copies_deleted(struct bookie_replicas *replicas, rt_err err) {
    struct bookie_upkeep *upkeep = rt_container_of(replicas, struct bookie_upkeep, replicas);
    upkeep->status.deleted_ledgers += replicas->deleted;
    upkeep->status.deleted_copies += replicas->deleted;
    if (replicas->deleted > 0)
        rt_log_info("upkeep",
                    "deleted copies of ledgers that are now on other bookies count=%" PRIu64,
                    replicas->deleted);
    if (err)
        rt_log_warn("upkeep", "the search for surplus copies ended early err=%s", rt_err_name(err));
}

// GARBAGE COLLECTION

static void collect_begin(struct bookie_upkeep *upkeep) {
    if (!upkeep->wants_collection || upkeep->collector.is_running) return;
    upkeep->wants_collection = false;
    rt_timer_cancel(&upkeep->gc_timer);
    upkeep->collect_since_ns = rt_loop_now(upkeep->loop);
    upkeep->collector.ignores_pin = upkeep->is_full;
    bookie_collector_start(&upkeep->collector);
}

static void collect_schedule(struct bookie_upkeep *upkeep, uint64_t spent_ns) {
    uint64_t wait_ns = upkeep->options.gc_wait_ms * RT_NS_PER_MS;
    uint64_t full_ns = FULL_WAIT_MS * RT_NS_PER_MS;
    if (wait_ns == 0) return;
    if (full_ns < FULL_WAIT_FACTOR * spent_ns) full_ns = FULL_WAIT_FACTOR * spent_ns;
    if (!upkeep->is_full) full_ns = upkeep->is_filling ? FILLING_SLOWNESS * full_ns : wait_ns;
    rt_timer_after(&upkeep->gc_timer, full_ns < wait_ns ? full_ns : wait_ns);
}

static void collected(struct bookie_collector *collector, rt_err err) {
    struct bookie_upkeep *upkeep = rt_container_of(collector, struct bookie_upkeep, collector);
    struct bookie_upkeep_status *status = &upkeep->status;
    uint64_t spent = rt_loop_now(upkeep->loop) - upkeep->collect_since_ns;
    status->collect_ns += spent;
    status->deleted_ledgers += collector->deleted;
    upkeep->has_deleted |= collector->deleted > 0;
    if (err) {
        status->failed_collections++;
        rt_log_warn("upkeep",
                    "garbage collection ended early and continues next time deleted=%" PRIu64
                    " err=%s",
                    collector->deleted, rt_err_name(err));
    } else {
        status->collections++;
        status->ledgers = collector->ledgers;
        status->collected_ms = wall_ms(upkeep);
        replicas_begin(upkeep);
    }
    if (!err && collector->deleted > 0)
        rt_log_info("upkeep",
                    "deleted ledgers that no longer exist in the metadata count=%" PRIu64
                    " left=%" PRIu64 " ms=%" PRIu64,
                    collector->deleted, collector->ledgers, spent / RT_NS_PER_MS);
    upkeep->wants_empty = true;
    // A collection that failed has waited for the metadata service, and was no work.
    collect_schedule(upkeep, err ? 0 : spent);
    begin_later(upkeep);
}

static void gc_fire(struct rt_timer *timer) {
    struct bookie_upkeep *upkeep = rt_container_of(timer, struct bookie_upkeep, gc_timer);
    upkeep->wants_collection = true;
    begin_later(upkeep);
}

// A compaction that was requested with a collection runs after it.
static void begin_run(struct rt_task *task) {
    struct bookie_upkeep *upkeep = rt_container_of(task, struct bookie_upkeep, begin);
    upkeep->has_begin = false;
    if (upkeep->is_stopped) return;
    collect_begin(upkeep);
    if (!upkeep->collector.is_running) compact_begin(upkeep);
    if (!upkeep->collector.is_running && !upkeep->compactor.is_running) upkeep->is_forced = false;
}

// SCRUBBING

static bool scrubs(const struct bookie_upkeep *upkeep) {
    return upkeep->options.scrub_bytes_per_s > 0 && upkeep->options.scrub_interval_s > 0;
}

static void scrub_fire(struct rt_timer *timer) {
    struct bookie_upkeep *upkeep = rt_container_of(timer, struct bookie_upkeep, scrub_timer);
    if (!upkeep->scrubber.is_running)
        bookie_scrubber_start(&upkeep->scrubber, rt_loop_random(upkeep->loop));
}

static void scrubbed(struct bookie_scrubber *scrubber) {
    struct bookie_upkeep *upkeep = rt_container_of(scrubber, struct bookie_upkeep, scrubber);
    if (upkeep->is_stopped) return;
    upkeep->status.scrubs++;
    if (upkeep->wants_scrub)
        bookie_upkeep_scrub(upkeep);
    else if (scrubs(upkeep))
        rt_timer_after(&upkeep->scrub_timer, upkeep->options.scrub_interval_s * RT_NS_PER_S);
    upkeep->wants_scrub = false;
}

// REPAIR

static void damage_found(struct bookie_scrubber *scrubber, const struct bookie_damage *damage) {
    struct bookie_upkeep *upkeep = rt_container_of(scrubber, struct bookie_upkeep, scrubber);
    bookie_repair_add(&upkeep->repair, damage);
}

static void damage_mended(struct bookie_repair *repair, const struct bookie_damage *damage) {
    struct bookie_upkeep *upkeep = rt_container_of(repair, struct bookie_upkeep, repair);
    bookie_scrubber_on_mended(&upkeep->scrubber, damage);
    // The lists of damage are limited, so the next pass comes early to find the rest.
    if (upkeep->scrubber.has_more && repair->damages.size == 0) {
        upkeep->scrubber.has_more = false;
        upkeep->wants_scrub = upkeep->scrubber.is_running;
        bookie_upkeep_scrub(upkeep);
    }
}

void bookie_upkeep_on_damage(struct bookie_upkeep *upkeep, const struct bookie_damage *damage) {
    bookie_repair_add(&upkeep->repair, damage);
}

// REQUESTS OF AN OPERATOR, AND FULL DISKS

bool bookie_upkeep_force(struct bookie_upkeep *upkeep, bool major, bool minor) {
    const struct bookie_upkeep_options *options = &upkeep->options;
    bool may = options->may_force_disabled ||
               ((!major || is_enabled(options->major_live, options->major_interval_s)) &&
                (!minor || is_enabled(options->minor_live, options->minor_interval_s)));
    upkeep->wants_collection = upkeep->is_forced = true;
    if (may) {
        upkeep->wants_major |= major;
        upkeep->wants_minor |= minor;
    }
    begin_later(upkeep);
    return may;
}

void bookie_upkeep_suspend_compaction(struct bookie_upkeep *upkeep, bool major, bool minor) {
    const struct bookie_compactor *compactor = &upkeep->compactor;
    upkeep->status.is_major_suspended |= major;
    upkeep->status.is_minor_suspended |= minor;
    bool is_meant = (major && compactor->kind == BOOKIE_RUN_MAJOR) ||
                    (minor && compactor->kind == BOOKIE_RUN_MINOR);
    if (compactor->is_running && is_meant) bookie_compactor_stop(&upkeep->compactor);
}

void bookie_upkeep_resume_compaction(struct bookie_upkeep *upkeep, bool major, bool minor) {
    if (major) upkeep->status.is_major_suspended = false;
    if (minor) upkeep->status.is_minor_suspended = false;
}

void bookie_upkeep_scrub(struct bookie_upkeep *upkeep) {
    if (!upkeep->is_stopped) rt_timer_after(&upkeep->scrub_timer, 0);
}

bool bookie_upkeep_accept_loss(struct bookie_upkeep *upkeep) {
    if (!upkeep->repair.in_doubt) return false;
    rt_log_warn("upkeep", "an operator accepted the loss of all entries that may be missing");
    bookie_repair_accept_loss(&upkeep->repair);
    return true;
}

void bookie_upkeep_on_disks(struct bookie_upkeep *upkeep, bool is_nearly_full, bool is_full) {
    bool is_worse = (is_full && !upkeep->is_full) || (is_nearly_full && !upkeep->is_nearly_full);
    if (is_full && !upkeep->is_full && rt_timer_is_armed(&upkeep->gc_timer))
        rt_timer_after(&upkeep->gc_timer, 0);
    upkeep->is_full = is_full;
    upkeep->is_nearly_full = is_nearly_full || is_full;
    if (is_worse && upkeep->options.collects_when_full) bookie_upkeep_force(upkeep, true, true);
}

void bookie_upkeep_on_filling(struct bookie_upkeep *upkeep, bool is_filling) {
    bool begins = is_filling && !upkeep->is_filling;
    upkeep->is_filling = is_filling;
    if (begins && rt_timer_is_armed(&upkeep->gc_timer)) collect_schedule(upkeep, 0);
}

// STATUS

struct bookie_upkeep_status bookie_upkeep_status(const struct bookie_upkeep *upkeep) {
    struct bookie_upkeep_status status = upkeep->status;
    const struct bookie_compactor *compactor = &upkeep->compactor;
    status.is_collecting = upkeep->collector.is_running;
    status.is_compacting_major = compactor->is_running && compactor->kind == BOOKIE_RUN_MAJOR;
    status.is_compacting_minor = compactor->is_running && compactor->kind == BOOKIE_RUN_MINOR;
    status.is_forced = upkeep->is_forced;
    status.is_scrubbing = upkeep->scrubber.is_running;
    status.freed_bytes = compactor->freed_bytes;
    status.freed_dead_bytes = compactor->freed_dead_bytes;
    status.scrubbed_bytes = upkeep->scrubber.bytes;
    status.damaged_ranges = upkeep->scrubber.damaged;
    status.is_in_doubt = upkeep->repair.in_doubt;
    status.mended_ranges = upkeep->repair.mended_ranges;
    status.lost_ranges = upkeep->repair.lost_ranges;
    status.fetched_entries = upkeep->repair.entries;
    return status;
}

const struct bookie_damage *bookie_upkeep_damages(const struct bookie_upkeep *upkeep,
                                                  size_t *count) {
    return bookie_scrubber_damages(&upkeep->scrubber, count);
}

// CREATION AND STOPPING

struct bookie_upkeep *bookie_upkeep_new(struct rt_loop *loop,
                                        const struct bookie_upkeep_options *options) {
    struct bookie_upkeep *upkeep = RT_NEW(struct bookie_upkeep);
    upkeep->loop = loop;
    upkeep->options = *options;
    upkeep->collector.options = upkeep->replicas.options = &upkeep->options;
    upkeep->compactor.options = upkeep->scrubber.options = &upkeep->options;
    upkeep->collector.done = collected;
    upkeep->replicas.loop = loop;
    upkeep->replicas.done = copies_deleted;
    bookie_replicas_init(&upkeep->replicas);
    upkeep->compactor.loop = loop;
    upkeep->compactor.done = compacted;
    upkeep->scrubber.done = scrubbed;
    upkeep->scrubber.found = damage_found;
    upkeep->repair.options = &upkeep->options;
    upkeep->repair.loop = loop;
    upkeep->repair.mended = damage_mended;
    bookie_repair_start(&upkeep->repair);
    upkeep->major_ns = upkeep->minor_ns = upkeep->replicas_ns = rt_loop_now(loop);
    rt_task_init(&upkeep->begin, begin_run, "upkeep.begin");
    rt_timer_init(&upkeep->gc_timer, loop, gc_fire, "upkeep.gc");
    rt_timer_init(&upkeep->scrub_timer, loop, scrub_fire, "upkeep.scrub");
    // The first runs are delayed, to keep load off the bookie after its start. The scrubber waits
    // only briefly, because a restart may be due to a failing disk.
    if (options->gc_wait_ms > 0)
        rt_timer_after(&upkeep->gc_timer, options->gc_wait_ms * RT_NS_PER_MS);
    if (scrubs(upkeep)) rt_timer_after(&upkeep->scrub_timer, SCRUB_FIRST_S * RT_NS_PER_S);
    return upkeep;
}

void bookie_upkeep_stop(struct bookie_upkeep *upkeep) {
    assert(!upkeep->is_stopped);
    upkeep->is_stopped = true;
    upkeep->collector.metadata.is_over = true;
    bookie_replicas_stop(&upkeep->replicas);
    bookie_repair_stop(&upkeep->repair);
    bookie_compactor_stop(&upkeep->compactor);
    upkeep->scrubber.stops = true;
    rt_timer_cancel(&upkeep->gc_timer);
    rt_timer_cancel(&upkeep->scrub_timer);
}

void bookie_upkeep_free(struct bookie_upkeep *upkeep) {
    if (!upkeep) return;
    assert(upkeep->is_stopped && !upkeep->compactor.is_running && !upkeep->scrubber.is_running);
    bookie_collector_fini(&upkeep->collector);
    bookie_replicas_fini(&upkeep->replicas);
    bookie_compactor_fini(&upkeep->compactor);
    bookie_scrubber_fini(&upkeep->scrubber);
    bookie_repair_fini(&upkeep->repair);
    rt_free(upkeep);
}
