// A namespace is inherited if its record lists several clusters and lacks the mark that release 0.4
// writes. Its regions may use the same names for independent work, so AMQP's queues, Kafka's
// groups, definitions and deletions stay local until the operator asks for more.
#ifndef GEMINGA_BROKER_INHERITED_H
#define GEMINGA_BROKER_INHERITED_H

#include "broker/json.h"

#define BROKER_NAMESPACE_SHARES "geminga_shares"

struct broker_namespaces;

static inline bool broker_record_is_inherited(const json_t *space) {
    return json_array_size(json_object_get(space, "replication_clusters")) > 1 &&
           !json_is_true(json_object_get(space, BROKER_NAMESPACE_SHARES));
}

// Adds the mark to the record of a namespace, if it lists several clusters.
static inline void broker_record_share(json_t *space) {
    if (broker_record_is_inherited(space))
        json_object_set_new(space, BROKER_NAMESPACE_SHARES, json_true());
}

// `full` is "tenant/namespace". False if the namespace was not read. In
// catalog/policies/namespaces.c.
bool broker_namespace_is_inherited(const struct broker_namespaces *namespaces,
                                   struct rt_bytes full);

#endif
