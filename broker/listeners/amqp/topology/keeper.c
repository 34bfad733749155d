// A keeper waits for the record of its namespace, loads the folder, and deletes the queues that
// this broker had in memory before it restarted. Then its vhost is ready.
#include "broker/listeners/amqp/topology/keeper.h"

#include "broker/service/documents/snapshot.h"
#include "broker/service/rpc/brokers.h"

enum { TICK_MS = 500 };
// Polled because the service does not announce its name, which it gets a moment after the start.
enum { LISTENING_POLL_MS = 10 };

// THE FOLDER

static void watch_notify(const struct amqp_keeper *keeper, struct rt_bytes key, bool goes) {
    const struct amqp_item *item =
        keeper->watch ? amqp_model_item(&keeper->vhost->model, key) : NULL;
    if (item) keeper->watch->told(keeper->watch, item, goes);
}

static void on_record(void *context, const struct broker_folder_record *change) {
    struct amqp_keeper *keeper = context;
    struct amqp_model *model = &keeper->vhost->model;
    const struct amqp_item *former = keeper->watch ? amqp_model_item(model, change->key) : NULL;
    const bool is_news = !former || !change->exists || !rt_bytes_equal(former->data, change->data);
    if (is_news) watch_notify(keeper, change->key, true);
    if (amqp_model_apply(model, change) &&
        rt_log_allows(&keeper->server->service->log_limit, "amqp"))
        rt_log_error("amqp", "ignored a record that cannot be read path=%s/%.*s/%.*s",
                     BROKER_FOLDERS_PATH, AMQP_TEXT(model->space), AMQP_TEXT(change->key));
    if (is_news) watch_notify(keeper, change->key, false);
    amqp_copies_queue_change(keeper, change);
    amqp_keeper_step_soon(keeper);
}

// Deletes the queues that this broker had before its restart. A killed broker's records stay until
// its metadata session expires, and would lock out clients that declare their queues again.
static void former_queues_delete(struct amqp_keeper *keeper) {
    for (const struct amqp_queue_item *item = keeper->vhost->model.queues; item;
         item = item->by_name.next) {
        if (rt_bytes_equal(item->queue.broker, rt_buf_bytes(&keeper->broker)))
            amqp_jobs_delete_queue(keeper, item->queue.address.name, item->queue.address.id);
    }
}

static void on_synced(void *context, uint64_t ticket) {
    struct amqp_keeper *keeper = context;
    if (!keeper->ticket_done) former_queues_delete(keeper);
    keeper->ticket_done = ticket;
    amqp_keeper_step_soon(keeper);
}

static void folder_open(struct amqp_keeper *keeper) {
    static const struct broker_folder_events events = {.changed = on_record, .synced = on_synced};
    struct broker_service *service = keeper->server->service;
    broker_remote_own_name(service, &keeper->broker);
    if (!keeper->broker.size)
        return rt_timer_after(&keeper->tick, LISTENING_POLL_MS * RT_NS_PER_MS);
    keeper->folder = broker_folder_open(service, keeper->vhost->model.space, AMQP_RECORD_PREFIX,
                                        &events, keeper);
    broker_folder_sync(keeper->folder);
}

// THE NAMESPACE. A document's snapshot says whether the namespace exists, even if there is no
// document.

static void spaces_list(const json_t *document, struct rt_bytes space, json_t *spaces) {
    (void)document;
    (void)space;
    (void)spaces;
}

static rt_err existence_parse(json_t *value, const struct broker_service *service, void **made,
                              struct rt_why *why) {
    struct broker_document_snapshot snapshot;
    (void)service;
    if (broker_document_snapshot_parse(value, &snapshot))
        return rt_why_set(why, RT_EINVAL, "it is not a snapshot");
    bool *exists = *made = RT_NEW(bool);
    *exists = snapshot.space_exists;
    return RT_OK;
}

static const struct broker_document_kind existence = {
    .name = AMQP_LISTENER, .list_spaces = spaces_list, .make = existence_parse, .drop = rt_free};

