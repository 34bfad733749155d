// Checks whether a deleted topic may be restored.
#include <inttypes.h>
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/catalog/policies/topic_claims.h"
#include "broker/http/call/topic_room.h"
#include "broker/http/deleted/deleted.h"
#include "broker/names/restored_topics.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/deleted/keeping.h"

#define NAME_TEXT(name) (int)(name).full.size, (const char *)(name).full.data

// A DRY RUN ends before the first step that reserves the name or stores anything.

static bool is_dry_run(struct deleted_call *self) {
    const char *value = admin_query(&self->call, "dryRun");
    return value && strcmp(value, "false") != 0;
}

static void restore_or_report(struct deleted_call *self) {
    if (!is_dry_run(self)) return deleted_restore_start(self);
    deleted_restore_reply(self);
}

// THE LIMITS of topics, of the namespace and then of the tenant

static uint32_t needed_log_count(const struct deleted_call *self) {
    const json_t *whole = json_object_get(self->logs->kept, "whole");
    return whole ? (uint32_t)json_integer_value(json_object_get(whole, "partitions")) : 1;
}

static void on_tenant_capacity_claimed(void *owner, rt_err err, const char *why) {
    struct deleted_call *self = owner;
    if (err) return admin_refuse(&self->call, err == RT_EACCESS ? 412 : 503, "%s", why);
    deleted_restore_start(self);
}

static void tenant_capacity_claim(struct deleted_call *self) {
    struct rt_loop *loop = self->call.site->topics->loop;
    if (is_dry_run(self) || !broker_tenant_has_topic_limit(loop, &self->target))
        return restore_or_report(self);
    broker_tenant_claim_topics(loop, self->target.tenant, needed_log_count(self),
                               self->call.steps.is_stopping, self, on_tenant_capacity_claimed);
}

static void on_topics_listed(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (admin_topics_fit(call, err, needed_log_count(self), self->topics_max))
        tenant_capacity_claim(self);
}

// Checks the limits on topics, unless an earlier request has reserved the name and so has passed
// them.
static void topic_limits_check(struct deleted_call *self) {
    if (self->release.path.size) return restore_or_report(self);
    if (!self->topics_max) return tenant_capacity_claim(self);
    admin_topics_list(&self->call, &self->target, on_topics_listed);
}

// THE DATA, which a broker of Geminga 0.4 may have deleted as orphans

static void data_check(struct deleted_call *self);

static void data_check_result_handle(struct deleted_call *self, rt_err err) {
    if (err == RT_ENOTFOUND)
        return admin_refuse(&self->call, 410, "Messages of %.*s are gone, so it is not restored",
                            NAME_TEXT(self->logs[self->at].former));
    if (err) return admin_refuse_err(&self->call, err, NULL);
    data_check(self);
}

static void on_ledger_checked(struct ledger_store_op *op, rt_err err) {
    data_check_result_handle(rt_container_of(op, struct deleted_call, ledger), err);
}

static void on_page_checked(struct meta_record_op *op, rt_err err) {
    data_check_result_handle(rt_container_of(op, struct deleted_call, commit), err);
}

static void page_check(struct deleted_call *self, const struct deleted_log *log, size_t index) {
    struct rt_buf path = {0};
    broker_page_path(rt_bytes_of(rt_json_text_of(log->kept, "name")), BROKER_PAGE_ROWS,
                     log->content.record.directory.pages[index].id, &path);
    meta_record_stat(self->call.site->topics->storage->context.records, &self->commit,
                     rt_buf_bytes(&path), on_page_checked);
    rt_buf_fini(&path);
}

