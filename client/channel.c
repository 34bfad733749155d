// Connections to brokers. See docs/protocols/pulsar-wire-behaviour.md, 1 to 4.
//
// Commands are queued until the broker has sent CONNECTED. When a connection ends, all its requests
// fail and all its links look up their topics again.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "client/internal.h"
#include "client/local.h"
#include "runtime/address.h"
#include "runtime/backoff.h"

// REQUESTS

static void request_over(struct client_request *request) {
    HASH_DEL(request->channel->requests, request);
    rt_timer_cancel(&request->timer);
    request->channel = NULL;
}

void client_request_cancel(struct client_request *request) {
    if (request->channel) request_over(request);
}

static void request_end(struct client_request *request, const struct client_response *response) {
    request_over(request);
    request->done(request, response);
}

static void request_timed_out(struct rt_timer *timer) {
    struct client_request *request = rt_container_of(timer, struct client_request, timer);
    request_end(request, &(struct client_response){.result = CLIENT_TIMED_OUT,
                                                   .text = "the broker did not answer in time"});
}

void client_request_send(struct client_channel *channel, struct client_request *request,
                         const struct proto_pulsar_command *command, client_response_fn *done) {
    struct client *client = channel->client;
    assert(!request->channel && channel->state != CHANNEL_OVER);
    request->channel = channel;
    request->done = done;
    HASH_ADD(hh, channel->requests, id, sizeof(request->id), request);
    rt_timer_init(&request->timer, client->loop, request_timed_out, "client.request");
    rt_timer_after(&request->timer, client->options.operation_timeout_ms * RT_NS_PER_MS);
    client_channel_send(channel, command);
}

// SENDING

void client_channel_send(struct client_channel *channel,
                         const struct proto_pulsar_command *command) {
    struct client_local *local = channel->client->options.local;
    bool waits = channel->state == CHANNEL_CONNECTING && command->type != PROTO_PULSAR_CONNECT;
    struct rt_buf *out = waits ? &channel->early : &channel->out;
    if (channel->state == CHANNEL_OVER) return;
    if (channel->is_local) return local->execute(local, command, (struct rt_slice){0});
    if (!waits) rt_buf_clear(out);
    struct rt_writer w = rt_writer_into(out);
    proto_pulsar_command_encode(command, 0, &w);
    if (!waits) rt_conn_send(&channel->conn, rt_buf_bytes(out));
}

void client_channel_send_entry(struct client_channel *channel,
                               const struct proto_pulsar_command *command, struct rt_slice entry,
                               struct rt_slice payload) {
    struct rt_writer w = rt_writer_into(&channel->out);
    struct client_local *local = channel->client->options.local;
    assert(channel->state == CHANNEL_READY && !(channel->is_local && payload.size));
    if (channel->is_local) return local->execute(local, command, entry);
    rt_buf_clear(&channel->out);
    proto_pulsar_command_encode(command, entry.size + payload.size, &w);
    rt_conn_send(&channel->conn, rt_buf_bytes(&channel->out));
    rt_conn_send_slice(&channel->conn, entry);
    if (payload.size) rt_conn_send_slice(&channel->conn, payload);
}

// CLOSING

static struct client_response reason_of(const struct client_channel *channel, rt_err why) {
    if (channel->refusal)
        return (struct client_response){.result = channel->refusal, .text = channel->refusal_text};
    if (channel->message_size_max)  // it was ready
        return (struct client_response){.result = CLIENT_DISCONNECTED,
                                        .text = "the connection was lost"};
    return (struct client_response){.result = CLIENT_UNREACHABLE,
                                    .text = why ? rt_dial_err_text(why)
                                                : "the broker closed the connection"};
}

// Moves on to the next host of the service URL.
static void host_next(struct client *client, const struct client_channel *channel) {
    const struct client_host *host = &client->hosts[client->host_at];
    if (strcmp(host->address, channel->address) == 0)
        client->host_at = (client->host_at + 1) % client->host_count;
}

