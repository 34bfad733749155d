// The identity of a client, which a front (broker/listeners/pulsar/front) forwards to the servers
// of the broker's other loops. It is the first frame on each in-process stream from the front to a
// server. The server that authenticates the client sends one back before CONNECTED. With that one,
// the other servers accept the client without authentication. Another one follows each refresh of
// the credentials, and replaces the lists of roles. These frames are never sent over the
// network.
//
// Format (big-endian):
//   4 bytes: size of everything after this field
//   4 bytes: 0xFFFFFFFF; no command is that long, so the front forwards no such frame of a client
//   1 byte each: is_authenticated, has_role, has_proxy, has_role_list, has_proxy_list,
//   takes_entry_metadata, expects_sources
//   4 bytes: protocol version
//   peer, network, certificate, client, role, proxy, role_list, proxy_list: 4 bytes of length
//   each, then the text
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_FORWARDED_CLIENT_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_FORWARDED_CLIENT_H

#include "runtime/bytes.h"

struct broker_forwarded_client {
    struct rt_bytes peer;         // "host:port", for people
    struct rt_bytes network;      // the advertised listener of its port; empty: none
    struct rt_bytes certificate;  // common name of the verified certificate; empty: none
    bool is_authenticated;        // authenticated by another server; the members below are valid
    int32_t version;
    struct rt_bytes client, role, proxy, role_list, proxy_list;
    bool has_role, has_proxy, has_role_list, has_proxy_list, takes_entry_metadata, expects_sources;
};

// Whether a packet is a forwarded client. `packet` begins after the size field.
bool broker_forwarded_client_matches(struct rt_bytes packet);
rt_err broker_forwarded_client_decode(struct rt_bytes packet,
                                      struct broker_forwarded_client *forwarded_client);
void broker_forwarded_client_encode(const struct broker_forwarded_client *forwarded_client,
                                    struct rt_buf *frame);

// A server also tells the gateway which account the client has (broker/service/identity.h): the
// size, 0xFFFFFFFE, and the name. Only a server sends it.
void broker_forwarded_account_encode(struct rt_bytes name, struct rt_buf *frame);
// Returns false if the packet is something else. `name` borrows from it.
bool broker_forwarded_account_decode(struct rt_bytes packet, struct rt_bytes *name);

#endif
