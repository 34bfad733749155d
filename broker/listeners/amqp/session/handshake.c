#include "broker/listeners/amqp/session/handshake.h"

#include "broker/listeners/amqp/session/permits.h"
#include "broker/service/identity/sasl.h"

enum { CERTIFIED_NAME_SIZE = 256, LOGIN_NAME_MAX = 1024, PROTOCOL_MINOR = 9 };

// START

static void server_properties_write(const struct amqp_server *server, struct rt_buf *table) {
    static const char *const capabilities[] = {
        "publisher_confirms",           "exchange_exchange_bindings", "basic.nack",
        "consumer_cancel_notify",       "connection.blocked",         "consumer_priorities",
        "authentication_failure_close", "per_consumer_qos",           "direct_reply_to"};
    size_t begun = proto_amqp_put_begin(table, "capabilities", PROTO_AMQP_TABLE);
    for (size_t i = 0; i < sizeof(capabilities) / sizeof(capabilities[0]); i++)
        proto_amqp_put_bool(table, capabilities[i], true);
    proto_amqp_put_end(table, begun);
    proto_amqp_put_string(table, "cluster_name",
                          rt_bytes_of(broker_service_cluster(server->service)));
    proto_amqp_put_string(table, "copyright", RT_BYTES_LITERAL("The authors of Geminga"));
    proto_amqp_put_string(table, "geminga_version", rt_bytes_of(server->service->version));
    proto_amqp_put_string(table, "information",
                          RT_BYTES_LITERAL("AMQP 0-9-1 with the extensions of RabbitMQ"));
    proto_amqp_put_string(table, "platform", RT_BYTES_LITERAL("C"));
    proto_amqp_put_string(table, "product", rt_bytes_of(server->settings->product));
    proto_amqp_put_string(table, "version", rt_bytes_of(server->settings->version));
}

void amqp_handshake_begin(struct amqp_conn *conn, struct rt_bytes header) {
    struct rt_buf properties = {0};
    char certified[CERTIFIED_NAME_SIZE];
    // Older releases of py-amqp send the header of AMQP 0-9 and speak 0-9-1.
    if (!rt_bytes_equal(header, PROTO_AMQP_PROTOCOL_HEADER) &&
        !rt_bytes_equal(header, RT_BYTES_LITERAL("AMQP\x01\x01\0\x09"))) {
        rt_conn_send(&conn->net.stream, PROTO_AMQP_PROTOCOL_HEADER);
        return amqp_conn_hang_up(
            conn, "the client does not speak AMQP 0-9-1; TLS and HTTP have their own ports");
    }
    const char *offered = rt_conn_certified_name(&conn->net.stream, certified, sizeof(certified))
                              ? "PLAIN AMQPLAIN ANONYMOUS EXTERNAL"
                              : "PLAIN AMQPLAIN ANONYMOUS";
    server_properties_write(conn->server, &properties);
    amqp_output_method(conn, 0,
                       AMQP_METHOD(PROTO_AMQP_CONNECTION_START, .version_minor = PROTOCOL_MINOR,
                                   .properties = rt_buf_bytes(&properties),
                                   .mechanisms = rt_bytes_of(offered),
                                   .locales = RT_BYTES_LITERAL("en_US")));
    rt_buf_fini(&properties);
    conn->state = AMQP_CONN_AWAITS_START_OK;
}

// MECHANISMS. Each function returns whether the response is well-formed.

static bool amqplain_read(struct rt_bytes response, struct broker_login *login) {
    return proto_amqp_find_string(response, "LOGIN", &login->user) &&
           proto_amqp_find_string(response, "PASSWORD", &login->password);
}

static bool anonymous_read(struct rt_bytes response, struct broker_login *login) {
    (void)response;
    login->user = RT_BYTES_LITERAL("guest");
    login->certificate = NULL;
    return true;
}

static const struct mechanism {
    const char *name;
    bool (*read)(struct rt_bytes response, struct broker_login *login);
} mechanisms[] = {{"PLAIN", broker_sasl_plain_read},
                  {"AMQPLAIN", amqplain_read},
                  {"ANONYMOUS", anonymous_read},
                  {"EXTERNAL", broker_sasl_external_read}};

