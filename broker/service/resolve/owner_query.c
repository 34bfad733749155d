// Which broker serves a topic, and its address for a listener.
#include <assert.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/service/resolve.h"
#include "broker/service/resolve/assignment.h"
#include "broker/topic/topic.h"

// Assignment is retried, since the bundle may be free again afterwards, or seem so on a metadata
// server that lags.
enum { ASSIGNMENTS_MAX = 3 };

// A search may outlive its query, since a request to the owners cannot be canceled.
struct broker_owner_search {
    struct broker_ask ask;
    struct broker_owner_query *query;  // NULL: answered or abandoned
    struct broker_service *service;
    struct broker_deadline deadline;
    struct assignment assignment;
    unsigned assignments;  // requested so far
    // Holds the texts that `ask` borrows, since the owners' loop writes to the arena of `ask`: the
    // namespace, the network, the listener and the topic, each with a NUL.
    char texts[];
};

static bool is_pulsar(const char *listener) {
    return !listener || strcmp(listener, "pulsar") == 0;
}

// THIS BROKER

static struct broker_location location_here(const struct broker_service *service,
                                            const char *listener, struct rt_bytes network,
                                            struct rt_arena *arena) {
    const struct broker_address *own =
        broker_service_address(service, listener ? listener : "pulsar");
    struct broker_location here = {.kind = BROKER_LOCATION_HERE,
                                   .url = own && own->url ? own->url : "",
                                   .url_tls = own && own->url_tls ? own->url_tls : "",
                                   .web_url = "",
                                   .web_url_tls = "",
                                   .has_listener = own != NULL,
                                   .is_authoritative = true};
    if (!network.size || !is_pulsar(listener)) return here;
    const struct broker_listeners networks = broker_config_listeners(service->config);
    here.has_listener = broker_listeners_have(&networks, network);
    here.url = rt_arena_text(arena, broker_listener_url(&networks, network, "pulsar"));
    here.url_tls = rt_arena_text(arena, broker_listener_url(&networks, network, "pulsar+ssl"));
    return here;
}

struct broker_location broker_resolve_here(const struct broker_service *service,
                                           const struct broker_owner_query *query,
                                           struct rt_arena *arena) {
    return location_here(service, query->listener, query->network, arena);
}

bool broker_resolve_is_here(const struct broker_service *service, const struct broker_name *name) {
    struct broker_ask ask = {.owner = BROKER_OWNER_SELF};
    broker_ask_set_topic(&ask, name);
    return broker_owners_own_topic(service->topics->owners, service->loop, &ask);
}

bool broker_resolve_is_everywhere(const struct broker_name *name) {
    return !broker_topic_needs_bundle_owner(name);
}

// ASKING

static struct broker_location location_of(struct broker_owner_search *search, bool has_namespace) {
    struct broker_ask *ask = &search->ask;
    bool is_chosen = ask->owner == BROKER_OWNER_CHOSEN;
    if (!has_namespace || ask->owner == BROKER_OWNER_SELF)
        return location_here(search->service, ask->protocol, rt_bytes_of(ask->listener),
                             &ask->arena);
    if (ask->owner == BROKER_OWNER_NOBODY)
        return (struct broker_location){BROKER_LOCATION_NOWHERE, "", "", "", "", false, false, 0};
    return (struct broker_location){.kind = is_chosen ? BROKER_LOCATION_ASK_THERE
                                                      : BROKER_LOCATION_THERE,
                                    .url = ask->urls.service,
                                    .url_tls = ask->urls.service_tls,
                                    .web_url = ask->urls.web,
                                    .web_url_tls = ask->urls.web_tls,
                                    .has_listener = ask->has_listener,
                                    .is_authoritative = !is_chosen || ask->is_assigned};
}

static void query_reply(struct broker_owner_search *search, rt_err err, const char *why) {
    struct broker_owner_query *query = search->query;
    search->query = NULL;
    query->search = NULL;
    query->why = why;
    query->done(query, err);
}

