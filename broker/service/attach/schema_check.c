#include "broker/service/attach/schema_check.h"

#include "broker/catalog/schemas/compatibility.h"
#include "broker/config/config.h"
#include "broker/names/staging_topics.h"
#include "broker/service/identity.h"

struct broker_schemas schema_registry_of(const struct broker_service *service) {
    return (struct broker_schemas){&service->topics->storage->context,
                                   &service->topics->options.recipe};
}

enum broker_reason schema_reason_of(rt_err err) {
    bool is_unfit = err == RT_EUNSUPPORTED || err == RT_EINVAL;
    return is_unfit ? BROKER_REASON_SCHEMA : broker_reason_of(err);
}

static struct schema_check *check_new(struct broker_service *service, enum schema_use use) {
    struct schema_check *self = RT_NEW(struct schema_check);
    self->use = use;
    self->service = service;
    self->registry = schema_registry_of(service);
    return self;
}

struct schema_check *schema_check_new(struct broker_service *service,
                                      struct broker_principal *principal,
                                      const struct proto_pulsar_schema *schema,
                                      enum schema_use use) {
    if (!schema) return NULL;
    bool is_bytes = use == SCHEMA_OF_PRODUCER && schema->type == PROTO_PULSAR_SCHEMA_NONE;
    if (!broker_schema_is_stored(schema->type) && !is_bytes) return NULL;
    struct schema_check *self = check_new(service, use);
    struct rt_arena *arena = &self->arena;
    struct proto_ml_property *properties =
        rt_arena_zero(arena, schema->properties_count, sizeof(*properties));
    for (size_t i = 0; i < schema->properties_count; i++) {
        properties[i].key = rt_arena_copy(arena, schema->properties[i].key);
        properties[i].value = rt_arena_copy(arena, schema->properties[i].value);
    }
    self->schema = (struct broker_schema){.type = schema->type,
                                          .definition = rt_arena_copy(arena, schema->schema_data),
                                          .properties = properties,
                                          .property_count = schema->properties_count};
    self->principal = principal;
    self->charged_bytes = 2 * arena->used_bytes;  // the registry makes a copy
    if (principal) broker_principal_charge(principal, self->charged_bytes);
    return self;
}

struct schema_check *schema_check_new_schemaless(struct broker_service *service,
                                                 const struct broker_topic *topic) {
    bool demands = broker_schema_rule_of(&topic->settings, &topic->name).demands;
    if (broker_name_is_staging(&topic->name)) return NULL;  // verdicts have no schema
    return demands ? check_new(service, SCHEMA_MISSING) : NULL;
}

void schema_check_free(struct schema_check *self) {
    if (!self) return;
    if (self->principal) broker_principal_release(self->principal, self->charged_bytes);
    broker_schema_op_fini(&self->op);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->id);
    rt_free(self);
}

// CHECKING AND STORING

static void check_finish(struct schema_check *self, rt_err err, const char *why) {
    struct broker_topic *topic = self->topic;
    if (!err && topic->state != BROKER_TOPIC_READY) {
        err = RT_EAGAIN;
        why = "The topic is being closed";
    }
    const struct broker_refusal refusal = {schema_reason_of(err), why};
    self->done(self->owner, err ? &refusal : NULL);
    broker_topic_drop(topic);
}

static void on_schema_stored(struct broker_schema_op *op, rt_err err) {
    struct schema_check *self = rt_container_of(op, struct schema_check, op);
    if (!err) {
        broker_schema_version_write(op->schemas[0].version, self->version);
        self->version_size = BROKER_SCHEMA_VERSION_SIZE;
    }
    check_finish(self, err, op->why.text);
}

static struct broker_schema_rule schema_rule_of(const struct schema_check *self) {
    struct broker_schema_rule rule =
        broker_schema_rule_of(&self->topic->settings, &self->topic->name);
    rule.updates |= self->is_replicated;
    rule.forces = self->service->config->schema_force_recovery;
    return rule;
}

static void schema_save(struct schema_check *self) {
    broker_schema_put(&self->registry, &self->op, rt_buf_bytes(&self->id), &self->schema,
                      schema_rule_of(self), on_schema_stored);
}

static void on_latest_schema_read(struct broker_schema_op *op, rt_err err) {
    struct schema_check *self = rt_container_of(op, struct schema_check, op);
    if (err) return check_finish(self, err == RT_ENOTFOUND ? RT_OK : err, op->why.text);
    check_finish(
        self, RT_EUNSUPPORTED,
        "Producers cannot connect or send message without a schema to topics with a schema "
        "when SchemaValidationEnforced is enabled");
}

static bool is_never_used(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next) {
        rt_list_each (node, &subscription->consumers) {
            if (!rt_container_of(node, struct broker_consumer, link)->takes_any_schema)
                return false;
        }
    }
    return rt_list_is_empty(&topic->producers) &&
           (!topic->log || !managed_ledger_info(topic->log)->ledger_count);
}

static void on_schema_compared(struct broker_schema_op *op, rt_err err) {
    struct schema_check *self = rt_container_of(op, struct schema_check, op);
    if (err != RT_ENOTFOUND) return check_finish(self, err, op->why.text);
    if (is_never_used(self->topic)) {
        broker_schema_op_fini(op);
        return schema_save(self);
    }
    if (schema_rule_of(self).strategy == BROKER_SCHEMA_ALWAYS)
        return check_finish(self, RT_OK, NULL);
    rt_why_write(
        &op->why,
        "Failed to add schema to an active topic with empty(BYTES) schema: new schema type %s",
        broker_schema_type_name(self->schema.type));
    check_finish(self, RT_EUNSUPPORTED, op->why.text);
}

void schema_check_start(struct schema_check *self, struct broker_topic *topic,
                        schema_checked_fn *done, void *owner) {
    self->topic = topic;
    self->done = done;
    self->owner = owner;
    broker_topic_hold(topic);
    broker_schema_id(&topic->name, &self->id);
    if (self->use == SCHEMA_MISSING)
        return broker_schema_get(&self->registry, &self->op, rt_buf_bytes(&self->id),
                                 BROKER_SCHEMA_LATEST, on_latest_schema_read);
    if (self->use != SCHEMA_OF_CONSUMER) return schema_save(self);
    broker_schema_check_consumer(&self->registry, &self->op, rt_buf_bytes(&self->id), &self->schema,
                                 schema_rule_of(self), on_schema_compared);
}
