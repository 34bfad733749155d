// Builds the records of a restored topic from the records kept at its deletion.
#include <inttypes.h>
#include <string.h>

#include "broker/auth/tables/tables.h"
#include "broker/config/log_configs.h"
#include "broker/features/queues/shared/side_log_state.h"
#include "broker/http/deleted/deleted.h"
#include "broker/names/restored_topics.h"
#include "broker/records/partitions.h"
#include "broker/records/topic_identity.h"
#include "broker/service/backlogs/placing.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/deleted/keeping.h"
#include "broker/topic/queue_topic.h"
#include "proto/zookeeper/zookeeper_path.h"

json_t *deleted_json_retain(struct deleted_call *self, json_t *value) {
    if (value) json_array_append_new(json_object_get(self->call.result, "held"), value);
    return value;
}

void deleted_note_add(struct deleted_call *self, const char *text) {
    json_t *notes = json_object_get(self->call.result, "notes");
    if (!rt_json_has_text(notes, text))
        json_array_append_new(notes, rt_json_text(rt_bytes_of(text)));
}

bool deleted_is_of_same_namespace(const struct deleted_call *self, const json_t *kept) {
    const char *id = rt_json_text_of(kept, "spaceId");
    if (json_integer_value(json_object_get(kept, "tenantMs")) != self->tenant_ms) return false;
    return !self->space || strcmp(id, self->space_id) == 0 ||
           strcmp(id, rt_json_text_of(self->space, DELETED_SPACE_FORMER)) == 0;
}

static const char *text_move_to_arena(struct deleted_call *self, struct rt_buf *text) {
    const char *kept = rt_arena_text(self->call.arena, rt_buf_bytes(text));
    rt_buf_fini(text);
    return kept;
}

const char *deleted_log_path(struct deleted_call *self, const struct broker_name *name) {
    struct rt_buf path = {0};
    rt_buf_print(&path, BROKER_TOPICS_ROOT "/");
    broker_name_to_managed_ledger(name, &path);
    return text_move_to_arena(self, &path);
}

const char *deleted_partitioned_path(struct deleted_call *self) {
    struct rt_buf path = {0};
    broker_partitions_path(&self->target, &path);
    return text_move_to_arena(self, &path);
}

static json_t *member_copy(struct deleted_call *self, const char *key) {
    return deleted_json_retain(self, json_deep_copy(json_object_get(self->logs->kept, key)));
}

// Builds the namespace's record without its grants, because the Deny rules that limited them were
// deleted with it.
json_t *deleted_namespace_record(struct deleted_call *self) {
    json_t *space = member_copy(self, "space"), *grants;
    const char *kind;
    json_object_set_new(space, "deleted", json_false());
    json_object_set(space, DELETED_SPACE_FORMER, json_object_get(self->logs->kept, "spaceId"));
    json_object_del(space, BROKER_NAMESPACE_ID);
    json_object_foreach(json_object_get(space, "auth_policies"), kind, grants)
        json_object_clear(grants);
    return space;
}

json_t *deleted_policies_record(struct deleted_call *self) {
    static const char *const dropped[] = {"isGlobal", "replicationClusters", "shadowTopics",
                                          "movedAtVersion", "movingPolicies"};
    json_t *policies = member_copy(self, "policies");
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++)
        json_object_del(policies, dropped[i]);
    return policies;
}

struct broker_schema deleted_schema(struct deleted_call *self, const json_t *kept) {
    struct rt_arena *arena = self->call.arena;
    const json_t *texts = json_object_get(kept, "properties");
    const size_t count = json_array_size(texts) / 2;
    struct proto_ml_property *properties = rt_arena_zero(arena, count + 1, sizeof(*properties));
    for (size_t i = 0; i < count; i++)
        properties[i] =
            (struct proto_ml_property){broker_kept_decode(json_array_get(texts, 2 * i), arena),
                                       broker_kept_decode(json_array_get(texts, 2 * i + 1), arena)};
    return (struct broker_schema){
        .version = json_integer_value(json_object_get(kept, "version")),
        .type = broker_schema_type_of(rt_bytes_of(rt_json_text_of(kept, "type"))),
        .definition = broker_kept_decode(json_object_get(kept, "definition"), arena),
        .properties = properties,
        .property_count = count};
}

// THE ID of the topic comes from its nonce, or else from the creation of its first record.

static uint64_t random_id(struct deleted_call *self) {
    uint64_t id = 0;
    rt_machine_entropy(rt_loop_machine(self->call.site->topics->loop), &id, sizeof(id));
    return id >> 1 | UINT64_C(1) << 32;
}

