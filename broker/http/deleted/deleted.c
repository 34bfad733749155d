#include "broker/http/deleted/deleted.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/tables/tables.h"
#include "broker/http/call/http_server.h"
#include "broker/http/call/known_rules.h"
#include "broker/records/partitions.h"
#include "broker/topic/deleted/keeping.h"

// WHO SEES A TOPIC

static const char *namespace_of_path(struct admin_call *call) {
    return rt_arena_print(call->arena, "%s/%s", admin_param(call, "tenant"),
                          admin_param(call, "namespace"));
}

static bool is_cluster_wide(const struct admin_call *call) {
    return call->route->need == ADMIN_SUPERUSER;
}

bool deleted_is_denied(const struct deleted_call *self, enum broker_operation operation,
                       const struct broker_name *topic) {
    const struct admin_call *call = &self->call;
    const struct broker_authority by = broker_auth_authority(call->site->auth);
    const struct broker_access_request access_request = {
        .action = BROKER_MANAGE, .topic = topic, .query.operation = operation};
    const struct broker_asking client = {.roles = {call->role, call->proxy},
                                         .lists = call->lists,
                                         .access_request = &access_request};
    return !admin_is_superuser(call) &&
           broker_decide_by_rules(&by, &client).verdict >= BROKER_RULES_DENY;
}

// Parses the record just read. Returns false if it is damaged, or the client may not see it.
static bool log_parse(struct deleted_call *self, json_t *kept, struct deleted_log *log) {
    struct admin_call *call = &self->call;
    struct rt_buf full = {0};
    log->path = call->steps.path;
    log->version = call->steps.record.version;
    log->changed_ms = call->steps.record.changed_ms;
    log->deleted_ms = self->names.items[self->at].deleted_ms;
    log->kept = kept;
    log->has_returned = json_object_get(kept, "returnedAs") != NULL;
    rt_err err = broker_name_from_managed_ledger(rt_bytes_of(rt_json_text_of(kept, "name")), &full);
    if (!err)
        err = broker_name_parse(rt_arena_copy(call->arena, rt_buf_bytes(&full)), &log->former);
    rt_buf_fini(&full);
    if (err) return false;
    struct rt_bytes whole = log->former.full;
    if (json_object_get(kept, "whole"))
        whole.size -= log->former.local.size - broker_name_base_local(&log->former).size;
    if (broker_name_parse(whole, &self->former)) return false;
    if (is_cluster_wide(call)) return true;
    if (!rt_bytes_equal(broker_name_namespace(&log->former), rt_bytes_of(namespace_of_path(call))))
        return false;
    return admin_is_superuser(call) || (deleted_is_of_same_namespace(self, kept) &&
                                        !admin_is_denied(call, BROKER_LOOKUP, whole));
}

static void kept_record_read(struct deleted_call *self, admin_step *next) {
    struct admin_call *call = &self->call;
    if (admin_path_set(call, "%s", broker_kept_path(&self->names.items[self->at], call->arena)))
        admin_read(call, next);
}

// LISTING reads one record of each topic.

static void next_listed_topic_read(struct deleted_call *self);

static json_t *deleted_topic_json(struct deleted_call *self, const json_t *kept) {
    const struct broker_kept_name *name = &self->names.items[self->at];
    const uint64_t until_ms = name->deleted_ms + broker_keeping_ms(self->call.site->topics);
    return json_pack(
        "{so so sI sI sb sI sI}", "id", json_sprintf("%016" PRIx64, name->id), "topic",
        rt_json_text(self->former.full), "partitions",
        json_integer_value(json_object_get(json_object_get(kept, "whole"), "partitions")), "bytes",
        (json_int_t)broker_kept_topic_at(self->names, self->at).bytes, "isQueue",
        json_object_get(kept, "queue") != NULL, "deletedMs", (json_int_t)name->deleted_ms,
        "keptUntilMs", (json_int_t)until_ms);
}

static void on_listed_topic_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    struct deleted_log log;
    json_t *kept = NULL;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err && !rt_json_parse(call->steps.record.data, &kept, NULL) && log_parse(self, kept, &log))
        json_array_append_new(json_object_get(call->result, "topics"),
                              deleted_topic_json(self, kept));
    json_decref(kept);
    self->at += broker_kept_topic_at(self->names, self->at).logs;
    next_listed_topic_read(self);
}

static void next_listed_topic_read(struct deleted_call *self) {
    while (self->at < self->names.count) {
        const struct broker_kept_topic topic = broker_kept_topic_at(self->names, self->at);
        if (!topic.is_empty) return kept_record_read(self, on_listed_topic_read);
        self->at += topic.logs;
    }
    admin_reply_json(&self->call, json_incref(json_object_get(self->call.result, "topics")));
}

// Keeps only the names of the topic with messages that was deleted last.
static void latest_topic_select(struct broker_kept_names *names) {
    struct broker_kept_names latest = {.items = names->items};
    for (size_t i = 0; i < names->count;) {
        const struct broker_kept_topic topic = broker_kept_topic_at(*names, i);
        if (!topic.is_empty &&
            (!latest.count || names->items[i].deleted_ms > latest.items->deleted_ms))
            latest = (struct broker_kept_names){.items = names->items + i, .count = topic.logs};
        i += topic.logs;
    }
    *names = latest;
}

