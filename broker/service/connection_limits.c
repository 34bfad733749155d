#include "broker/service/connection_limits.h"

#include <string.h>

#include "runtime/hash.h"

struct connection_address {
    UT_hash_handle hh;
    int64_t count;
    char text[];
};

bool broker_connections_are_limited(const struct broker_connection_limits *limits) {
    return limits->max > 0 || limits->per_ip_max > 0;
}

// Returns the size of the address without the port.
static size_t address_size(const char *peer) {
    const char *colon = strrchr(peer, ':');
    return colon ? (size_t)(colon - peer) : strlen(peer);
}

static struct connection_address *address_find(const struct broker_connection_limits *limits,
                                               const char *peer) {
    struct connection_address *address = NULL;
    HASH_FIND(hh, limits->addresses, peer, address_size(peer), address);
    return address;
}

const char *broker_connection_enter(struct broker_connection_limits *limits, const char *peer) {
    size_t size = address_size(peer);
    struct connection_address *address = address_find(limits, peer);
    if (!broker_connections_are_limited(limits)) return NULL;
    if (limits->max > 0 && limits->count >= limits->max)
        return "Reached the maximum number of connections";
    if (limits->per_ip_max > 0 && address && address->count >= limits->per_ip_max)
        return "Reached the maximum number of connections on address";
    if (!address) {
        address = rt_alloc_zero(1, sizeof(*address) + size + 1);
        memcpy(address->text, peer, size);
        HASH_ADD_KEYPTR(hh, limits->addresses, address->text, size, address);
    }
    limits->count++;
    address->count++;
    return NULL;
}

void broker_connection_leave(struct broker_connection_limits *limits, const char *peer) {
    struct connection_address *address = address_find(limits, peer);
    if (!address) return;  // nothing is limited
    limits->count--;
    if (--address->count) return;
    HASH_DEL(limits->addresses, address);
    rt_free(address);
}

const char *broker_connection_end_reason(rt_err why) {
    switch ((int)why) {
    case RT_ETIMEDOUT: return "the client has stopped reading, or stopped within a command";
    case RT_EBUSY: return "the client has left too much output unread";
    case RT_ETOOBIG: return "the client has sent more than a command may have";
    default: return NULL;
    }
}
