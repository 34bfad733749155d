#include "broker/listeners/amqp/link/search.h"

#include "broker/listeners/amqp/link/posts.h"
#include "broker/listeners/amqp/link/streams.h"
#include "broker/service/rpc/brokers.h"
#include "runtime/digest/siphash.h"

enum {
    // How long an unregistered broker is waited for. A broker listens a moment before the others
    // see its registration.
    UNLISTED_MS = 3000,
    // Limits the attempts to deliver a reply. Replies may be lost anyway, and the publisher should
    // not wait for a crashed broker.
    REPLY_ATTEMPTS = 7,
};

struct amqp_broker_query {
    struct broker_remote_brokers query;
    struct amqp_search *search;  // NULL: abandoned
};

uint64_t amqp_broker_hash(struct rt_bytes name) {
    return rt_siphash(0, 0, name);
}

uint64_t amqp_own_broker_hash(const struct amqp_links *links) {
    struct rt_buf name = {0};
    broker_remote_own_name(links->server->service, &name);
    uint64_t hash = amqp_broker_hash(rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return hash;
}

// RESULTS

static void search_fail(struct amqp_search *search, const char *why) {
    search->why = why;
    search->done(search, AMQP_SEARCH_UNKNOWN);
}

static void search_end_at_this_broker(struct amqp_search *search) {
    search->carrier = amqp_posts_carrier(search->links, search->destination);
    search->done(search, search->carrier ? AMQP_SEARCH_FOUND : AMQP_SEARCH_GONE);
}

static void search_end_at_other_broker(struct amqp_search *search, struct rt_bytes broker) {
    search->carrier = amqp_uplink_carrier(search->links, broker);
    search->done(search, AMQP_SEARCH_FOUND);
}

// STORED QUEUES

static void on_topic_owner_found(struct broker_owner_query *query, rt_err err) {
    struct amqp_search *search = rt_container_of(query, struct amqp_search, owner);
    struct rt_buf broker = {0};
    if (err) return search_fail(search, query->why);
    if (query->location.kind == BROKER_LOCATION_HERE) return search_end_at_this_broker(search);
    broker_remote_name_at(&query->location, &broker);
    search_end_at_other_broker(search, rt_buf_bytes(&broker));
    rt_buf_fini(&broker);
}

static void owner_find(struct amqp_search *search) {
    struct broker_service *service = search->links->server->service;
    struct broker_name topic;
    if (broker_name_parse(search->destination->topic, &topic))
        return search_fail(search, "The name of the queue's topic is invalid");
    if (broker_resolve_is_here(service, &topic)) return search_end_at_this_broker(search);
    search->owner = (struct broker_owner_query){.follows = true, .done = on_topic_owner_found};
    broker_resolve_owner(service, &topic, &search->owner);
}

// MEMORY QUEUES AND REPLY BOXES

static uint64_t destination_broker_hash(const struct amqp_destination *destination) {
    uint64_t hash;
    if (!amqp_destination_is_reply_box(destination)) return amqp_broker_hash(destination->broker);
    memcpy(&hash, destination->broker.data, sizeof(hash));
    return hash;
}

// A memory queue is gone when its broker has been neither registered nor reachable for a while.
static void unlisted_broker_handle(struct amqp_search *search, bool is_list_known) {
    uint64_t now_ns = rt_loop_now(search->links->server->loop);
    if (amqp_destination_is_reply_box(search->destination))
        return search_fail(search, "The broker is not registered");
    if (!search->unlisted_until_ns || !is_list_known)
        search->unlisted_until_ns = now_ns + UNLISTED_MS * RT_NS_PER_MS;
    if (now_ns >= search->unlisted_until_ns) return search->done(search, AMQP_SEARCH_GONE);
    search_end_at_other_broker(search, search->destination->broker);
}

static void on_brokers_listed(struct broker_remote_brokers *query,
                              const struct broker_remote_broker *brokers, size_t count) {
    struct amqp_broker_query *self = rt_container_of(query, struct amqp_broker_query, query);
    struct amqp_search *search = self->search;
    rt_free(self);
    if (!search) return;
    search->brokers = NULL;
    uint64_t wanted = destination_broker_hash(search->destination);
    for (size_t i = 0; i < count; i++) {
        if (amqp_broker_hash(rt_bytes_of(brokers[i].name)) != wanted) continue;
        search->unlisted_until_ns = 0;
        return search_end_at_other_broker(search, rt_bytes_of(brokers[i].name));
    }
    unlisted_broker_handle(search, count > 0);
}

static void broker_find(struct amqp_search *search, unsigned failures) {
    const struct amqp_destination *destination = search->destination;
    bool is_box = amqp_destination_is_reply_box(destination);
    if (failures <= 1) search->unlisted_until_ns = 0;
    if (destination_broker_hash(destination) == amqp_own_broker_hash(search->links))
        return search_end_at_this_broker(search);
    if (is_box && failures >= REPLY_ATTEMPTS) return search->done(search, AMQP_SEARCH_GONE);
    if (!is_box && !failures) return search_end_at_other_broker(search, destination->broker);
    search->brokers = RT_NEW(struct amqp_broker_query);
    *search->brokers =
        (struct amqp_broker_query){.query.done = on_brokers_listed, .search = search};
    broker_remote_brokers_list(search->links->server->service, &search->brokers->query);
}

void amqp_search_start(struct amqp_search *search, unsigned failures) {
    if (!search->links->server->service->addresses)
        return search_fail(search, "The broker is starting");
    if (search->destination->topic.size) return owner_find(search);
    broker_find(search, failures);
}

void amqp_search_abandon(struct amqp_search *search) {
    broker_resolve_owner_abandon(&search->owner);
    if (search->brokers) search->brokers->search = NULL;
    search->brokers = NULL;
}
