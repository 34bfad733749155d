// The machines of a kind on one loop, and the routing of a call from its key to its machine.
#include <assert.h>

#include "broker/records/partitions.h"
#include "broker/service/machines/internal.h"
#include "client/routing.h"
#include "runtime/tick.h"

enum { PATROL_MS = 2000 };

static void on_topic_load_observed(struct broker_load_observer *observer,
                                   struct broker_topic *topic);

// ON THE MACHINE'S LOOP

// Returns NULL if the loop is closing, or the kind was not opened on it yet.
static struct broker_machines *machines_find(const struct broker_service *service,
                                             const struct broker_machine_kind *kind) {
    struct rt_list *observers =
        broker_service_is_stopping(service) ? NULL : broker_load_observers(service->topics);
    if (!observers) return NULL;
    rt_list_each (node, observers) {
        const struct broker_load_observer *observer =
            rt_container_of(node, struct broker_load_observer, link);
        if (observer->configured != on_topic_load_observed) continue;
        struct broker_machines *machines =
            rt_container_of(observer, struct broker_machines, observer);
        if (strcmp(machines->kind.topic, kind->topic) == 0) return machines;
    }
    return NULL;
}

static struct broker_machine *machine_find(const struct broker_machines *machines,
                                           uint32_t partition) {
    struct broker_machine *machine = NULL;
    HASH_FIND(hh, machines->items, &partition, sizeof(partition), machine);
    return machine;
}

static void on_route_arrived(struct rt_task *task) {
    static const struct broker_refusal absent = {BROKER_REASON_NOT_READY,
                                                 "The broker is starting or stopping"};
    static const struct broker_refusal unloaded = {BROKER_REASON_NOT_READY,
                                                   "The partition was unloaded"};
    struct broker_machine_route *route = rt_container_of(task, struct broker_machine_route, task);
    struct broker_machines *machines = machines_find(route->destination, &route->origin->kind);
    if (!machines) return broker_machine_route_return(route, &absent);
    if (route->call->place == BROKER_MACHINE_HERE &&
        !machine_find(machines, route->call->partition))
        return broker_machine_route_return(route, &unloaded);
    broker_machine_enqueue(broker_machine_get(machines, &route->name, route->call->partitions),
                           route);
}

// A broker loads the topics of a bundle that it has gained, and their machines start with them.
static void on_topic_load_observed(struct broker_load_observer *observer,
                                   struct broker_topic *topic) {
    struct broker_machines *self = rt_container_of(observer, struct broker_machines, observer);
    const struct broker_name *name = &topic->name;
    if (name->partition < 0 || (uint32_t)name->partition >= self->count.partitions) return;
    if (rt_bytes_starts_with(name->full, self->name.full) &&
        rt_bytes_equal(broker_name_base_local(name), self->name.local))
        (void)broker_machine_get(self, name, self->count.partitions);
}

// ON THE CALLER'S LOOP

static void route_complete(struct broker_machine_route *route, const struct broker_refusal *refusal,
                           const struct broker_location *owner) {
    struct broker_machines *origin = route->origin;
    origin->routes--;
    route->call->route = NULL;
    route->call->done(route->call, refusal, owner);
    rt_buf_fini(&route->full);
    rt_free(route);
    broker_machines_unref(origin);
}

static void on_route_returned(struct rt_task *task) {
    struct broker_machine_route *route = rt_container_of(task, struct broker_machine_route, task);
    route_complete(route, route->refusal.why ? &route->refusal : NULL, NULL);
}

static void route_refuse(struct broker_machine_route *route, enum broker_reason reason,
                         const char *why) {
    broker_machine_route_return(route, &(struct broker_refusal){reason, why});
}

static void route_post(struct broker_machine_route *route) {
    route->destination = broker_service_of_topic(route->origin->service, &route->name);
    rt_task_init(&route->task, on_route_arrived, "broker.machine_call");
    rt_post(route->destination->loop, &route->task);
}

static const struct broker_refusal elsewhere = {BROKER_REASON_NOT_READY,
                                                "Another broker owns the partition"};

