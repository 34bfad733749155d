// Gives a connection its session: at CONNECT, which may take it over, and at a claim.
#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/resident_size.h"

enum {
    // The gateway of an unclaimed connection may still have its DISCONNECT, which cancels the will.
    // So a new connection waits until the old one has been unclaimed for this long.
    CLAIM_TIMEOUT_MS = 2000,
    // Polled because a connection waits for several things that send no notification: this broker's
    // copy of the users, the shard's former owner, and the claim of an earlier connection.
    CLAIM_POLL_MS = 50,
    LOGIN_TIMEOUT_MS = 2000,  // for a new password, which the front may know before this broker
    CLOCK_DOUBT_MS = 30000,   // the time of a CONNECT is off by its way, and by the skew of clocks
    SMALL_WILL_BYTES = 1024,  // a full shard still accepts this from a returning device
    TAKEOVER_BURST_S = 10     // a client id may use up the take-overs of so many seconds at once
};

struct mqtt_admission {
    struct mqtt_attachment *conn;
    struct mqtt_session_connect connect;
    struct rt_bytes client;
    size_t size;  // of the allocation
    uint64_t opened_ns;
    uint64_t password_id;  // as in struct mqtt_device_facts, also without authorization
    bool clean_start, is_repeated;
    struct rt_timer check;
    uint8_t memory[];  // of the texts and the will
};

static void on_recheck_timer(struct rt_timer *timer) {
    mqtt_attachment_wake(rt_container_of(timer, struct mqtt_admission, check)->conn);
}

static struct rt_bytes copy_into(struct rt_writer *w, struct rt_bytes bytes) {
    rt_write_bytes(w, bytes);
    return RT_BYTES(w->at - bytes.size, bytes.size);
}

void mqtt_admission_open(struct mqtt_attachment *conn, struct mqtt_connection_id id,
                         const struct mqtt_connect *connect) {
    const struct mqtt_device_facts *device = &connect->device;
    struct mqtt_engine *engine = conn->engine;
    struct mqtt_message will = connect->will;
    will.client = RT_BYTES(NULL, 0);                                   // the session has it
    will.role = conn->password_id ? device->role : RT_BYTES(NULL, 0);  // only of a stored user
    size_t will_size = connect->has_will ? mqtt_message_size(&will) : 0;
    size_t size = device->client.size + device->role.size + device->role_list.size + will_size;
    struct mqtt_admission *admission = conn->admission = rt_alloc(sizeof(*admission) + size);
    admission->conn = conn;
    admission->opened_ns = rt_loop_now(engine->shard->loop);
    admission->password_id = device->password_id;
    admission->size = sizeof(*admission) + size;
    mqtt_usage_add(&conn->served->requests, admission->size);
    admission->clean_start = connect->clean_start;
    admission->is_repeated = connect->is_repeated;
    admission->connect = (struct mqtt_session_connect){
        .id = id,
        .time_ms = mqtt_engine_wall_ms(engine) - connect->age_ms,
        .expiry_s = (uint32_t)mqtt_lesser(connect->session_expiry_s,
                                          (uint64_t)engine->settings->session_expiry_max_s),
        .will_delay_s = connect->will_delay_s};
    struct rt_writer w = rt_writer_over(admission->memory, size);
    admission->client = copy_into(&w, device->client);
    admission->connect.role = copy_into(&w, device->role);
    admission->connect.role_list = copy_into(&w, device->role_list);
    admission->connect.will = RT_BYTES(w.at, will_size);
    if (will_size) mqtt_message_write(&w, &will);
    rt_timer_init(&admission->check, engine->shard->loop, on_recheck_timer, "mqtt.admit");
}

void mqtt_admission_close(struct mqtt_attachment *conn) {
    if (!conn->admission) return;
    rt_timer_cancel(&conn->admission->check);
    mqtt_usage_remove(&conn->served->requests, conn->admission->size);
    rt_free(conn->admission);
    conn->admission = NULL;
}

static bool session_awaits_connection(const struct mqtt_session *session,
                                      struct mqtt_connection_id id) {
    return session && session->is_connected && !session->attachment && !session->is_orphan &&
           session->connection.front == id.front && session->connection.number == id.number;
}

// Returns false if the tenant has no capacity for the device. Superusers count too.
static bool tenant_admits_device(struct mqtt_attachment *conn, bool is_established) {
    return broker_tenant_use(&conn->tenant, conn->engine->server->service,
                             conn->served->space->name,
                             &(struct broker_tenant_client){.is_established = is_established});
}

