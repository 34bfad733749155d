// What every listener gets from the broker: its metrics, and the admission of connections.
#include "broker/service/listener.h"

#include <assert.h>
#include <string.h>

#include "broker/service/listener_internal.h"
#include "runtime/metrics/metrics.h"

// METRICS

union meter {
    struct rt_metric metric;
    struct rt_counter counter;
    struct rt_gauge gauge;
};

struct broker_listener_meters {
    struct rt_gauge connections;
    struct rt_counter admitted, refused;
    union meter of_row[];
};

void broker_listener_meters_open(struct broker_listener *listener) {
    const struct broker_listener_kind *kind = listener->kind;
    struct rt_metrics *metrics = rt_loop_machine(listener->gate->loop)->metrics;
    struct broker_listener_meters *meters =
        rt_alloc_zero(1, sizeof(*meters) + kind->statistic_count * sizeof(meters->of_row[0]));
    struct rt_buf text = {0};
    rt_metric_label(&text, "listener", rt_bytes_of(kind->name));
    const char *labels = (const char *)text.data;
    rt_gauge_register(&meters->connections, metrics, "geminga_listener_connections",
                      "Open connections of clients.", labels);
    rt_counter_register(&meters->admitted, metrics, "geminga_listener_connections_total",
                        "Connections of clients that were admitted.", labels);
    rt_counter_register(&meters->refused, metrics, "geminga_listener_connections_refused_total",
                        "Connections beyond brokerMaxConnections or brokerMaxConnectionsPerIp.",
                        labels);
    for (size_t i = 0; i < kind->statistic_count; i++) {
        const struct broker_statistic *row = &kind->statistics[i];
        if (row->is_gauge)
            rt_gauge_register(&meters->of_row[i].gauge, metrics, row->name, row->help, labels);
        else
            rt_counter_register(&meters->of_row[i].counter, metrics, row->name, row->help, labels);
    }
    rt_buf_fini(&text);
    listener->meters = meters;
}

void broker_listener_meters_close(struct broker_listener *listener) {
    struct broker_listener_meters *meters = listener->meters;
    rt_metric_unregister(&meters->connections.metric);
    rt_metric_unregister(&meters->admitted.metric);
    rt_metric_unregister(&meters->refused.metric);
    for (size_t i = 0; i < listener->kind->statistic_count; i++)
        rt_metric_unregister(&meters->of_row[i].metric);
    rt_free(meters);
    listener->meters = NULL;
}

void broker_listener_count(const struct broker_listener *listener, size_t statistic, int64_t more) {
    assert(statistic < listener->kind->statistic_count);
    union meter *meter = &listener->meters->of_row[statistic];
    if (listener->kind->statistics[statistic].is_gauge) return rt_gauge_add(&meter->gauge, more);
    assert(more >= 0);
    rt_counter_add(&meter->counter, (uint64_t)more);
}

// LIMITS OF CONNECTIONS. The counters belong to the gate's loop. The ticket of a connection on
// another loop is posted there, comes back with the verdict, and goes there again at the end.

struct broker_connection_ticket {
    struct rt_task task;
    struct broker_connection_gate *gate;
    const struct broker_listener *listener;
    struct rt_loop *loop;                  // of the connection
    struct broker_connection *connection;  // belongs to `loop`; NULL: it has ended
    const char *refusal;
    char peer[];
};

// The admitted connections of one loop, to which this struct belongs.
struct broker_gate_loop {
    struct rt_list connections;
    bool is_aside;
};

static void gate_finish_close_if_idle(struct broker_connection_gate *gate) {
    if (gate->tickets || !gate->closed) return;
    rt_free(gate->loops);
    gate->loops = NULL;
    rt_defer(gate->loop, gate->closed);
    gate->closed = NULL;
}

void broker_connection_gate_close(struct broker_connection_gate *gate, struct rt_task *closed) {
    gate->closed = closed;
    gate_finish_close_if_idle(gate);
}

// Runs on the gate's loop, as does the next function.
static void ticket_count_against_limits(struct broker_connection_ticket *ticket) {
    ticket->gate->tickets++;
    ticket->refusal = broker_connection_enter(&ticket->gate->limits, ticket->peer);
}

static void ticket_release_on_gate_loop(struct rt_task *task) {
    struct broker_connection_ticket *ticket =
        rt_container_of(task, struct broker_connection_ticket, task);
    struct broker_connection_gate *gate = ticket->gate;
    if (!ticket->refusal) broker_connection_leave(&gate->limits, ticket->peer);
    rt_free(ticket);
    gate->tickets--;
    gate_finish_close_if_idle(gate);
}

static void ticket_return_to_gate(struct broker_connection_ticket *ticket) {
    if (ticket->loop == ticket->gate->loop) return ticket_release_on_gate_loop(&ticket->task);
    rt_task_init(&ticket->task, ticket_release_on_gate_loop, "broker.client_left");
    rt_post(ticket->gate->loop, &ticket->task);
}

const char broker_stepped_aside[] = "This broker is cut off from its cluster; use another broker";

static enum broker_connection_verdict admission_decide_and_count(
    struct broker_connection *connection, const struct broker_listener *listener,
    const struct rt_loop *loop, const char *refusal) {
    struct broker_gate_loop *loops = listener->gate->loops;
    struct broker_gate_loop *own = loops ? &loops[rt_loop_index(loop)] : NULL;
    connection->is_unavailable = own && own->is_aside && !listener->kind->connects_brokers;
    connection->refusal = connection->is_unavailable ? broker_stepped_aside : refusal;
    if (refusal) rt_counter_add(&listener->meters->refused, 1);
    if (connection->refusal) return BROKER_CONNECTION_REFUSED;
    rt_list_init(&connection->link);
    if (own) rt_list_push_back(&own->connections, &connection->link);
    connection->counted_by = listener;
    rt_counter_add(&listener->meters->admitted, 1);
    rt_gauge_add(&listener->meters->connections, 1);
    return BROKER_CONNECTION_ADMITTED;
}