static void channel_over(struct client_channel *channel, rt_err why) {
    struct client *client = channel->client;
    struct client_response response = reason_of(channel, why);
    char text[sizeof(channel->refusal_text) + 64];
    if (channel->state == CHANNEL_OVER) return;
    if (channel->state == CHANNEL_CONNECTING) host_next(client, channel);
    snprintf(text, sizeof(text), "%s: %s", strstr(channel->address, "://") + 3, response.text);
    response.text = text;
    channel->state = CHANNEL_OVER;
    rt_list_remove(&channel->link);
    rt_timer_cancel(&channel->keep_alive);
    rt_timer_cancel(&channel->challenge_retry);
    (void)client_credentials_cancel(&channel->comparison);
    (void)client_credentials_cancel(&channel->credentials);
    if (channel->is_local) {
        client->local_channel = NULL;
        client->options.local->disconnected(client->options.local);
        rt_defer(client->loop, &channel->release);
    }
    if (!channel->message_size_max) snprintf(client->trouble, sizeof(client->trouble), "%s", text);
    client->trouble_err = why;
    if (!client->closed && rt_log_allows(&client->log_limit, "client"))
        rt_log_info("client", "disconnected broker=%s err=%s", channel->address, rt_err_name(why));
    // Otherwise each topic of a silent broker would wait for a timeout of its own.
    if (why == RT_ETIMEDOUT) client_places_forget_at(channel);
    while (channel->requests) request_end(channel->requests, &response);
    while (channel->links) channel->links->on_channel->lost(channel->links, &response);
}

void client_channel_close(struct client_channel *channel, rt_err why) {
    channel_over(channel, why);
    if (!channel->is_local) rt_conn_close(&channel->conn, why);
}

static void channel_free(struct client_channel *channel) {
    struct client *client = channel->client;
    rt_arena_fini(&channel->arena);
    rt_buf_fini(&channel->early);
    rt_buf_fini(&channel->out);
    rt_free(channel->address);
    rt_free(channel->target);
    rt_free(channel->sni);
    rt_free(channel);
    client->channel_count--;
    client_maybe_closed(client);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct client_channel *channel = rt_container_of(conn, struct client_channel, conn);
    channel_over(channel, why);
    channel_free(channel);
}

// CONNECTING

static void connect_send(struct client_channel *channel, const char *method, struct rt_bytes data) {
    const struct client *client = channel->client;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CONNECT,
        .connect = {
            .client_version = rt_bytes_of(client->version),
            .protocol_version = PROTO_PULSAR_VERSION,
            .has_protocol_version = true,
            .auth_method_name = rt_bytes_of(method),
            .has_auth_method_name = true,
            .auth_data = data,
            .has_auth_data = data.size || strcmp(method, "none") != 0,
            .proxy_to_broker_url = rt_bytes_of(channel->target ? channel->target : ""),
            .has_proxy_to_broker_url = channel->target != NULL,
            .feature_flags = {.supports_auth_refresh = true,
                              .has_supports_auth_refresh = true,
                              .supports_broker_entry_metadata = true,
                              .has_supports_broker_entry_metadata = true,
                              .supports_repl_dedup_by_lid_and_eid = client->options.is_replicator,
                              .has_supports_repl_dedup_by_lid_and_eid =
                                  client->options.is_replicator},
            .has_feature_flags = true}};
    client_channel_send(channel, &command);
}

static void on_first_credentials(struct client_credentials_request *request, rt_err err) {
    struct client_channel *channel = rt_container_of(request, struct client_channel, credentials);
    if (!err) return connect_send(channel, request->method, request->data);
    channel->refusal = err == RT_EACCESS ? client_result_of(PROTO_PULSAR_ERR_AUTHENTICATION_ERROR)
                                         : CLIENT_UNREACHABLE;
    snprintf(channel->refusal_text, sizeof(channel->refusal_text), "%.255s", request->why);
    client_channel_close(channel, err);
}