static bool wants_latest(struct admin_call *call) {
    return is_cluster_wide(call) && admin_query_is_true(call, "latest", false);
}

static void rows_list(struct admin_call *call) {
    if (wants_latest(call)) latest_topic_select(&deleted_call_of(call)->names);
    next_listed_topic_read(deleted_call_of(call));
}

// ONE TOPIC

static void missing_topic_refuse(struct admin_call *call) {
    admin_refuse(call, 404, "No deleted topic with this id is kept");
}

static void on_kept_log_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *kept = err ? NULL : deleted_json_retain(self, admin_record(call));
    if (!err && !kept) return;
    if (kept && !log_parse(self, kept, &self->logs[self->count++]))
        return missing_topic_refuse(call);
    if (++self->at < self->names.count) return kept_record_read(self, on_kept_log_read);
    if (!self->count) return missing_topic_refuse(call);
    self->at = 0;
    call->audit_detail = rt_arena_text(call->arena, self->former.full);
    self->then(call);
}

static void logs_read(struct deleted_call *self, admin_handler *then) {
    if (!self->names.count) return missing_topic_refuse(&self->call);
    self->logs = rt_arena_zero(self->call.arena, self->names.count, sizeof(*self->logs));
    self->then = then;
    kept_record_read(self, on_kept_log_read);
}

static void next_log_purge(struct admin_call *call);

static void on_purged(struct broker_purge *purge, rt_err err) {
    struct deleted_call *self = rt_container_of(purge, struct deleted_call, purge);
    if (err == RT_EAGAIN) return admin_refuse(&self->call, 409, "The topic is being restored");
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(&self->call, err, NULL);
    next_log_purge(&self->call);
}

static void next_log_purge(struct admin_call *call) {
    struct deleted_call *self = deleted_call_of(call);
    if (self->at == self->count) return admin_reply_empty(call);
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    self->purge = (struct broker_purge){.context = &call->site->topics->storage->context,
                                        .path = self->logs[self->at++].path,
                                        .done = on_purged};
    broker_purge_start(&self->purge);
}

static void purge_if_permitted(struct admin_call *call) {
    const struct deleted_call *self = deleted_call_of(call);
    if (deleted_is_denied(self, BROKER_OP_DELETE, &self->former))
        return admin_refuse(call, 403, "A rule denies the role to delete this topic");
    next_log_purge(call);
}

static void purge_begin(struct admin_call *call) {
    logs_read(deleted_call_of(call), purge_if_permitted);
}

static void restore_check(struct admin_call *call) {
    deleted_restore_check(deleted_call_of(call));
}

static void restore_begin(struct admin_call *call) {
    logs_read(deleted_call_of(call), restore_check);
}

// STARTING: the tenant, the namespace, and the names that the path selects

// A cache of the last listing of deleted topics. Requests for one topic use it until a record is
// created, so that restoring a namespace does not list everything once per topic. Records deleted
// since the listing are skipped when they are read.
struct deleted_listing {
    struct deleted_stamp stamp;
    uint64_t listed_ns;
    size_t count;
    struct broker_kept_name names[];  // in the order of struct broker_kept_names
};

static void listing_cache_store(struct deleted_call *self) {
    const size_t size = self->names.count * sizeof(*self->names.items);
    struct deleted_listing *listing = rt_alloc(sizeof(*listing) + size);
    listing->stamp = self->stamp;
    listing->listed_ns = rt_loop_now(self->call.admin->loop);
    listing->count = self->names.count;
    memcpy(listing->names, self->names.items, size);
    rt_free(self->call.admin->deleted);
    self->call.admin->deleted = listing;
}

static uint64_t id_of_path(struct admin_call *call) {
    return strtoull(admin_param(call, "id"), NULL, 16);
}

static void names_copy(struct deleted_call *self, struct broker_kept_names names) {
    self->names.count = names.count;
    self->names.items = rt_arena_zero(self->call.arena, names.count + 1, sizeof(*names.items));
    memcpy(self->names.items, names.items, names.count * sizeof(*names.items));
}

// Each health survey asks for the latest topic, and a listing may have BROKER_KEPT_LOGS_MAX names.
// So a long one answers for a time that grows with its length, whatever has changed since.
static bool listing_cache_take_latest(struct deleted_call *self) {
    enum { NAMES_PER_S = 1000 };
    struct broker_admin *admin = self->call.admin;
    struct deleted_listing *listing = admin->deleted;
    if (!listing || (rt_loop_now(admin->loop) - listing->listed_ns) / RT_NS_PER_S >=
                        listing->count / NAMES_PER_S)
        return false;
    struct broker_kept_names names = {.items = listing->names, .count = listing->count};
    latest_topic_select(&names);
    names_copy(self, names);
    return true;
}

