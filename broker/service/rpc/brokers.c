#include "broker/service/rpc/brokers.h"

#include "broker/topic/topic.h"

#define NAME_FORMAT "%s,%s"

// NAMES

void broker_remote_own_name(const struct broker_service *service, struct rt_buf *name) {
    const struct broker_address *own = broker_service_address(service, "pulsar");
    if (own)
        rt_buf_print(name, NAME_FORMAT, own->url ? own->url : "", own->url_tls ? own->url_tls : "");
}

bool broker_remote_is_own_name(const struct broker_service *service, struct rt_bytes name) {
    struct rt_buf own = {0};
    broker_remote_own_name(service, &own);
    bool is_own = own.size && rt_bytes_equal(rt_buf_bytes(&own), name);
    rt_buf_fini(&own);
    return is_own;
}

void broker_remote_name_at(const struct broker_location *location, struct rt_buf *name) {
    rt_buf_print(name, NAME_FORMAT, location->url, location->url_tls);
}

struct rt_bytes broker_remote_name_url(struct rt_bytes name, bool uses_tls) {
    size_t comma = 0;
    while (comma < name.size && name.data[comma] != ',') comma++;
    return uses_tls ? rt_bytes_skip(name, comma + 1) : RT_BYTES(name.data, comma);
}

// THE LIST

struct listing {
    struct broker_remote_brokers *query;
    struct broker_service *caller;
    struct rt_task task;
    struct rt_arena arena;
    struct broker_remote_broker *brokers;
    size_t count;
};

static bool peer_has_listener(struct listing *listing, const struct broker_peer *peer) {
    const char *listener = listing->query->listener;
    const json_t *protocols = json_object_get(peer->record, "protocols");
    return !listener || json_object_get(protocols, listener) ||
           json_object_get(protocols, rt_arena_print(&listing->arena, "%s+tls", listener));
}

static void brokers_gather(struct listing *listing, const struct broker_peers *peers) {
    struct rt_arena *arena = &listing->arena;
    listing->brokers =
        rt_arena_zero(arena, HASH_COUNT(peers->items) + 1, sizeof(*listing->brokers));
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        struct broker_urls urls;
        listing->query->is_partial |=
            peer->is_listed && !peer->record && (!peer->is_read || peer->is_unknown);
        if (!peer->is_listed || peer->is_former || !peer->record) continue;
        if (!peer_has_listener(listing, peer) || !broker_urls_read(peer->record, "", arena, &urls))
            continue;
        listing->brokers[listing->count++] = (struct broker_remote_broker){
            .name = rt_arena_print(arena, NAME_FORMAT, urls.service, urls.service_tls),
            .id = rt_arena_text(arena, rt_bytes_of(peer->id)),
            .is_self = broker_peer_is_self(peer)};
    }
}

static void on_back_on_caller_loop(struct rt_task *task) {
    struct listing *listing = rt_container_of(task, struct listing, task);
    struct broker_service *caller = listing->caller;
    listing->query->done(listing->query, listing->brokers, listing->count);
    rt_arena_fini(&listing->arena);
    rt_free(listing);
    broker_service_unref(caller);
}

static void on_arrived_on_first_loop(struct rt_task *task) {
    struct listing *listing = rt_container_of(task, struct listing, task);
    const struct broker_service *first = listing->caller->all[0];
    bool runs = !first->is_closing && !broker_service_is_stopping(first);
    const struct broker_peers *peers = runs ? broker_owners_peers(first->topics->owners) : NULL;
    if (peers && peers->is_known) brokers_gather(listing, peers);
    rt_task_init(task, on_back_on_caller_loop, "broker.brokers_listed");
    rt_post(listing->caller->loop, task);
}

void broker_remote_brokers_list(struct broker_service *service,
                                struct broker_remote_brokers *query) {
    struct listing *listing = RT_NEW(struct listing);
    listing->query = query;
    query->is_partial = false;
    listing->caller = service;
    broker_service_ref(service);
    rt_task_init(&listing->task, on_arrived_on_first_loop, "broker.brokers");
    rt_post(service->all[0]->loop, &listing->task);
}