static void on_open(struct rt_conn *conn) {
    struct client_channel *channel = rt_container_of(conn, struct client_channel, conn);
    const struct client *client = channel->client;
    if (channel->state == CHANNEL_OVER) return;
    if (client->credentials)
        client_credentials_get(client->credentials, &channel->credentials, on_first_credentials);
    else if (client->token)
        connect_send(channel, client->auth_method, rt_bytes_of(client->token));
    else
        connect_send(channel, "none", RT_BYTES("", 0));
}

static void on_connected(struct client_channel *channel,
                         const struct proto_pulsar_connected *connected) {
    int32_t size_max = connected->max_message_size;
    bool is_given = connected->has_max_message_size && size_max > 0;
    channel->message_size_max = is_given ? (size_t)size_max : PROTO_PULSAR_MESSAGE_SIZE_MAX;
    channel->confirms_positions = connected->feature_flags.supports_repl_dedup_by_lid_and_eid;
    channel->state = CHANNEL_READY;
    channel->client->trouble[0] = '\0';
    channel->client->has_connected = true;
    if (channel->early.size) rt_conn_send(&channel->conn, rt_buf_bytes(&channel->early));
    rt_buf_fini(&channel->early);
}

// Both sides send PINGs. A side that receives nothing for a whole interval after its PING closes
// the connection.
static void keep_alive_fire(struct rt_timer *timer) {
    struct client_channel *channel = rt_container_of(timer, struct client_channel, keep_alive);
    if (channel->is_waiting) return client_channel_close(channel, RT_ETIMEDOUT);
    channel->is_waiting = true;
    if (channel->state == CHANNEL_READY)
        client_channel_send(channel, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PING});
    rt_timer_after(timer, channel->client->options.keep_alive_ms * RT_NS_PER_MS);
}

// RESPONSES

static void text_copy(char *to, size_t size, struct rt_bytes from) {
    snprintf(to, size, "%.*s", (int)(from.size < size ? from.size : size - 1),
             from.size ? (const char *)from.data : "");
}

// Returns the request id and the outcome of a response. False: the command is not a response.
static bool answer_of(const struct proto_pulsar_command *command, uint64_t *id, bool *has_failed,
                      enum proto_pulsar_server_error *error, struct rt_bytes *message) {
#define ANSWER(name, failed, error_field, message_field) \
    *id = command->name.request_id;                      \
    *has_failed = (failed);                              \
    *error = command->name.error_field;                  \
    *message = command->name.message_field;              \
    return true
    *has_failed = false;
    switch ((int)command->type) {
    case PROTO_PULSAR_SUCCESS: *id = command->success.request_id; return true;
    case PROTO_PULSAR_PRODUCER_SUCCESS: *id = command->producer_success.request_id; return true;
    case PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE:
        *id = command->last_id_response.request_id;
        return true;
    case PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE:
        *id = command->topics_response.request_id;
        return true;
    case PROTO_PULSAR_ERROR: ANSWER(error, true, error, message);
    case PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE:
        ANSWER(partitions_response,
               !command->partitions_response.has_response ||
                   command->partitions_response.response == PROTO_PULSAR_PARTITIONS_FAILED,
               error, message);
    case PROTO_PULSAR_LOOKUP_RESPONSE:
        ANSWER(lookup_response,
               !command->lookup_response.has_response ||
                   command->lookup_response.response == PROTO_PULSAR_LOOKUP_FAILED,
               error, message);
    case PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE:
        ANSWER(get_or_create_schema_response, command->get_or_create_schema_response.has_error_code,
               error_code, error_message);
    case PROTO_PULSAR_GET_SCHEMA_RESPONSE:
        ANSWER(get_schema_response, command->get_schema_response.has_error_code, error_code,
               error_message);
    case PROTO_PULSAR_ACK_RESPONSE:
        ANSWER(ack_response, command->ack_response.has_error, error, message);
    case PROTO_PULSAR_NEW_TXN_RESPONSE:
    case PROTO_PULSAR_ADD_PARTITION_TO_TXN_RESPONSE:
    case PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN_RESPONSE:
    case PROTO_PULSAR_END_TXN_RESPONSE:
    case PROTO_PULSAR_END_TXN_ON_PARTITION_RESPONSE:
    case PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION_RESPONSE:
        ANSWER(txn_response, command->txn_response.has_error, error, message);
    case PROTO_PULSAR_TC_CLIENT_CONNECT_RESPONSE:
        ANSWER(tc_connect_response, command->tc_connect_response.has_error, error, message);
    default: return false;
    }
#undef ANSWER
}

