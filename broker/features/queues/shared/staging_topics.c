#include "broker/features/queues/shared/staging_topics.h"

#include "broker/names/staging_topics.h"
#include "broker/features/replication/remote.h"
#include "broker/features/replication/shadows.h"
#include "broker/types/topic_loop.h"
#include "client/topic_request.h"

enum { ROUND_S = 10, VISITS_MAX = 16 };

struct watch {
    struct broker_common common;
    unsigned shard, shard_count;
    struct rt_timer timer;
    struct meta_record_op listing;
    struct rt_arena arena;  // of the names
    size_t next;            // index of the next name
    struct rt_list visits;
    unsigned visit_count;
    struct replication_remote_user user;  // of the client for lookups
    bool is_listing, is_stopped;
};

struct visit {
    struct rt_list link;
    struct watch *watch;
    struct rt_buf full;  // ends with a 0
    struct broker_name name;
    struct broker_ask ask;
    struct broker_wait wait;
    struct meta_record_op removal;
    struct replication_peer *peer;
    struct client_topic_request *lookup;  // NULL: none is under way
    bool is_removing;
};

static void path_print(const struct broker_name *name, struct rt_buf *path) {
    rt_buf_append(path, RT_BYTES_LITERAL(BROKER_HALF_LIST_PATH "/"));
    broker_name_encode(name->full, path);
}

// THE RECORD OF A STAGING TOPIC

struct enlisting {
    struct meta_record_op op;
    struct broker_topic *topic;
};

static void on_staging_topic_registered(struct meta_record_op *op, rt_err err) {
    struct enlisting *enlisting = rt_container_of(op, struct enlisting, op);
    struct broker_topic *topic = enlisting->topic;
    rt_free(enlisting);
    if (err && err != RT_EEXIST)
        broker_topic_fail(topic, err, "it could not be listed as a companion");
    broker_topic_drop(topic);
}

void queue_staging_register(struct broker_topic *topic) {
    struct enlisting *enlisting = RT_NEW(struct enlisting);
    struct rt_buf path = {0};
    enlisting->topic = topic;
    broker_topic_hold(topic);
    path_print(&topic->name, &path);
    meta_record_create(topic->topics->storage->context.records, &enlisting->op, rt_buf_bytes(&path),
                       RT_BYTES(NULL, 0), on_staging_topic_registered);
    rt_buf_fini(&path);
}

// VISITING ONE STAGING TOPIC. Errors need no handling, since the next round comes soon.

static void round_continue(struct watch *self);

static void topic_visit_free(struct visit *visit) {
    rt_list_remove(&visit->link);
    visit->watch->visit_count--;
    if (visit->peer) replication_peer_drop(visit->peer);
    rt_buf_fini(&visit->full);
    rt_free(visit);
}

static void topic_visit_end(struct visit *visit) {
    struct watch *self = visit->watch;
    topic_visit_free(visit);
    round_continue(self);
}

static void on_registration_removed(struct meta_record_op *op, rt_err err) {
    (void)err;
    topic_visit_end(rt_container_of(op, struct visit, removal));
}

// Removes the record of a deleted staging topic. Only the bundle's owner does that, so the removal
// is ordered before this loop registers a new staging topic of that name.
static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    struct broker_topics *topics = visit->watch->common.topics;
    struct rt_buf path = {0};
    if (err != RT_ENOTFOUND || visit->watch->is_stopped) return topic_visit_end(visit);
    visit->is_removing = true;
    path_print(&visit->name, &path);
    meta_record_delete(topics->storage->context.records, &visit->removal, rt_buf_bytes(&path), -1,
                       on_registration_removed);
    rt_buf_fini(&path);
}

static void on_topic_looked_up(void *owner, client_result result, const char *why,
                               const struct proto_pulsar_command *answer) {
    (void)result;
    (void)why;
    (void)answer;
    topic_visit_end(owner);
}

static void topic_look_up(struct visit *visit) {
    static const struct client_topic_request_events events = {.done = on_topic_looked_up};
    struct watch *self = visit->watch;
    struct broker_topics *topics = self->common.topics;
    struct replication_remotes *own = self->user.remote ? NULL : broker_own_cluster(topics);
    if (own) replication_remote_join(own, topics->spaces.cluster, &self->user);
    if (self->user.remote) visit->peer = replication_peer_hold(&self->user);
    if (!visit->peer) return topic_visit_end(visit);
    visit->lookup = client_topic_request_send(visit->peer->client, (const char *)visit->full.data,
                                              &events, visit);
}

