#include "broker/listeners/amqp/session/permits.h"

#include "broker/listeners/amqp/session/guard.h"

enum { PERMITS_MAX = 65536, KNOWN_EXCHANGES = 4, KNOWN_QUEUES = 32 };

// Caches what a connection may publish, for one generation of the rules.
struct amqp_clearance {
    uint64_t generation;  // 0: nothing is known
    bool may_impersonate, checks_all_queues, checks_tied_queues;
    size_t exchange_count, current;  // `current` is the exchange of the publish under way
    struct known_exchange {
        struct amqp_name name;
        bool limits_keys, knows_key;
        struct amqp_name key;  // the last one that was permitted
    } exchanges[KNOWN_EXCHANGES];
    uint64_t queue_ids[KNOWN_QUEUES];
};

// The permission for the topic of a queue with x-pulsar-topic, or for the queue's subscription.
struct amqp_permit {
    UT_hash_handle hh;
    struct amqp_conn *conn;
    struct broker_name topic;
    struct broker_access access;
    struct broker_grant grant;
    struct rt_buf key;  // the action, the subscription as a short string, the topic

    // These are used while the permission is being checked.
    struct broker_permission check;
    struct amqp_channel *channel;
    uint32_t method_id;
};

static void access_refuse(struct amqp_channel *channel, bool is_write, const char *kind,
                          struct rt_bytes name) {
    const struct rt_bytes user = amqp_conn_user(channel->conn);
    amqp_channel_fail(channel, PROTO_AMQP_ACCESS_REFUSED,
                      "%s access to %s " AMQP_NAMED " refused for user '%.*s'",
                      is_write ? "write" : "read", kind, AMQP_NAME_IN(channel, name),
                      AMQP_TEXT(user));
}

// Closes the channel if the subscriber consumes or holds messages.
static void reader_refuse(const struct amqp_subscriber *subscriber) {
    if (!subscriber->is_getter || subscriber->unsettled)
        access_refuse(subscriber->channel, false, "queue", subscriber->queue->address.name);
}

// Closes the channels that read from `queue`, or from any queue if the name is empty.
static void readers_refuse(struct amqp_conn *conn, struct rt_bytes queue) {
    for (struct amqp_channel *channel = conn->channels; channel; channel = channel->hh.next) {
        rt_list_each (node, &channel->subscribers) {
            const struct amqp_subscriber *at = rt_container_of(node, struct amqp_subscriber, link);
            if (at->queue && (!queue.size || rt_bytes_equal(queue, at->queue->address.name)))
                reader_refuse(at);
        }
    }
}

static void publish_permit_cache_clear(struct amqp_conn *conn) {
    if (conn->clearance) conn->clearance->generation = 0;
}

// RIGHTS IN THE VHOST

static void on_rights_rechecked(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_conn *conn = rt_container_of(check, struct amqp_conn, opening);
    // The revocation stands if the records cannot be read.
    if (!err) amqp_permits_set_rights(conn, rights);
    if (conn->rights & AMQP_RIGHTS_ALL) return;
    amqp_conn_fail(conn, 0, PROTO_AMQP_NOT_ALLOWED, "access to vhost '%.*s' was revoked",
                   AMQP_TEXT(conn->vhost_name));
}

// Removes a right. If none is left, rechecks before closing, since the role may have been granted
// another right instead.
static void right_lose(struct amqp_conn *conn, enum amqp_right right) {
    conn->rights &= ~(unsigned)right;
    publish_permit_cache_clear(conn);
    if (conn->rights & AMQP_RIGHTS_ALL || conn->state > AMQP_CONN_OPEN) return;
    amqp_rights_abandon(&conn->opening);
    amqp_rights_check(&conn->opening, &conn->principal, rt_buf_bytes(&conn->space),
                      on_rights_rechecked);
}

static void on_write_revoked(struct broker_grant *grant) {
    right_lose(rt_container_of(grant, struct amqp_conn, write_grant), AMQP_RIGHT_WRITE);
}

static void on_read_revoked(struct broker_grant *grant) {
    struct amqp_conn *conn = rt_container_of(grant, struct amqp_conn, read_grant);
    readers_refuse(conn, RT_BYTES(NULL, 0));
    right_lose(conn, AMQP_RIGHT_READ);
}

static void on_manage_revoked(struct broker_grant *grant) {
    right_lose(rt_container_of(grant, struct amqp_conn, manage_grant), AMQP_RIGHT_MANAGE);
}

static void right_watch(struct amqp_conn *conn, enum amqp_right right, struct broker_grant *grant,
                        void (*revoked)(struct broker_grant *grant)) {
    const struct broker_access access = amqp_right_access(right, rt_buf_bytes(&conn->space));
    grant->revoked = revoked;
    if (conn->rights & right) broker_grant_watch(grant, &conn->principal, &access);
}

