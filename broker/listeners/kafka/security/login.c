#include "broker/listeners/kafka/security/login.h"

#include "broker/listeners/kafka/core/names.h"
#include "broker/service/identity/sasl.h"
#include "broker/service/identity/scram.h"
#include "proto/decimal.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/session.h"
#include "runtime/text/comma_list.h"

enum { MS_PER_S = 1000 };

// The first two are in the order of broker_scram_kinds.
enum mechanism { SCRAM_SHA_256, SCRAM_SHA_512, PLAIN, OAUTHBEARER, MECHANISMS };
static const char *const mechanism_names[MECHANISMS] = {"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN",
                                                        "OAUTHBEARER"};

// One login, from SaslHandshake to its result.
struct login {
    struct kafka_conn *conn;
    enum mechanism mechanism;
    struct kafka_request *request;  // awaits its answer; NULL also if the frames are bare
    struct rt_arena arena;
    struct rt_bytes space;  // "tenant/namespace"; empty: the listener's
    struct rt_bytes user;
    struct broker_scram scram;
    uint64_t password_id;       // of the user's hash for SCRAM
    struct rt_bytes signature;  // the last message of SCRAM
    bool is_waiting;            // for the check of the secret
};

// MECHANISMS

static enum mechanism mechanism_named(struct rt_bytes name) {
    enum mechanism mechanism = SCRAM_SHA_256;
    while (mechanism < MECHANISMS && !rt_bytes_equal(name, rt_bytes_of(mechanism_names[mechanism])))
        mechanism++;
    return mechanism;
}

bool kafka_sasl_mechanism_is_known(struct rt_bytes name) {
    return mechanism_named(name) < MECHANISMS;
}

static bool mechanism_is_allowed(const struct kafka_settings *settings, enum mechanism mechanism) {
    const char *list = settings->sasl_mechanisms;
    if (mechanism == MECHANISMS) return false;
    for (struct rt_bytes name; (name = rt_comma_list_next(&list)).size;) {
        if (mechanism_named(name) == mechanism) return true;
    }
    return !settings->sasl_mechanisms[0];
}

// ANSWERS

static void login_free(struct login *login) {
    login->conn->states[KAFKA_SECURITY] = NULL;
    login->conn->takes_bare_frame = NULL;
    rt_arena_fini(&login->scram.arena);
    rt_arena_fini(&login->arena);
    rt_free(login);
}

static void login_reply(struct login *login, struct rt_bytes message, uint64_t lifetime_ms) {
    struct kafka_request *request = login->request;
    login->request = NULL;
    if (!request) {
        struct rt_writer length = rt_writer_over(
            rt_conn_reserve(&login->conn->net.stream, sizeof(uint32_t)), sizeof(uint32_t));
        rt_write_be32(&length, (uint32_t)message.size);
        return rt_conn_send(&login->conn->net.stream, message);
    }
    struct proto_kafka_sasl_authenticate_response *response = request->response;
    response->auth_bytes = message;
    response->session_lifetime_ms = (int64_t)lifetime_ms;
    kafka_request_answer(request);
}

// Closes the connection without a refusal. Clients take a refusal as final, but retry after a
// disconnection.
static void login_abandon(struct login *login, const char *why) {
    kafka_conn_close(login->conn, why);
    if (login->request) kafka_request_end_silently(login->request);
    login_free(login);
}

static void login_refuse(struct login *login, const char *why) {
    if (login->request) {
        struct proto_kafka_sasl_authenticate_response *response = login->request->response;
        response->error_code = PROTO_KAFKA_SASL_AUTHENTICATION_FAILED;
        response->error_message =
            rt_bytes_of(rt_arena_print(&login->arena, "Authentication failed: %s", why));
        login_reply(login, RT_BYTES_LITERAL(""), 0);
    }
    broker_listener_count(login->conn->server->listener, KAFKA_STATISTIC_FAILED_LOGINS, 1);
    login_abandon(login, why);
}

