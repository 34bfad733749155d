#include "broker/features/transactions/snapshots.h"

#include <string.h>

#include "runtime/log.h"
#include "runtime/tick.h"

// LOOK_S: requests fail after waiting this long for a client.
enum { IDLE_S = 30, LOOK_S = 5, SEND_MS = 10000 };

// The keep-alive interval is short, since a newly loaded topic's consumers wait for its snapshot to
// be found. The search gives up on a silent broker after at most two intervals.
enum { KEEP_ALIVE_MS = 3000 };

// SPACES

struct client *broker_snapshot_client(struct broker_snapshot_space *space) {
    if (!space->peer) space->peer = replication_peer_hold(&space->owner->user);
    return space->peer ? space->peer->client : NULL;
}

static void snapshots_maybe_free(struct broker_snapshots *self) {
    struct broker_topics *topics = self->topics;
    if (!self->is_closing || self->spaces) return;
    replication_remote_leave(&self->user);
    replication_remotes_close(self->remotes);
    rt_free(self);
    broker_topics_drop(topics);
}

void broker_snapshot_space_maybe_free(struct broker_snapshot_space *space) {
    struct broker_snapshots *self = space->owner;
    bool is_busy = space->producer || space->reader || space->is_passing || space->sending ||
                   !rt_list_is_empty(&space->next_gets);
    if (is_busy) return;
    if (space->peer) replication_peer_drop(space->peer);
    space->peer = NULL;
    if (!self->is_closing && rt_loop_now(self->loop) - space->used_ns < IDLE_S * RT_NS_PER_S)
        return;
    HASH_DEL(self->spaces, space);
    rt_arena_fini(&space->arena);
    rt_free(space->topic);
    rt_free(space);
    snapshots_maybe_free(self);
}

static struct broker_snapshot_space *namespace_get_or_add(struct broker_snapshots *self,
                                                          const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct broker_snapshot_space *space = NULL;
    size_t size = name->tenant.size + 1 + name->space.size;
    struct rt_buf full = {0};
    HASH_FIND(hh, self->spaces, name->tenant.data, size, space);
    if (!space) {
        space = rt_alloc_zero(1, sizeof(*space) + size + 1);
        memcpy(space->name, name->tenant.data, size);  // "tenant/namespace"
        space->owner = self;
        rt_list_init(&space->puts);
        rt_list_init(&space->gets);
        rt_list_init(&space->next_gets);
        rt_buf_print(&full, "persistent://%s/%s", space->name,
                     broker_snapshot_topics[BROKER_SNAPSHOT_WHOLE]);
        rt_buf_append(&full, RT_BYTES("", 1));
        space->topic = rt_strdup((const char *)full.data);
        rt_buf_fini(&full);
        HASH_ADD_KEYPTR(hh, self->spaces, space->name, size, space);
    }
    space->used_ns = rt_loop_now(topic->loop);
    return space;
}

// WRITING

static void put_complete(struct rt_task *task) {
    struct broker_snapshot_put *put = rt_container_of(task, struct broker_snapshot_put, task);
    struct broker_snapshot_space *space = put->space;
    space->sending--;
    put->done(put, put->is_stored);
    broker_snapshot_space_maybe_free(space);
}

static void put_end(struct broker_snapshot_put *put, bool is_stored) {
    rt_buf_fini(&put->key);
    rt_buf_fini(&put->value);
    put->is_stored = is_stored;
    rt_task_init(&put->task, put_complete, "broker.snapshot_stored");
    rt_defer(put->space->owner->loop, &put->task);
}

static void producer_end(struct broker_snapshot_space *space);

static void on_snapshot_sent(struct client_send *send, client_result result,
                             const struct client_id *id) {
    struct broker_snapshot_put *put = rt_container_of(send, struct broker_snapshot_put, send);
    struct broker_snapshot_space *space = put->space;
    (void)id;
    if (result)
        rt_log_warn("broker", "a snapshot of transactions was not stored topic=%s why=%s",
                    space->topic, client_result_text(result));
    put_end(put, result == CLIENT_OK);
    if (result) producer_end(space);
}

static void puts_send(struct broker_snapshot_space *space) {
    while (space->is_open && !rt_list_is_empty(&space->puts)) {
        struct broker_snapshot_put *put =
            rt_container_of(rt_list_pop_front(&space->puts), struct broker_snapshot_put, link);
        const struct client_payload payload = {.data = rt_buf_bytes(&put->value),
                                               .key = rt_buf_bytes(&put->key),
                                               .has_key = true,
                                               .is_null = !put->value.size};
        if (client_producer_send(space->producer, &payload, &put->send, on_snapshot_sent))
            put_end(put, false);
    }
}