static void on_limits_checked(struct rt_task *task) {
    struct broker_connection_ticket *ticket =
        rt_container_of(task, struct broker_connection_ticket, task);
    struct broker_connection *connection = ticket->connection;
    if (!connection) return ticket_return_to_gate(ticket);
    connection->is_pending = false;
    (void)admission_decide_and_count(connection, ticket->listener, ticket->loop, ticket->refusal);
    connection->decided(connection);
}

static void on_ticket_arrived(struct rt_task *task) {
    struct broker_connection_ticket *ticket =
        rt_container_of(task, struct broker_connection_ticket, task);
    ticket_count_against_limits(ticket);
    rt_task_init(&ticket->task, on_limits_checked, "broker.client_counted");
    rt_post(ticket->loop, &ticket->task);
}

enum broker_connection_verdict broker_connection_admit(struct broker_connection *connection,
                                                       const struct broker_listener *listener,
                                                       struct rt_loop *loop, const char *peer) {
    struct broker_connection_gate *gate = listener->gate;
    size_t size = strlen(peer) + 1;
    assert(!connection->ticket && !connection->counted_by);
    if (!broker_connections_are_limited(&gate->limits))
        return admission_decide_and_count(connection, listener, loop, NULL);
    struct broker_connection_ticket *ticket = rt_alloc_zero(1, sizeof(*ticket) + size);
    memcpy(ticket->peer, peer, size);
    ticket->gate = gate;
    ticket->listener = listener;
    ticket->loop = loop;
    ticket->connection = connection;
    connection->ticket = ticket;
    if (loop == gate->loop) {
        ticket_count_against_limits(ticket);
        return admission_decide_and_count(connection, listener, loop, ticket->refusal);
    }
    connection->is_pending = true;
    rt_task_init(&ticket->task, on_ticket_arrived, "broker.client_came");
    rt_post(gate->loop, &ticket->task);
    return BROKER_CONNECTION_PENDING;
}

bool broker_connection_is_pending(const struct broker_connection *connection) {
    return connection->is_pending;
}

void broker_connection_end(struct broker_connection *connection) {
    struct broker_connection_ticket *ticket = connection->ticket;
    if (connection->counted_by) {
        rt_gauge_add(&connection->counted_by->meters->connections, -1);
        rt_list_remove(&connection->link);
    }
    if (ticket) ticket->connection = NULL;
    if (ticket && !connection->is_pending) ticket_return_to_gate(ticket);
    connection->ticket = NULL;
    connection->counted_by = NULL;
    connection->is_pending = false;
}

// STEPPING ASIDE: the broker turns clients away. An order is posted to each loop, and back when it
// is done.

enum { DISMISSALS_PER_TURN = 1000 };

struct gate_order {
    struct rt_task task;
    struct broker_connection_gate *gate;
    struct rt_loop *loop;
    bool is_aside;
    struct rt_list dismissed;  // connections that have not been told yet
};

void broker_connection_gate_open(struct broker_connection_gate *gate) {
    unsigned count = rt_loop_machine(gate->loop)->loop_count;
    gate->loops = rt_alloc_zero(count, sizeof(*gate->loops));
    for (unsigned i = 0; i < count; i++) rt_list_init(&gate->loops[i].connections);
}

static void on_step_aside_order_returned(struct rt_task *task) {
    struct gate_order *order = rt_container_of(task, struct gate_order, task);
    struct broker_connection_gate *gate = order->gate;
    rt_free(order);
    gate->tickets--;
    gate_finish_close_if_idle(gate);
}

static void dismissals_continue(struct rt_task *task) {
    struct gate_order *order = rt_container_of(task, struct gate_order, task);
    for (unsigned i = 0; i < DISMISSALS_PER_TURN && !rt_list_is_empty(&order->dismissed); i++) {
        struct broker_connection *connection =
            rt_container_of(rt_list_pop_front(&order->dismissed), struct broker_connection, link);
        connection->dismissed(connection);
    }
    bool is_done = rt_list_is_empty(&order->dismissed);
    rt_task_init(task, is_done ? on_step_aside_order_returned : dismissals_continue,
                 "broker.dismissals");
    rt_post(is_done ? order->gate->loop : order->loop, task);
}

static void on_step_aside_order_arrived(struct rt_task *task) {
    struct gate_order *order = rt_container_of(task, struct gate_order, task);
    struct broker_gate_loop *own = &order->gate->loops[rt_loop_index(order->loop)];
    own->is_aside = order->is_aside;
    rt_list_init(&order->dismissed);
    if (own->is_aside) rt_list_splice(&order->dismissed, &own->connections);
    dismissals_continue(task);
}

void broker_connection_gate_step_aside(struct broker_connection_gate *gate, bool is_aside) {
    struct rt_machine *machine = rt_loop_machine(gate->loop);
    assert(gate->loops && !gate->closed);
    for (unsigned i = 0; i < machine->loop_count; i++) {
        struct gate_order *order = RT_NEW(struct gate_order);
        *order = (struct gate_order){
            .gate = gate, .loop = rt_machine_loop(machine, i), .is_aside = is_aside};
        gate->tickets++;
        rt_task_init(&order->task, on_step_aside_order_arrived, "broker.gate_order");
        rt_post(order->loop, &order->task);
    }
}
