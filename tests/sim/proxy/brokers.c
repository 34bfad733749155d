#include <stdio.h>
#include <string.h>

#include "runtime/http/http_body.h"
#include "tests/sim/proxy/world.h"

static const char *const names[BROKERS + 1] = {"broker0", "broker1", "decoy"};

// READING WITH BREAKS

static void nap_end(struct rt_timer *timer) {
    struct nap *nap = rt_container_of(timer, struct nap, timer);
    if (*nap->reads) return rt_conn_resume(nap->conn);
    rt_timer_after(timer, 100 * RT_NS_PER_MS);
}

void nap_init(struct nap *nap, struct rt_loop *loop, struct rt_conn *conn, const bool *reads) {
    nap->conn = conn;
    nap->reads = reads;
    rt_timer_init(&nap->timer, loop, nap_end, "nap");
}

void nap_consider(struct nap *nap) {
    struct rt_random *random = rt_loop_random(nap->timer.loop);
    if (*nap->reads && !rt_random_chance(random, 150000)) return;
    rt_conn_pause(nap->conn);
    rt_timer_after(&nap->timer, rt_random_below(random, 800) * RT_NS_PER_MS);
}

static rt_err frame_measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    (void)conn;
    *size = proxy_frame_measure(have, false);
    return RT_OK;
}

struct rt_stream_options frame_options(void) {
    return (struct rt_stream_options){.framing = RT_FRAMES_MEASURED,
                                      .measure = frame_measure,
                                      .out_bytes_max = 256 << 20,
                                      .stall_timeout_ms = RT_NO_TIMEOUT};
}

// PULSAR'S PROTOCOL

struct peer {
    struct rt_conn conn;
    struct world_broker *broker;
    struct nap nap;
};

static void lookup_answer(struct peer *peer, const struct proto_pulsar_lookup *lookup) {
    unsigned owner = peer->broker->world->owner;
    char url[32];
    snprintf(url, sizeof(url), "pulsar://%s:%d", names[owner], PULSAR_PORT);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_LOOKUP_RESPONSE,
        .lookup_response = {.request_id = lookup->request_id,
                            .response = owner == peer->broker->index ? PROTO_PULSAR_LOOKUP_CONNECT
                                                                     : PROTO_PULSAR_LOOKUP_REDIRECT,
                            .has_response = true,
                            .broker_service_url = rt_bytes_of(url),
                            .has_broker_service_url = true}};
    proxy_command_send(&peer->conn, &answer);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct proto_pulsar_command command, answer = {.type = PROTO_PULSAR_PONG};
    struct rt_arena arena = {0};
    if (proxy_frame_decode(bytes, &arena, &command)) {
        rt_sim_fail(peer->broker->world->sim, "a broker got a damaged frame");
    } else if (command.type == PROTO_PULSAR_LOOKUP) {
        lookup_answer(peer, &command.lookup);
    } else if (command.type == PROTO_PULSAR_SEND) {
        rt_conn_send(conn, bytes);
        nap_consider(&peer->nap);
    } else {
        if (command.type == PROTO_PULSAR_CONNECT) answer.type = PROTO_PULSAR_CONNECTED;
        if (command.type == PROTO_PULSAR_PRODUCER) answer.type = PROTO_PULSAR_PRODUCER_SUCCESS;
        proxy_command_send(conn, &answer);
    }
    rt_arena_fini(&arena);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    (void)why;
    rt_timer_cancel(&peer->nap.timer);
    rt_free(peer);
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "broker", .on_frame = on_frame, .on_closed = on_closed};
    const struct rt_stream_options options = frame_options();
    struct peer *peer = RT_NEW(struct peer);
    peer->broker = rt_container_of(listener, struct world_broker, listener);
    if (peer->broker->index == BROKERS)
        rt_sim_fail(peer->broker->world->sim, "the decoy was dialed");
    nap_init(&peer->nap, loop, &peer->conn, &peer->broker->world->brokers_read);
    rt_conn_accept(&peer->conn, loop, incoming, &events, &options);
}

