#include "broker/proxy/client.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { VERSION_SIZE_MAX = 128, NAME_SIZE = 256 };

static void on_credentials_expired(struct broker_expiry *expiry);

// LIFE

void proxy_client_init(struct proxy_client *client, struct proxy_shard *shard) {
    *client = (struct proxy_client){.shard = shard, .holds = 1};
    rt_list_init(&client->renewals);
    broker_expiry_init(&client->expiry, shard->loop, shard->site->auth, on_credentials_expired);
}

void proxy_client_enter_tunnel(struct proxy_client *client) {
    client->is_in_tunnel = true;
    proxy_login_cancel(&client->login);
    broker_expiry_set(&client->expiry, 0, false);
    rt_buf_fini(&client->method);
    rt_buf_fini(&client->data);
}

void proxy_client_forget_credentials(struct proxy_client *client) {
    proxy_client_enter_tunnel(client);
    broker_expiry_stop(&client->expiry);
}

void proxy_client_fini(struct proxy_client *client) {
    assert(!client->holds && rt_list_is_empty(&client->renewals));
    proxy_client_forget_credentials(client);
    rt_free(client->version);
    rt_free(client->role);
}

void proxy_client_hold(struct proxy_client *client) {
    assert(client->holds > 0);
    client->holds++;
}

void proxy_client_drop(struct proxy_client *client) {
    assert(client->holds > 0);
    if (--client->holds == 0) client->released(client);
}

void proxy_client_pause(struct proxy_client *client, enum proxy_pause reason, bool is_paused) {
    client->pauses = is_paused ? client->pauses | reason : client->pauses & ~(unsigned)reason;
    if (client->pauses)
        rt_conn_pause(&client->conn);
    else
        rt_conn_resume(&client->conn);
}

// ERRORS

void proxy_client_send_error(struct proxy_client *client, uint64_t request,
                             enum proto_pulsar_server_error error, struct rt_bytes message) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ERROR,
        .error = {.request_id = request, .error = error, .message = message}};
    proxy_command_send(&client->conn, &command);
}

void proxy_client_refuse(struct proxy_client *client, uint64_t request,
                         enum proto_pulsar_server_error error, const char *format, ...) {
    char text[RT_WHY_SIZE];
    va_list arguments;
    if (!rt_conn_is_open(&client->conn)) return;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    proxy_warn(client->shard, "client refused peer=%s why=\"%s\"", rt_conn_peer(&client->conn),
               text);
    proxy_client_send_error(client, request, error, rt_bytes_of(text));
    rt_conn_finish(&client->conn);
}

// EXPIRY

bool proxy_client_has_expired(const struct proxy_client *client) {
    return client->expires_s && broker_auth_now_s(client->shard->site->auth) >= client->expires_s;
}

static bool challenge_send(struct proxy_client *client) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_AUTH_CHALLENGE,
        .auth_challenge = {.challenge = {.auth_method_name = RT_BYTES_LITERAL("token"),
                                         .auth_data = RT_BYTES_LITERAL("PulsarAuthRefresh"),
                                         .has_auth_method_name = true,
                                         .has_auth_data = true},
                           .has_challenge = true,
                           .protocol_version = client->protocol_version,
                           .has_protocol_version = true}};
    if (!client->features.supports_auth_refresh) return false;
    if (client->is_challenged) return true;
    client->is_challenged = true;
    proxy_command_send(&client->conn, &command);
    broker_expiry_set(&client->expiry, 0, false);  // The client gets a whole interval.
    broker_expiry_set(&client->expiry, 1, false);  // The next check expects the answer.
    return true;
}

static void on_credentials_expired(struct broker_expiry *expiry) {
    struct proxy_client *client = rt_container_of(expiry, struct proxy_client, expiry);
    if (client->is_in_tunnel) return rt_conn_close(&client->conn, RT_EACCESS);
    if (client->pauses & PROXY_PAUSE_SETUP) return;
    if (expiry->is_revoked || client->is_challenged || !challenge_send(client))
        proxy_client_refuse(client, PROXY_NO_REQUEST, PROTO_PULSAR_ERR_AUTHENTICATION_ERROR, "%s",
                            broker_expiry_reason(expiry));
}

bool proxy_client_await_renewal(struct proxy_client *client, struct proxy_renewal *renewal) {
    if (client->pauses & PROXY_PAUSE_SETUP || !challenge_send(client)) return false;
    if (!rt_list_is_linked(&renewal->link)) rt_list_push_back(&client->renewals, &renewal->link);
    return true;
}

// CREDENTIALS

static void identity_accept(struct proxy_client *client, const struct broker_identity *identity) {
    struct rt_list waiting;
    if (identity->role && client->shard->site->config->forwards_credentials) {
        rt_buf_clear(&client->method);
        rt_buf_clear(&client->data);
        rt_buf_append(&client->method, identity->method);
        rt_buf_append(&client->data, identity->data);
    }
    client->expires_s = identity->expires_s;
    client->is_challenged = false;
    broker_expiry_set(&client->expiry, identity->expires_s, false);
    broker_expiry_watch(&client->expiry, BROKER_EXPIRY_CLIENT, identity->role,
                        identity->password_id);
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &client->renewals);
    for (struct rt_list *node; (node = rt_list_pop_front(&waiting));) {
        struct proxy_renewal *renewal = rt_container_of(node, struct proxy_renewal, link);
        renewal->renewed(renewal);
    }
}

static void on_login_checked(struct proxy_login *login, rt_err err,
                             const struct broker_identity *identity, const char *why) {
    struct proxy_client *client = rt_container_of(login, struct proxy_client, login);
    if (!err && client->is_logged_in && strcmp(identity->role, client->role) != 0) {
        err = RT_EACCESS;
        why = "the new credentials are for another role";
    }
    if (err)
        return proxy_client_refuse(client, PROXY_NO_REQUEST,
                                   err == RT_EACCESS ? PROTO_PULSAR_ERR_AUTHENTICATION_ERROR
                                                     : PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                                   "%s", why);
    identity_accept(client, identity);
    if (client->is_logged_in) return;
    client->is_logged_in = true;
    client->role = identity->role ? rt_strdup(identity->role) : NULL;
    client->logged_in(client);
}

static void credentials_check(struct proxy_client *client, struct rt_bytes method,
                              struct rt_bytes data) {
    char name[NAME_SIZE];
    const struct broker_login given = {
        .method = method,
        .data = data,
        .certificate = rt_conn_certified_name(&client->conn, name, sizeof(name)) ? name : NULL,
        .peer = rt_conn_peer(&client->conn),
        .protocol = "pulsar"};
    client->login.done = on_login_checked;
    proxy_login_start(&client->login, client->shard, given);
}

void proxy_client_login(struct proxy_client *client, const struct proto_pulsar_connect *connect) {
    struct rt_bytes version = connect->client_version;
    if (version.size > VERSION_SIZE_MAX) version.size = VERSION_SIZE_MAX;
    client->version = rt_alloc_zero(1, version.size + 1);
    if (version.size) memcpy(client->version, version.data, version.size);
    client->protocol_version = connect->protocol_version;
    client->features = connect->feature_flags;
    credentials_check(client, connect->auth_method_name, connect->auth_data);
}

void proxy_client_renew(struct proxy_client *client,
                        const struct proto_pulsar_auth_data *response) {
    if (client->is_challenged && !client->login.check)
        credentials_check(client, response->auth_method_name, response->auth_data);
}
