// The commands of Pulsar 5's client API: docs/protocols/pulsar-wire-behaviour.md, "Layouts of
// topics". Its client asks for the layout of a topic and keeps that session open. An ordinary topic
// has one segment for each partition, and the client uses ordinary producers and consumers on them.
// Commands that only scalable topics can serve are refused.
#include "broker/listeners/pulsar/commands.h"
#include "broker/service/partitions_watch.h"
#include "broker/service/resolve.h"

enum { LAYOUTS_MAX = 20000 };
// The memory charged for a session, and the largest encoded size of a segment, both without the
// topic's name.
enum { SESSION_BYTES = 1024, SEGMENT_BYTES = 56 };

struct conn_layout {
    uint64_t id;
    UT_hash_handle hh;
    struct broker_conn *conn;
    struct broker_partitions_query query;
    struct broker_partitions_watch watch;
    bool is_resolving;   // the query is under way, and holds the connection
    struct rt_buf full;  // `name` borrows from it
    struct broker_name name;
};

// ANSWERS

static void failure_send(struct broker_conn *conn, uint64_t session,
                         enum proto_pulsar_server_error error, const char *why) {
    const struct proto_pulsar_command command = {.type = PROTO_PULSAR_SCALABLE_TOPIC_UPDATE,
                                                 .layout_update = {.session_id = session,
                                                                   .error = error,
                                                                   .has_error = true,
                                                                   .message = rt_bytes_of(why),
                                                                   .has_message = true}};
    broker_conn_send(conn, &command);
}

void conn_layout_refuse(struct broker_conn *conn, uint64_t session,
                        const struct broker_refusal *refusal) {
    failure_send(conn, session, broker_pulsar_error(refusal->reason), refusal->why);
}

// Clients route by the number of segments; they only validate the hash ranges. If there are more
// partitions than hash values, the last partitions share the last value.
static struct proto_pulsar_segment segment_of(uint32_t index, uint32_t count) {
    const uint32_t last = PROTO_PULSAR_SEGMENT_HASHES - 1;
    uint32_t width = count > last ? 1 : PROTO_PULSAR_SEGMENT_HASHES / count;
    uint32_t start = index * width < last ? index * width : last;
    bool is_last = index + 1 == count || start == last;
    return (struct proto_pulsar_segment){.segment_id = index,
                                         .hash_start = start,
                                         .hash_end = is_last ? last : start + width - 1,
                                         .has_legacy_topic_name = true};
}

static struct proto_pulsar_layout layout_build(const struct conn_layout *self,
                                               struct rt_arena *arena) {
    uint32_t partitions = self->watch.partitions, count = partitions ? partitions : 1;
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(self->conn->server->loop)) / RT_NS_PER_MS;
    struct proto_pulsar_segment *segments = rt_arena_zero(arena, count, sizeof(*segments));
    struct rt_buf name = {0};
    for (uint32_t i = 0; i < count; i++) {
        rt_buf_clear(&name);
        broker_partition_name(&self->name, partitions ? (int64_t)i : -1, &name);
        segments[i] = segment_of(i, count);
        segments[i].created_at_ms = now_ms;
        segments[i].legacy_topic_name = rt_bytes_of(rt_arena_text(arena, rt_buf_bytes(&name)));
    }
    rt_buf_fini(&name);
    return (struct proto_pulsar_layout){.segments = segments, .segment_count = count};
}

// Sends the layout. Sends an error and returns false if it is too large, because the client would
// close its connection at such a frame.
static bool layout_send(const struct conn_layout *self) {
    const struct rt_bytes full = self->name.full;
    const struct rt_bytes path = rt_bytes_skip(full, strlen("persistent://"));
    struct rt_arena arena = {0};
    if ((uint64_t)self->watch.partitions * (full.size + SEGMENT_BYTES) >
        broker_service_message_size_max(self->conn->server->service)) {
        failure_send(self->conn, self->id, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                     "The topic has too many partitions for a layout within maxMessageSize");
        return false;
    }
    const char *resolved =
        rt_arena_print(&arena, "topic://%.*s", (int)path.size, (const char *)path.data);
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_SCALABLE_TOPIC_UPDATE,
        .layout_update = {.session_id = self->id,
                          .dag = layout_build(self, &arena),
                          .has_dag = true,
                          .resolved_topic_name = rt_bytes_of(resolved),
                          .has_resolved_topic_name = true}};
    broker_conn_send(self->conn, &command);
    rt_arena_fini(&arena);
    return true;
}

// SESSIONS

static size_t session_memory_size(struct rt_bytes full) {
    return SESSION_BYTES + 4 * full.size;
}

