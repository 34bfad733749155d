// ACLs, the credentials of SCRAM, and quotas.
#ifndef GEMINGA_PROTO_KAFKA_SECURITY_H
#define GEMINGA_PROTO_KAFKA_SECURITY_H

#include "proto/kafka/common.h"

// clang-format off

// DESCRIBE ACLS

PROTO_KAFKA_STRUCT(describe_acls_request,
    (int8, resource_type_filter),
    (string, resource_name_filter, .nullable = true),
    (int8, pattern_type_filter, .initial = 3),
    (string, principal_filter, .nullable = true),
    (string, host_filter, .nullable = true),
    (int8, operation),
    (int8, permission_type));
PROTO_KAFKA_STRUCT(describe_acls_response_acl,
    (string, principal),
    (string, host),
    (int8, operation),
    (int8, permission_type));
PROTO_KAFKA_STRUCT(describe_acls_response_resource,
    (int8, resource_type),
    (string, resource_name),
    (int8, pattern_type, .initial = 3),
    (array(describe_acls_response_acl), acls));
PROTO_KAFKA_STRUCT(describe_acls_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_acls_response_resource), resources));
PROTO_KAFKA_API(describe_acls, "DescribeAcls", 29, 1, 3, 2);

// CREATE ACLS

PROTO_KAFKA_STRUCT(create_acls_request_creation,
    (int8, resource_type),
    (string, resource_name),
    (int8, resource_pattern_type, .initial = 3),
    (string, principal),
    (string, host),
    (int8, operation),
    (int8, permission_type));
PROTO_KAFKA_STRUCT(create_acls_request,
    (array(create_acls_request_creation), creations));
PROTO_KAFKA_STRUCT(create_acls_response_result,
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(create_acls_response,
    (int32, throttle_time_ms),
    (array(create_acls_response_result), results));
PROTO_KAFKA_API(create_acls, "CreateAcls", 30, 1, 3, 2);

// DELETE ACLS

PROTO_KAFKA_STRUCT(delete_acls_request,
    (array(describe_acls_request), filters));
PROTO_KAFKA_STRUCT(delete_acls_response_acl,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int8, resource_type),
    (string, resource_name),
    (int8, pattern_type, .initial = 3),
    (string, principal),
    (string, host),
    (int8, operation),
    (int8, permission_type));
PROTO_KAFKA_STRUCT(delete_acls_response_result,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(delete_acls_response_acl), matching_acls));
PROTO_KAFKA_STRUCT(delete_acls_response,
    (int32, throttle_time_ms),
    (array(delete_acls_response_result), filter_results));
PROTO_KAFKA_API(delete_acls, "DeleteAcls", 31, 1, 3, 2);

// DESCRIBE USER SCRAM CREDENTIALS

PROTO_KAFKA_STRUCT(describe_user_scram_credentials_request_user,
    (string, name));
PROTO_KAFKA_STRUCT(describe_user_scram_credentials_request,
    (array(describe_user_scram_credentials_request_user), users, .nullable = true));
PROTO_KAFKA_STRUCT(describe_user_scram_credentials_response_info,
    (int8, mechanism),
    (int32, iterations));
PROTO_KAFKA_STRUCT(describe_user_scram_credentials_response_result,
    (string, user),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_user_scram_credentials_response_info), credential_infos));
PROTO_KAFKA_STRUCT(describe_user_scram_credentials_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_user_scram_credentials_response_result), results));
PROTO_KAFKA_API(describe_user_scram_credentials, "DescribeUserScramCredentials", 50, 0, 0, 0);

// ALTER USER SCRAM CREDENTIALS

PROTO_KAFKA_STRUCT(alter_user_scram_credentials_request_deletion,
    (string, name),
    (int8, mechanism));
PROTO_KAFKA_STRUCT(alter_user_scram_credentials_request_upsertion,
    (string, name),
    (int8, mechanism),
    (int32, iterations),
    (bytes, salt),
    (bytes, salted_password));
PROTO_KAFKA_STRUCT(alter_user_scram_credentials_request,
    (array(alter_user_scram_credentials_request_deletion), deletions),
    (array(alter_user_scram_credentials_request_upsertion), upsertions));
PROTO_KAFKA_STRUCT(alter_user_scram_credentials_response_result,
    (string, user),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(alter_user_scram_credentials_response,
    (int32, throttle_time_ms),
    (array(alter_user_scram_credentials_response_result), results));
PROTO_KAFKA_API(alter_user_scram_credentials, "AlterUserScramCredentials", 51, 0, 0, 0);

// DESCRIBE CLIENT QUOTAS

PROTO_KAFKA_STRUCT(describe_client_quotas_request_component,
    (string, entity_type),
    (int8, match_type),
    (string, match, .nullable = true));
PROTO_KAFKA_STRUCT(describe_client_quotas_request,
    (array(describe_client_quotas_request_component), components),
    (boolean, strict));
PROTO_KAFKA_STRUCT(describe_client_quotas_response_entity,
    (string, entity_type),
    (string, entity_name, .nullable = true));
PROTO_KAFKA_STRUCT(describe_client_quotas_response_value,
    (string, key),
    (float64, value));
PROTO_KAFKA_STRUCT(describe_client_quotas_response_entry,
    (array(describe_client_quotas_response_entity), entity),
    (array(describe_client_quotas_response_value), values));
PROTO_KAFKA_STRUCT(describe_client_quotas_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_client_quotas_response_entry), entries, .nullable = true));
PROTO_KAFKA_API(describe_client_quotas, "DescribeClientQuotas", 48, 0, 1, 1);

// ALTER CLIENT QUOTAS

PROTO_KAFKA_STRUCT(alter_client_quotas_request_op,
    (string, key),
    (float64, value),
    (boolean, remove));
PROTO_KAFKA_STRUCT(alter_client_quotas_request_entry,
    (array(describe_client_quotas_response_entity), entity),
    (array(alter_client_quotas_request_op), ops));
PROTO_KAFKA_STRUCT(alter_client_quotas_request,
    (array(alter_client_quotas_request_entry), entries),
    (boolean, validate_only));
PROTO_KAFKA_STRUCT(alter_client_quotas_response_entry,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_client_quotas_response_entity), entity));
PROTO_KAFKA_STRUCT(alter_client_quotas_response,
    (int32, throttle_time_ms),
    (array(alter_client_quotas_response_entry), entries));
PROTO_KAFKA_API(alter_client_quotas, "AlterClientQuotas", 49, 0, 1, 1);
// clang-format on

#endif
