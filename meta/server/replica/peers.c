#include "meta/server/replica/peers.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "runtime/tick.h"
#include "runtime/tls/tls_failure.h"
#include "runtime/tls/tls_trust.h"
#include "runtime/backoff.h"

enum {
    URL_SIZE = RAFT_ADDRESS_SIZE + 24,
    LENGTH_SIZE = 4,
    QUEUE_MAX = 64 << 20,
    INCOMING_MAX = 256,
    STRANGERS_MAX = 32,
    PULSE_MS = 1000,
    UNANSWERED_MAX = 5,
    SILENT_MAX = 10
};

struct peer {
    struct rt_list link;
    struct meta_peers *peers;
    uint64_t id;
    char address[RAFT_ADDRESS_SIZE];
    struct rt_conn conn;
    struct rt_timer retry;
    unsigned failures;    // of connections, in a row
    unsigned unanswered;  // pings since its last frame on this connection
    bool open;
    bool dialing;  // from connecting until on_closed
    bool greeted;  // it has answered the hello
    enum meta_peer_puts puts;
    bool announced;  // a failed connection attempt has been logged
    uint64_t established_ms, sent;
};

struct incoming {
    struct rt_list link;
    struct meta_peers *peers;
    struct rt_conn conn;
    uint64_t from;    // 0: no hello received yet
    unsigned silent;  // pulses since its last frame
    bool is_secure;
    bool takes_puts;  // as in the hello that has answered the peer's
    uint64_t received, requests;
};

struct meta_peers {
    struct rt_loop *loop;
    struct meta_peers_options options;
    struct rt_list peers, incoming;
    unsigned incoming_count;
    struct rt_listener listener;
    struct rt_tls_context *accepting;  // set if the port takes connections with and without TLS
    bool listening, closing;
    struct rt_timer pulse;
    struct rt_task *closed;
    struct rt_log_limit limit;
};

static const uint8_t empty_touch[] = {META_PEER_TOUCH, 0, 0};
#define PUTS_FRAME RT_BYTES(empty_touch, sizeof(empty_touch))

static void peer_dial(struct peer *peer);

static void maybe_closed(struct meta_peers *peers) {
    bool open = !peers->closing || peers->listening || !rt_list_is_empty(&peers->peers) ||
                !rt_list_is_empty(&peers->incoming);
    if (open) return;
    struct rt_task *closed = peers->closed;
    rt_defer(peers->loop, closed);
    if (peers->accepting) rt_tls_context_free(peers->accepting);
    rt_free(peers);
}

static void conn_send(struct rt_conn *conn, struct rt_bytes frame) {
    struct rt_writer w = rt_writer_over(rt_conn_reserve(conn, 4), 4);
    rt_write_be32(&w, (uint32_t)frame.size);
    rt_conn_send(conn, frame);
}

// Returns takes_puts of the hello.
static bool hello_send(struct meta_peers *peers, struct rt_conn *conn, uint64_t to, bool answer) {
    struct meta_peer_hello hello = {.from = peers->options.self, .to = to, .is_answer = answer};
    struct rt_buf frame = {0};
    struct rt_writer w = rt_writer_into(&frame);
    peers->options.events->hello(peers->options.events, &hello);
    meta_peer_hello_encode(&hello, &w);
    conn_send(conn, rt_buf_bytes(&frame));
    rt_buf_fini(&frame);
    return hello.takes_puts;
}

// OUTGOING CONNECTIONS

static void peer_free(struct peer *peer) {
    rt_timer_cancel(&peer->retry);
    rt_list_remove(&peer->link);
    rt_free(peer);
}

static void peer_on_open(struct rt_conn *conn) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    peer->open = true;
    peer->unanswered = 0;
    hello_send(peer->peers, conn, peer->id, false);
}

