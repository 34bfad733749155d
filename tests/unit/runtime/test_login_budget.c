// The memory of connections that have not logged in. A peer connects every few milliseconds.
// tests/interop/listeners/test_ports.py has HTTP and the protocols.
#include <criterion/criterion.h>

#include "runtime/login/login_budget.h"
#include "tests/lib/certificates.h"
#include "tests/lib/harness.h"

enum { PEERS = 40, STEP_MS = 20, MIB = 1 << 20 };

static struct {
    struct harness harness;
    struct rt_listener listener;
    struct rt_timer timer;
    struct rt_conn dialed[PEERS], accepted[PEERS];
    unsigned dial_count, accept_count, open_count;
    size_t (*announced)(unsigned peer);  // a fifth of it is sent; 0: the peer is silent
    size_t reserved_bytes;               // for each peer; 0: none
    uint64_t end_ms;
    struct rt_tls server_tls, client_tls;  // With TLS, only the last peer completes a handshake.

    rt_err ends[PEERS];  // before `end_ms`
    uint64_t granted_ns[PEERS], closed_ns[PEERS];
    size_t login_peak_bytes, login_end_bytes;
} run;

static void part_ended(void) {
    if (--run.open_count) return;
    const struct rt_budget *budget = &rt_loop_machine(run.listener.loop)->login_budget;
    run.login_peak_bytes = budget->peak_bytes;
    run.login_end_bytes = rt_budget_used(budget);
    harness_end(&run.harness);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn, (void)frame;
}

static void on_dialed_closed(struct rt_conn *conn, rt_err why) {
    (void)conn, (void)why;
    part_ended();
}

static void on_accepted_closed(struct rt_conn *conn, rt_err why) {
    run.ends[conn - run.accepted] = why;
    run.closed_ns[conn - run.accepted] = rt_loop_now(conn->loop);
    part_ended();
}

static void on_granted(struct rt_conn *conn) {
    run.granted_ns[conn - run.accepted] = rt_loop_now(conn->loop);
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "server", .on_frame = on_frame, .on_closed = on_accepted_closed};
    struct rt_conn *conn = &run.accepted[run.accept_count++];
    (void)listener;
    run.open_count++;
    rt_conn_accept(conn, loop, incoming, &events,
                   &(struct rt_stream_options){.frame_size_max = (size_t)8 * MIB});
    rt_conn_await_login(conn);
    if (run.reserved_bytes) rt_conn_login_reserve(conn, run.reserved_bytes, on_granted);
}

static void on_listener_closed(struct rt_listener *listener) {
    (void)listener;
    part_ended();
}

static void run_end(struct rt_timer *timer) {
    (void)timer;
    rt_listener_close(&run.listener);
    for (unsigned i = 0; i < run.accept_count; i++) rt_conn_close(&run.accepted[i], RT_OK);
}

static void on_secured(struct rt_conn *conn) {
    (void)conn;
    rt_timer_after(&run.timer, 0);
}

static void handshake_begin(struct rt_conn *conn, const struct rt_conn_events *stalling) {
    static const struct rt_conn_events events = {
        .name = "peer", .on_open = on_secured, .on_frame = on_frame, .on_closed = on_dialed_closed};
    if (run.dial_count == PEERS)
        return rt_conn_dial(conn, run.listener.loop, run.harness.dial, &events,
                            &(struct rt_stream_options){.tls = &run.client_tls});
    rt_conn_dial(conn, run.listener.loop, run.harness.dial + strlen("tls+"), stalling, NULL);
    rt_conn_send(conn, RT_BYTES_LITERAL("\x16"));
}

static void peer_dial(struct rt_timer *timer) {
    static const struct rt_conn_events events = {
        .name = "peer", .on_frame = on_frame, .on_closed = on_dialed_closed};
    static const uint8_t zeroes[MIB];
    size_t size = run.announced ? run.announced(run.dial_count) : 0;
    const uint32_t length = RT_BIG_ENDIAN(32, (uint32_t)size);
    struct rt_conn *conn = &run.dialed[run.dial_count++];
    run.open_count++;
    if (run.server_tls.cert_file)
        handshake_begin(conn, &events);
    else
        rt_conn_dial(conn, run.listener.loop, run.harness.dial, &events, NULL);
    if (size) rt_conn_send(conn, RT_BYTES(&length, sizeof(length)));
    rt_conn_send(conn, RT_BYTES(zeroes, size / 5));
    if (run.dial_count < PEERS) return rt_timer_after(timer, STEP_MS * RT_NS_PER_MS);
    rt_timer_init(timer, run.listener.loop, run_end, "test.end");
    rt_timer_after(timer, run.end_ms * RT_NS_PER_MS);
}

