// A client. Each of the first ones takes messages from the topic `in`, and in one transaction
// acknowledges them and publishes a copy to the topic `out`. The last one reads `out`.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/transactions/world.h"

enum { TICK_MS = 20, TIMEOUT_MS = 3000, REDIAL_MS = 200, PERMITS = 10 };
enum { OUT = 1, IN = 2 };  // ids of producers; the consumer has id 1

static const struct rt_stream_options streams = {.open_timeout_ms = 1000};
static const char in[] = "persistent://public/default/in";
static const char out[] = "persistent://public/default/out";

static uint64_t now(const struct client_peer *self) {
    return rt_sim_now(self->world->base.sim);
}

static uint64_t draw(const struct client_peer *self, uint64_t below) {
    return rt_random_below(rt_sim_random(self->world->base.sim), below);
}

static enum outcome *outcome_of(struct client_peer *self) {
    return &self->world->outcomes[self->index][self->number];
}

static void say(struct client_peer *self, const struct proto_pulsar_command *command,
                struct rt_bytes entry) {
    struct rt_writer w = rt_writer_into(&self->out);
    rt_buf_clear(&self->out);
    proto_pulsar_command_encode(command, entry.size, &w);
    rt_buf_append(&self->out, entry);
    rt_conn_send(&self->conn, rt_buf_bytes(&self->out));
}

// PUBLISHING. Some clients have the id of the transaction only in the command.

static void publish(struct client_peer *self, uint64_t producer, uint64_t sequence,
                    unsigned input) {
    bool is_txn = producer == OUT, is_go = draw(self, 2) != 0;
    char name[16], body[48];
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    snprintf(name, sizeof(name), "p%u-%u", self->index, (unsigned)producer);
    snprintf(body, sizeof(body), "%u %u %" PRIu64, input, self->index, self->number);
    const struct proto_pulsar_metadata metadata = {.producer_name = rt_bytes_of(name),
                                                   .sequence_id = sequence,
                                                   .txnid_least_bits = self->number,
                                                   .txnid_most_bits = self->index,
                                                   .has_txnid_least_bits = is_txn && !is_go,
                                                   .has_txnid_most_bits = is_txn && !is_go};
    proto_pulsar_entry_encode(&metadata, rt_bytes_of(body), &w);
    rt_write_bytes(&w, rt_bytes_of(body));
    say(self,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_SEND,
                                       .send = {.producer_id = producer,
                                                .sequence_id = sequence,
                                                .txnid_least_bits = self->number,
                                                .txnid_most_bits = self->index,
                                                .has_txnid_least_bits = is_txn,
                                                .has_txnid_most_bits = is_txn}},
        rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
}

// TRANSACTIONS

static void begin(struct client_peer *self) {
    unsigned count = 1 + (unsigned)draw(self, TAKEN_MAX);
    if (count > self->waiting_count) count = self->waiting_count;
    self->number++;
    *outcome_of(self) = TXN_OPEN;
    self->has_failed = self->is_acks_ended = self->is_messages_ended = self->is_ending = false;
    self->taken_count = count;
    memcpy(self->taken, self->waiting, count * sizeof(self->taken[0]));
    self->waiting_count -= count;
    memmove(self->waiting, self->waiting + count, self->waiting_count * sizeof(self->waiting[0]));
    self->unanswered = 2 * count;
    for (unsigned i = 0; i < count; i++) {
        publish(self, OUT, self->sequence++, self->taken[i].input);
        say(self,
            &(struct proto_pulsar_command){.type = PROTO_PULSAR_ACK,
                                           .ack = {.consumer_id = 1,
                                                   .ack_type = PROTO_PULSAR_ACK_INDIVIDUAL,
                                                   .message_id = &self->taken[i].id,
                                                   .message_id_count = 1,
                                                   .txnid_least_bits = self->number,
                                                   .txnid_most_bits = self->index,
                                                   .has_txnid_least_bits = true,
                                                   .has_txnid_most_bits = true,
                                                   .request_id = ++self->requests,
                                                   .has_request_id = true}},
            RT_BYTES(NULL, 0));
    }
}

