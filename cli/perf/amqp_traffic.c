// The scenario `traffic` of `geminga perf amqp`. Its first clients publish, and the others consume.
//
// Consumers acknowledge as many messages as were published to their queue, and no more. A backlog
// thus keeps its length, and the same run measures an empty queue and a long one.
#include <limits.h>
#include <stdio.h>

#include "cli/perf/amqp_run.h"
#include "proto/amqp/tables.h"

struct queue {
    // Messages that were sent and not refused, minus those that consumers have counted.
    int64_t ahead;
};

struct worker {
    struct queue *queue;
    // For a publisher, tags up to `settled` are confirmed. For a consumer, they are acknowledged.
    uint64_t settled, sent;
    uint64_t *sent_ns;  // a ring, by tag; 0 once the tag is confirmed
    uint64_t taken;     // deliveries that may be acknowledged
    uint64_t held;      // deliveries that wait until as many messages were published
};

struct perf_amqp_traffic {
    struct rt_arena arena;
    struct worker *workers;
    struct rt_buf seen;  // one bit for each message of this run
    uint32_t turn;       // the publisher that sends next
};

static struct worker *worker_of(const struct perf_amqp_client *client) {
    return &client->run->traffic->workers[client->number];
}

static bool is_publisher(const struct perf_amqp_client *client) {
    return client->number < client->run->config.publishers;
}

// PUBLISHING

static uint64_t *sent_time_of(const struct perf_amqp_client *client, uint64_t tag) {
    return &worker_of(client)->sent_ns[tag % (uint64_t)client->run->config.window];
}

static bool may_publish(const struct perf_amqp_client *client) {
    const struct perf_amqp_config *config = &client->run->config;
    const struct worker *worker = worker_of(client);
    if (config->consumers && config->ahead && worker->queue->ahead >= config->ahead) return false;
    return worker->sent - worker->settled < (uint64_t)config->window &&
           !rt_conn_is_full(&client->conn);
}

static uint64_t next_due_ns(const struct perf_amqp_run *run) {
    uint64_t rate = (uint64_t)run->config.rate;
    if (!rate) return rt_loop_now(run->load.loop);
    return run->published.since_ns + run->started / rate * RT_NS_PER_S +
           run->started % rate * RT_NS_PER_S / rate;
}

static void publish_one(struct perf_amqp_client *client, uint64_t due_ns) {
    struct perf_amqp_run *run = client->run;
    struct worker *worker = worker_of(client);
    if (run->started % CHAR_BIT == 0) rt_buf_append(&run->traffic->seen, RT_BYTES_LITERAL("\0"));
    perf_amqp_client_publish(client, RT_BYTES_LITERAL(""), due_ns);
    perf_amqp_on_message_started(run);
    *sent_time_of(client, ++worker->sent) = due_ns;
    worker->queue->ahead++;
}

static void publish_due(struct perf_amqp_run *run) {
    struct perf_amqp_traffic *traffic = run->traffic;
    for (int64_t blocked = 0; blocked < run->config.publishers && !run->is_stopping;) {
        struct perf_amqp_client *client = &run->clients[traffic->turn];
        uint64_t due_ns = next_due_ns(run);
        if (due_ns > rt_loop_now(run->load.loop)) return rt_timer_at(&run->pace, due_ns);
        traffic->turn = (traffic->turn + 1) % (uint32_t)run->config.publishers;
        blocked = may_publish(client) ? 0 : blocked + 1;
        if (!blocked) publish_one(client, due_ns);
    }
}

// Confirms may come in any order. Returns false if no publish awaits this one.
static bool confirm_apply(struct perf_amqp_client *client,
                          const struct proto_amqp_method *confirm) {
    struct perf_amqp_run *run = client->run;
    struct worker *worker = worker_of(client);
    uint64_t last = confirm->delivery_tag;
    if (last <= worker->settled || last > worker->sent) return false;
    for (uint64_t tag = confirm->multiple ? worker->settled + 1 : last; tag <= last; tag++) {
        uint64_t *sent_ns = sent_time_of(client, tag);
        if (!*sent_ns) continue;
        if (confirm->id == PROTO_AMQP_BASIC_ACK) {
            perf_meter_count(&run->published, rt_loop_now(run->load.loop), *sent_ns);
            run->expected += run->config.consumers > 0;
        } else {
            run->refused++;
            worker->queue->ahead--;
        }
        run->unanswered--;
        *sent_ns = 0;
    }
    while (worker->settled < worker->sent && !*sent_time_of(client, worker->settled + 1))
        worker->settled++;
    return true;
}

// CONSUMING

static bool may_consume(const struct perf_amqp_client *client) {
    if (!client->run->config.publishers) return !client->run->is_stopping;
    return worker_of(client)->queue->ahead > 0;
}