static void session_free(struct conn_layout *self) {
    struct broker_conn *conn = self->conn;
    HASH_DEL(conn->layouts, self);
    broker_resolve_partitions_abandon(&self->query);
    broker_partitions_watch_end(&self->watch);
    broker_principal_release(&conn->principal, session_memory_size(self->name.full));
    if (self->is_resolving) broker_conn_drop(conn);
    rt_buf_fini(&self->full);
    rt_free(self);
}

static void session_end(struct broker_conn *conn, uint64_t id) {
    struct conn_layout *self = NULL;
    HASH_FIND(hh, conn->layouts, &id, sizeof(id), self);
    if (self) session_free(self);
}

void conn_layouts_end(struct broker_conn *conn) {
    struct conn_layout *self, *next;
    HASH_ITER (hh, conn->layouts, self, next) session_free(self);
}

static void on_partition_count_changed(struct broker_partitions_watch *watch) {
    struct conn_layout *self = rt_container_of(watch, struct conn_layout, watch);
    if (!layout_send(self)) session_free(self);
}

static void on_partitions_resolved(struct broker_partitions_query *query, rt_err err) {
    struct conn_layout *self = rt_container_of(query, struct conn_layout, query);
    self->watch.partitions = query->partitions;
    if (err) failure_send(self->conn, self->id, conn_partitions_error(err), query->why);
    if (err || !layout_send(self)) return session_free(self);
    self->is_resolving = false;
    broker_conn_drop(self->conn);
    broker_partitions_watch_start(&self->watch, self->conn->server->service, &self->name);
}

// Takes `full`, from which `name` borrows.
static void session_start(struct broker_conn *conn, const struct proto_pulsar_layout_lookup *lookup,
                          struct rt_buf full, const struct broker_name *name) {
    struct conn_layout *self = RT_NEW(struct conn_layout);
    *self = (struct conn_layout){
        .id = lookup->session_id,
        .conn = conn,
        .query = {.creates = lookup->create_if_missing, .done = on_partitions_resolved},
        .watch.changed = on_partition_count_changed,
        .is_resolving = true,
        .full = full,
        .name = *name};
    HASH_ADD(hh, conn->layouts, id, sizeof(self->id), self);
    broker_principal_charge(&conn->principal, session_memory_size(name->full));
    broker_conn_hold(conn);
    broker_resolve_partitions(conn->server->service, &self->name, &self->query);
}

// Returns NULL if the connection may have a session for this topic.
static const char *session_refusal(struct broker_conn *conn, const struct broker_name *name) {
    if (!conn->server->config->serves_layouts) return "scalableTopicsEnabled is false";
    if (!name->is_persistent) return "A non-persistent topic has no layout";
    if (name->partition >= 0) return "A partition has no layout: use the name of its topic";
    if (HASH_COUNT(conn->layouts) >= LAYOUTS_MAX || conn->server->closed)
        return "The connection has the maximum number of layout sessions";
    bool has_room = broker_principal_admits(&conn->principal, session_memory_size(name->full),
                                            rt_conn_peer(&conn->stream));
    return has_room ? NULL : broker_role_memory_used_up;
}

// A lookup with the id of an open session replaces that session.
rt_err on_layout_lookup(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_layout_lookup *lookup = &command->layout_lookup;
    struct broker_name name;
    struct rt_buf full = {0};
    const char *why = NULL;
    session_end(conn, lookup->session_id);
    rt_err err = broker_resolve_name(lookup->topic, &full, &name, &why);
    if (!err) why = session_refusal(conn, &name);
    if (why) {
        failure_send(conn, lookup->session_id,
                     err ? conn_name_error(err) : PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR, why);
        rt_buf_fini(&full);
    } else {
        session_start(conn, lookup, full, &name);
    }
    return RT_OK;
}

rt_err on_layout_close(struct broker_conn *conn, struct proto_pulsar_command *command) {
    session_end(conn, command->scalable_request.id);
    return RT_OK;
}

// COMMANDS FOR SCALABLE TOPICS. Clients expect the error in the response type of the command.

rt_err on_scalable_command(struct broker_conn *conn, struct proto_pulsar_command *command) {
    static const char why[] =
        "Scalable topics are not supported: use a queue consumer, or a "
        "checkpoint consumer without a group, on one persistent:// topic";
    uint64_t id = command->scalable_request.id;
    struct proto_pulsar_command answer = {
        .type = command->type == PROTO_PULSAR_WATCH_SCALABLE_TOPICS
                    ? PROTO_PULSAR_WATCH_SCALABLE_TOPICS_UPDATE
                    : PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE,
        .scalable_refusal = {id, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR, rt_bytes_of(why), true, true}};
    if (command->type == PROTO_PULSAR_SCALABLE_TOPIC_UNSUBSCRIBE)
        broker_conn_error(conn, id, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR, why);
    else if (command->type != PROTO_PULSAR_WATCH_SCALABLE_TOPICS_CLOSE)
        broker_conn_send(conn, &answer);
    return RT_OK;
}