// HTTP

static struct world_broker *broker_of(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct world_broker, owner);
}

static void get_brokers(struct rt_http_request *request) {
    if (!broker_of(request)->world->allows_discovery)
        return rt_http_reply_reason(request, 401, "no");
    rt_http_reply(request, 200, NULL, RT_BYTES_LITERAL("[\"broker0:8080\", \"broker1:8080\"]"));
}

static void get_report(struct rt_http_request *request) {
    rt_http_reply(request, 200, NULL,
                  rt_bytes_of(rt_arena_print(rt_http_arena(request),
                                             "{\"pulsarServiceUrl\": \"pulsar://%s:%d\"}",
                                             names[broker_of(request)->index], PULSAR_PORT)));
}

struct echo {
    struct rt_http_request *request;
    struct rt_http_body_reader reader;
    struct rt_http_drain drain;
    bool redirects;
};

static void redirect(struct rt_http_request *request) {
    rt_http_reply_header(request, "Location", "http://broker1:8080/admin/echo");
    rt_http_reply(request, 307, NULL, RT_BYTES(NULL, 0));
}

static void on_piece(struct rt_http_body_reader *reader, struct rt_bytes bytes) {
    struct echo *echo = rt_container_of(reader, struct echo, reader);
    if (echo->redirects) return redirect(echo->request);
    if (!rt_http_reply_chunk(echo->request, bytes)) rt_http_body_pause(echo->request);
}

static void on_drained(struct rt_http_drain *drain) {
    rt_http_body_resume(rt_container_of(drain, struct echo, drain)->request);
}

static void on_ended(struct rt_http_body_reader *reader, rt_err err) {
    struct echo *echo = rt_container_of(reader, struct echo, reader);
    if (echo->redirects) return redirect(echo->request);
    if (err) return rt_http_reply_abort(echo->request);
    rt_http_reply_end(echo->request);
}

// The first broker redirects: before a body that is announced, or else within the body.
static void put_echo(struct rt_http_request *request) {
    struct echo *echo = rt_arena_zero(rt_http_arena(request), 1, sizeof(*echo));
    *echo = (struct echo){request,
                          {.piece = on_piece, .ended = on_ended},
                          {on_drained},
                          broker_of(request)->index == 0};
    if (echo->redirects && rt_http_header(request, "Expect")) return redirect(request);
    rt_http_on_drained(request, &echo->drain);
    rt_http_body_read(request, &echo->reader);
    if (!echo->redirects) rt_http_reply_begin(request, 200, NULL);
}

static bool streams_body(const struct rt_http_request *request) {
    return rt_http_matched(request)->run == put_echo;
}

// NODES

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_listener_events events = {.name = "broker", .on_incoming = on_incoming};
    static const struct rt_http_route routes[] = {
        {"GET", "/admin/v2/brokers", get_brokers, ""},
        {"GET", "/admin/v2/broker-stats/load-report", get_report, ""},
        {"PUT", "/admin/echo", put_echo, ""}};
    struct world_broker *broker = rt_container_of(program, struct world_broker, program);
    const struct rt_http_options options = {.owner = &broker->owner, .streams_body = streams_body};
    struct rt_http_server *server = NULL;
    struct rt_loop *loop = machine->loops[0];
    if (rt_listener_open(&broker->listener, loop, "tcp://*:6650", &events, false, NULL, NULL) ||
        rt_http_server_open(loop, "tcp://*:8080", routes, 3, &options, &server, NULL))
        rt_sim_fail(broker->world->sim, "a broker cannot listen");
}

void world_brokers_add(struct world *world) {
    for (unsigned i = 0; i <= BROKERS; i++) {
        struct world_broker *broker = &world->brokers[i];
        *broker = (struct world_broker){.program.boot = boot, .world = world, .index = i};
        broker->node = rt_sim_node_add(world->sim, names[i], 1, &broker->program);
        rt_sim_start(broker->node);
    }
}
