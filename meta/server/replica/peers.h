// Connections between the members. Each member opens a connection to every other member and sends
// only on that one. On an accepted connection it receives, and sends only answers. Private
// to the replica.
//
// If only one side has lost a connection (a lost reset, a firewall that dropped its state),
// messages would disappear unnoticed. So a ping is sent every second, and after five without an
// answer the connection is closed. An unreachable peer is tried again after 50 ms, then at growing
// intervals of up to a second. A connection whose send queue exceeds its limit is closed; Raft
// repeats lost messages.
#ifndef GEMINGA_META_SERVER_REPLICA_PEERS_H
#define GEMINGA_META_SERVER_REPLICA_PEERS_H

#include "meta/server/replica/peer_wire.h"
#include "runtime/stream.h"

struct meta_peers;

struct meta_peers_events {
    // A frame from the peer `from`, which has identified itself by a hello. The frame is borrowed
    // and includes the type byte. An error closes the connection.
    rt_err (*received)(struct meta_peers_events *events, uint64_t from, struct rt_bytes frame);
    // A hello on either side of a connection. False: the peer is not part of this cluster; the
    // connection is closed.
    bool (*greeted)(struct meta_peers_events *events, const struct meta_peer_hello *hello);
    void (*hello)(struct meta_peers_events *events, struct meta_peer_hello *hello);  // fill in ours
    void (*connected)(struct meta_peers_events *events, uint64_t peer);  // can send to it
    void (*lost)(struct meta_peers_events *events, uint64_t peer);
    bool (*is_member)(struct meta_peers_events *events, uint64_t peer);
    // Whether the certificate of an accepted connection may be that of this peer.
    bool (*is_certified)(struct meta_peers_events *events, uint64_t peer,
                         const struct rt_conn *conn);
};

struct meta_peers_options {
    uint64_t self;
    const char *listen;  // NULL: accepts no connections
    const struct rt_tls *tls;
    bool accepts_plain,
        dials_plain;  // in spite of `tls`; `listen` is a plain address with the first
    struct meta_peers_events *events;
};

rt_err meta_peers_open_now(struct rt_loop *loop, const struct meta_peers_options *options,
                           struct meta_peers **peers, struct rt_why *why);
// Adds a peer to connect to, or changes its address. A peer that is not a member is forgotten when
// its connection ends. Returns false if there are too many non-members.
bool meta_peers_update(struct meta_peers *peers, uint64_t id, const char *member_address);
bool meta_peers_is_connected(const struct meta_peers *peers, uint64_t id);
enum meta_peer_puts { META_PEER_PUTS_UNKNOWN, META_PEER_PUTS_TAKEN, META_PEER_PUTS_TOO_OLD };
// Whether the peer applies putNodes. Known soon after it is connected.
enum meta_peer_puts meta_peers_puts(const struct meta_peers *peers, uint64_t id);
unsigned meta_peers_connected(const struct meta_peers *peers);
// Returns false if the frame was dropped: not connected, or too much queued.
bool meta_peers_send(struct meta_peers *peers, uint64_t to, struct rt_bytes frame);
bool meta_peers_facts(const struct meta_peers *peers, uint64_t id, struct meta_peer_facts *facts);
void meta_peers_facts_reset(struct meta_peers *peers, uint64_t id);
uint16_t meta_peers_port(const struct meta_peers *peers);  // 0: none
void meta_peers_close(struct meta_peers *peers, struct rt_task *closed);

#endif
