// The steps that restore a deleted topic, in reverse order in this file. Each can be repeated.
#include <string.h>

#include "broker/auth/origin_notes.h"
#include "broker/catalog/policies/policies.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/http/deleted/deleted.h"
#include "broker/service/mirrors/commits.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/backoff.h"

enum { GROUP_TRIES = 50 };
enum { CLOCK_MARGIN_MS = 5000 };  // between a coordinator and the owner of a topic

static const struct managed_context *context_of(const struct deleted_call *self) {
    return &self->call.site->topics->storage->context;
}

// Returns false after refusing the call.
static bool step_ok_or_refuse(struct deleted_call *self, rt_err err) {
    if (!err && admin_is_closing(self->call.admin)) err = RT_ECANCELED;
    if (err) admin_refuse_err(&self->call, err, "A record is gone. Repeat the restore");
    return !err;
}

static void pause_begin(struct deleted_call *self, void (*fire)(struct rt_timer *), uint64_t ms) {
    rt_timer_init(&self->pause, self->call.site->topics->loop, fire, "admin.undelete");
    rt_timer_after(&self->pause, ms * RT_NS_PER_MS);
}

static void on_name_claim_released(struct meta_record_op *op, rt_err err) {
    struct deleted_call *self = rt_container_of(op, struct deleted_call, commit);
    admin_refuse(&self->call, 409, "%s%s", self->refusal,
                 err && err != RT_ENOTFOUND ? ". The name may still be claimed: repeat the restore"
                                            : "");
}

void deleted_restore_refuse(struct deleted_call *self, const char *why) {
    self->refusal = why;
    if (!self->release.path.size || deleted_restored_count(self))
        return on_name_claim_released(&self->commit, RT_OK);
    if (!step_ok_or_refuse(self, RT_OK)) return;
    struct meta_record_arguments *changes = rt_arena_zero(self->call.arena, 3, sizeof(*changes));
    size_t count = deleted_release_changes(self, changes);
    // Checks the kept record's version, because another request may have restored the first log
    // since this one read it.
    changes[count++] = (struct meta_record_arguments){.verb = META_RECORD_CHECK,
                                                      .path = rt_bytes_of(self->logs->path),
                                                      .version = self->logs->version};
    meta_records_commit(context_of(self)->records, &self->commit, changes, count,
                        on_name_claim_released);
}

void deleted_restore_reply(struct deleted_call *self) {
    admin_reply_json(&self->call, json_pack("{so sO sb}", "topic", rt_json_text(self->target.full),
                                            "notes", json_object_get(self->call.result, "notes"),
                                            "hasTopicLimit", self->topics_max > 0));
}

// THE KEPT RECORDS

