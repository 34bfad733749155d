#include "broker/features/replication/schema_versions.h"

#include <string.h>

#include "broker/catalog/schemas/schemas.h"

struct replicated_schema {
    UT_hash_handle hh;
    int64_t local;
    size_t size;
    uint8_t remote[];
};

struct schema_copy {
    struct replication_schemas *owner;  // NULL: not wanted any more
    struct broker_topic *topic;         // held; NULL: the other cluster is being asked
    struct client_producer *producer;
    struct broker_schema_op op;
    struct broker_schemas registry;
    struct client_schema_call call;
    int64_t version;
};

bool replication_schemas_find(const struct replication_schemas *self, struct rt_bytes local,
                              struct rt_bytes *remote) {
    struct replicated_schema *known = NULL;
    int64_t version = 0;
    *remote = local;
    // A version in another format is from a registry that both clusters share, and is kept.
    if (!local.size || !broker_schema_version_read(local, &version)) return true;
    HASH_FIND(hh, self->known, &version, sizeof(version), known);
    if (known) *remote = RT_BYTES(known->remote, known->size);
    return known != NULL;
}

static void schema_copy_end(struct schema_copy *copy, const char *why) {
    struct replication_schemas *owner = copy->owner;
    struct broker_topic *topic = copy->topic;
    rt_free(copy);
    if (owner) owner->copy = NULL;
    if (owner) owner->copied(owner, why);
    if (topic) broker_topic_drop(topic);
}

static void version_record(struct schema_copy *copy, struct rt_bytes version) {
    struct replicated_schema *known = rt_alloc_zero(1, sizeof(*known) + version.size);
    known->local = copy->version;
    known->size = version.size;
    if (version.size) memcpy(known->remote, version.data, version.size);
    HASH_ADD(hh, copy->owner->known, local, sizeof(known->local), known);
    schema_copy_end(copy, NULL);
}

static void on_remote_schema_registered(struct client_schema_call *call, client_result result,
                                        const char *why, struct rt_bytes version) {
    struct schema_copy *copy = rt_container_of(call, struct schema_copy, call);
    if (result || !copy->owner)
        return schema_copy_end(copy, why && *why ? why : client_result_text(result));
    version_record(copy, version);
}

static void on_local_schema_read(struct broker_schema_op *op, rt_err err) {
    struct schema_copy *copy = rt_container_of(op, struct schema_copy, op);
    if (err || !copy->owner) {
        broker_schema_op_fini(op);
        if (err == RT_ENOTFOUND && copy->owner && copy->owner->passes_deleted)
            return version_record(copy, RT_BYTES(NULL, 0));
        return schema_copy_end(copy, err == RT_ENOTFOUND
                                         ? "the schema of a message was deleted here"
                                         : "the schema of a message cannot be read here");
    }
    const struct broker_schema *schema = &op->schemas[0];
    struct proto_pulsar_property *properties =
        rt_alloc_zero(schema->property_count + 1, sizeof(*properties));
    for (size_t i = 0; i < schema->property_count; i++)
        properties[i] =
            (struct proto_pulsar_property){schema->properties[i].key, schema->properties[i].value};
    const struct proto_pulsar_schema sent = {.name = copy->topic->name.local,
                                             .schema_data = schema->definition,
                                             .type = schema->type,
                                             .properties = properties,
                                             .properties_count = schema->property_count};
    struct broker_topic *topic = copy->topic;
    copy->topic = NULL;
    copy->call.done = on_remote_schema_registered;
    client_producer_add_schema(copy->producer, &sent, &copy->call);
    rt_free(properties);
    broker_schema_op_fini(op);
    broker_topic_drop(topic);
}

void replication_schemas_copy(struct replication_schemas *self, struct client_producer *producer,
                              struct rt_bytes local) {
    struct rt_buf id = {0};
    if (self->copy) return;
    struct schema_copy *copy = self->copy = RT_NEW(struct schema_copy);
    copy->owner = self;
    copy->topic = self->topic;
    copy->producer = producer;
    copy->registry = (struct broker_schemas){&self->topic->topics->storage->context,
                                             &self->topic->topics->options.recipe};
    (void)broker_schema_version_read(local, &copy->version);  // checked by schemas_find
    broker_topic_hold(self->topic);
    broker_schema_id(&self->topic->name, &id);
    broker_schema_get(&copy->registry, &copy->op, rt_buf_bytes(&id), copy->version,
                      on_local_schema_read);
    rt_buf_fini(&id);
}

void replication_schemas_forget(struct replication_schemas *self) {
    struct replicated_schema *known, *next;
    if (self->copy) self->copy->owner = NULL;
    self->copy = NULL;
    HASH_ITER (hh, self->known, known, next) {
        HASH_DEL(self->known, known);
        rt_free(known);
    }
}
