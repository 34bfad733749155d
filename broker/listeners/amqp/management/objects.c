#include "broker/listeners/amqp/management/objects.h"

#include <assert.h>
#include <ctype.h>

#include "proto/amqp/tables.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"
#include "runtime/text/comma_list.h"

enum { KEY_DIGEST_BYTES = 9 };

json_t *amqp_vhost_json(const char *name, const char *queue_type, struct rt_bytes metadata) {
    json_t *stored = amqp_table_json(metadata);
    json_t *shown =
        json_pack("{s:s, s:[], s:s}", "description", "", "tags", "default_queue_type", queue_type);
    json_object_update_existing(shown, stored);
    json_decref(stored);
    return json_pack("{s:s, s:o}", "name", name, "metadata", shown);
}

json_t *amqp_exchange_json(const struct amqp_exchange *exchange, const char *vhost) {
    return json_pack("{s:o, s:s*, s:o, s:b, s:b, s:b, s:o}", "name", rt_json_text(exchange->name),
                     "vhost", vhost, "type", rt_json_text(exchange->type), "durable",
                     exchange->is_durable, "auto_delete", exchange->is_auto_delete, "internal",
                     exchange->is_internal, "arguments", amqp_table_json(exchange->arguments));
}

json_t *amqp_queue_json(const struct amqp_queue_definition *queue, const char *vhost) {
    json_t *arguments = amqp_table_json(queue->arguments);
    json_object_set_new(arguments, "x-queue-type",
                        json_string(amqp_queue_type_name(&queue->terms)));
    return json_pack("{s:o, s:s*, s:b, s:b, s:o}", "name", rt_json_text(queue->address.name),
                     "vhost", vhost, "durable", queue->is_durable, "auto_delete",
                     queue->is_auto_delete, "arguments", arguments);
}

json_t *amqp_binding_json(const struct amqp_binding *binding, const char *vhost) {
    return json_pack("{s:o, s:s*, s:o, s:s, s:o, s:o}", "source", rt_json_text(binding->source),
                     "vhost", vhost, "destination", rt_json_text(binding->destination),
                     "destination_type", binding->is_to_exchange ? "exchange" : "queue",
                     "routing_key", rt_json_text(binding->key), "arguments",
                     amqp_table_json(binding->arguments));
}

json_t *amqp_policy_json(const struct amqp_policy *policy, const char *vhost) {
    return json_pack("{s:s*, s:o, s:o, s:o, s:o, s:i}", "vhost", vhost, "name",
                     rt_json_text(policy->name), "pattern", rt_json_text(policy->pattern),
                     "apply-to", rt_json_text(policy->apply_to), "definition",
                     amqp_table_json(policy->definition), "priority", (int)policy->priority);
}