static void decide(struct client_peer *self) {
    bool commits = !self->has_failed && draw(self, 4);
    *outcome_of(self) = commits ? TXN_COMMITS : TXN_ABORTS;
    for (unsigned i = 0; i < self->taken_count && commits; i++) {
        bool *is_wanted = &self->world->is_wanted[self->taken[i].input];
        if (*is_wanted)
            rt_sim_fail(self->world->base.sim, "input %u is acknowledged by two transactions",
                        self->taken[i].input);
        *is_wanted = true;
    }
}

// Ends the transaction where this was not done yet. The answers may be lost.
static void end(struct client_peer *self) {
    enum proto_pulsar_txn_action action =
        *outcome_of(self) == TXN_COMMITS ? PROTO_PULSAR_TXN_COMMIT : PROTO_PULSAR_TXN_ABORT;
    struct proto_pulsar_command acks = {
        .type = PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION,
        .end_txn_on_subscription = {
            .request_id = ++self->requests,
            .txnid_least_bits = self->number,
            .txnid_most_bits = self->index,
            .txnid_least_bits_of_low_watermark = self->number - 1,
            .subscription = {.topic = rt_bytes_of(in), .subscription = RT_BYTES_LITERAL("s")},
            .txn_action = action,
            .has_txnid_least_bits = true,
            .has_txnid_most_bits = true,
            .has_subscription = true,
            .has_txn_action = true,
            .has_txnid_least_bits_of_low_watermark = true}};
    struct proto_pulsar_command messages = {
        .type = PROTO_PULSAR_END_TXN_ON_PARTITION,
        .end_txn_on_partition = {.request_id = ++self->requests,
                                 .txnid_least_bits = self->number,
                                 .txnid_most_bits = self->index,
                                 .txnid_least_bits_of_low_watermark = self->number - 1,
                                 .topic = rt_bytes_of(out),
                                 .txn_action = action,
                                 .has_txnid_least_bits = true,
                                 .has_txnid_most_bits = true,
                                 .has_topic = true,
                                 .has_txn_action = true,
                                 .has_txnid_least_bits_of_low_watermark = true}};
    self->is_ending = true;
    if (!self->is_acks_ended) say(self, &acks, RT_BYTES(NULL, 0));
    if (!self->is_messages_ended) say(self, &messages, RT_BYTES(NULL, 0));
}

static void ended(struct client_peer *self) {
    struct txn_world *world = self->world;
    bool commits = *outcome_of(self) == TXN_COMMITS;
    for (unsigned i = 0; i < self->taken_count && commits && self->is_acks_ended; i++) {
        uint64_t *committed_ns = &world->committed_ns[self->taken[i].input];
        if (!*committed_ns) *committed_ns = now(self);
    }
    if (!self->is_acks_ended || !self->is_messages_ended) return;
    *outcome_of(self) = commits ? TXN_COMMITTED : TXN_ABORTED;
    world->committed += commits ? self->taken_count : 0;
    world->aborted += !commits;
    if (self->joining || !self->is_connected) return;
    say(self,
        &(struct proto_pulsar_command){
            .type = PROTO_PULSAR_FLOW,
            .flow = {.consumer_id = 1, .message_permits = self->taken_count}},
        RT_BYTES(NULL, 0));
}

static void answered(struct client_peer *self, uint64_t number, bool has_failed) {
    if (number != self->number || *outcome_of(self) != TXN_OPEN) return;
    self->has_failed |= has_failed;
    if (!--self->unanswered) decide(self);
}

// MESSAGES

static void on_message(struct client_peer *self, const struct proto_pulsar_message *message,
                       struct rt_bytes bytes) {
    struct txn_world *world = self->world;
    struct proto_pulsar_entry entry;
    unsigned input = INPUTS, index = 0;
    uint64_t number = 0;
    char body[48];
    if (proto_pulsar_entry_decode(bytes, &entry))
        return rt_sim_fail(world->base.sim, "an entry that cannot be decoded");
    snprintf(body, sizeof(body), "%.*s", (int)entry.payload.size, (const char *)entry.payload.data);
    // NOLINTNEXTLINE(cert-err34-c): the numbers were printed by this test
    if (sscanf(body, "%u %u %" SCNu64, &input, &index, &number) != 3 || input >= INPUTS)
        return rt_sim_fail(world->base.sim, "an unknown message %s", body);
    if (self->index != READER) {
        if (world->committed_ns[input] && world->committed_ns[input] < self->joined_ns)
            rt_sim_fail(world->base.sim, "input %u is delivered after its commit", input);
        if (self->waiting_count == INPUTS) return;
        self->waiting[self->waiting_count++] = (struct taken){input, message->message_id};
        return;
    }
    enum outcome outcome = world->outcomes[index][number];
    if (outcome != TXN_COMMITS && outcome != TXN_COMMITTED)
        return rt_sim_fail(world->base.sim,
                           "a message of transaction (%u,%" PRIu64 ") is delivered", index, number);
    world->seen += !world->is_seen[input];
    world->is_seen[input] = true;
    say(self,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_ACK,
                                       .ack = {.consumer_id = 1,
                                               .ack_type = PROTO_PULSAR_ACK_INDIVIDUAL,
                                               .message_id = &message->message_id,
                                               .message_id_count = 1}},
        RT_BYTES(NULL, 0));
}