static void owner_reply(struct broker_owner_search *search, rt_err err) {
    search->query->cause = err;
    switch ((int)err) {
    case RT_OK:
    case RT_ENOTFOUND:
        search->query->location = location_of(search, !err);
        search->query->location.epoch = search->ask.epoch;
        search->query->bundle_end = search->ask.range.high;
        return query_reply(search, RT_OK, NULL);
    case RT_EINVAL: return query_reply(search, err, "Invalid topic name");
    case RT_ECANCELED: return query_reply(search, err, "The broker is stopping, or is cut off");
    case RT_EUNREACHABLE:
        return query_reply(search, RT_EREFUSED,
                           "No broker was available to own the topic: the isolation policy of its "
                           "namespace permits none that runs");
    case RT_EUNSUPPORTED:
        return query_reply(
            search, err,
            "The topic has no owner, and the broker cannot connect to other brokers: "
            "see geminga.brokerSecretFile");
    default: return query_reply(search, RT_EIO, "Failed to look up the owner broker of the topic");
    }
}

static void search_finish(struct broker_owner_search *search, rt_err err) {
    struct broker_service *service = search->service;
    broker_deadline_stop(&search->deadline);
    if (search->query) owner_reply(search, err);
    rt_arena_fini(&search->ask.arena);
    rt_free(search);
    broker_service_unref(service);
}

static void on_owner_assigned(struct assignment *assignment, rt_err err) {
    struct broker_owner_search *search =
        rt_container_of(assignment, struct broker_owner_search, assignment);
    if (err || !search->query) return search_finish(search, err);
    broker_owners_ask(search->service->topics->owners, search->service->loop, &search->ask);
}

static void on_owner_found(struct broker_ask *ask, rt_err err) {
    struct broker_owner_search *search = rt_container_of(ask, struct broker_owner_search, ask);
    bool follows = search->query && search->assignment.topic;
    if (err || !follows || ask->owner != BROKER_OWNER_CHOSEN) return search_finish(search, err);
    if (search->assignments++ == ASSIGNMENTS_MAX) return search_finish(search, RT_EAGAIN);
    search->assignment.done = on_owner_assigned;
    assignment_request(&search->assignment, search->service);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct broker_owner_search *search =
        rt_container_of(deadline, struct broker_owner_search, deadline);
    search->query->cause = RT_ETIMEDOUT;
    query_reply(search, err, broker_no_metadata);
}

static const char *text_append(char **end, struct rt_bytes text) {
    char *copy = *end;
    if (text.size) memcpy(copy, text.data, text.size);
    *end += text.size + 1;
    return copy;
}

void broker_resolve_owner(struct broker_service *service, const struct broker_name *name,
                          struct broker_owner_query *query) {
    struct broker_ask ask = {.is_authoritative = query->is_authoritative,
                             .only_looks = query->only_looks,
                             .done = on_owner_found};
    const char *protocol = is_pulsar(query->listener) ? "" : query->listener;
    assert(!query->search);
    broker_ask_set_topic(&ask, name);
    size_t size = ask.space.size + query->network.size + strlen(protocol) + name->full.size + 4;
    struct broker_owner_search *search = rt_alloc_zero(1, sizeof(*search) + size);
    char *end = search->texts;
    ask.space.data = (const uint8_t *)text_append(&end, ask.space);
    ask.listener = text_append(&end, query->network);
    if (protocol[0]) ask.protocol = text_append(&end, rt_bytes_of(protocol));
    if (query->follows) search->assignment.topic = text_append(&end, name->full);
    search->ask = ask;
    search->query = query;
    search->service = service;
    query->search = search;
    broker_service_ref(service);
    broker_deadline_start(&search->deadline, service, 0, on_deadline);
    broker_owners_ask(service->topics->owners, service->loop, &search->ask);
}

void broker_resolve_owner_abandon(struct broker_owner_query *query) {
    struct broker_owner_search *search = query->search;
    if (!search) return;
    query->search = NULL;
    search->query = NULL;
    broker_deadline_stop(&search->deadline);
}
