// nng's sockets on the real and the simulated machine, seen by a peer that writes the wire format
// itself. tests/interop/listeners/test_nng.py has real clients, ipc:// and TLS.
#include <criterion/criterion.h>
#include <stdlib.h>

#include "runtime/nng_socket.h"
#include "runtime/stream.h"
#include "tests/lib/harness.h"
#include "runtime/backend.h"

#define GREETING(protocol) "\0SP\0\0" protocol "\0\0"
#define LENGTH(byte) "\0\0\0\0\0\0\0" byte

// The peer sends `sent`, and the case ends when it has received `expected`. If `is_cut` is set,
// the server must then close the connection.
struct script {
    enum rt_nng_protocol protocol;
    struct rt_bytes sent, expected;
    const char *bodies;  // of the messages that the server gets, joined
    bool is_cut;
};

static struct {
    struct harness harness;
    const struct script *script;
    struct rt_nng_socket socket;
    struct rt_nng_route first_route;
    struct rt_timer timer;
    struct rt_conn peer;
    struct rt_buf received, bodies;
} run;

static void on_message(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                       struct rt_bytes body) {
    HARNESS_CHECK(&run.harness, !socket->is_paused && rt_nng_peer_count(socket) == 1);
    rt_buf_append(&run.bodies, body);
    if (run.script->protocol == RT_NNG_PULL) {
        HARNESS_CHECK(&run.harness, route->size == 0);
        return rt_nng_pause(socket);
    }
    HARNESS_CHECK(&run.harness, rt_nng_can_reply(socket, route));
    if (!run.first_route.size) {
        run.first_route = *route;
        return;
    }
    rt_nng_reply(socket, route, RT_BYTES_LITERAL("2"), body);
    rt_nng_reply(socket, &run.first_route, RT_BYTES_LITERAL("1"), RT_BYTES(NULL, 0));
}

static void on_socket_closed(struct rt_nng_socket *socket) {
    (void)socket;
    rt_buf_fini(&run.received);
    rt_buf_fini(&run.bodies);
    harness_end(&run.harness);
}

static bool is_played(void) {
    return rt_bytes_equal(rt_buf_bytes(&run.bodies), rt_bytes_of(run.script->bodies)) &&
           rt_bytes_starts_with(rt_buf_bytes(&run.received), run.script->expected);
}

// A server pauses for good. Lifting the pause shows what the socket has held back.
static void pause_lift(void) {
    if (!run.socket.is_paused || run.socket.is_closing) return;
    run.socket.is_paused = false;
    rt_loop_machine(run.socket.loop)->backend->nng->pause_changed(&run.socket);
}

static void tick_fire(struct rt_timer *timer) {
    rt_timer_after(timer, 5 * RT_NS_PER_MS);
    pause_lift();
    if (run.script->protocol == RT_NNG_PUB)
        rt_nng_broadcast(&run.socket, RT_BYTES_LITERAL("t "), RT_BYTES_LITERAL("\0x"));
    if (is_played() && !run.script->is_cut) rt_conn_close(&run.peer, RT_OK);
}

// The route of a peer that has gone stays harmless.
static void departure_fire(struct rt_timer *timer) {
    if (rt_nng_peer_count(&run.socket) ||
        (run.first_route.size && rt_nng_can_reply(&run.socket, &run.first_route)))
        return rt_timer_after(timer, 5 * RT_NS_PER_MS);
    if (run.first_route.size)
        rt_nng_reply(&run.socket, &run.first_route, RT_BYTES_LITERAL("late"), RT_BYTES(NULL, 0));
    rt_nng_close(&run.socket);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;
    rt_buf_append(&run.received, rt_frame_bytes(frame, 0, frame->size));
}

static void on_peer_closed(struct rt_conn *conn, rt_err why) {
    (void)why;
    HARNESS_CHECK(&run.harness, is_played());
    rt_timer_cancel(&run.timer);
    rt_timer_init(&run.timer, conn->loop, departure_fire, "test.departure");
    rt_timer_after(&run.timer, 0);
}

