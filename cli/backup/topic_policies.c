// Reads the topic-level policies in a backup from a namespace's __change_events: first its
// compacted ledger, then the later events of its log.
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/catalog/topic_policies/event.h"
#include "broker/catalog/topic_policies/record.h"
#include "broker/features/compaction/messages.h"
#include "broker/topic/entry.h"
#include "broker/types/schema.h"
#include "cli/backup/opened_backup.h"
#include "proto/pulsar/schema_records.h"
#include "runtime/json/members.h"

#define RECORDS_ROOT "/admin/topic-policies/"

struct reading {
    struct opened_backup *backup;
    struct broker_name name;  // of the events' topic
    struct rt_arena arena;
    json_t *scopes[2];  // local and global, each by the topics' names
    struct broker_entry_messages messages;
    struct broker_avro_schema schema;
    int64_t schema_version;  // -1: the broker's own; -2: none is parsed
};

static rt_err unreadable_error(struct reading *self) {
    return rt_why_set(&self->backup->why, RT_ECORRUPT,
                      "the policies of topics in the backup cannot be decoded");
}

static rt_err definition_read(struct reading *self, int64_t version, struct rt_bytes *definition) {
    const struct opened_node *node =
        opened_backup_node(self->backup, backup_schema_path(&self->name, &self->arena));
    struct proto_schema_locator locator = {0};
    struct proto_schema_entry entry = {0};
    struct proto_schema_info info = {0};
    struct rt_bytes bytes;
    size_t at = 0;
    if (!node || proto_pb_decode(&proto_schema_locator_message, node->data, &self->arena, &locator))
        return unreadable_error(self);
    while (at < locator.version_count && locator.versions[at].version != version) at++;
    if (at == locator.version_count) return unreadable_error(self);
    rt_err err = opened_backup_last_entry(self->backup, locator.versions[at].position.ledger,
                                          &self->arena, &bytes);
    if (err) return err;
    if (proto_pb_decode(&proto_schema_entry_message, bytes, &self->arena, &entry) ||
        proto_pb_decode(&proto_schema_info_message, entry.info, &self->arena, &info))
        return unreadable_error(self);
    *definition = info.definition;
    return RT_OK;
}

// Parses the schema of the entry's writer.
static rt_err schema_ensure(struct reading *self) {
    struct proto_pulsar_metadata metadata = {0};
    struct rt_bytes definition = rt_bytes_of(topic_event_schema);
    int64_t version = -1;
    if (proto_pb_decode(&proto_pulsar_metadata_message, self->messages.parts.metadata, &self->arena,
                        &metadata))
        return unreadable_error(self);
    if (!broker_schema_version_read(metadata.schema_version, &version)) version = -1;
    if (version == self->schema_version) return RT_OK;
    rt_err err = version < 0 ? RT_OK : definition_read(self, version, &definition);
    if (err) return err;
    broker_avro_fini(&self->schema);
    self->schema_version = version;
    return broker_avro_parse(definition, &self->schema, &self->backup->why);
}

// Brokers ignore a damaged event, too.
static void event_apply(struct reading *self, const struct broker_entry_message *message) {
    struct rt_bytes value = {0}, more = {0};
    struct topic_event event = {0};
    if (message->is_removed ||
        (!message->is_empty && !broker_entry_value(&self->messages, message, &value)))
        return;
    (void)broker_property_find(message->properties, RT_BYTES_LITERAL(TOPIC_EVENT_MORE), &more);
    if (!topic_event_decode(&self->schema, message->key, value, more, &event)) {
        json_t *scope = self->scopes[event.is_global];
        const char *topic = rt_arena_text(&self->arena, rt_buf_bytes(&event.topic));
        const bool sets =
            event.action == TOPIC_EVENT_SET ||
            (event.action == TOPIC_EVENT_SET_IF_ABSENT && !json_object_get(scope, topic));
        if (sets || event.action == TOPIC_EVENT_REMOVE) json_object_del(scope, topic);
        if (sets && event.policies) json_object_set(scope, topic, event.policies);
    }
    topic_event_fini(&event);
}

static rt_err entry_apply(void *context, struct rt_bytes entry) {
    struct reading *self = context;
    struct broker_entry_facts facts;
    if (broker_entry_facts(entry, &facts)) return unreadable_error(self);
    if (facts.is_marker) return RT_OK;
    if (broker_entry_messages_read(&self->messages, entry)) return unreadable_error(self);
    rt_err err = schema_ensure(self);
    for (uint32_t i = 0; !err && i < self->messages.count; i++)
        event_apply(self, &self->messages.items[i]);
    return err;
}

// Reads the policy records that have not been moved to the events. They take precedence over the
// events (migration.h).
static rt_err records_read(struct reading *self, const char *space, bool is_global) {
    const char *folder = rt_arena_print(&self->arena, RECORDS_ROOT "%s/%s/persistent/",
                                        is_global ? "global" : "local", space);
    size_t count;
    const struct opened_node *node = opened_backup_nodes(self->backup, folder, &count);
    for (; count--; node++) {
        struct rt_buf full = {0};
        json_t *policies = NULL;
        if (topic_policies_were_moved(node->data, node->version)) continue;
        rt_buf_print(&full, "persistent://%s/", space);
        rt_err err = broker_name_decode(rt_bytes_of(node->path + strlen(folder)), &full);
        if (!err) err = rt_json_parse(node->data, &policies, NULL);
        const char *topic = rt_arena_text(&self->arena, rt_buf_bytes(&full));
        if (!err)
            topic_policies_overlay(rt_json_object_ensure(self->scopes[is_global], topic), policies);
        json_decref(policies);
        rt_buf_fini(&full);
        if (err) return unreadable_error(self);
    }
    return RT_OK;
}

rt_err opened_backup_policies(struct opened_backup *backup, const char *space, json_t *policies) {
    struct reading self = {
        .backup = backup, .scopes = {json_object(), json_object()}, .schema_version = -2};
    const char *full = rt_arena_print(&self.arena, "persistent://%s/" TOPIC_EVENTS, space);
    rt_err err = broker_name_parse(rt_bytes_of(full), &self.name) ? unreadable_error(&self) : RT_OK;
    if (!err)
        err = opened_backup_replay(backup, backup_topic_path(&self.name, &self.arena), entry_apply,
                                   &self);
    for (int scope = 0; scope < 2 && !err; scope++) err = records_read(&self, space, scope);
    for (int scope = 0; scope < 2 && !err; scope++) {
        const char *topic;
        json_t *own;
        json_object_foreach(self.scopes[scope], topic, own) {
            json_t *merged = topic_policies_merge(json_object_get(self.scopes[0], topic),
                                                  json_object_get(self.scopes[1], topic));
            // Drops the policies that name other clusters and other topics.
            json_object_del(merged, "replicationClusters");
            json_object_del(merged, "shadowTopics");
            json_object_set_new(policies, topic, merged);
        }
    }
    json_decref(self.scopes[0]);
    json_decref(self.scopes[1]);
    broker_avro_fini(&self.schema);
    broker_entry_messages_fini(&self.messages);
    rt_arena_fini(&self.arena);
    return err;
}
