// The header of HAProxy's PROXY protocol, by which a load balancer names the client of a
// connection: docs/protocols/proxy-protocol.md. This file only decodes and encodes bytes.
#ifndef GEMINGA_RUNTIME_PROXY_HEADER_H
#define GEMINGA_RUNTIME_PROXY_HEADER_H

#include "runtime/ip.h"

// The longest header of version 1. No header needs more bytes to be decoded.
enum { RT_PROXY_HEADER_NEEDED_MAX = 107 };

struct rt_proxy_header {
    unsigned version;  // 1 or 2
    // False for health checks and for clients without an IP address.
    bool has_addresses;
    struct rt_endpoint source, destination;
};

enum rt_proxy_header_result {
    RT_PROXY_HEADER_INCOMPLETE,  // more bytes are needed to decide
    RT_PROXY_HEADER_ABSENT,      // the bytes belong to another protocol
    RT_PROXY_HEADER_INVALID,
    RT_PROXY_HEADER_FOUND
};

// Decodes the first bytes of a connection. With RT_PROXY_HEADER_FOUND, *size is the size of the
// whole header. It may exceed have.size, since the extensions of version 2 are not read.
enum rt_proxy_header_result rt_proxy_header_decode(struct rt_bytes have,
                                                   struct rt_proxy_header *header, size_t *size);
// Source and destination have to be of one family.
void rt_proxy_header_encode(const struct rt_proxy_header *header, struct rt_writer *w);
// Writes a header of version 1 for a tunnel. Both texts have the form "host:port". A destination
// that is no address of the peer's family is written as the unspecified address.
void rt_proxy_header_for_peer(const char *peer, const char *destination, struct rt_writer *w);

// Whether a sender may name its client, given the value of geminga.trustedProxyNetworks.
// `peer` has the form of rt_conn_peer.
bool rt_proxy_is_trusted(const char *networks, const char *peer);

#endif
