// Checks the permissions of a device. A gateway knows only patterns and grants, so the shard checks
// everything again, with the stored rules and users.
#include <stdio.h>

#include "broker/listeners/mqtt/shard/internal.h"

static void address_copy(const struct mqtt_attachment *conn, char text[UINT8_MAX + 1]) {
    snprintf(text, UINT8_MAX + 1, "%.*s", conn ? conn->address_size : 0,
             conn ? (const char *)conn->address : "");
}

static struct broker_access_cache access_cache_of(const struct mqtt_attachment *conn) {
    char address[UINT8_MAX + 1];
    address_copy(conn, address);
    return (struct broker_access_cache){.host = broker_host_of(address),
                                        .password_id = conn ? conn->password_id : 0};
}

void mqtt_session_forget_checks(struct mqtt_session *session) {
    if (!session->space->served->engine->server->config->authorizes) return;
    if (!session->access_cache) {
        session->access_cache = RT_NEW(struct broker_access_cache);
        session->space->memory_bytes += sizeof(*session->access_cache);
    }
    *session->access_cache = access_cache_of(session->attachment);
}

static struct mqtt_actor actor_of(struct mqtt_session *session, bool is_absent) {
    struct mqtt_actor actor = mqtt_session_actor(session);
    if (!session->access_cache) mqtt_session_forget_checks(session);
    actor.access_cache = session->access_cache;
    if (actor.access_cache) {
        actor.access_cache->is_absent = is_absent;
        actor.access_cache->ruling.rule = NULL;
    }
    return actor;
}

bool mqtt_attachment_lacks_login(struct mqtt_attachment *conn, struct rt_bytes role) {
    struct broker_access_cache first = {.password_id = conn->password_id};
    return conn->password_id && broker_access_cache_check_login(
                                    conn->engine->server->service,
                                    conn->session ? conn->session->access_cache : &first, role);
}

// Returns true if the device's login is no longer valid, and wakes the attachment, which ends its
// connection. The rules of a removed user are gone, or soon will be.
static bool conn_wake_if_login_invalid(struct mqtt_attachment *conn,
                                       const struct mqtt_actor *actor) {
    if (!conn || !conn->password_id || !mqtt_attachment_lacks_login(conn, actor->role))
        return false;
    conn->awaits_rules = true;
    mqtt_attachment_wake(conn);
    return true;
}

// Whether the user that the stored will names has been removed, and its rules with it. The check
// ignores the password.
static bool will_lacks_user(const struct mqtt_session *session) {
    const struct mqtt_server *server = session->space->served->engine->server;
    struct broker_access_cache any = {.password_id = 1};
    if (!session->will || !server->config->authorizes) return false;
    const struct rt_bytes user = mqtt_will_message(session->will).role;
    return user.size &&
           broker_access_cache_check_login(server->service, &any, user) == RT_ENOTFOUND;
}

// `conn` is NULL for a will.
static void denial_count_and_audit(const struct mqtt_served_space *served,
                                   const struct mqtt_attachment *conn,
                                   const struct mqtt_actor *actor, const char *action,
                                   struct rt_bytes resource) {
    const struct mqtt_server *server = served->engine->server;
    char address[UINT8_MAX + 1];
    address_copy(conn, address);
    mqtt_count(server, MQTT_STATISTIC_DENIED, 1);
    if (actor->access_cache)
        broker_access_cache_audit(server->service, actor->access_cache, actor->role,
                                  served->space->name,
                                  (struct broker_audit_event){.peer = address,
                                                              .protocol = MQTT_LISTENER,
                                                              .action = action,
                                                              .resource = resource});
}

rt_err mqtt_attachment_check_connect(struct mqtt_attachment *conn, struct mqtt_actor actor,
                                     struct rt_bytes will_name) {
    if (conn->served->allows_all) return RT_OK;
    struct broker_access_cache access_cache = access_cache_of(conn);
    actor.access_cache = &access_cache;
    rt_err err = mqtt_check_connect(conn->served->watch.rules, &actor);
    if (err == RT_EACCESS)
        denial_count_and_audit(conn->served, conn, &actor, "connect", actor.client);
    if (err || !will_name.size) return err;
    err = mqtt_check_will(conn->served->watch.rules, &actor, will_name);
    if (err == RT_EACCESS) denial_count_and_audit(conn->served, conn, &actor, "will", will_name);
    return err;
}

rt_err mqtt_session_check(struct mqtt_session *session, enum broker_operation operation,
                          struct rt_bytes name) {
    const struct mqtt_served_space *served = session->space->served;
    const bool publishes = operation == BROKER_OP_WRITE;
    if (!served->watch.rules) return RT_EAGAIN;
    const struct mqtt_actor actor = actor_of(session, false);
    if (conn_wake_if_login_invalid(session->attachment, &actor)) return RT_EAGAIN;
    if (!session->attachment && will_lacks_user(session)) return RT_EACCESS;
    rt_err err = publishes ? mqtt_check_publish(served->watch.rules, &actor, name)
                           : mqtt_check_subscribe(served->watch.rules, &actor, name);
    if (err == RT_EACCESS)
        denial_count_and_audit(served, session->attachment, &actor,
                               publishes ? "publish" : "subscribe", name);
    return err;
}

bool mqtt_session_may_receive(struct mqtt_session *session, const struct mqtt_message *message) {
    const struct mqtt_served_space *served = session->space->served;
    if (served->allows_all || !served->watch.rules) return true;
    const struct mqtt_actor actor = actor_of(session, !session->attachment);
    if (conn_wake_if_login_invalid(session->attachment, &actor)) return true;
    rt_err err = mqtt_check_delivery(served->watch.rules, &actor, message);
    if (err == RT_EAGAIN && session->attachment) {
        session->attachment->awaits_rules = true;
        mqtt_attachment_await_namespace(session->attachment);
    }
    return err != RT_EACCESS;
}

// Whether this broker cannot tell if the session's user was removed. A removed user's will must not
// be published.
static bool is_user_removal_unknown(struct mqtt_session *session) {
    const struct mqtt_server *server = session->space->served->engine->server;
    struct broker_removal removal;
    return server->config->authenticates &&
           broker_removal_find(broker_service_tables(server->service),
                               mqtt_session_actor(session).role, &removal) != RT_OK;
}

bool mqtt_will_awaits_rules(struct mqtt_session *session) {
    const struct mqtt_served_space *served = session->space->served;
    if (!session->will || session->is_orphan) return false;
    if (!mqtt_space_has_rules(served) || is_user_removal_unknown(session)) return true;
    if (served->allows_all) return false;
    const struct mqtt_actor actor = actor_of(session, false);
    const struct rt_bytes name = mqtt_will_message(session->will).topic;
    return mqtt_check_publish(served->watch.rules, &actor, name) == RT_EAGAIN;
}
