// The records of a topic or partition that `geminga restore topics` reads from a backup.
//
// A CLAIM is a record of the topic with BROKER_CLAIM_MARK and without ledgers, which no broker
// opens. Its creation and its version identify one attempt. A repeated restore writes the record
// again, which ends the earlier attempt. The attempt then stores ledgers (restored_ledgers.c),
// policies, schema, pages and cursors. Its last write replaces the claim by the topic's record.
#include <string.h>

#include "broker/auth/origin_notes.h"
#include "broker/auth/origins_wait.h"
#include "broker/backup/renumber.h"
#include "broker/catalog/policies/topic_claims.h"
#include "broker/catalog/topic_policies/migration.h"
#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/http/call/topic_room.h"
#include "broker/http/region/region.h"
#include "broker/names/mirrors.h"
#include "broker/names/restored_topics.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/service/mirrors/commits.h"
#include "broker/service/rpc/remote.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/topic/topic.h"
#include "meta/client/records_mount.h"
#include "meta/client/size_limit.h"
#include "proto/pulsar/schema_records.h"
#include "runtime/backoff.h"
#include "runtime/text/base64.h"

enum { OFFERS_MAX = 10 };

struct claim_call {
    struct admin_call call;
    struct broker_name name;
    const char *path, *mark;
    bool has_whole;      // the partitioned topic exists, and is that of this restore
    int64_t topics_max;  // of the namespace
    struct rt_bytes data;
    struct meta_record_op change;
    struct topic_policies_change policies;
    struct broker_origins_wait origins_wait;
    uint64_t origins_end_ns;
};

static struct claim_call *claim_of(struct admin_call *call) {
    return rt_container_of(call, struct claim_call, call);
}

static struct meta_records *records_of(const struct admin_call *call) {
    return call->site->topics->storage->context.records;
}

// THE REQUESTS

bool admin_restored_begin(struct admin_call *call, struct broker_name *name) {
    if (!admin_topic_require(call, name) || !admin_body_parse(call)) return false;
    if (name->is_persistent && !broker_topic_is_internal(name) &&
        broker_half_role_of(name, NULL) == BROKER_HALF_NONE)
        return true;
    admin_refuse(call, 412,
                 "The broker's own topics and those of half messages cannot be restored");
    return false;
}

int64_t admin_restored_number(const struct admin_call *call, const char *key) {
    return json_integer_value(json_object_get(call->body, key));
}

bool admin_restored_bytes(struct admin_call *call, const char *key, struct rt_bytes *bytes) {
    struct rt_buf decoded = {0};
    rt_err err = rt_base64_decode(rt_bytes_of(rt_json_text_of(call->body, key)), &decoded);
    *bytes = rt_arena_copy(call->arena, rt_buf_bytes(&decoded));
    rt_buf_fini(&decoded);
    if (err) admin_refuse(call, 400, "`%s` is not Base64", key);
    return !err;
}

static void change_cancel(struct admin_call *call) {
    meta_record_cancel(&claim_of(call)->change);
}

// Changes the topic's record, if it is still as it was just read.
static void claim_change(struct claim_call *self, enum meta_record_verb verb, struct rt_bytes data,
                         meta_record_done_fn *done) {
    const struct meta_record_op *read = &self->call.steps.record;
    const struct meta_record_arguments change = {.verb = verb,
                                                 .path = rt_bytes_of(self->path),
                                                 .data = data,
                                                 .version = read->version,
                                                 .made_zxid = read->made_zxid};
    self->call.cancel = change_cancel;
    meta_record_change(records_of(&self->call), &self->change, &change, done);
}

// Returns a property of the topic's record that was just read; "": it has none.
static const char *property_read(struct admin_call *call, const char *key) {
    struct broker_log_record record;
    if (broker_record_decode(call->steps.record.data, call->arena, &record)) return "";
    return backup_property(&record.info, key, call->arena);
}

// Returns whether the record just read is a claim that this restore may take over. A claim made for
// undeleting a topic is not.
static bool record_is_replaceable_claim(struct admin_call *call) {
    struct broker_log_record record;
    return !broker_record_decode(call->steps.record.data, call->arena, &record) &&
           broker_record_is_claim(&record.info) &&
           !rt_bytes_starts_with(rt_bytes_of(property_read(call, BROKER_CLAIM_MARK)),
                                 RT_BYTES_LITERAL(BROKER_CLAIM_OF_DELETED));
}

