#include "broker/http/topics/manage_call.h"

#include <assert.h>
#include <string.h>

#include "broker/http/call/redirect.h"
#include "broker/service/handles/json_members.h"

struct manage_call {
    struct broker_manage_request request;
    struct admin_call *call;
    admin_managed *next;
};

static struct manage_call *manage_call_of(struct broker_manage_request *request) {
    return rt_container_of(request, struct manage_call, request);
}

// Works on a copy of the request, because answering the call frees its arena, and the original with
// it.
static void on_manage_request_done(struct broker_manage_request *request) {
    struct manage_call copy = *manage_call_of(request);
    copy.next(copy.call, &copy.request.result);
    broker_manage_fini(&copy.request);
}

bool admin_domain_is_known(struct admin_call *call) {
    const char *domain = admin_param(call, "domain");
    if (strcmp(domain, "persistent") == 0 || strcmp(domain, "non-persistent") == 0) return true;
    admin_refuse(call, 404, "There is no such path");
    return false;
}

struct broker_manage_request *admin_manage_namespace(struct admin_call *call,
                                                     enum broker_manage_action action) {
    struct manage_call *own = rt_arena_zero(call->arena, 1, sizeof(*own));
    bool has_space = action != BROKER_MANAGE_EDIT_USERS;
    own->call = call;
    own->request = (struct broker_manage_request){
        .action = action,
        .tenant = has_space ? admin_param(call, "tenant") : "",
        .space = has_space ? admin_param(call, "namespace") : "",
        .done = on_manage_request_done,
        .is_permitted = true,
        // Vouches for a call that an access rule has allowed, since its requests to partition
        // owners may need more rights than the rule gives.
        .is_vouched = call->steps.decision.ground == BROKER_BY_RULE,
        .redirects = true,
        .is_authoritative = admin_query_is_true(call, "authoritative", false),
        .authorization = rt_http_header(call->http, "Authorization"),
        .original_principal = rt_http_header(call->http, "X-Original-Principal")};
    return &own->request;
}

struct broker_manage_request *admin_manage_topic(struct admin_call *call,
                                                 enum broker_manage_action action) {
    struct broker_name name;
    if (!admin_domain_is_known(call) || !admin_topic_require(call, &name)) return NULL;
    struct broker_manage_request *request = admin_manage_namespace(call, action);
    request->topic = name.full;
    return request;
}

bool admin_manage_body_parse(struct broker_manage_request *request) {
    struct broker_manage_request copy = *request;
    struct admin_call *call = manage_call_of(request)->call;
    assert(!request->value);
    bool is_valid = broker_manage_check_names(&copy);
    if (!is_valid) admin_manage_has_failed(call, &copy.result);
    broker_manage_fini(&copy);
    return is_valid && admin_body_parse(call);
}

void admin_manage_run(struct broker_manage_request *request, admin_managed *next) {
    struct admin_call *call = manage_call_of(request)->call;
    struct broker_principal principal;
    assert(call->shard == 0);
    manage_call_of(request)->next = next;
    broker_principal_init(&principal, call->site->service, NULL);
    broker_principal_assume(&principal, call->role, call->proxy);
    broker_principal_set_role_lists(&principal, call->lists);
    broker_manage_start(request, &principal);
    broker_principal_fini(&principal);
}

bool admin_manage_has_failed(struct admin_call *call, const struct broker_manage_result *result) {
    const struct broker_urls urls = {"", "", result->web_url, result->web_url_tls};
    int status = result->peer_status ? result->peer_status : broker_manage_status(result->error);
    if (result->error == BROKER_MANAGE_ELSEWHERE)
        admin_redirect(call, &urls, result->is_authoritative, NULL);
    else if (result->error)
        admin_refuse(call, status, "%s", result->why);
    return result->error != BROKER_MANAGE_OK;
}

void admin_manage_reply(struct admin_call *call, const struct broker_manage_result *result) {
    if (admin_manage_has_failed(call, result)) return;
    if (!result->value) return admin_reply_empty(call);
    admin_reply_json(call, json_incref(result->value));
}

bool admin_properties_parse(struct admin_call *call, json_t *properties) {
    const char *key;
    json_t *value;
    json_object_foreach(properties, key, value) {
        if (json_is_object(value) || json_is_array(value)) {
            admin_refuse(call, 400, "The properties must be a map of texts");
            return false;
        }
        if (json_is_number(value) || json_is_boolean(value))
            json_object_set_new(properties, key,
                                rt_json_text(broker_member_text(value, call->arena)));
    }
    return true;
}