static void held_messages_consume(struct perf_amqp_client *client) {
    struct perf_amqp_run *run = client->run;
    struct worker *worker = worker_of(client);
    for (; worker->held && may_consume(client); worker->held--) {
        worker->taken++;
        worker->queue->ahead--;
        run->received.last_ns = rt_loop_now(run->load.loop);
        if (++run->received.count == (uint64_t)run->config.messages) run->is_stopping = true;
    }
}

static void on_message(struct perf_amqp_client *client) {
    struct perf_amqp_run *run = client->run;
    const struct perf_amqp_stamp *stamp = &client->stamp;
    if (stamp->run == run->id && stamp->number < run->started) {
        uint8_t *byte = &run->traffic->seen.data[stamp->number / CHAR_BIT];
        uint8_t bit = (uint8_t)(1U << stamp->number % CHAR_BIT);
        if (*byte & bit) {
            run->repeated++;
            worker_of(client)->taken++;
            return;
        }
        *byte |= bit;
        rt_histogram_record(&run->received.latency, rt_loop_now(run->load.loop) - stamp->sent_ns);
    }
    worker_of(client)->held++;
    held_messages_consume(client);
}

static void acks_send(struct perf_amqp_client *client) {
    struct worker *worker = worker_of(client);
    bool multiple = client->run->config.multi_ack;
    while (worker->settled < worker->taken) {
        worker->settled = multiple ? worker->taken : worker->settled + 1;
        PERF_AMQP_SEND(client, .id = PROTO_AMQP_BASIC_ACK, .delivery_tag = worker->settled,
                       .multiple = multiple);
    }
}

// THE SCENARIO

static void queue_declare(struct perf_amqp_client *client) {
    const struct perf_amqp_config *config = &client->run->config;
    struct rt_buf arguments = {0};
    snprintf(client->queue, sizeof(client->queue), "%s-%u", config->prefix,
             client->number % (uint32_t)config->queues);
    proto_amqp_put_string(&arguments, "x-queue-type", rt_bytes_of(config->queue_type));
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_QUEUE_DECLARE, .queue = rt_bytes_of(client->queue),
                   .durable = true, .arguments = rt_buf_bytes(&arguments));
    rt_buf_fini(&arguments);
}

static bool on_method(struct perf_amqp_client *client, const struct proto_amqp_method *method) {
    switch (method->id) {
    case PROTO_AMQP_CHANNEL_OPEN_OK: queue_declare(client); return true;
    case PROTO_AMQP_QUEUE_DECLARE_OK:
        if (is_publisher(client))
            PERF_AMQP_SEND(client, .id = PROTO_AMQP_CONFIRM_SELECT);
        else
            PERF_AMQP_SEND(client, .id = PROTO_AMQP_BASIC_QOS,
                           .prefetch_count = (uint16_t)client->run->config.prefetch);
        return true;
    case PROTO_AMQP_CONFIRM_SELECT_OK:
    case PROTO_AMQP_BASIC_QOS_OK: perf_amqp_on_client_ready(client); return true;
    case PROTO_AMQP_BASIC_ACK:
    case PROTO_AMQP_BASIC_NACK: return confirm_apply(client, method);
    default: return method->id == PROTO_AMQP_BASIC_CONSUME_OK;
    }
}

static void on_client_traffic_start(struct perf_amqp_client *client) {
    if (is_publisher(client)) return;
    PERF_AMQP_SEND(client, .id = PROTO_AMQP_BASIC_CONSUME, .queue = rt_bytes_of(client->queue));
}

static void traffic_advance(struct perf_amqp_run *run) {
    publish_due(run);
    for (int64_t i = run->config.publishers; i < run->client_count; i++) {
        held_messages_consume(&run->clients[i]);
        acks_send(&run->clients[i]);
    }
}

static void on_scenario_open(struct perf_amqp_run *run) {
    const struct perf_amqp_config *config = &run->config;
    struct perf_amqp_traffic *traffic = run->traffic = RT_NEW(struct perf_amqp_traffic);
    struct queue *queues = rt_arena_zero(&traffic->arena, (size_t)config->queues, sizeof(*queues));
    run->client_count = (uint32_t)(config->publishers + config->consumers);
    traffic->workers = rt_arena_zero(&traffic->arena, run->client_count, sizeof(struct worker));
    for (uint32_t i = 0; i < run->client_count; i++)
        traffic->workers[i].queue = &queues[i % config->queues];
    for (int64_t i = 0; i < config->publishers; i++)
        traffic->workers[i].sent_ns =
            rt_arena_zero(&traffic->arena, (size_t)config->window, sizeof(uint64_t));
}

static void on_scenario_close(struct perf_amqp_run *run) {
    rt_arena_fini(&run->traffic->arena);
    rt_buf_fini(&run->traffic->seen);
    rt_free(run->traffic);
}

const struct perf_amqp_scenario perf_amqp_traffic = {.name = "traffic",
                                                     .open = on_scenario_open,
                                                     .method = on_method,
                                                     .begin = on_client_traffic_start,
                                                     .message = on_message,
                                                     .advance = traffic_advance,
                                                     .close = on_scenario_close};
