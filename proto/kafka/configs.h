// The configuration of topics, brokers and groups.
#ifndef GEMINGA_PROTO_KAFKA_CONFIGS_H
#define GEMINGA_PROTO_KAFKA_CONFIGS_H

#include "proto/kafka/common.h"

// clang-format off

// DESCRIBE CONFIGS

PROTO_KAFKA_STRUCT(describe_configs_request_resource,
    (int8, resource_type),
    (string, resource_name),
    (strings, configuration_keys, .nullable = true));
PROTO_KAFKA_STRUCT(describe_configs_request,
    (array(describe_configs_request_resource), resources),
    (boolean, include_synonyms),
    (boolean, include_documentation, .since = 3));
PROTO_KAFKA_STRUCT(describe_configs_response_synonym,
    (string, name),
    (string, value, .nullable = true),
    (int8, source));
PROTO_KAFKA_STRUCT(describe_configs_response_config,
    (string, name),
    (string, value, .nullable = true),
    (boolean, read_only),
    (int8, config_source, .initial = -1),
    (boolean, is_sensitive),
    (array(describe_configs_response_synonym), synonyms),
    (int8, config_type, .since = 3),
    (string, documentation, .since = 3, .nullable = true));
PROTO_KAFKA_STRUCT(describe_configs_response_result,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int8, resource_type),
    (string, resource_name),
    (array(describe_configs_response_config), configs));
PROTO_KAFKA_STRUCT(describe_configs_response,
    (int32, throttle_time_ms),
    (array(describe_configs_response_result), results));
PROTO_KAFKA_API(describe_configs, "DescribeConfigs", 32, 1, 4, 4);

// ALTER CONFIGS

PROTO_KAFKA_STRUCT(alter_configs_request_config,
    (string, name),
    (string, value, .nullable = true));
PROTO_KAFKA_STRUCT(alter_configs_request_resource,
    (int8, resource_type),
    (string, resource_name),
    (array(alter_configs_request_config), configs));
PROTO_KAFKA_STRUCT(alter_configs_request,
    (array(alter_configs_request_resource), resources),
    (boolean, validate_only));
PROTO_KAFKA_STRUCT(alter_configs_response_resource,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int8, resource_type),
    (string, resource_name));
PROTO_KAFKA_STRUCT(alter_configs_response,
    (int32, throttle_time_ms),
    (array(alter_configs_response_resource), responses));
PROTO_KAFKA_API(alter_configs, "AlterConfigs", 33, 0, 2, 2);

// INCREMENTAL ALTER CONFIGS

PROTO_KAFKA_STRUCT(incremental_alter_configs_request_config,
    (string, name),
    (int8, config_operation),
    (string, value, .nullable = true));
PROTO_KAFKA_STRUCT(incremental_alter_configs_request_resource,
    (int8, resource_type),
    (string, resource_name),
    (array(incremental_alter_configs_request_config), configs));
PROTO_KAFKA_STRUCT(incremental_alter_configs_request,
    (array(incremental_alter_configs_request_resource), resources),
    (boolean, validate_only));
PROTO_KAFKA_STRUCT(incremental_alter_configs_response,
    (int32, throttle_time_ms),
    (array(alter_configs_response_resource), responses));
PROTO_KAFKA_API(incremental_alter_configs, "IncrementalAlterConfigs", 44, 0, 1, 1);

// LIST CONFIG RESOURCES

PROTO_KAFKA_STRUCT(list_config_resources_request,
    (int8s, resource_types, .since = 1));
PROTO_KAFKA_STRUCT(list_config_resources_response_resource,
    (string, resource_name),
    (int8, resource_type, .since = 1, .initial = 16));
PROTO_KAFKA_STRUCT(list_config_resources_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (array(list_config_resources_response_resource), config_resources));
PROTO_KAFKA_API(list_config_resources, "ListConfigResources", 74, 0, 1, 0);
// clang-format on

#endif
