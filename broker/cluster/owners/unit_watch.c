// With an ownership table, the leader steps in for brokers that fail to act: it gives bundles of
// dead brokers to others, ends changes that got stuck, and removes obsolete rows. Such rows are
// forced: brokers accept them whatever the row before was.
#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"

// STRIKES: how often a broker must be found missing to count as dead, since a live one registers
// again soon after its session ends. STRIKE_INTERVAL_MS: the time between two such checks.
// TRUST_MS: the wait after an outage of the metadata service, in which other brokers may have lost
// their sessions too.
enum {
    TICK_MS = 300,
    STRIKE_INTERVAL_MS = 100,
    STRIKES = 3,
    STUCK_MS = 30000,
    KEPT_MS = 3600000,
    TRUST_MS = 10000
};

static bool is_broker_missing(const struct broker_owners *owners, const char *id) {
    return id && !broker_peers_find(&owners->peers, id);
}

// Returns the dead broker that has to act for the bundle; NULL: none.
static const char *missing_broker_of(const struct broker_owners *owners,
                                     const struct broker_unit *unit) {
    if (unit->state == BROKER_UNIT_OWNED)
        return is_broker_missing(owners, unit->to) ? unit->to : NULL;
    if (!broker_unit_is_moving(unit)) return NULL;
    if (is_broker_missing(owners, unit->from)) return unit->from;
    return is_broker_missing(owners, unit->to) ? unit->to : NULL;
}

static bool is_same(const char *a, const char *b) {
    return a && b && strcmp(a, b) == 0;
}

// Writes a forced row for the bundle. It names the former owner as the source, which closes the
// topics if it is still alive.
static void row_force_reassign(struct broker_owners *owners, const struct broker_unit_row *row) {
    const struct broker_unit *unit = &row->unit;
    struct broker_load_bundle *bundle = broker_load_bundle_get(&owners->peers.cluster, row->name);
    const char *former = unit->state == BROKER_UNIT_OWNED ? unit->to : unit->from;
    broker_load_bundle_unassign(bundle, rt_loop_now(owners->loop));
    const struct broker_peer *chosen = broker_peers_choose(&owners->peers, row->name);
    struct broker_unit next = {.is_forced = true, .from = former};
    if (!chosen) {
        next.state = BROKER_UNIT_FREE;
    } else if (unit->state == BROKER_UNIT_SPLITTING) {
        next.state = BROKER_UNIT_SPLITTING;
        next.to = unit->to;
        next.from = chosen->id;
        next.parts = unit->parts;
    } else {
        next.state = BROKER_UNIT_OWNED;
        next.to = chosen->id;
        if (is_same(chosen->id, former)) next.from = NULL;
    }
    rt_log_info("broker", "load manager: gives a bundle to another broker name=%s from=%s to=%s",
                row->name, former ? former : "", chosen ? chosen->id : "");
    broker_units_put(owners->table.units, row->name, &next);
}

static void row_check(struct broker_owners *owners, struct broker_unit_row *row, int64_t now_ms) {
    const struct broker_unit *unit = &row->unit;
    int64_t age_ms = now_ms - unit->at_ms;
    bool is_over = unit->state == BROKER_UNIT_FREE || unit->state == BROKER_UNIT_DELETED;
    if (is_over && age_ms > KEPT_MS) return broker_units_remove(owners->table.units, row->name);
    bool is_stuck = broker_unit_is_moving(unit) && age_ms > STUCK_MS;
    row->strikes = is_stuck || missing_broker_of(owners, unit) ? row->strikes + 1 : 0;
    if (row->strikes % (STRIKES + 1) == STRIKES && owners_groups_ensure(owners, row->name))
        row_force_reassign(owners, row);
}

static bool may_act(struct broker_owners *owners) {
    const struct broker_peers *peers = &owners->peers;
    uint64_t since_ns = 0, now_ns = rt_loop_now(owners->loop);
    if (!meta_records_are_reachable(peers->access->records, &since_ns))
        owners->trusted_ns = now_ns + TRUST_MS * RT_NS_PER_MS;
    return now_ns >= owners->trusted_ns && owners->table.units->is_known &&
           broker_peers_can_choose(peers) && broker_peers_is_self_leader(peers);
}

void unit_watch_fire(struct rt_timer *timer) {
    struct broker_owners *owners = rt_container_of(timer, struct broker_owners, watch);
    const struct rt_machine *machine = rt_loop_machine(owners->loop);
    int64_t now_ms = (int64_t)(rt_machine_wall_ns(machine) / RT_NS_PER_MS);
    struct broker_unit_row *row, *next;
    bool is_counting = false;
    if (may_act(owners)) {
        for (const struct broker_peer *peer = owners->peers.items; peer; peer = peer->hh.next)
            broker_liveness_check(&owners->peers.liveness, peer->session);
        HASH_ITER (hh, owners->table.units->rows, row, next) row_check(owners, row, now_ms);
        for (row = owners->table.units->rows; row; row = row->hh.next)
            is_counting |= row->strikes > 0 && row->strikes < STRIKES;
    }
    rt_timer_after(timer, (is_counting ? STRIKE_INTERVAL_MS : TICK_MS) * RT_NS_PER_MS);
}