// Copies the names with the id in the path. Returns false if the listing may lack some.
static bool listing_cache_look_up(struct deleted_call *self) {
    struct deleted_listing *listing = self->call.admin->deleted;
    if (!listing || listing->stamp.made_zxid != self->stamp.made_zxid ||
        listing->stamp.children_made != self->stamp.children_made)
        return false;
    const uint64_t id = id_of_path(&self->call);
    size_t first = 0, end = listing->count;
    while (first < end) {
        const size_t middle = first + (end - first) / 2;
        if (listing->names[middle].id < id)
            first = middle + 1;
        else
            end = middle;
    }
    while (end < listing->count && listing->names[end].id == id) end++;
    names_copy(self, (struct broker_kept_names){listing->names + first, end - first});
    return true;
}

static void names_select(struct deleted_call *self) {
    struct admin_call *call = &self->call;
    if (is_cluster_wide(call)) return self->then(call);
    // Refuses the call if the rules cannot be read, since they would then hide every topic of the
    // namespace.
    const char *any = rt_arena_print(call->arena, "persistent://%s/t", namespace_of_path(call));
    if (!admin_is_superuser(call) && !admin_rules_are_known(call, rt_bytes_of(any))) return;
    const uint64_t space = broker_kept_hash(rt_bytes_of(namespace_of_path(call)));
    const bool is_of_one = self->then != rows_list;
    const uint64_t id = is_of_one ? id_of_path(call) : 0;
    size_t count = 0;
    for (size_t i = 0; i < self->names.count; i++) {
        const struct broker_kept_name name = self->names.items[i];
        if (name.space == space && (!is_of_one || name.id == id)) self->names.items[count++] = name;
    }
    self->names.count = count;
    self->then(call);
}

static void on_kept_names_listed(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    self->names = broker_kept_names_parse(call->steps.record.names,
                                          err ? 0 : call->steps.record.name_count, call->arena);
    if (!err) listing_cache_store(self);
    names_select(self);
}

static void on_kept_folder_synced(struct broker_steps *steps, rt_err err) {
    struct deleted_call *self = rt_container_of(steps, struct deleted_call, call.steps);
    if (err) return on_kept_names_listed(&self->call, err);
    self->stamp = (struct deleted_stamp){steps->record.made_zxid, steps->record.children_made};
    if (self->then != rows_list && listing_cache_look_up(self)) return names_select(self);
    admin_list(&self->call, on_kept_names_listed);
}

static void names_list(struct admin_call *call) {
    if (admin_path_set(call, BROKER_KEPT_ROOT))
        broker_steps_read_current(&call->steps, on_kept_folder_synced);
}

static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct deleted_call *self = deleted_call_of(call);
    char id[BROKER_NAMESPACE_ID_SIZE];
    if (err == RT_ENOTFOUND) return names_list(call);
    if (err) return admin_refuse_err(call, err, NULL);
    self->space = deleted_json_retain(self, admin_record(call));
    if (!self->space) return;
    broker_namespace_id(&call->steps.record, self->space, id);
    self->space_id = rt_arena_text(call->arena, rt_bytes_of(id));
    names_list(call);
}

static void on_tenant_read(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    deleted_call_of(call)->tenant_ms = err ? 0 : steps->record.made_ms;
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static void call_cancel(struct admin_call *call) {
    struct deleted_call *self = deleted_call_of(call);
    broker_purge_cancel(&self->purge);
    meta_record_cancel(&self->commit);
    ledger_store_cancel(&self->ledger);
}

static void call_start(struct admin_call *call, admin_handler *then) {
    call->result = json_pack("{s[] s[] s[]}", "held", "notes", "topics");
    call->cancel = call_cancel;
    deleted_call_of(call)->then = then;
    if (wants_latest(call) && listing_cache_take_latest(deleted_call_of(call))) return then(call);
    if (is_cluster_wide(call)) return names_list(call);
    if (admin_path_set(call, "/admin/policies/%s", admin_param(call, "tenant")))
        broker_steps_read_current(&call->steps, on_tenant_read);
}

static void get_topics(struct admin_call *call) {
    call_start(call, rows_list);
}

static void post_topic(struct admin_call *call) {
    call_start(call, restore_begin);
}

static void delete_topic(struct admin_call *call) {
    call_start(call, purge_begin);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/deletedTopics", ADMIN_SUPERUSER, get_topics, sizeof(struct deleted_call),
     "List the deleted topics that can be restored"},
    {"GET", "/admin/v2/deletedTopics/:tenant/:namespace", ADMIN_OF_TENANT, get_topics,
     sizeof(struct deleted_call), "List the deleted topics of a namespace"},
    {"POST", "/admin/v2/deletedTopics/:tenant/:namespace/:id", ADMIN_OF_TENANT, post_topic,
     sizeof(struct deleted_call), "Restore a deleted topic, under the name `as` if that is given"},
    {"DELETE", "/admin/v2/deletedTopics/:tenant/:namespace/:id", ADMIN_OF_TENANT, delete_topic,
     sizeof(struct deleted_call), "Destroy the messages of a deleted topic"},
};
const struct admin_table admin_deleted_topics = ADMIN_TABLE(routes);
