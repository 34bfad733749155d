// The scenario `replies` of `geminga perf amqp`. In each round a client declares an exclusive
// queue, binds it, consumes from it, sends it a message and deletes it. Each step waits for its
// answer.
#include <stdio.h>

#include "cli/perf/amqp_run.h"

#define EXCHANGE RT_BYTES_LITERAL("amq.direct")

static void round_begin(struct perf_amqp_client *client) {
    if (client->run->is_stopping) return;
    perf_amqp_on_message_started(client->run);
    client->stamp.sent_ns = rt_loop_now(client->run->load.loop);  // the message brings it back
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_QUEUE_DECLARE, .exclusive = true);
}

static void queue_bind(struct perf_amqp_client *client, struct rt_bytes name) {
    snprintf(client->queue, sizeof(client->queue), "%.*s", (int)name.size, (const char *)name.data);
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_QUEUE_BIND, .queue = name, .exchange = EXCHANGE,
                   .routing_key = name);
}

static void on_message(struct perf_amqp_client *client) {
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_QUEUE_DELETE, .queue = rt_bytes_of(client->queue));
}

static void round_end(struct perf_amqp_client *client) {
    struct perf_amqp_run *run = client->run;
    perf_meter_count(&run->received, rt_loop_now(run->load.loop), client->stamp.sent_ns);
    run->unanswered--;
    round_begin(client);
}

static bool on_method(struct perf_amqp_client *client, const struct proto_amqp_method *method) {
    switch (method->id) {
    case PROTO_AMQP_CHANNEL_OPEN_OK: perf_amqp_on_client_ready(client); return true;
    case PROTO_AMQP_QUEUE_DECLARE_OK: queue_bind(client, method->queue); return true;
    case PROTO_AMQP_QUEUE_BIND_OK:
        PERF_AMQP_SEND(client, .id = PROTO_AMQP_BASIC_CONSUME, .queue = rt_bytes_of(client->queue),
                       .no_ack = true);
        return true;
    case PROTO_AMQP_BASIC_CONSUME_OK:
        perf_amqp_client_publish(client, EXCHANGE, client->stamp.sent_ns);
        return true;
    case PROTO_AMQP_QUEUE_DELETE_OK: round_end(client); return true;
    default: return method->id == PROTO_AMQP_BASIC_CANCEL;
    }
}

static void on_scenario_open(struct perf_amqp_run *run) {
    run->client_count = (uint32_t)run->config.consumers;
}

const struct perf_amqp_scenario perf_amqp_replies = {.name = "replies",
                                                     .open = on_scenario_open,
                                                     .method = on_method,
                                                     .begin = round_begin,
                                                     .message = on_message};