// RT_ENOTFOUND means that the namespace is gone. The topic is loaded anyway, which finds that out,
// too.
static void on_owner_known(struct broker_ask *ask, rt_err err) {
    struct visit *visit = rt_container_of(ask, struct visit, ask);
    rt_arena_fini(&ask->arena);
    if (visit->watch->is_stopped) return topic_visit_end(visit);
    if (!err && ask->owner == BROKER_OWNER_NOBODY) return topic_look_up(visit);
    if (err ? err != RT_ENOTFOUND : ask->owner != BROKER_OWNER_SELF) return topic_visit_end(visit);
    visit->wait = (struct broker_wait){.done = on_topic_loaded, .only_held = true};
    broker_topic_get(visit->watch->common.topics, &visit->name, &visit->wait, false);
}

static void topic_visit_begin(struct watch *self, struct rt_bytes encoded) {
    struct broker_topics *topics = self->common.topics;
    struct visit *visit = RT_NEW(struct visit);
    visit->watch = self;
    rt_list_push_back(&self->visits, &visit->link);
    self->visit_count++;
    rt_err err = broker_name_decode(encoded, &visit->full);
    rt_buf_append(&visit->full, RT_BYTES("", 1));
    if (!err)
        err = broker_name_parse(RT_BYTES(visit->full.data, visit->full.size - 1), &visit->name);
    if (err || !(broker_name_is_staging(&visit->name) || broker_name_holds_delays(&visit->name)) ||
        broker_topic_shard(&visit->name, self->shard_count) != self->shard ||
        broker_topic_find(topics, visit->name.full))
        return topic_visit_free(visit);
    broker_ask_set_topic(&visit->ask, &visit->name);
    visit->ask.only_looks = true;
    visit->ask.done = on_owner_known;
    broker_owners_ask(topics->owners, topics->loop, &visit->ask);
}

// ROUNDS

static void round_continue(struct watch *self) {
    while (!self->is_stopped && self->visit_count < VISITS_MAX &&
           self->next < self->listing.name_count)
        topic_visit_begin(self, self->listing.names[self->next++]);
    if (self->visit_count || self->is_listing) return;
    rt_arena_fini(&self->arena);
    self->listing.name_count = self->next = 0;
    if (!self->is_stopped) return rt_timer_after(&self->timer, ROUND_S * RT_NS_PER_S);
    struct broker_topics *topics = self->common.topics;
    if (self->user.remote) replication_remote_leave(&self->user);
    rt_free(self);
    broker_topics_drop(topics);
}

static void on_listed(struct meta_record_op *op, rt_err err) {
    struct watch *self = rt_container_of(op, struct watch, listing);
    self->is_listing = false;
    if (err) op->name_count = 0;
    round_continue(self);
}

static void round_fire(struct rt_timer *timer) {
    struct watch *self = rt_container_of(timer, struct watch, timer);
    self->is_listing = true;
    self->arena = (struct rt_arena){0};
    meta_record_list(self->common.topics->storage->context.records, &self->listing,
                     RT_BYTES_LITERAL(BROKER_HALF_LIST_PATH), &self->arena, NULL, on_listed);
}

static void on_client_changed(struct replication_remote_user *user) {
    (void)user;  // the next lookup takes the current client
}

static void on_loop_stop(struct broker_common *common) {
    struct watch *self = rt_container_of(common, struct watch, common);
    self->is_stopped = true;
    broker_topics_hold(common->topics);
    rt_timer_cancel(&self->timer);
    if (self->is_listing) meta_record_cancel(&self->listing);
    rt_list_each_safe (node, &self->visits) {
        struct visit *visit = rt_container_of(node, struct visit, link);
        if (visit->is_removing) meta_record_cancel(&visit->removal);
        if (!visit->lookup) continue;
        client_topic_request_cancel(visit->lookup);
        topic_visit_free(visit);
    }
    round_continue(self);
}

void queue_staging_topics_watch(struct broker_topics *topics, unsigned shard,
                                unsigned shard_count) {
    static const struct broker_feature_kind kind = {.name = "half_topics",
                                                    .on_loop_stop = on_loop_stop};
    if (broker_common_of(topics, &kind)) return;
    struct watch *self = RT_NEW(struct watch);
    broker_common_add(topics, &self->common, &kind);
    self->shard = shard;
    self->shard_count = shard_count;
    self->user.changed = on_client_changed;
    rt_list_init(&self->visits);
    rt_timer_init(&self->timer, topics->loop, round_fire, "broker.half_topics");
    rt_timer_after(&self->timer, ROUND_S * RT_NS_PER_S);
}
