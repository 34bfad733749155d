// Replicates a vhost's records between clusters, as a kind of broker/service/definitions, and
// reports the queues that are not replicated. An operation opens and syncs the vhost if the worker
// has none.
#include "broker/listeners/amqp/topology/arrivals.h"
#include "broker/listeners/amqp/topology/limits.h"
#include "broker/listeners/amqp/topology/writer.h"

enum { CHANGES_MAX = 3 };  // for one arrival; more mean that clients work against it

struct worker {
    struct broker_definition_worker *outer;
    struct amqp_server *server;
    struct amqp_vhost_hold hold;
    struct amqp_vhost_sync sync;
    struct amqp_record_watch watch;
    struct broker_region_watch regions;
    struct amqp_change change;
    struct rt_flush step;
    json_t *offers;  // keys of twins that wait for the other cluster

    void (*operation)(struct worker *self);  // under way; NULL: none
    unsigned change_count;                 // of the operation
    bool is_waiting, is_synced, was_local;
};

static bool has_prefix(const char *key, const char *prefix) {
    return rt_bytes_starts_with(rt_bytes_of(key), rt_bytes_of(prefix));
}

static void operation_end(struct worker *self, rt_err err, const char *why) {
    self->operation = NULL;
    broker_definition_operation_done(self->outer, err, why);
}

static void worker_resume(struct worker *self) {
    self->is_waiting = false;
    rt_flush_later(self->server->loop, &self->step);
}

// LOCAL DEFINITIONS

static void changed_key_report(void *outer, const char *key) {
    broker_definition_changed(outer, key);
}

static void found_key_report(void *outer, const char *key) {
    broker_definition_found(outer, key);
}

static void offered_twin_keys_visit(const struct worker *self, amqp_definition_key_fn *visit) {
    const char *key;
    const json_t *value;
    json_object_foreach(self->offers, key, value) visit(self->outer, key);
}

static void on_record_changed(struct amqp_record_watch *watch, const struct amqp_item *item,
                              bool goes) {
    const struct worker *self = rt_container_of(watch, struct worker, watch);
    if (self->regions.region.sharing.keeps_queues_local) return;
    amqp_definition_keys_visit(item, goes, changed_key_report, self->outer);
    if (item->kind == AMQP_RECORD_POLICY)
        amqp_held_key_visit(self->outer, item, changed_key_report);
    if (goes && item->kind != AMQP_RECORD_BINDING)
        offered_twin_keys_visit(self, changed_key_report);
}

static void definitions_list(struct worker *self) {
    rt_list_each (node, &self->hold.vhost->model.policies)
        amqp_held_key_visit(self->outer, rt_container_of(node, struct amqp_item, link),
                            found_key_report);
    for (const struct amqp_item *item = self->hold.vhost->model.items; item; item = item->hh.next) {
        const struct amqp_binding_item *binding = (const void *)item;
        // A binding's keys are listed with its exchange or queue, unless both ends are built in.
        if (item->kind != AMQP_RECORD_BINDING || binding->destination->id < AMQP_BUILT_IN_IDS)
            amqp_definition_keys_visit(item, false, found_key_report, self->outer);
    }
    offered_twin_keys_visit(self, found_key_report);
    operation_end(self, RT_OK, NULL);
}

static json_t *twin_definition_read(struct worker *self, uint64_t own, uint64_t other) {
    const struct amqp_model *model = &self->hold.vhost->model;
    const struct amqp_end *end = amqp_definition_end(model, own);
    const bool is_confirmed = end && end == amqp_model_end(model, other);
    if (!end || is_confirmed) json_object_del(self->offers, self->outer->key);
    return is_confirmed || json_object_get(self->offers, self->outer->key) ? json_object() : NULL;
}

static void definition_read(struct worker *self) {
    const struct amqp_model *model = &self->hold.vhost->model;
    struct broker_definition_worker *outer = self->outer;
    uint64_t own, other;
    if (amqp_twin_key_parse(outer->key, &own, &other)) {
        outer->value = twin_definition_read(self, own, other);
    } else if (has_prefix(outer->key, AMQP_HELD_PREFIX)) {
        outer->value = amqp_held_read(outer, model);
    } else {
        const struct amqp_definition found = amqp_definition_find(model, outer->key);
        if (found.item) outer->value = amqp_definition_value(&found.record);
    }
    if (!outer->value && !rt_list_is_empty(&model->unreadable))
        return operation_end(self, RT_ECORRUPT, "the vhost has a record that cannot be read");
    operation_end(self, RT_OK, NULL);
}

