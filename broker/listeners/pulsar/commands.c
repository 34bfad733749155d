// Decodes each frame of a client and calls the handler of its command. Also creates and ends
// connections, since ending one involves every handler's file.
#include "broker/listeners/pulsar/commands.h"

#include <assert.h>
#include <stdio.h>

#include "broker/listeners/pulsar/forwarded_client.h"
#include "broker/listeners/pulsar/role_share.h"
#include "broker/service/connection_limits.h"
#include "proto/protobuf/decode_limit.h"
#include "runtime/login/login_budget.h"

// The first protocol version whose clients understand broker entry metadata.
enum { ENTRY_METADATA_VERSION = 18 };
// The memory limit for the lists of a decoded command: enough for 131,072 message ids.
enum { DECODED_BYTES_MAX = 24 << 20 };

// CREATION AND END

static void on_client_alive(struct broker_conn *conn) {
    conn_producers_confirm_alive(conn);
    conn_consumers_confirm_alive(conn);
}

// Warns only if the broker has caused the end of the connection. Clients end connections in many
// ways.
static void end_log(struct broker_conn *conn, rt_err why) {
    const char *peer = rt_conn_peer(&conn->stream);
    const char *reason = conn->is_silent ? "the client has not answered a PING and reads nothing"
                                         : broker_connection_end_reason(why);
    if (reason && conn->state == CONN_READY && rt_log_allows(&conn->server->log_limit, "broker"))
        rt_log_warn("broker", "connection closed peer=%s reason=\"%s\"", peer, reason);
    else
        rt_log_debug("broker", "connection closed peer=%s err=%s", peer, rt_err_name(why));
}

static void on_closed(struct rt_conn *stream, rt_err why) {
    struct broker_conn *conn = rt_container_of(stream, struct broker_conn, stream);
    end_log(conn, why);
    conn->state = CONN_OVER;
    broker_connection_end(&conn->admission);
    rt_list_remove(&conn->link);
    broker_conn_keep_alive_end(conn);
    broker_principal_stop(&conn->principal);
    broker_tenant_uses_end(&conn->tenants);
    rt_timer_cancel(&conn->throttle);
    while (!rt_list_is_empty(&conn->requests)) {
        struct conn_request *request =
            rt_container_of(conn->requests.next, struct conn_request, link);
        request->end(request);
    }
    conn_producers_end(conn);
    conn_consumers_end(conn);
    conn_fetches_end(conn);
    conn_watches_end(conn);
    conn_layouts_end(conn);
    broker_conn_drop(conn);
}

// CONNECT

static void on_logged_in(struct broker_conn *conn) {
    struct broker_server *server = conn->server;
    conn->state = CONN_READY;
    broker_conn_logged_in(conn, true);
    rt_log_info("broker", "client connected peer=%s version=%s protocol=%d",
                rt_conn_peer(&conn->stream), conn->client, conn->version);
    if (server->is_shard) conn_forwarded_client_send(conn);
    struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_CONNECTED,
        .connected = {
            .server_version = rt_bytes_of(server->service->version),
            .protocol_version = conn->version,
            .has_protocol_version = true,
            .max_message_size = (int32_t)broker_service_message_size_max(server->service),
            .has_max_message_size = true,
            .feature_flags = {.supports_topic_watchers = true,
                              .has_supports_topic_watchers = true,
                              .supports_get_partitioned_metadata_without_auto_creation = true,
                              .has_supports_get_partitioned_metadata_without_auto_creation = true,
                              .supports_repl_dedup_by_lid_and_eid = true,
                              .has_supports_repl_dedup_by_lid_and_eid = true,
                              .supports_scalable_topics = server->config->serves_layouts,
                              .has_supports_scalable_topics = server->config->serves_layouts},
            .has_feature_flags = true}};
    broker_conn_send(conn, &answer);
}

static rt_err on_connect(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_connect *connect = &command->connect;
    struct broker_server *server = conn->server;
    int32_t version = connect->protocol_version;
    conn->version = version < PROTO_PULSAR_VERSION ? version : PROTO_PULSAR_VERSION;
    conn->takes_entry_metadata = server->exposes_entry_metadata &&
                                 conn->version >= ENTRY_METADATA_VERSION &&
                                 connect->feature_flags.supports_broker_entry_metadata;
    conn->expects_sources = connect->feature_flags.supports_repl_dedup_by_lid_and_eid;
    snprintf(conn->client, sizeof(conn->client), "%.*s", (int)connect->client_version.size,
             (const char *)connect->client_version.data);
    conn_access_authenticate(conn, connect);
    return RT_OK;
}

