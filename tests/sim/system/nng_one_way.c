#include "tests/sim/system/nng_one_way.h"

#include <string.h>

#include "tests/sim/system/nng_wire.h"

enum { FIRST_NUMBER = 20000, TRAVEL_MS = 200 };

// What a process has. It is cleared when the process ends.
struct process {
    struct rt_loop *loop;
    struct nng_conn socket, asking;
    struct rt_task wake;
    bool is_waking, is_closed, is_refused;
    struct client_id last[PARTITIONS_MAX];  // that the SUB socket got
    bool has_last[PARTITIONS_MAX];
};

struct application {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    bool pushes;
    struct audience_place place;
    unsigned number;
    uint64_t began_ns, ended_ns;
    struct process process;
};

static struct application applications[REGIONS][TOPICS][2];
static unsigned process_count;

#define APPLICATION_OF(pointer, member) rt_container_of(pointer, struct application, process.member)

static struct rt_sim_node *broker_of(const struct application *self) {
    return region_broker(self->place.region, self->number);
}

// PUSH

static void queue_push(struct application *self) {
    char text[PAYLOAD_MAX], request[NNG_TEXT_SIZE];
    if (!self->process.socket.is_greeted || self->process.is_closed) return;
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->state != QUEUED || m->producer != self->number) continue;
        struct rt_bytes payload = oracle_payload(m, text);
        snprintf(request, sizeof(request), "publish " SPACE "/%s key=%u.%u -- %.*s",
                 topic_names[m->topic], m->producer, m->key, (int)payload.size, text);
        nng_send(&self->process.socket, 0, request);
        m->state = SENT;
        m->sent_ns = now_ns();
    }
}

static void queue_drop(const struct application *self) {
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->state == QUEUED && m->producer == self->number)
            oracle_receipt(m, CLIENT_CLOSED, NULL);
    }
}

// SUB

static bool is_behind(const struct client_id *id, const struct client_id *last) {
    if (id->ledger != last->ledger) return id->ledger > last->ledger;
    return id->entry != last->entry ? id->entry > last->entry : id->batch_index > last->batch_index;
}

// A SUB socket gets the broadcasts of all topics, and filters them by their first bytes.
static void broadcast_take(struct application *self, const char *text) {
    struct process *process = &self->process;
    char prefix[64];
    snprintf(prefix, sizeof(prefix), SPACE "/%s ", topic_names[self->place.topic]);
    if (strncmp(text, prefix, strlen(prefix)) != 0) return;
    const struct client_message message = {.id = nng_id_read(text),
                                           .data = rt_bytes_of(strchr(text, '\n') + 1)};
    unsigned partition = message.id.partition < 0 ? 0 : (unsigned)message.id.partition;
    const struct client_id *last = &process->last[partition];
    if (process->has_last[partition] && !is_behind(&message.id, last))
        rule_broken("broadcasts come once and in order", "%s got %.*s behind %lld:%lld:%d",
                    audience_text(self->place), (int)strcspn(text, "\n"), text,
                    (long long)last->ledger, (long long)last->entry, last->batch_index);
    process->last[partition] = message.id;
    process->has_last[partition] = true;
    oracle_unacked_delivery(self->place, &message);
}

static void on_reply(struct rt_conn *conn, const struct rt_frame *frame) {
    struct application *self = APPLICATION_OF(conn, asking.conn);
    char text[NNG_TEXT_SIZE];
    if (!nng_receive(&self->process.asking, frame, text)) {
        snprintf(text, sizeof(text), "broadcast " SPACE "/%s", topic_names[self->place.topic]);
        return nng_send(&self->process.asking, 1, text);
    }
    trace("%s asks for a broadcast: %s", audience_text(self->place), text);
    self->process.is_refused = strncmp(text, "ok", 2) != 0;
    oracle_broadcast_begins(self->place, self->began_ns, self->process.is_refused ? text : NULL);
}

// CONNECTIONS

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct application *self = APPLICATION_OF(conn, socket.conn);
    trace("%s loses its connection: %s", rt_sim_node_name(self->node), rt_err_text(why));
    self->process.is_closed = true;
    queue_drop(self);
}

