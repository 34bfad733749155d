#include "broker/listeners/websocket/websocket.h"

#include <assert.h>
#include <string.h>

#include "broker/listeners/websocket/session.h"
#include "broker/service/identity.h"
#include "broker/service/identity/role_account.h"
#include "broker/service/listener.h"
#include "broker/service/reach/reach.h"

struct broker_websockets {
    struct broker_service *service;
    struct websocket_limits limits;
    size_t sockets_max, expanded_max, session_count;
    struct websocket_role *roles;  // uthash by name
    struct rt_list sessions;
    struct rt_task *closed;
};

static void close_if_done(struct broker_websockets *sockets) {
    if (!sockets->closed || sockets->session_count) return;
    assert(rt_list_is_empty(&sockets->sessions));
    rt_defer(sockets->service->loop, sockets->closed);
    rt_free(sockets);
}

// ROLES

// Returns NULL if the role may have no more WebSockets.
static struct websocket_role *role_acquire(struct broker_websockets *sockets, const char *given) {
    struct websocket_role *role = NULL;
    const char *name = given ? given : "";
    size_t size = strlen(name);
    HASH_FIND(hh, sockets->roles, name, size, role);
    if (sockets->session_count >= sockets->sockets_max ||
        (given && role && 2 * role->sockets >= sockets->sockets_max))
        return NULL;
    if (!role) {
        role = rt_alloc_zero(1, sizeof(*role) + size);
        role->expanded_max = sockets->expanded_max;
        memcpy(role->name, name, size);
        HASH_ADD_KEYPTR(hh, sockets->roles, role->name, size, role);
    }
    role->sockets++;
    sockets->session_count++;
    return role;
}

static void role_release(struct broker_websockets *sockets, struct websocket_role *role) {
    sockets->session_count--;
    if (--role->sockets) return;
    HASH_DEL(sockets->roles, role);
    rt_free(role);
}

// SESSIONS

static void session_free(struct rt_task *task) {
    struct websocket_session *session = rt_container_of(task, struct websocket_session, closed);
    struct broker_websockets *sockets = session->sockets;
    rt_list_remove(&session->link);
    role_release(sockets, session->role);
    broker_tenant_uses_end(&session->tenant);
    rt_account_drop(session->account);
    session->kind->release(session);
    close_if_done(sockets);
}

static void session_close(struct websocket_session *session) {
    session->phase = WEBSOCKET_CLOSING;
    broker_expiry_stop(&session->expiry);
    rt_task_init(&session->closed, session_free, "websocket.session");
    session->kind->close(session);
}

void websocket_session_disconnected(struct websocket_connection *conn) {
    session_close(rt_container_of(conn, struct websocket_session, conn));
}

void websocket_session_fail(struct websocket_session *session, enum websocket_error error) {
    static const char *const texts[] = {[WEBSOCKET_BAD_JSON] = "Failed to de-serialize from JSON",
                                        [WEBSOCKET_NOT_AUTHENTICATED] =
                                            "Failed to authenticate client",
                                        [WEBSOCKET_NOT_AUTHORIZED] = "Client is not authorized",
                                        [WEBSOCKET_BAD_PAYLOAD] = "Invalid payload encoding",
                                        [WEBSOCKET_UNKNOWN_ERROR] = "Unknown error"};
    bool is_denied = error == WEBSOCKET_NOT_AUTHENTICATED || error == WEBSOCKET_NOT_AUTHORIZED;
    websocket_connection_send_close(
        &session->conn, is_denied ? WEBSOCKET_POLICY : WEBSOCKET_BAD_DATA, texts[error]);
}

// A session that is still opening is left to a later check.
static void on_user_login_revoked(struct broker_expiry *expiry) {
    struct websocket_session *session = rt_container_of(expiry, struct websocket_session, expiry);
    if (session->phase != WEBSOCKET_OPEN) return;
    broker_expiry_stop(expiry);
    websocket_session_fail(session, WEBSOCKET_NOT_AUTHENTICATED);
}

static const char *why_of(const struct broker_handle_result *result) {
    return *result->why ? result->why : result->text;
}