static void puts_fail(struct broker_snapshot_space *space) {
    while (!rt_list_is_empty(&space->puts))
        put_end(rt_container_of(rt_list_pop_front(&space->puts), struct broker_snapshot_put, link),
                false);
}

static void on_producer_closed(struct rt_task *task) {
    struct broker_snapshot_space *space =
        rt_container_of(task, struct broker_snapshot_space, producer_closed);
    space->producer = NULL;
    space->is_ending = false;
    puts_fail(space);
    broker_snapshot_space_maybe_free(space);
}

static void producer_end(struct broker_snapshot_space *space) {
    if (!space->producer || space->is_ending) return;
    space->is_open = false;
    space->is_ending = true;
    rt_task_init(&space->producer_closed, on_producer_closed, "broker.snapshots");
    client_producer_close(space->producer, &space->producer_closed);
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct broker_snapshot_space *space =
        rt_container_of(owner, struct broker_snapshot_space, producer_owner);
    if (result)
        rt_log_warn("broker", "snapshots of transactions cannot be stored topic=%s why=%s",
                    space->topic, why);
    if (result) return producer_end(space);
    space->is_open = true;
    puts_send(space);
}

static void producer_open(struct broker_snapshot_space *space) {
    static const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL("__alwaysAllowNull"), RT_BYTES_LITERAL("true")},
        {RT_BYTES_LITERAL("__jsr310ConversionEnabled"), RT_BYTES_LITERAL("false")}};
    struct client *client = broker_snapshot_client(space);
    const struct proto_pulsar_schema schema = {.name = RT_BYTES_LITERAL(""),
                                               .schema_data =
                                                   rt_bytes_of(broker_txn_snapshot_schema),
                                               .type = PROTO_PULSAR_SCHEMA_AVRO,
                                               .properties = properties,
                                               .properties_count = 2};
    if (!client) return;  // on_client_changed tries again
    space->producer_owner.opened = on_producer_opened;
    space->producer =
        client_producer_open(client,
                             &(struct client_producer_options){.topic = space->topic,
                                                               .no_batching = true,
                                                               .send_timeout_ms = SEND_MS,
                                                               .schema = &schema},
                             &space->producer_owner);
}

static void put_begin(struct broker_snapshot_space *space, struct rt_bytes key,
                      struct rt_bytes record, struct broker_snapshot_put *put) {
    put->space = space;
    put->key = put->value = (struct rt_buf){0};
    rt_buf_append(&put->key, key);
    rt_buf_append(&put->value, record);
    space->sending++;
    rt_list_push_back(&space->puts, &put->link);
    if (space->is_open) return puts_send(space);
    if (!space->producer) producer_open(space);
}

void broker_snapshot_put(struct broker_snapshots *self, const struct broker_topic *topic,
                         struct rt_bytes key, struct rt_bytes record,
                         struct broker_snapshot_put *put) {
    put_begin(namespace_get_or_add(self, topic), key, record, put);
}

static void get_begin(struct broker_snapshot_space *space, struct rt_bytes topic,
                      struct broker_snapshot_get *get) {
    get->segments = (struct broker_own_segments){0};
    get->parts = (struct broker_snapshot_parts){0};
    rt_buf_append(&get->parts.name, topic);
    rt_list_push_back(&space->next_gets, &get->link);
    broker_snapshot_space_read(space);
}

void broker_snapshot_get(struct broker_snapshots *self, const struct broker_topic *topic,
                         struct broker_snapshot_get *get) {
    get_begin(namespace_get_or_add(self, topic), topic->name.full, get);
}

// DELETED TOPICS. The snapshot is deleted first and at once, since a new topic of the same name may
// soon store its own. If that topic loses a segment, it replays its log.

struct removal {
    struct broker_snapshot_put put;
    struct broker_snapshot_get get;
    struct rt_buf topic;
    bool may_have_segments;  // and has not looked for them yet
};

static void removal_continue(struct removal *self, bool has_failed) {
    struct broker_snapshot_space *space = self->put.space;
    const struct rt_bytes topic = rt_buf_bytes(&self->topic);
    bool goes_on = !has_failed && !space->owner->is_closing;
    struct rt_buf key = {0};
    struct rt_bytes record;
    if (goes_on && self->may_have_segments) {
        self->may_have_segments = false;
        get_begin(space, topic, &self->get);
    } else if (goes_on && broker_own_segments_next(&self->get.segments, topic, &key, &record)) {
        put_begin(space, rt_buf_bytes(&key), record, &self->put);
    } else {
        broker_own_segments_fini(&self->get.segments);
        rt_buf_fini(&self->topic);
        rt_free(self);
    }
    rt_buf_fini(&key);
}