// Returns how long the login lasts: until the credentials expire, but at most `login_max_ms`.
static uint64_t login_lifetime_ms(const struct kafka_conn *conn) {
    uint64_t limit_ms = (uint64_t)conn->server->settings->login_max_ms;
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(conn->server->loop)) / RT_NS_PER_MS;
    uint64_t expires_s = conn->principal.expires_s;
    if (!expires_s || expires_s > (now_ms + INT32_MAX) / MS_PER_S) return limit_ms;
    uint64_t left_ms = expires_s * MS_PER_S > now_ms ? expires_s * MS_PER_S - now_ms : 1;
    return limit_ms && limit_ms < left_ms ? limit_ms : left_ms;
}

static void login_accept(struct login *login, struct rt_bytes message) {
    struct kafka_conn *conn = login->conn;
    uint64_t lifetime_ms = login_lifetime_ms(conn);
    conn->login_end_ns =
        lifetime_ms ? rt_loop_now(conn->server->loop) + lifetime_ms * RT_NS_PER_MS : 0;
    kafka_conn_mark_logged_in(conn);
    login_reply(login, message, lifetime_ms);
    login_free(login);
}

// Returns false after refusing the login. A second login cannot change the namespace.
static bool namespace_select(struct login *login) {
    struct kafka_conn *conn = login->conn;
    struct rt_bytes space = login->space;
    if (!space.size || rt_bytes_equal(space, rt_bytes_of(conn->space))) return true;
    if (conn->principal.is_known || !kafka_namespace_is_legal(space)) {
        login_refuse(login, "the namespace is invalid, or is not that of the first login");
        return false;
    }
    conn->space = rt_arena_text(&conn->arena, space);
    return true;
}

// Takes "user", "tenant/namespace" or "tenant/namespace/user" apart.
static void login_name_split(struct login *login, struct rt_bytes name) {
    struct rt_bytes rest = name;
    struct rt_bytes tenant = proto_text_take(&rest, '/');
    struct rt_bytes space = proto_text_take(&rest, '/');
    login->space = RT_BYTES(name.data, space.size ? tenant.size + 1 + space.size : 0);
    login->user = space.size ? rest : name;
}

// PASSWORDS AND TOKENS

static void on_secret_check_aborted(struct kafka_request *request) {
    broker_principal_stop(&request->conn->principal);
    login_abandon(request->conn->states[KAFKA_SECURITY], NULL);
}

static void on_secret_checked(struct broker_principal *principal, rt_err err, const char *why) {
    struct login *login =
        rt_container_of(principal, struct kafka_conn, principal)->states[KAFKA_SECURITY];
    if (err == RT_EACCESS || err == RT_EREFUSED) return login_refuse(login, why);
    if (err) return login_abandon(login, why);
    login_accept(login, login->signature.size ? login->signature : RT_BYTES_LITERAL(""));
}

static void principal_log_in(struct login *login, struct broker_login *given) {
    struct broker_principal *principal = &login->conn->principal;
    struct rt_why why = {{0}};
    given->peer = rt_conn_peer(&login->conn->net.stream);
    given->protocol = "kafka";
    given->done = on_secret_checked;
    rt_err err = principal->is_known ? broker_principal_renew(principal, given, &why)
                                     : broker_principal_login(principal, given, &why);
    if (err != RT_EAGAIN) return on_secret_checked(principal, err, why.text);
    login->is_waiting = true;
    if (login->request) login->request->hurry = on_secret_check_aborted;
}

static bool sasl_credentials_parse(struct login *login, struct rt_bytes message,
                                   struct broker_login *given) {
    if (login->mechanism == OAUTHBEARER) {
        login->space = broker_sasl_bearer_value(message, "namespace=");
        return broker_sasl_bearer_read(message, &login->arena, given);
    }
    if (!broker_sasl_plain_read(message, given) || !given->user.size) return false;
    login_name_split(login, given->user);
    given->user = login->user;
    return given->password.size > 0;
}