static const struct mechanism *mechanism_find(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(mechanisms) / sizeof(mechanisms[0]); i++) {
        if (rt_bytes_equal(name, rt_bytes_of(mechanisms[i].name))) return &mechanisms[i];
    }
    return NULL;
}

// LOGINS

static struct broker_login login_begin(struct amqp_conn *conn) {
    return (struct broker_login){.peer = rt_conn_peer(&conn->net.stream),
                                 .protocol = "amqp",
                                 .expires_promptly = true,
                                 .forgets_credentials = true};
}

static void login_refuse(struct amqp_conn *conn, const char *why) {
    amqp_count(conn->server, AMQP_STATISTIC_FAILED_LOGINS, 1);
    if (!conn->takes_login_failure) return amqp_conn_hang_up(conn, why);
    amqp_conn_fail(conn, 0, PROTO_AMQP_ACCESS_REFUSED,
                   "Login was refused using authentication mechanism %s: %s", conn->mechanism, why);
}

static void on_login_checked(struct broker_principal *principal, rt_err err, const char *why) {
    struct amqp_conn *conn = rt_container_of(principal, struct amqp_conn, principal);
    const struct amqp_settings *settings = conn->server->settings;
    if (err == RT_EACCESS || err == RT_EREFUSED) return login_refuse(conn, why);
    if (err)
        return amqp_conn_fail(conn, 0, PROTO_AMQP_INTERNAL_ERROR,
                              "the login cannot be checked now: %s", why);
    amqp_output_method(conn, 0,
                       AMQP_METHOD(PROTO_AMQP_CONNECTION_TUNE,
                                   .channel_max = (uint16_t)settings->channels_max,
                                   .frame_max = (uint32_t)settings->frame_bytes_max,
                                   .heartbeat = (uint16_t)settings->heartbeat_s));
    conn->state = AMQP_CONN_AWAITS_TUNE_OK;
    amqp_conn_wake(conn);
}

static bool has_capability(struct rt_bytes properties, const char *name) {
    struct proto_amqp_value all, one;
    return proto_amqp_table_find(properties, RT_BYTES_LITERAL("capabilities"), &all) &&
           all.kind == PROTO_AMQP_TABLE &&
           proto_amqp_table_find(all.bytes, rt_bytes_of(name), &one) &&
           one.kind == PROTO_AMQP_BOOL && one.integer;
}

static void do_start_ok(struct amqp_conn *conn, const struct proto_amqp_method *method) {
    const struct mechanism *mechanism = mechanism_find(method->mechanism);
    char certified[CERTIFIED_NAME_SIZE];
    struct broker_login login = login_begin(conn);
    struct rt_why why = {0};
    if (rt_conn_certified_name(&conn->net.stream, certified, sizeof(certified)))
        login.certificate = certified;
    rt_buf_append(&conn->client_properties, method->properties);
    conn->takes_cancels = has_capability(method->properties, "consumer_cancel_notify");
    conn->takes_blocked = has_capability(method->properties, "connection.blocked");
    conn->takes_login_failure = has_capability(method->properties, "authentication_failure_close");
    if (!mechanism)
        return amqp_conn_fail(conn, method->id, PROTO_AMQP_COMMAND_INVALID,
                              "unknown authentication mechanism '%.*s'",
                              AMQP_TEXT(method->mechanism));
    conn->mechanism = mechanism->name;
    if (!mechanism->read(method->response, &login) || login.user.size > LOGIN_NAME_MAX)
        return login_refuse(conn, "the credentials are missing or malformed");
    rt_buf_append(&conn->login_name, login.user);
    login.done = on_login_checked;
    rt_err err = broker_principal_login(&conn->principal, &login, &why);
    if (err != RT_EAGAIN) on_login_checked(&conn->principal, err, why.text);
}

static void on_new_secret_checked(struct broker_principal *principal, rt_err err, const char *why) {
    struct amqp_conn *conn = rt_container_of(principal, struct amqp_conn, principal);
    amqp_conn_wake(conn);
    if (!err)
        return amqp_output_method(conn, 0, AMQP_METHOD(PROTO_AMQP_CONNECTION_UPDATE_SECRET_OK));
    amqp_count(conn->server, AMQP_STATISTIC_FAILED_LOGINS, 1);
    amqp_conn_fail(conn, PROTO_AMQP_CONNECTION_UPDATE_SECRET, PROTO_AMQP_NOT_ALLOWED,
                   "New secret was refused: %s", why);
}

