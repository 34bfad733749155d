// nng's sockets in the simulator: their wire format over simulated streams, so that the faults of
// the network apply.
//
// Each side begins with a greeting of eight bytes: 0 'S' 'P' 0, its protocol in 16 bits, two
// zeroes. A message is its length in 64 bits and that many bytes. A request begins with ids of 32
// bits, the last of which has its highest bit set, and its reply begins with the same ids.
#include "runtime/sim/sim_internal.h"

enum { GREETING_SIZE = 8, LENGTH_SIZE = 8 };

static const struct {
    uint8_t own, peer;
} protocol_numbers[] = {
    [RT_NNG_REP] = {0x31, 0x30}, [RT_NNG_PULL] = {0x51, 0x50}, [RT_NNG_PUB] = {0x20, 0x21}};

struct sim_nng {
    struct rt_nng_socket *owner;  // NULL after a failed open
    struct sim_nng_listener {
        struct rt_listener listener;
        struct sim_nng *socket;
    } listeners[RT_NNG_URLS_MAX];
    unsigned listener_count;  // open ones
    struct rt_list peers;
    unsigned peer_count;
    uint32_t last_id;
};

struct sim_nng_peer {
    struct rt_conn conn;
    struct rt_list link;
    struct sim_nng *socket;
    uint32_t id;
    bool has_greeted;
    struct rt_buf held;  // the message that was held
    enum { FLOWING, HELD, RELEASED } flow;
    struct rt_timer redeliver;
    bool has_closed;  // it stays for its held message
};

#define PEER_AT(node) rt_container_of(node, struct sim_nng_peer, link)

static void socket_free_if_done(struct sim_nng *self) {
    struct rt_nng_socket *socket = self->owner;
    if (self->listener_count || self->peer_count) return;
    rt_free(self);
    if (socket) socket->events->on_closed(socket);
}

// PEERS

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    const struct sim_nng_peer *peer = rt_container_of(conn, struct sim_nng_peer, conn);
    struct rt_reader reader = rt_reader_over(have);
    uint64_t length = peer->has_greeted ? rt_read_be64(&reader) : 0;
    if (length > peer->socket->owner->options.message_size_max) return RT_ETOOBIG;
    *size = rt_reader_failed(&reader) ? 0 : LENGTH_SIZE + (size_t)length;
    return RT_OK;
}

// Returns false if the request has no id, or has passed too many devices.
static bool route_read(struct rt_reader *reader, uint32_t peer_id, struct rt_nng_route *route) {
    struct rt_writer writer = rt_writer_over(route->bytes, sizeof(route->bytes));
    rt_write_be32(&writer, peer_id);
    for (uint32_t id = 0; !(id >> 31) && !rt_reader_failed(reader);) {
        id = rt_read_be32(reader);
        rt_write_be32(&writer, id);
    }
    route->size = (uint8_t)writer.written;
    return !rt_reader_failed(reader) && !rt_writer_failed(&writer);
}

static void peer_free(struct sim_nng_peer *peer) {
    struct sim_nng *self = peer->socket;
    rt_list_remove(&peer->link);
    rt_timer_cancel(&peer->redeliver);
    rt_buf_fini(&peer->held);
    rt_free(peer);
    self->peer_count--;
    socket_free_if_done(self);
}

static void peer_flow_update(struct sim_nng_peer *peer) {
    bool is_paused = peer->socket->owner->is_paused;
    if (peer->flow == RELEASED && !is_paused) rt_timer_after(&peer->redeliver, 0);
    if (is_paused || peer->flow != FLOWING)
        rt_conn_pause(&peer->conn);
    else
        rt_conn_resume(&peer->conn);
}

static void redeliver_fire(struct rt_timer *timer) {
    struct sim_nng_peer *peer = rt_container_of(timer, struct sim_nng_peer, redeliver);
    struct rt_nng_socket *socket = peer->socket->owner;
    const struct rt_nng_route route = {.size = 0};
    if (socket->is_paused || socket->is_closing) return;
    peer->flow = HELD;
    if (!rt_nng_deliver(socket, peer->id, &route, rt_buf_bytes(&peer->held))) return;
    peer->flow = FLOWING;
    rt_buf_clear(&peer->held);
    if (peer->has_closed) return peer_free(peer);
    peer_flow_update(peer);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct sim_nng_peer *peer = rt_container_of(conn, struct sim_nng_peer, conn);
    struct rt_nng_socket *socket = peer->socket->owner;
    enum rt_nng_protocol protocol = socket->options.protocol;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    if (!peer->has_greeted) {
        const uint8_t expected[GREETING_SIZE] = {0, 'S', 'P',
                                                 0, 0,   protocol_numbers[protocol].peer};
        peer->has_greeted = rt_bytes_equal(bytes, RT_BYTES(expected, sizeof(expected)));
        if (!peer->has_greeted) rt_conn_close(conn, RT_EPROTO);
        return;
    }
    struct rt_reader reader = rt_reader_over(rt_bytes_skip(bytes, LENGTH_SIZE));
    struct rt_nng_route route = {.size = 0};
    if (protocol == RT_NNG_PUB ||
        (protocol == RT_NNG_REP && !route_read(&reader, peer->id, &route)))
        return rt_conn_close(conn, RT_EPROTO);
    struct rt_bytes body = rt_read_rest(&reader);
    if (rt_nng_deliver(socket, peer->id, &route, body)) return;
    rt_buf_append(&peer->held, body);
    peer->flow = HELD;
    peer_flow_update(peer);
}

