#include "broker/http/namespaces/policy_check.h"

#include "broker/http/topics/manage_call.h"

static void on_policy_checked(struct admin_call *call, const struct broker_manage_result *result) {
    if (admin_manage_has_failed(call, result)) return;
    call->body = json_incref(result->value);
    call->then(call);
}

static void body_check(struct admin_call *call, struct broker_manage_request *request,
                       admin_handler *next) {
    request->value = call->body;
    call->body = NULL;
    call->then = next;
    admin_manage_run(request, on_policy_checked);
}

void admin_policy_check(struct admin_call *call, const struct broker_policy *policy,
                        admin_handler *next) {
    struct broker_manage_request *request =
        admin_manage_namespace(call, BROKER_MANAGE_CHECK_NAMESPACE_POLICY);
    request->namespace_policy = policy;
    body_check(call, request, next);
}

void admin_policies_check(struct admin_call *call, admin_handler *next) {
    body_check(call, admin_manage_namespace(call, BROKER_MANAGE_CHECK_NAMESPACE), next);
}

const char *admin_quota_kind(struct admin_call *call) {
    const char *kind = broker_quota_kind(admin_query(call, "backlogQuotaType"));
    if (!kind) admin_refuse(call, 404, "Unknown backlogQuotaType");
    return kind;
}

bool admin_namespace_allows_clusters(struct admin_call *call, const json_t *record,
                                     const json_t *clusters) {
    return broker_namespace_allows_clusters(&call->steps, admin_param(call, "tenant"),
                                            admin_param(call, "namespace"), record, clusters);
}
