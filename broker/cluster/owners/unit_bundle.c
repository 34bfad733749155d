// The states of a bundle with Pulsar's extensible load manager. What it says about a bundle is in
// the ownership table (broker/cluster/unit_table/units.h), and this file does what the rows demand
// of this broker:
//
//   Assigning to us     answer with Owned
//   Owned by us         serve it: OWNED_HELD
//   Releasing from us   close its topics: OWNED_LEAVING; then Assigning to the given broker, or
//   Free
//
// Any broker may assign a bundle that has no owner. If two do so at once, the first row counts.
#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"

enum { TIMEOUT_MS = 30000 };

static bool is_self(const struct broker_owners *owners, const char *id) {
    return id && strcmp(id, owners->registration.id) == 0;
}

static void unit_put(struct broker_owners *owners, const char *name, struct broker_unit unit) {
    broker_units_put(owners->table.units, name, &unit);
}

// ANSWERING

static void abandon_if_obsolete(struct owned *owned);

void unit_timeout(struct rt_timer *timer) {
    struct owned *owned = rt_container_of(timer, struct owned, timeout);
    if (owned->state == OWNED_LOOKING) return owned_fail_asks_and_close(owned, RT_ETIMEDOUT);
    owned_fail_asks(owned, RT_ETIMEDOUT);
    if (owned->state != OWNED_HELD) return;
    if (rt_list_is_empty(&owned->releases)) return abandon_if_obsolete(owned);
    // Writes the releasing row again: it was lost, or another row came first.
    const struct owned_release *first =
        rt_container_of(owned->releases.next, struct owned_release, link);
    unit_release(owned, first->release->to);
}

// Assigns a bundle without an owner to the least loaded broker. The requests wait for the row.
static void bundle_assign(struct owned *owned, const struct broker_unit *unit) {
    struct broker_owners *owners = owned->owners;
    int64_t version = unit ? unit->version : 0;
    if (!owned_is_wanted(owned))
        return owned_answer_asks_and_close(owned, BROKER_OWNER_NOBODY, NULL, false);
    if (owners->is_aside) return owned_redirect_asks(owned);
    if (owned->asked_version > version || !owners_groups_ensure(owners, owned->name)) return;
    const struct broker_peer *chosen =
        owned_is_assigned_here(owned) ? broker_peers_find(&owners->peers, owners->registration.id)
                                      : broker_peers_choose(&owners->peers, owned->name);
    if (!chosen) return owned_fail_no_allowed_broker(owned);
    owned->asked_version = version + 1;
    unit_put(owners, owned->name,
             (struct broker_unit){.state = BROKER_UNIT_ASSIGNING, .to = chosen->id});
}

// Called with the owner's liveness. If it is dead, the requests wait until the leader has assigned
// the bundle to another broker.
static void on_owner_liveness(struct broker_life_wait *wait, bool is_dead) {
    struct owned *owned = rt_container_of(wait, struct owned, life);
    owned->asks_life = false;
    if (owned->is_over && owned->is_evicting) return;  // ended by unit_on_topics_evicted
    if (owned->is_over) return owned_free_after_close(owned);
    owned->is_confirmed = !is_dead;
    if (!is_dead) unit_decide(owned);
}