// JOINING

static void produce(struct client_peer *self, uint64_t producer) {
    char name[16];
    snprintf(name, sizeof(name), "p%u-%u", self->index, (unsigned)producer);
    self->joining++;
    say(self,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_PRODUCER,
                                       .producer = {.topic = rt_bytes_of(producer == IN ? in : out),
                                                    .producer_id = producer,
                                                    .request_id = ++self->requests,
                                                    .producer_name = rt_bytes_of(name),
                                                    .has_producer_name = true,
                                                    .user_provided_producer_name = true,
                                                    .has_user_provided_producer_name = true,
                                                    .epoch = self->epoch++,
                                                    .has_epoch = true}},
        RT_BYTES(NULL, 0));
}

static void join(struct client_peer *self) {
    bool reads = self->index == READER;
    self->is_connected = true;
    self->joined_ns = now(self);
    self->joining = 1;
    self->publishing = self->published;
    say(self,
        &(struct proto_pulsar_command){
            .type = PROTO_PULSAR_SUBSCRIBE,
            .subscribe = {.topic = rt_bytes_of(reads ? out : in),
                          .subscription = RT_BYTES_LITERAL("s"),
                          .sub_type = reads ? PROTO_PULSAR_SUB_EXCLUSIVE : PROTO_PULSAR_SUB_SHARED,
                          .consumer_id = 1,
                          .request_id = ++self->requests,
                          .durable = true,
                          .has_durable = true,
                          .initial_position = PROTO_PULSAR_INITIAL_EARLIEST,
                          .has_initial_position = true}},
        RT_BYTES(NULL, 0));
    if (!reads) produce(self, OUT);
    if (self->index == 0) produce(self, IN);
}

static void joined(struct client_peer *self) {
    if (!self->joining || --self->joining) return;
    say(self,
        &(struct proto_pulsar_command){
            .type = PROTO_PULSAR_FLOW,
            .flow = {.consumer_id = 1, .message_permits = self->index == READER ? 10000 : PERMITS}},
        RT_BYTES(NULL, 0));
}

// THE CONNECTION

static void ended_on(struct client_peer *self, uint64_t number, bool has_failed, bool *is_ended) {
    if (number != self->number) return;
    self->is_ending = false;  // after an error it tries again
    if (!has_failed && !*is_ended) {
        *is_ended = true;
        ended(self);
    }
}

static void command_run(struct client_peer *self, const struct proto_pulsar_command *command,
                        struct rt_bytes entry) {
    const struct proto_pulsar_txn_response *end = &command->txn_response;
    switch ((int)command->type) {
    case PROTO_PULSAR_CONNECTED: return join(self);
    case PROTO_PULSAR_SUCCESS:
    case PROTO_PULSAR_PRODUCER_SUCCESS: return joined(self);
    case PROTO_PULSAR_PING:
        return say(self, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG},
                   RT_BYTES(NULL, 0));
    case PROTO_PULSAR_MESSAGE: return on_message(self, &command->message, entry);
    case PROTO_PULSAR_SEND_RECEIPT:
        if (command->send_receipt.producer_id == IN && self->published < INPUTS) self->published++;
        if (command->send_receipt.producer_id == OUT) answered(self, self->number, false);
        return;
    case PROTO_PULSAR_ACK_RESPONSE:
        return answered(self, command->ack_response.txnid_least_bits,
                        command->ack_response.has_error);
    case PROTO_PULSAR_END_TXN_ON_PARTITION_RESPONSE:
        return ended_on(self, end->txnid_least_bits, end->has_error, &self->is_messages_ended);
    case PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION_RESPONSE:
        return ended_on(self, end->txnid_least_bits, end->has_error, &self->is_acks_ended);
    case PROTO_PULSAR_PONG:
    case PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE: return;
    default: rt_conn_close(&self->conn, RT_OK);  // an error, or the broker closes a producer
    }
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct client_peer *self = rt_container_of(conn, struct client_peer, conn);
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command;
    rt_err err = proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts);
    rt_arena_clear(&self->arena);
    if (!err) err = proto_pulsar_command_decode(parts.command, &self->arena, &command);
    self->heard_ns = now(self);
    if (err)
        rt_sim_fail(self->world->base.sim, "a frame that cannot be decoded");
    else
        command_run(self, &command, parts.entry);
}

