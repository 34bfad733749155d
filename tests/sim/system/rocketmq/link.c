#include "tests/sim/system/rocketmq/link.h"

#include <assert.h>
#include <stdarg.h>

#include "proto/decimal.h"
#include "runtime/digest/crc32.h"
#include "runtime/json/strings.h"

enum { FIELDS_SIZE = 1024, TIMEOUT_MS = 4000, HOST_BYTES = 8 };

#define KEEPS_PROTOCOL "the broker keeps to the protocol"

struct link_socket {
    struct rt_conn conn;
    struct link *link;  // NULL: the link has given it up
};

static struct {
    struct rt_sim_program program;
    struct rt_loop *loop;
    struct rt_task call;
    void (*function)(const struct step *step);
    const struct step *step;
    bool is_idle;
} host;

// PACKETS

int64_t packet_number(const struct packet *packet, const char *name) {
    int64_t value;
    if (!proto_decimal_read(proto_rocketmq_field(&packet->header, name), &value))
        rule_broken(KEEPS_PROTOCOL, "the packet %d lacks %s", packet->header.code, name);
    return value;
}

bool packet_next_message(struct rt_bytes *body, struct proto_rocketmq_message *message) {
    struct rt_reader all = rt_reader_over(*body);
    if (!body->size) return false;
    struct rt_reader reader = rt_reader_over(rt_read_bytes(&all, rt_read_be32(&all) - 4));
    *body = rt_read_rest(&all);
    rt_read_be32(&reader);
    const uint32_t checksum = rt_read_be32(&reader);
    message->queue = (int32_t)rt_read_be32(&reader);
    message->flag = (int32_t)rt_read_be32(&reader);
    message->offset = (int64_t)rt_read_be64(&reader);
    message->locator = (int64_t)rt_read_be64(&reader);
    message->system_flags = (int32_t)rt_read_be32(&reader);
    rt_read_bytes(&reader, 2 * (sizeof(uint64_t) + HOST_BYTES));
    message->retries = (int32_t)rt_read_be32(&reader);
    rt_read_be64(&reader);
    message->body = rt_read_bytes(&reader, rt_read_be32(&reader));
    message->topic = rt_read_bytes(&reader, rt_read_u8(&reader));
    message->properties = rt_read_bytes(&reader, rt_read_be16(&reader));
    if (!rt_reader_done(&reader) || checksum != (rt_crc32(0, message->body) & INT32_MAX))
        rule_broken(KEEPS_PROTOCOL, "a message is malformed");
    return true;
}

static void packet_trace(const struct link *link, const char *verb, const struct packet *packet) {
    const struct proto_rocketmq_header *header = &packet->header;
    struct rt_buf text = {0};
    if (!run.is_tracing) return;
    rt_buf_append(&text, header->remark);
    for (size_t i = 0; i < header->field_count; i++) {
        rt_buf_print(&text, " ");
        rt_buf_append(&text, header->fields[i].name);
        rt_buf_print(&text, "=");
        rt_json_print_string(header->fields[i].value, &text);
    }
    rt_buf_print(&text, " body=%zu", packet->body.size);
    trace("%s %s #%d code %d %s", link->name, verb, header->opaque, header->code,
          (const char *)text.data);
    rt_buf_fini(&text);
}

// THE SOCKET

static void actor_complete(struct actor *actor, const struct packet *answer) {
    actor_answer_fn *answered = actor->answered;
    actor_stop(actor);
    answered(actor, answer);
}

void link_close(struct link *link) {
    struct rt_list lost;
    if (!link->socket) return;
    trace("%s is disconnected", link->name);
    link->socket->link = NULL;
    rt_conn_close(&link->socket->conn, RT_OK);
    link->socket = NULL;
    rt_list_init(&lost);
    rt_list_splice(&lost, &link->actors);
    while (!rt_list_is_empty(&lost))
        actor_complete(rt_container_of(lost.next, struct actor, node), NULL);
}

static void packet_take(struct link *link, const struct packet *packet) {
    packet_trace(link, "gets", packet);
    if (!(packet->header.flags & PROTO_ROCKETMQ_IS_ANSWER)) {
        if (link->requested) link->requested(link, packet);
        return;
    }
    if (packet->header.code == PROTO_ROCKETMQ_GO_AWAY) return link_close(link);
    rt_list_each (node, &link->actors) {
        struct actor *actor = rt_container_of(node, struct actor, node);
        if (actor->opaque == packet->header.opaque) return actor_complete(actor, packet);
    }
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct link *link = rt_container_of(conn, struct link_socket, conn)->link;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    struct rt_arena arena = {0};
    struct packet packet;
    bool is_binary;
    size_t size;
    if (!proto_rocketmq_kind_decode(bytes, bytes.size, &is_binary, &size) ||
        !proto_rocketmq_header_decode(RT_BYTES(bytes.data + PROTO_ROCKETMQ_KIND_BYTES, size),
                                      is_binary, &arena, &packet.header))
        rule_broken(KEEPS_PROTOCOL, "a frame is malformed");
    packet.body = rt_bytes_skip(bytes, PROTO_ROCKETMQ_KIND_BYTES + size);
    if (link) packet_take(link, &packet);
    rt_arena_fini(&arena);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct link_socket *socket = rt_container_of(conn, struct link_socket, conn);
    (void)why;
    if (socket->link) link_close(socket->link);
    rt_free(socket);
}

