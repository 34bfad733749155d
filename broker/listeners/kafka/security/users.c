#include "broker/listeners/kafka/security/users.h"

#include "broker/listeners/kafka/security/managing.h"
#include "broker/service/audit.h"
#include "broker/service/identity/scram.h"
#include "broker/service/manage/table_edits.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/security.h"

// A slash would be read as the end of a namespace when the user logs in.
static bool user_name_is_valid(struct rt_bytes name) {
    return kafka_security_name_is_valid(name) && !memchr(name.data, '/', name.size);
}

// `error` is a Kafka error code.
static void request_audit(struct kafka_request *request, struct rt_bytes name, int16_t error) {
    const bool is_denied = error == PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    const char *resource =
        rt_arena_print(&request->arena, "user %s", rt_arena_text(&request->arena, name));
    broker_service_audit(
        request->server->service,
        &(struct broker_audit_event){.kind = is_denied ? BROKER_AUDIT_DENIED : BROKER_AUDIT_CHANGED,
                                     .user = request->conn->principal.role,
                                     .peer = rt_conn_peer(&request->conn->net.stream),
                                     .protocol = "kafka",
                                     .action = request->handler->api->name,
                                     .resource = rt_bytes_of(resource),
                                     .failure = error && !is_denied ? proto_kafka_error_name(error)
                                                                    : NULL});
}

// DESCRIBING

// Adds the user's result to the response. Returns false, and adds none, if the user has no SCRAM
// hash.
static bool user_describe(struct kafka_request *request, struct rt_bytes name) {
    struct proto_kafka_describe_user_scram_credentials_response *response = request->response;
    struct proto_kafka_describe_user_scram_credentials_response_result *result =
        &response->results[response->results_count];
    const struct broker_user *user = NULL;
    json_t *password = NULL;
    rt_err err =
        broker_user_find(broker_service_tables(request->server->service), name, &user, &password);
    if (err && err != RT_ENOTFOUND) response->error_code = PROTO_KAFKA_REQUEST_TIMED_OUT;
    result->user = rt_arena_copy(&request->arena, name);
    result->credential_infos =
        rt_arena_zero(&request->arena, BROKER_SCRAM_KINDS, sizeof(*result->credential_infos));
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        const struct rt_bytes hash = broker_password_scram(password, &broker_scram_kinds[i]);
        if (!hash.size) continue;
        size_t at = result->credential_infos_count++;
        result->credential_infos[at].mechanism = (int8_t)(i + 1);
        result->credential_infos[at].iterations =
            (int32_t)broker_scram_verifier_of(hash).iterations;
    }
    json_decref(password);
    response->results_count += result->credential_infos_count > 0;
    return result->credential_infos_count > 0;
}

static rt_err users_describe(struct kafka_request *request) {
    const struct proto_kafka_describe_user_scram_credentials_request *body = request->body;
    struct proto_kafka_describe_user_scram_credentials_response *response = request->response;
    const struct broker_table *table = NULL;
    rt_err err = broker_tables_get(broker_service_tables(request->server->service),
                                   BROKER_TABLE_USERS, RT_BYTES_LITERAL(""), &table);
    if (err) return err;
    size_t count = body->users_count ? body->users_count : broker_table_count(table);
    response->results = rt_arena_zero(&request->arena, count + 1, sizeof(*response->results));
    for (size_t i = 0; i < body->users_count; i++) {
        if (user_describe(request, body->users[i].name)) continue;
        size_t at = response->results_count++;
        response->results[at].error_code = PROTO_KAFKA_RESOURCE_NOT_FOUND;
        response->results[at].error_message =
            RT_BYTES_LITERAL("The user has no password for SCRAM");
    }
    if (body->users_count) return RT_OK;
    const struct broker_entry *entry = NULL;
    for (struct rt_bytes after = {0}; !(err = broker_table_next(table, after, &entry));
         after = entry->key)
        (void)user_describe(request, entry->key);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

// A user is a role of the whole cluster, so the ACLs of a namespace give no right to see it.
void kafka_describe_users_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_user_scram_credentials_request *body = request->body;
    struct proto_kafka_describe_user_scram_credentials_response *response = request->response;
    if (body->users_count > KAFKA_SECURITY_ITEMS_MAX)
        return kafka_request_disconnect(request, "a request names too many users");
    if (!broker_principal_is_superuser(&request->conn->principal)) {
        response->error_code = PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        response->error_message = RT_BYTES_LITERAL("Only a superuser may read users");
        request_audit(request, RT_BYTES_LITERAL("*"), response->error_code);
    } else if (users_describe(request) || response->error_code) {
        response->error_code = PROTO_KAFKA_REQUEST_TIMED_OUT;
        response->error_message = RT_BYTES_LITERAL("The users cannot be read now");
        response->results_count = 0;
    }
    kafka_request_answer(request);
}

// CHANGING. Each user has one result, and its changes are stored all or none.

// The request's `state` is a JSON array with one object per result, keyed by mechanism.