// Grants for rights that have ended stay watched, and report their revocation.
void amqp_permits_set_rights(struct amqp_conn *conn, unsigned rights) {
    conn->rights = rights;
    conn->needs_no_grants = broker_principal_needs_no_grants(&conn->principal);
    publish_permit_cache_clear(conn);
    right_watch(conn, AMQP_RIGHT_WRITE, &conn->write_grant, on_write_revoked);
    right_watch(conn, AMQP_RIGHT_READ, &conn->read_grant, on_read_revoked);
    right_watch(conn, AMQP_RIGHT_MANAGE, &conn->manage_grant, on_manage_revoked);
}

static void on_rights_checked(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_channel *channel = rt_container_of(check, struct amqp_channel, rights_check);
    if (err)
        amqp_channel_fail(channel, PROTO_AMQP_INTERNAL_ERROR, "%s", broker_no_metadata);
    else
        amqp_permits_set_rights(channel->conn, rights);
    amqp_channel_resume(channel);
}

// TOPICS

static struct amqp_permit *permit_find(const struct amqp_conn *conn, struct rt_bytes key) {
    struct amqp_permit *permit;
    unsigned hash = amqp_conn_hash(conn, key);
    HASH_FIND_BYHASHVALUE(hh, conn->permits, key.data, key.size, hash, permit);
    return permit;
}

static void permit_free(struct amqp_permit *permit) {
    broker_grant_end(&permit->grant);
    rt_buf_fini(&permit->key);
    rt_free(permit);
}

static void on_permit_revoked(struct broker_grant *grant) {
    struct amqp_permit *permit = rt_container_of(grant, struct amqp_permit, grant);
    if (permit->access.action == BROKER_CONSUME)
        readers_refuse(permit->conn, permit->access.subscription);
    publish_permit_cache_clear(permit->conn);
    HASH_DEL(permit->conn->permits, permit);
    permit_free(permit);
}

static void on_permit_checked(struct broker_permission *check, rt_err err) {
    struct amqp_permit *permit = rt_container_of(check, struct amqp_permit, check);
    struct amqp_channel *channel = permit->channel;
    struct amqp_conn *conn = permit->conn;
    const struct rt_bytes key = rt_buf_bytes(&permit->key);
    channel->method_id = permit->method_id;
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        access_refuse(channel, permit->access.action == BROKER_PRODUCE, "topic",
                      permit->topic.full);
    else if (err)
        amqp_channel_fail(channel, PROTO_AMQP_INTERNAL_ERROR, "%s", broker_no_metadata);
    else if (HASH_COUNT(conn->permits) >= PERMITS_MAX)
        amqp_channel_fail(channel, PROTO_AMQP_RESOURCE_ERROR,
                          "a connection may use %d queues with x-pulsar-topic", PERMITS_MAX);
    channel->method_id = 0;
    amqp_channel_resume(channel);
    if (err || permit_find(conn, key)) return permit_free(permit);
    unsigned hash = amqp_conn_hash(conn, key);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, conn->permits, key.data, key.size, hash, permit);
    broker_grant_watch(&permit->grant, &conn->principal, &permit->access);
}

static void permit_check(struct amqp_channel *channel, struct rt_bytes key, amqp_step_fn *again) {
    struct amqp_permit *permit = RT_NEW(struct amqp_permit);
    *permit = (struct amqp_permit){.conn = channel->conn,
                                   .access.topic = &permit->topic,
                                   .grant.revoked = on_permit_revoked,
                                   .channel = channel,
                                   .method_id = channel->method_id};
    rt_buf_append(&permit->key, key);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&permit->key));
    permit->access.action = rt_read_u8(&r);
    permit->access.subscription = proto_amqp_read_short(&r);
    if (broker_name_parse(rt_read_rest(&r), &permit->topic)) {
        amqp_channel_fail(channel, PROTO_AMQP_PRECONDITION_FAILED,
                          "invalid arg 'x-pulsar-topic': not the name of a topic");
        return permit_free(permit);
    }
    amqp_channel_await(channel, again);
    broker_permission_check(&permit->check, &channel->conn->principal, &permit->access,
                            on_permit_checked);
}

// ASKING THE GUARD

struct asking {
    struct amqp_guard guard;
    struct amqp_channel *channel;
    amqp_step_fn *again;
};

