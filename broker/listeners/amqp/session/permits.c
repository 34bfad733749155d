#include "broker/listeners/amqp/session/permits.h"

enum { PERMITS_MAX = 65536 };

// The permission for the subscription of a queue with x-pulsar-topic.
struct amqp_permit {
    UT_hash_handle hh;
    struct amqp_conn *conn;
    struct broker_name topic;
    struct broker_access access;
    struct broker_grant grant;
    struct rt_buf key;  // the subscription as a short string, the topic

    // While it is checked.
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

// Closes the channels that consume this queue or hold its messages; with no name, any queue.
static void readers_refuse(struct amqp_conn *conn, struct rt_bytes queue) {
    for (struct amqp_channel *channel = conn->channels; channel; channel = channel->hh.next) {
        rt_list_each (node, &channel->subscribers) {
            const struct amqp_subscriber *at = rt_container_of(node, struct amqp_subscriber, link);
            if (!at->queue || (at->is_getter && !at->unsettled)) continue;
            if (!queue.size || rt_bytes_equal(queue, at->queue->address.name))
                access_refuse(channel, false, "queue", at->queue->address.name);
        }
    }
}

// RIGHTS IN THE VHOST

static void on_rights_left(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_conn *conn = rt_container_of(check, struct amqp_conn, opening);
    (void)err;  // The revocation stands if the records cannot be read.
    amqp_permits_add_rights(conn, rights);
    if (conn->rights) return;
    amqp_conn_fail(conn, 0, PROTO_AMQP_NOT_ALLOWED, "access to vhost '%.*s' was revoked",
                   AMQP_TEXT(conn->vhost_name));
}

// The role may have got the other right in exchange.
static void right_lose(struct amqp_conn *conn, enum amqp_right right) {
    conn->rights &= ~(unsigned)right;
    if (conn->rights || conn->state > AMQP_CONN_OPEN) return;
    amqp_rights_abandon(&conn->opening);
    amqp_rights_check(&conn->opening, &conn->principal, rt_buf_bytes(&conn->space), on_rights_left);
}

static void on_write_revoked(struct broker_grant *grant) {
    right_lose(rt_container_of(grant, struct amqp_conn, write_grant), AMQP_RIGHT_WRITE);
}

static void on_read_revoked(struct broker_grant *grant) {
    struct amqp_conn *conn = rt_container_of(grant, struct amqp_conn, read_grant);
    readers_refuse(conn, RT_BYTES(NULL, 0));
    right_lose(conn, AMQP_RIGHT_READ);
}

void amqp_permits_add_rights(struct amqp_conn *conn, unsigned rights) {
    const struct broker_access write = {.action = BROKER_PRODUCE,
                                        .space = rt_buf_bytes(&conn->space)};
    const struct broker_access read = {.action = BROKER_CONSUME, .space = write.space};
    conn->rights |= rights & (AMQP_RIGHT_WRITE | AMQP_RIGHT_READ);
    conn->write_grant.revoked = on_write_revoked;
    conn->read_grant.revoked = on_read_revoked;
    if (rights & AMQP_RIGHT_WRITE) broker_grant_watch(&conn->write_grant, &conn->principal, &write);
    if (rights & AMQP_RIGHT_READ) broker_grant_watch(&conn->read_grant, &conn->principal, &read);
}

static void on_rights(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_channel *channel = rt_container_of(check, struct amqp_channel, rights_check);
    if (err) amqp_channel_fail(channel, PROTO_AMQP_INTERNAL_ERROR, "%s", broker_no_metadata);
    amqp_permits_add_rights(channel->conn, rights);
    amqp_channel_resume(channel);
}

bool amqp_permits_allow(struct amqp_channel *channel, unsigned rights, const char *kind,
                        struct rt_bytes name, amqp_step_fn *again) {
    struct amqp_conn *conn = channel->conn;
    unsigned missing = rights & ~conn->rights;
    if (!missing) return true;
    if (channel->has_checked_rights) {
        access_refuse(channel, missing & AMQP_RIGHT_WRITE, kind, name);
        return false;
    }
    channel->has_checked_rights = true;
    amqp_channel_await(channel, again);
    amqp_rights_check(&channel->rights_check, &conn->principal, rt_buf_bytes(&conn->space),
                      on_rights);
    return false;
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

    readers_refuse(permit->conn, permit->access.subscription);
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
        access_refuse(channel, false, "topic", permit->topic.full);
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
    permit->access.action = BROKER_CONSUME;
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

bool amqp_permits_allow_topic(struct amqp_channel *channel, struct rt_bytes topic,
                              struct rt_bytes queue, amqp_step_fn *again) {
    struct amqp_conn *conn = channel->conn;
    struct rt_buf *key = &conn->sessions->scratch;
    if (!topic.size || broker_principal_is_superuser(&conn->principal)) return true;
    rt_buf_clear(key);
    struct rt_writer w = rt_writer_into(key);
    proto_amqp_write_short(&w, queue);
    rt_write_bytes(&w, topic);
    if (permit_find(conn, rt_buf_bytes(key))) return true;
    permit_check(channel, rt_buf_bytes(key), again);
    return false;
}

const struct amqp_queue_definition *amqp_permits_readable_queue(
    struct amqp_channel *channel, const struct proto_amqp_method *method, amqp_step_fn *again) {
    struct amqp_name room;
    struct rt_bytes name = amqp_channel_queue_name(channel, method, &room);
    if (!name.size || !amqp_permits_allow(channel, AMQP_RIGHT_READ, "queue", name, again))
        return NULL;
    const struct amqp_queue_definition *queue = amqp_channel_find_queue(channel, name, again);
    if (!queue || !amqp_permits_allow_topic(channel, queue->terms.pulsar_topic, name, again))
        return NULL;
    return queue;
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
}
