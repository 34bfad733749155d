// The input is a batch of a link. It goes to a shard's peers and to a front with two channels.
#include <assert.h>

#include "broker/listeners/mqtt/link/channel.h"
#include "broker/listeners/mqtt/link/peers.h"
#include "proto/mqtt/names.h"
#include "runtime/sim/sim.h"
#include "tests/fuzz/fuzz.h"

enum { CHANNELS = 2 };

struct run {
    struct rt_sim_program program;
    struct rt_bytes input;
    bool has_ended;
};

static void ignore(void *owner) {
    (void)owner;
}

// THE SHARD'S END

static void on_claim(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                     const struct mqtt_device_facts *device, struct mqtt_stamp stamp) {
    (void)stamp;
    (void)context;
    assert(id.number && device->client.size && device->receive_max);
    mqtt_peer_set_owner(peer, peer);
}

static void on_connect(void *context, struct mqtt_peer *peer, struct mqtt_connection_id id,
                       const struct mqtt_connect *connect) {
    on_claim(context, peer, id, &connect->device, (struct mqtt_stamp){0});
    assert(!connect->has_will || proto_mqtt_name_is_valid(connect->will.topic));
    mqtt_peer_send_connected(peer, &(struct mqtt_connected){0});
}

static void on_request(void *peer, const struct mqtt_request *request) {
    for (size_t i = 0; i < request->filter_count; i++)
        assert(request->filters[i].refusal || request->filters[i].filter.size);
    if (request->type == MQTT_REQUEST_DISCONNECT) return mqtt_peer_close(peer, 0);
    mqtt_peer_confirm(peer, request->number);
    if (request->type == MQTT_REQUEST_PUBLISH && mqtt_peer_can_receive(peer))
        mqtt_peer_deliver(peer, 0, &(struct mqtt_delivery){.message = &request->message});
}

static void shard_feed(struct rt_loop *loop, struct rt_bytes input) {
    static const struct mqtt_peer_events events = {on_connect, on_claim, on_request,
                                                   ignore,     ignore,   true};
    struct mqtt_peers peers = {.events = &events, .front = 1, .shard_count = 1};
    struct rt_buf partial = {0};
    rt_list_init(&peers.waiting);
    struct broker_stream_server *links = NULL;
    broker_stream_server_open(&links, &peers.stream, 1, loop, NULL);  // closed in this turn
    (void)mqtt_peers_receive(&peers, input);
    for (size_t i = 0; i < input.size; i++) {
        if (!broker_frames_receive(&partial, RT_BYTES(input.data + i, 1), MQTT_LINK_BATCH_MAX,
                                   mqtt_peers_receive, &peers))
            break;
    }
    rt_buf_fini(&partial);
    mqtt_peers_close(&peers, true);
    broker_stream_server_close(&links, &peers.stream, NULL);
}

// THE FRONT'S END. An owner is the pointer to its channel.

static void on_closed(void *owner, uint8_t code) {
    (void)code;
    *(struct mqtt_channel **)owner = NULL;
}

static void on_connected(void *owner, const struct mqtt_connected *connected) {
    if (connected->code >= 0x80) on_closed(owner, connected->code);
}

static void on_answered(void *owner, const struct mqtt_answer *answer) {
    assert(*(struct mqtt_channel **)owner && answer->codes.size == 1);
}

static bool on_delivery(void *owner, const struct mqtt_delivery *delivery) {
    assert(*(struct mqtt_channel **)owner && delivery->qos <= 2);
    for (size_t i = 0; i < delivery->identifier_count; i++) assert(delivery->identifiers[i]);
    return !delivery->retain;
}

static void on_release(void *owner, uint16_t packet_id, uint8_t code) {
    const struct mqtt_request complete = {
        .type = MQTT_REQUEST_COMPLETE, .packet_id = packet_id, .code = code};
    mqtt_channel_request(*(struct mqtt_channel **)owner, &complete);
}

static void call_abandon(struct broker_remote_call *call) {
    (void)call;  // the front closes before it starts one
}

static void front_feed(struct rt_loop *loop, struct rt_bytes input) {
    static const struct mqtt_channel_events events = {on_connected, on_answered, on_delivery,
                                                      on_release,   ignore,      on_closed};
    const struct mqtt_caller caller = {.loop = loop, .abandon = call_abandon};
    struct mqtt_front_end *end = mqtt_front_end_open(&caller, &events);
    struct mqtt_channel *channels[CHANNELS];
    struct mqtt_channel_memory memory = {0};
    for (size_t i = 0; i < CHANNELS; i++) {
        channels[i] =
            mqtt_channel_open(end, &(struct mqtt_connect){0}, &memory, (void *)&channels[i]);
        mqtt_channel_request(channels[i], &(struct mqtt_request){.type = MQTT_REQUEST_RELEASE});
    }
    end->trunks[0]->uplink.state = MQTT_UPLINK_OPEN;
    (void)end->uplinks.received(&end->trunks[0]->uplink, input);
    for (size_t i = 0; i < CHANNELS; i++) {
        if (channels[i]) mqtt_channel_close(channels[i], &(struct mqtt_disconnect){0});
    }
    mqtt_front_end_close(end);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct run *run = rt_container_of(program, struct run, program);
    shard_feed(machine->loops[0], run->input);
    front_feed(machine->loops[0], run->input);
    run->has_ended = true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct run run = {.program.boot = boot, .input = RT_BYTES(data, size)};
    struct mqtt_link_call call;
    struct mqtt_link_terms terms;
    if (!mqtt_link_call_read(run.input, &call)) assert(call.verb < MQTT_LINK_VERB_COUNT);
    if (mqtt_link_terms_read(run.input, &terms)) assert(terms.shard_count && terms.piece_max);
    struct rt_sim *sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    rt_sim_start(rt_sim_node_add(sim, "broker", 1, &run.program));
    while (!run.has_ended) (void)rt_sim_step(sim);
    rt_sim_free(sim);
    return 0;
}
