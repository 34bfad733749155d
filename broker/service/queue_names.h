// Recognises the topics of AMQP's queues by name or record, without loading them.
//
// Loop: any.
#ifndef GEMINGA_BROKER_SERVICE_QUEUE_NAMES_H
#define GEMINGA_BROKER_SERVICE_QUEUE_NAMES_H

#include "broker/names/topic.h"
#include "broker/service/service.h"
#include "broker/topic/queue_topic.h"
#include "runtime/json/json.h"

// Whether the name may become that of an AMQP queue's topic. Automatic creation does not partition
// such a topic: if the queue is declared later, the partitions would hide its topic from the
// clients of all other protocols.
static inline bool broker_name_may_get_queue(const struct broker_service *service,
                                             const struct broker_name *name) {
    return rt_bytes_starts_with(name->local, RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX)) &&
           broker_service_address(service, "amqp") != NULL;
}

// Like broker_resolve_partitions (resolve.h) without `creates`, for the topic of a new queue. Fails
// with RT_ETOOBIG, and sets `why`, if the topic does not exist and the tenant has no capacity for
// it.
struct broker_partitions_query;
void broker_resolve_new_queue(struct broker_service *service, const struct broker_name *name,
                              struct broker_partitions_query *query);

// Returns why a topic with these properties must not be deleted, or NULL.
static inline const char *broker_queue_deletion_refusal(const json_t *properties) {
    const json_t *id = json_object_get(properties, BROKER_QUEUE_ID_PROPERTY);
    return json_string_length(id) ? BROKER_QUEUE_REFUSAL : NULL;
}

#endif
