// Routes of bundles: lists, unloads and moves them.
#include "broker/http/call/bundle_calls.h"

#include <stdlib.h>
#include <string.h>

#include "broker/http/call/peer_urls.h"
#include "broker/topic/departures.h"

static void on_bundles_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    admin_reply_json(call, json_incref(call->body));
}

static void get_bundles(struct admin_call *call) {
    admin_bundles_read(call, on_bundles_read);
}

// Lists the non-persistent topics of a bundle. They exist only while they are used.
struct bundle_call {
    struct admin_call call;
    struct broker_range range;
};

static bool is_topic_in_bundle(struct admin_call *call, const struct broker_range *range,
                               const struct broker_topic *topic) {
    return rt_bytes_equal(topic->name.tenant, rt_bytes_of(admin_param(call, "tenant"))) &&
           rt_bytes_equal(topic->name.space, rt_bytes_of(admin_param(call, "namespace"))) &&
           broker_range_has(range, topic->name.full);
}

static void nonpersistent_topics_reply(struct admin_call *call) {
    const struct bundle_call *self = rt_container_of(call, struct bundle_call, call);
    const struct broker_topic *topic = call->site->topics->items;
    json_t *names = json_array();
    for (; topic; topic = topic->hh.next) {
        if (!topic->name.is_persistent && is_topic_in_bundle(call, &self->range, topic))
            json_array_append_new(names, json_string(topic->full));
    }
    admin_reply_json(call, names);
}

static void on_bundle_read(struct admin_call *call, rt_err err) {
    const char *tenant = admin_param(call, "tenant"), *space = admin_param(call, "namespace");
    if (err) return admin_finish_namespace(call, err);
    if (admin_bundle_parse(call, &rt_container_of(call, struct bundle_call, call)->range))
        admin_visit(call, admin_shard_of_namespace(call, tenant, space),
                    nonpersistent_topics_reply);
}

static void get_bundle_topics(struct admin_call *call) {
    admin_bundles_read(call, on_bundle_read);
}

// UNLOADING closes the topics and gives up the ownership of their bundles. The next lookup decides
// which broker gets them. The call ends when all topics were closed; some may be loaded again by
// then.

enum { MOVE_ATTEMPTS_MAX = 8 };

struct unload_call {
    struct admin_call call;
    struct broker_range range;
    struct broker_release release;
    struct admin_bundle_calls shares;
    const char *destination;  // id of the broker that has to take the bundle; NULL: any
    bool is_kept;             // this broker is the leader and has remembered the destination
    unsigned long attempts;   // how often the destination has been asked to take the bundle
};
static struct unload_call *unload_of(struct admin_call *call) {
    return rt_container_of(call, struct unload_call, call);
}

static void bundle_move(struct admin_call *call);
static void transfer_check(struct unload_call *self);
static bool is_this_broker_destination(const struct unload_call *self);

// With Pulsar's extensible load manager, unloading a bundle also transfers it.
static bool can_transfer_bundles(const struct unload_call *self) {
    return broker_owners_can_transfer(self->call.site->owners);
}

static void on_bundle_released(struct broker_release *release) {
    struct unload_call *self = rt_container_of(release, struct unload_call, release);
    if (self->release.to) return transfer_check(self);
    if (self->destination && !self->is_kept) return bundle_move(&self->call);
    admin_reply_empty(&self->call);
}

static void bundle_release(struct admin_call *call) {
    struct unload_call *self = unload_of(call);
    const char *space =
        rt_arena_print(self->call.arena, "%s/%s", admin_param(&self->call, "tenant"),
                       admin_param(&self->call, "namespace"));
    if (self->attempts >= MOVE_ATTEMPTS_MAX)
        return admin_refuse(call, 503, "Other brokers keep taking the bundle first: try again");
    self->release.done = on_bundle_released;
    self->release.moves = self->destination && !self->is_kept && !is_this_broker_destination(self);
    self->release.to = self->release.moves && can_transfer_bundles(self) ? self->destination : NULL;
    broker_owners_release(self->call.site->owners, rt_bytes_of(space), &self->range,
                          &self->release);
}

static void unload_namespace(struct admin_call *call, rt_err err) {
    struct unload_call *self = unload_of(call);
    if (err) return admin_finish_namespace(call, err);
    self->range = (struct broker_range){0, UINT32_MAX};
    admin_bundle_calls(call, &self->shares, bundle_release);
}

static void put_unload(struct admin_call *call) {
    admin_bundles_read(call, unload_namespace);
}