// Returns the nonce with 16 new random digits. Keeps a leading letter, which selects the topic's
// defaults.
static const char *nonce_renew(struct deleted_call *self, struct rt_bytes nonce) {
    enum { DIGITS = 16 };
    return rt_arena_print(self->call.arena, "%.*s%016" PRIx64,
                          nonce.size > DIGITS ? (int)(nonce.size - DIGITS) : 0,
                          (const char *)nonce.data, random_id(self));
}

static const char *creation_time_text(struct deleted_call *self) {
    return rt_arena_print(self->call.arena, "%" PRId64,
                          (int64_t)json_integer_value(json_object_get(self->logs->kept, "madeMs")));
}

json_t *deleted_partitioned_record(struct deleted_call *self) {
    json_t *whole = member_copy(self, "whole");
    if (!whole) return NULL;
    if (!json_is_object(json_object_get(whole, "properties")))
        json_object_set_new(whole, "properties", json_object());
    json_t *properties = json_object_get(whole, "properties");
    const struct rt_bytes nonce = rt_bytes_of(rt_json_text_of(properties, BROKER_LOG_NONCE));
    if (!self->keeps_id) json_object_del(properties, BROKER_TOPIC_FIRST_MADE);
    if (!self->keeps_id && nonce.size)
        json_object_set_new(properties, BROKER_LOG_NONCE, json_string(nonce_renew(self, nonce)));
    if (self->keeps_id && !nonce.size && !json_object_get(properties, BROKER_TOPIC_FIRST_MADE))
        json_object_set_new(properties, BROKER_TOPIC_FIRST_MADE,
                            json_string(creation_time_text(self)));
    json_object_del(whole, BROKER_PARTITIONS_PREPARED);
    json_object_set_new(whole, "deleted", json_true());
    json_object_set_new(whole, DELETED_WHOLE_RETURNING,
                        json_sprintf("%016" PRIx64, self->names.items->id));
    return whole;
}

// A LOG

static bool has_key(struct proto_ml_property property, const char *key) {
    return rt_bytes_equal(property.key, rt_bytes_of(key));
}

static struct rt_bytes record_encode(struct deleted_call *self,
                                     const struct broker_log_record *record) {
    struct rt_buf stored = {0};
    broker_record_encode(record, &(struct broker_record_codec){0}, &stored);
    const struct rt_bytes kept = rt_arena_copy(self->call.arena, rt_buf_bytes(&stored));
    rt_buf_fini(&stored);
    return kept;
}

// Builds the log's record. `queue_id` is 0 if the topic has no queue any more.
static struct broker_log_record log_record_build(struct deleted_call *self,
                                                 const struct deleted_log *log, uint64_t queue_id) {
    struct rt_arena *arena = self->call.arena;
    struct broker_log_record record = log->content.record;
    struct proto_ml_property *all =
        rt_arena_zero(arena, record.info.property_count + 1, sizeof(*all));
    bool needs_time = self->keeps_id && !json_object_get(log->kept, "whole");
    size_t count = 0;
    for (size_t i = 0; i < record.info.property_count; i++) {
        struct proto_ml_property property = record.info.properties[i];
        const bool is_nonce = has_key(property, BROKER_LOG_NONCE);
        const bool is_time = has_key(property, BROKER_TOPIC_FIRST_MADE);
        const bool is_queue_id = has_key(property, BROKER_QUEUE_ID_PROPERTY);
        if (rt_bytes_starts_with(property.key, RT_BYTES_LITERAL(BROKER_SIDE_LOG_PREFIX)) ||
            has_key(property, BACKLOG_END_PROPERTY) || (is_time && !self->keeps_id) ||
            (is_queue_id && !queue_id))
            continue;
        if (is_nonce && !self->keeps_id)
            property.value = rt_bytes_of(nonce_renew(self, property.value));
        if (is_queue_id) property.value = rt_bytes_of(rt_arena_print(arena, "%" PRIu64, queue_id));
        needs_time &= !is_nonce && !is_time;
        all[count++] = property;
    }
    if (needs_time)
        all[count++] = (struct proto_ml_property){RT_BYTES_LITERAL(BROKER_TOPIC_FIRST_MADE),
                                                  rt_bytes_of(creation_time_text(self))};
    record.info.properties = all;
    record.info.property_count = count;
    return record;
}

const char *deleted_claim_mark(struct deleted_call *self) {
    return rt_arena_print(self->call.arena, BROKER_CLAIM_OF_DELETED "%016" PRIx64,
                          self->names.items->id);
}

