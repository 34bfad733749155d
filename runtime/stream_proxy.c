// Reads the optional PROXY header at the start of an accepted connection, and makes the client that
// it names the connection's peer.
//
// With TLS there are two connections, and each reads one header. Load balancers send theirs before
// the handshake, to the lower connection; Pulsar's proxy sends its own within TLS. The sender of
// the second header is the client that the first one names. So a client behind a load balancer
// cannot name another address unless its own is trusted.
#include <assert.h>

#include "runtime/proxy_header.h"
#include "runtime/stream_private.h"

static_assert(sizeof(((struct rt_conn *)NULL)->peer) >= RT_ENDPOINT_TEXT_SIZE, "a peer fits");

void rt_listener_read_proxy_headers(struct rt_listener *listener, const char *trusted_networks) {
    assert(trusted_networks && !listener->transport->by_reference);
    listener->trusted_proxies = trusted_networks;
}

bool rt_conn_awaits_peer(const struct rt_conn *conn) {
    return conn->proxy.awaits_peer;
}

void rt_proxy_accept(struct rt_conn *conn, struct rt_incoming *incoming) {
    const char *trusted = incoming->listener ? incoming->listener->trusted_proxies : NULL;
    if (!trusted) return;
    conn->proxy = (struct rt_conn_proxy){.trusted = trusted,
                                         .upper = incoming->first_conn,
                                         .awaits_peer = rt_proxy_is_trusted(trusted, conn->peer)};
    incoming->first_conn = conn;
}

// Called when the peer's address will not change any more.
static void peer_confirm(struct rt_conn *conn) {
    if (!conn->proxy.awaits_peer) return;
    conn->proxy.awaits_peer = false;
    if (conn->events->on_peer && conn->state < CONN_CLOSING) conn->events->on_peer(conn);
}

// A header always ends the trust in local peers, since a load balancer on this computer serves
// clients of other computers.
static void header_apply(struct rt_conn *conn, const struct rt_proxy_header *header) {
    struct rt_conn *upper = conn->proxy.upper;
    bool is_believed = header->has_addresses;
    conn->is_local = false;
    if (is_believed) rt_endpoint_print(&header->source, conn->peer);
    if (!upper) return;
    upper->is_local = false;
    memcpy(upper->peer, conn->peer, sizeof(upper->peer));
    if (!is_believed || !rt_proxy_is_trusted(conn->proxy.trusted, conn->peer)) peer_confirm(upper);
}

static rt_err header_check(const struct rt_conn *conn, enum rt_proxy_header_result result) {
    if (result == RT_PROXY_HEADER_INVALID) {
        rt_log_warn("stream", "connection closed for an invalid PROXY header peer=%s", conn->peer);
        return RT_EPROTO;
    }
    if (conn->proxy.awaits_peer) return RT_OK;
    rt_log_warn("stream",
                "PROXY header refused: its sender is not in geminga.trustedProxyNetworks peer=%s",
                conn->peer);
    return RT_EREFUSED;
}

// Returns false if the header is incomplete or was refused.
static bool header_begin(struct rt_conn *conn) {
    const struct rt_conn_input *in = &conn->in;
    struct rt_proxy_header header;
    size_t size = 0;
    if (in->start == in->end) return false;
    enum rt_proxy_header_result result = rt_proxy_header_decode(
        RT_BYTES(in->slab->data + in->start, in->end - in->start), &header, &size);
    if (result == RT_PROXY_HEADER_INCOMPLETE) return false;
    if (result != RT_PROXY_HEADER_ABSENT) {
        rt_err err = header_check(conn, result);
        if (err) {
            rt_conn_close(conn, err);
            return false;
        }
        conn->proxy.skip_size = (uint32_t)size;
        header_apply(conn, &header);
    }
    peer_confirm(conn);
    return true;
}

bool rt_proxy_header_read(struct rt_conn *conn) {
    struct rt_conn_proxy *proxy = &conn->proxy;
    if (!proxy->skip_size && !header_begin(conn)) return conn->state != CONN_OPEN;
    size_t have = conn->in.end - conn->in.start;
    uint32_t skipped = have < proxy->skip_size ? (uint32_t)have : proxy->skip_size;
    conn->in.start += skipped;
    proxy->skip_size -= skipped;
    if (!proxy->skip_size) proxy->trusted = NULL;
    return !proxy->skip_size || conn->state != CONN_OPEN;
}
