// The broker as a whole with Pulsar's extensible load manager: the topics that the leader serves,
// and how a broker leaves the cluster. unit_bundle.c has the single bundles.

#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"

enum { LEAVING_MS = 30000 };

// TOPICS OF THE LEADER. They carry the ownership table, so they cannot depend on it.

static bool is_leader(const struct broker_owners *owners) {
    return !owners->is_aside && owners->peers.is_known &&
           broker_peers_is_self_leader(&owners->peers);
}

// Replies with the leader's address. Without a leader the request waits, and on_peers_changed
// retries it.
static void ask_answer_with_leader(struct broker_ask *ask) {
    struct broker_owners *owners = ask->owners;
    const struct broker_peer *leader = broker_peers_leader(&owners->peers);
    if (!owners->peers.is_known || !leader) return;
    if (owners->is_aside && broker_peer_is_self(leader)) return owners_ask_redirect(ask);
    ask->owner = is_leader(owners) ? BROKER_OWNER_SELF : BROKER_OWNER_OTHER;
    owners_ask_end_with_urls(ask, leader->record);
}

struct closing {
    struct broker_eviction eviction;
    struct broker_owners *owners;
};

static void on_topics_closed(struct broker_eviction *eviction) {
    struct closing *closing = rt_container_of(eviction, struct closing, eviction);
    struct broker_owners *owners = closing->owners;
    rt_free(closing);
    owners_child_closed(owners);
}

// Closes the leader's topics, because another broker leads and serves them now.
static void topics_close(struct broker_owners *owners) {
    for (unsigned i = 0; i < BROKER_LEADER_TOPICS; i++) {
        struct closing *closing = RT_NEW(struct closing);
        uint32_t hash = broker_bundle_hash(rt_bytes_of(broker_leader_topics[i]));
        closing->owners = owners;
        closing->eviction =
            (struct broker_eviction){.space = RT_BYTES_LITERAL(BROKER_LEADER_SPACE),
                                     .range = {hash, hash == UINT32_MAX ? hash : hash + 1},
                                     .done = on_topics_closed};
        owners->closing++;
        owners->options.evict(owners, &closing->eviction);
    }
}

static void on_peers_changed(struct broker_owners *owners) {
    bool leads = is_leader(owners);
    if (owners->serves_channel && !leads && !owners->closed) topics_close(owners);
    owners->serves_channel = leads;
    if (!leads || owners->closed)
        rt_timer_cancel(&owners->watch);
    else if (!rt_timer_is_armed(&owners->watch))
        unit_watch_fire(&owners->watch);
    rt_list_each_safe (node, &owners->open) {
        struct broker_ask *ask = rt_container_of(node, struct broker_ask, open);
        if (ask->is_of_leader) ask_answer_with_leader(ask);
    }
}

// LOAD. Reports do not say which bundles a broker has: the table does.

void broker_owners_apply_report(struct broker_owners *owners, const char *id, json_t *report) {
    json_t *names = json_array();
    const struct broker_unit_row *row = owners->table.units->rows;
    if (!broker_load_member_find(&owners->peers.cluster, id)) return json_decref(names);
    for (; row; row = row->hh.next) {
        const char *owner = broker_unit_owner(&row->unit);
        if (owner && strcmp(owner, id) == 0) json_array_append_new(names, json_string(row->name));
    }
    json_object_set_new(report, "bundles", names);
    broker_load_cluster_apply_report(&owners->peers.cluster, id, report, rt_loop_now(owners->loop));
}

// LEAVING

static bool has_bundles(const struct broker_owners *owners) {
    for (const struct owned *owned = owners->items; owned; owned = owned->hh.next) {
        if (owned->state == OWNED_HELD || owned->state == OWNED_LEAVING) return true;
    }
    return false;
}

static void leave_complete(struct broker_owners *owners) {
    struct rt_task *task = owners->left;
    owners->left = NULL;
    rt_timer_cancel(&owners->leaving);
    if (task) rt_defer(owners->loop, task);
}

static void on_leave_timeout(struct rt_timer *timer) {
    struct broker_owners *owners = rt_container_of(timer, struct broker_owners, leaving);
    rt_log_warn("broker", "the broker stops before all its bundles have moved to others");
    leave_complete(owners);
}

static void leave_complete_if_no_bundles(struct broker_owners *owners) {
    if (owners->left && !has_bundles(owners)) leave_complete(owners);
}

static void on_row_changed(struct broker_units_owner *owner, const char *name,
                           const struct broker_unit *unit) {
    unit_changed(rt_container_of(owner, struct broker_owners, units_owner), name, unit);
}

static void on_table_loaded(struct broker_units_owner *owner) {
    const struct broker_owners *owners = rt_container_of(owner, struct broker_owners, units_owner);
    struct owned *owned, *next;
    HASH_ITER (hh, owners->items, owned, next) owned_decide_owner(owned);
}

void broker_owners_use_table(struct broker_owners *owners,
                             const struct broker_owners_table *table) {
    static const struct owned_ways ways = {.decide = unit_decide,
                                           .evicted = unit_on_topics_evicted,
                                           .release = unit_release,
                                           .timeout = unit_timeout,
                                           .rebound = unit_ranges_changed,
                                           .lead = is_leader,
                                           .ask_leader = ask_answer_with_leader,
                                           .peers_changed = on_peers_changed,
                                           .rejoin = unit_rejoin,
                                           .stop = unit_splits_stop};
    owners->ways = &ways;
    owners->table = *table;
    owners->given_up = leave_complete_if_no_bundles;
    rt_list_init(&owners->splits);
    rt_timer_init(&owners->watch, owners->loop, unit_watch_fire, "broker.unit_watch");
    owners->units_owner = (struct broker_units_owner){on_row_changed, on_table_loaded};
    owners->table.units->owner = &owners->units_owner;
    owners->peers.is_extensible = true;
    owners->bounds.tells_first = true;  // the table may name this broker before
    rt_timer_init(&owners->leaving, owners->loop, on_leave_timeout, "broker.leaving");
}

void broker_owners_leave(struct broker_owners *owners, struct rt_task *left) {
    struct owned *owned, *next;
    bool has_others = HASH_COUNT(owners->peers.cluster.members) > 1;
    if (!owners->ways || !owners->table.units->is_known || !has_others || !has_bundles(owners))
        return rt_defer(owners->loop, left);
    owners->left = left;
    owners->is_leaving = owners->peers.avoids_self = true;
    rt_timer_after(&owners->leaving, LEAVING_MS * RT_NS_PER_MS);
    HASH_ITER (hh, owners->items, owned, next) {
        if (owned->state == OWNED_HELD) unit_hand_over(owned);
    }
}

bool broker_owners_can_transfer(const struct broker_owners *owners) {
    return owners->ways != NULL;
}