// CLAIMING

static void claim_reply(struct claim_call *self, const char *state, const char *mark) {
    const size_t size_max = meta_records_size_max(records_of(&self->call), rt_bytes_of(self->path));
    admin_reply_json(&self->call,
                     json_pack("{s:s, s:o, s:b, s:i, s:I, s:I, s:I}", "state", state, "mark",
                               rt_json_text(rt_bytes_of(mark)), "hasWhole", self->has_whole,
                               "version", self->change.version, "zxid",
                               (json_int_t)self->change.made_zxid, "sizeMax", (json_int_t)size_max,
                               "pageLedgers", (json_int_t)self->call.site->config->page_ledgers));
}

// Waits until it is stored that the origins of the topic's messages are unknown, before it gets
// entries. The backup does not say whose dead letters it holds.
static void unknown_origins_await_stored(struct broker_origins_wait *wait) {
    struct claim_call *self = rt_container_of(wait, struct claim_call, origins_wait);
    struct admin_call *call = &self->call;
    const struct broker_auth *auth = broker_topics_auth(call->site->topics);
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    if (!auth || broker_unknown_origin_record(auth, &self->name, false))
        return claim_reply(self, "claimed", self->mark);
    if (rt_loop_now(call->site->topics->loop) >= self->origins_end_ns)
        return admin_refuse(call, 503, "The origins of the topic were not stored; see the log");
    broker_origins_await(auth, wait, unknown_origins_await_stored);
}

static void on_old_cursors_deleted(struct admin_call *call, rt_err err) {
    struct claim_call *self = claim_of(call);
    if (err) return admin_refuse_err(call, err, NULL);
    self->origins_end_ns =
        rt_loop_now(call->site->topics->loop) + BROKER_ORIGINS_TIMEOUT_S * RT_NS_PER_S;
    unknown_origins_await_stored(&self->origins_wait);
}

// Deletes the cursors of an earlier attempt, which name that attempt's ledgers.
static void on_old_cursors_listed(struct admin_call *call, rt_err err) {
    const struct meta_record_op *list = &call->steps.record;
    if (err) return admin_refuse_err(call, err, NULL);
    if (!list->name_count) return on_old_cursors_deleted(call, RT_OK);
    char **paths = (char **)rt_arena_zero(call->arena, list->name_count + 1, sizeof(*paths));
    for (size_t i = 0; i < list->name_count; i++)
        paths[i] = rt_arena_print(call->arena, "%s/%.*s", claim_of(call)->path,
                                  (int)list->names[i].size, (const char *)list->names[i].data);
    admin_delete_all(call, paths, list->name_count, on_old_cursors_deleted);
}

static void on_claim_taken_over(struct meta_record_op *op, rt_err err) {
    struct claim_call *self = rt_container_of(op, struct claim_call, change);
    if (err) return admin_refuse_err(&self->call, err, NULL);
    op->made_zxid = self->call.steps.record.made_zxid;
    admin_list(&self->call, on_old_cursors_listed);
}

static void on_claim_created(struct broker_steps *steps, rt_err err) {
    struct claim_call *self = rt_container_of(steps, struct claim_call, call.steps);
    if (err == RT_EEXIST) return claim_reply(self, "exists", "");
    self->change.made_zxid = steps->record.made_zxid;
    on_old_cursors_deleted(&self->call, err);
}

static bool is_dry_run(const struct claim_call *self) {
    return json_is_true(json_object_get(self->call.body, "dryRun"));
}

static void claim_store(struct claim_call *self, bool exists) {
    if (is_dry_run(self)) return claim_reply(self, "free", "");
    const struct proto_ml_property mark = {RT_BYTES_LITERAL(BROKER_CLAIM_MARK),
                                           rt_bytes_of(self->mark)};
    const struct broker_log_record claim = {.info = {.properties = &mark, .property_count = 1}};
    struct rt_buf record = {0};
    broker_record_encode(&claim, &(struct broker_record_codec){0}, &record);
    if (exists)
        claim_change(self, META_RECORD_WRITE, rt_buf_bytes(&record), on_claim_taken_over);
    else if (admin_path_set(&self->call, "%s", self->path))
        broker_steps_create_topic(&self->call.steps, rt_buf_bytes(&record), on_claim_created);
    rt_buf_fini(&record);
}