static void on_machine_known_elsewhere(struct rt_task *task) {
    route_complete(rt_container_of(task, struct broker_machine_route, task), &elsewhere,
                   &(struct broker_location){.kind = BROKER_LOCATION_THERE});
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct broker_machine_route *route = rt_container_of(query, struct broker_machine_route, owner);
    if (err)
        return route_refuse(
            route, err == RT_EUNREACHABLE ? BROKER_REASON_NO_METADATA : BROKER_REASON_NOT_READY,
            query->why);
    if (query->location.kind == BROKER_LOCATION_HERE) return route_post(route);
    route_complete(route, &elsewhere, &query->location);
}

// Only the first loop knows this broker's bundles. Machines with their own log get too many calls
// to ask that loop each time. A loaded one is trusted, since it stops when its topic is unloaded.
static bool is_route_known_to_be_local(const struct broker_machine_route *route) {
    const struct broker_machines *origin = route->origin;
    if (route->call->place == BROKER_MACHINE_HERE) return true;
    if (origin->kind.own_log && machine_find(origin, route->call->partition)) return true;
    return broker_resolve_is_here(origin->service, &route->name);
}

static void route_start(struct broker_machine_route *route, uint32_t partition) {
    struct broker_machines *origin = route->origin;
    route->call->partition = partition;
    broker_partition_name(&origin->name, partition, &route->full);
    rt_err err = broker_name_parse(rt_buf_bytes(&route->full), &route->name);
    assert(!err);
    if (route->call->place == BROKER_MACHINE_ELSEWHERE) {
        rt_task_init(&route->task, on_machine_known_elsewhere, "broker.machine_call");
        return rt_defer(origin->service->loop, &route->task);
    }
    if (is_route_known_to_be_local(route)) return route_post(route);
    route->owner = (struct broker_owner_query){
        .listener = route->call->listener, .follows = true, .done = on_owner_found};
    broker_resolve_owner(origin->service, &route->name, &route->owner);
}

static uint32_t key_partitioning_number(const struct broker_machine_kind *kind,
                                        struct rt_bytes key) {
    struct rt_reader r = rt_reader_over(key);
    return kind->own_log ? rt_read_be32(&r) : client_hash_murmur3(key);
}

bool broker_machine_has_key(const struct broker_machine *machine, struct rt_bytes key) {
    return client_hash_murmur3(key) % broker_machine_partitions(machine) ==
           broker_machine_partition(machine);
}

static void route_start_by_key(struct broker_machine_route *route) {
    struct broker_machine_call *call = route->call;
    call->partitions = route->origin->count.partitions;
    uint32_t number = call->names_partition
                          ? call->partition
                          : key_partitioning_number(&route->origin->kind, call->key);
    route_start(route, number % call->partitions);
}

static struct broker_machine_route *route_new(struct broker_machines *machines,
                                              struct broker_machine_call *call) {
    struct broker_machine_route *route = RT_NEW(struct broker_machine_route);
    call->route = route;
    route->call = call;
    route->origin = machines;
    route->returned = on_route_returned;
    rt_list_init(&route->link);
    machines->refs++;
    machines->routes++;
    return route;
}

static void partitions_preload(struct broker_machines *self);

static void on_partition_count_read(struct broker_partition_count *count, rt_err err) {
    struct broker_machines *self = rt_container_of(count, struct broker_machines, count);
    for (struct rt_list *node; (node = rt_list_pop_front(&self->uncounted));) {
        struct broker_machine_route *route =
            rt_container_of(node, struct broker_machine_route, link);
        if (broker_service_is_stopping(self->service))
            route_refuse(route, BROKER_REASON_NOT_READY, "The broker is stopping");
        else if (err == RT_ECORRUPT || err == RT_EAGAIN)
            route_refuse(route, BROKER_REASON_NOT_READY,
                         "The system topic is being deleted, or its record is invalid");
        else if (err)
            route_refuse(route, BROKER_REASON_NO_METADATA, broker_no_metadata);
        else
            route_start_by_key(route);
    }
    if (!err) partitions_preload(self);
    broker_machines_unref(self);
}

static void partition_count_read(struct broker_machines *self) {
    if (self->count.is_reading) return;
    self->refs++;
    broker_partition_count_read(&self->count);
}

