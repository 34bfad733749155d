#include "bookie/client/zones.h"

#include <string.h>

#include "bookie/client/bookies_internal.h"
#include "bookie/client/ledger.h"

static struct rt_bytes zone_name(struct ledger_topology *topology, struct rt_bytes server) {
    struct rt_bytes location = topology->location(topology, server);
    if (location.size && location.data[0] == '/') location = rt_bytes_skip(location, 1);
    const uint8_t *end = location.size ? memchr(location.data, '/', location.size) : NULL;
    return end ? RT_BYTES(location.data, (size_t)(end - location.data)) : location;
}

// Returns the peer's zone. It is cached, because looking up a location walks the whole record,
// which is too slow for each request.
enum bookies_zone bookies_peer_zone(struct bookies_peer *peer) {
    const struct bookies *bookies = peer->bookies;
    uint64_t now = rt_loop_now(bookies->loop);
    if (!bookies->topology || now < peer->zone_until_ns) return peer->zone;
    struct rt_bytes own = zone_name(bookies->topology, rt_bytes_of(bookies->host));
    struct rt_bytes name = zone_name(bookies->topology, RT_BYTES(peer->id, peer->id_size));
    peer->zone = rt_bytes_equal(name, own) ? BOOKIES_ZONE_OWN : BOOKIES_ZONE_OTHER;
    if (!own.size || !name.size) peer->zone = BOOKIES_ZONE_UNKNOWN;
    peer->zone_until_ns = now + RT_NS_PER_S;
    return peer->zone;
}

void bookies_set_topology(struct bookies *bookies, struct ledger_topology *topology,
                          const char *host) {
    bookies->topology = topology;
    bookies->host = host;
}

void bookies_traffic_add(const struct bookies *bookies, struct bookies_traffic *sum) {
    for (unsigned zone = 0; zone < BOOKIES_ZONES; zone++) {
        sum->sent[zone] += bookies->traffic.sent[zone];
        sum->received[zone] += bookies->traffic.received[zone];
    }
}
