// The records of a vhost as definitions that are replicated between clusters (README.md). Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_DEFINITIONS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_DEFINITIONS_H

#include "broker/listeners/amqp/topology/model.h"
#include "runtime/json/json.h"

// KEYS. A key is a NUL-terminated string.

// Writes the record's key into `key`, replacing its content. The record must have the ids under
// which it is replicated.
const char *amqp_definition_key(const struct amqp_record *record, struct rt_buf *key);
// Returns the key by which the cluster with the id `own` reports that it has seen an equal
// definition with the id `other`.
const char *amqp_twin_key(uint64_t own, uint64_t other, struct rt_buf *key);
bool amqp_twin_key_parse(const char *key, uint64_t *own, uint64_t *other);

typedef void amqp_definition_key_fn(void *context, const char *key);
// Visits the keys of a record; a record that is not replicated has none. `visits_all`: visits every
// key under which any cluster may have sent it.
void amqp_definition_keys_visit(const struct amqp_item *item, bool visits_all,
                                amqp_definition_key_fn *visit, void *context);

// VALUES

// What a vhost has under a key.
struct amqp_definition {
    const struct amqp_item *item;  // NULL: nothing
    struct amqp_record record;     // of the item, with the ids of the key
};
struct amqp_definition amqp_definition_find(const struct amqp_model *model, const char *key);
// Returns the exchange or stored queue with this id or alias, or NULL.
const struct amqp_end *amqp_definition_end(const struct amqp_model *model, uint64_t id);

json_t *amqp_definition_value(const struct amqp_record *record);
// The record borrows from `memory`. Fails with RT_ECORRUPT if the value is invalid or does not
// match the key.
rt_err amqp_definition_decode(const char *key, const json_t *value, struct rt_buf *memory,
                              struct amqp_record *record);

#endif