void broker_machine_call_start(struct broker_machines *machines, struct broker_machine_call *call) {
    struct broker_machine_route *route = route_new(machines, call);
    if (broker_service_is_stopping(machines->service))
        return route_refuse(route, BROKER_REASON_NOT_READY, "The broker is stopping");
    if (machines->routes > BROKER_MACHINE_CALLS_MAX)
        return route_refuse(route, BROKER_REASON_TOO_MANY_REQUESTS, "Too many calls are under way");
    if (machines->count.partitions) return route_start_by_key(route);
    rt_list_push_back(&machines->uncounted, &route->link);
    partition_count_read(machines);
}

// THE PATROL makes sure that each partition of this loop has a machine on some broker.

struct patrol_call {
    struct broker_machine_call call;
    struct broker_machines *machines;
};

static void on_machine_preloaded(struct broker_machine_call *call,
                                 const struct broker_refusal *refusal,
                                 const struct broker_location *owner) {
    struct patrol_call *patrol = rt_container_of(call, struct patrol_call, call);
    (void)refusal;  // a machine that fails logs the reason, and the next round tries again
    (void)owner;
    patrol->machines->patrols--;
    rt_free(patrol);
}

static bool needs_preload(const struct broker_machines *self, uint32_t partition) {
    const struct broker_machine *machine = machine_find(self, partition);
    struct broker_name name;
    struct rt_buf full = {0};
    broker_partition_name(&self->name, partition, &full);
    bool needs = !machine && !broker_name_parse(rt_buf_bytes(&full), &name) &&
                 broker_service_of_topic(self->service, &name) == self->service;
    rt_buf_fini(&full);
    return needs;
}

static void partitions_preload(struct broker_machines *self) {
    if (broker_service_is_stopping(self->service) || !self->service->addresses || self->patrols)
        return;
    for (uint32_t partition = 0; partition < self->count.partitions; partition++) {
        if (!needs_preload(self, partition)) continue;
        struct patrol_call *patrol = RT_NEW(struct patrol_call);
        patrol->call.done = on_machine_preloaded;
        patrol->call.partitions = self->count.partitions;
        patrol->machines = self;
        self->patrols++;
        route_start(route_new(self, &patrol->call), partition);
    }
}

// The number of partitions is read for each round: the topic may have been deleted, and created
// again with another one.
static void preload_fire(struct rt_timer *timer) {
    struct broker_machines *self = rt_container_of(timer, struct broker_machines, patrol);
    if (broker_service_is_stopping(self->service)) return;
    rt_timer_at_tick(timer, PATROL_MS * RT_NS_PER_MS);
    if (self->service->addresses) partition_count_read(self);
}

// OPENING AND CLOSING

const struct broker_name *broker_machines_topic(const struct broker_machines *machines) {
    return &machines->name;
}

uint32_t broker_machines_count(const struct broker_machines *machines) {
    return machines->count.partitions;
}

static void machines_close(struct broker_service_hook *hook) {
    struct broker_machines *self = rt_container_of(hook, struct broker_machines, hook);
    rt_timer_cancel(&self->patrol);
    rt_list_remove(&self->observer.link);
    broker_partition_count_cancel(&self->count);
    broker_machines_unref(self);
}

struct broker_machines *broker_machines_open(struct broker_service *service,
                                             const struct broker_machine_kind *kind,
                                             void *context) {
    struct broker_machines *self = RT_NEW(struct broker_machines);
    struct rt_list *observers = broker_load_observers(service->topics);
    rt_err err = broker_name_parse(rt_bytes_of(kind->topic), &self->name);
    assert(!err && self->name.is_persistent && self->name.partition < 0 && kind->partitions);
    assert(observers && !machines_find(service, kind));
    self->service = service;
    self->kind = *kind;
    self->context = context;
    self->refs = 1;
    self->count = (struct broker_partition_count){.service = service,
                                                  .topic = &self->name,
                                                  .standard = kind->partitions,
                                                  .done = on_partition_count_read};
    rt_list_init(&self->uncounted);
    self->observer.configured = on_topic_load_observed;
    rt_list_push_back(observers, &self->observer.link);
    self->hook.close = machines_close;
    broker_service_ref(service);
    broker_service_hook_add(service, &self->hook);
    rt_timer_init(&self->patrol, service->loop, preload_fire, "broker.machine_patrol");
    rt_timer_after(&self->patrol, 0);
    return self;
}
