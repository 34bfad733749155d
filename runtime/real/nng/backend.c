// The sockets of nng_socket.h on the real machine. The loop listens and speaks TLS. Once a peer has
// greeted, a relay connects it to a socket of the library nng, which checks the protocol and
// receives. Replies and broadcasts go straight to the relays (outbox.h).
//
// The peers of REP and PUB share one socket of the library. Each peer of PULL has its own, since a
// PULL socket reads either all its connections or none. Calls that wait for the library's threads
// run on a worker.
#include "runtime/real/nng/backend.h"

#include "runtime/hash.h"
#include "runtime/real/nng/inbox.h"
#include "runtime/real/nng/library.h"
#include "runtime/real/nng/relay.h"

enum { NEWCOMERS_MIN = 256 };

static const struct real_nng_outbox_limits REPLY_LIMITS = {64, SIZE_MAX, false};
static const struct real_nng_outbox_limits BROADCAST_LIMITS = {8192, 32 << 20, true};

struct real_nng {
    struct rt_nng_socket *owner;  // NULL after a failed open
    struct real_nng_listener {
        struct rt_listener listener;
        struct real_nng *socket;
    } listeners[RT_NNG_URLS_MAX];
    unsigned listener_count;          // open ones
    struct real_nng_library library;  // of REP and PUB
    struct real_nng_inbox inbox;      // of REP
    struct rt_list newcomers;         // peers in PEER_NEW, oldest first
    unsigned newcomer_count;
    struct rt_list anonymous;  // the admitted peers that need a login and have none, oldest first
    struct peer *peers;        // the admitted peers; uthash by id
    struct peer *joined;       // the peers in PEER_JOINED; uthash by listener
    unsigned live_count;       // all that are not freed yet
    uint32_t last_id;
    struct rt_log_limit log_limit;
    struct rt_work work;
    enum { LIBRARY_OPEN, LIBRARY_CLOSING, LIBRARY_CLOSED } library_state;
};

// NEW -> JOINING -> JOINED -> LEAVING -> LEFT, or NEW -> REFUSED.
enum peer_state {
    PEER_NEW,      // has not greeted yet
    PEER_REFUSED,  // its relay closes
    PEER_JOINING,  // a worker connects it to the library
    PEER_JOINED,
    PEER_LEAVING,  // its relay has ended, and a worker closes its part of the library
    PEER_LEFT      // its last messages wait for their delivery
};

struct peer {
    struct real_nng *socket;
    enum peer_state state;
    struct real_nng_relay relay;
    struct rt_list link;
    UT_hash_handle hh, joined_hh;
    uint32_t id;
    struct real_nng_library library;  // of PULL
    struct real_nng_inbox inbox;      // of PULL
    nng_listener listener;
    struct rt_work work;
    int code, fd;  // the result of joining
};

#define PEER_OF(pointer, member) rt_container_of(pointer, struct peer, member)

// THE END OF A SOCKET

static void socket_close_continue(struct real_nng *self);

static void library_close_on_worker(struct rt_work *work) {
    struct real_nng *self = rt_container_of(work, struct real_nng, work);
    real_nng_inbox_stop_blocking(&self->inbox);
    real_nng_library_close_blocking(&self->library);
}

static void on_close_done(struct rt_work *work) {
    struct real_nng *self = rt_container_of(work, struct real_nng, work);
    self->library_state = LIBRARY_CLOSED;
    socket_close_continue(self);
}

// Takes the next step of closing, if the listeners and peers are gone. May free the socket.
static void socket_close_continue(struct real_nng *self) {
    struct rt_nng_socket *socket = self->owner;
    if (self->listener_count || self->live_count || self->library_state == LIBRARY_CLOSING) return;
    if (self->library_state == LIBRARY_OPEN) {
        self->library_state = LIBRARY_CLOSING;
        return rt_work_submit(&self->work, socket->loop, library_close_on_worker, on_close_done,
                              "nng close");
    }
    if (!real_nng_inbox_is_done(&self->inbox)) return;
    real_nng_inbox_fini(&self->inbox);
    rt_free(self);
    if (socket) socket->events->on_closed(socket);
}

static void on_requests_delivered(struct real_nng_inbox *inbox) {
    socket_close_continue(rt_container_of(inbox, struct real_nng, inbox));
}

// THE END OF A PEER