static void on_open(struct rt_conn *conn) {
    struct client_peer *self = rt_container_of(conn, struct client_peer, conn);
    say(self,
        &(struct proto_pulsar_command){.type = PROTO_PULSAR_CONNECT,
                                       .connect = {.client_version = RT_BYTES_LITERAL("simulated"),
                                                   .protocol_version = PROTO_PULSAR_VERSION,
                                                   .has_protocol_version = true}},
        RT_BYTES(NULL, 0));
}

// A client cannot know what became of the transaction's last commands, and aborts it.
static void lost(struct client_peer *self) {
    self->is_connected = self->is_dialing = self->is_ending = false;
    self->waiting_count = self->joining = 0;
    self->dial_ns = now(self) + draw(self, REDIAL_MS) * RT_NS_PER_MS;
    if (self->number && *outcome_of(self) == TXN_OPEN) *outcome_of(self) = TXN_ABORTS;
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)why;
    lost(rt_container_of(conn, struct client_peer, conn));
}

static const struct rt_conn_events events = {
    .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};

static void work(struct client_peer *self) {
    enum outcome outcome = self->number ? *outcome_of(self) : TXN_NONE;
    bool ends = outcome == TXN_COMMITS || outcome == TXN_ABORTS;
    if (self->index == 0 && !self->joining && self->publishing < INPUTS) {
        publish(self, IN, self->publishing, self->publishing);
        self->publishing++;
    }
    if (ends && !self->is_ending) return end(self);
    if (ends || outcome == TXN_OPEN || self->joining || !self->waiting_count) return;
    if (self->number + 1 < TXNS_MAX) begin(self);
}

static void on_tick(struct rt_timer *timer) {
    struct client_peer *self = rt_container_of(timer, struct client_peer, tick);
    uint64_t now_ns = now(self);
    rt_timer_after(timer, (1 + draw(self, TICK_MS)) * RT_NS_PER_MS);
    if (!self->is_dialing && now_ns >= self->dial_ns) {
        self->is_dialing = true;
        self->heard_ns = now_ns;
        return rt_conn_dial(&self->conn, self->loop, "tcp://x:6650", &events, &streams);
    }
    if (self->is_dialing && now_ns - self->heard_ns > TIMEOUT_MS * RT_NS_PER_MS)
        return rt_conn_close(&self->conn, RT_OK);
    if (self->is_connected) work(self);
    if (self->is_connected && now_ns - self->heard_ns > TIMEOUT_MS / 2 * RT_NS_PER_MS)
        say(self, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PING}, RT_BYTES(NULL, 0));
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct client_peer *self = rt_container_of(program, struct client_peer, program);
    self->loop = rt_machine_loop(machine, 0);
    rt_timer_init(&self->tick, self->loop, on_tick, "test.tick");
    rt_timer_after(&self->tick, 0);
}

static void crashed(struct rt_sim_program *program) {
    struct client_peer *self = rt_container_of(program, struct client_peer, program);
    self->arena = (struct rt_arena){0};
    self->out = (struct rt_buf){0};
    lost(self);
}

void client_peer_init(struct txn_world *world, unsigned index) {
    struct client_peer *self = &world->clients[index];
    char name[8];
    snprintf(name, sizeof(name), "c%u", index + 1);
    self->world = world;
    self->index = index;
    self->program = (struct rt_sim_program){boot, crashed};
    self->node = rt_sim_node_add(world->base.sim, name, 1, &self->program);
}
