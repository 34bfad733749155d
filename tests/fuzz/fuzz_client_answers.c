// The Pulsar client on arbitrary commands of a broker. A simulated broker answers the commands that
// open a producer and a consumer correctly, then sends the input. Each operation must complete
// exactly once, and everything must close.
//
// The input is a list of items: kind (1 byte), size (2 bytes, big-endian), then that many bytes.
// Kinds:
//
//   0  a MESSAGE command with the bytes as its entry
//   1  a MESSAGE command with a well-formed entry: the first byte is the size of the metadata,
//      which follows; the rest is the payload
//   2  a frame with the bytes as its content
//   3  the bytes as they are, without a frame
#include <assert.h>

#include "client/consumer.h"
#include "client/producer.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/sim/sim.h"
#include "tests/fuzz/fuzz.h"

enum { INPUT_MAX = 1 << 16, TIMEOUT_MS = 50, TIMEOUT_S = 100 };

struct fuzz {
    struct rt_sim_program server, node;
    struct rt_sim_condition over;
    struct rt_listener listener;
    struct rt_bytes input;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner producer_owner;
    struct client_consumer *consumer;
    struct client_consumer_owner consumer_owner;
    struct client_send send;
    unsigned sent_count, ended_count, closed_count;
    struct rt_timer end;
    struct closing {
        struct rt_task task;
        struct fuzz *fuzz;
    } closings[3];
};

// THE BROKER

struct server_conn {
    struct rt_conn conn;
    struct fuzz *fuzz;
    struct rt_arena arena;
    uint64_t consumer;
    bool has_sent;
};

static void command_send(struct server_conn *conn, const struct proto_pulsar_command *command,
                         struct rt_bytes entry) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_pulsar_command_encode(command, entry.size, &w);
    rt_write_bytes(&w, entry);
    rt_conn_send(&conn->conn, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

static void message_send(struct server_conn *conn, struct rt_bytes bytes, bool is_sound) {
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_MESSAGE,
        .message = {.consumer_id = conn->consumer, .message_id = {.entry_id = bytes.size}}};
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    if (is_sound && bytes.size > 0) {
        size_t size = bytes.data[0];
        bytes = rt_bytes_skip(bytes, 1);
        if (size > bytes.size) size = bytes.size;
        rt_write_be32(&w, (uint32_t)size);
    }
    rt_write_bytes(&w, bytes);
    command_send(conn, &command, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
}

static void input_send(struct server_conn *conn) {
    struct rt_reader r = rt_reader_over(conn->fuzz->input);
    uint8_t prefix[4];
    while (rt_reader_left(&r) >= 3) {
        unsigned kind = rt_read_u8(&r) % 4;
        size_t size = rt_read_be16(&r);
        if (size > rt_reader_left(&r)) size = rt_reader_left(&r);
        struct rt_bytes bytes = rt_read_bytes(&r, size);
        struct rt_writer w = rt_writer_over(prefix, sizeof(prefix));
        if (kind < 2) {
            message_send(conn, bytes, kind == 1);
            continue;
        }
        rt_write_be32(&w, (uint32_t)size);
        if (kind == 2) rt_conn_send(&conn->conn, RT_BYTES(prefix, sizeof(prefix)));
        rt_conn_send(&conn->conn, bytes);
    }
}

static void success_fill(const struct proto_pulsar_command *command,
                         struct proto_pulsar_command *answer) {
    answer->type = PROTO_PULSAR_SUCCESS;
    answer->success.request_id =
        command->type == PROTO_PULSAR_SUBSCRIBE        ? command->subscribe.request_id
        : command->type == PROTO_PULSAR_CLOSE_PRODUCER ? command->close_producer.request_id
                                                       : command->close_consumer.request_id;
}

// Returns false if the broker does not answer this command.
static bool answer_fill(struct server_conn *conn, const struct proto_pulsar_command *command,
                        struct proto_pulsar_command *answer) {
    switch ((int)command->type) {
    case PROTO_PULSAR_CONNECT:
        answer->type = PROTO_PULSAR_CONNECTED;
        answer->connected.server_version = rt_bytes_of("x");
        return true;
    case PROTO_PULSAR_PARTITIONED_METADATA:
        answer->type = PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE;
        answer->partitions_response.request_id = command->partitions.request_id;
        answer->partitions_response.has_response = true;
        return true;
    case PROTO_PULSAR_LOOKUP:
        answer->type = PROTO_PULSAR_LOOKUP_RESPONSE;
        answer->lookup_response.request_id = command->lookup.request_id;
        answer->lookup_response.response = PROTO_PULSAR_LOOKUP_CONNECT;
        answer->lookup_response.broker_service_url = rt_bytes_of("pulsar://a:6650");
        answer->lookup_response.has_response = answer->lookup_response.has_broker_service_url =
            true;
        return true;
    case PROTO_PULSAR_PRODUCER:
        answer->type = PROTO_PULSAR_PRODUCER_SUCCESS;
        answer->producer_success.request_id = command->producer.request_id;
        answer->producer_success.producer_name = rt_bytes_of("p");
        return true;
    case PROTO_PULSAR_SUBSCRIBE:
    case PROTO_PULSAR_CLOSE_PRODUCER:
    case PROTO_PULSAR_CLOSE_CONSUMER: success_fill(command, answer); return true;
    case PROTO_PULSAR_FLOW: conn->consumer = command->flow.consumer_id; return false;
    default: return false;
    }
}

static void on_frame(struct rt_conn *rt_conn, const struct rt_frame *frame) {
    struct server_conn *conn = rt_container_of(rt_conn, struct server_conn, conn);
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command, answer = {.type = PROTO_PULSAR_PONG};
    rt_arena_clear(&conn->arena);
    rt_err err = proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts);
    if (!err) err = proto_pulsar_command_decode(parts.command, &conn->arena, &command);
    assert(!err);
    if (answer_fill(conn, &command, &answer)) command_send(conn, &answer, (struct rt_bytes){0});
    if (command.type != PROTO_PULSAR_FLOW || conn->has_sent) return;
    conn->has_sent = true;
    input_send(conn);
}

