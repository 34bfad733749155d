#include <assert.h>

#include "broker/listeners/amqp/topology/writer.h"
#include "broker/service/rpc/remote.h"
#include "runtime/machine.h"

// OPENING A VHOST

static void on_join_refused(struct rt_task *task) {
    amqp_vhost_end(rt_container_of(task, struct amqp_vhost, join), RT_ECANCELED);
}

// Runs on the first loop, for another loop's vhost.
static void writer_join(struct rt_task *task) {
    struct amqp_vhost *vhost = rt_container_of(task, struct amqp_vhost, join);
    struct amqp_server *first = vhost->server->all;
    if (first->topology->is_stopping) {
        rt_task_init(task, on_join_refused, "amqp.join_refused");
        return rt_post(vhost->server->loop, task);
    }
    struct amqp_writer *writer = amqp_writer_ensure(first, vhost->model.space)->writer;
    struct amqp_copy *copy = &writer->copies[vhost->server->service->index];
    assert(!copy->vhost);
    copy->vhost = vhost;
    amqp_writer_step_soon(writer);
}

static struct amqp_vhost *vhost_start(struct amqp_server *server, struct rt_bytes space) {
    rt_err refusal = server->topology->is_stopping ? RT_ECANCELED : RT_OK;
    if (space.size > BROKER_NAME_MAX || !amqp_namespace_is_valid(space)) refusal = RT_ENOTFOUND;
    if (!refusal && server == server->all) return amqp_writer_ensure(server, space);
    struct amqp_vhost *vhost = amqp_vhost_new(server, space);
    rt_task_init(&vhost->join, writer_join, "amqp.join");
    if (refusal)
        amqp_vhost_end(vhost, refusal);
    else
        rt_post(server->all->loop, &vhost->join);
    return vhost;
}

void amqp_vhost_open(struct amqp_vhost_hold *hold, struct amqp_server *server,
                     struct rt_bytes space) {
    assert(!hold->vhost);
    hold->vhost = amqp_vhost_find(server, space);
    if (!hold->vhost) hold->vhost = vhost_start(server, space);
    rt_list_push_back(&hold->vhost->opening, &hold->link);
    amqp_vhost_step_soon(hold->vhost);
}

// SYNCS THAT OTHER BROKERS ASK FOR (announcing.c). The calls have no key, so they run on the first
// loop.

struct sync_request {
    struct broker_remote_request *remote;
    struct amqp_vhost_hold hold;
    struct amqp_vhost_sync sync;
};

static void request_end(struct sync_request *request, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    amqp_vhost_close(&request->hold);
    broker_remote_answer(request->remote, err ? &refusal : NULL, RT_BYTES(NULL, 0));
    rt_free(request);
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    request_end(rt_container_of(sync, struct sync_request, sync), err);
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct sync_request *request = rt_container_of(hold, struct sync_request, hold);
    if (err) return request_end(request, err);
    amqp_vhost_sync_start(&request->sync, hold->vhost);
}

// Replies at once if this broker has not opened the vhost, since opening it begins with a sync.
static void on_sync_request(struct broker_remote_request *remote) {
    struct amqp_server *server = remote->context;
    if (server->is_stopping || !amqp_vhost_find(server, remote->bytes))
        return broker_remote_answer(remote, NULL, RT_BYTES(NULL, 0));
    struct sync_request *request = RT_NEW(struct sync_request);
    *request = (struct sync_request){
        .remote = remote, .hold.opened = on_vhost_opened, .sync.done = on_vhost_synced};
    amqp_vhost_open(&request->hold, server, remote->bytes);
}

static void sync_handler_add(struct amqp_server *server) {
    const struct broker_remote_handler handler = {
        .name = AMQP_SYNC_HANDLER, .run = on_sync_request, .context = server, .is_of_broker = true};
    broker_remote_handler_add(server->service, &handler);
}

// THE STATE OF A LOOP

void amqp_topology_open(struct amqp_server *server) {
    struct amqp_topology *topology = server->topology = RT_NEW(struct amqp_topology);
    topology->refs = 1;
    rt_list_init(&topology->ended);
    rt_machine_entropy(rt_loop_machine(server->loop), &topology->secret, sizeof(topology->secret));
    sync_handler_add(server);
    if (server != server->all) return;
    amqp_walk_open(server);
    amqp_travel_open(server);
}

void amqp_topology_set_discard(struct amqp_server *server, amqp_discard_fn *discard) {
    server->topology->discard = discard;
}

void amqp_topology_stop(struct amqp_server *server, struct rt_task *stopped) {
    struct amqp_topology *topology = server->topology;
    topology->is_stopping = true;
    topology->stopped = stopped;
    if (server == server->all) {
        amqp_walk_stop(server);
        amqp_travel_stop(server);
        while (topology->vhosts) amqp_writer_end(topology->vhosts->writer, RT_ECANCELED);
    }
    amqp_topology_unref(server);
}

void amqp_topology_close(struct amqp_server *server, struct rt_task *closed) {
    struct amqp_topology *topology = server->topology;
    assert(!topology->refs);
    rt_list_each_safe (node, &topology->ended)
        amqp_vhost_free(rt_container_of(node, struct amqp_vhost, link));
    rt_free(topology);
    server->topology = NULL;
    rt_defer(server->loop, closed);
}