static void on_peer_closed(struct rt_conn *conn, rt_err why) {
    struct sim_nng_peer *peer = rt_container_of(conn, struct sim_nng_peer, conn);
    (void)why;
    peer->has_closed = true;
    if (peer->flow == FLOWING || peer->socket->owner->is_closing) peer_free(peer);
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "nng", .on_frame = on_frame, .on_closed = on_peer_closed};
    struct sim_nng *self = rt_container_of(listener, struct sim_nng_listener, listener)->socket;
    const struct rt_nng_options *options = &self->owner->options;
    if (self->peer_count == options->peers_max) return rt_incoming_refuse(incoming);
    const struct rt_stream_options stream = {.framing = RT_FRAMES_MEASURED,
                                             .measure = frame_measure,
                                             .frame_size_max =
                                                 LENGTH_SIZE + options->message_size_max};
    const uint8_t greeting[GREETING_SIZE] = {0, 'S', 'P',
                                             0, 0,   protocol_numbers[options->protocol].own};
    struct sim_nng_peer *peer = RT_NEW(struct sim_nng_peer);
    peer->socket = self;
    peer->id = ++self->last_id;
    rt_timer_init(&peer->redeliver, loop, redeliver_fire, "nng held message");
    rt_list_push_back(&self->peers, &peer->link);
    self->peer_count++;
    rt_conn_accept(&peer->conn, loop, incoming, &events, &stream);
    rt_conn_send(&peer->conn, RT_BYTES(greeting, sizeof(greeting)));
    peer_flow_update(peer);
}

static struct sim_nng_peer *peer_find(struct sim_nng *self, uint32_t id) {
    rt_list_each (node, &self->peers) {
        if (PEER_AT(node)->id == id && rt_conn_is_open(&PEER_AT(node)->conn)) return PEER_AT(node);
    }
    return NULL;
}

static void peer_send(struct sim_nng_peer *peer, struct rt_bytes ids, struct rt_bytes head,
                      struct rt_bytes payload) {
    if (!peer || !peer->has_greeted || rt_conn_is_full(&peer->conn)) return;
    struct rt_writer writer =
        rt_writer_over(rt_conn_reserve(&peer->conn, LENGTH_SIZE), LENGTH_SIZE);
    rt_write_be64(&writer, ids.size + head.size + payload.size);
    rt_conn_send(&peer->conn, ids);
    rt_conn_send(&peer->conn, head);
    rt_conn_send(&peer->conn, payload);
}

// THE BACKEND

static void socket_send(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                        struct rt_bytes head, struct rt_bytes payload) {
    struct sim_nng *self = socket->state;
    if (!route) {
        rt_list_each (node, &self->peers)
            peer_send(PEER_AT(node), RT_BYTES(NULL, 0), head, payload);
        return;
    }
    struct rt_reader reader = rt_reader_over(RT_BYTES(route->bytes, route->size));
    struct sim_nng_peer *peer = peer_find(self, rt_read_be32(&reader));
    peer_send(peer, rt_read_rest(&reader), head, payload);
}

static void socket_pause_changed(struct rt_nng_socket *socket) {
    struct sim_nng *self = socket->state;
    rt_list_each (node, &self->peers) peer_flow_update(PEER_AT(node));
}

static void socket_release(struct rt_nng_socket *socket, uint32_t sender) {
    struct sim_nng *self = socket->state;
    rt_list_each (node, &self->peers) {
        struct sim_nng_peer *peer = PEER_AT(node);
        if (peer->id != sender || peer->flow != HELD) continue;
        peer->flow = RELEASED;
        peer_flow_update(peer);
    }
}

static bool socket_has_peer(struct rt_nng_socket *socket, uint32_t id) {
    return peer_find(socket->state, id) != NULL;
}

static unsigned socket_peer_count(struct rt_nng_socket *socket) {
    return ((struct sim_nng *)socket->state)->peer_count;
}

static void on_listener_closed(struct rt_listener *listener) {
    struct sim_nng *self = rt_container_of(listener, struct sim_nng_listener, listener)->socket;
    self->listener_count--;
    socket_free_if_done(self);
}

static void socket_close(struct rt_nng_socket *socket) {
    struct sim_nng *self = socket->state;
    for (unsigned i = 0; i < self->listener_count; i++)
        rt_listener_close(&self->listeners[i].listener);
    for (struct rt_list *node = self->peers.next, *next; node != &self->peers; node = next) {
        next = node->next;
        if (PEER_AT(node)->has_closed)
            peer_free(PEER_AT(node));
        else
            rt_conn_close(&PEER_AT(node)->conn, RT_OK);
    }
}

static rt_err socket_open(struct rt_nng_socket *socket, struct rt_why *why) {
    static const struct rt_listener_events events = {
        .name = "nng", .on_incoming = on_incoming, .on_closed = on_listener_closed};
    struct sim_nng *self = RT_NEW(struct sim_nng);
    socket->state = self;
    self->owner = socket;
    // As with the library, a socket that is opened again has none of its former ids.
    self->last_id = (uint32_t)(rt_loop_now(socket->loop) / RT_NS_PER_MS) & (INT32_MAX >> 1);
    rt_list_init(&self->peers);
    for (; self->listener_count < socket->url_count; self->listener_count++) {
        struct sim_nng_listener *entry = &self->listeners[self->listener_count];
        entry->socket = self;
        rt_err err = rt_nng_listen(socket, self->listener_count, &entry->listener, &events, why);
        if (err) {
            self->owner = NULL;
            socket_close(socket);
            socket_free_if_done(self);
            return err;
        }
    }
    return RT_OK;
}

const struct rt_nng_backend *sim_nng_backend(void) {
    static const struct rt_nng_backend backend = {.open = socket_open,
                                                  .close = socket_close,
                                                  .pause_changed = socket_pause_changed,
                                                  .release = socket_release,
                                                  .send_message = socket_send,
                                                  .has_peer = socket_has_peer,
                                                  .peer_count = socket_peer_count};
    return &backend;
}