// Builds the claim's record. It already has the id that the topic will keep, since a coordinator
// may cache that id for groups' offsets.
struct rt_bytes deleted_claim_record(struct deleted_call *self) {
    const struct proto_ml_info info = log_record_build(self, self->logs, 0).info;
    struct proto_ml_property *all =
        rt_arena_zero(self->call.arena, info.property_count + 1, sizeof(*all));
    size_t count = 0;
    all[count++] = (struct proto_ml_property){RT_BYTES_LITERAL(BROKER_CLAIM_MARK),
                                              rt_bytes_of(deleted_claim_mark(self))};
    for (size_t i = 0; i < info.property_count; i++) {
        if (has_key(info.properties[i], BROKER_LOG_NONCE) ||
            has_key(info.properties[i], BROKER_TOPIC_FIRST_MADE))
            all[count++] = info.properties[i];
    }
    return record_encode(
        self, &(struct broker_log_record){.info = {.properties = all, .property_count = count}});
}

static struct rt_bytes restored_record(struct deleted_call *self, const struct deleted_log *log) {
    struct rt_buf text = {0};
    json_t *kept = json_copy(log->kept);
    json_object_del(kept, "log");
    json_object_del(kept, "cursors");
    json_object_set_new(kept, "returnedAs", broker_kept_encode(self->target.full));
    rt_json_print(kept, &text);
    json_decref(kept);
    return rt_bytes_of(text_move_to_arena(self, &text));
}

// The queue gets a new id, since the deletion of the former one may still be under way.
void deleted_queue_prepare(struct deleted_call *self, const struct deleted_log *log) {
    const struct broker_queue_records *queues = broker_keeping_queues(self->call.site->topics);
    struct rt_arena *arena = self->call.arena;
    const struct rt_bytes declaration =
        broker_kept_decode(json_object_get(log->kept, "queue"), arena);
    if (!declaration.size) return;
    const uint64_t id = random_id(self);
    if (!queues || !queues->renew(declaration, &log->target, id, arena, self->queue))
        return deleted_note_add(self, "No queue can have this name, so it is an ordinary topic");
    self->queue_id = id;
    self->bindings = queues->rebind(declaration, &log->target, id, arena);
    if (!self->bindings.is_complete)
        deleted_note_add(self, self->bindings.count
                                   ? "It had further bindings, too many to keep. Bind those again"
                                   : "Its bindings were not kept. Bind the queue again");
}

static struct meta_record_arguments record_creation_of(const char *path, struct rt_bytes data) {
    return (struct meta_record_arguments){
        .verb = META_RECORD_CREATE, .path = rt_bytes_of(path), .data = data};
}

size_t deleted_release_changes(const struct deleted_call *self,
                               struct meta_record_arguments changes[2]) {
    changes[0] = changes[1] = self->release;
    changes[0].verb = META_RECORD_CHECK;
    changes[1].made_zxid = 0;
    return 2;
}

struct meta_record_arguments *deleted_log_changes(struct deleted_call *self,
                                                  const struct deleted_log *log, size_t *count,
                                                  const char **folder) {
    struct rt_arena *arena = self->call.arena;
    const struct broker_queue_record *queue = self->queue;
    json_t *cursors = json_object_get(log->kept, "cursors"), *cursor;
    const char *path = deleted_log_path(self, &log->target), *name;
    const uint64_t queue_id = self->queue_id;
    const struct broker_log_record record = log_record_build(self, log, queue_id);
    const bool has_claim = !json_object_get(log->kept, "whole");
    struct meta_record_arguments *changes = rt_arena_zero(
        arena, 6 + json_object_size(cursors) + BROKER_QUEUE_RECORDS + self->binding_count,
        sizeof(*changes));
    size_t at = has_claim ? deleted_release_changes(self, changes) : 0;
    changes[at++] = (struct meta_record_arguments){.verb = META_RECORD_WRITE,
                                                   .path = rt_bytes_of(log->path),
                                                   .data = restored_record(self, log),
                                                   .version = log->version};
    changes[at++] = (struct meta_record_arguments){
        .verb = META_RECORD_WRITE, .path = RT_BYTES_LITERAL(BROKER_KEPT_ROOT), .version = -1};
    changes[at++] = (struct meta_record_arguments){.verb = META_RECORD_CHECK,
                                                   .path = RT_BYTES_LITERAL(BROKER_TOPICS_ROOT),
                                                   .version = self->root_version};
    changes[at++] = record_creation_of(path, record_encode(self, &record));
    json_object_foreach(cursors, name, cursor) {
        changes[at++] = record_creation_of(rt_arena_print(arena, "%s/%s", path, name),
                                           broker_kept_decode(cursor, arena));
    }
    for (size_t i = 0; queue_id && i < BROKER_QUEUE_RECORDS; i++)
        changes[at++] = record_creation_of(queue[i].path, queue[i].data);
    for (size_t i = 0; i < self->binding_count; i++) {
        const struct broker_queue_record *binding = &self->bindings.items[i].record;
        changes[at++] = record_creation_of(binding->path, binding->data);
    }
    *folder =
        queue_id ? rt_arena_text(arena, proto_zk_path_parent(rt_bytes_of(queue->path))) : NULL;
    *count = at;
    return changes;
}
