// ApiVersions: tells a client the APIs and versions of all modules.
#include <ctype.h>

#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/core/request.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/session.h"

enum { FIRST_WITH_SOFTWARE = 3, SOFTWARE_TEXT_MAX = 64, FEATURES = 3 };

// Kafka's rule: letters and digits, with dots and hyphens between them.
static bool software_text_is_valid(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        bool is_inner = i > 0 && i + 1 < text.size;
        if (!isalnum(text.data[i]) && !(is_inner && (text.data[i] == '.' || text.data[i] == '-')))
            return false;
    }
    return text.size > 0;
}

static int software_text_clamped_size(struct rt_bytes text) {
    return text.size < SOFTWARE_TEXT_MAX ? (int)text.size : SOFTWARE_TEXT_MAX;
}

static bool client_software_remember(struct kafka_conn *conn,
                                     const struct proto_kafka_api_versions_request *body) {
    struct rt_bytes name = body->client_software_name, version = body->client_software_version;
    if (!software_text_is_valid(name) || !software_text_is_valid(version)) return false;
    if (strcmp(conn->software, KAFKA_LISTENER) == 0)
        conn->software = rt_arena_print(
            &conn->arena, "%.*s %.*s", software_text_clamped_size(name), (const char *)name.data,
            software_text_clamped_size(version), (const char *)version.data);
    return true;
}

static void api_key_append(struct proto_kafka_api_versions_response *response,
                           const struct kafka_handler *handler) {
    size_t at = response->api_keys_count++;
    response->api_keys[at].api_key = handler->api->key;
    response->api_keys[at].min_version = handler->version_min;
    response->api_keys[at].max_version = handler->version_max;
}

// FEATURES

static void feature_append(struct proto_kafka_api_versions_response *response, const char *name,
                           int16_t level) {
    size_t at = response->supported_features_count++;
    response->finalized_features_count++;
    response->supported_features[at].name = response->finalized_features[at].name =
        rt_bytes_of(name);
    response->supported_features[at].min_version = 1;
    response->supported_features[at].max_version = level;
    response->finalized_features[at].min_version_level = level;
    response->finalized_features[at].max_version_level = level;
}

// Lists the features. Tools check the group features before they use the newer kinds of group. A
// producer assumes that all brokers have the features with the highest epoch.
static void features_list(struct kafka_request *request) {
    struct proto_kafka_api_versions_response *response = request->response;
    response->supported_features =
        rt_arena_zero(&request->arena, FEATURES, sizeof(*response->supported_features));
    response->finalized_features =
        rt_arena_zero(&request->arena, FEATURES, sizeof(*response->finalized_features));
    response->finalized_features_epoch = 1;
    feature_append(response, "group.version", 1);
    feature_append(response, "share.version", 1);
    if (request->server->transaction_machines) feature_append(response, "transaction.version", 2);
}

// THE API

// A request in an unknown version has no body, and is answered in version 0, which every client can
// read.
static void versions_handle(struct kafka_request *request) {
    struct proto_kafka_api_versions_response *response = request->response;
    response->api_keys =
        rt_arena_zero(&request->arena, KAFKA_API_KEYS, sizeof(*response->api_keys));
    if (!request->body) {
        request->header.api_version = 0;
        response->error_code = PROTO_KAFKA_UNSUPPORTED_VERSION;
        api_key_append(response, request->handler);
    } else if (request->header.api_version >= FIRST_WITH_SOFTWARE &&
               !client_software_remember(request->conn, request->body)) {
        response->error_code = PROTO_KAFKA_INVALID_REQUEST;
    }
    for (size_t key = 0; !response->error_code && key < KAFKA_API_KEYS; key++) {
        if (request->server->handlers[key])
            api_key_append(response, request->server->handlers[key]);
    }
    if (request->header.api_version >= FIRST_WITH_SOFTWARE) features_list(request);
    kafka_request_answer(request);
}

static const struct kafka_handler handler = {&proto_kafka_api_versions_api, 0, 4,
                                             .handle = versions_handle, .precedes_login = true};

const struct kafka_module kafka_versions_module = {.handlers = &handler, .handler_count = 1};