static void user_refuse(struct kafka_request *request, size_t at, int16_t error,
                        struct rt_bytes why) {
    const struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    response->results[at].error_code = error;
    response->results[at].error_message = rt_arena_copy(&request->arena, why);
}

// Returns the index of the user's result, which is added if it is missing.
static size_t user_result_find(struct kafka_request *request, struct rt_bytes name) {
    struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    for (size_t i = 0; i < response->results_count; i++) {
        if (rt_bytes_equal(response->results[i].user, name)) return i;
    }
    response->results[response->results_count].user = name;
    json_array_append_new(request->state, json_object());
    return response->results_count++;
}

static bool password_is_acceptable(
    const struct proto_kafka_alter_user_scram_credentials_request_upsertion *password,
    const struct broker_scram_kind *kind) {
    return password->iterations >= BROKER_SCRAM_ITERATIONS_MIN &&
           password->iterations <= BROKER_SCRAM_ITERATIONS_MAX && password->salt.size &&
           password->salt.size <= BROKER_SCRAM_SALT_BYTES_MAX &&
           password->salted_password.size == kind->digest_size;
}

// If `password` is NULL, the user's password for this mechanism is deleted.
static void change_add(
    struct kafka_request *request, struct rt_bytes name, int8_t mechanism,
    const struct proto_kafka_alter_user_scram_credentials_request_upsertion *password) {
    size_t at = user_result_find(request, name);
    json_t *changes = json_array_get(request->state, at);
    if (mechanism < 1 || mechanism > BROKER_SCRAM_KINDS)
        return user_refuse(request, at, PROTO_KAFKA_UNSUPPORTED_SASL_MECHANISM,
                           RT_BYTES_LITERAL("The mechanism is unknown"));
    const struct broker_scram_kind *kind = &broker_scram_kinds[mechanism - 1];
    if (!user_name_is_valid(name) || (password && !password_is_acceptable(password, kind)))
        return user_refuse(
            request, at, PROTO_KAFKA_UNACCEPTABLE_CREDENTIAL,
            rt_bytes_of(
                "A user needs a name without a slash, a salt, and 4096 to 16384 iterations"));
    if (json_object_get(changes, kind->mechanism))
        return user_refuse(request, at, PROTO_KAFKA_DUPLICATE_RESOURCE,
                           RT_BYTES_LITERAL("The request changes a password twice"));
    struct rt_buf hash = {0};
    if (password)
        broker_scram_hash_print(kind, password->salt, password->salted_password,
                                (uint32_t)password->iterations, &hash);
    json_object_set_new(changes, kind->mechanism,
                        password ? rt_json_text(rt_buf_bytes(&hash)) : json_null());
    rt_buf_fini(&hash);
}

static void on_users_stored(struct kafka_request *request,
                            const struct kafka_security_result *result) {
    const struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    for (size_t at = 0, edit = 0; at < response->results_count; at++) {
        if (response->results[at].error_code) continue;
        const char *reason = NULL;
        const enum broker_manage_error error =
            result->error ? BROKER_MANAGE_OK
                          : broker_edit_error(json_array_get(result->value, edit++), &reason);
        if (result->error) user_refuse(request, at, result->error, result->message);
        if (error)
            user_refuse(request, at,
                        error == BROKER_MANAGE_NOT_FOUND ? PROTO_KAFKA_RESOURCE_NOT_FOUND
                                                         : PROTO_KAFKA_UNACCEPTABLE_CREDENTIAL,
                        rt_bytes_of(reason));
        else
            request_audit(request, response->results[at].user, result->error);
    }
    kafka_request_answer(request);
}

static void users_store(struct kafka_request *request) {
    const struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    json_t *edits = json_array();
    for (size_t at = 0; at < response->results_count; at++) {
        if (!response->results[at].error_code)
            json_array_append_new(edits, json_pack("{so sO}", "name",
                                                   rt_json_text(response->results[at].user),
                                                   "scram", json_array_get(request->state, at)));
    }
    json_decref(request->state);
    request->state = NULL;
    kafka_security_manage_start(request, BROKER_MANAGE_EDIT_USERS, edits, on_users_stored);
}

void kafka_alter_users_handle(struct kafka_request *request) {
    const struct proto_kafka_alter_user_scram_credentials_request *body = request->body;
    struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    size_t count = body->deletions_count + body->upsertions_count;
    if (count > KAFKA_SECURITY_ITEMS_MAX)
        return kafka_request_disconnect(request, "a request names too many users");
    request->state = json_array();
    response->results = rt_arena_zero(&request->arena, count + 1, sizeof(*response->results));
    for (size_t i = 0; i < body->deletions_count; i++)
        change_add(request, body->deletions[i].name, body->deletions[i].mechanism, NULL);
    for (size_t i = 0; i < body->upsertions_count; i++)
        change_add(request, body->upsertions[i].name, body->upsertions[i].mechanism,
                   &body->upsertions[i]);
    users_store(request);
}
