// Schema versions. An entry refers to its schema by a version number that is valid only in its
// cluster. A replicator registers the schema in the other cluster and puts that cluster's version
// into the entry. See docs/protocols/pulsar-geo-replication.md, 5.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SCHEMA_VERSIONS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SCHEMA_VERSIONS_H

#include "broker/topic/topic.h"
#include "client/producer.h"

struct replication_schemas {
    struct broker_topic *topic;
    // Called when a schema was registered, or with `why` if that has failed.
    void (*copied)(struct replication_schemas *self, const char *why);
    bool passes_deleted;  // a schema that was deleted here has the empty version, and is no error
    struct replicated_schema *known;  // private from here: uthash by version here
    struct schema_copy *copy;         // the one being registered, or NULL
};

// Returns false if the schema is not registered yet. `remote` is valid until schemas_forget.
bool replication_schemas_find(const struct replication_schemas *self, struct rt_bytes local,
                              struct rt_bytes *remote);
// Registers a schema in the other cluster; `copied` follows in a later turn unless schemas_forget
// is called before.
void replication_schemas_copy(struct replication_schemas *self, struct client_producer *producer,
                              struct rt_bytes local);
static inline bool replication_schemas_are_busy(const struct replication_schemas *self) {
    return self->copy != NULL;
}
void replication_schemas_forget(struct replication_schemas *self);  // the producer is being closed

#endif
