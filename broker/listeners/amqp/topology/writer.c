// A topology writer waits for the record of its namespace, loads the folder, and deletes the queues
// that this broker had in memory before it restarted. Then its vhost is ready.
#include "broker/listeners/amqp/topology/writer.h"

#include "broker/service/documents/snapshot.h"
#include "broker/service/rpc/brokers.h"

enum { TICK_MS = 500 };
// Polled because the service does not announce its name, which it gets a moment after the start.
enum { LISTENING_POLL_MS = 10 };

// THE FOLDER

static void watch_notify(const struct amqp_writer *writer, struct rt_bytes key, bool goes) {
    const struct amqp_item *item =
        writer->watch ? amqp_model_item(&writer->vhost->model, key) : NULL;
    if (item) writer->watch->told(writer->watch, item, goes);
}

static void on_record_changed(void *context, const struct broker_folder_record *change) {
    struct amqp_writer *writer = context;
    struct amqp_model *model = &writer->vhost->model;
    const struct amqp_item *former = writer->watch ? amqp_model_item(model, change->key) : NULL;
    const bool is_news = !former || !change->exists || !rt_bytes_equal(former->data, change->data);
    if (is_news) watch_notify(writer, change->key, true);
    if (amqp_model_apply(model, change) &&
        rt_log_allows(&writer->server->service->log_limit, "amqp"))
        rt_log_error("amqp", "ignored a record that cannot be read path=%s/%.*s/%.*s",
                     BROKER_FOLDERS_PATH, AMQP_TEXT(model->space), AMQP_TEXT(change->key));
    if (is_news) watch_notify(writer, change->key, false);
    amqp_copies_queue_change(writer, change);
    amqp_writer_step_soon(writer);
}

// Deletes the queues that this broker had before its restart. A killed broker's records stay until
// its metadata session expires, and would lock out clients that declare their queues again.
static void former_queues_delete(struct amqp_writer *writer) {
    for (const struct amqp_queue_item *item = writer->vhost->model.queues; item;
         item = item->by_name.next) {
        if (rt_bytes_equal(item->queue.broker, rt_buf_bytes(&writer->broker)))
            amqp_jobs_delete_queue(writer, item->queue.address.name, item->queue.address.id);
    }
}

static void on_folder_synced(void *context, uint64_t ticket) {
    struct amqp_writer *writer = context;
    if (!writer->ticket_done) former_queues_delete(writer);
    writer->ticket_done = ticket;
    amqp_writer_step_soon(writer);
}

static void folder_open(struct amqp_writer *writer) {
    static const struct broker_folder_events events = {.changed = on_record_changed,
                                                       .synced = on_folder_synced};
    struct broker_service *service = writer->server->service;
    broker_remote_own_name(service, &writer->broker);
    if (!writer->broker.size)
        return rt_timer_after(&writer->tick, LISTENING_POLL_MS * RT_NS_PER_MS);
    writer->folder = broker_folder_open(service, writer->vhost->model.space, AMQP_RECORD_PREFIX,
                                        &events, writer);
    broker_folder_sync(writer->folder);
}

// THE NAMESPACE. It is watched through a document, whose snapshot shows whether the namespace
// exists even if the document does not.

static void spaces_list_none(const json_t *document, struct rt_bytes space, json_t *spaces) {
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

static const struct broker_document_kind existence = {.name = AMQP_LISTENER,
                                                      .list_spaces = spaces_list_none,
                                                      .make = existence_parse,
                                                      .drop = rt_free};

static void on_namespace_existence_known(struct broker_document_watch *watch, void *exists) {
    struct amqp_writer *writer = rt_container_of(watch, struct amqp_writer, space_watch);
    writer->space_exists = *(const bool *)exists;
    if (!writer->space_exists) amqp_writer_end(writer, RT_ENOTFOUND);
    amqp_writer_step_soon(writer);
}

// THE LIFE OF A TOPOLOGY WRITER

static void writer_free(struct amqp_writer *writer) {
    struct amqp_server *server = writer->server;
    rt_flush_forget(server->loop, &writer->step);
    amqp_plan_fini(&writer->sweep.plan);
    rt_buf_fini(&writer->broker);
    rt_free(writer);
    amqp_topology_unref(server);
}

static void vhost_advance(struct amqp_writer *writer) {
    struct amqp_vhost *vhost = writer->vhost;
    if (writer->space_exists && !writer->folder) folder_open(writer);
    if (writer->ticket_done) {
        amqp_jobs_advance(writer);
        amqp_sweep_run(writer);
        amqp_announcing_run(writer);
    }
    if (!vhost->is_ready && writer->ticket_done && !writer->subjects) {
        vhost->is_ready = true;
        amqp_vhost_step_soon(vhost);
    }
    bool is_waiting = !vhost->is_ready || writer->subjects || !rt_list_is_empty(&writer->syncing);
    if (is_waiting && !rt_timer_is_armed(&writer->tick))
        rt_timer_after(&writer->tick, TICK_MS * RT_NS_PER_MS);
}

static void on_writer_step(struct rt_flush *flush) {
    struct amqp_writer *writer = rt_container_of(flush, struct amqp_writer, step);
    if (!writer->end) vhost_advance(writer);
    if (writer->end || writer->vhost->is_ready) amqp_copies_flush(writer);
    if (writer->end && !writer->copies_awaited && !writer->announcing.is_listing)
        writer_free(writer);
}

static void on_timeout_check_due(struct rt_timer *timer) {
    struct amqp_writer *writer = rt_container_of(timer, struct amqp_writer, tick);
    if (!writer->vhost->is_ready && amqp_wait_is_over(writer->server, writer->opened_ns))
        return amqp_writer_end(writer, RT_EUNREACHABLE);
    amqp_jobs_expire(writer);
    amqp_writer_step_soon(writer);
}

struct amqp_vhost *amqp_writer_ensure(struct amqp_server *server, struct rt_bytes space) {
    struct amqp_vhost *vhost = amqp_vhost_find(server, space);
    if (vhost) return vhost;
    struct amqp_writer *writer =
        rt_alloc_zero(1, sizeof(*writer) + server->service->count * sizeof(struct amqp_copy));
    struct rt_list *lists[] = {&writer->queued,    &writer->runnable,    &writer->syncing,
                               &writer->writing,   &writer->cascading,   &writer->finished,
                               &writer->answering, &writer->unannounced, NULL};
    for (size_t i = 0; lists[i]; i++) rt_list_init(lists[i]);
    writer->server = server;
    writer->vhost = amqp_vhost_new(server, space);
    writer->vhost->writer = writer;
    writer->opened_ns = rt_loop_now(server->loop);
    writer->space_watch =
        (struct broker_document_watch){.changed = on_namespace_existence_known, .is_fresh = true};
    rt_flush_init(&writer->step, on_writer_step, "amqp.keeper");
    rt_timer_init(&writer->tick, server->loop, on_timeout_check_due, "amqp.keeper_tick");
    amqp_announcing_init(writer);
    server->topology->refs++;
    broker_document_watch_start(&writer->space_watch, server->service, &existence, space);
    amqp_writer_step_soon(writer);
    return writer->vhost;
}

void amqp_writer_end(struct amqp_writer *writer, rt_err reason) {
    writer->end = reason;
    rt_timer_cancel(&writer->tick);
    broker_document_watch_end(&writer->space_watch);
    if (writer->folder) broker_folder_close(writer->folder);
    amqp_announcing_stop(writer);
    amqp_jobs_expire(writer);
    amqp_vhost_end(writer->vhost, reason);
    writer->vhost = NULL;
    amqp_writer_step_soon(writer);
}