json_t *amqp_binding_properties_key(struct rt_bytes key, struct rt_bytes arguments) {
    struct rt_buf text = {0}, canonical = {0};
    for (size_t i = 0; i < key.size; i++) {
        uint8_t c = key.data[i];
        if (isalnum(c) || c == '.' || c == '-' || c == '_')
            rt_buf_append(&text, RT_BYTES(&c, 1));
        else if (c == ' ')
            rt_buf_print(&text, "+");
        else
            rt_buf_print(&text, "%%%02X", c);
    }
    if (arguments.size || !key.size) rt_buf_print(&text, "~");
    if (arguments.size) {
        uint8_t digest[RT_SHA256_SIZE];
        proto_amqp_table_canonicalize(&canonical, arguments);
        rt_sha256_of(rt_buf_bytes(&canonical), digest);
        rt_base64_encode_url(RT_BYTES(digest, KEY_DIGEST_BYTES), &text);
    }
    json_t *result = rt_json_text(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    rt_buf_fini(&canonical);
    return result;
}

// READING

// Erlang writes empty arguments as []. Arguments of any other wrong form are refused later.
void amqp_queue_type_add(json_t *queue, const char *type) {
    json_t *arguments = json_object_get(queue, "arguments");
    if (amqp_member_is(arguments, "x-queue-type", "undefined"))
        json_object_del(arguments, "x-queue-type");
    if (!type || json_object_get(arguments, "x-queue-type")) return;
    if (json_is_object(arguments))
        json_object_set_new(arguments, "x-queue-type", json_string(type));
    else if (!arguments || json_is_null(arguments) ||
             (json_is_array(arguments) && !json_array_size(arguments)))
        json_object_set_new(queue, "arguments", json_pack("{s:s}", "x-queue-type", type));
}

static void binding_read(struct amqp_members *members, struct amqp_change_request *request) {
    request->source = amqp_members_short(members, "source", NULL);
    request->name = amqp_members_short(members, "destination", NULL);
    request->key = amqp_members_short(members, "routing_key", "");
    request->arguments = amqp_members_table(members, "arguments");
    request->is_to_exchange = amqp_member_is(members->object, "destination_type", "exchange");
    if (!request->is_to_exchange && !amqp_member_is(members->object, "destination_type", "queue"))
        amqp_members_fail(members, "destination_type", "must be queue or exchange");
}

static void policy_read(struct amqp_members *members, struct amqp_change_request *request) {
    request->name = amqp_members_short(members, "name", NULL);
    request->pattern = amqp_members_text(members, "pattern", NULL);
    request->apply_to = amqp_members_short(members, "apply-to", "all");
    request->priority = (int32_t)amqp_members_integer(members, "priority", INT32_MIN, INT32_MAX);
    request->arguments = amqp_members_table(members, "definition");
}

static void declaration_read(struct amqp_members *members, struct amqp_change_request *request) {
    request->name = amqp_members_short(members, "name", NULL);
    request->is_durable = amqp_members_flag(members, "durable");
    request->is_auto_delete = amqp_members_flag(members, "auto_delete");
    request->arguments = amqp_members_table(members, "arguments");
    if (request->action == AMQP_DECLARE_EXCHANGE) {
        request->type = amqp_members_short(members, "type", "direct");
        request->is_internal = amqp_members_flag(members, "internal");
        return;
    }
    assert(request->action == AMQP_DECLARE_QUEUE);
    if (!request->name.size) amqp_members_fail(members, "name", "is empty");
    if (amqp_members_flag(members, "exclusive"))
        amqp_members_fail(members, "exclusive", "needs an AMQP connection");
}

// The type stays empty if the vhost has none. RabbitMQ may export that as "undefined".
static void queue_type_read(struct amqp_members *members, struct amqp_change_request *request) {
    static const char name[] = "default_queue_type";
    struct rt_bytes type = amqp_members_short(members, name, "");
    if (!type.size) type = amqp_member_bytes(json_object_get(members->object, "metadata"), name);
    if (!type.size || rt_bytes_equal(type, RT_BYTES_LITERAL("undefined"))) return;
    if (rt_bytes_equal(type, RT_BYTES_LITERAL("classic")) ||
        rt_bytes_equal(type, RT_BYTES_LITERAL("quorum")) ||
        rt_bytes_equal(type, RT_BYTES_LITERAL("stream")))
        request->type = type;
    else
        amqp_members_fail(members, name, "must be classic, quorum or stream");
}

// A request has these members at its top, and a file of definitions in `metadata`.
static json_t *metadata_get(const json_t *vhost, const char *name) {
    json_t *value = json_object_get(vhost, name);
    if (!value || json_is_null(value))
        value = json_object_get(json_object_get(vhost, "metadata"), name);
    return json_is_null(value) ? NULL : value;
}

static json_t *tags_split(const char *text) {
    json_t *tags = json_array();
    for (struct rt_bytes tag; (tag = rt_comma_list_next(&text)).size;)
        json_array_append_new(tags, rt_json_text(tag));
    return tags;
}

static void vhost_read(struct amqp_members *members, struct amqp_change_request *request) {
    json_t *description = metadata_get(members->object, "description");
    json_t *tags = metadata_get(members->object, "tags");
    queue_type_read(members, request);
    if (amqp_members_flag(members, "tracing"))
        amqp_members_fail(members, "tracing", "is not supported");
    if (description && !json_is_string(description))
        amqp_members_fail(members, "description", "must be a string");
    tags = json_is_string(tags) ? tags_split(json_string_value(tags)) : json_incref(tags);
    if (tags && !json_is_array(tags)) amqp_members_fail(members, "tags", "must be a list");
    json_t *own =
        json_pack("{s:{s:O*, s:o*}}", "metadata", "description", description, "tags", tags);
    struct amqp_members given = {.object = own, .arena = members->arena, .fault = members->fault};
    request->arguments = amqp_members_table(&given, "metadata");
    members->fault = given.fault;
    json_decref(own);
}

struct amqp_change_request amqp_object_read(struct amqp_members *members, enum amqp_action action) {
    struct amqp_change_request request = {.action = action};
    if (action == AMQP_BIND || action == AMQP_UNBIND)
        binding_read(members, &request);
    else if (action == AMQP_PUT_POLICY)
        policy_read(members, &request);
    else if (action == AMQP_PUT_VHOST)
        vhost_read(members, &request);
    else
        declaration_read(members, &request);
    return request;
}
