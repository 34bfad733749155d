// Schemas of topics: docs/protocols/pulsar-admin.md, 9. broker/catalog/schemas has the registry.
#include <string.h>

#include "broker/catalog/policies/policies.h"
#include "broker/catalog/schemas/compatibility.h"
#include "broker/http/call/fields.h"
#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/schema_json.h"
#include "broker/http/topics/topic_call.h"
#include "broker/names/staging_topics.h"
#include "proto/pulsar/schema_records.h"

struct schema_call;
typedef void schema_step(struct schema_call *own);

struct schema_call {
    struct topic_call topic;  // first: topic_call.h
    struct broker_schemas registry;
    struct broker_schema_op op;
    struct broker_schema_erasing erasing;
    struct rt_bytes id;
    struct broker_schema schema;  // from the request
    struct broker_namespace_wait space;
    struct broker_settings settings;
    void (*ruled)(struct schema_call *own, struct broker_schema_rule rule);
    schema_step *run;
    struct rt_bytes
        locator;      // record of the topic's versions (proto/pulsar/schema_records.h), or empty
    int64_t version;  // from the request
};

static struct schema_call *schema_call_of(struct admin_call *call) {
    return rt_container_of(topic_call_of(call), struct schema_call, topic);
}
static struct schema_call *schema_call_of_op(struct broker_schema_op *op) {
    return rt_container_of(op, struct schema_call, op);
}

// KEY_VALUE. Stored: two definitions, each after its size in 4 bytes. In requests and answers:
// {"key": ..., "value": ...}.