static void next_kept_record_delete(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (!step_ok_or_refuse(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    if (self->at == self->count) return deleted_restore_reply(self);
    if (admin_path_set(call, "%s", self->logs[self->at++].path))
        admin_delete(call, next_kept_record_delete);
}

// GROUPS. A coordinator that has an offset for this topic id keeps it. Otherwise it commits the
// kept offset. That may have missed a reset if the coordinator did not answer during the deletion,
// so the coordinator is first asked for the group's last commit on the deleted topic.

static void next_group_offset_restore(struct rt_timer *timer);

static json_t *remaining_groups_of(const struct deleted_call *self) {
    return json_object_get(self->logs[self->at].kept, "groups");
}

static const char *current_group_mirror_name(const struct deleted_call *self) {
    return json_object_iter_key(json_object_iter(remaining_groups_of(self)));
}

static json_t *current_group_offset(const struct deleted_call *self) {
    return json_object_iter_value(json_object_iter(remaining_groups_of(self)));
}

static void current_group_remove(struct deleted_call *self) {
    json_object_del(remaining_groups_of(self),
                    rt_arena_text(self->call.arena, rt_bytes_of(current_group_mirror_name(self))));
}

static void on_group_offset_answered(struct broker_remote_call *remote,
                                     const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct deleted_call *self = rt_container_of(remote, struct deleted_call, remote);
    const bool has_offset =
        !refusal && answer.size == 1 &&
        (answer.data[0] == BROKER_MIRROR_CHANGED || answer.data[0] == BROKER_MIRROR_OUTDATED);
    // Retries, because the coordinator may not have seen the topic yet.
    if (!has_offset && ++self->tries < GROUP_TRIES)
        return pause_begin(self, next_group_offset_restore, RT_RETRY_SHORT.first_ms);
    if (refusal)
        return admin_refuse(&self->call, 503,
                            "The topic is back, but its groups may lack their offsets: %s. Repeat "
                            "the restore",
                            refusal->why);
    const struct broker_name *log = &self->logs[self->at].target;
    if (has_offset)
        self->tries = 0;
    else
        deleted_note_add(self, rt_arena_print(self->call.arena,
                                              "The group %s did not take its offset %lld of %.*s",
                                              current_group_mirror_name(self),
                                              json_integer_value(current_group_offset(self)),
                                              (int)log->local.size, (const char *)log->local.data));
    current_group_remove(self);
    next_group_offset_restore(&self->pause);
}

// Warns, at most once, if nothing but its mirror has told the current group's offset.
static void unconfirmed_offset_warn(struct deleted_call *self, bool has_last_commit) {
    const struct deleted_log *log = &self->logs[self->at];
    json_t *unconfirmed = json_object_get(log->kept, "unconfirmedGroups");
    if (json_object_del(unconfirmed, current_group_mirror_name(self)) || has_last_commit) return;
    deleted_note_add(
        self, rt_arena_print(self->call.arena,
                             "Check the offset %lld of the group %s on %.*s: its coordinator did "
                             "not answer during the deletion, so a last reset may be missing",
                             json_integer_value(current_group_offset(self)),
                             current_group_mirror_name(self), (int)log->target.local.size,
                             (const char *)log->target.local.data));
}

static bool group_last_commit_recall(struct deleted_call *self, bool is_foreign);

static void on_last_commit_recalled(struct broker_remote_call *remote,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct deleted_call *self = rt_container_of(remote, struct deleted_call, remote);
    if (refusal) return on_group_offset_answered(remote, refusal, answer);
    if (!step_ok_or_refuse(self, RT_OK)) return;
    struct rt_reader reader = rt_reader_over(answer);
    (void)rt_read_u8(&reader);
    const int64_t last = (int64_t)rt_read_be64(&reader);
    const uint64_t committed_ms = rt_read_be64(&reader);
    const bool has_committed = !rt_reader_failed(&reader);
    // A group of another namespace must not get the offset just because its name matches.
    if (!has_committed && self->is_foreign && group_last_commit_recall(self, false)) return;
    // A commit after the deletion belongs to a later topic of this name.
    const bool is_own = committed_ms <= self->logs[self->at].deleted_ms + CLOCK_MARGIN_MS;
    if (has_committed && is_own && last >= 0 &&
        last < json_integer_value(current_group_offset(self)))
        json_integer_set(current_group_offset(self), last);
    unconfirmed_offset_warn(self, has_committed && is_own);
    self->remote = (struct broker_remote_call){.done = on_group_offset_answered};
    if (broker_mirror_commit_if_absent(self->call.steps.service, &self->remote,
                                       &self->logs[self->at].target,
                                       current_group_mirror_name(self), self->is_foreign,
                                       json_integer_value(current_group_offset(self))))
        return;
    pause_begin(self, next_group_offset_restore, RT_RETRY_SHORT.first_ms);
}

static bool group_last_commit_recall(struct deleted_call *self, bool is_foreign) {
    self->is_foreign = is_foreign;
    self->remote = (struct broker_remote_call){.done = on_last_commit_recalled};
    return broker_mirror_request_last_commit(self->call.steps.service, &self->remote,
                                             &self->logs[self->at].former,
                                             current_group_mirror_name(self), is_foreign);
}

static bool may_be_other_namespaces_group(const struct deleted_call *self) {
    return broker_mirror_may_name_other_namespace(&self->former, current_group_mirror_name(self));
}

static void next_group_offset_restore(struct rt_timer *timer) {
    struct deleted_call *self = rt_container_of(timer, struct deleted_call, pause);
    if (!step_ok_or_refuse(self, RT_OK)) return;
    while (self->at < self->count) {
        if (!json_object_size(remaining_groups_of(self)))
            self->at++;
        else if (group_last_commit_recall(self, may_be_other_namespaces_group(self)))
            return;
        else
            current_group_remove(self);
    }
    self->at = 0;
    next_kept_record_delete(&self->call, RT_OK);
}

static void group_offsets_restore(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    self->at = self->tries = 0;
    if (step_ok_or_refuse(self, err == RT_ENOTFOUND ? RT_OK : err))
        next_group_offset_restore(&self->pause);
}

// THE MARK of a partitioned topic

static bool deleted_unmark(struct admin_call *call, json_t *record) {
    const json_t *own = deleted_partitioned_record(deleted_call_of(call));
    if (!json_equal(json_object_get(record, DELETED_WHOLE_RETURNING),
                    json_object_get(own, DELETED_WHOLE_RETURNING)))
        return true;
    json_object_del(record, DELETED_WHOLE_RETURNING);
    json_object_set_new(record, "deleted", json_false());
    return true;
}

static void partitioned_deleted_mark_clear(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    if (!json_object_get(self->logs->kept, "whole")) return group_offsets_restore(call, RT_OK);
    if (admin_path_set(call, "%s", deleted_partitioned_path(self)))
        admin_update(call, deleted_unmark, group_offsets_restore);
}

// THE LOGS

static void next_log_restore(struct deleted_call *self);

// Checks whether the log is already restored: the failed commit may have been a retry of one that
// succeeded.
static void on_kept_record_reread(struct broker_steps *steps, rt_err err) {
    struct deleted_call *self = rt_container_of(steps, struct deleted_call, call.steps);
    struct admin_call *call = &self->call;
    if (err) return admin_refuse_err(call, err, "The deleted topic was purged or restored");
    const json_t *kept = deleted_json_retain(self, admin_record(call));
    if (!kept) return;
    if (rt_bytes_equal(broker_kept_decode(json_object_get(kept, "returnedAs"), call->arena),
                       self->target.full)) {
        self->logs[self->at].has_returned = true;
        return next_log_restore(self);
    }
    if (self->err == RT_EEXIST)
        return deleted_restore_refuse(
            self,
            "A topic or queue of this name was just created. Delete it first, or "
            "use --as NAME");
    admin_refuse(call, 503, "The topic was not restored: %s. Repeat the restore",
                 rt_err_text(self->err));
}

static void on_log_committed(struct meta_record_op *op, rt_err err) {
    struct deleted_call *self = rt_container_of(op, struct deleted_call, commit);
    self->err = err;
    self->logs[self->at].has_returned = !err;
    if (!err) return next_log_restore(self);
    if (admin_path_set(&self->call, "%s", self->logs[self->at].path))
        broker_steps_read_current(&self->call.steps, on_kept_record_reread);
}

static void log_commit(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (step_ok_or_refuse(self, err == RT_EEXIST ? RT_OK : err))
        meta_records_commit(context_of(self)->records, &self->commit, self->changes,
                            self->change_count, on_log_committed);
}

static void log_changes_build_and_commit(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    const char *folder = NULL;
    self->changes = deleted_log_changes(self, &self->logs[self->at], &self->change_count, &folder);
    if (!folder) return log_commit(call, RT_OK);
    if (admin_path_set(call, "%s", folder)) admin_create(call, NULL, log_commit);
}

// BINDINGS. A queue restored under another name gets none, so that a copy for inspection does not
// fill with new messages. If an exchange is deleted after this check, the sweep of orphans removes
// its binding.

static void next_binding_check(struct deleted_call *self);

static void binding_keep_or_skip(struct deleted_call *self, const char *obstacle) {
    const struct broker_queue_binding binding = self->bindings.items[self->inner++];
    if (obstacle)
        deleted_note_add(self,
                         rt_arena_print(self->call.arena, "The binding to %s did not return: %s",
                                        binding.text, obstacle));
    else
        self->bindings.items[self->binding_count++] = binding;
}

static void on_exchange_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (!step_ok_or_refuse(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    binding_keep_or_skip(self, err ? "the exchange was deleted" : NULL);
    next_binding_check(self);
}

static void next_binding_check(struct deleted_call *self) {
    while (self->inner < self->bindings.count) {
        const char *exchange = self->bindings.items[self->inner].exchange_path;
        if (exchange && !self->is_renamed) {
            if (admin_path_set(&self->call, "%s", exchange))
                admin_read(&self->call, on_exchange_read);
            return;
        }
        binding_keep_or_skip(self, self->is_renamed ? "the queue has another name" : NULL);
    }
    log_changes_build_and_commit(self);
}

// THE LEDGERS of a log that gets another name

static void next_ledger_origin_add(struct deleted_call *self);

static void on_ledger_origin_added(struct ledger_store_op *op, rt_err err) {
    struct deleted_call *self = rt_container_of(op, struct deleted_call, ledger);
    if (!err || err == RT_ENOTFOUND) self->inner++;
    if (step_ok_or_refuse(self, err == RT_EAGAIN || err == RT_ENOTFOUND ? RT_OK : err))
        next_ledger_origin_add(self);
}

// Adds the new name to the ledger's origins. Otherwise the collector of orphans would look for the
// ledger only in the former topic's record, and reports of damage would name that topic.
static void ledger_origin_add(struct ledger_store_op *op, rt_err err) {
    struct deleted_call *self = rt_container_of(op, struct deleted_call, ledger);
    const struct deleted_log *log = &self->logs[self->at];
    const struct broker_kept_ledger ledger = log->content.ledgers[self->inner];
    if (err || (!managed_custom_value(op->metadata, MANAGED_ORIGIN_KEY).size &&
                !managed_custom_value(op->metadata, MANAGED_ORIGINS_KEY).size))
        return on_ledger_origin_added(op, err);
    const char *target = deleted_log_path(self, &log->target);
    const struct proto_ledger_custom origins = {
        RT_BYTES_LITERAL(MANAGED_ORIGINS_KEY),
        managed_origins_add(op->metadata, deleted_log_path(self, &log->former), target,
                            self->call.arena)};
    struct proto_ledger_metadata *next = rt_arena_alloc(self->call.arena, sizeof(*next));
    struct proto_ledger_custom *custom =
        rt_arena_zero(self->call.arena, op->metadata->custom_count, sizeof(*custom));
    *next = *op->metadata;
    next->custom = custom;
    next->custom_count = 0;
    for (size_t i = 0; i < op->metadata->custom_count; i++) {
        struct proto_ledger_custom item = op->metadata->custom[i];
        if (rt_bytes_equal(item.key, RT_BYTES_LITERAL("pulsar/managed-ledger")))
            item.value = broker_record_name(rt_bytes_of(target));
        if (!rt_bytes_equal(item.key, RT_BYTES_LITERAL(MANAGED_ORIGIN_KEY)) &&
            !rt_bytes_equal(item.key, origins.key))
            custom[next->custom_count++] = item;
    }
    if (origins.value.size) custom[next->custom_count++] = origins;
    if (step_ok_or_refuse(self, RT_OK))
        ledger_store_write(context_of(self)->store, op, ledger.id, next, op->version,
                           on_ledger_origin_added);
}

static void next_ledger_origin_add(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    const struct deleted_log *log = &self->logs[self->at];
    if (self->is_renamed && self->inner < log->content.ledger_count)
        return ledger_store_read(context_of(self)->store, &self->ledger,
                                 log->content.ledgers[self->inner].id, call->arena, NULL,
                                 ledger_origin_add);
    self->inner = 0;
    deleted_queue_prepare(self, log);
    next_binding_check(self);
}

static void next_log_restore(struct deleted_call *self) {
    while (self->at < self->count && self->logs[self->at].has_returned) self->at++;
    self->inner = 0;
    if (!step_ok_or_refuse(self, RT_OK)) return;
    if (self->at == self->count) return partitioned_deleted_mark_clear(self);
    next_ledger_origin_add(self);
}

static void on_folder_created(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    self->at = 0;
    if (step_ok_or_refuse(self, err == RT_EEXIST ? RT_OK : err)) next_log_restore(self);
}

// WHAT A LOG NEEDS BEFORE IT IS LOADED: policies, schemas and origins

// A topic without partitions has its claim in the folder already.
static void folder_create(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (!err && !json_object_get(self->logs->kept, "whole")) return on_folder_created(call, RT_OK);
    const struct rt_bytes folder =
        proto_zk_path_parent(rt_bytes_of(deleted_log_path(self, &self->target)));
    if (step_ok_or_refuse(self, err) &&
        admin_path_set(call, "%.*s", (int)folder.size, (const char *)folder.data))
        admin_create(call, NULL, on_folder_created);
}

// Stores the topic's policies in a metadata record. Unlike __change_events, that is in force at
// once, and needs no topic.
static void policies_store(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    json_t *policies = deleted_policies_record(self);
    struct rt_buf path = {0};
    if (!policies) return folder_create(call, RT_OK);
    broker_topic_policies_path(&self->target, &path);
    const bool is_valid = admin_path_set(call, "%.*s", (int)path.size, (const char *)path.data);
    rt_buf_fini(&path);
    if (is_valid) admin_put(call, json_incref(policies), folder_create);
}

static void next_schema_restore(struct deleted_call *self);

static void on_schema_restored(struct broker_schema_op *op, rt_err err) {
    struct deleted_call *self = rt_container_of(op, struct deleted_call, schema);
    const bool is_misplaced = !err && op->schemas->version != op->wanted.version;
    broker_schema_op_fini(op);
    if (is_misplaced)
        return deleted_restore_refuse(
            self,
            "The name has other schemas now. Delete them with `geminga admin "
            "schemas delete --force`, or use --as NAME");
    if (step_ok_or_refuse(self, err)) next_schema_restore(self);
}

static void next_schema_restore(struct deleted_call *self) {
    const struct broker_topics *topics = self->call.site->topics;
    const json_t *schemas = json_object_get(self->logs->kept, "schemas");
    if (!json_is_array(schemas))
        deleted_note_add(self, "Its schemas could not be read at the deletion, and are lost");
    if (self->at == json_array_size(schemas)) return policies_store(self);
    const struct broker_schemas registry = {context_of(self), &topics->options.recipe};
    const struct broker_schema schema = deleted_schema(self, json_array_get(schemas, self->at++));
    struct rt_buf id = {0};
    broker_schema_id(&self->target, &id);
    broker_schema_restore(&registry, &self->schema, rt_buf_bytes(&id), &schema, on_schema_restored);
    rt_buf_fini(&id);
}

// Records where the restored topic's messages came from, so that Deny rules on its former name, or
// on the sources of its dead letters, still apply. The list of those sources was deleted with the
// topic, so they count as unknown (broker/auth/origins.h).
static bool topic_origins_store(struct deleted_call *self, const struct broker_auth *auth) {
    bool has_origins = false;
    for (size_t i = 0; i < self->count; i++)
        has_origins |= json_is_true(json_object_get(self->logs[i].kept, "hasOrigins"));
    if (has_origins) {
        deleted_note_add(self,
                         "It may hold dead letters, so a role with a Deny of Read in its tenant "
                         "needs an ACL that allows Read on it by name");
        if (!broker_unknown_origin_record(auth, &self->target, false)) return false;
    }
    return !self->is_renamed ||
           broker_origin_record(auth, self->former.full, self->target.full, false);
}

static void origins_await_stored(struct broker_origins_wait *wait) {
    struct deleted_call *self = rt_container_of(wait, struct deleted_call, origins_wait);
    const struct broker_auth *auth = broker_topics_auth(self->call.site->topics);
    if (!step_ok_or_refuse(self, RT_OK)) return;
    if (!auth || topic_origins_store(self, auth)) return next_schema_restore(self);
    if (rt_loop_now(self->call.site->topics->loop) < self->origins_end_ns)
        return broker_origins_await(auth, wait, origins_await_stored);
    admin_refuse(&self->call, 503,
                 "The origins of the topic were not stored; see the broker's log");
}

// THE NAME is reserved first, so that no other topic gets the records of the steps above. It is
// then checked again, since partitioned and non-partitioned topics of one name use different
// records.

static void on_name_claim_verified(struct admin_call *call) {
    struct deleted_call *self = deleted_call_of(call);
    self->origins_end_ns =
        rt_loop_now(self->call.site->topics->loop) + BROKER_ORIGINS_TIMEOUT_S * RT_NS_PER_S;
    if (step_ok_or_refuse(self, self->release.path.size ? RT_OK : RT_ENOTFOUND))
        origins_await_stored(&self->origins_wait);
}

static void on_name_claimed(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (step_ok_or_refuse(self, err == RT_EEXIST ? RT_OK : err))
        deleted_name_check(self, on_name_claim_verified);
}

static void on_log_claimed(struct broker_steps *steps, rt_err err) {
    on_name_claimed(rt_container_of(steps, struct admin_call, steps), err);
}

static void name_claim(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    const json_t *whole = deleted_partitioned_record(self);
    if (!step_ok_or_refuse(self, err)) return;
    if (self->release.path.size) return on_name_claim_verified(call);
    if (whole && admin_path_set(call, "%s", deleted_partitioned_path(self)))
        admin_create(call, whole, on_name_claimed);
    else if (!whole && admin_path_set(call, "%s", deleted_log_path(self, &self->target)))
        broker_steps_create_topic(&call->steps, deleted_claim_record(self), on_log_claimed);
}

void deleted_restore_start(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    const json_t *grants = json_object_get(
        json_object_get(json_object_get(self->logs->kept, "space"), "auth_policies"),
        "destination_auth");
    if (json_object_size(json_object_get(grants, rt_arena_text(call->arena, self->former.full))))
        deleted_note_add(self, "The permissions on the topic did not return. Grant them again");
    if (deleted_restored_count(self) == self->count) return partitioned_deleted_mark_clear(self);
    if (!self->creates_space) return name_claim(call, RT_OK);
    deleted_note_add(self, "The namespace was created again, without permissions and rules");
    if (admin_namespace_path_set(call))
        admin_create(call, deleted_namespace_record(self), name_claim);
}
