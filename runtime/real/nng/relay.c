// Each side begins with a greeting of eight bytes, the first four of which are 0 'S' 'P' 0. A
// message is a header and a body. Over TCP the header is the body's length in 64 bits. Over ipc://,
// which the library's side always is, the byte 1 comes before that length.
//
// A frame is a greeting, a header, or as much of a body as has arrived. The library sends only its
// greeting.
#include "runtime/real/nng/relay.h"

#include <assert.h>
#include <sys/socket.h>

#include "runtime/login/login_budget.h"
#include "runtime/real/stream_tcp.h"

enum {
    LENGTH_SIZE = 8,
    IPC_HEADER_SIZE = 1 + LENGTH_SIZE,
    PIECE_BYTES = 64 << 10,  // the largest frame, and the output at which a side is full
    GREETING_TIMEOUT_MS = 10000,
    MESSAGE_TIMEOUT_MS = 30000,
    // Polled because on_drained comes only after the output was full, and does not mean that it is
    // empty.
    END_POLL_MS = 20,
    MESSAGE_OVERHEAD = 256,
    HEAD_BYTES = RT_LOGIN_SMALL_BYTES - MESSAGE_OVERHEAD,
    CHARGE_STEP = 4 << 10  // Small messages are not charged one by one.
};

#define SIDE_OF(pointer) rt_container_of(pointer, struct real_nng_side, conn)

#define IPC_PREFIX RT_BYTES_LITERAL("\1")

// MEMORY

static struct rt_budget *budget_of(const struct real_nng_relay *relay) {
    return rt_flight_budget(relay->peer.conn.loop, relay->account);
}

// Before a login a peer has one undelivered message. It is charged here if small; a large one has a
// reservation.
static void charge_update(struct real_nng_relay *relay) {
    size_t bytes = real_nng_outbox_own_bytes(&relay->outbox);
    if (rt_conn_awaits_login(&relay->peer.conn)) {
        if (relay->undelivered_bytes <= RT_LOGIN_SMALL_BYTES) bytes += relay->undelivered_bytes;
        return rt_conn_login_charge(&relay->peer.conn,
                                    bytes + sizeof(*relay) + relay->head.capacity);
    }
    bytes = (bytes + relay->undelivered_bytes) / CHARGE_STEP * CHARGE_STEP;
    if (bytes != relay->charge.bytes) rt_charge_set(&relay->charge, budget_of(relay), bytes);
}

// Resumes reading, and restarts the message's timeout, which does not count while the peer is not
// read.
static void peer_resume(struct real_nng_relay *relay) {
    if (relay->keeps_header || rt_conn_is_full(&relay->library.conn)) return;
    relay->message_since_ns = rt_loop_now(relay->peer.conn.loop);
    rt_conn_resume(&relay->peer.conn);
}

static void message_time_check(struct rt_timer *timer) {
    struct real_nng_relay *relay = rt_container_of(timer, struct real_nng_relay, message_timer);
    uint64_t now_ns = rt_loop_now(relay->peer.conn.loop);
    if (!relay->peer.body_rest || relay->keeps_header || relay->awaits_head) return;
    if (rt_conn_is_full(&relay->library.conn)) relay->message_since_ns = now_ns;
    uint64_t deadline_ns = relay->message_since_ns + MESSAGE_TIMEOUT_MS * RT_NS_PER_MS;
    if (now_ns < deadline_ns) return rt_timer_at(timer, deadline_ns);
    rt_conn_close(&relay->peer.conn, RT_ETIMEDOUT);
}