static void session_attach(struct mqtt_attachment *conn, struct mqtt_session *session,
                           enum mqtt_phase phase) {
    assert(session->is_connected && !session->attachment);
    (void)tenant_admits_device(conn, true);
    rt_timer_cancel(&session->timer);
    session->attachment = conn;
    conn->session = session;
    conn->phase = phase;
    mqtt_session_forget_checks(session);
    conn->answer = (struct mqtt_connected){.session_present = session->was_present,
                                           .session_expiry_s = session->expiry_s};
    mqtt_pipeline_open(conn);
    for (const struct mqtt_subscription *at = session->subscriptions; at; at = at->next) {
        if (at->group) mqtt_sharing_join(conn, at);
        if (at->is_of_sys) mqtt_sys_request_stats(conn->served);
    }
    mqtt_delivering_assign_ids(conn);
    conn->mark = mqtt_shard_current_batch(conn->engine->shard);
}

// Whether the log has lost a change that the device was told of. A former owner of the shard may
// wrongly conclude that too, which is harmless: it cannot write.
static bool was_rolled_back(const struct mqtt_engine *engine, const struct mqtt_session *session,
                            struct mqtt_stamp stamp) {
    bool has_reconnected = session->attachment || session->connected_ms >= engine->loaded.life_ms;
    bool is_same_log = stamp.life_ms >= engine->shard->created_ms;
    return !has_reconnected && is_same_log && stamp.life_ms != engine->loaded.life_ms &&
           stamp.entry > engine->loaded.entry;
}

// Ends the session, since only a CONNACK without "session present" tells a device that it has to
// subscribe again.
static void rolled_back_session_end(struct mqtt_attachment *conn, struct mqtt_session *session) {
    mqtt_session_warn(session, "session was ended: a restore has undone its latest changes");
    mqtt_count(conn->engine->server, MQTT_STATISTIC_ROLLED_BACK_SESSIONS, 1);
    mqtt_session_end(conn->engine, session, PROTO_MQTT_ADMINISTRATIVE_ACTION);
    mqtt_attachment_close(conn, PROTO_MQTT_ADMINISTRATIVE_ACTION);
}

void mqtt_admission_claim(struct mqtt_attachment *conn, struct mqtt_connection_id id,
                          struct rt_bytes client, struct mqtt_stamp stamp) {
    struct mqtt_session *session =
        mqtt_sessions_find(&conn->engine->sessions, conn->served->space, client);
    if (session && was_rolled_back(conn->engine, session, stamp))
        rolled_back_session_end(conn, session);
    else if (session_awaits_connection(session, id))
        session_attach(conn, session, MQTT_PHASE_OPEN);
    else if (session && session->is_connected)
        mqtt_attachment_close(conn, PROTO_MQTT_SESSION_TAKEN_OVER);
    else
        mqtt_attachment_close(conn, PROTO_MQTT_UNSPECIFIED_ERROR);
}

// CHECKS. A refused CONNECT changes nothing.

// Whether the connection's role may take the session. Devices keep their sessions when
// authentication is switched on or off.
static bool role_may_take_over(const struct mqtt_attachment *conn,
                               const struct mqtt_session *session) {
    struct rt_bytes owner = mqtt_session_actor(session).role, role = conn->admission->connect.role;
    return !owner.size || rt_bytes_equal(owner, role) ||
           (!role.size && !conn->engine->server->config->authenticates);
}

// Whether the device has given up this CONNECT while it waited, and has connected again. Within one
// gateway the connection numbers decide, which also order CONNECTs of the same millisecond.
static bool has_newer_connection(const struct mqtt_attachment *conn,
                                 const struct mqtt_session *session) {
    const struct mqtt_connection_id id = conn->admission->connect.id;
    if (id.front == session->connection.front) return id.number <= session->connection.number;
    return conn->admission->connect.time_ms < session->connected_ms &&
           session->connected_ms <= mqtt_engine_wall_ms(conn->engine);
}

// Whether the will of a repeated CONNECT may already be published: the first CONNECT may have been
// accepted and then taken over. Only a session whose latest connection is much older rules that
// out. If the result is true, the device has to connect again.
static bool will_may_have_been_published(const struct mqtt_admission *admission,
                                         const struct mqtt_session *session) {
    return admission->is_repeated && admission->connect.will.size &&
           !(session && session->connected_ms + CLOCK_DOUBT_MS < admission->connect.time_ms);
}

static bool session_has_live_connection(const struct mqtt_session *session) {
    return session->attachment && !session->attachment->has_disconnect;
}

