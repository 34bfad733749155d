// Checks the schema that a client announces against those of its topic. A producer's schema is
// stored if it is new. A consumer's schema is stored only if the topic was never used, and is
// otherwise checked for compatibility. See docs/protocols/pulsar-wire-behaviour.md, 18. Private to
// this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_SCHEMA_CHECK_H
#define GEMINGA_BROKER_SERVICE_ATTACH_SCHEMA_CHECK_H

#include "broker/catalog/schemas/schemas.h"
#include "broker/service/attach/attach.h"
#include "broker/topic/topic.h"

enum schema_use {
    SCHEMA_OF_PRODUCER,
    SCHEMA_OF_MESSAGES,  // a producer brings it after it has attached
    SCHEMA_OF_CONSUMER,
    SCHEMA_MISSING  // a producer has none, which is refused if the topic has one
};

// `refusal` is NULL if the schema is accepted and the topic is ready. The function may free the
// check.
typedef void schema_checked_fn(void *owner, const struct broker_refusal *refusal);

struct schema_check {
    // Set before the start: another cluster has accepted the schema, so it is stored here even if
    // the topic's rules let no client store one. It still has to be compatible.
    bool is_replicated;
    uint8_t version[BROKER_SCHEMA_VERSION_SIZE];  // the result, as messages name it
    uint8_t version_size;                         // 0: the client has no schema

    enum schema_use use;  // private from here
    struct broker_service *service;
    struct broker_principal *principal;
    size_t charged_bytes;
    struct broker_topic *topic;  // held until `done` has returned
    struct broker_schemas registry;
    struct broker_schema_op op;
    struct broker_schema schema;
    struct rt_arena arena;
    struct rt_buf id;
    schema_checked_fn *done;
    void *owner;
};

struct broker_schemas schema_registry_of(const struct broker_service *service);
enum broker_reason schema_reason_of(rt_err err);  // for an error of the registry

// Copies the schema and charges it to `principal`, which may be NULL. Returns NULL if `schema` is
// NULL or of a type that is not stored. A producer may announce the type NONE, as the Go client
// does for bytes: that is stored, and its messages have a schema version.
struct schema_check *schema_check_new(struct broker_service *service,
                                      struct broker_principal *principal,
                                      const struct proto_pulsar_schema *schema,
                                      enum schema_use use);
// For a producer without a schema. Returns NULL unless the topic's settings demand one.
struct schema_check *schema_check_new_schemaless(struct broker_service *service,
                                                 const struct broker_topic *topic);
void schema_check_free(struct schema_check *self);  // NULL is permitted; it must not be under way
void schema_check_start(struct schema_check *self, struct broker_topic *topic,
                        schema_checked_fn *done, void *owner);

#endif
