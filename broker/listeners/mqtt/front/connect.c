#include "broker/listeners/mqtt/front/connect.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/config/config.h"
#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/requests.h"
#include "broker/listeners/mqtt/front/room.h"
#include "broker/service/documents/snapshot.h"

enum { ASSIGNED_ID_SIZE = 24, CERTIFIED_NAME_SIZE = 256, PROPERTIES_SIZE_MAX = 128 };

// The index 0 stands for no method.
static const char *const auth_methods[] = {"", "token", "basic"};
enum { AUTH_METHODS = sizeof(auth_methods) / sizeof(auth_methods[0]) };

// Returns AUTH_METHODS for an unknown method.
static uint8_t auth_method_of(const struct proto_mqtt_packet *packet) {
    if (!proto_mqtt_has_property(packet->properties, PROTO_MQTT_AUTH_METHOD)) return 0;
    struct rt_bytes name = proto_mqtt_property_bytes(packet->properties, PROTO_MQTT_AUTH_METHOD);
    uint8_t index = 1;
    while (index < AUTH_METHODS && !rt_bytes_equal(name, rt_bytes_of(auth_methods[index]))) index++;
    return index;
}

static struct rt_bytes bytes_or_empty(const char *text) {
    return rt_bytes_of(text ? text : "");
}

static struct proto_mqtt_packet saved_connect_decode(const struct mqtt_conn *conn) {
    struct proto_mqtt_packet packet;
    uint8_t fault =
        proto_mqtt_decode_from_client(rt_buf_bytes(&conn->connect), PROTO_MQTT_NO_VERSION, &packet);
    assert(!fault);
    return packet;
}

// THE SESSION

// The id has 23 letters and digits, which every client can store and send again.
static struct rt_bytes client_id_assign(const struct mqtt_conn *conn, char id[ASSIGNED_ID_SIZE]) {
    uint32_t random[3];
    rt_machine_entropy(rt_loop_machine(conn->front->loop), random, sizeof(random));
    snprintf(id, ASSIGNED_ID_SIZE, "%08" PRIx32 "%08" PRIx32 "%07" PRIx32, random[0], random[1],
             random[2] >> 4);
    return rt_bytes_of(id);
}

static struct mqtt_connect request_of(struct mqtt_conn *conn,
                                      const struct proto_mqtt_packet *packet,
                                      const struct broker_identity *identity) {
    const struct proto_mqtt_connect *given = &packet->connect;
    struct rt_bytes properties = packet->properties;
    return (struct mqtt_connect){
        .device = {.space = rt_bytes_of(broker_net_conn_endpoint(&conn->net)->space),
                   .client = given->client,
                   .role = bytes_or_empty(identity->role),
                   .role_list = broker_role_list_bytes(identity->role_list),
                   .password_id = broker_stored_password_id(conn->front->server->auth, identity),
                   .address = rt_bytes_of(rt_conn_peer(&conn->net.stream)),
                   .packet_size_max =
                       proto_mqtt_property_number(properties, PROTO_MQTT_MAXIMUM_PACKET_SIZE, 0),
                   .receive_max = (uint16_t)proto_mqtt_property_number(
                       properties, PROTO_MQTT_RECEIVE_MAXIMUM, UINT16_MAX),
                   .keep_alive_s = conn->keep_alive_s,
                   .version = conn->version},
        .clean_start = given->clean,
        .session_expiry_s = conn->session_expiry_s,
        .has_will = given->has_will,
        .will_delay_s =
            proto_mqtt_property_number(given->will_properties, PROTO_MQTT_WILL_DELAY, 0),
        .will = mqtt_message_of(&given->will, given->will_properties, &conn->front->scratch)};
}

static bool grants_admit(const struct mqtt_conn *conn, const struct mqtt_device_facts *device) {
    const struct mqtt_actor actor = mqtt_actor_of_device(device);
    return !mqtt_check_connect(mqtt_conn_rules(conn), &actor);
}

static void conn_refuse_by_rules(struct mqtt_conn *conn) {
    if (mqtt_rules_space_exists(mqtt_conn_rules(conn)))
        mqtt_conn_end_with_code(
            conn, PROTO_MQTT_NOT_AUTHORIZED,
            "the role has no permission to connect with this client id or will");
    else
        mqtt_conn_end_with_code(conn,
                                conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE
                                                             : PROTO_MQTT_ADMINISTRATIVE_ACTION,
                                "the namespace of this port does not exist");
}