static void answered(struct client_channel *channel, const struct proto_pulsar_command *command,
                     uint64_t id, const struct client_response *response) {
    struct client_request *request = NULL;
    HASH_FIND(hh, channel->requests, &id, sizeof(id), request);
    if (!request) return;  // it has timed out
    bool is_queued = command->type == PROTO_PULSAR_PRODUCER_SUCCESS &&
                     command->producer_success.has_producer_ready &&
                     !command->producer_success.producer_ready;
    if (is_queued)  // waits until the exclusive producer has left
        rt_timer_cancel(&request->timer);
    else
        request_end(request, response);
}

static void on_token_compared(struct client_credentials_request *request, rt_err err) {
    struct client_channel *channel = rt_container_of(request, struct client_channel, comparison);
    if (!err && request->serial != channel->credentials.serial)
        client_channel_close(channel, RT_EACCESS);
}

// A connection keeps its role. If a permission is missing and the file has another token by now,
// the next attempt needs a new connection.
static void token_compare(struct client_channel *channel) {
    struct client_credentials *credentials = channel->client->credentials;
    if (!credentials || channel->is_local || !client_credentials_come_from_file(credentials))
        return;
    (void)client_credentials_cancel(&channel->comparison);
    client_credentials_get(credentials, &channel->comparison, on_token_compared);
}

static bool answer_take(struct client_channel *channel,
                        const struct proto_pulsar_command *command) {
    struct client_response response = {.text = "", .command = command};
    struct rt_bytes message = {0};
    enum proto_pulsar_server_error error = PROTO_PULSAR_ERR_UNKNOWN_ERROR;
    bool has_failed = false;
    uint64_t id = 0;
    if (!answer_of(command, &id, &has_failed, &error, &message)) return false;
    if (has_failed) {
        response.result = client_result_of(error);
        response.text = message.size ? rt_arena_text(&channel->arena, message)
                                     : client_result_text(response.result);
    }
    if (client_result_denies(response.result)) token_compare(channel);
    // Any broker answers these, and this one may be cut off from the metadata service.
    bool is_lookup = command->type == PROTO_PULSAR_LOOKUP_RESPONSE ||
                     command->type == PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE;
    if (is_lookup && has_failed && client_result_passes(response.result) && !channel->is_local)
        host_next(channel->client, channel);
    answered(channel, command, id, &response);
    return true;
}

// COMMANDS

// Returns the id of the producer or consumer that a command is for. False: it is for none.
static bool link_id_of(const struct proto_pulsar_command *command, uint64_t *id) {
    switch ((int)command->type) {
    case PROTO_PULSAR_SEND_RECEIPT: *id = command->send_receipt.producer_id; return true;
    case PROTO_PULSAR_SEND_ERROR: *id = command->send_error.producer_id; return true;
    case PROTO_PULSAR_MESSAGE: *id = command->message.consumer_id; return true;
    case PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE: *id = command->active_change.consumer_id; return true;
    case PROTO_PULSAR_REACHED_END_OF_TOPIC: *id = command->end_of_topic.consumer_id; return true;
    case PROTO_PULSAR_CLOSE_PRODUCER: *id = command->close_producer.producer_id; return true;
    case PROTO_PULSAR_CLOSE_CONSUMER: *id = command->close_consumer.consumer_id; return true;
    case PROTO_PULSAR_TOPIC_MIGRATED: *id = command->topic_migrated.resource_id; return true;
    default: return false;
    }
}

static void link_command(struct client_channel *channel, uint64_t id,
                         const struct proto_pulsar_command *command, struct rt_slice entry) {
    struct client_link *link = NULL;
    HASH_FIND(hh, channel->links, &id, sizeof(id), link);
    if (link) link->on_channel->received(link, command, entry);  // otherwise it is closed already
}

