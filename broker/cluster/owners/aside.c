#include "broker/cluster/owners/aside.h"

#include <assert.h>

#include "broker/cluster/owners/owners_internal.h"

// QUESTIONS that this broker cannot answer

static bool is_other(const struct broker_peers *peers, const struct broker_peer *peer) {
    return broker_peers_find(peers, peer->id) && !broker_peer_is_self(peer);
}

// The brokers take turns, since one of them may have died unnoticed. NULL: there is none.
static const struct broker_peer *next_other(struct broker_owners *owners) {
    const struct broker_peers *peers = &owners->peers;
    const struct broker_peer *peer = peers->items;
    unsigned count = 0;
    for (; peer; peer = peer->hh.next) count += is_other(peers, peer);
    unsigned skipped = count ? owners->referrals++ % count : 0;
    for (peer = peers->items; peer; peer = peer->hh.next) {
        if (is_other(peers, peer) && skipped-- == 0) break;
    }
    return peer;
}

void owners_ask_refer(struct broker_ask *ask) {
    const struct broker_peer *peer = next_other(ask->owners);
    if (!peer || ask->only_looks || ask->only_finds_bundle)
        return owners_ask_end(ask, RT_ECANCELED);
    ask->owner = BROKER_OWNER_CHOSEN;
    ask->is_assigned = false;
    owners_ask_locate(ask, peer->record);
}

void owned_refer(struct owned *owned) {
    while (!rt_list_is_empty(&owned->waiting))
        owners_ask_refer(
            rt_container_of(rt_list_pop_front(&owned->waiting), struct broker_ask, link));
    if (owned->state == OWNED_LOOKING) owned_over(owned);
}

// LEAVING AND RETURNING

bool broker_owners_are_aside(const struct broker_owners *owners) {
    return owners->is_aside;
}

void broker_owners_step_aside(struct broker_owners *owners) {
    struct owned *owned, *next;
    assert(owners->is_started && !owners->is_stopping && !owners->is_aside);
    owners->is_aside = true;
    broker_peers_leave(&owners->peers);
    owners_asks_cancel(owners);
    if (owners->ways) owners->ways->peers_changed(owners);
    HASH_ITER (hh, owners->items, owned, next) {
        if (owned->state == OWNED_CLAIMING) owned->is_unwanted = true;
        if (owned->state == OWNED_HELD) owned_leave(owned);
    }
}

void broker_owners_rejoin(struct broker_owners *owners) {
    struct rt_buf record = {0};
    assert(!owners->is_stopping && owners->is_aside);
    owners->is_aside = false;
    owners_registration_print(owners, &record);
    broker_claim_make(&owners->peers.seat, rt_buf_bytes(&record));
    rt_buf_fini(&record);
    if (owners->ways) owners->ways->rejoin(owners);
}