static void peer_free(struct peer *peer) {
    struct real_nng *self = peer->socket;
    real_nng_inbox_fini(&peer->inbox);
    real_nng_relay_fini(&peer->relay);
    rt_free(peer);
    self->live_count--;
    socket_close_continue(self);
}

static void peer_free_if_done(struct real_nng_inbox *inbox) {
    struct peer *peer = PEER_OF(inbox, inbox);
    if (peer->state != PEER_LEFT || !real_nng_inbox_is_done(inbox)) return;
    HASH_DEL(peer->socket->peers, peer);
    peer_free(peer);
}

static void peer_disconnect_on_worker(struct rt_work *work) {
    struct peer *peer = PEER_OF(work, work);
    if (nng_listener_id(peer->listener) > 0) nng_listener_close(peer->listener);
    real_nng_inbox_stop_blocking(&peer->inbox);
    real_nng_library_close_blocking(&peer->library);
}

static void on_peer_disconnect_done(struct rt_work *work) {
    struct peer *peer = PEER_OF(work, work);
    peer->state = PEER_LEFT;
    peer_free_if_done(&peer->inbox);
}

static void new_peer_admit_or_refuse(struct peer *peer, enum peer_state state) {
    rt_list_remove(&peer->link);
    peer->socket->newcomer_count--;
    peer->state = state;
    if (state == PEER_REFUSED) real_nng_relay_abort(&peer->relay);
}

static void on_relay_ended(struct real_nng_relay *relay) {
    struct peer *peer = PEER_OF(relay, relay);
    if (peer->state == PEER_NEW) new_peer_admit_or_refuse(peer, PEER_REFUSED);
    if (peer->state == PEER_REFUSED) return peer_free(peer);
    rt_list_remove(&peer->link);
    if (peer->state == PEER_JOINING) return;
    HASH_DELETE(joined_hh, peer->socket->joined, peer);
    peer->state = PEER_LEAVING;
    rt_work_submit(&peer->work, peer->socket->owner->loop, peer_disconnect_on_worker,
                   on_peer_disconnect_done, "nng leave");
}

// MESSAGES

// A route begins with the library's id of the connection. Returns NULL if its peer has left.
static struct peer *peer_of_pipe(struct real_nng *self, uint32_t id) {
    const nng_listener listener = nng_pipe_listener((nng_pipe){id});
    struct peer *peer = NULL;
    if (nng_listener_id(listener) > 0)
        HASH_FIND(joined_hh, self->joined, &listener, sizeof(listener), peer);
    return peer && real_nng_relay_has_peer(&peer->relay) ? peer : NULL;
}

// `account` is NULL if a message has no valid credentials.
static void peer_log_in(struct peer *peer, struct rt_account *account) {
    if (!account) return;
    rt_list_remove(&peer->link);
    real_nng_relay_log_in(&peer->relay, account);
}

// A request begins with ids of 32 bits, the last of which has its highest bit set.
static void on_message_head(struct real_nng_relay *relay, struct rt_bytes head) {
    struct peer *peer = PEER_OF(relay, relay);
    struct rt_nng_socket *socket = peer->socket->owner;
    struct rt_reader reader = rt_reader_over(head);
    if (!socket->events->on_head || socket->is_closing) return;
    while (socket->options.protocol == RT_NNG_REP && rt_read_be32(&reader) <= INT32_MAX) {
        if (rt_reader_failed(&reader)) return;
    }
    peer_log_in(peer, socket->events->on_head(socket, rt_read_rest(&reader)));
}

static void peer_message_end(struct peer *peer, size_t size, bool is_held) {
    peer_log_in(peer, peer->socket->owner->sender_account);
    if (!is_held) real_nng_relay_delivered(&peer->relay, size);
}

static void on_request(struct real_nng_inbox *inbox, uint32_t pipe, size_t size) {
    struct peer *peer = peer_of_pipe(rt_container_of(inbox, struct real_nng, inbox), pipe);
    if (peer) peer_message_end(peer, size, false);
}

static void on_push(struct real_nng_inbox *inbox, uint32_t pipe, size_t size) {
    (void)pipe;
    peer_message_end(PEER_OF(inbox, inbox), size, inbox->is_held);
}

// NEW PEERS

