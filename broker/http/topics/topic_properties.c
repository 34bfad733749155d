// The routes of the properties that users give to topics.
#include "broker/http/topics/manage_call.h"
#include "broker/http/topics/topic_call.h"
#include "broker/http/topics/topic_settings.h"

static void get_properties(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_GET_PROPERTIES);
    if (request) admin_manage_run(request, admin_manage_reply);
}

// Adds the properties in the body or, without a body, removes the one named by ?key=.
static void set_properties(struct admin_call *call) {
    struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_SET_PROPERTIES);
    if (!request || !admin_manage_body_parse(request) || !admin_properties_parse(call, call->body))
        return;
    if (!call->body) request->action = BROKER_MANAGE_REMOVE_PROPERTY;
    request->value = json_incref(call->body);
    request->key = admin_query(call, "key");
    admin_manage_run(request, admin_manage_reply);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/properties", ADMIN_GET_METADATA, get_properties, 0,
     "Get the properties of a topic"},
    {"PUT", TOPIC_PATH "/properties", ADMIN_UPDATE_METADATA, set_properties, 0,
     "Set properties of a topic"},
    {"DELETE", TOPIC_PATH "/properties", ADMIN_DELETE_METADATA, set_properties, 0,
     "Remove a property of a topic"},
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/topicSettings", ADMIN_OF_TENANT,
     admin_list_topic_settings, 0, "List topics with their properties and policies, ?after= one"},
};
const struct admin_table admin_topic_properties = ADMIN_TABLE(routes);
