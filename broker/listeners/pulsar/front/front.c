#include "broker/listeners/pulsar/front/front.h"

#include <stdio.h>

#include "broker/listeners/pulsar/front/client.h"

enum { LOG_BURST = 10 };

void broker_shard_address(unsigned shard, char address[BROKER_SHARD_ADDRESS_SIZE]) {
    snprintf(address, BROKER_SHARD_ADDRESS_SIZE, "inproc://broker.shard.%u", shard);
}

// CLOSING: the listening ports, then the connections of each loop, on that loop. The gateway is
// freed when the last loop has finished.

static void close_if_done(struct broker_front *front) {
    if (front->open || !front->closed) return;
    rt_defer(front->loop, front->closed);
    rt_free(front);
}

static void on_listener_closed(struct rt_listener *listener) {
    struct broker_front *front = rt_container_of(listener, struct front_port, listener)->front;
    front->open--;
    close_if_done(front);
}

static void on_worker_closed(struct rt_task *task) {
    struct broker_front *front = rt_container_of(task, struct front_worker, empty)->front;
    front->open--;
    close_if_done(front);
}

void front_worker_maybe_closed(struct front_worker *worker) {
    if (!worker->is_closing || worker->is_empty || !rt_list_is_empty(&worker->clients)) return;
    worker->is_empty = true;
    rt_post(worker->front->loop, &worker->empty);
}

static void on_worker_close(struct rt_task *task) {
    struct front_worker *worker = rt_container_of(task, struct front_worker, close);
    worker->is_closing = true;
    rt_list_each (node, &worker->clients)
        rt_conn_finish(&rt_container_of(node, struct front_client, link)->stream);
    front_worker_maybe_closed(worker);
}

void broker_front_close(struct broker_front *front, struct rt_task *closed) {
    front->closed = closed;
    for (size_t i = 0; i < front->port_count; i++) rt_listener_close(&front->ports[i].listener);
    for (unsigned i = 0; i < front->worker_count; i++)
        rt_post(front->workers[i].loop, &front->workers[i].close);
}

// OPENING

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    const struct front_port *port = rt_container_of(listener, struct front_port, listener);
    struct front_worker *worker = &port->front->workers[rt_loop_index(loop)];
    if (worker->is_closing)
        rt_incoming_refuse(incoming);
    else
        front_client_accept(worker, incoming, port->network);
}

static const struct rt_listener_events listener_events = {
    .name = "pulsar", .on_incoming = on_incoming, .on_closed = on_listener_closed};

static rt_err port_open(struct broker_front *front, const struct broker_port_plan *plan,
                        struct rt_why *why) {
    struct front_port *port = &front->ports[front->port_count];
    port->front = front;
    port->network = plan->network;
    rt_err err = broker_client_port_open(front->listener, plan, &port->listener, &listener_events,
                                         true, why);
    if (err) return err;
    front->port_count++;
    front->open++;
    return RT_OK;
}

static struct broker_front *front_new(struct rt_loop *loop, unsigned shard_count) {
    struct rt_machine *machine = rt_loop_machine(loop);
    struct broker_front *front =
        rt_alloc_zero(1, sizeof(*front) + machine->loop_count * sizeof(front->workers[0]));
    front->loop = loop;
    front->shard_count = shard_count;
    front->worker_count = front->open = machine->loop_count;
    for (unsigned i = 0; i < front->worker_count; i++) {
        struct front_worker *worker = &front->workers[i];
        worker->front = front;
        worker->loop = rt_machine_loop(machine, i);
        worker->log_limit.burst = LOG_BURST;
        rt_list_init(&worker->clients);
        rt_task_init(&worker->close, on_worker_close, "broker.front_close");
        rt_task_init(&worker->empty, on_worker_closed, "broker.front_empty");
    }
    return front;
}

rt_err broker_front_open(const struct broker_listener *listener,
                         const struct broker_port_plans *plans, struct broker_front **opened,
                         struct rt_why *why) {
    struct broker_front *front = front_new(listener->service->loop, listener->service->count);
    front->listener = listener;
    rt_err err = port_open(front, &plans->at[0], why);
    if (err) {
        rt_free(front);
        return err;
    }
    *opened = front;  // from here on, the caller closes it
    for (size_t i = 1; i < plans->count && !err; i++) err = port_open(front, &plans->at[i], why);
    return err;
}

uint16_t broker_front_port(const struct broker_front *front, size_t index) {
    return rt_listener_port(&front->ports[index].listener);
}