// If a broker is about to get the bundle, clients are sent to it and wait there.
void unit_decide(struct owned *owned) {
    const struct broker_owners *owners = owned->owners;
    const struct broker_units *units = owners->table.units;
    const struct broker_unit *unit = broker_units_find(units, owned->name);
    const char *owner = broker_unit_owner(unit);
    if (owned->state == OWNED_HELD || rt_list_is_empty(&owned->waiting)) return;
    // Refers clients to another broker, because the table of a broker that is cut off may never
    // name the next owner.
    if (owners->is_aside && (!units->is_known || is_self(owners, owner)))
        return owned_redirect_asks(owned);
    if (!rt_timer_is_armed(&owned->timeout))
        rt_timer_after(&owned->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    if (!units->is_known || !broker_peers_can_choose(&owners->peers)) return;
    const struct broker_peer *peer = owner ? broker_peers_find(&owners->peers, owner) : NULL;
    if (peer && !is_self(owners, owner)) {
        if (owned->state == OWNED_LEAVING)
            owned_answer_asks(owned, BROKER_OWNER_OTHER, peer->record, false);
        else if (owned->asks_life)
            return;
        else if (!owned->is_confirmed)
            owned_check_liveness(owned, peer->session, on_owner_liveness);
        else
            owned_answer_asks_and_close(owned, BROKER_OWNER_OTHER, peer->record, false);
    } else if (owned->state == OWNED_LOOKING &&
               (!unit || unit->state == BROKER_UNIT_FREE || unit->state == BROKER_UNIT_INIT)) {
        bundle_assign(owned, unit);
    }
}

// GIVING UP

// Reports the bundle's new broker to the clients that wait for its address during a move.
static void new_owner_announce(const struct owned *owned, const char *to) {
    struct broker_owners *owners = owned->owners;
    const struct broker_peer *peer = to ? broker_peers_find(&owners->peers, to) : NULL;
    struct rt_arena arena = {0};
    struct broker_urls urls;
    bool is_known = peer && broker_urls_read_if_unambiguous(peer->record, &arena, &urls);
    if (owned->eviction.moves)
        owners->table.departed(owners, &owned->eviction, is_known ? &urls : NULL);
    rt_arena_fini(&arena);
}

static void release_complete(struct owned *owned, const char *to) {
    rt_log_info("broker", "has given up a bundle name=%s to=%s", owned->name, to ? to : "");
    struct broker_owners *owners = owned->owners;
    new_owner_announce(owned, to);
    owned_close_and_retry_asks(owned);
    owners->given_up(owners);
}

// Writes the row that follows Releasing, once the bundle's topics are closed.
static void row_write_after_release(struct broker_owners *owners, const char *name,
                                    const struct broker_unit *unit) {
    unit_put(owners, name,
             (struct broker_unit){.state = unit->to ? BROKER_UNIT_ASSIGNING : BROKER_UNIT_FREE,
                                  .to = unit->to,
                                  .from = unit->from});
}

// Returns whether the bundle no longer exists in its namespace: the broker that assigned it did not
// know that it was split.
static bool is_bundle_obsolete(const struct owned *owned) {
    const struct broker_eviction *own = &owned->eviction;
    const struct broker_bundle_ranges_space *space =
        broker_bundle_ranges_get_cached(&owned->owners->bounds, own->space);
    return space && space->bundles && !broker_bundles_have(space->bundles, &own->range) &&
           !unit_is_being_split(owned->owners, owned);
}

// Takes a bundle that is new, or that came back while it was being given up.
static void ownership_take(struct owned *owned) {
    if (owned->state == OWNED_LEAVING) new_owner_announce(owned, NULL);
    owned_complete_releases(owned);
    owned_mark_held(owned);
    if (owned->owners->is_leaving)
        unit_hand_over(owned);
    else if (is_bundle_obsolete(owned))
        unit_release(owned, NULL);
    else
        broker_bundle_ranges_follow(&owned->owners->bounds, owned->eviction.space);
}

void unit_on_topics_evicted(struct owned *owned) {
    struct broker_owners *owners = owned->owners;
    const struct broker_unit *unit = broker_units_find(owners->table.units, owned->name);
    if (owned->is_over && owned->asks_life) return;  // ended by on_owner_liveness
    if (owned->is_over) return owned_free_after_close(owned);
    if (unit && unit->state == BROKER_UNIT_RELEASING && is_self(owners, unit->from)) {
        if (is_bundle_obsolete(owned)) return broker_units_remove(owners->table.units, owned->name);
        return row_write_after_release(owners, owned->name, unit);
    }
    bool is_back = unit && unit->state == BROKER_UNIT_OWNED && is_self(owners, unit->to);
    if (is_back && owners_take_bundles(owners)) return ownership_take(owned);
    release_complete(owned, unit && !is_back ? unit->to : NULL);
}

void unit_release(struct owned *owned, const char *to) {
    struct broker_owners *owners = owned->owners;
    rt_timer_after(&owned->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    unit_put(owners, owned->name,
             (struct broker_unit){
                 .state = BROKER_UNIT_RELEASING, .to = to, .from = owners->registration.id});
}

void unit_hand_over(struct owned *owned) {
    struct broker_peers *peers = &owned->owners->peers;
    broker_load_bundle_unassign(broker_load_bundle_get(&peers->cluster, owned->name),
                                rt_loop_now(owned->owners->loop));
    const struct broker_peer *to = broker_peers_choose(peers, owned->name);
    unit_release(owned, to ? to->id : NULL);
}

static void eviction_start(struct owned *owned, bool moves) {
    owned->eviction.moves = moves;
    owned_start_eviction(owned);
}

// ROWS

bool unit_name_read(const char *name, struct rt_bytes *space, struct broker_range *range) {
    const char *slash = strrchr(name, '/');
    if (!slash || !broker_range_parse(slash + 1, range)) return false;
    *space = RT_BYTES(name, (size_t)(slash - name));
    return true;
}

static void on_row_owned(struct broker_owners *owners, const char *name, struct owned *owned,
                         const struct broker_unit *unit) {
    struct rt_bytes space;
    struct broker_range range;
    if (is_self(owners, unit->to)) {
        if (!owners_take_bundles(owners)) return;  // the leader gives it to another broker
        if (!owned && unit_name_read(name, &space, &range))
            owned = owned_new(owners, space, &range);
        if (owned && owned->state != OWNED_HELD && !owned->is_evicting) ownership_take(owned);
    } else if (owned && owned->state == OWNED_HELD) {
        rt_log_warn("broker", "another broker has taken a bundle name=%s", name);
        eviction_start(owned, true);
    } else if (owned && owned->state == OWNED_LEAVING && !owned->is_evicting) {
        release_complete(owned, unit->to);
    } else if (owned) {
        unit_decide(owned);
    }
}

static void on_row_releasing(struct broker_owners *owners, const char *name, struct owned *owned,
                             const struct broker_unit *unit) {
    if (!is_self(owners, unit->from)) {
        if (owned) unit_decide(owned);
    } else if (!owned || owned->state == OWNED_LOOKING) {
        row_write_after_release(owners, name, unit);  // a former process of this broker had it
    } else if (owned->state == OWNED_HELD) {
        eviction_start(owned, unit->to != NULL);
    }
}

static bool is_within(const struct owned *part, const struct owned *whole) {
    const struct broker_range *a = &part->eviction.range, *b = &whole->eviction.range;
    return part != whole && part->state == OWNED_HELD && whole->state == OWNED_HELD &&
           a->low >= b->low && a->high <= b->high &&
           rt_bytes_equal(part->eviction.space, whole->eviction.space);
}

// Returns whether this broker also has a larger bundle that contains this one.
static bool is_split_child(const struct owned *part) {
    for (const struct owned *whole = part->owners->items; whole; whole = whole->hh.next) {
        if (is_within(part, whole)) return true;
    }
    return false;
}

static bool has_all_children(const struct owned *whole) {
    uint64_t width = whole->eviction.range.high - whole->eviction.range.low;
    for (const struct owned *part = whole->owners->items; part; part = part->hh.next) {
        if (is_within(part, whole)) width -= part->eviction.range.high - part->eviction.range.low;
    }
    return width == 0;
}

// Called when a split ends with the Deleted row of the old bundle. Lookups wait until the new
// ranges are read; otherwise they would find the old bundle without an owner.
static void on_row_deleted(struct broker_owners *owners, const char *name, struct owned *owned,
                           const struct broker_unit *unit) {
    struct rt_bytes space;
    struct broker_range range;
    if (unit_name_read(name, &space, &range)) broker_bundle_ranges_expire(&owners->bounds, space);
    if (is_self(owners, unit->from)) broker_units_remove(owners->table.units, name);
    if (!owned || owned->is_evicting) return;
    if (owned->state == OWNED_HELD && !has_all_children(owned)) return eviction_start(owned, false);
    owned_close_and_retry_asks(owned);
}

// Called when the table says that the bundle has no broker.
static void on_row_free(struct owned *owned) {
    if (!owned || owned->is_evicting) return;
    if (owned->state == OWNED_HELD && is_split_child(owned))
        return owned_close_and_retry_asks(owned);
    if (owned->state == OWNED_HELD) return eviction_start(owned, false);
    if (owned->state == OWNED_LEAVING) return release_complete(owned, NULL);
    unit_decide(owned);
}

// Gives up a bundle that no longer exists. Its topics stay open if this broker owns the bundle that
// now contains them. The row may get lost, so unit_timeout checks again.
static void abandon_if_obsolete(struct owned *owned) {
    if (!is_bundle_obsolete(owned)) return;
    if (!is_split_child(owned)) return unit_release(owned, NULL);
    rt_timer_after(&owned->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    broker_units_remove(owned->owners->table.units, owned->name);
}

// Gives up the sub-ranges of `name` that are not bundles. Their rows can remain when a forced row
// ends a split: either their removals were lost, or the leader wrote the forced row.
static void obsolete_subranges_abandon(struct broker_owners *owners, const char *name) {
    struct rt_bytes space;
    struct broker_range whole;
    if (!unit_name_read(name, &space, &whole)) return;
    for (struct owned *part = owners->items; part; part = part->hh.next) {
        const struct broker_eviction *own = &part->eviction;
        if (part->state != OWNED_HELD || own->range.low < whole.low ||
            own->range.high > whole.high || !rt_bytes_equal(own->space, space) ||
            strcmp(part->name, name) == 0)
            continue;
        abandon_if_obsolete(part);
    }
}

// Makes the load manager count a bundle at its new broker, before that broker reports it.
static void bundle_load_reassign(struct broker_owners *owners, const char *name,
                                 const struct broker_unit *unit) {
    struct broker_load_cluster *cluster = &owners->peers.cluster;
    if (!broker_unit_owner(unit))
        return broker_load_bundle_unassign(broker_load_bundle_get(cluster, name),
                                           rt_loop_now(owners->loop));
    struct broker_load_member *member = broker_load_member_find(cluster, broker_unit_owner(unit));
    if (!member) return;
    broker_load_bundle_promise(broker_load_bundle_get(cluster, name), member,
                               rt_loop_now(owners->loop));
}

static void row_apply(struct broker_owners *owners, const char *name, struct owned *owned,
                      const struct broker_unit *unit) {
    switch ((int)(unit ? unit->state : BROKER_UNIT_INIT)) {
    case BROKER_UNIT_OWNED: return on_row_owned(owners, name, owned, unit);
    case BROKER_UNIT_ASSIGNING:
        if (is_self(owners, unit->to) && owners_take_bundles(owners))
            unit_put(owners, name,
                     (struct broker_unit){
                         .state = BROKER_UNIT_OWNED, .to = unit->to, .from = unit->from});
        if (owned) unit_decide(owned);
        return;
    case BROKER_UNIT_RELEASING: return on_row_releasing(owners, name, owned, unit);
    case BROKER_UNIT_SPLITTING: return;  // unit_split_changed
    case BROKER_UNIT_DELETED: return on_row_deleted(owners, name, owned, unit);
    default: return on_row_free(owned);
    }
}

void unit_changed(struct broker_owners *owners, const char *name, const struct broker_unit *unit) {
    struct owned *owned = NULL;
    HASH_FIND_STR(owners->items, name, owned);
    bundle_load_reassign(owners, name, unit);
    if (owned) owned->is_confirmed = false;
    row_apply(owners, name, owned, unit);
    unit_split_changed(owners, name, unit);
    if (unit && unit->is_forced) obsolete_subranges_abandon(owners, name);
}

// Releases the bundles whose rows still name this broker, instead of loading their topics, since
// the rows may be outdated. The Releasing row is ignored if the leader has written a newer row.
void unit_rejoin(struct broker_owners *owners) {
    for (const struct broker_unit_row *row = owners->table.units->rows; row; row = row->hh.next) {
        const struct broker_unit *unit = &row->unit;
        if (!is_self(owners, unit->to)) continue;
        if (unit->state == BROKER_UNIT_ASSIGNING) row_apply(owners, row->name, NULL, unit);
        if (unit->state == BROKER_UNIT_OWNED)
            unit_put(owners, row->name,
                     (struct broker_unit){.state = BROKER_UNIT_RELEASING, .from = unit->to});
    }
}

// Called when the namespace's bundles no longer include this one. Releases it, assuming that a
// broker other than its owner has split it. But during a split that involves it, it is only briefly
// missing and is kept.
void unit_ranges_changed(struct owned *owned, bool has_bundles) {
    if (owned->state == OWNED_LOOKING) return owned_close_and_retry_asks(owned);
    if (owned->state != OWNED_HELD) return;
    if (!has_bundles || !unit_is_being_split(owned->owners, owned)) unit_release(owned, NULL);
}
