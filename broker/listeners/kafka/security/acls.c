#include "broker/listeners/kafka/security/acls.h"

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/security/acl_search.h"
#include "broker/service/manage/table_edits.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/security.h"

struct acl_call {
    struct kafka_acl_search search;  // first: both are the request's state
    kafka_step_fn *permitted;        // runs if the client has the right on the cluster
    kafka_security_done_fn *answer;  // ends the request
};

static void acl_request_refuse(struct kafka_request *request, int16_t error, const char *message) {
    const struct acl_call *self = request->state;
    self->answer(request,
                 &(struct kafka_security_result){.error = error, .message = rt_bytes_of(message)});
}

static void on_cluster_access_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdict) {
    const struct acl_call *self = request->state;
    if (*verdict == KAFKA_DENIED)
        return acl_request_refuse(
            request, PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED,
            "The role has no ACL for this, and is no administrator of the tenant");
    if (*verdict == KAFKA_UNDECIDED)
        return acl_request_refuse(request, PROTO_KAFKA_REQUEST_TIMED_OUT, broker_no_metadata);
    self->permitted(request);
}

// These calls need BROKER_MANAGE, which no grant gives.
static void acl_request_start(struct kafka_request *request, enum broker_operation operation,
                              kafka_step_fn *permitted, kafka_security_done_fn *answer) {
    struct acl_call *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    struct broker_access access = kafka_cluster_access(request->conn, operation);
    access.action = BROKER_MANAGE;
    *self = (struct acl_call){.permitted = permitted, .answer = answer};
    if (!broker_service_authorizes(request->server->service))
        return acl_request_refuse(
            request, PROTO_KAFKA_SECURITY_DISABLED,
            "Authorization is off: it needs authenticationEnabled=true, and no "
            "authorizationEnabled=false");
    kafka_request_check_one(request, access, on_cluster_access_checked);
}

static void search_start(struct kafka_request *request,
                         const struct proto_kafka_describe_acls_request *given, size_t count,
                         kafka_security_done_fn *done) {
    struct kafka_acl *filters = rt_arena_zero(&request->arena, count + 1, sizeof(*filters));
    for (size_t i = 0; i < count; i++)
        filters[i] = (struct kafka_acl){.resource_type = given[i].resource_type_filter,
                                        .pattern_type = given[i].pattern_type_filter,
                                        .operation = given[i].operation,
                                        .permission_type = given[i].permission_type,
                                        .name = given[i].resource_name_filter,
                                        .principal = given[i].principal_filter,
                                        .host = given[i].host_filter};
    ((struct acl_call *)request->state)->search =
        (struct kafka_acl_search){.filters = filters, .filter_count = count, .done = done};
    kafka_acl_search_start(request);
}

