// The clients check that whatever comes back is whole, in order and without gaps.
#include <stdio.h>
#include <string.h>

#include "tests/sim/proxy/world.h"

enum { PAYLOAD_MAX = 60000, UPLOAD_MAX = 700000, TIMEOUT_S = 20 };
static const char topic[] = "persistent://public/default/t";

static void content_fill(uint64_t seed, size_t size, struct rt_buf *out) {
    struct rt_random random;
    rt_random_seed(&random, seed);
    rt_buf_reserve(out, size + 1);
    rt_random_fill(&random, out->data + out->size, size);
    out->size += size;
}

// PRODUCERS. Each looks up the topic, and opens a tunnel to the owner. One more names the decoy.

struct stream {
    struct world *world;
    unsigned index;
    struct rt_conn conn;
    struct rt_timer timer;  // Dials when there is no connection, and else ends a silent one.
    struct nap nap;
    char target[64];  // It is empty on a connection for lookups.
    char owner[64];
    bool is_dialed;
    uint64_t sent, echoed;
};

static struct stream *stream_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct stream, conn);
}

static void message_encode(const struct stream *stream, uint64_t number, struct rt_buf *frame) {
    const struct proto_pulsar_command send = {.type = PROTO_PULSAR_SEND,
                                              .send.sequence_id = number};
    size_t size = number * 7919 % PAYLOAD_MAX;
    struct rt_writer w = rt_writer_into(frame);
    proto_pulsar_command_encode(&send, size, &w);
    content_fill(number * STREAMS + stream->index, size, frame);
}

static void messages_send(struct stream *stream) {
    while (stream->sent - stream->echoed < stream->world->window) {
        struct rt_buf frame = {0};
        message_encode(stream, stream->sent++, &frame);
        rt_conn_send(&stream->conn, rt_buf_bytes(&frame));
        rt_buf_fini(&frame);
    }
}

static void echo_check(struct stream *stream, struct rt_bytes bytes) {
    struct rt_buf expected = {0};
    message_encode(stream, stream->echoed++, &expected);
    if (!rt_bytes_equal(bytes, rt_buf_bytes(&expected)))
        rt_sim_fail(stream->world->sim, "stream %u got another frame than it has sent",
                    stream->index);
    rt_buf_fini(&expected);
    stream->world->echoes[stream->index]++;
    messages_send(stream);
    nap_consider(&stream->nap);
}

static void first_command_send(struct stream *stream) {
    const struct proto_pulsar_command lookup = {.type = PROTO_PULSAR_LOOKUP,
                                                .lookup.topic = rt_bytes_of(topic)};
    const struct proto_pulsar_command producer = {.type = PROTO_PULSAR_PRODUCER,
                                                  .producer.topic = rt_bytes_of(topic)};
    proxy_command_send(&stream->conn, stream->target[0] ? &producer : &lookup);
}

static void command_run(struct stream *stream, const struct proto_pulsar_command *command,
                        struct rt_bytes bytes) {
    if (command->type == PROTO_PULSAR_CONNECTED) return first_command_send(stream);
    if (command->type == PROTO_PULSAR_PRODUCER_SUCCESS) return messages_send(stream);
    if (command->type == PROTO_PULSAR_SEND) return echo_check(stream, bytes);
    if (command->type == PROTO_PULSAR_ERROR && stream->index == STREAMS) stream->world->refusals++;
    if (command->type == PROTO_PULSAR_LOOKUP_RESPONSE &&
        command->lookup_response.has_broker_service_url) {
        struct rt_bytes url =
            rt_bytes_skip(command->lookup_response.broker_service_url, strlen("pulsar://"));
        snprintf(stream->owner, sizeof(stream->owner), "%.*s", (int)url.size,
                 (const char *)url.data);
    }
    rt_conn_close(&stream->conn, RT_OK);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct stream *stream = stream_of(conn);
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct proto_pulsar_command command;
    struct rt_arena arena = {0};
    rt_timer_after(&stream->timer, TIMEOUT_S * RT_NS_PER_S);
    if (proxy_frame_decode(bytes, &arena, &command))
        rt_sim_fail(stream->world->sim, "stream %u got a damaged frame", stream->index);
    else
        command_run(stream, &command, bytes);
    rt_arena_fini(&arena);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct stream *stream = stream_of(conn);
    (void)why;
    stream->is_dialed = false;
    rt_timer_cancel(&stream->nap.timer);
    rt_timer_after(&stream->timer,
                   rt_random_below(rt_loop_random(stream->timer.loop), 400) * RT_NS_PER_MS);
}

