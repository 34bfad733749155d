// The start of a connection: versions and SASL.
#ifndef GEMINGA_PROTO_KAFKA_SESSION_H
#define GEMINGA_PROTO_KAFKA_SESSION_H

#include "proto/kafka/common.h"

// clang-format off

// API VERSIONS

PROTO_KAFKA_STRUCT(api_versions_request,
    (string, client_software_name, .since = 3),
    (string, client_software_version, .since = 3),
    (string, cluster_id, .since = 5, .nullable = true),
    (int32, node_id, .since = 5, .initial = -1));
PROTO_KAFKA_STRUCT(api_versions_response_api_key,
    (int16, api_key),
    (int16, min_version),
    (int16, max_version));
PROTO_KAFKA_STRUCT(api_versions_response_supported_feature,
    (string, name),
    (int16, min_version),
    (int16, max_version));
PROTO_KAFKA_STRUCT(api_versions_response_finalized_feature,
    (string, name),
    (int16, max_version_level),
    (int16, min_version_level));
PROTO_KAFKA_STRUCT(api_versions_response,
    (int16, error_code),
    (array(api_versions_response_api_key), api_keys),
    (int32, throttle_time_ms, .since = 1),
    (array(api_versions_response_supported_feature), supported_features,
     .since = 3, .tagged = true, .tag = 0),
    (int64, finalized_features_epoch, .since = 3, .tagged = true, .tag = 1, .initial = -1),
    (array(api_versions_response_finalized_feature), finalized_features,
     .since = 3, .tagged = true, .tag = 2));
PROTO_KAFKA_API(api_versions, "ApiVersions", 18, 0, 5, 3);

// SASL HANDSHAKE

PROTO_KAFKA_STRUCT(sasl_handshake_request,
    (string, mechanism));
PROTO_KAFKA_STRUCT(sasl_handshake_response,
    (int16, error_code),
    (strings, mechanisms));
PROTO_KAFKA_API(sasl_handshake, "SaslHandshake", 17, 0, 1, INT16_MAX);

// SASL AUTHENTICATE

PROTO_KAFKA_STRUCT(sasl_authenticate_request,
    (bytes, auth_bytes));
PROTO_KAFKA_STRUCT(sasl_authenticate_response,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (bytes, auth_bytes),
    (int64, session_lifetime_ms, .since = 1));
PROTO_KAFKA_API(sasl_authenticate, "SaslAuthenticate", 36, 0, 2, 2);
// clang-format on

#endif
