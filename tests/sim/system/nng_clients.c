#include "tests/sim/system/nng_clients.h"

#include <string.h>

#include "client/routing.h"
#include "tests/sim/system/nng_one_way.h"
#include "tests/sim/system/nng_wire.h"

enum {
    RETRY_MS = 300,
    RESEND_S = 40,
    LINGER_S = 13,  // the listener closes an unused producer after 10 s
    FIRST_NUMBER = 10000,
    ABANDON_PERCENT = 10
};

// What a process has. It is cleared when the process ends.
struct process {
    struct rt_loop *loop;
    struct nng_conn socket;
    struct rt_timer timer;  // dials, asks, or gives up a silent connection
    struct rt_task wake;
    bool is_dialed, is_waking;
    char request[NNG_TEXT_SIZE];  // "": none is under way
    uint32_t request_id;
    unsigned sends;  // of that request
    struct message *publishing;
    unsigned credit;
    bool is_acking;
    struct client_message held;  // what it is acknowledging
    char payload[NNG_TEXT_SIZE];
};

struct application {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    bool publishes;
    unsigned region, topic, number;
    unsigned partitions;  // of its topic, when it started
    uint64_t ended_ns;
    char trouble[200];
    struct process process;
};

static struct application applications[REGIONS][TOPICS][2];
static unsigned process_count;

#define APPLICATION_OF(pointer, member) rt_container_of(pointer, struct application, process.member)
#define TOPIC SPACE "/%s"
#define KEY "%u.%u"  // producer and key

static bool begins_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

// PUBLISHING

static void publish_compose(struct application *self) {
    struct message *m = messages;
    char text[PAYLOAD_MAX];
    while (m < messages + message_count && (m->state != QUEUED || m->producer != self->number)) m++;
    if (m == messages + message_count) return;
    struct rt_bytes payload = oracle_payload(m, text);
    snprintf(self->process.request, NNG_TEXT_SIZE,
             "publish " TOPIC " key=" KEY " producer=n%u sequence=%d delay=%ums -- %.*s",
             topic_names[self->topic], m->producer, m->key, self->number, (int)(m - messages),
             m->delay_ms, (int)payload.size, text);
    m->state = SENT;
    m->sent_ns = now_ns();
    self->process.publishing = m;
}

static void receipt_report(struct application *self, const char *reply) {
    struct client_id id = nng_id_read(reply);
    oracle_receipt(self->process.publishing, begins_with(reply, "ok") ? CLIENT_OK : CLIENT_CLOSED,
                   &id);
}

// CONSUMING. The oracle hears of a delivery when its acknowledgement may have been stored. So a
// message that was abandoned, or whose acknowledgement was refused, stays owed.

static void delivery_report(struct application *self, bool is_confirmed) {
    self->process.is_acking = false;
    oracle_leased_delivery((struct audience_place){self->region, self->topic, LEASING},
                           &self->process.held, is_confirmed);
}

static void message_accept(struct application *self, const char *reply) {
    struct process *process = &self->process;
    const char *id = strstr(reply, " id=") + 4;
    process->credit--;
    if (rt_random_below(rt_loop_random(process->loop), 100) < ABANDON_PERCENT) return;
    snprintf(process->payload, NNG_TEXT_SIZE, "%s", strchr(reply, '\n') + 1);
    process->held =
        (struct client_message){.id = nng_id_read(reply), .data = rt_bytes_of(process->payload)};
    process->is_acking = true;
    snprintf(process->request, NNG_TEXT_SIZE, "ack " TOPIC " %s %.*s", topic_names[self->topic],
             audience_rows[LEASING].name, (int)strcspn(id, " "), id);
}

static void consumer_reply_handle(struct application *self, const char *reply) {
    struct process *process = &self->process;
    if (begins_with(reply, "message "))
        message_accept(self, reply);
    else if (process->is_acking && begins_with(reply, "error no-lease") && process->sends == 1)
        process->is_acking = false;
    else if (process->is_acking)
        delivery_report(self, begins_with(reply, "ok"));
}

// THE REQ SOCKET

// Each partition deduplicates for itself, and an added one can change the partition of a key. The
// application is stopped as soon as the partition has been added.
static void repeat_excuse(const struct application *self) {
    struct message *m = self->process.publishing;
    char text[24];
    if (!self->partitions) return;
    snprintf(text, sizeof(text), KEY, m->producer, m->key);
    uint32_t hash = client_hash_java(rt_bytes_of(text));
    if (hash % self->partitions == hash % run.partitions[self->topic]) return;
    for (unsigned r = 0; r < REGIONS; r++) m->in[r].may_be_twice = true;
}