static void header_forward_to_library(struct real_nng_relay *relay) {
    struct rt_writer header =
        rt_writer_over(rt_conn_reserve(&relay->library.conn, IPC_HEADER_SIZE), IPC_HEADER_SIZE);
    rt_write_bytes(&header, IPC_PREFIX);
    rt_write_be64(&header, relay->peer.body_rest);
    rt_conn_send(&relay->library.conn, rt_buf_bytes(&relay->head));
    relay->keeps_header = false;
    relay->undelivered_bytes += (size_t)relay->peer.body_rest + MESSAGE_OVERHEAD;
    relay->peer.body_rest -= relay->head.size;
    rt_buf_fini(&relay->head);
    rt_account_wait_cancel(&relay->room);
    charge_update(relay);
    if (!rt_timer_is_armed(&relay->message_timer))
        rt_timer_after(&relay->message_timer, MESSAGE_TIMEOUT_MS * RT_NS_PER_MS);
    peer_resume(relay);
}

static void on_login_memory_reserved(struct rt_conn *conn) {
    struct real_nng_relay *relay = SIDE_OF(conn)->relay;
    if (relay->library.is_alive) header_forward_to_library(relay);
}

static void on_memory_available(struct rt_account_wait *wait);

// Passes the header on if there is room. Small messages always pass, since they include
// acknowledgements.
static void header_forward_if_room(struct real_nng_relay *relay) {
    if (!relay->keeps_header || !rt_conn_is_open(&relay->peer.conn) || !relay->library.is_alive)
        return;
    size_t bytes = (size_t)relay->peer.body_rest + MESSAGE_OVERHEAD;
    bool is_small = relay->undelivered_bytes + bytes <= RT_LOGIN_SMALL_BYTES;
    if (relay->is_logged_in ? is_small || !rt_budget_is_tight(budget_of(relay))
                            : is_small && !relay->undelivered_bytes)
        return header_forward_to_library(relay);
    // Refuses a huge message here, since a reservation is granted whatever its size, and
    // `message_size_max` may exceed the memory.
    if (!relay->is_logged_in && !relay->undelivered_bytes &&
        bytes > rt_budget_room(budget_of(relay)) / 4)
        return rt_conn_close(&relay->peer.conn, RT_ETOOBIG);
    rt_conn_pause(&relay->peer.conn);
    if (relay->is_logged_in)
        rt_account_await_memory(relay->account, relay->peer.conn.loop, &relay->room,
                                on_memory_available);
    else if (!relay->undelivered_bytes)
        rt_conn_login_reserve(&relay->peer.conn, bytes, on_login_memory_reserved);
}

static void on_memory_available(struct rt_account_wait *wait) {
    header_forward_if_room(rt_container_of(wait, struct real_nng_relay, room));
}

void real_nng_relay_delivered(struct real_nng_relay *relay, size_t size) {
    assert(relay->undelivered_bytes >= size + MESSAGE_OVERHEAD);
    relay->undelivered_bytes -= size + MESSAGE_OVERHEAD;
    rt_conn_login_unreserve(&relay->peer.conn);
    charge_update(relay);
    header_forward_if_room(relay);
}

void real_nng_relay_log_in(struct real_nng_relay *relay, struct rt_account *account) {
    if (relay->is_logged_in && account == relay->account) return;
    struct rt_account *before = relay->account;
    relay->is_logged_in = true;
    relay->account = rt_account_hold(account);
    rt_conn_set_account(&relay->peer.conn, account);
    if (relay->library.is_alive) rt_conn_set_account(&relay->library.conn, account);
    rt_charge_end(&relay->charge);
    charge_update(relay);
    rt_account_drop(before);
    header_forward_if_room(relay);
}

// PASSING BYTES

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    const struct real_nng_side *side = SIDE_OF(conn);
    size_t piece = have.size < PIECE_BYTES ? have.size : PIECE_BYTES;
    if (side == &side->relay->peer && side->relay->awaits_head)
        *size = HEAD_BYTES;
    else if (side->body_rest)
        *size = side->body_rest < piece ? (size_t)side->body_rest : piece;
    else
        *size = side->has_greeted ? side->header_size : REAL_NNG_GREETING_SIZE;
    return RT_OK;
}