// Handles the answer to the hello, then those to the empty TOUCH and to pings, in this order.
static void peer_on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    struct meta_peers_events *events = peer->peers->options.events;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct meta_peer_hello hello;
    peer->unanswered = 0;
    if (peer->greeted && bytes.size == 1 && bytes.data[0] == META_PEER_PONG) {
        if (peer->puts == META_PEER_PUTS_UNKNOWN) peer->puts = META_PEER_PUTS_TOO_OLD;
        return;
    }
    if (peer->greeted && rt_bytes_equal(bytes, PUTS_FRAME)) {
        peer->puts = META_PEER_PUTS_TAKEN;
        return;
    }
    rt_err err = meta_peer_hello_decode(bytes, &hello);
    bool sound = !err && hello.is_answer && hello.from == peer->id && !peer->greeted;
    if (!sound || !events->greeted(events, &hello)) {
        rt_conn_close(conn, RT_EPROTO);
        return;
    }
    peer->greeted = true;
    peer->puts = META_PEER_PUTS_UNKNOWN;
    conn_send(conn, PUTS_FRAME);
    peer->established_ms = rt_machine_wall_ns(rt_loop_machine(conn->loop)) / RT_NS_PER_MS;
    peer->sent = 0;
    peer->failures = 0;
    peer->announced = false;
    rt_log_info("meta", "connected to a peer peer=%llu address=%s", (unsigned long long)peer->id,
                rt_conn_peer(conn));
    events->connected(events, peer->id);
}

static bool is_stranger(const struct peer *peer) {
    struct meta_peers_events *events = peer->peers->options.events;
    return !events->is_member(events, peer->id);
}

static void peer_on_closed(struct rt_conn *conn, rt_err why) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    struct meta_peers *peers = peer->peers;
    bool was_greeted = peer->greeted;
    uint64_t id = peer->id;
    peer->dialing = peer->greeted = peer->open = false;
    if (!peers->closing && !peer->announced) {
        rt_log_info("meta", "no connection to a peer peer=%llu address=%s reason=%s",
                    (unsigned long long)id, peer->address,
                    why == RT_ETLS ? rt_tls_last_reason() : rt_err_text(why ? why : RT_ECLOSED));
        peer->announced = true;
    }
    if (peers->closing || is_stranger(peer)) {
        peer_free(peer);
    } else {
        rt_timer_backoff(&peer->retry, RT_RETRY_CONNECT, ++peer->failures);
    }
    if (was_greeted && !peers->closing) peers->options.events->lost(peers->options.events, id);
    maybe_closed(peers);
}

static const struct rt_conn_events peer_events = {.name = "meta.peer",
                                                  .on_open = peer_on_open,
                                                  .on_frame = peer_on_frame,
                                                  .on_closed = peer_on_closed};

static struct rt_stream_options stream_options(void) {
    return (struct rt_stream_options){.frame_size_max = META_PEER_FRAME_MAX,
                                      .out_bytes_max = 2 * (size_t)QUEUE_MAX,
                                      .open_timeout_ms = 5000,
                                      .stall_timeout_ms = 5000};
}

static void peer_dial(struct peer *peer) {
    char url[URL_SIZE];
    bool is_secure = peer->peers->options.tls && !peer->peers->options.dials_plain;
    const char *scheme = is_secure ? "tls+tcp" : "tcp";
    if (peer->dialing || peer->peers->closing) return;
    if (!meta_peer_url(peer->address, scheme, false, url, sizeof(url))) return;
    struct rt_stream_options options = stream_options();
    options.tls = is_secure ? peer->peers->options.tls : NULL;
    peer->dialing = true;
    rt_conn_dial(&peer->conn, peer->peers->loop, url, &peer_events, &options);
}

static void peer_retry(struct rt_timer *timer) {
    peer_dial(rt_container_of(timer, struct peer, retry));
}

static struct peer *peer_find(const struct meta_peers *peers, uint64_t id) {
    rt_list_each (node, &peers->peers) {
        struct peer *peer = rt_container_of(node, struct peer, link);
        if (peer->id == id) return peer;
    }
    return NULL;
}

static bool has_room_for(const struct meta_peers *peers, uint64_t id) {
    struct meta_peers_events *events = peers->options.events;
    unsigned strangers = 0;
    if (events->is_member(events, id)) return true;
    rt_list_each (node, &peers->peers) {
        strangers += is_stranger(rt_container_of(node, struct peer, link));
    }
    return strangers < STRANGERS_MAX;
}

static struct peer *peer_new(struct meta_peers *peers, uint64_t id) {
    struct peer *peer = RT_NEW(struct peer);
    peer->peers = peers;
    peer->id = id;
    rt_timer_init(&peer->retry, peers->loop, peer_retry, "meta.peer");
    rt_list_push_back(&peers->peers, &peer->link);
    return peer;
}