static void on_removal_written(struct broker_snapshot_put *put, bool is_stored) {
    struct removal *self = rt_container_of(put, struct removal, put);
    if (is_stored) (void)broker_own_segments_on_written(&self->get.segments);
    removal_continue(self, !is_stored);
}

// Ignores errors: a failed listing leaves no segments to delete.
static void on_segments_listed(struct broker_snapshot_get *get, rt_err err,
                               struct rt_bytes record) {
    (void)err;
    (void)record;
    removal_continue(rt_container_of(get, struct removal, get), false);
}

void broker_snapshot_remove(struct broker_snapshots *self, const struct broker_topic *topic,
                            bool may_have_segments) {
    struct removal *removal = RT_NEW(struct removal);
    removal->put.done = on_removal_written;
    removal->get.done = on_segments_listed;
    removal->may_have_segments = may_have_segments;
    rt_buf_append(&removal->topic, topic->name.full);
    put_begin(namespace_get_or_add(self, topic), topic->name.full, RT_BYTES(NULL, 0),
              &removal->put);
}

// ALL NAMESPACES

static void idle_check_fire(struct rt_timer *timer) {
    struct broker_snapshots *self = rt_container_of(timer, struct broker_snapshots, timer);
    uint64_t now_ns = rt_loop_now(self->loop);
    struct broker_snapshot_space *space, *next;
    HASH_ITER (hh, self->spaces, space, next) {
        broker_snapshot_space_check_timeout(space);
        if (!space->peer) {
            puts_fail(space);
            broker_snapshot_space_resume(space);
        }
        if (now_ns - space->used_ns < IDLE_S * RT_NS_PER_S || space->sending) continue;
        if (space->producer)
            producer_end(space);
        else
            broker_snapshot_space_maybe_free(space);
    }
    rt_timer_at_tick(timer, LOOK_S * RT_NS_PER_S);
}

// The next snapshot uses the new client.
static void on_client_changed(struct replication_remote_user *user) {
    struct broker_snapshots *self = rt_container_of(user, struct broker_snapshots, user);
    struct broker_snapshot_space *space, *next;
    HASH_ITER (hh, self->spaces, space, next) {
        if (space->is_open) producer_end(space);
        if (!space->producer && !rt_list_is_empty(&space->puts)) producer_open(space);
        broker_snapshot_space_resume(space);
    }
}

struct broker_snapshots *broker_snapshots_new(struct broker_topics *topics,
                                              const struct broker_config *config, const char *url,
                                              const char *url_tls) {
    struct broker_snapshots *self = RT_NEW(struct broker_snapshots);
    self->loop = topics->loop;
    self->topics = topics;
    self->changes_max = (unsigned)config->transactions.snapshot_count;
    self->age_max_ns = config->transactions.snapshot_ms * RT_NS_PER_MS;
    broker_topics_hold(topics);
    self->remotes = replication_remotes_new(topics);
    replication_remotes_configure(self->remotes, config);
    replication_remotes_set_keep_alive(self->remotes, KEEP_ALIVE_MS);
    replication_remotes_set_own_urls(self->remotes, url, url_tls);
    self->user.changed = on_client_changed;
    replication_remote_join(self->remotes, topics->spaces.cluster, &self->user);
    rt_timer_init(&self->timer, topics->loop, idle_check_fire, "broker.snapshots");
    rt_timer_after(&self->timer, LOOK_S * RT_NS_PER_S);
    return self;
}

void broker_snapshots_stop(struct broker_common *common) {
    struct broker_snapshots *self = rt_container_of(common, struct broker_snapshots, common);
    struct broker_snapshot_space *space, *next;
    rt_timer_cancel(&self->timer);
    self->is_closing = true;
    if (!self->spaces) return snapshots_maybe_free(self);
    HASH_ITER (hh, self->spaces, space, next) {
        producer_end(space);
        if (!space->producer) puts_fail(space);
        broker_snapshot_space_check_timeout(space);
        if (space->is_waiting)
            broker_snapshot_space_resume(space);  // may free it
        else
            broker_snapshot_space_maybe_free(space);
    }
}