static void data_check(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    for (; self->at < self->count; self->at++, self->inner = 0) {
        const struct deleted_log *log = &self->logs[self->at];
        const struct broker_kept_log *content = &log->content;
        while (self->inner < content->ledger_count) {
            const struct broker_kept_ledger ledger = content->ledgers[self->inner++];
            if (ledger.is_needed)
                return ledger_store_read(call->site->topics->storage->context.store, &self->ledger,
                                         ledger.id, call->arena, NULL, on_ledger_checked);
        }
        if (self->inner < content->ledger_count + content->record.directory.count)
            return page_check(self, log, self->inner++ - content->ledger_count);
    }
    self->at = 0;
    topic_limits_check(self);
}

static void data_check_begin(struct admin_call *call) {
    data_check(deleted_call_of(call));
}

// THE NAME. A name belongs either to a partitioned topic, or to a topic without partitions.

size_t deleted_restored_count(const struct deleted_call *self) {
    size_t count = 0;
    for (size_t i = 0; i < self->count; i++) count += self->logs[i].has_returned;
    return count;
}

static void existing_name_note(struct deleted_call *self, bool is_own) {
    const struct broker_steps *read = &self->call.steps;
    self->is_taken |= !is_own;
    if (is_own)
        self->release = (struct meta_record_arguments){.verb = META_RECORD_DELETE,
                                                       .path = rt_bytes_of(read->path),
                                                       .version = read->record.version,
                                                       .made_zxid = read->record.made_zxid};
}

static bool record_is_own_claim(struct deleted_call *self) {
    struct rt_arena *arena = self->call.arena;
    struct broker_log_record record;
    return !broker_record_decode(self->call.steps.record.data, arena, &record) &&
           broker_record_is_claim(&record.info) &&
           strcmp(backup_property(&record.info, BROKER_CLAIM_MARK, arena),
                  deleted_claim_mark(self)) == 0;
}

static const char *taken_name_remedy(const struct deleted_call *self) {
    for (size_t i = 0; i < self->names.count; i++) {
        if (self->names.items[i].content == BROKER_KEPT_OBJECTS)
            return "The deleted topic has offloaded ledgers, so it needs its former name. Stop the "
                   "clients of the new topic, export it with `geminga read`, and delete it";
    }
    return "Delete it first, or use --as NAME";
}

static void on_target_log_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) existing_name_note(self, record_is_own_claim(self));
    if (self->is_taken && is_dry_run(self)) self->release.path = (struct rt_bytes){0};
    if (self->is_taken)
        return deleted_restore_refuse(
            self, rt_arena_print(call->arena, "%.*s exists, and is never overwritten. %s",
                                 NAME_TEXT(self->target), taken_name_remedy(self)));
    while (self->at < self->count && self->logs[self->at].has_returned) self->at++;
    if (self->at == self->count) {
        self->at = self->inner = 0;
        return self->then(call);
    }
    if (admin_path_set(call, "%s", deleted_log_path(self, &self->logs[self->at++].target)))
        admin_read(call, on_target_log_read);
}

static void on_partitions_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *whole = err ? NULL : deleted_json_retain(self, admin_record(call));
    if (!err && !whole) return;
    if (whole)
        existing_name_note(self, json_equal(json_object_get(whole, DELETED_WHOLE_RETURNING),
                                            json_object_get(deleted_partitioned_record(self),
                                                            DELETED_WHOLE_RETURNING)));
    if (!whole && deleted_restored_count(self))
        return admin_refuse(call, 410, "%.*s was deleted again before all partitions were back",
                            NAME_TEXT(self->target));
    if (admin_path_set(call, "%s", deleted_log_path(self, &self->target)))
        admin_read(call, on_target_log_read);
}

void deleted_name_check(struct deleted_call *self, admin_handler *then) {
    self->then = then;
    self->at = 0;
    self->release.path = (struct rt_bytes){0};
    if (admin_path_set(&self->call, "%s", deleted_partitioned_path(self)))
        admin_read(&self->call, on_partitions_read);
}