static void on_existence(struct broker_document_watch *watch, void *exists) {
    struct amqp_keeper *keeper = rt_container_of(watch, struct amqp_keeper, space_watch);
    keeper->space_exists = *(const bool *)exists;
    if (!keeper->space_exists) amqp_keeper_end(keeper, RT_ENOTFOUND);
    amqp_keeper_step_soon(keeper);
}

// THE LIFE OF A KEEPER

static void keeper_free(struct amqp_keeper *keeper) {
    struct amqp_server *server = keeper->server;
    rt_flush_forget(server->loop, &keeper->step);
    amqp_plan_fini(&keeper->sweep.plan);
    rt_buf_fini(&keeper->broker);
    rt_free(keeper);
    amqp_topology_unref(server);
}

static void vhost_advance(struct amqp_keeper *keeper) {
    struct amqp_vhost *vhost = keeper->vhost;
    if (keeper->space_exists && !keeper->folder) folder_open(keeper);
    if (keeper->ticket_done) {
        amqp_jobs_advance(keeper);
        amqp_sweep_run(keeper);
        amqp_announcing_run(keeper);
    }
    if (!vhost->is_ready && keeper->ticket_done && !keeper->subjects) {
        vhost->is_ready = true;
        amqp_vhost_step_soon(vhost);
    }
    bool is_waiting = !vhost->is_ready || keeper->subjects || !rt_list_is_empty(&keeper->syncing);
    if (is_waiting && !rt_timer_is_armed(&keeper->tick))
        rt_timer_after(&keeper->tick, TICK_MS * RT_NS_PER_MS);
}

static void on_step(struct rt_flush *flush) {
    struct amqp_keeper *keeper = rt_container_of(flush, struct amqp_keeper, step);
    if (!keeper->end) vhost_advance(keeper);
    if (keeper->end || keeper->vhost->is_ready) amqp_copies_flush(keeper);
    if (keeper->end && !keeper->copies_awaited && !keeper->announcing.is_listing)
        keeper_free(keeper);
}

static void on_tick(struct rt_timer *timer) {
    struct amqp_keeper *keeper = rt_container_of(timer, struct amqp_keeper, tick);
    if (!keeper->vhost->is_ready && amqp_wait_is_over(keeper->server, keeper->opened_ns))
        return amqp_keeper_end(keeper, RT_EUNREACHABLE);
    amqp_jobs_expire(keeper);
    amqp_keeper_step_soon(keeper);
}

struct amqp_vhost *amqp_keeper_ensure(struct amqp_server *server, struct rt_bytes space) {
    struct amqp_vhost *vhost = amqp_vhost_find(server, space);
    if (vhost) return vhost;
    struct amqp_keeper *keeper =
        rt_alloc_zero(1, sizeof(*keeper) + server->service->count * sizeof(struct amqp_copy));
    struct rt_list *lists[] = {&keeper->queued,    &keeper->runnable,    &keeper->syncing,
                               &keeper->writing,   &keeper->cascading,   &keeper->finished,
                               &keeper->answering, &keeper->unannounced, NULL};
    for (size_t i = 0; lists[i]; i++) rt_list_init(lists[i]);
    keeper->server = server;
    keeper->vhost = amqp_vhost_new(server, space);
    keeper->vhost->keeper = keeper;
    keeper->opened_ns = rt_loop_now(server->loop);
    keeper->space_watch = (struct broker_document_watch){.changed = on_existence, .is_fresh = true};
    rt_flush_init(&keeper->step, on_step, "amqp.keeper");
    rt_timer_init(&keeper->tick, server->loop, on_tick, "amqp.keeper_tick");
    amqp_announcing_init(keeper);
    server->topology->refs++;
    broker_document_watch_start(&keeper->space_watch, server->service, &existence, space);
    amqp_keeper_step_soon(keeper);
    return keeper->vhost;
}

void amqp_keeper_end(struct amqp_keeper *keeper, rt_err reason) {
    keeper->end = reason;
    rt_timer_cancel(&keeper->tick);
    broker_document_watch_end(&keeper->space_watch);
    if (keeper->folder) broker_folder_close(keeper->folder);
    amqp_announcing_stop(keeper);
    amqp_jobs_expire(keeper);
    amqp_vhost_end(keeper->vhost, reason);
    keeper->vhost = NULL;
    amqp_keeper_step_soon(keeper);
}