static void greeting_handle(struct real_nng_relay *relay, struct rt_bytes greeting) {
    if (!rt_bytes_starts_with(greeting, RT_BYTES_LITERAL("\0SP\0")))
        return rt_conn_close(&relay->peer.conn, RT_EPROTO);
    memcpy(relay->greeting, greeting.data, sizeof(relay->greeting));
    relay->peer.has_greeted = true;
    rt_conn_pause(&relay->peer.conn);
    relay->events->on_greeting(relay);
}

static void header_handle(struct real_nng_relay *relay, struct rt_bytes header) {
    struct rt_reader reader = rt_reader_over(rt_bytes_skip(header, header.size - LENGTH_SIZE));
    uint64_t size = rt_read_be64(&reader);
    if (header.size == IPC_HEADER_SIZE && !rt_bytes_starts_with(header, IPC_PREFIX))
        return rt_conn_close(&relay->peer.conn, RT_EPROTO);
    if (size > relay->message_size_max) return rt_conn_close(&relay->peer.conn, RT_ETOOBIG);
    relay->peer.body_rest = size;
    relay->awaits_head = !relay->is_logged_in && size > HEAD_BYTES;
    relay->keeps_header = !relay->awaits_head;
    header_forward_if_room(relay);
}

// Offers the head of a large message for a login, so that a peer with valid credentials does not
// wait for memory among peers that have none.
static void head_handle(struct real_nng_relay *relay, struct rt_bytes head) {
    rt_buf_append(&relay->head, head);
    relay->awaits_head = false;
    if (!relay->is_logged_in) relay->events->on_head(relay, head);
    relay->keeps_header = true;
    charge_update(relay);
    header_forward_if_room(relay);
}

static void peer_frame_pass(struct real_nng_relay *relay, struct rt_bytes bytes) {
    if (!relay->peer.has_greeted) return greeting_handle(relay, bytes);
    if (!relay->library.is_alive) return;
    if (relay->awaits_head) {
        head_handle(relay, bytes);
    } else if (relay->peer.body_rest) {
        relay->peer.body_rest -= bytes.size;
        rt_conn_send(&relay->library.conn, bytes);
    } else {
        header_handle(relay, bytes);
    }
    if (rt_conn_is_full(&relay->library.conn)) rt_conn_pause(&relay->peer.conn);
}

static void outbox_write(struct real_nng_relay *relay) {
    bool is_ipc = relay->peer.header_size == IPC_HEADER_SIZE;
    if (!relay->library.has_greeted) return;
    real_nng_outbox_write(&relay->outbox, &relay->peer.conn,
                          is_ipc ? IPC_PREFIX : RT_BYTES(NULL, 0));
    charge_update(relay);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct real_nng_relay *relay = SIDE_OF(conn)->relay;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    if (conn == &relay->peer.conn) return peer_frame_pass(relay, bytes);
    relay->library.has_greeted = true;
    rt_conn_send(&relay->peer.conn, bytes);
    outbox_write(relay);
}

static void on_drained(struct rt_conn *conn) {
    struct real_nng_relay *relay = SIDE_OF(conn)->relay;
    if (conn == &relay->peer.conn)
        outbox_write(relay);
    else
        peer_resume(relay);
}

bool real_nng_relay_has_peer(const struct real_nng_relay *relay) {
    return rt_conn_is_open(&relay->peer.conn);
}

void real_nng_relay_send(struct real_nng_relay *relay, struct real_nng_message *message,
                         struct real_nng_outbox_limits limits) {
    if (!real_nng_relay_has_peer(relay)) return;
    real_nng_outbox_add(&relay->outbox, message, limits);
    outbox_write(relay);
}

// ENDING

