#include "broker/listeners/registry/routes.h"

#include "broker/listeners/registry/operations.h"

#define AT_ONCE(step) BROKER_OP_DESCRIBE, .run = (step), .need = REGISTRY_AT_ONCE
#define READS(step) BROKER_OP_DESCRIBE, .run = (step), .need = REGISTRY_SYNCED
#define WRITES(operation, step) BROKER_OP_##operation, .run = (step), .need = REGISTRY_TURN

const struct registry_route registry_routes[] = {
    {"GET", "/", AT_ONCE(registry_get_empty_object)},
    {"GET", "/contexts", AT_ONCE(registry_get_contexts)},
    {"GET", "/schemas", READS(registry_get_schemas)},
    {"GET", "/schemas/types", AT_ONCE(registry_get_types)},
    {"GET", "/schemas/ids/:item", AT_ONCE(registry_get_by_id)},
    {"GET", "/schemas/ids/:item/schema", AT_ONCE(registry_get_by_id), .is_raw = true},
    {"GET", "/schemas/ids/:item/subjects", READS(registry_get_id_subjects)},
    {"GET", "/schemas/ids/:item/versions", READS(registry_get_id_versions)},
    {"GET", "/schemas/guids/:item", READS(registry_get_by_guid)},
    {"GET", "/subjects", READS(registry_get_subjects)},
    {"POST", "/subjects/:subject", READS(registry_look_up)},
    {"DELETE", "/subjects/:subject", WRITES(DELETE, registry_delete_subject)},
    {"GET", "/subjects/:subject/versions", READS(registry_get_versions)},
    {"POST", "/subjects/:subject/versions", WRITES(WRITE, registry_register)},
    {"GET", "/subjects/:subject/versions/:item", READS(registry_get_version)},
    {"DELETE", "/subjects/:subject/versions/:item", WRITES(DELETE, registry_delete_version)},
    {"GET", "/subjects/:subject/versions/:item/schema", READS(registry_get_version),
     .is_raw = true},
    {"GET", "/subjects/:subject/versions/:item/referencedby", READS(registry_get_referrers)},
    {"POST", "/compatibility/subjects/:subject/versions", READS(registry_test_candidate)},
    {"POST", "/compatibility/subjects/:subject/versions/:item", READS(registry_test_candidate)},
    {"GET", "/config", READS(registry_get_config)},
    {"PUT", "/config", WRITES(ALTER_CONFIGS, registry_put_config)},
    {"DELETE", "/config", WRITES(ALTER_CONFIGS, registry_delete_config)},
    {"GET", "/config/:subject", READS(registry_get_config)},
    {"PUT", "/config/:subject", WRITES(ALTER_CONFIGS, registry_put_config)},
    {"DELETE", "/config/:subject", WRITES(ALTER_CONFIGS, registry_delete_config)},
    {"GET", "/mode", READS(registry_get_mode)},
    {"PUT", "/mode", WRITES(ALTER, registry_put_mode)},
    {"DELETE", "/mode", WRITES(ALTER, registry_delete_mode)},
    {"GET", "/mode/:subject", READS(registry_get_mode)},
    {"PUT", "/mode/:subject", WRITES(ALTER, registry_put_mode)},
    {"DELETE", "/mode/:subject", WRITES(ALTER, registry_delete_mode)},
};
const size_t registry_route_count = sizeof(registry_routes) / sizeof(registry_routes[0]);