static void session_open(struct mqtt_conn *conn, const struct broker_identity *identity) {
    const struct proto_mqtt_packet packet = saved_connect_decode(conn);
    struct mqtt_connect request = request_of(conn, &packet, identity);
    char assigned[ASSIGNED_ID_SIZE];
    conn->has_assigned_id = !request.device.client.size;
    if (conn->has_assigned_id) request.device.client = client_id_assign(conn, assigned);
    request.needs_checks = !grants_admit(conn, &request.device);
    if (request.needs_checks && !mqtt_conn_has_permissions(conn)) return conn_refuse_by_rules(conn);
    uint8_t refusal =
        request.has_will ? mqtt_publish_refusal(conn, &request.device, &request.will) : 0;
    if (refusal == PROTO_MQTT_NOT_AUTHORIZED && mqtt_conn_has_permissions(conn))
        request.needs_checks = true;
    else if (refusal)
        return mqtt_conn_end_with_code(conn, refusal, "the will could not be published");
    refusal = mqtt_room_enter(conn);
    if (refusal) return mqtt_conn_end_with_code(conn, refusal, "the tenant's memory is used up");
    broker_net_conn_logged_in(&conn->net);
    conn->channel = mqtt_channel_open(conn->front->links, &request,
                                      &conn->front->rooms[conn->net.endpoint]->channels, conn);
    if (!conn->channel) return conn_refuse_by_rules(conn);
    rt_buf_fini(&conn->connect);
    mqtt_conn_set_state(conn, MQTT_CONN_AWAITS_SESSION);
}

static void auth_method_put(struct rt_writer *w, const struct mqtt_conn *conn) {
    proto_mqtt_put_bytes(w, PROTO_MQTT_AUTH_METHOD, rt_bytes_of(auth_methods[conn->auth_method]));
}

static void session_properties_put(struct rt_writer *w, const struct mqtt_conn *conn,
                                   const struct mqtt_connected *connected) {
    if (conn->has_assigned_id)
        proto_mqtt_put_bytes(w, PROTO_MQTT_ASSIGNED_CLIENT_ID,
                             mqtt_channel_device(conn->channel)->client);
    if (conn->has_server_keep_alive)
        proto_mqtt_put_number(w, PROTO_MQTT_SERVER_KEEP_ALIVE, conn->keep_alive_s);
    if (connected->session_expiry_s != conn->session_expiry_s)
        proto_mqtt_put_number(w, PROTO_MQTT_SESSION_EXPIRY, connected->session_expiry_s);
    if (conn->auth_method) auth_method_put(w, conn);
}

static void limit_properties_put(struct rt_writer *w, const struct mqtt_settings *settings) {
    proto_mqtt_put_number(w, PROTO_MQTT_RECEIVE_MAXIMUM, (uint32_t)settings->receive_max);
    proto_mqtt_put_number(w, PROTO_MQTT_TOPIC_ALIAS_MAXIMUM, (uint32_t)settings->aliases_max);
    proto_mqtt_put_number(w, PROTO_MQTT_MAXIMUM_PACKET_SIZE, (uint32_t)settings->packet_bytes_max);
}

void mqtt_connect_on_answered(void *owner, const struct mqtt_connected *connected) {
    struct mqtt_conn *conn = owner;
    uint8_t properties[PROPERTIES_SIZE_MAX];
    struct rt_writer w = rt_writer_over(properties, sizeof(properties));
    if (proto_mqtt_code_is_failure(connected->code)) {
        conn->channel = NULL;
        return mqtt_conn_end_with_code(conn, connected->code,
                                       proto_mqtt_code_text(connected->code));
    }
    session_properties_put(&w, conn, connected);
    size_t required_size = w.written;
    limit_properties_put(&w, conn->front->settings);
    assert(!rt_writer_failed(&w));
    struct proto_mqtt_packet connack = {.type = PROTO_MQTT_CONNACK,
                                        .session_present = connected->session_present,
                                        .properties = RT_BYTES(properties, w.written)};
    if (!mqtt_output_packet(conn, &connack, w.written - required_size))
        return mqtt_conn_end_with_code(conn, PROTO_MQTT_PACKET_TOO_LARGE,
                                       "CONNACK exceeds the client's maximum packet size");
    mqtt_conn_set_state(conn, MQTT_CONN_OPEN);
}

