// Lists, creates, deletes, unloads, terminates and trims topics.
#include <string.h>

#include "broker/cluster/owners/bundles.h"
#include "broker/http/call/known_rules.h"
#include "broker/http/topics/coordinator_unload.h"
#include "broker/http/topics/manage_call.h"
#include "broker/names/staging_topics.h"
#include "broker/names/state_topics.h"
#include "broker/features/queues/scheduled/scheduled.h"

// LISTING, CREATING AND DELETING

static void names_reply(struct admin_call *call, const struct broker_manage_result *result) {
    if (admin_manage_has_failed(call, result)) return;
    const char *bundle = admin_query(call, "bundle");
    struct broker_range range = {0, UINT32_MAX};
    if (bundle && *bundle && !broker_range_parse(bundle, &range))
        return admin_refuse(call, 412, "Invalid bundle range");
    if (result->name_count && !admin_rules_are_known(call, rt_bytes_of(result->names[0]))) return;
    json_t *list = json_array();
    for (size_t i = 0; i < result->name_count; i++) {
        const struct rt_bytes name = rt_bytes_of(result->names[i]);
        if (broker_range_has(&range, name) && !admin_is_denied(call, BROKER_LOOKUP, name))
            json_array_append_new(list, json_string(result->names[i]));
    }
    admin_reply_json(call, list);
}

static void topics_list(struct admin_call *call, enum broker_manage_action action) {
    if (!admin_domain_is_known(call)) return;
    struct broker_manage_request *request = admin_manage_namespace(call, action);
    request->lists_non_persistent = strcmp(admin_param(call, "domain"), "non-persistent") == 0;
    request->lists_system = admin_query_is_true(call, "includeSystemTopic", false);
    admin_manage_run(request, names_reply);
}

static void get_topics(struct admin_call *call) {
    topics_list(call, BROKER_MANAGE_LIST);
}

static void get_partitioned(struct admin_call *call) {
    topics_list(call, BROKER_MANAGE_LIST_PARTITIONED);
}

static void put_topic(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_CREATE);
    if (!request || !admin_manage_body_parse(request) || !admin_properties_parse(call, call->body))
        return;
    request->value = json_incref(call->body);
    request->is_local = admin_query_is_true(call, "createLocalTopicOnly", false);
    request->key = admin_query(call, "copyOf");
    admin_manage_run(request, admin_manage_reply);
}

static void delete_topic(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_DELETE_PLAIN);
    if (!request) return;
    request->is_forced = admin_query_is_true(call, "force", false);
    admin_manage_run(request, admin_manage_reply);
}

static void delete_if_empty(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_DELETE);
    if (!request) return;
    request->only_if_empty = true;
    admin_manage_run(request, admin_manage_reply);
}

// A dry run of the deletion. It is a separate route, because a broker that ignored such a parameter
// of DELETE would delete the topic.
static void get_deletable(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_DELETE);
    if (!request) return;
    request->is_forced = admin_query_is_true(call, "force", false);
    request->is_dry_run = true;
    admin_manage_run(request, admin_manage_reply);
}

// UNLOADING

static void each_topic_unload(struct topic_call *self) {
    topic_end(self, false);
}

static void remaining_topics_unload(struct topic_call *self) {
    topic_run_partitions(self, each_topic_unload, NULL);
}

static void on_partitions_read_for_unload(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    struct broker_partitions whole = {0};
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) whole = broker_partitions_read(call->steps.record.data);
    if (whole.is_broken) return admin_refuse_err(call, RT_ECORRUPT, NULL);
    self->partitions = whole.count;
    if (!whole.count) return remaining_topics_unload(self);
    topic_unload_partitions(self, remaining_topics_unload);
}

static void put_unload(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (!topic_name_parse(self) || coordinator_unload(self)) return;
    self->scope = TOPIC_NON_PERSISTENT;
    if (topic_partitions_path_set(self)) admin_read(call, on_partitions_read_for_unload);
}

// TERMINATING: nothing can be published any more, ever

struct terminate_call {
    struct topic_call topic;
    struct managed_op op;
};

static void on_topic_terminated(struct managed_op *op, rt_err err) {
    struct topic_call *self = &rt_container_of(op, struct terminate_call, op)->topic;
    struct broker_topic *topic = self->topic;
    if (err) return topic_refuse(self, 500, "Failed to terminate the topic: %s", rt_err_text(err));
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    json_t *id = topic_id_json(self, broker_ledger_list_end(spans));
    broker_topic_terminated(topic);
    // Reconfigures the features: the last ledger is closed, and may be due for offloading.
    if (topic->state == BROKER_TOPIC_READY) broker_topic_features_configure(topic);
    if (self->partitions) return topic_next_with(self, id);
    self->call.result = id;
    topic_next(self);
}

