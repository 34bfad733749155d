#include "broker/http/namespaces/definitions.h"

#include <string.h>

#include "broker/records/namespace_sharing.h"
#include "broker/records/topic_identity.h"
#include "broker/service/definitions/definitions.h"
#include "broker/service/survey.h"

struct definitions_call {
    struct admin_call call;
    admin_handler *next;
    const char *space;
    bool lists_cluster;  // the one that asks
    bool is_inherited;
    struct broker_definitions_intake intake;
    struct broker_name topic;
    struct broker_record_watch watch;
    const char *identity;  // of the topic, as JSON
};

static struct definitions_call *definitions_call_of(struct admin_call *call) {
    return rt_container_of(call, struct definitions_call, call);
}

// THE NAMESPACE

static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct definitions_call *self = definitions_call_of(call);
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    json_t *partners = broker_definition_peer_clusters(record, call->site->cluster);
    const char *cluster = admin_query(call, "cluster");
    bool is_deleted = json_is_true(json_object_get(record, "deleted"));
    self->lists_cluster = cluster && rt_json_has_text(partners, cluster);
    self->is_inherited = broker_sharing_of(record).is_inherited;
    json_decref(partners);
    if (is_deleted) return admin_refuse(call, 404, "The namespace is being deleted");
    self->next(call);
}

static void namespace_require(struct admin_call *call, admin_handler *next) {
    const char *tenant = admin_param(call, "tenant"), *space = admin_param(call, "namespace");
    if (!admin_name_is_valid(tenant) || !admin_name_is_valid(space))
        return admin_refuse(call, 412, "Namespace name is not valid");
    definitions_call_of(call)->space = rt_arena_print(call->arena, "%s/%s", tenant, space);
    definitions_call_of(call)->next = next;
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static bool options_path_set(struct admin_call *call) {
    return admin_path_set(call, BROKER_DEFINITIONS_ROOT "/%s/" BROKER_DEFINITION_OPTIONS,
                          definitions_call_of(call)->space);
}

// WHICH KINDS TRAVEL

static void options_reply(struct admin_call *call, rt_err err) {
    json_t *options = admin_record_or_empty(call, err), *kinds = NULL, *is_optional;
    const char *kind;
    if (!options) return;
    kinds = broker_definitions_kinds(call->site->service);
    json_object_foreach(kinds, kind, is_optional) {
        bool travels =
            broker_definition_kind_is_replicated(options, kind, json_is_true(is_optional));
        json_object_set_new(kinds, kind,
                            json_boolean(travels && !definitions_call_of(call)->is_inherited));
    }
    admin_reply_json(call, kinds);
}

static void options_get(struct admin_call *call) {
    if (options_path_set(call)) admin_read(call, options_reply);
}

static void get_options(struct admin_call *call) {
    namespace_require(call, options_get);
}

// Returns the first member of the body's list that is no kind, or NULL.
static const char *unknown_kind_find(struct admin_call *call, const char *member) {
    const json_t *list = json_object_get(call->body, member);
    json_t *kinds = broker_definitions_kinds(call->site->service);
    const char *unknown = list && !json_is_array(list) ? member : NULL;
    for (size_t i = 0; !unknown && i < json_array_size(list); i++) {
        const char *kind = json_string_value(json_array_get(list, i));
        if (!kind || !json_object_get(kinds, kind)) unknown = kind ? kind : member;
    }
    json_decref(kinds);
    return unknown;
}

static bool namespace_mark_shared(struct admin_call *call, json_t *record) {
    if (broker_sharing_of(record).is_inherited)
        broker_sharing_begin(record, broker_stats_now_ms(call->site->topics));
    return true;
}

// Marks the namespace as shared only after its options are stored, so that an excluded kind is not
// replicated in between.
static void on_options_stored(struct admin_call *call, rt_err err) {
    if (err || !definitions_call_of(call)->is_inherited) return admin_finish(call, err);
    if (admin_namespace_path_set(call))
        admin_update(call, namespace_mark_shared, admin_finish_namespace);
}

// Stores the options with the current time, but only if they have changed: after a new time,
// earlier deletions by other clusters are ignored as late.
static void options_store_if_changed(struct admin_call *call, rt_err err) {
    json_t *former = NULL;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) RT_IGNORE(rt_json_parse(call->steps.record.data, &former, NULL));  // it is replaced
    json_object_del(former, "ms");
    const bool is_same = json_equal(former, call->body);
    json_decref(former);
    if (is_same) return on_options_stored(call, RT_OK);
    json_object_set_new(call->body, "ms",
                        json_integer((json_int_t)broker_stats_now_ms(call->site->topics)));
    if (options_path_set(call)) admin_put(call, json_incref(call->body), on_options_stored);
}

static void options_put(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    json_t *include = json_object_get(call->body, "include");
    json_t *exclude = json_object_get(call->body, "exclude");
    if (!json_is_object(call->body) ||
        json_object_size(call->body) != (size_t)(include != NULL) + (exclude != NULL))
        return admin_refuse(call, 400,
                            "The body must be {\"include\": [KIND], \"exclude\": [KIND]}");
    const char *unknown = unknown_kind_find(call, "include");
    if (!unknown) unknown = unknown_kind_find(call, "exclude");
    if (unknown)
        return admin_refuse(call, 412, "'%.100s' is no kind of definitions, or no list of them",
                            unknown);
    if (options_path_set(call)) admin_read(call, options_store_if_changed);
}