// Many zoo.cfg files have the wildcard address in the server's own line; other members know its
// real address.
static bool is_any_host(const char *member_address) {
    static const char *const any[] = {"0.0.0.0:", "[::]:"};
    for (unsigned i = 0; i < sizeof(any) / sizeof(any[0]); i++) {
        if (strncmp(member_address, any[i], strlen(any[i])) == 0) return true;
    }
    return false;
}

// Whether two server lines name the same port for other servers. They may differ in the address for
// clients, which stands behind a semicolon.
static bool is_same_port(const char *one, const char *other) {
    size_t size = strcspn(one, ";");
    return strcspn(other, ";") == size && strncmp(one, other, size) == 0;
}

bool meta_peers_update(struct meta_peers *peers, uint64_t id, const char *member_address) {
    char url[URL_SIZE];
    struct peer *peer = peer_find(peers, id);
    if (id == peers->options.self || is_any_host(member_address)) return true;
    if (!meta_peer_url(member_address, "tcp", false, url, sizeof(url))) return true;  // no address
    if (peer && is_same_port(peer->address, member_address)) return true;
    if (!peer && !has_room_for(peers, id)) return false;
    if (!peer) peer = peer_new(peers, id);
    snprintf(peer->address, sizeof(peer->address), "%s", member_address);
    if (peer->dialing)
        rt_conn_close(&peer->conn, RT_OK);
    else
        rt_timer_after(&peer->retry, 0);
    return true;
}

bool meta_peers_is_connected(const struct meta_peers *peers, uint64_t id) {
    struct peer *peer = peer_find(peers, id);
    return peer && peer->greeted;
}

enum meta_peer_puts meta_peers_puts(const struct meta_peers *peers, uint64_t id) {
    const struct peer *peer = peer_find(peers, id);
    return peer && peer->greeted ? peer->puts : META_PEER_PUTS_UNKNOWN;
}

unsigned meta_peers_connected(const struct meta_peers *peers) {
    unsigned count = 0;
    rt_list_each (node, &peers->peers) {
        count += rt_container_of(node, struct peer, link)->greeted;
    }
    return count;
}

bool meta_peers_send(struct meta_peers *peers, uint64_t to, struct rt_bytes frame) {
    struct peer *peer = peer_find(peers, to);
    if (!peer || !peer->greeted || !rt_conn_is_open(&peer->conn)) return false;
    if (rt_conn_queued_bytes(&peer->conn) > QUEUE_MAX) {
        rt_conn_close(&peer->conn, RT_EBUSY);
        return false;
    }
    conn_send(&peer->conn, frame);
    peer->sent++;
    return true;
}

// STATISTICS

bool meta_peers_facts(const struct meta_peers *peers, uint64_t id, struct meta_peer_facts *facts) {
    const struct peer *peer = peer_find(peers, id);
    if (!peer || !peer->greeted) return false;
    *facts = (struct meta_peer_facts){.address = rt_conn_peer(&peer->conn),
                                      .established_ms = peer->established_ms,
                                      .queued_bytes = rt_conn_queued_bytes(&peer->conn),
                                      .sent = peer->sent};
    rt_list_each (node, &peers->incoming) {
        const struct incoming *incoming = rt_container_of(node, struct incoming, link);
        if (incoming->from != id) continue;
        facts->received += incoming->received;
        facts->requests += incoming->requests;
    }
    return true;
}

void meta_peers_facts_reset(struct meta_peers *peers, uint64_t id) {
    struct peer *peer = peer_find(peers, id);
    if (peer) peer->sent = 0;
    rt_list_each (node, &peers->incoming) {
        struct incoming *incoming = rt_container_of(node, struct incoming, link);
        if (incoming->from == id) incoming->received = incoming->requests = 0;
    }
}

// PINGS. Silence is counted in pulses, not in time, so that a process that was suspended does not
// close all its connections.

static void peer_pulse(struct peer *peer) {
    static const uint8_t ping = META_PEER_PING;
    if (!peer->open) return;
    // Count only if nothing is queued for sending: queued data has its own limit in the stream.
    if (!rt_conn_queued_bytes(&peer->conn)) peer->unanswered++;
    if (peer->unanswered > UNANSWERED_MAX)
        rt_conn_close(&peer->conn, RT_ETIMEDOUT);
    else if (peer->greeted)
        conn_send(&peer->conn, RT_BYTES(&ping, 1));
}

