#include "broker/listeners/kafka/security/users.h"

#include "broker/listeners/kafka/security/managing.h"
#include "broker/service/identity/scram.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/security.h"

enum { SALT_BYTES_MAX = 1024 };

// A slash would be read as the end of a namespace when the user logs in.
static bool user_name_is_valid(struct rt_bytes name) {
    return kafka_security_name_is_valid(name) && !memchr(name.data, '/', name.size);
}

// DESCRIBING

static void user_describe(struct kafka_request *request, struct rt_bytes name,
                          const json_t *users) {
    struct proto_kafka_describe_user_scram_credentials_response *response = request->response;
    struct proto_kafka_describe_user_scram_credentials_response_result *user =
        &response->results[response->results_count++];
    const json_t *record = json_object_getn(users, (const char *)name.data, name.size);
    user->user = name;
    user->credential_infos =
        rt_arena_zero(&request->arena, BROKER_SCRAM_KINDS, sizeof(*user->credential_infos));
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        const json_t *verifier = json_object_get(record, broker_scram_kinds[i].mechanism);
        if (!verifier) continue;
        size_t at = user->credential_infos_count++;
        user->credential_infos[at].mechanism = (int8_t)(i + 1);
        user->credential_infos[at].iterations =
            (int32_t)json_integer_value(json_object_get(verifier, "iterations"));
    }
    if (record) return;
    user->error_code = PROTO_KAFKA_RESOURCE_NOT_FOUND;
    user->error_message = RT_BYTES_LITERAL("The user has no password");
}

static void on_users_read(struct kafka_request *request,
                          const struct kafka_security_result *result) {
    const struct proto_kafka_describe_user_scram_credentials_request *body = request->body;
    struct proto_kafka_describe_user_scram_credentials_response *response = request->response;
    json_t *users = result->value;
    response->error_code = result->error;
    response->error_message = result->message;
    if (result->error) return kafka_request_answer(request);
    response->results =
        rt_arena_zero(&request->arena, body->users_count + json_object_size(users) + 1,
                      sizeof(*response->results));
    for (size_t i = 0; i < body->users_count; i++)
        user_describe(request, body->users[i].name, users);
    for (void *at = json_object_iter(users); at && !body->users_count;
         at = json_object_iter_next(users, at))
        user_describe(request, rt_bytes_of(json_object_iter_key(at)), users);
    kafka_request_answer(request);
}

void kafka_describe_users_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_user_scram_credentials_request *body = request->body;
    if (body->users_count > KAFKA_SECURITY_ITEMS_MAX)
        return kafka_request_disconnect(request, "a request names too many users");
    json_t *names = body->users_count ? json_array() : NULL;
    for (size_t i = 0; i < body->users_count; i++) {
        if (user_name_is_valid(body->users[i].name))
            json_array_append_new(names, broker_json_text(body->users[i].name));
    }
    kafka_security_manage(request, BROKER_MANAGE_READ_USERS, NULL, names, on_users_read);
}

// CHANGING. Each user has one result, and its changes are stored all or none.

struct alteration {
    json_t *changes;  // for each result, an object of mechanisms
    size_t at;        // the result whose changes are being stored
};

static void user_refuse(struct kafka_request *request, size_t at, int16_t error,
                        struct rt_bytes why) {
    const struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    response->results[at].error_code = error;
    response->results[at].error_message = rt_arena_copy(&request->arena, why);
}

// Returns the index of the user's result, which is added if it is missing.
static size_t user_result_find(struct kafka_request *request, struct rt_bytes name) {
    struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    const struct alteration *alteration = request->state;
    for (size_t i = 0; i < response->results_count; i++) {
        if (rt_bytes_equal(response->results[i].user, name)) return i;
    }
    response->results[response->results_count].user = name;
    json_array_append_new(alteration->changes, json_object());
    return response->results_count++;
}

static bool password_is_acceptable(
    const struct proto_kafka_alter_user_scram_credentials_request_upsertion *password,
    const struct broker_scram_kind *kind) {
    return password->iterations >= BROKER_SCRAM_ITERATIONS_MIN &&
           password->iterations <= BROKER_SCRAM_ITERATIONS_MAX && password->salt.size &&
           password->salt.size <= SALT_BYTES_MAX &&
           password->salted_password.size == kind->digest_size;
}

// `password` NULL: the user's password for this mechanism is deleted.
static void change_add(
    struct kafka_request *request, struct rt_bytes name, int8_t mechanism,
    const struct proto_kafka_alter_user_scram_credentials_request_upsertion *password) {
    const struct alteration *alteration = request->state;
    size_t at = user_result_find(request, name);
    json_t *changes = json_array_get(alteration->changes, at);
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
    json_object_set_new(changes, kind->mechanism,
                        password ? broker_scram_verifier_new(kind, password->salt,
                                                             password->salted_password,
                                                             password->iterations)
                                 : json_null());
}

static void next_user_store(struct kafka_request *request);

static void on_user_stored(struct kafka_request *request,
                           const struct kafka_security_result *result) {
    struct alteration *alteration = request->state;
    if (result->error) user_refuse(request, alteration->at, result->error, result->message);
    alteration->at++;
    next_user_store(request);
}

static void next_user_store(struct kafka_request *request) {
    const struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    struct alteration *alteration = request->state;
    while (alteration->at < response->results_count && response->results[alteration->at].error_code)
        alteration->at++;
    if (alteration->at == response->results_count) {
        json_decref(alteration->changes);
        return kafka_request_answer(request);
    }
    kafka_security_manage(request, BROKER_MANAGE_CHANGE_USER,
                          rt_arena_text(&request->arena, response->results[alteration->at].user),
                          json_incref(json_array_get(alteration->changes, alteration->at)),
                          on_user_stored);
}

void kafka_alter_users_handle(struct kafka_request *request) {
    const struct proto_kafka_alter_user_scram_credentials_request *body = request->body;
    struct proto_kafka_alter_user_scram_credentials_response *response = request->response;
    size_t count = body->deletions_count + body->upsertions_count;
    if (count > KAFKA_SECURITY_ITEMS_MAX)
        return kafka_request_disconnect(request, "a request names too many users");
    struct alteration *alteration = rt_arena_zero(&request->arena, 1, sizeof(*alteration));
    alteration->changes = json_array();
    request->state = alteration;
    response->results = rt_arena_zero(&request->arena, count + 1, sizeof(*response->results));
    for (size_t i = 0; i < body->deletions_count; i++)
        change_add(request, body->deletions[i].name, body->deletions[i].mechanism, NULL);
    for (size_t i = 0; i < body->upsertions_count; i++)
        change_add(request, body->upsertions[i].name, body->upsertions[i].mechanism,
                   &body->upsertions[i]);
    next_user_store(request);
}
