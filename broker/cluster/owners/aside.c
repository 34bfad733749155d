#include "broker/cluster/owners/aside.h"

#include <assert.h>

#include "broker/cluster/owners/owners_internal.h"

bool broker_owners_have_stepped_aside(const struct broker_owners *owners) {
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
        if (owned->state == OWNED_HELD) owned_start_eviction(owned);
    }
}

void broker_owners_rejoin(struct broker_owners *owners) {
    struct rt_buf record = {0};
    assert(!owners->is_stopping && owners->is_aside);
    owners->is_aside = false;
    owners_registration_print(owners, &record);
    broker_claim_make(&owners->peers.seat, rt_buf_bytes(&record));
    rt_buf_fini(&record);
    broker_adoption_schedule(&owners->adoption);  // all brokers may have been aside
    if (owners->ways) owners->ways->rejoin(owners);
}