static void do_update_secret(struct amqp_conn *conn, const struct proto_amqp_method *method) {
    struct broker_login login = login_begin(conn);
    struct rt_why why = {0};
    login.user = rt_buf_bytes(&conn->login_name);
    login.password = method->secret;
    login.done = on_new_secret_checked;
    rt_err err = broker_principal_renew(&conn->principal, &login, &why);
    if (err != RT_EAGAIN) on_new_secret_checked(&conn->principal, err, why.text);
}

// TUNE AND OPEN

static void do_tune_ok(struct amqp_conn *conn, const struct proto_amqp_method *method) {
    const uint32_t frame_max = (uint32_t)conn->server->settings->frame_bytes_max;
    const uint16_t channel_max = (uint16_t)conn->server->settings->channels_max;
    if (method->frame_max &&
        (method->frame_max < PROTO_AMQP_FRAME_MIN || method->frame_max > frame_max))
        return amqp_conn_fail(conn, method->id, PROTO_AMQP_NOT_ALLOWED,
                              "negotiated frame_max = %u is not between %d and %u",
                              method->frame_max, PROTO_AMQP_FRAME_MIN, frame_max);
    if (method->channel_max > channel_max)
        return amqp_conn_fail(
            conn, method->id, PROTO_AMQP_NOT_ALLOWED,
            "negotiated channel_max = %u is higher than the maximum allowed value (%u)",
            method->channel_max, channel_max);
    conn->frame_max = method->frame_max ? method->frame_max : frame_max;
    conn->channel_max = method->channel_max ? method->channel_max : channel_max;
    conn->heartbeat_s = method->heartbeat;
    conn->state = AMQP_CONN_AWAITS_OPEN;
    amqp_conn_check_by(conn, amqp_conn_now(conn));
}

static void open_refuse(struct amqp_conn *conn, rt_err err) {
    const struct rt_bytes user = amqp_conn_user(conn);
    const uint32_t cause = PROTO_AMQP_CONNECTION_OPEN;
    if (err == RT_ENOTFOUND)
        amqp_conn_fail(conn, cause, PROTO_AMQP_NOT_ALLOWED, "vhost %.*s not found",
                       AMQP_TEXT(conn->vhost_name));
    else if (err == RT_EACCESS)
        amqp_conn_fail(conn, cause, PROTO_AMQP_NOT_ALLOWED,
                       "access to vhost '%.*s' refused for user '%.*s'",
                       AMQP_TEXT(conn->vhost_name), AMQP_TEXT(user));
    else
        amqp_conn_fail(conn, cause, PROTO_AMQP_INTERNAL_ERROR, "vhost '%.*s' is down: %s",
                       AMQP_TEXT(conn->vhost_name), rt_err_text(err));
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct amqp_conn *conn = rt_container_of(hold, struct amqp_conn, hold);
    if (conn->state != AMQP_CONN_OPENS_VHOST) return;
    if (err) return open_refuse(conn, err);
    amqp_output_method(conn, 0, AMQP_METHOD(PROTO_AMQP_CONNECTION_OPEN_OK));
    amqp_conn_set_state(conn, AMQP_CONN_OPEN, AMQP_NEVER);
}

static void on_vhost_gone(struct amqp_vhost_hold *hold) {
    struct amqp_conn *conn = rt_container_of(hold, struct amqp_conn, hold);
    amqp_conn_fail(conn, 0, PROTO_AMQP_CONNECTION_FORCED, "vhost '%.*s' is deleted",
                   AMQP_TEXT(conn->vhost_name));
}