// Limits the rate of takeovers: two devices with one client id would replace each other for ever,
// as fast as they can.
static bool takeover_is_too_soon(struct mqtt_attachment *conn, const struct mqtt_session *session) {
    uint64_t rate = (uint64_t)conn->engine->settings->takeovers_per_s;
    uint64_t now_ns = rt_loop_now(conn->engine->shard->loop);
    if (!rate || !session_has_live_connection(session)) return false;
    conn->takeover_debt_ns =
        mqtt_greater(session->attachment->takeover_debt_ns, now_ns) + RT_NS_PER_S / rate;
    return conn->takeover_debt_ns > now_ns + TAKEOVER_BURST_S * RT_NS_PER_S;
}

// A returning device is admitted even if memory is used up, since only it can empty its inbox.
static bool has_memory(const struct mqtt_attachment *conn, const struct mqtt_session *session) {
    const struct mqtt_admission *admission = conn->admission;
    const struct mqtt_sessions *sessions = &conn->engine->sessions;
    if (session && admission->connect.will.size <= SMALL_WILL_BYTES) return true;
    size_t more = rt_resident_size(admission->connect.will.size);
    if (!session) more += mqtt_session_bytes(admission->client.size);
    return sessions->count < sessions->slots_max && mqtt_space_admits(conn->served, more);
}

static uint8_t refusal_of(struct mqtt_attachment *conn, const struct mqtt_session *session) {
    if (!has_memory(conn, session)) {
        const struct rt_bytes space = conn->served->space->name;
        if (rt_log_allows(&conn->engine->log_limit, MQTT_LISTENER))
            rt_log_warn(
                MQTT_LISTENER,
                "device was refused: sessions have used up geminga.mqttMaxShardSessionBytes "
                "or the tenant's memory namespace=%.*s shard=%u",
                (int)space.size, (const char *)space.data, conn->engine->shard->index);
        return PROTO_MQTT_QUOTA_EXCEEDED;
    }
    if (conn->admission->connect.will.size && mqtt_publisher_is_overfull(conn->served->publisher))
        return PROTO_MQTT_QUOTA_EXCEEDED;
    if (will_may_have_been_published(conn->admission, session))
        return PROTO_MQTT_SERVER_UNAVAILABLE;
    if (!session) return PROTO_MQTT_SUCCESS;
    if (!role_may_take_over(conn, session)) {
        mqtt_session_warn(session, "device was refused: the session belongs to another role");
        return PROTO_MQTT_NOT_AUTHORIZED;
    }
    if (has_newer_connection(conn, session)) return PROTO_MQTT_SERVER_UNAVAILABLE;
    if (takeover_is_too_soon(conn, session)) {
        mqtt_session_warn(session, "device was refused: several devices seem to use its client id");
        return PROTO_MQTT_CONNECTION_RATE_EXCEEDED;
    }
    return PROTO_MQTT_SUCCESS;
}

// Whether the session's unclaimed connection may still cancel its will, or publish through the
// shard's former owner.
static bool former_conn_may_still_act(const struct mqtt_engine *engine,
                                      const struct mqtt_session *session) {
    if (!session || !session->is_connected || session->attachment) return false;
    return mqtt_shard_awaits_former_owner(engine->shard) ||
           (session->will && rt_loop_now(engine->shard->loop) <
                                 session->unclaimed_ns + CLAIM_TIMEOUT_MS * RT_NS_PER_MS);
}

// ACCEPTING

// Ends the session's older connection with all consequences. Returns whether the session goes on.
static bool session_take_over(struct mqtt_attachment *conn, struct mqtt_session *session) {
    if (session_has_live_connection(session))
        mqtt_count(conn->engine->server, MQTT_STATISTIC_TAKEOVERS, 1);
    if (!conn->admission->clean_start)
        return mqtt_session_disconnect(conn->engine, session, PROTO_MQTT_SESSION_TAKEN_OVER);
    mqtt_session_end(conn->engine, session, PROTO_MQTT_SESSION_TAKEN_OVER);
    return false;
}

// Whether to report an unused session as new after a recovery, as if it had been discarded (MQTT
// 3.1.1, section 4.1). The recovery may have lost the device's original session, and the device may
// have missed the CONNACK that said so.
static bool unused_session_counts_as_new(const struct mqtt_attachment *conn,
                                         const struct mqtt_session *session) {
    return conn->engine->shard->was_recovered && !session->was_present && !session->subscriptions &&
           !session->inbox.count && !(session->received && session->received->count);
}

