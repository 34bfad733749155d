// The client of the broker's benchmark. The driver, bench_broker.py, speaks Pulsar's protocol
// itself and calls this program where it needs millions of messages:
//
//   delay --ports P --count N [--size BYTES] [--due MS --spread MS --scatter MS]
//         sends N messages. They are due one after another in the --spread milliseconds after --due
//         (milliseconds since the epoch), but each of them up to --scatter milliseconds later
//   take --ports P --count N
//         receives each message once and fails if one arrives before it is due
//   follow --ports P --count N --from I --subscriptions S
//         receives all N messages on each of S subscriptions, which are numbered from I on
//   fill --ports P --count N [--size BYTES]
//         publishes one message to each of N topics
//   visit --ports P --count N [--size BYTES]
//         reads the message of each of these topics, and fails if it is another
//
// Each message contains its number and the time at which it is due. `take` reconnects when the
// broker is restarted.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "proto/pulsar/pulsar.h"
#include "runtime/random.h"
#include "tests/bench/bench_client.h"

enum {
    ON_THEIR_WAY = 10000,
    AT_ONCE = 500,
    PERMITS = 10000,
    TRIES = 3000,
    PAUSE_US = 20000,
    TIMEOUT_MS = 600000,
    TOPICS_AT_ONCE = 1000,
    SIZE_MAX_BYTES = 1 << 14
};
static const struct rt_bytes topic = RT_BYTES_LITERAL("persistent://public/default/delayed"),
                             subscription = RT_BYTES_LITERAL("s"), producer = RT_BYTES_LITERAL("p");

struct load {
    uint64_t count, due_ms, spread_ms, scatter_ms, size, from, subscriptions;
    struct bench_servers servers;
    struct bench_conn conn;
    struct rt_buf frame;
    struct rt_arena arena;
};

struct body {
    uint64_t number, due_ms;
};

static uint64_t wall_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

// COMMANDS

static void say(struct load *load, const struct proto_pulsar_command *command,
                struct rt_bytes entry) {
    struct rt_writer w = rt_writer_into(&load->frame);
    rt_buf_clear(&load->frame);
    proto_pulsar_command_encode(command, entry.size, &w);
    bench_put_bytes(&load->conn, load->frame.data, load->frame.size);
    bench_put_bytes(&load->conn, entry.data, entry.size);
}

// Decodes the frame at offset `at` of the received bytes. Returns its size, or 0 if it is
// incomplete. The command is valid until the next call.
static size_t hear(struct load *load, size_t at, struct proto_pulsar_command *command,
                   struct rt_bytes *entry) {
    struct proto_pulsar_frame frame;
    size_t size = bench_conn_message(&load->conn, at);
    if (!size) return 0;
    rt_arena_clear(&load->arena);
    if (proto_pulsar_frame_decode(RT_BYTES(load->conn.in + at + 4, size - 4), &frame) ||
        proto_pulsar_command_decode(frame.command, &load->arena, command))
        bench_die("a malformed frame");
    *entry = frame.entry;
    if (command->type == PROTO_PULSAR_PING)
        say(load, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG}, RT_BYTES(NULL, 0));
    return size;
}

// Connects to the broker and sends a command. Returns false if the broker cannot be reached or
// closes the connection.
static bool begin(struct load *load, const struct proto_pulsar_command *command,
                  enum proto_pulsar_type answer) {
    struct proto_pulsar_command heard = {
        .type = PROTO_PULSAR_CONNECT,
        .connect = {.client_version = producer, .protocol_version = 21, .has_protocol_version = 1}};
    struct rt_bytes entry;
    if (!bench_conn_open(&load->conn, load->servers.ports[0], TIMEOUT_MS)) return false;
    say(load, &heard, RT_BYTES(NULL, 0));
    say(load, command, RT_BYTES(NULL, 0));
    while (bench_conn_flush(&load->conn) && bench_conn_receive(&load->conn)) {
        for (size_t size; (size = hear(load, 0, &heard, &entry));
             bench_conn_drop(&load->conn, size)) {
            if (heard.type == PROTO_PULSAR_ERROR) break;
            if (heard.type != answer) continue;
            bench_conn_drop(&load->conn, size);
            return true;
        }
        if (heard.type == PROTO_PULSAR_ERROR) break;
    }
    bench_conn_close(&load->conn);
    return false;
}

