// Background work that no client asks for. Every broker opens all vhosts that have records, and
// walks through them in rounds. A round looks up the topics of tombstones and of queues with
// timers, so that their bundles get an owner. Each broker then visits the topics that it owns, on
// their loops, to start the queue or discard the topic. So no leader is needed. Other stored queues
// are visited less often and started if they have messages, so that they have metrics after a
// restart or a move.
#include "broker/listeners/amqp/topology/writer.h"
#include "broker/service/backlogs/probe.h"
#include "broker/service/survey.h"
#include "runtime/tick.h"

enum {
    SOON_MS = 200,
    ROUND_MS = 2000,
    ROUNDS_PER_LIST = 5,
    ROUNDS_PER_METERING = 15,
    LOOKUP_LIMIT_MS = 2000,
    VISITS_PER_BATCH = 1000,
    BATCH_DELAY_MS = 20,
    DISCARDS_MAX = 1000  // under way
};

struct visit {
    struct amqp_walk *walk;
    struct rt_list link;
    struct rt_task task;
    struct amqp_server *server;  // of the queue's loop
    struct amqp_queue_definition *queue;
    struct amqp_key key;
    bool is_tombstone;
    bool needs_messages;  // An empty queue is not started.
    struct amqp_discard discard;
    rt_err err;
};

struct amqp_walk {
    struct amqp_server *server;
    struct rt_timer timer;
    struct broker_folder_list list;
    unsigned rounds_to_list;
    bool lists;                     // This round lists the vhosts, so the next one comes soon.
    struct rt_list planned, batch;  // visits before and during the lookup of their owners
    struct broker_owners_query lookup;
    size_t visit_count, discard_count;
    int64_t metered;  // queues of this round that may get metrics
};

static void walk_free_if_done(struct amqp_walk *walk) {
    struct amqp_server *server = walk->server;
    if (!server->topology->is_stopping || walk->visit_count) return;
    rt_timer_cancel(&walk->timer);
    rt_free(walk);
    server->topology->walk = NULL;
    amqp_topology_unref(server);
}

// VISITS

static void visit_enqueue(struct amqp_walk *walk, struct amqp_queue_item *item,
                          bool needs_messages) {
    struct visit *visit = RT_NEW(struct visit);
    *visit = (struct visit){.walk = walk,
                            .queue = amqp_queue_definition_copy(&item->queue),
                            .key = item->item.key,
                            .is_tombstone = item->item.kind == AMQP_RECORD_TOMBSTONE,
                            .needs_messages = needs_messages,
                            .err = RT_ECANCELED};
    item->is_discarding = visit->is_tombstone;
    walk->discard_count += visit->is_tombstone;
    walk->visit_count++;
    rt_list_push_back(&walk->planned, &visit->link);
}

static void tombstone_record_outcome(const struct visit *visit) {
    struct amqp_vhost *vhost = amqp_vhost_find(visit->walk->server, visit->queue->address.space);
    struct amqp_item *item =
        vhost ? amqp_model_item(&vhost->model, rt_bytes_of(visit->key.text)) : NULL;
    if (!item || item->kind != AMQP_RECORD_TOMBSTONE) return;
    rt_container_of(item, struct amqp_queue_item, item)->is_discarding = false;
    rt_list_remove(&item->link);
    rt_list_push_back(visit->err ? &vhost->model.tombstones : &vhost->model.discarded, &item->link);
    if (visit->err) return;
    vhost->writer->sweep.is_wanted = true;
    amqp_writer_step_soon(vhost->writer);
}

static void visit_end(struct visit *visit) {
    if (visit->is_tombstone) tombstone_record_outcome(visit);
    visit->walk->discard_count -= visit->is_tombstone;
    visit->walk->visit_count--;
    rt_free(visit->queue);
    rt_free(visit);
}

static void on_visit_returned(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, task);
    struct amqp_walk *walk = visit->walk;
    visit_end(visit);
    walk_free_if_done(walk);
}

// This function and the next four run on the queue's loop.
static void visit_return(struct visit *visit) {
    rt_task_init(&visit->task, on_visit_returned, "amqp.visited");
    rt_post(visit->server->all->loop, &visit->task);
}

