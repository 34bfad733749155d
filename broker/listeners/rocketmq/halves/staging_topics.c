// The staging topics that a loop knows. It reads their list every few seconds while it has
// producers, and sooner for a new producer or for a verdict that fits none.
#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/halves/state.h"
#include "broker/names/kafka.h"
#include "broker/names/staging_topics.h"
#include "proto/decimal.h"
#include "runtime/digest/sha256.h"

enum { ROUND_MS = 5000, ROUND_MIN_MS = 250 };  // the usual and the least time between rounds

// THE TABLE

// Uses SHA-256: with a checksum, a client could choose a name that takes the verdicts of another
// topic.
uint64_t rocketmq_half_tag(struct rt_bytes topic) {
    uint8_t digest[RT_SHA256_SIZE];
    rt_sha256_of(topic, digest);
    struct rt_reader reader = rt_reader_over(RT_BYTES(digest, sizeof(digest)));
    return rt_read_be64(&reader) >> (ROCKETMQ_HALF_TAG_SHIFT + 1);
}

static void key_print(struct rt_bytes space, struct rt_bytes group, uint64_t tag,
                      struct rt_buf *key) {
    rt_buf_append(key, RT_BYTES(&tag, sizeof(tag)));
    rt_buf_append(key, space);
    rt_buf_append(key, RT_BYTES_LITERAL("/"));
    rt_buf_append(key, group);
}

struct rocketmq_staging *rocketmq_staging_find(struct rocketmq_halves *self, struct rt_bytes space,
                                               struct rt_bytes group, uint64_t tag) {
    struct rocketmq_staging *found = NULL;
    struct rt_buf key = {0};
    key_print(space, group, tag, &key);
    HASH_FIND(hh, self->staging_topics, key.data, key.size, found);
    rt_buf_fini(&key);
    return found;
}

static void staging_add(struct rocketmq_halves *self, const struct broker_name *name,
                        struct rt_bytes group, struct rt_bytes topic) {
    struct rocketmq_staging *staging = RT_NEW(struct rocketmq_staging);
    struct rt_arena *arena = &staging->arena;
    struct rt_buf printed = {0};
    arena->chunk_size = 1024;
    staging->space = rt_arena_text(arena, broker_name_namespace(name));
    if (!rocketmq_group_is_legal(group) ||
        !rocketmq_topic_resolve(staging->space, topic, arena, &staging->target) ||
        broker_name_parse(rt_bytes_of(rt_arena_text(arena, name->full)), &staging->name)) {
        rt_arena_fini(arena);
        return rt_free(staging);
    }
    staging->group = rt_arena_copy(arena, group);
    staging->topic = rt_arena_copy(arena, topic);
    staging->tag = rocketmq_half_tag(topic);
    staging->round = self->round;
    rt_list_init(&staging->checkers);
    key_print(broker_name_namespace(name), group, staging->tag, &printed);
    const struct rt_bytes key = rt_arena_copy(arena, rt_buf_bytes(&printed));
    HASH_ADD_KEYPTR(hh, self->staging_topics, key.data, key.size, staging);
    rt_buf_fini(&printed);
}

static void staging_free(struct rocketmq_halves *self, struct rocketmq_staging *staging) {
    rocketmq_checkers_end(staging);
    HASH_DEL(self->staging_topics, staging);
    rt_arena_fini(&staging->arena);
    rt_free(staging);
}

void rocketmq_staging_register(struct rocketmq_halves *self, const struct broker_name *name) {
    struct rt_arena arena = {0};
    struct rt_bytes local = rt_bytes_skip(name->local, sizeof(BROKER_HALF_PREFIX) - 1);
    const struct rt_bytes group = proto_text_take(&local, '.');
    const struct rt_bytes topic = broker_kafka_name_of(local, &arena);
    struct rocketmq_staging *known =
        rocketmq_staging_find(self, broker_name_namespace(name), group, rocketmq_half_tag(topic));
    if (known)
        known->round = self->round;
    else if (!self->is_closed)
        staging_add(self, name, group, topic);
    rt_arena_fini(&arena);
}

// ROUNDS