static void begin_at_last(struct load *load, const struct proto_pulsar_command *command,
                          enum proto_pulsar_type answer) {
    for (unsigned tries = 0; !begin(load, command, answer); tries++) {
        if (tries == TRIES) bench_die("the broker does not answer");
        usleep(PAUSE_US);
    }
}

static void tell_ready(void) {
    puts("ready");
    fflush(stdout);
}

// PRODUCER

// The body, then random bytes that follow from its number.
static struct rt_bytes payload_make(const struct load *load, struct body body, uint8_t *payload) {
    struct rt_random random;
    rt_random_seed(&random, body.number);
    memcpy(payload, &body, sizeof(body));
    rt_random_fill(&random, payload + sizeof(body), load->size - sizeof(body));
    return RT_BYTES(payload, load->size);
}

static void body_send(struct load *load, struct rt_buf *entry, uint64_t producer_id,
                      struct body body) {
    uint64_t number = body.number;
    struct proto_pulsar_metadata metadata = {.producer_name = producer,
                                             .sequence_id = number,
                                             .publish_time = wall_ms(),
                                             .deliver_at_time = (int64_t)body.due_ms,
                                             .has_deliver_at_time = load->due_ms != 0};
    struct rt_writer w = rt_writer_into(entry);
    rt_buf_clear(entry);
    uint8_t memory[SIZE_MAX_BYTES];
    struct rt_bytes payload = payload_make(load, body, memory);
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(entry, payload);
    say(load,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_SEND,
                                       .send = {.producer_id = producer_id, .sequence_id = number}},
        rt_buf_bytes(entry));
}

static void send_one(struct load *load, struct rt_buf *entry, uint64_t number) {
    uint64_t even_ms = number * (load->spread_ms - load->scatter_ms) / load->count;
    uint64_t chance = number * 0x9e3779b97f4a7c15u >> 32;
    struct body body = {number, load->due_ms + even_ms + (chance * load->scatter_ms >> 32)};
    body_send(load, entry, 0, body);
}

static uint64_t receipts_take(struct load *load) {
    struct proto_pulsar_command heard;
    struct rt_bytes entry;
    uint64_t count = 0;
    size_t at = 0;
    for (size_t size; (size = hear(load, at, &heard, &entry)); at += size) {
        if (heard.type == PROTO_PULSAR_SEND_ERROR) bench_die("a message was refused");
        count += heard.type == PROTO_PULSAR_SEND_RECEIPT;
    }
    bench_conn_drop(&load->conn, at);
    return count;
}

static void delay(struct load *load) {
    const struct proto_pulsar_command open = {.type = PROTO_PULSAR_PRODUCER,
                                              .producer = {.topic = topic, .request_id = 1}};
    struct rt_buf entry = {0};
    begin_at_last(load, &open, PROTO_PULSAR_PRODUCER_SUCCESS);
    for (uint64_t sent = 0, stored = 0; stored < load->count;) {
        for (unsigned i = 0; i < AT_ONCE && sent < load->count; i++) send_one(load, &entry, sent++);
        if (!bench_conn_flush(&load->conn)) bench_die("the connection is lost");
        while (stored < load->count &&
               (sent == load->count || sent + AT_ONCE > stored + ON_THEIR_WAY)) {
            if (!bench_conn_receive(&load->conn)) bench_die("the connection is lost");
            stored += receipts_take(load);
        }
    }
    rt_buf_fini(&entry);
}

// CONSUMER

struct taken {
    uint8_t *is_there;
    uint64_t count, again, latest_ms, behind_ms, late_ms, began_ns;
};