static uint32_t needed_log_count(const struct claim_call *self) {
    const int64_t count = admin_restored_number(&self->call, "logs");
    return count < 1 ? 1 : count > BROKER_PARTITIONS_MAX ? BROKER_PARTITIONS_MAX : (uint32_t)count;
}

static void on_tenant_capacity_claimed(void *owner, rt_err err, const char *why) {
    struct claim_call *self = owner;
    if (err) return admin_refuse(&self->call, err == RT_EACCESS ? 412 : 503, "%s", why);
    claim_store(self, false);
}

static void tenant_capacity_claim(struct claim_call *self) {
    struct rt_loop *loop = self->call.site->topics->loop;
    if (is_dry_run(self) || !broker_tenant_has_topic_limit(loop, &self->name))
        return claim_store(self, false);
    broker_tenant_claim_topics(loop, self->name.tenant, needed_log_count(self),
                               self->call.steps.is_stopping, self, on_tenant_capacity_claimed);
}

static void on_topics_listed(struct admin_call *call, rt_err err) {
    struct claim_call *self = claim_of(call);
    if (admin_topics_fit(call, err, needed_log_count(self), self->topics_max))
        tenant_capacity_claim(self);
}

// The first claim of a topic needs quota for all its partitions.
static void on_log_record_read(struct broker_steps *steps, rt_err err) {
    struct claim_call *self = rt_container_of(steps, struct claim_call, call.steps);
    struct admin_call *call = &self->call;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err && !record_is_replaceable_claim(call)) {
        const char *mark = property_read(call, BROKER_RESTORED_MARK);
        return claim_reply(self, strcmp(mark, self->mark) == 0 ? "present" : "exists", mark);
    }
    if (!err || self->has_whole || self->name.partition > 0) return claim_store(self, !err);
    if (!self->topics_max) return tenant_capacity_claim(self);
    admin_topics_list(call, &self->name, on_topics_listed);
}

static void log_read(struct claim_call *self, broker_step_fn *next) {
    if (admin_path_set(&self->call, "%s", self->path))
        broker_steps_read_current(&self->call.steps, next);
}

static void on_unpartitioned_topic_checked(struct admin_call *call, rt_err err) {
    if (!err) return claim_reply(claim_of(call), "exists", "");
    if (err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    log_read(claim_of(call), on_log_record_read);
}

// A name belongs either to a partitioned topic, or to one without partitions.
static void on_partitions_read(struct admin_call *call, rt_err err) {
    struct claim_call *self = claim_of(call);
    const size_t suffix = self->name.local.size - broker_name_base_local(&self->name).size;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err && !suffix) return log_read(self, on_log_record_read);
    if (err) {
        if (admin_path_set(call, "%.*s", (int)(strlen(self->path) - suffix), self->path))
            admin_read(call, on_unpartitioned_topic_checked);
        return;
    }
    const bool is_deleted = broker_partitions_read(call->steps.record.data).is_deleted;
    json_t *record = admin_record(call);
    if (!record) return;
    const json_t *properties = json_object_get(record, "properties");
    const char *mark =
        rt_arena_print(call->arena, "%s", rt_json_text_of(properties, BROKER_RESTORED_MARK));
    json_decref(record);
    self->has_whole = suffix && !is_deleted && strcmp(mark, self->mark) == 0;
    if (!self->has_whole) return claim_reply(self, "exists", mark);
    log_read(self, on_log_record_read);
}

static void on_namespace_read(struct admin_call *call, rt_err err) {
    json_t *policies = admin_namespace_record(call, err);
    if (!policies) return;
    const size_t clusters = json_array_size(json_object_get(policies, "replication_clusters"));
    claim_of(call)->topics_max = admin_topics_max(call, policies);
    if (clusters > 1)
        return admin_refuse(call, 412,
                            "The namespace is replicated, and other clusters may still have these "
                            "messages. Restore into another namespace, with --as");
    if (admin_path_set(call, "%s", backup_partitioned_path(&claim_of(call)->name, call->arena)))
        admin_read(call, on_partitions_read);
}