static void pulse(struct rt_timer *timer) {
    struct meta_peers *peers = rt_container_of(timer, struct meta_peers, pulse);
    rt_list_each_safe (node, &peers->peers) peer_pulse(rt_container_of(node, struct peer, link));
    rt_list_each_safe (node, &peers->incoming) {
        struct incoming *incoming = rt_container_of(node, struct incoming, link);
        if (++incoming->silent > SILENT_MAX) rt_conn_close(&incoming->conn, RT_ETIMEDOUT);
    }
    rt_timer_at_tick(timer, PULSE_MS * RT_NS_PER_MS);
}

// INCOMING CONNECTIONS

static void pong_send(struct rt_conn *conn) {
    static const uint8_t pong = META_PEER_PONG;
    conn_send(conn, RT_BYTES(&pong, 1));
}

// The first byte of TLS is a frame of its own. No length begins with it: that would be too large.
static rt_err incoming_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    static_assert(META_PEER_FRAME_MAX < RT_TLS_FIRST_BYTE << 24, "a length may look like TLS");
    const struct incoming *incoming = rt_container_of(conn, struct incoming, conn);
    bool may_start_tls = incoming->peers->accepting && !incoming->is_secure && !incoming->from;
    struct rt_reader r = rt_reader_over(have);
    size_t length = rt_read_be32(&r);
    *size = rt_reader_failed(&r) ? 0 : LENGTH_SIZE + length;
    if (may_start_tls && have.data[0] == RT_TLS_FIRST_BYTE) *size = 1;
    return RT_OK;
}

// One authority often signs the certificates of all tiers, so a valid one proves no membership.
static bool is_certified(const struct incoming *incoming, uint64_t id) {
    const struct meta_peers_options *options = &incoming->peers->options;
    if (!incoming->is_secure || !options->tls->verify_peer || options->tls->any_server_name)
        return true;
    return options->events->is_certified(options->events, id, &incoming->conn);
}

static void incoming_greet(struct incoming *incoming, struct rt_bytes bytes) {
    struct meta_peers *peers = incoming->peers;
    struct meta_peers_events *events = peers->options.events;
    struct rt_conn *conn = &incoming->conn;
    struct meta_peer_hello hello;
    rt_err err = meta_peer_hello_decode(bytes, &hello);
    bool sound = !err && !hello.is_answer && hello.to == peers->options.self &&
                 hello.from != peers->options.self;
    if (!sound) {
        if (rt_log_allows(&peers->limit, "meta"))
            rt_log_warn("meta", "refused a connection that is not from a member address=%s",
                        rt_conn_peer(conn));
        rt_conn_close(conn, RT_EPROTO);
        return;
    }
    if (!is_certified(incoming, hello.from)) {
        if (rt_log_allows(&peers->limit, "meta"))
            rt_log_warn("meta",
                        "refused a peer whose certificate does not name the host of its server "
                        "line, or that has no line here peer=%llu address=%s",
                        (unsigned long long)hello.from, rt_conn_peer(conn));
        rt_conn_close(conn, RT_EACCESS);
        return;
    }
    // Answer in either case, so that the peer can log the mismatch.
    incoming->takes_puts = hello_send(peers, conn, hello.from, true);
    if (events->greeted(events, &hello))
        incoming->from = hello.from;
    else
        rt_conn_finish(conn);
}

static void incoming_on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct incoming *incoming = rt_container_of(conn, struct incoming, conn);
    struct meta_peers *peers = incoming->peers;
    struct meta_peers_events *events = peers->options.events;
    if (frame->size < LENGTH_SIZE) {
        incoming->is_secure = true;
        return rt_conn_continue_as_tls(conn, peers->accepting);
    }
    struct rt_bytes bytes = rt_frame_bytes(frame, LENGTH_SIZE, frame->size - LENGTH_SIZE);
    incoming->silent = 0;
    if (!incoming->from) return incoming_greet(incoming, bytes);
    if (bytes.size == 1 && bytes.data[0] == META_PEER_PING) return pong_send(conn);
    if (incoming->takes_puts && rt_bytes_equal(bytes, PUTS_FRAME))
        return conn_send(conn, PUTS_FRAME);
    incoming->received++;
    incoming->requests += bytes.size && bytes.data[0] == META_PEER_FORWARD;
    rt_err err = bytes.size ? events->received(events, incoming->from, bytes) : RT_EPROTO;
    if (!err) return;
    if (rt_log_allows(&peers->limit, "meta"))
        rt_log_warn("meta", "invalid frame from a peer peer=%llu address=%s",
                    (unsigned long long)incoming->from, rt_conn_peer(conn));
    rt_conn_close(conn, err);
}