static void take_one(struct taken *taken, const struct load *load, struct rt_bytes bytes) {
    struct proto_pulsar_entry entry;
    struct body body;
    uint64_t now_ms = wall_ms();
    if (proto_pulsar_entry_decode(bytes, &entry) || entry.payload.size != load->size)
        bench_die("a message that this benchmark did not send");
    memcpy(&body, entry.payload.data, sizeof(body));
    if (body.number >= load->count) bench_die("a message that was never sent");
    if (now_ms < body.due_ms) bench_die("a message came too early");
    if (!taken->began_ns) taken->began_ns = bench_now_ns();
    taken->again += taken->is_there[body.number];
    taken->count += !taken->is_there[body.number];
    taken->is_there[body.number] = 1;
    if (body.due_ms > taken->latest_ms) taken->latest_ms = body.due_ms;
    if (taken->latest_ms - body.due_ms > taken->behind_ms)
        taken->behind_ms = taken->latest_ms - body.due_ms;
    if (now_ms - body.due_ms > taken->late_ms) taken->late_ms = now_ms - body.due_ms;
}

static void flow(struct load *load, uint64_t consumer, uint32_t permits) {
    say(load,
        &(struct proto_pulsar_command){
            .type = PROTO_PULSAR_FLOW,
            .flow = {.consumer_id = consumer, .message_permits = permits}},
        RT_BYTES(NULL, 0));
}

// Handles up to AT_ONCE received messages: acknowledges them with one command and grants the broker
// as many new permits.
static void messages_take(struct load *load, struct taken *taken) {
    struct proto_pulsar_id ids[AT_ONCE];
    struct proto_pulsar_command heard;
    struct rt_bytes entry;
    size_t at = 0, count = 0;
    for (size_t size; count < AT_ONCE && (size = hear(load, at, &heard, &entry)); at += size) {
        if (heard.type != PROTO_PULSAR_MESSAGE) continue;
        take_one(taken, load, entry);
        ids[count++] = (struct proto_pulsar_id){.ledger_id = heard.message.message_id.ledger_id,
                                                .entry_id = heard.message.message_id.entry_id};
    }
    bench_conn_drop(&load->conn, at);
    if (!count) return;
    say(load,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_ACK,
                                       .ack = {.message_id = ids, .message_id_count = count}},
        RT_BYTES(NULL, 0));
    flow(load, 0, (uint32_t)count);
}

static void take(struct load *load) {
    const struct proto_pulsar_command open = {.type = PROTO_PULSAR_SUBSCRIBE,
                                              .subscribe = {.topic = topic,
                                                            .subscription = subscription,
                                                            .sub_type = PROTO_PULSAR_SUB_SHARED,
                                                            .request_id = 1}};
    struct taken taken = {.is_there = calloc(load->count, 1)};
    if (!taken.is_there) bench_die("memory");
    begin_at_last(load, &open, PROTO_PULSAR_SUCCESS);
    flow(load, 0, PERMITS);
    puts("ready");
    fflush(stdout);
    while (taken.count < load->count) {
        if (!bench_conn_message(&load->conn, 0) &&
            !(bench_conn_flush(&load->conn) && bench_conn_receive(&load->conn))) {
            bench_conn_close(&load->conn);
            begin_at_last(load, &open, PROTO_PULSAR_SUCCESS);
            flow(load, 0, PERMITS);
        }
        messages_take(load, &taken);
    }
    (void)bench_conn_flush(&load->conn);
    printf("took_ms %lu\nagain %lu\nbehind_ms %lu\nlate_ms %lu\n",
           (unsigned long)((bench_now_ns() - taken.began_ns) / 1000000), (unsigned long)taken.again,
           (unsigned long)taken.behind_ms, (unsigned long)taken.late_ms);
    free(taken.is_there);
}

// FOLLOWERS: consumers of many subscriptions. Half of the subscriptions are Exclusive, half are
// Shared.

