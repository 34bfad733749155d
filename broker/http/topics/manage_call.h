// Lets a call use broker/service/manage. Private to broker/http.
//
//     struct broker_manage_request *request = admin_manage_topic(call, BROKER_MANAGE_GROW);
//     if (!request) return;
//     request->partitions = 8;
//     admin_manage_run(request, admin_manage_reply);
//
// The route's permission has been checked before, so the service does not check it again.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_MANAGE_CALL_H
#define GEMINGA_BROKER_HTTP_TOPICS_MANAGE_CALL_H

#include "broker/http/call/call.h"
#include "broker/service/manage/manage.h"

// `result` is borrowed until the function returns.
typedef void admin_managed(struct admin_call *call, const struct broker_manage_result *result);

// These return a request about the namespace or the topic in the path, or NULL after refusing the
// call. It lives in the call's arena and needs no release unless it was given a value.
struct broker_manage_request *admin_manage_namespace(struct admin_call *call,
                                                     enum broker_manage_action action);
struct broker_manage_request *admin_manage_topic(struct admin_call *call,
                                                 enum broker_manage_action action);
// Checks the names in the request, then parses the call's body, in the order of Pulsar's refusals.
// Returns false after refusing the call.
bool admin_manage_body_parse(struct broker_manage_request *request);
// Runs the request, and continues with `next` whatever its result is.
void admin_manage_run(struct broker_manage_request *request, admin_managed *next);
// Returns true after refusing or redirecting the call, if the result is an error.
bool admin_manage_has_failed(struct admin_call *call, const struct broker_manage_result *result);
// A last step: answers with the error, with the value, or with 204.
void admin_manage_reply(struct admin_call *call, const struct broker_manage_result *result);

// Returns false after refusing the call, if :domain is neither persistent nor non-persistent.
bool admin_domain_is_known(struct admin_call *call);
// Turns the numbers and booleans among the properties of a topic or subscription into texts, as
// Pulsar does. Returns false after refusing the call.
bool admin_properties_parse(struct admin_call *call, json_t *properties);

#endif