// DEFINITIONS OF OTHER CLUSTERS

static void on_topology_change_done(struct amqp_change *change) {
    struct worker *self = rt_container_of(change, struct worker, change);
    worker_resume(self);
    if (change->error.code) operation_end(self, RT_EREFUSED, change->error.text);
}

static void change_start(struct worker *self, const struct amqp_change_request *request) {
    if (++self->change_count > CHANGES_MAX)
        return operation_end(self, RT_EAGAIN, "it does not take effect here");
    self->is_waiting = true;
    self->change = (struct amqp_change){.done = on_topology_change_done};
    if (amqp_change_start(&self->change, self->hold.vhost, request))
        on_topology_change_done(&self->change);
}

static void twin_offer_add(struct worker *self, const char *key) {
    if (json_object_get(self->offers, key)) return;
    json_object_set_new(self->offers, key, json_true());
    broker_definition_changed(self->outer, key);
}

static void definition_apply(struct worker *self) {
    struct amqp_arrival arrival = {
        .key = self->outer->key,
        .value = self->outer->value,
        .unused_id =
            rt_random_between(rt_loop_random(self->server->loop), AMQP_BUILT_IN_IDS, INT64_MAX)};
    const struct amqp_model *model = &self->hold.vhost->model;
    struct rt_why why = {{0}};
    if (has_prefix(arrival.key, AMQP_HELD_PREFIX)) return operation_end(self, RT_OK, NULL);
    const enum amqp_arrival_step step = amqp_arrival_decide(&arrival, model);
    const rt_err err = amqp_limits_check(self->outer, model, &arrival, &why);
    if (err) {
        amqp_arrival_fini(&arrival);
        return operation_end(self, err, why.text);
    }
    if (step == AMQP_ARRIVAL_OFFERS) twin_offer_add(self, (const char *)arrival.offer.data);
    switch (step) {
    case AMQP_ARRIVAL_DONE: operation_end(self, RT_OK, NULL); break;
    case AMQP_ARRIVAL_CHANGES: change_start(self, &arrival.request); break;
    case AMQP_ARRIVAL_OFFERS:
    case AMQP_ARRIVAL_WAITS: operation_end(self, RT_ENOTFOUND, NULL); break;
    case AMQP_ARRIVAL_CONFLICTS:
        operation_end(self, RT_EEXIST,
                      "its name is declared here, too, and the two cannot be merged; delete one");
        break;
    case AMQP_ARRIVAL_IS_INVALID: operation_end(self, RT_ECORRUPT, "it is not understood"); break;
    }
    amqp_arrival_fini(&arrival);
}

// THE LIFE OF A WORKER

static void vhost_close(struct worker *self) {
    struct amqp_writer *writer = self->hold.vhost ? self->hold.vhost->writer : NULL;
    if (writer && writer->watch == &self->watch) writer->watch = NULL;
    amqp_vhost_sync_abandon(&self->sync);
    amqp_vhost_close(&self->hold);
    self->is_synced = false;
}

// Fails with RT_EUNREACHABLE, since RT_ENOTFOUND would not be reported.
static void vhost_fail(struct worker *self) {
    vhost_close(self);
    worker_resume(self);
    operation_end(self, RT_EUNREACHABLE, "the vhost cannot be opened");
}

static void on_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct worker *self = rt_container_of(sync, struct worker, sync);
    if (err || !self->hold.vhost->writer) return vhost_fail(self);
    self->hold.vhost->writer->watch = &self->watch;
    self->is_synced = true;
    worker_resume(self);
}

static void on_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct worker *self = rt_container_of(hold, struct worker, hold);
    if (err) return vhost_fail(self);
    amqp_vhost_sync_start(&self->sync, hold->vhost);
}