static void auth_response_send(struct client_channel *channel, const char *method,
                               struct rt_bytes data) {
    const struct client *client = channel->client;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_AUTH_RESPONSE,
        .auth_response = {.client_version = rt_bytes_of(client->version),
                          .has_client_version = true,
                          .protocol_version = PROTO_PULSAR_VERSION,
                          .has_protocol_version = true,
                          .response = {.auth_method_name = rt_bytes_of(method),
                                       .has_auth_method_name = true,
                                       .auth_data = data,
                                       .has_auth_data = true},
                          .has_response = true}};
    client_channel_send(channel, &command);
}

// The broker waits for the answer until its next check, so the issuer may come back in time.
static void on_new_credentials(struct client_credentials_request *request, rt_err err) {
    struct client_channel *channel = rt_container_of(request, struct client_channel, credentials);
    if (err) return rt_timer_retry(&channel->challenge_retry, RT_RETRY_NORMAL);
    auth_response_send(channel, request->method, request->data);
}

static void on_challenge(struct client_channel *channel) {
    const struct client *client = channel->client;
    if (!client->credentials)
        return auth_response_send(channel, client->token ? client->auth_method : "none",
                                  rt_bytes_of(client->token ? client->token : ""));
    (void)client_credentials_cancel(&channel->credentials);
    client_credentials_reject(client->credentials, &channel->credentials);
    client_credentials_get(client->credentials, &channel->credentials, on_new_credentials);
}

static void challenge_retry_fire(struct rt_timer *timer) {
    on_challenge(rt_container_of(timer, struct client_channel, challenge_retry));
}

static rt_err on_first(struct client_channel *channel, const struct proto_pulsar_command *command) {
    if (command->type == PROTO_PULSAR_CONNECTED) {
        on_connected(channel, &command->connected);
        return RT_OK;
    }
    if (command->type != PROTO_PULSAR_ERROR) return RT_EPROTO;
    channel->refusal = client_result_of(command->error.error);
    text_copy(channel->refusal_text, sizeof(channel->refusal_text), command->error.message);
    if (channel->client->credentials &&
        command->error.error == PROTO_PULSAR_ERR_AUTHENTICATION_ERROR)
        client_credentials_reject(channel->client->credentials, &channel->credentials);
    return RT_EREFUSED;
}

static rt_err command_run(struct client_channel *channel, const struct rt_frame *frame) {
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command;
    uint64_t id = 0;
    rt_err err = proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts);
    rt_arena_clear(&channel->arena);
    if (!err) err = proto_pulsar_command_decode(parts.command, &channel->arena, &command);
    if (err == RT_EUNSUPPORTED) return RT_OK;  // unknown command of a newer broker
    if (err) return err;
    if (channel->state == CHANNEL_CONNECTING) return on_first(channel, &command);
    if (command.type == PROTO_PULSAR_PING) {
        client_channel_send(channel, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PONG});
    } else if (command.type == PROTO_PULSAR_AUTH_CHALLENGE) {
        on_challenge(channel);
    } else if (link_id_of(&command, &id)) {
        struct rt_slice entry = {0};
        if (parts.entry.size)
            entry = rt_frame_slice(frame, frame->size - parts.entry.size, parts.entry.size);
        link_command(channel, id, &command, entry);
        rt_slice_drop(&entry);
    } else {
        RT_IGNORE(answer_take(channel, &command) ? RT_OK : RT_EUNSUPPORTED);  // ignores others
    }
    return RT_OK;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct client_channel *channel = rt_container_of(conn, struct client_channel, conn);
    if (channel->state == CHANNEL_OVER) return;
    channel->is_waiting = false;
    rt_err err = command_run(channel, frame);
    if (err && channel->state != CHANNEL_OVER) client_channel_close(channel, err);
}

static const struct rt_conn_events events = {
    .name = "client", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};

// LOOKING UP CONNECTIONS