// MOVING a bundle to a given broker. The owner releases the bundle, then sends the same request to
// the destination, which takes it. If a third broker took it first, the request is redirected there
// and starts over. The parameter `attempts` counts these rounds, because each holds a connection
// until the last ends.
//
// Pulsar's brokers send a request with a destination to the leader. The leader remembers the
// destination for the next lookup, and redirects to the owner without it. Geminga does the same if
// one of the two brokers is Pulsar's, which would otherwise send the request back for ever.

static const char destination_name[] = "destinationBroker";

static bool is_this_broker_destination(const struct unload_call *self) {
    return self->destination && strcmp(self->destination, admin_broker_id(self->call.admin)) == 0;
}

static struct broker_peers *peers_of(const struct admin_call *call) {
    return broker_owners_peers(call->site->owners);
}

// Remembers the destination if this broker is the leader.
static bool destination_reserve(struct unload_call *self) {
    struct admin_call *call = &self->call;
    struct broker_peers *peers = peers_of(call);
    const struct broker_peer *peer = broker_peers_find(peers, self->destination);
    char range[BROKER_RANGE_TEXT_SIZE];
    if (!peer || !broker_peers_is_self_leader(peers)) return false;
    broker_range_print(&self->range, range);
    broker_peers_promise(peers,
                         rt_arena_print(call->arena, "%s/%s/%s", admin_param(call, "tenant"),
                                        admin_param(call, "namespace"), range),
                         peer);
    return true;
}

static const struct broker_peer *peer_find_by_urls(const struct admin_call *call,
                                                   const struct broker_urls *urls) {
    const struct broker_peer *peer = admin_peer_at(peers_of(call), urls->web);
    return peer ? peer : admin_peer_at(peers_of(call), urls->web_tls);
}

static void on_owner_elsewhere(struct admin_call *call) {
    struct unload_call *self = unload_of(call);
    const struct admin_search *search = &self->shares.search;
    const struct broker_urls *urls = &search->ask.urls;
    bool is_direct = broker_peer_takes_bundles(peer_find_by_urls(call, urls));
    bool is_kept = self->is_kept || (self->destination && !is_direct && destination_reserve(self));
    if (!is_kept) return admin_search_redirect(call, search);
    admin_redirect(call, urls, true, destination_name);
}

static void on_bundle_taken(struct admin_call *call) {
    admin_reply_empty(call);
}

// Tells the clients the topics' new broker. If it has several advertised listeners, clients do a
// lookup instead, since only a lookup says which listener a client uses.
static void clients_notify(struct unload_call *self, bool is_moved) {
    struct admin_call *call = &self->call;
    const struct broker_admin_site *site = call->site;
    const struct broker_peer *peer = broker_peers_find(peers_of(call), self->destination);
    const char *space = admin_namespace(call);
    struct broker_urls urls = {"", "", "", ""};
    bool is_known =
        is_moved && peer && !json_object_size(json_object_get(peer->record, "advertisedListeners"));
    if (is_known) (void)broker_urls_read(peer->record, "", call->arena, &urls);
    broker_owners_move_end(site->owners, rt_bytes_of(space), &self->range);
    for (unsigned i = 0; i < site->shard_count; i++)
        broker_departure_end(site->shards[i].topics, rt_bytes_of(space), &self->range,
                             is_known ? &urls : NULL);
}

static void on_move_answered(struct admin_forward *forward) {
    bool is_moved = admin_forward_is_ok(forward);
    clients_notify(unload_of(forward->call), is_moved);
    if (!forward->peer.status)
        return admin_refuse(forward->call, 503,
                            "The destination broker %s did not answer, and may not have the bundle",
                            unload_of(forward->call)->destination);
    if (!is_moved) return admin_forward_refuse(forward);
    admin_reply_empty(forward->call);
}

// Prepares the search for the owner of the bundle. If it has none and `takes` is set, this broker
// takes it.
static struct admin_search *owner_search_prepare(struct unload_call *self, bool takes) {
    struct admin_call *call = &self->call;
    const char *space = admin_namespace(call);
    self->shares.search = (struct admin_search){.ask = {.space = rt_bytes_of(space),
                                                        .hash = self->range.low,
                                                        .is_authoritative = takes,
                                                        .needs_sync = takes,
                                                        .only_looks = !takes},
                                                .here = takes ? on_bundle_taken : bundle_release,
                                                .elsewhere = on_owner_elsewhere};
    return &self->shares.search;
}

