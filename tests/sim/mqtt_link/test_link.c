// A small shard that keeps the rules of link/README.md, and devices that check what they get. The
// shard uses few packet ids and confirms late, so that repeated acknowledgements meet reused ids.
#include <criterion/criterion.h>
#include <inttypes.h>

#include "broker/listeners/mqtt/link/front_end.h"
#include "proto/mqtt/codes.h"
#include "runtime/sim/sim.h"
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt_link/calls.h"

enum { DEVICES = 3, IDS = 5, WINDOW = 3, PAYLOAD_SIZE = 10000, REFUSED_EVERY = 7 };

#define CHECK(condition) \
    ((condition) ? (void)0 : rt_sim_fail(world.sim, "line %d: %s", __LINE__, #condition))

struct flight {
    uint64_t tag;  // 0: the id is free
    uint8_t qos;
    bool is_received, is_released;
    bool is_shared;  // the next owner forgets it
};

struct device {
    struct mqtt_channel *channel;
    bool is_connected;
    uint8_t end_code;
    uint16_t published, answered;  // they are also the packet ids
    uint64_t last_tag, qos_0_bytes;
    unsigned rooms;
    struct flight flights[IDS + 1];
};

struct session {
    struct mqtt_peer *peer;
    uint64_t last_request, last_tag;
    uint32_t age_ms;
    uint16_t stored;
    bool has_ended, cancels_will;
    struct flight flights[IDS + 1];
};

static struct world {
    struct rt_sim *sim;
    struct rt_sim_program program;
    struct rt_loop *loop;
    struct rt_timer timer;
    void (*step)(void);
    struct test_calls calls;
    struct mqtt_front_end *front;
    struct mqtt_channel_memory memory;
    struct device devices[DEVICES];
    struct session sessions[DEVICES];
    bool ignores_connects, checks_permissions;
} world;

static unsigned draw(unsigned bound) {
    return (unsigned)rt_random_below(rt_loop_random(world.loop), bound);
}

static struct mqtt_message message_of(size_t size, uint8_t qos) {
    static const uint8_t payload[PAYLOAD_SIZE];
    return (struct mqtt_message){
        .topic = RT_BYTES_LITERAL("t"), .payload = RT_BYTES(payload, size), .qos = qos};
}

static unsigned flight_count(const struct flight *flights) {
    unsigned count = 0;
    for (unsigned id = 1; id <= IDS; id++) count += flights[id].tag != 0;
    return count;
}

// THE SHARD

static void flight_send(struct session *session, uint16_t id) {
    const struct flight *flight = &session->flights[id];
    const struct mqtt_message message = message_of(draw(10) ? 1 : PAYLOAD_SIZE, 0);
    if (flight->is_received) return mqtt_peer_send_pubrel(session->peer, id, flight->tag, 0);
    mqtt_peer_deliver(
        session->peer, 0,
        &(struct mqtt_delivery){
            .message = &message, .qos = flight->qos, .packet_id = id, .tag = flight->tag});
}

static struct session *session_attach(struct mqtt_peer *peer, struct mqtt_connection_id id) {
    struct session *session = &world.sessions[id.number - 1];
    CHECK(!session->peer);
    session->peer = peer;
    session->last_request = 0;
    mqtt_peer_set_owner(peer, session);
    return session;
}

static void flights_repeat(struct session *session) {
    for (uint64_t tag = 1; tag <= session->last_tag; tag++) {
        for (unsigned id = 1; id <= IDS; id++) {
            if (session->flights[id].tag == tag) flight_send(session, (uint16_t)id);
        }
    }
}

static void on_connect(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                       const struct mqtt_connect *connect) {
    struct session *session = session_attach(peer, id);
    (void)context;
    session->age_ms = connect->age_ms;
    if (world.ignores_connects) return;
    mqtt_peer_send_connected(peer, &(struct mqtt_connected){0});
    flights_repeat(session);
}

static void on_claim(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                     const struct mqtt_device_facts *device, struct mqtt_stamp stamp) {
    (void)stamp;
    (void)context, (void)device;
    if (world.sessions[id.number - 1].has_ended) return mqtt_peer_close(peer, 0);
    flights_repeat(session_attach(peer, id));
}

static void publish_store(struct session *session, const struct mqtt_request *request) {
    if (!request->message.qos) return CHECK(!request->is_repeated);
    if (request->packet_id <= session->stored) return CHECK(request->is_repeated);
    if (++session->stored % REFUSED_EVERY == 0) session->stored++;
    CHECK(request->packet_id == session->stored);
}

static void on_request(void *owner, const struct mqtt_request *request) {
    struct session *session = owner;
    session->last_request = request->number;
    if (request->type == MQTT_REQUEST_PUBLISH) return publish_store(session, request);
    if (request->type == MQTT_REQUEST_RELEASE)
        return CHECK(request->packet_id % REFUSED_EVERY == 0);
    if (request->type == MQTT_REQUEST_DISCONNECT) {
        session->has_ended = true;
        session->cancels_will = request->disconnect.cancels_will;
        mqtt_peer_close(session->peer, 0);
        session->peer = NULL;
        return;
    }
    struct flight *flight = &session->flights[request->packet_id];
    if (flight->tag != request->tag) return;
    CHECK(flight->tag <= world.devices[session - world.sessions].last_tag);
    flight->is_received = true;
    if (request->type == MQTT_REQUEST_RECEIVED) return flight_send(session, request->packet_id);
    flight->tag = 0;
}

static void on_credit(void *owner) {
    (void)owner;  // each step asks again
}

static void on_lost(void *owner) {
    ((struct session *)owner)->peer = NULL;
}

static void shard_start(void) {
    static struct mqtt_peer_events events = {on_connect, on_claim, on_request,
                                             on_credit,  on_lost,  false};
    events.checks_permissions = world.checks_permissions;
    if (!world.calls.shard) world.calls.shard = mqtt_shard_end_open(world.loop, 1, &events, NULL);
}

static void shard_stop(void) {
    if (world.calls.shard) test_calls_stop_shard(&world.calls);
    for (struct session *session = world.sessions; session < world.sessions + DEVICES; session++) {
        session->peer = NULL;
        for (unsigned id = 1; id <= IDS; id++) {
            if (session->flights[id].is_shared) session->flights[id].tag = 0;
        }
    }
}

static void session_deliver(struct session *session) {
    uint16_t id = (uint16_t)(1 + draw(IDS));
    uint8_t qos = (uint8_t)(1 + draw(2));
    if (!session->peer || session->flights[id].tag || flight_count(session->flights) == WINDOW)
        return;
    if (!mqtt_peer_can_receive(session->peer)) return;
    session->flights[id] =
        (struct flight){.tag = ++session->last_tag, .qos = qos, .is_shared = qos == 1 && draw(2)};
    flight_send(session, id);
}

// DEVICES

static void on_closed(void *owner, uint8_t code) {
    struct device *device = owner;
    device->channel = NULL;
    device->end_code = code;
}

static void on_connected(void *owner, const struct mqtt_connected *connected) {
    struct device *device = owner;
    CHECK(!device->is_connected);
    if (connected->code) return on_closed(device, connected->code);
    device->is_connected = true;
}

static void on_answered(void *owner, const struct mqtt_answer *answer) {
    struct device *device = owner;
    bool is_refused = ++device->answered % REFUSED_EVERY == 0;
    CHECK(device->is_connected && answer->packet_id == device->answered);
    CHECK(answer->codes.data[0] == (is_refused ? PROTO_MQTT_NOT_AUTHORIZED : 0));
    CHECK(is_refused || answer->packet_id <= world.sessions[device - world.devices].stored);
}

static bool on_delivery(void *owner, const struct mqtt_delivery *delivery) {
    struct device *device = owner;
    if (!delivery->qos) {
        device->qos_0_bytes += delivery->message->payload.size;
        return true;
    }
    CHECK(delivery->tag > device->last_tag);
    CHECK(!device->flights[delivery->packet_id].tag && flight_count(device->flights) < WINDOW);
    device->last_tag = delivery->tag;
    if (!draw(20)) return false;
    device->flights[delivery->packet_id] =
        (struct flight){.tag = delivery->tag, .qos = delivery->qos};
    return true;
}

static void on_release(void *owner, uint16_t packet_id, uint8_t code) {
    struct flight *flight = &((struct device *)owner)->flights[packet_id];
    CHECK(!code && flight->tag && flight->is_received && !flight->is_released);
    flight->is_released = true;
}

static void on_room(void *owner) {
    ((struct device *)owner)->rooms++;
}

static void device_publish(struct device *device, size_t size, uint8_t qos) {
    struct mqtt_request request = {.type = MQTT_REQUEST_PUBLISH, .message = message_of(size, qos)};
    if (qos) request.packet_id = ++device->published;
    if (qos && request.packet_id % REFUSED_EVERY == 0) request.code = PROTO_MQTT_NOT_AUTHORIZED;
    mqtt_channel_request(device->channel, &request);
}

static void device_acknowledge(struct device *device) {
    struct mqtt_request request = {.packet_id = (uint16_t)(1 + draw(IDS))};
    struct flight *flight = &device->flights[request.packet_id];
    if (!flight->tag || flight->is_received != flight->is_released) return;
    request.type = flight->is_released ? MQTT_REQUEST_COMPLETE : MQTT_REQUEST_RECEIVED;
    if (flight->qos == 1) request.type = MQTT_REQUEST_ACKNOWLEDGE;
    if (request.type != MQTT_REQUEST_RECEIVED) flight->tag = 0;
    flight->is_received = true;
    mqtt_channel_request(device->channel, &request);
}

static void devices_leave(void) {
    for (struct device *device = world.devices; device < world.devices + DEVICES; device++) {
        if (!device->channel) continue;
        mqtt_channel_close(device->channel, &(struct mqtt_disconnect){.cancels_will = true});
        device->channel = NULL;
    }
}

// THE WORLD

static void tick(struct rt_timer *timer) {
    world.step();
    rt_timer_after(timer, RT_NS_PER_MS);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct mqtt_channel_events events = {on_connected, on_answered, on_delivery,
                                                      on_release,   on_room,     on_closed};
    const struct mqtt_connect connect = {.device = {.space = RT_BYTES_LITERAL("a/b"),
                                                    .client = RT_BYTES_LITERAL("c"),
                                                    .receive_max = WINDOW,
                                                    .version = PROTO_MQTT_V5}};
    (void)program;
    world.loop = machine->loops[0];
    test_calls_init(&world.calls, world.loop);
    world.front = mqtt_front_end_open(&world.calls.caller, &events);
    for (struct device *device = world.devices; device < world.devices + DEVICES; device++)
        device->channel = mqtt_channel_open(world.front, &connect, &world.memory, device);
    rt_timer_init(&world.timer, world.loop, tick, "test.step");
    rt_timer_after(&world.timer, 0);
}

static void world_close(void) {
    rt_sim_free(world.sim);
}

static void world_open(uint64_t seed) {
    world = (struct world){.sim = rt_sim_new(&(struct rt_sim_options){.seed = seed}),
                           .program.boot = boot};
    rt_sim_start(rt_sim_node_add(world.sim, "broker", 1, &world.program));
}

// Takes the step every millisecond.
static void run(void (*step)(void), uint64_t duration_ms) {
    world.step = step;
    rt_sim_run_for(world.sim, duration_ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
}

static void settle(void) {
    const struct session *session = &world.sessions[draw(DEVICES)];
    world.calls.faults_per_million = 0;
    shard_start();
    device_acknowledge(&world.devices[draw(DEVICES)]);
    if (session->peer && !draw(10)) mqtt_peer_confirm(session->peer, session->last_request);
}

static void storm(void) {
    settle();
    world.calls.faults_per_million = 5000;
    session_deliver(&world.sessions[draw(DEVICES)]);
    if (!draw(4))
        device_publish(&world.devices[draw(DEVICES)], draw(50) ? 1 : PAYLOAD_SIZE,
                       (uint8_t)draw(3));
    if (!draw(200)) shard_stop();
}

Test(mqtt_link, devices_see_a_steady_session_while_links_break, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(50, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_open(seed);
        run(storm, 4000);
        run(settle, 3000);
        for (size_t i = 0; i < DEVICES; i++) {
            const struct device *device = &world.devices[i];
            cr_assert(device->last_tag && device->answered == device->published, "seed %" PRIu64,
                      seed);
            cr_assert_eq(flight_count(world.sessions[i].flights), 0, "seed %" PRIu64, seed);
        }
        world_close();
    }
}

Test(mqtt_link, a_disconnect_reaches_a_shard_that_returns_after_the_device_has_gone) {
    world_open(1);
    run(settle, 100);
    run(shard_stop, 100);
    run(devices_leave, 60000);
    run(shard_start, 1000);
    for (size_t i = 0; i < DEVICES; i++) cr_assert(world.sessions[i].cancels_will);
    world_close();
}

Test(mqtt_link, a_connect_tells_its_age_and_is_given_up_without_its_will) {
    world_open(1);
    world.ignores_connects = true;
    run(shard_stop, 3000);
    run(shard_start, 6900);
    cr_assert(world.sessions[0].age_ms >= 3000 && !world.devices[0].end_code);
    run(shard_stop, 200);
    cr_assert_eq(world.devices[0].end_code, PROTO_MQTT_SERVER_UNAVAILABLE);
    run(shard_start, 1000);
    cr_assert(world.sessions[0].cancels_will);
    world_close();
}

static void broadcast(void) {
    const struct mqtt_message message = message_of(PAYLOAD_SIZE, 0);
    shard_start();
    for (size_t i = 0; i < DEVICES; i++) {
        struct mqtt_peer *peer = world.sessions[i].peer;
        if (peer && mqtt_peer_can_receive(peer))
            mqtt_peer_deliver(peer, 1, &(struct mqtt_delivery){.message = &message});
    }
}

static void first_block(void) {
    mqtt_channel_set_blocked(world.devices[0].channel, true);
}

static void first_unblock(void) {
    mqtt_channel_set_blocked(world.devices[0].channel, false);
}

Test(mqtt_link, a_message_crosses_once_and_a_blocked_device_stops_no_other) {
    const uint64_t *slow = &world.devices[0].qos_0_bytes;
    const uint64_t *fast = &world.devices[1].qos_0_bytes;
    world_open(1);
    run(first_block, 10);
    run(broadcast, 2000);
    run(shard_stop, 10);
    run(broadcast, 2000);
    cr_assert(*slow <= (256 << 10) + PAYLOAD_SIZE && *fast > 10 * *slow);
    cr_assert_lt(world.calls.answer_bytes, *fast + *fast / 10);
    run(first_unblock, 10);
    run(broadcast, 4000);
    cr_assert_gt(*slow, 1 << 20);
    world_close();
}

static void first_flood(void) {
    if (!mqtt_channel_is_full(world.devices[0].channel))
        device_publish(world.devices, PAYLOAD_SIZE, 1);
}

Test(mqtt_link, a_device_is_stopped_until_its_requests_are_confirmed) {
    world_open(1);
    run(shard_start, 100);
    run(first_flood, 2000);
    cr_assert(world.devices[0].published < 130 && !world.devices[0].rooms);
    cr_assert(!mqtt_channel_is_full(world.devices[1].channel));
    run(settle, 1000);
    cr_assert_eq(world.devices[0].rooms, 1);
    world_close();
}

static void front_close(void) {
    devices_leave();
    if (world.front) mqtt_front_end_close(world.front);
    world.front = NULL;
}

Test(mqtt_link, an_idle_link_stays_and_a_silent_one_is_lost) {
    world_open(1);
    run(shard_start, 100);
    world.sessions[0].last_request = 1;  // a claim would reset it
    run(shard_start, 30000);
    cr_assert(world.sessions[0].peer && world.sessions[0].last_request);
    run(front_close, 7100);
    cr_assert(!world.sessions[0].peer && !world.sessions[0].has_ended);
    world_close();
}

static void first_publish_without_topic(void) {
    if (!world.devices[0].channel) return;
    mqtt_channel_request(world.devices[0].channel, &(struct mqtt_request){0});
    device_publish(&world.devices[1], 1, 1);
}

Test(mqtt_link, an_invalid_request_ends_only_its_own_connection) {
    world_open(1);
    run(shard_start, 100);
    run(first_publish_without_topic, 100);
    run(settle, 1000);
    cr_assert_eq(world.devices[0].end_code, PROTO_MQTT_IMPLEMENTATION_ERROR);
    cr_assert(!world.sessions[0].peer && world.devices[1].answered == world.devices[1].published);
    world_close();
}

static void first_leave_check(void) {
    CHECK(mqtt_channel_leave_checks_to_shard(world.devices[0].channel));
}

static void second_keep_check(void) {
    CHECK(!mqtt_channel_leave_checks_to_shard(world.devices[1].channel));
}

Test(mqtt_link, a_device_that_needs_checks_never_reaches_a_shard_without_them) {
    world_open(1);
    world.checks_permissions = true;
    run(shard_start, 100);
    run(first_leave_check, 100);
    run(shard_stop, 100);
    world.checks_permissions = false;
    run(shard_start, 2000);
    cr_assert_eq(world.devices[0].end_code, PROTO_MQTT_SERVER_BUSY);
    cr_assert(!world.sessions[0].peer && world.sessions[1].peer);
    run(second_keep_check, 100);
    world_close();
}