static void request_send(struct application *self) {
    struct process *process = &self->process;
    if (!process->request[0] && self->publishes) publish_compose(self);
    if (!process->request[0] && process->credit)
        snprintf(process->request, NNG_TEXT_SIZE, "receive " TOPIC " %s wait=1 lease=2",
                 topic_names[self->topic], audience_rows[LEASING].name);
    if (!process->request[0]) return;
    if (self->publishes && process->sends) repeat_excuse(self);
    nng_send(&process->socket, process->request_id, process->request);
    process->sends++;
    rt_timer_after(&process->timer, SECONDS(RESEND_S));
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct application *self = APPLICATION_OF(conn, socket.conn);
    struct process *process = &self->process;
    char reply[NNG_TEXT_SIZE];
    rt_timer_cancel(&process->timer);
    if (!nng_receive(&process->socket, frame, reply)) return request_send(self);
    snprintf(self->trouble, sizeof(self->trouble), "nng: %.*s", (int)strcspn(reply, "\n"), reply);
    trace("%s: %.60s: %s", rt_sim_node_name(self->node), process->request, self->trouble);
    process->request[0] = '\0';
    if (self->publishes)
        receipt_report(self, reply);
    else
        consumer_reply_handle(self, reply);
    process->request_id++;
    process->sends = 0;
    if (begins_with(reply, "error") && !self->publishes)
        rt_timer_after(&process->timer, MILLISECONDS(RETRY_MS));
    else
        request_send(self);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct application *self = APPLICATION_OF(conn, socket.conn);
    snprintf(self->trouble, sizeof(self->trouble), "nng: %s", rt_err_text(why));
    self->process.is_dialed = self->process.socket.is_greeted = false;
    rt_timer_after(&self->process.timer, MILLISECONDS(RETRY_MS));
}

static void timer_fire(struct rt_timer *timer) {
    static const struct rt_conn_events events = {
        .name = "nng", .on_frame = on_frame, .on_closed = on_closed};
    struct application *self = APPLICATION_OF(timer, timer);
    struct process *process = &self->process;
    if (process->socket.is_greeted && !process->request[0]) return request_send(self);
    if (process->is_dialed) return rt_conn_close(&process->socket.conn, RT_ETIMEDOUT);
    process->is_dialed = true;
    nng_dial(&process->socket, process->loop, region_broker(self->region, self->number),
             NNG_REQ_SOCKET, &events);
    rt_timer_after(timer, SECONDS(3));
}

// PROCESSES

static void wake_run(struct rt_task *task) {
    struct application *self = APPLICATION_OF(task, wake);
    self->process.is_waking = false;
    if (self->process.socket.is_greeted && !self->process.request[0]) request_send(self);
}

static void application_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct process *process = &rt_container_of(program, struct application, program)->process;
    process->loop = rt_machine_loop(machine, 0);
    rt_timer_init(&process->timer, process->loop, timer_fire, "test.nng");
    rt_timer_after(&process->timer, 0);
}

static bool is_running(const struct application *self) {
    return self->node && rt_sim_is_running(self->node);
}

static struct application *application_start(unsigned region, unsigned topic, bool publishes) {
    struct application *self = &applications[region][topic][publishes];
    char name[24];
    if (self->process.loop && !self->process.is_waking) {
        self->process.is_waking = true;
        rt_task_init(&self->process.wake, wake_run, "test.wake");
        rt_post(self->process.loop, &self->process.wake);
    }
    if (is_running(self)) return self;
    self->publishes = publishes;
    self->region = region;
    self->topic = topic;
    self->partitions = run.partitions[topic];
    self->number = FIRST_NUMBER + ++process_count;
    self->program.boot = application_boot;
    snprintf(name, sizeof(name), "nng%u.%s", process_count, region_names[region]);
    if (!self->node) self->node = rt_sim_node_add(run.sim, name, 1, &self->program);
    rt_sim_start(self->node);
    return self;
}

static void application_kill(struct application *self) {
    if (!is_running(self)) return;
    rt_sim_crash(self->node, RT_SIM_KILL);
    if (self->process.is_acking) delivery_report(self, false);
    self->process = (struct process){.loop = NULL};
    self->ended_ns = now_ns();
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->producer == self->number && m->state != CONFIRMED) m->state = UNKNOWN;
    }
}

// WHAT STEPS CALL

void nng_producer_publish(unsigned region, unsigned topic, unsigned number) {
    const struct application *self = application_start(region, topic, true);
    struct rt_random random;
    rt_random_seed(&random, number);
    for (uint64_t left = 1 + rt_random_below(&random, 12); left; left--) {
        bool is_delayed = rt_random_below(&random, 4) == 0 && uses(DELAYS);
        oracle_add(&(struct message){.region = region,
                                     .topic = topic,
                                     .producer = self->number,
                                     .protocol = BY_NNG,
                                     .key = (unsigned)rt_random_below(&random, 8),
                                     .size = 20,
                                     .delay_ms = is_delayed ? 500 + number * 3 : 0});
    }
}

void nng_consumer_grant(unsigned region, unsigned topic, unsigned count) {
    struct process *process = &application_start(region, topic, false)->process;
    if (process->credit < count) process->credit = count;
}

void nng_consumer_kill(unsigned region, unsigned topic) {
    application_kill(&applications[region][topic][false]);
}

const char *nng_consumer_trouble(unsigned region, unsigned topic) {
    return applications[region][topic][false].trouble;
}

void nng_clients_stop(unsigned region, unsigned topic) {
    struct application *both = applications[region][topic];
    for (unsigned i = 0; i < 2; i++) application_kill(&both[i]);
    uint64_t pushed_ns = nng_one_way_stop(region, topic);
    if (pushed_ns) time_pass_until(pushed_ns + SECONDS(LINGER_S));
    for (unsigned i = 0; i < 2; i++) {
        if (both[i].ended_ns) time_pass_until(both[i].ended_ns + SECONDS(LINGER_S));
    }
}

void nng_clients_disconnect(unsigned region) {
    nng_one_way_disconnect(region);
    for (unsigned i = 0; i < 2 * TOPICS; i++) {
        const struct application *self = &applications[region][i / 2][i % 2];
        if (is_running(self))
            rt_sim_reset_connections(run.sim, self->node, region_broker(region, self->number));
    }
}
