#include "broker/topic/deleted/keeping.h"

#include <inttypes.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/auth/origins.h"
#include "broker/catalog/schemas/schemas.h"
#include "broker/names/mirrors.h"
#include "broker/names/restored_topics.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/kept/kept.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/seal.h"
#include "broker/storage/offload/credentials.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "meta/client/records_commit.h"
#include "meta/client/size_limit.h"
#include "runtime/accounts/quota.h"
#include "runtime/log.h"

// SETTINGS

struct rules {
    struct broker_common common;
    struct broker_keeping_rules given;
};

static void rules_free(struct broker_common *common) {
    rt_free(rt_container_of(common, struct rules, common));
}

static const struct broker_feature_kind rules_kind = {.name = "keeping",
                                                      .on_loop_stop = rules_free};

static struct rules *rules_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &rules_kind);
    return common ? rt_container_of(common, struct rules, common) : NULL;
}

void broker_keeping_configure(struct broker_topics *topics, struct broker_keeping_rules rules) {
    if (topics->is_closing) return;
    if (!rules_of(topics)) broker_common_add(topics, &RT_NEW(struct rules)->common, &rules_kind);
    rules_of(topics)->given = rules;
}

uint64_t broker_keeping_ms(const struct broker_topics *topics) {
    return rules_of(topics) ? rules_of(topics)->given.keep_ms : 0;
}

const struct broker_queue_records *broker_keeping_queues(const struct broker_topics *topics) {
    return rules_of(topics) ? rules_of(topics)->given.queues : NULL;
}

// WHICH TOPICS ARE KEPT

struct broker_keeping {
    struct broker_topic *topic;
    struct meta_records *records;
    const struct broker_queue_records *queues;
    struct managed_op seal, *op;
    managed_op_done_fn *done;
    struct meta_record_op record;
    struct broker_schema_op schemas;
    struct broker_keeping_groups groups;
    struct rt_arena arena;
    json_t *kept;
    struct broker_kept_name name;
    const char *queue_paths[BROKER_QUEUE_RECORDS];
    // The transaction: a check of the log's record, the deletions of the cursors and of the log,
    // and the creation of the kept record.
    struct meta_record_arguments *changes;
    size_t at, cursor_count;
    const struct rt_bytes *cursors;
    rt_err err;  // of the commit
};

static bool has_messages(struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct broker_subscription *queue =
        broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
    if (queue && broker_subscription_is_queue(queue) && HASH_COUNT(topic->subscriptions) == 1)
        return broker_subscription_backlog(queue) > 0;
    const struct broker_subscription *compaction = NULL;
    HASH_FIND_STR(topic->subscriptions, BROKER_COMPACTION_CURSOR, compaction);
    return broker_ledger_list_last(spans) > broker_ledger_list_first(spans) || compaction;
}

static bool is_user_topic(const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    return name->is_persistent && topic->log && !broker_topic_is_system(topic) &&
           !broker_name_is_staging(name) && !broker_name_holds_delays(name) &&
           !managed_ledger_is_shadow(topic->log);
}

// Returns why the topic cannot be kept, or NULL if it can.
static const char *reason_not_to_keep(const struct broker_topic *topic) {
    if (topic->err) return "it failed to load";
    if (broker_namespace_cluster(topic->name.space).size) return "its name has a cluster";
    if (topic->topics->storage->context.avoids_mirrors) return "the brokers' releases differ";
    if (rt_quota_get(topic->account, RT_QUOTA_STORED_BYTES).limit != RT_QUOTA_NONE)
        return "its tenant has a limit of stored bytes";
    return NULL;
}

static void obstacle_log(const struct broker_topic *topic, const char *why) {
    rt_log_warn("broker", "a deleted topic is not kept topic=%s why=\"%s\"", topic->full, why);
}

// A restored mirror's group has not committed on this topic, so its coordinator is not asked. If
// the mirror's name does not identify the group's namespace, the mirror reports its offset itself.
static void groups_collect(struct broker_keeping *self) {
    json_t *offsets = json_object(), *unconfirmed = json_object();
    for (const struct broker_subscription *at = self->topic->subscriptions; at; at = at->hh.next) {
        int64_t mark = 0;
        if (!at->is_mirror || broker_mirror_state(at).offset < 0) continue;
        const bool is_restored = managed_cursor_number(at->cursor, BROKER_RESTORED_MIRROR, &mark);
        if (is_restored && broker_mirror_may_be_foreign(rt_bytes_of(at->name))) continue;
        json_object_set_new(offsets, at->name, json_integer(broker_mirror_state(at).offset));
        if (!is_restored && broker_mirror_traits_of(rt_bytes_of(at->name)))
            json_object_set_new(unconfirmed, at->name, json_true());
    }
    json_object_set_new(self->kept, "groups", offsets);
    json_object_set_new(self->kept, "unconfirmedGroups", unconfirmed);
    self->groups = (struct broker_keeping_groups){
        .topic = self->topic, .offsets = offsets, .unconfirmed = unconfirmed};
}

