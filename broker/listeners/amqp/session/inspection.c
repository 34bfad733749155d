#include "broker/listeners/amqp/session/inspection.h"

#include <stdio.h>

#include "broker/listeners/amqp/session/conn.h"
#include "runtime/address.h"

struct connection_name {
    char text[2 * RT_ADDRESS_SIZE];
};

static const char *state_name(const struct amqp_conn *conn) {
    if (conn->state != AMQP_CONN_OPEN) return "closing";
    if (conn->is_blocked) return "blocked";
    return conn->net.is_paused ? "flow" : "running";
}

static bool conn_is_shown(const struct amqp_conn *conn) {
    return !conn->net.is_closed &&
           (conn->state == AMQP_CONN_OPEN || conn->state == AMQP_CONN_FINISHING);
}

static struct amqp_connection_facts connection_facts(const struct amqp_conn *conn,
                                                     struct connection_name *name) {
    const char *peer = rt_conn_peer(&conn->net.stream);
    snprintf(name->text, sizeof(name->text), "%s -> %s:%u", peer, conn->server->service->host,
             conn->port);
    return (struct amqp_connection_facts){.name = name->text,
                                          .peer = peer,
                                          .vhost = rt_bytes_of(amqp_vhost_name(conn->hold.vhost)),
                                          .space = rt_buf_bytes(&conn->space),
                                          .user = amqp_conn_user(conn),
                                          .mechanism = conn->mechanism,
                                          .state = state_name(conn),
                                          .client_properties =
                                              rt_buf_bytes(&conn->client_properties),
                                          .has_tls = broker_net_conn_endpoint(&conn->net)->has_tls,
                                          .port = conn->port,
                                          .heartbeat_s = conn->heartbeat_s,
                                          .channel_max = conn->channel_max,
                                          .frame_max = conn->frame_max,
                                          .channels = (uint32_t)conn->open_channels,
                                          .connected_ms = conn->connected_ms,
                                          .in_bytes = conn->net.stream.stats.in_bytes,
                                          .out_bytes = conn->net.stream.stats.out_bytes};
}

static void channel_visit(const struct amqp_channel *channel,
                          const struct amqp_connection_facts *connection,
                          const struct amqp_session_visitor *visitor, void *owner) {
    const struct amqp_channel_use *use = &channel->use;
    const struct amqp_channel_facts facts = {
        .connection = connection,
        .number = channel->number,
        .prefetch = use->prefetch,
        .global_prefetch = use->global_prefetch,
        .confirms = use->confirms,
        .is_transactional = use->is_transactional,
        .consumers = HASH_COUNT(channel->consumers),
        .unacknowledged = channel->tags.count,
        .unconfirmed = use->confirms ? channel->publish_count : 0,
        .uncommitted = channel->uncommitted_count,
        .uncommitted_acks = channel->uncommitted_acks.size / sizeof(struct amqp_settlement),
        .published = use->published,
        .delivered = use->delivery_tag};
    if (visitor->channel) visitor->channel(owner, &facts);
    if (!visitor->consumer) return;
    for (const struct amqp_subscriber *at = channel->consumers; at; at = at->hh.next) {
        if (!at->queue) continue;
        uint64_t silent_ns = at->unsettled ? amqp_conn_now(channel->conn) - at->busy_ns : 0;
        const struct amqp_subscriber_facts consumer = {.channel = &facts,
                                                       .tag = at->tag,
                                                       .queue = at->queue->address.name,
                                                       .arguments = at->arguments,
                                                       .prefetch = at->prefetch,
                                                       .needs_acks = !at->no_ack,
                                                       .is_exclusive = at->is_exclusive,
                                                       .timeout_ms = at->timeout_ms,
                                                       .unacknowledged = at->unsettled,
                                                       .silent_s = silent_ns / RT_NS_PER_S};
        visitor->consumer(owner, &consumer);
    }
}

static void conn_visit(const struct amqp_conn *conn, const struct amqp_session_visitor *visitor,
                       void *owner) {
    struct connection_name name;
    const struct amqp_connection_facts facts = connection_facts(conn, &name);
    if (visitor->connection && !visitor->connection(owner, &facts)) return;
    for (const struct amqp_channel *at = conn->channels; at; at = at->hh.next) {
        if (amqp_channel_is_open(at)) channel_visit(at, &facts, visitor, owner);
    }
}

uint64_t amqp_sessions_visit(struct amqp_server *server, uint64_t number,
                             const struct amqp_session_visitor *visitor, void *owner) {
    struct amqp_conn *conn;
    HASH_FIND(hh, server->sessions->conns, &number, sizeof(number), conn);
    if (conn && conn_is_shown(conn)) conn_visit(conn, visitor, owner);
    if (!conn) conn = server->sessions->conns;
    while (conn && conn->number <= number) conn = conn->hh.next;
    return conn ? conn->number : 0;
}

size_t amqp_sessions_force_close(struct amqp_server *server,
                                 bool (*chooses)(void *owner,
                                                 const struct amqp_connection_facts *facts),
                                 void *owner, struct rt_bytes reason) {
    size_t count = 0;
    for (struct amqp_conn *conn = server->sessions->conns; conn; conn = conn->hh.next) {
        struct connection_name name;
        if (!conn_is_shown(conn)) continue;
        const struct amqp_connection_facts facts = connection_facts(conn, &name);
        if (!chooses(owner, &facts)) continue;
        amqp_conn_fail(conn, 0, PROTO_AMQP_CONNECTION_FORCED, "%.*s", AMQP_TEXT(reason));
        count++;
    }
    return count;
}