static void follow_begin(struct load *load, uint64_t number) {
    char name[32];
    snprintf(name, sizeof(name), "f-%lu", (unsigned long)(load->from + number));
    const struct proto_pulsar_subscribe subscribe = {
        .topic = topic,
        .subscription = rt_bytes_of(name),
        .sub_type = number % 2 ? PROTO_PULSAR_SUB_SHARED : PROTO_PULSAR_SUB_EXCLUSIVE,
        .consumer_id = number,
        .request_id = 2 + number,
        .initial_position = PROTO_PULSAR_INITIAL_EARLIEST,
        .has_initial_position = true};
    say(load,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_SUBSCRIBE, .subscribe = subscribe},
        RT_BYTES(NULL, 0));
}

static void follow(struct load *load) {
    const struct proto_pulsar_command open = {.type = PROTO_PULSAR_PRODUCER,
                                              .producer = {.topic = topic, .request_id = 1}};
    struct proto_pulsar_command heard;
    struct rt_bytes entry;
    uint64_t ready = 0, received = 0;
    begin_at_last(load, &open, PROTO_PULSAR_PRODUCER_SUCCESS);
    for (uint64_t i = 0; i < load->subscriptions; i++) follow_begin(load, i);
    while (received < load->count * load->subscriptions) {
        size_t at = 0;
        if (!bench_conn_flush(&load->conn) || !bench_conn_receive(&load->conn))
            bench_die("the connection is lost");
        for (size_t size; (size = hear(load, at, &heard, &entry)); at += size) {
            if (heard.type == PROTO_PULSAR_ERROR) bench_die("a subscription was refused");
            received += heard.type == PROTO_PULSAR_MESSAGE;
            if (heard.type != PROTO_PULSAR_SUCCESS || ++ready < load->subscriptions) continue;
            for (uint64_t i = 0; i < load->subscriptions; i++) flow(load, i, (uint32_t)load->count);
            tell_ready();
        }
        bench_conn_drop(&load->conn, at);
    }
}

// MANY TOPICS. The number of a topic is also the id of its producer or consumer and of the request
// that opens it. Requests that close one have the id `count`.

static struct rt_bytes topic_name(uint64_t number, char name[64]) {
    snprintf(name, 64, "persistent://public/default/topic-%lu", (unsigned long)number);
    return rt_bytes_of(name);
}

static struct proto_pulsar_command producer_of(uint64_t number, char name[64]) {
    return (struct proto_pulsar_command){.type = PROTO_PULSAR_PRODUCER,
                                         .producer = {.topic = topic_name(number, name),
                                                      .producer_id = number,
                                                      .request_id = number}};
}

static struct proto_pulsar_command reader_of(uint64_t number, char name[64]) {
    const struct proto_pulsar_subscribe subscribe = {.topic = topic_name(number, name),
                                                     .subscription = subscription,
                                                     .consumer_id = number,
                                                     .request_id = number,
                                                     .has_durable = true,
                                                     .initial_position =
                                                         PROTO_PULSAR_INITIAL_EARLIEST,
                                                     .has_initial_position = true};
    return (struct proto_pulsar_command){.type = PROTO_PULSAR_SUBSCRIBE, .subscribe = subscribe};
}

static void message_check(const struct load *load, uint64_t number, struct rt_bytes bytes) {
    struct proto_pulsar_entry entry;
    uint8_t memory[SIZE_MAX_BYTES];
    if (proto_pulsar_entry_decode(bytes, &entry) ||
        !rt_bytes_equal(entry.payload, payload_make(load, (struct body){number, 0}, memory)))
        bench_die("a topic has another message than it was given");
}

