// Endpoints for garbage collection and compaction: start, suspend, and status. Each visits the
// upkeep of all shards, and replies as if the bookie had one.
#include <inttypes.h>

#include "bookie/server/node/admin.h"

struct upkeep_call {
    struct bookie_admin_visit base;
    struct bookie_upkeep_status status;
    bool major, minor;
    bool is_of_all;    // the request names no compaction
    bool is_accepted;  // by a shard
    void (*change)(struct bookie_upkeep *upkeep, bool major, bool minor);
    const char *change_name;
};

static struct upkeep_call *call_of(struct bookie_visit *visit) {
    return rt_container_of(visit, struct upkeep_call, base.visit);
}

// The caller may set more members, since the visit begins in a later turn. NULL: the bookie is not
// running, and the request was answered.
static struct upkeep_call *call_start(struct rt_http_request *request,
                                      void (*at_shard)(struct bookie_visit *,
                                                       struct bookie_shard *),
                                      void (*reply)(struct bookie_visit *)) {
    struct bookie_node *node = bookie_admin_node(request);
    if (node->phase != BOOKIE_RUNNING) {
        rt_http_reply_reason(request, 503, "the bookie is not running");
        return NULL;
    }
    struct upkeep_call *call = bookie_admin_visit_new(request, sizeof(*call), at_shard, reply);
    bookie_node_visit(node, &call->base.visit);
    return call;
}

// STATUS

static void lower_to(uint64_t *value, uint64_t other) {
    if (other < *value) *value = other;
}

// A collection or compaction of the bookie has ended when it has ended in every shard.
static void status_read(struct bookie_visit *visit, struct bookie_shard *shard) {
    struct bookie_upkeep_status *all = &call_of(visit)->status;
    struct bookie_upkeep_status one = bookie_upkeep_status(shard->upkeep);
    if (shard->options.index == 0) {
        *all = one;
        return;
    }
    all->is_collecting |= one.is_collecting;
    all->is_forced |= one.is_forced;
    all->is_compacting_major |= one.is_compacting_major;
    all->is_compacting_minor |= one.is_compacting_minor;
    all->is_scrubbing |= one.is_scrubbing;
    all->is_in_doubt |= one.is_in_doubt;
    lower_to(&all->collected_ms, one.collected_ms);
    lower_to(&all->major_ms, one.major_ms);
    lower_to(&all->minor_ms, one.minor_ms);
    lower_to(&all->collections, one.collections);
    lower_to(&all->majors, one.majors);
    lower_to(&all->minors, one.minors);
    all->failed_collections += one.failed_collections;
    all->deleted_ledgers += one.deleted_ledgers;
    all->freed_bytes += one.freed_bytes;
    all->scrubbed_bytes += one.scrubbed_bytes;
    all->damaged_ranges += one.damaged_ranges;
    all->mended_ranges += one.mended_ranges;
    all->lost_ranges += one.lost_ranges;
    all->fetched_entries += one.fetched_entries;
}

static struct rt_bytes truth_text(bool value) {
    return rt_bytes_of(value ? "true" : "false");
}

static void gc_reply(struct bookie_visit *visit) {
    const struct upkeep_call *call = call_of(visit);
    json_t *json = json_object();
    rt_json_set_text(json, "is_in_force_gc", truth_text(call->status.is_forced));
    bookie_admin_reply(call->base.request, json);
}

void bookie_admin_gc(struct rt_http_request *request) {
    call_start(request, status_read, gc_reply);
}

// The reply is a list, because BookKeeper has one garbage collector for each ledger directory.
static void details_reply(struct bookie_visit *visit) {
    struct rt_http_request *request = call_of(visit)->base.request;
    const struct bookie_upkeep_status status = call_of(visit)->status;
    json_t *json = json_object();
    rt_json_set_bool(json, "forceCompacting", status.is_forced);
    rt_json_set_bool(json, "majorCompacting", status.is_compacting_major);
    rt_json_set_bool(json, "minorCompacting", status.is_compacting_minor);
    rt_json_set_number(json, "lastMajorCompactionTime", (int64_t)status.major_ms);
    rt_json_set_number(json, "lastMinorCompactionTime", (int64_t)status.minor_ms);
    rt_json_set_number(json, "majorCompactionCounter", (int64_t)status.majors);
    rt_json_set_number(json, "minorCompactionCounter", (int64_t)status.minors);
    // Members that BookKeeper does not have.
    rt_json_set_bool(json, "collecting", status.is_collecting);
    rt_json_set_number(json, "lastCollectionTime", (int64_t)status.collected_ms);
    rt_json_set_number(json, "collectionCounter", (int64_t)status.collections);
    rt_json_set_number(json, "failedCollectionCounter", (int64_t)status.failed_collections);
    rt_json_set_number(json, "deletedLedgers", (int64_t)status.deleted_ledgers);
    rt_json_set_number(json, "freedBytes", (int64_t)status.freed_bytes);
    rt_json_set_bool(json, "scrubbing", status.is_scrubbing);
    rt_json_set_number(json, "scrubbedBytes", (int64_t)status.scrubbed_bytes);
    rt_json_set_number(json, "damagedRanges", (int64_t)status.damaged_ranges);
    rt_json_set_number(json, "mendedRanges", (int64_t)status.mended_ranges);
    rt_json_set_number(json, "lostRanges", (int64_t)status.lost_ranges);
    rt_json_set_number(json, "fetchedEntries", (int64_t)status.fetched_entries);
    rt_json_set_bool(json, "inDoubt", status.is_in_doubt);
    bookie_admin_reply(request, json_pack("[o]", json));
}