static void peer_connect_on_worker(struct rt_work *work) {
    struct peer *peer = PEER_OF(work, work);
    const struct rt_nng_options *options = &peer->socket->owner->options;
    bool is_pull = options->protocol == RT_NNG_PULL;
    int code = is_pull ? real_nng_library_open(&peer->library, RT_NNG_PULL) : 0;
    if (!code && is_pull) code = real_nng_inbox_start(&peer->inbox, peer->library.socket);
    if (!code)
        code = real_nng_library_connect(
            is_pull ? &peer->library : &peer->socket->library, options->message_size_max,
            RT_BYTES(peer->relay.greeting, REAL_NNG_GREETING_SIZE), &peer->listener, &peer->fd);
    peer->code = code;
}

static void on_peer_connect_done(struct rt_work *work) {
    struct peer *peer = PEER_OF(work, work);
    struct real_nng *self = peer->socket;
    peer->state = PEER_JOINED;
    HASH_ADD(joined_hh, self->joined, listener, sizeof(peer->listener), peer);
    if (!peer->code) real_nng_relay_join(&peer->relay, peer->fd);
    if (peer->code && rt_log_allows(&self->log_limit, "nng"))
        rt_log_warn("nng", "cannot serve a connection why=\"%s\"", nng_strerror(peer->code));
    if (real_nng_relay_has_ended(&peer->relay))
        on_relay_ended(&peer->relay);
    else if (peer->code || self->owner->is_closing)
        real_nng_relay_abort(&peer->relay);
}

static void on_greeting(struct real_nng_relay *relay) {
    struct peer *peer = PEER_OF(relay, relay);
    struct real_nng *self = peer->socket;
    const struct rt_nng_options *options = &self->owner->options;
    if (HASH_COUNT(self->peers) >= options->peers_max) {
        if (rt_list_is_empty(&self->anonymous)) return new_peer_admit_or_refuse(peer, PEER_REFUSED);
        real_nng_relay_abort(&PEER_OF(rt_list_pop_front(&self->anonymous), link)->relay);
    }
    new_peer_admit_or_refuse(peer, PEER_JOINING);
    if (options->needs_login)
        rt_list_push_back(&self->anonymous, &peer->link);
    else
        real_nng_relay_log_in(relay, options->account);
    HASH_ADD(hh, self->peers, id, sizeof(peer->id), peer);
    rt_work_submit(&peer->work, self->owner->loop, peer_connect_on_worker, on_peer_connect_done,
                   "nng join");
}

static unsigned new_peers_max(const struct rt_nng_options *options) {
    return options->peers_max > NEWCOMERS_MIN ? options->peers_max : NEWCOMERS_MIN;
}

// At the limit, the oldest newcomer is dropped, so that silent connections keep no client out.
static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    static const struct real_nng_relay_events events = {on_greeting, on_message_head,
                                                        on_relay_ended};
    struct real_nng *self = rt_container_of(listener, struct real_nng_listener, listener)->socket;
    struct peer *peer = RT_NEW(struct peer);
    (void)loop;
    if (self->newcomer_count == new_peers_max(&self->owner->options))
        new_peer_admit_or_refuse(PEER_OF(self->newcomers.next, link), PEER_REFUSED);
    peer->socket = self;
    peer->id = ++self->last_id;
    self->live_count++;
    self->newcomer_count++;
    rt_list_push_back(&self->newcomers, &peer->link);
    real_nng_inbox_init(&peer->inbox, self->owner, peer->id, peer_free_if_done);
    peer->inbox.on_message = on_push;
    real_nng_relay_accept(&peer->relay, incoming, &self->owner->options, &events);
}

// THE BACKEND

static void socket_pause_changed(struct rt_nng_socket *socket) {
    struct real_nng *self = socket->state;
    real_nng_inbox_wake(&self->inbox);
    for (struct peer *peer = self->peers; peer; peer = peer->hh.next)
        real_nng_inbox_wake(&peer->inbox);
}

static void socket_release(struct rt_nng_socket *socket, uint32_t sender) {
    struct real_nng *self = socket->state;
    struct peer *peer = NULL;
    HASH_FIND(hh, self->peers, &sender, sizeof(sender), peer);
    if (!peer) return;
    peer->inbox.is_held = false;
    real_nng_inbox_wake(&peer->inbox);
}