static rt_err on_ping(struct broker_conn *conn, struct proto_pulsar_command *command) {
    (void)command;
    broker_conn_send(conn, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG});
    return RT_OK;
}

// THE TABLE

// To add a command, write a handler and a row.
static const struct {
    enum conn_right right;  // before `run`, so that a row without it does not compile
    conn_handler *run;
    // Sends the error for a missing permission, in the response type of the command, because
    // clients ignore any other. If NULL, ERROR is sent.
    void (*refuse)(struct broker_conn *conn, uint64_t request,
                   const struct broker_refusal *refusal);
} handlers[PROTO_PULSAR_TYPES] = {
    [PROTO_PULSAR_CONNECT] = {CONN_RIGHT_ANYBODY, on_connect, NULL},
    [PROTO_PULSAR_PING] = {CONN_RIGHT_AUTHENTICATED, on_ping, NULL},
    [PROTO_PULSAR_PONG] = {CONN_RIGHT_AUTHENTICATED, on_pong, NULL},
    [PROTO_PULSAR_AUTH_RESPONSE] = {CONN_RIGHT_AUTHENTICATED, on_auth_response, NULL},
    [PROTO_PULSAR_LOOKUP] = {CONN_RIGHT_LOOKUP, on_lookup, conn_lookup_refuse},
    [PROTO_PULSAR_PARTITIONED_METADATA] = {CONN_RIGHT_LOOKUP, on_partitions,
                                           conn_partitions_refuse},
    [PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE] = {CONN_RIGHT_LOOKUP, on_topics, NULL},
    [PROTO_PULSAR_WATCH_TOPIC_LIST] = {CONN_RIGHT_LOOKUP, on_watch_topics, NULL},
    [PROTO_PULSAR_WATCH_TOPIC_LIST_CLOSE] = {CONN_RIGHT_OWN_OBJECT, on_watch_close, NULL},
    [PROTO_PULSAR_GET_SCHEMA] = {CONN_RIGHT_LOOKUP, on_get_schema, conn_schema_refuse},
    // Only producers send it, and it may store a schema.
    [PROTO_PULSAR_GET_OR_CREATE_SCHEMA] = {CONN_RIGHT_PRODUCE, on_get_or_create_schema,
                                           conn_schema_create_refuse},
    [PROTO_PULSAR_NEW_TXN] = {CONN_RIGHT_AUTHENTICATED, on_new_txn, NULL},
    [PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST] = {CONN_RIGHT_AUTHENTICATED, on_tc_connect, NULL},
    [PROTO_PULSAR_ADD_PARTITION_TO_TXN] = {CONN_RIGHT_PRODUCE, on_add_partition_to_txn,
                                           conn_txn_partition_refuse},
    [PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN] = {CONN_RIGHT_CONSUME, on_add_subscription_to_txn,
                                              conn_txn_subscription_refuse},
    [PROTO_PULSAR_END_TXN] = {CONN_RIGHT_OWN_TRANSACTION, on_end_txn, NULL},
    [PROTO_PULSAR_END_TXN_ON_PARTITION] = {CONN_RIGHT_SUPERUSER, on_end_txn_on_partition, NULL},
    [PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION] = {CONN_RIGHT_SUPERUSER, on_end_txn_on_subscription,
                                              NULL},
    [PROTO_PULSAR_PRODUCER] = {CONN_RIGHT_PRODUCE, on_producer, NULL},
    [PROTO_PULSAR_SEND] = {CONN_RIGHT_OWN_OBJECT, NULL, NULL},  // on_send needs the frame
    [PROTO_PULSAR_CLOSE_PRODUCER] = {CONN_RIGHT_OWN_OBJECT, on_close_producer, NULL},
    [PROTO_PULSAR_SUBSCRIBE] = {CONN_RIGHT_CONSUME, on_subscribe, NULL},
    [PROTO_PULSAR_FLOW] = {CONN_RIGHT_OWN_OBJECT, on_flow, NULL},
    [PROTO_PULSAR_ACK] = {CONN_RIGHT_OWN_OBJECT, on_ack, NULL},
    [PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES] = {CONN_RIGHT_OWN_OBJECT, on_redeliver, NULL},
    [PROTO_PULSAR_CLOSE_CONSUMER] = {CONN_RIGHT_OWN_OBJECT, on_close_consumer, NULL},
    [PROTO_PULSAR_UNSUBSCRIBE] = {CONN_RIGHT_OWN_OBJECT, on_unsubscribe, NULL},
    [PROTO_PULSAR_SEEK] = {CONN_RIGHT_OWN_OBJECT, on_seek, NULL},
    [PROTO_PULSAR_GET_LAST_MESSAGE_ID] = {CONN_RIGHT_OWN_OBJECT, on_get_last_message_id, NULL},
    [PROTO_PULSAR_CONSUMER_STATS] = {CONN_RIGHT_OWN_OBJECT, on_consumer_stats, NULL},
    [PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP] = {CONN_RIGHT_LOOKUP, on_layout_lookup,
                                            conn_layout_refuse},
    [PROTO_PULSAR_SCALABLE_TOPIC_CLOSE] = {CONN_RIGHT_OWN_OBJECT, on_layout_close, NULL},
    [PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE] = {CONN_RIGHT_AUTHENTICATED, on_scalable_command, NULL},
    [PROTO_PULSAR_SCALABLE_TOPIC_UNSUBSCRIBE] = {CONN_RIGHT_AUTHENTICATED, on_scalable_command,
                                                 NULL},
    [PROTO_PULSAR_WATCH_SCALABLE_TOPICS] = {CONN_RIGHT_AUTHENTICATED, on_scalable_command, NULL},
    [PROTO_PULSAR_WATCH_SCALABLE_TOPICS_CLOSE] = {CONN_RIGHT_AUTHENTICATED, on_scalable_command,
                                                  NULL},
};