static void case_start(struct harness *harness, struct rt_loop *loop) {
    static const struct rt_nng_events events = {on_message, on_socket_closed, NULL};
    static const struct rt_conn_events peer_events = {
        .name = "peer", .on_frame = on_frame, .on_closed = on_peer_closed};
    const struct rt_nng_options options = {.protocol = run.script->protocol,
                                           .urls = harness->listen,
                                           .message_size_max = 100,
                                           .peers_max = 4};
    struct rt_why why = {{0}};
    rt_loop_may_block(loop);
    if (rt_nng_open(&run.socket, loop, &options, &events, &why))
        return harness_fail(harness, "%s", why.text);
    harness_ready(harness, (uint16_t)strtoul(strrchr(run.socket.urls[0], ':') + 1, NULL, 10));
    rt_conn_dial(&run.peer, loop, harness->dial, &peer_events,
                 &(struct rt_stream_options){.framing = RT_FRAMES_RAW});
    rt_conn_send(&run.peer, run.script->sent);
    rt_timer_init(&run.timer, loop, tick_fire, "test.tick");
    rt_timer_after(&run.timer, 0);
}

static void play_on_both_machines(const struct script *script) {
    for (int is_real = 0; is_real < 2; is_real++) {
        memset(&run, 0, sizeof(run));
        run.script = script;
        run.harness.sides[0].start = case_start;
        cr_assert(is_real ? harness_run_real(&run.harness) : harness_run_sim(&run.harness),
                  "%s: %s", is_real ? "real" : "simulated", run.harness.failure);
    }
}

Test(runtime_nng_socket, replies_find_their_requests_in_any_order_and_through_devices) {
    play_on_both_machines(&(struct script){
        RT_NNG_REP,
        RT_BYTES_LITERAL(GREETING("\x30")
                             LENGTH("\5") "\x80\0\0\1p" LENGTH("\11") "\0\0\0\7\x80\0\0\2q"),
        RT_BYTES_LITERAL(GREETING("\x31")
                             LENGTH("\12") "\0\0\0\7\x80\0\0\0022q" LENGTH("\5") "\x80\0\0\0011"),
        .bodies = "pq"});
}

Test(runtime_nng_socket, a_paused_socket_keeps_pushed_messages_in_order) {
    play_on_both_machines(&(struct script){
        RT_NNG_PULL,
        RT_BYTES_LITERAL(GREETING("\x50") LENGTH("\1") "x" LENGTH("\0") LENGTH("\2") "yz"),
        RT_BYTES_LITERAL(GREETING("\x51")), .bodies = "xyz"});
}

Test(runtime_nng_socket, a_subscriber_gets_head_and_payload_as_one_message) {
    play_on_both_machines(&(struct script){RT_NNG_PUB, RT_BYTES_LITERAL(GREETING("\x21")),
                                           RT_BYTES_LITERAL(GREETING("\x20") LENGTH("\4") "t \0x"),
                                           .bodies = ""});
}

Test(runtime_nng_socket, a_peer_that_announces_too_much_is_disconnected) {
    play_on_both_machines(&(struct script){RT_NNG_PULL,
                                           RT_BYTES_LITERAL(GREETING("\x50") LENGTH("\x65")),
                                           .bodies = "", .is_cut = true});
}

Test(runtime_nng_socket, a_peer_with_another_protocol_is_disconnected) {
    play_on_both_machines(&(struct script){RT_NNG_REP,
                                           RT_BYTES_LITERAL(GREETING("\x50") LENGTH("\1") "x"),
                                           .bodies = "", .is_cut = true});
}

Test(runtime_nng_socket, urls_are_checked_without_listening) {
    static const char *const invalid[] = {
        "/tmp/x",        "ws://h:1", "inproc://x",   "tcp://h",
        "tcp://h:65536", "ipc://",   "ipc://a,nope", "ipc://1,ipc://2,ipc://3,ipc://4,ipc://5"};
    char too_long[120] = "ipc://";
    memset(too_long + 6, 'x', 108);
    cr_assert_eq(rt_nng_urls_check("", NULL), RT_OK);
    cr_assert_eq(rt_nng_urls_check("ipc:///a b , tcp://*:0,tls+tcp://[::1]:9", NULL), RT_OK);
    cr_assert_neq(rt_nng_urls_check(too_long, NULL), RT_OK);
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        cr_assert_neq(rt_nng_urls_check(invalid[i], NULL), RT_OK, "%s", invalid[i]);
}

