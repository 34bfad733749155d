// See docs/protocols/pulsar-wire-behaviour.md, 18.
#include "broker/service/attach/schemas.h"

#include <assert.h>

#include "broker/service/attach/producer_state.h"
#include "broker/service/attach/request.h"
#include "broker/service/attach/topic_load.h"

static void on_metadata_unreachable(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // the deadline has no limit of time
    request_refuse_early(rt_container_of(deadline, struct open_request, deadline),
                         BROKER_REASON_NO_METADATA, broker_no_metadata);
}

static struct service_schema_request *result_of(const struct open_request *request) {
    return rt_container_of(request->caller, struct service_schema_request, request);
}

// READING

struct get_request {
    struct open_request request;
    struct broker_schemas registry;
    struct broker_schema_op op;
};

static void get_request_fini(struct open_request *request) {
    broker_schema_op_fini(&rt_container_of(request, struct get_request, request)->op);
}

static void on_schema_read(struct broker_schema_op *op, rt_err err) {
    struct get_request *self = rt_container_of(op, struct get_request, op);
    struct service_schema_request *result = result_of(&self->request);
    result->cause = err;
    if (err)
        return request_fail(&self->request, broker_reason_of(err),
                            err == RT_ENOTFOUND ? "Topic not found or no-schema" : op->why.text);
    const struct broker_schema *schema = &op->schemas[0];
    uint8_t *version = rt_arena_alloc(&op->arena, BROKER_SCHEMA_VERSION_SIZE);
    struct proto_pulsar_property *properties =
        rt_arena_zero(&op->arena, schema->property_count, sizeof(*properties));
    for (size_t i = 0; i < schema->property_count; i++)
        properties[i] =
            (struct proto_pulsar_property){schema->properties[i].key, schema->properties[i].value};
    broker_schema_version_write(schema->version, version);
    result->version = RT_BYTES(version, BROKER_SCHEMA_VERSION_SIZE);
    result->stored = schema;
    result->schema = (struct proto_pulsar_schema){.name = rt_bytes_of(op->id),
                                                  .schema_data = schema->definition,
                                                  .type = schema->type,
                                                  .properties = properties,
                                                  .properties_count = schema->property_count};
    request_finish(&self->request, NULL);
}

void service_schema_get(struct broker_service *service, struct rt_bytes topic,
                        const struct rt_bytes *version, struct service_schema_request *request) {
    struct get_request *self = request_new(sizeof(*self), service, &request->request);
    struct rt_buf full = {0}, id = {0};
    struct broker_name name;
    int64_t number = BROKER_SCHEMA_LATEST;
    request->cause = RT_OK;
    broker_name_complete(topic, &full);
    if (broker_name_parse(rt_buf_bytes(&full), &name)) {
        request_fail(&self->request, BROKER_REASON_TOPIC_NAME, "Invalid topic name");
    } else if (version && !broker_schema_version_read(*version, &number)) {
        request_fail(&self->request, BROKER_REASON_SCHEMA, "Invalid schema version");
    } else {
        self->request.fini = get_request_fini;
        self->registry = schema_registry_of(service);
        broker_deadline_start(&self->request.deadline, service, 0, on_metadata_unreachable);
        broker_schema_id(&name, &id);
        broker_schema_get(&self->registry, &self->op, rt_buf_bytes(&id), number, on_schema_read);
    }
    rt_buf_fini(&full);
    rt_buf_fini(&id);
    request_mark_started(&self->request);
}

// REGISTERING

struct register_request {
    struct open_request request;
    struct broker_wait wait;
    const struct broker_principal *principal;
    struct schema_check *check;  // NULL: the client has no schema
};

static void register_request_fini(struct open_request *request) {
    schema_check_free(rt_container_of(request, struct register_request, request)->check);
}