static void post_claim(struct admin_call *call) {
    struct claim_call *self = claim_of(call);
    if (!admin_restored_begin(call, &self->name)) return;
    self->path = backup_topic_path(&self->name, call->arena);
    self->mark = rt_json_text_of(call->body, "mark");
    if (!*self->mark) return admin_refuse(call, 400, "`mark` is missing");
    if (self->name.partition >= (int32_t)broker_partitions_max(call->site->config->partitions_max))
        return admin_refuse(call, 412, "The topic has more partitions than are permitted");
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

// THE RECORDS OF A CLAIM

static void record_result_reply(struct admin_call *call, rt_err err) {
    if (err == RT_EEXIST || err == RT_EAGAIN)
        return admin_refuse(call, 409, "Another request has created or changed the topic");
    if (err) return admin_refuse_err(call, err, NULL);
    admin_reply_json(call, json_object());
}

static void on_record_stored(struct broker_steps *steps, rt_err err) {
    record_result_reply(rt_container_of(steps, struct admin_call, steps), err);
}

static void on_record_changed(struct meta_record_op *op, rt_err err) {
    record_result_reply(&rt_container_of(op, struct claim_call, change)->call, err);
}

// Returns whether all of the backup's schemas are stored under the same versions. Entries refer to
// schemas by version.
static bool has_all_backup_schemas(struct claim_call *self, struct rt_bytes stored) {
    struct proto_schema_locator has = {0}, wanted = {0};
    struct rt_arena *arena = self->call.arena;
    if (proto_pb_decode(&proto_schema_locator_message, stored, arena, &has) ||
        proto_pb_decode(&proto_schema_locator_message, self->data, arena, &wanted) ||
        has.version_count < wanted.version_count)
        return false;
    for (size_t i = 0; i < wanted.version_count; i++) {
        if (has.versions[i].version != wanted.versions[i].version ||
            !rt_bytes_equal(has.versions[i].hash, wanted.versions[i].hash))
            return false;
    }
    return true;
}

static void on_schema_read(struct admin_call *call, rt_err err) {
    if (err || has_all_backup_schemas(claim_of(call), call->steps.record.data))
        return record_result_reply(call, err);
    admin_refuse(call, 412, "This name has another schema. Delete it, or restore with --as");
}

static void on_schema_created(struct broker_steps *steps, rt_err err) {
    if (err != RT_EEXIST) return on_record_stored(steps, err);
    admin_read(rt_container_of(steps, struct admin_call, steps), on_schema_read);
}

static void policies_edit(struct topic_policies_change *change, json_t *policies) {
    const struct claim_call *self = rt_container_of(change, struct claim_call, policies);
    json_object_update(policies, json_object_get(self->call.body, "policies"));
}

static void on_policies_stored(struct topic_policies_change *change, rt_err err) {
    struct admin_call *call = &rt_container_of(change, struct claim_call, policies)->call;
    if (!err) return record_result_reply(call, err);
    admin_refuse(call, 503, "The policies of the topic were not stored: %s", change->why.text);
}

static void policies_store(struct claim_call *self) {
    struct topic_policies *policies = self->call.site->topics->policies;
    if (!policies || topic_policies_keeps_records(policies))
        return admin_refuse(&self->call, 412,
                            "The topic has policies, which need geminga.brokerSecretFile or "
                            "brokerClientAuthenticationPlugin to be restored");
    self->policies =
        (struct topic_policies_change){.edit = policies_edit, .done = on_policies_stored};
    topic_policies_set(policies, &self->name, &self->policies);
}

static void child_create(struct claim_call *self, const char *kind) {
    struct admin_call *call = &self->call;
    const char *child = rt_json_text_of(call->body, "name");
    struct rt_buf parent = {0};
    if (strchr(child, '/')) return admin_refuse(call, 400, "`name` is invalid");
    if (strcmp(kind, "page") == 0)
        broker_pages_folder(broker_record_name(rt_bytes_of(self->path)), &parent);
    else
        rt_buf_print(&parent, "%s", self->path);
    const char *folder = rt_arena_text(call->arena, rt_buf_bytes(&parent));
    rt_buf_fini(&parent);
    if (admin_path_set(call, "%s/%s", folder, child))
        broker_steps_create(&call->steps, self->data, on_record_stored);
}

static void on_claim_read(struct broker_steps *steps, rt_err err) {
    struct claim_call *self = rt_container_of(steps, struct claim_call, call.steps);
    struct admin_call *call = &self->call;
    const char *kind = rt_json_text_of(call->body, "kind");
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err || steps->record.version != admin_restored_number(call, "version") ||
        steps->record.made_zxid != admin_restored_number(call, "zxid") ||
        !record_is_replaceable_claim(call))
        return admin_refuse(call, 409, "The topic was deleted, or another restore has taken it");
    if (strcmp(kind, "log") == 0) {
        claim_change(self, META_RECORD_WRITE, self->data, on_record_changed);
    } else if (strcmp(kind, "none") == 0) {
        claim_change(self, META_RECORD_DELETE, self->data, on_record_changed);
    } else if (strcmp(kind, "cursor") == 0 || strcmp(kind, "page") == 0) {
        child_create(self, kind);
    } else if (strcmp(kind, "policies") == 0) {
        policies_store(self);
    } else if (strcmp(kind, "schema") == 0) {
        if (admin_path_set(call, "%s", backup_schema_path(&self->name, call->arena)))
            broker_steps_create(steps, self->data, on_schema_created);
    } else if (strcmp(kind, "partitions") != 0) {
        admin_refuse(call, 400, "`kind` is unknown");
    } else if (admin_path_set(call, "%s", backup_partitioned_path(&self->name, call->arena))) {
        broker_steps_create_topic(steps, self->data, on_record_stored);
    }
}