static void put_options(struct admin_call *call) {
    namespace_require(call, options_put);
}

// RECORDS OF ANOTHER CLUSTER

static void on_definitions_imported(struct broker_definitions_intake *intake, rt_err err,
                                    json_t *answer) {
    struct admin_call *call = &rt_container_of(intake, struct definitions_call, intake)->call;
    if (err == RT_EINVAL) return admin_refuse(call, 400, "The body is no list of definitions");
    if (err) return admin_refuse(call, 503, "The definitions are not stored yet: try again");
    admin_reply_json(call, answer);
}

static void records_import(struct admin_call *call) {
    struct definitions_call *self = definitions_call_of(call);
    if (!admin_body_parse(call)) return;
    self->intake = (struct broker_definitions_intake){
        .space = self->space,
        .cluster = admin_param(call, "sender"),
        .records = strcmp(call->route->method, "POST") == 0 ? call->body : NULL,
        .done = on_definitions_imported};
    call->audit_detail =
        rt_arena_print(call->arena, "%zu definitions", json_array_size(call->body));
    broker_definitions_receive(call->site->service, &self->intake);
}

static void records_exchange(struct admin_call *call) {
    namespace_require(call, records_import);
}

// THE IDENTITY OF A TOPIC. The deletion is read after the topic, since it is written before the
// topic is deleted.

static void identity_reply(struct admin_call *call, bool deletes, json_t *deletion) {
    json_t *identity = NULL;
    RT_IGNORE(
        rt_json_parse(rt_bytes_of(definitions_call_of(call)->identity), &identity, NULL));  // ours
    admin_reply_json(call, json_pack("{so? so? sb}", "topic", identity, "deletion", deletion,
                                     "followsDeletions", deletes));
}

static void on_deletion_record_read(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    identity_reply(call, true, err ? NULL : broker_deletion_of_record(steps->record.data));
}

static void deletion_record_read(struct admin_call *call, rt_err err) {
    struct definitions_call *self = definitions_call_of(call);
    struct rt_buf path = {0};
    const json_t *options = admin_record_or_empty(call, err);
    if (!options) return;
    bool travels = broker_definition_kind_is_replicated(options, BROKER_KIND_DELETIONS, false);
    if (!travels) return identity_reply(call, false, NULL);
    broker_definition_path(rt_bytes_of(self->space), BROKER_KIND_DELETIONS,
                           rt_arena_text(call->arena, self->topic.local), &path);
    call->steps.path = rt_arena_text(call->arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    broker_steps_read_current(&call->steps, on_deletion_record_read);
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct definitions_call *self = rt_container_of(watch, struct definitions_call, watch);
    struct admin_call *call = &self->call;
    struct rt_buf text = {0};
    broker_record_watch_end(watch);
    if (err && err != RT_ENOTFOUND)
        return admin_refuse_err(call, err == RT_ECORRUPT ? err : RT_ETIMEDOUT, NULL);
    json_t *identity =
        err ? NULL
            : broker_topic_identity(record->properties, record->made_ms, call->site->cluster);
    rt_json_print(identity, &text);
    self->identity = rt_arena_text(call->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(identity);
    if (!self->lists_cluster || self->is_inherited) return identity_reply(call, false, NULL);
    if (options_path_set(call)) admin_read(call, deletion_record_read);
}

static void topic_read(struct admin_call *call) {
    struct definitions_call *self = definitions_call_of(call);
    self->watch.read = on_topic_record_read;
    broker_record_watch_start(&self->watch, call->site->service, &self->topic);
}

static void get_identity(struct admin_call *call) {
    struct definitions_call *self = definitions_call_of(call);
    if (!admin_topic_require(call, &self->topic)) return;
    if (self->topic.partition < 0) return namespace_require(call, topic_read);
    admin_refuse(call, 412, "A partition has the identity of its partitioned topic");
}

#define SPACE_PATH "/admin/v2/namespaces/:tenant/:namespace"
#define CALL sizeof(struct definitions_call)
static const struct admin_route routes[] = {
    {"GET", SPACE_PATH "/replicatedDefinitions", ADMIN_OF_TENANT, get_options, CALL,
     "Get which kinds of definitions are replicated"},
    {"POST", SPACE_PATH "/replicatedDefinitions", ADMIN_SUPERUSER, put_options, CALL,
     "Choose the kinds of definitions that are replicated"},
    {"GET", SPACE_PATH "/definitions/:sender", ADMIN_SUPERUSER, records_exchange, CALL,
     "For another cluster: get the digests of the replicated definitions"},
    {"POST", SPACE_PATH "/definitions/:sender", ADMIN_SUPERUSER, records_exchange, CALL,
     "For another cluster: store its definitions"},
    {"GET", "/admin/v2/persistent/:tenant/:namespace/:topic/identity", ADMIN_LOOKUP, get_identity,
     CALL, "For another cluster: get the identity of a topic, and its last deletion"},
};
const struct admin_table admin_definitions = ADMIN_TABLE(routes);