static void on_asking_closed(struct rt_conn *conn, rt_err why) {
    (void)why;
    APPLICATION_OF(conn, asking.conn)->process.is_refused = true;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    static const struct rt_conn_events events = {
        .name = "nng", .on_frame = on_reply, .on_closed = on_asking_closed};
    struct application *self = APPLICATION_OF(conn, socket.conn);
    struct process *process = &self->process;
    char text[NNG_TEXT_SIZE];
    if (nng_receive(&process->socket, frame, text))
        broadcast_take(self, text);
    else if (self->pushes)
        queue_push(self);
    else
        nng_dial(&process->asking, process->loop, broker_of(self), NNG_REQ_SOCKET, &events);
}

// PROCESSES

static void application_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_conn_events events = {
        .name = "nng", .on_frame = on_frame, .on_closed = on_closed};
    struct application *self = rt_container_of(program, struct application, program);
    self->process.loop = rt_machine_loop(machine, 0);
    nng_dial(&self->process.socket, self->process.loop, broker_of(self),
             self->pushes ? NNG_PUSH_SOCKET : NNG_SUB_SOCKET, &events);
}

static bool is_running(const struct application *self) {
    return self->node && rt_sim_is_running(self->node);
}

// Pushed messages that are on their way would be lost with the process.
static void application_kill(struct application *self) {
    if (!is_running(self)) return;
    if (self->pushes && !self->process.is_closed) time_pass(MILLISECONDS(TRAVEL_MS));
    rt_sim_crash(self->node, RT_SIM_KILL);
    queue_drop(self);
    if (!self->pushes) oracle_broadcast_ends(self->place);
    self->process = (struct process){.loop = NULL};
    self->ended_ns = now_ns();
}

static struct application *application_start(unsigned region, unsigned topic, bool pushes) {
    struct application *self = &applications[region][topic][pushes];
    char name[32];
    if (self->process.is_closed || self->process.is_refused) application_kill(self);
    if (is_running(self)) return self;
    self->pushes = pushes;
    self->place = (struct audience_place){region, topic, LISTENING};
    self->number = FIRST_NUMBER + ++process_count;
    self->began_ns = now_ns();
    self->program.boot = application_boot;
    snprintf(name, sizeof(name), "%s%u.%s", pushes ? "push" : "sub", process_count,
             region_names[region]);
    if (!self->node) self->node = rt_sim_node_add(run.sim, name, 1, &self->program);
    rt_sim_start(self->node);
    return self;
}

static void wake_run(struct rt_task *task) {
    struct application *self = APPLICATION_OF(task, wake);
    self->process.is_waking = false;
    queue_push(self);
}

// WHAT STEPS CALL

void nng_push(unsigned region, unsigned topic, unsigned number) {
    struct application *self = application_start(region, topic, true);
    struct rt_random random;
    rt_random_seed(&random, number);
    for (uint64_t left = 1 + rt_random_below(&random, 16); left; left--) {
        oracle_add(&(struct message){.region = region,
                                     .topic = topic,
                                     .producer = self->number,
                                     .protocol = BY_NNG,
                                     .key = (unsigned)rt_random_below(&random, 8),
                                     .size = 20,
                                     .is_pushed = true,
                                     .partition = run.partitions[topic] ? INT32_MIN : -1});
    }
    if (!self->process.loop || self->process.is_waking) return;
    self->process.is_waking = true;
    rt_task_init(&self->process.wake, wake_run, "test.wake");
    rt_post(self->process.loop, &self->process.wake);
}

void nng_listen(unsigned region, unsigned topic) {
    (void)application_start(region, topic, false);
}

void nng_listener_kill(unsigned region, unsigned topic) {
    application_kill(&applications[region][topic][false]);
}

uint64_t nng_one_way_stop(unsigned region, unsigned topic) {
    for (unsigned i = 0; i < 2; i++) application_kill(&applications[region][topic][i]);
    return applications[region][topic][true].ended_ns;
}

void nng_one_way_disconnect(unsigned region) {
    for (unsigned i = 0; i < 2 * TOPICS; i++) {
        const struct application *self = &applications[region][i / 2][i % 2];
        if (is_running(self)) rt_sim_reset_connections(run.sim, self->node, broker_of(self));
    }
}