static bool has_permit(struct amqp_guard *guard, enum broker_action action, struct rt_bytes topic,
                       struct rt_bytes queue) {
    const struct asking *asking = rt_container_of(guard, struct asking, guard);
    struct amqp_conn *conn = asking->channel->conn;
    struct rt_buf *key = &conn->sessions->scratch;
    rt_buf_clear(key);
    struct rt_writer w = rt_writer_into(key);
    rt_write_u8(&w, (uint8_t)action);
    proto_amqp_write_short(&w, action == BROKER_CONSUME ? queue : RT_BYTES_LITERAL(""));
    rt_write_bytes(&w, topic);
    if (permit_find(conn, rt_buf_bytes(key))) return true;
    permit_check(asking->channel, rt_buf_bytes(key), asking->again);
    return false;
}

static struct asking access_check_of(struct amqp_channel *channel, amqp_step_fn *again) {
    const struct amqp_conn *conn = channel->conn;
    return (struct asking){{.principal = &conn->principal,
                            .vhost = conn->hold.vhost,
                            .user = amqp_conn_user(conn),
                            .rights = conn->rights,
                            .audits = channel->has_checked_rights,
                            .has_permit = has_permit},
                           channel,
                           again};
}

// Handles a refusal by the guard: rechecks the rights once, then fails the channel. A declare also
// syncs, since it may depend on what another broker has just declared.
static bool access_check_fail(const struct asking *asking) {
    struct amqp_channel *channel = asking->channel;
    struct amqp_conn *conn = channel->conn;
    if (!asking->guard.error.code) return false;
    if (channel->has_checked_rights || asking->guard.error.code != PROTO_AMQP_ACCESS_REFUSED) {
        amqp_channel_refuse(channel, &asking->guard.error);
        return false;
    }
    channel->has_checked_rights = true;
    if (channel->method_id == PROTO_AMQP_QUEUE_DECLARE ||
        channel->method_id == PROTO_AMQP_EXCHANGE_DECLARE)
        amqp_channel_sync(channel, asking->again);
    amqp_channel_await(channel, asking->again);
    amqp_rights_check(&channel->rights_check, &conn->principal, rt_buf_bytes(&conn->space),
                      on_rights_checked);
    return false;
}

bool amqp_permits_allow_change(struct amqp_channel *channel,
                               const struct amqp_change_request *request, amqp_step_fn *again) {
    struct asking asking = access_check_of(channel, again);
    return amqp_guard_change(&asking.guard, request) || access_check_fail(&asking);
}

const struct amqp_queue_definition *amqp_permits_readable_queue(
    struct amqp_channel *channel, const struct proto_amqp_method *method, amqp_step_fn *again) {
    struct amqp_name room;
    const struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    if (!name.size) return NULL;
    if (channel->conn->needs_no_grants) return amqp_channel_find_queue(channel, name, again);
    struct asking asking = access_check_of(channel, again);
    const struct amqp_queue_definition *queue = NULL;
    if (amqp_guard_queue(&asking.guard, BROKER_OP_READ, name, AMQP_RIGHT_READ))
        queue = amqp_channel_find_queue(channel, name, again);
    if (queue && amqp_guard_storage(&asking.guard, BROKER_OP_READ, queue)) return queue;
    access_check_fail(&asking);
    return NULL;
}

bool amqp_permits_allow_deletion(struct amqp_channel *channel, struct rt_bytes name,
                                 const struct amqp_queue_definition *queue, amqp_step_fn *again) {
    struct asking asking = access_check_of(channel, again);
    return (amqp_guard_queue(&asking.guard, BROKER_OP_CONFIGURE, name,
                             queue ? AMQP_RIGHT_READ : 0) &&
            (!queue || amqp_guard_storage(&asking.guard, BROKER_OP_DELETE, queue))) ||
           access_check_fail(&asking);
}

static void on_reading_revoked(struct broker_grant *grant) {
    reader_refuse(rt_container_of(grant, struct amqp_subscriber, grant));
}

void amqp_permits_watch(struct amqp_subscriber *subscriber) {
    struct amqp_conn *conn = subscriber->channel->conn;
    const struct amqp_queue_definition *queue = subscriber->queue;
    struct broker_name topic;
    struct broker_access access = {.action = BROKER_CONSUME,
                                   .space = rt_buf_bytes(&conn->space),
                                   .query = {.resource = BROKER_ON_QUEUE,
                                             .operation = BROKER_OP_READ,
                                             .name = queue->address.name}};
    if (conn->needs_no_grants) return;
    if (queue->topic.size && !broker_name_parse(queue->topic, &topic)) access.topic = &topic;
    subscriber->grant.revoked = on_reading_revoked;
    broker_grant_watch(&subscriber->grant, &conn->principal, &access);
}