// Whether the topic may hold dead letters of other topics. Also true if the table of origins cannot
// tell.
static bool may_hold_dead_letters(const struct broker_topic *topic) {
    const struct broker_auth *auth = rules_of(topic->topics)->given.auth_of(topic->topics);
    const struct broker_origins *origins = NULL;
    return auth &&
           (broker_origins_find(broker_auth_tables(auth), &topic->name, &origins) || origins);
}

void broker_keeping_begin(struct broker_topic *topic) {
    if (!broker_keeping_ms(topic->topics) || !is_user_topic(topic)) return;
    const bool is_empty = !topic->err && !has_messages(topic);
    if (is_empty && topic->name.partition < 0) return;
    if (reason_not_to_keep(topic)) {
        if (!is_empty) obstacle_log(topic, reason_not_to_keep(topic));
        return;
    }
    json_t *policies = NULL;
    if (topic->overrides && rt_json_parse(rt_buf_bytes(topic->overrides), &policies, NULL))
        return obstacle_log(topic, "its policies are damaged");
    struct broker_keeping *self = topic->keeping = RT_NEW(struct broker_keeping);
    self->topic = topic;
    self->records = topic->topics->storage->context.records;
    self->queues = broker_keeping_queues(topic->topics);
    self->name.content = is_empty ? BROKER_KEPT_EMPTY : BROKER_KEPT_LEDGERS;
    self->kept = json_pack("{ss so* s{}}", "name", managed_ledger_name(topic->log), "policies",
                           policies, "cursors");
    groups_collect(self);
    json_object_set_new(self->kept, "hasOrigins", json_boolean(may_hold_dead_letters(topic)));
}

// ENDING

static struct broker_keeping *keeping_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_keeping, record);
}

static void keeping_end(struct broker_keeping *self, rt_err err) {
    struct managed_op *op = self->op;
    managed_op_done_fn *done = self->done;
    self->topic->keeping = NULL;
    json_decref(self->kept);
    rt_arena_fini(&self->arena);
    rt_free(self);
    done(op, err == RT_EAGAIN || err == RT_ENOTFOUND ? RT_ELOCKED : err);
}

static void keeping_refuse(struct broker_keeping *self, const char *why) {
    obstacle_log(self->topic, why);
    keeping_end(self, RT_EUNSUPPORTED);
}

static void record_read(struct broker_keeping *self, const char *path, meta_record_done_fn *done) {
    meta_record_read(self->records, &self->record, rt_bytes_of(path), &self->arena, NULL, done);
}

// THE MOVE

static void on_move_checked(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (err == RT_ENOTFOUND && (self->err == RT_ETOOBIG || self->err == RT_EIO))
        return keeping_refuse(self, "the metadata service does not take its record");
    keeping_end(self, err ? self->err : RT_OK);
}

static void on_records_moved(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (!err) return keeping_end(self, RT_OK);
    self->err = err;
    meta_record_follow(self->records, op, self->changes[self->cursor_count + 2].path, NULL, NULL,
                       on_move_checked);
}

static void records_move(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    struct rt_buf text = {0};
    if (err && err != RT_EEXIST) return keeping_end(self, err);
    self->name.deleted_ms = rt_machine_wall_ns(rt_loop_machine(self->topic->loop)) / RT_NS_PER_MS;
    rt_json_print(self->kept, &text);
    self->name.record_bytes = text.size;
    const struct rt_bytes path = rt_bytes_of(broker_kept_path(&self->name, &self->arena));
    const struct rt_bytes data = rt_arena_copy(&self->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    // Allows only half the limit, since the transaction that restores the topic has the cursors'
    // paths in addition to this record.
    if (data.size > meta_records_size_max(self->records, path) / 2)
        return keeping_refuse(self, "its records are too large");
    self->changes[self->cursor_count + 2] =
        (struct meta_record_arguments){.verb = META_RECORD_CREATE, .path = path, .data = data};
    meta_records_commit(self->records, op, self->changes, self->cursor_count + 3, on_records_moved);
}

static void on_kept_root_read(struct meta_record_op *op, rt_err err) {
    if (!err && op->child_count >= BROKER_KEPT_LOGS_MAX)
        return keeping_refuse(keeping_of(op), "too many are kept");
    if (err != RT_ENOTFOUND) return records_move(op, err);
    meta_record_create(keeping_of(op)->records, op, RT_BYTES_LITERAL(BROKER_KEPT_ROOT),
                       RT_BYTES(NULL, 0), records_move);
}

// THE RECORDS OF THE LOG. The commit checks their versions, so a stale read makes it fail.

static void next_cursor_read(struct broker_keeping *self);

static void on_cursor_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (err) return keeping_end(self, err);
    json_object_set_new(json_object_get(self->kept, "cursors"),
                        rt_arena_text(&self->arena, self->cursors[self->at]),
                        broker_kept_encode(op->data));
    self->changes[++self->at].version = op->version;
    next_cursor_read(self);
}