void broker_server_rights_print(struct rt_buf *out) {
    static const char *const names[] = {
        [CONN_RIGHT_ANYBODY] = "anybody",       [CONN_RIGHT_AUTHENTICATED] = "authenticated",
        [CONN_RIGHT_OWN_OBJECT] = "own object", [CONN_RIGHT_OWN_TRANSACTION] = "own transaction",
        [CONN_RIGHT_LOOKUP] = "lookup",         [CONN_RIGHT_PRODUCE] = "produce",
        [CONN_RIGHT_CONSUME] = "consume",       [CONN_RIGHT_SUPERUSER] = "superuser"};
    for (int type = 0; type < PROTO_PULSAR_TYPES; type++) {
        if (handlers[type].right == CONN_RIGHT_NO_COMMAND) continue;
        rt_buf_print(out, "| `%s` | %s |\n", proto_pulsar_type_name((enum proto_pulsar_type)type),
                     names[handlers[type].right]);
    }
}

static uint64_t request_id_of(const struct proto_pulsar_command *command) {
    switch ((int)command->type) {
    case PROTO_PULSAR_LOOKUP: return command->lookup.request_id;
    case PROTO_PULSAR_PARTITIONED_METADATA: return command->partitions.request_id;
    case PROTO_PULSAR_SUBSCRIBE: return command->subscribe.request_id;
    case PROTO_PULSAR_GET_SCHEMA: return command->get_schema.request_id;
    case PROTO_PULSAR_GET_OR_CREATE_SCHEMA: return command->get_or_create_schema.request_id;
    case PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE: return command->topics.request_id;
    case PROTO_PULSAR_WATCH_TOPIC_LIST: return command->watch_topics.request_id;
    case PROTO_PULSAR_ADD_PARTITION_TO_TXN: return command->add_partition_to_txn.request_id;
    case PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN: return command->add_subscription_to_txn.request_id;
    case PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP: return command->layout_lookup.session_id;
    default: return command->producer.request_id;
    }
}

static void refuse_command(struct broker_conn *conn, rt_err err) {
    if (rt_log_allows(&conn->server->log_limit, "broker"))
        rt_log_warn("broker", "connection closed for a command peer=%s err=%s",
                    rt_conn_peer(&conn->stream), rt_err_name(err));
    rt_conn_close(&conn->stream, err);
}