static void on_tombstone_discarded(struct amqp_discard *discard, rt_err err) {
    struct visit *visit = rt_container_of(discard, struct visit, discard);
    visit->err = err;
    visit_return(visit);
}

static void event_ignore(void *context, const struct amqp_queue_event *event) {
    (void)context;
    (void)event;
}

static void queue_start_and_return(void *context, bool starts) {
    struct visit *visit = context;
    struct amqp_server *server = visit->server;
    const struct amqp_queue_host *host = server->queue_host;
    if (starts && host && !server->is_stopping && !broker_service_is_stopping(server->service))
        host->detach(host->attach(server, &visit->queue->address, event_ignore, NULL), false);
    visit_return(visit);
}

static void queue_visit(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, task);
    const struct amqp_queue_definition *queue = visit->queue;
    struct amqp_server *server = visit->server;
    struct broker_name topic;
    if (server->is_stopping || broker_service_is_stopping(server->service))
        return visit_return(visit);
    if (visit->is_tombstone && server->topology->discard) {
        visit->discard = (struct amqp_discard){queue->address, queue->topic,
                                               queue->terms.pulsar_topic, on_tombstone_discarded};
        return server->topology->discard(server, &visit->discard);
    }
    if (visit->needs_messages && !broker_name_parse(queue->topic, &topic))
        return broker_backlog_probe(server->service, &topic, queue->address.id,
                                    queue_start_and_return, visit);
    queue_start_and_return(visit, !visit->is_tombstone);
}

static void visit_send(struct visit *visit, unsigned loop) {
    const struct amqp_server *first = visit->walk->server;
    if (loop >= first->service->count) return visit_end(visit);
    visit->server = &first->all[loop];
    rt_task_init(&visit->task, queue_visit, "amqp.visit");
    rt_post(visit->server->loop, &visit->task);
}

static struct visit *visit_pop(struct rt_list *visits) {
    struct rt_list *node = rt_list_pop_front(visits);
    return node ? rt_container_of(node, struct visit, link) : NULL;
}

// BATCHES

static void batch_end(struct amqp_walk *walk) {
    uint64_t pause_ms = walk->lists ? SOON_MS : ROUND_MS;
    if (!rt_list_is_empty(&walk->planned)) pause_ms = BATCH_DELAY_MS;
    rt_free(walk->lookup.topics);
    if (pause_ms == ROUND_MS)
        rt_timer_at_tick(&walk->timer, pause_ms * RT_NS_PER_MS);
    else
        rt_timer_after(&walk->timer, pause_ms * RT_NS_PER_MS);
    walk_free_if_done(walk);
}

static void on_owners_found(struct broker_owners_query *lookup) {
    struct amqp_walk *walk = rt_container_of(lookup, struct amqp_walk, lookup);
    const struct broker_surveyed_topic *topic = lookup->topics;
    for (struct visit *visit; (visit = visit_pop(&walk->batch)) != NULL; topic++) {
        if (topic->locations[0] && topic->locations[0]->kind == BROKER_LOCATION_HERE)
            visit_send(visit, broker_service_of_topic(walk->server->service, &topic->name)->index);
        else
            visit_end(visit);
    }
    batch_end(walk);
}

static void batch_begin(struct amqp_walk *walk) {
    struct broker_owners_query *lookup = &walk->lookup;
    size_t room = walk->visit_count < VISITS_PER_BATCH ? walk->visit_count : VISITS_PER_BATCH;
    struct visit *visit;
    *lookup =
        (struct broker_owners_query){.topics = rt_alloc_zero(room + 1, sizeof(*lookup->topics)),
                                     .limit_ms = LOOKUP_LIMIT_MS,
                                     .done = on_owners_found};
    for (; room && (visit = visit_pop(&walk->planned)) != NULL; room--) {
        if (!visit->queue->topic.size) {
            visit_send(visit, visit->queue->loop);
        } else if (broker_name_parse(visit->queue->topic, &lookup->topics[lookup->count].name)) {
            visit_end(visit);
        } else {
            rt_list_push_back(&walk->batch, &visit->link);
            lookup->count++;
        }
    }
    if (!lookup->count) return batch_end(walk);
    broker_survey_owners(walk->server->service, lookup);
}

// ROUNDS

