// A client with one connection, which it opens again whenever the connection is lost.
#include <stdio.h>

#include "tests/sim/broker/world.h"

enum { TICK_MS = 30, PING_MS = 40, TIMEOUT_MS = 3000, REDIAL_MS = 300 };

static const struct rt_stream_options streams = {.open_timeout_ms = 1000};

uint64_t peer_now(const struct peer *peer) {
    return rt_sim_now(peer->world->base.sim);
}

uint64_t peer_draw(const struct peer *peer, uint64_t below) {
    return rt_random_below(rt_sim_random(peer->world->base.sim), below);
}

void peer_send(struct peer *peer, const struct proto_pulsar_command *command) {
    struct rt_writer w = rt_writer_into(&peer->out);
    rt_buf_clear(&peer->out);
    proto_pulsar_command_encode(command, 0, &w);
    rt_conn_send(&peer->conn, rt_buf_bytes(&peer->out));
}

void peer_hang_up(struct peer *peer) {
    rt_conn_close(&peer->conn, RT_OK);
}

// COMMANDS OF THE BROKER

static void answered(struct peer *peer, uint64_t request, const struct proto_pulsar_error *error) {
    for (unsigned i = 0; i < CONSUMERS; i++) consumer_answered(&peer->consumers[i], request, error);
}

static struct consumer *consumer_find(struct peer *peer, uint64_t id) {
    if (id < CONSUMERS) return &peer->consumers[id];
    rt_sim_fail(peer->world->base.sim, "a command for an unknown consumer");
    return NULL;
}

static void consumer_told(struct peer *peer, uint64_t id,
                          const struct proto_pulsar_command *command, struct rt_bytes entry) {
    struct consumer *consumer = consumer_find(peer, id);
    if (consumer) consumer_on(consumer, command, entry);
}

static void command_run(struct peer *peer, const struct proto_pulsar_command *command,
                        struct rt_bytes entry) {
    switch ((int)command->type) {
    case PROTO_PULSAR_CONNECTED: peer->is_connected = true; return;
    case PROTO_PULSAR_PING:
        return peer_send(peer, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG});
    case PROTO_PULSAR_PONG: return check_answered(peer);
    case PROTO_PULSAR_SUCCESS: return answered(peer, command->success.request_id, NULL);
    case PROTO_PULSAR_ERROR:
        producer_on(peer, command);
        return answered(peer, command->error.request_id, &command->error);
    case PROTO_PULSAR_PRODUCER_SUCCESS:
    case PROTO_PULSAR_SEND_RECEIPT:
    case PROTO_PULSAR_SEND_ERROR:
    case PROTO_PULSAR_CLOSE_PRODUCER: return producer_on(peer, command);
    case PROTO_PULSAR_MESSAGE:
        return consumer_told(peer, command->message.consumer_id, command, entry);
    case PROTO_PULSAR_CLOSE_CONSUMER:
        return consumer_told(peer, command->close_consumer.consumer_id, command, entry);
    case PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE:
        return consumer_told(peer, command->active_change.consumer_id, command, entry);
    case PROTO_PULSAR_CONSUMER_STATS_RESPONSE:
        for (unsigned i = 0; i < CONSUMERS; i++) consumer_on(&peer->consumers[i], command, entry);
        return;
    case PROTO_PULSAR_ACK_RESPONSE:
        if (command->ack_response.has_error)
            rt_sim_fail(peer->world->base.sim, "an acknowledgement is refused");
        return;
    default:
        rt_sim_fail(peer->world->base.sim, "an unexpected command %s",
                    proto_pulsar_type_name(command->type));
    }
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command;
    rt_err err = proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts);
    rt_arena_clear(&peer->arena);
    if (!err) err = proto_pulsar_command_decode(parts.command, &peer->arena, &command);
    if (err)
        rt_sim_fail(peer->world->base.sim, "a frame that cannot be decoded");
    else
        command_run(peer, &command, parts.entry);
}

// THE CONNECTION

static void on_open(struct rt_conn *conn) {
    struct peer *peer = rt_container_of(conn, struct peer, conn);
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CONNECT,
        .connect = {.client_version = RT_BYTES_LITERAL("simulated"),
                    .protocol_version = PROTO_PULSAR_VERSION,
                    .has_protocol_version = true}};
    peer->proven_ns = peer_now(peer);
    peer_send(peer, &command);
}

static void lost(struct peer *peer) {
    peer->is_connected = peer->is_dialing = false;
    peer->said_count = 0;
    peer->ping_ns = peer->proven_ns = 0;
    peer->dial_ns = peer_now(peer) + peer_draw(peer, REDIAL_MS) * RT_NS_PER_MS;
    moving_lost(peer);
    producer_lost(peer);
    for (unsigned i = 0; i < CONSUMERS; i++) consumer_lost(&peer->consumers[i]);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)why;  // it connects again after any error
    lost(rt_container_of(conn, struct peer, conn));
}

static const struct rt_conn_events events = {
    .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};

static void on_tick(struct rt_timer *timer) {
    struct peer *peer = rt_container_of(timer, struct peer, tick);
    uint64_t now_ns = peer_now(peer);
    rt_timer_after(timer, (1 + peer_draw(peer, TICK_MS)) * RT_NS_PER_MS);
    if (!peer->is_dialing && now_ns >= peer->dial_ns) {
        peer->is_dialing = true;
        peer->proven_ns = now_ns;
        return rt_conn_dial(&peer->conn, peer->loop, "tcp://x:6650", &events, &streams);
    }
    bool is_silent = now_ns - peer->proven_ns > TIMEOUT_MS * RT_NS_PER_MS;
    if (!peer->is_connected && peer->is_dialing && is_silent) return peer_hang_up(peer);
    if (!peer->is_connected) return;
    if (peer->ping_ns && now_ns - peer->ping_ns > TIMEOUT_MS * RT_NS_PER_MS)
        return peer_hang_up(peer);
    if (peer->index < PRODUCERS) producer_turn(peer);
    for (unsigned i = 0; i < CONSUMERS; i++) consumer_turn(&peer->consumers[i]);
    if (!peer->world->is_ending) moving_turn(peer);
    if (peer->ping_ns || now_ns - peer->proven_ns < PING_MS * RT_NS_PER_MS) return;
    peer->ping_ns = now_ns;
    peer_send(peer, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PING});
}

// THE PROCESS

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct peer *peer = rt_container_of(program, struct peer, program);
    peer->loop = rt_machine_loop(machine, 0);
    rt_timer_init(&peer->tick, peer->loop, on_tick, "test.tick");
    rt_timer_after(&peer->tick, 0);
}

// A client that crashes keeps its records of sent and received entries, as if they were on disk.
static void crashed(struct rt_sim_program *program) {
    struct peer *peer = rt_container_of(program, struct peer, program);
    peer->arena = (struct rt_arena){0};
    peer->out = (struct rt_buf){0};
    moving_admin_over(peer, false);
    lost(peer);
}

void peer_init(struct broker_world *world, unsigned index) {
    struct peer *peer = &world->peers[index];
    char name[8];
    snprintf(name, sizeof(name), "c%u", index + 1);
    peer->world = world;
    peer->index = index;
    peer->program = (struct rt_sim_program){boot, crashed};
    for (unsigned i = 0; i < CONSUMERS; i++) {
        peer->consumers[i].peer = peer;
        peer->consumers[i].kind = (enum subscription_kind)i;
        peer->consumers[i].term = 1;  // term 0 means that an entry is not held
    }
    peer->node = rt_sim_node_add(world->base.sim, name, 1, &peer->program);
}
