#include "broker/listeners/kafka/produce/routes.h"

#include <assert.h>
#include <string.h>

#include "runtime/hash.h"

enum { SWEEP_MS = 5 * 60 * 1000, WRITERLESS_MAX = 10000, NAME_BYTES = 512, ROUTE_BYTES = 512 };

struct route_end {
    struct kafka_writer *writer;  // NULL: none yet
    unsigned loop;
};

struct kafka_route {
    int32_t partition;
    // Indexed by the topic's `is_partitioned`, since the topic may be deleted and recreated as the
    // other kind.
    struct route_end ends[2];
    int64_t producer_id;  // of the previous batch
    int32_t next_sequence;
    int16_t epoch;
    bool is_used;  // since the last sweep
    UT_hash_handle hh;
    uint8_t key[];
};

static bool is_writerless(const struct kafka_route *route) {
    return !route->ends[0].writer && !route->ends[1].writer;
}

// Returns the memory of a route and its writer, which has a second copy of the name.
static size_t route_bytes(size_t key_size) {
    return ROUTE_BYTES + 2 * key_size;
}

static void route_forget(struct kafka_routes *routes, struct kafka_route *route) {
    assert(routes->items);
    routes->writerless_count -= is_writerless(route);
    for (size_t i = 0; i < 2; i++) {
        if (route->ends[i].writer) kafka_writer_retire(route->ends[i].writer, routes->conn);
    }
    broker_principal_release(&routes->conn->principal, route_bytes(route->hh.keylen));
    HASH_DEL(routes->items, route);
    rt_free(route);
}

// Drops unused routes, but not while a request is being routed: it may hold writers that it has not
// posted to yet.
static void routes_sweep(struct rt_timer *timer) {
    struct kafka_routes *routes = rt_container_of(timer, struct kafka_routes, sweep);
    struct kafka_route *route, *next;
    rt_timer_after(timer, SWEEP_MS * RT_NS_PER_MS);
    if (!rt_list_is_empty(&routes->requests)) return;
    HASH_ITER (hh, routes->items, route, next) {
        if (route->is_used)
            route->is_used = false;
        else
            route_forget(routes, route);
    }
}

// The senders are allocated in the connection's arena. That is safe, since a retiring writer keeps
// the connection alive.
static struct kafka_sender *senders_new(struct kafka_conn *conn) {
    struct rt_arena *arena = &conn->arena;
    unsigned count = conn->server->service->count;
    struct kafka_sender *senders = rt_arena_zero(arena, count, sizeof(*senders));
    const struct kafka_sender common = {
        .space = conn->space,
        .role = rt_arena_optional_text(arena, conn->principal.role),
        .proxy = rt_arena_optional_text(arena, conn->principal.proxy),
        .address = rt_arena_optional_text(arena, rt_conn_peer(&conn->net.stream)),
        .software = conn->software};
    for (unsigned i = 0; i < count; i++) {
        senders[i] = common;
        senders[i].server = &conn->server->all[i];
    }
    return senders;
}

struct kafka_routes *kafka_routes_of(struct kafka_conn *conn) {
    if (conn->states[KAFKA_PRODUCE]) return conn->states[KAFKA_PRODUCE];
    struct kafka_routes *routes = conn->states[KAFKA_PRODUCE] = RT_NEW(struct kafka_routes);
    routes->conn = conn;
    routes->senders = senders_new(conn);
    rt_list_init(&routes->requests);
    rt_timer_init(&routes->sweep, conn->server->loop, routes_sweep, "kafka.routes");
    rt_timer_after(&routes->sweep, SWEEP_MS * RT_NS_PER_MS);
    return routes;
}

void kafka_routes_forget(struct kafka_conn *conn) {
    struct kafka_routes *routes = conn->states[KAFKA_PRODUCE];
    struct kafka_route *route, *next;
    if (!routes) return;
    assert(rt_list_is_empty(&routes->requests));
    HASH_ITER (hh, routes->items, route, next) route_forget(routes, route);
    rt_timer_cancel(&routes->sweep);
    rt_buf_fini(&routes->key);
    rt_free(routes);
}

struct kafka_route *kafka_route_get(struct kafka_routes *routes, const struct kafka_topic *topic,
                                    int32_t partition) {
    struct kafka_route *route = NULL;
    struct rt_buf *key = &routes->key;
    struct kafka_conn *conn = routes->conn;
    if (routes->is_exhausted) return NULL;
    rt_buf_clear(key);
    rt_buf_append(key, topic->name.full);
    rt_buf_append(key, RT_BYTES(&partition, sizeof(partition)));
    HASH_FIND(hh, routes->items, key->data, key->size, route);
    if (!route) {
        bool exists =
            topic->presence == KAFKA_TOPIC_EXISTS && (uint32_t)partition < topic->partitions;
        if (routes->writerless_count >= WRITERLESS_MAX && !exists) return NULL;
        if (!broker_principal_admits(&conn->principal, route_bytes(key->size), conn->software)) {
            routes->is_exhausted = true;
            kafka_conn_close(conn, NULL);
            return NULL;
        }
        broker_principal_charge(&conn->principal, route_bytes(key->size));
        route = rt_alloc_zero(1, sizeof(*route) + key->size);
        route->partition = partition;
        route->producer_id = PROTO_KAFKA_ABSENT;
        memcpy(route->key, key->data, key->size);
        HASH_ADD_KEYPTR(hh, routes->items, route->key, key->size, route);
        routes->writerless_count++;
    }
    route->is_used = true;
    return route;
}

bool kafka_route_track_sequence(struct kafka_route *route, const struct proto_kafka_batch *batch) {
    if (batch->producer_id < 0) return false;
    bool is_sequel = batch->producer_id == route->producer_id &&
                     batch->producer_epoch == route->epoch &&
                     batch->base_sequence == route->next_sequence;
    route->producer_id = batch->producer_id;
    route->epoch = batch->producer_epoch;
    route->next_sequence = broker_sequence_add(batch->base_sequence, (uint32_t)batch->count);
    return is_sequel;
}

struct kafka_writer *kafka_route_writer(struct kafka_routes *routes, struct kafka_route *route,
                                        const struct kafka_topic *topic, unsigned *loop) {
    struct route_end *end = &route->ends[topic->is_partitioned];
    if (!end->writer) {
        struct rt_arena arena = {.chunk_size = NAME_BYTES};
        const struct broker_name name =
            kafka_topic_partition_name(topic, (uint32_t)route->partition, &arena);
        routes->writerless_count -= is_writerless(route);
        end->loop = broker_service_of_topic(routes->conn->server->service, &name)->index;
        end->writer = kafka_writer_new(&routes->senders[end->loop], &name);
        rt_arena_fini(&arena);
    }
    *loop = end->loop;
    return end->writer;
}
