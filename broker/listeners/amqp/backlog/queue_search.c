// Finds the queues that read an empty topic (broker/service/attach/queue_search.h).
#include "broker/service/attach/queue_search.h"

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/vhost.h"

struct search {
    struct amqp_server *server;
    struct service_queue_search *request;
    struct amqp_vhost_hold hold;
    struct amqp_vhost_sync sync;
    struct amqp_attachment *attachment;
    struct rt_task detaching;
    bool has_event;
};

static void search_end(struct search *self, rt_err err) {
    amqp_vhost_close(&self->hold);
    self->request->done(self->request, err);
    rt_free(self);
}

// THE TOPIC'S OWN QUEUE. Opening that queue marks the topic and subscribes to it.

static void queue_detach(struct rt_task *task) {
    struct search *self = rt_container_of(task, struct search, detaching);
    self->server->queue_host->detach(self->attachment, false);
    search_end(self, self->request->is_of_queue ? RT_OK : RT_EAGAIN);
}

static void on_queue_event(void *context, const struct amqp_queue_event *event) {
    struct search *self = context;
    if (self->has_event) return;
    self->has_event = true;
    self->request->is_of_queue = event->kind == AMQP_EVENT_ATTACHED;
    rt_task_init(&self->detaching, queue_detach, "amqp.queue_search");
    rt_defer(self->server->loop, &self->detaching);
}

// SEARCHING

// Returns the full name without "-partition-N".
static struct rt_bytes name_without_partition(const struct broker_name *topic) {
    struct rt_bytes name = topic->full;
    if (topic->partition < 0) return name;
    while (!rt_bytes_starts_with(rt_bytes_skip(topic->full, name.size),
                                 RT_BYTES_LITERAL("-partition-")))
        name.size--;
    return name;
}

static const struct amqp_queue_definition *own_queue_find(const struct search *self,
                                                          struct rt_bytes whole) {
    const struct broker_name *topic = self->request->topic;
    struct rt_buf name = {0};
    amqp_topic_queue(rt_bytes_skip(whole, topic->full.size - topic->local.size), &name);
    const struct amqp_queue_definition *queue =
        amqp_queue_find(self->hold.vhost, rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return queue && rt_bytes_equal(queue->topic, whole) ? queue : NULL;
}

static void feeds_list(const struct search *self, struct rt_bytes whole) {
    const struct amqp_queue_definition *queue = NULL;
    char name[AMQP_FEED_NAME_SIZE];
    while ((queue = amqp_fed_queue_next(self->hold.vhost, queue)) != NULL) {
        const struct rt_bytes source = queue->terms.pulsar_topic;
        if (!rt_bytes_equal(source, whole) && !rt_bytes_equal(source, self->request->topic->full))
            continue;
        amqp_store_feed_name(&(struct amqp_store){.address = queue->address}, name);
        rt_buf_append(&self->request->feeds, RT_BYTES(name, strlen(name) + 1));
    }
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct search *self = rt_container_of(sync, struct search, sync);
    struct amqp_server *server = self->server;
    if (err || server->is_stopping) return search_end(self, RT_EAGAIN);
    const struct rt_bytes whole = name_without_partition(self->request->topic);
    const struct amqp_queue_definition *own = own_queue_find(self, whole);
    const uint64_t copied_id = self->request->copied_id;
    if (copied_id && amqp_vhost_is_local(self->hold.vhost))
        return search_end(self, RT_EUNSUPPORTED);
    if (copied_id && !(own && amqp_queue_has_id(own, copied_id))) return search_end(self, RT_OK);
    if (!own) {
        feeds_list(self, whole);
        return search_end(self, RT_OK);
    }
    if (self->request->topic->partition >= 0) return search_end(self, RT_EEXIST);
    self->attachment = server->queue_host->attach(server, &own->address, on_queue_event, self);
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct search *self = rt_container_of(hold, struct search, hold);
    if (err) return search_end(self, err == RT_ENOTFOUND ? RT_OK : RT_EAGAIN);
    amqp_vhost_sync_start(&self->sync, hold->vhost);
}

static void search_start(void *context, struct service_queue_search *request) {
    const struct broker_name *topic = request->topic;
    struct search *self = RT_NEW(struct search);
    *self = (struct search){.server = context,
                            .request = request,
                            .hold.opened = on_vhost_opened,
                            .sync.done = on_vhost_synced};
    amqp_vhost_open(&self->hold, self->server, broker_name_namespace(topic));
}

void amqp_queue_searches_open(struct amqp_server *server) {
    service_queue_searches_serve(server->service, search_start, server);
}
