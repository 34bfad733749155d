// A publisher of AMQP at the first broker. It sends each step without reading the answers.
#include <stdio.h>

#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "tests/sim/scaling/peaks.h"

#define METHOD(name, ...) (&(struct proto_amqp_method){.id = PROTO_AMQP_##name, __VA_ARGS__})
enum { QUEUES = 24, BODY_SIZE = 3000, MEMORY_MESSAGES = 12 };

static struct rt_conn conn;
static struct rt_buf unsent;
static bool is_closed;

static void on_open(struct rt_conn *opened) {
    rt_conn_send(opened, PROTO_AMQP_PROTOCOL_HEADER);
}

static void on_frame(struct rt_conn *source, const struct rt_frame *frame) {
    (void)source;
    (void)frame;
}

static void on_closed(struct rt_conn *closed, rt_err why) {
    (void)closed;
    (void)why;
    is_closed = true;
}

static void dial(void *argument) {
    static const struct rt_conn_events events = {
        .name = "test.amqp", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_RAW};
    (void)argument;
    rt_conn_dial(&conn, cluster.user_loop, "tcp://x1:5672", &events, &options);
}

static void unsent_send(void *argument) {
    (void)argument;
    cr_assert(!is_closed);
    rt_conn_send(&conn, rt_buf_bytes(&unsent));
}

static void flush(void) {
    cluster_run(cluster.user_loop, unsent_send, NULL);
    rt_buf_fini(&unsent);
}

static void call(uint16_t channel, const struct proto_amqp_method *method) {
    struct rt_writer w = rt_writer_into(&unsent);
    proto_amqp_method_encode(&w, channel, method);
    flush();
    cluster_pass_ms(200);
}

static void publish(const char *queue) {
    static const uint8_t body[BODY_SIZE];
    struct rt_writer w = rt_writer_into(&unsent);
    proto_amqp_method_encode(&w, 1, METHOD(BASIC_PUBLISH, .routing_key = rt_bytes_of(queue)));
    proto_amqp_content_header_encode(&w, 1, BODY_SIZE, RT_BYTES_LITERAL("\0\0"));
    proto_amqp_body_encode(&w, 1, RT_BYTES(body, BODY_SIZE), PROTO_AMQP_FRAME_MIN);
}

static const char *queue_name(unsigned number) {
    static char name[16];
    snprintf(name, sizeof(name), "q%u", number);
    return name;
}

static void queues_open(void) {
    static const char *const flags[] = {PEAKS_FLAGS, "--amqpListeners=amqp://0.0.0.0:5672", NULL};
    peaks_open(flags);
    cluster_run(cluster.user_loop, dial, NULL);
    cluster_pass_ms(200);
    call(0, METHOD(CONNECTION_START_OK, .mechanism = rt_bytes_of("PLAIN"),
                   .response = RT_BYTES_LITERAL("\0guest\0guest"), .locale = rt_bytes_of("en_US")));
    call(0, METHOD(CONNECTION_TUNE_OK, .channel_max = 1, .frame_max = PROTO_AMQP_FRAME_MIN));
    call(0, METHOD(CONNECTION_OPEN, .vhost = rt_bytes_of("public/default")));
    call(1, METHOD(CHANNEL_OPEN, .nowait = false));
    for (unsigned i = 0; i < QUEUES; i++)
        call(1, METHOD(QUEUE_DECLARE, .queue = rt_bytes_of(queue_name(i)), .durable = true));
}

static void stored_second(void) {
    for (unsigned i = 0; i < QUEUES; i++) publish(queue_name(i));
    flush();
}

static unsigned queues_at(unsigned broker) {
    return peaks_topics_at(broker, "persistent://public/default/amqp.q", QUEUES);
}

Test(sim_scaling, amqps_queues_follow_the_brokers) {
    queues_open();
    peaks_run(&(struct peaks_load){stored_second, queues_at, 0});
    cluster_close();
}

static void both_second(void) {
    for (unsigned i = 0; i < MEMORY_MESSAGES; i++) publish("memory");
    stored_second();
}

// The queue in memory has a third of all work.
Test(sim_scaling, stored_queues_leave_a_broker_that_is_busy_with_a_queue_in_memory) {
    const struct peaks_load load = {both_second, queues_at, 1};
    queues_open();
    call(1, METHOD(QUEUE_DECLARE, .queue = rt_bytes_of("memory"), .exclusive = true));
    peaks_live(&load, 15);
    cluster_start(3);
    peaks_live(&load, 60);
    cr_expect_leq(queues_at(0), 1);
    peaks_expect_spread(&load);
    cluster_close();
}