// Rights are checked before the vhost is opened, so a stranger does not learn which vhosts exist.
static void on_vhost_rights_checked(struct amqp_rights_check *check, rt_err err, unsigned rights) {
    struct amqp_conn *conn = rt_container_of(check, struct amqp_conn, opening);
    const struct broker_access access =
        amqp_right_access(AMQP_RIGHT_READ, rt_buf_bytes(&conn->space));
    if (!rights && !err) broker_denial_audit(&conn->principal, &access);
    if (!rights) return open_refuse(conn, err ? err : RT_EACCESS);
    const struct broker_tenant_client client = {.role = conn->principal.role,
                                                .role_list = conn->principal.lists.client};
    if (!broker_tenant_use(&conn->tenant_uses, conn->server->service, rt_buf_bytes(&conn->space),
                           &client))
        return amqp_conn_fail(conn, PROTO_AMQP_CONNECTION_OPEN, PROTO_AMQP_NOT_ALLOWED,
                              "access to vhost '%.*s' refused: %s", AMQP_TEXT(conn->vhost_name),
                              broker_tenant_has_no_connections);
    conn->tenant = amqp_tenant_get(conn->server, rt_buf_bytes(&conn->space));
    broker_principal_use_tenant(&conn->principal,
                                rt_bytes_of(rt_account_name(conn->tenant->account)));
    amqp_permits_set_rights(conn, rights);
    conn->hold = (struct amqp_vhost_hold){.opened = on_vhost_opened, .gone = on_vhost_gone};
    amqp_vhost_open(&conn->hold, conn->server, rt_buf_bytes(&conn->space));
}

// A connection limit is reported only here, at connection.open: clients take an earlier close for a
// wrong password.
static void do_open(struct amqp_conn *conn, const struct proto_amqp_method *method) {
    if (conn->net.admission.refusal)
        return amqp_conn_fail(conn, method->id,
                              conn->net.admission.is_unavailable ? PROTO_AMQP_CONNECTION_FORCED
                                                                 : PROTO_AMQP_NOT_ALLOWED,
                              "connection refused: %s", conn->net.admission.refusal);
    rt_buf_append(&conn->vhost_name, method->vhost);
    if (!amqp_vhost_namespace(conn->server->settings, method->vhost, &conn->space))
        return open_refuse(conn, RT_ENOTFOUND);
    broker_net_conn_logged_in(&conn->net);
    broker_principal_charge_stream(&conn->principal, &conn->net.stream);
    amqp_conn_set_state(conn, AMQP_CONN_OPENS_VHOST, AMQP_LINK_TIMEOUT_MS);
    amqp_rights_check(&conn->opening, &conn->principal, rt_buf_bytes(&conn->space),
                      on_vhost_rights_checked);
}

static void do_close(struct amqp_conn *conn) {
    conn->owes_close_ok = true;
    if (conn->state == AMQP_CONN_OPEN)
        amqp_conn_set_state(conn, AMQP_CONN_FINISHING, AMQP_NEVER);
    else if (conn->state != AMQP_CONN_FINISHING)
        amqp_conn_hang_up(conn, NULL);
}

void amqp_handshake_method(struct amqp_conn *conn, const struct proto_amqp_method *method) {
    static const struct {
        uint32_t id;
        void (*run)(struct amqp_conn *conn, const struct proto_amqp_method *method);
    } expected[] = {
        [AMQP_CONN_AWAITS_START_OK] = {PROTO_AMQP_CONNECTION_START_OK, do_start_ok},
        [AMQP_CONN_AWAITS_TUNE_OK] = {PROTO_AMQP_CONNECTION_TUNE_OK, do_tune_ok},
        [AMQP_CONN_AWAITS_OPEN] = {PROTO_AMQP_CONNECTION_OPEN, do_open},
        [AMQP_CONN_OPEN] = {PROTO_AMQP_CONNECTION_UPDATE_SECRET, do_update_secret},
    };
    if (method->id == PROTO_AMQP_CONNECTION_CLOSE) return do_close(conn);
    if (conn->state == AMQP_CONN_CLOSING && method->id == PROTO_AMQP_CONNECTION_CLOSE_OK)
        return amqp_conn_hang_up(conn, NULL);
    if (conn->state > AMQP_CONN_OPEN) return;
    if (expected[conn->state].id == method->id) return expected[conn->state].run(conn, method);
    amqp_conn_fail(conn, method->id, PROTO_AMQP_CHANNEL_ERROR,
                   "unexpected method '%s' on channel 0", proto_amqp_method_name(method->id));
}
