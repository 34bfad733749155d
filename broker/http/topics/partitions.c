// The routes of partitioned topics.
#include <stdlib.h>
#include <string.h>

#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/topic_call.h"
#include "broker/records/definition.h"
#include "broker/service/resolve.h"
#include "broker/storage/offload/custody.h"

struct partitions_call {
    struct admin_call call;
    struct broker_partitions_query query;
};

// As in Pulsar, a namespace's ban on new topics takes effect only when the first producer connects.
static void on_partition_count_resolved(struct broker_partitions_query *query, rt_err err) {
    struct admin_call *call = &rt_container_of(query, struct partitions_call, query)->call;
    if (err == RT_ENOTFOUND && !call->site->topics->spaces.creation.is_allowed)
        return admin_refuse(call, 404, "%s", query->why);
    if (err == RT_ETOOBIG) return admin_refuse(call, 406, "%s", query->why);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, query->cause, NULL);
    admin_reply_json(
        call, json_pack("{s:I, s:b}", "partitions", (json_int_t)query->partitions, "deleted", 0));
}

// Clients with an HTTP service URL send this instead of PARTITIONED_METADATA, so it creates a
// missing topic in the same way.
static void description_reply(struct admin_call *call, const struct broker_manage_result *result) {
    struct broker_partitions_query *query =
        &rt_container_of(call, struct partitions_call, call)->query;
    struct broker_name name;
    if (result->error != BROKER_MANAGE_NOT_FOUND ||
        !admin_query_is_true(call, "checkAllowAutoCreation", false))
        return admin_manage_reply(call, result);
    *query = (struct broker_partitions_query){.creates = true, .done = on_partition_count_resolved};
    if (admin_topic_require(call, &name))
        broker_resolve_partitions(call->site->service, &name, query);
}

static void get_partitions(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_DESCRIBE);
    if (request) admin_manage_run(request, description_reply);
}

// Reads a number, also as text, or {"partitions": n, "properties": {...}}. Anything else
// counts as 0.
static int64_t count_of(const json_t *body) {
    const json_t *value = json_is_object(body) ? json_object_get(body, "partitions") : body;
    if (!json_is_string(value)) return json_integer_value(value);
    char *end;
    const int64_t count = strtoll(json_string_value(value), &end, 10);
    return end[strspn(end, " ")] ? 0 : count;
}

static void put_partitions(struct admin_call *call) {
    struct broker_manage_request *request =
        admin_manage_topic(call, BROKER_MANAGE_CREATE_PARTITIONED);
    if (!request || !admin_manage_body_parse(request)) return;
    if (!admin_properties_parse(call, json_object_get(call->body, "properties"))) return;
    request->partitions = count_of(call->body);
    request->value = json_incref(json_object_get(call->body, "properties"));
    request->is_local = admin_query_is_true(call, "createLocalTopicOnly", false);
    request->key = admin_query(call, "copyOf");
    admin_manage_run(request, admin_manage_reply);
}

static void post_partitions(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_GROW);
    if (!request || !admin_manage_body_parse(request)) return;
    request->partitions = count_of(call->body);
    request->is_local = admin_query_is_true(call, "updateLocalTopicOnly", false);
    request->is_forced = admin_query_is_true(call, "force", false);
    admin_manage_run(request, admin_manage_reply);
}

// Reports every error as 503, because the other cluster would read 404 and 405 as a missing route.
static void preparation_reply(struct admin_call *call, const struct broker_manage_result *result) {
    if (result->error) return admin_refuse(call, 503, "%s", result->why);
    admin_reply_empty(call);
}

static void post_shared_partitions(struct admin_call *call) {
    if (!admin_query(call, "madeMs")) return admin_refuse(call, 400, "The query lacks madeMs");
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_GROW);
    if (!request || !admin_manage_body_parse(request)) return;
    request->partitions = count_of(call->body);
    request->key = admin_query(call, "madeMs");
    admin_manage_run(request, preparation_reply);
}

static void delete_partitions(struct admin_call *call) {
    struct broker_manage_request *request =
        admin_manage_topic(call, BROKER_MANAGE_DELETE_PARTITIONED);
    if (!request) return;
    request->is_forced = admin_query_is_true(call, "force", false);
    admin_manage_run(request, admin_manage_reply);
}

// A cluster that does not replicate deletions keeps its partitions.
static void on_options_read(struct admin_call *call, rt_err err) {
    const json_t *options = admin_record_or_empty(call, err);
    if (!options) return;
    const bool travels =
        broker_definition_kind_is_replicated(options, BROKER_KIND_DELETIONS, false);
    if (!travels || offload_custody_is_denied(call->site->topics->storage->offload))
        return admin_reply_empty(call);
    struct broker_manage_request *request =
        admin_manage_topic(call, BROKER_MANAGE_DELETE_PARTITIONED);
    if (!request) return;
    request->is_forced = request->is_local = true;
    request->key = admin_query(call, "madeMs");
    admin_manage_run(request, admin_manage_reply);
}

static void delete_shared_partitions(struct admin_call *call) {
    struct broker_name name;
    if (!admin_topic_require(call, &name)) return;
    if (!admin_query(call, "madeMs")) return admin_refuse(call, 400, "The query lacks madeMs");
    const struct rt_bytes space = broker_name_namespace(&name);
    if (admin_path_set(call, BROKER_DEFINITIONS_ROOT "/%.*s/" BROKER_DEFINITION_OPTIONS,
                       (int)space.size, (const char *)space.data))
        admin_read(call, on_options_read);
}

static void post_missing_partitions(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_CREATE_MISSING);
    if (request) admin_manage_run(request, admin_manage_reply);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/partitions", ADMIN_LOOKUP, get_partitions, sizeof(struct partitions_call),
     "Get the number of partitions of a topic"},
    {"PUT", TOPIC_PATH "/partitions", ADMIN_CREATE_TOPIC, put_partitions, 0,
     "Create a partitioned topic"},
    {"POST", TOPIC_PATH "/partitions", ADMIN_TOPIC_POLICY, post_partitions, 0,
     "Increase the number of partitions of a topic"},
    {"DELETE", TOPIC_PATH "/partitions", ADMIN_DELETE_TOPIC, delete_partitions, 0,
     "Delete a partitioned topic"},
    {"POST", TOPIC_PATH "/sharedPartitions", ADMIN_TOPIC_POLICY, post_shared_partitions, 0,
     "For another cluster with this configuration store: prepare the partitions that it adds"},
    {"DELETE", TOPIC_PATH "/sharedPartitions", ADMIN_SUPERUSER, delete_shared_partitions, 0,
     "For another cluster with this configuration store: delete the partitions of a deleted topic"},
    {"POST", TOPIC_PATH "/createMissedPartitions", ADMIN_CREATE_TOPIC, post_missing_partitions, 0,
     "Create the missing partitions of a topic"},
};
const struct admin_table admin_partitions = ADMIN_TABLE(routes);