// LOGINS

// Ends the connection, unless it is not open yet or is renewing its token. A later expiry check
// catches those two cases.
void mqtt_connect_on_credentials_expired(struct broker_expiry *expiry) {
    struct mqtt_conn *conn = rt_container_of(expiry, struct mqtt_conn, expiry);
    if (conn->state == MQTT_CONN_OPEN && !conn->login)
        mqtt_conn_end_with_code(conn, PROTO_MQTT_NOT_AUTHORIZED,
                                expiry->is_revoked ? broker_expiry_reason(expiry)
                                                   : "the token has expired");
}

static uint8_t login_refusal(const struct mqtt_conn *conn, rt_err err) {
    bool renews = conn->state >= MQTT_CONN_OPEN;
    if (err != RT_EACCESS)
        return renews || err == RT_EBUSY ? PROTO_MQTT_SERVER_BUSY : PROTO_MQTT_SERVER_UNAVAILABLE;
    mqtt_count(conn->front->server, MQTT_STATISTIC_FAILED_LOGINS, 1);
    return !renews && saved_connect_decode(conn).connect.has_password
               ? PROTO_MQTT_BAD_USER_OR_PASSWORD
               : PROTO_MQTT_NOT_AUTHORIZED;
}

// Accepts a renewal only with the same roles. The session has stored them, so other roles need a
// new CONNECT.
static void reauthentication_accept(struct mqtt_conn *conn,
                                    const struct broker_identity *identity) {
    const struct mqtt_device_facts *device = mqtt_channel_device(conn->channel);
    uint8_t properties[PROPERTIES_SIZE_MAX];
    struct rt_writer w = rt_writer_over(properties, sizeof(properties));
    if (!rt_bytes_equal(device->role, bytes_or_empty(identity->role)) ||
        !rt_bytes_equal(device->role_list, broker_role_list_bytes(identity->role_list)))
        return mqtt_conn_end_with_code(conn, PROTO_MQTT_NOT_AUTHORIZED,
                                       "the new credentials are for other roles");
    auth_method_put(&w, conn);
    struct proto_mqtt_packet auth = {.type = PROTO_MQTT_AUTH,
                                     .properties = RT_BYTES(properties, w.written)};
    (void)mqtt_output_packet(conn, &auth, 0);  // it is smaller than the CONNACK was
    mqtt_conn_set_state(conn, MQTT_CONN_OPEN);
}

static void on_login_checked(void *owner, rt_err err, const struct broker_identity *identity,
                             const char *why) {
    struct mqtt_conn *conn = owner;
    conn->login = NULL;
    if (err) return mqtt_conn_end_with_code(conn, login_refusal(conn, err), why);
    broker_expiry_set(&conn->expiry, identity->expires_s, true);
    broker_expiry_watch(&conn->expiry, BROKER_EXPIRY_CLIENT, identity->role, identity->password_id);
    if (conn->state == MQTT_CONN_AWAITS_LOGIN) return session_open(conn, identity);
    if (conn->state == MQTT_CONN_OPEN) reauthentication_accept(conn, identity);
}

static void login_start(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    char name[CERTIFIED_NAME_SIZE];
    const struct broker_login login = {
        .method = rt_bytes_of(auth_methods[conn->auth_method]),
        .data = proto_mqtt_property_bytes(packet->properties, PROTO_MQTT_AUTH_DATA),
        .user = packet->connect.user,
        .password = packet->connect.password,
        .peer = rt_conn_peer(&conn->net.stream),
        .protocol = "mqtt",
        .certificate = rt_conn_certified_name(&conn->net.stream, name, sizeof(name)) ? name : NULL};
    conn->login =
        broker_login_check_start(conn->front->server->logins, &login, conn, on_login_checked);
}