void websocket_session_ended(struct websocket_session *session,
                             const struct broker_handle_result *result) {
    if (session->phase != WEBSOCKET_OPEN) return;
    if (result->status == BROKER_HANDLE_NOT_AUTHENTICATED)
        return websocket_session_fail(session, WEBSOCKET_NOT_AUTHENTICATED);
    if (result->status == BROKER_HANDLE_NOT_AUTHORIZED)
        return websocket_session_fail(session, WEBSOCKET_NOT_AUTHORIZED);
    websocket_connection_send_close(&session->conn, WEBSOCKET_SERVER_ERROR, why_of(result));
}

// Returns the HTTP status as Pulsar's proxy does, except that the proxy answers 500 to refusals
// that it does not know.
static int status_of(const struct websocket_session *session, enum broker_handle_status status) {
    switch (status) {
    case BROKER_HANDLE_INVALID: return 400;
    case BROKER_HANDLE_NOT_AUTHENTICATED: return 401;
    case BROKER_HANDLE_NOT_AUTHORIZED: return 403;
    case BROKER_HANDLE_NOT_FOUND: return 404;
    case BROKER_HANDLE_BUSY:
    case BROKER_HANDLE_FENCED:
    case BROKER_HANDLE_SCHEMA: return 409;
    case BROKER_HANDLE_TOO_BIG: return 413;
    case BROKER_HANDLE_FULL:
    case BROKER_HANDLE_OVERLOADED: return 429;
    // The topic takes no messages here, as when it is terminated; or a consumer's options do not
    // suit it.
    case BROKER_HANDLE_NOT_ALLOWED: return session->kind->publishes ? 503 : 409;
    case BROKER_HANDLE_QUOTA:
    case BROKER_HANDLE_TERMINATED:
    case BROKER_HANDLE_UNAVAILABLE:
    case BROKER_HANDLE_CLOSED: return 503;
    case BROKER_HANDLE_TIMED_OUT: return 504;
    case BROKER_HANDLE_OK: break;
    }
    return 500;
}

static void refuse(struct rt_http_request *request, int status, const char *what, const char *why) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s%s", what, why);
    rt_buf_append(&text, RT_BYTES("", 1));
    rt_http_reply_reason(request, status, (const char *)text.data);
    rt_buf_fini(&text);
}

bool websocket_session_opened(struct websocket_session *session,
                              const struct broker_handle_result *result) {
    struct rt_http_request *request = session->request;
    if (session->phase != WEBSOCKET_OPENING) return false;
    session->request = NULL;
    if (!result->status) {
        session->phase = WEBSOCKET_OPEN;
        websocket_connection_accept(&session->conn, request, &session->sockets->limits,
                                    &session->kind->events);
        session->conn.account = session->account;
        rt_http_set_account(request, session->account);
        return true;
    }
    refuse(request, status_of(session, result->status),
           "Failed to create producer/consumer: ", why_of(result));
    session_close(session);
    return false;
}

// Returns NULL if the role may have no more WebSockets.
static struct websocket_role *principal_role_acquire(struct broker_websockets *sockets,
                                                     const struct broker_principal *principal) {
    struct rt_buf name = {0};
    if (broker_principal_is_superuser(principal)) return role_acquire(sockets, NULL);
    rt_buf_print(&name, "role %s", principal->role ? principal->role : "");
    rt_buf_append(&name, RT_BYTES("", 1));
    struct websocket_role *role = role_acquire(sockets, (const char *)name.data);
    rt_buf_fini(&name);
    return role;
}

// Returns the account of the topic's tenant. A socket with several topics has that of its role.
static struct rt_account *account_get(struct rt_loop *loop, const char *topic, const char *role) {
    struct broker_name name;
    if (!topic || broker_name_parse(rt_bytes_of(topic), &name))
        return broker_role_account_get(loop, role);
    return rt_account_get(rt_loop_machine(loop), name.tenant);
}