static void post_record(struct admin_call *call) {
    struct claim_call *self = claim_of(call);
    if (!admin_restored_begin(call, &self->name) ||
        !admin_restored_bytes(call, "data", &self->data))
        return;
    self->path = backup_topic_path(&self->name, call->arena);
    log_read(self, on_claim_read);
}

// THE OFFSET OF A GROUP. Once the group's coordinator has the offset, it can be listed, expire and
// be deleted.

struct offset_call {
    struct admin_call call;
    struct broker_name name;
    struct broker_remote_call remote;
    struct rt_timer pause;
    unsigned tries;
};

static void on_offset_offer_answered(struct broker_remote_call *remote,
                                     const struct broker_refusal *refusal,
                                     struct rt_bytes verdict) {
    struct offset_call *self = rt_container_of(remote, struct offset_call, remote);
    (void)verdict;
    if (!refusal) return admin_reply_json(&self->call, json_object());
    rt_timer_retry(&self->pause, RT_RETRY_SHORT);
}

static void offset_offer(struct rt_timer *timer) {
    struct offset_call *self = rt_container_of(timer, struct offset_call, pause);
    struct admin_call *call = &self->call;
    if (self->tries++ == OFFERS_MAX)
        return admin_refuse(call, 503, "The coordinator of the group does not answer");
    self->remote = (struct broker_remote_call){.done = on_offset_offer_answered};
    // Offers no offset if the mirror's name may stand for two groups. The mirror then gives its
    // offset to the group that asks.
    const char *mirror = rt_json_text_of(call->body, "mirror");
    if (broker_mirror_may_be_foreign(rt_bytes_of(mirror)) ||
        !broker_mirror_commit_if_absent(call->steps.service, &self->remote, &self->name, mirror,
                                        false, admin_restored_number(call, "offset")))
        admin_reply_json(call, json_object());
}

static void offset_cancel(struct admin_call *call) {
    struct offset_call *self = rt_container_of(call, struct offset_call, call);
    broker_remote_call_abandon(&self->remote);
    self->tries = OFFERS_MAX;
    rt_timer_after(&self->pause, 0);
}

static void post_offset(struct admin_call *call) {
    struct offset_call *self = rt_container_of(call, struct offset_call, call);
    if (!admin_restored_begin(call, &self->name)) return;
    if (admin_restored_number(call, "offset") < 0)
        return admin_refuse(call, 400, "`offset` is negative");
    rt_timer_init(&self->pause, call->site->topics->loop, offset_offer, "admin.restore");
    call->cancel = offset_cancel;
    offset_offer(&self->pause);
}

static const struct admin_route routes[] = {
    {"POST", "/admin/v2/:domain/:tenant/:namespace/:topic/restoreOffset", ADMIN_SUPERUSER,
     post_offset, sizeof(struct offset_call),
     "Commit the offset of a restored topic's group, unless the group has one"},
    {"POST", "/admin/v2/:domain/:tenant/:namespace/:topic/restoreClaim", ADMIN_SUPERUSER,
     post_claim, sizeof(struct claim_call),
     "Reserve the name of a topic or partition for a restore from a backup"},
    {"POST", "/admin/v2/:domain/:tenant/:namespace/:topic/restoreRecord", ADMIN_SUPERUSER,
     post_record, sizeof(struct claim_call),
     "Store a record of a topic that a restore has claimed, or give up the claim"},
};
const struct admin_table admin_restored_topics = ADMIN_TABLE(routes);