static void each_topic_terminate(struct topic_call *self) {
    struct terminate_call *own = rt_container_of(self, struct terminate_call, topic);
    if (broker_name_is_system(&self->topic->name))
        return topic_refuse(self, 405, "Termination of a system topic is not allowed");
    if (broker_name_is_staging(&self->topic->name))
        return topic_refuse(
            self, 405,
            "A topic of half messages cannot be terminated: it has to take their verdicts");
    if (broker_name_holds_delays(&self->topic->name))
        return topic_refuse(self, 405, "A topic of delayed messages cannot be terminated");
    if (managed_ledger_is_shadow(self->topic->log))
        return topic_refuse(self, 405, "Terminate is not allowed on shadow topic.");
    managed_ledger_terminate(self->topic->log, &own->op, on_topic_terminated);
}

static void last_message_ids_merge(struct topic_call *self, json_t *answer) {
    if (!self->call.result) self->call.result = json_object();
    json_object_set(self->call.result, rt_arena_print(self->call.arena, "%u", self->at), answer);
}

static void result_reply(struct topic_call *self) {
    if (!self->call.result) self->call.result = json_object();
    topic_reply_result(self);
}

static void post_terminate(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_terminate, result_reply);
}

static void post_terminate_all(struct admin_call *call) {
    topic_call_of(call)->merge = last_message_ids_merge;
    topic_run(call, TOPIC_EVERY, each_topic_terminate, result_reply);
}

// REMOVING DATA: `trim` removes what neither subscriptions nor retention need, `truncate`
// everything

static void each_topic_trim(struct topic_call *self) {
    broker_topic_trim(self->topic);
    topic_next(self);
}

static void post_trim(struct admin_call *call) {
    topic_run(call, TOPIC_EVERY, each_topic_trim, NULL);
}

static void on_truncated(struct broker_ending *ending, rt_err err) {
    struct topic_call *self = rt_container_of(ending, struct topic_call, ending);
    if (err == RT_EBUSY && broker_name_is_staging(&self->name))
        return topic_refuse(self, 409, "Half messages are open: commit them or roll them back");
    if (err) return topic_refuse(self, 500, "Failed to delete the messages: %s", rt_err_text(err));
    topic_next(self);
}

static void each_topic_truncate(struct topic_call *self) {
    if (broker_name_is_machine_log(&self->name))
        return topic_refuse(self, 405, BROKER_OWN_LOG_REFUSAL);
    if (broker_scheduled_count(self->topic))
        return topic_refuse(self, 409, "Delayed messages wait on this topic");
    self->ending.done = on_truncated;
    broker_topic_truncate(self->topic, &self->ending);
}

static void delete_data(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    if (topic_name_parse(self) && topic_may_be_emptied(self))
        topic_run(call, TOPIC_EVERY, each_topic_truncate, NULL);
}

#define TERMINATE_CALL sizeof(struct terminate_call)
static const struct admin_route routes[] = {
    {"GET", "/admin/v2/:domain/:tenant/:namespace", ADMIN_GET_TOPICS, get_topics, 0,
     "List the topics of a namespace, with each partition"},
    {"GET", "/admin/v2/:domain/:tenant/:namespace/partitioned", ADMIN_GET_TOPICS, get_partitioned,
     0, "List the partitioned topics of a namespace"},
    {"GET", "/admin/v2/non-persistent/:tenant/:namespace/partitioned", ADMIN_GET_TOPICS,
     get_partitioned, 0, "List the partitioned non-persistent topics of a namespace"},
    {"PUT", TOPIC_PATH, ADMIN_CREATE_TOPIC, put_topic, 0, "Create a topic"},
    {"DELETE", TOPIC_PATH, ADMIN_DELETE_TOPIC, delete_topic, 0, "Delete a topic"},
    {"DELETE", TOPIC_PATH "/ifEmpty", ADMIN_DELETE_TOPIC, delete_if_empty, 0,
     "Delete a topic, with or without partitions, unless it has messages"},
    {"GET", TOPIC_PATH "/deletable", ADMIN_DELETE_TOPIC, get_deletable, 0,
     "Answer as the deletion of a topic would, and delete nothing: ?force"},
    {"PUT", TOPIC_PATH "/unload", ADMIN_UNLOAD, put_unload, TOPIC_CALL,
     "Unload a topic: close it until a client looks it up again"},
    {"POST", TOPIC_PATH "/terminate", ADMIN_TERMINATE, post_terminate, TERMINATE_CALL,
     "Terminate a topic, so that nothing can be published any more"},
    {"POST", TOPIC_PATH "/terminate/partitions", ADMIN_TERMINATE, post_terminate_all,
     TERMINATE_CALL, "Terminate all partitions of a topic"},
    {"POST", TOPIC_PATH "/trim", ADMIN_TRIM_TOPIC, post_trim, TOPIC_CALL,
     "Delete the ledgers that no subscription and no retention policy needs"},
    {"DELETE", TOPIC_PATH "/truncate", ADMIN_OF_TENANT, delete_data, TOPIC_CALL,
     "Delete all messages of a topic"},
};
const struct admin_table admin_topics = ADMIN_TABLE(routes);