// HELD MESSAGES. The first peer pushes a, b and c and hangs up. Its a is held until the second
// peer's x and y have passed, and its b until the next turn, or until the socket closes.

static struct {
    struct rt_conn peers[2];
    unsigned open_count;  // the peers and the socket
    uint32_t sender;
    const char *expected;
} holding;

static void holding_part_ended(void) {
    if (--holding.open_count == 0) on_socket_closed(&run.socket);
}

static void on_holding_socket_closed(struct rt_nng_socket *socket) {
    (void)socket;
    holding_part_ended();
}

static void on_pusher_closed(struct rt_conn *conn, rt_err why) {
    (void)conn, (void)why;
    holding_part_ended();
}

static void on_pusher_greeted(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)frame;
    if (conn->stats.in_bytes < 8) return;
    rt_conn_send(conn, conn == holding.peers
                           ? RT_BYTES_LITERAL(LENGTH("\1") "a" LENGTH("\1") "b" LENGTH("\1") "c")
                           : RT_BYTES_LITERAL(LENGTH("\1") "x" LENGTH("\1") "y"));
    rt_conn_finish(conn);
}

static void pusher_dial(struct rt_conn *conn) {
    static const struct rt_conn_events events = {
        .name = "pusher", .on_frame = on_pusher_greeted, .on_closed = on_pusher_closed};
    holding.open_count++;
    rt_conn_dial(conn, run.socket.loop, run.harness.dial, &events,
                 &(struct rt_stream_options){.framing = RT_FRAMES_RAW});
    rt_conn_send(conn, RT_BYTES_LITERAL(GREETING("\x50")));
}

static void holding_step_fire(struct rt_timer *timer) {
    (void)timer;
    if (run.bodies.size == strlen(holding.expected)) return rt_nng_close(&run.socket);
    rt_nng_release(&run.socket, holding.sender);
}

static void on_message_to_hold(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                               struct rt_bytes body) {
    (void)route;
    rt_buf_append(&run.bodies, body);
    size_t count = run.bodies.size;
    HARNESS_CHECK(&run.harness,
                  rt_bytes_starts_with(rt_bytes_of(holding.expected), rt_buf_bytes(&run.bodies)));
    if (count == 1 || count == 5) holding.sender = rt_nng_hold(socket);
    if (count == 1) pusher_dial(&holding.peers[1]);
    if (count == 3 || count == 5 || count == 7) rt_timer_after(&run.timer, 0);
}

static void holding_start(struct harness *harness, struct rt_loop *loop) {
    static const struct rt_nng_events events = {on_message_to_hold, on_holding_socket_closed, NULL};
    const struct rt_nng_options options = {
        .protocol = RT_NNG_PULL, .urls = harness->listen, .message_size_max = 100, .peers_max = 4};
    struct rt_why why = {{0}};
    rt_loop_may_block(loop);
    if (rt_nng_open(&run.socket, loop, &options, &events, &why))
        return harness_fail(harness, "%s", why.text);
    harness_ready(harness, (uint16_t)strtoul(strrchr(run.socket.urls[0], ':') + 1, NULL, 10));
    rt_timer_init(&run.timer, loop, holding_step_fire, "test.step");
    holding.open_count = 1;
    pusher_dial(&holding.peers[0]);
}

static void hold_on_both_machines(const char *expected) {
    for (int is_real = 0; is_real < 2; is_real++) {
        memset(&run, 0, sizeof(run));
        holding.expected = expected;
        run.harness.sides[0].start = holding_start;
        cr_assert(is_real ? harness_run_real(&run.harness) : harness_run_sim(&run.harness),
                  "%s: %s", is_real ? "real" : "simulated", run.harness.failure);
    }
}

Test(runtime_nng_socket, a_held_message_stops_only_its_connection_and_outlasts_it) {
    hold_on_both_machines("axyabbc");
}

Test(runtime_nng_socket, a_socket_closes_while_a_message_is_held) {
    hold_on_both_machines("axyab");
}
