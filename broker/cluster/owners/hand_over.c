// A broker without the MQTT listener cannot run MQTT's shards in pulsar/system. It may have got
// their bundle while no broker had that listener. It gives the bundle up once the leader would
// choose a broker that has it.
#include "broker/cluster/owners/owners_internal.h"

bool owners_may_hand_over(const struct broker_owners *owners) {
    bool has_other = false;
    for (const struct broker_peer *peer = owners->peers.items; peer; peer = peer->hh.next) {
        if (!broker_peer_runs_own_logs(peer)) continue;
        if (broker_peer_is_self(peer)) return false;
        has_other = true;
    }
    return has_other && !owners->is_stopping;
}

bool owned_has_better_broker(const struct owned *owned) {
    struct broker_peers *peers = &owned->owners->peers;
    const struct broker_peer *self = broker_peers_find(peers, peers->registration->id);
    if (!rt_bytes_equal(owned->eviction.space, RT_BYTES_LITERAL(BROKER_LEADER_SPACE))) return false;
    if (!self || broker_peer_runs_own_logs(self) || !broker_peers_can_choose(peers)) return false;
    // Keeps the bundle if the leader is Apache's broker, which might give it back again and again.
    if (!broker_peer_takes_bundles(broker_peers_leader(peers))) return false;
    struct broker_load_bundle *bundle = broker_load_bundle_get(&peers->cluster, owned->name);
    const struct broker_load_member *member =
        broker_load_place(&peers->cluster, peers->settings, &peers->rules, bundle);
    return member && broker_load_suits(&peers->rules, bundle, member);
}