// Called when all logs are restored already. Refuses if the topic was deleted again, because the
// remaining steps must not give the groups' offsets to a later topic.
static void on_restored_topic_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err || call->steps.record.made_ms > self->logs->changed_ms)
        return admin_refuse(call, 410, "%.*s was restored, and deleted again",
                            NAME_TEXT(self->target));
    restore_or_report(self);
}

// THE NAMESPACE

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    struct deleted_call *self = deleted_call_of(call);
    const bool is_former =
        rt_bytes_equal(broker_name_namespace(&self->target), broker_name_namespace(&self->former));
    self->creates_space =
        err == RT_ENOTFOUND && is_former && deleted_is_of_same_namespace(self, self->logs->kept);
    if (err && !self->creates_space)
        return admin_refuse_err(call, err, "The namespace to restore the topic in does not exist");
    const json_t *space = self->creates_space ? deleted_namespace_record(self)
                                              : deleted_json_retain(self, admin_record(call));
    if (!space) return;
    if (json_is_true(json_object_get(space, "deleted")))
        return admin_refuse(call, 409,
                            "The namespace is being deleted. Repeat that deletion first");
    if (json_array_size(json_object_get(space, "replication_clusters")) > 1)
        return admin_refuse(call, 412,
                            "The namespace is replicated, and the other clusters would not get "
                            "the topic as it was. Use --as with a namespace of this cluster alone");
    self->topics_max = admin_topics_max(call, space);
    if (deleted_restored_count(self) < self->count)
        return deleted_name_check(self, data_check_begin);
    if (admin_path_set(call, "%s", deleted_log_path(self, &self->logs->target)))
        admin_read(call, on_restored_topic_read);
}

// Saves the version of the topics' root, which a namespace's deletion changes after marking it
// (broker/storage/topic_creation.h).
static void on_topics_root_read(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    struct deleted_call *self = deleted_call_of(call);
    const struct rt_bytes space = broker_name_namespace(&self->target);
    if (err) return admin_refuse_err(call, err, "The cluster has no topics");
    self->root_version = steps->record.version;
    if (admin_path_set(call, "/admin/policies/%.*s", (int)space.size, (const char *)space.data))
        broker_steps_read_current(steps, on_namespace_read);
}

// THE REQUEST. These functions return false after refusing the call.

#define REFUSE(self, ...) (admin_refuse(&(self)->call, __VA_ARGS__), false)

static bool target_parse(struct deleted_call *self, const char *as) {
    struct admin_call *call = &self->call;
    struct broker_name *target = &self->target;
    struct rt_buf full = {0};
    broker_name_complete(as ? rt_bytes_of(as) : self->former.full, &full);
    const rt_err err = broker_name_parse(rt_arena_copy(call->arena, rt_buf_bytes(&full)), target);
    rt_buf_fini(&full);
    self->is_renamed = err || !rt_bytes_equal(target->full, self->former.full);
    if (self->is_renamed &&
        (err || !target->is_persistent || target->partition >= 0 ||
         broker_topic_is_internal(target) || broker_namespace_cluster(target->space).size ||
         broker_half_role_of(target, NULL) != BROKER_HALF_NONE))
        return REFUSE(self, 412, "--as needs the name of an ordinary persistent topic");
    if (!admin_is_superuser(call) && (!rt_bytes_equal(target->tenant, self->former.tenant) ||
                                      admin_is_denied(call, BROKER_CONSUME, self->former.full) ||
                                      admin_is_denied(call, BROKER_PRODUCE, target->full) ||
                                      deleted_is_denied(self, BROKER_OP_CREATE, target)))
        return REFUSE(self, 403, "The role may not move these messages to %.*s",
                      NAME_TEXT(*target));
    const struct broker_queue_records *queues = broker_keeping_queues(call->site->topics);
    const char *paths[BROKER_QUEUE_RECORDS];
    if (queues && json_object_get(self->logs->kept, "queue") &&
        !queues->locate(target, 1, call->arena, paths))
        return REFUSE(self, 412, "It is a queue, so --as needs the topic of a queue: amqp.NAME");
    if (!as && !deleted_is_of_same_namespace(self, self->logs->kept))
        return REFUSE(self, 409,
                      "Its tenant was deleted, or its namespace was created anew, perhaps by "
                      "others. Create a namespace for it, and name that with --as");
    return true;
}

