// Schemas that clients ask for, or bring after they have attached. The caller has checked the
// permission: to look the topic up, or to produce to it.
//
// Loop: the topic's for service_schema_register, any for the others.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_SCHEMAS_H
#define GEMINGA_BROKER_SERVICE_ATTACH_SCHEMAS_H

#include "broker/names/topic.h"
#include "broker/service/attach/attach.h"
#include "broker/types/schema.h"

// The results are valid during `answered`.
struct service_schema_request {
    struct service_request request;
    struct rt_bytes version;             // as messages name it; empty: the client has no schema
    struct proto_pulsar_schema schema;   // of service_schema_get
    const struct broker_schema *stored;  // the same in the registry's form
    // The registry's error behind a refusal, if any: RT_ENOTFOUND if there is no such schema,
    // RT_EINVAL if the schema is invalid, RT_EUNSUPPORTED if the topic's rule does not permit it.
    rt_err cause;
};

// Gets a version of the schema, or the latest if `version` is NULL. Refuses with
// BROKER_REASON_NO_TOPIC if there is no such schema.
void service_schema_get(struct broker_service *service, struct rt_bytes topic,
                        const struct rt_bytes *version, struct service_schema_request *request);

// For a producer that sends messages with a schema that it did not begin with. Finds the version of
// the schema, or stores it as a new one if the topic's rules permit that. `principal` is borrowed
// until `released`, and may be NULL.
void service_schema_register(struct broker_service *service, struct broker_principal *principal,
                             struct rt_bytes topic, const struct proto_pulsar_schema *schema,
                             struct service_schema_request *request);

// For a client that has no producer, and puts the schema version into its entries itself. Finds the
// version of the schema, or stores it as a new one if the topic's rule permits that. Unlike
// service_schema_register it stores every type, and never treats a version as lost under
// schemaLedgerForceRecovery. `topic` is a topic or partition of this broker. Refuses with
// BROKER_REASON_NOT_READY if it cannot be loaded (topic_load.h). Both arguments are copied.
void service_schema_store(struct broker_service *service, const struct broker_name *topic,
                          const struct broker_schema *schema,
                          struct service_schema_request *request);

#endif