static bool is_same(const char *a, const char *b) {
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static struct client_channel *channel_new(struct client *client, const char *address) {
    struct client_channel *channel = RT_NEW(struct client_channel);
    channel->client = client;
    channel->address = rt_strdup(address);
    rt_timer_init(&channel->keep_alive, client->loop, keep_alive_fire, "client.keep_alive");
    rt_timer_init(&channel->challenge_retry, client->loop, challenge_retry_fire,
                  "client.challenge");
    rt_list_push_back(&client->channels, &channel->link);
    client->channel_count++;
    return channel;
}

// The client's TLS settings with the name of one broker, which the certificate has to show, too.
struct client_sni {
    struct rt_tls tls;
    struct rt_address broker;
};

// An invalid address is dialed as it is, which reports the error.
static void channel_dial(struct client_channel *channel) {
    const struct client *client = channel->client;
    const char *address = channel->address;
    struct rt_address broker;
    struct rt_stream_options streams = {.frame_size_max = client->options.frame_size_max,
                                        .out_bytes_max =
                                            SIZE_MAX,  // each producer limits its pending messages
                                        .open_timeout_ms = client->options.connect_timeout_ms,
                                        .tls = client->options.tls};
    if (client->sni_proxy && !rt_address_parse(address, &broker, NULL)) {
        channel->sni = RT_NEW(struct client_sni);
        channel->sni->broker = broker;
        if (streams.tls) channel->sni->tls = *streams.tls;
        channel->sni->tls.server_name = channel->sni->broker.host;
        streams.tls = &channel->sni->tls;
        address = client->sni_proxy;
    }
    if (client->options.only_address) address = client->options.only_address;
    rt_conn_dial(&channel->conn, client->loop, address, &events, &streams);
}

static struct client_channel *connection_get(struct client *client, const char *address,
                                             const char *target) {
    rt_list_each (node, &client->channels) {
        struct client_channel *channel = rt_container_of(node, struct client_channel, link);
        if (!channel->is_local && is_same(channel->address, address) &&
            is_same(channel->target, target))
            return channel;
    }
    struct client_channel *channel = channel_new(client, address);
    channel->target = target ? rt_strdup(target) : NULL;
    rt_buf_reserve(&channel->early, 256);
    rt_timer_after(&channel->keep_alive, client->options.keep_alive_ms * RT_NS_PER_MS);
    channel_dial(channel);
    return channel;
}

static void local_release(struct rt_task *task) {
    channel_free(rt_container_of(task, struct client_channel, release));
}

static struct client_channel *local_get(struct client *client) {
    if (client->local_channel) return client->local_channel;
    struct client_channel *channel = channel_new(client, client->hosts[0].address);
    channel->is_local = true;
    channel->state = CHANNEL_READY;
    channel->message_size_max = client->options.local->message_size_max;
    rt_task_init(&channel->release, local_release, "client.local");
    client->local_channel = channel;
    return channel;
}

struct client_channel *client_channel_get(struct client *client, const char *address,
                                          const char *target) {
    bool is_local = client->options.local && !target && is_same(address, client->hosts[0].address);
    return is_local ? local_get(client) : connection_get(client, address, target);
}

struct client_channel *client_channel_any(struct client *client) {
    return client_channel_get(client, client->hosts[client->host_at].address, NULL);
}

struct client_channel *client_channel_for(struct client *client, enum proto_pulsar_type type) {
    if (type == PROTO_PULSAR_PARTITIONED_METADATA) return client_channel_any(client);
    return connection_get(client, client->hosts[client->host_at].address, NULL);
}

// COMMANDS OF A LOCAL BROKER

void client_local_receive(struct client *client, const struct proto_pulsar_command *command,
                          struct rt_slice entry) {
    struct client_channel *channel = client->local_channel;
    uint64_t id = 0;
    if (!channel) return;
    rt_arena_clear(&channel->arena);
    if (link_id_of(command, &id)) return link_command(channel, id, command, entry);
    bool is_response = answer_take(channel, command);
    assert(is_response);
}