static void link_dial(struct link *link) {
    static const struct rt_conn_events events = {
        .name = "test.rocketmq", .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_BE32};
    const char *broker = rt_sim_node_name(region_broker(link->region, link->dials++));
    char address[64];
    snprintf(address, sizeof(address), "tcp://%s:9876", broker);
    trace("%s dials %s", link->name, broker);
    link->socket = RT_NEW(struct link_socket);
    link->socket->link = link;
    rt_conn_dial(&link->socket->conn, host.loop, address, &events, &options);
}

void link_init(struct link *link, const char *name, unsigned region) {
    *link = (struct link){
        .name = name,
        .region = region,
        .dials = (unsigned)rt_random_below(rt_sim_random(run.sim), region_broker_choices())};
    rt_list_init(&link->actors);
}

RT_PRINTF(3, 0)
static int32_t link_send(struct link *link, struct packet packet, const char *format,
                         va_list arguments) {
    struct proto_rocketmq_field fields[PROTO_ROCKETMQ_FIELDS_MAX];
    char text[FIELDS_SIZE];
    struct rt_buf frame = {0};
    vsnprintf(text, sizeof(text), format, arguments);
    for (struct rt_bytes rest = rt_bytes_of(text); rest.size;) {
        struct proto_rocketmq_field *field = &fields[packet.header.field_count++];
        field->value = proto_text_take(&rest, ';');
        field->name = proto_text_take(&field->value, '=');
    }
    if (!link->socket) link_dial(link);
    packet.header.fields = fields;
    packet.header.opaque = ++link->opaque;
    packet.header.is_binary = link->dials % 3 == 0 && packet.header.code <= INT16_MAX;
    packet_trace(link, "sends", &packet);
    proto_rocketmq_header_encode(&packet.header, packet.body.size, &frame);
    rt_buf_append(&frame, packet.body);
    rt_conn_send(&link->socket->conn, rt_buf_bytes(&frame));
    rt_buf_fini(&frame);
    return link->opaque;
}

void link_tell(struct link *link, int32_t code, const char *fields, ...) {
    va_list arguments;
    va_start(arguments, fields);
    link_send(link, (struct packet){.header = {.code = code, .flags = PROTO_ROCKETMQ_IS_ONE_WAY}},
              fields, arguments);
    va_end(arguments);
}

// ACTORS

static void on_actor_timer(struct rt_timer *timer) {
    struct actor *actor = rt_container_of(timer, struct actor, timer);
    actor_step_fn *next = actor->next;
    if (!next) return link_close(actor->link);
    actor_stop(actor);
    next(actor);
}

void actor_init(struct actor *actor, struct link *link) {
    *actor = (struct actor){.link = link};
    rt_timer_init(&actor->timer, host.loop, on_actor_timer, "test.actor");
}

void actor_ask(struct actor *actor, int32_t code, struct rt_bytes body, actor_answer_fn *answered,
               const char *fields, ...) {
    const bool waits = code == PROTO_ROCKETMQ_PULL || code == PROTO_ROCKETMQ_POP;
    va_list arguments;
    assert(actor_is_idle(actor));
    va_start(arguments, fields);
    actor->opaque =
        link_send(actor->link, (struct packet){{.code = code}, body}, fields, arguments);
    va_end(arguments);
    actor->answered = answered;
    actor->asked_ns = now_ns();
    rt_list_push_back(&actor->link->actors, &actor->node);
    rt_timer_after(&actor->timer, MILLISECONDS(TIMEOUT_MS + (waits ? POLL_WAIT_MS : 0)));
}

void actor_pause(struct actor *actor, unsigned pause_ms, actor_step_fn *next) {
    assert(actor_is_idle(actor));
    actor->next = next;
    rt_timer_after(&actor->timer, MILLISECONDS(pause_ms));
}

void actor_stop(struct actor *actor) {
    if (actor->answered) rt_list_remove(&actor->node);
    rt_timer_cancel(&actor->timer);
    actor->answered = NULL;
    actor->next = NULL;
}

bool actor_is_idle(const struct actor *actor) {
    return !actor->answered && !actor->next;
}

// THE NODE

static void host_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    host.loop = rt_machine_loop(machine, 0);
    host.is_idle = true;
}

void links_open(void) {
    host.program.boot = host_boot;
    run.rocketmq_node = rt_sim_node_add(run.sim, "rocketmq-clients", 1, &host.program);
    rt_sim_start(run.rocketmq_node);
    flag_await(&host.is_idle, SECONDS(1));
}

static void call_run(struct rt_task *call) {
    (void)call;
    host.function(host.step);
    host.is_idle = true;
}

void links_run(void (*function)(const struct step *step), const struct step *step) {
    assert(host.is_idle);
    host.function = function;
    host.step = step;
    host.is_idle = false;
    rt_task_init(&host.call, call_run, "test.rocketmq");
    rt_post(host.loop, &host.call);
    flag_await(&host.is_idle, SECONDS(1));
}
