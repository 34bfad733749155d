// The schema registry: the versions of each topic's schema, stored as Pulsar stores them
// (proto/pulsar/schema_records.h). Used by the binary protocol and by the admin API.
//
// A definition that is stored already keeps its version. A new definition becomes the next version
// if the rules (compatibility.h) permit that it follows the others. Deleting a schema only hides
// its versions.
//
// A version whose ledger is lost counts as never stored, as in Pulsar: producers use another
// version or store a new one, and the next write removes the lost versions from the locator.
// Version numbers are never used twice.
//
// Loop: the context's. Operations are caller-owned and complete once, later.
#ifndef GEMINGA_BROKER_CATALOG_SCHEMAS_SCHEMAS_H
#define GEMINGA_BROKER_CATALOG_SCHEMAS_SCHEMAS_H

#include "broker/names/topic.h"
#include "broker/storage/log/managed.h"
#include "broker/types/schema.h"
#include "broker/types/topic_settings.h"
#include "proto/pulsar/pulsar.h"
#include "proto/pulsar/schema_records.h"
#include "runtime/digest/sha256.h"

struct broker_schemas {  // a plain value
    const struct managed_context *context;
    const struct ledger_recipe *recipe;  // of new ledgers
};

// The settings of a topic for schemas.
struct broker_schema_rule {
    enum broker_schema_strategy strategy;  // never BROKER_SCHEMA_UNDEFINED
    bool updates;                          // new versions may be stored
    bool demands;                          // producers need a schema if the topic has one
    // schemaLedgerForceRecovery: a version that cannot be read for any reason counts as lost.
    // Otherwise only one whose ledger or entry does not exist any more.
    bool forces;
    bool is_in_namespace;  // the id names the namespace, which it does not for a v1 topic
};
struct broker_schema_rule broker_schema_rule_of(const struct broker_settings *settings,
                                                const struct broker_name *topic);

// Returns the id in the registry, which all partitions of a topic share: tenant/namespace/topic,
// with the name of the topic encoded. A staging topic has the id of its target
// (broker/names/staging_topics.h).
void broker_schema_id(const struct broker_name *topic, struct rt_buf *id);

struct broker_schema_op;
typedef void broker_schema_done_fn(struct broker_schema_op *op, rt_err err);
struct broker_schema_op {
    const struct broker_schema *schemas;  // results, until broker_schema_op_fini
    size_t count;
    struct rt_why why;
    broker_schema_done_fn *done;  // private from here
    struct broker_schemas registry;
    unsigned kind;
    char *id, *path;
    struct broker_schema wanted;
    struct broker_schema_rule rule;
    struct broker_schema *found;
    struct rt_arena kept;  // memory of the members above

    // The locator (list of versions). Versions before `alive` are deleted.
    struct rt_arena arena;
    struct proto_schema_locator locator;
    int32_t node_version;
    int64_t node_made_zxid;
    bool has_node, is_numbered;
    size_t alive, at;  // at: the version that is being read
    bool compares;     // no version has the same hash, so definitions are compared
    // RT_OK: compatible with the versions that were compared so far. Otherwise `why` has the
    // reason.
    rt_err refusal;
    struct rt_arena looks;  // memory of the version that is being compared

    struct meta_record_op record;
    struct ledger_open open;
    struct ledger *ledger;
    struct ledger_read read;
    struct ledger_add add;
    struct ledger_op close;
    struct proto_schema_version next;  // being written
    uint8_t hash[RT_SHA256_SIZE];
    struct rt_buf bytes;
    rt_err err;
};
void broker_schema_op_fini(struct broker_schema_op *op);

// Ids and schemas are copied. Operations fail with RT_ENOTFOUND if the schema does not exist or is
// deleted, RT_EUNSUPPORTED if it is not compatible, and RT_EINVAL if the given schema is invalid.
// Other errors mean that the storage failed.
void broker_schema_get(const struct broker_schemas *registry, struct broker_schema_op *op,
                       struct rt_bytes id, int64_t version, broker_schema_done_fn *done);
void broker_schema_list(const struct broker_schemas *registry, struct broker_schema_op *op,
                        struct rt_bytes id, broker_schema_done_fn *done);  // oldest first
// Returns the version under which a schema is stored.
void broker_schema_find(const struct broker_schemas *registry, struct broker_schema_op *op,
                        struct rt_bytes id, const struct broker_schema *schema,
                        broker_schema_done_fn *done);
// Checks the schema of a consumer, and stores nothing. Fails with RT_ENOTFOUND if the topic has no
// schema yet, and with RT_EUNSUPPORTED if it is not compatible.
void broker_schema_check_consumer(const struct broker_schemas *registry,
                                  struct broker_schema_op *op, struct rt_bytes id,
                                  const struct broker_schema *schema,
                                  struct broker_schema_rule rule, broker_schema_done_fn *done);
// Checks whether broker_schema_put would succeed, and stores nothing.
void broker_schema_put_dry_run(const struct broker_schemas *registry, struct broker_schema_op *op,
                               struct rt_bytes id, const struct broker_schema *schema,
                               struct broker_schema_rule rule, broker_schema_done_fn *done);
// Results of the next two operations have only their version set.
void broker_schema_put(const struct broker_schemas *registry, struct broker_schema_op *op,
                       struct rt_bytes id, const struct broker_schema *schema,
                       struct broker_schema_rule rule, broker_schema_done_fn *done);
// Like broker_schema_put without rules. A new version gets the number in `schema` if that is free.
void broker_schema_restore(const struct broker_schemas *registry, struct broker_schema_op *op,
                           struct rt_bytes id, const struct broker_schema *schema,
                           broker_schema_done_fn *done);
void broker_schema_delete(const struct broker_schemas *registry, struct broker_schema_op *op,
                          struct rt_bytes id, broker_schema_done_fn *done);

// ERASING. When a topic is deleted, its schemas and their ledgers are deleted, too, and a new topic
// of this name begins without versions. Fails with RT_ENOTFOUND if there were no schemas.
struct broker_schema_erasing;
typedef void broker_schema_erased_fn(struct broker_schema_erasing *op, rt_err err);
struct broker_schema_erasing {
    const struct managed_context *context;  // private
    broker_schema_erased_fn *done;
    char *path;
    char *twin_log;  // the path of a persistent topic of the same name, until it was read
    char *deleted;   // the full name of the deleted topic; NULL: no other topic keeps the schemas
    const struct rt_bytes *staging_topics;  // encoded names that are still to be looked at
    size_t staging_count;
    struct rt_arena arena;
    struct proto_schema_locator locator;
    int64_t made_zxid;  // of the locator
    size_t at;
    struct meta_record_op record;
    struct ledger_op ledger;
};
void broker_schema_erase(const struct managed_context *context, struct broker_schema_erasing *op,
                         struct rt_bytes id, broker_schema_erased_fn *done);
// Erases the schemas of a deleted topic, unless they are shared. A non-persistent topic shares them
// with the persistent one of the same name, whose stored messages need them. Likewise a target and
// its staging topics share their schemas until the last of them is deleted.
void broker_schema_erase_for_topic(const struct managed_context *context,
                                   struct broker_schema_erasing *op,
                                   const struct broker_name *topic, broker_schema_erased_fn *done);

#endif
