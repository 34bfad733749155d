// One client binds a queue, and another one publishes through another broker as soon as bind-ok has
// come. The exchange has a second queue, so the message is routable without the new binding.
#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/amqp/applications.h"

#define EXCHANGE RT_BYTES_LITERAL("amq.fanout")
#define OLD_QUEUE RT_BYTES_LITERAL("bound-before")
#define NEW_QUEUE RT_BYTES_LITERAL("bound-now")

enum { ROUNDS = 3 };

static struct connection binder, publisher;
static unsigned binds;
static uint64_t began_ns;

static void queue_bind(struct rt_bytes queue) {
    connection_request(&binder, METHOD(QUEUE_BIND, .queue = queue, .exchange = EXCHANGE));
}

static void connection_close(struct connection *connection) {
    if (!connection->has_ended)
        connection_request(connection, METHOD(CHANNEL_CLOSE, .code = PROTO_AMQP_REPLY_SUCCESS));
}

static void round_end(void) {
    if (binds > ROUNDS) return connection_close(&binder);
    connection_request(&binder, METHOD(QUEUE_UNBIND, .queue = NEW_QUEUE, .exchange = EXCHANGE));
}

static void on_arrived(struct connection *connection, const struct arrival *arrival) {
    (void)connection;
    if (binder.has_ended || publisher.has_ended) return;
    switch (arrival->method.id) {
    case PROTO_AMQP_CONFIRM_SELECT_OK: return queue_bind(OLD_QUEUE);
    case PROTO_AMQP_QUEUE_UNBIND_OK: return queue_bind(NEW_QUEUE);
    case PROTO_AMQP_QUEUE_BIND_OK:
        if (!binds++) return queue_bind(NEW_QUEUE);
        connection_send(&publisher, METHOD(BASIC_PUBLISH, .exchange = EXCHANGE));
        return connection_send_content(&publisher, &(struct proto_amqp_properties){0}, EXCHANGE);
    case PROTO_AMQP_BASIC_ACK:
        return connection_request(&binder, METHOD(BASIC_GET, .queue = NEW_QUEUE, .no_ack = true));
    case PROTO_AMQP_BASIC_GET_EMPTY:
        if (region_was_faultless(EAST, began_ns, now_ns()))
            rule_broken("a binding holds on all brokers", "bind %u", binds);
        return round_end();
    case PROTO_AMQP_BASIC_NACK:
    case PROTO_AMQP_BASIC_GET_OK: return round_end();
    default: return;
    }
}

static void on_ended(struct connection *connection, const char *why) {
    (void)why;
    connection_close(connection == &binder ? &publisher : &binder);
}

static void clients_connect(const struct step *step) {
    (void)step;
    binder = (struct connection){APPLICATIONS_MAX, .arrived = on_arrived, .ended = on_ended};
    publisher = (struct connection){APPLICATIONS_MAX + 1, .arrived = on_arrived, .ended = on_ended};
    began_ns = now_ns();
    connection_open(&binder, rt_sim_node_name(region_broker(EAST, 0)));
    connection_open(&publisher, rt_sim_node_name(region_broker(EAST, 1)));
    connection_request(&binder, METHOD(QUEUE_DECLARE, .queue = OLD_QUEUE, .exclusive = true));
    connection_request(&binder, METHOD(QUEUE_DECLARE, .queue = NEW_QUEUE, .exclusive = true));
    connection_request(&publisher, METHOD(CONFIRM_SELECT, .nowait = false));
}

static void clients_find_lack(struct lack *lack) {
    if (!binder.has_ended || !publisher.has_ended)
        lack_note(lack, "clients get answers", "the clients wait after bind %u", binds);
}

void amqp_bindings_check(void) {
    if (region_broker_count() < 2) return;
    applications_run(clients_connect, NULL);
    lack_await(clients_find_lack);
}