static void bundle_move(struct admin_call *call) {
    struct unload_call *self = unload_of(call);
    const struct broker_peer *peer = broker_peers_find(peers_of(call), self->destination);
    struct broker_urls urls;
    if (is_this_broker_destination(self))
        return admin_search(call, owner_search_prepare(self, true));
    if (!peer) clients_notify(self, false);
    if (!peer)
        return admin_refuse(call, 503,
                            "The destination broker %s is not active any more: name another one",
                            self->destination);
    (void)broker_urls_read(peer->record, "", call->arena, &urls);
    // Puts the new `attempts` first, because the first of duplicate parameters wins.
    const char *path = rt_arena_print(call->arena, "%s?attempts=%lu&%s", rt_http_path(call->http),
                                      self->attempts + 1, rt_http_query_text(call->http));
    self->shares.forward = (struct admin_forward){.done = on_move_answered};
    admin_forward(call, &self->shares.forward, admin_forward_url(call, &urls), "PUT", path);
}

static void on_new_owner_found(struct admin_call *call) {
    const struct unload_call *self = unload_of(call);
    const struct broker_ask *ask = &self->shares.search.ask;
    if (ask->owner == BROKER_OWNER_NOBODY) return bundle_move(call);
    const struct broker_peer *owner =
        ask->owner == BROKER_OWNER_OTHER ? peer_find_by_urls(call, &ask->urls) : NULL;
    if (owner && strcmp(owner->id, self->destination) == 0) return admin_reply_empty(call);
    admin_refuse(call, 503, "The bundle has gone to another broker than %s: try again",
                 self->destination);
}

// Checks who owns the bundle now, because a transfer also ends if the bundle had no owner, or if
// the leader has given it to another broker after the destination died.
static void transfer_check(struct unload_call *self) {
    struct admin_search *search = owner_search_prepare(self, false);
    search->here = search->elsewhere = on_new_owner_found;
    admin_search(&self->call, search);
}

static void leader_redirect(struct admin_call *call) {
    const struct broker_peers *peers = peers_of(call);
    const struct broker_peer *leader = broker_peers_leader(peers);
    struct broker_urls urls;
    if (!leader || broker_peers_is_self_leader(peers))
        return admin_refuse(call, 503, "The brokers have no leader that knows %s: try again",
                            unload_of(call)->destination);
    (void)broker_urls_read(leader->record, "", call->arena, &urls);
    admin_redirect(call, &urls, false, NULL);
}

static void unload_bundle(struct admin_call *call, rt_err err) {
    struct unload_call *self = unload_of(call);
    const struct broker_admin_site *site = call->site;
    if (err) return admin_finish_namespace(call, err);
    if (!admin_bundle_parse(call, &self->range)) return;
    bool is_pulsars =
        self->destination && !is_this_broker_destination(self) &&
        !broker_peer_takes_bundles(broker_peers_find(peers_of(call), self->destination));
    self->is_kept = is_pulsars && destination_reserve(self);
    if (is_pulsars && !self->is_kept) return leader_redirect(call);
    bool is_here = broker_owners_own_topic(site->owners, site->topics->loop,
                                           &owner_search_prepare(self, false)->ask);
    // A lookup may have brought the bundle to this broker since its owner released it. It then
    // stays open.
    admin_search(call, owner_search_prepare(self, is_this_broker_destination(self) &&
                                                      (!is_here || self->attempts)));
}

static void put_unload_bundle(struct admin_call *call) {
    struct unload_call *self = unload_of(call);
    const char *broker = admin_query(call, destination_name), *scheme;
    scheme = broker ? strstr(broker, "://") : NULL;
    if (scheme) broker = scheme + 3;
    if (broker && *broker) self->destination = broker;
    if (!admin_is_number(call, "attempts")) return;
    const char *attempts = admin_query(call, "attempts");
    if (attempts) self->attempts = strtoul(attempts, NULL, 10);
    if (self->destination && !is_this_broker_destination(self) &&
        !broker_peers_find(peers_of(call), broker))
        return admin_refuse(call, 409,
                            "Not allowed unload namespace bundle to inactive destination broker");
    admin_bundles_read(call, unload_bundle);
}

#define N "/admin/v2/namespaces/:tenant/:namespace"
static const struct admin_route routes[] = {
    {"GET", N "/bundles", ADMIN_GET_BUNDLE, get_bundles,
     .help = "Get the boundaries of a namespace's bundles"},
    {"GET", "/admin/v2/non-persistent/:tenant/:namespace/:bundle", ADMIN_GET_BUNDLE,
     get_bundle_topics, sizeof(struct bundle_call), "List the non-persistent topics of a bundle"},
    {"PUT", N "/unload", ADMIN_SUPERUSER, put_unload, sizeof(struct unload_call),
     "Unload a namespace: close its topics and release its bundles"},
    {"PUT", N "/:bundle/unload", ADMIN_SUPERUSER, put_unload_bundle, sizeof(struct unload_call),
     "Unload a bundle: close its topics and release its ownership"},
};
const struct admin_table admin_bundle_routes = ADMIN_TABLE(routes);