// Fails if the namespace keeps its queues local, so that definitions sent earlier do not look
// deleted.
static void on_worker_step(struct rt_flush *flush) {
    struct worker *self = rt_container_of(flush, struct worker, step);
    if (!self->operation || self->is_waiting || !self->regions.region.is_known) return;
    if (self->regions.region.sharing.keeps_queues_local)
        return operation_end(self, self->operation == definitions_list ? RT_OK : RT_EUNSUPPORTED,
                             "the namespace keeps its queues local here");
    if (self->is_synced && !self->hold.vhost->end) return self->operation(self);
    vhost_close(self);
    self->is_waiting = true;
    amqp_vhost_open(&self->hold, self->server, rt_bytes_of(self->outer->space));
}

static void on_regions_changed(struct broker_region_watch *watch) {
    struct worker *self = rt_container_of(watch, struct worker, regions);
    if (self->was_local && !watch->region.sharing.keeps_queues_local)
        broker_definition_rescan(self->outer);
    self->was_local = watch->region.sharing.keeps_queues_local;
    rt_flush_later(self->server->loop, &self->step);
}

static void operation_begin(struct broker_definition_worker *outer,
                            void (*run)(struct worker *self)) {
    struct worker *self = outer->state;
    self->operation = run;
    self->change_count = 0;
    rt_flush_later(self->server->loop, &self->step);
}

static void worker_list(struct broker_definition_worker *outer) {
    operation_begin(outer, definitions_list);
}

static void worker_read(struct broker_definition_worker *outer) {
    operation_begin(outer, definition_read);
}

static void worker_apply(struct broker_definition_worker *outer) {
    operation_begin(outer, definition_apply);
}

static void worker_open(struct broker_definition_worker *outer) {
    struct worker *self = outer->state = RT_NEW(struct worker);
    *self = (struct worker){.outer = outer,
                            .server = outer->context,
                            .hold.opened = on_opened,
                            .sync.done = on_synced,
                            .watch.told = on_record_changed,
                            .regions.changed = on_regions_changed,
                            .offers = json_object()};
    rt_flush_init(&self->step, on_worker_step, "amqp.travel");
    broker_region_watch_start(&self->regions, outer->service, rt_bytes_of(outer->space));
}

static void worker_close(struct broker_definition_worker *outer) {
    struct worker *self = outer->state;
    const bool was_busy = self->operation != NULL;
    amqp_change_abandon(&self->change);
    vhost_close(self);
    broker_region_watch_end(&self->regions);
    rt_flush_forget(self->server->loop, &self->step);
    json_decref(self->offers);
    rt_free(self);
    if (was_busy) broker_definition_operation_done(outer, RT_ECANCELED, NULL);
}

// QUEUES IN MEMORY. Each broker reports its own.

static void gaps_report(struct broker_gap_source *source, struct broker_gap_report *report) {
    const struct amqp_topology *topology = rt_container_of(source, struct amqp_topology, gaps);
    for (const struct amqp_vhost *vhost = topology->vhosts; vhost; vhost = vhost->hh.next) {
        if (!vhost->regions.region.replicates) continue;
        for (const struct amqp_queue_item *item = vhost->model.queues; item;
             item = item->by_name.next) {
            if (item->queue.broker.size &&
                rt_bytes_equal(item->queue.broker, rt_buf_bytes(&vhost->writer->broker)))
                report->add(report, &(struct broker_gap){.kind = BROKER_GAP_MEMORY_QUEUE,
                                                         .space = vhost->model.space,
                                                         .subject = item->queue.address.name,
                                                         .count = 1});
        }
    }
}

static bool is_twin_or_vhost_key(const char *key) {
    return has_prefix(key, "twin/") || has_prefix(key, "vhost/");
}

// Twin keys count too: a merged queue needs them to be restored with all its ids.
static bool is_queue_or_twin_key(const char *key) {
    return has_prefix(key, "queue/") || has_prefix(key, "twin/");
}

void amqp_travel_open(struct amqp_server *server) {
    static const struct broker_definition_kind kind = {.name = AMQP_LISTENER,
                                                       .is_translated = is_twin_or_vhost_key,
                                                       .has_messages = is_queue_or_twin_key,
                                                       .open = worker_open,
                                                       .close = worker_close,
                                                       .list = worker_list,
                                                       .read = worker_read,
                                                       .apply = worker_apply};
    broker_definitions_register(server->service, &kind, server);
    server->topology->gaps.tell = gaps_report;
    rt_list_push_back(broker_service_gap_sources(server->service), &server->topology->gaps.link);
}

void amqp_travel_stop(struct amqp_server *server) {
    rt_list_remove(&server->topology->gaps.link);
}