static void reply_send(struct real_nng *self, struct rt_bytes route, struct rt_bytes head,
                       struct rt_bytes payload) {
    struct rt_reader reader = rt_reader_over(route);
    struct peer *peer = peer_of_pipe(self, rt_read_be32(&reader));
    if (!peer) return;
    struct real_nng_message *message =
        real_nng_message_new(rt_bytes_skip(route, sizeof(uint32_t)), head, payload);
    real_nng_relay_send(&peer->relay, message, REPLY_LIMITS);
    real_nng_message_drop(message);
}

static void socket_send(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                        struct rt_bytes head, struct rt_bytes payload) {
    struct real_nng *self = socket->state;
    if (route) return reply_send(self, RT_BYTES(route->bytes, route->size), head, payload);
    struct real_nng_message *message = real_nng_message_new(RT_BYTES(NULL, 0), head, payload);
    for (struct peer *peer = self->joined; peer; peer = peer->joined_hh.next)
        real_nng_relay_send(&peer->relay, message, BROADCAST_LIMITS);
    real_nng_message_drop(message);
}

static bool socket_has_peer(struct rt_nng_socket *socket, uint32_t id) {
    return peer_of_pipe(socket->state, id) != NULL;
}

static unsigned socket_peer_count(struct rt_nng_socket *socket) {
    return HASH_COUNT(((struct real_nng *)socket->state)->peers);
}

static void on_listener_closed(struct rt_listener *listener) {
    struct real_nng *self = rt_container_of(listener, struct real_nng_listener, listener)->socket;
    self->listener_count--;
    socket_close_continue(self);
}

// The listeners report their end in a later turn, so the socket outlives this call.
static void socket_close(struct rt_nng_socket *socket) {
    struct real_nng *self = socket->state;
    for (unsigned i = 0; i < self->listener_count; i++)
        rt_listener_close(&self->listeners[i].listener);
    while (self->newcomer_count)
        new_peer_admit_or_refuse(PEER_OF(self->newcomers.next, link), PEER_REFUSED);
    socket_pause_changed(socket);
    for (struct peer *peer = self->peers, *next = NULL; peer; peer = next) {
        next = peer->hh.next;
        real_nng_relay_abort(&peer->relay);
        peer_free_if_done(&peer->inbox);
    }
}

static rt_err listeners_open(struct real_nng *self, struct rt_why *why) {
    static const struct rt_listener_events events = {
        .name = "nng", .on_incoming = on_incoming, .on_closed = on_listener_closed};
    struct rt_nng_socket *socket = self->owner;
    for (; self->listener_count < socket->url_count; self->listener_count++) {
        struct real_nng_listener *entry = &self->listeners[self->listener_count];
        entry->socket = self;
        rt_err err = rt_nng_listen(socket, self->listener_count, &entry->listener, &events, why);
        if (err) return err;
    }
    return RT_OK;
}

static rt_err library_open(struct real_nng *self, struct rt_why *why) {
    enum rt_nng_protocol protocol = self->owner->options.protocol;
    int code = protocol == RT_NNG_PULL ? 0 : real_nng_library_open(&self->library, protocol);
    if (!code && protocol == RT_NNG_REP)
        code = real_nng_inbox_start(&self->inbox, self->library.socket);
    return code ? rt_why_set(why, RT_EIO, "nng: %s", nng_strerror(code)) : RT_OK;
}

static rt_err socket_open(struct rt_nng_socket *socket, struct rt_why *why) {
    struct real_nng *self = RT_NEW(struct real_nng);
    socket->state = self;
    self->owner = socket;
    self->log_limit.burst = 1;
    rt_list_init(&self->newcomers);
    rt_list_init(&self->anonymous);
    real_nng_inbox_init(&self->inbox, socket, 0, on_requests_delivered);
    self->inbox.on_message = on_request;
    rt_err err = listeners_open(self, why);
    if (!err) err = library_open(self, why);
    if (!err) return RT_OK;
    library_close_on_worker(&self->work);
    self->library_state = LIBRARY_CLOSED;
    self->owner = NULL;
    socket_close(socket);
    socket_close_continue(self);
    return err;
}

const struct rt_nng_backend *real_nng_backend(void) {
    static const struct rt_nng_backend backend = {.open = socket_open,
                                                  .close = socket_close,
                                                  .pause_changed = socket_pause_changed,
                                                  .release = socket_release,
                                                  .send_message = socket_send,
                                                  .has_peer = socket_has_peer,
                                                  .peer_count = socket_peer_count};
    return &backend;
}