void amqp_permits_check_delivery(struct amqp_channel *channel, const struct amqp_message *message) {
    if (!message->deaths.size || channel->conn->needs_no_grants || !amqp_channel_is_open(channel))
        return;
    struct asking asking = access_check_of(channel, NULL);
    asking.guard.audits = true;
    if (!amqp_guard_origins(&asking.guard, message))
        amqp_channel_refuse(channel, &asking.guard.error);
}

// PUBLISHING

static void name_set(struct amqp_name *name, struct rt_bytes text) {
    name->size = (uint8_t)text.size;
    if (text.size) memcpy(name->data, text.data, name->size);
}

static bool name_is(const struct amqp_name *name, struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES(name->data, name->size));
}

static void publish_permit_cache_init(struct amqp_channel *channel, uint64_t generation) {
    struct amqp_conn *conn = channel->conn;
    const struct asking asking = access_check_of(channel, NULL);
    if (!conn->clearance) conn->clearance = RT_NEW(struct amqp_clearance);
    *conn->clearance = (struct amqp_clearance){
        .generation = generation,
        .may_impersonate = amqp_principal_has_tag(&conn->principal, "impersonator"),
        .checks_all_queues = amqp_guard_limits_topics(&asking.guard, BROKER_OP_WRITE),
        .checks_tied_queues =
            amqp_principal_is_ruled(&conn->principal, rt_buf_bytes(&conn->space))};
}

bool amqp_permits_allow_publish(struct amqp_channel *channel, struct rt_bytes exchange,
                                amqp_step_fn *again) {
    struct amqp_conn *conn = channel->conn;
    if (conn->needs_no_grants) return true;
    const uint64_t generation = broker_rules_generation(conn->server->service);
    if (!conn->clearance || conn->clearance->generation != generation)
        publish_permit_cache_init(channel, generation);
    struct amqp_clearance *self = conn->clearance;
    for (size_t i = 0; i < self->exchange_count && i < KNOWN_EXCHANGES; i++) {
        self->current = i;
        if (name_is(&self->exchanges[i].name, exchange)) return true;
    }
    struct asking asking = access_check_of(channel, again);
    if (!amqp_guard_publish(&asking.guard, exchange)) return access_check_fail(&asking);
    self->current = self->exchange_count++ % KNOWN_EXCHANGES;
    struct known_exchange *known = &self->exchanges[self->current];
    name_set(&known->name, exchange);
    known->knows_key = false;
    known->limits_keys = amqp_guard_limits_keys(&asking.guard, exchange);
    return true;
}

bool amqp_permits_allow_any_user_id(const struct amqp_conn *conn) {
    return conn->needs_no_grants ? amqp_principal_has_tag(&conn->principal, "impersonator")
                                 : conn->clearance->may_impersonate;
}

bool amqp_permits_allow_route(struct amqp_channel *channel, const struct amqp_message *message,
                              const struct amqp_route *route, amqp_step_fn *again) {
    struct amqp_clearance *self = channel->conn->clearance;
    if (channel->conn->needs_no_grants) return true;
    struct known_exchange *exchange = &self->exchanges[self->current];
    if (exchange->limits_keys && (!exchange->knows_key || message->cc.size || message->bcc.size ||
                                  !name_is(&exchange->key, message->routing_key))) {
        struct asking asking = access_check_of(channel, again);
        if (!amqp_guard_keys(&asking.guard, message)) return access_check_fail(&asking);
        exchange->knows_key =
            route->exchange && rt_bytes_equal(route->exchange->type, RT_BYTES_LITERAL("topic"));
        name_set(&exchange->key, message->routing_key);
    }
    for (size_t i = 0; i < route->count && (self->checks_all_queues || self->checks_tied_queues);
         i++) {
        const struct amqp_queue_definition *queue = route->targets[i].queue;
        uint64_t *known = &self->queue_ids[queue->address.id % KNOWN_QUEUES];
        if (*known == queue->address.id ||
            (!self->checks_all_queues && !queue->terms.pulsar_topic.size))
            continue;
        struct asking asking = access_check_of(channel, again);
        if (!amqp_guard_storage(&asking.guard, BROKER_OP_WRITE, queue))
            return access_check_fail(&asking);
        *known = queue->address.id;
    }
    return true;
}

void amqp_permits_end(struct amqp_conn *conn) {
    struct amqp_permit *next = conn->permits;
    HASH_CLEAR(hh, conn->permits);
    for (struct amqp_permit *permit; (permit = next);) {
        next = permit->hh.next;
        permit_free(permit);
    }
    broker_grant_end(&conn->write_grant);
    broker_grant_end(&conn->read_grant);
    broker_grant_end(&conn->manage_grant);
    rt_free(conn->clearance);
}