// An exclusive queue was started by its connection, and ends with it.
static bool needs_visit(const struct amqp_writer *writer,
                        const struct amqp_queue_definition *queue) {
    return !queue->is_exclusive && amqp_queue_has_timers(queue) &&
           (queue->topic.size || rt_bytes_equal(queue->broker, rt_buf_bytes(&writer->broker)));
}

static bool metrics_slot_try_take(struct amqp_walk *walk,
                                  const struct amqp_queue_definition *queue) {
    return queue->topic.size && !queue->is_exclusive && !queue->is_auto_delete &&
           walk->metered++ < walk->server->settings->metered_max;
}

// A new tombstone is skipped for one round, since the queue itself is probably deleting the topic.
static void vhost_walk(struct amqp_walk *walk, struct amqp_writer *writer) {
    const struct amqp_model *model = &writer->vhost->model;
    bool meters = writer->walks++ % ROUNDS_PER_METERING == 0;
    for (struct amqp_queue_item *item = model->queues; item; item = item->by_name.next) {
        bool is_metered = metrics_slot_try_take(walk, &item->queue) && meters;
        bool has_timers = needs_visit(writer, &item->queue);
        if (has_timers || is_metered) visit_enqueue(walk, item, !has_timers);
    }
    rt_list_each (node, &model->tombstones) {
        struct amqp_queue_item *item = rt_container_of(node, struct amqp_queue_item, item.link);
        if (walk->discard_count == DISCARDS_MAX) break;
        if (!item->is_discarding && item->item.seen_at <= writer->walked_clock)
            visit_enqueue(walk, item, false);
    }
    writer->walked_clock = model->clock;
    writer->sweep.is_wanted = true;
    amqp_writer_step_soon(writer);
}

static void on_vhost_folder_found(struct broker_folder_list *list, struct rt_bytes space) {
    const struct amqp_walk *walk = rt_container_of(list, struct amqp_walk, list);
    if (amqp_namespace_is_valid(space)) amqp_writer_ensure(walk->server, space);
}

static void on_vhost_folders_listed(struct broker_folder_list *list, rt_err err) {
    rt_container_of(list, struct amqp_walk, list)->rounds_to_list = err ? 1 : ROUNDS_PER_LIST;
}

static void round_begin(struct amqp_walk *walk) {
    struct amqp_server *server = walk->server;
    walk->lists = !walk->rounds_to_list && !walk->list.search;
    if (walk->lists) broker_folder_list_start(&walk->list, server->service);
    if (walk->rounds_to_list) walk->rounds_to_list--;
    walk->metered = 0;
    for (struct amqp_vhost *vhost = NULL; (vhost = amqp_vhost_next(server, vhost)) != NULL;)
        vhost_walk(walk, vhost->writer);
}

static void on_next_batch_due(struct rt_timer *timer) {
    struct amqp_walk *walk = rt_container_of(timer, struct amqp_walk, timer);
    const struct broker_service *service = walk->server->service;
    if (walk->server->is_stopping || broker_service_is_stopping(service)) return;
    if (!service->addresses || broker_service_lacks_metadata(service))
        return rt_timer_after(timer, SOON_MS * RT_NS_PER_MS);
    if (rt_list_is_empty(&walk->planned)) round_begin(walk);
    batch_begin(walk);
}

void amqp_walk_open(struct amqp_server *server) {
    struct amqp_walk *walk = server->topology->walk = RT_NEW(struct amqp_walk);
    walk->server = server;
    walk->list = (struct broker_folder_list){.found = on_vhost_folder_found,
                                             .done = on_vhost_folders_listed};
    rt_list_init(&walk->planned);
    rt_list_init(&walk->batch);
    rt_timer_init(&walk->timer, server->loop, on_next_batch_due, "amqp.walk");
    rt_timer_after(&walk->timer, SOON_MS * RT_NS_PER_MS);
    server->topology->refs++;
}

void amqp_walk_stop(struct amqp_server *server) {
    struct amqp_walk *walk = server->topology->walk;
    broker_folder_list_abandon(&walk->list);
    for (struct visit *visit; (visit = visit_pop(&walk->planned)) != NULL;) visit_end(visit);
    walk_free_if_done(walk);
}