static void on_conn_closed(struct rt_conn *rt_conn, rt_err why) {
    struct server_conn *conn = rt_container_of(rt_conn, struct server_conn, conn);
    (void)why;
    rt_arena_fini(&conn->arena);
    rt_free(conn);
}

static const struct rt_conn_events conn_events = {
    .name = "fuzz", .on_frame = on_frame, .on_closed = on_conn_closed};

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    struct server_conn *conn = RT_NEW(struct server_conn);
    conn->fuzz = rt_container_of(listener, struct fuzz, listener);
    rt_conn_accept(&conn->conn, loop, incoming, &conn_events, NULL);
}

static const struct rt_listener_events listener_events = {.name = "fuzz",
                                                          .on_incoming = on_incoming};

static void server_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct fuzz *fuzz = rt_container_of(program, struct fuzz, server);
    rt_err err = rt_listener_open(&fuzz->listener, rt_machine_loop(machine, 0), "tcp://a:6650",
                                  &listener_events, false, NULL, NULL);
    assert(!err);
}

// THE CLIENT

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct fuzz *fuzz = rt_container_of(send, struct fuzz, send);
    (void)result;
    (void)id;
    fuzz->ended_count++;
}

static void producer_opened(struct client_producer_owner *owner, client_result result,
                            const char *why) {
    struct fuzz *fuzz = rt_container_of(owner, struct fuzz, producer_owner);
    struct client_payload payload = {.data = rt_bytes_of("hello")};
    (void)why;
    if (!result && !client_producer_send(fuzz->producer, &payload, &fuzz->send, sent))
        fuzz->sent_count++;
}

static void consumer_opened(struct client_consumer_owner *owner, client_result result,
                            const char *why) {
    (void)owner;
    (void)result;
    (void)why;
}

static void arrived(struct client_consumer_owner *owner) {
    struct fuzz *fuzz = rt_container_of(owner, struct fuzz, consumer_owner);
    const struct client_message *message;
    size_t sum = 0;
    while ((message = client_consumer_take(fuzz->consumer)) != NULL) {
        for (size_t i = 0; i < message->data.size; i++) sum += message->data.data[i];
        for (size_t i = 0; i < message->properties_count; i++)
            sum += message->properties[i].key.size + message->properties[i].value.size;
        if (sum % 3 == 0)
            client_consumer_negative_ack(fuzz->consumer, &message->id);
        else if (sum % 3 == 1)
            client_consumer_ack_up_to(fuzz->consumer, &message->id);
        else
            client_consumer_ack(fuzz->consumer, &message->id);
    }
}

static void closed_run(struct rt_task *task) {
    struct fuzz *fuzz = rt_container_of(task, struct closing, task)->fuzz;
    fuzz->closed_count++;
    if (fuzz->closed_count == 2) client_close(fuzz->client, &fuzz->closings[2].task);
}

static void end_run(struct rt_timer *timer) {
    struct fuzz *fuzz = rt_container_of(timer, struct fuzz, end);
    client_producer_close(fuzz->producer, &fuzz->closings[0].task);
    client_consumer_close(fuzz->consumer, &fuzz->closings[1].task);
}

static void node_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const topic = "t";
    struct fuzz *fuzz = rt_container_of(program, struct fuzz, node);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    struct client_options options = {.service_url = "pulsar://a",
                                     .operation_timeout_ms = TIMEOUT_MS};
    rt_err err = client_open(loop, &options, &fuzz->client, NULL);
    assert(!err);
    struct client_producer_options producing = {.topic = topic, .send_timeout_ms = TIMEOUT_MS};
    struct client_consumer_options consuming = {
        .topics = &topic, .topic_count = 1, .subscription = "s", .negative_delay_ms = 1};
    consuming.acks_within_batches = fuzz->input.size % 2;
    fuzz->producer_owner.opened = producer_opened;
    fuzz->consumer_owner =
        (struct client_consumer_owner){.opened = consumer_opened, .arrived = arrived};
    fuzz->producer = client_producer_open(fuzz->client, &producing, &fuzz->producer_owner);
    fuzz->consumer = client_consumer_open(fuzz->client, &consuming, &fuzz->consumer_owner);
    rt_timer_init(&fuzz->end, loop, end_run, "fuzz end");
    rt_timer_after(&fuzz->end, 2 * TIMEOUT_MS * RT_NS_PER_MS);
}

static bool is_over(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct fuzz, over)->closed_count == 3;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct fuzz fuzz = {.server = {.boot = server_boot},
                        .node = {.boot = node_boot},
                        .over = {.done = is_over},
                        .input = RT_BYTES(data, size < INPUT_MAX ? size : INPUT_MAX)};
    for (unsigned i = 0; i < 3; i++) {
        fuzz.closings[i].fuzz = &fuzz;
        rt_task_init(&fuzz.closings[i].task, closed_run, "fuzz closed");
    }
    struct rt_sim *sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    rt_sim_start(rt_sim_node_add(sim, "a", 1, &fuzz.server));
    rt_sim_start(rt_sim_node_add(sim, "c", 1, &fuzz.node));
    bool has_closed = rt_sim_run_until(sim, &fuzz.over, TIMEOUT_S * RT_NS_PER_S);
    assert(has_closed && !rt_sim_failed(sim));
    assert(fuzz.sent_count == fuzz.ended_count);
    rt_sim_free(sim);
    return 0;
}