static void key_or_value_schema_write(struct rt_writer *w, const json_t *half) {
    struct rt_buf text = {0};
    if (json_is_object(half) || json_is_array(half)) rt_json_print(half, &text);
    if (json_is_string(half)) rt_buf_append(&text, rt_bytes_of(json_string_value(half)));
    rt_write_be32(w, (uint32_t)text.size);
    rt_write_bytes(w, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static json_t *key_or_value_schema_read(struct rt_reader *r) {
    json_t *half = NULL;
    int32_t size = (int32_t)rt_read_be32(r);
    struct rt_bytes text = size > 0 ? rt_read_bytes(r, (size_t)size) : RT_BYTES("", 0);
    if (rt_json_parse(text, &half, NULL)) half = NULL;
    return half ? half : json_string("");
}

static void definition_print(const struct broker_schema *schema, struct rt_buf *out) {
    if (schema->type != PROTO_PULSAR_SCHEMA_KEY_VALUE)
        return rt_buf_append(out, schema->definition);
    struct rt_reader r = rt_reader_over(schema->definition);
    json_t *key = key_or_value_schema_read(&r), *value = key_or_value_schema_read(&r);
    json_t *both = json_pack("{s:o, s:o}", "key", key, "value", value);
    rt_json_print(both, out);
    json_decref(both);
}

// ANSWERS

// Returns false after refusing the call, if the operation has failed.
static bool schema_call_ok_or_refuse(struct schema_call *own, rt_err err) {
    if (!err) return true;
    const char *why = rt_arena_text(own->topic.call.arena, rt_bytes_of(own->op.why.text));
    broker_schema_op_fini(&own->op);
    admin_schema_refuse(&own->topic.call, err, why);
    return false;
}

static json_t *schema_json(struct admin_call *call, const struct broker_schema *schema) {
    json_t *out = json_object(), *properties = json_object();
    struct rt_buf text = {0};
    definition_print(schema, &text);
    json_object_set_new(out, "version", json_integer(schema->version));
    field_text(out, "type", rt_bytes_of(broker_schema_type_name(schema->type)));
    json_object_set_new(out, "timestamp", json_integer(schema->stored_ms));
    json_object_set_new(out, "data", rt_json_text(rt_buf_bytes(&text)));  // keeps a NUL
    for (size_t i = 0; i < schema->property_count; i++)
        json_object_set_new(properties, rt_arena_text(call->arena, schema->properties[i].key),
                            rt_json_text(schema->properties[i].value));
    json_object_set_new(out, "properties", properties);
    rt_buf_fini(&text);
    return out;
}

static void on_schema_read(struct broker_schema_op *op, rt_err err) {
    struct schema_call *own = schema_call_of_op(op);
    if (!schema_call_ok_or_refuse(own, err)) return;
    json_t *out = schema_json(&own->topic.call, &op->schemas[0]);
    broker_schema_op_fini(&own->op);
    admin_reply_json(&own->topic.call, out);
}

static void on_versions_read(struct broker_schema_op *op, rt_err err) {
    struct schema_call *own = schema_call_of_op(op);
    json_t *all = json_array();
    if (err != RT_ENOTFOUND && !schema_call_ok_or_refuse(own, err)) return json_decref(all);
    for (size_t i = 0; !err && i < op->count; i++)
        json_array_append_new(all, schema_json(&own->topic.call, &op->schemas[i]));
    broker_schema_op_fini(&own->op);
    admin_reply_json(&own->topic.call, json_pack("{s:o}", "getSchemaResponses", all));
}

// Refuses the call with a text that starts with the status, as Pulsar's does: Java clients look for
// it.
static void schema_refusal_reply(struct schema_call *own, rt_err err) {
    struct admin_call *call = &own->topic.call;
    const char *why = rt_arena_text(call->arena, rt_bytes_of(own->op.why.text));
    int status = err == RT_EINVAL ? 422 : 409;
    broker_schema_op_fini(&own->op);
    admin_refuse(call, status, "HTTP %d %s", status, why);
}

static void on_schema_stored(struct broker_schema_op *op, rt_err err) {
    struct schema_call *own = schema_call_of_op(op);
    if (err == RT_EINVAL || err == RT_EUNSUPPORTED) return schema_refusal_reply(own, err);
    if (!schema_call_ok_or_refuse(own, err)) return;
    json_int_t version = op->schemas[0].version;
    broker_schema_op_fini(&own->op);
    admin_reply_json(&own->topic.call, json_pack("{s:{s:I}}", "version", "version", version));
}

static void found_version_reply(struct broker_schema_op *op, rt_err err) {
    struct schema_call *own = schema_call_of_op(op);
    if (!schema_call_ok_or_refuse(own, err)) return;
    json_int_t version = op->schemas[0].version;
    broker_schema_op_fini(&own->op);
    admin_reply_json(&own->topic.call, json_pack("{s:I}", "version", version));
}

// As in Pulsar, an incompatible schema is an error of the call, with the reason as its text.
static void on_compatibility_checked(struct broker_schema_op *op, rt_err err) {
    struct schema_call *own = schema_call_of_op(op);
    struct admin_call *call = &own->topic.call;
    const char *why = rt_arena_text(call->arena, rt_bytes_of(op->why.text));
    const char *strategy = broker_schema_strategies[op->rule.strategy];
    if (err != RT_EUNSUPPORTED && !schema_call_ok_or_refuse(own, err)) return;
    broker_schema_op_fini(&own->op);
    if (err) return admin_refuse(call, 500, "%s", why);
    const char *answer = rt_arena_print(
        call->arena, "{\"compatibility\":true,\"schemaCompatibilityStrategy\":\"%s\"}", strategy);
    admin_reply(call, 202, "application/json", rt_bytes_of(answer));
}

// REQUESTS

// Reads the topic from the path and sets `registry` and `id`. Returns false after refusing the
// call.
static bool schema_call_begin(struct schema_call *own) {
    struct admin_call *call = &own->topic.call;
    const struct broker_topics *topics = call->site->topics;
    if (!admin_topic_require(call, &own->topic.name)) return false;
    own->registry = (struct broker_schemas){&topics->storage->context, &topics->options.recipe};
    struct rt_buf id = {0};
    broker_schema_id(&own->topic.name, &id);
    own->id = rt_arena_copy(call->arena, rt_buf_bytes(&id));
    rt_buf_fini(&id);
    return true;
}

static void on_locator_read(struct admin_call *call, rt_err err) {
    struct schema_call *own = schema_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    own->locator = err ? RT_BYTES("", 0) : call->steps.record.data;
    own->run(own);
}

// Continues with `run` only after a test read of the metadata service, because the registry's
// operations cannot be cancelled.
static void schema_call_run(struct schema_call *own, schema_step *run) {
    struct admin_call *call = &own->topic.call;
    if (!schema_call_begin(own)) return;
    own->run = run;
    if (admin_path_set(call, "/schemas/%.*s", (int)own->id.size, (const char *)own->id.data))
        admin_read(call, on_locator_read);
}

// Finds the settings of the topic, even if it is not loaded: the namespace's settings, changed by
// the topic's own policies.

static void on_overrides_read(struct admin_call *call, const struct broker_manage_result *result) {
    struct schema_call *own = schema_call_of(call);
    if (admin_manage_has_failed(call, result)) return;
    if (result->value) broker_topic_policies_apply(result->value, &own->settings);
    own->ruled(own, broker_schema_rule_of(&own->settings, &own->topic.name));
}

static void on_namespace_found(struct broker_namespace_wait *wait,
                               const struct broker_namespace *space, rt_err err) {
    struct schema_call *own = rt_container_of(wait, struct schema_call, space);
    struct admin_call *call = &own->topic.call;
    if (err) return admin_refuse_err(call, err, "Namespace does not exist");
    own->settings = space->settings;
    struct broker_manage_request *request =
        admin_manage_namespace(call, BROKER_MANAGE_READ_POLICIES);
    request->topic = own->topic.name.full;
    admin_manage_run(request, on_overrides_read);
}

static void schema_call_rule_find(struct schema_call *own,
                                  void (*ruled)(struct schema_call *own,
                                                struct broker_schema_rule rule)) {
    own->ruled = ruled;
    own->space.done = on_namespace_found;
    broker_namespace_get(&own->topic.call.site->topics->spaces, own->topic.name.tenant,
                         own->topic.name.space, &own->space);
}

static bool schema_read(struct admin_call *call) {
    return admin_body_parse(call) &&
           admin_schema_parse(call, call->body, &schema_call_of(call)->schema);
}

static bool key_value_schema_parse(struct admin_call *call) {
    struct schema_call *own = schema_call_of(call);
    json_t *both = NULL;
    struct rt_buf pair = {0};
    struct rt_writer w = rt_writer_into(&pair);
    if (own->schema.type != PROTO_PULSAR_SCHEMA_KEY_VALUE) return true;
    if (rt_json_parse(own->schema.definition, &both, NULL) || !json_is_object(both)) {
        json_decref(both);
        admin_refuse(call, 422, "A KEY_VALUE schema is {\"key\": ..., \"value\": ...}");
        return false;
    }
    key_or_value_schema_write(&w, json_object_get(both, "key"));
    key_or_value_schema_write(&w, json_object_get(both, "value"));
    json_decref(both);
    own->schema.definition = rt_arena_copy(call->arena, rt_buf_bytes(&pair));
    rt_buf_fini(&pair);
    return true;
}

static void version_get(struct schema_call *own) {
    broker_schema_get(&own->registry, &own->op, own->id, own->version, on_schema_read);
}

static void get_schema(struct admin_call *call) {
    struct schema_call *own = schema_call_of(call);
    const char *text = rt_http_param(call->http, "version");
    int64_t version = BROKER_SCHEMA_LATEST;
    for (const char *at = text; at && *at; at++) {
        if (at == text) version = 0;
        if (*at < '0' || *at > '9' || version > INT64_MAX / 10 - 1)
            return admin_refuse(call, 400, "%s is not a schema version", text);
        version = 10 * version + (*at - '0');
    }
    own->version = version;
    schema_call_run(own, version_get);
}

static void versions_list(struct schema_call *own) {
    broker_schema_list(&own->registry, &own->op, own->id, on_versions_read);
}

static void get_schemas(struct admin_call *call) {
    schema_call_run(schema_call_of(call), versions_list);
}

// WHERE THE VERSIONS ARE STORED

static json_t *version_json(const struct proto_schema_version *version) {
    return json_pack("{s:I, s:I, s:I}", "ledgerId", (json_int_t)version->position.ledger, "entryId",
                     (json_int_t)version->position.entry, "version", (json_int_t)version->version);
}

// Replies with the locator record that schema_call_run has read. A topic without schemas has none,
// and gets an empty response.
static void locator_reply(struct schema_call *own) {
    struct admin_call *call = &own->topic.call;
    struct proto_schema_locator locator;
    if (!own->locator.size) return admin_reply_empty(call);
    rt_err err =
        proto_pb_decode(&proto_schema_locator_message, own->locator, call->arena, &locator);
    if (err) return admin_refuse_err(call, err, NULL);
    json_t *index = json_array();
    for (size_t i = 0; i < locator.version_count; i++)
        json_array_append_new(index, version_json(&locator.versions[i]));
    admin_reply_json(
        call, json_pack("{s:o, s:o}", "info", version_json(&locator.latest), "index", index));
}

static void get_metadata(struct admin_call *call) {
    schema_call_run(schema_call_of(call), locator_reply);
}

// DELETING. Like Pulsar, this succeeds if there is no schema: scripts delete the topic first, which
// deletes its schema, too.

static void nothing_deleted_reply(struct admin_call *call, rt_err err) {
    err = admin_namespace_err(call, err);
    if (err) return admin_refuse_err(call, err, "Namespace does not exist");
    admin_reply_json(call, json_pack("{s:i}", "version", -1));
}

static void namespace_check(struct schema_call *own) {
    struct admin_call *call = &own->topic.call;
    if (admin_namespace_path_set(call)) admin_read(call, nothing_deleted_reply);
}

static void on_schema_deleted(struct broker_schema_op *op, rt_err err) {
    if (err != RT_ENOTFOUND) return found_version_reply(op, err);
    broker_schema_op_fini(op);
    namespace_check(schema_call_of_op(op));
}

static void on_schema_erased(struct broker_schema_erasing *op, rt_err err) {
    struct schema_call *own = rt_container_of(op, struct schema_call, erasing);
    if (err == RT_ENOTFOUND) return namespace_check(own);
    if (err) return admin_refuse_err(&own->topic.call, err, "Schema not found");
    admin_reply_json(&own->topic.call, json_pack("{s:i}", "version", -1));
}

static void all_versions_erase(struct schema_call *own) {
    broker_schema_erase(own->registry.context, &own->erasing, own->id, on_schema_erased);
}

static void all_versions_delete(struct schema_call *own) {
    broker_schema_delete(&own->registry, &own->op, own->id, on_schema_deleted);
}

// `force` does not read the schema's ledgers, which may be lost.
static void delete_schema(struct admin_call *call) {
    struct broker_name name;
    bool is_forced = admin_query_is_true(call, "force", false);
    if (admin_topic_parse(call, &name) && broker_name_is_staging(&name))
        return admin_refuse(call, 412, "Half messages have the schema of the topic they are for");
    schema_call_run(schema_call_of(call), is_forced ? all_versions_erase : all_versions_delete);
}

// Clients of the admin API may add schemas even where producers may not.
static void schema_put_with_rule(struct schema_call *own, struct broker_schema_rule rule) {
    rule.updates = true;
    broker_schema_put(&own->registry, &own->op, own->id, &own->schema, rule, on_schema_stored);
}

static void schema_put(struct schema_call *own) {
    schema_call_rule_find(own, schema_put_with_rule);
}

static void post_schema(struct admin_call *call) {
    if (schema_read(call) && key_value_schema_parse(call))
        schema_call_run(schema_call_of(call), schema_put);
}

static void schema_test_with_rule(struct schema_call *own, struct broker_schema_rule rule) {
    broker_schema_put_dry_run(&own->registry, &own->op, own->id, &own->schema, rule,
                              on_compatibility_checked);
}

static void schema_test(struct schema_call *own) {
    schema_call_rule_find(own, schema_test_with_rule);
}

static void post_compatibility(struct admin_call *call) {
    if (schema_read(call) && key_value_schema_parse(call))
        schema_call_run(schema_call_of(call), schema_test);
}

static void version_find(struct schema_call *own) {
    broker_schema_find(&own->registry, &own->op, own->id, &own->schema, found_version_reply);
}

static void post_version(struct admin_call *call) {
    if (schema_read(call) && key_value_schema_parse(call))
        schema_call_run(schema_call_of(call), version_find);
}

#define SCHEMA_PATH "/admin/v2/schemas/:tenant/:namespace/:topic"
#define SCHEMA_CALL sizeof(struct schema_call)
static const struct admin_route routes[] = {
    {"GET", SCHEMA_PATH "/schema", ADMIN_GET_METADATA, get_schema, SCHEMA_CALL,
     "Get the latest schema of a topic"},
    {"GET", SCHEMA_PATH "/schema/:version", ADMIN_GET_METADATA, get_schema, SCHEMA_CALL,
     "Get a version of a topic's schema"},
    {"GET", SCHEMA_PATH "/schemas", ADMIN_GET_METADATA, get_schemas, SCHEMA_CALL,
     "Get all versions of a topic's schema"},
    {"GET", SCHEMA_PATH "/metadata", ADMIN_GET_METADATA, get_metadata, SCHEMA_CALL,
     "Get the ledgers and entries that hold the versions of a topic's schema"},
    {"POST", SCHEMA_PATH "/schema", ADMIN_PRODUCE, post_schema, SCHEMA_CALL,
     "Add a version to a topic's schema"},
    {"DELETE", SCHEMA_PATH "/schema", ADMIN_OF_TENANT, delete_schema, SCHEMA_CALL,
     "Delete the schema of a topic"},
    {"POST", SCHEMA_PATH "/compatibility", ADMIN_OF_TENANT, post_compatibility, SCHEMA_CALL,
     "Test whether a schema is compatible with the topic's schema"},
    {"POST", SCHEMA_PATH "/version", ADMIN_GET_METADATA, post_version, SCHEMA_CALL,
     "Get the version of a schema that is stored"},
};
const struct admin_table admin_schemas = ADMIN_TABLE(routes);
