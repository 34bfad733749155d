#include "broker/service/reach/peer_probes.h"

#include <string.h>

#include "broker/topic/topic.h"

enum {
    KEPT_TICKS = 1200,   // without a report; a broker that restarts still counts as reached before
    FORGET_TICKS = 300,  // of silence of a broker that is aside, and does not miss this one
    RETRY_TICKS = 64     // the longest time between probes of a broker that was never reached
};

struct reach_peer *reach_peer_get(struct reach_peers *peers, struct rt_bytes id) {
    struct reach_peer *peer = NULL;
    HASH_FIND(hh, peers->items, id.data, id.size, peer);
    if (peer) return peer;
    peer = rt_alloc_zero(1, sizeof(*peer) + id.size + 1);
    memcpy(peer->id, id.data, id.size);
    HASH_ADD_KEYPTR(hh, peers->items, peer->id, id.size, peer);
    return peer;
}

static void peer_free(struct reach_peers *peers, struct reach_peer *peer) {
    broker_remote_call_abandon(&peer->call);
    HASH_DEL(peers->items, peer);
    json_decref(peer->record);
    rt_free(peer);
}

bool reach_peer_is_unreachable(const struct reach_peer *peer) {
    return peer->record && peer->was_reached && reach_probe_is_silent(&peer->probe);
}

bool reach_peer_is_reporting(const struct reach_peer *peer) {
    return peer->record && peer->record_ticks <= REACH_SILENT_TICKS;
}

// A refusal, for example of expired credentials, shows that the link works.
static void on_probe_reply(struct broker_remote_call *call, const struct broker_refusal *refusal,
                           struct rt_bytes answer) {
    struct reach_peer *peer = rt_container_of(call, struct reach_peer, call);
    reach_probe_end(&peer->probe, peer->was_reached ? !call->is_unanswered : !refusal);
    peer->was_reached |= !refusal;
    peer->refuses = refusal && call->is_denied;
    peer->is_sound = !refusal && answer.size && answer.data[0] == 1;
}

// A peer that has never replied is probed less often: it may be refusing the probes' credentials,
// which both brokers log.
static bool is_probe_due(const struct reach_peer *peer) {
    unsigned ticks = peer->probe.ticks;
    return peer->was_reached || ticks % RETRY_TICKS == 0 || (ticks & (ticks - 1)) == 0;
}

static void peer_probe(struct broker_service *service, struct reach_peer *peer) {
    const char *name = json_string_value(json_object_get(peer->record, "name"));
    if (!reach_probe_tick(&peer->probe)) return;
    if (!name || !is_probe_due(peer)) return reach_probe_end(&peer->probe, false);
    peer->call = (struct broker_remote_call){
        .handler = REACH_HANDLER, .broker = rt_bytes_of(name), .done = on_probe_reply};
    broker_remote_call_start(service, &peer->call);
}

// Returns whether a peer that has stepped aside might be unreachable for just that reason. Its
// address may lead through a load balancer or a DNS name that drops unready brokers.
static bool may_stay_unreachable_if_aside(const struct reach_peers *peers,
                                          const struct reach_peer *peer) {
    return peer->probe.ticks >= FORGET_TICKS &&
           json_is_true(json_object_get(peer->record, "steppedAside")) &&
           !json_is_true(json_object_get(peer->record, "lacksBookies")) &&
           !rt_json_has_text(json_object_get(peer->record, "unreachable"),
                             broker_owners_id(peers->service->topics->owners));
}

void reach_peers_tick(struct reach_peers *peers) {
    struct reach_peer *peer, *next;
    HASH_ITER (hh, peers->items, peer, next) {
        if (peer->record_ticks < KEPT_TICKS) peer->record_ticks++;
        if (may_stay_unreachable_if_aside(peers, peer)) peer->was_reached = false;
        if (peer->record)
            peer_probe(peers->service, peer);
        else if (peer->record_ticks < KEPT_TICKS)
            peer->probe.ticks = 0;
        else
            peer_free(peers, peer);
    }
}

json_t *reach_peers_unreachable(const struct reach_peers *peers) {
    json_t *ids = json_array();
    for (const struct reach_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (reach_peer_is_unreachable(peer)) json_array_append_new(ids, json_string(peer->id));
    }
    return ids;
}

void reach_peers_fini(struct reach_peers *peers) {
    while (peers->items) peer_free(peers, peers->items);
}