void mqtt_connect_reauthenticate(struct mqtt_conn *conn, const struct proto_mqtt_packet *auth) {
    if (!conn->auth_method || auth_method_of(auth) != conn->auth_method)
        return mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR,
                                "AUTH needs the authentication method of CONNECT");
    if (auth->code != PROTO_MQTT_REAUTHENTICATE)
        return mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR, "no authentication is under way");
    login_start(conn, auth);
}

void mqtt_connect_apply_rules(struct mqtt_conn *conn) {
    if (conn->channel && !grants_admit(conn, mqtt_channel_device(conn->channel)) &&
        !mqtt_conn_leave_check(conn))
        return conn_refuse_by_rules(conn);
    if (conn->state != MQTT_CONN_AWAITS_RULES) return;
    if (!conn->front->server->config->authenticates)
        return session_open(conn, &(struct broker_identity){0});
    const struct proto_mqtt_packet packet = saved_connect_decode(conn);
    login_start(conn, &packet);
    mqtt_conn_set_state(conn, MQTT_CONN_AWAITS_LOGIN);
}

// LIMITS

// Limits the rate of new connections. Each loop has an equal share of it, and allows a burst of one
// second's worth.
static bool connect_rate_try_admit(struct mqtt_front *front) {
    uint64_t per_s = (uint64_t)front->settings->connections_per_s;
    uint64_t now_ns = rt_loop_now(front->loop);
    if (!per_s) return true;
    if (front->rate_ns >= now_ns + RT_NS_PER_S) return false;
    if (front->rate_ns < now_ns) front->rate_ns = now_ns;
    front->rate_ns += front->server->count * RT_NS_PER_S / per_s;
    return true;
}

static void connect_options_apply(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    const struct mqtt_settings *settings = conn->front->settings;
    uint16_t longest_s = (uint16_t)settings->keep_alive_max_s;
    uint16_t asked_s = packet->connect.keep_alive_s;
    bool is_v5 = conn->version == PROTO_MQTT_V5;
    uint32_t size_max =
        proto_mqtt_property_number(packet->properties, PROTO_MQTT_MAXIMUM_PACKET_SIZE, UINT32_MAX);
    if (size_max < conn->packet_size_max) conn->packet_size_max = size_max;
    conn->has_server_keep_alive = is_v5 && longest_s && (!asked_s || asked_s > longest_s);
    conn->keep_alive_s = conn->has_server_keep_alive ? longest_s : asked_s;
    conn->session_expiry_s =
        proto_mqtt_property_number(packet->properties, PROTO_MQTT_SESSION_EXPIRY,
                                   is_v5 || packet->connect.clean ? 0 : PROTO_MQTT_NEVER_EXPIRES);
    int64_t aliases =
        proto_mqtt_property_number(packet->properties, PROTO_MQTT_TOPIC_ALIAS_MAXIMUM, 0);
    conn->aliases_out_max =
        (uint16_t)(aliases < settings->aliases_max ? aliases : settings->aliases_max);
    conn->auth_method = auth_method_of(packet);
    conn->is_bridge = packet->connect.is_bridge;
}

void mqtt_connect_begin(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet,
                        struct rt_bytes encoded) {
    connect_options_apply(conn, packet);
    if (conn->net.home->is_stopping)
        return mqtt_conn_end_with_code(conn, PROTO_MQTT_SERVER_UNAVAILABLE, NULL);
    if (conn->net.admission.refusal)
        return mqtt_conn_end_with_code(conn,
                                       conn->net.admission.is_unavailable
                                           ? PROTO_MQTT_SERVER_UNAVAILABLE
                                           : PROTO_MQTT_QUOTA_EXCEEDED,
                                       conn->net.admission.refusal);
    if (conn->auth_method == AUTH_METHODS)
        return mqtt_conn_end_with_code(conn, PROTO_MQTT_BAD_AUTH_METHOD,
                                       "the methods are token and basic");
    if (!connect_rate_try_admit(conn->front))
        return mqtt_conn_end_with_code(
            conn, PROTO_MQTT_CONNECTION_RATE_EXCEEDED,
            "more clients connect than geminga.mqttMaxConnectsPerSecond allows");
    rt_buf_append(&conn->connect, encoded);
    mqtt_conn_set_state(conn, MQTT_CONN_AWAITS_RULES);
    if (mqtt_conn_rules(conn)) mqtt_connect_apply_rules(conn);
}