static void stream_dial(struct rt_timer *timer) {
    static const struct rt_conn_events events = {
        .name = "client", .on_frame = on_frame, .on_closed = on_closed};
    struct stream *stream = rt_container_of(timer, struct stream, timer);
    const struct rt_stream_options options = frame_options();
    if (stream->is_dialed) return rt_conn_close(&stream->conn, RT_ETIMEDOUT);
    snprintf(stream->target, sizeof(stream->target), "%s",
             stream->index == STREAMS ? "decoy:6650" : stream->owner);
    stream->owner[0] = '\0';
    stream->sent = stream->echoed = 0;
    stream->is_dialed = true;
    rt_timer_after(timer, TIMEOUT_S * RT_NS_PER_S);
    bool is_first = rt_random_chance(rt_loop_random(timer->loop), 500000);
    rt_conn_dial(&stream->conn, timer->loop, is_first ? "tcp://proxy0:6650" : "tcp://proxy1:6650",
                 &events, &options);
    const struct proto_pulsar_command connect = {
        .type = PROTO_PULSAR_CONNECT,
        .connect = {.protocol_version = PROTO_PULSAR_VERSION,
                    .has_protocol_version = true,
                    .proxy_to_broker_url = rt_bytes_of(stream->target),
                    .has_proxy_to_broker_url = stream->target[0] != '\0'}};
    proxy_command_send(&stream->conn, &connect);
}

// UPLOADS

struct uploader {
    struct world *world;
    struct rt_http_client http;
    struct rt_timer timer;
    struct rt_buf body;
};

static void on_uploaded(struct rt_http_client *http, rt_err err) {
    struct uploader *uploader = rt_container_of(http, struct uploader, http);
    if (!err && http->response.status == 200) {
        uploader->world->uploads++;
        if (!rt_bytes_equal(rt_buf_bytes(&http->response.body), rt_buf_bytes(&uploader->body)))
            rt_sim_fail(uploader->world->sim,
                        "a response of 200 has another body than the request");
    } else if (!err && http->response.status < 502 && http->response.status != 408) {
        rt_sim_fail(uploader->world->sim, "an upload got the status %d", http->response.status);
    }
    rt_http_response_fini(&http->response);
    rt_timer_after(&uploader->timer, RT_NS_PER_S);
}

static void upload(struct rt_timer *timer) {
    struct uploader *uploader = rt_container_of(timer, struct uploader, timer);
    struct rt_random *random = rt_loop_random(timer->loop);
    rt_buf_clear(&uploader->body);
    content_fill(rt_random_u64(random),
                 rt_random_below(random, UPLOAD_MAX) >> rt_random_below(random, 6),
                 &uploader->body);
    const struct rt_http_client_request request = {.method = "PUT",
                                                   .url =
                                                       "http://proxy0:8080,proxy1:8080/admin/echo",
                                                   .body = rt_buf_bytes(&uploader->body),
                                                   .first_host = rt_random_u64(random),
                                                   .timeout_ms = TIMEOUT_S * 1000};
    uploader->http.done = on_uploaded;
    rt_http_client_start(&uploader->http, timer->loop, &request);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world *world = rt_container_of(program, struct world, clients);
    struct rt_loop *loop = machine->loops[0];
    for (unsigned i = 0; i <= STREAMS; i++) {
        struct stream *stream = RT_NEW(struct stream);
        *stream = (struct stream){.world = world, .index = i};
        nap_init(&stream->nap, loop, &stream->conn, &world->clients_read);
        rt_timer_init(&stream->timer, loop, stream_dial, "stream");
        rt_timer_after(&stream->timer, RT_NS_PER_MS);
    }
    struct uploader *uploader = RT_NEW(struct uploader);
    uploader->world = world;
    rt_timer_init(&uploader->timer, loop, upload, "upload");
    rt_timer_after(&uploader->timer, RT_NS_PER_MS);
}

void world_clients_add(struct world *world) {
    world->clients.boot = boot;
    rt_sim_start(rt_sim_node_add(world->sim, "clients", 1, &world->clients));
}