static void incoming_on_closed(struct rt_conn *conn, rt_err why) {
    struct incoming *incoming = rt_container_of(conn, struct incoming, conn);
    struct meta_peers *peers = incoming->peers;
    (void)why;  // the peer connects again if needed
    rt_list_remove(&incoming->link);
    peers->incoming_count--;
    rt_free(incoming);
    maybe_closed(peers);
}

static const struct rt_conn_events incoming_events = {
    .name = "meta.peer", .on_frame = incoming_on_frame, .on_closed = incoming_on_closed};

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *arrived) {
    struct meta_peers *peers = rt_container_of(listener, struct meta_peers, listener);
    if (peers->closing || peers->incoming_count == INCOMING_MAX) {
        rt_incoming_refuse(arrived);
        return;
    }
    struct rt_stream_options options = stream_options();
    struct incoming *incoming = RT_NEW(struct incoming);
    options.framing = RT_FRAMES_MEASURED;
    options.measure = incoming_measure;
    options.frame_size_max += LENGTH_SIZE;
    incoming->peers = peers;
    incoming->is_secure = peers->options.tls && !peers->accepting;
    rt_list_push_back(&peers->incoming, &incoming->link);
    peers->incoming_count++;
    rt_conn_accept(&incoming->conn, loop, arrived, &incoming_events, &options);
}

static void on_listener_closed(struct rt_listener *listener) {
    struct meta_peers *peers = rt_container_of(listener, struct meta_peers, listener);
    peers->listening = false;
    maybe_closed(peers);
}

static const struct rt_listener_events listener_events = {
    .name = "meta.peer", .on_incoming = on_incoming, .on_closed = on_listener_closed};

// OPENING AND CLOSING

static rt_err listener_open(struct meta_peers *self, struct rt_why *why) {
    const struct meta_peers_options *options = &self->options;
    rt_err err = RT_OK;
    if (options->tls && options->accepts_plain)
        err = rt_tls_context_open(options->tls, true, &self->accepting, why);
    if (!err)
        err = rt_listener_open(&self->listener, self->loop, options->listen, &listener_events,
                               false, self->accepting ? NULL : options->tls, why);
    if (err && self->accepting) rt_tls_context_free(self->accepting);
    return err;
}

rt_err meta_peers_open_now(struct rt_loop *loop, const struct meta_peers_options *options,
                           struct meta_peers **peers, struct rt_why *why) {
    struct meta_peers *self = RT_NEW(struct meta_peers);
    self->loop = loop;
    self->options = *options;
    self->limit.burst = 5;
    rt_list_init(&self->peers);
    rt_list_init(&self->incoming);
    if (options->listen) {
        rt_err err = listener_open(self, why);
        if (err) {
            rt_free(self);
            return rt_why_prefix(why, err, "peer port");
        }
        self->listening = true;
    }
    rt_timer_init(&self->pulse, loop, pulse, "meta.pulse");
    rt_timer_after(&self->pulse, PULSE_MS * RT_NS_PER_MS);
    *peers = self;
    return RT_OK;
}

uint16_t meta_peers_port(const struct meta_peers *peers) {
    return peers->listening ? rt_listener_port(&peers->listener) : 0;
}

void meta_peers_close(struct meta_peers *peers, struct rt_task *closed) {
    assert(!peers->closing);
    peers->closing = true;
    peers->closed = closed;
    rt_timer_cancel(&peers->pulse);
    if (peers->listening) rt_listener_close(&peers->listener);
    rt_list_each_safe (node, &peers->peers) {
        struct peer *peer = rt_container_of(node, struct peer, link);
        if (peer->dialing)
            rt_conn_close(&peer->conn, RT_OK);
        else
            peer_free(peer);
    }
    rt_list_each (node, &peers->incoming) {
        rt_conn_close(&rt_container_of(node, struct incoming, link)->conn, RT_OK);
    }
    maybe_closed(peers);
}