static void next_cursor_read(struct broker_keeping *self) {
    if (self->at == self->cursor_count)
        return meta_record_stat(self->records, &self->record, RT_BYTES_LITERAL(BROKER_KEPT_ROOT),
                                on_kept_root_read);
    const char *path = rt_arena_print(&self->arena, "%s/%s", managed_ledger_path(self->topic->log),
                                      rt_arena_text(&self->arena, self->cursors[self->at]));
    self->changes[self->at + 1] =
        (struct meta_record_arguments){.verb = META_RECORD_DELETE, .path = rt_bytes_of(path)};
    record_read(self, path, on_cursor_record_read);
}

// Whether an offload policy has its own credentials. They are deleted with the policy, so a later
// deletion of offloaded ledgers must not depend on them.
static bool needs_credentials(const struct broker_keeping *self) {
    const json_t *policies = json_object_get(self->kept, "policies");
    const json_t *space = json_object_get(self->kept, "space");
    return offload_policy_has_credentials(json_object_get(policies, "offloadPolicies")) ||
           offload_policy_has_credentials(json_object_get(space, "offload_policies"));
}

static void identity_set(struct broker_keeping *self, const struct meta_record_op *read) {
    const struct rt_bytes whole = broker_name_base_local(&self->topic->name);
    json_object_set_new(self->kept, "madeMs", json_integer(read->made_ms));
    self->name.id = broker_kept_hash(rt_bytes_of(
        rt_arena_print(&self->arena, "%" PRIx64 " %" PRId64 " %" PRId64 " %s", self->name.space,
                       read->made_ms, read->made_zxid, rt_arena_text(&self->arena, whole))));
}

static void on_log_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    const struct meta_record_arguments removal = managed_ledger_removal(self->topic->log);
    struct broker_log_record log;
    if (!err && (op->version != removal.version || op->made_zxid != removal.made_zxid))
        err = RT_ELOCKED;
    if (!err) err = broker_record_decode(op->data, &self->arena, &log);
    if (err) return keeping_end(self, err);
    if (broker_kept_has_objects(&log.info, log.directory.count > 0)) {
        if (needs_credentials(self))
            return keeping_refuse(self, "its offloaded ledgers need the credentials of a policy");
        self->name.content = BROKER_KEPT_OBJECTS;
    }
    for (size_t i = 0; i < log.info.ledger_count; i++)
        self->name.bytes += (uint64_t)log.info.ledgers[i].size;
    for (size_t i = 0; i < log.directory.count; i++)
        self->name.bytes += log.directory.pages[i].bytes;
    if (!json_object_get(self->kept, "whole")) identity_set(self, op);
    json_object_set_new(self->kept, "log", broker_kept_encode(op->data));
    self->changes = rt_arena_zero(&self->arena, self->cursor_count + 3, sizeof(*self->changes));
    self->changes[0] = self->changes[self->cursor_count + 1] = removal;
    self->changes[0].verb = META_RECORD_CHECK;
    self->changes[self->cursor_count + 1].made_zxid = 0;
    self->at = 0;
    next_cursor_read(self);
}

static void on_cursors_listed(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (err) return keeping_end(self, err);
    self->cursors = op->names;
    self->cursor_count = op->name_count;
    record_read(self, managed_ledger_path(self->topic->log), on_log_record_read);
}

// THE SCHEMAS are copied, since their ledgers are deleted with the topic.

static json_t *schema_json(const struct broker_schema *schema) {
    json_t *properties = json_array();
    for (size_t i = 0; i < schema->property_count; i++) {
        json_array_append_new(properties, broker_kept_encode(schema->properties[i].key));
        json_array_append_new(properties, broker_kept_encode(schema->properties[i].value));
    }
    return json_pack("{sI ss so so}", "version", (json_int_t)schema->version, "type",
                     broker_schema_type_name(schema->type), "definition",
                     broker_kept_encode(schema->definition), "properties", properties);
}

// If the schemas cannot be read, the topic is still deleted and its messages are still kept.
static void on_schemas_read(struct broker_schema_op *op, rt_err err) {
    struct broker_keeping *self = rt_container_of(op, struct broker_keeping, schemas);
    json_t *schemas = err && err != RT_ENOTFOUND ? json_null() : json_array();
    for (size_t i = 0; !err && i < op->count; i++)
        json_array_append_new(schemas, schema_json(&op->schemas[i]));
    json_object_set_new(self->kept, "schemas", schemas);
    broker_schema_op_fini(op);
    meta_record_list(self->records, &self->record,
                     rt_bytes_of(managed_ledger_path(self->topic->log)), &self->arena, NULL,
                     on_cursors_listed);
}