static void listing_schedule(struct rocketmq_halves *self) {
    self->is_wanted = true;
    if (!self->is_listing && !self->is_closed) rt_timer_at(&self->timer, self->next_round_ns);
}

void rocketmq_staging_await_next_listing(struct rocketmq_halves *self,
                                         struct rocketmq_round_wait *wait) {
    rt_list_push_back(&self->waits, &wait->link);
    listing_schedule(self);
}

static void on_staging_topic_found(struct broker_staging_list *list,
                                   const struct broker_name *name) {
    rocketmq_staging_register(rt_container_of(list, struct rocketmq_halves, list), name);
}

static enum broker_name_state staging_state_of(void *context, const char *space,
                                               struct rt_bytes name, uint64_t *idle_since_ms) {
    struct rt_arena arena = {0};
    *idle_since_ms = 0;  // half messages may be waiting
    const struct rt_bytes group = proto_text_take(&name, '.');
    const uint64_t tag = rocketmq_half_tag(broker_kafka_name_of(name, &arena));
    rt_arena_fini(&arena);
    return rocketmq_staging_find(context, rt_bytes_of(space), group, tag) ? BROKER_NAME_LIVES
                                                                          : BROKER_NAME_HAS_ENDED;
}

// A staging topic is dropped only if two listings in a row lack it, since a new topic may be
// missing from the first.
static void on_staging_topics_listed(struct broker_staging_list *list, rt_err err) {
    struct rocketmq_halves *self = rt_container_of(list, struct rocketmq_halves, list);
    struct rocketmq_staging *staging, *next;
    self->is_listing = false;
    HASH_ITER (hh, self->staging_topics, staging, next) {
        if (!err && staging->round + 1 < self->round)
            staging_free(self, staging);
        else
            rocketmq_checkers_update(self, staging);
    }
    if (!err && !self->is_closed) broker_owner_sweep_continue(&self->owners, self->server->service);
    for (struct rt_list *node; (node = rt_list_pop_front(&self->served_waits));) {
        struct rocketmq_round_wait *wait = rt_container_of(node, struct rocketmq_round_wait, link);
        wait->done(wait);
    }
    if (self->is_wanted)
        listing_schedule(self);
    else if (self->group_count && !self->is_closed)
        rt_timer_after(&self->timer, ROUND_MS * RT_NS_PER_MS);
}

static void listing_begin(struct rt_timer *timer) {
    struct rocketmq_halves *self = rt_container_of(timer, struct rocketmq_halves, timer);
    self->round++;
    self->next_round_ns = rt_loop_now(timer->loop) + ROUND_MIN_MS * RT_NS_PER_MS;
    self->is_listing = true;
    self->is_wanted = false;
    rt_list_splice(&self->served_waits, &self->waits);
    broker_staging_list_start(&self->list, self->server->service);
}

static void on_producer_group_changed(struct rocketmq_server *server, bool has_producers) {
    struct rocketmq_halves *self = rocketmq_halves_of(server);
    self->group_count = has_producers ? self->group_count + 1 : self->group_count - 1;
    listing_schedule(self);
}

void rocketmq_staging_topics_open(struct rocketmq_server *server) {
    struct rocketmq_halves *self = server->states[ROCKETMQ_HALVES] = RT_NEW(struct rocketmq_halves);
    self->server = server;
    self->list = (struct broker_staging_list){.found = on_staging_topic_found,
                                              .done = on_staging_topics_listed};
    self->owners = (struct broker_owner_sweep){.kind = BROKER_OWNED_STAGING,
                                               .grace_ms = BROKER_OWNER_GRACE_MS,
                                               .state_of = staging_state_of,
                                               .context = self};
    rt_list_init(&self->waits);
    rt_list_init(&self->served_waits);
    rt_timer_init(&self->timer, server->loop, listing_begin, "rocketmq.companions");
    rocketmq_clients_of(server)->producers_changed = on_producer_group_changed;
}

void rocketmq_staging_topics_close(struct rocketmq_server *server) {
    struct rocketmq_halves *self = rocketmq_halves_of(server);
    struct rocketmq_staging *staging, *next;
    self->is_closed = true;
    rt_timer_cancel(&self->timer);
    HASH_ITER (hh, self->staging_topics, staging, next) staging_free(self, staging);
}