static bool log_prepare(struct deleted_call *self, struct deleted_log *log) {
    struct rt_arena *arena = self->call.arena;
    const struct rt_bytes suffix = rt_bytes_skip(log->former.full, self->former.full.size);
    const char *full = rt_arena_print(arena, "%.*s%.*s", NAME_TEXT(self->target), (int)suffix.size,
                                      (const char *)suffix.data);
    if (broker_name_parse(rt_bytes_of(full), &log->target))
        return REFUSE(self, 412, "The name is too long");
    if (log->has_returned) {
        const struct rt_bytes as =
            broker_kept_decode(json_object_get(log->kept, "returnedAs"), arena);
        return rt_bytes_equal(as, self->target.full) ||
               REFUSE(self, 409, "Its restore as %.*s has begun. Repeat that one", (int)as.size,
                      (const char *)as.data);
    }
    if (broker_kept_log_read(log->kept, arena, &log->content))
        return REFUSE(self, 500, "The record %s is damaged", log->path);
    const struct broker_log_record *record = &log->content.record;
    if (self->is_renamed && broker_kept_has_objects(&record->info, record->directory.count > 0))
        return REFUSE(self, 412, "It has offloaded ledgers, so it can only get its former name");
    return true;
}

// A partition has two logs if it was deleted alone and later again with its topic. The later log is
// used.
static bool partitions_check(struct deleted_call *self, bool accepts_gaps) {
    const json_t *whole = json_object_get(self->logs->kept, "whole");
    const json_int_t partitions = json_integer_value(json_object_get(whole, "partitions"));
    self->keeps_id = !self->is_renamed;
    if (!whole) return true;
    if (partitions < 0 || partitions > BROKER_PARTITIONS_MAX)
        return REFUSE(self, 500, "The record %s is damaged", self->logs->path);
    bool *is_present = rt_arena_zero(self->call.arena, (size_t)partitions + 1, sizeof(bool));
    size_t count = 0, returned = 0;
    for (size_t i = 0; i < self->count; i++) {
        const int32_t partition = self->logs[i].former.partition;
        if (partition < 0 || partition >= partitions || is_present[partition]) continue;
        is_present[partition] = true;
        returned += self->logs[i].has_returned;
        self->logs[count++] = self->logs[i];
    }
    self->count = count;
    if (!count) return REFUSE(self, 410, "No partition of it is kept");
    if (count == (size_t)partitions || returned == count) return true;
    // The topic gets a new id: a missing partition begins at offset 0, so the groups' offsets must
    // not apply to it.
    self->keeps_id = false;
    const char *lack =
        rt_arena_print(self->call.arena, "Only %zu of its %" PRId64 " partitions are kept", count,
                       (int64_t)partitions);
    deleted_note_add(self, lack);
    return accepts_gaps || REFUSE(self, 409, "%s. --as NAME restores those", lack);
}

void deleted_restore_check(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    const char *as = admin_query(call, "as");
    if (is_dry_run(self))
        call->audit_detail = rt_arena_print(call->arena, "dry run: %s", call->audit_detail);
    if (call->site->topics->storage->context.avoids_mirrors)
        return admin_refuse(call, 409, "The brokers' releases differ. Complete the upgrade first");
    if (!target_parse(self, as) || !partitions_check(self, as != NULL)) return;
    for (size_t i = 0; i < self->count; i++) {
        if (!log_prepare(self, &self->logs[i])) return;
    }
    if (admin_path_set(call, BROKER_TOPICS_ROOT))
        broker_steps_read_current(&call->steps, on_topics_root_read);
}