void bookie_admin_gc_details(struct rt_http_request *request) {
    call_start(request, status_read, details_reply);
}

// STARTING A COLLECTION

static void force(struct bookie_visit *visit, struct bookie_shard *shard) {
    struct upkeep_call *call = call_of(visit);
    call->is_accepted = bookie_upkeep_force(shard->upkeep, call->major, call->minor);
}

static void force_reply(struct bookie_visit *visit) {
    const struct upkeep_call *call = call_of(visit);
    struct rt_http_request *request = call->base.request;
    if (!call->is_accepted && !call->is_of_all)
        return rt_http_reply_reason(
            request, 409,
            "this compaction is disabled; forceAllowCompaction=true allows requests for it");
    bookie_admin_reply_string(
        request,
        rt_arena_print(rt_http_arena(request), "Triggered GC on bookie: %s", visit->node->id));
}

// Without a body a collection and both compactions are started.
void bookie_admin_force_gc(struct rt_http_request *request) {
    struct bookie_json_flag flags[] = {{.name = "forceMajor"}, {.name = "forceMinor"}};
    if (!bookie_admin_may_change(request)) return;
    if (!bookie_json_flags(rt_http_body(request), flags, 2))
        return rt_http_reply_reason(
            request, 400,
            "the request body must be empty or {\"forceMajor\": true, \"forceMinor\": true}");
    struct upkeep_call *call = call_start(request, force, force_reply);
    if (!call) return;
    call->is_of_all = !flags[0].is_given && !flags[1].is_given;
    call->major = call->is_of_all || flags[0].value;
    call->minor = call->is_of_all || flags[1].value;
}

// SUSPENDING COMPACTIONS

static void suspended_reply(struct bookie_visit *visit) {
    const struct upkeep_call *call = call_of(visit);
    json_t *json = json_object();
    rt_json_set_text(json, "isMajorGcSuspended", truth_text(call->status.is_major_suspended));
    rt_json_set_text(json, "isMinorGcSuspended", truth_text(call->status.is_minor_suspended));
    bookie_admin_reply(call->base.request, json);
}

void bookie_admin_suspended(struct rt_http_request *request) {
    call_start(request, status_read, suspended_reply);
}

static void change_apply(struct bookie_visit *visit, struct bookie_shard *shard) {
    const struct upkeep_call *call = call_of(visit);
    call->change(shard->upkeep, call->major, call->minor);
}

static void change_reply(struct bookie_visit *visit) {
    const struct upkeep_call *call = call_of(visit);
    struct rt_http_request *request = call->base.request;
    bookie_admin_reply_string(
        request,
        rt_arena_print(rt_http_arena(request), "%s%s%s compaction on bookie: %s", call->change_name,
                       call->major ? " major" : "", call->minor ? " minor" : "", visit->node->id));
}

static void change(struct rt_http_request *request, struct bookie_json_flag flags[2],
                   void (*run)(struct bookie_upkeep *upkeep, bool major, bool minor),
                   const char *said) {
    if (!bookie_admin_may_change(request)) return;
    bool is_sound = bookie_json_flags(rt_http_body(request), flags, 2);
    if (!is_sound || (!flags[0].value && !flags[1].value))
        return rt_http_reply_reason(
            request, 400,
            rt_arena_print(
                rt_http_arena(request),
                "the request body must be {\"%s\": true, \"%s\": true}, or contain one of these",
                flags[0].name, flags[1].name));
    struct upkeep_call *call = call_start(request, change_apply, change_reply);
    if (!call) return;
    call->change = run;
    call->change_name = said;
    call->major = flags[0].value;
    call->minor = flags[1].value;
}

void bookie_admin_suspend(struct rt_http_request *request) {
    struct bookie_json_flag flags[2] = {{.name = "suspendMajor"}, {.name = "suspendMinor"}};
    change(request, flags, bookie_upkeep_suspend_compaction, "Suspended");
}

void bookie_admin_resume(struct rt_http_request *request) {
    struct bookie_json_flag flags[2] = {{.name = "resumeMajor"}, {.name = "resumeMinor"}};
    change(request, flags, bookie_upkeep_resume_compaction, "Resumed");
}

// ACCEPTING LOST ENTRIES

static void loss_accept(struct bookie_visit *visit, struct bookie_shard *shard) {
    if (bookie_upkeep_accept_loss(shard->upkeep)) call_of(visit)->is_accepted = true;
}

static void loss_reply(struct bookie_visit *visit) {
    const struct upkeep_call *call = call_of(visit);
    if (!call->is_accepted)
        return rt_http_reply_reason(call->base.request, 409, "no ledger may lack entries");
    bookie_admin_reply_string(call->base.request,
                              "Accepted the loss of all entries that may be missing");
}

void bookie_admin_accept_loss(struct rt_http_request *request) {
    if (bookie_admin_may_change(request)) call_start(request, loss_accept, loss_reply);
}