static void acl_audit(struct kafka_request *request, const struct kafka_acl *acl, int16_t error) {
    struct broker_rule rule;
    struct rt_buf text = {0};
    if (!kafka_acl_to_rule(acl, &rule, NULL))
        broker_rule_print(rt_arena_text(&request->arena, acl->principal), &rule, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    kafka_change_audit(request, "ACL of", acl->principal, (const char *)text.data, error);
    rt_buf_fini(&text);
}

// DESCRIBING

// Adds an ACL to the response. The ACLs of one resource come in a row, so their `entry` slots form
// one array.
static void acl_describe(struct proto_kafka_describe_acls_response *response,
                         const struct kafka_acl *acl,
                         struct proto_kafka_describe_acls_response_acl *entry) {
    struct proto_kafka_describe_acls_response_resource *last =
        response->resources_count ? &response->resources[response->resources_count - 1] : NULL;
    if (!last || last->resource_type != acl->resource_type ||
        last->pattern_type != acl->pattern_type ||
        !rt_bytes_equal(last->resource_name, acl->name)) {
        last = &response->resources[response->resources_count++];
        last->resource_type = acl->resource_type;
        last->resource_name = acl->name;
        last->pattern_type = acl->pattern_type;
        last->acls = entry;
    }
    last->acls_count++;
    entry->principal = acl->principal;
    entry->host = acl->host;
    entry->operation = acl->operation;
    entry->permission_type = acl->permission_type;
}

static void description_answer(struct kafka_request *request,
                               const struct kafka_security_result *result) {
    struct proto_kafka_describe_acls_response *response = request->response;
    struct kafka_acl_search *search = request->state;
    struct proto_kafka_describe_acls_response_acl *entries =
        PROTO_KAFKA_NEW(&request->arena, describe_acls_response_acl, search->count);
    response->error_code = result->error;
    response->error_message = result->message;
    response->resources =
        PROTO_KAFKA_NEW(&request->arena, describe_acls_response_resource, search->count);
    for (size_t i = 0; i < search->count; i++)
        acl_describe(response, &search->matches[i].acl, &entries[i]);
    kafka_acl_search_fini(search);
    kafka_request_answer(request);
}

static void description_start(struct kafka_request *request) {
    search_start(request, request->body, 1, description_answer);
}

void kafka_describe_acls_handle(struct kafka_request *request) {
    acl_request_start(request, BROKER_OP_DESCRIBE, description_start, description_answer);
}

// CREATING. As in Kafka, each ACL has a result of its own.

static struct kafka_acl acl_to_create(const struct kafka_request *request, size_t at) {
    const struct proto_kafka_create_acls_request *body = request->body;
    const struct proto_kafka_create_acls_request_creation *from = &body->creations[at];
    return (struct kafka_acl){.resource_type = from->resource_type,
                              .pattern_type = from->resource_pattern_type,
                              .operation = from->operation,
                              .permission_type = from->permission_type,
                              .name = from->resource_name,
                              .principal = from->principal,
                              .host = from->host};
}

static void creation_answer(struct kafka_request *request,
                            const struct kafka_security_result *result) {
    const struct proto_kafka_create_acls_response *response = request->response;
    for (size_t i = 0; i < response->results_count; i++) {
        response->results[i].error_code = result->error;
        response->results[i].error_message = result->message;
    }
    kafka_request_answer(request);
}

static void on_acls_added(struct kafka_request *request,
                          const struct kafka_security_result *result) {
    const struct proto_kafka_create_acls_response *response = request->response;
    for (size_t i = 0, edit = 0; i < response->results_count; i++) {
        struct proto_kafka_create_acls_response_result *own = &response->results[i];
        const struct kafka_acl acl = acl_to_create(request, i);
        const char *reason = NULL;
        if (own->error_code) continue;
        own->error_code = result->error;
        own->error_message = result->message;
        const enum broker_manage_error error =
            result->error ? BROKER_MANAGE_OK
                          : broker_edit_error(json_array_get(result->value, edit++), &reason);
        if (error) {
            own->error_code = error == BROKER_MANAGE_INVALID ? PROTO_KAFKA_INVALID_REQUEST
                                                             : PROTO_KAFKA_POLICY_VIOLATION;
            own->error_message = rt_bytes_of(reason);
        }
        acl_audit(request, &acl, own->error_code);
    }
    kafka_request_answer(request);
}

static void creation_start(struct kafka_request *request) {
    const struct proto_kafka_create_acls_response *response = request->response;
    if (response->results_count > BROKER_EDITS_MAX)
        return acl_request_refuse(request, PROTO_KAFKA_INVALID_REQUEST,
                                  "The request has too many ACLs");
    json_t *edits = json_array();
    for (size_t i = 0; i < response->results_count; i++) {
        const struct kafka_acl acl = acl_to_create(request, i);
        struct broker_rule rule;
        struct rt_why why;
        if (!kafka_acl_to_rule(&acl, &rule, &why)) {
            json_array_append_new(edits, kafka_acl_edit("add", acl.principal, &rule));
            continue;
        }
        response->results[i].error_code = PROTO_KAFKA_INVALID_REQUEST;
        response->results[i].error_message = rt_arena_copy(&request->arena, rt_bytes_of(why.text));
    }
    kafka_security_manage_start(request, BROKER_MANAGE_EDIT_RULES, edits, on_acls_added);
}

void kafka_create_acls_handle(struct kafka_request *request) {
    const struct proto_kafka_create_acls_request *body = request->body;
    struct proto_kafka_create_acls_response *response = request->response;
    response->results_count = body->creations_count;
    response->results =
        PROTO_KAFKA_NEW(&request->arena, create_acls_response_result, body->creations_count);
    acl_request_start(request, BROKER_OP_ALTER, creation_start, creation_answer);
}

// DELETING. Grants are deleted before rules, so that a failure in between cannot lift a Deny while
// its grant remains.

static void deletion_answer(struct kafka_request *request,
                            const struct kafka_security_result *result) {
    const struct proto_kafka_delete_acls_response *response = request->response;
    struct kafka_acl_search *search = request->state;
    struct proto_kafka_delete_acls_response_acl *entries =
        PROTO_KAFKA_NEW(&request->arena, delete_acls_response_acl, search->count);
    for (size_t i = 0; i < response->filter_results_count; i++) {
        response->filter_results[i].error_code = result->error;
        response->filter_results[i].error_message = result->message;
    }
    for (size_t i = 0; i < search->count; i++) {
        const struct kafka_acl *acl = &search->matches[i].acl;
        struct proto_kafka_delete_acls_response_result *own =
            &response->filter_results[search->matches[i].filter];
        acl_audit(request, acl, result->error);
        if (result->error) continue;
        if (!own->matching_acls_count++) own->matching_acls = &entries[i];
        entries[i] =
            (struct proto_kafka_delete_acls_response_acl){.resource_type = acl->resource_type,
                                                          .resource_name = acl->name,
                                                          .pattern_type = acl->pattern_type,
                                                          .principal = acl->principal,
                                                          .host = acl->host,
                                                          .operation = acl->operation,
                                                          .permission_type = acl->permission_type};
    }
    kafka_acl_search_fini(search);
    kafka_request_answer(request);
}

static void on_acls_removed(struct kafka_request *request,
                            const struct kafka_security_result *result) {
    const char *reason;
    for (size_t i = 0; i < json_array_size(result->value); i++) {
        if (broker_edit_error(json_array_get(result->value, i), &reason))
            return acl_request_refuse(request, PROTO_KAFKA_POLICY_VIOLATION, reason);
    }
    deletion_answer(request, result);
}

static void rules_remove(struct kafka_request *request,
                         const struct kafka_security_result *result) {
    const struct kafka_acl_search *search = request->state;
    if (result->error) return deletion_answer(request, result);
    json_t *edits = json_array();
    for (size_t i = 0; i < search->count; i++) {
        const struct kafka_acl *acl = &search->matches[i].acl;
        struct broker_rule rule;
        if (search->matches[i].is_rule && !kafka_acl_to_rule(acl, &rule, NULL))
            json_array_append_new(edits, kafka_acl_edit("remove", acl->principal, &rule));
    }
    kafka_security_manage_start(request, BROKER_MANAGE_EDIT_RULES, edits, on_acls_removed);
}

static void grants_revoke(struct kafka_request *request,
                          const struct kafka_security_result *result) {
    struct kafka_acl_search *search = request->state;
    if (result->error) return deletion_answer(request, result);
    if (search->count > BROKER_EDITS_MAX) {
        search->count = 0;
        return acl_request_refuse(request, PROTO_KAFKA_POLICY_VIOLATION,
                                  "The filters match more than 10000 ACLs: narrow them");
    }
    json_t *grants = json_array();
    for (size_t i = 0; i < search->count; i++) {
        if (search->matches[i].grant)
            json_array_append_new(grants, json_deep_copy(search->matches[i].grant));
    }
    if (json_array_size(grants))
        return kafka_security_manage_start(request, BROKER_MANAGE_REVOKE, grants, rules_remove);
    json_decref(grants);
    rules_remove(request, result);
}

static void deletion_start(struct kafka_request *request) {
    const struct proto_kafka_delete_acls_request *body = request->body;
    if (body->filters_count > KAFKA_SECURITY_ITEMS_MAX)
        return acl_request_refuse(request, PROTO_KAFKA_INVALID_REQUEST,
                                  "The request has too many filters");
    search_start(request, body->filters, body->filters_count, grants_revoke);
}

void kafka_delete_acls_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_acls_request *body = request->body;
    struct proto_kafka_delete_acls_response *response = request->response;
    response->filter_results_count = body->filters_count;
    response->filter_results =
        PROTO_KAFKA_NEW(&request->arena, delete_acls_response_result, body->filters_count);
    acl_request_start(request, BROKER_OP_ALTER, deletion_start, deletion_answer);
}