// Each pool then has 1 MiB.
static void case_start(struct harness *harness, struct rt_loop *loop) {
    static const struct rt_listener_events events = {"server", on_incoming, on_listener_closed};
    rt_loop_machine(loop)->login_budget.limit_bytes = MIB;
    rt_loop_machine(loop)->budget.limit_bytes = (size_t)32 * MIB;
    if (rt_listener_open(&run.listener, loop, harness->listen, &events, false, &run.server_tls,
                         NULL))
        return harness_fail(harness, "cannot listen");
    harness_ready(harness, rt_listener_port(&run.listener));
    run.open_count = 1;
    rt_timer_init(&run.timer, loop, peer_dial, "test.dial");
    rt_timer_after(&run.timer, 0);
}

static void play(uint64_t end_ms) {
    run.end_ms = end_ms;
    run.harness.sides[0].start = case_start;
    cr_assert(harness_run_sim(&run.harness), "%s", run.harness.failure);
    cr_expect_eq(run.login_end_bytes, 0);
}

static size_t large_but_for_the_first_two(unsigned peer) {
    return peer == 0 ? 0 : peer == 1 ? (size_t)2 * MIB : 200000;
}

Test(runtime_login_budget, the_oldest_heavy_holders_are_closed_and_a_light_one_stays) {
    run.announced = large_but_for_the_first_two;
    play(1000);
    cr_expect_eq(run.ends[0], RT_OK);
    cr_expect_eq(run.ends[1], RT_ETOOBIG);
    for (unsigned i = 2; i < PEERS / 2; i++) cr_expect_eq(run.ends[i], RT_ECANCELED, "peer %u", i);
    cr_expect_eq(run.ends[PEERS - 1], RT_OK);
    cr_expect_lt(run.login_peak_bytes, (size_t)2 * MIB);
}

Test(runtime_login_budget, reservations_have_their_time_and_are_served_from_both_ends) {
    run.reserved_bytes = 600000;
    play(5000);
    cr_expect(run.ends[0] == RT_ECANCELED && run.ends[PEERS - 1] == RT_ECANCELED);
    cr_expect_geq(run.closed_ns[0] - run.granted_ns[0], 2 * RT_NS_PER_S);
    cr_expect(run.granted_ns[0] < run.granted_ns[PEERS - 1] &&
              run.granted_ns[PEERS - 1] < run.granted_ns[1]);
    cr_expect(!run.granted_ns[2] && run.ends[1] == RT_OK && run.ends[2] == RT_OK);
}

Test(runtime_login_budget, a_reservation_above_the_limit_is_granted_alone) {
    run.reserved_bytes = (size_t)5 * MIB;
    play(1000);
    cr_expect(run.granted_ns[0] && run.ends[0] == RT_OK);
    cr_expect_lt(run.login_peak_bytes, (size_t)6 * MIB);
}

Test(runtime_login_budget, a_tls_client_gets_in_beside_handshakes_that_stall) {
    struct certificates files;
    cr_assert(certificates_make(&files));
    run.server_tls = (struct rt_tls){.cert_file = files.server_cert, .key_file = files.server_key};
    run.client_tls = (struct rt_tls){.ca_file = files.ca, .server_name = "localhost"};
    run.end_ms = 3600000;
    run.harness.transport = "tls+tcp";
    run.harness.sides[0].start = case_start;
    cr_expect(harness_run_real(&run.harness), "%s", run.harness.failure);
    cr_expect_eq(run.ends[0], RT_ECANCELED);
    cr_expect_lt(run.login_peak_bytes, (size_t)2 * MIB);
    certificates_remove(&files);
}