static void schemas_read(struct broker_keeping *self) {
    const struct broker_topics *topics = self->topic->topics;
    const struct broker_schemas registry = {&topics->storage->context, &topics->options.recipe};
    struct rt_buf id = {0};
    broker_schema_id(&self->topic->name, &id);
    broker_schema_list(&registry, &self->schemas, rt_buf_bytes(&id), on_schemas_read);
    rt_buf_fini(&id);
}

// THE QUEUE, THE PARTITIONED TOPIC, THE NAMESPACE AND THE TENANT

static void on_queue_declaration_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    bool is_temporary = false;
    if (err && err != RT_ENOTFOUND) return keeping_end(self, err);
    if (!err && self->queues->declares(op->data, broker_topic_queue_id(self->topic), &is_temporary))
        json_object_set_new(self->kept, "queue", broker_kept_encode(op->data));
    else if (++self->at < BROKER_QUEUE_RECORDS)
        return record_read(self, self->queue_paths[self->at], on_queue_declaration_read);
    if (is_temporary) return keeping_end(self, RT_EUNSUPPORTED);
    schemas_read(self);
}

static void queue_read(struct broker_keeping *self) {
    const uint64_t id = broker_topic_queue_id(self->topic);
    if (!id || !self->queues->locate(&self->topic->name, id, &self->arena, self->queue_paths))
        return schemas_read(self);
    record_read(self, self->queue_paths[0], on_queue_declaration_read);
}

// Stores the JSON object that was read under `key`. Returns false if it has ended the operation
// instead.
static bool json_member_store(struct broker_keeping *self, rt_err err, const char *key) {
    json_t *object = NULL;
    if (!err && !rt_json_parse(self->record.data, &object, NULL) && json_is_object(object))
        return json_object_set_new(self->kept, key, object) == 0;
    json_decref(object);
    if (err && err != RT_ENOTFOUND)
        keeping_end(self, err);
    else
        keeping_refuse(self, "the record of its namespace or partitions is missing or damaged");
    return false;
}

static void on_partitioned_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (err != RT_ENOTFOUND) {
        if (!json_member_store(self, err, "whole")) return;
        identity_set(self, op);
    }
    schemas_read(self);
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    struct rt_buf path = {0};
    char id[BROKER_NAMESPACE_ID_SIZE];
    if (!json_member_store(self, err, "space")) return;
    broker_namespace_id(op, json_object_get(self->kept, "space"), id);
    json_object_set_new(self->kept, "spaceId", json_string(id));
    if (self->topic->name.partition < 0) return queue_read(self);
    broker_partitions_path(&self->topic->name, &path);
    record_read(self, rt_arena_text(&self->arena, rt_buf_bytes(&path)), on_partitioned_record_read);
    rt_buf_fini(&path);
}

static void policies_read(struct broker_keeping *self, struct rt_bytes of,
                          meta_record_done_fn *done) {
    record_read(self,
                rt_arena_print(&self->arena, "/admin/policies/%s", rt_arena_text(&self->arena, of)),
                done);
}

static void on_tenant_read(struct meta_record_op *op, rt_err err) {
    struct broker_keeping *self = keeping_of(op);
    if (err && err != RT_ENOTFOUND) return keeping_end(self, err);
    json_object_set_new(self->kept, "tenantMs", json_integer(err ? -1 : op->made_ms));
    policies_read(self, broker_name_namespace(&self->topic->name), on_namespace_read);
}

static void on_groups_confirmed(struct broker_keeping_groups *groups) {
    struct broker_keeping *self = rt_container_of(groups, struct broker_keeping, groups);
    policies_read(self, self->topic->name.tenant, on_tenant_read);
}

static void on_log_sealed(struct managed_op *op, rt_err err) {
    struct broker_keeping *self = rt_container_of(op, struct broker_keeping, seal);
    if (err == RT_ELOCKED || err == RT_ECANCELED) return keeping_end(self, err);
    if (err) return keeping_refuse(self, rt_err_text(err));
    const struct rules *rules = rules_of(self->topic->topics);
    self->groups.done = on_groups_confirmed;
    if (!rules || !rules->given.groups_confirm(&self->groups)) on_groups_confirmed(&self->groups);
}

void broker_keeping_finish(struct broker_topic *topic, struct managed_op *op,
                           managed_op_done_fn *done) {
    struct broker_keeping *self = topic->keeping;
    self->op = op;
    self->done = done;
    self->name.path = broker_kept_hash(rt_bytes_of(managed_ledger_path(topic->log)));
    self->name.space = broker_kept_hash(broker_name_namespace(&topic->name));
    managed_ledger_seal(topic->log, &self->seal, on_log_sealed);
}