static void on_schema_checked(void *owner, const struct broker_refusal *refusal) {
    struct register_request *self = owner;
    result_of(&self->request)->version = RT_BYTES(self->check->version, self->check->version_size);
    request_finish(&self->request, refusal);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct register_request *self = rt_container_of(wait, struct register_request, wait);
    if (err)
        return request_fail(&self->request, broker_reason_of(err),
                            err == RT_ENOTFOUND ? "Topic not found" : wait->why);
    if (!self->check) self->check = schema_check_new_schemaless(self->request.service, wait->topic);
    if (!self->check) return request_finish(&self->request, NULL);
    self->check->is_replicated = producer_replicates(wait->topic, self->principal);
    schema_check_start(self->check, wait->topic, on_schema_checked, self);
}

void service_schema_register(struct broker_service *service, struct broker_principal *principal,
                             struct rt_bytes topic, const struct proto_pulsar_schema *schema,
                             struct service_schema_request *request) {
    struct register_request *self = request_new(sizeof(*self), service, &request->request);
    struct rt_buf full = {0};
    struct broker_name name;
    const struct broker_refusal refusal = attachment_parse_topic(service, topic, &full, &name);
    request->version = RT_BYTES(NULL, 0);
    request->cause = RT_OK;
    if (refusal.why) {
        request_finish(&self->request, &refusal);
    } else {
        self->request.fini = register_request_fini;
        self->principal = principal;
        self->check = schema_check_new(service, principal, schema, SCHEMA_OF_MESSAGES);
        self->wait.done = on_topic_loaded;
        broker_deadline_start(&self->request.deadline, service, 0, on_metadata_unreachable);
        broker_topic_get(service->topics, &name, &self->wait, false);
    }
    rt_buf_fini(&full);
    request_mark_started(&self->request);
}

// STORING. Only the topic's rule is read on the topic's loop; the registry works on any loop.

struct store_request {
    struct open_request request;
    struct service_topic_load load;
    struct broker_schemas registry;
    struct broker_schema_op op;
    struct broker_name topic;
    struct broker_schema schema;
    struct rt_arena arena;  // of the two members above
};

static void store_request_fini(struct open_request *request) {
    struct store_request *self = rt_container_of(request, struct store_request, request);
    broker_schema_op_fini(&self->op);
    rt_arena_fini(&self->arena);
}

static void on_schema_stored(struct broker_schema_op *op, rt_err err) {
    struct store_request *self = rt_container_of(op, struct store_request, op);
    struct service_schema_request *result = result_of(&self->request);
    uint8_t version[BROKER_SCHEMA_VERSION_SIZE];
    result->cause = err;
    if (err) return request_fail(&self->request, schema_reason_of(err), op->why.text);
    broker_schema_version_write(op->schemas[0].version, version);
    result->version = rt_arena_copy(&self->arena, RT_BYTES(version, sizeof(version)));
    request_finish(&self->request, NULL);
}

static void on_topic_loaded_for_store(struct service_topic_load *load, rt_err err) {
    struct store_request *self = rt_container_of(load, struct store_request, load);
    struct rt_buf id = {0};
    if (err) return request_fail(&self->request, BROKER_REASON_NOT_READY, load->why);
    broker_deadline_start(&self->request.deadline, self->request.service, 0,
                          on_metadata_unreachable);
    broker_schema_id(&self->topic, &id);
    broker_schema_put(&self->registry, &self->op, rt_buf_bytes(&id), &self->schema,
                      broker_schema_rule_of(load->settings, &self->topic), on_schema_stored);
    rt_buf_fini(&id);
}

void service_schema_store(struct broker_service *service, const struct broker_name *topic,
                          const struct broker_schema *schema,
                          struct service_schema_request *request) {
    struct store_request *self = request_new(sizeof(*self), service, &request->request);
    self->schema = broker_schema_copy(&self->arena, schema);
    rt_err err = broker_name_parse(rt_arena_copy(&self->arena, topic->full), &self->topic);
    assert(!err);
    request->cause = RT_OK;
    self->request.fini = store_request_fini;
    self->registry = schema_registry_of(service);
    self->load.done = on_topic_loaded_for_store;
    service_topic_load(service, topic, &self->load);
    request_mark_started(&self->request);
}