// Half-closes the library's side once all is sent. It reads the rest, and hangs up.
static void on_half_close_timer(struct rt_timer *timer) {
    struct real_nng_relay *relay = rt_container_of(timer, struct real_nng_relay, end_timer);
    const struct rt_conn *conn = &relay->library.conn;
    if (!rt_conn_is_open(conn) || rt_conn_queued_bytes(conn))
        return rt_timer_after(timer, END_POLL_MS * RT_NS_PER_MS);
    shutdown(relay->library_fd, SHUT_WR);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct real_nng_relay *relay = SIDE_OF(conn)->relay;
    (void)why;
    SIDE_OF(conn)->is_alive = false;
    if (!relay->peer.is_alive) {
        real_nng_outbox_clear(&relay->outbox);
        rt_timer_cancel(&relay->message_timer);
        rt_account_wait_cancel(&relay->room);
        charge_update(relay);
    }
    if (relay->library.is_alive) return rt_timer_after(&relay->end_timer, 0);
    rt_timer_cancel(&relay->end_timer);
    if (relay->peer.is_alive) return rt_conn_close(&relay->peer.conn, RT_OK);
    relay->events->on_ended(relay);
}

void real_nng_relay_abort(struct real_nng_relay *relay) {
    if (relay->peer.is_alive) rt_conn_close(&relay->peer.conn, RT_OK);
    if (relay->library.is_alive && !relay->library.has_greeted)
        rt_conn_close(&relay->library.conn, RT_OK);
}

bool real_nng_relay_has_ended(const struct real_nng_relay *relay) {
    return !relay->peer.is_alive && !relay->library.is_alive;
}

void real_nng_relay_fini(struct real_nng_relay *relay) {
    rt_buf_fini(&relay->head);
    rt_charge_end(&relay->charge);
    rt_account_drop(relay->account);
}

// OPENING

// `may_stall` turns off the stall timeout: for the library, which waits while a message is held,
// and for a subscriber, whose messages are shared and limited. The budget never pauses a side
// within a message, whose memory is already charged.
static void side_open(struct real_nng_relay *relay, struct real_nng_side *side,
                      struct rt_incoming *incoming, bool may_stall) {
    static const struct rt_conn_events events = {
        .name = "nng", .on_frame = on_frame, .on_closed = on_closed, .on_drained = on_drained};
    const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                              .measure = frame_measure,
                                              .frame_size_max = PIECE_BYTES,
                                              .out_high_bytes = PIECE_BYTES,
                                              .open_timeout_ms = GREETING_TIMEOUT_MS,
                                              .frame_timeout_ms = RT_NO_TIMEOUT,
                                              .stall_timeout_ms = may_stall ? RT_NO_TIMEOUT : 0,
                                              .is_mostly_idle = true};
    side->relay = relay;
    side->header_size = incoming->transport == &real_ipc ? IPC_HEADER_SIZE : LENGTH_SIZE;
    side->is_alive = true;
    rt_conn_accept(&side->conn, incoming->loop, incoming, &events, &options);
}

void real_nng_relay_accept(struct real_nng_relay *relay, struct rt_incoming *incoming,
                           const struct rt_nng_options *options,
                           const struct real_nng_relay_events *events) {
    *relay =
        (struct real_nng_relay){.events = events, .message_size_max = options->message_size_max};
    real_nng_outbox_init(&relay->outbox);
    rt_timer_init(&relay->end_timer, incoming->loop, on_half_close_timer, "nng relay");
    rt_timer_init(&relay->message_timer, incoming->loop, message_time_check, "nng message");
    side_open(relay, &relay->peer, incoming, options->protocol == RT_NNG_PUB);
    rt_conn_await_login(&relay->peer.conn);
}

void real_nng_relay_join(struct real_nng_relay *relay, int fd) {
    relay->library_fd = fd;
    side_open(relay, &relay->library, real_ipc_incoming(relay->peer.conn.loop, fd), true);
    if (relay->is_logged_in) rt_conn_set_account(&relay->library.conn, relay->account);
    if (relay->peer.is_alive)
        rt_conn_resume(&relay->peer.conn);
    else
        rt_timer_after(&relay->end_timer, 0);
}