// Continues with a command that has waited for its permission.
static void on_command_permission_checked(struct broker_conn *conn,
                                          struct proto_pulsar_command *command,
                                          const struct broker_refusal *refusal) {
    uint64_t request = refusal ? request_id_of(command) : 0;
    if (!refusal) {
        rt_err err = handlers[command->type].run(conn, command);
        if (err) refuse_command(conn, err);
    } else if (handlers[command->type].refuse) {
        handlers[command->type].refuse(conn, request, refusal);
    } else {
        broker_conn_refuse(conn, request, refusal);
        if (command->type == PROTO_PULSAR_SUBSCRIBE)
            conn_subscribe_refused(conn, command->subscribe.consumer_id);
    }
}

static rt_err command_dispatch(struct broker_conn *conn, const struct rt_frame *frame) {
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    if (conn->server->is_shard && (!conn->is_introduced || broker_forwarded_client_matches(bytes)))
        return conn_forwarded_client_accept(conn, bytes);
    if (conn->server->is_shard && !bytes.size)
        return RT_OK;  // the front says that the client lives
    rt_err err = proto_pulsar_frame_decode(bytes, &parts);
    rt_arena_clear(&conn->arena);
    if (!err)
        err = proto_pulsar_command_decode_within(parts.command, &conn->arena, DECODED_BYTES_MAX,
                                                 &command);
    if (err) return err;
    bool is_first = command.type == PROTO_PULSAR_CONNECT;
    if (is_first != (conn->state == CONN_NEW)) return RT_EPROTO;
    if (command.type == PROTO_PULSAR_SEND) return on_send(conn, &command.send, frame, parts.entry);
    if (!handlers[command.type].run) return RT_EUNSUPPORTED;
    if (conn_access_defer_if_needed(conn, &command, handlers[command.type].right, parts.command,
                                    on_command_permission_checked))
        return RT_OK;
    return handlers[command.type].run(conn, &command);
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct broker_conn *conn = rt_container_of(stream, struct broker_conn, stream);
    conn->awaits_data = false;
    conn->has_received = true;
    conn_command_begin(conn);
    rt_err err = command_dispatch(conn, frame);
    if (err) refuse_command(conn, err);
    broker_conn_arena_shrink(conn);
    conn_command_end(conn, frame->size);
    if (rt_conn_is_full(stream)) broker_conn_pause_update(conn);
}

static void on_drained(struct rt_conn *stream) {
    struct broker_conn *conn = rt_container_of(stream, struct broker_conn, stream);
    if (conn->is_paused) broker_conn_pause_update(conn);
    conn_consumers_resume(conn);
    conn_fetches_resume(conn);
}

static void on_conn_dismissed(struct broker_connection *admission) {
    rt_conn_finish(&rt_container_of(admission, struct broker_conn, admission)->stream);
}

// Called when the client's address is known. Counts the connection against the limits.
static void on_peer_address_known(struct rt_conn *stream) {
    struct broker_conn *conn = rt_container_of(stream, struct broker_conn, stream);
    conn->admission.dismissed = on_conn_dismissed;
    enum broker_connection_verdict verdict = broker_connection_admit(
        &conn->admission, conn->server->listener, conn->server->loop, rt_conn_peer(stream));
    assert(verdict != BROKER_CONNECTION_PENDING);  // the only server is on the first loop
    if (verdict == BROKER_CONNECTION_ADMITTED) return;
    broker_conn_error(conn, UINT64_MAX, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                      conn->admission.refusal);
    rt_conn_finish(stream);
}

static const struct rt_conn_events events = {.name = "pulsar",
                                             .on_frame = on_frame,
                                             .on_closed = on_closed,
                                             .on_drained = on_drained,
                                             .on_peer = on_peer_address_known};

void broker_conn_accept(struct broker_server *server, struct rt_incoming *incoming,
                        const char *network) {
    struct broker_conn *conn = broker_conn_new(server);
    conn->client_lives = on_client_alive;
    if (network[0]) conn->network = rt_strdup(network);
    conn_access_init(conn, on_logged_in);
    broker_conn_keep_alive(conn);
    rt_conn_accept(&conn->stream, server->loop, incoming, &events, &server->streams);
    if (!server->is_shard) rt_conn_await_login(&conn->stream);
    if (!server->is_shard && !rt_conn_awaits_peer(&conn->stream))
        on_peer_address_known(&conn->stream);
}