static void session_admit(struct mqtt_attachment *conn, struct mqtt_session *session) {
    struct mqtt_admission *admission = conn->admission;
    struct mqtt_sessions *sessions = &conn->engine->sessions;
    if (session && session_take_over(conn, session)) {
        admission->connect.was_present = !unused_session_counts_as_new(conn, session);
        // Keeps the later time: the shard's former owner may have known of a later removal of the
        // user than this broker does.
        admission->connect.owner_since_ms =
            mqtt_greater(admission->connect.owner_since_ms, session->owner_since_ms);
    } else {
        session = mqtt_record_create(sessions, conn->served->space, admission->client);
        mqtt_session_init_timer(conn->engine, session);
    }
    mqtt_record_connect(sessions, session, &admission->connect);
    session_attach(conn, session, MQTT_PHASE_ACCEPTING);
}

// Returns NULL also for a session whose end is due and whose timer is late.
static struct mqtt_session *find_session(const struct mqtt_attachment *conn) {
    struct mqtt_session *session =
        mqtt_sessions_find(&conn->engine->sessions, conn->served->space, conn->admission->client);
    if (!session || (session->is_connected && !session->is_orphan)) return session;
    bool lasts = mqtt_session_disconnect(conn->engine, session, PROTO_MQTT_ADMINISTRATIVE_ACTION);
    return lasts ? session : NULL;
}

// Returns the code that refuses the CONNECT, or 0. An existing session is not taken over while the
// permission for its will cannot be checked.
static uint8_t permission_refusal(struct mqtt_attachment *conn) {
    const struct mqtt_admission *admission = conn->admission;
    const struct mqtt_actor actor = {.client = admission->client,
                                     .role = admission->connect.role,
                                     .role_list = admission->connect.role_list};
    if (!mqtt_rules_space_exists(conn->served->watch.rules)) return PROTO_MQTT_SERVER_UNAVAILABLE;
    struct rt_reader r = rt_reader_over(admission->connect.will);
    struct mqtt_message will = {0};
    if (admission->connect.will.size) mqtt_message_read(&r, &will);
    rt_err err = mqtt_attachment_check_connect(conn, actor, will.topic);
    if (err == RT_EACCESS) return PROTO_MQTT_NOT_AUTHORIZED;
    struct mqtt_session *session =
        mqtt_sessions_find(&conn->engine->sessions, conn->served->space, actor.client);
    conn->may_connect = !err && !(session && mqtt_will_awaits_rules(session));
    return conn->may_connect ? PROTO_MQTT_SUCCESS : PROTO_MQTT_SERVER_UNAVAILABLE;
}

// Whether this broker knows the device's password, and when its user name was last removed. Stores
// that time in the connection, so that a new user of that name does not inherit the former user's
// session.
static bool login_confirm_on_this_broker(struct mqtt_admission *admission) {
    const struct mqtt_server *server = admission->conn->engine->server;
    struct mqtt_session_connect *connect = &admission->connect;
    struct broker_access_cache access_cache = {.password_id = admission->password_id};
    struct broker_removal removal;
    if (!server->config->authenticates) return true;
    if (broker_access_cache_check_login(server->service, &access_cache, connect->role) ||
        broker_removal_find(broker_service_tables(server->service), connect->role, &removal))
        return false;
    connect->owner_since_ms = (uint64_t)removal.ms + 1;
    return true;
}

void mqtt_admission_decide(struct mqtt_attachment *conn) {
    struct mqtt_admission *admission = conn->admission;
    if (mqtt_attachment_awaits_log_capacity(conn)) return;
    const bool lacks_login = !login_confirm_on_this_broker(admission);
    if (lacks_login && rt_loop_now(conn->engine->shard->loop) <
                           admission->opened_ns + LOGIN_TIMEOUT_MS * RT_NS_PER_MS)
        return rt_timer_after(&admission->check, CLAIM_POLL_MS * RT_NS_PER_MS);
    // The gateway's copy of the users or this broker's lags, so the device should retry.
    conn->answer.code = lacks_login ? PROTO_MQTT_SERVER_UNAVAILABLE : permission_refusal(conn);
    if (conn->answer.code) return mqtt_attachment_close(conn, conn->answer.code);
    struct mqtt_session *session = find_session(conn);
    if (session_awaits_connection(session, conn->admission->connect.id)) {
        session_attach(conn, session,
                       MQTT_PHASE_ACCEPTING);  // the first answer was lost with its link
        return;
    }
    conn->answer.code = refusal_of(conn, session);
    if (!conn->answer.code && !tenant_admits_device(conn, session && session->is_connected))
        conn->answer.code = PROTO_MQTT_QUOTA_EXCEEDED;
    if (conn->answer.code)
        mqtt_attachment_close(conn, conn->answer.code);
    else if (former_conn_may_still_act(conn->engine, session))
        rt_timer_after(&conn->admission->check, CLAIM_POLL_MS * RT_NS_PER_MS);
    else
        session_admit(conn, session);
}