// The HTTP server has checked the permission on the topic of the path.
static bool tenant_admits(const struct broker_websockets *sockets,
                          const struct broker_websocket_target *target,
                          struct broker_tenant_uses *uses) {
    const struct broker_tenant_client client = {.role = target->user.role,
                                                .role_list = target->user.lists.client};
    struct broker_name name;
    return !target->topic || broker_name_parse(rt_bytes_of(target->topic), &name) ||
           broker_tenant_use(uses, sockets->service, name.tenant, &client);
}

static void session_open(struct broker_websockets *sockets, struct rt_http_request *request,
                         const struct broker_websocket_target *target,
                         const struct broker_principal *principal) {
    struct rt_why why = {{0}};
    struct websocket_role *role = principal_role_acquire(sockets, principal);
    if (!role)
        return rt_http_reply_reason(request, 503,
                                    "The broker or this role has the maximum number of WebSockets "
                                    "(geminga.maxWebSockets)");
    struct broker_tenant_uses tenant = {0};
    if (!tenant_admits(sockets, target, &tenant)) {
        rt_http_reply_reason(request, 429, broker_tenant_has_no_connections);
        return role_release(sockets, role);
    }
    const struct websocket_opening opening = {sockets->service, &target->user, role, request,
                                              target};
    struct websocket_session *session = target->kind == BROKER_WEBSOCKET_PRODUCER
                                            ? websocket_producer_new(&opening, &why)
                                            : websocket_consumer_new(&opening, &why);
    if (!session) {
        refuse(request, 400, "Invalid query params: ", why.text);
        broker_tenant_uses_end(&tenant);
        return role_release(sockets, role);
    }
    rt_http_upgrade_expect(request);
    session->role = role;
    session->tenant = tenant;
    session->account = account_get(sockets->service->loop, target->topic, principal->role);
    session->sockets = sockets;
    session->request = request;
    broker_expiry_init(&session->expiry, sockets->service->loop, sockets->service->auth,
                       on_user_login_revoked);
    broker_expiry_watch(&session->expiry, BROKER_EXPIRY_CLIENT, target->user.role,
                        target->password_id);
    rt_list_push_back(&sockets->sessions, &session->link);
}

void broker_websocket_serve(struct broker_websockets *sockets, struct rt_http_request *request,
                            const struct broker_websocket_target *target) {
    struct broker_principal principal;
    const char *problem = websocket_handshake_problem(request);
    if (problem) return rt_http_reply_reason(request, 400, problem);
    if (sockets->closed) return rt_http_reply_reason(request, 503, "The broker is stopping");
    if (broker_reach_problem(sockets->service))
        return rt_http_reply_reason(request, 503, broker_stepped_aside);
    broker_principal_init(&principal, sockets->service, NULL);
    broker_principal_assume(&principal, target->user.role, NULL);
    broker_principal_set_role_lists(&principal, target->user.lists);
    session_open(sockets, request, target, &principal);
    broker_principal_fini(&principal);
}

// OPENING AND CLOSING

struct broker_websockets *broker_websockets_open(struct broker_service *service,
                                                 const struct broker_websockets_options *options) {
    struct broker_websockets *sockets = RT_NEW(struct broker_websockets);
    sockets->service = service;
    sockets->limits = options->limits;
    sockets->sockets_max = options->sockets_max;
    sockets->expanded_max = options->expanded_max;
    rt_list_init(&sockets->sessions);
    return sockets;
}

void broker_websockets_dismiss(struct broker_websockets *sockets, const char *why) {
    rt_list_each_safe (node, &sockets->sessions) {
        struct websocket_session *session = rt_container_of(node, struct websocket_session, link);
        if (session->phase == WEBSOCKET_OPEN)
            websocket_connection_end(&session->conn, WEBSOCKET_GOING_AWAY, why);
        if (session->phase != WEBSOCKET_OPENING) continue;
        rt_http_reply_reason(session->request, 503, why);
        session_close(session);
    }
}

void broker_websockets_close(struct broker_websockets *sockets, struct rt_task *closed) {
    sockets->closed = closed;
    broker_websockets_dismiss(sockets, "The broker is stopping");
    close_if_done(sockets);
}