static void secret_check(struct login *login, struct rt_bytes message) {
    struct broker_login given = {0};
    if (!sasl_credentials_parse(login, message, &given))
        return login_refuse(login, "the message of SASL is malformed");
    if (namespace_select(login)) principal_log_in(login, &given);
}

// SCRAM

static void scram_begin(struct login *login, struct rt_bytes message) {
    login->scram.kind = &broker_scram_kinds[login->mechanism];
    if (!broker_scram_read_first(&login->scram, message))
        return login_refuse(login, "the first message of SCRAM is malformed");
    login_name_split(login, login->scram.user);
    if (!namespace_select(login)) return;
    const struct rt_bytes challenge = broker_scram_challenge_user(
        &login->scram, login->conn->server->service->auth, login->user, &login->password_id);
    if (!challenge.size) return login_abandon(login, "the users cannot be read now");
    login_reply(login, challenge, 0);
}

static void scram_finish(struct login *login, struct rt_bytes message) {
    struct broker_login given = {.user = login->user, .scram = login->scram.kind->mechanism};
    login->signature = broker_scram_verify(&login->scram, message);
    if (login->signature.size) given.proven_password_id = login->password_id;
    principal_log_in(login, &given);
}

// REQUESTS

static void message_handle(struct kafka_conn *conn, struct rt_bytes message) {
    struct login *login = conn->states[KAFKA_SECURITY];
    if (login->is_waiting) return kafka_conn_close(conn, "a message of SASL came out of turn");
    if (login->mechanism <= SCRAM_SHA_512)
        return (login->scram.kind ? scram_finish : scram_begin)(login, message);
    secret_check(login, message);
}

void kafka_sasl_authenticate_handle(struct kafka_request *request) {
    const struct proto_kafka_sasl_authenticate_request *body = request->body;
    struct proto_kafka_sasl_authenticate_response *response = request->response;
    struct login *login = request->conn->states[KAFKA_SECURITY];
    if (!login) {
        response->error_code = PROTO_KAFKA_ILLEGAL_SASL_STATE;
        response->error_message = RT_BYTES_LITERAL("SaslAuthenticate needs a SaslHandshake first");
        return kafka_request_answer(request);
    }
    login->request = request;
    message_handle(request->conn, body->auth_bytes);
}

static void mechanisms_list(struct kafka_request *request) {
    struct proto_kafka_sasl_handshake_response *response = request->response;
    response->mechanisms = rt_arena_zero(&request->arena, MECHANISMS, sizeof(struct rt_bytes));
    for (enum mechanism mechanism = SCRAM_SHA_256; mechanism < MECHANISMS; mechanism++) {
        if (mechanism_is_allowed(request->server->settings, mechanism))
            response->mechanisms[response->mechanisms_count++] =
                rt_bytes_of(mechanism_names[mechanism]);
    }
}

void kafka_sasl_handshake_handle(struct kafka_request *request) {
    const struct proto_kafka_sasl_handshake_request *body = request->body;
    struct proto_kafka_sasl_handshake_response *response = request->response;
    struct kafka_conn *conn = request->conn;
    enum mechanism mechanism = mechanism_named(body->mechanism);
    if (conn->endpoint->has_sasl) mechanisms_list(request);
    if (!conn->endpoint->has_sasl || conn->states[KAFKA_SECURITY]) {
        response->error_code = PROTO_KAFKA_ILLEGAL_SASL_STATE;
    } else if (!mechanism_is_allowed(request->server->settings, mechanism)) {
        response->error_code = PROTO_KAFKA_UNSUPPORTED_SASL_MECHANISM;
    } else {
        struct login *login = RT_NEW(struct login);
        login->conn = conn;
        login->mechanism = mechanism;
        conn->states[KAFKA_SECURITY] = login;
        if (request->header.api_version == 0) conn->takes_bare_frame = message_handle;
    }
    kafka_request_answer(request);
}

void kafka_login_forget(struct kafka_conn *conn) {
    struct login *login = conn->states[KAFKA_SECURITY];
    if (login) login_free(login);
}