// Takes the next step with the topic that a command is about. Returns whether it was the last.
static bool topic_step(struct load *load, const struct proto_pulsar_command *heard,
                       struct rt_bytes bytes, struct rt_buf *entry) {
    struct proto_pulsar_command close = {.type = PROTO_PULSAR_CLOSE_PRODUCER};
    switch ((int)heard->type) {
    case PROTO_PULSAR_PRODUCER_SUCCESS:
        body_send(load, entry, heard->producer_success.request_id,
                  (struct body){heard->producer_success.request_id, 0});
        return false;
    case PROTO_PULSAR_SEND_RECEIPT:
        close.close_producer.producer_id = heard->send_receipt.producer_id;
        close.close_producer.request_id = load->count;
        break;
    case PROTO_PULSAR_MESSAGE:
        message_check(load, heard->message.consumer_id, bytes);
        close.type = PROTO_PULSAR_CLOSE_CONSUMER;
        close.close_consumer.consumer_id = heard->message.consumer_id;
        close.close_consumer.request_id = load->count;
        break;
    case PROTO_PULSAR_SUCCESS:
        if (heard->success.request_id < load->count) flow(load, heard->success.request_id, 1);
        return heard->success.request_id == load->count;
    case PROTO_PULSAR_PING: return false;
    default:
        fprintf(stderr, "command %d\n", (int)heard->type);
        bench_die("the broker refused or closed a producer or consumer");
    }
    say(load, &close, RT_BYTES(NULL, 0));
    return false;
}

static void topics_use(struct load *load, enum proto_pulsar_type answer,
                       struct proto_pulsar_command (*open_of)(uint64_t number, char name[64])) {
    char name[64];
    struct rt_buf entry = {0};
    struct rt_bytes bytes;
    struct proto_pulsar_command heard = open_of(0, name);
    begin_at_last(load, &heard, answer);
    heard = (struct proto_pulsar_command){.type = answer};
    topic_step(load, &heard, RT_BYTES(NULL, 0), &entry);
    for (uint64_t begun = 1, ended = 0; ended < load->count;) {
        size_t at = 0;
        while (begun < load->count && begun < ended + TOPICS_AT_ONCE) {
            const struct proto_pulsar_command open = open_of(begun++, name);
            say(load, &open, RT_BYTES(NULL, 0));
        }
        if (!bench_conn_flush(&load->conn) || !bench_conn_receive(&load->conn))
            bench_die("the connection is lost");
        for (size_t size; (size = hear(load, at, &heard, &bytes)); at += size)
            ended += topic_step(load, &heard, bytes, &entry);
        bench_conn_drop(&load->conn, at);
    }
    rt_buf_fini(&entry);
}

static void fill(struct load *load) {
    topics_use(load, PROTO_PULSAR_PRODUCER_SUCCESS, producer_of);
}

static void visit(struct load *load) {
    topics_use(load, PROTO_PULSAR_SUCCESS, reader_of);
}

int main(int argc, char **argv) {
    struct load load = {.count = 1000000, .size = sizeof(struct body)};
    const struct bench_option options[] = {{"--count", &load.count, NULL},
                                           {"--due", &load.due_ms, NULL},
                                           {"--spread", &load.spread_ms, NULL},
                                           {"--scatter", &load.scatter_ms, NULL},
                                           {"--size", &load.size, NULL},
                                           {"--from", &load.from, NULL},
                                           {"--subscriptions", &load.subscriptions, NULL}};
    static const struct {
        const char *name;
        void (*run)(struct load *load);
    } modes[] = {
        {"delay", delay}, {"take", take}, {"follow", follow}, {"fill", fill}, {"visit", visit}};
    size_t mode = 0, mode_count = sizeof(modes) / sizeof(modes[0]);
    while (mode < mode_count && (argc < 2 || strcmp(argv[1], modes[mode].name) != 0)) mode++;
    if (mode == mode_count) bench_become_driver(argv, "bench_broker.py", "BENCH_BROKER");
    bench_options_parse(argv + 2, options, sizeof(options) / sizeof(options[0]), &load.servers);
    if (load.size < sizeof(struct body) || load.size > SIZE_MAX_BYTES) bench_die("--size");
    modes[mode].run(&load);
    bench_conn_close(&load.conn);
    rt_buf_fini(&load.frame);
    rt_arena_fini(&load.arena);
}
