// The routes of the policies of single topics: docs/protocols/pulsar-admin.md, 8.
#include <string.h>

#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/topic_call.h"
#include "broker/service/manage/policy_rules.h"

// Returns NULL after refusing the call.
static struct broker_manage_request *request_build(struct admin_call *call,
                                                   enum broker_manage_action action) {
    struct broker_manage_request *request = admin_manage_topic(call, action);
    if (!request) return NULL;
    request->policy = rt_http_param(call->http, "policy");
    if (!request->policy) {
        request->policy = broker_policy_of_one_subscription.topic.path;
        request->subscription = rt_arena_text(call->arena, admin_subscription(call));
    }
    request->quota_kind = admin_query(call, "backlogQuotaType");
    request->is_global = admin_query_is_true(call, "isGlobal", false);
    request->is_applied = admin_query_is_true(call, "applied", false);
    return request;
}

static void get_policy(struct admin_call *call) {
    struct broker_manage_request *request = request_build(call, BROKER_MANAGE_GET_POLICY);
    if (request) admin_manage_run(request, admin_manage_reply);
}

// Returns the new value. That of messageTTL is in the query, and
// dispatcherPauseOnAckStatePersistent can only be switched on.
static json_t *requested_policy_value(struct admin_call *call, const char *policy) {
    const char *seconds = admin_query(call, "messageTTL");
    if (strcmp(policy, "messageTTL") == 0 && seconds) return json_string(seconds);
    if (strcmp(policy, "dispatcherPauseOnAckStatePersistent") == 0) return json_true();
    return json_incref(call->body);
}

static void set_policy(struct admin_call *call) {
    unsigned verb =
        strcmp(call->route->method, "PUT") == 0 ? BROKER_POLICY_PUT : BROKER_POLICY_POST;
    struct broker_manage_request *request = request_build(call, BROKER_MANAGE_SET_POLICY);
    if (!request) return;
    const struct broker_policy *policy =
        broker_topic_policy_find(request->policy, request->subscription != NULL);
    if (policy && !(policy->topic.methods & verb))
        return admin_refuse(call, 405, "This is not allowed here");
    if (!admin_manage_body_parse(request)) return;
    request->value = requested_policy_value(call, request->policy);
    admin_manage_run(request, admin_manage_reply);
}

static void delete_policy(struct admin_call *call) {
    struct broker_manage_request *request = request_build(call, BROKER_MANAGE_REMOVE_POLICY);
    if (request) admin_manage_run(request, admin_manage_reply);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/:policy", ADMIN_TOPIC_POLICY, get_policy, 0, "Get a policy of a topic"},
    {"POST", TOPIC_PATH "/:policy", ADMIN_TOPIC_POLICY, set_policy, 0, "Set a policy of a topic"},
    {"PUT", TOPIC_PATH "/:policy", ADMIN_TOPIC_POLICY, set_policy, 0, "Set a policy of a topic"},
    {"DELETE", TOPIC_PATH "/:policy", ADMIN_TOPIC_POLICY, delete_policy, 0,
     "Remove a policy of a topic"},
    {"GET", TOPIC_PATH "/:subscription/dispatchRate", ADMIN_TOPIC_POLICY, get_policy, 0,
     "Get the dispatch rate of a subscription"},
    {"POST", TOPIC_PATH "/:subscription/dispatchRate", ADMIN_TOPIC_POLICY, set_policy, 0,
     "Set the dispatch rate of a subscription"},
    {"DELETE", TOPIC_PATH "/:subscription/dispatchRate", ADMIN_TOPIC_POLICY, delete_policy, 0,
     "Remove the dispatch rate of a subscription"},
};
const struct admin_table admin_topic_policies = ADMIN_TABLE(routes);
